"""The workloads of queues over HTTP and SQS: see workloads.py."""

import base64
import http.client
import json
import os

from claims import claim, wait_for
from resources.workloads import Cost, Greedy, Steady
from support.data_models import QUEUES, request, send

MEGABYTE = base64.b64encode(os.urandom(750_000))


def call(node, queue, action, body=None):
    return json.loads(request(node.host, QUEUES, "POST", f"/v1/queues/{queue}/{action}", body))


def create(node, queue, **attributes):
    """A queue that SQS creates has no limit on deliveries."""
    creation = {"QueueName": queue, "Attributes": attributes}
    wait_for(f"{queue} exists", lambda: request(node.host, QUEUES, "POST", "/", creation, {"X-Amz-Target": "AmazonSQS.CreateQueue"}))


def settle(node, queue, messages, action="ack"):
    for at in range(0, len(messages), 100):
        call(node, queue, f"{action}?receipt={','.join(one['receipt'] for one in messages[at:at + 100])}")


def drain(node, queue, count):
    while count > 0:
        messages = call(node, queue, f"receive?max={min(count, 500)}&wait_ms=20000")["messages"]
        claim(messages, f"{queue} delivers its messages")
        settle(node, queue, messages)
        count -= len(messages)


def try_request(node, method, target, body=None, headers=None, port=QUEUES):
    """The body of the response, or None if the request is refused for lack of memory."""
    try:
        status, response = send(node.host, port, method, target, body, headers)
    except (ConnectionError, http.client.IncompleteRead):
        return None
    claim(status in (200, 503), "a large request is served or may be retried", status, response[:200])
    return response if status == 200 else None


def prepare_small(node):
    create(node, "small-queue")


def small_request(node):
    call(node, "small-queue", "messages", "small")
    drain(node, "small-queue", 1)


class LargeSend(Greedy):
    name = "SendMessage of 6 MB of JSON"
    body = b'{"QueueUrl":"greedy-sent","MessageBody":"' + b"\\u0041" * 1_000_000 + b'"}'

    def prepare(self, node):
        create(node, "greedy-sent")

    def run(self, node, _number, _stop):
        return try_request(node, "POST", "/", self.body, {"X-Amz-Target": "AmazonSQS.SendMessage"}) is not None


class LargeReceive(Greedy):
    name = "a receive of 4 MB"
    target = "/v1/queues/greedy-received/receive?max=10&lock_ms=1&wait_ms=1000"

    def prepare(self, node):
        create(node, "greedy-received")
        for _ in range(24):
            call(node, "greedy-received", "messages", MEGABYTE)

    def run(self, node, _number, _stop):
        messages = json.loads(try_request(node, "POST", self.target) or '{"messages":[]}')["messages"]
        claim(all(len(one["body"]) == len(MEGABYTE) for one in messages), "messages arrive whole")
        return bool(messages)


class Stalled(Greedy):
    def __init__(self, name, data, port=QUEUES):
        self.name, self.data, self.port = name, data, port

    def run(self, node, _number, stop):
        node.send_and_stall(self.port, self.data, stop)


def head(method, target, length=0, more=""):
    return f"{method} {target} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {length}\r\n{more}\r\n".encode()


GREEDY = [
    LargeSend(),
    LargeReceive(),
    Stalled("a receive that is never read", head("POST", LargeReceive.target)),
    Stalled("a followed stream that is never read", head("GET", "/v1/streams/greedy-received?from=start")),
    Stalled("half of a SendMessage",
            head("POST", "/", len(LargeSend.body), "X-Amz-Target: AmazonSQS.SendMessage\r\n") + LargeSend.body[:3_000_000]),
]


class OnQueue(Cost):
    """A queue to which `size` messages were sent, and which has then seen `history`."""

    size = 20

    def __init__(self, name, queue, operation, history=None, options=""):
        self.name, self.queue, self.operation, self.history, self.options = name, queue, operation, history, options

    def prepare(self, node, size):
        queue = f"{self.queue}-{size}"
        create(node, queue)
        call(node, queue, f"messages?lines=1&key=k{self.options}", "m\n" * size)
        if self.history:
            self.history(node, queue, size)

    def run(self, node, size):
        self.operation(node, f"{self.queue}-{size}")


def sends(node, queue):
    call(node, queue, "messages?key=k", "m")


def passes_one(node, queue, options=""):
    call(node, queue, f"messages?key=k{options}", "m")
    drain(node, queue, 1)


def hold(node, queue, count):
    while count > 0:
        count -= len(call(node, queue, "receive?max=500&lock_ms=3600000")["messages"])


def postpone_and_drain(node, queue, count):
    """The first receive finds the messages too early, and stores when they are due."""
    call(node, queue, "receive?max=500")
    drain(node, queue, count)


def counts(node, queue):
    claim(json.loads(request(node.host, QUEUES, "GET", f"/v1/queues/{queue}"))["waiting"] == 0, "no message waits")


COSTS = [
    OnQueue("Send; size: waiting messages", "cost-send", sends),
    OnQueue("Send, receive and acknowledge; size: waiting messages", "cost-waiting", passes_one),
    OnQueue("Send, receive and acknowledge; size: acknowledged messages", "cost-acknowledged", passes_one, drain),
    OnQueue("Send, receive and acknowledge; size: messages in flight", "cost-flight", passes_one, hold),
    OnQueue("Send with a delay, receive and acknowledge; size: delayed messages that were acknowledged", "cost-delayed",
            lambda node, queue: passes_one(node, queue, "&delay_ms=30"), postpone_and_drain, "&delay_ms=300"),
    OnQueue("Depth of the queue; size: acknowledged messages", "cost-depth", counts, drain),
]


class Acknowledged(Steady):
    name = "messages that are acknowledged, with a retention of a minute"

    def prepare(self, node):
        create(node, "steady-queue", MessageRetentionPeriod="60")

    def write(self, node, _number):
        call(node, "steady-queue", "messages?lines=1", b"\n".join(base64.b64encode(os.urandom(1500)) for _ in range(25)))
        drain(node, "steady-queue", 25)

    def read(self, node):
        call(node, "steady-queue", "receive?lock_ms=1")


STEADY = [Acknowledged()]
