#!/usr/bin/env python3
"""The registers, sets and counters of `coterie verify`: valid on Coterie and Redis, and violated behind a proxy that plants one anomaly."""

import contextlib
import os
import subprocess
import tempfile

from demo_cluster import NETWORK, DemoCluster, claim, does, main, run, wait_for
from support.redis_client import plain_redis
from verify.verify_support import UNDECIDED, VALID, Once, claim_found, claim_valid, lockstep, proxy, read_resp, verify, workloads

ALL = ("redis-register", "redis-set", "redis-counter")
SERVER = f"{NETWORK}.11"
RUNS = int(os.environ.get("RUNS", "1"))
FAULTS = os.environ.get("FAULTS")
KEYSPACES = {
    "raft": "raft",
    "slots": "raft --model redis --shards 2",
    "ranges": "raft --partition range",
    "local-reads": "raft --read-level sequential",
    "bounded": "raft --read-level bounded(300ms)",
    "paxos": "paxos --shards 2",
    "primary": "primary",
    "async": "primary --ack async",
    "crdt": "leaderless --read 1 --write 1 --shards 2",
    "session": "leaderless --read 1 --write 1 --shards 2 --read-level session",
    "lww": "leaderless --conflict lww --shards 2",
    "siblings": "leaderless --conflict siblings --shards 2",
    "sites": "multi-leader",
}
EXPECTED = {
    "paxos": ("redis-register", "redis-counter"),
    "crdt": (*ALL, "redis-atomic"),
    "lww": ("redis-register", "redis-set", "redis-conditional", "redis-atomic"),
    "siblings": ("redis-register", "redis-set"),
}


@contextlib.contextmanager
def redis_server():
    with tempfile.TemporaryDirectory() as directory:
        words = ["redis-server", "--save", "", "--dir", directory, "--protected-mode", "no", "--bind", SERVER]
        with subprocess.Popen(words, stdout=subprocess.DEVNULL) as process:
            try:
                wait_for("Redis serves", lambda: "PONG" in run("redis-cli", "-h", SERVER, "PING").out)
                yield plain_redis(SERVER)
            finally:
                process.kill()


def through(hook, *words):
    with proxy(f"{SERVER}:6379", lockstep(read_resp, read_resp, hook)) as endpoint:
        return verify("--target", "redis", "--endpoints", endpoint, "--duration", "2s", "--timeout", "5s", *words)


def command(request):
    return request.split(b"\r\n")[2:-1:2]


def drop(name, reply, nth):
    once = Once(nth)
    return lambda request, forward: reply if command(request)[0] == name and once() else forward(request)


def repeat(name, nth):
    once = Once(nth)

    def hook(request, forward):
        if command(request)[0] == name and once():
            forward(request)
        return forward(request)

    return hook


def misreport(name, reply):
    return lambda request, forward: forward(request) and reply if command(request)[0] == name else forward(request)


def forget(name, empty, nth):
    """One client's read of a key is empty, although its previous read had a value."""
    once, previous = Once(nth), {}

    def hook(request, forward):
        reply = forward(request)
        had, previous[forward] = previous.get(forward) == request, request if reply != empty else None
        return empty if command(request)[0] == name and had and once() else reply

    return hook


def redis_is_valid_and_left_as_it_was():
    with redis_server() as server:
        server.set("x0", "mine")
        claim_valid(verify("--target", "redis", "--endpoints", f"{SERVER}:6379", "--duration", "2s"), *ALL)
        claim(server.keys() == [b"x0"] and server.get("x0") == b"mine", "only the user's key remains", server.keys())
        server.execute_command("ACL", "SETUSER", "default", "-sadd")
        denied = verify("--target", "redis", "--endpoints", f"{SERVER}:6379", "--duration", "2s", "--workload", "redis-set")
        claim(denied.code != VALID and "NOPERM" in denied.err and "sadd" in denied.err, "a missing permission is named", denied)


def one_planted_anomaly_is_found():
    with redis_server():
        for nth in range(8, 8 + RUNS):
            for name, hook, kinds, *words in (
                ("redis-register", drop(b"SET", b"+OK\r\n", nth), ("lost", "stale")),
                ("redis-register", drop(b"SET", b"+OK\r\n", nth), ("lost",), "--level", "eventual"),
                ("redis-register", forget(b"GET", b"$-1\r\n", nth), ("stale",)),
                ("redis-set", drop(b"SADD", b":1\r\n", nth), ("lost",)),
                ("redis-set", drop(b"SREM", b":1\r\n", 2), ("lost",)),
                ("redis-counter", drop(b"INCRBY", b":1\r\n", nth), ("lost",)),
                ("redis-counter", repeat(b"INCRBY", nth), ("duplicate",)),
                ("redis-set", drop(b"SREM", b":0\r\n", 2), ("wrong-reply",)),
                ("redis-set", misreport(b"SADD", b":0\r\n"), ("wrong-reply",)),
                ("redis-counter", misreport(b"INCRBY", b":1\r\n"), ("wrong-reply",), "--level", "eventual"),
                ("redis-register", misreport(b"SET", b"+QUEUED\r\n"), ("wrong-reply",)),
            ):
                claim_found(through(hook, "--workload", name, *words), name, *kinds)


def a_broken_server_is_never_valid():
    with redis_server():
        first = Once()

        def full(request, forward):
            return b"-OOM no memory\r\n" if command(request)[0] == b"SET" and not first() else forward(request)

        result = through(full, "--workload", "redis-register")
        claim(result.code == UNDECIDED, "one successful write is no evidence", result)
        garbage = [b"*1\r\n" * 100, b"$9999999999\r\n", b"*4000000000\r\n", b"$1\r\nabcdef\r\n", b"\r\n", b"+" + b"a" * (2 << 20)]

        def broken(request, forward):
            return garbage.pop() if command(request)[0] == b"SET" and garbage else forward(request)

        result = through(broken, "--workload", "redis-register")
        claim(not garbage and result.json()["unknown"] >= 6, "a malformed reply leaves the outcome unknown", result)


def every_replication_protocol_is_valid():
    chosen = os.environ.get("KEYSPACES", ",".join(KEYSPACES) if FAULTS else "lww").split(",")
    words = ("--faults", FAULTS, "--duration", os.environ.get("DURATION", "60s")) if FAULTS else ("--no-faults", "--duration", "2s")
    with DemoCluster() as demo:
        for name in chosen:
            does(demo, "keyspace", "create", name, "--replication", *KEYSPACES[name].split())
            names = EXPECTED.get(name, ALL)
            result = verify(name, "--workload", "redis", *words, demo=demo)
            claim_valid(result, *names)
            print(name, {workload: report["checked"] for workload, report in workloads(result).items()}, result.json()["faults"])
            does(demo, "keyspace", "drop", name, "--yes")


main(
    redis_is_valid_and_left_as_it_was,
    one_planted_anomaly_is_found,
    a_broken_server_is_never_valid,
    every_replication_protocol_is_valid,
    seconds=3400 if FAULTS else None,
)
