"""IcebergSink from end to end, judged by its metadata alone, so that it is quick and runs under the sanitizers."""

from lib import lake
from lib.case import case, equal, main, wait_for
from lib.connect import TIMEOUT, ConnectNode
from lib.lake_tables import EXPIRING, MAINTAINED, UPSERTS, Topic, summary
from lib.sinks import wait_committed


@case(seconds=240, needs=())
def upserts_are_committed_merged_and_served():
    with ConnectNode() as node:
        topic = Topic(node.bootstrap)
        topic.write("abc", deleted="ab")
        node.create("lake", lake.sink(node, "t", UPSERTS | MAINTAINED | EXPIRING | {"buffer.max.bytes": 1}))
        wait_committed(node, "lake", 5)

        def merged():
            metadata = lake.metadata(node, "t")
            return metadata and len(metadata["snapshots"]) == 1 and not summary(metadata)["total-delete-files"] and metadata

        metadata = wait_for(merged, "the deleted rows and the old snapshots to be removed", TIMEOUT, 0.2)
        equal((summary(metadata)["total-records"], lake.position(metadata)["offsets"]), (1, [5]), "the rows and the position")


if __name__ == "__main__":
    main()
