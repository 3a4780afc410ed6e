#!/usr/bin/env python3
"""`coterie verify` on each replication protocol under faults, on etcd and Redis, and on files; and the demo's tour."""

import contextlib
import json
import random
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from support.redis_client import plain_redis

QUIET = ("--report", "none", "--output", "json")
KEYSPACES = {
    "raft": ("raft", "linearizable"),
    "ranges": ("raft --partition range", "linearizable"),
    "local-reads": ("raft --read-level sequential", "sequential"),
    "paxos": ("paxos --shards 2", "linearizable"),
    "pbft": ("pbft --replicas 4", "linearizable"),
    "primary": ("primary", "linearizable"),
    "leaderless": ("leaderless --read 1 --write 1 --shards 2", "eventual"),
    "siblings": ("leaderless --conflict siblings --shards 2", "eventual"),
    "sites": ("multi-leader --replicas 4", "causal"),
}


@contextlib.contextmanager
def running(*words, **options):
    with subprocess.Popen(
        list(map(str, words)), text=True, **{"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **options}
    ) as process:
        try:
            yield process
        finally:
            process.kill()


def every_protocol_passes_under_faults():
    with DemoCluster(nodes=4) as demo:
        for name, (settings, declared) in KEYSPACES.items():
            does(demo, "keyspace", "create", name, "--replication", *settings.split())
            report = json.loads(does(demo, "verify", name, "--workload", "redis-register", "--duration", "11s", *QUIET, timeout=400))
            print(name, {field: report[field] for field in ("observed", "succeeded", "failed", "unknown", "faults")})
            claim(report["verdict"] == "valid" and report["checked"] == declared and report["faults"], f"{name} is {declared}", report)
            does(demo, "keyspace", "drop", name, "--yes")


def a_leaderless_keyspace_is_not_linearizable():
    with DemoCluster() as demo:
        history, page = demo.path / "history.jsonl", demo.path / "report.html"
        found = demo.coterie("verify", "cart", "--level", "linearizable", "--duration", "6s", "--history", history, "--report", page)
        claim(found.code == 8 and "Declared    eventual" in found.out and "Minimal counterexample" in found.out, "it is a violation", found)
        claim(all(part in page.read_text() for part in ("Timeline", "isolate n", "Minimal counterexample")), "the report shows it")
        again = demo.coterie("verify", "check", history, *QUIET)
        claim(again.code == 8 and len(again.json()["counterexample"]) <= 6, "the stored history has it too", again)
        plain = json.loads(does(demo, "verify", "--endpoints", f"{NETWORK}.1:7070", "--duration", "5s", *QUIET))
        claim(plain["faults"] == [], "a cluster that is named by its address gets no faults", plain)
        with running(BINARY, "verify", "--dir", demo.directory, *QUIET, stderr=subprocess.PIPE) as interrupted:
            next(line for line in interrupted.stderr if "isolate" in line)
            interrupted.send_signal(signal.SIGINT)
            claim(interrupted.wait() not in (0, 8), "an interrupted run has no verdict")
        claim("verify-" not in does(demo, "status", "--wait", "healthy", "--timeout", "100s"), "no fault and no scratch keyspace is left")
        claim([plain_redis(f"{NETWORK}.1", db=database).dbsize() for database in (0, 1)] == [0, 0], "the named keyspaces were not written")


def verify_server(target, *endpoints, duration="2s"):
    return run(BINARY, "verify", "--target", target, "--endpoints", ",".join(endpoints), "--duration", duration, *QUIET)


def a_redis_replica_is_stale():
    primary, replica = f"{NETWORK}.11", f"{NETWORK}.12"
    with tempfile.TemporaryDirectory() as directory:
        server = ("redis-server", "--save", "", "--dir", directory, "--repl-diskless-sync-delay", 0, "--protected-mode", "no", "--bind")
        with running(*server, primary), running(*server, replica, "--replicaof", primary, 6379):
            wait_for("the replica follows", lambda: "master_link_status:up" in run("redis-cli", "-h", replica, "INFO").out)
            claim(verify_server("redis", f"{primary}:6379").code == 0, "the primary alone is linearizable")

            def stale_read():
                found = verify_server("redis", f"{primary}:6379", f"{replica}:6379")
                print(f"exit code {found.code}")
                return found.code == 8 and found.json()["counterexample"]

            operations = wait_for("a run has a stale read", stale_read)
            claim(any(one["endpoint"] == f"{replica}:6379" for one in operations), "it is at the replica", operations)
            claim(plain_redis(primary).dbsize() == 0, "the keys are removed")


def etcd_is_linearizable():
    hosts = [f"{NETWORK}.{number}" for number in (21, 22, 23)]
    members, endpoints = ",".join(f"{host}=http://{host}:2380" for host in hosts), [f"{host}:2379" for host in hosts]
    with tempfile.TemporaryDirectory() as directory, contextlib.ExitStack() as servers:
        for host in hosts:
            ports = {"listen-peer": 2380, "initial-advertise-peer": 2380, "listen-client": 2379, "advertise-client": 2379}
            urls = (f"--{name}-urls=http://{host}:{port}" for name, port in ports.items())
            servers.enter_context(running("etcd", "--name", host, "--initial-cluster", members, *urls, cwd=directory))
        wait_for("etcd is ready", lambda: run("etcdctl", "--endpoints", ",".join(endpoints), "endpoint", "health").code == 0)
        result = verify_server("etcd", *endpoints, duration="4s")
        claim(result.code == 0 and result.json()["observed"] == "linearizable", "it passes", result)


def entry(process, kind, f, value):
    return f"{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n"


def bad_input_is_never_valid():
    good = "".join(
        entry(0, kind, f, value) for f, value in (("write", 1), ("cas", "[1 nil]"), ("read", "nil")) for kind in ("invoke", "ok")
    )
    draw = random.Random(1)
    # All of these overlap, and the read at the end fits no order of them.
    overlapping = [(process, "cas", f"[{draw.randrange(5)} {draw.randrange(5)}]") for process in range(60)] + [
        (60 + n, "write", n) for n in range(5)
    ]
    hard = "".join(entry(process, kind, f, value) for kind in ("invoke", "ok") for process, f, value in overlapping)
    hard += "".join(entry(0, kind, "read", value) for value in (1, 2) for kind in ("invoke", "ok"))
    put = '{"process":1,"type":"ok","invoke":1,"return":9,"then":[{"f":"put","key":"k","value":"v"}]}\n'
    cases = (
        (f'\ufeff; comment\r\n[{good} #jepsen.history.Op{{:process :nemesis, :value #{{"a]"}}}}]', 0, "valid"),
        (good + entry(1, "invoke", "read", "nil") + entry(1, "ok", "read", 1), 8, "violated"),
        (good[:-5], 1, "history:6: the file ends"),
        (good + entry(1, "invoke", "read", "nil"), 0, "valid"),
        (good.replace("cas", "txn"), 1, "history:4: only"),
        ("{:a " * 100_000, 1, "history:1:"),
        ("", 1, "no operations"),
        ("{}\n", 1, "history:1: member"),
        (put + put[:30], 1, "history:2:"),
        (put * 2, 1, "history:2: its client"),
        (put, 7, "undecided"),
        (hard, 7, "undecided"),
        ("".join(entry(process, "invoke", "write", process) for process in range(10_001)), 7, "10,000 concurrent"),
    )
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory) / "history"
        for text, code, expected in cases:
            file.write_text(text)
            result = run("prlimit", f"--data={1 << 30}", BINARY, "verify", "check", file, *QUIET)
            claim(result.code == code and expected in result.out + result.err, f"{text[:60]!r} gives {expected}", result)
    with socket.create_server((f"{NETWORK}.31", 6379)):
        for target in ("redis", "etcd"):
            silent = verify_server(target, f"{NETWORK}.31:6379")
            claim(silent.code == 2 and f"{NETWORK}.31:6379 does not serve" in silent.err, "a silent endpoint is named", silent)


def the_tour_ends_with_a_verdict():
    with tempfile.TemporaryDirectory() as directory:
        home = {"XDG_RUNTIME_DIR": directory}
        try:
            tour = run(BINARY, "demo", "--tour", "--detach", "--tls", "--first-address", f"{NETWORK}.41", environment=home, timeout=400)
            certs = next(Path(directory).rglob("certs/client"), "")
            cluster = run(
                "curl",
                "--cacert",
                f"{certs}/ca.crt",
                "--cert",
                f"{certs}/tls.crt",
                "--key",
                f"{certs}/tls.key",
                f"https://{NETWORK}.41:7070/cluster",
            )
        finally:
            run(BINARY, "demo", "--stop", environment=home)
    expected = ("COT-1", "valid (checked as linearizable)", f"Console: https://{NETWORK}.41:7070/")
    claim(tour.code == 0 and all(text in tour.out for text in expected), "it shows a refusal, the verdict and the console", tour)
    claim(all(node["status"] for node in cluster.json()["nodes"]), "which reaches all nodes over TLS", cluster)


main(
    every_protocol_passes_under_faults,
    a_leaderless_keyspace_is_not_linearizable,
    a_redis_replica_is_stale,
    etcd_is_linearizable,
    bad_input_is_never_valid,
    the_tour_ends_with_a_verdict,
)
