#!/usr/bin/env python3
"""Kafka's topic settings, and the requests behind its administration tools, on three nodes. kafka_peer.py compares most of the expected
values with a real broker."""

import time

from demo_cluster import DemoCluster, claim, main, run, wait_for
from protocols.kafka.kafka_wire import CODECS, Broker, batch, batches

SET, DELETE, APPEND, SUBTRACT = range(4)
ORDINARY = {
    "cleanup.policy": "compact,delete", "compression.gzip.level": "5", "compression.lz4.level": "3", "compression.type": "lz4",
    "compression.zstd.level": "-5", "delete.retention.ms": "1", "file.delete.delay.ms": "2", "flush.messages": "3", "flush.ms": "4",
    "follower.replication.throttled.replicas": "0:1,1:2", "index.interval.bytes": "5", "leader.replication.throttled.replicas": "*",
    "local.retention.bytes": "6", "local.retention.ms": "7", "max.compaction.lag.ms": "9", "max.message.bytes": "10485760",
    "message.downconversion.enable": "false", "message.format.version": "2.8-IV1", "message.timestamp.after.max.ms": "10",
    "message.timestamp.before.max.ms": "11", "message.timestamp.difference.max.ms": "12", "message.timestamp.type": "LogAppendTime",
    "min.cleanable.dirty.ratio": "0.01", "min.compaction.lag.ms": "8", "min.insync.replicas": "2", "preallocate": "true",
    "remote.log.copy.disable": "true", "remote.log.delete.on.disable": "true", "remote.storage.enable": "false", "retention.bytes": "13",
    "retention.ms": "-1", "segment.bytes": "52428800", "segment.index.bytes": "1024", "segment.jitter.ms": "14", "segment.ms": "15",
    "unclean.leader.election.enable": "true", "errors.deadletterqueue.group.enable": "true", "max.decompressed.message.bytes": "16",
    "remote.copy.lag.bytes": "1", "remote.copy.lag.ms": "-1"}


def equal(actual, expected, what):
    claim(actual == expected, what, f"got      {actual}", f"expected {expected}")


def node(demo, name="n1"):
    return Broker(demo.nodes[name]["address"])


def create(demo, topic, settings=None, partitions=1):
    """The leader of its first partition."""
    wait_for("all nodes are known", lambda: len(node(demo).ask("Metadata", topics=[])["brokers"]) == 3)
    equal(node(demo).create(topic, settings, partitions)["error_code"], "NONE", f"{topic} is created")
    return node(demo).leader(topic)


def at_leader(demo, topic, request):
    """The response of whichever node leads: leaders of a new keyspace move to their preferred replicas."""
    def attempt():
        response = request(node(demo).leader(topic))
        return response["error_code"] != "NOT_LEADER_OR_FOLLOWER" and response
    return wait_for(f"the leader of {topic} responds", attempt)


def produce(demo, topic, records, **more):
    return at_leader(demo, topic, lambda leader: leader.produce(topic, records, **more))


def fetch(demo, topic, **more):
    return at_leader(demo, topic, lambda leader: leader.fetch(topic, **more))


def offsets(demo, topic):
    return [record[0] for one in batches(fetch(demo, topic)["records"]) for record in one["records"]]


def settings_are_validated_and_shown(demo):
    create(demo, "all", ORDINARY)
    shown = node(demo, "n2").settings("all")
    equal({name: config["value"] for name, config in shown.items() if config["config_source"] == 1}, ORDINARY, "all are shown back")
    create(demo, "loose", {"cleanup.policy": "compact, delete", "preallocate": "TRUE", "segment.ms": " 7 ", "min.compaction.lag.ms": "9"})
    broker = node(demo)
    shown = broker.settings("loose")
    equal([shown[name]["value"] for name in ("cleanup.policy", "preallocate", "segment.ms", "min.insync.replicas")],
          ["compact,delete", "true", "7", "1"], "values are canonical, and defaults are listed")
    for name, value in [("segment.ms", "0"), ("segment.bytes", "4294967296"), ("min.cleanable.dirty.ratio", "nan"), ("preallocate", "1"),
                        ("compression.type", "xz"), ("compression.gzip.level", "0"), ("remote.storage.enable", "true"), ("segment", "1"),
                        ("cleanup.policy", ""), ("cleanup.policy", "compact,"), ("leader.replication.throttled.replicas", "1")]:
        equal(broker.create("refused", {name: value})["error_code"], "INVALID_CONFIG", f"{name}={value} is refused")
    for change, error, policy in [(("cleanup.policy", SUBTRACT, "delete"), "NONE", "compact"),
                                  (("cleanup.policy", SUBTRACT, "compact"), "INVALID_CONFIG", "compact"),
                                  (("cleanup.policy", DELETE, None), "NONE", "delete"),
                                  (("cleanup.policy", APPEND, "compact"), "NONE", "delete,compact"),
                                  (("segment.ms", APPEND, "1"), "INVALID_CONFIG", "delete,compact"),
                                  (("max.compaction.lag.ms", SET, "8"), "INVALID_CONFIG", "delete,compact")]:
        equal((broker.alter("loose", change), broker.settings("loose")["cleanup.policy"]["value"]), (error, policy), f"{change}")


def batches_are_stored_in_the_topics_codec(demo):
    value = b"0123456789" * 10_000  # several blocks of LZ4
    for codec in CODECS:
        create(demo, codec, {"compression.type": codec})
        for sent in ("uncompressed", "gzip"):
            equal(produce(demo, codec, batch([(1, b"k", value)], sent))["error_code"], "NONE", f"{sent} is accepted")
        stored = fetch(demo, codec)["records"]
        equal(stored[22] & 7, CODECS.index(codec), f"it is stored as {codec}")
        claim(codec != "lz4" or stored[65] & 0x20, "LZ4 blocks are independent, which the Java client requires")
        read = run("kcat", "-b", demo.nodes["n1"]["address"], "-C", "-c2", "-q", "-X", "check.crcs=true", "-t", codec)
        claim(read.out.split() == [value.decode()] * 2, f"kcat reads {codec}", read.err)
    damaged = bytearray(batch([(1, b"k", b"value")]))
    damaged[-2] ^= 1
    equal(produce(demo, "zstd", bytes(damaged))["error_code"], "CORRUPT_MESSAGE", "damage gets no new checksum")
    equal(produce(demo, "uncompressed", batch([(1, None, bytes(2 << 20))], "gzip"))["error_code"], "MESSAGE_TOO_LARGE",
          "max.message.bytes applies to what is stored")


def records_are_checked_against_the_settings(demo):
    now, hour = int(time.time() * 1000), 3_600_000
    create(demo, "checked", {"cleanup.policy": "compact", "message.timestamp.before.max.ms": str(hour),
                             "message.timestamp.after.max.ms": str(hour)})
    for codec in ("uncompressed", "gzip"):
        for record, error in [((now, None, b""), "INVALID_RECORD"), ((now - 2 * hour, b"k", b""), "INVALID_TIMESTAMP"),
                              ((now + 2 * hour, b"k", b""), "INVALID_TIMESTAMP")]:
            response = produce(demo, "checked", batch([(now, b"k", b""), record], codec))
            equal((response["error_code"], [one["batch_index"] for one in response["record_errors"]]), (error, [1]), f"{record}")
    equal(produce(demo, "checked", batch([(now, b"k", b""), (-1, b"k", None)]))["base_offset"], 0, "nothing of them was stored")


def compressed_records_have_a_size_limit(demo):
    create(demo, "bounded", {"max.decompressed.message.bytes": "207"})
    # Without a key, a record has seven bytes besides its value and its length.
    for codec, size, error in [("gzip", 200, "NONE"), ("gzip", 201, "INVALID_RECORD"), ("uncompressed", 201, "NONE")]:
        response = produce(demo, "bounded", batch([(1, None, b""), (1, None, bytes(size))], codec))
        equal(response["error_code"], error, f"{size} bytes, {codec}")
    equal(offsets(demo, "bounded"), [0, 1, 2, 3], "nothing of the refused batch was stored")


def offsets_are_found_by_time(demo):
    create(demo, "times")
    produce(demo, "times", batch([(time, None, b"") for time in (100, 300, 200)], "gzip"))
    produce(demo, "times", batch([(time, None, b"") for time in (400, 900, 900, 500)], newest=-1))
    for timestamp, expected in [(150, (1, 300)), (450, (4, 900)), (901, (-1, -1)), (-3, (4, 900)), (-4, (0, -1)), (-5, (-1, -1))]:
        found = at_leader(demo, "times", lambda leader, timestamp=timestamp: leader.offset("times", timestamp))
        equal((found["offset"], found["timestamp"]), expected, f"the offset of time {timestamp}")


def offsets_are_found_by_time_in_a_huge_batch(demo):
    create(demo, "huge")
    produce(demo, "huge", batch([(time, None, bytes(3 << 20)) for time in (100, 300, 900, 200)], "gzip"))
    produce(demo, "huge", batch([(time, None, b"") for time in (250, 500)]))

    def find(timestamp):
        found = at_leader(demo, "huge", lambda leader: leader.offset("huge", timestamp))
        return found["offset"], found["timestamp"]

    equal([find(time) for time in (50, 150, 400, -3)], [(0, 100), (1, 300), (2, 900), (2, 900)], "records within 12 MiB")
    node(demo).ask("DeleteRecords", topics=[{"name": "huge", "partitions": [{"partition_index": 0, "offset": 3}]}])
    equal([find(time) for time in (50, 400, 600, -3)], [(3, 200), (5, 500), (-1, -1), (5, 500)], "deleted records do not count")


def a_wrong_deletion_deletes_nothing(demo):
    for topic, policy, offset, error in [("log", "delete", -2, "OFFSET_OUT_OF_RANGE"), ("table", "compact", 1, "POLICY_VIOLATION")]:
        create(demo, topic, {"cleanup.policy": policy})
        produce(demo, topic, batch([(1, b"k", b"v")]))
        response = node(demo).ask("DeleteRecords", topics=[{"name": topic, "partitions": [{"partition_index": 0, "offset": offset}]}])
        equal((response["topics"][0]["partitions"][0]["error_code"], offsets(demo, topic)), (error, [0]), f"{policy} at {offset}")


def topics_are_found_by_id_and_invalid_names_refused(demo):
    topic_id = create(demo, "by-id").metadata("by-id")["topic_id"]
    for name in (None, ""):  # the Java client sends the second
        equal(node(demo).ask("Metadata", topics=[{"topic_id": topic_id, "name": name}])["topics"][0]["name"], "by-id", "it is found")
    equal([node(demo).metadata(name)["error_code"] for name in ("", "no/name")], ["INVALID_TOPIC"] * 2, "invalid names")


def compaction_follows_its_settings(demo):
    topics = {"held": {"segment.ms": "1", "min.compaction.lag.ms": "3600000"},
              "overdue": {"max.compaction.lag.ms": "1", "min.cleanable.dirty.ratio": "1"},
              "eager": {"segment.ms": "1", "min.cleanable.dirty.ratio": "0.01"}}
    for topic, settings in topics.items():
        create(demo, topic, {"cleanup.policy": "compact", **settings})
    for expected in ({"overdue": [1], "eager": [1]}, {"overdue": [3], "eager": [3]}):
        for topic in topics:
            for _ in range(2):
                produce(demo, topic, batch([(1, b"k", b"v")]))
        wait_for("they are compacted", lambda expected=expected: all(offsets(demo, topic) == left for topic, left in expected.items()),
                 evidence=lambda: {topic: offsets(demo, topic) for topic in topics})
    equal(offsets(demo, "held"), [0, 1, 2, 3], "young records stay")


def at_coordinator(demo, key, key_type, request):
    """The response, once it is no error that a client retries."""
    def attempt():
        found = node(demo).ask("FindCoordinator", key_type=key_type, coordinator_keys=[key])["coordinators"][0]
        response = found["error_code"] == "NONE" and request(Broker(found["host"], found["port"]))
        return response and "COORDINATOR" not in str(response) and response
    return wait_for(f"the coordinator of {key} responds", attempt)


def committed_offsets_are_fetched_by_topic_id(demo):
    topic_id = create(demo, "read", partitions=2).metadata("read")["topic_id"]
    committed = [{"name": "read", "partitions": [{"partition_index": 1, "committed_offset": 7}]}]
    at_coordinator(demo, "g", 0, lambda broker: broker.ask("OffsetCommit", group_id="g", topics=committed))

    def fetched(topics):
        response = at_coordinator(demo, "g", 0, lambda broker: broker.ask("OffsetFetch", 10, groups=[{"group_id": "g", "topics": topics}]))
        return [(topic["topic_id"], one["partition_index"], one["committed_offset"], one["error_code"])
                for topic in response["groups"][0]["topics"] for one in topic["partitions"]]
    unknown = b"u" * 16
    equal(fetched(None), [(topic_id, 1, 7, "NONE")], "all offsets")
    equal(fetched([{"topic_id": topic_id, "partition_indexes": [0, 1]}, {"topic_id": unknown, "partition_indexes": [1]}]),
          [(topic_id, 0, -1, "NONE"), (topic_id, 1, 7, "NONE"), (unknown, 1, -1, "UNKNOWN_TOPIC_ID")], "offsets of named topics")


def transactions_are_listed_described_and_aborted(demo):
    create(demo, "paid")

    def coordinator(api, **fields):
        return at_coordinator(demo, "payer", 1, lambda broker: broker.ask(api, **fields))

    def listed(**filters):
        return [one["transaction_state"] for name in demo.nodes
                for one in node(demo, name).ask("ListTransactions", **filters)["transaction_states"]]
    begun = coordinator("InitProducerId", transactional_id="payer", transaction_timeout_ms=900_000)
    producer = {"producer_id": begun["producer_id"], "producer_epoch": begun["producer_epoch"]}
    coordinator("AddPartitionsToTxn", transactional_id="payer", topics=[{"name": "paid", "partitions": [0]}], **producer)
    produce(demo, "paid", batch([(1, None, b"plain")]))
    produce(demo, "paid", batch([(2, None, b"open")] * 3, producer=(*producer.values(), 0), transactional=True), transactional_id="payer")
    for filters in ({}, {"state_filters": ["Ongoing"]}, {"producer_id_filters": [begun["producer_id"]]},
                    {"transactional_id_pattern": "p.*"}):
        wait_for(f"it is listed with {filters}", lambda filters=filters: listed(**filters) == ["Ongoing"])
    for filters in ({"state_filters": ["Empty"]}, {"producer_id_filters": [-5]}, {"transactional_id_pattern": "p"},
                    {"duration_filter": 10**9}):
        equal(listed(**filters), [], f"it is not listed with {filters}")
    equal(node(demo).ask("ListTransactions", transactional_id_pattern="(")["error_code"], "INVALID_REGULAR_EXPRESSION", "a bad pattern")
    known, unknown = coordinator("DescribeTransactions", transactional_ids=["payer", "nobody"])["transaction_states"]
    equal((known["transaction_state"], known["transaction_timeout_ms"], known["topics"], unknown["error_code"]),
          ("Ongoing", 900_000, [{"topic": "paid", "partitions": [0]}], "TRANSACTIONAL_ID_NOT_FOUND"), "it is described")
    topics = [{"name": "paid", "partition_indexes": [0]}]

    def producers():
        response = at_leader(demo, "paid", lambda leader: leader.ask("DescribeProducers", topics=topics)["topics"][0]["partitions"][0])
        return [(one["producer_id"], one["last_sequence"], one["current_txn_start_offset"]) for one in response["active_producers"]]

    def mark(**fields):
        markers = [{**producer, "topics": topics, **fields}]
        return at_leader(demo, "paid", lambda leader: leader.ask("WriteTxnMarkers", markers=markers)["markers"][0]["topics"][0][
            "partitions"][0])["error_code"]
    equal(at_leader(demo, "paid", lambda leader: leader.offset("paid", 2, isolation=1))["offset"], -1, "open records are not found by time")
    equal((mark(transaction_result=True), mark(producer_epoch=99)), ("INVALID_REQUEST", "INVALID_PRODUCER_EPOCH"), "wrong markers")
    equal(producers(), [(begun["producer_id"], 2, 1)], "its producer is described")
    equal((mark(), producers()), ("NONE", [(begun["producer_id"], 2, -1)]), "it is aborted")
    read = fetch(demo, "paid", isolation=1)
    equal((read["last_stable_offset"], [one["first_offset"] for one in read["aborted_transactions"]]), (5, [1]), "consumers go on")


def a_lost_node_stops_strict_topics_and_is_elected_again(demo):
    create(demo, "strict", {"min.insync.replicas": "3"}, partitions=12)
    create(demo, "usual", {"min.insync.replicas": "2"})
    record = batch([(1, None, b"v")])
    wait_for("three replicas suffice", lambda: produce(demo, "strict", record)["error_code"] == "NONE")

    def partitions():
        return node(demo).metadata("strict")["partitions"]

    def elect(name="n1", election_type=0):
        wanted = [{"topic": "strict", "partitions": [moved]}]
        response = node(demo, name).ask("ElectLeaders", election_type=election_type, topic_partitions=wanted)
        return response["replica_election_results"][0]["partition_result"][0]["error_code"]
    moved, preferred = next((one["partition_index"], one["replica_nodes"][0]) for one in partitions() if one["replica_nodes"][0] != 1)
    victim = f"n{preferred}"
    claim(demo.coterie("fault", "kill", victim).code == 0, "a node is killed")
    wait_for("two are left", lambda: all(len(one["isr_nodes"]) == 2 and one["leader_id"] > 0 for one in partitions()))
    wait_for("acks=all is refused", lambda: produce(demo, "strict", record)["error_code"] == "NOT_ENOUGH_REPLICAS")
    equal([produce(demo, "strict", record, acks=1)["error_code"], produce(demo, "usual", record)["error_code"]], ["NONE"] * 2, "others")
    equal((elect(), elect(election_type=1)), ("PREFERRED_LEADER_NOT_AVAILABLE", "ELECTION_NOT_NEEDED"), "elections without it")
    claim(demo.coterie("fault", "restart", victim).code == 0, "it is restarted")
    # Asked at a node that does not lead. On a slow machine, the automatic return may come first.
    outcome = wait_for("it is elected", lambda: (error := elect(victim)) in ("NONE", "ELECTION_NOT_NEEDED") and error)
    print(f"        the election: {outcome}", flush=True)
    wait_for("it leads", lambda: partitions()[moved]["leader_id"] == preferred and elect() == "ELECTION_NOT_NEEDED")
    wait_for("acks=all is accepted again", lambda: produce(demo, "strict", record)["error_code"] == "NONE")


if __name__ == "__main__":
    main(settings_are_validated_and_shown, batches_are_stored_in_the_topics_codec, records_are_checked_against_the_settings,
         compressed_records_have_a_size_limit, offsets_are_found_by_time,
         offsets_are_found_by_time_in_a_huge_batch, committed_offsets_are_fetched_by_topic_id,
         transactions_are_listed_described_and_aborted,
         a_wrong_deletion_deletes_nothing, topics_are_found_by_id_and_invalid_names_refused,
         compaction_follows_its_settings, a_lost_node_stops_strict_topics_and_is_elected_again, cluster=DemoCluster())
