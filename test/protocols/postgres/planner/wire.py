"""A small client of PostgreSQL's protocol. It sends parameters exactly as another client has sent them, and leaves rows undecoded."""

import socket
import struct
from dataclasses import dataclass, field

from claims import claim


@dataclass
class Reply:
    error: str = ""  # the SQLSTATE
    message: str = ""
    types: list = field(default_factory=list)
    rows: list = field(default_factory=list)  # the bodies of the DataRow messages
    tag: bytes = b""

    def values(self):
        return [[value if value is None else value.decode() for value in split_values(row)[0]] for row in self.rows]


def frame(kind, body=b""):
    return kind + struct.pack(">I", len(body) + 4) + body


def split_values(body):
    """The counted values at the start of `body`, and what follows them."""
    values, at = [], 2
    for _ in range(int.from_bytes(body[:2])):
        size = int.from_bytes(body[at:at + 4], signed=True)
        values.append(None if size < 0 else body[at + 4:at + 4 + size])
        at += 4 + max(size, 0)
    return values, body[at:]


def text_arguments(values):
    """The formats and values of a Bind message."""
    encoded = [b"\xff" * 4 if value is None else struct.pack(">I", len(value.encode())) + value.encode() for value in values]
    return struct.pack(">HH", 0, len(values)) + b"".join(encoded)


def open_socket(host):
    """`host`: an address, or the directory of a Unix socket."""
    if not host.startswith("/"):
        connection = socket.create_connection((host, 5432))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return connection
    connection = socket.socket(socket.AF_UNIX)
    connection.connect(f"{host}/.s.PGSQL.5432")
    return connection


def read_message(stream):
    """The type and the body; both are empty at the end of the stream."""
    head = stream.read(5)
    return (head[:1], stream.read(int.from_bytes(head[1:]) - 4)) if len(head) == 5 else (b"", b"")


class Session:
    def __init__(self, host):
        self.socket = open_socket(host)
        self.stream = self.socket.makefile("rb")
        try:
            started = self._exchange(frame(b"", struct.pack(">I", 3 << 16) + b"user\0postgres\0database\0postgres\0TimeZone\0UTC\0\0"))
            if started.error:
                raise ConnectionError(started.message)
        except OSError:
            self.close()
            raise

    def close(self):
        self.stream.close()
        self.socket.close()

    def query(self, text):
        return self._exchange(frame(b"Q", text.encode() + b"\0"))

    def run(self, text):
        """The values that a statement returns, which must succeed."""
        reply = self.query(text)
        claim(not reply.error, f"it runs: {text[:2000]}", f"{reply.error} {reply.message}")
        return reply.values()

    def prepare(self, text, types):
        """Replaces the session's one named statement."""
        parse = b"s\0" + text.encode() + struct.pack(f">xH{len(types)}I", len(types), *types)
        return self._exchange(frame(b"C", b"Ss\0") + frame(b"P", parse) + frame(b"S"))

    def execute(self, arguments):
        bind = frame(b"B", b"\0s\0" + arguments + b"\0\0")
        return self._exchange(bind + frame(b"D", b"P\0") + frame(b"E", bytes(5)) + frame(b"S"))

    def _exchange(self, request):
        self.socket.sendall(request)
        reply = Reply()
        while True:
            kind, body = read_message(self.stream)
            if kind == b"D":
                reply.rows.append(body)
            elif kind == b"T":
                rest = body[2:]
                while rest:
                    rest = rest[rest.index(0) + 1:]
                    reply.types.append(int.from_bytes(rest[6:10]))
                    rest = rest[18:]
            elif kind == b"C":
                reply.tag = body
            elif kind == b"E":
                fields = {part[:1]: part[1:].decode() for part in body.split(b"\0")}
                reply.error, reply.message = fields[b"C"], fields[b"M"]
            elif kind == b"Z":
                return reply
            elif not kind:
                raise ConnectionError(f"the server closed the connection: {reply.message}")
