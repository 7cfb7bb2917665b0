"""The web process warns at the moment when data is changed, repeated or exposed, and not otherwise."""

import contextlib
import json
import struct
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib import links, wire
from lib.broker import Broker
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.messages import create, stored, write
from lib.proxy import INIT_PRODUCER_ID, PRODUCE, Proxy
from lib.rest import Consumer, media
from lib.sasl import Guarded
from lib.subjects import Registry, avro, basic, create_topic, version_record, write_topic
from lib.web import AUTHORIZER, SCRAM, Web, allow
from lib.why import coordinated


@contextlib.contextmanager
def logged(bootstrap, *options, **more):
    """A web process, and a function that returns its log."""
    with tempfile.NamedTemporaryFile(dir=case_folder()) as log, Web(bootstrap, *options, log=log, **more) as web:
        yield web, lambda: Path(log.name).read_text(encoding="utf-8")


def warning_of(web, path, body, kind="application/vnd.kafka.v2+json"):
    with web.open(path, "POST", body, {"Content-Type": kind}, timeout=120) as answer:
        return answer.headers.get("Ottla-Warning", "")


def api_of(request):
    return int.from_bytes(request[4:6], "big")


@case(needs=())
def a_console_without_logins_is_published():
    with Broker("ottla").start() as broker:
        with logged(broker.bootstrap, "--open-to-all", listen="HTTP://0.0.0.0:0") as (_, log):
            check("anyone who can reach port" in log(), log())

        with logged(broker.bootstrap) as (web, log):
            web.ask("/api/session")
            check("no login is required" not in log(), log())
            web.ask("/api/session", headers={"X-Forwarded-For": "192.0.2.7"})
            wait_for(lambda: "anyone whom the proxy" in log(), "the warning of a proxy")


@case(needs=())
def a_password_comes_over_plain_http():
    with Guarded().start() as broker, logged(broker.guarded, *SCRAM, "-X", "ottla.rest.trusted.proxies=127.0.0.1") as (web, log):
        web.login = basic("alice", "secret")
        for headers in ({}, {"X-Forwarded-For": "192.0.2.7", "X-Forwarded-Proto": "https"}):
            equal(web.ask("/api/session", headers=headers)[0], 200, "the status")
        check("plain HTTP" not in log(), log())

        web.ask("/api/session", headers={"X-Forwarded-For": "192.0.2.7"})
        wait_for(lambda: "192.0.2.7 logs in over plain HTTP" in log(), "the warning")


@case(needs=())
def avro_fields_are_dropped():
    def send(value):
        schema = json.dumps({"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"}]})
        return warning_of(web, "/topics/t", {"value_schema": schema, "records": [{"value": value}]}, media("avro"))

    with Broker("ottla").start() as broker, logged(broker.bootstrap) as (web, log):
        web.create("t")
        equal(send({"n": 1}), "", "the warning for a record that fits")
        check("were dropped" in send({"n": 1, "colour": "red"}), "no warning")
        wait_for(lambda: "'colour' is not a field" in log(), "the field's name in the log")
        first, second = stored(web, "t")
        equal(first, second, "the records")


@case(needs=())
def a_commit_has_metadata_of_its_own():
    with Broker("ottla").start() as broker, Web(broker.bootstrap) as web:
        web.create("t")
        Consumer(web, "g", name="c").assign("t", 0)
        for metadata in ("", "mine"):
            offsets = [{"topic": "t", "partition": 0, "offset": 0, "metadata": metadata}]
            said = warning_of(web, "/consumers/g/instances/c/offsets", {"offsets": offsets})
            equal("may skip records" in said, bool(metadata), f"a warning for {metadata!r}")

        with Web(broker.bootstrap, "-X", f"ottla.rest.peers={web.address}") as other:
            said = warning_of(other, "/consumers/g/instances/c/offsets", {"offsets": offsets})
            check("may skip records" in said, f"the warning through another server: {said!r}")


@case(needs=())
def rest_repeats_records_without_a_producer_id():
    def inspect(request):
        if api_of(request) == INIT_PRODUCER_ID and not gives_ids:
            raise OSError("the proxy closes the connection")

    def reconnect():
        wait_for(lambda: proxy.is_down, "the answer to be lost", 60)
        proxy.is_down = False

    with Broker("ottla") as broker:
        proxy = Proxy(broker)
        proxy.api, proxy.inspect = PRODUCE, inspect
        broker.start()
        for topic, gives_ids in (("once", True), ("twice", False)):
            with Web(proxy.address) as web:
                web.create(topic)
                proxy.loses = "answer"
                threading.Thread(target=reconnect, daemon=True).start()
                said = warning_of(web, f"/topics/{topic}", {"records": [{"value": 1}]}, media("json"))
                equal((len(stored(web, topic)), "stored twice" in said), (1, False) if gives_ids else (2, True), "the records, and a warning")


@case(needs=())
def two_replays_run_at_once():
    """Each has read the list of earlier replays before either writes."""
    both_write = threading.Barrier(2)

    def hold(request):
        if api_of(request) == PRODUCE and b"the letter" in request and is_armed:
            both_write.wait(60)

    def replay(web):
        return web.ask("/api/topics/dlq/replay", "POST", {"execute": True, "topics": ["a"]})[1]["repeated"]

    with Broker("ottla") as broker:
        proxy, is_armed = Proxy(broker), False
        proxy.inspect = hold
        broker.start()
        with Web(proxy.address) as one, Web(proxy.address) as other:
            for topic in ("dlq", "a"):
                create(one, topic)
            write(one, "dlq", [(b"k", b"alone", [("ottla.dlq.topic", b"a")])])
            equal(replay(one), 0, "the repeats of a single replay")

            write(one, "dlq", [(b"k", b"the letter", [("ottla.dlq.topic", b"a")])])
            is_armed = True
            with ThreadPoolExecutor() as pool:
                repeats = list(pool.map(replay, (one, other)))
            equal((len(stored(one, "a")), max(repeats)), (3, 1), "the records, and the repeats that are reported")


@case(needs=())
def dead_letters_are_replayed_after_a_failover():
    def doubt(cluster):
        with Web(cluster.bootstrap) as web:
            return web.ask("/api/topics/dlq/replay", "POST", {})[1]["replays_unknown"]

    with links.clusters() as (source, target):
        source.create_topic("dlq")
        source.produce("dlq", [b"letter"])
        target.do("create", source=source.bootstrap)
        target.await_synced()
        target.do("failover")
        target.await_state("dlq", "ended")

        equal(doubt(source), None, "the doubt at the source")
        check("a link has copied this topic" in (said := doubt(target) or ""), said)


@case(needs=())
def another_registry_runs_in_a_group_of_another_name():
    with Broker("ottla", extra={"group.initial.rebalance.delay.ms": 0}).start() as broker, wire.Connection(broker.bootstrap) as c:
        create_topic(broker.bootstrap)
        write_topic(broker.bootstrap, [version_record("old", 1, 1, '"int"')])
        with logged(broker.bootstrap) as (web, log):
            Registry(web.address).register("a", avro("A"))
            check("another registry" not in log(), log())

            coordinated(c, "registries")
            protocols = [{"name": "v0", "metadata": struct.pack(">i", 0)}]
            c.call("JoinGroup", 3, groupId="registries", sessionTimeoutMs=300_000, rebalanceTimeoutMs=300_000, protocolType="sr", protocols=protocols)
            write_topic(broker.bootstrap, [version_record("theirs", 1, 7, '"long"')])
            Registry(web.address).register("b", avro("B"))
            wait_for(lambda: "another registry runs in the group registries" in log(), "the warning")


@case(needs=())
def a_grant_reaches_the_work_of_others():
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as web:
        web.v3("acls")
        path = f"/v3/clusters/{web.id}/acls"
        equal(warning_of(web, path, allow("User:bob", "READ", "t"), "application/json"), "", "the warning for an ordinary rule")
        queries = {**allow("User:bob", "READ", "ottla-sql-"), "resource_type": "GROUP", "pattern_type": "PREFIXED"}
        check("every continuous query" in warning_of(web, path, queries, "application/json"), "no warning")


@case(seconds=300, needs=("java",))
def a_wildcard_covers_the_group_of_rest_servers_on_apache_kafka():
    login = ("-X", "ottla.schemas.client.sasl.username=alice", "-X", "ottla.schemas.client.sasl.password=secret")
    for kind in ("ottla", "kafka"):
        with Guarded(kind).start() as broker, logged(broker.guarded, *SCRAM, *login) as (web, log):
            web.login = basic("bob", "b")
            Consumer(web, "g", name="c")
            if kind == "kafka":
                wait_for(lambda: "can remove or impersonate a REST server" in log(), "the warning", 60)
            else:
                check("impersonate" not in log(), log())


@case(seconds=300, needs=("browser",))
def in_the_console():
    with Broker("ottla").start() as broker, Web(broker.bootstrap) as web:
        for topic in ("ids", "large"):
            create(web, topic, 1, {"max.message.bytes": "3000000"})
        write(web, "ids", [(b"k", b'{"id":12345678901234567}', [])])
        write(web, "large", [(b"k", b"x" * 1_100_000, [])])
        web.browse("messages", "warnings")


if __name__ == "__main__":
    main()
