"""Records by key, value, header or condition, in REST and in the console (browser/find.js)."""

import json

from lib.broker import Broker
from lib.case import case, check, equal, main, wait_for
from lib.keys import create, fill, produce, unindexed
from lib.web import Web

NOW = 1_700_000_000_000


def with_orders(to):
    """The key 4711 is written twice and then deleted, among 3,000 others."""
    create(to, partitions=2)
    for age, value in enumerate((b'{"total":5}', b'{"total":500}', None)):
        produce(to, [(b"4711", value, [("step", b"%d" % age)]), (b"\0\xff", b"binary", ())], age % 2, now=NOW + age)
        fill(to, range(1000), age % 2, now=NOW + age)
    wait_for(lambda: not unindexed(to, 0) and not unindexed(to, 1), "the index")


def steps(lines):
    return [line["headers"][0]["value"]["text"] for line in lines[:-1]]


@case(needs=())
def rest():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        with_orders(broker.bootstrap)
        history = web.messages("t", key="4711")
        equal((steps(history), history[0]["value"]), (["2", "1", "0"], None), "the history")
        check(history[-1].pop("seen") < 600, "more than the key's blocks was read")
        equal(history[-1], {"end": "all", "index": "used", "compaction": False, "retention": False, "note": None}, "its end")
        check(web.messages("t", key="4712")[-1]["seen"] < 200, "the topic was read for a key that it lacks")
        equal(steps(web.messages("t", key="4711", newest="true")), ["2"], "the newest")
        equal(steps(web.messages("t", key="4711", partition=0, **{"from": "start"})), ["0", "2"], "forwards")
        equal(steps(web.messages("t", key="4711", partition=0, **{"from": 1})), ["2"], "from an offset")
        equal(len(web.messages("t", key_base64="AP8=")), 3 + 1, "a key that is no text")
        equal(steps(web.messages("t", value=":500")), ["1"], "by value")
        equal(steps(web.messages("t", header="step=2")), ["2"], "by header")
        equal(steps(web.messages("t", where="value.total < 100")), ["0"], "by a condition")
        with web.open("/api/topics/t/messages?value=nowhere") as answer:
            left = [json.loads(line)["progress"]["left"] for line in answer.readlines()[:-1]]
        check(len(left) > 2 and left == sorted(left, reverse=True) and left[0] > 1000 and left[-1] == 0, f"a scan's progress: {left}")
        for query in ("where=value", "where=" + "(" * 2000, "where=" + "x" * 4000, "key_base64=*", "key=a&key_base64=YQ==", "newest=true&from=start"):
            equal(web.ask(f"/api/topics/t/messages?{query}")[0], 400, query[:30])
        equal(web.ask("/api/topics/t/messages?key=a&partition=2")[0], 404, "another partition")


@case(seconds=170, needs=("browser",))
def console():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        with_orders(broker.bootstrap)
        web.browse("find", "find")


if __name__ == "__main__":
    main()
