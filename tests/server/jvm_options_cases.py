"""Options for Apache Kafka's JVM in a node's environment: where they count, which stop the start, and revocation lists."""

import contextlib
import http.server
import os
import socket
import subprocess
import tempfile
import threading
from unittest import mock

from lib import sasl, wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, wait_for
from lib.certificates import Authority, Secured
from lib.nodes import Nodes
from lib.sasl import MODULE, Guarded
from lib.web import Web

REVOCATION = "-Dcom.sun.net.ssl.checkRevocation=true"
POINTS = "-Dcom.sun.security.enableCRLDP=true"


def write(path, text):
    """Replaces the file as a whole."""
    with open(f"{path}.new", "w", encoding="utf-8") as out:
        out.write(text)
    os.rename(f"{path}.new", path)
    return path


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def refusal(broker, **environment):
    """What a node says that does not start."""
    got = subprocess.run([ottla_binary(), "server", broker.properties], env={**os.environ, **environment}, capture_output=True, text=True,
                         timeout=20, check=False)  # fmt: skip
    equal(got.returncode, 1, f"the status with {environment}")
    return got.stderr


def without_plain_users():
    """A node that has to find the users of PLAIN in a JAAS file."""
    broker = Guarded()
    lines = read(broker.properties).splitlines(keepends=True)
    write(broker.properties, "".join(line for line in lines if "plain.sasl.jaas.config" not in line))
    return broker


@case(needs=())
def a_jaas_file_is_found_wherever_java_would():
    with tempfile.TemporaryDirectory() as folder:
        login = f'\ufeffKafkaServer {{\r\n {MODULE} required user_carol="c";\r\n}};'  # as Windows saves it
        option = "-Djava.security.auth.login.config="
        plain, spaced = (write(os.path.join(folder, name), login) for name in ("jaas.conf", "my jaas.conf"))
        arguments = write(os.path.join(folder, "arguments"), f'# not {option}/none\n"{option}{spaced}"\r\n')
        for environment in (
            {"JAVA_TOOL_OPTIONS": f'-Xmx1g {option}"{spaced}"'},
            {"JDK_JAVA_OPTIONS": f"@{arguments}"},
            {"KAFKA_JMX_OPTS": f"{option}file://{plain}", "JAVA_TOOL_OPTIONS": f"{option}/none"},
            {"EXTRA_ARGS": f"-name kafkaServer {option}{plain}", "KAFKA_OPTS": f"{option}/none"},
            {"_JAVA_OPTIONS": f"{option}={plain}", "EXTRA_ARGS": f"{option}/none"},
            {"JAVA_DEBUG_OPTS": f"{option}{plain}", "KAFKA_DEBUG": "y"},
            {"JAVA_DEBUG_OPTS": f"{option}/none", "KAFKA_HEAP_OPTS": f"{option}{plain}"},
        ):
            with mock.patch.dict(os.environ, environment), without_plain_users() as broker:
                sasl.Connection(broker.start().guarded, "PLAIN", "carol", "c").close()


@case(needs=())
def a_jaas_file_may_name_properties():
    with tempfile.TemporaryDirectory() as folder, without_plain_users() as broker:
        jaas = write(os.path.join(folder, "jaas.conf"), f"KafkaServer {{ {MODULE} " + 'required user_carol="a${word}${/}${{b}}${"; };')
        option = f"-Djava.security.auth.login.config={jaas}"
        check("user_carol has a ${name}" in refusal(broker, KAFKA_OPTS=option), "the name of a property has become a password")
        with mock.patch.dict(os.environ, KAFKA_OPTS=f"{option} -Dword=${{x}}"):
            sasl.Connection(broker.start().guarded, "PLAIN", "carol", "a${x}/${{b}}${").close()


@case(needs=())
def an_option_that_is_not_followed_stops_the_start():
    with tempfile.TemporaryDirectory() as folder, Guarded() as broker:
        security = write(os.path.join(folder, "java.security"), "networkaddress.cache.ttl=5\nocsp.enable=true\n")
        for variable, option, words in (
            ("KAFKA_OPTS", "-Docsp.enable=true", "ocsp.enable in KAFKA_OPTS concerns security"),
            ("JAVA_TOOL_OPTIONS", "-Djava.security.manager", "java.security.manager in JAVA_TOOL_OPTIONS"),
            ("KAFKA_HEAP_OPTS", "-Xmx1g -DsocksProxyHost=127.0.0.1", "use an HTTP proxy"),
            ("EXTRA_ARGS", "-Djdk.tls.server.protocols=TLSv1.3", "set ssl.enabled.protocols"),
            ("KAFKA_OPTS", f"-Djava.security.properties={security}", f"ocsp.enable in {security}"),
            ("KAFKA_OPTS", f"@{folder}/none", "cannot be read"),
            ("KAFKA_OPTS", f"-Dorg.apache.kafka.disallowed.login.modules={MODULE}", f"{MODULE} is not allowed"),
        ):
            said = refusal(broker, **{variable: option})
            check(words in said, f"{option}: {said}")

    usual = "-Xmx1g -javaagent:/exporter.jar=7071:k.yml -Djava.security.egd=file:/dev/./urandom -Dcom.sun.management.jmxremote.ssl=false"
    with mock.patch.dict(os.environ, KAFKA_OPTS=f"{usual} -Djavax.net.debug=ssl -Djdk.tls.ephemeralDHKeySize=2048"), Broker("ottla") as broker:
        check(broker.start().alive(), "harmless options stop the node")


def gets_in(broker, store):
    try:
        with broker.connect(store) as connection:
            return connection.call("ApiVersions", 0)["errorCode"] == 0
    except (OSError, wire.Closed):
        return False


@case(needs=())
def revocation_lists_in_the_trust_store():
    with mock.patch.dict(os.environ, KAFKA_OPTS=REVOCATION), Secured(ssl_client_auth="required") as broker:
        authority = broker.authority
        alice, bob = authority.sign("/CN=alice"), authority.sign("/CN=bob")
        check("there are no revocation lists" in refusal(broker), "a node that would refuse everybody starts")

        trust = write(authority.path("trust.pem"), read(authority.certificate) + authority.revocation_list(bob))
        broker.configure({"ssl.truststore.location": trust})
        broker.start()
        equal((gets_in(broker, alice), gets_in(broker, bob)), (True, False), "whether alice and bob get in")
        broker.wait_for_log("certificate revoked")

        write(trust, read(authority.certificate) + authority.revocation_list(alice, bob))
        wait_for(lambda: not gets_in(broker, alice), "the new list")


@contextlib.contextmanager
def serving(documents, gates=None):
    """Yields the URL of a server of {path: text}, and the paths that it was asked for. gates: {path: an event that its answer waits for}."""
    asked = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            if gates and self.path in gates:
                gates[self.path].wait(60)
            self.send_response(200 if self.path in documents else 404)
            self.end_headers()
            self.wfile.write(documents.get(self.path, "").encode())

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", asked
        finally:
            for gate in (gates or {}).values():
                gate.set()
            server.shutdown()


@case(needs=())
def revocation_lists_at_distribution_points():
    """A certificate without a good list is refused, as in Java. One that the authority has not signed makes the node fetch nothing."""
    documents = {}
    with serving(documents) as (url, asked), Secured(ssl_client_auth="required") as broker:
        authority = broker.authority
        os.mkdir(authority.path("other"))
        namesake = Authority(authority.path("other"))

        def sign(name, point, signer=authority):
            return signer.sign(f"/CN={name}", extensions=f"crlDistributionPoints=URI:{point}\nauthorityKeyIdentifier=none")

        stores = {
            "good": sign("good", f"{url}/list"),
            "revoked": sign("revoked", f"{url}/list"),
            "list is missing": sign("missing", f"{url}/missing"),
            "list of another": sign("misled", f"{url}/other"),
            "names no list": authority.sign("/CN=plain"),
            "stranger": sign("stranger", f"{url}/stranger", namesake),
        }
        documents.update({"/list": authority.revocation_list(stores["revoked"]), "/other": namesake.revocation_list()})
        file = write(authority.path("list.crl"), authority.revocation_list())
        by_file = sign("by-file", f"file://{file}")
        with mock.patch.dict(os.environ, JAVA_TOOL_OPTIONS=f"{REVOCATION} {POINTS}"):
            broker.start()

        equal([name for name, store in stores.items() if gets_in(broker, store)], ["good"], "who gets in")
        check("/stranger" not in asked, "a stranger has chosen what the node fetches")

        # A list is reloaded, and a client that was let in before cannot resume its session.
        with broker.connect(by_file) as connection:
            connection.call("ApiVersions", 0)
            check(not connection.socket.session.has_ticket, "the client could resume its session")
        write(file, authority.revocation_list(by_file))
        wait_for(lambda: not gets_in(broker, by_file), "the new list")


def reaches(port):
    with socket.socket() as s:
        return s.connect_ex(("127.0.0.1", port)) == 0


def checking_points():
    return mock.patch.dict(os.environ, KAFKA_OPTS=f"{REVOCATION} {POINTS}")


def with_point(authority, name, point, **more):
    return authority.sign(f"/CN={name}", extensions=f"crlDistributionPoints=URI:{point}", **more)


@case(needs=())
def a_list_outlasts_the_renewal_of_a_certificate():
    documents = {}
    with serving(documents) as (url, _), Secured(ssl_client_auth="required") as broker:
        alice = with_point(broker.authority, "alice", f"{url}/list")
        documents["/list"] = broker.authority.revocation_list()
        with checking_points():
            broker.start()
        wait_for(lambda: gets_in(broker, alice), "the list")

        documents.clear()
        broker.authority.sign("/O=Tests/CN=broker", to=broker.store)
        broker.wait_for_log("has loaded new key and trust stores")
        check(gets_in(broker, alice), "the list is forgotten while its server is down")


@case(needs=())
def all_logins_of_a_web_process_share_the_lists():
    documents = {}
    with serving(documents) as (url, _), Secured() as broker:
        with_point(broker.authority, "broker", f"{url}/list", to=broker.store)
        documents["/list"] = broker.authority.revocation_list()
        broker.configure({"listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL",
                          "sasl.enabled.mechanisms": "PLAIN",
                          "listener.name.secure.plain.sasl.jaas.config": f'{MODULE} required user_alice="a" user_bob="b";'})  # fmt: skip
        broker.start()
        settings = ("security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", f"ssl.ca.location={broker.authority.certificate}")
        with checking_points(), Web(broker.secure, *(f"-X{s}" for s in settings)) as web:
            wait_for(lambda: web.ask("/api/session", "POST", {"user": "alice", "password": "a"})[0] == 200, "the list")
            documents.clear()
            equal(web.ask("/api/session", "POST", {"user": "bob", "password": "b"})[0], 200, "a login while the list's server is down")


@case(needs=())
def a_nodes_loop_goes_on_while_a_handshake_waits_for_a_list():
    """The broker's question to the controller has a shorter time limit than the wait for a list. A loop that is blocked would miss it."""
    documents, gates = {}, {"/list": threading.Event()}
    with serving(documents, gates) as (url, asked), tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        documents["/list"] = authority.revocation_list()
        stores = (with_point(authority, "controller", f"{url}/list"), authority.sign("/CN=broker"))
        settings = {**authority.settings(stores), "listener.security.protocol.map": "CONTROLLER:SSL,PLAINTEXT:PLAINTEXT"}
        with Nodes("controller", "broker", later=2, **settings) as nodes:
            wait_for(lambda: reaches(nodes[1].controller_port), "the controller")
            with checking_points():
                nodes[2].start()
            wait_for(lambda: asked and nodes[2].says("no controller answers"), "the time limit")
            first = next(line for line in read(nodes[2].log).splitlines() if "no controller answers" in line)
            check("unable to get certificate CRL" not in first, f"the loop has waited for the list: {first}")

            gates["/list"].set()
            nodes.complete()


@case(needs=())
def commands_check_revocation():
    """Also those that leave records to librdkafka."""
    with Secured().start() as broker:
        authority = broker.authority

        def status(*words, stdin="", **environment):
            words = [ottla_binary(), *words, "-b", broker.secure, "-X", "security.protocol=SSL", "-X", f"ssl.ca.location={trust}"]
            return subprocess.run(words, input=stdin, env={**os.environ, **environment}, capture_output=True, text=True, timeout=50,
                                  check=False).returncode  # fmt: skip

        for revoked, wanted in (((), 0), ((broker.store,), 1)):
            trust = write(authority.path("trust.pem"), read(authority.certificate) + authority.revocation_list(*revoked))
            equal(status("topic", "list", KAFKA_OPTS=REVOCATION), wanted, f"topic list, with {len(revoked)} revoked")
            equal(status("topic", "list", "-X", f"ssl.crl.location={trust}"), wanted, f"ssl.crl.location, with {len(revoked)} revoked")
            equal(status("produce", "t", stdin="a\n", KAFKA_OPTS=REVOCATION), wanted, f"produce, with {len(revoked)} revoked")


if __name__ == "__main__":
    main()
