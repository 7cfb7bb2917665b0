"""REST consumers, when their log has lost records. tests/sweeps/readers has all ways to lose them."""

import contextlib
import pathlib

from cli.truncated_slow_cases import play
from lib.broker import Broker, ottla_binary, reference
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.rest import QUICK, Consumer, code, places
from lib.web import Web
from lib.wire import Connection, errors_in
from sweeps.readers.cluster import Snapshot

POSITION_EPOCHS = 8


class Group:
    """The group g, on a node with the topic t."""

    def __init__(self, broker, web):
        self.broker, self.web = broker, web
        web.create("t", partitions_count=1)

    def write(self, values):
        run([ottla_binary(), "produce", "t", "-b", self.broker.bootstrap], stdin="\n".join(map(str, values)).encode())

    def consumer(self, reset=None):
        return Consumer(self.web, "g", auto_offset_reset=reset, auto_commit_enable="false").assign("t", 0)

    def shown(self):
        (offset,) = self.consumer().ask("/offsets", "GET", places("t", 0))[1]["offsets"]
        return offset["offset"], offset["metadata"]

    def stored(self):
        with Connection(self.broker.bootstrap) as connection:
            (partition,) = connection.call("OffsetFetch", 7, groupId="g", topics=None)["topics"][0]["partitions"]
        return partition["committedOffset"], partition["committedLeaderEpoch"], partition["metadata"]

    def store(self, offset, epoch, metadata):
        partition = {"partitionIndex": 0, "committedOffset": offset, "committedLeaderEpoch": epoch, "committedMetadata": metadata}

        def is_stored():
            with Connection(self.broker.bootstrap) as connection:
                connection.call("FindCoordinator", 3, key="g")
                topics = [{"name": "t", "partitions": [partition]}]
                return errors_in(connection.call("OffsetCommit", 8, groupId="g", generationIdOrMemberEpoch=-1, topics=topics)) == {0}

        wait_for(is_stored, "the commit", 60)

    def lose(self, epochs):
        """The group commits 0 to 9, and a record from each of so many epochs. A restore replaces those with 10 to 29, but not the commit."""
        self.write(range(10))
        self.broker.stop()
        disk = Snapshot(pathlib.Path(self.broker.data))
        for _ in range(epochs):
            self.broker.stop()
            self.broker.start()
            self.write([-1])
        consumer = self.consumer("earliest")
        consumer.read(10 + epochs)
        consumer.do("/offsets", None)
        commit = self.stored()

        self.broker.stop()
        disk.restore()
        self.broker.start()
        self.write(range(10, 30))
        self.store(*commit)


@contextlib.contextmanager
def group(log=None, **settings):
    with Broker("ottla", extra={**QUICK, **settings}) as broker, Web(broker.start().bootstrap, log=log) as web:
        yield Group(broker, web)


def refusal(consumer):
    def poll():
        answer = consumer.ask("/records?timeout=500")
        return answer != (200, []) and answer

    answer = wait_for(poll, "an answer", 90)
    equal(code(answer), 40903, f"the code of {answer}")
    return answer[1]["message"]


@case(seconds=400, needs=())
def a_new_instance_goes_back_when_epochs_are_used_again():
    play("rest_consumer", "story=restored-disk positions=kept mode=stopped refill=longer equal=yes")


@case(seconds=180, needs=())
def a_known_fork_stops_only_an_instance_that_may_not_reset():
    with group() as g:
        g.lose(1)
        equal(g.consumer().values(20), list(range(10, 30)), "by default")

        strict = g.consumer("none")
        check("truncated at offset 10" in refusal(strict), "the cause is not named")
        strict.do("/positions", {"offsets": [{"topic": "t", "partition": 0, "offset": 11}]}).do("/offsets", None)
        equal(g.consumer("none").values(19), list(range(11, 30)), "after a seek to the offset that was committed")


@case(seconds=180, needs=())
def an_unknown_fork_stops_an_instance_unless_it_has_chosen_a_reset():
    with group() as g:
        g.lose(POSITION_EPOCHS + 1)
        consumer = g.consumer()
        for _ in range(2):
            check("nothing shows where" in refusal(consumer), "the cause is not named")
        equal(consumer.do("/offsets", None).committed("t", 0), [11 + POSITION_EPOCHS], "the commit")
        equal(g.consumer("earliest").values(30), list(range(30)), "with a setting")
        equal(consumer.do("/positions/beginning", places("t", 0)).values(30), list(range(30)), "after a seek")


@case(seconds=180, needs=())
def a_skip_after_an_unknown_fork_is_logged():
    path = pathlib.Path(case_folder(), "web.log")
    with path.open("wb") as log, group(log) as g:
        g.lose(POSITION_EPOCHS + 1)
        consumer = g.consumer("latest")
        wait_for(lambda: not consumer.poll() and "group g skips to the end of t:0" in path.read_text(encoding="utf-8"), "the warning", 60)


@case(seconds=180, needs=())
def the_route_shows_only_the_users_metadata():
    with group() as g:
        g.write(range(10))
        consumer = g.consumer("earliest")
        consumer.read(10)
        consumer.do("/offsets", None)
        check(g.stored()[2].startswith("ottla at:10:"), f"{g.stored()}")
        equal(g.shown(), (10, ""), "all that was read")

        for metadata in "", "m", "at:5", "meet at:5":
            consumer.do("/offsets", {"offsets": [{"topic": "t", "partition": 0, "offset": 4, "metadata": metadata}]})
            check(g.stored()[2] == metadata if metadata else g.stored()[2].startswith("ottla at:5:"), f"{g.stored()}")
            equal(g.shown(), (5, metadata), "a list")

        run([ottla_binary(), "consume", "t", "-g", "g", "-e", "-b", g.broker.bootstrap])
        equal(g.shown(), (10, ""), "after `ottla consume`")


@case(seconds=180, needs=())
def a_commit_that_mirror_maker_has_translated_is_a_bare_offset():
    with group() as g:
        g.write(range(10))
        g.store(7, -1, "ottla at:9:first:abc:0.0.abc")
        equal(g.consumer().values(3), [7, 8, 9], "the values")


@case(seconds=180, needs=())
def it_commits_where_the_position_does_not_fit():
    with group(**{"offset.metadata.max.bytes": 5}) as g:
        g.write(range(10))
        consumer = g.consumer("earliest")
        consumer.read(10)
        consumer.do("/offsets", None)
        equal(g.stored(), (10, 0, ""), "the commit")


@case(seconds=300, needs=("java",))
def it_takes_turns_with_a_java_consumer():
    with group() as g:
        g.write(range(10))
        consumer = g.consumer("earliest")
        consumer.read(10)
        consumer.do("/offsets", None)

        g.write(range(10, 20))
        words = "--bootstrap-server", g.broker.bootstrap, "--topic", "t", "--group", "g", "--max-messages", "5"
        printed = run(reference.tool("console-consumer", *words), seconds=200).split()
        equal([word for word in printed if word.isdigit()], ["10", "11", "12", "13", "14"], "Java's values")
        equal(g.consumer().values(5), list(range(15, 20)), "the values after Java's commit")


if __name__ == "__main__":
    main()
