#!/usr/bin/env python3
"""Share groups by single requests: the batches that a member gets, and offsets that are set before the group exists."""

from demo_cluster import DemoCluster, claim, main, wait_for
from protocols.kafka.kafka_wire import BATCH_HEAD, Broker, batch, batches

RECORDS = [(1_700_000_000_000 + 100 * number, f"k{number}".encode(), b"v" * number) for number in range(70)]


def filled(demo, topic, settings=None, codec="uncompressed"):
    """A broker at which the topic has RECORDS in one batch."""
    broker = Broker(demo.nodes["n1"]["address"])
    wait_for("the topic is created", lambda: broker.create(topic, settings)["error_code"] in {"NONE", "TOPIC_ALREADY_EXISTS"})
    broker.leader(topic)
    claim(broker.produce(topic, batch(RECORDS, codec))["error_code"] == "NONE", "the records are stored")
    return broker


def share_fetch(broker, group, topic):
    topics = [{"topic_id": broker.metadata(topic)["topic_id"], "partitions": [{"partition_index": 0}]}]
    response = broker.ask("ShareFetch", group_id=group, member_id="m", max_wait_ms=60_000, max_records=500, topics=topics)
    return batches(response["responses"][0]["partitions"][0]["records"])


def batches_do_not_overlap(demo):
    """After a batch, franz-go skips all records up to its last offset, and acknowledges them as gaps."""
    appended = {"message.timestamp.type": "LogAppendTime"}
    for topic, settings, codec in (("plain", None, "uncompressed"), ("compressed", None, "gzip"), ("stamped", appended, "uncompressed")):
        broker = filled(demo, topic, settings, codec)
        given = share_fetch(broker, "workers", topic)
        records, stored = [record for one in given for record in one["records"]], batches(broker.fetch(topic)["records"])[0]["records"]
        claim(records and records == stored[: len(records)], f"a member gets the records of {topic} as a consumer does", records, stored)
        for one in given:
            base, *_, last_delta = BATCH_HEAD.unpack_from(one["bytes"])[:7]
            claim((base, base + last_delta) == (one["records"][0][0], one["records"][-1][0]), "a batch spans only its records", one)


def offsets_are_set_before_the_first_member(demo):
    broker = filled(demo, "jobs")

    def alter(group):
        topics = [{"topic_name": "jobs", "partitions": [{"partition_index": 0, "start_offset": 60}]}]
        response = broker.ask("AlterShareGroupOffsets", group_id=group, topics=topics)
        return [response["error_code"], *(one["error_code"] for topic in response["responses"] for one in topic["partitions"])]

    wait_for("the node coordinates groups", lambda: broker.ask("OffsetFetch", 7, group_id="new")["error_code"] == "NONE")
    claim(alter("new") == ["NONE", "NONE"], "the request creates the group")
    described = broker.ask("DescribeShareGroupOffsets", groups=[{"group_id": "new"}])["groups"][0]["topics"]
    claim([(one["topic_name"], one["partitions"][0]["start_offset"]) for one in described] == [("jobs", 60)], "it has them", described)
    claim(share_fetch(broker, "new", "jobs")[0]["records"][0][0] == 60, "a member begins there")
    claim(broker.ask("DeleteGroups", groups_names=["new"])["results"][0]["error_code"] == "NONE", "the group can be deleted")
    claim(share_fetch(broker, "new", "jobs")[0]["records"][0][0] == 0, "with its offsets")

    commit = {"group_id": "classic", "topics": [{"name": "jobs", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]}
    wait_for("an offset is committed", lambda: broker.ask("OffsetCommit", **commit)["topics"][0]["partitions"][0]["error_code"] == "NONE")
    claim(alter("classic") == ["GROUP_ID_NOT_FOUND"], "a consumer group does not become a share group")


if __name__ == "__main__":
    main(batches_do_not_overlap, offsets_are_set_before_the_first_member, cluster=DemoCluster(nodes=1))
