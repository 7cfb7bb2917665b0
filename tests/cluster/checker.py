"""What clients of a cluster saw, and whether a cluster that keeps its promises can have shown it: what Jepsen's workload for Kafka
looks for, and what groups and transactions promise.

A history is a list of events, dicts with the kind in "e", "t" a topic, "p" a partition and "at" a list of [offset, value]. Those of
one client come in its order; between clients no order is needed.

    sends       id, n                    values id.0 to id.(n-1) may be sent from now on; id is writer.session.partition
    acked       t p at                   these records are acknowledged; offset null: the producer was told that they are there, not where
    placed      r t p o                  reader r reads on from offset o
    polled      r t p at [committed]     r was given these, in this order; committed: as read_committed
    drained     r t p o                  r says that there is no more from offset o on
    transaction id outcome values        values: [[p, value], …] of a transaction; outcome: committed, aborted, unknown (the last one
                                         said counts)
    given       g t p first last         a member of group g was given the records of these offsets
    commits     g t p o                  the group's offset is committed
    final       t p at [committed]       once all is quiet: the whole partition, in parts
    refused     text                     an error that a client was left with; wrong only where nothing should have gone wrong (calm)
    wrong       what text                a client found out by itself

Each finding is (kind, text); the kinds are the keys of KINDS.
"""

import bisect
import collections

KINDS = {
    "lost": "an acknowledged record is not in the log",
    "moved": "an acknowledged record is at another offset",
    "inconsistent": "an offset had two values",
    "vanished": "a record was read and is not in the log",
    "duplicate": "a record that was sent once is there twice",
    "reordered": "records of one producer are not in the order in which it sent them",
    "phantom": "a record that nobody sent",
    "went back": "a reader was given offsets in the wrong order",
    "skipped": "a reader was not given a record that lies between two that it was given",
    "unseen": "a reader is at the end and was not given the last records",
    "aborted read": "a record of a transaction that was aborted was given to a reader of committed ones",
    "torn": "a part of a transaction is there",
    "lost transaction": "a committed transaction is not there",
    "group skipped": "a group's committed offset is behind a record that none of its members was given",
    "copied twice": "a record was processed exactly once, and its result is there twice",
    "not copied": "a record was processed exactly once, and its result is not there",
    "refused": "a client got an error that it cannot fix by asking again, though nothing had failed",
}
SHOWN = 5  # findings of a kind with their text; the others are counted


class Log:
    """The final content of a partition."""

    def __init__(self):
        self.all, self.committed = {}, {}

    def offsets(self, committed):
        """The records that a reader sees, in order."""
        return sorted(self.committed if committed else self.all)


class Spans:
    """A set of whole numbers, as ranges."""

    def __init__(self):
        self.ranges = []  # [first, last], apart and in order

    def add(self, first, last):
        at = bisect.bisect_left(self.ranges, [first])
        if at and self.ranges[at - 1][1] >= first - 1:
            at -= 1
            first = self.ranges[at][0]
        end = at
        while end < len(self.ranges) and self.ranges[end][0] <= last + 1:
            last = max(last, self.ranges[end][1])
            end += 1
        self.ranges[at:end] = [[first, last]]

    def holds(self, number):
        at = bisect.bisect_right(self.ranges, [number, float("inf")])
        return bool(at) and self.ranges[at - 1][1] >= number


class Checker:
    """plain: topics whose values are those of `sends`. transactional: those of `transaction`. copies: {topic: the one whose
    records were copied to it, exactly once, as "partition:offset"}. calm: nothing failed on the way."""

    def __init__(self, plain=(), transactional=(), copies=None, calm=False):
        self.calm = calm
        self.plain, self.transactional, self.copies = set(plain), set(transactional), copies or {}
        self.found, self.texts = collections.Counter(), collections.defaultdict(list)
        self.counts = collections.Counter()
        self.values = collections.defaultdict(dict)  # (t, p): offset: value, as first heard of
        self.acked = collections.defaultdict(dict)  # (t, p): offset: value
        self.acked_somewhere = collections.defaultdict(list)  # (t, p): values
        self.read = collections.defaultdict(dict)  # likewise: what readers were given
        self.may_send = {}
        self.positions, self.jumps, self.drained = {}, [], []
        self.transactions = {}
        self.read_committed = []  # (r, t, p, offset, value)
        self.given, self.commits = collections.defaultdict(Spans), {}
        self.logs = collections.defaultdict(Log)

    def wrong(self, kind, text):
        self.found[kind] += 1
        if len(self.texts[kind]) < SHOWN:
            self.texts[kind].append(text)

    def take(self, event):
        getattr(self, "on_" + event["e"])(event)

    # ---- what comes in

    def know(self, t, p, offset, value):
        first = self.values[t, p].setdefault(offset, value)
        if first != value:
            self.wrong("inconsistent", f"{t}-{p} at {offset}: {first}, and {value}")

    def on_sends(self, event):
        self.may_send[event["id"]] = event["n"]

    def on_acked(self, event):
        t, p = event["t"], event["p"]
        self.counts["acknowledged"] += len(event["at"])
        for offset, value in event["at"]:
            if offset is None:
                self.acked_somewhere[t, p].append(value)
                continue
            self.know(t, p, offset, value)
            self.acked[t, p][offset] = value

    def on_placed(self, event):
        self.positions[event["r"], event["t"], event["p"]] = event["o"] - 1

    def on_polled(self, event):
        r, t, p, committed = event["r"], event["t"], event["p"], event.get("committed", False)
        last = self.positions[r, t, p]
        for offset, value in event["at"]:
            self.know(t, p, offset, value)
            self.read[t, p][offset] = value
            if committed:
                self.read_committed.append((r, t, p, offset, value))
            if offset <= last:
                self.wrong("went back", f"{r}: {t}-{p}: {offset} after {last}")
            elif offset != last + 1:
                self.jumps.append((r, t, p, last, offset, committed))
            last = offset
            self.counts["read"] += 1
        self.positions[r, t, p] = last

    def on_drained(self, event):
        self.drained.append((event["r"], event["t"], event["p"], event["o"], event.get("committed", False)))

    def on_transaction(self, event):
        self.transactions[event["id"]] = (event["outcome"], event["values"])

    def on_given(self, event):
        self.given[event["g"], event["t"], event["p"]].add(event["first"], event["last"])

    def on_commits(self, event):
        key = event["g"], event["t"], event["p"]
        self.commits[key] = max(self.commits.get(key, 0), event["o"])
        self.counts["commits"] += 1

    def on_final(self, event):
        log = self.logs[event["t"], event["p"]]
        for offset, value in event["at"]:
            self.know(event["t"], event["p"], offset, value)
            if event.get("committed", False):
                log.committed[offset] = value
            else:
                log.all[offset] = value

    def on_refused(self, event):
        self.counts["errors"] += 1
        if self.calm:
            self.wrong("refused", event["text"])

    def on_wrong(self, event):
        self.wrong(event["what"], event["text"])

    # ---- what comes of it

    def verdict(self):
        """All findings as [(kind, text)]. For each kind, the last text says how many more there are."""
        for (t, p), log in self.logs.items():
            self.check_log(t, p, log)
        self.check_readers()
        self.check_transactions()
        self.check_groups()
        for copy, source in self.copies.items():
            self.check_copies(copy, source)
        findings = []
        for kind, count in self.found.items():
            findings += [(kind, text) for text in self.texts[kind]]
            if count > SHOWN:
                findings.append((kind, f"and {count - SHOWN} more"))
        return findings

    def check_log(self, t, p, log):
        places = collections.defaultdict(list)
        for offset, value in sorted(log.all.items()):
            places[value].append(offset)
        for value, offsets in places.items():
            if len(offsets) > 1 and t not in self.copies:
                self.wrong("duplicate", f"{t}-{p}: {value} at {offsets}")
        for offset, value in self.acked[t, p].items():
            if log.all.get(offset) != value:
                there = places.get(value)
                self.wrong("moved" if there else "lost", f"{t}-{p}: {value}, acknowledged at {offset}" + (f", at {there}" if there else ""))
        for value in self.acked_somewhere[t, p]:
            if value not in places:
                self.wrong("lost", f"{t}-{p}: {value}, acknowledged")
        for offset, value in self.read[t, p].items():
            if log.all.get(offset) != value:
                self.wrong("vanished", f"{t}-{p}: {value}, read at {offset}")
        if t in self.plain:
            self.check_sent(t, p, log)

    def check_sent(self, t, p, log):
        last = {}
        for offset, value in sorted(log.all.items()):
            sender, _, number = value.rpartition(".")
            if not number.isdigit() or int(number) >= self.may_send.get(sender, 0) or not sender.endswith(f".{p}"):
                self.wrong("phantom", f"{t}-{p} at {offset}: {value}")
                continue
            if int(number) < last.get(sender, -1):
                self.wrong("reordered", f"{t}-{p} at {offset}: {value} after {last[sender]}")
            last[sender] = max(int(number), last.get(sender, -1))

    def check_readers(self):
        seen = {}

        def offsets(t, p, committed):
            if (t, p, committed) not in seen:
                seen[t, p, committed] = self.logs[t, p].offsets(committed)
            return seen[t, p, committed]

        for r, t, p, last, offset, committed in self.jumps:
            visible = offsets(t, p, committed)
            first = bisect.bisect_right(visible, last)
            if first < len(visible) and visible[first] < offset:
                self.wrong("skipped", f"{r}: {t}-{p}: from {last} to {offset}, over {visible[first]}")
        for r, t, p, offset, committed in self.drained:
            visible = offsets(t, p, committed)
            if visible and visible[-1] >= offset:
                self.wrong("unseen", f"{r}: {t}-{p}: at {offset}, and there are records up to {visible[-1]}")

    def check_transactions(self):
        outcomes = {value: (name, outcome) for name, (outcome, values) in self.transactions.items() for _, value in values}
        for r, t, p, offset, value in self.read_committed:
            if t in self.transactional and outcomes.get(value, (None, None))[1] == "aborted":
                self.wrong("aborted read", f"{r}: {t}-{p} at {offset}: {value}")
        there = set()
        for (t, p), log in self.logs.items():
            if t not in self.transactional:
                continue
            there |= {(p, value) for value in log.committed.values()}
            for offset, value in log.all.items():
                if value not in outcomes:
                    self.wrong("phantom", f"{t}-{p} at {offset}: {value}")
        for name, (outcome, values) in self.transactions.items():
            seen = sum((p, value) in there for p, value in values)
            self.counts["transactions " + outcome] += 1
            if seen and outcome == "aborted":
                self.wrong("aborted read", f"{name}: {seen} of {len(values)} records are there at the end")
            elif 0 < seen < len(values):
                self.wrong("torn", f"{name} ({outcome}): {seen} of {len(values)} records are there")
            elif not seen and values and outcome == "committed":
                self.wrong("lost transaction", name)

    def check_groups(self):
        for (g, t, p), end in self.commits.items():
            given = self.given[g, t, p]
            for offset in self.logs[t, p].offsets(False):
                if offset >= end:
                    break
                if not given.holds(offset):
                    self.wrong("group skipped", f"{g}: {t}-{p}: {offset}, committed {end}")

    def check_copies(self, copy, source):
        seen = collections.Counter(
            value for (t, _), log in self.logs.items() if t == copy for value in log.committed.values()
        )
        wanted = {f"{p}:{offset}" for (t, p), log in self.logs.items() if t == source for offset in log.all}
        self.counts["copied exactly once"] += len(wanted & set(seen))
        for value, count in seen.items():
            if count > 1:
                self.wrong("copied twice", f"{source} {value}, {count} times")
            if value not in wanted:
                self.wrong("phantom", f"{copy}: {value}")
        for value in wanted - set(seen):
            self.wrong("not copied", f"{source} {value}")
