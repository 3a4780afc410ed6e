"""Redis on database 0, a Raft keyspace."""

import functools
import itertools
import os
import socket

from claims import claim
from resources.workloads import Cost, Greedy, Steady

PORT = 6379
MB = 1_000_000


class Refusal(str):
    """An error reply."""


def encode(*words):
    words = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)


class Connection:
    """Returns a string of more than 1,000 bytes as its length, so that 64 clients do not keep their replies."""

    def __init__(self, node):
        self.sock = socket.create_connection((node.host, PORT), 300)
        self.input = self.sock.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.input.close()
        self.sock.close()

    def take(self, size):
        data = self.input.read(size)
        if len(data) < size:
            raise ConnectionResetError
        return data

    def read(self):
        line = self.input.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionResetError
        kind, text = line[:1], line[1:-2].decode()
        if kind in b"+-":
            return Refusal(text) if kind == b"-" else text
        size = int(text)
        if kind == b":" or size < 0:
            return size if kind == b":" else None
        if kind == b"*":
            return [self.read() for _ in range(size)]
        if size <= 1000:
            return self.take(size + 2)[:-2].decode("latin1")
        for at in range(0, size + 2, 1 << 18):
            self.take(min(1 << 18, size + 2 - at))
        return size

    def exchange(self, request, count):
        self.sock.sendall(request)
        return [self.read() for _ in range(count)]


def pipeline(node, commands):
    """The replies to commands that must all succeed."""
    commands, replies = iter(commands), []
    with Connection(node) as connection:
        while some := list(itertools.islice(commands, 500)):
            replies += connection.exchange(b"".join(encode(*words) for words in some), len(some))
    errors = [reply for reply in replies if isinstance(reply, Refusal)]
    claim(not errors, "Redis serves the commands", errors[:1])
    return replies


def call(node, *words):
    return pipeline(node, [words])[0]


def small_request(node):
    value = os.urandom(8).hex()
    claim(pipeline(node, [("SET", "small", value), ("GET", "small")]) == ["OK", value], "a small Redis write is read back")


def store_large_values(node):
    if call(node, "EXISTS", "greedy:list"):
        return
    call(node, "SET", "greedy:string", b"s" * (50 * MB))
    pipeline(node, [("SET", f"greedy:{i}", b"m" * MB) for i in range(4)])
    for _ in range(8):
        call(node, "RPUSH", "greedy:list", *[b"l" * 2000] * 500)


class Exchange(Greedy):
    """Sends `commands` at once. The replies must be `expected`, or refusals."""

    def __init__(self, name, commands, expected):
        self.name, self.commands, self.expected = name, commands, expected

    @functools.cached_property
    def request(self):
        return b"".join(encode(*words) for words in self.commands())

    def prepare(self, node):
        store_large_values(node)

    def run(self, node, number, stop):
        try:
            with Connection(node) as connection:
                *replies, pong = connection.exchange(self.request + b"PING\r\n", len(self.expected) + 1)
        except ConnectionError:
            return False
        claim(pong == "PONG", "the replies stay in step", pong)
        for reply, expected in zip(replies, self.expected, strict=True):
            refused = isinstance(reply, Refusal) and (reply.startswith("EXECABORT") or ("COT-1" in reply and "not applied" in reply))
            claim(refused or reply == expected, f"{self.name}: the reply is right", str(reply)[:200])
        return replies == self.expected


class Stall(Exchange):
    """Sends the first `fraction` of its commands' bytes, and never reads."""

    def __init__(self, name, commands, fraction=1):
        super().__init__(name, commands, None)
        self.fraction = fraction

    def run(self, node, number, stop):
        node.send_and_stall(PORT, memoryview(self.request)[:int(len(self.request) * self.fraction)], stop)


GREEDY = [
    Exchange("GET of 50 MB", lambda: [("GET", "greedy:string")], [50 * MB]),
    Exchange("SET of 5 MB", lambda: [("SET", "greedy:written", b"w" * (5 * MB))], ["OK"]),
    Stall("GETs that are never read", lambda: [("GET", "greedy:string")] + [("GET", "greedy:0")] * 100),
    Stall("half a SET of 40 MB", lambda: [("SET", "greedy:half", b"h" * (40 * MB))], 0.5),
    Exchange("LRANGE of 8 MB", lambda: [("LRANGE", "greedy:list", 0, -1)], [[2000] * 4000]),
    Exchange("a pipeline of MGETs of 40 MB", lambda: [("MGET", *(f"greedy:{i}" for i in range(4)))] * 10, [[MB] * 4] * 10),
    Exchange("MULTI of 10 MB", lambda: [("MULTI",), *[("EXISTS", b"q" * 50_000)] * 200, ("DISCARD",)], ["OK", *["QUEUED"] * 200, "OK"]),
    Exchange("a script that returns 10 MB", lambda: [("EVAL", "return string.rep(string.rep('x', 10000), 1000)", 0)], [10 * MB]),
]


class Command(Cost):
    """`setup` and `commands` take a key and the size. `check` takes the last reply and the size.

    Resident records cost no engine read, however many a command reads; node_redis_costs_test counts those."""

    written = "coterie_wal_bytes_total"  # the engine gets them only at a checkpoint

    def __init__(self, name, setup, commands, check, **attributes):
        self.name, self.setup, self.commands, self.check = name, setup, commands, check
        vars(self).update(attributes)

    def key(self, size):
        return f"cost:{COSTS.index(self):02}:{size:06}"

    def prepare(self, node, size):
        pipeline(node, self.setup(self.key(size), size))

    def run(self, node, size):
        reply = pipeline(node, self.commands(self.key(size), size))[-1]
        claim(self.check(reply, size), f"{self.name}: the reply is right", reply)


def fields(key, size):
    return (("HSET", key, f"field{i}", i) for i in range(size))


def queue_history(key, size):
    yield "RPUSH", key, "job"
    for _ in range(size):
        yield from (("RPUSH", key, "job"), ("LPOP", key))


def window_history(key, size):
    for i in range(size):
        yield from (("ZADD", key, i, i), ("ZREMRANGEBYSCORE", key, "-inf", i - 5))


def deleted_keys(key, size):
    """They sort before the keys of all other workloads."""
    names = [f"!{key}:{i}" for i in range(size)]
    return [*(("SET", name, 1) for name in names), *(("DEL", name) for name in names), *(("SET", f"#live{i}", 1) for i in range(20))]


COSTS = [
    Command("SET and GET; size: keys", lambda key, size: (("SET", f"{key}:{i}", i) for i in range(size)),
            lambda key, _: [("SET", f"{key}:7", "new"), ("GET", f"{key}:7")], lambda reply, _: reply == "new"),
    Command("GET; size: earlier INCRs of the key", lambda key, size: [("INCR", key)] * size,
            lambda key, _: [("GET", key)], lambda reply, size: reply == str(size)),
    Command("HSET and HGET; size: fields", fields,
            lambda key, _: [("HSET", key, "field7", "new"), ("HGET", key, "field7")], lambda reply, _: reply == "new"),
    Command("HGETALL; size: fields", fields, lambda key, _: [("HGETALL", key)], lambda reply, size: len(reply) == 2 * size),
    Command("RPUSH and LPOP; size: elements", lambda key, size: [("RPUSH", key, "job")] * size,
            lambda key, _: [("RPUSH", key, "job"), ("LPOP", key)], lambda reply, _: reply == "job"),
    Command("RPUSH, LPOP and LRANGE; size: earlier pops", queue_history,
            lambda key, _: [("RPUSH", key, "job"), ("LPOP", key), ("LRANGE", key, 0, -1)], lambda reply, _: reply == ["job"]),
    Command("ZREMRANGEBYSCORE and ZCOUNT of a sliding window; size: removed members", window_history,
            lambda key, size: [("ZREMRANGEBYSCORE", key, "-inf", size - 6), ("ZCOUNT", key, "-inf", "+inf")], lambda reply, _: reply == 5),
    Command("XADD with MAXLEN and XRANGE; size: trimmed entries", lambda key, size: [("XADD", key, "MAXLEN", 5, "*", "f", "v")] * size,
            lambda key, _: [("XADD", key, "MAXLEN", 5, "*", "f", "v"), ("XRANGE", key, "-", "+")], lambda reply, _: len(reply) == 5),
    Command("SCAN of ten keys; size: deleted keys", deleted_keys, lambda *_: [("SCAN", 0, "COUNT", 10)],
            lambda reply, _: len(reply[1]) == 10),
]


class Cache(Steady):
    name = "Redis keys that expire, a queue, a sliding window and a trimmed stream"

    def write(self, node, number):
        commands = [("SET", f"steady:{number}:{i}", os.urandom(1000), "PX", 2000) for i in range(30)]
        for i in range(number * 8, number * 8 + 8):
            commands += [("RPUSH", "steady:queue", os.urandom(1000)), ("LTRIM", "steady:queue", -20, -1),
                         ("ZADD", "steady:window", i, i), ("ZREMRANGEBYSCORE", "steady:window", "-inf", i - 20),
                         ("XADD", "steady:stream", "MAXLEN", 20, "*", "f", os.urandom(1000))]
        pipeline(node, commands)

    def read(self, node):
        replies = pipeline(node, [("LRANGE", "steady:queue", 0, -1), ("ZRANGE", "steady:window", 0, -1),
                                  ("XRANGE", "steady:stream", "-", "+")])
        claim(all(len(reply) <= 20 for reply in replies), "Redis returns only the live elements")


STEADY = [Cache()]
