"""The workloads of events, through the HTTP API: see workloads.py."""

import base64
import json
import os

from claims import claim, wait_for
from demo_cluster import does
from resources.queues_workloads import Stalled, head, try_request
from resources.workloads import Cost, Greedy, Steady
from support.data_models import ADMIN, request

ROOT = "/events/resource-events"


def create(node):
    def exists():
        return request(node.host, ADMIN, "GET", f"{ROOT}/streams?prefix=none")

    try:
        exists()
    except OSError:
        does(node.demo, "keyspace", "create", "resource-events", "--model", "events")
        wait_for("the keyspace of events is served", exists)


def appending(stream, values, kind="Noted"):
    return json.dumps({"writes": [{"stream": stream, "events": [{"type": kind, "data": value} for value in values]}]})


def append(node, stream, values, kind="Noted"):
    for at in range(0, len(values), 500):
        request(node.host, ADMIN, "POST", f"{ROOT}/append", appending(stream, values[at:at + 500], kind))


def keep(node, stream, count):
    append(node, f"$${stream}", [{"$maxCount": count}], "$metadata")


def read(node, stream, options):
    return json.loads(request(node.host, ADMIN, "GET", f"{ROOT}/read?stream={stream}&{options}"))["events"]


def noise(size):
    return base64.b64encode(os.urandom(size * 3 // 4)).decode()


prepare_small = create


def small_request(node):
    append(node, "small", ["small"])
    claim(read(node, "small", "backward=1&count=1")[0]["data"] == "small", "a small read returns its event")


class LargeAppend(Greedy):
    name = "an append of 900 kB"
    body = appending("greedy-in", [noise(90_000)] * 10)

    def prepare(self, node):
        keep(node, "greedy-in", 10)

    def run(self, node, _number, _stop):
        return try_request(node, "POST", f"{ROOT}/append", self.body, port=ADMIN) is not None


class LargeRead(Greedy):
    name = "a read of a stream of 9 MB"
    target = f"{ROOT}/read?stream=greedy-out&count=4096"

    def prepare(self, node):
        for _ in range(10):
            append(node, "greedy-out", [noise(90_000)] * 10)

    def run(self, node, _number, _stop):
        response = try_request(node, "GET", self.target, port=ADMIN)
        claim(response is None or json.loads(response)["events"], "a read returns events")
        return response is not None


GREEDY = [
    LargeAppend(),
    LargeRead(),
    Stalled("a read that is never taken", head("GET", LargeRead.target), ADMIN),
    Stalled("a subscription that is never read", head("GET", f"{ROOT}/follow?stream=greedy-out"), ADMIN),
    Stalled("half of an append", head("POST", f"{ROOT}/append", len(LargeAppend.body)) + LargeAppend.body[:450_000].encode(), ADMIN),
]


class OnStream(Cost):
    """A stream to which `size` events were appended, and which keeps only the last `kept`. Without `options`, one more is appended."""

    size = 20

    def __init__(self, name, stream, options=None, kept=None):
        self.name, self.stream, self.options, self.kept = name, stream, options, kept

    def prepare(self, node, size):
        create(node)
        if self.kept:
            keep(node, f"{self.stream}-{size}", self.kept)
        append(node, f"{self.stream}-{size}", list(range(size)))

    def run(self, node, size):
        if self.options is None:
            append(node, f"{self.stream}-{size}", [0])
        else:
            claim(len(read(node, f"{self.stream}-{size}", self.options)) == 5, "five events are read")


COSTS = [
    OnStream("Append of one event; size: events of the stream", "append"),
    OnStream("Read of the first five events; size: events of the stream", "first", "count=5"),
    OnStream("Read of the last five events; size: events of the stream", "last", "count=5&backward=1"),
    OnStream("Read of a whole stream of five events; size: removed events", "removed", "count=100", kept=5),
    OnStream("The same read backward; size: removed events", "removedback", "count=100&backward=1", kept=5),
]


class Bounded(Steady):
    """A removed event leaves its digest in the hash chain, so the events are large."""

    name = "a stream that keeps its last 100 events"

    def prepare(self, node):
        create(node)
        keep(node, "steady", 100)

    def write(self, node, _number):
        append(node, "steady", [noise(4000) for _ in range(12)])

    def read(self, node):
        read(node, "steady", "count=10")


STEADY = [Bounded()]
