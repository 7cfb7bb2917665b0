"""Every rule of the alerts is played by an @incident of this folder (lib/incidents.py), or has a reason why it is not."""

import pathlib
import re

from lib.case import ROOT, case, equal, main

NOT_PLAYED = {
    "TwoControllers": "Raft makes a replaced controller resign before five witnesses can see it. web/alert_rules uses a fake broker.",
    "LogsUnchecked": "It lasts only while a disk hangs or a log is being checked, and a test can hold neither state on a tmpfs.",
}


@case(needs=())
def every_rule_is_played() -> None:
    table = pathlib.Path(ROOT, "src/services/health/rules/rules.c").read_text(encoding="utf-8")
    rules = set(re.findall(r'\{"(\w+)",\s+FROM_', table))

    played = set()
    for path in pathlib.Path(__file__).parent.glob("*_cases.py"):
        for arguments in re.findall(r"^@incident\((.*)\)$", path.read_text(encoding="utf-8"), re.MULTILINE):
            played.update(re.findall(r'"(\w+)"', arguments))

    equal(played - rules, set(), "the rules that incidents name, but that do not exist")
    equal(rules - played, set(NOT_PLAYED), "the rules without an incident")


if __name__ == "__main__":
    main()
