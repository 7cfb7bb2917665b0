"""A node and its services under a memory limit at which the kernel kills all of them together, as it does under Kubernetes."""
import struct
from pathlib import Path

from guest import SHARED, Guest
from lib import pgwire
from lib.case import check, equal

GROUP = "/sys/fs/cgroup/system.slice/ottla.service"
LIMITS = "[Service]\nMemoryMax=512M\nMemorySwapMax=0\nOOMPolicy=kill\n"
LISTENERS = "ottla.web.listeners=HTTP://127.0.0.1:8080\nottla.sql.listeners=PLAINTEXT://127.0.0.1:5432\n"
CONNECTIONS, ROWS = 4, 160  # of 500 KiB. Together they stay within SQL's own budget, which is 384 MiB here


def write_session(path: Path) -> None:
    """What a client sends to leave rows waiting for their commit."""
    startup = struct.pack(">I", pgwire.PROTOCOL) + b"user\0ottla\0database\0ottla\0\0"
    queries = [pgwire.message("Q", pgwire.text(sql)) for sql in ("begin", "copy rows (_value) from stdin")]
    row = pgwire.message("d", b"x" * (500 << 10) + b"\n")
    path.write_bytes(struct.pack(">I", len(startup) + 4) + startup + b"".join(queries) + row * ROWS)


def start_limited(guest: Guest) -> None:
    guest.do(f"mkdir /etc/systemd/system/ottla.service.d; printf '{LIMITS}' > /etc/systemd/system/ottla.service.d/limits.conf")
    guest.do(f"dpkg -i {SHARED}/old.deb; printf '{LISTENERS}' >> /etc/ottla/server.properties; systemctl restart ottla")
    guest.wait_until("curl -fsS http://127.0.0.1:8080/subjects")
    equal(guest.do(f"cat {GROUP}/memory.oom.group"), "1\n", "whether the kernel kills the whole group")


def take_memory(guest: Guest, name: str, mebibytes: int) -> None:
    """As the node or a neighbour would: the group is charged for a file in memory."""
    guest.attempt(f"bash -c 'echo $$ > {GROUP}/cgroup.procs; exec head -c {mebibytes}M /dev/zero > /run/ballast/{name}'")


def kills_of_kernel(guest: Guest) -> int:
    return int(guest.do("awk '$1 == \"oom_kill\" { print $2 }' /proc/vmstat"))


def check_that_one_process_is_killed(guest: Guest) -> None:
    """SHARED has the package as old.deb, and write_session's file as `session`. Leaves the service stopped."""
    start_limited(guest)
    guest.do("ottla topic create rows -b localhost:9092; mkdir /run/ballast; mount -t tmpfs ballast /run/ballast")
    node_and_web = guest.do(f"cat {GROUP}/cgroup.procs").split()
    take_memory(guest, "first", 220)

    # Each connection stays open until all have sent their rows. One that is killed cannot send the rest.
    guest.do(f"""for fd in $(seq 10 {9 + CONNECTIONS}); do eval "exec $fd<> /dev/tcp/127.0.0.1/5432"; cat {SHARED}/session >&$fd & done
                 wait""")
    equal(kills_of_kernel(guest), 0, "processes that the kernel has killed")
    guest.wait_until("journalctl -u ottla | grep 'killing the process [0-9]* (ottla-sql)'")
    left = guest.do(f"curl -fsS http://127.0.0.1:8080/subjects > /dev/null; cat {GROUP}/cgroup.procs").split()
    check(set(node_and_web) <= set(left), f"of the processes {node_and_web}, the group has only {left}")

    take_memory(guest, "second", 300)
    check(kills_of_kernel(guest), "the kernel does not enforce the limit")
    guest.do("umount /run/ballast; systemctl stop ottla")
