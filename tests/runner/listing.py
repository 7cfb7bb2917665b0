"""`python -m runner.listing PROGRAM...` runs each program with --list, and prints a line of JSON for each: what the program has
printed, or null if it has failed.

This is a warm process (warm.py), and each program runs in a fork of it."""

import json
import os
import sys

from runner import warm


def listing_of(path):
    reading, writing = os.pipe()
    child = os.fork()
    if not child:
        os.dup2(writing, sys.stdout.fileno())
        warm.run_program(path, "--list")
        sys.stdout.flush()
        os._exit(0)  # Python's own exit would visit, and so copy, all of its memory

    os.close(writing)
    with open(reading, encoding="utf-8") as pipe:
        printed = pipe.read()
    return printed if os.waitpid(child, 0)[1] == 0 else None


def main():
    warm.warm_up()
    for path in sys.argv[1:]:
        print(json.dumps(listing_of(path)), flush=True)  # a fork must not inherit buffered text


if __name__ == "__main__":
    main()
