"""Where backups and tiered segments are kept, and what else may be there."""

import contextlib
import shutil
import time

from lib import clouds, s3

PREFIX = "kafka"
CLOUDS = {"s3": ("s3", s3.S3Mock), "azure": ("azure", clouds.AzureMock), "google": ("gs", clouds.GoogleMock)}  # its scheme and its mock
KINDS = ["folder"] * 3 + list(CLOUDS)


class FolderStore:
    """A folder on a disk of its own."""

    def __init__(self, mount_point):
        self.mount_point = mount_point
        self.folder = self.mount_point / PREFIX
        self.url = f"file://{self.folder}"
        self.mount_point.mkdir()

    def names(self):
        return {str(path.relative_to(self.folder)) for path in self.folder.rglob("*") if path.is_file()}

    def read(self, name):
        """None: it has been deleted."""
        with contextlib.suppress(FileNotFoundError):
            return (self.folder / name).read_bytes()
        return None

    def copy(self, name, new_name):
        (self.folder / new_name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(self.folder / name, self.folder / new_name)

    def begin_foreign_upload(self):
        return lambda: True

    def unmount(self):
        self.mount_point.rename(self.mount_point.with_name("disk"))
        self.mount_point.mkdir()

    def mount(self):
        shutil.rmtree(self.mount_point)
        self.mount_point.with_name("disk").rename(self.mount_point)


class BucketStore:
    """A prefix in the bucket of a cloud's mock, which other stores may share."""

    def __init__(self, scheme, mock, place):
        self.mock, self.prefix, self.away = mock, f"{place}/{PREFIX}/", None
        self.url = f"{scheme}://{s3.BUCKET}/{place}/{PREFIX}"

    def names(self):
        with self.mock.lock:
            return {name.removeprefix(self.prefix) for name in self.mock.objects if name.startswith(self.prefix)}

    def read(self, name):
        return self.mock.objects.get(self.prefix + name)

    def copy(self, name, new_name):
        with self.mock.lock:
            self.mock.objects[self.prefix + new_name] = self.mock.objects[self.prefix + name]

    def begin_foreign_upload(self):
        """Another program began it two days ago. Returns a test of whether it is still there. Only S3 lets a client abort it."""
        if not isinstance(self.mock, s3.S3Mock):
            return lambda: True
        self.mock.uploads["foreign"] = s3.Upload(f"{self.prefix}exports/large.tar", time.time() - 2 * 24 * 3600, {})
        return lambda: "foreign" in self.mock.uploads

    def unmount(self):
        """The endpoint leads to another server, whose bucket of that name has nothing under the prefix."""
        self.away = self.take_objects()

    def mount(self):
        self.take_objects()
        with self.mock.lock:
            self.mock.objects.update(self.away)

    def take_objects(self):
        with self.mock.lock:
            return {name: self.mock.objects.pop(name) for name in list(self.mock.objects) if name.startswith(self.prefix)}


def copy_a_folder(store, random):
    """As `cp -r` of one topic's folder does. Returns the names of the copies."""
    names = store.names()
    folders = sorted({name.partition("/")[0] for name in names if name.endswith(".log")})
    if not folders:
        return set()

    folder = random.choice(folders)
    new_folder = random.choice(["a-copy", "saved", f"{folder}.old", f"old/{folder}"])
    copies = {name: new_folder + name.removeprefix(folder) for name in names if name.startswith(f"{folder}/")}
    for name, new_name in copies.items():
        store.copy(name, new_name)
    return set(copies.values())
