"""The console's export and import against the commands: each reads the other's files, and both read files as people save them."""
import json
import pathlib
import tempfile

from lib import records, wire
from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run
from lib.saved import CSV_FILES, JSON_FILES, RECORDS, REFUSED_FILES
from lib.web import Web

story = case(seconds=120, needs=("browser",))


def parsed(text):
    """Lines of JSON, with the members in their order."""
    return [json.loads(line, object_pairs_hook=tuple) for line in text.splitlines()]


@story
def each_reads_the_others_files():
    headers = [("b", b"1"), ("2", b"\xff"), ("1", None)]
    written = [(b"k", b"a", ()), (None, b'{"text":"a"}', headers), (b"\xff", None, [("h", b"1"), ("h", b"")]), (b"", b"\xed\xa0\x80", ()),
               (b"=1", b'\xef\xbb\xbf"a",\r\nb\n', ()), (b"typed", b"\0\0\0\0\1\x0e", ())]
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web, tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)

        def ottla(*args, **options):
            return run([ottla_binary(), *args, "-b", broker.bootstrap], **options)

        def dump(topic):
            return ottla("consume", topic, "-e", "-f", "json").replace(f'{{"topic":"{topic}"', '{"topic":"from"')

        for topic in ("from", "imported", "csv", "json"):
            web.create(topic)
        for subject in ("from-value", "imported-value"):
            ottla("schema", "register", subject, stdin=b'"long"')
        with wire.Connection(broker.bootstrap) as c:
            data = [{"name": "from", "partitionData": [{"index": 0, "records": records.batch(written)}]}]
            equal(wire.errors_in(c.call("Produce", 9, acks=-1, timeoutMs=30000, topicData=data)), {0}, "produce")
        consumed = dump("from")
        (folder / "consumed").write_bytes(consumed.encode())
        (folder / "stray").write_text('{"value":"a","partition":0}\n{"value":"b","partition":1}\n')
        (folder / "edited").write_text('{"key": {"n": 12345678901234567890, "1": 0.10}, "value": 8, "valueSchemaId": 1}')

        web.browse("transfer", "exchange", name)
        equal(parsed((folder / "from.jsonl").read_text()), parsed(consumed), "the export")
        *same, edited = dump("imported").splitlines(keepends=True)
        equal("".join(same), consumed, "the import")
        equal([json.loads(edited)[x] for x in ("key", "valueBase64")], ['{"n":12345678901234567890,"1":0.10}', "AAAAAAEQ"], "JSON as it was typed")
        for form, file in (("csv", "from.csv"), ("json", "from.jsonl")):
            ottla("produce", form, "-f", form, folder / file)
            equal(dump(form), consumed, f"the export as {form}, produced")


@story
def files_as_people_save_them():
    good = {**{f"csv-{name}": data for name, data in CSV_FILES.items()}, **{f"json-{name}": data for name, data in JSON_FILES.items()}}
    bad = {f"refused-{i}": file for i, file in enumerate(REFUSED_FILES)}
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web, tempfile.TemporaryDirectory() as folder:
        web.create("t")
        for name, data in {**good, **{name: data for name, (_, data, _) in bad.items()}}.items():
            pathlib.Path(folder, name).write_bytes(data)
        said = dict(json.loads(line) for line in web.browse("transfer", "saved", folder))

        for name, (_, _, words) in bad.items():
            check("cannot be imported" in said[name] and words in said[name], said[name])
        notes = {"csv-cp1252": "windows-1252", "csv-title": "line 3", "csv-other-column": "comment", "json-other-member": "comment"}
        for name, words in notes.items():
            check(words in said[name], said[name])
        got = [(r["key"] and r["key"]["text"], r["value"] and r["value"]["text"]) for r in web.messages("t", limit=1000, **{"from": "start"})[:-1]]
        for at, name in enumerate(sorted(good)):
            equal(got[at * len(RECORDS):(at + 1) * len(RECORDS)], RECORDS, f"{name}, of which it said {said[name]}")


main()
