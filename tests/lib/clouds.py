"""Mocks of Azure Blob Storage and Google Cloud Storage on loopback, with faults. They are written from the clouds' descriptions.
Azurite checks signatures (lib/store_servers.py); these only compare the header Authorization."""

import base64
import collections
import email.utils
import hashlib
import json
import os
import threading
import time
from urllib.parse import parse_qsl, unquote
from xml.etree import ElementTree

from lib.certificates import openssl
from lib.http_mock import HttpMock, Last, response
from lib.s3 import BUCKET, Call, crc_text, element, time_text

ACCOUNT = "testaccount"
ACCOUNT_KEY = base64.b64encode(b"s3cr3t of the test's account").decode()
CLIENT_EMAIL = "writer@test.invalid"


def json_response(status, document, **headers):
    return response(status, json.dumps(document).encode(), **headers)


def connection_string(endpoint, secret=f"AccountKey={ACCOUNT_KEY}"):
    return f"DefaultEndpointsProtocol=http;AccountName={ACCOUNT};{secret};BlobEndpoint={endpoint};"


def azure_settings(endpoint):
    """Of a connector."""
    return {"store.url": endpoint, "azblob.container.name": BUCKET, "azblob.account.name": ACCOUNT, "azblob.account.key": ACCOUNT_KEY}


def service_account_key(folder, token_uri):
    """The JSON of a new key. Its private key is also the file folder/key.pem. token_uri: on loopback, since the default is Google."""
    openssl("genpkey", "-algorithm", "RSA", "-out", f"{folder}/key.pem")
    with open(f"{folder}/key.pem", encoding="ascii") as pem:
        key = {"type": "service_account", "private_key_id": "k1", "private_key": pem.read(), "client_email": CLIENT_EMAIL}
    return json.dumps({**key, "token_uri": token_uri})


class CloudMock(HttpMock):
    """objects, calls, faults_of, outage and page_size: as in S3Mock. The actions are put, get, delete, list, begin, part and complete.
    accepts: says whether a value of Authorization, or None, is valid. store_url and env: for a process that uses it.
    is_locked: says whether the object of a name may be neither deleted nor overwritten. refused: the names for which it has said so."""

    def __init__(self):
        self.objects, self.calls, self.page_size, self.accepts = {}, [], 1000, lambda _: True
        self.faults_of, self.outage, self.lock = collections.defaultdict(list), None, threading.Lock()
        self.is_locked, self.refused = lambda _: False, []
        super().__init__(self.serve)

    def serve(self, request):
        path, _, query = request.target.partition("?")
        bucket, call = self.read_call(request, path, dict(parse_qsl(query)))
        if not self.accepts(request.headers["Authorization"]):
            return self.error(401, "invalid")
        if bucket != BUCKET:
            return self.no_bucket()

        def work():
            with self.lock:
                return getattr(self, f"do_{call.action}")(call)

        with self.lock:
            self.calls.append(call)
            waiting = self.faults_of[call.action]
            fault = self.outage or (waiting.pop(0) if waiting else None)
        return Last(fault(work)) if fault else work()

    def refuse_if_locked(self, name: str) -> bytes | None:
        """The clouds do not say whether a lock or a condition is checked first. Here it is the lock."""
        if name not in self.objects or not self.is_locked(name):
            return None
        self.refused.append(name)
        return self.error(*self.LOCKED)

    def do_delete(self, call):
        return self.refuse_if_locked(call.name) or (self.no_object() if self.objects.pop(call.name, None) is None else response(self.DELETED))

    def do_get(self, call):
        if (body := self.objects.get(call.name)) is None:
            return self.no_object()
        if not (wanted := call.headers["x-ms-range"] or call.headers["Range"]):
            return response(200, body)

        first, last = map(int, wanted.removeprefix("bytes=").split("-"))
        if not (part := body[first : last + 1]):
            return self.error(416, "InvalidRange")
        return response(206, part, Content_Range=f"bytes {first}-{first + len(part) - 1}/{len(body)}")

    def page(self, names, query, token, limit, order=str):
        """The objects and folders of one page, and the next token or None."""
        prefix, entries = query.get("prefix", ""), set()
        for name in (name for name in names if name.startswith(prefix)):
            slash = name.find("/", len(prefix)) if "delimiter" in query else -1
            entries.add((name[: slash + 1], True) if slash >= 0 else (name, False))

        after = order(base64.b64decode(query.get(token, "")).decode())
        left = sorted((entry for entry in entries if order(entry[0]) > after), key=lambda entry: order(entry[0]))
        page = left[: min(self.page_size, int(query[limit]))]
        following = base64.b64encode(page[-1][0].encode()).decode() if page != left else None
        return [name for name, is_folder in page if not is_folder], [name for name, is_folder in page if is_folder], following


class AzureMock(CloudMock):
    """hierarchical: it lists like an account with a hierarchical namespace."""

    LOCKED, DELETED = (409, "BlobImmutableDueToPolicy"), 202

    def __init__(self, hierarchical=False):
        self.hierarchical, self.blocks = hierarchical, collections.defaultdict(dict)
        super().__init__()
        self.store_url, self.env = f"azure://{BUCKET}/p", {"AZURE_STORAGE_CONNECTION_STRING": connection_string(self.url)}

    def error(self, status, code, **headers):
        return response(status, element("Error", Code=code).encode(), x_ms_error_code=code, **headers)

    def no_bucket(self):
        return self.error(404, "ContainerNotFound")

    def no_object(self):
        return self.error(404, "BlobNotFound")

    def read_call(self, request, path, query):
        container, _, name = unquote(path[1:]).partition("/")
        action = {"list": "list", "block": "part", "blocklist": "complete"}.get(query.get("comp"), request.method.lower())
        return container, Call(action, name, query, request.headers, request.body)

    def check_body(self, call):
        """Unlike Azure, it takes no body that it cannot check."""
        return None if base64.b64decode(call.headers["Content-MD5"]) == hashlib.md5(call.body).digest() else self.error(400, "Md5Mismatch")

    def store(self, call, body):
        if refusal := self.refuse_if_locked(call.name):
            return refusal
        if call.headers["If-None-Match"] == "*" and call.name in self.objects:
            return self.error(409, "BlobAlreadyExists")
        self.objects[call.name] = body
        self.blocks.pop(call.name, None)
        return response(201)

    def do_put(self, call):
        return self.check_body(call) or self.store(call, call.body)

    def do_part(self, call):
        self.blocks[call.name][call.query["blockid"]] = call.body
        return self.check_body(call) or response(201)

    def do_complete(self, call):
        blocks, named = self.blocks[call.name], [block.text for block in ElementTree.fromstring(call.body)]
        if not set(named) <= set(blocks):
            return self.error(400, "InvalidBlockList")
        return self.check_body(call) or self.store(call, b"".join(blocks[block] for block in named))

    def do_list(self, call):
        directories, order = set(), str
        if self.hierarchical and "delimiter" not in call.query:
            directories = {name[:at] for name in self.objects for at, character in enumerate(name) if character == "/"}
            order = lambda name: name.replace("/", "\0")  # pylint: disable=unnecessary-lambda-assignment

        def blob(name):
            kind = {"ResourceType": "directory" if name in directories else "file"} if self.hierarchical else {}
            properties = {"Last-Modified": email.utils.formatdate(usegmt=True), "Content-Length": len(self.objects.get(name, b"")), **kind}
            return element("Blob", element("Properties", **properties), Name=name)

        names, folders, marker = self.page([*self.objects, *directories], call.query, "marker", "maxresults", order)
        entries = element("Blobs", *map(blob, names), *(element("BlobPrefix", Name=name) for name in folders))
        return response(200, element("EnumerationResults", entries, NextMarker=marker or "").encode())


class GoogleMock(CloudMock):
    """Like Google, it ignores If-None-Match. kept_max: how many new bytes of a chunk it keeps. rules: its lifecycle rules; none is applied."""

    LOCKED, DELETED = (403, "retentionPolicyNotMet"), 204

    def __init__(self):
        self.sessions, self.kept_max, self.rules = {}, 1 << 30, []
        super().__init__()
        self.store_url, self.env = f"gs://{BUCKET}/p", {"STORAGE_EMULATOR_HOST": self.url.removeprefix("http://")}

    def error(self, status, code, **headers):
        return json_response(status, {"error": {"code": status, "errors": [{"reason": code}]}}, **headers)

    def no_bucket(self):
        return self.error(404, "notFound")

    no_object = no_bucket

    def read_call(self, request, path, query):
        bucket, names_objects, name = path.partition("/storage/v1/b/")[2].partition("/o")
        if not names_objects:
            return bucket, Call("lifecycle", "", query, request.headers, request.body)
        action = {"multipart": "put", "resumable": "begin"}.get(query.get("uploadType"), request.method.lower() if name else "list")
        return bucket, Call("part" if "upload_id" in query else action, unquote(name[1:]), query, request.headers, request.body)

    def store(self, query, properties, body):
        if properties["crc32c"] != crc_text(body):
            return self.error(400, "invalid")
        if refusal := self.refuse_if_locked(properties["name"]):
            return refusal
        if query.get("ifGenerationMatch") == "0" and properties["name"] in self.objects:
            return self.error(412, "conditionNotMet")
        self.objects[properties["name"]] = body
        return json_response(200, properties)

    def do_put(self, call):
        boundary = call.headers["Content-Type"].partition("boundary=")[2].encode()
        properties, body = (part.partition(b"\r\n\r\n")[2][:-2] for part in call.body.split(b"--" + boundary)[1:3])
        return self.store(call.query, json.loads(properties), body)

    def do_lifecycle(self, _):
        return json_response(200, {"lifecycle": {"rule": self.rules}} if self.rules else {})

    def do_begin(self, call):
        session = "s3cr3t" + os.urandom(200).hex()
        self.sessions[session] = (call.query, json.loads(call.body), bytearray())
        return response(200, Location=f"{self.url}/upload/storage/v1/b/{BUCKET}/o?uploadType=resumable&upload_id={session}")

    def do_part(self, call):
        if call.query["upload_id"] not in self.sessions:
            return self.error(410, "gone")
        query, properties, kept = self.sessions[call.query["upload_id"]]
        place, _, size = call.headers["Content-Range"].removeprefix("bytes ").partition("/")
        if (known := len(kept) - int(place.partition("-")[0])) < 0:
            return self.error(400, "invalid")

        kept += call.body[known : known + self.kept_max]
        return self.store(query, properties, bytes(kept)) if len(kept) == int(size) else response(308, Range=f"bytes=0-{len(kept) - 1}")

    def do_list(self, call):
        names, folders, token = self.page(self.objects, call.query, "pageToken", "maxResults")
        items = [{"name": name, "size": str(len(self.objects[name])), "timeCreated": time_text(time.time())} for name in names]
        members = {"kind": "storage#objects", "items": items, "prefixes": folders, "nextPageToken": token}
        return json_response(200, {name: value for name, value in members.items() if value})
