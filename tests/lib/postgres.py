"""A real PostgreSQL 15 on loopback, in a temporary folder. Only recordings and benchmarks need it."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile

from lib import pgwire
from lib.broker import free_port
from lib.case import Skip, run, wait_for

PROGRAMS = "/usr/lib/postgresql/15/bin"
AS_NOBODY = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "--"] if os.getuid() == 0 else []  # it refuses root


def is_ready(port):
    with contextlib.suppress(OSError), pgwire.Connection(port, database="postgres") as connection:
        return connection.greeting.status == "I"


@contextlib.contextmanager
def postgres(**settings):
    """Gives its port. The user and the database are called ottla. Text sorts by bytes, and has Unicode's cases."""
    if not os.path.exists(f"{PROGRAMS}/postgres"):
        raise Skip("PostgreSQL 15 is missing: install the package postgresql-15")

    with tempfile.TemporaryDirectory(prefix="postgres-") as folder:
        if AS_NOBODY:
            shutil.chown(folder, 65534, 65534)
        locale = ["--encoding=UTF8", "--locale=C", "--lc-ctype=C.UTF-8"]
        run([*AS_NOBODY, f"{PROGRAMS}/initdb", "--no-sync", "--auth=trust", "--username=ottla", *locale, folder], cwd=folder)

        port = free_port()
        settings = {"port": port, "listen_addresses": "127.0.0.1", "unix_socket_directories": "", "timezone": "UTC", **settings}
        command = [*AS_NOBODY, f"{PROGRAMS}/postgres", "-D", folder, *(f"--{name}={value}" for name, value in settings.items())]
        with subprocess.Popen(command, stderr=subprocess.DEVNULL, cwd=folder) as process:
            try:
                wait_for(lambda: is_ready(port), "PostgreSQL", seconds=60)
                with pgwire.Connection(port, database="postgres") as connection:
                    connection.rows("create database ottla")
                yield port
            finally:
                process.send_signal(signal.SIGQUIT)
