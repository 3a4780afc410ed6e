"""The workloads of CQL, and of a leaderless key-value keyspace."""

import contextlib
import functools
import io
import os
import socket
import struct

from claims import Failure
from demo_cluster import does, wait_for
from protocols.cql.cql_frames import BATCH, ERROR, PREPARE, QUERY, STARTUP, RawConnection, long_string, string_map
from resources.workloads import LINEAR, Cost, Greedy, Steady

OVERLOADED, READ_TIMEOUT = 0x1001, 0x1200
MIB = 1 << 20


class Overloaded(Exception):
    pass


class ReadTimeout(Failure):
    """A read that gets its memory just before its deadline ends so, and not as Overloaded."""


def query_body(text, *values, page=-1):
    return (
        long_string(text.encode()) + struct.pack(">HBH", 1, 5, len(values)) + b"".join(map(long_string, values)) + struct.pack(">i", page)
    )


def frame(opcode, body, stream=1):
    return struct.pack(">BBhBI", 4, 0, stream, opcode, len(body)) + body


HELLO = frame(STARTUP, string_map(CQL_VERSION="3.0.0"))


class Client(RawConnection):
    def __init__(self, node):
        super().__init__(node.host)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.start()

    def result(self):
        _, opcode, body = self.receive()
        if opcode == ERROR and int.from_bytes(body[:4], "big") == OVERLOADED:
            raise Overloaded(body[6:].decode())
        if opcode == ERROR:
            kind = ReadTimeout if int.from_bytes(body[:4], "big") == READ_TIMEOUT else Failure
            raise kind(f"CQL error {body[:4].hex()}: {body[6:300]!r}")
        return body

    def run(self, text, *values, page=-1):
        self.send(QUERY, query_body(text, *values, page=page))
        return self.result()

    def select(self, text, *values, page=-1):
        """The rows of the first page, as bytes. The columns must have simple types, or be collections of them."""
        body = io.BytesIO(self.run(text, *values, page=page))

        def number(size):
            return int.from_bytes(body.read(size), "big", signed=size == 4)

        def value():
            return None if (size := number(4)) < 0 else body.read(size)

        _, flags, columns = number(4), number(4), number(4)
        if flags & 2:
            value()
        body.read(number(2))
        body.read(number(2))
        for _ in range(columns):
            body.read(number(2))
            body.read({0x20: 2, 0x21: 4, 0x22: 2}.get(number(2), 0))
        return [[value() for _ in range(columns)] for _ in range(number(4))]

    def expect(self, rows, text, *values, page=-1):
        if (found := len(self.select(text, *values, page=page))) != rows:
            raise Failure(f"{text}: {found} rows instead of {rows}")

    def many(self, texts):
        texts = list(texts)
        for at in range(0, len(texts), 100):
            part = texts[at : at + 100]
            self.socket.sendall(b"".join(frame(QUERY, query_body(text), stream) for stream, text in enumerate(part)))
            for _ in part:
                self.result()

    def create(self, table, definition):
        self.run("CREATE KEYSPACE IF NOT EXISTS cql_loads WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        self.run(f"CREATE TABLE IF NOT EXISTS cql_loads.{table} {definition}")


def prepare_small(node):
    with Client(node) as client:
        client.create("small", "(k int PRIMARY KEY, v int)")


def small_request(node):
    with Client(node) as client:
        try:
            client.run("INSERT INTO cql_loads.small (k, v) VALUES (1, 1)")
            client.expect(1, "SELECT v FROM cql_loads.small WHERE k = 1")
        except Overloaded as refusal:
            raise Failure(f"a small CQL request was refused: {refusal}") from refusal


def store_blobs(node):
    """Four partitions of five rows of 1 MiB."""
    with Client(node) as client:
        client.create("blobs", "(k int, c int, v blob, PRIMARY KEY (k, c))")
        client.create("uploads", "(k int PRIMARY KEY, v blob)")
        for row in range(len(client.select("SELECT c FROM cql_loads.blobs")), 20):
            client.run(f"INSERT INTO cql_loads.blobs (k, c, v) VALUES ({row % 4}, {row}, ?)", bytes(MIB))


class Request(Greedy):
    """Sends one request, whose response has at least `reply_bytes`."""

    def __init__(self, name, build, reply_bytes=0):
        self.name, self.build, self.reply_bytes = name, functools.cache(build), reply_bytes

    def prepare(self, node):
        store_blobs(node)
        self.build()

    def run(self, node, number, stop):
        try:
            with Client(node) as client:
                client.socket.sendall(self.build())
                size = len(client.result())
        except (Overloaded, ReadTimeout, ConnectionError):
            return False
        if size < self.reply_bytes:
            raise Failure(f"{self.name}: a response of only {size} bytes")
        return True


class Stall(Request):
    def run(self, node, number, stop):
        node.send_and_stall(9042, self.build(), stop)


def query(text, *values):
    return frame(QUERY, query_body(text, *values))


def upload():
    return query("INSERT INTO cql_loads.uploads (k, v) VALUES (1, ?)", bytes(8 * MIB))


def batch():
    text = b"INSERT INTO cql_loads.uploads (k, v) VALUES (%d, ?)"
    statements = b"".join(b"\0" + long_string(text % (100 + i)) + b"\0\1" + long_string(bytes(8000)) for i in range(500))
    return frame(BATCH, struct.pack(">BH", 1, 500) + statements + struct.pack(">HB", 1, 0))


GREEDY = [
    Request("a write of 8 MiB", upload),
    Request("a batch of 4 MB", batch),
    Request("an unpaged result of 20 MiB", lambda: query("SELECT v FROM cql_loads.blobs"), 20 * MIB),
    Request(
        "ORDER BY across partitions", lambda: query("SELECT v FROM cql_loads.blobs WHERE k IN (0, 1, 2, 3) ORDER BY c LIMIT 4"), 4 * MIB
    ),
    Request(
        "intermediate values of 8 MiB", lambda: query("SELECT blobAsText(textAsBlob(toJson([v, v]))) FROM cql_loads.blobs LIMIT 1"), 4 * MIB
    ),
    Request(
        "a prepared statement of 50,000 terms",
        lambda: frame(PREPARE, long_string(b"SELECT v FROM cql_loads.blobs WHERE k IN (" + b"1," * 50_000 + b"2)")),
    ),
    Stall("a client that never reads", lambda: HELLO + query("SELECT v FROM cql_loads.blobs") * 8),
    Stall("half a request", lambda: HELLO + upload()[: 4 * MIB]),
]


class Operation(Cost):
    """`fill` gives the statements that store data of a size. In all statements, @ is the table."""

    def __init__(self, name, table, fill, statement, rows=None, **growth):
        self.name, self.table, self.fill, self.statement, self.rows = name, table, fill, statement, rows
        vars(self).update(growth)

    def prepare(self, node, size):
        table = f"{self.table}_{size}"
        with Client(node) as client:
            client.create(table, "(k int, c int, d int, v int, l list<int>, s set<int>, PRIMARY KEY (k, c, d))")
            if self.table == "indexed":
                client.run(f"CREATE INDEX IF NOT EXISTS ON cql_loads.{table} (v)")
            client.many(text.replace("@", f"cql_loads.{table}") for text in self.fill(size))
        if self.table == "queue":
            self.run(node, size)  # the first read steps over deleted rows

    def run(self, node, size):
        text = self.statement.replace("@", f"cql_loads.{self.table}_{size}")
        with Client(node) as client:
            if self.rows is None:
                client.run(text)
                # A write reaches the engine with the next read.
                client.expect(0, f"SELECT v FROM cql_loads.{self.table}_{size} WHERE k = 1 AND c = -2")
            else:
                client.expect(size if self.rows == LINEAR else self.rows, text)


def rows(size):
    return [f"INSERT INTO @ (k, c, d, v) VALUES (1, {c}, 0, {c})" for c in range(size)]


def replaced_lists(size):
    return [f"UPDATE @ SET l = {list(range(10))} WHERE k = 1 AND c = 0 AND d = 0"] * size


def replaced_sets(size):
    return [f"UPDATE @ SET s = { {(10 * i + j) * 7919 % 1000003 for j in range(10)} } WHERE k = 1 AND c = 0 AND d = 0" for i in range(size)]


def range_deletions(size):
    return rows(1) + [f"DELETE FROM @ WHERE k = 1 AND c = {c}" for c in range(1, size + 1)]


def queue(size):
    return rows(size + 1) + [f"DELETE FROM @ WHERE k = 1 AND c = {c} AND d = 0" for c in range(size)]


ONE_ROW = "SELECT * FROM @ WHERE k = 1 AND c = 0 AND d = 0"
COSTS = [
    Operation("SELECT of one row; size: rows of its partition", "point", rows, ONE_ROW, 1),
    Operation("INSERT of one row; size: rows of its partition", "inserted", rows, "INSERT INTO @ (k, c, d, v) VALUES (1, -1, 0, 0)"),
    Operation("SELECT of a partition; size: its rows", "whole", rows, "SELECT v FROM @ WHERE k = 1", LINEAR, reads=LINEAR),
    Operation(
        "SELECT of the last ten rows; size: rows of the partition",
        "newest",
        rows,
        "SELECT v FROM @ WHERE k = 1 ORDER BY c DESC LIMIT 10",
        10,
    ),
    Operation("SELECT by an index; size: rows of the table", "indexed", rows, "SELECT c FROM @ WHERE v = 7", 1),
    Operation("SELECT of one row; size: replacements of its list", "lists", replaced_lists, ONE_ROW, 1),
    Operation("SELECT of one row; size: replacements of its set", "sets", replaced_sets, ONE_ROW, 1),
    Operation("SELECT of one row; size: range deletions in its partition", "ranges", range_deletions, ONE_ROW, 1),
    Operation("SELECT of the first row; size: deleted rows before it", "queue", queue, "SELECT v FROM @ WHERE k = 1 LIMIT 1", 1),
]


def noise(size):
    return "0x" + os.urandom(size).hex()


class TableLoad(Steady):
    def __init__(self, name, table, statements, read, indexed=False):
        self.name, self.table, self.statements, self.reading, self.indexed = name, table, statements, read, indexed

    def prepare(self, node):
        with Client(node) as client:
            client.create(self.table, "(k int, c int, v blob, l list<blob>, PRIMARY KEY (k, c)) WITH gc_grace_seconds = 0")
            if self.indexed:
                client.run(f"CREATE INDEX IF NOT EXISTS ON cql_loads.{self.table} (v)")

    def write(self, node, number):
        with Client(node) as client:
            client.many(text.replace("@", f"cql_loads.{self.table}") for text in self.statements(number))

    def read(self, node):
        with Client(node) as client:
            client.run(self.reading.replace("@", f"cql_loads.{self.table}"))


def write_lists(_):
    return [f"UPDATE @ SET l = [{', '.join(noise(400) for _ in range(5))}] WHERE k = 1 AND c = {c}" for c in range(25)]


def write_expiring(number):
    return [f"INSERT INTO @ (k, c, v) VALUES (1, {50 * number + i}, {noise(1000)}) USING TTL 5" for i in range(50)]


def write_window(number):
    inserts = [f"INSERT INTO @ (k, c, v) VALUES (1, {50 * number + i}, {noise(1000)})" for i in range(50)]
    return [*inserts, f"DELETE FROM @ WHERE k = 1 AND c < {50 * (number - 2)}"]


def write_indexed(_):
    return [f"UPDATE @ SET v = {noise(500)} WHERE k = {k} AND c = 0" for k in range(50)]


class LeaderlessKeys(Steady):
    name = "leaderless keys that expire, are overwritten or are deleted"
    DATABASE = 13

    def prepare(self, node):
        does(
            node.demo,
            "keyspace",
            "create",
            "steady-leaderless",
            "--replication",
            "leaderless",
            "--replicas",
            1,
            "--redis-database",
            self.DATABASE,
        )

        def is_open():
            with contextlib.suppress(Failure):
                self.send(node, [(b"DEL", b"same/%d" % i) for i in range(200)])
                return True
            return False

        wait_for("the replicas of the new keyspace are open", is_open)

    def send(self, node, commands):
        commands = [(b"SELECT", b"%d" % self.DATABASE), *commands]
        with node.connect(6379) as sock, sock.makefile("rb") as replies:
            sock.sendall(
                b"".join(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words) for words in commands)
            )
            for _ in commands:
                if (reply := replies.readline())[:1] not in (b"+", b":"):
                    raise Failure(f"{self.name}: {reply!r}")

    def write(self, node, number):
        commands = []
        for i in range(16):
            commands += [
                (b"SET", b"short/%d/%d" % (number, i), os.urandom(1000), b"EX", b"5"),
                (b"SET", b"same/%d" % i, os.urandom(1000)),
                (b"HSET", b"window", b"%d/%d" % (number, i), os.urandom(1000)),
                (b"HDEL", b"window", b"%d/%d" % (number - 2, i)),
            ]
        self.send(node, commands)

    def read(self, node):
        self.send(node, [(b"STRLEN", b"same/0"), (b"HLEN", b"window")])


FIRST_ROWS = "SELECT * FROM @ WHERE k = 1 LIMIT 10"
STEADY = [
    TableLoad("CQL lists that are replaced", "steady_lists", write_lists, FIRST_ROWS),
    TableLoad("CQL rows with a TTL", "steady_expiring", write_expiring, FIRST_ROWS),
    TableLoad("CQL rows behind a range deletion", "steady_window", write_window, FIRST_ROWS),
    TableLoad("an indexed CQL column that is overwritten", "steady_indexed", write_indexed, "SELECT k FROM @ WHERE v = 0x00", indexed=True),
    LeaderlessKeys(),
]
