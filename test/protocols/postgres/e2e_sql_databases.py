#!/usr/bin/env python3
"""Templates, renames and locales of databases; COPY WHERE, statistics objects and CHECKPOINT with their privileges."""

import io

import psycopg2

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session


def expect_in(demo, database, *steps, node="n1"):
    with session(demo, node, dbname=database) as one:
        expect(one, *steps)


def a_template_is_copied(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        wait_for("the cluster has templates", lambda: ask(admin, "CREATE DATABASE model IS_TEMPLATE true") == [])
        with session(demo, dbname="model") as model:
            expect(model, "CREATE TABLE item (id serial PRIMARY KEY, name text UNIQUE, body text); CREATE TEMP TABLE own AS SELECT 1",
                   "INSERT INTO item (name) SELECT i FROM generate_series(1, 3000) AS i",
                   "UPDATE item SET body = repeat('x', 1200000) WHERE id = 1",
                   "CREATE VIEW total AS SELECT count(*), max(length(body)) FROM item",
                   "SELECT pg_advisory_lock(1)", "BEGIN; DELETE FROM item WHERE id = 2")
            expect_in(demo, "postgres", 'CREATE DATABASE "clone" WITH TEMPLATE "model"', node="n2")
            expect_in(demo, "clone", ("TABLE total", [(3000, 1200000)]), ("SELECT pg_try_advisory_lock(1)", [(True,)]),
                      ("INSERT INTO item (name) VALUES ('7')", "23505"), "INSERT INTO item (name) VALUES ('new')",
                      "CREATE TABLE later (id int)", ("SELECT count(*) FROM later", [(0,)]), node="n3")
            expect(model, "COMMIT", ("TABLE total", [(2999, 1200000)]))
        expect(admin, ("CREATE DATABASE clone TEMPLATE model", "42P04"), ("DROP DATABASE model", "42809"),
               ("CREATE DATABASE other TEMPLATE model LOCALE_PROVIDER icu ICU_LOCALE 'de'", "22023"),
               "SET statement_timeout = 1", ("CREATE DATABASE other TEMPLATE model", "57014"))
    wait_for("the cancelled copy is dropped", lambda: "coterie-new" not in demo.coterie("keyspace", "list").out)
    claim("does not exist" in refusal(demo, dbname="other"), "it has left no database")
    expect_in(demo, "postgres", "ALTER DATABASE model IS_TEMPLATE false ALLOW_CONNECTIONS false")
    wait_for("it refuses connections", lambda: "not currently accepting" in refusal(demo, dbname="model"))
    expect_in(demo, "postgres", "DROP DATABASE model")


def a_renamed_database_keeps_its_rows_and_settings(demo):
    expect_in(demo, "postgres", "CREATE USER keeper", "CREATE DATABASE blue OWNER keeper", "ALTER DATABASE blue SET app.color = 'blue'")
    with session(demo, "n2", dbname="blue") as blue:
        expect(blue, "CREATE TABLE kept AS SELECT 1", ("ALTER DATABASE blue RENAME TO green", "0A000"))
        expect_in(demo, "postgres", ("ALTER DATABASE blue RENAME TO green", "55006"))
    expect_in(demo, "postgres", ("ALTER DATABASE blue RENAME TO postgres", "42P04"), ("ALTER DATABASE red RENAME TO green", "3D000"),
              "ALTER DATABASE blue RENAME TO green", "CREATE DATABASE blue",
              ("SELECT datname FROM pg_database WHERE datdba = 'keeper'::regrole", [("green",)]))
    expect_in(demo, "green", "CREATE TABLE added AS TABLE kept", ("TABLE added", [(1,)]), ("SHOW app.color", [("blue",)]), node="n2")
    expect_in(demo, "blue", ("TABLE kept", "42P01"), ("SHOW app.color", "42704"))


def a_locale_survives_copies_backups_and_dumps(demo):
    with session(demo) as admin:
        expect(admin, "CREATE DATABASE turkish TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'tr'",
               "CREATE DATABASE plain TEMPLATE template0 LOCALE 'C'", ("CREATE DATABASE other LC_COLLATE 'de_DE.UTF-8'", "0A000"))
        claim("".join(admin.notices).count("do not follow the locale") == 2, "each locale comes with a warning", admin.notices)
    expect_in(demo, "plain", (r"SELECT upper('né'), 'é' ~ '\w', 'É' ILIKE 'é'", [("Né", False, False)]))
    expect_in(demo, "turkish", "CREATE TABLE word (w text PRIMARY KEY); CREATE INDEX ON word (w)",
              "INSERT INTO word VALUES ('a'), ('B'), ('ç'), ('D')", "CREATE DATABASE copied TEMPLATE turkish")
    for command in (["create"], ["restore", "--as", "restored"]):
        done = demo.coterie("backup", *command, str(demo.path / "saved"), "--keyspace", "turkish")
        claim(done.code == 0, f"backup {command[0]} works", done)
    for name in ("turkish", "copied", "restored"):
        expect_in(demo, name, ("SELECT w FROM word WHERE w > 'b' ORDER BY w", [("B",), ("ç",), ("D",)]),
                  ('SELECT max(w), max(w COLLATE "C"), greatest(1, 2) FROM word', [("D", "ç", 2)]),
                  ("SELECT upper('i'), 'E' > ALL (TABLE word), 'a'::name < 'B'", [("İ", True, False)]))
    expect_in(demo, "copied", "CREATE EXTENSION citext", "CREATE TABLE loose (w citext UNIQUE); INSERT INTO loose TABLE word",
              ("SELECT w FROM loose WHERE w > 'b' AND w < 'e' ORDER BY w", [("ç",), ("D",)]), ("SELECT max(w) FROM loose", [("D",)]),
              ("SELECT w FROM loose WHERE w = 'Ç'", [("ç",)]), ("CREATE TABLE ranged (w citext) PARTITION BY RANGE (w)", "0A000"),
              ("SELECT citext_cmp('a', 'B')", "0A000"))
    dump = run("pg_dump", *demo.at("n1"), "--create", "restored")
    claim(dump.code == 0 and "ICU_LOCALE = 'tr'" in dump.out, "a dump has the locale", dump)


def copy_where(connection, condition):
    rows = io.StringIO("\\N\n" + "".join(f"{i}\n" for i in range(3000)))
    with connection.cursor() as cursor:
        try:
            cursor.copy_expert(f"COPY loaded (id) FROM STDIN WHERE {condition}", rows)
        except psycopg2.Error as error:
            return error.pgcode
        return cursor.rowcount


def copy_filters_rows_after_defaults(demo):
    with session(demo) as one:
        expect(one, "CREATE TABLE loaded (id int PRIMARY KEY, step int DEFAULT 10, twice int GENERATED ALWAYS AS (2 * id) STORED)")
        for condition, wanted in (("false", 0), ("id >= 2000 AND loaded.id % step = 0", 100), ("id", "42804"), ("twice > 0", "42P10"),
                                  ("id IN (SELECT 1)", "0A000"), ("count(*) > 0", "42803"), ("other > 0", "42703")):
            got = copy_where(one, condition)
            claim(got == wanted, f"WHERE {condition} gives {wanted}", got)
        expect(one, ("SELECT count(*), min(twice) FROM loaded", [(100, 4000)]))


def statistics_objects_correct_estimates(demo):
    with session(demo) as one:
        def estimates():
            return [ask(one, f"EXPLAIN (FORMAT JSON) SELECT a, b FROM pair {rest}")[0][0][0]["Plan"]["Plan Rows"]
                    for rest in ("WHERE a = 1 AND b = 1", "GROUP BY a, b")]
        expect(one, "CREATE TABLE pair AS SELECT i % 10 AS a, i % 10 AS b FROM generate_series(1, 1000) AS i", "ANALYZE pair")
        claim(estimates() == [10, 100], "columns count as independent", estimates())
        expect(one, "CREATE STATISTICS together ON a, b FROM pair", "ANALYZE pair")
        claim(estimates() == [100, 10], "the estimates are right", estimates())


def each_statement_checks_privileges(demo):
    expect_in(demo, "postgres", "CREATE USER maker CREATEDB", "CREATE DATABASE private", "GRANT CREATE ON SCHEMA public TO maker",
              "CREATE TABLE theirs (a int, b int); CREATE STATISTICS counted ON a, b FROM theirs")
    expect_in(demo, "private", "CREATE TABLE secret ()")
    denied = ("CREATE DATABASE mine TEMPLATE private", "ALTER DATABASE private RENAME TO mine", "ALTER DATABASE private IS_TEMPLATE true",
              "CREATE DATABASE template1 IS_TEMPLATE true", "CHECKPOINT", "CREATE STATISTICS mine ON a, b FROM theirs",
              "DROP STATISTICS counted", "ALTER STATISTICS counted SET STATISTICS 0")
    expect_in(demo, "postgres", "SET ROLE maker", *((text, "42501") for text in denied), "RESET ROLE",
              "GRANT pg_checkpoint TO maker; ALTER DATABASE private IS_TEMPLATE true", "SET ROLE maker", "CHECKPOINT", denied[0])
    expect_in(demo, "mine", "SET ROLE maker", ("TABLE secret", "42501"))


if __name__ == "__main__":
    main(a_template_is_copied, a_renamed_database_keeps_its_rows_and_settings, a_locale_survives_copies_backups_and_dumps,
         copy_filters_rows_after_defaults, statistics_objects_correct_estimates, each_statement_checks_privileges,
         cluster=SqlCluster(stable_leaders=True))
