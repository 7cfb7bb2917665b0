"""Many connectors of every kind, idle and busy with large records, within a small memory budget."""

import contextlib
import gzip
import json
import pathlib
import threading
import time

from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import PLAIN_JSON, STRINGS, ConnectNode, route
from lib.family import children, family, memory, web_metrics
from lib.http_mock import HttpMock, response
from lib.rest import QUICK

from postgres_sink.tools import UPSERT, sink_config
from postgres_source.tools import config_of, logical_postgres

TIMEOUT = 600  # seconds
RECORD_BYTES = 800_000


def all_tasks(node):
    statuses = node.expect(200, "GET", "/connectors?expand=status")
    tasks = [task for each in statuses.values() for task in each["status"]["tasks"]]
    failed = [task["trace"] for task in tasks if task["state"] == "FAILED"]
    equal(failed, [], "the tasks that have failed")
    return tasks


@contextlib.contextmanager
def watched(node, budget):
    """Meanwhile the web process must stay, and its connectors must not get far beyond their budget."""
    (web_process,) = children(node.broker.process.pid)
    samples, stop = [], threading.Event()

    def measure():
        while not stop.wait(0.5):
            samples.append(sum(map(memory, family(web_process)[1:])))

    thread = threading.Thread(target=measure)
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()

    print(f"at most {max(samples) >> 20} of {budget >> 20} MiB; restarts: {web_metrics(node.address)['restarts_total connect']}")
    check(max(samples) < 1.5 * budget, f"the connectors have had {max(samples) >> 20} MiB")
    equal(children(node.broker.process.pid), [web_process], "the web process")
    equal(node.web.ask("/subjects")[0], 200, "the registry")


@case(seconds=900, needs=())
def idle_sinks_with_many_tasks():
    """The stacks of these 512 tasks alone have a GiB of address space."""
    budget = 512 << 20
    with ConnectNode({**QUICK, "ottla.connect.memory.bytes": budget}) as node, HttpMock(lambda _: response(204)) as mock, watched(node, budget):
        node.web.create("t")
        for n in range(32):
            node.create(f"c{n}", {"connector.class": "HttpSink", "topics": "t", "http.api.url": mock.url, "tasks.max": 16, **STRINGS})
        wait_for(lambda: [t["state"] for t in all_tasks(node)] == ["RUNNING"] * 512, "all tasks to run", TIMEOUT, 1)

        time.sleep(7)  # they become idle, and must still notice records
        node.produce("t", ["wake up"])
        wait_for(lambda: len(mock.requests) >= 32, "each connector to deliver", TIMEOUT, 0.5)


def committed(node, name):
    return sum(o["offset"]["kafka_offset"] for o in node.offsets(name))


def drop_body(mock):
    def answer(_):
        mock.requests.clear()
        return response(204)

    mock.answer = answer


@case(seconds=1500, needs=())
def every_kind_with_large_records():
    """Together they would take many times the budget, so they take turns. None fails, and each gets through."""
    budget, each, records = 288 << 20, 10, 12
    text = "x" * RECORD_BYTES
    settings = {**QUICK, "ottla.connect.memory.bytes": budget, "ottla.connect.session.timeout.ms": 10000}
    postgres = logical_postgres(max_wal_senders=30, max_replication_slots=20)
    with postgres as database, ConnectNode(settings) as node, HttpMock() as mock, watched(node, budget):
        drop_body(mock)
        node.web.create("t", partitions_count=4)
        rows = [{"key": json.dumps({"id": n}), "value": json.dumps({"id": n, "v": text})} for n in range(records)]
        node.produce("t", map(json.dumps, rows), "-f", "json")
        pathlib.Path(node.path("in")).write_text(f"{text}\n" * records, encoding="ascii")
        database.rows(f"create table wide (id int primary key, v text); insert into wide select n, repeat('x', {RECORD_BYTES}) "
                      f"from generate_series(1, {records}) n")  # fmt: skip

        sinks, sources = {}, {}
        for n in range(each):
            database.rows(f"create table copy{n} (id int primary key, v text)")
            sinks[f"http{n}"] = {"connector.class": "HttpSink", "http.api.url": mock.url}
            sinks[f"file{n}"] = {"connector.class": "FileStreamSink", "file": node.path(f"out{n}")}
            sinks[f"objects{n}"] = {"connector.class": "ObjectSink", "directory": node.path(f"objects{n}"), "rotate.schedule.interval.ms": 3000}
            sinks[f"objects{n}"]["format.output.type"] = "parquet" if n < 2 else "jsonl"
            sinks[f"table{n}"] = sink_config(database.port, "t", UPSERT, {"collection.name.format": f"copy{n}"}, schemas=False)
            sources[f"lines{n}"] = {"connector.class": "FileStreamSource", "file": node.path("in"), "topic": f"lines{n}", **STRINGS}
            sources[f"rows{n}.public.wide"] = config_of(database, f"rows{n}", {"table.include.list": "public.wide"})
        for name, config in sinks.items():
            node.create(name, {"topics": "t", "tasks.max": 4, **PLAIN_JSON, **config})
        for topic, config in sources.items():
            node.create(topic, config)

        for name in sinks:
            wait_for(lambda name=name: all_tasks(node) and committed(node, name) == records, f"{name} to commit all", TIMEOUT, 1)
        for topic in sources:
            wait_for(lambda topic=topic: all_tasks(node) and len(node.records(topic)) >= records, f"all records in {topic}", TIMEOUT, 1)
        for n in range(each):
            equal(len(node.records(f"lines{n}")), records, "each line once")
            equal(database.rows(f"select count(*) from copy{n} where length(v) = {RECORD_BYTES}"), [[str(records)]], "the rows")


@case(seconds=900, needs=())
def the_largest_is_evicted():
    """Its target is down, so each of its tasks keeps a record. It comes back with fewer tasks, and its neighbour never stops."""
    budget = 32 << 20
    settings = {**QUICK, "ottla.connect.memory.bytes": budget}
    with ConnectNode(settings) as node, HttpMock(lambda _: response(503)) as mock, HttpMock(lambda _: response(204)) as other:
        node.produce("small", ["first"])
        node.create("small", {"connector.class": "HttpSink", "topics": "small", "http.api.url": other.url, **STRINGS})
        wait_for(lambda: other.requests, "the first record", TIMEOUT)
        (web_process,) = children(node.broker.process.pid)
        (neighbour,) = children(web_process)

        node.web.create("t", partitions_count=16)
        node.produce("t", [json.dumps({"value": "x" * RECORD_BYTES, "key": str(n)}) for n in range(48)], "-f", "json")
        node.create("large", {"connector.class": "HttpSink", "topics": "t", "http.api.url": mock.url, "tasks.max": 16, **STRINGS})
        trace = node.wait_trace("large", "this one was stopped when it used")["trace"]
        check("32 MiB" in trace and "ottla.connect.memory.bytes" in trace, trace)

        drop_body(mock)
        wait_for(lambda: all_tasks(node) and committed(node, "large") == 48, "all records to be committed", TIMEOUT, 1)
        check(neighbour in children(web_process), "the small connector has been stopped")


@case(seconds=900, needs=())
def an_evicted_object_sink_writes_each_record_once():
    settings = {**QUICK, "ottla.connect.memory.bytes": 24 << 20, "ottla.connect.session.timeout.ms": 5000}
    with ConnectNode(settings) as node:
        node.web.create("t", partitions_count=16)
        config = {"connector.class": "ObjectSink", "topics": "t", "directory": node.path("out"), "rotate.schedule.interval.ms": 2000}
        node.create("out", {**config, "format.output.type": "text", "tasks.max": 16, **STRINGS})
        node.wait_running("out", 16)
        sent = []

        # The pause makes all tasks meet their records at once. On a busy machine they would otherwise come one by one, and fit.
        while len(sent) < 500 and not web_metrics(node.address)["restarts_total connect"]:
            node.expect(202, "PUT", route("out", "/pause"))
            wait_for(lambda: {task["state"] for task in node.status("out")["tasks"]} == {"PAUSED"}, "the pause", TIMEOUT)
            numbers = range(len(sent), len(sent) + 96)
            node.produce("t", [json.dumps({"value": f"{n} {'x' * RECORD_BYTES}", "key": str(n)}) for n in numbers], "-f", "json")
            sent.extend(numbers)
            node.resume("out")
            wait_for(lambda: all_tasks(node) and committed(node, "out") == len(sent), "all records to be committed", TIMEOUT, 1)

        check(web_metrics(node.address)["restarts_total connect"], "it was never evicted")
        lines = [line for path in pathlib.Path(node.path("out")).rglob("*.gz") for line in gzip.decompress(path.read_bytes()).splitlines()]
        equal(sorted(int(line.split()[0]) for line in lines), sent, "the records in the objects")


@case(seconds=900, needs=())
def connectors_do_not_keep_what_is_not_theirs():
    """Neither the whole registry nor the offsets of other sources. With either, these would not fit together."""
    with ConnectNode({**QUICK, "ottla.connect.memory.bytes": 48 << 20, "ottla.connect.session.timeout.ms": 5000}) as node:
        for n in range(24):
            schema = {"type": "record", "name": f"r{n}", "doc": "x" * 500_000, "fields": []}
            node.expect(200, "POST", f"/subjects/s{n}/versions", {"schema": json.dumps(schema)})
        pathlib.Path(node.path("in")).write_text("line\n", encoding="ascii")

        def start_source(name):
            config = {"connector.class": "FileStreamSource", "file": node.path("in"), "topic": name}
            node.create(name, {**config, **STRINGS, "value.converter": "io.confluent.connect.avro.AvroConverter"})

        start_source("first")
        node.wait_records("first", 1)
        foreign = "".join(json.dumps({"key": f'["other",{{"n":{n}}}]', "value": "x" * 500_000}) + "\n" for n in range(24))
        run([ottla_binary(), "produce", "__ottla_connect_offsets", "-f", "json", "-b", node.bootstrap], stdin=foreign.encode())

        names = [f"in{n}" for n in range(6)]
        for name in names:
            start_source(name)
        for name in names:
            wait_for(lambda name=name: all_tasks(node) and node.records(name), f"the record of {name}", TIMEOUT, 1)

        (web_process,) = children(node.broker.process.pid)

        def are_all_small():
            sizes = list(map(memory, children(web_process)))
            return len(sizes) == len(names) + 1 and max(sizes) < 8 << 20

        wait_for(are_all_small, "all connectors to run in little memory", TIMEOUT, 1)


if __name__ == "__main__":
    main()
