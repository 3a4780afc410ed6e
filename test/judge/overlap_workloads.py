"""The judge's classes for operations that depend on what another node did: leaderless deletes, S3 copies and Consul locks."""

import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import checkers
from checkers import INFINITY, Op
from clients import NotApplied, Redis, Unknown, http_call
from workload import Class, retry

LWW, CRDT = 5, 6  # databases, both with R = W = 2
S3_PORT, CONSUL_PORT = 9000, 8500


class Deletes(Class):
    """A new key is written at one node, removed at another, and read at any."""

    CASES = ((LWW, "SET K v", "DEL K"), (LWW, "HSET K f v", "HDEL K f"), (CRDT, "SET K v", "DEL K"), (CRDT, "SET K v", "PEXPIREAT K 1"),
             (CRDT, "HSET K f v", "HDEL K f"), (CRDT, "SADD K m", "SREM K m"), (CRDT, "ZADD K 1 m", "ZREMRANGEBYSCORE K 0 2"))

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.removed, self.sightings = {}, []

    def work(self, name, host, draw):
        nodes = {each: node["address"] for each, node in self.demo.nodes.items()}
        connections = {(each, database): Redis(address, database) for each, address in nodes.items() for database in (LWW, CRDT)}
        number = 0
        while not self.stopping.wait(0.03):
            number += 1
            database, write, remove = draw.choice(self.CASES)
            key, remover, reader = f"j/d/{self.number}/{name}/{number}", draw.choice(sorted(nodes)), draw.choice(sorted(nodes))
            with suppress(NotApplied, Unknown):
                connections[name, database].call(*write.replace("K", key).split())
                removal = remove.replace("K", key).split()
                try:
                    connections[remover, database].call(*removal)
                except Unknown:  # a retry finds nothing to remove if the first attempt reached only this replica
                    connections[remover, database].call(*removal)
                self.removed[database, key] = time.monotonic()
                self.operations += 1
                self.look(connections[reader, database], key, reader)
        for connection in connections.values():
            connection.close()

    def look(self, connection, key, who):
        start = time.monotonic()
        if connection.call("EXISTS", key):
            self.sightings.append((start, (connection.database, key), who))

    def judge(self):
        name, node = min(self.demo.nodes.items())
        connections = {database: Redis(node["address"], database) for database in (LWW, CRDT)}
        for database, key in self.removed:
            retry(lambda connection=connections[database], key=key: self.look(connection, key, name))
        return checkers.removals(self.removed, self.sightings)


class Copies(Class):
    """An object is copied onto itself while it is replaced or deleted. The copy changes no bytes, so it is no part of the history."""

    BUCKET = "judged"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.histories = {}
        retry(lambda: self.call(self.any_host(), "PUT", "", expected=(200, 409)))

    def any_host(self):
        return min(self.demo.nodes.items())[1]["address"]

    def call(self, host, method, key, body=None, headers=None, expected=(200, 204)):
        return http_call(host, S3_PORT, method, f"/{self.BUCKET}/{key}", body, headers, expected)

    def write(self, host, key, value, who, size=0):
        """PUT, or DELETE if there is no value."""
        start, end = time.monotonic(), INFINITY
        with suppress(Unknown):
            self.call(host, "PUT" if value else "DELETE", key, value and value.encode().ljust(size))
            end = time.monotonic()
        self.histories.setdefault(key, []).append(Op(start, end, "set", value, None, who))

    def read(self, host, key, who):
        start = time.monotonic()
        status, body, _ = self.call(host, "GET", key, expected=(200, 404))
        self.histories[key].append(Op(start, time.monotonic(), "get", None, body.decode().strip() if status == 200 else None, who))

    def work(self, name, host, draw):
        hosts, number = sorted(node["address"] for node in self.demo.nodes.values()), 0
        with ThreadPoolExecutor(1) as copier:
            while not self.stopping.wait(0.1):
                number += 1
                key = f"{self.number}/{name}/{number}"
                with suppress(NotApplied, Unknown):
                    self.write(host, key, "old", name, draw.choice((10, 300_000)))
                    headers = {"x-amz-copy-source": f"/{self.BUCKET}/{key}", "x-amz-metadata-directive": "REPLACE", "x-amz-meta-seen": "1"}
                    copy = copier.submit(self.call, draw.choice(hosts), "PUT", key, None, headers)
                    time.sleep(draw.uniform(0, 0.02))
                    self.write(host, key, draw.choice(("new", None)), name)
                    copy.result()
                    self.operations += 1
                    self.read(host, key, name)

    def judge(self):
        for key in self.histories:
            retry(lambda key=key: self.read(self.any_host(), key, "the end"))
            retry(lambda key=key: self.call(self.any_host(), "DELETE", key))
        violations, self.undecided = checkers.registers(self.histories)
        return violations


class ConsulLocks(Class):
    """Clients do what `consul lock` does: renew a session at half its TTL, and hold the lock until a blocking query fails or shows another
    session. Sessions are so short that they expire during ordinary faults, and a holder is safe only for the TTL and the lock-delay."""

    TTL, LOCK_DELAY, HOLD_SECONDS = 1, 1, 1.5
    CLOCK_RATE = 0.95  # the fastest clock may gain a twentieth

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.holds, self.path = [], f"kv/j/{type(self).__name__}/{self.number}"

    @staticmethod
    def call(host, method, path, body=None, timeout=None):
        status, answer, headers = http_call(host, CONSUL_PORT, method, f"/v1/{path}", body and json.dumps(body), None, (200, 404), timeout)
        return json.loads(answer) if status == 200 else None, headers

    def work(self, name, host, draw):
        while not self.stopping.wait(draw.uniform(0.05, 0.3)):
            renewals, ended = [time.monotonic()], threading.Event()
            with suppress(NotApplied, Unknown):
                created, _ = self.call(host, "PUT", "session/create", {"TTL": f"{self.TTL}s", "LockDelay": f"{self.LOCK_DELAY}s"})
                threading.Thread(target=self.renew, args=(host, created["ID"], renewals, ended), daemon=True).start()
                while not self.stopping.is_set() and not self.call(host, "PUT", f"{self.path}?acquire={created['ID']}", name)[0]:
                    self.stopping.wait(0.3)
                if not self.stopping.is_set():
                    self.hold(name, host, created["ID"], renewals, draw)
            ended.set()

    def renew(self, host, session, renewals, ended):
        while not ended.wait(self.TTL / 2):
            asked = time.monotonic()
            with suppress(NotApplied, Unknown):
                if not self.call(host, "PUT", f"session/renew/{session}")[0]:
                    return
                renewals.append(asked)

    def monitor(self, host, session, lost):
        index = 0
        with suppress(NotApplied, Unknown):
            while not lost.is_set():
                entries, headers = self.call(host, "GET", f"{self.path}?consistent&index={index}&wait=60s", timeout=90)
                if not entries or entries[0].get("Session") != session:
                    break
                index = headers["X-Consul-Index"]
        lost.set()

    def hold(self, name, host, session, renewals, draw):
        start, lost = time.monotonic(), threading.Event()
        threading.Thread(target=self.monitor, args=(host, session, lost), daemon=True).start()
        until = start + draw.uniform(0.1, 1) * self.HOLD_SECONDS
        while not lost.wait(0.05) and not self.stopping.is_set() and time.monotonic() < until:
            pass
        end = min(time.monotonic(), self.safe_until(renewals[-1]))
        lost.set()
        with self.lock:
            self.operations += 1
            if start < end:
                self.holds.append(checkers.Hold(start, end, self.path, name))
        self.call(host, "PUT", f"{self.path}?release={session}", name)

    def safe_until(self, renewed):
        return renewed + (self.TTL + self.LOCK_DELAY) * self.CLOCK_RATE

    def judge(self):
        return checkers.exclusion(self.holds)


class ConsulLeaders(ConsulLocks):
    """The holder keeps the lock for the whole round. The lock-delay is long enough for its blocking query to end first, so it is safe for
    as long as that query runs. Only the fault `isolate` lasts long enough to test this."""

    TTL, LOCK_DELAY, HOLD_SECONDS = 5, 15, 3600

    def safe_until(self, renewed):
        return INFINITY
