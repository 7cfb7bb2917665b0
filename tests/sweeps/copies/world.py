"""What every story has: sites, their histories, an operator, and the way to the judge."""

import pathlib

from sweeps.copies import judge, stores
from sweeps.copies.dump import Dump, dump
from sweeps.copies.history import MINUTE, History
from sweeps.copies.judge import Claim
from sweeps.copies.past import Past
from sweeps.copies.sites import DAY, MAIN_DEFAULTS, Operator, Site

CLOCKS = {"right": [0], "fast": [0] * 7 + [30 * MINUTE], "slow": [0] * 4 + [-120 * MINUTE], "both": [0] * 6 + [30 * MINUTE, -120 * MINUTE]}
SECOND_DEFAULTS = {"log.retention.ms": 10 * DAY}


class Over(Exception):
    """The case cannot go on. Its findings say why."""


class World:
    """commands: those of the program's commands that an earlier release lacks, such as "backup drill"."""

    def __init__(self, trial, stack, commands):
        self.trial, self.dice, self.stack, self.commands = trial, trial.dice, stack, commands
        self.folder, self.operator, self.sites = pathlib.Path(trial.folder), Operator(trial), []
        self.mocks, self.stores = {}, {}

    def store(self, choice, place):
        """The store of that place. choice: the name under which its kind is drawn. Sites that start later can reach it."""
        kind = self.dice.pick(choice, stores.KINDS)
        if place not in self.stores:
            self.stores[place] = stores.FolderStore(self.folder / place) if kind == "folder" else self.bucket_store(kind, place)
        return self.stores[place]

    def bucket_store(self, kind, place):
        """The environment names one endpoint for each cloud, so each has one mock."""
        scheme, mock_type = stores.CLOUDS[kind]
        if kind not in self.mocks:
            self.mocks[kind] = self.stack.enter_context(mock_type())
            self.operator.env.update(self.mocks[kind].env)
        return stores.BucketStore(scheme, self.mocks[kind], place)

    def start_site(self, name, settings=None, cluster=None):
        site = Site(self.folder, name, {**(MAIN_DEFAULTS if name == "main" else SECOND_DEFAULTS), **(settings or {})}, cluster)
        site.env = self.operator.env
        self.stack.callback(site.close)
        self.sites.append(site)
        site.start()
        return site

    def history_of(self, site, label, past=None):
        return History(site, past or Past(), self.dice.stream(f"history {label}"), label)

    def use_main(self, site, **common_settings):
        """Returns the history, which has a topic of most kinds."""
        history = self.history_of(site, "m")
        history.skews = CLOCKS[self.dice.pick("clocks", ["right", *CLOCKS])]
        history.common_settings = common_settings
        kinds = ["plain", "compacted", *(["tiered"] if site.can_tier else [])]
        kinds += [kind for kind, in_ten in (("typed", 6), ("bulky", 1)) if self.dice.chance(kind, in_ten)]
        for kind in kinds:
            history.create_topic(kind)
        if self.dice.chance("small-segments", 1):
            site.gate.pretended = {history.topics()[0].name: {"segment.bytes": "16384"}}
        self.run(history, 15)
        return history

    def use_target(self, site, source):
        """The target may have topics, groups, producers and rights of its own. Returns their dump."""
        content = self.dice.pick("target", ["empty"] * 4 + ["used", "used", "own-schemas", "same-name"])
        if content == "empty":
            return Dump()

        history = self.history_of(site, "t")
        history.create_topic("typed" if content == "own-schemas" else "plain")
        if content == "same-name":
            history.create(source.topics()[0].name, "plain")
        history.run(8, {"write": 2, "transact": 2, "commit": 2, "change_rights": 2})
        history.end_transactions()
        return dump(site)

    def run(self, history, count, acts=None):
        history.run(count, acts)
        self.note(history)

    def note(self, history, when=""):
        shown = [name for name in history.done if name != "write"]
        self.trial.step(f"{history.site.name}{when}, to tick {history.past.now}: {' '.join(shown)}")
        history.done.clear()

    def judge(self, what, claim, copy):
        """what: a few words for the copy, which begin each symptom. Returns whether it has passed."""
        failed, passed = judge.judge(claim, copy)
        for one in failed:
            self.trial.find(f"{what}: {one.symptom}", one.subject, one.detail)
        self.trial.apart.update(f"{what}: {one.symptom} ({'a known limit' if one.symptom in claim.limits else 'named'})" for one in passed)
        self.trial.step(f"judged {what}, by the ticks {claim.first} to {claim.last}: {len(failed)} differences fail, and {len(passed)} pass")
        return not failed

    def go_on_in(self, site, copy, label, count=8):
        """Progress: clients use the copy, whose dump this is, and it behaves as any cluster. Returns their history."""
        history = self.history_of(site, label, Past.beginning_with(copy))
        if not history.topics():
            history.create_topic("plain")
        for log in [log for topic in history.topics() for log in topic.logs]:
            history.write(log, history.producer(None))
        self.run(history, count)
        history.end_transactions()
        if not self.judge("a copy in use", Claim.of_now(history.past), dump(site)):
            raise Over
        return history
