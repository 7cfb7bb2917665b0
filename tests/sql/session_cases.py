"""A session beyond single statements: the extended protocol, COPY FROM, notices, timeouts and limits.

With JUDGE=1, the cases that use `judged` run against a real PostgreSQL, which shows that they expect its behaviour."""

import contextlib
import json
import os
import select
import socket
import struct

from lib import pgwire, sql
from lib.case import case, check, equal, main, wait_for
from lib.pgwire import BINARY, SYNC, bind, describe, execute, message, parse, text
from lib.postgres import postgres
from lib.sql import fails

INT8, TEXT = 20, 25
ENDLESS = "with recursive n (i) as (select 1 union all select i % 9 from n) select count(*) from n"
SIGNATURE = b"PGCOPY\n\xff\r\n\0" + bytes(8)


@contextlib.contextmanager
def judged():
    """The port of a server with the table t (id int8, name text), which has one row."""
    if os.environ.get("JUDGE"):
        with postgres(fsync="off") as port, pgwire.Connection(port) as connection:
            connection.rows("create table t (id int8, name text); insert into t values (0, 'first')")
            yield port
        return

    with sql.alone() as service:
        service.create("t")
        service.append("t", 0, [b'{"id": 0, "name": "first"}'])
        yield service.port


def outcome(answer):
    return answer.kinds, answer.state, answer.status


@case(needs=())
def statements_and_portals():
    with judged() as port, pgwire.Connection(port) as c:
        answer = c.ask(parse("select $1 + x, $2::text from generate_series(1, 5) x", "s", [INT8]), describe("S", "s"), SYNC)
        equal((answer.parameters, [column[1] for column in answer.columns]), ([INT8, TEXT], [INT8, TEXT]), "the description")
        answer = c.ask(bind([struct.pack(">q", 10), None], "s", formats=[BINARY], result_formats=[BINARY, 0]), execute(rows=1), SYNC)
        equal((answer.kinds, answer.raw_rows), ("2DsZ", [[struct.pack(">q", 11), None]]), "binary forms")

        c.rows("begin")
        answer = c.ask(bind([b"0", b"a"], "s", "p"), bind([b"10", b"b"], "s", "q"), execute("p", 2), execute("q", 1), SYNC)
        equal(answer.rows, [["1", "a"], ["2", "a"], ["11", "b"]], "two portals side by side")
        equal(c.rows("fetch 1 from p"), [["3", "a"]], "a portal as a cursor")
        answer = c.ask(message("C", b"S" + text("q")), execute("p", 2), execute("p", 2), execute("p"), SYNC)
        equal((answer.kinds, answer.tags), ("3DDsCCZ", ["SELECT 0", "SELECT 0"]), "a limit that is met exactly")
        answer = c.ask(parse("declare d cursor for select $1::text"), bind([b"kept"]), execute(), describe("P", "d"), SYNC)
        equal((answer.kinds, c.rows("fetch d")), ("12CTZ", [["kept"]]), "a cursor with a parameter")

        equal(outcome(c.ask(bind([b"0", b"a"], "s", "q"), SYNC)), ("EZ", "42P03", "E"), "a portal's name twice")
        for step in (parse("select 1"), bind([b"0", b"a"], "s"), describe("S", "s"), describe("P", "q"), execute("q")):
            equal(c.ask(step, SYNC).state, "25P02", f"{step} in a failed transaction")
        equal(outcome(c.extended("commit")), ("12nCZ", None, "I"), "its end")

        wrong = {"34000": [execute("q")], "42P05": [parse("select 1", "s")], "26000": [bind(statement="none")],
                 "08P01": [bind([b"1"], "s")], "22P02": [bind([b"x", b"a"], "s")], "22021": [bind([b"1", b"\xff"], "s")],
                 "42601": [parse("select 1; select 2")], "42P18": [parse("select $2::int")],
                 "55000": [parse("set a.b = 1"), bind(), execute(), execute()]}  # fmt: skip
        for state, steps in wrong.items():
            equal(c.ask(*steps, SYNC).state, state, f"{steps}")
        equal(c.ask(bind([b"1", b"a"], "s", result_formats=[0, 0, 0]), SYNC).state, "08P01", "too many formats")
        equal((c.extended(" ").kinds, c.query("-- nothing").kinds), ("12nIZ", "IZ"), "no statement")
        equal(c.ask(bind(), SYNC).state, "26000", "the unnamed statement after a simple query")
        equal(c.rows("execute s (1, 'x')")[0], ["2", "x"], "EXECUTE of the protocol's statement")


@case(needs=())
def pipelines_and_notices():
    with judged() as port, pgwire.Connection(port) as c, pgwire.Connection(port) as other:
        answer = c.ask(parse("insert into t (id, name) values ($1, $2)", "put"), describe("S", "put"), SYNC)
        equal((answer.kinds, answer.parameters), ("1tnZ", [INT8, TEXT]), "the description of an INSERT")

        def put(number):
            return bind([number, b"x"], "put") + execute()

        equal(c.ask(put(b"1"), put(b"two"), put(b"3"), SYNC).kinds, "2CEZ", "a pipeline with an error")
        equal(c.ask(put(b"4"), put(b"5"), SYNC).tags, ["INSERT 0 1"] * 2, "one without")
        c.rows("begin; insert into t (id) values (6)")
        equal(other.rows("select id from t order by id"), [["0"], ["4"], ["5"]], "what another session sees")
        c.rows("commit")
        equal(other.rows("select max(id) from t"), [["6"]], "after COMMIT")

        for statement, state in (("commit", "25P01"), ("set local a.b = 1", "25P01"), ("begin; begin; end", "25001")):
            equal([(n["S"], n["C"]) for n in c.query(statement).notices], [("WARNING", state)], statement)
        equal(c.query("set client_min_messages = error; commit").notices, [], "warnings that are not wanted")

        c.rows("begin; set timezone = 'Asia/Tokyo'")
        equal(c.settings["TimeZone"], "Asia/Tokyo", "a reported setting")
        fails(c, "select 1 / 0", "22012")
        equal(c.settings["TimeZone"], "UTC", "after an error")

        options = r"-c application_name=lost --search-path=a,\ b -cextra_float_digits=2"
        with pgwire.Connection(port, options=options, application_name="mine", timezone="asia/tokyo") as started:
            started.rows("set search_path = public; reset all")
            shown = [started.rows(f"show {name}")[0][0] for name in ("application_name", "search_path", "extra_float_digits")]
            equal((shown, started.settings["TimeZone"]), (["mine", "a, b", "2"], "Asia/Tokyo"), "settings of the start-up message")
        for state, settings in (("42704", {"nothing": "1"}), ("22023", {"timezone": "x/y"}), ("42601", {"options": "-c a"})):
            with pgwire.Connection(port, **settings) as refused:
                equal(refused.greeting.state, state, f"{settings}")


def copy_in(c, options, data, piece):
    """Returns the new rows or the SQLSTATE, and rolls back."""
    equal(c.query(f"begin; copy t (id, name) from stdin {options}").kinds, "CG", f"COPY {options}")
    pieces = (message("d", data[at : at + piece]) for at in range(0, len(data), piece))
    answer = c.ask(*pieces, message("c"))
    got = answer.state or c.rows("select id, name from t where id is distinct from 0 order by id")
    if not answer.state:
        equal(answer.tags, [f"COPY {len(got)}"], f"the tag of {data}")
    c.rows("rollback")
    return got


def binary_row(*fields):
    return struct.pack(">h", len(fields)) + b"".join(struct.pack(">i", -1) if f is None else struct.pack(">i", len(f)) + f for f in fields)


ONE, END = struct.pack(">q", 1), b"\xff\xff"
COPIED = [
    ("", b"", []),
    ("", b"1\ta\\tb\\\\\\n\\101\\x41\\xg\\q\n2\t\\N\n3\t\\\\N\n4\t", [["1", "a\tb\\\nAAxgq"], ["2", None], ["3", "\\N"], ["4", ""]]),
    ("", "1\té\r\n2\ta\\\nb\r\n\\.\r\nignored".encode(), [["1", "é"], ["2", "a\nb"]]),
    ("", b"1\ta\r2\tb\r", [["1", "a"], ["2", "b"]]),
    ("(delimiter '|', null 'nil', header)", b"any\n1|a\\|b\n2|nil\n", [["1", "a|b"], ["2", None]]),
    ("", b"1\ta\n2\tb\r\n", "22P04"),
    ("", b"1\n", "22P04"),
    ("", b"1\ta\tb\n", "22P04"),
    ("", b"1\ta\\.b\n", "22P04"),
    ("", b"1\ta\nx\tb\n", "22P02"),
    ("", b"1\t\xff\n", "22021"),
    ("", b"1\t\\0\n", "22021"),
    ("csv", b'1,"a,""b""\n\\.\nc"\n2,\n3,""\n4,x"y,"z\\\n\\.\n', [["1", 'a,"b"\n\\.\nc'], ["2", None], ["3", ""], ["4", "xy,z\\"]]),
    ("(format csv, quote '''', escape '\\')", b"1,'a\\'\\\\\\b'\n2,'\\\\'\n", [["1", "a'\\\\b"], ["2", "\\"]]),
    ("(format csv, force_not_null (name))", b"1,\n", [["1", ""]]),
    ("(format csv, force_null (id, name))", b'"",""\n', [[None, None]]),
    ("(format csv, header match)", b'id,"name"\r\n1,a', [["1", "a"]]),
    ("(format csv, header match)", b"name,id\n1,a\n", "22P04"),
    ("csv", b'1,"open\n', "22P04"),
    ("binary", SIGNATURE + binary_row(ONE, b"a\tb") + binary_row(None, b"") + END, [["1", "a\tb"], [None, ""]]),
    ("binary", SIGNATURE[:-1] + b"\2ab" + binary_row(ONE, None), [["1", None]]),
    ("binary", b"PGCOPY", "22P04"),
    ("binary", SIGNATURE + binary_row(ONE), "22P04"),
    ("binary", SIGNATURE + binary_row(ONE, b"abc")[:-1], "22P04"),
    ("binary", SIGNATURE + binary_row(ONE + b"\0", b"a"), "22P03"),
    ("binary", SIGNATURE + binary_row(ONE, b"\xff"), "22021"),
    ("binary", SIGNATURE + END + b"x", "22P04"),
]


@case(needs=())
def copy_from():
    with judged() as port, pgwire.Connection(port) as c:
        for options, data, wanted in COPIED:
            for piece in (1, 1000):
                equal(copy_in(c, options, data, piece), wanted, f"COPY {options} of {data} in pieces of {piece}")

        c.query("copy t (id) from stdin")
        equal(c.ask(message("d", b"7\n"), message("f", text("no more"))).state, "57014", "a COPY that the client fails")
        c.query("copy t (id) from stdin")
        equal(c.ask(message("d", b"8\n9\n"), message("c")).tags, ["COPY 2"], "one that is committed")
        equal(c.rows("select id from t order by id"), [["0"], ["8"], ["9"]], "the rows")


@case(needs=())
def timeout_and_cancel():
    with judged() as port, pgwire.Connection(port) as c:
        c.rows("set statement_timeout = 200")
        check("statement timeout" in fails(c, ENDLESS, "57014")["M"], "the message names the timeout")
        equal(c.extended(ENDLESS).state, "57014", "in the extended protocol")
        equal(c.rows("set statement_timeout = 0; select 1"), [["1"]], "the next statement")

        # A cancel that comes before the statement has begun is lost, so it is repeated.
        def cancel():
            with socket.create_connection(("127.0.0.1", port)) as other:
                other.sendall(struct.pack(">II", 16, 80877102) + c.cancel_key)
                other.recv(1)
            return select.select([c.socket], [], [], 0.2)[0]

        c.socket.sendall(message("Q", text(ENDLESS)))
        wait_for(cancel, "an answer")
        answer = c.ask()
        equal((answer.state, "user request" in answer.error["M"]), ("57014", True), "a cancelled statement")


@case(needs=())
def columns_that_change():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        c.rows("insert into t (_key, n, word, flag, list) values ('a', 1, 'one', true, '[1]'::jsonb), ('b', 2, default, null, null)")
        answer = c.query("select n, word, flag, list from t order by _key")
        equal([column[1] for column in answer.columns], [INT8, TEXT, 16, 3802], "the types of the fields that INSERT has brought")
        equal(answer.rows, [["1", "one", "t", "[1]"], ["2", None, None, None]], "their values")
        check("word" not in c.rows("select _value from t where _key = 'b'")[0][0], "DEFAULT leaves the field out")

        c.ask(parse("select * from t", "all"), parse("select n from t order by n", "one"), SYNC)
        check("_value" in fails(c, "insert into t (n, extra) values (3, 4)", "42703")["H"], "the hint at a field that the topic lacks")
        equal(c.extended("insert into t (_value) values ($1)", [b'{"n": 3, "extra": 4}']).tags, ["INSERT 0 1"], "a new field")
        answer = c.ask(bind(statement="all"), execute(), SYNC)
        equal((answer.state, answer.error["M"]), ("0A000", "cached plan must not change result type"), "a result that has changed")
        equal(answer.error.get("R"), "RevalidateCachedQuery", "the routine, by which drivers know that they must prepare again")
        equal(c.ask(bind(statement="one"), execute(), SYNC).rows, [["1"], ["2"], ["3"]], "one that has not")

        plan = [line for (line,) in c.rows("explain analyze select n from t where _offset > 0")]
        check("t" in plan[0] and plan[-2] == "Rows: 2" and plan[-1].startswith("Execution Time: "), f"EXPLAIN ANALYZE: {plan}")
        ((document,),) = c.rows("explain (format json) select n from t where _offset > 0")
        equal(json.loads(document)[0]["Plan"]["Details"], plan[:-2], "the same lines as JSON")
        equal(c.rows("explain insert into t (n) values (5)")[0], ["Insert on t"], "EXPLAIN INSERT")
        equal(c.rows("insert into t default values; select count(*), count(n) from t"), [["4", "3"]], "it has inserted nothing")


@case(needs=())
def a_column_that_widens():
    """The one fraction lies outside the sample, which each new session takes again."""
    with sql.alone() as service:
        service.create("t")
        service.create("copies")
        service.append("t", 0, [b'{"n": 1.5}' if i == 6000 else b'{"n": 1}' for i in range(60000)])

        with service.connect() as c:
            answer = c.query("select max(n) from t")
            equal((answer.kinds, answer.rows), ("TDCZ", [["1.5"]]), "a simple query begins again")
        with service.connect() as c:
            answer = c.extended("select count(*) from t where n > $1", [b"1"], result_format=BINARY)
            equal(answer.raw_rows, [[struct.pack(">q", 1)]], "as does a portal whose columns stay the same")
        with service.connect() as c:
            equal([c.extended("select max(n) from t").state for _ in range(2)], ["2200G", None], "one whose columns do not")
        with service.connect() as c:
            c.rows("insert into copies (n) select n from t")
            equal(c.rows("select count(*) from copies"), [["60000"]], "an INSERT drops the rows of its first attempt")


@case(needs=())
def idle_timeouts():
    with sql.alone() as service:
        service.create("t")
        for statements, state in (("set idle_session_timeout = 1", "57P05"),
                                  ("begin; insert into t (_key) values ('k'); set idle_in_transaction_session_timeout = 1", "25P03")):  # fmt: skip
            with service.connect() as c:
                c.rows(f"{statements}; select pg_sleep(0.05)")
                answer = c.ask()
                equal((answer.state, answer.error["S"], answer.status), (state, "FATAL", ""), f"the end after {statements}")

        with service.connect(idle_in_transaction_session_timeout="1") as c:
            equal(select.select([c.socket], [], [], 0.1)[0], [], "what comes outside a transaction")
            equal(c.rows("select count(*) from t"), [["0"]], "the rows of the transaction that was ended")


@case(needs=())
def limits_and_refusals():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        for statement in ("copy t to '/tmp/t'", "copy t from 'file'", "copy t to program 'true'", "set role root",
                          "set session authorization root", "insert into pg_class (relname) values ('x')"):  # fmt: skip
            fails(c, statement, "42501")
        check("ottla topic create" in fails(c, "create table u as select 1", "0A000")["H"], "the hint of CREATE TABLE AS")
        check("tombstone" in fails(c, "delete from t", "0A000")["H"], "the hint of DELETE")
        equal(c.ask(parse("execute loop", "loop"), SYNC).state, "26000", "a statement that executes itself")

        def count_up_to_limit(steps, undo):
            answer = c.ask(*steps, SYNC)
            equal(answer.state, "54000", f"too many of {steps[-1]}")
            c.rows(undo)
            return answer.kinds

        c.rows("begin")
        kinds = count_up_to_limit([parse("savepoint s"), *[bind() + execute()] * 10001], "rollback")
        equal(kinds.count("C"), 10000, "savepoints")
        kinds = count_up_to_limit([parse("select 1"), *(bind(portal=f"p{i}") for i in range(101))], "close all")
        equal(kinds.count("2"), 100, "portals")
        kinds = count_up_to_limit([parse("begin", f"s{i}") for i in range(10001)], "deallocate all")
        equal(kinds.count("1"), 10000, "prepared statements")
        fails(c, "; ".join(f"set own.s{i} = '{'x' * 1000}'" for i in range(20)), "54000")

        wide = "select repeat('x', 100000) || n from generate_series(1, 700) n"
        fails(c, f"declare c scroll cursor for {wide}; move all c", "54000")
        equal(c.query("declare c scroll cursor for select 1; move all c; move first c").tags[1:], ["MOVE 1"] * 2, "the next cursor")
        equal(len(c.rows("show all")[0]), 3, "SHOW ALL")


if __name__ == "__main__":
    main()
