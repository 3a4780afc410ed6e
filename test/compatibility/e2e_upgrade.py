#!/usr/bin/env python3
"""A cluster of an older binary becomes one of this binary, machine by machine, while clients write.

usage: e2e_upgrade.py BINARY --old PREVIOUS_BINARY

Half-way it stops: for a while both serve, and one of each sort is killed and comes back. Whatever was acknowledged is there
at the end, at every node; what was stored before reads as it did; clients of machines that are up meet refusals that
say "not applied" at most, but for a machine's sudden death; the cluster's active version rises when the last machine is
new, not before; and the older binary refuses a directory that the newer one has used. If both binaries have the same format
version, the active version stays, and the older binary serves all data from that directory."""

import json
import signal
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "judge"))

from clients import Etcd, NotApplied, Redis, Unknown
from demo_cluster import BINARY, NETWORK, claim, main, run, wait_for
from support.procedures import NEWEST_VERSION

OLD = Path(sys.argv[sys.argv.index("--old") + 1]).resolve() if "--old" in sys.argv else None
CART, MAIN, LOCK = 0, 1, 2
NAMES = ("n1", "n2", "n3")
PROGRESS = 40
KEYSPACES = ("cart:replication=leaderless:replicas=3:read=1:write=1:conflict=crdt:durability=quorum-fsync:shards=16"
             ":redis-database=0,lock:replication=paxos:replicas=3:shards=16:redis-database=2,main:redis-database=1")

# What older machines store, and how it is read: a type of every kind of keyspace.
STORED = {
    CART: ("SET text one", "INCRBY count 7", "HSET hash a 1 b 2", "SADD set x y z", "SREM set y", "ZADD zset 1 a 2.5 b",
           "SET gone 1", "DEL gone"),
    MAIN: ("SET text one", "INCRBY count 7", "HSET hash a 1 b 2", "SADD set x y z", "SREM set y", "ZADD zset 1 a 2.5 b",
           "SET expires 1 EX 100000", "SET gone 1", "DEL gone"),
    LOCK: ("SET text one", "INCRBY count 7", "SET gone 1", "DEL gone"),
}
READ = {
    CART: ("GET text", "GET count", "HGETALL hash", "SMEMBERS set", "ZRANGE zset 0 -1 WITHSCORES", "GET gone"),
    MAIN: ("GET text", "GET count", "HGETALL hash", "SMEMBERS set", "ZRANGE zset 0 -1 WITHSCORES",
           "GET expires", "GET gone"),
    LOCK: ("GET text", "GET count", "GET gone"),
}


class Machines:
    """Three of them, each run by one of two binaries."""

    def __init__(self, home):
        self.home, self.running, self.down = Path(home), {}, set()
        self.hosts = {name: f"{NETWORK}.{i + 1}" for i, name in enumerate(NAMES)}
        members = "".join(
            f'[[members]]\nid = {i + 1}\nname = "{name}"\npeer = "{host}:7071"\netcd = "{host}:2379"\n'
            f'redis = "{host}:6379"\nadmin = "{host}:7070"\n' for i, (name, host) in enumerate(self.hosts.items()))
        for i, (name, host) in enumerate(self.hosts.items()):
            (self.home / f"{name}.toml").write_text(
                f'id = {i + 1}\nname = "{name}"\ncluster = "upgraded"\ndata_dir = "{self.home}/{name}"\n'
                f'etcd_listen = "{host}:2379"\nredis_listen = "{host}:6379"\nadmin_listen = "{host}:7070"\n'
                f'peer_listen = "{host}:7071"\ndefault_keyspaces = "{KEYSPACES}"\n\n{members}')

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        for process in self.running.values():
            process.kill()
            process.wait()
        if kind:
            for log in sorted(self.home.glob("*.log")):
                print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-40:], sep="\n", file=sys.stderr)

    def start(self, name, binary, *options):
        with open(self.home / f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen([binary, "start", "--config", self.home / f"{name}.toml", *options],
                                                  stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def end(self, name, with_signal=signal.SIGTERM):
        self.down.add(name)
        process = self.running.pop(name)
        process.send_signal(with_signal)
        code = process.wait(60)
        claim(with_signal == signal.SIGKILL or code == 0, f"{name} ends when told to", code)

    def serves(self, name):
        for database in (CART, MAIN, LOCK):
            wait_for(f"{name} serves database {database}", lambda: self.takes(name, database), seconds=90,
                     evidence=lambda: (self.home / f"{name}.log").read_text(errors="replace")[-2000:])
        self.down.discard(name)

    def takes(self, name, database):
        connection = Redis(self.hosts[name], database)
        try:
            return connection.call("SET", f"serves/{name}", "1") == "OK"
        except (NotApplied, Unknown):
            return False
        finally:
            connection.close()

    def active_version(self, name):
        with urllib.request.urlopen(f"http://{self.hosts[name]}:7070/status", timeout=20) as answer:
            return json.load(answer)["active_version"]

    def supported_version(self, name):
        with urllib.request.urlopen(f"http://{self.hosts[name]}:7070/upgrade", timeout=20) as answer:
            return json.load(answer)["supported_version"]


class Clients:
    """For each machine and each kind of keyspace one that writes new keys, one after another."""

    def __init__(self, machines):
        self.machines, self.stopping, self.lock = machines, threading.Event(), threading.Lock()
        self.acknowledged = {(name, kind): [] for name in NAMES for kind in (CART, MAIN, LOCK, "etcd")}
        self.failed, self.kills = [], 0
        self.threads = [threading.Thread(target=self.write, args=key, daemon=True) for key in self.acknowledged]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def write(self, name, kind):
        host, number = self.machines.hosts[name], 0
        connection = Etcd(host) if kind == "etcd" else Redis(host, kind)
        mine = self.acknowledged[name, kind]
        while not self.stopping.is_set():
            number += 1
            kills, was_down = self.kills, name in self.machines.down
            try:
                if kind == "etcd":
                    connection.put(f"e/{name}/{number}", str(number))
                else:
                    connection.call("SET", f"w/{name}/{number}", number)
                mine.append(number)
            except (NotApplied, Unknown) as error:
                if not was_down and name not in self.machines.down:
                    # gRPC pauses between tries to connect, after the machine is back, too: nothing was sent.
                    sure = isinstance(error, NotApplied) or any(
                        words in str(error) for words in ("not applied", "failed to connect"))
                    with self.lock:
                        self.failed.append((name, kind, number, sure, kills != self.kills, str(error)))
                time.sleep(0.05)
            time.sleep(0.005)

    def progress(self, what):
        before = {key: len(mine) for key, mine in self.acknowledged.items()}
        wait_for(f"writes go on {what}", lambda: all(
            len(mine) >= before[key] + PROGRESS for key, mine in self.acknowledged.items()
            if key[0] not in self.machines.down), seconds=90, evidence=lambda: self.failed[-5:])


def read(machines, name):
    answers = {}
    for database, commands in READ.items():
        connection = Redis(machines.hosts[name], database)
        for command in commands:
            answer = connection.call(*command.split())
            answers[database, command] = sorted(answer) if command.startswith("SMEMBERS") else answer
        connection.close()
    return answers


def lost(machines, clients, name):
    missing = []
    for (writer, kind), numbers in clients.acknowledged.items():
        if kind == "etcd":
            etcd = Etcd(machines.hosts[name])
            missing += [(writer, kind, number) for number in numbers if etcd.get(f"e/{writer}/{number}")[0] != str(number)]
            etcd.close()
            continue
        connection = Redis(machines.hosts[name], kind)
        for at in range(0, len(numbers), 500):
            part = numbers[at:at + 500]
            found = connection.calls([("GET", f"w/{writer}/{number}") for number in part])
            missing += [(writer, kind, number) for number, value in zip(part, found) if value != str(number)]
        connection.close()
    return missing


def upgrade(machines, clients, name):
    machines.end(name)
    clients.progress(f"without {name}")
    machines.start(name, BINARY)
    machines.serves(name)
    clients.progress(f"with {name} new")


def an_older_cluster_becomes_a_new_one_under_load():
    claim(OLD and OLD.exists(), "the older binary is there: --old PATH", OLD)
    with tempfile.TemporaryDirectory(prefix="coterie-upgrade-") as home, Machines(home) as machines:
        for name in NAMES:
            machines.start(name, OLD)
        for name in NAMES:
            machines.serves(name)
        for database, commands in STORED.items():
            Redis(machines.hosts["n1"], database).calls([command.split() for command in commands])
        before = read(machines, "n1")
        with Clients(machines) as clients:
            clients.progress("before")
            upgrade(machines, clients, "n1")
            for name, binary in (("n1", BINARY), ("n2", OLD)):  # half-way, each sort dies and comes back
                clients.kills += 1
                machines.end(name, signal.SIGKILL)
                clients.progress(f"after {name} was killed")
                clients.kills += 1
                machines.start(name, binary)
                machines.serves(name)
                clients.progress(f"with {name} again")
            upgrade(machines, clients, "n2")
            newest = machines.supported_version("n2")
            same_format = machines.supported_version("n3") == newest
            half_way = machines.active_version("n2")
            claim(half_way == newest if same_format else half_way < newest, "the active version is one that all nodes support", half_way)
            upgrade(machines, clients, "n3")
            wait_for(f"version {newest} is active when all are new",
                     lambda: all(machines.active_version(name) == newest for name in NAMES), evidence=lambda: half_way)
            clients.progress("at the end")
        check(machines, clients, before)
        machines.end("n3")
        if same_format:
            machines.start("n3", OLD)
            machines.serves("n3")
            check_data(machines, clients, before, "n3")
            machines.end("n3")
        else:
            refused = run(OLD, "start", "--config", machines.home / "n3.toml", timeout=60)
            # Of a format that it cannot read, or of a cluster whose version it does not know.
            claim((refused.code, refused.err.count("COT-2007"), refused.err.count("COT-1020")) in ((4, 1, 0), (5, 0, 1)),
                  "the older binary refuses the newer one's directory", refused)
        machines.start("n3", BINARY)
        machines.serves("n3")


def a_rolling_upgrade_of_an_old_format_can_be_undone():
    """The previous release, held at the version before its own, stands for an older one."""
    with tempfile.TemporaryDirectory(prefix="coterie-upgrade-") as home, Machines(home) as machines:
        old_format = NEWEST_VERSION - 2
        for name in NAMES:
            machines.start(name, OLD, "--hold-version", str(old_format))
        for name in NAMES:
            machines.serves(name)
        wait_for(f"version {old_format} is active", lambda: all(machines.active_version(name) == old_format for name in NAMES))
        joiner = run(BINARY, "start", "--name", "n4", "--cluster", "upgraded", "--data-dir", machines.home / "n4",
                     "--listen-host", f"{NETWORK}.4", "--join", f"{machines.hosts['n1']}:7071", timeout=120)
        claim(joiner.code != 0 and "COT-1021" in joiner.err, "a new node does not join it", joiner)
        claim("n4" not in run(OLD, "node", "list", "--endpoints", f"{machines.hosts['n1']}:7070").out, "and is no member")
        machines.end("n3")
        machines.start("n3", BINARY)
        wait_for("n3 says what it waits for",
                 lambda: "put its earlier release back" in (machines.home / "n3.log").read_text(errors="replace"))
        for name in NAMES[:2]:
            machines.serves(name)
            with urllib.request.urlopen(f"http://{machines.hosts[name]}:7070/status", timeout=20) as answer:
                conditions = json.load(answer)["conditions"]
            claim(all(one["severity"] != "critical" for one in conditions), f"{name} stays ready", conditions)
        Redis(machines.hosts["n1"], MAIN).call("SET", "meanwhile", "1")
        machines.end("n3")
        machines.start("n3", OLD)
        machines.serves("n3")
        claim(Redis(machines.hosts["n3"], MAIN).call("GET", "meanwhile") == "1", "the old binary goes on")
        claim(machines.active_version("n3") == old_format, "the version has stayed")


def check(machines, clients, before):
    print(f"        {sum(map(len, clients.acknowledged.values()))} writes acknowledged, {len(clients.failed)} refused at "
          f"machines that were up", flush=True)
    unsure = [failure for failure in clients.failed if not failure[3] and not failure[4]]
    claim(not unsure, "every refusal says that it was not applied", len(unsure), *unsure[:5])
    for name in NAMES:
        check_data(machines, clients, before, name)


def check_data(machines, clients, before, name):
    wait_for(f"{name} has all that was acknowledged", lambda: not lost(machines, clients, name),
             evidence=lambda: lost(machines, clients, name)[:5])
    now = read(machines, name)
    claim(now == before, f"{name} reads what was stored as it was", {
        key: (before[key], now[key]) for key in now if now[key] != before[key]})


if __name__ == "__main__":
    if "--old" in sys.argv:
        at = sys.argv.index("--old")
        del sys.argv[at:at + 2]
    main(an_older_cluster_becomes_a_new_one_under_load, a_rolling_upgrade_of_an_old_format_can_be_undone)
