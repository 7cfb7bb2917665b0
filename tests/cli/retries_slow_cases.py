"""The commands that write records, when the answer to a Produce request is lost."""

import json
import os
import shutil
import signal
import subprocess
import threading
from pathlib import Path

from lib.broker import Broker, ottla_binary
from lib.case import CLEANUPS, case, case_folder, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.proxy import INIT_PRODUCER_ID, PRODUCE, Proxy

LINES = [str(number) for number in range(100)]
ONLY_LIBRDKAFKA = ("-X", "enable.ssl.certificate.verification=false")  # ottla's own client is not used with this


class Line:
    """A broker behind a proxy, and a file."""

    def __init__(self):
        self.broker = CLEANUPS.enter_context(Broker("ottla"))
        self.proxy = Proxy(self.broker)
        self.broker.start()
        self.file = Path(case_folder(), "lines")
        self.file.write_text("\n".join(LINES) + "\n", encoding="utf-8")
        self.topics = 0

    def new_topic(self):
        self.topics += 1
        run([ottla_binary(), "topic", "create", f"t{self.topics}", "-p", 1, "-b", self.broker.bootstrap])
        return f"t{self.topics}"

    def stored(self, topic):
        return run([ottla_binary(), "consume", topic, "-e", "-b", self.broker.bootstrap]).split()

    def lose_answer(self, stays_down=False):
        def reconnect():
            wait_for(lambda: self.proxy.is_down, "the answer to be lost", 60)
            self.proxy.is_down = stays_down

        self.proxy.api, self.proxy.loses = PRODUCE, "answer"
        threading.Thread(target=reconnect, daemon=True).start()

    def finish(self, command, status=0):
        with self.file.open(encoding="utf-8") as lines:
            done = subprocess.run(command, stdin=lines, capture_output=True, text=True, timeout=100, check=False)
        equal(done.returncode, status, f"the status of {done}")
        return done.stderr

    def produce(self, *options, status=0):
        """The stored values and the standard error."""
        topic = self.new_topic()
        said = self.finish([ottla_binary(), "produce", topic, str(self.file), "-b", self.proxy.address, *options], status)
        return self.stored(topic), said


@case(needs=())
def produce_stores_each_line_once():
    line = Line()
    for options in ((), ONLY_LIBRDKAFKA, ("-X", "max.in.flight=1")):
        line.lose_answer()
        stored, said = line.produce(*options)
        equal((stored, line.proxy.loses), (LINES, None), f"the records with {options}")
        check("twice" not in said, said)


@case(needs=())
def produce_warns_if_the_settings_allow_repeats():
    line = Line()
    for options, reason in ((("-a", "1"), "acks is not all"), (("-X", "enable.idempotence=false"), "enable.idempotence is false"),
                            (("-X", "max.in.flight.requests.per.connection=6"), "with these settings"),
                            (("-X", "max.in.flight=0x10"), "with these settings"),
                            (("-X", "queue.buffering.backpressure.threshold=10"), "with these settings")):
        equal(line.produce(*options), (LINES, ""), f"an undisturbed run with {options}")

        line.lose_answer()
        stored, said = line.produce(*options)
        check(len(stored) > len(LINES) and "twice" in said and reason in said, f"{len(stored)} records, and {said}")

    equal(line.produce("-X", "retries=0"), (LINES, ""), "a run without retries")


@case(needs=())
def produce_works_without_a_producer_id():
    def refuse_ids(request):
        if int.from_bytes(request[4:6], "big") == INIT_PRODUCER_ID:
            raise OSError("the proxy closes the connection")

    line = Line()
    line.proxy.inspect = refuse_ids
    for options in ((), ONLY_LIBRDKAFKA):
        line.lose_answer()
        stored, said = line.produce(*options)
        check(set(stored) == set(LINES) and "twice" in said and "no producer id" in said and "waited in vain" in said,
              f"{len(stored)} records, and {said}")


@case(needs=())
def produce_says_that_failed_records_may_be_stored():
    line = Line()
    line.lose_answer(stays_down=True)
    stored, said = line.produce("--timeout-ms", "3000", status=1)
    check(stored and "nevertheless" in said, f"{len(stored)} records, and {said}")


@case(needs=())
def an_interrupted_produce_warns_of_a_second_run():
    line = Line()
    topic, pipe = line.new_topic(), Path(case_folder(), "pipe")
    os.mkfifo(pipe)
    command = [ottla_binary(), "produce", topic, str(pipe), "-b", line.broker.bootstrap, "-X", "max.in.flight=1"]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process, pipe.open("w", encoding="utf-8") as writer:
        print("the first record", file=writer, flush=True)
        wait_for(lambda: line.stored(topic), "the first record")

        # With one request in flight, the second record shows that the first has been confirmed.
        print("second", file=writer, flush=True)
        wait_for(lambda: "second" in line.stored(topic), "the second record")
        process.send_signal(signal.SIGINT)
        writer.close()
        said = process.communicate(timeout=60)[1]
    check("a second run would send" in said, said)


@case(needs=())
def valid_records_between_many_rejected_ones_arrive():
    line = Line()
    lines = ["x" * 5000 if number % 10 == 3 else str(number) for number in range(10_000)]
    line.file.write_text("\n".join(lines) + "\n", encoding="utf-8")

    for options in ((), ("-X", "retries=3")):
        topic = line.new_topic()
        run([ottla_binary(), "topic", "alter", topic, "-c", "max.message.bytes=2000", "-b", line.broker.bootstrap])
        line.finish([ottla_binary(), "produce", topic, "-X", "batch.size=1000", "-b", line.broker.bootstrap, *options], status=1)
        stored = line.stored(topic)
        check(stored == [text for text in lines if text[0] != "x"], f"{len(stored)} records with {options}")


def produce_from_pipe(bootstrap, topic, *options):
    command = [ottla_binary(), "produce", topic, "-b", bootstrap, *options]
    process = CLEANUPS.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True))
    CLEANUPS.callback(process.kill)
    return process


def feed(process, *lines):
    print(*lines, sep="\n", file=process.stdin, flush=True)


@case(needs=())
def produce_goes_on_after_the_log_has_lost_records():
    def write(process, topic, text):
        feed(process, text)
        wait_for(lambda: text in line.stored(topic), f"the record {text}", 60)

    line = Line()
    broker, copy = line.broker, Path(case_folder(), "copy")
    topic, strict_topic = line.new_topic(), line.new_topic()
    process = produce_from_pipe(broker.bootstrap, topic, "-H", "h=v", "-X", "batch.num.messages=7")
    strict = produce_from_pipe(broker.bootstrap, strict_topic, "-i")

    write(process, topic, "kept")
    write(strict, strict_topic, "kept")
    broker.stop()
    run(["cp", "-a", "--sparse=always", broker.data, copy])
    broker.start()
    write(process, topic, "lost")
    write(strict, strict_topic, "lost")
    broker.stop()
    shutil.rmtree(broker.data)
    copy.rename(broker.data)
    broker.start()

    # The pipe stays open and idle.
    feed(process, *LINES)
    wait_for(lambda: LINES[-1] in line.stored(topic), "the rejected records", 60)
    said = process.communicate("last\n", timeout=60)[1]
    equal((process.returncode, line.stored(topic)), (0, ["kept", *LINES, "last"]), f"the result, with {said}")
    check("has lost records" in said and "may be in" not in said and "Fatal" not in said, said)
    records = run([ottla_binary(), "consume", topic, "-e", "-f", "json", "-b", broker.bootstrap]).splitlines()
    equal(len({json.dumps(json.loads(record)["headers"]) for record in records}), 1, "the different headers")

    said = strict.communicate("rejected\n", timeout=60)[1]
    check(strict.returncode == 1 and "may be in" not in said, said)


@case(needs=())
def a_new_leader_is_no_reason_to_warn():
    def ottla(*words):
        return run([ottla_binary(), *words, "-b", nodes[1].bootstrap])

    with Nodes(BOTH, "broker") as nodes:
        ottla("topic", "create", "t", "--assignment", "1")
        process = produce_from_pipe(nodes[1].bootstrap, "t", "-a", "1")
        feed(process, "before")
        wait_for(lambda: ottla("consume", "t", "-e"), "the first record")

        move = [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": [2]}]}]
        nodes[1].ask("AlterPartitionReassignments", 0, timeoutMs=30_000, topics=move)
        wait_for(lambda: nodes[1].partitions("t")[0]["leaderId"] == 2, "the new leader", 60)

        said = process.communicate("after\n", timeout=60)[1]
        equal((process.returncode, said, ottla("consume", "t", "-e").split()), (0, "", ["before", "after"]), "the result")


@case(needs=())
def the_console_producer_does_the_same():
    line = Line()
    tool = Path(case_folder(), "kafka-console-producer.sh")
    tool.symlink_to(os.path.abspath(ottla_binary()))

    for acks, repeats in (("all", False), ("1", True)):
        topic = line.new_topic()
        line.lose_answer()
        said = line.finish([tool, "--topic", topic, "--bootstrap-server", line.proxy.address, "--request-required-acks", acks])
        equal((line.stored(topic) != LINES, "twice" in said), (repeats, repeats), f"repeats and a warning with acks={acks}")


if __name__ == "__main__":
    main()
