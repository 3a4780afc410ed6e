#!/usr/bin/env python3
"""Inverted indexes on three nodes: rows with very many keys, writers beside a rebuild, and keys whose entries span shards."""

import threading

import psycopg2

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster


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


def entries_of_a_key_span_shards(demo):
    writer, reader = cursor_at(demo, "n2"), cursor_at(demo, "n3")
    writer.execute("CREATE TABLE tagged (id int PRIMARY KEY, tags int[], n int); CREATE INDEX ON tagged USING gin (tags)")
    writer.execute("CREATE INDEX ON tagged USING brin (n)")
    writer.execute("INSERT INTO tagged SELECT g, ARRAY[0, 10 + g % 2, 20 + g % 7, 100 + g % 97], -g FROM generate_series(1, 2000) g")
    does(demo, "shard", "limit", "postgres", "--split-bytes", "64KiB", "--merge", "no")
    wait_for("the entries are in several shards", lambda: len(does(demo, "shard", "list", "postgres").splitlines()) >= 10)
    does(demo, "shard", "limit", "postgres", "--split-bytes", "64MiB")  # for the tests that follow
    for condition, holds in {"tags @> '{0}'": lambda n: True,
                             "tags @> '{0, 11, 23}'": lambda n: n % 14 == 3,
                             "tags @> '{0, 105}' OR tags @> '{10, 20}'": lambda n: n % 97 == 5 or n % 14 == 0,
                             "tags && '{11, 20, 196}'": lambda n: n % 2 == 1 or n % 7 == 0 or n % 97 == 96,
                             "n BETWEEN -1900 AND -100": lambda n: 100 <= n <= 1900}.items():
        found = rows(reader, f"SELECT id FROM tagged WHERE {condition} ORDER BY id")
        claim(found == [(n,) for n in range(1, 2001) if holds(n)], f"the rows with {condition}", len(found))


if __name__ == "__main__":
    main(entries_of_a_key_span_shards, a_row_has_100000_keys, writers_go_on_during_a_rebuild,
         cluster=SqlCluster(stable_leaders=True, table_shards=0))  # The first case splits the shards by size, and counts them.
