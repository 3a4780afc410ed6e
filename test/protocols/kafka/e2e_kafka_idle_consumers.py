#!/usr/bin/env python3
"""A consumer's fetches read only the partitions that have changed, with a fetch session and without, and miss no change."""

import socket
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, claim, main, wait_for
from resources.kafka_workloads import Session, create, produce, records, wanted
from resources.workloads import Node

READS = "coterie_kafka_partition_reads_total"
TAILS = 'coterie_memory_reserved_bytes{consumer="stream_tails"}'


class Consumer:
    """Names all its partitions in every fetch, as librdkafka does."""

    def __init__(self, broker, topic, partitions, isolation=0):
        self.broker, self.topics, self.isolation = broker, wanted(topic, range(partitions)), isolation
        self.sock = socket.create_connection(broker.address, timeout=300)

    def seek(self, partition, offset):
        self.topics[0]["partitions"][partition]["fetch_offset"] = offset

    def fetch(self, wait_ms=0):
        fields = {"topics": self.topics, "min_bytes": 1, "max_wait_ms": wait_ms, "isolation_level": self.isolation}
        return self.broker.exchange(self.sock, "Fetch", 12, fields)["responses"][0]["partitions"]

    def news(self, wait_ms=0):
        """The numbers of the partitions that have records or an error."""
        return [one["partition_index"] for one in self.fetch(wait_ms) if one["records"] or one["error_code"] != "NONE"]


def idle_consumers_of_5000_partitions_read_none():
    with DemoCluster(1) as demo:
        node = Node(demo)
        broker = create(node, "wide", 5000)
        consumer = Consumer(broker, "wide", 5000)
        wait_for("all partitions are served", lambda: not consumer.news())
        session = Session(socket.create_connection(broker.address, timeout=300))
        session.fetch(topics=consumer.topics)
        consumer.fetch()  # an election that has just ended may have fired a watch
        before = node.metric(READS)
        claim(before >= 10_000, "the first fetches read every partition", before)
        for _ in range(3):
            claim(not consumer.news(wait_ms=50) and not session.fetch(max_wait_ms=50), "there is no news")
        claim(node.metric(READS) == before, "idle fetches read nothing", node.metric(READS) - before)
        produce(broker, "wide", records(b"news"), 4321)
        claim(consumer.news() == list(session.fetch(max_wait_ms=100_000)) == [4321], "both get the record")
        claim(node.metric(READS) == before + 2, "each has read one partition", node.metric(READS) - before)


def a_consumer_without_a_session_misses_no_change():
    with DemoCluster(1) as demo, ThreadPoolExecutor(1) as pool:
        node = Node(demo)
        broker = create(node, "followed", 16)
        consumer = Consumer(broker, "followed", 16)
        wait_for("all partitions are served", lambda: not consumer.news())
        for partition in range(16):  # they are on all shards, and so on all reactors
            waiting = pool.submit(consumer.news, 200_000)
            produce(broker, "followed", records(b"first"), partition)
            claim(waiting.result(100) == [partition], "an append ends the wait")
            consumer.seek(partition, 1)
            produce(broker, "followed", records(b"second"), partition)
            claim(consumer.news() == [partition], "a fetch that does not wait has every acknowledged record")
            consumer.seek(partition, 2)
        broker.ask("DeleteRecords", timeout_ms=60_000, topics=[{"name": "followed", "partitions": [{"partition_index": 3, "offset": 1}]}])
        extents = [(one["log_start_offset"], one["high_watermark"]) for one in consumer.fetch()]
        claim(extents == [(int(number == 3), 2) for number in range(16)], "the offsets are current", extents)
        broker.ask("DeleteTopics", 5, topic_names=["followed"], timeout_ms=60_000)
        create(node, "followed", 16)
        errors = {one["error_code"] for one in consumer.fetch()}
        claim(errors == {"OFFSET_OUT_OF_RANGE"}, "a new topic of that name is empty", errors)


def the_end_of_a_transaction_wakes_a_reader_of_committed_records():
    with DemoCluster(1) as demo, ThreadPoolExecutor(1) as pool:
        broker = create(Node(demo), "paid", 8)
        consumer = Consumer(broker, "paid", 8, isolation=1)
        wait_for("all partitions are served", lambda: not consumer.news())
        for partition, name in enumerate(("commits", "aborts")):
            begun = broker.ask("InitProducerId", transactional_id=name, transaction_timeout_ms=900_000)
            producer = {"producer_id": begun["producer_id"], "producer_epoch": begun["producer_epoch"]}
            broker.ask("AddPartitionsToTxn", transactional_id=name, topics=[{"name": "paid", "partitions": [partition]}], **producer)
            data = records(b"open", producer=(*producer.values(), 0), transactional=True)
            produce(broker, "paid", data, partition, transactional_id=name)
            read = consumer.fetch()[partition]
            claim((read["last_stable_offset"], read["high_watermark"]) == (0, 1) and not read["records"], "the record is hidden", read)
            claim(consumer.fetch()[partition] == read, "an unchanged partition has the same response")
            waiting = pool.submit(consumer.fetch, 200_000)
            broker.ask("EndTxn", transactional_id=name, committed=name == "commits", **producer)
            read = waiting.result(100)[partition]
            claim(b"open" in read["records"] and bool(read["aborted_transactions"]) == (name == "aborts"), "it learns the outcome", read)
            consumer.seek(partition, 2)


def idle_tails_return_their_memory():
    with DemoCluster(1, environment={"COTERIE_REQUEST_MEMORY": "16MiB"}) as demo:
        node, data, share = Node(demo), records(bytes(100_000)), 4 << 20
        broker = create(node, "filled", 8)
        wait_for("all partitions are served", lambda: not Consumer(broker, "filled", 8).news())
        for number in range(160):
            produce(broker, "filled", data, number % 8)
        claim(node.metric(TAILS) <= share, "the tails take a quarter of the budget at most", node.metric(TAILS))
        wait_for("idle tails leave half of that", lambda: node.metric(TAILS) <= share / 2)
        wait_for("a busy tail is charged", lambda: produce(broker, "filled", data) and node.metric(TAILS) > 0)


def idle_consumers_learn_of_a_new_leader():
    with DemoCluster(3, stable_leaders=True) as demo:
        broker = create(Node(demo), "moved", 16)

        def lead(*replicas):
            topics = [{"name": "moved", "partitions": [{"partition_index": 0, "replicas": replicas}]}]
            broker.ask("AlterPartitionReassignments", topics=topics)
            broker.ask("ElectLeaders")
            return broker.metadata("moved")["partitions"][0]["leader_id"] == replicas[0]

        wait_for("node 1 leads", lambda: lead(1, 2, 3))
        consumer = Consumer(broker.node(1), "moved", 16)
        session = Session(socket.create_connection(consumer.broker.address, timeout=300))
        session.fetch(topics=consumer.topics)
        wait_for("both are idle", lambda: 0 not in consumer.news() and 0 not in session.fetch())
        wait_for("node 2 leads", lambda: lead(2, 1, 3))
        wait_for("a full fetch is sent on", lambda: consumer.fetch()[0]["error_code"] == "NOT_LEADER_OR_FOLLOWER")
        wait_for("a session is sent on", lambda: session.fetch().get(0, {}).get("error_code") == "NOT_LEADER_OR_FOLLOWER")


if __name__ == "__main__":
    main(idle_consumers_of_5000_partitions_read_none, a_consumer_without_a_session_misses_no_change,
         the_end_of_a_transaction_wakes_a_reader_of_committed_records, idle_tails_return_their_memory, idle_consumers_learn_of_a_new_leader)
