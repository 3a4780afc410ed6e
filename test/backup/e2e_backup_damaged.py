#!/usr/bin/env python3
"""A backup of a damaged cluster names the keyspaces that it lacks, and nothing takes it for a complete one."""

import json
import urllib.request

from demo_cluster import DemoCluster, claim, does, main, wait_for


def holder_of(demo, name):
    keyspaces = json.loads(does(demo, "keyspace", "list", "--output", "json"))
    (keyspace,) = (each for each in keyspaces if each["name"] == name)
    return f"n{keyspace['shards'][0]['replicas'][0]['node']}"


def backed_up(demo, node):
    """The keyspaces for which the node reports the time of a backup."""
    with urllib.request.urlopen(f"http://{demo.nodes[node]['address']}:7070/metrics", timeout=120) as response:
        lines = response.read().decode().splitlines()
    return {line.split('"')[1] for line in lines if line.startswith("coterie_backup_last_success_timestamp_seconds{")}


def manifest_of(directory):
    return json.loads((directory / "manifest.json").read_text())


def an_unreadable_keyspace_is_named_and_added_later():
    with DemoCluster(nodes=3, options=["--production-defaults"]) as demo:
        for name, replicas in (("lone", 1), ("safe", 3)):
            does(demo, "keyspace", "create", name, "--replication", "raft", "--replicas", replicas)
            wait_for(f"{name} takes a write", lambda name=name: demo.coterie("kv", "put", name, "key", name).code == 0)
        victim = holder_of(demo, "lone")
        survivor = next(name for name in demo.nodes if name != victim)
        does(demo, "fault", "kill", victim)
        wait_for("the others go on", lambda: demo.coterie("kv", "get", "safe", "key").code == 0)

        first, second = demo.path / "first", demo.path / "second"
        create = ("backup", "create", first, "--keyspace", "lone,safe", "--output", "json")
        made = demo.coterie(*create, timeout=600)
        claim(made.code == 8 and "unreadable keyspaces: lone." in made.err, "the command names it and exits with 8", made)
        for document in (made.json(), manifest_of(first), json.loads(does(demo, "backup", "list", first, "--output", "json"))[0]):
            claim(not document["complete"] and [each["name"] for each in document["unreadable"]] == ["lone"], "so does JSON", document)
            claim([each["name"] for each in document["keyspaces"]] == ["safe"], "the rest is saved", document)
        listed = does(demo, "backup", "list", first)
        claim("NOT COMPLETE" in listed and "UNREADABLE" in listed, "the list shows it", listed)
        verified = demo.coterie("backup", "verify", first)
        claim(verified.code == 8 and "keyspace 'lone' was unreadable" in verified.out, "verify fails", verified)
        claim("lone" not in backed_up(demo, survivor), "it does not count as backed up")

        does(demo, "fault", "restart", victim)
        wait_for("the keyspace is back", lambda: demo.coterie("kv", "get", "lone", "key").code == 0)
        named = demo.coterie("backup", "restore", first, "--keyspace", "lone", "--replace")
        claim(named.code == 4 and "it was unreadable" in named.err, "it cannot be restored", named)
        whole = demo.coterie("backup", "restore", first, "--replace")
        claim(whole.code == 8 and "Restored safe" in whole.out and "'lone' was unreadable" in whole.err, "the rest can", whole)
        claim("lone" in does(demo, "kv", "get", "lone", "key"), "and --replace has not dropped what the backup lacks")

        incremental = demo.coterie("backup", "create", second, "--keyspace", "lone,safe", "--since", first)
        claim(incremental.code == 0 and "copied in full" in incremental.err, "an incremental backup has all of it", incremental)
        claim(json.loads(does(demo, *create))["complete"], "the same command completes the first")
        for directory in (first, second):
            does(demo, "backup", "verify", directory)
            does(demo, "backup", "restore", directory, "--keyspace", "lone", "--as", directory.name)
            claim("lone" in does(demo, "kv", "get", directory.name, "key"), "the key is restored")


main(an_unreadable_keyspace_is_named_and_added_later)
