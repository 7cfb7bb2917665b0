"""Connectors, a continuous query, a view and alert settings, judged by what they do.

Each *event* is a record that a sink posts to a webhook, another adds to an Iceberg table, and a query copies.
It is also a line that a source connector reads from a file.
It also moves a delayed record that has waited since the event before. A share group has the settings of a job queue.
Each must be handled exactly once: by the main site, or by the copy after `ottla cluster resume`."""

import json

from lib import lake, pgwire, records
from lib.connect import STRINGS, Connect, route
from lib.http_mock import HttpMock, response
from lib.scheduler import progress_of
from lib.web import NodeWeb
from sweeps.copies.dump import read_commits, read_log
from sweeps.copies.groups import move_share_group
from sweeps.copies.judge import has_word
from sweeps.copies.sites import happens, port_of, wait_for
from sweeps.copies.world import Over

EVENTS, COPIES, LINES = "service-events", "service-copies", "service-lines"
SINK, SOURCE, QUERY, RULE = "to-webhook", "from-file", "copier", "NodeDown"
VIEW, DECLARED = "halves", "service-numbers"
SCHEDULER, JOBS, LATER = "scheduler", "service-jobs", "service-jobs.later"
LAKE, TABLE, ON_NEW_TOPIC = "to-table", "service_events", "iceberg.on-new-topic"
WORKERS, LETTERS = "service-workers", "dlq.service-jobs"
QUEUE = {"errors.deadletterqueue.topic.name": LETTERS, "errors.deadletterqueue.copy.record.enable": "true", "ottla.share.backoff.ms": "10,2000"}
AGREES = {"errors.deadletterqueue.group.enable": "true"}
TOPIC, GROUP = 2, 32  # types of resources that have a configuration
PAUSED = ("PAUSED", "STOPPED")
RESUME = "cluster resume"


class Services:
    def __init__(self, world):
        self.world, self.trial, self.events, self.connectors = world, world.trial, [], {}
        self.hook = world.stack.enter_context(HttpMock(lambda _: response(200)))
        self.file = world.folder / "files" / "lines"
        self.file.parent.mkdir()
        self.file.touch()
        self.has_view = self.has_queue = False
        self.lake = self.file.with_name("lake")

    def settings(self, site_name):
        return {
            "authorizer.class.name": "",  # with one, a query needs logins, which the sweep `rights` has
            "ottla.web.listeners": f"HTTP://127.0.0.1:{port_of(site_name, 'web')}",
            "ottla.sql.listeners": f"PLAINTEXT://127.0.0.1:{port_of(site_name, 'sql')}",
            "ottla.sql.threads": 1,
            "ottla.sql.spill.dir": self.world.folder,
            "ottla.connect.allowed.paths": self.file.parent,
        }

    @staticmethod
    def api(site):
        return Connect(NodeWeb(f"http://127.0.0.1:{port_of(site.name, 'web')}"), site.address)

    @staticmethod
    def sql(site, statement):
        with pgwire.Connection(port_of(site.name, "sql")) as connection:
            return connection.rows(statement)

    def alert_settings(self, site):
        rules, silences = (json.loads(self.world.operator.must("alert", verb, "--json", "-b", site.address, is_quiet=True).out)
                           for verb in ("rules", "silences"))  # fmt: skip
        return rules, silences

    def set_up(self, history):
        site, operator = history.site, self.world.operator
        topics = [{"name": name, "numPartitions": 1, "replicationFactor": 1} for name in (EVENTS, COPIES, LINES, DECLARED)]
        site.insist("CreateTopics", 7, topics=topics, timeoutMs=30000)
        self.connectors = {
            SINK: {"connector.class": "HttpSink", "topics": EVENTS, "http.api.url": self.hook.url, "request.body.format": "string", **STRINGS},
            SOURCE: {"connector.class": "FileStreamSource", "file": str(self.file), "topic": LINES, **STRINGS},
        }
        api = self.api(site)
        self.has_queue = api.ask("GET", "/connector-plugins/Scheduler/config")[0] == 200  # an earlier release has not
        if self.has_queue:
            self.set_up_queue(site)
        if api.ask("GET", "/connector-plugins/IcebergSink/config")[0] == 200:
            self.connectors[LAKE] = {"connector.class": "IcebergSink", "topics": EVENTS, "directory": str(self.lake),
                                     "value.converter": "StringConverter", "iceberg.control.commit.interval-ms": "100"}  # fmt: skip
            if self.world.dice.chance("table-continues", 5):
                self.connectors[LAKE][ON_NEW_TOPIC] = "continue"
        for name, config in self.connectors.items():
            api.create(name, config)
        self.sql(site, f'CREATE CONTINUOUS QUERY {QUERY} AS INSERT INTO "{COPIES}" (_value) SELECT _value FROM "{EVENTS}"')
        self.define_view(site)
        operator.must("alert", "set", RULE, "for=7m", "-b", site.address, is_quiet=True)
        operator.must("alert", "silence", "TopicSilent", "--for", "2h", "-b", site.address, is_quiet=True)
        self.send_event(site)

    def set_up_queue(self, site):
        self.connectors[SCHEDULER] = {"connector.class": "Scheduler", "topic": JOBS, "on-new-topic": "continue"}
        topics = [{"name": name, "numPartitions": 1, "replicationFactor": 1} for name in (JOBS, LATER, LETTERS)]
        site.insist("CreateTopics", 7, topics=topics, timeoutMs=30000)
        move_share_group(site, WORKERS, (JOBS, 0), 0)
        for kind, name, settings in ("topic", LETTERS, AGREES), ("group", WORKERS, QUEUE):
            self.world.operator.must("config", "set", kind, name, *map("=".join, settings.items()), "-b", site.address, is_quiet=True)

    def check_queue(self, copy):
        for kind, name, wanted in (TOPIC, LETTERS, AGREES), (GROUP, WORKERS, QUEUE):
            asked = [{"resourceType": kind, "resourceName": name, "configurationKeys": list(wanted)}]

            def found(asked=asked):
                return {one["name"]: one["value"] for one in copy.insist("DescribeConfigs", 4, resources=asked)["results"][0]["configs"]}

            if not happens(lambda found=found, wanted=wanted: found() == wanted, 20):
                self.trial.find("a job queue has lost its settings", name, str(found()))

    def schedule(self, site, event):
        """Two more records wait afterwards, of which the next event moves one."""
        n, far = len(self.events), ("ottla.deliver.after.ms", b"86400000")
        batch = records.batch([(None, b"far", [far]), (None, b"to be moved", [far, ("ottla.schedule.id", b"%d" % (n + 1))]),
                               (None, event.encode(), [("ottla.deliver.after.ms", b"100"), ("ottla.schedule.id", b"%d" % n)])])  # fmt: skip
        site.insist("Produce", 9, acks=-1, timeoutMs=30000, topicData=[{"name": LATER, "partitionData": [{"index": 0, "records": batch}]}])
        wait_for(lambda: event in self.handled(site)[SCHEDULER], f"{SCHEDULER} to handle an event at {site.name}")
        wait_for(lambda: progress_of(self.api(site), SCHEDULER).get("waiting") == n + 1, f"{n + 1} records to wait at {site.name}")

    def define_view(self, site):
        """The topic is empty, so the view works only together with the declared column."""
        with pgwire.Connection(port_of(site.name, "sql")) as connection:
            self.has_view = connection.query("CREATE SCHEMA reports").state != "0A000"
        if not self.has_view:  # an earlier release
            return

        self.sql(site, f"""CREATE TABLE "{DECLARED}" (n float8);
                           CREATE VIEW reports.{VIEW} AS SELECT coalesce(max(n), 5) / 2 FROM "{DECLARED}" """)  # fmt: skip

    def check_view(self, copy, said):
        with pgwire.Connection(port_of(copy.name, "sql")) as connection:
            answer = connection.query(f"TABLE reports.{VIEW}")
        if answer.rows != [["2.5"]] and VIEW not in said:
            self.trial.find("a view or its declared column is missing", VIEW, str(answer.error or answer.rows))

    def table_events(self):
        if not lake.versions(self.lake, TABLE):
            return []
        return [row["value"] for row in lake.rows(lake.load_from(self.lake, TABLE))]

    def handled(self, site):
        """The events that each service has handled, in their order."""

        def values(topic):
            place = topic, 0
            stable = site.offsets([place], isolation=1)[place]
            return [record.value.decode() for record in read_log(site, place, 0, stable, stable).visible().values()]

        posted = [event for request in list(self.hook.requests) for event in self.events if event.encode() in request.body]
        handled = {SINK: posted, QUERY: values(COPIES), SOURCE: values(LINES)}
        if self.has_queue:
            handled[SCHEDULER] = values(JOBS)
        if LAKE in self.connectors:
            handled[LAKE] = self.table_events()
        return handled

    def send_event(self, site):
        """Returns when each service has handled it, and has recorded its position."""
        self.events.append(event := f"event-{len(self.events)}")
        data = [{"name": EVENTS, "partitionData": [{"index": 0, "records": records.batch([event.encode()])}]}]
        site.insist("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)
        with open(self.file, "a", encoding="ascii") as out:
            print(event, file=out)
        if self.has_queue:
            self.schedule(site, event)

        api = self.api(site)
        for service in (*self.connectors, QUERY):
            wait_for(lambda s=service: event in self.handled(site)[s], f"{service} to handle an event at {site.name}")
        wait_for(lambda: read_commits(site, f"connect-{SINK}").get((EVENTS, 0), (0,))[0] == len(self.events), f"{SINK} to commit")
        wait_for(lambda: [one["offset"]["position"] for one in api.offsets(SOURCE)] == [self.file.stat().st_size], f"{SOURCE} to commit")

    def check_once(self, site, symptom, said=""):
        """A service may repeat events if a command has warned of that. The scheduler and the table may not: they keep their own positions."""
        for service, events in self.handled(site).items():
            is_named = any(service in line and ("again" in line or "repeats work" in line) for line in said.splitlines())
            may_repeat = service not in (SCHEDULER, LAKE) and is_named
            if (list(dict.fromkeys(events)) if may_repeat else events) != self.events:
                self.trial.find(symptom, service, f"it has handled {events}")
                raise Over

    def check_standby(self, history, standby):
        api = self.api(standby)

        def runs_sink():
            status, answer = api.ask("GET", route(SINK, "/status"))
            return status == 200 and any(task["state"] == "RUNNING" for task in answer["tasks"])

        happens(runs_sink, 8)  # time for the standby to do what it must not
        self.send_event(history.site)
        wait_for(lambda: all(self.events[-1] in events for events in self.handled(standby).values()), "the services' topics to be mirrored")
        self.check_once(history.site, "a standby runs the main site's services")

    def check_arrival(self, main, copy, said):
        """The services are there and paused. Resumed, they go on where the main site was."""
        api = self.api(copy)

        def settled_states():
            states = {name: api.status(name)["connector"]["state"] for name in self.connectors if api.ask("GET", route(name))[0] == 200}
            states |= {name: state.upper() for name, state in self.sql(copy, "SELECT name, state FROM ottla.queries")}
            return "UNASSIGNED" not in states.values() and [states]

        (states,) = wait_for(settled_states, "the connectors to have a state")
        if self.has_view:
            self.check_view(copy, said)
        if self.has_queue:
            self.check_queue(copy)
        for name in (*self.connectors, QUERY):
            if name not in states and not has_word(said, name):
                self.trial.find("a service is missing", name, "")
            elif name in states and states[name] not in PAUSED:
                self.trial.find("a service does not arrive paused", name, states[name])
        if len(states) <= len(self.connectors) or set(states.values()) - set(PAUSED) or RESUME not in self.world.commands:
            return

        alerts = self.alert_settings(main)
        main.stop()
        self.check_once(copy, "a service has run before it was resumed")
        self.world.operator.must(*RESUME.split(), "-b", copy.address)
        self.send_event(copy)
        self.check_once(copy, "a resumed service repeats or skips events", said)
        for name, config in self.connectors.items():
            if (found := api.expect(200, "GET", route(name, "/config"))) != {**config, "name": name}:
                self.trial.find("a connector has other settings", name, str(found))
        if self.alert_settings(copy) != alerts:
            self.trial.find("alert settings are missing", RULE, "")
