#!/usr/bin/env python3
"""Debezium's embedded engine takes a snapshot, and then gets every transaction, whole and in order, while nodes fail."""

import json
import socket
import subprocess
import threading

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from protocols.postgres.transfers import ACCOUNTS, Transfers, check_transactions
from software import fetched

PACKAGES = BINARY.parent / "debezium"


def forward(source, target):
    try:
        while data := source.recv(1 << 16):
            target.sendall(data)
    except OSError:
        pass
    for end in (source, target):
        try:
            end.shutdown(socket.SHUT_RDWR)
        except OSError:
            pass


def balance(listener, hosts):
    """Debezium takes one host, so it gets the first node that is up, as from a load balancer."""
    while True:
        client, _ = listener.accept()
        for host in hosts:
            try:
                node = socket.create_connection((host, 5432))
            except OSError:
                continue
            for pair in ((client, node), (node, client)):
                threading.Thread(target=forward, args=pair, daemon=True).start()
            break


def events_in(path):
    lines = path.read_text().split("\n")[:-1]
    return [(topic, json.loads(value)) for topic, _, value in (line.partition(" ") for line in lines) if topic.startswith("bank.")]


def transactions_of(events):
    """After a restart, Debezium resumes within a transaction, and may repeat events."""
    by_id = {}
    for topic, event in events:
        if topic.startswith("bank.public.") and event["op"] != "r":
            by_id.setdefault(event["source"]["txId"], {})[event["source"]["lsn"]] = event["after"]
    for changes in by_id.values():
        yield ([row["id"] for row in changes.values() if len(row) == 1], [tuple(row.values()) for row in changes.values() if len(row) > 1])


def debezium_gets_every_transaction():
    fetched(["java"], PACKAGES)
    with DemoCluster(nodes=3) as demo, socket.create_server((demo.nodes["n1"]["address"], 0)) as listener:
        load, output, log = Transfers(demo), demo.directory / "events", demo.directory / "debezium"
        created = run("psql", "-X", "-h", demo.nodes["n1"]["address"], "-U", "postgres", "-c",
                      "CREATE USER debezium REPLICATION IN ROLE pg_read_all_data; CREATE PUBLICATION dbz_publication FOR ALL TABLES")
        claim(created.code == 0, "an ordinary role may read and replicate", created)
        threading.Thread(target=balance, args=(listener, [node["address"] for node in demo.nodes.values()]), daemon=True).start()
        settings = {"name": "bank", "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": "bank",
                    "database.hostname": listener.getsockname()[0], "database.port": listener.getsockname()[1], "database.user": "debezium",
                    "database.dbname": "postgres", "plugin.name": "pgoutput", "offset.storage.file.filename": demo.directory / "offsets",
                    "offset.storage": "org.apache.kafka.connect.storage.FileOffsetBackingStore", "offset.flush.interval.ms": 200,
                    "converter.schemas.enable": "false", "retriable.restart.connector.wait.ms": 1000, "slot.retry.delay.ms": 2000,
                    "slot.max.retries": 30}
        words = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes", "Software",
                 *(f"{name}={value}" for name, value in settings.items())]
        with output.open("w") as out, log.open("w") as err, subprocess.Popen(words, stdout=out, stderr=err) as engine:
            def wait(why, condition):
                def check():
                    claim(engine.poll() is None, "the engine runs", log.read_text()[-4000:])
                    return condition(events_in(output))
                wait_for(why, check, evidence=lambda: log.read_text()[-4000:])

            def has_grown():
                count = len(events_in(output))
                wait("events arrive while a node is down", lambda events: len(events) > count + 30)

            try:
                wait("the snapshot arrives", lambda events: len(events) == ACCOUNTS)
                committed = load.run_through_faults(between=has_grown)
                wait("all arrive", lambda events: {entry for entries, _ in transactions_of(events) for entry in entries} >= committed)
            finally:
                engine.kill()
        check_transactions(transactions_of(events_in(output)), committed)


if __name__ == "__main__":
    main(debezium_gets_every_transaction)
