"""Continuous queries that copy records, and those that gather them in windows."""

import dataclasses
import json
import time

from sweeps.copies.sites import TIMEOUT, Stuck, happens, wait_for
from sweeps.values import drawing
from sweeps.values.judge import parse, projected
from sweeps.values.world import HOUR_MS, Failed, must, now_ms, objects_of, quoted

OUTAGE_SECONDS = 9  # longer than a window and the default grace
PROMPT_MS = 2500  # half of the default grace
SEGMENT_BYTES = 1 << 20


def wait_for_query(connection, is_done):
    """Returns the query's row of ottla.queries."""
    row = {}

    def has_ended():
        time.sleep(0.2)
        row.update(*objects_of(must(connection, "select * from ottla.queries")))
        if row.get("state") == "failed":
            raise Failed(row["text"], row["error"])
        return row and is_done(row)

    if not happens(has_ended, 3 * TIMEOUT):
        raise Stuck(f"the query: {row}")
    return row


def wait_for_records(connection, count):
    """Returns all that the query says about itself."""
    return str(wait_for_query(connection, lambda row: (row["records_in"] or 0) >= count))


def object_in(record):
    """An odd record may be copied as it is."""
    try:
        return parse(record.value or "{}")
    except ValueError:
        return {}


def is_json(data):
    """NaN and a byte order mark count, as they do for SQL."""
    try:
        json.loads(data.decode("utf-8-sig"))
    except ValueError:
        return False
    return True


def continuous(world):
    """The query is created when the topic has only the first version."""
    world.start()
    history, is_compacted = world.draw_history(), world.dice.chance("compacted", 5)
    for topic in ("source", "target"):
        world.create(topic, 2, {"cleanup.policy": "compact" if is_compacted else "delete"})
    world.send("source", history, 0)

    connection, shape = world.session(), world.dice.pick("select", ["star", "star-and-more", "columns"])
    names = [name for name in objects_of(must(connection, "select * from source limit 1"))[0] if name in history.columns]
    columns = {"star": "*", "star-and-more": "*, 'eu' as region", "columns": quoted("_key", *names)}[shape]
    must(connection, f"create continuous query copier with (start = 'earliest') as insert into target select {columns} from source")
    wait_for_records(connection, len(history.versions[0]))

    world.send("source", history, 1)
    world.may_restart()
    for version in range(2, drawing.VERSIONS):
        world.send("source", history, version)
    deleted = [b"0", b"2"] if is_compacted else []
    for key in deleted:
        world.append("source", 0, [(key, None, ())])
    said = wait_for_records(world.session(), len(history.records) + len(deleted))

    written, sent = world.read("target"), history.records
    last = {record.key: record.value for record in written}
    if any(last.get(key) for key in deleted):
        world.trial.find("a delete does not arrive", shape, str([last.get(key) for key in deleted]))
    if len(written) > len(sent) + len(deleted):
        world.trial.find("a query writes records twice", shape, f"{len(written)} for {len(sent) + len(deleted)}")

    if shape == "columns":
        sent = projected(sent, names)
    elif shape == "star-and-more":
        sent = [dataclasses.replace(record, fields={**record.fields, "region": "eu"}) for record in sent]

        # A value that is not JSON has no place for another field, and has arrived if its bytes have.
        unchanged = {record.data for record in sent if record.is_odd and not is_json(record.data)} & set(last.values())
        sent = [record for record in sent if record.data not in unchanged]
    else:
        unchanged = {record.data for record in sent} & set(last.values())
        sent, written = [one for one in sent if one.data not in unchanged], [one for one in written if one.value not in unchanged]
    world.judge(shape, sent, map(object_in, written), said)


def send_event(world, number, stamp, padding=0):
    """A negative number is not judged. Returns the offset."""
    return world.append("source", number % 2, [b'{"id": %d, "ms": %d%s}' % (number, stamp, b" " * padding)], stamp)


class Producers:
    """stamps: the time of each record, by its number. prompt: the records that were in the topic soon after they could be. Only the others
    may be late, so a slow machine makes the case easier, and does not fail it."""

    def __init__(self, world):
        self.world, self.stamps, self.prompt = world, [], set()

    def send(self, stamp, possible_since=0):
        number = len(self.stamps)
        self.stamps.append(stamp)
        send_event(self.world, number, stamp)
        if now_ms() - max(stamp, possible_since) < PROMPT_MS:
            self.prompt.add(number)

    def send_for_a_while(self, skew_ms):
        for i in range(12):
            self.send(now_ms() + (skew_ms if i % 3 == 2 else 0))
            time.sleep(0.1)


def roll_segments(world):
    """Returns where the new segment of each partition begins."""
    return [[send_event(world, number, now_ms(), SEGMENT_BYTES * 2 // 3) for _ in range(2)][1] for number in (-2, -1)]


def wait_for_windows(world, connection, until_ms):
    """Windows close in order, so all are closed once a later one is."""

    def has_closed_all(_):
        send_event(world, -1, now_ms())
        return any(parse(record.value)["start"] > until_ms // 1000 for record in world.read("target"))

    wait_for_query(connection, has_closed_all)


def shrink_topic(world, connection, starts, is_paused, waiting):
    """Retention by size deletes all records before `starts`. The windows of all but `waiting` of them have closed."""
    if is_paused:
        must(connection, "alter continuous query counter pause")
        wait_for_query(connection, lambda row: row["state"] == "paused")
    setting = {"name": "retention.bytes", "configOperation": 0, "value": "1"}
    world.site.insist("IncrementalAlterConfigs", 1, resources=[{"resourceType": 2, "resourceName": "source", "configs": [setting]}])
    places = [("source", 0), ("source", 1)]
    wait_for(lambda: [world.site.offsets(places, -2)[place] for place in places] == starts, "retention")
    world.trial.step(f"retention has deleted {waiting} records whose windows are open")
    if is_paused:
        must(connection, "alter continuous query counter resume")

    wait_for_windows(world, connection, now_ms())
    row = wait_for_query(connection, bool)
    if row["odd_records"] != waiting or (waiting and "at offset" not in row["warning"]):
        world.trial.find("deleted records are not reported", f"{waiting} records", f"{row['odd_records']}: {row['warning']}")


def windows(world):
    """With default options. Producers go on during an outage, and deliver afterwards. One has a wrong clock. In the end, retention may
    delete what they have sent."""
    world.start({"log.retention.check.interval.ms": 300, "log.initial.task.delay.ms": 0})
    world.create("source", 2, {"segment.bytes": SEGMENT_BYTES})
    world.create("target")
    send_event(world, -1, now_ms() - HOUR_MS)
    seconds = world.dice.pick("window-seconds", [1, 2])
    column = world.dice.pick("time", ["_timestamp", "_timestamp", "to_timestamp(ms/1000.0)"])
    window = f"date_trunc('second', {column})" if seconds == 1 else f"hop({column}, '2 s', '1 s')"
    connection, producers = world.session(), Producers(world)
    must(connection, "create continuous query counter as insert into target "
                     f"select extract(epoch from w)::int8 as start, jsonb_agg(id) as ids from source, {window} w group by w")  # fmt: skip
    wait_for_query(connection, lambda row: row["state"] == "running")

    skew_ms = world.dice.pick("skew-ms", [0, 2000, 50 * 60_000, 50 * 60_000, -HOUR_MS // 2])
    producers.send_for_a_while(skew_ms)
    if (how := world.dice.pick("outage", ["none", "stop", "kill", "freeze", "freeze"])) != "none":
        began = now_ms()
        world.halt(how)
        time.sleep(OUTAGE_SECONDS)
        back = now_ms()
        world.resume()
        time.sleep(1)  # a producer's backoff
        for stamp in range(began, back, 300):
            producers.send(stamp, back)
    producers.send_for_a_while(skew_ms)

    starts = roll_segments(world)
    end = now_ms() + 3000
    wanted = {(stamp // 1000 - i, number) for number, stamp in enumerate(producers.stamps) if stamp < end for i in range(seconds)}
    connection = world.session()
    wait_for_windows(world, connection, end)
    late = wait_for_query(connection, bool)["late_records"]
    found = [(row["start"], number) for row in map(object_in, world.read("target")) for number in row["ids"] if number >= 0]

    missing = {number for _, number in wanted - set(found)}
    if len(found) > len(set(found)) or set(found) - wanted:
        world.trial.find("a record counts twice, or in a wrong window", window, str(sorted(found)))
    if missing & producers.prompt:
        world.trial.find("records miss their windows", window, f"{sorted(missing & producers.prompt)} of {len(producers.stamps)}")
    if len(missing) > late:
        world.trial.find("late records are not counted", window, f"{sorted(missing)} are missing, and {late} are late")

    if (retention := world.dice.pick("retention", ["none", "running", "running", "paused"])) != "none":
        shrink_topic(world, connection, starts, retention == "paused", sum(stamp >= end for stamp in producers.stamps))
