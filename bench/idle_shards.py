#!/usr/bin/env python3
"""A node with many idle range shards: its CPU use, its memory, and the time that it takes to restart.

usage: bench/idle_shards.py [--shards N] [--keyspaces N] [--nodes N] [--seconds S] [--binary PATH]

Every shard holds a key, and has a replica on each of up to three nodes. A restart ends when every shard has a leader and the cluster is
healthy. The targets for 30,000 shards are 3 % of a core, 1 GiB and 30 s. Nothing here passes or fails."""

import argparse
import http.client
import itertools
import json
import re
import subprocess
import time
from pathlib import Path
from typing import Any

from compare import Coterie, arguments, cpu_seconds, in_turns, resident_mib

SETTLE_SECONDS = 20
ELECTION_SECONDS = 300
KEYS_IN_TRANSACTION = 100


def request(endpoint: str, path: str, body: dict[str, Any] | None = None) -> str:
    connection = http.client.HTTPConnection(endpoint.split(":")[0], 7070, timeout=120)
    content = None if body is None else json.dumps(body)
    connection.request("GET" if body is None else "POST", path, content, {"Content-Type": "application/json"})
    response = connection.getresponse()
    text = response.read().decode()
    connection.close()
    if response.status >= 300:
        raise RuntimeError(f"{path}: {response.status} {text}")
    return text


def await_leaders(system: Coterie, shards: int) -> None:
    deadline = time.monotonic() + ELECTION_SECONDS
    while time.monotonic() < deadline:
        metrics = "".join(request(endpoint, "/metrics") for endpoint in system.endpoints)
        if sum(float(led) for led in re.findall(r"^coterie_raft_groups_led (\S+)", metrics, re.M)) >= shards + 2:  # with control and main
            return
        time.sleep(0.2)
    raise RuntimeError(f"Some shards have no leader after {ELECTION_SECONDS} s.")


def report_idle(system: Coterie, seconds: int, when: str) -> None:
    time.sleep(SETTLE_SECONDS)
    before, began = cpu_seconds(system.pids), time.monotonic()
    time.sleep(seconds)
    share = (cpu_seconds(system.pids) - before) / (time.monotonic() - began) / system.nodes
    print(f"| idle {when} | {100 * share:.1f} % of a core, {resident_mib(system.pids) / system.nodes:.0f} MiB |", flush=True)


def measure(system: Coterie, options: argparse.Namespace, _directory: Path) -> None:
    keys = [f"{number:06}" for number in range(options.shards // options.keyspaces)]
    names = [f"idle{number}" for number in range(options.keyspaces)]
    options.shards = len(keys) * len(names)
    for name in names:
        request(system.endpoints[0], "/keyspaces", {"name": name, "replication": "raft", "partition": "range", "split_at": keys[1:]})
    await_leaders(system, options.shards)
    batches = [keys[first:first + KEYS_IN_TRANSACTION] for first in range(0, len(keys), KEYS_IN_TRANSACTION)]
    for name, batch in itertools.product(names, batches):
        request(system.endpoints[0], f"/keyspaces/{name}/txn", {"operations": [{"op": "put", "key": key, "value": key} for key in batch]})
    print(f"| each of {system.nodes} nodes, with {options.shards:,} shards in the cluster | result |\n|---|---|", flush=True)
    report_idle(system, options.seconds, "after the load")

    subprocess.run([options.binary, "demo", "--stop", "--dir", system.directory], check=True, capture_output=True, env=system.environment)
    began = time.monotonic()
    system.start()
    await_leaders(system, options.shards)
    admin = ",".join(endpoint.replace(":2379", ":7070") for endpoint in system.endpoints)
    subprocess.run([options.binary, "status", "--wait", "healthy", "--endpoints", admin], check=True, capture_output=True)
    print(f"| restart | {time.monotonic() - began:.1f} s |", flush=True)
    for batch in (batches[0], batches[-1]):
        read = request(system.endpoints[0], "/keyspaces/idle0/txn", {"operations": [{"op": "get", "key": key} for key in batch]})
        if [result["value"] for result in json.loads(read)["results"]] != batch:
            raise RuntimeError(f"The keys from {batch[0]} on have changed: {read}")
    report_idle(system, options.seconds, "after the restart")


def main() -> None:
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--shards", type=int, default=30000)
    parser.add_argument("--keyspaces", type=int, default=6)
    parser.add_argument("--nodes", type=int, default=1)
    parser.add_argument("--seconds", type=int, default=30)
    options = parser.parse_args()
    Coterie.nodes = options.nodes
    in_turns([Coterie], measure, options)


if __name__ == "__main__":
    main()
