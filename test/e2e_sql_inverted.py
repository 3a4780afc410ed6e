#!/usr/bin/env python3
"""Inverted indexes on three nodes: rows with very many keys, and writers beside a rebuild."""

import threading

import psycopg2

from demo_cluster import claim, main, run, wait_for
from e2e_sql import SqlCluster


def cursor_at(demo, node):
    command = ["psql", "-X", *demo.at(node), "-c", "CREATE TEMP TABLE probe (a int[]); CREATE INDEX ON probe USING gin (a)", "postgres"]
    wait_for(f"{node} creates inverted indexes", lambda: run(*command).code == 0)
    connection = demo.connect(node)
    connection.autocommit = True
    cursor = connection.cursor()
    cursor.execute("SET enable_seqscan = off")
    return cursor


def rows(cursor, text):
    cursor.execute(text)
    return cursor.fetchall()


def a_row_has_100000_keys(demo):
    writer, reader = cursor_at(demo, "n1"), cursor_at(demo, "n2")
    writer.execute("CREATE TABLE wide (id int PRIMARY KEY, tags int[]); CREATE INDEX ON wide USING gin (tags)")
    writer.execute("INSERT INTO wide SELECT 1, array_agg(g) FROM generate_series(1, 100000) g")
    writer.execute("UPDATE wide SET tags = tags[2:] || -1")
    claim(rows(reader, "SELECT id FROM wide WHERE tags @> '{-1, 2, 100000}'") == [(1,)], "another node finds the row by its keys")
    claim(rows(reader, "SELECT id FROM wide WHERE tags && '{1, 100001}'") == [], "the removed key is gone")
    many = "ARRAY(SELECT generate_series(99000, 101000))"
    claim(rows(reader, f"SELECT id FROM wide WHERE tags && {many}") == [(1,)], "a union of 2,000 keys gives the row once")
    claim(rows(reader, f"SELECT id FROM wide WHERE tags @> {many}") == [], "an intersection of 2,000 keys is rechecked")


def writers_go_on_during_a_rebuild(demo):
    builder, writer = cursor_at(demo, "n1"), cursor_at(demo, "n3")
    builder.execute("CREATE TABLE note (id int PRIMARY KEY, body jsonb); CREATE INDEX note_body ON note USING gin (body)")
    builder.execute("INSERT INTO note SELECT g, jsonb_build_object('state', 'old') FROM generate_series(1, 1200) g")
    changed, stop = [], threading.Event()

    def write():
        while not stop.is_set() and len(changed) < 1200:
            try:
                writer.execute("""UPDATE note SET body = '{"state": "new"}' WHERE id = %s""", [len(changed) + 1])
                changed.append((len(changed) + 1,))
            except psycopg2.errors.SerializationFailure:
                continue

    thread = threading.Thread(target=write)
    thread.start()
    try:
        wait_for("the writer has begun", lambda: changed)
        builder.execute("REINDEX INDEX CONCURRENTLY note_body")
    finally:
        stop.set()
        thread.join()
    claim(rows(builder, """SELECT id FROM note WHERE body @> '{"state": "new"}' ORDER BY id""") == changed, "the index has each change")
    claim(rows(builder, """SELECT count(*) FROM note WHERE body @> '{"state": "old"}'""") == [(1200 - len(changed),)], "and each other row")
    claim(rows(builder, "SELECT count(*) FROM pg_indexes WHERE tablename = 'note'") == [(2,)], "the copy is gone")


if __name__ == "__main__":
    main(a_row_has_100000_keys, writers_go_on_during_a_rebuild, cluster=SqlCluster())
