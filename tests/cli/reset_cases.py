"""Every command that resets offsets plans the same ones, and refuses the same partitions. The broker is canned: its topic t has the
offsets 10 to 20, and the group g is at 15."""
import os
import subprocess
import tempfile

from canned import NODE, Canned
from lib.case import case, check, equal, main, run

START, COMMITTED, END = 10, 15, 20
LATEST, NOT_LEADER, GROUP_ID_NOT_FOUND = -1, 6, 69

class Resets:
    """The broker, and the commands. leader -1: the partition has none. error: of its leader's answers to ListOffsets."""

    def __init__(self, leader=NODE, error=0):
        self.error, self.written = error, []
        self.folder = tempfile.TemporaryDirectory()
        run([os.environ["OTTLA"], "install-kafka-names", self.folder.name])

        def no_group(request):
            return {"groups": [{"groupId": g, "errorCode": GROUP_ID_NOT_FOUND} for g in request["groupIds"]]}

        committed = [{"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": COMMITTED}]}]
        self.broker = Canned(
            topics=[{"name": "t", "partitions": [{"partitionIndex": 0, "leaderId": leader, "replicaNodes": [NODE], "isrNodes": [NODE]}]}],
            DescribeGroups=lambda r: {"groups": [{"groupId": g, "groupState": "Empty"} for g in r["groups"]]},
            OffsetFetch=lambda r: {"groups": [{"groupId": g["groupId"], "topics": committed} for g in r["groups"]]},
            ShareGroupDescribe=no_group, ListOffsets=self.offsets, OffsetCommit=self.commit, AlterShareGroupOffsets=self.commit)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.broker.__exit__()
        self.folder.cleanup()

    def offsets(self, request):
        offset = END if request["topics"][0]["partitions"][0]["timestamp"] == LATEST else START
        return {"topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "errorCode": self.error, "offset": -1 if self.error else offset}]}]}

    def commit(self, request):
        partition = request["topics"][0]["partitions"][0]
        self.written.append(partition.get("committedOffset", partition.get("startOffset")))
        return {}

    def reset(self, command, *target):
        """The offsets that the command has written, and what it has said."""
        ottla, at = os.environ["OTTLA"], self.broker.bootstrap
        if command in ("group", "share"):
            words = [ottla, command, "reset", "g", "--topic", "t", "--execute", "-b", at]
        else:
            words = [f"{self.folder.name}/kafka-{command}.sh", "--bootstrap-server", at]
            if command.endswith("groups"):
                words += ["--reset-offsets", "--group", "g", "--topic", "t", "--execute"]
            else:
                words += ["--application-id", "g"] + ([] if "--intermediate-topics" in target else ["--input-topics", "t"])

        self.written = []
        got = subprocess.run([*words, *target], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120, check=False)
        return self.written, got.stdout

    def expect(self, offset, *command):
        written, said = self.reset(*command)
        equal(written, [offset], f"{command}, which said {said!r}")

TO_THE_END = [("group", "--to", "latest"), ("share", "--to", "latest"), ("consumer-groups", "--to-latest"), ("share-groups", "--to-latest"),
              ("streams-application-reset", "--to-latest"), ("streams-application-reset", "--intermediate-topics", "t")]

@case(needs=())
def offsets_stay_inside_the_log():
    with Resets() as resets:
        for command in TO_THE_END:
            resets.expect(END, *command)
        for wanted, offset in (("3", START), ("12", 12), ("99", END)):
            for command in ("group", "share"):
                resets.expect(offset, command, "--to", wanted)
            for command in ("consumer-groups", "streams-application-reset"):
                resets.expect(offset, command, "--to-offset", wanted)

@case(needs=())
def the_largest_shift_and_the_earliest_time():
    """The sum does not overflow, and the millisecond before 1970 is not taken for ListOffsets' -1, the latest offset."""
    with Resets() as resets:
        resets.expect(END, "group", "--shift", str(2**60))
        for command in ("consumer-groups", "streams-application-reset"):
            resets.expect(END, command, "--shift-by", str(2**63 - 1))
            resets.expect(START, command, "--to-datetime", "1969-12-31T23:59:59.999Z")

@case(needs=())
def a_time_that_does_not_exist_changes_nothing():
    with Resets() as resets:
        for text in ("2026-11-31T00:00:00.000", "2026-01-31T00:00:61.000", "2026-01-31T00:00:00.000+01:60"):
            written, said = resets.reset("consumer-groups", "--to-datetime", text)
            equal((written, "Unparseable date" in said), ([], True), f"{text}, with {said!r}")

@case(needs=())
def unknown_offsets_change_nothing():
    """To commit -1 in their place would make the group forget where it was."""
    for trouble in ({"leader": -1}, {"error": NOT_LEADER}):
        with Resets(**trouble) as resets:
            for command in TO_THE_END:
                written, said = resets.reset(*command)
                equal(written, [], f"what {command} has written with {trouble}")
                check("t-0" in said and "no leader" in said, f"{command} with {trouble} said {said!r}")

main()
