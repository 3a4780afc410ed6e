"""Kafka's workloads: see workloads.py."""

import functools
import io
import itertools
import os
import struct
import time

from claims import claim, wait_for
from protocols.kafka.kafka_wire import KEYS, Broker, Codec, batch
from resources.workloads import Cost, Greedy, Steady

PORT = 9092
WIDE = 16  # partitions, each with a batch of 900 kB
MAX_BYTES = 1 << 20


def frame(api, version, **fields):
    codec = Codec(api + "Request", version)
    message = struct.pack(">hhih4s", KEYS[api], version, 1, 4, b"test") + b"\0" * codec.flexible + codec.write(codec.fields, fields)
    return struct.pack(">i", len(message)) + message


def exchange(node, api, version, request):
    """The response, or None if the node has closed the connection."""
    try:
        with node.connect(PORT) as sock, sock.makefile("rb") as stream:
            sock.sendall(request)
            size = int.from_bytes(stream.read(4), "big")
            data = stream.read(size)
    except ConnectionError:
        return None
    if not data or len(data) < size:
        return None
    codec = Codec(api + "Response", version)
    return codec.read(codec.fields, io.BytesIO(data[4 + codec.flexible:]))


def create(node, topic, partitions=1, **settings):
    broker = Broker(node.host)
    settings = {name.replace("_", "."): str(value) for name, value in settings.items()}
    wait_for(f"{topic} exists", lambda: broker.create(topic, settings, partitions)["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS"))
    return broker


def records(*values, key=None, **more):
    return batch([(int(time.time() * 1000), key, value) for value in values], **more)


def produce(broker, topic, data, partition=0, **more):
    result = broker.produce(topic, data, partition, **more)
    claim(result["error_code"] == "NONE", f"a batch is stored in {topic}", result)
    return result["base_offset"]


def produce_at_leader(broker, topic, data, partition):
    """A new keyspace hands its shards to their preferred leaders. A client follows them, and so does this."""
    def attempt():
        result = broker.leader(topic, partition).produce(topic, data, partition)
        claim(result["error_code"] in ("NONE", "NOT_LEADER_OR_FOLLOWER"), f"a batch is stored in {topic}", result)
        return result["error_code"] == "NONE"

    wait_for(f"the leader stores a batch in {topic}", attempt)


def wanted(topic, partitions, offset=0):
    all_wanted = [{"partition": n, "fetch_offset": offset, "partition_max_bytes": MAX_BYTES} for n in partitions]
    return [{"topic": topic, "partitions": all_wanted}]


def prepare_small(node):
    create(node, "small")


def small_request(node):
    broker = Broker(node.host).leader("small")
    offset = produce(broker, "small", records(b"small value"))
    fetched = broker.fetch("small", offset)
    claim(b"small value" in fetched["records"], "a small fetch returns its record", fetched)


@functools.cache
def large_batch():
    return records(os.urandom(900_000))


@functools.cache
def large_produce(topic):
    data = [{"name": topic, "partition_data": [{"index": n, "records": large_batch()} for n in range(WIDE)]}]
    return frame("Produce", 7, acks=-1, timeout_ms=60_000, topic_data=data)


def stored(response):
    """With several nodes, only some partitions are led by the one that is asked."""
    if response is None:
        return False
    errors = {one["error_code"] for one in response["responses"][0]["partition_responses"]}
    claim(errors <= {"NONE", "NOT_LEADER_OR_FOLLOWER", "REQUEST_TIMED_OUT"}, "a produce is applied or may be retried", errors)
    return "NONE" in errors


class LargeProduce(Greedy):
    name = "a produce of 14 MB"

    def prepare(self, node):
        create(node, "greedy-in", WIDE, retention_bytes=1 << 20)
        large_produce("greedy-in")

    def run(self, node, _number, _stop):
        return stored(exchange(node, "Produce", 7, large_produce("greedy-in")))


class InflatingProduce(Greedy):
    name = "batches that inflate to 30 MB"

    def prepare(self, node):
        create(node, "greedy-gzip", WIDE, retention_bytes=1 << 20)
        compressed = records(bytes(30_000_000), codec="gzip")
        # The node may lead none of any three partitions, so the requests go round all of them.
        parts = ([{"index": (first + n) % WIDE, "records": compressed} for n in range(3)] for first in range(0, WIDE, 3))
        topics = ([{"name": "greedy-gzip", "partition_data": three}] for three in parts)
        self.requests = itertools.cycle([frame("Produce", 7, acks=-1, timeout_ms=60_000, topic_data=data) for data in topics])

    def run(self, node, _number, _stop):
        return stored(exchange(node, "Produce", 7, next(self.requests)))


class LargeFetch(Greedy):
    name = "a fetch of 14 MB"
    request = frame("Fetch", 11, max_wait_ms=500, min_bytes=1, topics=wanted("greedy-out", range(WIDE)))

    def prepare(self, node):
        broker = create(node, "greedy-out", WIDE)
        for partition in range(WIDE):
            produce_at_leader(broker, "greedy-out", large_batch(), partition)

    def run(self, node, _number, _stop):
        response = exchange(node, "Fetch", 11, self.request)
        found = [one["records"] for one in response["responses"][0]["partitions"] if one["records"]] if response else []
        claim(all(one[21:] == large_batch()[21:] for one in found), "a fetch returns whole batches")
        return bool(found)


class UnreadFetch(Greedy):
    name = "a fetch that is never read"

    def run(self, node, _number, stop):
        node.send_and_stall(PORT, LargeFetch.request, stop)


class HalfProduce(Greedy):
    name = "half of a produce"

    def run(self, node, _number, stop):
        node.send_and_stall(PORT, memoryview(large_produce("greedy-in"))[:7_000_000], stop)


GREEDY = [LargeProduce(), InflatingProduce(), LargeFetch(), UnreadFetch(), HalfProduce()]


def append_batches(node, topic, batches):
    """Sends them on one connection, without waiting for each response."""
    with node.connect(PORT) as sock, sock.makefile("rb") as stream:
        for at in range(0, len(batches), 100):
            data = [{"name": topic, "partition_data": [{"index": 0, "records": one} for one in batches[at:at + 100]]}]
            sock.sendall(frame("Produce", 7, acks=-1, timeout_ms=60_000, topic_data=data))
            codec = Codec("ProduceResponse", 7)
            response = codec.read(codec.fields, io.BytesIO(stream.read(int.from_bytes(stream.read(4), "big"))[4:]))
            claim(all(one["error_code"] == "NONE" for one in response["responses"][0]["partition_responses"]), "the batches are stored")


class OnPartition(Cost):
    """A partition with `size` batches. With `producers`, each is of another producer; with `trimmed`, all but ten are deleted."""

    size = 20

    def __init__(self, name, topic, operation, *, producers=False, trimmed=False):
        self.name, self.topic, self.operation, self.producers, self.trimmed = name, topic, operation, producers, trimmed

    def prepare(self, node, size):
        topic = f"{self.topic}-{size}"
        broker = create(node, topic).leader(topic)
        append_batches(node, topic, [records(b"v", producer=(n + 1, 0, 0) if self.producers else (-1, -1, -1)) for n in range(size)])
        if self.trimmed:
            ends = [{"partition_index": 0, "offset": size - 10}]
            broker.ask("DeleteRecords", timeout_ms=60_000, topics=[{"name": topic, "partitions": ends}])

    def run(self, node, size):
        claim(self.operation(Broker(node.host), f"{self.topic}-{size}", size), f"it succeeds: {self.name}")


def fetches(broker, topic, offset):
    return broker.fetch(topic, offset, max_bytes=1, isolation=1)["records"]


class IdleSession(Cost):
    name, size = "Incremental fetch without new records; size: partitions of the session", 5

    def prepare(self, node, size):
        topic = f"cost-session-{size}"
        create(node, topic, size).leader(topic)
        self.session = Session(node.connect(PORT))
        self.session.fetch(topics=wanted(topic, range(size)))

    def run(self, _node, _size):
        claim(self.session.fetch() == {}, "an idle session has no news")


class Session:
    """A fetch session on one connection, and so on one reactor."""

    def __init__(self, sock, version=12):
        self.sock, self.version, self.id, self.epoch = sock, version, 0, 0

    def send(self, **fields):
        self.sock.sendall(frame("Fetch", self.version, session_id=self.id, session_epoch=self.epoch, min_bytes=1, **fields))

    def receive(self):
        """The partitions of the response by their numbers."""
        codec = Codec("FetchResponse", self.version)
        with self.sock.makefile("rb") as stream:
            data = stream.read(int.from_bytes(stream.read(4), "big"))
        response = codec.read(codec.fields, io.BytesIO(data[4 + codec.flexible:]))
        claim(response["error_code"] == "NONE" and response["session_id"], "the session goes on", response)
        self.id, self.epoch = response["session_id"], self.epoch + 1
        return {one["partition_index"]: one for topic in response["responses"] for one in topic["partitions"]}

    def fetch(self, **fields):
        self.send(**fields)
        return self.receive()


class CommittedOffset(Cost):
    name, size = "OffsetCommit and OffsetFetch; size: earlier commits of the group", 3

    def commit(self, broker, size, offset):
        topics = [{"name": "cost-offsets", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
        response = broker.ask("OffsetCommit", 7, group_id=f"cost-{size}", topics=topics)
        return response["topics"][0]["partitions"][0]["error_code"] == "NONE"

    def prepare(self, node, size):
        broker = create(node, "cost-offsets")
        for offset in range(size):
            wait_for("an offset is committed", lambda offset=offset: self.commit(broker, size, offset))

    def run(self, node, size):
        broker = Broker(node.host)
        claim(self.commit(broker, size, size), "an offset is committed")
        found = broker.ask("OffsetFetch", 7, group_id=f"cost-{size}")["topics"][0]["partitions"][0]
        claim(found["committed_offset"] == size, "the last offset is returned", found)


COSTS = [
    OnPartition("Produce; size: batches of the partition", "cost-produce", lambda broker, topic, _: produce(broker, topic, records(b"v"))),
    OnPartition("Fetch of one batch; size: batches of the partition", "cost-fetch",
                lambda broker, topic, size: fetches(broker, topic, size // 2)),
    OnPartition("Fetch of the first batch; size: deleted batches", "cost-trimmed",
                lambda broker, topic, size: fetches(broker, topic, size - 10), trimmed=True),
    OnPartition("Fetch of committed records; size: earlier producers", "cost-producers",
                lambda broker, topic, size: fetches(broker, topic, size - 1), producers=True),
    OnPartition("ListOffsets by time; size: deleted batches", "cost-time",
                lambda broker, topic, size: broker.offset(topic, 1)["offset"] == size - 10, trimmed=True),
    IdleSession(),
    CommittedOffset(),
]


class Retained(Steady):
    name = "records with a retention of 20 s"
    topic = "steady-retained"

    def prepare(self, node):
        create(node, self.topic, retention_ms=20_000).leader(self.topic)

    def write(self, node, _number):
        append_batches(node, self.topic, [records(os.urandom(2000)) for _ in range(25)])

    def read(self, node):
        broker = Broker(node.host)
        broker.fetch(self.topic, broker.offset(self.topic, -2)["offset"], max_bytes=10_000)


class Compacted(Retained):
    name = "25 keys in a compacted topic"
    topic = "steady-compacted"

    def prepare(self, node):
        create(node, self.topic, cleanup_policy="compact", segment_ms=10_000).leader(self.topic)

    def write(self, node, _number):
        now = int(time.time() * 1000)
        append_batches(node, self.topic, [batch([(now, b"%d" % key, os.urandom(2000)) for key in range(25)])])


STEADY = [Retained(), Compacted()]
