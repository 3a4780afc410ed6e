#!/usr/bin/env python3
"""What the leader and each follower do for a byte of a topic, as the kernel and the C library count it: bytes written to files, read
from files and copied in memory, and page faults."""

import os
import re
import socket
import statistics
import tempfile
import time
from collections import Counter
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, wait_for
from operations.e2e_damage import metric
from protocols.kafka.kafka_wire import Broker, batch
from support.data_models import kafka_result
from support.procedures import NEWEST_VERSION, active_versions
from support.shim_counter import preloading, shim_count

MIB = 1 << 20
TOPIC, RECORDS = "costs", 900  # in a batch
BATCH = batch([(int(time.time() * 1000), None, os.urandom(1024)) for _ in range(RECORDS)])
# A window holds a whole cycle of the log's compaction. The median leaves out one in which a stall made the log or a pool grow.
WARM_UP_WINDOWS, WINDOWS, WINDOW_BATCHES = 3, 5, 72
WAL_SEGMENT_BYTES = "8MiB"  # The log fills new files with zeros until it has about 17 to reuse, which the warm-up must reach.
FOLLOWER_LAG_MAX = 8  # batches; a follower that is far behind would get a snapshot
PRODUCE_LIMITS = {"written": 2.1, "read": 0.1, "copied": 3, "page faults a MiB": 32}
FETCH_LIMITS = {"written": 0.1, "read": 1.1, "copied": 1, "page faults a MiB": 32}


def counts(demo, name):
    pid = demo.nodes[name]["pid"]
    io = dict(re.findall(r"(\w+): (\d+)", Path(f"/proc/{pid}/io").read_text()))
    faults = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[7])
    copied = shim_count(demo, name)
    return Counter({"written": int(io["wchar"]), "read": int(io["rchar"]), "copied": copied, "page faults a MiB": faults * MIB})


class Client:
    """One connection to the partition's leader."""

    def __init__(self, demo):
        self.demo, self.produced, self.fetched = demo, 0, 0
        self.connect()

    def connect(self):
        self.leader = Broker(self.demo.nodes["n1"]["address"]).leader(TOPIC)
        self.connection = socket.create_connection(self.leader.address, timeout=300)

    def call(self, api, version, field, **request):
        """Retries as a client does: a new cluster may still be spreading its leaders, and a slow disk pushes back."""
        def attempt():
            result = self.leader.exchange(self.connection, api, version, request)["responses"][0][field][0]
            if result["error_code"] != "NONE":
                self.connection.close()
                self.connect()
            return kafka_result(result)

        return wait_for(f"{api} succeeds", attempt)

    def produce(self):
        data = [{"name": TOPIC, "partition_data": [{"index": 0, "records": BATCH}]}]
        self.call("Produce", 9, "partition_responses", acks=-1, timeout_ms=120_000, topic_data=data)
        self.produced += 1
        if self.produced % FOLLOWER_LAG_MAX == 0:
            self.wait_until_all_have("wal_bytes_total")
        if self.produced % WINDOW_BATCHES == 0:
            self.wait_until_all_have("segment_written_bytes_total")

    def wait_until_all_have(self, series):
        wanted = (self.produced - 0.5) * len(BATCH)
        for name in self.demo.nodes:
            wait_for(f"{series} of {name} has every batch", lambda name=name: metric(self.demo, name, series) >= wanted)

    def fetch(self):
        """The next batch does not fit the limit, and must not be read to find that out."""
        wanted = {"partition": 0, "fetch_offset": self.fetched * RECORDS, "partition_max_bytes": MIB}
        records = self.call("Fetch", 12, "partitions", topics=[{"topic": TOPIC, "partitions": [wanted]}])["records"]
        claim(records[16:] == BATCH[16:] and int.from_bytes(records[:8], "big") == wanted["fetch_offset"], "a fetch returns its batch")
        self.fetched += 1


def window(demo, step):
    before = {name: counts(demo, name) for name in demo.nodes}
    for _ in range(WINDOW_BATCHES):
        step()
    return {name: counts(demo, name) - before[name] for name in demo.nodes}


def check_costs(demo, step, limits):
    """Returns each node's medians, for a byte."""
    windows = [window(demo, step) for _ in range(WINDOWS)]
    costs = {name: {count: [round(one[name][count] / WINDOW_BATCHES / len(BATCH), 3) for one in windows] for count in limits}
             for name in demo.nodes}
    medians = {name: {count: statistics.median(values) for count, values in each.items()} for name, each in costs.items()}
    for name, each in medians.items():
        print(f"        {step.__name__}, {name}: {each}", flush=True)
    claim(all(each[count] <= limit for each in medians.values() for count, limit in limits.items()),
          f"a byte of a {step.__name__} costs each node at most {limits}", *costs.items())
    return medians.values()


def a_byte_is_written_twice_and_read_once():
    with tempfile.TemporaryDirectory(prefix="coterie-copies-") as directory:
        # Fault injection copies what each write replaces, and scrubbing reads files.
        settings = {"COTERIE_DEMO": "false", "COTERIE_SCRUB_INTERVAL": "0s", "COTERIE_MEMORY": "512MiB",
                    "COTERIE_WAL_SEGMENT_BYTES": WAL_SEGMENT_BYTES}
        with DemoCluster(environment=settings | preloading("copy_counter_shim", directory), stable_leaders=True) as demo:
            wait_for("the newest format is active", lambda: active_versions(demo) == {NEWEST_VERSION})
            broker = Broker(demo.nodes["n1"]["address"])
            wait_for("the topic is created", lambda: broker.create(TOPIC)["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS"))
            client = Client(demo)
            for _ in range(WARM_UP_WINDOWS):
                window(demo, client.produce)
            produced = check_costs(demo, client.produce, PRODUCE_LIMITS)
            claim(all(each["written"] > 1.9 and each["copied"] > 0 for each in produced), "the counters see each node's work")
            fetched = check_costs(demo, client.fetch, FETCH_LIMITS)
            claim(any(each["read"] > 0 for each in fetched), "the fetches read files")
            for series in ("segment_bytes", "segment_files", "segment_read_bytes_total", 'buffer_pool_bytes{state="used"}',
                           'buffer_pool_allocations_total{result="hit"}'):
                claim(any(metric(demo, name, series) > 0 for name in demo.nodes), f"{series} shows the work")


if __name__ == "__main__":
    main(a_byte_is_written_twice_and_read_once)
