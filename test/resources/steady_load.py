#!/usr/bin/env python3
"""Ten minutes of short-lived or overwritten data on every model: disk use and the engine reads of a read must level off.

Each protocol has a node of its own, so that one's growth cannot hide in another's. Words after the binary select protocols, and
STEADY_SECONDS sets the duration. A figure has levelled off if its lowest value in the last quarter is little above its highest
in the second."""

import concurrent.futures
import contextlib
import os
import sys
import time

from demo_cluster import NETWORK, DemoCluster, claim, main
from resources.workloads import Node, modules

SECONDS = int(os.environ.get("STEADY_SECONDS", "600"))
SAMPLES = 40
ROUND_SECONDS = 0.25
# The log is truncated in large steps, which would hide the growth of the data.
LOG_MIB_MAX = 256
SETTINGS = {"COTERIE_MEMORY": "128MiB", "COTERIE_REACTORS": "1", "COTERIE_WAL_SEGMENT_BYTES": "1MiB", "COTERIE_CHUNK_DELETE_DELAY": "10s",
            "COTERIE_REDIS_HISTORY_KEPT": "30s"}


def disk_mib(demo):
    """Of the data, and of the write-ahead log."""
    data = log = 0
    for path in (demo.directory / "n1").rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            size = min(path.stat().st_size, path.stat().st_blocks * 512) / (1 << 20)
            data, log = (data, log + size) if path.parent.name == "wal" else (data + size, log)
    return data, log


def reads_of(node, load):
    def count():
        samples = node.metrics()
        return sum(samples.get(f"coterie_{name}_total", 0) for name in ("engine_reads", "engine_skipped", "packed_reads"))

    before = count()
    load.read(node)
    return count() - before


def run_loads(demo, loads):
    """The samples of each figure, with the growth that is tolerated."""
    node = Node(demo)
    for load in loads:
        load.prepare(node)
    disk, reads, number, began = [], [[] for _ in loads], 0, time.monotonic()
    while len(disk) < SAMPLES:
        for load in loads:
            load.write(node, number)
        number += 1
        time.sleep(max(0, began + number * ROUND_SECONDS - time.monotonic()))
        if time.monotonic() >= began + (len(disk) + 1) * SECONDS / SAMPLES:
            disk.append(disk_mib(demo))
            for load, samples in zip(loads, reads, strict=True):
                samples.append(min(reads_of(node, load) for _ in range(2)))
    claim("job_stalled" not in demo.conditions("n1"), "no job stands still", demo.coterie("jobs"))
    written = node.metric("coterie_wal_bytes_total") / (1 << 20)
    longest_log = max(log for _, log in disk)
    claim(longest_log <= LOG_MIB_MAX, "the write-ahead log is truncated", longest_log)
    return {f"MiB of data, with {written:.0f} logged and at most {longest_log:.0f} in the log": ([data for data, _ in disk], 4),
            **{f"engine reads of {load.name}": (samples, 20) for load, samples in zip(loads, reads, strict=True)}}


def disk_use_and_reads_level_off():
    chosen = {name: module.STEADY for name, module in modules().items() if module.STEADY and (not PROTOCOLS or name in PROTOCOLS)}
    growing = []
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(len(chosen)) as pool:
        demos = [stack.enter_context(DemoCluster(1, options=["--production-defaults"], environment=SETTINGS,
                                                 first_address=f"{NETWORK}.{i + 1}"))
                 for i in range(len(chosen))]
        runs = [pool.submit(run_loads, demo, loads) for demo, loads in zip(demos, chosen.values(), strict=True)]
        for name, run in zip(chosen, runs, strict=True):
            if run.exception():
                growing.append(f"{name}: {run.exception()!r}")
                continue
            for figure, (samples, slack) in run.result().items():
                quarters = [samples[i:i + SAMPLES // 4] for i in range(0, SAMPLES, SAMPLES // 4)]
                line = f"{name}: {figure}: " + ", ".join(f"{min(quarter):.0f} to {max(quarter):.0f}" for quarter in quarters)
                print(line, flush=True)
                if min(quarters[3]) > 1.1 * max(quarters[1]) + slack:
                    growing.append(line)
    claim(not growing, "every figure levels off", *growing)


if __name__ == "__main__":
    PROTOCOLS, sys.argv[2:] = sys.argv[2:], []
    main(disk_use_and_reads_level_off)
