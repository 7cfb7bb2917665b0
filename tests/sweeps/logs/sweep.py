"""Each line of a log arrives once.

In each case one real logger writes and rotates a log, while the agent runs, is frozen, or is killed and stays down. No logger deletes
a line, so the topic must end up with exactly the lines that the logger was given."""

import collections
import contextlib
import glob
import os
import shutil
import time
import types
from unittest import mock

from lib.broker import Broker
from lib.case import Timeout, frozen, wait_for
from lib.collect import SMALL, Host
from sweeps.damage.sweep import find_older_program
from sweeps.logs import java, native

TIMEOUT = float(os.environ.get("TEST_TIMEOUT") or 90)
LOGGERS = {"logback": java.Logback, "log4j2": java.Log4j2, "jul": java.JavaUtilLogging, "python": native.Python,
           "logrotate": native.Logrotate, "rotatelogs": native.Rotatelogs, "kubelet": native.Kubelet}
TURNS = [*LOGGERS, "logback", "log4j2"]
EPISODES = 3
# In UTF-16 and UTF-32, Ċ and 上 have a byte that is a line feed in ASCII.
WORDS = {"latin-1": ["café", "Größe"], "shift_jis": ["表示", "ログ"]}
UNICODE_WORDS = ["café", "Ċ", "上海", "一ਅ一", "🙂"]


@contextlib.contextmanager
def prepare(_):
    java.build()
    with contextlib.closing(Broker("ottla", extra=SMALL).start()) as broker:
        yield types.SimpleNamespace(bootstrap=broker.bootstrap)


class Story:
    """wanted: the values that the topic must get, in the order in which they were logged."""

    def __init__(self, trial, host, logger):
        self.trial, self.dice, self.host, self.logger = trial, trial.dice, host, logger
        self.random = self.dice.stream("lines")
        self.arguments = [*logger.options, self.dice.pick("pattern", logger.patterns)]
        self.wanted = []

    def log(self, count):
        encoding = self.logger.encoding
        words = ["paid", "order", *WORDS.get(encoding, UNICODE_WORDS)]
        lines = [f"INFO shop.Orders line {len(self.wanted) + n:05} {' '.join(self.random.choices(words, k=6))}" for n in range(count)]
        self.logger.log(lines)
        self.wanted += [line.encode(encoding if encoding in WORDS else "utf-8") for line in lines]

    def log_and_rotate(self, times):
        for _ in range(times):
            self.log(self.random.randint(1, 20))
            time.sleep(native.TICK)
            self.logger.pass_time()
            self.log(self.random.randint(50, 80))
            time.sleep(self.random.choice([native.TICK, native.TICK, 0.15]))

    def wait_for_last_line(self):
        def has_arrived():
            self.host.reader.read()
            return any(record.value == self.wanted[-1] for record in self.host.reader.records)

        wait_for(has_arrived, f"line {len(self.wanted) - 1}", TIMEOUT)

    def begin(self):
        """The previous release may write the first state, for the kinds of files that it can read."""
        # A real second could end between two lines, and a new agent does not look for what was rotated before its first start.
        self.log(1 if isinstance(self.logger, native.Rotatelogs) else self.random.randint(1, 30))
        older = find_older_program()
        if older and self.logger.rotates and self.logger.unit_bytes() == 1 and self.dice.chance("upgrade", 2):
            with mock.patch.dict(os.environ, OTTLA=older):
                self.host.once(*self.arguments)
            self.log_and_rotate(2)

        self.host.start(*self.arguments)
        self.wait_for_last_line()

    def play_episode(self, number):
        agent = self.dice.pick("agent", ["running", "running", "down", "down", "frozen"], number)
        times = self.dice.pick("rotations", [1, 2, 3], number)
        self.trial.step(f"from line {len(self.wanted)} on, about {times} rotations while the agent is {agent}")

        if self.dice.pick("just-rotated", ["yes", "no", "no"], number) == "yes":
            self.logger.pass_time()  # logrotate leaves an empty log, which has no content to be known by
            time.sleep(self.random.choice([0, 0.5]))
        if agent == "down":
            self.host.kill()
        with frozen(self.host.agent) if agent == "frozen" else contextlib.nullcontext():
            self.log_and_rotate(times)
        if agent == "down":
            self.host.start(*self.arguments)
        if number == EPISODES - 1 or self.dice.pick("catches-up", ["yes", "no"], number) == "yes":
            self.wait_for_last_line()


def judge(trial, story, files):
    records = story.host.records()
    counts = collections.Counter(record.value for record in records)
    numbers = {value: number for number, value in enumerate(story.wanted)}
    faults = {"lines are missing": [value for value in story.wanted if not counts[value]],
              "lines come twice": [value for value in story.wanted if counts[value] > 1],
              "records were never logged": [value for value in counts if value not in numbers]}

    if story.logger.keeps_order and not any(faults.values()):
        late = [after for values in story.host.values(by_key=True).values() for before, after in zip(values, values[1:])
                if numbers[after] < numbers[before]]
        times = [os.lstat(story.host.path(path)).st_mtime_ns for path in files if path != "app.log"]
        if late and len(set(times)) < len(times):
            trial.apart.add("the order is wrong, and two rotated files have the same time")
        else:
            faults["lines of one key are out of order"] = late

    for symptom, values in faults.items():
        if values:
            trial.find(symptom, f"{len(values)} of {len(story.wanted)}", f"the first is {values[0][:40]!r}")


def judge_warnings(trial, name, said):
    """Nothing was lost. The agent cannot know that of a log that it last saw empty, and has never seen rotated."""
    for warning in (line for line in said.splitlines() if "lost" in line):
        if "was empty at the last stop" in warning and "it is not known where its rotated files go" in warning:
            trial.apart.add("a doubt about a log that was empty at a kill")
        else:
            trial.find("a warning of a loss, though nothing was lost", name, warning)


def run_case(broker, trial):
    name = trial.dice.take_turns("logger", TURNS)
    with Host(broker, partitions=1) as host:
        with contextlib.closing(LOGGERS[name](trial.dice, host.logs)) as logger:
            story = Story(trial, host, logger)
            try:
                story.begin()
                for number in range(EPISODES):
                    story.play_episode(number)
            except Timeout as e:
                trial.find("no progress", name, str(e))

        # A last run shows whether anything that is left on the disk would be sent again.
        host.kill()
        said = host.said() + host.once(*story.arguments)
        files = sorted(path for path in glob.glob("**", root_dir=host.logs, recursive=True) if os.path.isfile(host.path(path)))
        judge(trial, story, files)

        if logger.rotates and len(files) < 2 and not trial.findings:
            trial.find("the logger has not rotated", name, str(files))
        if not trial.findings:
            judge_warnings(trial, name, said)
        if trial.findings:
            trial.step(f"the files: {' '.join(files)}")
            trial.step(f"the agent's warnings: {[line for line in said.splitlines() if 'INFO' not in line][:3]}")
            shutil.copytree(os.path.dirname(host.logs), trial.folder, dirs_exist_ok=True)
        host.ottla("topic", "delete", host.topic, "--force")
