#!/usr/bin/env python3
"""`ottla link`: each verb with its output and exit status, wrong inputs, and the guards around a link's state."""

import glob
import os
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from lib.broker import Broker, free_port, ottla_binary, reference
from lib.case import case, check, equal, main, run, wait_for
from lib.sasl import MODULE as PLAIN_MODULE
from lib.sasl import Guarded
from link_cli import (
    INVALID_CONFIG,
    POLICY_VIOLATION,
    as_json,
    call,
    comes_to_have,
    command,
    create,
    link,
    new_target,
    read,
    refused,
    running,
    states,
    try_write,
    write,
)

TOPIC, BROKER = 2, 4  # types of resources


@case(needs=())
def wrong_inputs():
    """Status 2 for what the command can see by itself, 1 for what the cluster refuses. Nothing is left behind."""
    with running(Broker("ottla"), new_target()) as (source, target):
        make = ("link", "create", "dr", "--from", source.bootstrap)
        for words, says in (
            (("link", "create", "dr"), "--from HOST:PORT is missing"),
            (("link", "create", "a b", "--from", source.bootstrap), "only ASCII letters"),
            (("link", "alter", "dr"), "no setting"),
            (("link", "alter", "dr", "--acls", "--no-acls"), "cannot be used together"),
            (("link", "failover", "dr", "--topic", ""), "empty"),
            (("link", "failover", "dr", "--topics", "t"), "did you mean --topic"),
            ((*make, "--throttle", "fast"), "expected a number"),
            ((*make, "--source-option", "acks=all"), "accepts only"),
            ((*make, "--source-key", "key.pem"), "needs --source-cert"),
            ((*make, "--source-login", "alice"), "password is missing"),
            ((*make, "--source-option", "sasl.mechanism=PLAIN"), "exposes the login"),
            ((*make, "--source-tls", "--source-option", "security.protocol=PLAINTEXT"), "does not use TLS"),
        ):
            refused(target, *words, says=says, status=2)

        nobody = f"127.0.0.1:{free_port()}"
        for words, says in (
            (("link", "create", "dr", "--from", nobody, "--timeout-ms", 300), nobody),
            (("link", "create", "dr", "--from", "9092"), "9092"),
            (("link", "create", "dr", "--from", target.bootstrap), "needs another cluster"),
            ((*make, "--topics", "a("), "expression for topics"),
            ((*make, "--groups", "*"), "expression for groups"),
            ((*make, "--source-cluster-id", "another"), "not another"),
            ((*make, "--source-config", "missing.properties"), "--source-config missing.properties cannot be read"),
            ((*make, "--source-ca", "missing.pem"), "missing.pem cannot be read"),
            ((*make, "--source-ca", target.properties, "--broker-files"), "ottla.links.allowed.locations"),
            *((("link", verb, "none"), "none") for verb in ("describe", "pause", "resume", "promote", "failover", "reverse", "delete")),
        ):
            refused(target, *words, says=says)

        command(target, *make, "--dry-run")
        equal(as_json(target, "link", "list"), [], "links")

        link(source, target, t="a")
        refused(target, *make, says="already")
        refused(target, "link", "failover", "dr", "--topic", "t", "--topic", "other", says="'other' is not a mirror")
        equal(states(target), {"t": "following"}, "after a failover with one wrong topic")


@case(needs=())
def from_create_to_delete():
    with running(Broker("ottla"), new_target()) as (source, target):
        create(source, "own", "theirs")
        create(target, "own", "ours")
        create(source, "orders2")
        link(source, target, "--topics", "orders|payments|own", "--throttle", "5m", orders="ab", payments="c")

        def described():
            about = as_json(target, "link", "describe", "dr", "--partitions")
            return about["lag"] == 0 and len(about["topics"]) == 3 and about

        about = wait_for(described, "no lag")
        equal([about[key] for key in ("name", "state", "source", "source_cluster_id", "throttle", "mirrors", "error")],
              ["dr", "running", source.bootstrap, reference.CLUSTER_ID, 5 << 20, 2, None], "the link")  # fmt: skip
        equal([(t["name"], t["state"]) for t in about["topics"]], [("orders", "following"), ("own", "left alone"), ("payments", "following")],
              "its topics")  # fmt: skip
        equal([(p["end"], p["source_end"]) for p in about["topics"][0]["partitions"]], [("2", "2")], "offsets")
        text = command(target, "link", "describe", "dr", "--partitions").stdout
        check(source.bootstrap in text and about["topics"][1]["reason"] in text, text)
        equal(command(target, "link", "list").stdout.splitlines()[1].split()[:4], ["dr", "running", source.bootstrap, "2"], "the list")

        command(target, "link", "alter", "dr", "--throttle", "0", "--topics", "orders.*|payments")
        comes_to_have(target, "orders2")
        equal(as_json(target, "link", "describe", "dr")["throttle"], None, "the throttle")

        # A promotion has all that the source had, even if the link was behind.
        command(target, "link", "pause", "dr")
        equal(as_json(target, "link", "describe", "dr")["state"], "paused", "the state")
        write(source, "orders", "c")
        command(target, "link", "resume", "dr")
        command(target, "link", "promote", "dr", "--topic", "orders")
        write(target, "orders", "d")
        equal(read(target, "orders"), list("abcd"), "the promoted topic")
        equal(try_write(target, "payments"), POLICY_VIOLATION, "a write to another mirror")

        check("payments" in refused(target, "link", "delete", "dr", says="--yes"), "the refusal names the mirrors")
        equal(as_json(target, "link", "delete", "dr", status=1)["done"], False, "without --yes")
        equal(try_write(target, "payments"), POLICY_VIOLATION, "a write after that")

        command(target, "link", "delete", "dr", "--yes")
        write(target, "payments", "d")
        equal((read(target, "payments"), read(target, "own")), (["c", "d"], ["ours"]), "the topics")
        equal(as_json(target, "link", "list"), [], "links")


@case(needs=())
def a_failover_says_what_it_loses():
    with running(Broker("ottla"), new_target()) as (source, target):
        link(source, target, t="ab")
        command(target, "link", "pause", "dr")
        wait_for(lambda: call(target, "DescribeLinks", 0, name="dr")["links"][0]["topics"][0]["lagRecords"] == -1, "the copying to stop", 60)
        write(source, "t", "c", "d", "e")

        preview = as_json(target, "link", "failover", "dr", "--dry-run")
        equal((preview["done"], [(t["name"], t["lost"]) for t in preview["topics"]]), (False, [("t", 3)]), "the preview")
        said = command(target, "link", "failover", "dr", "--dry-run").stdout
        check("t: lacks 3 records" in said, said)
        two_sources = "If the source still runs, stop its producers: it accepts writes too"
        check(f"{two_sources}, which `ottla link reverse` deletes." in preview["warnings"], preview)
        check(f"{two_sources}." in (said := command(target, "link", "delete", "dr", status=1).stderr), said)

        source.kill()
        command(target, "link", "promote", "dr", "--timeout-ms", 300, status=1)
        equal(try_write(target, "t"), POLICY_VIOLATION, "a write after the dry run and a promotion without the source")

        failover = as_json(target, "link", "failover", "dr")
        check(failover["done"] and "reuse the offsets" in " ".join(failover["warnings"]), failover)
        write(target, "t", "x")
        equal(read(target, "t"), list("abx"), "the topic")
        equal((as_json(target, "link", "describe", "dr")["state"], states(target)), ("ended", {"t": "ended"}), "the link")

        command(target, "link", "failover", "dr")
        refused(target, "link", "resume", "dr", says="ended")
        command(target, "link", "delete", "dr")


@case(needs=())
def a_stopped_mirror_is_cut_only_with_yes():
    with running(Broker("ottla"), new_target()) as (source, target):
        link(source, target, t="ab")
        command(source, "topic", "delete", "t")
        create(source, "t", "new")
        wait_for(lambda: states(target) == {"t": "stopped"}, "the mirror to stop", 60)
        check("ottla link resume dr --topic t --yes" in command(target, "link", "describe", "dr").stdout, "the advice")

        check("2 records" in refused(target, "link", "resume", "dr", "--topic", "t", says="--yes"), "what would be cut")
        equal(read(target, "t"), ["a", "b"], "the mirror")
        command(target, "link", "pause", "dr")
        check("would lose 2 records" in command(target, "link", "resume", "dr", "--yes").stderr, "it says first what goes")
        comes_to_have(target, "t", "new")


@case(needs=())
def a_running_link_is_reversed_and_back():
    with running(Broker("ottla"), new_target()) as (first, second):
        link(first, second, t="ab")
        command(second, "link", "reverse", "dr", "--dry-run")
        write(first, "t", "c")

        for source, target, value in ((first, second, "d"), (second, first, "e")):
            before = read(source, "t")
            command(target, "link", "reverse", "dr")
            equal(try_write(source, "t"), POLICY_VIOLATION, "a write to the former source")
            write(target, "t", value)
            comes_to_have(source, "t", *before, value)
            equal([as_json(side, "link", "describe", "dr")["state"] for side in (source, target)], ["running", "ended"], "the two links")


@case(needs=())
def an_ended_link_is_reversed():
    """Both sides have gone on after the failover, the old source in more epochs and further than the new one."""
    with running(Broker("ottla"), new_target()) as (old, new):
        link(old, new, t="ab", same="a")
        command(new, "link", "failover", "dr")
        write(new, "t", "new")
        write(old, "t", "old")
        old.stop()
        refused(new, "link", "reverse", "dr", "--timeout-ms", 300, says=old.bootstrap)
        old.start()
        wait_for(lambda: read(old, "t"), "the old source to lead again")
        write(old, "t", "older", "oldest")

        preview = as_json(new, "link", "reverse", "dr", "--dry-run")
        equal({t["name"]: t["cut"] for t in preview["topics"]}, {"t": 3, "same": 0}, "records to cut")
        equal((len(read(old, "t")), as_json(old, "link", "list")), (5, []), "the old source after the dry run")

        check("would lose 3 records" in command(new, "link", "reverse", "dr").stderr, "it says first how many go")
        write(new, "t", "newer")
        comes_to_have(old, "t", "a", "b", "new", "newer")
        wait_for(lambda: states(old) == {"t": "following", "same": "following"}, "the old source to follow")


def alter_incrementally(broker, kind, name, key, operation, value):
    asked = {"resourceType": kind, "resourceName": name, "configs": [{"name": key, "configOperation": operation, "value": value}]}
    return call(broker, "IncrementalAlterConfigs", 1, resources=[asked])["responses"][0]["errorCode"]


def replace_configs(broker, kind, name, configs):
    asked = {"resourceType": kind, "resourceName": name, "configs": [{"name": key, "value": value} for key, value in configs.items()]}
    return call(broker, "AlterConfigs", 2, resources=[asked])["responses"][0]["errorCode"]


@case(needs=())
def no_client_changes_the_keys_of_a_link():
    with running(Broker("ottla"), new_target()) as (source, target):
        link(source, target, t="a")
        create(target, "own")

        for kind, name, key in ((TOPIC, "t", "ottla.link"), (TOPIC, "own", "ottla.link"), (BROKER, "", "ottla.link.dr"),
                                (BROKER, "", "ottla.link.new"), (BROKER, "1", "ottla.link.dr")):  # fmt: skip
            for operation, value in ((0, "state=ended"), (1, None), (2, "x"), (3, "x")):
                check(alter_incrementally(target, kind, name, key, operation, value), f"operation {operation} on {key} of {name!r} passed")
            check(replace_configs(target, kind, name, {key: "state=ended"}), f"AlterConfigs of {key} of {name!r} passed")

        asked = {"name": "made", "numPartitions": 1, "replicationFactor": 1, "configs": [{"name": "ottla.link", "value": "state=following"}]}
        equal(call(target, "CreateTopics", 5, topics=[asked], timeoutMs=30000)["topics"][0]["errorCode"], INVALID_CONFIG, "CreateTopics")
        equal(alter_incrementally(target, TOPIC, "t", "remote.storage.enable", 0, "true"), INVALID_CONFIG, "tiering a mirror")
        command(target, "feature", "upgrade", "ottla.links=1", status=1)  # Apache Kafka could not read that record

        more = call(target, "CreatePartitions", 3, topics=[{"name": "t", "count": 2, "assignments": None}], timeoutMs=30000)["results"][0]
        check(more["errorCode"] == POLICY_VIOLATION and "'dr'" in more["errorMessage"], f"CreatePartitions: {more}")

        # The old request removes every key that it does not name. Other keys can still be changed.
        equal(replace_configs(target, TOPIC, "t", {}), 0, "AlterConfigs of the mirror")
        equal(replace_configs(target, BROKER, "", {"min.insync.replicas": "1"}), 0, "AlterConfigs of all brokers")
        equal(alter_incrementally(target, BROKER, "", "log.retention.ms", 0, "86400000"), 0, "another key of all brokers")

        target.stop()
        target.start()
        write(source, "t", "b")
        comes_to_have(target, "t", "a", "b")
        equal((try_write(target, "t"), try_write(target, "own")), (POLICY_VIOLATION, 0), "writes")


@case(needs=())
def secrets_are_shown_nowhere():
    password = "Tr0ub4dor"
    guarded = Guarded(**{"listener.name.guarded.plain.sasl.jaas.config": f'{PLAIN_MODULE} required user_alice="{password}";'})
    with running(guarded, new_target(**{"metadata.log.max.record.bytes.between.snapshots": 1024})) as (source, target):
        command(target, "config", "set", "logger", "1", "root=TRACE")
        create(source, "t", "a")

        def make(jaas, status):
            settings = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.jaas.config={PLAIN_MODULE} required {jaas}")
            options = [word for setting in settings for word in ("--source-option", setting)]
            return command(target, "link", "create", "dr", "--from", source.guarded, *options, status=status)

        said = [make(f'username="alice" password {password};', 1), make(f'username="bob" password="{password}";', 1),
                make(f'username="alice" password="{password}";', 0)]  # fmt: skip
        comes_to_have(target, "t", "a")

        for words in (("link", "describe", "dr", "--partitions"), ("link", "describe", "dr", "--json"), ("link", "list"), ("doctor",),
                      ("cluster", "health"), ("topic", "describe", "t"), ("why", "node", "1"), ("alert", "list"),
                      ("config", "describe", "broker", "1", "--all"), ("backup", "create", "--to", f"{target.folder}/backup")):  # fmt: skip
            said.append(command(target, *words, status=None))
            check(said[-1].returncode < 2, f"{words}: {said[-1].stderr}")
        texts = [got.stdout + got.stderr for got in said]

        for kind, name in ((BROKER, ""), (BROKER, "1"), (TOPIC, "t")):
            asked = [{"resourceType": kind, "resourceName": name, "configurationKeys": None}]
            rows = call(target, "DescribeConfigs", 4, resources=asked, includeSynonyms=True)["results"][0]["configs"]
            texts.append(repr(rows))
            equal([row["name"] for row in rows if row["name"].split(".")[:2] == ["ottla", "link"]], [], f"keys of links in {name!r}")

        metadata = f"{target.data}/__cluster_metadata-0"
        files = [*wait_for(lambda: glob.glob(f"{metadata}/*[1-9]*.checkpoint"), "a snapshot"), *glob.glob(f"{metadata}/*.log")]
        for options in (["--deep"], ["--print-data", "--json"], ["--print-data", "--decode", "none"]):
            texts.append(run([ottla_binary(), "log", "dump", *options, *files]))
            check("ottla.link.dr" in texts[-1], f"the dump with {options} has the link's record")
        os.symlink(ottla_binary(), tool := f"{target.folder}/kafka-dump-log.sh")
        for options in (["--cluster-metadata-decoder"], ["--print-data-log"]):
            texts.append(run([tool, "--files", ",".join(files), *options]))

        target.stop()
        for path in [target.log, *glob.glob(f"{target.folder}/backup/points/*")]:
            with open(path, encoding="utf-8", errors="replace") as file:
                texts.append(file.read())
        equal([text[max(0, text.find(password) - 200) :][:300] for text in texts if password in text], [], "texts with the password")


main()
