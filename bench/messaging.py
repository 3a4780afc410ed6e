#!/usr/bin/env python3
"""Records that SQL transactions publish: `coterie.publish` beside PostgreSQL with an outbox table and a relay into Kafka.

usage: bench/messaging.py [--rounds N] [--seconds S] [--clients N] [--poll-ms N] [--no-postgres] [--binary PATH] [--json FILE]

Each transaction inserts an order. It then either inserts a further row of 100 bytes, or publishes a record of that size to a topic with
six partitions. Coterie has three nodes. PostgreSQL has two standbys, of which one confirms each commit, and Kafka has three brokers that
flush each batch. Its relay deletes up to 1,000 rows of the outbox, waits for Kafka, and commits; it sleeps --poll-ms when it finds none.

The delay is the time from the reply to a commit until librdkafka returns the record, with one transaction at a time. The backlog is the
number of committed transactions minus that of the records in the topic. CPU time is that of all servers and of the relay, until they are
idle. The run fails unless the topic ends up with one record for each transaction. Nothing here passes or fails on time."""

import argparse
import bisect
import multiprocessing
import random
import re
import statistics
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg2  # type: ignore[import-untyped]

from compare import ROOT, arguments, cpu_seconds, in_turns
from sql import Figures, ReplicatedPostgres, ThreeNodes, run, settle, wait_until_ready
from streams import FlushedKafka

sys.path.insert(0, str(ROOT / "build/release/kafka_clients/python/lib"))
import confluent_kafka as kafka  # type: ignore[import-not-found]
from confluent_kafka.admin import AdminClient, NewTopic  # type: ignore[import-not-found]

TOPIC, PARTITIONS = "orders", 6
VALUE = "v" * 100
TABLES = "CREATE TABLE orders (id bigint PRIMARY KEY, amount int); CREATE TABLE notes (id bigint PRIMARY KEY, value text)"
ORDER = "INSERT INTO orders VALUES (:id, 1)"
NOTE = f"INSERT INTO notes VALUES (:id, '{VALUE}')"
DELAY_SAMPLES = 100
WARM_UP_SECONDS = 3
GIVE_UP_SECONDS = 120
QUARTERS = ("first", "second", "third", "last")


def relay(host: str, brokers: str, poll_ms: int) -> None:
    """Delivers at least once: after a crash between the flush and the commit, it would send the rows again."""
    producer = kafka.Producer({"bootstrap.servers": brokers, "enable.idempotence": True, "log_level": 2})
    connection = psycopg2.connect(host=host, user="postgres")
    while True:
        with connection, connection.cursor() as cursor:
            cursor.execute("DELETE FROM outbox WHERE id IN (SELECT id FROM outbox ORDER BY id LIMIT 1000) RETURNING id, key, value")
            rows = sorted(cursor.fetchall())
            for _, key, value in rows:
                producer.produce(TOPIC, value, str(key))
            producer.flush()
        if not rows:
            time.sleep(poll_ms / 1000)


class Outbox(ReplicatedPostgres):
    name = "postgresql and kafka"
    publish = f"INSERT INTO outbox (key, value) VALUES (:id, '{VALUE}')"

    def __init__(self, binary: Path, directory: Path) -> None:
        super().__init__(binary, directory)
        self.kafka = FlushedKafka(binary, directory)
        self.relays: list[Any] = []

    def start(self) -> None:
        super().start()
        self.kafka.start()
        self.brokers = ",".join(self.kafka.endpoints)

    def start_relay(self, poll_ms: int) -> None:
        run("psql", self, "-Xc", "CREATE TABLE outbox (id bigserial PRIMARY KEY, key bigint, value text)")
        self.relays.append(multiprocessing.get_context("spawn").Process(target=relay, args=(self.host, self.brokers, poll_ms), daemon=True))
        self.relays[-1].start()

    def cpu(self) -> float:
        return float(super().cpu() + cpu_seconds([*self.kafka.pids, *(process.pid for process in self.relays)]))

    def backlog_bytes(self) -> float | None:
        return None

    def stop(self) -> None:
        for process in self.relays:
            process.kill()
            process.join()
        self.kafka.stop()
        super().stop()


class Published(ThreeNodes):
    name = "coterie"
    publish = f"SELECT coterie.publish('{TOPIC}', value => '{VALUE}', key => CAST(:id AS bigint))"

    def start(self) -> None:
        super().start()
        self.brokers = ",".join(f"{host}:9092" for host in self.admin_hosts)

    def start_relay(self, _poll_ms: int) -> None:
        """The nodes run it."""

    def backlog_bytes(self) -> float | None:
        sizes = [0.0]
        for endpoint in self.endpoints:
            with urllib.request.urlopen(f"http://{endpoint}/metrics", timeout=60) as response:
                sizes += map(float, re.findall(r"^coterie_relay_backlog_bytes(?:{.*})? (\S+)$", response.read().decode(), re.M))
        return max(sizes)


System = Outbox | Published


def create_topic(system: System) -> None:
    admin = AdminClient({"bootstrap.servers": system.brokers})
    admin.create_topics([NewTopic(TOPIC, PARTITIONS)], request_timeout=GIVE_UP_SECONDS, operation_timeout=60)[TOPIC].result()


def new_consumer(system: System) -> Any:
    return kafka.Consumer({"bootstrap.servers": system.brokers, "group.id": "bench", "enable.auto.commit": False, "log_level": 2})


def end_offsets(consumer: Any) -> list[int]:
    partitions = [kafka.TopicPartition(TOPIC, number) for number in range(PARTITIONS)]
    deadline = time.monotonic() + GIVE_UP_SECONDS
    while True:
        try:
            return [consumer.get_watermark_offsets(partition, GIVE_UP_SECONDS)[1] for partition in partitions]
        except kafka.KafkaException:
            if time.monotonic() > deadline:
                raise
        # librdkafka does not retry this request after a leader has moved, or while a new one starts.
        time.sleep(0.1)
        consumer.list_topics(TOPIC, GIVE_UP_SECONDS)


def count_records(consumer: Any) -> int:
    return sum(end_offsets(consumer))


def measure_delay(system: System) -> Figures:
    delays = []
    pauses = random.Random(1)
    with closing(new_consumer(system)) as consumer, closing(psycopg2.connect(host=system.host, user="postgres")) as connection:
        consumer.assign([kafka.TopicPartition(TOPIC, number, end) for number, end in enumerate(end_offsets(consumer))])
        # The first half opens the connections and finds the leaders.
        for order in range(2 * DELAY_SAMPLES):
            if order >= DELAY_SAMPLES:
                time.sleep(pauses.uniform(0.01, 0.11))  # so that commits do not fall into step with a relay's polls
            with connection, connection.cursor() as cursor:
                cursor.execute(f"{ORDER}; {system.publish}".replace(":id", str(order)))
            committed = time.monotonic()
            record = consumer.poll(GIVE_UP_SECONDS)
            delays.append(1000 * (time.monotonic() - committed))
            if record is None or record.key() != str(order).encode():
                raise RuntimeError(f"{system.name}: the record of order {order} did not arrive: {record and record.error()}")
    measured = delays[DELAY_SAMPLES:]
    return {"commit to consumer, median ms": statistics.median(measured),
            "commit to consumer, p90 ms": statistics.quantiles(measured, n=10)[-1]}


def pgbench(system: System, statement: str, options: argparse.Namespace, seconds: int, directory: Path) -> list[float]:
    """When each transaction ended, in ascending order."""
    script = directory / "transaction.sql"
    script.write_text(f"\\set id random(1000, 9000000000000000000)\nBEGIN;\n{ORDER};\n{statement};\nCOMMIT;\n")
    run("pgbench", system, "-n", "-M", "prepared", "-c", options.clients, "-T", seconds, "-f", script, "-l",
        f"--log-prefix={directory}/ended")
    (log,) = directory.glob("ended.*")
    lines = [line.split() for line in log.read_text().splitlines()]
    log.unlink()
    return sorted(int(line[4]) + int(line[5]) / 1e6 for line in lines if line[2].isdigit())


def await_records(system: System, consumer: Any, expected: int) -> None:
    deadline = time.monotonic() + GIVE_UP_SECONDS
    while (found := count_records(consumer)) < expected and time.monotonic() < deadline:
        time.sleep(0.01)
    if found != expected:
        raise RuntimeError(f"{system.name}: the topic has {found} records of {expected} transactions")


def measure_inserts(system: System, options: argparse.Namespace, directory: Path) -> Figures:
    pgbench(system, NOTE, options, WARM_UP_SECONDS, directory)
    settle(system, 5)
    before = system.cpu()
    count = len(pgbench(system, NOTE, options, options.seconds, directory))
    settle(system, 5)
    return {"with a further INSERT, transactions/s": count / options.seconds,
            "with a further INSERT, CPU us/transaction": (system.cpu() - before) * 1e6 / count}


def measure_records(system: System, options: argparse.Namespace, directory: Path) -> Figures:
    with closing(new_consumer(system)) as consumer, ThreadPoolExecutor() as pool:
        first = count_records(consumer) + len(pgbench(system, system.publish, options, 2 * WARM_UP_SECONDS, directory))
        await_records(system, consumer, first)
        settle(system, 5)
        before, started, samples = system.cpu(), time.time(), []
        load = pool.submit(pgbench, system, system.publish, options, options.seconds, directory)
        while not load.done():
            records = count_records(consumer) - first
            samples.append((time.time(), records, system.backlog_bytes()))  # dated afterwards, so that it hides no backlog
            time.sleep(min(1, options.seconds / 10))
        ended = load.result()
        await_records(system, consumer, first + len(ended))
        drained = time.time()
    settle(system, 5)
    figures = {"with a record, transactions/s": len(ended) / options.seconds,
               "with a record, CPU us/transaction": (system.cpu() - before) * 1e6 / len(ended)}
    for at, records, size in samples:
        quarter = QUARTERS[min(int(4 * (at - started) / options.seconds), 3)]
        for unit, backlog in (("records", bisect.bisect(ended, at) - records), ("KiB", size and size / 1024)):
            if backlog is not None:
                name = f"largest backlog in the {quarter} quarter, {unit}"
                figures[name] = max(figures.get(name, 0), backlog)
    return figures | {"last commit to an empty backlog, ms": 1000 * (drained - ended[-1])}


def measure(system: System, options: argparse.Namespace, directory: Path) -> Figures:
    wait_until_ready(system)
    run("psql", system, "-Xc", TABLES)
    create_topic(system)
    system.start_relay(options.poll_ms)
    # The load of records comes first, because Java compiles Kafka during it, which would distort the other two.
    records = measure_records(system, options, directory)
    inserts = measure_inserts(system, options, directory)
    figures = measure_delay(system) | inserts | records
    share = figures["with a record, transactions/s"] / figures["with a further INSERT, transactions/s"]
    return figures | {"rate with a record, % of that with an INSERT": 100 * share}


def main() -> None:
    parser = arguments()
    parser.add_argument("--seconds", type=int, default=16)
    parser.add_argument("--clients", type=int, default=16)
    parser.add_argument("--poll-ms", type=int, default=50, help="of PostgreSQL's relay")
    parser.add_argument("--no-postgres", action="store_true", help="measure only Coterie")
    options = parser.parse_args()
    rounds = in_turns([Published] if options.no_postgres else [Outbox, Published], measure, options)
    print(f"| figure | {' | '.join(rounds)} |\n|---|{'---|' * len(rounds)}")
    for name in rounds[Published.name][0]:
        values = [[one[name] for one in figures if name in one] for figures in rounds.values()]
        print(f"| {name} | {' | '.join(f'{statistics.median(some):,.1f}' if some else '' for some in values)} |")


if __name__ == "__main__":
    main()
