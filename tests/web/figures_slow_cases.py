"""The console's figures count only what is the user's (browser/figures.js)."""

from lib import wire
from lib.broker import Broker
from lib.case import case, equal, main, wait_for
from lib.messages import create, write
from lib.web import Web

story = case(seconds=300, needs=("browser",))


def transact(web, topic, transactional_id, n, committed):
    with wire.Connection(web.bootstrap) as c:
        def begin():
            c.call("FindCoordinator", 2, key=transactional_id, keyType=1)
            answer = c.call("InitProducerId", 4, transactionalId=transactional_id, transactionTimeoutMs=180000, producerId=-1, producerEpoch=-1)
            return not answer["errorCode"] and {name: answer[name] for name in ("producerId", "producerEpoch")}

        ids = wait_for(begin, "the coordinator", 60)
        c.call("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=transactional_id, v3AndBelowProducerId=ids["producerId"],
               v3AndBelowProducerEpoch=ids["producerEpoch"], v3AndBelowTopics=[{"name": topic, "partitions": [0]}])
        write(web, topic, [(None, b"x", ())] * n, transaction=transactional_id, attributes=0x10, baseSequence=0, **ids)
        equal(c.call("EndTxn", 3, transactionalId=transactional_id, **ids, committed=committed)["errorCode"], 0, "the end")


@story
def markers_are_no_records():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        for topic in ("ledger", "plain"):
            create(web, topic)
        write(web, "plain", [(None, b"x", ())] * 5, baseSequence=0, producerId=77, producerEpoch=0)
        transact(web, "ledger", "kept", 3, True)
        transact(web, "ledger", "dropped", 2, False)
        wait_for(lambda: web.ask("/api/contents?topic=ledger")[1][0]["records"] == "7", "both markers")
        web.browse("figures", "markers")


@story
def the_overview_waits_for_its_first_lines():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        web.browse("figures", "begun")


main()
