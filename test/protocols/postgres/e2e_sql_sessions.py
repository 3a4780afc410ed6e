#!/usr/bin/env python3
"""What takes several SQL sessions or users: table locks, roles and privileges, databases, and passwords."""

import contextlib
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask

# Which modes conflict, as in PostgreSQL's manual, table 13.2.
CONFLICTS = {
    "ACCESS SHARE":           "       x",
    "ROW SHARE":              "      xx",
    "ROW EXCLUSIVE":          "    xxxx",
    "SHARE UPDATE EXCLUSIVE": "   xxxxx",
    "SHARE":                  "  xx xxx",
    "SHARE ROW EXCLUSIVE":    "  xxxxxx",
    "EXCLUSIVE":              " xxxxxxx",
    "ACCESS EXCLUSIVE":       "xxxxxxxx",
}
PASSWORD = "pass\u00adword\u00a0\u2168"  # SASLprep makes "password IX" of it


def session(demo, node="n1", user="postgres", dbname="postgres", **more):
    connection = psycopg2.connect(host=demo.nodes[node]["address"], user=user, dbname=dbname, **more)
    connection.autocommit = True
    return contextlib.closing(connection)


def expect(connection, *steps):
    """Each step is a statement that must succeed, or a statement with its rows or its SQLSTATE."""
    for step in steps:
        text, wanted = (step, None) if isinstance(step, str) else step
        got = ask(connection, text)
        claim(isinstance(got, list) if wanted is None else got == wanted, f"{text} gives {wanted or 'no error'}", got)


def refusal(demo, **login):
    try:
        with session(demo, **login):
            return ""
    except psycopg2.OperationalError as error:
        return str(error)


def rows_without_columns(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    shown = demo.psql("n1", "SELECT FROM generate_series(1, 3)", "PREPARE p AS SELECT", "EXECUTE p")
    claim("(3 rows)" in shown and "(1 row)" in shown, "psql counts rows that have no columns", shown)


def public_stays_dropped(demo):
    with session(demo) as one, session(demo, "n2") as other:
        expect(one, "DROP SCHEMA public CASCADE")
        expect(other, ("CREATE TABLE homeless ()", "3F000"), "CREATE SCHEMA public", "GRANT ALL ON SCHEMA public TO PUBLIC")
        expect(one, "CREATE TABLE homeless ()", "REVOKE CREATE ON SCHEMA public FROM PUBLIC")


def lock_modes_conflict(demo):
    with session(demo) as one, session(demo, "n2") as other:
        expect(one, "CREATE TABLE locked (id int PRIMARY KEY)", ("LOCK TABLE locked", "25P01"))
        for held, row in CONFLICTS.items():
            expect(one, f"BEGIN; LOCK locked IN {held} MODE")
            for wanted, mark in zip(CONFLICTS, row, strict=True):
                lock = f"BEGIN; LOCK locked IN {wanted} MODE NOWAIT"
                expect(other, (lock, "55P03") if mark == "x" else lock, "ROLLBACK")
            expect(one, "COMMIT")


def locks_block_statements(demo):
    with session(demo) as one, session(demo, "n2") as other, ThreadPoolExecutor() as pool:
        expect(one, "CREATE TABLE owner (id int PRIMARY KEY); CREATE TABLE item (id int REFERENCES owner ON DELETE CASCADE)",
               "CREATE VIEW items AS TABLE item", "INSERT INTO owner VALUES (1); INSERT INTO item VALUES (1)")
        expect(other, "SET lock_timeout = '300ms'")
        expect(one, "BEGIN; LOCK item IN ACCESS SHARE MODE")
        expect(other, "INSERT INTO item VALUES (NULL)", ("TRUNCATE item", "55P03"), ("DROP TABLE item CASCADE", "55P03"))
        expect(one, "LOCK item IN EXCLUSIVE MODE")
        expect(other, ("INSERT INTO item VALUES (1)", "55P03"), ("DELETE FROM owner", "55P03"), ("SELECT * FROM item FOR SHARE", "55P03"),
               "RESET lock_timeout", ("SELECT count(*) FROM item", [(2,)]), "SET lock_timeout = '300ms'")
        expect(one, "COMMIT", "BEGIN; LOCK item", "ALTER TABLE item ADD n int CHECK (n > 0)", "INSERT INTO item VALUES (1, 1)")
        expect(other, ("SELECT * FROM items", "55P03"), "RESET lock_timeout")
        waiting = pool.submit(ask, other, "SELECT count(*) FROM item")
        expect(one, "SELECT pg_sleep(0.2)", "COMMIT")
        claim(waiting.result() == [(3,)], "a statement that waited sees the holder's rows", waiting.result())
        expect(other, "BEGIN", "INSERT INTO item VALUES (1)")
        expect(one, ("BEGIN; LOCK item IN SHARE MODE NOWAIT", "55P03"), "ROLLBACK")
        expect(other, "ROLLBACK")


def locks_serialize_writers(demo):
    def count_on(node):
        with session(demo, node) as one:
            for _ in range(10):
                expect(one, "BEGIN", "LOCK counted IN EXCLUSIVE MODE", "INSERT INTO counted SELECT count(*) FROM counted", "COMMIT")

    with session(demo) as one, ThreadPoolExecutor() as pool:
        expect(one, "CREATE TABLE counted (n int)")
        list(pool.map(count_on, demo.nodes))
        expect(one, ("SELECT count(DISTINCT n) FROM counted", [(10 * len(demo.nodes),)]))


def roles_have_single_privileges(demo):
    with session(demo) as admin, session(demo) as clerk:
        expect(admin, "CREATE TABLE note (id serial PRIMARY KEY, n int); CREATE ROLE clerk; GRANT USAGE ON note_id_seq TO clerk")
        expect(clerk, ("SET ROLE nosuch", "22023"), "SET ROLE 'clerk'", "RESET ALL",
               ("SELECT current_user, session_user", [("clerk", "postgres")]),
               ("CREATE TABLE own ()", "42501"), ("CREATE ROLE more", "42501"))
        needs = {"INSERT INTO note (n) VALUES (1)": {"INSERT"}, "INSERT INTO note (n) VALUES (1) RETURNING id": {"INSERT", "SELECT"},
                 "INSERT INTO note VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 2": {"INSERT", "SELECT", "UPDATE"},
                 "WITH new AS (INSERT INTO note (n) VALUES (1)) SELECT 1": {"INSERT"}, "TABLE note": {"SELECT"},
                 "UPDATE note SET n = 1": {"UPDATE"}, "UPDATE note SET n = n + 1": {"UPDATE", "SELECT"},
                 "UPDATE note SET n = 1 RETURNING note": {"UPDATE", "SELECT"}, "SELECT 1 FROM note FOR UPDATE": {"UPDATE", "SELECT"},
                 "DELETE FROM note WHERE EXISTS (SELECT WHERE n = 1)": {"DELETE", "SELECT"},
                 "DELETE FROM note RETURNING *": {"DELETE", "SELECT"}, "DELETE FROM note": {"DELETE"}, "TRUNCATE note": {"TRUNCATE"}}
        everything = {"SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE"}
        for name in sorted(everything):
            for change, held in ((f"REVOKE ALL ON note FROM clerk; GRANT {name} ON note TO clerk", {name}),
                                 (f"GRANT ALL ON note TO clerk; REVOKE {name} ON note FROM clerk", everything - {name})):
                expect(admin, change)
                expect(clerk, *(text if needed <= held else (text, "42501") for text, needed in needs.items()))
        expect(admin, "REVOKE ALL ON note FROM clerk; GRANT INSERT, DELETE ON note TO clerk; GRANT SELECT ON note TO PUBLIC",
               ("SELECT relacl::text FROM pg_class WHERE relname = 'note'",
                [("{postgres=arwdDxt/postgres,clerk=ad/postgres,=r/postgres}",)]))
        expect(clerk, "TABLE note")
        expect(admin, "REVOKE SELECT ON note FROM PUBLIC", "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
        expect(clerk, "CREATE TEMP VIEW own AS TABLE note", ("TABLE own", "42501"))
        expect(clerk, ("TABLE note", "42501"), "BEGIN; SET LOCAL ROLE NONE; TABLE note; COMMIT", ("TABLE note", "42501"),
               "SET SESSION AUTHORIZATION clerk", ("TABLE note", "42501"),
               "RESET SESSION AUTHORIZATION; TABLE note; SET ROLE clerk", "DISCARD ALL", "TABLE note",
               "SET ROLE clerk; RESET ROLE; TABLE note")


def databases_are_created_and_dropped(demo):
    with session(demo) as one:
        expect(one, "CREATE DATABASE shop TEMPLATE template0 ENCODING 'UTF8'", ("CREATE DATABASE shop", "42P04"),
               ('CREATE DATABASE "No Name"', "42602"), ("CREATE DATABASE copy TEMPLATE nosuch", "3D000"),
               ("CREATE DATABASE other OWNER nosuch", "42704"), ("BEGIN; CREATE DATABASE other", "25001"), "ROLLBACK",
               ("DROP DATABASE postgres", "55006"), ("DROP DATABASE main", "3D000"), "DROP DATABASE IF EXISTS other")
        with session(demo, "n2", dbname="shop") as there:
            expect(there, "CREATE TABLE stock ()")
        with session(demo, dbname="shop") as here:
            expect(one, ("DROP DATABASE shop", "55006"), "DROP DATABASE shop WITH (FORCE)")
            expect(here, ("TABLE stock", "closed"))
        expect(one, "CREATE DATABASE shop")
        with session(demo, dbname="shop") as here:
            expect(here, ("TABLE stock", "42P01"))
        expect(one, "DROP DATABASE shop")


def users_are_limited_to_their_roles(demo):
    """It enables authentication, so it comes last."""
    with session(demo) as one:
        expect(one, "CREATE TABLE open (); CREATE TABLE shared (); CREATE ROLE staff; CREATE ROLE board; GRANT SELECT ON shared TO staff",
               f"CREATE USER root PASSWORD 'root'; CREATE USER ann PASSWORD '{PASSWORD}'", "GRANT SELECT ON open TO PUBLIC",
               "GRANT staff TO ann", "CREATE DATABASE anns OWNER ann")
    added = demo.coterie("user", "add", "bob", "--new-password-file", "-", stdin=PASSWORD)
    claim(added.code == 0 and demo.coterie("auth", "enable").code == 0, "authentication is enabled", added)
    wait_for("a password is needed", lambda: refusal(demo, user="ann", password="wrong"))
    with session(demo, user="ann", password=PASSWORD) as ann, session(demo, user="root", password="root") as root:
        expect(ann, ("SET ROLE board", "42501"), ("SET ROLE root", "42501"), ("SELECT set_config('role', 'postgres', false)", "42501"),
               ("CREATE DATABASE more", "42501"), ("DROP DATABASE postgres", "42501"), "SET ROLE staff", "TABLE shared")
        expect(root, "REVOKE staff FROM ann")
        expect(ann, ("TABLE shared", "42501"))
    claim("permission denied" in refusal(demo, user="ann", password=PASSWORD, options="-c role=root"), "a start-up option is checked too")
    with session(demo, user="ann", password="password IX", dbname="anns") as ann:
        expect(ann, "CREATE TABLE own ()")
    with session(demo, user="bob", password=PASSWORD) as bob:
        expect(bob, "TABLE open", ("TABLE shared", "42501"))
    pong = run("redis-cli", "-h", demo.nodes["n1"]["address"], "AUTH", "bob", PASSWORD)
    claim(pong.out.strip() == "OK", "a client that does not normalize the password logs in too", pong)


if __name__ == "__main__":
    main(rows_without_columns, public_stays_dropped, lock_modes_conflict, locks_block_statements,
         locks_serialize_writers, roles_have_single_privileges, databases_are_created_and_dropped, users_are_limited_to_their_roles,
         cluster=SqlCluster(stable_leaders=True))
