#!/usr/bin/python3
"""Fields of hashes that expire, beside a Redis of 7.4: random commands reply by reply and with what is told of them, on a raft keyspace and on one
of ranges; values that either has dumped; and a file of that Redis.

usage: REDIS_SERVER=PATH redis_fields.py BINARY

By hand: Debian's Redis is 7.0, which has none of it. conda-forge has `redis-server=7.4`."""

import contextlib
import os
import random
import subprocess
import time

import redis

from demo_cluster import NETWORK, DemoCluster, claim, main, wait_for

COMMANDS = 10_000
LATER = int(time.time()) + 100_000
WORDS = {"K": ["h", "h", "h", "g", "s"], "F": list("abcde"), "C": ["", "", "NX", "XX", "GT", "lt"], "N": ["1", "2"],
         "T": [0, 1, *[LATER + i for i in range(3)] * 2], "M": [1, *[LATER * 1000 + i for i in (0, 1, 1000)] * 2],
         "X": ["0", "-1", "x", "", "NX", "FIELDS", "3", "70368744177664", "9223372036854775807"]}
FORMS = ["HSET K F 1 F 2", "HSET K F 3", "HMSET K F 4", "HSETNX K F 5", "HINCRBY K F 1", "HINCRBYFLOAT K F 1", "HDEL K F", "HLEN K", "HMGET K F F",
         "HEXPIREAT K T C FIELDS 1 F", "HEXPIREAT K T C FIELDS 3 F F F", "HPEXPIREAT K M C FIELDS 2 F F", "HEXPIRE K 0 C FIELDS 1 F",
         "HPEXPIRE K 0 C FIELDS 1 F", "HPERSIST K FIELDS 2 F F", "HEXPIRETIME K FIELDS 2 F F", "HPEXPIRETIME K FIELDS 5 a b c d e",
         "HTTL none FIELDS N F", "HPTTL s FIELDS 1 F", "EXISTS K", "RENAME h g", "COPY g h REPLACE", "EXPIREAT h T", "PERSIST K", "EXPIRETIME K"]


def connect(host, database=0):
    client = redis.Redis(host=host, db=database, socket_timeout=60)
    client.response_callbacks.clear()
    return client


def ask(client, *words):
    try:
        return client.execute_command(*words)
    except redis.ResponseError as error:
        return f"error: {error}"


@contextlib.contextmanager
def peer_in(directory):
    host = f"{NETWORK}.9"
    with subprocess.Popen([os.environ["REDIS_SERVER"], "--bind", host, "--protected-mode", "no", "--dir", directory, "--save", ""], stdout=subprocess.DEVNULL) as server:
        try:
            wait_for("Redis answers", lambda: subprocess.run(["redis-cli", "-h", host, "ping"], capture_output=True).stdout == b"PONG\n")
            yield connect(host)
        finally:
            server.terminate()


def drawn(draw):
    form = draw.choice(FORMS).split()
    if "FIELDS" in form and draw.random() < 0.1:
        form[draw.randrange(3 if form[0] in ("HEXPIRE", "HPEXPIRE") else 2, len(form))] = "X"
    words = [str(draw.choice(WORDS[word])) if word in WORDS else word for word in form]
    return [word for word in words if word]


def told(client, listener):
    """All events since it was last asked."""
    client.publish("__keyspace@end", "")
    events = []
    while (message := listener.get_message(timeout=60))["channel"] != b"__keyspace@end":
        events.append((message["channel"].split(b":")[-1], message["data"]))
    return events


def replies_are_the_same(ours, peer, tells):
    draw, listeners = random.Random(1), []
    for client in (ours, peer):
        ask(client, "FLUSHDB"), ask(client, "SET", "s", "1")
        if tells:
            ask(client, "CONFIG", "SET", "notify-keyspace-events", "KA")
            listeners.append(client.pubsub())
            listeners[-1].psubscribe("__keyspace@*")
            listeners[-1].get_message(timeout=60)
    for _ in range(COMMANDS):
        words = drawn(draw)
        answers = [ask(client, *words) for client in (ours, peer)]
        claim(answers[0] == answers[1], " ".join(words), *answers)
        events = [told(client, listener) for client, listener in zip((ours, peer), listeners)]
        claim(events[:1] == events[1:], "what is told of " + " ".join(words), *events)


def fill(client, key, size):
    ask(client, "HSET", key, *(word for i in range(size) for word in (f"f{i}", i)))
    for i in range(0, size, 2):
        ask(client, "HPEXPIREAT", key, LATER * 1000 + i, "FIELDS", 1, f"f{i}")


def deadlines(client, key, size):
    return ask(client, "HPEXPIRETIME", key, "FIELDS", size, *(f"f{i}" for i in range(size)))


def values_go_both_ways(demo, ours, peer):
    for size in (5, 700):  # in one piece, and not
        for source, target in ((ours, peer), (peer, ours)):
            ask(source, "DEL", "from")
            fill(source, "from", size)
            claim(ask(target, "RESTORE", "to", 0, ask(source, "DUMP", "from"), "REPLACE") == b"OK", "a payload is taken")
            claim(deadlines(target, "to", size) == deadlines(source, "from", size), f"with the deadlines of {size} fields")
        fill(peer, f"file{size}", size)
    for words in ("SADD set a b", "XADD log 1 f v", "XGROUP CREATE log g 0", "XREADGROUP GROUP g c STREAMS log >", "SAVE"):
        ask(peer, *words.split())
    done = demo.coterie("import", "redis", demo.path / "dump.rdb", "--keyspace", "main", "--to", f"{NETWORK}.1:6379", "--output", "json")
    claim(done.code == 0 and not done.json()["refused"], "a file of 7.4 is imported", done)
    for size in (5, 700):
        claim(deadlines(ours, f"file{size}", size) == deadlines(peer, f"file{size}", size), "with its deadlines")
    for words in ("SCARD set", "XPENDING log g"):
        claim(ask(ours, *words.split()) == ask(peer, *words.split()), words)


def beside_redis():
    with DemoCluster(nodes=1) as demo, peer_in(demo.path) as peer:
        wait_for("a keyspace of ranges", lambda: demo.coterie("keyspace", "create", "wide", "--replication", "raft", "--partition", "range",
                                                              "--replicas", "1").code == 0)
        numbers = {one["name"]: one["redis_database"] for one in demo.coterie("keyspace", "list", "--output", "json").json()}
        ours = connect(f"{NETWORK}.1", numbers["main"])
        replies_are_the_same(ours, peer, tells=True)
        replies_are_the_same(connect(f"{NETWORK}.1", numbers["wide"]), peer, tells=False)
        values_go_both_ways(demo, ours, peer)


if __name__ == "__main__":
    main(beside_redis)
