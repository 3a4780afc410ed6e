#!/usr/bin/env python3
"""Service discovery beside Consul, and then Coterie alone with many xDS streams and many instances.

Needs Debian's dnsperf and wrk. Consul is installed from conda-forge with micromamba.
"""

import argparse
import json
import re
import resource
import selectors
import shutil
import socket
import statistics
import struct
import subprocess
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from compare import ROOT, Coterie, arguments, in_turns
from files import output_of

PEER = ROOT / "build/mesh_peers"
HOST = Coterie.first_address
ADS = b"/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources"
ENDPOINTS = b"type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"


class Consul:
    name = "Consul"

    def __init__(self, binary: Path, directory: Path) -> None:
        self.directory = directory / self.name

    def start(self) -> None:
        settings = "disable_update_check=true dns_config{udp_answer_limit=5}"
        command = f"agent -server -bootstrap -bind {HOST} -client {HOST} -log-level err -data-dir".split()
        self.process = subprocess.Popen(
            [str(PEER / "bin/consul"), *command, str(self.directory), "-hcl", settings], stdout=subprocess.DEVNULL
        )
        output_of("curl", "-sf", "--retry", 60, "--retry-delay", 1, "--retry-all-errors", f"http://{HOST}:8500/v1/catalog/nodes")

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory)


class OneNode(Coterie):
    name, nodes = "Coterie", 1


def register(service: str, number: int, check: dict[str, str]) -> None:
    body = {
        "Name": service,
        "ID": f"{service}-{number}",
        "Address": f"127.1.{number // 250}.{number % 250}",
        "Port": 80,
        "Tags": ["v1"],
        "Check": check,
    }
    urllib.request.urlopen(
        urllib.request.Request(f"http://{HOST}:8500/v1/agent/service/register", json.dumps(body).encode(), method="PUT")
    ).close()


def query(system: Any, options: argparse.Namespace, directory: Path) -> dict[str, float]:
    for number in range(500):
        register(f"s{number % 100}", number, {"TTL": "1h", "Status": "passing"})
    rates = {}
    for kind in ("A", "SRV"):
        names = "".join(f"s{number}.service.consul {kind}\n" for number in range(100))
        (directory / "names").write_text(names)
        report = output_of("dnsperf", "-s", HOST, "-p", 8600, "-e", "-l", 5, "-q", 32, "-d", directory / "names")
        rates[f"DNS {kind}"] = int(re.findall(r"NOERROR (\d+)", report)[0]) / 5
    for mode in ("", "&stale"):
        report = output_of("wrk", "-t1", "-c32", "-d5", f"http://{HOST}:8500/v1/health/service/s1?passing{mode}")
        if "Non-2xx" in report:
            raise RuntimeError(report)
        rates[f"health{mode.replace('&', ', ')}"] = float(re.findall(r"Requests/sec: *(\S+)", report)[0])
    return rates


def frame(kind: int, flags: int, stream: int, payload: bytes) -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


def field(number: int, value: bytes) -> bytes:
    return bytes([number << 3 | 2, len(value)]) + value


class Subscriber:
    """One connection with one stream. It writes HTTP/2 itself, since a gRPC library would take longer than the server."""

    def __init__(self) -> None:
        self.socket, self.input = socket.create_connection((HOST, 8502)), b""
        headers = {b":method": b"POST", b":scheme": b"http", b":path": ADS, b":authority": b"x", b"content-type": b"application/grpc"}
        block = b"".join(bytes([0, len(name)]) + name + bytes([len(value)]) + value for name, value in headers.items())
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") + frame(4, 1, 0, b"") + frame(1, 4, 1, block))
        self.request(field(2, field(2, b"bench")))

    def request(self, more: bytes) -> None:
        message = field(3, b"web") + field(4, ENDPOINTS) + more
        self.socket.sendall(frame(0, 0, 1, struct.pack(">BI", 0, len(message)) + message))

    def acknowledge(self) -> bool:
        """Whether a response has arrived. Its nonce is what follows its type."""
        self.input += self.socket.recv(65536)
        while len(self.input) >= (end := 9 + int.from_bytes(self.input[:3])):
            received, self.input = self.input[:end], self.input[end:]
            if received[3] == 0:
                self.request(received.rpartition(ENDPOINTS)[2])
                return True
        return False


def push() -> None:
    with selectors.DefaultSelector() as selector, ThreadPoolExecutor() as pool:
        for subscriber in (Subscriber() for _ in range(1000)):
            selector.register(subscriber.socket, selectors.EVENT_READ, subscriber)
        delays: list[float] = []
        for change in range(21):
            began = time.monotonic()
            if change:
                pool.submit(register, "web", change, {})
            while len(delays) < 1000 * (change + 1):
                if time.monotonic() > began + 60:
                    raise TimeoutError("a stream got no response")
                delays += [time.monotonic() - began for key, _ in selector.select(1) if key.data.acknowledge()]
            time.sleep(0.2)
    p99 = statistics.quantiles(delays[1000:], n=100)[98]
    print(f"- A new endpoint reaches 1,000 xDS streams of one node {p99 * 1000:.0f} ms after its request, at p99.")


def scale(system: Any, options: argparse.Namespace, directory: Path) -> None:
    target = socket.create_server((HOST, 0), backlog=4096)

    def accept() -> None:
        while True:
            target.accept()[0].close()

    threading.Thread(target=accept, daemon=True).start()
    check = {"TCP": f"{HOST}:{target.getsockname()[1]}", "Interval": "10s"}
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(lambda number: register(f"s{number % 1000}", number, check), range(10_000)))
    time.sleep(25)
    passing = output_of("curl", "-sf", f"http://{HOST}:8500/v1/health/state/passing").count('"tcp"')
    memory = max(int(re.findall(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]) for pid in system.pids)
    print(
        f"- Three nodes with 10,000 instances and a TCP check of each every 10 s ({passing:,} passing) peak at {memory // 1024} MiB each."
    )
    push()


def main() -> None:
    options = arguments().parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    if not PEER.exists():
        output_of("micromamba", "create", "-q", "-y", "-p", PEER, "-c", "conda-forge", "consul=1.7.3")
    rounds = in_turns([Consul, OneNode], query, options)
    print("| queries/s | Consul | Coterie | ratio |\n|---|---|---|---|")
    for name in rounds["Coterie"][0]:
        theirs, ours = (statistics.median(one[name] for one in figures) for figures in rounds.values())
        print(f"| {name} | {theirs:,.0f} | {ours:,.0f} | {ours / theirs:.2f} |")
    print()
    options.rounds, options.json = 1, None
    in_turns([Coterie], scale, options)


if __name__ == "__main__":
    main()
