"""Records, settings and passwords in files as Windows, spreadsheets and other tools save them."""
import gzip
import json
import os
import pathlib
import subprocess
import tempfile
import time

from commands_cases import ottla, records
from lib.broker import Broker
from lib.case import bootstrap, case, check, equal, main, run, unique, wait_for
from lib.certificates import Secured
from lib.identity import Provider
from lib.saved import CSV_FILES, JSON_FILES, REFUSED_FILES, RECORDS
from lib.sasl import Connection, Guarded


def ended(*args, stdin=b"", **options):
    """Status and errors of a command."""
    got = subprocess.run([os.environ["OTTLA"], *args], input=stdin, capture_output=True, timeout=60, check=False, **options)
    return got.returncode, got.stderr.decode()


class Topic:
    def __init__(self, *options, partitions=1):
        self.name = unique("cli-input")
        ottla("topic", "create", self.name, "-p", str(partitions), *options)

    def produce(self, data, *args, status=0):
        """Returns what the command has said."""
        got, said = ended("produce", self.name, "-b", bootstrap(), *args, stdin=data)
        equal(got, status, f"status for {data[:80]}, with {said!r}")
        return said

    def pairs(self):
        return [(r.get("key"), r.get("value", r.get("valueBase64"))) for r in records(self.name)]


def each_gives(wanted, files, *args):
    """All files go through one command, each as itself."""
    topic = Topic()
    with tempfile.TemporaryDirectory() as folder:
        for name, data in files.items():
            pathlib.Path(folder, name).write_bytes(data)
        said = topic.produce(b"", *args, *(f"{folder}/{name}" for name in files))
    got = topic.pairs()
    for at, name in enumerate(files):
        equal(got[at * len(wanted):(at + 1) * len(wanted)], wanted, name)
    equal(len(got), len(files) * len(wanted), "records")
    return said


@case()
def line_ends_and_encodings():
    text = "k1:ä€\nk2:\nk3:\U0001f600\n"
    windows = text.replace("\n", "\r\n")
    files = {"lf": text.encode(), "crlf": windows.encode(), "cr": text.replace("\n", "\r").encode(), "no-end": windows.encode()[:-2],
             "bom": windows.encode("utf-8-sig"), "gzip": gzip.compress(text.encode()), "both": gzip.compress(windows.encode("utf-16")),
             "members": gzip.compress(text.encode()[:5]) + gzip.compress(text.encode()[5:]),
             **{name: ("\ufeff" + windows).encode(name) for name in ("utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be")}}
    equal(each_gives([("k1", "ä€"), ("k2", None), ("k3", "\U0001f600")], files, "-k", ":", "-0"), "", "said")
    each_gives([(None, "plain text")], {name: "plain text\r\n".encode(name) for name in ("utf-16-le", "utf-16-be")})


@case()
def bytes_stay_bytes():
    topic = Topic()
    topic.produce(b"a\rb\n\0\0\0\0\1\xff\n")
    topic.produce(b"\xef\xbb\xbfc\r\n", "--encoding", "binary")
    topic.produce(b"\xff\xfed\r\n", "-f", "whole")
    check("line 2 is not UTF-8" in topic.produce(b"e\n\xe4\n"), "no note")
    topic.produce(b"\xe4\x80\n", "--encoding", "windows-1252")
    equal([value for _, value in topic.pairs()], ["a\rb", "AAAAAAH/", "\ufeffc\r", "//5kDQo=", "e", "5A==", "ä€"], "values")


@case()
def characters_and_line_ends_across_reads():
    """The file is read in pieces of 64 KiB."""
    lines = [f"{i}\U0001f600" * (i % 7) for i in range(1, 30000)]
    text = "".join(f"{line}\r\n" for line in lines)
    each_gives([(None, line) for line in lines], {"utf-8": text.encode(), "packed": gzip.compress(text.encode("utf-16"))})


@case()
def a_line_is_sent_before_the_next_is_typed():
    for form, line in [("value", b"a\n"), ("json", b'{"value":"a","partition":0}\n'), ("csv", b"value\na\n")]:
        topic = Topic()
        with subprocess.Popen([os.environ["OTTLA"], "produce", topic.name, "-f", form, "-b", bootstrap()], stdin=subprocess.PIPE) as typist:
            typist.stdin.write(line)
            typist.stdin.flush()
            wait_for(topic.pairs, f"the record in {form}")
        equal((typist.returncode, topic.pairs()), (0, [(None, "a")]), form)


@case()
def csv_as_spreadsheets_save_it():
    said = each_gives(RECORDS, CSV_FILES, "-f", "csv")
    for words in ["cp1252: line 2 is not UTF-8, so the file is read as windows-1252", "the header is in line 3", "plain: line 4 has no value",
                  "the column 'Comment' is ignored"]:
        check(words in said, f"{words}: {said}")


@case()
def json_as_tools_write_it():
    each_gives(RECORDS, JSON_FILES, "-f", "json")
    topic = Topic()
    topic.produce(b'[{"value":{"text":"a"}},{"offset":"1","value":{"text":"a","to":"b"}},{"value":[0.10, 12345678901234567890]}]', "-f", "json")
    equal([value for _, value in topic.pairs()], ['{"text":"a"}', '{"text":"a","to":"b"}', "[0.10,12345678901234567890]"], "JSON of the user's")


@case()
def what_cannot_be_read_is_named():
    topic = Topic()
    for form, data, words in REFUSED_FILES:
        said = topic.produce(data, "-f", form, status=1)
        check(words in said, f"{data}: {said}")
    check("-f csv" in topic.produce(b"key,value\n", "-f", "json", status=1), "CSV as JSON")
    check("-f json" in topic.produce(b'{"value":1}\n', "-f", "csv", status=1), "JSON as CSV")
    check("line 2: the time '01/02/2026' is unclear" in topic.produce(b"time,value\n01/02/2026,a\n", "-f", "csv", status=1), "a time")
    equal(topic.pairs(), [], "written")
    check("item 2: the object has neither" in topic.produce(b'[{"value":1},{"val":2}]', "-f", "json", status=1), "an array in one line")


@case()
def a_dump_into_fewer_partitions():
    dump = "".join(json.dumps({"partition": i // 10, "key": f"k{i}", "value": "v"}) + "\n" for i in range(30)).encode()
    topic, by_key = Topic(partitions=2), Topic(partitions=2)
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "fits").write_bytes(dump[:dump.index(b"\n")])
        pathlib.Path(folder, "dump").write_bytes(dump)
        for said in (topic.produce(dump, "-f", "json", status=1), topic.produce(b"", "-f", "json", f"{folder}/fits", f"{folder}/dump", status=1)):
            check("line 21: the record is for partition 2" in said and "--repartition" in said, said)
    check("line 3" in topic.produce(b"partition,value\n0,a\n2,b\n", "-f", "csv", status=1), "CSV")
    check("there is no partition 2" in topic.produce(b"a\n", "-p", "2", status=1), "-p")
    equal(topic.pairs(), [], "written")

    topic.produce(dump, "-f", "json", "--repartition")
    by_key.produce("".join(f"k{i}:v\n" for i in range(30)).encode(), "-k", ":")
    equal(*[{r["key"]: r["partition"] for r in records(t.name)} for t in (topic, by_key)], "the partitions of the keys")
    one = Topic(partitions=2)
    one.produce(dump, "-f", "json", "-p", "1")
    one.produce(b'{"value":{"partition":9},"partition":1}', "-f", "json")
    equal([r["partition"] for r in records(one.name)], [1] * 31, "-p, and a value that has a partition")


@case()
def times_and_partitions_as_other_tools_write_them():
    topic = Topic(partitions=2)
    topic.produce(b'{"Value":"a","Partition":1,"Timestamp":1769860800000}', "-f", "json")
    topic.produce(b'{"value":"b","partition":"1","timestamp":"2026-01-31T12:00:00Z"}', "-f", "json")
    topic.produce(b'value;partition;time\nc;1;2026-01-31 13:00:00,000 +01\n', "-f", "csv")
    said = topic.produce(b'{"value":"d"}\n{"value":"e","Partition":"2"}', "-f", "json", status=1)
    check("line 2: the record is for partition 2" in said, said)
    check("is unclear" in topic.produce(b"value,time\nf,2026-02-31\n", "-f", "csv", status=1), "a day that does not exist")
    equal([(r["value"], r["partition"], r["timestamp"]) for r in records(topic.name)], [(value, 1, 1769860800000) for value in "abc"], "records")
    equal(Topic().produce(b"value,time\na,1769860800\nb,46053\n", "-f", "csv").count("is in 1970"), 1, "notes about seconds and days")


@case()
def several_files():
    topic = Topic()
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "a").write_bytes(b"a")
        for form, wrong in (("value", f"{folder}/b"), ("whole", folder)):
            check("cannot be read" in topic.produce(b"", "-f", form, f"{folder}/a", wrong, status=1), form)
        topic.produce(b"", "-f", "whole", "-n", "1", f"{folder}/a", f"{folder}/a")
    equal(topic.pairs(), [(None, "a")], "nothing before a wrong name, and no more than -n")


@case()
def the_brokers_reason_and_the_line():
    """The others of the batch are sent, once and in their order."""
    for more in ([], ["-i", "-z", "zstd"]):
        topic = Topic("-c", "cleanup.policy=compact")
        said = topic.produce(b"a:1\nno key\nb:2\nnone\nc:\n", "-k", ":", "-0", "-H", "h=1", "-X", "linger.ms=10000", *more, status=1).splitlines()
        check(len(said) == 3 and "2 of 5 records were not sent" in said[2], said)
        for line, text in zip((2, 4), said):
            check(text.startswith(f"ottla: line {line}: ") and "compacted topic" in text.lower(), said)
        equal(topic.pairs(), [("a", "1"), ("b", "2"), ("c", None)], "sent")
        equal([r["headers"] for r in records(topic.name)], [{"h": "1"}] * 3, "their headers")

    topic, now = Topic("-c", "message.timestamp.before.max.ms=3600000"), int(time.time() * 1000) - 7
    said = topic.produce(b'{"value":1,"timestamp":%d}\n{"value":2,"timestamp":1000}\n' % now, "-f", "json", "-X", "linger.ms=10000", status=1)
    equal([(r["value"], r["timestamp"]) for r in records(topic.name)], [("1", now)], "sent again with its time")
    check("line 2: " in said and "rejected it: " in said and "1000" in said, said)


@case()
def the_console_producer_gives_the_reason_too():
    topic = Topic("-c", "cleanup.policy=compact")
    with tempfile.TemporaryDirectory() as folder:
        ottla("install-kafka-names", folder)
        command = [f"{folder}/kafka-console-producer.sh", "--bootstrap-server", bootstrap(), "--topic", topic.name, "--timeout", "10000",
                   "--reader-property", "parse.key=true", "--reader-property", "ignore.error=true"]
        said = subprocess.run(command, input=b"a\t1\nno key\n", capture_output=True, timeout=60, check=False).stderr.decode().splitlines()
        one_by_one = subprocess.run([*command, "--sync"], input=b"no key\nb\t2\n", capture_output=True, timeout=60, check=False)
    equal(one_by_one.returncode, 1, "status with --sync, which stops at the refused record")
    check(len(said) == 2 and "line 1: " in said[0] and "line 2: " in said[1] and "compacted topic" in said[1].lower(), said)
    equal(topic.pairs(), [], "as with Kafka's tool, the batch is not sent again")


@case()
def no_record_overtakes_an_older_one():
    """Small batches, so that later ones are in flight when one is refused. Each record is written or counted."""
    topic = Topic("-c", "cleanup.policy=compact")
    lines = "".join("bad\n" if i % 500 == 7 else f"k:{i}\n" for i in range(3000))
    out = ottla("produce", topic.name, "-k", ":", "--json", "-X", "batch.num.messages=20", stdin=lines.encode(), status=1)
    written = [int(value) for _, value in topic.pairs()]
    equal(written, sorted(set(written)), "the order")
    equal((json.loads(out)["sent"], json.loads(out)["failed"]), (len(written), 3000 - len(written)), "the counts")


# ---- settings and passwords ----


@case(needs=())
def a_clients_files():
    login = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" password="pässwort";'
    settings = "security.protocol=SASL_PLAINTEXT\r\nsasl.mechanism=SCRAM-SHA-256\r\n"
    whole = f"{settings}sasl.jaas.config={login}\r\n"
    with Guarded().start() as broker, tempfile.TemporaryDirectory() as folder:
        file, jaas = pathlib.Path(folder, "file"), pathlib.Path(folder, "jaas")

        def said(data, *args, **options):
            file.write_bytes(data)
            status, text = ended("topic", "list", "-b", broker.guarded, "--timeout-ms", "5000", *args, str(file), **options)
            equal(status, 0, f"{data}: {text}")
            return text

        ottla("user", "add", "ann", "--mechanism", "SCRAM-SHA-256", "-b", broker.bootstrap, stdin="pässwort\r\n".encode("utf-8-sig"))
        wait_for(lambda: "ann" in ottla("user", "list", "-b", broker.bootstrap), "the user")
        Connection(broker.guarded, "SCRAM-SHA-256", "ann", "pässwort").close()
        for encoding in ("utf-8-sig", "utf-16", "utf-16-be", "cp1252"):
            said("pässwort\r\n".encode(encoding), "--login", "ann", "--login-file")
        for data in (whole.encode("latin-1"), whole.replace("ä", "\\u00e4").encode("utf-8-sig"), whole.replace("ä", "\\u00e4").encode("utf-16")):
            equal(said(data, "--config-file"), "", "a file that Kafka's clients read alike, or not at all")
        warning = said(whole.encode(), "--config-file")
        check(f"{file}:3: sasl.jaas.config" in warning and "ISO-8859-1" in warning and "sswort" not in warning, warning)
        jaas.write_bytes(f"KafkaClient {{\r\n{login}\r\n}};\r\n".encode("utf-8-sig"))
        said(settings.encode(), "--config-file", env={**os.environ, "KAFKA_OPTS": f"-Djava.security.auth.login.config={jaas}"})


@case(needs=())
def a_nodes_files():
    """Its first key counts, and a password in ISO-8859-1 lets in whom it does on Apache Kafka."""
    key = "listener.name.guarded.plain.sasl.jaas.config"
    with Guarded() as broker:
        broker.format()
        file = pathlib.Path(broker.properties)
        others = [line for line in file.read_bytes().splitlines() if not line.startswith(key.encode())]
        first = f'{key}=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="pässwort";'
        file.write_bytes(b"\xef\xbb\xbf" + b"\r\n".join([first.encode("latin-1"), *others, "broker.rack=zürich".encode()]))
        broker.start()
        Connection(broker.guarded, "PLAIN", "ann", "pässwort").close()
        broker.wait_for_log(f"{file}:{len(others) + 2}: broker.rack has non-ASCII characters")


def save_again(path, encoding):
    """As Windows saves it; returns the path."""
    file = pathlib.Path(path)
    file.write_bytes(file.read_text(encoding="ascii").replace("\n", "\r\n").encode(encoding))
    return path


@case(needs=())
def certificates_keys_and_tokens():
    """`>` of Windows PowerShell writes UTF-16."""
    with Secured() as broker:
        save_again(broker.store, "utf-16")
        ottla("topic", "list", "-b", broker.start().secure, "--ca", save_again(broker.authority.certificate, "utf-16"))

    oauth = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;"
    with tempfile.TemporaryDirectory() as folder:
        provider, token = Provider(folder, key="ES256"), pathlib.Path(folder, "token")
        settings = {"sasl.enabled.mechanisms": "OAUTHBEARER", "listener.name.guarded.oauthbearer.sasl.jaas.config": oauth,
                    "sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.expected.issuer": "https://id.example",
                    "sasl.oauthbearer.jwks.endpoint.url": f"file://{save_again(provider.publish('key'), 'utf-16')}"}
        with Guarded(**settings).start() as broker:
            for encoding in ("utf-8-sig", "utf-16"):
                token.write_bytes(f"{provider.token('key')}\r\n".encode(encoding))
                ottla("topic", "list", "-b", broker.guarded, "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=OAUTHBEARER",
                      "-X", f"sasl.oauthbearer.token.endpoint.url=file://{token}")


@case(needs=())
def plans_and_schemas():
    with Broker("ottla") as broker, tempfile.TemporaryDirectory() as folder:
        to = broker.start().bootstrap
        run([os.environ["OTTLA"], "install-kafka-names", folder])
        run([os.environ["OTTLA"], "produce", "t", "-b", to], stdin=b"a\nb\nc\n")

        def tool(name, text, *args):
            pathlib.Path(folder, "plan").write_bytes(text.encode("utf-16"))
            return run([f"{folder}/kafka-{name}.sh", "--bootstrap-server", to, *args, f"{folder}/plan"])

        said = tool("delete-records", '{"partitions":[{"topic":"t","partition":0,"offset":1}]}', "--offset-json-file")
        check("low_watermark: 1" in said, said)
        said = tool("reassign-partitions", '{"topics":[{"topic":"t"}]}', "--generate", "--broker-list", "1", "--topics-to-move-json-file")
        check('"topic":"t"' in said, said)
        said = tool("consumer-groups", "t,0,2\r\n\r\n", "--group", "g", "--reset-offsets", "--execute", "--export", "--from-file")
        equal(said.split(), ["t,0,2"], "reset")
        ottla("schema", "register", "s", "-b", to, stdin=b'syntax = "proto3";\r// from an old Mac\rmessage Kept {}\r')
        check("message Kept" in ottla("schema", "get", "s", "-b", to), "what follows a comment")
        run([f"{folder}/kafka-console-producer.sh", "--bootstrap-server", to, "--topic", "u"], stdin="a\r\nb\rc\r\r\n".encode("utf-16"))
        equal(run([os.environ["OTTLA"], "consume", "u", "-e", "-b", to]), "a\nb\nc\n\n", "lines as Java reads them")


if __name__ == "__main__":
    main()
