#!/usr/bin/env python3
"""A slot survives failovers and splits, bounds its memory, and gives up its history when it is abandoned."""

import os
import re
import subprocess

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.postgres.external_support import MEMORY_MIB, small_node, stays_within_memory
from protocols.postgres.replication_support import PROGRAMS, await_version, connect, program, rows, state_of, url, value
from protocols.postgres.transfers import Transfers, check_transactions

ROWS = int(os.environ.get("ROWS", "150000"))


def transactions_in(path):
    """Those that have their COMMIT. A lost connection may cut one off."""
    for body in re.findall(r"^BEGIN \d+\n((?:table .*\n)+)COMMIT", path.read_text() if path.exists() else "", re.MULTILINE):
        yield ([int(one) for one in re.findall(r"entry: INSERT: id\[integer\]:(\d+)", body)],
               [tuple(map(int, one)) for one in re.findall(r"account: UPDATE: \S+:(\d+) \S+:(-?\d+) \S+:(\d+)", body)])


def pg_recvlogical_gets_every_transaction():
    with DemoCluster(nodes=3) as demo:
        load, output = Transfers(demo), demo.directory / "changes"
        program("pg_recvlogical", "-d", url(demo), "--slot", "feed", "--create-slot")
        words = [f"{PROGRAMS}/pg_recvlogical", "-d", url(demo), "--slot", "feed", "--start", "-F", "1", "-s", "1", "-f", output]
        with subprocess.Popen(words, stderr=subprocess.DEVNULL) as reader:
            try:
                committed = load.run_through_faults()
                wait_for("all have arrived", lambda: {entry for entries, _ in transactions_in(output) for entry in entries} >= committed)
            finally:
                reader.kill()
        check_transactions(transactions_in(output), committed)
        program("pg_recvlogical", "-d", url(demo), "--slot", "feed", "--create-slot", "--if-not-exists")


def a_large_transaction_stays_within_the_memory_bound():
    with small_node() as demo:
        connection = connect(url(demo))
        await_version(connection)
        rows(connection, "CREATE TABLE wide (id int PRIMARY KEY, pad text); INSERT INTO wide VALUES (0)")
        rows(connection, "SELECT pg_create_logical_replication_slot('feed', 'test_decoding')")
        # The transaction is half again as large as the node's memory.
        repeats = (MEMORY_MIB << 20) * 3 // 2 // 32 // ROWS
        rows(connection, f"INSERT INTO wide SELECT i, repeat(md5(i::text), {repeats}) FROM generate_series(1, {ROWS}) i")
        end = value(connection, "SELECT pg_current_wal_lsn()")

        def receive():
            words = [f"{PROGRAMS}/pg_recvlogical", "-d", url(demo), "--slot", "feed", "--start", "--no-loop", "--endpos", end, "-f", "-"]
            with subprocess.Popen(words, stdout=subprocess.PIPE) as reader:
                lines = [int(line.split(b":")[3].split()[0]) if line.startswith(b"table") else line[:1] for line in reader.stdout]
            claim(lines == [b"B", *range(1, ROWS + 1), b"C"], "it arrives as one transaction, each row once", len(lines))

        stays_within_memory(demo, f"a transaction of {ROWS} rows", receive)
        counted = f'coterie_sql_replicated_changes_total{{keyspace="postgres"}} {ROWS}'
        claim(counted in str(demo.admin_request("n1", "/metrics")), "the changes are counted")
        claim(rows(connection, "SELECT * FROM pg_logical_slot_peek_changes('feed', NULL, NULL)") == [],
              "what was confirmed is not sent again")


def an_abandoned_slot_raises_a_condition_and_is_lost():
    with DemoCluster(nodes=1) as demo:
        connection = connect(url(demo))
        await_version(connection)
        does(demo, "set", "history", "1m", "--keyspace", "postgres")
        rows(connection, "CREATE TABLE t (id int PRIMARY KEY)")
        rows(connection, "SELECT pg_create_logical_replication_slot('held', 'test_decoding')")
        rows(connection, "SET coterie.slot_retention = '20s'; SELECT pg_create_logical_replication_slot('left', 'test_decoding')")
        rows(connection, "INSERT INTO t VALUES (1)")
        wait_for("the condition is raised", lambda: "slot_abandoned" in demo.conditions("n1"))

        def status():
            rows(connection, "UPDATE t SET id = id")
            return value(connection, "SELECT wal_status FROM pg_replication_slots WHERE slot_name = 'left'")

        wait_for("its hold is dropped", lambda: status() == "unreserved")
        if "LONG" not in os.environ:
            return
        wait_for("the slots are older than the history", lambda: status() and value(
            connection, "SELECT pg_current_wal_lsn() - max(confirmed_flush_lsn) FROM pg_replication_slots") > 150_000 << 23)
        claim(rows(connection, "SELECT data FROM pg_logical_slot_peek_changes('held', NULL, 1)")[1][0].endswith("id[integer]:1"),
              "a slot keeps its changes beyond the keyspace's history")
        rows(connection, "SELECT pg_drop_replication_slot('held')")
        wait_for("the slot is lost", lambda: status() == "lost")
        claim(state_of(connection, "SELECT * FROM pg_logical_slot_peek_changes('left', NULL, NULL)") == "55000",
              "a lost slot cannot be read")


def trimming_the_change_log_fails_no_serializable_writer():
    # A shard that moves to another reactor forgets its reads, which would also fail the writer.
    with DemoCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}) as demo:
        writer, other = connect(url(demo)), connect(url(demo))
        await_version(other)
        rows(other, "CREATE TABLE a (id int PRIMARY KEY); CREATE TABLE r AS SELECT 1 AS n")
        rows(other, "CREATE PUBLICATION log FOR TABLE a WITH (publish = 'insert')")
        rows(writer, "BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE r; INSERT INTO a VALUES (1)")
        rows(other, "UPDATE r SET n = 2; INSERT INTO a VALUES (2)")
        rows(other, "SELECT pg_sleep(6)")  # more than the pause between two rounds
        claim(state_of(writer, "COMMIT") is None, "the writer commits before the change of what it has read")


if __name__ == "__main__":
    main(pg_recvlogical_gets_every_transaction, a_large_transaction_stays_within_the_memory_bound,
         an_abandoned_slot_raises_a_condition_and_is_lost, trimming_the_change_log_fails_no_serializable_writer)
