#!/usr/bin/env python3
"""Wide columns beside Apache Cassandra: three nodes, three replicas, QUORUM, and one generator (gocql) for both, in turns.

usage: bench/cql.py [--rounds N] [--keys K] [--seconds S] [--warm-up S] [--clients C] [--binary PATH] [--json FILE]

Both have a write on disk before they acknowledge it. Cassandra runs with its trie memtables, the BTI format and Paxos v2.
Rows have 200 bytes.
"""

import argparse
import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

from compare import ROOT, Coterie, arguments, cpu_seconds, in_turns, print_table, resident_mib
from warm_up import until_steady

sys.path.insert(0, str(ROOT / "test"))
from protocols.cql.cassandra_server import CassandraNode  # type: ignore[import-not-found]  # noqa: E402

SETTINGS = {
    "commitlog_sync": "batch",
    "paxos_variant": "v2",
    "sstable": {"selected_format": "bti"},
    "storage_compatibility_mode": "NONE",
    "memtable_allocation_type": "offheap_objects",
    "memtable": {"configurations": {"default": {"class_name": "TrieMemtable"}}},
    "write_request_timeout": "60s",
    "read_request_timeout": "60s",
}
SCHEMA = (
    "CREATE KEYSPACE drivers WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3};"
    "CREATE TABLE drivers.kv (k int PRIMARY KEY, v blob); CREATE TABLE drivers.once (k bigint PRIMARY KEY, v blob)"
)


class Cassandra:
    name = "cassandra"
    endpoints = ["127.0.0.31:9042", "127.0.0.32:9042", "127.0.0.33:9042"]

    def __init__(self, binary: Path, directory: Path) -> None:
        self.packages, self.directory = binary.parent / "cassandra", directory / "cassandra"
        self.nodes: list[CassandraNode] = []
        self.pids: list[int] = []

    def start(self) -> None:
        addresses = [endpoint.split(":")[0] for endpoint in self.endpoints]
        for address in addresses:
            self.nodes.append(CassandraNode(self.packages, self.directory / address, address, addresses[0], SETTINGS, ("-Xms1g", "-Xmx1g")))
            self.nodes[-1].wait()
        self.pids = [node.process.pid for node in self.nodes]

    def stop(self) -> None:
        for node in self.nodes:
            node.stop()
        shutil.rmtree(self.directory, ignore_errors=True)


def measure(system: Any, options: argparse.Namespace, directory: Path) -> dict[str, dict[str, float]]:
    host, clients = system.endpoints[0].split(":")[0], options.binary.parent / "cql_clients"
    subprocess.run(
        [sys.executable, clients / "python/lib/bin/cqlsh", host, "--request-timeout=120", "-e", SCHEMA],
        check=True,
        stdout=sys.stderr,
        env={"PYTHONPATH": str(clients / "python/lib"), "HOME": str(directory)},
    )

    def load(operation: str, seconds: int, keys: int) -> dict[str, float]:
        before = cpu_seconds(system.pids)
        done = json.loads(
            subprocess.run(
                [clients / "go/software", host, "load", operation, str(seconds), str(options.clients), str(keys)],
                check=True,
                stdout=subprocess.PIPE,
            ).stdout
        )
        print(system.name, operation, done, file=sys.stderr)
        return {
            "per_second": done["per_second"],
            "p99_us": done["p99_ms"] * 1000,
            "cpu_us_per_call": (cpu_seconds(system.pids) - before) * 1e6 / done["calls"],
        }

    def warm_up(operation: str) -> None:
        if isinstance(system, Cassandra):
            # The rate of the first load stays level for a minute before it rises.
            runs_min = 6 if operation == "write" else 3
            until_steady(lambda: load(operation, options.warm_up, options.keys)["per_second"], runs_min, runs_max=30)
        else:
            load(operation, options.seconds, options.keys)

    figures = {}
    load("fill", 0, options.keys)
    for operation in ("write", "read", "transaction"):
        warm_up(operation)
        figures[operation] = load(operation, options.seconds, options.keys)
    figures["afterwards"] = {"mib": resident_mib(system.pids)}
    load("fill", 0, 10 * options.keys)
    for operation in ("write", "read"):
        figures[f"{operation}, ten times the rows"] = load(operation, options.seconds, 10 * options.keys)
    return figures


def main() -> None:
    parser = arguments()
    parser.add_argument("--seconds", type=int, default=15)
    parser.add_argument("--warm-up", type=int, default=15, help="seconds of each run that warms Cassandra up, until its rate is steady")
    parser.add_argument("--clients", type=int, default=128)
    options = parser.parse_args()
    fetch = ROOT / "test/redis_software/packages.py"
    for folder in ("cassandra", "cql_clients"):
        sources = ROOT / "test/protocols/cql" / folder
        subprocess.run([sys.executable, fetch, options.binary.parent / folder, sources], check=True, stdout=sys.stderr)
    print_table(in_turns([Cassandra, Coterie], measure, options), "cassandra")


if __name__ == "__main__":
    main()
