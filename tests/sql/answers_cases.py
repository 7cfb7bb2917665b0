"""Statements whose answers must be PostgreSQL's: a case for each file answers/NAME.sql, over the rows of sample.py.

A statement ends with a semicolon at the end of a line. Those of a file run in one session. Compared are the columns with their
types, the rows as text and in binary form, the tag, and an error's SQLSTATE and position. The order of rows counts only after
ORDER BY. After a line `-- refused`, the answer must be 0A000 instead.

RECORD=1 asks a real PostgreSQL, and writes its answers to answers/NAME.jsonl."""

import json
import os
import pathlib
import re
import zlib

from lib import pgwire, sql
from lib.case import case, check, equal, main, shorten
from lib.postgres import postgres

import sample

FOLDER = pathlib.Path(__file__).parent / "answers"
REFUSED = "-- refused"
SHOWN = 40  # differences


def statements(path):
    """Each with whether it is refused."""
    for text in re.split(r";[ \t]*$", path.read_text(encoding="utf-8"), flags=re.MULTILINE):
        lines = text.splitlines()
        statement = "\n".join(line for line in lines if not line.startswith("--")).strip()
        if statement:
            yield statement, any(line.startswith(REFUSED) for line in lines)


def is_ordered(statement):
    outer, n = re.sub(r"'[^']*'", "", statement), 1
    while n:
        outer, n = re.subn(r"\([^()]*\)", "", outer)
    return re.search(r"\border\s+by\b", outer, re.IGNORECASE)


def answer_to(connection, statement):
    answer = connection.query(statement)
    check(answer.status, f"the connection has ended in {statement}: {answer.error}")
    if answer.error:
        return {"state": answer.state, "position": answer.error.get("P"), "message": answer.error["M"]}

    def arranged(rows):
        return rows if is_ordered(statement) else sorted(rows, key=ascii)

    got = {"columns": answer.columns, "rows": arranged(answer.rows), "tags": answer.tags}
    if answer.copied:
        got["copied"] = answer.copied.decode("latin-1")
    if re.match(r"[(\s]*(select|with|values|table)\b", statement, re.IGNORECASE):
        binary = connection.extended(statement, result_format=pgwire.BINARY)
        got["binary"] = binary.state or zlib.crc32(ascii(arranged(binary.raw_rows)).encode())
    return got


def difference(got, wanted):
    """None if there is none. Messages may differ."""
    if got.get("state") != wanted.get("state"):
        return f"got {shorten(got, 300)}, wanted {shorten(wanted, 300)}"
    for part in ("position", "columns", "rows", "tags", "copied", "binary"):
        ours, theirs = got.get(part), wanted.get(part)
        if ours != theirs and part == "rows" and len(ours) == len(theirs):
            ours, theirs = next((a, b) for a, b in zip(ours, theirs) if a != b)
        if ours != theirs:
            return f"{part}: got {shorten(ours, 300)}, wanted {shorten(theirs, 300)}"
    return None


def record(path):
    with postgres(fsync="off") as port, pgwire.Connection(port) as connection:
        sample.load(connection)
        answers = [{"sql": text, **answer_to(connection, text)} for text, is_refused in statements(path) if not is_refused]
    lines = (json.dumps(answer, ensure_ascii=False, separators=(",", ":")) + "\n" for answer in answers)
    path.with_suffix(".jsonl").write_text("".join(lines), encoding="utf-8")


def compare(path):
    with open(path.with_suffix(".jsonl"), encoding="utf-8") as file:
        recorded = [json.loads(line) for line in file]
    asked = list(statements(path))
    equal([r["sql"] for r in recorded], [text for text, is_refused in asked if not is_refused], "the statements; record them again")

    wrong = []
    with sql.alone() as service, service.connect() as connection:
        sample.produce(service)
        for text, is_refused in asked:
            got = answer_to(connection, text)
            wanted = {"state": "0A000", "position": got.get("position")} if is_refused else recorded.pop(0)
            if why := difference(got, wanted):
                wrong.append(f"{text}\n    {why}")
    check(not wrong, f"{len(wrong)} of {len(asked)} answers differ:\n" + "\n".join(wrong[:SHOWN]))


def add_case(path):
    def play():
        (record if os.environ.get("RECORD") else compare)(path)

    play.__name__ = path.stem
    case(seconds=180, needs=())(play)


for found in sorted(FOLDER.glob("*.sql")):
    add_case(found)

if __name__ == "__main__":
    main()
