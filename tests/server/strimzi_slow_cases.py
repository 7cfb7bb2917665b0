"""The options of Strimzi's OAuth library, on a listener and in a client's file. What they mean is taken from that library."""

import pathlib
import subprocess
import time

from lib import wire
from lib.broker import free_port, ottla_binary
from lib.case import case, case_folder, check, equal, main, run, wait_for
from lib.dead_port import dead
from lib.identity import Provider, unsigned
from lib.sasl import Connection, Guarded, Refused
from lib.starts import Site, lines
from server.token_cases import MODULE, Web

LIBRARY = "io.strimzi.kafka.oauth"
PREFIX = "listener.name.secure.oauthbearer.sasl"
HANDLER = f"{PREFIX}.server.callback.handler.class"


def module(**options):
    """client_id="a" becomes oauth.client.id="a"."""
    return " ".join([MODULE, "required", *(f'oauth.{name.replace("_", ".")}="{value}"' for name, value in options.items())]) + ";"


class Setup:
    """A node whose listener SECURE has Strimzi's handler, and an identity provider that answers by https."""

    def __init__(self):
        self.site = Site()
        self.provider = Provider(str(self.site.folder), rsa="RS256", shared="HS256")
        self.provider.publish("rsa", "shared")
        self.web = Web(str(self.site.folder), self.provider)
        self.trust = {"ssl_truststore_type": "PEM", "ssl_truststore_location": self.web.authority.certificate}

    def configure(self, settings=None, **options):
        usual = {"jwks_endpoint_uri": self.web.url("/keys"), "valid_issuer_uri": "https://id.example", **self.trust}
        self.site.write(lines(self.site.secured("SASL_PLAINTEXT") | {
            "sasl.enabled.mechanisms": "OAUTHBEARER",
            HANDLER: f"{LIBRARY}.server.JaasServerOauthValidatorCallbackHandler",
            f"{PREFIX}.jaas.config": module(**{name: value for name, value in (usual | options).items() if value is not None}),
        } | (settings or {})))  # fmt: skip
        self.site.reset()

    def token(self, **claims):
        return self.provider.token("rsa", **{"typ": "Bearer", **claims})

    def lets_in(self, token, name=""):
        """name: the user that the token must stand for."""
        try:
            with wire.Connection(self.site.spare) as connection:
                connection.call("SaslHandshake", 1, mechanism="OAUTHBEARER")
                first = f"n,{f'a={name}' if name else ''},\1auth=Bearer {token}\1\1".encode()
                answer = connection.call("SaslAuthenticate", 2, authBytes=first)
                return not answer["errorCode"] and not answer["authBytes"]
        except wire.Closed:
            return False


@case(needs=())
def tokens_are_judged_by_the_options():
    setup, now = Setup(), int(time.time())
    stories = [  # options, claims that let in with the user's name, claims that do not
        ({}, [({}, "alice"), ({"iat": None, "aud": "other", "scope": ""}, "alice"), ({"typ": None, "token_type": "Bearer"}, "alice")],
         [{"typ": None}, {"typ": "Refresh"}, {"iss": "https://other.example"}, {"iat": now - 60, "exp": now - 1}, {"signed": "x"}]),
        ({"check_audience": "true", "client_id": "kafka"}, [({"aud": ["a", "kafka"]}, "alice")], [{"aud": "other"}, {"aud": None}]),
        ({"check_access_token_type": "false", "check_issuer": "no", "valid_issuer_uri": None}, [({"typ": None, "iss": "x"}, "alice")], []),
        ({"username_claim": "name", "username_prefix": "u-", "fallback_username_claim": "client", "fallback_username_prefix": "c-"},
         [({"name": "bob", "client": "app"}, "u-bob"), ({"client": 7}, "c-7"), ({"name": "admin "}, "u-admin ")], [{}]),
    ]  # fmt: skip

    for options, good, bad in stories:
        setup.configure(**options)
        with setup.site.server() as started:
            equal(started.status, 0, started.said)
            check("has no effect" not in started.said, started.said)
            for claims, name in good:
                check(setup.lets_in(setup.token(**claims), name), f"with {options}, {claims} does not let in {name}")
            for claims in bad:
                check(not setup.lets_in(setup.token(**claims)), f"with {options}, {claims} lets in")
            check(not setup.lets_in(unsigned(typ="Bearer", iss="https://id.example")), "an unsigned token lets in")


@case(needs=())
def a_published_secret_signs_no_token():
    """Whoever can fetch the keys could make one. The library reads only public keys."""
    setup = Setup()
    setup.configure()
    with setup.site.server():
        equal((setup.lets_in(setup.token()), setup.lets_in(setup.provider.token("shared", typ="Bearer"))), (True, False), "who gets in")


@case(needs=())
def kafkas_settings_and_the_options_are_not_mixed():
    setup = Setup()
    keys = {"sasl.oauthbearer.jwks.endpoint.url": f"file:{setup.provider.path('keys.json')}", "sasl.oauthbearer.expected.audience": "kafka"}
    validator = "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"

    for what, settings, claims in (
        ("options that are left beside Kafka's validator", keys | {HANDLER: validator}, {"name": "admin"}),
        ("the same without a class", keys | {HANDLER: None}, {"name": "admin"}),
        ("Strimzi's class without its options", keys | {f"{PREFIX}.jaas.config": module()}, {"typ": None}),
    ):
        setup.configure(settings, username_claim="name")
        with setup.site.server() as started:
            equal(started.status, 0, f"{what}: {started.said}")
            check(setup.lets_in(setup.token(**claims), "alice"), f"{what}: the user is not the token's subject")
            equal("options have no effect" in started.said, HANDLER in settings, f"{what}: whether there is a warning")

    setup.configure({"sasl.oauthbearer.sub.claim.name": "name"})
    with setup.site.server():
        check(setup.lets_in(setup.token(name="admin"), "alice"), "a setting that the library ignores names the user")


@case(needs=())
def the_check_before_an_upgrade_names_the_handler():
    """Users may get other names."""
    setup = Setup()
    setup.configure(client_secret="unseen")
    said = run([ottla_binary(), "storage", "info", "--upgrade", "-c", setup.site.file])
    check("[StrimziOptions]" in said and HANDLER in said and "unseen" not in said, said)


@case(needs=())
def what_cannot_be_followed_is_refused():
    setup = Setup()
    for options, env, words in (
        ({"valid_issuer_uri": None}, {}, "oauth.valid.issuer.uri"),
        ({"check_audience": "true"}, {}, "oauth.client.id"),
        ({"check_audience": "perhaps"}, {}, "oauth.check.audience"),
        ({"username_claim": "['user'].['name']"}, {}, "JsonPath"),
        ({"jwks_endpoint_uri": None}, {}, "oauth.jwks.endpoint.uri"),
        ({}, {"OAUTH_CUSTOM_CLAIM_CHECK": "@.role == 'x'"}, "oauth.custom.claim.check"),
        ({}, {"KAFKA_OPTS": "-Doauth.custom.claim.check=@.role"}, "oauth.custom.claim.check"),
    ):
        setup.configure(**options)
        dry = setup.site.dry_run(env)
        check(dry.status == 1 and words in dry.said, f"{options} {env}: {dry}")


@case(needs=())
def the_environment_overrides_and_keys_expire():
    setup = Setup()
    setup.configure(jwks_refresh_seconds=1, jwks_expiry_seconds=2)
    with setup.site.server({"OAUTH_VALID_ISSUER_URI": "https://other.example"}):
        token = setup.token(iss="https://other.example")
        equal((setup.lets_in(token), setup.lets_in(setup.token())), (True, False), "who gets in")

        pathlib.Path(setup.provider.path("keys.json")).write_text("no keys", encoding="ascii")
        wait_for(lambda: not setup.lets_in(token), "the keys to expire")
        setup.provider.publish("rsa")
        wait_for(lambda: setup.lets_in(token), "the keys to return")


@case(needs=())
def an_address_from_a_client_is_refused():
    """Whoever may add a listener at run time must not choose what the node fetches."""
    setup = Setup()
    site, added = setup.site, f"127.0.0.1:{free_port()}"
    site.write(lines(site.settings | {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_PLAINTEXT"}))
    with site.server():
        login = module(jwks_endpoint_uri=setup.web.url("/keys"), check_issuer="false", **setup.trust)
        run([ottla_binary(), "config", "set", "broker", "1", "-b", site.address, f"listeners={site.settings['listeners']},SECURE://{added}",
             "listener.name.secure.sasl.enabled.mechanisms=OAUTHBEARER", f"{PREFIX}.jaas.config={login}"])  # fmt: skip
        wait_for(lambda: "was set at run time" in (site.folder / "server.log").read_text(), "the listener to be refused")
        equal(setup.web.asked, [], "what the provider was asked")


@case(needs=())
def a_clients_file():
    setup = Setup()
    setup.configure(check_access_token_type="false")
    site, endpoint = setup.site, {"token_endpoint_uri": setup.web.url("/token"), "client_id": "app", **setup.trust}
    file, token = site.folder / "client.properties", site.folder / "token"
    token.write_text(setup.token())

    def list_topics(options, status=0, env=None):
        file.write_text(lines({
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "OAUTHBEARER",
            "sasl.login.callback.handler.class": f"{LIBRARY}.client.JaasClientOauthLoginCallbackHandler",
            "sasl.jaas.config": module(**options),
        }))  # fmt: skip
        run([ottla_binary(), "topic", "list", "-b", site.spare, "--config-file", file], status=status, env=env)

    with site.server():
        list_topics(endpoint | {"client_secret": "s e/cret", "scope": "read all"})
        list_topics(endpoint | {"scope": "read all"}, env={"OAUTH_CLIENT_SECRET": "s e/cret"})
        list_topics({"access_token_location": token})
        list_topics({"access_token": setup.token()})
        list_topics(endpoint | {"client_secret": "s e/cret", "scope": "read all", "refresh_token": "x"}, status=2)


@case(needs=())
def a_link_needs_its_locations_listed():
    """Or whoever may create one could make a broker send a file of its own as the token."""
    site = Site()
    with site.server():
        for options in ({"access_token_location": site.file}, {"token_endpoint_uri": f"http://{dead().address}"}):
            given = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": module(**options)}
            words = [word for name, value in given.items() for word in ("--source-option", f"{name}={value}")]
            got = subprocess.run([ottla_binary(), "link", "create", "dr", "-b", site.address, "--from", dead().address, *words],
                                 stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False)  # fmt: skip
            check(got.returncode and "ottla.links.allowed.locations" in got.stderr, f"{options}: {got.stderr}")


@case(needs=())
def any_audience_is_not_any_issuer():
    """With Kafka's own settings."""
    provider = Provider(case_folder(), key="ES256")
    settings = {
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{provider.publish('key')}",
        "sasl.oauthbearer.allow.unverified.audience": "true",
        "sasl.oauthbearer.expected.issuer": "https://id.example",
    }
    with Guarded(**settings).start() as broker:
        Connection(broker.guarded, "OAUTHBEARER", provider.token("key", aud="other")).close()
        try:
            Connection(broker.guarded, "OAUTHBEARER", provider.token("key", iss="https://other.example")).close()
        except Refused:
            return
        check(False, "a token of another issuer lets in")


if __name__ == "__main__":
    main()
