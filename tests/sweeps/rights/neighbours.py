"""The work of the guest's neighbours. Each function gives one feature a new text to carry, and returns a test of whether it has arrived."""

import base64
import itertools
import json
import time

from lib import lake, sasl, wire
from sweeps.rights import queues
from sweeps.rights.cluster import MECHANISM, TIMEOUT
from sweeps.rights.world import PARTITIONS

NUMBERS = itertools.count(1)


def append_line(path, text):
    with open(path, "a", encoding="utf-8") as out:
        print(text, file=out)


def arrives(world, topic, text):
    return lambda: text.encode() in world.admin.read(topic)


def sink_connector(world, text):
    texts = [f"{text}.{partition}" for partition in range(PARTITIONS)]
    for partition, one in enumerate(texts):
        world.admin.write("orders", one, partition)
    return lambda: all(any(one.encode() in got.body and got.target == "/" for got in list(world.sink.requests)) for one in texts)


def iceberg_table(world, text):
    def position():
        return sum(lake.position(json.loads(world.web.ask("GET", "/iceberg/v1/namespaces/kafka/tables/orders")[1]).get("metadata"))["offsets"])

    before = position()
    world.admin.write("orders", text)
    return lambda: position() > before


def source_connector(world, text):
    append_line(world.files / "source", text)
    return arrives(world, "lines", text)


def scheduler(world, text):
    world.admin.write("jobs.later", text, headers=[("ottla.deliver.after.ms", b"100")])
    return arrives(world, "jobs", text)


def continuous_query(world, text):
    world.admin.write("orders", text)
    return arrives(world, "orders-copy", text)


def dead_letters(world, text):
    queues.make_letter(world, world.admin, queues.WORKERS, queues.WORK, text)
    return arrives(world, queues.LETTERS, text)


def link(world, text):
    world.source.admin.write("shared", text)
    return arrives(world, "shared", text)


def tiered_storage(world, text):
    for filler in (text, "next"):  # each takes a segment, and the last one stays open
        world.admin.write("archive", filler.ljust(600))
    return lambda: any(text.encode() in one for one in list(world.store.objects.values())) and world.contents.found_in(world.admin.read("archive"))


def registry(world, text):
    schema = {"schema": json.dumps({"type": "fixed", "name": "id", "size": 1, "doc": text})}
    return lambda: world.web.ask("POST", f"/subjects/{text}/versions", schema)[0] == 200


def alerts(world, _):
    def is_delivered():
        before = len(world.receiver.requests)
        return world.web.ask("POST", "/api/alerts/test", {"severity": "critical"})[0] == 200 and len(world.receiver.requests) > before

    return is_delivered


def replay(world, text):
    world.admin.write("orders.dlq", text, headers=[("ottla.dlq.topic", b"hr-pay")])

    def is_recorded():
        status, answer = world.web.ask("POST", "/api/topics/orders.dlq/replay", {"execute": True, "topics": ["hr-pay"]})
        return status == 200 and not json.loads(answer)["not_recorded"] and arrives(world, "hr-pay", text)()

    return is_recorded


def log_agent(world, text):
    append_line(world.files / "app.log", text)
    words = ["collect", "--once", "--topic", "logs", "--offsets-topic", "collect-offsets", "--state", world.folder / "agent", world.files / "app.log"]
    return lambda: world.agent.command(*words)[0] == 0 and arrives(world, "logs", text)()


def backup(world, _):
    return lambda: world.backups.command("backup", "create", "--to", world.folder / "backup")[0] == 0


def delegation_token(world, _):
    def logs_in():
        with wire.Connection(world.node.bootstrap, seconds=TIMEOUT) as connection:
            connection.socket = world.node.context.wrap_socket(connection.socket, server_hostname="localhost")
            connection.call("SaslHandshake", 1, mechanism=MECHANISM)
            login = (world.token["tokenId"], base64.b64encode(world.token["hmac"]).decode())
            return not sasl.exchange(connection, MECHANISM, *login, extensions=",tokenauth=true")[-1]["errorCode"]

    return logs_in


# A web process takes part in these.
SERVICES = (sink_connector, iceberg_table, source_connector, scheduler, continuous_query, registry, alerts, replay)
ALL = (*SERVICES, dead_letters, link, tiered_storage, log_agent, delegation_token, backup)


def new_text():
    return f"probe-{next(NUMBERS):06}"


def stalled(world, features=ALL):
    """The names of the features that do not get their work done."""
    waiting = {feature.__name__.replace("_", " "): feature(world, new_text()) for feature in features}
    end, pause = time.monotonic() + TIMEOUT, 0.1
    while True:
        waiting = {name: is_done for name, is_done in waiting.items() if not is_done()}
        if not waiting or time.monotonic() > end:
            return list(waiting)
        time.sleep(pause)
        pause = min(1.5 * pause, 2)
