#!/usr/bin/env python3
"""Software written for Redis, unmodified, on a raft keyspace: job queues, locks, rate limits, caches and socket servers from four package
indexes work at two nodes while the third, which leads, is killed. redis_software/ has a program for each language; packages.py fetched what
they use."""

import sys
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, main, wait_for
from software import fetched, work_while_a_node_dies
from support.redis_client import plain_redis

MAIN = 1  # the demo's raft keyspace
SOURCES = Path(__file__).resolve().parents[2] / "redis_software"
PACKAGES = BINARY.parent / "redis_software"

# language: command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_software.py"], {"PYTHONPATH": str(PACKAGES / "python/lib")},
               ["celery", "rq", "huey", "dramatiq", "redis_lock", "django_redis"]),
    "javascript": (["node", SOURCES / "javascript_software.js"], {"NODE_PATH": str(PACKAGES / "javascript/node_modules")},
                   ["bullmq", "bee_queue", "redlock", "rate_limiter_flexible", "socketio", "socketio_streams"]),
    "go": ([PACKAGES / "go/software"], {}, ["redsync", "redis_rate"]),
    "java": (["java", "-XX:TieredStopAtLevel=1", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes", "Software"], {}, ["rlock", "rqueue"]),
}


def work_goes_on_without_the_leader():
    there = fetched(PROGRAMS, PACKAGES)
    with DemoCluster() as demo:
        victim = demo.leader()
        addresses = [node["address"] for name, node in demo.nodes.items() if name != victim]
        client = plain_redis(host=addresses[0], db=MAIN, socket_timeout=30)
        serves = lambda: client.set("ready", 1)
        wait_for("the keyspace serves", serves)
        work_while_a_node_dies(demo, victim, {language: PROGRAMS[language] for language in there}, [*addresses, str(MAIN)], serves)


if __name__ == "__main__":
    main(work_goes_on_without_the_leader)
