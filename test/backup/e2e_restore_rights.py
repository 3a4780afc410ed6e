#!/usr/bin/env python3
"""A restore gives nobody more than they had: not at a point in time, not from an older backup, and not through a Redis pattern."""

import contextlib
import json
import re
import shlex
import tarfile
import tempfile
from datetime import UTC, datetime
from pathlib import Path

from backup.e2e_restore_access import ROOT, access_to, add_users, create_closed_databases, enable_authentication, run_as_root
from demo_cluster import HERE, DemoCluster, claim, does, main, wait_for
from protocols.kafka.kafka_wire import crc32c
from protocols.redis.e2e_redis_limits import Client
from protocols.redis.e2e_redis_permissions import denied
from support.procedures import NEWEST_VERSION, Cluster, active_versions, archiving, wait_until_archived

FLAG = "--source-had-no-auth"


@contextlib.contextmanager
def edited_manifest(backup):
    path = backup / "manifest.json"
    manifest = json.loads(path.read_text())
    del manifest["checksum"]
    yield manifest
    text = json.dumps(manifest, separators=(",", ":"))[:-1]
    path.write_text(f'{text},"checksum":"{crc32c(text.encode()):08x}"}}\n')


def rewrite_as_version_12(backup, *members):
    """Removes members that the manifests of version 12 lack."""
    with edited_manifest(backup) as manifest:
        for name in members:
            del manifest[name]


def grants_of_users(cluster):
    users = json.loads(cluster.admin_request("n1", "/users"))["users"]
    return {user["name"]: sorted(grant["keyspace"] for grant in user["grants"]) for user in users if user["name"] != "root"}


def restored_grants(home, *options):
    with Cluster(1) as cluster:
        add_users(cluster, "root")
        done = cluster.coterie("backup", "restore", home / "backup", "--scratch", home, *options)
        claim(done.code == 0, f"the restore with {options} succeeds", done)
        cluster.environment |= ROOT
        return grants_of_users(cluster), "The users changed between" in done.err


def a_point_in_time_has_the_users_of_that_time():
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        with Cluster(1) as cluster:
            add_users(cluster, "root", "ann", "bob")
            enable_authentication(cluster)
            for keyspace in ("main", "redis"):
                does(cluster, "user", "grant", "ann", "read", keyspace)
            does(cluster, "backup", "create", home / "backup")
            with archiving(cluster, home / "backup"):
                does(cluster, "user", "revoke", "ann", "read", "main")
                does(cluster, "user", "remove", "bob")
                add_users(cluster, "cy")
                moment = wait_until_archived(cluster, home / "backup")
                wait_until_archived(cluster, home / "backup")
                add_users(cluster, "di")
                does(cluster, "user", "grant", "cy", "read", "main")
                wait_until_archived(cluster, home / "backup")
        for part in (("--everything",), ("--keyspace", "main", "--users")):
            found = restored_grants(home, *part, "--at", moment)
            claim(found == ({"ann": ["redis"], "cy": []}, False), f"{part} restores the users of the moment", found)
        rewrite_as_version_12(home / "backup", "user_history")
        found = restored_grants(home, "--everything", "--at", moment)
        claim(found == ({"ann": ["redis"]}, True), "an archive without a history gives only what is certain, and says so", found)


def a_database_keeps_its_access_until_it_is_dropped():
    with tempfile.TemporaryDirectory() as directory, Cluster(1) as cluster:
        backup = Path(directory, "backup")
        saved = create_closed_databases(cluster, "shop")
        does(cluster, "backup", "create", backup)
        with archiving(cluster, backup):
            moment = wait_until_archived(cluster, backup)
            wait_until_archived(cluster, backup)
            run_as_root(cluster, "DROP DATABASE shop")
            wait_until_archived(cluster, backup, keyspaces=["main"])

        def restored_access():
            done = cluster.coterie("backup", "restore", backup, "--users", "--replace", "--keyspace", "shop", "--at", moment,
                                   "--scratch", directory)
            claim(done.code == 0 and "The users changed between" in done.err, "the moment is between two states", done)
            return access_to(cluster, "shop")

        with edited_manifest(backup) as manifest:
            moment_ms = int(datetime.fromisoformat(moment).replace(tzinfo=UTC).timestamp() * 1000)
            before, after = manifest["user_history"][-2:]
            before["until_ms"], after["from_ms"] = moment_ms - 1, moment_ms + 1000
        found = restored_access()
        claim(found == saved, "a drop just after the moment counts as no revocation", found)
        run_as_root(cluster, "DROP DATABASE shop")
        rewrite_as_version_12(backup, "user_history")
        found = restored_access()
        claim(found[2] == [], "without a history, any grant may have been revoked before the moment", found)


def a_backup_that_does_not_record_authentication_needs_a_statement():
    with tempfile.TemporaryDirectory() as directory, Cluster(1) as cluster:
        home = Path(directory)
        with tarfile.open(HERE / "golden/v12-operations.tar.xz") as archive:
            archive.extractall(home, [member for member in archive if member.name.startswith("frequent/")], filter="data")
        (old,) = (path.parent for path in home.glob("frequent/*/manifest.json"))
        name = json.loads((old / "manifest.json").read_text())["keyspaces"][0]["name"]
        restore = "backup", "restore", old, "--keyspace", name, "--replicas", 1, "--as"
        done = cluster.coterie(*restore, "refused")
        claim(done.code != 0 and FLAG in done.err and "refused" not in cluster.keyspaces(), "an open cluster refuses it", done)
        does(cluster, *restore, "stated", FLAG)

        does(cluster, "kv", "put", "main", "key", "value")
        does(cluster, "backup", "create", home / "own", "--keyspace", "main")
        rewrite_as_version_12(home / "own", "authentication")
        does(cluster, "backup", "restore", home / "own", "--keyspace", "main", "--as", "own")

        add_users(cluster, "root")
        enable_authentication(cluster)
        does(cluster, *restore, "protected")
        does(cluster, "backup", "create", home / "closed", "--keyspace", "main")
        does(cluster, "auth", "disable")
        done = cluster.coterie("backup", "restore", home / "closed", "--keyspace", "main", "--as", "opened", FLAG)
        claim(done.code != 0 and "needed a login" in done.err, "the flag does not override a backup's record", done)


def patterns_do_not_cover_copies_of_main():
    held = DemoCluster(nodes=1, environment={"COTERIE_HOLD_VERSION": "12"}, options=["--production-defaults"])
    with tempfile.TemporaryDirectory() as directory, held as demo:
        old, new = Path(directory, "old"), Path(directory, "new")

        def create(name, *options, replication="raft"):
            does(demo, "keyspace", "create", name, "--replication", replication, "--replicas", 1, *options)

        def restore(backup, source, name, *options):
            does(demo, "backup", "restore", backup, "--keyspace", source, "--as", name, *options)

        def connect(user):
            client = Client(demo.nodes["n1"]["address"])
            claim(client("AUTH", user, "secret") == "OK", f"{user} logs in")
            return client

        def is_covered(name):
            client = connect("cache")
            claim(client("COTERIE", "USE", name) == "OK", f"{name} is selected")
            return not denied(client("GET", "key"))

        def check(covered, closed):
            found = {name: is_covered(name) for name in (*covered, *closed)}
            claim(found == {name: name in covered for name in found}, "the pattern covers only Redis's databases", found)

        wait_for("version 12 is active", lambda: active_versions(demo) == {12})
        add_users(demo, "root")
        enable_authentication(demo)
        does(demo, "kv", "put", "main", "key", "private")
        does(demo, "backup", "create", old, "--keyspace", "main")
        restore(old, "main", "copy")
        does(demo, "keyspace", "alter", "copy", "--redis-database", 20)  # as earlier releases left a copy
        create("sessions", "--redis-database", 21)
        create("cart", replication="leaderless")
        does(demo, "backup", "create", Path(directory, "copy"), "--keyspace", "copy")
        does(demo, "upgrade", "finalize")
        wait_for("the newest version is active", lambda: active_versions(demo) == {NEWEST_VERSION})
        claim(connect("root")("ACL", "SETUSER", "cache", "on", ">secret", "~*", "+@all") == "OK", "a user gets a pattern")
        create("chosen", "--redis-database", 22)
        check(covered=["redis", "cart", "chosen"], closed=["copy", "sessions"])

        findings = demo.coterie("doctor", "--data-dir", demo.path, "--output", "json").json()
        hints = [one["hint"] for one in findings if "key patterns" in one["found"]]
        claim(len(hints) == 2, "doctor lists both", findings)
        does(demo, *shlex.split(re.search("`coterie (.*?)`", hints[1])[1]))
        check(covered=["sessions"], closed=["copy"])

        does(demo, "backup", "create", new, "--keyspace", "sessions,copy")
        restore(Path(directory, "copy"), "copy", "old-backup")
        restore(new, "copy", "new-backup")
        restore(new, "sessions", "sessions-copy")
        create("in-place")
        restore(old, "main", "in-place")
        restore(old, "main", "chosen", "--replace")
        create("replaced")
        does(demo, "keyspace", "replace", "replaced", "--with", "copy", "--yes")
        check(covered=["sessions-copy"], closed=["old-backup", "new-backup", "in-place", "chosen", "replaced"])


if __name__ == "__main__":
    main(
        a_point_in_time_has_the_users_of_that_time,
        a_database_keeps_its_access_until_it_is_dropped,
        a_backup_that_does_not_record_authentication_needs_a_statement,
        patterns_do_not_cover_copies_of_main,
    )
