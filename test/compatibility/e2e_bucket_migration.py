#!/usr/bin/env python3
"""What release 12 has allowed to a name stays with the user who had that name.

golden/add_bucket_policies.py wrote the archive. Its bucket `shared` allows ann, and two names without a user.
"""

import contextlib
import json
import os
import signal
import sys

from claims import HERE, claim, main, wait_for
from compatibility.e2e_golden import must, nodes, unpacked, wait_for_newest_version
from golden import checks
from golden.loopback import isolate
from golden.v12.clients import Cluster, coterie, coterie_json, s3, sql, web

ARCHIVE = HERE / "golden/v12-policies.tar.xz"
POLICIES = 201


@contextlib.contextmanager
def upgraded(home):
    with nodes(home / "demo", "n1"):
        wait_for_newest_version(1)
        coterie("status", "--wait", "healthy", "--timeout", "150s")
        yield


def stored_by_name():
    """The number of stored policies that list ann, as protobuf encodes PolicyStatement.users."""
    rows = must(checks.coterie("kv", "scan", "coterie-files", "--from", "\x01b", "--to", "\x01c", "--limit", "1000"))
    claim("more-199" in rows, "the scan shows the buckets' rows", rows[:400])
    return rows.count("\x12\x03ann")


def readers(bucket, *users):
    def may_read(user):
        try:
            return web(7070, "GET", f"/buckets/{bucket}/object?key=note", user=user) == b"note"
        except OSError as error:
            claim("status 403" in str(error), "the request is refused", error)
            return False

    return [user for user in users if may_read(user)]


def principals(bucket):
    return json.loads(s3("GET", f"{bucket}?policy"))["Statement"][0]["Principal"]["AWS"]


def take_the_free_names():
    sql("CREATE USER ghost PASSWORD 'ghost-password'; ALTER ROLE cy RENAME TO heir; ALTER ROLE heir PASSWORD 'heir-password'")
    coterie("user", "revoke", "heir", "admin", "coterie-files")


def only_ann_reads(bucket):
    found = readers(bucket, "ann", "ghost", "heir")
    claim(found == ["ann"], f"only ann reads {bucket}", found)
    found = principals(bucket)
    claim(found == ["ann", "ghost (no such user)", "heir (no such user)"], "the policy says so", found)


def restore(home, *options):
    coterie("backup", "restore", str(home / "backup"), "--key-file", str(home / "backup.key"), *options)


def an_upgrade_binds_policies_and_notifications():
    with unpacked(ARCHIVE) as home, upgraded(home):
        claim(stored_by_name() == 0, "--wait healthy has waited for the migration")
        claim(coterie_json("upgrade", "status")["migrations"] == [], "none is listed")
        log = (home / "demo/n1.log").read_text()
        claim(log.count("belongs to no user") == 1 and "bucket shared" in log, "the log names the bucket", log)

        def report(key):
            for bucket in ("of-bo", "of-cy"):
                s3("PUT", f"{bucket}/{key}")
            wait_for("cy's rule stays root's", lambda: f"of-cy/{key}" in coterie("stream", "consume", "events"))

        report("granted")
        wait_for("bo's rule delivers", lambda: "of-bo/granted" in coterie("stream", "consume", "events"))
        coterie("user", "revoke", "bo", "write", "streams")
        report("revoked")
        claim("of-bo/revoked" not in coterie("stream", "consume", "events"), "bo's rule ends with the grant")

        take_the_free_names()
        only_ann_reads("shared")
        sql("ALTER ROLE ann RENAME TO anna; ALTER ROLE anna PASSWORD 'anna-password'; CREATE USER ann PASSWORD 'ann-password'")
        claim(readers("shared", "ann", "anna") == ["anna"], "the Allow follows a rename")


def a_restored_bucket_is_safe_before_its_migration():
    with unpacked(ARCHIVE) as home, upgraded(home):
        take_the_free_names()
        web(7070, "POST", "/keyspaces/coterie-files/restore?step=begin")  # pauses the job
        restore(home, "--bucket", "shared", "--as", "paused")
        only_ann_reads("paused")
        claim(stored_by_name() == 1, "the job has not run")
        web(7070, "POST", "/keyspaces/coterie-files/restore?step=end")
        coterie("status", "--wait", "healthy")
        claim(stored_by_name() == 0, "it runs after the pause")

        restore(home, "--bucket", "shared", "--as", "copy")
        coterie("status", "--wait", "healthy")
        claim(stored_by_name() == 0, "a restore of one bucket starts it")
        only_ann_reads("copy")


def a_restored_user_keeps_its_allow():
    with unpacked(ARCHIVE, "--exclude=demo") as home:
        directory = ("--dir", str(home / "restored"))
        try:
            must(checks.run(sys.argv[1], "demo", "--detach", "--nodes", "1", "--production-defaults", *directory, user=""))
            wait_for_newest_version(1)
            must(checks.coterie("backup", "restore", str(home / "backup"), "--key-file", str(home / "backup.key"), "--everything", user=""))
            coterie("status", "--wait", "healthy")
            claim(stored_by_name() == 0, "the policies are migrated")
            take_the_free_names()
            only_ann_reads("shared")
        finally:
            checks.run(sys.argv[1], "demo", "--stop", *directory, user="")


def kill_during_the_migration(home):
    """Returns how many policies the job had reported; 0 if it ended between two polls."""
    def progress():
        with contextlib.suppress(OSError):
            return next((one["converted"] for one in checks.admin("status")["migrations"]), 0)

    with nodes(home / "demo", "n1"):
        while "objects of an earlier release" not in (home / "demo/n1.log").read_text():
            if converted := progress():
                return converted
    return 0


def a_killed_migration_is_finished():
    os.environ["COTERIE_KNOB_SEED"] = "9"  # one bucket a step
    try:
        for _ in range(10):
            with unpacked(ARCHIVE) as home:
                reported = kill_during_the_migration(home)
                (home / "demo/n1.log").unlink()
                with upgraded(home):
                    claim(stored_by_name() == 0, "every policy is migrated")
                    log = (home / "demo/n1.log").read_text()
                    if "belongs to no user" not in log:
                        continue  # the kill came after the last policy
                    rest = int(log.split("coterie-files: converted ")[1].split()[0])
                    claim(0 < reported <= POLICIES + 1 - rest, "the steps before the kill were kept", reported, rest)
                    take_the_free_names()
                    only_ann_reads("shared")
                    return
        claim(False, "one kill comes during the migration")
    finally:
        del os.environ["COTERIE_KNOB_SEED"]


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    Cluster.binary, Cluster.has_users = sys.argv[1], True
    main(
        an_upgrade_binds_policies_and_notifications,
        a_restored_bucket_is_safe_before_its_migration,
        a_restored_user_keeps_its_allow,
        a_killed_migration_is_finished,
    )
