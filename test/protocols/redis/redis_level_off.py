#!/usr/bin/env python3
"""Under a steady load of new short-lived keys, the number of keys and each node's memory and disk use level off.

LOAD_SECONDS (600), KEYS_PER_SECOND (20000), TTL_SECONDS (10) and NODES (1) size the run. Keys that outlast a checkpoint cost most. Memory
and disk rise and fall with checkpoints and compactions, so the peaks of the last two thirds are compared. A run of less than a few minutes
ends before the caches have filled."""

import contextlib
import os
import time

from demo_cluster import DemoCluster, claim, main, wait_for
from protocols.redis.e2e_redis import resident_mib
from protocols.redis.e2e_redis_limits import Client

SECONDS = int(os.environ.get("LOAD_SECONDS", "600"))
RATE = int(os.environ.get("KEYS_PER_SECOND", "20000"))
NODES = int(os.environ.get("NODES", "1"))
TTL_SECONDS = int(os.environ.get("TTL_SECONDS", "10"))  # of the keys that live longest; at least 2
BATCH = 1000
SET = b"*5\r\n$3\r\nSET\r\n$24\r\nsession:%016x\r\n$100\r\n%0100x\r\n$2\r\nPX\r\n$4\r\n%d\r\n"
SPREAD = 0x9E3779B97F4A7C15  # keys and values are not written in order, and do not compress well


def disk_mib(demo, name):
    blocks = 0
    for path in (demo.directory / name).rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            blocks += path.stat().st_blocks
    return blocks / 2048


def write_batch(client, first):
    commands = []
    for number in range(first, first + BATCH):
        key = number * SPREAD % (1 << 64)
        ttl = 1000 + key % (1000 * TTL_SECONDS - 1000)
        commands.append(SET % (key, key ** 6, ttl))
    client.socket.sendall(b"".join(commands))
    replies = client.input.read(5 * BATCH)
    claim(replies == b"+OK\r\n" * BATCH, "every write succeeds", replies.replace(b"+OK\r\n", b"")[:300])


def keys_memory_and_disk_level_off():
    with DemoCluster(NODES, options=["--production-defaults"], stable_leaders=True) as demo:
        client = Client(demo.nodes["n1"]["address"])
        wait_for("Redis is served", lambda: client("SET", "first", 1, "PX", 1) == "OK")
        samples, began = [], time.monotonic()
        for second in range(SECONDS):  # a slow machine writes as many keys, and takes longer
            for first in range(second * RATE, (second + 1) * RATE, BATCH):
                time.sleep(max(0, began + first / RATE - time.monotonic()))
                write_batch(client, first)
            samples.append((client("DBSIZE"), max(resident_mib(demo, name) for name in demo.nodes),
                            max(disk_mib(demo, name) for name in demo.nodes)))
            if (second + 1) % max(1, SECONDS // 20) == 0:
                keys, memory, disk = samples[-1]
                print(f"{time.monotonic() - began:5.0f} s: {keys} keys, {memory:.0f} MiB resident, {disk:.0f} MiB on disk", flush=True)
        print(f"{SECONDS * RATE / (time.monotonic() - began):.0f} keys a second")
        claim(max(keys for keys, _, _ in samples) <= RATE * TTL_SECONDS, "expired keys do not pile up", max(samples))
        middle, last = samples[SECONDS // 3:2 * SECONDS // 3], samples[2 * SECONDS // 3:]
        for column, what in ((1, "memory"), (2, "disk use")):
            before, after = (max(sample[column] for sample in part) for part in (middle, last))
            claim(after <= 1.15 * before + 32, f"{what} levels off", f"{before:.0f} MiB, then {after:.0f} MiB")
        wait_for("the last keys expire", lambda: client("DBSIZE") == 0)


if __name__ == "__main__":
    main(keys_memory_and_disk_level_off, seconds=2 * SECONDS + 400)
