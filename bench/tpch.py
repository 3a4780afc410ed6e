#!/usr/bin/env python3
"""The 22 queries of TPC-H on one node, beside Debian's PostgreSQL 15 without parallel workers.

Both servers get the same primary keys and indexes on the foreign keys, and are analyzed. The data comes from PyPI's tpchgen-cli and the
queries from Maven's io.trino.tpch:tpch; both are fetched when first needed. Each query runs --runs times, and the median counts.
--memory-mib is the node's `memory` and PostgreSQL's shared_buffers. Sorts and hash tables spill above 64 MiB on both.
The exit code is 1 if a result differs or a query fails. This is not an audited TPC-H result.
"""

import argparse
import contextlib
import json
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import zipfile
from collections.abc import Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import psycopg2  # type: ignore[import-untyped]
import psycopg2.extensions  # type: ignore[import-untyped]

from compare import ROOT
from sql import OneNode, Postgres, settle, wait_until_ready

GENERATOR, QUERIES = "tpchgen-cli==4.0.0", "io.trino.tpch:tpch:1.2"
TABLES = {
    "region": "r_regionkey int PRIMARY KEY, r_name char(25), r_comment varchar(152)",
    "nation": "n_nationkey int PRIMARY KEY, n_name char(25), n_regionkey int, n_comment varchar(152)",
    "supplier": "s_suppkey int PRIMARY KEY, s_name char(25), s_address varchar(40), s_nationkey int, s_phone char(15), "
                "s_acctbal numeric(15, 2), s_comment varchar(101)",
    "customer": "c_custkey int PRIMARY KEY, c_name varchar(25), c_address varchar(40), c_nationkey int, c_phone char(15), "
                "c_acctbal numeric(15, 2), c_mktsegment char(10), c_comment varchar(117)",
    "part": "p_partkey int PRIMARY KEY, p_name varchar(55), p_mfgr char(25), p_brand char(10), p_type varchar(25), p_size int, "
            "p_container char(10), p_retailprice numeric(15, 2), p_comment varchar(23)",
    "partsupp": "ps_partkey int, ps_suppkey int, ps_availqty int, ps_supplycost numeric(15, 2), ps_comment varchar(199), "
                "PRIMARY KEY (ps_partkey, ps_suppkey)",
    "orders": "o_orderkey int PRIMARY KEY, o_custkey int, o_orderstatus char(1), o_totalprice numeric(15, 2), o_orderdate date, "
              "o_orderpriority char(15), o_clerk char(15), o_shippriority int, o_comment varchar(79)",
    "lineitem": "l_orderkey int, l_partkey int, l_suppkey int, l_linenumber int, l_quantity numeric(15, 2), "
                "l_extendedprice numeric(15, 2), l_discount numeric(15, 2), l_tax numeric(15, 2), l_returnflag char(1), "
                "l_linestatus char(1), l_shipdate date, l_commitdate date, l_receiptdate date, l_shipinstruct char(25), "
                "l_shipmode char(10), l_comment varchar(44), PRIMARY KEY (l_orderkey, l_linenumber)",
}
INDEXES = ["nation (n_regionkey)", "supplier (s_nationkey)", "customer (c_nationkey)", "partsupp (ps_suppkey)", "orders (o_custkey)",
           "lineitem (l_partkey, l_suppkey)", "lineitem (l_suppkey)"]


@dataclass
class Measured:
    seconds: float = 0
    cpu_seconds: float = 0
    rows: list[list[str | None]] | None = None
    error: str = ""


class KeptPostgres(Postgres):  # its directory outlives it
    def set_memory(self, mib: int) -> None:
        self.settings = f"-c shared_buffers={mib}MB -c work_mem=64MB -c hash_mem_multiplier=1"

    def start(self) -> None:
        data = self.directory / "0"
        if not data.exists():
            super().start()
            self.stop()
        self.run("pg_ctl", "-D", data, "-w", "-l", self.directory / "0.log", "-o",
                 f"-k '' -h {self.host} -c max_parallel_workers_per_gather=0 {self.settings}", "start")
        self.pids.append(int((data / "postmaster.pid").read_text().split()[0]))

    def stop(self) -> None:
        if self.pids:
            self.run("pg_ctl", "-D", self.directory / "0", "-m", "fast", "stop")
            self.pids.clear()


class KeptNode(OneNode):
    def set_memory(self, mib: int) -> None:
        self.environment["COTERIE_MEMORY"] = f"{mib}MiB"

    def stop(self) -> None:
        subprocess.run([self.binary, "demo", "--stop", "--dir", self.directory], capture_output=True, env=self.environment, check=False)


SERVERS: dict[str, Any] = {"postgresql": KeptPostgres, "coterie": KeptNode}


def process_seconds(pid: int) -> float:
    """The CPU time of a process. /proc counts only hundredths of a second, so this reads the clock of clock_getcpuclockid(3)."""
    return time.clock_gettime(~pid << 3 | 2)


def fetch_queries(downloads: Path) -> dict[int, list[str]]:
    """The statements of each query. Those before the last one create a view."""
    jar = downloads / "tpch-1.2.jar"
    if not jar.exists():
        subprocess.run(["mvn", "--batch-mode", "--quiet", "dependency:copy", f"-Dartifact={QUERIES}", "-DoutputDirectory=."],
                       cwd=downloads, stdout=sys.stderr, check=True)
    with zipfile.ZipFile(jar) as archive:
        texts = {number: archive.read(f"io/trino/tpch/queries/q{number}.sql").decode() for number in range(1, 23)}
    # The first line of each is a comment with semicolons.
    return {number: [part for part in text.split("\n", 1)[1].split(";") if part.strip()] for number, text in texts.items()}


def generate(downloads: Path, scale: str) -> Path:
    """The directory with a CSV file for each table."""
    program, files = downloads / "tools/bin/tpchgen-cli", downloads / f"csv-{scale}"
    if not program.exists():
        subprocess.run([sys.executable, "-m", "pip", "install", "--quiet", "--target", downloads / "tools", GENERATOR],
                       stdout=sys.stderr, check=True)
    if not files.exists():
        partial = downloads / "partial"
        shutil.rmtree(partial, ignore_errors=True)
        subprocess.run([program, "csv", "--scale-factor", scale, "--output-dir", partial], stdout=sys.stderr, check=True)
        partial.rename(files)
    return files


def load(cursor: Any, files: Path) -> None:
    for table, columns in TABLES.items():
        print(f"  loading {table}", file=sys.stderr)
        cursor.execute(f"DROP TABLE IF EXISTS {table} CASCADE")
        # Both servers load a table faster in the transaction that creates it.
        cursor.execute(f"BEGIN; CREATE TABLE {table} ({columns})")
        with (files / f"{table}.csv").open("rb") as file:
            cursor.copy_expert(f"COPY {table} FROM STDIN (FORMAT csv, HEADER)", file, size=1 << 16)
        cursor.execute("COMMIT")
    for index in INDEXES:
        print(f"  indexing {index}", file=sys.stderr)
        cursor.execute(f"CREATE INDEX ON {index}")


def run_query(cursor: Any, statements: list[str], pid: int, runs: int) -> Measured:
    times, cpu_times = [], []
    try:
        for statement in statements[:-1]:
            cursor.execute(statement)
        for _ in range(runs):
            began, before = time.monotonic(), process_seconds(pid)
            cursor.execute(statements[-1])
            times.append(time.monotonic() - began)
            cpu_times.append(process_seconds(pid) - before)
    except psycopg2.Error as error:
        return Measured(error=str(error).splitlines()[0])
    return Measured(statistics.median(times), statistics.median(cpu_times), [list(row) for row in cursor.fetchall()])


@contextlib.contextmanager
def running(system: Any) -> Iterator[Any]:
    """Starts the server, and yields a cursor."""
    try:
        system.start()
        wait_until_ready(system)
        with contextlib.closing(psycopg2.connect(host=system.host, user="postgres", dbname="postgres")) as connection:
            connection.autocommit = True
            yield connection.cursor()
    finally:
        system.stop()


def measure(server: str, scale: str, home: Path, options: argparse.Namespace) -> dict[int, Measured]:
    queries = fetch_queries(options.downloads)
    system = SERVERS[server](options.binary.resolve(), home)
    system.set_memory(options.memory_mib)
    loaded, results = home / f"{server}.loaded", {}
    print(f"scale {scale}: {server}", file=sys.stderr)
    with running(system) as cursor:
        if not loaded.exists():
            load(cursor, generate(options.downloads, scale))
            cursor.execute("VACUUM ANALYZE" if server == "postgresql" else "ANALYZE")
            loaded.touch()
        settle(system, seconds=600)  # after a load of scale 1, shards move between reactors for minutes
        cursor.execute(f"SET statement_timeout = '{options.timeout}s'; SELECT pg_backend_pid()")
        pid = int(cursor.fetchone()[0]) if server == "postgresql" else system.pids[0]
        for number in options.queries:
            one = results[number] = run_query(cursor, queries[number], pid, options.runs)
            print(f"  Q{number}: {one.error or f'{one.seconds:.3f} s, CPU {one.cpu_seconds:.3f} s'}", file=sys.stderr)
            if options.explain and not one.error:
                cursor.execute(f"EXPLAIN ANALYZE {queries[number][-1]}")
                print(*(row[0] for row in cursor.fetchall()), sep="\n", file=sys.stderr)
    return results


def with_kept(path: Path, results: dict[int, Measured]) -> dict[int, Measured]:
    """Adds the results to those of earlier runs in the file, and returns all."""
    kept = {int(number): Measured(**one) for number, one in json.loads(path.read_text()).items()} if path.exists() else {}
    kept.update(results)
    path.write_text(json.dumps({number: asdict(one) for number, one in kept.items()}))
    return kept


def verdict(number: int, theirs: Measured, ours: Measured) -> str:
    if theirs.rows is None or ours.rows is None:
        return ours.error or f"PostgreSQL: {theirs.error}"
    if number == 11:  # it sorts only by its second column, which has ties
        same = [row[1] for row in ours.rows] == [row[1] for row in theirs.rows] and sorted(ours.rows) == sorted(theirs.rows)
        return "equal" if same else "DIFFERENT"
    return "equal" if ours.rows == theirs.rows else "DIFFERENT"


def print_table(scale: str, pairs: dict[int, tuple[Measured, Measured]], summary: bool) -> bool:
    """Returns whether all results are equal. The median and the maximum are shown only then."""
    print(f"| scale {scale} | PostgreSQL ms | Coterie ms | times as long | PostgreSQL CPU ms | Coterie CPU ms | times the CPU | result |")
    print("|---|---|---|---|---|---|---|---|")
    ratios = []
    for number, (theirs, ours) in pairs.items():
        result = verdict(number, theirs, ours)
        if result != "equal":
            print(f"| Q{number} | | | | | | | {result} |")
            continue
        ratios.append((ours.seconds / theirs.seconds, ours.cpu_seconds / theirs.cpu_seconds))
        if summary:
            continue
        print(f"| Q{number} | {theirs.seconds * 1000:,.0f} | {ours.seconds * 1000:,.0f} | {ratios[-1][0]:.1f} "
              f"| {theirs.cpu_seconds * 1000:,.0f} | {ours.cpu_seconds * 1000:,.0f} | {ratios[-1][1]:.1f} | {result} |")
    if ratios and len(ratios) == len(pairs):
        elapsed, cpu = zip(*ratios, strict=True)
        print(f"| median | | | {statistics.median(elapsed):.2f} | | | {statistics.median(cpu):.2f} | |")
        print(f"| maximum | | | {max(elapsed):.1f} | | | {max(cpu):.1f} | |")
    print()
    return len(ratios) == len(pairs)


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, default=ROOT / "build/release/coterie")
    parser.add_argument("--scales", nargs="+", default=["0.1", "1"])
    parser.add_argument("--queries", nargs="*", type=int, choices=range(1, 23), default=range(1, 23), metavar="N",
                        help="default: all; without a number, only load")
    parser.add_argument("--only", choices=SERVERS, help="run one server, and compare with the other's results in --keep")
    parser.add_argument("--keep", type=Path, metavar="DIRECTORY", help="keep the loaded servers and their results there, and reuse them")
    parser.add_argument("--downloads", type=Path, default=ROOT / "build/tpch", help="for the generator, its files and the queries")
    parser.add_argument("--memory-mib", type=int, default=4096, help="for each server; the default holds scale 1")
    parser.add_argument("--runs", type=int, default=3)
    parser.add_argument("--timeout", type=int, default=600, help="seconds for one query")
    parser.add_argument("--explain", action="store_true", help="also print each plan, with EXPLAIN ANALYZE")
    parser.add_argument("--summary", action="store_true", help="print only the median and the maximum")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    options.downloads = options.downloads.resolve()
    options.downloads.mkdir(parents=True, exist_ok=True)
    psycopg2.extensions.string_types.clear()  # every value stays text
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the servers are stopped
    equal = True
    for scale in options.scales:
        with tempfile.TemporaryDirectory(prefix="servers-", dir=options.downloads) as temporary:
            home = options.keep.resolve() / scale if options.keep else Path(temporary)
            home.mkdir(parents=True, exist_ok=True)
            measured = {server: measure(server, scale, home, options) for server in SERVERS if options.only in (None, server)}
            theirs, ours = (with_kept(home / f"{server}.json", measured.get(server, {})) for server in SERVERS)
            if pairs := {number: (theirs[number], ours[number]) for number in options.queries if number in theirs and number in ours}:
                equal &= print_table(scale, pairs, options.summary)
    return 0 if equal else 1


if __name__ == "__main__":
    sys.exit(main())
