#!/usr/bin/env python3
"""`coterie verify` chooses workloads by keyspace, removes their data, and judges each row of `keyspace explain`.

With LONG=1 it also runs all workloads under all faults, and plants an outage."""

import json
import os
import signal
import subprocess
import urllib.request

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from verify.verify_support import VIOLATED, claim_valid, verify, workloads

BRIEFLY = ("--no-faults", "--duration", "2s")


def start_verify(demo, *words):
    command = [BINARY, "verify", *words, "--report", "none", "--output", "json"]
    return subprocess.Popen(command, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={**os.environ, **demo.environment})


def verdicts(report, keyspace):
    return {row["question"]: row["verdict"] for row in report["guarantees"] if row["keyspace"] == keyspace}


def keyspace_names(demo):
    return {keyspace["name"] for keyspace in json.loads(does(demo, "keyspace", "list", "--output", "json"))}


def wrong_options_are_refused(demo):
    for words, expected in (
        (("--workload", "sq"), "There is no workload 'sq'"),
        (("main", "--workload", "kafka-log"), "kafka-log does not suit keyspace 'main'"),
        (("main", "--level", "strong"), "at the level 'strong'"),
        (("main", "--faults", "flood"), "Unknown fault 'flood'"),
        (("main", "--all"), "--all"),
        (("nowhere",), "nowhere"),
        (("--endpoints", f"{NETWORK}.1:7070", "--faults", "kill"), "--faults needs a demo"),
        (("--target", "kafka", "--endpoints", f"{NETWORK}.1:9092", "--workload", "sqs-queue"), "does not run with --target kafka"),
    ):
        result = verify(*words, demo=demo)
        claim(result.code not in (0, 7, 8) and expected in result.err, f"{' '.join(words)} is refused", result)
    claim(keyspace_names(demo) == {"main", "cart", "lock"}, "no keyspace is left")
    claim("sql-serializable" in {one["name"] for one in verify("--list").json()}, "--list needs no cluster")


def a_database_is_tested_with_sql(demo):
    does(demo, "keyspace", "create", "bank", "--replication", "raft", "--partition", "range")
    does(demo, "set", "strict", "yes", "--keyspace", "bank")
    result = verify("bank", *BRIEFLY, demo=demo)
    claim_valid(result, "redis-register", "sql-serializable", "sql-repeatable-read", "sql-read-committed")
    claim(workloads(result)["sql-serializable"]["checked"] == "strict-serializable", "its setting decides the level", result)
    explained = json.loads(does(demo, "keyspace", "explain", "k", "--replication", "raft", "--partition", "range", "--output", "json"))
    statements = [statement for section in explained["sections"] for statement in section["rows"].values()]
    claim([row["statement"] for row in result.json()["guarantees"]][:-1] == statements, "each row of explain is judged", result)
    found = verdicts(result.json(), "bank")
    for question in ("Consistency: multiple keys", "Cost: fsyncs per write", "Read levels and their cost: eventual"):
        claim(found[question] == "valid", f"{question} is valid", found)
    claim(found["Availability: leader failure"] == found["Data loss: in crashes"] == "untested", "these need faults", found)


def an_interrupted_run_removes_its_data(demo):
    def leftovers():
        with urllib.request.urlopen(f"http://{NETWORK}.1:7070/buckets", timeout=30) as buckets:
            listed = buckets.read().decode() + does(demo, "stream", "list") + " ".join(demo.get("--prefix", ""))
        return "verify" in listed + " ".join(keyspace_names(demo))

    chosen = "redis-set,s3-register,kafka-log,etcd-register"
    with start_verify(demo, "--workload", chosen, "--no-faults", "--duration", "1h", "--rate", "40") as running:
        try:
            next(line for line in running.stderr if "reading and writing" in line)
            claim(leftovers(), "the run has created its objects")
        finally:
            running.send_signal(signal.SIGINT)
        out, err = running.communicate()
    claim(running.returncode not in (0, 8) and not out and "interrupted" in err, "it has no verdict", out, err)
    wait_for("its objects are gone", lambda: not leftovers())


def a_production_keyspace_is_written_only_on_request(demo):
    host = f"{NETWORK}.41"
    listen = [f"--{name}-listen={host}:{port}" for name, port in (("etcd", 2379), ("admin", 7070), ("peer", 7071), ("redis", 6379))]
    at = ("--endpoints", f"{host}:7070")

    def revision():
        return json.loads(run("etcdctl", "--endpoints", f"{host}:2379", "get", "k", "-w", "json").out)["header"]["revision"]

    with subprocess.Popen([BINARY, "start", "--data-dir", demo.path / "production", *listen], stderr=subprocess.DEVNULL) as node:
        try:
            wait_for("the node serves", lambda: run(BINARY, "status", *at, "--wait", "healthy").code == 0)
            before = revision()
            result = verify("main", *at, *BRIEFLY)
            claim_valid(result, "redis-register")
            claim(revision() == before and "--workload etcd-lock" in result.err, "main is not written, and a warning says so", result)
            claim_valid(verify("main", *at, "--workload", "etcd-register", *BRIEFLY), "etcd-register")
            claim(revision() > before, "a workload that is named writes there")
        finally:
            node.kill()


def an_outage_of_the_majority_is_a_violation(demo):
    with start_verify(demo, "main", "--workload", "redis-register", "--faults", "isolate", "--rate", "60") as running:
        isolated = next(line for line in running.stderr if "isolate" in line).split()[-1]
        # The run believes that these two are a majority.
        first, second = (node for node in demo.nodes if node != isolated)
        does(demo, "fault", "cut", first, second)
        out, _ = running.communicate()
    does(demo, "fault", "heal")
    found = verdicts(json.loads(out), "main")
    claim(running.returncode == VIOLATED and found["Availability: writes survive"] == "violated", "it is found", found)


def everything_is_valid_under_all_faults(demo):
    does(demo, "keyspace", "create", "tables", "--model", "tables")
    claim_valid(verify("--workload", "kafka-log,events-log,s3-register,consul-register", *BRIEFLY, demo=demo))
    does(demo, "keyspace", "create", "shop", "--replication", "raft", "--partition", "range")
    result = verify("--all", "--faults", "all", "--all-read-levels", "--timeout", "5m", demo=demo, timeout=2400)
    claim_valid(result, "redis-register-session", "sql-serializable", "kafka-transactions", "sqs-fifo", "events-log", "s3-listing")
    claim_valid(result, "etcd-lock", "consul-watch", "cql-serial")
    found = verdicts(result.json(), "main")
    tested = ("Replication: durability", "Availability: clock skew", "Availability: recovery", "Data loss: in partitions")
    claim(all(found[question] == "valid" for question in tested), "the guarantees that need faults are valid", found)


if os.environ.get("LONG"):
    main(an_outage_of_the_majority_is_a_violation, everything_is_valid_under_all_faults, cluster=DemoCluster(), seconds=3000)
else:
    main(wrong_options_are_refused, a_database_is_tested_with_sql, an_interrupted_run_removes_its_data,
         a_production_keyspace_is_written_only_on_request, cluster=DemoCluster())
