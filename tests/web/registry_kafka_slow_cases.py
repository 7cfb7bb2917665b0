"""The registry on Apache Kafka, which keeps no note of a deleted topic."""

import pathlib

from lib.broker import Broker, ottla_binary
from lib.case import case, case_folder, equal, main, run, wait_for
from lib.subjects import Registry, avro
from lib.web import Web
from lib.wire import Connection


@case(seconds=300, needs=("java",))
def a_restarted_registry_warns_when_its_ids_begin_again():
    log = pathlib.Path(case_folder(), "web.log")

    def warnings_for(*subjects):
        with log.open("wb") as file, Web(broker.bootstrap, log=file) as web:
            registry = Registry(web.address)
            equal([registry.register(name, avro(name, "a")) for name in subjects], [1, 2], "the ids")
        return log.read_text("utf-8").count("whether that topic was deleted before")

    with Broker("kafka") as broker:
        broker.start()
        warnings_for("A", "B")
        equal(warnings_for("A", "B"), 0, "the warnings after a restart")

        run([ottla_binary(), "topic", "delete", "_schemas", "--force", "-b", broker.bootstrap])
        with Connection(broker.bootstrap) as connection:
            wait_for(lambda: all(topic["name"] != "_schemas" for topic in connection.call("Metadata", 12, topics=None)["topics"]), "the deletion")
        equal(warnings_for("C", "D"), 1, "the warnings after the deletion")


if __name__ == "__main__":
    main()
