"""What a user may not do is disabled, and what the user may do is not: /api/rights, and browser/rights.js."""

import tempfile

from console_actions_slow_cases import BOB, begin
from lib import wire
from lib.case import case, equal, main, wait_for
from lib.connect import STRINGS, Connect
from lib.links import Cluster
from lib.messages import create, write
from lib.nodes import BOTH
from lib.sasl import Guarded
from lib.web import AUTHORIZER, SCRAM, Web, allow
from lib.why import commit, coordinated, fill, why

OWN_LOGIN = ("-X", "ottla.alerts.client.sasl.username=alice", "-X", "ottla.alerts.client.sasl.password=secret")
EVERYTHING = {"CLUSTER": "kafka-cluster", "TOPIC": "*", "GROUP": "*", "TRANSACTIONAL_ID": "*"}


def grant(admin: Web, operation: str, name: str, kind: str = "TOPIC", **more: str) -> None:
    """A name that ends with a dash is a prefix."""
    pattern = "PREFIXED" if name.endswith("-") else "LITERAL"
    rule = {**allow("User:bob", operation, name), "resource_type": kind, "pattern_type": pattern, **more}
    equal(admin.v3("acls", "POST", rule)[0], 201, "grant")


def may(web: Web, operation: str, what: str) -> bool:
    return operation not in web.ask(f"/api/rights/{what}")[1]["denied"]


def check_creation(admin: Web, web: Web) -> None:
    grant(admin, "CREATE", "team-")
    wait_for(lambda: may(web, "Create", "new-topic?name=team-a"), "the right by a prefix")
    equal([may(web, "Create", what) for what in ("any-topic", "new-topic?name=other")], [True, False], "with a prefix")

    grant(admin, "CREATE", "kafka-cluster", "CLUSTER")
    wait_for(lambda: may(web, "Create", "new-topic?name=other"), "the right by the cluster")
    equal(admin.ask("/api/topics")[1], [], "the topics that these questions have created")


def check_replay(admin: Web, web: Web) -> None:
    for topic in ("orders", "dlq"):
        create(admin, topic)
    write(admin, "dlq", [(b"k", b"v", [("ottla.dlq.topic", b"orders")])])
    for topic, operations in {"dlq": "READ", "orders": "READ WRITE", "__ottla_replays": "CREATE READ WRITE", "last": "READ"}.items():
        for operation in operations.split():
            grant(admin, operation, topic)
    wait_for(lambda: may(web, "Read", "topic?name=last"), "all these rights")

    answers = [web.ask("/api/topics/dlq/replay", "POST", {"execute": True, "topics": ["orders"]})[1] for _ in range(2)]
    equal([(answer["replayed"], answer["not_recorded"]) for answer in answers], [(0, None), (1, None)], "two replays")


@case(seconds=120, needs=())
def ottla_tells_every_right() -> None:
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        web.login = BOB
        questions = [("Create", "any-topic"), ("Write", "any-topic"), ("Write", "transactional-id?name=pay-1"), ("AlterConfigs", "cluster")]
        equal([(may(web, *asked), may(admin, *asked)) for asked in questions], [(False, True)] * 4, "without any ACL")

        check_creation(admin, web)
        equal(may(web, "Create", "new-topic?name=_schemas"), False, "one of ottla's own topics")
        grant(admin, "WRITE", "team-")
        grant(admin, "WRITE", "pay-", "TRANSACTIONAL_ID")
        grant(admin, "ALTER_CONFIGS", "kafka-cluster", "CLUSTER")
        wait_for(lambda: all(may(web, *asked) for asked in questions), "the new rights")

        grant(admin, "WRITE", "team-", permission="DENY")
        wait_for(lambda: not may(web, "Write", "any-topic"), "a Deny to cover the only Allow")
        equal(why(broker, "client", "bob")["events"], [], "the refusals that these questions have caused")

        with wire.Connection(broker.bootstrap) as c:
            told = [c.call("DescribeCauses", 0, rightsOn={"resourceType": kind, "name": "x"})["authorizedOperations"] for kind in (-1, 1, 99)]
        equal(told, [-1] * 3, "the rights on types that do not exist")


@case(seconds=300, needs=("java",))
def in_front_of_apache_kafka() -> None:
    with Guarded("kafka", **AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        web.login = BOB
        check_creation(admin, web)
        equal([may(web, "Write", what) for what in ("transactional-id?name=x", "topic?name=x")], [True, False], "untold, and told")
        check_replay(admin, web)


@case(seconds=120, needs=())
def the_documented_rights_record_a_replay() -> None:
    with Guarded(**AUTHORIZER).start() as broker, Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM) as web:
        web.login = BOB
        check_replay(admin, web)
        equal(why(broker, "client", "bob")["events"], [], "the refusals that the replay has caused")


def furnish(admin: Web, source: Cluster, folder: str) -> None:
    """Gives each screen something to act on."""
    for topic in ("orders", "orders.dlq"):
        create(admin, topic)
    write(admin, "orders.dlq", [(b"k", b"v", [("ottla.dlq.topic", b"orders")])])
    with wire.Connection(admin.bootstrap) as c:
        fill(c, "orders", 1)
        coordinated(c, "readers")
        commit(c, "readers", "orders", {0: 0})
        begin(c, "open", "orders")

    source.create_topic("stock")
    for path, body in {"/subjects/orders-value/versions": {"schema": '"string"'},
                       "/api/links": {"name": "east", "from": source.bootstrap},
                       "/api/quotas": {"entity": {"user": "shop"}, "quotas": {"producer_byte_rate": 1024}},
                       "/api/alerts/silences": {"rule": "NodeDown", "duration": "1h"}}.items():
        equal(admin.ask(path, "POST", body, {"Content-Type": "application/json"})[0] // 100, 2, path)
    Connect(admin, admin.bootstrap).create("out", {"connector.class": "FileStreamSink", "file": f"{folder}/out", "topics": "orders", **STRINGS})


@case(seconds=400, needs=("browser",))
def every_action_of_a_viewer() -> None:
    settings = {**AUTHORIZER, "super.users": "User:ANONYMOUS;User:alice"}
    with Guarded(**settings).start() as broker, Cluster(BOTH) as source, tempfile.TemporaryDirectory() as folder:
        files = ("-X", f"ottla.connect.allowed.paths={folder}")
        with Web(broker.bootstrap, *files) as admin, Web(broker.guarded, *SCRAM, *OWN_LOGIN, *files) as web:
            furnish(admin, source, folder)
            for kind, name in EVERYTHING.items():
                grant(admin, "DESCRIBE", name, kind)
            grant(admin, "DESCRIBE_CONFIGS", "kafka-cluster", "CLUSTER")
            grant(admin, "DESCRIBE_CONFIGS", "*")
            grant(admin, "READ", "orders.dlq")

            def allow_some() -> None:
                grant(admin, "ALL", "team-")
                grant(admin, "READ", "readers", "GROUP")

            web.browse("rights", "viewer", allow_some=allow_some,
                       allow_all=lambda: [grant(admin, "ALL", name, kind) for kind, name in EVERYTHING.items()])
            equal([admin.v3(f"topics/{name}")[0] for name in ("team-a", "other")], [200, 404], "the topics that bob has typed")


if __name__ == "__main__":
    main()
