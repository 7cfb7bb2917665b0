"""Kernel TLS on Debian's kernel, in one boot of the guest: a node under its systemd unit serves kcat, and then the unit tests of TLS run."""
import os
import re
from pathlib import Path

from guest import SHARED, Guest, built_root, running_guest
from lib.broker import reference
from lib.case import ROOT, case, case_folder, check, equal, main, run
from lib.certificates import Authority

KCAT = f"kcat -b 127.0.0.1:9092 -X security.protocol=SSL -X ssl.ca.location={SHARED}/authority.pem -t orders -m 60"
HTTP_LIBRARY = "/usr/lib/x86_64-linux-gnu/libmicrohttpd.so.12"  # the node loads it for /metrics, so ldd does not list it
RECORDS, RECORD_BYTES = 40, 100000
PROPERTIES = """\
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:9093
controller.listener.names=CONTROLLER
listeners=SSL://127.0.0.1:9092,CONTROLLER://127.0.0.1:9093
listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL
inter.broker.listener.name=SSL
log.dirs=/var/lib/ottla/data
ottla.http.listeners=HTTP://127.0.0.1:9644
ssl.keystore.type=PEM
ssl.keystore.location=/etc/ottla/broker.pem
ssl.truststore.type=PEM
ssl.truststore.location=/etc/ottla/authority.pem
"""


def guest_files() -> dict[str, str]:
    authority = Authority(case_folder())
    Path(authority.path("properties")).write_text(PROPERTIES)
    programs = {"ottla": os.environ["OTTLA"], "test_tls": f"{os.environ['BUILD']}/tests/unit/test_tls"}
    libraries = dict(re.findall(r"(lib\S+) => (/\S+)", run(["ldd", HTTP_LIBRARY, *programs.values()])))
    libraries[os.path.basename(HTTP_LIBRARY)] = HTTP_LIBRARY
    return {**programs, **libraries, "authority.pem": authority.certificate, "broker.pem": authority.sign("/CN=broker"),
            "server.properties": authority.path("properties"), "unit": f"{ROOT}/packaging/systemd/ottla.service"}  # fmt: skip


def install_node(guest: Guest) -> None:
    guest.do(f"""cd {SHARED}
        cp --update=none lib* /usr/lib/x86_64-linux-gnu/
        ln -s {SHARED}/ottla /usr/bin/
        useradd --system ottla
        install -D -m 644 -t /etc/ottla server.properties *.pem
        ottla storage format --cluster-id {reference.CLUSTER_ID} --config /etc/ottla/server.properties
        chown -R ottla: /var/lib/ottla
        sed 's|@PREFIX@|/usr|; s|@ETC@|/etc|' unit > /etc/systemd/system/ottla.service""")


def kernel_sockets(guest: Guest) -> int:
    """How many sockets the kernel has encrypted for, by its own count."""
    return int(guest.do("grep -w TlsTxSw /proc/net/tls_stat").split()[1])


def kernel_bytes(guest: Guest) -> int:
    return int(guest.do("curl -fsS http://127.0.0.1:9644/metrics | grep ^ottla_network_kernel_tls_bytes_total").split()[1])


def check_records(guest: Guest) -> None:
    guest.do(f"{KCAT} -C -e -q -X check.crcs=true -X socket.receive.buffer.bytes=65536 | cmp - /run/records")


@case(seconds=3000, needs=())
def the_kernel_encrypts_fetches() -> None:
    built_root()  # skips the case on other machines
    with running_guest(guest_files()) as guest:
        install_node(guest)
        guest.do("[ ! -e /proc/net/tls_stat ]; systemctl start ottla")  # the unit must load the module
        guest.wait_until("journalctl -u ottla | grep 'listener SSL uses kernel TLS'")

        guest.do(f"head -c {RECORDS * RECORD_BYTES * 3 // 4} /dev/urandom | base64 -w {RECORD_BYTES} | tee /run/records | {KCAT} -P")
        equal(kernel_sockets(guest), 0, "sockets with kernel TLS after producing")
        check_records(guest)
        equal(kernel_sockets(guest), 1, "sockets with kernel TLS after consuming")
        check(kernel_bytes(guest) >= RECORDS * RECORD_BYTES, "not all records were sent by kernel TLS")

        guest.do("echo ottla.ssl.kernel.enable=false >> /etc/ottla/server.properties; systemctl restart ottla")
        check_records(guest)
        equal((kernel_sockets(guest), kernel_bytes(guest)), (1, 0), "sockets and bytes after kernel TLS was turned off")

        guest.do(f"systemctl stop ottla; {SHARED}/test_tls")
        check(kernel_sockets(guest) > 1, "the unit tests did not use kernel TLS")


if __name__ == "__main__":
    main()
