#!/usr/bin/env python3
"""An independent judge: clients over real sockets, troubles, and checkers that know nothing of the product.

usage: judge.py BINARY [--seconds N] [--seed S] [--nodes 3|5] [--churn] [--only CLASS,...] [--faults KIND,...]

A run is rounds of about ten seconds. In each, every class of objects has one client at each node, on few keys, while
one trouble after another comes and goes; then the cluster is healed, the last state is read, and the round is judged:

  protocols     the workloads of `coterie verify` for Redis, SQL, etcd, Consul, Kafka, events, CQL and S3
  model         its workloads for Redis, with the settings of a keyspace of the Redis model
  registers     main (raft): GET SET SETNX GETDEL SET..GET, WATCH-MULTI-EXEC as compare-and-set: linearizable
  locks         lock (paxos): GET SET SETNX GETDEL: linearizable
  conditionals  an lww keyspace, R=W=2: SETNX and GETDEL: linearizable
  quorums       the same, one writer a key: a read is not older than what was acknowledged before it began
  convergent    cart (crdt): additions count once, nothing acknowledged is lost, nothing removed comes back
  model-registers  the same as registers, in a keyspace of the Redis model
  objects       the Redis model: keys of every type, with RENAME, DEL and TTLs, hold exactly what their one writer has left there
  conversions   the same while a keyspace is converted from the etcd model
  sessions      cart, R=W=1: a connection reads its own writes, and never older ones, at any node
  expiry        every kind: SET PX at any node is there until then, and gone soon after, by the judge's clock
  row-locks     SQL, read committed: no two transactions that held a row FOR UPDATE at the same time both commit
  audits        SQL, every isolation level: a trigger's audit row exists exactly when its transaction has committed
  foreign-keys  SQL, every isolation level: children are inserted while their parents are deleted; none is left an orphan
  backups       SQL: a backup taken during transfers between accounts restores, and holds each transfer whole or not at all
  streams       SQL, every isolation level: after loads and large UPDATEs and DELETEs, a table, its index and a ledger agree
  deletes       crdt and lww, R=W=2: a key that is written at one node and then removed at another is never seen again
  copies        S3: a copy of an object onto itself never undoes an acknowledged PUT or DELETE
  consul-locks  Consul: nobody acquires a lock within the TTL and the lock-delay of its holder's last renewal
  consul-leaders  Consul: a holder's blocking query ends before another client acquires the lock

Prints a JSON line for each class and exits with 8 if any was violated. It tests its checkers first."""

import argparse
import json
import random
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent))
sys.path.insert(0, str(Path(__file__).resolve().parent))

import checkers
import demo_cluster
from bulk_workloads import Streams
from checkers import INFINITY, Op
from clients import NotApplied, Redis, Unknown, psycopg2
from demo_cluster import DemoCluster, small_disks, wait_for
from faults import KINDS, Clocks, Faults
from overlap_workloads import CRDT, LWW, ConsulLeaders, ConsulLocks, Copies, Deletes
from redis_workloads import MODEL, Conversions, Objects
from shared_workloads import Model, Protocols
from sql_workloads import Audits, Backups, ForeignKeys, RowLocks
from workload import Class, retry

CART, MAIN, LOCK = 0, 1, 2
ROUND_SECONDS = 9
DISK_MEBIBYTES = 1024  # of each of the first nodes, where disks are filled
ALONE_SECONDS = 2  # so long, at most, one node alone has what it acknowledged at W=1 while another one is up
EXPIRY_SECONDS, EXPIRY_PART, EXPIRY_BOUND = 3.0, 0.1, 1.0  # what the README states: a tenth, and a second


class Registers(Class):
    database, verbs = MAIN, ("get", "set", "setnx", "getdel", "getset", "cas", "cas")

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.histories = {}

    def work(self, name, host, draw):
        connection, number = Redis(host, self.database), 0
        while not self.stopping.is_set():
            number += 1
            verb, key, value = draw.choice(self.verbs), self.key("r", draw.randrange(2)), f"{name}.{number}"
            start = time.monotonic()
            try:
                op = self.perform(connection, verb, key, value, start, name)
            except NotApplied:
                time.sleep(0.02)
                continue
            except Unknown:
                op = None if verb == "get" else Op(start, INFINITY, verb, value, None, name)
            if op is None:
                continue
            with self.lock:
                self.operations += 1
                self.histories.setdefault(key, []).append(op)

    def perform(self, connection, verb, key, value, start, name):
        argument = result = None
        if verb == "get":
            result = connection.call("GET", key)
        elif verb == "set":
            argument = value
            connection.call("SET", key, value)
        elif verb == "setnx":
            argument, result = value, connection.call("SETNX", key, value) == 1
        elif verb == "getdel":
            result = connection.call("GETDEL", key)
        elif verb == "getset":
            argument, result = value, connection.call("SET", key, value, "GET")
        elif verb == "cas":
            return self.compare_and_set(connection, key, value, start, name)
        return Op(start, time.monotonic(), verb, argument, result, name)

    def compare_and_set(self, connection, key, value, start, name):
        connection.call("WATCH", key)
        old = connection.call("GET", key)
        try:
            replies = connection.calls([("MULTI",), ("SET", key, value), ("EXEC",)])
        except Unknown:
            return Op(start, INFINITY, "cas", (old, value), None, name)
        if replies[-1] is None:
            return None  # another was faster: nothing happened
        return Op(start, time.monotonic(), "cas", (old, value), True, name)

    def judge(self):
        violations, self.undecided = checkers.registers(self.histories)
        return violations


class ModelRegisters(Registers):
    database = MODEL


class Locks(Registers):
    database, verbs = LOCK, ("get", "set", "setnx", "setnx", "getdel")


class Conditionals(Registers):
    database, verbs = LWW, ("setnx", "getdel")


class Quorums(Class):
    """One writer a key; every client reads all of them."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.acknowledged, self.reads = {}, {}
        self.began, self.unknown = {name: {} for name in self.demo.nodes}, {name: set() for name in self.demo.nodes}
        self.keys = {name: f"j/q/{self.number}/{name}" for name in self.demo.nodes}

    def work(self, name, host, draw):
        connection, written = Redis(host, LWW), 0
        while not self.stopping.is_set():
            start = time.monotonic()
            try:
                if draw.random() < 0.4:
                    written += 1
                    self.began[name][written] = time.monotonic()
                    self.unknown[name].add(written)
                    connection.call("SET", self.keys[name], written)
                    self.unknown[name].remove(written)
                    with self.lock:
                        self.acknowledged.setdefault(name, []).append((time.monotonic(), written))
                else:
                    owner = draw.choice(sorted(self.keys))
                    value = connection.call("GET", self.keys[owner])
                    with self.lock:
                        self.reads.setdefault(owner, []).append((start, value and int(value), name))
                self.operations += 1
            except (NotApplied, Unknown):
                time.sleep(0.02)

    def judge(self):
        return [text for name in self.keys for text in checkers.single_writer(
            self.keys[name], self.acknowledged.get(name, []), self.reads.get(name, []), self.began[name],
            self.unknown[name])]


class Convergent(Class):
    """Unique members of one set, and additions to one counter, from every node."""

    database = CART

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.added, self.maybe_added, self.removed, self.maybe_removed = set(), set(), set(), set()
        self.sum, self.unknown, self.acknowledged_at = 0, [], []
        self.set, self.counter = f"j/s/{self.number}", f"j/c/{self.number}"

    def work(self, name, host, draw):
        connection, number, mine = Redis(host, self.database), 0, []
        while not self.stopping.is_set():
            number += 1
            choice = draw.random()
            member, amount = f"{name}.{number}", draw.randrange(1, 100)
            if choice < 0.4:
                words, sure, maybe = ("SADD", self.set, member), self.added, self.maybe_added
            elif choice < 0.6 and mine:
                member = mine.pop(draw.randrange(len(mine)))
                words, sure, maybe = ("SREM", self.set, member), self.removed, self.maybe_removed
            else:
                words, sure, maybe = ("INCRBY", self.counter, amount), None, None
            try:
                reply = connection.call(*words)
            except NotApplied:
                if words[0] == "SREM":
                    mine.append(member)
                time.sleep(0.02)
                continue
            except Unknown:
                with self.lock:
                    self.unknown.append(amount) if maybe is None else maybe.add(member)
                continue
            with self.lock:
                self.operations += 1
                self.acknowledged_at.append((time.monotonic(), name, words))
                if sure is None:
                    self.sum += amount
                elif words[0] == "SREM" and reply != 1:
                    self.maybe_removed.add(member)  # a replica that had not heard of it yet
                else:
                    sure.add(member)
            if words[0] == "SADD":
                mine.append(member)

    def judge(self):
        self.converge()
        violations = []
        for name, node in sorted(self.demo.nodes.items()):
            connection = Redis(node["address"], self.database)
            final = set(retry(lambda: connection.call("SMEMBERS", self.set)))
            total = int(retry(lambda: connection.call("GET", self.counter)) or 0)
            violations += checkers.members(f"{self.set} at {name}", self.added, self.maybe_added, self.removed,
                                           self.maybe_removed, final)
            violations += checkers.counter(f"{self.counter} at {name}", self.sum, self.unknown, total)
        return violations

    def harmed(self, name, ended, passes_on):
        """What W=1 had on this disk alone when it was damaged may be gone, as promised."""
        for at, who, (verb, _, what) in self.acknowledged_at:
            if not ended - ALONE_SECONDS < at <= ended or who != name and not passes_on(who, at):
                continue
            if verb == "INCRBY":
                self.sum -= what
                self.unknown.append(what)
            else:
                sure, maybe = (self.added, self.maybe_added) if verb == "SADD" else (self.removed, self.maybe_removed)
                sure.discard(what)
                maybe.add(what)

    def converge(self):
        wait_for("cart converges", lambda: self.demo.coterie("keyspace", "digest", "cart").code == 0, seconds=90,
                 evidence=lambda: self.demo.coterie("keyspace", "digest", "cart"))


class Sessions(Class):
    """One writer a key, which reads it by the same connection; with five nodes two of them have no replica."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.less = []

    def work(self, name, host, draw):
        connection, known, number, generation = Redis(host, CART), {}, 0, 0
        while not self.stopping.is_set():
            key = f"j/y/{self.number}/{name}/{draw.randrange(8)}"
            try:
                if draw.random() < 0.4:
                    number += 1
                    connection.call("SET", key, number)
                    known[key] = number
                else:
                    shown = int(connection.call("GET", key) or 0)
                    if connection.generation == generation and shown < known.get(key, 0):
                        self.less.append((time.monotonic(), f"{name} was shown {shown} of {key} after {known[key]}"))
                    known[key] = shown
                self.operations += 1
            except (NotApplied, Unknown):
                time.sleep(0.02)
            if connection.generation != generation:  # another connection is another session
                known, generation = {}, connection.generation
        connection.close()

    def judge(self):
        # What one replica alone had acknowledged (W = 1) may be out of reach with it: counted, and no violation.
        lasts = {"kill": 10, "pause": 10, "partition": 10, "cut": 10, "isolate": 45, "damage": 90}  # seconds

        def excused(at):
            return any(at - lasts.get(text.split()[0], 0) < when < at for when, text in self.troubles)

        self.undecided = sum(excused(at) for at, _ in self.less)
        return [text for at, text in self.less if not excused(at)]


class Expiry(Class):
    """Keys with a time to live, set at one node and asked for at all."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.wrong = []

    def work(self, name, host, draw):
        connections = {(each, database): Redis(node["address"], database)
                       for each, node in self.demo.nodes.items() for database in (CART, MAIN, LOCK, LWW, MODEL)}
        number = 0
        while not self.stopping.is_set():
            keys = []
            for database in (CART, MAIN, LOCK, LWW, MODEL):
                number += 1
                key, start = f"j/x/{self.number}/{name}/{number}", time.monotonic()
                try:
                    connections[name, database].call("SET", key, "v", "PX", int(EXPIRY_SECONDS * 1000))
                except (NotApplied, Unknown):
                    continue
                keys.append((key, database, start, time.monotonic()))
            end = time.monotonic() + EXPIRY_SECONDS + 3 * EXPIRY_BOUND
            while keys and time.monotonic() < end and not self.stopping.is_set():
                where = draw.choice(sorted(self.demo.nodes))
                for key, database, start, done in keys:
                    self.look(connections[where, database], key, start, done, where, database != CART)
                self.stopping.wait(draw.uniform(0.05, 0.3))
        for connection in connections.values():
            connection.close()

    def look(self, connection, key, start, done, where, agreed):
        asked = time.monotonic()
        try:
            value = connection.call("GET", key)
        except (NotApplied, Unknown):
            return
        self.operations += 1
        # On cart a replica may not have heard of it yet; that it is gone must be true all the same.
        if value is None and agreed and time.monotonic() < start + EXPIRY_SECONDS * (1 - EXPIRY_PART) - EXPIRY_BOUND:
            self.wrong.append(f"{key} was gone at {where} {time.monotonic() - start:.2f} s after SET PX")
        if value is not None and asked > done + EXPIRY_SECONDS * (1 + EXPIRY_PART) + EXPIRY_BOUND:
            self.wrong.append(f"{key} was there at {where} {asked - done:.2f} s after SET PX")

    def judge(self):
        return self.wrong


CLASSES = {"protocols": Protocols, "model": Model,
           "registers": Registers, "locks": Locks, "conditionals": Conditionals, "quorums": Quorums,
           "convergent": Convergent, "sessions": Sessions, "expiry": Expiry,
           "row-locks": RowLocks, "audits": Audits, "foreign-keys": ForeignKeys, "backups": Backups, "streams": Streams,
           "deletes": Deletes, "copies": Copies, "consul-locks": ConsulLocks, "consul-leaders": ConsulLeaders,
           "model-registers": ModelRegisters, "objects": Objects, "conversions": Conversions}
NEED_PSYCOPG = {"row-locks", "audits", "foreign-keys", "backups", "streams"}


def serves(demo):
    """Every node takes a write in every keyspace."""
    for name, node in sorted(demo.nodes.items()):
        for database in (CART, MAIN, LOCK, LWW, CRDT, MODEL):
            connection = Redis(node["address"], database)
            retry(lambda: connection.call("SET", f"j/serves/{name}", "1"))
            connection.close()


def churn(demo, names):
    """Machines come and go: one joins, one of the first ones' colleagues leaves."""
    added = demo.coterie("node", "add", timeout=200)
    if added.code != 0:
        return f"node add: exit code {added.code}"
    new = sorted({node["name"] for node in demo.coterie_state()["nodes"]} - set(names))[-1]
    drained = demo.coterie("node", "drain", new, "--wait", timeout=300)
    return f"{new} came and went (exit codes {added.code}, {drained.code})"


def round_of(demo, number, options, clocks, disks, totals):
    draw = random.Random(f"{options.seed} {number}")
    classes = {name: CLASSES[name](demo, number, f"{options.seed} {number}") for name in options.only}
    faults = Faults(demo, draw, clocks, disks, options.faults)
    for name in ("main", "postgres") if options.leases else ():
        demo.coterie("set", "leader_leases", "no" if number % 2 else "yes", "--keyspace", name)
    for each in classes.values():
        each.troubles = faults.done
        each.start()
    if "protocols" in classes:
        faults.sql_keyspaces += classes["protocols"].scratch_keyspaces("postgres")
    if not options.churn or number % 3:
        faults.start()
        time.sleep(ROUND_SECONDS)
    else:
        faults.say(churn(demo, sorted(demo.nodes)))
    if faults.is_alive() or faults.done:
        faults.stop() if faults.ident else faults.heal()
    for each in classes.values():
        each.stop()
        for harmed in faults.harmed:
            each.harmed(*harmed, faults.passes_on)
    demo.nodes = {node["name"]: node for node in demo.coterie_state()["nodes"]}
    serves(demo)
    violated = False
    for name, each in classes.items():
        violations = each.judge()
        total = totals[name]
        total["operations"] += each.operations
        total["undecided"] += each.undecided
        total["violations"] += len(violations)
        for text in violations[:3]:
            violated = True
            print(f"VIOLATION in round {number} (seed {options.seed}), {name}: {text}", file=sys.stderr, flush=True)
    if violated or options.tell:
        for at, text in faults.done:
            print(f"    {at:.6f} {text}", file=sys.stderr, flush=True)
    return violated


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binary")
    parser.add_argument("--seconds", type=float, default=40)
    parser.add_argument("--seed", type=int, default=int(time.time()))
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--churn", action="store_true", help="in every third round a machine comes and goes")
    parser.add_argument("--leases", action="store_true", help="Raft keyspaces use leader leases in every second round")
    parser.add_argument("--only", type=lambda text: text.split(","), default=list(CLASSES))
    parser.add_argument("--faults", type=lambda text: text.split(","),
                        help="default: all but `power cut` and `power cut all`; `isolate` from 300 seconds on")
    parser.add_argument("--tell", action="store_true", help="say what is done to the cluster")
    options = parser.parse_args()
    options.faults = options.faults or [*KINDS, *(["isolate"] if options.seconds >= 300 else [])]
    demo_cluster.end_after(int(options.seconds) + 900)
    checkers.self_test()
    if psycopg2 is None:
        demo_cluster.skip("the SQL classes, since psycopg2 is not installed")
        options.only = [name for name in options.only if name not in NEED_PSYCOPG]
    totals = {name: {"class": name, "operations": 0, "undecided": 0, "violations": 0} for name in options.only}
    rounds = broken = 0
    with tempfile.TemporaryDirectory(prefix="coterie-judge-") as home:
        clocks = Clocks(Path(home) / "clocks")
        directory = Path(home) / "demo"
        names = [f"n{i + 1}" for i in range(options.nodes)] if "full" in options.faults else []
        environment = clocks.environment() | ({"COTERIE_CLOCK_SOURCE": "5s"} if options.leases else {})
        with small_disks(directory, names, DISK_MEBIBYTES) as disks, \
                DemoCluster(nodes=options.nodes, directory=directory, environment=environment) as demo:
            if disks is None:
                demo_cluster.skip("full disks, since this user cannot mount a file system")
            for name, conflict, database in (("judged", "lww", LWW), ("merged", "crdt", CRDT)):
                made = demo.coterie("keyspace", "create", name, "--replication", "leaderless", "--conflict", conflict,
                                    "--read", 2, "--write", 2, "--redis-database", database)
                demo_cluster.claim(made.code == 0, f"the keyspace {name} is made", made)
            demo_cluster.does(demo, "keyspace", "create", "model", "--model", "redis", "--redis-database", MODEL)
            serves(demo)
            started = time.monotonic()
            while rounds == 0 or time.monotonic() - started < options.seconds:
                rounds += 1
                broken += round_of(demo, rounds, options, clocks, disks, totals)
    for total in totals.values():
        print(json.dumps({**total, "rounds": rounds, "nodes": options.nodes, "seed": options.seed}), flush=True)
    sys.exit(8 if broken else 0)


if __name__ == "__main__":
    main()
