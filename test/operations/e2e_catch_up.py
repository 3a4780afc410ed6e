#!/usr/bin/env python3
"""A replica that was down receives about what it missed, not its whole shard. For the stream, MISSED_MB sets how much that is, and SHARD_MB
what the shard holds before; MEMORY is the nodes' setting. The defaults are more than the log keeps in memory here."""

import os
import random
import re
import urllib.request
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, wait_for
from protocols.kafka.e2e_topic_admin import at_coordinator, equal
from protocols.kafka.kafka_wire import Broker, batch, batches

MISSED_MB, SHARD_MB = int(os.environ.get("MISSED_MB", "16")), int(os.environ.get("SHARD_MB", "32"))
VALUE = random.Random(1).randbytes(500_000)
HALF_MB = batch([(1, None, VALUE)])
TOPIC = "orders"
SMALL_LOG = {"COTERIE_MEMORY": os.environ.get("MEMORY", "128MiB")}


def metric(demo, name, family):
    with urllib.request.urlopen(f"http://{demo.nodes[name]['address']}:7070/metrics", timeout=60) as response:
        return sum(float(value) for value in re.findall(rf"(?m)^{family}(?:{{.*}})? (\S+)$", response.read().decode()))


def bytes_written(demo, name):
    pid = next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == name)
    return int(re.search(r"(?m)^write_bytes: (\d+)", Path(f"/proc/{pid}/io").read_text())[1])


def has_archives(demo):
    """The shard may be on any reactor, and each has its own archive."""
    return any(any(demo.directory.glob(f"n*/{reactor}log-archive/*")) for reactor in ("", "lanes/*/"))


def at_leader(broker, request):
    def attempt():
        response = request(broker.leader(TOPIC))
        return response["error_code"] == "NONE" and response
    return wait_for("the leader responds", attempt)


def produce(broker, megabytes):
    for _ in range(2 * megabytes):
        at_leader(broker, lambda leader: leader.produce(TOPIC, HALF_MB))


def abort_one_record(broker, producer):
    """Returns its offset."""
    records = batch([(1, None, b"aborted")], producer=(*producer.values(), 0), transactional=True)
    offset = at_leader(broker, lambda leader: leader.produce(TOPIC, records, transactional_id="payer"))["base_offset"]
    markers = [{**producer, "topics": [{"name": TOPIC, "partition_indexes": [0]}]}]
    at_leader(broker, lambda leader: leader.ask("WriteTxnMarkers", markers=markers)["markers"][0]["topics"][0]["partitions"][0])
    return offset


def elect(broker):
    """Waits until the preferred replica leads, and returns the end of the partition."""
    def attempt():
        broker.ask("ElectLeaders", election_type=0, topic_partitions=[{"topic": TOPIC, "partitions": [0]}])
        response = broker.offset(TOPIC, -1)
        return response["error_code"] == "NONE" and response
    return wait_for("the preferred replica leads", attempt)["offset"]


def a_stream_replica_receives_what_it_missed():
    with DemoCluster(environment=SMALL_LOG) as demo:
        check_stream(demo)


def check_stream(demo):
    first = Broker(demo.nodes["n1"]["address"])
    wait_for("all nodes are known", lambda: len(first.ask("Metadata", topics=[])["brokers"]) == 3)
    equal(first.create(TOPIC, {"retention.ms": "-1"})["error_code"], "NONE", "the topic is created")
    produce(first, SHARD_MB)
    begun = at_coordinator(demo, "payer", 1,
                           lambda one: one.ask("InitProducerId", transactional_id="payer", transaction_timeout_ms=900_000))
    producer = {"producer_id": begun["producer_id"], "producer_epoch": begun["producer_epoch"]}
    topics = [{"name": TOPIC, "partitions": [0]}]
    at_coordinator(demo, "payer", 1, lambda one: one.ask("AddPartitionsToTxn", transactional_id="payer", topics=topics, **producer))

    # The preferred replica leads again when it has caught up, and then shows what it holds.
    preferred = first.metadata(TOPIC)["partitions"][0]["replica_nodes"][0]
    away, other = f"n{preferred}", Broker(demo.nodes[f"n{preferred % 3 + 1}"]["address"])
    returned = Broker(demo.nodes[away]["address"])
    elect(returned)
    claim(demo.coterie("fault", "kill", away).code == 0, f"{away} is killed")
    aborted = abort_one_record(other, producer)
    deletion = [{"name": TOPIC, "partitions": [{"partition_index": 0, "offset": 5}]}]
    at_leader(other, lambda leader: leader.ask("DeleteRecords", topics=deletion, timeout_ms=60_000)["topics"][0]["partitions"][0])
    produce(other, MISSED_MB)
    end = at_leader(other, lambda leader: leader.offset(TOPIC, -1))["offset"]
    claim(has_archives(demo), "the others archive the log")

    claim(demo.coterie("fault", "restart", away).code == 0, f"{away} is restarted")
    equal(elect(returned), end, "it has all records")
    received = metric(demo, away, "coterie_peer_received_bytes_total") / 1e6
    print(f"missed {MISSED_MB} MB of {SHARD_MB + MISSED_MB}: received {received:.1f} MB, wrote {bytes_written(demo, away) / 1e6:.0f} MB")
    claim(MISSED_MB <= received <= 1.5 * MISSED_MB, f"it has received {received} MB")

    equal(returned.offset(TOPIC, -2)["offset"], 5, "the deleted records are gone")
    read = returned.fetch(TOPIC, aborted, max_bytes=1000, isolation=1)
    equal([one["first_offset"] for one in read["aborted_transactions"]], [aborted], "the transaction is aborted")
    for offset in (5, (aborted + end) // 2, end - 1):
        record = batches(returned.fetch(TOPIC, offset, max_bytes=len(HALF_MB))["records"])[0]["records"][0]
        claim((record[0], record[3]) == (offset, VALUE), f"the record at {offset} is intact")
    wait_for("the archives are removed", lambda: not has_archives(demo))


def a_key_value_replica_catches_up_over_tls():
    with DemoCluster(environment=SMALL_LOG, options=["--tls"]) as demo:
        certificates = demo.directory / "certs" / "client"
        tls = ["--cacert", certificates / "ca.crt", "--cert", certificates / "tls.crt", "--key", certificates / "tls.key"]

        def put(numbers):
            for number in numbers:
                wait_for("it is put", lambda key=f"key{number}": demo.etcdctl(*tls, "put", key, at=["n1"], stdin="x" * 10**6).code == 0)

        def held(name):
            return demo.etcdctl(*tls, "get", "--prefix", "key", "--keys-only", "--consistency=s", at=[name]).out.split()
        put(range(20))
        wait_for("n3 has the first keys", lambda: len(held("n3")) == 20)
        claim(demo.coterie("fault", "kill", "n3").code == 0, "n3 is killed")
        put(range(20, 32))
        claim(demo.coterie("fault", "restart", "n3").code == 0, "n3 is restarted")
        wait_for("n3 has all keys", lambda: len(held("n3")) == 32)
        logs = "".join(log.read_text() for log in demo.directory.glob("n*.log"))
        claim("from the archive to node 3" in logs, "it has caught up from the archive", logs)


if __name__ == "__main__":
    main(a_stream_replica_receives_what_it_missed, a_key_value_replica_catches_up_over_tls)
