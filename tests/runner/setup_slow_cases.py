"""What the tests install for themselves, and the names in tests/lists."""

import os
import tempfile
from unittest import mock

from lib import conda
from lib.case import ROOT, case, check, main, run
from runner import lists, tiers
from runner.catalog import find_tests


@case(seconds=600, needs=())
def conda_forge_without_micromamba():
    with tempfile.TemporaryDirectory() as folder, mock.patch("shutil.which", return_value=None):
        said = run([conda.programs_of("etcd", "3.4.16", folder) + "/etcd", "--version"])
        check("3.4.16" in said, said)


@case(seconds=600, needs=())
def lists_name_only_tests_that_exist():
    names = [entry.split(": ")[0] for name in os.listdir(os.path.join(ROOT, "tests", "lists")) for entry in lists.read_names(name)]
    tests = find_tests(os.environ["BUILD"], [])
    unknown = [name for name in names if not any(test.is_among([name]) for test in tests)]
    check(not unknown, f"no such tests: {unknown}")

    only_quick = lists.read_names("sanitized") + lists.read_names("threaded")
    idle = [name for name in only_quick if not any(test.is_among([name]) and tiers.is_quick(test) for test in tests)]
    check(not idle, f"these have no quick test, so no sanitizer runs them: {idle}")


main()
