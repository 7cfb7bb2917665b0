"""The object store with large objects, long lists and long silences, and with SeaweedFS. every_store_slow_cases.py has other servers."""

import os
import threading

from lib import s3
from lib.case import case, check, equal, main, wait_for
from lib.clouds import AzureMock, GoogleMock
from lib.http_mock import response
from lib.object_store import Store, check_contract

RETRY_MS = 120000  # ms of retries


def large_content():
    """Five parts, of which the last has one byte."""
    return os.urandom((64 << 20) + 1)


@case(seconds=300, needs=())
def uploads_in_parts():
    content = large_content()
    with s3.S3Mock() as mock, Store(mock.env) as store:
        store.open(retry_ms=RETRY_MS)
        mock.faults_of["begin"] = [lambda _: response(500)]
        mock.faults_of["part"] = [lambda _: response(503), lambda work: work() and b""]
        mock.faults_of["complete"] = [lambda _: s3.error(200, "InternalError"), lambda _: response(200, b"  "), lambda work: work() and b""]
        store.put("a", content)
        check(mock.objects == {"p/a": content} and not mock.uploads and not any(mock.faults_of.values()), "the bucket")
        equal(sum(call.action == "part" for call in mock.calls), 7, "the parts that were sent")
        check(store.peak_mib() < 48 or "ASAN_OPTIONS" in os.environ, f"it took {store.peak_mib()} MiB")

        store.put("a", content[::-1], "exists")
        mock.faults_of["part"] = [lambda _: s3.error(403, "AccessDenied")]
        store.put("b", content, "refused", saying="403")
        check(mock.objects == {"p/a": content} and not mock.uploads, "a failed upload was not aborted")

        mock.faults_of["complete"] = [lambda work: mock.uploads.clear() or work()]
        store.put("c", content, verb="put")
        check(mock.objects["p/c"] == content, "the object, after its upload was cleaned away")


@case(seconds=300, needs=())
def blocks_at_azure():
    content = large_content()
    with AzureMock() as mock, Store(mock.env) as store, Store(mock.env) as rival:
        mock.faults_of["part"] = [lambda _: mock.error(503, "ServerBusy"), lambda work: work() and b""]
        mock.faults_of["complete"] = [lambda _: response(200), lambda work: work() and b""]
        store.open(mock.store_url, RETRY_MS).put("a", content)
        check(mock.objects == {"p/a": content} and not any(mock.faults_of.values()), "the container")
        equal(sum(call.action == "part" for call in mock.calls), 7, "the blocks that were sent")
        check(store.peak_mib() < 48 or "ASAN_OPTIONS" in os.environ, f"it took {store.peak_mib()} MiB")

        # Between this writer's blocks and its list, another sends its own blocks of the same name, and fails.
        def let_rival_write(work):
            mock.faults_of["complete"] = [lambda _: mock.error(403, "AuthorizationFailure")]
            rival.open(mock.store_url).put("b", content[::-1], "refused")
            return work()

        mock.faults_of["complete"] = [let_rival_write]
        store.put("b", content)
        check(mock.objects["p/b"] == content, "the object has another writer's blocks")

        mock.faults_of["complete"] = [lambda work: mock.blocks.clear() or work()]
        store.put("c", content, verb="put")
        check(mock.objects["p/c"] == content, "the object, after its blocks were discarded")


@case(seconds=300, needs=())
def chunks_at_google():
    content = os.urandom((20 << 20) + 1)
    with GoogleMock() as mock, Store(mock.env) as store:
        mock.kept_max = 8 << 20
        mock.faults_of["begin"] = [lambda _: response(200)]
        mock.faults_of["part"] = [lambda _: response(503), lambda work: work() and b""]
        store.open(mock.store_url, RETRY_MS).put("a", content)
        check(mock.objects == {"p/a": content} and not any(mock.faults_of.values()), "the bucket")
        equal(len(mock.sessions), 1, "the uploads")

        mock.kept_max = 1 << 30
        store.put("a", content[::-1], "exists")
        mock.faults_of["part"] = [lambda work: mock.sessions.clear() or work(), lambda _: response(308)]
        store.put("b", content, verb="put")
        check(mock.objects["p/b"] == content, "the object, after its session had expired")

        mock.faults_of["part"] = [lambda _: b""] * 2  # libcurl tries again if a kept connection is closed
        store.open(mock.store_url).send(*store.put_words("c", content))
        check((got := store.result()).code == "failed" and "s3cr3t" not in got.message, f"a message has the session: {got}")


@case(seconds=300, needs=())
def an_upload_that_is_never_answered():
    """Aiven-Open/tiered-storage-for-apache-kafka #820: the partition was never copied again."""
    released = threading.Event()
    with s3.S3Mock() as mock, Store(mock.env) as store:
        mock.faults = [lambda _: released.wait() and b""]
        store.open(retry_ms=RETRY_MS).put("a", b"1")
        equal((mock.objects, len(mock.calls)), ({"p/a": b"1"}, 2), "the bucket, and the requests")

        mock.faults_of["part"] = [lambda _: released.wait() and b""] * 4
        store.send(*store.put_words("b", large_content()))
        wait_for(lambda: not mock.faults_of["part"], "four parts in flight", 120)
        store.cancel()
        equal((store.result().code, list(mock.objects)), ("failed", ["p/a"]), "a cancelled upload")
        released.set()


@case(seconds=300, needs=())
def a_large_folder():
    with Store() as store:
        names = sorted(f"{folder}{n}" for folder in ("a-", "a/", "a/b/") for n in range(7000))
        (store.folder / "root/a/b").mkdir(parents=True)
        for name in names:
            (store.folder / "root" / name).touch()
        equal(store.open("root").names(), names, "the names of three pages")

        content = large_content()
        store.put("large", content)
        check(store.peak_mib() < 48 or "ASAN_OPTIONS" in os.environ, f"it took {store.peak_mib()} MiB")
        check((store.folder / "root/large").read_bytes() == content, "the object")


@case(seconds=600, needs=())
def seaweedfs():
    content = large_content()
    with s3.seaweedfs() as url, Store(s3.environment(url)) as store:
        check_contract(store.open(f"s3://{s3.BUCKET}/a b/ü/", RETRY_MS))

        for name, size in (("parts", len(content)), ("one", 2 << 20), ("two", 2 << 20), ("more-parts", len(content))):
            store.put(name, content[:size])
            check(s3.ask(url, "GET", f"a b/ü/{name}") == content[:size], name)
        store.put("parts", content[::-1], "exists")
        check(store.get("parts", 1, len(content) - 1) == content[1:], "a range over all parts")

        store.open("s3://another").expect("refused", "prepare", saying="NoSuchBucket")
        store.expect("refused", "size", "a", saying="NoSuchBucket")


if __name__ == "__main__":
    main()
