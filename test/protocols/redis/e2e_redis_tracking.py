#!/usr/bin/env python3
"""Client-side caching: the invalidations that Redis sends for a flush, for a lower key limit, and to a blocked client."""

import socket

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis


class Tracker:
    """A RESP3 connection with tracking on, read line by line."""

    def __init__(self, demo):
        self.socket = socket.create_connection((demo.nodes["n1"]["address"], 6379), 60)
        self.input = self.socket.makefile(newline="\r\n")
        self.send("HELLO 3", "CLIENT TRACKING ON")
        while self.input.readline() != "+OK\r\n":
            pass

    def send(self, *commands):
        self.socket.sendall("".join(f"{command}\r\n" for command in commands).encode())

    def expect(self, lines, why):
        got = " ".join(self.input.readline().strip() for _ in lines.split())
        claim(got == lines, why, got, lines)


def plain(demo):
    return plain_redis(demo.nodes["n1"]["address"], socket_timeout=60)


def a_flush_invalidates_everything(demo):
    tracker = Tracker(demo)
    plain(demo).flushall()
    tracker.expect(">2 $10 invalidate _", "another client's flush")
    tracker.send("MULTI", "FLUSHDB", "DISCARD", "MULTI", "EXEC", "MULTI", "FLUSHDB", "EXEC")
    tracker.expect("+OK +QUEUED +OK +OK *0 +OK +QUEUED *1 +OK >2 $10 invalidate _", "its own, after the reply to EXEC")


def a_blocked_client_gets_its_reply_first(demo):
    tracker, other = Tracker(demo), plain(demo)
    tracker.send("LLEN to", "BLMOVE from to LEFT LEFT 0")
    wait_for("it is blocked", lambda: other.info("clients")["blocked_clients"] == 1)
    other.rpush("from", "x")
    tracker.expect(":0 $1 x >2 $10 invalidate", "the invalidation follows the reply")


def a_script_tracks_its_keys_only_if_it_reads(demo):
    tracker, other = Tracker(demo), plain(demo)
    tracker.send("EVAL \"redis.call('set', KEYS[1], 1)\" 2 x y")
    tracker.expect("_", "a script only writes")
    other.mset({"y": 1, "x": 1})
    tracker.send("EVAL \"redis.call('get', 'z')\" 2 x y")
    tracker.expect("_", "nothing is invalidated before the reply of a script that reads")
    other.mset({"y": 2, "x": 2})
    tracker.expect(">2 $10 invalidate *1 $1 y >2 $10 invalidate *1 $1 x", "its keys are, in the order of the write")


def a_lower_limit_applies_at_once(demo):
    tracker, other = Tracker(demo), plain(demo)
    tracker.send("MGET a b")
    tracker.expect("*2 _ _", "two keys are read")
    other.config_set("tracking-table-max-keys", 1)
    tracker.expect(">2 $10 invalidate *1 $1", "one is invalidated")
    claim(other.info("stats")["tracking_total_keys"] == 1, "and one is left")


if __name__ == "__main__":
    main(
        a_flush_invalidates_everything,
        a_blocked_client_gets_its_reply_first,
        a_script_tracks_its_keys_only_if_it_reads,
        a_lower_limit_applies_at_once,
        cluster=DemoCluster(nodes=1, options=["--production-defaults"]),
    )
