"""A sweep over every key of spec/configs/broker and spec/configs/ottla, with good and bad values. Two judges:

- `ottla storage info` must have the status with which `ottla server` starts or refuses.
- What Apache Kafka's KafkaConfig accepts, ottla accepts, unless the key is in REFUSED.

The values come from each key's type, limits and default, so a new key is covered unasked."""

import os
import re
import sys

from lib.case import ROOT, case, check, main
from lib.certificates import Authority
from lib.dead_port import dead
from lib.identity import Provider
from lib.starts import Site, kafka_reads, lines

sys.path.insert(0, os.path.join(ROOT, "gen"))
import configs  # noqa: E402

PARTS = 4
MODULES = "org.apache.kafka.common.security"

# What KafkaConfig accepts and ottla does not, with a pattern of the refusal.
REFUSED = {
    "authorizer.class.name": "a Java class that ottla does not have",
    "remote.log.storage.system.enable": "needs ottla.remote.storage.url",
    "broker.heartbeat.interval.ms": "must be at least 1",
    # Kafka reads these only at run time, so it overlooks a wrong value in the file.
    "leader.replication.throttled.rate": "Invalid value",
    "follower.replication.throttled.rate": "Invalid value",
    "replica.alter.log.dirs.io.max.bytes.per.second": "Invalid value",
    # Kafka refuses these too, later in its start.
    "log.dirs": "does not exist|one directory twice",
    "metadata.log.dir": "does not exist",
}


def keys_of(section):
    return configs.read(os.path.join(ROOT, "spec", "configs", section))


def values_by_type(key):
    """Texts for the key: its default with a space after it, values at and beyond its limits, and wrong ones."""
    values = ["", "x", *key.choices[:4]] + ([f"{key.default} "] if key.default else [])
    if key.type == "BOOLEAN":
        values += ["TRUE", "false"]
    elif key.type in ("INT", "SHORT", "LONG", "DOUBLE"):
        low = int(float(key.low)) if key.low else 0
        large = "32" if "threads" in key.name else "32767"
        values += [str(low), str(low - 1)] + ([key.high, str(int(float(key.high)) + 1)] if key.high else [large])
        values.remove("")
    elif key.type == "LIST" and key.default:
        values += [f"{key.default},", f"{key.default} , {key.default}"]
    return values


def values_by_name(site):
    """Where a type does not say what a good value is. These replace the default, which may name a port or a folder of this machine."""
    broker, controller = site.settings["listeners"].split(",")
    store = site.folder / "store"
    return {
        "listeners": [f"{broker} , {controller},", f"{broker},{controller.lower()}", f"{broker},{broker}", broker],
        "advertised.listeners": [f"{broker},", "PLAINTEXT://0.0.0.0:1", "OTHER://127.0.0.1:1"],
        "listener.security.protocol.map": [
            f"CONTROLLER:PLAINTEXT,PLAINTEXT:{protocol}"
            for protocol in ("PLAINTEXT,", "PLAINTEXT , ,", " plaintext", "PLAINTEXT,:SSL", "TLS")
        ],
        "controller.listener.names": ["CONTROLLER,", "controller"],
        "controller.quorum.voters": [f"1@{site.controller},", f"2@{site.controller}"],
        "controller.quorum.bootstrap.servers": [site.controller, f"{site.controller},"],
        "early.start.listeners": ["CONTROLLER ,", "OTHER"],
        "max.connections.per.ip.overrides": ["127.0.0.1:5,", " localhost : 5 , 127.0.0.1:7", ",", "127.0.0.1"],
        "log.dir": [site.data],
        "log.dirs": [f"{site.data},", f"{site.data},{site.data}/", f"{site.data} "],
        "metadata.log.dir": [site.data],
        "cordoned.log.dirs": [site.data, "*"],
        "node.id": ["1 ", "2"],
        "process.roles": ["controller , broker", "broker,controller,"],
        "authorizer.class.name": ["org.apache.kafka.metadata.authorizer.StandardAuthorizer "],
        "ottla.http.listeners": [f"HTTP://{site.spare},", f"HTTPS://{site.spare}", f"HTTP://{site.address}", f"HTTP://{site.spare} " * 2],
        "ottla.remote.storage.url": [f"file://{store} ", f"ftp://{store.name}", "azure://c", "gs://", "s3://", f"file://{site.data}/store"],
    }


def with_each_value(site, base, keys, prefix=""):
    """Yields (key, its line, the whole file)."""
    named = values_by_name(site)
    for key in keys:
        name = key.name.replace("*", "x")
        for value in dict.fromkeys(["", "x", *named[name]] if name in named else values_by_type(key)):
            yield name, f"{prefix}{name}={value}", lines(base | {prefix + name: value})


def compare(site, tries, kafkas=None, env=None):
    """kafkas: for each try, what KafkaConfig has made of it."""
    findings, started = [], 0
    for number, (name, line, text) in enumerate(tries):
        dry, server = site.both(text, env)
        started += server.status == 0
        if dry.status != server.status or server.status not in (0, 1):
            findings.append(f"{line!r}: the dry run has status {dry.status}, the server {server.status}: {server.said.strip()[-200:]}")
        elif kafkas and kafkas[number] is not None and server.status and not (name in REFUSED and re.search(REFUSED[name], dry.said)):
            findings.append(f"{line!r}: Kafka accepts it, ottla does not: {server.said.strip()[-200:]}")

    print(f"{len(tries)} files, of which {started} start")
    check(not findings, "\n".join([f"{len(findings)} findings:", *findings]))
    check(len(tries) // 10 < started < len(tries), f"{started} of {len(tries)} files start, so the values test nothing")


def register(part):
    def kafkas_keys():
        site = Site()
        tries = list(with_each_value(site, site.settings, keys_of("broker")[part::PARTS]))
        compare(site, tries, kafka_reads("settings", [text for _, _, text in tries]))

    kafkas_keys.__name__ = f"kafkas_keys_{part + 1}"
    case(seconds=1200, needs=())(kafkas_keys)


for each in range(PARTS):
    register(each)


@case(seconds=1200, needs=())
def own_keys():
    """Tiering and the authorizer are on, so that their keys count. A store is opened, but not asked before a topic uses it."""
    site = Site()
    base = site.settings | {
        "remote.log.storage.system.enable": "true",
        "ottla.remote.storage.url": f"file://{site.folder}/store",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    }
    keys = [key for key in keys_of("ottla") if key.name not in ("ottla.web.listeners", "ottla.sql.listeners")]
    tries = list(with_each_value(site, base, keys))

    in_bucket = base | {"ottla.remote.storage.url": "s3://bucket/prefix", "ottla.remote.storage.s3.endpoint": f"http://{dead().address}"}
    tries += with_each_value(site, in_bucket, [key for key in keys if key.name.startswith("ottla.remote.storage.s3.sse")])
    tries += [("super.users", value, lines(base | {"super.users": value})) for value in ("User:a; User:b;", "a", "")]
    compare(site, tries, env={"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"})


@case(seconds=1200, needs=())
def keys_of_a_secured_listener():
    """With and without its prefix. The nodes use it too, so both sides of TLS and of the login are set up."""
    site = Site()
    authority, provider = Authority(str(site.folder)), Provider(str(site.folder), key="ES256")
    base = site.secured("SASL_SSL") | authority.settings(authority.sign("/CN=node")) | {
        "inter.broker.listener.name": "SECURE",
        "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER,SCRAM-SHA-512",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.secure.plain.sasl.jaas.config": f'{MODULES}.plain.PlainLoginModule required username=a password=b user_a=b;',
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{provider.publish('key')}",
    }  # fmt: skip

    keys = [key for key in keys_of("broker") if key.name.startswith(("ssl.", "sasl.", "connections.max.reauth"))]
    tries = list(with_each_value(site, base, keys))
    tries += with_each_value(site, base, keys, "listener.name.secure.")
    for mechanism in ("plain", "oauthbearer", "scram-sha-512"):
        of_mechanism = [key for key in keys if key.type in ("CLASS", "PASSWORD") and key.name.startswith("sasl.")]
        tries += with_each_value(site, base, of_mechanism, f"listener.name.secure.{mechanism}.")
    compare(site, tries)


if __name__ == "__main__":
    main()
