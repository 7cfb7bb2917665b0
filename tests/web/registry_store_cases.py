"""The topic _schemas: its bytes, taking it over, and several web processes that write it while things fail."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import pathlib
import signal
import socket
import struct
import threading

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.cable import Cable, nodes_with_cable
from lib.case import case, check, equal, frozen, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.subjects import NOOP, Registry, avro, create_topic, read_topic, reference, version_record, write_topic
from lib.web import Web

ONE, TWO = avro("R", "a"), avro("R", "a", "b")
AWAY = (50001, 50002)


def topics(bootstrap):
    with wire.Connection(bootstrap) as c:
        return [t["name"] for t in c.call("Metadata", 9, topics=None)["topics"]]


def settled(register):
    """Asks again while the cluster is not ready, as a serializer does."""
    return wait_for(lambda: (number := register()) not in AWAY and number, "an answer", 90)


@case(needs=())
def records_are_those_of_the_original():
    with Broker("ottla") as broker, Web(broker.start().bootstrap, "-X", "ottla.alerts.enable=false") as web:
        r = Registry(web.address)
        r.expect(("GET /subjects", []), ("POST /subjects/s/versions", {"schema": "{"}, 42201))
        equal(topics(broker.bootstrap), [], "topics before the first change")
        r.expect(
            ("POST /subjects/s/versions", {"schema": '{"type": "enum", "name": "E", "symbols": ["A"]}'}, {"id": 1}),
            ("POST /subjects/%C3%BC%F0%9F%98%80/versions",
             {"schema": '"E"', "references": [reference("E", "s")], "metadata": {"properties": {"a": "\t\x1f"}},
                                                         "ruleSet": {"domainRules": [{"type": "CEL", "name": "r"}]}}, {"id": 2}),
            ("POST /subjects/:.c:j/versions", {"schema": "{ }", "schemaType": "JSON"}, {"id": 1}),
            ("POST /subjects/:.c:j/versions", {"schema": "true", "schemaType": "JSON"}, {"id": 2}),
            ("DELETE /subjects/:.c:j/versions/1", 1),
            ("DELETE /subjects/:.c:j/versions/1?permanent=true", 1),
            ("DELETE /subjects/:.c:j", [2]),
            ("PUT /config", {"compatibility": "none"}, {}),
            ("PUT /config/s", {"compatibility": "FULL", "normalize": True, "alias": "t"}, {}),
            ("DELETE /config/s", {}),
            ("PUT /mode/s", {"mode": "READONLY"}, {}),
        )  # fmt: skip
        j1 = '{"keytype":"SCHEMA","subject":":.c:j","version":1,"magic":1}'
        wanted = [
            ('{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}',
             r'{"subject":"s","version":1,"id":1,"schemaType":"AVRO",'
             r'"schema":"{\"type\":\"enum\",\"name\":\"E\",\"symbols\":[\"A\"]}","deleted":false}'),
            (r'{"keytype":"SCHEMA","subject":"ü\uD83D\uDE00","version":1,"magic":1}',
             r'{"subject":"ü\uD83D\uDE00","version":1,"id":2,"schemaType":"AVRO","references":[{"name":"E","subject":"s","version":1}],'
             r'"metadata":{"properties":{"a":"\t\u001F"}},"ruleSet":{"domainRules":[{"name":"r","kind":"TRANSFORM","mode":"WRITEREAD",'
             r'"type":"CEL","disabled":false}]},"schema":"\"E\"","deleted":false}'),
            ('{"keytype":"CONTEXT","tenant":"default","context":".c","magic":0}', '{"tenant":"default","context":".c"}'),
            (j1, '{"subject":":.c:j","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":false}'),
            version_record(":.c:j", 2, 2, "true", schemaType="JSON"),
            (j1, '{"subject":":.c:j","version":1,"id":1,"schemaType":"JSON","schema":"{}","deleted":true}'),
            (j1, None),
            ('{"keytype":"DELETE_SUBJECT","subject":":.c:j","magic":0}', '{"subject":":.c:j","version":2}'),
            ('{"keytype":"CONFIG","magic":0}', '{"compatibilityLevel":"NONE"}'),
            ('{"keytype":"CONFIG","subject":"s","magic":0}', '{"subject":"s","alias":"t","normalize":true,"compatibilityLevel":"FULL"}'),
            ('{"keytype":"CONFIG","subject":"s","magic":0}', None),
            ('{"keytype":"MODE","subject":"s","magic":0}', '{"subject":"s","mode":"READONLY"}'),
        ]  # fmt: skip
        equal(topics(broker.bootstrap), ["_schemas"], "topics")
        for got, pair in itertools.zip_longest(read_topic(broker.bootstrap), wanted):
            equal(got, pair, "a record")
        equal(web.v3("topics/_schemas/configs/cleanup.policy")[1]["value"], "compact", "the policy")


@case(needs=())
def a_topic_of_the_original_is_followed_and_taken_over():
    settings = {"group.initial.rebalance.delay.ms": "0", "offsets.topic.num.partitions": "1"}
    with Broker("ottla", extra=settings) as broker, Web(broker.start().bootstrap) as web, wire.Connection(broker.bootstrap) as other:
        r = Registry(web.address)
        create_topic(broker.bootstrap)
        quirk = '{"type":"record","name":"a-b","fields":7}'
        write_topic(broker.bootstrap, [
            (NOOP, None),
            version_record("s", 1, 21, ONE),
            version_record("s", 2, 22, TWO, md5="AAECAwQFBgcICQoLDA0ODw==", offset=2, ts=1),
            version_record("clash", 1, 22, ONE),
            version_record("quirk", 1, 30, quirk),
            version_record("xml", 1, 31, "<a/>", schemaType="XML"),
            version_record("soft", 1, 40, '"int"'),
            version_record("soft", 2, 41, '"long"'),
            ('{"keytype":"DELETE_SUBJECT","subject":"soft","magic":0}', '{"subject":"soft","version":1}'),
            version_record("cleared", 1, 42, '"float"', deleted=True),
            ('{"keytype":"CLEAR_SUBJECT","subject":"cleared","magic":0}', '{"subject":"cleared"}'),
            version_record("gone", 1, 50, '"null"'),
            (version_record("gone", 1, 50, "")[0], None),
            ('{"keytype":"CONFIG","subject":null,"magic":0}', '{"compatibilityLevel":"FULL"}'),
            ('{"keytype":"MODE","subject":"soft","magic":0}', '{"mode":"READONLY"}'),
            ('{"keytype":"ASSOC","tenant":"default","magic":0}', '{"guid":"x"}'),
            ("no JSON", "{"),
            ('{"keytype":"SCHEMA","subject":"broken","version":1,"magic":1}', '{"id":"x"}'),
        ])  # fmt: skip
        member = {"groupId": "schema-registry", "sessionTimeoutMs": 300000, "rebalanceTimeoutMs": 300000, "protocolType": "sr",
                  "memberId": "", "protocols": [{"name": "v0", "metadata": b"{}"}]}  # fmt: skip

        def join():
            other.call("FindCoordinator", 2, key="schema-registry")
            return other.call("JoinGroup", 3, **member)["memberId"]

        name = wait_for(join, "the other registry's group")
        r.expect(
            ("GET /subjects?deleted=true", ["quirk", "s", "soft", "xml"]),
            ("GET /schemas/ids/21", {"schema": ONE, "schemaType": "AVRO"}),
            ("GET /schemas/ids/22", {"schema": TWO, "guid": "00010203-0405-0607-0809-0a0b0c0d0e0f"}),
            ("GET /schemas/ids/31", {"schema": "<a/>", "schemaType": "XML"}),
            ("GET /subjects/soft/versions?deletedAsNegative=true", [-1, 2]),
            ("GET /config", {"compatibilityLevel": "FULL"}),
            ("GET /mode/soft", {"mode": "READONLY"}),
            ("POST /subjects/quirk/versions", {"schema": quirk}, {"id": 30}),
            ("POST /subjects/s/versions", {"schema": json.dumps(json.loads(ONE))}, {"id": 21}),
            ("POST /subjects/new/versions", {"schema": ONE}, 42205),
        )
        check("only follows" in r.own.message, r.own.message)
        write_topic(broker.bootstrap, [version_record("later", 1, 51, '"bytes"')])
        equal(r.get("/schemas/ids/51")["schema"], '"bytes"', "what the other one has just written")
        equal(other.call("LeaveGroup", 1, groupId="schema-registry", memberId=name)["errorCode"], 0, "it stops")
        equal([r.register("new", ONE), r.register("newer", '"double"')], [21, 52], "ids")
        write_topic(broker.bootstrap, [version_record("by hand", 1, 60, '"boolean"')])
        equal(r.register("newest", '"string"'), 61, "after a record from elsewhere")


@case(seconds=120, needs=())
def a_wrong_topic_is_reported_and_a_new_one_is_read():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        r = Registry(web.address)

        def says(code, words):
            wait_for(lambda: r.register("s", TWO) == code and words in r.own.message, words)

        def delete():
            equal(web.v3("topics/_schemas?force=true", "DELETE")[0], 204, "delete the topic")
            wait_for(lambda: r.get("/subjects") == [], "an empty registry")

        create_topic(broker.bootstrap, partitions=3)
        wait_for(lambda: r.get("/subjects") == 50001, "a refusal")
        says(50001, "3 partitions")
        delete()
        web.create("_schemas")
        write_topic(broker.bootstrap, [version_record("old", 1, 7, ONE)])
        says(50001, "cleanup.policy=delete")
        equal(r.get("/subjects"), ["old"], "what it has is served")
        delete()
        first = r.register("s", ONE)
        check(first > 100_100_000 and first % 100_000 == 1, f"after two deletions, the id {first} does not begin a later range")
        broker.stop()
        r.expect((f"GET /schemas/ids/{first}", {"schema": ONE}), ("GET /subjects", ["s"]))
        r.expect(("POST /subjects/s/versions", {"schema": ONE}, {"id": first}))
        check(r.get("/schemas/ids/2") in AWAY, "without the cluster, an unknown id is not said to be missing")


@case(seconds=120, needs=())
def a_running_registry_gives_no_id_again_without_the_controllers_note():
    """As on Apache Kafka."""
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        r = Registry(web.address)
        equal([r.register("s", ONE), r.register("t", TWO)], [1, 2], "the ids")
        equal(web.v3("topics/_schemas?force=true", "DELETE")[0], 204, "delete the topic")
        run([ottla_binary(), "config", "unset", "broker", "default", "ottla.schemas.min.id", "-b", broker.bootstrap])
        wait_for(lambda: r.get("/subjects") == [], "an empty registry")
        equal(r.register("u", '"string"'), 3, "the next id")


@case(seconds=120, needs=())
def compaction_frees_no_id_and_hides_no_deletion():
    """One web process sleeps while the tombstone comes and goes; another starts afterwards."""
    with Broker("ottla", extra={"log.cleaner.backoff.ms": "20"}) as broker, Web(broker.start().bootstrap) as web, Web(broker.bootstrap) as sleeper:
        r = Registry(web.address)
        create_topic(broker.bootstrap, "segment.ms=1", "delete.retention.ms=0", "min.cleanable.dirty.ratio=0")
        equal([r.register("kept", ONE), r.register("gone", TWO), Registry(sleeper.address).get("/subjects")], [1, 2, ["gone", "kept"]], "ids")
        r.expect(("DELETE /subjects/gone", [1]), ("DELETE /subjects/gone?permanent=true", [1]))

        def is_compacted():
            r.expect(("PUT /config", {"compatibility": "FULL"}, {}))
            return not any('"SCHEMA","subject":"gone"' in key for key, _ in read_topic(broker.bootstrap))

        wait_for(is_compacted, "compaction", 50)
        equal(Registry(sleeper.address).get("/subjects?deleted=true"), ["kept"], "the subjects")
        with Web(broker.bootstrap) as fresh:
            equal(Registry(fresh.address).register("new", '"int"'), 3, "the next id")


@case(needs=())
def the_id_in_a_damaged_batch_is_not_given_again():
    with Broker("ottla") as broker:
        create_topic(broker.start().bootstrap)
        for number, schema in ((1, ONE), (2, TWO)):
            write_topic(broker.bootstrap, [version_record("s", number, number, schema)])
        with open(next(pathlib.Path(broker.properties).parent.rglob("_schemas-0/*.log")), "r+b") as log:
            log.seek(log.read().rindex(b"deleted"))
            log.write(b"D")
        with Web(broker.bootstrap) as web:
            r = Registry(web.address)
            equal([r.register("s", ONE), r.register("new", '"int"')], [1, 50001], "a known schema and a new one")
            check("cannot be read" in r.own.message, r.own.message)


@case(seconds=120, needs=())
def lost_records_free_no_id():
    """The only copy of the newest schema is given up. The registry goes on, also after a compaction."""
    with Broker("ottla", extra={"log.cleaner.backoff.ms": "20"}) as broker:
        create_topic(broker.start().bootstrap, "segment.ms=1", "min.cleanable.dirty.ratio=0", "min.compaction.lag.ms=9999999999999")
        for number, schema in ((1, ONE), (2, TWO)):
            write_topic(broker.bootstrap, [version_record("s", number, number, schema)])
        broker.stop()
        with open(max(pathlib.Path(broker.properties).parent.rglob("_schemas-0/*.log")), "r+b") as log:
            log.seek(log.read().rindex(b"deleted"))
            log.write(b"D")
        broker.start().wait_for_log("offsets 1 to 1 are lost")

        log = pathlib.Path(broker.properties).with_name("web.log")
        with log.open("wb") as file, Web(broker.bootstrap, log=file) as web:
            levels = itertools.cycle(["FULL", "NONE"])
            wait_for(lambda: Registry(web.address).get("/subjects") == ["s"], "the registry")
            check("are lost: schemas may be missing, and their versions may be given out again" in log.read_text(), "no warning")
            run([ottla_binary(), "config", "set", "topic", "_schemas", "min.compaction.lag.ms=0", "--force", "-b", broker.bootstrap])

            def is_compacted(changes=itertools.count(1)):
                Registry(web.address).expect(("PUT /config", {"compatibility": next(levels)}, {}))
                return sum('"CONFIG"' in key for key, _ in read_topic(broker.bootstrap)) < next(changes)

            wait_for(is_compacted, "compaction", 50)
        with Web(broker.bootstrap) as fresh:
            r = Registry(fresh.address)
            equal([r.register("s", ONE), r.register("new", '"int"'), r.register("newer", '"long"')], [1, 3, 4], "the ids")


@case(needs=())
def a_record_behind_a_hole_does_not_account_for_it():
    """Id 3 is lost. The record of id 2 comes later, as after its soft deletion and a compaction."""
    with Broker("ottla") as broker:
        create_topic(broker.start().bootstrap)
        for subject, number, schema in (("a", 1, ONE), ("lost", 3, '"int"'), ("b", 2, TWO)):
            write_topic(broker.bootstrap, [version_record(subject, 1, number, schema)])
        with open(next(pathlib.Path(broker.data).glob("_schemas-0/*.log")), "r+b") as log:
            log.seek(log.read().rindex(b"lost"))
            log.write(b"L")
        run([ottla_binary(), "log", "scrub", "-b", broker.bootstrap], status=1)
        broker.wait_for_log("offsets 1 to 1 are lost")
        with Web(broker.bootstrap) as web:
            equal(settled(lambda: Registry(web.address).register("new", '"long"')), 4, "the next id")


@case(needs=())
def a_web_process_that_only_decodes_learns_that_an_id_has_changed():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:

        def shows(text):
            wait_for(lambda: web.messages("t", **{"from": "start"})[0]["value"].get("decoded") == text, f"{text} to be shown")

        create_topic(broker.bootstrap)
        write_topic(broker.bootstrap, [version_record("t-value", 1, 1, '"int"')])
        run([ottla_binary(), "produce", "t", "-b", broker.bootstrap], stdin=b"\0\0\0\0\1\0\n")
        shows("0")
        write_topic(broker.bootstrap, [(version_record("t-value", 1, 1, "")[0], None)])
        shows(None)
        write_topic(broker.bootstrap, [version_record("t-value", 1, 1, '"boolean"')])
        shows("false")


@case(needs=())
def a_server_hands_its_web_process_each_setting_as_it_is():
    """The web process's complaint shows what it has got."""
    settings = {"ottla.web.listeners": f"HTTP://127.0.0.1:{free_port()}", "ottla.rest.peers": "",
                "ottla.rest.ssl.key.password": r"\ a\rottla.rest.injected=1", "ottla.connect.allowed.hosts": r"a\\b=c"}  # fmt: skip
    with Broker("ottla", extra=settings) as broker:
        broker.start().wait_for_log(r"ottla.connect.allowed.hosts: 'a\b=c' is not")


# ---- races ----


class Detour:
    """A way to a broker on which the next Produce request can be held up, or lose its response; or all of them can stall."""

    def __init__(self):
        self.port, self.target = free_port(), free_port()
        self.server = socket.create_server(("127.0.0.1", self.port))
        self.fault, self.held, self.released = None, threading.Event(), threading.Event()
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=(self.server.accept()[0],), daemon=True).start()

    def serve(self, client):
        with contextlib.suppress(OSError, wire.Closed), client, wire.Connection(f"127.0.0.1:{self.target}") as broker:
            while len(size := client.recv(4, socket.MSG_WAITALL)) == 4:
                request, fault = client.recv(struct.unpack(">i", size)[0], socket.MSG_WAITALL), None
                if request[:2] == b"\0\0":
                    fault, self.fault = self.fault, "stall" if self.fault == "stall" else None
                if fault in ("hold", "stall"):
                    self.wait()
                broker.send_raw(size + request)
                response = broker.receive_raw()
                if fault == "lose":
                    self.wait()
                    return
                client.sendall(wire.frame(response))

    def wait(self):
        self.held.set()
        self.released.wait()

    def during(self, fault, slow, meanwhile):
        """The results of both. The second runs while the first's Produce is under way."""
        self.fault, self.held, self.released = fault, threading.Event(), threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            first = pool.submit(slow)
            try:
                check(self.held.wait(60), "no Produce request")
                second = meanwhile()
            finally:
                self.released.set()
            return first.result(), second


def stale_writers(kind):
    way = Detour()
    with Broker(kind) as broker:
        own = f"PLAINTEXT://{broker.bootstrap}"
        with open(broker.properties, "a", encoding="utf-8") as out:
            print(f"listeners={own},DETOUR://127.0.0.1:{way.target},CONTROLLER://127.0.0.1:{broker.controller_port}", file=out)
            print(f"advertised.listeners={own},DETOUR://127.0.0.1:{way.port}\ninter.broker.listener.name=PLAINTEXT", file=out)
            print("listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,DETOUR:PLAINTEXT", file=out)
        broker.start()
        quiet = ("-X", "ottla.alerts.enable=false", "-X", "ottla.rest.schemas.timeout.ms=3600000")  # nothing is sent again for being late
        with Web(f"127.0.0.1:{way.port}", *quiet) as one, Web(broker.bootstrap, *quiet) as two:
            slow, fast, names = Registry(one.address), Registry(two.address), (f"N{n}" for n in itertools.count())

            def several(n):
                return lambda: [fast.register(name, avro(name)) for name in itertools.islice(names, n)]

            equal(settled(lambda: fast.register("first", ONE)), 1, "the first id")
            # a leader takes the late batch for a repeat of one of the last five, or else for out of order
            equal(way.during("hold", lambda: slow.register("a", avro("A")), several(1)), (3, [2]), "behind one change")
            equal(way.during("hold", lambda: slow.register("b", avro("B")), several(7)), (11, list(range(4, 11))), "behind seven")
            equal(way.during("hold", lambda: slow.register("c", avro("C")), lambda: fast.register("c", avro("C"))), (12, 12), "the same")
            equal(way.during("hold", lambda: slow.register("d", avro("D", x="int")), lambda: fast.register("d", avro("D"))), (40901, 13),
                  "a conflict")
            for n, subject in ((0, "a"), (7, "b")):
                equal(way.during("lose", lambda s=subject: slow.ask("DELETE", f"/subjects/{s}"), several(n))[0], [1], "a response is lost")
            keys = [key for key, _ in read_topic(broker.bootstrap)]
            equal((len(keys), len(set(keys))), (22, 22), "records, and different ones")

            with concurrent.futures.ThreadPoolExecutor(30) as pool:

                def crowd():
                    changes = [pool.submit(slow.register, "f", avro("F")) for _ in range(30)]
                    wait_for(lambda: sum(change.done() for change in changes) >= 14, "refusals", 50)
                    return changes

                first, others = way.during("stall", lambda: slow.register("e", avro("E")), crowd)
                equal(sorted(change.result() for change in others), [first + 1] * 16 + [50002] * 14, "behind a change that stalls")


@case(seconds=120, needs=())
def a_web_process_that_has_missed_a_change_cannot_write():
    stale_writers("ottla")


@case(seconds=180, needs=("reference",))
def nor_can_it_in_front_of_apache_kafka():
    stale_writers("kafka")


@case(seconds=120, needs=())
def fifty_at_once_on_three_web_processes():
    with Broker("ottla") as broker, contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(50) as pool:
        broker.start()
        webs = [Registry(stack.enter_context(Web(broker.bootstrap)).address) for _ in range(3)]
        start = threading.Barrier(50)

        def register(n, subject, schema):
            start.wait()
            number = settled(lambda: webs[n % 3].register(subject, schema))
            equal(settled(lambda: webs[(n + 1) % 3].get(f"/subjects/{subject}/versions/latest"))["id"], number, "on another web process")
            return number

        equal(set(pool.map(lambda n: register(n, "same", ONE), range(50))), {1}, "the ids of one schema")
        equal(len(read_topic(broker.bootstrap)), 1, "records")
        equal(sorted(pool.map(lambda n: register(n, f"s{n}", avro(f"R{n}")), range(50))), list(range(2, 52)), "the ids of fifty")


@case(seconds=180, needs=())
def a_leader_that_is_cut_off_is_left():
    """Broker 2 loses the controller, and still takes itself for the leader. Two web processes know only its address."""
    nodes, cable = nodes_with_cable()
    old = nodes[2]
    way, hasty = Cable(old.port), ("-X", "ottla.rest.schemas.timeout.ms=1000")
    with nodes, Web(old.bootstrap, *hasty) as one, Web(way.address) as two, Web(nodes[3].bootstrap) as three:
        reader, writer, other = (Registry(web.address) for web in (one, two, three))
        topic = {"name": "_schemas", "numPartitions": -1, "replicationFactor": -1, "configs": [{"name": "cleanup.policy", "value": "compact"}],
                 "assignments": [{"partitionIndex": 0, "brokerIds": [2, 3, 4]}]}  # fmt: skip
        equal(old.ask("CreateTopics", 7, topics=[topic], timeoutMs=10000)["topics"][0]["errorCode"], 0, "the topic")
        nodes.in_sync(old, "_schemas", 3)
        equal([settled(lambda: writer.register("a", ONE)), settled(lambda: reader.get("/subjects"))], [1, ["a"]], "before")
        cable.is_cut = True
        wait_for(lambda: all(nodes[n].partitions("_schemas")[0]["leaderId"] in (3, 4) for n in (3, 4)), "a new leader")
        equal(settled(lambda: other.register("b", TWO)), 2, "at the new leader")
        check(old.leads("_schemas", [0]), "the old leader has given up")
        equal(settled(lambda: reader.get("/schemas/ids/2/subjects")), ["b"], "the first answer after that")
        equal(settled(lambda: writer.register("c", '"int"')), 3, "the next id")
        equal(run([ottla_binary(), "schema", "list", "-b", old.bootstrap]).split(), ["a", "b", "c"], "a command")
        way.is_cut = True
        equal(settled(lambda: writer.register("d", '"long"')), 4, "without the only address that the web process was given")

        leader = nodes[nodes[3].partitions("_schemas")[0]["leaderId"]]
        for node in (nodes[1], nodes[7 - leader.id]):
            node.kill()
        check(reader.get("/schemas/ids/5") in AWAY, "an id is said to be missing on the word of a leader that is alone")
        equal(run([ottla_binary(), "schema", "list", "-b", leader.bootstrap]).split(), ["a", "b", "c", "d"], "a command takes what there is")
        leader.kill()
        wait_for(lambda: reader.get("/schemas/ids/5") in AWAY and "cannot read the topic" in reader.own.message, "no leader", 60)
        equal(settled(lambda: reader.get("/schemas/ids/2/subjects")), ["b"], "what the old leader lacks")

        for door in (one, two, three):  # all at once, because each takes seconds to stop without its cluster
            door.process.terminate()
        equal([door.process.wait(timeout=20) for door in (one, two, three)], [0, 0, 0], "how the doors end")


@case(seconds=300, needs=())
def web_processes_and_nodes_die_while_schemas_are_registered():
    with Nodes(BOTH, BOTH, BOTH, broker_session_timeout_ms=2000, broker_heartbeat_interval_ms=200) as nodes:
        bootstrap = ",".join(node.bootstrap for node in nodes.all)
        webs, answered, numbers, over = [Web(bootstrap) for _ in range(3)], {}, itertools.count(), threading.Event()

        def write(i):
            while not over.is_set():
                name = f"R{next(numbers)}"
                try:
                    number = Registry(webs[i].address).register(name, avro(name))
                except (OSError, http.client.HTTPException):
                    number = AWAY[0]
                if number in AWAY:
                    over.wait(0.05)
                else:
                    answered[name] = number

        def progress(what):
            goal = len(answered) + 20
            wait_for(lambda: len(answered) >= goal, f"registrations {what}", 90)

        def leader():
            return nodes[nodes.in_sync(nodes[1], "_schemas", 3)[0]["leaderId"]]

        def end(web):
            web.process.send_signal(signal.SIGKILL)
            web.process.communicate()

        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            writers = [pool.submit(write, i % 3) for i in range(6)]
            try:
                progress("at first")
                for i in range(3):
                    with frozen(webs[i].process):
                        progress("beside a frozen web process")
                    end(webs[i])
                    webs[i] = Web(bootstrap)
                node = leader()
                node.kill()
                progress("after the leader has died")
                node.start()
                nodes.complete()
                with frozen(leader().process):
                    progress("beside a frozen leader")
                progress("at last")
            finally:
                over.set()
                concurrent.futures.wait(writers, 70)
                for web in webs:
                    end(web)
            for writer in writers:
                writer.result()
        with Web(bootstrap) as web:
            stored = {s["subject"]: s["id"] for s in settled(lambda: Registry(web.address).get("/schemas"))}
        equal({name: stored.get(name) for name in answered}, answered, "the ids that were answered")
        ids = [json.loads(value)["id"] for _, value in read_topic(bootstrap)]
        equal(ids, list(range(1, len(stored) + 1)), "the ids in the topic")


if __name__ == "__main__":
    main()
