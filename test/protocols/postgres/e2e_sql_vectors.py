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


def claim_recall(connection, table, vectors, operator, why, where="true", queries=10):
    hits = 0
    for _ in range(queries):
        found, exact = nearest(connection, table, f"v {operator} '{vectors.draw()}'", where)
        claim(len(found) == len(exact) == len(set(found)), f"{why}: the result has all its rows, each once", found, exact)
        claim(found == sorted(found, key=lambda row: row[1]), f"{why}: the rows are in order", found)
        hits += len(set(found) & set(exact))
    claim(hits >= 9.5 * queries, f"{why}: recall is 0.95", hits / (10 * queries))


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
    # After the rows are replaced, one query may miss three rows, and which depends on the indexer's timing. So it takes a larger sample.
    for seed, queries in ((3, 10), (4, 100)):
        vectors = Clusters(seed)
        for first in range(0, ROWS, 500):
            fill(connection, "doc", vectors, range(first, first + 500))
        claim_recall(connection, "doc", vectors, "<=>", "while records are pending", queries=queries)
        rows(connection, "VACUUM ANALYZE doc")
        claim_recall(connection, "doc", vectors, "<=>", "after all rows were written", queries=queries)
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


def usual_queries_use_the_index(demo):
    connection, vectors = session(demo), Clusters(6)
    rows(connection, f"""CREATE DOMAIN embedding AS vector({DIMENSIONS});
        CREATE TABLE whole (id int PRIMARY KEY, v embedding); CREATE TABLE parted (LIKE whole INCLUDING ALL) PARTITION BY HASH (id);
        CREATE TABLE part0 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE part1 PARTITION OF parted FOR VALUES WITH (MODULUS 2, REMAINDER 1)""")
    fill(connection, "whole", vectors, range(ROWS))
    rows(connection, "INSERT INTO parted TABLE whole")
    query = f"'{vectors.draw()}'"
    queries = ["SELECT id FROM whole WHERE id != 1 ORDER BY v <-> (SELECT v FROM whole WHERE id = 1) LIMIT 5",
               f"SELECT id, rank() OVER (ORDER BY v <-> {query}) FROM whole ORDER BY v <-> {query} LIMIT 20",
               f"SELECT id, tableoid::regclass FROM parted ORDER BY v <-> {query} LIMIT 10 OFFSET 2"]
    exact = [rows(connection, one) for one in queries]
    for table in ("whole", "parted"):
        rows(connection, f"CREATE INDEX ON {table} USING hnsw (v vector_l2_ops); ANALYZE {table}")
    for one, expected in zip(queries, exact, strict=True):
        claim(rows(connection, one) == expected, "the index gives the same rows", one)
        read, _ = work_of(demo, connection, one)
        claim(read < ROWS * 2 / 3, "it reads a part of the index", one, read, rows(connection, "EXPLAIN " + one))
    claim(state_of(connection, "ALTER TABLE whole ALTER v TYPE vector(3072) USING NULL") == "54000", "an index limits the dimensions")


def rows_at_nearly_equal_distances_are_told_apart(demo):
    connection = session(demo)
    rows(connection, "CREATE TABLE tied AS SELECT i AS id, abs(i - 1500) AS k, '[1]'::vector AS v FROM generate_series(1, 3000) i")
    nested = value(connection, "SELECT id FROM (SELECT id, k, v <-> '[0]' d FROM tied ORDER BY d) s ORDER BY d, k LIMIT 1")
    claim(nested == 1500, "a later key chooses among all rows that tie", nested)
    # The rows differ by much less than the step of their codes.
    rows(connection, """CREATE TABLE places (id int PRIMARY KEY, v vector(3)); INSERT INTO places
        SELECT i, ARRAY[40.7 + i % 20 / 200.0, -74 + i / 20 % 20 / 200.0, i / 400 / 200.0] FROM generate_series(0, 7999) i;
        CREATE INDEX ON places USING hnsw (v vector_l2_ops); SET enable_seqscan = off""")
    for n, vector in rows(connection, "SELECT id, v FROM places WHERE id % 797 = 7"):
        claim(value(connection, f"SELECT id FROM places ORDER BY v <-> '{vector}' LIMIT 1") == n, "a row finds itself", n)
    found = rows(connection, "SELECT id FROM places ORDER BY v <-> '[40.7,-74,0]' LIMIT 9000")
    claim(sorted(found) == [(n,) for n in range(8000)], "rows that had to wait come once", len(found))


def a_row_that_is_deleted_during_a_build_may_come_back(demo):
    connection, holder = session(demo), session(demo)
    rows(connection, "CREATE TABLE back (id int PRIMARY KEY, v vector(2))")
    rows(connection, "INSERT INTO back SELECT i, ARRAY[i, i] FROM generate_series(1, 1200) i")
    rows(holder, "BEGIN; SELECT 1 FROM back WHERE id = 1 FOR UPDATE")
    build = threading.Thread(target=rows, args=(session(demo), "CREATE INDEX CONCURRENTLY ON back USING hnsw (v vector_l2_ops)"))
    build.start()
    wait_for("the build has begun", lambda: value(connection, "SELECT to_regclass('back_v_idx')"))
    rows(connection, "DELETE FROM back WHERE id = 1100")
    for vector in ("[0,0]", "[1101,1101]"):
        rows(connection, f"UPDATE back SET v = '{vector}' WHERE id = 1101")
    rows(holder, "COMMIT")
    build.join()
    rows(connection, "INSERT INTO back VALUES (1100, '[1100,1100]')")
    rows(connection, "VACUUM back")
    rows(connection, "SET enable_seqscan = off")
    claim(len(rows(connection, "SELECT id FROM back ORDER BY v <-> '[0,0]' LIMIT 9000")) == 1200, "the index has every row")
    claim(value(connection, "SELECT id FROM back ORDER BY v <-> '[1101,1101]' LIMIT 1") == 1101, "a row is found by its last vector")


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
         usual_queries_use_the_index, rows_at_nearly_equal_distances_are_told_apart, a_row_that_is_deleted_during_a_build_may_come_back,
         writers_never_conflict_with_the_indexer, cluster=DemoCluster(nodes=1))
