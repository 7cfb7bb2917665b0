"""What a test that has run out of time leaves behind for its reader: the stacks of its threads, and its children's logs."""

import contextlib
import glob
import os
import resource
import shutil
import signal
import stat
import subprocess
import time

LOG_LINES, LOG_BYTES = 25, 1 << 16  # shown of each log
STACK_LINES = 150  # shown of each process
MOST_PROCESSES = 24
DUMP_SECONDS = 1  # for Python and the JVM to write their stacks


def read_proc(path):
    """Empty if the process has ended."""
    try:
        with open(f"/proc/{path}", encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError:
        return ""


def descendants(pid):
    """Parents come before their children."""
    lists = glob.glob(f"{pid}/task/*/children", root_dir="/proc")
    children = [int(child) for path in lists for child in read_proc(path).split()]
    return [each for child in children for each in (child, *descendants(child))]


def title(pid):
    command = read_proc(f"{pid}/cmdline").replace("\0", " ").strip()
    return f"process {pid}: {command if len(command) < 200 else command[:100] + ' … ' + command[-100:]}"


def log_paths(pids, apart_from=None):
    """{path in /proc: title} of the files that these processes print into, each file once.
    apart_from: a descriptor whose file is shown anyway."""
    known = {os.fstat(apart_from)[:3]} if apart_from is not None else set()
    paths = {}
    for pid in pids:
        for path in (f"/proc/{pid}/fd/1", f"/proc/{pid}/fd/2"):
            with contextlib.suppress(OSError):
                about = os.stat(path)
                if stat.S_ISREG(about.st_mode) and about[:3] not in known:
                    known.add(about[:3])
                    paths[path] = title(pid)
    return paths


@contextlib.contextmanager
def open_logs(pids, apart_from):
    """Gives a function that returns the ends of the processes' logs, even after the processes have ended."""
    with contextlib.ExitStack() as stack:
        files = []
        for path, name in log_paths(pids, apart_from).items():
            with contextlib.suppress(OSError):
                files.append((name, stack.enter_context(open(path, "rb"))))
        yield lambda lines=LOG_LINES: "".join(f"--- log of {name}\n{last_lines(file, lines)}" for name, file in files)


def last_lines(file, count):
    file.seek(max(0, os.fstat(file.fileno()).st_size - LOG_BYTES))
    return "".join(line[:400] + "\n" for line in file.read(LOG_BYTES).decode(errors="replace").splitlines()[-count:])


def logs_of_children():
    """For a test that gives up waiting. It only reads, so the test may also continue."""
    with open_logs(descendants(os.getpid())[:MOST_PROCESSES], apart_from=1) as logs:
        return logs()


def native_stacks(pid):
    """By gdb. Where that may not attach, only the kernel functions in which the threads wait."""
    if shutil.which("gdb"):
        command = ["gdb", "-nx", "-batch", "-iex", "set debuginfod enabled off", "-p", str(pid), "-ex", "thread apply all bt 16"]
        with contextlib.suppress(subprocess.TimeoutExpired):
            printed = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=30, check=False).stdout
            if lines := [line for line in printed.decode(errors="replace").splitlines() if line.startswith(("Thread ", "#"))]:
                return "".join(line[:200] + "\n" for line in lines[:STACK_LINES])

    threads = sorted(glob.glob(f"{pid}/task/*", root_dir="/proc"))[:STACK_LINES]
    return "".join(f"thread {read_proc(f'{t}/comm').strip()} waits in {read_proc(f'{t}/wchan')}\n" for t in threads)


def language_of(pid):
    try:
        program = os.path.basename(os.readlink(f"/proc/{pid}/exe"))
    except OSError:
        return None
    return next((name for name in ("python", "java") if program.startswith(name)), "native")


def examine_hung_test(pid, output):
    """Returns the stacks and logs of a test and its children. The test does not survive this.

    Python prints its own stacks when it gets SIGABRT with PYTHONFAULTHANDLER set, and the JVM when it gets SIGQUIT. So theirs
    appear in their logs, or in the file `output` (a descriptor) with the rest of the test's output."""
    pids = [pid, *descendants(pid)][:MOST_PROCESSES]
    languages = {each: language_of(each) for each in pids}
    with open_logs(pids, output) as logs:
        stacks = "".join(f"--- stacks of {title(each)}\n{native_stacks(each)}" for each in pids if languages[each] == "native")
        logs_before = logs()

        # All stand still first, so that none reacts to another's end. Children end with their parents, so they dump first.
        dumping = [each for each in pids if languages[each] in ("python", "java")]
        for each in dumping:
            with contextlib.suppress(OSError):
                resource.prlimit(each, resource.RLIMIT_CORE, (0, 0))
                os.kill(each, signal.SIGSTOP)
        for each in reversed(dumping):
            with contextlib.suppress(OSError):
                os.kill(each, signal.SIGABRT if languages[each] == "python" else signal.SIGQUIT)
                os.kill(each, signal.SIGCONT)
                time.sleep(DUMP_SECONDS)

        has_dumps_in_logs = len(dumping) > 1
        return stacks + logs_before + (f"--- after asking for stacks\n{logs(STACK_LINES)}" if has_dumps_in_logs else "")
