#!/usr/bin/env python3
"""`coterie import redis --follow` ends with what the Redis server holds, however late it replays a change: deadlines that pass or change
meanwhile, and commands that involve two databases."""

import contextlib
import json
import random
import signal
import subprocess
import time

import redis

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

MAIN = 1  # the demo's raft keyspace
HOST, PORT = f"{NETWORK}.200", 7101
FAR_MS = 4_102_444_800_000


def contents(client):
    read = {"string": client.get, "list": lambda key: client.lrange(key, 0, -1), "set": client.smembers, "hash": client.hgetall}
    keys = [key for key in client.keys() if not key.startswith("coterie-import:")]
    return {key: (read[client.type(key)](key), client.execute_command("PEXPIRETIME", key)) for key in keys}


@contextlib.contextmanager
def redis_server(demo):
    words = ["--bind", HOST, "--port", str(PORT), "--save", "", "--dir", demo.path, "--repl-diskless-sync", "no", "--dbfilename", "x.rdb",
             "--protected-mode", "no"]
    with subprocess.Popen(["redis-server", *words], stdout=subprocess.DEVNULL) as server:
        try:
            source, other = (plain_redis(HOST, PORT, db=number, decode_responses=True) for number in (0, 3))
            wait_for("redis-server answers", source.ping)
            source.flushall()
            yield source, other
        finally:
            server.kill()


@contextlib.contextmanager
def following(demo, source):
    """Yields the importer's process. Afterwards the target must come to equal the source."""
    address = demo.nodes["n1"]["address"]
    target = plain_redis(address, db=MAIN, decode_responses=True, socket_timeout=60)
    wait_for("the keyspace is empty", lambda: all(target.delete(key) for key in target.keys()))
    words = [BINARY, "import", "redis", f"{HOST}:{PORT}", "--follow", "--keyspace", "main", "--scratch", demo.path, "--output", "json",
             "--to", f"{address}:6379"]
    snapshots = source.info("stats")["total_forks"]
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as follower:
        try:
            wait_for("the snapshot has begun", lambda: source.info("stats")["total_forks"] > snapshots)
            yield follower
            source.set("last", 1)
            wait_for("the target equals the source", lambda: contents(target) == contents(source), seconds=120,
                     evidence=lambda: f"{contents(target)}\n{contents(source)}")
            follower.send_signal(signal.SIGINT)
            out = follower.communicate(timeout=300)[0]
            claim(follower.returncode == 0 and not json.loads(out)["refused"], "no change was refused", out)
            claim(contents(target) == contents(source), "and it stays so", contents(target), contents(source))
        finally:
            follower.kill()


def deadlines_change_during_the_snapshot(demo):
    with redis_server(demo) as (source, _):
        source.config_set("rdb-key-save-delay", 200_000)
        deadline = time.time() + 3
        source.hset("session", "user", "alice")
        source.set("count", 41)
        source.sadd("members", "a", "b")
        source.rpush("jobs", 1, 2)
        for key in source.keys():
            source.pexpireat(key, int(deadline * 1000))
        with following(demo, source) as follower:
            follower.send_signal(signal.SIGSTOP)
            with source.pipeline() as changes:
                changes.pexpireat("session", FAR_MS).incr("count").persist("count").sunionstore("union", "members")
                changes.rpoplpush("jobs", "taken").execute()
            wait_for("the old deadline has passed", lambda: time.time() > deadline)
            follower.send_signal(signal.SIGCONT)


def keys_move_between_databases(demo):
    with redis_server(demo) as (source, other):
        source.mset({"leaves": 1, "stays": 2, "overwritten": 3})
        other.rpush("arrives", "a", "b")
        other.set("copied", 4, pxat=FAR_MS)
        with following(demo, source):
            source.move("leaves", 3)
            source.copy("stays", "elsewhere", destination_db=3)
            source.copy("stays", "twin", destination_db=0)
            other.move("arrives", 0)
            other.execute_command("COPY", "copied", "overwritten", "DB", 0, "REPLACE")
            source.rpoplpush("arrives", "taken")
            source.incr("overwritten")
            source.swapdb(3, 4)


def drawn_commands(demo):
    draw = random.Random(1)
    with redis_server(demo) as (source, other), following(demo, source):
        for _ in range(1500):
            kind = draw.choice("nl")
            key, second = (f"{kind}{draw.randrange(6)}" for _ in range(2))
            client, database = draw.choice([(source, 3), (source, 3), (other, 0)])
            write = ("INCR", key) if kind == "n" else draw.choice([("RPUSH", key, draw.randrange(100)), ("RPOPLPUSH", key, second)])
            command = draw.choice([*[write] * 8, ("PEXPIRE", key, draw.randrange(1, 30)), ("PERSIST", key), ("PEXPIREAT", key, FAR_MS),
                                   ("RENAME", key, second), ("MOVE", key, database), ("COPY", key, second, "DB", database, "REPLACE")])
            with contextlib.suppress(redis.ResponseError):  # RENAME of a missing key
                client.execute_command(*command)
        for key in source.keys():
            source.persist(key)


if __name__ == "__main__":
    main(deadlines_change_during_the_snapshot, keys_move_between_databases, drawn_commands, cluster=DemoCluster(nodes=1))
