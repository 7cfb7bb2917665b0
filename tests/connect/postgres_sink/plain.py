"""A sink for plain JSON that keeps dead letters, and records for it."""

from lib.case import check, equal, wait_for
from lib.connect import TIMEOUT

from postgres_sink.tools import event, produce, sink_config


class Sink:
    """A connector for plain JSON, with a topic and dead letters of its name."""

    def __init__(self, node, database, name, *settings):
        self.node, self.name, self.sent = node, name, 0
        letters = {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": f"{name}-dead",
                   "errors.deadletterqueue.topic.replication.factor": "1", "errors.deadletterqueue.context.headers.enable": "true"}  # fmt: skip
        node.web.create(name)
        node.create(name, sink_config(database.port, name, letters, *settings, schemas=False))

    def send(self, *records):
        produce(self.node.bootstrap, self.name, records)
        self.sent += len(records)

    def wait(self):
        def is_committed():
            failed = [task["trace"] for task in self.node.status(self.name)["tasks"] if task["state"] == "FAILED"]
            check(not failed, f"{self.name} has failed: {failed}")
            offsets = {entry["partition"]["kafka_topic"]: entry["offset"]["kafka_offset"] for entry in self.node.offsets(self.name)}
            return offsets.get(self.name) == self.sent

        wait_for(is_committed, f"{self.name} to commit {self.sent}", TIMEOUT)

    def write(self, *records):
        self.send(*records)
        self.wait()

    def dead_letters(self):
        """{offset: why}; no offset comes twice."""
        headers = [dict(record["headers"]) for record in self.node.records(f"{self.name}-dead")]
        letters = {int(h["__connect.errors.offset"]): h["__connect.errors.exception.message"] for h in headers}
        equal(len(letters), len(headers), "dead letters")
        return letters

    def check_dead_letters(self, wanted):
        """wanted: {offset: words}"""
        letters = self.dead_letters()
        equal(sorted(letters), sorted(wanted), f"the dead letters of {self.name}, {letters}")
        for offset, words in wanted.items():
            check(words in letters[offset], f"{words!r} is not in {letters[offset]!r}")


def row(key, **values):
    return {"id": key}, {"id": key, **values}


def changed(key, **values):
    return {"id": key}, event("u", {"id": key, **values})


def deleted(key):
    return {"id": key}, None
