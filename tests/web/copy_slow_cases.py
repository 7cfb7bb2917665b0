"""Copies and replays of records, by their routes and in the console (browser/messages.js)."""

import contextlib
import json
import pathlib
import signal
import struct

from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for
from lib.connect import TIMEOUT, PLAIN_JSON, STRINGS, ConnectNode
from lib.messages import NOW, create, stored, write
from lib.nodes import BOTH, Nodes
from lib.proxy import PRODUCE, Proxy
from lib.web import AUTHORIZER, Web, allow

story = case(seconds=180, needs=())
VALIDATED = {"ottla.value.validation": "schema", "ottla.invalid.records": "dead-letter"}


@contextlib.contextmanager
def console():
    with Broker("ottla") as broker, Web(broker.start().bootstrap) as web:
        yield web


def portions(web, path, **body):
    """The answers of a whole run."""
    answers = []
    while not answers or not answers[-1]["done"]:
        status, answer = web.ask(f"/api/topics/{path}", "POST", body)
        check(status == 200 and len(answers) < 100, answer)
        body.update(after=answer["after"], before=answer["before"])
        answers.append(answer)
    return answers


def total(answers, what):
    return sum(topic[what] for answer in answers for topic in answer["topics"])


def failures(answers):
    return [failure for answer in answers for failure in answer["failed"]]


def configure(web, topic, name, value):
    equal(web.v3(f"topics/{topic}/configs/{name}", "PUT", {"value": value})[0], 204, name)
    wait_for(lambda: web.v3(f"topics/{topic}/configs/{name}")[1]["value"] == value, name)


@story
def a_copy_is_exact():
    odd = [(None, None, []), (b"", b"", [("h", None), ("h", b""), ("", b"\xff")]), (b"\xff\0", b"\xfe" * (5 << 20), []), (b"after", b"it", [])]
    many = [(b"k", b"%d" % n, []) for n in range(3000)]
    with console() as web:
        for topic in ("from", "to", "some"):
            create(web, topic, 2, {"max.message.bytes": str(8 << 20)})
        write(web, "from", odd, 0)
        write(web, "from", many, 1, range(3000))

        preview = portions(web, "from/copy", to="to")
        equal((total(preview, "records"), stored(web, "to", 0), stored(web, "to", 1)), (3004, [], []), "the preview")
        write(web, "from", [(b"k", b"later than the preview", [])], 1, [3000])
        answers = portions(web, "from/copy", to="to", execute=True, keep_partitions=True, keep_timestamps=True, before=preview[0]["before"])
        check(len(answers) > 1, "it was only one portion")
        equal((total(answers, "written"), stored(web, "to", 0), stored(web, "to", 1)), (3004, odd, many), "the copy")
        equal(web.messages("to", limit=1)[0]["timestamp"], NOW + 2999, "the last record's time")

        portions(web, f"from/copy?key=k&value=99&until={NOW + 300}", to="some", execute=True)
        found = web.messages("some")[:-1]
        equal([(r["value"]["text"], r["timestamp"] > NOW + 3000) for r in found], [("299", True), ("199", True), ("99", True)], "a search")


@story
def a_wrong_request_writes_nothing():
    with console() as web:
        create(web, "from", 2)
        create(web, "to")
        write(web, "from", [(b"k", b"v", [])])
        wrong = [("copy", {"to": None}, "name the topic"), ("copy", {"to": "from"}, "already"), ("copy", {"to": "typo"}, "not exist"),
                 ("copy", {"to": "a b"}, "valid name"), ("copy", {"to": "_schemas"}, "internal"), ("copy", {"keep_partitions": True}, "too few"),
                 ("copy?kye=a", {}, "kye"), ("copy?limit=1", {}, "limit"), ("copy", {"key": "a"}, "query"), ("copy", {"after": "0"}, "before"),
                 ("copy?header=a&header=b", {}, "twice"), ("copy", {"topics": ["to"]}, "for a replay"), ("replay", {}, "came from"),
                 *(("replay", {"to": None, "topics": topics}, "list the topics") for topics in (None, [], "to", [1]))]
        for path, body, words in wrong:
            status, answer = web.ask(f"/api/topics/from/{path}", "POST", {"to": "to", "execute": True, **body})
            check(status == 400 and words in answer["message"], f"{path} {body}: {answer}")

        with Web(web.bootstrap, "--read-only") as reader:
            equal(total(portions(reader, "from/copy", to="to"), "records"), 1, "a preview in a read-only console")
            equal(reader.ask("/api/topics/from/copy", "POST", {"to": "to", "execute": True})[0], 403, "a copy there")
        equal((stored(web, "to"), web.v3("topics/typo")[0]), ([], 404), "afterwards")


@story
def the_preview_knows_the_users_rights():
    settings = {**AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"}
    with Broker("ottla", extra=settings) as broker, Web(broker.start().bootstrap) as web:
        for topic in ("from", "to"):
            create(web, topic)
        equal(web.v3("acls", "POST", allow("User:ANONYMOUS", "READ", "to"))[0], 201, "only Read")
        wait_for(lambda: "Write permission" in web.ask("/api/topics/from/copy", "POST", {"to": "to"})[1].get("message", ""), "the refusal")


def with_keyless_records(web):
    create(web, "mixed")
    create(web, "compacted", 1, {"cleanup.policy": "compact"})
    write(web, "mixed", [(key, b"%d" % n, []) for n, key in enumerate((b"a", None, None, b"b", None))])


@story
def refused_records_are_named():
    with console() as web:
        with_keyless_records(web)
        answers = portions(web, "mixed/copy", to="compacted", execute=True)
        failed = [(f["first"], f["last"], f["records"], f["in_doubt"]) for f in failures(answers)]
        equal(failed, [("1", "2", 2, False), ("4", "4", 1, False)], "failed")
        equal((total(answers, "written"), [value for _, value, _ in stored(web, "compacted")]), (2, [b"0", b"3"]), "written")


def spring(prefix):
    return [(f"{prefix}original-topic", b"orders"), (f"{prefix}original-partition", struct.pack(">i", 2)),
            (f"{prefix}original-offset", struct.pack(">q", 9)), (f"{prefix}original-timestamp", struct.pack(">q", NOW - 5)),
            (f"{prefix}exception-message", b"why")]


def plain(prefix, reason, topic=b"orders", partition=b"2"):
    return [(f"{prefix}topic", topic), (f"{prefix}partition", partition), (f"{prefix}{reason}", b"why")]


@story
def dead_letters_go_back_to_their_origin():
    kinds = [plain("ottla.dlq.", "reason"), plain("__streams.errors.", "message"), plain("__dlq.errors.", "message"),
             [("x-original-topic", b"orders"), ("x-original-partition", b"2"), ("x-exception-message", b"why")],
             plain("__connect.errors.", "exception.message", b"earlier", b"0") + plain("__connect.errors.", "exception.message"),
             spring("kafka_dlt-"), spring("kafka_") + [("retry_topic-attempts", b"\3")], spring("x-")]
    strays = [plain("ottla.dlq.", "reason", topic, b"7") for topic in (b"small", b"gone", b"dlq", b"__consumer_offsets", b"")] + [[]]
    own = [("x-original-url", b"/"), ("empty", None)]
    with console() as web:
        for topic, partitions in (("dlq", 1), ("orders", 5), ("small", 1)):
            create(web, topic, partitions)
        write(web, "dlq", [(b"%d" % n, b"\xff", own + headers) for n, headers in enumerate(kinds + strays)])
        shown = [r["dead_letter"] for r in web.messages("dlq", limit=len(kinds), **{"from": "start"})[:-1]]
        added = [list(range(len(own), len(own + headers))) for headers in kinds]
        common = {"topic": "orders", "reason": "why", "returned": False, "leader_epoch": 0}
        equal(shown, [{**common, "added_headers": indexes} for indexes in added], "what a search shows")

        answers = portions(web, "dlq/replay", execute=True, label="first", keep_timestamps=True,
                           topics=["orders", "small", "gone", "dlq", "__consumer_offsets"])
        equal(stored(web, "orders", 2), [(b"%d" % n, b"\xff", [*own, ("ottla.replay", b"first")]) for n in range(len(kinds))], "the records")
        equal([r["timestamp"] for r in web.messages("orders")[:-1]], [NOW - 5] * 3 + [NOW] * 5, "their times")
        equal(len(stored(web, "small")), 1, "a record whose partition is gone")
        equal([f["topic"] for f in failures(answers)], ["gone", "dlq", "__consumer_offsets"], "refused")
        equal(sum(answer["no_origin"] for answer in answers), 2, "records that name no topic")


@story
def a_letter_without_content_is_no_tombstone():
    origin = plain("__dlq.errors.", "message", partition=b"0")
    with console() as web:
        for topic in ("dlq", "orders"):
            create(web, topic, 1)
        write(web, "dlq", [(None, None, origin), (b"large", None, [*origin, ("ottla.dlq.omitted", b"why")]), (b"deleted", None, origin)])

        answers = portions(web, "dlq/replay", execute=True, label="first", topics=["orders"])
        equal(stored(web, "orders", 0), [(b"deleted", None, [("ottla.replay", b"first")])], "only the real tombstone")
        equal(sum(answer["no_content"] for answer in answers), 2, "left out")


def letters(*topics):
    return [(b"k", b"%d" % n, [("ottla.dlq.topic", topic)]) for n, topic in enumerate(topics)]


def replay(web, query="", topics=("a", "b"), **body):
    """How many letters it has written, and how many it has left out as replayed."""
    answers = portions(web, f"dlq/replay?{query}", execute=True, topics=topics, **body)
    return total(answers, "written"), sum(answer["replayed"] for answer in answers)


def replayed(web, query=""):
    return [(r["partition"], int(r["first"]), int(r["last"])) for r in web.ask(f"/api/topics/dlq/replayed?{query}")[1]["ranges"]]


@story
def only_written_letters_count_as_replayed():
    with console() as web:
        create(web, "dlq", 2)
        create(web, "a", 1, {"cleanup.policy": "compact"})
        write(web, "dlq", [*letters(b"a", b"a", b"b", b"a", b"a"), (None, b"5", [("ottla.dlq.topic", b"a")])])
        write(web, "dlq", letters(b"b"), 1)

        portions(web, "dlq/replay")
        equal(web.v3("topics/__ottla_replays")[0], 404, "the list after a preview")
        equal(replay(web, "value=3"), (1, 0), "one letter")
        equal(replay(web), (3, 1), "all, while b is missing and a refuses a record without a key")
        equal(replayed(web), [(0, 0, 1), (0, 3, 3), (0, 4, 4)], "what was recorded")
        equal(replayed(web, "after=2.0&before=4.1"), [(0, 3, 3)], "of a page")

        create(web, "b")
        configure(web, "a", "cleanup.policy", "delete")
        with Web(web.bootstrap) as other:
            equal([replay(other, topics=["a"]), replay(other), replay(other)], [(1, 4), (2, 5), (0, 7)], "in another process")
        equal([replay(web, include_replayed=True), replay(web)], [(7, 0), (0, 7)], "again on request")
        equal(web.ask("/api/groups")[1], [], "the groups")

        equal(web.v3("topics/dlq", "DELETE")[0], 204, "delete")
        create(web, "dlq")
        write(web, "dlq", letters(b"a"))
        equal(replay(web), (1, 0), "a new topic of the same name")


@story
def a_letter_that_validation_diverts_does_not_count_as_replayed():
    settings = {**AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"}
    with Broker("ottla", extra=settings) as broker, Web(broker.start().bootstrap) as web:
        create(web, "dlq")
        create(web, "a", 2, VALIDATED)
        schema = {"schemaType": "JSON", "schema": '{"enum": [1, 2, 4]}'}
        equal(web.ask("/subjects/a-value/versions", "POST", schema, {"Content-Type": "application/json"})[0], 200, "register")
        write(web, "dlq", [(None, b"%d" % n, plain("ottla.dlq.", "reason", b"a", b"%d" % (n % 2))) for n in range(6)])

        answers = portions(web, "dlq/replay", execute=True, topics=["a"])
        equal((replayed(web), {answer["not_recorded"] for answer in answers}), ([(0, 1, 2), (0, 4, 4)], {None}), "what was recorded")

        equal(web.v3("acls", "POST", allow("User:ANONYMOUS", "WRITE", "a"))[0], 201, "only Write")
        wait_for(lambda: "Read permission on a," in (portions(web, "dlq/replay")[0]["not_recorded"] or ""), "the preview to warn")
        equal([replay(web), replay(web)], [(3, 3)] * 2, "when nothing can be read back")


@story
def a_letter_that_follows_a_truncation_is_not_skipped():
    """A dead letter may keep the timestamp of its original, so a new one need not be newer."""
    with Nodes(BOTH, "broker", "broker", unclean_leader_election_enable="true") as nodes, Web(nodes[1].bootstrap) as web:
        for topic, replicas in (("dlq", "2:3"), ("a", "1"), ("__ottla_replays", "1")):
            configs = ("-c", "retention.ms=-1", "-c", "min.insync.replicas=1")
            run([ottla_binary(), "topic", "create", topic, "--assignment", replicas, *configs, "-b", web.bootstrap])

        # Node 3 misses the second letter.
        for stopping in (nodes[3], nodes[2]):
            write(nodes[2], "dlq", letters(b"a"))
            equal(replay(web)[0], 1, "before the truncation")
            stopping.signal(signal.SIGTERM)
            stopping.ended()

        nodes[3].start()
        wait_for(lambda: nodes[1].partitions("dlq")[0]["leaderId"] == 3, "the unclean election", 60)
        write(nodes[3], "dlq", [(b"k", b"new", [("ottla.dlq.topic", b"a")])])
        equal([int(r["offset"]) for r in web.messages("dlq")[:-1]], [1, 0], "the offsets after the truncation")
        equal([replay(web), replay(web)], [(1, 1), (0, 2)], "after the truncation")

        write(nodes[3], "dlq", letters(b"a"))
        equal([replay(web, include_replayed=True), replay(web)], [(3, 0), (0, 3)], "neighbours of two leader epochs")


@story
def the_list_of_replays_has_gaps_and_forgets():
    with console() as web:
        for topic in ("dlq", "a", "b"):
            create(web, topic)
        write(web, "dlq", letters(*[b"a", b"b"] * 3000))
        equal([replay(web, topics=["a"]), replay(web), replay(web)], [(3000, 0), (3000, 3000), (0, 6000)], "every other letter")

        # The record of an older letter at this offset, as after a truncation; and some that make no sense.
        topic_id = web.ask("/api/topics/dlq/partitions")[1][0]["topic_id"]
        strays = {"/0/0/6000/1": f"{NOW - 1} 6000-6000", "": "1 0-9", "/x": "-", "/0/0/a": "", "/0": f"{NOW} 6000-6000"}
        nonsense = ("6000", "-6000 x", "0-9999 except 6000", "7000-6000", f"0-{2**64}", "0-9999 " * 50_000 + "x", "-" * 100_000)
        strays.update({f"/0/0/{n}": f"{NOW} {ranges}" for n, ranges in enumerate(nonsense)})
        write(web, "__ottla_replays", [((topic_id + key).encode(), value.encode(), []) for key, value in strays.items()])
        write(web, "dlq", letters(b"a"))
        equal(web.ask("/api/topics/dlq/purge", "POST", {"partitions": [{"partition": 0, "before": "6000"}]})[0], 204, "purge")
        equal((replay(web), set(replayed(web))), ((1, 0), {(0, 6000, 6000)}), "after the old letters are gone")


@story
def the_list_of_replays_forgets_deleted_topics() -> None:
    with console() as web:
        for topic in ("dlq", "other", "a"):
            create(web, topic)
        former, other = (web.ask(f"/api/topics/{topic}/partitions")[1][0]["topic_id"] for topic in ("dlq", "other"))
        write(web, "dlq", letters(b"a"))
        equal(replay(web), (1, 0), "the first replay")
        write(web, "__ottla_replays", [(f"{other}/0/0/0/1".encode(), f"{NOW} 0-0".encode(), [])])

        equal(web.v3("topics/dlq", "DELETE")[0], 204, "the deletion")
        create(web, "dlq")
        write(web, "dlq", letters(b"a"))
        equal(replay(web), (1, 0), "the replay from the new topic")

        said = run([ottla_binary(), "consume", "__ottla_replays", "-e", "-f", "json", "-b", web.bootstrap])
        newest = {record["key"]: record["value"] for record in map(json.loads, said.splitlines())}
        marked = {key.split("/")[0] for key, value in newest.items() if value}
        equal((former in marked, other in marked, len(marked)), (False, True, 2), "the topics that have marks")


@story
def a_replay_says_when_it_is_not_recorded():
    settings = {**AUTHORIZER, "super.users": "User:admin", "allow.everyone.if.no.acl.found": "true"}
    with Broker("ottla", extra=settings) as broker, Web(broker.start().bootstrap) as web:
        for topic in ("dlq", "a"):
            create(web, topic)
        write(web, "dlq", letters(b"a"))

        for operation, member, lacking in (("DESCRIBE", "replays_unknown", "Read"), ("READ", "not_recorded", "Write")):
            equal(web.v3("acls", "POST", allow("User:ANONYMOUS", operation, "__ottla_replays"))[0], 201, operation)
            wait_for(lambda m=member, word=lacking: word in (portions(web, "dlq/replay")[0][m] or ""), f"the preview to miss {lacking}")
            equal(replay(web), (1, 0), "a replay all the same")


@story
def no_letter_is_replayed_while_the_list_is_offline():
    with Nodes(BOTH, "broker") as nodes, Web(nodes[1].bootstrap) as web:
        for topic, node in (("dlq", 1), ("a", 1), ("__ottla_replays", 2)):
            run([ottla_binary(), "topic", "create", topic, "--assignment", str(node), "-c", "retention.ms=-1", "-b", web.bootstrap])
        write(web, "dlq", letters(b"a"))
        nodes[2].kill()

        status, answer = web.ask("/api/topics/dlq/replay", "POST", {"execute": True, "topics": ["a"]})
        check(status == 503 and "earlier replays" in answer["message"], answer)
        equal(stored(web, "a"), [], "the target")


@story
def a_letter_in_doubt_does_not_count_as_replayed():
    with Broker("ottla") as broker:
        proxy = Proxy(broker)
        broker.start()
        with Web(proxy.address) as web:
            for topic in ("dlq", "a"):
                create(web, topic)
            write(web, "dlq", letters(b"a"))

            proxy.api, proxy.loses = PRODUCE, "answer"
            with web.open("/api/topics/dlq/replay", "POST", {"execute": True, "topics": ["a"]}, timeout=120) as response:
                answer = json.load(response)
            equal((answer["failed"][0]["in_doubt"], answer["not_recorded"]), (True, None), "the letter, and a failed attempt to record it")


def with_forged_letters(web):
    for topic in ("bills", "bills.DLT", "payouts"):
        create(web, topic)
    names = (b"bills", b"payouts", b"_schemas", b"..", "bills\u200b".encode())
    write(web, "bills.DLT", [(b"k", b"v", [("kafka_dlt-original-topic", name)]) for name in names])


@story
def a_forged_header_chooses_no_target():
    with console() as web:
        with_forged_letters(web)
        offered = [r["dead_letter"]["topic"] for r in web.messages("bills.DLT") if "dead_letter" in r]
        equal(offered, ["payouts", "bills"], "the topics that a record's buttons name")

        answers = portions(web, "bills.DLT/replay", execute=True, topics=["bills"])
        equal([sum(answer[why] for answer in answers) for why in ("other_topics", "no_origin")], [2, 2], "left out")
        equal((len(stored(web, "bills")), stored(web, "payouts")), (1, []), "written")


@story
def a_connector_gets_its_dead_letter_again():
    with ConnectNode() as node:
        web, file = node.web, pathlib.Path(node.path("out"))
        create(web, "lines", 3, {"segment.ms": str(2**62)})  # stored() reads one segment, and the replay is years after NOW
        create(web, "dead")
        forged = ("kafka_dlt-original-topic", b"payouts")
        write(node, "lines", [(None, b"{broken", [forged])], 2)
        node.create("out", {"connector.class": "FileStreamSink", "file": str(file), "topics": "lines", **PLAIN_JSON, "errors.tolerance": "all",
                            "errors.deadletterqueue.topic.name": "dead", "errors.deadletterqueue.context.headers.enable": "true"})
        node.wait_records("dead", 1)

        portions(web, "dead/replay", execute=True, topics=["lines"])
        equal(stored(node, "lines", 2)[1:], [(None, b"{broken", [forged, ("ottla.replay", b"dead")])], "the replayed record")
        node.wait_records("dead", 2)
        equal([r["dead_letter"]["returned"] for r in web.messages("dead")[:-1]], [True, False], "it has failed again")

        wait_for(lambda: any(o["offset"]["kafka_offset"] == 2 for o in node.offsets("out")), "the connector to pass both", TIMEOUT)
        node.stop("out")
        wait_for(lambda: not node.status("out")["tasks"], "the task's end", TIMEOUT)
        node.change("out", STRINGS)
        node.resume("out")
        node.wait_running("out")
        equal(total(portions(web, "dead/replay", execute=True, topics=["lines"], include_returned=True), "written"), 1, "the second replay")
        wait_for(lambda: file.exists() and b"{broken" in file.read_bytes(), "the line in the sink's file", TIMEOUT)


@story
def a_broker_dies_in_a_copy():
    """It stores a batch, but its answer is lost. Then it is killed."""
    records = [(b"%d" % n, b"x" * 600_000, []) for n in range(5)]
    with Broker("ottla") as broker:
        proxy = Proxy(broker)
        broker.start()
        with Web(proxy.address) as web:
            for topic in ("from", "to"):
                create(web, topic)
            for one in records:
                write(web, "from", [one])

            proxy.api, proxy.loses = PRODUCE, "answer"
            body = {"to": "to", "execute": True}
            with web.open("/api/topics/from/copy", "POST", body, timeout=120) as response:
                answer = json.load(response)
            resume_at = int(answer["after"])
            equal((total([answer], "written"), sum(f["records"] for f in answer["failed"])), (0, resume_at), "written and failed")
            equal((answer["failed"][0]["first"], answer["failed"][0]["in_doubt"]), ("0", True), "the stored record")

            broker.kill()
            body.update(after=answer["after"], before=answer["before"])
            status, refusal = web.ask("/api/topics/from/copy", "POST", body)
            equal((status, refusal["error_code"]), (502, 502), "a refusal, after which the console offers to continue")

            broker.start()
            proxy.is_down = False
            wait_for(lambda: web.ask("/api/topics/from/copy", "POST", {"to": "to"})[0] == 200, "the broker", TIMEOUT)
            equal(failures(portions(web, "from/copy", **body)), [], "failures in the rest")
            equal(stored(web, "to"), records[:1] + records[resume_at:], "the target")


@story
def a_record_that_fails_again_does_not_loop():
    with console() as web:
        create(web, "orders", 1, VALIDATED)
        for n in range(4):
            write(web, "orders", [(b"%d" % n, b"x" * 600_000, [])])

        answers = portions(web, "orders.dlq/replay", execute=True, topics=["orders"])
        check(len(answers) > 1, "it was only one portion")
        equal([r["dead_letter"]["returned"] for r in web.messages("orders.dlq")[:-1]], [True] * 4 + [False] * 4, "the queue")
        preview = portions(web, "orders.dlq/replay")
        equal((total(preview, "records"), sum(answer["returned"] for answer in preview)), (4, 4), "the next preview")

        answers = portions(web, "orders.dlq/replay?header=ottla.replay", execute=True, include_returned=True, topics=["orders"])
        letters = stored(web, "orders.dlq")
        equal((total(answers, "written"), len(letters), len(letters[-1][2])), (4, 12, len(letters[4][2])), "once more, and with no more headers")


@case(seconds=400, needs=("browser",))
def in_the_console():
    with console() as web:
        with_keyless_records(web)
        with_forged_letters(web)
        create(web, "orders", 1, VALIDATED)
        write(web, "orders", [(b"order-%d" % n, b'{"total":%d}' % n, []) for n in range(3)])
        for topic in ("large", "stopped"):
            create(web, topic)
        for n in range(5):
            write(web, "large", [(b"%d" % n, b"x" * 600_000, [])])

        web.browse("messages", "replay", stop_validating=lambda: configure(web, "orders", "ottla.value.validation", "none"),
                   stop_compacting=lambda: configure(web, "compacted", "cleanup.policy", "delete"))
        orders = [(value, [name for name, _ in headers]) for _, value, headers in stored(web, "orders")]
        equal(orders, [(b"edited", []), (b'{"total":1}', ["ottla.replay"])], "a letter that was edited, and then replayed alone")
        equal([value for _, value, _ in stored(web, "compacted")], [b"0", b"3", b"1", b"2", b"4"], "a copy with a retry")
        equal((len(stored(web, "bills")), stored(web, "payouts")), (1, []), "a replay with forged headers")
        equal(stored(web, "stopped"), stored(web, "large"), "a copy that was stopped and continued")


main()
