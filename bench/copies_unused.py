"""The part of bench/copies that measures a node without links and tiers beside an older program, which cannot have them."""

import contextlib
import os
from collections import defaultdict
from unittest import mock

from copies_nodes import MIB, Node, rounds
from lib.broker import ottla_binary
from turns import show_pairs

# What is measured, the words for `load`, and the factor from the node's processor seconds to that unit.
LOADS = (
    ("ms of a processor per GiB that is produced", "produce -n 4 -c 4 -b 16384 -s 100 -d 600 -m 128", 1000 * 1024 / 128),
    ("ms of a processor per GiB that is fetched", "fetch -n 4 -c 4 -l -d 600 -m 1024", 1000),
    ("ms of a processor per MiB of single records", "produce -n 4 -c 4 -i 5 -b 100 -s 100 -d 600 -m 4", 1000 / 4),
)


def compare_with(before: str, quick: bool) -> None:
    programs = {"before": before, "before, a second node": before, "now": ottla_binary()}
    figures: dict[str, dict[str, list[float]]] = defaultdict(lambda: {name: [] for name in programs})

    with contextlib.ExitStack() as stack:
        nodes = {name: stack.enter_context(Node()) for name in programs}
        for name, node in nodes.items():
            with mock.patch.dict(os.environ, OTTLA=programs[name]):
                node.begin()
            threads = len(os.listdir(f"/proc/{node.process.pid}/task"))
            print(f"{name}: idle with {node.memory() / MIB:.1f} MiB and {threads} threads")

        for done in rounds(0 if quick else 60, 60):
            names = list(nodes)
            for name in names[done % len(names) :] + names[: done % len(names)]:
                node, topic = nodes[name], f"round{done}"
                node.create(topic, 4)
                for what, words, factor in LOADS:
                    figures[what][name].append(factor * node.load(topic, f"{words} -P {node.process.pid}")["cpu_s"])
                node.load(topic, "delete")

    for what, variants in figures.items():
        show_pairs(f"{what} (goal: no more than before)", variants)
