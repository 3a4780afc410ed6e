#!/usr/bin/env python3
"""UPDATEs and DELETEs that are large enough for real table files, on an encrypted node: with savepoints, other writers, splits, a feed,
incremental backups and crashes."""

import json
import secrets
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_pushdown import shards
from protocols.postgres.e2e_sql_range_deletes import active_version, changes, fill, metric, serve, settled_metric
from protocols.postgres.e2e_sql_sessions import expect, session
from protocols.postgres.sql_delete_operations import answers

ROWS = 60_000
SUMS = "SELECT count(*), sum(id), sum(code) FROM item"
INDEXED = f"SET enable_seqscan = off; {SUMS} WHERE code < 1000000"


def check(demo, codes, dbname="postgres"):
    """`codes` has the code of each ID."""
    for query in (SUMS + " WHERE note <> ''", INDEXED):
        answers(demo, "n1", query, [(len(codes), sum(codes), sum(codes.values()))], dbname)


def serve_blocks(demo):
    serve(demo)
    wait_for("the cluster has format version 12", lambda: active_version(demo) >= 12)


def refill(demo):
    with session(demo) as one:
        fill(one, ROWS, index="")
    return {n: -n for n in range(1, ROWS + 1)}


def a_feed_and_a_backup_get_each_deletion(demo, home):
    codes = refill(demo)
    saved = "--keyspace", "postgres", "--key-file", home / "key"
    does(demo, "backup", "create", home / "full", *saved)
    position = demo.coterie("feed", "postgres", "--from", "start", "--count", "1").out.split("\t")[0]
    ingested = settled_metric(demo, "engine_ingested_records")
    with session(demo) as one:
        changes(one, "DELETE FROM item WHERE mod(id, 2) = 0", ROWS // 2)
    wait_for("the run and its versions are ingested", lambda: metric(demo, "engine_ingested_records") - ingested > 1.5 * ROWS)
    fed = demo.coterie("feed", "postgres", "--from", position, "--count", ROWS - 1 + ROWS // 2, "--output", "json")
    deleted = [change["before"]["id"] for change in map(json.loads, fed.out.splitlines()) if change["after"] is None]
    claim(deleted == list(range(2, ROWS + 1, 2)), "the feed has each deleted row once", fed.err, len(deleted))
    does(demo, "backup", "create", home / "later", *saved, "--since", home / "full")
    does(demo, "backup", "restore", home / "later", *saved, "--as", "later")
    check(demo, {n: code for n, code in codes.items() if n % 2}, "later")


def crashes_keep_only_what_has_committed(demo):
    codes, secret = refill(demo), secrets.token_hex(16)
    for ending in ("SELECT 1", "COMMIT"):
        with session(demo) as one:
            expect(one, "BEGIN; SET LOCAL work_mem = '512kB'")
            changes(one, f"UPDATE item SET code = -code, note = '{secret}' WHERE mod(id, 3) = 0", ROWS // 3)
            expect(one, "SAVEPOINT s")
            changes(one, "DELETE FROM item WHERE mod(id, 2) = 0", ROWS // 2)
            expect(one, "ROLLBACK TO s", ending)
            does(demo, "fault", "kill", "n1")
        files = list(demo.directory.rglob("*.sst"))
        claim(files and not any(secret.encode() in file.read_bytes() for file in files), "the table files are encrypted")
        does(demo, "fault", "restart", "n1")
        if ending == "COMMIT":
            codes |= {n: n for n in codes if n % 3 == 0}
        check(demo, codes)


def no_update_is_lost(demo):
    codes = refill(demo)
    with session(demo) as one, session(demo) as other, ThreadPoolExecutor() as pool:
        expect(one, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM item")
        expect(other, f"UPDATE item SET note = 'changed' WHERE id = {ROWS - 5000}")
        expect(one, ("DELETE FROM item WHERE mod(id, 2) = 0; COMMIT", "40001"), "ROLLBACK")
        large = pool.submit(changes, one, "UPDATE item SET code = code + 1", ROWS)
        for turn in range(300):
            row = 1 + turn * 7919 % ROWS
            changes(other, f"UPDATE item SET code = code + 10 WHERE id = {row}", 1)
            codes[row] += 10
        large.result()
    check(demo, {n: code + 1 for n, code in codes.items()})


def blocks_are_divided_after_splits():
    with DemoCluster(nodes=1, table_shards=0) as demo:
        serve_blocks(demo)
        codes = refill(demo)
        with session(demo) as one:
            claim(ask(one, "BEGIN; SELECT id FROM item WHERE id = 1") == [(1,)], "the transaction has its routes")
            before = shards(demo)
            does(demo, "shard", "limit", "postgres", "--split-bytes", "1MiB", "--merge", "no")
            wait_for("shards split", lambda: shards(demo) >= before + 2)
            changes(one, "DELETE FROM item WHERE mod(id, 4) > 0", ROWS * 3 // 4)
            expect(one, "COMMIT")
        check(demo, {n: code for n, code in codes.items() if n % 4 == 0})


def large_writes_meet_operations():
    with tempfile.TemporaryDirectory(prefix="coterie-ingested-") as name:
        key = Path(name) / "key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32) + "\n")
        with DemoCluster(nodes=1, environment={"COTERIE_ENCRYPTION_KEY_FILE": str(key), "COTERIE_REACTORS": "1"}, table_shards=0) as demo:
            serve_blocks(demo)
            a_feed_and_a_backup_get_each_deletion(demo, Path(name))
            crashes_keep_only_what_has_committed(demo)
            no_update_is_lost(demo)


if __name__ == "__main__":
    main(large_writes_meet_operations, blocks_are_divided_after_splits)
