"""The life of a cluster by docs/operations.md, each node on a host of its own."""

from lib.case import case, main, wait_for
from reader import Reader

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qk"
WAIT = "ottla cluster health --wait 100"


def start_node(reader, number):
    host = f"h{number}"
    settings = reader.example("process.roles=").replace("node.id=1", f"node.id={number}").replace("//h1", f"//{host}")
    reader.write("server.properties", settings.replace("rack=a", f"rack={host}"), host)

    _, founds, joins, _ = reader.example("random-uuid  ").replace(" ID ", f" {CLUSTER_ID} ").splitlines()
    reader.shell(founds if number == 1 else joins, host=host)
    node = reader.serve("server.properties", host)
    wait_for(lambda: "observer" not in reader.shell("ottla cluster quorum").lower(), "the node to become a voter", 100, 0.5)
    return node


@case(needs=(), seconds=400)
def a_cluster_grows_and_shrinks():
    with Reader("operations.md") as reader:
        reader.variables["OTTLA_BOOTSTRAP"] = reader.shell(reader.example("export OTTLA_BOOTSTRAP") + "printf $OTTLA_BOOTSTRAP")
        for number in 1, 2, 3:
            start_node(reader, number)
        reader.shell("ottla topic create orders -p 8 -r 2; echo kept | ottla produce orders")

        reader.types("propose -r 3")
        reader.types("cluster leaders", "orders")
        reader.types("config describe logger")
        reader.types("log scrub")
        reader.types("retention.ms=3d")
        reader.types("cordoned.log.dirs=", host="h2")

        fourth = start_node(reader, 4)
        reader.types("--throttle 50m")
        reader.types("cluster decommission 4")
        fourth.terminate()
        fourth.wait()
        reader.types("unregister 4")
        reader.shell(f"{WAIT}; ottla consume orders -e", "kept")


if __name__ == "__main__":
    main()
