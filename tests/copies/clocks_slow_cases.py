"""Backups from machines whose clocks are wrong, and the stores that earlier releases have written from such machines."""

import base64
import hashlib
import itertools
import json
import os
import pathlib
import re
import time
import unittest.mock
from collections.abc import Callable
from urllib.parse import parse_qsl

from lib import clouds, s3, tiering
from lib.aws import DatedBucket, dated
from lib.backups import Backup, Cluster, cluster, folder_backup, now_ms
from lib.case import case, case_folder, check, equal, main, wait_for
from lib.clocks import ERRORS, HOUR, YEAR, wrong_clock
from lib.http_mock import HttpMock, Request
from lib.object_store import Store


def with_clock(backup: Backup, seconds_ahead: int) -> Backup:
    return Backup(backup.url, {**backup.env, **wrong_clock(seconds_ahead)})


def next_ms() -> int:
    """A time that is later than all before this call, and earlier than all after it."""
    moment = now_ms() + 2
    wait_for(lambda: now_ms() > moment + 1, "the clock to advance", pause=0.001)
    return moment


class History:
    """Each step writes one record and makes one point. moments[n]: just after the record n, and before its point."""

    def __init__(self, source: Cluster, backup: Backup) -> None:
        self.source, self.backup, self.moments, self.restores = source, backup, [], 0
        source.create("orders", retention_ms=-1)

    def step(self, run: Backup | None = None) -> int:
        next_ms()
        self.source.produce("orders", b"%d" % len(self.moments))
        self.moments.append(next_ms())
        return (run or self.backup).create(self.source)["time_ms"]

    def restore_until(self, until: int | str, run: Backup | None = None) -> list[int]:
        self.restores += 1
        (run or self.backup).restore(self.source, "--until", until, "--topics", "orders", "--prefix", f"{self.restores}.")
        values = self.source.values(f"{self.restores}.orders")
        self.source.delete(f"{self.restores}.orders")
        return [int(value) for value in values]

    def check_every_moment(self, run: Backup | None = None) -> None:
        for n, moment in enumerate(self.moments):
            equal(self.restore_until(moment, run), list(range(n + 1)), f"the records up to the moment {n}")


def redate(backup: Backup, old_ms: int, new_ms: int, is_witnessed: bool = False, taken_ms: int = 0) -> None:
    """Makes a point what an earlier release would have written at that time, or this one in a cluster with that time, or with `taken_ms`."""
    path = next(path for path in backup.files("points/*") if json.loads(path.read_text())["time_ms"] == old_ms)
    dates = f'"time_ms":{new_ms}' + f',"taken_ms":{taken_ms or new_ms}' * is_witnessed
    text = re.sub(r'"time_ms":\d+(,"taken_ms":\d+)?', dates, path.read_text(), count=1)
    path.unlink()
    name = time.strftime(f"%Y-%m-%dT%H-%M-%S.{new_ms % 1000:03}Z.json", time.gmtime(new_ms // 1000))
    path.with_name(name).write_text(text[:11] + hashlib.sha256(text[75:].encode()).hexdigest() + text[75:])


# ---- this release ----


@case(needs=())
def one_run_with_a_wrong_clock_spoils_nothing() -> None:
    for error in ERRORS:
        with cluster() as source, folder_backup() as backup:
            history, wrong = History(source, backup), with_clock(backup, error)
            points = [history.step(run) for run in (None, wrong, None)]
            wrong.said("this machine's clock is")
            check(history.moments[1] < points[1] < history.moments[2], f"the point of a clock that is {error} s ahead: {points}")

            history.check_every_moment()
            equal(history.restore_until("0s", wrong), [0, 1, 2], "the records up to now")
            wrong.fails("before all records", "restore", "-b", source.bootstrap, "--until", "5m", "--prefix", "none.")
            for words in ((), ("--report", "-b", source.bootstrap)):
                equal(wrong.run("prune", "--older-than", "5m", *words)["deleted_points"], 0, f"what a clock prunes that is {error} s ahead")
            equal(wrong.run("prune", "--older-than", points[1])["deleted_points"], 1, "what it prunes by a date")


@case(needs=())
def a_broker_with_a_wrong_clock_is_outvoted() -> None:
    with cluster(3) as source, folder_backup() as backup:
        tiering.stop(source.nodes[3])
        with unittest.mock.patch.dict(os.environ, wrong_clock(-8 * HOUR)):
            tiering.start(source.nodes[3])
        source.nodes.complete()

        for run in (backup, with_clock(backup, YEAR)):
            before = next_ms()
            run.create(Cluster(source.nodes[3].bootstrap))
            check(before - 60000 < backup.run("list")[-1]["taken_ms"] < now_ms() + 60000, "the time of the point")


@case(needs=())
def prune_goes_by_the_buckets_clock() -> None:
    with cluster() as source, DatedBucket() as bucket:
        backup = Backup(f"s3://{s3.BUCKET}/p", bucket.env)
        points = [backup.create(source)["time_ms"] for _ in range(2)]
        running, dead = f"p/runs/1-{points[-1]}", f"p/runs/2-{points[-1]}"

        for error in ERRORS:
            bucket.objects |= {running: b"elsewhere 1", dead: b"elsewhere 2"}
            bucket.modified |= {running: time.time(), dead: time.time() - 2 * HOUR}
            bucket.uploads["young"] = s3.Upload(f"p/t-{'A' * 22}/0/{0:020}-backugAAAAAAAAAAAAAAAA.log", time.time(), {})
            equal(with_clock(backup, error).run("prune", "--older-than", "5m")["deleted_points"], 0, f"the points, {error} s ahead")
            equal([running in bucket.objects, dead in bucket.objects, "young" in bucket.uploads], [True, False, True], f"what stays, {error} s ahead")


@case(needs=())
def an_age_in_a_folder_counts_from_the_last_point() -> None:
    """Backups that stopped a year ago look like a clock that is a year ahead."""
    with cluster() as source, folder_backup() as backup:
        points = [backup.create(source)["time_ms"] for _ in range(3)]
        for point, hours_ago in zip(points, (100, 51, 50)):
            redate(backup, point, point - hours_ago * HOUR * 1000, is_witnessed=True)

        equal(backup.run("prune", "--older-than", "1d")["deleted_points"], 1, "the points that are old by any clock")
        backup.said("add --report")
        equal(backup.run("prune", "--older-than", "1d", "--report", "-b", source.bootstrap)["deleted_points"], 1, "by the cluster's")


# ---- logins to a store ----


def issue_token(request: Request) -> bytes:
    """Each service says in its own way when a token ends. Google refuses an assertion that is not from now."""
    now, assertion = int(time.time()), dict(parse_qsl(request.body.decode())).get("assertion")
    if assertion and abs(json.loads(base64.urlsafe_b64decode(assertion.split(".")[1] + "=="))["iat"] - now) > 300:
        return dated(clouds.json_response(400, {"error": "invalid_grant"}))
    ends = {"/app": {"expires_on": str(now + 3600)}, "/impersonate": {"expireTime": s3.time_text(now + 3600)}}
    return dated(clouds.json_response(200, {"access_token": "valid", **ends.get(request.target.partition("?")[0], {"expires_in": 3600})}))


@case(needs=())
def tokens_for_a_store_are_obtained_with_any_clock() -> None:
    def written(name: str, text: str) -> str:
        pathlib.Path(case_folder(), name).write_text(text, encoding="ascii")
        return f"{case_folder()}/{name}"

    with clouds.GoogleMock() as google, clouds.AzureMock() as azure, HttpMock(issue_token) as issuer:
        at_google = {"CLOUDSDK_API_ENDPOINT_OVERRIDES_STORAGE": google.url, "NO_GCE_CHECK": "true"}
        at_azure = {"AZURE_STORAGE_ACCOUNT": clouds.ACCOUNT, "AZURE_STORAGE_SERVICE_ENDPOINT": azure.url, "AZURE_TOKEN_CREDENTIALS": "",
                    "AZURE_POD_IDENTITY_AUTHORITY_HOST": issuer.url}  # fmt: skip
        federated = {"type": "external_account", "token_url": issuer.url, "credential_source": {"file": written("subject", "token")},
                     "service_account_impersonation_url": f"{issuer.url}/impersonate"}  # fmt: skip
        logins = (
            (google, {**at_google, "GOOGLE_APPLICATION_CREDENTIALS": written("key", clouds.service_account_key(case_folder(), issuer.url))}),
            (google, {**at_google, "GOOGLE_APPLICATION_CREDENTIALS": written("federated", json.dumps(federated))}),
            (azure, at_azure),
            (azure, {**at_azure, "IDENTITY_ENDPOINT": f"{issuer.url}/app", "IDENTITY_HEADER": "header"}),
        )
        for (store, env), error in itertools.product(logins, ERRORS):
            with Store({**env, **wrong_clock(error)}) as shell:
                shell.open(store.store_url).expect("ok", "prepare")


# ---- stores that a wrong clock has spoiled already ----


def with_history(story: Callable[[History], None]) -> None:
    with cluster() as source, folder_backup() as backup:
        history = History(source, backup)
        history.step()
        story(history)


@case(needs=())
def points_behind_one_in_the_future_have_their_own_times() -> None:
    def story(history: History, error: int, is_witnessed: bool) -> None:
        backup, point = history.backup, history.step()
        redate(backup, point, point + error * 1000, is_witnessed)
        equal(with_clock(backup, error).run("prune", "--older-than", "5m", "--dry-run")["deleted_points"], is_witnessed, "by the same clock")

        history.step()
        backup.said("in the future")
        history.step()
        history.check_every_moment()
        history.restore_until(history.moments[1])
        backup.said("a backup ran with a wrong clock")

        equal(backup.run("prune", "--older-than", "5m")["deleted_points"], 0, "the young points that are pruned")
        equal(backup.run("prune", "--older-than", history.moments[3])["deleted_points"], 3, "the old ones")
        equal(history.restore_until(now_ms()), [0, 1, 2, 3], "the records of the point that is left")

    for error, is_witnessed in ((8 * HOUR, False), (YEAR, False), (YEAR, True)):
        with_history(lambda history: story(history, error, is_witnessed))  # pylint: disable=cell-var-from-loop


@case(needs=())
def a_point_that_was_only_named_after_the_last_one_has_no_time() -> None:
    def story(history: History) -> None:
        first = history.backup.run("list")[0]["time_ms"]
        redate(history.backup, history.step(), first + 1)
        for _ in range(2):
            equal(history.restore_until(first + 2), [0], "the records just after the first point")
            history.backup.said("a backup ran with a wrong clock")
            history.check_every_moment()
            history.step()

    with_history(story)


@case(needs=())
def a_cluster_whose_clock_was_behind_once_ages_no_point() -> None:
    def story(history: History) -> None:
        second, third = history.step(), history.step()
        redate(history.backup, third, second + 1, True, third - YEAR * 1000)
        history.step()
        equal(history.backup.run("prune", "--older-than", "30d")["deleted_points"], 0, "the points that are pruned")
        history.check_every_moment()

    with_history(story)


@case(needs=())
def points_that_were_always_dated_a_little_ahead_of_the_store_count() -> None:
    def story(history: History) -> None:
        history.step()
        after_second = next_ms()
        history.source.delete("orders")
        history.source.create("other")
        history.backup.create(history.source, "--accept-smaller")

        for point in history.backup.run("list"):
            redate(history.backup, point["time_ms"], point["time_ms"])
        for path in history.backup.files("points/*"):
            os.utime(path, (time.time() - 300, time.time() - 300))
        history.backup.restore(history.source, "--until", after_second, "--topics", "orders", "--inexact")
        equal(history.source.values("orders"), [b"0", b"1"], "the records of the topic that the last point lacks")

    with_history(story)


@case(needs=())
def a_point_that_is_later_than_it_says_is_noticed() -> None:
    def story(history: History) -> None:
        first = history.backup.run("list")[0]["time_ms"]
        redate(history.backup, first, first - 24 * HOUR * 1000)
        second = history.step()
        redate(history.backup, second, second - 8 * HOUR * 1000)
        history.restore_until(second - HOUR * 1000)
        history.backup.said("has later records")

    with_history(story)


@case(needs=())
def a_note_from_the_future_does_not_silence_the_alert() -> None:
    with cluster() as source, folder_backup() as backup:
        backup.create(source)
        source.produce("__ottla_backups", (backup.url.encode(), json.dumps({"time_ms": now_ms() + YEAR * 1000}).encode(), []))
        point = backup.create(source)["time_ms"]
        tombstone, note = source.values("__ottla_backups")[-2:]
        equal((tombstone, json.loads(note)["time_ms"]), (None, point), "the records that end the wrong time")


if __name__ == "__main__":
    main()
