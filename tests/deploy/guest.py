"""A Debian machine under QEMU, with systemd, Docker, Compose, containerd and the CNI plug-ins, and without a network card.

Its root is built once, which needs root and Debian's archive, and is kept in the cache. A guest writes only to a throwaway
overlay. Files go in on a second disk. The first serial line is the console, and the second one carries commands and their
results, so every check runs on the host: a guest that hangs or dies fails the test."""
import base64
import contextlib
import hashlib
import os
import platform
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from lib import bound, conda
from lib.case import ROOT, Failure, Skip, check, run, wait_for

TIMEOUT = 1800  # seconds; without KVM everything takes about twenty times as long
SHARED = "/mnt"  # where the guest has the files that it was given

# These halve the cost of emulation. With ERMS memory is copied byte by byte, and with random addresses each process is translated anew.
PROCESSOR = "max,la57=off,erms=off,smap=off,pku=off,pks=off"
KERNEL_SPEED = "mitigations=off norandmaps init_on_alloc=0 audit=0"

# Reads a script in base64 from each line, and answers with a line that has its exit status and its output in base64.
AGENT = """#!/bin/bash
exec <> /dev/ttyS1 >&0
stty raw -echo
echo 0
while read -r script; do
    base64 -d <<< "$script" > /run/script
    bash -eo pipefail /run/script < /dev/null > /run/output 2>&1
    echo "$? $(base64 -w0 /run/output)"
done
"""
AGENT_UNIT = "[Service]\nExecStart=/bin/bash /usr/local/bin/agent\nEnvironment=HOME=/root DEBIAN_FRONTEND=noninteractive\n"

# Makes the folder $1. The kernel for clouds has ext4 and NVMe built in, so it boots without an initrd.
RECIPE = f"""
mkdir -p "$1"
cd "$1"
INITRD=No unshare --mount mmdebstrap --quiet --mode=root --variant=apt \\
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/locale/*' --dpkgopt=force-unsafe-io \\
    --include=linux-image-cloud-amd64,tiny-initramfs,systemd-sysv,dbus,docker.io,docker-cli,docker-compose \\
    --include=containernetworking-plugins,adduser,tzdata,libpq5,kcat,curl,iproute2 trixie root
printf %s '{AGENT}' > root/usr/local/bin/agent
printf %s '{AGENT_UNIT}' > root/etc/systemd/system/agent.service
ln -s ../agent.service root/etc/systemd/system/multi-user.target.wants/
ln -s /dev/null root/etc/systemd/system/getty.target
rm root/etc/systemd/system/timers.target.wants/* root/etc/systemd/system/multi-user.target.wants/{{docker,containerd}}.service
echo guest > root/etc/hostname
printf '127.0.0.1 localhost guest\\n::1 localhost\\n' > root/etc/hosts
: > root/etc/resolv.conf
mv root/boot/vmlinuz-* kernel
mkfs.ext4 -q -E lazy_itable_init=0 -d root disk 12G
rm -r root
"""


def built_root() -> Path:
    """The folder with the files `kernel` and `disk`."""
    if platform.machine() != "x86_64" or os.geteuid():
        raise Skip("the guest is built by root on x86_64")
    run([f"{ROOT}/tools/deps", "guest"], seconds=TIMEOUT)

    folder = Path(conda.CACHE, f"guest-{hashlib.sha256(RECIPE.encode()).hexdigest()[:12]}")
    conda.install_once(folder, ["bash", "-ec", RECIPE, "recipe", str(folder)], seconds=2 * TIMEOUT)
    return folder


class Guest:
    def __init__(self, line: socket.socket):
        self.line, self.answers = line, line.makefile("rb")
        line.settimeout(TIMEOUT)

    def read_answer(self, what: str) -> tuple[int, str]:
        try:
            answer = self.answers.readline()
        except TimeoutError:
            raise Failure(f"the guest has not answered in {TIMEOUT} s: {what}") from None
        check(answer.endswith(b"\n"), f"the guest has ended: {what}")

        status, _, output = answer.partition(b" ")
        return int(status), base64.b64decode(output).decode(errors="replace")

    def attempt(self, script: str) -> tuple[int, str]:
        """Runs a script as root, in a bash that stops at the first failure. Returns its exit status and all its output."""
        start = time.monotonic()
        self.line.sendall(base64.b64encode(script.encode()) + b"\n")
        status, output = self.read_answer(script)
        print(f"{time.monotonic() - start:5.1f} s, status {status}: {script[:150]}", file=sys.stderr)
        return status, output

    def do(self, script: str) -> str:
        status, output = self.attempt(script)
        check(status == 0, f"{script}: status {status}\n{output[-3000:]}")
        return output

    def wait_until(self, script: str) -> None:
        wait_for(lambda: self.attempt(script)[0] == 0, script, TIMEOUT, pause=2)


def has_kvm() -> bool:
    """Some virtual machines have the device although their processor cannot run guests."""
    return os.access("/dev/kvm", os.R_OK | os.W_OK) and bool({"vmx", "svm"} & set(Path("/proc/cpuinfo").read_text().split()))


def qemu_command(root: Path, folder: Path, commands: int) -> list[str]:
    """commands: the descriptor of a socket, for the second serial line."""
    command = ["qemu-system-x86_64", "-nodefaults", "-nic", "none", "-display", "none", "-no-reboot"]
    command += ["-cpu", PROCESSOR, "-m", "4G"]

    # With -icount the guest's clock counts instructions while it is busy, so a slow or loaded host causes no timeouts in there.
    command += ["-accel", "kvm", "-smp", "2"] if has_kvm() else ["-accel", "tcg", "-icount", "shift=0"]
    command += ["-kernel", f"{root}/kernel", "-append", f"root=/dev/nvme0n1 rootwait rw console=ttyS0 quiet panic=-1 {KERNEL_SPEED}"]
    command += ["-serial", f"file:{folder}/console", "-chardev", f"socket,id=commands,fd={commands}", "-serial", "chardev:commands"]

    # Two kinds of disk, because the kernel numbers disks of one kind in any order.
    command += ["-drive", f"id=root,file={root}/disk,if=none,format=raw,snapshot=on", "-device", "nvme,serial=root,drive=root"]
    command += ["-drive", f"file={folder}/disk,if=virtio,format=raw,readonly=on"]
    return command


@contextlib.contextmanager
def running_guest(files: dict[str, str], show_logs: str) -> Iterator[Guest]:
    """files: files and folders of the host, by their names in SHARED. show_logs: a script whose output is printed if the case fails."""
    root = built_root()
    ours, theirs = socket.socketpair()
    with tempfile.TemporaryDirectory(prefix="ottla-guest-") as name, ours:
        folder = Path(name)
        (folder / "shared").mkdir()
        for target, path in files.items():
            copy = shutil.copytree if os.path.isdir(path) else shutil.copy
            copy(path, folder / "shared" / target)
        run(["/sbin/mkfs.ext4", "-q", "-d", folder / "shared", folder / "disk", "2G"])

        with theirs:
            qemu = bound.popen(qemu_command(root, folder, theirs.fileno()), stdin=subprocess.DEVNULL, pass_fds=[theirs.fileno()])
        guest = Guest(ours)
        try:
            guest.read_answer("the boot")
            guest.do(f"modprobe -a virtio_pci virtio_blk; mount -o ro /dev/vda {SHARED}")
            yield guest
        except Exception:
            with contextlib.suppress(Failure, OSError):
                print(*(folder / "console").read_text(errors="replace").splitlines()[-25:], sep="\n", file=sys.stderr)
                print(guest.attempt(show_logs)[1], file=sys.stderr)
            raise
        finally:
            qemu.kill()
            qemu.wait()
