"""A case for each bug of planted.py."""

import os
import re

import planted
from lib.case import ROOT, case, check, main


@case(needs=())
def texts():
    """Each bug can still be planted. CI tries only some, so it would find a rewritten line days later."""
    for name in planted.EVERY:
        for path, changes in planted.changes_of(name).items():
            planted.changed_text(name, path, changes)


for bug in planted.EVERY:

    def is_found(name=bug):
        broken = planted.find(os.environ.get("BUILD") or os.path.join(ROOT, "build"), name)
        check(broken, "the bug is not found")
        print(broken)

    is_found.__name__ = re.sub(r"\W+", "_", bug)
    case(seconds=600, needs=())(is_found)

main()
