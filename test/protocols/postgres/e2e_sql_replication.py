#!/usr/bin/env python3
"""Publications, slots and output plugins behave as PostgreSQL's, and its subscribers stay equal."""

import itertools
import json
import os
import random
import re

import psycopg2
import psycopg2.extras

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.replication_support import (
    PEER_OPTIONS,
    await_equal,
    await_version,
    connect,
    peer_log,
    peer_url,
    program,
    rows,
    state_of,
    url,
    value,
)
from protocols.postgres.sql_peer import Pair, run_beside_postgres

PUBLISHED = "SELECT pubname, schemaname, tablename, attnames, rowfilter FROM pg_publication_tables ORDER BY 1, 2, 3"


def publications_are_defined_alike(pair):
    await_version(pair.ours)
    pair.prepare("CREATE SCHEMA s", "CREATE TABLE a (id int PRIMARY KEY, v text, g int GENERATED ALWAYS AS (id) STORED)",
                 "CREATE TABLE s.b (id int)", "CREATE TABLE child () INHERITS (s.b)", "CREATE UNLOGGED TABLE u (id int)",
                 "CREATE VIEW w AS SELECT 1", "CREATE TABLE p (id int PRIMARY KEY) PARTITION BY RANGE (id)",
                 "CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (9)", "CREATE DOMAIN d AS int",
                 "CREATE FUNCTION inlined(int) RETURNS bool IMMUTABLE LANGUAGE sql AS 'SELECT true'")
    for text in ["CREATE PUBLICATION every FOR ALL TABLES", "CREATE PUBLICATION every", "CREATE PUBLICATION one FOR TABLE u",
                 "CREATE PUBLICATION one FOR TABLE w", "CREATE PUBLICATION one FOR TABLE nothing", "CREATE PUBLICATION one FOR TABLE a (g)",
                 "CREATE PUBLICATION one FOR TABLE a (id, id)", "CREATE PUBLICATION one FOR TABLE a WHERE (random() > 0)",
                 "CREATE PUBLICATION one FOR TABLE p WHERE (id > 0)", "CREATE PUBLICATION one WITH (publish = 'all')",
                 "CREATE PUBLICATION one FOR TABLE a WHERE (inlined(id))", "CREATE PUBLICATION one FOR TABLE a WHERE (id::d > 0)",
                 "CREATE PUBLICATION one WITH (colour = 1)", "CREATE PUBLICATION one FOR TABLES IN SCHEMA pg_catalog",
                 "CREATE PUBLICATION one FOR TABLE a (v, id) WHERE (id > 3), s.b, p WITH (publish = 'insert, update')",
                 "CREATE PUBLICATION root FOR TABLE p WITH (publish_via_partition_root)", "CREATE PUBLICATION of_s FOR TABLES IN SCHEMA s",
                 "ALTER PUBLICATION every ADD TABLE a", "ALTER PUBLICATION one ADD TABLE a", "ALTER PUBLICATION of_s DROP TABLE a",
                 "ALTER TABLE a SET UNLOGGED", "ALTER PUBLICATION one DROP TABLE child", "ALTER TABLE a RENAME id TO key",
                 "ALTER TABLE a DROP COLUMN v",
                 "ALTER PUBLICATION root RENAME TO one", "ALTER PUBLICATION root RENAME TO via", "COMMENT ON PUBLICATION via IS 'x'",
                 "ALTER PUBLICATION via SET (publish = 'delete')", "ALTER PUBLICATION via OWNER TO postgres", "dump",
                 "DROP TABLE s.b CASCADE", "DROP SCHEMA s", "ALTER PUBLICATION one SET TABLE a", "DROP PUBLICATION nothing",
                 "DROP PUBLICATION IF EXISTS nothing, every, one, via, of_s", "DROP TABLE a, p, u", "DROP VIEW w"]:
        if text == "dump":
            ours, theirs = (sorted(line for line in program("pg_dump", "-s", to).splitlines() if " PUBLICATION " in line)
                            for to in (url(pair.demo), peer_url()))
            claim(ours == theirs, "pg_dump writes the same publications", ours, theirs)
            continue
        pair.compare(text)
        pair.compare(PUBLISHED)
        pair.compare("SELECT pubname, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate, pubviaroot "
                     "FROM pg_publication ORDER BY 1")
    pair.claim_equal("publications")


def changes_are_decoded_alike(pair):
    await_version(pair.ours)
    pair.prepare("CREATE TYPE mood AS ENUM ('ok')", "CREATE TABLE k (id int PRIMARY KEY, t text, n numeric, b bool, m mood, a int[])",
                 "CREATE TABLE f (x int, y text)", "ALTER TABLE f REPLICA IDENTITY FULL",
                 "CREATE TABLE i (id int PRIMARY KEY, u int NOT NULL)",
                 "CREATE UNIQUE INDEX i_u ON i (u)", "ALTER TABLE i REPLICA IDENTITY USING INDEX i_u",
                 "CREATE PUBLICATION pub FOR TABLE f, i")
    for slot in ("'text', 'test_decoding'", "'bytes', 'pgoutput'", "'text', 'pgoutput'", "'Bad', 'pgoutput'"):
        pair.compare(f"SELECT slot_name FROM pg_create_logical_replication_slot({slot})")
    claim(state_of(pair.ours, "SELECT pg_create_logical_replication_slot('other', 'wal2json')") == "58P01", "an unknown plugin is refused")
    pair.prepare("INSERT INTO k VALUES (1, 'it''s', 1.50, true, 'ok', '{1}'), (2, NULL, NULL, NULL, NULL, NULL)",
                 "UPDATE k SET t = 'é' WHERE id = 2",
                 "DELETE FROM k WHERE id = 1", "INSERT INTO f VALUES (1, NULL)", "UPDATE f SET y = 'b'", "DELETE FROM f",
                 "INSERT INTO i VALUES (1, 1)", "UPDATE i SET u = 2", "DELETE FROM i", "TRUNCATE f, i",
                 "BEGIN; INSERT INTO f VALUES (7); ROLLBACK",
                 "INSERT INTO f VALUES (8); SELECT pg_logical_emit_message(true, 'p', 'in') IS NULL",
                 "BEGIN; SELECT pg_logical_emit_message(false, 'p', 'out'); ROLLBACK", "ALTER TABLE k ADD COLUMN z int DEFAULT 5",
                 "UPDATE k SET b = false")
    text = "SELECT data FROM pg_logical_slot_{}_changes('text', NULL, {}, 'include-xids', '0', 'skip-empty-xacts', '1')"
    for kind, count in (("peek", "NULL"), ("get", 1), ("peek", "NULL"), ("get", "NULL"), ("get", "NULL")):
        ours, theirs = (rows(one, text.format(kind, count)) for one in (pair.ours, pair.theirs))
        claim(ours == theirs, f"test_decoding writes the same for {kind}", ours, theirs)
    # Positions, times and OIDs differ, and PostgreSQL describes a table again after TRUNCATE.
    pair.compare("SELECT substr(data, 1, 1), substr(data, 6) "
                 "FROM pg_logical_slot_get_binary_changes('bytes', NULL, NULL, 'proto_version', '1', "
                 "'publication_names', 'pub') WHERE substr(data, 1, 1) IN ('I', 'U', 'D')")
    for failing in ("get_changes('bytes', NULL, NULL, 'proto_version', '1', 'publication_names', 'pub')", "get_changes('none', NULL, NULL)",
                    "get_binary_changes('bytes', NULL, NULL, 'proto_version', '9')", "peek_changes('text', NULL, NULL, 'colour', '1')"):
        pair.compare(f"SELECT * FROM pg_logical_slot_{failing}")
    pair.compare("SELECT slot_name, plugin, slot_type, database, temporary, active, wal_status FROM pg_replication_slots ORDER BY 1")
    pair.compare("SELECT pg_replication_slot_advance('text', '0/1')")
    for name in ("text", "bytes", "text"):
        pair.compare(f"SELECT pg_drop_replication_slot('{name}')")
    pair.prepare("DROP PUBLICATION pub", "DROP TABLE k, f, i", "DROP TYPE mood")
    pair.claim_equal("decoded changes")


SCHEMA = """CREATE TABLE parent (id int PRIMARY KEY, u int UNIQUE, t text);
    CREATE TABLE kid (id int PRIMARY KEY, parent int REFERENCES parent);
    CREATE TABLE bag (x int, j jsonb); CREATE TABLE even (id int PRIMARY KEY, n int, hidden text);
    CREATE TABLE whole (id int PRIMARY KEY, n int)"""


def drawn_statement(draw):
    n, m = draw.randrange(30), draw.randrange(30)
    return draw.choice([
        f"INSERT INTO parent VALUES ({n}, {n + 1000 * m}, repeat('x', {draw.choice([1, 1, 1, 1_200_000])})) ON CONFLICT DO NOTHING",
        f"UPDATE parent SET u = -u - 1 WHERE id IN ({n}, {m});"
        f"UPDATE parent p SET u = -q.u - 1 FROM parent q WHERE p.id IN ({n}, {m}) AND q.id = {n + m} - p.id",
        f"UPDATE parent SET id = {m} + 100 WHERE id = {n}", f"DELETE FROM parent WHERE id = {n}", f"INSERT INTO kid VALUES ({n}, {m})",
        f"INSERT INTO bag VALUES ({n % 3}, '[{m % 2}]')", f"UPDATE bag SET x = {m % 3} WHERE x = {n % 3}", f"DELETE FROM bag WHERE x = {n}",
        f"INSERT INTO even VALUES ({n}, {m}, 'secret') ON CONFLICT (id) DO UPDATE SET n = {m}", f"DELETE FROM even WHERE id = {n}",
        f"INSERT INTO whole VALUES ({n}, {m}) ON CONFLICT DO NOTHING", f"UPDATE whole SET id = {m} WHERE id = {n}",
        draw.choice(["TRUNCATE low", "TRUNCATE whole", "TRUNCATE bag; INSERT INTO bag VALUES (1)", *["SELECT 1"] * 5])])


def a_subscriber_stays_equal(pair):
    ours, theirs = connect(url(pair.demo)), connect(peer_url())
    await_version(ours)
    rows(theirs, SCHEMA)
    rows(ours, SCHEMA + """ PARTITION BY RANGE (id); CREATE TABLE high (n int, id int NOT NULL);
    ALTER TABLE whole ATTACH PARTITION high DEFAULT;
        CREATE TABLE low PARTITION OF whole FOR VALUES FROM (0) TO (15);
        CREATE PUBLICATION pub FOR TABLE parent, kid, bag, even (id, n) WHERE (n % 2 = 0), whole WITH (publish_via_partition_root)""")
    rows(ours, "CREATE VIEW shown AS SELECT id, n, NULL::text FROM even WHERE n % 2 = 0")
    rows(theirs, "CREATE VIEW shown AS TABLE even; ALTER TABLE bag REPLICA IDENTITY FULL")
    draw = random.Random(int(os.environ.get("SEED", "1")))

    def write(transactions):
        for _ in range(transactions):
            state = state_of(ours, "; ".join(drawn_statement(draw) for _ in range(draw.randint(1, 3))))
            claim(state in (None, "23505", "23503"), "a drawn transaction commits or breaks a constraint", state)

    write(100)
    rows(theirs, "CREATE SUBSCRIPTION sub CONNECTION %s PUBLICATION pub", url(pair.demo))
    write(500)
    tables = ["parent", "kid", "bag", "shown", "whole"]
    await_equal(ours, theirs, tables, "the subscriber has the drawn transactions")
    rewrite = "ALTER TABLE parent ALTER t TYPE varchar(5) USING left(t, 5)"
    for both in (f"{rewrite}; UPDATE parent SET t = 'y'", f"UPDATE parent SET t = 'y'; {rewrite}"):
        claim(state_of(ours, both) == "0A000", "a rewrite cannot hide other changes of its table", both)
    rows(theirs, rewrite)
    for statement in (f"{rewrite}; INSERT INTO bag VALUES (7)",
                      "INSERT INTO bag SELECT i, '1' FROM generate_series(9, 12008) i",
                      "ALTER TABLE whole ALTER n TYPE numeric", "DELETE FROM kid", "TRUNCATE bag",
                      "INSERT INTO parent SELECT i, -i * 1000 FROM generate_series(1000, 31000) i", "DELETE FROM parent WHERE id > 1000"):
        rows(ours, statement)
        await_equal(ours, theirs, tables, f"the subscriber follows {statement}")
    claim("ERROR" not in peer_log(), "the subscriber has had no error", peer_log())
    wait_for("the copies' slots are gone", lambda: rows(ours, "SELECT slot_name FROM pg_replication_slots") == [("sub",)])
    claim(rows(ours, "SELECT application_name, state FROM pg_stat_replication") == [("sub", "streaming")], "the subscriber is listed")
    position = value(ours, "SELECT pg_current_wal_lsn()")
    wait_for("the slot passes the last commit",
             lambda: rows(ours, f"SELECT 1 FROM pg_replication_slots WHERE confirmed_flush_lsn >= '{position}'"))
    rows(theirs, "DROP SUBSCRIPTION sub")
    claim(rows(ours, "SELECT * FROM pg_replication_slots") == [], "DROP SUBSCRIPTION drops its slot")


def only_published_changes_arrive(pair):
    """A subscriber of Coterie is compared with one of PostgreSQL."""
    await_version(pair.ours)
    schema = "CREATE TABLE a (id int PRIMARY KEY, u int UNIQUE, n int)"
    for name in ("origin", "of_theirs", "of_ours"):
        rows(connect(peer_url()), f"CREATE DATABASE {name}")
    publishers = [url(pair.demo), peer_url("origin")]
    subscribers = [connect(peer_url(name)) for name in ("of_ours", "of_theirs")]
    for publisher, subscriber in zip(publishers, subscribers, strict=True):
        session = connect(publisher)
        rows(session, f"{schema}; CREATE PUBLICATION archive FOR TABLE a WITH (publish = 'insert, update')")
        rows(session, "SELECT pg_create_logical_replication_slot('archive', 'pgoutput')")
        rows(subscriber, schema)
        rows(subscriber, "CREATE SUBSCRIPTION archive CONNECTION %s PUBLICATION archive WITH (create_slot = false, copy_data = false)",
             publisher)
        for statement in ("INSERT INTO a VALUES (1, 1, 1), (2, 2, 2), (3, 3, 3)", "DELETE FROM a WHERE id = 3",
                          "ALTER TABLE a ALTER n TYPE int USING n * 10", "UPDATE a SET u = 4 WHERE id = 2; UPDATE a SET u = 2 WHERE id = 1",
                          "UPDATE a SET u = 5 WHERE id = 2; UPDATE a SET u = 4 WHERE id = 1; REINDEX TABLE a",
                          "TRUNCATE a; INSERT INTO a VALUES (9, 9, 9)"):
            rows(session, statement)
        wait_for("the last row arrives", lambda one=subscriber: rows(one, "SELECT 1 FROM a WHERE id = 9"), evidence=peer_log)
        rows(subscriber, "DROP SUBSCRIPTION archive")
        rows(session, "SELECT pg_create_logical_replication_slot('gap', 'pgoutput')")
        for statement in ("ALTER PUBLICATION archive RENAME TO other", "INSERT INTO a VALUES (10)",
                          "ALTER PUBLICATION other RENAME TO archive"):
            rows(session, statement)
        state = state_of(session, "SELECT pg_logical_slot_peek_binary_changes('gap', NULL, NULL, 'proto_version', '1', "
                                  "'publication_names', 'archive')")
        claim(state == "42704", "a change is not skipped while its publication is missing", state)
        rows(session, "SELECT pg_drop_replication_slot('gap'); DROP PUBLICATION archive; DROP TABLE a")
    await_equal(*subscribers, ["a"], "both subscribers have the same rows")


def drawn_change(draw):
    n, m = draw.randrange(8), draw.randrange(8)
    text = f"repeat('x', {draw.choice([1] * 30 + [1_200_000])}) || {m}"
    table = draw.choice(["a", "p"])
    return draw.choice([
        f"INSERT INTO {table} VALUES ({n}, {m}, {text})", f"UPDATE {table} SET id = {m}, t = {text} WHERE id = {n}",
        f"INSERT INTO {table} VALUES ({n}, {m}) ON CONFLICT (id) DO UPDATE SET n = {m}, t = NULL", f"DELETE FROM {table} WHERE id = {n}",
        f"MERGE INTO a USING (SELECT {n} AS k) s ON id = k WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (k, {m})",
        f"INSERT INTO kid VALUES ({n}, {n}) ON CONFLICT DO NOTHING", f"SAVEPOINT s; DELETE FROM {table}; ROLLBACK TO s"])


def first_row_key(demo):
    """The change log is storage 0, which precedes all tables."""
    page = json.loads(does(demo, "kv", "scan", "postgres", "--from", "\x01t", "--limit", "1", "--output", "json"))
    return page["results"][0]["items"][0]["key"]


def partial_publications_get_each_change(pair):
    """The net effect of a transaction would mix the actions that a publication has with those that it leaves out."""
    await_version(pair.ours)
    publications = {"kept": "insert, update", "added": "insert", "changed": "update, delete"}
    pair.prepare("CREATE TABLE a (id int PRIMARY KEY, n int, t text)", "CREATE TABLE p (LIKE a INCLUDING ALL) PARTITION BY RANGE (id)",
                 "CREATE TABLE low PARTITION OF p FOR VALUES FROM (0) TO (4)", "CREATE TABLE high PARTITION OF p DEFAULT",
                 "CREATE TABLE kid (id int PRIMARY KEY, a int UNIQUE REFERENCES a ON DELETE CASCADE ON UPDATE CASCADE)",
                 "CREATE TABLE bulk (id int PRIMARY KEY, n int)",
                 *(f"CREATE PUBLICATION {name} FOR TABLE a WHERE (id <> 5), p, bulk "
                   f"WITH (publish = '{actions}', publish_via_partition_root)" for name, actions in publications.items()),
                 "CREATE PUBLICATION few FOR TABLE a WHERE (id < 3) WITH (publish = 'update, delete')",
                 "ALTER PUBLICATION changed ADD TABLE kid", "SELECT pg_create_logical_replication_slot('each', 'pgoutput')")

    def compare(what, order=list, more=()):
        for name in (*publications, *more):
            ours, theirs = (order(rows(one, "SELECT chr(get_byte(data, 0)), md5(substr(data, 6)) FROM pg_logical_slot_peek_binary_changes("
                                       "'each', NULL, NULL, 'proto_version', '1', 'publication_names', %s) "
                                       "WHERE substr(data, 1, 1) IN ('I', 'U', 'D')", name)) for one in (pair.ours, pair.theirs))
            claim(ours and ours == theirs, f"publication {name} has the same changes for {what}",
                  [(one, other) for one, other in itertools.zip_longest(ours, theirs) if one != other][:9])
        pair.prepare("SELECT pg_replication_slot_advance('each', pg_current_wal_lsn())")

    draw = random.Random(int(os.environ.get("SEED", "1")))
    for _ in range(300):
        text = "BEGIN; " + "; ".join(drawn_change(draw) for _ in range(draw.randint(1, 4)))
        states = [state_of(one, text) for one in (pair.ours, pair.theirs)]
        claim(states[0] == states[1], "both run a drawn transaction alike", text, states)
        pair.prepare("COMMIT")
    compare("drawn transactions", more=["added,changed", "added,few"])
    pair.prepare("INSERT INTO bulk SELECT g, g FROM generate_series(1, 30000) g", "UPDATE bulk SET id = -id WHERE id <= 3000",
                 "DELETE FROM bulk WHERE n % 3 = 0", "BEGIN; INSERT INTO bulk VALUES (0, 0); DELETE FROM bulk; COMMIT")
    compare("large statements", sorted)
    pair.prepare("INSERT INTO bulk VALUES (1, 1); UPDATE bulk SET id = 2; TRUNCATE bulk; INSERT INTO bulk VALUES (3, 3); DELETE FROM bulk",
                 "DROP TABLE high; CREATE TABLE high PARTITION OF p DEFAULT; INSERT INTO p VALUES (11, 1); DELETE FROM p WHERE id = 11")
    compare("new and truncated tables")
    wait_for("the change log is emptied", lambda: first_row_key(pair.demo)[2:6] != "\0\0\0\0")

    pair.prepare("SELECT pg_drop_replication_slot('each')", f"DROP PUBLICATION few, {', '.join(publications)}",
                 "DROP TABLE kid, a, p, bulk")


def a_full_publication_with_a_filter_joins_a_partial_one(pair):
    await_version(pair.ours)
    pair.prepare("CREATE TABLE mixed (id int PRIMARY KEY, n int)", "CREATE PUBLICATION whole FOR TABLE mixed WHERE (id < 3)",
                 "CREATE PUBLICATION inserts FOR TABLE mixed WITH (publish = 'insert')",
                 "SELECT pg_create_logical_replication_slot('mixed', 'pgoutput')",
                 "INSERT INTO mixed VALUES (1), (7), (8); UPDATE mixed SET n = 2; DELETE FROM mixed WHERE id <> 8")
    ours, theirs = (rows(one, "SELECT chr(get_byte(data, 0)), encode(substr(data, 6), 'hex') FROM pg_logical_slot_peek_binary_changes("
                              "'mixed', NULL, NULL, 'proto_version', '1', 'publication_names', 'whole,inserts') "
                              "WHERE substr(data, 1, 1) IN ('I', 'U', 'D')") for one in (pair.ours, pair.theirs))
    claim(ours and ours == theirs, "each action has the filters of its publications", ours, theirs)
    pair.prepare("SELECT pg_drop_replication_slot('mixed')", "DROP PUBLICATION whole, inserts", "DROP TABLE mixed")


def the_change_log_is_complete_or_the_commit_fails(pair):
    await_version(pair.ours)
    session, other = connect(url(pair.demo)), connect(url(pair.demo))
    rows(other, "CREATE TABLE a (id int PRIMARY KEY); CREATE PUBLICATION log FOR TABLE a")
    narrow, widen = (f"ALTER PUBLICATION log SET (publish = '{actions}')" for actions in ("insert", "insert, update, delete"))
    for ending in ("COMMIT", "CREATE TABLE z (); COMMIT"):
        rows(session, "BEGIN; INSERT INTO a VALUES (1)")
        rows(other, narrow)
        claim(state_of(session, ending) == "40001", f"a writer that has missed the change fails at {ending}")
        rows(other, widen)
    claim(state_of(session, f"INSERT INTO a VALUES (1); {narrow}") == "0A000", "so does one that makes the change itself")
    rows(session, "BEGIN; INSERT INTO a VALUES (1); PREPARE TRANSACTION 'held'")
    claim(state_of(other, narrow) is not None, "a prepared writer prevents the change")
    rows(session, "COMMIT PREPARED 'held'")
    rows(other, f"{narrow}; INSERT INTO a VALUES (2)")
    rows(other, "CREATE TABLE b (id int); INSERT INTO b VALUES (1); ALTER PUBLICATION log ADD TABLE b")
    rows(other, "CREATE TABLE late (id int PRIMARY KEY)")
    rows(session, "BEGIN; INSERT INTO late VALUES (1)")
    rows(other, "ALTER PUBLICATION log ADD TABLE late")
    claim(state_of(session, "COMMIT") == "40001", "a writer that has missed the publication cannot commit")
    state = state_of(other, "TRUNCATE b; INSERT INTO b VALUES (1); ALTER TABLE b ALTER id TYPE text")
    claim(state == "0A000", "logged rows keep their types", state)
    rows(other, "DROP PUBLICATION log; DROP TABLE a, b, late")


def slots_have_one_reader_and_an_exact_snapshot(pair):
    plain = connect(url(pair.demo))
    await_version(plain)
    rows(plain, "CREATE TABLE seen (id int PRIMARY KEY); INSERT INTO seen VALUES (1)")
    first, second = (connect(url(pair.demo), connection_factory=psycopg2.extras.LogicalReplicationConnection) for _ in range(2))
    [(_, _, snapshot, _)] = rows(first, "CREATE_REPLICATION_SLOT brief TEMPORARY LOGICAL test_decoding")
    rows(plain, "INSERT INTO seen VALUES (2)")
    dump = program("pg_dump", "--snapshot", snapshot, "--data-only", "--inserts", "-t", "seen", url(pair.demo))
    claim(re.findall(r"VALUES \((\d)\)", dump) == ["1"], "the slot's snapshot ends where its changes begin", dump)
    rows(first, "SELECT pg_advisory_unlock_all()")
    changes = rows(first, "SELECT data FROM pg_logical_slot_peek_changes('brief', NULL, NULL) WHERE data LIKE 'table%'")
    claim(changes == [("table public.seen: INSERT: id[integer]:2",)], "the slot has only the later row", changes)
    for command, state in (("START_REPLICATION SLOT brief LOGICAL 0/0", "55006"), ("DROP_REPLICATION_SLOT brief", "55006"),
                           ("CREATE_REPLICATION_SLOT brief LOGICAL pgoutput", "42710"), ("CREATE_REPLICATION_SLOT x PHYSICAL", "0A000"),
                           ("START_REPLICATION SLOT none LOGICAL 0/0", "42704"), ("START_REPLICATION SLOT \"x", "42601"),
                           ("CREATE_REPLICATION_SLOT x LOGICAL pgoutput (SNAPSHOT 'use')", "25001"), ("BASE_BACKUP", "0A000")):
        claim(state_of(second, command) == state, f"{command} fails with {state}", state_of(second, command))
    claim(state_of(first, "START_REPLICATION SLOT brief LOGICAL FFFFFFFF/0") == "22023", "a position in the future is refused")
    first.close()
    wait_for("a temporary slot ends with its session", lambda: rows(plain, "SELECT * FROM pg_replication_slots") == [])
    rows(plain, "CREATE ROLE reader LOGIN; SET ROLE reader")
    claim(state_of(plain, "SELECT pg_create_logical_replication_slot('x', 'pgoutput')") == "42501", "a slot needs REPLICATION")
    rows(plain, "RESET ROLE; ALTER ROLE reader REPLICATION")
    rows(plain, "SET ROLE reader; SELECT pg_create_logical_replication_slot('kept', 'test_decoding'); RESET ROLE")
    backup = pair.demo.directory / "backup"
    does(pair.demo, "backup", "create", backup, "--keyspace", "postgres")
    does(pair.demo, "backup", "restore", backup, "--keyspace", "postgres", "--as", "restored")
    restored = connect(url(pair.demo, "restored"))
    claim(rows(restored, "SELECT wal_status FROM pg_replication_slots") == [("lost",)], "a restored slot is lost")
    claim(state_of(restored, "SELECT * FROM pg_logical_slot_peek_changes('kept', NULL, NULL)") == "55000", "a lost slot cannot be read")
    rows(plain, "SELECT pg_drop_replication_slot('kept'); DROP TABLE seen")


if __name__ == "__main__":
    os.environ["PEER_OPTIONS"] = PEER_OPTIONS
    run_beside_postgres()
    # a_subscriber_stays_equal leaves tables whose names partial_publications_get_each_change also uses.
    main(publications_are_defined_alike, changes_are_decoded_alike, partial_publications_get_each_change, a_subscriber_stays_equal,
         a_full_publication_with_a_filter_joins_a_partial_one,
         only_published_changes_arrive, slots_have_one_reader_and_an_exact_snapshot, the_change_log_is_complete_or_the_commit_fails,
         cluster=Pair())
