#!/usr/bin/env python3
"""`coterie verify` on queues: a demo is valid and is left as it was, and an anomaly that a proxy plants is found.

usage: e2e_verify_queues.py COTERIE [WORD...]   FAULTS=KINDS adds a run under those faults"""

import json
import os
import re

from demo_cluster import NETWORK, DemoCluster, claim, does, main
from verify.verify_support import UNDECIDED, VALID, VIOLATED, Once, claim_found, claim_valid, lockstep, proxy, verify

QUEUES = ("sqs-queue", "sqs-fifo")
SHORT = ("--no-faults", "--duration", "2s", "--rate", "100")
PROXY = f"{NETWORK}.100"


def read_http(peer):
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += peer.line()
    length = re.search(rb"content-length: (\d+)", head, re.IGNORECASE)
    return head + peer.read(int(length[1]) if length else 0)


def body_of(message):
    return json.loads(message.split(b"\r\n\r\n", 1)[1] or "{}")


def with_body(message, body):
    head, text = message.split(b"\r\n\r\n", 1)[0], json.dumps(body).encode()
    return re.sub(rb"content-length: \d+", b"content-length: %d" % len(text), head, flags=re.IGNORECASE) + b"\r\n\r\n" + text


def success(body):
    return with_body(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n", body)


def action_of(request):
    return re.search(rb"x-amz-target: AmazonSQS\.(\w+)", request)[1].decode()


# A plant is a function of `once`, the request and `forward`, and returns the response.


def drop_send(once, request, forward):
    return success({"MessageId": "1"}) if action_of(request) == "SendMessage" and once() else forward(request)


def drop_delete(once, request, forward):
    return success({}) if action_of(request) == "DeleteMessage" and once() else forward(request)


def skip_lock(once, request, forward):
    """Consumers get their messages with a lock that has expired, until one tries to delete such a message. One that releases it instead
    makes the next delivery a correct one."""
    if action_of(request) == "DeleteMessage" and body_of(request)["ReceiptHandle"] == "0-0-0":
        once()
    if action_of(request) != "ReceiveMessage" or once.happened:
        return forward(request)
    response = forward(with_body(request, body_of(request) | {"VisibilityTimeout": 0}))
    # Their deletes must not remove the messages before the next consumer comes.
    return success({"Messages": [one | {"ReceiptHandle": "0-0-0"} for one in body_of(response).get("Messages", [])]})


def store_repetition(once, request, forward):
    body = body_of(request)
    if body.get("MessageBody") != body.get("MessageDeduplicationId") and once():
        request = with_body(request, body | {"MessageDeduplicationId": "another"})
    return forward(request)


def reverse_messages(once, request, forward):
    """Two messages of one group that were sent at different times change places."""
    if action_of(request) != "ReceiveMessage":
        return forward(request)
    response = forward(with_body(request, body_of(request) | {"AttributeNames": ["All"]}))
    messages = body_of(response).get("Messages", [])
    sent = [(one["Attributes"]["MessageGroupId"], int(one["Attributes"]["SentTimestamp"])) for one in messages]
    if any(group == other and later > at + 300 for group, at in sent for other, later in sent) and once():
        return success({"Messages": messages[::-1]})
    return response


def delayed(plant, sends):
    """Consumers get nothing before that many sends, so that each group has a backlog."""
    backlog = Once(sends)

    def serve(once, request, forward):
        if action_of(request) == "SendMessage":
            backlog()
        return success({}) if action_of(request) == "ReceiveMessage" and not backlog.happened else plant(once, request, forward)

    return serve


def garble_receives(_, request, forward):
    return success({"Messages": [{"Body": "1"}]}) if action_of(request) == "ReceiveMessage" else forward(request)


def a_planted_anomaly_is_found():
    current = []
    serve = lockstep(read_http, read_http, lambda request, forward: current[0](current[1], request, forward))
    with (
        proxy(f"{NETWORK}.1:7072", serve, (PROXY, 7072)),
        DemoCluster(nodes=1, environment={"COTERIE_QUEUES_ADVERTISE": f"{PROXY}:7072"}) as demo,
    ):
        for workload, plant, kind in (
            ("sqs-queue", drop_send, "lost"),
            ("sqs-queue", drop_delete, "redelivered"),
            ("sqs-queue", skip_lock, "two-holders"),
            ("sqs-fifo", store_repetition, "duplicate"),
            ("sqs-fifo", delayed(reverse_messages, 60), "reordered"),
        ):
            current[:] = plant, Once()
            claim_found(verify("--workload", workload, *SHORT, demo=demo), workload, kind)
        current[:] = garble_receives, None
        garbled = verify("--workload", "sqs-queue", *SHORT, "--timeout", "2s", demo=demo)
        claim(garbled.code == UNDECIDED, "a queue from which nothing can be received is undecided", garbled)


def a_demo_is_valid():
    with DemoCluster() as demo:
        history = demo.path / "history.jsonl"
        claim_valid(verify("--workload", "sqs", *SHORT, "--history", history, demo=demo), *QUEUES)
        claim_valid(verify("check", history.with_name("history.sqs-fifo.jsonl")), "sqs-fifo")
        if faults := os.environ.get("FAULTS"):
            claim_valid(verify("--workload", "sqs", "--faults", faults, demo=demo, timeout=1000), *QUEUES)
        claim("verify" not in does(demo, "stream", "list"), "the queues are removed")


def logins_and_tls_work():
    with DemoCluster(nodes=1, options=("--tls",)) as demo:
        for user in ("root", "guest"):
            does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
        does(demo, "auth", "enable")
        demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
        claim_valid(verify("--workload", "sqs-fifo", *SHORT, demo=demo), "sqs-fifo")
        refused = verify("--workload", "sqs-fifo", *SHORT, "--user", "guest", demo=demo)
        claim(refused.code not in (VALID, VIOLATED) and "permission" in refused.err, "a missing permission is named", refused)


main(a_planted_anomaly_is_found, a_demo_is_valid, logins_and_tls_work)
