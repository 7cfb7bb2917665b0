"""`_key = …` among keys whose schema ids are neither in the topic's subject nor in the session's sample."""

from lib import sql
from lib.case import case, check, equal, main
from lib.records import sized, varint
from lib.subjects import Registry
from lib.validation import framed

from topics import expect, lines, write, write_many

ROW = '{"type": "record", "name": "R", "fields": [{"name": "n", "type": "int"}]}'


@case(needs=())
def ids_outside_the_sample():
    with sql.alone() as service:
        registry = Registry(service.address)
        service.create("t")
        registry.register("t-key", '"string"')
        string = registry.register("other-key", '{"type": "string", "avro.java.string": "String"}')
        number = registry.register("numbers-key", '"int"')
        row = registry.register("t-value", ROW)
        value = framed(row, varint(1))
        write_many(service, "t", value, 130_000)
        write(service, "t", [(framed(string, sized(b"a")), value), (framed(number, varint(8)), value)])
        write_many(service, "t", value, 200_000)

        with service.connect() as c:
            for table in ("t", "latest.t"):
                answer = c.query(f"select _offset from {table} where _key = 'a'")
                equal((answer.rows, answer.notices), ([["130000"]], []), f"a string of another subject in {table}")
            plan = lines(c, "explain select n from t where _key = 'a'")
            check(any("key index" in line for line in plan), f"the key index is not used: {plan}")

            notices = c.query("select _offset from t where _key = '8'").notices
            check("finds only keys that are Avro strings" in str(notices), f"the warnings of a key that may be an int: {notices}")
            expect(c, "select _offset from t where concat(_key) = '8'", "130001")

            c.rows("begin; declare c cursor for subscribe with (start = 'earliest') select _offset from t where _key in ('a', '8')")
            expect(c, "fetch all from c", "130000", "130001")


if __name__ == "__main__":
    main()
