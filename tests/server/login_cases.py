"""Logins with SASL as clients see them: users that come and go, sessions that end. Real clients are in tests/clients/logins."""

import base64
import contextlib
import functools
import mmap
import os
import resource
import signal
import tempfile
import time
import urllib.request
from unittest import mock

from lib import sasl, wire
from lib.broker import Broker, free_port, ottla_binary
from lib.case import Skip, case, check, equal, main, run, wait_for
from lib.certificates import Authority
from lib.nodes import BOTH, Nodes
from lib.records import batch
from lib.sasl import Guarded, Refused
from lib.web import Web

SCRAM_256 = 1
ILLEGAL_SASL_STATE, TOKEN_REQUEST_NOT_ALLOWED = 34, 64
USERS = (("admin", "adm;in="), ("alice", "secret"))
NOW = 1_700_000_000_000


def is_refused(broker, mechanism, *who):
    try:
        sasl.Connection(broker.guarded, mechanism, *who).close()
        return False
    except Refused:
        return True


def alter_user(connection, name, password):
    """None deletes the user."""
    change = {"deletions": [{"name": name, "mechanism": SCRAM_256}]}
    if password:
        salt = base64.b64encode(os.urandom(12))
        salted = sasl.salted("SCRAM-SHA-256", password, salt, 4096)
        change = {"upsertions": [{"name": name, "mechanism": SCRAM_256, "iterations": 4096, "salt": salt, "saltedPassword": salted}]}
    answer = connection.call("AlterUserScramCredentials", 0, **change)
    equal(answer["results"][0]["errorCode"], 0, f"the change of {name}")


@case(seconds=60, needs=())
def users_come_and_go():
    """Each change counts for the next login."""
    with Guarded().start() as broker, wire.Connection(broker.bootstrap) as admin:
        who = (broker, "SCRAM-SHA-256", "carol")
        check(is_refused(*who, "one"), "a user who is not there gets in")
        alter_user(admin, "carol", "one")
        wait_for(lambda: not is_refused(*who, "one"), "a new user to get in")
        alter_user(admin, "carol", "two")
        wait_for(lambda: is_refused(*who, "one"), "the old password to be refused")
        check(not is_refused(*who, "two"), "the new password is refused")
        alter_user(admin, "carol", None)
        wait_for(lambda: is_refused(*who, "two"), "a deleted user to be refused")


@case(seconds=60, needs=())
def a_request_in_the_middle_of_a_login_is_not_served():
    with Guarded(**{"connection.failed.authentication.delay.ms": 0}).start() as broker:
        for api, version, fields in (("CreateTopics", 7, {"topics": [{"name": "t", "numPartitions": 1, "replicationFactor": 1}]}),
                                     ("Metadata", 9, {"topics": [{"name": "t"}]}), ("ListGroups", 0, {})):  # fmt: skip
            with wire.Connection(broker.guarded) as c:
                c.call("SaslHandshake", 1, mechanism="PLAIN")
                equal(wire.errors_in(c.call(api, version, **fields)) - {0}, {ILLEGAL_SASL_STATE}, f"the errors of {api}")
                with contextlib.suppress(wire.Closed, ConnectionError):
                    check(False, f"a login after {api}: {sasl.exchange(c, 'PLAIN', 'alice', 'secret')}")

        with wire.Connection(broker.bootstrap) as c:
            equal(c.call("Metadata", 9, topics=None)["topics"], [], "the topics")


@case(seconds=60, needs=())
def sessions_end():
    """Who logs in again in time goes on; who does not is closed at the next request."""
    with Guarded(**{"connections.max.reauth.ms": 1500}).start() as broker:
        connect = lambda: sasl.Connection(broker.guarded, "PLAIN", "alice", "secret")  # noqa: E731
        with connect() as faithful, connect() as idle:

            def is_closed():
                if faithful.log_in("PLAIN", "alice", "secret") <= 0:
                    return True
                try:
                    idle.call("ListGroups", 0)
                    return False
                except wire.Closed:
                    return True

            wait_for(is_closed, "the session to end", pause=1.1)
            equal(faithful.call("ListGroups", 0)["errorCode"], 0, "who has logged in again")


@case(seconds=60, needs=())
def settings_of_one_listener_are_checked():
    """A value that is none must not leave the listener more open than it was meant to be."""
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        tls = authority.settings(authority.sign("/CN=broker"), ssl_client_auth="required")
        tls["listener.security.protocol.map"] = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,GUARDED:SASL_SSL"
        for key, value in (("ssl.client.auth", "true"), ("connections.max.reauth.ms", "never"), ("sasl.server.max.receive.size", "1k")):
            with Guarded(**tls, **{f"listener.name.guarded.{key}": value}) as broker:
                said = run(["sh", "-c", 'exec "$0" server "$1" 2>&1', ottla_binary(), broker.properties], seconds=20, status=1)
                check(key in said.splitlines()[-1] and value in said.splitlines()[-1], f"{key}={value}: {said}")
                check("set listener.name.guarded.ssl.client.auth" in said, f"the advice names a key without effect: {said}")


@case(seconds=60, needs=())
def quotas_know_the_user():
    """A limit of alice's is hers, by whichever mechanism she comes."""
    with Guarded().start() as broker, wire.Connection(broker.bootstrap) as admin:
        topics = [{"name": "t", "numPartitions": 1, "replicationFactor": 1}]
        equal(admin.call("CreateTopics", 7, topics=topics, timeoutMs=9000)["topics"][0]["errorCode"], 0, "creation")
        entity = [{"entityType": "user", "entityName": "alice"}]
        ops = [{"key": "producer_byte_rate", "value": 1000.0, "remove": False}]
        answer = admin.call("AlterClientQuotas", 1, entries=[{"entity": entity, "ops": ops}], validateOnly=False)
        equal(answer["entries"][0]["errorCode"], 0, "the quota")
        data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([b"x" * 100_000], now=NOW)}]}]

        def silenced(mechanism, user, password):
            with sasl.Connection(broker.guarded, mechanism, user, password) as c:
                return c.call("Produce", 9, acks=1, timeoutMs=5000, topicData=data)["throttleTimeMs"]

        wait_for(lambda: silenced("PLAIN", "alice", "secret"), "the quota to act")
        check(silenced("SCRAM-SHA-512", "alice", "secret"), "alice is not limited")
        check(not silenced("PLAIN", "bob", "b"), "bob is limited")


def inside(mechanism):
    """Settings of nodes that all log in to each other as admin, and let alice in, too."""
    module, users = "scram.Scram", ""
    if mechanism == "PLAIN":
        module, users = "plain.Plain", ' user_admin="adm;in=" user_alice="secret"'
    login = f'org.apache.kafka.common.security.{module}LoginModule required username="admin" password="adm;in="{users};'
    return {
        "listener_security_protocol_map": "CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
        "inter_broker_listener_name": "PLAINTEXT",
        "sasl_enabled_mechanisms": mechanism,
        "sasl_mechanism_inter_broker_protocol": mechanism,
        "sasl_mechanism_controller_protocol": mechanism,
        **{f"listener_name_{name}_{mechanism.lower()}_sasl_jaas_config": login for name in ("plaintext", "controller")},
    }


def log_in(mechanism, bootstrap, **more):
    return sasl.Connection(bootstrap, mechanism, "alice", "secret", **more)


@case(needs=())
def a_web_process_outlives_its_bootstrap_server():
    """Each login makes a new client, which has never reached the cluster."""
    with Nodes(BOTH, "broker", connect=functools.partial(log_in, "PLAIN"), **inside("PLAIN")) as nodes:
        with Web(nodes[2].bootstrap, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN") as web:

            def status(user, password):
                return web.ask("/api/session", "POST", {"user": user, "password": password})[0]

            equal(status("alice", "secret"), 200, "before")
            nodes[2].kill()
            equal([status("admin", "wrong"), status("admin", "adm;in=")], [401, 200], "a wrong password and the right one")


@case(seconds=120, needs=())
def nodes_log_in_to_each_other():
    """Brokers and controllers; also with users who are in the metadata, which they do not have at first. Their sessions end,
    and nobody notices."""
    for mechanism in ("PLAIN", "SCRAM-SHA-512"):
        users = [] if mechanism == "PLAIN" else [f"{mechanism}=[name={u},password={p}]" for u, p in USERS]
        connect = functools.partial(log_in, mechanism)
        settings = {**inside(mechanism), "connections_max_reauth_ms": 4000}  # a node logs in again in the last eighth
        with Nodes(BOTH, BOTH, BOTH, users=users, connect=connect, **settings) as nodes:
            equal(nodes.create(nodes[1], "t", 1, 3), 0, "creation")
            leader = nodes.in_sync(nodes[1], "t", 3)[0]["leaderId"]
            data = [{"name": "t", "partitionData": [{"index": 0, "records": batch([b"x"] * 10, now=NOW)}]}]
            end = time.monotonic() + 8
            while time.monotonic() < end:
                with connect(nodes[leader].bootstrap) as c:
                    answer = c.call("Produce", 9, acks=-1, timeoutMs=10000, topicData=data)
                    equal(answer["responses"][0]["partitionResponses"][0]["errorCode"], 0, "the error")
            for node in nodes.all:
                check(not node.says("session has expired"), f"node {node.id} ends the sessions of others")
            nodes[leader].kill()
            nodes[leader].start()
            nodes.complete()
            nodes.in_sync(nodes[leader], "t", 3)


@case(seconds=120, needs=("java",))
def nodes_log_in_to_apache_kafkas():
    """And the reverse: one of three nodes is Apache Kafka, and each has replicas of the others."""
    connect = functools.partial(log_in, "PLAIN")
    with Nodes(BOTH, BOTH, BOTH, kafka=3, connect=connect, **inside("PLAIN")) as nodes:
        equal(nodes.create(nodes[1], "t", 6, 3), 0, "creation")
        nodes.in_sync(nodes[1], "t", 3)
        equal({p["leaderId"] for p in nodes[2].partitions("t")}, {1, 2, 3}, "the leaders")


@case(seconds=60, needs=())
def what_others_may_read_is_said():
    """Tokens on their way to the controllers, and new passwords; once."""
    with Guarded(**{"delegation.token.secret.key": "k"}).start() as broker, wire.Connection(broker.bootstrap) as admin:
        for name in ("carol", "dave"):
            alter_user(admin, name, "one")
        said = broker.wait_for_log("AlterUserScramCredentials came through")
        check("delegation tokens are enabled, and reach the controllers through listener CONTROLLER" in said, said)
        equal(said.count("AlterUserScramCredentials came through listener PLAINTEXT, which is not encrypted"), 1, said)


def core_of(node, folder):
    """The core dump of a node that ends by SIGABRT; it began in the folder."""
    node.signal(signal.SIGABRT)
    node.ended(120)
    names = [name for name in os.listdir(folder) if name.startswith("core")]
    if not names:
        raise Skip("this machine writes no core dumps")
    return os.path.join(folder, names[0])


@case(seconds=120, needs=())
def core_dumps_have_no_passwords():
    """Neither those of the configuration, nor those of a JAAS file, with which nodes have logged in to each other."""
    with open("/proc/sys/kernel/core_pattern", encoding="ascii") as pattern:
        if pattern.read(1) in "|/":
            raise Skip("core dumps go elsewhere")
    own, secrets = os.getcwd(), {name: f"{name}{os.urandom(8).hex()}" for name in ("admin", "alice", "token", "store")}
    settings = {k: v for k, v in inside("PLAIN").items() if "jaas" not in k}
    settings |= {"delegation_token_secret_key": secrets["token"], "ssl_keystore_password": secrets["store"]}
    login = f'{sasl.MODULE} required username="admin" password="{secrets["admin"]}"'
    users = " ".join(f'user_{name}="{secrets[name]}"' for name in ("admin", "alice"))

    def connect(bootstrap, **more):
        return sasl.Connection(bootstrap, "PLAIN", "alice", secrets["alice"], **more)

    with tempfile.TemporaryDirectory() as folder:
        file = os.path.join(folder, "jaas.conf")
        with open(file, "w", encoding="ascii") as out:
            out.write(f"KafkaServer {{ {login} {users}; }};\n")
        options = f"-Djava.security.auth.login.config={file}"
        limits = resource.getrlimit(resource.RLIMIT_CORE)
        try:
            resource.setrlimit(resource.RLIMIT_CORE, (limits[1], limits[1]))
            os.chdir(folder)
            with mock.patch.dict(os.environ, KAFKA_OPTS=options):
                with Nodes(BOTH, "broker", connect=connect, broker_rack="in-the-open", **settings) as nodes:
                    for node in (nodes[2], nodes[1]):
                        path = core_of(node, folder)
                        with open(path, "rb") as core, mmap.mmap(core.fileno(), 0, access=mmap.ACCESS_READ) as memory:
                            check(memory.find(b"in-the-open") >= 0, "the dump is not one of this node")
                            found = [name for name, secret in secrets.items() if memory.find(secret.encode()) >= 0]
                        equal(found, [], f"passwords in the dump of node {node.id}")
                        os.unlink(path)
        finally:
            os.chdir(own)
            resource.setrlimit(resource.RLIMIT_CORE, limits)


@case(needs=())
def nodes_log_in_with_a_module_that_is_not_the_first():
    settings = {k: v for k, v in inside("PLAIN").items() if "jaas" not in k}
    kerberos = 'com.sun.security.auth.module.Krb5LoginModule required principal="kafka/localhost";'
    plain = f'{sasl.MODULE} required username="admin" password="secret" user_admin="secret";'

    with tempfile.NamedTemporaryFile("w") as file, mock.patch.dict(os.environ, KAFKA_OPTS=f"-Djava.security.auth.login.config={file.name}"):
        print(f"KafkaServer {{ {kerberos} {plain} }};", file=file, flush=True)
        with Nodes(BOTH, "broker", connect=lambda at, **more: sasl.Connection(at, "PLAIN", "admin", "secret", **more), **settings) as nodes:
            equal(nodes.create(nodes[2], "t", 1, 2), 0, "the creation of a topic on both nodes")


@case(seconds=60, needs=())
def a_password_in_the_metadata_empties_core_dumps():
    def dumps_memory():
        with open(f"/proc/{broker.process.pid}/coredump_filter", encoding="ascii") as f:
            return int(f.read(), 16) != 0

    def configure(setting):
        run([ottla_binary(), "config", "set", "broker", "1", setting, "-b", broker.bootstrap])

    with Broker("ottla") as broker:
        broker.start()
        configure("log.cleaner.threads=2")
        check(dumps_memory(), "a setting that is no password has emptied the dump")
        configure("listener.name.plaintext.oauthbearer.sasl.oauthbearer.client.credentials.client.secret=x")
        wait_for(lambda: not dumps_memory(), "the dump to be emptied")
        broker.stop()
        broker.start()
        wait_for(lambda: not dumps_memory(), "the dump to be emptied after a restart")


def counted(port, labels=""):
    """The clients that were let in and refused, at first and again."""
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=10) as answer:
        lines = dict(line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if not line.startswith("#"))
    names = ("successful_authentication", "failed_authentication", "successful_reauthentication", "failed_reauthentication")
    return [float(lines[f"kafka_server_socket_server_metrics_{name}_total{labels}"]) for name in names]


@case(seconds=60, needs=())
def logins_are_counted():
    port = free_port()
    with Guarded(**{"ottla.http.listeners": f"HTTP://127.0.0.1:{port}", "connections.max.reauth.ms": 60000}).start() as broker:
        before = counted(port)
        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret") as c:
            c.log_in("PLAIN", "alice", "secret")

            def is_refused_again():  # who comes again within a second is told that he is in
                try:
                    c.log_in("PLAIN", "alice", "x")
                except Refused as e:
                    return e.args[0]["errorCode"] == 58

            wait_for(is_refused_again, "a second login")
        check(is_refused(broker, "SCRAM-SHA-256", "alice", "x"), "a wrong password is let in")
        equal([now - then for now, then in zip(counted(port), before)], [1, 1, 1, 1], "what is counted")
        equal(counted(port, '{listener="GUARDED"}'), [1, 1, 1, 1], "what is counted of the listener")


@case(seconds=60, needs=())
def strangers_leave_nothing_behind():
    """A client that has not logged in may send a long name, but the broker does not keep all of it."""
    with Guarded().start() as broker, contextlib.ExitStack() as all_of_them:
        before = broker.memory()
        for _ in range(400):
            c = all_of_them.enter_context(wire.Connection(broker.guarded))
            c.call("ApiVersions", 3, clientSoftwareName="n" * 32_000, clientSoftwareVersion="1" * 32_000)
        grown = broker.memory() - before
        check(grown < 12 << 20, f"{grown} bytes for the names of strangers")


@case(seconds=60, needs=())
def tokens_count_on_all_nodes():
    """A delegation token is made and ended through a broker that is not the controller, and lets its owner in at each. It makes
    no other."""
    settings = {**inside("PLAIN"), "sasl_enabled_mechanisms": "PLAIN,SCRAM-SHA-256", "delegation_token_secret_key": "k"}
    connect = functools.partial(log_in, "PLAIN")
    with Nodes(BOTH, "broker", connect=connect, **settings) as nodes, connect(nodes[2].bootstrap) as alice:
        token = alice.call("CreateDelegationToken", 3, renewers=[], maxLifetimeMs=-1)
        equal((token["errorCode"], token["principalName"]), (0, "alice"), "the token")
        who = (token["tokenId"], base64.b64encode(token["hmac"]).decode(), ",tokenauth=true")

        def is_let_in(node):
            try:
                with sasl.Connection(node.bootstrap, "SCRAM-SHA-256", *who) as c:
                    more = c.call("CreateDelegationToken", 3, renewers=[], maxLifetimeMs=-1)
                    equal((more["errorCode"], more["principalName"]), (TOKEN_REQUEST_NOT_ALLOWED, "alice"), "another token")
                    return True
            except Refused:
                return False

        for node in nodes.all:
            wait_for(lambda n=node: is_let_in(n), f"node {node.id} to know the token")
        equal(alice.call("ExpireDelegationToken", 2, hmac=token["hmac"], expiryTimePeriodMs=-1)["errorCode"], 0, "its end")
        for node in nodes.all:
            wait_for(lambda n=node: not is_let_in(n), f"node {node.id} to forget the token")


@case(seconds=60, needs=())
def only_users_log_in_by_tokens():
    """The right to make a token for another owner is about the type and the name; a session would have the name alone."""
    with Guarded(**{"delegation.token.secret.key": "k"}).start() as broker:
        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret") as alice:
            fields = {"ownerPrincipalType": "Guest", "ownerPrincipalName": "bob", "renewers": [], "maxLifetimeMs": -1}
            token = alice.call("CreateDelegationToken", 3, **fields)
            equal(token["errorCode"], 0, "the error")
            wait_for(lambda: alice.call("DescribeDelegationToken", 3, owners=None)["tokens"], "the broker to know the token")
        who = (token["tokenId"], base64.b64encode(token["hmac"]).decode(), ",tokenauth=true")
        check(is_refused(broker, "SCRAM-SHA-256", *who), "a guest gets in as the user of that name")


@case(seconds=60, needs=())
def a_session_that_is_over_serves_nothing():
    """A token stays known for a while after its time. Who logs in with it then sends a request in the same breath."""
    with Guarded(**{"delegation.token.secret.key": "k"}).start() as broker:
        with sasl.Connection(broker.guarded, "PLAIN", "alice", "secret") as alice:
            token = alice.call("CreateDelegationToken", 3, renewers=[], maxLifetimeMs=1)
        who = ("SCRAM-SHA-256", token["tokenId"], base64.b64encode(token["hmac"]).decode(), ",tokenauth=true")
        wait_for(lambda: not is_refused(broker, *who), "the broker to know the token")
        with wire.Connection(broker.guarded) as c:
            equal(c.call("SaslHandshake", 1, mechanism=who[0])["errorCode"], 0, "the error")
            steps, parts, real = sasl.scram(*who), [], c.send_raw
            last = steps.send(c.call("SaslAuthenticate", 2, authBytes=next(steps))["authBytes"])
            c.send_raw = parts.append
            c.send("SaslAuthenticate", 2, authBytes=last)
            c.send("Metadata", 9, topics=None)
            real(b"".join(parts))
            answer = c.receive()
            equal((answer["errorCode"], answer["sessionLifetimeMs"]), (0, 0), "the login")
            try:
                check(False, f"it is answered: {c.receive()}")
            except wire.Closed:
                pass


@case(seconds=60, needs=())
def passwords_stay_secret():
    """They are in no answer, no line of the log, and nothing that other users of the machine see."""
    word = "Kx7unseen"
    module = f'{sasl.MODULE} required username="n" password="{word}" user_alice="{word}";'
    with Guarded(**{"listener.name.guarded.plain.sasl.jaas.config": module}).start() as broker:
        with sasl.Connection(broker.guarded, "PLAIN", "alice", word) as c:
            asked = [{"resourceType": 4, "resourceName": "1", "configurationKeys": None}]
            told = repr(c.call("DescribeConfigs", 4, resources=asked, includeSynonyms=True))
        check("guarded.plain.sasl.jaas.config" in told, "the key is not there")
        check(is_refused(broker, "PLAIN", word, word + "x"), "a stranger gets in")
        with open(f"/proc/{broker.process.pid}/cmdline", encoding="utf-8") as words:
            told += words.read() + broker.log_tail(1000)
        check(word not in told, "the password is told")


if __name__ == "__main__":
    main()
