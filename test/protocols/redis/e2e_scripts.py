#!/usr/bin/env python3
"""What people write Redis scripts for, with redis-py as Debian has it, at all nodes of a raft keyspace and with the
leader killed in between: locks, counters that count once, rate limits. And scripts that do not end."""

import threading
from concurrent.futures import ThreadPoolExecutor

import redis
from redis.lock import Lock

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

MAIN = 1  # the demo's raft keyspace

# Adds once, however often it is sent.
ADD_ONCE = """
if redis.call('SADD', KEYS[1], ARGV[1]) == 0 then return redis.call('GET', KEYS[2]) end
local sum = (redis.call('GET', KEYS[2]) or 0) + ARGV[2]
redis.call('SET', KEYS[2], sum)
return sum
"""
# At most ARGV[1] in ARGV[2] seconds: a sorted set of when.
LIMIT = """
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - ARGV[2] * 1000000)
if redis.call('ZCARD', KEYS[1]) >= tonumber(ARGV[1]) then return 0 end
redis.call('ZADD', KEYS[1], now, now)
redis.call('EXPIRE', KEYS[1], ARGV[2])
return 1
"""


def clients(demo):
    return [plain_redis(host=node["address"], port=6379, db=MAIN, socket_timeout=60, decode_responses=True)
            for node in demo.nodes.values()]


def insist(call):
    """The answer of the first of many tries that gets one."""
    def attempt():
        try:
            return [call()]
        except redis.RedisError:
            return None
    return wait_for("a node answers", attempt)[0]


def together(works):
    """Runs them side by side; their results."""
    with ThreadPoolExecutor(len(works)) as pool:
        return list(pool.map(lambda work: work(), works))


def a_lock_is_held_by_one(a, b, c):
    first, second = Lock(a, "lock", timeout=60), Lock(b, "lock", timeout=60)
    claim(first.acquire(blocking=False) and not second.acquire(blocking=False), "one holds the lock")
    claim(first.extend(100) and c.ttl("lock") > 100, "its holder prolongs it", c.ttl("lock"))
    first.release()
    claim(second.acquire(blocking=False), "released, another takes it")
    try:
        Lock(c, "lock").release()
        claim(False, "who does not hold it cannot release it")
    except redis.exceptions.LockError:
        pass
    second.release()
    claim(c.exists("lock") == 0, "released")


def every_addition_counts_once(demo, everywhere):
    each, writers = 60, 6
    leader = demo.leader()
    half = threading.Barrier(writers + 1, timeout=600)  # nobody waits for one that has failed

    def writer(me):
        def add():
            for i in range(each):
                if i == each // 2:
                    half.wait()
                # Its own node may be the one that is killed: then the next.
                tries = iter(range(me, 10**9))
                insist(lambda: everywhere[next(tries) % len(everywhere)].register_script(ADD_ONCE)(
                    keys=["done", "sum"], args=[f"{me}-{i}", me]))
        return add

    def killer():
        half.wait()
        done = demo.coterie("fault", "kill", leader)
        claim(done.code == 0, "the leader is killed", done)

    together([killer] + [writer(me) for me in range(1, writers + 1)])
    expected = each * sum(range(1, writers + 1))
    alive = everywhere[0 if leader != "n1" else 1]
    got = insist(lambda: alive.get("sum"))
    claim(int(got) == expected, f"the sum is {expected}, with {leader} killed in between", got)
    return leader


def a_limit_holds_over_all_nodes(everywhere):
    limit = 20

    def ask(c):
        script = c.register_script(LIMIT)
        return lambda: sum(insist(lambda: script(keys=["limit"], args=[limit, 600])) for _ in range(15))
    allowed = sum(together([ask(c) for c in everywhere for _ in range(2)]))
    claim(allowed == limit, f"{limit} of {30 * len(everywhere)} are let through", allowed)


def an_endless_script_ends_alone(a, b):
    a.set("before", 1)
    a.config_set("script-cpu-limit", 300)
    try:
        a.eval("redis.call('SET', 'before', 2) while true do redis.pcall('NONE') end", 0)
        claim(False, "an endless script is refused")
    except redis.ResponseError as error:
        claim("COT-3004" in str(error) and "not applied" in str(error), "with the bound", error)
    claim(a.get("before") == b.get("before") == "1", "it changed nothing", a.get("before"))


def all_of_it():
    with DemoCluster(nodes=3) as demo:
        everywhere = clients(demo)
        wait_for("all nodes serve", lambda: all(insist(c.ping) and insist(lambda c=c: c.dbsize()) >= 0 for c in everywhere))
        a, b, c = everywhere
        a_lock_is_held_by_one(a, b, c)
        kept = a.script_load("return {KEYS[1], ARGV[1]}")
        claim(b.evalsha(kept, 1, "k", "v") == ["k", "v"], "a script that one node was given, another knows")
        an_endless_script_ends_alone(b, c)
        held = Lock(a, "held", timeout=600)
        claim(held.acquire(blocking=False), "a lock is taken before the leader dies")
        dead = every_addition_counts_once(demo, everywhere)
        alive = [c for name, c in zip(demo.nodes, everywhere) if name != dead]
        a_limit_holds_over_all_nodes(alive)
        held.redis = alive[-1]
        held.release()
        claim(demo.coterie("fault", "restart", dead).code == 0, f"{dead} comes back")
        back = everywhere[list(demo.nodes).index(dead)]
        claim(insist(lambda: back.evalsha(kept, 1, "k", "v")) == ["k", "v"], "and knows the script")
        sums = [insist(lambda c=c: c.get("sum")) for c in everywhere]
        claim(len(set(sums)) == 1, "all agree", sums)


if __name__ == "__main__":
    main(all_of_it)
