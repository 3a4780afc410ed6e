#!/usr/bin/env python3
"""Operating keyspaces of the Redis model: declaration, conversion, backup, restore, recovery, feeds and quotas."""

import functools
import json
import os
import subprocess
import tempfile
from pathlib import Path

import redis

from claims import skip
from demo_cluster import BINARY, NETWORK, claim, does, fill_disks, main, run, small_disks, wait_for
from support.data_models import ADMIN, request, retried, send
from support.procedures import Cluster, archiving
from support.redis_client import plain_redis

READS = {
    b"string": ("GET",),
    b"list": ("LRANGE", 0, -1),
    b"set": ("SMEMBERS",),
    b"hash": ("HGETALL",),
    b"zset": ("ZRANGE", 0, -1, "WITHSCORES"),
    b"stream": ("XRANGE", "-", "+"),
}
FAR_MS = 4_000_000_000_000


def connect(cluster, name):
    client = plain_redis(cluster.host(), single_connection_client=True, socket_timeout=120)
    retried(f"{name} is selected", lambda: client.execute_command("COTERIE", "USE", name))
    retried(f"{name} serves", client.dbsize)
    return client


def create(cluster, name, *options):
    does(cluster, "keyspace", "create", name, *options)
    return connect(cluster, name)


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


def refused(cluster, words, text):
    done = cluster.coterie(*words)
    claim(done.code != 0 and text in " ".join(done.err.split()), f"coterie {' '.join(map(str, words))} is refused: {text}", done)


def back_up(cluster, name, directory):
    does(cluster, "backup", "create", cluster.path / directory, "--keyspace", name)
    return "backup", "restore", cluster.path / directory, "--keyspace", name


def drop(cluster, *names):
    for name in names:
        does(cluster, "keyspace", "drop", name, "--yes")


def wait_until_converted(cluster, name):
    does(cluster, "keyspace", "alter", name, "--model", "redis", "--wait", timeout=600)


def the_model_is_declared(cluster):
    claim(cluster.keyspaces()["redis"].get("partition") == "slot", "the default keyspace has the Redis model", cluster.keyspaces())
    claim("Redis model" in does(cluster, "keyspace", "explain", "redis"), "explain names the model")
    refused(cluster, ("keyspace", "create", "bad", "--model", "redis", "--replication", "primary"), "needs raft")
    refused(cluster, ("keyspace", "create", "bad", "--model", "redis", "--partition", "range"), "conflicts with partition range")
    refused(cluster, ("keyspace", "create", "bad", "--model", "redis", "--shards", 3), "power of two")
    refused(cluster, ("keyspace", "alter", "main", "--model", "redis"), "need the etcd model")
    refused(cluster, ("keyspace", "alter", "redis", "--partition", "usual"), "keeps the Redis model")
    refused(cluster, ("keyspace", "alter", "redis", "--shards", 2), "Cannot change shards")
    does(cluster, "keyspace", "create", "redis", "--replication", "raft", "--redis-database", 0)  # as scripts of earlier releases do
    retried("SELECT creates a database", plain_redis(cluster.host(), db=7).dbsize)
    does(cluster, "keyspace", "create", "seven", "--replication", "raft", "--redis-database", 7)
    numbers = {name: one["redis_database"] for name, one in cluster.keyspaces().items()}
    claim(numbers["seven"] == 7 and numbers["redis7"] is None, "an empty default keyspace gives up its number", numbers)
    retried("another database is written", lambda: plain_redis(cluster.host(), db=8).set("key", 1))
    refused(cluster, ("keyspace", "alter", "seven", "--redis-database", 8), "which has keys")
    drop(cluster, "seven", "redis7", "redis8")


def a_backup_of_the_etcd_model_goes_into_the_default_keyspace(cluster):
    old = create(cluster, "old", "--replication", "raft")
    fill(old)
    wanted, restore = contents(old), back_up(cluster, "old", "etcd-model")
    claim("equal to the backup" in does(cluster, *restore, "--as", "redis"), "the restore is compared")
    client = connect(cluster, "redis")
    same(client, wanted, "the keys are served at once")
    wait_until_converted(cluster, "redis")
    same(client, wanted, "the keys are the same after their conversion")
    refused(cluster, (*restore, "--as", "redis"), "restored from this backup before")
    refused(cluster, (*back_up(cluster, "old", "etcd-model-2"), "--as", "redis"), "has been written to")
    drop(cluster, "old")


def a_backup_restores_at_every_stage_of_a_conversion(cluster):
    client = create(cluster, "moving", "--replication", "raft")
    fill(client, groups=300)
    wanted, pause = contents(client), functools.partial(request, cluster.host(), ADMIN, "POST")
    pause("/keyspaces/moving/restore?step=begin")  # it stops the conversion too
    does(cluster, "keyspace", "alter", "moving", "--model", "redis")
    restores = [back_up(cluster, "moving", "before")]
    claim(cluster.admin("GET", "/keyspaces/moving")["converting"], "an unfinished conversion is reported")
    pause("/keyspaces/moving/restore?step=end")
    restores.append(back_up(cluster, "moving", "during"))
    wait_until_converted(cluster, "moving")
    restores.append(back_up(cluster, "moving", "after"))
    same(client, wanted, "the conversion keeps all keys")
    for restore in restores:
        claim("equal to the backup" in does(cluster, *restore, "--as", "copy"), "the restore is compared")
        copy = connect(cluster, "copy")
        fill(copy, tag="new")
        claim(wanted.items() < contents(copy).items(), f"new keys leave the restored ones alone: {restore[2].name}")
        drop(cluster, "copy")
    create(cluster, "plain", "--replication", "raft")
    does(cluster, *restores[-1], "--as", "plain")
    same(connect(cluster, "plain"), wanted, "an unused plain keyspace is converted for a restore")
    create(cluster, "used", "--replication", "raft").set("key", 1)
    refused(cluster, (*restores[-1], "--as", "used"), "has been written to")
    claim("partition" not in cluster.keyspaces()["used"], "a keyspace in use is not converted")
    drop(cluster, "moving", "plain", "used")


def every_shard_is_backed_up_and_restored(cluster):
    client = create(cluster, "wide", "--model", "redis", "--shards", 4)
    fill(client)
    sha = client.script_load("return redis.call('GET', KEYS[1])")
    wanted, restore = contents(client), back_up(cluster, "wide", "shards")
    (saved,) = json.loads((cluster.path / "shards/manifest.json").read_text())["keyspaces"]
    claim([part["records"] > 0 for part in saved["parts"]] == [True] * 4, "each shard has a file", saved["parts"])
    client.delete("string1")
    does(cluster, "backup", "create", cluster.path / "more", "--keyspace", "wide", "--since", cluster.path / "shards")
    does(cluster, "backup", "verify", cluster.path / "more")

    create(cluster, "narrow", "--model", "redis")
    refused(cluster, (*restore, "--as", "narrow"), "numbers of shards are 4 and 1")
    busy = create(cluster, "busy", "--model", "redis", "--shards", 4)
    call_all(busy, [("SET", "a", 1), ("DEL", "a")])
    refused(cluster, (*restore, "--as", "busy"), "has been written to")
    fill(busy)  # no shard has begun the restore

    create(cluster, "copy", "--model", "redis", "--shards", 4)  # an existing one is filled in place
    slow = [str(word) for word in (BINARY, *restore, "--as", "copy", "--rate", "1KiB")]
    with subprocess.Popen(slow, env={**os.environ, **cluster.environment}, stdout=subprocess.DEVNULL) as killed:
        try:
            wait_for("the slow restore has begun", lambda: is_being_restored(cluster, "copy"))
        finally:
            killed.kill()
    claim("equal to the backup" in does(cluster, *restore, "--as", "copy"), "an interrupted restore is completed")
    copy = connect(cluster, "copy")
    same(copy, wanted, "the keys of all shards are back")
    claim([copy.evalsha(sha, 1, f"string{i}") for i in range(12)] == [b"%d" % i for i in range(12)], "each shard has its scripts")
    does(cluster, "backup", "restore", cluster.path / "more", "--keyspace", "wide", "--replace")
    del wanted[b"string1"]
    same(connect(cluster, "wide"), wanted, "an incremental backup replaces the keyspace")

    for i in range(8):
        claim(does(cluster, "kv", "get", "copy", f"string{i}").strip() == str(i), "coterie kv finds a key's shard")
    refused(cluster, ("kv", "scan", "copy"), "sharded Redis database")
    refused(cluster, ("feed", "copy", "--count", 1), "has no change feed")
    refused(cluster, ("view", "create", "seen", "--from", "copy", "--as", "SELECT key FROM source"), "no common order")
    refused(cluster, ("set", "keys_max", 10, "--keyspace", "copy"), "maxmemory")
    refused(cluster, ("backup", "archive", cluster.path / "shards", "--keyspace", "wide"), "cannot be archived")
    status, body = send(cluster.host(), ADMIN, "POST", "/keyspaces/copy/backup")
    claim(status == 400 and b"shard by shard" in body, "a backup that names no shard is refused", body)
    drop(cluster, "wide", "narrow", "busy", "copy")


def is_being_restored(cluster, name):
    """Whether an unfinished restore has written keys to the first shard."""
    cut = cluster.admin("POST", f"/keyspaces/{name}/backup?importing=1&shards={cluster.keyspaces()[name]['shards'][0]['id']}", {}, "n1")
    read = functools.partial(request, cluster.running["n1"], ADMIN, "POST")
    block = read(f"/keyspaces/{name}/backup?cut={cut['cut']}&block=0")
    read(f"/keyspaces/{name}/backup?cut={cut['cut']}&end=1")
    return b"string" in block


def a_point_in_time_is_restored(cluster):
    client = create(cluster, "timed", "--model", "redis")
    fill(client)
    restore = back_up(cluster, "timed", "archived")
    fill(client, tag="early")  # before the archiver runs

    def revision():
        return int(cluster.admin("GET", "/keyspaces/timed/feed")["next"].split("-")[1]) >> 22

    states = {}
    with archiving(cluster, restore[2]) as archiver:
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
        does(cluster, *restore, "--as", "past", "--at", at, "--scratch", cluster.path)
        same(connect(cluster, "past"), wanted, f"the keys are as at revision {at}")
        drop(cluster, "past")
    drop(cluster, "timed")


def element_record(key, element):
    return "\0redis/e/" + len(key).to_bytes(8, "big").decode() + key + element


def a_feed_shows_collections_as_a_plain_keyspace_does(cluster):
    def read(name, position):
        changes = []

        def has_all():
            nonlocal position
            page = cluster.admin("GET", f"/keyspaces/{name}/feed?from={position}&wait_ms=200")
            position = page["next"]
            changes.extend(page["changes"])
            return changes and changes[-1]["key"] == "\0redis/h/zz"

        wait_for("the feed shows the last set", has_all, evidence=lambda: changes[-3:])
        return changes

    def contents(changes):
        state = {}
        for change in changes:
            claim(state.pop(change["key"], None) == change["before"], "no change is missing or repeated", change)
            if change["after"] is not None:
                state[change["key"]] = change["after"]
        return state

    commands = [("HSET", "wide", *range(2400)), ("RENAME", "wide", "moved"), ("HSET", "moved", 0, "new"), ("HDEL", "moved", 2),
                ("SADD", "gone", *range(40)), ("DEL", "gone"), ("SADD", "text", "member"), ("SET", "text", "string"),
                ("RPUSH", "list", "a", "b"), ("LPOP", "list"), ("XADD", "stream", "1-1", "f", "v"),
                ("HSET", "grows", "a", 1, "b", 2), ("HSET", "grows", "b", 3, "c", "x" * 5000), ("RPUSH", "list", *["y" * 900] * 12),
                ("LSET", "list", 6, "z" * 3000), ("LTRIM", "list", 5, -2), ("RPUSH", "pushed", *["y" * 900] * 12),
                ("RENAME", "pushed", "chunks"), ("SADD", "zz", "last")]
    plain, model = create(cluster, "records", "--replication", "raft"), create(cluster, "collections", "--model", "redis")
    model.delete("absent")  # the first write switches the model
    before = cluster.admin("GET", "/keyspaces/collections/feed?from=now&wait_ms=0")["next"]
    for command in commands:
        claim(call_all(plain, [command]) == call_all(model, [command]), "both reply alike", command[:2])
    wanted, position = {}, "start"
    while position == "start" or "~" in position:
        page = cluster.admin("GET", f"/keyspaces/records/feed?from={position}&wait_ms=0")
        position = page["next"]
        wanted |= contents(page["changes"])
    # The plain keyspace removes the old elements of a large collection in the background.
    wanted = {key: value for key, value in wanted.items() if "wide" not in key and "gone" not in key}
    for start in ("start", before):
        changes = read("collections", start)
        found = contents(changes)
        claim(found == wanted, "the feed leads to the same records", found.items() ^ wanted.items())
        for taken in (0, len(changes) // 2, len(changes) - 2):
            rest = read("collections", changes[taken]["source"]["position"])
            claim([one["key"] for one in rest] == [one["key"] for one in changes[taken + 1:]], "it resumes anywhere", start, taken)
    drop(cluster, "records", "collections")


def a_feed_shows_strings_through_a_conversion(cluster):
    client = create(cluster, "followed", "--replication", "raft")

    def read(position):
        page = cluster.admin("GET", f"/keyspaces/followed/feed?from={position}&wait_ms=200")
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
    does(cluster, "keyspace", "alter", "followed", "--model", "redis")
    wait_until_converted(cluster, "followed")
    call_all(client, [("HSET", "hash", "field", "other"), ("SET", "key", "2")])
    client.delete("key")
    position, changes = read_until(position, ("key", "2", None))
    # The history of the etcd model has the expiry record, and the conversion writes each string again.
    changes = [change for change in changes if change[0] != "\0redis/x/key" and change[1] != change[2]]
    field = (element_record("hash", "field"), "value", "other")
    claim(field in changes, "a converted hash is shown", changes)
    changes.remove(field)
    claim(changes == [("key", None, "1"), ("key", "1", "2"), ("key", "2", None)], "each change of a string is shown once", changes)
    client.script_load("return 1")
    wait_for("the position passes changes that are not shown", lambda: read(position)[0] != position)
    client.rpush("list", "element")
    does(cluster, "kv", "put", "followed", "color", "blue")
    claim(client.get("color") == b"blue" and does(cluster, "kv", "scan", "followed").split() == ["color", "blue"], "kv sees the strings")
    scanned = read_until("start", (field[0], None, "other"))[1]
    claim(scanned[:2] == [("color", None, "blue"), (field[0], None, "other")], "a feed from the start shows the strings first", scanned)
    does(cluster, "view", "create", "colors", "--from", "followed", "--as", "SELECT key, value FROM source")
    call_all(client, [("SET", "color", "red"), ("RPUSH", "list", "another")])
    claim("red" in does(cluster, "view", "get", "colors", "color", "--after", "now"), "a view follows the strings")
    drop(cluster, "colors", "followed")


def a_kafka_topic_has_the_changes(cluster):
    client = create(cluster, "topic", "--model", "redis")
    call_all(client, [("SET", "key", "0"), ("SADD", "old", "member")])

    def consume(offset):
        read = run("kcat", "-b", cluster.host(), "-C", "-t", "__cdc.topic", "-o", offset, "-e", "-q", "-f", "[%o,%s]\n", timeout=120)
        claim(read.code == 0, "kcat reads the topic", read)
        return {at: (change["op"], change["key"], change["after"]) for at, change in map(json.loads, read.out.splitlines())}

    def await_records(what, offset, wanted):
        records = {}

        def has_all():
            records.update(consume(offset))
            return list(records.values()) == wanted

        wait_for(what, has_all, evidence=lambda: records)
        return list(records)

    def string_and_set(value, name):
        return [("key", value), (element_record(name, "member"), ""), (f"\0redis/h/{name}", "\3\1")]

    earlier = [("r", *record) for record in string_and_set("0", "old")]
    await_records("the topic begins with the data from before the history", "beginning", earlier)
    call_all(client, [("SET", "key", "1"), ("SADD", "set", "member")])
    later = [(op, *record) for op, record in zip("ucc", string_and_set("1", "set"), strict=True)]
    offsets = await_records("the changes follow, and leave that data as it was", "beginning", earlier + later)
    for first in (1, 2, 5):
        await_records("a consumer starts at any record", str(offsets[first]), (earlier + later)[first:])
    drop(cluster, "topic")


def an_import_reaches_every_shard(cluster):
    client, host = create(cluster, "imported", "--model", "redis", "--shards", 2), f"{NETWORK}.200"
    with subprocess.Popen(
        ["redis-server", "--bind", host, "--dir", cluster.path, "--save", "", "--protected-mode", "no"], stdout=subprocess.DEVNULL
    ) as server:
        try:
            wait_for("Redis serves", plain_redis(host).ping)
            source = plain_redis(host, single_connection_client=True)
            fill(source)
            source.save()
            target = ("--keyspace", "imported", "--to", f"{cluster.host()}:6379")
            refused(cluster, ("import", "redis", f"{host}:6379", "--follow", "--scratch", cluster.path, *target), "over any keys")
            does(cluster, "import", "redis", cluster.path / "dump.rdb", *target)
            sizes = [[(key, len(value[0]), value[1]) for key, value in contents(each).items()] for each in (source, client)]
            claim(sizes[0] == sizes[1], "all keys are imported", *sizes)
        finally:
            server.kill()
    report = ("--report", cluster.path / "report.html")
    verified = cluster.coterie("verify", "imported", "--duration", "1s", "--no-faults", *report, timeout=600)
    claim(verified.code in (0, 7), "verify finds no violation; on a slow machine it has too few operations to decide", verified)
    drop(cluster, "imported")


def a_quota_counts_all_records(cluster):
    client = create(cluster, "bounded", "--model", "redis")
    does(cluster, "set", "keys_max", 100, "--keyspace", "bounded")
    client.rpush("list", *["x" * 4000] * 100)  # each fills a chunk

    def accepts():
        try:
            return client.set("key", 1)
        except redis.ResponseError as error:
            claim("COT-4033" in str(error), "the error names the quota", error)
            return False

    wait_for("the elements of a list fill the quota", lambda: not accepts())
    client.delete("list")
    wait_for("a deletion makes room", accepts)
    drop(cluster, "bounded")


def a_full_disk_allows_backups_and_deletions(_):
    with tempfile.TemporaryDirectory() as home, small_disks(Path(home), ["n1"], 256) as disks:
        if disks is None:
            return skip("a Redis database on a full disk, since this user cannot mount a file system")
        with Cluster(1, Path(home), DISK_RESERVE="64MiB") as cluster:
            client = connect(cluster, "redis")
            fill(client)
            wanted = contents(client)
            fill_disks(cluster, disks.values(), 48)
            restore = back_up(cluster, "redis", "full")
            claim(client.delete("many", "long", "timed1", "hash1") == 4, "keys of all sizes are deleted")
            client.flushdb()
            claim(client.dbsize() == 0, "the database is flushed")
            (disks["n1"] / "filler").unlink()
            wait_for("there is space again", lambda: "disk_full" not in cluster.conditions("n1"))
            does(cluster, *restore, "--replace")
            same(connect(cluster, "redis"), wanted, "the backup has all keys")


def a_restarted_survivor_has_what_no_checkpoint_has(cluster):
    wanted = {}
    for name, shards in (("one", 1), ("four", 4)):
        client = create(cluster, name, "--model", "redis", "--shards", shards)
        fill(client)
        wanted[name] = contents(client)
        for _ in range(2):  # the log tells a restarted node that a write is committed only by a later one
            call_all(client, [("INCR", f"later{i}") for i in range(40)])
    cluster.wait_until_healthy()

    def applied(name, node):
        return [one["applied"] for one in cluster.admin("POST", f"/keyspaces/{name}/backup?salvage=replicas", {}, node)["replicas"]]

    for name in wanted:
        wait_for("n3 has all writes", lambda name=name: applied(name, "n3") == applied(name, "n1") == applied(name, "n2"))
    for node in ("n1", "n2", "n3"):
        cluster.kill(node)
    does(cluster, "fault", "restart", "n3")
    wait_for("n3 is back", lambda: cluster.ready("n3"))
    with tempfile.TemporaryDirectory() as directory:
        rescued = Path(directory) / "rescued"
        report = cluster.coterie("recover", rescued, "--yes")
        claim("Saved one" in report.out and "Saved four" in report.out and "missing:" not in report.out, "all shards are saved", report)
        cluster.coterie("demo", "--stop", "--dir", cluster.directory)
        with Cluster(1) as new:
            for name, keys in wanted.items():
                does(new, "backup", "restore", rescued, "--keyspace", name, "--replicas", 1)
                claim(keys.items() <= contents(connect(new, name)).items(), f"the keys of {name} are recovered", report)


main(
    the_model_is_declared,
    a_backup_of_the_etcd_model_goes_into_the_default_keyspace,
    a_backup_restores_at_every_stage_of_a_conversion,
    every_shard_is_backed_up_and_restored,
    a_point_in_time_is_restored,
    a_feed_shows_collections_as_a_plain_keyspace_does,
    a_feed_shows_strings_through_a_conversion,
    a_kafka_topic_has_the_changes,
    an_import_reaches_every_shard,
    a_quota_counts_all_records,
    a_restarted_survivor_has_what_no_checkpoint_has,  # it ends the cluster
    a_full_disk_allows_backups_and_deletions,
    cluster=Cluster(3),
)
