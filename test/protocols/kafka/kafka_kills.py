#!/usr/bin/env python3
"""Leaders of a topic's partitions, killed one after the other with kill -9 while an idempotent producer writes to all of them: nothing
acknowledged is lost, nothing is stored twice, and each partition has its records in their order.

usage: kafka_kills.py BINARY [--kills N]

By hand: `make test` kills one leader (e2e_kafka.py). It needs the Python packages that that test fetches. How long a partition took no
record after its leader was killed is a figure, not a claim."""

import argparse
import contextlib
import sys
import threading
import time
from collections import Counter
from pathlib import Path

parser = argparse.ArgumentParser()
parser.add_argument("binary")
parser.add_argument("--kills", type=int, default=30)
options = parser.parse_args()
sys.argv[1:] = [options.binary]
sys.path.insert(0, str(Path(options.binary).resolve().parent / "kafka_clients/python/lib"))

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition  # noqa: E402 (it is beside the binary)

from demo_cluster import DemoCluster, claim, main, wait_for  # noqa: E402 (it reads the command line)

TOPIC, PARTITIONS, PAUSE = "killed", 6, 0.002


class Load:
    """Numbers, sent to each partition in turn."""

    def __init__(self, addresses):
        self.sent, self.acknowledged, self.failed = [[] for _ in range(PARTITIONS)], [[] for _ in range(PARTITIONS)], []
        self.producer = Producer({"bootstrap.servers": addresses, "enable.idempotence": True, "linger.ms": 1, "log_level": 0})
        self.stopping, self.thread = threading.Event(), threading.Thread(target=self.write)
        self.thread.start()

    def answered(self, error, message):
        if error is None:
            self.acknowledged[message.partition()].append(time.monotonic())
        else:
            self.failed.append(str(error))

    def write(self):
        number = 0
        while not self.stopping.is_set():
            partition = number % PARTITIONS
            with contextlib.suppress(BufferError):  # there is no room until somebody leads
                self.producer.produce(TOPIC, str(number), partition=partition, on_delivery=self.answered)
                self.sent[partition].append(number)
                number += 1
            self.producer.poll(PAUSE)
        self.left = self.producer.flush(120)

    def stop(self):
        self.stopping.set()
        self.thread.join()

    def all_go_on(self, what):
        before = [len(times) for times in self.acknowledged]
        wait_for(what, lambda: all(len(times) > count + 20 for times, count in zip(self.acknowledged, before)))

    def gap(self, partition, since):
        times = [when for when in self.acknowledged[partition] if when > since - 1]
        return max(after - before for before, after in zip(times, times[1:]))


def stored(addresses, partition):
    reader = Consumer({"bootstrap.servers": addresses, "group.id": "judge", "enable.auto.commit": False})
    place = TopicPartition(TOPIC, partition, 0)
    reader.assign([place])

    def watermarks():
        with contextlib.suppress(KafkaException):  # librdkafka does not wait while the partition has no leader
            return reader.get_watermark_offsets(place, timeout=30)
    _, end = wait_for(f"partition {partition} has a leader", watermarks)
    found = []
    while len(found) < end:
        messages = reader.consume(min(1000, end - len(found)), timeout=120)  # it waits for as many
        claim(messages, f"partition {partition} is read to its end", len(found), end)
        found += [int(message.value()) for message in messages if message.error() is None]
    reader.close()
    return found


def leaders_are_killed():
    with DemoCluster() as demo:
        addresses = ",".join(f"{node['address']}:9092" for node in demo.nodes.values())
        wait_for("a topic is made", lambda: demo.coterie("stream", "create", TOPIC, "--partitions", PARTITIONS).code == 0)
        load, gaps = Load(addresses), []
        try:
            for kill in range(options.kills):
                load.all_go_on("all partitions take records")
                places = demo.coterie("stream", "describe", TOPIC, "--output", "json").json()["all"]
                victim = places[kill % PARTITIONS]["leader"]
                led = [number for number, place in enumerate(places) if place["leader"] == victim]
                killed_at = time.monotonic()
                claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
                load.all_go_on(f"all go on without {victim}")
                gaps.append(max(load.gap(partition, killed_at) for partition in led))
                print(f"        {kill + 1}: {gaps[-1]:.2f} s without {victim}", file=sys.stderr)
                claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} starts again")
                wait_for(f"{victim} is back", lambda victim=victim: demo.ready(victim))
        finally:
            load.stop()
        claim(not load.left and not load.failed, "every record is acknowledged", load.left, load.failed[:3])
        for partition, sent in enumerate(load.sent):
            found = stored(addresses, partition)
            times = Counter(found)
            wrong = [number for number in sent if times[number] != 1]
            claim(found == sent, f"partition {partition} has all, once and in order", len(found), len(sent), wrong[:20])
        gaps.sort()
        print(f"        {options.kills} kills, {sum(map(len, load.sent))} records; a partition took none for: median "
              f"{gaps[len(gaps) // 2]:.2f} s, longest {gaps[-1]:.2f} s", flush=True)


if __name__ == "__main__":
    main(leaders_are_killed)
