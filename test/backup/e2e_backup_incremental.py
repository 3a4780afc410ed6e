#!/usr/bin/env python3
"""An incremental backup of SQL or files reads and writes only what has changed, and has the same records as a full one."""

import contextlib
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster

ROWS = 24_000
OBJECTS, OBJECT_BYTES = 100, 200_000
UNKNOWN = "were read in full"


class Chain:
    """Backups of one keyspace, each based on the one before."""

    def __init__(self, demo, keyspace):
        self.demo, self.keyspace, self.count = demo, keyspace, 0
        self.full = self.last = self.create()

    def create(self, *more):
        self.count += 1
        path = self.demo.path / f"backup-{self.count}"
        made = self.demo.coterie("backup", "create", path, "--keyspace", self.keyspace, "--rate", "1GiB", "--output", "json", *more,
                                 timeout=600)
        claim(made.code == 0, "the backup is created", made)
        return {**made.json()["keyspaces"][0], "path": path, "notes": made.err, "written": sum(f.stat().st_size for f in path.iterdir())}

    def extend(self):
        self.last = self.create("--since", self.last["path"])
        return self.last

    def extend_cheaply(self):
        more = self.extend()
        claim(UNKNOWN not in more["notes"], "the changes are known", more)
        claim(more["read_bytes"] <= self.full["read_bytes"] / 20, "it reads at most 5 %", more, self.full)
        claim(more["written"] <= self.full["written"] / 20, "it writes at most 5 %", more, self.full)
        return more

    def restore(self, *words):
        does(self.demo, "backup", "restore", self.last["path"], *words, timeout=600)


def rows_of(demo, database, tables):
    sums = [f"COPY (SELECT count(*), md5(string_agg(id || md5(body), '' ORDER BY id)) FROM {table}) TO STDOUT" for table in tables]
    return demo.psql("n1", "\\set QUIET on", f"\\c {database}", *sums)


def fill(demo, table, rows):
    """Statistics are stored at any time, and count as a change. They stay small, because they leave out values above 1 KiB."""
    demo.psql("n1", f"CREATE TABLE {table} (id int PRIMARY KEY, body text)", f"COPY {table} FROM STDIN",
              stdin="".join(f"{row}\t{os.urandom(520).hex()}\n" for row in range(rows)))


def sql_costs_follow_the_change():
    with SqlCluster(nodes=1, stable_leaders=True, table_shards=0) as demo:
        fill(demo, "t", ROWS)
        chain = Chain(demo, "postgres")
        demo.psql("n1", f"UPDATE t SET body = reverse(body) WHERE id BETWEEN 9000 AND {9000 + ROWS // 100}")
        adjacent = chain.extend_cheaply()
        demo.psql("n1", "UPDATE t SET body = upper(body) WHERE id % 200 = 0", "DELETE FROM t WHERE id % 200 = 100")
        for more in (adjacent, chain.extend_cheaply()):
            claim(more["read_bytes"] + more["base_read_bytes"] <= chain.full["read_bytes"] / 20, "that includes the base", more)
        demo.psql("n1", "DELETE FROM t WHERE id > 3000")
        chain.extend_cheaply()
        fill(demo, "loaded", 3000)
        chain.extend()
        chain.restore("--keyspace", "postgres", "--as", "restored")
        claim(rows_of(demo, "restored", ["t", "loaded"]) == rows_of(demo, "postgres", ["t", "loaded"]), "the chain has every change")


def unknown_changes_are_read_in_full():
    with SqlCluster(nodes=1, stable_leaders=True, table_shards=0) as demo:
        fill(demo, "t", 2000)
        chain = Chain(demo, "postgres")
        demo.psql("n1", "DELETE FROM t WHERE id = 7")
        does(demo, "fault", "kill", "n1")
        does(demo, "fault", "restart", "n1")
        does(demo, "status", "--wait", "healthy", "--timeout", "100s")
        more = chain.extend()
        claim(UNKNOWN in more["notes"], "after a restart the command says so", more)
        claim(more["written"] <= chain.full["written"] / 20, "and still stores only the difference", more)
        chain.extend_cheaply()
        chain.restore("--keyspace", "postgres", "--as", "restored")
        claim(rows_of(demo, "restored", ["t"]) == rows_of(demo, "postgres", ["t"]), "the chain has the deletion")
        (chain.last["path"] / "postgres.index").write_bytes(b"damaged")
        claim(UNKNOWN in chain.extend()["notes"], "a base without an index is of use too", chain.last)
        chain.extend_cheaply()
        does(demo, "backup", "verify", chain.last["path"])


def a_chain_follows_splits_and_merges():
    with SqlCluster(nodes=3, stable_leaders=True) as demo:
        does(demo, "keyspace", "create", "spans", "--replication", "raft", "--partition", "range")
        for key in "acnpx":
            wait_for("it takes a write", lambda key=key: demo.coterie("kv", "put", "spans", key, "old").code == 0)
        chain = Chain(demo, "spans")
        for change, deleted, written in (("split", "n", "a"), (None, "c", "q"), ("merge", "p", "z")):
            does(demo, "kv", "delete", "spans", deleted)
            if change:
                does(demo, "shard", change, "spans", "m")
            does(demo, "kv", "put", "spans", written, "new")
            claim(chain.extend()["digest"] == chain.create()["digest"], "it equals a full backup", change)
        does(demo, "backup", "verify", chain.last["path"])


class Writer:
    """Numbered transactions on rows of its own, so that the number alone says what those rows must be."""

    ROWS, COUNT = 600, 2

    def __init__(self, number):
        self.number, self.done = number, 0

    def changes(self, step):
        """By ID; None deletes the row."""
        if step == 0:
            return {row * self.COUNT + self.number: "0" * 1000 for row in range(self.ROWS)}
        drawn = random.Random(step * self.COUNT + self.number)
        return {drawn.randrange(self.ROWS) * self.COUNT + self.number: body for body in (None, f"{step:0900}", f"{step:01100}")}

    def rows_after(self, last):
        rows = {row: body for step in range(last + 1) for row, body in self.changes(step).items()}
        return sorted((row, body) for row, body in rows.items() if body)

    def write(self, connection, step):
        changes = self.changes(step)
        with connection, connection.cursor() as cursor:
            cursor.execute("DELETE FROM t WHERE id = ANY(%s)", [list(changes)])
            rows = [row for row in changes.items() if row[1]]
            cursor.execute("INSERT INTO t VALUES " + ",".join(["%s"] * len(rows)), rows)
            cursor.execute("UPDATE steps SET step = %s WHERE writer = %s", [step, self.number])
        self.done = step

    def run(self, connection, stop):
        while not stop.wait(0.005):
            with contextlib.suppress(psycopg2.extensions.TransactionRollbackError):
                self.write(connection, self.done + 1)


def incrementals_beside_writers_are_snapshots():
    with SqlCluster(nodes=1, stable_leaders=True) as demo, ThreadPoolExecutor() as pool:
        demo.psql("n1", "CREATE TABLE t (id int PRIMARY KEY, body text)", "CREATE TABLE steps (writer int PRIMARY KEY, step int)",
                  "INSERT INTO steps VALUES (0, 0), (1, 0)")
        writers, stop, backups = [Writer(number) for number in range(Writer.COUNT)], threading.Event(), []
        for writer in writers:
            writer.write(demo.connect("n1"), 0)
        running = [pool.submit(writer.run, demo.connect("n1"), stop) for writer in writers]
        try:
            chain = Chain(demo, "postgres")
            for _ in range(6):
                before = [writer.done for writer in writers]
                wait_for("all writers go on", lambda before=before: all(writer.done > before[writer.number] for writer in writers))
                backups.append(([writer.done for writer in writers], chain.extend()))
        finally:
            stop.set()
            for each in running:
                each.result()
        claim(any(UNKNOWN not in backup["notes"] for _, backup in backups), "some read only the changes", backups)
        for name, (acknowledged, backup) in (("middle", backups[2]), ("latest", backups[-1])):
            does(demo, "backup", "restore", backup["path"], "--keyspace", "postgres", "--as", name, timeout=600)
            cursor = psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname=name).cursor()
            for writer in writers:
                cursor.execute("SELECT step FROM steps WHERE writer = %s", [writer.number])
                (step,) = cursor.fetchone()
                claim(step >= acknowledged[writer.number], "it has what was acknowledged before it", name, step, acknowledged)
                cursor.execute("SELECT id, body FROM t WHERE id %% %s = %s ORDER BY id", [Writer.COUNT, writer.number])
                claim(cursor.fetchall() == writer.rows_after(step), "it has exactly the transactions up to one", name, step)


def file_costs_follow_the_change():
    with SqlCluster(nodes=1, stable_leaders=True) as demo:
        local, back = demo.path / "local", demo.path / "back"
        local.mkdir()
        for number in range(OBJECTS):
            (local / str(number)).write_bytes(os.urandom(OBJECT_BYTES))
        does(demo, "fs", "mb", "s3://photos")
        does(demo, "fs", "cp", "-r", local, "s3://photos/", timeout=600)
        chain = Chain(demo, "coterie-files")
        (local / "7").write_bytes(os.urandom(OBJECT_BYTES))
        does(demo, "fs", "cp", local / "7", "s3://photos/7")
        (local / "8").unlink()
        does(demo, "fs", "rm", "s3://photos/8")
        more = chain.extend_cheaply()
        claim(more["bytes"] < chain.full["bytes"] - OBJECT_BYTES / 2, "the bytes of the old objects are left out", more, chain.full)
        chain.restore("--bucket", "photos", "--as", "restored")
        does(demo, "fs", "cp", "-r", "s3://restored/", back, timeout=600)
        wanted, found = ({path.name: path.read_bytes() for path in folder.iterdir()} for folder in (local, back))
        claim(found == wanted, "the chain has every object", sorted(found))


if __name__ == "__main__":
    main(sql_costs_follow_the_change, unknown_changes_are_read_in_full, a_chain_follows_splits_and_merges,
         incrementals_beside_writers_are_snapshots, file_costs_follow_the_change)
