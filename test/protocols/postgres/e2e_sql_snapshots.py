#!/usr/bin/env python3
"""Snapshots on three nodes whose clocks differ: what they include, their export, and totals and dumps of 20 shards beside pgbench."""

import contextlib
import itertools
import os
import re
import subprocess
import tempfile

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_round_trips import TPCB
from protocols.postgres.e2e_sql_sessions import ask, expect, refusal, session

DUMPS = int(os.environ.get("DUMPS", "2"))
TOTALS = int(os.environ.get("TOTALS", "30"))
NODES = ("n1", "n2", "n3")
REPEATABLE = "BEGIN ISOLATION LEVEL REPEATABLE READ"
BALANCES = {"accounts": "abalance", "tellers": "tbalance", "branches": "bbalance", "history": "delta"}
SUMS = "SELECT " + ", ".join(f"(SELECT coalesce(sum({column}), 0) FROM pgbench_{table})" for table, column in BALANCES.items())
COPY = re.compile(r"^COPY public\.pgbench_([a-z]+)\w* \((.*?)\) FROM stdin;\n(.*?)^\\\.$", re.M | re.S)


def succeed(*words):
    done = run(*words, timeout=600)
    claim(done.code == 0, f"{words[0]} succeeds", words, done.err)
    return done.out


def skew_clocks(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    does(demo, "fault", "clock", "n2", "300ms")
    does(demo, "fault", "clock", "n3", "700ms")


def a_snapshot_has_exactly_the_earlier_commits(demo):
    skew_clocks(demo)
    write = "UPDATE one SET v = v + 1 WHERE id = 1; UPDATE two SET v = v + 1 WHERE id = 1"
    with session(demo) as first:
        expect(first, *[f"CREATE TABLE {name} (id int PRIMARY KEY, v int); INSERT INTO {name} VALUES (1, 0)" for name in ("one", "two")])
    value = 0
    for (here, there), level in itertools.product((("n1", "n3"), ("n3", "n1")), ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")):
        with session(demo, here) as reader, session(demo, here) as cursor, session(demo, there) as writer:
            expect(writer, f"BEGIN ISOLATION LEVEL {level}", write)
            expect(reader, REPEATABLE, "SELECT 1")
            expect(cursor, "BEGIN", "DECLARE c CURSOR FOR SELECT one.v, two.v FROM one, two")
            expect(writer, "COMMIT", write)
            expect(reader, ("SELECT v FROM one", [(value,)]), ("SELECT v FROM two WHERE id = 1 FOR UPDATE", "40001"), "ROLLBACK")
            expect(cursor, ("SELECT v FROM two", [(value + 2,)]), ("FETCH ALL c", [(value, value)]), "COMMIT")
            value += 2
    with session(demo) as reader, session(demo, "n2") as writer:
        expect(reader, "BEGIN ISOLATION LEVEL SERIALIZABLE", "TABLE one")
        expect(writer, write)
        expect(reader, "SET TRANSACTION READ ONLY", ("SELECT v FROM one", [(value,)]), "COMMIT")


def a_snapshot_is_imported_on_another_node(demo):
    skew_clocks(demo)
    with session(demo) as exporter, session(demo, "n2") as importer, session(demo, "n3") as writer:
        expect(writer, "CREATE TABLE shared (v int)", "INSERT INTO shared VALUES (1)")
        for begin in ("BEGIN", REPEATABLE, "BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY"):
            expect(writer, "UPDATE shared SET v = 1")
            expect(exporter, begin)
            imports = f"SET TRANSACTION SNAPSHOT '{ask(exporter, 'SELECT pg_export_snapshot()')[0][0]}'"
            expect(writer, "UPDATE shared SET v = 2")
            expect(importer, REPEATABLE, imports, ("TABLE shared", [(1,)]), (imports, "25001"), "ROLLBACK",
                   "BEGIN", (imports, "0A000"), "ROLLBACK", "BEGIN ISOLATION LEVEL SERIALIZABLE", (imports, "0A000"), "ROLLBACK")
            expect(exporter, "SAVEPOINT s", ("SELECT pg_export_snapshot()", "25001"), "ROLLBACK")
            expect(importer, REPEATABLE, (imports, "22023"), "ROLLBACK")
        for identifier in ("", "1-1", "FFFFFFFFFFFFFFFF-1-1-0-0", "1-FF-1-0-0"):
            expect(importer, REPEATABLE, (f"SET TRANSACTION SNAPSHOT '{identifier}'", "22023"), "ROLLBACK")


@contextlib.contextmanager
def pgbench_on_each_node(demo):
    with tempfile.NamedTemporaryFile("w") as script:
        script.write(TPCB)
        script.flush()
        options = ["-n", "-T", "3600", "--rate=10", "--max-tries=100", "-f", script.name, "postgres"]
        clients = [subprocess.Popen(["pgbench", *demo.at(node), *options]) for node in NODES]
        try:
            yield
            claim(all(client.poll() is None for client in clients), "pgbench has run all the time")
        finally:
            for client in clients:
                client.kill()
                client.wait()


def sums_of_dump(demo, node, jobs):
    with tempfile.TemporaryDirectory() as directory:
        succeed("pg_dump", *demo.at(node), "-Fd", f"--jobs={jobs}", "-f", directory, "postgres")
        text = succeed("pg_restore", "--data-only", "-f", "-", directory)
    sums = dict.fromkeys(BALANCES, 0)
    for table, columns, rows in COPY.findall(text):
        place = columns.split(", ").index(BALANCES[table])
        sums[table] += sum(int(row.split("\t")[place]) for row in rows.splitlines())
    return tuple(sums.values())


def totals_and_dumps_balance_beside_pgbench(demo):
    skew_clocks(demo)
    with contextlib.ExitStack() as stack:
        readers = [stack.enter_context(session(demo, node)) for node in NODES]
        # Each of these 20 tables has a shard.
        expect(readers[0], "CREATE TABLE pgbench_accounts (aid int PRIMARY KEY, abalance int) PARTITION BY HASH (aid)",
               *[f"CREATE TABLE pgbench_accounts_{n} PARTITION OF pgbench_accounts FOR VALUES WITH (MODULUS 17, REMAINDER {n})"
                 for n in range(17)],
               "CREATE TABLE pgbench_tellers (tid int PRIMARY KEY, tbalance int)",
               "CREATE TABLE pgbench_branches (bid int PRIMARY KEY, bbalance int)",
               "CREATE TABLE pgbench_history (tid int, bid int, aid int, delta int, mtime timestamp)",
               "INSERT INTO pgbench_accounts SELECT generate_series(1, 100), 0",
               "INSERT INTO pgbench_tellers SELECT generate_series(1, 10), 0", "INSERT INTO pgbench_branches VALUES (1, 0)")
        stack.enter_context(pgbench_on_each_node(demo))
        wait_for("pgbench commits", lambda: ask(readers[0], "SELECT count(*) > 3 FROM pgbench_history") == [(True,)])
        totals = []
        for n in range(TOTALS):
            reader = readers[n % len(readers)]
            expect(reader, "BEGIN")
            rows = ask(reader, SUMS)
            claim(isinstance(rows, list) and len(set(rows[0])) == 1, f"total {n} balances", rows)
            expect(reader, "COMMIT")
            totals += rows
        dumps = [sums_of_dump(demo, NODES[n % len(NODES)], jobs=1 + n % 2 * 2) for n in range(DUMPS)]
        claim(all(len(set(sums)) == 1 for sums in dumps) and any(sums[0] for sums in dumps), "each dump balances", dumps)
        claim(len({*totals, *dumps}) > 1, "the balances have changed meanwhile", totals)


if __name__ == "__main__":
    main(a_snapshot_has_exactly_the_earlier_commits, a_snapshot_is_imported_on_another_node, totals_and_dumps_balance_beside_pgbench,
         cluster=SqlCluster(stable_leaders=True, table_shards=2000))
