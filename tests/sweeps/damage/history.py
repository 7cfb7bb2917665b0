"""What clients do before and around a fault. It uses every feature that leaves files in a log directory."""

import itertools
import time

from sweeps.damage.clients import IDEMPOTENT, OFFSETS, TRANSACTIONS
from sweeps.damage.supervisor import serve

DAY = 24 * 3600 * 1000
SMALL = {"internal.segment.bytes": 1500}
COMPACTED = {**SMALL, "cleanup.policy": "compact"}
TOPICS = {
    "plain": SMALL,
    "trimmed": SMALL,  # by DeleteRecords
    "compacted": COMPACTED,
    "txn": SMALL,
    "txn-compacted": COMPACTED,
    "tiered": {**SMALL, "remote.storage.enable": "true", "local.retention.bytes": 2500},
    "flushed": {**SMALL, "flush.messages": 1},
    "resting": {},  # has one segment, and gets no records between the start of a case and its fault
}


def busy_logs(clients):
    return [log for log in clients.told.logs.values() if log.name != "resting"]


def transactional_logs(clients):
    return [log for log in clients.told.logs.values() if log.name.startswith("txn")]


def work(clients, rounds):
    """In each round: a batch for each busy topic, a whole transaction, and a commit."""
    random, plain = clients.random, clients.told.logs["plain"]
    for _ in range(rounds):
        for log in busy_logs(clients):
            clients.write(log, how=random.choice([None, None, IDEMPOTENT]))

        transaction = clients.begin(random.choice(["first", "second"]), transactional_logs(clients))
        if random.random() < 0.3:
            clients.commit_offset("transactional", plain, transaction)
        clients.finish(transaction, commit=random.random() < 0.5)
        clients.commit_offset(f"group-{random.randrange(3)}", plain)


def create_internal_topics(clients):
    for key_type, name in enumerate((OFFSETS, TRANSACTIONS)):
        clients.insist(None, "FindCoordinator", 3, key="any", keyType=key_type)
        clients.configure(name, SMALL)


def index_keys(clients, log):
    clients.insist(log.name, "LocateKey", 0, topic=log.name, key=b"hot-0", partitions=[{"toOffset": 1 << 62}])


def use_new_cluster(clients, topics=TOPICS):
    """Each node leads twice, so each log has several leader epochs, and each node a key index."""
    cluster, logs = clients.cluster, clients.told.logs
    cluster.wait_for(lambda: serve(cluster.nodes), "all nodes to serve")
    for name, configs in {**topics, "deleted": {}, "replaced": SMALL}.items():
        clients.create(name, configs)
    create_internal_topics(clients)
    clients.write(logs["deleted"])
    clients.delete("deleted")
    for log in logs["plain"], logs["compacted"]:
        clients.commit_offset("retired", log)

    for node in itertools.islice(itertools.cycle(cluster.nodes), 6):
        clients.wait_until_in_sync()
        clients.move_leaders(node)
        work(clients, 4)
        clients.write(logs["resting"])
        index_keys(clients, logs["plain"])

    clients.delete_records(logs["trimmed"], 25)
    if "tiered" in logs:
        clients.delete_records(logs["tiered"], 3)
    clients.begin("old", transactional_logs(clients)[:1])
    work(clients, 1)

    def is_cleaned(node):
        has_left_disk = not any(node.disks.glob(f"*/tiered-0/{0:020}.log"))
        return has_left_disk and any("compacted" in path.read_text() for path in node.disks.glob("*/cleaner-offset-checkpoint"))

    cluster.wait_for(lambda: all(map(is_cleaned, cluster.nodes)), "compaction and tiering")
    clients.wait_until_in_sync()


def outlast_retention(clients):
    """Tombstones, markers, producers, old segments and a topic come and go. A node that is down misses them."""
    told, logs = clients.told, clients.told.logs
    for log in (log for log in logs.values() if log.is_compacted):
        resting = [key for key in log.last_offsets() if not key.startswith(b"hot")]
        clients.write(log, [clients.new_record(key, is_tombstone=True) for key in resting[::3]])
    for transaction in list(told.open.values()):
        clients.finish(transaction, commit=clients.random.random() < 0.3)
    clients.delete_offset("retired", logs["compacted"])
    clients.delete("replaced")
    clients.create("replaced", SMALL)

    # All records so far are days old. Those that follow are not.
    told.clock, told.producers_expire = int(time.time() * 1000) - DAY // 2, True
    for name in logs.keys() & {"plain", "tiered"}:
        logs[name].expired_below = logs[name].end
        clients.configure(name, {"retention.ms": DAY})
    for name in ("compacted", "txn-compacted", OFFSETS):
        clients.configure(name, {"delete.retention.ms": 1})
    clients.configure("", {"producer.id.expiration.ms": DAY}, resource_type=4)

    # The cleaner needs a pass to remove a transaction's records, one to mark what is left, and one to remove that.
    for _ in range(6):
        for log in busy_logs(clients):
            for _ in range(3):
                clients.write(log, [clients.new_record(b"hot-%d" % n) for n in range(4)])
        for _ in range(12):
            clients.commit_offset("group-0", logs["plain"])
        time.sleep(0.4)
    clients.delete_records(logs["trimmed"], logs["trimmed"].end - logs["trimmed"].start - 5)
