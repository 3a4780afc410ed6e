"""etcd's workloads, through gRPC's own library, raw HTTP/2 and the JSON gateway. Messages are encoded by hand."""

import base64
import functools
import http.client
import json
import os
import struct

import grpc

from claims import claim, wait_for
from resources.workloads import LINEAR, Cost, Greedy, Steady

PORT = 2379
KEYS, VALUE = 32, b"v" * 500_000
# "too many requests", and a connection that the node has closed.
REFUSALS = (grpc.StatusCode.RESOURCE_EXHAUSTED, grpc.StatusCode.UNAVAILABLE)


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(*fields):
    """Of pairs of a field's number and its integer or bytes."""
    return b"".join(varint(tag << 3) + varint(value) if isinstance(value, int) else varint(tag << 3 | 2) + varint(len(value)) + value
                    for tag, value in fields)


def fields_of(data, wanted):
    """The values of one field of a message."""
    data, at, values = memoryview(data), 0, []

    def number():
        nonlocal at
        result = shift = 0
        while True:
            byte, at = data[at], at + 1
            result, shift = result | (byte & 127) << shift, shift + 7
            if byte < 128:
                return result

    while at < len(data):
        tag, value = number(), number()
        if tag & 7 == 2:
            value, at = data[at:at + value], at + value
        if tag >> 3 == wanted:
            values.append(value)
    return values


def under(prefix):
    return (1, prefix + b"/"), (2, prefix + b"0")


def revision_of(response):
    return fields_of(fields_of(response, 1)[0], 3)[0]


@functools.cache
def channel(host, number=-1):
    """Each number has a connection of its own."""
    return grpc.insecure_channel(f"{host}:{PORT}", [("grpc.max_receive_message_length", -1), ("grpc.use_local_subchannel_pool", 1),
                                                    ("grpc.enable_http_proxy", 0)])


def call(node, method, *fields, number=-1):
    return channel(node.host, number).unary_unary(f"/etcdserverpb.{method}")(message(*fields), timeout=120, wait_for_ready=True)


def put(node, key, value, *more):
    return call(node, "KV/Put", (1, key), (2, value), *more)


def transact(node, operations):
    """In transactions of at most 128 operations. Returns the last response."""
    for at in range(0, len(operations), 128):
        response = call(node, "KV/Txn", *((2, message(one)) for one in operations[at:at + 128]))
    return response


def put_all(node, keys, value=b"v"):
    return transact(node, [(2, message((1, key), (2, value))) for key in keys])


def numbered(prefix, count):
    return [b"%s/%06d" % (prefix, i) for i in range(count)]


def compact(node, revision):
    """Redis's clients may have had the keyspace compacted further."""
    try:
        call(node, "KV/Compact", (1, revision))
    except grpc.RpcError as error:
        claim("compacted" in error.details(), "the keyspace is compacted", error.details())


def small_request(node):
    value = os.urandom(8)
    put(node, b"etcd-small", value)
    claim(fields_of(fields_of(call(node, "KV/Range", (1, b"etcd-small")), 2)[0], 5) == [value], "etcd returns what was put")


def frame(kind, flags, stream, payload):
    return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload


def raw_calls(method, body, count, flags=1, package="etcdserverpb"):
    """A connection's bytes with `count` calls, each of one DATA frame."""
    headers = {":method": "POST", ":scheme": "http", ":path": f"/{package}.{method}", "content-type": "application/grpc"}
    block = b"".join(bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode() for name, value in headers.items())
    calls = (frame(1, 4, stream, block) + frame(0, flags, stream, body) for stream in range(1, 2 * count, 2))
    return b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") + b"".join(calls)


def framed(*fields):
    return struct.pack(">BI", 0, len(message(*fields))) + message(*fields)


class Large(Greedy):
    """A call whose response has all large values."""

    def __init__(self, name, method, *fields):
        self.name, self.method, self.fields = name, method, fields

    def prepare(self, node):
        if not fields_of(call(node, "KV/Range", *under(b"etcd-large"), (9, 1)), 4):
            for key in numbered(b"etcd-large", KEYS):
                put(node, key, VALUE)

    def run(self, node, number, stop):
        try:
            response = call(node, self.method, *self.fields, number=number)
        except grpc.RpcError as error:
            claim(error.code() in REFUSALS, f"etcd serves or refuses {self.name}", error.code(), error.details())
            return False
        claim(len(response) > KEYS * len(VALUE), f"{self.name} returns all values", len(response))
        return True


class Gateway(Greedy):
    name = "a range of 16 MB as JSON"

    def run(self, node, number, stop):
        connection = http.client.HTTPConnection(node.host, PORT, timeout=120)
        body = {name: base64.b64encode(key).decode() for name, (_, key) in zip(("key", "range_end"), under(b"etcd-large"), strict=True)}
        try:
            connection.request("POST", "/v3/kv/range", json.dumps(body))
            response = connection.getresponse()
            text = response.read()
        except (ConnectionError, http.client.IncompleteRead):
            return False
        finally:
            connection.close()
        if response.status in (429, 503) and b"too many requests" in text:
            return False
        claim(response.status == 200 and text.count(b'"value"') == KEYS, "the gateway returns all values", response.status, text[:200])
        return True


class Stalled(Greedy):
    def __init__(self, name, data):
        self.name, self.data = name, data

    def run(self, node, number, stop):
        node.send_and_stall(PORT, self.data, stop)


ALL_LARGE = (1, message(*under(b"etcd-large")))
GREEDY = [
    Large("a range of 16 MB", "KV/Range", *under(b"etcd-large")),
    Stalled("100 gets of 500 kB that are never read", raw_calls("KV/Range", framed((1, b"etcd-large/000000")), 100)),
    Large("a write that reads 16 MB", "KV/Txn", (2, message((2, message((1, b"etcd-written"))))), (2, message(ALL_LARGE))),
    Stalled("the beginnings of 8 puts of 1.5 MB", raw_calls("KV/Put", struct.pack(">BI", 0, 1_500_000) + bytes(16_000), 8, flags=0)),
    Large("a sorted range of 16 MB", "KV/Range", *under(b"etcd-large"), (5, 2)),
    Gateway(),
    Stalled("4 transactions of 16 MB that are never read", raw_calls("KV/Txn", framed((2, message(ALL_LARGE))), 4)),
    Stalled("16 watches of 16 MB of history that are never read",
            raw_calls("Watch/Watch", framed((1, message(*under(b"etcd-large"), (3, 1)))), 16, flags=0)),
]


class Operation(Cost):
    """`store` and `operation` get the node, a prefix of their own and the size. `operation` returns whether its result is right."""

    def __init__(self, name, store, operation, **growth):
        self.name, self.store, self.operation = name, store, operation
        vars(self).update(growth)

    def prefix(self, size):
        return b"etcd-cost-%d-%d" % (COSTS.index(self), size)

    def prepare(self, node, size):
        self.store(node, self.prefix(size), size)

    def run(self, node, size):
        claim(self.operation(node, self.prefix(size), size), f"the result of {self.name}")


def live_keys(node, prefix, size):
    put_all(node, numbered(prefix, size), b"v" * 2000)


def old_revisions(node, prefix, size):
    """The value is too large for the key cache. Returns the last revision."""
    request = message((1, prefix + b"/000000"), (2, b"v" * 2000))
    method = channel(node.host).unary_unary("/etcdserverpb.KV/Put")
    for at in range(0, size, 250):
        last = max(revision_of(one.result()) for one in [method.future(request, timeout=120) for _ in range(min(250, size - at))])
    return last


def deleted_keys(node, prefix, size):
    """Only the first key stays."""
    keys = numbered(prefix, size + 1)
    put_all(node, keys)
    return revision_of(transact(node, [(3, message((1, key))) for key in keys[1:]]))


def compacted(store):
    def store_and_compact(node, prefix, size):
        done = 'coterie_job_done_total{job="purge"}'
        revision, before = store(node, prefix, size), node.metric(done)
        compact(node, revision)
        wait_for("the history is purged", lambda: node.metric(done) > before and not node.metric('coterie_job_backlog{job="purge"}'))
    return store_and_compact


def gets_one(node, prefix, size):
    return len(fields_of(call(node, "KV/Range", (1, prefix + b"/000000")), 2)) == 1


def lists_one(node, prefix, size):
    return len(fields_of(call(node, "KV/Range", *under(prefix)), 2)) == 1


def counts(node, prefix):
    return fields_of(call(node, "KV/Range", *under(prefix), (9, 1)), 4)[0]


def watches_one(node, prefix, size):
    revision = revision_of(put(node, prefix + b"/000000", b"v"))
    request = message((1, message(*under(prefix), (3, revision))))
    responses = channel(node.host).stream_stream("/etcdserverpb.Watch/Watch")(iter([request]), timeout=120)
    try:
        return len(next(events for response in responses if (events := fields_of(response, 11)))) == 1
    finally:
        responses.cancel()


COSTS = [
    Operation("get; size: keys", live_keys, gets_one),
    Operation("put; size: keys", live_keys, lambda node, prefix, size: revision_of(put(node, prefix + b"/000000", b"new"))),
    Operation("count of a range; size: its keys", live_keys, lambda node, prefix, size: counts(node, prefix) == size, reads=LINEAR),
    Operation("get; size: old revisions of the key", old_revisions, gets_one),
    Operation("range of one key; size: its old revisions", old_revisions, lists_one),
    Operation("range of one key; size: its compacted revisions", compacted(old_revisions), lists_one),
    Operation("get; size: deleted keys beside it", deleted_keys, gets_one),
    Operation("range of one key; size: deleted keys in it", deleted_keys, lists_one),
    Operation("count of one key; size: deleted and compacted keys", compacted(deleted_keys),
              lambda node, prefix, size: counts(node, prefix) == 1),
    Operation("put, and a watch from its revision; size: compacted revisions", compacted(old_revisions), watches_one),
]


class Overwrites(Steady):
    name = "etcd: overwritten keys, and keys of leases that expire, with a compaction in every 20th round"

    def write(self, node, number):
        lease = fields_of(call(node, "Lease/LeaseGrant", (1, 10)), 2)[0]
        kept = [(2, message((1, key), (2, os.urandom(1000)))) for key in numbered(b"etcd-steady", 25)]
        leased = [(2, message((1, key), (2, os.urandom(1000)), (3, lease))) for key in numbered(b"etcd-leased/%d" % number, 25)]
        revision = revision_of(transact(node, kept + leased))
        if number % 20 == 19:
            compact(node, revision)

    def read(self, node):
        claim(len(fields_of(call(node, "KV/Range", *under(b"etcd-steady")), 2)) == 25, "etcd lists the live keys")


STEADY = [Overwrites()]
