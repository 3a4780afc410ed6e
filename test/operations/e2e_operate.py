#!/usr/bin/env python3
"""What an operator changes while a cluster serves: settings, quotas, machines that are to leave and stay after all."""

import re
import subprocess

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, wait_for


def does(demo, *words):
    done = demo.coterie(*words)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))}", done)
    return done.out


def in_force(demo, name):
    """(value, who said so) at each node."""
    answers = demo.coterie("settings", "--output", "json").json()
    return {answer["node"]: next((one["value"], one["origin"]) for one in answer["settings"] if one["name"] == name)
            for answer in answers}


def everywhere(demo, name, *wanted):
    """Whether that is in force at all nodes."""
    found = in_force(demo, name)
    return found.keys() == demo.nodes.keys() and set(found.values()) == {wanted}


def settings_are_taken_up_at_once(demo):
    wait_for("every node knows of settings", lambda: demo.coterie("set", "slow_operation", "5s").code == 0)
    wait_for("all take it up", lambda: everywhere(demo, "slow_operation", "5s", "cluster"))
    demo.coterie("fault", "restart", "n2")
    wait_for("so does one that starts again", lambda: in_force(demo, "slow_operation").get("n2") == ("5s", "cluster"))
    wrong = demo.coterie("set", "request_timeout", "1ms")
    claim(wrong.code == 1 and "100ms to 300s" in wrong.err, "a value out of its range names the range", wrong)
    fixed = demo.coterie("set", "data_dir", "/x")
    claim(fixed.code == 1 and "request_timeout" in fixed.err, "a fixed setting names those that are not", fixed)
    does(demo, "set", "slow_operation", "default")
    wait_for("the usual one again", lambda: everywhere(demo, "slow_operation", "1s", "default"))
    # What is in force is heeded: a request that finds no leader ends when the setting says.
    does(demo, "set", "log_level", "error")
    wait_for("nodes say less", lambda: everywhere(demo, "log_level", "error", "cluster"))
    lines = sum(len(log.read_text(errors="replace").splitlines()) for log in demo.directory.glob("n*.log"))
    does(demo, "set", "slow_operation", "2s")
    wait_for("all take it up", lambda: everywhere(demo, "slow_operation", "2s", "cluster"))
    after = sum(len(log.read_text(errors="replace").splitlines()) for log in demo.directory.glob("n*.log"))
    claim(after == lines, "log_level: nothing is logged of it", lines, after)
    does(demo, "set", "log_level", "default")


def redis_cli(demo, node, *words):
    return run("redis-cli", "-h", demo.nodes[node]["address"], "-n", "1", *words).out.strip()


def a_full_keyspace_takes_nothing_that_adds(demo):
    demo.done("put", "kept", "here")
    does(demo, "set", "keys_max", "20", "--keyspace", "main")
    wait_for("it is counted", lambda: "used" in demo.coterie("settings", "--keyspace", "main").out)

    def fill(number):
        return demo.etcdctl("put", f"fill/{number}", "x")

    wait_for("the quota is reached", lambda: any(fill(number).code != 0 for number in range(30)))
    refused = demo.etcdctl("put", "one/more", "x")
    claim("database space exceeded" in refused.err, "etcd's clients are told in its words", refused)
    told = redis_cli(demo, "n2", "SET", "one:more", "x")
    claim(told.startswith("OOM COT-4033"), "Redis's clients in theirs", told)
    claim(demo.done("get", "kept") == "kept\nhere\n", "reads go on")
    wait_for("status says so", lambda: "quota" in demo.coterie("status").out, evidence=lambda: demo.coterie("status"))
    claim(demo.coterie("status").code == 0, "and that all is served", demo.coterie("status"))
    wait_for("so does etcd's alarm", lambda: any("NOSPACE" in demo.done("alarm", "list", at=[node]) for node in demo.nodes))
    explained = does(demo, "keyspace", "explain", "main")
    claim("keys_max" in explained and "% used" in explained, "explain says how full it is", explained)
    claim(demo.done("del", "fill/", "--prefix").strip().isdigit(), "deletes go on")
    wait_for("and make room at once", lambda: demo.etcdctl("put", "one/more", "x").code == 0)
    wait_for("the condition is over", lambda: "quota" not in demo.coterie("status").out)

    does(demo, "set", "keys_max", "default", "--keyspace", "main")
    does(demo, "set", "writes_per_second", "1", "--keyspace", "main")
    burst = "".join(f"SET burst:{number} x\n" for number in range(60))
    wait_for("writes are too many", lambda: "TRYAGAIN COT-4034" in run(
        "redis-cli", "-h", demo.nodes["n1"]["address"], "-n", "1", stdin=burst).out)
    wait_for("and are taken a little later", lambda: redis_cli(demo, "n1", "SET", "a", "b") == "OK")
    does(demo, "set", "writes_per_second", "default", "--keyspace", "main")


def keyspaces_without_a_leader_have_one_too(demo):
    """One line for each kind that the demo has, or makes when it is needed."""
    numbers = {one["name"]: one["redis_database"] for one in demo.coterie("keyspace", "list", "--output", "json").json()}

    def full(name, add):
        does(demo, "set", "bytes_max", "3KiB", "--keyspace", name)
        wait_for(f"{name} is full, and says so", lambda: "COT-4033" in add(), evidence=add)
        does(demo, "set", "bytes_max", "default", "--keyspace", name)
        wait_for(f"{name} takes more again", lambda: "COT-4033" not in add(), evidence=add)

    for name in ("cart", "lock"):
        added = iter(range(10 ** 6))
        full(name, lambda: run("redis-cli", "-h", demo.nodes["n2"]["address"], "-n", numbers[name],
                               "SET", f"fill{next(added)}", "x" * 300).out)
    explained = does(demo, "keyspace", "explain", "cart")
    claim("Quota" not in explained, "without one nothing is said", explained)
    does(demo, "set", "keys_max", "1000", "--keyspace", "cart")
    explained = does(demo, "keyspace", "explain", "cart")
    claim("by each replica, summed" in explained, "explain says how exact it is", explained)
    does(demo, "set", "keys_max", "default", "--keyspace", "cart")
    does(demo, "stream", "create", "clicks", "--partitions", "1")
    full("streams", lambda: (lambda done: done.out + done.err)(demo.coterie("stream", "produce", "clicks", "x" * 300)))


def tables_have_a_quota(demo):
    """What all shards hold is counted together, whoever leads them."""
    def sql(*commands):
        return run("psql", "-X", "-A", "-t", "-q", "-h", demo.nodes["n2"]["address"], "-U", "postgres",
                   *[word for command in commands for word in ("-c", command)], "postgres")

    wait_for("a table", lambda: sql("CREATE TABLE IF NOT EXISTS logs (id serial PRIMARY KEY, line text)").code == 0)
    wrong = demo.coterie("set", "keys_max", "9", "--keyspace", "postgres")
    claim(wrong.code == 4 and "bytes_max" in wrong.err, "what is not counted is refused", wrong)
    does(demo, "set", "bytes_max", "200KiB", "--keyspace", "postgres")
    fill = "INSERT INTO logs (line) SELECT repeat('x', 1000) FROM generate_series(1, 100)"
    wait_for("it is full, and psql is told", lambda: "COT-4033" in sql(fill).err, evidence=lambda: sql(fill))
    claim(sql("SELECT count(*) > 99 FROM logs").out == "t\n", "reads go on")
    wait_for("status says so", lambda: "quota" in demo.coterie("status").out)
    does(demo, "set", "bytes_max", "default", "--keyspace", "postgres")
    wait_for("writes are taken again", lambda: sql(fill).code == 0)


def machines_stay_after_all(demo):
    claim("Added n4" in does(demo, "node", "add"), "one more machine")
    wait_for("it has its share", demo.settled)
    does(demo, "node", "drain", "n4")
    said = demo.coterie("node", "undrain", "n4")
    claim(said.code == 0 and "Cancelled the drain of n4" in said.out, "in time", said)
    wait_for("all is at rest", demo.settled)
    listed = {node["name"]: node for node in demo.coterie("node", "list", "--output", "json").json()}
    claim(not listed["n4"]["draining"] and listed["n4"]["replicas"] > 0, "it has its share still", listed)
    claim(demo.coterie("node", "undrain", "n9").code != 0, "there is no n9")
    drained = demo.coterie("node", "drain", "n4", "--wait", "--patience", "300s", timeout=400)
    claim(drained.code == 0, "in the end it goes", drained)


def join(demo, name, number, *words):
    host = f"{NETWORK}.{number}"
    cluster = re.search(r'^cluster = "(.*)"', (demo.directory / "n1.toml").read_text(), re.M)[1]
    return [BINARY, "start", "--name", name, "--data-dir", demo.path / name, "--join", f"{demo.nodes['n1']['address']}:7071",
            "--cluster", cluster, *(f"--{door}-listen=none" for door in ("redis", "postgres", "kafka")), *(f"--{door}-listen={host}:{port}" for door, port in
                                        (("etcd", 2379), ("admin", 7070), ("peer", 7071))), *words]


def machines_join_by_tokens(demo):
    does(demo, "set", "join_token", "required")
    for words in ([], ["--join-token", "guessed"]):
        refused = run(*join(demo, "m1", 41, *words), environment=demo.environment)
        claim(refused.code == 3 and "COT-0008" in refused.err and "join token" in refused.err, "nobody joins without", refused)
    token = does(demo, "node", "token", "--valid-for", "10m").strip()
    member = subprocess.Popen([str(word) for word in join(demo, "m1", 41, "--join-token", token)], stderr=subprocess.DEVNULL)
    try:
        wait_for("one joins with it", lambda: "m1" in demo.coterie("node", "list").out)
        stolen = run(*join(demo, "m2", 42, "--join-token", token), environment=demo.environment)
        claim(stolen.code == 3 and "was used" in stolen.err, "and nobody else", stolen)
        audit = lambda: (demo.directory / "n1" / "audit.log").read_text()
        wait_for("the audit log has who tried", lambda: '"m2"' in audit(), evidence=audit)
        claim(token not in audit(), "and no token", audit())
        does(demo, "node", "drain", "m1", "--wait")
    finally:
        member.kill()
        member.wait()
    does(demo, "set", "join_token", "default")


def clusters_have_names(demo):
    address = demo.nodes["n2"]["address"]
    does(demo, "context", "add", "here", "--endpoints", f"{address}:7070")
    does(demo, "context", "add", "gone", "--endpoints", f"{NETWORK}.77:7070")
    claim("3 nodes" in does(demo, "status", "--context", "here"), "a command names one")
    does(demo, "context", "use", "gone")
    claim(demo.coterie("status").code == 2, "the one in use is meant, though a demo runs")
    claim(demo.coterie("status", "--context", "her").code == 1, "there is no such")
    does(demo, "context", "use", "none")
    does(demo, "context", "remove", "gone")
    listed = demo.coterie("context", "list", "--output", "json").json()
    claim([one["name"] for one in listed] == ["here"], "the list", listed)


def leader_leases_are_a_setting_of_raft_keyspaces(demo):
    def configurations():
        return [line for log in demo.directory.glob("n*.log") for line in log.read_text(errors="replace").splitlines() if "shard 1: 3 voters" in line]

    refused = demo.coterie("set", "leader_leases", "yes", "--keyspace", "cart")
    claim(refused.code != 0 and "does not use Raft" in refused.err, "a leaderless keyspace has no leader", refused)
    refused = demo.coterie("set", "leader_leases", "sometimes", "--keyspace", "main")
    claim(refused.code == 1 and "yes or no" in refused.err, "a wrong value is refused", refused)
    does(demo, "set", "leader_leases", "yes", "--keyspace", "main")
    wait_for("the group has leases", lambda: any(line.endswith(", leases") for line in configurations()), evidence=configurations)
    wait_for("the setting is listed", lambda: "leader_leases" in does(demo, "settings", "--keyspace", "main"))
    demo.done("put", "leased", "1")
    demo.coterie("fault", "restart", demo.leader())
    wait_for("a successor has the write", lambda: demo.etcdctl("get", "leased").out == "leased\n1\n")
    does(demo, "set", "leader_leases", "default", "--keyspace", "main")
    demo.settled()


def everything():
    with DemoCluster(nodes=3) as demo:
        settings_are_taken_up_at_once(demo)
        a_full_keyspace_takes_nothing_that_adds(demo)
        keyspaces_without_a_leader_have_one_too(demo)
        tables_have_a_quota(demo)
        leader_leases_are_a_setting_of_raft_keyspaces(demo)
        clusters_have_names(demo)
        machines_stay_after_all(demo)
        machines_join_by_tokens(demo)


main(everything)
