"""Asks one node all that a consumer can ask about one partition, and compares the answers with what clients were told.

An answer is either right, or Wrong, or NotYet: an error or a delay that a client would sit out."""

import bisect
import functools
import struct
import typing

from lib import records
from sweeps.damage.clients import CODES, ERRORS, TRANSACTIONAL
from sweeps.damage.told import ABORTED, COMMITTED, Record

CONTROL = 0x20
LATEST, EARLIEST, LARGEST_TIME = -1, -2, -3


class Wrong(Exception):
    """args: the symptom, and the details."""


class NotYet(Exception):
    """args: as for Wrong, which it becomes if it lasts."""


class Batch(typing.NamedTuple):
    first: int
    end: int
    epoch: int
    producer: int | None  # of a transactional batch
    is_marker: bool
    records: tuple  # of (offset, Record)


@functools.lru_cache(4096)
def decode(raw):
    fields = dict(zip(records.NAMES, records.HEADER.unpack_from(raw)))
    first, attributes = fields["baseOffset"], fields["attributes"]
    if fields["magic"] != 2 or records.crc32c(raw[records.CRC_FROM :]) != fields["crc"]:
        raise Wrong("damaged bytes", f"the batch at offset {first} has a wrong CRC or magic")

    found, reader = [], records.Varints(raw[records.HEADER.size :])
    for _ in range(0 if attributes & 7 else fields["count"]):  # only internal topics are compressed
        end = reader.next() + reader.at
        reader.at += 1
        time, offset = fields["baseTimestamp"] + reader.next(), first + reader.next()
        found.append((offset, Record(reader.sized(), reader.sized(), time)))
        reader.at = end

    producer = fields["producerId"] if attributes & TRANSACTIONAL else None
    end = first + fields["lastOffsetDelta"] + 1
    return Batch(first, end, fields["partitionLeaderEpoch"], producer, bool(attributes & CONTROL), tuple(found))


def batches_of(data):
    """The whole batches, and the number of bytes after them."""
    batches, at = [], 0
    while at + 12 <= len(data):
        size = 12 + struct.unpack_from(">i", data, at + 8)[0]
        if size < records.HEADER.size:
            raise Wrong("damaged bytes", f"a batch has the size {size}")
        if at + size > len(data):
            break
        batches.append(decode(data[at : at + size]))
        at += size
    return batches, len(data) - at


def without_aborted(batches, aborted):
    """Drops batches as a read_committed consumer does. aborted: the list of a Fetch response."""
    waiting, aborting = sorted((a["firstOffset"], a["producerId"]) for a in aborted), set()
    for batch in batches:
        while waiting and waiting[0][0] < batch.end:
            aborting.add(waiting.pop(0)[1])
        if batch.is_marker and batch.records and batch.records[0][1].key[3] == 0:  # an abort
            aborting.discard(batch.producer)
        if batch.producer not in aborting:
            yield batch


class Reader:
    def __init__(self, node, log):
        self.node, self.log = node, log
        self.required = [log.required(committed_only) for committed_only in (False, True)]
        self.first_open = log.first_open()
        self.first_kept = max(log.start, log.expired_below)

    def ask(self, api, version, **fields):
        """The partition's part of the answer."""
        answer = self.node.ask(api, version, replicaId=-1, **fields)
        topics = answer and answer.get("topics", answer.get("responses"))
        if not topics:
            raise NotYet("no answer", api)
        return topics[0]["partitions"][0]

    @staticmethod
    def without_error(answer, what):
        if answer["errorCode"]:
            raise NotYet("an error that lasts", f"{what}: {ERRORS[answer['errorCode']]}")
        return answer

    def list_offset(self, time, committed_only=False):
        topics = [{"name": self.log.name, "partitions": [{"timestamp": time}]}]
        return self.without_error(self.ask("ListOffsets", 7, isolationLevel=int(committed_only), topics=topics), f"ListOffsets {time}")

    # ---- start and end ----

    def check_bounds(self):
        """Returns the log start, and the end for each isolation level."""
        log = self.log
        start, end = self.list_offset(EARLIEST)["offset"], self.list_offset(LATEST)["offset"]
        if end < log.end:
            raise Wrong("the log end has moved back", f"it is {end}, and was {log.end}")
        if start < log.start:
            raise Wrong("deleted records are back", f"the log start is {start}, and was {log.start}")
        if start > self.first_kept:
            raise Wrong("the log start has moved up", f"it is {start}, and was {self.first_kept}")
        log.end = end

        stable = self.list_offset(LATEST, committed_only=True)["offset"]
        if self.first_open is not None and stable > self.first_open:
            raise Wrong("an open transaction counts as ended", f"the last stable offset is {stable}, not {self.first_open}")
        if stable < (end if self.first_open is None else self.first_open):
            raise NotYet("read_committed consumers hang", f"the last stable offset is {stable}, the end {end}")
        return start, (end, stable)

    # ---- records ----

    def fetch(self, offset, committed_only, most_bytes=1 << 20):
        """Checks one response. Returns the {offset: Record} that a consumer gets, and the offset at which it continues."""
        topics = [{"topic": self.log.name, "partitions": [{"fetchOffset": offset, "partitionMaxBytes": most_bytes}]}]
        answer = self.ask("Fetch", 12, maxWaitMs=5000, minBytes=1, isolationLevel=int(committed_only), topics=topics)
        what = f"a fetch at {offset}, {'read_committed' if committed_only else 'read_uncommitted'}"
        if answer["errorCode"] == CODES["OFFSET_OUT_OF_RANGE"] and offset >= self.first_kept:
            raise Wrong("an offset is out of range", what)

        batches, _ = batches_of(self.without_error(answer, what)["records"] or b"")
        if not batches or batches[-1].end <= offset:
            raise NotYet("consumers hang", f"{what} gets nothing")
        if any(before.end > after.first for before, after in zip(batches, batches[1:])):
            raise Wrong("offsets are out of order", f"{what}: {[batch.first for batch in batches]}")

        got = {}
        for batch in without_aborted(batches, answer["abortedTransactions"] or []) if committed_only else batches:
            for at, record in () if batch.is_marker else batch.records:
                if at >= offset:
                    self.check_record(at, record, batch.epoch, committed_only, what)
                    got[at] = record

        required, end = self.required[committed_only], batches[-1].end
        missing = [at for at in required[bisect.bisect_left(required, offset) : bisect.bisect_left(required, end)] if at not in got]
        if missing:
            raise Wrong("records are missing", f"{what} lacks {len(missing)}, from {missing[0]} to {missing[-1]}")
        return got, end

    def check_record(self, offset, record, epoch, committed_only, what):
        log = self.log
        if offset not in log.records and record in log.doubtful:
            log.add(offset, record)  # a consumer has seen it, so it must stay
        if log.records.get(offset) != record:
            written = [at for at, other in log.records.items() if other == record]
            symptom = "a record has moved" if written else "another record is at an offset"
            raise Wrong(symptom, f"{what} has {record.key} of {written or record.time} at {offset}")
        if committed_only and log.state_at(offset) != COMMITTED:
            raise Wrong("an aborted or open record is served", f"{what} has offset {offset}, which is {log.state_at(offset)}")
        if epoch != log.flipped_epochs.get(offset) and log.epochs.setdefault(offset, epoch) != epoch:
            raise Wrong("a record has another leader epoch", f"{what} has {epoch} at {offset}, not {log.epochs[offset]}")

    def read(self, offset, end, committed_only):
        got = {}
        while offset < end:
            more, offset = self.fetch(offset, committed_only)
            got.update(more)
        return got

    def revived_keys(self, start, stable):
        """The keys that a consumer ends up with, though their last record is a tombstone."""
        last = self.log.last_offsets(stable)
        values = {record.key: record.value for record in self.read(start, stable, True).values()}
        return {key for key, value in values.items() if value is not None and self.log.records[last[key]].value is None}

    def check_all_records(self):
        start, (end, stable) = self.check_bounds()
        if self.log.transactions or not self.log.is_compacted:
            self.read(start, end, False)
        if self.log.transactions and not self.log.is_compacted:
            self.read(start, stable, True)

        # Twice, because the cleaner may remove a value and its tombstone while a consumer is between the two.
        if self.log.is_compacted and self.revived_keys(start, stable) and (keys := self.revived_keys(start, stable)):
            raise Wrong("deleted keys are back", str(sorted(keys)))

    # ---- lookups ----

    def check_time(self, time):
        log = self.log
        found = self.list_offset(time)
        offset, first = found["offset"], next((at for at in self.required[False] if log.records[at].time >= time), None)
        if offset < 0:
            # As in Apache Kafka, the search ends in the first segment with so late a time, even if that record is gone.
            is_right = first is None or any(at < first and record.time >= time for at, record in log.records.items())
        elif offset in log.records:
            is_right = time <= log.records[offset].time == found["timestamp"] and offset >= log.start
        else:
            is_right = bool(log.transactions)  # a marker, whose time is the broker's
        if not is_right or (first is not None and offset > first):
            raise Wrong("a lookup by time is wrong", f"{time} gives offset {offset} with the time {found['timestamp']}, not {first}")

    def check_largest_time(self):
        log = self.log
        if log.transactions or log.is_compacted or log.is_tiered or self.first_kept:
            return  # the record with the largest time may be a marker, or be gone

        wanted = max(log.records, key=lambda at: log.records[at].time, default=-1)
        if (offset := self.list_offset(LARGEST_TIME)["offset"]) != wanted:
            raise Wrong("a lookup by time is wrong", f"the largest time is at offset {wanted}, not {offset}")

    def check_epoch_ends(self, random, count):
        """A consumer asks this after each change of leader. It takes a lower answer for a truncation."""
        epochs = {at: epoch for at, epoch in self.log.epochs.items() if at >= self.first_kept and at not in self.log.flipped_epochs}
        # A replica that has copied a compacted log knows only the epochs of the records that were left.
        known = set(self.required[False]) if self.log.is_compacted else epochs
        seen = sorted(set(epochs.values()))
        for epoch in random.sample(seen, min(count, len(seen))):
            topics = [{"topic": self.log.name, "partitions": [{"leaderEpoch": epoch}]}]
            end = self.without_error(self.ask("OffsetForLeaderEpoch", 4, topics=topics), "OffsetForLeaderEpoch")["endOffset"]
            last = max((at for at in epochs if epochs[at] <= epoch and at in known), default=-2)
            following = min((at for at in epochs if epochs[at] > epoch and at in known), default=end)
            if not last < end <= following:
                raise Wrong("the end of a leader epoch is wrong", f"epoch {epoch} ends at {end}, not from {last + 1} to {following}")

    def check_key_index(self, key):
        """It may name too many offsets, but must leave none out."""
        answer = self.node.ask("LocateKey", 0, topic=self.log.name, key=key, partitions=[{"toOffset": 1 << 62}])
        if not answer or answer["errorCode"]:
            raise NotYet("no answer", "LocateKey")
        found = self.without_error(answer["partitions"][0], "LocateKey")
        for at in (at for at in self.required[False] if self.log.records[at].key == key and found["fromOffset"] <= at < found["toOffset"]):
            if not any(r["fromOffset"] <= at < r["toOffset"] for r in found["ranges"]):
                raise Wrong("a search by key misses a record", f"{key} at offset {at}")

    def check_lookups(self, random, count):
        """Begins to read at `count` offsets, and looks up as many times and epochs."""
        log = self.log
        offsets = [at for at in log.records if at >= self.first_kept and log.state_at(at) != ABORTED]
        for at in random.sample(offsets, min(count, len(offsets))):
            self.fetch(at, self.first_open is None or at < self.first_open, most_bytes=400)
            self.check_time(log.records[at].time + random.choice([0, 0, 1]))
            if log.name == "plain":
                self.check_key_index(log.records[at].key)
        self.check_largest_time()
        self.check_epoch_ends(random, count)
