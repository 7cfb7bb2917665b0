"""The loggers that need no JVM: Python's logging, logrotate, Apache's rotatelogs, and a model of the kubelet."""

import contextlib
import glob
import gzip
import logging
import logging.handlers
import os
import shutil
import subprocess
import time

from lib import bound
from lib.case import check, equal, run
from sweeps.logs.logger import Logger

DAY = 86400
TICK = 0.02  # seconds after which a file gets another time


def program(name):
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin:/sbin")
    check(path, f"{name} is not installed: run `make deps`")
    return path


def write_gzip(source, target):
    with open(source, "rb") as plain, gzip.open(target, "wb") as packed:
        shutil.copyfileobj(plain, packed)


def move_to_gzip(source, target):
    write_gzip(source, target)
    os.remove(source)


class HandlerLogger(Logger):
    """Writes through one of Python's handlers."""

    handler: logging.FileHandler
    patterns = ("app.log", "app.log*", "*.log", "*")

    def log(self, lines):
        for line in lines:
            self.handler.handle(logging.makeLogRecord({"msg": line}))

    def close(self):
        self.handler.close()


class Python(HandlerLogger):
    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        self.pick_encoding("utf-8-sig")
        self.midnight = int(time.time()) - 100 * DAY
        self.is_timed = dice.chance("timed", 5)

        settings = {"filename": self.path("app.log"), "backupCount": 50, "encoding": self.encoding, "delay": dice.chance("delay", 3)}
        if self.is_timed:
            self.handler = logging.handlers.TimedRotatingFileHandler(when=dice.pick("when", ["D", "H", "W0"]), **settings)
        else:
            self.handler = logging.handlers.RotatingFileHandler(maxBytes=self.file_bytes(), **settings)
        if dice.pick("compression", ["", ".gz"]):
            self.handler.namer, self.handler.rotator = lambda name: name + ".gz", move_to_gzip

    def pass_time(self):
        """The handler names a file by the time at which its rotation was due."""
        self.midnight += DAY
        if self.is_timed:
            self.handler.rolloverAt = self.midnight


class Logrotate(HandlerLogger):
    """Nothing is written while it runs, because copytruncate would lose that."""

    LAYOUTS = {"numbers": [], "from-zero": ["start 0"], "extension": ["extension .log"], "olddir": ["olddir old", "createolddir"]}
    COMPRESSORS = {".gz": "gzip", ".bz2": "bzip2", ".xz": "xz", ".zst": "zstd", ".lz4": "lz4"}

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        self.pick_encoding()
        self.handler = logging.handlers.WatchedFileHandler(self.path("app.log"), encoding=self.encoding)

        mode = dice.pick("mode", ["create", "nocreate", "copytruncate", "renamecopy"])
        directives = ["rotate 50", mode, *self.LAYOUTS[dice.pick("layout", list(self.LAYOUTS))]]
        if ending := dice.pick("compression", ["", ".gz", *self.COMPRESSORS]):
            directives += ["compress", f"compresscmd {program(self.COMPRESSORS[ending])}", f"compressext {ending}", "compressoptions -1"]
            directives += ["delaycompress"] * dice.chance("delay", 3)
        self.patterns = [*self.patterns, "**/*"]
        self.configuration = self.write_configuration("logrotate.conf", "\n".join([self.path("app.log") + " {", *directives, "}\n"]))

    def pass_time(self):
        run([program("logrotate"), "--force", "--state", "/dev/null", self.configuration], seconds=120)


class Rotatelogs(Logger):
    """It never renames a file, but opens the next one. A second stands for a day here."""

    LAYOUTS = {"seconds": "app.log", "suffix": "app.log.%Y-%m-%d-%H_%M_%S", "inner": "app-%Y%m%d%H%M%S.log",
               "folders": "%Y-%m-%d/%H%M%S/app.log", "circle": "app.log"}

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        layout = dice.pick("layout", list(self.LAYOUTS))
        options = ["-e", "-D"]
        if layout == "circle":
            options += ["-n", "50"]
            self.keeps_order = False

        link = dice.pick("link", ["none"] if layout == "circle" else ["none", "hard", "symbolic", "symbolic"])
        self.patterns = ["**/app*"] if link == "none" else ["current", "current", "**/*"]
        self.link = self.path("current") if link == "symbolic" else None
        if link == "hard":
            options += ["-L", self.path("current")]
        self.process = bound.popen([program("rotatelogs"), *options, self.path(self.LAYOUTS[layout]), "1"], stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, encoding="utf-8")

    def log(self, lines):
        for line in lines:
            print(line, file=self.process.stdin, flush=True)
            equal(self.process.stdout.readline(), line + "\n", "the echo of rotatelogs")
            if self.link:
                self.move_link()

    def move_link(self):
        """As `ln -sf` does in the script that people give to -p."""
        newest = max(glob.glob(self.path("**/app*"), recursive=True))
        if os.path.realpath(self.link) != newest:
            with contextlib.suppress(FileNotFoundError):
                os.remove(self.link)
            os.symlink(newest, self.link)

    def pass_time(self):
        time.sleep(1 + TICK - time.time() % 1)

    def close(self):
        self.process.communicate()


class Kubelet(Logger):
    """The runtime cuts lines into pieces, and the kubelet rotates between any two of them. It first compresses the older files
    by way of a temporary one, then renames the log, and then has the runtime open it again."""

    options = ("--format", "cri")
    patterns = ("containers/*.log", "pods/*/*/*.log", "pods/**/*")

    def __init__(self, dice, folder):
        super().__init__(dice, folder)
        self.random, self.clock = dice.stream("pieces"), time.time()
        self.live = self.path("pods/shop_web_1f/app/0.log")
        self.is_due = False

        os.makedirs(os.path.dirname(self.live))
        os.makedirs(self.path("containers"))
        os.symlink(self.live, self.path("containers/web_shop_app-1f.log"))
        self.file = open(self.live, "ab", buffering=0)

    def log(self, lines):
        stamp = time.strftime("%Y-%m-%dT%H:%M:%S.000000001Z", time.gmtime()).encode()
        for line in map(str.encode, lines):
            stream, size = self.random.choice([b"stdout", b"stderr"]), self.random.choice([16, 32, 1000])
            for at in range(0, len(line), size):
                self.file.write(b"%s %s %s %s\n" % (stamp, stream, b"P" if at + size < len(line) else b"F", line[at:at + size]))
                if self.is_due and self.random.random() < 0.5:
                    self.rotate()

    def rotate(self):
        for path in glob.glob(self.live + ".*[0-9]"):
            write_gzip(path, path + ".tmp")
            time.sleep(self.random.choice([0, 0.2]))  # a large file takes a while
            os.rename(path + ".tmp", path + ".gz")
            os.remove(path)

        self.clock += 10
        os.rename(self.live, self.live + time.strftime(".%Y%m%d-%H%M%S", time.gmtime(self.clock)))
        self.file.close()
        self.file = open(self.live, "ab", buffering=0)
        self.is_due = self.random.random() < 0.2  # so that a line may span three files
        time.sleep(self.random.choice([0, 0.2]))

    def pass_time(self):
        self.is_due = True

    def close(self):
        self.file.close()
