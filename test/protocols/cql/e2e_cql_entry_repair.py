#!/usr/bin/env python3
"""Indexes and views that an earlier release restored without all their entries get them once format version 13 is active."""

import json

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.cql.e2e_cql import REPLICATION, connect, fill
from support.data_models import ADMIN, request, send
from support.procedures import finalize

ROWS = 50
FIRST_TABLE_ONLY = b"\x01\x08" + (1).to_bytes(8) + b"\x00"  # an export filter with one key prefix


def create(session, keyspace, *, with_entries):
    session.execute(f"CREATE KEYSPACE {keyspace} WITH {REPLICATION}")
    session.execute(f"CREATE TABLE {keyspace}.t (k int PRIMARY KEY, v int)")
    if with_entries:
        session.execute(f"CREATE INDEX ON {keyspace}.t (v)")
        keyed = "v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k)"
        session.execute(f"CREATE MATERIALIZED VIEW {keyspace}.by_v AS SELECT * FROM {keyspace}.t WHERE {keyed}")


def restore_only_rows(demo, source, target):
    host = demo.nodes["n1"]["address"]
    cut = json.loads(request(host, ADMIN, "POST", f"/keyspaces/{source}/backup?filter=1", FIRST_TABLE_ONLY))["cut"]
    for number in range(ROWS + 1):
        status, block = send(host, ADMIN, "POST", f"/keyspaces/{source}/backup?cut={cut}&block={number}")
        if status != 200:
            break
        request(host, ADMIN, "POST", f"/keyspaces/{target}/restore?backup=1", block)


def counts(session, keyspace):
    """The rows that the table, its index and its view have."""
    return [len(list(session.execute(f"SELECT k FROM {keyspace}.{rest}"))) for rest in ("t", "t WHERE v = 7", "by_v WHERE v = 7")]


def repairs(demo):
    """The keyspaces that were checked, in order."""
    lines = (demo.directory / "n1.log").read_text().splitlines()
    return [line.partition(": its indexes and views have all rows")[0].split()[-1] for line in lines if "have all rows" in line]


def missing_entries_are_written_once(demo):
    session = connect(demo, keyspace=None, schema_metadata_enabled=False)
    create(session, "source", with_entries=False)
    fill(session, "INSERT INTO source.t (k, v) VALUES (?, 7)", [(k,) for k in range(ROWS)])
    create(session, "old", with_entries=True)
    restore_only_rows(demo, "source", "old")
    claim(counts(session, "old") == [ROWS, 0, 0], "the index and the view miss the rows", counts(session, "old"))
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "old")

    finalize(demo)
    create(session, "fresh", with_entries=True)
    wait_for("the keyspace is checked", lambda: repairs(demo))
    claim(counts(session, "old") == [ROWS] * 3, "they have all rows", counts(session, "old"))

    session.execute("ALTER TABLE old.t ADD w int")
    does(demo, "backup", "restore", demo.path / "backup", "--keyspace", "old", "--as", "restored")
    claim(counts(session, "restored") == [ROWS] * 3, "a restore writes the entries itself", counts(session, "restored"))
    wait_for("the restored keyspace is checked", lambda: "restored" in repairs(demo))
    claim(repairs(demo) == ["old", "restored"], "a checked or a new keyspace is not read", repairs(demo))


if __name__ == "__main__":
    main(missing_entries_are_written_once, cluster=DemoCluster(nodes=1, environment={"COTERIE_HOLD_VERSION": "12"}))
