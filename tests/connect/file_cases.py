"""FileStreamSource and FileStreamSink, in a node."""

import contextlib
import gzip
import os
import subprocess
import tempfile

from lib.case import Skip, case, check, equal, main, wait_for
from lib.connect import JSON, TIMEOUT, PLAIN_JSON, STRINGS, ConnectNode, route


def source(path, topic, **more):
    return {"connector.class": "FileStreamSource", "file": path, "topic": topic, **STRINGS, **more}


def sink(path, topic, **more):
    return {"connector.class": "FileStreamSink", "file": path, "topics": topic, **STRINGS, **more}


def append(path, text):
    with open(path, "a", encoding="utf-8", newline="") as f:
        f.write(text)


def content(path):
    with contextlib.suppress(FileNotFoundError), open(path, encoding="utf-8", newline="") as f:
        return f.read()
    return None


def expect_content(path, wanted):
    wait_for(lambda: len(content(path) or "") >= len(wanted), f"{len(wanted)} characters in {path}", TIMEOUT)
    equal(content(path), wanted, path)


def expect_values(node, topic, wanted):
    equal([r["value"] for r in node.wait_records(topic, len(wanted))], wanted, f"the values of {topic}")


def stop(node, name):
    node.stop(name)
    wait_for(lambda: node.status(name)["connector"]["state"] == "STOPPED", f"{name} to stop", TIMEOUT)


@case(seconds=300, needs=())
def source_follows_rotations_and_offsets():
    with ConnectNode() as node:
        path = node.path("größe [1].log")
        node.create("in", source(path, "lines"))
        node.wait_running("in")
        append(path, "één\r\n\ntwo\nunfin")
        sent = ["één", "", "two"]
        expect_values(node, "lines", sent)
        (offset,) = node.offsets("in")
        equal((offset["partition"], offset["offset"]["position"]), ({"filename": path}, 12), "the offset, in bytes")
        check(all(isinstance(v, (int, str)) for v in offset["offset"].values()), "Kafka Connect takes only flat offsets")

        append(path, "ished\n")
        os.rename(path, path + ".1")
        append(path, "three\n")
        sent += ["unfinished", "three"]
        expect_values(node, "lines", sent)

        # While it is stopped, its file is compressed, and a longer one takes the name.
        stop(node, "in")
        os.remove(path + ".1")
        with gzip.open(path + ".1.gz", "wt") as f:
            f.write("three\nfour\n")
        os.remove(path)
        append(path, "fünf\nsechs\nsieben\n")
        node.resume("in")
        sent += ["four", "fünf", "sechs", "sieben"]
        expect_values(node, "lines", sent)

        stop(node, "in")
        (offset,) = node.offsets("in")
        for bad in ({"position": -1}, {"position": "7"}, {"line": 1}):
            node.expect(400, "PATCH", route("in", "/offsets"), {"offsets": [{**offset, "offset": bad}]})
        node.expect(400, "PATCH", route("in", "/offsets"), {"offsets": [{"partition": {"file": path}, "offset": {"position": 0}}]})

        # Only the position is changed, to one inside "sechs".
        offset["offset"]["position"] = 8
        node.expect(200, "PATCH", route("in", "/offsets"), {"offsets": [offset]})
        node.resume("in")
        expect_values(node, "lines", [*sent, "sechs", "sieben"])


@case(seconds=300, needs=())
def source_cuts_a_long_line_into_parts():
    with ConnectNode() as node:
        append(node.path("a.log"), "x" * 1_500_000 + "\nshort\n")
        node.create("in", source(node.path("a.log"), "lines"))
        first, second, third = node.wait_records("lines", 3)
        equal(first["value"] + second["value"], "x" * 1_500_000, "the parts")
        equal([r.get("headers") or {} for r in (first, second, third)], [{"part": "1"}, {"part": "2", "parts": "2"}, {}], "headers")


@case(seconds=300, needs=())
def sink_writes_whole_lines():
    with ConnectNode() as node:
        path = node.path("out.txt")
        append(path, "somebody's text")
        node.produce("values", ['"a \\"text\\""', '{"n": 12345678901234567890.5, "list": [1, null]}', "null", "7"])
        node.create("out", sink(path, "values", **PLAIN_JSON))
        written = 'somebody\'s text\na "text"\n{"n": 12345678901234567890.5, "list": [1, null]}\nnull\n7\n'
        expect_content(path, written)

        os.rename(path, path + ".1")
        node.produce("values", ["8"])
        expect_content(path, "8\n")
        equal(content(path + ".1"), written, "the rotated file")

        decimal = '{"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"},"field":"price"}'
        node.produce("rows", ['{"schema":{"type":"struct","fields":[%s]},"payload":{"price":"MDk="}}' % decimal])
        node.create("rows", sink(node.path("rows.txt"), "rows", **{"value.converter": JSON}))
        expect_content(node.path("rows.txt"), '{"price":123.45}\n')

        if "user.ottla.lines" not in os.listxattr(path):
            raise Skip("the temporary folder has no extended attributes")
        wait_for(lambda: [o["offset"] for o in node.offsets("out")] == [{"kafka_offset": 5}], "the commit", TIMEOUT)
        stop(node, "out")
        node.produce("values", ["123456"])
        append(path, "123")  # what a kill inside the write leaves
        node.resume("out")
        expect_content(path, "8\n123456\n")


@contextlib.contextmanager
def small_disk(path):
    os.makedirs(path)
    command = ["mount", "-t", "tmpfs", "-o", "size=256k", "ottla-test", path]
    if subprocess.run(command, capture_output=True, check=False).returncode or not os.path.ismount(path):
        raise Skip("mounting a disk is not allowed here")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", path], check=True)


@case(seconds=300, needs=())
def sink_waits_for_its_folder_and_for_space():
    with ConnectNode() as node, small_disk(node.path("disk")):
        path, lines = node.path("disk/new/out.txt"), [f"{n:099}" for n in range(2000)]
        append(node.path("disk/filler"), "x" * 200_000)
        node.produce("lines", lines)
        node.create("out", sink(path, "lines"))
        node.wait_trace("out", "Its folder does not exist")

        os.mkdir(os.path.dirname(path))
        equal(node.wait_trace("out", "No space left")["state"], "RUNNING", "the task")
        committed = sum(o["offset"]["kafka_offset"] for o in node.offsets("out"))
        check(committed <= content(path).count("\n") < len(lines), f"{committed} lines are committed")

        os.remove(node.path("disk/filler"))
        expect_content(path, "".join(f"{line}\n" for line in lines))
        wait_for(lambda: "trace" not in node.status("out")["tasks"][0], "the status to be clear", TIMEOUT)


@case(seconds=300, needs=())
def only_regular_files_beneath_the_allowed_paths():
    with ConnectNode() as node, tempfile.TemporaryDirectory() as outside:
        secret = os.path.join(outside, "secret")
        append(secret, "secret\n")
        os.symlink(secret, node.path("link"))
        os.symlink(os.path.join(outside, "new"), node.path("dangling"))
        for make in (source, sink):
            for path in (None, "", "a.log", secret, node.path("link"), node.path("dangling"), node.files):
                config = {key: value for key, value in make(path, "t").items() if value is not None}
                equal(list(node.problems(config)), ["file"], f"the problems of {config}")

        # The links appear while the tasks run.
        append(node.path("in.log"), "one\n")
        node.create("in", source(node.path("in.log"), "lines"))
        node.create("out", sink(node.path("out.log"), "lines"))
        expect_content(node.path("out.log"), "one\n")
        for name in ("in.log", "out.log"):
            os.symlink(secret, node.path("link2"))
            os.replace(node.path("link2"), node.path(name))
        node.produce("lines", ["two"])
        for name in ("in", "out"):
            check("ottla.connect.allowed.paths" in node.wait_failed(name), node.status(name))
        expect_values(node, "lines", ["one", "two"])
        equal((os.listdir(outside), content(secret)), (["secret"], "secret\n"), "what is outside")

        os.mkfifo(node.path("pipe"))
        node.create("pipe", sink(node.path("pipe"), "lines"))
        check("Not a regular file" in node.wait_failed("pipe"), node.status("pipe"))


@case(seconds=600, needs=())
def kills_lose_and_cut_nothing():
    """The source is exactly once, and the sink at least once."""
    with ConnectNode() as node:
        incoming, outgoing, lines = node.path("in.log"), node.path("out.log"), []
        node.create("in", source(incoming, "lines"))
        node.create("out", sink(outgoing, "lines"))
        for _ in range(3):
            size = len(content(outgoing) or "")
            more = [f"line {n:07} " + "é" * 20 for n in range(len(lines), len(lines) + 30_000)]
            lines += more
            append(incoming, "".join(f"{line}\n" for line in more))
            wait_for(lambda size=size: len(content(outgoing) or "") > size, "the sink to write", 2 * TIMEOUT, 0.01)
            node.broker.kill()
            node.start()

        wait_for(lambda: content(outgoing).endswith(lines[-1] + "\n"), "the last line", 2 * TIMEOUT, 0.3)
        equal(list(dict.fromkeys(content(outgoing).splitlines())), lines, "the lines, without repeats")
        expect_values(node, "lines", lines)


if __name__ == "__main__":
    main()
