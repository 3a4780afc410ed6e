#!/usr/bin/env python3
"""An imported database allows what its source does, has its settings and its order of text, and the importer shows no password."""

import os
import subprocess
import tempfile
from pathlib import Path

import psycopg2

from demo_cluster import BINARY, DemoCluster, Running, claim, does, main
from protocols.postgres.e2e_import_postgres import import_words, new_source
from protocols.postgres.replication_support import PEER_OPTIONS, PROGRAMS, await_version, connect, peer_url, rows, url
from protocols.postgres.sql_peer import answer, run_beside_postgres

ROLES = ("CREATE ROLE author LOGIN", "CREATE ROLE clerk LOGIN", "CREATE ROLE interns", "GRANT interns TO clerk")
LEDGER = """
CREATE TABLE entry (id serial PRIMARY KEY, region text, at timestamptz);
INSERT INTO entry (region, at) VALUES ('east', '2025-12-31 18:00+00'), ('west', NULL), ('draft', NULL);
ALTER TABLE entry ENABLE ROW LEVEL SECURITY; CREATE POLICY most ON entry USING (region <> 'west');
CREATE POLICY final ON entry AS RESTRICTIVE TO interns USING (region <> 'draft');
GRANT SELECT ON entry TO author; GRANT SELECT (id, at) ON entry TO clerk;
CREATE VIEW regions AS SELECT region FROM entry; ALTER VIEW regions OWNER TO author; GRANT SELECT ON regions TO clerk;
CREATE FUNCTION total() RETURNS bigint SECURITY DEFINER RETURN (SELECT count(*) FROM entry); REVOKE ALL ON FUNCTION total FROM PUBLIC;
ALTER DATABASE ledger OWNER TO author; REVOKE TEMPORARY ON DATABASE ledger FROM PUBLIC;
ALTER DATABASE ledger SET TimeZone = 'Asia/Tokyo'; ALTER DATABASE ledger SET search_path = "$user", "a; b", public;
ALTER ROLE clerk IN DATABASE ledger SET lock_timeout = '7s'; ALTER DATABASE ledger SET default_transaction_read_only = on"""
QUESTIONS = ("SELECT id FROM entry ORDER BY id", "SELECT region FROM entry ORDER BY id", "SELECT region FROM regions ORDER BY 1",
             "SELECT total()", "SHOW TimeZone", "SHOW search_path", "SHOW lock_timeout", "SHOW default_transaction_read_only",
             "SELECT has_database_privilege('ledger', 'TEMPORARY'), has_schema_privilege('public', 'CREATE')")


def answers(address):
    """With the database's own settings, which `connect` would override."""
    connection = psycopg2.connect(address)
    connection.autocommit = True
    return {text: got if isinstance(got := answer(connection, text), str) else got[2] for text in QUESTIONS}


def owners_privileges_and_settings_move(demo):
    target = connect(url(demo))
    await_version(target)
    rows(connect(peer_url()), "; ".join(ROLES))
    new_source("ledger", LEDGER)
    done = demo.coterie(*import_words(demo, "ledger"))
    listed = [line.partition("Run here: ")[2] for line in done.err.splitlines() if line.startswith("  ")]
    claim(done.code == 4 and listed == list(ROLES), "the only obstacles are the roles, with the statements that create them", done)
    rows(target, "; ".join((*listed, "ALTER ROLE author BYPASSRLS")))
    done = demo.coterie(*import_words(demo, "ledger"))
    claim(done.code == 4 and "ROLE author: its views" in done.err, "an owner with more rights is an obstacle", done)
    rows(target, "ALTER ROLE author NOBYPASSRLS")
    does(demo, *import_words(demo, "ledger"))
    for user in ("author", "clerk"):
        ours, theirs = answers(url(demo, "ledger", user)), answers(f"{peer_url('ledger')} user={user}")
        claim(ours == theirs, f"{user} gets the source's answers", ours, theirs)


def the_order_of_text_moves(demo):
    await_version(connect(url(demo)))
    rows(connect(peer_url()), "CREATE DATABASE sorted TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'")
    rows(connect(peer_url("sorted")), "CREATE TABLE word (w text PRIMARY KEY); INSERT INTO word VALUES ('a'), ('B'), ('c')")
    does(demo, *import_words(demo, "sorted"))
    claim(rows(connect(url(demo, "sorted")), "TABLE word ORDER BY w") == [("a",), ("B",), ("c",)], "the copy has the source's locale")
    rows(connect(url(demo)), "CREATE DATABASE plain")
    done = demo.coterie(*import_words(demo, "sorted", "--database", "plain"))
    claim(done.code == 4 and "--ignore-locale" in done.err, "a target with another order is an obstacle", done)
    does(demo, *import_words(demo, "sorted", "--database", "plain", "--ignore-locale"))


def passwords_stay_out_of_the_process_list(demo):
    await_version(connect(url(demo)))
    new_source("quiet", "CREATE TABLE t (id int PRIMARY KEY)")
    seen, recorder = demo.path / "seen", demo.path / "pg_dump"
    recorder.write_text(f'#!/bin/sh\necho "$@" >>{seen}.words\ncat "$PGSERVICEFILE" >{seen}.service\nexec {PROGRAMS}/pg_dump "$@"\n')
    recorder.chmod(0o755)
    words = ["import", "postgres", f"{peer_url('quiet')} password=hush1 sslpassword=hush2", "--follow", "--pg-dump", recorder,
             f"--to=postgresql://postgres:hush3@{demo.nodes['n1']['address']}/postgres"]
    with tempfile.TemporaryFile("w+") as out, subprocess.Popen([BINARY, *words], stdout=out, stderr=out) as process:
        try:
            Running(process, out).waits_for("caught up", "the import follows")
            shown = Path(f"/proc/{process.pid}/cmdline").read_text() + seen.with_suffix(".words").read_text()
        finally:
            process.kill()
    claim("--follow" in shown and "--dbname" in shown and "hush" not in shown, "no argument has a password", shown)
    claim("sslpassword=hush2" in seen.with_suffix(".service").read_text(), "pg_dump gets the key's password")
    does(demo, *import_words(demo, "quiet", "--abort"))


if __name__ == "__main__":
    os.environ["PEER_OPTIONS"] = PEER_OPTIONS
    run_beside_postgres()
    main(owners_privileges_and_settings_move, the_order_of_text_moves, passwords_stay_out_of_the_process_list,
         cluster=DemoCluster(nodes=1, stable_leaders=True))
