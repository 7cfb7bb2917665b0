"""Logs with a writer each, which the real logrotate rotates in one of its modes."""

import concurrent.futures
import contextlib
import fcntl
import glob
import gzip
import os
import shutil
import threading
import time

from lib.case import Skip, run

LOGROTATE = shutil.which("logrotate", path=os.environ["PATH"] + ":/usr/sbin:/sbin")
MODES = {
    "create": "create",
    "nocreate": "nocreate",
    "compress": "create; compress",
    "delaycompress": "create; compress; delaycompress",
    "dateext": "create; compress; dateext; dateformat -%Y%m%d-%s",
    "renamecopy": "renamecopy",
    "shred": "create; compress; shred; shredcycles 1",
    "copy": "copy",
    "copy-compress": "copy; compress",
    "copytruncate": "copytruncate",
    "copytruncate-compress": "copytruncate; compress",
    "copytruncate-hole": "copytruncate; compress; delaycompress",  # its writer has no O_APPEND
    "olddir": "create; compress; olddir old; createolddir",
    "copytruncate-olddir": "copytruncate; compress; delaycompress; olddir ../old; createolddir",
    "extension": "create; compress; delaycompress; extension .log",
    "copytruncate-extension": "copytruncate; extension .log",
}
KEPT = 60  # rotations
BANNER = [b"the same beginning".ljust(63, b".")] * 20  # of each file that a writer finds empty
CLOCK_REALTIME_COARSE = 5


def logrotates_time():
    """Seconds since 1970, as time(2) gives them. That clock lags behind Python's by up to a tick of the kernel."""
    return int(time.clock_gettime(CLOCK_REALTIME_COARSE))


@contextlib.contextmanager
def locked(path):
    with open(path, "ab") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        yield


class Log:
    """Its writer opens the file again when logrotate's `postrotate` has told it to. With copytruncate it pauses while logrotate runs,
    unless it races: then lines between the copy and the cut may be lost."""

    def __init__(self, host, mode, races=False, first=1):
        if not LOGROTATE:
            raise Skip("logrotate is not installed")
        self.mode, self.races = mode, races
        self.name = f"{mode}{'-racing' * races}.log"
        self.path = host.path(self.name)
        self.lock, self.told, self.config = (f"{host.state}-{self.name}.{ending}" for ending in ("lock", "told", "conf"))
        self.fd, self.lines, self.rotations, self.rotated_at = None, [], 0, 0

        directives = MODES[mode].split("; ") + [f"rotate {KEPT}", "missingok"]
        if not mode.startswith("copy"):
            directives += ["postrotate", f"flock {self.lock} touch {self.told}", "endscript"]
        with open(self.config, "w", encoding="utf-8") as config:
            config.write(f"{self.path} {{\n" + "".join(f"  {d}\n" for d in directives) + "}\n")
        os.chmod(self.config, 0o644)
        self.write(first)

    def write(self, count):
        with locked(self.lock):
            self.write_unlocked(count)

    def write_unlocked(self, count):
        """Lines have 64 bytes, so none lies across two pages, where a copy could end."""
        if os.path.exists(self.told):
            os.remove(self.told)
            os.close(self.fd)
            self.fd = None
        if self.fd is None:
            self.fd = os.open(self.path, os.O_WRONLY | os.O_CREAT | (0 if self.mode.endswith("hole") else os.O_APPEND), 0o644)

        lines = [] if self.races or os.fstat(self.fd).st_size else list(BANNER)
        lines += [f"{self.mode} {len(self.lines) + n}".encode().ljust(63) for n in range(count)]
        os.write(self.fd, b"".join(line + b"\n" for line in lines))
        self.lines += lines

    def may_rotate(self):
        """logrotate refuses a date that it has used."""
        return self.rotations < KEPT and (self.mode != "dateext" or logrotates_time() > self.rotated_at)

    def lines_on_disk(self):
        lines = set()
        for path in glob.glob(self.path + "*"):
            with (gzip.open if path.endswith(".gz") else open)(path, "rb") as file:
                lines.update(file.read().splitlines())
        return lines


def compress(host, name):
    """As gzip does it."""
    with open(host.path(name), "rb") as source:
        host.write(name + ".gz", gzip.compress(source.read()), "wb")
    shutil.copystat(host.path(name), host.path(name + ".gz"))
    os.remove(host.path(name))


def rotate(logs):
    logs = [log for log in logs if log.may_rotate()]
    with contextlib.ExitStack() as paused:
        for log in logs:
            if log.mode.startswith("copytruncate") and not log.races:
                paused.enter_context(locked(log.lock))
        if logs:
            run([LOGROTATE, "--force", "--state", "/dev/null", *(log.config for log in logs)], seconds=120)

    for log in logs:
        log.rotations, log.rotated_at = log.rotations + 1, logrotates_time()


class Writers:
    """Writes to the logs all the time, on a thread. If that fails, so does the test."""

    def __init__(self, logs, pause):
        self.logs, self.pause = logs, pause
        self.ended = threading.Event()
        self.writing = None

    def run(self):
        while not self.ended.wait(self.pause):
            for log in self.logs:
                log.write(2)

    def __enter__(self):
        self.writing = concurrent.futures.ThreadPoolExecutor(1).submit(self.run)
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.writing.result()
