"""The places that hold a marker: at least two of each data model, so that a grant on one can be told from a grant on all."""

import base64
import contextlib
import json
import re
import time
import urllib.parse
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

import grpc
import psycopg2

from claims import wait_for
from golden import cql as cql_wire
from golden.checks import field
from golden.v12.clients import HOST, coterie, redis, request, s3, signed, sqs, web
from protocols.kafka.kafka_wire import Broker, batch

PAIR = ("one", "two")
REDIS_DATABASES = {"redis": 0, "cart": 9}
KEYSPACES = ("main", "redis", "cart", "ranges", "shop", "wide", "streams", "eventstore", "coterie-files", "coterie-mesh", "sagas", "source",
             "copy")
QUEUE_PARTITIONS = 4
SERVICE_ADDRESS = "127.0.0.77"
ARN = "arn:aws:{}:us-east-1:000000000000:{}"
SAGA = {"saga": "order", "steps": [{"id": "pay", "signal": "paid"}]}


def marker(name):
    return "SECRET" + re.sub(r"\W", "", name).upper() + "END"


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def contains(output, text):
    """In plain text, in hexadecimal, or in Base64 at any alignment."""
    data = text.encode()
    shifted = (base64.b64encode(bytes(shift) + data).decode()[4:-4] for shift in range(3))
    return any(form in output for form in (text, data.hex(), data.hex().upper(), *shifted))


def attempt(call, *arguments):
    """The response or the error, as text."""
    try:
        return repr(call(*arguments))
    except psycopg2.Error as error:
        return f"{error.pgcode} {error}"
    except (OSError, grpc.RpcError) as error:
        return str(error)


def etcd(user, path, /, **body):
    login = json.dumps({"name": user, "password": f"{user}-password"}).encode()
    token = json.loads(request(2379, "POST", "/v3/auth/authenticate", login, {}))["token"]
    return request(2379, "POST", f"/v3/{path}", json.dumps(body).encode(), {"Authorization": token})


def connect(user, database="shop"):
    connection = psycopg2.connect(host=HOST, user=user, password=f"{user}-password", dbname=database)
    connection.autocommit = True
    return connection


def sql(user, *statements, database="shop"):
    with contextlib.closing(connect(user, database)) as connection:
        cursor, rows = connection.cursor(), []
        for statement in statements:
            cursor.execute(statement)
            rows += cursor.fetchall() if cursor.description else []
        return rows, connection.notices


def cql(user, statement):
    return cql_wire.execute(statement, user, host=HOST)


def broker(user):
    return Broker(HOST, login=(user, f"{user}-password"))


def produce(topic, user, value):
    return broker(user).produce(topic, batch([(int(time.time() * 1000), None, value.encode())]))


def fetch(topic, user, partitions=1):
    return [broker(user).fetch(topic, partition=partition) for partition in range(partitions)]


def kurrent(user, method, *messages):
    login = [("authorization", f"Basic {encoded(f'{user}:{user}-password')}")]
    with grpc.insecure_channel(f"{HOST}:2113", [("grpc.enable_http_proxy", 0)]) as channel:
        return list(channel.stream_stream(f"/event_store.client.streams.Streams/{method}")(iter(messages), timeout=120, metadata=login))


def read_events(stream, user):
    """Without a stream, all of them."""
    source = field(1, field(1, field(3, stream.encode())) + field(3, b"")) if stream else field(2, field(2, b""))
    return kurrent(user, "Read", field(1, source + b"\x28\xff\x7f" + field(8, b"") + field(9, field(2, b""))))


def append_event(stream, user, value):
    write = {"stream": stream, "expected": "any", "events": [{"type": "Noted", "data": value}]}
    return web(7070, "POST", "/events/eventstore/append", {"writes": [write]}, user)


def sns(user, action, **fields):
    body = urllib.parse.urlencode({"Action": action, "Version": "2010-03-31", **fields}).encode()
    return signed("sns", "POST", "/", body, {"content-type": "application/x-www-form-urlencoded"}, user)


def register(user, instance):
    service = {"ID": instance, "Name": "web", "Address": SERVICE_ADDRESS, "Port": 8080}
    return web(8500, "PUT", "/v1/agent/service/register", service, user)


def transaction(keyspace, user, **operation):
    return web(7070, "POST", f"/keyspaces/{keyspace}/txn", {"operations": [operation]}, user)


@dataclass(frozen=True)
class Place:
    name: str
    keyspace: str
    key: str  # the prefix that a grant on the keyspace needs for it
    read: Callable  # with a user; it shows the marker and all that was written
    write: Callable  # with a user and a text; it keeps the marker

    @property
    def marker(self):
        return marker(self.name)


def key_places(name):
    def etcd_read(user):
        return etcd(user, "kv/range", key=encoded(f"{name}/"), range_end=encoded(f"{name}0"))

    yield Place(f"etcd {name}", "main", name, etcd_read,
                lambda user, text: etcd(user, "kv/put", key=encoded(f"{name}/{text}"), value=encoded(text)))
    for keyspace, database in REDIS_DATABASES.items():
        yield Place(f"{keyspace} {name}", keyspace, name, lambda user, database=database: redis(database, f"HGETALL {name}", user=user),
                    lambda user, text, database=database: redis(database, f"HSET {name} {text} {text}", user=user))
    # These keys hold their markers, and one of them is the border of a shard.
    yield Place(f"ranges {name}", "ranges", name,
                lambda user: web(7070, "GET", f"/keyspaces/ranges/keys?prefix={name}/", user=user),
                lambda user, text: transaction("ranges", user, op="put", key=f"{name}/{text}", value=text))
    yield Place(f"consul {name}", "coterie-mesh", f"kv/{name}", lambda user: web(8500, "GET", f"/v1/kv/{name}/?recurse", user=user),
                lambda user, text: web(8500, "PUT", f"/v1/kv/{name}/{text}", text.encode(), user))


def other_places(name):
    yield Place(f"sql {name}", "shop", "", lambda user: sql(user, f"TABLE {name}"),
                lambda user, text: sql(user, f"INSERT INTO {name} VALUES ('{text}')"))
    yield Place(f"cql {name}", "wide", name, lambda user: cql(user, f"SELECT value FROM wide.{name}"),
                lambda user, text: cql(user, f"INSERT INTO wide.{name} (value) VALUES ('{text}')"))
    yield Place(f"topic {name}", "streams", name, partial(fetch, name), partial(produce, name))
    yield Place(f"events {name}", "eventstore", name, partial(read_events, name), partial(append_event, name))
    yield Place(f"bucket {name}", "coterie-files", f"{name}/", lambda user: s3("GET", f"{name}?list-type=2", user=user),
                lambda user, text: s3("PUT", f"{name}/{text}", text.encode(), user))


PLACES = {place.name: place for place in [
    *(place for name in PAIR for place in (*key_places(name), *other_places(name))),
    # A policy hides this row of the table `one` from every role.
    Place("sql hidden", "shop", "", lambda user: sql(user, "SELECT value FROM one WHERE is_hidden"),
          lambda user, text: sql(user, f"INSERT INTO one VALUES ('{text}', true)")),
    Place("queue", "streams", "jobs", partial(fetch, "jobs", partitions=QUEUE_PARTITIONS),
          lambda user, text: web(7072, "POST", "/v1/queues/jobs/messages", text.encode(), user)),
    Place("sns", "streams", "news", partial(fetch, "news-inbox", partitions=QUEUE_PARTITIONS),
          lambda user, text: sns(user, "Publish", TopicArn=ARN.format("sns", "news"), Message=text)),
    Place("service", "coterie-mesh", "service/web", lambda user: web(8500, "GET", "/v1/catalog/service/web", user=user), register),
    Place("tree", "coterie-files", "tree/", lambda user: web(9870, "GET", "/webhdfs/v1/tree?op=LISTSTATUS", user=user),
          lambda user, text: web(9870, "PUT", f"/webhdfs/v1/tree/{text}?op=CREATE", text.encode(), user)),
    Place("saga", "sagas", "", lambda user: web(7070, "GET", "/keyspaces/sagas/sagas", user=user),
          lambda user, text: web(7070, "POST", "/keyspaces/sagas/sagas", {"saga": "order", "id": text, "input": text}, user)),
    Place("source", "source", "", lambda user: web(7070, "GET", "/keyspaces/source/keys", user=user),
          lambda user, text: transaction("source", user, op="put", key=text, value=text)),
]}
# The view `copy` has the rows of `source`, and grants of its own.
VIEW = "copy"


def places_in(keyspace, key=""):
    """The names of the places that a grant on a prefix covers."""
    return {name for name, place in PLACES.items() if keyspace in ("*", place.keyspace) and place.key.startswith(key)}


def create_places():
    coterie("keyspace", "create", "cart", "--replication", "leaderless", "--redis-database", str(REDIS_DATABASES["cart"]))
    for keyspace, *options in (("ranges", "--replication", "raft", "--partition", "range", "--split-at", f"two/{marker('ranges two')}"),
                               ("source", "--replication", "raft"), ("eventstore", "--model", "events")):
        coterie("keyspace", "create", keyspace, *options, "--redis-database", "none")
    sql("root", "CREATE DATABASE shop", database="postgres")
    cql("root", "CREATE KEYSPACE wide WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    for name in PAIR:
        sql("root", f"CREATE TABLE {name} (value text PRIMARY KEY, is_hidden bool DEFAULT false)")
        cql("root", f"CREATE TABLE wide.{name} (value text PRIMARY KEY, note text)")
        coterie("stream", "create", name, "--partitions", "1")
        s3("PUT", name)
    sql("root", "ALTER TABLE one ENABLE ROW LEVEL SECURITY", "CREATE POLICY shown ON one USING (NOT is_hidden)")
    for queue in ("jobs", "news-inbox"):
        sqs("CreateQueue", QueueName=queue)
    sns("root", "CreateTopic", Name="news")
    sns("root", "Subscribe", TopicArn=ARN.format("sns", "news"), Protocol="sqs", Endpoint=ARN.format("sqs", "news-inbox"))
    coterie("fs", "mb", "s3://tree", "--tree")
    coterie("saga", "apply", "-", stdin=json.dumps(SAGA))
    coterie("view", "create", VIEW, "--from", "source", "--as", "SELECT key, value FROM source")
    coterie("status", "--wait", "healthy", "--timeout", "300s")


def plant_markers():
    for place in PLACES.values():
        def is_planted(place=place):
            return contains(attempt(place.read, "root"), place.marker) or not attempt(place.write, "root", place.marker)

        wait_for(f"{place.name} has its marker", is_planted, evidence=partial(attempt, place.write, "root", place.marker))
    sql("root", "ANALYZE")
