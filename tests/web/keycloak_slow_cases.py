"""The guide to Keycloak, against Keycloak: logins of applications, and the console's single sign-on. One server serves all parts."""

import base64
import contextlib
import functools
import json
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

from lib import identity, keycloak, sasl, tools
from lib.backups import Cluster
from lib.broker import free_port, ottla_binary
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.keycloak import Keycloak
from lib.starts import lines
from lib.web import AUTHORIZER, NodeWeb
from manual.pages import block
from server.strimzi_slow_cases import LIBRARY, module

from oidc_slow_cases import SHORT_LIFE, Visitor, refused

APPLICATION = "service-account-orders"
SECRET, CONSOLE_SECRET = "0rdersSecret", "s3cret: +&%"
PLAINTEXT = {"security.protocol": "SASL_PLAINTEXT"}
TIMEOUT = 180  # seconds; never a measure


def printed(server: Keycloak, words: str, secret: str = SECRET, console: str = "") -> str:
    """The guide's block that has these words."""
    text = block("guides/security/keycloak.md", words).replace("listener.name.clients.", "listener.name.guarded.")
    return text.replace("https://id.example.com", server.url).replace("SECRET", secret).replace("https://kafka.example.com", console)


def settings_of(text: str) -> dict[str, str]:
    return dict(line.split("=", 1) for line in text.splitlines())


def part_of(token: str, index: int) -> dict[str, Any]:
    return json.loads(base64.urlsafe_b64decode(token.split(".")[index] + "=="))


def token_of(issuer: str, client: str = "orders") -> str:
    return keycloak.access_token(issuer, grant_type="client_credentials", client_id=client, client_secret=SECRET)


@contextlib.contextmanager
def node(settings: dict[str, Any]) -> Iterator[sasl.Guarded]:
    """The application and alice may use the topic `orders`, and nobody may use `payroll`."""
    with sasl.Guarded(**AUTHORIZER, **settings).start() as broker:
        cluster = Cluster(broker.bootstrap)
        for name in (APPLICATION, "alice"):
            cluster.ottla("acl", "add", name, "read,write", "topic", "orders")
        for topic in ("orders", "payroll"):
            cluster.create(topic)
        try:
            yield broker
        except Exception:
            print(f"--- the node's log:\n{broker.log_tail()}")
            raise


def lets_in(broker: sasl.Guarded, token: str) -> bool:
    try:
        sasl.Connection(broker.guarded, "OAUTHBEARER", token, seconds=TIMEOUT).close()
    except sasl.Refused:
        return False
    return True


def client_file(settings: dict[str, str]) -> pathlib.Path:
    file = pathlib.Path(case_folder(), "client.properties")
    file.write_text(lines(PLAINTEXT | settings), encoding="utf-8")
    return file


def list_topics(broker: sasl.Guarded, settings: dict[str, str]) -> str:
    """What ottla's command prints, with its errors."""
    command = [ottla_binary(), "topic", "list", "-b", broker.guarded, "--config-file", str(client_file(settings))]
    return subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=TIMEOUT,
                          check=False).stdout  # fmt: skip


def check_sees_orders(said: str) -> None:
    check("orders" in said.split() and "payroll" not in said, f"the application's topics: {said}")


def check_foreign_tokens(server: Keycloak, broker: sasl.Guarded) -> None:
    """The realm's own key has signed both. The log leaves out a refusal that follows another closely."""

    def is_explained(token: str, claim: str) -> bool:
        check(not lets_in(broker, token), f"a token with another {claim} lets in")
        return f"a token is refused: its {claim}" in broker.log_tail(1000)

    tokens = {"audience": token_of(server.issuer, "unmapped"), "issuer": token_of(server.issuer.replace("localhost", "127.0.0.1"))}
    for claim, token in tokens.items():
        wait_for(functools.partial(is_explained, token, claim), f"the log to name the {claim}", TIMEOUT, 1)


def with_librdkafka(server: Keycloak, broker: sasl.Guarded) -> None:
    from confluent_kafka import KafkaError, Producer  # pylint: disable=import-outside-toplevel

    errors: dict[str, int | None] = {}
    producer = Producer({"bootstrap.servers": broker.guarded, **PLAINTEXT, **settings_of(printed(server, "method=oidc"))})
    for topic in ("orders", "payroll"):
        producer.produce(topic, b"tea", on_delivery=lambda error, record: errors.update({record.topic(): error and error.code()}))
    producer.flush(TIMEOUT)
    equal(errors, {"orders": None, "payroll": KafkaError.TOPIC_AUTHORIZATION_FAILED}, "librdkafka's errors")


def with_java(broker: sasl.Guarded, settings: dict[str, str]) -> None:
    jvm = tools.Server([f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={settings['sasl.oauthbearer.token.endpoint.url']}"])
    with contextlib.closing(jvm.start(TIMEOUT)):
        words = ["--bootstrap-server", broker.guarded, "--command-config", client_file(settings), "--list"]
        _, out, err = tools.call("topics", words, seconds=TIMEOUT, server=jvm)
        check_sees_orders((out + err).decode())


def with_an_assertion(server: Keycloak, broker: sasl.Guarded, settings: dict[str, str]) -> None:
    """The client has a key instead of a secret."""
    signer = identity.Provider(case_folder(), key="RS256")
    client = json.loads(printed(server, '"orders"')) | {"clientId": "signer", "clientAuthenticatorType": "client-jwt"}
    server.admin("POST", "clients", client | {"attributes": {"jwt.credential.certificate": base64.b64encode(signer.certificate("key")).decode()}})
    Cluster(broker.bootstrap).ottla("acl", "add", "service-account-signer", "read", "topic", "orders")

    assertion = {"claim.iss": "signer", "claim.sub": "signer", "claim.aud": server.issuer, "claim.jti.include": "true",
                 "private.key.file": signer.path("key")}  # fmt: skip
    settings = {key: value for key, value in settings.items() if ".credentials." not in key}
    check_sees_orders(list_topics(broker, settings | {f"sasl.oauthbearer.assertion.{key}": value for key, value in assertion.items()}))


def applications(server: Keycloak, broker: sasl.Guarded) -> None:
    settings = settings_of(printed(server, "client.credentials"))
    check_sees_orders(list_topics(broker, settings))
    said = list_topics(broker, settings_of(printed(server, "client.credentials", "wrong")))
    check("Invalid client credentials" in said, f"with a wrong secret: {said}")

    with_librdkafka(server, broker)
    with_java(broker, settings)
    with_an_assertion(server, broker, settings)
    check_foreign_tokens(server, broker)


def strimzis_options(server: Keycloak, broker: sasl.Guarded) -> None:
    login = module(token_endpoint_uri=f"{server.issuer}/protocol/openid-connect/token", client_id="orders", client_secret=SECRET)
    handler = {"sasl.login.callback.handler.class": f"{LIBRARY}.client.JaasClientOauthLoginCallbackHandler"}
    check_sees_orders(list_topics(broker, {"sasl.mechanism": "OAUTHBEARER", "sasl.jaas.config": login, **handler}))
    check_foreign_tokens(server, broker)


class DirectVisitor(Visitor):
    """There is no proxy."""

    def headers(self) -> dict[str, str]:
        return super().headers() | {"Origin": self.web.address}


def sign_on(server: Keycloak, web: NodeWeb, person: str) -> Visitor:
    visitor = DirectVisitor(web)
    equal(visitor.finish(server.authorize(visitor.begin(), person)), (200, {"login": True, "user": person, "read_only": False}), "the login")
    return visitor


def console(server: Keycloak, web: NodeWeb) -> None:
    client = json.loads(printed(server, '"ottla-console"', CONSOLE_SECRET, web.address))
    path = "clients/" + server.admin("POST", "clients", {key: value for key, value in client.items() if key != "protocolMappers"})
    alice = server.add_person("alice", [])
    visitor = DirectVisitor(web)
    refused(visitor.finish(server.authorize(visitor.begin(), "alice")), 401, f"whose issuer is {server.issuer} and whose audience is")

    server.admin("POST", f"{path}/protocol-mappers/add-models", client["protocolMappers"])
    server.admin("POST", f"users/{alice}/logout")
    web.browse("login", "keycloak", "alice", keycloak.PASSWORD)
    equal(server.admin("GET", f"users/{alice}/sessions"), [], "her sessions in Keycloak, after her logout")

    # His roles make his token longer than 8 KB.
    server.add_person("bob", ["alice", "User:alice", *(f"a-role-with-a-long-name-{n}" for n in range(250))])
    equal((sign_on(server, web, "alice").ask("/topics"), sign_on(server, web, "bob").ask("/topics")), ((200, ["orders"]), (200, [])), "their topics")

    def refreshes() -> int:
        visitor.is_logged_in()
        return len(server.admin("GET", "events?type=REFRESH_TOKEN"))

    # A refresh token that is used twice would end her session.
    server.manage("PUT", f"/{keycloak.REALM}", {"revokeRefreshToken": True, "eventsEnabled": True, "enabledEventTypes": ["REFRESH_TOKEN"]})
    server.admin("PUT", path, {"attributes": {"access.token.lifespan": str(2 * SHORT_LIFE)}})
    visitor = sign_on(server, web, "alice")
    wait_for(lambda: refreshes() >= 2, "two refreshes", TIMEOUT, 2)
    wait_for(lambda: visitor.ask("/topics") == (200, ["orders"]), "her topics, with her newest token", TIMEOUT)

    server.admin("POST", f"users/{alice}/logout")
    wait_for(lambda: not visitor.is_logged_in(), "her session to end with the one in Keycloak", TIMEOUT, 0.5)
    server.admin("PUT", path, {"attributes": {"access.token.lifespan": "600"}})


def key_rotation(server: Keycloak, broker: sasl.Guarded, eager: sasl.Guarded, web: NodeWeb) -> None:
    """eager: a node that reloads the keys every second. The other one does so only for an unknown key."""
    old = token_of(server.issuer)
    server.rotate_key()
    new = token_of(server.issuer)
    check(part_of(old, 0)["kid"] != part_of(new, 0)["kid"], "the old key still signs")

    for each in (broker, eager):
        wait_for(lambda each=each: lets_in(each, new), "the new key to be accepted", TIMEOUT, 1)
        check(lets_in(each, old), "the old key is refused while it is published")
    equal(sign_on(server, web, "alice").ask("/topics"), (200, ["orders"]), "her topics, with the new key")

    (key,) = [key for key in server.admin("GET", "keys")["keys"] if key["kid"] == part_of(old, 0)["kid"]]
    server.admin("DELETE", f"components/{key['providerId']}")
    wait_for(lambda: not lets_in(eager, old), "the deleted key to be refused", TIMEOUT, 0.5)
    check(lets_in(eager, new), "the new key is refused")


@case(seconds=1500, needs=("python", "browser"))
def applications_and_people_log_in() -> None:
    with keycloak.server() as server:
        client = json.loads(printed(server, '"orders"'))
        server.admin("POST", "clients", client)
        server.admin("POST", "clients", client | {"clientId": "unmapped", "protocolMappers": []})

        address, prefix = f"http://127.0.0.1:{free_port()}", "listener.name.guarded.oauthbearer.sasl"
        guides = settings_of(printed(server, "jwks.endpoint.url") + printed(server, "oidc.issuer", CONSOLE_SECRET, address))
        options = module(jwks_endpoint_uri=guides["sasl.oauthbearer.jwks.endpoint.url"], valid_issuer_uri=server.issuer, check_audience="true",
                         client_id="kafka", username_claim="preferred_username", jwks_refresh_seconds=1)  # fmt: skip
        strimzis = {"sasl.enabled.mechanisms": "OAUTHBEARER", f"{prefix}.jaas.config": options,
                    f"{prefix}.server.callback.handler.class": f"{LIBRARY}.server.JaasServerOauthValidatorCallbackHandler"}  # fmt: skip

        with node(guides | {"ottla.web.listeners": address.upper()}) as broker, node(strimzis) as strimzi:
            applications(server, broker)
            strimzis_options(server, strimzi)

            web = NodeWeb(address, f"Bearer {token_of(server.issuer)}")
            web.login = None
            console(server, web)
            key_rotation(server, broker, strimzi, web)


if __name__ == "__main__":
    main()
