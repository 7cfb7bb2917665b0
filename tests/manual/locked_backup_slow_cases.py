"""The guide to backups, against MinIO with Object Lock."""

import json
import os
from typing import Any

from lib import conda, s3, store_servers
from lib.case import case, check, equal, main
from reader import Reader

from examples_slow_cases import start_two_clusters

CLIENT = "2025.08.13.08.35.41"
URL, FOLDER = "s3://backups/kafka", "minio/backups/kafka/"


def ask_mc(reader: Reader, words: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in reader.shell(f"mc --json {words}").splitlines()]


def locks(reader: Reader) -> dict[str, str]:
    """When the lock of each current object ends."""
    found = ask_mc(reader, f"stat --recursive {FOLDER}")
    equal({entry["metadata"].get("X-Amz-Object-Lock-Mode") for entry in found}, {"COMPLIANCE"}, "the locks")
    return {entry["name"]: entry["metadata"]["X-Amz-Object-Lock-Retain-Until-Date"] for entry in found}


def versions(reader: Reader) -> set[str]:
    return {entry["versionId"] for entry in ask_mc(reader, f"ls --recursive --versions {FOLDER}") if not entry.get("isDeleteMarker")}


def check_prune(reader: Reader) -> None:
    """It hides what no point needs, and says so."""
    before, stored = locks(reader), versions(reader)
    reader.shell(f"ottla backup prune {URL} --keep 1", "expires noncurrent versions")
    reader.shell(f"ottla backup prune {URL} --keep 1")
    hidden = sorted(set(before) - set(locks(reader)))
    check(len(hidden) == 2 and "gone-" in hidden[0] and "points/" in hidden[1], f"the pruned objects: {hidden}")
    check(stored <= versions(reader), "a locked version is gone")


def check_renewal(reader: Reader) -> None:
    before = locks(reader)
    reader.shell("sleep 1")  # mc gives the end of a lock in whole seconds
    reader.types("retention set --recursive")
    equal([name for name, end in locks(reader).items() if end <= before[name]], [], "the objects whose lock was not renewed")


def check_rescue(reader: Reader) -> None:
    """Somebody with the keys tries to remove all versions, then overwrites each object, and then deletes it."""
    reader.placeholders["--rewind 1h"] = "--rewind " + reader.shell("sleep 1; date -u +%FT%TZ; sleep 1").strip()
    reader.shell(f"! mc rm --recursive --force --versions {FOLDER}", "WORM protected")

    for entry in ask_mc(reader, f"ls --recursive {FOLDER}"):
        reader.shell(f"echo overwritten | mc pipe {FOLDER}{entry['key']}")
    reader.shell(f"! ottla backup verify {URL}", "damaged")
    reader.shell(f"mc rm --recursive --force {FOLDER}")
    reader.shell(f"! ottla backup verify {URL}", "no restore point")

    reader.types("--rewind", "Restored")
    equal(sorted(reader.shell("ottla consume orders -e -b h2:9092").split()), ["copied", "later"], "the rescued records")


@case(seconds=900, needs=())
def minio() -> None:
    # The reader's network has no registry.
    conda.programs_of("minio-server", store_servers.MINIO)
    programs = conda.programs_of("minio-client", CLIENT)

    with Reader("guides/copies/backup.md") as reader, store_servers.minio() as server:
        start_two_clusters(reader)
        reader.variables |= server.env | {"PATH": f"{programs}{os.pathsep}{reader.variables['PATH']}"}
        reader.shell(f"mc alias set minio {server.endpoint} {s3.KEY_ID} {s3.SECRET} --api S3v4")
        reader.types("mc mb")

        reader.shell("ottla topic create gone -p 1 -b h1:9092; echo old | ottla produce gone -b h1:9092")
        reader.types("backup create")
        reader.shell("ottla topic delete gone --force -b h1:9092; echo later | ottla produce orders -b h1:9092")
        reader.types("backup create")
        reader.types("backup prune")
        check_prune(reader)

        reader.shell(f"ottla backup restore --from {URL} --topics orders --rename orders=again --without groups -b h1:9092")
        reader.shell("ottla consume again -e -b h1:9092", "later")

        check_renewal(reader)
        check_rescue(reader)


if __name__ == "__main__":
    main()
