#!/usr/bin/env python3
"""Indexes whose expressions depend on a setting, and xmin, on three nodes: loads, large statements, online builds and other writers."""

import random
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_range_deletes import active_version
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

ROWS = 60  # large, with tiny knobs
CHECK = "SELECT bt_index_check(indexrelid) FROM pg_index WHERE indrelid = 'item'::regclass"
CONFLICTS = ("40001", "40P01")


def large_statements_leave_no_entries(one, other):
    expect(one, "CREATE EXTENSION amcheck", "BEGIN", "CREATE TABLE item (id int PRIMARY KEY, code bytea)",
           "CREATE UNIQUE INDEX ON item ((code::text))",
           f"INSERT INTO item SELECT g, g::text::bytea FROM generate_series(1, {ROWS}) g", "COMMIT",
           "CREATE INDEX ON item USING gin ((ARRAY[code::text]))", CHECK)
    expect(other, "SET bytea_output = escape", "UPDATE item SET code = code || 'x'::bytea WHERE id % 2 = 0",
           "DELETE FROM item WHERE id % 3 = 0", CHECK)
    expect(one, "SET enable_seqscan = off", ("SELECT count(*) FROM item WHERE code::text > ''", [(ROWS * 2 // 3,)]), "RESET enable_seqscan")


def change_rows(demo, node, output):
    draw = random.Random(node)
    with session(demo, node) as connection:
        expect(connection, f"SET bytea_output = {output}")
        for turn in range(40):
            row = draw.randrange(8)
            text = draw.choice((f"DELETE FROM item WHERE id = {row}",
                                f"INSERT INTO item VALUES ({row}, '{node} {turn}') ON CONFLICT (id) DO UPDATE SET code = excluded.code",
                                f"UPDATE item SET code = code || 'y'::bytea WHERE id BETWEEN {row} AND {row + 2}"))
            got = ask(connection, text)
            claim(got == [] or got in CONFLICTS, text, got)


def checks_and_builds_run_beside_writers(demo, one):
    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(change_rows, demo, *how) for how in (("n2", "hex"), ("n3", "escape"))]
        expect(one, CHECK, "CREATE INDEX CONCURRENTLY ON item (id) WHERE length(code::text) < 9", CHECK)
        for writer in writers:
            writer.result()
    expect(one, CHECK)


def increment_by_version(demo, node):
    """Returns how many of its attempts took effect."""
    done = 0
    with session(demo, node) as connection:
        for _ in range(15):
            [(version, count)] = ask(connection, "SELECT xmin, n FROM counter WHERE n >= 0")
            got = ask(connection, f"UPDATE counter SET n = {count + 1} WHERE id = 1 AND xmin = '{version}' RETURNING xmin <> '{version}'")
            claim(got in ([], [(True,)], *CONFLICTS), "an update gives its row a new xmin", got)
            done += got == [(True,)]
    return done


def optimistic_writers_lose_no_update(demo, one):
    expect(one, "CREATE TABLE counter (id int PRIMARY KEY, n int)", "INSERT INTO counter VALUES (1, 0), (2, -1)")
    with ThreadPoolExecutor() as pool:
        done = sum(pool.map(lambda node: increment_by_version(demo, node), demo.nodes))
    expect(one, ("SELECT n, n > 0 FROM counter WHERE id = 1", [(done, True)]))


def entries_and_versions_follow_their_rows():
    with SqlCluster(environment={"COTERIE_KNOB_SEED": "3"}, stable_leaders=True) as demo:
        wait_for("SQL is served at format version 12", lambda: not refusal(demo) and active_version(demo) >= 12)
        with session(demo) as one, session(demo, "n2") as other:
            large_statements_leave_no_entries(one, other)
            checks_and_builds_run_beside_writers(demo, one)
            optimistic_writers_lose_no_update(demo, one)


if __name__ == "__main__":
    main(entries_and_versions_follow_their_rows)
