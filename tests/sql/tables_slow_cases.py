"""Tables at their edges: keys that change partitions, more keys than memory, long names, and a remote store that is down."""

import os
import pathlib
import re
import threading

from lib import pgwire, records, s3, sql, tiering
from lib.case import case, check, equal, main, wait_for

from queries import BROKER, WEB, descendants_of, now, wait_for_rows
from topics import expect, fields, stored, write

MIB = 1 << 20


@case(needs=())
def keys_that_change_partitions():
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create("t", partitions_count=2)
        service.create("asks")
        service.create("o")
        write(service, "t", [(key, {"n": 1}) for key in ["kept"] * 9 + ["moved", "deleted", "back"]], now=2000)
        write(service, "t", [("moved", {"n": 2}), ("deleted", None), ("back", {"n": 2})], partition=1, now=3000)
        write(service, "t", [("kept", {"n": 3})], now=1000)  # within a partition, the time does not count
        c.rows("create continuous query q as insert into o select _key, n from asks join latest.t using (_key)")

        def expect_everywhere(*wanted):
            expect(c, "select _key, n from latest.t order by 1", *wanted)
            expect(c, "select _key, n from latest.t where _key in ('back', 'deleted', 'kept', 'moved') order by 1", *wanted)
            before = int(c.rows("select count(*) from o")[0][0])
            write(service, "asks", [(key, {}) for key in ("back", "deleted", "kept", "moved")])
            wait_for_rows(c, "o", before + len(wanted))
            expect(c, f"select _key, n from o order by _offset offset {before}", *wanted)

        expect_everywhere("back|2", "kept|3", "moved|2")
        write(service, "t", [("back", {"n": 4})], partition=1, now=500)  # so the other partition's record is the newest again
        write(service, "t", [("deleted", {"n": 5}), ("moved", None)], now=4000)
        expect_everywhere("back|1", "deleted|5", "kept|3")


def peak_memory(service):
    texts = (pathlib.Path(f"/proc/{pid}/status").read_text(encoding="ascii") for pid in descendants_of(service.process.pid))
    return max(int(re.search(r"VmHWM:\s*(\d+)", text)[1]) for text in texts) * 1024


@case(needs=(), seconds=240)
def more_keys_than_memory():
    limit, count = 64 * MIB, 150_000
    with sql.alone(**BROKER) as writer, sql.Sql(writer.bootstrap, "-X", f"ottla.sql.memory.bytes={limit}", "-X", "ottla.sql.threads=2") as service:
        writer.create("t", partitions_count=3)
        with writer.connect() as c:
            c.rows(f"insert into t (_key, n) select lpad(i::text, 1000), i from generate_series(1, {count}) i")
            c.rows("insert into t (_key) select lpad(i::text, 1000) from generate_series(1, 1000) i")

        with service.connect() as c:
            expect(c, "select count(n) from t", str(count))
            before = peak_memory(service)
            c.rows("begin; insert into t (_key) select lpad(i::text, 1000) from generate_series(1001, 1100) i")
            expect(c, "select count(*), sum(n) from latest.t", f"{count - 1100}|{sum(range(1101, count + 1))}")
            grown = peak_memory(service) - before
            check(grown < limit, f"the table has taken {grown // MIB} MiB")


@case(needs=())
def long_names():
    name = "n" * 63
    dlq, longest = f"{name}.dlq", "n" * 249
    with sql.alone(*WEB, **BROKER) as service, service.connect() as c:
        service.create(dlq)
        sql.fails(c, f"insert into {name} (a) values (0)", "42P01")
        service.create(name)
        service.create(longest)
        for missing in (f'"{name}.other"', f'"{name}é"', f'"{name}"""'):
            sql.fails(c, f"insert into {missing} (a) values (0)", "42P01")
        sql.fails(c, f'table U&"{name}\\002edlq"', "42622")

        c.rows(f"""insert into /* "{name}" */ public . "{dlq}" (_key, a) values ('k', -1)""")
        c.rows(f"""create continuous query q with (start = 'earliest') as insert into {longest.upper()} select a as b from"{dlq}" """)
        wait_for_rows(c, longest, 1)
        equal(stored(service.bootstrap, name), [], "the records of the topic with the short name")
        expect(c, f'select "{dlq}".a, public.{longest}.b from latest."{dlq}", {longest}', "-1|-1")
        expect(c, f"with {name}x as (select 1 as {name}y) select {name}z from {name}x", "1")  # a column's name is cut, as in PostgreSQL
        equal(c.query(f'copy "{dlq}" (a) to stdout').tags, ["COPY 1"], "the tag of COPY")

        first_column = "select column_name from information_schema.columns where table_schema = 'public' and ordinal_position = 1 and table_name"
        expect(c, f"{first_column} = '{dlq}'", "a")
        answer = c.ask(pgwire.parse(f"{first_column} = $1"), pgwire.bind([longest.encode()]), pgwire.execute(), pgwire.SYNC)
        equal(answer.rows, [["b"]], "the column of a topic that a parameter names")
        expect(c, f"""select relname from pg_class where oid = '"{dlq}"'::regclass""", dlq)


@case(needs=(), seconds=300)
def a_remote_store_that_is_down():
    back = threading.Event()
    with s3.S3Mock() as mock:
        os.environ.update(mock.env)
        with tiering.tiered(url=f"s3://{s3.BUCKET}/tier", ottla_remote_storage_s3_endpoint=mock.url) as nodes, sql.Sql(nodes[1].bootstrap) as service:
            partition = tiering.Partition(nodes)
            for _ in range(2):
                partition.produce(records.batch([b'{"old": "%s"}' % (b"x" * 900)], now=1000))
            partition.produce(records.batch([b'{"n": 7}'], now=now()))
            partition.wait_until(localStartOffset=2)

            try:
                for mock.outage in (lambda _: s3.error(403, "AccessDenied"), lambda work: back.wait() and work()):
                    with service.connect() as c:
                        expect(c, "select table_name from information_schema.columns where table_schema = 'public' and column_name = 'n'", "t")
                        for newest in ("where _offset >= 2", "where _timestamp > now() - interval '1 hour'"):
                            answer = c.query(f"select n from t {newest}")
                            equal(answer.rows, [["7"]], f"the rows {newest} ({answer.error})")
                            check("remote store" in str(answer.notices), f"no warning about the columns: {answer.notices}")
                with service.connect() as c:
                    check("before offset 2 only in the remote store" in sql.fails(c, "select sum(n) from t", "58030")["D"], "the cause")
                    mock.outage = None
                    back.set()
                    wait_for(lambda: "old" in fields(c, "t"), "the columns of the remote records", seconds=90, pause=1)
            finally:
                back.set()


if __name__ == "__main__":
    main()
