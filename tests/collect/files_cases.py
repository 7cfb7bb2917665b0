"""What the agent makes of files: their lines, their rotations, and what has gone wrong for the users of other agents."""

import contextlib
import gzip
import json
import os
import re
import shutil
import socket
import subprocess
import time

from lib.case import Skip, case, check, equal, frozen, main
from lib.collect import Host, numbered
from rotation import BANNER, MODES, Log, Writers, compress, rotate


def copy_and_truncate(host, name, to):
    time.sleep(0.02)  # a file's time of birth is coarse
    shutil.copyfile(host.path(name), host.path(to))
    os.truncate(host.path(name), 0)


def make_old(host, name):
    os.utime(host.path(name), (time.time() - 3600,) * 2)


def joined_parts(records):
    """The values, with the parts of each joined."""
    values, parts = [], []
    for record in records:
        parts.append(record.value)
        equal(record.headers.get("part", b"1"), b"%d" % len(parts), "the number of a part")
        if "part" not in record.headers or record.headers.get("parts") == record.headers["part"]:
            values.append(b"".join(parts))
            parts = []
    equal(parts, [], "parts without a last one")
    return values


@case(seconds=200, needs=())
def lines():
    """Bytes stay as they are, but for a line's end. A line that the topic would not take goes in parts, also across runs."""
    with Host() as host:
        odd = os.fsdecode(b"caf\xe9 [1].log")
        host.write("a.log", b"\xef\xbb\xbfone\r\n\n\xff\x00\tbytes\r\r\nunfini")
        host.write(odd, b"\0x\n")
        os.mkfifo(host.path("pipe.log"))
        check("unfinished line" in host.once("*.log"), "it says what it leaves")
        wanted = {"a.log": [b"one", b"", b"\xff\x00\tbytes\r"], odd: [b"\0x"]}
        host.expect(wanted)
        first = next(r for r in host.records() if r.value == b"one")
        name = socket.gethostname().encode()
        equal((first.key, first.headers), (name + b":" + host.path("a.log").encode(), {"host": name, "path": b"a.log"}), "key and headers")

        host.write("a.log", b"shed\nfor a minute")
        make_old(host, "a.log")
        host.once("*.log")
        host.write("a.log", b"\nafter\n")
        host.once("*.log")
        wanted["a.log"] += [b"unfinished", b"for a minute", b"after"]
        host.expect(wanted)

        host.start_over()
        long = [b"before", b"w" * 1_000_000, bytes(range(32, 127)) * 40_000, b"after"]
        host.write("a.log", long[:2])
        host.write("a.log", long[2][:2_500_000])
        host.once("a.log")
        host.write("a.log", [long[2][2_500_000:], long[3]])
        host.once("a.log")
        equal(joined_parts(host.records()), long, "long lines")
        equal(len(host.records()), 7, "records")

        host.start_over("-c", "max.message.bytes=2000")
        host.write("a.log", [b"a" * 1200])
        host.start("a.log")
        host.expect({"a.log": [b"a" * 1200]})
        host.ottla("config", "set", "topic", host.topic, "max.message.bytes=1000")
        host.write("a.log", [b"b" * 1200, b"c"])
        host.wait(lambda: host.records()[-1].value == b"c", "the lines after the topic's limit was lowered")
        equal(joined_parts(host.records()), [b"a" * 1200, b"b" * 1200, b"c"], "lines")


@case(seconds=200, needs=())
def multiline_and_containers():
    with Host() as host:
        host.write("a.log", b"no first line\n2026 error\r\n  at a\n\n  at b\n2026 next\n")
        host.start("--multiline", r"^\d{4} ", "a.log")
        wanted = {"a.log": [b"no first line", b"2026 error\n  at a\n\n  at b", b"2026 next"]}
        host.expect(wanted)
        host.kill()
        trace = b"2026 long" + b"\n  at a frame" * 200_000
        host.write("a.log", [trace, b"2026 last"])
        make_old(host, "a.log")
        host.once("--multiline", r"^\d{4} ", "a.log")
        equal(joined_parts(host.records()), [*wanted["a.log"], trace, b"2026 last"], "records")

        # The first run ends while stdout is in the middle of a line, and stderr has gone on.
        host.start_over()
        stamp = time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(second := int(time.time()) - 60))
        cri = [f"{stamp}.123456789Z {rest}".encode() for rest in ("stdout F one", "stdout P t", "stderr P err", "stderr F or", "stdout P w",
                                                                  "stdout F o", "stderr F", "stdout P the next file has the last ")]
        host.write("0.log", cri[:5])
        host.once("--format", "cri", "0.log")
        host.expect({"0.log": [b"one", b"error"]})
        host.write("0.log", [*cri[5:7], b"not wrapped", cri[7]])
        host.rename("0.log", "0.log.20260131-120000")
        host.write("0.log", cri[:1])
        host.once("--format", "cri", "0.log")
        host.expect({"0.log": [b"one", b"error", b"two", b"", b"not wrapped", b"the next file has the last one"]})
        equal([r.headers.get("stream") for r in host.records()[:5]], [b"stdout", b"stderr", b"stdout", b"stderr", None], "streams")
        equal(host.records()[0].timestamp, second * 1000 + 123, "the time of a line")

        host.start_over()
        docker = [("E \"é\"", "stdout"), ("E other\n", "stderr"), (" cut\r\n", "stdout"), ("  at x\n", "stdout"), ("E end\n", "stdout")]
        host.write("d.log", [json.dumps({"log": log, "stream": stream, "time": "2099-01-01T01:00:00+01:00"}).encode() for log, stream in docker])
        make_old(host, "d.log")
        host.once("--format", "docker", "--multiline", "^E", "d.log")
        host.expect({"d.log": ['E "é" cut\n  at x'.encode(), b"E other", b"E end"]})


@case(seconds=200, needs=())
def content_decides():
    """Between two runs: reused inodes (elastic/beats 1341), copytruncate (elastic/beats 39731), equal beginnings and tiny files
    (vectordotdev/vector 5833, 2701), links, renames, and what a first start leaves alone."""
    with Host() as host:
        wanted = {}

        def write(name, lines, log=None):
            host.write(name, lines)
            wanted.setdefault(log or name, []).extend(lines)

        for name in ("history.log.1", "history.log.2", "history.log.3"):
            host.write(name, [name.encode()])
            make_old(host, name)
        compress(host, "history.log.3")
        for name in ("equal-a", "equal-b", "reused", "regrown", "copied", "short", "replaced", "history", "linked", "renamed", "thrice"):
            write(f"{name}.log", BANNER)
        write("tiny.log", [b""])
        write("short.log", [b"in the copy"])
        write("reused.log", [b"old"])
        os.link(host.path("linked.log"), host.path("hard-link.txt"))
        os.symlink("linked.log", host.path("soft-link.txt"))
        write("server.1", [b"a log of its own"])
        host.write("server.2", [b"not asked for"])

        shutil.copyfile(host.path("short.log"), host.path("short.copy"))
        write("short.log", [b"between the copy and the cut"])
        write("cut-later.log", BANNER)
        host.write("cut-later.log", b"only in the copy")
        time.sleep(0.02)
        shutil.copyfile(host.path("cut-later.log"), host.path("cut-later.log.1"))
        patterns = ("*.log", "l*", "server.1")
        host.once(*patterns)
        host.expect(wanted)

        os.remove(host.path("reused.log"))
        write("reused.log", [*BANNER, b"new", b"and longer"])
        os.truncate(host.path("regrown.log"), 0)
        write("regrown.log", numbered("longer than before, and with the same inode", 1, 40))

        write("copied.log", [b"unread before the copy"])
        copy_and_truncate(host, "copied.log", "copied.log.1")
        write("copied.log", [*BANNER, b"after the cut"])
        os.truncate(host.path("cut-later.log"), 0)
        wanted["cut-later.log"] += [b"only in the copy"]
        write("cut-later.log", [*BANNER, b"after the cut"])
        host.rename("short.copy", "short.log.1")
        os.truncate(host.path("short.log"), 0)
        write("short.log", [b"after the cut"])

        shutil.copyfile(host.path("replaced.log"), host.path("replaced.new"))
        host.rename("replaced.new", "replaced.log")
        write("replaced.log", [b"by an editor"])
        host.rename("renamed.log", "other-name.log")
        write("other-name.log", [b"goes on"])
        write("linked.log", [b"once"])

        for number in (3, 2, 1):
            write("thrice.log", [b"generation %d" % number])
            host.rename("thrice.log", f"thrice.log.{number}")
            write("thrice.log", BANNER)
        compress(host, "thrice.log.3")
        compress(host, "history.log.2")
        host.write("thrice.log.2.gz", gzip.compress(b"in the making\n")[:-9])
        write("born.log.1", [b"created and rotated meanwhile"], "born.log")
        write("born.log", [b"now"])

        patterns += ("*-link.txt",)
        said = host.once(*patterns[:3])
        host.expect(wanted)
        check("regrown.log was truncated" in said and "copied.log was" not in said and "short.log was" not in said, said)
        equal(set(re.findall(r"([\w-]+)\.log is rotated with copytruncate", said)), {"copied", "cut-later", "short"}, said)

        # Other patterns in between, a disk with other inodes, and a file that somebody has unpacked change nothing.
        host.once("tiny.log")
        host.once(*patterns)
        os.remove(host.path("thrice.log.2.gz"))
        os.remove(host.path("hard-link.txt"))
        with gzip.open(host.path("thrice.log.3.gz")) as packed:
            host.write("thrice.log.3", packed.read())
        shutil.copystat(host.path("thrice.log.3.gz"), host.path("thrice.log.3"))
        os.remove(host.path("thrice.log.3.gz"))
        os.rename(host.logs, host.logs + ".old")
        shutil.copytree(host.logs + ".old", host.logs, symlinks=True)
        write("thrice.log", [b"on the new disk"])
        host.once(*patterns)
        host.expect(wanted)


@case(seconds=200, needs=())
def other_names_and_folders():
    """They are learned from rotations between two runs. Logs that only look like rotated files stay apart, and no loss is silent."""
    with Host() as host:
        wanted = {}

        def write(name, lines):
            host.write(name, lines)
            wanted.setdefault(name, []).extend(lines)

        def by_key():
            got = {}
            for record in host.records():
                got.setdefault(os.path.basename(record.key.decode()), []).append(record.value)
            return got

        rotated = {"renamed.log": "renamed.{}.log", "cut.log": "cut.{}.log", "log4j.log": "log4j-2026-01-31-{1}.log",
                   "within.log": "old/within.log.{}", "beside.log": "../old/beside.{}.log", "empty.log": "old/empty.log.{}",
                   "cut-empty.log": "old/cut-empty.log.{}"}
        for name in rotated:
            write(name, [] if "empty" in name else [*BANNER, name.encode()])
        for name in ("renamed.9.log.gz", "old/within.log.9", "../old/beside.9.log"):
            host.write(name, gzip.compress(b"history\n") if name.endswith(".gz") else b"history\n")
            make_old(host, name)
        for name in ("worker.log", "worker.1.log", "worker-2.log", "odd.log", "far.log", "far-empty.log", "short.log"):
            write(name, [] if "empty" in name else BANNER)
        write("short.log", numbered("longer than the next", 1, 3))
        make_old(host, "short.log")
        write("cut.1.log", [b"history that a pattern matches"])
        host.once("*.log")
        host.rename("cut.1.log", "cut.9.log")
        compress(host, "cut.9.log")

        for numbers in ((2, 1), (1, 2)):
            for name, form in rotated.items():
                to = form.format(*numbers)
                write(name, [f"before {to}".encode()])
                if name.startswith("cut"):
                    copy_and_truncate(host, name, to)
                else:
                    host.rename(name, to)
                if name == "log4j.log" or (numbers[0] == 2 and name != "cut.log"):
                    compress(host, to)
                write(name, BANNER)
        write("worker.1.log", [b"goes on"])
        write("worker-3.log", BANNER)
        equal([line for line in host.once("*.log").splitlines() if "cut.log is rotated with copytruncate" not in line], [], "what it says")
        equal(by_key(), {name: lines for name, lines in wanted.items() if lines}, "the lines of each log")

        # What it cannot find.
        host.rename("odd.log", "odd.old")
        os.makedirs(host.path("far/away"))
        for name in ("far.log", "far-empty.log"):
            host.write(name, [b"lost"])
            host.rename(name, f"far/away/{name}.1")
            write(name, [b"new"])

        # The copy of a later generation is not a short copy of the one that was being read.
        os.truncate(host.path("short.log"), 0)
        write("short.log", [*BANNER, b"the next"])
        copy_and_truncate(host, "short.log", "short.log.1")

        said = host.once("*.log")
        equal(by_key(), wanted, "the lines of each log")
        for text in ("odd.log was renamed", "far.log was truncated or replaced", "far-empty.log was truncated", "short.log was truncated"):
            check(text in said, said)


def miss_rotations(host, how, pattern, rotations):
    logs = [Log(host, mode, first=0) for mode in MODES]
    patterns = [pattern] if pattern else [log.name for log in logs]
    for name in ("old/olddir.log.9.gz", "../old/copytruncate-olddir.log.9.gz", "extension.9.log.gz"):
        host.write(name, gzip.compress(b"\n".join([*BANNER, b"history\n"])))
        make_old(host, name)

    def expect_all():
        host.expect({f"{socket.gethostname()}:{log.path}": log.lines for log in logs}, by_key=True)

    with frozen(host.broker.process) if how == "down before reading" else contextlib.nullcontext():
        host.start(*patterns)
        host.wait(host.status, "the first start")
        if how == "down before reading":
            host.kill()
        else:
            expect_all()

    for lines_after in (0, 1):
        if how != "frozen":
            host.kill()
        with frozen(host.agent) if how == "frozen" else contextlib.nullcontext():
            for _ in range(rotations):
                for log in logs:
                    log.write(1)
                time.sleep(0.02)  # a file's times are coarse
                rotate(logs)
            for log in logs:
                log.write(lines_after)
        if how != "frozen":
            host.start(*patterns)
        expect_all()
    check("lost" not in host.said(), host.said())


@case(seconds=400, needs=())
def equal_beginnings():
    """The agent knows only what each file of a log begins with, and misses rotations: the log's first ones, and later ones."""
    with Host() as host:
        for how, pattern, rotations in (("down", "*.log", 1), ("down", None, 2), ("frozen", "*.log", 2), ("frozen", None, 1),
                                        ("down before reading", "*.log", 3)):
            host.start_over()
            miss_rotations(host, how, pattern, rotations)


@case(seconds=200, needs=())
def logs_that_were_empty():
    """What copytruncate has taken out of them between two runs is found, or the agent says that it may be lost."""
    with Host() as host:
        found = {"plain.log": "plain.log.{}", "inner.log": "inner.{}.log", "beside.log": "../old/beside.log.{}"}
        lost = {"far.log": "far/away/far.log.1", "idle.log": "far/away/idle.log.1", "odd.log": "odd.old", "lzop.log": "lzop.log.2.lzo"}
        names = [*found, *lost, "overrun.log", "known.log", "untouched.log", "worker.log"]
        for folder in ("far/away", "../old"):
            os.makedirs(host.path(folder))
        for name in names:
            host.write(name, b"")
        for name in ("overrun.log.1", "known.log.1", "idle.log.1"):
            host.write(name, [b"history"])
            make_old(host, name)
        host.once(*names)

        wanted = {name: [] for name in names if name not in ("idle.log", "untouched.log")}
        for name, form in found.items():
            for number in (2, 1):
                host.write(name, lines := [b"into %d" % number])
                wanted[name] += lines
                copy_and_truncate(host, name, form.format(number))
        for name, to in [*lost.items(), ("overrun.log", "overrun.log.1")]:
            host.write(name, [b"lost"])
            copy_and_truncate(host, name, to)
        for name in ("lzop.log", "overrun.log"):
            host.write(name, [b"rotated last"])
            wanted[name] += [b"rotated last"]
            copy_and_truncate(host, name, name + ".1")
        host.write("worker-1.log", [b"not asked for"])
        for name, lines in wanted.items():
            host.write(name, [b"now"])
            lines += [b"now"]
        time.sleep(0.02)
        host.write("worker.2.log", [b"not asked for"])

        said = host.once(*names)
        host.expect(wanted)
        equal({name for name in names if f"{name} was empty at the last stop" in said}, {*lost, "overrun.log", "worker.log"}, said)
        equal(host.once(*names), "", "what the next run says")


@case(seconds=200, needs=())
def upward_numbers_that_are_compressed_at_once():
    """The agent sees no rotated file but archives, whose deleted sources it still has open."""
    with Host() as host:
        host.write("app.log", wanted := [b"first"])
        host.start("app.log*")
        for numbers in ((1,), (2,), (3, 4)):
            host.expect({"app.log": wanted})
            with frozen(host.agent):
                for number in numbers:
                    time.sleep(0.02)  # a file's times are coarse
                    wanted += numbered(f"rotation {number}", 1, 2)
                    host.write("app.log", wanted[-2:-1])
                    host.rename("app.log", f"app-{number}.log")
                    compress(host, f"app-{number}.log")
                    host.write("app.log", wanted[-1:])
        host.expect({"app.log": wanted})


@case(seconds=200, needs=())
def numbers_in_either_direction():
    """log4j2 gives the newest file the highest number by default, and moves the others down when it has enough."""
    with Host() as host:
        forms = {"up.log": "up.log.{}", "inner.log": "inner-{}.log", "packed.log": "packed-{}.log.gz", "empty.log": "empty.log.{}",
                 "down.log": "down.log.{}", "dated-up.log": "dated-up-2026-01-31-{}.log", "dated-down.log": "dated-down-2026-01-31-{}.log"}
        wanted = {name: [] for name in forms}
        kept = 5

        def write(name):
            host.write(name, lines := [b"line %d" % len(wanted[name])])
            wanted[name] += lines

        def roll(name):
            files = [forms[name].format(number) for number in range(1, kept + 1)]
            count = sum(os.path.exists(host.path(file)) for file in files)
            if "down" in name:
                moves, to = [(files[i], files[i + 1]) for i in reversed(range(min(count, kept - 1)))], files[0]
            else:
                moves, to = list(zip(files[1:], files)) if count == kept else [], files[min(count, kept - 1)]
            for move in [*moves, (name, to.removesuffix(".gz"))]:
                host.rename(*move)
            if to.endswith(".gz"):
                compress(host, to.removesuffix(".gz"))

        for rotations in (0, 3, 1, 3):
            for _ in range(rotations):
                time.sleep(0.02)  # a file's times are coarse
                for name in forms:
                    write(name)
                    roll(name)
            for name in forms:
                host.write(name, b"")
                if name != "empty.log":
                    write(name)
            check("WARN" not in (said := host.once(*forms)), said)
            host.expect({name: lines for name, lines in wanted.items() if lines})

        # A first start has only the times to go by.
        host.start_over()
        for number in (1, 2, 3):
            host.write(f"a.log.{number}", [b"%d" % number])
            os.utime(host.path(f"a.log.{number}"), (time.time() - 100 + number,) * 2)
        host.once("a.log*")
        equal([record.value for record in host.records()], [b"1", b"2", b"3"], "the lines of files that a pattern matches")


@case(seconds=300, needs=())
def files_that_go_away():
    """Unread lines have no deadline (fluent/fluent-bit 10414), a deleted file is closed (fluent/fluent-bit 7709), and a hole takes no
    memory (papertrail/remote_syslog2 192)."""
    with Host() as host:
        wanted = {f"{name}.log": [b"first"] for name in ("rotated", "deleted", "hole", "unfinished")}
        for name in wanted:
            host.write(name, [b"first"])
        writers = {name: open(host.path(name), "r+b", buffering=0) for name in wanted}
        for writer in writers.values():
            writer.seek(0, os.SEEK_END)
        host.write("empty.log", b"")
        host.write("copied.log", wanted.setdefault("copied.log", [b"first"]))
        time.sleep(0.02)
        host.write("copied.log.1", b"")
        host.start("**/*.log")
        host.expect(wanted)

        with frozen(host.agent):
            writers["deleted.log"].write(b"unread\n")
            os.remove(host.path("deleted.log"))
            host.rename("rotated.log", "rotated.log.1")
            host.write("rotated.log", [b"new file"])
            writers["unfinished.log"].write(b"without an end")
            host.rename("unfinished.log", "unfinished.log.1")
            host.write("unfinished.log", [b"new file"])
            copy_and_truncate(host, "hole.log", "hole.log.1")
            writers["hole.log"].seek(8 << 30)
            writers["hole.log"].write(b"after the hole\n")
            host.write("empty.log", [b"written, rotated and compressed"])
            host.rename("empty.log", "empty.log.1")
            compress(host, "empty.log.1")
            host.write("copied.log.1", [b"first"])
            compress(host, "copied.log.1")
            host.write("new/folders/a.log", [b"found"])
        wanted["deleted.log"] += [b"unread"]
        wanted["rotated.log"] += [b"new file"]
        wanted["unfinished.log"] += [b"without an end", b"new file"]
        wanted["hole.log"] += [b"after the hole"]
        wanted["empty.log"] = [b"written, rotated and compressed"]
        wanted["new/folders/a.log"] = [b"found"]
        host.expect(wanted)

        # Ten seconds have passed, for the line without an end.
        writers["rotated.log"].write(b"its writer was not told\n")
        wanted["rotated.log"] += [b"its writer was not told"]
        host.expect(wanted)
        host.wait(lambda: not any("deleted" in path for path in host.open_files()), "the deleted file to be closed")
        with open(f"/proc/{host.agent.pid}/io", encoding="ascii") as io:
            check(int(io.readline().split()[1]) < 100 << 20, "it has read the hole")
        host.stop()
        host.expect(wanted)
        equal([line for line in host.said().splitlines() if "WARN" in line and "hole.log is rotated with" not in line], [], "its warnings")


@case(seconds=200, needs=())
def files_that_are_being_shredded():
    """logrotate compresses the file, overwrites it, empties it and deletes it. Until then, newer lines wait for those in the gzip."""
    with Host() as host:
        remains = {"overwritten.log": os.urandom(4096), "emptied.log": b""}
        wanted = {name: [b"first"] for name in (*remains, "other.log")}
        for name in wanted:
            host.write(name, [b"first"])
        host.start("*.log")
        host.expect(wanted)

        with frozen(host.agent):
            for name, rest in remains.items():
                host.write(name, [b"unread"])
                host.rename(name, f"{name}.1")
                host.write(name, [b"new file"])
                host.write(f"{name}.1.gz", gzip.compress(b"first\nunread\n"))
                host.write(f"{name}.1", rest, "wb")
                os.utime(host.path(f"{name}.1"), (time.time() + 3600,) * 2)  # the agent waits only for a recent file

        for line in b"the agent has looked", b"and again":
            host.write("other.log", [line])
            wanted["other.log"].append(line)
            host.expect(wanted)

        for name in remains:
            os.remove(host.path(f"{name}.1"))
            wanted[name] += [b"unread", b"new file"]
        host.expect(wanted)


@case(seconds=200, needs=())
def without_inotify_or_permission():
    """In a user namespace of its own, which has no inotify and no capabilities."""
    script = 'echo 0 > /proc/sys/user/max_inotify_instances && exec setpriv --bounding-set=-all --inh-caps=-all "$@"'
    confined = ["unshare", "--user", "--map-root-user", "sh", "-c", script, "sh"]
    if subprocess.run([*confined, "true"], capture_output=True, check=False).returncode:
        raise Skip("user namespaces are not allowed here")

    with Host() as host:
        host.write("a.log", [b"one"])
        host.write("closed.log", [b"secret"])
        os.chmod(host.path("closed.log"), 0)
        got = subprocess.run([*confined, *host.command("--once", "*.log")], capture_output=True, check=False, cwd=host.logs, text=True)
        check(got.returncode == 1 and "not everything was sent" in got.stderr and "Permission denied" in got.stderr, got.stderr)
        host.expect({"a.log": [b"one"]})

        host.start("*.log", prefix=confined)
        host.wait_until_said("is polled")
        host.write("a.log", [b"two"])
        host.rename("a.log", "a.log.1")
        host.write("a.log", [b"three"])
        os.chmod(host.path("closed.log"), 0o644)
        host.expect({"a.log": [b"one", b"two", b"three"], "closed.log": [b"secret"]})
        host.wait(lambda: not any(log["problem"] for log in host.status()["logs"]), "the problem to be over")


@case(seconds=400, needs=())
def logrotate():
    """In all its modes, while writers run, and while the agent or the broker is dead."""
    with Host() as host:
        logs = [Log(host, mode) for mode in MODES]
        names = [log.name for log in logs]

        def wanted():
            return {log.name: log.lines for log in logs}

        host.start(*names)
        host.expect(wanted())
        with Writers(logs, 0.02):
            rotate(logs)
        for log in logs:
            log.write(1)
        host.expect(wanted())

        with Writers(logs, 0.02):
            host.kill()
            rotate(logs)
            rotate(logs)
            host.start(*names)
            host.broker.kill()
            rotate(logs)
            host.broker.start()
            rotate(logs)
        host.expect(wanted())
        host.stop()
        host.once(*names)
        host.expect(wanted())
        check("lost" not in host.said(), host.said())


main()
