"""One broker is unlike the others (lib/incidents.py)."""

import os
import pathlib
from unittest import mock

from lib import wire
from lib.case import check, equal, main
from lib.clocks import HOUR, wrong_clock
from lib.incidents import Scene, again_and_again, incident
from lib.why import produce


@incident("ClockSkew")
def a_clock_is_two_hours_behind() -> None:
    with Scene(3) as scene:
        scene.ottla("topic", "create", "orders", "--assignment", "3")
        with mock.patch.dict(os.environ, wrong_clock(-2 * HOUR)):
            scene.restart(3)
        clock = scene.all_name("ClockSkew", ["node", "3"], saying="behind the other brokers'", node=3)

        with wire.Connection(scene.nodes[3].bootstrap) as c, again_and_again(lambda: produce(c, "orders", [b"x"])):
            refusal = scene.all_name("WritesRefused", ["topic", "orders"], saying="INVALID_TIMESTAMP", topic="orders")
        equal(refusal["effect_of"], clock["id"], "the cause of the refusals")
        check("the clock of broker 3" in refusal["advice"], refusal)
        equal([f["labels"] for f in scene.testimony()["health"] if f["cause"] == "ClockSkew"], [{"node": "3"}], "the wrong clocks")

        scene.restart(3)
        scene.await_end("ClockSkew")


@incident("SettingsDiffer")
def a_broker_has_lost_a_line() -> None:
    line = "auto.create.topics.enable=false"
    with Scene(3, settings=dict([line.split("=")])) as scene:
        scene.restart(3, "broker.rack=b", "num.io.threads=3")
        scene.none_names("SettingsDiffer")

        settings = pathlib.Path(scene.nodes[2].properties)
        check(line in settings.read_text(encoding="utf-8"), "the line is there at first")
        settings.write_text(settings.read_text(encoding="utf-8").replace(line, ""), encoding="utf-8")
        scene.restart(2)
        finding = scene.all_name("SettingsDiffer", ["node", "2"], saying="auto.create.topics.enable", node=2)
        check("('true', but 'false' on broker " in finding["problem"], finding)
        scene.follow(finding)

        said = scene.testimony()
        equal([f["labels"] for f in said["health"] if f["cause"] == "SettingsDiffer"], [{"node": "2"}], "the odd brokers")
        check(not any("'true'" in alert["problem"] for alert in said["alerts"]), f"an alert shows values: {said['alerts']}")

        scene.restart(2, line)
        scene.await_end("SettingsDiffer")


@incident("SettingsDiffer")
def a_broker_has_lost_one_of_ottlas_own_keys() -> None:
    line = "ottla.scrub.interval.ms=3600000"
    with Scene(3, settings=dict([line.split("=")])) as scene:
        scene.restart(3, "ottla.journal.bytes=268435456", "ottla.schemas.client.client.id=mine", "ottla.misspelt=1")
        scene.none_names("SettingsDiffer")

        settings = pathlib.Path(scene.nodes[1].properties)
        settings.write_text(settings.read_text(encoding="utf-8").replace(line, ""), encoding="utf-8")
        scene.restart(1)
        finding = scene.all_name("SettingsDiffer", ["node", "1"], saying="ottla.scrub.interval.ms (not set)", node=1)
        equal(finding["problem"].count("ottla."), 1, "the keys that are named")

        scene.restart(1, line)
        scene.await_end("SettingsDiffer")


if __name__ == "__main__":
    main()
