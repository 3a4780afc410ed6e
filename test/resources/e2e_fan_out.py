#!/usr/bin/env python3
"""One large message reaches all its receivers, and counts once in the memory budget while they have not read it.

RECEIVERS=500 runs the test at full size."""

import base64
import contextlib
import http.client
import json
import os
import random
import socket
import struct

from demo_cluster import DemoCluster, claim, main, wait_for
from resources import consul_workloads as consul
from resources import etcd_workloads as etcd
from resources import events_workloads as events
from resources import redis_workloads as redis
from resources import sql_workloads as sql
from resources.workloads import Node
from support.data_models import ADMIN, request

RECEIVERS = int(os.environ.get("RECEIVERS", "60"))
VALUE = random.Random(1).randbytes(450_000).hex().encode()
PARTS = [VALUE[at:at + 4000] for at in range(0, len(VALUE), 4000)]  # NOTIFY limits their length
KURRENT = 2113
WINDOW = struct.pack(">I", 1 << 24)


class Receiver:
    def __init__(self, node, port, greeting):
        self.sock = socket.socket()
        # Small segments keep the sender's socket buffer small too, so that an unread message stays in the node.
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        self.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32 << 10)
        self.sock.settimeout(120)
        self.sock.connect((node.host, port))
        self.sock.sendall(greeting)
        self.unread = bytearray()

    def close(self):
        self.sock.close()

    def receive(self):
        return self.sock.recv(1 << 16)

    def expect(self, wanted):
        """Skips to `wanted`, and leaves what follows it."""
        while (at := self.unread.find(wanted)) < 0:
            data = self.receive()
            claim(data, "a receiver stays connected until it has its message", bytes(self.unread[:200]))
            self.unread += data
        del self.unread[:at + len(wanted)]


class HttpReceiver(Receiver):
    def __init__(self, node, port, target, body=""):
        super().__init__(node, port, f"{target} HTTP/1.1\r\nhost: {node.host}\r\ncontent-length: {len(body)}\r\n\r\n{body}".encode())
        self.response = http.client.HTTPResponse(self.sock)

    def close(self):
        self.response.close()
        super().close()

    def begin(self):
        self.response.begin()  # only the first call reads
        claim(self.response.status == 200, "the request is served", self.response.status)

    def receive(self):
        self.begin()
        return self.response.read1(1 << 16)


class GrpcReceiver(Receiver):
    def __init__(self, node, port, package, method, *fields):
        call = etcd.raw_calls(method, etcd.framed(*fields), 1, package=package)
        super().__init__(node, port, call + etcd.frame(8, 0, 0, WINDOW) + etcd.frame(8, 0, 1, WINDOW))
        self.frames = self.sock.makefile("rb")

    def close(self):
        self.frames.close()
        super().close()

    def receive(self):
        while head := self.frames.read(9):
            payload = self.frames.read(int.from_bytes(head[:3], "big"))
            if head[3] == 0:
                return payload
        return b""


@contextlib.contextmanager
def receivers(connect):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(contextlib.closing(connect(number))) for number in range(RECEIVERS)]


def expect_all(clients, wanted):
    for client in clients:
        client.expect(wanted)


def check_delivery(node, consumer, clients, wanted):
    def reserved():
        return node.metric(f'coterie_memory_reserved_bytes{{consumer="{consumer}"}}')

    expect_all(clients, wanted[:64])
    # Each of the two reactors counts it, and a handler on each may still have its source.
    most = 8 * len(wanted) + RECEIVERS * (32 << 10)
    wait_for("the unread message does not count for each receiver", lambda: reserved() <= most, evidence=reserved)
    expect_all(clients, wanted[64:])


def redis_publish(demo):
    node = Node(demo)

    def connect(number):
        subscribe = ("SUBSCRIBE", "news") if number % 3 else ("PSUBSCRIBE", f"new[s{number}]")
        return Receiver(node, redis.PORT, redis.encode("HELLO", 2 + number % 2) + redis.encode(*subscribe))

    with receivers(connect) as clients:
        expect_all(clients, b"subscribe")
        claim(redis.pipeline(node, [("PUBLISH", "news", VALUE)]) == [RECEIVERS], "PUBLISH counts all subscribers")
        check_delivery(node, "redis", clients, b"$4\r\nnews\r\n$%d\r\n%s\r\n" % (len(VALUE), VALUE))


def redis_bursts(demo):
    node = Node(demo)
    with receivers(lambda _: Receiver(node, redis.PORT, redis.encode("SUBSCRIBE", "burst"))) as clients:
        expect_all(clients, b"subscribe")
        for size in (1000, 17_000):
            values = [VALUE[at:at + size] for at in range(0, len(VALUE), size)]
            redis.pipeline(node, [("PUBLISH", "burst", value) for value in values])
            check_delivery(node, "redis", clients, b"".join(redis.encode("message", "burst", value) for value in values))


def redis_subscribers_with_replies_pending(demo):
    node = Node(demo)
    commands = [("HELLO", 3), ("SUBSCRIBE", "busy"), ("PUBLISH", "busy", "own"), ("INCR", "busy")]
    with receivers(lambda _: Receiver(node, redis.PORT, b"".join(redis.encode(*one) for one in commands[:2]))) as clients:
        expect_all(clients, b"subscribe")
        for client in clients:
            client.sock.sendall(b"".join(redis.encode(*one) for one in commands[2:]))
        wait_for("all commands have run", lambda: redis.call(node, "GET", "busy") == str(RECEIVERS))
        for client in clients:
            client.sock.sendall(redis.encode("UNSUBSCRIBE"))
            for _ in clients:
                client.expect(b"own\r\n")
            client.expect(b"unsubscribe")


def redis_monitor(demo):
    node = Node(demo)
    with receivers(lambda _: Receiver(node, redis.PORT, redis.encode("MONITOR"))) as clients:
        expect_all(clients, b"+OK")
        redis.pipeline(node, [("RPUSH", "monitored", VALUE)])
        check_delivery(node, "redis", clients, VALUE + b'"\r\n')


def redis_monitor_marks_a_shortened_argument(demo):
    node = Node(demo)
    with contextlib.closing(Receiver(node, redis.PORT, redis.encode("MONITOR"))) as client:
        client.expect(b"+OK")
        redis.call(node, "ECHO", b'\xfe"\\\n' + bytes(1_100_000))
        client.expect(rb'"\xfe\"\\\n\x00')
        client.expect(b' more bytes)"\r\n')


def redis_xread(demo):
    node = Node(demo)
    with receivers(lambda _: Receiver(node, redis.PORT, redis.encode("XREAD", "BLOCK", 0, "STREAMS", "log", 0))) as clients:
        wait_for("all readers wait", lambda: f"blocked_clients:{RECEIVERS}\r" in redis.pipeline(node, [("INFO", "clients")])[0])
        redis.pipeline(node, [("XADD", "log", "*", "field", VALUE)])
        check_delivery(node, "redis", clients, VALUE + b"\r\n")


def etcd_watch(demo):
    node = Node(demo)

    def connect(number):  # the watch IDs differ in length
        return GrpcReceiver(node, etcd.PORT, "etcdserverpb", "Watch/Watch", (1, etcd.message((1, b"watched"), (7, 10 * number))))

    with receivers(connect) as clients:
        claim(all(client.receive() for client in clients), "the watches are created")
        etcd.put(node, b"watched", VALUE)
        check_delivery(node, "etcd", clients, VALUE)


def etcd_gateway_watch(demo):
    node = Node(demo)
    body = json.dumps({"create_request": {"key": base64.b64encode(b"gateway").decode()}})
    with receivers(lambda _: HttpReceiver(node, etcd.PORT, "POST /v3/watch", body)) as clients:
        expect_all(clients, b"created")
        etcd.put(node, b"gateway", VALUE)
        check_delivery(node, "etcd", clients, base64.b64encode(VALUE))


def change_feed(demo):
    node = Node(demo)
    etcd.put(node, b"before the feed", b"small")
    with receivers(lambda _: HttpReceiver(node, ADMIN, "GET /keyspaces/main/follow")) as clients:
        expect_all(clients, b"\n\n")
        etcd.put(node, b"followed", VALUE)
        check_delivery(node, "admin", clients, VALUE)


def change_feed_long_poll(demo):
    node = Node(demo)
    position = json.loads(request(node.host, ADMIN, "GET", "/keyspaces/main/feed"))["next"]
    target = f"GET /keyspaces/main/feed?from={position}&wait_ms=5000"
    etcd.put(node, b"polled", VALUE)  # first, since a slow machine could outlast the longest wait
    with receivers(lambda _: HttpReceiver(node, ADMIN, target)) as clients:
        check_delivery(node, "admin", clients, VALUE)


def sql_notify(demo):
    node = Node(demo)
    with (contextlib.closing(sql.connect(node)) as sender,
          receivers(lambda _: Receiver(node, sql.PORT, sql.START_UP + sql.query_message(b"LISTEN news"))) as clients):
        expect_all(clients, b"LISTEN\0Z")
        sql.execute(sender, b";".join(b"NOTIFY news, '%s'" % payload for payload in PARTS))
        wanted = b"".join(struct.pack("!cii", b"A", len(one) + 14, sender.get_backend_pid()) + b"news\0%s\0" % one for one in PARTS)
        check_delivery(node, "sql", clients, wanted)


def kurrent_subscription(demo):
    node = Node(demo)
    options = etcd.message((1, etcd.message((1, etcd.message((3, b"news"))), (3, b""))), (6, b""))
    wait_for("events are served", lambda: request(node.host, ADMIN, "GET", "/events/eventstore/streams"))
    with receivers(lambda _: GrpcReceiver(node, KURRENT, "event_store.client.streams", "Streams/Read", (1, options))) as clients:
        claim(all(client.receive() for client in clients), "the subscriptions are confirmed")
        request(node.host, ADMIN, "POST", "/events/eventstore/append", events.appending("news", [VALUE.decode()]))
        check_delivery(node, "events", clients, VALUE)


def event_stream(demo):
    node = Node(demo)
    events.create(node)
    with receivers(lambda _: HttpReceiver(node, ADMIN, f"GET {events.ROOT}/follow?stream=news")) as clients:
        for client in clients:
            client.begin()
        events.append(node, "news", [VALUE.decode()])
        check_delivery(node, "admin", clients, VALUE)


def consul_blocking_query(demo):
    node = Node(demo)
    wait_for("Consul stores a key", lambda: consul.request(node, "PUT", "kv/news", b"old")[0] == 200)
    index = json.loads(consul.served(node, "GET", "kv/news"))[0]["ModifyIndex"]
    with receivers(lambda _: HttpReceiver(node, consul.PORT, f"GET /v1/kv/news?index={index}")) as clients:
        consul.served(node, "PUT", "kv/news", VALUE[:500_000])
        check_delivery(node, "mesh", clients, base64.b64encode(VALUE[:500_000]))


if __name__ == "__main__":
    SETTINGS = {"COTERIE_MEMORY": "256MiB", "COTERIE_REACTORS": "2", "COTERIE_REQUEST_TIMEOUT": "60s"}
    main(redis_publish, redis_bursts, redis_subscribers_with_replies_pending, redis_monitor, redis_monitor_marks_a_shortened_argument,
         redis_xread, etcd_watch, etcd_gateway_watch, change_feed, change_feed_long_poll, sql_notify, kurrent_subscription,
         event_stream, consul_blocking_query, cluster=DemoCluster(1, options=["--production-defaults"], environment=SETTINGS))
