#!/usr/bin/env python3
"""Large batches lie in segment files: they survive what happens to a node, and their space comes back. POWER_CUTS=N cuts more often.

The topic of support/data_models.py takes such batches through the operating procedures, encryption and the rebuild after damage."""

import contextlib
import os
import random
import secrets
import struct
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from claims import NO_ANSWER
from demo_cluster import claim, does, fill_disks, main, skip, small_disks, wait_for
from judge.damage import flip
from operations.e2e_damage import metric, segments_of
from protocols.kafka.kafka_wire import Broker, batch
from support.data_models import kafka_result, retried
from support.procedures import Cluster

MIB = 1 << 20
# Each batch has one record with a key of its own. Those under 4 KiB stay in the engine.
VALUES = [os.urandom(size) for size in (100, 3900, 4100, 9000, 70_000, 150_000) * 4]
BATCHES = [batch([(int(time.time() * 1000), b"%d" % key, value)]) for key, value in enumerate(VALUES)]
ROUND_BYTES = sum(map(len, BATCHES))


class Log:
    """A topic of one partition, and the key that was acknowledged at each offset."""

    def __init__(self, cluster, topic, settings=None):
        self.cluster, self.topic, self.acknowledged, self.last_leader = cluster, topic, {}, None
        wait_for(f"{topic} is created", lambda: self.broker().create(topic, settings)["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS"))

    def broker(self):
        return Broker(self.cluster.nodes["n1"]["address"])

    def call(self, request):
        leader, self.last_leader = self.last_leader or self.broker().leader(self.topic), None
        result = kafka_result(request(leader))
        self.last_leader = leader
        return result

    def append(self, key):
        offset = self.call(lambda leader: leader.produce(self.topic, BATCHES[key]))["base_offset"]
        claim(offset not in self.acknowledged, f"offset {offset} of {self.topic} is assigned once")
        self.acknowledged[offset] = key

    def append_rounds(self, rounds):
        for key in list(range(len(BATCHES))) * rounds:
            retried("a batch is stored", lambda key=key: self.append(key))

    def read(self):
        """The key at each offset."""
        offset, end = (self.call(lambda leader, at=at: leader.offset(self.topic, at))["offset"] for at in (-2, -1))
        found, keys = {}, {one[16:]: key for key, one in enumerate(BATCHES)}
        while offset < end:
            data = self.call(lambda leader, offset=offset: leader.fetch(self.topic, offset, max_bytes=MIB))["records"]
            while data:
                base, size = struct.unpack_from(">qi", data)
                claim(base >= offset and data[16:12 + size] in keys, f"the batch at {base} of {self.topic} is one that was sent")
                found[base], offset, data = keys[data[16:12 + size]], base + 1, data[12 + size:]
        return found

    def check(self, when):
        found = retried(f"{self.topic} is read {when}", self.read)
        lost = sorted(self.acknowledged.items() - found.items())
        claim(self.acknowledged and not lost, f"{self.topic} has every acknowledged batch {when}", lost)

    def compact(self):
        changes = ("cleanup.policy", 0, "compact"), ("max.compaction.lag.ms", 0, "100")
        newest = {key: offset for offset, key in retried("the topic is read", self.read).items()}
        wait_for("compaction is turned on", lambda: self.broker().alter(self.topic, *changes) == "NONE")
        self.acknowledged = {offset: key for key, offset in newest.items()}
        wait_for("only the newest record of each key is left", lambda: self.read() == self.acknowledged, evidence=self.read)


def segment_bytes(cluster, node="n1"):
    return sum(path.stat().st_size for path in segments_of(cluster, node))


def cut_power(cluster):
    does(cluster, "fault", "power-cut")
    does(cluster, "fault", "restart", ",".join(cluster.nodes))


def cut_power_under_load(cluster):
    """The log is compacted often, so that a cut finds batches that only the log has, only a segment has, and both have."""
    logs, stopping = [Log(cluster, f"cut-{number}") for number in range(2)], threading.Event()

    def write(log):
        while not stopping.wait(0.01):
            with contextlib.suppress(*NO_ANSWER):
                log.append(random.randrange(len(BATCHES)))

    for cut in range(int(os.environ.get("POWER_CUTS", "3"))):
        stopping.clear()
        with ThreadPoolExecutor() as pool:
            wanted = len(logs[0].acknowledged) + random.randrange(30, 90)
            writers = [pool.submit(write, log) for log in logs]
            try:
                wait_for("batches are acknowledged", lambda wanted=wanted, writers=writers: any(one.done() for one in writers) or (
                    len(logs[0].acknowledged) >= wanted and logs[1].acknowledged and segments_of(cluster, "n1")))
                does(cluster, "fault", "power-cut")
            finally:
                stopping.set()
            does(cluster, "fault", "restart", ",".join(cluster.nodes))
        for log, writer in zip(logs, writers, strict=True):
            writer.result()
            log.check(f"after power cut {cut + 1}")
    for node in cluster.nodes:
        claim("state_damaged" not in cluster.conditions(node) and not metric(cluster, node, "recent_rebuilds"), f"{node} met no damage")


def power_cuts_of_all_nodes_lose_nothing():
    with Cluster(3, SNAPSHOT_EVERY_ENTRIES="20") as cluster:
        cut_power_under_load(cluster)


def power_cuts_of_an_encrypted_node_lose_nothing():
    with tempfile.NamedTemporaryFile("w") as key:
        print(secrets.token_hex(32), file=key, flush=True)
        with Cluster(1, SNAPSHOT_EVERY_ENTRIES="20", ENCRYPTION_KEY_FILE=key.name) as cluster:
            cut_power_under_load(cluster)
            does(cluster, "fault", "kill", "n1")
            for path in segments_of(cluster, "n1"):
                content = path.read_bytes()
                claim(not any(value[-32:] in content for value in VALUES), f"no value is readable in {path}")


def a_replica_from_a_snapshot_can_be_the_only_survivor():
    with tempfile.TemporaryDirectory(prefix="coterie-segments-") as home:
        with Cluster(3, SNAPSHOT_EVERY_ENTRIES="20") as cluster:
            log = Log(cluster, "kept")
            log.append_rounds(1)
            cluster.wait_until_healthy()
            does(cluster, "fault", "kill", "n3")
            log.append_rounds(20)
            does(cluster, "fault", "restart", "n3")
            wait_for("n3 installs a snapshot", lambda: metric(cluster, "n3", "snapshots_installed_total"))

            def applied(node):
                replicas = cluster.admin("POST", "/keyspaces/streams/backup?salvage=replicas", {}, node)["replicas"]
                return {one["shard"]: one["applied"] for one in replicas}

            for shard, index in [*applied("n1").items(), *applied("n2").items()]:
                wait_for("n3 catches up", lambda shard=shard, index=index: applied("n3")[shard] >= index)
            wait_for("its batches are in segments", lambda: segment_bytes(cluster, "n3") > 20 * ROUND_BYTES)
            cluster.kill("n1")
            cluster.kill("n2")
            wait_for("the loss is noticed", lambda: cluster.coterie("status").code == 6)
            saved = cluster.coterie("recover", f"{home}/backup", "--yes")
            claim("Saved streams" in saved.out, "recover saves the topic", saved)
        with Cluster(3) as log.cluster:
            does(log.cluster, "backup", "restore", f"{home}/backup", "--keyspace", "streams")
            log.check("after the restore")
            wait_for("restored batches are in segments", lambda: segment_bytes(log.cluster) > 20 * ROUND_BYTES)


def retention_compaction_and_deletion_free_their_space():
    """All topics share the files, so the surviving batches must move."""
    with Cluster(1, REACTORS="1") as cluster:
        kept, expired, compacted, dropped = (Log(cluster, topic) for topic in ("kept", "expired", "compacted", "dropped"))
        for log in [expired, compacted, dropped] * 3 + [kept] + [expired, compacted, dropped] * 3:
            log.append_rounds(1)
        wait_for("the batches are in segments", lambda: segment_bytes(cluster) > 18 * ROUND_BYTES)
        wait_for("retention is set", lambda: expired.broker().alter("expired", ("retention.ms", 0, "1")) == "NONE")
        does(cluster, "stream", "drop", "dropped")
        compacted.compact()
        wait_for("the files shrink to at most twice the live batches", lambda: segment_bytes(cluster) < 5 * ROUND_BYTES,
                 evidence=lambda: segment_bytes(cluster))
        cut_power(cluster)
        for log in (kept, compacted):
            log.check("after its batches have moved")
            does(cluster, "stream", "drop", log.topic)
        wait_for("no segment is left", lambda: not segments_of(cluster, "n1"), evidence=lambda: segments_of(cluster, "n1"))


def deleting_records_frees_a_full_disk():
    with tempfile.TemporaryDirectory(prefix="coterie-segments-") as home, small_disks(Path(home), ["n1"], 192) as disks:
        if disks is None:
            skip("a full disk, since this user cannot mount a file system")
            return
        with Cluster(1, Path(home), DISK_RESERVE="48MiB", REACTORS="1") as cluster:
            kept, trimmed = Log(cluster, "kept"), Log(cluster, "trimmed")
            kept.append_rounds(1)
            trimmed.append_rounds(50)
            wait_for("the batches are in segments", lambda: segment_bytes(cluster) > 49 * ROUND_BYTES)
            fill_disks(cluster, disks.values(), 30)
            leader = kept.broker().leader("kept")
            refusal = str(leader.produce("kept", BATCHES[-1]))
            claim("COT-2002" in refusal and "not applied" in refusal, "a batch is refused", refusal)
            trimmed.check("on a full disk")
            topics = [{"name": "trimmed", "partitions": [{"partition_index": 0, "offset": -1}]}]
            kafka_result(leader.ask("DeleteRecords", topics=topics, timeout_ms=60_000)["topics"][0]["partitions"][0])
            wait_for("the files shrink", lambda: segment_bytes(cluster) < 3 * ROUND_BYTES, evidence=lambda: segment_bytes(cluster))
            kept.append_rounds(1)
            kept.check("once there is space again")


def scrubbing_reports_the_only_copy_of_a_damaged_segment():
    with Cluster(1, SCRUB_INTERVAL="1s") as cluster:
        Log(cluster, "damaged").append_rounds(1)
        path = wait_for("a segment has the last value", lambda: [
            path for path in segments_of(cluster, "n1") if VALUES[-1][-32:] in path.read_bytes()][0])
        flip(path, path.read_bytes().index(VALUES[-1][-32:]), random.Random(1))
        wait_for("the node reports the damage", lambda: "state_damaged" in cluster.conditions("n1"))
        claim(path.exists() and path.name in (cluster.directory / "n1.log").read_text(), "the file stays, and the log names it")


if __name__ == "__main__":
    main(
        power_cuts_of_all_nodes_lose_nothing,
        power_cuts_of_an_encrypted_node_lose_nothing,
        a_replica_from_a_snapshot_can_be_the_only_survivor,
        retention_compaction_and_deletion_free_their_space,
        deleting_records_frees_a_full_disk,
        scrubbing_reports_the_only_copy_of_a_damaged_segment,
    )
