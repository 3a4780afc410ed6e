"""A load whose changes show whether a consumer gets every transaction, whole and in order."""

import random
import threading

import psycopg2

from demo_cluster import claim, does, wait_for
from protocols.postgres.e2e_sql_pushdown import shards
from protocols.postgres.replication_support import await_version, connect, rows, url

ACCOUNTS = 2000


class Transfers:
    """Each transaction moves an amount between two accounts, raises their versions, and adds a row to `entry`."""

    def __init__(self, demo):
        self.demo, self.count, self.stops = demo, 0, False
        connection = connect(url(demo))
        await_version(connection)
        rows(connection, f"""CREATE TABLE account (id int PRIMARY KEY, balance int, version int); CREATE TABLE entry (id int PRIMARY KEY);
            INSERT INTO account SELECT i, 0, 0 FROM generate_series(1, {ACCOUNTS}) i""")
        self.threads = [threading.Thread(target=self._write, args=(n,), daemon=True) for n in range(2)]

    def _write(self, writer):
        draw, connection = random.Random(writer), None
        for number in range(writer, 10**9, 2):
            if self.stops:
                return
            a, b = sorted(draw.sample([1, 2, 3, ACCOUNTS // 2, ACCOUNTS - 1, ACCOUNTS], 2))
            try:
                connection = connection or connect(url(self.demo))
                rows(connection, f"""UPDATE account SET balance = balance - 1, version = version + 1 WHERE id = {a};
                    UPDATE account SET balance = balance + 1, version = version + 1 WHERE id = {b};
                    INSERT INTO entry VALUES ({number}); SELECT pg_sleep(0.005)""")
                self.count += 1
            except psycopg2.Error:
                connection = None

    def go_on(self):
        goal = self.count + 100
        wait_for("transactions commit", lambda: self.count >= goal)

    def run_through_faults(self, between=lambda: None):
        """Returns the IDs of the entries that have committed."""
        for thread in self.threads:
            thread.start()
        self.go_on()
        does(self.demo, "shard", "limit", "postgres", "--split-bytes", "32KiB", "--merge", "no")
        wait_for("the accounts are on several shards", lambda: shards(self.demo) >= 3)
        does(self.demo, "shard", "limit", "postgres", "--split-bytes", "64MiB")
        for name in self.demo.nodes:
            self.go_on()
            does(self.demo, "fault", "kill", name)
            self.go_on()
            between()
            does(self.demo, "fault", "restart", name)
            wait_for("the node is back", self.demo.settled)
        self.stops = True
        for thread in self.threads:
            thread.join()
        return {row[0] for row in rows(connect(url(self.demo)), "SELECT id FROM entry")}


def check_transactions(transactions, committed):
    """`transactions`: for each one in the order of arrival, its entries and its (account, balance, version). They may come again."""
    balances, versions, seen = {}, {}, set()
    for entries, accounts in transactions:
        claim(entries and len(accounts) == 2 * len(entries), "a transaction is whole", entries, accounts)
        if seen.issuperset(entries):
            continue
        seen.update(entries)
        for account, balance, version in accounts:
            claim(version == versions.get(account, 0) + 1, "each account's versions arrive in order", account, version, versions)
            balances[account], versions[account] = balance, version
        claim(sum(balances.values()) == 0, "the total is right after each transaction", balances)
    claim(seen == committed, "exactly the committed transactions have arrived", sorted(seen ^ committed)[:10])
