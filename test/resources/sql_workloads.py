"""The workloads of the PostgreSQL protocol: see workloads.py."""

import contextlib
import functools
import io
import os
import struct

import psycopg2

from claims import Failure
from demo_cluster import does
from resources.workloads import LINEAR, Cost, Greedy, Steady

PORT = 5432
WIDE_ROWS = 2000  # of 9,600 bytes
START_UP = struct.pack("!ii", 41, 196608) + b"user\0postgres\0database\0postgres\0\0"


def connect(node):
    connection = psycopg2.connect(host=node.host, user="postgres", dbname="postgres")
    connection.autocommit = True
    return connection


def execute(connection, statement, parameters=None):
    with connection.cursor() as cursor:
        cursor.execute(statement, parameters)
        return cursor.fetchall() if cursor.description else cursor.rowcount


def once(node, statement, parameters=None):
    with contextlib.closing(connect(node)) as connection:
        return execute(connection, statement, parameters)


def expect(what, got, wanted):
    if got != wanted:
        raise Failure(f"SQL, {what}: got {str(got)[:200]}, not {str(wanted)[:200]}")


def query_message(text):
    return b"Q" + struct.pack("!i", len(text) + 5) + text + b"\0"


@functools.cache
def long_literal():
    return b"SELECT octet_length('" + b"x" * 4_000_000 + b"')"


def prepare_small(node):
    once(node, "CREATE TABLE IF NOT EXISTS small (id uuid PRIMARY KEY)")


def small_request(node):
    key = os.urandom(16).hex()
    with contextlib.closing(connect(node)) as connection:
        execute(connection, "INSERT INTO small VALUES (%s)", (key,))
        expect("a small read", execute(connection, "SELECT count(*) FROM small WHERE id = %s", (key,)), [(1,)])


class Statement(Greedy):
    def __init__(self, name, text, rows):
        self.name, self.text, self.rows = name, text, rows

    def prepare(self, node):
        once(node, f"CREATE TABLE IF NOT EXISTS wide AS SELECT g id, repeat(md5(g::text), 300) v FROM generate_series(1, {WIDE_ROWS}) g")

    def send(self, connection, _number):
        return execute(connection, self.text() if callable(self.text) else self.text)

    def run(self, node, number, stop):
        with contextlib.closing(connect(node)) as connection:
            try:
                rows = self.send(connection, number)
            except psycopg2.Error as error:
                if error.pgcode == "53200" or connection.closed:
                    return False
                raise Failure(f"SQL, {self.name}: {error.pgcode} {error}") from error
        expect(self.name, rows, self.rows)
        return True


class Copy(Statement):
    def __init__(self):
        super().__init__("COPY of 5 MB", "COPY copied FROM STDIN", 500)
        self.data = (b"x" * 9999 + b"\n") * 500

    def prepare(self, node):
        once(node, "CREATE TABLE IF NOT EXISTS copied (v text)")

    def send(self, connection, _number):
        with connection.cursor() as cursor:
            cursor.execute("BEGIN")
            cursor.copy_expert(self.text, io.BytesIO(self.data), 1 << 16)
            return cursor.rowcount


class NeverReads(Statement):
    def __init__(self):
        super().__init__("a result that is never read", None, None)

    def run(self, node, number, stop):
        text = b"SELECT * FROM wide ORDER BY v" if number % 2 else b"SELECT repeat('x', 100000)"
        node.send_and_stall(PORT, START_UP + query_message(text) * 400, stop)


class HalfAMessage(Greedy):
    name = "half a statement"

    def run(self, node, number, stop):
        node.send_and_stall(PORT, START_UP + query_message(long_literal())[:2_000_000], stop)


GREEDY = [
    Statement("a sort and a window", "SELECT max(n) FROM (SELECT row_number() OVER (ORDER BY v DESC) n FROM wide) x", [(WIDE_ROWS,)]),
    Statement("a hash join and groups", "SELECT count(*) FROM (SELECT v FROM wide a JOIN wide b USING (v) GROUP BY v) x", [(WIDE_ROWS,)]),
    Statement("a large aggregate", "SELECT octet_length(string_agg(v, '')) FROM wide", [(WIDE_ROWS * 9600,)]),
    Statement("a held cursor", "DECLARE c CURSOR WITH HOLD FOR SELECT v FROM wide; MOVE ALL c", WIDE_ROWS),
    Statement("a long literal", long_literal, [(4_000_000,)]),
    Statement("a long VALUES list", "SELECT count(*) FROM (VALUES " + ",".join(["(1,2)"] * 20_000) + ") v", [(20_000,)]),
    Copy(),
    NeverReads(),
    HalfAMessage(),
]


class Operation(Cost):
    """A statement on a table of `size` rows, or of `rows`. `history` runs before it. Its texts may name {table} and {size}."""

    def __init__(self, key, name, text, result, *, rows=None, history=None, reads=Cost.reads):
        self.key, self.name, self.text, self.result, self.rows, self.history, self.reads = key, name, text, result, rows, history, reads
        self.connection = None
        if history is UPDATES:
            self.size = 5  # each is a commit

    def prepare(self, node, size):
        names = {"table": f"cost_{self.key}_{size}", "size": size}
        if self.connection is not None:
            self.connection.close()
        # It stays open, so that logging in is not counted.
        self.connection = connect(node)
        execute(self.connection, """CREATE TABLE {table} (id serial PRIMARY KEY, tag int, n int); CREATE INDEX ON {table} (tag);
            INSERT INTO {table} (tag, n) SELECT g, 0 FROM generate_series(1, {rows}) g""".format(rows=self.rows or size, **names))
        if self.history:
            text, repeated = self.history
            for _ in range(size if repeated else 1):
                execute(self.connection, text.format(**names))
        execute(self.connection, "ANALYZE {table}".format(**names))

    def run(self, node, size):
        result = execute(self.connection, self.text.format(table=f"cost_{self.key}_{size}", size=size))
        expect(self.name, result, self.result(size) if callable(self.result) else self.result)


UPDATES = ("UPDATE {table} SET n = n + 1 WHERE id = 1", True)
DELETES = ("DELETE FROM {table} WHERE id < {size}", False)

COSTS = [
    Operation("key", "SELECT by primary key; size: rows", "SELECT tag FROM {table} WHERE id = 7", [(7,)]),
    Operation("index", "SELECT by an index; size: rows", "SELECT id, n FROM {table} WHERE tag = 7", [(7, 0)]),
    Operation("insert", "INSERT of one row; size: rows", "INSERT INTO {table} (tag, n) VALUES (0, 0)", 1),
    Operation("count", "count(*); size: rows", "SELECT count(*) FROM {table} WHERE n = 0", lambda size: [(size,)], reads=LINEAR),
    Operation("update", "UPDATE of one row; size: its earlier updates", UPDATES[0], 1, rows=20, history=UPDATES),
    Operation("versions", "A scan of 20 rows; size: earlier updates of one", "SELECT count(n) FROM {table}", [(20,)],
              rows=20, history=UPDATES),
    Operation("queue", "ORDER BY id LIMIT 1; size: rows before it deleted within `history`", "SELECT id FROM {table} ORDER BY id LIMIT 1",
              lambda size: [(size,)], history=DELETES),
    Operation("cursor", "The same with WHERE id >= n", "SELECT id FROM {table} WHERE id >= {size} ORDER BY id LIMIT 1",
              lambda size: [(size,)], history=DELETES),
    Operation("lock", "An advisory lock; size: rows", "SELECT pg_try_advisory_xact_lock({size})", [(True,)]),
]


class Overwrites(Steady):
    name = "SQL rows that are updated, inserted and deleted"

    def prepare(self, node):
        once(node, "CREATE TABLE steady (id int PRIMARY KEY, round int, v bytea); CREATE INDEX ON steady (round)")
        once(node, "INSERT INTO steady SELECT -g, -1 FROM generate_series(1, 25) g")
        does(node.demo, "set", "history", "1m", "--keyspace", "postgres")

    def write(self, node, number):
        with contextlib.closing(connect(node)) as connection:
            for i in range(25):
                execute(connection, "UPDATE steady SET v = %s WHERE id = %s", (os.urandom(1000), -1 - i))
                execute(connection, "INSERT INTO steady VALUES (%s, %s, %s)", (number * 25 + i, number, os.urandom(1000)))
            execute(connection, "DELETE FROM steady WHERE round >= 0 AND round < %s", (number - 3,))

    def read(self, node):
        expect("the steady table", once(node, "SELECT count(v) <= 150 FROM steady"), [(True,)])


STEADY = [Overwrites()]
