"""What `ottla backup` deletes from a store, how it notices points that have much less than earlier ones, and the stores of the last release."""

import hashlib
import shutil

from lib import s3
from lib.backups import SECURED, Backup, cluster, folder_backup
from lib.case import case, check, equal, main
from lib.grants import previous_release
from lib.http_mock import response

TOPICS = ("orders", "payments", "users")


def fill(source, topics=TOPICS):
    for topic in topics:
        source.create(topic)
        source.produce(topic, *[topic.encode()] * 10)


def restores_all(backup, target, *words, topics=TOPICS, prefix="new."):
    backup.restore(target, "--prefix", prefix, *words)
    for topic in topics:
        equal(target.values(prefix + topic)[:10], [topic.encode()] * 10, f"the records of {topic}")


def files_of(backup):
    return {path for path in backup.folder.rglob("*") if path.is_file()}


# ---- what prune deletes ----


@case(seconds=300, needs=())
def prune_leaves_copies_links_and_other_stores():
    with cluster() as source, folder_backup() as backup:
        fill(source)
        backup.create(source)
        own = files_of(backup)
        (orders,) = backup.folder.glob("orders-*")

        for name in ("saved", "a", f"old-{orders.name}", f"{orders.name}.bak"):
            shutil.copytree(orders, backup.folder / name)
        for name in ("0.bak", "7"):
            shutil.copytree(orders / "0", orders / name)
        (orders / "0" / "notes.txt").write_text("mine")
        Backup(f"{backup.url}/inner").create(source)
        others = files_of(backup) - own
        for name in ("link", f"z-{orders.name}"):
            (backup.folder / name).symlink_to(orders)

        equal(backup.run("prune", "--keep", 1)["deleted_objects"], 0, "the deleted objects")
        backup.said("no restore point or run of this backup accounts for")
        restores_all(backup, source)

        # The copies outlive what they were made of.
        source.delete("orders")
        backup.create(source)
        equal([backup.run("prune", "--keep", 1)["deleted_objects"] for _ in range(2)], [1, 0], "the deleted objects")
        equal(others - files_of(backup), set(), "the files of others that are gone")
        check(backup.run("verify")["ok"], "the backup")


@case(seconds=300, needs=())
def prune_spares_a_point_of_a_later_version_but_not_a_damaged_one():
    with cluster() as source, folder_backup() as backup:
        fill(source)
        for _ in range(2):
            backup.create(source)

        point = backup.files("points/*")[0]
        later = point.read_text().replace('"format":1', '"format":3')
        point.write_text(later[:11] + hashlib.sha256(later[75:].encode()).hexdigest() + later[75:])
        backup.fails("a later version of ottla; nothing is pruned", "prune", "--keep", 1)

        point.write_text(later)
        equal(backup.run("prune", "--keep", 1)["deleted_points"], 1, "the deleted points")
        backup.said("its SHA-256 is wrong")


@case(seconds=300, needs=())
def prune_finishes_what_failed_runs_and_prunes_have_left():
    """No point has the topics of these objects."""

    def logs():
        return sorted(name.split("/")[1].split("-")[0] for name in mock.objects if name.endswith(".log"))

    def refuse(part):
        return lambda work: response(403) if part in mock.calls[-1].name else work()

    with cluster() as source, s3.S3Mock() as mock:
        backup = Backup(f"s3://{s3.BUCKET}/backups", mock.env)
        fill(source)
        backup.create(source)

        fill(source, ["brief"])
        mock.faults = [refuse("points/")] * 9
        backup.fails("403", "create", "-b", source.bootstrap)
        mock.faults = []
        for topic in ("brief", "users"):
            source.delete(topic)
        backup.create(source)

        mock.faults_of["delete"] = [lambda work: work()] * 2 + [lambda work: response(403)] * 2  # after the marker and the point
        backup.fails("403", "prune", "--keep", 1)
        mock.faults_of["delete"] = []
        equal((len(backup.run("list")), logs()), (1, ["brief", *TOPICS]), "what the failed prune has left")

        backup.run("prune", "--keep", 1)
        equal((logs(), backup.warnings), (["orders", "payments"], ""), "what stays")
        equal([name for name in mock.objects if "/runs/" in name], [], "the records of runs")


@case(seconds=300, needs=())
def prune_aborts_only_its_own_uploads():
    with cluster() as source, s3.S3Mock() as mock:
        backup = Backup(f"s3://{s3.BUCKET}/backups", mock.env)
        fill(source, ["orders"])
        backup.create(source)

        (own,) = (name for name in mock.objects if name.endswith(".log"))
        tiered = own[: -len(".log") - 22] + "A" * 21 + "Q.log"
        others = ["backups/database.dump", own.replace("backups/", "backups/inner/"), tiered]
        mock.uploads.update({str(number): s3.Upload(name, 0, {}) for number, name in enumerate([own, *others])})
        backup.run("prune", "--keep", 1)
        equal([upload.name for upload in mock.uploads.values()], others, "the uploads that go on")


class BadListing(s3.S3Mock):
    """Lists one entry on each page, in the order that `arrange` gives to the sorted names."""

    arrange = None

    def do_list(self, call):
        if not self.arrange or "delimiter" in call.query:
            return super().do_list(call)

        names = self.arrange(sorted(name for name in self.objects if name.startswith(call.query.get("prefix", ""))))
        at = int(call.query.get("continuation-token", 0))
        entries = [s3.element("Contents", Key=name, LastModified=s3.time_text(0), Size=len(self.objects[name])) for name in names[at : at + 1]]
        more = {"IsTruncated": "true", "NextContinuationToken": str(at + 1)} if at + 1 < len(names) else {}
        return response(200, s3.element("ListBucketResult", *entries, **more).encode())


@case(seconds=300, needs=())
def prune_refuses_a_store_that_lists_names_twice_or_out_of_order():
    with cluster() as source, BadListing() as mock:
        backup = Backup(f"s3://{s3.BUCKET}/backups", mock.env)
        fill(source, ["orders"])
        backup.create(source)
        source.produce("orders", b"later")
        backup.create(source)
        stored = set(mock.objects)

        for arrange, saying in (
            (lambda names: sorted(names + [name for name in names if name.endswith(".log")]), ".log twice"),
            (lambda names: sorted(names + [name for name in names if "/points/" in name]), ".json out of order"),
            (lambda names: names[::-1], ".json out of order"),
        ):
            mock.arrange = arrange
            backup.fails(saying, "prune", "--keep", 1)
            equal(set(mock.objects), stored, "the objects after a prune that was refused")

        mock.arrange = list
        backup.run("prune", "--keep", 1)
        check(set(mock.objects) < stored, "nothing was pruned after a correct listing")


# ---- points and stores that have much less ----


@case(seconds=300, needs=())
def a_disk_that_is_not_mounted_gets_no_new_store():
    with cluster() as source, folder_backup() as backup, folder_backup() as second:
        fill(source)
        backup.create(source)
        disk = backup.folder.rename(backup.folder.with_name("disk"))

        backup.fails("its disk is mounted", "create", "-b", source.bootstrap)
        check(not backup.folder.exists(), "the folder was made")
        backup.folder.mkdir()
        Backup(f"{backup.folder}/").fails("--new-store", "create", "-b", source.bootstrap)
        equal(list(backup.folder.iterdir()), [], "the files beneath the mount point")

        second.create(source)
        equal(second.warnings, "", "the warnings of a first backup into another store")
        backup.create(source, "--new-store")

        shutil.rmtree(backup.folder)
        disk.rename(backup.folder)
        backup.create(source)
        backup.said("check that the right disk is mounted")


@case(seconds=300, needs=())
def a_run_for_some_topics_costs_the_others_no_backup():
    with cluster() as source, cluster() as target, folder_backup() as backup:
        fill(source)
        backup.create(source)
        whole = backup.create(source)["point"]
        backup.create(source, "--topics", "orders|users")
        backup.said("leaves out topic 'payments'")
        last = backup.create(source, "--topics", "orders|users")["point"]
        equal([point["lacking_topics"] for point in backup.run("list")], [0, 0, 1, 1], "the list")

        pruned = backup.run("prune", "--keep", 1)
        equal((pruned["deleted_points"], pruned["kept_points"], pruned["kept_last_backups"]), (2, 2, 1), "the points")
        backup.said("the last backup of topic 'payments'")

        backup.fails(f"--point {whole}", "restore", "-b", target.bootstrap)
        backup.fails(f"--point {whole}", "restore", "-b", target.bootstrap, "--topics", "payments")
        restores_all(backup, target, "--point", whole)
        restores_all(backup, target, "--topics", "orders", topics=["orders"], prefix="chosen.")
        equal(backup.restore(target, "--point", last)["topics"], 2, "the topics of the last point")

        # Space is freed on request, or when a run has found the topic deleted.
        equal(backup.run("prune", "--keep", 1, "--accept-smaller", "--dry-run")["deleted_objects"], 1, "the objects")
        source.delete("payments")
        backup.create(source)
        backup.run("prune", "--keep", 1)
        equal((len(backup.run("list")), len(backup.files()), backup.warnings), (1, 2, ""), "what stays")


@case(seconds=300, needs=())
def a_run_without_groups_costs_them_no_backup():
    with cluster() as source, folder_backup() as backup:
        fill(source)
        source.commit("billing", "orders", 1)
        whole = backup.create(source)["point"]
        backup.create(source, "--without", "groups")

        equal(backup.run("prune", "--keep", 1)["deleted_points"], 0, "the deleted points")
        backup.said("the last backup of the groups")
        restores_all(backup, source)
        backup.said(f"the last one with them is {whole}")


@case(seconds=300, needs=())
def a_rebuilt_cluster_does_not_replace_its_backup():
    """Both clusters have the same id."""
    with cluster() as source, cluster() as rebuilt, cluster() as restored, folder_backup() as backup:
        fill(source)
        backup.create(source)

        backup.fails("has lost 3 topics ('orders', 'payments', 'users')", "create", "-b", rebuilt.bootstrap)
        for topic in TOPICS:  # as its applications would
            rebuilt.create(topic)
            rebuilt.produce(topic, b"new")
        backup.fails("--accept-smaller", "create", "-b", rebuilt.bootstrap)

        backup.run("prune", "--keep", 1)
        restores_all(backup, restored, prefix="")
        before = backup.create(restored)["point"]

        backup.create(rebuilt, "--accept-smaller")
        equal([point["much_smaller"] for point in backup.run("list")], [False, False, True], "the list")
        backup.restore(rebuilt, "--prefix", "new.")
        backup.said(f"much less than the one before it, which `--point {before}` restores")
        equal(backup.run("prune", "--keep", 1)["deleted_points"], 2, "the deleted points")


@case(seconds=300, needs=())
def retention_and_one_deleted_topic_are_ordinary():
    with cluster() as source, folder_backup() as backup:
        fill(source, ["orders", "users"])
        source.produce("users", bytes(100000))
        backup.create(source)

        source.delete("users")
        backup.create(source)
        source.delete("orders")
        source.create("orders")
        source.produce("orders", b"one")
        backup.create(source)
        source.delete_records("orders", 1)
        backup.create(source)

        backup.run("prune", "--keep", 1)
        equal((len(backup.run("list")), backup.files()), (1, []), "what stays")


# ---- the last release ----


@case(seconds=1800, needs=())
def both_releases_work_on_one_store():
    with cluster(**SECURED) as source, folder_backup() as backup:
        fill(source)
        source.create("table", cleanup_policy="compact")
        source.produce("table", (b"key", b"old", []))
        source.commit("billing", "orders", 3)
        source.ottla("acl", "add", "alice", "read", "topic", "orders")
        with previous_release():
            first = backup.create(source)
            source.transact("aborted", "payments", b"no", False)
            old = backup.create(source)

        def check_restore(prefix):
            backup.restore(source, "--prefix", prefix, "--topics", "|".join((*TOPICS, "table")))
            for topic in (*TOPICS, "table"):
                equal(source.log(prefix + topic), source.log(topic), f"the log of {prefix}{topic}")
            equal(source.commits("billing")[f"{prefix}orders"], (3, ""), "the commit")
            for topic in (*TOPICS, "table"):
                source.delete(prefix + topic)

        equal(backup.run("verify")["points"], 2, "the points")
        check_restore("a.")
        source.produce("table", (b"key", b"new", []))
        new = backup.create(source)
        equal((new["new_objects"], new["new_bytes"]), (1, new["bytes"] - old["bytes"]), "what is saved on top")
        check_restore("b.")

        with previous_release():
            equal(backup.run("verify")["points"], 3, "the points that the last release reads")
            check_restore("c.")
            equal(backup.create(source)["new_objects"], 0, "what the last release saves on top")

        equal(backup.restore(source, "--point", first["point"], "--prefix", "d.", "--dry-run")["bytes"], first["bytes"], "the first point")
        pruned = backup.run("prune", "--keep", 1)
        equal((pruned["deleted_points"], pruned["deleted_objects"], backup.warnings), (3, 0, ""), "what is pruned")
        check_restore("e.")


@case(seconds=1800, needs=())
def smaller_points_of_the_last_release_are_noticed():
    with cluster() as source, cluster() as rebuilt, folder_backup() as emptied, folder_backup() as narrowed:
        fill(source)
        with previous_release():
            whole = emptied.create(source)["point"]
            for _ in range(2):
                emptied.create(rebuilt)
            narrowed.create(source)
            narrowed.create(source, "--topics", "orders|users")

        equal([point["much_smaller"] for point in emptied.run("list")], [False, True, True], "the list")
        emptied.fails("has lost 3 topics", "create", "-b", rebuilt.bootstrap)
        equal(emptied.run("prune", "--keep", 1)["deleted_objects"], 0, "the deleted objects")
        emptied.fails(f"--point {whole}", "restore", "-b", rebuilt.bootstrap)
        restores_all(emptied, rebuilt, "--point", whole)

        # That release does not say whether the topic was deleted.
        equal(narrowed.run("prune", "--keep", 1)["deleted_objects"], 0, "the deleted objects")
        narrowed.restore(rebuilt, "--dry-run")
        narrowed.said("lacks topic 'payments'")
        narrowed.create(source)
        equal(narrowed.run("prune", "--keep", 1)["deleted_points"], 2, "the deleted points")


if __name__ == "__main__":
    main()
