"""IcebergSink and catalogs: the built-in one's routes and rights, outside ones that lose answers or have other writers, and what users
see of the tables. Every file, server and address here is the test's own."""

import base64
import hashlib
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import time
from urllib.parse import parse_qsl, urlencode

from lib import aws, lake, s3, wire
from lib.broker import free_port, ottla_binary
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import TIMEOUT, Connect, ConnectNode, ConnectWeb, route
from lib.dead_port import dead
from lib.http_mock import HttpMock, response
from lib.rest_catalog import CatalogMock, answer, refusal
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow

UPSERTS = {"iceberg.tables.upsert-mode-enabled": "true"}
LOOPBACK_LISTED = {"ottla.connect.allowed.hosts": "127.0.0.1"}
TABLES = "namespaces/kafka/tables"


def produce(node, topic, numbers, **fields):
    """There are three keys."""
    node.produce(topic, [json.dumps({"key": f"k{n % 3}", "value": json.dumps({"n": n, **fields})}) for n in numbers], "-f", "json")


def numbers_of(rows):
    return sorted(row["n"] for row in rows)


def says(text, *words):
    check(all(word in str(text) for word in words), f"{words} in: {text}")


def ottla(node, *words):
    """Its output, and then its errors."""
    done = subprocess.run([ottla_binary(), *words, "-b", node.bootstrap], capture_output=True, text=True, timeout=TIMEOUT, check=False)
    return done.stdout + done.stderr


def stop(node, name):
    node.stop(name)
    wait_for(lambda: node.status(name)["connector"]["state"] == "STOPPED", f"{name} to stop", TIMEOUT)


# ---- the built-in catalog ----


def get(node, path):
    return node.expect(200, "GET", f"/iceberg/v1/{path}")


def refused(node, status, path, method="GET"):
    """Returns the error's type and message."""
    error = node.expect(status, method, f"/iceberg/v1/{path}")["error"]
    equal(error["code"], status, "the error's code")
    return f"{error['type']}: {error['message']}"


def listed(node):
    return [table["name"] for table in get(node, TABLES)["identifiers"]]


def wait_served(node, table, total, connector="lake", namespace="kafka"):
    return lake.wait_position(node, lambda: lake.metadata(node, table, namespace), total, connector)


@case(seconds=300, needs=())
def the_routes():
    with ConnectNode() as node:
        equal(get(node, "namespaces"), {"namespaces": []}, "without a sink")
        produce(node, "Shop.orders", range(3))
        produce(node, "gone", [7])
        node.create("lake", lake.sink(node, "Shop.orders,gone"))
        equal(numbers_of(lake.wait_rows(node, "shop_orders", 3)), [0, 1, 2], "the rows")
        equal(wait_served(node, "gone", 1), lake.metadata_in(node.path("lake"), "gone"), "the metadata, with its ids of 63 bits")

        catalog = lake.catalog(node)
        equal((catalog.list_namespaces(), catalog.list_namespaces("kafka")), ([("kafka",)], []), "the namespaces")
        equal(catalog.list_tables("kafka"), [("kafka", "gone"), ("kafka", "shop_orders")], "the tables")
        equal(catalog.load_namespace_properties("kafka"), {}, "the properties")
        equal(get(node, "namespaces?parent=&pageToken="), {"namespaces": [["kafka"]]}, "with an empty parent")
        for endpoint in get(node, "config")["endpoints"]:
            method, path = endpoint.replace("/{prefix}", "").split()
            node.expect({"GET": 200, "HEAD": 204}[method], method, "/iceberg" + path.format(namespace="kafka", table="gone"))

        # The second is how Spark first asks for a metadata table.
        for path in (f"{TABLES}/none", "namespaces/kafka%1Fgone/tables/snapshots", f"{TABLES}/..%2Fkafka%2Fgone", f"{TABLES}/{'x' * 3000}"):
            says(refused(node, 404, path), "NoSuchTableException")
            node.expect(404, "HEAD", f"/iceberg/v1/{path}")
        for path in ("namespaces/none", "namespaces/none/tables", "namespaces?parent=none"):
            says(refused(node, 404, path), "NoSuchNamespaceException")
        refused(node, 404, "namespaces/kafka/views")
        for method, path in (("POST", TABLES), ("POST", f"{TABLES}/gone"), ("DELETE", f"{TABLES}/gone"), ("POST", "tables/rename")):
            says(refused(node, 403, path, method), "ForbiddenException", "read-only")
        equal(sorted(os.listdir(node.path("lake/kafka"))), ["gone", "shop_orders"], "the folders")

        node.produce("Shop.orders", ["not JSON"])
        node.wait_failed("lake")
        equal(listed(node), ["gone", "shop_orders"], "the tables of a failed sink")
        stop(node, "lake")
        node.change("lake", {"topics": "Shop.orders"})
        equal(node.web.v3("topics/gone?force=true", "DELETE")[0], 204, "deleting a topic")
        equal(numbers_of(lake.rows(lake.load(node, "gone"))), [7], "the table of a deleted topic, of a stopped sink")

        node.change("lake", {"iceberg.catalog.uri": f"http://{dead().address}"})
        refused(node, 404, f"{TABLES}/gone")


@case(seconds=300, needs=())
def a_table_needs_read_on_its_topic():
    with (tempfile.TemporaryDirectory() as files, Guarded(**AUTHORIZER).start() as broker,
          ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": files}) as admin):  # fmt: skip
        for topic in ("hr.pay", "orders"):
            produce(admin, topic, [1])
        admin.create("lake", lake.sink(admin, "hr.pay,orders", {"directory": f"{files}/lake"}))
        for table in ("hr_pay", "orders"):
            wait_served(admin, table, 1)
        stop(admin, "lake")

        own = {"ottla.connect.allowed.paths": files, "ottla.schemas.client.bootstrap.servers": broker.bootstrap,
               "ottla.schemas.client.security.protocol": "PLAINTEXT"}  # fmt: skip
        with Web(broker.guarded, *SCRAM, *(word for pair in own.items() for word in ("-X", "=".join(pair)))) as web:
            bob = Connect(web, broker.guarded)
            for web.login in (None, "Bearer None"):
                says(refused(bob, 401, "config"), "NotAuthorizedException")

            web.login = "Basic " + base64.b64encode(b"bob:b").decode()
            equal(get(bob, "namespaces"), {"namespaces": []}, "without a right")
            for path in ("namespaces/kafka", TABLES, f"{TABLES}/orders", "namespaces?parent=kafka"):
                refused(bob, 404, path)

            for operation, topic in (("WRITE", "hr.pay"), ("READ", "hr_pay"), ("READ", "orders")):
                equal(admin.web.v3("acls", "POST", allow("User:bob", operation, topic))[0], 201, "a grant")
            wait_for(lambda: lake.metadata(bob, "orders"), "the grants", TIMEOUT)
            equal(listed(bob), ["orders"], "bob's tables")
            equal(refused(bob, 404, f"{TABLES}/hr_pay"), refused(bob, 404, f"{TABLES}/none").replace("none", "hr_pay"), "a hidden table")

            equal(admin.web.v3("topics/orders?force=true", "DELETE")[0], 204, "deleting a topic")
            login = {"auth": {"type": "basic", "basic": {"username": "bob", "password": "b"}}}
            equal(numbers_of(lake.rows(lake.load(bob, "orders", properties=login))), [1], "the rows")

            os.rename(f"{files}/lake", f"{files}/away")
            says(refused(admin, 503, f"{TABLES}/orders"), "Connector lake", f"{files}/lake is missing")
            check("lake" not in refused(bob, 503, f"{TABLES}/orders"), "bob learns of a connector")
            equal(os.listdir(files), ["away"], "the folders after those requests")


def ask_token(web, headers=None, **form):
    headers = {"Content-Type": "application/x-www-form-urlencoded", **(headers or {})}
    return web.ask("/iceberg/v1/oauth/tokens", "POST", urlencode(form).encode(), headers)


@case(seconds=300, needs=())
def tokens_for_users_with_passwords():
    """The requests are those of Iceberg's Java library, which Trino uses."""

    def log_in(name="bob", password="b"):
        return ask_token(web, grant_type="client_credentials", client_id=name, client_secret=password, scope="catalog")

    def renew(token, login):
        return ask_token(web, {"Authorization": login}, grant_type="urn:ietf:params:oauth:grant-type:token-exchange", scope="catalog",
                         subject_token=token, subject_token_type="urn:ietf:params:oauth:token-type:access_token")  # fmt: skip

    def status(path, token):
        return web.ask(path, headers={"Authorization": f"Bearer {token}"})[0]

    def error(got):
        return got[0], got[1].get("error")

    with (tempfile.TemporaryDirectory() as files, Guarded(**AUTHORIZER).start() as broker,
          ConnectWeb(broker.bootstrap, {"ottla.connect.allowed.paths": files}) as admin):  # fmt: skip
        for topic in ("hr.pay", "orders"):
            produce(admin, topic, [1])
        admin.create("lake", lake.sink(admin, "hr.pay,orders", {"directory": f"{files}/lake"}))
        equal(admin.web.v3("acls", "POST", allow("User:bob", "READ", "orders"))[0], 201, "a grant")
        for table in ("hr_pay", "orders"):
            wait_served(admin, table, 1)
        equal(numbers_of(lake.rows(lake.load(admin, "orders", properties={"credential": "any:body"}))), [1], "where nobody logs in")

        own = {"ottla.connect.allowed.paths": files, "ottla.schemas.client.bootstrap.servers": broker.bootstrap,
               "ottla.schemas.client.security.protocol": "PLAINTEXT", "ottla.connect.run.tasks": "never",
               "ottla.rest.login.check.ms": 100}  # fmt: skip
        with Web(broker.guarded, *SCRAM, *(word for key, value in own.items() for word in ("-X", f"{key}={value}"))) as web:
            bob, basic = Connect(web, broker.guarded), "Basic " + base64.b64encode(b"bob:b").decode()
            equal(lake.catalog(bob, {"credential": "bob:b"}).list_tables("kafka"), [("kafka", "orders")], "bob's tables")

            issued = log_in()[1]
            token = issued["access_token"]
            equal((issued["token_type"], issued["expires_in"]), ("bearer", 300), "the answer")
            equal([status(f"/iceberg/v1/{TABLES}/{table}", token) for table in ("orders", "hr_pay")], [200, 404], "with the token")
            check(len({log_in()[1]["access_token"] for _ in range(20)}) <= 2, "each request takes a session of its own")

            equal([status(path, token) for path in ("/api/topics", "/connectors", "/subjects")], [401] * 3, "outside the catalog")
            cookie = f"ottla-{web.address.rpartition(':')[2]}={token.rpartition('-')[2]}"
            equal(web.ask("/api/session", headers={"Cookie": cookie})[0], 401, "the token as a cookie")

            constant, wrong = (f"ottla-basic-{base64.b64encode(pair).decode()}" for pair in (b"bob:b", b"bob:wrong"))
            equal([status(f"/iceberg/v1/{TABLES}/{table}", constant) for table in ("orders", "hr_pay")], [200, 404], "with a password as the token")
            equal([status("/api/topics", constant), status("/iceberg/v1/config", wrong)], [401, 401], "outside the catalog, and with a wrong one")
            says(web.ask("/iceberg/v1/config", headers={"Authorization": "Bearer ottla-basic-bob:b"}), "401", "base64 of name:password")

            stale = f"{token[:-4]}gone"
            equal((status("/iceberg/v1/config", stale), error(renew(stale, f"Bearer {stale}"))), (401, (401, "invalid_client")), "a stale token")
            by_header = ask_token(web, {"Authorization": basic}, grant_type="client_credentials")
            encoded = ask_token(web, {"Authorization": "Basic " + base64.b64encode(b"%62ob:%62").decode()}, grant_type="client_credentials")
            for got in (renew(token, f"Bearer {token}"), renew(stale, basic), by_header, encoded):
                equal(status(f"/iceberg/v1/{TABLES}/orders", got[1]["access_token"]), 200, "with a new token")

            equal([error(log_in(password="wrong")), error(log_in(name="")), error(renew("a.user.jwt", f"Bearer {token}")),
                   error(ask_token(web, grant_type="password")), error(ask_token(web))],
                  [(401, "invalid_client"), (401, "invalid_client"), (400, "invalid_grant"), (400, "unsupported_grant_type"),
                   (400, "invalid_request")], "the refusals")  # fmt: skip

            ottla(admin, "user", "delete", "bob", "--force")
            wait_for(lambda: {status("/iceberg/v1/config", each) for each in (token, constant)} == {401}, "tokens to end with their user", TIMEOUT)

        own["ottla.rest.login.max.age.ms"] = 2000
        with Web(broker.guarded, *SCRAM, *(word for key, value in own.items() for word in ("-X", f"{key}={value}"))) as web:
            tokens = [log_in("alice", "secret")[1]["access_token"]]

            def has_ended():
                tokens.append(renew(tokens[-1], f"Bearer {tokens[-1]}")[1].get("access_token", tokens[-1]))
                return status("/iceberg/v1/config", tokens[-1]) == 401

            wait_for(has_ended, "a token to end although it is renewed", TIMEOUT)


@case(seconds=300, needs=())
def stores_that_clash_or_cannot_be_read():
    provided = pathlib.Path(case_folder(), "provided.properties")
    provided.write_text(f"key={s3.SECRET}\n", encoding="ascii")
    variable, prefix = f"${{file:{provided}:key}}", "ottla.connect.config.providers"
    providers = {prefix: "file", f"{prefix}.file.class": "FileConfigProvider", f"{prefix}.file.param.allowed.paths": provided}

    with ConnectNode(providers) as node, s3.S3Mock() as store:
        for key, value in (("directory", node.path(variable)), ("topics.dir", variable), ("iceberg.namespace", variable)):
            says(node.problems(lake.sink(node, "near", {key: value})).get(key), "provider")

        for name, more in (("near", {}), ("beside", {}), ("far", {**store.settings, "aws.secret.access.key": variable})):
            produce(node, name, [1])
            node.create(name, lake.sink(node, name, more))
            wait_served(node, name, 1, name)
            stop(node, name)
        store.calls.clear()
        equal(listed(node), ["beside", "far", "near"], "the tables")
        equal({call.action for call in store.calls}, {"list", "get"}, "what the catalog asks of a store")

        with ConnectWeb(node.bootstrap, {**providers, "ottla.connect.host.name": "other", "ottla.connect.run.tasks": "never",
                                         "ottla.connect.allowed.paths": node.files}) as other:  # fmt: skip
            says(refused(other, 503, f"{TABLES}/near"), "Use the catalog of that host")
            equal(listed(other), ["far"], "the tables at another host")

        for store.outage in (lambda _: s3.error(403, "AccessDenied"), lambda _: s3.error(404, "NoSuchBucket"), lambda _: threading.Event().wait()):
            for path in (f"{TABLES}/far", TABLES):
                says(refused(node, 503, path), "ServiceUnavailableException", "Connector far")
            get(node, f"{TABLES}/near")
        store.outage = None

        node.create("again", lake.sink(node, "far"))
        lake.wait_position(node, lambda: lake.metadata_in(node.path("lake"), "far"), 1, "again")
        says(refused(node, 409, f"{TABLES}/far"), "again and far", "iceberg.namespace")
        equal(listed(node), ["beside", "far", "near"], "the tables, of which one is there twice")
        provided.unlink()
        says(refused(node, 503, f"{TABLES}/far"), "Connector far")
        node.delete("far")
        get(node, f"{TABLES}/far")


@case(seconds=300, needs=())
def unusable_metadata_costs_only_its_table():
    with ConnectNode({"ottla.rest.memory.bytes": 64 << 20}) as node:
        for topic in ("good", "bad"):
            produce(node, topic, [1])
        node.create("lake", lake.sink(node, "good,bad"))
        wait_served(node, "good", 1)
        intact = wait_served(node, "bad", 1)
        stop(node, "lake")

        newest = pathlib.Path(lake.versions(node.path("lake"), "bad")[-1])
        damages = {"is not JSON": "", "ottla.rest.memory.bytes": json.dumps({**intact, "more": [[]] * 500000}),
                   "ottla.position": json.dumps({**intact, "properties": lake.metadata(node, "good")["properties"]})}  # fmt: skip
        for words, text in damages.items():
            newest.write_text(text, encoding="ascii")
            says(refused(node, 503, f"{TABLES}/bad"), words)
            equal(listed(node), ["good"], "the tables")

        outside = pathlib.Path(case_folder(), "outside.json")
        outside.write_text(json.dumps(intact), encoding="ascii")
        newest.unlink()
        newest.symlink_to(outside)
        says(refused(node, 503, f"{TABLES}/bad"), "ottla.connect.allowed.paths")
        get(node, f"{TABLES}/good")


# ---- what users see ----


@case(seconds=300, needs=())
def describe_shows_the_tables_and_offsets_change_nothing():
    def tables():
        return node.expect(200, "GET", route("lake", "/status?expand=progress"))["tables"]

    with ConnectNode() as node:
        produce(node, "orders", range(3))
        node.create("lake", lake.sink(node, "orders"))
        snapshot = wait_served(node, "orders", 3)["snapshots"][0]
        produce(node, "orders", [3], more=1)
        node.produce("orders", ['{"n": 4, "more": "text"}'])
        wait_for(lambda: [table["rows"] for table in tables()] == [5], "the figures", TIMEOUT)
        stop(node, "lake")

        table = lake.load(node, "orders")
        misfits, files = sum(row["_json"] is not None for row in lake.rows(table)), len(table.scan().plan_files())
        (shown,) = json.loads(ottla(node, "connector", "describe", "lake", "--json"))["tables"]
        equal([shown[name] for name in ("table", "files", "misfits", "committed_at")],
              ["kafka.orders", files, misfits, table.current_snapshot().timestamp_ms], "the figures")  # fmt: skip
        check(shown["misfit_at"] >= snapshot["timestamp-ms"], shown)
        (line,) = [line.split() for line in ottla(node, "connector", "describe", "lake").splitlines() if line.startswith("kafka.orders")]
        equal([line[1], line[2], line[-1]], ["5", str(files), str(misfits)], "the line")

        # Whoever may commit for the group can write anything there.
        figures = dict.fromkeys(("rows", "files", "bytes", "commit-ms", "misfits", "misfit-ms"), 1)
        for name, wanted in (("kafka.other", 1), ("\x1b[2J<b>", 0)):
            partition = {"partitionIndex": 0, "committedOffset": 5, "committedMetadata": json.dumps({"table": name, **figures})}
            with wire.Connection(node.bootstrap) as connection:
                connection.call("OffsetCommit", 8, groupId="connect-lake", topics=[{"name": "orders", "partitions": [partition]}])
            equal([table["table"] for table in tables()], [name] * wanted, "the tables")

        offsets = [{"partition": {"kafka_topic": "orders", "kafka_partition": 0}, "offset": {"kafka_offset": 1}}]
        says(node.expect(200, "PATCH", route("lake", "/offsets"), {"offsets": offsets}), "altered successfully", "its own position")
        says(ottla(node, "connector", "offsets", "lake", "--reset", "--force"), "its own position", "delete the table")
        node.resume("lake")
        wait_for(lambda: tables() == [shown], "the figures to return", TIMEOUT)

        stop(node, "lake")
        shutil.rmtree(node.path("lake/kafka/orders"))
        node.resume("lake")
        equal(len(lake.wait_rows(node, "orders", 5)), 5, "the rows after the table was deleted")
        node.change("lake", {"iceberg.namespace": "again"})
        equal(len(lake.wait_rows(node, "orders", 5, namespace="again")), 5, "the rows in another namespace")


@case(seconds=300, needs=())
def a_sink_that_commits_each_hour_is_not_stuck():
    def why():
        return ottla(node, "why", "group", "connect-lake")

    with ConnectNode({"ottla.group.patience.ms": 1000}) as node:
        node.web.create("orders", partitions_count=2)
        node.create("lake", lake.sink(node, "orders", {"iceberg.control.commit.interval-ms": 3600000}))
        wait_for(lambda: len(node.offsets("lake")) == 2, "the sink to start", TIMEOUT)
        for partition in "01":
            node.produce("orders", ['{"n": 1}'] * 2, "-p", partition)
        time.sleep(3)  # beyond the stall threshold, after which the offsets alone would make it stuck

        wait_for(lambda: "it keeps up, but has not committed all that it has read" in why(), "the group to keep up", TIMEOUT, 1)
        health = ottla(node, "cluster", "health")
        check(health.startswith("healthy") and "lake" not in health, health)
        equal([offset["offset"]["kafka_offset"] for offset in node.offsets("lake")], [0, 0], "the offsets, which are the table's")
        equal(node.expect(200, "GET", route("lake", "/status?expand=progress"))["tables"][0]["rows"], 0, "the rows")

        node.pause("lake")
        node.wait_tasks("lake", "PAUSED")
        node.produce("orders", ['{"n": 1}'] * 2)
        wait_for(lambda: "stuck" in why(), "a sink that does not read to count as stuck", TIMEOUT, 1)


@case(seconds=400, needs=("browser",))
def in_the_console():
    with ConnectNode() as node:
        node.produce("orders", ['{"n": 1}', '{"n": 2}', '{"n": [3]}'])
        node.web.browse("connectors", "tables", node.path("lake"))


# ---- outside catalogs ----


def check_lost_answers(more, expected):
    """expected: the numbers in the table after so many records."""
    held = []

    def hold(apply):
        held.append(apply)
        return response(504)

    stories = {
        "the answer is lost": [lambda apply: apply() and b""],
        "the answer is cut off": [lambda apply: apply()[:-20]],
        "the answer is a proxy's page": [lambda apply: apply() and response(200, b"<html>")],
        "the request arrives twice, and gets 409": [lambda apply: apply() and apply()],
        "500 after it was applied": [lambda apply: apply() and refusal(500)],
        "400 after it was applied": [lambda apply: apply() and refusal(400)],
        "409 without a reason": [lambda _: refusal(409)],
        "a proxy's 404": [lambda _: response(404)],
        "it lands just before the next attempt": [hold, lambda apply: held.pop()() and apply()],
        "it lands after the next attempt": [hold, lambda apply: (apply(), held.pop()())[0]],
        "nothing goes wrong": [],
    }
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        produce(node, "orders", range(2))
        node.create("lake", lake.sink(node, "orders", {**catalog.settings, **more}))
        catalog.wait_rows(node, "orders", 2)

        for i, (story, faults) in enumerate(stories.items(), 2):
            catalog.faults = list(faults)
            produce(node, "orders", range(2 * i - 2, 2 * i), **{f"column{i // 3}": i})
            equal(numbers_of(catalog.wait_rows(node, "orders", 2 * i)), expected(2 * i), story)
            equal(catalog.faults, [], f"the faults left of: {story}")

        table = catalog.load("orders")
        equal(table.location().rpartition("-")[0], f"file://{node.path('lake')}/kafka/orders", "the location")
        equal([(row["_kafka_offset"], row["_kafka_key"]) for row in lake.rows(table, row_filter="_kafka_offset = 23")], [(23, b"k2")], "a row")
        equal({status for _, status in catalog.commits}, {200, 409}, "pyiceberg's verdicts")
        equal(get(node, "namespaces"), {"namespaces": []}, "the built-in catalog")


@case(seconds=400, needs=())
def appends_with_lost_answers():
    check_lost_answers({}, lambda total: list(range(total)))


@case(seconds=400, needs=())
def upserts_with_lost_answers():
    check_lost_answers(UPSERTS, lambda total: list(range(total))[-3:])


def arrow_table(table, rows):
    return lake.module("pyarrow").Table.from_pylist(rows, schema=table.schema().as_arrow())


@case(seconds=400, needs=())
def another_engine_commits_first():
    """Each change lands while a commit of the sink is on its way."""
    text = lake.module("pyiceberg.types").StringType()

    def add_and_drop_a_column(table):
        table.update_schema().add_column("brief", text).commit()
        used_ids.append(table.schema().find_field("brief").field_id)
        table.update_schema().delete_column("brief").commit()

    def write_to_a_branch(table):
        table.manage_snapshots().create_branch(table.current_snapshot().snapshot_id, "audit").commit()
        table.append(arrow_table(table, [{"n": 100}]), branch="audit")

    changes = [
        (409, lambda table: table.delete("n = 1")),
        (409, lambda table: table.update_schema().add_column("theirs", text).rename_column("note", "remark").commit()),
        (409, add_and_drop_a_column),
        (400, write_to_a_branch),
        (200, lambda table: table.maintenance.expire_snapshots().by_id(table.snapshots()[0].snapshot_id).commit()),
    ]
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        produce(node, "orders", range(3), note="old")
        node.create("lake", lake.sink(node, "orders", catalog.settings))
        catalog.wait_rows(node, "orders", 3)

        used_ids = []
        for n, (status, change) in enumerate(changes, 3):
            catalog.commits.clear()
            catalog.faults.append(lambda apply, change=change: (change(catalog.load("orders")), apply())[1])
            produce(node, "orders", [n], **{f"ours{n}": n})
            rows = catalog.wait_rows(node, "orders", n + 1)
            equal((numbers_of(rows), rows[-1][f"ours{n}"], catalog.commits[0][1]), ([0, *range(2, n + 1)], n, status), f"after change {n}")

        equal(([row["remark"] for row in rows[:3]], {row["theirs"] for row in rows}), (["old", "old", None], {None}), "its columns")
        check(used_ids[0] not in catalog.load("orders").schema().field_ids, "the id of a dropped column is used again")
        equal(numbers_of(rows), numbers_of(lake.rows(catalog.load("orders"), row_filter="n < 100")), "with a filter")


@case(seconds=400, needs=())
def upserts_after_another_engine_has_moved_rows():
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        produce(node, "orders", range(3))
        node.create("lake", lake.sink(node, "orders", {**catalog.settings, **UPSERTS}))
        catalog.wait_rows(node, "orders", 3)

        # pyiceberg deletes a row by writing the others into a new file.
        catalog.faults.append(lambda apply: (catalog.load("orders").delete("n = 0"), apply())[1])
        produce(node, "orders", [4])
        equal(numbers_of(catalog.wait_rows(node, "orders", 4)), [2, 4], "after a delete during the commit")
        produce(node, "orders", [5, 6])
        equal(numbers_of(catalog.wait_rows(node, "orders", 6)), [4, 5, 6], "after each key has come again")


@case(seconds=400, needs=())
def maintenance_keeps_what_another_engine_has_done():
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        produce(node, "orders", range(3), note="old", dropped=1)
        brief = {"iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms": 1, "path.period": "none",
                 "iceberg.maintenance.interval-ms": 0}  # fmt: skip
        node.create("lake", lake.sink(node, "orders", {**catalog.settings, **brief}))
        catalog.wait_rows(node, "orders", 3)

        table = catalog.load("orders")
        tagged = table.current_snapshot().snapshot_id
        table.manage_snapshots().create_tag(tagged, "audit").commit()
        table.delete("n = 1")
        table.update_schema().rename_column("note", "remark").delete_column("dropped").commit()
        table.manage_snapshots().create_branch(table.current_snapshot().snapshot_id, "main", min_snapshots_to_keep=2).commit()
        for n in range(3, 15):
            produce(node, "orders", [n], dropped="new")
            lake.wait_position(node, lambda: catalog.metadata("orders"), n + 1)

        before = lake.rows(table.refresh())
        equal((numbers_of(before), before[0]["remark"], before[0]["dropped"]), ([0, *range(2, 15)], "old", None), "the rows")
        check(len(table.snapshots()) >= 14 and len(table.scan().plan_files()) >= 13, "maintenance has run unasked")

        def is_tidy():
            with catalog.lock:
                return len(table.refresh().snapshots()) == 3 and len(table.scan().plan_files()) < 5

        node.change("lake", {"iceberg.maintenance.interval-ms": 500})
        wait_for(is_tidy, "files to be merged, and snapshots to expire", TIMEOUT, 1)
        stop(node, "lake")
        equal(lake.rows(table.refresh()), before, "the rows after maintenance")
        equal(numbers_of(lake.rows(table, snapshot_id=tagged)), [0, 1, 2], "the tagged rows")
        equal(table.refs()["main"].min_snapshots_to_keep, 2, "the retention of main")

        expiries = [body for body, _ in catalog.commits if any(update["action"] == "remove-snapshots" for update in body["updates"])]
        check({"type": "assert-ref-snapshot-id", "ref": "audit", "snapshot-id": tagged} in expiries[0]["requirements"], expiries[0])


@case(seconds=300, needs=())
def a_tag_that_is_lost_with_its_snapshot_gets_a_warning():
    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog:
        brief = {"iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms": 1, "iceberg.maintenance.interval-ms": 500}
        produce(node, "orders", [0])
        node.create("lake", lake.sink(node, "orders", {**catalog.settings, **brief}))

        def expire_one(n):
            lake.wait_position(node, lambda: catalog.metadata("orders"), n)
            produce(node, "orders", [n])
            lake.wait_position(node, lambda: catalog.metadata("orders"), n + 1)
            wait_for(lambda: len(catalog.metadata("orders")["snapshots"]) == 1, "the older snapshot to expire", TIMEOUT, 0.1)

        expire_one(1)
        check("Another engine" not in str(node.status("lake")), "a warning without another engine")

        # Java's catalogs remove a tag with its snapshot. This one would spare both, so the tag goes first.
        def tag_meanwhile(body):
            for update in body["updates"]:
                if update["action"] == "remove-snapshots":
                    catalog.load("orders").manage_snapshots().create_tag(update["snapshot-ids"][0], "audit").commit()
                    catalog.load("orders").manage_snapshots().remove_tag("audit").commit()

        catalog.check_commit = tag_meanwhile
        expire_one(2)
        node.wait_trace("lake", "just as its old snapshots expired")


@case(seconds=300, needs=())
def tokens_and_credentials():
    valid, lifetime = {"a-static-token"}, 3600

    def issue(request):
        form = {"grant_type": "client_credentials", "client_id": "sink", "client_secret": "p&ss:w0rd", "scope": "ROLE:ALL"}
        if dict(parse_qsl(request.body.decode())) != form:
            return answer({"error": "invalid_client"}, 401)
        valid.add(token := f"issued-{len(issuer.requests):04}")
        return answer({"access_token": token, "token_type": "bearer", "expires_in": lifetime})

    def check_login(request):
        if request.target == "/api/v1/oauth/tokens":
            return issue(request)
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        return None if token in valid else refusal(401, f"{token} is unknown")

    def append(n):
        produce(node, "orders", [n])
        equal(numbers_of(catalog.wait_rows(node, "orders", n + 1)), list(range(n + 1)), "the rows")

    with ConnectNode(LOOPBACK_LISTED) as node, CatalogMock(node.path("catalog")) as catalog, HttpMock(issue) as issuer:
        catalog.check_login = check_login
        node.web.create("orders")
        node.create("lake", lake.sink(node, "orders", {**catalog.settings, "iceberg.catalog.token": "a-wrong-token"}))
        says(node.wait_failed("lake"), "answers 401", "iceberg.catalog.token", "[hidden] is unknown")
        equal(node.change("lake", {"iceberg.catalog.token": "a-static-token"})["config"]["iceberg.catalog.token"], "[hidden]", "the token")
        append(0)
        says(node.expect(400, "PATCH", route("lake", "/config"), {"iceberg.catalog.uri": issuer.url}), "iceberg.catalog.token")

        node.change("lake", {"iceberg.catalog.token": None, "iceberg.catalog.credential": "sink:wrong", "iceberg.catalog.scope": "ROLE:ALL"})
        says(node.wait_failed("lake"), "answers 401", "iceberg.catalog.credential")
        node.change("lake", {"iceberg.catalog.credential": "sink:p&ss:w0rd"})
        append(1)

        elsewhere = {"iceberg.catalog.oauth2-server-uri": f"{issuer.url}/token"}
        says(node.expect(400, "PATCH", route("lake", "/config"), elsewhere), "iceberg.catalog.credential")
        node.change("lake", {**elsewhere, "iceberg.catalog.credential": "sink:p&ss:w0rd"})
        node.wait_running("lake")
        append(2)
        equal(issuer.targets, ["/token"], "requests for a token that lasts")

        lifetime = 0
        valid.clear()
        append(3)
        issued = len(issuer.requests)
        append(4)
        check(len(issuer.requests) > issued, "a token is used beyond its lifetime")

        catalog.check_login = lambda _: refusal(401)
        produce(node, "orders", [5])
        says(node.wait_failed("lake"), "answers 401")


@case(seconds=300, needs=())
def signatures():
    """The prefix has a percent sign, which is encoded twice."""

    def check_login(request):
        key_id, scope, names, given = s3.AUTHORIZATION.fullmatch(request.headers["Authorization"]).groups()
        path, _, query = request.target.partition("?")
        signed = {name: request.headers[name] for name in names.split(";")}
        keys = next(iter(sts.sessions.values()), aws.Session(None, s3.SECRET, store.token))
        wanted = s3.signature(request.method, path, signed, scope, dict(parse_qsl(query)), keys.secret, hashlib.sha256(request.body).hexdigest())
        got = (key_id, scope[9:], signed["x-amz-security-token"], given)
        return None if got == (next(iter(sts.sessions), s3.KEY_ID), "eu-west-3/glue/aws4_request", keys.token, wanted) else refusal(403)

    def serve(request):
        if request.method == "POST":
            return check_login(request) or refusal(400, "the signature is right")
        return check_login(request) or (answer({"overrides": {"prefix": "a%3Ab"}}) if "/config" in request.target else refusal(404))

    role = "arn:aws:iam::123456789012:role/writer"
    with (ConnectNode(LOOPBACK_LISTED) as node, s3.S3Mock(token="of-the-session") as store, HttpMock(serve) as catalog,
          aws.Sts({role: aws.Role(s3.KEY_ID)}) as sts):  # fmt: skip
        own = {"uri": catalog.url, "warehouse": "a:b/c", "rest.sigv4-enabled": "true", "rest.signing-name": "glue",
               "rest.signing-region": "eu-west-3"}  # fmt: skip
        produce(node, "orders", [1])
        node.create("lake", lake.sink(node, "orders", {**store.settings, **{f"iceberg.catalog.{key}": value for key, value in own.items()}}))
        says(node.wait_failed("lake"), "Cannot create the namespace kafka", "the signature is right")

        node.change("lake", {**store.settings, "aws.session.token": None, "aws.sts.role.arn": role, "aws.sts.config.endpoint": sts.url})
        says(node.wait_failed("lake"), "the signature is right")
        equal(len(sts.sessions), 1, "the role's sessions")


@case(seconds=300, needs=())
def wrong_settings_say_what_to_do():
    with HttpMock() as catalog, ConnectNode({"ottla.connect.allowed.hosts": f"127.0.0.1:{catalog.port}"}) as node:
        rows = [
            ({"uri": f"http://{dead().address}"}, "uri", "ottla.connect.allowed.hosts"),
            ({"oauth2-server-uri": f"http://{dead().address}"}, "oauth2-server-uri", "ottla.connect.allowed.hosts"),
            ({"uri": f"thrift://{dead().address}"}, "uri", "http://"),
            ({"uri": None, "warehouse": "east"}, "uri", "remove iceberg.catalog.warehouse"),
            ({"type": "hive"}, "type", "built-in"),
            ({"s3.endpoint": catalog.url}, "s3.endpoint", "store.url"),
            ({"token": "one", "credential": "other"}, "token", "one login"),
            ({"token": "two\nlines"}, "token", "one line"),
            ({"rest.sigv4-enabled": "true"}, "rest.sigv4-enabled", "own credentials are never used"),
        ]
        for own, key, words in rows:
            config = lake.sink(node, "orders", {f"iceberg.catalog.{name}": value for name, value in {"uri": catalog.url, **own}.items()})
            says(node.problems(config).get(f"iceberg.catalog.{key}"), words)

        produce(node, "orders", [1])
        node.create("lake", lake.sink(node, "orders", {"iceberg.catalog.uri": catalog.url}))
        node.wait_trace("lake", "answers 404. Check iceberg.catalog.uri")
        catalog.answer = lambda _: response(200, b"<html>")
        says(node.wait_failed("lake"), "not that of a REST catalog")


@case(seconds=300, needs=())
def a_catalog_that_chooses_locations():
    with (ConnectNode() as node, CatalogMock(node.path("catalog"), chooses_locations=True) as inside,
          CatalogMock(case_folder(), chooses_locations=True) as outside):  # fmt: skip
        produce(node, "orders", range(2))
        node.create("out", lake.sink(node, "orders", outside.settings))
        says(node.wait_failed("out"), "ottla.connect.allowed.paths")
        equal({path.suffix for path in pathlib.Path(case_folder()).rglob("*") if path.is_file()}, {".db", ".json"}, "the files out there")

        node.create("lake", lake.sink(node, "orders", inside.settings))
        equal(numbers_of(inside.wait_rows(node, "orders", 2)), [0, 1], "the rows")
        check(all(node.path("catalog") in task.file.file_path for task in inside.load("orders").scan().plan_files()), "files are elsewhere")

        # The default allows all of loopback, so what a server there says is not for users.
        inside.faults.append(lambda _: refusal(403, "a private remark"))
        produce(node, "orders", [2])
        trace = node.wait_failed("lake")
        says(trace, "answers 403", "hidden until ottla.connect.allowed.hosts")
        check("private" not in trace, trace)


@case(seconds=900, needs=())
def seaweedfs_as_store_and_catalog():
    def read(table):
        """Without pyiceberg's client, which needs boto3 to sign."""
        text = s3.ask_service(catalog, "GET", f"/v1/tables/{TABLES}/{table}")
        return json.loads(text) if text else {}

    def wait_rows(table, total):
        lake.wait_position(node, lambda: read(table).get("metadata"), total, table)
        return lake.rows(lake.module("pyiceberg.table").StaticTable.from_metadata(read(table)["metadata-location"], access))

    catalog = f"http://127.0.0.1:{(port := free_port())}"
    with s3.seaweedfs(catalog_port=port) as url, ConnectNode(LOOPBACK_LISTED) as node:
        s3.create_table_bucket(url, "tables")
        access = lake.s3_properties(s3.settings(url))
        outside = {**s3.settings(url), "s3.bucket.name": "tables", "iceberg.catalog.uri": catalog, "iceberg.catalog.warehouse": "s3://tables/",
                   "iceberg.catalog.rest.sigv4-enabled": "true", "iceberg.catalog.rest.signing-name": "s3"}  # fmt: skip
        sinks = {"built_in": s3.settings(url), "appends": outside, "upserts": {**outside, **UPSERTS, "iceberg.catalog.warehouse": None}}
        for name, more in sinks.items():
            node.web.create(name)
            node.create(name, lake.sink(node, name, more))

        for total in (2, 4, 6):
            if total == 6:
                node.change("appends", {**outside, "iceberg.catalog.warehouse": "unknown", "iceberg.catalog.prefix": "tables"})
            for name in sinks:
                produce(node, name, range(total - 2, total), **{f"column{total}": 1})
            equal(numbers_of(lake.wait_rows(node, "built_in", total, "built_in", properties=access)), list(range(total)), "by the built-in catalog")
            equal(numbers_of(wait_rows("appends", total)), list(range(total)), "the appended rows")
            equal(numbers_of(wait_rows("upserts", total)), list(range(total))[-3:], "the upserted rows")

        node.change("appends", {"aws.secret.access.key": "a-wrong-secret"})
        says(node.wait_failed("appends"), "the catalog answers 40")


if __name__ == "__main__":
    main()
