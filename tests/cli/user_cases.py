"""A user has one password, whatever the number of credentials: in `ottla user` and in the console's routes."""

import json
import subprocess

from lib import sasl
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.web import Web

SHA_256, SHA_512 = "SCRAM-SHA-256", "SCRAM-SHA-512"


def ottla(broker, *words, **more):
    return run([ottla_binary(), *words, "-b", broker.bootstrap], **more)


def warnings(broker, *words):
    return subprocess.run([ottla_binary(), *words, "-b", broker.bootstrap], input="d\n", capture_output=True, text=True, check=True).stderr


def credentials(broker, user):
    return sorted(u["mechanism"] for u in json.loads(ottla(broker, "user", "list", "--json")) if u["user"] == user)


def logs_in(broker, mechanism, user, password):
    try:
        with sasl.Connection(broker.guarded, mechanism, user, password):
            return True
    except sasl.Refused:
        return False


def check_one_password(broker, set_password, delete):
    """alice begins with both credentials."""
    set_password("alice", "new")
    wait_for(lambda: all(logs_in(broker, m, "alice", "new") for m in (SHA_256, SHA_512)), "the new password, by both mechanisms")
    delete("alice")
    wait_for(lambda: not credentials(broker, "alice"), "all credentials to be gone")
    check(not any(logs_in(broker, m, "alice", "new") for m in (SHA_256, SHA_512)), "a deleted user logs in")


@case(needs=())
def commands():
    with sasl.Guarded().start() as broker:
        check_one_password(broker, lambda user, password: ottla(broker, "user", "add", user, stdin=f"{password}\n".encode()),
                           lambda user: ottla(broker, "user", "delete", user))  # fmt: skip
        ottla(broker, "user", "delete", "alice", status=1)

        said = warnings(broker, "user", "delete", "bob", "-m", SHA_256)
        check(f"bob can still log in with {SHA_512}" in said, f"one of two: {said}")


@case(needs=())
def console():
    with sasl.Guarded().start() as broker, Web(broker.bootstrap) as web:
        check_one_password(broker, lambda user, password: equal(web.ask("/api/users", "POST", {"user": user, "password": password})[0], 204, "set"),
                           lambda user: equal(web.ask(f"/api/users/{user}", "DELETE")[0], 204, "deleted"))  # fmt: skip
        equal(web.ask("/api/users/alice", "DELETE")[0], 404, "deleted again")


@case(needs=())
def add_takes_the_mechanisms_that_are_offered():
    """Also where only one listener names them. A credential that nobody offers gets the new password, too."""
    offer = {"sasl.enabled.mechanisms": "GSSAPI", "listener.name.guarded.sasl.enabled.mechanisms": SHA_512}
    with sasl.Guarded(**offer).start() as broker:
        ottla(broker, "user", "add", "carol", stdin=b"c\n")
        wait_for(lambda: logs_in(broker, SHA_512, "carol", "c"), "carol to log in")
        equal(credentials(broker, "carol"), [SHA_512], "her credentials")

        ottla(broker, "user", "add", "alice", "--iterations", "5000", stdin=b"new\n")
        wait_for(lambda: [u["iterations"] for u in json.loads(ottla(broker, "user", "list", "alice", "--json"))] == [5000] * 2, "both to be new")

        said = warnings(broker, "user", "add", "dave", "-m", SHA_256)
        check(f"no listener offers {SHA_256}" in said, f"a mechanism that is not offered: {said}")


main()
