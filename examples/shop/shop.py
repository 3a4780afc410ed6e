"""The shop's data, reached through one node with the usual client of each protocol.

Every write is idempotent, so a caller may repeat one whose outcome is unknown, at any node."""

import json
import urllib.request
from contextlib import closing
from dataclasses import dataclass
from typing import Any

import boto3  # type: ignore[import-not-found]
import botocore.config  # type: ignore[import-not-found]
import botocore.exceptions  # type: ignore[import-not-found]
import confluent_kafka as kafka  # type: ignore[import-not-found]
import psycopg  # type: ignore[import-not-found]
import redis

DATABASE = "shop"
ROLE = "shop"
CART_DATABASE = 42
TOPIC = "shop-paid"
BUCKET = "shop-receipts"
# Long enough for an election, during which requests wait.
TIMEOUT_SECONDS = 15

# What the clients raise when a node cannot serve a request.
REQUEST_ERRORS = (OSError, psycopg.OperationalError, redis.RedisError, kafka.KafkaException,
                  botocore.exceptions.BotoCoreError, botocore.exceptions.ClientError)

Items = dict[str, int]  # the quantity of each product


@dataclass(frozen=True)
class Order:
    id: int
    items: Items
    total: int
    state: str

    def receipt(self) -> str:
        lines = "".join(f"{quantity} x {product}\n" for product, quantity in sorted(self.items.items()))
        return f"Order {self.id}\n{lines}Total: {self.total}\n"


class Shop:
    def __init__(self, host: str) -> None:
        self.host = host
        self.carts = redis.Redis(host, db=CART_DATABASE, decode_responses=True, socket_timeout=TIMEOUT_SECONDS)
        # A demo has no authentication and accepts any access key. It is local, so neither HTTP client uses a proxy.
        config = botocore.config.Config(read_timeout=TIMEOUT_SECONDS, retries={"total_max_attempts": 1}, proxies={})
        self.s3 = boto3.client("s3", endpoint_url=f"http://{host}:9000", region_name="local", config=config,
                               aws_access_key_id="demo", aws_secret_access_key="demo")
        self.http = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def put_in_cart(self, cart: str, product: str, quantity: int) -> None:
        # Replicas merge a hash field by field, so products that were added on different sides of a partition all stay.
        self.carts.hset(cart, product, quantity)

    def cart(self, cart: str) -> Items:
        return {str(product): int(quantity) for product, quantity in self.carts.hgetall(cart).items()}

    def connect(self, database: str = DATABASE, role: str = ROLE) -> psycopg.Connection[Any]:
        """A SQL connection. As a context manager it is one transaction, which commits unless the block raises."""
        return psycopg.connect(host=self.host, port=5432, user=role, dbname=database, connect_timeout=TIMEOUT_SECONDS)

    def place_order(self, order_id: int, items: Items) -> None:
        """Once this returns, the order is on a majority of the disks. The caller chooses the ID, and keeps it for a retry."""
        with self.connect() as sql:
            prices = dict(sql.execute("SELECT name, price FROM products").fetchall())
            total = sum(prices[product] * quantity for product, quantity in items.items())
            sql.execute("INSERT INTO orders (id, items, total) VALUES (%s, %s, %s) ON CONFLICT (id) DO NOTHING",
                        (order_id, json.dumps(items), total))

    def orders(self) -> list[Order]:
        with self.connect() as sql:
            return [Order(*row) for row in sql.execute("SELECT id, items, total, state FROM orders ORDER BY id")]

    def sold(self) -> Items:
        with self.connect() as sql:
            return dict(sql.execute("SELECT name, sold FROM products WHERE sold <> 0").fetchall())

    def saga_request(self, path: str, body: dict[str, Any] | None = None) -> Any:
        """Calls the HTTP API of sagas: a POST if there is a body, and otherwise a GET."""
        data = None if body is None else json.dumps(body).encode()
        with self.http.open(f"http://{self.host}:7070/keyspaces/sagas/{path}", data, TIMEOUT_SECONDS) as response:
            return json.load(response)

    def start_saga(self, order_id: int) -> None:
        self.saga_request("sagas", {"saga": "shop-order", "id": f"shop-{order_id}", "input": {"order": order_id}})

    def saga_state(self, order_id: int) -> str:
        return str(self.saga_request(f"sagas/shop-{order_id}")["state"])

    def store_receipt(self, order: Order) -> None:
        self.s3.put_object(Bucket=BUCKET, Key=f"{order.id}.txt", Body=order.receipt().encode(), ContentType="text/plain")

    def receipts(self) -> list[str]:
        pages = self.s3.get_paginator("list_objects_v2").paginate(Bucket=BUCKET)
        keys = [entry["Key"] for page in pages for entry in page.get("Contents", [])]
        return [self.s3.get_object(Bucket=BUCKET, Key=key)["Body"].read().decode() for key in keys]

    def announced_orders(self) -> list[int]:
        """Reads the topic's only partition from its beginning to its end, as a warehouse would."""
        settings = {"bootstrap.servers": f"{self.host}:9092", "group.id": "shop-warehouse",
                    "enable.auto.commit": False, "enable.partition.eof": True, "log_level": 2}
        with closing(kafka.Consumer(settings)) as consumer:
            consumer.assign([kafka.TopicPartition(TOPIC, 0, kafka.OFFSET_BEGINNING)])
            order_ids: list[int] = []
            while (record := consumer.poll(TIMEOUT_SECONDS)) is not None:
                if (error := record.error()) is None:
                    order_ids.append(json.loads(record.value() or "")["order"])
                elif error.code() == kafka.KafkaError._PARTITION_EOF:
                    return order_ids
                else:
                    raise kafka.KafkaException(error)
        raise TimeoutError(f"the leader of {TOPIC} did not respond")
