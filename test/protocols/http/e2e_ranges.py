#!/usr/bin/env python3
"""A keyspace that is partitioned by range, used by people (`coterie kv`), by plain HTTP and JSON, and by Redis clients:
transfers go over its shards while these split and merge and a node is killed, and no reader ever sees money come or go."""

import json
import random
import threading
import time
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import redis

from demo_cluster import DemoCluster, claim, does, main, wait_for
from support.redis_client import plain_redis

ACCOUNTS = ["alice", "bob", "carol", "dave", "erin", "mallory", "oscar", "trent", "victor", "walter"]
EACH = 100


def create(demo):
    """A cluster that has just started does not know yet that all its nodes have the kind."""
    done = demo.coterie("keyspace", "create", "bank", "--replication", "raft", "--partition", "range", "--split-at", "b,t",
                        "--output", "json")
    return done.json() if done.code == 0 else None


def transact(demo, node, *operations):
    """The answer to a transaction; None: it was refused, or nobody knows."""
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:7070/keyspaces/bank/txn",
                                     json.dumps({"operations": operations}).encode(), {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)
    except (urllib.error.URLError, OSError):
        return None


def connect(demo, node, keyspace="bank"):
    """A Redis client of the keyspace, which gets a database number if it has none."""
    numbers = {one["name"]: one["redis_database"] for one in demo.coterie("keyspace", "list", "--output", "json").json()}
    number = numbers[keyspace]
    if number is None:
        number = max(filter(None, numbers.values())) + 1
        altered = demo.coterie("keyspace", "alter", keyspace, "--redis-database", number)
        claim(altered.code == 0, f"{keyspace} gets a Redis database", altered)
    return plain_redis(host=demo.nodes[node]["address"], port=6379, db=number, socket_timeout=60, decode_responses=True)


def move(client, giver, taker, amount):
    """Read, decided here, and written if nobody has changed either meanwhile."""
    with client.pipeline() as pipe:
        pipe.watch(giver, taker)
        left, more = int(pipe.get(giver)) - amount, int(pipe.get(taker)) + amount
        pipe.multi()
        pipe.set(giver, left)
        pipe.set(taker, more)
        pipe.execute()


def money_is_neither_made_nor_lost():
    with DemoCluster() as demo:
        made = wait_for("bank is made", lambda: create(demo))
        claim([shard.get("begin", "") for shard in made["shards"]] == ["", "b", "t"], "it has three shards", made)
        steps = [f"put {name} {EACH}" for name in ACCOUNTS]
        wait_for("its shards have leaders", lambda: demo.coterie("kv", "txn", "bank", *steps).code == 0)
        stopping, sums, done = threading.Event(), [], []
        redis_sums, redis_done, refused = [], [], []
        clients = {node: [connect(demo, node) for _ in range(2)] for node in demo.nodes}

        wrong = []

        def note(totals, reader, balances):
            total = sum(map(int, balances.values()))
            totals.append(total)
            if total != EACH * len(ACCOUNTS):
                wrong.append((time.time(), reader, balances))

        def transfer(node):
            chance = random.Random(node)
            while not stopping.is_set():
                giver, taker = chance.sample(ACCOUNTS, 2)
                amount = chance.randrange(1, 10)
                if transact(demo, node, {"op": "add", "key": giver, "amount": -amount},
                            {"op": "add", "key": taker, "amount": amount}):
                    done.append(node)

        def watch(node):
            while not stopping.is_set():
                seen = transact(demo, node, {"op": "scan", "from": "", "to": ""})
                if seen:
                    note(sums, f"a scan at {node}", {item["key"]: item["value"] for item in seen["results"][0]["items"]})

        def transfer_by_redis(node):
            chance = random.Random(f"redis {node}")
            while not stopping.is_set():
                giver, taker = chance.sample(ACCOUNTS, 2)
                try:
                    move(clients[node][0], giver, taker, chance.randrange(1, 10))
                    redis_done.append(node)
                except redis.WatchError:
                    pass  # somebody was faster
                except (redis.RedisError, OSError) as error:
                    refused.append(error)
                    time.sleep(0.05)

        def watch_by_redis(node):
            while not stopping.is_set():
                try:
                    note(redis_sums, f"MGET at {node}", dict(zip(ACCOUNTS, clients[node][1].mget(ACCOUNTS))))
                except (redis.RedisError, OSError):
                    time.sleep(0.05)

        def change_shards():
            while not stopping.is_set():
                for what in ("split", "merge"):
                    for at in ("bp", "n"):
                        demo.coterie("shard", what, "bank", at)

        works = transfer, watch, transfer_by_redis, watch_by_redis
        threads = [threading.Thread(target=work, args=(node,)) for node in demo.nodes for work in works]
        threads.append(threading.Thread(target=change_shards))
        for thread in threads:
            thread.start()
        try:
            for victim in ("n1", "n3"):
                for what in (f"transfers before {victim} is killed", f"transfers without {victim}"):
                    counts = lambda: (len(done), len(redis_done), len(sums), len(redis_sums))
                    wanted = [count + more for count, more in zip(counts(), (20, 5, 5, 5))]
                    wait_for(what, lambda wanted=wanted: all(map(int.__ge__, counts(), wanted)), evidence=lambda: (counts(), refused[-3:]))
                    claim(demo.coterie("fault", "restart" if "without" in what else "kill", victim).code == 0, victim)
                wait_for(f"{victim} is back", lambda victim=victim: demo.ready(victim))
        finally:
            stopping.set()
            for thread in threads:
                thread.join()
        print(f"        {len(done)} transfers, {len(redis_done)} by Redis clients, {len(sums)} and {len(redis_sums)} sums", flush=True)
        claim(set(sums + redis_sums) == {EACH * len(ACCOUNTS)}, "every sum is the same", set(sums + redis_sums),
              f"{len(wrong)} are wrong, and the last scan gave {sums[-1]}", *wrong[:5])


def a_replica_that_replays_splits_has_the_latest_values():
    """A node returns during a split, and its log first brings earlier splits at the same key."""
    with DemoCluster() as demo:
        wait_for("bank is made", lambda: create(demo))

        def put(key, value):
            wait_for(f"{key} is written", lambda: transact(demo, "n1", {"op": "put", "key": key, "value": value}))

        put("oscar", "old")
        does(demo, "fault", "kill", "n3")
        for number in range(10):  # At the rate below, these make the last split take seconds.
            put(f"p{number}", "x" * 500_000)
        for what in ("split", "merge") * 2:
            does(demo, "shard", what, "bank", "n")
        put("oscar", "new")
        written_ms = demo.coterie("kv", "get", "bank", "oscar", "--output", "json").json()["time_ms"] + 1
        does(demo, "set", "move_rate", "1MiB")
        with ThreadPoolExecutor() as pool:
            split = pool.submit(does, demo, "shard", "split", "bank", "n")
            does(demo, "fault", "restart", "n3")
            split.result()

        # Each replica serves a read of three seconds ago from its own state.
        wait_for("the write is old enough", lambda: time.time() * 1000 > written_ms + 3500)
        read = json.dumps({"operations": [{"op": "get", "key": "oscar"}], "at_ms": written_ms}).encode()
        for name, node in demo.nodes.items():
            with urllib.request.urlopen(f"http://{node['address']}:7070/keyspaces/bank/txn", read, timeout=60) as response:
                result = json.load(response)["results"][0]
            claim(result.get("value") == "new", f"{name} has the latest value", result)


def a_counter_that_all_want_counts():
    with DemoCluster() as demo:
        wait_for("bank is made", lambda: create(demo))
        wait_for("it takes writes", lambda: demo.coterie("kv", "put", "bank", "visits", "0").code == 0)
        refused = []

        def add(node):
            for _ in range(15):
                if not transact(demo, node, {"op": "add", "key": "visits", "amount": 1}):
                    refused.append(node)

        threads = [threading.Thread(target=add, args=(node,)) for node in demo.nodes for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        count = demo.coterie("kv", "get", "bank", "visits").out
        claim(not refused and count == f"{15 * len(threads)}\n", "none is lost, and none refused", (refused, count))


def refusal(demo, path, body=None):
    """What a node says to a request that it must refuse: (status, members)."""
    request = urllib.request.Request(f"http://{demo.nodes['n1']['address']}:7070/keyspaces/bank/{path}",
                                     body if body is None or isinstance(body, bytes) else json.dumps(body).encode())
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


def what_cannot_be_is_refused_with_the_reason(demo):
    """Each with its code, cause, hint and outcome."""
    txn = lambda *operations, **more: {"operations": operations, **more}
    put = lambda key, value="v": {"op": "put", "key": key, "value": value}
    now = int(time.time() * 1000)
    claim(refusal(demo, "transactions/ended", {"participants": [{"url": "http://127.0.0.1:1/"}], "vote_within_ms": 100})[0] == 200,
          "one is aborted")
    for why, path, body, code, text in (
            ("a key without a byte", "txn", txn(put("")), "COT-4009", ""),
            ("a key that is too long", "txn", txn(put("k" * (1 << 20))), "COT-3004", "1048576 bytes"),
            ("a value that is too long", "txn", txn(put("k", "v" * (1 << 20))), "COT-3004", "1048576 bytes"),
            ("too many operations", "txn", txn(*[put(f"k{number}") for number in range(1001)]), "COT-4008", "1000"),
            ("a time before all history", "txn", txn({"op": "get", "key": "bob"}, at_ms=now - 3_600_000), "COT-4041", ""),
            ("a time that is yet to come", "txn", txn({"op": "get", "key": "k"}, at_ms=now + 3_600_000), "COT-0001", "yet to come"),
            ("a sum of what is no number", "txn", txn({"op": "add", "key": "alice", "amount": 1}), "COT-4011", ""),
            ("a commit after the abort", "transactions/ended", {"participants": [{"url": "http://127.0.0.1:2/"}]}, "COT-4032", "ended"),
            ("an unknown transaction", "transactions/none", None, "COT-4035", "none"),
            ("a split outside of all keys", "split", {"at": ""}, "COT-0001", "1 to"),
            ("a split where a shard begins", "split", {"at": "c"}, "COT-0001", "already"),
            ("a merge where none begins", "merge", {"at": "cc"}, "COT-0001", "No shard begins")):
        status, told = refusal(demo, path, body)
        claim(status >= 400 and told["code"] == code and text in told["message"] and told["outcome"] == "not applied"
              and told["cause"] and (told["hint"] == "") == (code in ("COT-0001", "COT-3004", "COT-4008", "COT-4009")),
              f"{why} is refused", status, told)


def many_keys_go_together(demo):
    """More than one transaction takes, in both shards; and who follows the keyspace hears of each."""
    for first in range(0, 11000, 1000):
        puts = [{"op": "put", "key": f"{'ad'[number % 2]}/{number}", "value": "x"} for number in range(first, first + 1000)]
        wait_for("a thousand keys come", lambda puts=puts: refusal(demo, "txn", {"operations": puts})[0] == 200)
    position = json.loads(refusal(demo, "feed?from=now")[1])["next"]
    gone = demo.coterie("kv", "delete", "bank", "--prefix", "a/")
    claim(gone.out == "5500 removed\n", "half of them go", gone)
    gone = demo.coterie("kv", "delete", "bank", "--prefix", "d", "--output", "json")
    claim(gone.json() == {"removed": 5500}, "and the others", gone)
    told = set()
    while len(told) < 11000:
        page = json.loads(refusal(demo, f"feed?from={position}&wait_ms=5000")[1])
        position = page["next"]
        told |= {change["key"] for change in page["changes"] if change["op"] == "d"}
    claim(demo.coterie("kv", "delete", "bank", "--prefix", "a/").out == "0 removed\n", "none is left")
    for words, reason in (((), "--prefix"), (("a", "--prefix", "a"), "--prefix")):
        no = demo.coterie("kv", "delete", "bank", *words)
        claim(no.code != 0 and reason in no.err, f"{words} is refused", no)


def people_use_it_by_hand():
    with DemoCluster(nodes=1) as demo:
        wait_for("bank is made", lambda: create_alone(demo))
        wait_for("it takes writes", lambda: demo.coterie("kv", "put", "bank", "alice", "ten euros").code == 0)
        claim(demo.coterie("kv", "get", "bank", "alice").out == "ten euros\n", "a value comes back")
        claim(demo.coterie("kv", "get", "bank", "bob").code != 0, "there is no bob")
        claim(demo.coterie("kv", "txn", "bank", "expect bob", "put bob 1", "put zoe 2").code == 0, "a condition holds")
        again = demo.coterie("kv", "txn", "bank", "expect bob", "put zoe 3")
        claim(again.code == 4 and "'bob' is not as expected" in again.err, "it does not any more", again)
        listed = demo.coterie("kv", "scan", "bank", "--from", "b")
        claim(listed.out == "bob 1\nzoe 2\n", "keys are listed in order, over shards", listed)
        backwards = demo.coterie("kv", "scan", "bank", "--from", "b", "--limit", "1", "--reverse")
        claim(backwards.out == "zoe 2\n", "the last key comes first", backwards)
        before = demo.coterie("kv", "get", "bank", "bob", "--output", "json").json()["time_ms"]
        time.sleep(0.01)
        claim(demo.coterie("kv", "delete", "bank", "bob").code == 0, "bob goes")
        past = demo.coterie("kv", "get", "bank", "bob", "--at-ms", str(before))
        claim(past.out == "1\n", "and is there in the past", past)
        old = demo.coterie("kv", "get", "bank", "bob", "--at-ms", str(before - 3_600_000))
        claim("COT-4041" in old.err, "which ends somewhere", old)
        what_cannot_be_is_refused_with_the_reason(demo)
        many_keys_go_together(demo)
        claim(demo.coterie("set", "history", "24h", "--keyspace", "bank").code == 0, "it is to reach farther back")
        told = demo.coterie("keyspace", "explain", "bank")
        claim("86400s" in told.out, "explain says how far", told)
        no = demo.coterie("set", "history", "1s", "--keyspace", "bank")
        claim(no.code != 0 and "1m to 365d" in no.err, "a second is no history", no)
        claim(demo.coterie("set", "strict", "yes", "--keyspace", "bank").code == 0, "it is to be strict")
        claim(demo.coterie("kv", "put", "bank", "strict", "1").code == 0, "which one machine can be without a clock service")
        claim(demo.coterie("kv", "delete", "bank", "strict").code == 0, "and is gone again")
        claim(demo.coterie("kv", "scan", "bank").out == "alice ten euros\nzoe 2\n", "and is gone")
        client = connect(demo, "n1")
        claim(client.get("alice") == "ten euros" and client.set("carol", "5", ex=1000), "Redis clients see the same strings")
        claim(demo.coterie("kv", "get", "bank", "carol").out == "5\n", "and people theirs")
        client.hset("basket", mapping={"milk": 2, "tea": 1})
        client.zadd("scores", {"anna": 3, "ben": 1})
        client.rpush("jobs", "a", "b")
        with client.pipeline() as pipe:  # keys of both shards
            done = pipe.hincrby("basket", "milk", 1).zincrby("scores", 5, "ben").lmove("jobs", "done", "LEFT", "RIGHT").execute()
        claim(done == [3, 6.0, "a"], "one transaction has all types", done)
        tally = "for i, k in ipairs(KEYS) do redis.call('INCRBY', k, ARGV[i]) end return redis.call('MGET', unpack(KEYS))"
        claim(client.eval(tally, 2, "a", "z", 3, 4) == ["3", "4"], "and so has a script")
        claim(sorted(client.scan_iter(count=2)) == sorted(client.keys()) and client.dbsize() == 9, "keys are listed", client.keys())
        refused = ""
        try:
            client.blpop("jobs", 1)
        except redis.ResponseError as error:
            refused = str(error)
        claim("BLPOP is refused" in refused and "use a raft keyspace" in refused and "`main`" not in refused,
              "what waits for changes says what serves it", refused)
        client.delete("basket", "scores", "jobs", "done", "a", "z", "carol")
        claim(demo.coterie("kv", "scan", "bank").out == "alice ten euros\nzoe 2\n", "and nothing is left of them")
        for words, rule in ((("--replication", "paxos", "--partition", "range"), "need raft"),
                            (("--replication", "raft", "--partition", "range", "--split-at", "t,b"), "ascending"),
                            (("--replication", "raft", "--split-at", "b"), "require partition range"),
                            (("--replication", "raft", "--partition", "range", "--shards", "4"), "as they grow")):
            no = demo.coterie("keyspace", "create", "k", *words)
            claim(no.code != 0 and rule in no.err, f"{words} is refused", no)
        other = demo.coterie("kv", "get", "main", "k", "--at-ms", 1)
        claim(other.code != 0 and "not partitioned by range" in other.err, "main has no historical reads by time", other)


def create_alone(demo):
    return demo.coterie("keyspace", "create", "bank", "--replication", "raft", "--partition", "range", "--replicas", "1",
                        "--split-at", "c").code == 0


if __name__ == "__main__":
    main(money_is_neither_made_nor_lost, a_replica_that_replays_splits_has_the_latest_values,
         a_counter_that_all_want_counts, people_use_it_by_hand)
