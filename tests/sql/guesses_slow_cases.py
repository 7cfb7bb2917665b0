"""JSON that drifts: a value arrives as it was sent, or a warning says which record did not."""

import re
import subprocess

from lib import sql
from lib.broker import ottla_binary
from lib.case import case, check, equal, main

from topics import expect, fields, write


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

        topic(service, "other", [{"schema": "v1", "payload": {"id": 1}}])
        equal(fields(c, "other"), "schema text, payload jsonb", "the columns of what is no envelope")


if __name__ == "__main__":
    main()
