"""`ottla consume --group` and share groups, when their log has lost records. tests/sweeps/readers has all ways to lose them."""

import contextlib
import pathlib
import struct
import subprocess
import tempfile
import time

from lib import bound
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, frozen, main, run, wait_for
from lib.proxy import Proxy
from lib.wire import Connection, errors_in
from sweeps.dice import Dice
from sweeps.readers.sweep import run_case
from sweeps.runner import Trial

ITS_FETCH, OUR_FETCH = (1, 11), (1, 13)  # the key and version by which librdkafka fetches, and by which ottla asks for histories


def play(readers, choices):
    with tempfile.TemporaryDirectory() as folder:
        trial = Trial(Dice(1, {"readers": readers, "upgraded": "no", **dict(choice.split("=") for choice in choices.split())}), folder)
        run_case(None, trial)
    equal(trial.findings, [], f"the findings of {choices}")


@case(seconds=400, needs=())
def they_go_back_after_an_unclean_election():
    play("share_group,consume,consume_group", "story=unclean-election mode=running refill=shorter")
    play("share_group,consume,consume_group", "story=unclean-election mode=paused refill=longer equal=yes")


@case(seconds=400, needs=())
def they_go_back_when_epochs_are_used_again():
    play("share_group,consume,consume_group", "story=restored-disk positions=kept mode=stopped refill=longer equal=yes")


@case(seconds=400, needs=())
def they_repeat_nothing_after_harmless_events():
    play("share_group,consume,consume_group", "story=harmless mode=running event=elections next-event=compaction")


@case(seconds=400, needs=())
def a_log_that_retention_has_emptied_keeps_its_tag():
    play("file,rest_consumer,mirror,share_group,consume", "story=harmless mode=running event=retention next-event=retention")


class Group:
    """Of a node whose topic t has the values 0 to 9."""

    def __init__(self, broker):
        self.bootstrap = broker.bootstrap
        run([ottla_binary(), "topic", "create", "t", "-p", "1", "-b", self.bootstrap])
        run([ottla_binary(), "produce", "t", "-b", self.bootstrap], stdin="\n".join("0123456789").encode())

    def consume(self, *options):
        """The exit status, the values as one word, and the warnings."""
        command = [ottla_binary(), "consume", "t", "-g", "g", "-e", "-b", self.bootstrap, *options]
        done = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
        return done.returncode, done.stdout.replace("\n", ""), done.stderr

    def committed(self):
        with Connection(self.bootstrap) as connection:
            (partition,) = connection.call("OffsetFetch", 7, groupId="g", topics=None)["topics"][0]["partitions"]
        return partition["committedOffset"], partition["metadata"]

    def commit(self, offset, metadata=""):
        topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": metadata}]}]
        with Connection(self.bootstrap) as connection:
            equal(errors_in(connection.call("OffsetCommit", 8, groupId="g", generationIdOrMemberEpoch=-1, topics=topics)), {0}, "a commit")


@contextlib.contextmanager
def group(**settings):
    with Broker("ottla", extra={"group.initial.rebalance.delay.ms": 0, **settings}) as broker:
        yield Group(broker.start())


class Reset:
    """Makes librdkafka reset its offset in an intact log: one of its fetches at `offset` asks beyond the end."""

    def __init__(self, offset, after_check):
        self.offset, self.waits, self.is_done, self.has_landed = struct.pack(">q", offset), after_check, False, False

    def __call__(self, request):
        key, version = struct.unpack_from(">hh", request, 4)
        self.waits &= (key, version) != OUR_FETCH
        if (key, version) != ITS_FETCH:
            return request
        self.has_landed = self.is_done
        if self.waits or self.is_done or request[-26:-18] != self.offset:
            return request
        self.is_done = True
        return request[:-26] + struct.pack(">q", 1000) + request[-18:]


@contextlib.contextmanager
def consuming(start):
    """Yields the broker, its proxy, the process of `ottla consume`, and functions to write values and to read what it has printed."""
    with Broker("ottla") as broker, tempfile.NamedTemporaryFile() as output:
        proxy = Proxy(broker)
        Group(broker.start())
        process = bound.popen([ottla_binary(), "consume", "t", "--from", start, "-b", proxy.address], stdout=output)

        def write(values):
            run([ottla_binary(), "produce", "t", "-b", broker.bootstrap], stdin="\n".join(values).encode())

        try:
            yield broker, proxy, process, write, lambda: pathlib.Path(output.name).read_text(encoding="utf-8").replace("\n", "")
        finally:
            process.kill()
            process.wait()


@case(needs=())
def consume_repeats_nothing_after_a_reset_to_the_start():
    with consuming("start") as (_, proxy, _, write, printed):
        wait_for(lambda: "9" in printed(), "the first records")
        proxy.rewrite = reset = Reset(10, after_check=False)
        wait_for(lambda: reset.has_landed, "the reset")

        write("a")
        wait_for(lambda: "a" in printed(), "the last record")
        equal(printed(), "0123456789a", "what was printed")


@contextlib.contextmanager
def overtaken_seek():
    """A reset to the end has overtaken the seek to the values a and b. Yields the functions of `consuming`."""
    with consuming("end") as (broker, proxy, process, write, printed):
        written = []
        wait_for(lambda: write("x") or written.append("x") or printed(), "it to begin")
        write("y")
        wait_for(lambda: "y" in printed(), "the last record of this epoch")

        with frozen(process):  # a new leader epoch makes it seek
            broker.stop()
            broker.start()
            write("ab")
            proxy.rewrite = reset = Reset(10 + len(written) + 1, after_check=True)
        wait_for(lambda: reset.has_landed, "the reset")
        yield write, printed


@case(needs=())
def consume_skips_nothing_if_a_reset_to_the_end_overtakes_its_seek():
    with overtaken_seek() as (write, printed):
        write("c")
        wait_for(lambda: "c" in printed(), "the last record")
        equal(printed().lstrip("x"), "yabc", "what was printed")


@case(needs=())
def consume_needs_no_further_record_to_notice_such_a_reset():
    with overtaken_seek() as (_, printed):
        wait_for(lambda: "b" in printed(), "the last record", 60)
        equal(printed().lstrip("x"), "yab", "what was printed")


@case(needs=())
def members_of_groups_exit_when_their_topic_is_deleted():
    """librdkafka 2.0 cannot destroy most such consumers. With six of them, one is nearly sure to be among those."""
    with group(**{"auto.create.topics.enable": "false"}) as g, contextlib.ExitStack() as stack:
        members = []
        for name in "abcdef":
            command = [ottla_binary(), "consume", "t", "-g", name, "-Xtopic.metadata.refresh.interval.ms=500", "-b", g.bootstrap]
            members.append(stack.enter_context(bound.popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)))
            stack.callback(members[-1].kill)
        for member in members:
            equal(member.stdout.read(20).replace("\n", ""), "0123456789", "the values")

        with Connection(g.bootstrap) as connection:
            equal(errors_in(connection.call("DeleteTopics", 5, topicNames=["t"], timeoutMs=30000)), {0}, "the deletion")
        wait_for(lambda: all(member.poll() is not None for member in members), "all members to exit", 60)
        for member in members:
            message = member.stderr.read()
            check(member.returncode == 1 and "Unknown" in message, f"exit status {member.returncode}: {message}")


@case(needs=())
def consume_names_the_lost_offsets_or_exits():
    with group() as g:
        equal(g.consume()[:2], (0, "0123456789"), "the first run")
        equal(g.consume(), (0, "", ""), "the second")

        g.commit(10, g.committed()[1] + ":7.6.abc")  # an epoch that the log does not have
        status, values, warning = g.consume()
        equal((status, values), (0, "6789"), "after a fork")
        check("offsets 6 to 9 no longer exist; continuing at offset 6" in warning, warning)
        equal(g.consume(), (0, "", ""), "the next run")

        g.commit(99)
        status, values, warning = g.consume()
        equal((status, values, g.committed()[0]), (1, "", 99), "beyond the end")
        check("ottla group reset" in warning, warning)
        equal(g.consume("-X", "auto.offset.reset=earliest")[:2], (0, "0123456789"), "a setting decides")

        g.commit(8, "an application's own")
        equal(g.consume(), (0, "89", ""), "after another client's commit")


@case(needs=())
def consume_repeats_nothing_after_a_check_that_found_no_broker():
    with Broker("ottla") as broker, tempfile.NamedTemporaryFile() as out:
        bootstrap = Group(broker.start()).bootstrap
        command = [ottla_binary(), "consume", "t", "--from", "beginning", "-X", "reconnect.backoff.max.ms=100", "-b", bootstrap]

        def prints(value):
            run([ottla_binary(), "produce", "t", "-b", bootstrap], stdin=value.encode())
            wait_for(lambda: value in pathlib.Path(out.name).read_text("ascii"), f"the value {value}", 60)

        with subprocess.Popen(command, stdout=out, stderr=subprocess.PIPE, text=True) as consumer:
            try:
                prints("a")
                broker.stop()
                time.sleep(4)  # it checks every three seconds
                broker.start()
                prints("b")
                time.sleep(4)
                prints("c")
            finally:
                consumer.terminate()
            warnings = consumer.communicate()[1]
        equal((pathlib.Path(out.name).read_text("ascii").replace("\n", ""), "continuing at" in warnings), ("0123456789abc", False), "the output")


@case(needs=())
def consume_commits_where_metadata_does_not_fit():
    with group(**{"offset.metadata.max.bytes": 5}) as g:
        equal(g.consume()[:2], (0, "0123456789"), "the values")
        equal(g.committed(), (10, ""), "the commit")


if __name__ == "__main__":
    main()
