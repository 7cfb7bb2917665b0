"""Converters and transformations must give what the originals give, for the pipelines of conversions/table.py. No node runs.

RECORD=1 asks Kafka's and Debezium's own classes, and writes their answers to conversions/answers.jsonl.gz."""

import gzip
import json
import os
import pathlib
import subprocess
import sys
import tempfile

from lib.case import ROOT, case, check, equal, main, shorten

from conversions import change_bytes, from_lines, pipeline, record, run_ours, to_lines
from conversions.table import DIFFERENT, ERROR, LOSSY_HEADERS, PLAIN, SAME

FOLDER = pathlib.Path(__file__).parent / "conversions"
ANSWERS = FOLDER / "answers.jsonl.gz"
HEADERS = {"lossy headers": pipeline([record(None, headers=[("h", text) for text in LOSSY_HEADERS])])}
ALL = {**SAME, **{name: pair[0] for name, pair in DIFFERENT.items()}, **HEADERS}


def record_answers():
    sys.path.append(os.path.join(ROOT, "tests", "reference"))
    import reference  # noqa: PLC0415

    reference.install()
    with tempfile.TemporaryDirectory() as name:
        folder = pathlib.Path(name)
        subprocess.run(["mvn", "-q", "-B", "-f", FOLDER / "pom.xml", "dependency:copy-dependencies", f"-DoutputDirectory={name}"], check=True)
        (folder / "in").write_text(to_lines(ALL.values()))
        subprocess.run(["java", "-XX:TieredStopAtLevel=1", "-Duser.timezone=UTC", "-Duser.language=en", "-Duser.country=US", "-cp",
                        f"{reference.LIBS}/*:{name}/*", FOLDER / "Originals.java", folder / "in", folder / "out"], check=True)  # fmt: skip
        lines = [f"{title}\t{line}\n" for title, line in zip(ALL, (folder / "out").read_text().splitlines(), strict=True)]
    ANSWERS.write_bytes(gzip.compress("".join(lines).encode(), mtime=0))


def recorded():
    if os.environ.get("RECORD"):
        record_answers()
    pairs = (line.split("\t") for line in gzip.decompress(ANSWERS.read_bytes()).decode().splitlines())
    answers = {name: from_lines(line)[0] for name, line in pairs}
    equal(list(answers), list(ALL), "the recorded pipelines (RECORD=1 renews them)")
    return answers


def in_order(value):
    """Java keeps the members of JSON without a schema in a HashMap."""
    return None if value is None else json.dumps(json.loads(value), sort_keys=True)


def comparable(given, answer):
    """Messages may differ."""
    if isinstance(answer, dict):
        return ["refused"]
    results = [ERROR if result and "error" in result else result for result in answer]
    if given["read"] != PLAIN:
        return results
    return [{**r, "key": in_order(r["key"]), "value": in_order(r["value"])} if isinstance(r, dict) else r for r in results]


@case(needs=(), seconds=300)
def as_the_originals():
    theirs, differences = recorded(), []
    for (name, given), answer in zip(SAME.items(), run_ours(SAME.values()), strict=True):
        got, wanted = comparable(given, answer), comparable(given, theirs[name])
        if len(got) != len(wanted):
            differences.append(f"{name}: got {shorten(answer)}, wanted {shorten(theirs[name])}")
            continue
        differences += [f"{name} [{i}]:\n  got    {answer[i]}\n  wanted {theirs[name][i]}" for i in range(len(got)) if got[i] != wanted[i]]
    check(not differences, "\n".join(differences))


@case(needs=(), seconds=300)
def where_the_originals_lose_data():
    def values(answer):
        return [ERROR if "error" in result else change_bytes(result, lambda b: b and b.decode())["value"] for result in answer]

    theirs = recorded()
    for (name, (_, wanted)), answer in zip(DIFFERENT.items(), run_ours(given for given, _ in DIFFERENT.values()), strict=True):
        equal(values(answer), wanted, name)
        check(all(a != b for a, b in zip(values(theirs[name]), wanted, strict=True)), f"{name}: the original gives that, too")

    [[ours]] = run_ours(HEADERS.values())
    equal([value.decode() for _, value in ours["headers"]], LOSSY_HEADERS, "headers")
    check(not any(header in ours["headers"] for header in theirs["lossy headers"][0]["headers"]), "the original keeps a header")


main()
