"""Grants on a sasl.Guarded broker, whose plain listener serves a super user, and commands as one of its users."""

import base64
import contextlib
import os
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from lib.broker import ottla_binary
from lib.case import ROOT, equal, wait_for
from lib.web import SCRAM

PASSWORDS = {"alice": "secret", "bob": "b"}  # any other user's is its name
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1}
EVERYTHING = ("all topic *", "all group *", "all transactional-id *")
CONNECT_NAMES = {"ottla.connect.group.id": "connect-cluster", "ottla.connect.config.storage.topic": "connect-configs",
                 "ottla.connect.offset.storage.topic": "connect-offsets", "ottla.connect.status.storage.topic": "connect-status"}  # fmt: skip


def login_of(user: str) -> list[str]:
    return [*SCRAM, "-X", f"sasl.username={user}", "-X", f"sasl.password={PASSWORDS.get(user, user)}"]


def basic_of(user: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{PASSWORDS.get(user, user)}".encode()).decode()


def ottla(broker: Any, *words: str, user: str = "", stdin: str = "", status: int | None = 0) -> str:
    """Returns its output, followed by its errors."""
    address = ["-b", broker.guarded, *login_of(user)] if user else ["-b", broker.bootstrap]
    got = subprocess.run([ottla_binary(), *words, *address], input=stdin, capture_output=True, text=True, timeout=120, check=False)
    if status is not None:
        equal(got.returncode, status, f"the status of {words}, which said {got.stdout + got.stderr!r}")
    return got.stdout + got.stderr


def grant(broker: Any, user: str, *rules: str) -> None:
    """rules: the words of `ottla acl add`. Waits until the broker has them all."""
    if user not in PASSWORDS and user not in ottla(broker, "user", "list").split():
        ottla(broker, "user", "add", user, "-m", "SCRAM-SHA-256", stdin=f"{user}\n")
    for rule in rules:
        last = ottla(broker, "acl", "add", user, *rule.split()).splitlines()[1].split()
    wait_for(lambda: last in [line.split() for line in ottla(broker, "acl", "list", user).splitlines()], f"the rules of {user}")


@contextlib.contextmanager
def previous_release(commit: str = "68f5cccf") -> Iterator[None]:
    """Meanwhile, nodes, web processes and commands are started with that program."""
    sys.path.insert(0, os.path.join(ROOT, "tests", "cluster"))
    import released  # pylint: disable=import-outside-toplevel

    released.build(commit)
    current = ottla_binary()
    os.environ["OTTLA"] = released.program(commit)
    try:
        yield
    finally:
        os.environ["OTTLA"] = current
