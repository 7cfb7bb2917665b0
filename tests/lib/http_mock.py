"""An HTTP server on loopback whose answers a case writes byte by byte. It is a proxy, too."""

import collections
import contextlib
import http.server
import select
import socket
import ssl
import threading
import time

Request = collections.namedtuple("Request", "method target headers body connection time")


class Last(bytes):
    """A response, or a part of one, after which the connection is closed."""


def response(status=200, body=b"", **headers):
    """In the names of headers, _ stands for a hyphen."""
    lines = [f"HTTP/1.1 {status} X", f"Content-Length: {len(body)}", *(f"{k.replace('_', '-')}: {v}" for k, v in headers.items())]
    return "\r\n".join(lines).encode() + b"\r\n\r\n" + body


def server_context(store, clients_of=None):
    """store: a key with its certificate. clients_of: the authority whose certificate each client must have."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(store)
    if clients_of:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(clients_of.certificate)
    return context


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def handle(self):
        with contextlib.suppress(ConnectionError):  # the client was killed
            super().handle()

    def note(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        request = Request(self.command, self.path, self.headers, body, self.client_address[1], time.monotonic())
        self.server.mock.requests.append(request)
        return request

    def answer(self):
        mock = self.server.mock
        with contextlib.suppress(OSError):
            sent = mock.answer(self.note())
            if isinstance(sent, Last):
                sent, self.close_connection = sent.replace(b"\r\n", b"\r\nConnection: close\r\n", 1), True
            self.wfile.write(sent)
        self.close_connection |= mock.closes

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = answer

    def do_CONNECT(self):
        self.note()
        self.close_connection = True
        with socket.create_connection(("127.0.0.1", self.server.mock.tunnels_to)) as far, contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
            other = {far: self.connection, self.connection: far}
            while data := (end := select.select(list(other), [], [])[0][0]).recv(65536):
                other[end].sendall(data)

    def log_message(self, *_):
        pass


class HttpMock:
    """answer: makes the bytes of the response to a Request. context: for HTTPS. closes: the connection, after each response.
    tunnels_to: the port on loopback to which every CONNECT leads, whichever host it names."""

    def __init__(self, answer=lambda _: response(404), context=None, closes=False, tunnels_to=None):
        self.answer, self.closes, self.tunnels_to, self.requests = answer, closes, tunnels_to, []
        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.mock = self
        if context:
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        self.port = self.server.server_port
        self.url = f"http{'s' if context else ''}://127.0.0.1:{self.port}"
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.server.shutdown()
        self.server.server_close()

    @property
    def targets(self):
        return [request.target for request in self.requests]
