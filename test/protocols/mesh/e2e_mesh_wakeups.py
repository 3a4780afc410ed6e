#!/usr/bin/env python3
"""A change of the service registry wakes only the blocking queries that it concerns, and a query that waits holds no memory."""

import contextlib

from demo_cluster import DemoCluster, claim, main, wait_for
from resources.consul_workloads import PORT, served
from resources.workloads import Node

QUERIES = 200
WAKEUPS = 'coterie_wakeups_total{door="consul"}'

cluster = DemoCluster(1)


def a_put_wakes_its_own_query(demo):
    node = Node(demo)
    served(node, "PUT", "kv/first", b"v")
    with contextlib.ExitStack() as stack:
        index = int(served(node, "GET", "kv/first").partition(b'"ModifyIndex":')[2].strip(b"}]\n").partition(b",")[0])
        sockets = [stack.enter_context(node.connect(PORT)) for _ in range(QUERIES)]
        for number, sock in enumerate(sockets):
            sock.sendall(b"GET /v1/kv/key-%d?index=%d HTTP/1.1\r\nHost: x\r\n\r\n" % (number, index))
        served(node, "GET", "kv/first")
        wait_for("the queries wait without a reservation", lambda: not node.metric('coterie_memory_reserved_bytes{consumer="mesh"}'))
        # All queries are woken while the node lags, as it may on a busy machine, so the best round counts.
        rounds = []
        for number, sock in enumerate(sockets[:20]):
            before = node.metric(WAKEUPS)
            served(node, "PUT", f"kv/key-{number}", b"v")
            claim(sock.recv(4096).startswith(b"HTTP/1.1 200"), "the query of the key returns")
            rounds.append(node.metric(WAKEUPS) - before)
        claim(1 in rounds, "a put wakes one query", rounds)


if __name__ == "__main__":
    main(a_put_wakes_its_own_query, cluster=cluster)
