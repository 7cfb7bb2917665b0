"""The commands that write records, when the answer to a Produce request is lost."""

import os
import signal
import subprocess
import threading
from pathlib import Path

from lib.broker import Broker, ottla_binary
from lib.case import CLEANUPS, case, case_folder, check, equal, main, run, wait_for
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
                            (("-X", "max.in.flight.requests.per.connection=6"), "is above 5")):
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
        check(set(stored) == set(LINES) and "twice" in said and "no producer id" in said, f"{len(stored)} records, and {said}")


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
    command = [ottla_binary(), "produce", topic, str(pipe), "-b", line.broker.bootstrap]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as process, pipe.open("w", encoding="utf-8") as writer:
        print("the first record", file=writer, flush=True)
        wait_for(lambda: line.stored(topic), "the first record")
        process.send_signal(signal.SIGINT)
        writer.close()
        said = process.communicate(timeout=60)[1]
    check("a second run would send it again" in said or "nevertheless" in said, said)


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
