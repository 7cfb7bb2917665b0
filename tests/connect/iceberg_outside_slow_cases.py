"""IcebergSink in outside catalogs that behave as Lakekeeper, Nessie, Glue and S3 Tables are documented to. None of those runs here: the
catalog is pyiceberg's, with their rules added."""

import datetime
import json
import os
import pathlib
import re
import shutil

from lib import lake
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.lake_tables import EXPIRING, MAINTAINED, UPSERTS, Topic, check_snapshots, summary
from lib.rest_catalog import CatalogMock, refusal
from lib.sinks import NOON

LOOPBACK_LISTED = {"ottla.connect.allowed.hosts": "127.0.0.1"}


def stop(node):
    node.stop("lake")
    wait_for(lambda: node.status("lake")["connector"]["state"] == "STOPPED", "the sink to stop", TIMEOUT)


def path_of(url):
    return pathlib.Path(url.removeprefix("file://"))


@case(seconds=300, needs=())
def a_dropped_tables_location_is_not_used_again():
    def drop():
        stop(node)
        location = catalog.load("t").location()
        catalog.sql.drop_table(("kafka", "t"))
        return location

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        topic = Topic(node.bootstrap)
        topic.write("abc")
        node.create("lake", lake.sink(node, "t", catalog.settings))
        catalog.wait_rows(node, "t", 3)

        purged = drop()
        node.resume("lake")
        catalog.wait_rows(node, "t", 3)
        shutil.rmtree(path_of(purged))
        topic.check_rows(lake.rows(catalog.load("t")))

        catalog.reserved = [drop()]
        node.resume("lake")
        topic.check_rows(catalog.wait_rows(node, "t", 3))

        drop()
        catalog.reserved = [f"file://{node.path('lake')}", "default"]
        node.resume("lake")
        node.wait_trace("lake", "the location is taken")
        catalog.reserved.pop()
        topic.check_rows(catalog.wait_rows(node, "t", 3))
        check(node.path("catalog") in catalog.load("t").location(), "the catalog has not chosen the location")


def set_properties(catalog, properties):
    with catalog.lock, catalog.load("t").transaction() as transaction:
        transaction.set_properties(properties)


@case(seconds=300, needs=())
def the_paths_of_a_table_are_followed():
    def move_to(folder):
        stop(node)
        set_properties(catalog, {"write.data.path": f"file://{folder}/data/", "write.metadata.path": f"file://{folder}/metadata"})
        node.resume("lake")

    def upsert(keys):
        topic.write(keys)
        topic.check_rows(catalog.wait_rows(node, "t", topic.count), upserts=True)
        table = catalog.load("t")
        manifest = table.current_snapshot().manifests(table.io)[0]
        return [str(path_of(url).parent) for url in (manifest.fetch_manifest_entry(table.io)[0].data_file.file_path, manifest.manifest_path)]

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        topic = Topic(node.bootstrap)
        node.create("lake", lake.sink(node, "t", catalog.settings | UPSERTS))
        upsert("abc")

        move_to(node.path("first"))
        with catalog.lock:
            catalog.load("t").delete("n = 1")  # which rewrites b and c
        del topic.latest["a"]
        equal(upsert("bd"), [node.path("first/data"), node.path("first/metadata")], "the folders")

        move_to(node.path("second"))
        equal(upsert("cz"), [node.path("second/data"), node.path("second/metadata")], "the folders after another move")

        set_properties(catalog, {"write.data.path": f"file://{case_folder()}/data"})
        equal(upsert("z")[0], str(path_of(catalog.load("t").location()) / "data"), "the folder in place of one that is not allowed")
        node.wait_trace("lake", "write.data.path is ignored")
        equal(os.listdir(case_folder()), [], "the files out there")

        for path in ("lake/a//b", "lake/.hidden", "other//data"):
            set_properties(catalog, {"write.data.path": f"file://{node.path('')}".rstrip("/") + f"/{path}"})
            equal(upsert("z")[0], str(path_of(catalog.load("t").location()) / "data"), f"the folder in place of {path}")


@case(seconds=300, needs=())
def tables_that_share_a_path_keep_their_files():
    def reached():
        with catalog.lock:
            return {str(path_of(url)) for name in "tu" for url in check_snapshots(catalog.load(name)) if url.endswith(".parquet")}

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        shared = pathlib.Path(node.path("shared"))
        key = "iceberg.tables.auto-create-props.write.data.path"
        check("whole URL" in node.problems(lake.sink(node, "t", {key: "shared"}))[key][0], "a relative path is accepted")
        for name in "tu":
            node.produce(name, [json.dumps({"key": "k", "value": json.dumps({"n": 1})})], "-f", "json")
        node.create("lake", lake.sink(node, "t,u", catalog.settings | UPSERTS | MAINTAINED | EXPIRING | {key: f"file://{shared}"}))
        for name in "tu":
            catalog.wait_rows(node, name, 1)

        for file in list(shared.glob("*.parquet")):
            os.utime(file, (1e9, 1e9))
            shutil.copy2(file, file.with_stem(f"{file.stem}-orphan"))
        wait_for(lambda: not list(shared.glob("*-orphan.parquet")), "the orphans to be deleted", TIMEOUT)
        node.produce("t", [json.dumps({"key": "k", "value": json.dumps({"n": 2})})], "-f", "json")
        catalog.wait_rows(node, "t", 2)

        wait_for(lambda: len(list(shared.glob("*.parquet"))) == 2, "the replaced row's files to be deleted", TIMEOUT)
        equal({str(file) for file in shared.glob("*.parquet")}, reached(), "the files")


@case(seconds=300, needs=())
def a_catalog_with_a_single_snapshot():
    def upsert(keys):
        topic.write(keys)
        return lake.wait_position(node, lambda: catalog.metadata("t"), topic.count)

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        catalog.hides_history = True
        topic = Topic(node.bootstrap)
        topic.write(range(5000))
        small = {"iceberg.tables.auto-create-props.write.target-file-size-bytes": 20000}
        node.create("lake", lake.sink(node, "t", catalog.settings | UPSERTS | MAINTAINED | small))
        first = lake.wait_position(node, lambda: catalog.metadata("t"), topic.count)["current-snapshot-id"]
        large = [path_of(task.file.file_path) for task in catalog.load("t").scan().plan_files()]
        upsert(["old"])

        # A download would fail the task.
        for file in large:
            file.rename(node.path(file.name))
        for key in "abcdefghi":
            upsert(key)
        wait_for(lambda: summary(catalog.metadata("t"))["total-data-files"] < 5, "a merge", TIMEOUT)
        upsert(["old", 7])
        for file in large:
            os.rename(node.path(file.name), file)
        topic.check_rows(lake.rows(catalog.load("t")), upserts=True)

        # The files of the hidden snapshots are no orphans.
        for file in path_of(catalog.load("t").location()).glob("*/*"):
            os.utime(file, (1e9, 1e9))
        loads = len(catalog.requests)
        wait_for(lambda: len(catalog.requests) > loads + 30, "more than six rounds of maintenance", TIMEOUT)
        check_snapshots(catalog.load("t"))

        # A rollback brings back the row of the key 7, which the index has forgotten.
        with catalog.lock:
            catalog.load("t").manage_snapshots().rollback_to_snapshot(first).commit()
        topic.latest = {key: key + 1 for key in range(5000)}
        upsert([7])
        topic.check_rows(lake.rows(catalog.load("t")), upserts=True)


def warnings(node):
    return node.status("lake")["tasks"][0].get("trace", "")


@case(seconds=400, needs=())
def new_tables_are_bounded_and_others_get_a_warning():
    def write(n):
        for name in ("new", "t"):
            node.produce(name, [json.dumps({"n": n})])
        for name in ("new", "t"):
            lake.wait_position(node, lambda name=name: catalog.metadata(name), n + 1)

    def count_versions(name):
        return len(list(path_of(catalog.load(name).location()).glob("metadata/*.metadata.json")))

    brief = {"history.expire.max-snapshot-age-ms": "1", "write.metadata.previous-versions-max": "2"}
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        catalog.sql.create_namespace("kafka")
        catalog.sql.create_table(("kafka", "t"), lake.module("pyarrow").schema([("n", "int64")]), properties=brief)
        for name in ("new", "t"):
            node.web.create(name)
        node.create("lake", lake.sink(node, "new,t", catalog.settings | {f"iceberg.tables.auto-create-props.{k}": v for k, v in brief.items()}))
        for n in range(5):
            write(n)

        node.wait_trace("lake", "expires no snapshots of the table kafka.t")
        node.wait_trace("lake", "kafka.t may keep the metadata file of each commit")
        check("kafka.new" not in warnings(node), warnings(node))

        wait_for(lambda: len(catalog.metadata("new")["snapshots"]) == 1, "the first round of maintenance, after a minute", 60 + TIMEOUT, 1)
        stop(node)
        equal((count_versions("new"), len(lake.rows(catalog.load("new")))), (3, 5), "the new table's metadata files and rows")
        check(count_versions("t") > 5 and len(catalog.metadata("t")["snapshots"]) == 5, "the other table has lost history")

        set_properties(catalog, {"write.metadata.delete-after-commit.enabled": "false", "padding": "x" * 4000000})
        node.change("lake", {"iceberg.maintenance.interval-ms": 0})
        node.resume("lake")
        node.wait_trace("lake", "kafka.t has over 4 MB of metadata")
        check("expires no" not in warnings(node) and "may keep" not in warnings(node), warnings(node))


@case(seconds=300, needs=())
def a_property_stops_the_maintenance():
    def snapshots_after_some_rounds():
        for key in "ab":
            topic.write(key)
            lake.wait_position(node, lambda: catalog.metadata("t"), topic.count)
        loads = len(catalog.requests)
        wait_for(lambda: len(catalog.requests) > loads + 6, "two rounds of maintenance", TIMEOUT)
        return len(catalog.metadata("t")["snapshots"])

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        topic = Topic(node.bootstrap)
        topic.write("a")
        node.create("lake", lake.sink(node, "t", catalog.settings | MAINTAINED | EXPIRING))
        lake.wait_position(node, lambda: catalog.metadata("t"), 1)
        set_properties(catalog, {"ottla.maintenance": "false"})
        equal(snapshots_after_some_rounds(), 3, "the snapshots")
        set_properties(catalog, {"ottla.maintenance": "true"})
        wait_for(lambda: len(catalog.metadata("t")["snapshots"]) == 1, "the snapshots to expire", TIMEOUT)

        node.produce("u", ['{"n": 1}'])
        node.create("other", lake.sink(node, "u", catalog.settings | {"iceberg.tables.auto-create-props.ottla.maintenance": "false"}))
        equal(lake.wait_position(node, lambda: catalog.metadata("u"), 1, "other")["properties"]["ottla.maintenance"], "false", "the property")


def refuse_names(body, status=400):
    """Here a name has only letters, digits and underscores."""
    schemas = json.dumps([update.get("schema") for update in body["updates"]])
    return refusal(status, "a column is not valid") if re.search(r'"name": "\w*[^\w"]', schemas) else None


def struct(**fields):
    return {"type": "struct", "optional": True, "fields": [{"field": name, "optional": True, **schema} for name, schema in fields.items()]}


def typed(schema, payload):
    return json.dumps({"schema": schema, "payload": payload})


@case(seconds=300, needs=())
def a_refused_column_makes_misfits():
    def write(values, partition=0):
        written.extend(values)
        node.produce("t", [json.dumps({"key": str(value["n"]), "value": json.dumps(value)}) for value in values], "-f", "json", "-p", str(partition))

    def check_rows():
        rows = sorted(catalog.wait_rows(node, "t", len(written)), key=lambda row: row["n"])
        equal([(row["n"], row["good"], row["_json"] and json.loads(row["_json"])) for row in rows],
              [(value["n"], value.get("good"), value if " " in "".join(value) else None) for value in written], "the rows")  # fmt: skip

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        written = []
        catalog.check_commit = refuse_names
        node.web.create("t", partitions_count=2)
        write([{"n": 1}, {"n": 2, "a b": 2, "good": 2, "c d": 2}])
        write([{"n": 3, "good": 3}], 1)
        node.create("lake", lake.sink(node, "t", catalog.settings | UPSERTS))
        check_rows()
        node.wait_trace("lake", "a column is not valid")
        node.wait_trace("lake", 'The field "a b" has a name or a type that the catalog refuses')
        equal(lake.position(catalog.metadata("t"))["misfits"], 1, "the count of misfits")

        stop(node)
        write([{"n": 4, "a b": 4}])
        node.resume("lake")
        check_rows()

        # Each refusal is followed by a record with another such name, until a commit has succeeded.
        def refuse_and_write(body):
            refused = refuse_names(body)
            if refused and sum(lake.position(catalog.metadata("t"))["offsets"]) < 5:
                write([{"n": len(written) + 1, f"name {len(written)}": 1}])
            return refused

        catalog.check_commit = refuse_and_write
        write([{"n": 5, "e f": 5}])
        lake.wait_position(node, lambda: catalog.metadata("t"), 5)
        check_rows()

        # Neither a lack of rights nor a refusal of the rows is a column's fault.
        catalog.check_commit = lambda body: refuse_names(body, 403)
        write([{"n": len(written) + 1, "g h": 1}])
        check("answers 403" in node.wait_failed("lake"), "the cause")
        catalog.check_commit = lambda body: refusal(400, "no rows") if "add-snapshot" in str(body) else None
        node.change("lake", {"iceberg.control.commit.interval-ms": 201})
        equal(node.wait_trace("lake", "no rows")["state"], "FAILED", "the task")


@case(seconds=300, needs=())
def passing_refusals_cost_no_column():
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        refusals = []
        catalog.check_commit = lambda body: refusals.pop() if refusals else None
        node.produce("t", ['{"n": 0}'])
        node.create("lake", lake.sink(node, "t", catalog.settings))
        catalog.wait_rows(node, "t", 1)

        for total, n in enumerate((2, 1, 3), 2):
            refusals += [refusal(400, "slow down")] * n
            node.produce("t", [json.dumps({"n": n, f"new{n}": n})])
            rows = catalog.wait_rows(node, "t", total)
            equal([(row.get(f"new{n}"), row["_json"]) for row in rows if row["n"] == n], [(n, None)], f"the row after {n} refusals")


@case(seconds=300, needs=())
def refused_fields_within_columns():
    text = {"type": "string"}
    pair = struct(**{"a b": text, "good": text})
    schema = struct(**{"s": pair, "bad struct": pair, "only": struct(**{"a b": text}), "items": {"type": "array", "items": pair},
                       "bad map": {"type": "map", "keys": text, "values": text}, "m": {"type": "map", "keys": text, "values": text}})  # fmt: skip
    both = {"a b": "x", "good": "y"}
    value = {"s": both, "bad struct": both, "only": {"a b": "x"}, "items": [both], "bad map": {"k": "v"}, "m": {"k": "v"}}

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        catalog.check_commit = refuse_names
        node.produce("t", [typed(schema, value)])
        node.create("lake", lake.sink(node, "t", catalog.settings | {"value.converter.schemas.enable": "true"}))
        (row,) = catalog.wait_rows(node, "t", 1)
        cells = {name: cell for name, cell in row.items() if name[0] != "_"}
        equal(cells, {"s": {"good": "y"}, "items": [{"good": "y"}], "m": [("k", "v")]}, "the cells")
        equal(json.loads(row["_json"]), value, "the whole value")


@case(seconds=300, needs=())
def names_in_lower_case():
    def cells(table, total):
        rows = catalog.wait_rows(node, table, total)
        return [{name: cell for name, cell in row.items() if cell not in (None, []) and not name.startswith("_kafka")} for row in rows]

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        config = lake.sink(node, "t,u", catalog.settings | {"value.converter.schemas.enable": None})
        check("Athena" in str(node.warnings(config | {"iceberg.catalog.rest.signing-name": "s3tables"})), "there is no warning")
        node.web.create("u")
        node.produce("t", ['{"Old":1}'])
        node.create("lake", config)
        catalog.wait_rows(node, "t", 1)

        node.change("lake", {"iceberg.column-names": "lower"})
        node.wait_trace("lake", "keeps its field Old")
        node.produce("t", ['{"Old":2,"userId":2,"ÄPFEL":2}', '{"USERID":3}', '{"userid":4,"userId":5}'])
        equal(cells("t", 4), [{"Old": 1}, {"Old": 2, "userid": 2, "äpfel": 2}, {"userid": 3}, {"_json": '{"userid":4,"userId":5}'}], "plain JSON")

        with catalog.lock:
            catalog.load("t").update_schema().rename_column("Old", "old").commit()
        node.produce("t", ['{"Old":6}'])
        equal([row.get("old") for row in cells("t", 5)], [1, 2, None, None, 6], "a column that has been renamed")

        text, number = {"type": "string"}, {"type": "int32"}
        node.produce("u", [typed(struct(userId=number, Lines={"type": "array", "items": struct(SKU=text)}), {"userId": 1, "Lines": [{"SKU": "a"}]}),
                           typed(struct(UserID=text), {"UserID": "two"}),
                           typed(struct(userId=number, userid=number), {"userId": 3, "userid": 4})])  # fmt: skip
        equal(cells("u", 3), [{"userid": 1, "lines": [{"sku": "a"}]}, {"userid__string": "two"}, {"userid": 4, "_json": '{"userId":3,"userid":4}'}],
              "with schemas")  # fmt: skip


@case(seconds=600, needs=())
def rows_of_many_days_share_a_file():
    def files(table):
        return sorted((task.file.spec_id, task.file.record_count) for task in table.scan().plan_files())

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog, CatalogMock(node.path("strict")) as strict:
        topic = Topic(node.bootstrap)
        topic.write_days(120)
        topic.write(range(8000))
        strict.check_commit = lambda body: refusal(400, "one spec") if "add-spec" in str(body) else None
        for name, more in (("lake", MAINTAINED), ("outside", catalog.settings), ("strict", strict.settings)):
            node.create(name, lake.sink(node, "t", more | {"iceberg.control.commit.interval-ms": 2000}))

        topic.check_rows(lake.wait_rows(node, "t", topic.count))
        topic.check_rows(catalog.wait_rows(node, "t", topic.count, "outside"))
        topic.check_rows(strict.wait_rows(node, "t", topic.count, "strict"))
        for table in (lake.load(node, "t"), catalog.load("t")):
            equal((files(table), table.spec().spec_id), ([(0, 8001), (1, 119)], 0), "the files, and the default spec")
            day = datetime.datetime.fromtimestamp(NOON / 1000 - 7 * 86400, datetime.UTC).isoformat()
            equal([row["n"] for row in lake.rows(table, row_filter=f"_kafka_timestamp = '{day}'")], [8], "one day's rows")
        equal(len(files(strict.load("t"))), 120, "the files in a catalog that refuses the spec")
        node.wait_trace("strict", "one spec")

        # Such files are merged like those of any partition.
        for name in ("outside", "strict"):
            node.delete(name)
        for _ in range(9):
            stop(node)
            topic.write_days(120)
            node.resume("lake")
            lake.wait_position(node, lambda: lake.metadata(node, "t"), topic.count)
        wait_for(lambda: summary(lake.metadata(node, "t"))["total-data-files"] == 2, "a merge", TIMEOUT)
        topic.check_rows(lake.rows(lake.load(node, "t")))
        equal(files(lake.load(node, "t")), [(0, 8001), (1, 1199)], "the merged files")
        check_snapshots(lake.load(node, "t"))


if __name__ == "__main__":
    main()
