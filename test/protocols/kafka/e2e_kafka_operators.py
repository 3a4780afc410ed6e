#!/usr/bin/env python3
"""Kafka's quotas, settings of groups and partition reassignments. kafka_peer.py compares the quota requests with a broker's."""

import contextlib
import json
import time

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.kafka.e2e_kafka import PACKAGES, java_tool
from protocols.kafka.kafka_wire import Broker, batch, batches
from software import fetched

BROKER, GROUP, PARTITIONS = Broker(f"{NETWORK}.1"), 32, 40
LOCK = "share.record.lock.duration.ms"
RECORDS = batch([(int(time.time() * 1000), None, bytes(50_000))])


def set_for_group(group, settings):
    return BROKER.alter(group, *((name, 0, str(value)) for name, value in settings.items()), kind=GROUP)


def reassign(replicas):
    partitions = [{"partition_index": number, "replicas": nodes} for number, nodes in replicas.items()]
    response = BROKER.ask("AlterPartitionReassignments", topics=[{"name": "t", "partitions": partitions}])
    return {one["error_code"] for topic in response["responses"] for one in topic["partitions"]} or {response["error_code"]}


def replicas_of_first():
    return BROKER.metadata("t")["partitions"][0]["replica_nodes"]


def moves():
    topics = BROKER.ask("ListPartitionReassignments", topics=[{"name": "t", "partition_indexes": [0]}])["topics"]
    return [(one["adding_replicas"], one["removing_replicas"]) for topic in topics for one in topic["partitions"]]


def a_topic_is_created(_demo):
    wait_for("the topic is created", lambda: BROKER.create("t", partitions=PARTITIONS)["error_code"] in {"NONE", "TOPIC_ALREADY_EXISTS"})


def the_most_specific_quota_throttles(_demo):
    leader = BROKER.leader("t")
    data = [{"name": "t", "partition_data": [{"index": 0, "records": RECORDS}]}]
    fetch = [{"topic": "t", "partitions": [{"partition": 0, "partition_max_bytes": 1 << 24}]}]
    for entity, rate in (({"client-id": "other"}, 1), ({"client-id": "test"}, 100), ({"user": None}, 1e12), ({"user": "ANONYMOUS"}, 100)):
        wait_for("it is set", lambda e=entity, r=rate: leader.alter_quota(e, producer_byte_rate=r, consumer_byte_rate=r) == "NONE")
        wait_for(
            f"the quota of {entity} decides",
            lambda rate=rate: (leader.ask("Produce", acks=-1, topic_data=data)["throttle_time_ms"] > 0) == (rate == 100),
        )
    response = leader.ask("Fetch", 12, topics=fetch)
    claim(response["throttle_time_ms"] > 0 and len(batches(response["responses"][0]["partitions"][0]["records"])) == 1, "a fetch is cut")
    claim(leader.alter_quota({"user": "ANONYMOUS"}, producer_byte_rate=None, consumer_byte_rate=None) == "NONE", "a quota is removed")
    wait_for("it no longer applies", lambda: leader.ask("Fetch", 12, topics=fetch)["throttle_time_ms"] == 0)
    for entity, rates in (({"user": "a"}, {"request_percentage": 5}), ({"client-id": None}, {"producer_byte_rate": 5})):
        claim(leader.alter_quota(entity, **rates) == "INVALID_REQUEST", "what is not enforced is refused", entity)


def a_group_has_its_own_timing(_demo):
    for wrong in ({"other": 1}, {LOCK: "x"}, {LOCK: 5}, {"consumer.session.timeout.ms": 2000}, {"share.auto.offset.reset": "none"}):
        claim(set_for_group("g", wrong) == "INVALID_CONFIG", "it is refused", wrong)
    claim(set_for_group("g", {"consumer.session.timeout.ms": 1000, "consumer.heartbeat.interval.ms": 200}) == "NONE", "they are set")
    claim(set_for_group("jobs", {LOCK: 77_000}) == "NONE", "also before the group exists")

    def at_coordinator(api, **fields):
        return BROKER.node(BROKER.ask("FindCoordinator", 3, key="g")["node_id"]).ask(api, **fields)

    join = {"group_id": "g", "member_id": "m", "rebalance_timeout_ms": 9000, "subscribed_topic_names": ["t"], "topic_partitions": []}
    wait_for("a member gets the interval", lambda: at_coordinator("ConsumerGroupHeartbeat", **join)["heartbeat_interval_ms"] == 200)
    wait_for("its session ends", lambda: not at_coordinator("ConsumerGroupDescribe", group_ids=["g"])["groups"][0]["members"])
    fetch = {"member_id": "m", "topics": [{"topic_id": BROKER.metadata("t")["topic_id"], "partitions": [{"partition_index": 0}]}]}
    wait_for(
        "only that share group has the lock duration",
        lambda: [BROKER.ask("ShareFetch", group_id=g, **fetch)["acquisition_lock_timeout_ms"] for g in ("jobs", "x")] == [77_000, 30_000],
    )


def a_share_group_can_start_at_the_end(_demo):
    wait_for("it is set", lambda: set_for_group("late", {"share.auto.offset.reset": "latest"}) == "NONE")

    def acquired(partition, member):
        topics = [{"topic_id": BROKER.metadata("t")["topic_id"], "partitions": [{"partition_index": partition}]}]
        response = BROKER.leader("t", partition).ask("ShareFetch", group_id="late", member_id=member, max_bytes=1 << 20, topics=topics)
        parts = [part for topic in response["responses"] for part in topic["partitions"]]
        return [(one["first_offset"], one["last_offset"]) for part in parts for one in part["acquired_records"]]

    BROKER.leader("t", 1).produce("t", RECORDS, 1)
    for partition, end in ((1, 1), (2, 0)):
        claim(not acquired(partition, "first"), "earlier records are skipped")
        BROKER.leader("t", partition).produce("t", RECORDS, partition)
        claim(acquired(partition, "second") == [(end, end)], "a new member does not skip later ones", partition)


def kafkas_tool_reassigns_a_partition(demo):
    wait_for("the partition is at rest", lambda: not moves())
    before, stored = replicas_of_first(), BROKER.leader("t").fetch("t")["records"]
    (spare,) = {1, 2, 3, 4} - set(before)
    for wrong in ([], [1, 2], [1, 1, 2], [1, 2, 99], [1, 2, -1]):
        claim(reassign({0: wrong}) == {"INVALID_REPLICA_ASSIGNMENT"}, "it is refused", wrong)
    claim(reassign({0: None, 99: before}) == {"NO_REASSIGNMENT_IN_PROGRESS", "UNKNOWN_TOPIC_OR_PARTITION"}, "each has its own result")
    wanted = [spare, before[2], before[1]]
    (demo.path / "plan").write_text(json.dumps({"version": 1, "partitions": [{"topic": "t", "partition": 0, "replicas": wanted}]}))
    tool = ("reassign.ReassignPartitionsCommand", "--bootstrap-server", f"{NETWORK}.1:9092", "--reassignment-json-file", demo.path / "plan")
    java_tool(*tool, "--execute", "--additional")
    wait_for("the replicas move", lambda: replicas_of_first() == wanted, evidence=moves)
    wait_for("the tool verifies it", lambda: "is completed" in java_tool(*tool, "--verify"))
    wait_for("the first one leads", lambda: BROKER.ask("ElectLeaders") and BROKER.metadata("t")["partitions"][0]["leader_id"] == spare)
    claim(BROKER.leader("t").fetch("t")["records"] == stored, "with all records")
    halves = {number: before if number < PARTITIONS // 2 else wanted for number in range(PARTITIONS)}
    claim(reassign(halves) == {"INVALID_REPLICA_ASSIGNMENT"}, "partitions of one shard cannot have different replicas")


def a_backup_has_quotas_and_settings(demo):
    quotas = BROKER.quotas()
    does(demo, "backup", "create", demo.path / "backup")
    BROKER.alter_quota({"client-id": "other"}, producer_byte_rate=None, consumer_byte_rate=None)
    BROKER.alter("jobs", (LOCK, 1, None), kind=GROUP)
    claim(BROKER.settings("jobs", GROUP)[LOCK]["value"] == "30000", "a deleted setting has its default")
    does(demo, "backup", "restore", demo.path / "backup", "--replace", timeout=600)
    claim(BROKER.settings("jobs", GROUP)[LOCK]["value"] == "77000", "the setting is restored")
    does(demo, "backup", "restore", demo.path / "backup", "--users")
    wait_for("the quota is restored", lambda: BROKER.quotas() == quotas, evidence=BROKER.quotas)


def every_node_follows_a_new_catalog(demo):
    for node in (4, 3, 2, 1):
        does(demo, "keyspace", "drop", "streams", "--yes")
        broker = Broker(f"{NETWORK}.{node}")
        wait_for("the topic is gone", lambda broker=broker: broker.metadata("t")["error_code"] == "UNKNOWN_TOPIC_OR_PARTITION")
        claim((created := broker.create("t"))["error_code"] == "NONE", "it is created again at once", created)


def a_move_to_a_failed_node_is_cancelled(demo):
    wait_for("the replicas move", lambda: reassign({0: [1, 2, 3]}) == {"NONE"} and not moves())
    does(demo, "fault", "kill", "n4")
    wait_for("the move is listed", lambda: reassign({0: [1, 2, 4]}) and moves() == [([4], [3])], evidence=moves)
    claim(reassign({0: None}) == {"NONE"}, "it is cancelled")
    wait_for("the old replicas stay", lambda: not moves() and sorted(replicas_of_first()) == [1, 2, 3], evidence=moves)


def a_node_without_a_majority_does_not_deny_a_topic(demo):
    does(demo, "stream", "create", "kept")
    for name in demo.nodes:
        demo.coterie("fault", "kill", name)  # one of them is down already
    demo.coterie("fault", "restart", "n1")
    wait_for("the node listens", lambda: BROKER.ask("ApiVersions"))
    # Its own log may show that `kept` was committed. It cannot know whether the others have created `unseen`.
    kept, topic = BROKER.ask("Metadata", topics=[{"name": "kept"}, {"name": "unseen"}], allow_auto_topic_creation=False)["topics"]
    claim(kept["error_code"] in ("NONE", "LEADER_NOT_AVAILABLE"), "an existing topic is not denied", kept)
    claim(topic["error_code"] == "LEADER_NOT_AVAILABLE", "the client is to ask again", topic)
    for name, answers in {"unseen": ("REQUEST_TIMED_OUT",), "kept": ("NONE", "REQUEST_TIMED_OUT")}.items():
        described = BROKER.ask("DescribeConfigs", resources=[{"resource_type": 2, "resource_name": name}])["results"][0]
        claim(described["error_code"] in answers, "also for its settings", described)
    listed = None
    with contextlib.suppress(ConnectionError):
        listed = BROKER.ask("Metadata")
    claim(listed is None, "it does not return an empty list of topics", listed)
    for name in list(demo.nodes)[1:]:
        does(demo, "fault", "restart", name)
    names = wait_for("it lists topics again", lambda: [[one["name"] for one in BROKER.ask("Metadata")["topics"]]])[0]
    claim("kept" in names, "its first list is complete", names)


if __name__ == "__main__" and fetched(["java"], PACKAGES):
    main(
        a_topic_is_created,
        the_most_specific_quota_throttles,
        a_group_has_its_own_timing,
        a_share_group_can_start_at_the_end,
        kafkas_tool_reassigns_a_partition,
        a_backup_has_quotas_and_settings,
        every_node_follows_a_new_catalog,
        a_move_to_a_failed_node_is_cancelled,
        a_node_without_a_majority_does_not_deny_a_topic,
        cluster=DemoCluster(nodes=4),
    )
