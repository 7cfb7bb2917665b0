"""JSON that drifts: a value arrives as it was sent, or a warning says which record did not."""

import decimal
import re
import struct
import subprocess

from lib import pgwire, sql
from lib.broker import ottla_binary
from lib.case import case, check, equal, main

from queries import BROKER, WEB
from topics import expect, fields, stored, write, write_many


def warns(connection, statement, rows, *patterns):
    """The statement gives these rows, and exactly one warning for each pattern."""
    answer = connection.query(statement)
    equal((answer.error, answer.rows), ({}, rows), statement)
    messages = [notice["M"] for notice in answer.notices]
    equal(len(messages), len(patterns), f"the number of warnings of {statement}: {messages}")
    for pattern in patterns:
        check(any(re.search(pattern, message) for message in messages), f"{pattern} is not among {messages}")


def topic(service, name, values):
    service.create(name)
    if values:
        write(service, name, values)


@case(needs=())
def odd_values_are_reported():
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"n": "30", "s": 7}, {"n": 9, "s": "a"}, {"n": 200, "s": "b\0"}, {"n": 500, "s": "\ufffd"}, {"n": "n/a"}, {"n": [1]}])
        equal(fields(c, "t"), "n int8, s text", "the columns")
        odd = ('1 record .*"n".*converted.*partition 0 at offset 0$', '2 records .*"n".*NULL.*offset 4$')
        warns(c, "select max(n), sum(n) from t", [["500", "739"]], *odd)
        warns(c, "select max(a.n + b.n) from t a full join t b on a._offset = b._offset", [["1000"]], *odd)
        warns(c, "select min(s) from t", [["7"]], "1 record .*converted to text.*offset 0$", "1 record .*characters.*offset 2$")
        sql.fails(c, "select 1 / (n - 9) from t", "22012")
        warns(c, "select n from t where _offset = 1", [["9"]])
        equal(len(c.extended("select n from t").notices), 2, "the warnings in the extended protocol")

        done = subprocess.run([ottla_binary(), "sql", "-b", service.bootstrap, "select max(n) from t"], capture_output=True, text=True)
        check("500" in done.stdout and re.search("warning: .*2 records.*offset 4", done.stderr), done)

        write(service, "t", [{"n": "0.5"}])
        expect(c, "select sum(n) from t", "739.5")


@case(needs=())
def strings_among_numbers_can_be_found():
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"id": 9}, {"id": 200}, {"id": "a7"}, {"id": 30}, {"id": "007"}])
        for condition in ("id = 'a7'", "id in ('a7', 'b')", "id like 'a%'", "id::text = 'a7'", "upper(id) = 'A7'", "id || '!' = 'a7!'",
                          "id between 'a' and 'b'", "case id when 'a7' then true end",
                          "id = any('{a7}')", "coalesce(id, '') ~ 'a'", "id is not null and id > 'a'", "id in (select 'a7')"):  # fmt: skip
            warns(c, f"select id from t where {condition}", [["a7"]])
        equal(c.extended("select id from t where id = $1", [b"a7"]).rows, [["a7"]], "a parameter")
        expect(c, "select id from t where id = '007'", "007")
        expect(c, "with w as (select * from t) select id, count(id) from w where id = 'a7' group by id", "a7|1")
        expect(c, "select b.id from t a join t b on a.id = b.id where a.id = 'a7'", "a7")

        warns(c, "select max(id), sum(id), max(id::text) from t where id <> 'b'", [["200", "239", "a7"]], "2 records .*NULL")
        expect(c, "select distinct id from t where id <> 'b' order by id", "9", "30", "200", "007", "a7")
        expect(c, "select max(id), max(s) from (select id, id::text s from t) x where id > 5", "200|9")
        equal(fields(c, "t"), "id int8", "the columns")

        topic(service, "numbers", [{"id": 9}])
        expect(c, "select id from t join numbers using (id) where t.id <> 'a7'", "9")
        expect(c, "select id from numbers where id in (select id from t where id <> 'a7')", "9")
        expect(c, "select id from t where id <> 'b' union select id from numbers order by 1", "9", "30", "200", "∅")
        sql.fails(c, "select * from numbers where id = 'a7'", "22P02")


@case(needs=())
def values_that_are_not_json():
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"n": 1}, '\ufeff{"n": 2}', r'{"s": "\" NaN", "n": 4, "x": [-Infinity]}', '{"n": NaN}', None,
                             b"\0\0\0\0\1\2", '{"n": 8'])  # fmt: skip
        warns(c, "select sum(n) from t", [["7"]], '1 record .*"n".*offset 3$', "2 records .*cannot be decoded.*offset 5$")
        warns(c, "select s, x from t where _offset = 2", [['" NaN', '["-Infinity"]']])
        warns(c, "select count(_value) from t", [["6"]])
        expect(c, "select n, _value from t where _offset = 3", '∅|{"n": NaN}')


@case(needs=())
def fields_within_an_envelope():
    decimal = {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}}
    members = {
        "id": ({"type": "int32"}, 7),
        "price": (decimal, "B88="),
        "at": ({"type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}, 1709208000250),
        "fine": ({"type": "int64", "name": "io.debezium.time.NanoTimestamp"}, -499999999),
        "born": ({"type": "int32", "name": "io.debezium.time.Date"}, 19782),
        "after": ({"type": "struct", "fields": [{"field": "costs", "type": "array", "items": decimal}]}, {"costs": ["+x4=", None]}),
        "payload": ({"type": "string"}, "inner"),
    }
    schema = {"type": "struct", "fields": [{"field": name, **kind} for name, (kind, _) in members.items()]}
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"schema": schema, "payload": {name: value for name, (_, value) in members.items()}},
                             '{ "payload" : {"id": 8} , "schema": null }\n'])  # fmt: skip
        expect(c, "select id, price, at, fine, born, after, payload_, payload ->> 'price' from t",
               '7|19.99|2024-02-29T12:00:00.25Z|1969-12-31T23:59:59.500000001|2024-02-29|{"costs": [-12.50, null]}|inner|B88=',
               "8" + "|∅" * 7)  # fmt: skip

        sql.fails(c, "insert into t (id) values (9)", "0A000")
        c.rows("insert into t select * from t; insert into t (schema, payload) select schema, payload from t")
        expect(c, "select sum(id) from t where at > now() - interval '100 years'", "28")

        topic(service, "other", [{"schema": "v1", "payload": {"id": 1}}])
        equal(fields(c, "other"), "schema text, payload jsonb", "the columns of what is no envelope")


@case(needs=())
def declared_columns_convert_or_report():
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [
            {"userId": "30", "price": "1.5", "at": "2026-01-01T10:00:00+02:00", "born": 19782, "list": [1, "2", None], "code": 7},
            {"userId": 1.5, "price": 1.005, "at": 1709208000250, "born": "2024-02-29T10:00", "list": ["x"], "code": "long"},
        ])  # fmt: skip
        c.rows("create table t (userid int, price numeric(5, 2), at timestamp, born date, list int[], code varchar(3))")
        select = "select userid, price, at, born, list, code from t where _offset = "
        warns(c, select + "0", [["30", "1.50", "2026-01-01 08:00:00", "2024-02-29", "{1,2,NULL}", "7"]])
        warns(c, select + "1", [[None, "1.01", "2024-02-29 12:00:00.25", "2024-02-29", None, None]],
              '"userid".*NULL', '"price".*rounded', '"born".*rounded', '"list".*NULL', '"code".*NULL')  # fmt: skip

        c.rows("insert into t (userid, price) values (1.6, 3); insert into t select * from t")
        equal(values_of(service, "t")[2], '{"userId":2,"price":3.00}', "the record follows the declaration")


def values_of(service, name):
    return [value.decode() for _, value, _ in stored(service.bootstrap, name)]


def copy_in(connection, target, text):
    connection.query(f"copy {target} from stdin (format csv)")
    return connection.ask(pgwire.message("d", text.encode()) + pgwire.message("c"))


@case(needs=())
def a_guess_never_changes_what_is_written():
    long, huge = "0.1234567890123456789012", "123456789012345678901234567890"
    with sql.alone() as service, service.connect() as c:
        topic(service, "source", ['{"x": 99999999999999.99}', '{"x": 0.5}'])
        for number, (first, action, wanted) in enumerate((
            (10, "(x) values (19.99)", ["19.99"]),
            (10, f"(x) values ('19.990'), (null), (1), ({huge}), (0.5::float8), ('007')", ["19.990", "null", "1", huge, "0.5", '"007"']),
            (1.5, f"(x) values ({long}), (9007199254740993)", [long, "9007199254740993"]),
            (10, "(x) select x from source", ["99999999999999.99", "0.5"]),
            (10, "select * from source", [" 99999999999999.99", " 0.5"]),
            (10, "(x) select '1.25'", ["1.25"]),
            (10, "(x) select 'NaN'::float8", ['"NaN"']),
            (None, "(x) values (5), (true), ('a')", ["5", "true", '"a"']),
            ("a", f"(x) values (jsonb '[{long}]')", [f"[{long}]"]),
            ("a", "(x) values (timestamptz '2026-01-01 10:00+01')", ['"2026-01-01T09:00:00Z"']),
            ([1], "(x) values (array[1.50])", ["[1.50]"]),
            (10, lambda t: copy_in(c, f"{t} (x)", f"19.99\n{huge}\n007\n.5\n"), ["19.99", huge, '"007"', "0.5"]),
            (10, lambda t: c.extended(f"insert into {t} values ($1), ($2)", [long.encode(), str(decimal.Decimal(19.99)).encode()]), [long, "19.99"]),
        )):  # fmt: skip
            name = f"t{number}"
            topic(service, name, [{"x": first}])
            answer = action(name) if callable(action) else c.query(f"insert into {name} {action}")
            equal((answer.error, values_of(service, name)[1:]), ({}, [f'{{"x":{text}}}' for text in wanted]), f"{name}: {action}")

        topic(service, "t", [{"x": 10}])
        sql.fails(c, "insert into t values ('ten')", "22P02")
        sql.fails(c, "insert into t values (true)", "42804")
        sql.fails(c, """insert into t (x, _value) values (19.99, '{"x": 20}')""", "22000")
        equal(copy_in(c, "t (x)", "ten\n").state, "22P02", "COPY of a word")
        c.rows("begin; insert into t values (0.5)")
        equal(fields(c, "t"), "x float8", "the column within the transaction")
        c.rows("rollback")
        equal(fields(c, "t"), "x int8", "the column after the rollback")


@case(needs=())
def parameters_without_a_type():
    int8, float8, numeric = 20, 701, 1700
    insert = "insert into t (n, x) values ($1, $2)"
    fixed_width = [struct.pack(">q", 5), struct.pack(">d", 3)]
    numerics = [struct.pack(">6h", 2, 0, 0, 2, 19, 9900), struct.pack(">4h", 0, 0, 0, 2)]
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"n": 1, "x": 0.5}])
        for name, described, values, is_binary, wanted in (
            ("", None, fixed_width, True, '{"n":5,"x":3.0}'),
            ("s0", [int8, float8], fixed_width, True, '{"n":5,"x":3.0}'),
            ("s1", [int8, float8], [b"19.99", b"99999999999999.99"], False, '{"n":19.99,"x":99999999999999.99}'),
            ("stmtcache_1", [numeric, numeric], numerics, True, '{"n":19.99,"x":0.00}'),
            ("", [numeric, numeric], numerics, True, '{"n":19.99,"x":0.00}'),
        ):
            c.rows("begin")
            c.ask(pgwire.parse(insert, name), pgwire.SYNC)
            if described:
                equal(c.ask(pgwire.describe("S", name), pgwire.SYNC).parameters, described, f"the types of {name!r}")
            equal(c.ask(pgwire.bind(values, name, formats=[is_binary]), pgwire.execute(), pgwire.SYNC).error, {}, f"running {name!r}")
            expect(c, "select _value from t where n > 1", wanted)
            c.rows("rollback")

        equal(c.extended("insert into t (n) select $1 where not exists (select from t where n = $1)", [b"2"]).error, {}, "two uses")
        c.rows(f"prepare put as {insert}; execute put(19.99, 1.5)")
        expect(c, "select n from t", "1", "2", "19.99")


@case(needs=())
def copy_into_a_new_topic():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        check("line 1," in copy_in(c, "t (a, _partition)", "1,x\n2,0\n").error["D"], "the error names the line")
        equal(copy_in(c, "t (_key, zip, amount, ok, quoted, code)", '1,123,19.99,true,"1",12E3\n2,007,,false,"2",5\n').error, {}, "COPY")
        equal(values_of(service, "t"), ['{"zip":"123","amount":19.99,"ok":true,"quoted":"1","code":"12E3"}',
                                        '{"zip":"007","amount":null,"ok":false,"quoted":"2","code":"5"}'], "the records")  # fmt: skip


@case(needs=(), seconds=180)
def an_answer_does_not_depend_on_the_sample():
    with sql.alone(*WEB, **BROKER) as service:
        topic(service, "orders", [{"id": 1}, {"id": 2}])
        service.create("t")
        write_many(service, "t", {"price": 5, "n": 5}, 10000)
        write(service, "t", [{"price": 0.5, "id": 2}])
        write_many(service, "t", {"price": 5}, 60000)
        for statement, wanted in (
            ("select price / 2 from t where _offset = 0", "2.5"),
            ("with a as (select max(price + 0) p from t where _offset = 0) select (select p from a) / 2", "2.5"),
            ("select n / 2 from t where _offset = 0", "2"),
            ("select id from orders where id in (select id from t)", "2"),
            ("with a as (table t) select id from orders where id in (select id from a)", "2"),
        ):
            with service.connect() as c:
                warns(c, statement, [[wanted]])

        service.create("halves")
        with service.connect() as c:
            warns(c, "create continuous query q as insert into halves select price / 2 as p, n / 2 as n from t", [], '"n".*future records')
            c.rows("drop continuous query q")

        write_many(service, "t", {}, 1_100_000)
        with service.connect() as c:
            warns(c, "select price / 2 from t where _offset = 0", [["2"]], '"price".*divided as an integer')
            warns(c, "select div(price, 2), count(price) / 1 from t where _offset = 0 group by 1", [["2", "1"]])
            warns(c, "select max(n / 2) from t", [["2"]])
            warns(c, "select count(*) from orders where id in (select id from t where _offset = 0)", [["2"]], '"id".*outer query')


@case(needs=())
def times_in_text():
    times = ["2026-01-01T09:59:59Z", "2026-01-01T10:00:00Z", "2026-01-01T12:30:00.5+02:00", "2026-01-01 11:00:00", "2026-01-02"]
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"at": at, "deep": {"at": at}, "zone": "Asia/Tokyo"} for at in times])
        equal(fields(c, "t"), "at text, deep jsonb, zone text", "the columns")
        between = "between '2026-01-01 10:00' and '2026-01-01 11:00'"
        offsets = "select string_agg(_offset::text, '' order by _offset) from (select * from t) s where "
        for condition, wanted in (
            (f"at {between}", "123"), (f"deep ->> 'at' {between}", "123"), (f"coalesce(at, '') not {between}", "04"),
            ("'2026-01-01 10:00' = at", "1"), ("at in ('2026-01-01 10:00', '2026-01-02', 'x', 'y')", "14"),
            ("at is not distinct from '2026-01-01 10:00'", "1"), ("at < timestamp '2026-01-01 10:45'", "012"),
            ("at >= date '2026-01-02'", "4"), ("at > (select at from t where _offset = 2)", "34"),
            ("at + interval '1 hour' = '2026-01-01 11:00'", "1"), ("extract(hour from at) = 10", "12"),
            ("nullif(at, '2026-01-01 10:00') is null", "1"),
            ("at = any (array['2026-01-01 10:00', '2026-01-02T00:00Z', 'x'])", "14"), ("at <> all ('{2026-01-01 10:00,x}')", "0234"),
            ("(at = any ('{2026-01-01 10:00,NULL}')) is null", "0234"), ("at > any ('{2026-01-01 10:45}')", "34"),
            ("at = any (array[timestamptz '2026-01-01 10:00'])", "1"), (f"at = any ('{{{'x,' * 5000}2026-01-01 10:00}}')", "1"),
            ("at like '%Z'", "01"), ("left(at, 13) = '2026-01-01T12'", "2"), ("at < '2026-01-01 23:00'::text", "3"),
        ):  # fmt: skip
            expect(c, offsets + condition, wanted)
        equal(c.extended(offsets + "at between $1 and $2", [b"2026-01-01 10:00", b"2026-01-01 11:00"]).rows, [["123"]], "with parameters")
        for condition, wanted in ("at = any ($1)", "1"), ("at <> all ($1::varchar[])", "0234"):
            equal(c.extended(offsets + condition, [b"{2026-01-01 10:00,x}"]).rows, [[wanted]], condition)
        expect(c, "select date_trunc('hour', at), count(*) from t group by 1 having count(*) > 1", "2026-01-01 10:00:00+00|2")
        expect(c, "select max(at) - min(at) from t where _offset < 2", "00:00:01")
        expect(c, "select at at time zone zone, to_char(at, 'HH24:MI'), coalesce(at, now()) from t where _offset = 2",
               "2026-01-01 19:30:00.5|10:30|2026-01-01 10:30:00.5+00")  # fmt: skip
        sql.fails(c, "select date_trunc('hour', '2026-01-01'::text)", "42883")

        write(service, "t", [{"at": "unknown"}])
        expect(c, f"{offsets} at {between}", "123")
        sql.fails(c, "select date_trunc('hour', at) from t", "22007")


@case(needs=())
def different_times_stay_different():
    second = "2026-01-01T10:00:00"
    times = ["1969-12-31T23:59:59Z", f"{second}.123456788Z", f"{second}.123456789Z", f"{second}.123457Z", "2026-01-02 Friday"]
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"at": at} for at in times])
        expect(c, "select _offset from t where at = '2026-01-01 11:00:00.1234567890+01'", "2")
        expect(c, f"select _offset from t where at > '{times[1]}'", "2", "3", "4")
        expect(c, f"select _offset from t where at < '{times[3]}'", "0", "1", "2")
        expect(c, "select count(*) from t where at = '2026-01-02'", "0")


@case(needs=())
def joins_and_lists_of_times():
    ranks = {"": 0, "2026-01-01T22:59:59Z": 1, "2026-01-02": 2, "2026-01-01T23:00:00Z": 2, "2026-01-02 00:00:00.000000001": 3,
             "2026-01-02T09:00:00+09:00": 4, "2026-01-02 02:00": 5, "2026-02": 6, "9999-12-31T23:59:59Z": 7, "never": 8}  # fmt: skip
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"at": at, "n": n} for at, n in ranks.items()])
        c.rows("set time zone 'Europe/Oslo'")
        expect(c, "select count(*) from t a, t b where (a.at < b.at) is distinct from (a.n < b.n)", "0")
        expect(c, "select n from t where at in ('2026-01-02', '2026-01-02 01:00', '2026-13-01')", "2", "2", "4")
        expect(c, "select count(*) from t where at not in ('2026-01-02', '2026-13-01')", "8")
        equal(c.extended("select n from t where at in ($1, $2, $3)", [b"2026-01-02 01:00", b"never", None]).rows, [["4"], ["8"]], "parameters")

        # Comparing these pair by pair would take hours.
        service.create("many")
        write_many(service, "many", {"at": "2026-01-01T10:00:00Z"}, 200_000)
        write(service, "many", [{"at": "2026-01-01 11:30"}])
        expect(c, "select count(*) from many a join many b on a.at < b.at", "200000")
        for computed in ("to_char(b.at::timestamptz, 'YYYY-MM-DD HH24:MI')", "left(b.at, 30)"):
            expect(c, f"select count(*) from many a join many b on a.at < {computed}", "200000")
        expect(c, "select at > left(at, 13) from many where _offset = 0", "t")


@case(needs=())
def rounding_json_numbers():
    with sql.alone() as service, service.connect() as c:
        topic(service, "t", [{"x": 1}, {"x": 2.5}, {"x": 2.675}])
        expect(c, "select round(avg(x), 2), round(max(x), 2), trunc(sum(x) / count(*), 1), max(x % 2) from t", "2.06|2.68|2.0|1")
        expect(c, "select round(a, 1) from (select avg(x) over () a from t) s limit 1", "2.1")
        sql.fails(c, "select round(pi(), 2)", "42883")

        topic(service, "large", [{"x": 1700000000.123456}, {"x": 1234567890123457}])
        expect(c, "select round(x, 6), x % 2 from large", "1700000000.123456|0.123456", "1234567890123457.000000|1")


if __name__ == "__main__":
    main()
