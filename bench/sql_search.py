#!/usr/bin/env python3
"""Selective searches through GIN indexes on one node, beside Debian's PostgreSQL 15.

usage: bench/sql_search.py [--rows N [N ...]] [--seconds N] [--rounds N] [--binary PATH]

Each row has a text and a jsonb document, each with a key that 10 rows share and one that a tenth of the rows have. One client sends
prepared statements, each for a random rare key, and fetches the 10 rows. The table is reloaded for each size, and then indexed.
"""

import argparse
import re
import statistics
from pathlib import Path

import psycopg2  # type: ignore[import-untyped]

from compare import arguments, in_turns
from sql import OneNode, Postgres, run, settle, wait_until_ready

MATCHES = 10
# The rows of a rare key lie far apart. As `rare` is a multiple of 10, they all have the same frequent key.
TABLE = """CREATE TABLE document AS SELECT n AS id, format('item%s in class%s', n % {rare}, n % 10) AS body,
    jsonb_build_object('item', n % {rare}, 'class', n % 10) AS attributes FROM generate_series(1, {rows}) n"""
INDEXES = ["CREATE INDEX ON document USING gin (to_tsvector('english', body))",
           "CREATE INDEX ON document USING gin (attributes jsonb_path_ops)"]
WORDS = "SELECT id, body FROM document WHERE to_tsvector('english', body) @@ "
CONTAINS = "SELECT id, body FROM document WHERE attributes @> "
SEARCHES = {
    "text, a rare word": WORDS + "to_tsquery('english', 'item' || :item::int)",
    "text, a rare and a frequent word": WORDS + "to_tsquery('english', 'item' || :item::int || ' & class' || :class::int)",
    "jsonb, a rare value": CONTAINS + "jsonb_build_object('item', :item::int)",
    "jsonb, a rare and a frequent value": CONTAINS + "jsonb_build_object('item', :item::int, 'class', :class::int)",
}

System = Postgres | OneNode


def load(system: System, rows: int) -> None:
    connection = psycopg2.connect(host=system.host, user="postgres", dbname="postgres")
    connection.autocommit = True
    try:
        cursor = connection.cursor()
        table = TABLE.format(rows=rows, rare=rows // MATCHES)
        for statement in ["DROP TABLE IF EXISTS document", table, *INDEXES, "VACUUM ANALYZE document"]:
            cursor.execute(statement)
        for name, search in SEARCHES.items():
            cursor.execute(search.replace(":item", "13").replace(":class", "3"))
            if cursor.rowcount != MATCHES:
                raise RuntimeError(f"{system.name}: {name}: {cursor.rowcount} rows")
    finally:
        connection.close()


def latency_us(system: System, script: Path, seconds: int) -> float:
    out = run("pgbench", system, "-n", "-M", "prepared", "-T", seconds, "-f", script)
    rate = re.search(r"tps = ([\d.]+)", out)
    if rate is None:
        raise RuntimeError(f"{system.name}: {out}")
    return 1e6 / float(rate[1])


def measure(system: System, options: argparse.Namespace, directory: Path) -> dict[str, float]:
    wait_until_ready(system)
    settle(system)  # by then, a new cluster has the newest format version
    script, figures = directory / "search.sql", {}
    for rows in options.rows:
        load(system, rows)
        settle(system)
        for name, search in SEARCHES.items():
            script.write_text(f"\\set item random(0, {rows // MATCHES - 1})\n\\set class :item % 10\n{search};\n")
            latency_us(system, script, max(options.seconds // 2, 1))  # fills the caches
            figures[f"{name} | {rows:,}"] = latency_us(system, script, options.seconds)
    return figures


def main() -> None:
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--seconds", type=int, default=6)
    parser.add_argument("--rows", type=int, nargs="+", default=[100_000, 1_000_000], help="multiples of 100")
    rounds = in_turns([Postgres, OneNode], measure, parser.parse_args())
    print("| search | rows | PostgreSQL, us | Coterie, us | times as much |\n|---|---|---|---|---|")
    for figure in sorted(rounds[Postgres.name][0], key=lambda name: name.split(" | ")[0]):
        theirs, ours = (statistics.median(one[figure] for one in rounds[kind.name]) for kind in (Postgres, OneNode))
        print(f"| {figure} | {theirs:,.0f} | {ours:,.0f} | {ours / theirs:.2f} |")


if __name__ == "__main__":
    main()
