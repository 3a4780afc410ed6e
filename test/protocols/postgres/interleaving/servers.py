"""Coterie with a shard for each table, beside PostgreSQL. With PEER=postgres, PostgreSQL takes both parts, which tests the tests."""

import contextlib
import itertools
import os
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, wait_for
from protocols.postgres.interleaving.player import Connection, Player
from protocols.postgres.sql_peer import run_beside_postgres

WORKERS = int(os.environ.get("WORKERS", 4))  # Most of the time goes by in waits, so several databases are used at once.


def start_postgres(*settings):
    settings = ("deadlock_timeout=50ms", "autovacuum=off", "jit=off", "max_prepared_transactions=10", *settings)
    os.environ["PEER_OPTIONS"] = " ".join(f"-c {setting}" for setting in settings)
    run_beside_postgres()


class Servers(contextlib.ExitStack):
    def __init__(self, nodes):
        super().__init__()
        self.nodes, self.numbers = int(os.environ.get("NODES", nodes)), itertools.count()

    def __enter__(self):
        self.demo, self.hosts = None, [os.environ["PGHOST"]]
        if os.environ.get("PEER") != "postgres":
            self.demo = self.enter_context(DemoCluster(self.nodes, stable_leaders=True))
            self.hosts = [node["address"] for node in self.demo.nodes.values()]
        return self

    @contextlib.contextmanager
    def players(self):
        """A new database on Coterie, and one on PostgreSQL."""
        for host in self.hosts:
            wait_for("SQL is served", lambda host=host: Connection(host, "postgres")).socket.close()
        number = next(self.numbers)
        with Player(self.hosts, f"ours{number}") as ours, Player([os.environ["PGHOST"]], f"theirs{number}") as theirs:
            yield ours, theirs

    def map(self, function, items):
        pool = ThreadPoolExecutor(WORKERS)
        try:
            return list(pool.map(function, items))
        finally:
            pool.shutdown(wait=False, cancel_futures=True)
