#!/usr/bin/env python3
"""Appends to keyspaces of events, to one stream and to many, beside appends to a stream of records; and what durable subscriptions cost.

usage: bench/events.py [--clients N] [--seconds S | --requests N] [--subscriptions N] [--load PATTERN] [--binary PATH] [--baseline PATH]

Three nodes on this machine, plain HTTP, 100 bytes a time, every append durable on two nodes before it is answered. Subscriptions are made by KurrentDB's
client, if Python finds that (`build/release/kurrent_clients/python/lib`, which `make test` fetches). Nothing here passes or fails.
"""

import json
import re
import subprocess
import sys
import threading
import time
from itertools import count, islice

from compare import Coterie, add_selection, arguments, contenders, in_turns, resident_mib
from queues import Client
from sagas import at_once
from usage import cell, measured, median, print_usage

TEXT = "e" * 100


def body(stream, number):
    events = [{"type": "Measured", "text": TEXT}] * number
    return json.dumps({"writes": [{"stream": stream, "events": events}]}).encode()


def measure_one(system, options, name, port, path, bodies):
    """`bodies(client)`: a request body each time, and how many records are in it."""
    if not re.search(options.load, name):
        return {}
    done = []

    def work(number):
        client, made = Client(system.endpoints[number % 3].replace(":2379", f":{port}"), ""), bodies(number)
        client.path = path
        for sent, records in islice(made, options.requests):
            if options.requests is None and time.monotonic() >= began + options.seconds:
                break
            client.ask("", sent)
            done.append(records)

    with measured(system) as usage:
        began = time.monotonic()
        at_once(options.clients, work)
        seconds = time.monotonic() - began
    return {name: {"per_second": sum(done) / seconds, **usage.per(sum(done))}}


def subscribe(system, options):
    sys.path.insert(0, str(system.binary.parent / "kurrent_clients/python/lib"))
    try:
        from kurrentdbclient import KurrentDBClient
    except ImportError:
        print("subscriptions: left out, there is no kurrentdbclient", file=sys.stderr)
        return {}
    before, lock, names = resident_mib(system.pids), threading.Lock(), count()

    def work(number):
        client = KurrentDBClient(f"kurrentdb://{system.endpoints[number % 3].replace(':2379', ':2113')}?tls=false")
        while True:
            with lock:
                group = next(names)
            if group >= options.subscriptions:
                return client.close()
            client.create_subscription_to_stream(group_name=f"group-{group}", stream_name=f"account-{group % 1000}")

    at_once(12, work)
    return {"subscriptions": {"mib_before": before, "mib_after": resident_mib(system.pids)}}


def compare(system, options, _directory):
    while subprocess.run([system.binary, "keyspace", "create", "bench", "--model", "events", "--dir", system.directory],
                         env=system.environment, capture_output=True).returncode != 0:
        time.sleep(0.5)
    Client(system.endpoints[0].replace(":2379", ":7072"), "load").ask("", method="PUT")
    time.sleep(2)  # who leads has settled
    results = {}
    for number in (1, 100):
        lines = ((TEXT + "\n") * number).encode()
        results |= measure_one(system, options, f"records, {number} a request", 7072, "/v1/queues/load/messages?lines=1",
                               lambda _: ((lines, number) for _ in count()))
        results |= measure_one(system, options, f"events of one stream, {number} a request", 7070, "/events/bench/append",
                               lambda _: ((body("only", number), number) for _ in count()))
        results |= measure_one(system, options, f"events of many streams, {number} a request", 7070, "/events/bench/append",
                               lambda client: ((body(f"s{client}-{n % 1000}", number), number) for n in count()))
    return results | (subscribe(system, options) if re.search(options.load, "subscriptions") else {})


def print_rates(rounds):
    ours, baseline = rounds["coterie"], rounds.get("baseline")
    columns = ["load", *(f"{name}, appended/s" for name in rounds), *(["CPU time, as a share of the baseline's"] if baseline else [])]
    print(f"| {' | '.join(columns)} |\n{'|---' * len(columns)}|")
    for load in (load for load, figures in ours[0].items() if "per_second" in figures):
        figures = [median(each, load, "per_second") for each in rounds.values()]
        if baseline:
            figures.append(median(ours, load, "cpu_us") / median(baseline, load, "cpu_us"))
        print(f"| {load} | {' | '.join(map(cell, figures))} |")


def main():
    parser = arguments()
    parser.set_defaults(rounds=1)
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--requests", type=int, help="of each client, instead of --seconds, so that a baseline stores as much")
    parser.add_argument("--clients", type=int, default=24)
    parser.add_argument("--subscriptions", type=int, default=10_000)
    add_selection(parser)
    options = parser.parse_args()
    rounds = in_turns(contenders([], Coterie, options), compare, options)
    print_rates(rounds)
    print_usage(rounds, "record or event")
    before, after = (median(rounds["coterie"], "subscriptions", figure) for figure in ("mib_before", "mib_after"))
    if before:
        print(f"\nWith {options.subscriptions:,} durable subscriptions, the nodes' memory goes from {before:.0f} to {after:.0f} MiB.")


if __name__ == "__main__":
    main()
