#!/usr/bin/env python3
"""All nodes are lost under load, and `backup restore --everything` brings the cluster back, as its clients see it.

LONG=1 uses every data model on four nodes, more kills, and a loss of at most 15 s. SEED draws other kills."""

import contextlib
import json
import os
import random
import re
import signal
import subprocess
import tempfile
import threading
import time
from datetime import UTC, datetime
from pathlib import Path
from types import SimpleNamespace

from demo_cluster import BINARY, Running, claim, does, main, wait_for
from support.data_models import Pbft, Redis, Sql
from support.procedures import Cluster, Outcome, Table, archiving, wait_until_archived

LONG = bool(os.environ.get("LONG"))
NODES, KILLS = (4, 12) if LONG else (1, 3)
SHORT_ROWS = ("etcd keys", "SQL", "Kafka records", "Redis on redis-shards")
LOSS_BOUND_S = 15
INCOMPLETE = 8
ROOT = {"COTERIE_USER": "root", "COTERIE_PASSWORD": "root-password"}
RANDOM = random.Random(int(os.environ.get("SEED", "1")))
SAGA = {
    "saga": "order",
    "steps": [{"id": "reserve", "keys": [{"op": "add", "key": "reserved", "amount": 1}]}, {"id": "pay", "signal": "paid"}],
}


def revision(cluster):
    return json.loads(cluster.done("get", "none", "-w", "json"))["header"]["revision"]


def start_saga(cluster, number):
    does(cluster, "saga", "start", "order", "--id", f"order-{number}")
    wait_for("the saga has reserved", lambda: cluster.coterie("kv", "get", "sagas", "reserved").out.strip() == str(number))


def add_user(cluster, name):
    does(cluster, "user", "add", name, "--no-password")
    does(cluster, "user", "grant", name, "read", "postgres")


def lose_a_cluster(table, backup):
    """Returns what a restore must have: `at_moment` and `at_end` are the histories of the rows."""
    lost = SimpleNamespace()
    with Cluster(NODES) as cluster:
        table.create_rows(cluster)
        wait_for("sagas are served", lambda: cluster.coterie("saga", "apply", "-", stdin=json.dumps(SAGA)).code == 0)
        start_saga(cluster, 1)
        does(cluster, "view", "create", "items", "--from", "postgres", "--as", "SELECT count(*) AS n FROM item")
        add_user(cluster, "ann")
        cluster.admin("POST", "/settings", {"keyspace": "main", "name": "keys_max", "value": "123456"})
        with table.writing():
            start = table.now()
            table.compare("before the backup")  # this waits for asynchronous replicas
            does(cluster, "backup", "create", backup, timeout=600)
        unarchived = {row: history for row, history in table.since(start).items() if not row.client.archived}
        covered = {"sagas", *(row.client.keyspace for row in table.rows if row.client.archived)}
        with archiving(cluster, backup) as archiver:
            with table.writing():
                start_saga(cluster, 2)
            lost.at_moment = table.since(table.now()) | unarchived
            wait_until_archived(cluster, backup, keyspaces=covered, evidence=archiver.output)
            moment = time.time()
            lost.moment = datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
            wait_for("the moment has passed on every clock", lambda: time.time() > moment + 1)
            with table.writing():
                add_user(cluster, "bob")
                start_saga(cluster, 3)
                start = table.now()
                if LONG:
                    time.sleep(LOSS_BOUND_S)
                else:
                    wait_until_archived(cluster, backup, keyspaces=covered, evidence=archiver.output)
                archiver.process.kill()
                cluster.done("put", "unarchived", "1")
                lost.revision = revision(cluster)
                table.step()
                for node in cluster.running:
                    does(cluster, "fault", "kill", node)
        lost.at_end = table.since(start) | unarchived
    table.rows = [row for row in table.rows if not isinstance(row.client, Pbft)]
    return lost


@contextlib.contextmanager
def restoring(cluster, command):
    with tempfile.TemporaryFile() as out:
        environment = {**os.environ, **cluster.environment}
        with subprocess.Popen([BINARY, *command], stdout=out, stderr=out, env=environment) as process:
            try:
                yield Running(process, out)
            finally:
                process.kill()


def follow(restore, restored, until_step=None):
    """Adds the finished keyspaces to `restored`, until that step has begun or the command has ended."""
    while True:
        code = restore.process.poll()
        begun = re.findall(r"^\[\d+/\d+\] (\S+)$", restore.output(), re.M)
        restored.update(begun if code == 0 else begun[:-1])
        claim(code in (None, 0), "the restore succeeds", restore.output())
        if code == 0 or (until_step and len(begun) >= until_step):
            return
        time.sleep(0.01)  # wait_for's growing pauses would miss whole steps


@contextlib.contextmanager
def writers(table, restored, early=()):
    """Each row writes once its keyspace is restored. Those in `early` also write before, and may lose that."""
    stopped = threading.Event()

    def write(row):
        pause = 0.1
        while not stopped.wait(pause):
            lasts = row.client.keyspace in restored
            if lasts or row in early:
                row.write(table.cluster.host())
                pause = min(4, pause * 1.2)
                if not lasts:
                    row.history[-1].outcome = Outcome.UNKNOWN

    threads = [threading.Thread(target=write, args=[row], daemon=True) for row in table.rows]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stopped.set()
    for thread in threads:
        thread.join()


def check_plan(table, command):
    """Returns the number of steps."""
    planned = table.cluster.coterie(*command, "--dry-run", "--output", "json")
    claim(planned.code == 0 and "sagas" not in table.cluster.keyspaces(), "a dry run restores nothing", planned)
    named = re.search(r"No archive.*: (.*)\.", planned.err)[1].split(", ")
    for row in table.rows:
        claim((row.client.keyspace in named) != row.client.archived, f"the plan says whether {row.client.name} has an archive", planned)
    claim(("'pbft' is not in the backup" in planned.err) == LONG, "it names what the backup lacks", planned)
    plain = does(table.cluster, *command, "--dry-run", "--no-archive")
    claim("the archive of 'postgres' is not used" in plain, "without the archive, it says what that would add", plain)
    for at in ("2001-01-01 00:00:00", "2201-01-01 00:00:00", "7"):
        refused = table.cluster.coterie(*command, "--at", at)
        claim(refused.code != 0 and "Plan:" not in refused.out, f"--at {at} is refused before any change", refused)
    return len(planned.json()["plan"])


def check_cluster(table, lost, sagas, users):
    cluster = table.cluster
    table.compare("after the restore")
    with table.writing():
        claim(revision(cluster) > lost.revision, "etcd's revision has not gone back")
    watched = cluster.etcdctl("watch", "--prefix", "key/", "--rev", lost.revision + 1)
    claim("compacted" in watched.out + watched.err, "a watcher of the lost cluster gets a compaction error", watched)
    for number in range(1, sagas + 1):
        does(cluster, "saga", "signal", f"order-{number}", "paid", "true")
        path = f"/keyspaces/sagas/sagas/order-{number}"
        wait_for("the saga completes", lambda path=path: cluster.admin("GET", path)["state"] == "completed")
    claim(does(cluster, "kv", "get", "sagas", "reserved").strip() == str(sagas), "each saga has reserved once")
    count = len(Sql().read(cluster.host(), ()))
    wait_for("the view follows its table", lambda: cluster.coterie("view", "get", "items", "all").out.strip() == f'{{"n":{count}}}')
    granted = {user["name"] for user in cluster.admin("GET", "/users")["users"] if user["grants"]}
    claim(granted == users, "users have their grants", granted)
    claim("123456" in json.dumps(cluster.admin("GET", "/settings")["keyspaces"]), "the quota is back")


def killed_and_run_twice(table, lost, command):
    table.rewind(lost.at_end)
    with Cluster(NODES) as table.cluster:
        steps, restored = check_plan(table, command), set()
        with writers(table, restored):
            for step in sorted(RANDOM.choices(range(1, steps + 1), k=KILLS)):
                with restoring(table.cluster, command) as restore:
                    follow(restore, restored, step)
                    time.sleep(RANDOM.random() ** 2)
            with restoring(table.cluster, command) as restore:
                follow(restore, restored)
        check_cluster(table, lost, sagas=3, users={"ann", "bob"})
        again = does(table.cluster, *command, timeout=600)
        claim(again.count("it is left as it is now") == steps and "Restored" not in again, "a second run changes nothing", again)
        table.compare("after the second run")
        hidden = [name for name in table.cluster.keyspaces() if name.startswith("coterie-restore")]
        claim(not hidden, "no hidden keyspace is left", hidden)


def to_a_moment_beside_early_writers(table, lost, command):
    table.rewind(lost.at_moment)
    # The manual keeps these away: a Redis client would take its database's number.
    early = [row for row in table.rows if not isinstance(row.client, Redis)]
    with Cluster(NODES) as table.cluster:
        Sql().create(table.cluster)
        restored = set()
        with writers(table, restored, early), restoring(table.cluster, (*command, "--at", lost.moment, "--replace")) as restore:
            follow(restore, restored)
        check_cluster(table, lost, sagas=2, users={"ann"})


def a_lost_cluster_comes_back():
    table = Table()
    table.all_rows = [row for row in table.all_rows if LONG or row.client.name in SHORT_ROWS]
    with tempfile.TemporaryDirectory(prefix="coterie-lost-") as directory:
        home = Path(directory)
        lost = lose_a_cluster(table, home / "backups" / "monday")
        command = ("backup", "restore", home / "backups", "--latest", "--everything", "--scratch", home)
        killed_and_run_twice(table, lost, command)
        to_a_moment_beside_early_writers(table, lost, command)
        claim(not list(home.glob("coterie-restore-*")), "no temporary copy is left")


def enable_authentication(cluster):
    does(cluster, "user", "add", "root", "--new-password-file", "-", stdin=ROOT["COTERIE_PASSWORD"] + "\n")
    does(cluster, "auth", "enable")
    cluster.environment |= ROOT


def archive_changing_keyspaces(backup):
    with Cluster(1) as cluster:
        cluster.done("put", "key", "saved")
        for name in ("again", "dropped", "written"):
            does(cluster, "keyspace", "create", name, "--replication", "raft")
        does(cluster, "kv", "put", "written", "key", "saved")
        does(cluster, "keyspace", "create", "accounts", "--replication", "raft", "--partition", "range")
        does(cluster, "kv", "put", "again", "key", "first")
        Sql().create(cluster)
        does(cluster, "view", "create", "items", "--from", "postgres", "--as", "SELECT count(*) AS n FROM item")
        does(cluster, "backup", "create", *backup)
        does(cluster, "view", "rebuild", "items", "--as", "SELECT count(*) AS rebuilt FROM item")
        wait_for("the view is rebuilt", lambda: "items--next" not in cluster.keyspaces())
        for name in ("again", "dropped"):
            does(cluster, "keyspace", "drop", name, "--yes")
        for name, replication in (("again", "raft"), ("added", "raft"), ("unordered", "leaderless")):
            does(cluster, "keyspace", "create", name, "--replication", replication)
        does(cluster, "kv", "put", "added", "key", "archived")
        does(cluster, "kv", "put", "again", "key", "second")
        enable_authentication(cluster)
        with archiving(cluster, *backup) as archiver:
            for name in ("added", "again", "items"):
                archiver.waits_for(f"Archiving the new keyspace '{name}'", "the archiver copies a new keyspace")
            archiver.process.terminate()
            claim(archiver.process.wait() == 0, "the archiver stops", archiver.output())


def a_failed_restore_resumes_and_names_what_it_lacks():
    with tempfile.TemporaryDirectory(prefix="coterie-lost-") as directory:
        home = Path(directory)
        (home / "key").write_text(os.urandom(32).hex())
        backup = (home / "monday", "--key-file", home / "key")
        archive_changing_keyspaces(backup)
        command = ("backup", "restore", *backup, "--everything", "--scratch", home)
        with Cluster(1) as cluster:
            with restoring(cluster, (*command, "--rate", "1")) as restore:
                restore.waits_for("[1/", "the users are restored")
            claim(cluster.coterie("user", "list").code != 0, "authentication is enabled, as in the archive")
            cluster.environment |= ROOT
            does(cluster, "keyspace", "create", "written", "--replication", "raft")
            does(cluster, "kv", "put", "written", "key", "early")
            failed = cluster.coterie(*command)
            claim(failed.code != 0 and "again to resume" in failed.err and "not applied" not in failed.err, "it stops at a write", failed)
            claim(does(cluster, "kv", "get", "written", "key").strip() == "early", "which it keeps")
            log, unpaused = cluster.directory / "n1.log", "accounts: background work resumes"
            claim("Restored accounts" in failed.out and unpaused not in log.read_text(), "sagas wait for the other keyspaces", failed)
            does(cluster, "kv", "put", "main", "key", "later")
            resumed = cluster.coterie(*command, "--replace")
            claim(resumed.code == 0, "it resumes", resumed)
            claim(re.findall(r"left out: (.*)\.", resumed.out) == ["dropped", "unordered"], "it names what it leaves out", resumed)
            wait_for("the pause ends", lambda: unpaused in log.read_text())
            again = cluster.coterie(*command)
            claim("has restored the users" in again.out and "Restored" not in again.out, "a second run changes nothing", again)
            values = [does(cluster, "kv", "get", name, "key").strip() for name in ("main", "written", "added", "again")]
            claim(values == ["later", "saved", "archived", "second"], "--replace has left the finished keyspaces alone", values)
            claim("AS rebuilt" in cluster.admin_request("n1", "/views/items").decode(), "the view is the rebuilt one")
        with Cluster(1) as cluster:
            plain = cluster.coterie("backup", "restore", *backup)
            claim(plain.code == 0 and "'added' is only in the archive" in plain.err, "a plain restore says what the archive adds", plain)
            claim({"added", "dropped"} & set(cluster.keyspaces()) == {"dropped"}, "and has the keyspaces of the backup")
            claim(does(cluster, "kv", "get", "again", "key").strip() == "first", "also of a name that was used again")
            one = ("backup", "restore", *backup, "--keyspace", "again", "--replace", "--scratch", home, "--at")
            refused = cluster.coterie(*one, "2201-01-01 00:00:00")
            claim(refused.code == 1 and "auth enable" in refused.err, "the archive's data needed a login", refused)
            enable_authentication(cluster)
            end = re.search(r" to (.*? UTC)", cluster.coterie(*one, "2201-01-01 00:00:00").err)[1]
            does(cluster, *one, end)
            claim(does(cluster, "kv", "get", "again", "key").strip() == "second", "--at takes the end that it prints")
            does(cluster, "backup", "create", home / "part", "--keyspace", "written")
            part = cluster.coterie("backup", "restore", home / "part", "--everything", "--replace")
            claim(part.code == INCOMPLETE and "Restored written" in part.out and "no users" in part.err, "a part is not everything", part)


def main_is_replaced_by_the_later_of_two_commands():
    with Cluster(1) as cluster:
        backup = cluster.path / "monday"
        cluster.done("put", "key", "saved")
        saved = json.loads(cluster.done("get", "key", "-w", "json"))["kvs"]
        listed = json.loads(does(cluster, "backup", "create", backup, "--output", "json"))["keyspaces"]
        size = next(one["bytes"] for one in listed if one["name"] == "main")
        lease = cluster.done("lease", "grant", 3600).split()[1]
        for key in ("key", "other"):
            cluster.done("put", key, "early", "--lease", lease)
        command = ("backup", "restore", backup, "--everything")
        refused = cluster.coterie(*command)
        claim(refused.code == 4 and "early" in cluster.done("get", "key"), "without --replace the writes stay", refused)
        before = revision(cluster)
        with cluster.etcdctl_running("watch", "other", "--rev", before) as watcher:
            watcher.waits_for("early", "a client watches")
            with restoring(cluster, (*command, "--replace", "--rate", str(max(size // 15, 1)))) as first:
                watcher.waits_for("compacted", "the watcher has to read again")
                first.process.send_signal(signal.SIGSTOP)
                does(cluster, *command, "--replace", timeout=600)
                found = json.loads(cluster.done("get", "", "--prefix", "-w", "json"))
                claim(found["kvs"] == saved and found["header"]["revision"] > before, "the saved keys have a higher revision", found)
                claim(lease not in cluster.done("lease", "list"), "the early lease is gone")
                cluster.done("put", "key", "later")
                first.process.send_signal(signal.SIGCONT)
                claim(first.process.wait() != 0 and "has taken over" in first.output(), "the first command stops", first.output())
        claim("later" in cluster.done("get", "key"), "and has changed nothing more")


def a_killed_restore_keeps_what_main_held():
    def copies():
        return [name for name in cluster.keyspaces() if name.startswith("coterie-")]

    def is_unreadable():
        read = cluster.coterie("kv", "get", "main", "key")
        refused = re.search("COT-4030|COT-4001", read.err)  # a read that the erasure overtakes is compacted
        claim(read.out.strip() == "early" or refused, "`main` has its old value, or refuses the read", read)
        return "COT-4030" in read.err

    def kill_while_filling():
        with restoring(cluster, (*command, "--replace", "--rate", "1")) as restore:
            restore.waits_for("keeps what 'main' held", "the restore names the copy")
            wait_for("`main` is erased", is_unreadable)
            copy = re.search(r"coterie-displaced-main-\d+", restore.output())[0]
        claim(does(cluster, "kv", "get", copy, "key").strip() == "early", "the copy has the old value")
        return copy

    with Cluster(1) as cluster:
        command = ("backup", "restore", cluster.path / "monday", "--everything")
        for key in ("a", "b"):  # so that `key` is not in the first block, after which the restore sleeps
            cluster.done("put", key, stdin="x" * 1_100_000)
        cluster.done("put", "key", "saved")
        does(cluster, "backup", "create", cluster.path / "monday")
        cluster.done("put", "key", "early")
        held, others = json.loads(cluster.done("get", "", "--prefix", "-w", "json"))["kvs"], copies()
        copy = kill_while_filling()
        claim(kill_while_filling() == copy, "a second attempt keeps the copy of the first")
        refused = cluster.coterie(*command)
        claim(refused.code != 0 and "--replace" in refused.err and is_unreadable(), "only --replace goes on", refused)
        does(cluster, "backup", "create", cluster.path / "copy", "--keyspace", copy)
        does(cluster, "backup", "restore", cluster.path / "copy", "--keyspace", copy, "--as", "main", "--replace")
        claim(json.loads(cluster.done("get", "", "--prefix", "-w", "json"))["kvs"] == held, "the old contents can return")
        kill_while_filling()
        does(cluster, *command, "--replace", timeout=600)
        claim("saved" in cluster.done("get", "key") and copies() == others, "a restore that succeeds drops the copy", copies())


main(a_lost_cluster_comes_back, a_failed_restore_resumes_and_names_what_it_lacks, main_is_replaced_by_the_later_of_two_commands,
     a_killed_restore_keeps_what_main_held, seconds=3500 if LONG else None)
