"""The soak's measures tell what is bounded from what grows."""

from costs import measure_scrapes
from lib import wire
from lib.broker import free_port
from lib.case import case, check, equal, main, wait_for
from lib.nodes import BOTH, Nodes

NOISE_KIB = 50


@case(needs=())
def a_scrape_grows_by_names_and_not_by_kinds_of_request():
    port = free_port()
    with Nodes(BOTH, **{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as nodes:

        def measure():
            return measure_scrapes([f"http://127.0.0.1:{port}"], NOISE_KIB)

        first = measure()
        names = [name for name in wire.APIS if name.startswith(("Describe", "List"))]
        answered = [name for name in names if nodes[1].ask(name, wire.versions(name)[-1]) is not None]
        check(len(answered) > 15, f"only {answered} were answered")
        check(first.allows(measure(), 1), "new kinds of request count as growth")

        topics = [{"name": f"t{n}", "numPartitions": 1, "replicationFactor": 1} for n in range(300)]
        equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=topics, timeoutMs=10000)), {0}, "CreateTopics")
        wait_for(lambda: not first.allows(measure(), 1), "the series of 300 topics to count as growth")


if __name__ == "__main__":
    main()
