#!/usr/bin/env python3
"""Redis clients at a node that is behind or cut off: writes see what a quorum acknowledged, and waiting clients get an error."""

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.redis.e2e_redis_limits import Client, Error
from protocols.redis.e2e_redis_permissions import BLOCKING

QUORUM = 5  # a database


def succeeds(client, *words):
    """The reply, once it is no error. A busy machine can lose a quorum for a moment."""
    return wait_for(f"{words} succeeds", lambda: not isinstance(reply := client(*words), Error) and [reply])[0]


def writes_see_what_a_quorum_acknowledged(demo):
    does(demo, "keyspace", "create", "quorum", "--replication", "leaderless", "--redis-database", QUORUM)
    n1, n2, n3 = (Client(node["address"]) for _, node in sorted(demo.nodes.items()))
    for client in (n1, n2, n3):
        succeeds(client, "SELECT", QUORUM)
        succeeds(client, "SET", "ready", 1)
    does(demo, "fault", "cut", "n1", "n3")
    keys = [f"key{i}" for i in range(40)]
    for write, remove in ((["MSET", *(word for key in keys for word in (key, 1))], ["DEL", *keys]),
                          (["HSET", "key0", "f", "v"], ["HDEL", "key0", "f"]), (["SET", "key1", 1], ["PEXPIREAT", "key1", 1]),
                          (["SET", "key2", 1], ["FLUSHDB"])):
        succeeds(n1, *write)
        succeeds(n3, *remove)
        claim(succeeds(n2, "EXISTS", *keys) == 0, f"{remove[0]} removes what {write[0]} wrote")
    succeeds(n1, "SET", "admin", 1)
    delete = ("kv", "delete", "quorum", "admin", "--endpoints", f"{demo.nodes['n3']['address']}:7070")
    wait_for("the admin API deletes", lambda: demo.coterie(*delete).code == 0, evidence=lambda: demo.coterie(*delete))
    claim(succeeds(n2, "GET", "admin") is None, "and that sees the write too")

    def pipeline():
        for key in keys:
            succeeds(n1, "SET", key, 5)
        n3.send(*(words for key in keys for words in (("INCR", key), ("DEL", key), ("INCR", key))))
        replies = [n3.read() for _ in range(3 * len(keys))]
        return not any(isinstance(reply, Error) for reply in replies) and replies
    replies = wait_for("a pipeline succeeds", pipeline)
    claim(replies == [6, 1, 1] * len(keys), "pipelined writes run in order", replies)
    does(demo, "fault", "heal")


def nobody_waits_in_silence_on_a_cut_off_node(demo):
    host = demo.nodes["n3"]["address"]
    plain = Client(host)
    succeeds(plain, "XADD", "x", "*", "f", "v")
    wait_for("there is a group", lambda: "COT" not in plain("XGROUP", "CREATE", "x", "g", "$"))
    blocked = {line: Client(host) for line in BLOCKING}
    for line, client in blocked.items():
        client.send(line.split())
    wait_for("all are blocked", lambda: f"blocked_clients:{len(BLOCKING)}\r".encode() in plain("INFO", "clients"))
    subscriber, cache = Client(host), Client(host)
    subscriber("SUBSCRIBE", "news")
    for words in (("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "cached")):
        succeeds(cache, *words)
    does(demo, "fault", "partition", "n3")
    claim(cache.read() == [b"invalidate", None], "a cache is invalidated")
    claim(subscriber.input.read() == b"", "a subscriber is disconnected")
    for line, client in blocked.items():
        reply = client.read()
        claim(isinstance(reply, Error) and "COT-1" in reply, f"{line} fails", reply)
    subscriber = Client(host)
    subscriber("SUBSCRIBE", "news")
    does(demo, "fault", "heal")
    claim(subscriber.input.read() == b"", "one that came back meanwhile is disconnected when the partition ends")


if __name__ == "__main__":
    main(writes_see_what_a_quorum_acknowledged, nobody_waits_in_silence_on_a_cut_off_node,
         cluster=DemoCluster(options=["--production-defaults"]))
