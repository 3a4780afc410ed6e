#!/usr/bin/env python3
"""One node with one reactor and with several, in turns: CPU time by thread.

usage: bench/reactors.py [--only LOAD] [--rounds N] [--seconds S] [--reactors N] [--binary PATH] [--json FILE]

The clients need processors too, so on a small machine the rate cannot show a speed-up. Two figures show whether a larger machine
would have one: the share of the least busy reactor in the CPU time of all reactors, and the node's CPU time for each operation.
Each load runs for a while before it is measured, so that the node can balance its shards.
"""

import argparse
import json
import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from compare import ROOT, Coterie, arguments, commit, cpu_seconds, field, h2load, in_turns, machine
from sql import BIN, wait_until_ready

ADDRESS = "127.0.0.51"
SHARDS = 16
PRODUCERS = 4
KEYS = 100_000
WARM_UP_SECONDS = 12

Figures = dict[str, float]
Load = Callable[[int], int]  # runs for about so many seconds, and returns the number of operations


class Node(Coterie):
    nodes, reactors = 1, 1
    first_address = host = ADDRESS

    def start(self) -> None:
        self.environment["COTERIE_REACTORS"] = str(self.reactors)
        super().start()

    def command(self, *words: object) -> str:
        return output_of(self.binary, *words, "--dir", self.directory, "--output", "json")

    def reactor_seconds(self) -> list[float]:
        """The first reactor is the main thread."""
        pid = str(self.pids[0])
        threads = sorted(Path(f"/proc/{pid}/task").iterdir())
        reactors = [one for one in threads if one.name == pid or (one / "comm").read_text() == "reactor\n"]
        fields = [(one / "stat").read_text().rsplit(")", 1)[1].split() for one in reactors]
        return [(int(one[11]) + int(one[12])) / os.sysconf("SC_CLK_TCK") for one in fields]


def output_of(*words: object) -> str:
    done = subprocess.run([str(word) for word in words], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{words}: {done.stdout}{done.stderr}")
    return done.stdout


def pgbench(node: Node, *script: str) -> Load:
    command = [BIN / "pgbench", "-h", ADDRESS, "-U", "postgres", "postgres"]
    wait_until_ready(node)
    output_of(*command, "-i", "-I", "dtp")
    node.command("shard", "limit", "postgres", "--split-bytes", "8MiB", "--merge", "no")
    output_of(*command, "-i", "-I", "gv", "-q", "-s", 8)

    def run(seconds: int) -> int:
        said = output_of(*command, "-n", "-M", "prepared", "-c", SHARDS, "-T", seconds, *script)
        return int(re.findall(r"actually processed: (\d+)", said)[0])

    return run


def kafka(_node: Node) -> Load:
    def client(what: str, *words: object) -> str:
        return output_of(ROOT / "build/release/bin/kafka_load", what, f"{ADDRESS}:9092", "bench", *words)

    client("create", SHARDS)

    def run(seconds: int) -> int:
        with ThreadPoolExecutor(PRODUCERS) as producers:
            reports = producers.map(lambda _: client("produce", 100, seconds), range(PRODUCERS))
            return sum(int(json.loads(report)["records"]) for report in reports)

    return run


def redis(node: Node, *keyspace_options: str, name: str = "bench") -> Load:
    node.command("keyspace", "create", name, "--replicas", 1, *keyspace_options)
    database = next(one["redis_database"] for one in json.loads(node.command("keyspace", "list")) if one["name"] == name)
    time.sleep(1)

    def run(seconds: int) -> int:
        requests, done, end = 50_000, 0, time.monotonic() + seconds
        while time.monotonic() < end:
            started = time.monotonic()
            output_of(
                "redis-benchmark",
                "-h",
                ADDRESS,
                "--dbnum",
                database,
                "-c",
                50,
                "-d",
                256,
                "-r",
                KEYS,
                "-n",
                requests,
                "-P",
                16,
                "-t",
                "set,get",
                "--csv",
            )
            done += 2 * requests
            # Long runs, because a new connection starts on the first reactor.
            requests = max(int(requests * (end - time.monotonic()) / (time.monotonic() - started)), 50_000)
        return done

    return run


def redis_on_two_keyspaces(node: Node) -> Load:
    loads = [redis(node, "--replication", "raft", name=name) for name in ("first", "second")]

    def run(seconds: int) -> int:
        with ThreadPoolExecutor(len(loads)) as clients:
            return sum(clients.map(lambda load: load(seconds), loads))

    return run


def etcd_put(node: Node) -> Load:
    message = field(1, b"bench") + field(2, os.urandom(256))
    # h2load warms up for one more second.
    return lambda seconds: int(h2load(f"{ADDRESS}:2379", "Put", message, seconds, node.directory)["per_second"] * (seconds + 1))


BORDERS = [f"--split-at=key:{KEYS * number // SHARDS:012}" for number in range(1, SHARDS)]
LOADS: dict[str, Callable[[Node], Load]] = {
    "pgbench-select": lambda node: pgbench(node, "-S"),
    "pgbench-tpcb": pgbench,
    "kafka-produce": kafka,
    "etcd-put": etcd_put,
    "redis-raft": redis_on_two_keyspaces,
    "redis-range": lambda node: redis(node, "--replication", "raft", "--partition", "range", *BORDERS),
    "redis-leaderless": lambda node: redis(node, "--replication", "leaderless", "--read", "1", "--write", "1", "--durability", "interval"),
}


def measure(node: Node, options: argparse.Namespace, _directory: Path) -> Figures:
    load = LOADS[options.load](node)
    load(WARM_UP_SECONDS)
    reactors, total, started = node.reactor_seconds(), cpu_seconds(node.pids), time.monotonic()
    operations = load(options.seconds)
    spent = [after - before for before, after in zip(reactors, node.reactor_seconds(), strict=True)]
    return {
        "per_second": operations / (time.monotonic() - started),
        "cpu_us": (cpu_seconds(node.pids) - total) * 1e6 / operations,
        "least_percent": 100 * min(spent) / sum(spent),
    }


def medians(rounds: list[Figures]) -> Figures:
    return {name: statistics.median(one[name] for one in rounds) for name in rounds[0]}


def main() -> None:
    parser = arguments()
    parser.add_argument("--only", choices=LOADS, action="append")
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--reactors", type=int, default=2)
    options = parser.parse_args()
    kinds = [type("Kind", (Node,), {"name": f"reactors = {count}", "reactors": count}) for count in (1, options.reactors)]
    print(f"commit {commit()}; {machine()}\n", file=sys.stderr)
    print(
        f"| load | calls/s, 1 reactor | with {options.reactors} | CPU us/call, 1 reactor | with {options.reactors} | ratio "
        "| share of the least busy reactor |\n" + "|---" * 7 + "|"
    )
    for name in options.only or LOADS:
        options.load = name
        one, several = map(medians, in_turns(kinds, measure, options).values())
        print(
            f"| {name} | {one['per_second']:,.0f} | {several['per_second']:,.0f} | {one['cpu_us']:.2f} | {several['cpu_us']:.2f} "
            f"| {several['cpu_us'] / one['cpu_us']:.2f} | {several['least_percent']:.0f} % |",
            flush=True,
        )


if __name__ == "__main__":
    main()
