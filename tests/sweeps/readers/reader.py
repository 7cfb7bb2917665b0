"""What the sweep knows of a reader."""

import re

NAME = re.compile(rb"\b[a-z]+-\d{4}\b")

# What a case has done to the log, as a reader sees it.
HARMLESS = "harmless"
FORK = "fork"  # the log has lost records that the reader's position has passed
REWOUND = "rewound"  # the cluster's own record of the position has gone back with the log, and the reader's target has not
NEW_TOPIC = "new topic"


def names_in(data):
    return [name.decode() for name in NAME.findall(data)]


class Reader:
    """A reader begins when it is created. Those in the web process are stopped and started with it.

    may_stop: after which of the events above it cannot go on.
    is_exact: it delivers no record twice. The others may repeat what they have not committed.
    survives_failover: it continues in another cluster."""

    may_stop, is_exact, survives_failover = (), False, True

    def __init__(self, world, name):
        self.world, self.name = world, name

    def delivered(self):
        """The names of the records that have arrived, with repeats."""
        raise NotImplementedError

    def has_committed(self, end):
        """Would it go on at that offset after a restart?"""
        del end
        return True

    def failure(self):
        """What it says, if it has stopped."""
        return None

    def may_repeat(self):
        """The names that it has committed, and that may come again all the same."""
        return ()

    def pause(self):
        pass

    def resume(self):
        pass

    def stop(self):
        pass

    def start(self):
        pass

    def upgrade(self):
        """The reader is stopped, and has delivered every record."""

    def arrive(self):
        """Does what a failover asks of the operator, before `ottla cluster resume`."""


class Copy(Reader):
    """A reader whose output is a log with the same offsets. It must lose what the source has lost."""

    survives_failover = False

    def differences(self):
        """A sentence, or None if the copy has all that the log must have."""
        raise NotImplementedError

    def compare(self, topic, copied):
        wanted = self.world.acknowledged[topic]
        wrong = [offset for offset, value in wanted.items() if copied.get(offset) != value]
        return f"{len(wrong)} of {len(wanted)} records differ; offset {wrong[0]} has {copied.get(wrong[0])}" if wrong else None
