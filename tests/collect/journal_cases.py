"""`ottla collect --journal-dir`, on journals that systemd-journal-remote writes into the case's own folder."""

import glob
import json
import os
import struct

from lib.case import Skip, case, check, equal, main, run
from lib.collect import Host

WRITER = next(iter(glob.glob("/usr/lib/systemd/systemd-journal-remote") + glob.glob("/lib/systemd/systemd-journal-remote")), None)
NOON_US = 1710072000 * 10**6  # 2024-03-10


class Journal:
    """Each entry is a microsecond after the one before."""

    def __init__(self, host, boot="b" * 32, began_us=NOON_US):
        if not WRITER:
            raise Skip("systemd-journal-remote is not installed")
        self.folder, self.boot, self.began_us, self.entries = host.logs, boot, began_us, 0

    def export(self, fields):
        self.entries += 1
        text = f"__REALTIME_TIMESTAMP={self.began_us + self.entries}\n__MONOTONIC_TIMESTAMP={self.entries}\n_BOOT_ID={self.boot}\n".encode()
        for name, value in fields:
            data = value if isinstance(value, bytes) else value.encode()
            text += name.encode() + b"\n" + struct.pack("<Q", len(data)) + data + b"\n"
        return text + b"\n"

    def write(self, *entries, name="system"):
        """An entry is its message, or a list of its fields."""
        text = b"".join(self.export([("MESSAGE", entry)] if isinstance(entry, str) else entry) for entry in entries)
        run([WRITER, "--split-mode=none", "--output", os.path.join(self.folder, f"{name}.journal"), "-"], stdin=text)

    def rotate(self, last, first):
        """The writer begins a new file when the table of fields' names is full."""
        before = len(self.archived())
        self.write([("MESSAGE", last), *((f"F{n}", "1") for n in range(300))], first)
        equal(len(self.archived()), before + 1, "the archived files")

    def archived(self):
        return sorted(glob.glob(os.path.join(self.folder, "*@*.journal")))


def expect(host, wanted):
    host.wait(lambda: host.reader.read() and len(host.reader.records) >= len(wanted), f"{len(wanted)} records")
    equal([json.loads(record.value)["message"] for record in host.reader.records], wanted, "the messages")


@case(seconds=180, needs=())
def entries_become_json():
    with Host(settings={"message.max.bytes": 4 << 20}) as host:
        journal = Journal(host)
        journal.write(
            [("MESSAGE", "two\nlines"), ("PRIORITY", "3"), ("SYSLOG_FACILITY", "10"), ("SYSLOG_IDENTIFIER", "sshd"), ("_COMM", "sshd-session"),
             ("_PID", "7"), ("_HOSTNAME", "web1"), ("_SYSTEMD_UNIT", "ssh.service"), ("MESSAGE_ID", "ab"), ("TAG", "a"), ("TAG", "b"),
             ("_SOURCE_REALTIME_TIMESTAMP", str(NOON_US - 1000))],
            [("MESSAGE", b"caf\xe9"), ("PRIORITY", "9"), ("_COMM", "app")],
            [("MESSAGE", "m" * 100_000), ("COREDUMP", "c" * 2_000_000)],
        )  # fmt: skip
        host.once("--journal-dir", journal.folder)

        full, odd, large = (json.loads(record.value) for record in host.records())
        full["data"]["TAG"].sort()
        equal(full, {"timestamp": "2024-03-10T11:59:59.999Z", "hostname": "web1", "appname": "sshd", "procid": "7", "msgid": "ab",
                     "facility": "authpriv", "severity": "err", "message": "two\nlines", "unit": "ssh.service",
                     "data": {"_BOOT_ID": journal.boot, "_COMM": "sshd-session", "TAG": ["a", "b"]}}, "an entry")  # fmt: skip
        equal(odd, {"timestamp": "2024-03-10T12:00:00.000002Z", "hostname": None, "appname": "app", "facility": "user", "severity": "info",
                    "message": "caf\ufffd", "data": {"_BOOT_ID": journal.boot, "MESSAGE": list(b"caf\xe9"), "PRIORITY": "9"}},
              "an odd one")  # fmt: skip
        equal((large["message"], len(large["data"]["COREDUMP"]), large["truncated"]), ("m" * 100_000, 2**20 - 9, True), "a large one")


@case(seconds=180, needs=())
def each_entry_once_through_rotations_and_kills():
    with Host() as host:
        journal = Journal(host)
        check("No such file" in host.once("--journal-dir", host.path("missing"), status=1), "a folder that is missing")
        check("has no entries" in host.once("--journal-dir", journal.folder, status=1), "an empty folder")

        host.start("--journal-dir", journal.folder)
        host.wait_until_said("has no entries")
        journal.write("1", "2")
        expect(host, ["1", "2"])
        journal.rotate("3", "4")
        journal.write("5", name="user-1000")
        journal.write("6")
        sent = list("123456")
        expect(host, sent)

        os.remove(journal.archived()[0])
        host.wait(lambda: not any("deleted" in path for path in host.open_files()), "the deleted file to be closed")
        for _ in range(3):
            more = [str(n) for n in range(len(sent) + 1, len(sent) + 2001)]
            journal.write(*more)
            host.kill()
            journal.rotate("last", "first")
            sent += [*more, "last", "first"]
            host.start("--journal-dir", journal.folder)
        expect(host, sent)
        host.stop()
        equal(host.status()["logs"][0]["lost"], 0, "the entries that it has missed")


@case(seconds=180, needs=())
def the_cursor_s_entry_is_gone():
    """rsyslog skipped the entry after it, and a cursor from the future made readers wait for ever."""
    with Host() as host:
        journal, sent = Journal(host), []

        def collect(*new):
            said = host.once("--journal-dir", journal.folder)
            sent.extend(new)
            expect(host, sent)
            return said

        journal.write("1")
        collect("1")
        collect()

        # It was deleted together with two that were not read.
        journal.write("2")
        journal.rotate("3", "4")
        os.remove(journal.archived()[0])
        check("2 entries" in collect("4"), "the loss is told")

        # Its file was deleted, and older entries remain.
        journal.write("5", name="user-1000")
        collect("5")
        os.remove(host.path("user-1000.journal"))
        collect()
        journal.write("6")
        collect("6")

        # A journal in memory, after a boot with a clock that is behind.
        os.remove(host.path("system.journal"))
        journal = Journal(host, boot="c" * 32, began_us=NOON_US - 10**12)
        journal.write("7", "8")
        collect("7", "8")

        # The same entries in another file, as when journald moves them from /run to /var.
        os.remove(host.path("system.journal"))
        journal.entries = 0
        journal.write("7", "8", "9")
        collect("9")


if __name__ == "__main__":
    main()
