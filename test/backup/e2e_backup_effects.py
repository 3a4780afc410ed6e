#!/usr/bin/env python3
"""A pipeline over two SQL databases, topics, a queue, encrypted events and a cache is backed up and archived under load. After each
restore, every input is processed exactly once, every record and event has its rows, and no cached value is stale.

NODES=4 spreads the shards of a stream keyspace over several parts of the backup. FAULT_ROUNDS=N repeats the faults after a restore."""

import contextlib
import itertools
import json
import os
import signal
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import psycopg2

from demo_cluster import claim, does, main, wait_for
from protocols.kafka.kafka_wire import Broker, batch, batches
from support.data_models import ERRORS, QUEUES, kafka_result, request, retried
from support.procedures import Cluster, archiving, wait_until_archived
from support.redis_client import plain_redis

NODES = int(os.environ.get("NODES", "1"))
CONTROL_BATCH = 0x20
TOGETHER = ("shop", "ledger", "streams", "logs", "orders", "event-keys", "cache")
FAULT_ROUNDS = int(os.environ.get("FAULT_ROUNDS", "1"))
CACHE_DATABASE, CACHED = 9, 20000
PARTITIONS = 2
SCHEMA = """
CREATE TABLE counter AS SELECT 0 AS last;
CREATE TABLE paid (number int PRIMARY KEY, input text);
CREATE FUNCTION pay(input text) RETURNS void LANGUAGE plpgsql AS $$
DECLARE n int;
BEGIN
  UPDATE counter SET last = last + 1 RETURNING last INTO n;
  INSERT INTO paid VALUES (n, input);
  PERFORM coterie.publish('out', value => n::text);
  PERFORM coterie.publish('mail', value => n::text);
  PERFORM coterie.append_event('orders', 'order-' || n / 2, 'Paid', jsonb_build_object('number', n));
  PERFORM coterie.invalidate('cache', n::text);
END $$"""


def connect(cluster, database):
    connection = psycopg2.connect(host=cluster.host(), user="postgres", dbname=database)
    return contextlib.closing(connection)


def sql(cluster, database, statement):
    with connect(cluster, database) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement)
        return cursor.fetchall() if cursor.description else None


def column(cluster, database, query):
    return [row[0] for row in retried(query, lambda: sql(cluster, database, query))]


def queue_call(cluster, action, body=None, queue="jobs"):
    return json.loads(request(cluster.host(), QUEUES, "POST", f"/v1/queues/{queue}/{action}", body) or "{}")


def mail(cluster):
    """The messages that a consumer of that queue gets. They are released again."""
    pages = []
    while page := queue_call(cluster, "receive?max=100&lock_ms=600000&wait_ms=500", queue="mail")["messages"]:
        pages.append(page)
    for page in pages:
        queue_call(cluster, "release?receipt=" + ",".join(message["receipt"] for message in page), queue="mail")
    return sorted(int(message["body"]) for page in pages for message in page)


def records(cluster, topic, partition=0):
    """As a Kafka client reads them, up to the end of the partition."""

    def read():
        leader, offset, values = Broker(cluster.host()).leader(topic, partition), 0, []
        end = kafka_result(leader.offset(topic, -1, partition))["offset"]
        while offset < end:
            fetched = batches(kafka_result(leader.fetch(topic, offset, partition))["records"])
            claim(fetched, f"{topic} has a batch from {offset} to its end at {end}")
            values += [record[3].decode() for one in fetched if not one["flags"] & CONTROL_BATCH for record in one["records"]]
            offset = fetched[-1]["records"][-1][0] + 1
        return values

    return retried(f"{topic} is read", read)


def events(cluster):
    found, page = [], {"next": 0, "more": True}
    while page["more"]:
        page = cluster.admin("GET", f"/events/orders/read?count=1000&from={page['next']}")
        found += [event["data"]["number"] for event in page["events"] if not event["type"].startswith("$")]
    return found


def cache(cluster):
    return plain_redis(cluster.host(), db=CACHE_DATABASE, socket_timeout=120)


def invalidated(cluster):
    """The cache begins with a key for each payment to come."""
    keys = retried("the cache is read", lambda: cache(cluster).keys())
    return sorted(set(range(1, CACHED + 1)) - set(map(int, keys)))


def group_offset(cluster, group, topic):
    (found,) = Broker(cluster.host()).ask("FindCoordinator", 4, coordinator_keys=[group])["coordinators"]
    groups = [{"group_id": group, "topics": [{"name": topic, "partition_indexes": [0]}]}]
    (response,) = Broker(kafka_result(found)["host"], found["port"]).ask("OffsetFetch", 8, groups=groups)["groups"]
    return kafka_result(response)["topics"][0]["partitions"][0]["committed_offset"]


def set_up(cluster):
    does(cluster, "keyspace", "create", "orders", "--model", "events")
    does(cluster, "events", "encrypt", "orders", "order-")
    does(cluster, "events", "append", "orders", "order-first", "Opened", '{"number": -1}')
    does(cluster, "keyspace", "create", "cache", "--model", "redis", "--redis-database", CACHE_DATABASE)
    for first in range(1, CACHED, 1000):
        retried("the cache is filled", lambda first=first: cache(cluster).mset(dict.fromkeys(range(first, first + 1000), "unpaid")))
    for topic, partitions in (("in", PARTITIONS), ("out", 1)):
        wait_for(f"{topic} is created", lambda topic=topic, partitions=partitions: Broker(cluster.host()).create(
            topic, partitions=partitions)["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS"))
    does(cluster, "keyspace", "create", "logs", "--model", "stream", "--shards", 2)
    does(cluster, "stream", "create", "audit", "--partitions", 1, "--keyspace", "logs")
    for queue in ("jobs", "mail"):
        request(cluster.host(), QUEUES, "POST", "/", {"QueueName": queue}, {"X-Amz-Target": "AmazonSQS.CreateQueue"})
    for database in ("shop", "ledger"):
        retried(f"{database} is created", lambda database=database: sql(cluster, "postgres", f"CREATE DATABASE {database}"))
    sql(cluster, "shop", SCHEMA)
    sql(cluster, "ledger", "CREATE TABLE booked (position bigint, number int)")


class Pipeline:
    """`in` and `jobs` -> shop -> `out`, `mail` and `orders` -> ledger -> `audit`. `sent` has the inputs that were acknowledged."""

    def __init__(self, cluster):
        self.cluster, self.sent, self.numbers = cluster, [], itertools.count()

    def send(self, _connection):
        number = next(self.numbers)
        if number % 3 == 2:
            queue_call(self.cluster, "messages", f"input-{number}")
        else:
            record = batch([(int(time.time() * 1000), None, f"input-{number}".encode())])
            kafka_result(Broker(self.cluster.host()).leader("in", number % 3).produce("in", record, number % 3))
        self.sent.append(f"input-{number}")

    @staticmethod
    def pay_records(connection):
        connection.cursor().execute("SELECT pay(value) FROM coterie.consume('in', 'billing', max => 5)")
        connection.commit()

    def pay_messages(self, connection):
        cursor = connection.cursor()
        for message in queue_call(self.cluster, "receive?max=5&lock_ms=2000&wait_ms=50")["messages"]:
            cursor.execute("SELECT coterie.ack('jobs', %s)", [message["receipt"]])
            if cursor.fetchone()[0]:
                cursor.execute("SELECT pay(%s)", [message["body"]])
        connection.commit()

    @staticmethod
    def book(connection):
        """Its first read precedes the transactions that publish what it consumes."""
        cursor = connection.cursor()
        cursor.execute("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM booked WHERE number < 0")
        time.sleep(0.1)
        cursor.execute("SELECT record_offset, value FROM coterie.consume('out', 'booking')")
        for position, number in cursor.fetchall():
            cursor.execute("INSERT INTO booked VALUES (%s, %s); SELECT coterie.publish('audit', value => %s::text)",
                           [position, number, number])
        connection.commit()

    @contextlib.contextmanager
    def running(self, sends=True):
        stopped, self.errors = threading.Event(), set()

        def repeat(database, step):
            while not stopped.is_set():
                try:
                    with connect(self.cluster, database) as connection:
                        while not stopped.wait(0.02):
                            step(connection)
                except ERRORS as error:
                    self.errors.add(str(error))
                    stopped.wait(0.05)

        steps = [("shop", self.pay_records), ("shop", self.pay_messages), ("ledger", self.book), *[("shop", self.send)] * sends]
        threads = [threading.Thread(target=repeat, args=step, daemon=True) for step in steps]
        for thread in threads:
            thread.start()
        try:
            yield self
        finally:
            stopped.set()
        for thread in threads:
            thread.join()

    def advance(self):
        """Waits until more inputs have passed through all of it."""
        def booked():
            return column(self.cluster, "ledger", "SELECT count(*) FROM booked")[0]

        wanted = max(len(self.sent), booked()) + 20
        wait_for("the pipeline advances", lambda: booked() >= wanted, evidence=lambda: self.errors)


def await_relays(cluster):
    """A relay delivers in order, so a last record and event show that it has caught up. They have the number 0."""
    awaiting = "SET coterie.await_delivery = on; SELECT "
    retried("shop commits", lambda: sql(cluster, "shop", awaiting + """coterie.append_event('orders', 'end', 'End', '{"number": 0}'),
                                                                       coterie.publish('audit', value => '0')"""))
    retried("ledger commits", lambda: sql(cluster, "ledger", awaiting + "coterie.publish('audit', value => '-1')"))
    wait_for("the relays have caught up", lambda: 0 in events(cluster) and {"0", "-1"} <= set(records(cluster, "audit")))


def difference(name, found, expected):
    if found == expected:
        return []
    repeated = sorted({one for one in found if found.count(one) > 1})
    return [f"{name}: lost {sorted(set(expected) - set(found))}, without rows {sorted(set(found) - set(expected))}, "
            f"repeated {repeated}, in order: {found == sorted(found)}"]


def effect_faults(cluster):
    """How the records and events differ from the rows, while nothing commits."""
    paid = column(cluster, "shop", "SELECT number FROM paid ORDER BY number")
    booked = column(cluster, "ledger", "SELECT number FROM booked ORDER BY position")
    return [*difference("paid", paid, list(range(1, len(paid) + 1))),
            *difference("out", [int(value) for value in records(cluster, "out")], paid),
            *difference("events", [number for number in events(cluster) if number > 0], paid),
            *difference("invalidations", invalidated(cluster), paid[:CACHED]),
            *difference("booked", booked, paid[:len(booked)]),
            *difference("audit", [int(value) for value in records(cluster, "audit") if int(value) > 0], booked)]


def await_effects(cluster, when):
    await_relays(cluster)
    # A batch for another destination can be a little later than the last ones.
    wait_for(f"each effect is there once, in order and with its rows {when}", lambda: not effect_faults(cluster), seconds=60,
             evidence=lambda: effect_faults(cluster))


def check_restored(cluster, sent):
    """`sent`: the inputs that were acknowledged before the time that was restored."""
    await_effects(cluster, "after the restore")
    topic = [records(cluster, "in", partition) for partition in range(PARTITIONS)]
    queue = [records(cluster, "jobs", one["partition_index"]) for one in Broker(cluster.host()).metadata("jobs")["partitions"]]
    inputs = sorted(itertools.chain(*topic, *queue))
    claim(set(sent) <= set(inputs), "the acknowledged inputs are restored", set(sent) - set(inputs))

    def processed():
        return column(cluster, "shop", "SELECT input FROM paid ORDER BY number")

    def is_drained():
        counts = json.loads(request(cluster.host(), QUEUES, "GET", "/v1/queues/jobs"))
        booked = column(cluster, "ledger", "SELECT number FROM booked")
        return counts["waiting"] == counts["given"] == 0 and len(booked) >= len(processed()) >= len(inputs)

    with Pipeline(cluster).running(sends=False) as pipeline:
        wait_for("the pipeline finishes", is_drained, seconds=120,
                 evidence=lambda: (pipeline.errors, difference("inputs", sorted(processed()), inputs)))
    done = processed()
    claim(sorted(done) == inputs, "each input is processed once", difference("inputs", sorted(done), inputs))
    claim(all([one for one in done if one in partition] == partition for partition in topic), "and in the order of its partition")
    await_effects(cluster, "at the end")
    claim(len(column(cluster, "ledger", "SELECT number FROM booked")) == len(inputs), "each payment is booked")
    wait_for("a queue's consumer gets each message", lambda: mail(cluster) == list(range(1, len(inputs) + 1)), seconds=60,
             evidence=lambda: mail(cluster))
    wait_for("Kafka's tools show the group's offset", lambda: group_offset(cluster, "billing", "in") == len(topic[0]))
    for database in ("shop", "ledger"):
        claim(sql(cluster, database, "SELECT * FROM coterie.undelivered()") == [], f"{database} has delivered everything")


def naming(*keyspaces):
    return [word for name in keyspaces for word in ("--keyspace", name)]


def restore(cluster, *words, together=True):
    """Returns all that the command prints."""
    done = cluster.coterie("backup", "restore", *words, timeout=600)
    claim(done.code == 0, f"backup restore {words} succeeds", done)
    text = done.out + done.err
    if together:
        claim("with each effect exactly once" in text and "Warning" not in text, "the restore keeps the guarantee", done)
    return text


def mark_restoring(cluster, keyspace, step):
    """The mark of a restore stops the keyspace's relay."""
    for node in cluster.nodes:
        cluster.admin("POST", f"/keyspaces/{keyspace}/restore?step={step}", node=node)


def now():
    return datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]


def backups_under_load_keep_the_guarantee():
    with tempfile.TemporaryDirectory() as home:
        full, incremental = Path(home, "full"), Path(home, "incremental")
        with Cluster(NODES) as cluster:
            set_up(cluster)
            with Pipeline(cluster).running() as pipeline:
                pipeline.advance()
                before_full = list(pipeline.sent)
                does(cluster, "backup", "create", full)
                pipeline.advance()
                before_incremental = list(pipeline.sent)
                does(cluster, "backup", "create", incremental, "--since", full)
                pipeline.advance()
            holds = cluster.admin("POST", "/keyspaces/shop/backup?holds=1")["holds"]
            claim(not any(hold["name"].startswith("archive") for hold in holds), "a backup leaves no archive's hold", holds)
            restore(cluster, full, "--replace", *naming(*TOGETHER))
            check_restored(cluster, before_full)
            # The restored databases have other producers, and their topics have batches of both.
            with pipeline.running():
                pipeline.advance()
                does(cluster, "backup", "create", Path(home, "second"))
            restore(cluster, Path(home, "second"), "--replace", *naming(*TOGETHER))
            check_restored(cluster, before_full)
        with Cluster(1) as cluster:
            restore(cluster, incremental, "--everything", "--replicas", 1)
            check_restored(cluster, before_incremental)


def faults_after_a_restore_change_nothing():
    with tempfile.TemporaryDirectory() as home:
        backup = Path(home, "backup")
        with Cluster(NODES) as cluster:
            set_up(cluster)
            with Pipeline(cluster).running() as pipeline:
                pipeline.advance()
                sent = list(pipeline.sent)
                does(cluster, "backup", "create", backup)
        with Cluster(3) as cluster:
            pipeline.cluster = cluster
            restore(cluster, backup, "--everything", "--replicas", 3)
            pipeline.sent = sent
            # The first power cut meets the batches that the restore has stored again.
            faults = [("power-cut",), ("kill", "{0}"), ("partition", "{0}|{1},{2}"), ("power-cut", "{0}"), ("pause", "{0}")]
            nodes = list(cluster.nodes)
            with pipeline.running():
                for fault in faults * FAULT_ROUNDS:
                    nodes.append(nodes.pop(0))
                    does(cluster, "fault", *(word.format(*nodes) for word in fault))
                    time.sleep(3)
                    does(cluster, "fault", "heal")
                    for node in filter(cluster.process_gone, nodes):
                        does(cluster, "fault", "restart", node)
                    pipeline.advance()
            cluster.wait_until_healthy()
            check_restored(cluster, pipeline.sent)
            print(f"{len(pipeline.sent)} inputs, {len(faults) * FAULT_ROUNDS} faults")


def an_archive_keeps_it_at_any_time():
    with tempfile.TemporaryDirectory() as home:
        backup, moments = Path(home, "backup"), []
        with Cluster(NODES) as cluster:
            set_up(cluster)
            does(cluster, "backup", "create", backup)  # before the first effect
            with archiving(cluster, backup) as archiver, Pipeline(cluster).running() as pipeline:
                wait_until_archived(cluster, backup, keyspaces=TOGETHER, evidence=archiver.output)
                for _ in range(2):
                    pipeline.advance()
                    moments.append((list(pipeline.sent), now()))
                wait_until_archived(cluster, backup, keyspaces=TOGETHER, evidence=archiver.output)
                archiver.process.kill()
            for sent, moment in moments:
                restore(cluster, backup, "--replace", "--at", moment, *naming(*TOGETHER))
                check_restored(cluster, sent)
            late = cluster.coterie("backup", "restore", backup, "--replace", "--at", "2000-01-01 00:00:00", *naming(*TOGETHER))
            claim(late.code != 0 and "together only to a time from" in late.err, "a time that is not common is refused", late)

            # The same times without the common cut show that the checks can fail.
            (_, early), (_, later) = moments
            alone = restore(cluster, backup, "--replace", "--at", later, *naming("streams", "logs", "orders", "event-keys"), together=False)
            claim("are not restored with their destinations: " in alone, "a restore without the databases warns", alone)
            alone = restore(cluster, backup, "--replace", "--at", early, *naming("shop", "ledger"), together=False)
            claim("are restored without their topics" in alone, "so does one of the databases alone", alone)
            await_relays(cluster)
            claim(effect_faults(cluster), "records are then without their rows")
        with Cluster(1) as cluster:
            retried("a database is in the way", lambda: sql(cluster, "postgres", "CREATE DATABASE shop"))
            sql(cluster, "shop", "CREATE TABLE early AS SELECT 1")
            failed = cluster.coterie("backup", "restore", backup, "--everything", "--replicas", 1, timeout=600)
            claim(failed.code != 0 and "Run the command again" in failed.err, "the restore stops at the last database", failed)
            text = restore(cluster, backup, "--everything", "--replicas", 1, "--replace")
            claim("An earlier run has restored streams" in text, "it is resumed", text)
            check_restored(cluster, moments[-1][0])


def a_stopped_archiver_has_the_last_commit():
    with Cluster(NODES) as cluster:
        backup = cluster.path / "backup"
        set_up(cluster)
        does(cluster, "backup", "create", backup)
        with archiving(cluster, backup) as archiver:
            wait_until_archived(cluster, backup, keyspaces=TOGETHER, evidence=archiver.output)
            sql(cluster, "shop", "SELECT pay('last')")
            archiver.process.send_signal(signal.SIGTERM)
            claim(archiver.process.wait(timeout=300) == 0, "the archiver stops", archiver.output())
        sql(cluster, "shop", "SELECT pay('unarchived')")
        restore(cluster, backup, "--everything", "--replace")
        claim(column(cluster, "shop", "SELECT input FROM paid") == ["last"], "the last archived commit is restored")
        await_effects(cluster, "after the restore")


def scheduled_backups_keep_it():
    with Cluster(NODES) as cluster:
        set_up(cluster)
        pipeline = Pipeline(cluster)
        for name, options in (("plain", ()), ("archived", ("--archive",))):
            with pipeline.running():
                pipeline.advance()
                sent = column(cluster, "shop", "SELECT input FROM paid")
                does(cluster, "backup", "schedule", "create", name, "--to", cluster.path / name, "--cron", "0 0 29 2 *", "--wait", *options)
                does(cluster, "backup", "schedule", "drop", name)
            restore(cluster, cluster.path / name, "--latest", "--replace", *naming(*TOGETHER))
            check_restored(cluster, sent)
            pipeline.sent = column(cluster, "shop", "SELECT input FROM paid")


def copies_deliver_nothing_again():
    with Cluster(NODES) as cluster:
        set_up(cluster)
        text = does(cluster, "backup", "create", cluster.path / "unused", "--output", "json")
        claim(not any(one["archived_until_ms"] for one in json.loads(text)["keyspaces"]), "without effects there is no archive", text)
        sql(cluster, "shop", "SET coterie.await_delivery = on; SELECT pay('delivered')")
        consume = "SELECT value FROM coterie.consume('out', 'reader', max => 1)"
        wait_for("the first record is consumed", lambda: column(cluster, "shop", consume) == ["1"])
        with connect(cluster, "shop") as connection:  # the mark refuses new connections
            connection.cursor().execute("SELECT pay('pending')")
            mark_restoring(cluster, "shop", "begin")
            connection.commit()
        does(cluster, "backup", "create", cluster.path / "pending")
        alone = cluster.coterie("backup", "create", cluster.path / "alone", "--keyspace", "shop")
        claim(alone.code == 0 and "the backup has no such keyspace" in alone.err, "a backup without destinations says so", alone)
        claim(records(cluster, "out") == ["1"], "the second record is pending")
        mark_restoring(cluster, "shop", "end")
        sql(cluster, "postgres", "CREATE DATABASE twin TEMPLATE shop")
        text = restore(cluster, cluster.path / "pending", "--keyspace", "shop", "--as", "copy", together=False)
        claim("gets none that were pending" in text, "a copy says what it lacks", text)
        for database in ("shop", "copy", "twin"):
            claim(column(cluster, database, "SELECT input FROM paid ORDER BY number") == ["delivered", "pending"], "it has the rows")
            sql(cluster, database, f"SET coterie.await_delivery = on; SELECT coterie.publish('out', value => '{database}')")
        wait_for("the copies can publish", lambda: {"shop", "copy", "twin"} <= set(records(cluster, "out")))
        claim(sorted(records(cluster, "out")) == ["1", "2", "copy", "shop", "twin"], "and repeat nothing", records(cluster, "out"))
        following = [column(cluster, database, consume) for database in ("copy", "twin")]
        claim(following[0] not in ([], ["1"]) and following[1] == ["1"], "only a restored copy keeps the offsets", following)
        text = restore(cluster, cluster.path / "pending", "--keyspace", "shop", "--table", "paid", "--as", "old", together=False)
        claim("only the table is restored" in text, "a table is restored without its effects", text)


def a_refused_event_displaces_no_other():
    """A batch with a refused event is sent event by event, so the events are mostly cut within one."""
    commit = """SET coterie.await_delivery = on;
        SELECT coterie.append_event('orders', 'closed', 'Paid', '{}');
        WITH added AS (INSERT INTO paid SELECT generate_series(1, 100) + (SELECT count(*) FROM paid) RETURNING number)
        SELECT coterie.append_event('orders', 'open', 'Paid', jsonb_build_object('number', number)) FROM added"""
    with Cluster(NODES) as cluster, ThreadPoolExecutor() as pool:
        set_up(cluster)
        does(cluster, "events", "append", "orders", "closed", "Opened", '{"number": -1}')
        does(cluster, "events", "delete", "orders", "closed", "--tombstone")
        sql(cluster, "shop", commit)
        backup = pool.submit(does, cluster, "backup", "create", cluster.path / "backup")
        while not backup.done():
            sql(cluster, "shop", commit)
        backup.result()
        restore(cluster, cluster.path / "backup", "--replace", *naming("shop", "streams", "logs", "orders", "event-keys"), together=False)
        await_relays(cluster)
        paid = column(cluster, "shop", "SELECT number FROM paid ORDER BY number")
        lost = difference("events", [number for number in events(cluster) if number > 0], paid)
        claim(not lost, "each other event is there once", lost)
        listed = column(cluster, "shop", "SELECT count(*) FROM coterie.undelivered(max => 10000)")
        claim(listed == [len(paid) // 100], "and each refused one is listed once", listed, len(paid))


def a_later_shredding_holds():
    with Cluster(NODES) as cluster:
        backup = cluster.path / "backup"
        set_up(cluster)
        does(cluster, "backup", "create", backup)
        with archiving(cluster, backup) as archiver:
            does(cluster, "events", "append", "orders", "order-1", "Paid", '{"number": 1}')
            wait_until_archived(cluster, backup, keyspaces=TOGETHER, evidence=archiver.output)
            archiver.process.send_signal(signal.SIGSTOP)
            moment = now()
            does(cluster, "events", "shred", "orders", "order-1")
            archiver.process.send_signal(signal.SIGCONT)
            wait_until_archived(cluster, backup, keyspaces=TOGETHER, evidence=archiver.output)
        restore(cluster, backup, "--replace", "--at", moment, *naming("orders", "event-keys"), together=False)
        read = does(cluster, "events", "read", "orders", "order-1")
        claim("(shredded)" in read and "number" not in read, "the stream's event is there, but not its key", read)


def a_destination_without_an_archive_is_named():
    with Cluster(NODES) as cluster:
        backup = cluster.path / "backup"
        set_up(cluster)
        does(cluster, "keyspace", "create", "unused", "--model", "events")
        does(cluster, "backup", "create", backup)
        archived = ("shop", "streams", "orders", "event-keys", "unused")
        with archiving(cluster, backup, *naming(*archived)) as archiver:
            wait_until_archived(cluster, backup, keyspaces=archived, evidence=archiver.output)
            sql(cluster, "shop", "SET coterie.await_delivery = on; SELECT pay('only')")
            moment = now()
            archiver.process.send_signal(signal.SIGTERM)
            claim(archiver.process.wait(timeout=300) == 0, "the archiver stops", archiver.output())
        restore(cluster, backup, "--replace", "--at", moment, *naming("shop", "cache"), together=False)
        wait_for("a cache needs no archive", lambda: invalidated(cluster) == [1], evidence=lambda: invalidated(cluster))
        text = restore(cluster, backup, "--everything", "--replace", together=False)
        claim("without their rows in them: logs." in text and "exactly once" in text, "the others are restored together", text)
        claim(records(cluster, "out") == ["1"], "the last record is restored")
        await_effects(cluster, "after the restore")


main(backups_under_load_keep_the_guarantee, faults_after_a_restore_change_nothing, an_archive_keeps_it_at_any_time,
     a_stopped_archiver_has_the_last_commit, scheduled_backups_keep_it, copies_deliver_nothing_again, a_refused_event_displaces_no_other,
     a_later_shredding_holds, a_destination_without_an_archive_is_named, seconds=900 + 200 * (NODES + FAULT_ROUNDS - 1))
