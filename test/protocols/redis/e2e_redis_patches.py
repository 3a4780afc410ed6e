#!/usr/bin/env python3
"""Scripts over more nearly full packs than fit in their memory, on three nodes.

KEYS sets their number; `make test-long` goes beyond the 256 MiB that a command may work on."""

import os

from demo_cluster import claim, does, main
from support.data_models import retried
from support.procedures import Cluster
from support.redis_client import plain_redis

KEYS = int(os.environ.get("KEYS", 2500))
CLUSTER = Cluster(3, REQUEST_MEMORY=f"{12 + KEYS // 400}MiB", REQUEST_TIMEOUT="120s")
LOOP = """local call, half, sum = redis.call, string.rep('x', 2020), 0
for i = ARGV[1], ARGV[2] do local key, more = 'k' .. i, string.rep('y', 60) .. i; if {} then sum = sum + 1 end end
return sum"""


def connect(node="n1"):
    client = plain_redis(CLUSTER.nodes[node]["address"], socket_timeout=900)
    retried("the database serves", client.dbsize)
    return client


def create(call):
    client = connect()
    client.flushdb()
    client.config_set("script-cpu-limit", 60_000)
    for first in range(1, KEYS, 100):
        client.eval(LOOP.format(call), 0, first, first + 99)


def holds_for_all(condition, node="n1", command="EVAL"):
    count = connect(node).execute_command(command, LOOP.format(condition), 0, 1, KEYS)
    claim(count == KEYS, f"{condition} on {node}", count)


def every_replica_has(condition):
    for node in CLUSTER.nodes:
        holds_for_all(condition, node, "EVAL_RO")


def hashes(_):
    create("call('HSET', key, 'a', 0, 'm', half .. half, 'z', 0)")
    holds_for_all("call('HSET', key, 'a', i, 'z', i, 'overflow', more) == 1")
    does(CLUSTER, "fault", "kill", "n3")
    does(CLUSTER, "fault", "restart", "n3")
    CLUSTER.wait_until_healthy()
    holds_for_all("call('RENAME', key, 'k' .. i - 1) and call('HEXPIRE', 'k' .. i - 1, 9999, 'FIELDS', 1, 'a')[1] == 1")
    every_replica_has("table.concat(call('HMGET', 'k' .. i - 1, 'a', 'm', 'overflow', 'z')) == i .. half .. half .. more .. i")


def lists_in_chunks(_):
    create("call('RPUSH', key, 'a', 'b', half, half, more)")
    holds_for_all("call('LPOP', key) == 'a' and call('LSET', key, 0, more)")
    every_replica_has("call('LINDEX', key, 0) == more and call('LINDEX', key, 2) == half")


def streams_in_chunks(_):
    create("call('XADD', key, 1, 'f', more) and call('XADD', key, 2, 'f', string.rep('x', 3950)) and call('XADD', key, 3, 'f', more)")
    holds_for_all("call('XADD', key, 'MAXLEN', 3, 4, 'f', i)")
    every_replica_has("#call('XRANGE', key, 0, 1) == 0 and call('XRANGE', key, 4, 4)[1][2][2] == tostring(i)")


if __name__ == "__main__":
    main(hashes, lists_in_chunks, streams_in_chunks, cluster=CLUSTER)
