"""Records as the console finds them."""

import json
import threading

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.records import batch
from lib.web import Web

NOW = 1_700_000_000_000


def fill(bootstrap, lines):
    run([ottla_binary(), "produce", "t", "-f", "json", "-b", bootstrap], stdin="".join(f"{line}\n" for line in lines).encode())


def begin(connection):
    """A new epoch of the producer x; None: its coordinator is not there yet."""
    connection.call("FindCoordinator", 2, key="x", keyType=1)  # makes its topic
    who = connection.call("InitProducerId", 4, transactionalId="x", transactionTimeoutMs=60000, producerId=-1, producerEpoch=-1)
    return None if who["errorCode"] else who


def texts(lines):
    return [line["value"]["text"] for line in lines if "value" in line]


@case(needs=())
def the_newest_come_first():
    """From all partitions, by time; the offsets of a compacted topic have holes."""
    with Broker("ottla") as broker:
        broker.start()
        run([ottla_binary(), "topic", "create", "t", "-p", "3", "-b", broker.bootstrap])
        fill(broker.bootstrap, [f'{{"partition":{i % 3},"timestamp":{NOW + i},"key":"k{i % 7}","value":"v{i}"}}' for i in range(300)])
        with Web(broker.bootstrap) as web:
            equal(texts(web.messages("t", limit=5)), ["v299", "v298", "v297", "v296", "v295"], "newest")
            equal(len(texts(web.messages("t", limit=1000))), 300, "all")
            equal(sorted(texts(web.messages("t", key="k3", limit=1000))), sorted(f"v{i}" for i in range(300) if i % 7 == 3), "by key")
            equal(texts(web.messages("t", find="v123")), ["v123"], "by text")
            equal(texts(web.messages("t", partition=1, **{"from": "start"}, limit=3)), ["v1", "v4", "v7"], "from the start")
            equal(texts(web.messages("t", partition=2, **{"from": 99})), ["v299"], "from an offset")
            since = web.messages("t", **{"from": "2023-11-14T22:13:20.298Z"})
            equal((sorted(texts(since)), since[-1]["end"]), (["v298", "v299"], "all"), "since a time")
            equal(web.messages("t", limit=1)[-1], {"end": "limit", "seen": 3}, "the end")


@case(needs=())
def what_was_aborted_is_not_shown():
    """Nor are the markers of transactions."""
    with Broker("ottla") as broker:
        broker.start()
        run([ottla_binary(), "topic", "create", "t", "-p", "1", "-b", broker.bootstrap])
        with wire.Connection(broker.bootstrap) as c:
            for outcome, value in ((False, b"aborted"), (True, b"committed")):
                who = wait_for(lambda: begin(c), "the coordinator")
                ids = {"producerId": who["producerId"], "producerEpoch": who["producerEpoch"]}
                c.call("AddPartitionsToTxn", 3, v3AndBelowTransactionalId="x", v3AndBelowProducerId=ids["producerId"],
                       v3AndBelowProducerEpoch=ids["producerEpoch"], v3AndBelowTopics=[{"name": "t", "partitions": [0]}])  # fmt: skip
                records = batch([value], attributes=0x10, baseSequence=0, **ids)
                answer = c.call("Produce", 9, transactionalId="x", acks=-1, timeoutMs=5000,
                                topicData=[{"name": "t", "partitionData": [{"index": 0, "records": records}]}])  # fmt: skip
                equal(answer["responses"][0]["partitionResponses"][0]["errorCode"], 0, "produce")
                equal(c.call("EndTxn", 3, transactionalId="x", **ids, committed=outcome)["errorCode"], 0, "end")
        with Web(broker.bootstrap) as web:
            equal(texts(web.messages("t")), ["committed"], "backwards")
            equal(texts(web.messages("t", **{"from": "start"})), ["committed"], "forwards")


def read_all(answer, lines):
    """What a reader gets until the answer ends, as it comes."""
    for line in answer:
        lines.append(json.loads(line))


def since(lines):
    return texts(list(lines))


@case(needs=())
def retention_is_faster():
    """What was deleted while the search went on costs only itself."""
    with Broker("ottla") as broker:
        broker.start()
        run([ottla_binary(), "topic", "create", "t", "-p", "1", "-b", broker.bootstrap])
        with Web(broker.bootstrap) as web, wire.Connection(broker.bootstrap) as c:
            web.v3("topics/t", "GET")
            record = json.dumps({"value": {"type": "STRING", "data": "x" * 900_000}}).encode()
            for _ in range(4):
                equal(web.v3("topics/t/records", "POST", record * 15)[0], 200, "produce")
            equal(web.v3("topics/t/records", "POST", {"value": {"type": "STRING", "data": "last"}})[0], 200, "produce")
            with web.open("/api/topics/t/messages?from=start&limit=1000") as answer:
                first = json.loads(answer.readline())
                equal(first["offset"], "0", "the first record")
                asked = {"name": "t", "partitions": [{"partitionIndex": 0, "offset": 58}]}
                equal(c.call("DeleteRecords", 2, topics=[asked], timeoutMs=5000)["topics"][0]["partitions"][0]["lowWatermark"], 58, "deleted")
                lines = []
                read_all(answer, lines)
            check(len(texts(lines)) < 58, "the answer was read before the records were deleted")
            equal((texts(lines)[-1], lines[-1]["end"]), ("last", "all"), "the rest")


@case(seconds=120, needs=())
def large_records_need_no_memory():
    """The newest first, though all of them together would not fit."""
    with Broker("ottla") as broker:
        broker.start()
        with Web(broker.bootstrap) as web:
            asked = {"topic_name": "t", "partitions_count": 2, "configs": [{"name": "retention.ms", "value": "-1"}]}
            equal(web.v3("topics", "POST", asked)[0], 201, "create")
            for i in range(0, 60, 20):
                values = [{"type": "STRING", "data": f"{k:04d}" + "x" * 900_000} for k in range(i, i + 20)]
                records = [{"partition_id": k % 2, "timestamp": NOW + i + k, "value": v} for k, v in enumerate(values)]
                equal(web.v3("topics/t/records", "POST", "".join(map(json.dumps, records)).encode())[0], 200, "produce")
        with Web(broker.bootstrap) as web:
            with web.open("/api/topics/t/messages?limit=1000") as answer:
                order = [int(json.loads(line)["value"]["text"][:4]) for line in answer if len(line) > 1000]
            equal(order, list(range(59, -1, -1)), "order")
            with open(f"/proc/{web.process.pid}/status", encoding="ascii") as f:
                most = next(int(line.split()[1]) for line in f if line.startswith("VmHWM"))
            check(most < 90_000, f"{most} KiB for records of 54 MB")


@case(needs=())
def live_goes_on_when_the_broker_is_back():
    with Broker("ottla") as broker:
        broker.start()
        run([ottla_binary(), "topic", "create", "t", "-p", "3", "-b", broker.bootstrap])
        with Web(broker.bootstrap) as web, web.open("/api/topics/t/messages?live=true", timeout=40) as answer:
            lines = []
            reader = threading.Thread(target=read_all, args=(answer, lines), daemon=True)
            reader.start()
            fill(broker.bootstrap, ['{"partition":0,"value":"before"}'])
            wait_for(lambda: since(lines) == ["before"], "the first record")
            broker.stop()
            broker.start()
            fill(broker.bootstrap, ['{"partition":1,"value":"after"}'])
            wait_for(lambda: since(lines) == ["before", "after"], "the next one", seconds=40)
            check(reader.is_alive(), "the answer has ended")


@case(seconds=120, needs=())
def a_node_that_is_away():
    """Another one leads what it led; what only it has is named as missing; and records find the new leader."""
    with Nodes(BOTH, "broker", "broker") as nodes:
        for topic, replicas in (("safe", 3), ("alone", 1)):
            equal(nodes.create(nodes[1], topic, 6, replicas), 0, topic)
            nodes.in_sync(nodes[1], topic, replicas)
        with Web(nodes[1].bootstrap) as web:
            records = "".join(json.dumps({"partition_id": i % 6, "value": {"type": "STRING", "data": str(i)}}) for i in range(60))
            for topic in ("safe", "alone"):
                equal(web.v3(f"topics/{topic}/records", "POST", records.encode())[0], 200, "produce")
            nodes[3].kill()
            with web.open(f"/v3/clusters/{web.id}/topics/safe/records", "POST", records.encode(), timeout=60) as answer:
                codes = {json.loads(line)["error_code"] for line in answer}
            equal(codes, {200}, "records for partitions whose leader is gone")
            check(len(texts(web.messages("safe", limit=1000))) >= 120, "records are missing")
            gone = [p["partitionIndex"] for p in nodes[1].partitions("alone") if p["leaderId"] < 0]
            check(gone, "the dead node led nothing")
            found = web.messages("alone", limit=1000)
            equal((found[-1]["missing"], len(texts(found))), (sorted(gone), 60 - 10 * len(gone)), "what is left")


if __name__ == "__main__":
    main()
