#!/usr/bin/env python3
"""Triggers, MERGE and deferrable constraints on more rows than fit in work_mem."""

from demo_cluster import main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

ROWS = 4000  # of 200 bytes each: over ten times work_mem
TOTAL = ROWS * (ROWS + 1) // 2
FILL = f"SELECT g, repeat('x', 200) FROM generate_series(1, {ROWS}) g"


def await_version(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as db:
        probe = """CREATE TEMP VIEW probe AS SELECT 1;
                   CREATE TRIGGER t AFTER UPDATE ON probe EXECUTE FUNCTION suppress_redundant_updates_trigger()"""
        wait_for("triggers are allowed", lambda: isinstance(ask(db, probe), list))


def events_and_transition_tables_spill(demo):
    await_version(demo)
    with session(demo) as db:
        expect(db, "SET work_mem = '64kB'", "CREATE TABLE wide (id int PRIMARY KEY, pad text); CREATE TABLE seen (what text, n bigint)",
               """CREATE FUNCTION sample() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                  IF NEW.id % 1000 = 0 THEN INSERT INTO seen VALUES (TG_NAME, NEW.id + length(NEW.pad)); END IF; RETURN NULL; END $$""",
               """CREATE FUNCTION add_up() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
                  INSERT INTO seen SELECT TG_NAME, sum(a.id) FROM added a JOIN added b USING (id, pad); RETURN NULL; END $$""",
               "CREATE TRIGGER at_once AFTER INSERT ON wide FOR EACH ROW EXECUTE FUNCTION sample()",
               "CREATE TRIGGER whole AFTER INSERT ON wide REFERENCING NEW TABLE AS added EXECUTE FUNCTION add_up()",
               "CREATE CONSTRAINT TRIGGER late AFTER INSERT ON wide INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION sample()",
               "BEGIN; SAVEPOINT s", f"INSERT INTO wide {FILL}", "ROLLBACK TO s", f"INSERT INTO wide {FILL}", "COMMIT",
               ("SELECT what, count(*), sum(n)::int FROM seen GROUP BY 1 ORDER BY 1",
                [("at_once", 4, 10_800), ("late", 4, 10_800), ("whole", 1, TOTAL)]))


def merge_and_deferred_checks_stream(demo):
    await_version(demo)
    with session(demo) as db:
        expect(db, "SET work_mem = '64kB'", "CREATE TABLE slot (id int PRIMARY KEY, pad text, place int UNIQUE INITIALLY DEFERRED)",
               f"INSERT INTO slot SELECT *, g FROM ({FILL}) f WHERE g % 2 = 0",
               "BEGIN",
               f"""MERGE INTO slot USING ({FILL}) f (n, pad) ON id = n
                   WHEN MATCHED THEN UPDATE SET place = {ROWS} + 1 - n WHEN NOT MATCHED THEN INSERT VALUES (n, pad, {ROWS} + 1 - n)""",
               "COMMIT",
               ("SELECT count(DISTINCT place), sum(place) FROM slot", [(ROWS, TOTAL)]),
               "BEGIN", f"UPDATE slot SET place = least(place + 1, {ROWS})", ("COMMIT", "23505"),
               (f"MERGE INTO slot USING generate_series(0, {ROWS}) g ON id = g % {ROWS} + 1 WHEN MATCHED THEN DELETE", "21000"),
               ("SELECT sum(place) FROM slot", [(TOTAL,)]))


if __name__ == "__main__":
    main(events_and_transition_tables_spill, merge_and_deferred_checks_stream, cluster=SqlCluster(stable_leaders=True))
