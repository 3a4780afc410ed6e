#!/usr/bin/env python3
"""Coterie and Apache Kafka side by side: three nodes each on this machine, three copies, acks=all, the same clients (librdkafka).

usage: bench/streams.py [--rounds N] [--seconds S] [--network 127.0.0] [--only NAMES] [--binary PATH] [--json FILE]

Kafka comes from the Java package index, and runs twice: as it is by default, when an answer means that three machines have a record in
memory, and with every batch flushed to disk before the answer, which is what Coterie does. Processor time is that of the three
servers: on a machine that clients share with them it tells more than the rates do. Nothing here passes or fails."""

import base64
import datetime
import itertools
import json
import os
import shutil
import socket
import statistics
import subprocess
import sys
import time
import uuid
from pathlib import Path

from compare import ROOT, START_SECONDS, Coterie, arguments, commit, cpu_seconds, in_turns, machine, resident_mib
from warm_up import until_steady

POM = Path(__file__).resolve().parent / "kafka_server/pom.xml"
JARS = ROOT / "build/kafka_server"
PARTITIONS = 6
# record bytes -> topic
SIZES = {1024: "large", 100: "small"}
FIGURES = [("mib_per_second", "MiB/s", True), ("cpu_ms_per_mib", "server CPU ms/MiB", False), ("p50_ms", "p50 ms", False),
           ("p99_ms", "p99 ms", False), ("resident_mib", "MiB of memory", False)]
HALF = "1 KiB at half load, from end to end"


class Kafka:
    """Three processes, each broker and controller, with Kafka's defaults and its start script's heap."""
    name, settings, network = "kafka", {}, "127.0.0"

    def __init__(self, _binary, directory):
        self.directory, self.processes = directory / "kafka", []

    def start(self):
        if not (JARS / "lib").exists():
            JARS.mkdir(parents=True, exist_ok=True)
            subprocess.run(["mvn", "--batch-mode", "--quiet", "-f", POM, "dependency:copy-dependencies", "-DincludeScope=runtime",
                            f"-DoutputDirectory={JARS}/lib"], stdout=sys.stderr, check=True)
        hosts, cluster = [f"{self.network}.{n}" for n in (11, 12, 13)], uuid.uuid4()
        self.endpoints = [f"{host}:9092" for host in hosts]
        for number, host in enumerate(hosts, 1):
            home = self.directory / f"k{number}"
            home.mkdir(parents=True)
            (home / "meta.properties").write_text(f"version=1\ncluster.id={cluster}\nnode.id={number}\ndirectory.id={self.short_id()}\n")
            settings = {
                "process.roles": "broker,controller", "node.id": number, "log.dirs": home, "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": ",".join(f"{n}@{each}:9093" for n, each in enumerate(hosts, 1)),
                "listeners": f"PLAINTEXT://{host}:9092,CONTROLLER://{host}:9093", "default.replication.factor": 3,
                "min.insync.replicas": 2, "offsets.topic.replication.factor": 3, **self.settings}
            properties = self.directory / f"k{number}.properties"
            properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
            with open(self.directory / f"k{number}.log", "wb") as log:
                self.processes.append(subprocess.Popen(
                    ["java", "-Xmx1G", "-Xms1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-cp", f"{JARS}/lib/*", "kafka.Kafka", properties],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.pids = [process.pid for process in self.processes]
        deadline = time.monotonic() + 8 * START_SECONDS  # other work may leave Java little of the machine
        while not all(map(self.listens, hosts)):
            if time.monotonic() > deadline:
                raise RuntimeError((self.directory / "k1.log").read_text()[-3000:])
            time.sleep(0.2)

    @staticmethod
    def short_id():
        """As Kafka writes the numbers of directories."""
        return base64.urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")

    @staticmethod
    def listens(host):
        try:
            socket.create_connection((host, 9092), 1).close()
            return True
        except OSError:
            return False

    def stop(self):
        for process in self.processes:
            process.kill()
            process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)


class FlushedKafka(Kafka):
    name, settings = "kafka, flushed", {"log.flush.interval.messages": 1}


class Streams(Coterie):
    def start(self):
        super().start()
        self.endpoints = [endpoint.replace(":2379", ":9092") for endpoint in self.endpoints]


def load(system, options, what, topic, *words):
    """What the generator says, and the servers' processor time for it."""
    before = cpu_seconds(system.pids)
    done = subprocess.run([ROOT / "build/release/bin/kafka_load", what, ",".join(system.endpoints), topic, *map(str, words)],
                          capture_output=True, text=True, timeout=300)
    if done.returncode != 0:
        raise RuntimeError(f"{system.name}: {what}: {done.stderr[-2000:]}")
    said = json.loads(done.stdout)
    if said.get("failed"):
        raise RuntimeError(f"{system.name}: {what}: {said}")
    if said.get("mib"):
        said["cpu_ms_per_mib"] = 1000 * (cpu_seconds(system.pids) - before) / said["mib"]
    print(f"  {system.name}: {what} {topic}: {said}", file=sys.stderr)
    return said


def warm_up(system, options):
    """Small records keep the disk from deciding the rate. Each run has its own topic, which it also consumes."""
    topics = (f"warm-{number}" for number in itertools.count())

    def rate():
        topic = next(topics)
        load(system, options, "create", topic, PARTITIONS)
        produced = load(system, options, "produce", topic, min(SIZES), options.seconds)
        load(system, options, "consume", topic, PARTITIONS, produced["records"])
        return produced["mib_per_second"]
    until_steady(rate, runs_min=6, runs_max=20) if isinstance(system, Kafka) else rate()
    os.sync()


def measure(system, options, _directory):
    results, seconds = {}, options.seconds
    warm_up(system, options)
    for size, topic in SIZES.items():
        load(system, options, "create", topic, PARTITIONS)
        produced = load(system, options, "produce", topic, size, seconds)
        results[f"produce, {size} B"] = produced
        results[f"consume, {size} B"] = load(system, options, "consume", topic, PARTITIONS, produced["records"])
    # The same for all of them: half of what the first one takes.
    options.delay_mib = options.delay_mib or max(results["produce, 1024 B"]["mib_per_second"] / 2, 1)

    def delay():
        return load(system, options, "delay", "large", PARTITIONS, 1024, seconds, int(options.delay_mib * 1024))
    if isinstance(system, Kafka):  # small batches run other code than the loads before
        until_steady(lambda: 1 / delay()["p50_ms"], runs_min=3, runs_max=20)
    results[HALF] = delay()
    results["memory of the three servers"] = {"resident_mib": resident_mib(system.pids)}
    return results


def ratio(ours, theirs, more_is_better):
    """Above 1 is better than they are."""
    better, worse = (ours, theirs) if more_is_better else (theirs, ours)
    return better / worse if worse else float("inf")


def median(all_of, load, figure):
    return statistics.median(one[load][figure] for one in all_of)


def print_table(rounds):
    """Medians; a ratio above 1 is better than that peer."""
    peers = [name for name in rounds if name != "coterie"]
    print(f"| load | figure | {' | '.join(peers)} | coterie | {' | '.join('ratio to ' + peer for peer in peers)} |")
    print("|---" * (3 + 2 * len(peers)) + "|")
    for name in rounds["coterie"][0]:
        for figure, label, more_is_better in FIGURES:
            if any(figure not in one[name] for all_of in rounds.values() for one in all_of):
                continue
            medians = {who: median(all_of, name, figure) for who, all_of in rounds.items()}
            ours = medians["coterie"]
            shown = [f"{medians[peer]:,.1f}" for peer in peers] + [f"{ours:,.1f}"]
            shown += [f"{ratio(ours, medians[peer], more_is_better):.2f}" for peer in peers]
            print(f"| {name} | {label} | {' | '.join(shown)} |")


def main():
    parser = arguments()
    parser.add_argument("--seconds", type=int, default=8)
    parser.add_argument("--delay-mib", type=float, help="load while delays are measured, MiB/s; by default half of what the first system takes")
    parser.add_argument("--network", default="127.0.0", help="whose addresses are taken, from .11 and from .21 on")
    parser.add_argument("--only", default="", help="kafka, flushed or coterie; all by default")
    options = parser.parse_args()
    Kafka.network, Coterie.first_address = options.network, f"{options.network}.21"
    kinds = [kind for kind in (FlushedKafka, Kafka, Streams) if options.only in kind.name]
    rounds = in_turns(kinds, measure, options)
    print(f"{datetime.date.today()}, {machine()}, Apache Kafka {next(JARS.glob('lib/kafka_2*.jar'), Path('not run')).stem}, "
          f"coterie {commit()}; three nodes each on one machine,\nthree copies, acks=all, {PARTITIONS} partitions, librdkafka's "
          f"defaults, medians of {options.rounds} rounds of {options.seconds} s. Ratio: above 1 is better than that peer.\n", file=sys.stderr)
    if "coterie" in rounds:
        print_table(rounds)


if __name__ == "__main__":
    main()
