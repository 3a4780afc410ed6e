#!/usr/bin/env python3
"""Nine real nodes with TLS become a large cluster: etcdctl, backups and the operator's commands work through the map followers."""

import json

from demo_cluster import DemoCluster, claim, does, main, run, wait_for


def tls_flags(directory):
    return ["--cacert", f"{directory}/ca.crt", "--cert", f"{directory}/tls.crt", "--key", f"{directory}/tls.key"]


def followers_serve_clients():
    with DemoCluster(nodes=9, options=["--tls"], environment={"COTERIE_REACTORS": "2"}) as demo:
        certs = demo.directory / "certs"
        does(demo, "cert", "issue", "--dir", certs, "alice", "--client")

        def etcdctl(node, user, *words):
            return run("etcdctl", f"--endpoints={demo.endpoint(node)}", *tls_flags(certs / user), *words, environment=demo.environment)

        def role(node):
            status = run("curl", "-sS", *tls_flags(certs / "client"), f"https://{demo.nodes[node]['address']}:7070/status")
            return json.loads(status.out).get("role") if status.code == 0 else None

        wait_for("the switch is accepted", lambda: demo.coterie("set", "large_cluster", "yes").code == 0)
        wait_for("two nodes follow the map", lambda: [role(node) for node in demo.nodes].count("map follower") == 2)
        follower, other = (node for node in demo.nodes if role(node) == "map follower")
        wait_for("a follower takes writes", lambda: etcdctl(follower, "client", "put", "app/a", "1").code == 0)
        locked = etcdctl(follower, "client", "lock", "mutex", "echo", "held")
        claim(locked.code == 0 and "held" in locked.out, "locks work through a follower", locked)
        saved = etcdctl(follower, "client", "snapshot", "save", demo.path / "snapshot.db")
        claim(saved.code == 0, "so do snapshots", saved)
        wait_for("the cluster is healthy", lambda: demo.coterie("status").code == 0, evidence=lambda: demo.coterie("status"))
        claim("map follower" in does(demo, "status"), "status names the role")

        through = ["--endpoints", f"{demo.nodes[follower]['address']}:7070", "--certs", certs / "client"]
        does(demo, "backup", "create", demo.path / "backup", "--keyspace", "main", *through)
        does(demo, "backup", "restore", demo.path / "backup", "--keyspace", "main", "--as", "copy", *through)
        for keyspace in ("main", "copy"):
            claim(does(demo, "kv", "get", keyspace, "app/a", *through).strip() == "1", f"coterie kv reads {keyspace} through a follower")
        for _ in range(4):  # clients are dealt to both reactors
            read = run("redis-cli", "--tls", *tls_flags(certs / "client"), "-h", demo.nodes[other]["address"], "-n", "1", "get", "app/a")
            claim(read.out == "1\n", "so does redis-cli", read)

        does(demo, "user", "add", "root", "--new-password-file", "-", stdin="r00t\n")
        for user in ("client", "alice"):
            does(demo, "user", "add", user, "--no-password")
        does(demo, "user", "grant", "client", "--role", "root")
        does(demo, "user", "grant", "alice", "read,write", "main", "--prefix", "app/")
        does(demo, "auth", "enable")
        wait_for("the voter applies the permissions of the client's certificate",
                 lambda: "permission denied" in etcdctl(follower, "alice", "put", "other", "1").err)
        claim(etcdctl(follower, "alice", "put", "app/b", "2").code == 0, "and allows what they allow")

        voter = next(node for node in demo.nodes if role(node) == "follower")
        does(demo, "node", "drain", voter, "--wait")
        wait_for("a follower replaces the voter", lambda: [role(follower), role(other)].count("map follower") == 1)
        for node in (follower, other):
            claim(etcdctl(node, "alice", "get", "app/b").out == "app/b\n2\n", f"{node} serves the data")


def status_and_recover_through_a_follower():
    with DemoCluster(nodes=9, environment={"COTERIE_REACTORS": "1"}) as demo:
        def status(node, query=""):
            return json.loads(run("curl", "-sS", f"http://{demo.nodes[node]['address']}:7070/status{query}").out)

        wait_for("the switch is accepted", lambda: demo.coterie("set", "large_cluster", "yes").code == 0)
        wait_for("two nodes follow the map", lambda: [status(node)["role"] for node in demo.nodes].count("map follower") == 2)
        follower, other = (node for node in demo.nodes if status(node)["role"] == "map follower")
        voters = [node for node in demo.nodes if node not in (follower, other)]
        through = ["--endpoints", f"{demo.nodes[follower]['address']}:7070"]
        does(demo, "keyspace", "create", "wide", "--replication", "leaderless", "--replicas", "9", "--read", "1", "--write", "9",
             "--shards", "2", "--redis-database", "9")
        does(demo, "status", "--wait", "healthy", "--timeout", "100s", *through)
        redis = ["redis-cli", "-h", demo.nodes[follower]["address"], "-n", "9"]
        wait_for("a key is on all nodes", lambda: run(*redis, "set", "k", "v").out == "OK\n")
        wait_for("main has a key", lambda: demo.etcdctl("put", "greeting", "hello", at=[follower]).code == 0)
        claim(len(status(follower)["peers"]) == 8, "the full status lists all peers")
        wait_for("the brief status lists none", lambda: status(follower, "?brief=1")["peers"] == [])

        does(demo, "fault", "kill", other)
        wait_for("it lists the node that is down", lambda: [peer["name"] for peer in status(follower, "?brief=1")["peers"]] == [other])
        wait_for("the verdict counts it", lambda: "8 of 9 replicas" in demo.coterie("status", *through).out,
                 evidence=lambda: demo.coterie("status", *through))

        for node in voters[1:]:
            does(demo, "fault", "kill", node)
        wait_for("main has no leader", lambda: status(voters[0])["role"] != "leader" and status(voters[0])["leader"] == 0)
        with_voter = demo.coterie("recover", demo.path / "with-voter", "--yes", *through)
        claim(with_voter.code in (0, 8) and f"main: recovered from {voters[0]}" in with_voter.out,
              "recover finds the last voter", with_voter)
        does(demo, "fault", "kill", voters[0])
        alone = demo.coterie("recover", demo.path / "alone", "--yes", *through)
        claim(alone.code == 8 and "main: LOST entirely" in alone.out, "a follower's empty replica does not pass for main", alone)
        claim(f"wide: recovered from {follower}" in alone.out and "Saved wide: 1 records" in alone.out, "its own replicas are saved", alone)
        for backup in ("with-voter", "alone"):
            does(demo, "backup", "verify", demo.path / backup)


if __name__ == "__main__":
    main(followers_serve_clients, status_and_recover_through_a_follower)
