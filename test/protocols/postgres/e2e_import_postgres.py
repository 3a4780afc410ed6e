#!/usr/bin/env python3
"""A busy database moves from PostgreSQL and back, while the importer and a node are killed."""

import os
import subprocess
import tempfile
import time
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, Running, claim, does, main, wait_for
from protocols.postgres.replication_support import (
    PEER_OPTIONS,
    PROGRAMS,
    await_equal,
    await_version,
    connect,
    contents,
    peer_url,
    program,
    rows,
    url,
    value,
)
from protocols.postgres.sql_peer import run_beside_postgres

SCALE = os.environ.get("SCALE", "1")
BENCH_TABLES = ["pgbench_accounts", "pgbench_branches", "pgbench_tellers", "pgbench_history"]
SHOP = r"""
CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('ok', 'sad'); CREATE DOMAIN year AS int CHECK (VALUE > 1900); CREATE SCHEMA "Odd one";
CREATE TABLE person (name citext PRIMARY KEY, seat int UNIQUE, mood mood, born year, notes text,
    loud text GENERATED ALWAYS AS (upper(name)) STORED);
CREATE TABLE "Odd one"."a b" (id int GENERATED ALWAYS AS IDENTITY, at date, who citext REFERENCES person ON UPDATE CASCADE, tags text[],
    PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE early PARTITION OF "Odd one"."a b" FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
    CREATE TABLE late PARTITION OF "Odd one"."a b" DEFAULT;
CREATE TABLE log (j json, f float8, b bytea, i interval, t timestamptz); ALTER TABLE log REPLICA IDENTITY FULL;
    CREATE UNLOGGED TABLE cache (k int);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO public.log (j) VALUES (to_json(NEW.name)); RETURN NEW;
    END $$;
CREATE TRIGGER noted AFTER INSERT ON person FOR EACH ROW EXECUTE FUNCTION note(); CREATE MATERIALIZED VIEW moods AS SELECT mood FROM person;
INSERT INTO person VALUES ('Ann', 1, 'ok', 1990, (SELECT string_agg(md5(i::text), '') FROM generate_series(1, 999) i)), ('Bo', 2, NULL,
    NULL, E'\t\\\n''')
"""
SHOP_CHANGES = [
    "UPDATE person SET mood = 'sad'", "INSERT INTO person (name) VALUES ('Cy')", "INSERT INTO cache VALUES (1)",
    """INSERT INTO "Odd one"."a b" (at, who, tags) VALUES ('2019-05-05', 'ann', '{"a,b",NULL}'), ('2021-05-05', 'Bo', '{}')""",
    "UPDATE person SET seat = NULL; UPDATE person SET seat = 2 WHERE name = 'Ann';"
    "UPDATE person SET seat = 1, name = 'Bob' WHERE name = 'Bo'",
    """UPDATE "Odd one"."a b" SET at = '2022-01-01' WHERE id = 1""", "TRUNCATE log",
    r"INSERT INTO log SELECT '{ }', 0.1, '\x00ff', '1 mon -2 s', 'epoch' FROM generate_series(1, 3)", "wait",
    "UPDATE log SET f = 'NaN' WHERE ctid = (SELECT min(ctid) FROM log)", "DELETE FROM log WHERE ctid = (SELECT min(ctid) FROM log)"]
SHOP_TABLES = ["person", '"Odd one"."a b"', "log"]


def new_source(name, schema=""):
    rows(connect(peer_url()), f"CREATE DATABASE {name}")
    source = connect(peer_url(name))
    if schema:
        rows(source, schema)
    return source


def import_words(demo, name, *more):
    return ["import", "postgres", peer_url(name), "--to", url(demo), "--pg-dump", f"{PROGRAMS}/pg_dump", *more]


def start_following(demo, name):
    out = tempfile.TemporaryFile("w+")
    process = subprocess.Popen([BINARY, *import_words(demo, name, "--follow")], stdout=out, stderr=out)
    return Running(process, out)


def claim_clean(source, target):
    claim(rows(source, "SELECT slot_name FROM pg_replication_slots UNION ALL SELECT pubname FROM pg_publication") == [],
          "the source is as it was")
    claim(target is None or value(target, "SELECT to_regnamespace('coterie_import')") is None, "the import's state is gone")


def obstacles_are_listed_and_nothing_changes(demo):
    await_version(connect(url(demo)))
    source = new_source("odd", "CREATE TABLE fine (id int PRIMARY KEY); CREATE TABLE keyless (x int);"
                               "CREATE TABLE shape (id int PRIMARY KEY, p polygon);"
                               "CREATE RULE nothing AS ON DELETE TO fine DO INSTEAD NOTHING; SELECT lo_create(1)")
    done = demo.coterie(*import_words(demo, "odd", "--follow"))
    for expected in ("ALTER TABLE public.keyless REPLICA IDENTITY FULL", "TABLE public.shape", "RULE public.fine nothing",
                     "1 large objects"):
        claim(done.code == 4 and expected in done.err, f"it lists {expected}", done)
    claim(rows(connect(url(demo)), "SELECT 1 FROM pg_database WHERE datname = 'odd'") == [], "no database is left")
    claim_clean(source, None)


def types_and_objects_move(demo):
    await_version(connect(url(demo)))
    source = new_source("shop", SHOP)
    does(demo, *import_words(demo, "shop", "--database", "once"))
    claim(contents(connect(url(demo, "once")), SHOP_TABLES) == contents(source, SHOP_TABLES), "a single copy is equal")
    following = start_following(demo, "shop")
    try:
        following.waits_for("caught up", "the import follows")
        target = connect(url(demo, "shop"))
        for statement in [*SHOP_CHANGES, "wait"]:
            if statement == "wait":
                await_equal(source, target, SHOP_TABLES, "the changes arrive")
            else:
                rows(source, statement)
        rows(source, "ALTER TABLE person ADD COLUMN age int; UPDATE person SET age = 3; REFRESH MATERIALIZED VIEW moods")
        claim(following.process.wait(120) == 4 and "table public.person" in following.output(), "a schema change stops it",
              following.output())
    finally:
        following.process.kill()
    rows(target, "ALTER TABLE person ADD COLUMN age int")
    done = demo.coterie(*import_words(demo, "shop", "--cutover"))
    claim(done.code == 4 and "TABLE public.person" in done.err, "a cutover names the changed objects", done)
    rows(target, "UPDATE early SET tags = NULL; UPDATE late SET tags = '{wrong}'")
    done = demo.coterie(*import_words(demo, "shop", "--cutover", "--ignore-schema-changes"))
    claim(done.code == 4 and "public.late: both have 2 rows" in done.err, "a cutover finds a wrong value", done)
    rows(source, "UPDATE late SET tags = '{right}'")
    does(demo, *import_words(demo, "shop", "--cutover", "--ignore-schema-changes"))
    tables = [*SHOP_TABLES, "cache", "moods"]
    claim(contents(target, tables) == contents(source, tables), "everything is equal")
    claim(rows(target, """INSERT INTO "Odd one"."a b" (at) VALUES (now()) RETURNING id""") == [(3,)], "the sequence goes on")
    claim_clean(source, target)


def a_source_may_change_while_it_is_followed(demo):
    await_version(connect(url(demo)))
    source = new_source("moving", """CREATE TABLE a (id int PRIMARY KEY, old int); ALTER DATABASE moving SET TimeZone = 'Asia/Tokyo';
        CREATE TABLE g (t int, e text, l text GENERATED ALWAYS AS (lower(e)) STORED, PRIMARY KEY (t, l));
        CREATE TABLE bag AS SELECT i % 3000 AS n FROM generate_series(1, 5000) i; ALTER TABLE bag REPLICA IDENTITY FULL;
        CREATE VIEW via AS SELECT 1 AS n; CREATE MATERIALIZED VIEW older AS TABLE via; CREATE MATERIALIZED VIEW newer AS SELECT 2 AS n;
        CREATE OR REPLACE VIEW via AS TABLE newer; REFRESH MATERIALIZED VIEW older""")
    done = demo.coterie(*import_words(demo, "moving", "--check"))
    claim(done.code == 4 and "ALTER TABLE public.g REPLICA IDENTITY FULL" in done.err, "a generated key is no key", done)
    rows(source, "ALTER TABLE g REPLICA IDENTITY FULL")
    following = start_following(demo, "moving")
    try:
        following.waits_for("caught up", "the import follows")
        claim(rows(connect(url(demo)), "SELECT 1 FROM pg_db_role_setting WHERE 'TimeZone=Asia/Tokyo' = ANY (setconfig)") == [(1,)],
              "the database's settings are copied")
        claim(demo.coterie(*import_words(demo, "moving")).code == 4, "a run without --follow is refused")
        for statement in ("INSERT INTO g VALUES (1, 'A'), (1, 'B')", "UPDATE bag SET n = n + 1", "INSERT INTO a VALUES (1, 1)",
                          "ALTER TABLE a RENAME old TO new; INSERT INTO a VALUES (2, 2)", "CREATE TABLE late AS SELECT 1 AS n"):
            rows(source, statement)
        claim(following.process.wait(120) == 4 and "table public.a" in following.output(), "only the new name stops it", following.output())
    finally:
        following.process.kill()
    target = connect(url(demo, "moving"))
    rows(target, "ALTER TABLE a RENAME old TO new; CREATE TABLE late (n int)")
    does(demo, *import_words(demo, "moving", "--cutover", "--ignore-schema-changes"))
    tables = ["a", "g", "bag", "late", "older"]
    claim(contents(target, tables) == contents(source, tables), "everything is equal")


def a_table_that_is_truncated_during_a_copy_is_not_taken_for_empty(demo):
    await_version(connect(url(demo)))
    source = new_source("emptied", "CREATE TABLE a AS SELECT generate_series(1, 100000) AS n; CREATE TABLE z AS SELECT 1 AS n")
    with subprocess.Popen([BINARY, *import_words(demo, "emptied")], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as copying:
        copies = "SELECT 1 FROM pg_stat_activity WHERE query LIKE 'COPY%'"
        while not rows(source, copies) and copying.poll() is None:
            time.sleep(0.005)
        rows(source, "TRUNCATE z; INSERT INTO z VALUES (1)")
    claim(copying.returncode == 0 and rows(connect(url(demo, "emptied")), "TABLE z") == [(1,)], "the table has its row")


def a_follower_that_reconnects_during_the_cutover_ends_well(demo):
    await_version(connect(url(demo)))
    source = new_source("ending", "CREATE TABLE t (id int PRIMARY KEY)")
    following = start_following(demo, "ending")
    try:
        following.waits_for("caught up", "the import follows")
        cutover, target = connect(url(demo, "ending")), connect(url(demo, "ending"))
        rows(cutover, "BEGIN; DROP SCHEMA coterie_import CASCADE")
        rows(source, "SELECT pg_terminate_backend(active_pid) FROM pg_replication_slots")
        wait_for("the follower waits for its state", lambda: rows(target, "SELECT 1 FROM pg_locks WHERE NOT granted"))
        rows(cutover, "COMMIT")
        claim(following.process.wait(120) == 0, "the follower ends without an error", following.output())
    finally:
        following.process.kill()
    rows(source, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")


def start_pgbench(to):
    return subprocess.Popen([f"{PROGRAMS}/pgbench", "-n", "-c", "2", "-R", "150", "-T", "900", to], stdout=subprocess.DEVNULL,
                            stderr=subprocess.DEVNULL)


def kill_and_restart(demo, name, meanwhile):
    does(demo, "fault", "kill", name)
    meanwhile()
    does(demo, "fault", "restart", name)
    wait_for("the node is back", demo.settled)


def move_in(demo, source):
    """Returns for how long the writes were paused."""
    load, following = start_pgbench(peer_url("bank")), start_following(demo, "bank")
    try:
        for stage in ("copied public.", "caught up"):
            following.waits_for(stage, f"the import says {stage}")
            following.process.kill()
            following = start_following(demo, "bank")
        following.waits_for("caught up", "the import resumes")
        kill_and_restart(demo, "n1", lambda: following.waits_for("retrying", "the import notices the failure"))
        wait_for("the import follows again",
                 lambda: "following:" in following.output().rpartition("caught up")[2].rpartition("retrying")[2])
        paused = time.monotonic()
        load.terminate()
        wait_for("pgbench has gone", lambda: rows(source, "SELECT 1 FROM pg_stat_activity WHERE application_name = 'pgbench'") == [])
        does(demo, *import_words(demo, "bank", "--cutover"))
        paused = time.monotonic() - paused
        claim(following.process.wait(120) == 0, "the follower ends when it is taken over", following.output())
        return paused
    finally:
        load.kill()
        following.process.kill()


def move_back(demo, name, tables):
    """The source is as it was at the cutover, so nothing is copied."""
    source = connect(peer_url(name))
    rows(connect(url(demo, name)), "CREATE PUBLICATION back FOR ALL TABLES")
    rows(source, "CREATE SUBSCRIPTION back CONNECTION %s PUBLICATION back WITH (copy_data = false)", url(demo, name))
    yield
    await_equal(connect(url(demo, name)), source, tables, "PostgreSQL has all later writes")
    rows(source, "DROP SUBSCRIPTION back")


def pgbench_moves_in_and_back(demo):
    await_version(connect(url(demo)))
    source = new_source("bank")
    program("pgbench", "-i", "-q", "--foreign-keys", "-s", SCALE, peer_url("bank"))
    rows(source, "ALTER TABLE pgbench_history REPLICA IDENTITY FULL")
    print(f"writes were paused for {move_in(demo, source):.1f} s at scale {SCALE}")
    target = connect(url(demo, "bank"))
    claim(contents(target, BENCH_TABLES) == contents(source, BENCH_TABLES), "every table is equal")
    claim_clean(source, target)
    for _ in move_back(demo, "bank", BENCH_TABLES):
        program("pgbench", "-n", "-c", "2", "-t", "200", url(demo, "bank"))
        kill_and_restart(demo, "n1", lambda: program("pgbench", "-n", "-t", "200", "--max-tries", "9", url(demo, "bank")))


def sample_database_moves_in_and_back(demo):
    """SAMPLE names SQL files, with colons between them, such as Pagila's schema and data."""
    source = new_source("sample")
    for path in os.environ["SAMPLE"].split(":"):
        program("psql", "-q", "-v", "ON_ERROR_STOP=1", "-f", Path(path), peer_url("sample"))
    tables = [row[0] for row in rows(source, "SELECT oid::regclass::text FROM pg_class "
                                             "WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace")]
    for table in tables:
        rows(source, f"ALTER TABLE {table} REPLICA IDENTITY FULL")
    rewrite = [f"UPDATE {table} SET {column} = {column} WHERE random() < 0.05" for table in tables
               for (column,) in rows(source,
                                     f"SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = '{table}'::regclass AND attnum = 2")]
    following = start_following(demo, "sample")
    try:
        following.waits_for("caught up", "the import follows")
        kill_and_restart(demo, "n1", lambda: rows(source, ";".join(rewrite)))
    finally:
        following.process.kill()
    does(demo, *import_words(demo, "sample", "--cutover"))
    claim(contents(connect(url(demo, "sample")), tables) == contents(source, tables), "every table is equal")
    for _ in move_back(demo, "sample", tables):
        rows(connect(url(demo, "sample")), ";".join(rewrite))


if __name__ == "__main__":
    os.environ["PEER_OPTIONS"] = PEER_OPTIONS
    run_beside_postgres()
    main(obstacles_are_listed_and_nothing_changes, types_and_objects_move, a_source_may_change_while_it_is_followed,
         a_table_that_is_truncated_during_a_copy_is_not_taken_for_empty, a_follower_that_reconnects_during_the_cutover_ends_well,
         pgbench_moves_in_and_back,
         *([sample_database_moves_in_and_back] if "SAMPLE" in os.environ else []), cluster=DemoCluster(nodes=3))
