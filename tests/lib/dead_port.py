"""Ports of this machine that a test holds, and at which every connection is refused."""

import functools
import socket


class DeadPort:
    def __init__(self):
        self.socket = socket.socket()
        self.socket.bind(("127.0.0.1", 0))
        self.port = self.socket.getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()


@functools.cache
def dead():
    """One that is held until the process ends."""
    return DeadPort()
