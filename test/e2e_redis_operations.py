#!/usr/bin/env python3
"""Operating keyspaces of the Redis model: declaration, conversion, backup, restore, recovery, feeds and quotas."""

import functools
import json
import os
import subprocess
import tempfile
from pathlib import Path

import redis

from data_models import ADMIN, request, retried, send
from demo_cluster import BINARY, claim, does, main, wait_for
from procedures import Cluster, archiving

CLUSTER = Cluster(3)
READS = {
    b"string": ("GET",),
    b"list": ("LRANGE", 0, -1),
    b"set": ("SMEMBERS",),
    b"hash": ("HGETALL",),
    b"zset": ("ZRANGE", 0, -1, "WITHSCORES"),
    b"stream": ("XRANGE", "-", "+"),
}
FAR_MS = 4_000_000_000_000


def connect(name, cluster=CLUSTER):
    client = redis.Redis(cluster.host(), single_connection_client=True, socket_timeout=120)
    retried(f"{name} is selected", lambda: client.execute_command("COTERIE", "USE", name))
    retried(f"{name} serves", client.dbsize)
    return client


def create(name, *options):
    does(CLUSTER, "keyspace", "create", name, *options)
    return connect(name)


def call_all(client, commands):
    """In one pipeline on the client's own connection, which has selected its keyspace."""
    client.connection.send_packed_command(client.connection.pack_commands(commands))
    return [client.connection.read_response() for _ in commands]


def fill(client, tag="", groups=12):
    """Keys of every type, with and without deadlines, and some that span many records."""
    commands = [("SET", f"long{tag}", os.urandom(100_000)), ("SET", f"\0escaped{tag}", "v"), ("RPUSH", f"many{tag}", *range(1500))]
    for i in range(groups):
        commands += [
            ("SET", f"string{tag}{i}", i),
            ("SET", f"timed{tag}{i}", i, "PXAT", FAR_MS + i),
            ("RPUSH", f"list{tag}{i}", "a", i),
            ("SADD", f"set{tag}{i}", "a", i),
            ("HSET", f"hash{tag}{i}", "a", i),
            ("PEXPIREAT", f"hash{tag}{i}", FAR_MS),
            ("ZADD", f"zset{tag}{i}", i, "a", -1, "b"),
            ("XADD", f"stream{tag}{i}", "1-1", "a", i),
        ]
    call_all(client, commands)


def contents(client):
    keys = sorted(set(client.scan_iter(count=1000)))
    claim(client.dbsize() == len(keys), "DBSIZE counts the keys", client.dbsize(), len(keys))
    types = call_all(client, [("TYPE", key) for key in keys])
    values = call_all(client, [(READS[kind][0], key, *READS[kind][1:]) for key, kind in zip(keys, types, strict=True)])
    return dict(zip(keys, zip(values, call_all(client, [("PEXPIRETIME", key) for key in keys]), strict=True), strict=True))


def same(client, wanted, what):
    found = contents(client)
    claim(wanted and found == wanted, what, [key for key in found.keys() | wanted.keys() if found.get(key) != wanted.get(key)][:10])


def refused(words, text, cluster=CLUSTER):
    done = cluster.coterie(*words)
    claim(done.code != 0 and text in " ".join(done.err.split()), f"coterie {' '.join(map(str, words))} is refused: {text}", done)


def back_up(name, directory):
    does(CLUSTER, "backup", "create", CLUSTER.path / directory, "--keyspace", name)
    return "backup", "restore", CLUSTER.path / directory, "--keyspace", name


def drop(*names):
    for name in names:
        does(CLUSTER, "keyspace", "drop", name, "--yes")


def wait_until_converted(name):
    does(CLUSTER, "keyspace", "alter", name, "--model", "redis", "--wait", timeout=600)


def the_model_is_declared():
    claim(CLUSTER.keyspaces()["redis"].get("partition") == "slot", "the default keyspace has the Redis model", CLUSTER.keyspaces())
    claim("Redis model" in does(CLUSTER, "keyspace", "explain", "redis"), "explain names the model")
    refused(("keyspace", "create", "bad", "--model", "redis", "--replication", "primary"), "needs raft")
    refused(("keyspace", "create", "bad", "--model", "redis", "--partition", "range"), "conflicts with partition range")
    refused(("keyspace", "create", "bad", "--model", "redis", "--shards", 3), "power of two")
    refused(("keyspace", "alter", "main", "--model", "redis"), "need the etcd model")
    refused(("keyspace", "alter", "redis", "--partition", "usual"), "keeps the Redis model")
    refused(("keyspace", "alter", "redis", "--shards", 2), "Cannot change shards")
    does(CLUSTER, "keyspace", "create", "redis", "--replication", "raft", "--redis-database", 0)  # as scripts of earlier releases do
    retried("SELECT creates a database", redis.Redis(CLUSTER.host(), db=7).dbsize)
    does(CLUSTER, "keyspace", "create", "seven", "--replication", "raft", "--redis-database", 7)
    numbers = {name: one["redis_database"] for name, one in CLUSTER.keyspaces().items()}
    claim(numbers["seven"] == 7 and numbers["redis7"] is None, "an empty default keyspace gives up its number", numbers)
    retried("another database is written", lambda: redis.Redis(CLUSTER.host(), db=8).set("key", 1))
    refused(("keyspace", "alter", "seven", "--redis-database", 8), "which has keys")
    drop("seven", "redis7", "redis8")


def a_backup_of_the_etcd_model_goes_into_the_default_keyspace():
    old = create("old", "--replication", "raft")
    fill(old)
    wanted, restore = contents(old), back_up("old", "etcd-model")
    claim("equal to the backup" in does(CLUSTER, *restore, "--as", "redis"), "the restore is compared")
    client = connect("redis")
    same(client, wanted, "the keys are served at once")
    wait_until_converted("redis")
    same(client, wanted, "the keys are the same after their conversion")
    claim("Restored redis before" in does(CLUSTER, *restore, "--as", "redis"), "repeating the restore changes nothing")
    refused((*back_up("old", "etcd-model-2"), "--as", "redis"), "has been written to")
    drop("old")


def a_backup_restores_at_every_stage_of_a_conversion():
    client = create("moving", "--replication", "raft")
    fill(client, groups=300)
    wanted, pause = contents(client), functools.partial(request, CLUSTER.host(), ADMIN, "POST")
    pause("/keyspaces/moving/restore?step=begin")  # it stops the conversion too
    does(CLUSTER, "keyspace", "alter", "moving", "--model", "redis")
    restores = [back_up("moving", "before")]
    claim(CLUSTER.admin("GET", "/keyspaces/moving")["converting"], "an unfinished conversion is reported")
    pause("/keyspaces/moving/restore?step=end")
    restores.append(back_up("moving", "during"))
    wait_until_converted("moving")
    restores.append(back_up("moving", "after"))
    same(client, wanted, "the conversion keeps all keys")
    for restore in restores:
        claim("equal to the backup" in does(CLUSTER, *restore, "--as", "copy"), "the restore is compared")
        copy = connect("copy")
        fill(copy, tag="new")
        claim(wanted.items() < contents(copy).items(), f"new keys leave the restored ones alone: {restore[2].name}")
        drop("copy")
    create("plain", "--replication", "raft")
    does(CLUSTER, *restores[-1], "--as", "plain")
    same(connect("plain"), wanted, "an unused plain keyspace is converted for a restore")
    create("used", "--replication", "raft").set("key", 1)
    refused((*restores[-1], "--as", "used"), "has been written to")
    claim("partition" not in CLUSTER.keyspaces()["used"], "a keyspace in use is not converted")
    drop("moving", "plain", "used")


def every_shard_is_backed_up_and_restored():
    client = create("wide", "--model", "redis", "--shards", 4)
    fill(client)
    sha = client.script_load("return redis.call('GET', KEYS[1])")
    wanted, restore = contents(client), back_up("wide", "shards")
    (saved,) = json.loads((CLUSTER.path / "shards/manifest.json").read_text())["keyspaces"]
    claim([part["records"] > 0 for part in saved["parts"]] == [True] * 4, "each shard has a file", saved["parts"])
    client.delete("string1")
    does(CLUSTER, "backup", "create", CLUSTER.path / "more", "--keyspace", "wide", "--since", CLUSTER.path / "shards")
    does(CLUSTER, "backup", "verify", CLUSTER.path / "more")

    create("narrow", "--model", "redis")
    refused((*restore, "--as", "narrow"), "numbers of shards are 4 and 1")
    busy = create("busy", "--model", "redis", "--shards", 4)
    call_all(busy, [("SET", "a", 1), ("DEL", "a")])
    refused((*restore, "--as", "busy"), "has been written to")
    fill(busy)  # no shard has begun the restore

    slow = [str(word) for word in (BINARY, *restore, "--as", "copy", "--rate", "1KiB")]
    with subprocess.Popen(slow, env={**os.environ, **CLUSTER.environment}, stdout=subprocess.DEVNULL) as killed:
        try:
            wait_for("the slow restore has begun", lambda: "copy" in CLUSTER.keyspaces() and is_being_restored("copy"))
        finally:
            killed.kill()
    claim("equal to the backup" in does(CLUSTER, *restore, "--as", "copy"), "an interrupted restore is completed")
    copy = connect("copy")
    same(copy, wanted, "the keys of all shards are back")
    claim([copy.evalsha(sha, 1, f"string{i}") for i in range(12)] == [b"%d" % i for i in range(12)], "each shard has its scripts")
    does(CLUSTER, "backup", "restore", CLUSTER.path / "more", "--keyspace", "wide", "--replace")
    del wanted[b"string1"]
    same(connect("wide"), wanted, "an incremental backup replaces the keyspace")

    for i in range(8):
        claim(does(CLUSTER, "kv", "get", "copy", f"string{i}").strip() == str(i), "coterie kv finds a key's shard")
    refused(("kv", "scan", "copy"), "sharded Redis database")
    refused(("feed", "copy", "--count", 1), "has no change feed")
    refused(("view", "create", "seen", "--from", "copy", "--as", "SELECT key FROM source"), "no common order")
    refused(("set", "keys_max", 10, "--keyspace", "copy"), "maxmemory")
    refused(("backup", "archive", CLUSTER.path / "shards", "--keyspace", "wide"), "cannot be archived")
    status, body = send(CLUSTER.host(), ADMIN, "POST", "/keyspaces/copy/backup")
    claim(status == 400 and b"shard by shard" in body, "a backup that names no shard is refused", body)
    drop("wide", "narrow", "busy", "copy")


def is_being_restored(name):
    """Whether an unfinished restore has written keys to the first shard."""
    cut = CLUSTER.admin("POST", f"/keyspaces/{name}/backup?importing=1&shards={CLUSTER.keyspaces()[name]['shards'][0]['id']}", {}, "n1")
    read = functools.partial(request, CLUSTER.running["n1"], ADMIN, "POST")
    block = read(f"/keyspaces/{name}/backup?cut={cut['cut']}&block=0")
    read(f"/keyspaces/{name}/backup?cut={cut['cut']}&end=1")
    return b"string" in block


def a_point_in_time_is_restored():
    client = create("timed", "--model", "redis")
    fill(client)
    restore = back_up("timed", "archived")
    fill(client, tag="early")  # before the archiver runs

    def revision():
        return int(CLUSTER.admin("GET", "/keyspaces/timed/feed")["next"].split("-")[1]) >> 22

    states = {}
    with archiving(CLUSTER, restore[2]) as archiver:
        archiver.waits_for("Archiving writes", "the archiver starts")
        call_all(client, [("DEL", "many", "long"), ("RENAME", "hash1", "renamed"), ("LPOP", "list1"), ("PERSIST", "timed1")])
        states[revision()] = contents(client)
        client.flushdb()
        fill(client, tag="late", groups=2)
        states[revision()] = contents(client)

        def reach():
            return json.loads((restore[2] / "manifest.json").read_text())["keyspaces"][0]["archived_revision"]

        wait_for("the archive has all writes", lambda: reach() >= max(states), evidence=archiver.output)
    for at, wanted in states.items():
        does(CLUSTER, *restore, "--as", "past", "--at", at, "--scratch", CLUSTER.path)
        same(connect("past"), wanted, f"the keys are as at revision {at}")
        drop("past")
    drop("timed")


def a_feed_shows_strings_through_a_conversion():
    client = create("followed", "--replication", "raft")

    def read(position):
        page = CLUSTER.admin("GET", f"/keyspaces/followed/feed?from={position}&wait_ms=200")
        return page["next"], [(change["key"], change["before"], change["after"]) for change in page["changes"]]

    def read_until(position, last):
        changes = []

        def arrived():
            nonlocal position
            position, more = read(position)
            changes.extend(more)
            return last in changes

        wait_for(f"the feed shows {last}", arrived, evidence=lambda: changes)
        return position, changes

    client.hset("hash", "field", "value")
    position, _ = read("now")
    client.set("key", "1", ex=100_000)
    does(CLUSTER, "keyspace", "alter", "followed", "--model", "redis")
    wait_until_converted("followed")
    call_all(client, [("HSET", "hash", "field", "other"), ("SET", "key", "2")])
    client.delete("key")
    position, changes = read_until(position, ("key", "2", None))
    claim(changes == [("key", None, "1"), ("key", "1", "2"), ("key", "2", None)], "each change of a string is shown once", changes)
    client.rpush("list", "element")
    wait_for("the position passes changes that are not shown", lambda: read(position)[0] != position)
    does(CLUSTER, "kv", "put", "followed", "color", "blue")
    claim(client.get("color") == b"blue" and does(CLUSTER, "kv", "scan", "followed").split() == ["color", "blue"], "kv sees the strings")
    claim(read_until("start", ("color", None, "blue"))[1] == [("color", None, "blue")], "a feed from the start shows the strings")
    does(CLUSTER, "view", "create", "colors", "--from", "followed", "--as", "SELECT key, value FROM source")
    call_all(client, [("SET", "color", "red"), ("RPUSH", "list", "another")])
    claim("red" in does(CLUSTER, "view", "get", "colors", "color", "--after", "now"), "a view follows the strings")
    drop("colors", "followed")


def a_quota_counts_all_records():
    client = create("bounded", "--model", "redis")
    does(CLUSTER, "set", "keys_max", 100, "--keyspace", "bounded")
    client.rpush("list", *range(100))

    def accepts():
        try:
            return client.set("key", 1)
        except redis.ResponseError as error:
            claim("COT-4033" in str(error), "the error names the quota", error)
            return False

    wait_for("the elements of a list fill the quota", lambda: not accepts())
    client.delete("list")
    wait_for("a deletion makes room", accepts)
    drop("bounded")


def a_restarted_survivor_has_what_no_checkpoint_has():
    wanted = {}
    for name, shards in (("one", 1), ("four", 4)):
        client = create(name, "--model", "redis", "--shards", shards)
        fill(client)
        wanted[name] = contents(client)
        for _ in range(2):  # the log tells a restarted node that a write is committed only by a later one
            call_all(client, [("INCR", f"later{i}") for i in range(40)])
    CLUSTER.wait_until_healthy()

    def applied(name, node):
        return [one["applied"] for one in CLUSTER.admin("POST", f"/keyspaces/{name}/backup?salvage=replicas", {}, node)["replicas"]]

    for name in wanted:
        wait_for("n3 has all writes", lambda name=name: applied(name, "n3") == applied(name, "n1") == applied(name, "n2"))
    for node in ("n1", "n2", "n3"):
        CLUSTER.kill(node)
    does(CLUSTER, "fault", "restart", "n3")
    wait_for("n3 is back", lambda: CLUSTER.ready("n3"))
    with tempfile.TemporaryDirectory() as directory:
        rescued = Path(directory) / "rescued"
        report = CLUSTER.coterie("recover", rescued, "--yes")
        claim("Saved one" in report.out and "Saved four" in report.out and "missing:" not in report.out, "all shards are saved", report)
        CLUSTER.coterie("demo", "--stop", "--dir", CLUSTER.directory)
        with Cluster(1) as cluster:
            for name, keys in wanted.items():
                does(cluster, "backup", "restore", rescued, "--keyspace", name, "--replicas", 1)
                claim(keys.items() <= contents(connect(name, cluster)).items(), f"the keys of {name} are recovered", report)


main(
    the_model_is_declared,
    a_backup_of_the_etcd_model_goes_into_the_default_keyspace,
    a_backup_restores_at_every_stage_of_a_conversion,
    every_shard_is_backed_up_and_restored,
    a_point_in_time_is_restored,
    a_feed_shows_strings_through_a_conversion,
    a_quota_counts_all_records,
    a_restarted_survivor_has_what_no_checkpoint_has,  # it ends the cluster
    cluster=CLUSTER,
)
