"""SELECT, INSERT and `latest`."""

import zlib
from decimal import Decimal

from lib import pgwire
from sweeps.values import drawing, drifting
from sweeps.values.judge import Sent, names_one_of, parse, projected, to_json
from sweeps.values.versions.story import select_older_versions
from sweeps.values.world import HOUR_MS, Failed, literal, must, now_ms, objects_of, quoted, warnings_of


def check_aggregates(world, connection, sent):
    """The good records count, whatever the odd ones are."""
    good = [record for record in sent if not record.is_odd]
    numbers, prices = ", ".join(str(record.number) for record in good), [record.fields["price"] for record in good]
    (found,) = objects_of(must(connection, f"select min(price), max(price) from source where id in ({numbers})"))
    if found != {"min": min(prices), "max": max(prices)}:
        world.trial.find("an aggregate is wrong", "min and max", f"{found}, not {min(prices)} and {max(prices)}")

    answer = must(connection, "select count(price) from source")
    if answer.rows != [[str(len(sent))]] and not names_one_of(warnings_of(answer), [record for record in sent if record.is_odd]):
        world.trial.find("records drop out of an aggregate in silence", "count", f"{answer.rows} of {len(sent)}")


def select(world):
    """One session has met only the first version when the others arrive. Another is new."""
    world.start()
    if world.dice.chance("nested-changes", 4):
        select_older_versions(world)
        return

    history, early = world.draw_history(), world.session()
    world.create("source", world.dice.pick("partitions", [1, 3]))
    world.send("source", history, 0)
    world.judge_select(early, "select * from source", history.versions[0])

    for version in range(1, drawing.VERSIONS):
        world.send("source", history, version)
    world.judge_select(early, f"select {quoted(*history.columns)} from source order by _offset", history.rows)

    late = world.session()
    world.judge_select(late, "select * from source", history.rows)
    world.judge_select(late, "select * from latest.source", history.rows)
    rng = world.dice.stream("columns")
    for record in rng.sample(history.records, 4):
        names = ["id", *rng.sample(history.columns[1:], 3)]
        world.judge_select(late, f"select {quoted(*names)} from source where _key = '{record.number}'", projected([record], names))
    if history.format == "json":
        check_aggregates(world, late, history.records)


def insert_row(connection, topic, fields, way):
    texts = [value if isinstance(value, str) else to_json(value) for value in fields.values()]
    target = f"{quoted(topic)} ({quoted(*fields)})"
    if way == "parameters":
        places = ", ".join(f"${i + 1}" for i in range(len(texts)))
        return connection.extended(f"insert into {target} values ({places})", [text.encode() for text in texts])
    if way == "copy":
        start = connection.query(f"copy {target} from stdin (format csv)")
        line = quoted(*(text.replace('"', '""') for text in texts)).replace('", "', '","') + "\n"
        return start if start.error else connection.ask(pgwire.message("d", line.encode()), pgwire.message("c"))

    values = ", ".join(text if isinstance(value, (bool, Decimal)) else literal(text) for value, text in zip(fields.values(), texts))
    return connection.query(f"insert into {target} " + (f"values ({values})" if way == "values" else f"select {values}"))


def insert(world):
    """Rows go into a topic whose types were guessed from narrower values."""
    world.start()
    neighbour = world.dice.pick("name", ["orders", "orders", "n" * 63])
    topic, way = f"{neighbour}.dlq", world.dice.pick("way", ["values", "select", "parameters", "copy"])
    for name in (neighbour, topic):
        world.create(name)
        world.append(name, 0, [b'{"id": -1, "price": 10, "weight": 0.5, "name": "tea", "paid": true, "more": {}}'])

    kinds = {"price": drifting.number, "weight": drifting.number, "name": drifting.text, "paid": drifting.boolean, "more": drifting.nested}
    rng, connection, sent, refused = world.dice.stream("rows"), world.session(), [], {}
    for number in range(12):
        fields = {"id": Decimal(number)} | {name: kind(rng, 1) for name, kind in kinds.items() if rng.random() < 0.8}
        sent.append(Sent(number, fields, to_json(fields).encode()))
        if error := insert_row(connection, topic, fields, way).error:
            refused[number] = error["M"]

    if len(world.read(neighbour)) > 1:
        world.trial.find("rows go into another topic", topic, neighbour)
    world.judge(way, sent, [parse(record.value) for record in world.read(topic)[1:]], refused=refused)


def copy(world):
    """INSERT … SELECT, into a topic that has the last schema, or into one whose types were guessed from the first version."""
    world.start()
    history = world.draw_history()
    world.create("source", 2)
    world.create("target")
    for version in range(drawing.VERSIONS):
        world.send("source", history, version)

    names = history.columns
    if history.schemas:
        world.register("target", history.schemas[-1])
    else:
        names = list(history.records[0].fields)
        world.append("target", 0, [history.records[0].data])

    connection = world.session()
    try:
        said = warnings_of(must(connection, f"insert into target ({quoted(*names)}) select {quoted(*names)} from source"))
    except Failed as e:
        if "U+00FF" not in e.args[1] or "NUL or invalid characters" not in warnings_of(must(connection, "select * from source")):
            raise
        world.trial.apart.add("Avro's bytes with a zero cannot be copied through jsonb")
        return

    if history.schemas:
        world.judge_select(connection, "select * from target", history.rows, said)
    else:
        world.judge("target", projected(history.records, names), [parse(record.value or "{}") for record in world.read("target")[1:]], said)


def latest(world):
    """Keys move when partitions are added. The clocks differ, but by less than the time between a key's two partitions."""
    world.start()
    world.create("source", settings={"cleanup.policy": "compact"})
    rng, connection, state = world.dice.stream("changes"), world.session(), {}

    for era, partitions in enumerate([1, *sorted(rng.sample(range(2, 7), 2))]):
        if era:
            world.site.insist("CreatePartitions", 3, topics=[{"name": "source", "count": partitions, "assignments": None}], timeoutMs=30000)
        for change in range(60 >> era):
            key = f"k{rng.randrange(12)}"
            state[key] = None if change and rng.random() < 0.25 else str(rng.randrange(10**6))
            value, stamp = state[key] and f'{{"n": {state[key]}}}'.encode(), now_ms() + (era - 3) * HOUR_MS + rng.randrange(HOUR_MS // 2)
            world.append("source", zlib.crc32(key.encode()) % partitions, [(key.encode(), value, ())], stamp)

        rows = sorted([key, n] for key, n in state.items() if n)
        conditions = {"true": rows, "n % 2 = 0": [row for row in rows if int(row[1]) % 2 == 0]}
        conditions |= {f"_key = '{key}'": [row for row in rows if row[0] == key] for key in state}
        for condition, wanted in conditions.items():
            if (found := sorted(must(connection, f"select _key, n from latest.source where {condition}").rows)) != wanted:
                world.trial.find("latest shows an old state", f"{partitions} partitions, {condition}", f"{found}, not {wanted}")
