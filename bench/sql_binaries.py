#!/usr/bin/env python3
"""The server CPU time of pgbench's point select and TPC-B-like transaction with two Coterie binaries, each on one node.

Both nodes run throughout and take turns, so that a change in the machine's load affects both. Each turn runs a fixed number of
transactions, which keeps their tables alike. The table shows the medians of the rounds.
"""

import argparse
import contextlib
import signal
import statistics
import sys
import tempfile
from pathlib import Path
from typing import Any

from compare import ROOT
from sql import OneNode, run, settle
from tpch import process_seconds, running

# name: pgbench's options, and the transactions of one turn
LOADS = {"point select": (["-S"], 20_000), "TPC-B-like transaction": ([], 2_000)}


def cpu_us(node: Any, words: list[str], transactions: int, clients: int) -> float:
    before = process_seconds(node.pids[0])
    run("pgbench", node, "-n", "--random-seed=1", "-c", clients, "-t", transactions // clients, *words)
    return (process_seconds(node.pids[0]) - before) * 1e6 / (transactions // clients * clients)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("before", type=Path)
    parser.add_argument("after", type=Path, nargs="?", default=ROOT / "build/release/coterie")
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--clients", type=int, default=4)
    parser.add_argument("--scale", type=int, default=4, help="of pgbench: 100,000 accounts each")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the nodes are stopped
    (ROOT / "build").mkdir(exist_ok=True)
    with contextlib.ExitStack() as stack:
        nodes = []
        for number, binary in enumerate((options.before, options.after), start=1):
            node = OneNode(binary.resolve(), Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-", dir=ROOT / "build"))))
            node.first_address = node.host = f"127.0.65.{number}"
            stack.enter_context(running(node))
            run("pgbench", node, "-i", "-I", "dtpgv", "-q", "-s", options.scale)
            settle(node)
            nodes.append(node)
        print("| load | mode | before, CPU us | after, CPU us | after / before | range of the rounds |\n|---|---|---|---|---|---|")
        for name, (words, transactions) in LOADS.items():
            for mode in ("simple", "prepared"):
                _warm_up, *rounds = ([cpu_us(node, ["-M", mode, *words], transactions, options.clients) for node in nodes]
                                     for _ in range(options.rounds + 1))
                before, after = map(statistics.median, zip(*rounds, strict=True))
                ratios = [new / old for old, new in rounds]
                print(f"| {name} | {mode} | {before:.1f} | {after:.1f} | {statistics.median(ratios):.2f} "
                      f"| {min(ratios):.2f} to {max(ratios):.2f} |", flush=True)


if __name__ == "__main__":
    main()
