#!/usr/bin/env python3
"""`redis-cli --rdb` gives a file that Redis loads, with each shard as it was at one moment."""

import contextlib
import subprocess
import threading

import redis

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from support.redis_client import plain_redis

KINDS = {11: ["--model", "redis", "--partition", "slot", "--shards", "4"], 12: ["--replication", "leaderless"],
         13: ["--replication", "raft", "--partition", "range"], 14: ["--replication", "paxos"]}


def client(demo, database=0):
    return plain_redis(demo.nodes["n1"]["address"], db=database)


def export(demo, node="n2"):
    return run("redis-cli", "-h", demo.nodes[node]["address"], "--rdb", demo.directory / "dump.rdb")


@contextlib.contextmanager
def loaded(demo):
    """Gives a function that connects to a database of a Redis server which has loaded a new file."""
    wait_for("redis-cli gets a file", lambda: export(demo).code == 0, evidence=lambda: str(export(demo)))
    socket = str(demo.directory / "redis.sock")
    server = subprocess.Popen(["redis-server", "--port", "0", "--unixsocket", socket, "--dir", demo.directory, "--save", ""],
                              stdout=subprocess.PIPE)

    def is_up():
        claim(server.poll() is None, "Redis loads the file", server.poll() is not None and server.stdout.read())
        with contextlib.suppress(redis.ConnectionError):
            return plain_redis(unix_socket_path=socket).ping()
        return False

    try:
        wait_for("Redis answers", is_up)
        yield lambda database=0: plain_redis(unix_socket_path=socket, db=database)
    finally:
        server.kill()
        server.wait()


def contents(server):
    readers = {b"string": server.get, b"hash": server.hgetall, b"set": server.smembers, b"list": lambda key: server.lrange(key, 0, -1),
               b"zset": lambda key: server.zrange(key, 0, -1, withscores=True),
               b"stream": lambda key: (server.xrange(key), server.xpending(key, "group"))}
    return {key: (readers[server.type(key)](key), server.ttl(key) > 0) for key in server.scan_iter(count=1000)}


def every_type_and_database_is_loaded(demo):
    for database, options in KINDS.items():
        does(demo, "keyspace", "create", f"k{database}", "--redis-database", database, *options)
    for database in (0, *KINDS):
        server = client(demo, database)
        server.set(b"\x00binary\xff", b"\x00")
        server.set("", "empty key", ex=10_000)
        if "paxos" not in KINDS.get(database, ""):
            server.hset("hash", mapping={"a": 1, "b": ""})
            server.sadd("set", 1, "x")
            server.zadd("sorted", {"low": float("-inf"), "half": 0.5})
        for n in range(250):
            server.incrby(f"counter:{n}", n)
    server = client(demo)
    server.set("long", "x" * 3_000_000)
    server.rpush("list", *range(30_000))
    server.mset({f"key:{n}": n for n in range(3000)})
    server.set("gone", 1, px=1)
    server.xadd("stream", {"f": "v"})
    server.xgroup_create("stream", "group", 0)
    server.xreadgroup("group", "reader", {"stream": ">"})
    server.execute_command("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('seven', function() return 7 end)")
    with loaded(demo) as theirs:
        for database in (0, *KINDS):
            ours, read = contents(client(demo, database)), contents(theirs(database))
            claim(ours == read, f"database {database} is equal", [key for key in {*ours, *read} if ours.get(key) != read.get(key)][:9])
        claim(theirs().execute_command("FCALL", "seven", 0) == 7, "the functions are loaded")


def the_file_is_of_one_moment(demo):
    server, stops = client(demo), threading.Event()
    for batch in range(20):
        server.mset({f"m:{batch}:{n}": "x" * 200 for n in range(1000)})

    def write():
        while not stops.is_set():
            server.pipeline().incr("a:first").incr("z:last").execute()

    writer = threading.Thread(target=write)
    writer.start()
    try:
        with loaded(demo) as theirs:
            first, last = theirs().mget("a:first", "z:last")
    finally:
        stops.set()
        writer.join()
    claim(first is not None and first == last, "no transaction is in the file in part", first, last)


def replicas_are_refused(demo):
    for command in ("SYNC", "PSYNC ? -1", "REPLCONF listening-port 1"):
        try:
            reply = client(demo).execute_command(*command.split())
        except redis.ResponseError:
            continue
        claim(False, f"{command} is refused", reply)


if __name__ == "__main__":
    main(every_type_and_database_is_loaded, the_file_is_of_one_moment, replicas_are_refused,
         cluster=DemoCluster(nodes=3, options=["--production-defaults"]))
