#!/usr/bin/env python3
"""Drawn SQL statements give PostgreSQL's results while every batch size, page size and threshold is tiny.

STATEMENTS sets their number and SEED the first seed. A node gets new knobs for every 5,000 statements, and at least twice.
"""

import os
import random
import runpy
from pathlib import Path

from demo_cluster import claim, main
from protocols.postgres.indexed_sql import IndexedDraw
from protocols.postgres.sql_peer import Pair, run_beside_postgres

STATEMENTS, SEED = int(os.environ.get("STATEMENTS", "2000")), int(os.environ.get("SEED", "1"))
NODES = max(2, STATEMENTS // 5000)
EXPRESSIONS = runpy.run_path(str(Path(__file__).resolve().parents[2] / "sql/draw"))


def expression_script(seed, count):
    draw = EXPRESSIONS["Draw"](seed)
    for table in EXPRESSIONS["TABLES"]:
        rows = ", ".join(f"({draw.number()}, {draw.number()}, {draw.one(draw.number, lambda: 'NULL')})" for _ in range(5))
        yield (f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} (col0 int, col1 int, col2 int); CREATE INDEX ON {table} (col0, col1);"
               f"INSERT INTO {table} VALUES {rows}"), True
    yield from ((draw.query()[1], False) for _ in range(count))


def results_do_not_depend_on_knobs():
    total = failed = 0
    for seed in range(SEED, SEED + NODES):
        rng = random.Random(seed)
        with Pair(knob_seed=seed) as pair:
            while pair.count < STATEMENTS / NODES:
                for text, ordered in (*IndexedDraw(rng).script(150), *expression_script(rng.random(), 20)):
                    failed += not pair.compare(text, ordered)
                    pair.claim_equal(f"seed {seed}, statement {pair.count}")  # after a difference, the tables may differ too
            total += pair.count
        print(f"seed {seed}: {total} statements are equal so far, {failed} of them errors", flush=True)
    claim(failed < total / 50, "nearly all statements are valid", failed)


if __name__ == "__main__":
    run_beside_postgres()
    main(results_do_not_depend_on_knobs, seconds=1000 + STATEMENTS // 20)
