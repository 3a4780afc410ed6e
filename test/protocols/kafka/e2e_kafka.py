#!/usr/bin/env python3
"""Kafka's clients, unmodified, on a demo cluster: kcat, and clients for three languages from their package indexes, which write and read
while the node that leads is killed. kafka_clients/ has a program for each."""

import os
import sys
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run
from software import fetched, work_while_a_node_dies

SOURCES = Path(__file__).resolve().parents[2] / "kafka_clients"
PACKAGES = BINARY.parent / "kafka_clients"
JAVA_OPTIONS = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes"]
TRANSACTIONS = [f"transactions-{number}" for number in range(int(os.environ.get("TRANSACTIONAL_PRODUCERS", 1)))]

# name: language, command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_clients.py"], {"PYTHONPATH": str(PACKAGES / "python/lib")},
               ["confluent", "consumer_protocol", "kafka_python", *TRANSACTIONS]),
    "javascript": (["node", SOURCES / "javascript_client.js"], {"NODE_PATH": str(PACKAGES / "javascript/node_modules")}, ["kafkajs"]),
    "go": ([PACKAGES / "go/software"], {}, ["franz_go"]),
    "java": (["java", *JAVA_OPTIONS, "Software"], {}, ["java_client", "share_group"]),
}


def kcat(addresses, *words, stdin=""):
    done = run("kcat", "-b", addresses, *words, stdin=stdin, timeout=300)
    claim(done.code == 0, f"kcat {' '.join(map(str, words))} succeeds", done)
    return done.out


def java_tool(name, *words):
    """What one of Apache Kafka's own command-line tools printed."""
    done = run("java", *JAVA_OPTIONS, f"org.apache.kafka.tools.{name}", *words, timeout=300)
    claim(done.code == 0, f"{name} succeeds", done)
    return done.out


def kafkas_own_tools_work(addresses):
    count, at = 20000, ("--bootstrap-server", addresses)
    written = java_tool("ProducerPerformance", "--topic", "measured", "--num-records", count, "--record-size", 100, "--throughput", -1,
                        "--producer-props", f"bootstrap.servers={addresses}")
    claim(f"{count} records sent" in written, "ProducerPerformance measures", written)
    read = java_tool("ConsumerPerformance", *at, "--topic", "measured", "--messages", count, "--timeout", 250_000)
    claim(int(read.splitlines()[-1].split(", ")[4]) >= count, "ConsumerPerformance reads them all", read)
    told = java_tool("VerifiableProducer", *at, "--topic", "verified", "--max-messages", 1000, "--throughput", -1)
    claim('"sent":1000,"acked":1000' in told.replace(" ", ""), "VerifiableProducer has all acknowledged", told[-500:])
    print(f"        java: {written.splitlines()[-1]}", flush=True)


def clients_work_while_a_leader_dies():
    there = fetched(PROGRAMS, PACKAGES, needed=False)
    with DemoCluster() as demo:
        victim = demo.leader()
        addresses = ",".join(f"{node['address']}:9092" for node in demo.nodes.values())
        lines = [f"key{i}:value{i}" for i in range(100)]
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            kcat(addresses, "-P", "-t", f"kcat-{codec}", "-K:", "-z", codec, "-X", "enable.idempotence=true", stdin="\n".join(lines) + "\n")
            read = kcat(addresses, "-C", "-t", f"kcat-{codec}", "-K:", "-o", "beginning", "-e", "-q")
            claim(read.splitlines() == lines, f"{codec}: what went in comes out", read[:300])
        listed = kcat(addresses, "-L")
        claim(all(f'topic "kcat-{codec}"' in listed for codec in ("none", "zstd")) and "3 brokers" in listed, "kcat lists them", listed)
        if "java" in there:
            kafkas_own_tools_work(addresses)
        work_while_a_node_dies(demo, victim, {language: PROGRAMS[language] for language in there}, [addresses],
                               lambda: run("kcat", "-b", addresses, "-P", "-t", "after", stdin="a write\n").code == 0)
        if "java" in there:
            # A share group is a queue like any other, and what its consumers have rejected can be looked at.
            queues = demo.coterie("queue", "ls", "share_group")
            claim(queues.out.splitlines()[1].split()[:2] == ["share_group", "0"], "all that was written has been given", queues)
            claim("rejected by its consumer" in demo.coterie("queue", "peek", "share_group", "share_group").out, "rejects are dead letters")


if __name__ == "__main__":
    main(clients_work_while_a_leader_dies)
