#!/usr/bin/env python3
"""A disk that is slow, or does not answer at all, holds up only the requests that need it."""

import concurrent.futures
import contextlib
import hashlib
import itertools
import tempfile
from pathlib import Path

import psycopg2
import redis

from demo_cluster import DemoCluster, claim, main, run, wait_for
from support.disk_faults import EtcdKeys, RedisKeys, Refused, SlowDisk, SqlKeys

KEYS, BATCH = 3000, 100
CART, MAIN = 0, 1  # the Redis databases of the demo's leaderless and Raft keyspaces
# The bytes of a batch, and how often the records are sent. What a restart replays stays in memory, if it fits the shard's tail.
TOPICS = {"in-engine": (2000, 1), "in-segments": (50_000, 3)}


def value_of(number, size=1024):
    return hashlib.shake_128(str(number).encode()).hexdigest(size // 2)


@contextlib.contextmanager
def slow_cluster(nodes):
    with tempfile.TemporaryDirectory(prefix="coterie-slow-disk-") as directory, concurrent.futures.ThreadPoolExecutor(8) as threads:
        disk = SlowDisk(Path(directory))
        with DemoCluster(nodes=nodes, environment={**disk.environment, "COTERIE_MEMORY": "128MiB"}) as demo:
            yield demo, disk, threads


def clients_of(demo, name="n1"):
    host = demo.nodes[name]["address"]
    return {"etcd": EtcdKeys(host), "raft": RedisKeys(host, MAIN), "leaderless": RedisKeys(host, CART), "sql": SqlKeys(host)}


def everything_answers(demo, name, clients, why):
    claim(demo.ready(name), f"/status of {name} answers {why}")
    claim(clients["leaderless"].client.ping(), f"{name} answers PING {why}")
    for protocol, client in clients.items():
        claim(client.get(0) == value_of(0), f"{name} reads a cached key over {protocol} {why}")


def load_and_restart(demo):
    """Afterwards the first keys are only on disk. Returns the records of each Kafka topic."""
    clients = clients_of(demo)
    clients["sql"].create()
    for client in clients.values():
        for first in range(0, KEYS, BATCH):
            client.put({number: value_of(number) for number in range(first, first + BATCH)})
    for number in range(300):  # a leaderless store reads all its data at the start: it must not fit the cache
        clients["leaderless"].client.set(f"other{number}", value_of(number, 100_000))
    records = "".join(f"{value_of(number)}\n" for number in range(KEYS))
    for topic, (size, times) in TOPICS.items():
        created = demo.coterie("stream", "create", topic, "--partitions", "1")
        claim(created.code == 0, "a stream is created", created)
        produced = run("kcat", "-P", "-b", demo.nodes["n1"]["address"], "-t", topic, "-X", f"batch.size={size}", stdin=records * times)
        claim(produced.code == 0, "records are produced", produced)
    claim(demo.coterie("demo", "--stop", "--dir", demo.directory).code == 0, "the demo stops")
    started = demo.coterie("demo", "--detach", "--nodes", "1", "--dir", demo.directory)
    claim(started.code == 0, "the demo starts again", started)
    return records


def cold_reads_hold_up_nobody_else():
    with slow_cluster(nodes=1) as (demo, disk, threads):
        records = load_and_restart(demo)
        hot, cold = clients_of(demo), clients_of(demo)

        def while_the_disk_is_held(what, request):
            with disk.fault("slow-reads"):  # a node prefetches once it has seen that reads need the disk
                claim(hot["etcd"].get(next(unread)) is not None, "a cold key is read")
                everything_answers(demo, "n1", hot, "on a slow disk")
            with disk.fault("hold-reads"):
                result = threads.submit(request)
                wait_for(f"{what} waits for the disk", lambda: disk.read_waits() or result.done())
                everything_answers(demo, "n1", hot, f"while {what} waits")
                claim(not result.done(), f"{what} needs the disk", result.done() and result.exception())
            return result.result()

        unread = itertools.count(100, 30)
        for first, (protocol, client) in zip(itertools.count(1000, 300), cold.items(), strict=False):
            some = range(first, first + 20)  # etcd and Redis share the keyspace `main`
            found = while_the_disk_is_held(f"a read over {protocol}", lambda get=client.get, some=some: list(map(get, some)))
            claim(found == [value_of(number) for number in some], f"cold keys are right over {protocol}")
        for protocol in ("etcd", "sql"):
            found = while_the_disk_is_held(f"a scan over {protocol}", cold[protocol].count)
            claim(found == KEYS, f"the scan over {protocol} sees every key once", found)
        for topic, (_, times) in TOPICS.items():
            consume = ("kcat", "-C", "-b", demo.nodes["n1"]["address"], "-t", topic, "-o", "beginning", "-e", "-q")
            consumed = while_the_disk_is_held(f"a fetch of the topic {topic}", lambda consume=consume: run(*consume))
            claim(consumed.out == records * times, "every record is fetched, in order", consumed.err)
        with disk.fault("slow-reads"):
            for protocol in ("raft", "leaderless"):
                claim(cold[protocol].count() == KEYS, f"SCAN sees every key of a {protocol} keyspace on a slow disk")
        claim("state_damaged" not in demo.conditions("n1"), "no miss is taken for damage")


def apply_prefetches_its_keys():
    with slow_cluster(nodes=1) as (demo, disk, threads):
        load_and_restart(demo)
        hot, cold = clients_of(demo), clients_of(demo)
        with disk.fault("slow-reads"):
            everything_answers(demo, "n1", hot, "on a slow disk")
        with disk.fault("hold-reads"):
            written = threads.submit(cold["etcd"].put, {500: "new"})
            wait_for("the write waits for the key's old version", lambda: disk.read_waits() or written.done())
            del hot["etcd"], hot["raft"]  # a linearizable read of this shard has to wait for the write
            everything_answers(demo, "n1", hot, "while apply waits")
            claim(not written.done(), "the write needs the disk")
        written.result()
        claim(cold["etcd"].get(500) == "new", "the write is applied")


def refusal_of(client, number):
    """The error for a write of that key; None: it was acknowledged."""
    try:
        client.put({number: value_of(number, 100_000)})
        return None
    except (Refused, redis.ResponseError, psycopg2.Error) as error:
        return str(error)


def write_until_refused(client, first):
    """The refused key's number, and the error. Three memtables of 2 MiB are full after about 60 writes."""
    refusals = ((number, error) for number in range(first, first + 300) if (error := refusal_of(client, number)))
    refusal = next(refusals, None)
    claim(refusal, "writes are refused before memory grows without a bound")
    return refusal


def a_held_flush_pushes_back_on_writers():
    with slow_cluster(nodes=3) as (demo, disk, threads):
        clients = {name: clients_of(demo, name) for name in demo.nodes}
        writers = clients_of(demo)
        writers["sql"].create()
        for client in writers.values():
            client.put({0: value_of(0)})
        for name in demo.nodes:
            wait_for(f"{name} has the first key", lambda name=name: all(client.get(0) for client in clients[name].values()))
        with disk.fault("hold-writes"):
            refused = {"etcd": write_until_refused(writers["etcd"], 1)}
            # Another shard's leader may be a few writes away from its own stall.
            others = {protocol: threads.submit(write_until_refused, writers[protocol], 1000) for protocol in ("sql", "raft", "leaderless")}
            forwarded = [threads.submit(refusal_of, EtcdKeys(node["address"]), 999) for node in demo.nodes.values()]
            for name in demo.nodes:
                everything_answers(demo, name, clients[name], "while the flush is held")
            for error in forwarded:
                claim("too many requests" in (error.result() or ""), "every node refuses etcd writes as overload", error.result())
            for protocol, result in others.items():
                refused[protocol] = result.result()
                claim("write stall" in refused[protocol][1], f"a write over {protocol} is refused with the reason", refused[protocol])
        for protocol, (number, _) in refused.items():
            client = writers[protocol]
            claim(client.get(number) is None, f"the refused write over {protocol} was not applied")
            wait_for(f"writes over {protocol} resume", lambda client=client: refusal_of(client, 2000) is None)
        for number in range(1, refused["etcd"][0]):
            claim(writers["etcd"].get(number) == value_of(number, 100_000), "every acknowledged write is there", number)


if __name__ == "__main__":
    main(cold_reads_hold_up_nobody_else, apply_prefetches_its_keys, a_held_flush_pushes_back_on_writers)
