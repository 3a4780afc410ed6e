#!/usr/bin/env python3
"""Large DELETEs and UPDATEs: what deleting by range and locking pages cost, and that no session can tell them from the slow way."""

import json
import os
import re
import time
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_pushdown import fetch, shards
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
ROWS = 100  # large, with tiny knobs
TURNS = int(os.environ.get("TURNS", "3"))
# A transaction block deletes few rows by range only if it cannot be prepared anyway.
STREAM = "SET LOCAL work_mem = '64kB'; INSERT INTO padding VALUES (repeat('x', 70000))"
COUNTS = "SELECT (SELECT count(note) FROM item), (SELECT count(*) FROM item WHERE code BETWEEN -1000000 AND 1000000)"


def active_version(demo):
    return json.loads(fetch(demo, "/status"))["active_version"]


def serve(demo):
    wait_for("SQL is served at format version 11", lambda: not refusal(demo) and active_version(demo) >= 11)


def fill(connection, rows=ROWS, index="UNIQUE"):
    expect(connection, "DROP TABLE IF EXISTS item CASCADE", "CREATE TABLE IF NOT EXISTS padding (words text)",
           "CREATE TABLE item (id int PRIMARY KEY, code int, note text)",
           f"INSERT INTO item SELECT g, -g, 'note ' || g FROM generate_series(1, {rows}) g")
    if index is not None:
        expect(connection, f"CREATE {index} INDEX ON item (code)")


def changes(connection, text, rows):
    with connection.cursor() as cursor:
        cursor.execute(text)
        claim(cursor.rowcount == rows, f"{text} changes {rows} rows", cursor.rowcount)


def metric(demo, name):
    return int(float(re.search(rf"^coterie_{name}_total (\S+)", fetch(demo, "/metrics"), re.MULTILINE)[1]))


def inserts_go_on_and_writers_wait(one, other):
    for level in LEVELS[:2]:
        fill(one)
        expect(one, f"BEGIN ISOLATION LEVEL {level}", STREAM)
        changes(one, "DELETE FROM item", ROWS)
        expect(other, "INSERT INTO item VALUES (0, 0, 'theirs')", (COUNTS, [(ROWS + 1, ROWS + 1)]),
               ("SELECT id FROM item WHERE id = 5 FOR UPDATE NOWAIT", "55P03"))
        expect(one, ("SELECT id FROM item", [(0,)] if level == "READ COMMITTED" else []), "INSERT INTO item VALUES (7, -8, 'mine')")
        with ThreadPoolExecutor() as pool:
            waits = pool.submit(ask, other, "UPDATE item SET note = 'late' WHERE id = 9 RETURNING id")
            time.sleep(0.1)
            claim(not waits.done(), "an update of a deleted row waits")
            expect(one, "COMMIT")
            claim(waits.result() == [], "it then finds no row", waits.result())
        expect(other, ("SELECT id, note FROM item ORDER BY id", [(0, "theirs"), (7, "mine")]), (COUNTS, [(2, 2)]))


def snapshots_decide_what_is_deleted(one, other):
    fill(one)
    expect(one, "BEGIN ISOLATION LEVEL REPEATABLE READ", STREAM, (COUNTS, [(ROWS, ROWS)]))
    expect(other, "INSERT INTO item VALUES (0, 0, 'unseen')")
    changes(one, "DELETE FROM item", ROWS)
    expect(one, "COMMIT", (COUNTS, [(1, 1)]))
    for level in LEVELS[1:]:
        fill(one)
        expect(one, f"BEGIN ISOLATION LEVEL {level}", STREAM, (COUNTS, [(ROWS, ROWS)]))
        expect(other, f"UPDATE item SET note = 'changed' WHERE id = {ROWS}")
        outcomes = [ask(one, "DELETE FROM item"), ask(one, "COMMIT")]
        claim("40001" in outcomes, f"at {level} a row that has changed is a conflict", outcomes)
        expect(one, (COUNTS, [(ROWS, ROWS)]))


def locked_rows_are_waited_for(one, other):
    for statement, rows, left in (("DELETE FROM item", ROWS - 1, 0), ("DELETE FROM item WHERE code < 0", ROWS - 2, 1),
                                  ("UPDATE item SET note = note || '!' WHERE id + code = 0", ROWS - 2, ROWS - 1)):
        fill(one)
        expect(other, "BEGIN", f"UPDATE item SET code = 1 WHERE id = {ROWS - 1}", f"DELETE FROM item WHERE id = {ROWS}")
        with ThreadPoolExecutor() as pool:
            waits = pool.submit(changes, one, statement, rows)
            time.sleep(0.3)
            claim(not waits.done(), f"{statement} waits for a locked row")
            expect(other, "COMMIT")
            waits.result()
        expect(one, (COUNTS, [(left, left)]))


def no_update_is_lost(demo, one):
    def add(node, conditions):
        with session(demo, node) as connection, connection.cursor() as cursor:
            added = 0
            for condition in conditions:
                cursor.execute(f"UPDATE item SET code = code + 1 WHERE {condition}")
                added += cursor.rowcount
            return added

    fill(one, index="")
    expect(one, "UPDATE item SET code = 0")
    with ThreadPoolExecutor() as pool:
        added = sum(pool.map(add, ("n1", "n2", "n3"),
                             (["true"] * TURNS, ["mod(id, 2) = 0"] * TURNS, [f"id = {n * 7 % ROWS}" for n in range(20 * TURNS)])))
    expect(one, ("SELECT sum(code), (SELECT sum(code) FROM item WHERE code BETWEEN 0 AND 1000) FROM item", [(added, added)]))


def own_writes_savepoints_and_cursors(one):
    for level in LEVELS:
        fill(one)
        expect(one, f"BEGIN ISOLATION LEVEL {level}", STREAM, "DECLARE old CURSOR FOR SELECT count(note) FROM item", "SAVEPOINT s")
        changes(one, "DELETE FROM item", ROWS)
        expect(one, "INSERT INTO item VALUES (1, -1, 'again')", (COUNTS, [(1, 1)]), ("FETCH old", [(ROWS,)]), "ROLLBACK TO s",
               (COUNTS, [(ROWS, ROWS)]), "INSERT INTO item VALUES (0, 0, 'earlier')")
        changes(one, "DELETE FROM item", ROWS + 1)
        expect(one, "COMMIT", (COUNTS, [(0, 0)]))
    fill(one)
    expect(one, "BEGIN", "DELETE FROM item", "PREPARE TRANSACTION 'emptied'", "COMMIT PREPARED 'emptied'", (COUNTS, [(0, 0)]))


def observers_get_their_rows(one):
    fill(one)
    expect(one, "CREATE TABLE part (item int REFERENCES item)", "INSERT INTO part VALUES (99)", ("DELETE FROM item", "23503"),
           "DROP TABLE part", "CREATE MATERIALIZED VIEW kept WITH (inline) AS SELECT code, count(*) FROM item GROUP BY code",
           "DELETE FROM item", ("SELECT count(*) FROM kept", [(0,)]))
    fill(one)
    expect(one, ("WITH gone AS (DELETE FROM item RETURNING id) SELECT count(*) FROM gone", [(ROWS,)]))


def a_view_follows(demo, one):
    def count():
        return demo.coterie("view", "get", "counted", "1", "--after", "now").out

    fill(one, index=None)
    expect(one, "UPDATE item SET code = 1")
    does(demo, "view", "create", "counted", "--from", "postgres", "--as", "SELECT code, count(*) AS n FROM item GROUP BY code")
    wait_for("a view counts the rows", lambda: f'"n":{ROWS}' in count(), evidence=count)
    changes(one, "DELETE FROM item WHERE id > 7", ROWS - 7)
    wait_for("it follows a deletion", lambda: '"n":7' in count(), evidence=count)


def an_outer_update_notices_a_nested_delete(one):
    fill(one)
    expect(one, "CREATE FUNCTION wipe() RETURNS text LANGUAGE sql AS $$ DELETE FROM item; SELECT '' $$", "BEGIN", STREAM,
           ("UPDATE item SET note = wipe() WHERE id = 5", "27000"), "ROLLBACK", (COUNTS, [(ROWS, ROWS)]))


def a_later_feed_gets_each_row(demo, one):
    fill(one, index=None)
    position = demo.coterie("feed", "postgres", "--from", "start", "--count", "1").out.split("\t")[0]
    time.sleep(0.1)
    changes(one, "DELETE FROM item WHERE id > 10 AND id <= 90", 80)
    expect(one, ("SELECT count(*), min(id), max(id) FROM item", [(ROWS - 80, 1, ROWS)]))
    # The rest of the first scan comes before the changes.
    fed = demo.coterie("feed", "postgres", "--from", position, "--count", str(ROWS - 1 + 80), "--output", "json")
    told = [json.loads(line) for line in fed.out.splitlines()]
    deleted = [change["before"]["id"] for change in told if change["before"] and change["after"] is None]
    claim(deleted == list(range(11, 91)), "the feed has each deleted row, in order", fed.err, deleted)


def sessions_cannot_tell():
    with SqlCluster(environment={"COTERIE_KNOB_SEED": "3"}, stable_leaders=True) as demo:
        serve(demo)
        with session(demo) as one, session(demo, "n2") as other:
            a_later_feed_gets_each_row(demo, one)
            inserts_go_on_and_writers_wait(one, other)
            snapshots_decide_what_is_deleted(one, other)
            locked_rows_are_waited_for(one, other)
            no_update_is_lost(demo, one)
            own_writes_savepoints_and_cursors(one)
            observers_get_their_rows(one)
            an_outer_update_notices_a_nested_delete(one)
            fill(one, 1000)
            expect(one, "BEGIN", STREAM)
            changes(one, "DELETE FROM item", 1000)
            before = shards(demo)
            does(demo, "shard", "limit", "postgres", "--split-bytes", "16KiB", "--merge", "no")
            wait_for("shards split under the span intents", lambda: shards(demo) >= before + 4)
            expect(one, "COMMIT")
            expect(other, (COUNTS, [(0, 0)]))
            a_view_follows(demo, one)


def settled_metric(demo, name):
    """Once the work that follows earlier statements has ended."""
    def is_quiet():
        before = metric(demo, name)
        time.sleep(0.7)
        # No counter rises while a conversion waits for its file.
        jobs = demo.coterie("jobs", "--all", "--output", "json").json()
        converts = any(job["backlog"] for job in jobs if job["subject"].startswith("runs of"))
        return not converts and metric(demo, name) - before < 200

    wait_for(f"{name} stops rising", is_quiet)
    return metric(demo, name)


def costs_are_low():
    rows = 40_000
    # A shard that moves to another reactor is copied, which would count as the work of a statement.
    with SqlCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}) as demo:
        serve(demo)
        with session(demo) as one:
            fill(one, rows, index="")
            written = settled_metric(demo, "engine_written_records")
            plan = ask(one, "EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) DELETE FROM item WHERE mod(id, 4) > 0")
            # The rows before the statement turns out large are read again, with their locks.
            claim(plan[0][0][0]["Rows Read"] <= rows + 21_000, "the rows are read once", plan)
            after = settled_metric(demo, "engine_written_records")
            claim(after - written <= 0.5 * 30_000, "rows and index entries bypass the memtable", after - written)
            expect(one, f"INSERT INTO item SELECT g, g, '' FROM generate_series({rows + 1}, {rows + 20_000}) g")
            written = settled_metric(demo, "engine_written_records")
            changes(one, "DELETE FROM item", 30_000)
            after = settled_metric(demo, "engine_written_records")
            claim(after - written < 1000, "deleting all rows writes nothing for each", after - written)
            expect(one, (COUNTS, [(0, 0)]))
            reads = settled_metric(demo, "engine_reads") + metric(demo, "packed_reads")
            expect(one, (COUNTS, [(0, 0)]))
            claim(metric(demo, "engine_reads") + metric(demo, "packed_reads") - reads < 3000, "a scan of the emptied table reads little")
            fill(one, 15_000, index=None)
            written = settled_metric(demo, "engine_written_records")
            changes(one, "DELETE FROM item WHERE id > 1000 AND id <= 14000", 13_000)
            after = settled_metric(demo, "engine_written_records")
            claim(after - written < 1000, "nor does deleting a range of keys", after - written)


if __name__ == "__main__":
    main(sessions_cannot_tell, costs_are_low)
