#!/usr/bin/env python3
"""A keyspace that is partitioned by range grows to forty shards under load and shrinks again, by itself, while a node
is killed: no request fails but those that the killed node had, and money is neither made nor lost."""

import json
import random
import threading
import time
import urllib.error
import urllib.request

from demo_cluster import DemoCluster, claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster

ACCOUNTS = [f"{letter}-account" for letter in "bfjnrvz"]
EACH = 100
SHARDS = 40


def create(demo):
    """A cluster that has just started does not know yet that all its nodes have the kind."""
    return demo.coterie("keyspace", "create", "bank", "--replication", "raft", "--partition", "range").code == 0


class Clients:
    """They transfer, look and insert through every node, and remember what was refused."""

    def __init__(self, demo):
        self.demo, self.stopping, self.dead = demo, threading.Event(), None
        self.done, self.sums, self.rows, self.failures = 0, [], 0, []
        self.threads = [threading.Thread(target=work, args=(node, index)) for index, (node, work) in
                        enumerate((node, work) for node in demo.nodes for work in (self.transfer, self.look, self.insert))]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def transact(self, node, *operations):
        request = urllib.request.Request(
            f"http://{self.demo.nodes[node]['address']}:7070/keyspaces/bank/txn",
            json.dumps({"operations": operations}).encode(), {"Content-Type": "application/json"})
        began, dead = time.monotonic(), self.dead
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return json.load(answer)
        except (urllib.error.URLError, OSError) as error:
            told = error.read().decode() if isinstance(error, urllib.error.HTTPError) else str(error)
            # What the leader that died had in its hands, nobody can tell, however late that is heard.
            if dead is None and self.dead is None and not self.stopping.is_set():
                self.failures.append((node, round(time.monotonic() - began, 2), told))
            time.sleep(0.1)
            return None

    def transfer(self, node, seed):
        chance = random.Random(seed)
        while not self.stopping.is_set():
            giver, taker = chance.sample(ACCOUNTS, 2)
            amount = chance.randrange(1, 10)
            if self.transact(node, {"op": "add", "key": giver, "amount": -amount}, {"op": "add", "key": taker, "amount": amount}):
                self.done += 1

    def look(self, node, _):
        while not self.stopping.is_set():
            seen = self.transact(node, *({"op": "get", "key": name} for name in ACCOUNTS))
            if seen:
                self.sums.append(sum(int(result["value"]) for result in seen["results"]))

    def insert(self, node, seed):
        chance = random.Random(seed)
        while not self.stopping.is_set():
            if self.rows >= 700:
                time.sleep(0.1)
                continue
            names = sorted({"".join(chance.choices("abcdefghijklmnopqrstuvwxyz", k=6)) for _ in range(10)})
            if self.transact(node, *({"op": "put", "key": name, "value": "x" * 900} for name in names)):
                self.rows += len(names)


class Pulse:
    """For how long each account is not served when `victim`, who leads most of them, is killed: a client for each, at another node, that adds nothing."""

    def __init__(self, clients, shards):
        self.led = {name: [shard for shard in shards if shard["begin"] <= name][-1].get("leader") for name in ACCOUNTS}
        self.victim = max(("n1", "n2", "n3"), key=list(self.led.values()).count)
        self.served = {name: [time.monotonic()] for name in ACCOUNTS}
        self.began, self.stopping = time.monotonic(), threading.Event()
        self.threads = [threading.Thread(target=self.beat, args=(clients, name)) for name in ACCOUNTS]
        for thread in self.threads:
            thread.start()

    def beat(self, clients, name):
        while not self.stopping.is_set():
            if clients.transact("n2" if self.victim == "n1" else "n1", {"op": "add", "key": name, "amount": 0}):
                self.served[name].append(time.monotonic())

    def end(self):
        """The longest pauses: of accounts that the dead node led, and of the others."""
        wait_for("every account is served", lambda: all(times[-1] > self.began + 1 for times in self.served.values()))
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        pauses = {name: max(after - before for before, after in zip(times, times[1:])) for name, times in self.served.items()}
        return [max((pause for name, pause in pauses.items() if (self.led[name] == self.victim) == led), default=0) for led in (True, False)]


def grows_and_shrinks():
    with DemoCluster() as demo:
        wait_for("bank is made", lambda: create(demo))
        shards = lambda: len(demo.coterie("shard", "list", "bank", "--output", "json").json()["shards"])
        steps = [f"put {name} {EACH}" for name in ACCOUNTS]
        wait_for("it has a leader", lambda: demo.coterie("kv", "txn", "bank", *steps).code == 0)
        by_hand = demo.coterie("shard", "split", "bank", "m")
        claim(by_hand.code == 0 and shards() == 2, "a shard is split by hand", by_hand)
        again = demo.coterie("shard", "split", "bank", "m")
        claim(again.code != 0 and "begins at 'm' already" in again.err, "and not twice", again)
        claim(demo.coterie("shard", "merge", "bank", "m").code == 0 and shards() == 1, "and merged")
        claim(demo.coterie("shard", "merge", "bank", "m").code != 0, "and not twice")
        claim(demo.coterie("shard", "split", "bank", "m\n\x1b").code == 0, "a key may have control characters")
        listed = demo.coterie("shard", "list", "bank")
        claim("m\\x0a\\x1b " in listed.out, "the list escapes them", listed)
        with Clients(demo) as clients:
            limited = demo.coterie("shard", "limit", "bank", "--split-bytes", "16KiB", "--split-requests", "0")
            claim(limited.code == 0, "shards are to be small", limited)
            wait_for(f"there are {SHARDS} shards", lambda: shards() >= SHARDS, evidence=shards)
            heat = demo.coterie("keyspace", "heat", "bank")
            claim("requests/s" in heat.out, "its heat is drawn", heat)
            wait_for("leaders are spread", lambda: demo.coterie("shard", "scatter", "bank").code == 0)
            leaders = lambda: {shard.get("leader") for shard in demo.coterie("shard", "list", "bank", "--output", "json").json()["shards"]}
            wait_for("every node leads some", lambda: len(leaders() - {None}) == 3, evidence=leaders)
            claim(not clients.failures, "no request has failed", clients.failures[:5])
            held = demo.coterie("shard", "limit", "bank", "--split-bytes", "64MiB", "--merge", "no")
            claim(held.code == 0, "it stays so", held)
            pulse = Pulse(clients, demo.coterie("shard", "list", "bank", "--output", "json").json()["shards"])
            victim = clients.dead = pulse.victim
            claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
            before = clients.done, len(clients.sums)
            wait_for(f"transfers without {victim}", lambda: clients.done > before[0] + 20 and len(clients.sums) > before[1] + 5)
            its, others = pulse.end()
            print(f"        accounts that {victim} led paused for {its:.1f} s at most, others for {others:.1f} s", flush=True)
            claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} is started again")
            wait_for(f"{victim} is back", lambda: demo.ready(victim))
            before = clients.done
            wait_for(f"transfers with {victim}", lambda: clients.done > before + 20)
            clients.dead = None
            claim(demo.coterie("shard", "limit", "bank", "--merge", "yes").code == 0, "shards may merge")
            wait_for("there are few shards", lambda: shards() <= 3, evidence=shards)
        print(f"        {clients.done} transfers, {len(clients.sums)} sums, {clients.rows} rows", flush=True)
        claim(set(clients.sums) == {EACH * len(ACCOUNTS)}, "every sum is the same", set(clients.sums))
        claim(not clients.failures, "no request has failed", clients.failures[:5])
        rows = demo.coterie("kv", "scan", "bank", "--limit", "10000", "--output", "json").json()
        claim(len(rows["results"][0]["items"]) >= clients.rows + len(ACCOUNTS), "all rows are there",
              len(rows["results"][0]["items"]), clients.rows)


def the_log_omits_the_key_of_a_split():
    with SqlCluster(nodes=1, table_shards=0) as demo:
        demo.psql("n1", "CREATE TABLE t (k bytea PRIMARY KEY, v text)",
                  r"INSERT INTO t SELECT '\xc3a9fe'::bytea || n::text::bytea, md5(n::text) FROM generate_series(1, 3000) n")
        limited = demo.coterie("shard", "limit", "postgres", "--split-bytes", "64KiB")
        claim(limited.code == 0, "shards are to be small", limited)
        log = (demo.directory / "n1.log").read_bytes
        wait_for("splits within the table are logged", lambda: log().count(b"has split off") >= 3)
        claim("é".encode() not in log() and b"xfe" not in log(), "the keys at which it splits are not")


if __name__ == "__main__":
    main(grows_and_shrinks, the_log_omits_the_key_of_a_split)
