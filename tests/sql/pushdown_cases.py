"""A scan reads only what it needs. Each query is also asked in a form that cannot be pushed down, and must give the same rows."""

import contextlib
import random
import re
import urllib.request

from lib import records, sql, wire
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.validation import outcome, request

from topics import Transaction, expect, lines, write

BEGIN_MS = 1_700_000_000_000
HIDDEN = {"_offset": "(_offset + 0)", "_partition": "(_partition + _offset * 0)", "_key": "(_key || '')",
          "_timestamp": "(_timestamp + _offset * interval '0')"}  # fmt: skip


def at(seconds):
    return f"to_timestamp({BEGIN_MS / 1000 + seconds})"


def literal(seconds):
    return f"timestamptz '2023-11-14 22:{13 + (20 + seconds) // 60:02}:{(20 + seconds) % 60:02}Z'"


def same_without_pushdown(connection, clauses):
    """Returns the rows."""
    select = "select _partition, _offset, n from t "
    hidden = re.sub(r"\b(_offset|_partition|_key|_timestamp)\b", lambda name: HIDDEN[name[0]], clauses)
    got = lines(connection, select + clauses)
    equal(sorted(got), sorted(lines(connection, select + hidden)), clauses)
    return got


@case(needs=())
def same_rows():
    """Batches are out of order in time, keys stray between partitions, and transactions leave gaps."""
    chance = random.Random(25)
    with sql.alone(**{"transaction.state.log.num.partitions": 1}) as service, service.connect() as c:
        service.create("t", partitions_count=4)
        for i in range(90):
            seconds = i - (40 if i % 7 == 6 else 0) + (70 if i == 30 else 0)
            rows = [(chance.choice([None, f"k{chance.randrange(200)}"]), {"n": i * 100 + k}) for k in range(chance.randrange(1, 60))]
            write(service, "t", rows, partition=i % 3, now=BEGIN_MS + seconds * 1000 + i % 3)
        Transaction(service.bootstrap, "a", "t", [{"n": -1}] * 50).end(False)
        write(service, "t", [("k1", {"n": 9999})], now=BEGIN_MS)
        wait_for(lambda: lines(c, "select max(n) from t") == ["9999"], "the transaction to end")

        some = ["_offset = 17", "_offset > 800", "_offset >= 5 and _offset < 9", "_offset in (3, 700, 701, 99999)", "_offset <= 0",
                "_offset between 100 and 300 and _offset in (50, 150)", "_partition = 1", "_partition in (0, 3, 9) and _offset < 4",
                "_partition > 1", "_key = 'k1'", "_key in ('k2', 'k3', 'none', 'k2')", "_key = 'k1' or _offset = 2", "_key >= 'k98'",
                f"_timestamp >= {literal(60)}", f"_timestamp > {literal(60)}", f"_timestamp < {literal(10)}", f"_timestamp = {literal(3)}",
                f"_timestamp between {literal(20)} and {literal(30)}", f"_timestamp > {at(50.0005)} and _key in ('k1', 'k5', 'k7')",
                "_timestamp > '1960-01-01'", "_timestamp < 'infinity'", "_offset <= 9223372036854775807", "_offset >= -5"]  # fmt: skip
        none = ["_offset = -1", "_offset > 99999", "_partition = 3", "_key = 'none'", "_key = 'k1' and _key = 'k2'",
                f"_timestamp > {literal(500)}", "_timestamp >= 'infinity'", "_offset > 9 and _offset < 5"]  # fmt: skip
        for condition in some + none:
            equal(bool(same_without_pushdown(c, f"where {condition}")), condition in some, f"whether there are rows with {condition}")

        # Only the sorted column is compared, because rows that tie may be any.
        for column in ("_offset", "_timestamp"):
            for rest in ("desc limit 1", "desc limit 70", "desc limit 5 offset 200", "limit 3", "limit 100 offset 7", "desc limit 9999"):
                for where in ("", "where _partition > 0", "where _key = 'k1'", "where n % 2 = 0", "where _offset < 300",
                              "where _offset > 20 and _offset < 300 and _partition < 2", "where _offset < 300 or _offset > 800",
                              f"where _timestamp < {literal(60)}", f"where _timestamp > {literal(3)} and _timestamp < {literal(60)}",
                              f"where _timestamp between {literal(3)} and {literal(60)} and _offset >= 9"):  # fmt: skip
                    got = lines(c, f"select {column} from t {where} order by {column} {rest}")
                    equal(got, lines(c, f"select {column} from t {where} order by {HIDDEN[column]} {rest}"), f"{where} {column} {rest}")
        equal(c.extended("select n from t where _offset = $1 and _partition = $2", [b"0", b"1"]).rows, [["100"]], "with parameters")
        page = "select _offset from t where _offset > $1 and _offset < $2 and _partition = 0 order by _offset desc limit 2"
        equal(c.extended(page, [b"5", b"100"]).rows, [["99"], ["98"]], "a page with parameters")
        equal(c.extended(page, [b"5", None]).rows, [], "a page that ends at NULL")


@contextlib.contextmanager
def watched():
    """The service, and a function that tells how many bytes of t the broker has sent."""
    port = free_port()

    def sent():
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=30) as answer:
            return float(re.search(r'^\w+bytesout\w*\{topic="t"\} (\S+)', answer.read().decode(), re.MULTILINE)[1])

    with sql.alone(**{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as service:
        yield service, sent


@case(needs=(), seconds=120)
def reads_little():
    """Two partitions with 600 batches of 100 records, a second apart."""
    with watched() as (service, sent), service.connect() as c, wire.Connection(service.bootstrap) as broker:
        service.create("t", partitions_count=2, configs=[{"name": "segment.bytes", "value": str(1 << 20)}])
        for partition in range(2):
            write(service, "t", [("first", {"n": 0, "pad": ""})], partition, BEGIN_MS)
        usual = b"".join(records.record(b'{"n": 1, "pad": "%s"}' % (b"x" * 200), b"k%d" % i, offset=i) for i in range(100))
        for i in range(1200):
            batch = records.batch([b""], now=BEGIN_MS + i // 2 * 1000, payload=usual, count=100, lastOffsetDelta=99)
            equal(outcome(broker.call("Produce", 9, **request("t", batch, i % 2)))["errorCode"], 0, "the produce")

        def cost(statement, *wanted):
            before = sent()
            expect(c, statement, *wanted)
            return sent() - before

        expect(c, "select n from t limit 1", "0")
        whole = cost("select count(*), sum(n) from t", "120002|120000")
        check(whole > 25e6, f"the whole topic has only {whole} bytes")
        for statement, *wanted in (
            ("select _key from t where _partition = 1 and _offset = 30007", "k6"),
            ("select count(*) from t where _offset > 59900", "200"),
            (f"select count(*) from t where _timestamp >= {literal(598)}", "400"),
            ("select min(_offset) from (select * from t order by _offset desc limit 100) newest", "59951"),
            ("select count(*) from (select * from t order by _timestamp desc limit 100) newest", "100"),
            ("select _offset from t where _partition > 0 order by _offset desc limit 1", "60000"),
            ("select _key from t order by _offset limit 2", "first", "first"),
            ("select _offset from t where _offset < 50000 order by _offset desc limit 3", "49999", "49999", "49998"),
            (f"select _offset from t where _timestamp < {literal(599)} and _offset between 5 and 70000 order by _offset desc limit 1", "59900"),
            ("select _offset from latest.t where _key = 'k99'", "60000"),
        ):
            check((got := cost(statement, *wanted)) < whole / 50, f"{statement} has read {got} of {whole} bytes")
        check((got := cost("select _key from t limit 1", "first")) < whole / 10, f"LIMIT has read {got} of {whole} bytes")

        # The first search makes the broker index the partitions.
        wait_for(lambda: cost("select count(*) from t where _key = 'first'", "2") < whole / 5, "the key index to be used", 60, 0.5)

        def plan(statement):
            return [line.strip() for line in lines(c, f"explain {statement}")]

        for statement, *wanted in (
            ("select count(*) from t", "Partitions: 2 of 2, with 120002 offsets", "Fields decoded: 0 of 2"),
            ("select n from t where _partition = 1 and _offset >= 60000", "Partition 1: offsets 60000 to 60000", "Fields decoded: 1 of 2"),
            (f"select 1 from t where _timestamp >= {literal(599)}", "Partition 0: offsets 59901 to 60000", "Begins where the time index says"),
            ("select 1 from t where _key = 'first'", "Reads only where the key index says"),
            ("table t order by _offset desc limit 100", "Reads only the last 100 records of each partition", "Fields decoded: 2 of 2"),
        ):
            got = plan(statement)
            check(set(wanted) <= set(got), f"the plan of {statement}: {got}")


@case(needs=(), seconds=120)
def a_long_partition_in_pieces():
    """Threads share it, and its rows still come in order. Compressed, one fetch has more records than a reader keeps."""
    with sql.alone() as service, service.connect() as c, wire.Connection(service.bootstrap) as broker:
        service.create("t")
        batch = records.batch([b'{"n":%d}' % (i % 10) for i in range(20_000)], codec="gzip")
        write(service, "t", ['{"n":0}'] * 10)
        for _ in range(45):
            equal(outcome(broker.call("Produce", 9, **request("t", batch)))["errorCode"], 0, "the produce")

        count = 900_010
        expect(c, "select count(*), sum(n), sum(_offset) from t", f"{count}|4050000|{count * (count - 1) // 2}")
        expect(c, "select _offset from t where _offset % 100000 = 0", *(str(i * 100_000) for i in range(10)))


if __name__ == "__main__":
    main()
