"""franz-go: our program with its client kgo, and kgo's own test suite run against the broker.

Of the suite, the tests that need a broker are run. The others test the client alone.
"""

import os
import tempfile

from lib.case import bootstrap, case, check, main, run
from lib.everywhere import Everywhere
from lib.suite import register

SUITE = [
    "TestUnknownGroupOffsetFetchPinned",
    "TestPing",
    "TestIssue1034",
    "TestIssue325",
    "TestConsumeTopicRetrieval",
    "TestConsumeTopicRetrieval_Many",
    "TestConsumeRegex",
    "TestIssue337",
    "TestDirectPartitionPurge",
    "TestIssue434",
    "TestAddRemovePartitions",
    "TestPauseIssue489",
    "TestPauseIssueOct2023",
    "TestIssue523",
    "TestIssue648",
    "TestIssue810",
    "TestIssue865",
    "TestIssueFetchLargerThanBrokerMaxReadBytes",
    "TestPooling",
    "TestHookPollStart",
    "TestConsumeMaxDecompressBatchBytes",
    "TestClient_Produce",
    "TestIssue769",
    "TestIssue831",
    "TestClient_ProduceLargeMessages",
]
SHARE = [
    "TestShareGroup",
    "TestShareGroupAckOnClose",
    "TestShareGroupOffsetsAdmin",
    "TestConsumeRegexShareSkipsInternal",
]
SECURED = ["TestSCRAMAuth", "TestSCRAMAuthBadCredentials", "TestPing", "TestConsumeRegex", "TestClient_Produce", "TestGroupSimple/classic"]
ETL = [
    "range",
    "cooperative-sticky",
    "cooperative-sticky/static",
    "range/848",
    "sticky/848",
    "sticky/848/static",
]

register(
    lambda: [os.path.join(os.environ["KGO"], "client")],
    ["kgo", "broker"],
    assignors=("range", "cooperative-sticky"),
)


def suite(pattern, seconds, **env):
    env = {"KGO_LOG_LEVEL": "none", "KGO_TEST_RF": "1", **env}
    printed = run(
        [os.path.join(os.environ["KGO"], "kgo.test"), "-test.v", "-test.run", pattern],
        seconds=seconds,
        env=env if "KGO_SEEDS" in env else {"KGO_SEEDS": bootstrap(), **env},
        cwd=os.path.join(os.environ["KGO"], "module", "pkg", "kgo"),
    )
    return [line.split()[2] for line in printed.splitlines() if line.strip().startswith("--- PASS: ")]


@case(seconds=150, needs=["kgo", "broker"])
def kgo_suite():
    passed = suite(f"^({'|'.join(SUITE)})$", 140)
    check(set(SUITE) <= set(passed), lambda: f"did not pass: {', '.join(set(SUITE) - set(passed))}")


@case(seconds=120, needs=["kgo"])
def kgo_secured():
    """By TLS, with a certificate; and the tests that log in by SCRAM."""
    with tempfile.TemporaryDirectory() as folder, Everywhere(folder).start() as broker:
        alice = broker.authority.sign("/CN=alice")
        env = {
            "KGO_SEEDS": broker.places["SSL"],
            "KGO_TEST_TLS": f"ca:{broker.authority.certificate},cert:{alice},key:{alice}",
            "KGO_TEST_SCRAM_SEEDS": broker.places["SASL_PLAINTEXT"],
            "KGO_TEST_SCRAM": "alice:secret:512",
        }
        top = "|".join(name.split("/")[0] for name in SECURED)
        passed = suite(f"^({top})$/^(classic)?$", 110, **env)
    check(set(SECURED) <= set(passed), lambda: f"did not pass: {', '.join(set(SECURED) - set(passed))}")


@case(seconds=60, needs=["kgo", "broker"])
def kgo_group_simple():
    check("TestGroupSimple/classic" in suite("^TestGroupSimple$/^classic$", 50), "the test did not run")


@case(seconds=120, needs=["kgo", "broker"])
def kgo_kip848():
    passed = suite("^(Test848RegexBrokerResolves|TestGroupSimple)$", 110)
    for name in ("Test848RegexBrokerResolves", "TestGroupSimple/848"):
        check(name in passed, f"{name} did not run")


@case(seconds=240, needs=["kgo", "broker"])
def kgo_etl():
    """Chains of groups with both protocols, whose members come and go, with 20,000 records each: none is lost or
    duplicated, and the order is kept. All parts must run at the same time, because the test waits forever if
    some are left out."""
    passed = suite("^TestGroupETL$", 230, KGO_TEST_RECORDS="20000")
    for name in ETL:
        check(f"TestGroupETL/{name}" in passed, f"{name} did not run")


@case(seconds=120, needs=["kgo", "broker"])
def kgo_share():
    passed = suite(f"^({'|'.join(SHARE)})$", 110)
    check(set(SHARE) <= set(passed), lambda: f"did not pass: {', '.join(set(SHARE) - set(passed))}")


@case(seconds=240, needs=["kgo", "broker"])
def kgo_share_etl():
    """A chain of share groups whose members come and go, and release and reject records: no record is
    lost."""
    passed = suite("^TestShareGroupETL$", 230, KGO_TEST_RECORDS="20000")
    check("TestShareGroupETL" in passed, "the test did not run")


@case(seconds=240, needs=["kgo", "broker"])
def kgo_transactions():
    """A chain of transactional consumers and producers that come and go, and sometimes abort: each record is
    there once."""
    passed = suite("^TestTxnEtl$", 230, KGO_TEST_RECORDS="20000")
    check("TestTxnEtl" in passed, "the test did not run")


if __name__ == "__main__":
    main()
