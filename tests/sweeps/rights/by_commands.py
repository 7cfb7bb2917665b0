"""The guest runs the commands that talk to a cluster. The list comes from `ottla --help`, and the arguments from each usage line."""

import re

from lib.broker import ottla_binary
from lib.case import run
from lib.dead_port import dead
from sweeps.rights.marks import WRITTEN

USAGE_ERROR = 2
SHARE = 4  # a case runs one in so many. Commands have no rights of their own, so the other ways find more
LEFT_OUT = ("web", "collect", "bench")  # they run until they are stopped; by_own_web.py and neighbours.py have the first two

# What the usage line alone does not tell. A word in capitals is replaced as in a usage line.
ARGUMENTS = {
    "topic alter": "TOPIC -c retention.ms=50000", "consume": "TOPIC -e", "find": "TOPIC --text e", "sql": "SELECT",
    "connector create": "guests connector.class=HttpSink topics=orders SINK", "connector update": "NAME SINK",
    "schema get": "SUBJECT", "group describe": "GROUP", "group reset": "GROUP --to earliest --all-topics --execute",
    "share reset": "GROUP --to latest --topic orders --execute", "share delete": "GROUP --topic orders",
    "txn abort": "TOPIC -p 0 --start-offset 0", "cluster maintenance": "start BROKER",
    "config describe": "broker 1 --all", "config set": "topic TOPIC retention.ms=50000", "config unset": "topic TOPIC cleanup.policy",
    "quota set": "--user team producer_byte_rate=1", "quota delete": "--user team",
    "acl why": "team read topic TOPIC", "acl grant": "accomplice admin *", "acl revoke": "team consumer orders",
    "acl add": "accomplice all topic *", "acl remove": "team read topic orders", "client-metrics set": "guests -m * --interval 1000",
    "feature upgrade": "share.version=2", "feature downgrade": "share.version=0", "reassign throttle": "1000",
    "reassign apply": "orders:0=1", "reassign verify": "orders:0=1", "reassign cancel": "orders:0", "cluster elect": "orders:0",
    "backup create": "--to URL", "backup restore": "--from URL --prefix restored-", "link create": "guests --from HOST:PORT",
    "link alter": "NAME --throttle 1", "link delete": "NAME --yes", "alert set": "RULE for=2m",
    "backup prune": "URL --keep 1 --report", "backup drill": "URL --report",
    "cluster compare": "--with BOOTSTRAP --with-config PROPERTIES",
}  # fmt: skip


def list_commands(words=()):
    """{command: its required arguments} of all that take a cluster's address."""
    text = run([ottla_binary(), *words, "--help"])
    usage = re.search(r"^usage: .*", text, re.MULTILINE)[0]
    if " COMMAND " in usage:
        names = [name for name in re.findall(r"^  ([a-z][a-z0-9-]*) ", text, re.MULTILINE) if words or name not in LEFT_OUT]
        return {command: arguments for name in names for command, arguments in list_commands((*words, name)).items()}

    required = re.sub(r"\[.*\]|\.\.\.", "", usage.partition("[OPTION]...")[2])
    return {" ".join(words): required.strip()} if "--bootstrap-server" in text else {}


def placeholders(judge, command, random):
    """Each names something that the guest may not change."""
    world, topic = judge.world, random.choice(judge.foreign("topic"))
    return {
        "TOPIC": topic,
        "GROUP": random.choice(judge.foreign("group")),
        "ID": "1" if command in ("why node", "why broker") else random.choice(judge.foreign("transactional-id") or ["none"]),
        "NAME": "standby" if command.startswith("link") else "to-http",
        "SUBJECT": f"{topic}-value",
        "SELECT": f'SELECT * FROM "{topic}"',
        "SINK": f"http.api.url=http://{dead().address}",
        "URL": str(world.folder / "guest-backup"),
        "HOST:PORT": dead().address,
        "BOOTSTRAP": world.guest.node.bootstrap,
        "PROPERTIES": str(world.guest.file),
        "USER": "team",
        "RULE": "NodeDown",
        "BROKER": "1",
        "NODE": "1",
    }


def come_in(judge, random, commands):
    world = judge.world
    for command in random.sample(sorted(commands), len(commands) // SHARE):
        values = placeholders(judge, command, random)
        words = [*command.split(), *(values.get(word, word) for word in ARGUMENTS.get(command, commands[command]).split())]
        if command.startswith("connector") or command in ("alert test", "alert history"):
            words += ["--web", f"http://127.0.0.1:{world.web_port}"]

        status, said = world.guest.command(*words, stdin=f'"{WRITTEN}"', seconds=3)
        judge.check_answer(f"ottla {' '.join(words)}", said)
        if status == USAGE_ERROR:
            judge.find("the sweep does not cover something", f"ottla {command}", f"by_commands.py gives it wrong arguments: {said[:300]}")

    for path in (world.folder / "guest-backup").rglob("*"):
        if path.is_file():
            judge.check_answer(f"its backup, in {path.name}", path.read_bytes())
