"""The same rows as topics and as PostgreSQL's tables: orders, customers, latest.customers and "Odd-Names". They are made up."""

import dataclasses
import datetime
import json

BEGIN_MS = 1711800000000  # 2024-03-30 12:00 UTC; in the next night, Europe changes to summer time
PRODUCTS = ["tea", "coffee", "Cocoa", "crème brûlée", "100% juice", "o'clock"]
COUNTRIES = ["NO", "DE", "BR", "JP", "US"]
OWN_COLUMNS = "_partition int4, _offset int8, _timestamp timestamptz, _key text, _value text, _headers jsonb"


@dataclasses.dataclass
class Record:
    partition: int
    time_ms: int
    key: str | None
    value: dict | str | None
    headers: dict = dataclasses.field(default_factory=dict)

    @property
    def text(self):
        return json.dumps(self.value, ensure_ascii=False) if isinstance(self.value, dict) else self.value


def order(i):
    """Amounts are quarters, so that a sum does not depend on its order."""
    placed = datetime.datetime.fromtimestamp(BEGIN_MS // 1000 - i * 86413, datetime.timezone.utc)
    value = {"id": i, "customer": i * 7 % 23, "product": PRODUCTS[i * 5 % 6], "country": COUNTRIES[i * 3 % 5],
             "amount": (i * 37 % 401 - 20) / 4, "quantity": i * 11 % 7, "paid": i % 3 != 0, "placed": placed.isoformat(),
             "tags": ["gift", "fast", "new"][: i % 4], "address": {"city": f"city {i % 4}", "zip": 1000 + i % 9, "geo": [i / 2, -1]}}  # fmt: skip
    if i % 13 == 12:
        del value["country"]
    if i % 17 == 16:
        value["amount"] = value["address"] = None
    return value


def orders():
    for i in range(120):
        late_ms = 3 * 3600_000 if i % 19 == 18 else 0
        value = {50: None, 70: "not JSON", 90: "[1, 2]"}.get(i, order(i))
        key = None if i % 29 == 28 else f"c{i * 7 % 23}"
        yield Record(i * 7 % 23 % 3, BEGIN_MS + i * 761_250 - late_ms, key, value, {"source": "web"} if i % 2 else {})


def customers():
    """Later records change or delete earlier ones. 20 to 22 have orders, but no record."""
    for i in range(32):
        n = i * 3 % 20
        value = {"id": n, "name": f"customer {n}", "level": i // 10, "country": COUNTRIES[n % 5]}
        yield Record(n % 2, BEGIN_MS + i * 60_000, f"c{n}", None if i in (25, 30) else value)


def odd_names():
    for i in range(3):
        yield Record(0, BEGIN_MS + i, None, {"id": i, "ID": f"upper {i}", "with space": i % 2 == 0, 'a"b': i / 2 + 0.25, "select": "x"})


# For each topic: its fields with their types, and its records.
TOPICS = {
    "orders": ({"id": "int8", "customer": "int8", "product": "text", "country": "text", "amount": "float8", "quantity": "int8",
                "paid": "bool", "placed": "text", "tags": "jsonb", "address": "jsonb"}, list(orders())),
    "customers": ({"id": "int8", "name": "text", "level": "int8", "country": "text"}, list(customers())),
    "Odd-Names": ({"id": "int8", "ID": "text", "with space": "bool", 'a"b': "float8", "select": "text"}, list(odd_names())),
}  # fmt: skip


def produce(service):
    for topic, (_, records) in TOPICS.items():
        service.create(topic, partitions_count=max(r.partition for r in records) + 1)
        for r in records:
            key, value = (None if text is None else text.encode() for text in (r.key, r.text))
            headers = [(name, text.encode()) for name, text in r.headers.items()]
            service.append(topic, r.partition, [(key, value, headers)], r.time_ms)


def quoted(text, quote):
    return "null" if text is None else quote + str(text).replace(quote, quote * 2) + quote


def row_of(record, fields, offset):
    members = record.value if isinstance(record.value, dict) else {}
    values = [json.dumps(v) if isinstance(v, (dict, list)) else v for v in map(members.get, fields)]
    time = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc) + datetime.timedelta(milliseconds=record.time_ms)
    values += [record.partition, offset, time.isoformat(), record.key, record.text, json.dumps(record.headers)]
    return ", ".join(quoted(value, "'") for value in values)


def load(connection):
    """Into PostgreSQL."""
    connection.rows("create schema latest")
    for topic, (fields, records) in TOPICS.items():
        table = quoted(topic, '"')
        columns = ", ".join(quoted(name, '"') + " " + kind for name, kind in fields.items())
        connection.rows(f"create table {table} ({columns}, {OWN_COLUMNS})")
        for i, record in enumerate(records):
            offset = sum(earlier.partition == record.partition for earlier in records[:i])
            connection.rows(f"insert into {table} values ({row_of(record, fields, offset)})")

        newest = f"select distinct on (_key) * from {table} where _key is not null order by _key, _offset desc"
        connection.rows(f"create table latest.{table} as select * from ({newest}) newest where _value is not null")
