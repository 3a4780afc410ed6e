#!/usr/bin/env python3
"""What encryption at rest costs: the same loads on three nodes without and with a key.

usage: bench/encryption.py [--only etcd,redis,kafka,s3] [--rounds N] [--seconds S] [--binary PATH] [--json FILE]

Every other benchmark runs with encryption if COTERIE_ENCRYPTION_KEY_FILE is set, since its nodes inherit that variable."""

import argparse
import csv
import json
import secrets
import statistics
import subprocess
from collections.abc import Callable
from pathlib import Path

from compare import ROOT, SIZES, Coterie, arguments, in_turns

S3_LOAD, KAFKA_LOAD = ROOT / "build/s3_load", ROOT / "build/release/bin/kafka_load"
Figures = dict[str, float]


def output_of(*words: object) -> str:
    return subprocess.run(list(map(str, words)), check=True, text=True, stdout=subprocess.PIPE).stdout


class Plain(Coterie):
    name = "plain"
    options: tuple[str, ...] = ("--production-defaults",)  # type: ignore[assignment]  # the base class's empty tuple has no annotation

    def start(self) -> None:
        super().start()
        subprocess.run([self.binary, "status", "--wait", "healthy"], env=self.environment, check=True, capture_output=True)


class Encrypted(Plain):
    name = "encrypted"

    def start(self) -> None:
        self.environment["COTERIE_ENCRYPTION_KEY_COMMAND"] = f"echo {secrets.token_hex(32)}"
        super().start()
        subprocess.run([self.binary, "encryption", "status", "--wait"], env=self.environment, check=True, capture_output=True)


def etcd(system: Plain, seconds: int) -> Figures:
    figures = {}
    for name, clients, inflight in (("256 at once", 16, 256), ("one client", 1, 1)):
        words = "--op", "put", "--clients", clients, "--inflight", inflight, "--seconds", seconds, "--output", "json"
        report = output_of(system.binary, "bench", "etcd", "--leader", "--endpoints", ",".join(system.endpoints), *SIZES, *words)
        figures[f"etcd put, {name}, calls/s"] = json.loads(report)["per_second"]
    return figures


def redis(system: Plain, seconds: int) -> Figures:
    words = "-t", "set", "-c", 50, "-d", 256, "-r", 100_000, "-n", 20_000 * seconds, "--csv"
    rows = list(csv.reader(output_of("redis-benchmark", "-h", system.first_address, *words).splitlines()))
    return {"Redis SET, 50 clients, calls/s": float(rows[-1][1])}


def kafka(system: Plain, seconds: int) -> Figures:
    brokers, partitions = ",".join(system.endpoints).replace(":2379", ":9092"), 6
    output_of(KAFKA_LOAD, "create", brokers, "bench", partitions)
    produced = json.loads(output_of(KAFKA_LOAD, "produce", brokers, "bench", 1024, seconds))
    # One pass takes less than a second, and the first ones compete with the flushes of what was produced.
    passes = [json.loads(output_of(KAFKA_LOAD, "consume", brokers, "bench", partitions, produced["records"])) for _ in range(9)]
    consumed = statistics.median(one["mib_per_second"] for one in passes)
    return {"Kafka produce, 1 KiB, MiB/s": produced["mib_per_second"], "Kafka consume, 1 KiB, MiB/s": consumed}


def s3(system: Plain, seconds: int) -> Figures:
    def load(method: str, target: str, **flags: int) -> float:
        settings = dict(flags, host=f"{system.first_address}:9000", secret="any", method=method, target=f"/bench{target}")
        return float(json.loads(output_of(S3_LOAD, *(f"-{name}={value}" for name, value in settings.items())))["per_second"])

    load("PUT", "")
    figures = {}
    for name, size, keys, clients, scale in (("64 MiB, MiB/s", 64 << 20, 8, 4, 64), ("4 KiB, calls/s", 4096, 5000, 32, 1)):
        for method, duration in (("PUT", 0), ("GET", seconds)):
            figures[f"S3 {method}, {name}"] = scale * load(method, f"/{size}/#", size=size, keys=keys, clients=clients, seconds=duration)
    return figures


LOADS: dict[str, Callable[[Plain, int], Figures]] = {"etcd": etcd, "redis": redis, "kafka": kafka, "s3": s3}


def measure(system: Plain, options: argparse.Namespace, _directory: Path) -> Figures:
    return {name: value for load in options.only for name, value in LOADS[load](system, options.seconds).items()}


def main() -> None:
    parser = arguments()
    parser.add_argument("--seconds", type=int, default=4)
    parser.add_argument("--only", type=lambda text: text.split(","), default=list(LOADS))
    options = parser.parse_args()
    if "s3" in options.only:
        subprocess.run(["go", "build", "-o", S3_LOAD, "."], cwd=ROOT / "bench/s3_load", check=True)
    rounds = in_turns([Plain, Encrypted], measure, options)
    print("| load | plain | encrypted | change |\n|---|---|---|---|")
    for name in rounds[Plain.name][0]:
        plain, encrypted = (statistics.median(one[name] for one in figures) for figures in rounds.values())
        print(f"| {name} | {plain:,.0f} | {encrypted:,.0f} | {100 * (encrypted / plain - 1):+.0f} % |")


if __name__ == "__main__":
    main()
