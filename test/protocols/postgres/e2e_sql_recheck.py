#!/usr/bin/env python3
"""A statement that has waited for changed or moved rows gives PostgreSQL's result, also if either transaction is large."""

import contextlib
import itertools
import os
import random
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_range_deletes import STREAM, active_version
from protocols.postgres.e2e_sql_sessions import expect, refusal, session
from protocols.postgres.sql_peer import run_beside_postgres

ROUNDS = int(os.environ.get("ROUNDS", "1"))
TABLES = """CREATE TABLE padding (words text); CREATE TABLE p (id int PRIMARY KEY);
            CREATE TABLE t (id int PRIMARY KEY, p int REFERENCES p ON DELETE CASCADE, n int); CREATE INDEX ON t (n)"""
ROWS = "DELETE FROM p; INSERT INTO p VALUES (0), (1), (2); INSERT INTO t SELECT g, g % 3, g FROM generate_series(1, 24) g"
EXCHANGE = "UPDATE t SET id = 0 WHERE id = 19; UPDATE t SET id = 19 WHERE id = 23; UPDATE t SET id = 23 WHERE id = 0"
# Each change takes row 19, and each statement wants it.
CHANGES = (
    EXCHANGE,
    f"{EXCHANGE}; {EXCHANGE}",
    "UPDATE t SET id = -id; UPDATE t SET id = 25 + id, n = n + 1",
    "UPDATE t SET id = 50, p = 2 WHERE id = 19; INSERT INTO t VALUES (19, 0, 19)",
    "DELETE FROM t; INSERT INTO t VALUES (19, 0, 19)",
    f"UPDATE t SET id = 50 WHERE id = 19; SAVEPOINT s; UPDATE t SET id = 60 WHERE id = 50; {STREAM}; ROLLBACK TO s",
)
STATEMENTS = (
    "UPDATE t SET n = n + 100 WHERE p = 1",
    "UPDATE t SET n = n + 100",
    "UPDATE t SET id = id + 100",
    "UPDATE t SET n = 0 WHERE id = 19",
    "UPDATE t SET n = (SELECT sum(n + id) FROM t) WHERE id = 19",
    "UPDATE t SET n = 0 FROM p WHERE p.id >= t.p",
    "DELETE FROM t",
    "DELETE FROM t WHERE n BETWEEN 18 AND 19 RETURNING *",
    "DELETE FROM p WHERE id = 1",
    "SELECT * FROM t LEFT JOIN p ON p.id = t.id % 3 FOR SHARE OF t",
    "SELECT * FROM t a JOIN t b USING (id) FOR UPDATE",
    "SELECT * FROM t LEFT JOIN LATERAL (SELECT t.n + p.id AS sum, 1 AS one FROM p WHERE p.id = t.p) s ON true FOR UPDATE OF t",
    "WITH w AS (SELECT id AS k, 7 AS c FROM p) SELECT * FROM t LEFT JOIN w ON k = t.id % 3 WHERE c > 0 FOR UPDATE OF t",
    "MERGE INTO t USING generate_series(17, 24) g ON n = g WHEN MATCHED AND id > 22 THEN DELETE "
    "WHEN MATCHED THEN UPDATE SET n = -n WHEN NOT MATCHED THEN INSERT VALUES (g + 200, 0, 0)",
)


def result(connection, text):
    try:
        with connection.cursor() as cursor:
            cursor.execute(text)
            return cursor.statusmessage, sorted(map(str, cursor.fetchall())) if cursor.description else []
    except psycopg2.Error as error:
        return error.pgcode


def result_after_wait(sessions, statement, commit):
    holder, waiter, observer = sessions
    waits = f"SELECT pid FROM pg_stat_activity WHERE pid = {waiter.get_backend_pid()} AND wait_event_type = 'Lock'"
    with ThreadPoolExecutor() as pool:
        pending = pool.submit(result, waiter, statement)
        try:
            wait_for(f"{statement} waits", lambda: pending.done() or result(observer, waits)[1])
            claim(not pending.done(), f"{statement} waits", pending.done() and pending.result())
        finally:
            expect(holder, commit)
    return pending.result(), result(waiter, "COMMIT")


def race(sessions, change, begin, statement):
    holder, waiter, observer = sessions
    expect(holder, ROWS, "BEGIN", change)
    expect(waiter, begin)
    results = result_after_wait(sessions, statement, "COMMIT")
    return results, result(observer, "TABLE t"), result(observer, "SELECT id, n FROM t WHERE n = 19")


def prepared_children_are_not_missed(sessions):
    holder, waiter, observer = sessions
    insert, delete, update = "INSERT INTO t VALUES (50, 3, 0)", "DELETE FROM p WHERE id = 3", "UPDATE p SET id = 4 WHERE id = 3"
    for change, level, statement, wanted in ((insert, "READ COMMITTED", delete, ("DELETE 1", [])),
                                             (EXCHANGE, "READ COMMITTED", "DELETE FROM p", ("DELETE 4", [])),
                                             (insert, "READ COMMITTED", update, "23503"),
                                             (insert, "REPEATABLE READ", delete, "40001"),
                                             (insert, "REPEATABLE READ", update, "23503")):
        expect(holder, ROWS, "INSERT INTO p VALUES (3)", "BEGIN", change, "PREPARE TRANSACTION 'child'")
        expect(waiter, f"BEGIN ISOLATION LEVEL {level}")
        got, _ = result_after_wait(sessions, statement, "COMMIT PREPARED 'child'")
        claim(got == wanted, f"at {level}, {statement} gives {wanted}", got)
        expect(observer, ("SELECT * FROM t WHERE p NOT IN (TABLE p)", []))


def a_deferred_check_allows_prepare(connection):
    expect(connection, ROWS, "CREATE TABLE late (p int REFERENCES p INITIALLY DEFERRED)", "INSERT INTO late VALUES (1)", "BEGIN",
           "DELETE FROM p", "DELETE FROM late", "PREPARE TRANSACTION 'late'", "COMMIT PREPARED 'late'", ("TABLE p", []))


def current_rows(sessions, begin):
    one, other, _ = sessions
    expect(one, ROWS, begin, "DECLARE c CURSOR FOR SELECT * FROM t WHERE n = 19", "FETCH c")
    expect(other, EXCHANGE)
    move = "UPDATE t SET id = id + 100 WHERE CURRENT OF c RETURNING *"
    return [result(one, text) for text in (move, move, "SAVEPOINT s", move, STREAM, move, "ROLLBACK TO s", move, "COMMIT")]


def results_are_those_of_postgresql():
    with SqlCluster(nodes=1, environment={"COTERIE_KNOB_SEED": "3"}) as demo, contextlib.ExitStack() as stack:
        wait_for("SQL is served at format version 12", lambda: not refusal(demo) and active_version(demo) >= 12)
        ours = [stack.enter_context(session(demo)) for _ in range(3)]
        theirs = [stack.enter_context(contextlib.closing(psycopg2.connect(user="postgres"))) for _ in range(3)]
        for connection in theirs:
            connection.autocommit = True
        expect(ours[0], TABLES)
        expect(theirs[0], TABLES)
        begins = ("BEGIN", f"BEGIN; {STREAM}", "SELECT 1")
        cases = [(current_rows, begin) for begin in begins[:2]]
        draw = random.Random(1)
        for _, statement, begin in itertools.product(range(ROUNDS), STATEMENTS, begins):
            cases.append((race, draw.choice(("{0}", "{1}; {0}; {1}")).format(draw.choice(CHANGES), STREAM), begin, statement))
        different = [(case, got, wanted) for play, *case in cases if (got := play(ours, *case)) != (wanted := play(theirs, *case))]
        claim(not different, f"all {len(cases)} cases give PostgreSQL's results", *different)
        prepared_children_are_not_missed(ours)
        a_deferred_check_allows_prepare(ours[0])


if __name__ == "__main__":
    run_beside_postgres()
    main(results_are_those_of_postgresql)
