"""The consumer instances of REST v2 in their groups: beside other clients, behind several web processes, and when something fails."""

import base64
import contextlib
import json
import socket
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from lib import bound, certificates, wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, equal, freeze, main, wait_for
from lib.nodes import BOTH, Nodes
from lib.rest import QUICK, Consumer, ask, code, media, produce
from lib.sasl import Guarded
from lib.web import SCRAM, Web, NodeWeb

LONG_SESSION = ("-X", "ottla.rest.consumer.session.timeout.ms=120000")
SHORT_SESSION = ("-X", "ottla.rest.consumer.session.timeout.ms=8000")


@contextlib.contextmanager
def webs(n, *options, partitions=4):
    with Broker("ottla", extra=QUICK) as broker, contextlib.ExitStack() as stack:
        broker.start()
        opened = [stack.enter_context(Web(broker.bootstrap, *options)) for _ in range(n)]
        opened[0].create("t", partitions_count=partitions)
        yield opened


def shares(web, group="g"):
    """How many partitions each member has."""
    status, answer = web.ask(f"/api/groups/{group}")
    return sorted(member["partitions"] for member in answer["members"]) if status == 200 and answer["state"] == "Stable" else None


def begin_poll(web, consumer, query):
    """A socket that has asked for records, and takes little at a time."""
    reader = socket.socket()
    reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    reader.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1000)
    reader.settimeout(90)
    reader.connect(("127.0.0.1", int(web.address.rsplit(":", 1)[1])))
    reader.sendall(f"GET {consumer.path}/records?{query} HTTP/1.0\r\nHost: localhost\r\nAccept: {media('json')}\r\n\r\n".encode())
    return reader


@case(seconds=120, needs=())
def members_come_and_go():
    """Each record is read once, although the first member does not poll during the rebalance."""
    with webs(1, *LONG_SESSION) as (web,):
        produce(web, "t", range(8), partitions=4)
        first = Consumer(web, "g", topic_metadata_refresh_interval_ms=100).subscribe("t", "later")
        equal(first.values(8), list(range(8)), "alone")
        second = Consumer(web, "g", topic_metadata_refresh_interval_ms=100).subscribe("t")
        wait_for(lambda: len(first.partitions()) == len(second.partitions()) == 2, "two members", 60)
        produce(web, "t", range(8, 16), partitions=4)
        equal(sorted(first.subscribe("later", "t").values(4) + second.values(4)), list(range(8, 16)), "together")
        second.delete()
        web.create("later")
        produce(web, "later", [16])
        produce(web, "t", range(17, 21), partitions=4)
        equal(first.values(5), list(range(16, 21)), "alone again, with a new topic")


@case(seconds=180, needs=())
def beside_other_clients():
    """With each of librdkafka's strategies, and with either of the two as the leader."""
    with webs(1, *LONG_SESSION) as (web,):

        def together(strategy, rest_leads):
            group = f"{strategy}-{rest_leads}"
            consumer = Consumer(web, group)
            if rest_leads:
                consumer.subscribe("t")
                wait_for(lambda: shares(web, group) == [4], "the first member", 60)
            command = [ottla_binary(), "consume", "t", "-g", group, "-b", web.bootstrap, "-X", f"partition.assignment.strategy={strategy}",
                       "-X", "heartbeat.interval.ms=300"]  # fmt: skip
            with bound.popen(command, stdout=subprocess.DEVNULL) as other:
                try:
                    wait_for(lambda: rest_leads or shares(web, group) == [4], "the first member", 60)
                    consumer.subscribe("t")
                    wait_for(lambda: shares(web, group) == [2, 2] and len(consumer.partitions()) == 2, f"equal shares in {group}", 90)
                finally:
                    other.kill()

        ways = [("range", True), ("roundrobin", True), ("cooperative-sticky", True), ("range", False), ("cooperative-sticky", False)]
        with ThreadPoolExecutor(len(ways)) as pool:
            list(pool.map(together, *zip(*ways)))


@case(seconds=120, needs=())
def a_rebalance_hangs_no_request():
    """A frozen member holds up the group for as long as its session lasts."""
    with webs(1) as (web,):
        command = [ottla_binary(), "consume", "t", "-g", "g", "-b", web.bootstrap, "-X", "session.timeout.ms=290000"]
        with bound.popen(command, stdout=subprocess.DEVNULL) as other:
            try:
                wait_for(lambda: shares(web) == [4], "the first member", 60)
                freeze(other)
                consumer = Consumer(web, "g").subscribe("t")
                wait_for(lambda: web.ask("/api/groups/g")[1]["state"] == "PreparingRebalance", "the rebalance", 60)
                equal((consumer.poll(), consumer.partitions()), ([], []), "meanwhile")
                consumer.do("/offsets", None).delete()
                equal(web.ask("/api/groups/g")[1]["state"], "PreparingRebalance", "the group afterwards")
            finally:
                other.kill()


@case(seconds=120, needs=())
def what_was_not_delivered_is_read_again():
    """The client leaves in the middle of an answer, in the instance's web process or in another."""
    with webs(2, partitions=1) as both:
        produce(both[0], "t", [str(i) + "x" * 500000 for i in range(6)])
        for i, web in enumerate(both):
            consumer = Consumer(both, f"g{i}").assign("t", 0)
            consumer.do("/positions", {"offsets": [{"topic": "t", "partition": 0, "offset": 0}]})
            with begin_poll(web, consumer, "timeout=30000") as reader:
                equal(reader.recv(12, socket.MSG_WAITALL)[-3:], b"200", "status")
            equal(web.ask(f"{consumer.path}/records?timeout=30000", "HEAD", headers={"Accept": media("json")})[0], 200, "HEAD")
            equal(consumer.do("/offsets", None).committed("t", 0), [0], "committed")
            equal([r["offset"] for r in consumer.read(6)], list(range(6)), "offsets")
            equal(consumer.do("/offsets", None).committed("t", 0), [6], "committed")


@case(seconds=180, needs=())
def long_polls_take_no_threads():
    """Far more of them than there are workers, in both web processes."""
    with webs(2, partitions=1) as both, contextlib.ExitStack() as stack:
        consumers = [Consumer(both[0], "g", auto_commit_enable=False).assign("t", 0) for _ in range(150)]
        readers = [stack.enter_context(begin_poll(both[i % 2], c, "timeout=60000")) for i, c in enumerate(consumers)]
        produce(both[0], "t", ["news"])
        for reader in readers:
            with reader.makefile("rb") as answer:
                equal([r["value"] for r in json.loads(answer.read().split(b"\r\n\r\n")[1])], ["news"], "records")
        reader = stack.enter_context(begin_poll(both[0], consumers[0], "timeout=60000"))
        consumers[0].delete()
        equal(reader.recv(12, socket.MSG_WAITALL)[-3:], b"404", "a poll of an instance that is deleted")
        stack.enter_context(begin_poll(both[1], consumers[1], "timeout=60000"))  # the web processes end during this one


@case(seconds=120, needs=())
def instances_expire_and_are_limited():
    with webs(1, "-X", "ottla.rest.consumer.instances.max=1") as (web,):
        consumer = Consumer(web, "g")
        equal(ask(web, "/consumers/g", "POST")[0], 429, "one more")
        consumer.delete()
        Consumer(web, "g")
        produce(web, "t", [1, 2])
        with Web(web.bootstrap, *LONG_SESSION, "-X", "ottla.rest.consumer.instance.timeout.ms=1000") as hasty:

            def read():
                """Over and over, if the instance expires between two of these requests."""
                one = Consumer(hasty, "h")
                one.ask("/subscription", "POST", {"topics": ["t"]})
                return one if code(answer := one.ask("/records?timeout=30000")) == 200 and answer[1] else None

            consumer = wait_for(read, "records", 90)
            wait_for(lambda: web.ask("/api/groups/h")[1]["state"] == "Empty", "its end", 60)
            equal((code(consumer.ask("/subscription")), web.ask("/api/groups/h")[1]["lag"]), (40403, 0), "it is gone, and has committed")


def through(both):
    """Every request goes to the other web process than the one before."""
    produce(both[0], "t", range(8), partitions=4)
    consumer = Consumer(both, "g", name="c", auto_commit_enable="false").subscribe("t")
    equal(code(ask(both[1], "/consumers/g", "POST", {"name": "c"})), 40902, "the same name in the other web process")
    equal(sorted(r["value"] for r in consumer.read(8, "max_bytes=1")), list(range(8)), "records")
    equal(consumer.do("/offsets", None).committed("t", 0, 1, 2, 3), [2] * 4, "committed")
    equal([code(ask(web, f"{consumer.path}/records", form="avro")) for web in both], [40601] * 2, "an error")
    return consumer


@case(seconds=180, needs=())
def two_web_processes_and_one_dies():
    with webs(1, *LONG_SESSION) as (web,):
        doomed = Web(web.bootstrap, *SHORT_SESSION)
        try:
            consumer = through([doomed, web])
            with ThreadPoolExecutor(2) as pool:
                for name in "vwxyz":
                    codes = pool.map(lambda d, n=name: code(ask(d, "/consumers/race", "POST", {"name": n})), (web, doomed))
                    equal(sorted(codes), [200, 40902], "one name in both web processes at once")
            produce(web, "t", range(8, 12), partitions=4)
            equal(consumer.values(4), list(range(8, 12)), "read, but not committed")
        finally:
            doomed.process.kill()
            doomed.process.communicate()
        equal(code(ask(web, f"{consumer.path}/records", form="json")), 40403, "the instance has ended with its web process")
        equal(Consumer(web, "g", name="c").subscribe("t").values(4), list(range(8, 12)), "its successor")


@case(seconds=120, needs=())
def a_stranger_in_the_group_of_the_web_processes():
    """It has joined first, by either protocol."""
    subscription = {"name": "range", "metadata": bytes(10)}
    joins = {
        "JoinGroup": (3, {"sessionTimeoutMs": 600000, "memberId": "", "protocolType": "consumer", "protocols": [subscription]}),
        "ConsumerGroupHeartbeat": (0, {"memberId": "", "memberEpoch": 0, "subscribedTopicNames": ["t"], "topicPartitions": []}),
    }
    for api, (version, fields) in joins.items():
        with webs(2) as both, wire.Connection(both[0].bootstrap) as stranger:
            ask(both[0], "/api/groups/__ottla_doors")  # makes the cluster create the topic of the offsets
            asked = {"groupId": "__ottla_doors", "rebalanceTimeoutMs": 600000, **fields}
            wait_for(lambda a=api, v=version, f=asked: not stranger.call(a, v, **f)["errorCode"], "the stranger to join")
            equal(code(ask(both[1], f"{Consumer(both[0], 'g').path}/subscription")), 200, f"through the other web process, after {api}")
            equal(both[0].ask("/api/groups")[1], [], "the console's groups")


@case(seconds=120, needs=())
def a_share_group_with_the_name_of_the_web_processes():
    """No web process can get into it. If each instance waited for that, the case would not end."""
    with webs(1) as (web,), wire.Connection(web.bootstrap) as stranger:
        ask(web, "/api/groups/__ottla_doors")
        asked = {"groupId": "__ottla_doors", "memberId": "m", "subscribedTopicNames": ["t"]}
        wait_for(lambda: not stranger.call("ShareGroupHeartbeat", 1, **asked)["errorCode"], "the stranger to join")
        for _ in range(50):
            Consumer(web, "g")


@case(needs=())
def a_web_process_whose_name_is_not_found_may_have_the_instance():
    """The name is too long to be sent to a name server."""
    for peer, wanted in ((f"{'x' * 64}.invalid:1", 50302), (f"127.0.0.1:{free_port()}", 40403)):
        with webs(1, "-X", f"ottla.rest.peers=http://{peer}") as (web,):
            equal(code(ask(web, "/consumers/g/instances/c/subscription")), wanted, peer)


@case(seconds=120, needs=())
def listed_web_processes_with_https_and_logins():
    with Guarded(**QUICK).start() as broker, tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        authority = certificates.Authority(folder)
        urls = [f"https://localhost:{free_port()}" for _ in range(2)]
        settings = {"peers": ",".join(urls), "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}
        options = [word for name, value in settings.items() for word in ("-X", f"ottla.rest.{name}={value}")]
        certificate = authority.sign("/CN=localhost")
        both = [stack.enter_context(Web(broker.guarded, *SCRAM, *options, "--certificate", certificate, listen=url)) for url in urls]
        for web in both:
            web.login = "Basic " + base64.b64encode(b"alice:secret").decode()
        both[0].create("t", partitions_count=4)
        consumer = through(both)
        both[1].login = "Basic " + base64.b64encode(b"bob:b").decode()
        equal(code(ask(both[1], f"{consumer.path}/subscription")), 40403, "another user")


@case(seconds=120, needs=())
def passwords_go_only_to_web_processes_that_prove_their_host():
    """Any user can announce a web process, so one without a certificate for its host is as good as a stranger."""
    with Guarded(**QUICK).start() as broker, tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        authority = certificates.Authority(folder)
        settings = {"schemas.client.sasl.username": "bob", "schemas.client.sasl.password": "b", "rest.ssl.truststore.type": "PEM",
                    "rest.ssl.truststore.location": authority.certificate, "rest.ssl.endpoint.identification.algorithm": ""}  # fmt: skip
        options = [word for name, value in settings.items() for word in ("-X", f"ottla.{name}={value}")]

        def web(scheme, *more):
            opened = stack.enter_context(Web(broker.guarded, *SCRAM, *options, *more, listen=f"{scheme}://127.0.0.1:0"))
            opened.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            return opened

        asking = web("http")
        for what, other, expected in (
            ("plain HTTP", web("http"), 40403),
            ("its host's certificate", web("https", "--certificate", authority.sign("/CN=localhost")), 200),
            ("another certificate", web("https", "--certificate", authority.sign("/CN=bob", hosts=("DNS:bob.invalid",))), 50302),
        ):
            equal(code(ask(asking, f"{Consumer(other, 'g').path}/subscription")), expected, what)


@case(seconds=120, needs=())
def an_instance_outlives_its_broker():
    with Broker("ottla", extra=QUICK) as broker, Web(broker.start().bootstrap) as web:
        web.create("t")
        produce(web, "t", [1])
        consumer = Consumer(web, "g").subscribe("t")
        equal(consumer.values(1), [1], "before")
        consumer.do("/offsets", None)
        broker.stop()
        equal(consumer.poll(), [], "without a broker")
        broker.start()
        produce(web, "t", [2])
        equal(consumer.values(1), [2], "after")


@case(seconds=180, needs=())
def the_web_processes_of_a_cluster():
    """Each node has one, and leads a partition."""
    urls = tuple(f"http://127.0.0.1:{free_port()}" for _ in range(2))
    with Nodes(BOTH, "broker", ottla_web_listeners=urls, offsets_topic_replication_factor=2, group_initial_rebalance_delay_ms=0) as nodes:
        both = [NodeWeb(url) for url in urls]
        both[0].create("t", partitions_count=None, replicas_assignments={str(p): [p % 2 + 1] for p in range(4)})
        for node in nodes.all:
            nodes.in_sync(node, "t", 1)
        through(both).delete()
        consumer = Consumer(both[0], "h", auto_commit_enable=False).assign("t", 0, 1)
        equal(consumer.values(4), [0, 1, 4, 5], "from both leaders")
        nodes[2].kill()
        produce(both[0], "t", [8])
        equal(consumer.values(1), [8], "from the one that is left")


if __name__ == "__main__":
    main()
