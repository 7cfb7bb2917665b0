"""Continuous queries on a cluster with an authorizer: each runs as its creator, and as nobody else."""

import json
import pathlib

from lib import pgwire, sasl, sql
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.web import AUTHORIZER, SCRAM

from front import own_listener, psql, wait_for_listener
from queries import BROKER, PATIENCE, WEB, now, wait_until, workers_of
from topics import expect, lines, ottla, stored, write


def log_in(service, user, password):
    connection = service.connect(user=user)
    equal(connection.ask(pgwire.message("p", pgwire.text(password))).status, "I", f"the status after the login of {user}")
    return connection


def allow(broker, user, *rules):
    for rule in rules:
        ottla(broker.bootstrap, "acl", "add", user, *rule.split())


def forge(broker, admin, change):
    """Writes the first definition again, as anybody can who may write to the topic."""
    key, value = [(k, v) for k, v, _ in stored(broker.bootstrap, "__ottla_queries") if k.startswith(b"query/")][0]
    record = json.loads(value)
    body = {**json.loads(record["body"]), **change}
    write(admin, "__ottla_queries", [(key, {**record, "body": json.dumps(body), "revision": now()})])


@case(needs=(), seconds=120)
def rights():
    runner = ("-X", "ottla.sql.continuous.username=runner", "-X", "ottla.sql.continuous.password=of the runner")
    tokens = {"delegation.token.secret.key": "for tests"}
    with sasl.Guarded(**AUTHORIZER, **BROKER, **tokens) as broker, sql.Sql(broker.start().bootstrap, *WEB) as admin, admin.connect() as root:
        for topic in ("hers", "secret", "o"):
            admin.create(topic)
        write(admin, "hers", [{"n": "1"}])
        write(admin, "secret", [{"n": "secret"}])
        run([ottla_binary(), "user", "add", "runner", "-b", broker.bootstrap], stdin=b"of the runner\n")
        allow(broker, "runner", "read,write topic __ottla_queries", "read topic secret")
        allow(broker, "alice", "read topic hers", "write topic o", "create,read,write topic __ottla_queries")
        allow(broker, "alice", "read topic _schemas", "read group ottla-sql-*", "write transactional-id ottla-sql-*")
        create = "create or replace continuous query q with (start = 'earliest') as insert into {} select n::int from {}"
        check("continuous.username" in sql.fails(root, create.format("o", "hers"), "55000")["H"], "the hint where nothing is set up")

        service = sql.Sql(broker.guarded, *SCRAM, *WEB, *runner)
        with service, log_in(service, "alice", "secret") as alice, log_in(service, "bob", "b") as bob:
            sql.fails(alice, create.format("o", "secret"), "42501")
            allow(broker, "alice", "describe topic secret")
            sql.fails(alice, create.format("secret", "hers"), "42501")
            answer = wait_for(lambda: (got := alice.query(create.format("o", "hers"))).state != "42501" and got, "her rights")
            check(not answer.error and 'runs as "alice"' in answer.notices[0]["M"], answer)
            wait_until(alice, "q", "owner, state, records_out, expires > now()", "alice|running|1|t")
            expect(bob, "select count(*) from ottla.queries", "0")

            (worker,) = workers_of(service.process)
            visible = b"".join(pathlib.Path(f"/proc/{worker}/{name}").read_bytes() for name in ("cmdline", "environ"))
            visible += b"".join(value or b"" for _, value, _ in stored(broker.bootstrap, "__ottla_queries"))
            check(b"runner" not in visible and b"secret" not in visible, f"a password shows in {visible}")

            allow(broker, "bob", "read,write topic __ottla_queries")
            wait_for(lambda: lines(bob, "select name, lag from ottla.queries") == ["q|∅"], "his view of the query")
            sql.fails(bob, "drop continuous query q", "42501")

            # The brokers judge each request, so a right that she loses is lost to the query.
            allow(broker, "alice", "write topic o --deny")
            wait_for(lambda: alice.query("insert into o (_key) values (null)").state == "42501", "the rule")
            write(admin, "hers", [{"n": "2"}, {"n": "a private word"}])
            wait_until(alice, "q", "state, left(error, 5), records_out", "retrying|42501|1")
            ottla(broker.bootstrap, "acl", "remove", "--deny", "alice", "write", "topic", "o")
            wait_until(alice, "q", "state, error ~ '22P02', error ~ 'private', records_out", "failed|t|f|2")

            # Neither the text nor the owner can be forged, and RESUME signs nothing.
            text = "insert into o select n from secret"
            for change in ({"text": text}, {"text": text, "token": "", "owner": "ANONYMOUS"}):
                forge(broker, admin, change)
                wait_until(root, "q", "state, left(error, 5), text", f"failed|28000|{text}")
                root.rows("alter continuous query q resume")
                wait_until(root, "q", "state, left(error, 5)", "failed|28000")
            equal(workers_of(admin.process), [], "the workers of the process without a login")
            expect(root, "select n from o where n is not null", "1", "2")
            root.rows("drop continuous query q")


@case(needs=(), seconds=120)
def a_token_ends():
    port, listener = own_listener()
    settings = {"delegation.token.secret.key": "for tests", "delegation.token.max.lifetime.ms": 3000,
                "ottla.sql.continuous.username": "bob", "ottla.sql.continuous.password": "b"}  # fmt: skip
    users = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice;User:bob"}
    with sasl.Guarded(**users, **BROKER, **listener, **settings) as broker:
        wait_for_listener(broker.start())
        ottla(broker.bootstrap, "topic", "create", "t", "o", "-p", "1")
        target = f"host=127.0.0.1 port={port} user=alice"
        psql(target, "create continuous query q as insert into o select _key from t", password="secret")

        wanted = "retrying|55000: the delegation token that the query runs with has expired"
        wait_for(lambda: psql(target, "select state, error from ottla.queries", password="secret").startswith(wanted), wanted, PATIENCE, pause=1)


if __name__ == "__main__":
    main()
