#!/usr/bin/env python3
"""A node with 1 GiB of Redis data is killed right after its last write, and must serve all of it again.
Prints the time until the first reply. MEBIBYTES, VALUE_BYTES and MEMORY in the environment change the sizes."""

import os
import random
import time

from demo_cluster import DemoCluster, claim, does, main, wait_for
from support.data_models import retried
from support.procedures import NEWEST_VERSION, active_versions
from support.redis_client import plain_redis

VALUE_BYTES = int(os.environ.get("VALUE_BYTES", 1024))
KEYS, BATCH = (int(os.environ.get("MEBIBYTES", 1024)) << 20) // VALUE_BYTES, 256
NOISE = random.Random(1).randbytes(1 << 24)


def value(key):
    at = key * 7919 % (len(NOISE) - VALUE_BYTES)
    return NOISE[at : at + VALUE_BYTES]


def a_crashed_node_has_all_its_data():
    with DemoCluster(nodes=1, environment={"COTERIE_MEMORY": os.environ.get("MEMORY", "4GiB"), "COTERIE_REQUEST_TIMEOUT": "60s"}) as demo:
        wait_for("the newest format is active", lambda: active_versions(demo) == {NEWEST_VERSION})
        does(demo, "keyspace", "create", "large", "--model", "redis", "--redis-database", 20)
        client = plain_redis(demo.nodes["n1"]["address"], db=20, socket_timeout=300)
        for begin in range(0, KEYS, BATCH):
            retried("a batch is written", lambda begin=begin: client.mset({key: value(key) for key in range(begin, begin + BATCH)}))
        does(demo, "fault", "kill", "n1")
        began = time.monotonic()
        does(demo, "fault", "restart", "n1")
        retried("the node accepts a write", lambda: client.set("restarted", 1))
        claim(client.get(KEYS - 1) == value(KEYS - 1), "the last write has survived")
        print(f"        it serves {KEYS:,} keys after {time.monotonic() - began:.1f} s", flush=True)
        claim(client.dbsize() == KEYS + 1, "every key is counted")
        for begin in range(0, KEYS, 64 * BATCH):
            keys = range(begin, min(begin + 64 * BATCH, KEYS), 127)
            claim(client.mget(keys) == list(map(value, keys)), "each batch has survived", begin)


if __name__ == "__main__":
    main(a_crashed_node_has_all_its_data)
