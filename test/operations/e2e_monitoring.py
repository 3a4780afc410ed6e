#!/usr/bin/env python3
"""Metrics pass promtool, the alert rules fire, backlogs and backups are measured, and a debug bundle holds no secret."""

import base64
import json
import re
import time
import urllib.request
import zipfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import HERE, DemoCluster, claim, main, run, wait_for
from protocols.kafka.kafka_wire import Broker
from support.redis_client import plain_redis


def http(demo, node, port, path, method="GET", body=None):
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:{port}{path}", data=body, method=method)
    with urllib.request.urlopen(request, timeout=60) as response:
        return response.read().decode()


def samples(demo, series):
    """The values that all nodes report for a series."""
    pages = "".join(http(demo, node, 7070, "/metrics") for node in demo.nodes)
    return [float(value) for value in re.findall(rf"^{re.escape(series)} (\S+)$", pages, re.M)]


def reaches(demo, series, value):
    wait_for(f"one node reports {series} {value}", lambda: samples(demo, series) == [value], evidence=lambda: samples(demo, series))


def succeeds(result):
    claim(result.code == 0, "the command succeeds", result)
    return result


def alert_rules_fire(_):
    succeeds(run("promtool", "test", "rules", HERE / "operations/alerts_test.yml"))


def consumer_lag_and_queue_depth_are_measured(demo):
    broker, group = demo.nodes["n1"]["address"], 'a "group"'
    wait_for("the stream is created", lambda: demo.coterie("stream", "create", "clicks", "--partitions", "3").code == 0)

    def produce(count):
        for partition in range(3):
            succeeds(run("kcat", "-b", broker, "-t", "clicks", "-p", partition, "-P", "-X", "enable.idempotence=true", stdin="x\n" * count))

    produce(2)
    succeeds(run("kcat", "-b", broker, "-G", group, "-X", "auto.offset.reset=earliest", "-e", "-q", "clicks"))
    produce(5)
    http(demo, "n2", 7072, "/v1/queues/jobs?priorities=2", "PUT")
    http(demo, "n2", 7072, "/v1/queues/jobs/messages?lines=1", "POST", b"a\nb\nc\nd\n")
    depth = 'coterie_queue_messages{{stream="jobs",queue="default",state="{}"}}'.format
    reaches(demo, r'coterie_consumer_lag_records{group="a \"group\"",stream="clicks"}', 15)
    reaches(demo, depth("waiting"), 4)
    http(demo, "n3", 7072, "/v1/queues/jobs/receive?max=1&wait_ms=20000&lock_ms=3600000", "POST")
    reaches(demo, depth("in_flight"), 1)
    reaches(demo, depth("waiting"), 3)


def long_polls_are_not_latency(demo):
    """Each of these requests waits because its client asks it to."""
    host, seconds = demo.nodes["n1"]["address"], 16
    succeeds(demo.coterie("set", "slow_operation", f"{seconds - 2}s"))
    http(demo, "n1", 8500, "/v1/kv/a", "PUT", b"x")
    index = json.loads(http(demo, "n1", 8500, "/v1/kv/a"))[0]["ModifyIndex"]
    wait_for("the stream is created", lambda: demo.coterie("stream", "create", "idle", "--partitions", "1").code == 0)
    http(demo, "n1", 7072, "/v1/queues/empty", "PUT")
    broker = Broker(host).leader("idle")
    holder, waiter, sleeper = (wait_for("SQL is served", lambda: connect(host)) for _ in range(3))
    holder.cursor().execute("SELECT pg_advisory_lock(1)")
    sqs = urllib.request.Request(f"http://{host}:7072/", json.dumps({"QueueUrl": "/0/empty", "WaitTimeSeconds": seconds}).encode(),
                                 {"X-Amz-Target": "AmazonSQS.ReceiveMessage"})
    fetch = [{"topic": "idle", "partitions": [{"partition": 0, "fetch_offset": 0, "partition_max_bytes": 1000}]}]

    def sleep_and_unlock():
        sleeper.cursor().execute(f"SELECT pg_sleep({seconds})")
        holder.cursor().execute("SELECT pg_advisory_unlock(1)")

    def wait_for_a_lock():
        with demo.etcdctl_running("lock", "held", at=["n1"]) as first:
            first.waits_for("held/", "the lock is held")
            body = json.dumps({"name": base64.b64encode(b"held").decode()}).encode()
            second = pool.submit(http, demo, "n1", 2379, "/v3/lock/lock", "POST", body)
            time.sleep(seconds)
        second.result()

    polls = [
        lambda: http(demo, "n1", 8500, f"/v1/kv/a?index={index}&wait={seconds}s"),
        lambda: http(demo, "n1", 7072, f"/v1/queues/empty/receive?wait_ms={seconds}000", "POST"),
        lambda: urllib.request.urlopen(sqs, timeout=120).read(),
        lambda: http(demo, "n1", 7070, f"/keyspaces/postgres/saga-tasks/none?wait_ms={seconds}000", "POST"),
        lambda: broker.ask("Fetch", 12, topics=fetch, max_wait_ms=seconds * 1000, min_bytes=1),
        lambda: plain_redis(host, db=1).blpop("nothing", seconds),
        lambda: waiter.cursor().execute("SELECT pg_advisory_lock(1)"),
        sleep_and_unlock,
        wait_for_a_lock,
    ]

    def spent():
        pages = "".join(http(demo, node, 7070, "/metrics") for node in demo.nodes)
        sums = Counter()
        for labels, value in re.findall(r"^coterie_request_duration_seconds_sum(\S+) (\S+)$", pages, re.M):
            sums[labels] += float(value)
        return sums

    before, logged = spent(), http(demo, "n1", 7070, "/slow")
    with ThreadPoolExecutor(len(polls) + 1) as pool:
        for poll in [pool.submit(poll) for poll in polls]:
            poll.result()
    slow = {labels: value for labels, value in (spent() - before).items() if value >= seconds * 0.9}
    claim(not slow, "no wait is in the latency metric", slow)
    known = {one["id"] for one in json.loads(logged)["operations"]}
    noted = [one for one in json.loads(http(demo, "n1", 7070, "/slow"))["operations"] if one["id"] not in known]
    claim(not noted, "nor in the slow log", noted)


def backup_time_is_measured(demo):
    series = 'coterie_backup_last_success_timestamp_seconds{keyspace="orders"}'
    succeeds(demo.coterie("keyspace", "create", "orders", "--replication", "raft"))
    claim(samples(demo, series) == [], "nothing is reported before a backup")
    began = time.time()
    succeeds(demo.coterie("backup", "create", demo.path / "backup", "--keyspace", "orders"))
    reported = samples(demo, series)
    claim(reported and all(began - 2 <= value <= time.time() for value in reported), "the time lies within the backup", reported, began)
    succeeds(demo.coterie("keyspace", "drop", "orders", "--yes"))
    succeeds(demo.coterie("keyspace", "create", "orders", "--replication", "raft"))
    wait_for("a new keyspace of the same name has no backup", lambda: samples(demo, series) == [])


def metrics_pass_promtool(demo):
    demo.done("put", "key", "value")
    for node in demo.nodes:
        for port in (7070, 2379):
            succeeds(run("promtool", "check", "metrics", stdin=http(demo, node, port, "/metrics")))


def bundle_holds_no_secret(demo):
    host, secret, file = demo.nodes["n1"]["address"], "hunter2-secret", demo.path / "password"
    file.write_text(secret)
    succeeds(demo.coterie("set", "slow_operation", "1ms"))
    succeeds(demo.coterie("set", "log_level", "debug"))
    for user in ("root", "alice"):
        succeeds(demo.coterie("user", "add", user, "--new-password-file", file))
    connection = wait_for("SQL is served", lambda: connect(host))
    connection.autocommit = True
    connection.cursor().execute(f"SELECT '{secret}', count(*) FROM generate_series(1, 500000)")
    plain_redis(host, db=1).eval("redis.log(redis.LOG_WARNING, ARGV[1]); return redis.call('SET', KEYS[1], ARGV[1])", 1, secret, secret)
    claim(any(secret in log.read_text() for log in demo.directory.glob("n?.log")), "the node that ran the script has logged its text")
    succeeds(demo.coterie("auth", "enable"))
    succeeds(demo.coterie("fault", "kill", "n3"))

    def bundle(user):
        path = demo.path / f"{user}.zip"
        succeeds(demo.coterie("debug", "bundle", "--out", path, "--user", user, "--password-file", file))
        with zipfile.ZipFile(path) as archive:
            return {name: archive.read(name).decode(errors="replace") for name in archive.namelist()}

    parts = ("status.json", "settings.json", "nodes.json", "keyspaces.json", "jobs.json", "metrics.txt", "log.txt")
    expected = {"bundle.json", *(f"{node}/{part}" for node in ("n1", "n2") for part in parts)}
    files = wait_for("the nodes that run are collected", lambda: (found := bundle("root")).keys() == expected and found)
    claim(files["n1/log.txt"].splitlines()[0] in (demo.directory / "n1.log").read_text(), "log.txt is the node's log")
    claim([one["node"] for one in json.loads(files["bundle.json"])["failures"]] == ["n3"], "the dead node is named", files["bundle.json"])
    claim(not [name for name, text in files.items() if secret in text], "no file holds the password or a value")
    claim("n1/log.txt" not in bundle("alice"), "only an administrator may read the log")


def connect(host):
    try:
        return psycopg2.connect(host=host, user="postgres", dbname="postgres")
    except psycopg2.OperationalError:
        return None


main(alert_rules_fire, consumer_lag_and_queue_depth_are_measured, long_polls_are_not_latency, backup_time_is_measured,
     metrics_pass_promtool, bundle_holds_no_secret, cluster=DemoCluster())
