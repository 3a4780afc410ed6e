#!/usr/bin/env python3
"""Scripts that set up and list SQL privileges with format version 10 keep working, during the upgrade and after it."""

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, session


def grants_of(demo, name):
    def complete():
        listed = demo.coterie("user", "list", "--output", "json").json()
        return not listed["incomplete_databases"] and listed

    listed = wait_for("the node reads the catalog", complete)
    return next(holder["grants"] for holder in listed["users"] + listed["roles"] if holder["name"] == name)


def keys_of(grants):
    return sorted((one["access"], one["keyspace"], one["begin"], one["end"]) for one in grants)


def statements_that_need_the_upgrade_warn(demo):
    with session(demo) as one:
        expect(one, "CREATE USER app; CREATE TABLE t (); CREATE SEQUENCE s")
        for text in ("ALTER TABLE t OWNER TO app", "ALTER SEQUENCE s OWNER TO app", "CREATE SCHEMA AUTHORIZATION app",
                     "REVOKE TEMPORARY ON DATABASE postgres FROM PUBLIC", "REVOKE ALL ON SCHEMA public FROM PUBLIC"):
            one.notices.clear()
            expect(one, text)
            claim("before all nodes are upgraded" in "".join(one.notices), f"{text} warns", one.notices)
        expect(one, ("SELECT tableowner FROM pg_tables WHERE tablename = 't'", [("postgres",)]))


def writers_use_sequences(demo):
    with session(demo) as one:
        expect(one, "CREATE USER clerk; CREATE TABLE bill (id serial); CREATE TABLE slip (id serial); CREATE SEQUENCE loose",
               "GRANT INSERT ON bill, slip TO clerk", "SET ROLE clerk", ("SELECT nextval('bill_id_seq')", [(1,)]))


def table_grants_are_listed_as_before(demo):
    grant = "CREATE USER {0}; GRANT SELECT, INSERT ON pay TO {0}; GRANT USAGE ON SEQUENCE ticket TO {0}"
    with session(demo) as one:
        expect(one, "CREATE TABLE pay (); CREATE SEQUENCE ticket", grant.format("early"))
        does(demo, "upgrade", "finalize")
        wait_for("the session sees the new version", lambda: ask(one, "CREATE POLICY p ON pay; SELECT 1") == [(1,)])
        expect(one, grant.format("late"))
        late = [each for each in grants_of(demo, "late") if "privileges" in each]
        claim(keys_of(late) == keys_of(grants_of(demo, "early")), "the grants are those of version 10", late)
        named = {(each["table"], each["privileges"]) for each in late}
        claim(named == {("public.pay", "insert,select"), ("public.ticket", "usage")}, "they name their relations", late)
        claim({each["table"] for each in grants_of(demo, "early")} == {"public.pay", "public.ticket"}, "so do the stored ones")
        expect(one, "REVOKE ALL ON pay, ticket FROM late")
        claim(not any("privileges" in each for each in grants_of(demo, "late")), "revoked privileges are not listed")


def only_earlier_writers_keep_their_sequences(demo):
    with session(demo) as one:
        expect(one, "CREATE USER temp; CREATE TABLE memo (id int); GRANT INSERT ON memo, bill TO temp",
               "ALTER SEQUENCE slip_id_seq OWNED BY memo.id; ALTER SEQUENCE loose OWNED BY memo.id",
               "SET ROLE temp", *((f"SELECT nextval('{name}')", "42501") for name in ("bill_id_seq", "slip_id_seq", "loose")),
               "SET ROLE clerk", ("SELECT nextval('bill_id_seq') > 1, nextval('slip_id_seq')", [(True, 1)]),
               "RESET ROLE; REVOKE USAGE ON SEQUENCE bill_id_seq FROM clerk; SET ROLE clerk", ("SELECT nextval('bill_id_seq')", "42501"))


if __name__ == "__main__":
    main(statements_that_need_the_upgrade_warn, writers_use_sequences, table_grants_are_listed_as_before,
         only_earlier_writers_keep_their_sequences,
         cluster=SqlCluster(nodes=1, environment={"COTERIE_HOLD_VERSION": "10"}))
