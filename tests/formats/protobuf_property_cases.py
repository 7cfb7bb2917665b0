#!/usr/bin/env python3
"""Random Protobuf schemas and data, judged by protoc and the official library. SEEDS=n tries more of them."""

import collections
import json
import os
import random
import struct
import sys

sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
from formats.driver import Driver, Refused
from formats.protobuf_random import WELL_KNOWN, changed, fill, random_file
from formats.protoc import Official, in_base64
from lib.case import Failure, case, check, equal, main

SEEDS = int(os.environ.get("SEEDS", 40))


def for_each_seed(story):
    """Calls story(driver, rng, counts), and returns the counts."""
    counts = collections.Counter()
    with Driver() as driver:
        for seed in range(SEEDS):
            try:
                story(driver, random.Random(seed), counts)
            except (Failure, Refused) as e:
                raise Failure(f"seed {seed}: {e}") from e
    print(dict(counts))
    return counts


def as_json(message, official, **options):
    from google.protobuf import json_format

    return json_format.MessageToDict(message, descriptor_pool=official.pool, **options)


def same_json(a, b):
    """The libraries print a float with different numbers of digits."""
    if isinstance(a, dict) and isinstance(b, dict):
        return a.keys() == b.keys() and all(same_json(a[key], b[key]) for key in a)
    if isinstance(a, list) and isinstance(b, list):
        return len(a) == len(b) and all(map(same_json, a, b))
    if all(type(x) in (int, float) for x in (a, b)) and float in (type(a), type(b)) and float(a) != float(b):
        return max(abs(a), abs(b)) < 3.5e38 and struct.pack("f", a) == struct.pack("f", b)
    return a == b and isinstance(a, bool) == isinstance(b, bool)


@case(needs=("python",), seconds=180)
def text_and_descriptor_are_one_schema():
    def story(driver, rng, _):
        text = random_file(rng).text()
        official = Official(text)
        ours, theirs = driver.parse("PROTOBUF", text), driver.parse("PROTOBUF", in_base64(official.descriptor))
        wanted = official.comparable(in_base64(official.descriptor))
        for schema in (ours, theirs):
            equal(official.comparable(schema.print("serialized")), wanted, "the descriptor")
            equal(schema.print("meaning"), ours.print("meaning"), "the meaning")
            stored = driver.parse("PROTOBUF", schema.print())
            for form in ("canonical", "meaning", "normalized"):
                equal(stored.print(form), schema.print(form), f"the stored text's {form} form")
        compiled = driver.parse("PROTOBUF", in_base64(Official(ours.print("normalized")).descriptor))
        equal(compiled.print("normalized"), ours.print("normalized"), "the normalized text, through protoc")

    for_each_seed(story)


@case(needs=("python",), seconds=180)
def json_is_that_of_the_official_library():
    def story(driver, rng, _):
        file = random_file(rng, WELL_KNOWN)
        official, schema = Official(file.text()), driver.parse("PROTOBUF", file.text())
        kind = official.type(file.first())
        for _ in range(8):
            message = fill(rng, kind(), official)
            data, wanted = message.SerializeToString(), as_json(message, official, always_print_fields_with_no_presence=True)
            got = schema.decode(data)
            check(same_json(json.loads(got), wanted), f"decoded {got}, wanted {wanted}, with {file.text()}")
            for text in (got, schema.decode(data, plain=True), json.dumps(as_json(message, official, use_integers_for_enums=True))):
                encoded = schema.encode(text)
                equal(as_json(kind.FromString(encoded), official), as_json(message, official), f"encoded {text}")
                equal(len(encoded), len(data), f"the length of {text}")

    for_each_seed(story)


@case(needs=("python",), seconds=180)
def joined_and_damaged_records_are_judged_alike():
    from google.protobuf.message import DecodeError

    def story(driver, rng, counts):
        file = random_file(rng)
        official, schema = Official(file.text()), driver.parse("PROTOBUF", file.text())
        kind = official.type(file.first())
        for attempt in range(30):
            # otherwise each process has its own order of a map's entries, and the seed would not say which byte is damaged
            data = bytearray(b"".join(fill(rng, kind(), official).SerializeToString(deterministic=True) for _ in range(rng.randrange(1, 4))))
            if data and attempt >= 5:
                at = rng.randrange(len(data))
                data[at : at + rng.choice([0, 1, 1, len(data)])] = rng.randbytes(rng.randrange(2))
            try:
                message = kind.FromString(bytes(data))
            except DecodeError:
                message = None
            try:
                got = schema.decode(data)
            except Refused as e:
                counts["refused"] += 1
                stricter = attempt >= 5 and ("another type" in e.why or "required" in e.why)
                check(message is None or stricter, f"{data.hex()} was refused: {e}\n{file.text()}")
                continue
            counts["accepted"] += 1
            check(message is not None and message.IsInitialized(), f"{data.hex()} was accepted\n{file.text()}")
            if attempt < 5:
                wanted = as_json(message, official, always_print_fields_with_no_presence=True)
                check(same_json(json.loads(got), wanted), f"decoded {got}, wanted {wanted}")

    counts = for_each_seed(story)
    check(min(counts["accepted"], counts["refused"]) > 5 * SEEDS, f"too one-sided: {counts}")


def values_of(message, f):
    """As a list, in which strings and bytes are alike."""
    value = getattr(message, f.name)
    if f.message_type and f.message_type.GetOptions().map_entry:
        values = [x for key in sorted(value) for x in (key, value[key])]
    else:
        values = list(value) if f.is_repeated else [value]
    return [v.encode() if isinstance(v, str) else "nan" if v != v else v for v in values]  # noqa: PLR0124


def check_kept(written, read):
    """Each value arrives if the reader has a field for it. Protobuf lets a closed enum drop a constant that it lacks, and
    a single field drop the values of a repeated one; a bool makes 1 of other numbers."""
    for w, _ in written.ListFields():
        r = read.DESCRIPTOR.fields_by_number.get(w.number)
        if not r or (w.is_repeated and not r.is_repeated):
            continue
        item = r.message_type.fields[1] if r.message_type and r.message_type.GetOptions().map_entry else r
        sent, got = values_of(written, w), values_of(read, r)
        if (item.enum_type and item.enum_type.is_closed) or any(isinstance(v, int) and v not in (0, 1) for v in sent):
            continue
        equal(len(got), len(sent), f"the number of values of {r.full_name}")
        check(not r.has_presence or read.HasField(r.name), f"{r.full_name} is lost")
        for a, b in zip(sent, got):
            if hasattr(a, "DESCRIPTOR"):
                check_kept(a, b)
            else:
                equal(b, a, r.full_name)


@case(needs=("python",), seconds=180)
def what_is_called_compatible_can_be_read():
    def story(driver, rng, counts):
        old = random_file(rng)
        sides = [(driver.parse("PROTOBUF", f.text()), Official(f.text()), f) for f in (old, *(changed(rng, old) for _ in range(4)))]
        for new in sides[1:]:
            for (reader, reads, reading), (writer, writes, writing) in ((sides[0], new), (new, sides[0])):
                conflicts = reader.conflicts(writer)
                counts[conflicts[0].rule if conflicts else "compatible"] += 1
                for _ in range(0 if conflicts else 5):
                    written = fill(rng, writes.type(old.first())(), writes, tame=True)
                    read = reads.type(old.first()).FromString(written.SerializeToString())
                    try:
                        check(read.IsInitialized(), "a required field is missing")
                        check_kept(written, read)
                    except Failure as e:
                        raise Failure(f"{e}\nwriter: {writing.text()}\nreader: {reading.text()}") from e

    counts = for_each_seed(story)
    check(counts["compatible"] > 3 * SEEDS and len(counts) > 7, f"too one-sided: {counts}")


main()
