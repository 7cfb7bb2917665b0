"""Finds the kinds of files in a node's directories by walking them, and damages some. It knows no list of files."""

import collections
import contextlib
import os
import pathlib
import re
import shutil

from lib import records
from sweeps.damage.cluster import copy_tree

METADATA = "__cluster_metadata"
OF_FILES = ["flip", "flip", "flip", "zero", "shorten", "empty", "remove", "older"]
OF_FOLDERS = ["empty", "remove", "older"]
# The fields of a batch that its CRC does not cover, by position and size. The low bytes have the values that look plausible.
UNCOVERED = {"base offset": (7, 1), "base offset, high": (0, 7), "length": (8, 4), "epoch": (15, 1), "epoch, high": (12, 3), "magic": (16, 1)}
FIELDS = [*UNCOVERED, "base offset", "epoch", "any", "any", "any"]
# Where a bit flips. At the start of a log and at the end of a file, only one neighbor can contradict it.
SPOTS = ["first", "last", "any"]


def pattern_of(path):
    """The name without its numbers and ids. Files that wait for their deletion are one kind."""
    if path.suffix == ".deleted":
        return "*.deleted"
    return re.sub(r"\d+", "N", re.sub(r"(?<=-)(?=[\w-]*[A-Z])[\w-]{22}$", "ID", path.name))


def topic_of(folder):
    return re.sub(r"-\d+(\..*)?$", "", folder.name)


def survey(node):
    """{place: {kind: paths}}. A place is a topic, or "top" for the log directories themselves and the files in them."""
    places = collections.defaultdict(lambda: collections.defaultdict(list))
    for directory in node.directories:
        places["top"]["top/"].append(directory)
        for entry in sorted(directory.glob("*")):
            if not entry.is_dir():
                places["top"][f"top/{pattern_of(entry)}"].append(entry)
                continue

            topic = topic_of(entry)
            prefix = "metadata" if topic == METADATA else "log"
            places[topic][f"{prefix}/"].append(entry)
            paths = sorted(entry.glob("*"))
            newest = {pattern_of(path): path for path in paths if pattern_of(path).startswith("N")}
            for path in paths:
                age = ":newest" if path in newest.values() else ""
                places[topic][f"{prefix}/{pattern_of(path)}{age}"].append(path)
    return places


# ---- one file ----


def overwrite(path, position, data):
    with open(path, "r+b") as file:
        file.seek(position)
        file.write(data)


def batch_positions(data):
    positions, position = [], 0
    for fields, raw in records.headers_of(data):
        if fields["magic"] != 2 or fields["length"] <= 0:
            break
        positions.append(position)
        position += len(raw)
    return positions


def first_batch(data, positions, log_start):
    """The position of the batch that holds the log start. Deleted batches may come before it."""
    headers = (fields for fields, _ in records.headers_of(data))
    live = (at for at, fields in zip(positions, headers) if fields["baseOffset"] + fields["lastOffsetDelta"] >= log_start)
    return next(live, positions[0])


def flip_bit(path, data, dice, place, random, log_start):
    spot = dice.pick("spot", SPOTS, place)
    position = random.choice({"first": range(len(data))[:24], "last": range(len(data))[-24:], "any": range(len(data))}[spot])
    batches = batch_positions(data) if path.suffix in (".log", ".checkpoint") else []
    field = dice.pick("field", FIELDS, place) if batches else "any"
    if field != "any":
        first, size = UNCOVERED[field]
        batch = {"first": first_batch(data, batches, log_start), "last": batches[-1], "any": random.choice(batches)}[spot]
        position = batch + first + random.randrange(size)

    bit = random.choice([0, 1, 2, random.randrange(8)])  # a low bit turns a digit into another digit
    overwrite(path, position, bytes([data[position] ^ 1 << bit]))
    return f"bit {bit} of byte {position} of {len(data)} flips" + ("" if field == "any" else f" ({field})")


def offsets_with_other_epoch(before, after):
    """The offsets of the batches whose leader epoch differs between two versions of a segment, each with its new epoch."""
    epoch, offsets = slice(12, 16), []
    for position, (fields, raw) in zip(batch_positions(before), records.headers_of(before)):
        if raw[epoch] != after[position:][epoch]:
            flipped = int.from_bytes(after[position:][epoch], "big", signed=True)
            offsets += [(fields["baseOffset"] + delta, flipped) for delta in range(fields["lastOffsetDelta"] + 1)]
    return offsets


def recovery_point(folder):
    """What the checkpoint file says of the log in this folder. 0 if it says nothing. The node may know a higher one."""
    checkpoint = folder.parent / "recovery-point-offset-checkpoint"
    text = checkpoint.read_text(errors="replace") if checkpoint.exists() else ""
    found = re.search(rf"^{re.escape(topic_of(folder))} 0 (\d+)$", text, re.MULTILINE)
    return int(found[1]) if found else 0


def zero_block(path, data, random):
    size = random.choice([16, 512, 4096])
    position = random.randrange(len(data)) // size * size
    overwrite(path, position, bytes(min(size, path.stat().st_size - position)))
    return f"{size} bytes from {position} of {len(data)} are zeroed"


def shorten(path, data, random):
    """Also to where nothing looks torn: the end of a batch, of a line, or of an index entry."""
    ends = batch_positions(data) or [line.end() for line in re.finditer(b"\n", data[:-1])] or range(0, len(data), 24)
    size = random.choice([random.randrange(len(data)), random.choice(ends), ends[-1]])
    os.truncate(path, size)
    return f"is shortened from {len(data)} to {size} bytes"


def harm_file(path, harm, older, dice, place, log_start):
    """Returns what it did, or None if that harm would change nothing."""
    random, whole = dice.stream(f"harm {place}"), path.read_bytes()
    data = whole.rstrip(b"\0")  # room that was allocated ahead is of no interest
    if harm == "remove":
        path.unlink()
        return "is removed"
    if harm == "older" and older.is_file() and older.read_bytes() != whole:
        path.write_bytes(older.read_bytes())
        return "is an older version"
    if harm == "older" or not data:
        return None

    if harm == "flip":
        return flip_bit(path, data, dice, place, random, log_start)
    if harm == "zero":
        return zero_block(path, data, random)
    if harm == "shorten":
        return shorten(path, data, random)
    os.truncate(path, 0)
    return "is emptied"


def harm_folder(path, harm, older):
    if harm == "older" and not older.is_dir():
        return None

    # At once, because a running node may be making files in it.
    gone, restored = path.parents[1] / "removed", path.parents[1] / "restored"
    if harm == "older":
        copy_tree(older, restored)
    if harm == "empty":
        gone.mkdir()
        for entry in list(path.iterdir()):
            with contextlib.suppress(FileNotFoundError):
                entry.rename(gone / entry.name)
    else:
        path.rename(gone)
    if harm == "older":
        shutil.rmtree(path, ignore_errors=True)  # the node may have made it again
        restored.rename(path)

    shutil.rmtree(gone)
    return {"empty": "is emptied", "remove": "is removed", "older": "is an older version"}[harm]


def hide_write(path, before, read_back):
    """Makes a write look like rot: the file keeps its time, and the page cache has the bad bytes only if somebody reads them."""
    os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    with open(path, "rb") as file:
        os.fdatasync(file.fileno())
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        if read_back:
            file.read()


# ---- one node ----


class Harm:
    """Damages the files of one node. older: earlier copies of its `disks`. logs: what clients were told, by topic.
    places and kinds: of what was damaged. flipped_epochs: the log, folder, offset and new epoch of each record whose epoch has flipped."""

    def __init__(self, trial, node, older, logs):
        self.trial, self.dice, self.node, self.older, self.logs = trial, trial.dice, node, older, logs
        self.places, self.kinds, self.flipped_epochs = set(), set(), []

    def strike(self, name="first"):
        """One file; or one kind of file in each partition; or another kind in each. Each partition has two intact replicas still,
        and one case tries what would otherwise take ten."""
        places = survey(self.node)
        breadth = self.dice.pick("breadth", ["one", "kind", "kind", "each", "each"])
        if breadth == "each":
            # Damage at the top can make the whole node suspect, which would hide what the other damage does.
            spared = {"top"} if self.dice.chance("metadata-too", 5) else {"top", METADATA}
            for place in sorted(places.keys() - spared):
                self.strike_place(name, place, places[place], self.dice.pick("kind", sorted(places[place]), f"{name} {place}"))
            return

        kind = self.dice.pick("kind", sorted({kind for kinds in places.values() for kind in kinds}), None if name == "first" else name)
        having = sorted(place for place in places if kind in places[place])
        for place in [self.dice.pick("place", having)] if breadth == "one" else having:
            self.strike_place(name, place, places[place], kind)

    def strike_place(self, name, place, kinds, kind):
        """If a harm changes nothing, as with an empty file, it draws again."""
        if place not in self.dice.fixed.get("place", place).split(","):
            return

        for attempt in range(6):
            draw = f"{name} {place} {attempt}"
            harm = self.dice.pick("harm", OF_FOLDERS if kind.endswith("/") else OF_FILES, draw)
            hits_log_start = harm == "flip" and kind.endswith("N.log") and self.dice.pick("spot", SPOTS, draw) == "first"
            paths = {str(path.relative_to(self.node.disks)): path for path in kinds[kind][: 1 if hits_log_start else None]}
            relative = self.dice.pick("file", sorted(paths), draw)
            with contextlib.suppress(FileNotFoundError):  # a running node has deleted it
                if text := self.apply(paths[relative], harm, pathlib.Path(self.dice.stream(draw).choice(self.older), relative), draw):
                    self.trial.step(f"{self.node}: {relative} {text}")
                    self.places.add(place)
                    self.kinds.add(kind)
                    return

    def apply(self, path, harm, older, draw):
        if path.is_dir():
            return harm_folder(path, harm, older)

        before, data = path.stat(), path.read_bytes()
        log = self.logs.get(topic_of(path.parent))
        text = harm_file(path, harm, older, self.dice, draw, log.start if log else 0)
        if text and log and harm == "flip" and path.suffix == ".log":
            self.flipped_epochs += [(log, path.parent, *flip) for flip in offsets_with_other_epoch(data, path.read_bytes())]
        if text and harm in ("flip", "zero"):
            hide_write(path, before, read_back=self.dice.stream(f"read {draw}").random() < 0.5)
        return text
