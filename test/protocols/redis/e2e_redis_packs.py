#!/usr/bin/env python3
"""Packed Redis collections are restored from a backup and from an archive."""

import json
import tempfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.redis.e2e_redis_limits import Client
from support.procedures import archiving, wait_until_archived

ITEMS = [f"{i:0100}".encode() for i in range(200)]


def connect(demo, keyspace="redis"):
    client = Client(demo.nodes["n1"]["address"])
    wait_for("it serves", lambda: client("COTERIE", "USE", keyspace) == "OK" and isinstance(client("DBSIZE"), int))
    return client


def packs_are_restored():
    with tempfile.TemporaryDirectory() as directory, DemoCluster(nodes=1, options=["--production-defaults"]) as demo:
        archived, packed = Path(directory) / "archived", Path(directory) / "packed"
        client = connect(demo)
        client("RPUSH", "old", *ITEMS[:100])
        does(demo, "backup", "create", archived, "--keyspace", "redis")
        with archiving(demo, archived):
            client("RPUSH", "old", *ITEMS[100:])
            client("RPUSH", "new", *ITEMS)
            client("HSET", "small", "field", "value")
            wait_until_archived(demo, archived)
        does(demo, "backup", "create", packed, "--keyspace", "redis")
        revision = json.loads((archived / "manifest.json").read_text())["keyspaces"][0]["archived_revision"]
        does(demo, "backup", "restore", archived, "--keyspace", "redis", "--as", "early")
        claim(connect(demo, "early")("LRANGE", "old", 0, -1) == ITEMS[:100], "what came before the archive is restored")
        for name, source in {"whole": (packed,), "past": (archived, "--at", revision, "--scratch", directory)}.items():
            does(demo, "backup", "restore", *source, "--keyspace", "redis", "--as", name)
            client = connect(demo, name)
            found = [client("LRANGE", "old", 0, -1), client("LRANGE", "new", 0, -1), client("HGET", "small", "field")]
            claim(found == [ITEMS, ITEMS, b"value"], "collections of every form are restored", name)


if __name__ == "__main__":
    main(packs_are_restored)
