#!/usr/bin/env python3
"""Sagas: how many steps a second they take, how soon others go on with those of a dead node, and what open ones cost in memory.

usage: bench/sagas.py [--only steps|failover|open] [--clients N] [--seconds S] [--sagas N] [--open N] [--binary PATH]

Three nodes on this machine, every step durable on two of them before the next begins. `steps`: sagas of six steps, one after the other at each client, of two kinds.
Steps on keys are done by the write that notes them, and those that follow each other by one; an append to a stream is a call, as any service's would be.
`failover`: --sagas of one node all have something to do at one time, a moment after that node is killed. `open`: --open sagas wait for a signal. Nothing here passes or fails.
"""

import json
import math
import re
import subprocess
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from compare import Coterie, arguments, cpu_seconds, in_turns, resident_mib
from queues import Client

STEPS = 6
KINDS = {"keys": lambda i: {"keys": [{"op": "put", "key": f"${{saga.id}}/{i}", "value": "done"}]},
         "appends": lambda i: {"append": {"stream": "placed", "value": {"step": i}}}}


def connect(system, node):
    client = Client(system.endpoints[node].replace(":2379", ":7070"), "")
    client.path = "/keyspaces/sagas"
    return client


def apply(system, name, steps):
    definition = json.dumps({"saga": name, "steps": [{"id": f"s{i}", **step} for i, step in enumerate(steps)]}).encode()
    for _ in range(100):  # the first one makes their keyspace, which a new cluster may refuse
        try:
            return connect(system, 0).ask("/saga-definitions", definition)
        except RuntimeError as refused:
            last = refused
            time.sleep(0.2)
    raise last


def at_once(count, work):
    with ThreadPoolExecutor(count) as pool:
        list(pool.map(work, range(count)))


def begin(system, count, clients, name, nodes):
    """So many, as fast as it goes. `name()`: of the definition."""
    def work(number):
        client = connect(system, nodes[number % len(nodes)])
        for _ in range(number, count, clients):
            client.ask("/sagas", json.dumps({"saga": name()}).encode())
    began = time.monotonic()
    at_once(clients, work)
    return count / (time.monotonic() - began)


def steps(system, options):
    subprocess.run([system.binary, "stream", "create", "placed", "--partitions", "3", "--dir", system.directory],
                   env=system.environment, capture_output=True, check=True)
    for kind, step in KINDS.items():
        apply(system, kind, [step(i) for i in range(STEPS)])
        ended, until = [], time.monotonic() + options.seconds

        def work(number):
            client = connect(system, number % 3)
            while time.monotonic() < until:
                done = json.loads(client.ask("/sagas?wait_ms=30000", json.dumps({"saga": kind}).encode()))
                ended.append(done["state"] == "completed")

        before = cpu_seconds(system.pids)
        at_once(options.clients, work)
        used, count = cpu_seconds(system.pids) - before, STEPS * sum(ended)
        print(f"steps, {kind:8}: {count / options.seconds:8,.0f}/s by three nodes, {1e6 * used / max(count, 1):6,.0f} us of processor time each", flush=True)


def ended_at(system, node):
    text = urllib.request.urlopen("http://" + system.endpoints[node].replace(":2379", ":7070") + "/metrics", timeout=30).read().decode()
    return sum(float(value) for value in re.findall(r"^coterie_sagas_ended_total\{.*\} (\S+)$", text, re.M))


def failover(system, options):
    seconds = 15 + options.sagas // 300
    for left in range(1, seconds + 1):
        apply(system, f"due-{left}", [{"wait": f"{left}s"}, KINDS["keys"](0)])
    due = time.monotonic() + seconds
    begin(system, options.sagas, options.clients, lambda: f"due-{max(1, math.floor(due - time.monotonic()))}", [2])
    if time.monotonic() > due - 2:
        raise RuntimeError("they began too slowly to have something to do at one time: ask for fewer")
    before = ended_at(system, 0) + ended_at(system, 1)
    time.sleep(max(0, due - 1.5 - time.monotonic()))
    subprocess.run([system.binary, "fault", "kill", "n3", "--dir", system.directory], env=system.environment, capture_output=True, check=True)
    killed = time.monotonic()
    for part in (0.01, 0.5, 1):
        while ended_at(system, 0) + ended_at(system, 1) - before < part * options.sagas:
            time.sleep(0.05)
        print(f"failover: {part * options.sagas:8,.0f} sagas of the dead node are done {time.monotonic() - killed:5.1f} s after its end", flush=True)


def wait_open(system, options):
    apply(system, "open", [{"signal": "paid"}])
    before = [resident_mib([pid]) for pid in system.pids]
    body, began = system.directory / "saga.json", time.monotonic()
    body.write_text('{"saga": "open"}')

    def work(node):  # this program's own clients would take most of the time
        url = f"http://{system.endpoints[node].replace(':2379', ':7070')}/keyspaces/sagas/sagas"
        left = options.open // 3 + (node < options.open % 3)
        while left > 0:
            said = subprocess.run(["h2load", "--h1", "-n", str(left), "-c", str(min(left, 100)), "-d", body, url], capture_output=True, text=True).stdout
            done = int(re.search(r"(\d+) 2xx", said)[1])
            if done == 0:
                raise RuntimeError(said)
            left -= done

    at_once(3, work)
    rate = options.open / (time.monotonic() - began)
    now = [resident_mib([pid]) for pid in system.pids]
    print(f"open: {options.open:,} begun at {rate:,.0f}/s; MiB of each node: " + ", ".join(f"{a:.0f} -> {b:.0f}" for a, b in zip(before, now)), flush=True)


PARTS = {"steps": steps, "open": wait_open, "failover": failover}  # the last one costs a node


def main():
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--only", choices=PARTS)
    parser.add_argument("--seconds", type=int, default=10)
    parser.add_argument("--clients", type=int, default=48)
    parser.add_argument("--sagas", type=int, default=10_000)
    parser.add_argument("--open", type=int, default=100_000)
    options = parser.parse_args()

    def measure(system, options, _directory):
        for name in PARTS if options.only is None else [options.only]:
            PARTS[name](system, options)

    in_turns([Coterie], measure, options)


if __name__ == "__main__":
    main()
