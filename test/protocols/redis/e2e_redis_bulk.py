#!/usr/bin/env python3
"""Large operations of the Redis model with little memory: simultaneous large reads, stored results, and FLUSHDB.

MEMBERS sets the size of the stored results; `make test-long` uses a million."""

import os
import re
import socket
import time
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import claim, does, main
from resources.redis_workloads import encode
from support.data_models import ADMIN, request, retried
from support.procedures import Cluster
from support.redis_client import plain_redis

MEMBERS = int(os.environ.get("MEMBERS", 20_000))
BUDGET_MIB = 16
CLUSTER = Cluster(1, REACTORS="2", REQUEST_MEMORY=f"{BUDGET_MIB}MiB", REQUEST_TIMEOUT="120s")
SHARDED = 7  # a database


def connect(database=0):
    if database == SHARDED and "sharded" not in CLUSTER.keyspaces():
        does(CLUSTER, "keyspace", "create", "sharded", "--model", "redis", "--shards", 2, "--replicas", 1, "--redis-database", SHARDED)
    client = plain_redis(CLUSTER.host(), db=database, socket_timeout=900)
    retried("the database serves", client.dbsize)
    return client


def metric(name):
    text = request(CLUSTER.host(), ADMIN, "GET", "/metrics", None).decode()
    values = re.findall(rf"(?m)^coterie_{name}(?:{{.*}})? (\S+)$", text)
    claim(values, f"the metric {name} exists")
    return sum(map(float, values))


def fill(client, command, count, words_of, batch=2000):
    for first in range(0, count, batch):
        client.execute_command(*command, *(word for i in range(first, min(first + batch, count)) for word in words_of(i)))


def raw_reply(database, words):
    with socket.create_connection((CLUSTER.host(), 6379), 900) as connection:
        connection.sendall(encode("SELECT", database) + encode(*words) + encode("QUIT"))
        return connection.makefile("rb").read()


def simultaneous_large_reads_all_succeed(_):
    """Together, the replies of each round are over three times the budget."""
    for database in (0, SHARDED):
        fill(connect(database), ["MSET"], 4000, lambda i: (f"{i:01000}{{{'ab'[i // 2000]}}}", 1), batch=500)
    client = connect()
    fill(client, ["HSET", "hash"], 4000, lambda i: (i, f"{i:01000}"), batch=500)
    fill(client, ["RPUSH", "list"], 4000, lambda i: [f"{i:01000}"], batch=500)
    for database, *words in [(0, "KEYS", "0*"), (SHARDED, "KEYS", "0*"), (0, "HGETALL", "hash"), (0, "LRANGE", "list", 0, -1),
                             (0, "LRANGE", "list", 1, -2)]:
        alone = raw_reply(database, words)
        claim(len(alone) > 4_000_000, f"{words} is answered alone", alone[:200])
        with ThreadPoolExecutor(16) as pool:
            wrong = [reply[:200] for reply in pool.map(raw_reply, [database] * 16, [words] * 16) if reply != alone]
        claim(not wrong, f"16 clients get the same reply to {words} in database {database}", wrong)


def stored_results_stay_within_the_budget(_):
    client, other = connect(), connect()
    fill(client, ["ZADD", "scores"], MEMBERS, lambda i: (i, f"member:{i}"))
    fill(client, ["SADD", "even"], MEMBERS // 2, lambda i: [f"member:{2 * i}"])
    last = f"member:{MEMBERS - 2}"
    for words, size, score in [(("ZUNIONSTORE", "result", 2, "scores", "even"), MEMBERS, MEMBERS - 1),
                               (("ZINTERSTORE", "result", 2, "result", "even"), MEMBERS // 2, MEMBERS),
                               (("COPY", "scores", "result", "REPLACE"), MEMBERS, MEMBERS - 2)]:
        before, seen, peak, began = other.zcard("result"), set(), 0, time.monotonic()
        with ThreadPoolExecutor(1) as pool:
            running = pool.submit(client.execute_command, *words)
            while not running.done():
                seen.add(other.pipeline().incr("beside").zcard("result").execute()[1])
                peak = max(peak, metric('memory_reserved_bytes{consumer="redis"}'))
                time.sleep(0.02)
            running.result()
        print(f"{words[0]} of {MEMBERS}: {time.monotonic() - began:.1f} s, {peak / 2**20:.1f} MiB")
        claim(seen <= {before, size}, f"{words[0]} is all or nothing", seen)
        claim(peak < (BUDGET_MIB << 20) / 2, f"{words[0]} reserves little", peak)
        claim((client.zcount("result", "-inf", "+inf"), client.zscore("result", last)) == (size, score), f"the result of {words[0]}")


def a_flush_of_all_shards_outlives_a_crash(_):
    client = connect(SHARDED)
    fill(client, ["SADD", "{a}"], 11_000, lambda i: [i])
    fill(client, ["MSET"], 11_000, lambda i: (f"{{b}}{i}", i))
    sha1 = client.script_load("return redis.call('GET', KEYS[1])")
    claim(client.flushall(asynchronous=True) and client.dbsize() == 0 and client.set("{b}1", "new"), "FLUSHALL empties both shards")
    does(CLUSTER, "fault", "kill", "n1")
    does(CLUSTER, "fault", "restart", "n1")
    client = connect(SHARDED)
    claim(client.keys() == [b"{b}1"] and client.evalsha(sha1, 1, "{b}1") == b"new", "only the script and the later key are left")


if __name__ == "__main__":
    main(simultaneous_large_reads_all_succeed, a_flush_of_all_shards_outlives_a_crash, stored_results_stay_within_the_budget,
         cluster=CLUSTER)
