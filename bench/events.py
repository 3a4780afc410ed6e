#!/usr/bin/env python3
"""Appends to keyspaces of events, to one stream and to many, beside appends to a stream of records; and what durable subscriptions cost.

usage: bench/events.py [--clients N] [--seconds S] [--subscriptions N] [--binary PATH]

Three nodes on this machine, plain HTTP, 100 bytes a time, every append durable on two nodes before it is answered. Subscriptions are made by KurrentDB's
client, if Python finds that (`build/release/kurrent_clients/python/lib`, which `make test` fetches). Nothing here passes or fails.
"""

import json
import subprocess
import sys
import threading
import time
from itertools import count

from compare import Coterie, arguments, cpu_seconds, in_turns, resident_mib
from queues import Client
from sagas import at_once

TEXT = "e" * 100


def body(stream, number):
    events = [{"type": "Measured", "text": TEXT}] * number
    return json.dumps({"writes": [{"stream": stream, "events": events}]}).encode()


def measure_one(system, options, name, port, path, bodies):
    """`bodies(client)`: a request body each time, and how many records are in it."""
    done, until = [], time.monotonic() + options.seconds

    def work(number):
        client, made = Client(system.endpoints[number % 3].replace(":2379", f":{port}"), ""), bodies(number)
        client.path = path
        while time.monotonic() < until:
            sent, records = next(made)
            client.ask("", sent)
            done.append(records)

    before = cpu_seconds(system.pids)
    at_once(options.clients, work)
    used = cpu_seconds(system.pids) - before
    print(f"{name:48} {sum(done) / options.seconds:9,.0f}/s, {1e6 * used / max(sum(done), 1):7,.1f} us of processor time each", flush=True)


def subscribe(system, options):
    sys.path.insert(0, str(system.binary.parent / "kurrent_clients/python/lib"))
    try:
        from kurrentdbclient import KurrentDBClient
    except ImportError:
        return print("subscriptions: left out, there is no kurrentdbclient")
    before, lock, names = [resident_mib([pid]) for pid in system.pids], threading.Lock(), count()

    def work(number):
        client = KurrentDBClient(f"kurrentdb://{system.endpoints[number % 3].replace(':2379', ':2113')}?tls=false")
        while True:
            with lock:
                group = next(names)
            if group >= options.subscriptions:
                return client.close()
            client.create_subscription_to_stream(group_name=f"group-{group}", stream_name=f"account-{group % 1000}")

    at_once(12, work)
    now = [resident_mib([pid]) for pid in system.pids]
    print(f"{options.subscriptions:,} durable subscriptions; MiB of each node: " + ", ".join(f"{a:.0f} -> {b:.0f}" for a, b in zip(before, now)))


def compare(system, options, _directory):
    while subprocess.run([system.binary, "keyspace", "create", "bench", "--model", "events", "--dir", system.directory],
                         env=system.environment, capture_output=True).returncode != 0:
        time.sleep(0.5)
    Client(system.endpoints[0].replace(":2379", ":7072"), "load").ask("", method="PUT")
    time.sleep(2)  # who leads has settled
    for number in (1, 100):
        lines = ((TEXT + "\n") * number).encode()
        measure_one(system, options, f"records, {number} a request", 7072, "/v1/queues/load/messages?lines=1",
                    lambda _: ((lines, number) for _ in count()))
        measure_one(system, options, f"events of one stream, {number} a request", 7070, "/events/bench/append",
                    lambda _: ((body("only", number), number) for _ in count()))
        measure_one(system, options, f"events of many streams, {number} a request", 7070, "/events/bench/append",
                    lambda client: ((body(f"s{client}-{n % 1000}", number), number) for n in count()))
    subscribe(system, options)


def main():
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--clients", type=int, default=24)
    parser.add_argument("--subscriptions", type=int, default=10_000)
    in_turns([Coterie], compare, parser.parse_args())


if __name__ == "__main__":
    main()
