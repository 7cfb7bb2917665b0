"""What must not stop a continuous query for good, and what must. These cases wait for several of the web process's checks."""

import re
import subprocess
import time
import urllib.request

from lib import sasl, sql
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for

from owner_cases import AS_BOB, OPTIONS, SECURED, delete_her, prepare, start_her_query
from queries import BROKER, TOKENS, WEB, allow, log_in, wait_for_rows, wait_until
from topics import ottla

OFTEN = ("-X", "ottla.sql.login.check.ms=0")
RUNNERS_RIGHTS = ("read,write topic __ottla_queries", "create-tokens user User:alice")


def stored(broker):
    return ottla(broker.bootstrap, "consume", "__ottla_queries", "--from", "start", "-e", "--json")


def restart_with_key(broker, key):
    broker.stop()
    with open(broker.properties, "a", encoding="utf-8") as file:
        file.write(f"delegation.token.secret.key={key}\n")
    broker.start()


@case(needs=(), seconds=240)
def a_broker_lacks_the_key_of_the_tokens_for_a_while():
    with sasl.Guarded(**SECURED).start() as broker:
        prepare(broker)
        allow(broker, "runner", *RUNNERS_RIGHTS)
        with sql.Sql(broker.guarded, *OPTIONS, *OFTEN) as service:
            with log_in(service, "bob", "b") as bob:
                start_her_query(service, bob)

            restart_with_key(broker, "")
            with log_in(service, "bob", "b") as bob:
                wait_until(bob, "q", "state, error ~ 'AUTH_DISABLED'", "retrying|t")

            restart_with_key(broker, TOKENS["delegation.token.secret.key"])
            with log_in(service, "bob", "b") as bob:
                bob.rows("insert into t (_key) values ('after')")
                wait_for_rows(bob, "o", 2)


@case(needs=(), seconds=240)
def deleting_the_user_of_the_web_processes_needs_force():
    with sasl.Guarded(**SECURED, **{"delegation.token.max.lifetime.ms": 45000}).start() as broker:
        prepare(broker)
        allow(broker, "runner", *RUNNERS_RIGHTS)
        with sql.Sql(broker.guarded, *OPTIONS, *OFTEN) as service, log_in(service, "bob", "b") as bob:
            start_her_query(service, bob)
            wait_for(lambda: "token/" in stored(broker), "a new token", 60, 1)

            command = [ottla_binary(), "user", "delete", "runner", "-b", broker.guarded, *AS_BOB]
            got = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
            check(got.returncode == 1 and "query q of alice" in got.stderr and "--force" in got.stderr, f"status {got.returncode}: {got.stderr}")
            equal(delete_her(broker, ("runner", "--force")), [("q", "stopped")], "the queries that end with it")


@case(needs=(), seconds=240)
def a_definition_that_does_not_say_how_its_owner_logs_in():
    """As those of earlier releases. Here she logs in by PLAIN, and has a SCRAM credential too."""
    login = ("-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN")
    runner = ("-X", "ottla.sql.continuous.username=bob", "-X", "ottla.sql.continuous.password=b")
    with sasl.Guarded(**BROKER).start() as broker:
        prepare(broker)
        with sql.Sql(broker.guarded, *login, *runner, *WEB, *OFTEN) as service, log_in(service, "bob", "b") as bob:
            start_her_query(service, bob)
            equal(delete_her(broker), [("q", "unknown")], "her queries")
            wait_until(bob, "q", "state, left(error, 5)", "failed|28000")


@case(needs=(), seconds=240)
def health_tells_that_the_login_of_the_queries_is_deleted():
    def is_told():
        said = run([ottla_binary(), "cluster", "health", "-b", broker.bootstrap], status=None)
        return re.search(r"query q:.*\[QueryNotRunning\]|\(q\).*\[QueryFailing\]", said)

    with sasl.Guarded(**BROKER).start() as broker:
        prepare(broker)
        with sql.Sql(broker.guarded, *OPTIONS) as service, log_in(service, "bob", "b") as bob:
            start_her_query(service, bob)
            check(not is_told(), "a running query is reported")

            delete_her(broker, ("runner", "--force"))
            wait_for(is_told, "health to name the query", 150, 1)


@case(needs=(), seconds=240)
def checks_do_not_flood_the_cluster():
    http = f"127.0.0.1:{free_port()}"

    def checks():
        with urllib.request.urlopen(f"http://{http}/metrics", timeout=30) as answer:
            return float(re.search(r'^\w+requests\w*\{request="DescribeAcls"\} (\S+)', answer.read().decode(), re.MULTILINE)[1])

    with sasl.Guarded(**BROKER, **{"ottla.http.listeners": f"HTTP://{http}"}).start() as broker:
        prepare(broker)
        with sql.Sql(broker.guarded, *OPTIONS, *OFTEN) as service, log_in(service, "bob", "b") as bob:
            start_her_query(service, bob)
            bob.rows("alter continuous query q pause")

            began, before = time.monotonic(), checks()
            wait_for(lambda: checks() >= before + 4, "four checks", 120, 0.5)
            check(time.monotonic() - began > 4.9, "the checks are less than five seconds apart")


@case(needs=(), seconds=240)
def the_memory_of_all_queries():
    """A total that was set low for connections kills none, unless the limit of each process is low too."""
    low = ("-X", "ottla.sql.memory.total.bytes=16777216", *WEB)

    def add_query(name):
        ottla(broker.bootstrap, "sql", f"create continuous query {name} as insert into o select _key from t")

    def has_run_out():
        return "memory.total.bytes" in stored(broker)

    with sasl.Guarded(**BROKER).start() as broker:
        prepare(broker)
        for n in range(5):
            add_query(f"q{n}")
        with sql.Sql(broker.bootstrap, *low):
            ottla(broker.bootstrap, "sql", "insert into t (_key) values ('k')")
            wait_for(lambda: ottla(broker.bootstrap, "consume", "o", "--from", "start", "-e").count("\n") == 5, "the queries' records", 60, 0.5)
            check(not has_run_out(), "a query was killed")

        with sql.Sql(broker.bootstrap, *low, "-X", "ottla.sql.memory.bytes=16777216"):
            ottla(broker.bootstrap, "sql", "insert into t (_key) values ('k')")
            wait_for(has_run_out, "a query to be killed", 60, 0.5)


if __name__ == "__main__":
    main()
