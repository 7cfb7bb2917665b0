"""What clients were told: the truth that every replica is compared with. Each topic has one partition."""

import dataclasses
import typing

OPEN, COMMITTED, ABORTED = "open", "committed", "aborted"


class Record(typing.NamedTuple):
    """No two records have the same time."""

    key: bytes
    value: bytes | None
    time: int


@dataclasses.dataclass
class Producer:
    id: int
    epoch: int
    transactional_id: str | None = None
    sequences: dict = dataclasses.field(default_factory=dict)  # the next one, by topic id


@dataclasses.dataclass
class Transaction:
    producer: Producer
    state: str = OPEN
    offsets: dict = dataclasses.field(default_factory=dict)  # that it commits, like Told.offsets


@dataclasses.dataclass
class Log:
    name: str
    id: str
    configs: dict
    start: int = 0
    end: int = 0  # at least: markers and doubtful records may follow
    expired_below: int = 0  # retention may delete the records below this offset
    records: dict = dataclasses.field(default_factory=dict)  # by offset
    transactions: dict = dataclasses.field(default_factory=dict)  # by the offset of a record
    epochs: dict = dataclasses.field(default_factory=dict)  # the leader epoch that a consumer saw, by offset
    flipped_epochs: dict = dataclasses.field(default_factory=dict)  # by offset: a damaged epoch that a replica may have kept
    doubtful: set = dataclasses.field(default_factory=set)  # records that were sent without a certain outcome
    last_batch: tuple | None = None  # of the idempotent producer: its offset and its bytes

    @property
    def is_compacted(self):
        return self.configs.get("cleanup.policy") == "compact"

    @property
    def is_tiered(self):
        return "remote.storage.enable" in self.configs

    def add(self, offset, record, transaction=None):
        self.records[offset] = record
        self.end = max(self.end, offset + 1)
        if transaction:
            self.transactions[offset] = transaction

    def state_at(self, offset):
        return self.transactions[offset].state if offset in self.transactions else COMMITTED

    def first_open(self):
        """The offset at which read_committed consumers must wait, or None."""
        return min((offset for offset, transaction in self.transactions.items() if transaction.state == OPEN), default=None)

    def last_offsets(self, below=None):
        """{key: the offset of its last committed record}"""
        offsets = sorted(offset for offset in self.records if below is None or offset < below)
        return {self.records[offset].key: offset for offset in offsets if self.state_at(offset) == COMMITTED}

    def required(self, committed_only):
        """The sorted offsets of the records that a consumer must get. Compaction may have removed the others."""
        stable = self.first_open()
        offsets = set(self.records)
        if self.is_compacted:
            kept = {offset for offset in self.last_offsets(stable).values() if self.records[offset].value is not None}
            offsets = kept | {offset for offset in offsets if stable is not None and offset >= stable}
        if committed_only:
            offsets = {offset for offset in offsets if self.state_at(offset) == COMMITTED and (stable is None or offset < stable)}
        return sorted(offset for offset in offsets if offset >= max(self.start, self.expired_below))


@dataclasses.dataclass
class Told:
    clock: int  # the time of the last record, in ms
    logs: dict = dataclasses.field(default_factory=dict)  # by name
    offsets: dict = dataclasses.field(default_factory=dict)  # {(group, topic): committed offset, or -1 if it was deleted}
    producers: dict = dataclasses.field(default_factory=dict)  # by transactional id; None: the idempotent one
    open: dict = dataclasses.field(default_factory=dict)  # transactions, by transactional id
    producers_expire: bool = False
