"""Logins to SQL: a client is a Kafka user, and has that user's rights."""

import base64
import contextlib
import os
import pathlib
import socket
import struct
import tempfile

from lib import pgwire, sasl, sql, wire
from lib.broker import ottla_binary
from lib.case import Skip, case, check, equal, main, run, wait_for
from lib.certificates import Authority
from lib.web import AUTHORIZER, SCRAM

from front import backend_of, ends_with, own_listener, psql, wait_for_listener

PASSWORD, SASL, SASL_CONTINUE, SASL_FINAL = 3, 10, 11, 12
QUICK_REFUSALS = {"connection.failed.authentication.delay.ms": 0}
TABLES = "select tablename from pg_tables where schemaname = 'public' order by 1"


def ottla(broker, *words, stdin=None):
    run([ottla_binary(), *words, "-b", broker.bootstrap], stdin=stdin)


def add_topics(broker):
    """Alice may read `hers`, and nobody may read `other`."""
    ottla(broker, "topic", "create", "hers", "other", "-p", "1")
    ottla(broker, "acl", "add", "alice", "read,describe-configs", "topic", "hers")


def check_rights(target, password):
    wait_for(lambda: psql(target, TABLES, password=password) == "hers\n", "the catalog to show only her topic")
    equal(psql(target, "select current_user, count(*) from hers", password=password), "alice|0\n", "her topic")
    privileges = "select has_table_privilege('hers', 'select'), has_table_privilege('hers', 'insert')"
    equal(psql(target, privileges, password=password), "t|f\n", "her privileges")
    check("other" in psql(target, "select * from other", password=password, status=1), "the error about the other topic")
    said = psql(target, "insert into hers (_key) values ('k')", password=password, status=1)
    check("ERROR" in said, f"she has written without the right: {said}")


def step(connection, body):
    """Sends it. Returns the next step's number and data, or the SQLSTATE and the fields of an error."""
    connection.socket.sendall(body)
    kind, answer = connection.receive()
    if kind == "E":
        return pgwire.fields_of(answer)["C"], pgwire.fields_of(answer)
    equal(kind, "R", "the message")
    return struct.unpack_from(">I", answer)[0], answer[4:]


def begin(connection, user):
    return step(connection, pgwire.message("", struct.pack(">I", pgwire.PROTOCOL) + b"user\0" + pgwire.text(user) + b"\0"))


def prove(connection, password, inner_name=""):
    """SCRAM, as libpq speaks it. Returns the server's first message, and its last step."""
    client = sasl.scram("SCRAM-SHA-256", inner_name, password)
    first = next(client)
    number, challenge = step(connection, pgwire.message("p", b"SCRAM-SHA-256\0" + struct.pack(">I", len(first)) + first))
    equal(number, SASL_CONTINUE, f"the step with {challenge}")

    last = step(connection, pgwire.message("p", client.send(challenge)))
    if last[0] == SASL_FINAL:
        with contextlib.suppress(StopIteration):
            client.send(last[1])  # checks the server's signature
    return dict(part.split("=", 1) for part in challenge.decode().split(",")), last


def try_scram(port, user, password, inner_name=""):
    with pgwire.Connection(port, start=False) as connection:
        equal(begin(connection, user), (SASL, b"SCRAM-SHA-256\0\0"), f"what {user} is asked for")
        return prove(connection, password, inner_name)


def try_password(port, user, password):
    with pgwire.Connection(port, start=False) as connection:
        equal(begin(connection, user), (PASSWORD, b""), f"what {user} is asked for")
        return connection.ask(pgwire.message("p", pgwire.text(password)))


def salt_on_kafkas_listener(broker, user):
    with wire.Connection(broker.guarded) as connection:
        connection.call("SaslHandshake", 1, mechanism="SCRAM-SHA-256")
        challenge = connection.call("SaslAuthenticate", 2, authBytes=f"n,,n={user},r=nonce".encode())["authBytes"]
    return challenge.decode().split(",")[1].removeprefix("s=")


@case(needs=())
def scram_on_a_node():
    port, listener = own_listener()
    with sasl.Guarded(**AUTHORIZER, **QUICK_REFUSALS, **listener) as broker:
        wait_for_listener(broker.start())
        add_topics(broker)
        check_rights(f"host=127.0.0.1 port={port} user=alice", "secret")

        # Only the name of the start-up message counts.
        equal(try_scram(port, "alice", "secret", inner_name="bob")[1][0], SASL_FINAL, "her password with another name")
        equal(try_scram(port, "alice", "b", inner_name="bob")[1][0], "28P01", "his password with her name")

        # Nothing tells an unknown user from one with a wrong password, not even a comparison with Kafka's listener.
        known, (_, known_error) = try_scram(port, "alice", "wrong")
        unknown, (_, unknown_error) = try_scram(port, "alica", "secret")
        equal({name: text.replace("alica", "alice") for name, text in unknown_error.items()}, known_error, "the error")
        equal((len(base64.b64decode(unknown["s"])), unknown["i"]), (len(base64.b64decode(known["s"])), known["i"]), "salt and iterations")
        equal([known["s"], unknown["s"]], [salt_on_kafkas_listener(broker, user) for user in ("alice", "alica")], "the salts")
        equal(try_scram(port, "a" * 1000, "secret")[1][0], "28P01", "a very long name")

        with pgwire.Connection(port, start=False) as connection:
            begin(connection, "alice")
            ends_with(connection.ask(pgwire.message("Q", b"select 1\0")), "08P01", "the answer to a query without a proof")

        equal([try_scram(port, "bob", f"guess {i}")[1][0] for i in range(10)], ["28P01"] * 10, "ten guesses")
        equal(try_scram(port, "bob", "b")[1][0], "28000", "the right password after them")

        ottla(broker, "user", "delete", "alice")
        wait_for(lambda: try_scram(port, "alice", "secret")[1][0] != SASL_FINAL, "a deleted user to be refused", pause=0.3)


@case(needs=())
def tls_on_a_node_with_both_hashes():
    port, listener = own_listener("SSL")
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        with sasl.Guarded(**authority.settings(authority.sign("/CN=node")), **QUICK_REFUSALS, **listener) as broker:
            wait_for_listener(broker.start())
            ottla(broker, "topic", "create", "hers")
            ottla(broker, "user", "add", "carol", "--mechanism", "SCRAM-SHA-512", stdin=b"only 512\n")
            wait_for(lambda: has_login(broker, "SCRAM-SHA-512", "carol", "only 512"), "the new user")

            target = f"host=127.0.0.1 port={port} sslmode=verify-full sslrootcert={authority.certificate}"
            for user, password in (("alice", "secret"), ("carol", "only 512")):
                equal(psql(f"{target} user={user}", "select current_user, count(*) from hers", password=password), f"{user}|0\n", user)
                said = psql(f"{target} user={user}", "select 1", password="wrong", status=2)
                check(f'password authentication failed for user "{user}"' in said, said)


def has_login(broker, *who):
    with contextlib.suppress(sasl.Refused), sasl.Connection(broker.guarded, *who):
        return True


@case(needs=())
def passwords_without_a_node():
    os.environ["A_PASSWORD"] = "of the environment"
    with sasl.Guarded(**AUTHORIZER, **QUICK_REFUSALS) as broker:
        add_topics(broker.start())
        with sql.Sql(broker.guarded, *SCRAM) as service:
            check_rights(f"host=127.0.0.1 port={service.port} user=alice", "secret")
            ends_with(try_password(service.port, "alice", "b"), "28P01", "the answer to a wrong password")
            ends_with(try_password(service.port, "nobody", "b"), "28P01", "the answer to an unknown user")

            with service.connect(user="alice") as connection:
                equal(connection.ask(pgwire.message("p", b"secret\0")).status, "I", "the status after the login")
                visible = b"".join(pathlib.Path(f"/proc/{backend_of(connection)}/{name}").read_bytes() for name in ("cmdline", "environ"))
                check(not any(word in visible for word in (b"secret", b"alice", b"A_PASSWORD")), visible)

            for i in range(10):
                ends_with(try_password(service.port, "bob", f"guess {i}"), "28P01", "the answer to a guess")
            ends_with(try_password(service.port, "bob", "b"), "28000", "the answer to the right password after ten guesses")


@case(needs=())
def guesses_at_the_same_moment():
    with sasl.Guarded() as broker, sql.Sql(broker.start().guarded, *SCRAM) as service, contextlib.ExitStack() as stack:

        def answers(user, passwords):
            connections = [stack.enter_context(service.connect(user=user)) for _ in passwords]
            for connection, password in zip(connections, passwords):
                connection.socket.sendall(pgwire.message("p", pgwire.text(password)))
            return [connection.ask().state for connection in connections]

        states = answers("bob", [f"guess {i}" for i in range(60)])
        equal(set(states), {"28P01", "28000"}, "the answers")
        check(states.count("28P01") < 10 + 8, f"{states.count('28P01')} guesses were tried")
        equal(answers("alice", ["secret"] * 20), [None] * 20, "the answers to a pool")


@case(needs=())
def a_session_ends_with_its_login():
    port, listener = own_listener()
    with sasl.Guarded(**QUICK_REFUSALS, **listener, **{"ottla.sql.login.check.ms": 0}) as broker:
        wait_for_listener(broker.start())
        ottla(broker, "topic", "create", "hers")

        with pgwire.Connection(port, start=False) as reader, pgwire.Connection(port, start=False) as writer:
            for connection in (reader, writer):
                begin(connection, "alice")
                prove(connection, "secret")
                equal(connection.ask().status, "I", "the status after the login")
            wait_for(lambda: reader.query("select count(*) from hers").rows == [["0"]], "her topic")
            writer.rows("begin; insert into hers (_value) values ('v')")

            ottla(broker, "user", "delete", "alice")
            wait_for(lambda: not has_login(broker, "SCRAM-SHA-256", "alice", "secret"), "the user to be gone")
            ends_with(reader.query("select count(*) from hers"), "28P01", "the answer to a query")
            ends_with(writer.query("commit"), "28P01", "the answer to a commit")


@case(needs=())
def no_clear_password_from_other_addresses():
    """The listener is on loopback, but the client's end has another address of this machine."""
    addresses = [word for word in run(["hostname", "-I"]).split() if "." in word]
    if not addresses:
        raise Skip("this machine has only loopback addresses")

    with sasl.Guarded() as broker, sql.Sql(broker.start().guarded, *SCRAM) as service, service.connect(start=False) as connection:
        connection.socket.close()
        connection.socket = socket.create_connection(("127.0.0.1", service.port), 60, source_address=(addresses[0], 0))
        answer = connection.start(user="alice")
        ends_with(answer, "28000", "the answer")
        check("SSL://" in answer.error["H"], answer.error)


if __name__ == "__main__":
    main()
