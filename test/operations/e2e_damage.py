#!/usr/bin/env python3
"""Flipped bits in the files of real nodes, with every data model. FLIPS=N repeats the flips N times with further seeds."""

import os
import random
import re
import shutil
import tempfile
import time
from pathlib import Path

from demo_cluster import claim, does, main, wait_for
from judge.damage import flip, frames
from support.data_models import retried
from support.procedures import Cluster, Table
from support.redis_client import plain_redis

PAXOS_DATABASE = 12
MIB = 1 << 20
TABLE_FOOTER_BYTES = 53  # most of it is unused
ENCRYPTION_HEADER_BYTES = 4096  # it has two copies of its fields
SEGMENT_HEADER_BYTES = 4096


def metric(cluster, node, series):
    text = retried("the node responds", lambda: cluster.admin_request(node, "/metrics")).decode()
    found = re.search(rf"^coterie_{re.escape(series)} (\S+)", text, re.M)
    return float(found[1]) if found else 0


def comparisons(cluster, result):
    return sum(metric(cluster, node, f'replica_comparisons_total{{result="{result}"}}') for node in cluster.running)


def tables_of(cluster, node, engine):
    root = cluster.directory / node
    return sorted(path for pattern in ("", "lanes/*/") for path in root.glob(f"{pattern}{engine}/**/*.sst"))


def segments_of(cluster, node):
    root = cluster.directory / node
    return sorted(path for pattern in ("", "lanes/*/") for path in root.glob(f"{pattern}streams-large/segments/*.seg"))


def rebuilds_of(cluster, node):
    return len(set(re.findall(r"its files stay in \S+/damaged/(\d+)", (cluster.directory / f"{node}.log").read_text())))


def fill(cluster):
    """Writes to every model, and then so much more that the engines are flushed and the logs compacted."""
    table = Table()
    table.create_rows(cluster)
    for row in table.rows * 10:
        row.write(row.client.host(cluster))
    with plain_redis(cluster.host(), db=PAXOS_DATABASE, socket_timeout=120) as client:
        for number in range(80):
            retried("a large value is stored", lambda number=number: client.set(f"large/{number % 40}", "v" * 500_000))
    return table


def flip_in(cluster, node, store, draw):
    """A running node may delete the chosen file, or not have written it yet."""
    return wait_for(f"{store} has a file to damage", lambda: try_to_flip(cluster, node, store, draw))


def try_to_flip(cluster, node, store, draw):
    if store == "wal":
        path = max(path for path in (cluster.directory / node / "wal").glob("wal-*.log") if frames(path))
        offset, size, _ = frames(path)[0]
    elif store == "segments":
        path = draw.choice(segments_of(cluster, node))
        offset = SEGMENT_HEADER_BYTES + (ENCRYPTION_HEADER_BYTES if path.read_bytes().startswith(b"COTCRYPT") else 0)
        size = 3000  # of the first batch; padding follows it
    else:
        path = draw.choice(tables_of(cluster, node, store))
        offset = ENCRYPTION_HEADER_BYTES if path.read_bytes().startswith(b"COTCRYPT") else 0
        size = path.stat().st_size - offset - TABLE_FOOTER_BYTES
    flip(path, offset + draw.randrange(size), draw)
    return path


def damage_until_rebuilt(cluster, node, store, draw, while_down):
    """A compaction that has the block in its cache replaces the file, and then another one is damaged."""
    before = rebuilds_of(cluster, node)
    while rebuilds_of(cluster, node) == before:
        if while_down:
            does(cluster, "fault", "kill", node)
        path = flip_in(cluster, node, store, draw)
        if while_down:
            does(cluster, "fault", "restart", node)
        wait_for(
            f"{path} is replaced",
            lambda path=path: rebuilds_of(cluster, node) > before or not path.exists(),
            evidence=lambda: cluster.coterie("status"),
        )
    wait_for("the node has restarted", lambda: metric(cluster, node, "recent_rebuilds") > before)
    wait_for("it is whole", lambda: "rebuilding" not in cluster.conditions(node), evidence=lambda: cluster.coterie("status"))
    claim(not (cluster.directory / node / "damaged").exists(), "the damaged files are deleted")


def three_nodes_are_whole_again_without_any_read():
    for seed in range(int(os.environ.get("FLIPS", "1"))):
        draw = random.Random(seed)
        with Cluster(3, SCRUB_INTERVAL="3s", SCRUB_RATE="64MiB") as cluster:
            table = fill(cluster)
            for node, store, while_down in (
                ("n1", "groups", False),
                ("n1", "cells", True),
                ("n2", "wal", False),
                ("n2", "cells", False),
                ("n2", "segments", False),
                ("n3", "streams-large", False),
                ("n3", "registers", False),
                ("n3", "groups", True),
            ):
                damage_until_rebuilt(cluster, node, store, draw, while_down)
            cluster.wait_until_healthy()
            with table.writing():
                enough = comparisons(cluster, "equal") + sum(len(one["shards"]) for one in cluster.keyspaces().values())
                wait_for("the replicas are compared under writes", lambda enough=enough: comparisons(cluster, "equal") > enough)
            logs = "".join(log.read_text() for log in cluster.directory.glob("n*.log"))
            claim("differs from the majority" not in logs and "replicas_differ" not in logs, "sound replicas never differ")
            table.compare("after the rebuilds")


def a_damaged_primary_recovers_before_its_successor_commits():
    """The node hands its shards over and restarts at once. With many shards, some successor still waits for it."""
    with Cluster(3, SCRUB_INTERVAL="1s", SCRUB_RATE="64MiB") as cluster:
        for number in range(18):
            does(cluster, "keyspace", "create", f"p{number}", "--replication", "primary", "--ack", "sync")
        cluster.wait_until_healthy()
        damage_until_rebuilt(cluster, "n3", "wal", random.Random(1), while_down=False)
        cluster.wait_until_healthy()


def the_only_copy_is_kept_and_reported():
    with Cluster(1, SCRUB_INTERVAL="1s") as cluster:
        cluster.done("put", "key", "value")
        cluster.done("defrag")
        path = flip_in(cluster, "n1", "groups", random.Random(1))
        wait_for("status says why", lambda: "no other replica" in " ".join(cluster.coterie("status").out.split()))
        claim("state_damaged" in cluster.conditions("n1"), "the node reports the damage")
        claim(path.exists() and rebuilds_of(cluster, "n1") == 0, "the file stays")


def a_store_on_another_file_system_is_kept_and_reported():
    with tempfile.TemporaryDirectory(dir="/dev/shm") as elsewhere, Cluster(3, SCRUB_INTERVAL="1s") as cluster:
        root = cluster.directory / "n1"
        claim(root.stat().st_dev != Path(elsewhere).stat().st_dev, "the test has two file systems")
        cluster.done("put", "key", "value")
        does(cluster, "fault", "kill", "n1")
        (root / "wal").symlink_to(shutil.move(root / "wal", elsewhere))
        does(cluster, "fault", "restart", "n1")
        cluster.wait_until_healthy()
        path = flip_in(cluster, "n1", "wal", random.Random(1))
        wait_for("status says why", lambda: "cannot be moved" in " ".join(cluster.coterie("status").out.split()))
        claim("state_damaged" in cluster.conditions("n1"), "the node runs and reports the damage")
        claim(path.exists() and not (root / "rebuild-plan").exists(), "the file stays, and no rebuild is planned")


def cpu_seconds(cluster):
    fields = [Path(f"/proc/{node['pid']}/stat").read_text().rpartition(")")[2].split() for node in cluster.coterie_state()["nodes"]]
    return sum(int(one[11]) + int(one[12]) for one in fields) / os.sysconf("SC_CLK_TCK")


def scrubbing_keeps_to_its_rate():
    """The passes follow each other without a pause. The rate does not rise under load, so the printed share is the most that they take."""
    with Cluster(3, SCRUB_INTERVAL="1s") as cluster:
        with plain_redis(cluster.host(), socket_timeout=120) as client:
            for batch in range(40):
                retried("keys are stored", lambda batch=batch: client.mset({f"{batch}/{i}": os.urandom(200) for i in range(1000)}))
        began, cpu, read = time.monotonic(), cpu_seconds(cluster), metric(cluster, "n1", "scrub_bytes_total")
        while metric(cluster, "n1", "scrub_bytes_total") - read < 64 * MIB:
            claim(not cluster.process_gone("n1") and time.monotonic() - began < 600, "scrubbing goes on")
            time.sleep(3)  # frequent polls would cost more than scrubbing does
        read, took = metric(cluster, "n1", "scrub_bytes_total") - read, time.monotonic() - began
        print(f"        {read / took / MIB:.1f} MiB/s; a node takes {(cpu_seconds(cluster) - cpu) / 3 / took:.1%} of a core in all")
        claim(read <= 8 * MIB * took + 24 * MIB, "it reads no more than its rate and one burst allow", read, took)
        wait_for("replicas are compared too", lambda: comparisons(cluster, "equal") > 0)
        claim(comparisons(cluster, "different") == 0, "and are equal")


if __name__ == "__main__":
    main(
        three_nodes_are_whole_again_without_any_read,
        a_damaged_primary_recovers_before_its_successor_commits,
        the_only_copy_is_kept_and_reported,
        a_store_on_another_file_system_is_kept_and_reported,
        scrubbing_keeps_to_its_rate,
    )
