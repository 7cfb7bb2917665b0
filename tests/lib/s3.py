"""S3 on loopback: a mock that checks signatures and has faults, and SeaweedFS. The signing here is written from
Amazon's description, and shares nothing with ottla's."""

import contextlib
import fcntl
import hashlib
import hmac
import json
import os
import re
import shutil
import subprocess
import tempfile
import time
import urllib.request
from urllib.parse import quote, unquote

from lib import bound
from lib.broker import free_port
from lib.case import Skip, wait_for
from lib.http_mock import HttpMock, response

KEY_ID, SECRET, REGION, BUCKET = "TESTKEY", "s3cr3t/of+the+test", "eu-north-1", "lake"
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8}/[\w-]+/s3/aws4_request), ?SignedHeaders=([\w;-]+), ?Signature=(\w{64})")

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def signature(method, path, headers, scope):
    """path: not encoded. headers: the signed ones, in lower case."""
    names = sorted(headers)
    lines = [method, quote(path), "", *(f"{n}:{headers[n]}" for n in names), "", ";".join(names), headers["x-amz-content-sha256"]]
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256("\n".join(lines).encode()).hexdigest()])
    key = f"AWS4{SECRET}".encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def settings(url):
    """Of a connector."""
    return {"store.url": url, "s3.bucket.name": BUCKET, "s3.region": REGION, "aws.access.key.id": KEY_ID, "aws.secret.access.key": SECRET}


class S3Mock(HttpMock):
    """objects: by name. faults: each of the next valid PUTs takes one. It gets the function that does the
    request's work and gives the usual response, and returns the bytes to send. conditions: "obeyed", "ignored" or "refused"."""

    def __init__(self, token=None, conditions="obeyed"):
        super().__init__(self.serve, closes=True)
        self.token, self.conditions, self.objects, self.faults = token, conditions, {}, []
        self.settings = {**settings(self.url), **({"aws.session.token": token} if token else {})}

    def is_signed(self, request):
        found = AUTHORIZATION.fullmatch(request.headers.get("Authorization", ""))
        if not found:
            return False
        key_id, scope, names, given = found.groups()
        signed = {name: request.headers[name] for name in names.split(";")}
        needed = {"host", "x-amz-date", "x-amz-content-sha256", *(n.lower() for n in request.headers if n.lower().startswith("x-amz-"))}
        return (
            needed <= set(signed)
            and (key_id, signed.get("x-amz-security-token")) == (KEY_ID, self.token)
            and scope.startswith(f"{signed['x-amz-date'][:8]}/{REGION}/")
            and signed["x-amz-content-sha256"] == hashlib.sha256(request.body).hexdigest()
            and given == signature(request.method, unquote(request.target.replace("+", " ")), signed, scope)
        )

    def serve(self, request):
        if not self.is_signed(request):
            return response(403, b"<Error><Code>SignatureDoesNotMatch</Code></Error>")
        bucket, name = unquote(request.target)[1:].split("/", 1)
        if bucket != BUCKET:
            return response(404, b"<Error><Code>NoSuchBucket</Code></Error>")
        if request.method != "PUT":
            body = self.objects.get(name, b"<Error/>")
            whole = response(200 if name in self.objects else 404, body, Connection="close")
            return whole if request.method == "GET" else whole.removesuffix(body)

        is_conditional = request.headers.get("If-None-Match") == "*"
        if is_conditional and self.conditions == "refused":
            return response(501, Connection="close")

        def store():
            if is_conditional and self.conditions == "obeyed" and name in self.objects:
                return response(412, Connection="close")
            self.objects[name] = request.body
            return response(200, Connection="close")

        return self.faults.pop(0)(store) if self.faults else store()


def ask(url, method, name=""):
    """A signed request without a body. Returns the answer's body, or None if it has failed."""
    now, path = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), f"/{BUCKET}/{name}".rstrip("/")
    headers = {"host": url.partition("//")[2], "x-amz-date": now, "x-amz-content-sha256": hashlib.sha256().hexdigest()}
    scope = f"{now[:8]}/{REGION}/s3/aws4_request"
    names, signed = ";".join(sorted(headers)), signature(method, path, headers, scope)
    login = f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={names}, Signature={signed}"
    request = urllib.request.Request(url + quote(path), method=method, headers={**headers, "Authorization": login})
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
            return answer.read()
    except OSError:
        return None


def find_weed():
    """SeaweedFS's program. Debian does not have it, so the first call installs conda-forge's."""
    folder = os.path.expanduser("~/.cache/ottla/seaweedfs-4.18")
    if found := shutil.which("weed") or shutil.which(f"{folder}/bin/weed"):
        return found
    if not shutil.which("micromamba"):
        raise Skip("neither SeaweedFS (weed) is installed, nor micromamba, which would get it")

    os.makedirs(os.path.dirname(folder), exist_ok=True)
    with open(f"{folder}.lock", "w", encoding="ascii") as lock:  # tests run side by side
        fcntl.flock(lock, fcntl.LOCK_EX)
        command = ["micromamba", "create", "-qy", "-p", folder, "-c", "conda-forge", "seaweedfs=4.18"]
        if not os.path.exists(f"{folder}/bin/weed") and subprocess.run(command, capture_output=True, check=False).returncode:
            raise Skip("SeaweedFS cannot be had from conda-forge")
    return f"{folder}/bin/weed"


@contextlib.contextmanager
def seaweedfs():
    """Gives the address of a server that has BUCKET."""
    weed = find_weed()
    with tempfile.TemporaryDirectory(prefix="seaweedfs-") as folder:
        identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin", "Read", "Write"]}
        with open(f"{folder}/s3.json", "w", encoding="ascii") as out:
            json.dump({"identities": [identity]}, out)

        ports = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        options = {"ip": "127.0.0.1", "ip.bind": "127.0.0.1", "dir": folder, "master.telemetry": "false", "master.volumeSizeLimitMB": 16,
                   "s3": "true", "s3.config": f"{folder}/s3.json", "s3.port.iceberg": 0, "s3.localSocket": f"{folder}/s3.sock",
                   "filer.localSocket": f"{folder}/filer.sock", **ports}  # fmt: skip
        command = [weed, f"-logdir={folder}", "server", *(f"-{name}={value}" for name, value in options.items())]
        server = bound.popen(command, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            url = f"http://127.0.0.1:{ports['s3.port']}"
            wait_for(lambda: ask(url, "PUT") is not None, "SeaweedFS to create the bucket", 120, 0.5)
            yield url
        finally:
            server.kill()
            server.wait()
