"""What people see of links, tiered storage and backups: alerts, the console's routes, and its screens."""

import json
import os
import tempfile

from lib import links, tiering
from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.receiver import Receiver, alert, options
from lib.web import Web


def ottla(broker, *words, stdin=None):
    return run([ottla_binary(), *words, "-b", broker.bootstrap], stdin=stdin)


def fill(broker, topic, count):
    ottla(broker, "produce", topic, stdin=b"x\n" * count)


def make_topics(source, *topics):
    ottla(source, "topic", "create", *topics, "-p", "1")
    for topic in topics:
        fill(source, topic, 3)


def mirrors(web):
    """The state and the lag of each, by name."""
    return {t["name"]: (t["state"], t["lag"]) for t in web.ask("/api/links/east")[1].get("topics", [])}


@case(seconds=180, needs=())
def a_link_by_routes_and_alerts():
    with links.clusters() as (source, target), Receiver() as receiver:
        make_topics(source, "orders", "payments")
        for rule in ("LinkBehind", "LinkPaused"):
            alert(target.bootstrap, "set", rule, "for=0s")

        with Web(target.bootstrap, *options(alertmanagers=receiver.url)) as web:
            equal(web.ask("/api/links", "POST", {"name": "east", "from": source.bootstrap})[0], 200, "the creation")
            wait_for(lambda: mirrors(web) == {"orders": ("following", 0), "payments": ("following", 0)}, "the mirrors", 60)

            # Only "execute" changes anything, and no mistake widens a verb to the whole link.
            status, preview = web.ask("/api/links/east/failover", "POST", {})
            equal((status, preview["done"], [t["lost"] for t in preview["topics"]]), (200, False, [0, 0]), "the preview")
            for topics in ([], [7], "orders"):
                equal(web.ask("/api/links/east/failover", "POST", {"topics": topics, "execute": True})[0], 400, f"topics={topics}")
            equal(web.ask("/api/links/east/create", "POST", {"execute": True})[0], 404, "a verb that is none")
            equal({state for state, _ in mirrors(web).values()}, {"following"}, "the states after previews and mistakes")

            ottla(source, "topic", "delete", "payments")
            check("deleted" in receiver.fires("MirrorStopped", link="east", topic="payments")["description"], "it gives no reason")
            web.ask("/api/links/east/failover", "POST", {"topics": ["payments"], "execute": True})
            receiver.clears("MirrorStopped")

            web.ask("/api/links/east/pause", "POST", {"execute": True})
            run([ottla_binary(), *receiver.fires("LinkPaused", link="east")["mend"].split()[1:], "-b", target.bootstrap])
            receiver.clears("LinkPaused")

            alert(target.bootstrap, "set", "LinkBehind", "threshold=1")
            tiering.stop(source[1])
            receiver.fires("LinkBehind", link="east")
            web.ask("/api/links/east/failover", "POST", {"execute": True})
            receiver.clears("LinkBehind")
            fill(target, "orders", 1)


@case(seconds=180, needs=())
def a_tier_and_a_backup_by_routes_and_alerts():
    with tiering.tiered() as nodes, Receiver() as receiver, tempfile.TemporaryDirectory() as folder:
        node, url = nodes[1], f"file://{folder}/backup"
        partition = tiering.Partition(nodes)
        partition.write(5)
        partition.wait_until(copyLagSegments=0, remoteSegments=2)
        alert(node.bootstrap, "set", "TierBehind", "for=0s")

        with Web(node.bootstrap, *options(alertmanagers=receiver.url)) as web:
            stored = sum(os.path.getsize(path) for path in tiering.objects(nodes.store, "t") if path.endswith(".log"))
            equal({t["name"]: t["remote_size"] for t in web.ask("/api/topics")[1] if "remote_size" in t}, {"t": stored}, "the topics")
            equal(web.ask("/api/topics/t/partitions")[1][0]["tier"]["remote_size"], stored, "the partition")

            os.rename(nodes.store, f"{nodes.store}.away")
            partition.write(4)
            check(nodes.store not in json.dumps(receiver.fires("TierBehind", topic="t")), "the alert names the store")
            check(web.ask("/api/topics/t/partitions")[1][0]["tier"]["problems"], "the console has no problem to show")
            os.rename(f"{nodes.store}.away", nodes.store)
            receiver.clears("TierBehind")

            ottla(node, "backup", "create", "--to", url)
            alert(node.bootstrap, "set", "BackupOld", "threshold=0")
            check(f"ottla backup forget {url}" in receiver.fires("BackupOld", backup=url)["mend"], "it does not say how to end it")
            ottla(node, "backup", "forget", url)
            receiver.clears("BackupOld")


@case(seconds=170, needs=("browser",))
def links_in_the_console():
    with links.clusters() as (source, target), Web(target.bootstrap) as web:
        make_topics(source, "orders", "payments")
        web.browse(
            "copies",
            "links",
            source.bootstrap,
            delete_payments=lambda: ottla(source, "topic", "delete", "payments"),
            write_more=lambda: fill(source, "orders", 7),
        )
        fill(target, "orders", 1)


@case(seconds=170, needs=("browser",))
def tiers_in_the_console():
    with tiering.tiered() as nodes, Web(nodes[1].bootstrap) as web:
        partition = tiering.Partition(nodes)
        partition.write(5)
        partition.wait_until(copyLagSegments=0, remoteSegments=2)

        def lose_the_store():
            os.rename(nodes.store, f"{nodes.store}.away")
            partition.write(4)

        web.browse("copies", "tiers", lose_the_store=lose_the_store)


if __name__ == "__main__":
    main()
