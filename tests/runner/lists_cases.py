"""The lists of tests/lists against the manual."""

import os
import re

from lib.case import ROOT, case, check, equal, main
from runner import lists


@case(needs=())
def every_mature_part_has_a_test():
    with open(os.path.join(ROOT, "docs/reference/maturity.md"), encoding="utf-8") as page:
        parts = re.findall(r"^\| (.+?) \| (?:stable|beta) \|", page.read(), re.M)
    check(len(parts) > 10, "the table of parts is not found")
    equal([part for part in parts if part not in lists.read_sections("required")], [], "parts without a heading in tests/lists/required")


main()
