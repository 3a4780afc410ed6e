#!/usr/bin/env python3
"""`coterie verify --target kafka` against Apache Kafka.

usage: verify_kafka_peer.py COTERIE"""

from demo_cluster import claim, main, wait_for
from protocols.kafka import apache_kafka
from verify.e2e_verify_logs import KAFKA, drop_batch
from verify.verify_support import Once, claim_found, claim_valid, proxy, verify


def apache_kafka_is_valid_and_a_lost_batch_is_found():
    with apache_kafka.real_broker() as broker:
        address = "{}:{}".format(*broker.address)
        words = ("--target", "kafka", "--duration", "10s", "--rate", "200", "--endpoints")
        claim_valid(verify(*words, address), *KAFKA)
        with proxy(address, drop_batch(Once(10))) as proxied:
            claim_found(verify(*words, proxied, "--workload", "kafka-log"), "kafka-log", "lost")
        wait_for("its topics are gone", lambda: all(topic["is_internal"] for topic in broker.ask("Metadata", topics=None)["topics"]))
        groups = broker.ask("ListGroups")["groups"]
        claim(not groups, "its groups are gone", groups)


if __name__ == "__main__":
    apache_kafka.require("java")
    main(apache_kafka_is_valid_and_a_lost_batch_is_found)
