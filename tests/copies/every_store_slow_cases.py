"""One set of checks against every kind of store: a directory, MinIO, Azurite and fake-gcs-server. None of these is a real cloud."""

import glob
import gzip
import os
import pathlib
import sys
import tempfile
import unittest.mock

from lib import clouds, conda, lake, s3, store_servers, tiering
from lib.backups import Backup, cluster
from lib.case import case, check, equal, main, wait_for
from lib.connect import PLAIN_JSON, ConnectNode
from lib.dead_port import dead
from lib.object_store import Store, check_contract
from lib.rest_catalog import CatalogMock
from lib.sinks import KEEP, lines, produce, wait_committed
from lib.tiering import Partition, tiered

RETRY_MS = 120000
ADLFS = "2026.8.0"


def check_calls(server):
    content = os.urandom((64 << 20) + 1)
    with Store(server.env) as store, Store(server.env) as rival:
        url = f"{server.url}/a b/ü"
        check_contract(store.open(url, RETRY_MS))

        for name, size, verb in (("parts", len(content), "put-file"), ("middle", 5 << 20, "put")):
            store.put(name, content[:size], verb=verb)
            check(server.read(f"a b/ü/{name}") == content[:size], f"{name}, as another client reads it")
        store.put("parts", content[::-1], "exists")
        check(store.get("parts", 1, len(content) - 1) == content[1:], "a range over all parts")

        rival.open(url, RETRY_MS)
        for n in range(10):
            calls = [writer.put_words(f"race/{n}", bytes([i]) * 9) for i, writer in enumerate((store, rival))]
            store.send(*calls[0])
            rival.send(*calls[1])
            codes = [store.result().code, rival.result().code]
            equal(sorted(codes), ["exists", "ok"], "the results of two writers")
            equal(store.get_all(f"race/{n}"), bytes([codes.index("ok")]) * 9, "the object")

        store.open(f"{server.url}-missing").expect_all_fail("refused", "")


def check_backups(server):
    backup = Backup(f"{server.url}/backup", server.env)
    with cluster() as source:
        for topic in ("gone", "orders"):
            source.create(topic)
            source.produce(topic, b"1", b"2")
        backup.create(source)
        source.delete("gone")
        source.produce("orders", b"3")
        backup.create(source)

        equal(sum(backup.run("prune", "--keep", 1)["deleted_objects"] for _ in range(2)), 1, "the pruned objects")
        check(backup.run("verify")["ok"], "the backup")
        backup.restore(source, "--prefix", "new.")
        equal(source.values("new.orders"), [b"1", b"2", b"3"], "the restored records")


def check_tiering(server):
    with unittest.mock.patch.dict(os.environ, server.env), tiered(1, f"{server.url}/tier") as nodes, Store(server.env) as store:
        partition = Partition(nodes)
        partition.write(5)
        partition.wait_until(localStartOffset=4, remoteSegments=2, problem=None)
        equal(partition.read(), {offset: tiering.value_of(offset) for offset in range(5)}, "the records")

        equal(len(store.open(f"{server.url}/tier", RETRY_MS).names("t-")), 6, "the objects")
        tiering.delete_topic(nodes[1], "t")
        wait_for(lambda: not [name for name in store.names("t-") if name.endswith(".log")], "the objects to go", 60)


def check_sinks(server, location, properties, more=None):
    """location: how the URLs of tables begin. properties: for pyiceberg."""
    with ConnectNode({**KEEP, **(more or {})}) as node:
        produce(node, "t", range(4))
        sink = {"connector.class": "ObjectSink", "topics": "t", **PLAIN_JSON, **server.settings, "topics.dir": "out/ü+&", "flush.size": 4}
        node.create("out", sink)
        wait_committed(node, "out", 4)
        equal(gzip.decompress(server.read("out/ü+&/t/dt=2024-02-29/t+0+0000000000.jsonl.gz")).decode(), lines(range(4)), "the object")
        node.create("again", sink)
        check("never replaced" in node.wait_failed("again"), "the cause, for a name that is taken")

        node.web.create("rows")
        node.create("lake", lake.sink(node, "rows", {"directory": None, **server.settings, "topics.dir": "tables"}))
        for total in (2, 4):
            node.produce("rows", [f'{{"n": {n}}}' for n in range(total - 2, total)])
            equal([row["n"] for row in lake.wait_rows(node, "rows", total, properties=properties)], list(range(total)), "the rows")
            node.restart("lake")
        equal(lake.metadata(node, "rows")["location"], f"{location}/tables/kafka/rows", "the table's URL")

        with CatalogMock(node.path("catalog"), chooses_locations=True) as catalog:
            catalog.sql.properties.update(properties, warehouse=f"{location}/elsewhere")
            node.create("outside", lake.sink(node, "rows", {"directory": None, **server.settings, **catalog.settings, "topics.dir": "tables"}))
            equal([row["n"] for row in catalog.wait_rows(node, "rows", 4, "outside")], [0, 1, 2, 3], "the rows where a catalog has put them")

            # A bucket of the same name in another cloud or account is another bucket.
            nowhere = f"http://{dead().address}"
            other = s3.settings(nowhere) if location.startswith("gs:") else {**clouds.azure_settings(nowhere), "azblob.account.name": "other"}
            node.create("stranger", lake.sink(node, "rows", {"directory": None, **other, **catalog.settings}))
            check("Give the connector the catalog's store" in node.wait_failed("stranger"), "the cause, for another store")


def check_all(server, location, properties, more=None):
    check_calls(server)
    check_backups(server)
    check_tiering(server)
    check_sinks(server, location, properties, more)


@case(seconds=600, needs=())
def a_directory():
    with tempfile.TemporaryDirectory() as parent:
        folder = pathlib.Path(parent, "store").resolve()
        server = store_servers.Server(folder.as_uri(), None, {}, {"directory": str(folder)}, lambda name: (folder / name).read_bytes())
        check_all(server, server.url, {}, {"ottla.connect.allowed.paths": str(folder)})


@case(seconds=900, needs=())
def minio():
    with store_servers.minio() as server:
        check_all(server, server.url, lake.s3_properties(server.settings))


def install_adlfs():
    """pyiceberg reads abfss:// with it."""
    folder = os.path.join(conda.CACHE, f"adlfs-{ADLFS}-{sys.implementation.cache_tag}")
    conda.install_once(folder, [sys.executable, "-m", "venv", folder], [f"{folder}/bin/pip", "install", "-q", f"adlfs=={ADLFS}"])
    sys.path += glob.glob(f"{folder}/lib/python*/site-packages")


@case(seconds=900, needs=())
def azurite():
    with store_servers.azurite() as server:
        install_adlfs()
        # With only a connection string, the reader looks for no other credentials and no other host.
        properties = {"adls.connection-string": clouds.connection_string(server.endpoint)}
        check_all(server, f"abfss://lake@{clouds.ACCOUNT}.dfs.core.windows.net", properties)

        def with_secret(secret):
            return Store({"AZURE_STORAGE_CONNECTION_STRING": clouds.connection_string(server.endpoint, secret)}).open(f"{server.url}/sas")

        with with_secret(f"SharedAccessSignature={store_servers.account_sas()}") as store:
            check_contract(store)
        with with_secret(f"SharedAccessSignature={store_servers.account_sas('rl')}") as store:
            store.put("a", b"1", "refused", saying="racwdl")
        with with_secret("AccountKey=d3Jvbmc=") as store:
            store.expect_all_fail("refused", "answers 403")


@case(seconds=1800, needs=())
def fake_gcs_server():
    with store_servers.fake_gcs() as server:
        # With a token of its own, the reader looks for no other credentials.
        properties = {"gcs.service.host": server.endpoint, "gcs.oauth2.token": "any", "gcs.oauth2.token-expires-at": "4102444800000"}
        check_all(server, server.url, properties)


if __name__ == "__main__":
    main()
