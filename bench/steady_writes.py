#!/usr/bin/env python3
"""A long write load on data that is ten times a node's memory: the rate of each minute, and the elections.

usage: bench/steady_writes.py [--minutes N] [--memory MIB] [--binary PATH]

Three nodes are loaded with keys of 32 bytes and values of 256 bytes. Then 256 etcd puts of random keys are kept in flight."""

import argparse
import os
from pathlib import Path

from compare import Coterie, arguments, in_turns
from large import bench, figures

PAIR_BYTES = 32 + 256
CLIENTS = ("--clients", "16", "--inflight", "256")


def measure(system: Coterie, options: argparse.Namespace, _directory: Path) -> None:
    term = figures(system)["elections"]
    bench(system, options, "--op", "range", *CLIENTS, "--seconds", "1")  # loads the keys first
    rates = [bench(system, options, "--op", "put", *CLIENTS, "--seconds", "60")["per_second"] for _ in range(options.minutes)]
    print(f"{options.keys:,} keys, {options.memory} MiB a node")
    print("puts per second, by minute: " + "; ".join(f"{rate:,.0f}" for rate in rates))
    print(f"last minute / first minute: {rates[-1] / rates[0]:.2f}")
    print(f"elections: {figures(system)['elections'] - term}")


def main() -> None:
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--minutes", type=int, default=10)
    parser.add_argument("--memory", type=int, default=128, help="of each node, in MiB")
    options = parser.parse_args()
    options.keys = 10 * (options.memory << 20) // PAIR_BYTES
    os.environ["COTERIE_MEMORY"] = f"{options.memory}MiB"
    in_turns([Coterie], measure, options)


if __name__ == "__main__":
    main()
