"""A secured cluster with every feature in use, and a mark in every secret. neighbours.py keeps the features at work.

Two lists come from the product: the settings of the type PASSWORD, and the classes of connectors with their passwords."""

import contextlib
import pathlib
import re

from lib import s3
from lib.case import ROOT, check, wait_for
from lib.dead_port import dead
from lib.http_mock import HttpMock, response
from sweeps.rights import queues, users
from sweeps.rights.cluster import TIMEOUT, Http, Node, connect_sql, port_for, properties, started, write_private
from sweeps.rights.marks import Marks
from sweeps.rights.users import GUEST

PARTITIONS = 4  # of the topic orders; a sink has a task for each
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "internal.segment.bytes": "1024"}
# The guest may spoil the first two, if its rules let it.
PLAYGROUNDS = ("mine", "_mine")
SCHEDULERS = ("jobs.later.state", "jobs.later.dlq")  # it creates these
TOPICS = (*PLAYGROUNDS, "orders", "orders-copy", "orders.dlq", "hr-pay", "archive", "lines", "logs", "collect-offsets",
          "jobs", "jobs.later", *queues.TOPICS)  # fmt: skip
TABLES = {"hr_pay": "hr-pay", "orders": "orders"}  # of Iceberg, with their topics
MIRRORS = ("shared", "hr-shared")
LINKED = {*(("topic", name) for name in MIRRORS), ("group", "shared-readers"), ("transactional-id", "payments")}
ORDINARY = {*LINKED, *(("topic", name) for name in TOPICS + SCHEDULERS), ("group", "billing"), ("transactional-id", "billing"),
            ("group", queues.WORKERS), ("group", queues.OWN_GROUP)}  # fmt: skip

STATE_TOPICS = {
    "default": {"group.id": "ottla-connect", "config.storage.topic": "__ottla_connect_configs",
                "offset.storage.topic": "__ottla_connect_offsets", "status.storage.topic": "__ottla_connect_status"},
    "renamed": {"group.id": "connect-cluster", "config.storage.topic": "connect-configs",
                "offset.storage.topic": "connect-offsets", "status.storage.topic": "connect-status"},
}  # fmt: skip
STRINGS = {"key.converter": "StringConverter", "value.converter": "StringConverter"}
V2 = "application/vnd.kafka.v2+json"


def settings_of(file):
    """(name, type, default, flags) of each key in a file of spec/configs."""
    text = pathlib.Path(ROOT, "spec", "configs", file).read_text(encoding="utf-8")
    rows = re.findall(r'^([a-z]\S+) ([A-Z]+) ("[^"]*"|\S+) \w+ (\S+)', text, re.MULTILINE)
    return [(name, kind, default.strip('"'), flags.split(",")) for name, kind, default, flags in rows]


class World:
    """secrets: nobody may be shown these. contents: a mark in the first record of each topic, by its name.
    state_topics: a key of STATE_TOPICS. is_web_apart: the services run in an `ottla web` with the manual's rights, not in the node's."""

    def __init__(self, stack, folder, state_topics, is_web_apart):
        self.stack, self.folder, self.is_web_apart = stack, pathlib.Path(folder), is_web_apart
        self.secrets, self.contents = Marks(), Marks()
        self.files = self.folder / "files"  # of connectors and the agent
        self.files.mkdir()
        self.web_port, self.sql_port, self.metrics_port = range(port_for("web"), port_for("web") + 3)
        self.connect_settings = {f"ottla.connect.{key}": name for key, name in STATE_TOPICS[state_topics].items()}

        self.sink, self.receiver = (stack.enter_context(HttpMock(lambda _: response(200))) for _ in range(2))
        self.store = stack.enter_context(s3.S3Mock(token=self.secrets.make("the session token of S3")))
        self.secrets.adopt("the secret key of S3", s3.SECRET)
        self.source, self.node = Node(self.folder / "source", self.secrets), Node(self.folder / "node", self.secrets)
        self.admin, self.processes = self.node.admin, []
        self.web = stack.enter_context(contextlib.closing(Http(self.web_port, self.admin)))

    def build(self, user):
        """Returns those of the user's rules that the cluster has accepted."""
        self.start_nodes()
        self.create_topics()
        queues.set_up(self)
        self.add_users()
        if self.is_web_apart:
            self.start_web()
        self.set_passwords_at_run_time()

        self.guest = self.node.add_user(GUEST)
        self.stack.callback(self.guest.close)
        rules = [rule for rule in user.rules if (self.source if user.is_linked else self.node).grant(GUEST, rule)]
        self.link_said = self.create_link()
        self.create_connectors()
        self.use_services()
        if user.is_linked:
            wait_for(lambda: self.guest.read("shared"), "the link to copy the guest's rules", TIMEOUT, 0.2)
        return rules

    # ---- the nodes ----

    def service_settings(self):
        mark, hooks = self.secrets.make, self.receiver.url
        write_private(self.folder / "provided.properties", f"token={mark('the value of a config provider')}\n")
        return {
            **{name: mark(name) for name, kind, _, _ in settings_of("ottla") if kind == "PASSWORD"},
            **self.connect_settings,
            "ottla.connect.allowed.paths": self.files,
            "ottla.connect.config.providers": "file",
            "ottla.connect.config.providers.file.class": "FileConfigProvider",
            "ottla.connect.config.providers.file.param.allowed.paths": self.folder / "provided.properties",
            "ottla.alerts.start.delay.ms": 0,
            "ottla.alerts.webhooks": hooks.replace("//", f"//hook:{mark('the password of a webhook')}@") + "/hook",
            "ottla.alerts.alertmanagers": hooks.replace("//", f"//manager:{mark('the password of Alertmanager')}@"),
            "ottla.alerts.slack.webhooks": f"{hooks}/services/{mark('the URL of Slack')}",
            "ottla.alerts.pagerduty.url": f"{hooks}/v2/enqueue",
            "ottla.alerts.pagerduty.keys": mark("the key of PagerDuty"),
            "ottla.rest.oidc.issuer": f"http://{dead().address}",
            "ottla.rest.oidc.client.id": "console",
            "ottla.rest.oidc.redirect.url": f"http://127.0.0.1:{self.web_port}/",
            "ottla.rest.login.check.ms": 1000,
            "ottla.sql.login.check.ms": 1000,
            "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{self.sql_port}",
            "ottla.sql.threads": 1,
            "ottla.sql.spill.dir": self.folder,
            "ottla.sql.continuous.username": "runner",
            "ottla.sql.continuous.password": mark("the password of runner"),
        }

    def start_nodes(self):
        settings = {
            **{name: self.secrets.make(name) for name, kind, _, flags in settings_of("broker") if kind == "PASSWORD" and "read-only" in flags},
            "ottla.http.listeners": f"HTTP://127.0.0.1:{self.metrics_port}",
            "ottla.authorizer.log": self.node.folder / "access.log",
            "remote.log.storage.system.enable": "true",
            "ottla.remote.storage.url": f"s3://{s3.BUCKET}/tiers",
            "remote.log.manager.task.interval.ms": 200,
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1,
        }
        if not self.is_web_apart:
            settings |= {**self.service_settings(), "ottla.web.listeners": f"HTTP://127.0.0.1:{self.web_port}"}
        self.processes.append(self.source.start(self.stack, {}))
        self.processes.append(self.node.start(self.stack, settings, [] if self.is_web_apart else [self.web_port], self.store.env))

    def start_web(self):
        group, *topics = self.connect_settings.values()
        for_tasks = [*(f"all topic {name}" for name in (*topics, "orders", "hr-pay", "lines", "jobs*")), f"all group {group}",
                     "all group connect-*", f"all transactional-id {group}-*"]  # fmt: skip
        logins = {
            "alerts": self.node.add_user("monitor", users.FOR_ALERTS).login,
            "schemas": self.node.add_user("registry", users.FOR_REGISTRY).login,
            "connect": self.node.add_user("worker", for_tasks).login,
        }
        settings = {f"ottla.{service}.client.{key}": value for service, login in logins.items() for key, value in login.items()}
        settings |= {**self.admin.tls, "sasl.mechanism": self.admin.login["sasl.mechanism"], **self.service_settings()}

        file = write_private(self.folder / "web.properties", properties(settings))
        words = ["web", "-b", self.node.bootstrap, "--config-file", file, "--listen", f"HTTP://127.0.0.1:{self.web_port}"]
        self.processes.append(self.stack.enter_context(started(words, self.node.folder / "web.log", [self.web_port, self.sql_port])))

    def set_passwords_at_run_time(self):
        """Most are for a listener that the node does not have, so that any text will do."""
        names = [f"listener.name.spare.{name}" for name, kind, _, flags in settings_of("broker") if kind == "PASSWORD" and "read-only" not in flags]
        names = [name.replace(".sasl.jaas", ".plain.sasl.jaas") for name in names] + ["listener.name.clients.ssl.key.password"]
        self.admin.must("config", "set", "broker", 1, *(f"{name}={self.secrets.make(name)}" for name in names))

    # ---- what is in them ----

    def create_topics(self):
        for node, names in ((self.node, TOPICS), (self.source, MIRRORS)):
            topics = [{"name": name, "numPartitions": PARTITIONS if name == "orders" else 1, "replicationFactor": 1,
                       "configs": [{"name": key, "value": value} for key, value in {"archive": TIERED, **queues.TOPICS}.get(name, {}).items()]}
                      for name in names]  # fmt: skip
            node.admin.succeed("CreateTopics", 7, topics=topics, timeoutMs=20000)
            for name in names:
                node.admin.write(name, self.contents.make(name), headers=[("ottla.schedule.cancel", b"none")] * (name == "jobs.later"))

        # The scheduler copies these marks into its own topics. No user may read the input but not those.
        self.admin.write("jobs.later", self.contents.make("jobs.later.state"), headers=[("ottla.deliver.after.ms", b"86400000")])
        self.admin.write("jobs.later", self.contents.make("jobs.later.dlq"))

        applications = ((self.node, "billing", "orders", "billing"), (self.source, "shared-readers", "shared", "payments"))
        for node, group, topic, transactional_id in applications:
            commits = [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]
            node.admin.succeed("FindCoordinator", 3, key=group)
            node.admin.succeed("OffsetCommit", 8, groupId=group, topics=commits)
            node.admin.succeed("FindCoordinator", 3, key=transactional_id, keyType=1)
            node.admin.succeed("InitProducerId", 4, transactionalId=transactional_id, transactionTimeoutMs=60000)

    def add_users(self):
        add = self.node.add_user
        add("runner", ["read,write topic __ottla_queries", "create-tokens user User:team", f"create-tokens user User:{GUEST}"])
        self.team = add("team", [*users.FOR_QUERIES, "read topic orders", "write topic orders-copy"])
        self.backups, self.agent = add("backups", users.FOR_BACKUPS), add("collect", users.FOR_AGENTS)
        self.stack.callback(self.team.close)
        self.token = self.team.succeed("CreateDelegationToken", 3, ownerPrincipalType=None, ownerPrincipalName=None, maxLifetimeMs=-1)

    def create_link(self):
        """Returns what the command has said."""
        account = self.source.add_user("mirror", users.FOR_LINKS)
        login = ["--source-ca", self.source.authority, "--source-login", account.name]
        login += ["--source-login-file", write_private(self.folder / "mirror.password", account.password)]
        return self.admin.must("link", "create", "standby", "--from", self.source.bootstrap, "--topics", "|".join(MIRRORS), "--acls", *login)

    def connectors(self):
        """Each class has at least one. There is no PostgreSQL: its sink waits and says so, and its source is refused."""
        http = {"connector.class": "HttpSink", "topics": "orders", "http.api.url": self.sink.url, "request.body.format": "string"}
        tables = {"connector.class": "IcebergSink", **self.store.settings, "iceberg.control.commit.interval-ms": 500}
        outside = {**tables, "topics": "lines", "iceberg.catalog.uri": f"http://{dead().address}"}
        return {
            "to-http": {**http, "tasks.max": PARTITIONS, "auth.type": "BASIC", "connection.user": "shop"},
            "to-stop": {**http, "http.api.url": f"{self.sink.url}/stopped", "auth.type": "BEARER",
                        "bearer.token": f"${{file:{self.folder}/provided.properties:token}}"},
            "from-file": {"connector.class": "FileStreamSource", "file": self.files / "source", "topic": "lines"},
            "later": {"connector.class": "Scheduler", "topic": "jobs"},
            "to-file": {"connector.class": "FileStreamSink", "file": self.files / "sink", "topics": "lines"},
            "to-objects": {"connector.class": "ObjectSink", "topics": "lines", **self.store.settings},
            "to-azure": {"connector.class": "ObjectSink", "topics": "lines", "store.url": f"http://{dead().address}/shop",
                         "azblob.container.name": "lake", "azblob.account.name": "shop",
                         "azblob.sas.token": f"sv=2024-11-04&sig={self.secrets.make('SAS token of to-azure')}"},
            "to-s3": {"connector.class": "S3SinkConnector", "topics": "lines", **self.store.settings, "s3.sse.customer.key": "",
                      "format.class": "io.confluent.connect.s3.format.json.JsonFormat", "flush.size": 1},
            "to-lake": {**tables, "topics": ",".join(TABLES.values()), "iceberg.catalog.token": "", "iceberg.catalog.credential": ""},
            "to-catalog": {**outside, "iceberg.catalog.credential": ""},
            "to-oauth-catalog": {**outside, "iceberg.catalog.token": ""},
            "to-hook": {**http, "connector.class": "HttpSinkConnector", "topics": "lines", "https.ssl.keystore.key": ""},
            "to-postgres": {"connector.class": "JdbcSinkConnector", "topics": "lines", "connection.username": "shop",
                            "connection.url": f"jdbc:postgresql://{dead().address}/shop"},
            "to-jdbc": {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "lines", "connection.sslkey": "",
                        "connection.url": f"jdbc:postgresql://{dead().address}/shop?user=shop&password={self.secrets.make('URL of to-jdbc')}"},
            "from-postgres": {"connector.class": "PostgresConnector", "database.hostname": "127.0.0.1", "database.port": dead().port,
                              "database.user": "shop", "database.dbname": "shop", "topic.prefix": "captured"},
        }  # fmt: skip

    def create_connectors(self):
        (self.files / "source").touch()
        connectors = self.connectors()
        for plugin in self.web.must("GET", "/connector-plugins"):
            short_name = plugin["class"].rpartition(".")[2]
            check(any(short_name.startswith(one["connector.class"]) for one in connectors.values()), f"world.py has no {short_name}")

        for name, config in connectors.items():
            keys = self.web.must("GET", f"/connector-plugins/{config['connector.class']}/config")
            other_stores = ("aws.", "s3.", "azblob.", "gcs.") if name == "to-azure" else ("azblob.", "gcs.")  # or they exclude each other
            keys = [key for key in keys if not key["name"].startswith(other_stores)]
            passwords = {key["name"]: self.secrets.make(f"{key['name']} of {name}") for key in keys if key["type"] == "PASSWORD"}
            if "headers" in passwords:
                passwords["headers"] = f"X-Api-Key: {passwords['headers']}"
            config = {key: str(value) for key, value in {**passwords, **STRINGS, **config}.items()}
            if name == "from-postgres":  # its passwords must not get into a log either
                self.web.ask("PUT", f"/connectors/{name}/config", config)
            else:
                self.web.must("PUT", f"/connectors/{name}/config", config)

    def use_services(self):
        self.web.must("POST", "/subjects/hr-pay-value/versions", {"schema": '"string"'})
        self.web.must("POST", "/api/alerts/silences", {"rule": "TopicSilent", "duration": "1h"})
        self.web.must("POST", "/consumers/billing", {"name": "reader"}, V2)
        self.admin.must("quota", "set", "--user", "team", "producer_byte_rate=100000000")

        self.sql = self.stack.enter_context(connect_sql(self.sql_port, self.admin))
        self.sql.rows('CREATE SCHEMA reports; CREATE VIEW reports.pay AS SELECT _key, _value, _headers FROM "hr-pay"')
        with connect_sql(self.sql_port, self.team) as team:
            team.rows('CREATE CONTINUOUS QUERY copying AS INSERT INTO "orders-copy" SELECT _value FROM orders')
        for token in self.admin.succeed("DescribeDelegationToken", 3, owners=None)["tokens"]:
            self.secrets.adopt(f"the delegation token {token['tokenId']}", token["hmac"])

    def stop_a_sink(self):
        """Its group then has offsets and no members, so that a broker would take anybody's commit."""

        def has_committed():
            return self.web.must("GET", "/connectors/to-stop/offsets")["offsets"]

        wait_for(has_committed, "a sink to commit", TIMEOUT, 0.2)
        self.web.must("PUT", "/connectors/to-stop/stop")
