"""What the sinks have written to Iceberg and Parquet, as values for the judge, and with the names of docs/reference/data/types.md."""

import base64
import dataclasses
import json
import re

from lib import lake
from sweeps.copies.dump import read_commits
from sweeps.copies.sites import TIMEOUT, Stuck, happens
from sweeps.values.judge import Typed, difference, parse
from sweeps.values.world import Failed


@dataclasses.dataclass
class JsonText(Typed):
    value: object

    def is_shown_by(self, shown):
        try:
            return isinstance(shown, str) and not difference(self.value, parse(shown))
        except ValueError:
            return False


def wait_for_commits(world, name, count):
    def has_committed():
        for task in world.api.status(name)["tasks"]:
            if task["state"] == "FAILED":
                raise Failed(name, task["trace"])
        return sum(commit[0] for commit in read_commits(world.site, f"connect-{name}").values()) == count

    if not happens(has_committed, 3 * TIMEOUT):
        raise Stuck(f"{name} to commit {count} records: {world.api.status(name)}")


def as_judged(cells):
    def as_text(value):
        return base64.b64encode(value).decode() if isinstance(value, bytes) else str(value)

    return parse(json.dumps(cells, default=as_text))


def value_cells(row):
    return as_judged({column: cell for column, cell in row.items() if not column.startswith(("_kafka_", "_json"))})


def read_file(path):
    return lake.module("pyarrow.parquet").ParquetFile(str(path).removeprefix("file://")).read()


def read_lake(table):
    """Arrow reads the table's files, because pyiceberg shows a null list or map of structs as an empty one. No key comes twice."""
    rows = []
    for task in table.scan().plan_files():
        assert not task.delete_files, "a row has been deleted"
        file = read_file(task.file.file_path)
        names = [table.schema().find_field(int(field.metadata[b"PARQUET:field_id"])).name for field in file.schema]
        rows += file.rename_columns(names).to_pylist(maps_as_pydicts="strict")
    return rows


def iceberg_types(table):
    """{name: type} of the columns and of their fields, which may be those of a oneof."""

    def type_of(field):
        name = re.match(r"[a-z]+", str(field.field_type))[0]
        return "JSON text" if name == "string" and (field.doc or "").startswith("JSON text") else name

    columns = table.schema().fields
    return {field.name: type_of(field) for column in columns for field in (column, *getattr(column.field_type, "fields", ()))}


def parquet_types(file):
    """The same for an Arrow table."""

    def type_of(kind):
        return "timestamptz" if getattr(kind, "tz", None) else re.match(r"int\d+|[a-z]+", str(kind))[0].replace("bool", "boolean")

    return {field.name: type_of(field.type) for column in file.schema for field in (column, *getattr(column.type, "fields", ()))}
