"""The rule of own_keys_cases.py for the whole table at a start, and for keys that an earlier release has stored."""

import os
import subprocess
import sys
from unittest import mock

from lib.broker import Broker, free_port, ottla_binary
from lib.case import ROOT, Skip, case, check, equal, main, run, wait_for
from lib.web import NodeWeb

from own_keys_cases import KEYS, MISSPELT, MISSPELT_IN_CONSOLE, OF_TOPICS, UNREAD_BY_CLIENTS, check_refused, check_that_it_starts, harmless_settings

sys.path.insert(0, os.path.join(ROOT, "tests", "cluster"))
import released  # noqa: E402  pylint: disable=wrong-import-position,wrong-import-order
from net import Unavailable  # noqa: E402  pylint: disable=wrong-import-position,wrong-import-order


@case(seconds=300, needs=())
def every_key_at_the_start() -> None:
    for name in MISSPELT + OF_TOPICS:
        check_refused(f"{name}=true", "web-option test")
    for name in MISSPELT_IN_CONSOLE:
        check_refused(f"{name}=true", "node web test")
    for name in UNREAD_BY_CLIENTS:
        check_refused(f"{name}=true", "test")

    for key in KEYS:
        if "internal" in key.flags:
            check_refused(f"{key.name}={key.value}", "web-option test")
            continue  # a node does not read them from its file
        if "web" not in key.flags and key.name != "ottla.web.listeners":
            check_refused(f"{key.name}={key.value}", "web-option")

        if key.has_choices or key.kind in ("INT", "LONG", "BOOLEAN"):
            node = "" if key.name.startswith("ottla.sql.") else "node"
            check_refused(f"{key.name}=perhaps", f"{node} test {'web' if 'web' in key.flags else 'web-option'}")


def build_last_release() -> None:
    try:
        released.build("68f5cccf")
    except Unavailable as e:
        raise Skip(str(e)) from None


@case(seconds=1500, needs=())
def the_harmless_keys_did_work_with_the_last_release() -> None:
    build_last_release()
    with mock.patch.dict(os.environ, OTTLA=released.program("68f5cccf")):
        for settings, _ in harmless_settings():
            check_that_it_starts(settings, [])


@case(seconds=1500, needs=())
def keys_that_an_earlier_release_has_stored() -> None:
    build_last_release()
    stored = {"1": "ottla.rest.read.only", "default": "ottla.no.such.key"}
    listener = f"HTTP://127.0.0.1:{free_port()}"
    with Broker("ottla", extra={"ottla.web.listeners": listener}) as broker:
        to = ["-b", broker.bootstrap]
        with mock.patch.dict(os.environ, OTTLA=released.program("68f5cccf")):
            broker.start()
            for resource, name in stored.items():
                run([ottla_binary(), "config", "set", "broker", resource, f"{name}=true", *to])
            broker.stop()

        def warnings() -> str:
            command = [ottla_binary(), "config", "describe", "broker", "1", *to]
            return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stderr

        broker.start()
        equal(NodeWeb(listener.lower()).ask("/api/session")[1]["read_only"], False, "the stored key's effect")
        for resource, name in stored.items():
            cure = f"ottla config unset broker {resource} {name}"
            broker.wait_for_log(cure)
            check(cure in warnings(), f"`config describe` says: {warnings()}")

            run([ottla_binary(), "config", "set", "broker", resource, f"{name}=true", *to], status=1)
            run([ottla_binary(), "config", "set", "broker", resource, "log.cleaner.threads=2", *to])
            run([ottla_binary(), *cure.split()[1:], *to])
        wait_for(lambda: not warnings(), "the keys to be gone")


if __name__ == "__main__":
    main()
