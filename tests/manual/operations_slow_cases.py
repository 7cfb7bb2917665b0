"""The life of a cluster by the guides, each node on a host of its own. Where an example calls systemctl, the case stops or
starts the node itself."""

from lib.case import case, main, wait_for
from pages import block
from reader import TIMEOUT, Reader, stop

page = case(needs=(), seconds=400)
PAGES = ("guides/deploy/cluster.md", "guides/deploy/from-kafka.md", "guides/operate/monitoring.md", "guides/operate/nodes.md",
         "guides/operate/disks.md", "guides/operate/damage.md", "guides/operate/troubleshooting.md")
WAIT = "ottla cluster health --wait 100"
SERVER = "ottla server server.properties"


def start_node(reader, number, more=""):
    """Node 1 founds the cluster. more: settings that replace the page's."""
    host = f"h{number}"
    settings = reader.example("process.roles=")
    if number > 1:
        settings = settings.replace("node.id=1", f"node.id={number}").replace("//h1", f"//{host}").replace("rack=a", f"rack={host}")
    reader.write("server.properties", settings + more, host)

    makes_id, founds, joins, serves = reader.example("random-uuid  ").splitlines()
    if number == 1:
        reader.placeholders["-t ID"] = "-t " + reader.shell(makes_id).strip()
        reader.variables["OTTLA_BOOTSTRAP"] = reader.shell(reader.example("export OTTLA_BOOTSTRAP") + "printf $OTTLA_BOOTSTRAP")
    if number > 3:
        joins, serves = block("guides/operate/nodes.md", "storage format").splitlines()
    reader.shell(founds if number == 1 else joins, host=host)
    return reader.serve(serves, host)


def start_voter(reader, number):
    node = start_node(reader, number)
    wait_for(lambda: "observer" not in reader.shell("ottla cluster quorum").lower(), "the node to become a voter", TIMEOUT, 0.5)
    return node


def start_cluster(reader):
    nodes = {number: start_voter(reader, number) for number in (1, 2, 3)}
    reader.shell("ottla topic create orders -p 8 -r 2; echo kept | ottla produce orders")
    return nodes


@page
def a_cluster_grows_and_shrinks():
    with Reader(*PAGES) as reader:
        start_cluster(reader)
        reader.shell(block("guides/develop/topics.md", "propose -r 3"))
        reader.shell(WAIT)
        reader.types("ottla doctor", "voter")
        reader.types("cluster health\n")
        reader.shell("ottla consume orders -e --group billing")
        reader.types("why group billing", "billing")
        reader.types("cluster leaders", "orders")
        reader.types("config describe logger")
        reader.types("log scrub")
        reader.types("retention.ms=1d")
        reader.types("cordoned.log.dirs=", host="h2")

        fourth = start_voter(reader, 4)
        reader.types("propose >plan")
        reader.types("balance --throttle 50m")

        reader.shell(WAIT)
        reader.types("maintenance start 2")
        reader.types("cluster decommission 4")
        stop(fourth)
        reader.types("unregister 4")
        reader.shell(f"{WAIT}; ottla consume orders -e", "kept")


@page
def restarts_and_upgrades():
    with Reader(*PAGES) as reader:
        nodes = start_cluster(reader)
        checks, begins, _, waits, ends = block("guides/operate/upgrades.md", "systemctl restart").splitlines()
        reader.shell(f"install -Dt /etc/ottla server.properties; {checks}", host="h2")
        reader.shell(block("guides/operate/upgrades.md", "doctor --upgrade"), host="h2")
        reader.shell(f"{WAIT}; ottla reassign apply --watch $(ottla reassign propose -r 3 orders)")  # or a restart would stop its writes
        reader.shell(f"{WAIT}; {begins}")
        stop(nodes[2])
        reader.serve(SERVER, "h2")
        reader.shell(f"{waits}\n{ends}")
        reader.shell(block("guides/operate/upgrades.md", "feature upgrade"))

        # The node that leaves is ottla's too. tests/cluster replaces real ones of Apache Kafka.
        reader.types("doctor --migration", "replace the nodes one at a time")
        reader.types("storage info", host="h3")
        checks, _, serves, waits = reader.example("kafka-server-stop.sh").splitlines()
        reader.shell(checks)
        stop(nodes[3])
        reader.serve(serves, "h3")
        reader.shell(f"{waits}\nottla consume orders -e", "kept")


@page
def lost_disks():
    with Reader(*PAGES) as reader:
        nodes = start_cluster(reader)
        _, formats, serves, waits = reader.example("--ignore-formatted").splitlines()
        stop(nodes[2])
        reader.shell(f"rm -r srv/b/*; {formats}", host="h2")
        reader.serve(serves, "h2")
        reader.shell(waits)

        stop(nodes[3])
        reader.shell("rm -r srv", host="h3")
        start_node(reader, 3, "controller.quorum.auto.join.enable=false\n")
        reader.types("add-voter 3")
        reader.shell(f"{WAIT}; ottla consume orders -e", "kept")


@page
def partitions_without_a_leader():
    with Reader(*PAGES) as reader:
        nodes = start_cluster(reader)
        write = "echo new | ottla produce orders --partition 3"

        # Node 4 is no controller, so that the quorum outlives both replicas.
        broker = "process.roles=broker\nlisteners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://h4:9092\n"
        nodes[4] = start_node(reader, 4, broker + "controller.quorum.auto.join.enable=false\n")
        reader.shell("ottla topic alter orders -c min.insync.replicas=1; ottla reassign apply --watch orders:3=4,3")
        stop(nodes[3])
        reader.shell(write)
        stop(nodes[4])
        nodes[3] = reader.serve(SERVER, "h3")
        reader.types("elect --unclean")
        reader.shell(write)

        reader.shell("ottla reassign apply --watch orders:3=3")
        stop(nodes[3])
        reader.types("apply orders:3=2")
        reader.shell(f"{write}; ottla consume orders --partition 3 -e", "new")


@page
def ways_to_start_a_node():
    with Reader(*PAGES) as reader:
        reader.placeholders["//ottla:"] = "//h1:"
        node = start_node(reader, 1, "".join(map(reader.example, ("INSIDE://", "log.flush.interval", "ottla.http.listeners"))))
        reader.types("9644/metrics", "kafka_controller_kafkacontroller_offlinepartitionscount")
        reader.shell("ottla cluster describe -b h1:9092", reader.localize("h1"))
        reader.shell("ottla cluster describe -b localhost:9094", "localhost", host="h1")
        stop(node)

        reader.shell("mkdir -p /var/log; install -Dt config server.properties", host="h1")
        node = reader.serve(reader.example("2>>"), "h1", waits=False)
        reader.waits_for("cat /var/log/ottla.log", "Kafka Server started", host="h1")
        stop(node)

        with_file, without_file = block("reference/settings.md", "config/server.properties").splitlines()
        reader.serve(with_file, "h1")
        reader.serve(without_file)
        reader.shell("ottla topic create orders -b localhost:9192")


if __name__ == "__main__":
    main()
