#!/usr/bin/env python3
"""Primaries killed and replaced under load, at every ack level: sync and semi-sync keyspaces lose nothing that was
acknowledged, an async one loses exactly what `keyspace lost` lists; a planned change of primaries fails no request.

usage: failover.py BINARY [--kills N] [--moves N]

`make test` runs it with one kill a level. By hand, `--kills 20 --moves 20` tells how long nothing was acknowledged, too:
figures, since machines differ, and not claims."""

import argparse
import sys
import threading
import time

import redis

LEVELS = {"sync": ("sync",), "semi-sync": ("semi-sync", "--copies", "1"), "async": ("async",)}

parser = argparse.ArgumentParser()
parser.add_argument("binary")
parser.add_argument("--kills", type=int, default=1)
parser.add_argument("--moves", type=int, default=20)
options = parser.parse_args()
sys.argv[1:] = [options.binary]

from demo_cluster import DemoCluster, claim, main, wait_for  # noqa: E402 (they read the command line)
from support.redis_client import plain_redis  # noqa: E402
from replication.e2e_primary import create, leadership  # noqa: E402


class Ledger:
    """Clients that set new keys of one keyspace, one at every node, and what was answered to them."""

    def __init__(self, demo, database):
        self.demo, self.database, self.stopping = demo, database, threading.Event()
        self.acknowledged = []  # (when, key)
        self.unsure, self.errors, self.slowest = set(), [], 0.0
        self.threads = [threading.Thread(target=self.write, args=(name,)) for name in demo.nodes]
        for thread in self.threads:
            thread.start()

    def connect(self, name, timeout=60):
        return plain_redis(host=self.demo.nodes[name]["address"], port=6379, db=self.database, socket_timeout=timeout,
                           socket_connect_timeout=timeout, decode_responses=True)

    def write(self, name):
        number, connection = 0, self.connect(name)
        while not self.stopping.is_set():
            key, began = f"{name}/{number}", time.monotonic()
            try:
                connection.set(key, key)
                self.acknowledged.append((time.monotonic(), key))
            except redis.RedisError as error:
                self.errors.append(f"{name}: {error}")
                self.unsure.add(key)
                time.sleep(0.02)
            self.slowest = max(self.slowest, time.monotonic() - began)
            number += 1

    def progress(self, what, more=50):
        before = len(self.acknowledged)
        wait_for(what, lambda: len(self.acknowledged) > before + more, evidence=lambda: self.errors[-3:])

    def longest_gap(self, since):
        """Of the time from then on, how long nothing was acknowledged to anybody."""
        times = sorted(when for when, _ in list(self.acknowledged) if when > since - 0.1)
        return max((after - before for before, after in zip(times, times[1:])), default=0.0)

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def missing(self):
        connection = self.connect("n1")
        keys = [key for _, key in self.acknowledged]
        return {key for at in range(0, len(keys), 500)
                for key, value in zip(keys[at:at + 500], connection.mget(keys[at:at + 500])) if value != key}


def milliseconds(seconds):
    seconds = sorted(seconds) or [0]
    return f"median {seconds[len(seconds) // 2] * 1000:.0f} ms, longest {seconds[-1] * 1000:.0f} ms"


def primaries_are_killed():
    with DemoCluster() as demo:
        for ack, words in LEVELS.items():
            made = wait_for(f"{ack} is made", lambda ack=ack, words=words: create(demo, ack, words))
            ledger, gaps = Ledger(demo, made["redis_database"]), []
            try:
                for _ in range(options.kills):
                    ledger.progress(f"{ack} takes writes")
                    victim = wait_for("somebody leads", lambda ack=ack: leadership(demo, ack).get("primary"))
                    killed_at = time.monotonic()
                    claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
                    wait_for(f"{ack} has a new primary",
                             lambda ack=ack, victim=victim: leadership(demo, ack).get("primary") not in (None, victim))
                    ledger.progress(f"{ack} goes on without {victim}")
                    gaps.append(ledger.longest_gap(killed_at))
                    claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} starts again")
                    wait_for(f"all of {ack} is in sync", lambda ack=ack: len(leadership(demo, ack).get("in_sync", [])) == 3,
                             evidence=lambda ack=ack: leadership(demo, ack))
            finally:
                ledger.stop()
            missing = ledger.missing()
            answer = demo.coterie("keyspace", "lost", ack, "--output", "json")
            claim(answer.code == 0, f"keyspace lost {ack}", answer)
            listed = {write["value"] for write in answer.json()["newest"] if not write["restored"]}
            print(f"        {ack}: {options.kills} kills, {len(ledger.acknowledged)} acknowledged, {len(missing)} lost, "
                  f"{len(listed)} listed; nothing acknowledged for: {milliseconds(gaps)}", flush=True)
            claim(ack == "async" or not missing, f"{ack} loses nothing", missing)
            claim(missing <= listed, "what is lost is listed", missing - listed)
            claim(listed <= missing | ledger.unsure, "what is listed is lost", listed - missing - ledger.unsure)


def primaries_are_moved():
    with DemoCluster() as demo:
        for ack, words in LEVELS.items():
            made = wait_for(f"{ack} is made", lambda ack=ack, words=words: create(demo, ack, words))
            wait_for("all are in sync", lambda ack=ack: len(leadership(demo, ack).get("in_sync", [])) == 3)
            ledger, gaps = Ledger(demo, made["redis_database"]), []
            try:
                ledger.progress(f"{ack} takes writes")
                ledger.errors.clear()
                ledger.slowest = 0.0
                for _ in range(options.moves):
                    primary = wait_for("somebody leads", lambda ack=ack: leadership(demo, ack).get("primary"))
                    heir = next(name for name in demo.nodes if name != primary)
                    moved_at = time.monotonic()
                    done = demo.coterie("keyspace", "lead", ack, heir)
                    claim(done.code == 0, f"{heir} takes over from {primary}", done)
                    wait_for(f"{heir} leads", lambda ack=ack, heir=heir: leadership(demo, ack)["primary"] == heir)
                    ledger.progress(f"{ack} goes on")
                    gaps.append(ledger.longest_gap(moved_at))
            finally:
                ledger.stop()
            print(f"        {ack}: {options.moves} moves, {len(ledger.errors)} failed requests; nothing acknowledged for: "
                  f"{milliseconds(gaps)}; the slowest request took {ledger.slowest * 1000:.0f} ms", flush=True)
            claim(not ledger.errors, "no request fails", ledger.errors[:5])
            claim(not ledger.missing(), "nothing is lost")


if __name__ == "__main__":
    main(primaries_are_killed, primaries_are_moved)
