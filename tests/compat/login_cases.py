"""Logins with SASL, right and wrong, step by step: the answers and the closed connections of both brokers."""

import base64
import hashlib
import tempfile
import time

from lib import sasl, wire
from lib.case import case, equal, main
from lib.identity import NULL, Provider, text, unsigned
from lib.sasl import MECHANISMS, Guarded

LIFETIME = 3_600_000


def answer(call):
    """What came back, or that the connection was closed."""
    try:
        return call()
    except (wire.Closed, ConnectionError):
        return "closed"


def bare(connection, token):
    """A token without a header, and what comes back."""
    connection.send_raw(wire.frame(token))
    return connection.receive_raw()


def passwords(broker):
    """Who gets in, and what others are told."""
    for mechanism in MECHANISMS:
        for who in (("alice", "secret"), ("alice", "Secret"), ("alice", ""), ("mallory", "secret"), ("", "secret")):
            for version in range(3):
                with wire.Connection(broker) as c:
                    yield f"{mechanism}: handshake", c.call("SaslHandshake", 1, mechanism=mechanism)
                    got = answer(lambda c=c, m=mechanism, w=who, v=version: sasl.exchange(c, m, *w, version=v)[-1])
                    if mechanism != "PLAIN" and got != "closed":
                        got.pop("authBytes")
                    yield f"{mechanism} v{version}: {who}", got
                    yield f"{mechanism} v{version}: {who}, then", answer(lambda c=c: c.call("ListGroups", 0))


def first_requests(broker):
    """What a client may begin with, and in which order."""
    versions = ("ApiVersions", 3, {"clientSoftwareName": "x", "clientSoftwareVersion": "1"})
    nameless = ("ApiVersions", 3, {"clientSoftwareName": "", "clientSoftwareVersion": "1"})
    handshake = ("SaslHandshake", 1, {"mechanism": "PLAIN"})
    good = ("SaslAuthenticate", 2, {"authBytes": b"\0alice\0secret"})
    metadata = ("Metadata", 9, {"topics": []})
    for name, calls in {
        "versions twice": (versions, versions),
        "versions that are refused, then others": (nameless, versions, handshake, good),
        "a request first": (metadata,),
        "a token first": (good,),
        "no such mechanism": (("SaslHandshake", 1, {"mechanism": "plain"}), handshake),
        "no such mechanism v0": (("SaslHandshake", 0, {"mechanism": "GSSAPI"}), handshake),
        "all of it": (versions, handshake, good, metadata),
        "once more at once": (handshake, good, handshake, good, handshake),
        "an authentication too many": (handshake, good, good),
    }.items():
        with wire.Connection(broker) as c:
            for number, (api, version, fields) in enumerate(calls):
                got = answer(lambda c=c, a=api, v=version, f=fields: c.call(a, v, **f))
                if isinstance(got, dict) and api in ("ApiVersions", "Metadata"):
                    got = {"errorCode": got.get("errorCode")}
                yield f"{name}, {number}: {api}", got


def requests_in_the_middle(broker):
    """A request between the handshake and the end of the exchange gets an error, and the connection ends."""
    partitions = [{"name": "t", "partitionData": [{"index": 0, "records": b""}]}]
    for api, version, fields in (
        ("Metadata", 9, {"topics": [{"name": "t"}]}),
        ("Metadata", 13, {"topics": None}),
        ("ApiVersions", 3, {"clientSoftwareName": "x", "clientSoftwareVersion": "1"}),
        ("SaslHandshake", 1, {"mechanism": "PLAIN"}),
        ("ListGroups", 4, {}),
        ("Produce", 9, {"acks": -1, "topicData": partitions}),
        ("Fetch", 12, {}),
        ("CreateTopics", 7, {"topics": [{"name": "t"}]}),
        ("InitProducerId", 4, {}),
    ):
        for steps in (0, 1):
            with wire.Connection(broker) as c:
                c.call("SaslHandshake", 1, mechanism="SCRAM-SHA-256")
                if steps:
                    c.call("SaslAuthenticate", 2, authBytes=b"n,,n=alice,r=abc")
                yield f"{api} v{version} after {steps} steps", wire.errors_in(c.call(api, version, **fields))
                yield f"{api} v{version} after {steps} steps, then", answer(lambda c=c: c.call("SaslAuthenticate", 2, authBytes=b""))


def bare_tokens(broker):
    """After SaslHandshake v0 the mechanism's bytes come without headers, as clients did before Kafka 1.0."""
    for mechanism in MECHANISMS:
        for word in ("secret", "x"):
            with wire.Connection(broker) as c:
                yield f"{mechanism} v0: handshake", c.call("SaslHandshake", 0, mechanism=mechanism)
                steps, token = sasl.steps(mechanism, "alice", word), None
                try:
                    while token != "closed":
                        token = answer(lambda c=c, s=steps, t=token: bare(c, s.send(t)))
                    yield f"{mechanism} v0: {word}", token
                except StopIteration:
                    yield f"{mechanism} v0: {word}", "in"
                yield f"{mechanism} v0: {word}, then", answer(lambda c=c: c.call("ListGroups", 0))


def again(broker):
    """A client that has logged in authenticates again: the same user, by the same mechanism."""
    for name, mechanism, who in (
        ("the same", "PLAIN", ("alice", "secret")),
        ("a wrong password", "PLAIN", ("alice", "x")),
        ("another user", "PLAIN", ("bob", "b")),
        ("another mechanism", "SCRAM-SHA-256", ("alice", "secret")),
    ):
        with wire.Connection(broker) as c:
            c.call("SaslHandshake", 1, mechanism="PLAIN")
            yield f"{name}: first", sasl.exchange(c, "PLAIN", "alice", "secret")
            yield f"{name}: handshake", c.call("SaslHandshake", 1, mechanism=mechanism)
            yield name, answer(lambda c=c, m=mechanism, w=who: sasl.exchange(c, m, *w)[-1])
            yield f"{name}, then", answer(lambda c=c: c.call("ListGroups", 0))


def wrong_bytes(broker):
    """Tokens that are none, and frames that are too long for somebody who is not known."""
    for mechanism in MECHANISMS:
        for token in (b"", b"\0", b"a", b"\0alice\0secret\0", b"bob\0alice\0secret", b"n,,n=alice,r=", b"y,,n=alice,r=a",
                      b"n,a=bob,n=alice,r=a", b"n,,n=ali=ce,r=a", b"\xff" * 100):  # fmt: skip
            with wire.Connection(broker) as c:
                c.call("SaslHandshake", 1, mechanism=mechanism)
                yield f"{mechanism}: {token[:30]}", answer(lambda c=c, t=token: c.call("SaslAuthenticate", 1, authBytes=t))
    with wire.Connection(broker) as c:
        c.call("SaslHandshake", 1, mechanism="PLAIN")
        long = b"\0alice\0" + b"x" * (512 << 10)
        yield "a frame that is too long", answer(lambda: c.call("SaslAuthenticate", 1, authBytes=long))


@case(seconds=150, needs=("java",))
def logins():
    ends = {"listener.name.guarded.connections.max.reauth.ms": LIFETIME}
    with Guarded("kafka", **ends) as kafka, Guarded("ottla", **ends) as ottla:
        kafka.start()
        ottla.start()
        for story in (passwords, first_requests, requests_in_the_middle, bare_tokens, again, wrong_bytes):
            for (what, theirs), (_, ours) in zip(story(kafka.guarded), story(ottla.guarded), strict=True):
                equal(ours, theirs, f"{story.__name__}: {what}")


def tokens(provider):
    """What becomes of each: good ones, and what can be wrong with them."""
    now = int(time.time())
    sign = provider.token
    yield from {
        "RS256": sign("rsa"),
        "ES256": sign("ec"),
        "RS512": sign("rsa512"),
        "PS256": sign("pss"),
        "no kid": sign("ec", header={"kid": None}),
        "an unknown key": sign("secret"),
        "another key's name": sign("secret", header={"kid": "rsa"}),
        "changed claims": sign("rsa", signed="x"),
        "no signature": unsigned(aud="kafka", iss="https://id.example"),
        "something critical": sign("rsa", header={"crit": ["x"], "x": 1}),
        "expired": sign("rsa", exp=now - 60, iat=now - 600),
        "expired within the skew": sign("rsa", exp=now - 5, iat=now - 600),
        "for ever": sign("rsa", exp=None),
        "an end that is no number": sign("rsa", exp="soon"),
        "an end before the beginning": sign("rsa", exp=now + 60, iat=now + 600),
        "no beginning": sign("rsa", iat=None),
        "from tomorrow": sign("rsa", nbf=now + 86400, exp=now + 90000),
        "for others": sign("rsa", aud="orders"),
        "for others and us": sign("rsa", aud=["orders", "kafka"]),
        "for nobody": sign("rsa", aud=None),
        "by another": sign("rsa", iss="https://id.example/"),
        "by nobody": sign("rsa", iss=None),
        "a scope": sign("rsa", scope="read write"),
        "scopes": sign("rsa", scope=["read", "write"]),
        "an empty scope": sign("rsa", scope=""),
        "a scope twice": sign("rsa", scope=["read", "read"]),
        "a number as scope": sign("rsa", scope=7),
        "no subject": sign("rsa", sub=None),
        "a blank subject": sign("rsa", sub="  "),
        "a subject with blanks": sign("rsa", sub=" alice "),
        "a number as subject": sign("rsa", sub=7),
        "no token": "x",
        "two parts": "e30.e30",
        "parts that are empty": "..",
        "no claims": f"{text({'alg': 'RS256'})}.{text([])}.AAAA",
    }.items()


def token_logins(broker, every):
    for what, token in every:
        with wire.Connection(broker) as c:
            c.call("SaslHandshake", 1, mechanism="OAUTHBEARER")
            answers = answer(lambda c=c, t=token: sasl.exchange(c, "OAUTHBEARER", t))
            for a in answers if isinstance(answers, list) else ():
                a["sessionLifetimeMs"] = a["sessionLifetimeMs"] > 0
            yield what, answers


def first_messages(broker, token):
    for what, message in {
        "as another": f"n,a=bob,\1auth=Bearer {token}\1\1",
        "as himself": f"n,a=alice,\1auth=Bearer {token}\1\1",
        "extensions": f"n,,\1auth=Bearer {token}\1traceId=1 2\1\1",
        "extensions first": f"n,,\1traceId=1\1auth=Bearer {token}\1\1",
        "an extension without a name": f"n,,\1auth=Bearer {token}\1=1\1\1",
        "an extension without a value": f"n,,\1auth=Bearer {token}\1x=\1\1",
        "small letters": f"n,,\1auth=bearer   {token}\1\1",
        "no scheme": f"n,,\1auth={token}\1\1",
        "nothing": "n,,\1\1",
        "no end": f"n,,\1auth=Bearer {token}\1",
        "more behind it": f"n,,\1auth=Bearer {token}\1\1x",
        "channel binding": f"p=x,,\1auth=Bearer {token}\1\1",
        "a confirmation": "\1",
        "silence": "",
    }.items():
        with wire.Connection(broker) as c:
            c.call("SaslHandshake", 1, mechanism="OAUTHBEARER")
            got = answer(lambda c=c, m=message: c.call("SaslAuthenticate", 2, authBytes=m.encode()))
            if isinstance(got, dict):
                got["sessionLifetimeMs"] = got["sessionLifetimeMs"] > 0
            yield what, got


OAUTH = "org.apache.kafka.common.security.oauthbearer"


KINDS_OF_KEYS = {"ed25519": "Ed25519", "ed448": "Ed448", "p521": "ES512", "hs256": "HS256", "hs384": "HS384", "too_short": "HS512"}
KINDS_OF_KEYS |= dict.fromkeys(["verifies", "encrypts", "certified", "also_certified", "miscertified", "other_alphabet"], "ES256")


def describe_keys(provider):
    def chain(kid):
        return {"x5c": [base64.b64encode(provider.certificate(kid)).decode()]}

    point = provider.published("other_alphabet")
    provider.members = {
        "pss": {"alg": "RS256"},
        "verifies": {"key_ops": ["verify"]},
        "encrypts": {"key_ops": ["encrypt"]},
        "certified": {"kid": "twice", **chain("certified")},
        "also_certified": {"kid": "twice", **chain("also_certified")},
        "miscertified": chain("certified"),
        "other_alphabet": {name: base64.b64encode(base64.urlsafe_b64decode(point[name] + "=")).decode() for name in "xy"},
    }


def rarer_tokens(provider):
    for kid in KINDS_OF_KEYS:
        yield f"the key {kid}", provider.token(kid)
        yield f"the key {kid}, for another text", provider.token(kid, signed="other")
    for name, digest in (("x5t", hashlib.sha1), ("x5t#S256", hashlib.sha256)):
        for kid in ("certified", "also_certified"):
            thumbprint = text(digest(provider.certificate("also_certified")).digest())
            yield f"{name} of the second key, signed by {kid}", provider.token(kid, {"kid": "twice", name: thumbprint})
    yield "a secret that names a public key", provider.token("hs256", {"kid": "rsa"})
    for header in ({"kid": None}, {"kid": NULL}, {"kid": 7}, {"crit": []}, {"crit": ["b64"], "b64": True}, {"b64": False}, {"cty": "JWT"}):
        yield f"the header {header}", provider.token("ed25519", header)
    for claims in ({"nbf": NULL}, {"nbf": -5}, {"iat": -5}, {"aud": ["kafka", 1]}, {"aud": [None, "kafka"]}, {"jti": 1},
                   {"large": 10**30}, {"name": "a\0b"}, {"aud": "kafka\0"}, {"scope": NULL}):  # fmt: skip
        yield f"the claims {claims}", provider.token("ed25519", **claims)


@case(seconds=150, needs=("java",))
def bearer_tokens():
    """Signed ones, by keys in a file; and those of a listener that takes unsigned ones."""
    with tempfile.TemporaryDirectory() as folder:
        provider = Provider(folder, rsa="RS256", ec="ES256", rsa512="RS512", pss="PS256", secret="RS256", **KINDS_OF_KEYS)
        describe_keys(provider)
        keys = provider.publish("rsa", "ec", "rsa512", "pss", *KINDS_OF_KEYS)
        module = {"listener.name.guarded.oauthbearer.sasl.jaas.config": f"{OAUTH}.OAuthBearerLoginModule required;"}
        signed = {
            "listener.name.guarded.oauthbearer.sasl.server.callback.handler.class": f"{OAUTH}.OAuthBearerValidatorCallbackHandler",
            "sasl.oauthbearer.jwks.endpoint.url": f"file://{keys}",
            "sasl.oauthbearer.expected.audience": "kafka",
            "sasl.oauthbearer.expected.issuer": "https://id.example",
        }
        allowed = [f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.{what}=file://{keys},{keys}" for what in ("urls", "files")]
        now = int(time.time())
        plain = {
            "good": unsigned(),
            "expired": unsigned(exp=now - 1, iat=now - 9),
            "tomorrow": unsigned(iat=now + 86400, exp=now + 90000),
            "no subject": unsigned(sub=None),
            "no end": unsigned(exp=None),
            "signed": provider.token("rsa"),
            "no token": "x",
        }
        for settings, every, good in ((signed, [*tokens(provider), *rarer_tokens(provider)], provider.token("ec")), ({}, plain.items(), unsigned())):
            settings = {"sasl.enabled.mechanisms": "OAUTHBEARER", **module, **settings}
            with Guarded("kafka", options=allowed, **settings) as kafka, Guarded("ottla", **settings) as ottla:
                kafka.start()
                ottla.start()
                for story, more in ((token_logins, every), (first_messages, good)):
                    for (what, theirs), (_, ours) in zip(story(kafka.guarded, more), story(ottla.guarded, more), strict=True):
                        equal(ours, theirs, f"{story.__name__}: {what}")


if __name__ == "__main__":
    main()
