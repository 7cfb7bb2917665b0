"""ACLs on two brokers with an authorizer: what CreateAcls refuses, what filters find and delete, and what rules that were chosen at
random let a client do. Its rules name addresses, so that they never concern the test itself, which is at 127.0.0.1."""

import os
import random
import re

from exchange import Peer, agree, side_by_side
from lib.broker import Broker
from lib.case import case, equal, main, wait_for
from lib.wire import versions
from rights import SECURED, TYPES, make_rules, rule

ANY, MATCH, LITERAL, PREFIXED, FUTURE = 1, 2, 3, 4, 99
TOPIC, GROUP, CLUSTER = 2, 3, 4
ALL, READ, DESCRIBE = 2, 3, 8
DENY, ALLOW = 2, 3
GOOD = {"resourceType": TOPIC, "resourceName": "t", "resourcePatternType": LITERAL, "principal": "User:u", "host": "10.0.0.1",
        "operation": READ, "permissionType": ALLOW}  # fmt: skip
EVERY = {"resourceTypeFilter": ANY, "resourceNameFilter": None, "patternTypeFilter": ANY, "principalFilter": None, "hostFilter": None,
         "operation": ANY, "permissionType": ANY}  # fmt: skip


def on_both(scenario):
    """Compares two nodes of which 127.0.0.1 may ask everything."""

    def prepared(peer):
        own = [rule(peer, "127.0.0.1", "ALL", t, "kafka-cluster" if t == "CLUSTER" else "*") for t in TYPES]
        make_rules(peer, own)
        yield from scenario(peer)

    with Broker("kafka", extra=SECURED) as kafka, Broker(os.environ.get("BROKER", "ottla"), extra=SECURED) as other:
        agree(*side_by_side(prepared, [Peer(b.kind, b.start().bootstrap, "acls", texts=True) for b in (kafka, other)]))


def standing(peer, **fields):
    return peer.must("DescribeAcls", 3, **{**EVERY, "hostFilter": "10.0.0.1", **fields})["resources"]


def creations(peer):
    """Unlike the reference, ottla also refuses a host that no client has: see tests/server/own_names_cases.py."""
    wrong = [
        {"resourceName": ""},
        {"resourceType": CLUSTER},
        {"resourceType": CLUSTER, "resourceName": "kafka-cluster", "operation": READ},
        {"resourceType": FUTURE},
        {"resourceType": FUTURE, "resourceName": ""},
        {"resourcePatternType": FUTURE},
        {"operation": FUTURE},
        {"permissionType": FUTURE},
        {"operation": FUTURE, "permissionType": FUTURE, "principal": "u"},
        {"principal": "u"},
        {"principal": ""},
        {"principal": ":"},
        {"principal": "Group:g:h"},
        {"resourceType": ANY},
        {"resourcePatternType": ANY},
        {"resourcePatternType": MATCH},
        {"operation": ANY},
        {"permissionType": ANY},
        {"operation": 0},
    ]
    for v in versions("CreateAcls"):
        for n, fields in enumerate(wrong):
            both = [{**GOOD, "resourceName": f"with-{v}-{n}"}, {**GOOD, **fields}]
            yield f"create v{v} {fields}", peer.call("CreateAcls", v, creations=both)
        yield f"create v{v} twice", peer.call("CreateAcls", v, creations=[GOOD, GOOD])
    last = {**GOOD, "resourceName": "last"}
    peer.must("CreateAcls", 3, creations=[last])
    wait_for(lambda: standing(peer, resourceNameFilter="last"), f"{peer.kind}: the last rule")
    yield "what stands", {"resources": standing(peer, hostFilter=None)}


def filters(peer):
    rng = random.Random(5)
    names, users, hosts = ["a", "ab", "abc", "*"], ["User:u", "User:*"], ["10.0.0.1", "10.0.0.2"]

    def some_filter():
        return {
            "resourceTypeFilter": rng.choice([ANY, ANY, TOPIC, GROUP, FUTURE]),
            "resourceNameFilter": rng.choice([None, *names]),
            "patternTypeFilter": rng.choice([ANY, MATCH, LITERAL, PREFIXED, FUTURE]),
            "principalFilter": rng.choice([None, None, *users]),
            "hostFilter": rng.choice(hosts),
            "operation": rng.choice([ANY, ANY, READ, ALL, FUTURE]),
            "permissionType": rng.choice([ANY, ANY, ALLOW, DENY, FUTURE]),
        }

    rules = [
        {"resourceType": t, "resourceName": n, "resourcePatternType": p, "principal": u, "host": h, "operation": o, "permissionType": a}
        for t in (TOPIC, GROUP)
        for n in names
        for p in (LITERAL, PREFIXED)
        for u in users
        for h in hosts
        for o, a in ((READ, ALLOW), (ALL, DENY))
    ]
    for life in range(3):
        peer.must("CreateAcls", 3, creations=rules)
        wait_for(lambda: sum(len(r["acls"]) for r in standing(peer)) == len(rules) // 2, f"{peer.kind}: the rules")
        for n in range(60):
            wanted = some_filter()
            yield f"{life}.{n} describe {wanted}", peer.call("DescribeAcls", rng.choice(versions("DescribeAcls")), **wanted)
        for n in range(20):
            wanted = [some_filter() for _ in range(rng.randrange(1, 3))]
            yield f"{life}.{n} delete {wanted}", peer.call("DeleteAcls", rng.choice(versions("DeleteAcls")), filters=wanted)


def bits(operations):
    """Nothing is told of what cannot be described."""
    return operations if operations > 0 and operations >> DESCRIBE & 1 else 0


def decisions(peer):
    """After each change of the rules, what two clients may do with topics and groups."""
    rng = random.Random(9)
    names = ["a", "ab", "abc", "b"]
    topics = [peer.create(n) for n in names]
    clients = ["127.1.0.1", "127.1.0.2"]
    rules = []

    def some_rule(n):
        return {
            "resourceType": rng.choice([TOPIC, GROUP]),
            "resourceName": rng.choice([*names, "*"]),
            "resourcePatternType": rng.choice([LITERAL, PREFIXED]),
            "principal": rng.choice(["User:ANONYMOUS", "User:ANONYMOUS", "User:*", "User:*", "User:other", "Group:ANONYMOUS"]),
            "host": rng.choice([*clients, *clients, "*", "*", "127.2.0.0/24"]),
            "operation": rng.choice(list(range(ALL, 12)) + [READ, DESCRIBE]),
            "permissionType": DENY if n % 5 == 4 else ALLOW,
        }

    def filter_of(r):
        return {f"{k}Filter" if k in ("resourceType", "resourceName", "principal", "host") else k: v for k, v in r.items()
                if k != "resourcePatternType"} | {"patternTypeFilter": r["resourcePatternType"]}  # fmt: skip

    for n in range(60):
        new = some_rule(n)
        rules.append(new)
        peer.must("CreateAcls", 3, creations=[new])
        wait_for(lambda new=new: peer.must("DescribeAcls", 3, **filter_of(new))["resources"], f"{peer.kind}: {new}")
        if len(rules) > 20:
            old = rules.pop(rng.randrange(20))
            if old not in rules:
                peer.must("DeleteAcls", 3, filters=[filter_of(old)])
                wait_for(lambda old=old: not peer.must("DescribeAcls", 3, **filter_of(old))["resources"], f"{peer.kind}: {old}")
        for host in clients:
            own, peer.connection = peer.connection, peer.connect(source=host)
            asked = {"topics": [{"name": t} for t in topics], "includeTopicAuthorizedOperations": True}
            found = peer.must("Metadata", 12, allowAutoTopicCreation=False, **asked)["topics"]
            allowed = {t["name"]: bits(t["topicAuthorizedOperations"]) for t in found}
            found = peer.must("DescribeGroups", 5, groups=names, includeAuthorizedOperations=True)["groups"]
            allowed |= {f"group {g['groupId']}": bits(g["authorizedOperations"]) for g in found}
            yield f"{n} from {host}, {rules}", allowed
            peer.connection.close()
            peer.connection = own


def logged(kind):
    """The lines of kafka.authorizer.logger, at the usual level and at DEBUG, about a client at 127.1.0.1."""
    with Broker(kind, extra=SECURED) as broker:
        peer = Peer(kind, broker.start().bootstrap, "acls")
        cluster = [rule(peer, "127.1.0.1", op, "CLUSTER", "kafka-cluster") for op in ("DESCRIBE", "ALTER")]
        make_rules(peer, [rule(peer, "127.0.0.1", "ALL", "CLUSTER", "kafka-cluster")])
        client = Peer(kind, broker.bootstrap, "acls")
        client.connection = client.connect(source="127.1.0.1")

        def level(value):
            level = {"name": "kafka.authorizer.logger", "configOperation": 0, "value": value}
            resource = {"resourceType": 8, "resourceName": "1", "configs": [level]}
            answer = peer.must("IncrementalAlterConfigs", 1, resources=[resource], validateOnly=False)
            equal(answer["responses"][0]["errorCode"], 0, kind)

        level("INFO")
        client.call("DescribeAcls", 3, **EVERY)
        level("DEBUG")
        make_rules(peer, [cluster[0], {**cluster[1], "permissionType": DENY}])
        client.call("DescribeAcls", 3, **EVERY)
        client.call("CreateAcls", 3, creations=[GOOD])
        peer.close()
        client.close()

        def lines():
            with open(broker.log, encoding="utf-8", errors="replace") as log:
                return [m[0] for m in re.finditer(r"Principal = .* host = 127\.1\.0\.1 .*", log.read())]

        wait_for(lambda: len(lines()) >= 3, f"{kind}: its log")
        return lines()


@case(seconds=120, needs=("java",))
def lines_of_the_log():
    kafka, other = logged("kafka"), logged(os.environ.get("BROKER", "ottla"))
    equal(other, kafka, "lines")


@case(seconds=120, needs=("java",))
def rules_that_are_refused():
    on_both(creations)


@case(seconds=180, needs=("java",))
def what_filters_find():
    on_both(filters)


@case(seconds=180, needs=("java",))
def what_rules_let_do():
    on_both(decisions)


def networks(peer):
    """Each topic may be seen from one network only."""
    hosts = ["127.1.0.0/16", "127.1.0.9/30", "127.1.0.8/31", "127.1.0.8/32", "127.001.000.000/16", "0.0.0.0/0", "::/0", "[fd00::]/8"]
    make_rules(peer, [rule(peer, host, "DESCRIBE", "TOPIC", f"t{i}") for i, host in enumerate(hosts)])
    topics = [{"name": peer.name(f"t{i}")} for i in range(len(hosts))]
    for client in "127.1.0.7", "127.1.0.8", "127.1.0.9", "127.1.0.11", "127.1.0.12", "127.2.0.8":
        yield client, peer.connect(source=client).call("Metadata", 9, topics=topics, allowAutoTopicCreation=False)["topics"]

    yield "a filter compares the text", standing(peer, hostFilter="127.1.0.8")
    for_nobody = "app.example.org", "10.0.0.*", "0.0.0.0", "0.0.0.0/32", " "
    for host in "", "10.0.0.0/33", "10.0.0/8", "10.0.0.0/", "0010.0.0.0/8", "256.0.0.0/8", "::/129", *for_nobody:
        yield f"the host '{host}'", peer.call("CreateAcls", 3, creations=[{**GOOD, "host": host}])["results"][0]["errorCode"]


@case(seconds=180, needs=["java"])
def networks_as_hosts():
    on_both(networks)


main()
