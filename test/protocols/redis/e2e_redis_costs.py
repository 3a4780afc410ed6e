#!/usr/bin/env python3
"""What the leader and each follower do for a pipelined Redis command while the data fits in memory: records written to the storage
engine, reads of the engine, and allocations."""

import re
import socket
import tempfile
from collections import Counter

from demo_cluster import DemoCluster, claim, does, main, wait_for
from operations.e2e_damage import metric
from support.data_models import retried
from support.procedures import NEWEST_VERSION, active_versions
from support.redis_client import plain_redis
from support.shim_counter import preloading, shim_count

# One connection with deep pipelines gives batches whose size does not depend on the machine's speed.
DEPTH, KEYS, WINDOWS = 256, 8192, 6
VALUE = "v" * 256
# Timers and other keyspaces allocate and read as time passes, so the cheapest window counts.
READS_MAX = 0.002


def encode(words):
    return (f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode()


class Load:
    def __init__(self, demo):
        self.demo = demo
        self.connections = {name: socket.create_connection((node["address"], 6379), timeout=300).makefile("rwb")
                            for name, node in demo.nodes.items()}

    def exchange(self, name, commands, expected):
        connection, matches = self.connections[name], re.compile(expected.encode()).match
        connection.write(b"".join(map(encode, commands)))
        connection.flush()
        for _ in commands:
            reply = connection.readline()
            if reply.startswith(b"$") and reply != b"$-1\r\n":
                reply = connection.readline()
            claim(matches(reply), "a command succeeds", commands[0], reply)

    def reads(self):
        return Counter({name: metric(self.demo, name, "engine_reads_total") for name in self.demo.nodes})

    def allocations(self):
        return Counter({name: shim_count(self.demo, name) for name in self.demo.nodes})

    def records(self):
        return Counter({name: sum(metric(self.demo, name, f"engine_{way}_records_total") for way in ("written", "ingested"))
                        for name in self.demo.nodes})

    def window(self, words, expected):
        reads, allocations = self.reads(), self.allocations()
        for begin in range(0, KEYS, DEPTH):
            self.exchange("n1", [(words[0], words[1].format(key), *words[2:]) for key in range(begin, begin + DEPTH)], expected)
        for name in self.demo.nodes:  # A read waits until its node has applied the writes.
            self.exchange(name, [("EXISTS", "absent")], ":0")
        return {"allocations": self.allocations() - allocations, "reads": self.reads() - reads}

    def check(self, words, expected, **limits):
        """Returns the costs of a command at the node where they are highest. Records include the checkpoint after the load."""
        records = self.records()
        windows = [self.window(words, expected) for _ in range(WINDOWS)]
        costs = {count: {name: min(one[count][name] for one in windows) / KEYS for name in self.demo.nodes} for count in windows[0]}
        if "records" in limits:
            self.wait_for_checkpoint()
            costs["records"] = {name: count / KEYS / WINDOWS for name, count in (self.records() - records).items()}
        print(f"        {words[0]}:", {count: [round(one, 3) for one in each.values()] for count, each in costs.items()}, flush=True)
        highest = {count: max(each.values()) for count, each in costs.items()}
        limits["reads"] = READS_MAX
        claim(all(highest[count] <= limit for count, limit in limits.items()), f"a {words[0]} costs each node at most {limits}", costs)
        return highest

    def wait_for_checkpoint(self):
        before = {name: metric(self.demo, name, "redis_checkpoint_records_total") for name in self.demo.nodes}
        self.exchange("n1", [("INCR", "checkpoints")], ":")
        wait_for("each node writes a checkpoint",
                 lambda: all(metric(self.demo, name, "redis_checkpoint_records_total") > count for name, count in before.items()))


def commands_on_resident_data_are_cheap():
    with tempfile.TemporaryDirectory(prefix="coterie-allocations-") as directory:
        # Fault injection copies what each write replaces, and scrubbing reads the engine.
        settings = {"COTERIE_DEMO": "false", "COTERIE_SCRUB_INTERVAL": "0s", "COTERIE_MEMORY": "512MiB", "COTERIE_REACTORS": "1",
                    "COTERIE_REQUEST_TIMEOUT": "60s"}
        with DemoCluster(environment=settings | preloading("allocation_counter_shim", directory), stable_leaders=True) as demo:
            wait_for("the newest format is active", lambda: active_versions(demo) == {NEWEST_VERSION})
            does(demo, "keyspace", "create", "costs", "--model", "redis", "--redis-database", 20)
            for node in demo.nodes.values():
                retried("the keyspace serves", lambda node=node: plain_redis(node["address"], db=20).set("checkpoints", 0))
            retried("n1 leads", lambda: does(demo, "keyspace", "lead", "costs", "n1"))
            load = Load(demo)
            for name in demo.nodes:
                load.exchange(name, [("SELECT", "20")], r"\+OK")
            costs = load.check(("SET", "key:{:012}", VALUE), r"\+OK", allocations=3, records=0.5)
            claim(costs["allocations"] > 0 and costs["records"] >= 1 / WINDOWS, "the counters see the work", costs)
            load.check(("GET", "key:{:012}"), VALUE, allocations=1)
            load.check(("GET", "absent:{:012}"), r"\$-1", allocations=1)
            load.check(("XADD", "stream", "*", "f", VALUE), r"\d+-\d+", records=0.1)
            load.check(("LPUSH", "list:{:012}", VALUE), ":")
            load.check(("RPOP", "list:{:012}"), VALUE)


if __name__ == "__main__":
    main(commands_on_resident_data_are_cheap)
