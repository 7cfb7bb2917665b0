"""The borders between the folders of src/: which folder may include which. Before you allow more, consider moving what is needed
to a lower folder."""
import os
import re

from .tree import Problem, check

# From the bottom up. A folder may include itself and everything on a lower level.
LEVELS = [
    ["base"],
    ["io", "wire", "config", "metrics"],
    ["record", "formats"],
    ["registry", "storage", "metadata", "raft", "security", "quota"],
    ["client", "tiered", "kraft", "controller", "validation"],
    ["replica", "admin"],
    ["coord", "group", "share", "txn"],
    ["server/telemetry"],
    ["server/network"],
    ["server/control"],
    ["server/partitions"],
    ["server/coordinators"],
    ["server/shares", "server/validation"],
    ["server/history"],
    ["server"],
    ["sim"],
    ["http", "web", "cli"],
    ["main"],
]
LEVEL = {folder: n for n, level in enumerate(LEVELS) for folder in level}

# On the same level, only these are allowed, each with its reason.
SIDEWAYS = {
    ("kraft", "controller"): "the node feeds the pure controller with events and replays its records",
    ("security", "metadata"): "the authorizer follows the rules of an image",
    ("metrics", "wire"): "labels are strings as messages have them",
    ("coord", "group"): "the runtime drives the pure cores",
    ("coord", "share"): "the runtime drives the pure cores",
    ("coord", "txn"): "the runtime drives the pure cores",
}

# These may include less than their level allows: pure protocol (no I/O, no clock; group/ counts what it does), and code that must see a
# broker only as a client does.
PURE = {"base", "wire", "metadata", "record", "config"}
CLIENT_SIDE = {"base", "io", "wire", "record", "config", "client", "admin", "formats", "registry"}
NARROW = {"formats": {"base", "wire"}, "registry": PURE | {"formats", "io"},
          "validation": PURE | {"formats", "registry", "io"},
          "raft": PURE, "controller": PURE, "group": PURE | {"metrics"}, "share": PURE, "txn": PURE,
          "admin": CLIENT_SIDE | {"security"}, "web": CLIENT_SIDE, "cli": CLIENT_SIDE | {"security"}, "main": {"base", "cli"}}

# What all folders of server/ may see: who the node is, with a pointer to each part, and what they tell those above them.
SEEN_FROM_BELOW = {"node/server/node.h", "node/server/above.h"}

# Files that may reach further than their folder.
WIDER = {
    "src/cli/run/server.c": {"server", "http"},       # starts the server
    "src/cli/run/test_server.c": {"server", "kraft", "metadata"},  # starts servers for tests
    "src/cli/run/web.c": {"web"},                     # opens the door
    "src/services/host/exchange.c": {"http"},               # the HTTP server's library
    "src/services/host/door.c": {"http"},                   # its listeners
    "src/services/host/https.c": {"security"},              # speaks TLS as the listeners of a node
    "src/services/host/users.c": {"security"},              # lets all logins share the revocation lists
    "src/services/alerts/pulse.c": {"security"},       # reads the brokers' certificates
    "src/services/alerts/options.c": {"security"},     # opens trust stores
    "src/services/alerts/receiver.c": {"security"},    # posts with its HTTP client
    "src/services/rest/v2/doors.c": {"security"},           # opens trust stores for other doors
    "src/services/rest/v2/forward.c": {"security"},         # asks them with the HTTP client
    "src/cli/manage/alert.c": {"web"},                   # judges by the door's rules
    "src/cli/run/sim.c": {"sim"},                     # runs the simulator
    "src/cli/disk/log.c": {"storage", "metadata"},     # reads segments and the metadata log
    "src/cli/manage/feature.c": {"metadata"},            # knows the levels of features of this release
    "src/cli/kafka_tools/features.c": {"metadata"},
    "src/cli/disk/storage.c": {"storage", "metadata", "kraft"},  # formats a data directory
}

# Headers that the build makes, and the folder that they belong to.
GENERATED = [(r"api/\w+\.h", "wire"), (r"records/\w+\.h", "wire"), (r"kerr_list\.h", "base"), (r"config_\w+\.h", "config"),
             (r"metric_\w+\.h", "metrics"), (r"console_files\.h", "web")]

# Only io/ talks to the operating system, so that everything above it runs in the simulator. cli/ and main.c may see the terminal.
SYSTEM_HEADERS = re.compile(r"pthread\.h|threads\.h|ucontext\.h|sys/\w+\.h|"
                            r"unistd\.h|fcntl\.h|dirent\.h|netdb\.h|netinet/\w+\.h|poll\.h|time\.h|signal\.h")
HARMLESS_SYSTEM_HEADERS = {"sys/uio.h", "sys/types.h"}  # struct iovec, ssize_t
TERMINAL = {"io", "cli", "main"}

# Kafka's error codes are made by server/ and by the protocol's cores; what lies below returns enum oerr.
NO_KERR = {"io", "record", "storage", "metrics"}


def folder_of(path):
    """src/node/storage/log.c → storage; src/main.c → main; src/node/server/network/net.c → server/network; src/node/server/handlers/produce.c → server"""
    parts = path.split("/")
    inner = "/".join(parts[1:3])
    if len(parts) > 3 and inner in LEVEL:
        return inner
    return parts[1] if len(parts) > 2 else parts[1].split(".")[0]


def owner(tree, name):
    """The folder that an included name belongs to; None: there is no such file."""
    if "src/" + name in tree.files:
        return folder_of("src/" + name)
    for pattern, folder in GENERATED:
        if re.fullmatch(pattern, name):
            return folder
    return None


def judge(path, folder, other):
    """Why this include is not allowed, or None."""
    wider = set()
    for prefix, folders in WIDER.items():
        if path in (prefix, prefix[:-1] + "h") or path.startswith(prefix[:-2] + "_"):
            wider |= folders
    if other == folder or any(other == w or LEVEL[other] < LEVEL[w] for w in wider):
        return None
    if folder in NARROW and other not in NARROW[folder]:
        return f"{folder}/ may include {', '.join(sorted(NARROW[folder]))} only"
    if LEVEL[other] > LEVEL[folder]:
        return f"{folder}/ lies below {other}/ and may not include it"
    if LEVEL[other] == LEVEL[folder] and (folder, other) not in SIDEWAYS:
        return f"{folder}/ and {other}/ are on one level; an include between them needs a reason in SIDEWAYS"
    return None


@check("borders", "includes go only down the table of folders; only io/ sees the operating system")
def borders(tree):
    for path in tree.c_files("src/"):
        folder = folder_of(path)
        if folder not in LEVEL:
            yield Problem(path, 0, f"folder {folder}/ is not in the table of tools/linting/borders.py")
            continue
        for line, name, quoted in tree.includes(path):
            if not quoted:
                if SYSTEM_HEADERS.fullmatch(name) and name not in HARMLESS_SYSTEM_HEADERS and folder not in TERMINAL \
                        and not tree.excepted("borders", f"{path}:{name}"):
                    yield Problem(path, line, f"<{name}>: only io/ calls the operating system")
                continue
            other = owner(tree, name)
            if other is None:
                yield Problem(path, line, f'"{name}" is neither in src/ nor a header that the build makes')
                continue
            if name in SEEN_FROM_BELOW and folder.startswith("server/"):
                continue
            why = judge(path, folder, other) if other in LEVEL else f"folder {other}/ is not in the table"
            if not why and name == "kafka/wire/kerr.h" and folder in NO_KERR:
                why = f"{folder}/ returns enum oerr; Kafka's error codes are made above it"
            if not why and path.startswith("src/node/server/handlers/") and re.match(r"server/handlers/\w+\.h", name) \
                    and not name.endswith(("/" + os.path.basename(path)[:-1] + "h", "/handlers.h")):
                why = "a handler includes no other handler"
            if why and not tree.excepted("borders", f"{path}:{name}"):
                yield Problem(path, line, f'"{name}": {why}')


@check("cycles", "no header includes itself by way of others")
def cycles(tree):
    graph = {p: [f"src/{name}" for _, name, quoted in tree.includes(p) if quoted and f"src/{name}" in tree.files]
             for p in tree.named(".h", under="src/")}
    done, path = set(), []

    def visit(header):
        if header in path:
            yield Problem(header, 0, "includes itself: " + " → ".join([*path[path.index(header):], header]))
            return
        if header in done:
            return
        path.append(header)
        for other in graph.get(header, []):
            yield from visit(other)
        path.pop()
        done.add(header)

    for header in graph:
        yield from visit(header)
