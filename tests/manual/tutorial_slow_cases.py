"""docs/tutorial.md, from its first block to its last. Its commands are typed into one shell, and must print what the page shows."""

import os
import re
import signal
import subprocess
import sysconfig

from lib import bound
from lib.case import case, check, equal, main, wait_for
from pages import text_of
from reader import TIMEOUT, Reader, end_group

PAGE = "tutorial.md"

# These only look at the cluster, and a person takes a moment to type them. The test repeats them until the cluster has caught up.
REPEATED = ("ottla cluster health\n", "ottla topic describe orders\n")

# A client says this if it happens to try the killed node, as the page explains.
REFUSED = r"ottla: .*127\.0\.0\.1:9192"


def comparable(output):
    """Without the widths of columns. Which node leads a partition is random, so of `topic describe` only the set in sync counts."""
    lines = [" ".join(line.split()) for line in output.strip().splitlines() if not re.match(REFUSED, line)]
    partition = re.compile(r"^(\d) [123] \d [123,]{5} ([123,]+) ")
    return "\n".join(partition.sub(lambda row: f"{row[1]} {sorted(row[2].split(','))} ", line) for line in lines)


def matches(shown, output):
    """In what the page shows, … stands for any text."""
    pattern = ".*".join(map(re.escape, comparable(shown).split("…")))
    return bool(re.fullmatch(pattern, comparable(output), re.S))


def steps():
    """[language, code, the output that the page shows for it]"""
    found = []
    for language, text in re.findall(r"^```(\w+)\n(.*?)^```", text_of(PAGE), re.M | re.S):
        if language == "text":
            found[-1][2] = text
        else:
            found.append([language, text, ""])
    return found


class Terminal:
    """One shell, which keeps its variables and its background jobs from one block to the next."""

    def __init__(self, reader):
        self.reader, self.typed = reader, 0
        self.shell = bound.popen(["bash", "-o", "pipefail"], cwd=reader.folder, env=reader.variables, text=True, bufsize=1,
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)
        reader.cleanup.callback(end_group, self.shell)

    def run(self, commands):
        """Returns whether all have succeeded, and the file with their output."""
        self.typed += 1
        script = self.reader.write(f"typed/{self.typed}", commands, localize=False)
        self.shell.stdin.write(f"ok=1; trap ok=0 ERR; source {script} >{script}.out 2>&1 </dev/null; echo $ok\n")
        return self.shell.stdout.readline() == "1\n", script.with_suffix(".out")

    def types(self, commands, shown):
        succeeded, file = self.run(commands)

        def is_as_shown():
            nonlocal succeeded, file
            if commands in REPEATED and not (succeeded and matches(shown, file.read_text())):
                succeeded, file = self.run(commands)
            return succeeded and matches(shown, file.read_text())

        if commands in REPEATED or commands.endswith("&\n"):
            self.reader.gives_time(is_as_shown)
        check(is_as_shown(), lambda: f"{commands}{'succeeds' if succeeded else 'fails'} with:\n{file.read_text()}\nThe page shows:\n{shown}")
        self.reader.used.append(shown)


@case(needs=("python",), seconds=400)
def tutorial():
    check(not matches("lag 90\n…", "lag 9\nmore") and not matches("0 1 0 1,2,3 2,3 0", "0 1 0 1,2,3 1,2,3 0"), "a wrong output is accepted")

    with Reader(PAGE) as reader:
        reader.works_in_a_clone()

        # There is no network, so pip finds kafka-python among the packages of the tests.
        reader.variables |= {"PYTHONPATH": sysconfig.get_path("purelib"), "PIP_NO_INDEX": "1", "PIP_DISABLE_PIP_VERSION_CHECK": "1"}

        (_, starts_cluster, greeting), *others, (_, deletes_files, _) = steps()
        cluster, output = reader.start(starts_cluster)
        reader.gives_time(lambda: matches(greeting, output()) or cluster.poll() is not None)
        check(matches(greeting, output()), lambda: f"{starts_cluster}prints:\n{output()}")
        reader.used.append(greeting)

        terminal = Terminal(reader)
        for language, code, shown in others:
            if language == "python":
                reader.write("shop.py", code, localize=False)
                continue
            terminal.types(code, shown)
            if code.startswith("ottla web"):
                reader.waits_for(f"curl -H 'Accept: text/html' {shown.strip()}", "<title>")
                reader.waits_for(f"curl '{shown.strip()}api/topics/orders/messages?key=carol'", "coffee")

        os.killpg(cluster.pid, signal.SIGINT)  # Ctrl-C
        cluster.wait(TIMEOUT)
        wait_for(lambda: "LISTEN" not in reader.shell("ss -Htl"), "all that the tutorial has started to stop", TIMEOUT)
        terminal.types(deletes_files, "")
        equal(sorted(path.name for path in reader.folder.iterdir() if path.name[0] != "."), ["bin", "build", "tools", "typed"], "what is left")


if __name__ == "__main__":
    main()
