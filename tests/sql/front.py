"""What the tests of SQL's front share: steps of the protocol beside statements, psql, and a node with its own listener."""

import os
import select
import shutil
import struct
import subprocess

from lib import pgwire
from lib.broker import free_port
from lib.case import Skip, equal

CANCEL_REQUEST, SSL_REQUEST, GSS_REQUEST = 80877102, 80877103, 80877104
FOREVER = "select pg_sleep(3000)"


def request(code, more=b""):
    """A message without a letter."""
    return pgwire.message("", struct.pack(">I", code) + more)


def send_query(connection, statement):
    """Does not wait: connection.ask() reads the answer."""
    connection.socket.sendall(pgwire.message("Q", pgwire.text(statement)))


def has_answer(connection):
    return bool(select.select([connection.socket], [], [], 0)[0])


def backend_of(connection):
    """The id of its process."""
    return struct.unpack_from(">I", connection.cancel_key)[0]


def cancel(port, key):
    """Returns when the server has acted on it."""
    with pgwire.Connection(port, start=False) as connection:
        equal(connection.ask(request(CANCEL_REQUEST, key)).kinds, "", "the answer to a cancel")


def ends_with(answer, state, what):
    equal((answer.state, answer.error.get("S"), answer.status), (state, "FATAL", ""), f"{what} ({answer.error})")


def psql(target, *commands, password="", status=0, stdin=None):
    """target: a URL, or libpq's key words. Returns all that it has printed."""
    if not shutil.which("psql"):
        raise Skip("psql is missing: install the package postgresql-client")

    environment = {name: value for name, value in os.environ.items() if not name.startswith("PG")}
    environment.update(PGPASSWORD=password, PGCLIENTENCODING="UTF8", PGGSSENCMODE="disable", LC_ALL="C")
    command = ["psql", "--no-psqlrc", "--no-password", "-At", target, *(f"--command={text}" for text in commands)]
    got = subprocess.run(command, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, encoding="utf-8", env=environment,
                         timeout=60, check=False)  # fmt: skip
    equal(got.returncode, status, f"the status of psql, which has said {got.stdout!r}")
    return got.stdout


def own_listener(scheme="PLAINTEXT"):
    """A port, and the setting with which a node serves SQL on it."""
    port = free_port()
    return port, {"ottla.sql.listeners": f"{scheme}://127.0.0.1:{port}"}


def wait_for_listener(broker):
    broker.wait_for_log("connect with: psql")
