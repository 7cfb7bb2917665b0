"""What the probes and `cluster health --wait` say when a node's metadata is old, or the quorum is not whole."""

from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.disks import TIMEOUT, readiness
from lib.line import Line
from lib.nodes import BOTH, Nodes


def await_status(port: int, question: str, status: int) -> None:
    wait_for(lambda: readiness(port, question)[0] == status, f"/health/{question} to answer {status}", TIMEOUT)


@case(seconds=300, needs=())
def a_broker_is_cut_off_from_the_controller() -> None:
    """It never learns that it is fenced, and the other broker still answers it."""
    nodes, line, port = Nodes(BOTH, "broker"), Line(), free_port()
    line.behind = nodes[1].controller_port
    nodes.voters = f"1@{line.address}"
    advertised = f"PLAINTEXT://{nodes[1].bootstrap},CONTROLLER://{line.address}"
    nodes[1].format({"log.dirs": f"{nodes[1].folder}/own", "advertised.listeners": advertised})
    nodes[2].format({"log.dirs": f"{nodes[2].folder}/own", "ottla.http.listeners": f"HTTP://127.0.0.1:{port}"})

    with nodes:
        await_status(port, "in-sync", 200)

        line.cut()
        await_status(port, "ready", 503)
        check("may be fenced" in str(readiness(port)), "the cause is missing")
        equal(readiness(port, "in-sync")[0], 503, "/health/in-sync")
        equal(readiness(port, "can-stop")[0], 200, "/health/can-stop")

        line.heal()
        await_status(port, "in-sync", 200)


@case(seconds=300, needs=())
def only_the_controller_is_away() -> None:
    """The brokers serve, so a load balancer must keep them. One that reaches nobody at all is not ready."""
    ports = [free_port() for _ in range(3)]
    with Nodes("controller", "broker", "broker", ottla_http_listeners=tuple(f"HTTP://127.0.0.1:{p}" for p in ports)) as nodes:
        for port in ports:
            await_status(port, "in-sync", 200)

        nodes[1].kill()
        for port in ports[1:]:
            await_status(port, "in-sync", 503)
            await_status(port, "ready", 200)
            await_status(port, "can-stop", 503)

        nodes[3].freeze()
        await_status(ports[1], "ready", 503)
        nodes[2].process.terminate()
        equal(nodes[2].ended(TIMEOUT), 0, "the exit status of a broker that is asking the others")


@case(seconds=300, needs=())
def wait_for_the_vote_of_a_new_controller() -> None:
    """As after a replaced controller's old vote was removed: to stop one of the two others would stop the quorum."""
    with Nodes(BOTH, BOTH, BOTH, joins=True, controller_quorum_auto_join_enable=("true", "true", "false")) as nodes:

        def cluster(*words: str, status: int | None = 0) -> str:
            return run([ottla_binary(), "cluster", *words, "-b", nodes[1].bootstrap], status=status, seconds=200)

        def lacks_only_the_third() -> bool:
            said = cluster("health", status=None)
            return "has 2 voters" in said and "add-voter 3" in said

        wait_for(lacks_only_the_third, "node 2 to vote", TIMEOUT, 0.5)
        said = cluster("health", "--wait", "3", status=1)
        check("controller 3 does not vote yet" in said, said)

        cluster("add-voter", "3", nodes[3].controller)
        cluster("health", "--wait", "100")


if __name__ == "__main__":
    main()
