"""A copy equals its source.

Each case starts new clusters, plays a random history on one (history.py), copies it in one of three ways, and asks the judge."""

import contextlib
import re

from lib import lake, wire
from lib.broker import ottla_binary
from lib.case import run
from sweeps.copies import by_backup, by_link, by_tiering
from sweeps.copies.second_opinions import COMPARE, DRILL
from sweeps.copies.services import RESUME
from sweeps.copies.sites import Refused, Stuck
from sweeps.copies.world import Over, World

STORIES = {"backup": by_backup.play, "link": by_link.play, "tiering": by_tiering.play}
TURNS = ["backup", "link", "backup", "link", "backup", "tiering", "backup"]
NEWER_COMMANDS = {COMPARE, DRILL, RESUME}


@contextlib.contextmanager
def prepare(_):
    """An earlier release can be swept too, without the commands that it lacks."""
    lake.install()  # on a new machine that takes longer than a case waits for a service
    commands = set()
    for command in sorted(NEWER_COMMANDS):
        noun, verb = command.split()
        if re.search(rf"^ +{verb} ", run([ottla_binary(), noun, "--help"]), re.MULTILINE):
            commands.add(command)
        else:
            print(f"no case uses `ottla {command}`: the program lacks it")
    yield commands


def run_case(commands, trial):
    story = trial.dice.take_turns("story", TURNS)
    with contextlib.ExitStack() as stack:
        world = World(trial, stack, commands)
        try:
            STORIES[story](world)
        except Over:
            pass
        except Refused as e:
            trial.find(f"{e.args[0]} fails", story, e.args[1].strip()[-600:])
        except Stuck as e:
            trial.find("no progress", story, str(e))
        except (OSError, wire.Closed):
            if not any(site.has_crashed() for site in world.sites):
                raise

        for site in world.sites:
            if site.has_crashed():
                trial.find("a node crashes", site.name, site.last_lines())
