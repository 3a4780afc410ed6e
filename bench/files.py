#!/usr/bin/env python3
"""File storage beside MinIO and SeaweedFS, and then Coterie alone with many keys and with a large object.

The peers are installed from conda-forge with micromamba. With --baseline, only the comparison runs, beside that binary.
"""

import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from compare import ROOT, Coterie, add_selection, arguments, contenders, in_turns
from usage import MIB, Figures, cell, measured, median, print_usage

PEERS = ROOT / "build/s3_peers"
GENERATOR = ROOT / "build/s3_load"


def output_of(*words: object, **more: Any) -> str:
    return str(subprocess.run(list(map(str, words)), check=True, text=True, stdout=subprocess.PIPE, **more).stdout)


class Minio:
    name, address, secret = "MinIO", "127.0.0.31", "benchmark"
    command = f"minio server --quiet --address {address}:9000 ."

    def __init__(self, binary: Path, directory: Path) -> None:
        self.directory = directory / self.name
        self.admin_hosts: list[str] = []

    def start(self) -> None:
        self.directory.mkdir()
        settings = {"MINIO_ROOT_USER": "root", "MINIO_ROOT_PASSWORD": self.secret, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off"}
        settings.update(AWS_ACCESS_KEY_ID="root", AWS_SECRET_ACCESS_KEY=self.secret, PATH=str(PEERS / "bin"), HOME=str(self.directory))
        self.process = subprocess.Popen(
            self.command.split(), cwd=self.directory, env=settings, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT
        )
        self.pids = [self.process.pid]
        output_of("curl", "-s", "--retry", 60, "--retry-delay", 1, "--retry-connrefused", f"http://{self.address}:9000/")
        time.sleep(2)

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory)


class Seaweed(Minio):
    name = "SeaweedFS"
    command = f"weed server -dir=. -ip={Minio.address} -ip.bind={Minio.address} -s3 -s3.port=9000 -volume.max=100 -master.telemetry=false"

    def start(self) -> None:
        super().start()
        time.sleep(20)  # A new master creates no more volumes at first.
        output_of(
            PEERS / "bin/weed", "shell", f"-master={self.address}:9333", input="fs.configure -locationPrefix=/buckets/ -fsync -apply\n"
        )


class ThreeNodes(Coterie):
    name, address, secret = "Coterie", Coterie.first_address, "any"

    def command(self, *words: object, **more: Any) -> str:
        return output_of(self.binary, *words, env=self.environment, **more)


class OneNode(ThreeNodes):
    nodes = 1

    def start(self) -> None:
        self.environment["COTERIE_REACTORS"] = str(os.cpu_count())
        super().start()
        self.command("user", "add", "root", "--new-password-file", "-", input="benchmark\n")
        self.command("auth", "enable")
        self.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="benchmark")
        self.secret = json.loads(self.command("fs", "access-key", "--output", "json"))["secret_access_key"]


def load(system: Any, method: str, target: str, **flags: int) -> dict[str, float]:
    settings = dict(flags, host=f"{system.address}:9000", secret=system.secret, method=method, target=f"/bench{target}")
    return dict(json.loads(output_of(GENERATOR, *(f"-{name}={value}" for name, value in settings.items()))))


def compare(system: Any, options: argparse.Namespace, directory: Path) -> dict[str, Figures]:
    load(system, "PUT", "")
    figures = {}
    for name, size, keys, clients in (("64 MiB", 64 * MIB, 6 * options.seconds, 4), ("4 KiB", 4096, 2000 * options.seconds, 32)):
        if not re.search(options.load, name):
            continue
        for method, seconds in (("PUT", 0), ("GET", options.seconds)):
            with measured(system) as usage:
                done = load(system, method, f"/{size}/#", size=size, keys=keys, clients=clients, seconds=seconds)
            unit, scale = ("MiB", size // MIB) if size > MIB else ("calls", 1)
            figures[f"{method} {name}, {unit}/s"] = {"rate": scale * done["per_second"], **usage.per(scale * done["calls"])}
    return figures


def list_many(system: Any, options: argparse.Namespace, directory: Path) -> None:
    load(system, "PUT", "")
    load(system, "PUT", "/#", size=10, keys=options.keys, clients=128)
    listed = load(system, "GET", "?list-type=2&start-after=#", size=150_000, keys=options.keys - 1000, seconds=5)
    print(f"- One node lists 1,000 of {options.keys:,} keys in {listed['p99_ms']:.1f} ms at p99.")


def pass_large_object(system: Any, options: argparse.Namespace, directory: Path) -> None:
    def etcd_p99() -> float:
        words = f"bench etcd --leader --endpoints {','.join(system.endpoints)} --op put --clients 1 --inflight 1 --seconds 3 --output json"
        return float(json.loads(system.command(*words.split()))["p99_us"]) / 1000

    system.command("fs", "mb", "bench", "--redundancy", "xor-2-1")
    alone = statistics.median(etcd_p99() for _ in range(3))
    size = options.large_gib << 30
    for method in ("PUT", "GET"):
        unhindered = load(system, method, "/large", size=size)["per_second"] * size / MIB
        with ThreadPoolExecutor() as pool:
            transfer = pool.submit(load, system, method, "/large", size=size)
            beside = [etcd_p99()]
            while not transfer.done():
                beside.append(etcd_p99())
        peak = max(int(kib) for pid in system.pids for kib in re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text()))
        beside = beside[:-1] or beside  # the last run outlasted the transfer
        print(
            f"- {method} of {options.large_gib} GiB on three nodes with `xor-2-1`: {unhindered:,.0f} MiB/s alone,",
            f"{transfer.result()['per_second'] * size / MIB:,.0f} MiB/s beside etcd puts, and at most {peak >> 10} MiB in a node.",
            f"The puts have a p99 of {statistics.median(beside):.1f} ms in the median run of 3 s and {max(beside):.1f} ms in the worst,",
            f"against {alone:.1f} ms alone.",
        )


def main() -> None:
    parser = arguments()
    parser.add_argument("--large-gib", type=int, default=10)
    parser.add_argument("--seconds", type=int, default=5, help="of each GET load; the number of objects grows with it")
    add_selection(parser)
    options = parser.parse_args()
    if not options.baseline and not PEERS.exists():
        output_of("micromamba", "create", "-q", "-y", "-p", PEERS, "-c", "conda-forge", "minio-server", "seaweedfs")
    output_of("go", "build", "-o", GENERATOR, ".", cwd=ROOT / "bench/s3_load")
    rounds = in_turns(contenders([Minio, Seaweed], OneNode, options), compare, options)
    print(f"| load | {' | '.join(rounds)} |\n{'|---' * (1 + len(rounds))}|")
    for name in rounds["Coterie"][0]:
        print(f"| {name} |", *(f"{cell(median(figures, name, 'rate'))} |" for figures in rounds.values()))
    print_usage(rounds, "MiB or call")
    if options.baseline:
        return
    print()
    options.rounds, options.json = 1, None
    in_turns([OneNode], list_many, options)
    in_turns([ThreeNodes], pass_large_object, options)


if __name__ == "__main__":
    main()
