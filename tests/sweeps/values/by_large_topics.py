"""Topics that are larger than SQL's sample, its memory, or the local disk."""

import contextlib
import pathlib
import re
from decimal import Decimal

from sweeps.copies.sites import tiering_settings, wait_for
from sweeps.values.by_streams import object_in, wait_for_records
from sweeps.values.judge import Sent, to_json
from sweeps.values.world import must

SAMPLED_FIRST, SAMPLED_LAST = 4000, 50000
MEMORY_LIMIT = 128 << 20
OUT_OF_MEMORY = ("53200", "54000")


def hide(world, topic, value):
    """Creates a topic whose sample misses that value. Returns the number of its records."""
    world.create(topic)
    usual = [b'{"id": 0, "price": 4}'] * 2000
    batches = [[b'{"id": 1, "price": 5}'], *[usual] * (SAMPLED_FIRST // 2000 + 2), [value], *[usual] * (SAMPLED_LAST // 2000 + 2)]
    for values in batches:
        world.append(topic, 0, values)
    return sum(map(len, batches))


def rare(world):
    """A record that the sample misses has a fraction, or a field of its own."""
    world.start()
    fields = {"id": Decimal(2), "price": Decimal(3), "coupon": "rare"}
    sent = Sent(2, fields, to_json(fields).encode())
    count = hide(world, "source", sent.data)
    hide(world, "prices", b'{"id": 2, "price": 0.5}')
    for topic in ("outside", "target"):
        world.create(topic)
    world.append("outside", 0, [b'{"coupon": "outer"}'])

    answers = [must(world.session(), f"select price / 2 from prices where {way} order by 1") for way in ("_offset = 0", "id = 1")]
    if len({Decimal(answer.rows[0][0]) for answer in answers}) > 1 and not any(answer.notices for answer in answers):
        world.trial.find("an answer depends on how the row was found", "price / 2", str([answer.rows for answer in answers]))

    answer = must(world.session(), "select count(*) from outside where coupon in (select coupon from source)")
    if answer.rows != [["0"]] and not answer.notices:
        world.trial.find("a rare field binds to the outer table", "coupon", str(answer.rows))
    world.judge_select(world.session(), "select id, price, coupon from source where id = 2", [sent])

    connection = world.session()
    must(connection, "create continuous query copier with (start = 'earliest') as insert into target "
                     "select *, 'eu' as region from source where id = 2")  # fmt: skip
    wait_for_records(connection, count)
    fields["region"] = "eu"
    world.judge("a continuous query", [sent], map(object_in, world.read("target")))


def store_outage(world):
    """The remote store has the only copy of the first records, and is away."""
    store, place = world.folder / "store", ("source", 0)
    store.mkdir()
    world.start(tiering_settings(store))
    world.create("source", settings={"remote.storage.enable": "true", "segment.bytes": 1 << 20, "local.retention.bytes": 1 << 20})
    for number in range(5):
        world.append("source", 0, [b'{"id": %d, "filler": "%s"}' % (number, b"x" * 600_000)])
    wait_for(lambda: world.site.offsets([place], -4)[place] >= 2, "segments to leave the local disk")
    store.rename(world.folder / "away")
    store.touch()

    asked = {"select id from source where _offset >= 4": "4", "select column_name from information_schema.columns where table_name = 'source'": "id"}
    for statement, wanted in asked.items():
        if [wanted] not in (rows := must(world.session(), statement).rows):
            world.trial.find("local records are missing while the store is away", statement, str(rows))


def peak_memory(pid):
    return int(re.search(r"VmHWM:\s*(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text(encoding="ascii"))[1]) << 10


def many_keys(world):
    """The keys of a `latest` table are more than twice the memory that a connection may have."""
    world.start({"ottla.sql.memory.bytes": MEMORY_LIMIT})
    world.create("source")
    keys, size = 20_000, 16_000
    for first in range(0, keys, 50):
        world.append("source", 0, [((b"%d" % key).ljust(size), b'{"n": 1}', ()) for key in range(first, first + 50)], codec="gzip")

    connection = world.session()
    ((pid, _),) = must(connection, "select pg_backend_pid(), n from source where _offset = 0").rows
    before, answer = peak_memory(pid), connection.query("select count(*) from latest.source")
    if answer.rows != [[str(keys)]] and answer.state not in OUT_OF_MEMORY:
        world.trial.find("a large latest table is wrong", "count", f"{answer.rows} {answer.error}")
    with contextlib.suppress(OSError, TypeError):  # the limit may have ended the process
        if (growth := peak_memory(pid) - before) > 1.5 * MEMORY_LIMIT:
            world.trial.find("a limit does not hold", "latest", f"{growth >> 20} MiB under a limit of {MEMORY_LIMIT >> 20}")
