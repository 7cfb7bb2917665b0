"""The console in a browser, as a person uses it (browser/console.js)."""

from lib.broker import Broker, ottla_binary
from lib.case import case, equal, main, run
from lib.door import Door
from lib.sasl import Guarded


def with_records(broker):
    """A topic with 100 records, all of which a group has read."""
    to = ["-b", broker.bootstrap]
    run([ottla_binary(), "topic", "create", "orders", "-p", "1", *to])
    lines = "".join(f'{{"key":"k{i}","value":{{"n":{i},"text":"a & b"}}}}\n' for i in range(100))
    run([ottla_binary(), "produce", "orders", "-f", "json", *to], stdin=lines.encode())
    run([ottla_binary(), "consume", "orders", "-g", "readers", "-e", *to])


@case(seconds=170, needs=("browser",))
def offsets():
    with Broker("ottla") as broker:
        with_records(broker.start())
        with Door(broker.bootstrap) as door:
            door.browse("console", "offsets")


@case(seconds=170, needs=("browser",))
def sent_again():
    with Broker("ottla") as broker, Door(broker.start().bootstrap) as door:
        door.v3("topics", "POST", {"topic_name": "bytes", "partitions_count": 1})
        sent = [{"type": "BINARY", "data": "AP8="}, {"type": "STRING", "data": "a\r\nb"}]
        for value in sent:
            door.v3("topics/bytes/records", "POST", {"key": value, "value": value})
        door.browse("console", "resend")
        found = [(line["key"], line["value"]) for line in door.messages("bytes", **{"from": "start"})[:-1]]
        equal(found[2:], found[:2], "the records that were sent again")


@case(seconds=170, needs=("browser",))
def exports():
    with Broker("ottla") as broker:
        broker.start()
        run([ottla_binary(), "topic", "create", "orders", "-p", "1", "-b", broker.bootstrap])
        lines = "".join(f'{{"key":"k{i}","value":"=1+{i + 1}"}}\n' for i in range(6000))
        run([ottla_binary(), "produce", "orders", "-f", "json", "-b", broker.bootstrap], stdin=lines.encode())
        with Door(broker.bootstrap) as door:
            door.browse("console", "exports")


@case(seconds=170, needs=("browser",))
def login():
    options = ("-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=SCRAM-SHA-256")
    with Guarded().start() as broker, Door(broker.guarded, *options) as door:
        door.browse("console", "login")


@case(seconds=170, needs=("browser",))
def a_cluster_that_dies():
    with Broker("ottla") as broker, Door(broker.start().bootstrap) as door:
        broker.stop()
        door.browse("console", "failing")


if __name__ == "__main__":
    main()
