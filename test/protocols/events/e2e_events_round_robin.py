#!/usr/bin/env python3
"""The consumers of a persistent subscription with the strategy RoundRobin take turns."""

import queue
import sys
import threading

from demo_cluster import BINARY, DemoCluster, claim, main, wait_for
from software import fetched

PACKAGES = BINARY.parent / "kurrent_clients"
fetched(["python"], PACKAGES)
sys.path.insert(0, str(PACKAGES / "python/lib"))

from kurrentdbclient import KurrentDBClient, NewEvent, StreamState  # noqa: E402

EVENTS = 60


def single_events_are_spread():
    with DemoCluster(nodes=1) as demo, KurrentDBClient(f"kurrentdb://{demo.nodes['n1']['address']}:2113?tls=false") as client:
        wait_for("the keyspace exists", lambda: demo.coterie("keyspace", "create", "eventstore", "--model", "events").code == 0)
        client.create_subscription_to_stream("workers", "tasks", consumer_strategy="RoundRobin", message_timeout=600)
        subscriptions = [client.read_subscription_to_stream("workers", "tasks") for _ in range(3)]
        takers = queue.Queue()

        def consume(number):
            for event in subscriptions[number]:
                subscriptions[number].ack(event)
                takers.put(number)

        for number in range(3):
            threading.Thread(target=consume, args=(number,), daemon=True).start()
        try:
            seen = []
            for _ in range(EVENTS):
                client.append_to_stream("tasks", current_version=StreamState.ANY, events=[NewEvent(type="Task", data=b"{}")])
                seen.append(takers.get(timeout=300))
            # A consumer misses its turn if it has not asked again by then, so the shares need not be equal.
            counts = [seen.count(number) for number in range(3)]
            claim(min(counts) >= EVENTS // 4, "each of three consumers gets about a third", counts)
        finally:
            for subscription in subscriptions:
                subscription.stop()


if __name__ == "__main__":
    main(single_events_are_spread)
