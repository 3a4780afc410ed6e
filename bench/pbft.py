#!/usr/bin/env python3
"""What it costs that nodes may lie: signed writes to a pbft keyspace, beside writes to a raft keyspace on the same nodes.

usage: bench/pbft.py [--clients N] [--seconds S] [--rounds N] [--rate R] [--faults] [--binary PATH]

Four nodes on this machine. Each client has a key of its own, signs 256 bytes, and checks the proof of the answer before it writes again;
etcd's protocol does the same writes on `main`, which all four have. Processor time is that of the nodes, less what they need when idle, and of the pbft clients as well: with
two processors there can be no more writes a second than two seconds hold. Clients that write again once they are answered have a latency of N / rate,
whatever else happens; so they are measured at a pace, too. --faults: what a silent and a slow primary cost, a minute more. Nothing here passes or fails.
"""

import json
import re
import statistics
import subprocess
import sys
import threading
import time

from compare import Coterie, arguments, cpu_seconds, in_turns


PROVEN = "pbft, signed and proven"
NAMES = [f"n{number}" for number in range(1, 5)]


class FourNodes(Coterie):
    first_address, nodes = "127.0.61.1", 4

    def __init__(self, binary, directory):
        super().__init__(binary, directory)
        self.environment["COTERIE_DEMO"] = "true"  # for --faults


def coterie(system, *words, patience=1):
    command = [system.binary, *map(str, words)]
    for _ in range(patience):
        done = subprocess.run(command, capture_output=True, text=True, env=system.environment)
        if done.returncode == 0:
            return done.stdout
    raise RuntimeError(f"{command}: {done.stderr}")


def measure(system, options, directory):
    doors = ",".join(endpoint.replace(":2379", ":7070") for endpoint in system.endpoints)
    there = "--endpoints", doors
    owner = directory / "owner"
    coterie(system, "keyspace", "create", "ledger", "--replication", "pbft", "--replicas", 4, *there, patience=20)
    coterie(system, "bft", "claim", "ledger", "--keys", owner, *there, patience=20)
    load = "--clients", options.clients, "--seconds", options.seconds, "--value-bytes", 256, "--output", "json"
    pids = "--cpu-of", ",".join(map(str, system.pids))
    began, before = time.monotonic(), cpu_seconds(system.pids)
    time.sleep(3)
    idle = (cpu_seconds(system.pids) - before) / (time.monotonic() - began)
    signed = coterie(system, "bench", "bft", "ledger", "--keys-of", owner, *there, *load, *pids)
    paced = coterie(system, "bench", "bft", "ledger", "--keys-of", owner, *there, *load, *pids, "--rate", options.rate)
    plain = coterie(system, "bench", "etcd", "--op", "put", "--endpoints", ",".join(system.endpoints), "--inflight", options.clients, *load, *pids)
    results = {PROVEN: json.loads(signed), f"the same at {options.rate:,} a second": json.loads(paced), "raft": json.loads(plain)}
    for result in results.values():
        # On a busy machine there are few writes, and much of the nodes' time is what they need anyway.
        result["cpu_us_per_call"] -= idle * 1e6 / max(result["per_second"], 1)
    if options.faults:
        faults(system, options, owner, results[PROVEN]["per_second"])
    return results


def faults(system, options, owner, fault_free):
    """Load by the doors of the others, while whoever is primary is silent, then slow."""
    def load(seconds, liar):
        doors = ",".join(door.replace(":2379", ":7070") for door, name in zip(system.endpoints, NAMES) if name != liar)
        return ["bench", "bft", "ledger", "--keys-of", owner, "--endpoints", doors, "--clients", options.clients,
                "--seconds", seconds, "--value-bytes", 256, "--output", "json"]

    def lie(behaviour):
        shown = coterie(system, "bft", "evidence", "ledger", "--keys", owner, "--endpoints", system.endpoints[0].replace(":2379", ":7070"))
        liar = re.search(r"primary (n\d)", shown)[1]
        return liar, lambda: coterie(system, "fault", "byzantine", liar, "--behaviour", behaviour, "--dir", system.directory)

    liar, silence = lie("silent")
    timer = threading.Timer(6, silence)  # the clients have their keys by then
    timer.start()
    gap = json.loads(coterie(system, *load(12, liar)))["max_us"] / 1e6
    timer.join()
    coterie(system, "fault", "heal", "--dir", system.directory)
    print(f"primary silent: the longest that a write took is {gap:.1f} s (goal 3)")
    liar, delay = lie("slow")
    delay()
    coterie(system, *load(30, liar))
    rate = json.loads(coterie(system, *load(8, liar)))["per_second"]
    coterie(system, "fault", "heal", "--dir", system.directory)
    print(f"primary slow: half a minute later {rate:,} writes/s, {100 * rate / fault_free:.0f} % of fault-free (goal 50)\n")


def main():
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--clients", type=int, default=64)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--rate", type=int, default=2000)
    parser.add_argument("--faults", action="store_true")
    options = parser.parse_args()
    rounds = in_turns([FourNodes], measure, options)["coterie"]
    print(f"4 nodes, {options.clients} clients, values of 256 bytes, medians of {options.rounds} rounds of {options.seconds} s\n")
    print("| keyspace | writes/s | p50 ms | p99 ms | processor us/write | most with 2 processors |\n|---|---|---|---|---|---|")
    cost = {}
    for name in rounds[0]:
        rate, p50, p99, cpu = (statistics.median(one[name][figure] for one in rounds)
                               for figure in ("per_second", "p50_us", "p99_us", "cpu_us_per_call"))
        cost[name] = cpu
        print(f"| {name} | {rate:,.0f} | {p50 / 1000:.1f} | {p99 / 1000:.1f} | {cpu:.0f} | {2e6 / cpu:,.0f}/s |")
        for reason, count in rounds[0][name]["errors_by_reason"].items():
            print(f"{count} times: {reason}", file=sys.stderr)
    price = cost[PROVEN] / cost["raft"]
    print(f"\nThat nodes may lie costs {price:.1f} times the processor time.")


if __name__ == "__main__":
    main()
