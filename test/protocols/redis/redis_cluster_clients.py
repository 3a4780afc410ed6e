#!/usr/bin/env python3
"""The cluster clients of redis-py, ioredis, go-redis and Lettuce, with their default settings, while the node that they started from is
killed. That node is a master. It stays down, so the clients must find the new leaders.

Each program in redis_cluster_clients/ writes numbered keys until its standard input ends, and then 64 more, which reach every shard. It
repeats a write that fails. At the end it reads all of them back, and lists them through the masters."""

import sys
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, does, main, wait_for
from protocols.redis.e2e_redis_cluster import connect, masters_of
from software import fetched, work_while_a_node_dies

SOURCES = Path(__file__).resolve().parent / "redis_cluster_clients"
PACKAGES = BINARY.parent / "redis_cluster_clients"
CLASS_PATH = f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes"

# language: command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_client.py"], {"PYTHONPATH": str(PACKAGES / "python/lib")}, ["redis-py"]),
    "javascript": (["node", SOURCES / "javascript_client.js"], {"NODE_PATH": str(PACKAGES / "javascript/node_modules")}, ["ioredis"]),
    "go": ([PACKAGES / "go/software"], {}, ["go-redis"]),
    "java": (["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", CLASS_PATH, "Software"], {}, ["lettuce"]),
}


def kill_a_master(demo, masters):
    programs = {language: PROGRAMS[language] for language in fetched(PROGRAMS, PACKAGES)}
    wait_for("the leaders are spread", lambda: len(set(masters_of(demo, "n1"))) == masters)
    victim = masters_of(demo, "n1")[0]
    survivor = next(name for name in demo.nodes if name != victim)
    work_while_a_node_dies(demo, victim, programs, [demo.nodes[victim]["address"]], lambda: victim not in masters_of(demo, survivor))


def the_default_database():
    with DemoCluster(options=["--production-defaults"]) as demo:
        wait_for("the database serves", lambda: connect(demo, "n1")("SET", "ready", 1) == "OK")
        kill_a_master(demo, 1)


def a_database_of_four_shards():
    with DemoCluster(options=["--production-defaults"]) as demo:
        does(demo, "keyspace", "create", "sharded", "--model", "redis", "--shards", 4, "--redis-database", 0)
        kill_a_master(demo, 3)


if __name__ == "__main__":
    main(the_default_database, a_database_of_four_shards)
