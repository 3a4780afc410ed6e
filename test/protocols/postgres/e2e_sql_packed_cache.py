#!/usr/bin/env python3
"""The cache of packed blocks: the engine reads that it saves, and a drawn history with the cache off, tiny and on."""

import io
import os
import random
import re

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_pushdown import fetch, shards
from protocols.postgres.e2e_sql_range_deletes import changes, metric, serve
from protocols.postgres.e2e_sql_sessions import expect, session

SEED = int(os.environ.get("SEED", "1"))
STEPS = int(os.environ.get("STEPS", "60"))


def copy(connection, table, rows):
    with connection.cursor() as cursor:
        cursor.copy_expert(f"COPY {table} FROM STDIN", io.StringIO("".join("\t".join(map(str, row)) + "\n" for row in rows)))


def repeated_reads_skip_the_engine():
    rows = 20_000
    with SqlCluster(nodes=1, table_shards=0, stable_leaders=True) as demo:
        serve(demo)
        with session(demo) as one:
            def reads_of(*statements):
                before = metric(demo, "engine_reads")
                expect(one, *statements)
                return metric(demo, "engine_reads") - before

            def becomes_cheap(what, statement, rows_read):
                # Background work, such as converting the loaded rows, can only add to the count.
                wait_for(what, lambda: reads_of(statement) <= 0.02 * rows_read, evidence=lambda: reads_of(statement))

            expect(one, "CREATE TABLE item (id int PRIMARY KEY, amount int)")
            copy(one, "item", ((n, 1) for n in range(rows)))
            keys = ",".join(map(str, range(0, rows, 4)))
            becomes_cheap("lookups load their blocks", (f"SELECT sum(amount) FROM item WHERE id IN ({keys})", [(rows // 4,)]), rows // 4)
            becomes_cheap("a repeated scan reads no engine", ("SELECT sum(amount) FROM item", [(rows,)]), rows)
            becomes_cheap("nor does a backward scan", (f"SELECT id FROM item ORDER BY id DESC OFFSET {rows - 1} LIMIT 1", [(0,)]), rows)
            loaded, hits = metric(demo, "packed_loaded_records"), metric(demo, "packed_reads")
            changes(one, "UPDATE item SET amount = 2 WHERE mod(id, 200) = 0", 100)
            expect(one, ("SELECT sum(amount) FROM item", [(rows + 100,)]))
            claim(metric(demo, "packed_loaded_records") - loaded < rows / 4, "writes keep their blocks cached")
            claim(metric(demo, "packed_reads") - hits >= rows, "cached reads are counted")


def a_dropped_table_leaves_the_cache():
    rows, width = 4000, 200
    with SqlCluster(nodes=1, table_shards=0, stable_leaders=True) as demo:
        serve(demo)
        with session(demo) as one:
            def cached_tables():
                found = re.search(r'^coterie_cache_bytes{cache="packed"} (\S+)', fetch(demo, "/metrics"), re.MULTILINE)
                return float(found[1]) // (rows * width)

            def scan_both():
                expect(one, *((f"SELECT sum(length(note)) FROM {table}", [(rows * width,)]) for table in ("dropped", "kept")))
                return cached_tables()

            for table in ("dropped", "kept"):
                expect(one, f"CREATE TABLE {table} (id int PRIMARY KEY, note text)")
                copy(one, table, ((n, "x" * width) for n in range(rows)))
            wait_for("both tables are cached", lambda: scan_both() >= 2, evidence=cached_tables)
            expect(one, "DROP TABLE dropped")
            wait_for("only the other table stays cached", lambda: cached_tables() == 1, evidence=cached_tables)


class History:
    """Drawn writes to a table, and to a dictionary that says what reads must return."""

    def __init__(self, connection):
        self.connection, self.random, self.rows = connection, random.Random(SEED), {}
        expect(connection, "CREATE TABLE item (id int PRIMARY KEY, code int, note text)", "SET work_mem = '64kB'")

    def load(self, low):
        new = {n: self.random.randrange(1000) for n in range(low, low + 500) if n not in self.rows}
        copy(self.connection, "item", ((n, code, "x" * 150) for n, code in new.items()))
        self.rows.update(new)

    def write(self):
        kind, low = self.random.choice(("load", "update", "update", "delete", "thin out")), self.random.randrange(1500)
        high = low + self.random.choice((1, 10, 300))
        chosen = [n for n in self.rows if low <= n < high and (kind != "thin out" or n % 3 == 0)]
        where = f"id >= {low} AND id < {high}" + (" AND mod(id, 3) = 0" if kind == "thin out" else "")
        if kind == "load":
            self.load(low)
        elif kind == "update":
            changes(self.connection, f"UPDATE item SET code = code + 1 WHERE {where}", len(chosen))
            self.rows.update({n: self.rows[n] + 1 for n in chosen})
        else:
            changes(self.connection, f"DELETE FROM item WHERE {where}", len(chosen))
            for n in chosen:
                del self.rows[n]
        return low

    def check(self, connection, rows, low, high):
        inside = sorted(row for row in rows.items() if low <= row[0] < high)
        keys = self.random.sample(range(low, high), 20)
        select = f"SELECT id, code FROM item WHERE id >= {low} AND id < {high} ORDER BY id"
        expect(connection, self.random.choice(((select, inside), (f"{select} DESC", inside[::-1]))),
               (f"SELECT id, code FROM item WHERE id IN {tuple(keys)} ORDER BY id", [row for row in inside if row[0] in keys]))


def run_history(size):
    environment = {"COTERIE_KNOB_SEED": str(SEED), "COTERIE_PACKED_CACHE": size}
    with SqlCluster(nodes=1, table_shards=0, stable_leaders=True, environment=environment) as demo:
        serve(demo)
        with session(demo) as one, session(demo) as old:
            history = History(one)
            history.check(one, {}, 0, 2000)  # The first load then meets a cached, empty interval.
            history.load(500)
            snapshot, before = dict(history.rows), shards(demo)
            expect(old, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY")
            history.check(old, snapshot, 0, 2000)
            for step in range(STEPS):
                if step == STEPS // 2:
                    history.check(old, snapshot, 0, 2000)
                    expect(old, "COMMIT")
                    does(demo, "shard", "limit", "postgres", "--split-bytes", "128KiB", "--merge", "no")
                low = history.write()
                history.check(one, history.rows, low - 50, low + 350)
            wait_for("the shard splits", lambda: shards(demo) > before)
            history.check(one, history.rows, 0, 2000)
        claim(metric(demo, "engine_ingested_records") > 0, "the history has ingested files")
        if size != "0":
            claim(metric(demo, "packed_reads") > 1000, "the cache has answered")
        if size == "16KiB":
            claim(metric(demo, "packed_evicted_bytes") > 0, "the tiny cache has evicted blocks")


def results_do_not_depend_on_the_cache():
    for size in ("0", "16KiB", "auto"):
        run_history(size)


if __name__ == "__main__":
    main(repeated_reads_skip_the_engine, a_dropped_table_leaves_the_cache, results_do_not_depend_on_the_cache)
