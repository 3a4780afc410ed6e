#!/usr/bin/env python3
"""Keyspaces and Redis side by side: the same machine, disk, generator and sizes, in turns.

usage: bench/compare_redis.py [--only raft|raft-more|raft-disk|leaderless|primary] [--load PATTERN] [--rounds N] [--requests N]
       [--keys K] [--members M] [--memory BYTES] [--idle-seconds S] [--nodes N] [--binary PATH] [--baseline PATH] [--json FILE]

Redis has one primary and two replicas with `appendfsync everysec`, and acknowledges a write that one copy has in memory. Coterie has
three nodes, and a keyspace for each part:

  raft        The Redis model, which acknowledges from two disks: SET and GET, lists and streams in pipelines, and ranks.
  raft-more   The same keyspace: leader leases, scripts, and lists and streams without pipelines.
  raft-disk   The same keyspace on nodes of 128 MiB, filled with four times as much. It runs only if named. A round fills it once, and
              gives the median of three passes.
  leaderless  SET and GET with N=3, W=2, R=1 and interval durability.
  primary     SET and GET on primary keyspaces, and SET with WAIT.

redis-benchmark sends the load to one node, which leads as Redis's primary does. Where Redis's clients must send WAIT after each write,
this program sends the load for both. Processor time is that of the three servers together, until they are idle (usage.py).
Nothing here passes or fails.
"""

import datetime
import json
import os
import random
import re
import selectors
import shutil
import socket
import statistics
import subprocess
import sys
import time

from compare import (
    FIRST_ADDRESS,
    NO_FAULT_INJECTION,
    add_selection,
    arguments,
    commit,
    contenders,
    in_turns,
    machine,
    print_table,
    resident_mib,
)
from usage import measured, print_usage, settle

# As libraries do it: so many in a window of time.
LIMITER = """local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[2]) end
if n > tonumber(ARGV[1]) then return 0 end return 1"""
WORKER = """local got = redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 1, 'STREAMS', KEYS[1], '>')
if got then return redis.call('XACK', KEYS[1], 'g', got[1][2][1][1]) end return -1"""
VALUE = "x" * 256
RANDOM = "__rand_int__"  # redis-benchmark puts twelve digits there
SMALL = 1000  # members of the small sorted set

# name, command, pipeline depth, how many times --requests
LEADERLESS = [("SET", ["set", f"key:{RANDOM}", VALUE], 1, 1), ("GET", ["get", f"key:{RANDOM}"], 1, 1),
              ("SET, pipelines of 16", ["set", f"key:{RANDOM}", VALUE], 16, 4),
              ("GET, pipelines of 16", ["get", f"key:{RANDOM}"], 16, 4)]
EACH = [("LPUSH", ["lpush", f"list:{RANDOM}", VALUE]), ("RPOP", ["rpop", f"list:{RANDOM}"]),
        ("EVAL of a rate limiter", ["eval", LIMITER, "1", f"limit:{RANDOM}", "10", "60000"]),
        ("XADD", ["xadd", "stream", "*", "f", VALUE]), ("XREADGROUP and XACK, in a script", ["eval", WORKER, "1", "stream"])]
RAFT = [(name + suffix, words, depth, times) for suffix, depth, times in (("", 1, 0.2), (", pipelines of 16", 16, 2))
        for name, words in EACH]
# Whose copies a write waits for: keyspaces of Coterie's, and what Redis's clients do for the same.
WAITING = [("semi-sync primary: SET", "semi-sync"), ("raft: SET", "raft")]
WAITING_CLIENTS = 50
KEYSPACES = {"raft": "--model redis", "async": "--replication primary --ack async", "semi-sync": "--replication primary --ack semi-sync",
             "leaderless": "--replication leaderless --replicas 3 --read 1 --write 2 --conflict crdt --durability interval"}
START_SECONDS = 30
DISK_MEMORY_MIB, DISK_VALUE_BYTES, DISK_PASSES = 128, 1024, 3
DISK_KEYS = (4 * DISK_MEMORY_MIB << 20) // DISK_VALUE_BYTES


def wait_until(condition, what):
    deadline = time.monotonic() + START_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(what)
        time.sleep(0.1)


def redis_cli(address, *words):
    return subprocess.run(["redis-cli", "-h", address, *words], capture_output=True, text=True).stdout


class Redis:
    name, admin_hosts = "redis", []
    idle_seconds = 1.5  # It syncs its log each second.
    addresses = ["127.0.0.31", "127.0.0.32", "127.0.0.33"]

    def __init__(self, _binary, directory):
        self.directory, self.processes = directory / "redis", []

    def start(self):
        for i, address in enumerate(self.addresses):
            home = self.directory / str(i)
            home.mkdir(parents=True)
            follow = ["--replicaof", self.addresses[0], "6379"] if i else []
            with open(home / "log", "wb") as log:
                self.processes.append(subprocess.Popen(
                    ["redis-server", "--bind", address, "--port", "6379", "--dir", home, "--save", "",
                     "--appendonly", "yes", "--appendfsync", "everysec", *follow],
                    stdin=subprocess.DEVNULL, stdout=log, stderr=log))
        self.pids = [process.pid for process in self.processes]
        self.endpoint, self.databases = self.addresses[0], dict.fromkeys(("leaderless", "raft", "async", "semi-sync"), 0)
        self.waits = [b"*3\r\n$4\r\nWAIT\r\n$1\r\n1\r\n$1\r\n0\r\n"]
        wait_until(lambda: all("master_link_status:up" in redis_cli(a, "info", "replication")
                               for a in self.addresses[1:]), "the replicas did not connect")

    def prepare(self, _kind):
        """One database serves all loads."""

    def set_leases(self, _value):
        """A primary always reads without asking its replicas."""

    def stop(self):
        for process in self.processes:
            process.terminate()
        for process in self.processes:
            process.wait(20)
        shutil.rmtree(self.directory, ignore_errors=True)


class Coterie:
    name, nodes = "coterie", 3
    idle_seconds = 6  # A checkpoint begins 5 s after the last write.
    waits = []  # the keyspace has said so

    def __init__(self, binary, directory):
        self.binary, self.directory = binary, directory / "coterie"
        self.environment = dict(os.environ | NO_FAULT_INJECTION, XDG_RUNTIME_DIR=str(directory),
                                COTERIE_CLOCK_SOURCE="1ms")  # the nodes read the same clock

    def run(self, *words):
        return subprocess.run([self.binary, *words, "--dir", self.directory, "--output", "json"],
                              check=True, capture_output=True, text=True, env=self.environment).stdout

    def start(self):
        out = self.run("demo", "--detach", "--nodes", str(self.nodes), "--first-address", FIRST_ADDRESS)
        nodes = json.loads(out)["nodes"]
        self.pids, self.endpoint = [node["pid"] for node in nodes], nodes[0]["address"]
        self.first, self.databases = nodes[0]["name"], {}
        self.admin_hosts = [node["address"] for node in nodes]

    def prepare(self, kind):
        """Creates the keyspace of that kind, unless it exists."""
        if kind in self.databases:
            return
        self.databases[kind] = database = 20 + len(self.databases)
        create = ("keyspace", "create", kind, *KEYSPACES[kind].split(), "--redis-database", str(database))
        wait_until(lambda: self.succeeds(*create), f"the keyspace {kind} is not created")
        wait_until(lambda: redis_cli(self.endpoint, "-n", str(database), "set", "k", "v").strip() == "OK", "a keyspace does not serve")
        if kind == "raft":
            wait_until(lambda: self.succeeds("keyspace", "lead", kind, self.first), "the first node does not lead")

    def set_leases(self, value):
        self.run("set", "leader_leases", value, "--keyspace", "raft")
        time.sleep(1)

    def succeeds(self, *words):
        return subprocess.run([self.binary, *words, "--dir", self.directory], capture_output=True, env=self.environment).returncode == 0

    def stop(self):
        subprocess.run([self.binary, "demo", "--stop", "--dir", self.directory],
                       capture_output=True, env=self.environment)
        shutil.rmtree(self.directory, ignore_errors=True)


def load(system, kind, words, depth, requests, keys):
    with measured(system, system.idle_seconds) as usage:
        done = subprocess.run(
            ["redis-benchmark", "-h", system.endpoint, "--dbnum", str(system.databases[kind]), "-c", "50", "-r", str(keys),
             "-n", str(requests), "-P", str(depth), "--csv", *words],
            capture_output=True, text=True)
    if done.returncode != 0 or "rps" not in done.stdout:
        raise RuntimeError(f"redis-benchmark {' '.join(words)[:60]}: {done.stdout}{done.stderr}")
    # The command stands in the last line, with quotes of its own; seven figures are behind it.
    figures = [float(figure.strip('"')) for figure in done.stdout.splitlines()[-1].split(",")[-7:]]
    return {"per_second": figures[0], "p50_us": figures[3] * 1000, "p99_us": figures[5] * 1000, **usage.per(requests)}


def load_waiting(system, kind, requests, keys):
    """Clients that go on when a copy has what they wrote. This program's own time counts for the rate, and is the same for both."""
    form = "*3\r\n$3\r\nSET\r\n$16\r\nkey:{:012}\r\n" + f"${len(VALUE)}\r\n{VALUE}\r\n"
    after, replies = b"".join(system.waits), 1 + len(system.waits)
    selector, took, sent = selectors.DefaultSelector(), [], 0
    started = time.monotonic()

    def write(client):
        client.sendall(form.format(random.randrange(keys)).encode() + after)
        return [client, time.monotonic(), 0]

    for _ in range(WAITING_CLIENTS):
        client = socket.create_connection((system.endpoint, 6379))
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.sendall(f"SELECT {system.databases[kind]}\r\n".encode())
        if not client.recv(64).startswith(b"+OK"):
            raise RuntimeError("no such database")
        selector.register(client, selectors.EVENT_READ, write(client))
        sent += 1
    while selector.get_map():
        for key, _ in selector.select():
            client, began, seen = key.data
            answer = client.recv(4096)
            if not answer or b"-" in answer:
                raise RuntimeError(f"a write failed: {answer}")
            seen += answer.count(b"\r\n")
            if seen < replies:
                key.data[2] = seen
                continue
            took.append(time.monotonic() - began)
            if sent < requests:
                selector.modify(client, selectors.EVENT_READ, write(client))
                sent += 1
            else:
                selector.unregister(client)
                client.close()
    seconds = time.monotonic() - started
    took.sort()
    return {"per_second": requests / seconds, "p50_us": took[len(took) // 2] * 1e6, "p99_us": took[len(took) * 99 // 100] * 1e6}


def fill_sorted_set(system, key, members):
    lines = []
    for begin in range(0, members, 500):
        words = ["ZADD", key]
        for i in range(begin, min(begin + 500, members)):
            words += [str(i * 7919 % members), f"m{i:012}"]
        lines.append(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words))
    done = subprocess.run(["redis-cli", "-h", system.endpoint, "-n", str(system.databases["raft"]), "--pipe"], input="".join(lines),
                          capture_output=True, text=True)
    if "errors: 0" not in done.stdout:
        raise RuntimeError(f"{key} could not be filled: {done.stdout}{done.stderr}")


def fill_strings(system):
    """The values are random, so that they do not compress."""
    with socket.create_connection((system.endpoint, 6379)) as client, client.makefile("rb") as replies:
        def send(commands):
            client.sendall(b"".join(commands))
            if failed := {replies.readline() for _ in commands} - {b"+OK\r\n"}:
                raise RuntimeError(f"the strings could not be written: {failed}")

        send([b"SELECT %d\r\n" % system.databases["raft"]])
        form = b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%012d\r\n$%d\r\n%b\r\n"
        for begin in range(0, DISK_KEYS, 512):
            send([form % (key, DISK_VALUE_BYTES, random.randbytes(DISK_VALUE_BYTES)) for key in range(begin, begin + 512)])


class Round:
    """The figures of one system in one round."""

    def __init__(self, system, options):
        self.system, self.options, self.results = system, options, {}

    def selects(self, name, kind):
        if not re.search(self.options.load, name):
            return False
        print(f"  {name}", file=sys.stderr)
        self.system.prepare(kind)
        return True

    def command(self, *words):
        redis_cli(self.system.endpoint, "-n", str(self.system.databases["raft"]), *words)

    def load(self, kind, words, depth, times, keys=None):
        return load(self.system, kind, words, depth, max(int(self.options.requests * times), 100), keys or self.options.keys)

    def strings(self, kind, prefix, loads=LEADERLESS):
        warm = False
        for name, words, depth, times in loads:
            if not self.selects(prefix + name, kind):
                continue
            if not warm:  # most keys are there afterwards
                warm = load(self.system, kind, LEADERLESS[0][1], 16, self.options.keys * 2, self.options.keys)
            self.results[prefix + name] = self.load(kind, words, depth, times)

    def collections(self, loads):
        for name, words, depth, times in loads:
            if not self.selects(name, "raft"):
                continue
            # A load that takes elements finds as many, also when it runs alone.
            if words[0] == "rpop" and name.replace("RPOP", "LPUSH") not in self.results:
                self.load("raft", EACH[0][1], 16, times)
            if WORKER in words:
                self.command("xgroup", "create", "stream", "g", "0", "mkstream")
                self.load("raft", EACH[3][1], 16, times)
            self.results[name] = self.load("raft", words, depth, times)

    def ranks(self, members):
        name, key = f"ZRANK, {members} members", f"ranks:{members}"
        if self.selects(name, "raft"):
            fill_sorted_set(self.system, key, members)
            self.command("zrank", key, f"m{members // 2:012}")  # counted once
            settle(self.system, self.system.idle_seconds)
            self.results[name] = self.load("raft", ["zrank", key, f"m{RANDOM}"], 1, 1, members)

    def beyond_memory(self, loads):
        self.system.prepare("raft")
        began = time.monotonic()
        fill_strings(self.system)
        print(f"  filled in {time.monotonic() - began:.1f} s", file=sys.stderr)
        passes = {}
        for name, words, depth, times in loads * DISK_PASSES:
            if self.selects(name, "raft"):
                keys = DISK_KEYS if words[0] in ("set", "get") else None
                passes.setdefault(name, []).append(self.load("raft", words, depth, times, keys))
        for name, each in passes.items():
            self.results[f"Four times the memory: {name}"] = {figure: statistics.median(one[figure] for one in each) for figure in each[0]}


def measure(system, options, _directory):
    system.idle_seconds = options.idle_seconds or system.idle_seconds
    run = Round(system, options)
    main_loads = [one for one in RAFT if one[2] > 1 and one[1][0] != "eval"]
    if options.only in (None, "primary"):
        run.strings("async", "async primary: ")
        for name, kind in WAITING:
            if run.selects(name, kind):
                with measured(system, system.idle_seconds) as usage:
                    figures = load_waiting(system, kind, options.requests // 5, options.keys)
                run.results[name] = figures | usage.per(options.requests // 5)
    if options.only in (None, "leaderless"):
        run.strings("leaderless", "")
    if options.only in (None, "raft"):
        run.strings("raft", "Raft keyspace: ")
        run.collections(main_loads)
        run.ranks(options.members)
    if options.only == "raft-disk":
        run.beyond_memory(LEADERLESS + main_loads)
    if options.only in (None, "raft-more"):
        system.prepare("raft")
        system.set_leases("yes")
        run.strings("raft", "Raft keyspace with leader leases: ", LEADERLESS[1::2])
        system.set_leases("no")
        run.collections(one for one in RAFT if one not in main_loads)
        run.ranks(SMALL)
    run.results["memory of the three servers"] = {"mib": resident_mib(system.pids)}
    return run.results


def main():
    parser = arguments()
    parser.add_argument("--requests", type=int, default=500000)
    parser.add_argument("--members", type=int, default=1000000, help="of the large sorted set")
    parser.add_argument("--only", choices=["raft", "raft-more", "raft-disk", "leaderless", "primary"])
    add_selection(parser)
    parser.add_argument("--memory", help="the setting `memory` of each node, in place of a demo's 512 MiB; Redis has no bound")
    parser.add_argument("--idle-seconds", type=float, help="a shorter wait after each load, which may miss deferred work in its CPU time")
    parser.add_argument("--nodes", type=int, default=3, help="of Coterie; 1 makes a comparison with --baseline shorter")
    options = parser.parse_args()
    Coterie.nodes = options.nodes
    if options.only == "raft-disk":
        options.memory = options.memory or f"{DISK_MEMORY_MIB}MiB"
        os.environ["COTERIE_REQUEST_TIMEOUT"] = "60s"  # redis-benchmark ends at the first error
    if options.memory:
        os.environ["COTERIE_MEMORY"] = options.memory
    rounds = in_turns(contenders([Redis], Coterie, options), measure, options)
    redis = subprocess.run(["redis-server", "--version"], capture_output=True, text=True).stdout.split(" sha")[0]
    print(f"{datetime.date.today()}, {machine()}, {redis}, coterie {commit()}; {options.nodes} nodes on one machine,\n"
          f"redis-benchmark -c 50, {options.keys} keys, values of 256 bytes, medians of {options.rounds} rounds.\n"
          "Redis: one primary, two replicas, appendfsync everysec, acknowledges from one copy.\n"
          "Coterie: unless another kind is named, SET and GET leaderless, N=3 W=2 R=1, interval durability, acknowledged from two copies;\n"
          "of primary keyspaces async from one disk, semi-sync from two, as a raft one; Redis with WAIT 1 from two memories;\n"
          "all else raft with the Redis model, acknowledged from the disks of two nodes.\n"
          "Ratio: above 1 is better than Redis.\n", file=sys.stderr)
    print_table(rounds, next(iter(rounds)), decimals=1)
    print_usage(rounds, "call")
    return 0


if __name__ == "__main__":
    sys.exit(main())
