"""ottla's own readers read from a follower in their rack, as docs/guides/deploy/zones.md describes it. Broker 1, in rack a, leads."""

import contextlib
import signal
import tempfile
from collections.abc import Iterator
from pathlib import Path

from lib.broker import free_port
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.connect import STRINGS, ConnectWeb
from lib.links import Cluster
from lib.sql import Sql
from lib.web import NodeWeb
from lib.zones import SELECTOR, Zones

SECONDS = 90
RECORD_BYTES = 10000
V2 = {"Content-Type": "application/vnd.kafka.v2+json"}


class Source(Zones):
    def __enter__(self) -> "Source":
        super().__enter__()
        self.ottla("topic", "create", "orders", "--assignment", "1:2:3")
        self.in_sync(self[1], "orders", 3)
        self.written = 0
        return self

    def write(self, count: int) -> None:
        lines = "".join(f'"{number:0{RECORD_BYTES}}"\n' for number in range(self.written, self.written + count))
        self.ottla("produce", "orders", stdin=lines.encode())
        self.written += count

    @contextlib.contextmanager
    def served_by(self, number: int, records: int) -> Iterator[None]:
        """A reader may begin at the leader, so three quarters of the records are enough."""
        before = self.counted(number, "bytesout", "orders")
        yield
        sent = (self.counted(number, "bytesout", "orders") - before) // RECORD_BYTES
        check(sent >= records * 3 // 4, f"broker {number} has sent only {sent} of {records} records")


@case(seconds=300, needs=())
def commands() -> None:
    with Source(**SELECTOR) as source, tempfile.TemporaryDirectory() as store, Cluster() as restored:
        source.write(3000)
        with source.served_by(2, 3000):
            equal(len(source.ottla("consume", "orders", "--from", "start", "-n", "3000", "-X", "client.rack=b").split()), 3000, "the records")
        with source.served_by(1, 3000):  # only the leader knows the end
            source.ottla("consume", "orders", "-e", "-X", "client.rack=b")

        source.ottla("backup", "create", "--to", f"file://{store}", "-X", "client.rack=c")
        source.write(3000)
        with source.served_by(3, 3000):
            source.ottla("backup", "create", "--to", f"file://{store}", "-X", "client.rack=c")
        Zones.ottla(restored, "backup", "restore", "--from", f"file://{store}")
        equal(restored.values("orders"), source.values("orders"), "the restored records")


@case(seconds=300, needs=())
def queries() -> None:
    with Source(**SELECTOR) as source, Sql(source.bootstrap, "-X", "client.rack=b") as sql, sql.connect() as connection:
        source.write(1000)
        with source.served_by(2, 1000):
            equal(connection.rows("SELECT count(_value) FROM orders"), [["1000"]], "the count")


@case(seconds=300, needs=())
def sinks() -> None:
    folder = Path(case_folder()).resolve()
    settings = {"client.rack": "b", "ottla.connect.allowed.paths": folder}
    with Source(**SELECTOR) as source, ConnectWeb(source.bootstrap, settings) as connect:
        out = folder / "out"
        connect.create("out", {"connector.class": "FileStreamSink", "file": str(out), "topics": "orders", **STRINGS})

        def write_and_sink(count: int) -> None:
            source.write(count)
            wait_for(lambda: out.exists() and out.read_bytes().count(b"\n") == source.written, "the sink's lines", SECONDS, 0.2)

        write_and_sink(1)
        with source.served_by(2, 1000):
            write_and_sink(1000)


@case(seconds=300, needs=())
def a_consumer_of_a_node_outlasts_its_follower() -> None:
    """The web process of node 2 has that node's rack, which it shares with node 3."""
    address = f"127.0.0.1:{free_port()}"
    with Source("abb", ottla_web_listeners=("", f"HTTP://{address}", ""), **SELECTOR) as source:
        source.ottla("reassign", "apply", "--watch", "orders:0=1,3")
        web, path, read = NodeWeb(f"http://{address}"), "/consumers/billing/instances/one", []
        web.ask("/consumers/billing", "POST", {"name": "one", "format": "json", "auto.offset.reset": "earliest"}, V2)
        web.ask(f"{path}/subscription", "POST", {"topics": ["orders"]}, V2)

        def write_and_read(count: int) -> None:
            def has_all() -> bool:
                status, got = web.ask(f"{path}/records?timeout=500", headers={"Accept": "application/vnd.kafka.json.v2+json"})
                read.extend(record["offset"] for record in (got if status == 200 else []))
                return len(read) >= source.written

            source.write(count)
            wait_for(has_all, "the records", SECONDS)

        write_and_read(1)
        with source.served_by(3, 1000):
            write_and_read(1000)
        source[3].kill()
        with source.served_by(1, 100):
            write_and_read(100)
        equal(read, list(range(source.written)), "the offsets")


@case(seconds=300, needs=())
def a_link_outlasts_its_follower() -> None:
    with Source(**SELECTOR) as source, Cluster(broker_rack="c") as target:
        target.do("create", source=source.bootstrap)
        target.await_state("orders", "following")

        def write_and_copy(count: int) -> None:
            source.write(count)
            target.await_end("orders", source.written)

        def follower_sends() -> bool:
            write_and_copy(1)
            return source.counted(3, "bytesout", "orders") > 0

        wait_for(follower_sends, "the link to read from the follower", SECONDS, 0.2)
        with source.served_by(3, 1000):
            write_and_copy(1000)

        wait_for(lambda: target.link()["topics"]["orders"]["lagRecords"] == 0, "the lag to be known", SECONDS)

        source[3].signal(signal.SIGTERM)
        source[3].ended()
        write_and_copy(100)
        target.do("promote", timeoutMs=30000)
        equal(target.values("orders"), source.values("orders"), "the mirror's records")


@case(seconds=300, needs=())
def without_a_selector_the_leader_is_read() -> None:
    with Source() as source, Cluster(broker_rack="c") as target:
        target.do("create", source=source.bootstrap)
        target.await_state("orders", "following")
        source.write(100)
        target.await_end("orders", 100)
        source.ottla("consume", "orders", "--from", "start", "-n", "100", "-X", "client.rack=c")
        equal(source.counted(3, "bytesout", "orders"), 0, "the bytes that the follower has sent")


if __name__ == "__main__":
    main()
