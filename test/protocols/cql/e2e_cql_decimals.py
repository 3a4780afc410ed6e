#!/usr/bin/env python3
"""Decimal clustering values keep their scale, although equal values name the same row."""

import json

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.cql.e2e_cql import REPLICATION, connect

KEYED = "AS SELECT * FROM t WHERE k IS NOT NULL AND d IS NOT NULL"


def execute(demo, *statements):
    """The first column of the last result, as text."""
    for text in statements:
        rows = demo.session.execute(text)
    return [str(row[0]) for row in rows]


def check(demo, query, *expected):
    found = execute(demo, query)
    claim(found == list(expected), f"{query} returns {expected}", found)


def create_tables(demo):
    demo.session = connect(demo, keyspace=None, schema_metadata_enabled=False)
    execute(
        demo,
        f"CREATE KEYSPACE app WITH {REPLICATION}",
        "USE app",
        "CREATE TABLE t (k int, d decimal, v int, w int, s set<int>, PRIMARY KEY (k, d))",
        f"CREATE MATERIALIZED VIEW by_d {KEYED} PRIMARY KEY (d, k)",
        "INSERT INTO t (k, d) VALUES (0, 9.50)",
    )
    check(demo, "SELECT d FROM t", "9.50")


def every_write_keeps_the_scale(demo):
    execute(
        demo,
        "INSERT INTO t (k, d) VALUES (1, 1.50)",
        "UPDATE t SET v = 1 WHERE k = 1 AND d IN (1.5, 0.00)",
        "UPDATE t SET s = s + {1} WHERE k = 1 AND d = 2.0",
        "INSERT INTO t (k, d) VALUES (1, 1E+2) IF NOT EXISTS",
        f"CREATE MATERIALIZED VIEW by_v {KEYED} AND v IS NOT NULL PRIMARY KEY (v, k, d)",
        "CREATE TABLE counted (k int, c text, d decimal, n counter, PRIMARY KEY (k, c, d))",
        *["UPDATE counted SET n = n + 1 WHERE k = 1 AND c IN ('a', 'b') AND d = 3.10"] * 2,
    )
    check(demo, "SELECT d FROM t WHERE k = 1", "0.00", "1.50", "2.0", "1E+2")
    check(demo, "SELECT d FROM t WHERE k = 1 ORDER BY d DESC", "1E+2", "2.0", "1.50", "0.00")
    check(demo, "SELECT d FROM by_v WHERE v = 1", "0.00", "1.50")
    check(demo, "SELECT k FROM by_d WHERE d IN (1.50, 9.50)", "1", "0")
    check(demo, "SELECT d FROM counted", "3.10", "3.10")
    check(demo, "SELECT n FROM counted", "2", "2")


def the_scale_lasts_as_long_as_its_row(demo):
    execute(
        demo,
        "UPDATE t SET v = 2 WHERE k = 2 AND d = 1.0",
        "DELETE v FROM t WHERE k = 2 AND d = 1",
        "UPDATE t USING TTL 9999 SET v = 2 WHERE k = 2 AND d = 2.0",
        "UPDATE t USING TTL 1 SET w = 2 WHERE k = 2 AND d = 2.0",
        "INSERT INTO t (k, d) VALUES (2, 3.0) USING TTL 2",
    )
    wait_for("the short TTLs end", lambda: execute(demo, "SELECT w FROM t WHERE k = 2") == ["None"])
    check(demo, "SELECT d FROM t WHERE k = 2 LIMIT 1", "2.0")
    check(demo, "DELETE FROM t WHERE k = 2 AND d = 1.0 IF EXISTS", "False")


def backups_and_feeds_have_these_rows(demo):
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "app")
    does(demo, "backup", "restore", demo.path / "backup", "--keyspace", "app", "--as", "restored")
    check(demo, "SELECT d FROM restored.t WHERE k = 1", "0.00", "1.50", "2.0", "1E+2")
    feed = does(demo, "feed", "restored", "--table", "counted", "--from", "start", "--count", 2, "--output", "json")
    claim([json.loads(line)["after"]["d"] for line in feed.splitlines()] == [3.1, 3.1], "the feed has the rows", feed)


if __name__ == "__main__":
    main(
        create_tables,
        every_write_keeps_the_scale,
        the_scale_lasts_as_long_as_its_row,
        backups_and_feeds_have_these_rows,
        cluster=DemoCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}),
    )
