"""Secured clusters: every protocol and mechanism between nodes, of ottla alone and with one of Apache Kafka; and a secured cluster
of Apache Kafka whose nodes are replaced by ottla's, and back. All have an authorizer, for which only the nodes and alice are super
users."""

import base64
import concurrent.futures
import contextlib
import functools
import os
import signal
import tempfile
from unittest import mock

from lib import bound, certificates, sasl
from lib.broker import reference
from lib.case import case, check, equal, main, wait_for
from lib.certificates import Authority
from lib.everywhere import SECURITY
from lib.identity import Provider
from lib.load import Load
from lib.nodes import BOTH, Nodes
from lib.realm import REALM, Realm
from lib.records import batch
from mixtures_cases import mixture

MECHANISMS = (*sasl.MECHANISMS, "OAUTHBEARER", "GSSAPI")
WAYS = [("SSL", None), *((protocol, mechanism) for protocol in ("SASL_PLAINTEXT", "SASL_SSL") for mechanism in MECHANISMS)]
LISTENERS = ("plaintext", "controller")  # their names in lib/nodes.py
USERS = [f"{mechanism}=[name=node,password=n]" for mechanism in sasl.HASHES]
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:node;User:CN=node;User:kafka;User:alice",
}
TOPIC_AUTHORIZATION_FAILED = 29
TIMEOUT = 180  # seconds, for JVMs on a small machine


def for_listeners(mechanism, **keys):
    return {f"listener.name.{name}.{mechanism.lower()}.sasl.{k.replace('_', '.')}": v for name in LISTENERS for k, v in keys.items()}


def passwords(mechanism):
    if mechanism == "PLAIN":
        return for_listeners("PLAIN", jaas_config=f'{sasl.MODULE} required username="node" password="n" user_node="n" user_alice="secret";')
    return for_listeners(mechanism, jaas_config=f'{SECURITY}.scram.ScramLoginModule required username="node" password="n";')


def tokens(folder, stack):
    provider = Provider(folder, key="RS256")
    keys, token = f"file://{provider.publish('key')}", provider.path("token")
    with open(token, "w", encoding="ascii") as out:
        out.write(provider.token("key", sub="node"))
    stack.enter_context(mock.patch.dict(os.environ, JAVA_TOOL_OPTIONS=f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={keys},file://{token}"))
    classes = f"{SECURITY}.oauthbearer.OAuthBearer"
    return {
        "sasl.oauthbearer.jwks.endpoint.url": keys,
        "sasl.oauthbearer.token.endpoint.url": f"file://{token}",
        "sasl.oauthbearer.expected.audience": "kafka",
        "sasl.oauthbearer.allow.unverified.issuer": "true",
        **for_listeners(
            "OAUTHBEARER",
            jaas_config=f"{classes}LoginModule required;",
            login_callback_handler_class=f"{classes}LoginCallbackHandler",
            server_callback_handler_class=f"{classes}ValidatorCallbackHandler",
        ),
    }


def tickets(folder, stack):
    realm = stack.enter_context(Realm(folder, "kafka/localhost"))
    stack.enter_context(mock.patch.dict(os.environ, KRB5_CONFIG=realm.config, JAVA_TOOL_OPTIONS=f"-Djava.security.krb5.conf={realm.config}"))
    module = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true"
    login = f'{module} keyTab="{realm.keytab}" principal="kafka/localhost@{REALM}";'
    return {"sasl.kerberos.service.name": "kafka", **for_listeners("GSSAPI", jaas_config=login)}


@contextlib.contextmanager
def secured(protocol, mechanism, mixed):
    """The arguments of Nodes, and the authority. Alice logs in by PLAIN. So do nodes to controllers if the mechanism is SCRAM and
    there are some of Apache Kafka, which cannot take it."""
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        authority = Authority(folder)
        store = authority.sign("/CN=node")
        context = None if protocol == "SASL_PLAINTEXT" else authority.client(store)
        settings = {
            "listener.security.protocol.map": f"CONTROLLER:{protocol},PLAINTEXT:{protocol}",
            "inter.broker.listener.name": "PLAINTEXT",
            **authority.settings(store),
            **AUTHORIZER,
        }
        if mechanism:
            settings |= {
                "sasl.enabled.mechanisms": ",".join({mechanism, "PLAIN"}),
                "sasl.mechanism.inter.broker.protocol": mechanism,
                "sasl.mechanism.controller.protocol": "PLAIN" if mixed and mechanism in sasl.HASHES else mechanism,
                **passwords("PLAIN"),
                **(passwords(mechanism) if mechanism in sasl.MECHANISMS else {"OAUTHBEARER": tokens, "GSSAPI": tickets}[mechanism](folder, stack)),
            }
            settings["connect"] = lambda at, **more: sasl.Connection(at, "PLAIN", "alice", "secret", context=context, **more)
        else:
            settings |= {"ssl.client.auth": "required", "connect": functools.partial(certificates.Connection, context=context)}
        yield {"users": USERS, **settings}, authority


def replicate(protocol, mechanism, mixed):
    """Each node leads a partition that the two others follow."""
    with secured(protocol, mechanism, mixed) as (settings, _), Nodes(BOTH, BOTH, BOTH, kafka=3 if mixed else None, **settings) as nodes:
        equal(nodes.create(nodes[3], "t", 3, 3), 0, "creation")
        partitions = nodes.in_sync(nodes[1], "t", 3)
        equal({p["leaderId"] for p in partitions}, {1, 2, 3}, "the leaders")
        for p in partitions:

            def written(p=p):
                data = [{"name": "t", "partitionData": [{"index": p["partitionIndex"], "records": batch([b"x"])}]}]
                answer = nodes[p["leaderId"]].ask("Produce", 9, acks=-1, timeoutMs=3000, topicData=data)
                return answer and not answer["responses"][0]["partitionResponses"][0]["errorCode"]

            wait_for(written, f"all nodes to have a record of node {p['leaderId']}")
        nodes.in_sync(nodes[1], "t", 3)


def register(protocol, mechanism, mixed):
    def one():
        replicate(protocol, mechanism, mixed)

    one.__name__ = "/".join(("mixed" if mixed else "ottla", "-".join(filter(None, (protocol, mechanism))).lower()))
    case(seconds=300, needs=("java",) if mixed else ())(one)


for mixed_ in (False, True):
    for way in WAYS:
        register(*way, mixed_)


@case(seconds=900, needs=("python",), alone=True)
def under_faults():
    """Nodes are killed, cut off and lose disks, while clients work by their ACLs and a stranger tries without any."""
    mixture("secured")


# ---- from Apache Kafka to ottla, and back ----


def start_kafka(node):
    node.process = reference.start(node.folder, node.port, seconds=TIMEOUT, popen=bound.popen)


class Users:
    """Each may describe the topic of its own name, and has a password and a delegation token."""

    def __init__(self, nodes, context):
        self.nodes, self.context, self.tokens = nodes, context, {}

    def log_in(self, node, *who):
        return sasl.Connection(node.bootstrap, "SCRAM-SHA-512", *who, context=self.context)

    def add(self, name):
        node, salt = self.nodes[1], os.urandom(12)
        user = {"name": name, "mechanism": 2, "iterations": 4096, "salt": salt, "saltedPassword": sasl.salted("SCRAM-SHA-512", name, salt, 4096)}
        rule = {"resourceType": 2, "resourceName": name, "resourcePatternType": 3, "principal": f"User:{name}", "host": "*",
                "operation": 8, "permissionType": 3}  # fmt: skip
        with self.nodes.connect(node.bootstrap, seconds=TIMEOUT) as c:
            equal(c.call("AlterUserScramCredentials", 0, upsertions=[user])["results"][0]["errorCode"], 0, "the user")
            equal(c.call("CreateAcls", 3, creations=[rule])["results"][0]["errorCode"], 0, "the rule")
            token = c.call("CreateDelegationToken", 3, ownerPrincipalType="User", ownerPrincipalName=name, renewers=[], maxLifetimeMs=-1)
        equal(token["errorCode"], 0, "the token")
        self.tokens[name] = (token["tokenId"], base64.b64encode(token["hmac"]).decode(), ",tokenauth=true")

    def denied(self, node, who):
        """The topics that the node hides from this user; None if the user may not log in."""
        try:
            with self.log_in(node, *who) as c:
                asked = [{"name": name} for name in (*self.tokens, "t")]
                topics = c.call("Metadata", 9, topics=asked, allowAutoTopicCreation=False)["topics"]
        except sasl.Refused:
            return None
        return {t["name"] for t in topics if t["errorCode"] == TOPIC_AUTHORIZATION_FAILED}

    def check(self, node):
        for name, token in self.tokens.items():
            for who in ((name, name), token):
                wait_for(lambda w=who, n=name: self.denied(node, w) == {*self.tokens, "t"} - {n}, f"node {node.id} to know {name}")
            check(self.denied(node, (name, "wrong")) is None, f"node {node.id} takes a wrong password")


@case(seconds=1500, needs=("java",), alone=True)
def from_apache_kafka_and_back():
    """Node by node on the same directories, while a client writes. Users, rules and tokens that either has made count with both."""
    with secured("SASL_SSL", "SCRAM-SHA-512", mixed=True) as (settings, authority), contextlib.ExitStack() as stack:
        nodes = stack.push(Nodes(BOTH, BOTH, BOTH, delegation_token_secret_key="k", min_insync_replicas=2, **settings))
        with concurrent.futures.ThreadPoolExecutor(len(nodes.all)) as pool:  # none serves before there is a majority
            list(pool.map(start_kafka, nodes.all))
            nodes.complete(TIMEOUT)
            equal(nodes.create(nodes[1], "t", 1, 3), 0, "creation")
            users = Users(nodes, authority.client())
            client = {"security.protocol": "SASL_SSL", "ssl.ca.location": authority.certificate, "sasl.mechanism": "PLAIN",
                      "sasl.username": "alice", "sasl.password": "secret"}  # fmt: skip
            load = Load(nodes, "t", lambda n: n.bootstrap, *(f"-X{key}={value}" for key, value in client.items()))
            for name, start in (("bob", lambda n: n.start()), ("carol", start_kafka)):
                users.add(name)
                for node in nodes.all:
                    node.signal(signal.SIGTERM)
                    check(node.ended(TIMEOUT) in (0, 128 + signal.SIGTERM), f"node {node.id} has not stopped cleanly")
                    start(node)
                    nodes.complete(TIMEOUT)
                    nodes.in_sync(node, "t", 3)
                    users.check(node)
            load.end()


if __name__ == "__main__":
    main()
