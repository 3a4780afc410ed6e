#!/usr/bin/env python3
"""Failover and monitoring for Redis clients: unmodified redis-py finds a node through the Sentinel commands and goes on when that node is
killed or cut off; a cut-off node tells health checks; INFO, CONFIG and MODULE give monitoring tools the right numbers."""

import functools

from redis.sentinel import Sentinel

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import PLAIN, plain_redis

NAME = "mymaster"


def addresses(demo):
    return {name: node["address"] for name, node in demo.nodes.items()}


def direct(demo, node, **options):
    return plain_redis(addresses(demo)[node], decode_responses=True, socket_timeout=60, **options)


def fault(demo, *words):
    done = demo.coterie("fault", *words)
    claim(done.code == 0, f"fault {' '.join(words)}", done)


def agreed_master(demo, nodes):
    """The name of the node that all these nodes present as the master, once it is one of them."""

    def agreed():
        told = {tuple(direct(demo, node).execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME) or ()) for node in nodes}
        return next((node for node in nodes if told == {(addresses(demo)[node], "6379")}), None)

    return wait_for("the nodes agree on a master", agreed)


def through_sentinel(demo, first):
    """A client that asks this node first. Its data connection has no timeout, so only the server can make it reconnect."""
    order = sorted(addresses(demo), key=lambda node: node != first)
    sentinel = Sentinel([(addresses(demo)[node], 6379) for node in order], sentinel_kwargs={**PLAIN, "socket_timeout": 60}, **PLAIN)
    return sentinel, sentinel.master_for(NAME, decode_responses=True)


def monitoring_figures(demo):
    client = direct(demo, "n1")
    claim(client.config_get("databases") == {"databases": "16"} and client.module_list() == [], "as a new Redis server")
    for name, number, *words in (("far", 40, "--replicas", "1"), ("ranges", 2, "--partition", "range")):
        made = demo.coterie("keyspace", "create", name, "--replication", "raft", "--redis-database", number, *words)
        claim(made.code == 0, "a keyspace is created", made)
    wait_for("every database is below `databases`", lambda: client.config_get("databases") == {"databases": "41"})
    for number in (0, 2, 40):
        writer = direct(demo, "n1", db=number)
        wait_for("the keyspace serves", lambda writer=writer: writer.set("plain", 1))
        writer.set("overwritten", 1, ex=1000)
        writer.set("overwritten", 2)
        writer.set("string", 1, ex=1000)
        writer.hset("hash", "a", 1)
        writer.expire("hash", 3000)
        writer.hset("fields", "a", 1)
        writer.execute_command("HEXPIRE", "fields", 1000, "FIELDS", 1, "a")
        writer.set("brief", 1, px=1)
        wait_for("a key expires", lambda writer=writer: writer.get("brief") is None)
    for node in demo.nodes:  # two of them have no replica of database 40
        shown = functools.partial(direct(demo, node).info, "keyspace")
        wait_for(
            f"{node} counts keys with a TTL",
            lambda shown=shown: [(one["keys"], one["expires"]) for one in shown().values()] == [(5, 2)] * 3,
            evidence=shown,
        )
        claim(all(1_000_000 < one["avg_ttl"] <= 2_001_000 for one in shown().values()), "avg_ttl is their mean", shown())
    made = demo.coterie("keyspace", "create", "merged", "--replication", "leaderless", "--redis-database", 3)
    claim(made.code == 0, "a leaderless keyspace is created", made)
    writer = direct(demo, "n1", db=3)
    wait_for("it serves", lambda: writer.set("plain", 1) and writer.set("string", 1, ex=1000))
    wait_for("its TTLs are counted too", lambda: writer.info("keyspace")["db3"]["expires"] == 1)
    expired = [direct(demo, node).info("stats")["expired_keys"] for node in demo.nodes]
    claim(sum(expired) == 3, "each expired key is counted by one node", expired)


def the_master_is_killed(demo):
    master = agreed_master(demo, list(demo.nodes))
    others = [node for node in demo.nodes if node != master]
    sentinel, client = through_sentinel(demo, master)
    claim(
        sorted(sentinel.discover_slaves(NAME)) == sorted((addresses(demo)[node], 6379) for node in others), "the other nodes are replicas"
    )
    witness = direct(demo, others[0])
    claim(len(witness.sentinel_sentinels(NAME)) == 2, "and each node names the other sentinels")
    claim(witness.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other") is None, "an unknown name has no address")
    events = witness.pubsub(ignore_subscribe_messages=True)
    events.subscribe("+switch-master")
    wait_for("a write through Sentinel", lambda: client.set("before", "kept"))
    fault(demo, "kill", master)
    wait_for("the same client writes again", lambda: client.set("after", 1))
    claim(client.get("before") == sentinel.slave_for(NAME, decode_responses=True).get("before") == "kept", "nothing is lost")
    successor = agreed_master(demo, others)
    wait_for(
        "subscribers hear of the switch",
        lambda: (events.get_message(timeout=1) or {}).get("data", "").endswith(f" 6379 {addresses(demo)[successor]} 6379"),
    )
    fault(demo, "restart", master)


def the_master_is_cut_off(demo):
    master = agreed_master(demo, list(demo.nodes))
    others = [node for node in demo.nodes if node != master]
    _, client = through_sentinel(demo, others[0])
    wait_for("a write through Sentinel", lambda: client.set("before", "kept"))
    fault(demo, "partition", master)
    alone = direct(demo, master)
    wait_for("ROLE says so", lambda: alone.execute_command("ROLE")[0] == "slave")
    info = alone.info()
    claim((info["role"], info["master_link_status"], info["healthy"]) == ("slave", "down", 0), "and INFO", info)
    claim(alone.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", NAME) is None, "it names no master")
    wait_for("the client that was connected to it writes again", lambda: client.set("after", 2))
    wait_for("so does one that asks it first", lambda: through_sentinel(demo, master)[1].set("after", 3))
    fault(demo, "heal")
    wait_for("it is healthy again", lambda: alone.info("replication")["role"] == "master")


if __name__ == "__main__":
    main(monitoring_figures, the_master_is_killed, the_master_is_cut_off, cluster=DemoCluster(options=["--production-defaults"]))
