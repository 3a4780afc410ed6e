#!/usr/bin/env python3
"""Searches for the nearest vectors, with and without an index, against a search of all rows."""

import json
import random
import re
import threading

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.postgres.replication_support import connect, program, rows, state_of, url, value

DIMENSIONS, ROWS = 24, 6000
OPERATORS = {"l2": "<->", "ip": "<#>", "cosine": "<=>", "l1": "<+>"}


class Clusters:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.centers = [[self.random.gauss(0, 1) for _ in range(DIMENSIONS)] for _ in range(40)]

    def draw(self):
        return json.dumps([round(x + self.random.gauss(0, 0.4), 3) for x in self.random.choice(self.centers)])


def session(demo):
    connection = connect(url(demo))
    wait_for("the cluster is upgraded", lambda: state_of(connection, "CREATE EXTENSION IF NOT EXISTS vector") != "0A000")
    return connection


def fill(connection, table, vectors, ids):
    rows(connection, f"INSERT INTO {table} VALUES " + ",".join(f"({n}, '{vectors.draw()}')" for n in ids) +
         " ON CONFLICT (id) DO UPDATE SET v = excluded.v")


def nearest(connection, table, distance, where="true", limit=10):
    """What the planner's choice gives, and what a sort of all rows does."""
    query = f"SELECT id, {distance} FROM {table} WHERE {where} ORDER BY {{}} LIMIT {limit}"
    return rows(connection, query.format(distance)), rows(connection, query.format(f"({distance}) + 0"))


def claim_recall(connection, table, vectors, operator, why, where="true"):
    hits = 0
    for _ in range(10):
        found, exact = nearest(connection, table, f"v {operator} '{vectors.draw()}'", where)
        claim(len(found) == len(exact) == len(set(found)), f"{why}: the result has all its rows, each once", found, exact)
        claim(found == sorted(found, key=lambda row: row[1]), f"{why}: the rows are in order", found)
        hits += len(set(found) & set(exact))
    claim(hits >= 95, f"{why}: recall is 0.95", hits)


def counts(demo):
    text = demo.admin_request("n1", "/metrics")
    text = text if isinstance(text, str) else text.decode()
    return [sum(map(float, re.findall(rf"^coterie_sql_rows_{kind}_total\S* (\S+)", text, re.MULTILINE))) for kind in ("read", "sent")]


def work_of(demo, connection, query):
    """The rows and entries that the shards read, and that they send."""
    before = counts(demo)
    rows(connection, query)
    return [after - earlier for after, earlier in zip(counts(demo), before, strict=True)]


def shards_send_only_the_nearest_rows(demo):
    connection, vectors = session(demo), Clusters(1)
    rows(connection, f"CREATE TABLE plain (id int PRIMARY KEY, v vector({DIMENSIONS}))")
    fill(connection, "plain", vectors, range(ROWS))
    rows(connection, "INSERT INTO plain VALUES (-1, NULL), (-2, array_fill(0, ARRAY[24]))")
    query = vectors.draw()
    for operator in OPERATORS.values():
        for where, limit in (("true", 10), ("id % 7 = 0", "5 OFFSET 20"), ("id < 2", 10), ("md5(id::text) < '1'", 10)):
            found, exact = nearest(connection, "plain", f"v {operator} '{query}'", where, limit)
            claim(str(found) == str(exact), f"{operator} is exact where {where}", found, exact)
    read, sent = work_of(demo, connection, f"SELECT id FROM plain ORDER BY v <-> '{query}' LIMIT 10")
    claim(read >= ROWS and sent < ROWS / 10, "few rows are sent", read, sent)
    rows(connection, f"BEGIN; DELETE FROM plain WHERE id IN (SELECT id FROM plain ORDER BY v <-> '{query}' LIMIT 500)")
    found, exact = nearest(connection, "plain", f"v <-> '{query}'")
    claim(found == exact, "rows that the transaction has deleted take no place", found, exact)
    rows(connection, "ROLLBACK")
    claim(state_of(connection, "SELECT id FROM plain ORDER BY v <-> '[1]' LIMIT 1") == "22000", "other dimensions are an error")


def each_index_finds_the_nearest_rows(demo):
    connection, vectors = session(demo), Clusters(2)
    for kind, method, metrics in (("vector", "hnsw", OPERATORS), ("halfvec", "ivfflat", ["cosine"])):
        rows(connection, f"CREATE TABLE of_{kind} (id int PRIMARY KEY, v {kind}({DIMENSIONS}))")
        fill(connection, f"of_{kind}", vectors, range(ROWS))
        for metric in metrics:
            rows(connection, f"CREATE INDEX {kind}_{metric} ON of_{kind} USING {method} (v {kind}_{metric}_ops); ANALYZE of_{kind}")
            query = f"SELECT id FROM of_{kind} ORDER BY v {OPERATORS[metric]} '{vectors.draw()}' LIMIT 10"
            plan = rows(connection, "EXPLAIN " + query)
            claim(f"{kind}_{metric}" in str(plan), "the index is chosen", plan)
            read, _ = work_of(demo, connection, query)
            claim(read < ROWS / 2, "it reads a part of the index", read)
            claim_recall(connection, f"of_{kind}", vectors, OPERATORS[metric], f"{kind} {metric}")


def an_index_follows_its_rows(demo):
    connection, vectors = session(demo), Clusters(3)
    rows(connection, f"CREATE TABLE doc (id int PRIMARY KEY, v vector({DIMENSIONS})); CREATE INDEX ON doc USING hnsw (v vector_cosine_ops)")
    rows(connection, "SET enable_seqscan = off")
    for seed in (3, 4):
        vectors = Clusters(seed)
        for first in range(0, ROWS, 500):
            fill(connection, "doc", vectors, range(first, first + 500))
        claim_recall(connection, "doc", vectors, "<=>", "while records are pending")
        rows(connection, "VACUUM ANALYZE doc")
        claim_recall(connection, "doc", vectors, "<=>", "after all rows were written")
        read, _ = work_of(demo, connection, f"SELECT id FROM doc ORDER BY v <=> '{vectors.draw()}' LIMIT 10")
        claim(read < ROWS / 2, "the index has been partitioned", read)
    claim_recall(connection, "doc", vectors, "<=>", "under a filter", "id % 100 = 0")
    query = vectors.draw()
    rows(connection, "INSERT INTO doc VALUES (-1, NULL), (-2, array_fill(0, ARRAY[24]))")
    for where, limit in (("id + 0 < 3", 10), ("true", ROWS + 9), ("true", "(SELECT NULL::int)")):
        found, exact = nearest(connection, "doc", f"v <=> '{query}'", where, limit)
        claim(str([row[1] for row in found]) == str([row[1] for row in exact]), f"all rows come where {where}, with limit {limit}",
              found[-3:], exact[-3:])
    claim(len(rows(connection, "SELECT id FROM doc ORDER BY v <=> NULL::vector LIMIT 3")) == 3, "a query may be NULL")
    joined = rows(connection, f"SELECT d.id FROM doc d JOIN generate_series(0, 5000, 1000) n ON n = d.id ORDER BY v <=> '{query}' LIMIT 6")
    claim(len(joined) == 6, "a join does not shorten the result", joined)
    first = f"SELECT id FROM doc ORDER BY v <=> '{query}' LIMIT 1"
    old = value(connection, first)
    rows(connection, f"BEGIN; INSERT INTO doc VALUES (-3, '{query}')")
    claim(value(connection, first) == -3 and value(session(demo), first) == old, "only its own transaction finds a new row")
    rows(connection, "ROLLBACK; BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1")
    other = session(demo)
    rows(other, "DELETE FROM doc")
    rows(other, "VACUUM doc")
    claim(value(connection, first) == old and rows(other, first) == [], "a snapshot keeps the partitions of its time")
    rows(connection, "COMMIT")
    read, _ = work_of(demo, connection, first)
    claim(read < 10, "the entries of deleted rows are gone", read)


def writers_never_conflict_with_the_indexer(demo):
    connection, vectors, failures = session(demo), Clusters(5), []
    rows(connection, f"CREATE TABLE busy (id int PRIMARY KEY, v vector({DIMENSIONS}))")
    rows(connection, "INSERT INTO busy SELECT i, array_fill(1, ARRAY[24]) FROM generate_series(10000, 11500) i")

    def write(first):
        own, drawn = session(demo), Clusters(5)
        rows(own, "SET default_transaction_isolation = 'repeatable read'")
        for n in range(120):
            begin = first + n % 40 * 25
            try:
                fill(own, "busy", drawn, range(begin, begin + 25))
            except Exception as error:
                failures.append(error)

    writers = [threading.Thread(target=write, args=(first,)) for first in (0, 1000)]
    for writer in writers:
        writer.start()
    rows(connection, "CREATE INDEX CONCURRENTLY ON busy USING hnsw (v vector_l2_ops)")
    for writer in writers:
        writer.join()
    claim(not failures, "no write fails", *failures[:3])
    rows(connection, "VACUUM ANALYZE busy")
    does(demo, "backup", "create", demo.directory / "backup", "--keyspace", "postgres")
    does(demo, "backup", "restore", demo.directory / "backup", "--keyspace", "postgres", "--as", "restored")
    for one in (connection, connect(url(demo, "restored"))):
        rows(one, "SET enable_seqscan = off")
        found = rows(one, f"SELECT id FROM busy ORDER BY v <-> '{vectors.draw()}' LIMIT 9000")
        claim(len(set(found)) == len(found) == 3501, "the index has every row, equal ones too", len(found))
    dump = program("pg_dump", "-s", url(demo))
    claim("USING hnsw (v public.vector_l2_ops)" in dump and "ACCESS METHOD" not in dump, "a dump has the index", dump)


if __name__ == "__main__":
    main(shards_send_only_the_nearest_rows, each_index_finds_the_nearest_rows, an_index_follows_its_rows,
         writers_never_conflict_with_the_indexer,
         cluster=DemoCluster(nodes=1))
