"""The types that Kafka Connect, Debezium, Avro, Protobuf and JSON Schema have, from their own libraries; and what the manual's table
says of each. The first use fetches the libraries."""

import functools
import hashlib
import json
import pathlib
import re
import shutil

from lib import conda
from lib.case import ROOT, Skip

HERE = pathlib.Path(__file__).parent
TABLE = pathlib.Path(ROOT, "docs/reference/data/types.md")
TARGETS = ["Iceberg", "Parquet", "PostgreSQL", "SQL"]
# These describe schemas and services, and are ordinary messages in a record.
NO_VALUES = ("api", "descriptor", "source_context", "type")


@functools.cache
def from_java():
    if not (shutil.which("java") and shutil.which("mvn")):
        raise Skip("java or mvn is not installed")

    digest = hashlib.sha256((HERE / "pom.xml").read_bytes() + (HERE / "Lists.java").read_bytes()).hexdigest()[:12]
    folder = pathlib.Path(conda.CACHE, f"types-{digest}")
    conda.install_once(str(folder), ["mvn", "-q", "-B", "-f", f"{HERE}/pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={folder}"],
                       ["java", "-cp", f"{folder}/*", f"{HERE}/Lists.java", f"{folder}/lists.json"])  # fmt: skip
    return json.loads((folder / "lists.json").read_bytes())


def well_known_files():
    """{message: the file that has it}"""
    texts = {path: text for path, text in from_java()["protos"].items() if path.startswith("google/") and pathlib.Path(path).stem not in NO_VALUES}
    return {name: path for path, text in texts.items() for name in re.findall(r"^message (\w+)", text, re.M)}


def json_schema_types():
    """The types, and the formats of strings."""
    wanted = re.search(r"^jsonschema==\S+", pathlib.Path(ROOT, "tests/clients/requirements.txt").read_text(encoding="utf-8"), re.M)[0]
    (packages,) = pathlib.Path(conda.python_with(wanted)).parents[1].glob("lib/python*/site-packages")
    meta = json.loads((packages / "jsonschema_specifications/schemas/draft202012/vocabularies/validation").read_bytes())
    formats = re.findall(r'(?:draft202012|_checks_drafts\(name)="([\w-]+)"', (packages / "jsonschema/_format.py").read_text(encoding="utf-8"))
    return meta["$defs"]["simpleTypes"]["enum"] + sorted(set(formats))


@functools.cache
def types():
    """{source: names}"""
    java = from_java()

    def short_names(prefix):
        return [name.removeprefix(prefix) for name in java["logical"] if name.startswith(prefix)]

    return {
        "Connect": java["connect"] + short_names("org.apache.kafka.connect.data."),
        "Debezium": short_names("io.debezium."),
        "Avro": java["avro"] + java["avro-logical"],
        "Protobuf": java["protobuf"] + list(well_known_files()),
        "JSON Schema": json_schema_types(),
    }


@functools.cache
def table():
    """{(source, type): {target: its column's type}}. An empty first cell repeats the one above."""
    rows, source = {}, None
    for line in TABLE.read_text(encoding="utf-8").splitlines():
        cells = [cell.strip() for cell in line.split("|")[1:-1]]
        if len(cells) == 2 + len(TARGETS) and "`" in cells[1]:
            source = cells[0] or source
            rows |= {(source, name): dict(zip(TARGETS, cells[2:])) for name in re.findall("`(.*?)`", cells[1])}
    return rows
