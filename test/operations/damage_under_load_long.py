#!/usr/bin/env python3
"""Scrubbing must find nothing in sound replicas, whatever they do meanwhile, and a rebuild must lose no write."""

import random
import secrets

from demo_cluster import claim, does, main, wait_for
from operations.e2e_damage import comparisons, damage_until_rebuilt, fill, flip_in, rebuilds_of
from support.data_models import Redis, Sql, retried
from support.procedures import Cluster
from support.redis_client import plain_redis

REDIS_MODEL_DATABASE = 16
ROWS = 12_000
BULK_STATEMENTS = (
    "CREATE TABLE IF NOT EXISTS bulk (id int PRIMARY KEY, v text)",
    "DELETE FROM bulk",
    f"INSERT INTO bulk SELECT i, repeat(md5(i::text), 4) FROM generate_series(1, {ROWS}) i ON CONFLICT DO NOTHING",
    "BEGIN; UPDATE bulk SET v = v || 'x'; ROLLBACK",
    "DROP INDEX IF EXISTS by_v; CREATE INDEX by_v ON bulk (v)",
    f"DELETE FROM bulk WHERE id > {ROWS // 2}",
)


def change_much(cluster, number):
    """Causes the work that each replica does at its own pace: converting, ingesting, purging, splitting and writing checkpoints."""
    does(cluster, "shard", "split", "ranges", f"key/1{number}")
    for statement in BULK_STATEMENTS:
        retried(statement, lambda statement=statement: Sql().execute(cluster.host(), statement))
        with plain_redis(cluster.host(), db=REDIS_MODEL_DATABASE, socket_timeout=120) as client:
            retried("a large set is deleted", lambda client=client: client.delete("set"))
            retried("and stored", lambda client=client: client.zadd("set", {secrets.token_hex(8): i for i in range(3000)}))
        wait_for("a record is produced", lambda: cluster.coterie("stream", "produce", "compacted", "--key", "key", "value").code == 0)
    does(cluster, "shard", "split", "ranges", f"key/2{number}")
    # The balancer may answer a split by moving a replica back to a node, which accepts it only after a delay.
    wait_for("no replica moves", lambda: all(replica["phase"] == "active" for shard in cluster.keyspaces()["ranges"]["shards"]
                                             for replica in shard["replicas"]))
    does(cluster, "shard", "merge", "ranges", f"key/1{number}")
    does(cluster, "encryption", "rotate")


def only_damaged_nodes_are_rebuilt():
    draw = random.Random(1)
    with Cluster(4, SCRUB_INTERVAL="2s", SCRUB_RATE="32MiB", ENCRYPTION_KEY_COMMAND=f"echo {secrets.token_hex(32)}") as cluster:
        table = fill(cluster)
        does(cluster, "stream", "create", "compacted", "--set", "cleanup.policy=compact", "--set", "segment.ms=1000")
        with table.writing():
            for number, (node, while_down) in enumerate((("n1", False), ("n2", True))):
                change_much(cluster, number)
                table.step()
                damage_until_rebuilt(cluster, node, "groups", draw, while_down)
            enough = comparisons(cluster, "equal") + sum(len(one["shards"]) for one in cluster.keyspaces().values())
            wait_for("the rebuilt replicas are compared", lambda: comparisons(cluster, "equal") > enough)
        logs = "".join(log.read_text() for log in cluster.directory.glob("n*.log"))
        claim("differs from the majority" not in logs and "replicas_differ" not in logs, "sound replicas never differ")
        rebuilds = [rebuilds_of(cluster, node) for node in cluster.running]
        claim(rebuilds == [1, 1, 0, 0], "no sound node is rebuilt", rebuilds)
        table.compare("after the rebuilds")
        claim(Sql().execute(cluster.host(), "SELECT count(v) FROM bulk") == [(ROWS // 2,)], "the large table is complete")


def writes_during_a_partition_survive_the_rebuild():
    with Cluster(3, SCRUB_INTERVAL="1s", REACTORS="1") as cluster:
        keyspace = Redis(9, "leaderless", "kCells", "--shards", 2, "--write", 1, "--read", 1)
        keyspace.create(cluster)
        retried("n1 takes writes", lambda: keyspace.put(cluster.running["n1"], 0))
        does(cluster, "fault", "partition", "n1")
        with keyspace.connect(cluster.running["n1"]) as client:
            pipeline = client.pipeline(transaction=False)
            for number in range(ROWS):
                pipeline.set(f"key/{number}", "v" * 500)
            pipeline.execute()
        flip_in(cluster, "n1", "cells", random.Random(1))
        wait_for("n1 finds the damage", lambda: "state_damaged" in cluster.conditions("n1"))
        does(cluster, "fault", "heal")
        wait_for("n1 is rebuilt", lambda: rebuilds_of(cluster, "n1") and not {"state_damaged", "rebuilding"} & cluster.conditions("n1"))
        claim(len(keyspace.read(cluster.running["n1"], range(ROWS))) == ROWS, "it has all its writes")


if __name__ == "__main__":
    main(only_damaged_nodes_are_rebuilt, writes_during_a_partition_survive_the_rebuild)
