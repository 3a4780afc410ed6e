#!/usr/bin/env python3
"""The faults of a demo that imitate a machine's: power cuts, full disks and wrong clocks; and the partitions without a clear majority."""

import contextlib
import http.client
import itertools
import json
import threading

import redis

from demo_cluster import DemoCluster, claim, does, main, wait_for
from support.redis_client import plain_redis

RAFT, QUORUM_FSYNC, INTERVAL = 1, 20, 21  # Redis databases
ALL = "n1,n2,n3"


def request(demo, node, method, target, body=None, port=7070):
    with contextlib.closing(http.client.HTTPConnection(demo.nodes[node]["address"], port, timeout=120)) as connection:
        connection.request(method, target, body)
        response = connection.getresponse()
        return response.status, response.read()


def client(demo, database, node="n1"):
    return plain_redis(demo.nodes[node]["address"], db=database, socket_timeout=60)


def eventually(what, call):
    """The result of `call` once it does not fail."""
    def attempt():
        with contextlib.suppress(redis.RedisError):
            return [call()]
    return wait_for(what, attempt)[0]


def power_cut(demo):
    """Of all nodes, which then start again."""
    cut = demo.coterie("fault", "power-cut", "--output", "json")
    claim(cut.code == 0 and cut.json()["done"] == list(demo.nodes), "the power of every node is cut", cut)
    claim(all(demo.process_gone(name) for name in demo.nodes), "no node runs without power")
    does(demo, "fault", "restart", ",".join(demo.nodes))
    return cut


def lost_in_power_cut(demo, databases, prefix):
    """Writes until the power is cut, and returns the number of acknowledged keys that each database has lost."""
    acknowledged = {database: [] for database in databases}

    def write(database):
        connection = client(demo, database)
        with contextlib.suppress(redis.RedisError):
            for number in itertools.count():
                connection.set(f"{prefix}{number}", number)
                acknowledged[database].append(f"{prefix}{number}")
                if stopping.wait(0.002):
                    return

    for database in databases:
        eventually("the keyspace takes writes", lambda database=database: client(demo, database).set("first", 1))
    stopping = threading.Event()
    writers = [threading.Thread(target=write, args=(database,)) for database in databases]
    for writer in writers:
        writer.start()
    try:
        wait_for("writes are acknowledged", lambda: all(len(keys) >= 30 for keys in acknowledged.values()))
        power_cut(demo)
    finally:
        stopping.set()
        for writer in writers:
            writer.join()
    return [eventually("the keyspace serves", lambda d=database, k=keys: client(demo, d).mget(k)).count(None)
            for database, keys in acknowledged.items()]


def create_leaderless(demo, name, database, durability):
    does(demo, "keyspace", "create", name, "--replication", "leaderless", "--read", 3, "--write", 2, "--shards", 1,
         "--durability", durability, "--redis-database", database)


def a_power_cut_loses_only_what_was_not_synced(demo):
    create_leaderless(demo, "synced", QUORUM_FSYNC, "quorum-fsync")
    create_leaderless(demo, "unsynced", INTERVAL, "interval")
    content = bytes(range(256)) * 4096
    wait_for("a bucket is created", lambda: request(demo, "n1", "PUT", "/bucket", port=9000)[0] in (200, 409))
    wait_for("an object is stored", lambda: request(demo, "n1", "PUT", "/bucket/object", content, port=9000)[0] == 200)
    lost = lost_in_power_cut(demo, [RAFT, QUORUM_FSYNC], "key")
    claim(lost == [0, 0], "keyspaces that sync before they acknowledge lose nothing", lost)
    wait_for("the object is intact", lambda: request(demo, "n2", "GET", "/bucket/object", port=9000) == (200, content))
    # The cut may come just after a sync.
    claim(any(lost_in_power_cut(demo, [INTERVAL], f"key{attempt}-")[0] for attempt in range(8)), "interval durability loses writes")


def a_power_cut_needs_a_live_process(demo):
    does(demo, "fault", "pause", "n3")
    does(demo, "fault", "power-cut", "n3")
    claim(demo.process_gone("n3") and not demo.process_gone("n1"), "only the named node loses power")
    again = demo.coterie("fault", "power-cut", "n3")
    claim(again.code != 0 and "n3 is not running" in again.err, "a stopped node is refused", again)
    does(demo, "fault", "restart", "n3")


def a_full_disk_refuses_writes_until_it_is_healed(demo):
    eventually("the keyspace takes writes", lambda: client(demo, RAFT).set("disk", "before"))
    does(demo, "fault", "disk-full", ALL)
    claim(all("disk_full" in demo.conditions(name) for name in demo.nodes), "every node reports its disk")

    def refused():
        try:
            client(demo, RAFT).set("more", 1)
        except redis.ResponseError as error:
            return "COT-2002" in str(error)
    wait_for("a write is refused", refused)
    claim(eventually("reads are served", lambda: client(demo, RAFT).get("disk")) == b"before", "the data is intact")
    does(demo, "fault", "heal")
    eventually("writes are accepted again", lambda: client(demo, RAFT).set("disk", "after"))
    wait_for("no disk is full", lambda: not any("disk_full" in demo.conditions(name) for name in demo.nodes))


def a_wrong_clock_is_noticed_and_expires_nothing(demo):
    def ahead():
        lines = request(demo, "n2", "GET", "/metrics")[1].decode().splitlines()
        return next(float(line.split()[-1]) for line in lines if line.startswith("coterie_clock_ahead_of_date_seconds"))

    eventually("the keyspace takes writes", lambda: client(demo, RAFT).set("expiring", 1, ex=3000))
    for offset, seconds in (("2h", 7200), ("-30s", -30)):
        does(demo, "fault", "clock", "n2", offset)
        wait_for(f"n2 is {offset} off", lambda seconds=seconds: abs(ahead() - seconds) < 10, evidence=ahead)
        claim(eventually("n2 serves", lambda: client(demo, RAFT, "n2").get("expiring")) == b"1", "the key has not expired")
    does(demo, "fault", "heal")
    wait_for("the clock is right", lambda: abs(ahead()) < 10, evidence=ahead)


def partitions_cut_the_right_links(demo):
    def cuts():
        return {(name, peer["name"]) for name in demo.nodes
                for peer in json.loads(request(demo, name, "GET", "/status")[1])["peers"] if peer["faults"]}

    does(demo, "fault", "bridge", "n2")
    claim(cuts() == {("n1", "n3"), ("n3", "n1")}, "only the bridge reaches both others", cuts())
    does(demo, "fault", "lose-majority")
    claim(len(cuts()) == 6, "no two nodes are connected", cuts())
    does(demo, "fault", "heal")
    claim(not cuts(), "all links are restored", cuts())


def bad_faults_are_refused(demo):
    for words, message in ((["ring"], "at least 4 nodes"), (["bridge", "n9"], "no node 'n9'"), (["power-cut", "n1,n9"], "no node 'n9'"),
                           (["disk-full", ""], "no node ''"), (["clock", "n1", "25h"], "-24h to 24h"), (["clock", "n1", "x"], "Invalid")):
        refused = demo.coterie("fault", *words)
        claim(refused.code == 1 and message in refused.err, f"fault {' '.join(words)} is refused", refused)
    for query in ("clock_offset_ms=", "clock_offset_ms=1x", "clock_offset_ms=-9223372036854775808", "disk_full=2", "power_cut=0"):
        claim(request(demo, "n1", "POST", f"/fault?{query}")[0] == 400, f"{query} is refused")
    claim(not any(demo.process_gone(name) for name in demo.nodes), "every node still runs")


if __name__ == "__main__":
    main(bad_faults_are_refused, partitions_cut_the_right_links, a_full_disk_refuses_writes_until_it_is_healed,
         a_wrong_clock_is_noticed_and_expires_nothing, a_power_cut_loses_only_what_was_not_synced, a_power_cut_needs_a_live_process,
         cluster=DemoCluster())
