"""ottla sql, and SQL under `make run`."""

import contextlib
import json
import os
import pathlib
import pty
import select
import signal
import socket
import subprocess
import sys
import tempfile

from lib.broker import NO_RETENTION, Broker, ottla_binary
from lib.case import ROOT, Skip, case, check, equal, main, run, wait_for

ENDLESS = "with recursive n (i) as (select 1 union all select i % 9 from n) select count(*) from n;"
RECORDS = b'{"id": 1, "name": "=1+1", "tags": ["a"]}\n{"id": -20, "name": "red \\u001b[31m, \\"x\\""}\n'


@contextlib.contextmanager
def command():
    """The words that start it, against a broker with the topic My.Topic and no SQL listener."""
    with Broker("ottla", extra=NO_RETENTION) as broker:
        broker.start()
        run([ottla_binary(), "topic", "create", "My.Topic", "-p", "1", "-b", broker.bootstrap])
        run([ottla_binary(), "produce", "My.Topic", "-b", broker.bootstrap], stdin=RECORDS)
        yield [ottla_binary(), "sql", "-b", broker.bootstrap]


def outcome(words, stdin=""):
    got = subprocess.run([str(word) for word in words], input=stdin, capture_output=True, text=True, timeout=60, check=False)
    return got.returncode, got.stdout, got.stderr


@case(needs=())
def an_old_processor_is_explained():
    """Many virtual machines have one without AVX2. ARM has no such limit."""
    if os.uname().machine != "x86_64":
        return
    with command() as sql:
        status, _, said = outcome(["qemu-x86_64-static", "-cpu", "Westmere", *sql, "select 1"])
        check(status == 1 and "AVX2" in said, f"status {status}: {said}")


@case(needs=())
def formats():
    query = 'select id, name, tags from "My.Topic" order by _offset'
    with command() as sql, tempfile.TemporaryDirectory() as folder:
        table = [" id  name               tags", '  1  =1+1               ["a"]', '-20  red \\x1b[31m, "x"  NULL']
        equal(run([*sql, query]).splitlines(), table, "a table")
        csv = 'id,name,tags\n1,"\'=1+1","[""a""]"\n-20,"red \x1b[31m, ""x""",\n'
        equal(run([*sql, query, "--format", "csv"]), csv, "CSV")

        values = "1.50 as n, 'NaN'::float8 as f, true as b, array['a', null] as a, E'{\\n}'::json as j, date '2024-01-02' as d"
        lines = run([*sql, f"set timezone = 'UTC'; {query}; select {values}", "--json"]).splitlines()
        equal([json.loads(line) for line in lines[:2]], [{"tags": None, **json.loads(r)} for r in RECORDS.splitlines()], "JSON")
        equal(lines[2:], ['{"n":1.50,"f":"NaN","b":true,"a":["a",null],"j":{ },"d":"2024-01-02"}'], "JSON of each kind")

        path = pathlib.Path(folder, "rows.csv")
        equal((run([*sql, query, "-o", path]), path.read_text()), ("", csv), "a file, in the format of its name")
        equal((outcome([*sql, "selec", "-o", path])[0], path.read_text()), (1, csv), "the file after a mistyped statement")
        run([*sql, query, "--output", "rows.parquet"], cwd=folder)
        written = pathlib.Path(folder, "rows.parquet").read_bytes()
        check(written[:4] == written[-4:] == b"PAR1" and b"=1+1" in written, f"a Parquet file: {written}")

        for status, words in ((2, [query, "--format", "parquet"]), (2, [query, "--json", "--format", "csv"]), (2, [query, "-f", path]),
                              (2, [query, "-o", f"{folder}/x.XLSX"]), (2, [query, "-o", f"{folder}/x.csv.gz"]),
                              (1, ["show timezone", "-o", f"{folder}/x.parquet"]), (1, ["-f", f"{folder}/none"]),
                              (1, [query, "-o", f"{folder}/none/x"])):  # fmt: skip
            got = outcome([*sql, *words])
            equal((got[0], got[1], got[2].count("\n")), (status, "", 1), f"{words}: {got}")
        check("none/x.parquet" in outcome([*sql, query, "-o", f"{folder}/none/x.parquet"])[2], "the error names the file")


@case(needs=())
def a_rare_value_of_another_type():
    """It lies between the two ends that are sampled, so each new command begins with the wrong type."""
    values = ["0.5" if i == 9000 else str(i) for i in range(60000)]
    with command() as sql, tempfile.TemporaryDirectory() as folder:
        run([ottla_binary(), "topic", "create", "t", "-p", "1", *sql[2:]])
        run([ottla_binary(), "produce", "t", *sql[2:]], stdin="".join(f'{{"n": {v}}}\n' for v in values).encode())
        equal(run([*sql, "select n from t where _offset <= 9000"]).split(), ["n", *values[:9001]], "a table")

        path = pathlib.Path(folder, "rows.csv")
        run([*sql, "-o", path], stdin=b"select 1 as first; select n from t")
        equal(path.read_text().split(), ["first", "1", "n", *values], "a file")

        # The engine may meet it before the first row is printed. If not, a pipe cannot begin again.
        status, out, err = outcome([*sql, "select n from t", "--format", "csv"])
        printed = out.split()[1:]
        equal(printed, values[: len(printed)], "the rows in a pipe")
        equal((status, "--output" in err), (0, False) if printed == values else (1, True), f"its end: {err}")


SCRIPT = """\
select ';' as "a;", E'\\';' as b, $x$ $$;$x$ as c -- ;
  /* ; /* ; */ ; */; select 2 as d;
copy "My.Topic" (id) from stdin;
5
\\.
\\d My.Topic
select
  'é', nothing;
select 'not reached';
"""


@case(needs=())
def scripts_and_errors():
    with command() as sql:
        status, out, err = outcome([*sql, "--format", "csv"], SCRIPT)
        equal(out.splitlines()[:6], ['"a;",b,c', '";","\';"," $$;"', "d", "2", "column,type", "id,bigint"], "the results")
        caret = ['ottla: stdin:8: column "nothing" does not exist (42703)', "    'é', nothing;", "         ^"]
        equal((status, err.splitlines(), "not reached" in out), (1, caret, False), "the error")

        equal(outcome([*sql, 'copy "My.Topic" (id) from stdin'], "6\n7\n"), (0, "COPY 2\n", ""), "COPY from a pipe")
        equal(outcome([*sql, 'insert into "My.Topic" (id) values (8); select 1 / 0'])[0], 1, "an argument is one transaction")
        status, out, err = outcome(sql, 'begin; insert into "My.Topic" (id) values (9)')
        equal((status, out, "rolled back" in err), (0, "BEGIN\nINSERT 0 1\n", True), "a transaction without COMMIT")
        equal(run([*sql, 'copy (select id from "My.Topic" where id > 1 order by id) to stdout']), "5\n6\n7\n", "what is stored")
        check("My.Topic" in run([*sql, "\\d"]), "\\d lists the topic")

        many, insert = "select generate_series(1, 200000);", 'insert into "My.Topic" (id) values (1);'
        for text, status in ((many, 0), (insert + many, 141), (many + insert, 141)):
            with subprocess.Popen([*sql, "--json", text], stdout=subprocess.PIPE, stderr=subprocess.PIPE) as p:
                p.stdout.readline()
                p.stdout.close()
                equal((p.wait(60), p.stderr.read()), (status, b""), f"a reader that has had enough of {text}")


class Terminal:
    def __init__(self, process, fd):
        self.process, self.fd, self.unread, self.all = process, fd, b"", b""

    def has_shown(self, wanted):
        while select.select([self.fd], [], [], 0)[0] and self.process.poll() is None and wanted not in self.unread:
            more = os.read(self.fd, 65536)
            self.unread, self.all = self.unread + more, self.all + more
        return wanted in self.unread

    def expect(self, *texts):
        for wanted in (text.encode() for text in texts):
            wait_for(lambda wanted=wanted: self.has_shown(wanted), f"{wanted} after {self.all[-300:]}")
            self.unread = self.unread.partition(wanted)[2]

    def type(self, keys, *texts):
        os.write(self.fd, keys.encode())
        self.expect(*texts)

    def interrupt_until(self, text):
        """The key may come just before the shell begins to read, so it is repeated."""

        def is_shown():
            if self.has_shown(text.encode()):
                return True
            self.process.send_signal(signal.SIGINT)
            return False

        wait_for(is_shown, f"{text} after Ctrl-C", pause=0.3)
        self.expect(text)


@case(needs=())
def shell():
    with command() as sql, tempfile.TemporaryDirectory() as home:
        ours, theirs = pty.openpty()
        env = {**os.environ, "HOME": home, "TERM": "xterm", "LC_ALL": "C.UTF-8"}
        with subprocess.Popen(sql, stdin=theirs, stdout=theirs, stderr=theirs, env=env, start_new_session=True) as process:
            try:
                check("is a terminal" in outcome([*sql, 'table "My.Topic"', "-o", os.ttyname(theirs)])[2], "a way round the escapes")
                t = Terminal(process, ours)
                t.expect("ottla=> ")
                t.type("select upper('é\n", "ottla'> ")
                t.type("') as a, name from \"My.Topic\"\n", "ottla-> ")
                t.type(";\n", "É\\x0a", "(2 rows)", "ottla=> ")
                check(b"\x1b[31m" not in t.all, "a record's control characters are escaped")

                t.type("begin; select 1 / 0;\n", "BEGIN", "division by zero", "ottla=!> ")
                t.type("rollback;\n", "ROLLBACK", "ottla=> ")
                t.type("select (\n", "ottla(> ")
                t.interrupt_until("ottla=> ")
                t.type(f"{ENDLESS}\n", "Ctrl-C cancels")
                process.send_signal(signal.SIGINT)
                t.expect("due to user request", "ottla=> ")

                t.type("\\timing\n", "Timing is on.", "ottla=> ")
                t.type("select 6 * 7;\n", "42", "Time: ", "ottla=> ")
                t.type("\\?\n", "list the tables", "ottla=> ")
                t.type("help\n", "list the tables", "ottla=> ")
                t.type("exit;\n")
                equal(process.wait(60), 0, "the exit status")
            finally:
                process.kill()
                os.close(ours)
                os.close(theirs)


@case(needs=())
def make_run_avoids_taken_ports():
    """The ports are fixed, so the case begins again in a network of its own."""
    if not os.environ.get("OTTLA_OWN_NETWORK"):
        unshare = ["unshare", "--map-root-user", "--net"]
        if outcome(["sh", "-c", " ".join([*unshare, "ip", "link"])])[0]:
            raise Skip("unshare cannot make a network here")
        os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, "OTTLA_OWN_NETWORK": "1"})

    run(["ip", "link", "set", "lo", "up"])
    with socket.create_server(("127.0.0.1", 5432)), socket.create_server(("127.0.0.1", 8080)), tempfile.TemporaryDirectory() as folder:
        words = [os.path.join(ROOT, "tools/run"), os.path.abspath(ottla_binary())]
        with subprocess.Popen(words, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as node:
            try:
                psql = next(line for line in node.stdout if "psql" in line)
                check("-p 5433" in psql and ":8081/" in next(line for line in node.stdout if "console" in line), f"the ports: {psql}")
                wait_for(lambda: not outcome([ottla_binary(), "topic", "create", "hello", "-b", "127.0.0.1:9092"])[0], "the node")
                wait_for(lambda: "_offset" in outcome(["sh", "-c", psql])[1], f"an answer to {psql}")
            finally:
                node.terminate()


if __name__ == "__main__":
    main()
