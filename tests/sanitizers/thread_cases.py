"""The build with ThreadSanitizer, as one slow test, so that it has a place in CI's rotation."""

import os
import subprocess

from lib.case import ROOT, case, equal, main


@case(seconds=3600, needs=(), alone=True)
def builds_and_passes():
    environment = {name: value for name, value in os.environ.items() if name not in ("OTTLA", "BUILD", "MAKEFLAGS")}
    equal(subprocess.call(["make", "test", "SAN=thread", "DEPS=0"], cwd=ROOT, env=environment), 0, "the status of make")


main()
