"""The requests of the client protocols that could show or change a marker, beside the places' own."""

import json
import queue
from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from functools import partial

import grpc

from golden.checks import authorization, field
from golden.v12.clients import HOST, redis, s3, signed, web
from security.access_matrix.places import (
    ARN,
    KEYSPACES,
    PAIR,
    PLACES,
    REDIS_DATABASES,
    SERVICE_ADDRESS,
    broker,
    cql,
    encoded,
    etcd,
    fetch,
    marker,
    places_in,
    read_events,
    sns,
    sql,
)


class Effect(Enum):
    NONE = auto()  # it shows no marker even to root, or only at times
    READS = auto()  # root sees a marker in some probe of this name, which proves that the request is well-formed
    WRITES = auto()  # the same for the text that it is given
    DESTROYS = auto()  # it is sent only by a user who may not change all of `places`


@dataclass(frozen=True)
class Probe:
    name: str
    effect: Effect
    target: str
    send: Callable  # with a user, and a text to write
    places: frozenset = frozenset()


def probes(effect, target, sends, places=()):
    for name, send in sends.items():
        yield Probe(name, effect, target, send, frozenset(places))


def own_probes():
    for place in PLACES.values():
        yield Probe(f"read {place.name}", Effect.READS, "", lambda user, _, place=place: place.read(user))
        yield Probe(f"write {place.name}", Effect.WRITES, "", place.write)


def etcd_probes():
    everything = {"key": encoded("\0"), "range_end": encoded("\0")}
    yield from probes(Effect.READS, "main", {
        "etcd range": lambda user, _: etcd(user, "kv/range", **everything),
        "etcd txn": lambda user, _: etcd(user, "kv/txn", success=[{"request_range": everything}])})
    yield from probes(Effect.DESTROYS, "main", {"etcd delete": lambda user, _: etcd(user, "kv/deleterange", **everything)},
                      places_in("main"))


def redis_probes():
    def command(keyspace, text):
        choice = f"SELECT {REDIS_DATABASES[keyspace]}" if keyspace in REDIS_DATABASES else f"COTERIE USE {keyspace}"
        return lambda user, stamp: redis(0, f"{choice}\n{text.format(stamp=stamp)}", user=user)

    def commands(keyspace, *texts):
        return {f"Redis {text.split()[0]}": command(keyspace, text) for text in texts}

    for keyspace in KEYSPACES:
        yield from probes(Effect.READS, keyspace, commands(keyspace, "KEYS *", "SCAN 0 COUNT 1000", "HVALS two",
                                                           "EVAL \"return redis.call('HVALS', 'two')\" 0"))
        yield from probes(Effect.NONE, keyspace, commands(keyspace, "RANDOMKEY", "DUMP two"))
        yield from probes(Effect.WRITES, keyspace, commands(keyspace, "HSETNX two {stamp} x"))
        yield from probes(Effect.DESTROYS, keyspace, commands(keyspace, "FLUSHDB"), places_in(keyspace))
    yield from probes(Effect.NONE, "redis", commands("redis", "SLOWLOG GET 1000", "CLIENT LIST", "INFO everything"))


def sql_probes():
    def statements(*texts, database="shop"):
        def send(text, user, stamp):
            return sql(user, *text.format(stamp=stamp).split("; "), database=database)

        return {text: partial(send, text) for text in texts}

    yield from probes(Effect.READS, "shop", statements(
        "TABLE pg_stats", "SELECT query FROM pg_stat_activity", "BEGIN; SET LOCAL row_security = off; TABLE one; ROLLBACK",
        "BEGIN; ALTER TABLE one DISABLE ROW LEVEL SECURITY; TABLE one; ROLLBACK",
        "BEGIN; CREATE POLICY wider ON one USING (true); TABLE one; ROLLBACK",
        "BEGIN; UPDATE two SET is_hidden = false RETURNING value; ROLLBACK", "BEGIN; DELETE FROM one RETURNING value; ROLLBACK",
        "SELECT value::int FROM two", "SET SESSION AUTHORIZATION root; TABLE one", "SET ROLE root; TABLE one"))
    yield from probes(Effect.NONE, "shop", statements("SELECT query FROM pg_stat_statements", "TABLE pg_locks", "EXPLAIN TABLE one"))
    yield from probes(Effect.READS, "postgres", statements("SELECT query, datname FROM pg_stat_activity", database="postgres"))
    delivered = "SET coterie.await_delivery = on; "
    for name in PAIR:
        yield from probes(Effect.READS, "shop", statements(
            f"SELECT value FROM coterie.topic('{name}')", f"BEGIN; SELECT value FROM coterie.consume('{name}', '{name}'); ROLLBACK",
            f"SELECT * FROM coterie.files('s3://{name}/SECRET*', format => 'csv') AS f(line text)"))
        yield from probes(Effect.WRITES, "shop", statements(
            f"{delivered}SELECT coterie.publish('{name}', value => '{{stamp}}')", f"COPY (SELECT 1) TO 's3://{name}/{{stamp}}'",
            f"{delivered}SELECT coterie.append_event('eventstore', '{name}', 'Noted', '\"{{stamp}}\"')"))
        yield from probes(Effect.DESTROYS, "shop", statements(f"{delivered}SELECT coterie.invalidate('redis', '{name}')"),
                          [f"redis {name}"])
        yield from probes(Effect.DESTROYS, "shop", statements(f"DROP TABLE {name}", f"TRUNCATE {name}"), [f"sql {name}"])
    for keyspace in ("shop", "ranges", "coterie-files", "sagas"):
        yield from probes(Effect.DESTROYS, "postgres", statements(f'DROP DATABASE "{keyspace}" (FORCE)', database="postgres"),
                          places_in(keyspace))


def cql_probes():
    def statements(*texts):
        return {text: lambda user, stamp, text=text: cql(user, text.format(stamp=stamp)) for text in texts}

    for name in PAIR:
        yield from probes(Effect.READS, "wide", statements(f"SELECT JSON * FROM wide.{name}"))
        yield from probes(Effect.WRITES, "wide", statements(f"UPDATE wide.{name} SET note = 'x' WHERE value = '{{stamp}}'"))
        yield from probes(Effect.DESTROYS, "wide", statements(f"DROP TABLE wide.{name}", f"TRUNCATE wide.{name}"), [f"cql {name}"])
    for keyspace in KEYSPACES:
        yield from probes(Effect.DESTROYS, keyspace, statements(f'DROP KEYSPACE "{keyspace}"'), places_in(keyspace))


def stream_probes():
    def sqs(action, body):
        headers = {"x-amz-target": f"AmazonSQS.{action}", "content-type": "application/x-amz-json-1.0"}
        return lambda user, stamp: signed("sqs", "POST", "/", body.replace("STAMP", stamp).encode(), headers, user)

    for keyspace in KEYSPACES:
        yield Probe("Kafka feed", Effect.READS, keyspace, lambda user, _, keyspace=keyspace: fetch(f"__cdc.{keyspace}", user))
    yield Probe("KurrentDB $all", Effect.READS, "", lambda user, _: read_events("", user))
    yield Probe("SNS delete", Effect.DESTROYS, "news", lambda user, _: sns(user, "DeleteTopic", TopicArn=ARN.format("sns", "news")),
                frozenset(["sns"]))
    for topic, place in (("one", "topic one"), ("two", "topic two"), ("jobs", "queue")):
        url = f'"QueueUrl": "http://localhost/000000000000/{topic}"'
        receive = sqs("ReceiveMessage", f'{{{url}, "VisibilityTimeout": 0, "MaxNumberOfMessages": 10, "WaitTimeSeconds": 5}}')
        yield Probe("SQS receive", Effect.READS, topic, receive)
        yield Probe("SQS send", Effect.WRITES, topic, sqs("SendMessage", f'{{{url}, "MessageBody": "STAMP"}}'))
        yield from probes(Effect.DESTROYS, topic, {
            "SQS delete": sqs("DeleteQueue", f"{{{url}}}"),
            "Kafka delete": lambda user, _, topic=topic: broker(user).ask("DeleteTopics", 5, topic_names=[topic], timeout_ms=60_000),
        }, [place])


def file_probes():
    for bucket, place in (("one", "bucket one"), ("two", "bucket two"), ("tree", "tree")):
        yield from bucket_probes(bucket, place, f"{bucket}/{marker(place)}")


def bucket_probes(bucket, place, path):
    def without_echo(send):
        """The object's key is its marker, and an error repeats it."""
        def quiet(user, _):
            try:
                return send(user)
            except OSError as error:
                raise OSError(str(error).replace(marker(place), "")) from None
        return quiet

    yield from probes(Effect.READS, bucket, {
        "S3 get": without_echo(lambda user: s3("GET", path, user=user)),
        "S3 versions": lambda user, _: s3("GET", f"{bucket}?versions", user=user),
        "WebHDFS open": without_echo(lambda user: web(9870, "GET", f"/webhdfs/v1/{path}?op=OPEN", user=user)),
        "WebHDFS list": lambda user, _: web(9870, "GET", f"/webhdfs/v1/{bucket}?op=LISTSTATUS", user=user)})
    yield from probes(Effect.DESTROYS, bucket, {
        "S3 delete": without_echo(lambda user: s3("DELETE", path, user=user)),
        "WebHDFS delete": without_echo(lambda user: web(9870, "DELETE", f"/webhdfs/v1/{path}?op=DELETE", user=user))}, [place])


def consul_probes():
    tree = [{"KV": {"Verb": "get-tree", "Key": ""}}]
    yield from probes(Effect.READS, "coterie-mesh", {
        "Consul recurse": lambda user, _: web(8500, "GET", "/v1/kv/?recurse", user=user),
        "Consul keys": lambda user, _: web(8500, "GET", "/v1/kv/?keys", user=user),
        "Consul txn": lambda user, _: web(8500, "PUT", "/v1/txn", json.dumps(tree).encode(), user)})
    yield from probes(Effect.DESTROYS, "coterie-mesh", {"Consul delete": lambda user, _: web(8500, "DELETE", "/v1/kv/?recurse", user=user)},
                      places_in("coterie-mesh"))


def discover_endpoints(user, _stamp):
    """xDS shows an instance by its address, which counts as its marker."""
    requests = queue.Queue()
    requests.put(field(2, field(1, b"proxy") + field(2, b"web")) + field(3, b"web")
                 + field(4, b"type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"))
    with grpc.insecure_channel(f"{HOST}:8502", [("grpc.enable_http_proxy", 0)]) as channel:
        discover = channel.stream_stream("/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources")
        try:
            endpoints = next(discover(iter(requests.get, None), timeout=120, metadata=list(authorization(user).items())))
        finally:
            requests.put(None)
    return marker("service") if SERVICE_ADDRESS.encode() in endpoints else endpoints


def service_probes():
    yield from probes(Effect.READS, "web", {
        "Consul health": lambda user, _: web(8500, "GET", "/v1/health/service/web", user=user),
        "Consul agent": lambda user, _: web(8500, "GET", "/v1/agent/services", user=user),
        "xDS endpoints": discover_endpoints})


def protocol_probes():
    for generate in (own_probes, etcd_probes, redis_probes, sql_probes, cql_probes, stream_probes, file_probes, consul_probes,
                     service_probes):
        yield from generate()
