#!/usr/bin/env python3
"""A TPC-C-like load on three nodes, beside PostgreSQL 15 with a synchronous standby.

usage: bench/tpcc.py [--rounds N] [--seconds S] [--clients N] [--warehouses N] [--items N] [--customers N] [--standbys N] [--leases]
       [--no-postgres] [--binary PATH] [--json FILE]

pgbench sends the five transactions (test/support/tpcc_pgbench.py) to one server. Each table and index has a shard of its own, so every
transaction that writes commits on several. The run fails if a consistency condition is broken afterwards, or with fewer than ten shards.

The tables are small so that they load quickly; the specification has --items 100000 --customers 3000. This is no TPC-C result.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path

from compare import ROOT, arguments, in_turns
from sql import Figures, ReplicatedPostgres, ThreeNodes, measure_load, print_loads, run, wait_until_ready

sys.path.insert(0, str(ROOT / "test"))
from support.tpcc_pgbench import Size, completed, population, violations, write_scripts  # type: ignore[import-not-found]

SHARDS_MIN = 10


class ShardedNodes(ThreeNodes):
    def start(self) -> None:
        self.environment["COTERIE_SQL_TABLE_SHARDS"] = "100"
        super().start()

    def shards(self) -> int:
        listed = subprocess.check_output([self.binary, "shard", "list", "postgres", "--output", "json", "--dir", self.directory],
                                         env=self.environment)
        return len(json.loads(listed)["shards"])


def measure(system: ReplicatedPostgres | ShardedNodes, options: argparse.Namespace, directory: Path) -> dict[str, Figures]:
    size = Size(options.warehouses, options.items, options.customers)
    wait_until_ready(system)
    run("psql", system, "-Xq", "-v", "ON_ERROR_STOP=1", *(f"--command={statement}" for statement in population(size)))
    if options.leases:
        system.set_leases("yes")
    reports: list[str] = []
    figures = measure_load(system, write_scripts(size, directory), options, reports)
    if broken := violations(size, completed("".join(reports)), lambda text: run("psql", system, "-XAtc", text).split()):
        raise RuntimeError(f"{system.name}: these consistency conditions do not hold: {', '.join(broken)}")
    if isinstance(system, ShardedNodes):
        figures["shards"] = system.shards()
        if figures["shards"] < SHARDS_MIN:
            raise RuntimeError(f"{system.name}: the database has only {figures['shards']} shards")
    return {"TPC-C-like mix": figures}


def main() -> None:
    parser = arguments()
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--warehouses", type=int, default=8)
    parser.add_argument("--items", type=int, default=3000)
    parser.add_argument("--customers", type=int, default=60, help="of a district")
    parser.add_argument("--standbys", type=int, default=1, help="one of them must confirm each commit")
    parser.add_argument("--leases", action="store_true", help="set leader_leases")
    parser.add_argument("--no-postgres", action="store_true", help="measure only Coterie")
    parser.set_defaults(protocol="prepared", warm_up=6)  # leaders move by the load of the last 5 to 10 s
    options = parser.parse_args()
    ReplicatedPostgres.nodes = 1 + options.standbys
    pair = (ReplicatedPostgres, ShardedNodes)
    rounds = in_turns(pair[1:] if options.no_postgres else pair, measure, options)
    print_loads(rounds, [pair])
    shards = min(figures["shards"] for one in rounds[ShardedNodes.name] for figures in one.values())
    print(f"Coterie had {shards} shards. The consistency conditions held after each run.")


if __name__ == "__main__":
    main()
