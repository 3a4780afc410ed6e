"""A slow disk under a node's RocksDB (slow_disk_shim.c), and clients that load and read numbered keys over each protocol."""

import base64
import contextlib
import http.client
import json
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import psycopg2

from support.redis_client import plain_redis


class SlowDisk:
    def __init__(self, directory: Path) -> None:
        self.directory = directory
        library = directory / "slow_disk_shim.so"
        compiler = shutil.which("clang-22") or "cc"
        subprocess.run([compiler, "-O1", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("slow_disk_shim.c")], check=True)
        self.environment = {"LD_PRELOAD": str(library), "SLOW_DISK": str(directory)}

    @contextlib.contextmanager
    def fault(self, name: str) -> Iterator[None]:
        """slow-reads, hold-reads or hold-writes, for the length of the block."""
        (self.directory / "read-waits").unlink(missing_ok=True)
        (self.directory / name).touch()
        try:
            yield
        finally:
            (self.directory / name).unlink()

    def read_waits(self) -> bool:
        return (self.directory / "read-waits").exists()


class Refused(Exception):
    """An error reply of the etcd gateway."""


def key_of(number: int) -> str:
    return f"key{number:09}"


def encoded(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class EtcdKeys:
    def __init__(self, host: str) -> None:
        self.connection = http.client.HTTPConnection(host, 2379, timeout=300)

    def call(self, method: str, request: dict[str, object]) -> bytes:
        self.connection.request("POST", f"/v3/kv/{method}", json.dumps(request))
        response = self.connection.getresponse()
        body = response.read()
        if response.status != 200:
            raise Refused(body.decode())
        return body

    def put(self, values: dict[int, str]) -> None:
        """At most 128."""
        puts = [{"key": encoded(key_of(number)), "value": encoded(value)} for number, value in values.items()]
        self.call("txn", {"success": [{"request_put": put} for put in puts]})

    def get(self, number: int) -> str | None:
        found = json.loads(self.call("range", {"key": encoded(key_of(number))})).get("kvs")
        return base64.b64decode(found[0]["value"]).decode() if found else None

    def count(self) -> int:
        return int(json.loads(self.call("range", {"key": encoded("key"), "range_end": encoded("kez"), "count_only": True}))["count"])


class RedisKeys:
    def __init__(self, host: str, database: int) -> None:
        self.client = plain_redis(host=host, db=database, socket_timeout=300)

    def put(self, values: dict[int, str]) -> None:
        self.client.mset({key_of(number): value for number, value in values.items()})

    def get(self, number: int) -> str | None:
        value = self.client.get(key_of(number))
        return value.decode() if isinstance(value, bytes) else None

    def count(self) -> int:
        return len(set(self.client.scan_iter(match="key*", count=500)))


class SqlKeys:
    def __init__(self, host: str) -> None:
        connection = psycopg2.connect(host=host, user="postgres", dbname="postgres")
        connection.autocommit = True
        self.cursor = connection.cursor()

    def create(self) -> None:
        self.cursor.execute("CREATE TABLE items (id int PRIMARY KEY, value text)")

    def put(self, values: dict[int, str]) -> None:
        rows = ",".join(["(%s, %s)"] * len(values))
        self.cursor.execute(f"INSERT INTO items VALUES {rows}", [field for row in values.items() for field in row])

    def get(self, number: int) -> str | None:
        self.cursor.execute("SELECT value FROM items WHERE id = %s", [number])
        row = self.cursor.fetchone()
        return str(row[0]) if row else None

    def count(self) -> int:
        self.cursor.execute("SELECT count(value) FROM items")
        return int(self.cursor.fetchall()[0][0])
