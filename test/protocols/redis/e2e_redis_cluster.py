#!/usr/bin/env python3
"""Redis's cluster mode on four nodes, so that each shard has a node without a replica: who is redirected, what the nodes say about the
slots, and a database of four shards, also for clients that know nothing of them. redis_cluster_clients.py has more client libraries."""

import contextlib
import logging
import random
import subprocess
from concurrent.futures import ThreadPoolExecutor

import redis
from redis.cluster import RedisCluster

from demo_cluster import NETWORK, DemoCluster, claim, does, main, run, wait_for
from protocols.redis.e2e_redis_limits import Client, Error

DISABLED = "ERR This instance has cluster support disabled"
KEYS = ["b", "c", "d", "a"]  # one in each of four shards, in order
LIBRARY = "#!lua name=lib\nredis.register_function('seven', function() return 7 end)"


def connect(demo, node, *first_commands):
    client = Client(demo.nodes[node]["address"])
    for words in first_commands:
        reply = client(*words.split())
        claim(not isinstance(reply, Error), f"{words} succeeds at {node}", reply)
    return client


def masters_of(demo, node):
    """The name of each shard's master, as that node has it."""
    names = {one["address"].encode(): name for name, one in demo.nodes.items()}
    slots = connect(demo, node)("CLUSTER", "SLOTS")
    return [] if isinstance(slots, Error) else [names[entry[2][0]] for entry in slots]


def agreed_masters(demo, shards, distinct):
    def agreed():
        views = [masters_of(demo, node) for node in demo.nodes]
        led = all(b"cluster_slots_fail:0" in connect(demo, node)("CLUSTER", "INFO") for node in demo.nodes if views[0])
        return led and views.count(views[0]) == len(views) and (len(views[0]), len(set(views[0]))) == (shards, distinct) and views[0]

    return wait_for("the nodes agree on the masters", agreed, evidence=lambda: [masters_of(demo, node) for node in demo.nodes])


def set_mode(demo, keyspace, mode, announced):
    does(demo, "set", "redis_cluster", mode, "--keyspace", keyspace)
    for node in demo.nodes:
        wait_for("INFO follows", lambda node=node: b"cluster_enabled:%d" % announced in connect(demo, node)("INFO", "cluster"))


def use_shards(demo):
    """Makes database 0 one of four shards, once, and empties it. Returns their masters."""
    if "sharded" not in does(demo, "keyspace", "list"):
        does(demo, "keyspace", "alter", "redis", "--redis-database", 5)
        does(demo, "keyspace", "create", "sharded", "--model", "redis", "--shards", 4, "--redis-database", 0)
    masters = agreed_masters(demo, 4, 4)
    connect(demo, "n1", "FLUSHDB", "SELECT 5", "FLUSHDB")
    return masters


def moved(demo, key, node):
    return f"MOVED {redis.crc.key_slot(key.encode())} {demo.nodes[node]['address']}:6379"


def scan(client):
    cursor, keys = client("SCAN", 0, "COUNT", 7)
    while cursor != b"0":
        cursor, more = client("SCAN", cursor, "COUNT", 7)
        keys += more
    return keys


@contextlib.contextmanager
def redis_in_cluster_mode(demo):
    """A Redis server that has all slots."""
    host = f"{NETWORK}.100"
    words = ["--bind", host, "--save", "", "--dir", demo.path, "--protected-mode", "no", "--cluster-enabled", "yes"]
    with subprocess.Popen(["redis-server", *words], stdout=subprocess.DEVNULL) as process:
        try:
            client = wait_for("Redis listens", lambda: Client(host))
            client("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_for("Redis serves", lambda: b"cluster_state:ok" in client("CLUSTER", "INFO"))
            yield client
        finally:
            process.kill()


def wait_counts_copies_at_a_node_without_a_replica(demo):
    wait_for("all replicas are active", demo.settled)
    counts = [connect(demo, node, "SET waited 1", "DEL waited")("WAIT", 2, 0) for node in demo.nodes]
    claim(counts == [2] * 4, "every node asks the leader", counts)


def only_cluster_clients_are_redirected_by_default(demo):
    (leader,) = agreed_masters(demo, 1, 1)
    for node in demo.nodes:
        plain = connect(demo, node, "CLUSTER INFO", "CLUSTER KEYSLOT a", "READONLY")
        claim(plain("MSET", "a", 1, "b", 2) == "OK", "a standalone client is served at every node")
        claim(b"cluster_enabled:0" in plain("INFO", "cluster") and b"standalone" in plain("HELLO", 2), "and sees a standalone server")
        guessing = connect(demo, node, "CLIENT SETINFO lib-name rueidis")
        claim(guessing("CLUSTER", "SLOTS") == DISABLED, "so does a library that would switch to cluster mode by itself")
        client = connect(demo, node, "CLUSTER SLOTS")
        expected = b"1" if node == leader else moved(demo, "a", leader)
        replies = [client("GET", "a") for _ in range(12)]  # it moves to another reactor meanwhile
        claim(replies == [expected] * 12, f"{node} redirects a client that has asked for the slots to the leader", replies)
        claim(client("DBSIZE") == 2 and client("READONLY") == "OK" and client("GET", "a") == b"1", "but not its reads after READONLY")
        claim(client("SET", "a", 1) == ("OK" if node == leader else expected), "only its writes")
        claim(client("RESET") == "RESET" and client("SET", "a", 1) == "OK", "RESET ends that")
    claim(connect(demo, leader, "COTERIE USE main")("CLUSTER", "SLOTS") == DISABLED, "a keyspace of the etcd model has no cluster mode")


def the_setting_redirects_all_clients_or_none(demo):
    (leader,) = agreed_masters(demo, 1, 1)
    follower = next(node for node in demo.nodes if node != leader)
    client = connect(demo, follower, *["SET a 1"] * 12)
    set_mode(demo, "redis", "yes", 1)
    claim(client("GET", "a") == moved(demo, "a", leader), "an open connection follows the setting")
    replies = [client(*words.split()) for words in ("MULTI", "INCR a", "EXEC")]
    claim(replies[1] == moved(demo, "a", leader) and replies[2].startswith("EXECABORT"), "MOVED aborts a transaction", replies)
    claim(connect(demo, follower, "COTERIE USE redis")("GET", "a") == b"1", "a keyspace that is chosen by name is served anywhere")
    claim(run("redis-cli", "-c", "-h", demo.nodes[follower]["address"], "INCR", "a").out == "2\n", "redis-cli follows MOVED")
    claim("redis_cluster" in does(demo, "settings", "--keyspace", "redis"), "the setting is listed")
    claim(demo.coterie("set", "redis_cluster", "maybe", "--keyspace", "redis").code != 0, "a wrong value is refused")
    set_mode(demo, "redis", "no", 0)
    claim([client("CLUSTER", "NODES"), client("READONLY"), client("GET", "a")] == [DISABLED, DISABLED, b"2"], "it can be turned off")


def all_descriptions_of_the_shards_agree(demo):
    masters = use_shards(demo)
    for node in demo.nodes:
        client = connect(demo, node)
        slots = {entry[2][2]: entry[:2] for entry in client("CLUSTER", "SLOTS")}
        claim(sorted(slots.values()) == [[first, first + 4095] for first in range(0, 16384, 4096)], "the shards share the slots", slots)
        claim({shard[3][0][1]: shard[1] for shard in client("CLUSTER", "SHARDS")} == slots, "SHARDS says the same")
        lines = [line.split() for line in client("CLUSTER", "NODES").splitlines()]
        claim({line[0]: [int(end) for end in line[8].split(b"-")] for line in lines} == slots, "and NODES", lines)
        claim([line[0] for line in lines if b"myself" in line[2]] == [client("CLUSTER", "MYID")], "in which the node marks itself")
        for key, master in zip(KEYS, masters, strict=True):
            claim(client("SET", key, 1) == ("OK" if master == node else moved(demo, key, master)), f"{key} belongs to {master}")
        claim(client("KEYS", "*") == scan(client) == [KEYS[masters.index(node)].encode()], "a master lists only its own keys")
    checked = run("redis-cli", "--cluster", "check", f"{demo.nodes['n1']['address']}:6379")
    claim(checked.code == 0 and "4 keys in 4 masters" in checked.out, "redis-cli finds the cluster consistent", checked)


def slots_and_their_errors_are_as_in_redis(demo):
    use_shards(demo)
    ours, rng = connect(demo, "n1", "COTERIE USE sharded"), random.Random(1)
    keys = [b"".join(rng.choices([b"{", b"}", b"a", b"b", b"\xff", b"\0"], k=rng.randrange(7))) for _ in range(300)]
    requests = [("CLUSTER", "KEYSLOT", key) for key in keys] + [("SET", f"{{b}}{number}", 1) for number in range(1100)]
    shapes = ["MSET K 1 K 2", "MGET K K", "DEL K K", "RENAME K K", "COPY K K", "SUNIONSTORE K K K", "ZUNIONSTORE K 2 K K", "LCS K K",
              "LMPOP 2 K K LEFT", "BITOP OR K K", "SORT K STORE K", "XREAD STREAMS K K 0 0", "BRPOPLPUSH K K x", "EVAL return(1) 2 K K"]
    for shape in rng.choices(shapes, k=200):
        requests.append([rng.choice(["{a}1", "{a}2", "a", "d"]) if word == "K" else word for word in shape.split()])
    requests += [f"CLUSTER {words}".split() for words in (
        "COUNTKEYSINSLOT 3300", "COUNTKEYSINSLOT 3301", "COUNTKEYSINSLOT 16384", "COUNTKEYSINSLOT x", "GETKEYSINSLOT 3300 0",
        "GETKEYSINSLOT 1 -1", "GETKEYSINSLOT 3301 5", "KEYSLOT", "NOSUCH", "REPLICAS nobody")]
    with redis_in_cluster_mode(demo) as theirs:
        ours.send(*requests[:1400])
        theirs.send(*requests[:1400])
        for number, words in enumerate(requests):
            replies = [client.read() if number < 1400 else client(*words) for client in (ours, theirs)]
            claim(replies[0] == replies[1], f"{words} is answered as by Redis", *replies)
        listed = [client("CLUSTER", "GETKEYSINSLOT", 3300, 2000) for client in (ours, theirs)]
        claim(sorted(listed[0]) == sorted(listed[1]) and len(ours("CLUSTER", "GETKEYSINSLOT", 3300, 1001)) == 1001, "and GETKEYSINSLOT")
    claim("not supported" in ours("CLUSTER", "RESET"), "the commands that change a Redis Cluster are refused")
    ours("ACL", "SETUSER", "narrow", "on", ">secret", "~app:*", "+@all")
    judged = [ours("ACL", "DRYRUN", "narrow", "CLUSTER", *words.split()) for words in ("SLOTS", "GETKEYSINSLOT 1 1", "COUNTKEYSINSLOT 1")]
    claim([verdict == "OK" for verdict in judged] == [True, False, False], "a user learns nothing about keys that it cannot read", judged)


def standalone_clients_use_all_shards_at_any_node(demo):
    use_shards(demo)
    set_mode(demo, "sharded", "auto", 0)
    try:
        claim(len(set(masters_of(demo, "n1"))) == 1, "cluster clients see one master, so they count no key twice")
        clients = [connect(demo, node) for node in demo.nodes]
        clients[0].send(*[("SET", f"key{number}", number, "EX", 1000) for number in range(100)])
        claim([clients[0].read() for _ in range(100)] == ["OK"] * 100, "a pipeline reaches all shards")
        watcher = connect(demo, "n2", "HELLO 3", "CLIENT TRACKING ON BCAST PREFIX {")
        for client in clients:
            claim(client("DBSIZE") == 100 and sorted(scan(client)) == sorted(client("KEYS", "*")), "each node has the whole database")
            claim([client("GET", f"key{number}") for number in range(12)] == [b"%d" % number for number in range(12)], "and every key")
        wait_for("INFO counts all shards", lambda: b"db0:keys=100,expires=100" in clients[1]("INFO", "keyspace"))
        claim([client("WAIT", 2, 0) for client in clients] == [2] * 4, "WAIT counts the copies of all shards")
        token = clients[0]("COTERIE", "TOKEN")
        reader = connect(demo, "n3", "COTERIE READ session")
        claim(reader("COTERIE", "TOKEN", token) == "OK" and reader("GET", "key99") == b"99", "a session token covers all shards", token)
        for key in KEYS:
            for number, client in enumerate(clients):
                other = clients[number - 1]
                other.send(("BLPOP", f"{{{key}}}list", 0))
                claim(client("RPUSH", f"{{{key}}}list", number) == 1 and other.read()[1] == b"%d" % number, "a blocked client is served")
                replies = [client("WATCH", key), other("INCR", key), client("MULTI"), client("DEL", key), client("EXEC")]
                claim(replies == ["OK", number + 1, "OK", "QUEUED", None], "WATCH sees a write through another node", replies)
            claim(clients[0]("MOVE", key, 5) == 1, "a key moves to another database")
            claim(connect(demo, "n1", "SELECT 5")("MOVE", key, 0) == 1 and clients[1]("GET", key) == b"4", "and back")
            clients[0]("SET", f"{{{key}}}brief", 1, "PX", 1)
        invalidated = set()
        while not invalidated >= {b"{%s}brief" % key.encode() for key in KEYS}:
            invalidated.update(watcher.read()[1] or [])
        wait_for("every shard removes its expired keys", lambda: clients[2]("DBSIZE") == 104)
    finally:
        set_mode(demo, "sharded", "default", 1)


def a_busy_key_moves_through_every_node(demo):
    def increment_until(moved, writer, key):
        count = 0
        while not moved.done():
            claim(isinstance(writer("INCR", key), int), "the write succeeds")
            count += 1
        return count

    writers = [connect(demo, node, "COTERIE USE redis") for node in demo.nodes]
    for node in demo.nodes:
        mover, target, key = connect(demo, node, "COTERIE USE redis"), connect(demo, node, "SELECT 12"), f"busy:{node}"
        mover("SET", key, 0)
        with ThreadPoolExecutor(1 + len(writers)) as pool:
            moved = pool.submit(mover, "MOVE", key, 12)
            counts = [pool.submit(increment_until, moved, writer, key) for writer in writers]
        claim(moved.result() == 1, "the key moves", node, moved.result())
        values = [int(client("GETDEL", key) or 0) for client in (mover, target)]
        claim(sum(values) == sum(count.result() for count in counts), "each increment is in one database", node, values)


def blocked_clients_of_all_nodes_are_served_beside_a_rival(demo):
    rival = connect(demo, "n1", "COTERIE USE redis")
    with ThreadPoolExecutor(len(demo.nodes)) as pool:
        waiters = [pool.submit(connect(demo, node, "COTERIE USE redis"), "BLPOP", "contended", 0) for node in demo.nodes]
        popped = []
        while not all(waiter.done() for waiter in waiters):
            claim(rival("RPUSH", "contended", len(popped)) == 1, "the list was empty")
            popped.append(rival("LPOP", "contended"))
    taken = [element for element in popped if element] + [waiter.result()[1] for waiter in waiters]
    claim(sorted(map(int, taken)) == list(range(len(popped))), "each element is taken once", taken)


def a_database_is_created_again_with_other_shards(demo):
    def create(shards):
        does(demo, "keyspace", "create", "again", "--model", "redis", "--shards", shards)
        for node in demo.nodes:
            wait_for("it serves", lambda node=node: Client(demo.nodes[node]["address"])("COTERIE", "USE", "again") == "OK")

    create(2)
    watcher = connect(demo, "n1", "COTERIE USE again", "HELLO 3", "CLIENT TRACKING ON BCAST")
    blocked = []
    for shards, node in ((1, "n2"), (4, "n4")):
        blocked.append(connect(demo, node, "COTERIE USE again"))
        blocked[-1].send(("BLPOP", "list", 0))
        wait_for("a client is blocked", lambda node=node: b"blocked_clients:1" in connect(demo, node)("INFO", "clients"))
        does(demo, "keyspace", "drop", "again", "--yes")
        create(shards)
        writer = connect(demo, "n3", "COTERIE USE again")
        for key in KEYS:
            def invalidated(writer=writer, name=f"{{{key}}}{shards}"):
                writer("SET", name, 1)
                watcher.send(("PING",))
                return any(name.encode() in (message[1] or []) for message in list(iter(watcher.read, "PONG")))

            wait_for("a tracking client hears of the new shards", invalidated)
        claim(writer("DBSIZE") == 4, "the database has only the new keys")
    claim(all(isinstance(client.read(), Error) for client in blocked), "the clients that waited in the old databases get an error")


def a_cluster_client_survives_a_master(demo):
    victim = use_shards(demo)[-1]
    logging.getLogger("redis.cluster").disabled = True  # it logs every failed attempt
    addresses = [redis.cluster.ClusterNode(node["address"], 6379) for node in demo.nodes.values()]
    # It keeps its retries, by which it follows redirections and failovers.
    client = RedisCluster(startup_nodes=addresses, protocol=2, socket_timeout=60, socket_connect_timeout=60)
    for node in demo.nodes:  # as cluster clients do
        claim(connect(demo, node)("FUNCTION", "LOAD", LIBRARY) == b"lib", "each master accepts a library")
    claim("already exists" in connect(demo, "n1")("FUNCTION", "LOAD", LIBRARY + " "), "but no other of its name")
    sha = client.script_load("return redis.call('INCR', KEYS[1])")
    claim([client.evalsha(sha, 1, key) for key in KEYS] == [1] * 4, "a script runs on every shard")
    does(demo, "fault", "kill", victim)
    survivors = [node for node in demo.nodes if node != victim]

    def serves(key):
        with contextlib.suppress(redis.exceptions.RedisClusterException):
            return client.set(f"{{{key}}}after", 1)

    for key in KEYS:
        wait_for("the client writes again", lambda key=key: serves(key))
    claim([client.evalsha(sha, 1, key) for key in KEYS] == [2] * 4, "neither data nor scripts are lost")
    claim([connect(demo, survivors[0], "COTERIE USE sharded")("FCALL", "seven", 1, key) for key in KEYS] == [7] * 4, "nor functions")
    claim(sum(connect(demo, node)("DBSIZE") for node in survivors) == 8, "the other masters have all keys between them")
    claim(b"slave,fail" in connect(demo, survivors[0])("CLUSTER", "NODES"), "the node is shown as failed")
    does(demo, "fault", "restart", victim)
    wait_for("it leads a shard again", lambda: victim in masters_of(demo, survivors[0]))
    does(demo, "fault", "partition", victim)
    wait_for("a node that is cut off sends clients elsewhere", lambda: "CLUSTERDOWN" in connect(demo, victim)("CLUSTER", "SLOTS"))
    does(demo, "fault", "heal")


if __name__ == "__main__":
    main(wait_counts_copies_at_a_node_without_a_replica,
         only_cluster_clients_are_redirected_by_default, the_setting_redirects_all_clients_or_none, all_descriptions_of_the_shards_agree,
         slots_and_their_errors_are_as_in_redis, standalone_clients_use_all_shards_at_any_node,
         a_busy_key_moves_through_every_node, blocked_clients_of_all_nodes_are_served_beside_a_rival,
         a_database_is_created_again_with_other_shards, a_cluster_client_survives_a_master,
         cluster=DemoCluster(nodes=4, stable_leaders=True, options=["--production-defaults"]))
