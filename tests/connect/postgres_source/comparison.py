"""The comparison with Debezium: the connectors, their records in a form that is the same in each run, and each difference that
is intended."""

import copy
import hashlib
import json
import os

from lib.case import check, equal, wait_for
from lib.connect import TIMEOUT
from lib.postgres import VERSION
from postgres_source.tools import HERE, config_of, values_of, wait_streaming

RECORDED = os.path.join(HERE, "debezium.jsonl")
WITH_SCHEMAS = {"key.converter.schemas.enable": "true", "value.converter.schemas.enable": "true",
                "value.converter.replace.null.with.default": "false"}  # fmt: skip
CONNECTORS = {
    "plain": {},
    "strings": {"decimal.handling.mode": "string", "interval.handling.mode": "string", "binary.handling.mode": "hex",
                "time.precision.mode": "connect", "hstore.handling.mode": "map", "extended.headers.enabled": "false",
                "table.include.list": "public.(numbers|times|bytes|texts|arrays|required|large|zz_end)"},
    "doubles": {"decimal.handling.mode": "double", "binary.handling.mode": "base64", "time.precision.mode": "adaptive_time_microseconds",
                "unavailable.value.placeholder": "gone", "table.include.list": "public.(numbers|times|bytes|required|large|zz_end)"},
    "shaped": {"snapshot.mode": "no_data", "skipped.operations": "none", "tombstones.on.delete": "false",
               "provide.transaction.metadata": "true", "publish.via.partition.root": "true", "skip.messages.without.change": "true",
               "message.key.columns": "public.keyless:v,a;public.defaults:n", "column.exclude.list": "public.whole.secret",
               "table.exclude.list": "public.(numbers|times|bytes|texts|arrays|others|required|large.*|changing)",
               "schema.name.adjustment.mode": "avro", "field.name.adjustment.mode": "avro"},
    "filtered": {"publication.autocreate.mode": "filtered", "skipped.operations": "u,t", "include.unknown.datatypes": "true",
                 "table.include.list": "public.two_keys,PUBLIC.WHOLE,public.zz_end,public.others", "binary.handling.mode": "base64-url-safe",
                 "column.include.list": "public.whole.v,public.two_keys.*,.*end.id,public.others.(id|c|l|mr)"},
}  # fmt: skip


def play(node, database, create):
    """create(name, config) starts a connector. Returns {topic: [record]}."""
    with open(os.path.join(HERE, "before.sql"), encoding="utf-8") as before:
        database.rows(before.read())
    for name, more in CONNECTORS.items():
        create(name, config_of(database, name, {**WITH_SCHEMAS, "snapshot.after.migration": "false", **more}))
    wait_streaming(database, len(CONNECTORS))

    with open(os.path.join(HERE, "changes.sql"), encoding="utf-8") as changes:
        for line in changes:
            database.rows(line)

    def last_values(topic):
        return [v["payload"] for v in values_of(node.records(topic))[-1:]]

    for name in CONNECTORS:
        wait_for(lambda name=name: [v for v in last_values(f"{name}.public.zz_end") if v["op"] == "c"], f"{name}'s end", TIMEOUT, 0.3)
    wait_for(lambda: last_values("shaped.transaction")[0]["status"] == "END", "the last commit", TIMEOUT, 0.3)

    names = sorted(t["topic_name"] for t in node.web.v3("topics")[1]["data"] if t["topic_name"].split(".")[0] in CONNECTORS)
    records = node.records(*names)

    topics = {}
    for connector in CONNECTORS:
        topics |= steady({name: [r for r in records if r["topic"] == name] for name in names if name.startswith(f"{connector}.")})
    return topics


# ---- what is the same in each run ----


def shortened(value):
    if isinstance(value, dict):
        return {name: shortened(item) for name, item in value.items()}
    if isinstance(value, (str, list)) and len(value) > 200:
        return f"{len(value)} long, {hashlib.sha256(repr(value).encode()).hexdigest()[:8]}"
    return [shortened(item) for item in value] if isinstance(value, list) else value


def steady_envelope(envelope, xids, lsns):
    """Checks how the times and positions belong together. Transactions and LSNs become their ranks."""
    source = envelope["source"]
    for times in (envelope, source):
        ms, us, ns = (times.pop(name) for name in ("ts_ms", "ts_us", "ts_ns"))
        check(ms == us // 1000 == ns // 1000000 and ms > 1.7e12, f"the times {ms}, {us} and {ns}")

    equal(json.loads(source.pop("sequence"))[1], str(source["lsn"]), "the sequence's LSN")
    if envelope["transaction"]:
        equal(envelope["transaction"].pop("id"), f"{source['txId']}:{source['lsn']}", "the transaction's id")
    source["lsn"] = lsns.index(source["lsn"])
    if source["txId"]:
        source["txId"] = xids.index(source["txId"]) if envelope["op"] != "r" else "the snapshot's"
    del source["version"]


def steady_boundary(record, xids):
    key, value = record["key"]["payload"], record["value"]["payload"]
    equal(key["id"], value["id"], "a transaction's key")
    key["id"] = value["id"] = xids.index(int(value["id"].split(":")[0]))
    check(value.pop("ts_ms") > 1.7e12, "a transaction's time")
    if value["data_collections"]:
        value["data_collections"].sort(key=lambda counted: counted["data_collection"])


def steady(topics):
    """Of one connector's topics."""
    topics = {topic: [{"key": json.loads(r["key"] or "null"), "value": json.loads(r["value"] or "null"), "headers": r["headers"]}
                      for r in records] for topic, records in topics.items()}  # fmt: skip
    records = [record for records in topics.values() for record in records]
    payloads = [record["value"]["payload"] for record in records if record["value"]]
    lsns = sorted({p["source"]["lsn"] for p in payloads if "op" in p})
    xids = sorted({p["source"]["txId"] if "op" in p else int(p["id"].split(":")[0]) for p in payloads if p.get("op") != "r"})

    for record in records:
        if "__debezium.context.runId" in record["headers"]:
            record["headers"]["__debezium.context.runId"] = len(record["headers"]["__debezium.context.runId"])
        record["headers"] = " ".join(f"{name}={value}" for name, value in record["headers"].items() if not name.startswith("__ottla."))
        if record["value"] and "op" in record["value"]["payload"]:
            steady_envelope(record["value"]["payload"], xids, lsns)
            record["value"]["payload"] = shortened(record["value"]["payload"])
        elif record["value"]:
            steady_boundary(record, xids)
    return topics


# ---- the file: a line for each record, and before it one for each part that is new ----


def save(topics):
    parts, lines = {}, []

    def packed(value):
        """Schemas, sources and headers repeat, so each is written once, and then referred to by its line."""
        if isinstance(value, list):
            value = [packed(item) for item in value]
        elif isinstance(value, dict):
            value = {name: packed(item) for name, item in value.items()}
        text = json.dumps(value, ensure_ascii=False, separators=(",", ":"))
        if len(text) < 100:
            return value
        if text not in parts:
            parts[text] = len(lines) + 1
            lines.append(f'["part",{text}]')
        return {"line": parts[text]}

    for topic, records in topics.items():
        for record in records:
            line = [topic, {name: packed(part) for name, part in record.items()}]
            lines.append(json.dumps(line, ensure_ascii=False, separators=(",", ":")))
    with open(RECORDED, "w", encoding="utf-8") as out:
        out.writelines(f"{line}\n" for line in lines)


def load():
    with open(RECORDED, encoding="utf-8") as recorded:
        lines = [json.loads(line) for line in recorded]

    def unpacked(value):
        if isinstance(value, list):
            return [unpacked(item) for item in value]
        if isinstance(value, dict):
            return unpacked(lines[value["line"] - 1][1]) if "line" in value else {name: unpacked(item) for name, item in value.items()}
        return value

    topics = {}
    for topic, record in lines:
        if topic != "part":
            topics.setdefault(topic, []).append(unpacked(record))
    return topics


# ---- the intended differences: each makes Debezium's records what ours must be ----

DIFFERENCES = []


def difference(*topics):
    """The function changes one record that has a value, of these topics or of all."""

    def mark(function):
        DIFFERENCES.append((function, topics))
        return function

    return mark


def columns_of(record):
    """The schemas of the columns, in `before` and in `after`."""
    return [field for row in record["value"]["schema"]["fields"][:2] for field in row["fields"]]


def after_of(record):
    return record["value"]["payload"]["after"] or {}


@difference()
def a_change_says_that_it_is_no_snapshot(record):
    """Debezium leaves that to the schema's default."""
    source = record["value"]["payload"].get("source")
    if source and not source["snapshot"]:
        source["snapshot"] = "false"


@difference()
def a_snapshot_has_no_transaction_id(record):
    """To get one, Debezium makes its transaction one that each new slot has to wait for."""
    if record["value"]["payload"].get("op") == "r":
        record["value"]["payload"]["source"]["txId"] = None


@difference("plain.public.defaults", "shaped.public.defaults")
def keys_and_optional_fields_have_no_defaults(record):
    """Converters would send them in place of NULL. A column that a delete lacks is 0, or null if it is the key."""
    before, key = record["value"]["payload"]["before"], record["key"]
    if before and "n" in key["payload"]:
        before["n"] = key["payload"]["n"] = None
        for column in columns_of(record) + key["schema"]["fields"]:
            column["optional"] |= column["field"] == "n"
    elif before:
        before["n"] = 0

    for column in [column for column in columns_of(record) if column["optional"]] + key["schema"]["fields"]:
        del column["default"]


@difference("plain.public.computed", "shaped.public.computed")
def the_snapshot_and_the_changes_have_the_same_columns(record):
    """Debezium has a generated column only in the snapshot, so its value goes stale. PostgreSQL 18 can send it."""
    is_sent, after = int(VERSION) >= 18, after_of(record)
    for row in record["value"]["schema"]["fields"][:2]:
        row["fields"][1:] = [{"type": "int32", "optional": True, "field": "twice"}] if is_sent else []
    after["twice"] = 2 * after["id"]
    if not is_sent:
        del after["twice"]


@difference("plain.public.others")
def no_column_is_left_out_or_emptied(record):
    """Unknown types and arrays of two dimensions are PostgreSQL's text."""

    def text(name):
        return {"type": "string", "optional": True, "field": name}

    def array(field, **items):
        return {"type": "array", "items": {"optional": True, "version": 1, **items}, "optional": True, "field": field}

    for row in record["value"]["schema"]["fields"][:2]:
        row["fields"][2:] = [*map(text, ("c", "l", "mr", "square")), array("ia", type="int64", name="io.debezium.time.MicroDuration"),
                             array("ma", type="bytes", name="org.apache.kafka.connect.data.Decimal", parameters={"scale": "2"})]  # fmt: skip
    values = {"c": '(1,"a b")', "l": "1/2", "mr": "{[1,3),[5,7)}", "square": "{{1,2},{3,4}}", "ia": [86400000000], "ma": ["AJY="]}
    after_of(record).update(values if after_of(record)["pt"] else dict.fromkeys(values))


@difference("plain.public.texts", "strings.public.texts")
def the_type_name_is_streamed_too(record):
    after = after_of(record)
    if after["id"] in (11, 12):
        after["nm"] = "a name" if after["id"] == 11 else ""


@difference("plain.public.arrays", "strings.public.arrays")
def an_array_of_enums_may_have_nulls(record):
    for column in columns_of(record):
        if column["field"] == "e":
            column["items"]["optional"] = True


@difference("doubles.public.large")
def unchanged_bytes_are_not_null(record):
    after_of(record)["b"] = after_of(record)["b"] or "gone"


@difference("filtered.public.whole")
def a_key_keeps_a_column_that_values_lack(record):
    """In the snapshot Debezium sends 0."""
    record["key"]["schema"]["fields"][0]["optional"] = False
    record["key"]["payload"]["id"] = record["key"]["payload"]["id"] or 1


def intended(theirs):
    """What our records must be."""
    # Debezium's snapshot has the rows of partitions twice, the second time in a topic that then gets no changes.
    del theirs["plain.public.parts"]

    for function, topics in DIFFERENCES:
        records = [r for topic in topics or theirs for r in theirs[topic] if r["value"]]
        before = json.dumps(records)
        for record in records:
            function(record)
        check(json.dumps(records) != before, f"{function.__name__} is no difference")

    # A tombstone has the key of its delete.
    for topic in ("plain.public.defaults", "filtered.public.whole"):
        theirs[topic][-1]["key"] = copy.deepcopy(theirs[topic][-2]["key"])
    return theirs


def differences(ours, theirs, path=""):
    """A line for each."""
    if isinstance(ours, dict) and isinstance(theirs, dict) and ours.keys() == theirs.keys():
        return [line for name in ours for line in differences(ours[name], theirs[name], f"{path}/{name}")]
    if isinstance(ours, list) and isinstance(theirs, list) and len(ours) == len(theirs):
        return [line for i, pair in enumerate(zip(ours, theirs, strict=True)) for line in differences(*pair, f"{path}/{i}")]
    if type(ours) is type(theirs) and ours == theirs:
        return []
    return [f"{path}: {str(ours)[:300]}, but Debezium has {str(theirs)[:300]}"]
