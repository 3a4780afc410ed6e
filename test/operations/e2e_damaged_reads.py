#!/usr/bin/env python3
"""Reads every data model from a single node whose engines have flipped bits. No other replica can hide a wrong result.

FLIPS is the number of flipped bits, and SEED the first seed."""

import collections
import contextlib
import functools
import os
import random
import shutil
import signal
import subprocess
from concurrent import futures

from claims import NO_ANSWER
from demo_cluster import BINARY, claim, does, main, wait_for
from judge.damage import flip
from support.data_models import ERRORS, Bucket
from support.procedures import Cluster, Table

ENGINES = ("groups", "streams-large", "cells", "registers")
HANG_SECONDS = 1.5  # a request to a stopped replica may wait for another leader


def long_value(sizes, number):
    """Each model fills several blocks, so that its scans meet the damage halfway."""
    return f"{random.Random(number).randbytes(sizes[number % len(sizes)]).hex()}-{number}"


def fill(cluster):
    table = Table()
    table.create_rows(cluster)
    # A multi-leader site is stored like a leaderless keyspace, and would make each round wait for its election.
    table.rows = [row for row in table.rows if not row.client.asynchronous]
    for row in table.rows:
        if not isinstance(row.client, Bucket):
            has_segments = row.client.name in ("Kafka records", "queues")
            row.client.value = functools.partial(long_value, (300, 1500, 2500) if has_segments else (300,))
    for _ in range(2):
        cluster.wait_until_healthy()
        for row in table.rows * 20:
            row.write(cluster.host())
        os.kill(cluster.coterie_state()["nodes"][0]["pid"], signal.SIGTERM)  # a clean stop flushes the leaderless data
        wait_for("the node stops", lambda: cluster.process_gone("n1"))
        does(cluster, "fault", "restart", "n1")
    wait_for("the registers are written back", lambda: list((cluster.directory / "n1/registers").rglob("*.sst")))
    table.compare("before any damage")
    does(cluster, "fault", "kill", "n1")
    return table


def flip_in(engine, draw):
    """Flips any bit of the engine's tables and segment files."""

    def flipped():  # a compaction may delete a file meanwhile
        files = sorted(path for path in engine.rglob("*") if path.suffix in (".sst", ".seg"))
        (path,) = draw.choices(files, [path.stat().st_size for path in files])
        offset = draw.randrange(path.stat().st_size)
        flip(path, offset, draw)
        return f"{path} at {offset}"

    return wait_for(f"{engine} has a file", flipped)


def is_damaged(cluster):
    with contextlib.suppress(*NO_ANSWER):
        return cluster.process_gone("n1") or "state_damaged" in cluster.conditions("n1")
    return False


def start(cluster):
    """Whether the node runs. A damaged one may never become ready."""
    command, environment = [BINARY, "fault", "restart", "n1"], {**os.environ, **cluster.environment}
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, env=environment) as restart:
        wait_for("the start ends", lambda: restart.poll() is not None or "state_damaged" in cluster.conditions("n1"))
        restart.kill()
    return not cluster.process_gone("n1")


def read(cluster, row):
    """What is wrong, or None if the read fails. It may fail for good only if the node reports damage."""

    def attempt():
        try:
            return [row.differences(row.client.read(cluster.host(), range(len(row.history))), row.history)]
        except ERRORS:
            # The failed read of a queue keeps its locks, so a second one would miss messages.
            return [None] if row.client.name == "queues" or is_damaged(cluster) else None

    return wait_for(f"{row.client.name} is read, or damage is reported", attempt)[0]


def read_all_and_kill(cluster, rows):
    with futures.ThreadPoolExecutor(len(rows)) as pool:
        reads = [pool.submit(read, cluster, row) for row in rows]
        wait_for("the reads end", lambda: not futures.wait(reads, HANG_SECONDS).not_done or is_damaged(cluster))
        claim(not cluster.process_gone("n1"), "damage does not end a running node")
        does(cluster, "fault", "kill", "n1")
        return [one.result() for one in reads]


def each_read_is_right_or_fails():
    flips, seed = 0, int(os.environ.get("SEED", "0"))
    right, failed = collections.Counter(), collections.Counter()
    with Cluster(1, SCRUB_INTERVAL="0s", REACTORS="1", SNAPSHOT_EVERY_ENTRIES="10") as cluster:
        rows = fill(cluster).rows
        data, sound = cluster.directory / "n1", cluster.path / "sound"
        shutil.copytree(data, sound)
        while flips < int(os.environ.get("FLIPS", "40")):
            seed += 1
            draw = random.Random(seed)
            shutil.rmtree(data)
            shutil.copytree(sound, data)
            # A start caches some blocks, and refuses damage in them.
            early = [draw.choice(ENGINES)] if seed % 4 == 0 else []
            places = [flip_in(data / engine, draw) for engine in early]
            if not start(cluster):
                failed["start"] += 1
            else:
                places += [flip_in(data / engine, draw) for engine in ENGINES if engine not in early]
                for row, wrong in zip(rows, read_all_and_kill(cluster, rows), strict=True):
                    claim(not wrong, f"seed {seed}: no read is wrong", wrong, places)
                    (failed if wrong is None else right)[row.client.name] += 1
            flips += len(places)
    print(f"        {flips} flips; right: {dict(right)}; failed: {dict(failed)}")
    claim(right and failed.keys() - {"start"}, "some reads meet the damage, and others do not")


if __name__ == "__main__":
    main(each_read_is_right_or_fails)
