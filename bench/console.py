#!/usr/bin/env python3
"""What the web console's overview costs in a cluster with 1,000 Raft shards."""

import argparse
import os
import statistics
import sys
import time
from pathlib import Path
from typing import Any

from compare import ROOT, arguments, in_turns
from files import ThreeNodes

sys.path.insert(0, str(ROOT / "test"))
from support.browser import chromium  # type: ignore[import-not-found]

WAIT_FOR_CHARTS = "const look = () => document.querySelector('.uplot') ? arguments[0](performance.now()) : setTimeout(look, 5); look()"


def cpu_percent(pid: int) -> float:
    def used() -> float:
        return sum(map(int, Path(f"/proc/{pid}/stat").read_text().split()[13:15])) / os.sysconf("SC_CLK_TCK")

    before = used()
    time.sleep(20)
    return (used() - before) * 100 / 20


def measure(system: Any, options: argparse.Namespace, directory: Path) -> None:
    system.command("keyspace", "create", "many", "--replication", "raft", "--partition", "range",
                   "--split-at", ",".join(f"{number:03}" for number in range(999)))
    system.command("shard", "limit", "many", "--merge", "no")
    system.command("status", "--wait", "healthy", "--timeout", "5m")
    with chromium() as browser:
        time.sleep(20)
        idle = cpu_percent(system.pids[0])
        loads = []
        for _ in range(5):
            browser.get(f"http://{system.address}:7070/")
            loads.append(browser.execute_async_script(WAIT_FOR_CHARTS))
        watched = cpu_percent(system.pids[0])
    print(f"- The overview loads in {loads[0]:.0f} ms the first time, and in {statistics.median(loads):.0f} ms at the median of five.")
    print(f"- The node that serves it uses {watched:.1f}% of a core, and {idle:.1f}% without the console.")


if __name__ == "__main__":
    in_turns([ThreeNodes], measure, arguments().parse_args())
