"""A small client of PostgreSQL's protocol, version 3.0, that hides nothing: tests see each message and each byte of a value."""

import dataclasses
import socket
import struct

PROTOCOL = 3 << 16
TEXT, BINARY = 0, 1


def text(value):
    return value.encode(errors="surrogateescape") + b"\0"


def counted(form, values):
    return struct.pack(f">H{len(values)}{form}", len(values), *values)


def message(kind, body=b""):
    return kind.encode() + struct.pack(">I", len(body) + 4) + body


def parse(sql, name="", types=()):
    return message("P", text(name) + text(sql) + counted("I", types))


def bind(values=(), statement="", portal="", formats=(), result_formats=()):
    """values: bytes, or None for NULL."""
    sized = b"".join(struct.pack(">i", -1) if v is None else struct.pack(">i", len(v)) + v for v in values)
    parameters = counted("H", formats) + struct.pack(">H", len(values)) + sized
    return message("B", text(portal) + text(statement) + parameters + counted("H", result_formats))


def describe(kind, name=""):
    return message("D", kind.encode() + text(name))


def execute(portal="", rows=0):
    return message("E", text(portal) + struct.pack(">I", rows))


SYNC = message("S")


def fields_of(body):
    """Of an error or a notice, by their letters: C is the SQLSTATE, M the message, P the position."""
    return {chr(field[0]): field[1:].decode() for field in body.split(b"\0") if field}


def columns_of(body):
    """Name, type and modifier of each."""
    columns, rest = [], body[2:]
    while rest:
        name, _, rest = rest.partition(b"\0")
        _, _, oid, _, modifier, _ = struct.unpack_from(">IhIhih", rest)
        columns.append([name.decode(), oid, modifier])
        rest = rest[18:]
    return columns


def values_of(body):
    values, at = [], 2
    while at < len(body):
        (size,) = struct.unpack_from(">i", body, at)
        values.append(None if size < 0 else body[at + 4 : at + 4 + size])
        at += 4 + max(size, 0)
    return values


@dataclasses.dataclass
class Answer:
    """All messages up to ReadyForQuery."""

    kinds: str = ""  # the letter of each
    columns: list = dataclasses.field(default_factory=list)
    raw_rows: list = dataclasses.field(default_factory=list)
    tags: list = dataclasses.field(default_factory=list)
    notices: list = dataclasses.field(default_factory=list)
    parameters: list = dataclasses.field(default_factory=list)
    copied: bytes = b""
    error: dict = dataclasses.field(default_factory=dict)
    status: str = ""  # I, T or E; none: the server has closed the connection, or waits for the client

    @property
    def rows(self):
        return [[None if value is None else value.decode() for value in row] for row in self.raw_rows]

    @property
    def state(self):
        return self.error.get("C")


class Connection:
    """Without a password. `greeting` is the answer to the start-up message; None if `start` was false."""

    def __init__(self, port, start=True, seconds=60, **settings):
        self.socket = socket.create_connection(("127.0.0.1", port), seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.settings, self.cancel_key = {}, None
        self.greeting = self.start(**settings) if start else None

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def start(self, **settings):
        pairs = {"user": "ottla", "database": "ottla", **settings}
        body = struct.pack(">I", PROTOCOL) + b"".join(text(name) + text(value) for name, value in pairs.items()) + b"\0"
        return self.ask(message("", body))

    def exactly(self, count):
        data = b""
        while len(data) < count and (more := self.socket.recv(count - len(data))):
            data += more
        return data

    def receive(self):
        """The next message's letter and body; no letter: the connection has ended."""
        head = self.exactly(5)
        if len(head) < 5:
            return "", b""
        return chr(head[0]), self.exactly(struct.unpack(">I", head[1:])[0] - 4)

    def ask(self, *messages):
        """Sends them, and reads until the server is ready, wants a password or COPY's data, or closes."""
        self.socket.sendall(b"".join(messages))
        answer = Answer()
        while True:
            kind, body = self.receive()
            answer.kinds += kind
            self.note(answer, kind, body)
            if kind in ("", "Z", "G") or (kind == "R" and body != bytes(4)):
                return answer

    def note(self, answer, kind, body):
        if kind == "T":
            answer.columns = columns_of(body)
        elif kind == "D":
            answer.raw_rows.append(values_of(body))
        elif kind == "C":
            answer.tags.append(body[:-1].decode())
        elif kind == "E":
            answer.error = fields_of(body)
        elif kind == "N":
            answer.notices.append(fields_of(body))
        elif kind == "t":
            answer.parameters = [oid for (oid,) in struct.iter_unpack(">I", body[2:])]
        elif kind == "d":
            answer.copied += body
        elif kind == "S":
            name, value, _ = body.decode().split("\0")
            self.settings[name] = value
        elif kind == "K":
            self.cancel_key = body
        elif kind == "Z":
            answer.status = body.decode()

    def query(self, sql):
        """By the simple protocol."""
        return self.ask(message("Q", text(sql)))

    def extended(self, sql, values=(), types=(), result_format=TEXT):
        return self.ask(parse(sql, types=types), bind(values, result_formats=[result_format]), describe("P"), execute(), SYNC)

    def rows(self, sql):
        """As texts. The statement must succeed."""
        answer = self.query(sql)
        assert answer.status and not answer.error, f"{sql}: {answer.error or 'the connection has ended'}"
        return answer.rows
