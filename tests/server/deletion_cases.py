"""What the deletion of a topic does with things in its directories that the node has not put there."""

import pathlib

from lib.broker import Broker, ottla_binary
from lib.case import case, check, equal, main, run, wait_for


@case(needs=())
def folders_go_and_links_are_not_followed():
    with Broker("ottla", extra={"log.segment.delete.delay.ms": "0"}) as broker:
        to = broker.start().bootstrap
        run([ottla_binary(), "topic", "create", "t", "-b", to])
        run([ottla_binary(), "produce", "t", "-b", to], stdin=b"x\n")

        data, outside = pathlib.Path(broker.data), pathlib.Path(broker.folder, "outside")
        outside.mkdir()
        (outside / "file").write_text("kept")
        (data / "t-0/backup/old").mkdir(parents=True)
        for folder in (data / "t-0", data / "t-0/backup/old"):
            (folder / "notes").write_text("deleted")
            (folder / "to-folder").symlink_to(outside)
            (folder / "to-file").symlink_to(outside / "file")
            (folder / "to-nothing").symlink_to(outside / "nothing")

        run([ottla_binary(), "topic", "delete", "t", "-b", to])
        wait_for(lambda: not list(data.glob("t-*")), "the partition to go")
        equal({path.name: path.read_text() for path in outside.iterdir()}, {"file": "kept"}, "what the links pointed to")
        check(broker.stop(), "no clean stop")


main()
