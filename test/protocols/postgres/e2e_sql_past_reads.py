#!/usr/bin/env python3
"""A historical or stale read needs its privileges both now and at the time that it reads."""

from demo_cluster import main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

DENIED = "42501"


def prepare(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        wait_for("all nodes are upgraded", lambda: isinstance(ask(admin, "SELECT pg_current_wal_lsn()"), list))


def moment(admin):
    """A time after everything so far, and before everything that follows."""
    return ask(admin, "SELECT (clock_timestamp() + '20ms')::text, pg_sleep(0.06)")[0][0]


def expect_at(demo, role, time, *steps):
    """On the other node, which has to find out about the changes."""
    with session(demo, "n2") as reader:
        wait_for(f"n2 knows {role}", lambda: ask(reader, f"SET ROLE {role}") == [])
        expect(reader, f"SET coterie.as_of = '{time}'", *steps)


def await_on_other_node(demo, condition):
    with session(demo, "n2") as other:
        wait_for(f"n2 finds that {condition}", lambda: ask(other, f"SELECT {condition}") == [(True,)])


def a_grant_does_not_reach_back(demo):
    with session(demo) as admin:
        expect(admin, "CREATE ROLE early; CREATE ROLE late; CREATE ROLE narrow",
               "CREATE TABLE card (id int PRIMARY KEY, number text); INSERT INTO card VALUES (1, 'secret')",
               "CREATE VIEW numbers AS SELECT number FROM card; GRANT SELECT ON card TO early; GRANT SELECT (id) ON card TO narrow",
               "CREATE FUNCTION peek() RETURNS text SECURITY DEFINER RETURN (SELECT number FROM card)",
               "REVOKE EXECUTE ON FUNCTION peek FROM PUBLIC")
        then = moment(admin)
        expect(admin, "UPDATE card SET number = 'masked'",
               "GRANT SELECT ON card, numbers TO late, narrow; GRANT EXECUTE ON FUNCTION peek TO late")
        after = moment(admin)
    await_on_other_node(demo, "has_function_privilege('late', 'peek()', 'EXECUTE')")
    reads = ("SELECT number FROM card", "TABLE numbers", "SELECT peek()")
    expect_at(demo, "early", then, (reads[0], [("secret",)]))
    expect_at(demo, "late", after, *((text, [("masked",)]) for text in reads))
    expect_at(demo, "late", then, *((text, DENIED) for text in (*reads, "COPY card TO STDOUT", "SELECT count(*) FROM card")))
    expect_at(demo, "narrow", then, ("SELECT id FROM card", [(1,)]), (reads[0], DENIED))
    for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"):
        begin = (f"BEGIN ISOLATION LEVEL {level}", "SELECT count(*) FROM pg_class", "RESET coterie.as_of")
        expect_at(demo, "late", then, *begin, (reads[0], DENIED), "ROLLBACK", *begin, ("CREATE TEMP TABLE own ()", "25006"), "ROLLBACK",
                  *begin, "LOCK card IN ACCESS SHARE MODE", (reads[0], DENIED), "ROLLBACK",
                  *begin, "SAVEPOINT s", ("SELECT 1 / 0", "22012"), "ROLLBACK TO s", (reads[0], DENIED))


def every_way_to_the_past_is_checked(demo):
    with session(demo) as admin:
        expect(admin, "CREATE ROLE curious; CREATE TABLE pin AS SELECT 'secret' AS code; ANALYZE pin")
        then = moment(admin)
        expect(admin, "UPDATE pin SET code = 'masked'; GRANT SELECT ON pin TO curious")
        then_ms = int(ask(admin, f"SELECT floor(extract(epoch FROM timestamptz '{then}') * 1000)")[0][0])
    await_on_other_node(demo, "has_table_privilege('curious', 'pin', 'SELECT')")
    past, denied = f"SET LOCAL coterie.as_of = '{then}'", ("TABLE pin", DENIED)
    for steps in ((past, denied), (past, ("EXECUTE early", DENIED)), (past, ("DECLARE c CURSOR WITH HOLD FOR TABLE pin", DENIED)),
                  (past, ("DO $$BEGIN PERFORM FROM pin; END$$", DENIED)), (past, "SAVEPOINT s", denied, "ROLLBACK TO s", denied),
                  (past, ("SELECT count(*) FROM pg_stats WHERE tablename = 'pin'", [(0,)])),
                  ("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ", f"SET TRANSACTION SNAPSHOT '{then_ms << 16:X}-0-0-0-0'", denied)):
        expect_at(demo, "curious", "", "PREPARE early AS TABLE pin", ("EXECUTE early", [("masked",)]), "BEGIN", *steps)


def a_membership_does_not_reach_back(demo):
    with session(demo) as admin:
        expect(admin, "CREATE ROLE staff; CREATE ROLE veteran IN ROLE staff; CREATE ROLE newcomer; CREATE ROLE auditor; CREATE ROLE tenant",
               "CREATE TABLE memo AS SELECT 'secret' AS body; GRANT SELECT ON memo TO staff",
               "CREATE TABLE own AS SELECT 1 AS n; GRANT SELECT ON own TO newcomer",
               "CREATE TABLE hidden AS SELECT 'secret' AS body; GRANT SELECT ON hidden TO tenant",
               "ALTER TABLE hidden ENABLE ROW LEVEL SECURITY")
        then = moment(admin)
        expect(admin, "UPDATE memo SET body = 'masked'; DELETE FROM hidden", "GRANT staff TO newcomer; GRANT pg_read_all_data TO auditor",
               "ALTER ROLE tenant BYPASSRLS; CREATE ROLE recruit IN ROLE staff")
        moment(admin)
    await_on_other_node(demo, "pg_has_role('recruit', 'staff', 'USAGE')")
    expect_at(demo, "veteran", then, ("TABLE memo", [("secret",)]))
    expect_at(demo, "newcomer", then, ("TABLE memo", DENIED), ("TABLE own", [(1,)]))
    expect_at(demo, "auditor", then, ("TABLE memo", DENIED))
    expect_at(demo, "recruit", then, ("TABLE memo", DENIED))
    expect_at(demo, "tenant", then, ("TABLE hidden", DENIED))
    # A stale read may be newer than it has to be.
    expect_at(demo, "newcomer", "", "SET coterie.max_staleness = '1min'", "BEGIN READ ONLY", ("TABLE memo", [("masked",)]))


def what_is_gone_is_for_its_owner(demo):
    with session(demo) as admin:
        expect(admin, "CREATE ROLE maker; CREATE ROLE guest; GRANT CREATE ON SCHEMA public TO maker",
               "CREATE SCHEMA shut; CREATE TABLE shut.t AS SELECT 1 AS n; GRANT USAGE ON SCHEMA shut TO guest",
               "GRANT SELECT ON shut.t TO guest; SET ROLE maker",
               "CREATE TABLE gone AS SELECT 1 AS n; CREATE VIEW changed AS SELECT 1 AS n; CREATE TABLE slim AS SELECT 1 AS n, 1 AS extra",
               "CREATE FUNCTION shown() RETURNS int RETURN 1; CREATE FUNCTION kept() RETURNS int RETURN 1",
               "GRANT SELECT ON gone, changed, slim TO guest")
        then = moment(admin)
        reads = ("TABLE gone", "TABLE changed", "SELECT extra FROM slim", "SELECT shown()")
        expect_at(demo, "guest", then, *((text, [(1,)]) for text in (*reads, "TABLE shut.t")))
        expect(admin, "DROP TABLE gone; CREATE OR REPLACE VIEW changed AS SELECT 2 AS n; ALTER TABLE slim DROP extra",
               "CREATE OR REPLACE FUNCTION shown() RETURNS int RETURN 2", "RESET ROLE; REVOKE USAGE ON SCHEMA shut FROM guest")
    expect_at(demo, "guest", then, *((text, DENIED) for text in (*reads, "TABLE shut.t")),
              ("SELECT n FROM slim", [(1,)]), ("SELECT kept()", [(1,)]))
    expect_at(demo, "maker", then, *((text, [(1,)]) for text in reads))


if __name__ == "__main__":
    main(prepare, a_grant_does_not_reach_back, every_way_to_the_past_is_checked, a_membership_does_not_reach_back,
         what_is_gone_is_for_its_owner, cluster=SqlCluster(nodes=2, stable_leaders=True))
