"""Cassandra's native protocol without a driver, for requests that no driver sends."""

import socket
import struct
import zlib

ERROR, STARTUP, READY, OPTIONS, SUPPORTED, QUERY, RESULT, PREPARE, EXECUTE, REGISTER, EVENT, BATCH, AUTH_RESPONSE = (
    0, 1, 2, 5, 6, 7, 8, 9, 10, 11, 12, 13, 15,
)  # fmt: skip
PROTOCOL, SYNTAX, UNAUTHORIZED, INVALID, UNPREPARED = 0x000A, 0x2000, 0x2100, 0x2200, 0x2500
SEGMENT_BYTES = 2**17 - 1


def string(text):
    return struct.pack(">H", len(text)) + text


def long_string(text):
    return struct.pack(">i", len(text)) + text


def string_map(**entries):
    return struct.pack(">H", len(entries)) + b"".join(string(name.encode()) + string(value.encode()) for name, value in entries.items())


def segment(payload, self_contained):
    header, crc = (len(payload) | self_contained << 17).to_bytes(3, "little"), 0x875060
    for byte in header:
        crc ^= byte << 16
        for _ in range(8):
            crc = crc << 1 ^ (0x1974F0B if crc & 0x800000 else 0)
    return header + crc.to_bytes(3, "little") + payload + struct.pack("<I", zlib.crc32(b"\xfa\x2d\x55\xca" + payload))


class RawConnection:
    def __init__(self, address, version=4, timeout=120):
        self.socket = socket.create_connection((address, 9042), timeout)
        self.file, self.version, self.segmented, self.unread = self.socket.makefile("rb"), version, False, b""

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def start(self, user=None, password="", **options):
        self.send(STARTUP, string_map(CQL_VERSION="3.0.0", **options))
        self.receive()
        self.segmented = self.version == 5
        if user:
            self.send(AUTH_RESPONSE, long_string(f"\0{user}\0{password}".encode()))
            self.receive()
        return self

    def send(self, opcode, body, stream=1, flags=0, version=None):
        data = struct.pack(">BBhBI", version or self.version, flags, stream, opcode, len(body)) + body
        if self.segmented:
            data = b"".join(segment(data[at : at + SEGMENT_BYTES], len(data) <= SEGMENT_BYTES) for at in range(0, len(data), SEGMENT_BYTES))
        self.socket.sendall(data)

    def options(self, level=1, flags=0, rest=b""):
        """What follows the text or the ID of a statement."""
        return struct.pack(">HI" if self.version == 5 else ">HB", level, flags) + rest

    def query(self, text, stream=1, **options):
        self.send(QUERY, long_string(text) + self.options(**options), stream)

    def _exactly(self, size):
        data = self.file.read(size)
        if len(data) < size:
            raise ConnectionError("the connection has ended")
        return data

    def _take(self, size):
        if not self.segmented:
            return self._exactly(size)
        while len(self.unread) < size:
            self.unread += self._exactly((int.from_bytes(self._exactly(6)[:3], "little") & SEGMENT_BYTES) + 4)[:-4]
        taken, self.unread = self.unread[:size], self.unread[size:]
        return taken

    def receive(self):
        """The stream, the opcode and the body of the next message. The body is without warnings."""
        _, flags, stream, opcode, size = struct.unpack(">BBhBI", self._take(9))
        body = self._take(size)
        if flags & 8:
            count, body = int.from_bytes(body[:2], "big"), body[2:]
            for _ in range(count):
                body = body[2 + int.from_bytes(body[:2], "big") :]
        return stream, opcode, body

    def error_code(self):
        """Of the next message; None: it is no error."""
        _, opcode, body = self.receive()
        return int.from_bytes(body[:4], "big") if opcode == ERROR else None
