#!/usr/bin/env python3
"""SQL beside Debian's PostgreSQL 15: the same machine, disk, programs and tables, in turns.

usage: bench/sql.py [--only LINE,...] [--nodes 1,3] [--rounds N] [--no-postgres] [--clients N] [--seconds S] [--scale N]
       [--protocol simple|extended|prepared] [--reactors N|auto] [--rows N,...] [--binary PATH] [--json FILE]

  select, tpcb   pgbench -S and its TPC-B-like transaction, after the standard `pgbench -i`
  leases         those two again with leader leases, on three nodes
  hot            serializable transactions that move an amount between two of 100 rows
  bulk           all of copy, sort, join, index, delete-half, group and delete, on one node, for each size in --rows;
                 PostgreSQL gets the first

One line, quickly: bench/sql.py --only index --rows 200000 --rounds 1 --no-postgres

PostgreSQL is as Debian sets it up, with fsync on and over TCP, but its shared buffers are as large as a node's whole memory. One node
is compared with one server, and three nodes with a primary and two standbys; in both, two servers have each write on their disks. CPU time
is that of all servers together, from /proc, and on a busy machine it is the figure to go by. Nothing here passes or fails.
"""

import argparse
import datetime
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from typing import NamedTuple

from compare import Coterie, arguments, commit, cpu_seconds, in_turns, machine

BIN = Path("/usr/lib/postgresql/15/bin")
ADDRESS = "127.0.65.1"
MEMORY_MIB = 512  # of a demo's node
LOADS = {"select": ("point select, pgbench -S", ["-S"]), "tpcb": ("TPC-B-like transaction", [])}
HOT = """\\set a random(1, 100)
\\set b random(1, 100)
BEGIN ISOLATION LEVEL SERIALIZABLE;
UPDATE hot SET amount = amount - 1 WHERE id = :a;
UPDATE hot SET amount = amount + 1 WHERE id = :b;
COMMIT;
"""
FIGURES = [("per_second", "calls/s", True), ("latency_ms", "latency ms", False), ("cpu_us", "server CPU us/call", False),
           ("sent_back", "% sent back (40001, 40P01)", False)]
COUNTERS = {"requests to shards": "coterie_transaction_requests_total", "heartbeat rounds": "coterie_raft_read_rounds_total",
            "log entries": "coterie_raft_proposed_entries_total", "disk syncs": "coterie_wal_syncs_total"}
TOTALS = {"compactions in the run": "coterie_engine_compactions_total"}

Figures = dict[str, float]
Rounds = dict[str, list[dict[str, Figures]]]  # by system, round and load


class Bulk(NamedTuple):
    label: str
    needs: int  # how many of SETUP's steps
    statements: list[str]  # the last one is timed
    leaves: int  # the same afterwards; 0: the table must be created again
    grows: bool = True  # it also runs with the larger sizes


COPY, INDEX = "\\copy bulk FROM '{file}'", "CREATE INDEX ON bulk (amount)"
SETUP = ["DROP TABLE IF EXISTS bulk; CREATE TABLE bulk (id int PRIMARY KEY, shop int, amount int, name text)", COPY, INDEX]
BULK = {"copy": Bulk("COPY", 1, [COPY], 2),
        "sort": Bulk("ORDER BY", 2, ["SELECT * FROM bulk ORDER BY amount, id"], 2, grows=False),
        "join": Bulk("self-join", 2, ["SELECT count(*) FROM bulk a JOIN bulk b ON a.amount = b.id"], 2, grows=False),
        "index": Bulk("CREATE INDEX", 2, [INDEX], 3),
        "delete-half": Bulk("DELETE of half", 3, ["DELETE FROM bulk WHERE shop < 50"], 0),
        "group": Bulk("GROUP BY directly after COPY", 1, [COPY, "SELECT shop, count(*), sum(amount) FROM bulk GROUP BY shop"], 2),
        "delete": Bulk("DELETE of all", 3, ["DELETE FROM bulk"], 0)}
LINES = [*LOADS, "leases", "hot", *BULK]


class Postgres:
    name, nodes = "postgresql", 1
    host = "127.0.65.11"

    def __init__(self, _binary, directory):
        self.directory, self.pids = directory / "postgresql", []

    def run(self, program, *words):
        """As whoever may: the server does not run as root."""
        owner = ["runuser", "-u", "postgres", "--"] if os.getuid() == 0 else []
        subprocess.run([*owner, BIN / program, *words], check=True, capture_output=True, cwd="/")

    def start(self):
        self.directory.mkdir()
        if os.getuid() == 0:
            self.directory.parent.chmod(0o755)
            shutil.chown(self.directory, "postgres")
        self.run("initdb", "-D", self.directory / "0", "-U", "postgres", "-A", "trust", "--locale=C", "--encoding=UTF8")
        with (self.directory / "0/postgresql.conf").open("a") as settings:
            settings.write(f"shared_buffers = {MEMORY_MIB}MB\n")
        for number in range(self.nodes):
            data = self.directory / str(number)
            if number > 0:
                self.run("pg_basebackup", "-h", self.host, "-U", "postgres", "-D", data, "-R", "-c", "fast")
            standbys = "ANY 1 (*)" if self.nodes > 1 else ""
            self.run("pg_ctl", "-D", data, "-w", "-l", self.directory / f"{number}.log", "-o",
                     f"-k '' -h {self.host} -p {5432 + number} -c max_parallel_workers_per_gather=0 "
                     f"-c 'synchronous_standby_names={standbys}'", "start")
            self.pids.append(int((data / "postmaster.pid").read_text().split()[0]))

    def cpu(self):
        return sum(map(self.cpu_of, self.pids))

    def counters(self) -> Figures:
        return {}

    def set_leases(self, _value):
        """A primary always reads without asking its standbys."""

    def cpu_of(self, pid):
        """Of the server and all that it has ever started."""
        fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        ended = sum(map(int, fields[13:15])) / os.sysconf("SC_CLK_TCK")
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
        try:
            return cpu_seconds([pid, *children]) + ended
        except (FileNotFoundError, ProcessLookupError):  # a client's process has ended meanwhile
            return self.cpu_of(pid)

    def stop(self):
        for number in range(len(self.pids)):
            self.run("pg_ctl", "-D", self.directory / str(number), "-m", "immediate", "stop")
        shutil.rmtree(self.directory, ignore_errors=True)


class ReplicatedPostgres(Postgres):
    name, nodes = "postgresql with standbys", 3


class OneNode(Coterie):
    name, nodes = "one node", 1
    first_address = host = ADDRESS
    reactors: str | None = None

    def start(self):
        # A node that is alone may use every core, as PostgreSQL does and as `coterie start` does by default.
        self.environment["COTERIE_REACTORS"] = self.reactors or ("auto" if self.nodes == 1 else "1")
        self.environment["COTERIE_CLOCK_SOURCE"] = "1ms"  # the nodes read the same clock
        super().start()

    def cpu(self):
        return cpu_seconds(self.pids)

    def counters(self) -> Figures:
        """Of all nodes together."""
        text = ""
        for endpoint in self.endpoints:
            with urllib.request.urlopen(f"http://{endpoint}/metrics", timeout=60) as response:
                text += response.read().decode()
        return {label: sum(map(float, re.findall(rf"^{metric}(?:{{.*}})? (\S+)$", text, re.M)))
                for label, metric in (COUNTERS | TOTALS).items()}

    def set_leases(self, value):
        subprocess.run([self.binary, "set", "leader_leases", value, "--keyspace", "postgres", "--dir", self.directory],
                       check=True, capture_output=True, env=self.environment)


class ThreeNodes(OneNode):
    name, nodes = "three nodes", 3


def run(program, system, *words):
    done = subprocess.run([BIN / program, "-h", system.host, "-U", "postgres", *map(str, words), "postgres"],
                          capture_output=True, text=True)
    if done.returncode != 0:
        raise RuntimeError(f"{system.name}: {program} {words}: {done.stdout}{done.stderr}")
    return done.stdout


def wait_until_ready(system):
    for _ in range(100):
        ready = subprocess.run([BIN / "psql", "-X", "-h", system.host, "-U", "postgres", "-c", "SELECT 1", "postgres"],
                               capture_output=True)
        if ready.returncode == 0:
            return
        time.sleep(0.2)
    raise RuntimeError(f"{system.name} does not serve SQL")


def settle(system: Postgres | OneNode, seconds: int = 60) -> float:
    """Waits until the servers have been idle for a second, and returns the CPU seconds that they used until then."""
    first = system.cpu()
    for _ in range(seconds):
        before = system.cpu()
        time.sleep(1)
        if system.cpu() - before < 0.05 * len(system.pids):
            break
    return system.cpu() - first


def measure_load(system: Postgres | OneNode, words: list, options: argparse.Namespace, reports: list[str] | None = None) -> Figures:
    """CPU time and counters include the work after the last reply. `reports` gets all that pgbench prints."""
    settle(system)
    pgbench = ["-n", "-M", options.protocol, "-c", options.clients, *words]
    warm_up = run("pgbench", system, *pgbench, "-T", min(options.warm_up, options.seconds))  # leaders and caches settle
    counters, before = system.counters(), system.cpu()
    out = run("pgbench", system, *pgbench, "-T", options.seconds)
    spent = system.cpu() - before + settle(system)
    if reports is not None:
        reports += [warm_up, out]
    done = max(int(re.search(r"actually processed: (\d+)", out).group(1)), 1)
    failed = int(re.search(r"failed transactions: (\d+)", out).group(1))
    return {"per_second": float(re.search(r"tps = ([\d.]+)", out).group(1)), "cpu_us": spent * 1e6 / done,
            "latency_ms": float(re.search(r"latency average = ([\d.]+)", out).group(1)), "sent_back": 100 * failed / (done + failed),
            **{label: (value - counters[label]) / (1 if label in TOTALS else done) for label, value in system.counters().items()}}


def measure_hot(system, options, directory):
    run("psql", system, "-X", "-c", "CREATE TABLE hot (id int PRIMARY KEY, amount int)", "-c",
        "INSERT INTO hot SELECT g, 0 FROM generate_series(1, 100) g")
    script = directory / "hot.sql"
    script.write_text(HOT)
    figures = measure_load(system, ["-f", script], options)
    if (total := run("psql", system, "-XAtc", "SELECT sum(amount) FROM hot").strip()) != "0":
        raise RuntimeError(f"{system.name}: the amounts add up to {total}")
    return figures


def bulk_lines(options: argparse.Namespace, rows: int) -> list[Bulk]:
    return [line for name, line in BULK.items() if name in options.only and (line.grows or rows == options.rows[0])]


def measure_bulk(system: Postgres | OneNode, rows: int, options: argparse.Namespace, directory: Path) -> dict[str, Figures]:
    """Each line begins on an idle server, and reuses the table of the line before where it can."""
    file = directory / f"bulk-{rows}.tsv"
    if not file.exists():
        with file.open("w") as out:
            out.writelines(f"{n}\t{n % 100}\t{n * 7919 % rows}\tname {n}\n" for n in range(rows))

    def milliseconds(statement: str) -> float:
        out = run("psql", system, "-XAt", "-o", os.devnull, "-c", "\\timing on", "-c", statement.format(file=file))
        return float(re.findall(r"Time: ([\d.]+)", out)[-1])

    results, steps = {}, 0
    for line in bulk_lines(options, rows):
        setup = SETUP[steps if steps <= line.needs else 0:line.needs]
        for statement in setup:
            milliseconds(statement)
        if setup:
            settle(system, seconds=900)
        for statement in line.statements[:-1]:
            milliseconds(statement)
        before = system.cpu()
        figures = {"ms": milliseconds(line.statements[-1]), "cpu_seconds": system.cpu() - before}
        figures["cpu_seconds_after"] = settle(system, seconds=900)
        results[f"{line.label}, {rows}"], steps = figures, line.leaves
        print(f"  {line.label}, {rows:,} rows: {figures['ms']:,.0f} ms", file=sys.stderr)
    return results


def measure(system: Postgres | OneNode, options: argparse.Namespace, directory: Path) -> dict[str, Figures]:
    wait_until_ready(system)
    results = {}
    wanted = [load for name, load in LOADS.items() if name in options.only]
    leases = "leases" in options.only and system.nodes > 1
    if wanted or leases:
        run("pgbench", system, "-i", "-q", "-s", options.scale)
    for label, words in wanted:
        results[label] = measure_load(system, words, options)
    if leases:
        system.set_leases("yes")
        for label, words in wanted or LOADS.values():
            results[f"{label}, leader leases"] = measure_load(system, words, options)
        system.set_leases("no")
    if "hot" in options.only:
        results["100 hot rows, serializable"] = measure_hot(system, options, directory)
    # The larger sizes show how Coterie's time grows, which needs no peer.
    for rows in options.rows if isinstance(system, OneNode) else options.rows[:1]:
        if system.nodes == 1 and bulk_lines(options, rows):
            results.update(measure_bulk(system, rows, options, directory))
    return results


def median(rounds: Rounds, kind: type, load: str, figure: str) -> float | None:
    """None: that system was not measured with that load."""
    return statistics.median(one[load][figure] for one in rounds[kind.name]) if load in rounds.get(kind.name, [{}])[0] else None


def quotient(over: float | None, under: float | None) -> float | None:
    return over / under if over is not None and under else None


def print_table(head: list[str], rows: list[list]) -> None:
    def cell(value: str | int | float | None) -> str:
        if value is None or isinstance(value, str):
            return value or "-"
        return f"{value:,.0f}" if isinstance(value, int) or value >= 100 else f"{value:.2f}"

    if rows:
        print(f"| {' | '.join(head)} |\n|{'---|' * len(head)}")
        print("".join(f"| {' | '.join(map(cell, row))} |\n" for row in rows))


def print_loads(rounds: Rounds, pairs: list[tuple[type, type]]) -> None:
    """A ratio above 1 is better than PostgreSQL."""
    compared, counted = [], []
    for pair in pairs:
        for load, figures in rounds[pair[1].name][0].items():
            if "per_second" not in figures:
                continue
            for figure, label, more_is_better in FIGURES:
                theirs, ours = (median(rounds, kind, load, figure) for kind in pair)
                ratio = quotient(ours, theirs) if more_is_better else quotient(theirs, ours)
                if theirs or ours:
                    compared.append([pair[1].nodes, load, label, theirs, ours, ratio])
            counted.append([pair[1].nodes, load, *(median(rounds, pair[1], load, label) for label in COUNTERS | TOTALS)])
    print_table(["nodes", "load", "figure", "PostgreSQL", "Coterie", "ratio"], compared)
    print_table(["nodes", "Coterie, for each call", *COUNTERS, *TOTALS], counted)


def print_bulk(rounds: Rounds, options: argparse.Namespace) -> None:
    table = []
    for rows in options.rows if OneNode.name in rounds else []:
        for line in bulk_lines(options, rows):
            theirs, ours = ([median(rounds, kind, f"{line.label}, {rows}", figure) for figure in ("ms", "cpu_seconds", "cpu_seconds_after")]
                            for kind in (Postgres, OneNode))
            smallest = median(rounds, OneNode, f"{line.label}, {options.rows[0]}", "ms") if rows != options.rows[0] else None
            table.append([line.label, rows, theirs[0], ours[0], quotient(ours[0], theirs[0]), quotient(ours[0], smallest),
                          *theirs[1:], *ours[1:]])
    print_table(["statement", "rows", "PostgreSQL ms", "Coterie ms", "times as long", f"times Coterie's time for {options.rows[0]:,} rows",
                 "PostgreSQL CPU s", "after the reply", "Coterie CPU s", "after the reply"], table)


def lines_of(text: str) -> list[str]:
    lines = [line for name in text.split(",") for line in (BULK if name == "bulk" else [name])]
    if unknown := [line for line in lines if line not in LINES]:
        raise argparse.ArgumentTypeError(f"unknown line '{unknown[0]}'; choose from bulk, {', '.join(LINES)}")
    return lines


def main() -> None:
    parser = arguments()
    parser.add_argument("--only", type=lines_of, default=LINES)
    parser.add_argument("--nodes", default="1,3")
    parser.add_argument("--no-postgres", action="store_true", help="measure only Coterie")
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--scale", type=int, default=10, help="of pgbench: 100,000 accounts each")
    parser.add_argument("--protocol", choices=["simple", "extended", "prepared"], default="prepared")
    parser.add_argument("--reactors", help="of each node; by default auto for one node, and 1 for three")
    parser.add_argument("--rows", type=lambda text: [int(rows) for rows in text.split(",")], default=[1_000_000, 10_000_000])
    parser.set_defaults(warm_up=3)
    options = parser.parse_args()
    OneNode.reactors = options.reactors
    applies = {1: set(options.only) - {"leases"}, 3: set(options.only) - set(BULK)}
    pairs = [pair for pair in ((Postgres, OneNode), (ReplicatedPostgres, ThreeNodes))
             if str(pair[0].nodes) in options.nodes.split(",") and applies[pair[0].nodes]]
    rounds = in_turns([kind for pair in pairs for kind in (pair[1:] if options.no_postgres else pair)], measure, options)
    print(f"{datetime.date.today()}, {machine()}, coterie {commit()}; {options.clients} clients, scale {options.scale}, fsync on, "
          f"medians of {options.rounds} rounds of {options.seconds} s.\n", file=sys.stderr)
    print_loads(rounds, pairs)
    print_bulk(rounds, options)


if __name__ == "__main__":
    main()
