"""TLS, SCRAM and ACLs on every listener of a cluster, and a user without rights who keeps trying while the trouble lasts."""

import collections
import json
import os
import threading

from lib import sasl, wire
from lib.case import equal, wait_for
from lib.certificates import Authority
from lib.records import batch

MECHANISM = "SCRAM-SHA-512"
LOGIN_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule"
NODE, CLIENT, STRANGER = "node", "client", "stranger"  # users; each one's password is its name
TOPIC, GROUP, TRANSACTIONAL_ID = 2, 3, 5  # types of resources
TOPIC_AUTHORIZATION_FAILED = 29


class Security:
    """The nodes are super users. The clients have their rights from ACLs, which every node must therefore know at all times."""

    def __init__(self, folder, addresses):
        self.authority = Authority(folder)
        store = self.authority.sign(f"/CN={NODE}", hosts=["DNS:localhost", *(f"IP:{address}" for address in addresses)])
        self.context = self.authority.client()
        self.format_words = [word for user in (NODE, CLIENT, STRANGER) for word in ("--add-scram", f"{MECHANISM}=[name={user},password={user}]")]

        login = f'{LOGIN_MODULE} required username="{NODE}" password="{NODE}";'
        self.settings = {
            "listener.security.protocol.map": "CONTROLLER:SASL_SSL,PLAINTEXT:SASL_SSL",
            "inter.broker.listener.name": "PLAINTEXT",
            "sasl.enabled.mechanisms": MECHANISM,
            "sasl.mechanism.inter.broker.protocol": MECHANISM,
            "sasl.mechanism.controller.protocol": MECHANISM,
            **{f"listener.name.{name}.{MECHANISM.lower()}.sasl.jaas.config": login for name in ("plaintext", "controller")},
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": f"User:{NODE}",
            **self.authority.settings(store),
        }

        client = {"security.protocol": "SASL_SSL", "ssl.ca.location": self.authority.certificate, "sasl.mechanism": MECHANISM,
                  "sasl.username": CLIENT, "sasl.password": CLIENT}  # fmt: skip
        with open(os.path.join(folder, "client.json"), "w", encoding="utf-8") as file:  # clients.py reads it
            json.dump(client, file)
        with open(os.path.join(folder, "client.properties"), "w", encoding="utf-8") as file:  # JavaClients.java reads it
            file.write(f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={self.authority.certificate}\n"
                       f"sasl.mechanism={MECHANISM}\n"
                       f'sasl.jaas.config={LOGIN_MODULE} required username="{CLIENT}" password="{CLIENT}";\n')  # fmt: skip

    def connect(self, bootstrap, seconds, user=NODE, password=None):
        return sasl.Connection(bootstrap, MECHANISM, user, password or user, context=self.context, seconds=seconds)

    def grant_rights(self, cluster):
        rules = [{"resourceType": kind, "resourceName": "*", "resourcePatternType": 3, "principal": f"User:{CLIENT}", "host": "*",
                  "operation": 2, "permissionType": 3} for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)]  # fmt: skip
        equal([result["errorCode"] for result in cluster.ask("CreateAcls", 3, creations=rules)["results"]], [0] * len(rules), "the ACLs")

        def knows_them(node):
            answer = cluster.ask("DescribeAcls", 3, [node], resourceTypeFilter=1, resourceNameFilter=None, patternTypeFilter=1,
                                 principalFilter=None, hostFilter=None, operation=1, permissionType=1)  # fmt: skip
            return answer and len(answer["resources"]) == len(rules)

        wait_for(lambda: all(map(knows_them, cluster.brokers)), "all brokers to know the ACLs")


class Stranger(threading.Thread):
    """Tries to write without the right, and to log in with a wrong password, at every broker in turn."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.ended = cluster, threading.Event()
        self.refusals, self.wrong = collections.Counter(), set()
        self.start()

    def run(self):
        while not self.ended.wait(0.3):
            for node in self.cluster.brokers:
                for attempt in (self.try_to_write, self.try_a_wrong_password):
                    try:
                        attempt(node)
                    except (OSError, wire.Closed):
                        pass  # the node is down, or cut off
                    except sasl.Refused:
                        self.wrong.add(f"{node} has refused a right password")

    def try_to_write(self, node):
        data = [{"name": "records", "partitionData": [{"index": 0, "records": batch([b"stranger"])}]}]
        with self.cluster.security.connect(node.bootstrap, 2, STRANGER) as connection:
            answer = connection.call("Produce", 9, acks=1, timeoutMs=1000, topicData=data)
        if (code := answer["responses"][0]["partitionResponses"][0]["errorCode"]) == TOPIC_AUTHORIZATION_FAILED:
            self.refusals["writes refused"] += 1
        else:
            self.wrong.add(f"{node} has answered a write without the right with the error {code}")

    def try_a_wrong_password(self, node):
        try:
            with self.cluster.security.connect(node.bootstrap, 2, CLIENT, "wrong"):
                self.wrong.add(f"{node} has taken a wrong password")
        except sasl.Refused:
            self.refusals["logins refused"] += 1

    def end(self):
        """Returns what was wrong."""
        has_failed = not self.is_alive()
        self.ended.set()
        self.join()
        return [*self.wrong, *(["the stranger has not tried to the end"] if has_failed or len(self.refusals) < 2 else [])]
