#!/usr/bin/env python3
"""On three nodes: foreign keys hold at every isolation level, and a dropped database leaves nothing to the next of its name."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster

NODES = ("n1", "n2", "n3")
LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
ORPHANS = "SELECT p FROM child WHERE p NOT IN (SELECT id FROM parent) UNION ALL SELECT p FROM part WHERE p NOT IN (SELECT code FROM parent)"


def connect(demo, name):
    connection = psycopg2.connect(host=demo.nodes[name]["address"], user="postgres", dbname="shop")
    connection.autocommit = True
    return connection


def ask(connection, text):
    """The rows, or the SQLSTATE; "closed" if the connection has ended."""
    try:
        with connection.cursor() as cursor:
            cursor.execute(text)
            return cursor.fetchall() if cursor.description else []
    except psycopg2.Error as error:
        return "closed" if connection.closed else error.pgcode


def ask_once(demo, name, text):
    try:
        with contextlib.closing(connect(demo, name)) as connection:
            return ask(connection, text)
    except psycopg2.OperationalError:
        return "refused"


def create_database(demo):
    made = demo.coterie("keyspace", "create", "shop", "--replication", "raft", "--partition", "range")
    claim(made.code == 0, "the keyspace is created", made)
    for name in NODES:
        wait_for(f"{name} serves it", lambda name=name: ask_once(demo, name, "SELECT 1") == [(1,)])


def a_dropped_database_is_gone_everywhere(demo):
    create_database(demo)
    old = connect(demo, "n1")
    claim(ask(old, "CREATE TABLE old (a int PRIMARY KEY)") == [], "a table is created")
    claim(ask(old, "BEGIN; INSERT INTO old VALUES (1)") == [], "a transaction is open")
    claim(demo.coterie("keyspace", "drop", "shop", "--yes").code == 0, "the keyspace is dropped")
    wait_for("n1 knows that", lambda: ask_once(demo, "n1", "SELECT 1") == "refused")
    create_database(demo)
    claim(ask_once(demo, "n2", "CREATE TABLE new (a int PRIMARY KEY)") == [], "its catalog has the same version as the old one")
    claim(ask(old, "COMMIT") == "closed", "the old session ends instead of committing")
    for name in NODES:
        claim(ask_once(demo, name, "SELECT count(*) FROM new") == [(0,)], f"{name} has the new table")
        claim(ask_once(demo, name, "INSERT INTO old VALUES (7)") == "42P01", f"{name} does not have the old one")


def churn(demo, seed):
    """Adds and removes parents and children. Returns the number of commits, and the orphans that it saw."""
    draw, commits = random.Random(seed), 0
    with contextlib.closing(connect(demo, NODES[seed % 3])) as connection:
        for _ in range(60):
            key = draw.randrange(3)
            change = draw.choice(
                (
                    f"INSERT INTO parent VALUES ({key}, {key})",
                    f"INSERT INTO child VALUES ({key})",
                    f"INSERT INTO part VALUES ({key})",
                    f"DELETE FROM child WHERE p = {key}",
                    f"DELETE FROM child WHERE p = {key}; DELETE FROM parent WHERE id = {key}",
                )
            )
            steps = (f"BEGIN ISOLATION LEVEL {draw.choice(LEVELS)}; SELECT FROM parent", change, "COMMIT")
            failed = next((answer for answer in (ask(connection, step) for step in steps) if isinstance(answer, str)), None)
            claim(failed in (None, "23503", "23505", "40001", "40P01"), "it is committed, or refused for a reason", change, failed)
            commits += failed is None
            ask(connection, "ROLLBACK")
            orphans = ask(connection, ORPHANS)
            if orphans not in ([], "40001"):
                return commits, orphans
    return commits, []


def foreign_keys_hold_at_every_level(demo):
    made = ask_once(
        demo,
        "n1",
        "CREATE TABLE parent (id int PRIMARY KEY, code int UNIQUE); CREATE TABLE child (p int REFERENCES parent);"
        "CREATE TABLE part (p bigint REFERENCES parent (code) ON DELETE CASCADE); INSERT INTO parent VALUES (0, 0)",
    )
    claim(made == [], "the tables are created", made)
    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(lambda seed: churn(demo, seed), range(4)))
    claim(all(orphans == [] for _, orphans in results), "no child ever lacks its parent", results)
    claim(sum(commits for commits, _ in results) > 20, "transactions were committed", results)


def a_statement_never_reads_a_swept_table(demo):
    """The statement reads the catalog in one shard, and reaches the table's shard only after a rewrite has begun."""
    with contextlib.closing(connect(demo, "n1")) as reader, contextlib.closing(connect(demo, "n1")) as owner, ThreadPoolExecutor() as pool:
        ask(owner, "CREATE TABLE moved AS SELECT g AS n FROM generate_series(1, 10) g")
        split = demo.coterie("shard", "split", "shop", "\x01u")
        claim(split.code == 0, "the rows and the catalog's version are in different shards", split)
        ask(reader, "BEGIN")
        rewriting = pool.submit(ask, owner, "SELECT pg_sleep(0.3); ALTER TABLE moved ALTER n TYPE text")
        counts = ask(reader, "SELECT count(*) FROM pg_sleep(2) UNION ALL SELECT count(*) FROM moved")
        ask(reader, "COMMIT")
        claim(counts == [(1,), (10,)], "it counts all rows", counts)
        claim(rewriting.result() == [], "the table is rewritten", rewriting.result())


def all_of_it():
    with SqlCluster(stable_leaders=True) as demo:
        a_dropped_database_is_gone_everywhere(demo)
        foreign_keys_hold_at_every_level(demo)
        a_statement_never_reads_a_swept_table(demo)


if __name__ == "__main__":
    main(all_of_it)
