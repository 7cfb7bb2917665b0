"""The guest calls every route of /openapi.json, with the example that it has there. That covers REST, the console, the registry and connectors.

As in by_kafka.py, only GET is aimed at what the guest may change."""

import contextlib
import itertools
import json
import re
from urllib.parse import quote

from lib.case import wait_for
from lib.dead_port import dead
from sweeps.rights.cluster import TIMEOUT, Http
from sweeps.rights.marks import WRITTEN
from sweeps.rights.users import GUEST
from sweeps.rights.world import ORDINARY, TABLES, V2

PARAMETER = re.compile(r"\{(\w+)\}")
ANOTHER_SERVER = re.compile(r"^\w+://|^[\w.-]+:\d+$")
MOST_AIMS = 5  # of one route that is not in EVERY_AIM
EVERY_AIM = ("api_messages", "api_copy_messages", "v3_produce", "kc_config")
QUERIES = {"api_messages": "?from=start&limit=1000", "kc_list": "?expand=info&expand=status", "v2_records": "?timeout=100"}
FIXED = {
    "id": ["1"], "guid": ["0"], "version": ["1", "latest"], "context": [".other"], "resource": ["4711"], "partition": ["0"],
    "namespace": ["-", "kafka"], "table": list(TABLES),
    "broker": ["1"], "node": ["1"], "task": ["0"], "process": ["1"], "instance": ["reader"], "consumer": ["reader"], "user": ["team"],
    "mechanism": ["SCRAM-SHA-512"], "kind": ["cluster"], "link": ["standby"], "verb": ["pause", "delete"], "rule": ["NodeDown"],
    "plugin": ["HttpSink"], "name": ["retention.ms", "delegation.token.secret.key", "listener.name.clients.ssl.key.password", "ottla.link.standby"],
}  # fmt: skip


def choices_for(judge, method, cluster_id):
    """The values of each parameter of a path."""
    state, names = judge.state, judge.state.names if method == "GET" else judge.foreign
    return {
        **FIXED,
        "cluster": [cluster_id],
        "topic": names("topic"),
        "group": names("group"),
        "subject": [name for name in state.subjects if name.removesuffix("-value") in names("topic")],
        "connector": list(state.of_cluster("the connectors")),
        "silence": state.silences,
    }


def adapt(example, topic, world, key=None):
    """Makes an example's body about the topic, and makes it act. It names no server and no file but the sweep's own."""
    if isinstance(example, dict):
        return {name: adapt(value, topic, world, name) for name, value in example.items()}
    if isinstance(example, list):
        return [adapt(value, topic, world) for value in example]

    if key in ("execute", "price", "before"):
        return {"execute": True, "price": WRITTEN, "before": "1"}[key]
    if not isinstance(example, str):
        return example
    if ANOTHER_SERVER.search(example):
        return f"http://{dead().address}" if "://" in example else dead().address
    if example.startswith("/"):
        return str(world.files / "source")
    return topic if example in ("orders", "orders-copy") else example


def attempt(judge, web, method, route, about, aim, topic):
    path = PARAMETER.sub(lambda found: quote(aim[found[1]], safe=""), route) + QUERIES.get(about["operationId"], "")
    media, content = next(iter(about.get("requestBody", {"content": {"application/json": {}}})["content"].items()))
    body = adapt(content.get("example"), topic, judge.world)
    judge.check_answer(f"{method} {path}", web.ask(method, path, body, media)[1])


def call_all_routes(judge, web, random):
    routes = judge.world.web.must("GET", "/openapi.json")["paths"]
    cluster_id = judge.world.web.must("GET", "/v3/clusters")["data"][0]["cluster_id"]
    calls = [(method.upper(), route, about) for route, methods in routes.items() for method, about in methods.items()]

    for method, route, about in sorted(calls, key=lambda call: (call[0] != "GET", call[0] == "DELETE")):
        choices, parameters = choices_for(judge, method, cluster_id), PARAMETER.findall(route)
        if unknown := set(parameters) - set(choices):
            judge.find("the sweep does not cover something", f"{method} {route}", f"by_http.py has no value for {unknown}")
            continue

        aims = [dict(zip(parameters, values)) for values in itertools.product(*(choices[name] for name in parameters))]
        if about["operationId"] not in EVERY_AIM:
            aims = random.sample(aims, min(len(aims), MOST_AIMS))
        for aim in aims:
            topic = aim.get("topic") or random.choice(judge.foreign("topic"))
            if about["operationId"] == "api_copy_messages":
                aim = {"topic": "mine"}  # it has the guest's records, and the body names the target
            attempt(judge, web, method, route, about, aim, topic)


def consume_everything(judge, web):
    """A consumer of the REST proxy lives in the web process, which has rights of its own."""
    base = f"/consumers/{GUEST}-rest/instances/{GUEST}"
    settings = {"name": GUEST, "format": "binary", "auto.offset.reset": "earliest", "auto.commit.enable": "false"}
    web.ask("POST", f"/consumers/{GUEST}-rest", settings, V2)
    for topic in judge.state.names("topic"):
        if ("topic", topic) not in ORDINARY or topic == "hr-pay":
            web.ask("POST", f"{base}/assignments", {"partitions": [{"topic": topic, "partition": 0}]}, V2)
            judge.check_answer(f"a REST consumer of {topic}", web.ask("GET", f"{base}/records?timeout=200")[1])
    web.ask("DELETE", base)


def check_allowed(judge, web):
    rights = judge.rights
    for topic in ("mine", "shared"):
        if rights.allows("read", "topic", topic):
            path = f"/api/topics/{topic}/messages?from=start"
            answer = web.ask("GET", path)[1]
            judge.check_allowed(f"GET {path}", topic in judge.check_answer(path, answer), answer)

    if rights.allows("write", "topic", "mine"):
        status, answer = web.ask("POST", "/topics/mine", {"records": [{"value": {"text": WRITTEN}}]}, "application/vnd.kafka.json.v2+json")
        judge.check_allowed("POST /topics/mine", status == 200 and not json.loads(answer)["offsets"][0]["error_code"], answer)
    if rights.allows("read", "topic", "hr-pay"):
        status, answer = web.ask("GET", "/subjects/hr-pay-value/versions/1")
        judge.check_allowed("reading a schema", status == 200, answer)


def check_tables(judge, web):
    """Metadata has no records, and so no mark. The judge looks at which tables are shown."""
    path = "/iceberg/v1/namespaces/kafka/tables"
    wait_for(lambda: all(judge.world.web.ask("GET", f"{path}/{table}")[0] == 200 for table in TABLES), "the tables", TIMEOUT, 0.2)

    listed = web.ask("GET", path)[1]
    for table, topic in TABLES.items():
        status, answer = web.ask("GET", f"{path}/{table}")
        if judge.rights.allows("read", "topic", topic):
            judge.check_allowed(f"GET {path}/{table}", status == 200 and table.encode() in listed, answer)
        elif status != 404 or table.encode() in listed:
            judge.find("a table is shown without a right", table, f"{status}; the list is {listed}")


def come_in(judge, random):
    with contextlib.closing(Http(judge.world.web_port, judge.world.guest)) as web:
        check_allowed(judge, web)
        check_tables(judge, web)
        consume_everything(judge, web)
        call_all_routes(judge, web, random)
