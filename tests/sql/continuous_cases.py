"""Queries that go on: subscriptions, and continuous queries, whose output must be that of the same SELECT run once."""

import json
import signal
import subprocess
import time

from lib import pgwire, sql, wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.subjects import Registry

from front import cancel, own_listener, send_query, wait_for_listener
from queries import BROKER, WEB, now, shown, wait_for_rows, wait_until, workers_of
from topics import Transaction, expect, lines, ottla, stored, write

FOREVER = [{"name": "retention.ms", "value": "-1"}]
HOUR = 3600 * 1000
PAST = 1_700_000_000_000 // HOUR * HOUR  # 2023-11-14 22:00 UTC


def utc(seconds):
    return time.strftime("%F %TZ", time.gmtime(seconds))


def values(service, topic):
    return [json.loads(value) for _, value, _ in stored(service.bootstrap, topic)]


def change_topic(bootstrap, api, **topic):
    with wire.Connection(bootstrap) as connection:
        equal(wire.errors_in(connection.call(api, 2, topics=[topic], timeoutMs=20000)), {0}, api)


def receive(connection, kind, count=1):
    """The bodies of the next messages, which must be of this kind."""
    messages = [connection.receive() for _ in range(count)]
    equal([k for k, _ in messages], [kind] * count, f"the kinds of {messages}")
    return [body for _, body in messages]


def next_rows(connection, count):
    return ["|".join("∅" if v is None else v.decode() for v in pgwire.values_of(body)) for body in receive(connection, "D", count)]


def end_by_cancel(service, connection):
    cancel(service.port, connection.cancel_key)
    answer = connection.ask()
    equal((answer.state, answer.kinds), ("57014", "EZ"), "the answer to a cancel")


@case(needs=())
def subscriptions():
    with sql.alone("-X", "ottla.sql.statements.max=1", **BROKER) as service, service.connect() as c, service.connect() as other:
        service.create("t", partitions_count=2)
        write(service, "t", [{"n": 1}, {"n": 2}], now=PAST)

        # From the end. While it waits, the only place for statements is free.
        send_query(c, "subscribe with (start = latest) select n, _partition from t where n % 2 = 1")
        equal([name for name, _, _ in pgwire.columns_of(receive(c, "T")[0])], ["n", "_partition"], "the columns")
        write(service, "t", [{"n": 3}, {"n": 4}, {"n": 5}], partition=1)
        equal(next_rows(c, 2), ["3|1", "5|1"], "the first rows")
        expect(other, "select count(*) from t", "5")

        Transaction(service.bootstrap, "aborted", "t", [{"n": 101}]).end(False)
        write(service, "t", [{"n": 7}])
        equal(next_rows(c, 1), ["7|0"], "the row after an aborted one")
        end_by_cancel(service, c)

        send_query(c, "copy (/* é */ SUBSCRIBE WITH (start = 'earliest') select n from t where _partition = 0) to stdout (format csv, header)")
        receive(c, "H")
        equal(receive(c, "d", 4), [b"n\n", b"1\n", b"2\n", b"7\n"], "the lines of COPY")
        end_by_cancel(service, c)

        # FETCH waits for one row, and no longer. A new field does not change the columns of *.
        c.rows("begin; declare c cursor for subscribe (select * from t where _partition = 0) with (start = '1 day ago')")
        equal([row[0] for row in c.rows("fetch 100 from c")], ["7"], "the rows since yesterday")
        write(service, "t", [{"n": 8, "more": True}, {"n": 9}])
        equal([(row[0], len(row)) for row in c.rows("fetch 1 from c") + c.rows("fetch all from c")], [("8", 7), ("9", 7)], "the next rows")
        write(service, "t", [{"n": 0.5}])
        check("has changed" in sql.fails(c, "fetch c", "0A000")["M"], "the error about a column that has another type")
        c.rows("rollback")

        statement = "subscribe with (start = earliest) select n from t where n = $1 and _partition = 1"
        answer = c.ask(pgwire.parse(statement), pgwire.bind([b"4"]), pgwire.execute(rows=1), pgwire.SYNC)
        equal((answer.rows, answer.kinds), ([["4"]], "12DsZ"), f"a portal with a parameter ({answer.error})")

        c.rows("set statement_timeout = 300")
        check("timeout" in sql.fails(c, "subscribe table t", "57014")["M"], "the error after statement_timeout")


@case(needs=())
def subscriptions_outlast_the_time_limit():
    with sql.alone("-X", "ottla.sql.statement.timeout.ms=2000", **BROKER) as service, service.connect() as c, service.connect() as other:
        service.create("t")
        write(service, "t", [{"n": 1}])
        wait_for(lambda: not c.query("select 10 / n from t").error, "the engine, whose start would count for the first step")
        send_query(c, "subscribe with (start = latest) select 10 / n from t")
        receive(c, "T")
        sql.fails(other, "select pg_sleep(100)", "57014")

        # The records before a bad one are not lost with it.
        write(service, "t", [{"n": n} for n in (1, 2, 5, 0, 10)])
        answer = c.ask()
        equal((answer.rows, answer.state), ([["10"], ["5"], ["2"]], "22012"), "the end")


@case(needs=())
def subscriptions_in_a_terminal():
    with sql.alone(**BROKER) as service:
        service.create("t")
        write(service, "t", [{"n": 1, "word": "a"}])
        command = [ottla_binary(), "sql", "-b", service.bootstrap, "subscribe with (start = 'earliest') select word, n from t"]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            try:
                equal([process.stdout.readline() for _ in range(2)], ["word  n\n", "a     1\n"], "the first lines")
                write(service, "t", [{"n": 2, "word": "b"}])
                equal(process.stdout.readline(), "b     2\n", "the next line")
            finally:
                process.send_signal(signal.SIGINT)
            equal(process.stdout.read(), "", "the rest")


@case(needs=())
def refusals():
    with sql.alone(**BROKER) as service, service.connect() as c:
        service.create("t", configs=[{"name": "retention.ms", "value": str(2 * HOUR)}])
        service.create("keyed", configs=[{"name": "cleanup.policy", "value": "compact"}])
        service.create("o")
        write(service, "t", [{"n": 1, "at": "2024-01-01"}])
        minute, hop = "date_trunc('minute', _timestamp)", "hop(_timestamp, '2 min', '1 min')"

        for query in (
            "select count(*) from t", "select n, count(*) from t group by n", "select distinct n from t", "select n from t limit 1",
            "select n from t order by n", "select sum(n) over () from t", "select from t a join t b using (n)", "select from t, keyed",
            "with w as (select n from t) select from w a, w b", "select n from t union all select 1", "select from t, pg_class",
            f"with w as (table t), unused as (select count(*) from w group by {minute}) table w",
            "select from latest.keyed k left join t using (_key)", "select from t full join latest.keyed using (_key)",
            "select from latest.keyed where _key in (select _key from t)",
            "select date_trunc('minute', coalesce(at::timestamptz, now())), count(*) from t group by 1",
            "select date_trunc('minute', _timestamp + '1 hour'), count(*) from t group by 1", f"select from t group by rollup ({minute})",
            "select date_bin(n * interval '1 s', _timestamp, 'epoch'), count(*) from t group by 1",
            f"select w, max(c) from (select {minute} w, n, count(*) c from t group by 1, 2) x group by w",
            f"select {minute}, count(*) from t group by 1 order by 2", f"select {minute}, count(*) from t group by 1 order by 1 desc",
            f"select w, count(*) from t left join {hop} w on n > 1 group by w", f"select from t group by {hop}, generate_series(1, 3)",
            "select date_trunc('minute', k._timestamp), count(*) from t, latest.keyed k group by 1",
            f"select {minute}, count(*) from keyed group by 1", "select date_trunc('day', _timestamp), count(*) from t group by 1",
            f"with (grace = '2 hours') select {minute}, count(*) from t group by 1",
            f"with (recompute = '2 hours') select {minute}, count(*) from t group by 1",
            f"select from t, rows from ({hop}, generate_series(1, 3)) r (w, i) group by w",
        ):  # fmt: skip
            error = sql.fails(c, f"subscribe {query}", "0A000")
            check("Flink" in error.get("H", ""), f"no hint for {query}: {error}")

        create = "create continuous query q as insert into"
        for statement, state in (
            ("subscribe select 1", "0A000"), ("subscribe table latest.t", "0A000"), ("explain analyze subscribe table t", "0A000"),
            ("subscribe", "42601"), ("subscribe insert into o (n) values (1)", "42601"), ("subscribe with (begin = 'x') table t", "42601"),
            ("subscribe with (start = 'soon') table t", "22007"), ("subscribe with (start = 'tomorrow') table t", "22023"),
            ("subscribe with (grace = '-1 s') table t", "22023"), ("subscribe with (grace = 1) table t", "42601"), ("subscribe with (start", "42601"),
            ("subscribe select count(*) from t, hop(_timestamp, '1 s', '2 s') w group by w", "22023"),
            ("subscribe select count(*) from t group by date_bin('7 min', _timestamp, 'now')", "0A000"),
            ("subscribe select count(*) from t group by date_bin('7 min', _timestamp, 'today')", "0A000"),
            (f"{create} o select count(*) from t", "0A000"), (f"{create} t select n from t", "42P17"), (f"{create} latest.o table t", "42809"),
            (f"{create} nowhere select n from t", "42P01"), (f"{create} o select n + 1 from t", "42601"), (f"{create} o select n, n from t", "42701"),
            (f"{create} o (a, b) table t", "42601"), (f"{create} o select n, _value from t", "22000"), (f"{create} o default values", "42601"),
            (f"{create} o select n from t where n = $1", "42P02"), ("create continuous query q as select n from t", "42601"),
            ("create continuous query", "42601"), ("drop continuous query q", "42704"), ("alter continuous query q pause", "42704"),
            ("alter continuous query q stop", "42601"), (f"select 1; {create} o select n from t", "25001"),
        ):  # fmt: skip
            sql.fails(c, statement, state)
        equal(sql.fails(c, "subscribe with (start = 'é') select nothing from t", "42703")["P"], "37", "the position of an error")
        expect(c, "select 'subscribe' as subscribe, 1 as continuous; select count(*) from ottla.queries", "subscribe|1", "0")

        query = "select w, sum(n) from t join latest.keyed using (_key), hop(t._timestamp, '2 min', '1 min') w group by w"
        expect(c, f"explain {create} o {query}",
               "Insert on o", "  A transaction for each step, on one node", "Stream on public.t", "  Partitions: 1",
               "  Hopping windows: hop(_timestamp, '00:02:00', '00:01:00')", "  Grace period: 00:00:05",
               "  A step notes the times of the new records, and reads those of the windows that close", "  Each record is decoded up to 2 times",
               "  Fields decoded: 1 of 2", "Lookup in latest.keyed", "  Loaded once from 0 offsets; a step reads only its new records",
               "  Columns in memory: 1 of 6")  # fmt: skip
        expect(c, "select hop(timestamp '2024-01-01 10:07', '12 min', '5 min')::time", "10:00:00", "10:05:00")
        expect(c, "select h::time from hop(timestamp '1969-12-31 23:56', '12 min', '5 min') h", "23:45:00", "23:50:00", "23:55:00")
        sql.fails(c, "select hop(now(), '1 day', '1 s')", "54000")


@case(needs=())
def filters_and_lookups():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        for topic in ("orders", "people", "big", "named"):
            service.create(topic)
        write(service, "people", [("a", {"name": "Ann"}), ("b", {"name": "Bo"})])
        write(service, "orders", [("a", {"amount": 100})])

        copy = "insert into big select * from orders where amount > 10"
        equal(c.query(f'create continuous query "Big" as {copy}  ;').tags, ["CREATE CONTINUOUS QUERY"], "the tag")
        c.rows("""create continuous query named with (start = 'earliest') as insert into named (_key, who, half)
                  select o._key, p.name, amount / 2.0 from orders o left join latest.people p using (_key)""")  # fmt: skip
        write(service, "orders", [("b", '{"amount": 11,  "rare": [1]}', [("h", b"v")]), ("c", {"amount": 5})])
        wait_until(c, "Big", "state, error, lag, records_in, records_out, late_records", "running|∅|0|2|1|0")
        equal(shown(c, "Big", "owner, source, target, text"), f"ottla|orders|big|{copy}", "the definition")
        equal(stored(service.bootstrap, "big"), [(b"b", b'{"amount": 11,  "rare": [1]}', [("h", b"v")])], "the copied record")
        check(shown(c, "Big", "node").endswith(f":{service.port}"), "the node")

        # Each record finds the table as it is then. What the first results look like does not round later ones.
        wait_for_rows(c, "named", 3)
        write(service, "people", [("a", {"age": 1, "name": "Anna"}), ("b", None), ("c", {"name": "Cy"})])
        write(service, "orders", [(key, {"amount": 1}) for key in "abc"])
        wait_for_rows(c, "named", 6)
        wanted = [("Ann", 50), ("Bo", 5.5), (None, 2.5), ("Anna", 0.5), (None, 0.5), ("Cy", 0.5)]
        equal([(v["who"], v["half"]) for v in values(service, "named")], wanted, "the results")

        sql.fails(c, f'create continuous query "Big" as {copy}', "42710")
        equal(len(c.query(f'create continuous query if not exists "Big" as {copy}').notices), 1, "the notices")
        equal(c.query('alter continuous query "Big" pause').notices, [], "the notices of a pause")
        write(service, "orders", [("d", {"amount": 20})])
        wait_for_rows(c, "named", 7)
        equal(shown(c, "Big", "state, node, lag, records_out"), "paused|∅|1|1", "the paused query")
        c.rows('alter continuous query "Big" resume')
        wait_until(c, "Big", "state, lag, records_in, records_out", "running|0|6|2")

        for name in ('"Big"', "named", "if exists named"):
            c.rows(f"drop continuous query {name}")
        expect(c, "select (select count(*) from ottla.queries), count(*) from ottla.groups", "0|0")
        wait_for(lambda: not workers_of(service.process), "the workers to end")


@case(needs=())
def windows_and_late_records():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c, service.connect() as follower:
        service.create("t", partitions_count=3, configs=FOREVER)
        for minute in (0, 70, 10, 130, 59, 60):  # partition 2 stays idle
            write(service, "t", [{"k": k, "n": minute} for k in "aab"], partition=minute % 20 // 10, now=PAST + minute * 60000)

        c.rows("set timezone = 'Asia/Kolkata'")
        queries = {
            "hourly": "select date_trunc('hour', _timestamp) as w, k, count(*), sum(n) from t group by 1, 2",
            "binned": """select * from (select date_bin('45 min', at, '2000-01-01') w, k, count(*), sum(n)
                         from (select _timestamp at, * from t) x group by 1, 2) y where count > 1""",
            "hopping": """with s as (table t) select w, k, count(*), sum(n) from s, hop(_timestamp, '1 hour', '25 min') w
                          where n <> 10 group by w, k""",
            "listed": "select hop(_timestamp, '1 hour', '30 min') w, k, count(*), sum(n) from t group by 1, 2 order by 1, 2",
        }
        wanted = {name: lines(c, f"select * from ({query}) q order by 1, 2") for name, query in queries.items()}
        for name, query in queries.items():
            service.create(name)
            c.rows(f"create continuous query {name} with (start = 'earliest') as insert into {name} {query}")
        for name, rows in wanted.items():
            wait_for_rows(c, name, len(rows))
        send_query(follower, "subscribe select date_trunc('hour', _timestamp), count(*) from t group by 1")
        receive(follower, "N")  # it skips the earlier records
        receive(follower, "T")

        # Their windows have closed: they are counted, and change nothing.
        write(service, "t", [{"k": "a", "n": 1}] * 2, partition=2, now=PAST + 1)
        for name, rows in wanted.items():
            wait_until(c, name, "state, lag, records_in, records_out, late_records", f"running|0|20|{len(rows)}|2")
            expect(c, f"select w::timestamptz, k, count, sum from {name} order by 1, 2", *rows)
            starts = [v["w"] for v in values(service, name)]
            equal(starts, sorted(starts), f"the order of the windows of {name}")
        check("2 in all" in pgwire.fields_of(receive(follower, "N")[0])["M"], "the warning about late records")
        end_by_cancel(service, follower)

        # The windows before a bad one are not lost with it.
        answer = c.query("subscribe with (start = 'earliest') select 600 / (min(n) - 130) from t group by date_bin('1 hour', _timestamp, 'epoch')")
        equal((answer.rows, answer.state), ([["-4"], ["-8"]], "22012"), "the end")


@case(needs=())
def late_records_have_windows_computed_again():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create("t", partitions_count=2)
        first = now() // HOUR * HOUR - 2 * HOUR
        for minute in (0, 10, 15, 20, 30):
            write(service, "t", [{"n": minute}], partition=minute % 2, now=first + minute * 60000)

        windows = {"tumbled": "date_bin('10 min', _timestamp, 'epoch')", "hopped": "hop(_timestamp, '20 min', '10 min')"}
        query = "select w::text as _key, sum(n) from t, {} w where n >= 0 group by w"
        for name, window in windows.items():
            service.create(name)
            c.rows(f"create continuous query {name} with (start = 'earliest', recompute = '4 hours') as insert into {name} {query.format(window)}")
        for name, rows in (("tumbled", 4), ("hopped", 5)):
            wait_until(c, name, "records_out", str(rows))
            c.rows(f"alter continuous query {name} pause")

        # A new worker finds the window's earlier records in both partitions. The second record is too late even for that.
        write(service, "t", [{"n": 100}], now=first + 11 * 60000)
        write(service, "t", [{"n": -1}], now=first - 3 * HOUR)
        for name, rows in (("tumbled", 4 + 1), ("hopped", 5 + 2)):
            c.rows(f"alter continuous query {name} resume")
            wait_until(c, name, "lag, records_out, late_records", f"0|{rows}|2")
            wait_for_rows(c, name, rows)
            expect(c, f"select _key, sum from latest.{name} order by 1", *lines(c, f"{query.format(windows[name])} order by 1"))


@case(needs=())
def an_open_transaction_holds_windows_open():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create("t", partitions_count=2)
        service.create("o")
        transaction = Transaction(service.bootstrap, "slow", "t", [{"n": 1}])
        write(service, "t", [{"n": 2}])
        end = now() // 1000 * 1000 + 1000
        c.rows("""create continuous query q with (start = 'earliest', grace = '0') as
                  insert into o select count(*) from t group by date_trunc('second', _timestamp)""")  # fmt: skip

        # A step has been taken after the window's end when this one has been counted.
        wait_for(lambda: now() > end + 500, "the end of the window")
        write(service, "t", [{"n": 3}], partition=1)
        wait_until(c, "q", "records_in", "1")
        transaction.end(True)
        wait_until(c, "q", "records_in, late_records", "3|0")
        wait_for_rows(c, "o", 1)
        wait_for(lambda: lines(c, "select sum(count) from o") == ["3"], "the windows")


@case(needs=())
def a_quiet_topic():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create("t", partitions_count=2)
        service.create("o")

        # The clock closes the window, although no record follows.
        at = now() + 2000
        write(service, "t", [{"n": 1}], now=PAST)
        write(service, "t", [{"n": 2}], now=at)
        write(service, "t", [{"n": 100}], now=at + HOUR // 2)
        write(service, "t", [{"n": 3}], now=at)
        c.rows(f"""create continuous query q with (start = '{utc(at // 1000 - 4)}', grace = '0') as
                   insert into o select sum(n) from t group by date_trunc('second', _timestamp)""")  # fmt: skip
        wait_for_rows(c, "o", 1)
        check(now() >= at // 1000 * 1000 + 1000, "the window has closed before its end")
        expect(c, "select sum from o", "5")

        # The record from the future is all its state. A new worker reads on from there, and counts nothing twice.
        wait_until(c, "q", "records_in, records_out, late_records", "3|1|0")
        expect(c, "select committed_offset from ottla.lag where partition = 0", "2")
        for change in ("pause", "resume"):
            c.rows(f"alter continuous query q {change}")
        write(service, "t", [{"n": 4}], now=at)
        wait_until(c, "q", "lag, records_in, records_out, late_records", "0|4|1|1")


@case(needs=(), seconds=120)
def the_first_window_is_whole():
    with sql.alone(**BROKER) as service, service.connect() as c:
        # The subscription must begin before the window ends, so a busy machine gets more time.
        for seconds in (2, 10, 40):
            service.create(f"t{seconds}")
            write(service, f"t{seconds}", [{"n": 1}, {"n": 2}], now=now() - HOUR // 2)
            end = now() // 1000 + seconds
            window = f"date_bin('1 hour', _timestamp, '{utc(end)}')"
            c.rows(f"declare c{seconds} cursor with hold for subscribe with (grace = '0') select sum(n) from t{seconds} group by {window}")
            if now() < end * 1000:
                break
        expect(c, f"fetch c{seconds}", "3")


@case(needs=())
def topics_with_schemas():
    schema = {"type": "record", "name": "R", "fields": [{"name": "word", "type": "string"}, {"name": "n", "type": "int"}]}
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        for topic in ("t", "typed", "plain"):
            service.create(topic)
        number = Registry(service.address).register("typed-value", json.dumps(schema))
        write(service, "t", [{"n": 1, "word": "a"}])

        sql.fails(c, "create continuous query q as insert into typed select n as other from t", "42703")
        c.rows("create continuous query q with (start = 'earliest') as insert into typed select n + 0.6 as n, word from t")
        c.rows("create continuous query chained with (start = 'earliest') as insert into plain select *, n * 2 as twice from typed")
        wait_for_rows(c, "plain", 1)
        equal([value for _, value, _ in stored(service.bootstrap, "typed")], [b"\0" + number.to_bytes(4, "big") + b"\2a\4"], "the record in Avro")
        equal(values(service, "plain"), [{"word": "a", "n": 2, "twice": 4}], "the record with a further field")


@case(needs=())
def catching_up():
    """More records than one step takes, in partitions of different density, and one from a clock that is far ahead."""
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create("t", partitions_count=2, configs=FOREVER)
        write(service, "t", [{"n": 0}], now=now() + HOUR // 2)
        c.rows(f"""insert into t (_partition, _timestamp, n) select (i % 10 = 0)::int, to_timestamp({PAST // 1000} + i + i % 7 * 20), i
                   from generate_series(1, 250000) i""")  # fmt: skip
        query = "select w, count(*), sum(n) from t, hop(_timestamp, '4 hours', '2 hours') w where n > 0 group by w"
        wanted = lines(c, f"{query} order by w")
        send_query(c, f"subscribe with (start = 'earliest') {query}")
        receive(c, "T")
        equal(next_rows(c, len(wanted)), wanted, "the windows")
        end_by_cancel(service, c)


@case(needs=())
def failures():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create("t")
        service.create("o")
        write(service, "t", [{"n": n} for n in (1, 2, 0, 5)])

        # It stops at the bad record, and a better text goes on from there.
        c.rows("create continuous query q with (start = 'earliest') as insert into o (n) select 10 / n from t")
        wait_until(c, "q", "state, error, lag", "failed|22012: division by zero|2")
        sql.fails(c, "create or replace continuous query q as insert into o select count(*) from t group by date_trunc('hour', _timestamp)", "42P16")
        c.rows("create or replace continuous query q with (start = 'earliest') as insert into o (n) select 10 / nullif(n, 0) from t")
        wait_until(c, "q", "state, error, lag", "running|∅|0")
        wait_for_rows(c, "o", 4)
        expect(c, "select n from o", "10", "5", "∅", "2")

        # A topic that is missing may come back.
        ottla(service.bootstrap, "topic", "delete", "o")
        write(service, "t", [{"n": 10}])
        wait_until(c, "q", "state, left(error, 5)", "retrying|42P01")
        service.create("o")
        wait_until(c, "q", "state, error, lag", "running|∅|0")

        # Retention passes it while it is paused. That leaves no record with the field.
        c.rows("alter continuous query q pause")
        write(service, "t", [{"n": 1}])
        change_topic(service.bootstrap, "DeleteRecords", name="t", partitions=[{"partitionIndex": 0, "offset": 6}])
        c.rows("alter continuous query q resume")
        error = '72000: records of topic "t" were deleted before they could be read. Partition 0 no longer has offset 5.'
        wait_until(c, "q", "state, error", f"failed|{error}")

        wait_for(lambda: not workers_of(service.process), "the worker to end")
        ottla(service.bootstrap, "group", "delete", shown(c, "q", "group_id"))
        c.rows("alter continuous query q resume")
        wait_until(c, "q", "state, left(error, 38)", "failed|72000: the query has lost its position")
        expect(c, "select n from o", "1")

        # Another topic of that name has other records at the same offsets.
        ottla(service.bootstrap, "topic", "delete", "t")
        service.create("t")
        write(service, "t", [{"n": 1}])
        c.rows("alter continuous query q resume")
        wait_until(c, "q", "state, error", 'failed|72000: topic "t" has been deleted and created again')
        sql.fails(c, "create or replace continuous query q as insert into o select n from t", "42P16")


@case(needs=(), seconds=120)
def an_unclean_election():
    """The log is longer than before when the query looks again, so only the leader epochs show what has happened."""
    settings = {**BROKER, "transaction.state.log.min.isr": 1, "broker.session.timeout.ms": 3000, "broker.heartbeat.interval.ms": 500}
    with Nodes(BOTH, "broker", "broker", **settings) as nodes, sql.Sql(nodes[1].bootstrap, *WEB) as service, service.connect() as c:
        ottla(service.bootstrap, "topic", "create", "t", "--assignment", "2:3")
        ottla(service.bootstrap, "topic", "create", "o", "w", "--assignment", "1")
        nodes.in_sync(nodes[1], "t", 2)
        c.rows("insert into t (n) values (1)")
        c.rows("create continuous query q with (start = 'earliest') as insert into o select n from t left join latest.t l using (n)")
        c.rows("create continuous query counts with (start = 'earliest') as "
               "insert into w select count(*) as n from t, date_bin('1 hour', _timestamp, 'epoch') w group by w")  # fmt: skip
        wait_for_rows(c, "o", 1)

        nodes[3].signal(signal.SIGTERM)
        nodes[3].ended()
        c.rows("insert into t (n) values (2)")
        wait_for_rows(c, "o", 2)
        wait_until(c, "counts", "records_in", "2")
        c.rows("alter continuous query q pause")
        c.rows("alter continuous query counts pause")
        nodes[2].signal(signal.SIGTERM)
        nodes[2].ended()

        nodes[3].start()
        nodes.complete()
        ottla(service.bootstrap, "cluster", "elect", "--unclean", "t:0")
        nodes.in_sync(nodes[1], "t", 1)
        c.rows("insert into t (n) values (3), (4)")
        c.rows("alter continuous query q resume")
        c.rows("alter continuous query counts resume")
        wait_for_rows(c, "o", 4)
        equal(c.rows("select n from o order by _offset"), [["1"], ["2"], ["3"], ["4"]], "the rows")
        wait_until(c, "q", "state, odd_records, warning like '%log was cut: 1. The first in partition 0 is at offset 1%'", "running|1|t")

        # A window cannot give records back.
        wait_until(c, "counts", "state, error like '72000: %was truncated at offset 1: % 1 to 1 no longer exist.'", "failed|t")


@case(needs=())
def an_open_transaction_and_a_new_partition():
    port, listener = own_listener()
    with Broker("ottla", extra={**BROKER, **listener}) as broker:
        wait_for_listener(broker.start())
        ottla(broker.bootstrap, "topic", "create", "t", "o", "-p", "1")
        with pgwire.Connection(port) as c:
            c.rows("insert into t (n) values (1)")
            c.rows("create continuous query q as insert into o select n from t")
            c.rows("alter continuous query q pause")

            # As a worker leaves it that dies in the middle of a step. Its time limit is ten minutes.
            Transaction(broker.bootstrap, shown(c, "q", "group_id") + "-0", "o", [{"n": -1}])
            change_topic(broker.bootstrap, "CreatePartitions", name="t", count=2, assignments=None)
            wait_for(lambda: not c.query("insert into t (n, _partition) values (2, 0), (3, 1)").error, "the new partition")
            c.rows("alter continuous query q resume")
            wait_for_rows(c, "o", 2)
            expect(c, "select n from o", "2", "3")


if __name__ == "__main__":
    main()
