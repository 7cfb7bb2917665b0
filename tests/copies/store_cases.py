"""The object store: a folder, a mock of S3, and mocks of the sources of credentials."""

import json
import os
import pathlib
import tempfile
import threading
import time
from urllib.parse import parse_qsl

from lib import s3
from lib.case import case, check, equal, main, wait_for
from lib.certificates import Authority
from lib.http_mock import HttpMock, response, server_context
from lib.object_store import Store, check_contract

RETRY_MS = 60000  # ms of retries


@case(needs=())
def urls():
    with s3.S3Mock() as mock, Store(mock.env) as store:
        for url, saying in (("", "file:///DIR, s3://"), ("/a/path", "file:///DIR, s3://"), ("ftp://b", "s3://"), ("file://a/b", "three slashes"),
                            ("file:///", "name a folder"), ("s3://", "name of a bucket"), ("s3://key:secret@b/p", "name of a bucket"),
                            ("s3://b/a/../c", "begins with a dot")):  # fmt: skip
            store.expect("refused", "open", url, 0, "", 0, saying=saying)
        store.expect("refused", "open", "s3:/b", 1, "", 0, saying="or the path of a folder")
        store.expect("refused", "open", "s3://b", 0, mock.url.removeprefix("http://"), 0, saying="http:// or https://")

        store.open(f"file://{store.folder}/a%20b/100%/").expect("ok", "prepare")
        store.put("x", b"1")
        equal(store.open("a b/100%").get_all("x"), b"1", "the same folder by a relative path")


@case(needs=())
def folder():
    with Store() as store:
        root = store.folder / "deep/root"
        store.open(root.as_uri(), RETRY_MS).expect_all_fail("refused", "does not exist")
        check_contract(store)
        equal([path.name for path in root.rglob("*")], [".partial"], "what deletions leave")

        for name, age in (("killed", 7200), ("running", 0)):
            (root / ".partial" / name).write_bytes(b"half")
            os.utime(root / ".partial" / name, (time.time() - age,) * 2)
        store.expect("ok", "clean", int(time.time() - 3600) * 1000)
        equal(os.listdir(root / ".partial"), ["running"], "what cleaning leaves")

        # An unmounted disk leaves an empty folder.
        root.rename(store.folder / "away")
        root.mkdir()
        store.expect_all_fail("refused", "is empty")
        equal(os.listdir(root), [], "what was written to it")

        (root / "by-another-program").write_bytes(b"1")
        store.expect("ok", "delete", "by-another-program")
        store.expect("absent", "size", "by-another-program")


@case(needs=())
def one_of_two_writers_wins():
    with Store() as first, Store() as second:
        root = first.folder / "root"
        for store in (first, second):
            store.open(root).expect("ok", "prepare")

        for n in range(20):
            calls = [store.put_words(f"a/b/{n}", bytes([i])) for i, store in enumerate((first, second))]
            first.send(*calls[0])
            second.send(*calls[1])
            codes = [first.result().code, second.result().code]
            equal(sorted(codes), ["exists", "ok"], "the results")
            equal(first.get_all(f"a/b/{n}"), bytes([codes.index("ok")]), "the object")
            first.expect("ok", "delete", f"a/b/{n}")


@case(needs=())
def bucket():
    with s3.S3Mock(token="t0ken/+=") as mock, Store({**mock.env, "AWS_REGION": "us-west-2"}) as store:
        mock.page_size, mock.objects["pp"], mock.objects["p/folder/"] = 2, b"a neighbour", b""
        store.open().expect("ok", "prepare")
        equal(store.names(), [], "names of no object")
        del mock.objects["p/folder/"]
        check_contract(store)
        equal(list(mock.objects), ["pp"], "the bucket")
        check(len({request.connection for request in mock.requests}) <= 3, "connections are not used again")

        uploads = [("p/a", 1), ("p/a", 2), ("p/b", 3), ("p/c", 9), ("pp", 1)]
        mock.uploads = {str(n): s3.Upload(name, begun, {}) for n, (name, begun) in enumerate(uploads)}
        store.expect("ok", "clean", 5000)
        equal(list(mock.uploads), ["3", "4"], "the uploads that cleaning leaves")


@case(needs=())
def a_failure_is_not_an_absence():
    with s3.S3Mock() as mock, Store(mock.env) as store:
        store.open("s3://another", RETRY_MS).expect_all_fail("refused", "404 NoSuchBucket: create the bucket")
        store.expect("refused", "prepare", saying="create the bucket")

        for fault, code, saying in (
            (response(404, b"<html>"), "refused", "answers 404"),
            (s3.error(403, "AccessDenied"), "refused", "403 AccessDenied"),
            (s3.error(503, "SlowDown"), "failed", "503 SlowDown"),
            (b"", "failed", "does not answer with HTTP"),
        ):
            mock.outage = lambda _, fault=fault: fault
            store.open().expect_all_fail(code, saying)

        mock.objects["p/a"] = b"0123456789"
        for fault, code, words in (
            (lambda work: work()[:-1], "failed", ("get", "a", "out", 2, 4)),
            (lambda work: work()[:-1], "failed", ("get-all", "a", "out", 99)),
            (lambda _: b"HTTP/1.0 200 X\r\n\r\n01234", "refused", ("get-all", "a", "out", 99)),
            (lambda _: response(206, b"23", Content_Range="bytes 2-3/10"), "failed", ("get", "a", "out", 2, 4)),
            (lambda _: response(200, b"0123456789"), "refused", ("get", "a", "out", 2, 4)),
            (lambda _: response(200, b"<html>Welcome</html>"), "failed", ("list", "")),
            (lambda _: response(200, b"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>"), "refused", ("list", "")),
            (lambda _: response(200, b"<ListBucketResult><Contents><Key>p/a</Key></Contents></ListBucketResult>"), "refused", ("list", "")),
        ):
            mock.outage = fault
            store.expect(code, *words)


@case(needs=())
def requests_are_repeated():
    with s3.S3Mock() as mock, Store(mock.env) as store:
        store.open(retry_ms=RETRY_MS)
        mock.faults = [lambda _: s3.error(409, "ConditionalRequestConflict"), lambda _: s3.error(200, "InternalError"), lambda work: work() and b""]
        store.put("a", b"0123456789")
        equal((mock.objects, mock.faults), ({"p/a": b"0123456789"}, []), "the bucket, after its own write was in the way")

        mock.faults_of["get"] = [lambda work: work()[:-2], lambda _: response(429)]
        equal(store.get("a", 2, 5), b"23456", "the range")

        mock.conditions = "refused"
        store.open().put("b", b"1")


@case(needs=())
def large_bodies_are_checked():
    """The mock takes a body only with a checksum that it has checked."""
    content = os.urandom(1 << 20)
    for checksums, last_hash in (("obeyed", "UNSIGNED-PAYLOAD"), ("ignored", "hash"), ("refused", "hash")):
        with s3.S3Mock(checksums=checksums) as mock, Store(mock.env) as store:
            store.open().put("a", content)
            store.put("b", content)
            equal(mock.objects, {"p/a": content, "p/b": content}, checksums)
            sent = mock.calls[-1].headers["x-amz-content-sha256"]
            equal("hash" if len(sent) == 64 else sent, last_hash, checksums)


@case(needs=())
def cancelling():
    """A call that waits for an answer, and one that pauses. Without the cancellation, neither would end within this case's limit."""
    released = threading.Event()
    for fault in (lambda _: released.wait() and b"", lambda _: response(503, Retry_After=60)):
        with s3.S3Mock() as mock, Store(mock.env) as store:
            mock.outage = fault
            store.open(retry_ms=3600000).send(*store.put_words("a", b"1"))
            wait_for(lambda mock=mock: mock.requests, "the request")
            store.cancel()

            equal(store.result().code, "failed", "the call")
            store.expect_all_fail("failed", "cancelled")
            equal(len(mock.requests), 1, "the requests")
    released.set()


@case(needs=())
def https():
    with tempfile.TemporaryDirectory() as folder:
        authority = Authority(folder)
        for hosts, bundle, code in ((("IP:127.0.0.1",), authority.certificate, "ok"), (("IP:127.0.0.1",), "", "failed"),
                                    (("DNS:another.invalid",), authority.certificate, "failed")):  # fmt: skip
            with s3.S3Mock(context=server_context(authority.sign("/CN=s3", hosts))) as mock, Store({**mock.env, "AWS_CA_BUNDLE": bundle}) as store:
                store.open().put("a", b"1", code, saying="" if code == "ok" else "certificate")


# ---- credentials ----


def keys_as_json(name, seconds):
    return json.dumps({"AccessKeyId": name, "SecretAccessKey": "s", "Token": "t", "Expiration": s3.time_text(time.time() + seconds)}).encode()


@case(needs=())
def the_first_source_of_credentials_counts():
    def answer(request):
        if request.method == "GET":
            return response(200, keys_as_json("container", 3600)) if request.headers["Authorization"] == "a+b" else response(401)
        form = dict(parse_qsl(request.body.decode()))
        if (form["Action"], form["RoleArn"], form["WebIdentityToken"]) != ("AssumeRoleWithWebIdentity", "arn:role/r", "a+b"):
            return response(403)
        keys = s3.element("Credentials", AccessKeyId="web", SecretAccessKey="s", SessionToken="t&", Expiration=s3.time_text(time.time() + 3600))
        return response(200, keys.encode())

    with tempfile.TemporaryDirectory() as home, HttpMock(answer) as mock, HttpMock() as instance:
        token, aws = pathlib.Path(home, "token"), pathlib.Path(home, ".aws")
        token.write_text("a+b\n")
        aws.mkdir()
        (aws / "credentials").write_text("[other]\naws_access_key_id=no\n[default]\r\n# c\naws_access_key_id = file\r\naws_secret_access_key= s\n")
        two = "[profile two]\naws_access_key_id=two\naws_secret_access_key=s\naws_session_token=t=\n"
        (aws / "config").write_text(two + "[profile sso]\nsso_session=x\n")

        base = {"AWS_ENDPOINT_URL_STS": mock.url, "AWS_EC2_METADATA_SERVICE_ENDPOINT": instance.url}
        container = {**base, "AWS_CONTAINER_CREDENTIALS_FULL_URI": mock.url + "/keys", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(token)}
        web = {**container, "AWS_WEB_IDENTITY_TOKEN_FILE": str(token), "AWS_ROLE_ARN": "arn:role/r"}
        files = {**web, "HOME": home}
        for env, keys in (({**files, "AWS_ACCESS_KEY_ID": "env", "AWS_SECRET_ACCESS_KEY": "s"}, "env s "), (files, "file s "),
                          ({**files, "AWS_PROFILE": "two"}, "two s t="), (web, "web s t&"), (container, "container s t")):  # fmt: skip
            with Store(env) as store:
                equal(store.expect("ok", "keys"), [keys], "the keys")

        for env, saying in (({**files, "AWS_ACCESS_KEY_ID": "env"}, "lacks"), ({**files, "AWS_PROFILE": "three"}, "no profile three"),
                            ({**files, "AWS_PROFILE": "sso"}, "export-credentials"), ({**web, "AWS_ROLE_ARN": "another"}, "answers 403"),
                            (base, "set AWS_ACCESS_KEY_ID")):  # fmt: skip
            with Store(env) as store:
                store.expect("refused", "keys", saying=saying)
        equal(instance.requests, [], "requests to a metadata service that is disabled")


@case(needs=())
def credentials_are_renewed_early():
    answers = [response(200, keys_as_json("first", 290)), response(200, keys_as_json("second", 290)), response(500)]
    with HttpMock(lambda _: answers.pop(0)) as mock, Store({"AWS_CONTAINER_CREDENTIALS_FULL_URI": mock.url}) as store:
        equal(store.expect("ok", "keys"), ["first s t"], "the keys")
        wait_for(lambda: store.expect("ok", "keys") == ["second s t"], "new keys")
        wait_for(lambda: equal(store.expect("ok", "keys"), ["second s t"], "the keys while their source fails") or not answers, "a third request")


@case(needs=())
def the_metadata_service_is_asked_with_a_token():
    """The source is called alone, with the mock's address."""
    roles = "/latest/meta-data/iam/security-credentials/"
    documents = {roles: b"role\n", roles + "role": keys_as_json("instance", 3600)}

    def answer(request):
        if (request.method, request.target) == ("PUT", "/latest/api/token") and request.headers["X-aws-ec2-metadata-token-ttl-seconds"]:
            return response(200, b"session")
        if request.headers["X-aws-ec2-metadata-token"] != "session":
            return response(401)
        return response(200, documents[request.target]) if request.target in documents else response(404)

    with HttpMock(answer) as mock, Store() as store:
        equal(store.expect("ok", "keys", mock.url), ["instance s t"], "the keys")
        documents.clear()
        store.expect("refused", "keys", mock.url, saying="give this instance a role")


if __name__ == "__main__":
    main()
