#!/usr/bin/env python3
"""Oversized commands, HTTP on the Redis port, and Redis records that an etcd client has overwritten end no node."""

import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "judge"))

from clients import Etcd, fields_of, grpc, message
from demo_cluster import DemoCluster, claim, main
from support.commands import CART, LOCK, MAIN, all_live, attempt, done, serves


def foreign_records(demo):
    for words in (("HSET", "h", "a", 1), ("SADD", "s", "a"), ("ZADD", "z", 1, "a")):
        done(demo, "n1", MAIN, *words)
    etcd = Etcd(demo.nodes["n1"]["address"])
    found = etcd.unary("KV/Range", message(f1=b"\0redis/", f2=b"\0redis0")).get(2, [])
    for junk in (b"", b"\x01", b"\xff" * 9, b"\x02\0" + b"\xff" * 9 + b"\1"):
        for record in found:
            etcd.put(fields_of(record)[1][0], junk)
        for words in (("HGETALL", "h"), ("SMEMBERS", "s"), ("ZRANGE", "z", 0, -1), ("COPY", "h", "h2"), ("DEL", "s")):
            attempt(demo, "n1", MAIN, *words)
    etcd.close()
    claim(len(found) > 5, "there were records", len(found))
    all_live(demo, "reading what an etcd client wrote below \\0redis/")


def what_a_client_sends_ends_no_node():
    with DemoCluster() as demo:
        serves(demo)
        big = attempt(demo, "n1", CART, "SET", "big", b"x" * 34_000_000)
        claim("COT-3004" in str(big[1]), "34 MB are refused", big)
        many = attempt(demo, "n2", CART, "HSET", "h", *(w for i in range(40) for w in (f"f{i}", b"y" * 1_000_000)))
        claim("COT-3004" in str(many[1]), "40 MB in one command, too", many)
        done(demo, "n1", LOCK, "SET", "k", "v")
        claim(attempt(demo, "n1", LOCK, "OBJECT", "ENCODING", "k")[1] is None, "OBJECT ENCODING is answered")
        all_live(demo, "large and odd commands")
        post = subprocess.run(["curl", "-s", "-m", "5", "-X", "POST", "--data-binary", "SET page 1\r\n",
                               f"http://{demo.nodes['n1']['address']}:6379/"], capture_output=True)
        claim(done(demo, "n1", CART, "GET", "page") is None, "a page in a browser runs nothing", post)
        if grpc is not None:
            foreign_records(demo)


main(what_a_client_sends_ends_no_node)
