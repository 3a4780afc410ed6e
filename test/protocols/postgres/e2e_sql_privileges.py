#!/usr/bin/env python3
"""Each kind of SQL statement needs exactly its privileges, and a statement about privileges takes effect, warns or is refused."""

import io

import psycopg2

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

OBJECTS = """CREATE TABLE t (id serial PRIMARY KEY, n int); CREATE INDEX i ON t (n); CREATE TABLE other (n int); CREATE SEQUENCE s;
    CREATE VIEW v AS TABLE t; CREATE MATERIALIZED VIEW m AS TABLE other; CREATE TYPE e AS ENUM ('a'); CREATE SCHEMA x;
    CREATE FUNCTION reads() RETURNS bigint LANGUAGE sql AS 'SELECT count(*) FROM t'; CREATE EXTENSION pgcrypto;
    CREATE FUNCTION writes() RETURNS void LANGUAGE sql AS 'DELETE FROM t'; CREATE USER u; CREATE ROLE r"""
DATABASE = "ALL ON DATABASE postgres"
KEYSPACE = "read,write"  # of `coterie user grant`
SELECT, INSERT, UPDATE, DELETE, TRUNCATE = (f"{name} ON t" for name in ("SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE"))
USE_S, READ_S, SET_S = (f"{name} ON SEQUENCE s" for name in ("USAGE", "SELECT", "UPDATE"))
GRANTS = [SELECT, INSERT, UPDATE, DELETE, TRUNCATE, "REFERENCES ON t", "TRIGGER ON t", USE_S, READ_S, SET_S, "SELECT ON v", "SELECT ON m",
          "CONNECT ON DATABASE postgres", "TEMPORARY ON DATABASE postgres", "USAGE ON SCHEMA x", "EXECUTE ON FUNCTION reads",
          "USAGE ON TYPE e", "USAGE ON SEQUENCE t_id_seq", DATABASE, KEYSPACE]

# The single grants that allow each statement, beside the grant on the keyspace.
NEEDS = {
    **dict.fromkeys(["TABLE t", "SELECT (SELECT 1 FROM t LIMIT 1)", "EXPLAIN TABLE t", "EXPLAIN ANALYZE TABLE t", "COPY t TO STDOUT",
                     "COPY (TABLE t) TO STDOUT", "DECLARE c CURSOR FOR TABLE t", "DECLARE c CURSOR WITH HOLD FOR TABLE t", "SELECT reads()",
                     "PREPARE p AS TABLE t; EXECUTE p", "CREATE TEMP TABLE own AS TABLE t", "CREATE TEMP VIEW own AS TABLE t; TABLE own",
                     "LOCK t IN ACCESS SHARE MODE", "SELECT ctid FROM t", "SELECT FROM t TABLESAMPLE SYSTEM (1)"], {SELECT}),
    **dict.fromkeys(["INSERT INTO t VALUES (1)", "COPY t FROM STDIN", "WITH w AS (INSERT INTO t VALUES (1)) SELECT"], {INSERT}),
    **dict.fromkeys(["DELETE FROM t", "SELECT writes()"], {DELETE}),
    "UPDATE t SET n = 1": {UPDATE},
    "TRUNCATE t": {TRUNCATE},
    "LOCK t IN ROW EXCLUSIVE MODE": {INSERT, UPDATE, DELETE, TRUNCATE},
    "LOCK t IN SHARE UPDATE EXCLUSIVE MODE": {UPDATE, DELETE, TRUNCATE},
    "TABLE v": {"SELECT ON v"},
    "TABLE m": {"SELECT ON m"},
    "TABLE s": {READ_S},
    "SELECT nextval('s')": {USE_S, SET_S},
    "SELECT nextval('s'), currval('s')": {USE_S},
    "SELECT nextval('s'), lastval()": {USE_S},
    "SELECT pg_sequence_last_value('s')": {USE_S, READ_S},
    "SELECT setval('s', 5)": {SET_S},
    "SELECT nextval('t_id_seq')": {"USAGE ON SEQUENCE t_id_seq"},
    **dict.fromkeys(["CREATE SCHEMA new", 'CREATE EXTENSION "uuid-ossp"'], {DATABASE}),
    **dict.fromkeys([
        "SELECT setval('t_id_seq', 1000)", "TABLE other", "SELECT FROM t FOR UPDATE", "SELECT FROM t FOR KEY SHARE",
        "DELETE FROM t WHERE ctid IS NULL", "UPDATE t SET n = n + 1",
        "DELETE FROM t WHERE n = 1", "INSERT INTO t VALUES (1) RETURNING id", "INSERT INTO t DEFAULT VALUES",
        "TRUNCATE t RESTART IDENTITY",
        "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT redis('GET', 'k')", "CREATE TABLE new ()", "CREATE TABLE new AS SELECT 1",
        "CREATE TABLE new (id int REFERENCES t)", "CREATE VIEW new AS SELECT 1", "CREATE OR REPLACE VIEW v AS TABLE t",
        "CREATE MATERIALIZED VIEW new AS SELECT 1", "CREATE MATERIALIZED VIEW new WITH (inline) AS SELECT count(*) FROM t",
        "REFRESH MATERIALIZED VIEW m", "CREATE INDEX ON t (id)", "CREATE SEQUENCE new", "CREATE TYPE new AS ENUM ()",
        "CREATE FUNCTION new() RETURNS int RETURN 1", "TABLE pg_authid", "ALTER TABLE t ADD c int",
        "ALTER TABLE t ADD CHECK (n > 0)", "ALTER TABLE t ALTER n SET NOT NULL", "ALTER TABLE t RENAME TO new",
        "ALTER INDEX i RENAME TO new", "ALTER SEQUENCE s RESTART", "ALTER SCHEMA x RENAME TO new", "ALTER TYPE e ADD VALUE 'b'",
        "ALTER TYPE e RENAME TO new", "ALTER TABLE t OWNER TO postgres", "ALTER SCHEMA x OWNER TO r",
        "COMMENT ON TABLE t IS 'x'", "DROP TABLE t CASCADE", "DROP VIEW v",
        "DROP MATERIALIZED VIEW m", "DROP INDEX i", "DROP SEQUENCE s", "DROP SCHEMA x", "DROP TYPE e", "DROP FUNCTION reads",
        "DROP EXTENSION pgcrypto", "DO $$BEGIN CREATE TABLE new (); END$$"], set()),
}
FOR_EVERYBODY = ["SELECT count(*) FROM pg_class", "SELECT 'a'::e, gen_random_uuid()",
                 "CREATE TEMP TABLE own (n serial); INSERT INTO own VALUES (1)",
                 "LISTEN news", "NOTIFY news", "SELECT pg_advisory_xact_lock(1)", "SET work_mem = '1MB'", "ANALYZE t"]
FOR_ADMINISTRATORS = ["CREATE ROLE new", "ALTER ROLE u SUPERUSER", "DROP ROLE r", "GRANT r TO u", "ALTER DATABASE postgres OWNER TO r"]


def outcome(connection, text):
    """The SQLSTATE or "ok", in a transaction that is rolled back."""
    cursor = connection.cursor()
    cursor.execute("DEALLOCATE ALL; BEGIN")
    try:
        if text.startswith("COPY"):
            cursor.copy_expert(text, io.StringIO())
        else:
            cursor.execute(text)
        return "ok"
    except psycopg2.Error as error:
        return error.pgcode
    finally:
        cursor.execute("ROLLBACK")


def warns(connection, text, words):
    connection.notices.clear()
    expect(connection, text)
    claim(len(set(connection.notices)) == 1 and words in connection.notices[0], f"{text} has one warning: {words}", connection.notices)


def each_grant_allows_its_statements(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin, session(demo) as user:
        expect(admin, OBJECTS)
        expect(user, "SET ROLE u")
        for grant in [None, *GRANTS]:
            if grant == KEYSPACE:
                does(demo, "user", "grant", "u", KEYSPACE, "postgres")
            elif grant:
                expect(admin, f"GRANT {grant} TO u")
            allowed = {*FOR_EVERYBODY, *(text for text, grants in NEEDS.items() if grant == KEYSPACE or grant in grants)}
            got = {text: outcome(user, text) for text in (*NEEDS, *FOR_EVERYBODY, *FOR_ADMINISTRATORS)}
            wrong = [f"{text}: {state}" for text, state in got.items() if state != ("ok" if text in allowed else "42501")]
            claim(not wrong, f"the grant {grant} allows exactly its statements", *wrong)
            expect(user, ("CREATE DATABASE new", "42501"), ("DROP DATABASE postgres", "42501"))
            expect(admin, "REVOKE ALL ON DATABASE postgres FROM u; REVOKE ALL ON t, v, m, s, t_id_seq FROM u")


def sequence_privileges_are_separate(demo):
    acl = "SELECT relacl::text FROM pg_class WHERE relname = 'ticket'"
    with session(demo) as admin:
        expect(admin, "CREATE SEQUENCE ticket; CREATE ROLE teller")
        for change, letters in (("GRANT ALL ON SEQUENCE ticket TO", "rwU"), ("REVOKE UPDATE ON SEQUENCE ticket FROM", "rU"),
                                ("GRANT INSERT, UPDATE ON ticket TO", "rwU"), ("REVOKE USAGE, SELECT ON ticket FROM", "w")):
            expect(admin, f"{change} teller", (acl, [(f"{{postgres=rwU/postgres,teller={letters}/postgres}}",)]))


def rules_without_effect_warn_or_fail(demo):
    with session(demo) as one:
        expect(one, "CREATE DATABASE rules")
    with session(demo, dbname="rules") as one:
        expect(one, ("GRANT TEMP ON DATABASE missing TO PUBLIC", "3D000"))
        expect(one, "CREATE TABLE pay (); CREATE FUNCTION f() RETURNS int RETURN 1; CREATE USER app; CREATE USER reader",
               "REVOKE ALL ON DATABASE rules FROM PUBLIC", "REVOKE CREATE ON SCHEMA public FROM PUBLIC",
               "GRANT SELECT ON pay TO reader")
        does(demo, "user", "grant", "app", "read,write", "rules")
        for privilege in ("ALL ON pay", "SELECT ON ALL TABLES IN SCHEMA public", "CREATE ON SCHEMA public", "CONNECT ON DATABASE rules",
                          "CREATE ON DATABASE rules"):
            expect(one, (f"REVOKE {privilege} FROM app", "2BP01"))
        warns(one, "GRANT ALL ON TABLESPACE pg_default TO reader", "no privileges were granted")
        warns(one, "REVOKE ALL ON SCHEMA information_schema FROM PUBLIC", "do not change")
        warns(one, "ALTER SCHEMA information_schema OWNER TO app", "does not change")
        expect(one, *((text, "0A000") for text in (
            "REVOKE EXECUTE ON FUNCTION abs(int) FROM PUBLIC", "REVOKE SELECT ON pg_class FROM PUBLIC",
            "GRANT SELECT ON pay TO reader GRANTED BY app", "REVOKE CREATE ON TABLESPACE pg_default FROM reader")))
        connects = "SELECT has_database_privilege('reader', 'rules', 'connect')"
        for privilege, role in (("CONNECT", "reader"), ("CONNECT", "PUBLIC"), ("ALL", "PUBLIC")):
            expect(one, "GRANT SELECT ON pay TO reader", (connects, [(False,)]), f"GRANT CONNECT ON DATABASE rules TO {role}",
                   (connects, [(True,)]), f"REVOKE {privilege} ON DATABASE rules FROM {role}", (connects, [(False,)]))
        expect(one, ("GRANT SELECT ON SCHEMA public TO reader", "0LP01"), ("GRANT USAGE ON SCHEMA missing TO reader", "3F000"),
               ("GRANT USAGE ON SEQUENCE pay TO reader", "42809"), ("ALTER TABLE pay OWNER TO missing", "42704"))
        expect(one, "ALTER TABLE pay OWNER TO app", "CREATE SCHEMA AUTHORIZATION app", "GRANT CREATE ON SCHEMA public TO app",
               "GRANT CONNECT ON DATABASE rules TO reader", "REVOKE CONNECT ON DATABASE rules FROM PUBLIC",
               "CREATE TABLE app.open (); GRANT SELECT ON app.open TO reader; GRANT USAGE ON SCHEMA app TO reader",
               "SET ROLE reader", "TABLE app.open",
               ("CREATE TEMP TABLE own ()", "42501"), "RESET ROLE", "ALTER DATABASE rules OWNER TO reader")
        expect(one, "SET ROLE reader", "CREATE TABLE own ()")


def a_database_gives_no_right_to_its_objects(demo):
    with session(demo) as admin:
        expect(admin, "CREATE USER founder; CREATE USER tenant", "CREATE DATABASE firm OWNER founder",
               "GRANT ALL ON DATABASE firm TO tenant", ("DROP USER founder", "2BP01"), ("SET coterie.legacy_grants = on", "42602"))
        with session(demo, dbname="firm") as one:
            expect(one, "CREATE TABLE log (id serial); CREATE TEMP TABLE draft (); GRANT INSERT ON log TO tenant")
            for role in ("founder", "tenant"):
                expect(one, f"SET ROLE {role}", *((text, "42501") for text in (
                    "TABLE log", "ALTER TABLE log ADD n int", "INSERT INTO log DEFAULT VALUES", "TABLE draft", "DROP TABLE draft")))
            claim(not admin.notices + one.notices, "none of that sends a warning", admin.notices, one.notices)
        with session(demo, user="founder", dbname="firm") as founder, session(demo, user="tenant", dbname="firm") as tenant:
            expect(tenant, ("CREATE TABLE own ()", "42501"), "CREATE SCHEMA mine CREATE TABLE own ()")
            expect(founder, "CREATE EXTENSION citext; CREATE TABLE open (name citext); GRANT SELECT ON open TO tenant")
            expect(tenant, "TABLE open")
            expect(founder, "REVOKE USAGE ON SCHEMA public FROM PUBLIC")
            expect(tenant, ("TABLE public.open", "42501"))
        listed = demo.coterie("user", "list", "--output", "json").json()["users"]
        grants = [grant for user in listed if user["name"] in ("founder", "tenant") for grant in user["grants"]]
        claim(grants and all(grant["connect"] or "table" in grant for grant in grants), "neither has a grant for other protocols", grants)
        with session(demo, user="founder") as founder:
            expect(founder, "DROP DATABASE firm WITH (FORCE)")


def a_login_has_the_rights_of_its_name(demo):
    """Authentication is disabled."""
    with session(demo) as admin:
        expect(admin, "CREATE USER clerk; CREATE USER locked NOLOGIN; CREATE ROLE team; CREATE TABLE ledger ()", "CREATE DATABASE hall")
        does(demo, "user", "add", "outsider", "--no-password")
        does(demo, "keyspace", "create", "raw", "--replication", "raft", "--partition", "range")
        for user, database, words in (("locked", "postgres", "not permitted to log in"), ("team", "postgres", "not permitted to log in"),
                                      ("outsider", "raw", "permission denied"), ("clerk", "raw", "permission denied"),
                                      ("clerk", "missing", "does not exist")):
            claim(words in refusal(demo, user=user, dbname=database), f"{user} in {database}: {words}")
        claim(not any(refusal(demo, user=user, dbname="hall") for user in ("clerk", "outsider")), "every login has PUBLIC's CONNECT")
        expect(admin, "REVOKE CONNECT ON DATABASE hall FROM PUBLIC")
        claim("permission denied" in refusal(demo, user="clerk", dbname="hall"), "until it is revoked")
        with session(demo, user="clerk") as clerk, session(demo, user="anybody") as anybody:
            denied = [(text, "42501")
                      for text in ("TABLE ledger", "CREATE ROLE more", "SET ROLE postgres", "SET SESSION AUTHORIZATION team")]
            expect(clerk, *denied)
            reported = [one.get_parameter_status("is_superuser") for one in (clerk, anybody)]
            claim(reported == ["off", "on"], "clients are told who is a superuser", reported)
            expect(anybody, "TABLE ledger", "DROP USER clerk")
            expect(clerk, *denied)


def a_restore_widens_no_rights(demo):
    with session(demo) as admin:
        expect(admin, "CREATE USER heir CREATEDB; CREATE USER scribe", "CREATE DATABASE moved OWNER heir")
        with session(demo, dbname="moved") as one:
            expect(one, "CREATE TABLE loose (id serial); CREATE TABLE tight (id serial); GRANT USAGE ON loose_id_seq TO scribe",
                   "GRANT INSERT ON loose, tight TO scribe; GRANT ALL ON DATABASE moved TO scribe")
        server = ("-h", admin.info.host, "-U", "postgres")
        dump = run("pg_dump", *server, "--create", "moved", timeout=300)
        claim(dump.code == 0 and "GRANT ALL ON DATABASE" in dump.out, "the dump has the grant", dump)
        expect(admin, "DROP DATABASE moved WITH (FORCE)")
    restore = run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", *server, stdin=dump.out, timeout=300)
    claim(restore.code == 0 and not restore.err, "the restore succeeds", restore)
    with session(demo, dbname="moved") as one:
        expect(one, "SET ROLE scribe", "INSERT INTO loose DEFAULT VALUES", ("INSERT INTO tight DEFAULT VALUES", "42501"),
               ("TABLE loose", "42501"), "SET ROLE heir", "ALTER DATABASE moved OWNER TO heir", "GRANT ALL ON DATABASE moved TO heir",
               ("TABLE loose", "42501"))


def a_new_owner_gets_no_revoked_connect(demo):
    with session(demo) as admin:
        expect(admin, "CREATE USER seller; CREATE USER buyer", "CREATE DATABASE sold OWNER seller",
               "REVOKE CONNECT ON DATABASE sold FROM PUBLIC, seller", "ALTER DATABASE sold OWNER TO buyer",
               ("SELECT has_database_privilege('buyer', 'sold', 'connect')", [(False,)]))


def a_replaced_view_reaches_older_snapshots(demo):
    with session(demo) as admin, session(demo) as reader:
        expect(admin, "CREATE TABLE base AS VALUES (1), (2); CREATE VIEW part AS TABLE base; CREATE TABLE first ()")
        expect(reader, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE first")
        expect(admin, "CREATE OR REPLACE VIEW part AS SELECT * FROM base WHERE column1 > 1", "INSERT INTO base VALUES (3)")
        expect(reader, ("TABLE part", [(2,)]), "COMMIT")


def read_only_is_enforced(demo):
    with session(demo) as one:
        expect(one, "CREATE TABLE kept (n int)", ("SET TRANSACTION READ ONLY; INSERT INTO kept VALUES (1)", "25006"), "BEGIN READ ONLY",
               ("SELECT set_config('transaction_read_only', 'off', true)", "25001"), "ROLLBACK", "INSERT INTO kept VALUES (1)")
        claim(ask(one, "TABLE kept") == [(1,)], "only the last INSERT has run")


if __name__ == "__main__":
    main(each_grant_allows_its_statements, sequence_privileges_are_separate, rules_without_effect_warn_or_fail, read_only_is_enforced,
         a_new_owner_gets_no_revoked_connect,
         a_replaced_view_reaches_older_snapshots, a_database_gives_no_right_to_its_objects, a_login_has_the_rights_of_its_name,
         a_restore_widens_no_rights, cluster=SqlCluster(nodes=1))
