#!/usr/bin/env python3
"""Greedy clients cannot take a node with memory = 256MiB beyond 768 MiB, or stop the small requests of others.

By default, 8 clients of every protocol use a single node together. Words after the binary select protocols, which then have 64 clients in
turn. FULL=1 runs 64 clients of each protocol in turn and then together, on three nodes, and also requires that there is no election."""

import os
import signal
import sys
import threading
import time
from pathlib import Path

from claims import reason
from demo_cluster import DemoCluster, claim, main, wait_for
from resources.workloads import Node, modules, named

FULL = os.environ.get("FULL") == "1"
LIMIT_MIB = 768
CLIENTS = 64 if FULL or sys.argv[2:] else 8
SECONDS = int(os.environ.get("GREEDY_SECONDS", "15" if FULL else "6"))
SMALL_ROUNDS = 3
MODULES = {name: module for name, module in modules().items() if module.GREEDY}
# These hold memory without any client.
RESIDENT = ("admin", "background", "catalogs", "replication", "stream_tails")

# The short run shares its machine with other tests, so only a request that is starved may reach its timeout.
SETTINGS = {"COTERIE_MEMORY": "256MiB"} | ({} if FULL else {"COTERIE_REQUEST_TIMEOUT": "60s"})
cluster = DemoCluster(3 if FULL else 1, options=["--production-defaults"], environment=SETTINGS)
prepared = set()


def process_ids():
    return [node["pid"] for node in cluster.coterie_state()["nodes"]]


def peak_mib(pid):
    try:
        lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    except (FileNotFoundError, ProcessLookupError):  # the node has ended, which its clients report
        return 0
    return next((int(line.split()[1]) >> 10 for line in lines if line.startswith("VmHWM")), 0)


class Watchdog(threading.Thread):
    """Follows the peak of the nodes' resident memory, and ends a node that is far beyond the limit."""

    def __init__(self):
        super().__init__(daemon=True)
        self.pids, self.peak, self.stop = process_ids(), 0, threading.Event()
        for pid in self.pids:
            Path(f"/proc/{pid}/clear_refs").write_text("5")
        self.start()

    def look(self):
        for pid in self.pids:
            self.peak = max(self.peak, peak := peak_mib(pid))
            if peak > 4 * LIMIT_MIB:
                os.kill(pid, signal.SIGKILL)

    def run(self):
        while not self.stop.wait(0.1):
            self.look()

    def finish(self):
        self.stop.set()
        self.look()
        return self.peak


def elections():
    return sum(Node(cluster, name).metric("coterie_raft_term") for name in cluster.nodes)


def reserved(node):
    return {name: value for name, value in node.metrics().items()
            if name.startswith("coterie_memory_reserved_bytes") and value and not any(f'"{one}"' in name for one in RESIDENT)}


def prepare(node, names):
    for name in sorted(set(names) - prepared):
        prepared.add(name)
        for step in (getattr(MODULES[name], "prepare_small", None), *(greedy.prepare for greedy in MODULES[name].GREEDY)):
            if step:
                step(node)
        MODULES[name].small_request(node)


def be_greedy(greedy, node, number, stop, outcomes, errors):
    try:
        while not stop.is_set():
            outcomes.append(served := greedy.run(node, number, stop))
            if served is False:
                stop.wait(0.2)
    except Exception as error:
        errors.append(f"{greedy.name}: {reason(error)}")


def greedy_clients(*names):
    node = Node(cluster)
    prepare(node, MODULES if FULL else names)
    terms, watchdog = elections(), Watchdog()
    stop, outcomes, errors = threading.Event(), [], []
    threads = [threading.Thread(target=be_greedy, daemon=True, args=(ways[number % len(ways)], node, number, stop, outcomes, errors))
               for ways in (MODULES[name].GREEDY for name in names) for number in range(CLIENTS)]
    began, rounds = time.monotonic(), 0
    try:
        for thread in threads:
            thread.start()
        while rounds < SMALL_ROUNDS or time.monotonic() < began + SECONDS:
            for name in sorted(prepared):
                MODULES[name].small_request(node)
            claim("coterie_memory_budget_bytes" in node.metrics(), "the admin API responds")
            rounds += 1
            time.sleep(0.2)
    finally:
        stop.set()
        for thread in threads:
            thread.join()
        peak = watchdog.finish()
        print(f"{', '.join(names)}: peak {peak} MiB; {outcomes.count(True)} served, {outcomes.count(False)} refused; "
              f"{rounds} rounds of small requests", flush=True)
    claim(not errors, "greedy clients get a right reply or a refusal", *sorted(set(errors)))
    claim(peak <= LIMIT_MIB, f"the nodes stay within {LIMIT_MIB} MiB", peak)
    claim(not FULL or elections() == terms, "there is no election")
    wait_for("all reservations end with their clients", lambda: not reserved(node), evidence=lambda: reserved(node))
    for greedy in (greedy for name in names for greedy in MODULES[name].GREEDY):
        wait_for(f"alone, it is served: {greedy.name}", lambda greedy=greedy: greedy.run(node, 0, stop) is not False, seconds=120)


if __name__ == "__main__":
    in_turn = [named(name, greedy_clients, name) for name in MODULES] if FULL or sys.argv[2:] else []
    main(*in_turn, named("together", greedy_clients, *MODULES), cluster=cluster)
