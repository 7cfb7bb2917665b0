"""SQL shows a record of an older version as the format's own library reads it with the newest schema.

A library's command takes a seed, a number of records, and the text of each version. It prints a line of JSON for each record: its version,
its data in hex, and what the last version reads. In that, {"$bytes": …}, {"$float": …} and {"$double": …} stand for such values."""

import base64
import json
import struct
import uuid

from lib.case import run
from sweeps.values.versions.avro_changes import Avro
from sweeps.values.versions.protobuf_changes import Protobuf
from sweeps.values.world import must

VERSIONS, RECORDS, TOPICS = 3, 6, 3
OWN_COLUMNS = "{_partition, _offset, _timestamp, _key, _value, _headers}"


def is_shown(mark, value, shown):
    if mark == "$bytes":
        data = value.encode("latin-1")
        return shown in (value, base64.b64encode(data).decode(), "\\x" + data.hex())
    form = "<f" if mark == "$float" else "<d"
    return type(shown) in (int, float) and struct.pack(form, shown) == struct.pack(form, value)


def difference(read, shown, path=""):
    """Says where they differ, or returns None. A column is null where Protobuf has no field. A column of enums is text, even for a number."""
    if isinstance(read, dict) and len(read) == 1 and min(read).startswith("$"):
        is_same = is_shown(*min(read.items()), shown)
    elif isinstance(read, dict) and isinstance(shown, dict):
        if path and read.keys() != shown.keys():
            return f"{path}: the library reads the fields {sorted(read)}, and SQL {sorted(shown)}"
        return next(filter(None, (difference(read.get(name), shown.get(name), f"{path}.{name}") for name in {**read, **shown})), None)
    elif isinstance(read, list) and isinstance(shown, list) and len(read) == len(shown):
        return next(filter(None, (difference(*pair, f"{path}[]") for pair in zip(read, shown))), None)
    else:
        is_same = (type(read) is type(shown) and read == shown) or (path.count(".") == 1 and isinstance(read, int) and str(read) == shown)
    return None if is_same else f"{path}: the library reads {read!r:.200}, and SQL {shown!r:.200}"


def register(world, topic, schema):
    """Returns the two prefixes that name it: with its id, and with its guid."""
    with_id, indexes = world.register(topic, {"schemaType": schema.kind, "schema": schema.text()}), b"\0" * (schema.kind == "PROTOBUF")
    guid = uuid.UUID(world.api.expect(200, "GET", f"/subjects/{topic}-value/versions/latest")["guid"])
    return with_id + indexes, b"\1" + guid.bytes + indexes


def send_versions(world, topic, schema, rng):
    """Returns what the library reads, by offset. Some records name their schema in a header."""
    world.create(topic)
    texts, prefixes, wanted = [], [], []
    for version in range(VERSIONS):
        if version:
            schema.evolve()
        texts.append(schema.text())
        prefixes.append(register(world, topic, schema))

    printed = run([*schema.reader(), rng.randrange(10**9), RECORDS, *texts], seconds=120)
    for version, data, read in map(json.loads, printed.splitlines()):
        (in_front, in_header), data = prefixes[version], bytes.fromhex(data)
        world.append(topic, 0, [(None, data, [("__value_schema_id", in_header)]) if rng.random() < 0.2 else in_front + data])
        wanted.append(read)
    return wanted


def select_older_versions(world):
    kind, rng = {"avro": Avro, "protobuf": Protobuf}[world.dice.pick("format", ["avro", "protobuf"])], world.dice.stream("versions")
    for topic in (f"source{i}" for i in range(TOPICS)):
        wanted, connection = send_versions(world, topic, kind(rng), rng), world.session()
        name = rng.choice(sorted(wanted[0]))
        selections = {f"to_jsonb(t) - '{OWN_COLUMNS}'::text[]": wanted,
                      f"jsonb_build_object('{name}', {name})": [{name: read.get(name)} for read in wanted]}  # fmt: skip

        for selection, rows in selections.items():
            found = must(connection, f"select {selection} from {topic} t order by _offset").rows
            if len(found) != len(rows):
                world.trial.find("select: a record is lost in silence", topic, f"{len(found)} of {len(rows)}")
            for offset, (read, (shown,)) in enumerate(zip(rows, found)):
                if why := difference(read, json.loads(shown)):
                    world.trial.find("select: an older record is not resolved", f"{topic}, version {offset // RECORDS}, offset {offset}", why)
