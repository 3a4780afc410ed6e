#!/usr/bin/env python3
"""Backup schedules: retention, verification, alerts and S3, and point-in-time recovery of Kafka, CQL, events and files."""

import json
import os
import random
import time
from datetime import UTC, datetime
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for
from golden import cql
from protocols.kafka.kafka_wire import Broker, batch, batches
from support.data_models import ADMIN, S3, Bucket, kafka_result, request, retried

AWS = {"AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any"}
USAGE, REFUSED, FAILED = 1, 4, 8
CONTROL_BATCH = 0x20


def schedule(demo, *words, code=0):
    done = demo.coterie("backup", "schedule", *words, "--output", "json", timeout=600)
    claim(done.code == code, f"backup schedule {words} exits with {code}", done)
    return done.json() if code in (0, FAILED) else done


def numbers_in(directory):
    return sorted(int(path.name.rpartition("-")[2]) for path in directory.glob("nightly-*"))


def host_of(demo):
    return demo.nodes["n1"]["address"]


def bad_schedules_are_refused(demo):
    good = ("--to", demo.path / "unused", "--every", "1h")
    for words, code, reason in (
        (("a/b", *good), USAGE, "lowercase letters"),
        (("s", "--to", "relative", "--every", "1h"), USAGE, "absolute path"),
        (("s", *good[:2]), USAGE, "either 'every' or 'cron'"),
        (("s", *good[:2], "--cron", "0 25 * * *"), USAGE, "the hour must be"),
        (("s", *good, "--keep", "0"), USAGE, "keep = '0'"),
        (("s", *good, "--keyspace", "absent"), REFUSED, "'absent'"),
        (("s", *good, "--node", "n9"), REFUSED, "'n9'"),
    ):
        refused = schedule(demo, "create", *words, code=code)
        claim(reason in refused.err, f"{words} is refused with its cause", refused)
    claim("COT-4036" in schedule(demo, "run", "s", code=REFUSED).err and schedule(demo, "list") == [], "none was created")


def retention_keeps_bases_and_the_last_good_backup(demo):
    home, key = demo.path / "backups", demo.path / "key"
    key.write_text(os.urandom(32).hex())
    options = ("--to", home, "--cron", "0 0 29 2 *", "--keep", 2, "--full-every", 2, "--key-file", key)

    def run(code=0):
        return schedule(demo, "run", "nightly", "--wait", code=code)["runs"][0]

    def expect(numbers):
        wait_for(f"the backups are {numbers}", lambda: numbers_in(home) == numbers, evidence=lambda: numbers_in(home))

    first = schedule(demo, "create", "nightly", *options, "--wait")["runs"][0]
    claim(first["verified"] and not first["incremental"], "the first backup is full and verified", first)
    claim("COT-4037" in schedule(demo, "create", "nightly", *options, code=REFUSED).err, "its name is taken")
    does(demo, "backup", "create", home / "by-hand", "--since", first["backup"], "--keyspace", "main", "--key-file", key)
    claim([run()["incremental"] for _ in range(3)] == [True, False, True], "every second backup is full")
    expect([1, 3, 4])  # another backup needs the first
    fifth = run()
    expect([1, 3, 4, 5])  # the fourth needs the third

    next(Path(fifth["backup"]).glob("main.*.blocks")).write_bytes(b"damaged")
    demo.done("put", "greeting", "hello")
    claim(not run()["incremental"], "a damaged base leads to a full backup")
    expect([1, 5, 6])

    schedule(demo, "alter", "nightly", "--key-file", demo.path / "absent", "--keep", 1)
    claim("cannot be read" in run(FAILED)["error"], "a run fails without its key")
    wait_for("the failure is a condition", lambda: "backup_failed" in demo.conditions("n1"))
    metrics = request(host_of(demo), ADMIN, "GET", "/metrics").decode()
    claim('coterie_backup_schedule_failures{schedule="nightly"} 0' not in metrics and "_schedule_failures{" in metrics, "and a metric")
    paused = schedule(demo, "pause", "nightly")
    claim(paused["next_run_ms"] is None and numbers_in(home) == [1, 5, 6], "failed runs delete no good backup", paused)
    schedule(demo, "alter", "nightly", "--key-file", key)
    schedule(demo, "resume", "nightly")
    wait_for("the backup is retried", lambda: schedule(demo, "show", "nightly")["failures"] == 0)
    wait_for("the condition ends", lambda: "backup_failed" not in demo.conditions("n1"))
    last = schedule(demo, "show", "nightly")["last_success"]["number"]
    expect([1, 6, last])
    claim("nightly (idle)" in does(demo, "backup", "schedule", "show", "nightly"), "it is shown as text")

    schedule(demo, "drop", "nightly")
    does(demo, "backup", "restore", home, "--latest", "--keyspace", "main", "--as", "copy", "--settings", "--key-file", key)
    claim(does(demo, "kv", "get", "copy", "greeting").strip() == "hello", "the newest backup is restored")
    restored = schedule(demo, "show", "nightly")
    claim(restored["paused"] and (restored["cron"], restored["keep"]) == ("0 0 29 2 *", 1), "with its schedule, paused", restored)
    schedule(demo, "drop", "nightly")
    does(demo, "keyspace", "drop", "copy", "--yes")


def a_bucket_is_a_destination(demo):
    does(demo, "fs", "mb", "s3://vault")
    url = f"http://{host_of(demo)}:{S3}"
    options = ("--to", "s3://vault/db", "--endpoint-url", url, "--keyspace", "main", "--keep", 1, "--full-every", 1)
    schedule(demo, "create", "cloud", *options, "--every", "1s")
    wait_for("backups follow each other", lambda: any(run["deleted"] for run in schedule(demo, "show", "cloud")["runs"]))
    schedule(demo, "pause", "cloud")

    def manifests():
        return request(host_of(demo), S3, "GET", "/vault").count(b"manifest.json<")

    wait_for("one backup is left", lambda: schedule(demo, "show", "cloud")["state"] == "paused" and manifests() == 1)
    does(demo, "backup", "verify", schedule(demo, "show", "cloud")["last_success"]["backup"], "--endpoint-url", url)
    schedule(demo, "drop", "cloud")


class Transaction:
    def __init__(self, broker, name, value):
        def ask(api, **fields):
            return broker.ask(api, transactional_id=name, **fields)

        begun = retried("a producer ID is given", lambda: kafka_result(ask("InitProducerId", transaction_timeout_ms=900_000)))
        producer = {"producer_id": begun["producer_id"], "producer_epoch": begun["producer_epoch"]}
        ask("AddPartitionsToTxn", topics=[{"name": "ledger", "partitions": [0]}], **producer)
        records = batch([(now_ms(), None, value)], producer=(*producer.values(), 0), transactional=True)
        kafka_result(broker.produce("ledger", records, transactional_id=name))
        self.end = lambda committed: kafka_result(ask("EndTxn", committed=committed, **producer))


def now_ms():
    return int(time.time() * 1000)


class Models:
    """Writes to four data models, and reads them under their own names or those of a restored copy."""

    def __init__(self, demo):
        self.demo, self.host, self.broker = demo, host_of(demo), Broker(host_of(demo))

    def cql(self, *statements):
        return [cql.execute(statement, host=self.host) for statement in statements][-1]

    def produce(self, topic, *values):
        for value in values:
            kafka_result(self.broker.leader(topic).produce(topic, batch([(now_ms(), None, value)])))

    def commit(self, offset):
        topics = [{"name": "ledger", "partitions": [{"partition_index": 0, "committed_offset": offset}]}]
        commit = {"group_id": "readers", "topics": topics}
        retried("the offset is committed", lambda: kafka_result(self.broker.ask("OffsetCommit", 8, **commit)["topics"][0]["partitions"][0]))

    def append(self, stream, *values):
        events = [{"type": "Noted", "data": {"value": value}} for value in values]
        request(self.host, ADMIN, "POST", "/events/orders/append", {"writes": [{"stream": stream, "expected": "any", "events": events}]})

    def put(self, key, size):
        request(self.host, S3, "PUT", f"/photos/{key}", random.randbytes(size))

    def topic(self, name):
        """The committed values with their offsets."""
        if self.broker.metadata(name)["error_code"] != "NONE":
            return None
        fetched = kafka_result(self.broker.leader(name).fetch(name, isolation=1))
        aborted = {one["producer_id"] for one in fetched["aborted_transactions"] or []}
        visible = [one for one in batches(fetched["records"]) if not one["flags"] & CONTROL_BATCH and one["producer"] not in aborted]
        return [(offset, value) for one in visible for offset, _, _, value in one["records"]]

    def offset(self, topic):
        group = {"group_id": "readers", "topics": [{"name": topic, "partition_indexes": [0]}]}
        return self.broker.ask("OffsetFetch", 8, groups=[group])["groups"][0]["topics"][0]["partitions"][0]["committed_offset"]

    def state(self, copy=""):
        def named(name):
            return f"{name}{copy}"

        def events(query):
            found = json.loads(request(self.host, ADMIN, "GET", f"/events/{named('orders')}/read?{query}"))["events"]
            return [(event["stream"], event["revision"], event["position"], event.get("data")) for event in found]

        prefix, bucket = f"{named('streams')}." if copy else "", Bucket("", named("photos"))
        return {
            "topics": [self.topic(prefix + name) for name in ("ledger", "again")],
            "offset": self.offset(prefix + "ledger"),
            "rows": self.cql(f"SELECT JSON k, c, v, tags, writetime(v) FROM {named('wide')}.item"),
            "index": self.cql(f"SELECT JSON k, c FROM {named('wide')}.item WHERE v = 'new'"),
            "counter": self.cql(f"SELECT JSON * FROM {named('wide')}.hits"),
            "events": [events(query) for query in ("stream=order-1", "stream=$ce-order", "stream=$et-Noted")],
            "objects": bucket.read(self.host, None),
        }


def archived_ms(demo, name):
    backup = schedule(demo, "show", name)["last_success"]["backup"]
    keyspaces = demo.coterie("backup", "list", backup, "--output", "json").json()[0]["keyspaces"]
    return min((one["archived_until_ms"] for one in keyspaces if one["name"] in ("streams", "wide", "orders", "coterie-files")), default=0)


def quiet_moment(demo, name):
    """A time at which the archive had all earlier writes, and before all later ones."""
    written = now_ms() + 100
    wait_for("the archive has the writes", lambda: archived_ms(demo, name) > written, evidence=lambda: schedule(demo, "show", name))
    moment = time.time()
    wait_for("the moment has passed on every clock", lambda: time.time() > moment + 0.3)
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]


def write_before_the_backup(m):
    does(m.demo, "keyspace", "create", "orders", "--model", "events")
    does(m.demo, "fs", "mb", "s3://photos")
    m.cql(
        "CREATE KEYSPACE wide WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
        "CREATE TABLE wide.item (k int, c int, v text, tags set<text>, PRIMARY KEY (k, c))",
        "CREATE INDEX ON wide.item (v)",
        "CREATE TABLE wide.hits (k int PRIMARY KEY, n counter)",
        "UPDATE wide.hits SET n = n + 1 WHERE k = 1",
        *(f"INSERT INTO wide.item (k, c, v, tags) VALUES ({k}, {c}, 'old', {{'a'}})" for k in range(3) for c in range(3)),
    )
    for topic in ("ledger", "again"):
        retried("the topic is created", lambda topic=topic: kafka_result(m.broker.create(topic)))
        m.produce(topic, b"first", b"second")
    m.commit(1)
    m.append("order-1", 1, 2)
    m.append("order-2", 3)
    m.put(1, 100)
    m.put(2, 200_000)


def write_after_the_backup(m):
    m.produce("ledger", b"third")
    m.commit(2)
    does(m.demo, "stream", "drop", "again")
    retried("the topic is created again", lambda: kafka_result(m.broker.create("again")))
    m.produce("again", b"other")
    m.cql(
        "UPDATE wide.item SET v = 'new', tags = tags + {'b'} WHERE k = 0 AND c = 0",
        "DELETE FROM wide.item WHERE k = 1",
        "DELETE FROM wide.item WHERE k = 2 AND c > 0",
        "UPDATE wide.hits SET n = n + 2 WHERE k = 1",
    )
    m.append("order-1", 4)
    m.append("order-3", 5)
    m.put(2, 2_500_000)
    m.put(3, 20_000)
    request(m.host, S3, "DELETE", "/photos/1")


def destroy(m):
    m.cql("TRUNCATE wide.hits", "INSERT INTO wide.item (k, c, v) VALUES (1, 7, 'new')")
    request(m.host, ADMIN, "POST", "/events/orders/end", {"stream": "order-2", "expected": "any"})
    request(m.host, S3, "DELETE", "/photos/2")
    m.put(4, 100_000)
    m.produce("again", b"last")
    wait_for("the deleted events are removed", lambda: len(m.state()["events"][1]) == 4)


def every_model_goes_back_in_time(demo):
    m, home = Models(demo), demo.path / "archived"
    write_before_the_backup(m)
    early = Transaction(m.broker, "early", b"open during the backup")
    m.produce("ledger", b"behind an open one")
    schedule(demo, "create", "past", "--to", home, "--every", "24h", "--archive", "--wait")

    write_after_the_backup(m)
    early.end(True)
    Transaction(m.broker, "undone", b"aborted").end(False)
    wait_for("the transactions have ended", lambda: m.broker.offset("ledger", -1, isolation=1)["offset"] == 8)
    first = m.state()
    late = Transaction(m.broker, "late", b"open at the first moment")
    moments = [(quiet_moment(demo, "past"), first)]
    late.end(True)
    wait_for("the transaction has ended", lambda: len(m.topic("ledger")) == len(first["topics"][0]) + 1)
    destroy(m)
    moments.append((quiet_moment(demo, "past"), m.state()))
    claim(all(first[part] != moments[1][1][part] for part in first if part != "offset"), "all models differ between the moments")
    m.cql("DROP TABLE wide.item")
    quiet_moment(demo, "past")
    schedule(demo, "pause", "past")  # the restored keyspaces would get backups of their own

    for copy, (moment, expected) in enumerate(moments):
        restore = ("backup", "restore", home, "--latest", "--at", moment, "--scratch", demo.path)
        for keyspace in ("streams", "wide", "orders"):
            does(demo, *restore, "--keyspace", keyspace, "--as", f"{keyspace}{copy}")
        does(demo, *restore, "--bucket", "photos", "--as", f"photos{copy}")
        found = m.state(str(copy))
        for part, value in expected.items():
            claim(found[part] == value, f"{part} are as they were at {moment}", str(found[part])[:500], str(value)[:500])
        does(demo, "events", "verify", f"orders{copy}")
    does(demo, *restore, "--keyspace", "wide", "--table", "item")
    claim(m.cql("SELECT JSON k, c, v, tags, writetime(v) FROM wide.item") == expected["rows"], "the dropped table is back")
    early = demo.coterie("backup", "restore", home, "--latest", "--at", "2020-01-01 00:00:00", "--keyspace", "orders", "--as", "none")
    claim(early.code != 0 and "covers that time" in early.err, "a time before all backups is refused", early)
    schedule(demo, "drop", "past")


if __name__ == "__main__":
    main(
        bad_schedules_are_refused,
        retention_keeps_bases_and_the_last_good_backup,
        a_bucket_is_a_destination,
        every_model_goes_back_in_time,
        cluster=DemoCluster(nodes=1, environment=AWS, options=["--production-defaults"]),
    )
