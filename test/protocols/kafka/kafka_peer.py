#!/usr/bin/env python3
"""Sends the same drawn requests to Coterie and to a real Kafka broker, and compares the responses: produce, fetch, list-offsets,
delete-records, transactions, consumer groups with their offsets, and the administration of topics and their settings.
Records use every codec and request version.

usage: [PEER_SEED=1] [PEER_TOPICS=40] kafka_peer.py BINARY"""

import collections
import os
import random
import time

from demo_cluster import DemoCluster, Failure, claim, main, wait_for
from protocols.kafka.apache_kafka import real_broker, require
from protocols.kafka.kafka_peer_groups import groups_are_the_same
from protocols.kafka.kafka_wire import CODECS, TOPIC, Broker, batch, batches

SEED, TOPICS, STEPS = int(os.environ.get("PEER_SEED", "1")), int(os.environ.get("PEER_TOPICS", "40")), 80
HOUR = 3_600_000
NOW = int(time.time()) // 3600 * HOUR
# Those that decide what a produce does.
PRODUCE_SETTINGS = {"compression.type": ["producer", *CODECS], "cleanup.policy": ["delete", "compact", "compact, delete"],
                    "message.timestamp.before.max.ms": [str(24 * HOUR)], "max.message.bytes": ["3000"],
                    "message.timestamp.type": ["CreateTime", "CreateTime", "LogAppendTime"], "min.insync.replicas": ["1", "3"],
                    "max.decompressed.message.bytes": ["207", "208"]}  # the records with 200 bytes have either size, or one more
VALUES = ["-3", "-2", "-1", "0", "1", "4", "9", "10", "17", "23", " 1048576 ", "2147483648", "9223372036854775808", "0.25", "1.5", "true",
          "False", "x", "compact", "delete , compact", "zstd", "LogAppendTime", "*", "0:1,1:2"]
# docs/use/kafka.md lists these differences: defaults, and values that Coterie accepts although Kafka 4 does not.
OTHER_DEFAULTS = {"message.timestamp.after.max.ms", "segment.index.bytes"}  # apache_kafka.py lowers the second
ACCEPTED_HERE = {"delete.retention.ms": {"-1"}, "segment.bytes": {"17", "23"}}


class Peers:
    def __init__(self, coterie, kafka):
        self.brokers, self.draw = (coterie, kafka), random.Random(SEED)
        self.differences, self.outcomes = collections.defaultdict(list), collections.Counter()

    def same(self, kind, request, ask):
        """Kafka's response. `ask` gives what is compared, the error code first."""
        ours, theirs = (ask(broker) for broker in self.brokers)
        self.outcomes[kind, theirs[0]] += 1
        if ours != theirs:
            self.differences[kind, ours[0], theirs[0]].append(f"{request}\n  Coterie {str(ours)[:300]}\n  Kafka   {str(theirs)[:300]}")
        return theirs if ours == theirs else None

    def verdict(self):
        counts = (f"{kind} {error}: {count}" for (kind, error), count in sorted(self.outcomes.items(), key=str))
        print("        " + ", ".join(counts), flush=True)
        report = [f"{len(cases)} x {kind}: {case}" for kind, cases in self.differences.items() for case in cases[:4]]
        self.differences.clear()
        self.outcomes.clear()
        claim(not report, f"the responses are the same (PEER_SEED={SEED})", *report)


def await_settings(peers, topic, names):
    """Kafka's broker hears of a change after its controller has responded. If they go on differing, the caller reports it."""
    def shown(broker):
        settings = broker.settings(topic)
        return ["shown", {name: (settings[name]["value"], settings[name]["config_source"] == 1) for name in names if name in settings}]
    until = time.monotonic() + 20
    while shown(peers.brokers[0]) != shown(peers.brokers[1]) and time.monotonic() < until:
        time.sleep(0.02)
    return peers.same("DescribeConfigs", (topic, names), shown)


def create(peers, topic, settings, partitions=1):
    def created(broker):
        response = broker.create(topic, settings, partitions)
        values = {one["name"]: one["value"] for one in response["configs"] or [] if one["name"] in settings}
        return response["error_code"], response["num_partitions"], values
    if peers.same("CreateTopics", (topic, settings, partitions), created) and peers.brokers[0].metadata(topic)["partitions"]:
        for broker in peers.brokers:
            broker.leader(topic)
        return True
    return False


class Partition:
    """The drawn requests of one topic. Each returns whether both brokers still hold the same."""

    def __init__(self, peers, topic, settings):
        self.peers, self.draw, self.topic, self.settings = peers, peers.draw, topic, settings
        self.stamped = settings.get("message.timestamp.type") == "LogAppendTime"
        self.end, self.sequence, self.trimmed, self.sent = 0, 0, False, []

    def timestamp(self):
        return NOW + self.draw.choice([0] * 40 + [-48 * HOUR, 48 * HOUR]) + self.draw.randrange(50 + 5 * self.end)

    def produce(self):
        draw, codec, version = self.draw, self.draw.choice(CODECS), self.draw.randint(3, 10)
        # Values are either far below max.message.bytes, or above it in every codec.
        records = [(self.timestamp(), draw.choice([b"", b"a", b"b"] * 8 + [None]), draw.choice([None, b"", b"v" * 200, draw.randbytes(30)]))
                   for _ in range(draw.randint(1, 6))]
        fault = draw.choice([None] * 20 + ["large", "checksum", "two", "newest", "gap", "repeat", "acks", "partition"])
        if fault == "large":
            records.append((NOW, b"large", draw.randbytes(4000)))
        numbered = draw.random() < 0.4 or fault == "gap"
        gap = 3 if fault == "gap" and self.sequence else 0
        data = batch(records, codec, (7, 0, self.sequence + gap) if numbered else (-1, -1, -1), newest=-1 if fault == "newest" else None)
        if fault == "checksum":
            data = data[:17] + bytes([data[17] ^ 1]) + data[18:]
        if fault == "repeat" and self.sent:
            data, version, numbered = draw.choice(self.sent[-5:]), 10, False
        more = {"acks": 2 if fault == "acks" else draw.choice([1, -1]), "partition": int(fault == "partition"), "version": version}

        def produced(broker):
            response = broker.produce(self.topic, data * (2 if fault == "two" else 1), **more)
            stamped = fault != "repeat" and response["log_append_time_ms"] > 0  # for a repeat, Kafka gives the batch's timestamp
            at_fault = [one["batch_index"] for one in response.get("record_errors", [])]
            return response["error_code"], response["base_offset"], stamped, at_fault
        response = self.peers.same("Produce", (self.settings, codec, fault, more, [record[:2] for record in records]), produced)
        if response and response[1] == self.end:
            self.end += len(records)
            self.sequence += len(records) * numbered
            self.sent += [data] * numbered
        return response

    def fetch(self):
        offset = self.draw.choice([self.draw.randint(0, self.end)] * 6 + [-1, self.end + 1])
        more = {"version": self.draw.randint(4, 16), "isolation": self.draw.randint(0, 1), "max_bytes": self.draw.choice([0, 1, 1 << 20])}
        if self.settings.get("compression.type") == "zstd":
            more["version"] = max(more["version"], 10)  # older clients cannot read it

        def fetched(broker):
            response = broker.fetch(self.topic, offset, **more)
            if response["error_code"] != "NONE":
                return [response["error_code"]]
            found = [(one["codec"], one["flags"], one["producer"], one["sequence"], self.stamped or one["newest"],
                      [(at, self.stamped or when, key, value) for at, when, key, value in one["records"]])
                     for one in batches(response["records"])]
            return "NONE", response["high_watermark"], response["last_stable_offset"], response.get("log_start_offset"), found
        self.peers.same("Fetch", (self.settings, offset, more), fetched)
        return True

    def list_offsets(self):
        # Where records are deleted, Kafka may give the newest timestamp of one that is gone. Stamps differ by broker.
        special = [-1, -2, -4, -5] + [-3] * (not self.trimmed and not self.stamped)
        timestamp = self.draw.choice(special + [0] + [self.timestamp()] * 6 * (not self.stamped))
        more = {"version": self.draw.randint(1, 10), "isolation": self.draw.randint(0, 1)}

        def listed(broker):
            response = broker.offset(self.topic, timestamp, **more)
            return response["error_code"], response["offset"], self.stamped or response["timestamp"], response.get("leader_epoch", 0) >= 0
        self.peers.same("ListOffsets", (self.settings, timestamp, more, self.end, self.trimmed), listed)
        return True

    def delete_records(self):
        offset = self.draw.choice([self.draw.randint(0, self.end)] * 4 + [-1, -2, self.end + 1])
        topics = [{"name": self.topic, "partitions": [{"partition_index": 0, "offset": offset}]}]

        def deleted(broker):
            response = broker.ask("DeleteRecords", topics=topics, timeout_ms=60_000)["topics"][0]["partitions"][0]
            return response["error_code"], response["low_watermark"]
        self.trimmed = True
        return self.peers.same("DeleteRecords", (self.settings, offset, self.end), deleted)


def records_are_the_same(peers):
    draw = peers.draw
    for number in range(TOPICS):
        settings = {name: draw.choice(values) for name, values in PRODUCE_SETTINGS.items() if draw.random() < 0.4}
        settings |= {"retention.ms": "-1", "message.timestamp.after.max.ms": str(draw.choice([24, 96]) * HOUR)}
        if create(peers, f"records-{number}", settings):
            partition = Partition(peers, f"records-{number}", settings)
            steps = [partition.produce] * 16 + [partition.fetch] * 10 + [partition.list_offsets] * 13 + [partition.delete_records]
            all(draw.choice(steps)() for _ in range(STEPS))
    peers.verdict()


class Producer:
    """A transactional ID, which has a producer ID and epoch of its own at each broker."""

    def __init__(self, peers, name):
        self.peers, self.name, self.ids = peers, name, {}
        self.start()

    def settled(self, broker, api, **fields):
        """The response once the coordinator is free; Kafka ends transactions after it has responded."""
        def attempt():
            broker.ask("FindCoordinator", key_type=1, coordinator_keys=[self.name])  # Kafka creates its topic at this request
            response = broker.ask(api, transactional_id=self.name, transactional_ids=[self.name], **self.ids.get(broker, {}) | fields)
            return not any(word in str(response) for word in ("COORDINATOR", "CONCURRENT", "Prepare")) and response
        return wait_for(f"{api} is served", attempt)

    def start(self):
        """Aborts what is open."""
        for broker in self.peers.brokers:
            response = self.settled(broker, "InitProducerId", transaction_timeout_ms=900_000, producer_id=-1, producer_epoch=-1)
            self.ids[broker] = {field: response[field] for field in ("producer_id", "producer_epoch")}
        self.sequence, self.open = 0, False

    def write(self):
        draw = self.peers.draw
        records, codec = [(NOW + draw.randrange(100), None, b"v")] * draw.randint(1, 3), draw.choice(CODECS)

        def written(broker):
            self.settled(broker, "AddPartitionsToTxn", topics=[{"name": "transactions", "partitions": [0]}])
            data = batch(records, codec, (*self.ids[broker].values(), self.sequence), transactional=True)
            response = broker.produce("transactions", data, transactional_id=self.name)
            return response["error_code"], response["base_offset"]
        self.peers.same("Produce", self.name, written)
        self.sequence, self.open = self.sequence + len(records), True

    def end(self):
        if self.open:
            commit = self.peers.draw.random() < 0.5
            self.peers.same("EndTxn", self.name, lambda broker: [self.settled(broker, "EndTxn", committed=commit)["error_code"]])
        self.open = False

    def describe(self, broker):
        one = self.settled(broker, "DescribeTransactions")["transaction_states"][0]
        started = one["transaction_start_time_ms"] > 0
        return one["error_code"], one["transaction_state"], one["transaction_timeout_ms"], one["topics"], started


def transactions_are_the_same(peers):
    draw = peers.draw
    claim(create(peers, "transactions", {"retention.ms": "-1"}), "the topic is created", peers.differences)
    producers = [Producer(peers, f"producer-{number}") for number in range(3)]

    def name(broker, producer_id):
        return next(one.name for one in producers if one.ids[broker]["producer_id"] == producer_id)

    def fetched(broker, offset, isolation):
        response = broker.fetch("transactions", offset, isolation=isolation)
        found = [(name(broker, one["producer"]), one["flags"], [record[::2] for record in one["records"]])
                 for one in batches(response["records"])]
        # Kafka also lists aborted transactions that begin after the records.
        last = found[-1][2][-1][0] if found else -1
        aborted = sorted((name(broker, one["producer_id"]), one["first_offset"]) for one in response["aborted_transactions"] or []
                         if one["first_offset"] <= last)
        return response["error_code"], response["high_watermark"], response["last_stable_offset"], aborted, found

    def active(broker):
        topics = [{"name": "transactions", "partition_indexes": [0]}]
        response = broker.ask("DescribeProducers", topics=topics)["topics"][0]["partitions"][0]
        return response["error_code"], sorted((name(broker, one["producer_id"]), one["last_sequence"], one["current_txn_start_offset"])
                                              for one in response["active_producers"])

    def listed(broker, states):
        response = broker.ask("ListTransactions", state_filters=states)
        return response["error_code"], response["unknown_state_filters"], sorted(
            (one["transactional_id"], one["transaction_state"]) for one in response["transaction_states"])
    for _ in range(3 * TOPICS):
        producer = draw.choice(producers)
        draw.choice([producer.write] * 5 + [producer.end] * 4 + [producer.start])()
        peers.same("DescribeTransactions", producer.name, producer.describe)
        peers.same("DescribeProducers", producer.name, active)
        states = draw.sample(["Empty", "Ongoing", "CompleteCommit", "CompleteAbort", "Other"], draw.randint(0, 2))
        peers.same("ListTransactions", states, lambda broker, states=states: listed(broker, states))
        wanted = (draw.randint(0, peers.brokers[1].offset("transactions", -1)["offset"]), draw.randint(0, 1))
        peers.same("Fetch", wanted, lambda broker, wanted=wanted: fetched(broker, *wanted))
    peers.verdict()


def settings_are_the_same(peers):
    draw = peers.draw
    claim(create(peers, "settings", {}), "the topic is created", peers.differences)
    names = sorted(peers.brokers[1].settings("settings"))
    for name in sorted(set(names) - OTHER_DEFAULTS):
        peers.same("DescribeConfigs", name, lambda broker, name=name: [
            "default", *(broker.settings("settings").get(name, {}).get(field) for field in ("value", "config_type", "read_only"))])
    for name in [*names, "no.such.setting"]:
        for value in VALUES:
            wanted = {"name": "checked", "num_partitions": 1, "replication_factor": 1, "configs": [{"name": name, "value": value}]}

            def checked(broker, wanted=wanted, name=name):
                response = broker.ask("CreateTopics", topics=[wanted], validate_only=True)["topics"][0]
                return response["error_code"], [one["value"] for one in response["configs"] or [] if one["name"] == name]
            if value not in ACCEPTED_HERE.get(name, ()):
                peers.same("CreateTopics", (name, value), checked)
    changed = ["cleanup.policy", "compression.type", "min.compaction.lag.ms", "max.compaction.lag.ms",
               "leader.replication.throttled.replicas"]
    for _ in range(5 * TOPICS):
        changes = [(name, draw.choice([0, 0, 1, 2, 3]), draw.choice(["compact", "lz4", "4", "9", "0:1", "0:1,1:2"]))
                   for name in draw.choices(changed, k=draw.choice([1, 1, 1, 2]))]
        # Coterie refuses an empty cleanup.policy, and takes any other empty list for the default.
        changes = [(name, 2 if operation == 3 and name != "compression.type" else operation, value) for name, operation, value in changes]
        if not peers.same("IncrementalAlterConfigs", changes, lambda broker, changes=changes: [broker.alter("settings", *changes)]):
            break
        if not await_settings(peers, "settings", changed):
            break
    peers.verdict()


def topics_are_the_same(peers):
    draw = peers.draw
    for _ in range(5 * TOPICS):
        topic, count = draw.choice(["a", "b", "c"] * 3 + ["", ".", "no/name", "n" * 250]), draw.choice([-2, 0, 1, 1, 2, 3, 5])
        action = draw.choice(["create", "create", "grow", "delete", "describe", "elect"])
        if action == "create":
            create(peers, topic, {}, count)
        elif action == "grow":
            peers.same("CreatePartitions", (topic, count), lambda broker, topic=topic, count=count: [
                broker.ask("CreatePartitions", topics=[{"name": topic, "count": count}], timeout_ms=60_000)["results"][0]["error_code"]])
        elif action == "delete":
            peers.same("DeleteTopics", topic, lambda broker, topic=topic: [
                broker.ask("DeleteTopics", 5, topic_names=[topic], timeout_ms=60_000)["responses"][0]["error_code"]])
        elif action == "describe":
            peers.same("Metadata", topic, lambda broker, topic=topic: [broker.metadata(topic)["error_code"]])
            peers.same("DescribeConfigs", topic, lambda broker, topic=topic: [broker.ask(
                "DescribeConfigs", resources=[{"resource_type": TOPIC, "resource_name": topic}])["results"][0]["error_code"]])
        else:
            wanted = {"election_type": draw.randint(0, 1), "topic_partitions": [{"topic": topic, "partitions": [count]}]}
            peers.same("ElectLeaders", wanted, lambda broker, wanted=wanted: [
                broker.ask("ElectLeaders", **wanted)["replica_election_results"][0]["partition_result"][0]["error_code"]])
        wait_for(f"both have the same partitions of {topic} after {action}",
                 lambda topic=topic: len({len(broker.metadata(topic)["partitions"]) for broker in peers.brokers}) == 1, seconds=60)
    peers.verdict()


def fetch_sessions_are_the_same(peers):
    claim(create(peers, "sessions", {}), "the topic is created", peers.differences)
    topics = [{"topic": "sessions", "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]}]
    for session in (0, -1, 77):
        for epoch in (-1, 0, 1, -2):
            wanted = {"session_id": session, "session_epoch": epoch, "topics": topics}
            peers.same("Fetch", wanted, lambda broker, wanted=wanted: [broker.ask("Fetch", 12, **wanted)["error_code"]])
    peers.verdict()


def quotas_are_the_same(peers):
    choice = peers.draw.choice
    for _ in range(200):
        entity = choice([{}, {"user": choice(["a", "b", None, ""])}]) | choice([{}, {"client-id": choice("xy")}])
        rates = {choice(["producer_byte_rate", "consumer_byte_rate"]): choice([1e9, 2e9, None, 0, -1, 1e9 + 0.5])}
        peers.same("AlterClientQuotas", (entity, rates), lambda broker, entity=entity, rates=rates: [broker.alter_quota(entity, **rates)])
        wait_for("both have the same quotas", lambda: peers.brokers[0].quotas() == peers.brokers[1].quotas(), seconds=60)
        matches = [{"match": "a"}, {"match": "x"}, {"match_type": 1}, {"match_type": 2}, {}]
        components = [{"entity_type": choice(["user", "client-id"]), **choice(matches)} for _ in range(choice([0, 1, 1, 2]))]
        wanted = {"components": components, "strict": choice([False, True])}
        peers.same("DescribeClientQuotas", wanted, lambda broker, wanted=wanted: broker.quotas(**wanted))
    peers.verdict()


def responses_equal_a_real_brokers():
    failures = []
    with DemoCluster(nodes=1) as demo, real_broker() as kafka:
        peers = Peers(Broker(demo.nodes["n1"]["address"]), kafka)
        for part in (records_are_the_same, transactions_are_the_same, settings_are_the_same, topics_are_the_same,
                     fetch_sessions_are_the_same, groups_are_the_same, quotas_are_the_same):
            try:
                part(peers)
            except Failure as failure:
                failures.append(f"{part.__name__}: {failure}")
    claim(not failures, "Coterie responds as Kafka does", *failures)


if __name__ == "__main__":
    require("java", "python")
    main(responses_equal_a_real_brokers)
