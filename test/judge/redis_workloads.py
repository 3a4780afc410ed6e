"""The judge's classes for Redis objects of every type, in the Redis model and through a conversion to it."""

import threading
import time

from clients import NotApplied, Redis, Unknown
from demo_cluster import does
from workload import Class, retry

MODEL, CONVERTED = 20, 21  # databases
MANY = 1200  # more elements than a deletion removes at once, and more keys than one step converts
READS = {"string": ("GET",), "list": ("LRANGE", 0, -1), "set": ("SMEMBERS",), "hash": ("HVALS",), "zset": ("ZRANGE", 0, -1)}


def addition(kind, key, items):
    if kind == "string":
        return "APPEND", key, "".join(items)
    verb = {"list": "RPUSH", "set": "SADD", "hash": "HSET", "zset": "ZADD"}[kind]
    return verb, key, *(word for item in items for word in [item] * (2 if kind in ("hash", "zset") else 1))


class Owner:
    """Keys that only one client changes, so that it knows exactly what they hold. Items are ascending numbers of one width."""

    def __init__(self, name):
        self.name, self.objects, self.expiring, self.items, self.steps = name, {}, set(), 0, 0
        self.counter, self.pending, self.wrong = f"steps/{name}", None, []

    def keys(self, kind):
        """One at each end of the order in which keys are converted."""
        return [f"{end}/{self.name}/{kind}" for end in "az"]

    def draw_change(self, draw):
        kind = draw.choice(list(READS))
        key, other = draw.sample(self.keys(kind), 2)
        choice = draw.random() if key in self.objects else 0
        if choice < 0.5:
            items = [f"{self.items + i:015}" for i in range(MANY if draw.random() < 0.03 else 2)]
            self.items += len(items)
            self.objects.setdefault(key, []).extend(items)
            return addition(kind, key, items)
        if choice < 0.7 and kind != "string" and len(self.objects[key]) > 1:
            item = self.objects[key].pop(0)
            return {"list": ("LPOP", key), "zset": ("ZPOPMIN", key), "set": ("SREM", key, item), "hash": ("HDEL", key, item)}[kind]
        if choice < 0.8:
            self.expiring ^= {key}
            return ("EXPIRE", key, 10_000_000) if key in self.expiring else ("PERSIST", key)
        items, expires = self.objects.pop(key), key in self.expiring
        self.expiring.discard(key)
        if choice < 0.9:
            return "DEL", key
        self.objects[other] = items
        self.expiring = self.expiring | {other} if expires else self.expiring - {other}
        return "RENAME", key, other

    def apply_pending(self, connection):
        """The change takes effect once, however often this is called: the counter of steps goes up with it."""
        try:
            while self.pending:
                done = int(connection.calls([("WATCH", self.counter), ("GET", self.counter)])[1] or 0)
                if done not in (self.steps, self.steps + 1):
                    self.wrong.append(f"{self.counter} is {done} after {self.steps} acknowledged steps")
                if done == self.steps + 1:
                    connection.call("UNWATCH")
                elif connection.calls([("MULTI",), self.pending, ("SET", self.counter, self.steps + 1), ("EXEC",)])[-1] is None:
                    continue
                self.steps, self.pending = self.steps + 1, None
        except (NotApplied, Unknown):
            connection.close()  # it may still watch the counter
            raise

    def compare(self, connection, kind, key):
        verb, *arguments = READS[kind]
        found, ttl = connection.calls([(verb, key, *arguments), ("TTL", key)])
        has = "".join(sorted(found) if kind == "set" else found or "")
        wanted = "".join(self.objects.get(key, []))
        if has != wanted or (ttl > 0) != (key in self.expiring):
            self.wrong.append(f"{key} has {len(has)} bytes and TTL {ttl} at {connection.host}; it must have {len(wanted)} bytes")


class Objects(Class):
    database = MODEL

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.owners = {name: Owner(f"{self.number}/{name}") for name in self.demo.nodes}

    def work(self, name, host, draw):
        connection, owner = Redis(host, self.database), self.owners[name]
        while not self.stopping.wait(0.005):
            try:
                owner.pending = owner.pending or owner.draw_change(draw)
                owner.apply_pending(connection)
                kind = draw.choice(list(READS))
                owner.compare(connection, kind, draw.choice(owner.keys(kind)))
                self.operations += 1
            except (NotApplied, Unknown):
                time.sleep(0.02)
        connection.close()

    def judge(self):
        for node in self.demo.nodes.values():
            connection = Redis(node["address"], self.database)
            for owner in self.owners.values():
                retry(lambda owner=owner, connection=connection: self.settle(owner, connection))
            connection.close()
        return [text for owner in self.owners.values() for text in owner.wrong]

    def settle(self, owner, connection):
        owner.apply_pending(connection)
        for kind in READS:
            for key in owner.keys(kind):
                owner.compare(connection, kind, key)


class Conversions(Objects):
    """Each round has a keyspace of the etcd model, which is converted while the clients and the faults go on."""

    database, keyspace = CONVERTED, "converted"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        does(self.demo, "keyspace", "create", self.keyspace, "--replication", "raft", "--redis-database", self.database)
        self.fillers = {f"m/{i}": str(i) for i in range(4 * MANY)}
        self.call("MSET", *(word for pair in self.fillers.items() for word in pair))
        self.threads.append(threading.Thread(target=self.convert_under_faults, daemon=True))

    def call(self, *words):
        connection = Redis(next(iter(self.demo.nodes.values()))["address"], self.database)
        try:
            return retry(lambda: connection.call(*words))
        finally:
            connection.close()

    def convert(self):
        if (done := self.demo.coterie("keyspace", "alter", self.keyspace, "--model", "redis")).code != 0:
            raise Unknown(done.err)

    def convert_under_faults(self):
        while not self.stopping.wait(self.random.uniform(1, 4)):
            try:
                return self.convert()
            except Unknown:
                continue

    def judge(self):
        retry(self.convert)
        self.call("CONFIG", "SET", "maxmemory", "10gb")  # only the Redis model accepts this
        violations = super().judge()
        if self.call("MGET", *self.fillers) != list(self.fillers.values()):
            violations.append("strings that were only read have changed in the conversion")
        keys = len(self.fillers) + sum(len(owner.objects) + (owner.steps > 0) for owner in self.owners.values())
        if (size := self.call("DBSIZE")) != keys:
            violations.append(f"DBSIZE is {size} with {keys} keys")
        does(self.demo, "keyspace", "drop", self.keyspace, "--yes")
        return violations
