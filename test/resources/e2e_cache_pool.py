#!/usr/bin/env python3
"""The caches of a node share one pool: a workload that runs alone gets most of it, and gives it up when another one comes.

MEMORY_MIB (128) sizes the node and the data."""

import os
import re
import time
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, wait_for
from resources import redis_workloads as redis
from resources import sql_workloads as sql
from resources.workloads import Node

MEMORY_MIB = int(os.environ.get("MEMORY_MIB", "128"))
POOL = ((MEMORY_MIB - 64) << 20) // 32 * 23
VALUE_BYTES = 900
KEYS = POOL // VALUE_BYTES
ROWS = POOL // 1500


def part_of_pool(node, caches):
    return sum(node.metric(f'coterie_cache_bytes{{cache="{cache}"') for cache in caches.split("+")) / POOL


def describe(node):
    return {name: int(value) >> 20 for name, value in node.metrics().items() if name.startswith(("coterie_cache_", "process_resident"))}


def value_of(key):
    return f"{key:09}" * (VALUE_BYTES // 9)


def read_keys(node):
    for first in range(0, KEYS, 5000):
        groups = [range(at, min(at + 50, KEYS)) for at in range(first, min(first + 5000, KEYS), 50)]
        replies = redis.pipeline(node, [("MGET", *keys) for keys in groups])
        claim(replies == [[value_of(key) for key in keys] for keys in groups], "Redis returns every value")


def scan_table(node):
    sql.expect("a scan", sql.once(node, "SELECT count(*) FROM wide WHERE filler LIKE 'x%'"), [(ROWS,)])


def takes_the_pool(node, cache, read, part):
    def has_it():
        read(node)
        time.sleep(2)  # the other workload counts as busy for some seconds, however much is read meanwhile
        return part_of_pool(node, cache) > part
    wait_for(f"{cache} gets {part:.0%} of the pool", has_it, seconds=300, evidence=lambda: describe(node))
    wait_for("the caches fit in the pool", lambda: node.metric("coterie_cache_bytes") <= POOL, evidence=lambda: describe(node))
    print(f"{cache}, in MiB: {describe(node)}", flush=True)


def the_pool_follows_the_workload():
    settings = {"COTERIE_MEMORY": f"{MEMORY_MIB}MiB", "COTERIE_REACTORS": "2", "COTERIE_REQUEST_TIMEOUT": "60s"}
    with DemoCluster(1, options=["--production-defaults"], environment=settings, stable_leaders=True) as demo:
        node = Node(demo)
        claim(node.metric("coterie_cache_pool_bytes") == POOL, "the reactors have one pool", describe(node))
        redis.pipeline(node, (("SET", key, value_of(key)) for key in range(KEYS)))
        wait_for("Redis alone gets most of the pool", lambda: part_of_pool(node, "redis_records") > 0.65, evidence=lambda: describe(node))
        print(f"after the writes, in MiB: {describe(node)}", flush=True)

        sql.once(node, "CREATE TABLE wide (id int PRIMARY KEY, filler text)")
        for first in range(0, ROWS, 4000):
            ids = (first + 1, min(first + 4000, ROWS))
            sql.once(node, "INSERT INTO wide SELECT n, repeat('x', 1500) FROM generate_series(%s, %s) n", ids)
        takes_the_pool(node, "packed", scan_table, 0.35)
        # The newest rows are in memtables, which count as blocks.
        takes_the_pool(node, "packed+blocks", scan_table, 0.65)
        # The keys do not all fit, so their blocks keep a third.
        takes_the_pool(node, "redis_records", read_keys, 0.4)

        status = Path(f"/proc/{demo.coterie_state()['nodes'][0]['pid']}/status").read_text()
        peak = int(re.search(r"VmHWM:\s*(\d+)", status)[1]) >> 10
        print(f"peak: {peak} MiB", flush=True)
        claim(peak <= 3 * MEMORY_MIB, "the process stays within the manual's bound", peak)


if __name__ == "__main__":
    main(the_pool_follows_the_workload, seconds=900)
