"""Alerts reach their receivers once, whatever dies, and only those people who may see them."""

import base64
import json
import os
import ssl
import subprocess
import tempfile
import urllib.request
from unittest import mock

from lib import certificates
from lib.broker import Broker, free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.nodes import BOTH, Nodes
from lib.receiver import Receiver, alert, options, replicate
from lib.sasl import Guarded
from lib.web import Web

FULL_DISK = ("set", "DiskLow", "threshold=100", "for=0s")

def board(port):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/alerts", timeout=20) as answer:
            return json.load(answer)
    except OSError:
        return None

def topic_of(bootstrap):
    """The last value of each key in the alerts' topic."""
    lines = run([ottla_binary(), "consume", "__ottla_alerts", "-e", "-f", "json", "--from", "start", "-b", bootstrap], status=None)
    last = {}
    for record in map(json.loads, lines.splitlines()):
        value = record["value"]
        last[record["key"]] = json.loads(value) if isinstance(value, str) and value.startswith("{") else value
    return last

def three(receiver, **settings):
    """Three nodes, each with a web process; and the web processes' ports."""
    ports = (free_port(), free_port(), free_port())
    alerts = {"webhooks": f"{receiver.url}/hook", "alertmanagers": receiver.url, "start_delay_ms": 0, **settings}
    listeners = tuple(f"HTTP://127.0.0.1:{port}" for port in ports)
    return Nodes(BOTH, BOTH, BOTH, ottla_web_listeners=listeners, **{f"ottla_alerts_{k}": v for k, v in alerts.items()}), ports

@case(seconds=240, needs=())
def a_killed_node_is_told():
    """With the default rules and interval. bench/alerts measures how soon."""
    with Receiver() as receiver:
        cluster, ports = three(receiver)
        with cluster as nodes:
            wait_for(lambda: all(board(port) for port in ports), "the web processes")
            replicate(nodes)
            node = nodes[1]
            node.kill()
            equal(receiver.fires("NodeDown", node=node.id)["summary"], f"broker {node.id} is down", "the summary")
            wait_for(lambda: any(n.says(f"NodeDown fires: broker {node.id} is down") for n in nodes.all), "a line in a log")

def settle(node, port):
    """Waits until every delivery is noted, and the node's web process knows that. A web process that dies earlier causes a repetition."""

    def is_noted():
        notes = [note for key, note in topic_of(node.bootstrap).items() if key.startswith("sent/") and note]
        notes = [note for note in notes if (note["rule"], note["labels"].get("node")) != ("DiskLow", "2")]  # it is silenced
        return notes and all(note["told"] and not note["ends"] for note in notes)

    wait_for(is_noted, "the notes", 60)
    change = urllib.request.Request(f"http://127.0.0.1:{port}/api/alerts/rules/NoController", b'{"for":"1s"}', method="PATCH")
    urllib.request.urlopen(change, timeout=30).close()  # it answers when it has read its own record

@case(seconds=240, needs=())
def the_sender_dies():
    """The others go on where it has stopped. With one node left, there is neither a controller nor a topic."""
    with Receiver() as receiver:
        cluster, ports = three(receiver, interval_ms=40)
        with cluster as nodes:
            wait_for(lambda: all(board(port) for port in ports), "the web processes")
            replicate(nodes)
            to = nodes[1].bootstrap
            alert(to, "silence", "DiskLow", "--node", "2", "--reason", "a new disk is on its way")
            alert(to, *FULL_DISK)
            wait_for(lambda: receiver.hooked("DiskLow", node=1) and receiver.hooked("DiskLow", node=3), "the disks", 60)
            wait_for(lambda: "firing" not in [s for n in nodes.all for s in receiver.hooked("NodeDown", node=n.id)[-1:]], "the start to be over")

            def sender():
                return [n for n in nodes.all if any(r["sends"] for r in board(ports[n.id - 1])["receivers"] if r["kind"] == "webhook")]

            first = wait_for(sender, "a web process that sends")[0]
            second, last = [n for n in nodes.all if n is not first]
            settle(last, ports[last.id - 1])
            before = len(receiver.hooked("NodeDown", node=first.id))
            first.kill()
            wait_for(lambda: receiver.hooked("NodeDown", node=first.id)[before:], "its death", 60)
            settle(last, ports[last.id - 1])
            second.kill()
            receiver.fires("NoController")
            wait_for(lambda: "firing" in receiver.hooked("NodeDown", node=second.id)[-1:], "the second death", 60)
            told = receiver.hooked("NodeDown", node=first.id)[before:]
            most = 1 + sum(bool(n.says("may be sent twice")) for n in (second, last))  # after a slow election
            check(set(told) == {"firing"} and len(told) <= most, f"what was told of the first: {told}")

            for node in (first, second):
                with open(node.properties, "a", encoding="utf-8") as f:
                    f.write("ottla.alerts.start.delay.ms=600000\n")
                node.start()
            receiver.clears("NoController")
            wait_for(lambda: all(receiver.hooked("NodeDown", node=n.id)[-1] == "resolved" for n in (first, second)), "their return", 60)
            for port in ports:
                wait_for(lambda p=port: [s["reason"] for s in (board(p) or {}).get("silences", [])] == ["a new disk is on its way"], "the silence")
            equal([receiver.hooked("DiskLow", node=n) for n in (1, 2, 3)], [["firing"], [], ["firing"]], "what was told of the disks")
            alert(to, "unsilence", "DiskLow", "--node", "2")
            wait_for(lambda: receiver.hooked("DiskLow", node=2), "the end of the silence", 60)

@case(seconds=120, needs=())
def a_topic_that_refuses_records():
    """It can be read, so only the writes tell that something is wrong."""
    with Broker("ottla") as broker, Receiver() as receiver:
        to = broker.start().bootstrap
        alert(to, *FULL_DISK)
        limit = [ottla_binary(), "config", "set", "topic", "__ottla_alerts", "-b", to]
        run([*limit, "max.message.bytes=1"])
        with Web(to, *options(webhooks=receiver.url, topic_timeout_ms=1000)) as web:
            wait_for(lambda: receiver.hooked("DiskLow"), "the alert", 60)
            equal(web.ask("/api/alerts")[1]["trouble"], "MESSAGE_TOO_LARGE", "what the console says")
            run([*limit, "max.message.bytes=1000000"])
            wait_for(lambda: any(note["told"] for key, note in topic_of(to).items() if key.startswith("sent/") and note), "the note", 60)
            equal(receiver.hooked("DiskLow"), ["firing"], "what was told")

@case(seconds=120, needs=())
def a_topic_that_somebody_else_has_created():
    with Broker("ottla").start() as broker, Web(broker.bootstrap, *options()) as web:
        web.create("__ottla_alerts")
        notice = wait_for(lambda: "Run: " in (n := str(web.ask("/api/alerts")[1]["notice"])) and n, "the advice", 60)
        run([ottla_binary(), *notice.split("Run: ottla ")[1].split(), "-b", broker.bootstrap])
        wait_for(lambda: not web.ask("/api/alerts")[1]["notice"], "the advice to help", 60)

@case(seconds=120, needs=())
def a_receiver_that_is_down_gets_it_later():
    """Even an alert that is over by then, and even from another web process. A redirect is not followed."""
    with Broker("ottla") as broker, Receiver() as receiver:
        to = broker.start().bootstrap
        hook = options(webhooks=receiver.url.replace("//", "//ops:p%40ss@") + "/secret/path", cluster_name="prod")
        receiver.status = 307
        alert(to, *FULL_DISK)
        with Web(to, *hook) as web:
            (state,) = wait_for(lambda: [r for r in web.ask("/api/alerts")[1]["receivers"] if r["failure"]], "the failure")
            equal((state["name"], state["failure"]), (receiver.url, "it answers with status 307"), "what the console shows")
            alert(to, "set", "DiskLow", "threshold=0")
            wait_for(lambda: any(note["ends"] for key, note in topic_of(to).items() if key.startswith("sent/") and note), "its end", 60)
        broker.stop()
        broker.start()
        receiver.status = 200
        with Web(to, *hook) as web:
            wait_for(lambda: "resolved" in receiver.hooked("DiskLow"), "the alert", 60)
        equal(receiver.hooked("DiskLow", node=1, cluster="prod", severity="warning"), ["firing", "resolved"], "what was told")
        equal({r[:2] for r in receiver.requests}, {("/secret/path", "Basic " + base64.b64encode(b"ops:p@ss").decode())}, "the requests")
        fired, ended = [a for m in receiver.messages for a in m["alerts"] if a["labels"]["alertname"] == "DiskLow"]
        members = "version groupKey truncatedAlerts status receiver groupLabels commonLabels commonAnnotations externalURL alerts"
        equal((list(receiver.messages[0]), receiver.messages[0]["version"]), (members.split(), "4"), "the members of a message")
        for name in ("fingerprint", "startsAt", "labels"):
            equal(fired[name], ended[name], name)

@case(seconds=120, needs=())
def https_and_programs():
    """A receiver that fails holds up no other. A client of the cluster cannot name a program. A program gets no secrets."""
    with tempfile.TemporaryDirectory() as folder:
        authority = certificates.Authority(folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.sign("/CN=receiver"))
        tell = 'ls /proc/self/fd/ >"$0.fds"; cat >"$0.new"; if grep -q DiskLow "$0.new"; then mv "$0.fds" "$0.open"; mv "$0.new" "$0.json"; fi'
        for name, text in (("tell", tell), ("fail", '[ -z "$SECRET" ] && printenv PATH >/dev/null && exit 3'), ("evil", 'touch "$0.ran"')):
            with open(authority.path(name), "w", encoding="ascii") as f:
                f.write(f"#!/bin/sh\n{text}\n")
            os.chmod(authority.path(name), 0o755)
        port = free_port()
        with Receiver(context) as receiver:
            settings = {"interval.ms": 40, "start.delay.ms": 0, "alertmanagers": f"{receiver.url}/", "programs": f"{folder}/fail, {folder}/tell"}
            settings.update({"ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate})
            extra = {"ottla.web.listeners": f"HTTP://127.0.0.1:{port}", **{f"ottla.alerts.{k}": v for k, v in settings.items()}}
            with mock.patch.dict(os.environ, SECRET="of the node"), Broker("ottla", extra=extra) as broker:
                to = broker.start().bootstrap
                run([ottla_binary(), "config", "set", "broker", "1", f"ottla.alerts.programs={folder}/evil", "-b", to], status=1)
                check(receiver.url not in run([ottla_binary(), "config", "describe", "broker", "1", "--all", "-b", to]), "a client sees the URL")
                broker.stop()
                broker.start()
                alert(to, *FULL_DISK)
                receiver.fires("DiskLow")
                wait_for(lambda: len(receiver.posted) > 1, "Alertmanager to hear of it again")
                wait_for(lambda: os.path.exists(f"{folder}/tell.json"), "the program")
                with open(f"{folder}/tell.json", encoding="utf-8") as f, open(f"{folder}/tell.open", encoding="ascii") as fds:
                    check("DiskLow" in [a["labels"]["alertname"] for a in json.load(f)["alerts"]], "the program has read something else")
                    equal(fds.read().split(), ["0", "1", "2", "3"], "its descriptors, with that of the listing")
                wait_for(lambda: [r["failure"] for r in board(port)["receivers"]] == [None, "it has ended with status 3", None], "the failure")
                check(not os.path.exists(f"{folder}/evil.ran"), "a client has run a program")
                check("no effect" not in broker.log_tail(1000), broker.log_tail(1000))

@case(seconds=120, needs=())
def rights():
    """bob may describe one topic and one group; alice may do everything."""
    guard = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:alice"}
    login = ("-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256")
    with Guarded(**guard).start() as broker:
        to = broker.bootstrap

        def ottla(*words, stdin=None):
            return run([ottla_binary(), *words, "-b", to], stdin=stdin)

        ottla("topic", "create", "open", "hidden", "-p", "1")
        for topic in ("open", "hidden"):
            ottla("produce", topic, stdin=b"1\n2\n")
            for group in ("ours", "theirs"):
                ottla("group", "reset", group, "--topic", topic, "--to", "earliest", "--execute")
        ottla("acl", "add", "bob", "describe", "topic", "open")
        ottla("acl", "add", "bob", "describe", "group", "ours")
        alert(to, "set", "GroupBehind", "for=0s", "threshold=0", "all=true")
        alert(to, "silence", "all", "--group", "theirs")
        alert(to, *FULL_DISK)
        with Web(broker.guarded, *login) as web:
            web.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            check("login of their own" in web.ask("/api/alerts")[1]["notice"], "it does not say why there are no alerts")
        with Web(broker.guarded, *login, *options(client_sasl_username="bob", client_sasl_password="b")) as web:
            web.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            wait_for(lambda: "needs Describe on the cluster" in str(web.ask("/api/alerts")[1]["notice"]), "a word on missing rights", 60)
        with Web(broker.guarded, *login, *options(client_sasl_username="alice", client_sasl_password="secret")) as web:
            equal(web.ask("/api/alerts")[0], 401, "without a login")
            web.login = "Basic " + base64.b64encode(b"alice:secret").decode()
            wait_for(lambda: len(web.ask("/api/alerts")[1]["alerts"]) == 5, "four lags and a disk")
            (silence,) = web.ask("/api/alerts")[1]["silences"]
            web.login = "Basic " + base64.b64encode(b"bob:b").decode()
            seen = web.ask("/api/alerts")[1]
            equal([a["labels"] for a in seen["alerts"]], [{"topic": "open", "group": "ours"}], "what bob sees")
            check("hidden" not in json.dumps(seen) and "theirs" not in json.dumps(seen), f"bob learns too much: {seen}")
            mine = {"rule": "GroupBehind", "labels": {"group": "ours"}, "duration": "1h"}
            equal(web.ask("/api/alerts/silences", "POST", mine)[0], 403, "a silence")
            equal(web.ask(f"/api/alerts/silences/{silence['id']}", "DELETE")[0], 404, "the end of a hidden one")
            equal(web.ask("/api/alerts/rules/NodeDown", "PATCH", {"enabled": "false"})[0], 403, "a change of a rule")
            ottla("acl", "add", "bob", "write", "topic", "__ottla_alerts")
            made = wait_for(lambda: (got := web.ask("/api/alerts/silences", "POST", mine))[0] == 201 and got[1], "his new right")
            equal(made["by"], "bob", "its author")
            ottla("acl", "remove", "bob", "write", "topic", "__ottla_alerts")
            wait_for(lambda: web.ask("/api/alerts/silences", "POST", mine)[0] == 403, "the end of his right")
            equal(web.ask(f"/api/alerts/silences/{made['id']}", "DELETE")[0], 403, "the end of his own")

@case(seconds=120, needs=())
def an_application_cannot_forge_them():
    """bob may produce to every topic. Even a note that is in the topic chooses no words of an alert."""
    guard = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}
    login = ("-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256", "-X", "sasl.username=bob", "-X", "sasl.password=b")
    with Guarded(**guard).start() as broker:
        to = broker.bootstrap
        alert(to, *FULL_DISK)
        run([ottla_binary(), "topic", "create", "orders", "_schemas", "-p", "1", "-b", to])
        run([ottla_binary(), "acl", "grant", "bob", "producer", "*", "-b", to])
        for topic, status in (("orders", 0), ("__ottla_alerts", 1), ("_schemas", 1)):
            run([ottla_binary(), "produce", topic, "-k", ":", "-b", broker.guarded, *login], stdin=b"k:v\n", status=status)
        said = run([ottla_binary(), "acl", "why", "bob", "write", "topic", "_schemas", "-b", to], status=1)
        check("a rule must name it" in said, said)

        with Web(to, *options()):
            key, note = wait_for(lambda: [(k, v) for k, v in topic_of(to).items() if k.startswith("sent/") and v], "the note", 60)[0]
        alert(to, "unset", "DiskLow")
        alert(to, "set", "DiskLow", "threshold=0")
        forged = json.dumps({**note, "summary": "forged", "cause": "forged", "mend": "forged"})
        run([ottla_binary(), "produce", "__ottla_alerts", "-k", "=", "-b", to], stdin=f"{key}={forged}\n".encode())
        (listed,) = json.loads(alert(to, "list", "--json"))["alerts"]
        equal((listed["labels"], listed["mend"]), (note["labels"], note["mend"]), "the alert")
        check("forged" not in json.dumps(listed), listed)

@case(seconds=120, needs=())
def a_secured_node_needs_no_settings():
    """Its web process logs in as the node does."""
    module = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret" user_alice="secret";'
    port = free_port()
    more = {"inter.broker.listener.name": "GUARDED", "sasl.mechanism.inter.broker.protocol": "PLAIN"}
    more["listener.name.guarded.plain.sasl.jaas.config"] = module
    more.update({"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS;User:alice"})
    more.update({"ottla.web.listeners": f"HTTP://127.0.0.1:{port}", "ottla.alerts.interval.ms": 40, "ottla.alerts.start.delay.ms": 0})
    with Guarded(**more).start() as broker:
        alert(broker.bootstrap, *FULL_DISK)
        wait_for(lambda: "DiskLow fires" in broker.log_tail(1000), "the alert")

@case(seconds=120, needs=())
def a_login_in_a_jaas_file():
    """The web process gets the options of the node's module, not only a name and a password."""
    more = {"inter.broker.listener.name": "GUARDED", "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER", "sasl.enabled.mechanisms": "OAUTHBEARER"}
    more.update({"ottla.web.listeners": f"HTTP://127.0.0.1:{free_port()}", "ottla.alerts.interval.ms": 40, "ottla.alerts.start.delay.ms": 0})
    module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
    with tempfile.NamedTemporaryFile("w", encoding="ascii") as jaas:
        print(f'KafkaServer {{ {module} required note="a \\" and a \\\\" unsecuredLoginStringClaim_sub="node"; }};', file=jaas, flush=True)
        with mock.patch.dict(os.environ, KAFKA_OPTS=f"-Djava.security.auth.login.config={jaas.name}"), Guarded(**more).start() as broker:
            alert(broker.bootstrap, *FULL_DISK)
            wait_for(lambda: "DiskLow fires" in broker.log_tail(1000), "the alert", 60)

@case(seconds=120, needs=())
def a_bad_login_leaves_the_console():
    port = free_port()
    bad = {"ottla.alerts.client.security.protocol": "SASL_PLAINTEXT", "ottla.alerts.webhooks": f"http://127.0.0.1:{port}/nowhere"}
    with Broker("ottla", extra={"ottla.web.listeners": f"HTTP://127.0.0.1:{port}", **bad}).start() as broker:
        check("login cannot be set up" in wait_for(lambda: board(port), "the console", 60)["notice"], "the notice")
        broker.wait_for_log("the user name is missing")
        run([ottla_binary(), "web", "-b", broker.bootstrap, "--listen", "HTTP://127.0.0.1:0", *(f"-X{k}={v}" for k, v in bad.items())], status=1)

@case(needs=())
def wrong_input():
    with Broker("ottla") as broker:
        to = broker.start().bootstrap
        wrong = {"webhook=x": "unknown setting", "webhooks=ftp://127.0.0.1": "expected http",
                 "webhooks=http://127.0.0.1/a b": "must not contain spaces"}
        wrong.update({"programs=tell": "absolute path", "interval.ms=0": "expected a number", "enable=no": "true or false"})
        for setting, said in wrong.items():
            command = [ottla_binary(), "web", "-b", to, "--listen", "HTTP://127.0.0.1:0", "-X", f"ottla.alerts.{setting}"]
            got = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
            check(got.returncode == 1 and said in got.stderr, f"{setting}: {got.stderr}")
        for words in (("set", "Nothing", "for=1s"), ("set", "NodeDown", "for=soon"), ("set", "NodeDown", "window=1m"), ("set", "NodeDown", "for"),
                      ("set", "DiskLow", "threshold=101"), ("silence", "NodeDown", "--for", "0s"), ("silence", "all", "--topic", "")):  # fmt: skip
            alert(to, *words, status=2)
        alert(to, "unsilence", "NodeDown", status=1)
        with Web(to, *options()) as web:
            bodies = [{"rule": "all", "duration": "1h", "labels": labels} for labels in ({"color": "x"}, [], {"topic": "x" * 2000})]
            for body in ({}, {"rule": "all"}, {"rule": "all", "duration": "99999999999999999999d"}, *bodies):
                equal(web.ask("/api/alerts/silences", "POST", body)[0], 400, f"the silence {body}")
            equal(web.ask("/api/alerts/rules/NodeDown", "PATCH", {"for": 5})[0], 400, "a number")
            equal(web.ask("/api/alerts/rules/Nothing", "PATCH", {})[0], 404, "another rule")
            equal(web.ask("/api/alerts/silences/0", "DELETE")[0], 404, "another silence")
            equal(web.v3("topics")[1]["data"], [], "topics, while there is nothing to keep")

            equal(web.ask("/api/alerts/rules/NodeDown", "PATCH", {"for": "2m"})[0], 204, "a change")
            garbage = [("rule/NodeDown/for", "never"), ("rule/Nothing/for", "1s"), ("silence/0123456789abcdef", '{"rule":7}'), ("silence/", "[")]
            for key, value in garbage:
                record = {"key": {"type": "STRING", "data": key}, "value": {"type": "STRING", "data": value}}
                equal(web.v3("topics/__ottla_alerts/records?force=true", "POST", record)[1]["error_code"], 200, "garbage")
            alert(to, "silence", "all", "--group", "a\x1b[2Jb", "--for", "forever")
            wait_for(lambda: len(web.ask("/api/alerts")[1]["silences"]) == 1, "the one silence")
            check("\x1b" not in alert(to, "silences"), "a name reaches the terminal as it is")
            equal([r["settings"]["for"] for r in web.ask("/api/alerts/rules")[1] if r["rule"] == "NodeDown"], ["2m"], "the rule")
            equal(json.loads(alert(to, "unset", "NodeDown", "--json")), {"changed": "NodeDown"}, "what it prints")
            check(all(r["settings"] == r["defaults"] for r in json.loads(alert(to, "rules", "--json"))), "a rule has stayed changed")
            equal(web.v3("topics/__ottla_alerts?force=true", "DELETE")[0], 204, "the topic's deletion")
            wait_for(lambda: not web.ask("/api/alerts")[1]["silences"], "the silence to go with it")
            alert(to, "silence", "NodeDown")
            wait_for(lambda: [s["rule"] for s in web.ask("/api/alerts")[1]["silences"]] == ["NodeDown"], "a silence in a new topic")

@case(seconds=180, needs=())
def old_keys_are_deleted() -> None:
    with Broker("ottla") as broker, Receiver() as receiver:
        to = broker.start().bootstrap
        alert(to, "set", "DiskLow", "threshold=1")  # creates the topic
        ended = [f'silence/{n:016x}|{{"rule":"all","labels":{{}},"until":{n + 1},"by":"","reason":""}}' for n in range(1002)]
        former = [f'sender/{n:016x}|{{"term":1,"door":""}}' for n in range(65)]
        run([ottla_binary(), "produce", "__ottla_alerts", "-k", "|", "-b", to], stdin="\n".join(ended + former).encode())

        def deleted() -> set[str]:
            said = run([ottla_binary(), "consume", "__ottla_alerts", "-e", "-f", "json", "-b", to])
            return {record["key"] for record in map(json.loads, said.splitlines()) if record["value"] is None}

        with Web(to, *options(webhooks=receiver.url)):
            equal(wait_for(deleted, "tombstones"), {f"silence/{0:016x}", f"silence/{1:016x}", f"sender/{0:016x}"}, "the deleted keys")


if __name__ == "__main__":
    main()
