"""`ottla doctor --migration`. A mock stands for what no published release can show: plug-ins, and releases of the future.
migration.py, directories_cases.py and zookeeper_cases.py run it against real clusters, too."""

import contextlib
import socket
import struct
import threading

from takeover import TIMEOUT, diagnose, insist, kafka_3, problems

from lib import wire
from lib.broker import ottla_binary, reference
from lib.case import case, check, equal, main, run, wait_for
from lib.dead_port import dead
from lib.disks import create

STATIC, TOPIC, CLUSTER = 4, 2, 4
VERSIONS = {"ApiVersions": 3, "Metadata": 8, "DescribeConfigs": 3, "DescribeQuorum": 0, "Fetch": 12}


class MockBroker:
    """Node 1, a broker and controller. settings: None stands for a hidden value. silent: brokers that do not answer."""

    def __init__(self, settings=None, levels=None, software=30, replicas=(1,), silent=(), voters=(1,)):
        self.listener = socket.create_server(("127.0.0.1", 0))
        port = self.listener.getsockname()[1]
        self.bootstrap = f"127.0.0.1:{port}"
        self.settings = reference.properties("/kafka", port, dead().port, settings)
        levels = {"metadata.version": 30} if levels is None else levels

        self.answers = {
            "ApiVersions": {
                "apiKeys": [{"apiKey": wire.api_named(name).key, "maxVersion": last} for name, last in VERSIONS.items()],
                "supportedFeatures": [{"name": "metadata.version", "minVersion": 1, "maxVersion": software}],
                "finalizedFeatures": [{"name": name, "maxVersionLevel": level} for name, level in levels.items()],
            },
            "Metadata": {
                "brokers": [{"nodeId": i, "host": "127.0.0.1", "port": port if i == 1 else dead().port} for i in (1, *silent)],
                "topics": [{"name": "t", "partitions": [{"leaderId": 1, "replicaNodes": list(replicas), "isrNodes": [1]}]}],
            },
            "DescribeQuorum": {"topics": [{"partitions": [{"leaderId": 1, "currentVoters": [{"replicaId": i} for i in voters]}]}]},
        }
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            threading.Thread(target=self.serve, args=self.listener.accept()[:1], daemon=True).start()

    def describe(self, resource):
        settings = {} if resource["resourceType"] == TOPIC else self.settings
        configs = [{"name": name, "value": value, "isSensitive": value is None, "configSource": STATIC} for name, value in settings.items()]
        return {"resourceType": resource["resourceType"], "resourceName": resource["resourceName"], "configs": configs}

    def respond(self, request):
        key, version, _, name_length = struct.unpack_from(">hhih", request)
        api = next(api for api in map(wire.api_named, VERSIONS) if api.key == key)
        header = request[4:8] + (b"\0" if api.name == "DescribeQuorum" else b"")
        if api.name == "DescribeConfigs":
            resources = wire.decode(api.request, version, request[10 + name_length :])[0]["resources"]
            return header + wire.encode(api.response, version, {"results": [self.describe(resource) for resource in resources]})
        return header + wire.encode(api.response, version, self.answers[api.name])

    def serve(self, client):
        with client, contextlib.suppress(OSError):
            while size := client.recv(4, socket.MSG_WAITALL):
                client.sendall(wire.frame(self.respond(client.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL))))


def check_names(report, cause, *words):
    for word in words:
        check(word in problems(report, cause), f"no {cause} names {word!r} in {report}")


@case(needs=())
def levels_decide_the_way():
    for levels, software, way, cause in (
        ({"metadata.version": 30}, 30, "node-by-node", "Downtime"),
        ({"metadata.version": 30}, 99, "node-by-node", "NewerRelease"),
        ({"metadata.version": 99}, 99, "link", "FeatureLevel"),
        ({"metadata.version": 30, "group.version": 9}, 99, "link", "FeatureLevel"),
        ({"metadata.version": 30, "future.version": 1}, 99, "link", "FeatureLevel"),
        ({"metadata.version": 4}, 7, "link", "FeatureLevel"),
        ({}, 0, "link", "FeatureLevel"),
    ):
        report = diagnose(MockBroker(levels=levels, software=software).bootstrap)
        equal((report["way"], report["ready"]), (way, way == "node-by-node"), f"{report}")
        check(problems(report, cause), f"no {cause} in {report}")


@case(needs=())
def all_plugins_are_named():
    blocking = {
        "authorizer.class.name": "com.example.Authorizer",
        "remote.log.storage.system.enable": "true",
        "listener.name.plaintext.plain.sasl.server.callback.handler.class": "com.example.Ldap",
        "sasl.enabled.mechanisms": "GSSAPI,EXAMPLE",
    }
    idle = {
        "create.topic.policy.class.name": "com.example.\x1b[2JPolicy",
        "replica.selector.class": "com.example.Selector",
        "group.consumer.assignors": "uniform,com.example.Assignor",
    }
    mock = MockBroker({**blocking, **idle, "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT"})
    report = diagnose(mock.bootstrap)
    equal((report["way"], report["ready"]), ("node-by-node", False), f"{report}")
    for key in blocking | idle:
        found = [(f["cause"], f["severity"], f["labels"]) for f in report["findings"] if key in f["problem"]]
        equal(found, [("PlugIn", "error" if key in blocking else "warning", {"nodes": "1"})], key)

    text = run([ottla_binary(), "doctor", "--migration", "-b", mock.bootstrap], status=1)
    check("Correct the errors" in text and "Policy" in text and "\x1b" not in text, text)


@case(needs=())
def what_is_not_read_is_not_fine():
    for mock, words in (
        (MockBroker(silent=[2]), "node 2: cannot read"),
        (MockBroker(replicas=[1, 2, 3]), "nodes 2, 3: cannot read"),
        (MockBroker(voters=[1, 8]), "node 8: cannot read this controller's settings"),
        (MockBroker({"controller.quorum.voters": f"1@{dead().address},8@{dead().address}"}, voters=[1, 8]), dead().address),
        (MockBroker({"config.providers.vault.class": None}), "hides the value of config.providers.vault.class"),
        (MockBroker({"process.roles": None}), "only some of its settings"),
    ):
        report = diagnose(mock.bootstrap)
        equal((report["ready"], report["complete"]), (False, False), f"{report}")
        check_names(report, "Unchecked", words)

    equal(run([ottla_binary(), "doctor", "--migration", "-b", dead().address, "--timeout-ms", 500], status=1), "", "the report on no cluster")


@case(seconds=600, needs=())
def settings_and_rights_of_kafka_3_9():
    settings = {
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
        "log.segment.bytes": 100000,
        "log.message.downconversion.enable": "false",
        "log.retention.hours": 24,
        "example.plugin.password": "secret",
        "group.coordinator.rebalance.protocols": "classic,consumer",
    }
    with kafka_3("3.9.1", settings) as broker, wire.Connection(broker.start().bootstrap, seconds=TIMEOUT) as c:
        create(c, "old", message_timestamp_difference_max_ms=1000, segment_bytes=5000)
        insist(broker.bootstrap, "Metadata", 9, topics=[{"name": "old"}], allowAutoTopicCreation=False)
        print(run([ottla_binary(), "doctor", "--migration", "-b", broker.bootstrap], status=1))

        report = diagnose(broker.bootstrap)
        equal((report["way"], report["ready"], report["complete"]), ("node-by-node", False, True), f"{report}")
        check_names(report, "SettingRefused", "log.segment.bytes")
        check_names(report, "SettingIgnored", "downconversion", "example.plugin.password", "timestamp.difference.max.ms", "5000")
        equal(len(problems(report, "SettingIgnored").splitlines()), 4, f"the ignored settings in {report}")
        check_names(report, "PreviewFeature", "group.coordinator.rebalance.protocols")
        check_names(report, "DefaultDiffers", "timestamp")
        check_names(report, "Downtime", "topic old", "three controllers")

        # With these rules the user may see the topic, and the node may still talk to itself, but nothing else is allowed.
        allow = {"principal": "User:ANONYMOUS", "host": "*", "permissionType": 3}
        describe = {"resourceType": TOPIC, "resourceName": "old", "operation": 8, **allow}
        cluster_action = {"resourceType": CLUSTER, "resourceName": "kafka-cluster", "operation": 9, **allow}
        insist(broker.bootstrap, "CreateAcls", 3, creations=[describe, cluster_action])
        wait_for(lambda: not diagnose(broker.bootstrap)["complete"], "the rules to apply", TIMEOUT)

        report = diagnose(broker.bootstrap)
        equal((report["way"], report["nodes_checked"], report["topics_checked"]), ("unknown", 0, 0), f"{report}")
        check_names(report, "Unchecked", "node 1: cannot read", "topic old: cannot read", "cannot list the controllers")
        broker.kill()


if __name__ == "__main__":
    main()
