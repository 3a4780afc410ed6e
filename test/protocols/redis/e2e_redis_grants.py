#!/usr/bin/env python3
"""A key pattern covers every Redis database and nothing else, and grants of other protocols give nothing in Redis."""

from demo_cluster import claim, does, main, run, wait_for
from protocols.redis.e2e_redis_permissions import Cluster, denied


def acl_user(demo, name, *rules):
    claim(demo.root("ACL", "SETUSER", name, "on", ">pw", "&*", "+@all", *rules) == "OK", f"{name} is created")
    return demo.client(name)


def create(demo, name, database, *options):
    does(demo, "keyspace", "create", name, "--replicas", 1, "--redis-database", database, *options)
    wait_for(f"{name} serves", lambda: demo.client("root", ("SELECT", database))("SET", "app:0", "secret") == "OK")


def psql(demo, user, database, text):
    return run("psql", "-XAt", "-h", demo.host, "-U", user, "-d", database, "-c", text, environment={"PGPASSWORD": "pw"})


def a_pattern_covers_databases_that_are_created_later(demo):
    client = acl_user(demo, "app", "~app:*")
    claim(b"~app:*" in demo.root("ACL", "GETUSER", "app"), "its pattern is shown")
    create(demo, "orders", 20, "--model", "redis")
    create(demo, "carts", 21, "--replication", "leaderless")
    for database in (0, 15, 20, 21):
        replies = [client("SELECT", database), client("SET", "app:1", 1), denied(client("SET", "other", 1))]
        claim(replies == ["OK", "OK", True], f"the pattern applies in database {database}", replies)
    claim(demo.root("ACL", "DRYRUN", "app", "GET", "app:1") == "OK", "DRYRUN agrees")
    does(demo, "keyspace", "alter", "orders", "--redis-database", "none")
    claim(denied(demo.client("app", ("COTERIE", "USE", "orders"))("GET", "app:1")), "a keyspace without a number is no database")


def a_pattern_covers_no_data_of_other_protocols(demo):
    client = acl_user(demo, "cache", "~*")
    does(demo, "kv", "put", "main", "app:0", "secret")
    does(demo, "keyspace", "alter", "main", "--redis-database", 1)
    create(demo, "shop", 2, "--replication", "raft", "--partition", "range")
    create(demo, "redis3", 3, "--replication", "raft", "--partition", "range")
    client("SET", "app:0", "mine")
    for database, name in ((1, "main"), (2, "shop"), (3, "redis3")):
        for choice in (("SELECT", database), ("COTERIE", "USE", name)):
            claim(denied(demo.client("cache", choice)("GET", "app:0")), f"GET is refused after {choice}")
        for words in (("MOVE", "app:0", database), ("COPY", "app:0", "app:0", "DB", database, "REPLACE")):
            claim(denied(client(*words)), f"{words} is refused")
        claim("lacks" in demo.coterie("kv", "get", name, "app:0", "--user", "cache").err, f"so is `kv get {name}`")
    for name in ("shop", "redis3"):
        claim(psql(demo, "root", name, "CREATE TABLE pay AS SELECT 1 AS amount").code == 0, "a table is created")
        claim("permission denied" in (done := psql(demo, "cache", name, "TABLE pay")).err, "it cannot be read", done)


def move_and_copy_need_their_target_key(demo):
    client = acl_user(demo, "mover", "~app:*", "%R~shared:*")
    claim([client("SET", "app:m", 1), client("COPY", "app:m", "app:c", "DB", 7), client("MOVE", "app:m", 8)] == ["OK", 1, 1], "both work")
    claim(denied(client("COPY", "app:m", "shared:c", "DB", 7)), "a key that it may only read is no target")


def a_grant_on_the_default_databases_gains_no_others(demo):
    demo.add("earlier", ["read,write", "redis:*"])
    create(demo, "later", 30, "--model", "redis")
    found = [denied(demo.client("earlier", ("SELECT", database))("GET", "k")) for database in (0, 9, 30)]
    claim(found == [False, False, True], "it covers redis to redis15", found)


def other_protocols_grants_give_no_channels(demo):
    create(demo, "books", 31, "--replication", "raft", "--partition", "range")
    for keyspace in ("main", "books"):
        demo.add(keyspace, ["read,write", keyspace])
        client = demo.client(keyspace, ("COTERIE", "USE", keyspace), ("SET", "k", "v"))
        script = ("EVAL", "return redis.call('PUBLISH', 'news', 'x')", 0)
        for words in (("SUBSCRIBE", "news"), ("PUBLISH", "news", "x"), script):
            claim(denied(client(*words)), f"a grant on {keyspace} does not allow {words}")
        demo.root("ACL", "SETUSER", keyspace, "&*")
        claim(client(*script) == 0, "until the user is given channels")


def added_commands_do_not_leave_a_user_with_all(demo):
    demo.add("viewer", None)
    for rules in (["~*", "+@read"], ["~*", "-del", "+get"]):
        claim("-@all" in (reply := demo.root("ACL", "SETUSER", "viewer", *rules)), f"{rules} are refused", reply)
    claim(denied(demo.client("viewer")("GET", "k")), "and give nothing")
    for rules in (["~*", "-@all", "+@read"], ["+ping"]):
        claim(demo.root("ACL", "SETUSER", "viewer", *rules) == "OK", f"{rules} are accepted")
    client = demo.client("viewer", ("GET", "absent"), ("PING",))
    claim(denied(client("FLUSHDB")), "it has only those commands")


if __name__ == "__main__":
    main(
        a_pattern_covers_databases_that_are_created_later,
        a_pattern_covers_no_data_of_other_protocols,
        move_and_copy_need_their_target_key,
        a_grant_on_the_default_databases_gains_no_others,
        other_protocols_grants_give_no_channels,
        added_commands_do_not_leave_a_user_with_all,
        cluster=Cluster(),
    )
