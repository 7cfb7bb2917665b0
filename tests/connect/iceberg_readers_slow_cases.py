"""Readers of IcebergSink's tables that need no JVM, each with its own implementation of Iceberg."""

import json
import pathlib

from lib import lake, s3
from lib.case import case, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.lake_tables import UPSERTS, Topic

DUCKDB = ("duckdb==1.5.5", "duckdb-extension-iceberg==1.5.5", "duckdb-extension-avro==1.5.5")
DUCKDB_READER = """
import duckdb, glob, json, sys, sysconfig
database = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
for name in ("avro", "iceberg"):
    database.load_extension(glob.glob(f"{sysconfig.get_path('purelib')}/duckdb_extension_{name}/**/{name}.duckdb_extension", recursive=True)[0])
print(json.dumps(database.execute("SELECT n FROM iceberg_scan(?)", [sys.argv[1]]).fetchall()))
"""


def rows_by_duckdb(folder):
    return [{"n": n} for (n,) in lake.read_with(DUCKDB, DUCKDB_READER, folder)]


@case(seconds=600, needs=())
def duckdb_opens_a_tables_folder():
    def wait_hint():
        wait_for(lambda: hint.exists() and lake.versions(node.path("lake"), "t")[-1].endswith(f"/v{hint.read_text()}.metadata.json"), "the hint", 30)

    with ConnectNode() as node:
        hint = pathlib.Path(node.path("lake/kafka/t/metadata/version-hint.text"))
        topic = Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t", UPSERTS))
        for keys, deleted in (("abc", ""), ("ad", "b")):
            topic.write(keys, deleted)
            lake.wait_position(node, lambda: lake.metadata(node, "t"), topic.end())
            wait_hint()
            topic.check_rows(rows_by_duckdb(node.path("lake/kafka/t")), upserts=True)

        # As an older ottla, or a writer that was killed, leaves it.
        for damage in (hint.unlink, lambda: hint.write_text("1")):
            node.stop("lake")
            wait_for(lambda: node.status("lake")["connector"]["state"] == "STOPPED", "the sink to stop", TIMEOUT)
            damage()
            node.resume("lake")
            wait_hint()


@case(seconds=300, needs=())
def the_version_hint_in_a_bucket():
    def is_current():
        location = node.expect(200, "GET", "/iceberg/v1/namespaces/kafka/tables/t")["metadata-location"]
        return location.endswith(f"/v{store.objects.get('kafka/t/metadata/version-hint.text', b'').decode()}.metadata.json")

    with ConnectNode() as node, s3.S3Mock() as store:
        node.web.create("t")
        node.create("lake", lake.sink(node, "t", store.settings))
        for n in (1, 2):
            node.produce("t", [json.dumps({"n": n})])
            lake.wait_position(node, lambda: lake.metadata(node, "t"), n)
            wait_for(is_current, "the hint", 30)
        equal(node.status("lake")["tasks"][0].get("trace"), None, "the warnings")


if __name__ == "__main__":
    main()
