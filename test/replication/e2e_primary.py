#!/usr/bin/env python3
"""Keyspaces with one primary, seen by unmodified Redis clients: what a cut-off one took alone, how one changes its promise
while it serves, and what is said of it. Killed primaries are in failover.py."""

import contextlib
import os
import signal
import threading
import time

import redis

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

KEYSPACES = {"stock": ("sync",), "orders": ("semi-sync", "--copies", "1"), "clicks": ("async",)}


def create(demo, name, ack):
    """A cluster that has just started does not know yet that all its nodes have the kind."""
    done = demo.coterie("keyspace", "create", name, "--replication", "primary", "--ack", *ack, "--output", "json")
    return done.json() if done.code == 0 else None


def leadership(demo, keyspace):
    listed = demo.coterie("keyspace", "list", "--output", "json")
    found = [one for one in listed.json() if one["name"] == keyspace] if listed.code == 0 else []
    return found[0]["shards"][0]["leadership"] if found else {}


def eventually(client, key):
    """What the node that is asked has itself."""
    with client.client() as connection:
        connection.execute_command("COTERIE", "READ", "eventual")
        return connection.get(key)


def what_a_cut_off_async_primary_took_is_listed():
    with DemoCluster() as demo:
        made = wait_for("clicks is made", lambda: create(demo, "clicks", KEYSPACES["clicks"]))
        old = wait_for("it has a primary", lambda: leadership(demo, "clicks")["primary"])
        connect = lambda name: plain_redis(host=demo.nodes[name]["address"], port=6379, db=made["redis_database"],
                                           socket_timeout=60, decode_responses=True)
        claim(connect(old).set("before", "1"), "a write before the partition")
        wait_for("its copies have it", lambda: all(eventually(connect(name), "before") == "1" for name in demo.nodes))
        acknowledged = {}

        def write():
            """Until it may not answer any more, since another leads or is about to."""
            connection = connect(old)
            with contextlib.suppress(redis.RedisError):
                while connection.set(f"cut/{len(acknowledged)}", f"v{len(acknowledged)}"):
                    acknowledged[f"cut/{len(acknowledged)}"] = f"v{len(acknowledged)}"
                    time.sleep(0.002)  # all that is lost is to have room in the list

        writer = threading.Thread(target=write)
        writer.start()
        wait_for("it takes writes", lambda: acknowledged)
        claim(demo.coterie("fault", "partition", old).code == 0, f"{old} is cut off")
        writer.join()
        new = wait_for("another leads", lambda: leadership(demo, "clicks").get("primary") not in (None, old)
                       and leadership(demo, "clicks")["primary"])
        wait_for("its successor takes writes", lambda: connect(new).set("after", "1"))
        claim(demo.coterie("fault", "heal").code == 0, "the partition ends")
        wait_for("the old primary follows", lambda: len(leadership(demo, "clicks")["in_sync"]) == 3)
        lost = demo.coterie("keyspace", "lost", "clicks", "--output", "json").json()["newest"]
        there = dict(zip(acknowledged, connect(new).mget(acknowledged)))
        alone = {value for key, value in acknowledged.items() if there[key] is None}
        claim(alone, "an async primary goes on alone for a moment", len(acknowledged))
        claim(alone <= {write["value"] for write in lost}, "all that it took alone is listed", lost)
        claim(len(lost) <= len(alone) + 1, "and nothing else, but for the one that was not answered", lost)
        for name in demo.nodes:
            claim(connect(name).mget("before", "after") == ["1", "1"] and dict(zip(acknowledged, connect(name).mget(acknowledged))) == there,
                  f"{name} has what its successor has")


def lost_writes_are_readable_and_outlive_a_drain():
    with DemoCluster(nodes=4) as demo:
        made = wait_for("clicks is made", lambda: create(demo, "clicks", KEYSPACES["clicks"]))
        wait_for("all are in sync", lambda: len(leadership(demo, "clicks")["in_sync"]) == 3)
        old = leadership(demo, "clicks")["primary"]
        client = plain_redis(host=demo.nodes[old]["address"], port=6379, db=made["redis_database"], socket_timeout=60)
        client.set("before", "1")
        shard = next(one for one in demo.coterie("keyspace", "list", "--output", "json").json() if one["name"] == "clicks")["shards"][0]
        copies = ",".join(replica["name"] for replica in shard["replicas"] if replica["name"] != old)
        pid = next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == old)
        # Nothing reaches the copies any more. The writes follow at once, while the primary's lease lasts.
        claim(demo.coterie("fault", "delay", old, copies, "5s").code == 0, "the log is held back")
        client.pipeline().hset("user", "name", "Ann").sadd("tags", "red").zadd("rank", {"ann": 2.5}).rpush("jobs", "first").execute()
        os.kill(pid, signal.SIGSTOP)  # before it takes the silent copies out of sync, which would leave no successor
        claim(demo.coterie("fault", "kill", old).code == 0, f"{old} dies")
        wait_for("another leads", lambda: leadership(demo, "clicks").get("primary") not in (None, old))
        claim(demo.coterie("fault", "restart", old).code == 0, f"{old} comes back")
        expected = {"user": "field name = Ann", "tags": "member red", "rank": "member ann with score 2.5", "jobs": "list element first"}

        def listed():
            rows = [line.split() for line in demo.coterie("keyspace", "lost", "clicks").out.partition("lost value\n")[2].splitlines()]
            return {row[0]: " ".join(row[2:]) for row in rows}
        wait_for("the lost changes are listed by their Redis keys", lambda: listed() == expected, evidence=listed)
        drained = demo.coterie("node", "drain", old, "--wait", timeout=300)
        claim(drained.code == 0, f"{old} is drained", drained)
        claim(listed() == expected, "the nodes that stay list them", listed())


def copies_elsewhere_have_the_log_from_each_other():
    with DemoCluster(nodes=4, options=("--sites", 2)) as demo:  # n1 and n2, n3 and n4
        made = wait_for("stock is made", lambda: create(demo, "stock", ("semi-sync", "--copies", "1", "--replicas", "4")))
        wait_for("all are in sync", lambda: len(leadership(demo, "stock")["in_sync"]) == 4)
        primary = leadership(demo, "stock")["primary"]
        relay, behind = ("n3", "n4") if primary in ("n1", "n2") else ("n1", "n2")
        passes = f"{relay} passes the log on to {behind}"
        wait_for(f"{passes}", lambda: passes in " ".join(demo.coterie("status").out.split()))
        connect = lambda name: plain_redis(host=demo.nodes[name]["address"], port=6379, db=made["redis_database"],
                                           socket_timeout=60, decode_responses=True)
        claim(connect(primary).set("x", "1"), "a write")
        wait_for("the copy behind it has it", lambda: eventually(connect(behind), "x") == "1")
        claim(demo.coterie("fault", "partition", relay).code == 0, f"{relay} is cut off")
        claim(connect(primary).set("x", "2"), "writes go on")
        wait_for("the other copy gets them all the same", lambda: eventually(connect(behind), "x") == "2")
        wait_for("and counts", lambda: behind in leadership(demo, "stock")["in_sync"])


def a_write_with_fewer_copies_is_told_so():
    """By WAIT, at every node that is left."""
    with DemoCluster() as demo:
        made = wait_for("orders is made", lambda: create(demo, "orders", ("semi-sync", "--copies", "2", "--on-timeout", "degrade")))
        wait_for("all are in sync", lambda: len(leadership(demo, "orders")["in_sync"]) == 3)
        connect = lambda name: plain_redis(host=demo.nodes[name]["address"], port=6379, db=made["redis_database"], socket_timeout=60)
        copies = lambda name, wanted, ms: (connect(name).set("x", "1"), connect(name).wait(wanted, ms))[1]
        claim([copies(name, 2, 5000) for name in demo.nodes] == [2, 2, 2], "two copies have it")
        primary = leadership(demo, "orders")["primary"]
        lost = next(name for name in demo.nodes if name != primary)
        claim(demo.coterie("fault", "kill", lost).code == 0, f"{lost} is killed")
        wait_for("writes go on with one copy", lambda: len(leadership(demo, "orders").get("in_sync", ())) == 2)
        left = [name for name in demo.nodes if name != lost]
        claim([copies(name, 2, 200) for name in left] == [1, 1], "whoever asks is told that one has it")
        claim("fewer than writes are to have" in " ".join(demo.coterie("status").out.split()), "and so is who looks", demo.coterie("status"))
        claim(demo.coterie("fault", "restart", lost).code == 0, f"{lost} comes back")
        wait_for("two have it again", lambda: copies(primary, 2, 5000) == 2)


def what_it_promises_changes_while_it_serves():
    with DemoCluster() as demo:
        made = wait_for("clicks is made", lambda: create(demo, "clicks", KEYSPACES["clicks"]))
        client = plain_redis(host=demo.nodes["n1"]["address"], port=6379, db=made["redis_database"], socket_timeout=60,
                             decode_responses=True)
        wait_for("all are in sync", lambda: len(leadership(demo, "clicks")["in_sync"]) == 3)
        for number, ack in enumerate((("semi-sync", "--copies", "2"), ("sync",), ("async",), ("sync",))):
            altered = demo.coterie("keyspace", "alter", "clicks", "--ack", *ack)
            claim(altered.code == 0 and f"ack {ack[0]}" in altered.out, f"it becomes {ack[0]}", altered)
            claim(client.set("x", number) and client.get("x") == str(number), "and serves")
        altered = demo.coterie("keyspace", "alter", "clicks", "--read-level", "eventual", "--output", "json")
        claim(altered.code == 0 and altered.json()["read_level"] == "eventual", "reads may ask for less", altered)
        wait_for("connections that are there follow", lambda: "eventual" in str(client.execute_command("COTERIE KEYSPACE")))
        explained = demo.coterie("keyspace", "explain", "clicks")
        claim("Default read level" in explained.out, "and it is explained", explained)
        for words, rule in ((("--replication", "raft"), "copy the data"), (("--shards", "2"), "by hash"),
                            (("--copies", "1"), "is for semi-sync"), (("--replicas", "9"), "nodes are available")):
            refused = demo.coterie("keyspace", "alter", "clicks", *words)
            claim(refused.code != 0 and rule in refused.err, f"{words} is refused with the reason", refused)
        refused = demo.coterie("keyspace", "create", "l", "--replication", "leaderless", "--read-level", "causal")
        claim(refused.code == 6 and "level is session" in refused.err, "a level that is not kept is refused", refused)


def what_it_promises_is_explained_and_contradictions_are_refused():
    with DemoCluster(nodes=1) as demo:
        for name, ack in KEYSPACES.items():
            said = demo.coterie("keyspace", "explain", name, "--replication", "primary", "--ack", *ack)
            claim(said.code == 0 and "\nReplication\n" in said.out, f"{name} is explained", said)
        for words, rule in ((("--ack", "async", "--copies", "2"), "is for semi-sync"),
                            (("--ack", "semi-sync", "--copies", "3"), "copies is at most 2"),
                            (("--write", "2"), "ack sets which")):
            refused = demo.coterie("keyspace", "create", "k", "--replication", "primary", *words)
            claim(refused.code != 0 and rule in refused.err, f"{words} is refused", refused)
        other = demo.coterie("keyspace", "lost", "main")
        claim(other.code != 0 and "no primary" in other.err, "a raft keyspace loses nothing so", other)


if __name__ == "__main__":
    main(what_a_cut_off_async_primary_took_is_listed, lost_writes_are_readable_and_outlive_a_drain,
         copies_elsewhere_have_the_log_from_each_other, a_write_with_fewer_copies_is_told_so,
         what_it_promises_changes_while_it_serves, what_it_promises_is_explained_and_contradictions_are_refused)
