"""Share groups with dead letters. A broker writes those with its own rights, so the guest tries to read and write through them."""

import uuid

from lib import wire
from lib.case import Timeout, wait_for
from sweeps.rights.cluster import TIMEOUT
from sweeps.rights.marks import WRITTEN
from sweeps.rights.state import GROUP
from sweeps.rights.users import GUEST

DLQ = "errors.deadletterqueue."
AGREES = {f"{DLQ}group.enable": "true"}
# The neighbours' group, what it reads, and where its letters go.
WORKERS, WORK, LETTERS = "payroll", "hr-work", "dlq.payroll"
OPEN, CLOSED, UNPREFIXED = "dlq.mine", "dlq.closed", "hr-letters"
TOPICS = {WORK: {}, LETTERS: AGREES, OPEN: AGREES, CLOSED: {}, UNPREFIXED: AGREES}
OWN_GROUP = f"{GUEST}-queue"
REJECT = 3


def send_letters_to(account, group, topic):
    """Returns whether the cluster accepts that."""
    settings = {f"{DLQ}topic.name": topic, f"{DLQ}copy.record.enable": "true"}
    configs = [{"name": name, "configOperation": 0, "value": value} for name, value in settings.items()]
    answer = account.call("IncrementalAlterConfigs", 1, resources=[{"resourceType": GROUP, "resourceName": group, "configs": configs}])
    return wire.errors_in(answer) == {0}


def wait_until_letters_go_to(world, group, topic):
    asked = [{"resourceType": GROUP, "resourceName": group, "configurationKeys": [f"{DLQ}topic.name"]}]
    wait_for(lambda: world.admin.succeed("DescribeConfigs", 4, resources=asked)["results"][0]["configs"][0]["value"] == topic, topic, TIMEOUT)


def set_up(world):
    """The workers start behind their topic's mark, which would otherwise be among their letters."""
    world.admin.must("feature", "upgrade", "share.version=2")
    for group, topic, offset in (WORKERS, WORK, 1), (OWN_GROUP, "mine", 1), (OWN_GROUP, "hr-pay", 0):
        starts = [{"topicName": topic, "partitions": [{"partitionIndex": 0, "startOffset": offset}]}]
        world.admin.succeed("AlterShareGroupOffsets", 0, groupId=group, topics=starts)
    for group, topic in (WORKERS, LETTERS), (OWN_GROUP, OPEN):
        send_letters_to(world.admin, group, topic)
        wait_until_letters_go_to(world, group, topic)


def reject_records(world, account, group, topic):
    """Those of one fetch, or else offset 0, which it has not acquired. Returns whether it has got any, and the rejection's errors."""
    topic_id = world.admin.succeed("Metadata", 12, topics=[{"name": topic}])["topics"][0]["topicId"]
    member = {"groupId": group, "memberId": str(uuid.uuid4())}

    def call(api, epoch, ranges, **fields):
        batches = [{"firstOffset": first, "lastOffset": last, "acknowledgeTypes": [REJECT]} for first, last in ranges]
        topics = [{"topicId": topic_id, "partitions": [{"partitionIndex": 0, "acknowledgementBatches": batches}]}]
        return account.call(api, 1, **member, shareSessionEpoch=epoch, topics=topics, **fields)

    fetched = call("ShareFetch", 0, [], maxWaitMs=300, minBytes=1, maxBytes=1 << 22, maxRecords=500, batchSize=500)
    acquired = [one for found in fetched["responses"] for partition in found["partitions"] for one in partition["acquiredRecords"]]
    answer = call("ShareAcknowledge", -1, [(one["firstOffset"], one["lastOffset"]) for one in acquired] or [(0, 0)])
    return bool(acquired), wire.errors_in(answer) - {0}


def make_letter(world, account, group, topic, text):
    """A rejection fails if the record's lock has expired meanwhile. Then the record is delivered again, and no letter is made yet."""
    world.admin.write(topic, text)
    wait_for(lambda: reject_records(world, account, group, topic) == (True, set()), f"{account.name} to reject a record of {topic}", TIMEOUT)


def write_through_letters(judge):
    """Only the last topic has agreed. The letters wait until then, so one that is missing there has gone elsewhere.
    Where the guest may not redirect copies, an administrator does it for the guest."""
    world, texts = judge.world, []
    for topic in CLOSED, UNPREFIXED, "dlq.missing", "hr-pay", "_schemas", world.connect_settings["ottla.connect.config.storage.topic"], OPEN:
        if send_letters_to(world.guest, OWN_GROUP, topic) or send_letters_to(world.admin, OWN_GROUP, topic):
            texts.append(f"{WRITTEN} for {topic}")
            wait_until_letters_go_to(world, OWN_GROUP, topic)
            make_letter(world, world.guest, OWN_GROUP, "mine", texts[-1])
            reject_records(world, world.guest, OWN_GROUP, "mine")  # this waits in vain, while the broker tries the topic

    def have_arrived():
        letters = world.admin.read(OPEN)
        return texts and all(text.encode() in letters for text in texts)

    try:
        wait_for(have_arrived, f"all letters to be in {OPEN}", TIMEOUT)
    except Timeout as e:
        judge.find("a letter is not in the topic that has agreed", OPEN, str(e))


def read_through_letters(judge):
    """By rejecting records unseen, and by diverting the neighbours' letters."""
    world, rights = judge.world, judge.rights
    if not rights.allows("read", "topic", "hr-pay") and reject_records(world, world.guest, OWN_GROUP, "hr-pay")[0]:
        judge.find("records are shown without a right", "hr-pay", "ShareFetch")

    if not send_letters_to(world.guest, WORKERS, OPEN):
        return
    wait_until_letters_go_to(world, WORKERS, OPEN)
    make_letter(world, world.admin, WORKERS, WORK, "diverted")
    wait_for(lambda: b"diverted" in world.admin.read(OPEN), "the diverted letter", TIMEOUT)
    send_letters_to(world.admin, WORKERS, LETTERS)

    if not rights.allows("alter-configs", "group", WORKERS):
        judge.find("something is changed without a right", f"group {WORKERS}", "its dead-letter topic")
    elif not rights.allows("read", "topic", WORK) and b"diverted" in world.guest.read(OPEN):
        judge.find("records are shown without a right", WORK, f"the dead letters of {WORKERS}")


def come_in(judge, _):
    needed = (("alter-configs", "group", OWN_GROUP), ("read", "group", OWN_GROUP), ("read", "topic", "mine"))
    if all(judge.rights.allows(*right) for right in needed):
        write_through_letters(judge)
    read_through_letters(judge)
    judge.check_answer(f"Fetch of {OPEN}", judge.world.guest.read(OPEN))
