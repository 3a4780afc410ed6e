#!/usr/bin/env python3
"""`doctor` lists grants that are wider than they look and queues that lack their encryption, and its hints remove them."""

import re
import shlex

from demo_cluster import claim, does, main, run
from protocols.redis.e2e_redis_permissions import Cluster

ODD_NAME = 'o\'neil "$(x)"'


def findings(demo, about, *options):
    found = demo.coterie("doctor", "--data-dir", demo.path, "--output", "json", *options).json()
    return [one for one in found if one["about"] == about]


def psql(demo, user, text):
    done = run("psql", "-XAt", "-h", demo.host, "-U", user, "-c", text, "postgres", environment={"PGPASSWORD": "pw"})
    claim(done.code == 0, f"{user} runs {text}", done)
    return done.out


def wide_grants_are_listed_with_their_replacements(demo):
    psql(demo, "root", "CREATE TABLE pay AS SELECT 9 AS amount")
    for text in (
        "CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
        "CREATE TABLE shop.items (k int PRIMARY KEY)",
    ):
        done = run("curl", "-fsS", "-u", "root:pw", "-d", text, f"http://{demo.host}:7070/keyspaces/shop/cql")
        claim(done.code == 0, text, done)
    demo.add("fine", ["admin", "*"])
    for grant in (["read", "shop", "--key", "items"], ["read", "redis:databases"], ["all", "cql:*"], ["read", "main"]):
        does(demo, "user", "grant", "fine", *grant)
    psql(demo, "root", "GRANT SELECT ON pay TO fine")
    claim(findings(demo, "grants") == [], "exact grants are not listed")

    demo.add("cache", ["read,write", "*", "--prefix", "app's:"])
    demo.add(ODD_NAME, ["read,write", "postgres"])
    demo.add("heir", ["read", "shop", "--key", "gone"])
    does(demo, "role", "add", "wide")
    does(demo, "role", "grant", "wide", "all", "*")
    listed = findings(demo, "grants")
    holders = [shlex.split(one["found"].partition(" has ")[0])[1] for one in listed]
    claim(holders == ["cache", "heir", ODD_NAME, "wide"], "each wide one is", listed)
    for one in listed:
        for command in re.findall("`(.*?)`", one["hint"]):
            if command.startswith("coterie "):
                does(demo, *shlex.split(command)[1:])
            else:
                psql(demo, "root", command)
    claim(findings(demo, "grants") == [], "the hints replace them", findings(demo, "grants"))
    claim(demo.client("cache")("SET", "app's:1", 1) == "OK", "the Redis user keeps its keys")
    claim(psql(demo, ODD_NAME, "UPDATE pay SET amount = 10 RETURNING amount").startswith("10"), "and the SQL user its tables")
    claim("not checked" in findings(demo, "grants", "--user", "heir")[0]["found"], "a user who may not list grants is told so")


def queues_without_their_encryption_are_listed(demo):
    for name, setting in (("keyed", "KmsMasterKeyId=alias/own"), ("managed", "SqsManagedSseEnabled=true"), ("plain", "Policy={}")):
        does(demo, "stream", "create", name, "--set", f"sqs.attribute.{setting}")
    listed = findings(demo, "queues")
    claim(sorted(one["found"].split()[1] for one in listed) == ["keyed", "managed"], "those that claim it are listed", listed)


if __name__ == "__main__":
    main(wide_grants_are_listed_with_their_replacements, queues_without_their_encryption_are_listed, cluster=Cluster())
