"""Other people's object stores, on loopback and without telemetry: MinIO, Azurite and fake-gcs-server. The first use installs each.

    with store_servers.azurite() as server:
        Backup(f"{server.url}/backup", server.env).create(cluster)
"""

import base64
import collections
import contextlib
import hmac
import json
import os
import subprocess
import tempfile
import urllib.request
from urllib.parse import quote, urlencode

from lib import bound, clouds, conda, s3
from lib.broker import free_port
from lib.case import wait_for
from lib.s3 import BUCKET

MINIO, AZURITE, FAKE_GCS = "2025.01.20.14.49.07", "3.35.0", "1.56.1"  # later versions of Azurite need Node.js 22

# url: the bucket's. env: for a node or a command. settings: for a connector. read: gives an object's bytes without ottla, or None.
Server = collections.namedtuple("Server", "url endpoint env settings read")


@contextlib.contextmanager
def running(command, folder, env=None):
    server = bound.popen(command, cwd=folder, env={**os.environ, "HOME": folder, **(env or {})}, stdin=subprocess.DEVNULL,
                         stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)  # fmt: skip
    try:
        yield
    finally:
        server.kill()
        server.wait()


def ask(method, url, body=None):
    """The answer's body, or None if the request has failed."""
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
            return answer.read()
    except OSError:
        return None


@contextlib.contextmanager
def minio():
    program, address = conda.programs_of("minio-server", MINIO) + "/minio", f"127.0.0.1:{free_port()}"
    env = {"MINIO_ROOT_USER": s3.KEY_ID, "MINIO_ROOT_PASSWORD": s3.SECRET, "MINIO_SITE_REGION": s3.REGION, "MINIO_UPDATE": "off",
           "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off"}  # fmt: skip
    url = f"http://{address}"

    with tempfile.TemporaryDirectory(prefix="minio-") as folder, running([program, "server", "--address", address, f"{folder}/data"], folder, env):
        wait_for(lambda: s3.ask(url, "PUT") is not None, "MinIO to create the bucket", 180, 0.3)
        yield Server(f"s3://{BUCKET}", url, s3.environment(url), s3.settings(url), lambda name: s3.ask(url, "GET", name))


def account_sas(permissions="racwdl"):
    """A shared access signature for all of the account's blobs."""
    fields = {"sp": permissions, "ss": "b", "srt": "sco", "se": "2099-01-01T00:00:00Z", "sv": "2021-08-06"}
    text = "\n".join([clouds.ACCOUNT, permissions, "b", "sco", "", fields["se"], "", "", fields["sv"], "", ""])
    return urlencode({**fields, "sig": base64.b64encode(hmac.digest(base64.b64decode(clouds.ACCOUNT_KEY), text.encode(), "sha256"))})


@contextlib.contextmanager
def azurite():
    home, port = os.path.join(conda.CACHE, f"azurite-{AZURITE}"), free_port()
    conda.install_once(home, ["npm", "install", "--prefix", home, "--no-audit", "--no-fund", "--ignore-scripts", "--silent", f"azurite@{AZURITE}"])
    command = [f"{home}/node_modules/.bin/azurite-blob", "--blobHost", "127.0.0.1", "--blobPort", str(port), "--disableTelemetry", "--silent",
               "--skipApiVersionCheck"]  # fmt: skip
    url = f"http://127.0.0.1:{port}/{clouds.ACCOUNT}"

    def read(name):
        return ask("GET", f"{url}/{BUCKET}/{quote(name)}?{account_sas()}")

    with tempfile.TemporaryDirectory(prefix="azurite-") as folder:
        with running(command, folder, {"AZURITE_ACCOUNTS": f"{clouds.ACCOUNT}:{clouds.ACCOUNT_KEY}"}):
            wait_for(lambda: ask("PUT", f"{url}/{BUCKET}?restype=container&{account_sas()}") is not None, "Azurite to create the container", 180, 0.3)
            env = {"AZURE_STORAGE_CONNECTION_STRING": clouds.connection_string(url)}
            yield Server(f"azure://{BUCKET}", url, env, clouds.azure_settings(url), read)


@contextlib.contextmanager
def fake_gcs():
    """It checks no credentials. It is built without optimization, which takes less time."""
    home, port = os.path.join(conda.CACHE, f"fake-gcs-server-{FAKE_GCS}"), free_port()
    build = ["env", f"GOBIN={home}", "CGO_ENABLED=0", "go", "install", "-gcflags=all=-N -l", f"github.com/fsouza/fake-gcs-server@v{FAKE_GCS}"]
    conda.install_once(home, build, seconds=1200)
    url = f"http://127.0.0.1:{port}"
    command = [f"{home}/fake-gcs-server", "-scheme", "http", "-host", "127.0.0.1", "-port", str(port), "-backend", "memory",
               "-external-url", url, "-public-host", f"127.0.0.1:{port}"]  # fmt: skip

    def read(name):
        return ask("GET", f"{url}/storage/v1/b/{BUCKET}/o/{quote(name, safe='')}?alt=media")

    with tempfile.TemporaryDirectory(prefix="fake-gcs-") as folder, running(command, folder):
        wait_for(lambda: ask("POST", f"{url}/storage/v1/b", json.dumps({"name": BUCKET}).encode()), "fake-gcs-server to create the bucket", 180, 0.3)
        settings = {"store.url": url, "gcs.bucket.name": BUCKET, "gcs.credentials.json": clouds.service_account_key(folder, f"{url}/token")}
        yield Server(f"gs://{BUCKET}", url, {"STORAGE_EMULATOR_HOST": url}, settings, read)
