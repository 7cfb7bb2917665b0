"""`ottla storage info` as a dry run of the start: with files like those that vendors publish, with what only the environment or the
metadata shows, and beside a node that is running."""

import json
import select
import socket

from lib.broker import ottla_binary
from lib.case import case, check, equal, main, run
from lib.certificates import Authority, openssl
from lib.dead_port import dead
from lib.starts import Site, kafka_reads, lines

SECURITY = "org.apache.kafka.common.security"
STRIMZI = "io.strimzi.kafka.oauth"
AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
PROVIDERS = "org.apache.kafka.common.config.provider"
PLAIN = f'{SECURITY}.plain.PlainLoginModule required username="node" password="secret"'
HANDLER = "listener.name.secure.plain.sasl.server.callback.handler.class"


def expect(site, settings, refusal, env=None):
    """refusal: words that both the dry run and the start must refuse with; None: both must succeed."""
    text = settings if isinstance(settings, str) else lines(settings)
    for who, outcome in zip(("the dry run", "the start"), site.both(text, env), strict=True):
        equal(outcome.status, 1 if refusal else 0, f"the status of {who}, which says\n{outcome.said}\nabout\n{text}")
        check((refusal or "") in outcome.said, f"{who} does not say {refusal!r}:\n{outcome.said}")


# ---- published files: the keys and the style of each vendor, for one combined node on this machine ----


def as_apache(site, _):
    return site.settings | {
        "controller.quorum.bootstrap.servers": site.controller,
        "inter.broker.listener.name": "PLAINTEXT",
        "advertised.listeners": site.settings["listeners"],
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
        "num.network.threads": 3,
        "num.io.threads": 8,
        "socket.send.buffer.bytes": 102400,
        "num.recovery.threads.per.data.dir": 2,
        "share.coordinator.state.topic.min.isr": 1,
        "log.retention.hours": 168,
        "log.retention.check.interval.ms": 300000,
    }


def as_bitnami(site, stores):
    listener = "listener.name.secure"
    return site.secured("SASL_SSL") | {
        "inter.broker.listener.name": "SECURE",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        f"{listener}.plain.sasl.jaas.config": f'{PLAIN} user_node="secret" user_user1="other";',
        f"{listener}.scram-sha-256.sasl.jaas.config": f"{SECURITY}.scram.ScramLoginModule required;",
        f"{listener}.scram-sha-512.sasl.jaas.config": f"{SECURITY}.scram.ScramLoginModule required;",
        f"{listener}.ssl.client.auth": "required",
        "ssl.keystore.type": "PKCS12",
        "ssl.keystore.location": stores["keys"],
        "ssl.keystore.password": "store-secret",
        "ssl.truststore.type": "PEM",
        "ssl.truststore.location": stores["trust"],
        "ssl.endpoint.identification.algorithm": "",
        "logs.dir": site.folder / "logs",
    }


def as_strimzi(site, stores):
    listener = "listener.name.secure"
    options = (
        f'oauth.client.id="kafka" oauth.valid.issuer.uri="https://id.example" oauth.jwks.endpoint.uri="https://{dead().address}/certs" '
        f'oauth.username.claim="preferred_username" oauth.ssl.truststore.location="{stores["trust"]}" oauth.ssl.truststore.type="PEM" '
        'oauth.config.id="SECURE" oauth.enable.metrics="true" unsecuredLoginStringClaim_sub="thePrincipalName"'
    )
    return site.secured("SASL_SSL") | {
        "config.providers": "strimzienv,strimzifile,strimzidir",
        "config.providers.strimzienv.class": f"{PROVIDERS}.EnvVarConfigProvider",
        "config.providers.strimzienv.param.allowlist.pattern": ".*",
        "config.providers.strimzifile.class": f"{PROVIDERS}.FileConfigProvider",
        "config.providers.strimzifile.param.allowed.paths": site.folder,
        "config.providers.strimzidir.class": f"{PROVIDERS}.DirectoryConfigProvider",
        "config.providers.strimzidir.param.allowed.paths": site.folder,
        f"{listener}.ssl.keystore.location": stores["keys"],
        f"{listener}.ssl.keystore.password": f"${{strimzidir:{site.folder}:password}}",
        f"{listener}.ssl.keystore.type": "PKCS12",
        f"{listener}.sasl.enabled.mechanisms": "OAUTHBEARER",
        f"{listener}.oauthbearer.sasl.server.callback.handler.class": f"{STRIMZI}.server.JaasServerOauthValidatorCallbackHandler",
        f"{listener}.oauthbearer.sasl.jaas.config": f"{SECURITY}.oauthbearer.OAuthBearerLoginModule required {options};",
        f"{listener}.connections.max.reauth.ms": 3600000,
        "principal.builder.class": f"{STRIMZI}.server.OAuthKafkaPrincipalBuilder",
        "authorizer.class.name": AUTHORIZER,
        "super.users": "User:CN=my-cluster-kafka,O=io.strimzi;User:CN=cluster-operator,O=io.strimzi",
        "sasl.enabled.mechanisms": "",
        "ssl.endpoint.identification.algorithm": "HTTPS",
        "client.quota.callback.class": "io.strimzi.kafka.quotas.StaticQuotaCallback",
    }


def as_confluent(site, _):
    return site.secured("SASL_PLAINTEXT") | {
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.secure.plain.sasl.jaas.config": f'{PLAIN} \\\n   user_node="secret" \\\n   user_client="other";',
        "metric.reporters": "io.confluent.metrics.reporter.ConfluentMetricsReporter",
        "confluent.metrics.reporter.bootstrap.servers": site.address,
        "confluent.license.topic.replication.factor": 1,
        "confluent.balancer.enable": "true",
        "group.initial.rebalance.delay.ms": 0,
    }


def as_msk(site, _):
    return site.settings | {
        "auto.create.topics.enable": "false",
        "default.replication.factor": 3,
        "min.insync.replicas": 2,
        "num.replica.fetchers": 2,
        "replica.lag.time.max.ms": 30000,
        "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
        "unclean.leader.election.enable": "true",
        "zookeeper.session.timeout.ms": 18000,
        "allow.everyone.if.no.acl.found": "true",
    }


def published_variants(site, stores):
    """Yields (settings, the words of the refusal or None)."""
    for vendor in (as_apache, as_bitnami, as_strimzi, as_confluent, as_msk):
        settings = vendor(site, stores)
        yield settings, None

        # Kafka does not trim the settings of providers.
        yield settings | {key: f"{value} \t\r" for key, value in settings.items() if not key.startswith("config.providers.")}, None

    bitnami, strimzi, confluent = as_bitnami(site, stores), as_strimzi(site, stores), as_confluent(site, stores)
    yield bitnami | {"ssl.keystore.location": site.folder / "absent.p12"}, "absent.p12"
    yield bitnami | {"ssl.keystore.password": "wrong"}, "password"
    yield bitnami | {"listener.name.secure.plain.sasl.jaas.config": PLAIN}, "semi-colon"

    module = "listener.name.secure.oauthbearer.sasl.jaas.config"
    for option in ("oauth.introspection.endpoint.uri", "oauth.custom.claim.check", "oauth.check.future"):
        yield strimzi | {module: strimzi[module].replace(";", f' {option}="x";')}, option
    yield strimzi | {"authorizer.class.name": f"{STRIMZI}.server.authorizer.KeycloakAuthorizer"}, "KeycloakAuthorizer"
    over_plain = {
        "listener.name.secure.sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
        "listener.name.secure.plain.sasl.jaas.config": f"{SECURITY}.plain.PlainLoginModule required;",
        HANDLER: f"{STRIMZI}.server.plain.JaasServerOauthOverPlainValidatorCallbackHandler",
    }
    yield strimzi | over_plain, "nobody could log in"

    yield confluent | {HANDLER: "io.confluent.security.auth.provider.ldap.LdapAuthenticateCallbackHandler"}, HANDLER
    yield confluent | {"authorizer.class.name": "io.confluent.kafka.security.authorizer.ConfluentServerAuthorizer"}, "authorizer.class.name"
    yield site.secured("SASL_PLAINTEXT") | {"sasl.enabled.mechanisms": "AWS_MSK_IAM"}, "AWS_MSK_IAM"
    tiered = as_msk(site, stores) | {"remote.log.storage.system.enable": "true"}
    yield tiered, "ottla.remote.storage.url"
    yield tiered | {"ottla.remote.storage.url": "abfss://container"}, "ottla.remote.storage.url"
    yield tiered | {"ottla.remote.storage.url": "azure://container"}, "AZURE_STORAGE_ACCOUNT"


def make_stores(site):
    authority = Authority(str(site.folder))
    stores = {"trust": authority.certificate, "keys": authority.path("node.p12")}
    openssl("pkcs12", "-export", "-in", authority.sign("/CN=node"), "-out", stores["keys"], "-passout", "pass:store-secret")
    (site.folder / "password").write_text("store-secret")
    return stores


@case(seconds=300, needs=())
def published_files():
    site = Site()
    for settings, refusal in published_variants(site, make_stores(site)):
        expect(site, settings, refusal)


@case(seconds=300, needs=())
def kafka_accepts_the_published_files():
    """Or they would prove nothing. Strimzi's is left out, because it names classes that Kafka's own jars lack."""
    site = Site()
    stores = make_stores(site)
    vendors = (as_apache, as_bitnami, as_confluent, as_msk)
    for vendor, verdict in zip(vendors, kafka_reads("settings", [lines(vendor(site, stores)) for vendor in vendors]), strict=True):
        check(verdict is not None, f"Kafka refuses {vendor.__name__}")


# ---- beyond the file ----


@case(needs=())
def the_environment_counts():
    site = Site()
    plain = site.secured("SASL_PLAINTEXT") | {"sasl.enabled.mechanisms": "PLAIN"}
    module = site.folder / "jaas.conf"
    option = f"-Djava.security.auth.login.config={module}"

    expect(site, plain, "jaas.conf", {"KAFKA_OPTS": option})
    module.write_text(f'KafkaServer {{ {PLAIN} user_node="secret"; }};')
    expect(site, plain, None, {"KAFKA_OPTS": option})
    expect(site, plain, None, {"EXTRA_ARGS": option})
    expect(site, plain, "nobody could log in")
    expect(site, site.settings, "ocsp.enable", {"KAFKA_OPTS": "-Docsp.enable=true"})


@case(needs=())
def the_directories_are_listed_despite_a_refusal():
    """The image's scripts read them before they format."""
    site = Site()
    site.write(lines(site.secured("SSL")))
    info = json.loads(run([ottla_binary(), "storage", "info", "--json", "-c", site.file], status=1, env={"KAFKA_OPTS": "-Docsp.enable=true"}))
    equal([(d["path"], d["formatted"]) for d in info["directories"]], [(str(site.data), True)], "the directories")
    equal(["ocsp.enable" in info["problems"][0], "listener SECURE" in info["problems"][1]], [True, True], f"{info['problems']}")


@case(needs=())
def tiered_topics_need_their_store():
    """Only the metadata shows that switching tiering off is no way out."""
    site = Site()
    (site.folder / "store").mkdir()
    site.write(lines(site.settings | {"remote.log.storage.system.enable": "true", "ottla.remote.storage.url": f"file://{site.folder}/store"}))
    with site.server():
        run([ottla_binary(), "topic", "create", "tiered", "-c", "remote.storage.enable=true", "-b", site.address])
    site.keep()
    expect(site, site.settings, "tiered")


@case(needs=())
def a_handler_of_passwords():
    """An upgrade does not stop a node whose users could log in without the class."""
    site = Site()
    settings = site.secured("SASL_PLAINTEXT") | {"sasl.enabled.mechanisms": "PLAIN", HANDLER: "com.example.Ldap"}
    without_users = settings | {"listener.name.secure.plain.sasl.jaas.config": f"{PLAIN};"}
    with_users = settings | {"listener.name.secure.plain.sasl.jaas.config": f'{PLAIN} user_node="secret";'}
    expect(site, without_users, "nobody could log in")
    expect(site, with_users, "would not decide who may log in")

    site.write(lines(with_users | {HANDLER: None}))
    with site.server():
        run([ottla_binary(), "topic", "create", "used", "-b", site.address])
    site.keep()
    expect(site, without_users, "nobody could log in")
    expect(site, with_users, None)
    check("com.example.Ldap" in site.dry_run().said, "there is no warning")


@case(needs=())
def it_runs_beside_the_node():
    """The ports and the directory are taken."""
    site = Site()
    site.write(lines(site.settings | {"ottla.http.listeners": f"HTTP://{site.spare}"}))
    with site.server() as started:
        equal((started.status, site.dry_run().status), (0, 0), "the statuses of the start and of the dry run")


@case(needs=())
def it_contacts_nobody():
    """Neither for keys, tokens and revocation lists, nor the store or another controller."""
    site = Site()
    with socket.create_server(("127.0.0.1", 0)) as others:
        address = f"127.0.0.1:{others.getsockname()[1]}"
        authority = Authority(str(site.folder))
        store = authority.sign("/CN=node", extensions=f"crlDistributionPoints=URI:http://{address}/list")
        site.write(lines(site.secured("SASL_SSL") | authority.settings(store) | {
            "controller.quorum.voters": f"1@{site.controller},2@{address}",
            "inter.broker.listener.name": "SECURE",
            "sasl.enabled.mechanisms": "OAUTHBEARER",
            "sasl.mechanism.inter.broker.protocol": "OAUTHBEARER",
            "sasl.oauthbearer.jwks.endpoint.url": f"http://{address}/keys",
            "sasl.oauthbearer.token.endpoint.url": f"http://{address}/token",
            "sasl.oauthbearer.client.credentials.client.id": "node",
            "sasl.oauthbearer.client.credentials.client.secret": "secret",
            "remote.log.storage.system.enable": "true",
            "ottla.remote.storage.url": "s3://bucket/prefix",
            "ottla.remote.storage.s3.endpoint": f"http://{address}",
        }))  # fmt: skip
        dry = site.dry_run({"KAFKA_OPTS": "-Dcom.sun.net.ssl.checkRevocation=true -Dcom.sun.security.enableCRLDP=true",
                            "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_REGION": "us-east-1"})  # fmt: skip
        equal(dry.status, 0, dry.said)
        check(not select.select([others], [], [], 0)[0], "it has connected")


if __name__ == "__main__":
    main()
