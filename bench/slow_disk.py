#!/usr/bin/env python3
"""The latency of cached keys beside cold reads and full scans, on nodes with 512 MiB and a disk that takes 5 ms for a read.

usage: bench/slow_disk.py [--only etcd|sql|raft|leaderless] [--keys N] [--seconds S] [--nodes N] [--binary PATH]

The goal is a p99 under 5 ms with 5 million keys. `raft` and `leaderless` are Redis on such keyspaces. The slow disk is a preloaded
library that also hides the page cache (test/support/slow_disk_shim.c). Every client is a process of its own.
"""

import argparse
import json
import multiprocessing
import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "test"))

from support.disk_faults import EtcdKeys, RedisKeys, SlowDisk, SqlKeys  # type: ignore[import-not-found]  # noqa: E402

HOST = "127.0.9.1"
HOT_KEYS, COLD_READERS, BATCH = 100, 4, 100


class Keys(Protocol):
    def put(self, values: dict[int, str]) -> None: ...
    def get(self, number: int) -> str | None: ...
    def count(self) -> int: ...


def connect(kind: str, database: int) -> Keys:
    client: Keys = EtcdKeys(HOST) if kind == "etcd" else SqlKeys(HOST) if kind == "sql" else RedisKeys(HOST, database)
    return client


def latencies(kind: str, database: int, keys: int, seconds: float) -> list[float]:
    """In milliseconds, sorted: of reads among the first `keys` keys, or of full scans if that is 0."""
    client, numbers, taken = connect(kind, database), random.Random(), []
    end = time.monotonic() + seconds
    while (began := time.monotonic()) < end:
        if not (client.get(numbers.randrange(keys)) if keys else client.count()):
            raise RuntimeError("a key is missing")
        taken.append((time.monotonic() - began) * 1000)
    return sorted(taken)


def summary(taken: list[float]) -> str:
    return f"{len(taken):7} requests, p50 {taken[len(taken) // 2]:8.2f} ms, p99 {taken[len(taken) * 99 // 100]:8.2f} ms"


def load(kind: str, keys: int, coterie: Callable[..., str]) -> int:
    """Returns the keyspace's Redis database."""
    database = 0
    if kind == "sql":
        SqlKeys(HOST).create()
    elif kind != "etcd":
        database = json.loads(coterie("keyspace", "create", "cold", "--replication", kind, "--output", "json"))["redis_database"]
    client = connect(kind, database)
    for first in range(0, keys, BATCH):
        client.put({number: os.urandom(50).hex() for number in range(first, min(first + BATCH, keys))})
    return database


def measure(kind: str, options: argparse.Namespace, directory: Path) -> None:
    disk = SlowDisk(directory)
    environment = {**os.environ, **disk.environment, "XDG_RUNTIME_DIR": str(directory), "COTERIE_MEMORY": "512MiB"}

    def coterie(*words: str) -> str:
        return subprocess.run([options.binary, *words], env=environment, check=True, stdout=subprocess.PIPE, text=True).stdout

    start = ("demo", "--detach", "--nodes", str(options.nodes), "--first-address", HOST, "--dir", str(directory / "demo"))
    stop = ("demo", "--stop", "--dir", str(directory / "demo"))
    coterie(*start)
    try:
        database = load(kind, options.keys, coterie)
        coterie(*stop)  # empties the caches
        coterie(*start)
        with disk.fault("slow-reads"), multiprocessing.Pool(COLD_READERS + 1) as others:
            client = connect(kind, database)
            for number in range(HOT_KEYS):
                client.get(number)
            print(f"{kind:10} cached, alone   {summary(latencies(kind, database, HOT_KEYS, options.seconds / 4))}")
            loads = [(kind, database, keys, options.seconds) for keys in [0] + [options.keys] * COLD_READERS]
            cold = others.starmap_async(latencies, loads, 1)
            print(f"{kind:10} cached, beside  {summary(latencies(kind, database, HOT_KEYS, options.seconds))}")
            scans, *reads = cold.get()
            print(f"{kind:10} any key         {summary(sorted(one for taken in reads for one in taken))}")
            print(f"{kind:10} full scans      {summary(scans)}", flush=True)
    finally:
        coterie(*stop)


def main() -> None:
    kinds = ["etcd", "sql", "raft", "leaderless"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", choices=kinds)
    parser.add_argument("--keys", type=int, default=5_000_000)
    parser.add_argument("--seconds", type=float, default=30)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--binary", default=str(ROOT / "build/release/coterie"))
    options = parser.parse_args()
    for kind in [options.only] if options.only else kinds:
        with tempfile.TemporaryDirectory(prefix="coterie-slow-disk-") as directory:
            measure(kind, options, Path(directory))


if __name__ == "__main__":
    main()
