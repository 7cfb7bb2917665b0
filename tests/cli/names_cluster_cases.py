"""Kafka's tools that move partitions, elect leaders, start and stop nodes, and the verifiable clients, and ottla under their names
(sides.py)."""

import json
import os
import re
import shutil
import subprocess
import tempfile

from lib import wire
from lib.broker import Broker, free_port, reference
from lib.case import bootstrap, case, check, equal, main, run, wait_for
from lib.dead_port import dead
from sides import AT, Sides


def until_error(text):
    """The output without the stack trace after an error."""
    lines = text.split("\n")
    for i, line in enumerate(lines):
        if line.startswith("Error: "):
            return "\n".join(lines[:i + 1])
    return text


def in_order(text):
    """Sorts lists of names, because the order of hash maps depends on the names, which differ."""
    return re.sub(r"(?<=topics |itions )[^ \n]+(, ?[^ \n]+)+$", lambda m: ",".join(sorted(re.split(", ?", m[0]))), text, flags=re.M)


def write_both(both, name, text):
    for side in both.prefix:
        with open(f"{both.folder}/{both.prefix[side]}.{name}", "w", encoding="ascii") as f:
            f.write(text.replace("@", both.prefix[side]))


def plan(*parts, version=1):
    return json.dumps({"version": version, "partitions": [
        {"topic": t, "partition": p, "replicas": list(r), **({"log_dirs": list(d[0])} if d else {})} for t, p, r, *d in parts]})


@case(seconds=240, needs=("java",))
def reassignments():
    """kafka-reassign-partitions, on a node with two log directories."""
    folder = tempfile.mkdtemp(prefix="ottla-test-")
    with Broker("ottla", folder, {"log.dirs": f"{folder}/data,{folder}/more"}) as broker:
        broker.temporary = True
        broker.start()
        os.environ["BOOTSTRAP"] = broker.bootstrap
        with Sides() as both:
            def move(*words, **more):
                both.call("reassign-partitions", *AT, *words, mask=lambda text: in_order(until_error(text)), **more)

            def stay(text):
                """The directory of a new partition is the broker's choice."""
                return until_error(re.sub(r'"log_dirs":\["[^"]*"\]', '"log_dirs":[]', text))

            def execute(text, *words, **more):
                write_both(both, "plan", text)
                both.call("reassign-partitions", *AT, "--execute", "--reassignment-json-file", "FOLDER/@.plan", *words, mask=stay, **more)

            both.both("topic", "create", "@-a", "-p", "3")
            both.both("topic", "create", "@-b", "-p", "1")
            both.both("produce", "@-a", "-p", "0", stdin=b"x\n" * 1000)
            write_both(both, "topics", '{"topics":[{"topic":"@-a"},{"topic":"@-b"}],"version":1}')
            generate = ("--generate", "--topics-to-move-json-file", "FOLDER/@.topics")
            both.call("reassign-partitions", *AT, *generate, "--broker-list", "1", mask=stay)
            both.call("reassign-partitions", *AT, *generate, "--broker-list", "1", "--disable-rack-aware", mask=stay)
            move(*generate, "--broker-list", "1,1")
            move(*generate, "--broker-list", "7")
            move(*generate, "--broker-list", "x")
            write_both(both, "topics", '{"topics":[{"topic":"@-none"}]}')
            move(*generate, "--broker-list", "1")
            write_both(both, "topics", '{"topics":[{"topic":"@-a"},{"topic":"@-a"}]}')
            move(*generate, "--broker-list", "1")
            move("--list")
            execute(plan(("@-a", 0, [1]), ("@-b", 0, [1])))
            move("--list")
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan")
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan", "--preserve-throttles")
            move("--cancel", "--reassignment-json-file", "FOLDER/@.plan")
            move("--cancel", "--reassignment-json-file", "FOLDER/@.plan", "--preserve-throttles")
            execute(plan(("@-a", 1, [1])), "--throttle", "100000", "--replica-alter-log-dirs-throttle", "200000")
            both.call("configs", *AT, "--describe", "--topic", "@-a")
            both.call("configs", *AT, "--describe", "--broker", "1")
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan")
            both.call("configs", *AT, "--describe", "--topic", "@-a")
            both.call("configs", *AT, "--describe", "--broker", "1")
            for directory in ("more", "data"):
                execute(plan(("@-a", 0, [1], [f"{folder}/{directory}"])))
                for side in both.prefix:
                    wait_for(lambda s=side, d=directory: moved(broker, both.prefix[s] + "-a", f"{folder}/{d}"), "the move")
                move("--verify", "--reassignment-json-file", "FOLDER/@.plan")
            write_both(both, "plan", plan(("@-a", 0, [1], [f"{folder}/nowhere"])))
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan")
            execute(plan(("@-a", 0, [1], [f"{folder}/nowhere"])))
            execute(plan(("@-a", 0, [1, 2])))
            execute(plan(("@-a", 9, [1])))
            execute(plan(("@-none", 0, [1])))
            execute(plan(("@-a", 0, [1]), ("@-a", 0, [1])))
            execute(plan(("@-a", 0, [1, 1])))
            execute(plan(("@-a", 0, [])))
            execute(plan())
            execute(plan(("@-a", 0, [1], ["any", "any"])))
            execute(plan(("@-a", 0, [1]), version=2))
            execute('{"partitions":[{"partition":1,"replicas":[1]}]}')
            write_both(both, "plan", plan(("@-none", 0, [1]), ("@-a", 8, [1])))
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan", "--preserve-throttles")
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan")
            write_both(both, "plan", plan(("@-a", 3, [1])))
            move("--verify", "--reassignment-json-file", "FOLDER/@.plan")
            move("--verify", "--reassignment-json-file", "FOLDER/none")
            for wrong, said in (
                ((), "Command must include exactly one action"),
                (("--list", "--verify"), "Command must include exactly one action"),
                (("--verify",), 'Missing required argument'),
                (("--list", "--timeout", "5"), """Option "[timeout]" can't be used with action "[list]\""""),
                (("--list", "--bootstrap-controller", "a:1"), "Please don't specify both"),
            ):
                move(*wrong, words_of_error=[said])
            both.call("reassign-partitions", "--list", words_of_error=["Please specify either --bootstrap-server"])
            both.end()


def moved(broker, topic, folder):
    """Is partition 0 in this directory, and not moving?"""
    with wire.Connection(broker.bootstrap) as c:
        answer = c.call("DescribeLogDirs", 1, topics=[{"topic": topic, "partitions": [0]}])
    found = [(d["logDir"], p["isFutureKey"]) for d in answer["results"] for t in d["topics"] for p in t["partitions"]]
    return found == [(folder, False)]


@case(seconds=120, needs=("broker", "java"))
def elections():
    """kafka-leader-election."""
    with Sides() as both:
        def elect(*words, **more):
            both.call("leader-election", *AT, *words, mask=in_order, **more)

        both.both("topic", "create", "@-a", "-p", "5")
        elect("--election-type", "preferred", "--topic", "@-a", "--partition", "0")
        elect("--election-type", "UNCLEAN", "--topic", "@-a", "--partition", "0")
        elect("--election-type", "preferred", "--topic", "@-a", "--partition", "9", words_of_error=["1 replica(s) could not be elected"])
        elect("--election-type", "preferred", "--topic", "@-none", "--partition", "0")
        elect("--election-type", "preferred", "--all-topic-partitions")
        write_both(both, "json", '{"partitions":[{"topic":"@-a","partition":1},{"topic":"@-a","partition":4},{"topic":"@-none","partition":2}]}')
        elect("--election-type", "preferred", "--path-to-json-file", "FOLDER/@.json")
        write_both(both, "json", '{"partitions":[{"topic":"@-a","partition":1},{"topic":"@-a","partition":1}]}')
        elect("--election-type", "preferred", "--path-to-json-file", "FOLDER/@.json", words_of_error=["contains duplicate partitions"])
        for wrong, said in (
            (("--topic", "a", "--partition", "1"), "Missing required option(s): election-type"),
            (("--election-type", "none", "--topic", "a", "--partition", "1"), "election-type"),
            (("--election-type", "preferred"), "One and only one of the following options is required"),
            (("--election-type", "preferred", "--topic", "a"), "Missing required option(s): partition"),
            (("--election-type", "preferred", "--all-topic-partitions", "--partition", "1"), "Option partition is only allowed if topic is used"),
        ):
            elect(*wrong, words_of_error=[said])
        both.end()


@case(seconds=90, needs=("broker", "java"))
def replica_verification():
    """kafka-replica-verification, which runs until it is stopped."""
    with Sides() as both:
        both.both("topic", "create", "@-t", "-p", "1")
        both.both("produce", "@-t", stdin=b"x\n" * 12)
        got = {}
        for side in both.prefix:
            words = ["--broker-list", bootstrap(), "--topics-include", f"{both.prefix[side]}-.*", "--time", "-2",
                     "--report-interval-ms", "1500", "--max-wait-ms", "200"]
            command = ours(both, "replica-verification", *words) if side == "ottla" else reference.tool("replica-verification", *words)
            said = re.compile(r"^[0-9]{4}-[-0-9]+ [:0-9]+,[0-9]+: ")  # not the log
            lines = stopped(command, lambda found: len([line for line in found if said.match(line)]) == 2)
            got[side] = [said.sub("", line).replace(both.prefix[side], "@") for line in lines if said.match(line)][:2]
        equal(got["ottla"], got["kafka"], "lines")
        both.call("replica-verification", words_of_error=["Validate that all replicas"])
        both.call("replica-verification", "--max-wait-ms", "1", words_of_error=['Missing required argument "[broker-list]"'])
        both.call("replica-verification", "--broker-list", "BOOTSTRAP", "--topics-include", "none-@")
        both.end()


# ---- verifiable clients ----


def stopped(command, stop):
    """The lines that a command prints until it ends, or until stop(lines) is true; then it is stopped."""
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        lines = []
        for line in process.stdout:
            lines.append(line)
            if stop and stop(lines):
                process.terminate()
                stop = None
        process.wait(30)
        check(lines, process.stderr.read()[-1000:])
    return lines


def ours(both, tool, *words):
    return [os.path.join(both.links, f"kafka-{tool}.sh"), *words]


def plain(found, topic):
    """Masks times and the topic's name. Sorts the keys, because their order depends on Java's reflection."""
    def one(v):
        if isinstance(v, dict):
            return {k: 0 if k in ("timestamp", "avg_throughput") else one(w) for k, w in v.items()}
        return [one(w) for w in v] if isinstance(v, list) else "@" if v == topic else v

    return [one(v) for v in found]


def same_events(both, tool, words, order=lambda found: found, stop=None):
    got = {}
    for side in both.prefix:
        topic, group = f"{both.prefix[side]}-t", f"{both.prefix[side]}-g"
        mine = [w.replace("TOPIC", topic).replace("GROUP", group).replace("BOOTSTRAP", bootstrap()) for w in words]
        if stop:
            lines = stopped(ours(both, tool, *mine) if side == "ottla" else reference.tool(tool, *mine), stop)
        else:
            call = both.ottla if side == "ottla" else both.kafka
            status, out, err = call(tool, mine, b"")
            check(status == 0 and out, f"{side}: status {status}: {err[-600:]}")
            lines = out.splitlines()
        got[side] = plain(order([json.loads(line) for line in lines]), topic)
    equal(got["ottla"], got["kafka"], f"{tool} {' '.join(words)}")


@case(seconds=200, needs=("broker", "java"))
def verifiable():
    """kafka-verifiable-producer, kafka-verifiable-consumer."""
    with Sides() as both:
        both.both("topic", "create", "@-t", "-p", "1")
        at = ["--bootstrap-server", "BOOTSTRAP", "--topic", "TOPIC"]
        same_events(both, "verifiable-producer", [*at, "--max-messages", "5"])
        same_events(both, "verifiable-producer", [*at, "--max-messages", "7", "--value-prefix", "3", "--repeating-keys", "2", "--acks", "1",
                                                  "--message-create-time", "1700000000000", "--throughput", "100"])

        def merged(found):
            """Joins events, because the number of polls depends on timing: one event for all that was read,
            one for all that was committed."""
            kept = []
            for event in found:
                before = kept[-1] if kept else {}
                if event["name"] == "records_consumed":
                    event["partitions"] = [p for p in event["partitions"] if p["count"]]
                for other in kept:
                    if other["name"] == event["name"] and event["name"] in ("records_consumed", "offsets_committed"):
                        fold(other, event)
                        break
                else:
                    kept.append(event)
                del before
            return kept

        def fold(first, second):
            if "count" in first:
                first["count"] += second["count"]
                for p, q in zip(first["partitions"], second["partitions"]):
                    p["count"] += q["count"]
                    p["maxOffset"] = q["maxOffset"]
            else:
                first["offsets"] = second["offsets"]

        same_events(both, "verifiable-consumer", [*at, "--group-id", "GROUP", "--max-messages", "12"], merged)
        same_events(both, "verifiable-consumer", [*at, "--group-id", "GROUP-v", "--max-messages", "12", "--verbose"], merged)
        same_events(both, "verifiable-consumer", [*at, "--group-id", "GROUP-s"], merged, lambda lines: "offsets_committed" in lines[-1])
        both.end()


@case(seconds=60, needs=())
def start_and_stop():
    """kafka-server-start in front and in the background, kafka-server-stop."""
    folder = tempfile.mkdtemp(prefix="ottla-test-")
    links, port, node = f"{folder}/bin", free_port(), 700000 + os.getpid() % 100000
    os.mkdir(links)
    run([os.environ["OTTLA"], "install-kafka-names", links])
    with open(f"{folder}/server.properties", "w", encoding="ascii") as f:
        f.write(f"node.id={node}\nprocess.roles=broker,controller\nlisteners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{free_port()}\n"
                f"controller.listener.names=CONTROLLER\nlog.dirs={folder}/data\ncontroller.quorum.bootstrap.servers={dead().address}\n")
    run([f"{links}/kafka-storage.sh", "format", "-c", f"{folder}/server.properties", "-t", "b3R0bGEtdGVzdHMtMDAwMA", "--standalone"])
    start, stop = f"{links}/kafka-server-start.sh", [f"{links}/kafka-server-stop.sh", f"--node-id={node}"]

    def answers():
        try:
            with wire.Connection(f"127.0.0.1:{port}", seconds=5) as c:
                return c.call("Metadata", 1, topics=[])["brokers"]
        except (OSError, wire.Closed):
            return None

    equal(run(stop, status=1), "No kafka server to stop\n", "nothing to stop")
    equal(run([start], status=1), f"USAGE: {start} [-daemon] server.properties [--override property=value]*\n", "usage")
    run([start, f"{folder}/none"], status=1)
    run([start, "-daemon", f"{folder}/server.properties", "--override", "log.retention.hours=7"])
    wait_for(answers, "the server in the background")
    os.truncate(f"{folder}/logs/kafkaServer.out", 0)  # as logrotate does
    described = run([f"{links}/kafka-configs.sh", "--bootstrap-server", f"127.0.0.1:{port}", "--describe", "--broker", str(node), "--all"])
    check("log.retention.hours=7 " in described, "the override")
    equal(run([stop[0], f"--node-id={node}1"], status=1), "No kafka server to stop\n", "another node")
    stopped = subprocess.run(stop, capture_output=True, text=True, timeout=60, check=True)
    equal(stopped.stdout, "", "stop")
    check(f"{folder}/server.properties --override log.retention.hours=7" in stopped.stderr, f"what it stops: {stopped.stderr}")
    wait_for(lambda: not answers(), "the end")

    def last_words():
        with open(f"{folder}/logs/kafkaServer.out", encoding="utf-8") as f:
            text = f.read()
        check("\0" not in text, "a log that was rotated has no hole")
        return "stopped" in text

    wait_for(last_words, "its last words")
    with subprocess.Popen([start, "server.properties"], cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        said = []
        while not said or "Kafka Server started" not in said[-1]:
            said.append(process.stdout.readline())
        check(any("Transitioning from RECOVERY to RUNNING" in line for line in said), "what Testcontainers waits for")
        check(answers(), "the server in front")
        equal(run(stop), "", "stop")
        equal(process.wait(20), 0, "status")
    shutil.rmtree(folder)


if __name__ == "__main__":
    main()
