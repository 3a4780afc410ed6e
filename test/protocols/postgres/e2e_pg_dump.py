#!/usr/bin/env python3
"""pg_dump and pg_restore move a database from Coterie to Debian's PostgreSQL 15 and the other way.

The reference is sql/dump/'s sources loaded into PostgreSQL directly. A restored copy must answer the probes there in the same way."""

import difflib
import os
import sys
from pathlib import Path

from demo_cluster import HERE, DemoCluster, claim, main, run, wait_for

DUMP = HERE / "sql/dump"
MORE_PROBES = sorted(DUMP.glob("more/*_probes.sql"))
MORE_SOURCES = [path for path in sorted(DUMP.glob("more/*.sql")) if path not in MORE_PROBES]
SOURCES = [f"--file={path}" for path in (DUMP / "source.sql", DUMP / "procedural.sql", *MORE_SOURCES)]
PROBES = [f"--file={path}" for path in (*MORE_PROBES, DUMP / "procedural_probes.sql", DUMP / "probes.sql")]
ROLES = "DO $$BEGIN CREATE ROLE clerk; CREATE ROLE keeper; EXCEPTION WHEN duplicate_object THEN NULL; END$$"
DESCRIBE = [r"\d app.spread", r"\d app.spread_0", r"\d app.x_line", r"\d app.audit", r"\d app.reading_purchase", r"\d app.ids",
            r"\dP app.*", r"\dt app.*", r"\di app.*", r"\dT app.*", r"\da app.*", r"\df app.record", r"\dD app.code", r"\dp app.audit",
            r"\ddp", r"\dn+ app", r"\dx plpgsql", r"\sf app.record"]
DEFINITIONS = """SELECT text FROM (
    SELECT oid, pg_get_viewdef(oid) FROM pg_class WHERE relkind IN ('v', 'm') UNION ALL
    SELECT oid, pg_get_constraintdef(oid) FROM pg_constraint WHERE contype IN ('c', 'x') UNION ALL
    SELECT indexrelid, pg_get_indexdef(indexrelid) FROM pg_index WHERE indexprs IS NOT NULL OR indpred IS NOT NULL UNION ALL
    SELECT adrelid, pg_get_expr(adbin, adrelid) FROM pg_attrdef UNION ALL
    SELECT oid, pg_get_expr(polqual, polrelid) FROM pg_policy UNION ALL
    SELECT oid, pg_get_triggerdef(oid) FROM pg_trigger WHERE tgqual IS NOT NULL UNION ALL
    SELECT oid, pg_get_function_sqlbody(oid) FROM pg_proc WHERE pronamespace = 'app'::regnamespace
) d (id, text) WHERE id >= 16384 AND text IS NOT NULL ORDER BY text"""
DESCRIBE_WITH_EXPRESSIONS = {
    r"\d+ app.purchase": ['POLICY "own"', "Triggers:", "Disabled user triggers:", "NULLS NOT DISTINCT", "Referenced by:"],
    r"\d+ app.reading": ["Partition key: RANGE (day)", "app.a_2021 FOR VALUES FROM"],
    r"\d+ app.a_2020_north": ["Partition of: app.a_2020", "Partition constraint:", "ON TABLE app.reading"],
    r"\df+ app.*": ["definer", "plpgsql", "proc", "agg"],
    r"\dD+ app.*": ["a count"],
    r"\dp app.*": ["clerk=r/postgres"],
    r"\dL": ["plpgsql"],
}


def succeed(*words, **more):
    done = run(*words, timeout=600, **more)
    claim(done.code == 0, f"{words[0]} succeeds", words, done.err)
    return done.out


def psql(database, *words, **more):
    return succeed("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", database, *words, **more)


def new_postgres(name):
    psql("user=postgres dbname=postgres", "-c", f"CREATE DATABASE {name}", "-c", ROLES)
    return f"user=postgres dbname={name}"


def new_coterie(demo, name):
    made = demo.coterie("keyspace", "create", name, "--replication", "raft", "--partition", "range")
    claim(made.code == 0, "the keyspace is created", made)
    database = f"host={demo.nodes['n1']['address']} user=postgres dbname={name}"
    wait_for("it is served", lambda: run("psql", "-X", "-d", database, "-c", ROLES).code == 0)
    return database


def loaded(database):
    psql(database, *SOURCES)
    return database


def copy_plain(source, target):
    psql(target, stdin=succeed("pg_dump", "-d", source))


def copy_custom(demo, source, target, *options):
    archive = demo.path / "archive"
    succeed("pg_dump", "-Fc", "-f", archive, "-d", source)
    succeed("pg_restore", "--exit-on-error", *options, "-d", target, archive)


def copy_over(demo, source, target):
    # pg_restore --clean cannot drop the primary keys of partitions, on PostgreSQL either.
    psql(target, "-c", "DROP TABLE app.reading")
    copy_custom(demo, source, target, "--clean", "--if-exists")


def claim_like_reference(name, *copies):
    wanted = psql(loaded(new_postgres(name)), *PROBES).splitlines()
    claim(len(wanted) > 150, "the probes describe the reference", *wanted)
    for copy in copies:
        got = psql(copy, *PROBES).splitlines()
        claim(got == wanted, f"{copy} is like the reference", *difflib.unified_diff(wanted, got, lineterm="", n=0))


def a_dump_of_coterie_restores_into_postgresql(demo):
    source = loaded(new_coterie(demo, "source"))
    plain, custom, again = new_postgres("plain"), new_postgres("custom"), new_coterie(demo, "again")
    copy_plain(source, plain)
    # A parallel restore has only the dump's dependencies to order its work by.
    copy_custom(demo, source, custom, "--jobs=3")
    copy_over(demo, source, custom)
    copy_plain(source, again)
    claim_like_reference("first", plain, custom, again)


def a_dump_of_postgresql_restores_into_coterie(demo):
    source = loaded(new_postgres("source"))
    plain, custom, back = new_coterie(demo, "plain"), new_coterie(demo, "custom"), new_postgres("back")
    copy_plain(source, plain)
    copy_custom(demo, source, custom, "--single-transaction")
    copy_over(demo, source, plain)
    copy_plain(custom, back)
    claim_like_reference("second", plain, custom, back)


def psql_describes_objects_as_on_postgresql(demo):
    ours, theirs = loaded(new_coterie(demo, "described")), loaded(new_postgres("described"))
    commands = [word for command in (*DESCRIBE, DEFINITIONS) for word in ("-c", command)]
    got, wanted = (succeed("psql", "-XA", "-v", "ON_ERROR_STOP=1", "-d", database, *commands).splitlines() for database in (ours, theirs))
    claim(got == wanted, "the descriptions are equal", *difflib.unified_diff(wanted, got, lineterm="", n=1))
    for command, parts in DESCRIBE_WITH_EXPRESSIONS.items():
        shown = succeed("psql", "-XA", "-v", "ON_ERROR_STOP=1", "-d", ours, "-c", command)
        claim(all(part in shown for part in parts), f"{command} shows {parts}", shown)


if __name__ == "__main__":
    if "PG_DUMP_PEER" not in os.environ:  # peer starts PostgreSQL, sets PGHOST and runs this script again
        peer = HERE / "sql/peer"
        command = [peer, sys.executable, Path(__file__).resolve(), Path(sys.argv[1]).resolve(), *sys.argv[2:]]
        os.execve(peer, command, {**os.environ, "PG_DUMP_PEER": "1"})
    main(a_dump_of_coterie_restores_into_postgresql, a_dump_of_postgresql_restores_into_coterie, psql_describes_objects_as_on_postgresql,
         cluster=DemoCluster(nodes=1))
