#!/usr/bin/env python3
"""Views: how long after a write a view shows it, while others write; how fast one is built, and how much of a processor that takes.

usage: bench/views.py [--rate N] [--keys N] [--seconds S] [--binary PATH]

Three nodes on this machine, every write durable on two of them. A view groups all keys of `main`, while Redis clients write `--rate` a second there. One
more client writes a number and reads the view every millisecond until it has it: what that took is its lag, two round trips included. Then views are built of
`--keys` more keys: of counts and sums, which have a row a group, and with a maximum, for which each different value is kept; and one of as many events.
Last, what a token costs: the processor time of writes and of reads of the view, without one, and with one that is fetched and shown each time.
Nothing here passes or fails.
"""

import json
import subprocess
import sys
import threading
import time

from compare import ROOT, Coterie, arguments, cpu_seconds, in_turns
from queues import Client

sys.path.insert(0, str(ROOT / "test"))
from support.redis_client import plain_redis  # type: ignore[import-not-found]  # noqa: E402

BY_GROUP = "SELECT split_part(key, '-', 2) AS kind, count(*) AS n, max(value::int) AS most FROM main GROUP BY 1"
SUMS = "SELECT split_part(key, '-', 2) AS kind, count(*) AS n, sum(value::int) AS total FROM main GROUP BY 1"
PAID = "SELECT stream, count(*) AS n, sum((data->>'amount')::int) AS paid FROM shop GROUP BY 1"
AT_ONCE = 50


def coterie(system, *words):
    done = subprocess.run([system.binary, *words, "--dir", system.directory], env=system.environment, capture_output=True, text=True)
    return done if done.returncode == 0 else None


def client(system, node, keyspace):
    listed = json.loads(coterie(system, "keyspace", "list", "--output", "json").stdout)
    number = next(one["redis_database"] for one in listed if one["name"] == keyspace)
    if number is None:
        number = max(one["redis_database"] or 0 for one in listed) + 1
        coterie(system, "keyspace", "alter", keyspace, "--redis-database", str(number))
    return plain_redis(host=system.endpoints[node].split(":")[0], port=6379, db=number, decode_responses=True)


def write(system, rate, until):
    connection, turn = client(system, 1, "main"), 0
    began = time.monotonic()
    while time.monotonic() < until:
        with connection.pipeline(transaction=False) as pipe:
            for n in range(AT_ONCE):
                pipe.set(f"k-{n % 10}-{(turn * AT_ONCE + n) % 20000}", turn)
            pipe.execute()
        turn += 1
        time.sleep(max(0, began + turn * AT_ONCE / rate - time.monotonic()))


def lags(system, seconds):
    source, view, took = client(system, 0, "main"), client(system, 0, "groups"), []
    until = time.monotonic() + seconds
    for number in range(1, 1 << 30):
        began = time.monotonic()
        if began > until:
            return sorted(took)
        source.set("k-probe", number)
        while json.loads(view.get("probe") or "{}").get("most") != number:
            time.sleep(0.001)  # who asked all the time would take the processors from the view
        took.append((time.monotonic() - began) * 1000)


def build(system, what, count, *words):
    while not coterie(system, "view", "show", "groups", "--after", "now", "--wait", "30"):
        pass  # or its catching up would count
    before, began = cpu_seconds(system.pids), time.monotonic()
    if not coterie(system, "view", *words, "--wait", "600"):
        raise RuntimeError(f"{what}: it was not")
    used, passed = cpu_seconds(system.pids) - before, time.monotonic() - began
    print(f"{what} in {passed:.1f} s: {count / used:,.0f} a second of processor time, all three nodes together", flush=True)


def tokens(system, seconds):
    """In short turns, so that all meet the same machine."""
    source, view = client(system, 0, "main"), client(system, 0, "groups")
    token, fetch, put, get = source.execute_command("COTERIE", "TOKEN"), ("COTERIE", "TOKEN"), ("SET", "t-1-1", 1), ("GET", "1")
    loads = {"write": (source, put), "write, and fetch its token": (source, put, fetch),
             "read": (view, get), "show a token, and read": (view, (*fetch, token), get)}
    used, done = dict.fromkeys(loads, 0), dict.fromkeys(loads, 0)
    for _ in range(seconds):
        for name, (connection, *commands) in loads.items():
            before, until = cpu_seconds(system.pids), time.monotonic() + 0.5
            while time.monotonic() < until:
                with connection.pipeline(transaction=False) as pipe:
                    for command in commands:
                        pipe.execute_command(*command)
                    pipe.execute()
                done[name] += 1
            used[name] += cpu_seconds(system.pids) - before
    for name in loads:
        print(f"{name:28} {1e6 * used[name] / done[name]:7,.0f} us of processor time", flush=True)


def compare(system, options, _directory):
    while not coterie(system, "view", "create", "groups", "--from", "main", "--as", BY_GROUP):
        time.sleep(0.5)
    for rate in (0, options.rate):
        writer = threading.Thread(target=write, args=(system, rate or 1, time.monotonic() + (options.seconds if rate else 0)))
        writer.start()
        took = lags(system, options.seconds - 1)
        writer.join()
        print(f"lag beside {rate:6} writes/s: p50 {took[len(took) // 2]:6.1f} ms, p99 {took[len(took) * 99 // 100]:6.1f} ms", flush=True)
    source = client(system, 0, "main")
    for first in range(0, options.keys, 1000):
        source.mset({f"b-{n % 100}-{n}": n for n in range(first, first + 1000)})
    for what, select in (("counts and sums", SUMS), ("and a maximum", BY_GROUP)):
        build(system, f"{what}: built of {options.keys} keys", options.keys, "rebuild", "groups", "--as", select)
    coterie(system, "keyspace", "create", "shop", "--model", "events")
    events = Client(system.endpoints[0].replace(":2379", ":7070"), "")
    events.path = "/events/shop"
    for first in range(0, options.keys, 1000):
        some = [{"type": "Paid", "data": {"amount": n}} for n in range(1000)]
        events.ask("/append", json.dumps({"writes": [{"stream": f"account-{first // 1000 % 100}", "events": some}]}).encode())
    build(system, f"a fold: built of {options.keys} events", options.keys, "create", "paid", "--from", "shop", "--as", PAID)
    tokens(system, options.seconds)


def main():
    parser = arguments()
    parser.set_defaults(rounds=1, keys=200_000)
    parser.add_argument("--rate", type=int, default=5000)
    parser.add_argument("--seconds", type=int, default=10)
    in_turns([Coterie], compare, parser.parse_args())


if __name__ == "__main__":
    main()
