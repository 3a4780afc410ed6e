#!/usr/bin/env python3
"""Transactions and scripts return what Redis does on both sides of every threshold between small and large values.

SEEDS=N runs more knob seeds, and ROUNDS=N more transactions for each."""

import contextlib
import os
import random

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.redis.e2e_redis_knobs import EVERYWHERE, ORDERED, comparable, drawn
from protocols.redis.e2e_redis_limits import Client, Error
from protocols.redis.e2e_redis_permissions import real_redis

SEEDS = int(os.environ.get("SEEDS", "1"))
ROUNDS = int(os.environ.get("ROUNDS", "120"))
MORE = """DEL lK; RENAME lK lK; RENAME zK zK; RENAME sK sK; COPY zK zK REPLACE; COPY lK lK REPLACE; COPY sK sK REPLACE; LTRIM lK K N;
    LSET lK N M; LMOVE lK lK LEFT RIGHT; LPOS lK M RANK -1; SORT sK ALPHA STORE lK; SMOVE sK sK M; SDIFFSTORE sK sK sK; SPOP sK 1000;
    ZRANGESTORE zK zK K N; ZINTERSTORE zK 2 zK zK AGGREGATE MAX; ZREMRANGEBYSCORE zK N N; ZREMRANGEBYRANK zK 0 -1; ZREVRANGE zK N N;
    ZPOPMAX zK K; HINCRBY hK M N; EXPIRE zK 9999; PERSIST zK; APPEND bK M; SETRANGE bK 5000 M; SETBIT bK 700 1; GETRANGE bK N N;
    BITOP XOR bK bK bK; BITCOUNT bK; GETDEL bK; RENAME bK bK; COPY bK bK REPLACE; XADD xK 1-* M N; XADD xK MAXLEN 30 1-* M N;
    XTRIM xK MAXLEN 20; XRANGE xK - +; XREVRANGE xK + - COUNT 3; COPY xK xK REPLACE"""
TEMPLATES = [template for template in f"{EVERYWHERE};{ORDERED};{MORE}".split(";") if "EVAL" not in template]
CONTENTS = [[command, f"{kind}{i}", *rest] for i in range(2) for kind, command, *rest in (
    ("h", "HGETALL"), ("s", "SMEMBERS"), ("l", "LRANGE", 0, -1), ("z", "ZRANGE", 0, -1, "WITHSCORES"), ("b", "GET"), ("x", "XLEN"))]
# Its arguments are commands, each behind the number of its words.
SCRIPT = """local replies, at = {}, 1
    while at <= #ARGV do
        replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
        at = at + ARGV[at] + 1
    end
    return replies"""


def in_pipeline(client, commands):
    client.send(*commands)
    return [client.read() for _ in commands]


def in_multi(client, commands):
    return in_pipeline(client, [["MULTI"], *commands, ["EXEC"]])[-1]


def in_script(client, commands):
    return client("EVAL", SCRIPT, 0, *(word for words in commands for word in (len(words), *words)))


def compare(run, ours, theirs, commands):
    got, expected = run(ours, commands), run(theirs, commands)
    shown = f"{run.__name__}: {[words[:6] for words in commands]}"[:3000]
    claim(not isinstance(got, Error), "the transaction succeeds", str(got)[:200], shown)
    for words, one, other in zip(commands, got, expected, strict=True):
        claim(comparable(words, one) == comparable(words, other), f"{str(words)[:200]} returns what Redis does",
              str(one)[:300], str(other)[:300], shown)


@contextlib.contextmanager
def servers(knob_seed, *keyspaces):
    """Yields a client of Redis, and clients of the Redis model and of Raft keyspaces with these options."""
    environment = {"COTERIE_KNOB_SEED": str(knob_seed), "COTERIE_REQUEST_TIMEOUT": "120s"}
    with DemoCluster(nodes=1, options=["--production-defaults"], environment=environment) as demo, real_redis(f"{NETWORK}.99") as peer:
        for number, options in enumerate(keyspaces, 1):
            does(demo, "keyspace", "create", f"db{number}", "--replicas", 1, "--redis-database", number, "--replication", "raft", *options)
        clients = [Client(demo.nodes["n1"]["address"]) for _ in range(len(keyspaces) + 1)]
        wait_for("they serve", lambda: all(one("SELECT", number) == "OK" and one("DBSIZE") == 0 for number, one in enumerate(clients)))
        yield peer, clients


def drawn_transactions_do_not_depend_on_knobs():
    for seed in range(1, SEEDS + 1):
        with servers(seed, [], ["--partition", "range"]) as (peer, clients):
            # A script on ranges has a limit of wall time, which a busy machine would reach.
            for ours, runs in zip(clients, ([in_multi, in_script], [in_multi, in_script], [in_multi]), strict=True):
                rng = random.Random(f"{seed} {clients.index(ours)}")
                peer("FLUSHDB")
                for _ in range(ROUNDS * len(runs) // 2):
                    kind = rng.choice(["zK", "zK", "lK", "sK", "hK", "bK", "xK", ""])  # so that commands build on each other
                    templates = [template for template in TEMPLATES if kind in template]
                    commands = [drawn(rng, templates) for _ in range(rng.choice((3, 10, 40)))]
                    if in_script in runs and rng.random() < 0.05:
                        commands.insert(rng.randrange(len(commands)), ["FLUSHDB"])
                    compare(rng.choice(runs), ours, peer, commands)
                    compare(in_pipeline, ours, peer, CONTENTS)


def large_cases():
    """For each case, the commands before a transaction and those in it."""
    pairs = [i // 2 for i in range(4400)]
    ranks = [["ZRANK", "z", 1500], ["ZCOUNT", "z", 0, 1799], ["ZRANGE", "z", 1100, 1100], ["ZRANDMEMBER", "z"]]
    yield [], [["ZADD", "z", *pairs], *ranks]
    yield [], [["SADD", "s", *range(1200)], ["SRANDMEMBER", "s", 2]]
    yield [["RPUSH", "l", *range(2200)]], [["LPOS", "l", 2100 + i] for i in range(12)]
    yield ([*(["XADD", "x", i, "f", "v"] for i in range(1, 1201)), ["XGROUP", "CREATE", "x", "g", 0],
            ["XREADGROUP", "GROUP", "g", "a", "STREAMS", "x", ">"]], [["XAUTOCLAIM", "x", "g", "b", 0, 0, "COUNT", 1100, "JUSTID"]])
    # These sizes are part of the stored format, and so no knobs.
    value, name = "v" * 1_600_000, "n" * 270_000
    yield [], [["SET", "b", value], ["APPEND", "b", "end"], ["RENAME", "b", "c"], ["GETRANGE", "c", -5, -1], ["RPUSH", "l", 1, value],
               ["LPOS", "l", value], ["ZADD", "z", 1, name, 0, "a"], ["COPY", "z", "y"], ["ZRANK", "y", name], ["ZPOPMAX", "y"]]
    yield [["SADD", "s", *range(6000)]], [["ZUNIONSTORE", "z", 2, "s", "s"], ["ZINCRBY", "z", -1, 77], ["COPY", "z", "y"], *ranks[:3],
                                          ["ZPOPMIN", "y", 2]]
    # Last, because its tombstones make a later FLUSHDB of the stream take seconds.
    yield [["RPUSH", "l", *range(10_500)]], [["COPY", "l", "tail"], ["LTRIM", "tail", -3, -1], ["LRANGE", "tail", 0, -1]]


def transactions_cross_the_real_thresholds():
    with servers(0, []) as (peer, clients):
        for ours, runs in zip(clients, ([in_multi, in_script, in_pipeline], [in_multi]), strict=True):
            for before, commands in large_cases():
                for run in runs:
                    compare(in_pipeline, ours, peer, [["FLUSHDB"], *before])
                    compare(run, ours, peer, commands)


USES = """HGETALL h; HKEYS h; HVALS h; HRANDFIELD h; HSCAN h 0; SMEMBERS s; SRANDMEMBER s; LRANGE l 0 -1; LPOS l 2150; LREM l 1 none;
    ZRANGE z 0 -1; ZRANK z 1500; ZINCRBY z 1 7; ZINTERCARD 2 z s; DUMP h; GET w1; SETNX w1 x; SORT ids BY w*; SORT_RO ids GET w*;
    LMPOP 2 l ids LEFT; TOUCH h; EXISTS h; TYPE z; TTL l; OBJECT ENCODING s; MEMORY USAGE s; SCAN 0 TYPE hash; RANDOMKEY"""


def commands_access_the_keys_that_they_do_in_redis():
    keys, pairs = ["h", "s", "l", "z", "ids", "w1"], [i // 2 for i in range(4400)]

    def accesses(client, run, words):
        before = in_pipeline(client, [["OBJECT", "FREQ", key] for key in keys])
        run(client, [words])
        return [client("OBJECT", "FREQ", key) - old for key, old in zip(keys, before, strict=True)]

    with servers(0) as (peer, (ours,)):
        compare(in_pipeline, ours, peer, [["CONFIG", "SET", "maxmemory-policy", "allkeys-lfu", "lfu-log-factor", 0, "lfu-decay-time", 0]])
        compare(in_pipeline, ours, peer, [["HSET", "h", *pairs], ["SADD", "s", *pairs], ["RPUSH", "l", *range(2200)], ["ZADD", "z", *pairs],
                                          ["RPUSH", "ids", 1], ["SET", "w1", "1.5"]])
        cases = [(run, line.split()) for line in USES.split(";") for run in (in_pipeline, in_multi, in_script)]
        found = [(words, run.__name__, accesses(ours, run, words), accesses(peer, run, words)) for run, words in cases]
        claim(all(got == expected for *_, got, expected in found), "each key is accessed as often as in Redis",
              *(one for one in found if one[2] != one[3]))
        claim(ours("CLIENT", "NO-TOUCH", "ON") == "OK" and b"flags=T" in ours("CLIENT", "INFO"), "the client shows its mode")
        for run, words in cases:
            claim(sum(accesses(ours, run, words)) == (words[0] == "TOUCH"), "with NO-TOUCH, only TOUCH counts", words, run.__name__)
        claim(ours("SET", "new", 1) == "OK" and ours("OBJECT", "FREQ", "new") == 5, "a new key starts as any other")
        ours("RESET")
        claim(sum(accesses(ours, in_pipeline, ["GET", "w1"])) == 1, "RESET ends the mode")


if __name__ == "__main__":
    main(drawn_transactions_do_not_depend_on_knobs, transactions_cross_the_real_thresholds, commands_access_the_keys_that_they_do_in_redis)
