"""Finds or starts a demo cluster, and creates what the shop needs in it."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import ip_address
from pathlib import Path
from typing import Any

from shop import BUCKET, CART_DATABASE, DATABASE, ROLE, TOPIC, Shop

HERE = Path(__file__).resolve().parent


class CommandFailed(Exception):
    """A `coterie` command exited with an error."""


def coterie(*arguments: str) -> Any:
    command = [os.environ.get("COTERIE", "coterie"), *arguments, "--output", "json"]
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode != 0:
        raise CommandFailed(f"coterie {' '.join(arguments)}: {(done.stderr or done.stdout).strip()}")
    return json.loads(done.stdout)


class Demo:
    def __init__(self, directory: str, first_address: str) -> None:
        self.directory = directory
        self.hosts = [str(ip_address(first_address) + number) for number in range(3)]

    def run(self, *arguments: str) -> Any:
        # With --dir, a context or COTERIE_ENDPOINTS cannot redirect the command to a real cluster.
        return coterie(*arguments, "--dir", self.directory)

    @contextmanager
    def isolated(self, node: str) -> Iterator[None]:
        try:
            self.run("fault", "partition", node)
            yield
        finally:
            self.run("fault", "heal")

    def install(self, shop: Shop) -> None:
        """Creates whatever is missing, and keeps the data of earlier runs."""
        keyspaces = {keyspace["name"] for keyspace in self.run("keyspace", "list")}
        if "shop-carts" not in keyspaces:
            self.run("keyspace", "create", "shop-carts", "--replication", "leaderless", "--read", "1", "--write", "1",
                     "--redis-database", str(CART_DATABASE))
        if DATABASE not in keyspaces:
            with shop.connect("postgres", role="postgres") as sql:
                sql.autocommit = True
                if not sql.execute("SELECT 1 FROM pg_roles WHERE rolname = %s", (ROLE,)).fetchone():
                    sql.execute(f"CREATE USER {ROLE}")
                sql.execute(f"CREATE DATABASE {DATABASE} OWNER {ROLE}")
            self.run("user", "grant", ROLE, "write", "streams", "--key", TOPIC)
        with shop.connect() as sql:
            sql.execute((HERE / "schema.sql").read_text())
        if "streams" not in keyspaces or TOPIC not in {stream["name"] for stream in self.run("stream", "list")["streams"]}:
            self.run("stream", "create", TOPIC, "--partitions", "1", "--set", "retention.ms=-1")
        if BUCKET not in {bucket["Name"] for bucket in shop.s3.list_buckets()["Buckets"]}:
            shop.s3.create_bucket(Bucket=BUCKET)
        self.run("saga", "apply", str(HERE / "order.yaml"))
        self.run("status", "--wait", "healthy")


@contextmanager
def demo_cluster(first_address: str) -> Iterator[Demo]:
    """The running demo or, if there is none, a new one that stops at the end of the block."""
    match [demo for demo in coterie("demo", "--list") if demo["running"]]:
        case []:
            started = coterie("demo", "--detach", "--production-defaults", "--first-address", first_address)
            demo = Demo(started["dir"], first_address)
            try:
                yield demo
            finally:
                demo.run("demo", "--stop")
        case [{"nodes": 3, "running": 3} as running]:
            yield Demo(running["dir"], running["first_address"])
        case _:
            sys.exit("The shop needs one demo with three running nodes, or no demo. See `coterie demo --list`.")
