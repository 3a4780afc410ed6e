#!/usr/bin/env python3
"""Pipelines of drawn commands to Redis and to a node whose knobs are tiny: the replies are the same. The comparisons in C++ send one
command at a time, and reach neither batches, other reactors nor large commands. SEEDS=N runs more knob seeds."""

import os
import random

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.redis.e2e_redis_limits import Client, Error
from protocols.redis.e2e_redis_permissions import real_redis

# K: a digit, M: a member, N: an index; `*` repeats the rest of the line.
EVERYWHERE = """SET kK M; GET kK; INCR nK; MSET * kK M; DEL kK hK; DEL sK; UNLINK zK; EXISTS * kK; KEYS [khsz]?; DBSIZE; HSET hK * M N;
    HSET hK * M N; HDEL hK M M; HGETALL hK; HLEN hK; SADD sK * M; SADD sK * M; SREM sK M M; SMEMBERS sK; ZADD zK * N M; ZADD zK * N M;
    ZINCRBY zK N M; ZREM zK M M; ZRANK zK M; ZREVRANK zK M; ZRANGE zK N N; ZRANGE zK 0 -1; ZCOUNT zK N N; ZREMRANGEBYRANK zK N N;
    ZRANGEBYSCORE zK N +inf LIMIT K K; SRANDMEMBER sK 1000; SRANDMEMBER sK 2; HRANDFIELD hK -2 WITHVALUES; ZRANDMEMBER zK; RANDOMKEY"""
ORDERED = """RPUSH lK * M; LPUSH lK * M; LREM lK K M; LINSERT lK BEFORE M M; LPOS lK M COUNT 0; LINDEX lK N; LRANGE lK N N; LRANGE lK 0 -1;
    LPOP lK K; SUNIONSTORE sK sK sK; SINTERCARD 2 sK sK; ZUNIONSTORE zK 2 zK zK; ZPOPMIN zK K; COPY hK hK REPLACE; SORT lK ALPHA;
    EVAL local\tn=0\tfor\ti=1,40\tdo\tn=n+#redis.call('srandmember',KEYS[1],1)+#redis.call('smembers',KEYS[1])\tend\treturn\tn 1 sK"""
# Collections that grow out of their key records one element at a time, and chunks that split and go. I: an entry's ID.
PACKED = """HSET hK M M; SADD sK M; ZADD zK N M; RPUSH lK M; LPUSH lK M; RPOP lK; LSET lK N a-longer-value-than-others; LTRIM lK K N;
    LMOVE lK lK RIGHT LEFT; LREM lK -1 M; LPOS lK M RANK -1; COPY lK lK REPLACE; RENAME zK zK; ZREVRANGEBYSCORE zK N N WITHSCORES;
    XADD xK 1-* f M; XADD xK 1-* f M; XADD xK 1-* f M; XADD xK 1-* * M M; XADD xK MAXLEN 20 1-* f M; XDEL xK I I I; XTRIM xK MINID I;
    XRANGE xK I +; XREVRANGE xK I - COUNT 9; XREAD COUNT K STREAMS xK I; COPY xK xK REPLACE"""
KEYSPACES = {0: (None, f"{EVERYWHERE};{ORDERED};{PACKED}"),
             1: (["raft", "--partition", "range"], f"{EVERYWHERE};{ORDERED}"),
             2: (["leaderless"], EVERYWHERE)}


def drawn(rng, templates):
    head, _, repeated = rng.choice(templates).strip().partition(" * ")
    words = head.split(" ") + repeated.split() * rng.randrange(1, 25)
    fill = {"M": lambda: f"m{rng.randrange(60)}", "N": lambda: rng.randrange(-40, 40), "K": lambda: rng.randrange(3),
            "I": lambda: f"1-{rng.randrange(30)}"}
    return [words[0], *(fill[word]() if word in fill else word[0] + str(rng.randrange(2 + 20 * (word == "kK")))
                        if word[1:] == "K" else word for word in words[1:])]


def comparable(words, reply):
    if isinstance(reply, Error):
        return reply
    if words[0] in ("KEYS", "SMEMBERS") or words[-1] == "1000":
        return sorted(reply)
    if words[0] == "HGETALL":
        return dict(zip(reply[::2], reply[1::2], strict=True))
    if "RAND" in words[0]:
        return len(set(reply)) if words[0] == "SRANDMEMBER" else len(reply) if isinstance(reply, list) else reply is None
    return reply


def compare(ours, theirs, rng, templates, pipelines):
    for _ in range(pipelines):
        commands = [drawn(rng, templates) for _ in range(rng.choice((1, 3, 30)))]
        if rng.random() < 0.02:
            commands.append(["FLUSHDB"])
        for client in (ours, theirs):
            client.send(*commands)
        for words in commands:
            got, expected = comparable(words, ours.read()), comparable(words, theirs.read())
            claim(got == expected, f"{words} returns what Redis does", got, expected, f"in {commands}")


def replies_do_not_depend_on_knobs():
    for seed in range(1, int(os.environ.get("SEEDS", "1")) + 1):
        environment = {"COTERIE_KNOB_SEED": str(seed), "COTERIE_REQUEST_TIMEOUT": "120s"}
        with DemoCluster(nodes=1, options=["--production-defaults"], environment=environment) as demo, real_redis(f"{NETWORK}.99") as peer:
            for database, (replication, templates) in KEYSPACES.items():
                if replication:
                    does(demo, "keyspace", "create", f"db{database}", "--replicas", 1, "--redis-database", database, "--replication",
                         *replication)
                ours = Client(demo.nodes["n1"]["address"])
                wait_for("it serves", lambda ours=ours, number=database: ours("SELECT", number) == "OK" and ours("DBSIZE") == 0)
                peer("FLUSHDB")
                compare(ours, peer, random.Random(f"{seed} {database}"), templates.split(";"), 150 if replication else 400)


if __name__ == "__main__":
    main(replies_do_not_depend_on_knobs)
