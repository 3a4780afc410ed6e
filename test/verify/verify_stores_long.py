#!/usr/bin/env python3
"""`coterie verify` over CQL and S3: every planted anomaly RUNS times (default 20), all faults, and Cassandra and moto as peers."""

import os
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, shared_cluster, wait_for
from protocols.cql.cassandra_server import CassandraNode
from software import fetched
from verify.e2e_verify_stores import CQL, DATA_CENTERS, PLANTS, S3, SHOP, cql, finds, http_hook
from verify.verify_support import claim_found, claim_valid, proxy, verify, workloads

RUNS = int(os.environ.get("RUNS", 20))


def every_plant_is_found():
    with shared_cluster():
        cql(SHOP)
        found = {" ".join(plant[:2]): sum(finds(*plant, nth=6 + run % 3) for run in range(RUNS)) for plant in PLANTS}
    missed = {name: count for name, count in found.items() if count < RUNS * 19 // 20}
    claim(not missed, "each plant is found in 19 of 20 runs", missed)


def cql_is_valid_under_all_faults():
    with DemoCluster() as demo:
        cql(SHOP)
        claim_valid(verify("shop", "--faults", "all", demo=demo, timeout=1000), *CQL)


def s3_is_valid_under_all_faults():
    with DemoCluster() as demo:
        does(demo, "fs", "mb", "s3://photos")
        claim_valid(verify("coterie-files", "--faults", "all", demo=demo, timeout=1000), *S3)


def writes_that_are_not_durable_may_be_lost():
    with DemoCluster() as demo:
        cql(SHOP + " AND durable_writes = false")
        result = verify("shop", "--faults", "power-cut", "--duration", "15s", demo=demo)
        claim_valid(result, *CQL)
        claim(workloads(result)["cql-quorum"]["checked"] == "lossy", "the report says so", result)


def one_is_stale_in_a_partition():
    with DemoCluster() as demo:
        cql(SHOP)
        result = verify("shop", "--workload", "cql-one", "--level", "linearizable", "--duration", "6s", demo=demo)
        claim_found(result, "cql-one", "stale")


def two_data_centers_are_valid():
    with DemoCluster(nodes=4, options=("--data-centers", 2)) as demo:
        cql("CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 2, 'dc2': 2}")
        claim_valid(verify("shop", "--duration", "15s", demo=demo), *CQL, *DATA_CENTERS)


def cassandra_is_valid():
    packages, address = BINARY.parent / "cassandra", f"{NETWORK}.100"
    if not fetched(["java"], packages, needed=False):
        return
    with tempfile.TemporaryDirectory() as directory:
        node = CassandraNode(packages, Path(directory) / "node", address)
        try:
            node.wait()
            target = ("--target", "cassandra", "--endpoints", f"{address}:9042", "--duration", "8s")
            claim_valid(verify(*target), *CQL)
            cql("CREATE KEYSPACE shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}", address)
            claim_valid(verify(*target, "--database", "shop", "--workload", "cql-serial"), "cql-serial")
            for table in ("keyspaces", "tables"):
                claim(b"verify" not in cql(f"SELECT * FROM system_schema.{table}", address), f"no {table} are left")
        finally:
            node.stop()


def moto_is_valid():
    packages, host = BINARY.parent / "s3_server", f"{NETWORK}.101"
    if not fetched(["python"], packages, needed=False):
        return
    command = [sys.executable, "-m", "moto.server", "-H", host, "-p", "9000"]
    environment = {**os.environ, "PYTHONPATH": str(packages / "python/lib")}
    lock = threading.Lock()

    def one_at_a_time(request, forward):
        """Moto's threads check a condition and then write, without a lock."""
        with lock:
            return forward(request)

    with subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as server:
        try:
            wait_for("moto listens", lambda: socket.create_connection((host, 9000)).close() is None)
            with proxy(f"{host}:9000", http_hook(f"{host}:9000", one_at_a_time)) as endpoint:
                claim_valid(verify("--target", "s3", "--endpoints", endpoint, "--duration", "8s", "--rate", 80), *S3)
        finally:
            server.kill()


main(
    every_plant_is_found,
    cql_is_valid_under_all_faults,
    s3_is_valid_under_all_faults,
    writes_that_are_not_durable_may_be_lost,
    one_is_stale_in_a_partition,
    two_data_centers_are_valid,
    cassandra_is_valid,
    moto_is_valid,
    seconds=7000,
)
