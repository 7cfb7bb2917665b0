"""Which keys IcebergSink takes for the same, with upserts."""

import json
import struct
from typing import Any

from lib import lake
from lib.backups import Cluster
from lib.case import case, equal, main
from lib.connect import ConnectNode
from lib.lake_tables import UPSERTS


class Table:
    """The topic `t` and its table. Each value is {"v": TEXT}."""

    def __init__(self, node: ConnectNode, settings: dict[str, str] | None = None) -> None:
        self.node, self.cluster, self.records = node, Cluster(node.bootstrap), 0
        self.cluster.create("t", 1)
        node.create("lake", lake.sink(node, "t", {**UPSERTS, **(settings or {})}))

    def register(self, schema: Any, kind: str = "AVRO", subject: str = "t-key") -> bytes:
        """Returns how its keys begin."""
        self.node.expect(200, "PUT", f"/config/{subject}", {"compatibility": "NONE"})
        body = {"schema": schema if isinstance(schema, str) else json.dumps(schema), "schemaType": kind}
        return struct.pack(">bi", 0, self.node.expect(200, "POST", f"/subjects/{subject}/versions", body)["id"])

    def write(self, *records: tuple[bytes, str | None]) -> None:
        self.cluster.produce("t", *((key, text and json.dumps({"v": text}).encode(), ()) for key, text in records))
        self.records += len(records)

    def rows(self) -> dict[str, bytes]:
        return {row["v"]: row["_kafka_key"] for row in lake.wait_rows(self.node, "t", self.records)}

    def expect(self, *texts: str) -> None:
        equal(sorted(self.rows()), sorted(texts), "the rows")

    def warnings(self) -> str | None:
        return self.node.status("lake")["tasks"][0].get("trace")


def avro(doc: str = "", name: str = "Key", **fields: Any) -> dict[str, Any]:
    return {"type": "record", "name": name, "doc": doc, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def varint(number: int) -> bytes:
    return bytes([2 * number])


def keeps_rows(table: Table, old: list[bytes], new: list[bytes]) -> None:
    """old, new: five keys in two versions. They meet within a commit, between commits, and after a restart, when only the table has the old."""
    table.write(*((key, f"old {number}") for number, key in enumerate(old)), (new[0], "new 0"))
    table.expect("new 0", "old 1", "old 2", "old 3", "old 4")
    table.write((new[1], "new 1"), (new[2], None))
    table.expect("new 0", "new 1", "old 3", "old 4")

    table.node.restart("lake")
    table.write((new[3], "new 3"), (new[4], None), (old[0], "old again"))
    equal(table.rows(), {"old again": old[0], "new 1": new[1], "new 3": new[3]}, "the rows and their stored keys")


@case(seconds=300, needs=())
def an_avro_key_gets_a_comment() -> None:
    with ConnectNode() as node:
        table = Table(node)
        old, new = table.register(avro(id="int")), table.register(avro("The order.", id="int"))
        keeps_rows(table, [old + varint(n) for n in range(5)], [new + varint(n) for n in range(5)])
        equal(table.warnings(), None, "the warnings")


@case(seconds=300, needs=())
def an_avro_key_is_reordered_widened_and_extended() -> None:
    with ConnectNode() as node:
        table = Table(node)
        old, new = table.register(avro(a="int", b="int")), table.register(avro(b="long", a="int", c=["null", "int"]))
        keeps_rows(table, [old + varint(n) + varint(9) for n in range(5)], [new + varint(9) + varint(n) + varint(0) for n in range(5)])


@case(seconds=300, needs=())
def a_subject_has_another_name() -> None:
    with ConnectNode() as node:
        table = Table(node, {"key.converter": "ProtobufConverter"})
        old, new = (table.register(f'syntax = "proto3"; message Key {{ {kind} id = 1; }}', "PROTOBUF", "Key") for kind in ("int32", "int64"))
        data = [b"\0", *(b"\0\x08" + bytes([n]) for n in range(1, 5))]
        keeps_rows(table, [old + each for each in data], [new + each for each in data])
        equal(table.warnings(), None, "the warnings")


@case(seconds=300, needs=())
def json_keys_get_a_new_schema() -> None:
    def enveloped(number: int, scale: int = 2, **schema: Any) -> bytes:
        field = {"type": "bytes", "field": "id", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": str(scale)}}
        return json.dumps({"schema": {"type": "struct", "fields": [field], **schema}, "payload": {"id": f"AA{number}="}}).encode()

    with ConnectNode() as node:
        table = Table(node)
        keeps_rows(table, [enveloped(n) for n in range(5)], [enveloped(n, doc="The order.") for n in range(5)])
        equal(table.warnings(), None, "the warnings")

        table.write((enveloped(9, scale=3), "another scale"))
        node.wait_trace("lake", "other fields or units")


@case(seconds=300, needs=())
def keys_only_look_alike() -> None:
    """Longs may begin like the ids of another topic's schemas, and different bytes may be shown as the same text."""
    with ConnectNode() as node:
        table = Table(node)
        others = [table.register(avro(doc, a="int", b="int", c="int"), subject="other-key") + b"\2\2\2" for doc in ("one", "two")]
        texts = [table.register({"type": "string"}) + varint(1) + byte for byte in (b"\xfe", b"\xff")]
        large = table.register({"type": "string"}) + b"\x80\x80\x70" + b"x" * (896 << 10)  # in base64, more than is read at a time
        keys = [*others, *texts, b'{"schema":"a","payload":1}', b'{"schema":"b","payload":1}', large]

        for round_ in ("first", "second"):
            for number, key in enumerate(keys):
                table.write((key, f"{round_} {number}"))
            table.expect(*(f"{round_} {number}" for number in range(len(keys))))
            node.restart("lake")


if __name__ == "__main__":
    main()
