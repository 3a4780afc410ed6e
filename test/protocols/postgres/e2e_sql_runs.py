#!/usr/bin/env python3
"""A large transaction's rows are whole while its run is committed but not converted: in `recover`, snapshots, moves and backups.

A replica on a full disk does not convert, which holds that state for as long as the test needs it."""

import contextlib
import json
import os
import tempfile
from pathlib import Path

import psycopg2

from demo_cluster import claim, does, main, skip, small_disks, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sizes import Client
from resources.workloads import Node

ROWS, OLD_ROWS = 12_000, 100
DISK_MIB, RESERVE_MIB, LEFT_MIB = 256, 64, 56
NAMES = ["n1", "n2", "n3"]
INCOMPLETE = 8
NEEDS_VERSION_11 = "CREATE TEMP TABLE probe (a int[]); CREATE INDEX ON probe USING gin (a)"


class Session(Client):
    def __init__(self, demo, name, database="postgres"):
        def attempt():
            with contextlib.suppress(psycopg2.OperationalError):
                return psycopg2.connect(host=demo.nodes[name]["address"], user="postgres", dbname=database)
            return None

        self.connection = wait_for(f"{name} serves {database}", attempt)
        self.connection.autocommit = True


def the_shard(demo):
    listed = demo.coterie("shard", "list", "postgres", "--output", "json")
    return listed.json()["shards"][0] if listed.code == 0 else {}


def conversion(demo, name, shard, figure):
    """`done` or `backlog`, in records."""
    jobs = json.loads(demo.coterie("jobs", "--all", "--output", "json").out or "[]")
    return sum(job[figure] for job in jobs if job["node"] == name and job["subject"] == f"runs of range shard {shard}")


def fill_disk(demo, name, disk):
    space = os.statvfs(disk)
    (disk / "filler").write_bytes(bytes(space.f_bavail * space.f_frsize - (LEFT_MIB << 20)))
    wait_for(f"{name} has a full disk", lambda: "disk_full" in demo.conditions(name))


def change_rows(client):
    """One transaction whose run has new, replaced, deleted and rolled back rows."""
    client.expect(f"BEGIN; INSERT INTO t SELECT g, -g FROM generate_series({OLD_ROWS + 1}, {ROWS}) g", f"INSERT 0 {ROWS - OLD_ROWS}")
    client.expect("UPDATE t SET n = -id WHERE id <= 50", "UPDATE 50")
    client.expect(f"DELETE FROM t WHERE id > 50 AND id <= {OLD_ROWS}", "DELETE 50")
    client.expect("SAVEPOINT s; INSERT INTO t VALUES (0, 0); ROLLBACK TO s; COMMIT", "COMMIT")


def check_rows(client):
    ids = [*range(1, 51), *range(OLD_ROWS + 1, ROWS + 1)]
    rows, wanted = client("SELECT id, n FROM t"), [(n, -n) for n in ids]
    claim(isinstance(rows, list), "the table can be read", rows)
    claim(sorted(rows) == wanted, "the table has the transaction's rows", len(rows), sorted(set(rows) ^ set(wanted))[:20])
    client("SET enable_seqscan = off")
    client.expect("SELECT count(*), sum(n) FROM t WHERE n < 1000", [(len(ids), -sum(ids))])


def recover(demo, directory):
    wait_for("the loss is noticed", lambda: demo.coterie("status").code == 6)
    report = demo.coterie("recover", directory, "--yes")
    claim(report.code in (0, INCOMPLETE) and "Saved postgres: " in report.out and "Undecided" not in report.out, "it is saved", report)


def save_copies(demo, disks, home):
    """Leaves three backups in `home`."""
    admin = Session(demo, "n1")
    wait_for("the cluster has version 11", lambda: admin(NEEDS_VERSION_11) == "CREATE INDEX")
    does(demo, "shard", "limit", "postgres", "--split-requests", "0")  # load must neither split the shard nor move its leader
    admin.expect("CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)", "CREATE INDEX")
    admin.expect(f"INSERT INTO t SELECT g, g FROM generate_series(1, {OLD_ROWS}) g", f"INSERT 0 {OLD_ROWS}")
    shard, leader = the_shard(demo)["id"], the_shard(demo)["leader"]
    holder, lagging = (name for name in NAMES if name != leader)

    def holds():
        return conversion(demo, holder, shard, "backlog") >= ROWS and conversion(demo, holder, shard, "done") == 0

    does(demo, "fault", "kill", lagging)
    # The holder drops its applied log once, when its disk fills. The lagging replica must lack a part of that to need a snapshot.
    writer = Session(demo, leader)
    for row in (1, 2):  # the second write tells the holder that the first has committed
        writer.expect(f"UPDATE t SET n = 0 WHERE id = {row}", "UPDATE 1")
    fill_disk(demo, holder, disks[holder])
    change_rows(writer)
    wait_for("the full replica has a committed run", holds, evidence=lambda: does(demo, "jobs", "--all"))
    does(demo, "fault", "kill", leader)
    recover(demo, home / "from_run")

    # Only the holder has the whole log, so it leads.
    does(demo, "fault", "restart", lagging)
    wait_for("the lagging replica has converted the run", lambda: conversion(demo, lagging, shard, "done") >= ROWS)
    claim(Node(demo, lagging).metric("coterie_snapshots_installed_total") > 0, "the run came in a snapshot")
    check_rows(Session(demo, holder))  # the leader would follow a busy gateway on another node
    does(demo, "backup", "create", home / "backed_up", "--keyspace", "postgres")
    claim(the_shard(demo)["leader"] == holder and holds(), "both have read the run", holder, the_shard(demo))

    does(demo, "fault", "kill", holder)
    recover(demo, home / "from_snapshot")
    (disks[holder] / "filler").unlink()
    does(demo, "fault", "restart", holder)
    wait_for("with space, the restarted holder converts", lambda: conversion(demo, holder, shard, "done") >= ROWS)
    check_rows(Session(demo, holder))


def a_committed_run_is_in_every_copy():
    environment = {"COTERIE_WAL_SEGMENT_BYTES": "1MiB", "COTERIE_DISK_RESERVE": f"{RESERVE_MIB}MiB", "COTERIE_REACTORS": "1"}
    with tempfile.TemporaryDirectory(prefix="coterie-runs-") as name, small_disks(Path(name) / "demo", NAMES, DISK_MIB) as disks:
        if disks is None:
            skip("unconverted runs, since this user cannot mount a file system")
            return
        home = Path(name)
        # The cases follow the leader and the jobs of the only shard.
        with SqlCluster(directory=home / "demo", environment=environment, options=["--production-defaults"], table_shards=0) as demo:
            save_copies(demo, disks, home)
        with SqlCluster(nodes=1, options=["--production-defaults"], table_shards=0) as demo:
            for copy in ("from_run", "backed_up", "from_snapshot"):
                does(demo, "backup", "restore", home / copy, "--keyspace", "postgres", "--as", copy, "--replicas", 1)
                check_rows(Session(demo, "n1", copy))


if __name__ == "__main__":
    main(a_committed_run_is_in_every_copy)
