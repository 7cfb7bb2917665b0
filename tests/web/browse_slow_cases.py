"""Pages, times and decoders of /api/topics/T/messages, and the Messages screen (browser/messages.js)."""

import contextlib
import csv
import json
import os
import pathlib
import random
import struct
import tempfile
from unittest import mock

from lib import wire
from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.messages import NOW, create, write
from lib.web import Web

story = case(seconds=180, needs=())
OLDEST = {"from": "start"}


@contextlib.contextmanager
def console():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        yield web


def fill(web, topic, times, padding=0):
    """The record n has the time times[n]. Partition 0 gets most of them, and partition 3 none."""
    create(web, topic, 4)
    partitions = random.Random(1).choices(range(3), (6, 3, 1), k=len(times))
    for partition in range(3):
        numbers = [n for n, p in enumerate(partitions) if p == partition]
        size = 1 if padding else 40
        for some in (numbers[at:at + size] for at in range(0, len(numbers), size)):
            records = [(b"k%d" % (n % 5), b'{"n":%d,"third":%d}' % (n, n % 3) + b" " * padding, ()) for n in some]
            write(web, topic, records, partition, [times[n] for n in some])


def read_page(web, topic, **query):
    """The numbers of its records, and where it lies."""
    *records, end = web.messages(topic, paged="true", **query)
    return [json.loads(r["value"]["text"])["n"] for r in records], end["page"]


def walk(web, topic, towards, start, **query):
    """The numbers on all pages towards "older" or "newer"."""
    numbers = []
    for _ in range(200):
        found, page = read_page(web, topic, **start, **query)
        numbers += found
        if not page[towards]:
            return numbers
        equal(len(found), query["limit"], "a page that is not the last")
        start = {"before": page["start"]} if towards == "older" else {"after": page["end"]}
    raise AssertionError("the pages do not end")


@story
def pages_have_each_record_once():
    """In the order of time, if the partitions are in that order themselves."""
    n = 3000
    clocks = {"steady": list(range(n)), "stopped": [0] * n, "wild": random.Random(2).choices(range(500), k=n)}
    searches = (({}, range(n)), ({"key": "k2"}, range(2, n, 5)), ({"where": "value.third = 1"}, range(1, n, 3)))
    with console() as web:
        for topic, times in clocks.items():
            fill(web, topic, times)
            arrange = list if topic == "steady" else sorted
            for query, wanted in searches:
                equal(arrange(walk(web, topic, "newer", OLDEST, limit=170, **query)), list(wanted), f"{topic}, {query}, forwards")
                equal(arrange(walk(web, topic, "older", {}, limit=170, **query)[::-1]), list(wanted), f"{topic}, {query}, backwards")


@story
def pages_of_large_records():
    """A partition's part of a page is more than may wait to be merged."""
    with console() as web:
        fill(web, "t", range(30), padding=500_000)
        equal(walk(web, "t", "newer", OLDEST, limit=20), list(range(30)), "forwards")
        equal(walk(web, "t", "older", {}, limit=20)[::-1], list(range(30)), "backwards")


@story
def pages_stay_while_the_topic_grows():
    with console() as web:
        fill(web, "t", [n // 4 for n in range(100)])
        first, top = read_page(web, "t", limit=7)
        second, below = read_page(web, "t", limit=7, before=top["start"])

        equal(web.v3("topics/t", "PATCH", {"partitions_count": 5})[0] // 100, 2, "a new partition")
        for partition, n in ((0, 100), (4, 101)):
            write(web, "t", [(None, b'{"n":%d}' % n, ())], partition, [n])
        equal(read_page(web, "t", limit=7, before=top["start"])[0], second, "the second page again")
        equal(read_page(web, "t", limit=7, after=below["end"])[0][::-1], first, "back to the first")
        equal(read_page(web, "t", limit=7, after=top["end"])[0], [100, 101], "what is new")


@story
def a_page_does_not_pass_an_open_transaction():
    with console() as web, wire.Connection(web.bootstrap) as c:
        def begin():
            c.call("FindCoordinator", 2, key="x", keyType=1)
            answer = c.call("InitProducerId", 4, transactionalId="x", transactionTimeoutMs=180000, producerId=-1, producerEpoch=-1)
            return not answer["errorCode"] and {name: answer[name] for name in ("producerId", "producerEpoch")}

        create(web, "t")
        write(web, "t", [(None, b'{"n":0}', ())])
        ids = wait_for(begin, "the coordinator", 60)
        c.call("AddPartitionsToTxn", 3, v3AndBelowTransactionalId="x", v3AndBelowProducerId=ids["producerId"],
               v3AndBelowProducerEpoch=ids["producerEpoch"], v3AndBelowTopics=[{"name": "t", "partitions": [0]}])
        write(web, "t", [(None, b'{"n":1}', ())], transaction="x", attributes=0x10, baseSequence=0, **ids)
        write(web, "t", [(None, b'{"n":2}', ())])

        for start in ({}, OLDEST):
            found, page = read_page(web, "t", **start)
            equal((found, page["end"]), ([0], "1"), "while it is open")
        check("transaction" in web.ask("/api/topics/t/replay", "POST", {})[1]["held_back"], "a preview does not say what it leaves out")
        equal(c.call("EndTxn", 3, transactionalId="x", **ids, committed=True)["errorCode"], 0, "commit")
        wait_for(lambda: read_page(web, "t", after=page["end"])[0] == [1, 2], "the next page")


@story
def between_two_times():
    with console() as web:
        fill(web, "t", range(200))
        period = {"since": NOW + 50, "until": NOW + 120, "limit": 30}
        equal(walk(web, "t", "newer", OLDEST, **period), list(range(50, 121)), "forwards")
        equal(walk(web, "t", "older", {}, **period), list(range(120, 49, -1)), "backwards")
        equal(read_page(web, "t", since="1s", now=NOW + 1198)[0], [199, 198], "an age")
        for query in ({"until": NOW - 1}, {"until": "1960-01-01"}, {"since": NOW + 200}):
            equal(read_page(web, "t", **query)[0], [], query)
        check("note" not in web.messages("t", key="k1", until=NOW - 1)[-1], "a part of a key's history is taken for all of it")

        for query in ("until=soon", "since=1h&until=2h", "live=true&until=1h", "before=", "before=1..2", "after=-1", "now=x", "key_decoder=rot13"):
            equal(web.ask(f"/api/topics/t/messages?{query}")[0], 400, query)


@story
def decoders():
    examples = [("int16", struct.pack(">h", -2), "-2"), ("int32", struct.pack(">i", 70000), "70000"), ("uint32", b"\xff" * 4, "4294967295"),
                ("int64", struct.pack(">q", -2**63), str(-2**63)), ("uint64", b"\xff" * 8, str(2**64 - 1)), ("float", struct.pack(">f", 0.1), "0.1"),
                ("double", struct.pack(">d", 0.1 + 0.2), "0.30000000000000004"), ("double", b"\xff" * 8, '"NaN"'), ("hex", b"\0\xfe", '"00fe"')]
    with console() as web, wire.Connection(web.bootstrap) as c:
        create(web, "t")
        write(web, "t", [(data, data, ()) for _, data, _ in examples] + [(None, b"", ())])
        for i, (decoder, _, wanted) in enumerate(examples):
            found = web.messages("t", key_decoder=decoder, value_decoder="text", **OLDEST)[i]
            equal((found["key"]["decoded"], found["value"].get("decoded")), (wanted, None), decoder)
        equal([r["offset"] for r in web.messages("t", value_decoder="int32", where="value = 70000")[:-1]], ["1"], "a condition")
        for decoder, why in (("int64", "8 bytes, not 0"), ("schema", "no schema"), ("consumer_offsets", "not a known record")):
            check(why in web.messages("t", value_decoder=decoder)[0]["value"]["undecoded"], decoder)

        c.call("FindCoordinator", 2, key="readers", keyType=0)
        commit = {"groupId": "readers", "topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 7}]}]}
        wait_for(lambda: wire.errors_in(c.call("OffsetCommit", 8, **commit)) == {0}, "the coordinator", 60)
        found, _ = web.messages("__consumer_offsets", where="key.group = 'readers' AND value.offset = 7")
        equal(json.loads(found["key"]["decoded"]), {"group": "readers", "topic": "t", "partition": 0, "type": "OffsetCommitKey"}, "a commit")


def order(n):
    value = {"id": 2**63 - 1 - n, "total": n - 1.5, "customer": {"name": ["=1+1", "Åse O'Neil", '<img src=x onerror="document.title=1">'][n % 3]},
             "paid": n % 2 == 0, "coupon": None, "items": [{"sku": "A-17", "count": 2}], "scans": list(range(250))}
    return b"order-%d" % n, json.dumps(value, ensure_ascii=False).encode(), [("trace-id", b"7f%02x" % n)]


def write_orders(web):
    create(web, "orders", 3)
    for partition in range(3):
        numbers = range(partition, 45, 3)
        write(web, "orders", [order(n) for n in numbers], partition, [n * 1000 for n in numbers])


@story
def text_in_any_case():
    """Also where it lies across the border of two windows, in which a value is folded."""
    word = "Alice ÄÖÞ ŁŹŠ ΟΔΌΣ ЁЖИК"
    values = [b"\xc3" * before + word.encode() for before in range(4090, 4190)]
    with console() as web:
        create(web, "t")
        write(web, "t", [(None, value, ()) for value in values] + [(word.encode(), b"", ()), (None, b"", [("h", word.encode())]), (None, b"{@", ())])
        for query, wanted in (({"find": word.lower()}, 102), ({"value": word.swapcase()}, 100), ({"find": "[@"}, 0), ({"find": "{`"}, 0)):
            equal(len(web.messages("t", limit=200, ignore_case="true", **query)) - 1, wanted, query)
        equal(len(web.messages("t", find="alice")) - 1, 0, "without ignore_case")


@case(seconds=400, needs=("browser",))
def the_controls_of_a_search():
    with console() as web, mock.patch.dict(os.environ, READER_ZONE="Asia/Tokyo"):
        write_orders(web)
        web.browse("messages", "controls")


@case(seconds=400, needs=("browser",))
def the_screen():
    with console() as web, tempfile.TemporaryDirectory() as folder:
        write_orders(web)
        create(web, "counts")
        write(web, "counts", [(struct.pack(">q", 2**62 + n), struct.pack(">d", n + 0.5), ()) for n in range(3)])

        file = pathlib.Path(folder, "export")
        web.browse("messages", "browse", str(file))
        row, *others = csv.DictReader(file.read_text(encoding="utf-8-sig").splitlines())
        equal(len(others), 2, "the other rows of the page")
        cells = [row[name] for name in ("decoded_key", "value.id", "value.total", "value.customer.name", "value.coupon")]
        equal(cells, ["order-0", str(2**63 - 1), "-1.5", "'=1+1", ""], "the export")


main()
