#!/usr/bin/env python3
"""Convergent and leaderless keyspaces under faults, with unmodified Redis clients: a node that is cut off goes
on serving what may be served, what was written on both sides is there after healing, a paxos keyspace has no
failover gap, a cluster grows and shrinks under load without a failed request, and a damaged machine is replaced."""

import subprocess
import threading
import time

import redis

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

CART, MAIN, LOCK = 0, 1, 2  # the demo's databases
CONVERGED_SECONDS = 5
GAP_SECONDS = 0.3


def client(demo, name, database, timeout=60):  # it only ends a hang: a node refuses after 7 s
    return plain_redis(host=demo.nodes[name]["address"], port=6379, db=database, socket_timeout=timeout,
                       socket_connect_timeout=timeout, decode_responses=True)


def cli(demo, name, *words, database=CART):
    done = subprocess.run(["redis-cli", "-h", demo.nodes[name]["address"], "-n", str(database), *map(str, words)],
                          capture_output=True, text=True, timeout=120)
    return done.stdout.strip()


def fault(demo, *words):
    done = demo.coterie("fault", *words)
    claim(done.code == 0, f"fault {' '.join(words)}", done)


def digests(demo, keyspace):
    done = demo.coterie("keyspace", "digest", keyspace)
    return done.code == 0, done


def converges(demo, keyspace):
    started = time.monotonic()
    wait_for(f"all replicas of {keyspace} are equal", lambda: digests(demo, keyspace)[0],
             evidence=lambda: digests(demo, keyspace)[1])
    return time.monotonic() - started


def the_side_that_is_cut_off_answers_and_what_it_took_is_kept():
    with DemoCluster() as demo:
        claim(cli(demo, "n1", "SET", "before", "1") == "OK", "a write before the partition")
        fault(demo, "partition", "n3")
        for i in range(200):
            for name in ("n1", "n3"):
                claim(cli(demo, name, "SET", f"{name}/{i}", f"from {name}") == "OK", "every live node takes writes")
            if i % 20 == 0:
                claim(cli(demo, "n3", "GET", f"n3/{i}") == "from n3", "and reads its own")
        cli(demo, "n1", "SADD", "cart", "milk")
        cli(demo, "n3", "SADD", "cart", "eggs")
        cli(demo, "n1", "INCRBY", "visits", 5)
        cli(demo, "n3", "INCRBY", "visits", 7)
        late = demo.etcdctl("put", "x", "y", at=["n3"], timeout="15s")
        claim(late.code != 0 and "leader" in late.err, "a linearizable write is refused there, with the reason", late)
        claim(not digests(demo, "cart")[0], "while cut off, the replicas differ and the command says so")
        fault(demo, "heal")
        took = converges(demo, "cart")
        print(f"        converged {took:.2f} s after healing (promised: {CONVERGED_SECONDS} s"
              f"{', NOT KEPT HERE' if took > CONVERGED_SECONDS else ''})", flush=True)
        for name in ("n1", "n2", "n3"):
            c = client(demo, name, CART)
            claim(all(c.get(f"{w}/{i}") == f"from {w}" for w in ("n1", "n3") for i in range(200)),
                  f"{name} has what both sides took")
            claim(c.smembers("cart") == {"milk", "eggs"}, "both sides' members", c.smembers("cart"))
            claim(c.get("visits") == "12", "both sides' increments", c.get("visits"))


class Writers:
    """One thread a node and database; remembers what was acknowledged and when, and what failed."""

    def __init__(self, demo, names, database, retry=False, make=None):
        self.demo, self.stopping, self.lock = demo, threading.Event(), threading.Lock()
        self.acknowledged, self.failed, self.times = {}, [], []
        self.threads = [threading.Thread(target=self.write, args=(name, database)) for name in names]

    def write(self, name, database):
        number, connection = 0, client(self.demo, name, database)
        while not self.stopping.is_set():
            key, value = f"w/{name}/{number:06}", f"v{number}"
            try:
                connection.set(key, value)
                with self.lock:
                    self.acknowledged[key] = value
                    self.times.append((time.monotonic(), name))
            except redis.RedisError as error:
                with self.lock:
                    self.failed.append((name, key, str(error)))
                time.sleep(0.02)
            number += 1

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def progress(self, count=200):
        before = len(self.times)
        wait_for("writes go on", lambda: len(self.times) >= before + count, evidence=lambda: self.failed[-3:])

    def longest_gap(self, since, names):
        times = [since, *sorted(at for at, name in self.times if at >= since and name in names)]
        return max(later - earlier for earlier, later in zip(times, times[1:]))


def lost(connection, expected):
    """The keys whose values are not what was acknowledged. A read that is refused, which says nothing of
    what is there, is asked again: a leader may have died a moment ago."""
    keys = sorted(expected)
    found = {}

    def all_read():
        rest = [key for key in keys if key not in found]
        for start in range(0, len(rest), 1000):
            part = rest[start:start + 1000]
            pipe = connection.pipeline(transaction=False)
            for key in part:
                pipe.get(key)
            answers = zip(part, pipe.execute(raise_on_error=False))
            found.update((key, answer) for key, answer in answers if not isinstance(answer, redis.ResponseError))
        return len(found) == len(keys)

    wait_for("every key is read", all_read, evidence=lambda: f"{len(found)} of {len(keys)}")
    return [key for key in keys if found[key] != expected[key]]


def killing_any_node_of_a_paxos_keyspace_makes_no_gap():
    names = ["n1", "n2", "n3"]
    with DemoCluster() as demo:
        for victim in names:
            others = [name for name in names if name != victim]
            with Writers(demo, others, LOCK) as writers:
                writers.progress()
                since = time.monotonic()
                fault(demo, "kill", victim)
                writers.progress(400)
                gap = writers.longest_gap(since, others)
            print(f"        {victim} killed: longest gap {gap * 1000:.0f} ms (promised: {GAP_SECONDS * 1000:.0f} ms"
                  f"{', NOT KEPT HERE' if gap > GAP_SECONDS else ''})", flush=True)
            claim(not writers.failed, "no request at the other nodes failed", writers.failed[:3])
            missing = lost(client(demo, others[0], LOCK), writers.acknowledged)
            claim(not missing, "every acknowledged write is read back", missing[:5])
            fault(demo, "restart", victim)
            wait_for("the node is back", lambda: cli(demo, victim, "SET", "back", "1", database=LOCK) == "OK")


def growing_and_shrinking_loses_and_refuses_nothing():
    with DemoCluster() as demo:
        names = ["n1", "n2", "n3"]
        with Writers(demo, names, CART) as cart, Writers(demo, names, LOCK) as lock, \
                Writers(demo, names, MAIN) as ordered:
            for writers in (cart, lock, ordered):
                writers.progress(100)
            for name in ("n4", "n5"):
                added = demo.coterie("node", "add")
                claim(added.code == 0, f"{name} is added", added)
            demo.nodes = {node["name"]: node for node in demo.coterie_state()["nodes"]}
            claim(sorted(demo.nodes) == ["n1", "n2", "n3", "n4", "n5"], "five nodes", demo.nodes)
            wait_for("every node has shards of cart",
                     lambda: replicas(demo, "cart") >= set(demo.nodes) and demo.settled(),
                     evidence=lambda: demo.coterie("keyspace", "list"))
            for name in ("n4", "n5"):
                claim(cli(demo, name, "SET", f"at/{name}", "1") == "OK", f"{name} serves cart")
                claim(cli(demo, name, "GET", f"at/{name}", database=CART) == "1", f"{name} serves cart")
            for writers in (cart, lock, ordered):
                writers.progress(100)
            for name in ("n5", "n4"):
                drained = demo.coterie("node", "drain", name, "--wait", "--patience", "300s", timeout=400)
                claim(drained.code == 0, f"{name} is drained", drained)
            for writers in (cart, lock, ordered):
                writers.progress(100)
        for what, writers, database in (("cart", cart, CART), ("lock", lock, LOCK), ("main", ordered, MAIN)):
            claim(not writers.failed, f"no request to {what} failed",
                  f"{len(writers.failed)} of {len(writers.times)}", writers.failed[:3])
            for name in names:
                if what == "cart":
                    converges(demo, "cart")
                missing = lost(client(demo, name, database), writers.acknowledged)
                claim(not missing, f"{what}: everything acknowledged is read at {name}",
                      f"{len(missing)} of {len(writers.acknowledged)}", missing[:5])


def a_damaged_machine_is_given_up_and_made_anew():
    """What the hint of COT-2004 says, followed to the letter."""
    with DemoCluster(environment={"COTERIE_REBUILD_DAMAGED": "false"}) as demo:
        others = ["n1", "n2"]
        with Writers(demo, others, CART) as cart, Writers(demo, others, LOCK) as lock, \
                Writers(demo, others, MAIN) as ordered:
            for writers in (cart, lock, ordered):
                writers.progress()
            fault(demo, "kill", "n3")
            with open(demo.directory / "n3" / "wal" / "wal-0000000000000001.log", "r+b") as log:
                log.seek(log.read().index(b"CWAL", 512) + 50)  # within the second of many frames
                log.write(b"rot")
            demo.coterie("fault", "restart", "n3")
            wait_for("the damaged node refuses to start", lambda: demo.process_gone("n3"))
            said = (demo.directory / "n3.log").read_text(errors="replace")
            claim("COT-2004" in said and "coterie node remove" in said, "it says why, and what to do", said[-2000:])
            added = demo.coterie("node", "add")
            claim(added.code == 0, "another joins", added)
            removed = demo.coterie("node", "remove", "n3")
            claim(removed.code == 0, "n3 is given up", removed)
            demo.nodes = {node["name"]: node for node in demo.coterie_state()["nodes"]}
            wait_for("the new node has every replica of the old one", lambda: demo.settled() and
                     all(replicas(demo, keyspace) == {"n1", "n2", "n4"} for keyspace in ("cart", "lock", "main")),
                     evidence=lambda: demo.coterie("keyspace", "list"))
            for writers in (cart, lock, ordered):
                writers.progress()
        for what, writers in (("cart", cart), ("lock", lock)):
            claim(not writers.failed, f"no request to {what} failed", writers.failed[:3])
        converges(demo, "cart")
        fault(demo, "kill", "n1")  # once more one of three may fail
        wait_for("main serves", lambda: cli(demo, "n4", "SET", "after", "1", database=MAIN) == "OK")
        for what, writers, database in (("cart", cart, CART), ("lock", lock, LOCK), ("main", ordered, MAIN)):
            missing = lost(client(demo, "n4", database), writers.acknowledged)
            claim(not missing, f"{what}: everything acknowledged is read at the new node",
                  f"{len(missing)} of {len(writers.acknowledged)}", missing[:5])


def replicas(demo, keyspace):
    return {f"n{r['node']}" for k in demo.coterie("keyspace", "list", "--output", "json").json()
            if k["name"] == keyspace for s in k["shards"] for r in s["replicas"] if r["phase"] == "active"}


def acknowledged_writes_survive_kill_9_of_all_nodes():
    with DemoCluster() as demo:
        names = ["n1", "n2", "n3"]
        with Writers(demo, names, CART) as cart, Writers(demo, names, LOCK) as lock:
            cart.progress()
            lock.progress()
            for name in names:
                fault(demo, "kill", name)
        for name in names:
            wait_for(f"{name} starts again", lambda: demo.coterie("fault", "restart", name).code == 0)
        for name in names:
            for database in (CART, LOCK):
                wait_for("it serves", lambda: cli(demo, name, "SET", "again", "1", database=database) == "OK")
        converges(demo, "cart")
        for what, writers, database in (("cart", cart, CART), ("lock", lock, LOCK)):
            missing = lost(client(demo, "n2", database), writers.acknowledged)
            claim(not missing, f"{what}: nothing acknowledged is lost", missing[:5])


if __name__ == "__main__":
    main(the_side_that_is_cut_off_answers_and_what_it_took_is_kept,
         killing_any_node_of_a_paxos_keyspace_makes_no_gap,
         acknowledged_writes_survive_kill_9_of_all_nodes,
         growing_and_shrinking_loses_and_refuses_nothing,
         a_damaged_machine_is_given_up_and_made_anew)
