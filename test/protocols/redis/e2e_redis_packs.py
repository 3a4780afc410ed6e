#!/usr/bin/env python3
"""Packed Redis collections across format versions: no cluster of version 11 gets one, and its own collections keep working."""

import json
import tempfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.redis.e2e_redis_limits import Client
from support.procedures import active_versions, archiving, wait_until_archived

HELD = {"COTERIE_HOLD_VERSION": "11", "COTERIE_REACTORS": "1"}
ITEMS = [f"{i:0100}".encode() for i in range(200)]


def connect(demo, keyspace="redis"):
    client = Client(demo.nodes["n1"]["address"])
    wait_for("it serves", lambda: client("COTERIE", "USE", keyspace) == "OK" and isinstance(client("DBSIZE"), int))
    return client


def finalize(demo):
    does(demo, "upgrade", "finalize")
    wait_for("version 12 is active", lambda: min(active_versions(demo)) >= 12)


def format_of(backup):
    return json.loads((backup / "manifest.json").read_text())["format"]


def backups_with_packs_need_version_12():
    with tempfile.TemporaryDirectory() as directory:
        archived, packed = Path(directory) / "archived", Path(directory) / "packed"
        with DemoCluster(nodes=1, options=["--production-defaults"], environment=HELD) as demo:
            client = connect(demo)
            client("RPUSH", "old", *ITEMS[:100])
            does(demo, "backup", "create", archived, "--keyspace", "redis")
            claim(format_of(archived) == 3, "version 11 can read a backup without packs")
            with archiving(demo, archived):
                finalize(demo)
                client("RPUSH", "old", *ITEMS[100:])
                client("RPUSH", "new", *ITEMS)
                client("HSET", "small", "field", "value")
                wait_until_archived(demo, archived)
            does(demo, "backup", "create", packed, "--keyspace", "redis")
            claim(format_of(archived) == format_of(packed) == 4, "version 11 refuses an archive or a backup with packs")
        revision = json.loads((archived / "manifest.json").read_text())["keyspaces"][0]["archived_revision"]
        restores = {"whole": (packed,), "past": (archived, "--at", revision, "--scratch", directory)}
        with DemoCluster(nodes=1, options=["--production-defaults"], environment=HELD) as demo:
            does(demo, "backup", "restore", archived, "--keyspace", "redis", "--as", "early")
            claim(connect(demo, "early")("LRANGE", "old", 0, -1) == ITEMS[:100], "what came before the packs is restored")
            for name, source in restores.items():
                done = demo.coterie("backup", "restore", *source, "--keyspace", "redis", "--as", name)
                claim(done.code != 0 and "cluster version 12" in " ".join(done.err.split()), "a held cluster refuses packs", done)
            finalize(demo)
            for name, source in restores.items():
                does(demo, "backup", "restore", *source, "--keyspace", "redis", "--as", name)
                client = connect(demo, name)
                found = [client("LRANGE", "old", 0, -1), client("LRANGE", "new", 0, -1), client("HGET", "small", "field")]
                claim(found == [ITEMS, ITEMS, b"value"], "collections of every form are restored", name)


if __name__ == "__main__":
    main(backups_with_packs_need_version_12)
