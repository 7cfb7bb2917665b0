"""Each script of scripts/ has once broken a promise, and must keep all under each of its schedules."""

import os

import planted
from lib.broker import ottla_binary
from lib.case import case, main, run

for script in sorted(os.listdir(planted.SCRIPTS)):

    def passes(name=script):
        run([ottla_binary(), "sim", "--script", os.path.join(planted.SCRIPTS, name), "--quiet"], seconds=600)

    passes.__name__ = script
    case(seconds=600, needs=())(passes)

main()
