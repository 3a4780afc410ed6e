#!/usr/bin/env python3
"""`coterie verify` on streams and events: a demo is valid and is left as it was, and an anomaly that a proxy plants is found.

usage: e2e_verify_logs.py COTERIE [WORD...]   FAULT_SECONDS=N adds logins, TLS and N seconds of all faults"""

import contextlib
import functools
import io
import json
import os
import re
import struct
import threading

from demo_cluster import NETWORK, DemoCluster, claim, does, main, shared_cluster
from protocols.kafka.kafka_wire import BATCH_HEAD, ERRORS, KEYS, Codec, batch, batches
from verify.verify_support import UNDECIDED, VALID, VIOLATED, Once, claim_found, claim_valid, lockstep, proxy, relay, verify, workloads

KAFKA = ("kafka-log", "kafka-transactions", "kafka-offsets")
EVENTS = ("events-log", "events-log-http")
ALL = ",".join(KAFKA + EVENTS)
DURATIONS = (2, 6, 20, 60)  # a slow machine gets longer runs
PORTS = {"kafka": 9092, "kurrent": 2113, "admin": 7070}
PROXY = f"{NETWORK}.100"
APIS = {key: name for name, key in KEYS.items()}
CODES = {name: number for number, name in ERRORS.items()}


def run_for(seconds, demo, *words):
    return verify(*words, "--no-faults", "--duration", f"{seconds}s", "--rate", "200", demo=demo)


def briefly(demo, *words):
    for seconds in DURATIONS:
        if (result := run_for(seconds, demo, *words)).code != UNDECIDED:
            break
    return result


class Proxies:
    """A demo of one node, which advertises a proxy for each protocol. Only the proxy that `verify` names changes anything."""

    def __init__(self):
        self.handlers = {}

    @contextlib.contextmanager
    def demo(self):
        environment = {f"COTERIE_{door.upper()}_ADVERTISE": f"{PROXY}:{port}" for door, port in PORTS.items()}
        with contextlib.ExitStack() as stack:
            for door, port in PORTS.items():
                stack.enter_context(proxy(f"{NETWORK}.1:{port}", functools.partial(self.serve, door), (PROXY, port)))
            self.cluster = stack.enter_context(DemoCluster(nodes=1, environment=environment))
            yield

    def serve(self, door, client, server):
        self.handlers.get(door, relay)(client, server)

    def verify(self, door, workload, create):
        """`create(once)` returns a handler that plants an anomaly when `once()` is true. A run that ends before that is repeated."""
        for seconds in DURATIONS:
            once = Once(3)
            self.handlers = {door: create(once)}
            result = run_for(seconds, self.cluster, "--workload", workload, "--endpoints", f"{PROXY}:7070")
            if once.happened and result.code != UNDECIDED:
                break
        return result


def read_kafka(peer):
    size = peer.read(4)
    return size + peer.read(int.from_bytes(size, "big"))


def numeric(value):
    """The message with its error codes as numbers."""
    if isinstance(value, list):
        return [numeric(one) for one in value]
    if isinstance(value, dict):
        return {name: CODES.get(one, one) if name.endswith("error_code") else numeric(one) for name, one in value.items()}
    return value


def kafka_proxy(plant):
    """`plant(api, request, forward)` gets and returns decoded messages."""

    def hook(frame, forward):
        key, version, _, client = struct.unpack_from(">hhih", frame, 4)
        asked, answered = (Codec(APIS[key] + side, version) for side in ("Request", "Response"))

        def framed(body):
            return len(body).to_bytes(4, "big") + body

        def call(request):
            response = forward(framed(frame[4:14 + client] + asked.write(asked.fields, request)))
            return answered.read(answered.fields, io.BytesIO(response[8:]))

        response = plant(APIS[key], asked.read(asked.fields, io.BytesIO(frame[14 + client:])), call)
        return framed(frame[8:12] + answered.write(answered.fields, numeric(response)))

    return lockstep(read_kafka, read_kafka, hook)


def produced(request):
    return request["topic_data"][0]["partition_data"][0]


def fetched(response):
    return response["responses"][0]["partitions"][0]


def one_batch(once, suits=lambda records: True):
    """Returns a function that chooses one batch when it is first sent, and is true for every copy of it."""
    chosen = {}

    def is_chosen(request):
        data = produced(request)["records"]
        if data not in chosen:
            chosen[data] = suits(batches(data)[0]["records"]) and once()
        return chosen[data]
    return is_chosen


def reverse_batch(once):
    is_chosen = one_batch(once, lambda records: len(records) > 1)

    def plant(api, request, forward):
        if api == "Produce" and is_chosen(request):
            data = produced(request)["records"]
            records = [record[1:] for record in batches(data)[0]["records"]]
            produced(request)["records"] = batch(records[::-1], producer=BATCH_HEAD.unpack_from(data)[9:12])
        return forward(request)
    return kafka_proxy(plant)


def drop_batch(once):
    is_chosen = one_batch(once)

    def plant(api, request, forward):
        if api != "Produce" or not is_chosen(request):
            return forward(request)
        return {"responses": [{"name": request["topic_data"][0]["name"], "partition_responses": [{"index": produced(request)["index"]}]}]}
    return kafka_proxy(plant)


def repeat_batch(once):
    def plant(api, request, forward):
        response = forward(request)
        if api == "Produce" and once():
            produced(request)["records"] = batch([record[1:] for record in batches(produced(request)["records"])[0]["records"]])
            forward(request)
        return response
    return kafka_proxy(plant)


def skip_batch(once):
    def plant(api, request, forward):
        response = forward(request)
        if api == "Fetch" and len(found := batches(fetched(response)["records"])) > 1 and once():
            fetched(response)["records"] = b"".join(one["bytes"] for one in found[1:])
        return response
    return kafka_proxy(plant)


def hide_end(once):
    """One read finds that the log ends where it starts to fetch, although that is far from the end."""
    connection = threading.local()

    def plant(api, request, forward):
        response = forward(request)
        end, connection.end = getattr(connection, "end", 0), 0
        if api == "ListOffsets":
            partition = response["topics"][0]["partitions"][0]
            connection.end, partition["offset"] = partition["offset"], 0
        elif api == "Fetch" and request["topics"][0]["partitions"][0]["fetch_offset"] + 20 < end and once():
            fetched(response)["records"] = b""
        return response
    return kafka_proxy(plant)


def commit_abort(once):
    def plant(api, request, forward):
        if api == "EndTxn" and not request["committed"] and once():
            request["committed"] = True
        return forward(request)
    return kafka_proxy(plant)


def drop_offset(once):
    def plant(api, request, forward):
        if api == "OffsetCommit" and once():
            return {"topics": [{"name": request["topics"][0]["name"], "partitions": [{}]}]}
        return forward(request)
    return kafka_proxy(plant)


def change_resent_id(once):
    """An HTTP/2 relay that gives one event a new ID when it is sent again."""
    seen = set()

    def change(found):
        again = found[0] in seen
        seen.add(found[0])
        return b"0" * 8 + found[0][8:] if again and once() else found[0]

    def read_frame(peer):
        head = peer.read(9)
        payload = peer.read(int.from_bytes(head[:3], "big"))
        return head + re.sub(rb"[0-9a-f]{8}-0000-4000-8000-[0-9a-f]{12}", change, payload)

    def serve(client, server):
        server.send(client.read(24))
        relay(client, server, read_frame)
    return serve


def divert_write(once):
    """An HTTP relay that sends the second write of one append to another stream."""
    chosen = {}

    def read_request(peer):
        head = peer.line()
        while not head.endswith(b"\r\n\r\n"):
            head += peer.line()
        size = re.search(rb"(?i)content-length: *(\d+)", head)
        body = peer.read(int(size[1])) if size else b""
        writes = json.loads(body)["writes"] if b"/append" in head else []
        if body not in chosen:
            chosen[body] = len(writes) > 1 and all(write["expected"] == "any" for write in writes) and once()
        if chosen[body]:
            name = writes[1]["stream"].encode()
            body = body.replace(name, name[:-1] + b"x")
        return head + body
    return lambda client, server: relay(client, server, read_request)


def planted_anomalies_are_found():
    proxies = Proxies()
    with proxies.demo():
        for door, workload, create, *kinds in [
                ("kafka", "kafka-log", drop_batch, "lost"),
                ("kafka", "kafka-log", repeat_batch, "duplicate"),
                ("kafka", "kafka-log", reverse_batch, "reordered"),
                ("kafka", "kafka-log", skip_batch, "skipped"),
                ("kafka", "kafka-log", hide_end, "stale"),
                ("kafka", "kafka-transactions", commit_abort, "aborted"),
                # With an expected revision, the copy is refused although the original was stored.
                ("kurrent", "events-log", change_resent_id, "duplicate", "aborted"),
                ("admin", "events-log-http", divert_write, "partial")]:
            claim_found(proxies.verify(door, workload, create), workload, *kinds)
        result = proxies.verify("kafka", "kafka-offsets", drop_offset)
        claim(result.code == VIOLATED, "a lost commit is found", result)


def a_broken_broker_is_never_valid():
    def damage(frame, forward):
        response = forward(frame)
        return response[:8] + b"\x7f" * (len(response) - 8) if APIS[frame[5]] == "Produce" else response

    with shared_cluster(1) as demo, proxy(f"{demo.nodes['n1']['address']}:9092", lockstep(read_kafka, read_kafka, damage)) as address:
        result = verify("--target", "kafka", "--endpoints", address, "--workload", "kafka-log", "--duration", "1s", "--rate", "100")
        claim(result.code == UNDECIDED, "a run whose sends have no valid response is undecided", result)


def claim_nothing_left(demo, *login):
    streams = json.loads(does(demo, "stream", "list", "--output", "json", *login))
    groups = does(demo, "group", "list", *login)
    keyspaces = does(demo, "keyspace", "list", *login)
    claim("verify" not in f"{streams}{groups}{keyspaces}", "no topic, group or keyspace is left", streams, groups, keyspaces)


def streams_and_events_are_valid():
    with DemoCluster() as demo:
        claim_valid(briefly(demo, "--workload", ALL), *KAFKA, *EVENTS)
        does(demo, "keyspace", "create", "clicks", "--model", "stream")
        claim_valid(briefly(demo, "clicks"), *KAFKA)
        does(demo, "keyspace", "create", "orders", "--model", "events")
        result = briefly(demo, "orders")
        claim_valid(result, "events-log-http")
        claim("events-log" not in workloads(result), "KurrentDB's clients cannot address another keyspace", result)
        claim("verify" not in does(demo, "events", "read", "orders"), "the keyspace got no events")
        claim_nothing_left(demo)


def logins_and_tls_work():
    with DemoCluster(nodes=1, options=["--tls"]) as demo:
        password = demo.path / "password"
        password.write_text("secret\n")
        for user in ("root", "alice"):
            does(demo, "user", "add", user, "--new-password-file", password)
        does(demo, "auth", "enable")
        root, alice = (("--user", user, "--password-file", password) for user in ("root", "alice"))
        for name in ("kafka-transactions", *EVENTS):
            claim_valid(briefly(demo, "--workload", name, *root), name)
        result = run_for(1, demo, "--workload", "kafka-log", *alice)
        claim(result.code not in (VALID, VIOLATED) and "must be allowed to create" in result.out + result.err,
              "a user without grants learns what is missing", result)
        claim_nothing_left(demo, *root)


def they_are_valid_under_all_faults():
    with DemoCluster() as demo:
        words = ("--faults", "all", "--duration", os.environ["FAULT_SECONDS"] + "s", "--rate", "200")
        result = verify("--workload", ALL, *words, demo=demo, timeout=1000)
        claim_valid(result, *KAFKA, *EVENTS)
        claim_nothing_left(demo)


if __name__ == "__main__":
    main(a_broken_broker_is_never_valid, streams_and_events_are_valid, planted_anomalies_are_found,
         *([logins_and_tls_work, they_are_valid_under_all_faults] if "FAULT_SECONDS" in os.environ else []))
