"""The story of a standby: a link follows the history, ends by promote, failover or reverse, and the clusters may swap back."""

import re
import time

from sweeps.copies import judge, second_opinions
from sweeps.copies.dump import ACL, NOT_DUMPED, QUOTA, SCHEMAS, USER, dump
from sweeps.copies.history import ACTS
from sweeps.copies.judge import EVERYTHING, Claim
from sweeps.copies.services import Services
from sweeps.copies.sites import Refused, Stuck, happens, pauses, tiering_settings, wait_for
from sweeps.copies.world import Over

LINK = "dr"
TOPICS = {"default": None, "all": ".*", "some": "(plain|typed|tiered)-.*|_schemas", "some-without-schemas": "(plain|typed|compacted)-.*"}
SOME_GROUPS = "(simple|consumer|processors)-.*"
# Shortly before the link ends. A deleted topic would only stop its mirror.
LAST_ACTS = {**ACTS, "transact": 12, "end_transaction": 8, "evolve_schema": 3, "delete_topic": 0.1, "recreate_topic": 0.1}


class LinkStory:
    """source and target swap with each reversal. history: of the source. said: what the commands have printed about this direction.
    before: the target's own."""

    def __init__(self, world):
        self.world, self.dice, self.trial = world, world.dice, world.trial
        self.services = Services(world) if self.dice.chance("services", 2) else None
        self.tiering = self.dice.pick("tiering", ["none"] * 3 + ["source", "both", "one-store"])
        self.source, self.target = (world.start_site(name, self.site_settings(name)) for name in ("main", "standby"))
        self.history, self.said = world.use_main(self.source), ""
        self.before, self.has_swapped = world.use_target(self.target, self.history), False
        if self.services:
            self.services.set_up(self.history)

        self.topics = TOPICS[self.dice.pick("topics", ["default", "all"] + ([] if self.services else ["default", *TOPICS]))]
        self.groups = SOME_GROUPS if not self.services and self.dice.chance("some-groups", 1) else None
        self.has_acls = self.source.has_acls and self.dice.chance("acls", 5)

    def site_settings(self, name):
        settings = self.services.settings(name) if self.services else {}
        if self.tiering in ("both", "one-store") or (self.tiering, name) == ("source", "main"):
            settings |= tiering_settings(self.world.store("tier-store", "tiers" if self.tiering == "one-store" else f"tiers-{name}").url)
        return settings

    def link(self, verb, *words, may_fail=False):
        outcome = self.world.operator.run("link", verb, LINK, *words, "-b", self.target.address)
        if outcome.status and not may_fail:
            raise Refused(f"link {verb}", outcome.warnings)

        # Each topic has a line. That alone does not say that something of it is missing.
        self.said += re.sub(r"(?m)^  [\w.-]+(:|$)(?! left alone|.*has deleted the oldest)", "", outcome.warnings + outcome.out)
        return outcome

    def describe(self):
        links = self.target.insist("DescribeLinks", 0, name=LINK)["links"]
        return links[0] if links else {"topics": [], "syncedAgoMs": -1}

    def topics_that_are(self, *states):
        return [topic["name"] for topic in self.describe()["topics"] if topic["state"] in states]

    def is_wanted(self, name):
        return re.fullmatch(self.topics or ".*", name)

    def claim(self, first, **more):
        past = self.history.past
        claim = Claim(past, first, past.now, self.said, before=self.before, parts=EVERYTHING - (set() if self.has_acls else {ACL}), **more)
        own = self.before.topics.keys() - self.topics_that_are("following", "rewinding", "stopped", "ended")
        claim.name_of = lambda name: name if self.is_wanted(name) and name not in own else None
        claim.has_group = lambda group: re.fullmatch(self.groups or ".*", group)
        claim.limits, claim.was_source = {judge.DELETED_COMMIT}, self.has_swapped
        return claim

    def change_acls(self, how, count=1):
        """A random history has too few ACLs for the way back to meet a revoked one."""
        if self.has_acls:
            for _ in range(count):
                self.history.change_rights(how)
            self.trial.step(f"change_rights: {how}")

    def play(self):
        options = {"--topics": self.topics, "--groups": self.groups, "--throttle": "50m" if self.dice.chance("throttle", 1) else None}
        words = [word for option, value in options.items() if value for word in (option, value)]
        self.link("create", "--from", self.source.gate.address, *words, *(["--acls"] if self.has_acls else []))
        for kind, user in self.history.past.facts:
            if kind in (USER, QUOTA) and not judge.has_word(self.said, user):
                self.trial.find(f"link create: a {kind} is left out in silence", user, "")

        self.change_acls(ACL, 4)
        self.world.run(self.history, 8)
        if self.dice.chance("pause", 2):
            self.link("pause")
            self.world.run(self.history, 8)
            self.link("resume")
        self.catch_up("a mirror")
        if self.services:
            self.services.check_standby(self.history, self.target)

        ending = self.dice.pick("ending", ["promote", "failover", "failover", "reverse"])
        copy = getattr(self, ending)()
        if self.services:
            self.services.check_arrival(self.source, self.target, self.said)
        elif ending == "reverse" or self.dice.chance("way-back", 7):
            self.go_back(copy, is_reversed=ending == "reverse")
        else:
            self.world.go_on_in(self.target, copy, "s")

    # ---- a running link ----

    def next_round(self):
        """Returns a test of whether the link has copied the topics and commits that the source has now."""
        began = time.monotonic()
        return lambda: 0 <= self.describe()["syncedAgoMs"] < (time.monotonic() - began) * 1000 - 100

    def repair_stopped(self):
        """What the manual tells an operator to do about a topic that was deleted at the source. Returns whether there was one."""
        past = self.history.past
        stopped = [name for name in self.topics_that_are("stopped") if any(t.name == name and t.deleted <= past.now for t in past.topics)]
        for name in stopped:
            if past.live_topic(name):
                self.link("resume", "--topic", name, "--yes")
            else:
                self.link("failover", "--topic", name, "--yes")
                self.target.insist("DeleteTopics", 5, topicNames=[name], timeoutMs=30000)
                self.before.topics.pop(name, None)
                wait_for(lambda gone=name: gone not in self.target.topics(), f"{name} to be gone")
        return bool(stopped)

    def catch_up(self, what, said=""):
        """Progress: while the source is idle, the mirrors come to equal it. What a link never copies is judged when it ends."""
        past = self.history.past
        for _ in pauses():
            wait_for(self.next_round(), "the link to be in sync")
            will_stop = [name for name in self.topics_that_are("following") if not name.startswith(NOT_DUMPED) and not past.live_topic(name)]
            if self.repair_stopped() or will_stop or self.topics_that_are("rewinding"):
                claim = None
                continue

            claim = self.claim(past.now, is_live=True)
            claim.parts &= judge.MIRRORED
            claim.said = said
            copy = dump(self.target)
            if not judge.judge(claim, copy)[0]:
                break

        if not claim:
            raise Stuck(f"the mirrors to follow: {self.describe()['topics']}")
        if not self.world.judge(what, claim, copy):
            self.trial.step(self.world.operator.run("link", "describe", LINK, "-b", self.target.address, is_quiet=True).out)
            raise Over

    def fall_behind(self, share):
        """The history goes on, while the records of this share of the partitions do not arrive."""
        random, logs = self.dice.stream("slow"), [log for topic in self.history.past.live_topics() for log in topic.logs]
        slow = [log for log in logs if random.random() < share or (log.topic.name == SCHEMAS and random.random() < share)]
        self.source.gate.slow = {(name, log.index) for log in slow for name in (log.topic.name, log.topic.id)}
        self.trial.step(f"these fall behind: {' '.join(map(str, slow))}")
        self.world.run(self.history, 12, LAST_ACTS)

    # ---- its end ----

    def judge_end(self, what, claim):
        for name in claim.before.topics:
            topic = claim.past.live_topic(name)
            is_known = topic and topic.created <= claim.first  # a later one may have come after the link lost its source
            if is_known and self.is_wanted(name) and not claim.name_of(name) and not judge.has_word(self.said, name):
                self.trial.find(f"{what}: a topic is left alone in silence", name, "the target has one of that name")
        if self.world.judge(what, claim, copy := dump(self.target)):
            second_opinions.check_compare(self.world, self.source, self.target, copy)
        return copy

    def last_act(self):
        self.history.act(self.dice.pick("last-act", ["trim", "trim", "commit", "configure", "create_topic", "add_partition", "change_rights",
                                                     "evolve_schema", "end_transactions", "move_share_group", "delete_commit"]))  # fmt: skip
        self.world.note(self.history)

    def drain(self, verb, *words):
        """Promote and reverse lose nothing. They may refuse because of a mirror whose topic was deleted."""
        gate, past = self.source.gate, self.history.past
        if self.dice.chance("behind", 6):
            self.fall_behind(0.7)
            if verb == "reverse" or not self.dice.chance("open-transactions", 2):
                self.history.end_transactions()
        elif any(producer.transaction for producer in self.history.producers.values()):
            self.history.end_transactions()
            self.catch_up("a mirror")

        gate.slow, gate.fetch_delay = set(), 0.7
        self.last_act()
        # The services at the source are stopped one by one, and each takes several of those delayed fetches.
        outcome = self.link(verb, *words, "--timeout-ms", "120000", may_fail=True)
        gate.fetch_delay = 0
        if outcome.status:
            if not any(topic.deleted <= past.now and topic.name in outcome.warnings for topic in past.topics):
                raise Refused(f"link {verb}", outcome.warnings)
            self.catch_up("a mirror")
            self.link(verb, *words)
        return self.judge_end(verb, self.claim(past.now))

    def promote(self):
        return self.drain("promote")

    def reverse(self):
        return self.drain("reverse", "--yes")

    def failover(self):
        first = self.history.past.now
        self.fall_behind(0.5)
        self.history.end_transactions()
        if self.dice.chance("commits-arrive", 6):
            happens(self.next_round())  # commits that belong to a transaction may wait for its records
        else:
            time.sleep(0.2)  # most records that are not held back arrive
        self.source.gate.is_cut = True

        last = self.history.past.now
        self.world.run(self.history, 8, LAST_ACTS)  # the main site does not know yet
        self.link("failover", "--yes")
        claim = self.claim(first, may_tear=True)
        claim.last, claim.parts = last, claim.parts - {USER, QUOTA}  # without the source, it cannot know those that came after `create`
        return self.judge_end("failover", claim)

    # ---- the way back ----

    def match_partitions(self, stranded_past):
        """Reverse asks for the partitions that the main site has added since the failover."""
        for topic in self.history.topics():
            theirs = stranded_past.live_topic(topic.name)
            while theirs and len(topic.logs) < len(theirs.logs):
                self.history.add_partition(topic)

    def go_back(self, copy, is_reversed):
        """Clients use the standby. The main site becomes its mirror, and then takes over again."""
        stranded, stranded_past = self.history, self.history.past
        self.history = self.world.go_on_in(self.target, copy, "s")
        self.source.gate.is_cut, self.source.gate.slow = False, set()
        self.change_acls("revoke")
        if not is_reversed:
            stranded.end_transactions()
            self.match_partitions(stranded_past)
        self.before, self.said = dump(self.source), self.said if is_reversed else ""
        for name in [name for name in self.before.topics if is_reversed and not stranded_past.live_topic(name)]:
            del self.before.topics[name]  # the standby's own, which the reversed link has copied already
        if not is_reversed:
            self.link("reverse", "--yes")
        self.source, self.target, self.has_swapped = self.target, self.source, True

        self.change_acls("revoke")
        self.world.run(self.history, 6)
        self.history.end_transactions()
        self.catch_up("the old source as a mirror", self.said)
        self.link("reverse", "--yes")
        claim = self.claim(self.history.past.now)
        self.world.go_on_in(self.target, self.judge_end("fail-back", claim), "b", 4)


def play(world):
    LinkStory(world).play()
