#!/usr/bin/env python3
"""`coterie start` with no flags serves real applications that are given only an address, and the other commands need no options on it."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from demo_cluster import BINARY, HERE, NETWORK, claim, main, run, wait_for
from golden.loopback import MARK, isolate
from software import fetched

isolate()
# Without a network namespace the default ports of 127.0.0.1 may be another program's.
HOST = "127.0.0.1" if MARK in os.environ else f"{NETWORK}.1"
ELSEWHERE = {} if MARK in os.environ else {"COTERIE_LISTEN_HOST": HOST, "COTERIE_ENDPOINTS": f"{HOST}:7070"}


class BareNode:
    def __enter__(self):
        self.home = tempfile.TemporaryDirectory(prefix="coterie-e2e-")
        self.log = Path(self.home.name, "log")
        self.environment = {"XDG_RUNTIME_DIR": self.home.name, "XDG_CONFIG_HOME": self.home.name, **ELSEWHERE}
        with self.log.open("w") as log:
            self.process = subprocess.Popen([BINARY, "start"], cwd=self.home.name, env={**os.environ, **self.environment},
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            wait_for("the node is healthy", lambda: self.process.poll() is not None or self.coterie("status").code == 0,
                     evidence=self.log.read_text)
            claim(self.process.poll() is None, "the node runs", self.log.read_text())
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.home.cleanup()

    def tell_logs(self):
        print(*self.log.read_text(errors="replace").splitlines()[-60:], sep="\n", file=sys.stderr, flush=True)

    def coterie(self, *words, **more):
        return run(BINARY, *words, environment=self.environment, **more)


def output_of(result):
    claim(result.code == 0, "the command succeeds", result)
    return result.out


def etcdctl(*words):
    return output_of(run("etcdctl", f"--endpoints={HOST}:2379", *words, environment={"ETCDCTL_API": "3"}))


def application(name, packages):
    if fetched(["python"], BINARY.parent / packages, needed=False):
        output_of(run(sys.executable, HERE / "applications/default_applications.py", name, HOST, timeout=400,
                      environment={"PYTHONPATH": str(BINARY.parent / packages / "python/lib"), "AWS_EC2_METADATA_DISABLED": "true"}))


def celery_runs_tasks(_):
    application("celery", "redis_software")


def rq_runs_jobs(_):
    application("rq", "redis_software")


def django_keeps_sessions_and_its_cache_clear_spares_etcd(_):
    etcdctl("put", "/registry/pods/web", "running")
    application("django", "redis_software")
    claim(etcdctl("get", "--prefix", "", "--print-value-only") == "running\n", "etcd clients see their own key, and no other")


def boto3_uses_a_queue(_):
    application("sqs", "kafka_clients")


def psql_uses_a_table(_):
    script = "CREATE TABLE pets (id serial PRIMARY KEY, name text); INSERT INTO pets (name) VALUES ('rex'); SELECT * FROM pets;"
    rows = output_of(run("psql", "-h", HOST, "-XqAt", "-v", "ON_ERROR_STOP=1", stdin=script))
    claim(rows == "1|rex\n", "the row is read back", rows)
    for words in (("-d", "missing"), ("-U", "shop", "-d", "dbname=shop application_name=rails")):
        missing = run("psql", "-h", HOST, *words, "-Xc", "SELECT 1")
        claim(missing.code != 0 and "does not exist" in missing.err, "only psql's own default database has a substitute", missing)


def kcat_produces_and_consumes(_):
    output_of(run("kcat", "-b", HOST, "-P", "-t", "readings", stdin="one\ntwo\n"))
    records = output_of(run("kcat", "-b", HOST, "-C", "-t", "readings", "-e", "-q"))
    claim(records == "one\ntwo\n", "the records are read back", records)


def commands_choose_one_replica(node):
    for name, *kind in (("r", "raft"), ("p", "paxos"), ("l", "leaderless"), ("y", "primary"), ("b", "raft", "--partition", "range")):
        output_of(node.coterie("keyspace", "create", name, "--replication", *kind))
        wait_for(f"{name} takes a write", lambda name=name: node.coterie("kv", "put", name, "k", name).code == 0)
        claim(output_of(node.coterie("kv", "get", name, "k")) == f"{name}\n", f"{name} returns the value")
    output_of(node.coterie("keyspace", "create", "log", "--model", "stream"))
    output_of(node.coterie("stream", "create", "clicks"))
    output_of(node.coterie("stream", "produce", "clicks", "home"))
    output_of(node.coterie("queue", "ls", "clicks"))
    output_of(node.coterie("events", "append", "eventstore", "order-1", "placed", "{}"))
    output_of(run("psql", "-h", HOST, "-U", "postgres", "-Xc", "CREATE TABLE t (id int)"))
    keyspaces = node.coterie("keyspace", "list", "--output", "json").json()
    claim({one["promise"]["replicas"] for one in keyspaces} == {1}, "every keyspace has one replica", keyspaces)
    numbers = {one["name"]: one["redis_database"] for one in keyspaces}
    wanted = {"redis": 0, "r": 1, "p": 2, "l": 3, "y": 4, "b": 5, "log": 6} | dict.fromkeys(("main", "postgres", "streams", "eventstore"))
    claim(numbers == wanted, "only `redis` and the user's keyspaces have Redis numbers", numbers)
    three = node.coterie("keyspace", "create", "three", "--replication", "raft", "--replicas", 3)
    claim(three.code != 0 and "3 replicas" in three.err, "an explicit number of replicas is never lowered", three)


if __name__ == "__main__":
    main(celery_runs_tasks, rq_runs_jobs, django_keeps_sessions_and_its_cache_clear_spares_etcd, boto3_uses_a_queue, psql_uses_a_table,
         kcat_produces_and_consumes, commands_choose_one_replica, cluster=BareNode())
