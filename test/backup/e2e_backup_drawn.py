#!/usr/bin/env python3
"""After drawn writes and disturbances, the end of a chain of incremental backups has the same records as a full backup.

A change that one link misses is missing from the next too, so this also checks the links that were taken beside writers.
NODES=3 SEEDS=1,2 widens it. Odd seeds have tiny knobs, with which small statements stream, ingest and delete by range."""

import contextlib
import json
import os
import random
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from backup.e2e_backup_incremental import UNKNOWN, Chain
from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster

SEEDS = [int(seed) for seed in os.environ.get("SEEDS", "1").split(",")]
NODES = int(os.environ.get("NODES", "1"))
FIRST, LAST = 1000, 1299  # IDs are text, so that the keys of rows can be written in JSON
ACCOUNT_TABLE, ITEM_TABLE = 1, 2
BODY = "repeat(md5(random()::text), 100)"


def compare_with_full(chain, history):
    def settled():  # background jobs write too
        before, link, after = chain.create(), chain.extend(), chain.create()
        return before["digest"] == after["digest"] and (link, after)

    link, full = wait_for("two full backups are equal", settled)
    claim(link["digest"] == full["digest"], "the incremental backup between them has the same records", history, link, full)


class Shop:
    """A database whose accounts add up to 0, and the things that can happen to it."""

    def __init__(self, demo, seed):
        self.demo, self.draw, self.history = demo, random.Random(seed), [seed]
        self.create()
        self.chain = Chain(demo, "shop")

    @contextlib.contextmanager
    def cursor(self, node="n1", database="shop"):
        with contextlib.closing(psycopg2.connect(host=self.demo.nodes[node]["address"], user="postgres", dbname=database)) as connection:
            connection.autocommit = True
            yield connection.cursor()

    def run(self, text, database="shop"):
        """Repeats it after a conflict or a change of leader."""
        def attempt():
            with contextlib.suppress(psycopg2.OperationalError), self.cursor(database=database) as cursor:
                cursor.execute(text)
                return cursor.fetchall() if cursor.description else True
            return None

        self.history.append(text)
        return wait_for(text, attempt)

    def create(self):
        self.run("CREATE DATABASE shop", "postgres")
        self.run("CREATE TABLE account (id text PRIMARY KEY, n int); CREATE TABLE item (id text PRIMARY KEY, body text)")
        for table, value in (("account", 0), ("item", BODY)):
            self.run(f"INSERT INTO {table} SELECT g, {value} FROM generate_series({FIRST}, {LAST}) g ON CONFLICT DO NOTHING")
        does(self.demo, "shard", "limit", "shop", "--merge", "no")
        self.split(ACCOUNT_TABLE)

    def statement(self):
        low = self.draw.randint(FIRST, LAST)
        high = low + self.draw.choice((0, 5, 60))
        return self.draw.choice((
            f"UPDATE item SET body = {BODY} WHERE id BETWEEN '{low}' AND '{high}'",
            f"UPDATE item SET body = {BODY} WHERE id LIKE '%{low % 10}'",
            f"DELETE FROM item WHERE id BETWEEN '{low}' AND '{high}'",
            f"INSERT INTO item SELECT g, {BODY} FROM generate_series({low}, {high}) g ON CONFLICT DO NOTHING"))

    def bulk_statements(self):
        """Loads into a new table and a new index, and deletions of spans with and without a transaction."""
        name = f"t{len(self.history)}"
        yield f"CREATE TABLE IF NOT EXISTS {name} AS SELECT g, md5(g::text) FROM generate_series(1, 200) g"
        yield f"CREATE INDEX IF NOT EXISTS {name}_index ON {name} (md5)"
        yield f"DELETE FROM {name}"
        yield f"INSERT INTO {name} SELECT g, md5(g::text) FROM generate_series(1, 200) g"
        yield f"DROP TABLE IF EXISTS {name}"

    @contextlib.contextmanager
    def transfers(self):
        ended = threading.Event()

        def transfer(node, draw):
            while not ended.wait(0.05):
                with contextlib.suppress(psycopg2.OperationalError), self.cursor(node) as cursor:
                    while not ended.wait(0.05):
                        one, other = draw.sample(range(FIRST, LAST), 2)
                        cursor.execute(f"UPDATE account SET n = n + CASE id WHEN '{one}' THEN 1 ELSE -1 END "
                                       f"WHERE id IN ('{one}', '{other}')")

        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(transfer, node, random.Random(self.draw.random())) for node in ("n1", f"n{NODES}")]
            try:
                yield
            finally:
                ended.set()
            for writer in writers:
                writer.result()

    def shards(self):
        return json.loads(self.demo.admin_request("n1", "/keyspaces/shop/heat"))["shards"]

    def change_border(self, how, key):
        def changed():  # it is refused while a neighbour is still changing
            with contextlib.suppress(urllib.error.HTTPError):
                urllib.request.urlopen(f"http://{self.demo.nodes['n1']['address']}:7070/keyspaces/shop/{how}",
                                       json.dumps({"at": key}).encode(), timeout=60).close()
            return any(shard["begin"] == key for shard in self.shards()) == (how == "split")

        wait_for(f"a {how} at {key!r}", changed)

    def split(self, table=ITEM_TABLE):
        self.change_border("split", f"\1t\0\0\0{chr(table)}\1{self.draw.randint(FIRST + 50, LAST - 50)}")

    def merge(self):
        self.change_border("merge", self.shards()[-1]["begin"])

    def lose_leader(self):
        leader = wait_for("the last shard has a leader", lambda: self.shards()[-1].get("leader"))
        does(self.demo, "fault", "kill", leader)
        does(self.demo, "fault", "restart", leader)
        does(self.demo, "status", "--wait", "healthy", "--timeout", "100s")

    def swap(self):
        with self.transfers():
            self.run(self.statement())
            older = self.chain.extend()
        self.run(self.statement())
        self.chain.extend()
        does(self.demo, "backup", "restore", older["path"], "--keyspace", "shop", "--replace", timeout=600)
        claim(self.run("SELECT count(*), sum(n) FROM account") == [(LAST - FIRST + 1, 0)], "a link has whole transactions", self.history)
        self.split(ACCOUNT_TABLE)

    def recreate(self):
        self.run("DROP DATABASE shop WITH (FORCE)", "postgres")
        self.create()

    def commit_late(self):
        with self.cursor() as cursor:
            cursor.execute(f"BEGIN; SET LOCAL work_mem = '64kB'; UPDATE item SET body = {BODY} WHERE id < '{FIRST + 100}'")
            cursor.execute(self.statement())
            self.chain.extend()
            cursor.execute("COMMIT")


def sql_chains_miss_no_change():
    for seed in SEEDS:
        # The test chooses the borders of the shards.
        with SqlCluster(NODES, environment={"COTERIE_KNOB_SEED": str(seed % 2 * seed)}, stable_leaders=True, table_shards=0) as demo:
            shop = Shop(demo, seed)
            known = 0
            for statement in shop.bulk_statements():
                with shop.transfers():
                    shop.run(statement)
                    known += UNKNOWN not in shop.chain.extend()["notes"]
                compare_with_full(shop.chain, shop.history)
            claim(known > 0, "some links rely on the tracked changes alone")
            events = [shop.commit_late, shop.split, shop.merge, shop.lose_leader, shop.swap, shop.recreate]
            for event in shop.draw.sample(events, len(events)):
                shop.run(shop.statement())
                shop.history.append(event.__name__)
                event()
                with shop.transfers():
                    shop.run(shop.statement())
                    shop.chain.extend()
                compare_with_full(shop.chain, shop.history)
            does(demo, "backup", "verify", shop.chain.last["path"])


def file_chains_miss_no_change():
    for seed in SEEDS:
        with SqlCluster(nodes=1, environment={"COTERIE_KNOB_SEED": str(seed % 2 * seed)}, stable_leaders=True) as demo:
            draw, local, names, history = random.Random(seed), demo.path / "local", set(), [seed]
            does(demo, "fs", "mb", "s3://photos")
            chain = Chain(demo, "coterie-files")
            for step in range(16):
                name = f"s3://photos/{draw.randrange(5)}"
                if name in names and draw.random() < 0.5:
                    names.remove(name)
                    history.append(("rm", name))
                else:
                    local.write_bytes(draw.randbytes(draw.choice((10, 200_000, 1_500_000))))
                    history.append(("cp", draw.choice([local, local, *sorted(names - {name})[:1]]), name))
                    names.add(name)
                does(demo, "fs", *history[-1])
                if step % 4 == 3:
                    compare_with_full(chain, history)
            does(demo, "backup", "verify", chain.last["path"])


main(sql_chains_miss_no_change, file_chains_miss_no_change)
