"""Clients of the judge, made of nothing that the product is made of: RESP over a socket, and etcd's gRPC with
messages encoded by hand. Each operation ends in one of three ways: an answer, NotApplied, or Unknown."""

import http.client
import io
import os
import socket

# A channel that has lost its node connects again only as far as somebody polls, and calls that fail at once do not: with a
# step every 5 s, as is the default, that took over 10 s, and on a busy machine longer than an attempt may.
os.environ.setdefault("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "100")
try:
    import grpc
except ImportError:  # only Etcd needs it
    grpc = None
try:
    import psycopg2
except ImportError:  # and without transactions
    psycopg2 = None

TIMEOUT_SECONDS = 8


class NotApplied(Exception):
    """It did not happen and will not."""


class Unknown(Exception):
    """It may have happened, or may still happen."""


class Redis:
    """One connection; made again when it broke. Not for several threads."""

    def __init__(self, host, database):
        self.host, self.database, self.socket, self.lines, self.generation = host, database, None, None, 0

    def close(self):
        if self.socket:
            self.socket.close()
        self.socket = self.lines = None

    def connect(self):
        try:
            self.socket = socket.create_connection((self.host, 6379), timeout=TIMEOUT_SECONDS)
            self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self.lines = self.socket.makefile("rb")
            self.generation += 1
            self.send([("SELECT", self.database)])
            self.read()
        except (OSError, Unknown, NotApplied) as error:
            self.close()
            raise NotApplied(str(error)) from error

    def send(self, commands):
        parts = []
        for words in commands:
            parts.append(b"*%d\r\n" % len(words))
            for word in words:
                word = word if isinstance(word, bytes) else str(word).encode()
                parts.append(b"$%d\r\n%s\r\n" % (len(word), word))
        self.socket.sendall(b"".join(parts))

    def read(self):
        """The next reply; text as str. Raises for an error reply, and Unknown when the connection ends."""
        line = self.lines.readline()
        if not line.endswith(b"\r\n"):
            raise Unknown("the connection ended")
        kind, rest = line[:1], line[1:-2].decode()
        if kind == b"+":
            return rest
        if kind == b":":
            return int(rest)
        if kind == b"-":
            raise (Unknown if "outcome unknown" in rest else NotApplied)(rest)
        if kind == b"$":
            if rest == "-1":
                return None
            body = self.lines.read(int(rest) + 2)
            if len(body) != int(rest) + 2:
                raise Unknown("the connection ended")
            return body[:-2].decode()
        if kind == b"*":
            return None if rest == "-1" else [self.read_inner() for _ in range(int(rest))]
        raise Unknown(f"not RESP: {line!r}")

    def read_inner(self):
        try:
            return self.read()
        except NotApplied as error:
            return error

    def call(self, *words):
        return self.calls([words])[0]

    def calls(self, commands):
        """Sent at once. All replies; the first error is raised when all are read."""
        if self.socket is None:
            self.connect()
        try:
            self.send(commands)
            replies, first = [], None
            for _ in commands:
                try:
                    replies.append(self.read())
                except NotApplied as error:
                    replies.append(error)
                    first = first or error
                except Unknown as error:
                    if self.lines is None or "connection ended" in str(error) or "not RESP" in str(error):
                        raise
                    replies.append(error)
                    first = error
        except OSError as error:
            self.close()
            raise Unknown(str(error)) from error
        except Unknown:
            self.close()
            raise
        if first:
            raise first
        return replies


def http_call(host, port, method, path, body, headers, expected, timeout=None):
    """(status, body, headers) of one request on a connection of its own. A status that is not expected is an unknown outcome."""
    connection = http.client.HTTPConnection(host, port, timeout=timeout or TIMEOUT_SECONDS)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        answer = response.read()
    except (OSError, http.client.HTTPException) as error:
        raise (NotApplied if isinstance(error, ConnectionRefusedError) else Unknown)(repr(error)) from error
    finally:
        connection.close()
    if response.status not in expected:
        raise Unknown(f"{method} {path}: {response.status} {answer[:300]}")
    return response.status, answer, response.headers


class Sql:
    """PostgreSQL's protocol at one node, by libpq. Not for several threads."""

    def __init__(self, host, database="postgres"):
        self.host, self.database, self.connection = host, database, None

    def close(self):
        if self.connection:
            self.connection.close()
        self.connection = None

    def execute(self, text, values=()):
        """The rows of one statement of a transaction that the caller began. Any error ends that transaction."""
        try:
            cursor = self.cursor()
            cursor.execute(text, values)
            return cursor.fetchall() if cursor.description else None
        except psycopg2.Error as error:
            self.close()
            certain = text != "COMMIT" or error.pgcode not in (None, "40003")
            raise (NotApplied if certain else Unknown)(f"{error.pgcode} {error}") from error

    def count(self, text, lines=None):
        """As `execute`, but how many rows the statement has changed. `lines`: the input of a COPY."""
        try:
            cursor = self.cursor()
            if lines is None:
                cursor.execute(text)
            else:
                cursor.copy_expert(text, io.StringIO(lines))
            return cursor.rowcount
        except psycopg2.Error as error:
            self.close()
            raise NotApplied(f"{error.pgcode} {error}") from error

    def cursor(self):
        if self.connection is None:
            self.connection = psycopg2.connect(host=self.host, user="postgres", dbname=self.database, connect_timeout=TIMEOUT_SECONDS)
            self.connection.autocommit = True
        return self.connection.cursor()

    def transact(self, *statements):
        """The rows of each (text, values), None where there are none: one transaction, serializable. A single one stands alone."""
        committing = False
        try:
            cursor, answers = self.cursor(), []
            if len(statements) > 1:
                cursor.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
            for text, values in statements:
                committing = len(statements) == 1
                cursor.execute(text, values)
                answers.append(cursor.fetchall() if cursor.description else None)
            if len(statements) > 1:
                committing = True
                cursor.execute("COMMIT")
            return answers
        except psycopg2.Error as error:
            self.close()
            certain = not committing or error.pgcode not in (None, "40003")
            raise (NotApplied if certain else Unknown)(f"{error.pgcode} {error}") from error


def varint(number):
    out = bytearray()
    while number > 127:
        out.append(number & 127 | 128)
        number >>= 7
    out.append(number)
    return bytes(out)


def message(**fields):
    """A protobuf message: f3=5, f1=b"key"; integers are varints, the rest is length-delimited."""
    out = b""
    for name, value in fields.items():
        number = int(name[1:])
        if isinstance(value, int):
            out += varint(number << 3) + varint(value)
        else:
            value = value if isinstance(value, bytes) else value.encode()
            out += varint(number << 3 | 2) + varint(len(value)) + value
    return out


def fields_of(data):
    """{number: [values]}; varints as int, the rest as bytes."""
    out, at = {}, 0

    def number():
        nonlocal at
        shift = value = 0
        while True:
            byte = data[at]
            at += 1
            value |= (byte & 127) << shift
            if byte < 128:
                return value
            shift += 7

    while at < len(data):
        tag = number()
        if tag & 7 == 0:
            value = number()
        elif tag & 7 == 2:
            length = number()
            value, at = data[at:at + length], at + length
        else:
            width = {1: 8, 5: 4}[tag & 7]
            value, at = data[at:at + width], at + width
        out.setdefault(tag >> 3, []).append(value)
    return out


def first(fields, number, default=0):
    return fields.get(number, [default])[0]


class Etcd:
    """etcd v3 at one node."""

    def __init__(self, host):
        self.channel = grpc.insecure_channel(f"{host}:2379", options=[("grpc.initial_reconnect_backoff_ms", 100),
                                                                     ("grpc.max_reconnect_backoff_ms", 500)])

    def close(self):
        self.channel.close()

    def unary(self, method, request, timeout=TIMEOUT_SECONDS):
        try:
            return fields_of(self.channel.unary_unary(f"/etcdserverpb.{method}")(request, timeout=timeout))
        except grpc.RpcError as error:
            raise Unknown(str(error.details())) from error

    def put(self, key, value):
        """The revision."""
        done = self.unary("KV/Put", message(f1=key, f2=value))
        return first(fields_of(first(done, 1, b"")), 3)

    def get(self, key):
        """(value or None, revision of the store), linearizable."""
        done = self.unary("KV/Range", message(f1=key))
        found = [first(fields_of(kv), 5, b"").decode() for kv in done.get(2, [])]
        return (found[0] if found else None), first(fields_of(first(done, 1, b"")), 3)
