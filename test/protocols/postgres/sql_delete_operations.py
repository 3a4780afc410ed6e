#!/usr/bin/env python3
"""Deletes by range meet operations: backups, `recover`, a dead coordinator, a lagging replica, and a full disk."""

import contextlib
import re
import tempfile
import urllib.request
from pathlib import Path

import psycopg2

from demo_cluster import DemoCluster, claim, does, fill_disks, main, skip, small_disks, wait_for
from golden.loopback import isolate
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_range_deletes import COUNTS, STREAM, changes, fill, serve
from protocols.postgres.e2e_sql_sessions import expect, session

ROWS = 12_000


def answers(demo, node, text, rows, dbname="postgres"):
    def got():
        with contextlib.suppress(psycopg2.OperationalError), session(demo, node, dbname=dbname) as connection:
            return ask(connection, text)

    wait_for(f"{text} gives {rows} at {node}", lambda: got() == rows, evidence=got)


def metric_at(address, name):
    with urllib.request.urlopen(f"http://{address}:7070/metrics", timeout=100) as answer:
        return sum(map(float, re.findall(rf"^coterie_{name}_total(?:{{.*}})? (\S+)$", answer.read().decode(), re.MULTILINE)))


def open_deletion(connection):
    expect(connection, "BEGIN", STREAM)
    changes(connection, "DELETE FROM item", ROWS)


def backups_and_recover_go_by_the_outcome():
    with tempfile.TemporaryDirectory(prefix="coterie-deletes-") as home:
        backup, recovered = Path(home) / "backup", Path(home) / "recovered"
        with DemoCluster() as demo:
            serve(demo)
            with session(demo, "n3") as one:
                fill(one, ROWS)
                expect(one, "CREATE TABLE emptied AS SELECT id FROM item", "DELETE FROM emptied", "INSERT INTO emptied VALUES (1)")
                open_deletion(one)
                does(demo, "backup", "create", backup, "--keyspace", "postgres")
                for node in ("n1", "n2"):
                    does(demo, "fault", "kill", node)
                wait_for("the loss is noticed", lambda: demo.coterie("status").code == 6)
                report = demo.coterie("recover", recovered, "--yes", "--dir", demo.directory)
                claim("Saved postgres" in report.out, "the database is saved", report)
        with DemoCluster() as demo:
            serve(demo)
            for source in (backup, recovered):
                does(demo, "backup", "restore", source, "--keyspace", "postgres", "--as", source.name)
                answers(demo, "n1", COUNTS, [(ROWS, ROWS)], source.name)
                answers(demo, "n1", "SELECT id FROM emptied", [(1,)], source.name)


def a_dead_coordinator_deletes_nothing():
    with DemoCluster() as demo:
        serve(demo)
        with session(demo, "n3") as one:
            fill(one, ROWS)
            open_deletion(one)
            does(demo, "fault", "kill", "n3")
        answers(demo, "n1", "UPDATE item SET note = 'free' WHERE id = 7 RETURNING id", [(7,)])
        answers(demo, "n2", COUNTS, [(ROWS, ROWS)])
        answers(demo, "n2", "DELETE FROM item", [])
        answers(demo, "n1", COUNTS, [(0, 0)])


def a_snapshot_carries_span_intents():
    """The filler has to lengthen the log of the shard with the intents, so the tables share one."""
    with DemoCluster(environment={"COTERIE_SNAPSHOT_EVERY_ENTRIES": "20", "COTERIE_WAL_SEGMENT_BYTES": "1MiB"}, table_shards=0) as demo:
        serve(demo)
        does(demo, "fault", "kill", "n3")
        answers(demo, "n1", "CREATE TABLE IF NOT EXISTS filler (words text)", [])
        with session(demo) as one, session(demo) as other:
            fill(one, ROWS)
            open_deletion(one)
            expect(other, *["INSERT INTO filler SELECT repeat(md5(random()::text), 1000) FROM generate_series(1, 3)"] * 300)
            does(demo, "fault", "restart", "n3")
            wait_for("n3 is back", lambda: demo.ready("n3"))
            wait_for("it installs a snapshot", lambda: metric_at(demo.nodes["n3"]["address"], "snapshots_installed") > 0)
            does(demo, "status", "--wait", "healthy", "--timeout", "100s")
            expect(other, "INSERT INTO item VALUES (0, 0, 'stays')")
            expect(one, "COMMIT", (COUNTS, [(1, 1)]))
        # Only n3 has the last write, so it must lead.
        does(demo, "fault", "kill", "n2")
        answers(demo, "n3", "UPDATE item SET note = 'last' RETURNING id", [(0,)])
        does(demo, "fault", "kill", "n1")
        does(demo, "fault", "restart", "n2")
        answers(demo, "n3", COUNTS, [(1, 1)])


def a_full_disk_still_deletes():
    with tempfile.TemporaryDirectory(prefix="coterie-full-") as home, small_disks(Path(home), ["n1"], 128) as disks:
        if disks is None:
            skip("a full disk, since this user cannot mount a file system")
            return
        environment = {"COTERIE_WAL_SEGMENT_BYTES": "1MiB", "COTERIE_DISK_RESERVE": "32MiB"}
        with DemoCluster(nodes=1, directory=Path(home), environment=environment) as demo:
            serve(demo)
            with session(demo) as one:
                fill(one, 3 * ROWS)
                fill_disks(demo, disks.values(), 24)
                wait_for("inserts are refused", lambda: ask(one, "INSERT INTO padding VALUES ('x')") == "53100")
                changes(one, "DELETE FROM item WHERE mod(id, 2) = 0", 3 * ROWS // 2)
                changes(one, "DELETE FROM item", 3 * ROWS // 2)
                expect(one, (COUNTS, [(0, 0)]))


if __name__ == "__main__":
    isolate()
    main(backups_and_recover_go_by_the_outcome, a_dead_coordinator_deletes_nothing, a_snapshot_carries_span_intents,
         a_full_disk_still_deletes)
