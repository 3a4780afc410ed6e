#!/usr/bin/env python3
"""Checkpoints of the Redis model: what they write, and that crashes and snapshots between them lose nothing."""

import random
import re

from demo_cluster import claim, does, main, wait_for
from support.data_models import ADMIN, request, retried
from support.procedures import Cluster
from support.redis_client import plain_redis

# With so little memory and so many log compactions, a few megabytes cross every boundary.
CLUSTER = Cluster(3, MEMORY="128MiB", SNAPSHOT_EVERY_ENTRIES="40")
NODES = ("n1", "n2", "n3")
STRINGS, QUEUE = {}, []
DRAW = random.Random(1)


def connect(node):
    client = plain_redis(CLUSTER.nodes[node]["address"], socket_timeout=120)
    retried(f"{node} serves", client.dbsize)
    return client


def metric(node, name):
    text = request(CLUSTER.nodes[node]["address"], ADMIN, "GET", "/metrics", None).decode()
    return sum(float(value) for value in re.findall(rf"(?m)^coterie_{name} (\S+)$", text))


def write(client, rounds, keys, size):
    for _ in range(rounds):
        pipeline = client.pipeline(transaction=False)
        for _ in range(12):
            key = f"s{DRAW.randrange(keys)}"
            STRINGS[key] = DRAW.randbytes(size)
            pipeline.set(key, STRINGS[key])
        gone = f"s{DRAW.randrange(keys)}"
        STRINGS[gone] = None
        QUEUE.extend(DRAW.randbytes(8) for _ in range(3))
        pipeline.delete(gone).rpush("queue", *QUEUE[-3:]).lpop("queue", 2)
        claim(pipeline.execute()[-1] == [QUEUE.pop(0), QUEUE.pop(0)], "the queue keeps its order")


def check(node):
    """A read is served from the node's own replica."""
    client = connect(node)
    keys = list(STRINGS)
    found = [value for at in range(0, len(keys), 100) for value in client.mget(keys[at : at + 100])]
    wrong = [key for key, value in zip(keys, found, strict=True) if value != STRINGS[key]]
    claim(not wrong, f"{node} has every string", wrong[:10])
    claim(client.lrange("queue", 0, -1) == QUEUE, f"{node} has the queue")
    claim(client.dbsize() == 1 + sum(value is not None for value in STRINGS.values()), f"{node} counts the keys")


def restart(*nodes):
    for node in nodes:
        does(CLUSTER, "fault", "restart", node)
    CLUSTER.wait_until_healthy()


def a_hot_key_is_written_once_for_each_checkpoint(cluster):
    client = connect("n1")
    STRINGS["counter"] = b"600"
    for _ in range(600):
        client.incr("counter")
    written = wait_for("a checkpoint is written", lambda: metric("n1", "redis_checkpoint_records_total"))
    claim(written < 60, "most changes never reach the engine", written)
    claim(cluster.keyspaces()["redis"]["partition"] == "slot", "the keyspace has the Redis model")


def a_crash_of_all_nodes_loses_nothing(cluster):
    for node in NODES[:2]:
        client = connect(node)
        write(client, rounds=90, keys=1500, size=6000)
        before = metric(node, "redis_checkpoint_records_total")
        wait_for("a checkpoint is written", lambda node=node, before=before: metric(node, "redis_checkpoint_records_total") > before)
        write(client, rounds=45, keys=1500, size=10)
        for killed in NODES:
            does(cluster, "fault", "kill", killed)
        restart(*NODES)
        for checked in NODES:
            check(checked)


def a_snapshot_has_what_is_only_in_memory(cluster):
    retried("n1 leads", lambda: does(cluster, "keyspace", "lead", "redis", "n1"))
    does(cluster, "fault", "kill", "n3")
    client = connect("n1")
    write(client, rounds=300, keys=20, size=15_000)
    write(client, rounds=20, keys=1500, size=10)
    restart("n3")
    check("n3")
    claim(metric("n3", "snapshots_installed_total") > 0, "n3 has caught up by a snapshot")
    does(cluster, "fault", "kill", "n3")
    restart("n3")
    check("n3")


def a_restarted_node_reads_from_memory_again(cluster):
    client = connect("n3")

    def reads_of_misses():
        before = metric("n3", "engine_reads_total")
        claim(not any(client.mget([DRAW.randbytes(8).hex() for _ in range(500)])), "the keys are absent")
        return metric("n3", "engine_reads_total") - before

    wait_for("the table is complete", lambda: reads_of_misses() < 100)
    check("n3")


def data_beyond_the_memory_survives_a_crash(cluster):
    client = connect("n1")
    before = metric("n2", "engine_ingested_records_total")
    for _ in range(100):
        values = {f"s{DRAW.randrange(20_000)}": DRAW.randbytes(12_000) for _ in range(80)}
        STRINGS.update(values)
        client.mset(values)
    wait_for("checkpoints are ingested", lambda: metric("n2", "engine_ingested_records_total") > before)
    write(client, rounds=30, keys=20_000, size=10)
    does(cluster, "fault", "kill", "n2")
    restart("n2")
    check("n2")


main(
    a_hot_key_is_written_once_for_each_checkpoint,
    a_crash_of_all_nodes_loses_nothing,
    a_snapshot_has_what_is_only_in_memory,
    a_restarted_node_reads_from_memory_again,
    data_beyond_the_memory_survives_a_crash,
    cluster=CLUSTER,
)
