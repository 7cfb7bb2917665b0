"""Is the dump of a copy a state that its source had? The judge only computes; it asks nobody.

A copy is not made in an instant, so each part may be from any tick of a window. But a log must be a prefix of its source, or what the
cleaner may leave of one, and a transaction must be whole. Something that is missing passes if the command has named it. Something that
the source never had does not pass."""

import collections
import dataclasses
import re
import typing

from sweeps.copies import batches
from sweeps.copies.dump import ACL, COMMIT, QUOTA, SCHEMAS, SHARE_POSITION, USER, Dump
from sweeps.copies.past import Past, Timeline
from sweeps.copies.settings import LOCAL

EVERYTHING = frozenset([COMMIT, SHARE_POSITION, ACL, QUOTA, USER, SCHEMAS])
MIRRORED = frozenset([COMMIT, ACL])  # what a running link must keep equal, besides topics
DELETED_COMMIT = "a commit that the source has deleted is still there"
ALLOW = 3  # the last field of an ACL
SCHEMA_WORD = ("schema", "schemas", SCHEMAS)
OTHER_MATTERS = re.compile(r"^.*(settings|ACL|tiered,|only in earlier restore points).*$", re.MULTILINE)


def has_word(text, word):
    return bool(re.search(rf"(?<![\w-]){re.escape(word)}(?![\w-])", text))


class Moment(typing.NamedTuple):
    tick: int
    ms: int


class Difference(typing.NamedTuple):
    """excuses: the names of which the command must have said one."""

    symptom: str
    subject: str
    detail: str
    excuses: tuple = ()


@dataclasses.dataclass
class Claim:
    """What the commands have promised of a copy."""

    past: Past
    first: int  # the ticks of the window
    last: int
    said: str = ""
    name_of: typing.Callable = lambda name: name  # a topic's name in the copy; None if it was not asked for
    has_group: typing.Callable = lambda group: True
    parts: frozenset = EVERYTHING  # what was asked for, besides topics
    settings: dict = dataclasses.field(default_factory=dict)  # that were asked for instead of the source's
    before: Dump = dataclasses.field(default_factory=Dump)  # the target's own
    until: Moment | None = None  # within the window: the time that the records are wanted for
    was_source: bool = False  # the target, until a reversal: its own commits and ACLs give way
    is_live: bool = False  # transactions may be open
    may_tear: bool = False  # a transaction may be there in part, if it is named
    is_inexact: bool = False  # a compacted topic may be in a state that it never had, if it is named
    limits: typing.Collection = ()  # symptoms that pass, because the manual has them among the limits of this kind of copy

    @classmethod
    def of_now(cls, past, **more):
        return cls(past, past.now, past.now, **more)

    def excuses(self, difference):
        """A line about a topic's settings or ACLs does not excuse its records."""
        is_of_records = re.search("records are|transaction|keys|topic is|partition is", difference.symptom)
        said = OTHER_MATTERS.sub("", self.said) if is_of_records else self.said
        return difference.symptom in self.limits or any(has_word(said, name) for name in difference.excuses)


def as_committed(key, position):
    """None in place of the offset 0 that a group gets in an added partition without a commit, as docs/reference/develop/protocol.md
    promises. Each commit of a history has metadata, and partition 0 is never an added one."""
    kind, _, index = key
    return None if kind == COMMIT and index > 0 and position == (0, "") else position


class Judge:
    def __init__(self, claim, copy):
        self.claim, self.copy = claim, copy
        self.shown, self.lost = collections.defaultdict(list), collections.defaultdict(list)  # the parts of each transaction
        self.latest = claim.until.tick if claim.until else claim.last  # no deletion after this tick excuses anything

    def differences(self):
        found, copied = [], set()
        for name in dict.fromkeys(topic.name for topic in self.claim.past.topics):
            if new_name := self.claim.name_of(name):
                copied.add(new_name)
                found += self.check_name(name, self.copy.topics.get(new_name))
        return [*found, *self.check_transactions(), *self.check_facts(), *self.check_own_topics(copied)]

    def names_of(self, topic):
        return topic.name, self.claim.name_of(topic.name)

    def is_due(self, written):
        """Must the copy have it? By `until`, a record from a fast clock is due only because of those behind it."""
        until = self.claim.until
        return written.tick <= self.claim.first or bool(until and written.tick <= until.tick and written.record.time <= until.ms)

    def must_have(self, log):
        topic, claim = log.topic, self.claim
        if log.created <= claim.first:
            return topic.deleted > self.latest
        return topic.deleted > claim.last and any(self.is_due(one) for at, one in log.written.items() if at >= log.starts.at(claim.last))

    # ---- topics ----

    def check_name(self, name, seen):
        """Several topics may have had the name. The copy is held against the one that it resembles most."""
        claim = self.claim
        topics = [topic for topic in claim.past.topics if topic.name == name and topic.created <= claim.last and topic.deleted > claim.first]
        if not seen:
            missed = [topic for topic in topics if any(map(self.must_have, topic.logs))]
            return [Difference("a topic is missing", name, "", self.names_of(topic)) for topic in missed]
        if not topics:
            is_own = claim.name_of(name) in claim.before.topics
            return [] if is_own else [Difference("a topic is there that the source did not have", name, "", (name,))]

        def misfit(topic):
            found = list(Judge(claim, self.copy).check_topic(topic, seen))
            return sum(one.symptom == "another record is at an offset" for one in found), sum(not one.excuses for one in found), len(found)

        return list(self.check_topic(min(topics, key=misfit) if len(topics) > 1 else topics[0], seen))

    def check_topic(self, topic, seen):
        yield from self.check_settings(topic, seen)
        logs = [log for log in topic.logs if log.created <= self.claim.last]
        if len(seen.logs) > len(logs):
            yield Difference("a partition is there that the source did not have", topic.name, f"{len(seen.logs)} partitions", self.names_of(topic))
        for log in logs[len(seen.logs) :]:
            if self.must_have(log):
                yield Difference("a partition is missing", str(log), "", self.names_of(topic))
            for one in log.written.values():
                if one.transaction and topic.deleted > self.claim.last:
                    self.lost[one.transaction].append(str(log))

        for log, seen_log in zip(logs, seen.logs):
            yield from self.check_bounds(log, seen_log)
            yield from self.check_present(log, seen_log)
            yield from self.check_absent(log, seen_log)
        yield from self.check_positions(topic, seen)
        if topic.kind == "typed" and SCHEMAS in self.claim.parts:
            yield from self.check_decoded(topic, seen)

    def check_settings(self, topic, seen):
        had = [{**settings, **self.claim.settings} for settings in topic.settings.between(self.claim.first, self.claim.last) if settings]
        for key in sorted({*seen.settings, *had[0]}):
            values = [settings.get(key) for settings in had]
            if not LOCAL.fullmatch(key) and seen.settings.get(key) not in values:
                yield Difference("a setting differs", topic.name, f"{key} is {seen.settings.get(key)}, not {values[-1]}", (key,))

    # ---- records ----

    def check_bounds(self, log, seen):
        if seen.start < min(log.starts.at(self.claim.first), seen.reach):
            yield Difference("deleted records are back", str(log), f"it starts at {seen.start}, not at {log.starts.at(self.claim.first)}")
        if seen.stable < seen.end and not self.claim.is_live:
            yield Difference("a transaction stays open", str(log), f"from offset {seen.stable}")

    def check_present(self, log, seen):
        until = self.claim.until
        for offset, record in seen.records.items():
            one = log.written.get(offset)
            if not one and offset < log.known_from and log.topic.is_compacted:
                is_outdated = any(at > offset and later.record.key == record.key for at, later in log.written.items())
                if is_outdated or offset in seen.hidden:
                    continue
            if not one or one.record != record or one.tick > self.claim.last:
                yield Difference("another record is at an offset", str(log), f"{offset}: {record}, not {one and one.record}")
                return
            if offset in seen.hidden:
                continue
            if until and one.tick > until.tick and record.time > until.ms:
                yield Difference("records from after --until are there", str(log), f"offset {offset}", self.names_of(log.topic))
                return
            if one.transaction:
                self.shown[one.transaction].append(str(log))

    def check_absent(self, log, seen):
        visible, holes, missing = seen.visible(), [], []
        start = min(seen.start, log.starts.at(self.latest))
        for offset, one in log.written.items():
            if offset < start or offset in visible or not one.is_committed(self.claim.last):
                continue
            if log.topic.is_compacted and seen.start <= offset < seen.reach and self.is_replaced(log, offset, visible, seen.reach):
                continue

            is_hole = seen.start <= offset < seen.reach and offset not in seen.records
            if one.transaction and offset >= seen.start:
                self.lost[one.transaction].append(str(log))
            elif is_hole or offset in seen.hidden:
                holes.append(offset)
            elif self.is_due(one):
                missing.append(offset)

        names = self.names_of(log.topic)
        if holes and log.topic.is_compacted:
            detail = f"it reaches {seen.reach}, and has neither the offsets {holes} nor later values of their keys"
            yield Difference("keys are in a state that the source never had", str(log), detail, names if self.claim.is_inexact else ())
        elif holes:
            yield Difference("a log has holes", str(log), f"offsets {holes}")
        if missing:
            yield Difference("records are missing", str(log), f"offsets {missing}; it has {seen.start} to {seen.reach}", names)

    def is_replaced(self, log, offset, visible, reach):
        """The copy has a later value of the key. Or the key was deleted within the copy's reach, and no value of it is left."""
        key = log.written[offset].record.key
        left = [at for at, record in visible.items() if record.key == key]
        if left:
            return left[-1] > offset
        later = (one for at, one in log.written.items() if offset <= at < reach and one.record.key == key)
        return any(one.record.value is None and one.is_committed(self.claim.last) for one in later)

    def check_decoded(self, topic, seen):
        registry = self.claim.past.live_topic(SCHEMAS)
        theirs, ours = batches.schemas_in(one.record for one in registry.logs[0].written.values()) if registry else {}, self.copy.schemas()
        for data in (data for log in seen.logs for record in log.visible().values() for data in record[:2] if data):
            wanted, got = batches.decode(data, theirs), batches.decode(data, ours)
            if wanted and got != wanted:
                symptom = "a value is decoded with another schema" if got else "a value's schema is missing"
                yield Difference(symptom, topic.name, f"{got}, not {wanted}", SCHEMA_WORD)
                return

    # ---- groups and transactions ----

    def check_positions(self, topic, seen):
        for key in sorted({*topic.positions, *seen.positions}):
            kind, group, index = key
            if kind not in self.claim.parts or not self.claim.has_group(group) or index >= len(seen.logs):
                continue
            log, got, subject = seen.logs[index], as_committed(key, seen.positions.get(key)), f"{group} at {topic.name}/{index}"
            had = [as_committed(key, value) for value in topic.positions.get(key, Timeline()).between(self.claim.first, self.claim.last)]
            is_known = got and any(value and value[1] == got[1] for value in had)  # by its metadata, which no two commits share
            if got and got[0] > log.end:
                yield Difference(f"a {kind} is beyond the end", subject, f"{got[0]}, and the log ends at {log.end}")
            elif got and had[0] is None and not is_known and self.was_committed(topic.name, key, got):
                yield Difference(DELETED_COMMIT, subject, str(got), (group,))
            elif got and had == [None] * len(had) and self.claim.was_source:
                yield Difference(f"a {kind} that only the old source had is still there", subject, str(got))
            elif got and not any(value and self.is_same_position(got, value, log) for value in had):
                yield Difference(f"a {kind} is wrong", subject, f"{got}, not one of {had}", (group,))
            elif not got and None not in had:
                yield Difference(f"a {kind} is missing", subject, f"not one of {had}", (group,))
            if kind == COMMIT:
                self.note_offsets(topic, key, got)

    def was_committed(self, name, key, got):
        """For any topic of this name. It may have been moved back since."""
        lines = [topic.positions[key] for topic in self.claim.past.topics if topic.name == name and key in topic.positions]
        return any(value and value[1] == got[1] and value[0] >= got[0] for line in lines for _, value in line.changes)

    @staticmethod
    def is_same_position(got, value, log):
        """One beyond the copy's end is moved back to it."""
        return got[1] == value[1] and (got[0] == value[0] or log.reach <= got[0] < value[0])

    def note_offsets(self, topic, key, got):
        """A transaction's offset is there if the copy has that commit. It is lost if the copy has an earlier one, or none."""
        order = [value and value[1] for _, value in topic.positions.get(key, Timeline()).changes]
        reached = order.index(got[1]) if got and got[1] in order else 0
        for transaction in self.claim.past.transactions:
            if value := transaction.offsets.get((topic, key)):
                if got and got[1] == value[1]:
                    self.shown[transaction].append(key[1])
                elif value[1] in order[reached:]:
                    self.lost[transaction].append(key[1])

    def check_transactions(self):
        claim = self.claim
        for transaction in {**self.shown, **self.lost}:
            shown, lost = sorted(set(self.shown[transaction])), sorted(set(self.lost[transaction]))
            readers = {key[1] for _, key in transaction.offsets}
            names = (transaction.name, f"producer {transaction.producer_id}")
            topics = tuple(name for log in transaction.logs for name in self.names_of(log.topic) if name)
            detail = f"it is in {shown}, and not in {lost}"

            if shown and transaction.committed > claim.last:
                yield Difference("an aborted or open transaction is served", transaction.name, detail)
            elif shown and lost and set(lost) <= readers:
                excuses = (*names, *readers, f"id {transaction.producer_id}") if claim.may_tear else (*names, *readers)
                if claim.is_inexact:  # no point has the commits of a topic that was deleted in between, so only it can be named
                    excuses += tuple(topic.name for topic, _ in transaction.offsets if topic.deleted <= claim.last)
                yield Difference("a transaction's records are there without its offsets", transaction.name, detail, excuses)
            elif shown and lost and set(shown) <= readers:
                excuses = (*names, *readers) if claim.may_tear or claim.is_inexact else ()
                yield Difference("a transaction's offsets are there without its records", transaction.name, detail, excuses)
            elif shown and lost:
                excuses = names if claim.may_tear else topics if claim.is_inexact else ()
                yield Difference("a transaction is torn", transaction.name, detail, excuses)
            elif set(lost) - readers and transaction.committed <= (claim.until.tick if claim.until else claim.first):
                yield Difference("a committed transaction is missing", transaction.name, detail, (*names, *topics))

    # ---- the rest ----

    def is_copied(self, name):
        return self.claim.name_of(name) in self.copy.topics

    def check_facts(self):
        claim = self.claim
        for key in sorted({*claim.past.facts, *self.copy.facts, *claim.before.facts}):
            (kind, user), got = key, self.copy.facts.get(key)
            had = claim.past.facts.get(key, Timeline()).between(claim.first, claim.last)
            follows = kind == ACL and kind in claim.parts and claim.was_source
            if follows and got and got not in had and all(self.is_copied(rule[1]) for rule in got):
                yield from self.check_revoked(user, got)
                continue
            if kind == ACL and not got and (follows or key not in claim.before.facts):
                topics = [rule[1] for rules in had if rules for rule in rules]
                if not all(map(self.is_copied, topics)):
                    continue  # an ACL need not come without its topic

            is_own = got and got == claim.before.facts.get(key)
            if key not in claim.past.facts and got != claim.before.facts.get(key):
                yield Difference(f"the target's own {kind} is changed", user, f"{got}, not {claim.before.facts.get(key)}", (user,))
            elif key in claim.past.facts and kind in claim.parts and got not in had and not is_own:
                symptom = f"{'an' if kind == ACL else 'a'} {kind} is {'wrong' if got else 'missing'}"
                yield Difference(symptom, user, f"{got}, not {had[-1]}", (user,))

    def check_revoked(self, user, rules):
        """An old source must lose what allows something on a topic that it has handed over. The fail-back must name the rest."""
        if any(rule[-1] == ALLOW and rule[1] in self.claim.before.topics for rule in rules):
            yield Difference("a revoked ACL is in force at the old source", user, str(rules))
        elif not self.claim.is_live:
            yield Difference("the old source keeps an ACL in silence", user, str(rules), (user,))

    def check_own_topics(self, copied):
        own = {name: topic for name, topic in self.claim.before.topics.items() if name not in copied}
        for name in self.copy.topics.keys() - copied - own.keys():
            yield Difference("a topic is there that nobody asked for", name, "")
        if own:
            claim = Claim.of_now(Past.beginning_with(Dump(own)), is_live=True, parts=EVERYTHING - {SCHEMAS})
            for one in Judge(claim, Dump({name: topic for name, topic in self.copy.topics.items() if name in own})).differences():
                yield Difference("the target's own topic is changed", one.subject, f"{one.symptom}: {one.detail}")


def judge(claim, copy):
    """Returns the differences that fail, and those that pass."""
    found = Judge(claim, copy).differences()
    passed = [one for one in found if claim.excuses(one)]
    return [one for one in found if one not in passed], passed
