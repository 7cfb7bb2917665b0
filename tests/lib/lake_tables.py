"""A topic with the table that it should make, and checks of the table's files. The topic is t, and so is the table."""

import json
import pathlib

from lib import lake
from lib.backups import Cluster
from lib.case import check, equal, wait_for
from lib.connect import TIMEOUT
from lib.sinks import NOON

UPSERTS = {"iceberg.tables.upsert-mode-enabled": "true"}
MAINTAINED = {"iceberg.maintenance.interval-ms": 300}
EXPIRING = {"iceberg.tables.auto-create-props.history.expire.max-snapshot-age-ms": 1}


class Topic:
    """Each value is {"n": N}, with the next number."""

    def __init__(self, bootstrap, partitions=1):
        self.cluster, self.partitions, self.count = Cluster(bootstrap), partitions, 0
        self.appended, self.latest = [], {}
        self.cluster.create("t", partitions, retention_ms=-1)

    def write(self, keys, deleted=(), partition=0, now=NOON):
        """One batch: a value for each key, and then the tombstones."""
        batch = []
        for key in keys:
            self.count += 1
            batch.append((key, self.count))
        batch += [(key, None) for key in deleted]

        self.appended += [n for _, n in batch]
        self.latest.update(batch)
        self.cluster.produce("t", *((str(key).encode(), n and json.dumps({"n": n}).encode(), ()) for key, n in batch), partition=partition, now=now)

    def write_days(self, days):
        """One record for each of so many days, back from NOON."""
        for day in range(days):
            self.write([day], now=NOON - day * 86400000)

    def end(self):
        return sum(self.cluster.offset("t", partition) for partition in range(self.partitions))

    def check_rows(self, rows, upserts=False):
        wanted = [n for n in self.latest.values() if n] if upserts else self.appended
        equal(sorted(row.get("n") or 0 for row in rows), sorted(n or 0 for n in wanted), "the rows")


def wait_metadata(directory, condition, what, table="t"):
    def reached():
        metadata = lake.metadata_in(directory, table)
        return metadata and condition(metadata) and metadata

    return wait_for(reached, what, TIMEOUT, 0.1)


def summary(metadata):
    """The counts of the current snapshot."""
    current = next((s["summary"] for s in metadata["snapshots"] if s["snapshot-id"] == metadata["current-snapshot-id"]), {})
    return {name: int(value) for name, value in current.items() if value.isdigit()}


def stored_files(directory):
    paths = pathlib.Path(directory, "kafka/t").glob("*/*")
    return {f"file://{path}" for path in paths if not path.name.endswith((".metadata.json", "version-hint.text"))}


def check_snapshots(table):
    """Each snapshot's totals are those of its manifests, and its files exist with their sizes. Returns all that they reach."""
    reached, entries = set(), {}
    for snapshot in table.snapshots():
        files = []
        for manifest in snapshot.manifests(table.io):
            if manifest.manifest_path not in entries:
                entries[manifest.manifest_path] = [entry.data_file for entry in manifest.fetch_manifest_entry(table.io)]
            files += entries[manifest.manifest_path]

        data, deletes = [file for file in files if not file.content], [file for file in files if file.content]
        totals = {"data-files": len(data), "delete-files": len(deletes), "files-size": sum(len(table.io.new_input(f.file_path)) for f in files),
                  "records": sum(f.record_count for f in data), "position-deletes": sum(f.record_count for f in deletes)}  # fmt: skip
        equal({name: int(snapshot.summary[f"total-{name}"]) for name in totals}, totals, f"the totals of snapshot {snapshot.sequence_number}")
        check(len({file.file_path for file in files}) == len(files), f"snapshot {snapshot.sequence_number} has a file twice")
        reached |= {snapshot.manifest_list, *(file.file_path for file in files)}
    return reached | set(entries)


def check_unique_keys(table):
    for snapshot in table.snapshots():
        keys = [row["_kafka_key"] for row in lake.rows(table, snapshot_id=snapshot.snapshot_id, selected_fields=("_kafka_key",))]
        equal(len(keys), len(set(keys)), f"the rows and keys of snapshot {snapshot.sequence_number}")
