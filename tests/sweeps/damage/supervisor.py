"""Stands for systemd and the operator. A node that ends is started again; one that keeps ending has refused to start.

A crash is a failure. So is a refusal to start or to use a directory, unless REFUSALS says why there is no other safe choice.
After a refusal the node gets empty disks, so that the rest of the case still shows whether anything was lost."""

import re
import shutil

# (the damaged kinds of files, a pattern of the node's message, why it cannot go on)
REFUSALS = [
    (
        ("top/",),
        r"meta\.properties|not formatted|storage format",
        "the directory does not say whose it is: it may be another node's, or a mount point without its disk",
    ),
    (
        ("top/",),
        r"log directory \S+ is offline",
        "the directory was taken away while it was in use, as when a disk drops out",
    ),
]
STARTS = 3


class Crashed(Exception):
    """args: those of Trial.find."""


def complaint(node):
    lines = node.lines_since_start()
    return " | ".join([line for line in lines if not re.search(r"\b(INFO|WARN)\b", line)][-3:] or lines[-2:])


def serve(nodes):
    """Does each of them list all of them as brokers?"""
    answers = [node.ask("Metadata", 12, topics=[]) for node in nodes]
    return all(answer and {broker["nodeId"] for broker in answer["brokers"]} >= {node.id for node in nodes} for answer in answers)


def replace_disks(node, directories):
    for directory in directories:
        shutil.rmtree(directory, ignore_errors=True)
    node.format()


class Supervisor:
    """harm: the Harm of the only node that may end. refused: that node, while it refuses to start."""

    def __init__(self, trial):
        self.trial, self.harm, self.refused = trial, None, None
        self.exits, self.has_new_disks, self.was_offline = 0, False, False

    def on_exit(self, node, status):
        message = complaint(node)
        self.trial.step(f"{node} ends with status {status}: {message[:400]}")
        if status < 0:
            raise Crashed("a node crashes", str(node), message)
        if not self.harm or node is not self.harm.node or self.has_new_disks:
            raise Crashed("an undamaged node ends", str(node), message)

        self.exits += 1
        if self.exits < STARTS:
            self.trial.apart.add("the damaged node ends, and is started again")
            node.start()
        else:
            self.refused = node
            self.judge_refusal("a node refuses to start", message)

    def judge_refusal(self, symptom, message):
        for kinds, pattern, reason in REFUSALS:
            if re.search(pattern, message) and self.harm.kinds.intersection(kinds):
                self.trial.apart.add(f"{symptom}, because {reason}")
                return
        self.trial.find(symptom, str(self.harm.node), message)

    def on_long_wait(self):
        if self.refused:
            self.replace_refused_disks(self.refused)
        elif self.harm and self.harm.node.is_running():
            self.restart_if_offline(self.harm.node)

    def replace_refused_disks(self, node):
        """Only when the other two nodes are a cluster again, as an operator would see to."""
        if serve(node.cluster.others(node)):
            self.trial.step(f"{node} gets new disks")
            replace_disks(node, node.directories)
            self.refused, self.has_new_disks = None, True
            node.start()

    def restart_if_offline(self, node):
        """A node with two directories goes on without one of them, until it is restarted."""
        answer = node.ask("DescribeLogDirs", 4, topics=[])
        offline = [result["logDir"] for result in answer["results"] if result["errorCode"]] if answer else []
        if not offline:
            return

        reasons = [line for line in node.lines_since_start() if "offline" in line or "is not used" in line]
        self.judge_refusal("a node gives up a directory", " | ".join(reasons)[:600])
        self.trial.step(f"{node} is restarted, because a directory is offline" + ", with a new disk" * self.was_offline)
        node.cluster.halt([node], "stop")
        if self.was_offline:
            replace_disks(node, offline)
        self.was_offline = True
        node.start()
