#!/usr/bin/env python3
"""Two sites of three nodes, 100 ms apart, which order their own writes, under load from unmodified Redis clients: while
they are cut from each other no request fails; then all copies become equal, and count everything. A site's leader
is killed: nothing that its site has acknowledged is lost.

By hand, CUT_SECONDS=60 in the environment keeps the sites apart for so long."""

import json
import os
import statistics
import threading
import time
import urllib.request

import redis

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

SITES = {"s1": ("n1", "n2", "n3"), "s2": ("n4", "n5", "n6")}


def connect(demo, name, database, timeout=60):
    return plain_redis(host=demo.nodes[name]["address"], port=6379, db=database, socket_timeout=timeout,
                       socket_connect_timeout=timeout, decode_responses=True)


def create(demo, name, *words):
    """A cluster that has just started does not know yet that all its nodes have the kind."""
    made = demo.coterie("keyspace", "create", name, "--replication", "multi-leader", *words, "--output", "json")
    return made.json()["redis_database"] if made.code == 0 else None


def delay(demo):
    for here, there in (("s1", "s2"), ("s2", "s1")):
        done = demo.coterie("fault", "delay", ",".join(SITES[here]), ",".join(SITES[there]), "100ms")
        claim(done.code == 0, "the sites are 100 ms apart", done)


def leader(demo, site):
    """The name of the node that leads the site's copies of `shop`."""
    status = demo.coterie("status", "--output", "json").json()
    led = [node["name"] for node in status["nodes"] if node["status"] and any(
        copy["keyspace"] == "shop" and copy["site"] == site and copy["leads"] for copy in node["status"]["sites"])]
    return led[0] if len(led) == 1 else None


class Load:
    """A client at each of these nodes: sets keys of its own, and counts them in a counter that all share."""

    def __init__(self, demo, database, nodes):
        self.demo, self.database, self.stopping = demo, database, threading.Event()
        self.acknowledged, self.failures, self.times, self.counted = [], [], [], 0
        self.lock = threading.Lock()
        self.threads = [threading.Thread(target=self.write, args=(name,)) for name in nodes]
        for thread in self.threads:
            thread.start()

    def write(self, name):
        number, connection = 0, connect(self.demo, name, self.database)
        while not self.stopping.is_set():
            key = f"{name}/{number}"
            number += 1
            try:
                begun = time.monotonic()
                connection.set(key, key)
                took = time.monotonic() - begun
                connection.incr("counter")
                with self.lock:
                    self.acknowledged.append(key)
                    self.times.append(took)
                    self.counted += 1
            except redis.RedisError as error:
                self.failures.append(f"{name}: {error}")
                time.sleep(0.02)

    def progress(self, what, writes=100):
        before = len(self.acknowledged)
        wait_for(what, lambda: len(self.acknowledged) > before + writes, evidence=lambda: self.failures[-3:])

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        return self

    def median_ms(self):
        return 1000 * statistics.median(self.times)


def told(demo, *names):
    """What a follower of changes knows of `shop` that asks these nodes in turns until nobody has more for it."""
    state, position, quiet = {}, "start", 0
    while quiet < len(names):
        names = (*names[1:], names[0])
        with urllib.request.urlopen(f"http://{demo.nodes[names[0]]['address']}:7070/keyspaces/shop/feed?from={position}", timeout=60) as answer:
            page = json.load(answer)
        position, quiet = page["next"], 0 if page["changes"] else quiet + 1
        state.update({change["key"]["key"]: change["after"]["value"] for change in page["changes"]})
    return state


def equal(demo):
    return demo.coterie("keyspace", "digest", "shop").code == 0


def sites_go_on_alone_and_become_equal():
    with DemoCluster(nodes=6, options=("--sites", "2")) as demo:
        shop = wait_for("shop is made", lambda: create(demo, "shop"))
        delay(demo)
        for site in SITES:
            wait_for(f"{site} has a leader", lambda site=site: leader(demo, site))

        alone = Load(demo, shop, ("n1", "n2"))
        alone.progress("one site takes writes", 1000)
        alone.stop()
        both = Load(demo, shop, ("n1", "n2", "n4", "n5"))
        both.progress("both sites take writes", 2000)
        print(f"        a write takes {alone.median_ms():.2f} ms in one site alone, {both.median_ms():.2f} ms in both",
              flush=True)

        claim(demo.coterie("fault", "partition", "n1,n2,n3|n4,n5,n6").code == 0, "the sites are cut from each other")
        for name, value in (("n3", "one"), ("n6", "two")):
            claim(connect(demo, name, shop).set("contested", value), f"{name} takes a write that both sites make")
        until = time.monotonic() + float(os.environ.get("CUT_SECONDS", "1"))
        while time.monotonic() < until:
            both.progress("both go on")
        claim(demo.coterie("fault", "heal").code == 0, "they hear each other again")
        healed = time.monotonic()
        delay(demo)
        both.progress("both go on afterwards")
        both.stop()
        claim(not both.failures, "no request has failed", *both.failures[:5])

        wait_for("all copies are equal", lambda: equal(demo), evidence=lambda: demo.coterie("keyspace", "digest", "shop"))
        print(f"        {len(both.acknowledged)} writes; equal {time.monotonic() - healed:.1f} s after the link was healed", flush=True)
        expected = alone.counted + both.counted
        for name in demo.nodes:
            there = connect(demo, name, shop)
            claim(there.get("counter") == str(expected), f"{name} has counted everything once", there.get("counter"), expected)
            keys = both.acknowledged[::7]
            claim(there.mget(keys) == keys, f"{name} has what both sites have acknowledged")
        known = told(demo, "n1", "n4")
        claim(known["counter"] == str(expected) and not [key for key in both.acknowledged if known.get(key) != key],
              "who follows changes, now at one site and now at the other, knows the same", known["counter"], expected)
        listed = [demo.coterie("keyspace", "conflicts", "shop", "--output", "json").out]
        claim("contested" in listed[0], "the loser of a race between sites is listed", *listed)

        # The leader of one site dies; the other does not notice.
        load = Load(demo, shop, ("n1", "n2", "n3", "n4"))
        load.progress("both sites take writes")
        old = leader(demo, "s1")
        claim(demo.coterie("fault", "kill", old).code == 0, f"{old} is killed")
        wait_for("another copy leads the site", lambda: leader(demo, "s1") not in (None, old))
        load.progress("the site goes on")
        load.stop()
        claim(not [failure for failure in load.failures if failure.startswith("n4")], "the other site has not noticed",
              *load.failures)
        survivor = connect(demo, next(name for name in SITES["s1"] if name != old), shop)
        lost = [key for key in load.acknowledged if survivor.get(key) != key]
        claim(not lost, "nothing that was acknowledged is lost", lost[:5])


def a_token_covers_what_was_read_from_other_sites():
    with DemoCluster() as demo:  # each node is a site
        database = wait_for("the keyspace is made", lambda: create(demo, "shop"))
        clients = {name: connect(demo, name, database).client() for name in demo.nodes}
        for client in clients.values():
            client.execute_command("COTERIE", "READ", "session")
            client.set("ready", "yes")
        claim(demo.coterie("fault", "delay", "n2", "n1", "300ms").code == 0, "n1 hears of n2's writes late")
        for value in "123":
            clients["n2"].set("key", value)
            while clients["n3"].get("key") != value:
                pass
            try:
                clients["n1"].execute_command("COTERIE", "TOKEN", clients["n3"].execute_command("COTERIE", "TOKEN"))
            except redis.ResponseError as error:
                claim("COT-1031" in str(error), "a node that is behind the token refuses it", error)
            else:
                claim(clients["n1"].get("key") == value, "a node that takes the token shows what it has seen")


def it_is_explained_and_contradictions_are_refused():
    with DemoCluster(nodes=2) as demo:
        said = demo.coterie("keyspace", "explain", "cart2", "--replication", "multi-leader")
        claim(said.code == 0 and "causal order" in said.out, "it is explained", said)
        for words, rule in ((("--write", "1"), "a majority of its copies"), (("--shards", "4"), "a single shard")):
            refused = demo.coterie("keyspace", "create", "cart2", "--replication", "multi-leader", *words)
            claim(refused.code != 0 and rule in refused.err, f"{words} is refused", refused)
        # Nodes without a failure domain are sites of their own.
        till = wait_for("till is made", lambda: create(demo, "till", "--conflict", "lww"))
        first, second = (connect(demo, name, till) for name in ("n1", "n2"))
        claim(first.set("lock", "a", nx=True) and not first.set("lock", "b", nx=True), "a site decides on conditions")
        wait_for("the other site hears of it", lambda: second.get("lock") == "a")
        claim(second.execute_command("COTERIE", "READ", "causal"), "reads may ask for causal order")
        try:
            claim(not second.execute_command("COTERIE", "READ", "linearizable"), "reads across sites are not linearizable")
        except redis.ResponseError as error:
            claim("COT-1030" in str(error) and "causal" in str(error), "the refusal names what is kept", error)


if __name__ == "__main__":
    main(sites_go_on_alone_and_become_equal, a_token_covers_what_was_read_from_other_sites, it_is_explained_and_contradictions_are_refused)
