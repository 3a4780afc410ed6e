#!/usr/bin/env python3
"""Short transactions over several shards meet crashes, a backup, splits and merges.

Clients on all nodes run TPC-B's transaction on a few hot rows, and insert rows whose keys nobody else uses. The sums must agree at all
times, what was acknowledged must stay, what was refused must not appear, and no INSERT may take its own row for a duplicate."""

import contextlib
import itertools
import json
import random
import re
import tempfile
import threading
import time
import urllib.request
from collections import defaultdict
from pathlib import Path

import psycopg2

from demo_cluster import DemoCluster, claim, does, main, wait_for
from golden.loopback import isolate
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_range_deletes import serve
from protocols.postgres.e2e_sql_sessions import expect, session
from protocols.postgres.sql_peer import connect

BALANCES = {"account": 20, "teller": 4, "branch": 2}
SUMS = "SELECT " + ", ".join(f"(SELECT coalesce(sum(amount), 0) FROM {table})" for table in [*BALANCES, "history"])
UNKNOWN = ("40003", "closed")
PAUSE_SECONDS = 0.02  # of each client after each transaction


def border(address, action, storage):
    at = (b"\x01t" + storage.to_bytes(4, "big")).decode()
    request = urllib.request.Request(f"http://{address}:7070/keyspaces/postgres/{action}", json.dumps({"at": at}).encode())
    urllib.request.urlopen(request, timeout=100).close()


def create_tables(address):
    """Each table and index gets a shard of its own. Returns their storages."""
    with contextlib.closing(connect(address)) as one:
        for table, rows in BALANCES.items():
            expect(one, f"CREATE TABLE {table} (id int PRIMARY KEY, amount int)",
                   f"INSERT INTO {table} SELECT generate_series(1, {rows}), 0")
        expect(one, "CREATE TABLE history (id int, amount int)", "CREATE TABLE member (id int PRIMARY KEY, code int UNIQUE)")
        # Only an index shows its storage. The tables got the numbers before it.
        [(last,)] = ask(one, "SELECT relfilenode::bigint - 2147483648 FROM pg_class WHERE relname = 'member_code_key'")
    storages = range(last - 4, last + 1)
    for storage in storages:
        border(address, "split", storage)
    return storages


class Load:
    def __init__(self, addresses):
        self.ids, self.ended = itertools.count(1), threading.Event()
        self.outcomes = {"history": defaultdict(set), "member": defaultdict(set)}  # ids by SQLSTATE; "": committed
        self.audits = []
        steps = [self.transfer, self.transfer, self.insert, self.audit]
        self.threads = [threading.Thread(target=self.repeat, args=pair) for pair in itertools.product(addresses, steps)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        for thread in self.threads:
            thread.join()

    def repeat(self, address, step):
        while not self.ended.wait(0.1):
            with contextlib.suppress(psycopg2.OperationalError), contextlib.closing(connect(address)) as connection:
                while not connection.closed and not self.ended.wait(PAUSE_SECONDS):
                    step(connection)

    def transfer(self, connection):
        number, amount = next(self.ids), random.randint(1, 1000)
        updates = [f"UPDATE {table} SET amount = amount + {amount} WHERE id = {random.randint(1, rows)}"
                   for table, rows in BALANCES.items()]
        for text in ["BEGIN", *updates, f"INSERT INTO history VALUES ({number}, {amount})", "COMMIT"]:
            if isinstance(state := ask(connection, text), str):
                self.outcomes["history"][state if text == "COMMIT" else "before the commit"].add(number)
                ask(connection, "ROLLBACK")
                return
        self.outcomes["history"][""].add(number)

    def insert(self, connection):
        number = next(self.ids)
        self.outcomes["member"][ask(connection, f"INSERT INTO member VALUES ({number}, {number})") or ""].add(number)

    def audit(self, connection):
        if isinstance(rows := ask(connection, SUMS), list):
            self.audits.append(rows[0])
        time.sleep(1.5)  # a scan that waits makes the cleanup prompt for a second

    def advances(self, why):
        goals = {table: len(ids[""]) + 100 for table, ids in self.outcomes.items()}
        wait_for(f"transactions commit {why}", lambda: all(len(self.outcomes[table][""]) >= goal for table, goal in goals.items()))

    def check(self, connection):
        self.audits.append(ask(connection, SUMS)[0])
        claim(all(len(set(sums)) == 1 for sums in self.audits), "the sums agree", [sums for sums in self.audits if len(set(sums)) > 1])
        claim("23505" not in self.outcomes["member"], "no key is a duplicate", self.outcomes["member"].get("23505"))
        for table, ids in self.outcomes.items():
            stored = [number for (number,) in ask(connection, f"SELECT id FROM {table}")]
            possible = ids[""].union(*(ids[state] for state in UNKNOWN))
            claim(len(stored) == len(set(stored)), f"{table} has no row twice")
            claim(ids[""] <= set(stored), f"{table} has all acknowledged rows", ids[""] - set(stored))
            claim(set(stored) <= possible, f"{table} has no refused row", set(stored) - possible)
        expect(connection, ("SELECT count(*) FROM member a WHERE NOT EXISTS (SELECT FROM member b WHERE b.code = a.id)", [(0,)]))


def hot_rows_survive_faults():
    # It splits and merges the tables' shards itself.
    with tempfile.TemporaryDirectory(prefix="coterie-short-") as home, DemoCluster(table_shards=0) as demo:
        serve(demo)
        addresses = [node["address"] for node in demo.nodes.values()]
        storages = create_tables(addresses[0])
        with Load(addresses) as load:
            load.advances("at first")
            committed = 4 * len(load.outcomes["history"][""]) + 2 * len(load.outcomes["member"][""])
            claim(sum(requests_of(address, "write") for address in addresses) >= committed, "each transaction spans shards")
            does(demo, "backup", "create", Path(home) / "backup", "--keyspace", "postgres")
            for action in ("merge", "split"):
                border(addresses[0], action, storages[1])
                load.advances(f"after a {action}")
            for victim in demo.nodes:
                does(demo, "fault", "kill", victim)
                load.advances(f"without {victim}")
                does(demo, "fault", "restart", victim)
                does(demo, "status", "--wait", "healthy", "--timeout", "100s")
        with session(demo) as one:
            load.check(one)
        does(demo, "backup", "restore", Path(home) / "backup", "--keyspace", "postgres", "--as", "restored")

        def restored():
            with contextlib.suppress(psycopg2.OperationalError), session(demo, dbname="restored") as one:
                return ask(one, SUMS)

        (sums,) = wait_for("the backup is served", restored)
        claim(len(set(sums)) == 1 and sums[0] > 0, "the backup's sums agree", sums)


def requests_of(address, kind):
    with urllib.request.urlopen(f"http://{address}:7070/metrics", timeout=100) as answer:
        return float(re.search(rf'^coterie_transaction_requests_total{{kind="{kind}"}} (\S+)$', answer.read().decode(), re.MULTILINE)[1])


if __name__ == "__main__":
    isolate()
    main(hot_rows_survive_faults)
