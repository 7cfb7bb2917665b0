"""A long line before a port of 127.0.0.1: bytes take a while in each direction, and the line can fall silent."""

import contextlib
import queue
import socket
import threading
import time

from lib.broker import free_port


class Line:
    """Clients connect to `address`; the server listens on the port `behind`."""

    def __init__(self, round_trip_seconds=0.0, measures=False):
        """measures: it carries Kafka's protocol in plain text, and keeps largest_request."""
        self.measures = measures
        self.delay = round_trip_seconds / 2
        self.behind = free_port()
        self.listener = socket.create_server(("127.0.0.1", free_port()))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.connections = 0  # so far
        self.silent_below = 0  # connections with a lower number carry nothing, and never end
        self.is_cut = False  # so it is with new ones
        self.largest_request = 0  # bytes; of those that were carried since a test has set this to 0
        self.damage = {}  # bytes of the server, and what arrives in their place
        self.is_closed, self.queues = False, []
        threading.Thread(target=self.serve, daemon=True).start()

    def close(self):
        """For a process that uses many lines, after both ends are gone."""
        self.is_closed = True
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        for underway in self.queues:
            underway.put((0, None))

    def cut(self):
        self.is_cut, self.silent_below = True, self.connections

    def heal(self):
        """New connections work; the old ones stay silent."""
        self.is_cut, self.silent_below = False, self.connections

    def serve(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            number, self.connections = self.connections, self.connections + 1
            try:
                server = socket.create_connection(("127.0.0.1", self.behind))
            except OSError:
                client.close()
                continue

            for source, sink in (client, server), (server, client):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                underway = queue.SimpleQueue()
                self.queues.append(underway)
                threading.Thread(target=self.read, args=(source, underway), daemon=True).start()
                threading.Thread(target=self.write, args=(sink, underway, number, sink is server), daemon=True).start()

    def read(self, source, underway):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                underway.put((time.monotonic() + self.delay, data))
        underway.put((time.monotonic() + self.delay, None))

    def write(self, sink, underway, number, to_server):
        unfinished = bytearray()
        with contextlib.suppress(OSError):
            while not self.is_closed:
                due, data = underway.get()
                time.sleep(max(0, due - time.monotonic()))
                if self.is_cut or number < self.silent_below:
                    continue
                if data is None:
                    sink.shutdown(socket.SHUT_RDWR)
                    return
                for right, wrong in {} if to_server else self.damage.items():
                    data = data.replace(right, wrong)
                if to_server and self.measures:
                    unfinished += data
                    self.measure_requests(unfinished)
                sink.sendall(data)

    def measure_requests(self, stream):
        """Takes the whole requests out of the stream. Each begins with its size."""
        while len(stream) >= (size := 4 + int.from_bytes(stream[:4], "big")):
            self.largest_request = max(self.largest_request, size)
            del stream[:size]
