"""An outside Iceberg catalog on loopback: pyiceberg's SqlCatalog behind the REST protocol. So pyiceberg parses each message, and checks
its requirements and updates."""

import json
import os
import pathlib
import threading

from lib import lake
from lib.http_mock import HttpMock, Last, response

WAREHOUSE, PREFIX = "east & west", "main%7Ceast"
STATUSES = {"NoSuchTableError": 404, "NoSuchNamespaceError": 404, "CommitFailedException": 409, "TableAlreadyExistsError": 409,
            "NamespaceAlreadyExistsError": 409, "ValueError": 400, "ValidationError": 400}  # fmt: skip


def answer(value, status=200):
    return response(status, json.dumps(value).encode(), Content_Type="application/json")


def refusal(status, message="refused"):
    return answer({"error": {"message": message, "type": "RESTException", "code": status}}, status)


class CatalogMock(HttpMock):
    """sql: the catalog itself, for another engine. settings: of a connector. commits: the body and the status of each that was tried.

    faults: each of the next commits takes one. It gets the function that applies the commit and gives the usual response, and returns the
    bytes to send. check_login: returns a refusal for a request, or None. chooses_locations: a client's location is refused.
    reserved: folders in which no table may be created, as Lakekeeper keeps those of dropped tables. hides_history: as by Nessie,
    only the current snapshot is served, without its parent's id. check_commit: returns a refusal for a commit's body, or None.

    A new table's columns are reversed, so that they get other ids than the client gave them."""

    def __init__(self, folder, chooses_locations=False):
        os.makedirs(folder, exist_ok=True)
        self.sql = lake.module("pyiceberg.catalog.sql").SqlCatalog("outside", uri=f"sqlite:///{folder}/catalog.db", warehouse=f"file://{folder}")
        self.chooses_locations, self.check_login = chooses_locations, lambda _: None
        self.faults, self.commits, self.lock = [], [], threading.RLock()
        self.reserved, self.hides_history, self.check_commit = [], False, lambda _: None
        super().__init__(self.serve)
        self.settings = {"iceberg.catalog.type": "rest", "iceberg.catalog.uri": f"{self.url}/api/", "iceberg.catalog.warehouse": WAREHOUSE}

    def load(self, table):
        return self.sql.load_table(("kafka", table))

    def metadata(self, table):
        with self.lock:
            return json.loads(self.load(table).metadata.model_dump_json()) if self.sql.table_exists(("kafka", table)) else None

    def wait_rows(self, node, table, total, connector="lake"):
        lake.wait_position(node, lambda: self.metadata(table), total, connector)
        with self.lock:  # no snapshot expires under the scan
            return lake.rows(self.load(table))

    def table_answer(self, table):
        metadata = json.loads(table.metadata.model_dump_json())
        if self.hides_history:
            current = [snapshot for snapshot in metadata["snapshots"] if snapshot["snapshot-id"] == metadata.get("current-snapshot-id")]
            current = [{name: value for name, value in snapshot.items() if name != "parent-snapshot-id"} for snapshot in current]
            metadata |= {"snapshots": current, "snapshot-log": metadata["snapshot-log"][-1:], "metadata-log": []}
        return answer({"metadata-location": table.metadata_location, "metadata": metadata})

    def serve(self, request):
        if refused := self.check_login(request):
            return refused
        if request.target == "/api/v1/config?warehouse=east%20%26%20west":
            return answer({"defaults": {"prefix": "unused"}, "overrides": {"prefix": PREFIX}})

        body = json.loads(request.body or "{}")
        match [request.method, *request.target.removeprefix(f"/api/v1/{PREFIX}/").split("/")]:
            case ["POST", "namespaces"]:
                return self.attempt(lambda: self.sql.create_namespace(tuple(body["namespace"])) or answer(body))
            case ["GET", "namespaces", name]:
                return self.attempt(lambda: answer({"namespace": [name], "properties": self.sql.load_namespace_properties(name)}))
            case ["POST", "namespaces", name, "tables"]:
                return self.attempt(lambda: self.create(name, body))
            case ["GET", "namespaces", name, "tables", table]:
                return self.attempt(lambda: self.table_answer(self.sql.load_table((name, table))))
            case ["POST", "namespaces", name, "tables", table] if self.faults:
                return Last(self.faults.pop(0)(lambda: self.commit(name, table, body)))
            case ["POST", "namespaces", name, "tables", table]:
                return self.commit(name, table, body)
        return refusal(404, f"nothing is at {request.target}")

    def attempt(self, work):
        with self.lock:
            try:
                return work()
            except Exception as e:  # pylint: disable=broad-except
                return refusal(STATUSES[type(e).__name__], str(e))

    def create(self, namespace, body):
        if self.chooses_locations and "location" in body:
            return refusal(403, "the catalog chooses the location")
        if any(f"{body.get('location', 'default')}/".startswith(f"{folder}/") for folder in self.reserved):
            return answer({"error": {"message": "the location is taken", "type": "LocationAlreadyTaken", "code": 409}}, 409)
        schema = lake.module("pyiceberg.schema").Schema.model_validate({**body["schema"], "fields": body["schema"]["fields"][::-1]})
        spec = lake.module("pyiceberg.partitioning").PartitionSpec.model_validate(body["partition-spec"])
        table = self.sql.create_table((namespace, body["name"]), schema, body.get("location"), spec, properties=body["properties"])

        # UUIDs of version 7 begin alike if their tables are created in the same minute.
        file = pathlib.Path(table.metadata_location.removeprefix("file://"))
        uuid = str(table.metadata.table_uuid)
        file.write_text(file.read_text(encoding="utf-8").replace(uuid, f"019a0b1c{uuid[8:]}"), encoding="utf-8")
        return self.table_answer(self.sql.load_table(table.name()))

    def commit(self, namespace, table, body):
        def apply():
            whole = json.dumps({**body, "identifier": {"namespace": [namespace], "name": table}})
            request = lake.module("pyiceberg.table").CommitTableRequest.model_validate_json(whole)
            return self.table_answer(self.sql.commit_table(self.sql.load_table((namespace, table)), request.requirements, request.updates))

        with self.lock:
            sent = self.check_commit(body) or self.attempt(apply)
            self.commits.append((body, int(sent.split()[1])))
        return sent
