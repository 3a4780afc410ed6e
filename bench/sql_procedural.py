#!/usr/bin/env python3
"""PL/pgSQL, triggers and a large catalog on one node, beside Debian's PostgreSQL 15.

usage: bench/sql_procedural.py [--only loop|trigger|catalog] [--iterations N] [--rows N] [--tables N] [--rounds N] [--binary PATH]

`loop` calls a PL/pgSQL function that does arithmetic in a loop. `trigger` inserts rows into a table whose row trigger writes an audit
row, with one statement for all rows and with one for each. `catalog` runs CREATE TABLE, each in its own transaction, in a database of
100 tables and then of --tables. CPU time is that of the whole server, including its background work.
"""

import argparse
import statistics
import time
from pathlib import Path

import psycopg2  # type: ignore[import-untyped]

from compare import arguments, in_turns
from sql import OneNode, Postgres, run, settle, wait_until_ready

LOOP = """CREATE FUNCTION churn(n integer) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    total bigint := 0;
BEGIN
    FOR i IN 1..n LOOP
        IF i % 3 = 0 THEN total := total + i; ELSE total := total - 1; END IF;
    END LOOP;
    RETURN total;
END $$"""
TRIGGER = """CREATE TABLE item (id bigserial PRIMARY KEY, amount integer);
CREATE TABLE audit (item bigint PRIMARY KEY, operation text, amount integer);
CREATE FUNCTION record_item() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO audit VALUES (NEW.id, TG_OP, NEW.amount);
    RETURN NULL;
END $$;
CREATE TRIGGER audited AFTER INSERT ON item FOR EACH ROW EXECUTE FUNCTION record_item()"""
TABLE = "CREATE TABLE {} (id integer PRIMARY KEY, name text NOT NULL, amount integer CHECK (amount > 0))"
# Without an index, for which PostgreSQL would sync a file.
FILLER = "CREATE TABLE {} (id integer NOT NULL, day date, amount integer CHECK (amount > 0))"
CLIENTS, TRANSACTIONS = 8, 2000  # of single INSERTs, for each client
SMALL_CATALOG, TIMED_TABLES, TABLES_AT_ONCE = 100, 100, 100
REPEATS = 5

System = Postgres | OneNode
Figures = dict[str, dict[str, float]]


def query(cursor: psycopg2.extensions.cursor, text: str) -> object:
    cursor.execute(text)
    return cursor.fetchone()[0] if cursor.description else None


def cost(system: System, cursor: psycopg2.extensions.cursor, statements: list[str], units: int) -> dict[str, float]:
    """Microseconds for each of the units of work that the statements do."""
    began, before = time.monotonic(), system.cpu()
    for statement in statements:
        cursor.execute(statement)
    return {"elapsed us": (time.monotonic() - began) * 1e6 / units, "server CPU us": (system.cpu() - before) * 1e6 / units}


def measure_loop(system: System, cursor: psycopg2.extensions.cursor, iterations: int) -> Figures:
    cursor.execute(LOOP)
    if query(cursor, "SELECT churn(9)") != 12:
        raise RuntimeError(f"{system.name}: the loop has a wrong result")
    return {"PL/pgSQL loop, 1,000 iterations": cost(system, cursor, [f"SELECT churn({iterations})"], iterations // 1000)}


def measure_trigger(system: System, cursor: psycopg2.extensions.cursor, rows: int, directory: Path) -> Figures:
    cursor.execute(TRIGGER)
    settle(system)
    batch = "INSERT INTO item (amount) SELECT n FROM generate_series(1, 1000) n"
    figures = {"row trigger, a row of an INSERT of 1,000": cost(system, cursor, [batch] * (rows // 1000), rows)}
    script = directory / "insert.sql"
    script.write_text("INSERT INTO item (amount) VALUES (1);\n")
    settle(system)
    before = system.cpu()
    run("pgbench", system, "-n", "-M", "prepared", "-c", CLIENTS, "-t", TRANSACTIONS, "-f", script)
    spent = system.cpu() - before
    figures[f"row trigger, an INSERT of one row, {CLIENTS} clients"] = {"server CPU us": spent * 1e6 / (CLIENTS * TRANSACTIONS)}
    if query(cursor, "SELECT count(*) FROM audit") != rows // 1000 * 1000 + CLIENTS * TRANSACTIONS:
        raise RuntimeError(f"{system.name}: audit rows are missing")
    return figures


def measure_catalog(system: System, cursor: psycopg2.extensions.cursor, tables: int) -> Figures:
    figures, existing = {}, 0
    timed = [f"timed_{n}" for n in range(TIMED_TABLES)]
    for size in (SMALL_CATALOG, tables):
        for first in range(existing, size, TABLES_AT_ONCE):
            cursor.execute(";".join(FILLER.format(f"table_{n}") for n in range(first, min(size, first + TABLES_AT_ONCE))))
        existing, samples = size, []
        # One pass is too short for the 10 ms steps in which /proc counts CPU time.
        for _ in range(REPEATS):
            time.sleep(0.5)
            samples.append(cost(system, cursor, [TABLE.format(name) for name in timed], len(timed)))
            cursor.execute(f"DROP TABLE {', '.join(timed)}")
        figures[f"CREATE TABLE beside {size:,} tables"] = {name: statistics.mean(one[name] for one in samples) for name in samples[0]}
    return figures


def measure(system: System, options: argparse.Namespace, directory: Path) -> Figures:
    wait_until_ready(system)
    connection = psycopg2.connect(host=system.host, user="postgres", dbname="postgres")
    connection.autocommit = True
    cursor = connection.cursor()
    figures: Figures = {}
    try:
        settle(system)  # by then, a new cluster has the newest format version
        if options.only in (None, "loop"):
            figures |= measure_loop(system, cursor, options.iterations)
        if options.only in (None, "trigger"):
            figures |= measure_trigger(system, cursor, options.rows, directory)
        if options.only in (None, "catalog"):
            figures |= measure_catalog(system, cursor, options.tables)
    finally:
        connection.close()
    return figures


def main() -> None:
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--only", choices=["loop", "trigger", "catalog"])
    parser.add_argument("--iterations", type=int, default=10_000_000)
    parser.add_argument("--rows", type=int, default=200_000)
    parser.add_argument("--tables", type=int, default=10_000)
    rounds = in_turns([Postgres, OneNode], measure, parser.parse_args())
    print("| load | figure | PostgreSQL | Coterie | times as much |\n|---|---|---|---|---|")
    for load, figures in rounds[Postgres.name][0].items():
        for figure in figures:
            theirs, ours = (statistics.median(one[load][figure] for one in rounds[kind.name]) for kind in (Postgres, OneNode))
            print(f"| {load} | {figure} | {theirs:,.1f} | {ours:,.1f} | {ours / max(theirs, 1e-9):.2f} |")


if __name__ == "__main__":
    main()
