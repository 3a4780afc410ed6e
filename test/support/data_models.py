"""The rows of the table in procedures.py: one client for each data model, and for each service that is built on one.

A client stores numbered values, deletes some, and reads all of them back as (number, value) pairs. Each request opens a connection to the
node that it is given and is sent once. A request that fails raises an error with the server's message."""

import base64
import contextlib
import functools
import http.client
import json
import random
import time
from xml.etree import ElementTree

import psycopg2

from claims import NO_ANSWER, wait_for
from demo_cluster import does
from golden import cql
from protocols.kafka.kafka_wire import Broker, batch, batches
from support.redis_client import plain_redis

ETCD, ADMIN, QUEUES, CONSUL, S3, WEBHDFS = 2379, 7070, 7072, 8500, 9000, 9870
ERRORS = (*NO_ANSWER, psycopg2.Error)
TIMEOUT_S = 120


def send(host, port, method, target, body=None, headers=None):
    """The status and the body of the response."""
    with contextlib.closing(http.client.HTTPConnection(host, port, timeout=TIMEOUT_S)) as connection:
        connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body, headers or {})
        response = connection.getresponse()
        return response.status, response.read()


def request(*arguments):
    """The body of a response that must be a success."""
    status, body = send(*arguments)
    if status >= 300:
        raise OSError(f"{arguments[2]} {arguments[3]}: {status} {body.decode(errors='replace')}")
    return body


def kafka_result(result):
    if result["error_code"] != "NONE":
        raise OSError(str(result))
    return result


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def decoded(text):
    return base64.b64decode(text).decode()


def numbered(values):
    """For models without keys, whose values end in their number."""
    return [(int(value.rpartition("-")[2]), value) for value in values]


def retried(what, call):
    """Repeats a call until it raises no error."""

    def attempt():
        try:
            return [call()]
        except psycopg2.Error as error:
            raise OSError(str(error)) from None

    return wait_for(what, attempt)[0]


class Client:
    name = keyspace = ""
    replication, model = "raft", ""  # as in src/keyspace/traits.cc
    nodes_min = 1
    delete = None  # or a method like `put`
    reads_lag = False  # whether a read may miss acknowledged writes for a while
    asynchronous = False  # whether a node acknowledges writes that no other has yet
    archived = False  # whether point-in-time recovery covers it
    full_disk_error = "COT-2002"  # None: its writes go on, as docs/operate/troubleshooting.md says

    def value(self, number):
        return f"{self.keyspace}-{number}"

    def create(self, cluster):
        """Creates what the first `put` needs."""

    def admit_nodes(self, cluster):
        """Does what the manual asks for before new nodes serve this client."""

    def host(self, cluster):
        return cluster.host()


class Etcd(Client):
    name, keyspace, model, archived = "etcd keys", "main", "kKv", True
    full_disk_error = "database space exceeded"

    def put(self, host, number):
        request(host, ETCD, "POST", "/v3/kv/put", {"key": encoded(f"key/{number}"), "value": encoded(self.value(number))})

    def delete(self, host, number):
        request(host, ETCD, "POST", "/v3/kv/deleterange", {"key": encoded(f"key/{number}")})

    def read(self, host, _numbers):
        found = json.loads(request(host, ETCD, "POST", "/v3/kv/range", {"key": encoded("key/"), "range_end": encoded("key0")}))
        return [(int(decoded(one["key"]).removeprefix("key/")), decoded(one["value"])) for one in found.get("kvs", [])]


class Redis(Client):
    def __init__(self, database, replication, model, *options, keyspace=None):
        self.database, self.replication, self.model, self.options = database, replication, model, options
        self.keyspace = keyspace or replication
        self.name, self.archived = f"Redis on {self.keyspace}", model in ("kKv", "kRanges")
        self.reads_lag = self.asynchronous = replication == "multi-leader"

    def create(self, cluster):
        does(
            cluster,
            "keyspace",
            "create",
            self.keyspace,
            "--replication",
            self.replication,
            "--redis-database",
            self.database,
            *self.options,
        )

    def connect(self, host):
        return plain_redis(host, db=self.database, socket_timeout=TIMEOUT_S, decode_responses=True)

    def put(self, host, number):
        with self.connect(host) as client:
            client.set(f"key/{number}", self.value(number))

    def delete(self, host, number):
        with self.connect(host) as client:
            if client.delete(f"key/{number}") == 0 and self.reads_lag:
                raise LookupError("the key may not have reached this site yet")

    def read(self, host, numbers):
        with self.connect(host) as client:
            pipeline = client.pipeline(transaction=False)
            for number in numbers:
                pipeline.get(f"key/{number}")
            return [(number, value) for number, value in zip(numbers, pipeline.execute(), strict=True) if value is not None]


class RedisModel(Redis):
    """Odd numbers are hashes with a TTL, so that elements and the deadline index are covered too."""

    def __init__(self, database, keyspace, shards):
        super().__init__(database, "raft", "kKv", "--model", "redis", "--shards", shards, keyspace=keyspace)
        self.archived = shards == 1

    def put(self, host, number):
        if number % 2 == 0:
            return super().put(host, number)
        with self.connect(host) as client:
            script = "redis.call('HSET', KEYS[1], 'value', ARGV[1]) redis.call('EXPIRE', KEYS[1], 100000)"
            client.eval(script, 1, f"key/{number}", self.value(number))

    def read(self, host, numbers):
        with self.connect(host) as client:
            pipeline = client.pipeline(transaction=False)
            for number in numbers:
                pipeline.execute_command(*(("HGET", f"key/{number}", "value") if number % 2 else ("GET", f"key/{number}")))
            return [(number, value) for number, value in zip(numbers, pipeline.execute(), strict=True) if value is not None]


class Pbft(Redis):
    nodes_min, full_disk_error = 4, None

    def __init__(self, database):
        super().__init__(database, "pbft", "kRegisters", "--replicas", 4)

    def bft(self, cluster, command, *arguments):
        return cluster.coterie("bft", command, self.keyspace, *arguments, "--keys", cluster.path / "bft")

    def create(self, cluster):
        super().create(cluster)
        wait_for("the pbft keyspace has an owner", lambda: self.bft(cluster, "claim").code == 0)
        self.allowed = frozenset()
        self.admit_nodes(cluster)

    def admit_nodes(self, cluster):
        """Only a node with a replica can sign for Redis clients."""
        for node in {replica["name"] for replica in cluster.keyspaces()[self.keyspace]["shards"][0]["replicas"]} - self.allowed:
            allow = functools.partial(self.bft, cluster, "allow", node)
            wait_for(f"{node} may sign", lambda allow=allow: allow().code == 0, evidence=allow)
            self.allowed |= {node}

    def host(self, cluster):
        return random.choice([address for node, address in list(cluster.running.items()) if node in self.allowed])


class Sql(Client):
    name, keyspace, model, archived = "SQL", "postgres", "kRanges", True

    def execute(self, host, statement):
        with contextlib.closing(psycopg2.connect(host=host, user="postgres", dbname=self.keyspace)) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else None

    def create(self, cluster):
        statement = "CREATE TABLE IF NOT EXISTS item (number int PRIMARY KEY, value text UNIQUE)"
        retried("the SQL table is created", lambda: self.execute(cluster.host(), statement))

    def put(self, host, number):
        self.execute(host, f"INSERT INTO item VALUES ({number}, '{self.value(number)}')")

    def delete(self, host, number):
        self.execute(host, f"DELETE FROM item WHERE number = {number}")

    def read(self, host, _numbers):
        # The subquery finds each row again through the index, so a missing index entry shows as a wrong value.
        return self.execute(host, "SELECT number, (SELECT value FROM item WHERE value = i.value) FROM item i")


class Cql(Client):
    name, keyspace, replication, model = "CQL", "wide", "leaderless", "kTables"
    strategy = "{'class': 'NetworkTopologyStrategy', 'datacenter1': 3}"
    archived = True

    def create(self, cluster):
        for statement in (
            f"CREATE KEYSPACE IF NOT EXISTS wide WITH replication = {self.strategy}",
            "CREATE TABLE IF NOT EXISTS wide.item (number text PRIMARY KEY, value text)",
        ):
            retried(statement, lambda statement=statement: cql.execute(statement, host=cluster.host()))

    def put(self, host, number):
        cql.execute(f"INSERT INTO wide.item (number, value) VALUES ('{number}', '{self.value(number)}')", host=host)

    def delete(self, host, number):
        cql.execute(f"DELETE FROM wide.item WHERE number = '{number}'", host=host)

    def read(self, host, _numbers):
        rows = [row.split("|") for row in cql.execute("SELECT number, value FROM wide.item", host=host).splitlines()]
        return [(int(number), value) for number, value in rows]


class Topic(Client):
    name, keyspace, model, archived = "Kafka records", "streams", "kStreams", True
    topic, partitions = "clicks", 2

    def create(self, cluster):
        def created():
            return Broker(cluster.host()).create(self.topic, partitions=self.partitions)["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS")

        wait_for(f"the topic {self.topic} is created", created)

    def leader(self, host, partition):
        found = Broker(host).ask("Metadata", topics=[{"name": self.topic}], allow_auto_topic_creation=False)
        leaders = {one["partition_index"]: one["leader_id"] for one in kafka_result(found["topics"][0])["partitions"]}
        return {one["node_id"]: Broker(one["host"], one["port"]) for one in found["brokers"]}[leaders[partition]]

    @staticmethod
    def key(value):
        """Every third batch is large enough for a segment file."""
        return value * (5000 // len(value) + 1) if int(value.rpartition(b"-")[2]) % 3 == 1 else None

    def put(self, host, number):
        value = self.value(number).encode()
        partition, records = number % self.partitions, batch([(int(time.time() * 1000), self.key(value), value)])
        kafka_result(self.leader(host, partition).produce(self.topic, records, partition))

    def read(self, host, _numbers):
        values = []
        for partition in range(self.partitions):
            leader, offset = self.leader(host, partition), 0
            end = kafka_result(leader.offset(self.topic, -1, partition))["offset"]
            while offset < end:
                fetched = kafka_result(leader.fetch(self.topic, offset, partition))["records"]
                records = [record for one in batches(fetched) for record in one["records"]]
                values += [("" if key == self.key(value) else "with a wrong key: ") + value.decode() for *_, key, value in records]
                offset = records[-1][0] + 1
        return numbered(values)


class ConsumerOffsets(Topic):
    """Each value is the metadata of one group's offset."""

    name, topic, partitions = "consumer offsets", "consumed", 1
    full_disk_error = None

    def create(self, cluster):
        super().create(cluster)
        retried("there is a record to consume", lambda: Topic.put(self, cluster.host(), 0))

    def coordinators(self, host, numbers):
        groups = {}
        for one in Broker(host).ask("FindCoordinator", 4, coordinator_keys=[f"group-{number}" for number in numbers])["coordinators"]:
            groups.setdefault((kafka_result(one)["host"], one["port"]), []).append(one["key"])
        return [(Broker(*address), names) for address, names in groups.items()]

    def put(self, host, number):
        ((coordinator, (group,)),) = self.coordinators(host, [number])
        partitions = [{"partition_index": 0, "committed_offset": 1, "committed_metadata": self.value(number)}]
        response = coordinator.ask("OffsetCommit", 8, group_id=group, topics=[{"name": self.topic, "partitions": partitions}])
        kafka_result(response["topics"][0]["partitions"][0])

    def read(self, host, numbers):
        found = []
        for coordinator, names in self.coordinators(host, numbers):
            groups = [{"group_id": name, "topics": [{"name": self.topic, "partition_indexes": [0]}]} for name in names]
            for group in coordinator.ask("OffsetFetch", 8, groups=groups)["groups"]:
                committed = kafka_result(kafka_result(group)["topics"][0]["partitions"][0])
                if committed["committed_offset"] == 1:
                    found.append((int(group["group_id"].removeprefix("group-")), committed["metadata"]))
        return found


class Queue(Client):
    """Reads by receiving all messages and releasing them. One message is acknowledged at the start, and must never come back."""

    name, keyspace, model, archived = "queues", "streams", "kStreams", True
    reads_lag = True  # a read that failed halfway keeps its locks until they expire

    def call(self, host, action, body=None):
        return json.loads(request(host, QUEUES, "POST", f"/v1/queues/jobs/{action}", body) or "{}")

    def create(self, cluster):
        # A queue that SQS creates has no limit on deliveries.
        creation = (QUEUES, "POST", "/", {"QueueName": "jobs"}, {"X-Amz-Target": "AmazonSQS.CreateQueue"})
        retried("the queue is created", lambda: request(cluster.host(), *creation))
        retried("a message is sent", lambda: self.call(cluster.host(), "messages?id=first", "acknowledged-0"))

        def acknowledged():
            for message in self.call(cluster.host(), "receive?wait_ms=1000")["messages"]:
                self.call(cluster.host(), f"ack?receipt={message['receipt']}")
            counts = json.loads(request(cluster.host(), QUEUES, "GET", "/v1/queues/jobs"))
            return counts["waiting"] == counts["given"] == 0

        wait_for("the first message is acknowledged", acknowledged)

    def put(self, host, number):
        self.call(host, "messages", self.value(number))

    def read(self, host, _numbers):
        pages = []
        while page := self.call(host, "receive?max=100&lock_ms=30000")["messages"]:
            pages.append(page)
        for page in pages:
            self.call(host, "release?receipt=" + ",".join(message["receipt"] for message in page))
        return numbered(message["body"] for page in pages for message in page)


class Events(Client):
    name, keyspace, model, archived = "events", "orders", "kEvents", True

    def create(self, cluster):
        does(cluster, "keyspace", "create", self.keyspace, "--model", "events")

    def put(self, host, number):
        write = {"stream": f"order-{number % 3}", "expected": "any", "events": [{"type": "Noted", "data": {"value": self.value(number)}}]}
        request(host, ADMIN, "POST", f"/events/{self.keyspace}/append", {"writes": [write]})

    def read(self, host, _numbers):
        events = json.loads(request(host, ADMIN, "GET", f"/events/{self.keyspace}/read?count=4096"))["events"]
        return numbered(event["data"]["value"] for event in events)


class Bucket(Client):
    """Every second object is large enough to be stored in chunks. The others are stored with the metadata."""

    keyspace, model, archived = "coterie-files", "kRanges", True

    def __init__(self, name, bucket, *options, nodes_min=1):
        self.name, self.bucket, self.options, self.nodes_min = name, bucket, options, nodes_min

    def value(self, number):
        return random.Random(f"{self.bucket}/{number}").randbytes(70_000 if number % 2 == 0 else 100)

    def create(self, cluster):
        does(cluster, "fs", "mb", f"s3://{self.bucket}", *self.options)

    def put(self, host, number):
        request(host, S3, "PUT", f"/{self.bucket}/{number}", self.value(number))

    def delete(self, host, number):
        request(host, S3, "DELETE", f"/{self.bucket}/{number}")

    def read(self, host, _numbers):
        found = []
        for key in ElementTree.fromstring(request(host, S3, "GET", f"/{self.bucket}")).iterfind(".//{*}Key"):
            with contextlib.suppress(FileNotFoundError):  # it was deleted after the listing
                found.append((int(key.text), self.get(host, key.text)))
        return found

    def get(self, host, key):
        status, body = send(host, S3, "GET", f"/{self.bucket}/{key}")
        if status != 200:
            raise (FileNotFoundError if status == 404 else OSError)(f"GET {self.bucket}/{key}: {status} {body!r}")
        return body


class Registry(Client):
    name, keyspace, model, archived = "mesh registry", "coterie-mesh", "kKv", True

    def put(self, host, number):
        service = {"ID": str(number), "Service": "web", "Port": 8080, "Tags": [self.value(number)]}
        request(host, CONSUL, "PUT", "/v1/catalog/register", {"Node": "host1", "Address": "127.0.0.77", "Service": service})

    def delete(self, host, number):
        request(host, CONSUL, "PUT", "/v1/catalog/deregister", {"Node": "host1", "ServiceID": str(number)})

    def read(self, host, _numbers):
        instances = json.loads(request(host, CONSUL, "GET", "/v1/catalog/service/web?consistent"))
        return [(int(one["ServiceID"]), one["ServiceTags"][0]) for one in instances]


# Few shards keep the cost of the table low. The lower Redis database numbers go to the keyspaces that name none.
CLIENTS = [
    Etcd(),
    Redis(9, "raft", "kKv"),
    Redis(10, "raft", "kRanges", "--partition", "range", "--split-at", "key/3", keyspace="ranges"),
    Redis(11, "primary", "kKv"),
    Redis(12, "paxos", "kRegisters", "--shards", 2),
    Pbft(13),
    Redis(14, "leaderless", "kCells", "--shards", 2),
    Redis(15, "multi-leader", "kCells", "--replicas", 1),
    RedisModel(16, "redis-model", shards=1),
    RedisModel(17, "redis-shards", shards=2),
    Sql(),
    Cql(),
    Topic(),
    ConsumerOffsets(),
    Queue(),
    Events(),
    Bucket("files, replicated", "copies"),
    Bucket("files, erasure-coded", "coded", "--redundancy", "xor-2-1", nodes_min=3),
    Registry(),
]
