#!/usr/bin/env python3
"""SQL beside Debian's PostgreSQL 15: the same machine, disk, programs and tables, in turns.

usage: bench/sql.py [--only select|tpcb|hot|group|bulk] [--nodes 1,3] [--clients N] [--seconds S] [--scale N] [--rows N] [--rounds N]
       [--binary PATH] [--json FILE]

PostgreSQL as Debian sets it up, with fsync on and over TCP. One Coterie node is compared with one server, and three nodes with a primary
and two standbys; in both, two servers have each write on their disks. `bulk` times statements over whole tables on one node. Load comes
from PostgreSQL's own pgbench, prepared statements, at one node: -S reads a row by its key, the TPC-B-like transaction is at read
committed; `hot` has serializable transactions move an amount between two of 100 rows, and counts those that are sent back. `group` runs only if it is named, and is one GROUP BY over --rows rows, on one core of each. Processor time is that of all servers together, from /proc:
on a busy machine that is the figure to go by. Nothing here passes or fails: machines differ, and their neighbours do too.
"""

import datetime
import os
import re
import shutil
import statistics
import subprocess
import sys
import time
from pathlib import Path

from compare import Coterie, arguments, commit, cpu_seconds, in_turns, machine

BIN = Path("/usr/lib/postgresql/15/bin")
ADDRESS = "127.0.65.1"
LOADS = {"select": ("point select, pgbench -S", ["-S"]), "tpcb": ("TPC-B-like transaction", [])}
GROUP = "SELECT shop, count(*), sum(amount), max(id) FROM facts GROUP BY shop ORDER BY shop"
HOT = """\\set a random(1, 100)
\\set b random(1, 100)
BEGIN ISOLATION LEVEL SERIALIZABLE;
UPDATE hot SET amount = amount - 1 WHERE id = :a;
UPDATE hot SET amount = amount + 1 WHERE id = :b;
COMMIT;
"""
BULK = [("COPY", "\\copy bulk FROM '{file}'"), ("GROUP BY", "SELECT shop, count(*), sum(amount) FROM bulk GROUP BY shop"),
        ("ORDER BY", "SELECT * FROM bulk ORDER BY amount, id"), ("self-join", "SELECT count(*) FROM bulk a JOIN bulk b ON a.amount = b.id"),
        ("CREATE INDEX", "CREATE INDEX ON bulk (amount)"), ("DELETE of all", "DELETE FROM bulk")]
FIGURES = [("per_second", "calls/s", True), ("latency_ms", "latency ms", False), ("cpu_us", "server CPU us/call", False),
           ("sent_back", "% sent back (40001, 40P01)", False), ("ms", "ms", False), ("seconds", "seconds", False),
           ("cpu_seconds", "server CPU s", False)]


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

    def start(self):
        # A node that is alone may use every core, as PostgreSQL does and as `coterie start` does by default.
        self.environment["COTERIE_REACTORS"] = "auto" if self.nodes == 1 else "1"
        self.environment["COTERIE_CLOCK_SOURCE"] = "1ms"  # the nodes read the same clock
        super().start()

    def cpu(self):
        return cpu_seconds(self.pids)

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


def settle(system):
    """What a load leaves to do in the background is done first, as far as that is known by the processor."""
    for _ in range(60):
        before = system.cpu()
        time.sleep(1)
        if system.cpu() - before < 0.05 * len(system.pids):
            return


def measure_load(system, words, options):
    settle(system)
    pgbench = ["-n", "-M", "prepared", "-c", options.clients, *words]
    run("pgbench", system, *pgbench, "-T", 3)  # leaders and caches settle
    before = system.cpu()
    out = run("pgbench", system, *pgbench, "-T", options.seconds)
    spent = system.cpu() - before
    done = int(re.search(r"actually processed: (\d+)", out).group(1))
    failed = int(re.search(r"failed transactions: (\d+)", out).group(1))
    return {"per_second": float(re.search(r"tps = ([\d.]+)", out).group(1)), "cpu_us": spent * 1e6 / max(done, 1),
            "latency_ms": float(re.search(r"latency average = ([\d.]+)", out).group(1)), "sent_back": 100 * failed / max(done + failed, 1)}


def measure_hot(system, options, directory):
    run("psql", system, "-X", "-c", "CREATE TABLE hot (id int PRIMARY KEY, amount int)", "-c",
        "INSERT INTO hot SELECT g, 0 FROM generate_series(1, 100) g")
    script = directory / "hot.sql"
    script.write_text(HOT)
    figures = measure_load(system, ["-f", script], options)
    if (total := run("psql", system, "-XAtc", "SELECT sum(amount) FROM hot").strip()) != "0":
        raise RuntimeError(f"{system.name}: the amounts add up to {total}")
    return figures


def measure_group(system, options):
    # A table that is made with its rows takes any number of them.
    run("psql", system, "-X", "-c", "CREATE TABLE facts AS SELECT g AS id, g % 100 AS shop, g * 7 % 1000 AS amount "
        f"FROM generate_series(1, {options.rows}) g")
    run("psql", system, "-X", "-c", "ANALYZE facts")
    took, spent = [], []
    for _ in range(3):
        began, before = time.monotonic(), system.cpu()
        run("psql", system, "-X", "-c", GROUP)
        took.append(time.monotonic() - began)
        spent.append(system.cpu() - before)
    return {"seconds": min(took), "cpu_seconds": min(spent)}


def measure_bulk(system, rows, directory):
    """Each statement runs once, directly after the one before, so it also pays for the background work that this has left."""
    file = directory / "bulk.tsv"
    file.write_text("".join(f"{n}\t{n % 100}\t{n * 7919 % rows}\tname {n}\n" for n in range(rows)))
    run("psql", system, "-Xc", "DROP TABLE IF EXISTS bulk", "-c", "CREATE TABLE bulk (id int PRIMARY KEY, shop int, amount int, name text)")
    settle(system)
    results = {}
    for name, statement in BULK:
        out = run("psql", system, "-XAt", "-o", os.devnull, "-c", "\\timing on", "-c", statement.format(file=file))
        results[f"{rows:,} rows: {name}"] = {"ms": float(re.search(r"Time: ([\d.]+)", out).group(1))}
    return results


def measure(system, options, directory):
    wait_until_ready(system)
    results = {}
    wanted = [name for name in LOADS if options.only in (None, name)]
    if wanted:
        # Primary keys come before the rows: added later, they would have all of them written again.
        run("pgbench", system, "-i", "-I", "dtpgv", "-q", "-s", options.scale)
    for name in wanted:
        label, words = LOADS[name]
        results[label] = measure_load(system, words, options)
    if system.nodes > 1:
        system.set_leases("yes")
        for label, words in (LOADS[name] for name in wanted):
            results[f"{label}, leader leases"] = measure_load(system, words, options)
        system.set_leases("no")
    if options.only in (None, "hot"):
        results["100 hot rows, serializable"] = measure_hot(system, options, directory)
    if options.only in (None, "bulk") and system.nodes == 1:
        for rows in (options.rows // 10, options.rows):
            results.update(measure_bulk(system, rows, directory))
    if options.only == "group":
        results[f"GROUP BY over {options.rows:,} rows"] = measure_group(system, options)
    return results


def print_table(rounds, pairs):
    """Medians beside each other; a ratio above 1 is better than PostgreSQL."""
    print("| nodes | load | figure | PostgreSQL | Coterie | ratio |\n|---|---|---|---|---|---|")
    for pair in pairs:
        for load, figures in rounds[pair[0].name][0].items():
            for figure, label, more_is_better in FIGURES:
                if figure not in figures:
                    continue
                theirs, ours = (statistics.median(one[load][figure] for one in rounds[kind.name]) for kind in pair)
                over, under = (ours, theirs) if more_is_better else (theirs, ours)
                if over or under:
                    ratio = f"{over / under:.2f}" if under else "-"
                    print(f"| {pair[0].nodes} | {load} | {label} | {theirs:,.1f} | {ours:,.1f} | {ratio} |")


def main():
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--only", choices=[*LOADS, "hot", "group", "bulk"])
    parser.add_argument("--nodes", default="1,3")
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--scale", type=int, default=4, help="of pgbench: 100,000 accounts each")
    parser.add_argument("--rows", type=int, default=1_000_000)
    options = parser.parse_args()
    pairs = [pair for pair in ((Postgres, OneNode), (ReplicatedPostgres, ThreeNodes)) if str(pair[0].nodes) in options.nodes.split(",")]
    rounds = in_turns([kind for pair in pairs for kind in pair], measure, options)
    print(f"{datetime.date.today()}, {machine()}, coterie {commit()}; {options.clients} clients, scale {options.scale}, fsync on, "
          f"medians of {options.rounds} rounds of {options.seconds} s.\n", file=sys.stderr)
    print_table(rounds, pairs)


if __name__ == "__main__":
    main()
