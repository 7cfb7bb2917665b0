"""The overview, topics, nodes, moves and security in a browser (browser/screens.js), and the size of the console."""

import base64
import gzip
import json
import re

from lib import wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, NodeWeb, Web, allow

HOSTILE = '<img src=x onerror="document.title=1">'
story = case(seconds=240, needs=("browser",))


def write(web, n=1):
    records = "".join(json.dumps({"key": {"type": "STRING", "data": f"k{i}"}, "value": {"data": {"n": i}}}) for i in range(n))
    equal(web.v3("topics/orders/records", "POST", records.encode())[0], 200, "produce")


def fill(web, bootstrap, group="readers"):
    """The topic orders with 103 records, of which a group has read 100."""
    web.create("orders")
    write(web, 100)
    run([ottla_binary(), "consume", "orders", "-g", group, "-e", "-b", bootstrap])
    write(web, 3)


@story
def looks():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        fill(web, broker.bootstrap)
        web.browse("screens", "looks")
        web.browse("screens", "phone")


@story
def overview():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        fill(web, broker.bootstrap, HOSTILE)
        web.browse("screens", "overview", write=lambda: write(web))


@story
def first_page():
    """A step of the history is ten minutes here, so the charts cannot wait for one to end."""
    address = f"127.0.0.1:{free_port()}"
    settings = {"ottla.web.listeners": f"HTTP://{address}", "ottla.history.step.ms": 600000, "share.coordinator.state.topic.num.partitions": 1}
    with Broker("ottla", extra=settings).start() as broker:
        web = NodeWeb(f"http://{address}")
        fill(web, broker.bootstrap)
        web.create("wide", partitions_count=3)
        equal(web.ask("/subjects/wide-value/versions", "POST", {"schema": '"string"'}, {"Content-Type": "application/json"})[0], 200, "a schema")

        start = [{"topicName": "orders", "partitions": [{"partitionIndex": 0, "startOffset": 96}]}]
        with wire.Connection(broker.bootstrap) as c:
            wait_for(lambda: wire.errors_in(c.call("AlterShareGroupOffsets", 0, groupId="queue", topics=start)) == {0}, "a share group")
        web.browse("screens", "first")


@story
def topics():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.browse("screens", "topics", more=lambda: [web.create(name) for name in ("other", "stays")])
        equal([t["name"] for t in web.ask("/api/topics")[1]], ["stays"], "the topics that are left")


@story
def what_is_exported_is_imported():
    """Byte for byte, with partitions and times, in more than one batch."""
    values = [b"=1+1", b"'=1+1", b"''-2", b"'a", b"", b'a,"b"\r\nc\n', b"\x00\xff", b"AP8=", "\U0001f600".encode(), HOSTILE.encode(), b"\t@x", None]
    values += [b"plain-%d" % i for i in range(1000)]

    def binary(value):
        return None if value is None else {"type": "BINARY", "data": base64.b64encode(value).decode()}

    def content(topic):
        lines = web.messages(topic, limit=5000, **{"from": "start"})[:-1]
        return {(line["partition"], line["offset"]): [line[x] for x in ("timestamp", "key", "value", "headers")] for line in lines}

    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        for topic in ("from", "csv", "json"):
            web.create(topic, partitions_count=2)
        web.create("compacted", configs=[{"name": "cleanup.policy", "value": "compact"}])
        headers = [{"name": "=h", "value": "AP8="}, {"name": "none", "value": None}, {"name": "=h", "value": ""}]
        records = [
            {"key": binary(values[i - 1]), "value": binary(v), "partition_id": i % 2, "headers": headers[: i % 4]}
            for i, v in enumerate(values)
        ]
        equal(web.v3("topics/from/records", "POST", "".join(map(json.dumps, records)).encode())[0], 200, "produce")
        web.browse("screens", "files")
        for topic in ("csv", "json"):
            equal(content(topic), content("from"), topic)


@story
def moves_and_a_node_that_dies():
    with Nodes(BOTH, "broker", "broker") as nodes, Web(nodes[1].bootstrap) as web:
        web.create("t", partitions_count=None, replicas_assignments=[{"partition_id": i, "broker_ids": [1]} for i in range(6)])

        def are_placed(*counts):
            """According to every broker, because the web process may ask any."""
            views = [node.partitions("t") or [] for node in nodes.all if node.alive()]
            found = [[sum(b in p["replicaNodes"] for p in view) for b in (1, 2, 3)] for view in views]
            return found == [list(counts)] * len(views)

        def placed(*counts):
            wait_for(lambda: are_placed(*counts), f"{counts} replicas", seconds=60)

        def kill():
            probe = {"topic_name": "probe", "replicas_assignments": {"0": [3]}, "validate_only": True}
            wait_for(lambda: web.v3("topics", "POST", probe)[0] == 200, "the controller to know that broker 3 takes replicas", seconds=60)
            nodes[3].kill()

        def throttle():
            wait_for(lambda: not web.ask("/api/moves")[1]["throttle"], "the page to have removed its own throttle", seconds=60)
            equal(web.v3("broker-configs/follower.replication.throttled.rate", "PUT", {"value": "1024"})[0], 204, "throttle")

        placed(6, 0, 0)
        web.browse("screens", "moves", balanced=lambda: placed(2, 2, 2), emptied=lambda: placed(3, 3, 0), kill=kill, throttle=throttle)
        wait_for(lambda: web.ask("/api/moves")[1] == {"throttle": 0, "moves": []}, "no throttle and no move")


@story
def security():
    with Broker("ottla", extra=AUTHORIZER) as broker, Web(broker.start().bootstrap) as web:
        web.create("orders")
        web.browse("screens", "security")


@story
def a_user_who_may_see_little():
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        fill(admin, broker.bootstrap)
        admin.create("secret")
        equal(admin.v3("acls", "POST", allow("User:bob", "READ", "orders"))[0], 201, "grant")
        web.browse("screens", "little")


@story
def many_topics():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.create_many(10000)
        web.browse("screens", "many")


@case(seconds=300, needs=("browser", "java"))
def in_front_of_apache_kafka():
    with Broker("kafka", extra=AUTHORIZER) as broker, Web(broker.start().bootstrap) as web:
        fill(web, broker.bootstrap)
        web.browse("screens", "apache")


@case(needs=())
def under_110_kb():
    """What a browser loads to open the console: the page, the files that it names, and their static imports."""
    reference = re.compile(r"""(?:\b(?:from|import)\s*|\b(?:href|src)=|\burl\()["']?(?:\./|ui/)([\w.-]+)""")
    sizes, waiting = {}, {"/"}
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        while waiting:
            path = waiting.pop()
            with web.open(path, headers={"Accept": "text/html", "Accept-Encoding": "gzip"}) as answer:
                packed = answer.read()
            sizes[path] = len(packed)
            waiting |= {f"/ui/{name}" for name in reference.findall(gzip.decompress(packed).decode())} - sizes.keys()

    check({"/ui/app.css", "/ui/overview.js", "/ui/incident.js"} <= sizes.keys(), f"the first screen is not among {sorted(sizes)}")
    check(sum(sizes.values()) < 110000, f"opening the console loads {sum(sizes.values())} bytes: {sizes}")


if __name__ == "__main__":
    main()
