#!/usr/bin/env python3
"""Keyspaces as they were at any moment after a backup: a client writes down what it writes and when, while `coterie backup archive` runs,
is killed and started again, and a node dies; what comes back of random moments is what the ledger says."""

import os
import random
import re
import signal
import subprocess
import tempfile
import threading
import time
from datetime import datetime, timezone
from pathlib import Path

import redis

from demo_cluster import BINARY, DemoCluster, claim, does, main, wait_for
from support.redis_client import plain_redis
from protocols.http.e2e_ranges import create

KEYS, SECONDS = 30, 25
CLOCKS = 0.05  # nodes and this client read the same clock, and nodes agree on the middle of what they read


def databases(demo):
    return {each["name"]: each["redis_database"] for each in demo.coterie("keyspace", "list", "--output", "json").json()}


def client(demo, name):
    return plain_redis(demo.nodes["n1"]["address"], 6379, db=databases(demo)[name], socket_timeout=60, decode_responses=True)


class Ledger(threading.Thread):
    """Sets and deletes keys, one after the other: (when it began, when it was acknowledged, key, value)."""

    def __init__(self, demo, keyspace):
        super().__init__()
        self.client, self.entries, self.stopping = client(demo, keyspace), [], threading.Event()

    def run(self):
        draw = random.Random(7)
        while not self.stopping.wait(0.005):
            key, value = f"key{draw.randrange(KEYS)}", None if draw.random() < 0.2 else str(len(self.entries))
            began = time.time()
            while not self.write(key, value):
                pass
            self.entries.append((began, time.time(), key, value))

    def write(self, key, value):
        """False: the outcome is unknown, because the killed node led the key's shard. Repeating the write changes nothing."""
        try:
            self.client.delete(key) if value is None else self.client.set(key, value)
        except redis.ResponseError as error:
            if "outcome unknown" not in str(error):
                raise
            return False
        return True

    def fold(self, count):
        state = {}
        for _, _, key, value in self.entries[:count]:
            state[key] = value
        return {key: value for key, value in state.items() if value is not None}

    def is_of(self, state, moment, early):
        """Whether that is a state that there was then: with all that was acknowledged before, or so much earlier, and nothing that began later."""
        first = sum(acknowledged < moment - early for _, acknowledged, _, _ in self.entries)
        last = sum(began <= moment + CLOCKS for began, _, _, _ in self.entries)
        return any(self.fold(count) == state for count in range(first, last + 1))


def archiving(demo, directory, log):
    process = subprocess.Popen([BINARY, "backup", "archive", directory, "--keyspace", "main,bank"], env={**os.environ, **demo.environment},
                               stdout=log, stderr=log)
    wait_for("it follows", lambda: "until interrupted" in Path(log.name).read_text(), evidence=lambda: Path(log.name).read_text())
    return process


def at_any_moment():
    with tempfile.TemporaryDirectory(prefix="coterie-past-") as home, DemoCluster(nodes=3) as demo:
        wait_for("bank is made", lambda: create(demo))
        bank = client(demo, "bank")
        wait_for("it is served", lambda: bank.set("before", "1"))
        client(demo, "main").set("before", "1")
        directory = Path(home) / "monday"
        made = demo.coterie("backup", "create", directory, "--rate", "1GiB")
        claim(made.code == 0, "a backup is made", made)
        early = demo.coterie("backup", "restore", directory, "--keyspace", "main", "--as", "then", "--at", "1")
        claim(early.code == 1 and "has no archive" in early.err, "it is of one moment yet", early)

        ledgers = {name: Ledger(demo, name) for name in ("main", "bank")}
        with open(Path(home) / "archive.log", "w") as log:
            process = archiving(demo, directory, log)
            begun = time.time()
            for ledger in ledgers.values():
                ledger.start()
            time.sleep(SECONDS / 2)
            process.kill()  # what it had not written yet is read once more
            process.wait()
            follower = next(name for name in ("n2", "n3") if name != demo.leader())
            demo.coterie("fault", "kill", follower)
            process = archiving(demo, directory, log)
            time.sleep(SECONDS / 2)
            ended = time.time()
            time.sleep(2)
            for ledger in ledgers.values():
                ledger.stopping.set()
                ledger.join()
            process.send_signal(signal.SIGINT)
            claim(process.wait(300) == 0, "it ends when it is told to", Path(log.name).read_text())
        demo.coterie("fault", "restart", follower)
        sound = demo.coterie("backup", "verify", directory)
        claim(sound.code == 0, "backup and archive are sound", sound)
        listed = demo.coterie("backup", "list", directory)
        claim(listed.out.count("archived until") == 2, "how far it goes is listed", listed)
        for number in range(6):
            comes_back(demo, directory, ledgers, ("main", "bank")[number % 2], random.uniform(begun, ended), f"then{number}")
        what_is_damaged(demo, directory, ended)


def comes_back(demo, directory, ledgers, name, moment, target):
    text = datetime.fromtimestamp(moment, timezone.utc).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
    restored = demo.coterie("backup", "restore", directory, "--keyspace", name, "--as", target, "--at", text, "--scratch", directory.parent)
    claim(restored.code == 0 and "equal to the backup" in restored.out, f"{name} comes back as of {text}", restored)
    said = re.search(r"Restored as of ([0-9-]+ [0-9:.]+) UTC", restored.out)[1]
    of = datetime.strptime(said, "%Y-%m-%d %H:%M:%S.%f").replace(tzinfo=timezone.utc).timestamp()
    claim(of <= moment, "not later than was asked for", said, text)
    claim(of > moment - (0.002 if name == "bank" else 12), "nor much earlier", said, text)
    if name == "main":  # its copy has no Redis database
        numbered = demo.coterie("keyspace", "alter", target, "--redis-database", 1 + max(filter(None, databases(demo).values())))
        claim(numbered.code == 0, "the copy gets a number", numbered)
    back = client(demo, target)
    state = {key: back.get(key) for key in ["before", *(f"key{number}" for number in range(KEYS))]}
    state = {key: value for key, value in state.items() if value is not None}
    claim(state.pop("before") == "1", "with what the backup had", state)
    claim(ledgers[name].is_of(state, of, CLOCKS if name == "bank" else 1), f"{name} as of {said} is what the ledger says", state)
    claim(not list(directory.parent.glob("coterie-restore-*")), "nothing is left beside it")


def what_is_damaged(demo, directory, ended):
    file = directory / "main.changes.1"
    whole = file.read_bytes()
    file.write_bytes(whole[:-100])
    found = demo.coterie("backup", "verify", directory)
    claim(found.code == 8 and file.name in found.out, "an archive that was cut off is found", found)
    text = datetime.fromtimestamp(ended, timezone.utc).strftime("%Y-%m-%d %H:%M:%S")
    refused = demo.coterie("backup", "restore", directory, "--keyspace", "main", "--as", "damaged", "--at", text, "--scratch", directory.parent)
    claim(refused.code != 0 and "COT-2020" in refused.err, "and nothing is made of it", refused)
    file.write_bytes(whole)


def beside_every_model():
    with tempfile.TemporaryDirectory(prefix="coterie-past-") as home, DemoCluster(nodes=1) as demo:
        covered = {"plain": ["--replication", "raft"], "standby": ["--replication", "primary"],
                   "ranges": ["--replication", "raft", "--partition", "range"],
                   "orders": ["--model", "events"], "log": ["--model", "stream"], "wide": ["--model", "tables"]}
        others = {name: ["--replication", name] for name in ("paxos", "leaderless", "multi-leader")}
        for name, options in {**covered, **others}.items():
            does(demo, "keyspace", "create", name, *options)
        does(demo, "events", "append", "orders", "order-1", "Placed", "{}")
        does(demo, "fs", "mb", "s3://photos")
        does(demo, "mesh", "register", "web", "127.0.0.9:8080")
        directory, log = Path(home) / "backup", Path(home) / "archive.log"
        does(demo, "backup", "create", directory)
        does(demo, "keyspace", "create", "later", "--replication", "raft")
        does(demo, "keyspace", "create", "unordered", "--replication", "paxos")
        refused = demo.coterie("backup", "archive", directory, "--keyspace", "paxos")
        claim(refused.code != 0 and "'paxos' cannot be archived" in refused.err, "naming a Paxos keyspace is refused", refused)

        with log.open("w") as out:
            process = subprocess.Popen([BINARY, "backup", "archive", directory], env={**os.environ, **demo.environment}, stderr=out)
        try:
            wait_for("it follows", lambda: "until interrupted" in log.read_text(), evidence=log.read_text)
            process.terminate()  # it reads every keyspace once before it ends
            claim(process.wait(300) == 0, "it ends without an error", log.read_text())
        finally:
            process.kill()
            process.wait()

        def named(pattern):
            return set(re.search(pattern, log.read_text())[1].split(", "))

        built_in = {"main", "coterie-mesh", "coterie-files"}
        claim({*covered, *built_in} <= named(r"writes to (.*) in /"), "it names what it covers", log.read_text())
        claim(set(others) <= named(r"change log\): (.*)\."), "and what it cannot cover", log.read_text())
        claim(named(r"not in the backup: (.*)\.") == {"unordered"}, "and what the backup will lack", log.read_text())


def with_a_pending_stop():
    """A blocked signal stays pending across exec, so the archiver has it before its first round."""
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
    signal.raise_signal(signal.SIGTERM)


def a_stop_does_not_wait_for_a_new_keyspace():
    with tempfile.TemporaryDirectory(prefix="coterie-past-") as home, DemoCluster(nodes=1) as demo:
        directory = Path(home) / "backup"
        does(demo, "backup", "create", directory)
        does(demo, "keyspace", "create", "later", "--replication", "raft")
        done = subprocess.run([BINARY, "backup", "archive", directory], env={**os.environ, **demo.environment}, capture_output=True, text=True,
                              preexec_fn=with_a_pending_stop, timeout=300)
        claim(done.returncode == 0 and "until interrupted" in done.stderr, "it reads its last writes and ends", done)
        claim("Archiving the new keyspace" not in done.stderr, "it does not begin to copy the new keyspace", done)


main(at_any_moment, beside_every_model, a_stop_does_not_wait_for_a_new_keyspace)
