#!/usr/bin/env python3
"""Apache Kafka's own software, unmodified: Kafka Streams while a node is killed, MirrorMaker 2 to and from a real broker, the consumer's
regex subscriptions, and the administration tools."""

import collections
import random
import time

from demo_cluster import DemoCluster, claim, main, run, wait_for
from protocols.kafka.apache_kafka import java, java_running, real_broker, require, write_properties
from protocols.kafka.e2e_topic_admin import at_coordinator, create, equal, node, produce
from protocols.kafka.kafka_wire import batch

TOOLS = "org.apache.kafka.tools."


def servers(demo):
    return ",".join(f"{one['address']}:9092" for one in demo.nodes.values())


def write(addresses, topic, lines, *options):
    done = run("kcat", "-b", addresses, "-P", "-t", topic, "-X", "enable.idempotence=true", *options,
               stdin="\n".join(lines) + "\n", timeout=300)
    claim(done.code == 0, f"{topic} is written", done)


def read(addresses, topic, form):
    """The committed records."""
    time.sleep(1)  # callers poll
    done = run("kcat", "-b", addresses, "-C", "-e", "-q", "-t", topic, "-X", "allow.auto.create.topics=false", "-f", form + "\n")
    return done.out.splitlines()


def streams_count_words_exactly_once():
    draw, totals = random.Random(1), collections.Counter()
    with DemoCluster() as demo:
        create(demo, "lines", partitions=3)
        create(demo, "counts", partitions=3)

        def feed():
            lines = [[f"word{draw.randrange(30)}" for _ in range(5)] for _ in range(200)]
            totals.update(word for line in lines for word in line)
            write(servers(demo), "lines", [f"{number}:{' '.join(line)}" for number, line in enumerate(lines)], "-K:")

        def counts():
            found = collections.defaultdict(list)
            for word, count in map(str.split, read(servers(demo), "counts", "%k %s")):
                found[word].append(int(count))
            return found

        def await_counts(running):
            def complete():
                claim(running.process.poll() is None, "the application runs")
                found = counts()
                return sum(map(len, found.values())) >= totals.total() and found
            equal(dict(wait_for("all words are counted", complete)), {word: list(range(1, total + 1)) for word, total in totals.items()},
                  "each word is counted once, in order")

        def application(state):
            # Without the cache, every change of a count is a record.
            return java_running("Software", "word-count", f"bootstrap.servers={servers(demo)}", "application.id=words",
                                "processing.guarantee=exactly_once_v2", "statestore.cache.max.bytes=0", "session.timeout.ms=15000",
                                f"state.dir={demo.path / state}")
        with application("first") as running:
            feed()
            await_counts(running)
            repartitioned = next(one["name"] for one in node(demo).ask("Metadata")["topics"] if one["name"].endswith("-repartition"))
            leader = node(demo).leader(repartitioned).address[0]
            victim = next(name for name, one in demo.nodes.items() if one["address"] == leader)
            feed()
            claim(demo.coterie("fault", "kill", victim).code == 0, "a leader of the repartition topic is killed")
            feed()
            await_counts(running)
            feed()  # and the application is killed, too
        with application("second") as running:  # it restores its counts from the changelog topic
            feed()
            await_counts(running)


def mirror_maker_copies_both_ways():
    settings = {"cleanup.policy": "compact", "segment.ms": "3600000", "min.compaction.lag.ms": "60000", "compression.type": "lz4",
                "max.message.bytes": "10485760"}
    lines, form = [f"key{number}:value{number}" for number in range(300)], "%p %k %s %T %h"
    with DemoCluster(nodes=1) as demo, real_broker() as kafka:
        brokers = {"kafka": kafka, "coterie": node(demo)}
        addresses = {name: "{}:{}".format(*broker.address) for name, broker in brokers.items()}
        flows = [("kafka", "coterie"), ("coterie", "kafka")]
        mirroring = {"clusters": "kafka,coterie", "plugin.discovery": "service_load", "replication.factor": 1, "offset.lag.max": 0,
                     "sync.group.offsets.enabled": "true", "offset.storage.partitions": 1, "status.storage.partitions": 1}
        mirroring |= {f"{topic}.replication.factor": 1 for topic in ("checkpoints.topic", "heartbeats.topic", "offset-syncs.topic",
                                                                     "offset.storage", "status.storage", "config.storage")}
        # Settings are synced only to topics that MirrorMaker has listed, and Kafka may not list one directly after its creation.
        tasks = ("refresh.topics", "sync.topic.configs", "sync.group.offsets", "emit.checkpoints")
        mirroring |= {f"{task}.interval.seconds": 5 for task in tasks}
        for source, target in flows:
            equal(brokers[source].create("orders", settings, partitions=2)["error_code"], "NONE", f"the topic is created in {source}")
            write(addresses[source], "orders", lines, "-K:", "-H", f"origin={source}")
            commit = [{"name": "orders", "partitions": [{"partition_index": 0, "committed_offset": 1}]}]
            wait_for("a group commits", lambda source=source, commit=commit: group_request(brokers[source], source, "OffsetCommit", 9,
                     group_id=source, topics=commit)["topics"][0]["partitions"][0]["error_code"] == "NONE")
            mirroring |= {f"{source}.bootstrap.servers": addresses[source], f"{source}->{target}.enabled": "true",
                          f"{source}->{target}.topics": "orders", f"{source}->{target}.groups": source}
        with java_running("org.apache.kafka.connect.mirror.MirrorMaker", write_properties(demo.path / "mm2.properties", mirroring)):
            for source, target in flows:
                check_mirror(brokers, addresses, source, target, sorted(read(addresses[source], "orders", form)), form)
                shown = brokers[target].settings(f"{source}.orders")
                equal({name: shown[name]["value"] for name in settings}, settings, f"{target} has the topic's settings")


def group_request(broker, group, api, version, **fields):
    broker.ask("FindCoordinator", coordinator_keys=[group])  # Kafka creates its topic of offsets at this request
    return broker.ask(api, version, **fields)


def check_mirror(brokers, addresses, source, target, records, form):
    copy = f"{source}.orders"
    claim(len(records) == 300, f"{source} has the records")
    wait_for(f"{target} has the same records", lambda: sorted(read(addresses[target], copy, form)) == records)
    equal(brokers[source].alter("orders", ("segment.jitter.ms", 0, "77")), "NONE", "a setting is changed")
    wait_for(f"{target} gets the change", lambda: time.sleep(1) or brokers[target].settings(copy)["segment.jitter.ms"]["value"] == "77")

    def translated():
        time.sleep(1)
        topics = group_request(brokers[target], source, "OffsetFetch", 7, group_id=source)["topics"]
        return [(one["name"], one["partitions"][0]["committed_offset"]) for one in topics] == [(copy, 1)]
    wait_for(f"{target} gets the group's offset", translated)


def regex_subscriptions_resume_at_committed_offsets():
    with DemoCluster(nodes=1) as demo:
        equal(node(demo).create("sensor-1")["error_code"], "NONE", "the topic is created")
        for value in ("first", "second"):
            write(servers(demo), "sensor-1", [value])
            out = java("Software", "regex", f"bootstrap.servers={servers(demo)}", "group.id=sensors", "group.protocol=consumer",
                       "auto.offset.reset=earliest")
            equal(out.split(), [value], "the consumer reads what is new")


def administration_tools_work():
    with DemoCluster() as demo:
        create(demo, "strict", {"min.insync.replicas": "3"})
        create(demo, "paid")

        def tool(name, *arguments):
            return java(TOOLS + name, "--bootstrap-server", f"{demo.nodes['n1']['address']}:9092", *arguments)
        begun = at_coordinator(demo, "payer", 1, lambda at: at.ask("InitProducerId", transactional_id="payer",
                                                                   transaction_timeout_ms=900_000))
        producer = {"producer_id": begun["producer_id"], "producer_epoch": begun["producer_epoch"]}
        at_coordinator(demo, "payer", 1, lambda at: at.ask("AddPartitionsToTxn", transactional_id="payer",
                                                           topics=[{"name": "paid", "partitions": [0]}], **producer))
        produce(demo, "paid", batch([(5, None, b"open")], producer=(*producer.values(), 0), transactional=True), transactional_id="payer")
        partition = ("--topic", "paid", "--partition", 0)
        for arguments, expected in [(["list"], "Ongoing"), (["describe", "--transactional-id", "payer"], "paid-0"),
                                    (["describe-producers", *partition], str(begun["producer_id"])),
                                    (["find-hanging", *partition, "--max-transaction-timeout", 0], "StartOffset"),
                                    (["abort", *partition, "--start-offset", 0], "")]:
            out = tool("TransactionsCommand", *arguments)
            claim(expected in out, f"kafka-transactions {arguments[0]} shows {expected}", out)
        equal(node(demo).leader("paid").offset("paid", -1, isolation=1)["offset"], 2, "the transaction is aborted")
        tool("LeaderElectionCommand", "--election-type", "preferred", "--all-topic-partitions")
        wait_for("preferred replicas lead", lambda: all(one["leader_id"] == one["replica_nodes"][0]
                                                        for one in node(demo).metadata("paid")["partitions"]))
        claim(demo.coterie("fault", "kill", "n3").code == 0, "a node is killed")
        wait_for("it is missed", lambda: len(node(demo).metadata("strict")["partitions"][0]["isr_nodes"]) == 2)
        out = tool("TopicCommand", "--describe", "--under-min-isr-partitions")
        claim("Topic: strict" in out and "Topic: paid" not in out, "only the strict topic is under its minimum", out)


if __name__ == "__main__":
    require("java")
    main(streams_count_words_exactly_once, mirror_maker_copies_both_ways, regex_subscriptions_resume_at_committed_offsets,
         administration_tools_work)
