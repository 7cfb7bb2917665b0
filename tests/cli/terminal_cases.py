"""Names and records that strangers chose stay text: in what commands print, in completions and in the node's log."""

import contextlib
import json
import os
import pty
import re
import subprocess

from lib import wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.why import Classic, commit, coordinated, create, produce

# Clears the screen, sets the title, returns the carriage, begins a line, begins a C1 sequence, reverses what follows.
HOSTILE = "a\x1b[2J\x1b]0;t\x07\r\nforged\x9b\x7f\u202e\u00e9"
SHOWN = r"a\x1b[2J\x1b]0;t\x07\x0d\x0aforged\u009b\u007f\u202e" + "\u00e9"
ACTIVE = re.compile("[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]|^forged", re.M)
SMALL = {"offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
         "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}  # fmt: skip


def printed(broker, name, *words):
    """Output and errors of ottla, started under this name, in one pipe."""
    command = [name, *words, "--bootstrap-server", broker.bootstrap]
    return subprocess.run(command, executable=ottla_binary(), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          timeout=60, check=False).stdout.decode()  # fmt: skip


def on_terminal(broker, name, *words):
    """The same on a terminal, whose line ends are put back."""
    ours, theirs = pty.openpty()
    shown = b""
    with subprocess.Popen([name, *words, "--bootstrap-server", broker.bootstrap], executable=ottla_binary(), stdout=theirs, stderr=theirs):
        os.close(theirs)
        with contextlib.suppress(OSError):  # the command has closed the terminal
            while more := os.read(ours, 65536):
                shown += more
    os.close(ours)
    return shown.decode().replace("\r\n", "\n")


@case(needs=())
def names():
    with Broker("ottla", extra=SMALL).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        member = Classic(broker, HOSTILE, "t", HOSTILE).join()
        member.commit({0: 0})
        wait_for(lambda: not c.call("FindCoordinator", 3, key=HOSTILE, keyType=1)["errorCode"]
                 and not c.call("InitProducerId", 1, transactionalId=HOSTILE, transactionTimeoutMs=60000)["errorCode"],
                 "a transactional id")  # fmt: skip
        for words in (["acl", "add", f"User:{HOSTILE}", "read", "group", HOSTILE], ["client-metrics", "set", HOSTILE, "-m", "x"],
                      ["config", "set", "group", HOSTILE, "consumer.session.timeout.ms=50000"]):  # fmt: skip
            run([ottla_binary(), *words, "-b", broker.bootstrap])
        printed(broker, "kafka-configs", "--alter", "--entity-type", "clients", "--entity-name", HOSTILE,
                "--add-config", "producer_byte_rate=1000000")  # fmt: skip

        for command in ("ottla group list", "ottla group describe", "ottla txn list", "ottla acl list", "ottla client-metrics list",
                        "ottla config list", "ottla quota describe", "kafka-consumer-groups --list", "kafka-groups --list",
                        "kafka-consumer-groups --describe --all-groups", "kafka-consumer-groups --describe --all-groups --members",
                        "kafka-consumer-groups --describe --all-groups --state", "kafka-acls --list", "kafka-client-metrics --list",
                        "kafka-configs --describe --entity-type clients", "kafka-transactions list"):  # fmt: skip
            said = wait_for(lambda c=command: "forged" in (text := printed(broker, *c.split())) and text, f"{command} to show the name", 10)
            check(SHOWN in said and not ACTIVE.search(said), f"{command}: {said!r}")
        said = printed(broker, "ottla", "group", "delete", HOSTILE)
        check(SHOWN in said and not ACTIVE.search(said), f"an error: {said!r}")

        said = printed(broker, "ottla", "group", "list", "--json")
        check(not ACTIVE.search(said), f"JSON: {said!r}")
        check(HOSTILE in json.loads(said)[0].values(), f"JSON keeps the name: {said!r}")

        with open(broker.log, encoding="utf-8", newline="") as file:
            wait_for(lambda: "forged" in broker.log_tail(), "the log to name the group")
            log = file.read()
        check(not ACTIVE.search(log), f"the log: {log!r}")


@case(needs=())
def records():
    """A terminal gets them escaped, a pipe as they are. The long one is cut by the buffer within its characters."""
    values = ["\x1b[2J\x9b", "\u20ac" * 5000]
    with Broker("ottla", extra=SMALL).start() as broker, wire.Connection(broker.bootstrap) as c:
        create(c, "t")
        produce(c, "t", [v.encode() for v in values])
        for command in ("ottla consume t -e", "kafka-console-consumer --topic t --partition 0 --offset 0 --max-messages 2"):
            equal(printed(broker, *command.split()).split("\n")[:2], values, f"{command} in a pipe")
            equal(on_terminal(broker, *command.split()).split("\n")[:2], [r"\x1b[2J\u009b", values[1]], f"{command} on a terminal")


@case(needs=())
def completion_runs_no_name():
    with Broker("ottla", extra=SMALL).start() as broker, wire.Connection(broker.bootstrap) as c:
        name = "g$(touch ran)"
        create(c, "t")
        coordinated(c, name)
        commit(c, name, "t", {0: 0})
        script = f"""ottla() {{ "$0" "$@"; }}; source <(ottla completion bash)
                     COMP_WORDS=(ottla group describe -b {broker.bootstrap} g); COMP_CWORD=5; _ottla; printf '%s\\n' "${{COMPREPLY[@]}}" """
        equal(run(["bash", "-c", script, ottla_binary()], cwd=broker.folder), name + "\n", "completed")
        check(not os.path.exists(os.path.join(broker.folder, "ran")), "the name was run as a command")


main()
