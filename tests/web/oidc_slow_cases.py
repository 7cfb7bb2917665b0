"""Single sign-on to the console, against the provider of lib/openid.py."""

import contextlib
import json
import subprocess
import tempfile
import urllib.error
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest.mock import patch

from lib import sasl
from lib.broker import free_port, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.certificates import Authority
from lib.openid import CLIENT, SECRET, OpenIdProvider, query_of
from lib.web import AUTHORIZER, SCRAM, NodeWeb, Web, allow

PUBLIC = "https://kafka.example.com"  # of a proxy; only ever a text in headers
SHORT_LIFE = 8  # seconds of a token that a case outlives
Answer = tuple[int, Any]


def oidc_settings(issuer: str, /, **more: str) -> dict[str, str]:
    keys = {"issuer": issuer, "client_id": CLIENT, "client_secret": SECRET, "redirect_url": f"{PUBLIC}/", **more}
    return {f"ottla.rest.oidc.{name.replace('_', '.')}": value for name, value in keys.items()}


def oidc_options(issuer: str, /, **more: str) -> list[str]:
    return [word for name, value in oidc_settings(issuer, **more).items() for word in ("-X", f"{name}={value}")]


def trusting(provider: OpenIdProvider, audience: str = "kafka", **more: str) -> sasl.Guarded:
    """A broker that accepts the provider's tokens, and closes a connection when its token expires."""
    settings = {
        "sasl.enabled.mechanisms": "SCRAM-SHA-256,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"file:{provider.signer.publish('key')}",
        "sasl.oauthbearer.expected.audience": audience,
        "sasl.oauthbearer.clock.skew.seconds": 0,
        "connections.max.reauth.ms": 3600000,
    }
    return sasl.Guarded(**{**AUTHORIZER, **settings, **more}).start()


@contextlib.contextmanager
def console(audience: str = "kafka", **more: str) -> Iterator[tuple[OpenIdProvider, Web, Web]]:
    """The provider, a console with single sign-on, and one for a super user. alice may read the topic `hers`."""
    with tempfile.TemporaryDirectory() as folder, OpenIdProvider(folder) as provider, trusting(provider, audience) as broker:
        with Web(broker.bootstrap) as admin, Web(broker.guarded, *SCRAM, *oidc_options(provider.issuer, **more)) as web:
            equal(admin.v3("acls", "POST", allow("User:alice", "ALL", "hers"))[0], 201, "her ACL")
            admin.create("hers")
            yield provider, web, admin


class Visitor:
    """Does what the page does, through a proxy that replaces the header Host."""

    def __init__(self, web: Web) -> None:
        self.web = web
        self.cookies: dict[str, str] = {}  # each with its attributes

    def headers(self) -> dict[str, str]:
        return {"Origin": PUBLIC, "Cookie": "; ".join(cookie.split(";")[0] for cookie in self.cookies.values())}

    def ask(self, path: str, method: str = "GET", body: object = None) -> Answer:
        try:
            answer = self.web.open(path, method, body, self.headers())
        except urllib.error.HTTPError as refusal:
            answer = refusal
        with answer:
            self.cookies.update({cookie.split("=")[0]: cookie for cookie in answer.headers.get_all("Set-Cookie", [])})
            return answer.status, json.loads(answer.read() or "null")

    def begin(self) -> str:
        status, answer = self.ask("/api/session/oidc", "POST")
        equal(status, 200, f"the beginning of a login ({answer})")
        return answer["url"]

    def finish(self, query: dict[str, str]) -> Answer:
        return self.ask("/api/session/oidc", "PUT", query)

    def log_in(self, provider: OpenIdProvider) -> Answer:
        return self.finish(provider.authorize(self.begin()))

    def is_logged_in(self) -> bool:
        return self.ask("/api/session")[0] == 200


def refused(answer: Answer, status: int, words: str) -> None:
    check(answer[0] == status and words in answer[1]["message"], f"wanted {status} with {words!r}, got {answer}")


@case(needs=())
def a_cluster_without_acls_is_warned_of() -> None:
    for authorizer, warns in (("", True), (AUTHORIZER["authorizer.class.name"], False)):
        with tempfile.TemporaryDirectory() as folder, OpenIdProvider(folder) as provider, tempfile.TemporaryFile("w+") as log:
            with trusting(provider, **{"authorizer.class.name": authorizer}) as broker:
                with Web(broker.guarded, *SCRAM, *oidc_options(provider.issuer), log=log) as web:
                    equal(Visitor(web).log_in(provider)[0], 200, "the status of the login")
            log.seek(0)
            equal("the cluster has no ACLs" in log.read(), warns, f"a warning with the authorizer {authorizer!r}")


@case(needs=())
def the_cluster_sees_the_person() -> None:
    with console(parameters="audience=kafka") as (provider, web, _):
        alice, bob = Visitor(web), Visitor(web)
        equal(alice.ask("/api/session/methods")[1], {"password": True, "oidc_redirect_url": f"{PUBLIC}/"}, "the ways to log in")
        equal(query_of(alice.begin())["audience"], "kafka", "a further parameter")
        equal(alice.log_in(provider), (200, {"login": True, "user": "alice@example.com", "read_only": False}), "her login")
        check(all(c.endswith("HttpOnly; SameSite=Strict; Secure") for c in alice.cookies.values()), alice.cookies)
        her_id_token = provider.last_tokens["id_token"]

        provider.person = "bob"
        bob.log_in(provider)
        equal((alice.ask("/topics"), bob.ask("/topics")), ((200, ["hers"]), (200, [])), "what each sees")
        equal(web.ask("/topics", headers={**alice.headers(), "Host": "kafka.example.com", "Cookie": ""})[0], 401, "a proxy that keeps Host")
        equal(web.ask("/api/session/oidc", "POST", headers={"Origin": f"{PUBLIC}.test"})[0], 403, "a page of another site")

        before = alice.headers()
        wanted = {"client_id": CLIENT, "post_logout_redirect_uri": f"{PUBLIC}/", "id_token_hint": her_id_token}
        equal(query_of(alice.ask("/api/session", "DELETE")[1]["url"]), wanted, "her logout at the provider")
        equal((web.ask("/topics", headers=before)[0], bob.is_logged_in()), (401, True), "her old cookie, and his session")


@case(needs=())
def changes_carry_the_name_of_the_person() -> None:
    address = f"http://127.0.0.1:{free_port()}"
    with tempfile.TemporaryDirectory() as folder, OpenIdProvider(folder) as provider:
        settings = {"ottla.web.listeners": address.upper(), "super.users": "User:ANONYMOUS;User:alice", **oidc_settings(provider.issuer)}
        with trusting(provider, **settings):
            web = NodeWeb(address, f"Bearer {provider.signer.token('key')}")
            web.create("old")
            web.login = None
            alice = Visitor(web)
            alice.log_in(provider)

            equal(alice.ask(f"/v3/clusters/{web.id}/topics/old", "DELETE")[0], 204, "her deletion")
            (entry,) = wait_for(lambda: alice.ask("/api/audit?q=topic.delete")[1]["entries"], "its entry in the audit log")
            equal(entry["principal"], "User:alice", "who has deleted it")

            equal(alice.ask("/api/alerts/silences", "POST", {"rule": "NodeDown", "duration": "1h"})[0], 201, "her silence")
            (silence,) = wait_for(lambda: alice.ask("/api/alerts")[1]["silences"], "the silence", 40)
            equal(silence["by"], "alice", "its author")


@case(needs=())
def a_login_belongs_to_its_browser() -> None:
    with console() as (provider, web, _):
        alice, other = Visitor(web), Visitor(web)
        first, second, third = (provider.authorize(alice.begin()) for _ in range(3))

        refused(other.finish(first), 401, "another browser")
        own_state = query_of(other.begin())["state"]
        refused(other.finish(first), 401, "another browser")
        refused(other.finish({**third, "state": own_state}), 401, "invalid_grant")  # PKCE
        for state in ("", "x" * 77, "1" + first["state"][1:], first["state"] + "x"):
            refused(alice.finish({**first, "state": state}), 401, "try again")
        check(not alice.is_logged_in() and not other.is_logged_in(), "a refused login has left a session")

        equal((alice.finish(second)[0], alice.finish(first)[0]), (200, 200), "logins in two tabs")
        refused(alice.finish(first), 401, "invalid_grant")


@case(needs=())
def faults_of_the_provider_let_nobody_in() -> None:
    with console() as (provider, web, _):
        alice = Visitor(web)
        for name, value, words in (
            ("is_down", True, "503"),
            ("discovery", {"issuer": None}, "no OpenID provider"),
            ("discovery", {"issuer": provider.issuer + "/"}, "calls itself"),
            ("discovery", {"authorization_endpoint": "javascript:alert(1)"}, "https://"),
        ):
            with patch.object(provider, name, value):
                refused(alice.ask("/api/session/oidc", "POST"), 502, words)

        for name, value, status, words in (
            ("id_claims", {"nonce": "other"}, 401, "nonce"),
            ("id_claims", {"nonce": None}, 401, "nonce"),
            ("id_claims", {"aud": "other"}, 401, "for the client"),
            ("id_claims", {"aud": [CLIENT, "other"], "azp": "other"}, 401, "for the client"),
            ("id_claims", {"iss": "other"}, 401, "of the issuer"),
            ("id_claims", {"iat": 1, "exp": 2}, 401, "expired"),
            ("id_claims", {"sub": None}, 401, "no user"),
            ("id_claims", {"signed": "something else"}, 401, "signature"),
            ("id_claims", {"header": {"alg": "none"}}, 401, "not valid"),
            ("answer", {"id_token": None}, 401, "no id_token"),
            ("answer", {"id_token": "text"}, 401, "ID token"),
            ("answer", {"access_token": "a\1b"}, 401, "no usable access_token"),
            ("answer", {"access_token": "opaque"}, 401, "ottla.rest.oidc.token"),
            ("authentication", "none", 401, "client.secret"),
            ("keys", [], 502, "/keys"),
            ("is_down", True, 502, "503"),
        ):
            with patch.object(provider, name, value):
                refused(alice.log_in(provider), status, words)
            check(not alice.is_logged_in(), f"a session in spite of {name}={value}")
        equal(alice.log_in(provider)[0], 200, "without a fault")


def has_expired(web: Web, token: str) -> bool:
    try:
        with sasl.Connection(web.bootstrap, "OAUTHBEARER", token):
            return False
    except sasl.Refused:
        return True


@case(seconds=120, needs=())
def a_session_and_its_live_view_outlive_their_token() -> None:
    with console() as (provider, web, admin):
        alice = Visitor(web)
        with patch.object(provider, "seconds", SHORT_LIFE):
            alice.log_in(provider)
        first = provider.last_tokens["access_token"]

        with web.open("/api/topics/hers/messages?from=start&live=true", headers=alice.headers()) as live:
            wait_for(lambda: has_expired(web, first), "the first token's end", 60, 0.5)
            admin.v3("topics/hers/records", "POST", {"value": {"type": "STRING", "data": "afterwards"}})
            check(any(b"afterwards" in line for line in live), "the live view has ended with the token")

        status, rows = web.ask("/api/sql", "POST", {"sql": "select current_user, count(*) from hers"}, alice.headers())
        check(status == 200 and '["alice","1"]' in rows, f"SQL with the new token: {rows}")
        equal(web.ask("/topics", headers={"Authorization": f"Bearer {first}"})[0], 401, "the first token")


@case(seconds=120, needs=())
def after_a_token_has_expired() -> None:
    with console() as (provider, web, _):
        revoked, without_refresh, replaced, busy, waiter = (Visitor(web) for _ in range(5))
        with patch.object(provider, "seconds", SHORT_LIFE):
            equal(revoked.log_in(provider)[0], 200, "login")
            provider.refresh_tokens.clear()
            with patch.object(provider, "answer", {"refresh_token": None}):
                equal(without_refresh.log_in(provider)[0], 200, "login")
            equal([visitor.log_in(provider)[0] for visitor in (replaced, busy, waiter)], [200] * 3, "logins")
        wait_for(lambda: has_expired(web, provider.last_tokens["access_token"]), "the tokens' end", 60, 0.5)

        with ThreadPoolExecutor(8) as pool:
            equal(list(pool.map(busy.ask, ["/topics"] * 8)), [(200, ["hers"])] * 8, "requests at the same time")
        equal(provider.refusals, 0, "refresh tokens that were used twice")

        with patch.object(provider, "id_claims", {"sub": "bob"}):
            check(not replaced.is_logged_in(), "a refresh has changed the person")
        equal([visitor.is_logged_in() for visitor in (revoked, revoked, without_refresh, replaced)], [False] * 4, "sessions")
        equal(provider.refusals, 1, "attempts with the revoked token")

        with patch.object(provider, "is_down", True):
            equal((waiter.is_logged_in(), busy.is_logged_in()), (False, True), "an expired and a valid token, without the provider")
        wait_for(waiter.is_logged_in, "the session, now that the provider is back")


@case(needs=())
def other_kinds_of_provider() -> None:
    """With HTTPS by a private CA, opaque access tokens, and other ways for the client to log in."""
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        trust = {"ssl_truststore_type": "PEM", "ssl_truststore_location": authority.certificate}
        with OpenIdProvider(folder, authority.sign("/CN=provider")) as provider, trusting(provider, CLIENT) as broker:
            with Web(broker.guarded, *SCRAM, *oidc_options(provider.issuer)) as web:
                refused(Visitor(web).ask("/api/session/oidc", "POST"), 502, "certificate")

            provider.answer = {"access_token": "opaque"}
            for method, more, logout in (("client_secret_post", {}, 200), ("none", {"client_secret": "", "logout": "console"}, 204)):
                provider.authentication = method
                with Web(broker.guarded, *SCRAM, *oidc_options(provider.issuer, token="id", **trust, **more)) as web:
                    alice = Visitor(web)
                    equal(alice.log_in(provider)[0], 200, method)
                    status, answer = alice.ask("/api/session", "DELETE")
                    equal((status, "id_token_hint" in str(answer)), (logout, False), "the logout")


@case(needs=())
def wrong_settings_stop_the_start() -> None:
    nobody = f"127.0.0.1:{free_port()}"
    shared_login = (*SCRAM, "-X", "sasl.username=alice", "-X", "sasl.password=secret")
    wrong = {"issuer": "localhost", "client_id": "", "redirect_url": f"{PUBLIC}/callback", "scopes": "openid,email", "token": "both",
             "logout": "no", "parameters": "a b", "clientid": "x"}  # fmt: skip
    quoted = ("token", "logout")  # their messages repeat the value
    starts = [((), {}, "OAUTHBEARER"), (shared_login, {}, "leave out --login")]
    starts += [(SCRAM, {name: value}, f"oidc.{name.replace('_', '.')}{f'={value}' if name in quoted else ''}:") for name, value in wrong.items()]

    for login, more, words in starts:
        command = [ottla_binary(), "web", "-b", nobody, "--listen", "HTTP://127.0.0.1:0", *login, *oidc_options(f"http://{nobody}", **more)]
        done = subprocess.run(command, capture_output=True, text=True, timeout=30, check=False)
        check(done.returncode == 1 and words in done.stderr and SECRET not in done.stderr, f"{more}: {done.stderr}")


@case(seconds=240, needs=("browser",))
def in_a_browser() -> None:
    """At a node's own console, which is read-only and takes no passwords."""
    address = f"http://127.0.0.1:{free_port()}"
    with tempfile.TemporaryDirectory() as folder, OpenIdProvider(folder) as provider:
        settings = {"ottla.web.listeners": address.upper(), "ottla.rest.read.only": "true", "sasl.enabled.mechanisms": "OAUTHBEARER",
                    "super.users": "User:ANONYMOUS;User:alice", **oidc_settings(provider.issuer, redirect_url=f"{address}/")}  # fmt: skip
        with trusting(provider, **settings) as broker:
            run([ottla_binary(), "topic", "create", "orders", "-b", broker.bootstrap])
            web = NodeWeb(address, f"Bearer {provider.signer.token('key')}")
            status, configuration = web.v3("brokers/1/configs")
            check(status == 200 and "s3cret" not in f"{configuration} {broker.log_tail(1000)}", "the client's secret is shown")

            provider.person = None
            web.browse("login", "singleSignOn", assign=lambda: setattr(provider, "person", "alice"))
            equal(len(provider.logouts), 1, "logouts at the provider")


if __name__ == "__main__":
    main()
