#!/usr/bin/env python3
"""One aggregate over a table of many shards on one node: its time, and how many cores it keeps busy.

The cores are the node's CPU time over the elapsed time, so other work on the machine lowers them.
"""

import argparse
import json
import re
import signal
import subprocess
import sys
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

from compare import ROOT
from sql import OneNode
from tpch import run_query, running

QUERIES = {
    "sum of an expression, with a filter": "SELECT count(*), sum(amount * (100 - discount)) FROM facts WHERE discount < 8",
    "the same for each of 100 groups": "SELECT shop, count(*), sum(amount * (100 - discount)) FROM facts WHERE discount < 8 GROUP BY shop",
}
SPLIT_BYTES = "24MiB"  # by default, a node that is alone splits only at 1 GiB
QUIET_SECONDS = 15


def shard_command(node: Any, *words: str) -> Any:
    return json.loads(subprocess.run([node.binary, "shard", *words, "--output", "json"], env=node.environment, capture_output=True,
                                     check=True).stdout)


def wait_until_placed(node: Any) -> int:
    """Waits until shards no longer split or move between reactors, and returns their number."""
    before = None
    while True:
        with urllib.request.urlopen(f"http://{node.host}:7070/metrics") as response:
            moves = re.findall(r"^coterie_reactor_moves_total.*", response.read().decode(), re.M)
        shards = len(shard_command(node, "list", "postgres")["shards"])
        if before == (shards, moves):
            return shards
        before = (shards, moves)
        time.sleep(QUIET_SECONDS)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", type=Path, default=ROOT / "build/release/coterie")
    parser.add_argument("--rows", type=int, default=2_000_000)
    parser.add_argument("--runs", type=int, default=5)
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the node is stopped
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=ROOT / "build") as home:
        node = OneNode(options.binary.resolve(), Path(home))
        with running(node) as cursor:
            shard_command(node, "limit", "postgres", "--split-bytes", SPLIT_BYTES, "--merge", "no")
            cursor.execute("CREATE TABLE facts AS SELECT g AS id, g % 100 AS shop, g * 7 % 1000 AS amount, g % 11 AS discount, "
                           f"md5(g::text) AS note FROM generate_series(1, {options.rows}) g")
            cursor.execute("ANALYZE facts")
            shards = wait_until_placed(node)
            print(f"| {options.rows:,} rows in {shards} shards | ms | server CPU ms | cores used |\n|---|---|---|---|")
            for name, text in QUERIES.items():
                runs = [run_query(cursor, [text], node.pids[0], runs=1) for _ in range(options.runs)]
                if errors := [one.error for one in runs if one.error]:
                    sys.exit(errors[0])
                median = sorted(runs, key=lambda one: one.seconds)[len(runs) // 2]
                print(f"| {name} | {median.seconds * 1000:,.0f} | {median.cpu_seconds * 1000:,.0f} "
                      f"| {median.cpu_seconds / median.seconds:.2f} |")


if __name__ == "__main__":
    main()
