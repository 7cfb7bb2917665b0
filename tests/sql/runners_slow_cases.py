"""A continuous query runs, or CREATE says why not."""

import re
from pathlib import Path

from lib.broker import Broker, ottla_binary
from lib.case import ROOT, case, check, main, run, wait_for
from lib.web import Web

from queries import BROKER, TIMEOUT
from topics import ottla


@case(seconds=200, needs=())
def a_console_without_a_sql_listener() -> None:
    with Broker("ottla", extra=BROKER) as broker:
        broker.start()
        run([ottla_binary(), "produce", "orders", "-b", broker.bootstrap], stdin=b'{"n": 7}\n')
        ottla(broker.bootstrap, "topic", "create", "copies")

        create = "create continuous query q with (start = 'earliest') as insert into copies (_value) select _value from orders"
        said = run(["sh", "-c", '"$@" 2>&1', "sh", ottla_binary(), "sql", "-b", broker.bootstrap, create])
        check("is not running yet" in said and "ottla.sql.continuous.max" in said, said)

        settings = re.findall(r"-X (\S+)", Path(ROOT, "packaging/compose/compose.yaml").read_text(encoding="utf-8"))
        with Web(broker.bootstrap, *(word for setting in settings for word in ("-X", setting))):
            wait_for(lambda: "7" in ottla(broker.bootstrap, "consume", "copies", "-e"), "the query's result", TIMEOUT, 0.5)


if __name__ == "__main__":
    main()
