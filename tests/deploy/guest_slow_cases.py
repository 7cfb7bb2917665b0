"""The Debian package under systemd, and the image and the compose file under Docker, in one boot of the guest. kcat is the client."""
import tempfile
from pathlib import Path

import memory_limit
from guest import SHARED, Guest, running_guest
from lib.case import ROOT, case, check, equal, main, run
from packages.shared import PACKAGING, release

LOOPBACKS = ("127.0.0.1", "[::1]")
OWN_ADDRESSES = ("192.0.2.1", "[2001:db8::1]")  # of a device of the guest that leads nowhere
DATA = "/var/lib/kafka/data"
RESTRICTED = "--read-only --cap-drop ALL --security-opt no-new-privileges"
COMPOSE = f"docker compose --progress quiet -f {SHARED}/compose.yaml"
SHOW_LOGS = "journalctl -n 15; for id in $(docker ps -aq); do docker logs -n 10 $id; done"


class Topic:
    """Remembers the records that were acknowledged."""

    def __init__(self, guest: Guest, bootstrap: str):
        self.guest, self.bootstrap = guest, bootstrap
        self.records: list[str] = []

    def produce(self) -> None:
        self.records.append(f"record-{len(self.records)}")
        self.guest.do(f"echo {self.records[-1]} | kcat -b {self.bootstrap} -P -t orders -E -X enable.idempotence=true")

    def check(self, when: str) -> None:
        read = self.guest.do(f"kcat -b {self.bootstrap} -C -t orders -E -e -q 2> /dev/null")
        equal(read.split(), self.records, f"the records {when}")

    def check_and_produce(self, when: str) -> None:
        self.check(when)
        self.produce()

    def check_sql(self, ottla: str) -> None:
        answer = self.guest.do(f"{ottla} sql -b localhost:9092 --format csv 'select count(*) from orders'")
        equal(answer.split(), ["count", str(len(self.records))], "the answer of SQL")


def check_only_loopbacks(guest: Guest, port: int, client: str) -> None:
    """client: a command with {} for the host."""
    for host in LOOPBACKS:
        guest.do(client.format(f"{host}:{port}"))
    for host in OWN_ADDRESSES:
        check("refused" in guest.attempt(f"exec 3<> /dev/tcp/{host.strip('[]')}/{port}")[1], f"port {port} is open at {host}")


def check_kafka_on_localhost(guest: Guest, port: int) -> None:
    check_only_loopbacks(guest, port, "kcat -b {} -L -m 60")


def add_addresses(guest: Guest) -> None:
    """Without an address of its own in both families, librdkafka would not try ::1."""
    guest.do("ip link add nowhere type bridge; ip link set nowhere up")
    guest.do("ip address add 192.0.2.1/24 dev nowhere; ip address add 2001:db8::1/64 dev nowhere nodad")


# ---- systemd ----


def node_pid(guest: Guest) -> int:
    return int(guest.do("systemctl show --value -p MainPID ottla"))


def package_under_systemd(guest: Guest) -> None:
    topic = Topic(guest, "localhost:9092")
    guest.do(f"apt-get -y install {SHARED}/old.deb; systemctl is-active ottla; systemctl is-enabled ottla")
    check_kafka_on_localhost(guest, 9092)
    topic.produce()

    guest.do("echo ottla.web.listeners=HTTP://localhost:8080 >> /etc/ottla/server.properties; systemctl restart ottla")
    topic.check_and_produce("after a restart")
    guest.wait_until("curl -fsS http://localhost:8080/topics")
    answer = guest.do("""curl -fsS http://localhost:8080/api/sql -d '{"sql": "select max(_value) from orders"}'""")
    check(topic.records[-1] in answer, f"SQL within the unit's limits: {answer}")

    guest.do(f"kill -9 {node_pid(guest)}")
    guest.wait_until("[ $(systemctl show --value -p NRestarts ottla) = 1 ]; systemctl is-active ottla")
    topic.check_and_produce("after kill -9")

    before = node_pid(guest)
    check("systemctl restart ottla" in guest.do(f"dpkg -i {SHARED}/new.deb"), "an upgrade does not say what is left to do")
    equal(node_pid(guest), before, "the node's process after an upgrade")
    guest.do("systemctl stop ottla; [ $(systemctl show --value -p Result ottla) = success ]; systemctl start ottla")
    topic.check_and_produce("after an upgrade")

    guest.do("echo a line > /var/log/test.log; ottla topic create logs -b localhost:9092; systemctl start ottla-collect")
    guest.do("grep -qm 1 'a line' < <(timeout 300 kcat -b localhost:9092 -C -t logs -u -q -E)")

    guest.do("dpkg -r ottla")
    check(guest.attempt("systemctl is-active ottla ottla-collect")[0], "a service runs after a removal")
    guest.do(f"dpkg -i {SHARED}/new.deb; systemctl is-active ottla")
    topic.check_and_produce("after a removal")

    check("rm -rf /var/lib/ottla\n" in guest.do("apt-get -y -o Dpkg::Use-Pty=0 purge ottla"), "a purge does not say where the data is")
    guest.do(f"[ ! -e /etc/ottla ]; dpkg -i {SHARED}/new.deb")
    check(guest.attempt("systemctl is-active ottla")[0], "the node runs on its old data with the default settings")
    guest.do("systemctl enable --now ottla")
    topic.check("after a purge")
    guest.do("systemctl stop ottla")


# ---- Docker ----


def wait_until_healthy(guest: Guest, container: str) -> None:
    """By the image's own health check."""
    state = f"docker inspect -f '{{{{.State.Status}}}} {{{{.State.Health.Status}}}}' {container}"
    guest.wait_until(f"[[ $({state}) =~ ^(exited|running\\ healthy) ]]")
    equal(guest.do(state), "running healthy\n", f"the state of {container}")


def start_node(guest: Guest, options: str) -> None:
    guest.do(f"docker run -d --name node -p 9092:9092 {options} ottla")
    wait_until_healthy(guest, "node")


def remove_node(guest: Guest) -> None:
    """Docker kills a node that outlasts the grace time, and its status is then 137."""
    equal(guest.do("docker stop -t 120 node > /dev/null; docker wait node"), "0\n", "the exit status after docker stop")
    guest.do("docker rm node")


def image_under_docker(guest: Guest) -> None:
    for options in ("", "--user 1234", "--read-only"):
        topic = Topic(guest, "localhost:9092")
        start_node(guest, options)
        topic.produce()
        topic.check(f"with {options or 'no options'}")
        remove_node(guest)

    topic = Topic(guest, "localhost:9092")
    options = f"--user 1234:4321 {RESTRICTED} -v kept:{DATA}"
    start_node(guest, options)
    topic.produce()
    topic.check_sql("docker exec node ottla")

    guest.do("docker kill node; docker start node")
    wait_until_healthy(guest, "node")
    topic.check_and_produce("after docker kill")

    remove_node(guest)
    start_node(guest, options)
    topic.check("in a new container")
    remove_node(guest)

    for volume in ("kept", "/srv/of-root"):
        status, said = guest.attempt(f"timeout 300 docker run --rm -v {volume}:{DATA} ottla")
        check(status == 1 and "chown -R 1000:1000" in said, f"with {volume}, which belongs to another user: status {status}, {said}")


# ---- Compose ----


def compose_file_under_docker(guest: Guest) -> None:
    topic = Topic(guest, "localhost:19092,localhost:29092,localhost:39092")
    guest.do(f"{COMPOSE} up --wait")
    for port in (19092, 29092, 39092):
        check_kafka_on_localhost(guest, port)
    check_only_loopbacks(guest, 8080, "curl -fsS http://{}/topics")
    topic.produce()

    leader = int(guest.do(f"kcat -b {topic.bootstrap} -L -m 60 -t orders | sed -n 's/.*leader \\([0-9]\\).*/\\1/p'"))
    guest.do(f"{COMPOSE} kill ottla-{leader}")
    topic.produce()
    topic.check("without the former leader")

    guest.do(f"{COMPOSE} up --wait; {COMPOSE} down")
    guest.do(f"echo 1 > /proc/sys/net/ipv6/conf/all/disable_ipv6; SECOND_LOOPBACK=127.0.0.2 {COMPOSE} up --wait")
    topic.check_and_produce("after down and up, without IPv6")


def build_artefacts(folder: str) -> dict[str, str]:
    program = release()
    run([f"{PACKAGING}/image/build", program, folder], seconds=600)
    old = run([f"{PACKAGING}/deb/build", program, folder], env={"VERSION": "1.0"}, seconds=600).split()[0]

    # A later version. The guest installs it three times, so it is not compressed and has no SQL.
    repack = "dpkg-deb -R $0 new; rm new/usr/lib/ottla/*; sed -i 's/^Version: .*/Version: 1.1/' new/DEBIAN/control; dpkg-deb -Znone -b new new.deb"
    run(["sh", "-ec", repack, old], cwd=folder, seconds=600)
    memory_limit.write_session(Path(folder, "session"))
    return {"session": f"{folder}/session", "old.deb": old, "new.deb": f"{folder}/new.deb", "image.tar": f"{folder}/ottla-image.tar",
            "compose.yaml": f"{ROOT}/packaging/compose/compose.yaml"}  # fmt: skip


@case(seconds=3000, needs=())
def systemd_docker_and_compose() -> None:
    with tempfile.TemporaryDirectory() as folder, running_guest(build_artefacts(folder), SHOW_LOGS) as guest:
        add_addresses(guest)
        package_under_systemd(guest)
        memory_limit.check_that_one_process_is_killed(guest)
        guest.do(f"systemctl start docker; docker load -i {SHARED}/image.tar")
        image_under_docker(guest)
        compose_file_under_docker(guest)


if __name__ == "__main__":
    main()
