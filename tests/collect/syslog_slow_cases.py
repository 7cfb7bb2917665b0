"""What the agent's next start says about the syslog messages of the last run."""

from lib.case import case, equal, main
from lib.collect import Host

WARNING = "had received and not yet committed may be lost"


@case(seconds=180, needs=())
def a_kill_is_reported_once():
    def start_and_count_warnings():
        before = len(host.said())
        host.start("--syslog", "udp://127.0.0.1:0")
        host.wait(lambda: "receiving syslog at" in host.said()[before:], "the agent to listen")
        return host.said()[before:].count(WARNING)

    with Host() as host:
        equal(start_and_count_warnings(), 0, "the warnings of the first start")
        for _ in range(2):
            host.kill()
            equal(start_and_count_warnings(), 1, "the warnings after a kill")
        host.stop()
        equal(start_and_count_warnings(), 0, "the warnings after a stop")

        host.kill()
        host.write("a.log", [b"one"])
        equal([WARNING in host.once("a.log") for _ in range(2)], [True, False], "the warnings of two runs without syslog")


if __name__ == "__main__":
    main()
