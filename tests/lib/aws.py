"""Stricter mocks of S3 and STS on loopback, with what companies turn on. Their rules are those of Amazon's API references."""

import calendar
import collections
import email.utils
import hashlib
import os
import re
import time
from urllib.parse import parse_qsl
from xml.etree import ElementTree

from lib import s3
from lib.http_mock import HttpMock, Request, response
from lib.s3 import element, error

SSE, KMS_KEY = "x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id"
SKEW_MAX = 900  # seconds


def with_headers(sent, headers):
    return sent.replace(b"\r\n", "".join(f"\r\n{name}: {value}" for name, value in headers.items()).encode() + b"\r\n", 1)


def signed_time(request):
    return calendar.timegm(time.strptime(request.headers["x-amz-date"], "%Y%m%dT%H%M%SZ"))


def date_header(clock_ahead):
    return {"Date": email.utils.formatdate(time.time() + clock_ahead, usegmt=True)}


def dated(sent: bytes) -> bytes:
    return type(sent)(with_headers(sent, date_header(0)))


class DatedBucket(s3.S3Mock):
    """It tells its time in every response, and refuses requests that were signed at another."""

    def serve(self, request: Request) -> bytes:
        is_timely = abs(signed_time(request) - time.time()) < SKEW_MAX
        return dated(super().serve(request) if is_timely else error(403, "RequestTimeTooSkewed"))


# ---- STS ----

Role = collections.namedtuple("Role", "trusts external_id", defaults=[None])  # trusts: a key's id, a role's ARN, or a web identity's token
Session = collections.namedtuple("Session", "role secret token")


def sts_error(status, code, **headers):
    return response(status, element("ErrorResponse", element("Error", Type="Sender", Code=code)).encode(), **headers)


class Sts(HttpMock):
    """roles: by ARN. sessions: by key id. forms: of the requests that got keys. faults: the next responses."""

    def __init__(self, roles, clock_ahead=0):
        self.roles, self.clock_ahead, self.seconds = roles, clock_ahead, 3600
        self.sessions, self.forms, self.faults = {}, [], []
        super().__init__(lambda request: with_headers(self.faults.pop(0) if self.faults else self.serve(request), date_header(self.clock_ahead)))

    def identify(self, request):
        """Who has signed the request, or None."""
        found = s3.AUTHORIZATION.fullmatch(request.headers.get("Authorization", ""))
        if not found:
            return None
        key_id, scope, names, given = found.groups()
        caller = Session(key_id, s3.SECRET, None) if key_id == s3.KEY_ID else self.sessions.get(key_id)
        signed = {name: request.headers[name] for name in names.split(";")}
        if not caller or not {"host", "x-amz-date"} <= set(signed) or signed.get("x-amz-security-token") != caller.token:
            return None

        wanted = s3.signature("POST", request.target, signed, scope, None, caller.secret, hashlib.sha256(request.body).hexdigest())
        is_current = abs(signed_time(request) - time.time() - self.clock_ahead) <= SKEW_MAX
        return caller.role if given == wanted and is_current and f"/{s3.REGION}/sts/" in scope else None

    def serve(self, request):
        form = dict(parse_qsl(request.body.decode()))
        caller = self.identify(request) if form["Action"] == "AssumeRole" else form["WebIdentityToken"]
        if not caller:
            return sts_error(403, "SignatureDoesNotMatch")
        if form["Version"] != "2011-06-15" or not re.fullmatch(r"[\w+=,.@-]{2,64}", form["RoleSessionName"]):
            return sts_error(400, "ValidationError")
        if self.roles.get(form["RoleArn"]) != Role(caller, form.get("ExternalId")):
            return sts_error(403, "AccessDenied")

        key_id, session = f"ASIA{os.urandom(8).hex()}", Session(form["RoleArn"], os.urandom(8).hex(), f"{os.urandom(8).hex()}+/=")
        self.sessions[key_id] = session
        self.forms.append(form)
        keys = element("Credentials", AccessKeyId=key_id, SecretAccessKey=session.secret, SessionToken=session.token,
                       Expiration=s3.time_text(time.time() + self.clock_ahead + self.seconds))  # fmt: skip
        return response(200, element(f"{form['Action']}Response", element(f"{form['Action']}Result", keys)).encode())


# ---- S3 ----


class Bucket(s3.S3Mock):
    """As Amazon's, unless an attribute says otherwise:

    has_lock      Object Lock with a default retention: writes need a checksum, and deletes only add markers
    policy        gets a Call, and returns whether it is denied
    sts, role     only sessions of that role are let in; `expired` has the key ids of those that have ended
    clock_ahead   seconds
    archived      names in Glacier
    knows_sse, obeys_ranges, lists_new_objects   false in some other servers

    encryption has the algorithm and the key of each object, and versions how often each name was written."""

    def __init__(self, checksums="obeyed", conditions="obeyed", context=None, **attributes):
        self.has_lock, self.policy, self.sts, self.role, self.clock_ahead = False, lambda _: False, None, None, 0
        self.knows_sse = self.obeys_ranges = self.lists_new_objects = True
        self.expired, self.archived, self.encryption, self.versions, self.with_crcs = set(), set(), {}, collections.Counter(), set()
        assert set(attributes) <= set(vars(self))
        vars(self).update(attributes)
        super().__init__(conditions=conditions, checksums=checksums, context=context)

    def serve_with_body(self, request):
        sent = super().serve_with_body(request)
        return type(sent)(with_headers(sent, date_header(self.clock_ahead)))

    def locate(self, request, path):
        label, _, rest = request.headers["Host"].partition(".")
        return (label, path[1:]) if rest.startswith("localhost") else super().locate(request, path)

    def keys_of(self, key_id):
        if not self.sts:
            return super().keys_of(key_id)
        session = self.sts.sessions.get(key_id)
        if not session or session.role != self.role:
            return None, None
        return session.secret, "expired" if key_id in self.expired else session.token

    def check_login(self, request, path, query):
        if abs(signed_time(request) - time.time() - self.clock_ahead) > SKEW_MAX:
            return error(403, "RequestTimeTooSkewed")
        return super().check_login(request, path, query)

    def check_body(self, call):
        has_crc = self.checksums == "obeyed" and "x-amz-checksum-crc32c" in call.headers
        if self.has_lock and call.action in ("put", "part") and not has_crc and "Content-MD5" not in call.headers:
            return error(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required with Object Lock parameters")
        if call.action == "part" and has_crc != (call.query["uploadId"] in self.with_crcs):
            return error(400, "InvalidRequest", "Checksum Type mismatch occurred")
        if (SSE in call.headers and call.action not in ("put", "begin")) or (KMS_KEY in call.headers and "kms" not in call.headers.get(SSE, "")):
            return error(400, "InvalidArgument")
        return error(403, "AccessDenied", "Access Denied") if self.policy(call) else super().check_body(call)

    def etag_of(self, body):
        """As with SSE-KMS, it is no MD5 of the content."""
        return s3.etag(b"encrypted" + body)

    def store(self, call, body):
        is_stored = super().store(call, body)
        self.versions[call.name] += is_stored
        return is_stored

    def encrypt(self, call, sent):
        if not self.knows_sse:
            return sent
        self.encryption[call.name] = call.headers.get(SSE, "AES256"), call.headers.get(KMS_KEY)
        return with_headers(sent, {SSE: self.encryption[call.name][0]})

    def do_put(self, call):
        return self.encrypt(call, with_headers(super().do_put(call), {"ETag": self.etag_of(call.body)}))

    def do_begin(self, call):
        sent = super().do_begin(call)
        if self.checksums == "obeyed" and call.headers.get("x-amz-checksum-algorithm") == "CRC32C":
            self.with_crcs.add(list(self.uploads)[-1])
        return self.encrypt(call, sent)

    def do_complete(self, call):
        upload_id = call.query["uploadId"]
        named = [part.findtext("{*}ChecksumCRC32C") for part in ElementTree.fromstring(call.body)]
        wanted = [s3.crc_text(body) if upload_id in self.with_crcs else None for _, body in sorted(self.uploads[upload_id].parts.items())]
        return super().do_complete(call) if named == wanted else error(400, "InvalidPart")

    def do_get(self, call):
        if call.name in self.archived:
            return error(403, "InvalidObjectState", "The operation is not valid for the object's storage class")
        return super().do_get(call if self.obeys_ranges else call._replace(headers={}))

    def do_list(self, call):
        return super().do_list(call) if self.lists_new_objects else response(200, element("ListBucketResult").encode())

    def do_delete(self, call):
        return with_headers(super().do_delete(call), {"x-amz-delete-marker": "true"} if self.has_lock else {})


def demands_encryption(algorithm, key=None):
    """A bucket policy."""
    return lambda call: call.action in ("put", "begin") and (call.headers.get(SSE), call.headers.get(KMS_KEY)) != (algorithm, key)
