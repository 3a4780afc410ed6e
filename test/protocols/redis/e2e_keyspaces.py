#!/usr/bin/env python3
"""Redis database numbers (the defaults, changes, backups), and `coterie kv` on every kind of keyspace."""

import socket
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, run, wait_for
from support.redis_client import plain_redis

PRODUCTION = ["--production-defaults"]


def succeeds(demo, *words):
    done = demo.coterie(*words)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
    return done


def refused(demo, reason, *words):
    done = demo.coterie(*words)
    claim(done.code != 0 and reason in done.err, f"coterie {' '.join(map(str, words))} is refused: {reason}", done)


def numbers(demo):
    return {one["name"]: one["redis_database"] for one in succeeds(demo, "keyspace", "list", "--output", "json").json()}


def redis_cli(demo, *words, stdin=""):
    return run("redis-cli", "-h", demo.nodes["n1"]["address"], *words, stdin=stdin).out.strip()


def redis_numbers_change_online():
    with DemoCluster(options=PRODUCTION, stable_leaders=True) as demo:
        succeeds(demo, "status")
        claim(numbers(demo) == {"main": None, "redis": 0}, "a new cluster has these keyspaces", numbers(demo))
        replicas = [one["promise"]["replicas"] for one in succeeds(demo, "keyspace", "list", "--output", "json").json()]
        claim(replicas == [3, 3], "both have three replicas", replicas)
        demo.done("put", "owner", "etcd")
        wait_for("database 0 serves", lambda: redis_cli(demo, "SET", "owner", "redis") == "OK")
        for number in (16, 2**32 - 1):
            claim("out of range" in redis_cli(demo, "SELECT", number), f"database {number} leads nowhere")
        by_name = plain_redis(host=demo.nodes["n1"]["address"], single_connection_client=True, socket_timeout=60)
        by_name.execute_command("COTERIE", "USE", "main")
        claim(by_name.get("owner") == b"etcd" and by_name.execute_command("COTERIE", "KEYSPACE")[2:4] == [b"database", -1],
              "a keyspace without a number is reached by name")

        refused(demo, "belongs to keyspace 'redis'", "keyspace", "alter", "main", "--redis-database", 0)
        for wrong in (1024, 2**32 - 1, "nothing"):
            refused(demo, "0 to 1023", "keyspace", "alter", "main", "--redis-database", wrong)
        with socket.create_connection((demo.nodes["n2"]["address"], 6379), timeout=120) as watcher:
            watcher.sendall(b"WATCH owner\r\n")
            claim(watcher.recv(100) == b"+OK\r\n", "a client watches a key of database 0")
            succeeds(demo, "keyspace", "alter", "redis", "--redis-database", 300)
            claim(watcher.recv(100) == b"", "its connection is closed when the number changes")
        succeeds(demo, "keyspace", "alter", "main", "--redis-database", 0)
        wait_for("database 0 is `main`", lambda: redis_cli(demo, "GET", "owner") == "etcd")
        claim(redis_cli(demo, "-n", 300, "GET", "owner") == "redis", "the data moved with the number")
        succeeds(demo, "keyspace", "alter", "main", "--redis-database", "none")
        succeeds(demo, "keyspace", "create", "quiet", "--replication", "raft", "--redis-database", "none")
        claim(by_name.get("owner") == b"etcd", "a connection that chose its keyspace by name goes on")
        by_name.close()
        succeeds(demo, "demo", "--stop")
        succeeds(demo, "demo", "--detach", "--dir", demo.directory)
        claim(numbers(demo) == {"main": None, "quiet": None, "redis": 300}, "the numbers survive a restart", numbers(demo))


def an_empty_default_keyspace_gives_up_database_0():
    zero = ("--redis-database", 0)
    with DemoCluster(options=PRODUCTION, stable_leaders=True) as demo:
        wait_for("database 0 serves", lambda: redis_cli(demo, "SET", "owner", "redis") == "OK")
        for name in ("cart", "redis"):
            refused(demo, "which has keys", "keyspace", "create", name, "--replication", "raft", *zero)
        claim(redis_cli(demo, "DEL", "owner") == "1", "the key is still in database 0")
        refused(demo, "COT-0010", "keyspace", "create", "main", "--replication", "raft", *zero)
        refused(demo, "COT-0010", "keyspace", "create", "control", "--replication", "raft", *zero)
        refused(demo, "5 replicas", "keyspace", "create", "wide", "--replication", "raft", "--replicas", 5, *zero)
        refused(demo, "keyspace drop redis", "keyspace", "create", "redis", "--replication", "leaderless", *zero)
        succeeds(demo, "keyspace", "create", "redis", "--replication", "raft", *zero)
        claim(numbers(demo) == {"main": None, "redis": 0}, "none of that changes the default keyspace", numbers(demo))

        succeeds(demo, "keyspace", "alter", "main", *zero)
        wait_for("`alter` takes the number", lambda: numbers(demo) == {"main": 0, "redis": None})
        succeeds(demo, "keyspace", "alter", "main", "--redis-database", "none")
        succeeds(demo, "keyspace", "alter", "redis", *zero)
        succeeds(demo, "keyspace", "create", "cart", "--replication", "leaderless", *zero)
        wait_for("database 0 serves again", lambda: redis_cli(demo, "SET", "owner", "cart") == "OK")
        succeeds(demo, "demo", "--stop")
        succeeds(demo, "demo", "--detach", "--dir", demo.directory)
        claim(numbers(demo) == {"main": None, "redis": None, "cart": 0}, "`create` takes it for good", numbers(demo))
        wait_for("database 0 has its key", lambda: redis_cli(demo, "GET", "owner") == "cart")


def a_write_during_the_move_stays_in_database_0():
    with DemoCluster(options=PRODUCTION, stable_leaders=True) as demo, ThreadPoolExecutor(1) as pool:
        wait_for("database 0 serves", lambda: redis_cli(demo, "DBSIZE") == "0")
        create = pool.submit(demo.coterie, "keyspace", "create", "cart", "--replication", "raft", "--redis-database", 0)
        wait_for("a write is acknowledged", lambda: redis_cli(demo, "SET", "owner", "client") == "OK")
        created = create.result()
        claim(created.code == 0 or "which has keys" in created.err, "either the move or the write comes first", created)
        wait_for("database 0 has the write", lambda: redis_cli(demo, "GET", "owner") == "client")


def a_restore_brings_the_numbers_back():
    with tempfile.TemporaryDirectory() as home:
        backup = Path(home, "backup")
        with DemoCluster(nodes=1) as demo:
            claim(numbers(demo) == {"cart": 0, "main": 1, "lock": 2}, "a bare demo has these numbers", numbers(demo))
            wait_for("cart serves", lambda: redis_cli(demo, "SET", "owner", "cart") == "OK")
            hint = redis_cli(demo, "LPUSH", "jobs", "x")
            claim("use a raft keyspace" in hint and "SELECT 1" not in hint, "a refusal does not send clients to etcd's keyspace", hint)
            demo.done("put", "owner", "etcd")
            succeeds(demo, "keyspace", "create", "quiet", "--replication", "raft", "--redis-database", "none")
            succeeds(demo, "backup", "create", backup)
        with DemoCluster(nodes=1, options=PRODUCTION) as demo:
            succeeds(demo, "backup", "restore", backup)
            claim(numbers(demo) == {"cart": 0, "main": 1, "lock": 2, "quiet": None, "redis": None},
                  "the numbers are the backup's", numbers(demo))
            claim([redis_cli(demo, "-n", number, "GET", "owner") for number in (0, 1)] == ["cart", "etcd"], "clients find their data")
        with DemoCluster(nodes=1, options=PRODUCTION) as demo:
            wait_for("database 0 serves", lambda: redis_cli(demo, "SET", "owner", "redis") == "OK")
            restored = succeeds(demo, "backup", "restore", backup, "--keyspace", "cart")
            claim(numbers(demo)["redis"] == 0 and "'cart' was Redis database 0" in restored.err,
                  "a database in use keeps its number", restored)


def check_transactions(demo, name):
    def kv(command, *words):
        return succeeds(demo, "kv", command, name, *words).out

    kv("txn", "expect a", "put a 1", "put b/1 x", "put b/2 y", "put c z")
    refused(demo, "'a' is not as expected", "kv", "txn", name, "put c never", "expect a 2")
    with ThreadPoolExecutor(3) as pool:
        sums = sorted(pool.map(lambda _: kv("txn", "add a 1"), range(3)))
    claim(sums == ["2\n", "3\n", "4\n"], f"concurrent additions in {name} are serialized", sums)
    claim(kv("scan") == "a 4\nb/1 x\nb/2 y\nc z\n", f"a scan of {name} is in order", kv("scan"))
    claim(kv("scan", "--to", "c", "--reverse", "--limit", 2) == "b/2 y\nb/1 x\n", "also backwards")
    claim(kv("delete", "--prefix", "b/") == "2 removed\n" and kv("scan", "--from", "b") == "c z\n", "a prefix is deleted")
    refused(demo, "not partitioned by range", "kv", "txn", name, "--id", "once", "add a 1")


def kv_serves_every_keyspace():
    with DemoCluster(options=["--sites", 3], stable_leaders=True) as demo:
        kinds = {"single": ["raft", "--replicas", 1], "stock": ["primary"], "sites": ["multi-leader", "--replicas", 1],
                 "lww": ["leaderless", "--conflict", "lww", "--replicas", 1]}
        for name, kind in kinds.items():
            succeeds(demo, "keyspace", "create", name, "--replication", *kind)
        for name in ("main", "cart", "lock", *kinds):
            wait_for(f"{name} takes a write", lambda name=name: demo.coterie("kv", "put", name, "k", "v w").code == 0)
            wait_for(f"{name} returns it", lambda name=name: demo.coterie("kv", "get", name, "k").out == "v w\n")
            wait_for("Redis clients see it", lambda name=name: redis_cli(demo, stdin=f"COTERIE USE {name}\nGET k\n") == "OK\nv w")
            succeeds(demo, "kv", "delete", name, "k")
            wait_for(f"{name} has deleted it", lambda name=name: "COT-4" in demo.coterie("kv", "get", name, "k").err)
        for name in ("main", "single", "stock"):
            check_transactions(demo, name)
        claim(demo.get("a") == {"a": "4"}, "etcd clients see what kv wrote")
        claim(succeeds(demo, "kv", "txn", "lock", "add n 5").out == "5\n", "a paxos keyspace adds")
        claim(redis_cli(demo, "SADD", "basket", "milk") == "1", "a set is written")
        wait_for("a set is not a string", lambda: "WRONGTYPE" in demo.coterie("kv", "get", "cart", "basket").err)
        for words in (("scan", "cart"), ("txn", "lock", "put a 1", "put b 2"), ("delete", "cart", "--prefix", "b")):
            refused(demo, "need a raft keyspace", "kv", *words)
        for model in ("stream", "events"):
            succeeds(demo, "keyspace", "create", f"my-{model}", "--model", model)
            refused(demo, f"`coterie {model}`", "kv", "get", f"my-{model}", "k")


if __name__ == "__main__":
    main(redis_numbers_change_online, an_empty_default_keyspace_gives_up_database_0, a_write_during_the_move_stays_in_database_0,
         a_restore_brings_the_numbers_back, kv_serves_every_keyspace)
