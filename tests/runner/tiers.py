"""Which tests are quick, and what each test costs.

`make test` runs the quick ones. CI adds those of tests/lists/required, and a share of the other slow ones (share.py). The cases of
a program named *_slow_cases.py are always slow.

The quick tier keeps its length as tests are added, because it has a budget (check_budget)."""

from runner import times

QUICK_BUDGET = 780  # seconds of processor time, by tests/times; two cores have 1,200 in ten minutes
QUICK_CPU, QUICK_WALL = 3.3, 40  # seconds; a test that takes more is slow
QUICK_FIXTURES = {"broker", "python", "librdkafka"}  # the others start a JVM, or build a client in another language
JVM_FIXTURES = {"reference", "java"}  # their processor time is not in tests/times
WAITING_WALL, WAITING_RATIO = 2, 6  # a test mostly waits if it takes this many seconds, and this many times its processor time
JOBS_PER_PROCESSOR, WAITING_PER_PROCESSOR = 4, 8  # the most tests at a time, and how many more that mostly wait

ALWAYS_QUICK = ("sim/nodes", "sim/nodes-clusters", "nodes/planted/texts", "nodes/planted/seeds", "cluster/checker")
ALWAYS_QUICK += tuple(f"crash/crash-{fault}" for fault in ("clean-cut", "clean-kill", "eio", "nospc", "short", "unplug"))
ALWAYS_SLOW = ("apps", "cluster", "collect/slow", "connect/faults", "kafka", "nodes", "packages", "postgres18", "sanitizers", "sweeps")
ALWAYS_SLOW += ("copies/people/a-preview-asks-the-source", "copies/people/routes-need-rights-and-keep-secrets")
ALWAYS_SLOW += tuple(f"connect/{name}" for name in (
    "http/a-server-that-is-away", "objects/s3-that-is-away", "objects/kills-around-the-upload", "objects/kills-under-load", "objects/seaweedfs",
    "people/alerts-for-a-slot", "postgres_copy", "postgres_sink/database-changes-or-is-away",
))  # fmt: skip
ALWAYS_SLOW += ("connect/file/kills-lose-and-cut-nothing",)
ALWAYS_SLOW += ("connect/registry/from-postgresql-to-postgresql",)
ALWAYS_SLOW += ("copies/remote_read_s3",)
ALWAYS_SLOW += ("server/repair/a-marker-that-nothing-can-prove-gets-a-warning", "server/token/claims-that-are-not-verified")
ALWAYS_SLOW += tuple(f"server/{name}" for name in ("damaged_files", "election", "followers", "full_disk", "hung_disk", "loops", "voter"))
ALWAYS_SLOW += ("sql/engine/declarations-are-those-of-the-header", "runner/results/a-hung-test-shows-stacks-and-logs")

TIMES = times.read(times.RECORDED)


def is_quick(test):
    """A new test is quick until its times are recorded. So is the failure of a program that cannot list its cases."""
    if test.is_among(ALWAYS_QUICK) or test.command[-1] == "--list":
        return True
    if "_slow/" in test.name or test.is_among(ALWAYS_SLOW) or not QUICK_FIXTURES.issuperset(test.needs):
        return False
    took = TIMES.get(test.name)
    return not took or (took.cpu <= QUICK_CPU and took.wall <= (QUICK_CPU if test.alone else QUICK_WALL))


def expected_seconds(test):
    took = TIMES.get(test.name)
    return took.wall if took else test.seconds / 4  # a guess from its limit


def mostly_waits(test):
    took = TIMES.get(test.name)
    return bool(took) and took.wall >= max(WAITING_WALL, WAITING_RATIO * took.cpu) and JVM_FIXTURES.isdisjoint(test.needs)


def cost(test, cores=2):
    """The seconds of processor time that it takes from a run."""
    if test.alone:
        return cores * expected_seconds(test)
    took = TIMES.get(test.name)
    if not took:
        return test.seconds / 6  # a guess from its limit
    if JVM_FIXTURES.intersection(test.needs):
        return max(took.cpu, took.wall / 2, 0.1)
    return max(took.cpu, took.wall / (WAITING_PER_PROCESSOR if mostly_waits(test) else JOBS_PER_PROCESSOR), 0.1)


def check_budget(quick):
    """What is wrong with the size of the quick tier, or None."""
    cpu = sum(TIMES[t.name].cpu for t in quick if t.name in TIMES)
    unknown = [t.name for t in quick if t.name not in TIMES]
    if cpu > QUICK_BUDGET:
        return f"the quick tests take {cpu:.0f} s of a processor, more than {QUICK_BUDGET}: make some faster, or lower QUICK_CPU"
    if len(unknown) > len(quick) / 20:
        return f"tests/times lacks {len(unknown)} tests, such as {unknown[0]}: record them with `tests/run --save-times`"
    return None


def longest_first(tests):
    """So that no long test begins when the others have ended."""
    return sorted(tests, key=expected_seconds, reverse=True)
