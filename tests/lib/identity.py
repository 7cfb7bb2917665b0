"""An identity provider for OAUTHBEARER: its keys, what it publishes of them, and tokens that it has signed, good ones and
others. Keys are in a folder of the caller's."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import os
import subprocess
import threading
import time
import urllib.parse

from lib.certificates import openssl

CURVES = {"ES256": ("P-256", "prime256v1", 32), "ES384": ("P-384", "secp384r1", 48), "ES512": ("P-521", "secp521r1", 66)}
EDWARDS = {"Ed25519": 32, "Ed448": 57}
NULL = object()  # of a claim that is there, as null


def text(data):
    if not isinstance(data, bytes):
        data = json.dumps(data).encode()
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def output(*words, stdin=None):
    return subprocess.run(["openssl", *words], check=True, capture_output=True, input=stdin, timeout=30).stdout


class Provider:
    """keys: {kid: algorithm}; for EdDSA the curve. members: {kid: further members of that key, as it is published}."""

    def __init__(self, folder, **keys):
        self.folder, self.keys, self.members = folder, keys, {}
        for kid, algorithm in keys.items():
            kind = [algorithm] if algorithm in EDWARDS else ["rsa:2048"]
            if algorithm in CURVES or algorithm.startswith("HS"):  # a secret is the digest of a key's file
                kind = ["ec", "-pkeyopt", f"ec_paramgen_curve:{CURVES.get(algorithm, CURVES['ES256'])[1]}"]
            openssl("req", "-x509", "-newkey", *kind, "-nodes", "-subj", "/CN=x", "-keyout", self.path(kid),
                    "-outform", "DER", "-out", self.path(f"{kid}.der"))  # fmt: skip

    def certificate(self, kid):
        with open(self.path(f"{kid}.der"), "rb") as file:
            return file.read()

    def secret(self, kid):
        with open(self.path(kid), "rb") as file:
            return hashlib.sha384(file.read()).digest()

    def path(self, name):
        return os.path.join(self.folder, name)

    def published(self, kid):
        algorithm = self.keys[kid]
        if algorithm.startswith("HS"):
            return {"kty": "oct", "kid": kid, "k": text(self.secret(kid))}
        if algorithm in EDWARDS:
            point = output("pkey", "-in", self.path(kid), "-pubout", "-outform", "DER")[-EDWARDS[algorithm] :]
            return {"kty": "OKP", "crv": algorithm, "kid": kid, "x": text(point)}
        if algorithm in CURVES:
            name, _, size = CURVES[algorithm]
            point = output("pkey", "-in", self.path(kid), "-pubout", "-outform", "DER")[-2 * size :]
            return {"kty": "EC", "crv": name, "kid": kid, "x": text(point[:size]), "y": text(point[size:])}
        modulus = output("rsa", "-in", self.path(kid), "-noout", "-modulus").decode().strip().split("=")[1]
        return {"kty": "RSA", "use": "sig", "kid": kid, "n": text(bytes.fromhex(modulus)), "e": "AQAB"}

    def publish(self, *kids):
        """What is at sasl.oauthbearer.jwks.endpoint.url, as a file; its path. Replaced as a whole."""
        path = self.path("keys.json")
        with open(f"{path}.new", "w", encoding="ascii") as out:
            json.dump({"keys": [{**self.published(kid), **self.members.get(kid, {})} for kid in kids]}, out)
        os.rename(f"{path}.new", path)
        return path

    def sign(self, kid, said):
        algorithm = self.keys[kid]
        if algorithm.startswith("HS"):
            return hmac.digest(self.secret(kid), said, f"sha{algorithm[2:]}")
        if algorithm in EDWARDS:
            with open(self.path("said"), "wb") as out:
                out.write(said)
            return output("pkeyutl", "-sign", "-rawin", "-inkey", self.path(kid), "-in", self.path("said"))
        words = ["dgst", f"-sha{algorithm[2:]}", "-sign", self.path(kid)]
        if algorithm.startswith("PS"):
            words += ["-sigopt", "rsa_padding_mode:pss", "-sigopt", "rsa_pss_saltlen:digest"]
        signature = output(*words, stdin=said)
        return raw(signature, CURVES[algorithm][2]) if algorithm in CURVES else signature

    def token(self, kid, header=None, signed=None, **claims):
        """A claim of None is left out. signed: what is signed instead."""
        now = int(time.time())
        said = {"sub": "alice", "iat": now, "exp": now + 600, "aud": "kafka", "iss": "https://id.example", **claims}
        head = {"alg": "EdDSA" if self.keys[kid] in EDWARDS else self.keys[kid], "kid": kid, **(header or {})}
        parts = [text({k: None if v is NULL else v for k, v in part.items() if v is not None}) for part in (head, said)]
        whole = ".".join(parts)
        return f"{whole}.{text(self.sign(kid, (signed or whole).encode()))}"


@contextlib.contextmanager
def token_endpoint(provider, kid, client):
    """Yields the URL at which clients get tokens: URL/valid, /expired or /forged. A POST may ask for the scope `test`, and may have an
    assertion signed with the RSA key `client`. A GET, as clients on Azure send it, must name the client, the resource and the version."""

    def is_signed(assertion):
        said, _, signature = assertion.rpartition(".")
        header = json.loads(base64.urlsafe_b64decode(said.partition(".")[0] + "=="))
        claims = json.loads(base64.urlsafe_b64decode(said.partition(".")[2] + "=="))
        is_current = claims.get("nbf", 0) - 60 < time.time() < claims.get("exp", time.time()) + 60
        return is_current and header["alg"] == provider.keys[client] and signature == text(provider.sign(client, said.encode()))

    class Handler(http.server.BaseHTTPRequestHandler):
        def answer(self, allowed):
            kind = urllib.parse.urlsplit(self.path).path
            now = int(time.time())
            times = {"iat": now - 600, "exp": now - 300} if kind == "/expired" else {}
            token = provider.token(kid, signed="something else" if kind == "/forged" else None, client_id="alice", **times)
            body = json.dumps({"access_token": token} if allowed else {"error": "invalid_request"}).encode()
            self.send_response(200 if allowed else 400)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_GET(self):
            self.answer({"client_id", "resource", "api-version"} <= set(urllib.parse.parse_qs(urllib.parse.urlsplit(self.path).query)))

        def do_POST(self):
            form = urllib.parse.parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.answer(form.get("scope", ["test"]) == ["test"] and all(map(is_signed, form.get("assertion", []))))

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


def raw(der, size):
    """The two numbers of an elliptic signature, without ASN.1."""
    at, halves = 3 if der[1] & 0x80 else 2, b""
    for _ in range(2):
        length = der[at + 1]
        halves += der[at + 2 : at + 2 + length].lstrip(b"\0").rjust(size, b"\0")
        at += 2 + length
    return halves


def unsigned(**claims):
    now = int(time.time())
    said = {"sub": "alice", "iat": now, "exp": now + 600, **claims}
    return f"{text({'alg': 'none'})}.{text({k: v for k, v in said.items() if v is not None})}."
