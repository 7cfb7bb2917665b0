"""Logs with a writer each, which the real logrotate rotates in one of its modes."""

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
        self.lock_fd = os.open(self.lock, os.O_CREAT | os.O_RDWR)
        self.fd, self.lines, self.rotations, self.rotated_at = None, [], 0, 0

        directives = MODES[mode].split("; ") + [f"rotate {KEPT}", "missingok"]
        if not mode.startswith("copy"):
            directives += ["postrotate", f"flock {self.lock} touch {self.told}", "endscript"]
        with open(self.config, "w", encoding="utf-8") as config:
            config.write(f"{self.path} {{\n" + "".join(f"  {d}\n" for d in directives) + "}\n")
        os.chmod(self.config, 0o644)
        self.write(first)

    def write(self, count):
        """Lines have 64 bytes, so none lies across two pages, where a copy could end."""
        fcntl.flock(self.lock_fd, fcntl.LOCK_EX)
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
        fcntl.flock(self.lock_fd, fcntl.LOCK_UN)

    def may_rotate(self):
        """logrotate refuses a date that it has used."""
        return self.rotations < KEPT and (self.mode != "dateext" or int(time.time()) > self.rotated_at)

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
    paused = [os.open(log.lock, os.O_RDWR) for log in logs if log.mode.startswith("copytruncate") and not log.races]
    for fd in paused:
        fcntl.flock(fd, fcntl.LOCK_EX)
    if logs:
        run([LOGROTATE, "--force", "--state", "/dev/null", *(log.config for log in logs)], seconds=120)
    for fd in paused:
        os.close(fd)
    for log in logs:
        log.rotations, log.rotated_at = log.rotations + 1, int(time.time())


class Writers:
    """Writes to the logs all the time, on a thread."""

    def __init__(self, logs, pause):
        self.logs, self.pause = logs, pause
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self.run, daemon=True)

    def run(self):
        while not self.ended.wait(self.pause):
            for log in self.logs:
                log.write(2)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.thread.join()
