#!/usr/bin/env python3
"""Coterie and Apache Kafka side by side: three nodes each on this machine, three copies, acks=all, the same clients (librdkafka).

usage: bench/streams.py [--rounds N] [--seconds S] [--network 127.0.0] [--only PATTERN] [--load PATTERN] [--backlog-mib N]
       [--binary PATH] [--baseline PATH] [--json FILE]

Kafka comes from the Java package index, and runs twice: as it is by default, when an answer means that three machines have a record in
memory, and with every batch flushed to disk before the answer, which is what Coterie does. Processor time is that of the three
servers until they are idle (usage.py): on a machine that clients share with them it tells more than the rates do.

Each system starts and warms up once, and each round uses new topics. The backlog is written once, and read from its start in each round,
after the servers' files were dropped from the page cache. For it, Coterie's nodes get a tenth of its size as their memory, and Kafka
keeps its heap. Nothing here passes or fails."""

import base64
import contextlib
import copy
import datetime
import json
import os
import re
import shutil
import socket
import statistics
import subprocess
import sys
import time
import uuid
from pathlib import Path

from compare import ROOT, START_SECONDS, Coterie, add_selection, arguments, commit, contenders, in_turns, machine, resident_mib
from usage import measured, median, print_usage, settle
from warm_up import until_steady

POM = Path(__file__).resolve().parent / "kafka_server/pom.xml"
JARS = ROOT / "build/kafka_server"
PARTITIONS = 6
SIZES = (1024, 100)  # of a record
CONSUME_PASSES = 3  # One takes less than a second.
WARM_UP_SECONDS = 2
FIGURES = [("mib_per_second", "MiB/s", True), ("cpu_ms_per_mib", "server CPU ms/MiB", False), ("p50_ms", "p50 ms", False),
           ("p99_ms", "p99 ms", False), ("resident_mib", "MiB of memory", False)]
HALF = "1 KiB at half load, from end to end"
BACKLOG = "consume a backlog from disk"


class Kafka:
    """Three processes, each broker and controller, with Kafka's defaults and its start script's heap."""
    name, settings, network, admin_hosts = "kafka", {}, "127.0.0", []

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
                "min.insync.replicas": 2, "offsets.topic.replication.factor": 3,
                # A deleted topic's files go at once, and not during a later load.
                "log.segment.delete.delay.ms": 100, "log.initial.task.delay.ms": 100, **self.settings}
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

    def replace_with_memory(self, mib):
        self.stop()
        self.environment["COTERIE_MEMORY"] = f"{mib}MiB"
        self.start()


def generate(system, what, topic, *words):
    """The generator's figures."""
    done = subprocess.run([ROOT / "build/release/bin/kafka_load", what, ",".join(system.endpoints), topic, *map(str, words)],
                          capture_output=True, text=True, timeout=900)
    if done.returncode != 0:
        raise RuntimeError(f"{system.name}: {what}: {done.stderr[-2000:]}")
    figures = json.loads(done.stdout)
    if figures.get("failed"):
        raise RuntimeError(f"{system.name}: {what}: {figures}")
    if figures:
        print(f"  {time.strftime('%T')} {system.name}: {what} {' '.join(map(str, words))}: {figures}", file=sys.stderr)
    return figures


def load(system, *words, passes=1):
    """The generator's figures in its median pass, and what the servers used for each MiB."""
    with measured(system) as usage:
        runs = [generate(system, *words) for _ in range(passes)]
    used = usage.per(sum(run["mib"] for run in runs))
    return {name: statistics.median(run[name] for run in runs) for name in runs[0]} | used | {"cpu_ms_per_mib": used["cpu_us"] / 1000}


@contextlib.contextmanager
def new_topic(system):
    topic = f"bench-{uuid.uuid4().hex[:8]}"
    generate(system, "create", topic, PARTITIONS)
    yield topic
    generate(system, "delete", topic)


def warm_up(system):
    """Java compiles Kafka while it runs. Coterie only grows its log and its pools."""
    def rate():
        with new_topic(system) as topic:
            produced = [generate(system, "produce", topic, size, WARM_UP_SECONDS) for size in SIZES]
            generate(system, "consume", topic, PARTITIONS, sum(one["records"] for one in produced))
        return statistics.geometric_mean(max(one["mib_per_second"], 0.01) for one in produced)
    if isinstance(system, Kafka):
        with new_topic(system) as topic:  # Full batches are too few requests for the compiler to notice their code.
            generate(system, "delay", topic, PARTITIONS, min(SIZES), 10 * WARM_UP_SECONDS, 2000)
        until_steady(rate, runs_min=8, runs_max=30)
    else:
        rate()
    os.sync()


def measure_rates(system, options, size):
    with new_topic(system) as topic:
        produced = load(system, "produce", topic, size, options.seconds)
        consumed = load(system, "consume", topic, PARTITIONS, produced["records"], passes=CONSUME_PASSES)
    return {f"produce, {size} B": produced, f"consume, {size} B": consumed}


def measure_delays(system, options, rounds):
    with new_topic(system) as topic:
        # The same for all systems: half of what the first one takes.
        options.delay_mib = options.delay_mib or max(generate(system, "produce", topic, 1024, options.seconds)["mib_per_second"] / 2, 1)
        words = "delay", topic, PARTITIONS, 1024, options.seconds, int(options.delay_mib * 1024)
        if isinstance(system, Kafka):  # small batches run other code than the loads before
            until_steady(lambda: 1 / generate(system, *words)["p50_ms"], runs_min=3, runs_max=20)
        for results in rounds:
            results[HALF] = load(system, *words)


def drop_from_page_cache(directory):
    """Otherwise the machine's free memory would serve the reads, whatever the servers' own is."""
    for folder, _, names in os.walk(directory):
        for path in filter(Path.is_file, (Path(folder, name) for name in names)):
            with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                os.fdatasync(file)  # Dirty pages would stay.
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def measure_backlog(system, options, rounds):
    if isinstance(system, Streams):
        system.replace_with_memory(options.backlog_mib // 10)
    with new_topic(system) as topic:
        records = generate(system, "fill", topic, 1024, options.backlog_mib * 1024)["records"]
        settle(system, 1)
        for results in rounds:
            drop_from_page_cache(system.directory)
            results[BACKLOG] = load(system, "consume", topic, PARTITIONS, records)


def measure(system, options):
    """The figures of all rounds."""
    rounds = [{} for _ in range(options.rounds)]
    if not options.no_warm_up:
        warm_up(system)
    for results in rounds:
        for size in SIZES:
            if any(re.search(options.load, f"{what}, {size} B") for what in ("produce", "consume")):
                results |= measure_rates(system, options, size)
        results["memory of the three servers"] = {"resident_mib": resident_mib(system.pids)}
    if re.search(options.load, HALF):
        measure_delays(system, options, rounds)
    if re.search(options.load, BACKLOG):
        measure_backlog(system, options, rounds)
    return rounds


def ratio(ours, theirs, more_is_better):
    """Above 1 is better than they are."""
    better, worse = (ours, theirs) if more_is_better else (theirs, ours)
    return better / worse if worse else float("inf")


def print_table(rounds):
    """Medians; a ratio above 1 is better than that peer."""
    peers = [name for name in rounds if name != "coterie"]
    print("|", " | ".join(["load", "figure", *peers, "coterie", *(f"ratio to {peer}" for peer in peers)]), "|")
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
    parser.add_argument("--only", default="", help="a regular expression for the systems to run, such as 'flushed|coterie'")
    parser.add_argument("--backlog-mib", type=int, default=2560, help="each server stores this much, ten times a node's memory")
    parser.add_argument("--no-warm-up", action="store_true", help="for a quick look at Coterie; unfair to Kafka")
    add_selection(parser)
    options = parser.parse_args()
    Kafka.network, Coterie.first_address = options.network, f"{options.network}.21"
    kinds = [kind for kind in contenders([FlushedKafka, Kafka], Streams, options) if re.search(options.only, kind.name)]
    one_start = copy.copy(options)
    one_start.rounds = 1
    rounds = {name: starts[0] for name, starts in in_turns(kinds, lambda system, *_: measure(system, options), one_start).items()}
    print(f"{datetime.date.today()}, {machine()}, Apache Kafka {next(JARS.glob('lib/kafka_2*.jar'), Path('not run')).stem}, "
          f"coterie {commit()}; three nodes each on one machine,\nthree copies, acks=all, {PARTITIONS} partitions, librdkafka, "
          f"medians of {options.rounds} rounds of {options.seconds} s. Ratio: above 1 is better than that peer.\n", file=sys.stderr)
    if "coterie" in rounds:
        print_table(rounds)
    print_usage(rounds, "MiB")


if __name__ == "__main__":
    main()
