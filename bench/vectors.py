#!/usr/bin/env python3
"""Nearest-neighbor searches on one node, beside pgvector from conda-forge.

usage: bench/vectors.py [--rows N] [--dimensions N] [--clusters N] [--spread X] [--queries N] [--only SYSTEM] [--binary PATH]

The vectors are drawn around random centers. Both servers build an hnsw index with the default options, pgvector within its memory and
with its parallel workers. One client sends prepared queries for the 10 nearest rows. Each line reports the lowest hnsw.ef_search at
which the recall reaches its goal, or else the highest. Coterie then has every row replaced by one of other clusters.
"""

import argparse
import importlib
import io
import statistics
import struct
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import psycopg2  # type: ignore[import-untyped]

from compare import ROOT, arguments, in_turns
from sql import OneNode, Postgres, settle, wait_until_ready

PACKAGES = ROOT / "build/release/pgvector_peer"
WIDTHS = (10, 20, 40, 80, 160, 320, 640, 1000)
Lines = dict[str, str]


class Pgvector(Postgres):
    name = "pgvector"

    def run(self, program: str, *words: str) -> None:
        super().run(PACKAGES / "conda/env/bin" / program, *words)


class Vectors:
    """The rows of a table, and queries from the same clusters."""

    def __init__(self, options: argparse.Namespace, seed: int) -> None:
        random = importlib.import_module("numpy").random.default_rng(seed)
        centers = random.standard_normal((options.clusters, options.dimensions), "f4")
        self.rows, self.queries = (
            centers[random.integers(options.clusters, size=count)]
            + options.spread * random.standard_normal((count, options.dimensions), "f4")
            for count in (options.rows, options.queries))

    def copy(self, cursor: Any, table: str) -> None:
        size = self.rows.shape[1]
        data = b"".join(struct.pack(">hiiiiihh", 3, 4, n, 4, n % 100, 4 + 4 * size, size, 0) + row.tobytes()
                        for n, row in enumerate(self.rows.astype(">f4")))
        cursor.copy_expert(f"COPY {table} FROM STDIN (FORMAT binary)", io.BytesIO(b"PGCOPY\n\xff\r\n\0" + bytes(8) + data + b"\xff\xff"))

    def nearest(self, step: int) -> list[set[int]]:
        """For each query, among the rows whose ID is a multiple of `step`."""
        rows = self.rows[::step]
        distances = (rows * rows).sum(1) - 2 * self.queries @ rows.T
        return [set((one.argpartition(10)[:10] * step).tolist()) for one in distances]


def search(cursor: Any, vectors: Vectors, step: int, goal: float = 0.95) -> str:
    where = "WHERE kind = 0" if step > 1 else ""
    cursor.execute(f"DEALLOCATE ALL; PREPARE near (vector) AS SELECT id FROM item {where} ORDER BY v <-> $1 LIMIT 10")
    texts = [f"EXECUTE near ('[{','.join(query.astype(str))}]')" for query in vectors.queries]
    expected = vectors.nearest(step)
    for width in WIDTHS:
        cursor.execute(f"SET hnsw.ef_search = {width}")
        for _ in range(2):  # the first pass fills the caches
            hits, times = 0, []
            for text, nearest in zip(texts, expected, strict=True):
                began = time.perf_counter()
                cursor.execute(text)
                times.append(time.perf_counter() - began)
                hits += len(nearest & {row[0] for row in cursor})
        recall = hits / 10 / len(texts)
        line = f"{1000 * statistics.mean(times):.2f} ms, recall {recall:.3f} at {width}"
        print(line, file=sys.stderr)
        if recall >= goal:
            break
    return line


def timed(cursor: Any, *statements: str) -> str:
    began = time.perf_counter()
    for statement in statements:
        cursor.execute(statement)
    line = f"{time.perf_counter() - began:.1f} s"
    print(statements[0], line, file=sys.stderr)
    return line


def measure(system: Postgres | OneNode, options: argparse.Namespace, _directory: Path) -> Lines:
    wait_until_ready(system)
    settle(system)  # by then, a new cluster has the newest format version
    connection = psycopg2.connect(host=system.host, user="postgres", dbname="postgres")
    connection.autocommit = True
    cursor, vectors, lines = connection.cursor(), Vectors(options, 1), {}
    cursor.execute("CREATE EXTENSION vector")
    cursor.execute(f"CREATE TABLE item (id int PRIMARY KEY, kind int, v vector({options.dimensions}))")
    cursor.execute("SET maintenance_work_mem = '2GB'; SET hnsw.iterative_scan = strict_order")
    vectors.copy(cursor, "item")
    cursor.execute("VACUUM ANALYZE item")
    settle(system)
    lines["building the index"] = timed(cursor, "CREATE INDEX ON item USING hnsw (v vector_l2_ops)")
    cursor.execute("SET enable_seqscan = off")
    settle(system)
    lines["a query, for a recall of 0.95"] = search(cursor, vectors, 1)
    lines["for a recall of 0.999"] = search(cursor, vectors, 1, goal=0.999)
    lines["under a filter of 1 %"] = search(cursor, vectors, 100)
    if isinstance(system, OneNode):
        vectors = Vectors(options, 2)
        cursor.execute("CREATE TABLE other (LIKE item, PRIMARY KEY (id))")
        vectors.copy(cursor, "other")
        updates = [f"UPDATE item SET v = o.v FROM other o WHERE o.id = item.id AND o.id BETWEEN {n} AND {n + 999}"
                   for n in range(0, options.rows, 1000)]
        lines["replacing every row"] = timed(cursor, *updates, "DROP TABLE other", "VACUUM item")
        settle(system)
        lines["a query after that"] = search(cursor, vectors, 1)
        lines["under the filter after that"] = search(cursor, vectors, 100)
    connection.close()
    return lines


def medians(rounds: list[Lines]) -> Lines:
    """Each line begins with its time, and comes whole from the round with the median time."""
    return {name: sorted((lines[name] for lines in rounds), key=lambda line: float(line.split()[0]))[len(rounds) // 2]
            for name in rounds[0]}


def main() -> None:
    parser = arguments()
    parser.set_defaults(rounds=1)
    for name, default in (("rows", 100_000), ("dimensions", 384), ("clusters", 1000), ("spread", 0.5), ("queries", 100)):
        parser.add_argument(f"--{name}", type=type(default), default=default)
    parser.add_argument("--only", choices=[Pgvector.name, OneNode.name])
    options = parser.parse_args()
    subprocess.run([sys.executable, ROOT / "test/redis_software/packages.py", PACKAGES, ROOT / "test/protocols/postgres/pgvector_peer"],
                   check=True, stdout=sys.stderr)
    sys.path.append(str(PACKAGES / "python/lib"))
    rounds = in_turns([kind for kind in (Pgvector, OneNode) if options.only in (None, kind.name)], measure,
                      options)
    print("| figure | pgvector | Coterie |\n|---|---|---|")
    theirs, ours = (medians(rounds.get(kind.name, [{}])) for kind in (Pgvector, OneNode))
    for name in ours or theirs:
        print(f"| {name} | {theirs.get(name, '')} | {ours.get(name, '')} |")


if __name__ == "__main__":
    main()
