#!/usr/bin/env python3
"""A cluster of the previous release is upgraded with its format version held, goes back, and is upgraded for good.

usage: e2e_rollback.py BINARY --old PREVIOUS_BINARY

The cluster has every kind of object that test/golden/add_version.py creates. Clients of every protocol write throughout.
The previous release has the current format version until a new feature raises it, and the one before from then on."""

import contextlib
import functools
import itertools
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from claims import AT_END, claim, main, skip, wait_for
from compatibility.e2e_golden import HERE, NEWEST, VERSIONS, Archive, active_version, compare, must, unpacked, wait_for_newest_version
from golden import checks, checks_v10, cql
from golden.loopback import isolate
from support.data_models import retried
from support.redis_client import plain_redis

NEW = sys.argv[1]
OLD = sys.argv[sys.argv.index("--old") + 1]
NAMES = ("n1", "n2", "n3")
# These cases list all of etcd's keys or all buckets, to which the load adds.
CHANGED_BY_LOAD = {"etcd keys", "live view", "buckets"}


class Release(Archive):
    has_v10_objects = True


class Nodes(contextlib.AbstractContextManager):
    """The archive's nodes, each of which runs one of the two binaries."""

    def __init__(self, home, binary):
        self.home, self.running = home, {}
        for name in NAMES:
            self.start(name, binary)

    def __exit__(self, *_):
        for process in self.running.values():
            process.kill()
            process.wait()

    def start(self, name, binary):
        with (self.home / f"{name}.log").open("a") as log:
            command = [binary, "start", "--config", self.home / f"{name}.toml", "--data-dir", self.home / name,
                       "--redis-history-kept", "12h", "--snapshot-every-entries", "50"]
            self.running[name] = subprocess.Popen(command, stdout=log, stderr=log)

    def replace(self, name, binary, stop=signal.SIGTERM):
        self.running[name].send_signal(stop)
        code = self.running[name].wait(120)
        claim(stop == signal.SIGKILL or code == 0, f"{name} stops cleanly", code)
        self.start(name, binary)
        self.wait_until_healthy()

    def wait_until_healthy(self):
        def status():
            claim(all(process.poll() is None for process in self.running.values()), "no node exits by itself")
            return checks.coterie("status", "--wait", "healthy", "--patience", "20s")

        wait_for("the cluster is healthy", lambda: not status().startswith("failed"), evidence=status)


@dataclass
class Writer:
    name: str
    write: Callable[[int], str]  # returns a text that starts with "failed" or "ERROR" unless the write was acknowledged
    read: Callable[[], str]  # the stored numbers, separated by white space
    acknowledged: set = field(default_factory=set)

    def missing(self):
        return sorted(self.acknowledged - {int(word) for word in self.read().split() if word.isdigit()})


def redis_writer(keyspace):
    def write(number):
        reply = checks.redis(f"COTERIE USE {keyspace}", f"SET load/{number} {number}")
        return "" if reply == '"OK"' else f"failed: {reply}"

    def read():
        return checks.redis(f"COTERIE USE {keyspace}", "\n".join(f"GET load/{n}" for n in writer.acknowledged)).replace('"', "")

    writer = Writer(keyspace, write, read)
    return writer


def writers():
    files = checks_v10.Files("root")
    must(checks.coterie("stream", "create", "load"))
    must(checks.coterie("fs", "mb", "s3://load"))
    cql.execute("CREATE TABLE shop.load (n text PRIMARY KEY)", "root")
    claim(checks.sql("CREATE TABLE load (n int PRIMARY KEY, rest int); CREATE INDEX ON load (rest)", database="store") == "", "a table")

    def insert(number):
        answer = checks.sql(f"INSERT INTO load VALUES ({number}, {number % 7}) RETURNING n", database="store")
        return "" if answer == str(number) else f"failed: {answer}"

    def produce(number):
        line = f"{number:>{number % 2 * 10_000}}\n"  # large batches are stored apart from small ones
        return checks.run("kcat", "-b", "127.0.0.1,127.0.0.2", "-X", "security.protocol=sasl_plaintext", "-X", "sasl.mechanism=PLAIN", "-X",
                          "sasl.username=root", "-X", "sasl.password=root-password", "-P", "-t", "load", stdin=line)

    def objects():
        keys = files.elements("load?list-type=2", "Contents", "Key").split()
        return " ".join(key for key in keys if files.s3(f"load/{key}") == f"{key:>100000}".encode())

    return [
        *map(redis_writer, ("cart", "lock", "k1-raft", "k2-range", "k3-sync")),
        Writer("etcd", lambda n: checks.run("etcdctl", "--endpoints=127.0.0.2:2379", "put", f"load/{n}", str(n)),
               lambda: checks.run("etcdctl", "get", "--prefix", "load/", "--print-value-only")),
        Writer("SQL", insert, lambda: checks.sql("SELECT n FROM load WHERE rest >= 0", database="store")),
        Writer("Kafka", produce, lambda: checks.kcat("-C", "-t", "load")),
        Writer("CQL", lambda n: cql.execute(f"INSERT INTO shop.load (n) VALUES ('{n}')", "root"),
               lambda: cql.execute("SELECT n FROM shop.load", "root")),
        Writer("S3", lambda n: files.s3(f"load/{n}", "-X", "PUT", "--data-binary", f"{n:>100000}").decode(), objects),
    ]


class Load(contextlib.AbstractContextManager):
    def __init__(self):
        self.writers, self.stopping, self.errors = writers(), threading.Event(), {}
        self.threads = [threading.Thread(target=self.run, args=(writer,), daemon=True) for writer in self.writers]
        for thread in self.threads:
            thread.start()

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def run(self, writer):
        for number in itertools.count(1):
            try:
                answer = writer.write(number)
            except (OSError, ValueError, subprocess.SubprocessError) as error:
                answer = f"failed: {error}"
            if answer.startswith("failed"):
                self.errors[writer.name] = answer
            else:
                writer.acknowledged = writer.acknowledged | {number}
            if self.stopping.wait(1):
                return

    def goes_on(self, when):
        before = [len(writer.acknowledged) for writer in self.writers]
        wait_for(f"every protocol takes writes {when}",
                 lambda: all(len(writer.acknowledged) > count for writer, count in zip(self.writers, before, strict=True)),
                 evidence=lambda: self.errors)

    def is_intact(self, when):
        for writer in self.writers:
            wait_for(f"{writer.name} has every acknowledged write {when}", lambda writer=writer: not writer.missing(), seconds=120,
                     evidence=writer.missing)


def stored_cases(archive, home):
    return [case for case in archive.stored_values(home, restored=False) if case.name not in CHANGED_BY_LOAD | {"keyspaces"}]


@functools.cache
def old_version():
    """The old binary's format version."""
    with tempfile.TemporaryDirectory(prefix="coterie-rollback-") as directory:
        with subprocess.Popen([OLD, "start", "--data-dir", directory], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as node:
            try:
                wait_for("a new cluster of the old binary activates its version", lambda: active_version(1) > 1)
                return active_version(1)
            finally:
                node.kill()


def created_by(binary, *options):
    directory = Path(AT_END.enter_context(tempfile.TemporaryDirectory(prefix="coterie-rollback-")))
    done = subprocess.run([sys.executable, HERE / "golden/add_version.py", binary, directory, *options], check=False,
                          env={**os.environ, "XDG_RUNTIME_DIR": str(directory), "XDG_CONFIG_HOME": str(directory)})
    claim(done.returncode == 0, f"{binary} creates every kind of object")
    return Release(directory / f"v{old_version()}.tar.xz")


def upgrade_state():
    return json.loads(must(checks.coterie("upgrade", "status", "--output", "json")))


def a_held_upgrade_goes_back_and_then_forward_under_load():
    previous = old_version()
    archive = Release(VERSIONS[previous])
    with unpacked(archive.path) as home, Nodes(home / "demo", OLD) as nodes:
        nodes.wait_until_healthy()
        with Load() as load:
            def roll(binary, names, when):
                for name in names:  # one node is killed, so that the other binary replays its log
                    nodes.replace(name, binary, signal.SIGKILL if name == "n2" else signal.SIGTERM)
                    load.goes_on(f"after {name} was {when}")
                claim(all(active_version(node) == previous for node in (1, 2, 3)), f"version {previous} stays when nodes are {when}")

            must(checks.coterie("upgrade", "hold"))
            roll(NEW, NAMES[2:], "upgraded")
            if previous < NEWEST:
                claim("COT-" in checks.coterie("upgrade", "finalize"), "finalizing is refused while nodes are old")
            roll(NEW, NAMES[:2], "upgraded")
            compare("while it is held", stored_cases(archive, home))
            state = upgrade_state()
            claim((state["active_version"], state["held_version"]) == (previous, previous), "the version is held", state)
            claim([node["supported_version"] for node in state["nodes"]] == [NEWEST] * 3, "all nodes are new", state)
            roll(OLD, NAMES, "rolled back")
            compare("after the rollback", stored_cases(archive, home))
            load.is_intact("after the rollback")
            roll(NEW, NAMES, "upgraded again")
            must(checks.coterie("upgrade", "finalize"))
            wait_for_newest_version()
            load.goes_on("after finalizing")
        load.is_intact("at the end")
        compare("at the end", [*stored_cases(archive, home), *archive.continued_work(home, restored=False)])
        claim(upgrade_state()["held_version"] is None, "the hold has ended")
        print(f"        {sum(len(writer.acknowledged) for writer in load.writers)} writes acknowledged", flush=True)


def the_previous_release_opens_all_that_a_held_cluster_creates():
    archive = created_by(NEW, "--hold", str(old_version()))
    with unpacked(VERSIONS[old_version()]) as released, unpacked(archive.path) as home:
        for name in NAMES:  # the new binary's configuration files have settings that the old one refuses
            shutil.copy(released / "demo" / f"{name}.toml", home / "demo")
        with Nodes(home / "demo", OLD) as nodes:
            nodes.wait_until_healthy()
            compare("with the previous release",
                    [*archive.stored_values(home, restored=False), *archive.continued_work(home, restored=False)])


class RedisObjects:
    """Objects of every type in the Redis model, beside the same ones in the etcd model, whose records no version has changed."""

    MODEL, REFERENCE = 40, 41  # databases
    READS = (("GET", "value"), ("LRANGE", "list", 0, -1), ("HGETALL", "hash"), ("SMEMBERS", "set"), ("ZRANGE", "zset", 0, -1),
             ("XRANGE", "stream", "-", "+"))

    def __init__(self):
        self.steps = 0
        must(checks.coterie("keyspace", "create", "objects", "--model", "redis", "--redis-database", str(self.MODEL)))
        must(checks.coterie("keyspace", "create", "reference", "--replication", "raft", "--redis-database", str(self.REFERENCE)))

    def run(self, node, database, commands):
        with plain_redis(f"127.0.0.{node}", db=database, username="root", password="root-password", socket_timeout=120) as client:
            retried("the keyspace serves", client.dbsize)
            pipeline = client.pipeline(transaction=False)
            for verb, key, *arguments in commands:
                for suffix in {0, self.steps // 2, self.steps}:  # keys of all ages
                    pipeline.execute_command(verb, f"{key}{suffix}", *arguments)
            return pipeline.execute()

    def change(self, leader, when):
        """Through each node, so that each binary forwards to the other."""
        wait_for(f"{leader} leads", lambda: not checks.coterie("keyspace", "lead", "objects", leader).startswith("failed"))
        for node in (1, 2, 3):
            self.steps += 1
            item = f"{self.steps:0600}"
            commands = [("APPEND", "value", item), ("RPUSH", "list", "a", item, item), ("LPOP", "list"), ("HSET", "hash", self.steps, item),
                        ("SADD", "set", self.steps), ("ZADD", "zset", -self.steps, self.steps), ("XADD", "stream", self.steps, "f", item)]
            claim(self.run(node, self.MODEL, commands) == self.run(node, self.REFERENCE, commands), f"the replies are right {when}")
        expected = self.run(1, self.REFERENCE, self.READS)
        claim(all(expected) and all(self.run(node, self.MODEL, self.READS) == expected for node in (1, 2, 3)), f"all is there {when}")


def the_redis_model_goes_back_and_forward():
    with unpacked(VERSIONS[old_version()]) as home, Nodes(home / "demo", OLD) as nodes:
        nodes.wait_until_healthy()
        must(checks.coterie("upgrade", "hold"))
        objects = RedisObjects()
        objects.change("n1", "before the upgrade")
        nodes.replace("n3", NEW, signal.SIGKILL)
        objects.change("n1", "with a new follower")
        objects.change("n3", "with a new leader")
        wait_for("n3 writes a checkpoint", lambda: re.search(r"(?m)^coterie_redis_checkpoint_records_total [1-9]", checks.run(
            "curl", "-fsS", "-u", "root:root-password", "http://127.0.0.3:7070/metrics")))
        objects.change("n3", "after its checkpoint")
        nodes.replace("n3", OLD)
        objects.change("n3", "after the rollback")
        for name in NAMES:
            nodes.replace(name, NEW, signal.SIGKILL)
        must(checks.coterie("upgrade", "finalize"))
        wait_for_newest_version()
        objects.change("n2", "after finalizing")
        nodes.replace("n2", NEW, signal.SIGKILL)
        objects.change("n2", "after a crash in the new format")


if __name__ == "__main__":
    isolate()
    del sys.argv[sys.argv.index("--old"):sys.argv.index("--old") + 2]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if old_version() not in (NEWEST - 1, NEWEST):
        skip(f"{Path(OLD)} is older than format version {NEWEST - 1}, and only the previous release can be rolled back to")
    else:
        main(a_held_upgrade_goes_back_and_then_forward_under_load, the_previous_release_opens_all_that_a_held_cluster_creates,
             the_redis_model_goes_back_and_forward, seconds=3000)
