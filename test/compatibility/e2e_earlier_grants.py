#!/usr/bin/env python3
"""Grants on keys, open schemas and the implied USAGE of sequences become ACL entries, and no role gains or loses access.

golden/add_grants.py wrote the archive, and has its objects."""

import contextlib
import signal
import sys

from claims import claim, main, wait_for
from compatibility.e2e_golden import unpacked
from compatibility.e2e_sql_migration import wait_for_migrations
from golden.loopback import isolate
from golden.samples import SAMPLES
from golden.v12.clients import coterie, coterie_json, error, psql, run, sql

SAMPLE = SAMPLES["v12-grants"]
USERS = ("reader", "clerk", "member", "caller", "stranger")
# The users who could run each statement with the released binary.
ALLOWED = {
    "TABLE bill": "reader member",
    "TABLE total": "reader",
    "TABLE notice": "reader clerk member caller stranger",
    "INSERT INTO bill (cents) VALUES (1)": "clerk",
    "TRUNCATE bill": "member",
    "DELETE FROM slip": "member",
    "SELECT nextval('bill_id_seq')": "clerk",
    "SELECT nextval('slip_id_seq')": "clerk member",
    "SELECT nextval('ticket')": "clerk",
    "SELECT setval('ticket', 9)": "",
    "SELECT setval('counter', 9)": "member",
    "TABLE sales.item": "reader",
    "INSERT INTO sales.item (name) VALUES ('desk')": "clerk",
    "SELECT nextval('sales.item_id_seq')": "clerk member",
    "SELECT sales.secret()": "caller",
    "SELECT tools.two()": "reader clerk member caller stranger",
    "SELECT tools.secret()": "member",
    "TABLE shown": "reader",
    "SELECT private.secret()": "",
    "TABLE mixed.item": "reader",
    "TABLE mixed.shown": "reader",
    "SELECT mixed.secret()": "",
}


def states(user, *statements):
    """The SQLSTATE of each, in a transaction that is rolled back."""
    script = "".join(f"BEGIN; {text}; \n\\echo =:SQLSTATE\nROLLBACK;\n" for text in statements)
    output = run(*psql("postgres"), "-v", "ON_ERROR_STOP=0", stdin=script.encode(), user=user).decode()
    return [line[1:] for line in output.splitlines() if line.startswith("=")]


def check_access(when, allowed=ALLOWED):
    for user in USERS:
        found = dict(zip(allowed, states(user, *allowed), strict=True))
        expected = {text: "00000" if user in users.split() else "42501" for text, users in allowed.items()}
        claim(found == expected, f"{when}, {user} has its access", found.items() - expected.items())


def tables_of_key_grants():
    listed = coterie_json("user", "list")
    grants = [grant for holder in listed["users"] + listed["roles"] for grant in holder["grants"]]
    return {grant["table"] for grant in grants if "table" in grant and "keys" in grant}


@contextlib.contextmanager
def migrated():
    with unpacked(SAMPLE.path) as home, SAMPLE.running(home, 1):
        wait_for_migrations(SAMPLE, 1)
        yield home


def restore(home, backup, *options):
    coterie("backup", "restore", str(home / backup), "--key-file", str(home / "backup.key"), *options)
    wait_for_migrations(SAMPLE, 1)


def the_job_stores_acls():
    with migrated() as home:
        check_access("after the migration")
        claim(not tables_of_key_grants(), "no grant on a table is left with the users", tables_of_key_grants())
        listed = sql("SELECT objectname FROM coterie_outdated_objects WHERE reason = 'open schema'")
        claim(listed == "mixed", "only the schema that no ACL can describe stays open", listed)
        usable = sql("SELECT nspname FROM pg_namespace WHERE oid >= 16384 AND has_schema_privilege('stranger', oid, 'usage') ORDER BY 1")
        claim(usable.split() == ["mixed", "tools"], "the others are closed to a role without privileges in them", usable)
        settings = sql("SELECT setconfig FROM pg_db_role_setting")
        claim(settings == "{work_mem=5MB}", "other settings stay", settings)
        log = (home / "demo/n1.log").read_text()
        claim("objects of an earlier release" in log, "the log reports it", log)

        coterie("backup", "create", str(home / "later"), "--key-file", str(home / "backup.key"))
        restore(home, "later", "--keyspace", "postgres", "--table", "bill", "--as", "copy")
        check_access("in a restored table", {"TABLE copy": "reader member", "INSERT INTO copy (cents) VALUES (1)": "clerk"})

        sql("GRANT INSERT ON bill TO caller; REVOKE USAGE ON bill_id_seq FROM clerk; REVOKE TRUNCATE ON bill FROM team")
        check_access("after a GRANT and a REVOKE", {"SELECT nextval('bill_id_seq')": "", "TRUNCATE bill": ""})
        sql("REVOKE ALL ON notice FROM PUBLIC")
        claim(sql("SELECT count(*) FROM bill", user="reader") == "2", "the holder of a converted grant can still connect")


def a_restore_of_users_undoes_no_revoke():
    with migrated() as home:
        sql("REVOKE SELECT ON bill FROM reader")
        for name in ("reader", "clerk"):  # a restore leaves existing users alone
            coterie("user", "remove", name)
        restore(home, "backup", "--users")
        check_access("with the old users", ALLOWED | {"TABLE bill": "member"})
        claim(not tables_of_key_grants(), "their grants are converted again", tables_of_key_grants())


def an_old_database_comes_back_with_its_grants():
    with migrated() as home:
        for options in ((), ("--users",)):
            restore(home, "backup", "--keyspace", "postgres", "--replace", *options)
            check_access(f"with the old database and {options}")
            claim(not tables_of_key_grants(), "its grants are converted again", tables_of_key_grants())


def users_may_be_restored_after_their_database():
    with migrated() as home:
        for name in ("reader", "clerk"):
            coterie("user", "remove", name)
        restore(home, "backup", "--keyspace", "postgres", "--replace")
        restore(home, "backup", "--users")
        check_access("after both")


def the_past_stays_readable():
    with migrated() as home:
        coterie("user", "remove", "reader")
        restore(home, "backup", "--keyspace", "postgres", "--replace")
        before = sql("SELECT clock_timestamp()")
        restore(home, "backup", "--users")
        sql("GRANT SELECT ON bill TO caller")
        past = f"SET coterie.as_of = '{before}'; SELECT count(*) FROM bill"
        claim(sql(past, user="reader") == "2", "a converted grant counts for times before its entry")
        _, read, expected = error(past, "42501", user="caller")
        claim(read() == expected, "a later grant does not", read())


def access_stays_during_the_migration():
    with unpacked(SAMPLE.path) as home, SAMPLE.running(home, 1, knob_seed=1, hold_version=12):
        wait_for("SQL is served", lambda: sql("TABLE bill"))
        is_running = True
        while is_running:
            is_running = bool(SAMPLE.status(1)["migrations"])
            check_access("during the migration")
        claim(not tables_of_key_grants(), "it does not wait for the newest version", tables_of_key_grants())


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    main(the_job_stores_acls, a_restore_of_users_undoes_no_revoke, an_old_database_comes_back_with_its_grants,
         users_may_be_restored_after_their_database, the_past_stays_readable, access_stays_during_the_migration)
