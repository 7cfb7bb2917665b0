"""Every button that advice can have (browser/advice.js). Each story has a real incident, and a button that changes something must end it."""

import re

from incidents.limits_slow_cases import OldApis, ottla
from lib import wire
from lib.broker import Broker
from lib.case import ROOT, case, equal, main, wait_for
from lib.connect import PLAIN_JSON, ConnectNode
from lib.incidents import TIMEOUT, Scene
from lib.links import Cluster
from lib.nodes import BOTH, Nodes
from lib.postgres import Postgres
from lib.web import Web
from lib.why import Classic, commit, coordinated, fill

story = case(seconds=400, needs=("browser",))


@case(needs=())
def the_console_knows_each_kind() -> None:
    def found(pattern: str, path: str) -> set[str]:
        with open(f"{ROOT}/{path}", encoding="utf-8") as file:
            return set(re.findall(pattern, file.read(), re.MULTILINE))

    kinds = found(r'\{"ottla [^"]+", "([a-z-]+)"', "src/client/diagnosis/finding.c")
    buttons = found(r'^  "?([a-z-]+)"?: ', "src/services/console/pages/advice.js")
    equal(kinds ^ buttons, {"elect-unclean"}, "kinds without a button; this one loses records, and is left to the command")


@story
def replicas_leaders_and_brokers() -> None:
    with Scene(Nodes(BOTH, "broker", auto_leader_rebalance_enable="false")) as scene:
        scene.ottla("topic", "create", "orders", "--assignment", "2:1")
        scene.ottla("topic", "create", "alone", "--assignment", "1")

        def restart() -> None:
            wait_for(lambda: len(scene.nodes[1].partitions("alone")[0]["isrNodes"]) == 2, "the second replica", TIMEOUT)
            scene.stop(2)
            scene.nodes[2].start()
            scene.ottla("cluster", "health", "--wait", "100")

        def decommission() -> None:
            equal(scene.nodes[1].partitions("orders")[0]["leaderId"], 2, "the leader after the election")
            scene.ottla("reassign", "apply", "--watch", "orders:0=1", "alone:0=1", "__ottla_alerts:0=1")
            scene.ottla("cluster", "decommission", "2")
            scene.stop(2)

        scene.web.browse("advice", "brokers", restart=restart, decommission=decommission,
                         throttle=lambda: scene.web.v3("broker-configs/leader.replication.throttled.rate", "PUT", {"value": "1024"}))
        equal([b["id"] for b in scene.web.ask("/api/overview")[1]["brokers"]], [1], "the registered brokers")


@story
def groups_and_topics() -> None:
    with Scene(rules={"GroupBehind": {"threshold": "1"}}) as scene, wire.Connection(scene.bootstrap) as c:
        scene.ottla("topic", "create", "orders", "-p", "1")
        fill(c, "orders", 10, age_ms=3_600_000)
        coordinated(c, "it's late")
        commit(c, "it's late", "orders", {0: 2})
        equal(scene.web.ask("/api/topics/orders/purge", "POST", {"partitions": [{"partition": 0, "before": "6"}]})[0], 204, "purge")
        member = Classic(scene.nodes[1], "slow/1", "orders", "app").join()
        member.commit({0: 7})

        scene.web.create("checked", configs=[{"name": "ottla.value.validation", "value": "schema"}])
        scene.ottla("produce", "checked", stdin=b"invalid\n", status=None)

        scene.web.browse("advice", "groups")
        equal(scene.web.ask("/api/groups/it's%20late")[1]["partitions"][0]["committed"], "6", "the offset of the oldest record that is left")


@story
def a_link() -> None:
    with Cluster(BOTH) as source, Scene(rules={"LinkBehind": {"threshold": "1"}}) as scene:
        source.create_topic("orders")
        scene.ottla("link", "create", "east", "--from", source.bootstrap)
        wait_for(lambda: scene.web.v3("topics/orders")[0] == 200, "the mirror", TIMEOUT)
        scene.ottla("link", "pause", "east")

        scene.web.browse("advice", "link", kill=source[1].kill)
        equal(scene.web.ask("/api/links/east")[1]["state"], "running", "the link")


@story
def connectors() -> None:
    with Postgres(wal_level="logical") as database, ConnectNode({"ottla.alerts.interval.ms": "200", "ottla.alerts.start.delay.ms": "0"}) as node:
        for rule, changes in {"SlotUnread": {"window": "1s"}, "ConnectorFailed": {"for": "0s"}}.items():
            equal(node.web.ask(f"/api/alerts/rules/{rule}", "PATCH", changes)[0] // 100, 2, rule)

        database.rows("create table orders (id serial primary key)")
        keys = {"hostname": "127.0.0.1", "port": str(database.port), "user": "ottla", "dbname": "ottla"}
        node.create("shop", {"connector.class": "PostgresConnector", "topic.prefix": "shop", **{f"database.{k}": v for k, v in keys.items()}})
        node.wait_running("shop")
        node.pause("shop")

        node.web.create("lines")
        node.produce("lines", ["not JSON"])
        node.create("out", {"connector.class": "FileStreamSink", "file": node.path("out"), "topics": "lines", **PLAIN_JSON})

        node.web.browse("advice", "connectors")
        node.wait_running("shop")


@story
def what_could_not_be_checked() -> None:
    with Broker("ottla") as broker:
        proxy = OldApis(broker)
        ottla(broker.start().bootstrap, "alert", "set", "DiskLow", "threshold=0")
        with Web(proxy.address) as web:
            web.browse("advice", "unknown")


@story
def screens_of_rare_findings() -> None:
    """These two findings are made up in the browser."""
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.browse("advice", "rare")


if __name__ == "__main__":
    main()
