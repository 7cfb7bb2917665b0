"""The files of tests/lists. Each line has an entry, a [heading] or a comment after #."""

import os

from lib.case import ROOT


def read_sections(name):
    """{heading: entries}. Entries before the first heading have the heading ""."""
    sections, heading = {}, ""
    with open(os.path.join(ROOT, "tests", "lists", name), encoding="utf-8") as file:
        for line in filter(None, (line.partition("#")[0].strip() for line in file)):
            if line.startswith("["):
                heading = line.strip("[]")
            else:
                sections.setdefault(heading, []).append(line)
    return sections


def read_names(name):
    """The entries of a list of groups, programs and tests."""
    return [entry for entries in read_sections(name).values() for entry in entries]


def is_allowed_skip(test, reason):
    """Does the list name this test, with the reason that the test has given?"""
    entries = (entry.split(": ", 1) for entry in read_names("allowed-skips"))
    return any(test.is_among([name]) and reason == allowed for name, allowed in entries)
