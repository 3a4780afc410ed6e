#!/usr/bin/env python3
"""Commands cover all the data that they name, or say that they did not."""

import json
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.redis.e2e_redis_limits import Client

# Redis 8.6.2 and 8.8.0 store this ID for the entry `a 1 bb 2`.
IDMPAUTO_ID = bytes.fromhex("5a22d6ccac45874c3298625fd973bda4")


def connect(demo, database=0):
    return Client(demo.nodes["n1"]["address"], database)


def a_cursor_outlasts_another_scan(demo):
    client = connect(demo)
    client("SADD", "set", *range(5000))
    paused, _ = client("SSCAN", "set", 0, "COUNT", 1)
    cursor = 0
    while cursor != b"0":
        cursor, _ = client("SSCAN", "set", cursor, "COUNT", 1)
    reply = client("SSCAN", "set", paused, "COUNT", 1)
    claim(reply[1] == [b"1"], "the first scan continues", reply)


def a_group_reads_as_many_entries_as_it_asks_for(demo):
    client = connect(demo)
    client("EVAL", "for i = 1, 15000 do redis.call('XADD', KEYS[1], i, 'f', 'v') end", 1, "log")
    client("XGROUP", "CREATE", "log", "g", 0)
    for options, first, last in ((("COUNT", 2500), 1, 2500), (("BLOCK", 0), 2501, 15000)):
        entries = client("XREADGROUP", "GROUP", "g", "c", *options, "STREAMS", "log", ">")[0][1]
        claim([entry[0] for entry in entries] == [b"%d-0" % i for i in range(first, last + 1)], "all entries arrive", len(entries))
    claim(client("XPENDING", "log", "g")[0] == 15000, "all are pending")


def a_scan_reports_its_default_limit(demo):
    for database, name, options in ((20, "plain", ()), (21, "ranges", ("--partition", "range"))):
        does(demo, "keyspace", "create", name, "--replication", "raft", "--replicas", 1, "--redis-database", database, *options)
        client = connect(demo, database)
        for part in "abcdef":
            claim(client("MSET", *(word for i in range(1700) for word in (f"{part}{i}", 1))) == "OK", "the keys are written")
        for end, expected in (("b", (1700, None)), ("z", (10000, True))):
            result = json.loads(does(demo, "kv", "txn", name, f"scan a {end}", "--output", "json"))["results"][0]
            claim((len(result["items"]), result.get("limit_reached")) == expected, "only an incomplete scan is marked", name, end)


def flushall_empties_the_databases_of_redis(demo):
    script = ("EVAL", "return redis.call('FLUSHALL')", 0)
    claim(connect(demo)(*script) == "OK", "a script may flush the only database of Redis")
    for database, name, replication in ((22, "shared", "raft"), (23, "merged", "leaderless")):
        does(demo, "keyspace", "create", name, "--replication", replication, "--replicas", 1, "--redis-database", database)
    clients = [connect(demo, database) for database in (1, 2, 3)]
    shared, merged = connect(demo, 22), connect(demo, 23)

    def flush(client, command=("FLUSHALL",)):
        for each in clients:
            each("SET", "k", 1)
        return client(*command).split()[0], [each("EXISTS", "k") for each in clients]

    for client in (shared, merged):
        wait_for("a key is stored", lambda client=client: client("SET", "k", 1) == "OK")
    claim(flush(clients[0]) == ("OK", [0, 0, 0]), "every database of the Redis model is emptied")
    claim(shared("EXISTS", "k") == merged("EXISTS", "k") == 1, "keyspaces that other protocols share stay")
    for client in (shared, merged):
        claim(flush(client) == ("OK", [0, 0, 0]) and client("EXISTS", "k") == 0, "unless one is selected")
    replies = [clients[0](command).split()[0] for command in ("MULTI", "FLUSHALL", "EXEC")]
    claim(replies == ["OK", "ERR", "EXECABORT"], "a transaction cannot span databases", replies)
    claim(flush(clients[0], script) == ("ERR", [1, 1, 1]), "nor can a script")
    does(demo, "user", "add", "bob", "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "bob", "read,write", "redis1")
    bob = connect(demo, 1)
    wait_for("bob may flush one database", lambda: bob("AUTH", "bob", "secret") == "OK" and bob("FLUSHDB") == "OK")
    claim(flush(bob) == ("NOPERM", [1, 1, 1]), "without permission on all, none is emptied")


def no_flush_erases_the_data_of_etcd(demo):
    does(demo, "keyspace", "alter", "main", "--redis-database", 99)
    client = connect(demo)
    wait_for("main has its number", lambda: client("SELECT", 99) == "OK")
    client("SET", "kept", 1)
    for command in ("FLUSHDB", "FLUSHALL"):
        replies = [client(command), client("EVAL", f"return redis.call('{command}')", 0)]
        claim(all("cannot be flushed" in reply for reply in replies), f"{command} is refused, also in a script", replies)
        replies = [client(word).split()[0] for word in ("MULTI", command, "EXEC")]
        claim(replies == ["OK", "ERR", "EXECABORT"], "and in a transaction", replies)
    claim(connect(demo)("FLUSHALL") == "OK" and client("EXISTS", "kept") == 1, "FLUSHALL of the other databases leaves it")


def idmpauto_detects_the_retry_of_an_imported_entry(demo):
    client = connect(demo)
    added = client("XADD", "imported", "*", "a", 1, "bb", 2)
    client("XIDMPRECORD", "imported", "p", IDMPAUTO_ID, added)
    claim(client("XADD", "imported", "IDMPAUTO", "p", "*", "bb", 2, "a", 1) == added, "the retry returns the first entry")
    client("XADD", "imported", "IDMPAUTO", "p", "*", "a", 1, "bb", 3)
    claim(client("XLEN", "imported") == 2, "only another entry is added")


def idmpauto_exports_the_id_that_redis_computes(demo):
    client = connect(demo)
    client("XDEL", "exported", client("XADD", "exported", "IDMPAUTO", "p", "*", "a", 1, "bb", 2))
    claim(IDMPAUTO_ID in client("DUMP", "exported"), "the dump has the ID, even without the entry")


def a_busy_key_moves(demo):
    mover, writer = connect(demo), connect(demo)
    for database, options in ((30, ("--model", "redis")), (31, ()), (32, ("--partition", "range"))):
        does(demo, "keyspace", "create", f"db{database}", "--replication", "raft", "--replicas", 1, "--redis-database", database, *options)
        target = connect(demo, database)
        for key in (f"moved{database}:{i}" for i in range(10)):
            mover("HSET", key, "n", 1)
            with ThreadPoolExecutor(1) as pool:
                moved = pool.submit(mover, "MOVE", key, database)
                for _ in range(4):
                    writer("HINCRBY", key, "n", 1)
            claim(moved.result() == 1, "the key moves", key, moved.result())
            counts = [int(client("HGET", key, "n") or 0) for client in (writer, target)]
            claim(sum(counts) == 5, "each increment is in one database", key, counts)


def a_busy_key_moves_out_of_ranges(demo):
    for database in (33, 34):
        does(demo, "keyspace", "create", f"db{database}", "--replication", "raft", "--replicas", 1,
             "--redis-database", database, "--partition", "range")
    mover, writer = connect(demo, 33), connect(demo, 33)
    for database in (0, 34):
        target = connect(demo, database)
        for i, (add, *field) in enumerate([("INCRBY",), ("HINCRBY", "n")] * 5):
            key = f"ranged{database}:{i}"
            mover(add, key, *field, 1)
            mover("PEXPIREAT", key, 4_000_000_000_000)
            with ThreadPoolExecutor(1) as pool:
                moved = pool.submit(mover, "MOVE", key, database)
                for _ in range(4):
                    writer(add, key, *field, 1)
            claim(moved.result() == 1, "the key moves", key, moved.result())
            claim(target("PEXPIRETIME", key) == 4_000_000_000_000, "it keeps its deadline", key)
            counts = [client(add, key, *field, 0) for client in (writer, target)]
            claim(sum(counts) == 5, "each increment is in one database", key, counts)
            claim([mover("MOVE", key, database), writer("DEL", key)] == [0, 1], "a key that the target has stays", key)
        claim(mover("MOVE", "absent", database) == 0, "an absent key does not move")


if __name__ == "__main__":
    main(
        a_cursor_outlasts_another_scan,
        a_group_reads_as_many_entries_as_it_asks_for,
        a_scan_reports_its_default_limit,
        flushall_empties_the_databases_of_redis,
        no_flush_erases_the_data_of_etcd,
        idmpauto_detects_the_retry_of_an_imported_entry,
        idmpauto_exports_the_id_that_redis_computes,
        a_busy_key_moves,
        a_busy_key_moves_out_of_ranges,
        cluster=DemoCluster(nodes=1, stable_leaders=True, options=["--production-defaults"]),
    )
