#!/usr/bin/env python3
"""What Redis's own tools and libraries rely on besides data: redis-cli's modes, a client-side cache, keyspace events and functions,
on a raft keyspace whose writes come through other nodes and through etcd; and a file of Redis and a running server are imported."""

import contextlib
import json
import signal
import socket
import subprocess

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from support.redis_client import plain_redis

MAIN = 1  # the demo's raft keyspace
LIBRARY = """#!lua name=lib
redis.register_function('add', function(keys, args) return redis.call('INCRBY', keys[1], args[1]) end)
"""


class CachingClient:
    """Keeps what it has read until the server says that it changed."""

    def __init__(self, address):
        self.client = plain_redis(host=address, db=MAIN, decode_responses=True, single_connection_client=True)
        self.told = plain_redis(host=address, db=MAIN, decode_responses=True).pubsub()
        self.told.subscribe("__redis__:invalidate")
        self.told.get_message(timeout=60)
        self.cache = {}

    def track(self, identity):
        self.client.execute_command("CLIENT TRACKING", "ON", "REDIRECT", identity)

    def get(self, key):
        while True:
            message = self.told.get_message(timeout=0)
            if message is None:
                break
            if message["type"] == "message":
                for changed in message["data"] or list(self.cache):
                    self.cache.pop(changed, None)
        if key not in self.cache:
            self.cache[key] = self.client.get(key)
        return self.cache[key]


def cli(address, *words, stdin="", timeout=300):
    return run("redis-cli", "-h", address, "-n", MAIN, *words, stdin=stdin, timeout=timeout)


def a_cache_is_told_of_changes(demo, here, there):
    cached = CachingClient(here)
    listed = plain_redis(host=here, db=MAIN).client_list(_type="pubsub")
    claim(len(listed) == 1, "one client subscribes", listed)
    cached.track(listed[0]["id"])
    other = plain_redis(host=there, db=MAIN, decode_responses=True)
    other.set("cached", "1")
    wait_for("the first value", lambda: cached.get("cached") == "1")
    other.set("cached", "2")
    wait_for("a write through another node", lambda: cached.get("cached") == "2")
    done = run("etcdctl", "--endpoints", f"{there}:2379", "put", "cached", "3", environment={"ETCDCTL_API": "3"})
    claim(done.code == 0, "etcdctl puts", done)
    wait_for("a write through etcd", lambda: cached.get("cached") == "3")
    claim("cached" in cached.cache, "and it is kept")


def events_are_told(here, there):
    listener = plain_redis(host=here, db=MAIN, decode_responses=True)
    claim(listener.config_set("notify-keyspace-events", "Ex$"), "the setting is taken")
    events = listener.pubsub()
    events.psubscribe(f"__keyevent@{MAIN}__:*")
    events.get_message(timeout=60)
    writer, seen = plain_redis(host=there, db=MAIN), []

    def heard(event, key):
        message = events.get_message(timeout=1)
        if message is not None:
            seen.append((message["channel"].split(":")[1], message["data"]))
        return (event, key) in seen
    wait_for("the other node takes up the setting", lambda: writer.set("probe", 1) and heard("set", "probe"))
    writer.set("short", 1, px=300)
    wait_for("the end of a key is told", lambda: heard("expired", "short"), evidence=lambda: seen)
    claim([event for event, key in seen if key == "short"] == ["set", "expired"], "and its beginning", seen)


def tools_work(here):
    pipe = "".join(f"*3\r\n$3\r\nSET\r\n$5\r\np{i:04}\r\n$1\r\nv\r\n" for i in range(2000))
    done = cli(here, "--pipe", stdin=pipe)
    claim("errors: 0, replies: 2000" in done.out, "redis-cli --pipe", done)
    done = cli(here, "--scan", "--pattern", "p00*")
    claim(len(done.out.split()) == 100, "redis-cli --scan", done)
    for mode in ("--bigkeys", "--memkeys"):
        done = cli(here, mode)
        claim(done.code == 0 and "Sampled" in done.out and "Biggest string found" in done.out, f"redis-cli {mode}", done)
    with subprocess.Popen(["redis-cli", "-h", here, "-n", str(MAIN), "--stat", "-i", "0.2"], stdout=subprocess.PIPE, text=True) as stat:
        lines = [stat.stdout.readline() for _ in range(6)]
        stat.terminate()
    claim("keys" in lines[1] and "M" in lines[-1], "redis-cli --stat", lines)


@contextlib.contextmanager
def redis_server(directory):
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        port = probe.getsockname()[1]
    server = subprocess.Popen(["redis-server", "--port", str(port), "--bind", "127.0.0.1", "--save", "", "--dir", str(directory)],
                              stdout=subprocess.DEVNULL)
    try:
        peer = plain_redis(port=port, decode_responses=True)

        wait_for("redis-server answers", peer.ping)
        yield peer
    finally:
        server.terminate()
        server.wait()


def contents(client, key):
    kind = client.type(key)
    read = {"string": client.get, "list": lambda k: client.lrange(k, 0, -1), "set": client.smembers,
            "hash": client.hgetall, "zset": lambda k: client.zrange(k, 0, -1, withscores=True)}
    return kind, read[kind](key), client.ttl(key) > 0


def a_file_is_imported(demo, here, there):
    with redis_server(demo.path) as peer:
        for i in range(300):
            peer.set(f"s{i}", "x" * i, ex=1000 if i % 2 else None)
        peer.rpush("list", *range(3000))
        peer.sadd("numbers", *range(100))
        peer.sadd("words", *(f"w{i}" for i in range(2000)))
        peer.hset("hash", mapping={f"f{i}": "v" * i for i in range(600)})
        peer.zadd("scores", {f"m{i}": i / 3 for i in range(1000)})
        peer.execute_command("FUNCTION", "LOAD", LIBRARY.replace("lib", "other").replace("'add'", "'more'"))
        peer.save()
        keys = sorted(peer.keys())
        expected = {key: contents(peer, key) for key in keys}
    done = demo.coterie("import", "redis", demo.path / "dump.rdb", "--keyspace", "main", "--to", f"{here}:6379", "--output", "json")
    claim(done.code == 0 and done.json()["keys"] == len(keys) and not done.json()["refused"], "a file is imported", done)
    other = plain_redis(host=there, db=MAIN, decode_responses=True)
    for key in keys:
        got = contents(other, key)
        claim(got == expected[key], f"{key} is what it was", got, expected[key])
    claim(other.execute_command("FCALL", "more", 1, "n", 5) == 5, "with its functions")
    damaged = demo.path / "damaged.rdb"
    whole = (demo.path / "dump.rdb").read_bytes()
    damaged.write_bytes(whole[:500] + bytes([whole[500] ^ 1]) + whole[501:])
    done = demo.coterie("import", "redis", damaged, "--keyspace", "main", "--to", f"{here}:6379")
    claim(done.code != 0 and "checksum" in done.err, "a damaged one is not", done)


def a_running_server_is_followed(demo):
    """Counters and lists show a change that is made twice, or not at all."""
    victim = demo.leader()
    addresses = sorted((node["address"] for node in demo.nodes.values()), key=lambda one: one != demo.nodes[victim]["address"])
    target = plain_redis(host=addresses[1], db=MAIN, decode_responses=True, socket_timeout=60)
    with redis_server(demo.path) as peer:
        peer.rpush("moving", *range(100))
        source = f"127.0.0.1:{peer.connection_pool.connection_kwargs['port']}"
        follower = subprocess.Popen(
            [BINARY, "import", "redis", source, "--follow", "--keyspace", "main", "--scratch", demo.path, "--output", "json",
             "--to", ",".join(f"{address}:6379" for address in addresses)], stdout=subprocess.PIPE, text=True)
        try:
            wait_for("the server has a replica", lambda: peer.info("replication").get("slave0", {}).get("state") == "online")
            for i in range(3000):
                with peer.pipeline() as together:
                    together.incr("moved").lpop("moving").rpush("moving", i).execute()
                if i == 1000:
                    claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
                if i == 2000:
                    claim(peer.execute_command("CLIENT", "KILL", "TYPE", "replica") == 1, "its connection is cut")

            same = lambda: target.get("moved") == "3000" and target.lrange("moving", 0, -1) == peer.lrange("moving", 0, -1)
            wait_for("every change is made once", same, evidence=lambda: target.get("moved"))
            follower.send_signal(signal.SIGINT)
            out = follower.communicate(timeout=300)[0]
            claim(follower.returncode == 0 and json.loads(out)["changes"] > 0, "it ends when it is told", out)
        finally:
            follower.kill()
            follower.wait()
    claim(not target.keys("coterie-import:*") and not list(demo.path.glob("coterie-import-*")), "and leaves nothing behind")


def all_of_it():
    with DemoCluster(nodes=3) as demo:
        here, there, third = (node["address"] for node in demo.nodes.values())
        client = plain_redis(host=here, db=MAIN, socket_timeout=60)

        wait_for("the keyspace serves", lambda: client.set("ready", 1))
        a_cache_is_told_of_changes(demo, here, there)
        events_are_told(here, third)
        claim(client.execute_command("FUNCTION", "LOAD", LIBRARY) == b"lib", "a library is loaded")
        claim(plain_redis(host=there, db=MAIN).execute_command("FCALL", "add", 1, "sum", 7) == 7, "and called at another node")
        tools_work(here)
        a_file_is_imported(demo, here, there)
        a_running_server_is_followed(demo)


if __name__ == "__main__":
    main(all_of_it)
