"""Tables of IcebergSink, as pyiceberg reads them.

    with ConnectNode() as node:
        node.create("lake", lake.sink(node, "orders"))
        rows = lake.wait_rows(node, "orders", 3)

Importing this module is cheap. The first use installs pyiceberg and imports it into this process, so a case needs no fixture.
"""

import functools
import glob
import importlib
import json
import os
import re
import subprocess
import sys

from lib import conda
from lib.case import check, wait_for
from lib.connect import JSON, TIMEOUT

VERSION = "0.12.0"
REQUIREMENTS = (f"pyiceberg[pyarrow,sql-sqlite,pyiceberg-core]=={VERSION}", "pyarrow==27.0.0")
DAFT = "daft==0.7.26"
NO_TELEMETRY = {"DAFT_ANALYTICS_ENABLED": "0", "DO_NOT_TRACK": "1", "SCARF_NO_ANALYTICS": "true", "AWS_EC2_METADATA_DISABLED": "true"}
DAFT_READER = """
import daft, json, sys
from pyiceberg.table import StaticTable
print(json.dumps(daft.read_iceberg(StaticTable.from_metadata(sys.argv[1])).to_pylist(), default=str))
"""


@functools.cache
def install():
    """Afterwards pyiceberg and pyarrow can be imported. Returns their folder, for the PYTHONPATH of another process."""
    folder = os.path.join(conda.CACHE, f"pyiceberg-{VERSION}-{sys.implementation.cache_tag}")
    conda.install_once(folder, [sys.executable, "-m", "venv", folder], [f"{folder}/bin/pip", "install", "-q", *REQUIREMENTS])
    os.environ["AWS_EC2_METADATA_DISABLED"] = "true"
    sys.path.insert(0, glob.glob(f"{folder}/lib/python*/site-packages")[0])
    return sys.path[0]


def module(name):
    """Such as "pyiceberg.types" or "pyarrow.parquet"."""
    install()
    return importlib.import_module(name)


def sink(node, topics, more=None):
    """A sink of plain JSON that commits often, into node.path("lake") unless `more` names a bucket. None removes a key."""
    config = {"connector.class": "IcebergSink", "topics": topics, "value.converter": JSON, "value.converter.schemas.enable": "false",
              "iceberg.control.commit.interval-ms": 200, **(more or {})}  # fmt: skip
    if not {"directory", "s3.bucket.name"} & set(config):
        config["directory"] = node.path("lake")
    return {key: value for key, value in config.items() if value is not None}


def s3_properties(settings):
    """For pyiceberg, from a connector's settings (lib/s3.py)."""
    return {"s3.endpoint": settings["store.url"], "s3.region": settings["s3.region"],
            "s3.access-key-id": settings["aws.access.key.id"], "s3.secret-access-key": settings["aws.secret.access.key"]}  # fmt: skip


# ---- through the built-in catalog ----


def catalog(node, properties=None):
    return module("pyiceberg.catalog.rest").RestCatalog("ottla", uri=f"{node.web.address}/iceberg", **(properties or {}))


def load(node, table, namespace="kafka", properties=None):
    return catalog(node, properties).load_table((namespace, table))


def metadata(node, table, namespace="kafka"):
    """The current metadata as JSON, without pyiceberg; None: the catalog does not serve it now."""
    status, answer = node.web.ask(f"/iceberg/v1/namespaces/{namespace}/tables/{table}")
    return answer["metadata"] if status == 200 else None


# ---- straight from a sink's directory ----


def versions(directory, table, namespace="kafka"):
    """The paths of the metadata files, the newest last."""
    paths = glob.glob(f"{glob.escape(str(directory))}/{namespace}/{table}/metadata/v*.metadata.json")
    return sorted(paths, key=lambda path: int(re.search(r"v(\d+)\.metadata\.json$", path)[1]))


def load_from(directory, table, namespace="kafka"):
    return module("pyiceberg.table").StaticTable.from_metadata(f"file://{versions(directory, table, namespace)[-1]}")


def metadata_in(directory, table, namespace="kafka"):
    """As `metadata`."""
    if not (paths := versions(directory, table, namespace)):
        return None
    with open(paths[-1], encoding="utf-8") as file:
        return json.load(file)


# ---- rows ----


def rows(table, **scan):
    """The rows of a loaded table as dictionaries, by partition and offset. scan: row_filter, snapshot_id and so on."""
    found = table.scan(**scan).to_arrow().to_pylist()
    return sorted(found, key=lambda row: (row.get("_kafka_partition") or 0, row.get("_kafka_offset") or 0))


def python_with(requirements):
    """The path of a Python that has these packages."""
    folder = os.path.join(conda.CACHE, re.sub(r"\[.*?\]", "", "-".join(requirements)).replace("==", "-"))
    conda.install_once(folder, [sys.executable, "-m", "venv", folder], [f"{folder}/bin/pip", "install", "-q", "--no-compile", *requirements])
    return f"{folder}/bin/python"


def read_with(requirements, program, *arguments):
    """Runs a reader in Python, and returns the JSON of its last line. Raises RuntimeError if it fails."""
    command = [python_with(requirements), "-I", "-c", program, *arguments]
    variables = {**os.environ, **NO_TELEMETRY, "TZ": "UTC"}
    got = subprocess.run(command, env=variables, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if got.returncode:
        raise RuntimeError(got.stderr)
    return json.loads(got.stdout.splitlines()[-1])


def rows_by_daft(directory, table, namespace="kafka"):
    """As JSON, in any order. Daft has a Parquet reader of its own. Raises RuntimeError if it fails."""
    return read_with((DAFT, f"pyiceberg=={VERSION}"), DAFT_READER, f"file://{versions(directory, table, namespace)[-1]}")


def position(current):
    """How far the table with this metadata has read its topic: {"topic": …, "offsets": […]}. The metadata may be None."""
    return json.loads((current or {}).get("properties", {}).get("ottla.position", '{"offsets": []}'))


def wait_position(node, read_metadata, total, connector="lake"):
    """Returns the metadata, once the table's offsets add up to at least `total`. A failed task ends the wait."""

    def reached():
        current = read_metadata()
        if sum(position(current)["offsets"]) >= total:
            return current
        failed = [task for task in node.status(connector)["tasks"] if task["state"] == "FAILED"]
        check(not failed, f"{connector} has failed: {failed}")
        return None

    return wait_for(reached, f"{connector} to commit {total} records to its table", TIMEOUT, 0.2)


def wait_rows(node, table, total, connector="lake", namespace="kafka", properties=None):
    """The rows, once the table has read `total` offsets of its topic."""
    wait_position(node, lambda: metadata(node, table, namespace), total, connector)
    return rows(load(node, table, namespace, properties))


def wait_rows_in(node, directory, table, total, connector="lake", namespace="kafka"):
    """The same without the catalog."""
    wait_position(node, lambda: metadata_in(directory, table, namespace), total, connector)
    return rows(load_from(directory, table, namespace))
