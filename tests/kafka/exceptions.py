"""The list of cases that need not pass (exceptions.txt), and what it makes of a result."""

import collections
import fnmatch
import os

LIST = os.path.join(os.path.dirname(os.path.abspath(__file__)), "exceptions.txt")

# What can become of a case, and whether the case applies to a broker that is not Apache Kafka's own Java code.
Outcome = collections.namedtuple("Outcome", "text applies")
OUTCOMES = {
    "passed": Outcome("passed", True),
    "failed": Outcome("failed", True),
    "difference": Outcome("met a difference that the manual states", True),
    "internals": Outcome("test Java's internals", False),
    "kafka": Outcome("fail on Apache Kafka too", False),
    "disabled": Outcome("are disabled by their authors", False),
    "unit": Outcome("start no node", False),
}


class Exceptions:
    def __init__(self, path=LIST):
        self.kinds, kind = {}, None
        with open(path, encoding="utf-8") as file:
            for line in map(str.strip, file):
                if line.startswith("["):
                    kind, _, reason = line[1:].partition("] ")
                    if kind not in ("difference", "internals", "kafka") or not reason:
                        raise ValueError(f"{path}: expected [difference], [internals] or [kafka], and a reason: {line}")
                elif line and not line.startswith("#"):
                    self.kinds[line] = kind

    def leaves_out(self, name):
        """Is the whole class of this case listed?"""
        return name.partition("#")[0] in self.kinds

    def kind_of(self, name):
        test_class, method = name.partition("#")[0], name.partition(":")[0]
        return next((kind for entry, kind in self.kinds.items() if entry in (name, test_class) or fnmatch.fnmatchcase(method, entry)), None)

    def outcome(self, result):
        """A key of OUTCOMES. Nothing excuses a node that has crashed, and a case that may fail for free gets no credit if it passes."""
        if result.verdict in ("UNIT", "DISABLED"):
            return result.verdict.lower()
        if result.verdict == "CRASHED":
            return "failed"

        kind = self.kind_of(result.name)
        if result.verdict == "PASSED" and (not kind or OUTCOMES[kind].applies):
            return "passed"
        return kind or "failed"

    def unknown_entries(self, methods):
        """The entries that match none of `methods`, which are all that there are."""
        classes = {name.partition("#")[0] for name in methods}
        return [entry for entry in self.kinds if entry not in classes and not fnmatch.filter(methods, entry.partition(":")[0])]
