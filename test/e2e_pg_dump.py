#!/usr/bin/env python3
"""pg_dump and pg_restore move a database from Coterie to Debian's PostgreSQL 15 and the other way.

The reference is sql/dump/source.sql loaded into PostgreSQL directly. A restored copy must answer sql/dump/probes.sql in the same way."""

import difflib
import os
import sys
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, run, wait_for

HERE = Path(__file__).resolve().parent
SOURCE, PROBES = HERE / "sql/dump/source.sql", HERE / "sql/dump/probes.sql"


def succeed(*words, **more):
    done = run(*words, timeout=600, **more)
    claim(done.code == 0, f"{words[0]} succeeds", words, done.err)
    return done.out


def psql(database, *words, **more):
    return succeed("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-d", database, *words, **more)


def new_postgres(name):
    psql("user=postgres dbname=postgres", "-c", f"CREATE DATABASE {name}")
    return f"user=postgres dbname={name}"


def new_coterie(demo, name):
    made = demo.coterie("keyspace", "create", name, "--replication", "raft", "--partition", "range")
    claim(made.code == 0, "the keyspace is created", made)
    database = f"host={demo.nodes['n1']['address']} user=postgres dbname={name}"
    wait_for("it is served", lambda: run("psql", "-X", "-d", database, "-c", "SELECT 1").code == 0)
    return database


def loaded(database):
    psql(database, "-f", SOURCE)
    return database


def copy_plain(source, target):
    psql(target, stdin=succeed("pg_dump", "-d", source))


def copy_custom(demo, source, target, *options):
    archive = demo.path / "archive"
    succeed("pg_dump", "-Fc", "-f", archive, "-d", source)
    succeed("pg_restore", "--exit-on-error", *options, "-d", target, archive)


def claim_like_reference(name, *copies):
    wanted = psql(loaded(new_postgres(name)), "-f", PROBES).splitlines()
    claim(len(wanted) > 150, "the probes describe the reference", *wanted)
    for copy in copies:
        got = psql(copy, "-f", PROBES).splitlines()
        claim(got == wanted, f"{copy} is like the reference", *difflib.unified_diff(wanted, got, lineterm="", n=0))


def a_dump_of_coterie_restores_into_postgresql(demo):
    source = loaded(new_coterie(demo, "source"))
    plain, custom, again = new_postgres("plain"), new_postgres("custom"), new_coterie(demo, "again")
    copy_plain(source, plain)
    # A parallel restore has only the dump's dependencies to order its work by.
    copy_custom(demo, source, custom, "--jobs=3")
    copy_custom(demo, source, custom, "--clean")
    copy_plain(source, again)
    claim_like_reference("first", plain, custom, again)


def a_dump_of_postgresql_restores_into_coterie(demo):
    source = loaded(new_postgres("source"))
    plain, custom, back = new_coterie(demo, "plain"), new_coterie(demo, "custom"), new_postgres("back")
    copy_plain(source, plain)
    copy_custom(demo, source, custom, "--single-transaction")
    copy_custom(demo, source, plain, "--clean", "--if-exists")
    copy_plain(custom, back)
    claim_like_reference("second", plain, custom, back)


if __name__ == "__main__":
    if "PG_DUMP_PEER" not in os.environ:  # peer starts PostgreSQL, sets PGHOST and runs this script again
        peer = HERE / "sql/peer"
        command = [peer, sys.executable, Path(__file__).resolve(), Path(sys.argv[1]).resolve(), *sys.argv[2:]]
        os.execve(peer, command, {**os.environ, "PG_DUMP_PEER": "1"})
    main(a_dump_of_coterie_restores_into_postgresql, a_dump_of_postgresql_restores_into_coterie, cluster=DemoCluster(nodes=1))
