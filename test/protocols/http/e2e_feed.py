#!/usr/bin/env python3
"""What changes in keyspaces, followed by curl's means (server-sent events), by `coterie feed` and by kcat, unmodified, while a node is
killed: each is told every change once, in order, and tables' rows with their columns; and of replicas that merge what they hold in the end."""

import json
import threading
import urllib.error
import urllib.request

from demo_cluster import DemoCluster, claim, main, run, wait_for
from support.redis_client import plain_redis
from protocols.http.e2e_ranges import create, transact

EACH, ACCOUNTS = 100, ["alice", "bob", "mallory", "trent", "victor"]


class Follower(threading.Thread):
    """Takes server-sent events from one node after the other, as a browser's EventSource would: it comes again with the last id."""

    def __init__(self, demo, keyspace):
        super().__init__(daemon=True)
        self.urls = [f"http://{node['address']}:7070/keyspaces/{keyspace}/follow?from=start" for node in demo.nodes.values()]
        self.last, self.state, self.wrong, self.changes, self.stopping = "", {}, [], 0, threading.Event()

    def run(self):
        while not self.stopping.is_set():
            self.urls.append(self.urls.pop(0))
            headers = {"Accept": "text/event-stream", **({"Last-Event-ID": self.last} if self.last else {})}
            try:
                with urllib.request.urlopen(urllib.request.Request(self.urls[0], headers=headers), timeout=15) as stream:
                    self.follow(stream)
            except urllib.error.HTTPError as refusal:
                if refusal.code == 410:
                    self.wrong.append(refusal.read())
                self.stopping.wait(0.2)
            except (urllib.error.URLError, OSError, ValueError):
                self.stopping.wait(0.2)

    def follow(self, stream):
        event = {}
        for line in stream:
            if self.stopping.is_set():
                return
            name, _, value = line.decode().rstrip("\n").partition(": ")
            if name:
                event[name] = value
                continue
            if "data" in event and "event" not in event:
                self.take(json.loads(event["data"]))
            self.last = event.get("id", self.last)
            event = {}

    def take(self, change):
        """What a key held is what it was last said to hold: nothing is missing, and nothing came twice."""
        if self.state.get(change["key"]) != change["before"] and change["op"] != "r":
            self.wrong.append(change)
        self.changes += 1
        self.state[change["key"]] = change["after"]


class CartFollower(Follower):
    """Replicas that merge tell a change at least once, as what it has led to."""

    def take(self, change):
        key = json.dumps(change["key"])
        known = self.state.get(key, change["after"])
        if change["key"]["key"] == "visits" and int(known["value"]) > int(change["after"]["value"]):
            self.wrong.append(change)
        self.changes += 1
        self.state.pop(key, None)
        if change["after"] is not None:
            self.state[key] = change["after"]


def carts_are_followed(demo):
    """Redis clients write at every node, one of which is killed."""
    clients = [plain_redis(host=node["address"], port=6379, decode_responses=True, socket_timeout=60) for node in demo.nodes.values()]
    wait_for("cart takes writes", lambda: clients[0].set("greeting", "hello"))
    clients[0].sadd("basket", "milk", "bread")
    follower = CartFollower(demo, "cart")
    follower.start()
    wait_for("it knows what is there", lambda: len(follower.state) == 3, evidence=lambda: follower.state)
    for n in range(300):
        if n == 100:
            claim(demo.coterie("fault", "kill", "n3").code == 0, "n3 is killed")
        client = clients[n % (3 if n < 100 else 2)]
        wait_for("a write", lambda: client.incr("visits"))
        client.hset("stock", f"item{n % 20}", n)
        client.zadd("ranks", {f"p{n % 10}": n / 2})
    clients[1].srem("basket", "milk")
    clients[0].delete("greeting")
    claim(demo.coterie("fault", "restart", "n3").code == 0, "n3 is back")

    def holds():
        rows = [({"key": "visits"}, {"value": clients[0].get("visits")})]
        rows += [({"key": "stock", "field": field}, {"value": value}) for field, value in clients[0].hgetall("stock").items()]
        rows += [({"key": "ranks", "member": member}, {"score": score}) for member, score in clients[0].zscan_iter("ranks")]
        rows += [({"key": "basket", "member": member}, {}) for member in clients[0].smembers("basket")]
        return {json.dumps(key): {**key, **more} for key, more in rows}

    wait_for("it knows how it ended", lambda: follower.state == holds() or follower.wrong, evidence=lambda: [holds(), follower.state])
    follower.stopping.set()
    claim(not follower.wrong, "nothing older comes after something newer", follower.wrong[:2])

    shown = demo.coterie("feed", "cart", "--from", "start", "--count", "32", "--output", "json")
    changes = [json.loads(line) for line in shown.out.splitlines()]
    claim({change["op"] for change in changes} == {"r"} and len(changes) == 32, "what is there comes first", shown)
    clients[1].delete("basket")
    again = demo.coterie("feed", "cart", "--from", changes[-1]["source"]["position"], "--table", "set", "--count", "1", "--output", "json").json()
    claim((again["op"], again["key"], again["after"]) == ("d", {"key": "basket", "member": "bread"}, None), "and then what changes", again)

    addresses = ",".join(f"{node['address']}:9092" for node in demo.nodes.values())
    read = run("kcat", "-b", addresses, "-C", "-t", "__cdc.cart", "-o", "beginning", "-e", "-q", timeout=60)
    told = {json.dumps(change["key"]): change["after"] for change in map(json.loads, read.out.splitlines()) if change["after"] is not None}
    claim(told == holds(), "Kafka's clients are told the same", told, holds(), read)


def bank_is_followed(demo):
    wait_for("bank is made", lambda: create(demo))
    wait_for("it takes writes", lambda: demo.coterie("kv", "txn", "bank", *[f"put {name} {EACH}" for name in ACCOUNTS]).code == 0)
    followers = [Follower(demo, "bank") for _ in range(2)]
    for follower in followers:
        follower.start()
    wait_for("they know what is there", lambda: all(len(follower.state) == len(ACCOUNTS) for follower in followers))
    for n in range(60):
        if n == 20:
            claim(demo.coterie("fault", "kill", "n2").code == 0, "n2 is killed")
        if n == 30:
            claim(demo.coterie("shard", "split", "bank", "m").code == 0, "a shard is split")
        giver, taker = ACCOUNTS[n % 5], ACCOUNTS[(n + 1 + n // 5 % 4) % 5]
        wait_for("a transfer", lambda: transact(demo, "n1", {"op": "add", "key": giver, "amount": -1}, {"op": "add", "key": taker, "amount": 1}))
    claim(demo.coterie("fault", "restart", "n2").code == 0, "n2 is back")
    now = {item["key"]: item["value"] for item in transact(demo, "n1", {"op": "scan", "from": "", "to": ""})["results"][0]["items"]}
    wait_for("all of them know how it ended", lambda: all(follower.state == now or follower.wrong for follower in followers),
             evidence=lambda: [now, *[follower.state for follower in followers]])
    for follower in followers:
        follower.stopping.set()
        claim(not follower.wrong, "no change is missing, and none is told twice", follower.wrong[:2])
    print(f"        {[follower.changes for follower in followers]} changes", flush=True)


def people_go_on_where_they_were(demo):
    shown = demo.coterie("feed", "bank", "--from", "start", "--count", "5", "--output", "json")
    changes = [json.loads(line) for line in shown.out.splitlines()]
    claim([change["op"] for change in changes[:5]] == ["r"] * 5, "what is there comes first", shown)
    claim(demo.coterie("kv", "put", "bank", "zoe", "1").code == 0, "zoe comes")
    again = demo.coterie("feed", "bank", "--from", changes[4]["source"]["position"], "--count", "1")
    claim("\tc\tzoe\t-\t1\n" in again.out, "and is what comes next", again)
    refused = demo.coterie("feed", "main", "--from", changes[4]["source"]["position"])
    claim(refused.code == 4 and "COT-4091" in refused.err, "a position is of one keyspace", refused)
    old = demo.coterie("feed", "bank", "--from", f"{changes[4]['source']['position'].split('-')[0]}-{1_000_000_000_000 << 22}")
    claim(old.code == 4 and "COT-4090" in old.err, "history ends somewhere", old)


def etcd_keys_are_followed(demo):
    demo.done("put", "greeting", "hello")
    first = demo.coterie("feed", "main", "--from", "start", "--count", "1", "--output", "json").json()
    claim((first["op"], first["key"], first["after"]) == ("r", "greeting", "hello"), "a key is there", first)
    demo.done("put", "greeting", "hi")
    demo.done("del", "greeting")
    shown = demo.coterie("feed", "main", "--from", first["source"]["position"], "--count", "2")
    claim("\tu\tgreeting\thello\thi\n" in shown.out and "\td\tgreeting\thi\t-\n" in shown.out, "it changes, and goes", shown)


def rows_have_columns(demo):
    def psql(*commands):
        words = [word for command in commands for word in ("-c", command)]
        done = run("psql", "-X", "-v", "ON_ERROR_STOP=1", "-h", demo.nodes["n1"]["address"], "-U", "postgres", *words, "postgres")
        claim(done.code == 0, f"psql {commands}", done)

    serves = ["psql", "-X", "-h", demo.nodes["n1"]["address"], "-U", "postgres", "-c", "CREATE TABLE IF NOT EXISTS ready ()", "postgres"]
    wait_for("tables are served", lambda: run(*serves).code == 0, evidence=lambda: run(*serves))
    psql("CREATE TABLE orders (id int PRIMARY KEY, item text, paid bool)", "INSERT INTO orders VALUES (1, 'pear', false)")
    shown = demo.coterie("feed", "postgres", "--from", "start", "--table", "public.orders", "--count", "1", "--output", "json").json()
    claim((shown["op"], shown["key"], shown["after"]) == ("r", {"id": 1}, {"id": 1, "item": "pear", "paid": False}), "a row is there", shown)
    short = demo.coterie("feed", "postgres", "--from", "start", "--table", "orders", "--count", "1", "--output", "json").json()
    claim(short["source"]["table"] == "public.orders", "a table without a schema is in public", short)
    psql("UPDATE orders SET paid = true", "ALTER TABLE orders ADD COLUMN price numeric(8,2) DEFAULT 0.50", "INSERT INTO orders VALUES (2)",
         "DELETE FROM orders WHERE id = 1", "CREATE TABLE copy AS SELECT * FROM orders", "TRUNCATE orders")
    shown = demo.coterie("feed", "postgres", "--from", shown["source"]["position"], "--count", "5", "--output", "json")
    told = [json.loads(line) for line in shown.out.splitlines()]
    pear = {"id": 1, "item": "pear", "paid": False}
    second = {"id": 2, "item": None, "paid": None, "price": 0.5}
    claim([(one["op"], one["source"]["table"], one["before"], one["after"]) for one in told] == [
        ("u", "public.orders", pear, {**pear, "paid": True}),
        ("c", "public.orders", None, second),
        ("d", "public.orders", {**pear, "paid": True, "price": 0.5}, None),
        ("r", "public.copy", None, second),
        ("t", "public.orders", None, None),
    ], "rows as they change", shown)
    read = run("kcat", "-b", demo.nodes["n1"]["address"], "-C", "-t", "__cdc.postgres", "-o", "beginning", "-e", "-q", timeout=60)
    tables = {json.loads(line)["source"].get("table") for line in read.out.splitlines() if line}
    claim("public.orders" in tables and None not in tables, "the first CREATE TABLE shows no record of the catalog", read)


def kafka_clients_follow(demo):
    addresses = ",".join(f"{node['address']}:9092" for node in demo.nodes.values())
    read = run("kcat", "-b", addresses, "-C", "-t", "__cdc.bank", "-o", "beginning", "-e", "-q", "-K", " ", timeout=60)
    claim(read.code == 0, "kcat reads a keyspace's changes", read)
    state = {}
    for line in read.out.splitlines():
        key, _, value = line.partition(" ")
        change = json.loads(value)
        claim(state.get(key) == change["before"], "none is missing", change, state)
        state[key] = change["after"]
    claim(sum(int(state[name]) for name in ACCOUNTS) == EACH * len(ACCOUNTS) and state["zoe"] == "1", "they add up", state)
    refused = run("kcat", "-b", addresses, "-P", "-t", "__cdc.bank", stdin="x\n", timeout=60)
    claim(refused.code != 0 or "ERROR" in refused.err or "failed" in refused.err, "nobody writes there", refused)


def every_kind_of_follower():
    with DemoCluster() as demo:
        bank_is_followed(demo)
        people_go_on_where_they_were(demo)
        etcd_keys_are_followed(demo)
        rows_have_columns(demo)
        kafka_clients_follow(demo)
        carts_are_followed(demo)


if __name__ == "__main__":
    main(every_kind_of_follower)
