"""Cuts a broker off from its controller, while clients can still reach it."""

import contextlib
import socket
import threading

from lib.broker import free_port
from lib.nodes import Nodes


class Cable:
    """A way to a port that can be cut."""

    def __init__(self, target):
        self.server, self.target = socket.create_server(("127.0.0.1", 0)), target
        self.address, self.is_cut = f"127.0.0.1:{self.server.getsockname()[1]}", False
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            near = self.server.accept()[0]
            try:
                far = socket.create_connection(("127.0.0.1", self.target))
            except OSError:
                near.close()
                continue
            for pair in ((near, far), (far, near)):
                threading.Thread(target=self.carry, args=pair, daemon=True).start()

    def carry(self, source, sink):
        with contextlib.suppress(OSError), source:
            while (data := source.recv(1 << 16)) and not self.is_cut:
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)


def nodes_with_cable(session_ms=2000, **settings):
    """The controller 1 and the brokers 2 to 4, not started yet, and the cable by which broker 2 reaches the controller."""
    nodes = Nodes("controller", "broker", "broker", "broker", broker_session_timeout_ms=session_ms, broker_heartbeat_interval_ms=200,
                  listener_security_protocol_map="CONTROLLER:PLAINTEXT,CABLE:PLAINTEXT,PLAINTEXT:PLAINTEXT", **settings)  # fmt: skip
    cable = Cable(free_port())
    with open(nodes[1].properties, "a", encoding="utf-8") as out:
        print("controller.listener.names=CONTROLLER,CABLE", file=out)
        print(f"listeners=CONTROLLER://{nodes[1].controller},CABLE://127.0.0.1:{cable.target}", file=out)
        print(f"advertised.listeners=CONTROLLER://{nodes[1].controller},CABLE://{cable.address}", file=out)
    with open(nodes[2].properties, "a", encoding="utf-8") as out:
        print(f"controller.listener.names=CABLE\ncontroller.quorum.voters=1@{cable.address}", file=out)
    return nodes, cable
