"""The soak's measures tell what is bounded from what grows."""

from costs import measure_scrapes
from lib import wire
from lib.broker import free_port
from lib.case import case, check, equal, main
from lib.nodes import BOTH, Nodes

NOISE_KIB = 50


@case(needs=())
def a_scrape_grows_by_names_and_not_by_kinds_of_request():
    port = free_port()
    with Nodes(BOTH, **{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}"}) as nodes:

        def allows_growth(first):
            later = measure_scrapes([f"http://127.0.0.1:{port}"], NOISE_KIB)
            return [before.allows(after, 1) for before, after in zip(first, later, strict=True)]

        first = measure_scrapes([f"http://127.0.0.1:{port}"], NOISE_KIB)
        names = [name for name in wire.APIS if name.startswith(("Describe", "List"))]
        answered = [name for name in names if nodes[1].ask(name, wire.versions(name)[-1]) is not None]
        check(len(answered) > 15, f"only {answered} were answered")
        equal(allows_growth(first), [True, True], "whether new kinds of request are allowed")

        topics = [{"name": f"t{n}", "numPartitions": 1, "replicationFactor": 1} for n in range(300)]
        equal(wire.errors_in(nodes[1].ask("CreateTopics", 7, topics=topics, timeoutMs=10000)), {0}, "CreateTopics")
        equal(allows_growth(first), [False, True], "whether the series of 300 topics are allowed")


if __name__ == "__main__":
    main()
