"""Key-value transactions and change feeds over HTTP, on keyspaces that are partitioned by range."""

import base64
import contextlib
import functools
import http.client
import json
import os

from claims import claim, wait_for
from demo_cluster import does
from resources.workloads import LINEAR, Cost, Greedy, Steady

ADMIN = 7070
VALUE_BYTES = 200_000
LARGE_KEYS = 60


def send(node, method, target, body=None):
    """The status and the body of the response."""
    with contextlib.closing(http.client.HTTPConnection(node.host, ADMIN, timeout=120)) as connection:
        connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body)
        response = connection.getresponse()
        return response.status, response.read()


def request(node, method, target, body=None):
    status, reply = send(node, method, target, body)
    claim(status < 300, f"{method} {target} succeeds", status, reply[:300])
    return json.loads(reply)


def create(node, keyspace):
    if send(node, "GET", f"/keyspaces/{keyspace}")[0] != 200:
        request(node, "POST", "/keyspaces", {"name": keyspace, "replication": "raft", "partition": "range", "split_at": ["m"]})
    probe = {"operations": [get("a"), get("z")]}
    wait_for(f"{keyspace} serves", lambda: send(node, "POST", f"/keyspaces/{keyspace}/txn", probe)[0] == 200)


def get(key):
    return {"op": "get", "key": key}


def put(key, value):
    return {"op": "put", "key": key, "value": value}


def scan(prefix, limit=1000):
    return {"op": "scan", "from": prefix, "to": prefix + "~", "limit": limit}


def transact(node, keyspace, operations):
    return request(node, "POST", f"/keyspaces/{keyspace}/txn", {"operations": operations})["results"]


def served(node, method, target, body=None):
    """The body of a success, or None if the node refused the request for lack of memory."""
    try:
        status, reply = send(node, method, target, body)
    except (ConnectionError, http.client.IncompleteRead):
        return None
    claim(status in (200, 429, 503), "a large request is served or refused", status, reply[:300])
    return reply if status == 200 else None


def prepare_small(node):
    create(node, "ranges-small")


def small_request(node):
    value = os.urandom(8).hex()
    transact(node, "ranges-small", [put("a", value), put("z", value)])
    claim(transact(node, "ranges-small", [get("a"), get("z")]) == [{"value": value}] * 2, "a small transaction is read back")


class OnLargeValues(Greedy):
    txn = "/keyspaces/ranges-large/txn"
    reads = json.dumps({"operations": [get(f"k{n}") for n in range(LARGE_KEYS)]}).encode()

    def prepare(self, node):
        create(node, "ranges-large")
        if transact(node, "ranges-large", [get("ready")]) == [{"value": "yes"}]:
            return
        for n in range(LARGE_KEYS):
            transact(node, "ranges-large", [put(f"k{n}", "v" * VALUE_BYTES)])
        transact(node, "ranges-large", [put("ready", "yes")])

    def post(self, body):
        return f"POST {self.txn} HTTP/1.1\r\nHost: node\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


class LargeReads(OnLargeValues):
    name = "a transaction that reads 12 MB"

    def run(self, node, number, stop):
        reply = served(node, "POST", self.txn, self.reads)
        claim(reply is None or len(reply) > LARGE_KEYS * VALUE_BYTES, "all values are returned")
        return reply is not None


class LargeWrites(OnLargeValues):
    name = "a transaction that writes 800 kB to two shards"

    @staticmethod
    @functools.cache
    def body(number):
        return json.dumps({"operations": [put(f"{side}{number}-{n}", "w" * VALUE_BYTES) for side in "az" for n in range(2)]}).encode()

    def run(self, node, number, stop):
        reply = served(node, "POST", self.txn, self.body(number))
        stop.wait(0.2)  # every version stays on the disk for the history period
        return reply is not None


class FeedFromStart(OnLargeValues):
    name = "a change feed of 12 MB that is never read"

    def run(self, node, number, stop):
        node.send_and_stall(ADMIN, b"GET /keyspaces/ranges-large/follow?from=start HTTP/1.1\r\nHost: node\r\n\r\n", stop)


class UnreadReply(OnLargeValues):
    name = "a reply of 12 MB that is never read"

    def run(self, node, number, stop):
        node.send_and_stall(ADMIN, self.post(self.reads), stop)


class HalfARequest(OnLargeValues):
    name = "half of a transaction of 800 kB"

    def run(self, node, number, stop):
        node.send_and_stall(ADMIN, self.post(LargeWrites.body(0))[:2 * VALUE_BYTES], stop)


GREEDY = [LargeReads(), LargeWrites(), FeedFromStart(), UnreadReply(), HalfARequest()]


class BesideKeys(Cost):
    """Beside `size` keys."""

    keyspace = "ranges-costs"

    def prepare(self, node, size):
        create(node, self.keyspace)
        if transact(node, self.keyspace, [get(f"b{size}/{size - 1:06}")]) == [{"value": "value"}]:
            return
        for first in range(0, size, 500):
            transact(node, self.keyspace, [put(f"b{size}/{n:06}", "value") for n in range(first, min(first + 500, size))])


class GetBesideKeys(BesideKeys):
    name = "get of one key; size: keys"

    def run(self, node, size):
        claim(transact(node, self.keyspace, [get(f"b{size}/000007")]) == [{"value": "value"}], "the key is found")


class PutInTwoShards(BesideKeys):
    name = "transaction that writes a key in each of two shards; size: keys"

    def run(self, node, size):
        transact(node, self.keyspace, [put(f"b{size}/000003", "value"), put(f"z{size}", "value")])


class ShortScan(BesideKeys):
    name = "scan of 10 keys; size: keys"

    def run(self, node, size):
        claim(len(transact(node, self.keyspace, [scan(f"b{size}/", 10)])[0]["items"]) == 10, "the scan stops at its limit")


class WholeScan(BesideKeys):
    name = "scan of all keys; size: keys"
    size, reads = 10, LINEAR

    def run(self, node, size):
        claim(len(transact(node, self.keyspace, [scan(f"b{size}/")])[0]["items"]) == size, "the scan finds all keys")


class AfterOverwrites(Cost):
    """Of five keys with `size` versions each."""

    keyspace, size = "ranges-costs", 10

    def prepare(self, node, size):
        create(node, self.keyspace)
        if transact(node, self.keyspace, [get(f"h{size}/0")]) != [{"value": "last"}]:
            for version in range(size, 0, -1):
                transact(node, self.keyspace, [put(f"h{size}/{n}", "last" if version == 1 else "old") for n in range(5)])


class GetAfterOverwrites(AfterOverwrites):
    name = "get of one key; size: its versions"

    def run(self, node, size):
        claim(transact(node, self.keyspace, [get(f"h{size}/2")]) == [{"value": "last"}], "the newest value is found")


class ScanAfterOverwrites(AfterOverwrites):
    name = "scan of 5 keys; size: versions of each"

    def run(self, node, size):
        claim(len(transact(node, self.keyspace, [scan(f"h{size}/")])[0]["items"]) == 5, "each key is found once")


class FeedAfterTransactions(Cost):
    name = "change feed page with one change; size: keys of finished transactions"
    keyspace = "ranges-feed"

    def prepare(self, node, size):
        create(node, self.keyspace)
        for first in range(0, size, 50):
            transact(node, self.keyspace, [put(f"{side}{size}/{n}", "value") for side in "az" for n in range(first, first + 25)])

    def run(self, node, size):
        feed = f"/keyspaces/{self.keyspace}/feed"
        position = request(node, "GET", f"{feed}?from=now&wait_ms=0")["next"]
        value = os.urandom(8).hex()

        def is_told():
            nonlocal position
            transact(node, self.keyspace, [put("changed", value)])
            page = request(node, "GET", f"{feed}?from={position}&wait_ms=5000")
            position = page["next"]
            return any(change["after"] == value for change in page["changes"])

        wait_for("the feed has the change", is_told)


COSTS = [GetBesideKeys(), PutInTwoShards(), ShortScan(), WholeScan(), GetAfterOverwrites(), ScanAfterOverwrites(), FeedAfterTransactions()]


class WithShortHistory(Steady):
    keyspace = ""

    def prepare(self, node):
        create(node, self.keyspace)
        does(node.demo, "set", "history", "1m", "--keyspace", self.keyspace)

    @staticmethod
    def value():
        return base64.b64encode(os.urandom(1250)).decode()


class Overwrites(WithShortHistory):
    name, keyspace = "transactions overwrite 40 keys in two shards", "ranges-overwritten"

    def write(self, node, number):
        transact(node, self.keyspace, [put(f"{side}/{n}", self.value()) for side in "az" for n in range(20)])

    def read(self, node):
        claim(len(transact(node, self.keyspace, [scan("a/")])[0]["items"]) == 20, "all keys are there")


class ShortLivedKeys(WithShortHistory):
    name, keyspace = "transactions replace 40 keys by new ones", "ranges-queue"

    def write(self, node, number):
        removals = [{"op": "delete", "key": f"a/{number - 1:09}/{n}"} for n in range(40) if number > 0]
        transact(node, self.keyspace, [*removals, *(put(f"a/{number:09}/{n}", self.value()) for n in range(40))])

    def read(self, node):
        claim(len(transact(node, self.keyspace, [scan("a/")])[0]["items"]) == 40, "only the last keys are there")


STEADY = [Overwrites(), ShortLivedKeys()]
