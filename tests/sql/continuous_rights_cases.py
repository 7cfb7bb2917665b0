"""Continuous queries on a cluster with an authorizer: each runs as its creator, and as nobody else."""

import json
import pathlib

from lib import sasl, sql
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.web import AUTHORIZER, SCRAM

from queries import BROKER, TOKENS, WEB, allow, log_in, now, shown, wait_for_rows, wait_until, workers_of
from topics import expect, lines, ottla, stored, write

RUNNER = ("-X", "ottla.sql.continuous.username=runner", "-X", "ottla.sql.continuous.password=of the runner")


def add_runner(broker):
    run([ottla_binary(), "user", "add", "runner", "-b", broker.bootstrap], stdin=b"of the runner\n")
    allow(broker, "runner", "read,write topic __ottla_queries")


def first_definition(broker):
    key, value = [(k, v) for k, v, _ in stored(broker.bootstrap, "__ottla_queries") if k.startswith(b"query/")][0]
    return key, json.loads(value)


def age_token(broker, admin):
    """The first query's token seems to be near its end."""
    record = first_definition(broker)[1]
    body = json.loads(record["body"])
    grant = {"follows": body["token"], "token": body["token"], "signature": record["signature"], "issued_ms": 0, "expires_ms": body["expires_ms"]}
    write(admin, "__ottla_queries", [(f"token/{body['id']}", grant)])


def forge(broker, admin, change):
    """Writes the first definition again, as anybody can who may write to the topic."""
    key, record = first_definition(broker)
    body = {**json.loads(record["body"]), **change}
    write(admin, "__ottla_queries", [(key, {**record, "body": json.dumps(body), "revision": now()})])


@case(needs=(), seconds=120)
def rights():
    with sasl.Guarded(**AUTHORIZER, **BROKER, **TOKENS) as broker, sql.Sql(broker.start().bootstrap, *WEB) as admin, admin.connect() as root:
        for topic in ("hers", "secret", "o"):
            admin.create(topic)
        write(admin, "hers", [{"n": "1"}])
        write(admin, "secret", [{"n": "secret"}])
        add_runner(broker)
        allow(broker, "runner", "read topic secret")
        allow(broker, "alice", "read topic hers", "write topic o", "create,read,write topic __ottla_queries")
        allow(broker, "alice", "read topic _schemas", "read group ottla-sql-*", "write transactional-id ottla-sql-*")
        create = "create or replace continuous query q with (start = 'earliest') as insert into {} select n::int from {}"
        check("continuous.username" in sql.fails(root, create.format("o", "hers"), "55000")["H"], "the hint where nothing is set up")

        service = sql.Sql(broker.guarded, *SCRAM, *WEB, *RUNNER)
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

            # The coming end of its token shows, until the web process may get the next. RESUME spares the wait for its next try.
            first_end = shown(alice, "q", "expires")
            age_token(broker, admin)
            wait_until(alice, "q", "state, error ~ '^01000.* CreateTokens on User:alice'", "expiring|t")
            allow(broker, "runner", "create-tokens user User:alice")
            alice.rows("alter continuous query q resume")
            wait_until(alice, "q", f"state, error, expires > '{first_end}'", "running|∅|t")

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
def tokens_end():
    """The web process may get tokens for alice, but not for bob."""
    settings = {**AUTHORIZER, **BROKER, **TOKENS, "delegation.token.max.lifetime.ms": 10000, "super.users": "User:ANONYMOUS;User:alice;User:bob"}
    with sasl.Guarded(**settings) as broker:
        add_runner(broker.start())
        allow(broker, "runner", "create-tokens user User:alice")
        ottla(broker.bootstrap, "topic", "create", "t", "hers", "his", "-p", "1")

        service = sql.Sql(broker.guarded, *SCRAM, *WEB, *RUNNER)
        with service, log_in(service, "alice", "secret") as alice, log_in(service, "bob", "b") as bob:
            alice.rows("create continuous query hers as insert into hers select _key from t")
            create = "create or replace continuous query his as insert into his select _key from t"
            bob.rows(create)
            wait_until(bob, "his", "state, left(error, 35), expires < now()", "retrying|55000: the delegation token that th|t")

            alice.rows("insert into t (_key) values ('a')")
            wait_for_rows(alice, "hers", 1)
            expect(bob, "select count(*) from his", "0")
            bob.rows(create)
            wait_for_rows(bob, "his", 1)


if __name__ == "__main__":
    main()
