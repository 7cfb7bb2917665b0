"""INSERT into topics of plain JSON: the records that it makes, and that a transaction stores all of them or none."""

import json

from lib import records, sql
from lib.case import case, check, equal, main, wait_for

from topics import TRANSACTIONAL, Transaction, expect, fields, log_of, stored, write

FEW_PARTITIONS = {"transaction.state.log.num.partitions": 1}


def are_transactional(service, topic, partition=0):
    return [bool(head["attributes"] & TRANSACTIONAL) for head, _ in records.headers_of(log_of(service.bootstrap, topic, partition))]


@case(needs=())
def records_of_rows():
    with sql.alone(**FEW_PARTITIONS) as service, service.connect() as c:
        service.create("t")
        write(service, "t", [{"id": 1, "price": 1.5, "name": "a", "ok": True, "tags": [], "_key": 0}])
        c.rows("set extra_float_digits = -5")
        c.rows("""insert into t values (2, 3, e'"é\\n', false, '{"b": [1]}', 9);
                  insert into t (name, _key, price, _headers, _timestamp) values (null, 'k', 1 / 3.0::float8, '{"a": "b", "n": null}', '2024-01-01Z');
                  insert into t (_key, _value) values ('\\x00ff', 'not JSON'), ('', '\\xff');
                  insert into t (_key) values ('k');
                  insert into t (_key, id, _value) values ('k', null, null)""")  # fmt: skip
        equal(stored(service.bootstrap, "t")[1:], [
            (None, '{"id":2,"price":3,"name":"\\"é\\n","ok":false,"tags":{"b": [1]},"_key":9}'.encode(), []),
            (b"k", b'{"price":0.3333333333333333,"name":null}', [("a", b"b"), ("n", None)]),
            (b"\0\xff", b"not JSON", []), (b"", b"\xff", []), (b"k", None, []), (b"k", None, []),
        ], "the records")  # fmt: skip
        equal(are_transactional(service, "t"), [False, False], "the batches")
        expect(c, "select _timestamp from t where _offset = 2", "2024-01-01 00:00:00+00")

        for columns, values, state in (
            ("price", "'NaN'", "22003"), ("_offset", "5", "428C9"), ("_partition", "1", "22003"), ("_partition", "-1", "22003"),
            ("_headers", "'[]'", "22023"), ("_headers", """'{"a": 1}'""", "22023"), ("_timestamp", "'infinity'", "22008"),
            ("_timestamp", "'1969-01-01'", "22008"), ("id, _value", """1, '{"id": 2}'""", "22000"), ("unknown", "1", "42703"),
            ("id, name, _value", """1, null, '{"id": 1, "name": "a"}'""", "22000"), ("name, _value", """null, '{"name": "a"}'""", "22000"),
            ("_value", "repeat('x', 2000000)", "54000"),
        ):  # fmt: skip
            sql.fails(c, f"insert into t ({columns}) values ({values})", state)

        c.rows("insert into t select * from t")
        everything = stored(service.bootstrap, "t")
        equal(everything[7:], everything[:7], "a copy of all columns")
        expect(c, "select count(*) from t a join t b on b._offset = a._offset + 7 and b._timestamp = a._timestamp", "7")

        c.rows("insert into t (_key, id) values ('k', default)")
        equal(stored(service.bootstrap, "t")[-1], (b"k", b"{}", []), "a row with DEFAULT")


@case(needs=())
def first_rows_of_a_topic():
    with sql.alone() as service, service.connect() as c:
        service.create("t")
        c.rows("""begin; insert into t (_value) values ('{"phantom": 1}')""")
        expect(c, "select phantom from t", "1")
        c.rows("rollback")
        equal(fields(c, "t"), "", "the columns after the rollback")

        c.rows("insert into t (id, name, price, list, at) values (1, 'a', 1.50, array[1, null], timestamptz '2024-02-29 12:00+01')")
        wanted = {"id": 1, "name": "a", "price": 1.5, "list": [1, None], "at": "2024-02-29T11:00:00Z"}
        equal(json.loads(stored(service.bootstrap, "t")[0][1]), wanted, "the value")
        equal(fields(c, "t"), "id int8, name text, price float8, list jsonb, at text", "the columns")


@case(needs=())
def partitions():
    with sql.alone(**FEW_PARTITIONS) as service, service.connect() as c:
        service.create("t", partitions_count=7)
        # Java's Utils.murmur2 gives -973932308, -790332482 and 479470107 for these.
        c.rows("insert into t (_key, _value) values ('21', 'a'), ('foobar', 'a'), ('abc', 'a')")
        wanted = [f"{key}|{(hashed & 0x7FFFFFFF) % 7}" for key, hashed in (("21", -973932308), ("abc", 479470107), ("foobar", -790332482))]
        expect(c, "select _key, _partition from t order by 1", *wanted)

        c.rows("insert into t (_key, _value, _partition) values ('abc', 'given', 6)")
        c.rows("insert into t (_value) select 'no key' from generate_series(1, 100)")
        expect(c, "select _partition from t where _value = 'given'", "6")
        expect(c, "select count(*), count(distinct _partition) from t where _key is null", "100|1")

        # Each statement sees the one before, although a transaction's markers are written after its commit.
        for i in range(1, 11):
            c.rows("insert into t (_value, _partition) select 'again', p from generate_series(0, 6) p")
            expect(c, "select count(*) from t where _value = 'again'", str(7 * i))


@case(needs=())
def a_transaction_sees_its_rows():
    with sql.alone(**FEW_PARTITIONS) as service, service.connect() as c, service.connect() as other:
        service.create("t")
        write(service, "t", [("a", {"n": 1}), ("b", {"n": 2}), ("c", {"n": 3})])
        c.rows("begin; insert into t (_key, n) values ('a', 4), ('d', 5), ('d', 6); insert into t (_key) values ('b')")
        expect(c, "select n, _offset from t where _key in ('a', 'd')", "1|0", "4|∅", "5|∅", "6|∅")
        expect(c, "select _key, n from latest.t order by 1", "a|4", "c|3", "d|6")
        expect(c, "select n from latest.t where _key = 'b'")
        expect(other, "select count(*) from t", "3")

        c.rows("savepoint s; declare before cursor for select count(*) from t; insert into t (n) select n from t")
        expect(c, "fetch all from before", "7")
        expect(c, "select count(*) from t", "14")
        c.rows("rollback to s; insert into t (n) values (7); commit")
        expect(other, "select n, _offset from t where _offset >= 3", "4|3", "5|4", "6|5", "∅|6", "7|7")

        c.rows("begin; insert into t (n) values (8); rollback")
        equal(len(stored(service.bootstrap, "t")), 8, "the records after a rollback")

        c.rows("""begin; insert into t (_value) values ('{"kept": 1}'); savepoint s;
                  insert into t (_value) values ('{"n": "x", "undone": 1}'); rollback to s""")  # fmt: skip
        equal(fields(c, "t"), "n int8, kept int8", "the columns after a rollback to a savepoint")
        c.rows("commit")
        equal(fields(c, "t"), "n int8, kept int8", "the columns after the commit")


@case(needs=())
def rows_behind_an_open_transaction():
    with sql.alone(**FEW_PARTITIONS) as service, service.connect() as c:
        service.create("t")
        write(service, "t", [{"n": 1}])
        other = Transaction(service.bootstrap, "a", "t", [{"n": 2}])
        answer = c.query("insert into t (n) values (3)")
        equal((answer.error, [notice["C"] for notice in answer.notices]), ({}, ["01000"]), "the error and the notices")
        check('partition 0 of topic "t"' in answer.notices[0]["M"], answer.notices)

        other.end(True)
        wait_for(lambda: c.rows("select count(*) from t") == [["3"]], "the rows")
        equal(c.query("insert into t (n) values (4)").notices, [], "the notices of the next commit")


@case(needs=())
def all_or_nothing():
    with sql.alone(**FEW_PARTITIONS) as service, service.connect() as c:
        service.create("a")
        service.create("keyed", configs=[{"name": "cleanup.policy", "value": "compact"}])
        service.create("small", configs=[{"name": "max.message.bytes", "value": "1000"}])

        # The broker rejects the record without a key: first within one batch, then after another topic has taken its rows.
        sql.fails(c, "insert into keyed (_key, _value) values ('k', 'v'), (null, 'v'), ('l', 'v')", "23514")
        equal(stored(service.bootstrap, "keyed"), [], "the records of a rejected batch")
        sql.fails(c, "insert into a (_value) values ('lost'); insert into keyed (_value) values ('v')", "23514")
        equal(len(stored(service.bootstrap, "a")), 1, "the aborted records")

        # Rows that do not fit one batch of the topic take a transaction.
        sql.fails(c, "insert into small (_value) values ('v'), (repeat('x', 2000))", "54000")
        c.rows("insert into small (_value) select repeat('x', 100) from generate_series(1, 50); insert into a (_value) values ('kept')")
        c.rows("insert into small (_value) select repeat('y', 100) from generate_series(1, 50)")
        expect(c, "select (select count(*) from small), _value from a", "100|kept")
        check(all(are_transactional(service, "small")), "a batch of small is in no transaction")

        sql.fails(c, "insert into __transaction_state (_key) values ('k')", "42501")
        sql.fails(c, "insert into a (_value) select repeat('x', 500000) from generate_series(1, 600)", "54000")
        expect(c, "select count(*) from a", "1")


if __name__ == "__main__":
    main()
