"""Iceberg's Java library, on which most catalogs and Trino are built: as the sink's catalog, and as a client of the built-in one."""

import contextlib
import json
import os
import pathlib
import subprocess
import tempfile
import urllib.error
import urllib.request

from lib import bound, conda, lake, spark
from lib.broker import free_port
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, ConnectNode, ConnectWeb
from lib.jvm import QUICK
from lib.lake_tables import EXPIRING, MAINTAINED, UPSERTS, Topic, check_snapshots, summary
from lib.sasl import Guarded
from lib.web import SCRAM, Web
from manual.pages import block

LIBRARIES = ("org.apache.hadoop:hadoop-client-api:3.5.0", "org.apache.hadoop:hadoop-client-runtime:3.5.0", "org.xerial:sqlite-jdbc:3.54.1.0",
             "org.slf4j:slf4j-api:2.0.17")  # fmt: skip


@contextlib.contextmanager
def java(*words):
    """Runs iceberg_java/Rest.java."""
    jars = os.path.join(conda.CACHE, "iceberg-rest-" + "-".join(name.rpartition(":")[2] for name in (spark.RUNTIME, *LIBRARIES)))
    copy = ["mvn", "-q", "-B", "--strict-checksums", "dependency:copy", f"-DoutputDirectory={jars}"]
    conda.install_once(jars, *([*copy, f"-Dartifact={name}"] for name in (spark.RUNTIME, *LIBRARIES)))

    path = f"{jars}/*:{case_folder()}"
    source = pathlib.Path(__file__).parent / "iceberg_java/Rest.java"
    run(["javac", *(f"-J{option}" for option in QUICK), "-proc:none", "-cp", path, "-d", case_folder(), source], seconds=300)
    process = bound.popen(["java", *QUICK, f"-Djava.io.tmpdir={case_folder()}", "-cp", path, "org.apache.iceberg.rest.Rest", *words],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)  # fmt: skip
    try:
        yield process
    finally:
        process.kill()
        process.wait()


@case(seconds=900, needs=())
def as_the_sinks_catalog():
    def load(namespace, table="t"):
        try:
            with urllib.request.urlopen(f"{uri}/v1/namespaces/{namespace}/tables/{table}", timeout=TIMEOUT) as answer:
                return json.load(answer)
        except urllib.error.HTTPError as error:
            equal(error.code, 404, "the status")
            return {}

    def wait_both():
        for name in sinks:
            lake.wait_position(node, lambda name=name: load(name).get("metadata"), topic.end(), name)

    def is_tidy(name):
        metadata = load(name)["metadata"]
        return len(metadata["snapshots"]) == 1 and summary(metadata)["total-data-files"] < 10

    uri, sinks = f"http://127.0.0.1:{(port := free_port())}", {"appended": {}, "upserted": UPSERTS}
    with ConnectNode({"ottla.connect.allowed.hosts": "127.0.0.1"}) as node, java("serve", str(port), case_folder()) as server:
        equal(server.stdout.readline(), "ready\n", "the catalog's output")
        topic = Topic(node.bootstrap)
        topic.write_days(120)
        common = {"iceberg.catalog.uri": uri, "iceberg.tables.auto-create-props.write.metadata.previous-versions-max": 3, **MAINTAINED, **EXPIRING,
                  "iceberg.tables.auto-create-props.write.data.path": f"file://{node.path('shared')}",
                  "iceberg.control.commit.interval-ms": 500}  # fmt: skip
        for name, more in sinks.items():
            node.create(name, lake.sink(node, "t", {**common, "iceberg.namespace": name, **more}))

        for key in range(11):
            wait_both()
            topic.write([key], [key + 50])
        wait_both()

        for name, more in sinks.items():
            wait_for(lambda name=name: is_tidy(name), "files to be merged, and snapshots to expire", TIMEOUT)
            equal(node.status(name)["tasks"][0].get("trace"), None, "the warnings")
            node.stop(name)
            wait_for(lambda name=name: node.status(name)["connector"]["state"] == "STOPPED", "the sink to stop", TIMEOUT)

            table = lake.module("pyiceberg.table").StaticTable.from_metadata(load(name)["metadata-location"])
            topic.check_rows(lake.rows(table), upserts=bool(more))
            check_snapshots(table)
            equal(len(table.specs()), 1 if more else 2, "the specs")
            equal(len(list(pathlib.Path(table.location().removeprefix("file://")).glob("metadata/*.metadata.json"))), 4, "the metadata files")

        node.produce("orders", ['{"id": 7}'])
        printed = block("guides/data/iceberg.md", "iceberg.catalog.uri").replace("http://127.0.0.1:8181", uri).replace("/tmp/lake", node.path("lake"))
        topic.cluster.ottla(*printed.split()[1:], "iceberg.control.commit.interval-ms=500")
        lake.wait_position(node, lambda: load("kafka", "orders").get("metadata"), 1, "outside")


@case(seconds=900, needs=())
def as_a_client_that_renews_its_token():
    def list_tables():
        print("kafka", file=client.stdin, flush=True)
        return client.stdout.readline()

    def has_expired(token):
        return web.ask("/iceberg/v1/config", headers={"Authorization": f"Bearer {token}"})[0] == 401

    with (tempfile.TemporaryDirectory() as files, Guarded().start() as broker,
          ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": files}) as admin):  # fmt: skip
        admin.produce("t", ['{"n": 1}'])
        admin.create("lake", lake.sink(admin, "t", {"directory": f"{files}/lake"}))
        lake.wait_position(admin, lambda: lake.metadata(admin, "t"), 1)

        own = {"ottla.connect.allowed.paths": files, "ottla.connect.run.tasks": "never", "ottla.rest.login.max.age.ms": 20000}
        own |= {"ottla.schemas.client.bootstrap.servers": broker.bootstrap, "ottla.schemas.client.security.protocol": "PLAINTEXT"}
        with (Web(broker.guarded, *SCRAM, *(word for key, value in own.items() for word in ("-X", f"{key}={value}"))) as web,
              java("list", f"{web.address}/iceberg", "bob:b") as client):  # fmt: skip
            equal(list_tables(), "[kafka.t]\n", "the tables")

            # This token is younger than the client's first one.
            form = b"grant_type=client_credentials&client_id=alice&client_secret=secret"
            token = web.ask("/iceberg/v1/oauth/tokens", "POST", form)[1]["access_token"]
            check(not has_expired(token), "a new token is refused")
            wait_for(lambda: has_expired(token), "a token to expire", TIMEOUT, 1)
            equal(list_tables(), "[kafka.t]\n", "the tables, after the first token's time")


if __name__ == "__main__":
    main()
