#!/usr/bin/env python3
"""Writes run at the leader, and large commands, long strings and long scripts are atomic without holding up other clients.

MEMBERS and JOBS set the sizes; `make test-long` uses a million members and 100,000 BullMQ jobs."""

import os
import subprocess
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import redis

from claims import skip
from demo_cluster import BINARY, DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

MAIN = 1  # the demo's raft keyspace
MEMBERS = int(os.environ.get("MEMBERS", 12_000))
JOBS = int(os.environ.get("JOBS", 1_500))
STRING_BYTES = 64 << 20 if MEMBERS >= 1_000_000 else 5 << 20


def connect(demo, name):
    return plain_redis(demo.nodes[name]["address"], db=MAIN, socket_timeout=900)


def leader_and_follower(demo):
    leader = demo.leader()
    return leader, next(name for name in demo.nodes if name != leader)


def metric(demo, node, name):
    text = urllib.request.urlopen(f"http://{demo.nodes[node]['address']}:7070/metrics", timeout=100).read().decode()
    values = [float(line.split()[-1]) for line in text.splitlines() if line.startswith((name + " ", name + "{"))]
    claim(values, f"the metric {name} exists")
    return sum(values)


def beside(step, work):
    """Calls `step` with 0, 1, ... for as long as `work` runs. Returns the result of `work` and those of the steps."""
    done, results = threading.Event(), []

    def repeat():
        while not done.wait(0.002):
            results.append(step(len(results)))

    with ThreadPoolExecutor(1) as pool:
        steps = pool.submit(repeat)
        try:
            wait_for("the other client has begun", lambda: results or steps.done())
            return work(), results
        finally:
            done.set()
            steps.result()


def error_of(call):
    try:
        return f"no error: {call()!r:.100}"
    except redis.ResponseError as error:
        return str(error)


def a_value_enters_the_log_once(demo):
    leader, follower = leader_and_follower(demo)
    for node in (leader, follower):
        before = metric(demo, leader, "coterie_raft_proposed_bytes_total")
        connect(demo, node).set("once", os.urandom(100_000))
        written = metric(demo, leader, "coterie_raft_proposed_bytes_total") - before
        claim(100_000 < written < 150_000, f"a SET of 100,000 bytes through {node} is logged once", written)


def a_busy_key_starves_no_follower(demo):
    leader, follower = (connect(demo, name) for name in leader_and_follower(demo))
    for first in range(0, 6000, 2000):
        leader.rpush("queue", *range(first, first + 2000))
    leader.zadd("window", {i: i for i in range(4000)})
    removed, _ = beside(lambda _: leader.rpush("queue", "more"), lambda: follower.lrem("queue", 0, 100))
    claim(removed == 1, "LREM is answered beside a writer of its list", removed)
    removed, _ = beside(lambda i: leader.zadd("window", {"now": 1e9 + i}), lambda: follower.zremrangebyscore("window", 0, 2999))
    claim(removed == 3000, "so is ZREMRANGEBYSCORE", removed)


def large_commands_are_atomic(demo):
    leader, follower = (connect(demo, name) for name in leader_and_follower(demo))
    elections = sum(metric(demo, name, "coterie_raft_term") for name in demo.nodes)
    names = [f"m{i}" for i in range(MEMBERS)]
    cases = [
        (("ZADD", "building", *[word for i, name in enumerate(names) for word in (i, name)]), MEMBERS, ("ZCARD", "building"), MEMBERS),
        (("RENAME", "building", "live"), True, ("ZCARD", "live"), MEMBERS),
        (("ZREMRANGEBYSCORE", "live", 0, MEMBERS - 11), MEMBERS - 10, ("ZCOUNT", "live", 0, 5), 0),
        (("SADD", "visitors", *names), MEMBERS, ("SCARD", "visitors"), MEMBERS),
        (("SUNIONSTORE", "all", "visitors"), MEMBERS, ("SCARD", "all"), MEMBERS),
        (("SPOP", "all", MEMBERS - 1), MEMBERS - 1, ("SCARD", "all"), 1),
        (("MSET", *[word for name in names for word in (name, name)]), True, ("EXISTS", names[0], names[-1]), 2),
    ]
    for words, reply, probe, after in cases:
        before, began = leader.execute_command(*probe), time.monotonic()
        got, seen = beside(lambda _, probe=probe: (leader.incr("beside"), leader.execute_command(*probe))[1],
                           lambda words=words: follower.execute_command(*words))
        print(f"{words[0]} of {MEMBERS}: {time.monotonic() - began:.1f} s, beside {len(seen)} other writes")
        claim((len(got) if words[0] == "SPOP" else got) == reply, f"the reply of {words[0]}", str(got)[:200])
        claim(set(seen) <= {before, after} and follower.execute_command(*probe) == after, f"{words[0]} is all or nothing", set(seen))
    claim(follower.zrange("live", 0, -1) == [name.encode() for name in names[-10:]], "the rest of the sorted set is intact")
    claim(sum(metric(demo, name, "coterie_raft_term") for name in demo.nodes) == elections, "there was no election")


def writers_of_its_key_wait_for_a_large_command(demo):
    leader, follower = (connect(demo, name) for name in leader_and_follower(demo))
    for first in range(0, 12_000, 4000):
        leader.zadd("busy", {i: i for i in range(first, first + 4000)})
    pipeline = follower.pipeline(transaction=False).set("order", 1).zremrangebyscore("busy", 0, 11_999).append("order", 2).get("order")
    replies, added = beside(lambda i: leader.zadd("busy", {f"new{i}": 1e9}), pipeline.execute)
    claim(replies == [True, 12_000, 2, b"12"], "a pipeline keeps its order around a large command", replies)
    claim(follower.zcard("busy") == len(added), "no write beside it is lost", len(added))


def long_strings_behave_like_others(demo):
    leader, follower = (connect(demo, name) for name in leader_and_follower(demo))
    value = os.urandom(STRING_BYTES)
    claim(follower.set("long", value[:-3], ex=10_000) and follower.append("long", value[-3:]) == len(value), "SET and APPEND")
    claim(follower.rename("long", "moved") and leader.get("moved") == value, "RENAME and GET")
    claim(leader.type("moved") == b"string" and leader.ttl("moved") > 0 and leader.keys("mov*") == [b"moved"], "TYPE, TTL and KEYS")
    claim(follower.set("moved", value[:2 << 20]) and leader.get("moved") == value[:2 << 20] and leader.ttl("moved") == -1, "it shrinks")
    claim(leader.set("moved", "short") and follower.get("moved") == b"short", "a short string replaces it")
    claim(leader.setbit("moved", 8 * (3 << 20), 1) == 0 and leader.getrange("moved", 0, 5) == b"short\0", "SETBIT makes it long again")
    claim(leader.delete("moved") == 1 and leader.hset("moved", "f", 1) == 1 and leader.hlen("moved") == len(leader.hgetall("moved")),
          "DEL leaves no chunk behind")
    claim("maximum allowed size" in error_of(lambda: leader.setrange("over", 64 << 20, "x")), "a string has at most 64 MiB")
    claim(follower.hset("fields", "f", value) == 1 and leader.hget("fields", "f") == value, "a field's value is as long as a string")
    claim(leader.rpush("jobs", value) == 1 and follower.lpop("jobs") == value, "so is an element of a list")
    claim("COT-3004" in error_of(lambda: leader.sadd("over", value[:3 << 20])), "in the etcd model a member has at most 2 MiB")


def scripts_have_a_cpu_limit(demo):
    leader, follower = (connect(demo, name) for name in leader_and_follower(demo))
    claim(follower.config_get("script-cpu-limit") == {"script-cpu-limit": "5000"}, "the default")
    claim(follower.eval("local n = 0 for i = 1, 1e7 do n = n + 1 end return redis.call('INCRBY', 'sum', n)", 0) == 10**7, "a long script")
    claim("between 1 and" in error_of(lambda: leader.config_set("script-cpu-limit", 0)), "the limit cannot be turned off")
    leader.config_set("script-cpu-limit", 500)
    endless = "redis.call('DEL', 'sum') while true do end"
    error, _ = beside(lambda _: leader.incr("beside"), lambda: error_of(lambda: follower.eval(endless, 0)))
    claim("500 ms of CPU" in error and "not applied" in error and leader.exists("sum"), "an endless script has no effect", error)
    leader.config_set("script-cpu-limit", 5000)


def bullmq_drains_its_queue(demo):
    modules = BINARY.parent / "redis_software/javascript/node_modules"
    if not (modules / "bullmq").exists():
        return skip("BullMQ was not fetched")
    script = Path(__file__).resolve().parents[2] / "redis_software/bullmq_drain.js"
    address = demo.nodes[leader_and_follower(demo)[1]]["address"]
    done = subprocess.run(["node", script, address, str(MAIN), str(JOBS)], env={**os.environ, "NODE_PATH": str(modules)},
                          capture_output=True, text=True, timeout=1500)
    print(done.stdout, end="")
    claim(done.returncode == 0, f"{JOBS} jobs are drained", done.stderr[-1000:])


def a_follower_learns_the_outcome_from_its_log(demo):
    victim, name = leader_and_follower(demo)
    follower = connect(demo, name)
    text = "return redis.call('INCR', KEYS[1])"
    sha1 = follower.register_script(text).sha
    follower.eval(text, 1, "warm")

    def count(i):
        while True:
            try:
                return follower.evalsha(sha1, 1, f"count{i}")
            except redis.ResponseError as error:
                claim("not applied" in str(error), "no outcome is unknown, and the script is not forgotten", error)

    def kill():
        claim(demo.coterie("fault", "kill", victim).code == 0, "the leader is killed")
        return count("-after")

    def counters(left):
        return beside(lambda _: count(left), lambda: counters(left - 1)) if left else (kill(), [1])

    result = counters(4)
    while isinstance(result, tuple):
        result, counted = result
        claim(counted == list(range(1, len(counted) + 1)), "each increment happens once and has its own reply", counted[-20:])


if __name__ == "__main__":
    main(a_value_enters_the_log_once, a_busy_key_starves_no_follower, large_commands_are_atomic,
         writers_of_its_key_wait_for_a_large_command, long_strings_behave_like_others, scripts_have_a_cpu_limit, bullmq_drains_its_queue,
         a_follower_learns_the_outcome_from_its_log, cluster=DemoCluster())
