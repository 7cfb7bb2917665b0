"""Trino with its Iceberg connector, on loopback. The first use installs it, with a JDK of its own, which takes 1.4 GB.

    with trino.server({"ottla": "connector.name=iceberg\\n…"}) as sql:
        sql("SELECT count(*) FROM ottla.kafka.orders")

It takes half a minute of CPU time to start, so a case has one."""

import contextlib
import functools
import json
import pathlib
import tempfile
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from lib import conda, jvm
from lib.broker import free_port
from lib.case import Failure

VERSION = "434"
Rows = list[list[Any]]


class Refusal(Failure):
    """A statement has failed. Its text has the messages of the error and of its causes."""


def run_statement(url: str, statement: str) -> Rows:
    """The rows, with values as Trino's protocol has them in JSON."""
    rows: Rows = []
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    headers = {"X-Trino-User": "test", "X-Trino-Time-Zone": "UTC", "X-Trino-Client-Capabilities": "PARAMETRIC_DATETIME"}
    request = urllib.request.Request(f"{url}/v1/statement", statement.encode(), headers)
    while True:
        with opener.open(request, timeout=jvm.SECONDS) as answer:
            page = json.load(answer)
        if "error" in page:
            raise Refusal(f"{statement}\n{describe(page['error']['failureInfo'])}")
        rows += page.get("data", [])
        if "nextUri" not in page:
            return rows
        request = urllib.request.Request(page["nextUri"], None, headers)


def describe(failure: dict[str, Any]) -> str:
    return f"{failure.get('message')}\n{describe(failure['cause']) if 'cause' in failure else ''}"


@contextlib.contextmanager
def server(catalogs: dict[str, str]) -> Iterator[Callable[[str], Rows]]:
    """catalogs: the text of each one's properties. Yields a function that runs a statement."""
    programs = pathlib.Path(conda.programs_of("trino-server", VERSION))
    home, port = programs.parent / "opt/trino-server", free_port()
    url = f"http://127.0.0.1:{port}"
    settings = {"node.environment": "test", "node.bind-ip": "127.0.0.1", "node.internal-address": "127.0.0.1", "http-server.http.port": port,
                "discovery.uri": url, "http-server.log.enabled": "false", "task.concurrency": 1}  # fmt: skip

    with tempfile.TemporaryDirectory(prefix="trino-") as name:
        folder = pathlib.Path(name)
        for part in ("etc/catalog", "plugin"):
            (folder / part).mkdir(parents=True)
        (folder / "plugin/iceberg").symlink_to(home / "plugin/iceberg")  # the others would only slow the start
        (folder / "etc/config.properties").write_text("".join(f"{key}={value}\n" for key, value in settings.items()), encoding="utf-8")
        for catalog, text in catalogs.items():
            (folder / f"etc/catalog/{catalog}.properties").write_text(text, encoding="utf-8")

        words = ["-Xmx1g", "-Dconfig=etc/config.properties", "-cp", f"{home}/lib/*", "io.trino.server.TrinoServer"]
        with jvm.running(str(programs / "java"), words, folder, "SERVER STARTED"):
            yield functools.partial(run_statement, url)
