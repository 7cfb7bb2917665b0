"""S3 on loopback: a mock that checks signatures and has faults, and SeaweedFS. The signing here is written from
Amazon's description, and shares nothing with ottla's."""

import base64
import collections
import contextlib
import hashlib
import hmac
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
import urllib.request
from urllib.parse import parse_qsl, quote, unquote
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from lib import bound, conda
from lib.broker import free_port
from lib.case import check, wait_for
from lib.http_mock import HttpMock, Last, response
from lib.records import crc32c

KEY_ID, SECRET, REGION, BUCKET = "TESTKEY", "s3cr3t/of+the+test", "eu-north-1", "lake"
AUTHORIZATION = re.compile(r"AWS4-HMAC-SHA256 Credential=(\w+)/(\d{8}/[\w-]+/\w+/aws4_request), ?SignedHeaders=([\w;-]+), ?Signature=(\w{64})")

os.environ["AWS_EC2_METADATA_DISABLED"] = "true"


def encode_query(query):
    return "&".join(f"{quote(name, safe='')}={quote(value, safe='')}" for name, value in sorted(query.items()))


def signature(method, path, headers, scope, query=None, secret=SECRET, body_hash=None):
    """path and query: not encoded. headers: the signed ones, in lower case. body_hash: unless a header has it."""
    names = sorted(headers)
    lines = [method, quote(path), encode_query(query or {}), *(f"{n}:{headers[n]}" for n in names), ""]
    lines += [";".join(names), body_hash or headers["x-amz-content-sha256"]]
    text = "\n".join(["AWS4-HMAC-SHA256", headers["x-amz-date"], scope, hashlib.sha256("\n".join(lines).encode()).hexdigest()])
    key = f"AWS4{secret}".encode()
    for part in (*scope.split("/"), text):
        key = hmac.digest(key, part.encode(), "sha256")
    return key.hex()


def settings(url):
    """Of a connector."""
    return {"store.url": url, "s3.bucket.name": BUCKET, "s3.region": REGION, "aws.access.key.id": KEY_ID, "aws.secret.access.key": SECRET}


def environment(url):
    """Of a node or a command that uses s3://BUCKET/… at that server. No profile of the developer's sends it elsewhere."""
    return {"AWS_ENDPOINT_URL": url, "AWS_REGION": REGION, "AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET,
            "AWS_SESSION_TOKEN": "", "AWS_ENDPOINT_URL_S3": "", "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_PROFILE": "", "AWS_DEFAULT_PROFILE": "", "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS": "false"}  # fmt: skip


# ---- the mock ----

Call = collections.namedtuple("Call", "action name query headers body")
Upload = collections.namedtuple("Upload", "name begun parts")
PART_MIN = 5 << 20


def error(status, code, message=None, **headers):
    return response(status, element("Error", Code=code, **({"Message": message} if message else {})).encode(), **headers)


def element(name, *content, **children):
    inner = "".join(content) + "".join(f"<{child}>{escape(str(text))}</{child}>" for child, text in children.items())
    return f"<{name}>{inner}</{name}>"


def time_text(seconds):
    return time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(seconds))


def etag(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


def crc_text(body):
    return base64.b64encode(crc32c(body).to_bytes(4, "big")).decode()


def action_of(method, name, query):
    if "uploadId" in query:
        return {"PUT": "part", "POST": "complete", "DELETE": "abort"}[method]
    if "lifecycle" in query:
        return "lifecycle"
    if "uploads" in query:
        return "begin" if name else "uploads"
    return method.lower() if name else "list"


class S3Mock(HttpMock):
    """objects: their bytes by name. modified: their times, in seconds. uploads: the unfinished ones, by id. calls: the valid requests,
    whose actions are put, get, head, delete, list, begin, part, complete, abort and uploads. env: for a process that uses it.

    A fault gets the function that does the request's work and gives the usual response, and returns the bytes to send; then the
    connection is closed. Each of the next calls of an action takes one from faults_of[action]; `faults` is faults_of["put"].
    While `outage` is a fault, all calls get it. The requests with which ottla tests a server are in `probes`, not in `calls`, and take
    nothing from faults_of.

    rules: the XML of each lifecycle rule; none is applied. conditions (If-None-Match) and checksums (CRC-32C): "obeyed", "ignored" or "refused"."""

    def __init__(self, token=None, conditions="obeyed", checksums="ignored", context=None):
        self.token, self.conditions, self.checksums, self.page_size = token, conditions, checksums, 1000
        self.objects, self.modified, self.uploads, self.calls, self.probes = {}, {}, {}, [], []
        self.faults_of, self.outage, self.lock = collections.defaultdict(list), None, threading.Lock()
        self.rules = []
        super().__init__(self.serve, context)
        self.settings = {**settings(self.url), **({"aws.session.token": token} if token else {})}
        self.env = {**environment(self.url), "AWS_SESSION_TOKEN": token or ""}

    @property
    def faults(self):
        return self.faults_of["put"]

    @faults.setter
    def faults(self, faults):
        self.faults_of["put"] = faults

    def keys_of(self, key_id):
        """The secret, or None, and the session token."""
        return SECRET if key_id == KEY_ID else None, self.token

    def locate(self, request, path):
        """The bucket, and the object's name."""
        return path[1:].partition("/")[::2]

    def check_login(self, request, path, query):
        """The refusal, or None."""
        found = AUTHORIZATION.fullmatch(request.headers.get("Authorization", ""))
        if not found:
            return error(403, "AccessDenied")
        key_id, scope, names, given = found.groups()
        signed = {name: request.headers[name] for name in names.split(";")}
        needed = {"host", "x-amz-date", "x-amz-content-sha256", *(n.lower() for n in request.headers if n.lower().startswith("x-amz-"))}

        secret, token = self.keys_of(key_id)
        if not needed <= set(signed) or not secret or given != signature(request.method, path, signed, scope, query, secret):
            return error(403, "SignatureDoesNotMatch")
        if not scope.startswith(f"{signed['x-amz-date'][:8]}/{REGION}/s3/"):
            return error(400, "AuthorizationHeaderMalformed", x_amz_bucket_region=REGION)
        if signed.get("x-amz-security-token") != token:
            return error(400, "ExpiredToken")
        return None

    def check_body(self, call):
        """The refusal, or None. Unlike S3, it takes no body that it cannot check."""
        has_crc = "x-amz-checksum-crc32c" in call.headers
        if self.checksums == "refused" and (has_crc or "x-amz-checksum-algorithm" in call.headers):
            return error(400, "InvalidArgument")
        if "Content-MD5" in call.headers and base64.b64decode(call.headers["Content-MD5"]) != hashlib.md5(call.body).digest():
            return error(400, "BadDigest")
        if self.checksums == "obeyed" and has_crc:
            if call.headers["x-amz-checksum-crc32c"] != crc_text(call.body):
                return error(400, "BadDigest")
            if call.headers["x-amz-content-sha256"] == "UNSIGNED-PAYLOAD":
                return None
        if call.headers["x-amz-content-sha256"] != hashlib.sha256(call.body).hexdigest():
            return error(400, "XAmzContentSHA256Mismatch")
        return None

    def serve(self, request):
        sent = self.serve_with_body(request)
        return Last(sent[: sent.find(b"\r\n\r\n") + 4]) if request.method == "HEAD" else sent

    def serve_with_body(self, request):
        target, _, query = request.target.partition("?")
        path, query = unquote(target.replace("+", " ")), dict(parse_qsl(query, keep_blank_values=True))
        bucket, name = self.locate(request, path)
        call = Call(action_of(request.method, name, query), name, query, request.headers, request.body)

        if refusal := self.check_login(request, path, query) or self.check_body(call):
            return refusal
        if bucket != BUCKET:
            return error(404, "NoSuchBucket")
        if "If-None-Match" in call.headers and self.conditions == "refused":
            return error(501, "NotImplemented")

        def work():
            with self.lock:
                if "uploadId" in query and query["uploadId"] not in self.uploads:
                    return error(404, "NoSuchUpload")
                return getattr(self, f"do_{call.action}")(call)

        with self.lock:
            is_probe = request.headers.get("User-Agent", "").endswith("(probe)")
            (self.probes if is_probe else self.calls).append(call)
            waiting = None if is_probe else self.faults_of[call.action]
            fault = self.outage or (waiting.pop(0) if waiting else None)
        return Last(fault(work)) if fault else work()

    def repeated_checksums(self, call):
        names = ("x-amz-checksum-crc32c", "x-amz-checksum-algorithm") if self.checksums == "obeyed" else ()
        return {name: call.headers[name] for name in names if name in call.headers}

    def store(self, call, body):
        if call.headers.get("If-None-Match") == "*" and self.conditions == "obeyed" and call.name in self.objects:
            return False
        self.objects[call.name], self.modified[call.name] = body, time.time()
        return True

    def do_put(self, call):
        return response(**self.repeated_checksums(call)) if self.store(call, call.body) else error(412, "PreconditionFailed")

    def do_get(self, call):
        if (body := self.objects.get(call.name)) is None:
            return error(404, "NoSuchKey")
        if "Range" not in call.headers:
            return response(200, body)

        first, last = map(int, call.headers["Range"].removeprefix("bytes=").split("-"))
        if not (part := body[first : last + 1]):
            return error(416, "InvalidRange")
        return response(206, part, Content_Range=f"bytes {first}-{first + len(part) - 1}/{len(body)}")

    do_head = do_get

    def do_delete(self, call):
        self.objects.pop(call.name, None)
        return response(204)

    def do_list(self, call):
        prefix, entries = call.query.get("prefix", ""), {}
        for name in (name for name in self.objects if name.startswith(prefix)):
            if "delimiter" in call.query and (slash := name.find("/", len(prefix))) >= 0:
                entries[name[: slash + 1]] = element("CommonPrefixes", Prefix=name[: slash + 1])
            else:
                entries[name] = element("Contents", Key=name, LastModified=time_text(self.modified.get(name, 0)), Size=len(self.objects[name]))

        after = base64.b64decode(call.query.get("continuation-token", "")).decode()
        left = sorted(name for name in entries if name > after)
        page = left[: min(self.page_size, int(call.query.get("max-keys", 1000)))]
        more = {"IsTruncated": "true", "NextContinuationToken": base64.b64encode(page[-1].encode()).decode()} if left != page else {}
        return response(200, element("ListBucketResult", *(entries[name] for name in page), Prefix=prefix, **more).encode())

    def do_lifecycle(self, _):
        if not self.rules:
            return error(404, "NoSuchLifecycleConfiguration")
        return response(200, element("LifecycleConfiguration", *self.rules).encode())

    def do_begin(self, call):
        upload_id = f"{os.urandom(8).hex()}+/="
        self.uploads[upload_id] = Upload(call.name, time.time(), {})
        return response(200, element("InitiateMultipartUploadResult", UploadId=upload_id).encode(), **self.repeated_checksums(call))

    def etag_of(self, body):
        return etag(body)

    def do_part(self, call):
        self.uploads[call.query["uploadId"]].parts[int(call.query["partNumber"])] = call.body
        return response(ETag=self.etag_of(call.body), **self.repeated_checksums(call))

    def do_complete(self, call):
        parts = self.uploads[call.query["uploadId"]].parts
        named = [(int(part.findtext("{*}PartNumber")), part.findtext("{*}ETag")) for part in ElementTree.fromstring(call.body)]
        if named != [(number, self.etag_of(body)) for number, body in sorted(parts.items())]:
            return error(400, "InvalidPart")
        if any(len(parts[number]) < PART_MIN for number, _ in named[:-1]):
            return error(400, "EntityTooSmall")
        if not self.store(call, b"".join(parts[number] for number, _ in named)):
            return error(412, "PreconditionFailed")

        del self.uploads[call.query["uploadId"]]
        return response(200, element("CompleteMultipartUploadResult", Key=call.name).encode())

    def do_abort(self, call):
        del self.uploads[call.query["uploadId"]]
        return response(204)

    def do_uploads(self, call):
        after = (call.query.get("key-marker", ""), call.query.get("upload-id-marker", ""))
        left = sorted((u.name, key) for key, u in self.uploads.items() if u.name.startswith(call.query.get("prefix", "")) and (u.name, key) > after)
        page = left[: self.page_size]
        more = {"IsTruncated": "true", "NextKeyMarker": page[-1][0], "NextUploadIdMarker": page[-1][1]} if left != page else {}
        entries = (element("Upload", Key=name, UploadId=key, Initiated=time_text(self.uploads[key].begun)) for name, key in page)
        return response(200, element("ListMultipartUploadsResult", *entries, **more).encode())


# ---- SeaweedFS ----


def signed_headers(url, method, name="", query=None, body_hash=hashlib.sha256().hexdigest()):
    """The target and the headers of a request."""
    return sign(url, method, f"/{BUCKET}/{name}".rstrip("/"), query, body_hash)


def sign(url, method, path, query, body_hash):
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    headers = {"host": url.partition("//")[2], "x-amz-date": now, "x-amz-content-sha256": body_hash}
    scope = f"{now[:8]}/{REGION}/s3/aws4_request"
    names, signed = ";".join(sorted(headers)), signature(method, path, headers, scope, query)
    login = f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={names}, Signature={signed}"
    return quote(path) + (f"?{encode_query(query)}" if query else ""), {**headers, "Authorization": login}


def ask(url, method, name="", query=None):
    """A signed request without a body. Returns the answer's body, or None if it has failed."""
    return ask_service(url, method, f"/{BUCKET}/{name}".rstrip("/"), query)


def ask_service(url, method, path, query=None, body=None, more_headers=None):
    """The same for any path."""
    target, headers = sign(url, method, path, query, hashlib.sha256(body or b"").hexdigest())
    request = urllib.request.Request(url + target, body, {**headers, **(more_headers or {})}, method=method)
    try:
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as answer:
            return answer.read()
    except OSError:
        return None


def list_objects(url, prefix=""):
    """Their sizes by name."""
    sizes, query = {}, {"list-type": "2", "prefix": prefix}
    while True:
        page = ElementTree.fromstring(ask(url, "GET", query=query))
        sizes |= {entry.findtext("{*}Key"): int(entry.findtext("{*}Size")) for entry in page.findall("{*}Contents")}
        if page.findtext("{*}IsTruncated") != "true":
            return sizes
        query["continuation-token"] = page.findtext("{*}NextContinuationToken")


def create_table_bucket(url, name):
    """SeaweedFS's Iceberg catalog keeps its tables in such a bucket."""
    headers = {"X-Amz-Target": "S3Tables.CreateTableBucket", "Content-Type": "application/x-amz-json-1.1"}
    check(ask_service(url, "POST", "/", None, json.dumps({"name": name}).encode(), headers), "SeaweedFS refuses the table bucket")


def find_weed():
    """SeaweedFS's program. Debian does not have it, so the first call installs conda-forge's."""
    return shutil.which("weed") or conda.programs_of("seaweedfs", "4.18") + "/weed"


@contextlib.contextmanager
def seaweedfs(volume_mib=16, catalog_port=0):
    """Gives the address of a server that has BUCKET. catalog_port: for its Iceberg catalog; 0: none."""
    weed = find_weed()
    with tempfile.TemporaryDirectory(prefix="seaweedfs-") as folder:
        identity = {"name": "test", "credentials": [{"accessKey": KEY_ID, "secretKey": SECRET}], "actions": ["Admin", "Read", "Write"]}
        with open(f"{folder}/s3.json", "w", encoding="ascii") as out:
            json.dump({"identities": [identity]}, out)

        ports = {f"{part}.port{kind}": free_port() for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
        options = {"ip": "127.0.0.1", "ip.bind": "127.0.0.1", "dir": folder, "master.telemetry": "false", "master.volumeSizeLimitMB": volume_mib,
                   "volume.max": 200, "s3": "true", "s3.config": f"{folder}/s3.json", "s3.port.iceberg": catalog_port,
                   "s3.localSocket": f"{folder}/s3.sock", "filer.localSocket": f"{folder}/filer.sock", **ports}  # fmt: skip
        if catalog_port:  # otherwise the catalog serves a request with a wrong signature as an anonymous one
            options["s3.iam.config"] = f"{folder}/iam.json"
            with open(options["s3.iam.config"], "w", encoding="ascii") as out:
                tokens = {"tokenDuration": "1h", "maxSessionLength": "1h", "issuer": "test", "signingKey": base64.b64encode(os.urandom(32)).decode()}
                json.dump({"sts": tokens, "policy": {"defaultEffect": "Deny", "storeType": "memory"}}, out)

        command = [weed, f"-logdir={folder}", "server", *(f"-{name}={value}" for name, value in options.items())]
        server = bound.popen(command, cwd=folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        try:
            url = f"http://127.0.0.1:{ports['s3.port']}"
            wait_for(lambda: ask(url, "PUT") is not None, "SeaweedFS to create the bucket", 120, 0.5)
            yield url
        finally:
            server.kill()
            server.wait()
