"""A minimal client of Cassandra's native protocol 4, so that the stored clusters are written and read without a driver."""

import io
import socket
import struct
from typing import BinaryIO

ERROR, STARTUP, AUTHENTICATE, QUERY, AUTH_RESPONSE = 0, 1, 3, 7, 15
QUORUM, ALL, SERIAL = 4, 5, 8
HAS_WARNINGS, ROWS, ONE_TABLE, BOOLEAN, TEXT = 8, 2, 1, 4, 13


def sized(length_format: str, content: bytes) -> bytes:
    return struct.pack(length_format, len(content)) + content


def number(source: BinaryIO, size: int) -> int:
    return int.from_bytes(source.read(size), "big", signed=True)


def string(source: BinaryIO) -> str:
    return source.read(number(source, 2)).decode()


def exchange(stream: BinaryIO, opcode: int, body: bytes) -> tuple[int, BinaryIO]:
    """The response's opcode, and its body after any warnings."""
    stream.write(bytes([4, 0, 0, 0, opcode]) + sized(">i", body))
    stream.flush()
    header = stream.read(5)
    if len(header) < 5:
        raise OSError("the CQL connection was closed")
    response = io.BytesIO(stream.read(number(stream, 4)))
    for _ in range(number(response, 2) if header[1] & HAS_WARNINGS else 0):
        string(response)
    if header[4] == ERROR:
        raise OSError(f"CQL error {number(response, 4):#06x}: {string(response)}")
    return header[4], response


def rows_of(result: BinaryIO) -> str:
    flags, count = number(result, 4), number(result, 4)
    types = []
    for column in range(count):
        has_table = column == 0 or not flags & ONE_TABLE
        for _ in range(3 if has_table else 1):  # keyspace, table, name
            string(result)
        types.append(number(result, 2))
        assert types[-1] in (BOOLEAN, TEXT), "use SELECT JSON for other types"

    def cell(type_id: int) -> str:
        size = number(result, 4)
        if size < 0:
            return "null"
        return str(number(result, size) != 0) if type_id == BOOLEAN else result.read(size).decode()

    return "\n".join("|".join(map(cell, types)) for _ in range(number(result, 4)))


def execute(statement: str, user: str = "", consistency: int = QUORUM, host: str = "127.0.0.2") -> str:
    """The statement's rows, one a line, with `|` between columns. Raises OSError if it fails."""
    with socket.create_connection((host, 9042), timeout=180) as connection, connection.makefile("rwb") as stream:
        opcode, _ = exchange(stream, STARTUP, struct.pack(">H", 1) + sized(">H", b"CQL_VERSION") + sized(">H", b"3.0.0"))
        if opcode == AUTHENTICATE:
            exchange(stream, AUTH_RESPONSE, sized(">i", f"\0{user}\0{user}-password".encode()))
        _, result = exchange(stream, QUERY, sized(">i", statement.encode()) + struct.pack(">HB", consistency, 0))
    return rows_of(result) if number(result, 4) == ROWS else ""
