"""SQL's listener when its node starts again."""

import socket

from lib import pgwire
from lib.broker import Broker
from lib.case import case, equal, main

from front import own_listener, wait_for_listener


@case(needs=())
def the_port_is_still_in_use():
    """After a kill, the node's former web process may have it for a moment."""
    port, settings = own_listener()
    with Broker("ottla", extra=settings) as broker:
        with socket.create_server(("127.0.0.1", port)):
            broker.start()
            broker.wait_for_log("to become free")

        wait_for_listener(broker)
        with pgwire.Connection(port) as connection:
            equal(connection.rows("select 1"), [["1"]], "the answer")


if __name__ == "__main__":
    main()
