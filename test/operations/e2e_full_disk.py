#!/usr/bin/env python3
"""While every disk is full, each protocol refuses what adds data as not applied, and carries out its deletes.

A case is a generator: it stores its data, yields, and goes on once the disks are full."""

import json
import sys
import tempfile
import time
from pathlib import Path

import psycopg2

from demo_cluster import BINARY, DemoCluster, claim, does, fill_disks, main, skip, small_disks, wait_for
from protocols.kafka.kafka_wire import Broker, batch
from software import fetched
from support import data_models
from support.data_models import CONSUL, QUEUES, S3, WEBHDFS
from support.redis_client import plain_redis

PACKAGES = BINARY.parent / "cql_clients"
fetched(["python"], PACKAGES)
sys.path.insert(0, str(PACKAGES / "python/lib"))

from cassandra.cluster import Cluster  # noqa: E402

MIB = 1 << 20
DISK_MIB, RESERVE_MIB, LEFT_MIB, OBJECTS_MIB = 192, 48, 40, 48

# A Redis command that creates a key, and one that removes a part of it. Keyspaces whose replicas merge have no lists.
SET_REMOVALS = {"HSET fields a 1 b 2": "HDEL fields a", "SADD members a b": "SREM members a", "ZADD scores 1 a 2 b": "ZREM scores a"}
LIST_REMOVALS = {"RPUSH jobs a b": "LPOP jobs", "RPUSH log a b": "LTRIM log 1 -1"}


def host(demo):
    return demo.nodes["n1"]["address"]


def send(demo, *request):
    status, body = data_models.send(host(demo), *request)
    return status, body.decode(errors="replace")


def succeeds(demo, *request):
    status, body = send(demo, *request)
    claim(status < 300, f"{request[1]} {request[2]} succeeds", status, body)
    return body


def says_not_applied(what, text):
    claim("COT-2002" in text and "not applied" in text, f"{what} is refused as not applied", text)


def error_of(call, *arguments):
    try:
        return f"no error: {call(*arguments)}"
    except Exception as error:
        return str(error)


def between(text, tag):
    return text.split(f"<{tag}>")[1].split("<")[0]


def s3(demo):
    versioning = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    for target, body in (("/photos", None), ("/versions", None), ("/versions?versioning", versioning)):
        succeeds(demo, S3, "PUT", target, body)
    for target in ("/photos/a", "/photos/b", "/versions/a", "/versions/a"):
        succeeds(demo, S3, "PUT", target, bytes(100_000))
    upload = between(succeeds(demo, S3, "POST", "/photos/c?uploads"), "UploadId")
    succeeds(demo, S3, "PUT", f"/photos/c?partNumber=1&uploadId={upload}", bytes(100_000))
    yield
    for target, size in (("/photos/new", 10), ("/photos/a", 10), ("/photos/new", 100_000)):
        status, body = send(demo, S3, "PUT", target, bytes(size))
        claim(status == 507, f"a put of {size} bytes is refused for space", status, body)
        says_not_applied("a put", body)
    succeeds(demo, S3, "DELETE", "/photos/a")
    deleted = succeeds(demo, S3, "POST", "/photos?delete", "<Delete><Object><Key>b</Key></Object></Delete>")
    claim("<Deleted>" in deleted, "DeleteObjects deletes", deleted)
    succeeds(demo, S3, "DELETE", f"/photos/c?uploadId={upload}")
    succeeds(demo, S3, "DELETE", "/photos")
    succeeds(demo, S3, "DELETE", "/versions/a")
    for _ in range(3):  # the delete marker and two versions
        succeeds(demo, S3, "DELETE", "/versions/a?versionId=" + between(succeeds(demo, S3, "GET", "/versions?versions"), "VersionId"))
    succeeds(demo, S3, "DELETE", "/versions")


def webhdfs(demo):
    for path in ("a", "d/b", "c"):
        succeeds(demo, WEBHDFS, "PUT", f"/webhdfs/v1/lake/{path}?op=CREATE&data=true", bytes(100_000))
    yield
    says_not_applied("a new file", send(demo, WEBHDFS, "PUT", "/webhdfs/v1/lake/new?op=CREATE&data=true", b"x")[1])
    for path in ("lake/a", "lake/d", "lake"):
        claim("true" in succeeds(demo, WEBHDFS, "DELETE", f"/webhdfs/v1/{path}?op=DELETE&recursive=true"), f"{path} is deleted")


def consul(demo):
    for key in ("a", "tree/b", "tree/c"):
        succeeds(demo, CONSUL, "PUT", f"/v1/kv/{key}", "x")
    succeeds(demo, CONSUL, "PUT", "/v1/agent/service/register", json.dumps({"Name": "web", "Check": {"TTL": "1h"}}))
    session = json.loads(succeeds(demo, CONSUL, "PUT", "/v1/session/create", "{}"))["ID"]
    yield
    says_not_applied("a put", send(demo, CONSUL, "PUT", "/v1/kv/new", "x")[1])
    for target in ("/v1/kv/a", "/v1/kv/tree?recurse"):
        succeeds(demo, CONSUL, "DELETE", target)
    claim(all(send(demo, CONSUL, "GET", f"/v1/kv/{key}")[0] == 404 for key in ("a", "tree/b")), "the keys are gone")
    for target in ("/v1/agent/check/pass/service:web", f"/v1/session/destroy/{session}", "/v1/agent/service/deregister/web"):
        succeeds(demo, CONSUL, "PUT", target)


def sql(demo):
    connection = psycopg2.connect(host=host(demo), user="postgres", dbname="postgres")
    connection.autocommit = True
    cursor = connection.cursor()
    for table in "abcd":
        cursor.execute(f"CREATE TABLE {table} (k serial PRIMARY KEY, v text); CREATE INDEX {table}_v ON {table} (v)")
        cursor.execute(f"INSERT INTO {table} (v) VALUES ('x'), ('y')")
    cursor.execute("CREATE SCHEMA s; CREATE TABLE s.t (k int)")
    cursor.execute("CREATE DATABASE other")
    yield
    for statement in ("INSERT INTO a VALUES (9, 'z')", "CREATE TABLE e (k int)", "DROP TABLE d; INSERT INTO a VALUES (9, 'z')"):
        says_not_applied(statement, error_of(cursor.execute, statement))
    for statement in (
        "DELETE FROM a WHERE k = 1",
        "DROP INDEX a_v",
        *["TRUNCATE b"] * 70,  # more than a node has reserved storages for
        "TRUNCATE c RESTART IDENTITY",
        "DROP TABLE d",
        "DROP SCHEMA s CASCADE",
        "DROP DATABASE other",
    ):
        cursor.execute(statement)
    cursor.execute("SELECT (SELECT count(*) FROM a), (SELECT count(*) FROM b), (SELECT count(*) FROM c), to_regclass('d')")
    claim((left := cursor.fetchone()) == (1, 0, 0, None), "the rows are gone", left)


def cql(demo):
    with Cluster([host(demo)], connect_timeout=60, control_connection_timeout=60) as cluster:
        session = cluster.connect()
        session.default_timeout = 120
        session.execute("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        session.execute("CREATE TABLE app.t (k int PRIMARY KEY, v text)")
        for key in (1, 2):
            session.execute(f"INSERT INTO app.t (k, v) VALUES ({key}, 'x')")
        yield
        says_not_applied("an insert", error_of(session.execute, "INSERT INTO app.t (k, v) VALUES (3, 'x')"))
        for statement in ("DELETE FROM app.t WHERE k = 1", "TRUNCATE app.t", "DROP TABLE app.t", "DROP KEYSPACE app"):
            session.execute(statement)


def kafka(demo):
    broker, records = Broker(host(demo)), batch([(int(time.time() * 1000), b"k", b"v")])
    wait_for("the topic is created", lambda: broker.create("clicks")["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS"))
    wait_for("a record is stored", lambda: broker.leader("clicks").produce("clicks", records)["error_code"] == "NONE")
    yield
    leader = broker.leader("clicks")
    says_not_applied("a record", str(leader.produce("clicks", records)))
    topics = [{"name": "clicks", "partitions": [{"partition_index": 0, "offset": 1}]}]
    trimmed = leader.ask("DeleteRecords", topics=topics, timeout_ms=60_000)["topics"][0]["partitions"][0]
    claim(trimmed["error_code"] == "NONE", "records are deleted", trimmed)
    deleted = broker.ask("DeleteTopics", 5, topic_names=["clicks"], timeout_ms=60_000)["responses"][0]
    claim(deleted["error_code"] == "NONE", "the topic is deleted", deleted)


def sqs(demo):
    def request(action, **fields):
        return QUEUES, "POST", "/", json.dumps(fields), {"X-Amz-Target": f"AmazonSQS.{action}"}

    url = json.loads(succeeds(demo, *request("CreateQueue", QueueName="jobs")))["QueueUrl"]
    for _ in range(3):
        succeeds(demo, *request("SendMessage", QueueUrl=url, MessageBody="x"))
    yield
    says_not_applied("a message", send(demo, *request("SendMessage", QueueUrl=url, MessageBody="x"))[1])
    message = json.loads(succeeds(demo, *request("ReceiveMessage", QueueUrl=url, WaitTimeSeconds=20)))["Messages"][0]
    succeeds(demo, *request("DeleteMessage", QueueUrl=url, ReceiptHandle=message["ReceiptHandle"]))
    for action in ("PurgeQueue", "DeleteQueue"):
        succeeds(demo, *request(action, QueueUrl=url))


def events(demo):
    does(demo, "keyspace", "create", "orders", "--model", "events")
    for stream in "ab":
        does(demo, "events", "append", "orders", stream, "Placed", "{}")
    yield
    says_not_applied("an event", demo.coterie("events", "append", "orders", "a", "Paid", "{}").err)
    does(demo, "events", "delete", "orders", "a")
    does(demo, "events", "delete", "orders", "b", "--tombstone")
    does(demo, "keyspace", "drop", "orders", "--yes")


def redis_on(database, replication, *options):
    def case(demo):
        does(demo, "keyspace", "create", f"redis{database}", "--replication", replication, "--redis-database", database, *options)
        client = plain_redis(host(demo), db=database, socket_timeout=120)
        wait_for("the database is served", lambda: error_of(client.set, "a", "x") == "no error: True")
        client.set("z", "x")
        if replication == "paxos":  # it has only strings
            client.set("hash", "x")
        else:
            client.hset("hash", mapping={field: "x" for field in range(3000)})
        merges = replication in ("leaderless", "multi-leader")
        removals = {} if replication == "paxos" else SET_REMOVALS if merges else SET_REMOVALS | LIST_REMOVALS
        for creation in removals:
            client.execute_command(*creation.split())
        client.set("u", "x")
        yield
        for removal in removals.values():
            if merges:
                claim(client.execute_command(*removal.split()) == 1, f"{removal} removes an element")
            else:  # it rewrites the key's header
                says_not_applied(removal, error_of(client.execute_command, *removal.split()))
        claim(client.unlink("u") == 1, "UNLINK deletes")
        says_not_applied("SET", error_of(client.set, "new", "x"))
        if "range" in options:
            says_not_applied("MSET over two shards", error_of(client.mset, {"b": "x", "y": "x"}))
        claim(client.delete("a") == 1 and client.delete("hash") == 1, "keys are deleted")
        client.flushdb()
        claim(client.get("z") is None, "FLUSHDB deletes the rest")

    case.__name__ = f"Redis on {replication} {' '.join(options)}"
    return case


def space_comes_back(demo):
    succeeds(demo, S3, "PUT", "/large")
    for key in range(OBJECTS_MIB // 4):
        succeeds(demo, S3, "PUT", f"/large/{key}", bytes(4 * MIB))
    yield
    for key in range(OBJECTS_MIB // 4):
        succeeds(demo, S3, "DELETE", f"/large/{key}")
    wait_for("deleting objects frees space for a new one", lambda: send(demo, S3, "PUT", "/large/new", bytes(MIB))[0] == 200)


CASES = [
    *(s3, webhdfs, consul, sql, cql, kafka, sqs, events),
    redis_on(10, "raft"),
    redis_on(11, "raft", "--partition", "range", "--split-at", "m"),
    *(redis_on(12 + number, replication) for number, replication in enumerate(("primary", "paxos", "leaderless", "multi-leader"))),
    space_comes_back,
]


def every_protocol_frees_a_full_disk():
    settings = {"WAL_SEGMENT_BYTES": "1MiB", "DISK_RESERVE": f"{RESERVE_MIB}MiB", "CHUNK_DELETE_DELAY": "1s"}
    environment = {f"COTERIE_{name}": value for name, value in settings.items()}
    with tempfile.TemporaryDirectory(prefix="coterie-full-") as home, small_disks(Path(home), ["n1", "n2", "n3"], DISK_MIB) as disks:
        if disks is None:
            skip("full disks, since this user cannot mount a file system")
            return
        with DemoCluster(directory=Path(home), environment=environment) as demo:
            begun = [(case.__name__, case(demo)) for case in CASES]
            for _, steps in begun:
                next(steps)
            fill_disks(demo, disks.values(), LEFT_MIB)
            client = plain_redis(host(demo), db=10, socket_timeout=120)
            wait_for("the other reactors know", lambda: "COT-2002" in error_of(client.set, "z", "x"))
            failures = []
            for name, steps in begun:
                fill_disks(demo, disks.values(), LEFT_MIB)
                if (error := error_of(next, steps, None)) != "no error: None":
                    failures.append(f"{name}: {error}")
            claim(not failures, "every protocol deletes", *failures)


main(every_protocol_frees_a_full_disk)
