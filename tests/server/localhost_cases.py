"""`localhost` is 127.0.0.1 and ::1, and a client may try either. Each case has a network of its own, whose ports are all free."""

import contextlib
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import urllib.request

from lib import bound, wire
from lib.broker import ottla_binary
from lib.case import ROOT, Skip, case, check, equal, main, run, wait_for

LOOPBACKS = ("127.0.0.1", "::1")


def enter_own_network():
    """Starts the case again in there."""
    if not os.environ.get("OTTLA_OWN_NETWORK"):
        unshare = ["unshare", "--map-root-user", "--net"]
        if subprocess.run([*unshare, "ip", "link"], capture_output=True, check=False).returncode:
            raise Skip("unshare cannot make a network here")
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, "OTTLA_OWN_NETWORK": "1"})
    run(["ip", "link", "set", "lo", "up"])


@contextlib.contextmanager
def running(*command):
    with tempfile.TemporaryDirectory() as folder:
        with bound.popen(command, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            try:
                yield process
            finally:
                process.terminate()


def ottla(*words):
    return running(os.path.abspath(ottla_binary()), *words)


def listening(protocol="-t"):
    """The addresses of all sockets of this network that listen, by port."""
    ports = {}
    for line in run(["ss", "-Hln", protocol]).splitlines():
        host, _, port = line.split()[3].rpartition(":")
        ports.setdefault(int(port), set()).add(host.strip("[]"))
    return ports


def wait_for_both(*ports, protocol="-t"):
    """And for no other address."""
    wait_for(lambda: all(listening(protocol).get(port) == set(LOOPBACKS) for port in ports), f"both loopbacks at {ports}", 40)


def advertised(host, port):
    """Where a client that connects there is sent."""
    with wire.Connection(f"{host}:{port}") as connection:
        brokers = wait_for(lambda: connection.call("Metadata", 1, topics=[])["brokers"], "a broker")
    return {broker["host"] for broker in brokers}


def check_node(port):
    wait_for_both(port)
    for host in LOOPBACKS:
        equal(advertised(host, port), {"127.0.0.1"}, f"the address that a client at {host} gets")


def check_http(port, path):
    wait_for_both(port)
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for host in ("127.0.0.1", "[::1]"):
        equal(without_proxy.open(f"http://{host}:{port}{path}", timeout=40).status, 200, f"{path} at {host}")


@case(needs=())
def default_node_console_and_sql():
    enter_own_network()
    with ottla("server"), ottla("web", "-b", "127.0.0.1:9092", "--sql", "PLAINTEXT://localhost:5432") as web:
        check_node(9092)
        check_http(8080, "/")
        equal([web.stdout.readline() for _ in "12"], ["http://localhost:8080/\n", "postgresql://localhost:5432/ottla\n"], "addresses")

        wait_for_both(5432)
        for host in LOOPBACKS:
            with socket.create_connection((host, 5432), 40) as sql:
                sql.sendall(bytes.fromhex("0000000804d2162f"))  # SSLRequest
                equal(sql.recv(1), b"N", f"the answer of SQL at {host}")


@case(needs=())
def make_run():
    enter_own_network()
    other = socket.create_server(("::1", 8080), family=socket.AF_INET6)
    with other, running(f"{ROOT}/tools/run", os.path.abspath(ottla_binary())):
        check_node(9092)
        check_http(9644, "/health/live")
        check_http(8081, "/")


@case(needs=())
def make_cluster():
    enter_own_network()
    with running(f"{ROOT}/tools/cluster", os.path.abspath(ottla_binary())) as cluster:
        check("3 nodes" in cluster.stdout.readline(), "the cluster has not started")
        for port in (9192, 9292, 9392):
            check_node(port)

        # The tutorial's console must find a past.
        wait_for(lambda: os.path.exists(f"/proc/{cluster.pid}/cwd/data-cluster/1/.ottla-history"), "the history", 60)


@case(needs=())
def nodes_for_tests():
    def port_of(address):
        return int(address.rpartition(":")[2])

    enter_own_network()
    for count in ("1", "2"):
        with ottla("server", "--test", "--nodes", count) as test:
            for node in json.loads(test.stdout.readline())["nodes"]:
                check_node(port_of(node["bootstrap"]))
                check_http(port_of(node["http"]), "/health/live")
            print("registry", file=test.stdin, flush=True)
            check_http(port_of(json.loads(test.stdout.readline())["registry"]), "/subjects")


@case(needs=())
def the_log_agent():
    enter_own_network()
    with ottla("server"):
        check_node(9092)
        run([ottla_binary(), "topic", "create", "logs", "-b", "127.0.0.1:9092"])
        inputs = ["--syslog", "udp://localhost:5514", "--syslog", "tcp://localhost:5514", "--metrics", "localhost:9469"]
        with ottla("collect", "-b", "127.0.0.1:9092", "--topic", "logs", "--state", "state", *inputs):
            check_http(9469, "/metrics")
            wait_for_both(5514)
            wait_for_both(5514, protocol="-u")
            for host, family in zip(LOOPBACKS, (socket.AF_INET, socket.AF_INET6), strict=True):
                for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
                    with socket.socket(family, kind) as sender:
                        sender.connect((host, 5514))
                        sender.send(b"<13>greeting\n")
            records = run([ottla_binary(), "consume", "logs", "--from", "start", "-n", "4", "-b", "127.0.0.1:9092"])
            equal(len([line for line in records.splitlines() if "greeting" in line]), 4, "messages")


@case(needs=())
def an_address_means_only_that_address():
    enter_own_network()
    with ottla("server", "--override", "listeners=PLAINTEXT://127.0.0.1:9092", "--override", "ottla.http.listeners=HTTP://LocalHost:0"):
        ports = wait_for(lambda: len(found := listening()) == 2 and found, "both listeners")
        equal(ports.pop(9092), {"127.0.0.1"}, "the addresses of the node")
        check_http(*ports, "/health/live")


@case(needs=())
def acls_for_127_0_0_1_hold_on_both_addresses():
    enter_own_network()
    settings = ("authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true")
    with ottla("server", *(word for setting in settings for word in ("--override", setting))):
        check_node(9092)
        run([ottla_binary(), "topic", "create", "t", "-b", "127.0.0.1:9092"])
        rule = {"resourceType": 2, "resourceName": "t", "resourcePatternType": 3, "principal": "User:*", "host": "127.0.0.1",
                "operation": 2, "permissionType": 3}  # fmt: skip
        with wire.Connection("127.0.0.1:9092") as four, wire.Connection("::1:9092") as six:
            equal(wire.errors_in(four.call("CreateAcls", 3, creations=[rule])), {0}, "the errors of the rule")
            wait_for(lambda: "127.0.0.1" in run([ottla_binary(), "acl", "list", "-b", "127.0.0.1:9092"]), "the rule")
            equal(six.call("Metadata", 1, topics=[{"name": "t"}])["topics"][0]["errorCode"], 0, "the error for a client at ::1")


@case(needs=())
def a_machine_without_ipv6():
    enter_own_network()
    run(["ip", "address", "del", "::1/128", "dev", "lo"])
    with ottla("server"), ottla("server", "--test") as test:
        check(json.loads(test.stdout.readline())["bootstrap"], "no node for tests")
        equal(wait_for(lambda: listening().get(9092), "the node"), {"127.0.0.1"}, "its addresses")
        equal(advertised("127.0.0.1", 9092), {"127.0.0.1"}, "the address that clients get")


@case(needs=())
def another_program_has_one_of_the_addresses():
    enter_own_network()
    for host, family, advice in (("127.0.0.1", socket.AF_INET, ".* set `listeners`"),
                                 ("::1", socket.AF_INET6, " on ::1.* listen on 127.0.0.1 instead")):
        with socket.create_server((host, 9092), family=family), tempfile.TemporaryDirectory() as folder:
            got = subprocess.run([os.path.abspath(ottla_binary()), "server"], cwd=folder, capture_output=True, text=True, timeout=40, check=False)
            equal(got.returncode, 1, f"the exit status beside a program at {host}")
            check(re.search("cannot listen on localhost:9092: Address already in use" + advice, got.stderr), got.stderr)


if __name__ == "__main__":
    main()
