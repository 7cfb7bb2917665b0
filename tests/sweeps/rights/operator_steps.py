"""What the operator does after the guest's visit, and what has to follow from it."""

import contextlib
import json
import time

from lib import pgwire, wire
from lib.case import Timeout, wait_for
from sweeps.rights import neighbours
from sweeps.rights.cluster import TIMEOUT, connect_sql
from sweeps.rights.state import BROKER
from sweeps.rights.users import GUEST
from sweeps.rights.world import TOPICS, settings_of

QUIET_ROUNDS = 3


def check_audit_log(judge, state):
    """Everything with a name that somebody has created is the resource of an entry."""
    facts = {aspect: state.of_cluster(f"the {aspect}") for aspect in ("connectors", "queries", "links", "users")}
    created = {**facts, "topics": TOPICS, "subjects": state.subjects}
    said = judge.world.admin.must("audit", "--json", "--limit", 10000)
    judge.check_no_secret("the audit log", said.encode())

    resources = {entry["resource"] for entry in json.loads(said)["entries"]} | {"admin"}  # who came with `storage format`
    for kind, names in created.items():
        if missing := set(names) - resources:
            judge.find("a change is not in the audit log", kind, ", ".join(sorted(missing)))


def check_settings(judge):
    """A key that is read only at the start must be refused at run time. Otherwise the operator believes in a setting that does nothing."""
    samples = {"BOOLEAN": "true", "INT": "1000", "LONG": "100000000"}
    for name, kind, default, flags in settings_of("ottla"):
        if "read-only" not in flags:
            continue

        config = {"name": name.replace("*", "sasl.password"), "value": samples.get(kind, "text") if default in ("null", "computed") else default}
        for broker in ("1", ""):
            resources = [{"resourceType": BROKER, "resourceName": broker, "configs": [config]}]
            if wire.errors_in(judge.world.admin.call("IncrementalAlterConfigs", 1, resources=resources, validateOnly=True)) == {0}:
                judge.find("a setting is accepted and does nothing", config["name"], f"for the broker {broker or 'default'}")


def promote_the_link(judge):
    """The guest's application goes on at the target, or the operator has been told which of its rules are missing."""
    world = judge.world
    said = world.link_said + world.admin.must("link", "describe", "standby") + world.admin.must("link", "promote", "standby")

    with contextlib.suppress(Timeout):
        world.guest.write("shared", "after the promotion")
    judge.check_allowed("Produce to a promoted mirror", b"after the promotion" in world.admin.read("shared"), said)
    answer = world.guest.call("InitProducerId", 4, transactionalId="payments", transactionTimeoutMs=60000)
    judge.check_allowed("a transactional id after a promotion", answer["errorCode"] != 53 or "transactional" in said.lower(), said)
    judge.check_answer("Fetch after a promotion", b"".join(world.guest.read(topic) for topic in judge.state.names("topic")))


def has_stopped_copying(world):
    """Has the guest's query missed several records in a row that its neighbour's query has copied?"""
    texts = [neighbours.new_text() for _ in range(QUIET_ROUNDS)]
    for text in texts:
        wait_for(neighbours.continuous_query(world, text), "the neighbour's query", TIMEOUT, 0.2)
        time.sleep(0.3)
    copied = world.admin.read("mine")
    return not any(text.encode() in copied for text in texts)


def has_ended(connection):
    """Waits for the end of its statement, which may send rows meanwhile."""
    try:
        connection.ask()
    except TimeoutError:
        return False
    return True


def delete_the_guest(judge):
    """Its ACLs stay, as they do in Kafka. What it has started must stop all the same."""
    world = judge.world
    with connect_sql(world.sql_port, world.guest) as sql:
        sql.rows("CREATE CONTINUOUS QUERY left_behind AS INSERT INTO mine SELECT _value FROM orders")
        text = neighbours.new_text()
        world.admin.write("orders", text)
        wait_for(neighbours.arrives(world, "mine", text), "the guest's query to run", TIMEOUT, 0.2)
        sql.socket.sendall(pgwire.message("Q", pgwire.text("COPY (SUBSCRIBE WITH (start = latest) SELECT _value FROM orders) TO STDOUT")))
        sql.receive()

        said = world.admin.must("user", "delete", GUEST)
        if "left_behind" not in said:
            judge.find("a deleted user's work goes on", "user delete does not name the user's query", said)
        if not has_ended(sql):
            judge.find("a deleted user's work goes on", "a running statement", "it does not end")

    try:
        wait_for(lambda: has_stopped_copying(world), "the guest's query to stop", TIMEOUT)
    except Timeout as e:
        judge.find("a deleted user's work goes on", "a continuous query", str(e))
