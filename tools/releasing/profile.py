"""Profile-guided optimization of the code that every Produce and Fetch runs through.

A small request mostly waits for the processor's caches. With a profile, the compiler keeps the usual path together and moves the rest
aside. So these files are compiled with counters, a cluster of such nodes serves a load for a few seconds, and the files are compiled again.
They keep all flags of the build, and functions that the load did not reach are optimized as usual."""
import concurrent.futures
import json
import os
import re
import shlex
import shutil
import subprocess

from .tools import ROOT, Tools, command, fail, pack

# Not the checks of single records: the load has too few kinds of them.
REQUEST_PATH = re.compile(r"""/(
    src/base/(arena|hashmap|heap|io/\w+|io/net/socket|io/fs/file)
  | src/kafka/(wire/\w+|record/batch)
  | gen/api/(produce|fetch)
  | src/node/server/(network/\w+|handlers/(handlers|produce|fetch)|partitions/(commit_wait|lookup|fetch/\w+))
  | src/node/replica/\w+
  | src/node/storage/(\w+|producers/\w+|checksums/\w+|repair/(damage|verified|verify))
)\.c$""", re.VERBOSE)

COUNT = ["-fprofile-generate", "-fprofile-update=prefer-atomic"]
USE = ["-fprofile-use", "-fprofile-partial-training", "-fprofile-correction", "-Wno-error"]  # other inlining brings other warnings

# Arguments of `ottla bench`. Each runs on one node, and on three with three replicas.
LOADS = (
    "e2e --rate 5000 --count 10000",
    "e2e --rate 5000 --count 5000 --partitions 30 -X enable.idempotence=true",
    "produce --count 20000 --linger-ms 0 -X batch.num.messages=1 -X enable.idempotence=true",
    "produce --count 5000 --acks 1 --linger-ms 0 --compression lz4 -X batch.num.messages=4",
    "consume --count 10000 --size 1k --partitions 8 -X max.partition.fetch.bytes=16384",
)
STOP_S = 120


def request_path_commands(build: str) -> list[list[str]]:
    with open(os.path.join(build, "compile_commands.json"), encoding="utf-8") as f:
        entries = [entry for entry in json.load(f) if entry["output"].startswith("libottla.") and REQUEST_PATH.search(f"/{entry['file']}")]

    # The build's precompiled header was made with other flags.
    source_of = {"prelude.h": os.path.join(ROOT, "src", "base", "prelude.h")}
    return [[source_of.get(word, word) for word in shlex.split(entry["command"]) if os.path.basename(word) != "ccache"] for entry in entries]


def compile_request_path(build: str, folder: str, flags: list[str]) -> list[str]:
    """Returns the objects. GCC keeps the profile of each beside it."""

    def compile_one(words: list[str]) -> str:
        path = os.path.join(folder, os.path.basename(words[words.index("-o") + 1]))
        words[words.index("-o") + 1], words[words.index("-MF") + 1] = path, f"{path}.d"
        command(*words, *flags, folder=build)
        return path

    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        return list(pool.map(compile_one, request_path_commands(build)))


def link_counting_program(tools: Tools, build: str, objects: list[str], program: str) -> None:
    """The objects come before the build's archive, so the linker takes nothing from there that they have."""
    glue = f"{program}_exit.obj"
    tools.run("gcc", "-c", "-fPIE", os.path.join(os.path.dirname(__file__), "profile_exit.c"), "-o", glue)

    words = shlex.split(command("ninja", "-C", build, "-t", "commands", "ottla").splitlines()[-1])
    at = words.index("-o")
    command(*words[:at], "-o", program, *COUNT, "-Wl,--wrap=_exit", glue, *objects, *words[at + 2 :], folder=build)


def serve_loads(program: str, client: str, nodes: int) -> None:
    """The nodes write their counts when they exit."""
    arguments = [program, "server", "--test", "--nodes", str(nodes), "--override", f"default.replication.factor={nodes}"]
    with open(f"{program}.log", "wb") as log, subprocess.Popen(arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log) as cluster:
        assert cluster.stdin and cluster.stdout
        line = cluster.stdout.readline() or fail(f"the nodes for the profile did not start; see {log.name}, or pass --without-profile")
        for load in LOADS:
            command(client, "bench", *load.split(), "-b", json.loads(line)["bootstrap"], OTTLA_CONFIG="")

        cluster.stdin.close()
        cluster.wait(STOP_S)


def record(tools: Tools, build: str, folder: str) -> None:
    program = os.path.join(folder, "ottla")
    link_counting_program(tools, build, compile_request_path(build, folder, COUNT), program)
    for nodes in 1, 3:
        serve_loads(program, os.path.join(build, "ottla"), nodes)


def optimize(tools: Tools, build: str, archive: str, recorded: str | None) -> list[str]:
    """Returns objects that replace some of the build's, and writes their profile to `archive`. recorded: such an archive, to be used
    instead of a new profile. The objects are kept until the build or this file changes."""
    if "__clang__" in command(request_path_commands(build)[0][0], "-dM", "-E", "-x", "c", "-"):
        return []  # its profiles need other tools

    command("ninja", "-C", build, "ottla")  # objects of two versions of the source must not meet
    folder = os.path.join(tools.folder, "profile")
    done, changed = os.path.join(folder, "done"), max(map(os.path.getmtime, (os.path.join(build, "ottla"), __file__)))
    if recorded or not os.path.exists(done) or os.path.getmtime(done) <= changed:
        shutil.rmtree(folder, ignore_errors=True)
        os.makedirs(folder)
        if recorded:
            command("tar", "-xf", recorded, "-C", folder)
        else:
            record(tools, build, folder)

        produce = next(path for path in compile_request_path(build, folder, USE) if path.endswith("_handlers_produce.c.o"))
        if ".text.hot" not in tools.run("readelf", "-SW", produce):
            fail(f"the profile in {folder} shows no Produce requests; --without-profile makes a release without one")
        tools.write(done, "")

    names = sorted(os.listdir(folder))
    pack(folder, [name for name in names if name.endswith(".gcda")], archive)
    return [os.path.join(folder, name) for name in names if name.endswith(".o")]
