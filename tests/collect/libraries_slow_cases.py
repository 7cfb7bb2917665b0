"""What logging libraries do to their files, one step at a time. The sweep `logs` runs the libraries themselves."""

import bz2
import gzip
import io
import itertools
import lzma
import mmap
import os
import shutil
import subprocess
import time
import zipfile
import zlib
from unittest import mock

from lib.case import Skip, case, check, equal, main, run
from lib.collect import Host, numbered
from lib.grants import previous_release
from rotation import compress


def zipped(data, method=zipfile.ZIP_DEFLATED):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w", method) as file:
        file.writestr("app.log", data)
    return archive.getvalue()


def piped_through(program):
    return lambda data: subprocess.run([program, "-c"], input=data, capture_output=True, check=True).stdout


def in_two_frames(pack):
    return lambda data: pack(data[:9]) + pack(data[9:])


PACKERS = {".gz": in_two_frames(gzip.compress), ".bz2": in_two_frames(bz2.compress), ".xz": in_two_frames(lzma.compress),
           ".zst": in_two_frames(piped_through("zstd")), ".lz4": in_two_frames(piped_through("lz4")), ".zip": zipped, ".deflate": zlib.compress}


class Story(Host):
    """A host that remembers the lines that it has logged."""

    def start_over(self, *topic_options):
        super().start_over(*topic_options)
        self.lines = []

    def log(self, name, count=3):
        time.sleep(0.02)  # a file's times are coarse
        self.write(name, lines := numbered("line", len(self.lines) + 1, len(self.lines) + count))
        self.lines += lines

    def pack(self, name, to, packer=None):
        with open(self.path(name), "rb") as file:
            self.write(to, (packer or PACKERS[os.path.splitext(to)[1]])(file.read()), "wb")

    def move(self, name, to):
        os.makedirs(os.path.dirname(self.path(to)), exist_ok=True)
        if os.path.splitext(to)[1] in PACKERS:
            self.pack(name, to)
            os.remove(self.path(name))
        else:
            self.rename(name, to)

    def link(self, name):
        os.symlink(name, self.path("next"))
        self.rename("next", "current")

    def collect(self, *words, order=list, warning=None):
        said = self.once(*words)
        equal(order(record.value for record in self.records()), order(self.lines), f"the lines of {words} in {os.listdir(self.logs)}")
        equal([warning in line if warning else line for line in said.splitlines() if "WARN" in line], [True] if warning else [], said)


@case(seconds=300, needs=())
def temporary_files():
    """logback renames the log to a .tmp, compresses that, and deletes it. The kubelet compresses into a .tmp."""
    with Story() as host:
        for temporary, archive, pattern in (("app.log.2026-01-31.08127364550912.tmp", "app.log.2026-01-31.0.gz", "app.log*"),
                                            ("app-2026-01-31.log8127364550912.tmp", "app-2026-01-31.log.zip", "*"),
                                            ("2026-01/app.1.log8127364550912.tmp", "2026-01/app.1.log.gz", "**"),
                                            ("app.log8127364550912.tmp", "old/app.1.log.gz", "app.log")):
            host.start_over()
            host.log("app.log")
            host.collect(pattern)
            host.log("app.log")
            host.move("app.log", temporary)
            host.log("app.log")
            host.collect(pattern)
            host.pack(temporary, archive)
            host.collect(pattern)
            os.remove(host.path(temporary))
            host.collect(pattern)

        host.start_over()
        for name in ("0.log.20260131-120000", "0.log", "own.tmp"):
            host.log(name)
        host.pack("0.log.20260131-120000", "0.log.20260131-120000.tmp", gzip.compress)
        host.collect("*", order=sorted)
        equal({os.path.basename(key) for key in host.values(by_key=True)}, {"0.log", "own.tmp"}, "the logs")


# Appends the file REST to the file COPY, just before that is opened for the time with the number OPENING.
LATE_WRITER = """
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int open64(const char *path, int flags, ...) {
    static int openings;
    if (!strcmp(path, getenv("COPY")) && ++openings == atoi(getenv("OPENING"))) {
        char bytes[4096];
        int from = openat(AT_FDCWD, getenv("REST"), O_RDONLY), to = openat(AT_FDCWD, path, O_WRONLY | O_APPEND);
        if (write(to, bytes, read(from, bytes, sizeof bytes)) <= 0) abort();
        close(from);
        close(to);
    }

    va_list more;
    va_start(more, flags);
    int mode = flags & O_CREAT ? va_arg(more, int) : 0;
    va_end(more);
    return openat(AT_FDCWD, path, flags, mode);
}
"""


@case(seconds=300, needs=())
def a_copy_gets_its_first_bytes_between_two_looks():
    """The agent opens a new file several times to find out what it is. The bytes come before each of those in turn."""
    if not shutil.which("cc"):
        raise Skip("cc is not installed")
    with Story() as host:
        library = os.path.join(host.folder, "late.so")
        run(["cc", "-shared", "-fPIC", "-o", library, "-x", "c", "-"], stdin=LATE_WRITER.encode())

        def begin_zip_of_temporary():
            archive = zipped(b"\n".join(host.lines) + b"\n")
            host.collect("*")
            host.move("app.log", "app-2026-01-31.0.log8127364550912.tmp")
            host.log("app.log")
            return "app-2026-01-31.0.log.zip", archive[:21], archive[21:]

        def begin_copy_at_first_start():
            time.sleep(0.02)  # a file's times are coarse
            return "app.log.1", b"", host.lines

        for begin in (begin_zip_of_temporary, begin_copy_at_first_start):
            for opening in itertools.count(1):
                host.start_over()
                host.log("app.log")
                name, beginning, rest = begin()
                host.write(name, beginning)
                host.write("../rest", rest)

                with mock.patch.dict(os.environ, LD_PRELOAD=library, COPY=host.path(name), REST=host.path("../rest"), OPENING=str(opening)):
                    host.collect("*")
                if os.path.getsize(host.path(name)) == len(beginning):
                    break
                host.collect("*")
            check(opening > 2, f"the bytes never came between two openings of {name}")


@case(seconds=300, needs=())
def rotations_while_the_agent_is_down():
    with Story() as host:
        for form in ("2026-0{}/app.log.1", "old/2026/0{}/31/app.log.gz", "2026-0{0}/app-0{0}-28-2026-1.log.gz", "2026-01-0{}-1.log.gz"):
            for pattern in ("app.log", "**"):
                host.start_over()
                host.log("app.log")
                host.collect(pattern)
                for month in (1, 2, 3):
                    host.move("app.log", form.format(month))
                    host.log("app.log")
                host.collect(pattern)

        # java.util.logging
        for form in ("app.log.{}", "app{}.log"):
            host.start_over()
            host.write(form.format(1), [b"history"])
            host.log(form.format(0))
            host.collect(form.format(0))
            for files in (2, 3):
                for number in reversed(range(files)):
                    host.rename(form.format(number), form.format(number + 1))
                host.log(form.format(0))
            host.collect(form.format(0))


@case(seconds=300, needs=())
def a_compression_that_ends_after_the_next_file():
    """The older file then has the later time."""
    with Story() as host:
        for form in ("app.log.{}", "old/app-{}.log", "2026-0{}/app.log"):
            host.start_over()
            host.log("app.log")
            host.collect("app.log")
            for number in (1, 2):
                host.log("app.log")
                host.move("app.log", form.format(number))
            for number in (1, 2):
                host.log("app.log")
                host.move(form.format(number), form.format(number) + ".gz")
                host.collect("app.log")


@case(seconds=300, needs=())
def a_compression_that_overtakes_the_one_before():
    with Story() as host:
        host.start_over()
        host.log("app.log")
        host.collect("app.log")
        for number in (1, 2):
            host.log("app.log")
            host.move("app.log", f"old/app-{number}.log")
            host.write(f"old/app-{number}.log.gz", b"", "wb")
        for number in (2, 1):
            host.log("app.log")
            host.move(f"old/app-{number}.log", f"old/app-{number}.log.gz")
        host.collect("app.log", order=sorted)


@case(seconds=300, needs=())
def a_new_file_each_day():
    with Story() as host:
        for form, pattern in (("app.log.2026-01-0{}", "current"), ("app-2026-01-0{}.log", "current"), ("2026/0{}/app.log", "current"),
                              ("2026-0{0}/app.log.20260{0}01", "current"), ("app-2026-01-0{}.log", "*.log")):
            host.start_over()
            host.write(form.format(1), [b"history"])
            compress(host, form.format(1))
            for day in (2, 3, 4, 5):
                host.log(form.format(day))
                host.link(form.format(day))
                if day == 2:
                    host.collect(pattern)
            compress(host, form.format(3))
            host.collect(pattern, order=sorted)
            host.collect(pattern, order=sorted)

        host.start_over()
        for name in ("red.log", "green.log"):
            host.log(name)
            host.link(name)
            said = host.once("current")
        check("current has moved" in said, said)


@case(seconds=300, needs=())
def files_of_other_logs_stay_out():
    with Story() as host:
        for form in ("web{}/app.log.1", "2026-01/web{}-2026-01-31.log"):
            host.start_over()
            host.log("app.log")
            host.collect("app.log")
            host.move("app.log", form.format(1))
            host.log("app.log")
            host.write(form.format(2), [b"not asked for"])
            host.write("app.log.tmp", [b"not asked for"])
            host.collect("app.log")


@case(seconds=300, needs=())
def a_copy_into_a_folder_that_a_pattern_matches():
    with Story() as host:
        host.log("app.log")
        host.start("**")
        host.expect({"app.log": host.lines})

        os.mkdir(host.path("old"))
        shutil.copyfile(host.path("app.log"), host.path("old/app.log.1"))
        host.write("old/other.log", [b"the agent has looked"])

        def has_looked():
            os.utime(host.path("old/app.log.1"))  # the copy is still being made
            return host.reader.read() and "old/other.log" in host.values()

        host.wait(has_looked, "the line of the other log")
        os.truncate(host.path("app.log"), 0)
        host.log("app.log")
        host.stop()
        host.once("**")
        host.expect({"app.log": host.lines, "old/other.log": [b"the agent has looked"]})


@case(seconds=300, needs=())
def compressions():
    with Story() as host:
        for day, (ending, packer) in enumerate([*PACKERS.items(), (".zip", lambda data: zipped(data, zipfile.ZIP_STORED))], 10):
            host.log("app.log")
            host.collect("app.log")
            host.log("app.log", 8000)
            host.pack("app.log", f"app.log-202601{day}{ending}", packer)
            os.remove(host.path("app.log"))
        host.log("app.log")
        host.collect("app.log")

        host.start_over()
        text = b"\n".join(numbered("line", 1, 8000))
        for ending, packer in PACKERS.items():
            host.write(f"cut{ending}.1{ending}", packer(text)[:-500])
        said = host.once("*")
        equal([ending for ending in PACKERS if f".1{ending} is damaged" not in said], [], said)


@case(seconds=300, needs=())
def archives_that_cannot_be_read_whole():
    with Story() as host:
        with zipfile.ZipFile(host.path("two.zip"), "w") as file:
            file.writestr("a.log", "a\n")
            file.writestr("b.log", "b\n")
        host.write("flipped.zip", zipped(b"good\n", zipfile.ZIP_STORED).replace(b"good", b"food"))
        host.write("plain.xz", [b"this is not compressed at all"])
        os.utime(host.path("plain.xz"), (1e9, 1e9))

        said = host.once("*")
        for words in ("two.zip is damaged, or has several entries", "flipped.zip is damaged", "plain.xz is left out"):
            check(words in said, said)


@case(seconds=300, needs=())
def a_library_is_installed_later():
    with Story() as host:
        def run_without_libraries():
            with mock.patch.dict(os.environ, LD_LIBRARY_PATH=host.path("../lib")):
                return host.once("app.log")

        for ending, library in ((".bz2", "libbz2.so.1"), (".xz", "liblzma.so.5")):
            host.start_over()
            host.write(f"../lib/{library}", b"")  # the loader stops at this one
            host.write(f"app.log-20260101{ending}", PACKERS[ending](b"history\n"))
            host.log("app.log")
            run_without_libraries()

            for day in (2, 3):
                host.log("app.log")
                host.move("app.log", f"app.log-2026010{day}{ending}")
                host.log("app.log")
                check("is not installed" in (said := run_without_libraries()), said)
            host.collect("app.log", order=sorted)
            equal(run_without_libraries(), "", "what it says of archives that it has read")


@case(seconds=300, needs=())
def large_archives():
    """Finding the position in one takes several steps."""
    with Story() as host:
        def log_much():
            host.write("app.log", lines := [(b"%d " % (len(host.lines) + n)).ljust(100_000, b"x") for n in range(50)])
            host.lines += lines

        for day, ending in enumerate((".zst", ".zip"), 10):
            log_much()
            host.collect("app.log")
            host.log("app.log")
            host.move("app.log", f"app.log-202601{day}{ending}")

        # A copy that ends before the position
        log_much()
        host.collect("app.log")
        host.pack("app.log", "app.log-20260112.lz4")
        host.log("app.log")
        host.collect("app.log")
        os.truncate(host.path("app.log"), 0)
        host.log("app.log")
        host.collect("app.log", warning="app.log is rotated with copytruncate")


@case(seconds=300, needs=())
def an_endless_archive_holds_up_no_other_log():
    """It has 4 TB of NULs. One that begins like the log is compared with it; any other is read."""
    nuls = bz2.compress(bytes(40_000_000)) * 100_000
    with Host() as host:
        for beginning in (b"x" * 2000, b"another"):
            host.start_over()
            host.write("app.log", [b"x" * 2000])
            host.start("*.log")
            host.expect({"app.log": [b"x" * 2000]})

            host.write("next", bz2.compress(beginning + b"\n") + nuls)
            host.rename("next", "app.log.1.bz2")
            host.wait(lambda: host.path("app.log.1.bz2") in host.open_files(), "the archive to be opened")
            host.write("other.log", [b"other"])
            host.wait(lambda: host.reader.read() and "other.log" in host.values(), "the line of the other log")
            host.stop()


@case(seconds=300, needs=())
def a_lock_file_is_no_loss():
    with Story() as host:
        host.write("app.log.0.lck", b"")
        for change in (os.utime, os.remove):
            host.log("app.log.0")
            host.collect("app.log*")
            change(host.path("app.log.0.lck"))
        host.collect("app.log*")


@case(seconds=300, needs=())
def encodings():
    """The first run ends in the middle of a code unit. The long line goes in parts, each of which is valid UTF-8."""
    with Host() as host:
        host.start_over("-c", "max.message.bytes=2000")
        lines = ["the first line is ASCII", "Ċ 上 一ਅ一", "", "x" + "🙂上" * 1000, "last"]
        files = {f"{encoding}{len(mark)}.log": "".join(f"{mark}{line}\r\n" for line in lines).encode(encoding)
                 for encoding in ("utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be") for mark in ("", "\ufeff")}
        files["hole.log"] = bytes(4096) + files["utf-16-be0.log"]
        for piece in (slice(-3), slice(-3, None)):
            for name, data in files.items():
                host.write(name, data[piece])
            host.once("*.log")

        texts = dict.fromkeys(files, "")
        for record in host.records():
            is_last = record.headers.get("part") == record.headers.get("parts")
            texts[record.headers["path"].decode()] += record.value.decode() + "\n" * is_last
        equal(texts, dict.fromkeys(files, "\n".join(lines) + "\n"), "the texts")


@case(seconds=300, needs=())
def a_memory_map():
    """log4j2 fills a region of NULs. If it is killed, its next run begins after that region."""
    region = 4 << 20
    with Story() as host, open(host.path("app.log"), "w+b") as file:
        host.start("app.log")
        for index in (0, 1):
            file.truncate((index + 1) * region)
            with mmap.mmap(file.fileno(), region, offset=index * region) as memory:
                for line in (b"first", b"with a \0 in it", b"last"):
                    memory.write(line + b"\n")
                    host.lines.append(line)
                    host.expect({"app.log": host.lines})
        host.stop()
        host.collect("app.log")


@case(seconds=300, needs=())
def a_line_of_a_container_spans_files():
    with Story() as host:
        def write(*pieces):
            host.write("0.log", [b"2026-01-31T12:00:00Z " + piece for piece in pieces])

        write(b"stdout P one ", b"stderr P an ")
        host.collect("--format", "cri", "0.log")
        host.move("0.log", "0.log.20260131-120000.gz")
        write(b"stderr F error", b"stdout P long ")
        host.lines += [b"an error"]
        host.collect("--format", "cri", "0.log")

        # The run lasts until the rotated file counts as complete, while the new one is still empty.
        os.remove(host.path("0.log.20260131-120000.gz"))
        host.move("0.log", "0.log.20260131-120010")
        write()
        host.collect("--format", "cri", "0.log")
        write(b"stdout F line")
        host.lines += [b"one long line"]
        host.collect("--format", "cri", "0.log")

        host.start_over()
        write(b"stderr F Exception")
        host.move("0.log", "0.log.20260131-120000")
        write(b"stderr F  at a frame")
        host.lines += [b"Exception\n at a frame"]
        host.collect("--format", "cri", "--multiline", "^E", "0.log*")


@case(seconds=1800, needs=())
def the_state_of_the_previous_release():
    """That release has sent the first file, which it then could not decompress, or could not find."""
    with Story() as host:
        def run_release(pattern):
            with previous_release():
                host.once(pattern)

        for form in ("app.log.2026-01-0{}.zip", "app-{}.log.xz", "2026-0{}/app.log.1.gz", "app-0{}-28-2026.log.gz", "2026-0{1}/app.{0}.log"):
            for pattern in ("app.log", "app.log*"):
                host.start_over()
                host.log("app.log")
                run_release(pattern)
                host.rename("app.log", "waiting")
                host.log("app.log")
                time.sleep(0.02)
                host.move("waiting", form.format(1, 1))
                run_release(pattern)

                for number in (2, 3):
                    host.log("app.log")
                    host.move("app.log", form.format(number, number - 1))
                host.log("app.log")
                host.collect(pattern)

        # It has stopped in the middle of UTF-16's line feed.
        host.start_over()
        host.write("app.log", "before\n".encode("utf-16"))
        run_release("app.log")
        host.write("app.log", "after\n".encode("utf-16-le"))
        host.once("app.log")
        equal([record.value for record in host.records()[1:]], [b"after"], "the records after the upgrade")


main()
