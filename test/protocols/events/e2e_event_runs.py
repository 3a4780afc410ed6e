#!/usr/bin/env python3
"""The events of an append share engine records. Such a stream is read, truncated and restored."""

import json
import re
import uuid

from demo_cluster import DemoCluster, claim, does, main, wait_for
from support.data_models import ADMIN, request, send

APPENDS = 10
EVENTS = 100
TYPES = 3


def events_share_records():
    # The counts are those of the normal sizes.
    with DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": "0"}) as demo:
        host = demo.nodes["n1"]["address"]

        def post(stream, events):
            return json.loads(request(host, ADMIN, "POST", "/events/orders/append", {"writes": [{"stream": stream, "events": events}]}))

        def append(first, count=EVENTS):
            numbers = range(first, first + count)
            return post("order-1", [{"type": f"T{n % TYPES}", "id": str(uuid.UUID(int=n + 1)), "text": f"{n:0100}"} for n in numbers])

        def written():
            metrics = demo.admin_request("n1", "/metrics").decode()
            return sum(map(float, re.findall(r"^coterie_engine_(?:written|ingested)_records_total\S* (\S+)", metrics, re.M)))

        def records_for_each_event(first):
            """Of the cheapest append, because the counter includes the writes of other keyspaces."""
            counts = []
            for number in range(APPENDS):
                before = written()
                append(first + number * EVENTS)
                counts.append(written() - before)
            return min(counts) / EVENTS

        def read(query, keyspace="orders"):
            return [int(event["data"]) for event in json.loads(demo.admin_request("n1", f"/events/{keyspace}/read?{query}"))["events"]]

        wait_for("the keyspace is created", lambda: demo.coterie("keyspace", "create", "orders", "--model", "events").code == 0)
        wait_for("it is served", lambda: send(host, ADMIN, "GET", "/events/orders/streams")[0] == 200)
        each = max(records_for_each_event(0), records_for_each_event(1000))
        claim(1 <= each <= 1.2, "an event costs at most 1.2 records", each)

        claim(read("from=951&count=200") == list(range(950, 1150)), "a read of all events crosses the appends")
        claim(read("stream=order-1&from=1149&count=200&backward=1") == list(range(1149, 949, -1)), "so does a backward read of the stream")
        claim(read("stream=$et-T0&count=1000&upto=1550") == list(range(0, 1550, TYPES)), "and a historical read of an index")
        claim(append(1110, 5) == {"position": 1115, "revisions": [1114]}, "a repeated part of an append gets its original position")
        stale = {"stream": "order-1", "expected": 5, "events": [{"type": "T0"}]}
        status, body = send(host, ADMIN, "POST", "/events/orders/append", {"writes": [stale]})
        claim((status, json.loads(body)["code"]) == (503, "COT-4080"), "a wrong revision has the status that the manual gives", body)

        post("$$order-1", [{"type": "$metadata", "data": {"$tb": 1230}}])
        kept = list(range(1230, 2000, TYPES))
        wait_for("truncation ends inside an append", lambda: read("stream=$et-T0&count=1000") == kept)
        does(demo, "backup", "create", demo.path / "saved", "--keyspace", "orders")
        does(demo, "backup", "restore", demo.path / "saved", "--keyspace", "orders", "--as", "copy")
        claim(read("stream=$et-T0&count=1000", "copy") == kept, "the restored index is the same")
        for keyspace in ("orders", "copy"):
            does(demo, "events", "verify", keyspace)


if __name__ == "__main__":
    main(events_share_records)
