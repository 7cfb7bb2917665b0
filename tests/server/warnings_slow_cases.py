"""A node, or the command that makes a change, warns of settings and grants that expose or divert data."""

from lib.broker import Broker, free_port
from lib.case import case, check, equal, main, wait_for
from lib.certificates import Secured
from lib.grants import grant, ottla
from lib.sasl import Guarded
from lib.web import AUTHORIZER


def warnings(broker):
    """Stops the broker, so that its log is complete."""
    broker.stop()
    return "".join(line for line in broker.log_tail(10000).splitlines() if " WARN " in line)


@case(needs=())
def everyone_is_allowed():
    with Guarded(**AUTHORIZER, **{"allow.everyone.if.no.acl.found": "true"}).start() as broker:
        broker.wait_for_log("lets everybody read and write ottla's own topics")
        ottla(broker, "acl", "add", "alice", "describe", "cluster")
        broker.wait_for_log("lets everybody write _schemas")

        ottla(broker, "acl", "add", "alice", "read", "topic", "_schemas")
        ottla(broker, "acl", "add", "alice", "read", "topic", "t")
        equal(warnings(broker).count("allow.everyone"), 2, "the warnings")

    with Guarded(**AUTHORIZER).start() as broker:
        check("allow.everyone" not in (said := warnings(broker)), said)


@case(needs=())
def metrics_are_open():
    for host, settings, warns in (("0.0.0.0", AUTHORIZER, True), ("127.0.0.1", AUTHORIZER, False), ("0.0.0.0", {}, False)):
        with Broker("ottla", extra={**settings, "ottla.http.listeners": f"HTTP://{host}:{free_port()}"}).start() as broker:
            equal("ACLs do not apply to /metrics" in warnings(broker), warns, f"a warning on {host} with {settings}")


@case(needs=())
def a_validator_is_not_run():
    with Guarded(**{"sasl.oauthbearer.jwt.validator.class": "com.example.Strict"}).start() as broker:
        check("com.example.Strict names a Java class, which has no effect" in (said := warnings(broker)), said)


@case(needs=())
def passwords_come_without_tls():
    with Guarded().start() as broker:
        check("without TLS" not in (said := warnings(broker)), said)

        with open(broker.properties, "a", encoding="utf-8") as out:
            everywhere = broker.guarded.replace("127.0.0.1", "0.0.0.0")
            print(f"listeners=PLAINTEXT://{broker.bootstrap},GUARDED://{everywhere},CONTROLLER://127.0.0.1:{broker.controller_port}", file=out)
        said = warnings(broker.start())
        check("GUARDED offers PLAIN without TLS" in said and "offers SCRAM" not in said, said)


@case(needs=())
def client_certificates_have_no_trust_store():
    with Secured(ssl_client_auth="required").start() as broker:
        check("no trust store" not in (said := warnings(broker)), said)

        with open(broker.properties, encoding="utf-8") as old:
            lines = [line for line in old if not line.startswith("ssl.truststore.")]
        with open(broker.properties, "w", encoding="utf-8") as new:
            new.writelines(lines)
        check("from any public CA" in (said := warnings(broker.start())), said)


@case(needs=())
def invalid_records_are_diverted():
    with Guarded(**AUTHORIZER).start() as broker:
        said = ottla(broker, "topic", "create", "hers", "-c", "ottla.invalid.records=dead-letter")
        check("producers will be told that invalid records were written" in said, said)

        ottla(broker, "topic", "create", "his")
        grant(broker, "bob", "all topic his")
        said = ottla(broker, "config", "set", "topic", "his", "ottla.invalid.records=dead-letter", user="bob")
        check("producers will be told" in said, said)

        said = warnings(broker)
        check("User:bob may not write to his.dlq" in said and "hers.dlq" not in said, said)


@case(needs=())
def a_grant_reaches_the_work_of_others():
    def add(rule):
        return ottla(broker, "acl", "add", *rule.split())

    with Guarded(**AUTHORIZER).start() as broker:
        for rule in ("alice read group *", "alice read group ottla-sql-alice_*", "alice write topic __ottla_catalog/reports.*",
                     "bob write topic __ottla_catalog/sales.*", "--deny bob read group ottla-sql-*"):
            check("warning" not in (said := add(rule)), said)
        wait_for(lambda: "reports" in ottla(broker, "acl", "list", "alice"), "alice's rules")

        for rule, words in (("alice read group ottla-sql-*", "every continuous query"), ("alice all group __ottla_doors", "REST server"),
                            ("bob write topic __ottla_catalog/reports.total", "the same views")):
            check(words in (said := add(rule)), said)


if __name__ == "__main__":
    main()
