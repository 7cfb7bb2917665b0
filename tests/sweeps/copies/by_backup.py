"""The story of a backup: several points while the history runs, perhaps a mishap and a prune, and then a restore."""

import dataclasses
import functools
import json
import re
import time

from sweeps.copies import second_opinions, stores
from sweeps.copies.dump import ACL, COMMIT, QUOTA, SCHEMAS, SHARE_POSITION, USER, dump
from sweeps.copies.history import now_ms
from sweeps.copies.judge import EVERYTHING, Claim, Moment, has_word
from sweeps.copies.past import NEVER, Past
from sweeps.copies.services import Services
from sweeps.copies.sites import Refused, tiering_settings
from sweeps.copies.world import Over

SOME_TOPICS = "(plain|typed|tiered)-.*"
WITHOUT = {"groups": {COMMIT, SHARE_POSITION}, "acls": {ACL}, "quotas": {QUOTA}, "schemas": {SCHEMAS}}
# What happens at the source while a run waits for an answer.
MEANWHILE = {
    "nothing": [],
    "writes": ["write", "transact", "commit", "write", "end_transaction", "add_partition", "commit"],
    "commits": ["end_transactions", "transact", "end_transactions"],
    "cleaning": ["clean"],
    "schemas": ["evolve_schema", "create_topic"],
    "trimming": ["write", "trim", "trim", "offload"],
    "deletion": ["delete_topic"],
    "re-creation": ["recreate_topic", "commit", "commit"],
}
REQUESTS = ["Fetch", "Fetch", "Fetch", "ListOffsets", "ListOffsets", "ListOffsets", "OffsetFetch", "DescribeConfigs", "ListGroups"]
SKIPPED = {"Fetch": [0, 0, 0, 0, 1, 2, 3], "ListOffsets": [0, 1, 1, 2, 3]}  # how many such requests pass first


@dataclasses.dataclass
class Point:
    """first, last: the ticks between which it was made. moment: one before the run, after the point before."""

    name: str
    first: int
    last: int
    said: str
    moment: Moment


@dataclasses.dataclass
class Selection:
    """The options that create and restore share."""

    topics: str | None = None
    without: str | None = None

    @property
    def words(self):
        return [*(["--topics", self.topics] if self.topics else []), *(["--without", self.without] if self.without else [])]

    @property
    def parts(self):
        return EVERYTHING - WITHOUT.get(self.without, set()) - ({USER} if self.topics else set())

    def has(self, name):
        return bool(re.fullmatch(self.topics or ".*", name)) and (name, self.without) != (SCHEMAS, "schemas")


def choose_selection(dice, verb):
    choice = dice.pick(f"{verb}-only", ["all"] * (20 if verb == "create" else 8) + ["topics", "topics", *WITHOUT])
    return Selection(SOME_TOPICS if choice == "topics" else None, choice if choice in WITHOUT else None)


class BackupStory:
    def __init__(self, world):
        self.world, self.dice, self.trial, self.operator = world, world.dice, world.trial, world.operator
        self.store, self.points = world.store("store", "mnt"), []
        self.services = Services(world) if self.dice.chance("services", 1) else None
        self.saved = Selection() if self.services else choose_selection(self.dice, "create")

        self.tiering = self.dice.pick("tiering", ["none"] * 4 + ["source", "both", "one-store"])
        self.main = world.start_site("main", self.site_settings("main"))
        self.history = world.use_main(self.main, **({"delete.retention.ms": 0} if self.dice.chance("short-tombstones", 2) else {}))
        self.past = self.history.past
        if self.services:
            self.services.set_up(self.history)

    def site_settings(self, name):
        settings = self.services.settings(name) if self.services else {}
        if self.tiering == "one-store":
            return settings | tiering_settings(self.store.url)
        if self.tiering == "both" or (self.tiering, name) == ("source", "main"):
            return settings | tiering_settings(self.world.store("tier-store", f"tiers-{name}").url)
        return settings

    def backup(self, verb, *words):
        return self.operator.run("backup", verb, self.store.url, "--json", *words)

    def listed(self):
        return [point["point"] for point in json.loads(self.operator.must("backup", "list", self.store.url, "--json", is_quiet=True).out)]

    def play(self):
        for number in range(self.dice.pick("points", [1, 2, 2, 3])):
            self.create(number)
        self.world.judge("the source", Claim.of_now(self.past, is_live=True), dump(self.main))

        mishap = self.dice.pick("mishap", ["none"] * 6 + ["prune", "strangers", "strangers", "unmounted", "narrow-run", "rebuilt"])
        if mishap != "none":
            getattr(self, mishap.replace("-", "_"))()
        self.operator.must("backup", "verify", self.store.url)
        self.restore(must_name_point=mishap in ("narrow-run", "rebuilt"))

    # ---- create ----

    def moment(self):
        """No record with a right clock has this time."""
        time.sleep(0.002)
        moment = Moment(self.past.now, now_ms())
        time.sleep(0.002)
        return moment

    def create(self, number):
        self.world.run(self.history, 8)
        moment = self.moment()
        self.world.run(self.history, 5)
        if self.dice.pick("then", ["nothing", "nothing", "clean"], number) == "clean":
            self.history.act("clean")
        self.history.act("transact")

        # The cleaner does most harm after the ends are noted, and before the records are fetched.
        meanwhile = self.dice.pick("meanwhile", [*MEANWHILE, "cleaning"], number)
        request = self.dice.pick("at", REQUESTS + ["Fetch"] * (12 if meanwhile == "cleaning" else 0), number)
        skipped = self.dice.pick("skipped", SKIPPED.get(request, [0]), number)

        def interrupt():
            for act in MEANWHILE[meanwhile]:
                self.history.act(act)
            self.world.note(self.history, f", at the run's {request} number {skipped + 1}")

        first, words = self.past.now, ["-b", self.main.gate.address, *self.saved.words]
        with self.main.gate.interrupting(request, skipped, interrupt):
            outcome = self.backup("create", *words)
        if outcome.status and any(topic.deleted != NEVER for topic in self.past.topics) and "--accept-smaller" in outcome.warnings:
            outcome = self.backup("create", *words, "--accept-smaller")
        if outcome.status and self.saved.topics and not self.history.topics(lambda topic: self.saved.has(topic.name)):
            raise Over
        if outcome.status:
            raise Refused("backup create", outcome.warnings)
        self.points.append(Point(json.loads(outcome.out)["point"], first, self.past.now, outcome.warnings, moment))

    # ---- mishaps ----

    def prune(self):
        """Returns what it has said."""
        keep = self.dice.pick("keep", [1, 1, 2])
        outcome = self.backup("prune", "--keep", keep)
        if outcome.status:
            raise Refused("backup prune", outcome.warnings)

        listed = self.listed()
        self.points = [point for point in self.points if point.name in listed]
        if len(listed) > keep and not outcome.warnings:
            self.trial.find("prune keeps more than it was told to, in silence", "backup prune", f"{listed}")
        return outcome.warnings

    def strangers(self):
        """Prune finds things in the store that are not its own."""
        copies, has_upload = stores.copy_a_folder(self.store, self.dice.stream("copy")), self.store.begin_foreign_upload()
        self.trial.step(f"a folder is copied within the store, to {min(copies, default=None)}")
        self.prune()
        if lost := copies - self.store.names():
            self.trial.find("prune deletes what is not its own", min(lost), f"and {len(lost) - 1} more")
        if not has_upload():
            self.trial.find("prune aborts another program's upload", "backup prune", "")
        if (verified := self.backup("verify")).status:
            self.trial.find("prune deletes what a point needs", "backup verify", verified.warnings[-300:])
            raise Over

    def unmounted(self):
        if self.tiering == "one-store":
            return
        self.store.unmount()
        outcome = self.backup("create", "-b", self.main.address, *self.saved.words)
        if not outcome.status and stores.PREFIX not in outcome.warnings:
            self.trial.find("create begins a new store in silence", "backup create", "the disk is not mounted")
        self.store.mount()

    def narrow_run(self):
        kept = min(topic.name for topic in self.history.topics())
        if self.saved.has(kept):
            self.shrink(["-b", self.main.address, "--topics", kept], kept)

    def rebuilt(self):
        empty = self.world.start_site("rebuilt", cluster="main")
        self.shrink(["-b", empty.address, *self.saved.words], None)
        empty.stop()

    def shrink(self, words, kept):
        """A run that covers much less than the one before. Create, restore and prune must each refuse, or say what is left out."""
        full = self.points[-1]
        lost = [topic.name for topic in self.history.topics(lambda topic: self.saved.has(topic.name) and topic.name != kept)
                if topic.created <= full.first]  # fmt: skip
        if not lost:
            return

        def check_noticed(verb, said):
            if not any(name in said for name in (*lost, full.name)):
                self.trial.find(f"{verb} does not notice a point that covers much less", f"backup {verb}", f"it lacks {lost}")

        outcome = self.backup("create", *words)
        if outcome.status:
            return
        check_noticed("create", outcome.warnings)

        scratch = self.world.start_site("scratch")
        check_noticed("restore", self.backup("restore", "-b", scratch.address, "--dry-run").warnings)
        scratch.stop()
        said = self.prune()
        if full not in self.points:
            check_noticed("prune", said)
            raise Over

    # ---- restore ----

    def choose_time(self, must_name_point):
        """The options, and the claim."""
        when = "last" if self.services else self.dice.pick("restore", ["last", "last", "point", "until", "until", "until"])
        index = len(self.points) - 1 if when == "last" else self.dice.pick("which", list(range(len(self.points))) + [len(self.points) - 1])
        point = self.points[index]
        if when != "until":
            return ["--point", point.name] if when == "point" or must_name_point else [], Claim(self.past, point.first, point.last, point.said)

        first, said = (self.points[index - 1].first, self.points[index - 1].said) if index else (0, "")
        rights = "\n".join(line for line in (said + point.said).splitlines() if re.search("user|schema|share", line))
        return ["--until", point.moment.ms], Claim(self.past, first, point.last, rights, until=point.moment)

    def choose_options(self, claim):
        """Returns more options, and changes the claim to match."""
        chosen = Selection() if self.services else choose_selection(self.dice, "restore")
        naming = "same" if self.services else self.dice.pick("names", ["same"] * 6 + ["prefix", "rename"])
        there = [topic.name for topic in self.past.topics if topic.created <= claim.first and topic.deleted > claim.last and topic.kind == "plain"]
        renamed = there[0] if naming == "rename" and there and claim.first else None

        def name_of(name):
            if not (self.saved.has(name) and chosen.has(name)):
                return None
            return f"old.{name}" if naming == "prefix" or name == renamed else name

        claim.name_of, claim.parts = name_of, self.saved.parts & chosen.parts
        if chosen.topics or renamed or naming == "prefix":
            claim.parts -= {ACL, QUOTA, USER}
        words = [*chosen.words, *(["--prefix", "old."] if naming == "prefix" else []), *(["--rename", f"{renamed}=old.{renamed}"] if renamed else [])]

        extra = self.dice.pick("option", ["none"] * 4 + ["--single-pass", "--all-acls", "--replicas=1", "--config=retention.ms=-1"])
        if extra.startswith("--config"):
            claim.settings = {"retention.ms": "-1"}
        return words + ([] if extra == "none" or (extra, chosen.without) == ("--all-acls", "acls") else [extra])

    def restore(self, must_name_point):
        target = self.world.start_site("target", self.site_settings("target"))
        when, claim = self.choose_time(must_name_point)
        claim.before = self.world.use_target(target, self.history)
        words = ["-b", target.address, *self.choose_options(claim)]
        if claim.until and self.dice.chance("in-seconds", 1):
            self.try_seconds(target, claim, words)
        if self.dice.chance("dry-run", 1):
            self.backup("restore", *when, *words, "--dry-run")
            self.check_untouched("a dry run", target, claim)

        outcome = self.backup("restore", *when, *words)
        while outcome.status:
            self.check_untouched("a refused restore", target, claim)
            words += self.way_around(outcome.warnings, claim, words)
            outcome = self.backup("restore", *when, *words)

        # The point may be too early for a topic whose name the target uses.
        too_late = {topic.name for topic in self.past.topics if topic.created > claim.first} & claim.before.topics.keys()
        name_of, claim.said = claim.name_of, claim.said + outcome.warnings
        claim.name_of = lambda name: None if name_of(name) in too_late else name_of(name)
        copy = dump(target)
        if self.world.judge("--until" if claim.until else "restore", claim, copy):
            second_opinions.check_compare(self.world, self.main, target, copy)
            if not when:
                is_whole = len(words) == 2 and not claim.before.topics and not self.services
                second_opinions.check_drill(self.world, self.store.url, target, copy if is_whole else None)
        if self.services:
            self.services.check_arrival(self.main, target, claim.said)
        self.world.go_on_in(target, copy, "r")

    def try_seconds(self, target, claim, words):
        if not self.backup("restore", "--until", claim.until.ms // 1000, *words).status:
            self.trial.find("--until takes a time in seconds", "backup restore", "it is in January 1970")
            raise Over
        self.check_untouched("a refused restore", target, claim)

    def check_untouched(self, what, target, claim):
        if not self.world.judge(what, Claim.of_now(Past(), before=claim.before), dump(target)):
            raise Over

    def way_around(self, refusal, claim, words):
        """The options with which an operator goes on after a refusal. It must have a reason that the history knows."""
        named = functools.partial(has_word, refusal)
        topics = [topic for topic in self.past.topics if claim.name_of(topic.name)]
        clashes = [name for name in {claim.name_of(topic.name) for topic in topics} if name in claim.before.topics and named(name)]
        if clashes == [SCHEMAS]:
            name_of, claim.parts = claim.name_of, claim.parts - {SCHEMAS}
            claim.name_of = lambda name: name_of(name) if name != SCHEMAS else None
            return ["--without", "schemas"]
        first = claim.first or self.points[0].first  # by --until, there may be no point before the time
        if clashes or not any(topic.created <= first and topic.deleted > claim.last for topic in topics):
            self.trial.apart.add(f"a restore is refused, because {'a topic exists' if clashes else 'no topic matches'}")
            raise Over

        lasting = [log for topic in topics if topic.deleted > claim.last for log in topic.logs]
        written = [one for log in lasting for offset, one in log.written.items() if offset >= log.starts.at(claim.last)]
        if claim.until and not claim.first and not any(one.tick <= claim.until.tick and one.record.time <= claim.until.ms for one in written):
            self.trial.apart.add("a restore is refused, because the time is before all records")
            raise Over

        doubtful = [topic for topic in topics if topic.is_compacted or topic.deleted != NEVER or any(log.starts.latest for log in topic.logs)]
        reasons = [topic.name for topic in doubtful]
        if not claim.first and self.past.transactions:  # the commits are from after the time, and transactions may have made them
            reasons += [group for topic in topics for _, group, _ in topic.positions]
        if claim.until and "--inexact" in refusal and "--inexact" not in words and any(map(named, reasons)):
            self.trial.apart.add("--until is refused without --inexact")
            if not any(point.name in refusal for point in self.points):
                self.trial.find("a refused --until offers no exact point", "backup restore", refusal)
            claim.is_inexact = True
            return ["--inexact"]
        raise Refused("backup restore", refusal)


def play(world):
    BackupStory(world).play()
