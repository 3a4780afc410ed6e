#!/usr/bin/env python3
"""Every kind of object is backed up with work in flight, and that work goes on in the cluster that the backup is restored into.

Each kind is a generator: it starts its work in the source, yields, and receives the restored cluster."""

import http.server
import json
import queue
import tempfile
import threading
import urllib.request
import uuid
from pathlib import Path

import grpc
import psycopg2

from demo_cluster import NETWORK, DemoCluster, claim, main, run, wait_for
from support.redis_client import plain_redis

HOST = f"{NETWORK}.1"  # of both clusters, one after the other
SUBSCRIPTIONS = "/event_store.client.persistent_subscriptions.PersistentSubscriptions"
TOTALS = "SELECT customer, sum(cents) AS cents FROM purchase GROUP BY 1"


def does(demo, *words, stdin=""):
    done = demo.coterie(*words, stdin=stdin)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
    return done.out


def request(path, body=None):
    with urllib.request.urlopen(f"http://{HOST}:{path}", body, timeout=120) as response:
        return json.load(response)


def redis_client(keyspace):
    client = plain_redis(host=HOST, socket_timeout=120, decode_responses=True, single_connection_client=True)
    client.execute_command("COTERIE", "USE", keyspace)
    return client


def sql(text):
    done = run("psql", "-X", "-qAt", "-h", HOST, "-U", "postgres", "-c", text, "postgres")
    claim(done.code == 0, text, done)
    return done.out.strip()


def leases(demo):
    lease = demo.done("lease", "grant", 100_000).split()[1]
    demo.done("put", f"--lease={lease}", "service", "up")
    demo = yield
    claim("TTL(100000)" in demo.done("lease", "keep-alive", "--once", lease), "the lease is renewed")
    claim(demo.get("service") == {"service": "up"}, "it has its key")
    demo.done("lease", "revoke", lease)
    claim(not demo.get("service"), "and takes the key with it")


def redis_objects(demo):
    does(demo, "keyspace", "create", "cache", "--replication", "raft", "--replicas", 1)
    wait_for("the keyspace is served", lambda: redis_client("cache").set("session", "ann", pxat=4102444800000))
    client = redis_client("cache")
    client.execute_command("FUNCTION", "LOAD", "#!lua name=shop\nredis.register_function('twice', function(k, a) return 2 * a[1] end)")
    script = client.script_load("return 7")
    for number in (1, 2):
        client.xadd("jobs", {"n": number}, id=f"{number}-1")
    client.xgroup_create("jobs", "workers", 0)
    client.xreadgroup("workers", "ann", {"jobs": ">"}, count=1)
    client.sadd("large", *range(3000))
    client.unlink("large")  # its members are removed in the background
    yield
    client = redis_client("cache")
    claim(client.execute_command("PEXPIRETIME", "session") == 4102444800000, "a key has its deadline")
    claim((client.execute_command("FCALL", "twice", 0, 21), client.evalsha(script, 0)) == (42, 7), "functions and scripts run")
    pending, new = (client.xreadgroup("workers", "ann", {"jobs": start})[0][1] for start in ("0", ">"))
    claim((pending, new) == ([("1-1", {"n": "1"})], [("2-1", {"n": "2"})]), "a group has its pending entry and its position", pending, new)
    client.sadd("large", "new")
    claim(client.smembers("large") == {"new"}, "deleted members stay deleted")


def queues(demo):
    wait_for("a stream is created", lambda: demo.coterie("stream", "create", "jobs", "--partitions", 1).code == 0)

    def receive():
        return request("7072/v1/queues/jobs/receive?max=9&wait_ms=500&lock_ms=3600000", b"")["messages"]

    for body, verdict in ((b"done", "ack"), (b"poison", "reject"), (b"unacknowledged", None)):
        request("7072/v1/queues/jobs/messages", body)
        receipt = wait_for("it is delivered", receive)[0]["receipt"]
        if verdict:
            request(f"7072/v1/queues/jobs/{verdict}?receipt={receipt}", b"why")
    request("7072/v1/queues/jobs/messages?delay_ms=3600000", b"delayed")
    claim(not receive(), "a delayed message is held back")
    request("7072/v1/queues/jobs/messages", b"waiting")
    yield
    given = []
    wait_for("open messages are delivered", lambda: given.extend(receive()) or len(given) >= 2, evidence=lambda: given)
    claim(sorted(one["body"] for one in given) == ["unacknowledged", "waiting"], "and no others", given)
    claim(request(f"7072/v1/queues/jobs/ack?receipt={given[0]['receipt']}", b"") == {"refused": []}, "they can be acknowledged")
    claim(request("7072/v1/queues/jobs")["postponed"] == 1, "the delayed one still waits")
    claim([one["body"] for one in request("7072/v1/queues/jobs/dead")["messages"]] == ["poison"], "and so does the dead letter")


def consumer_groups(demo):
    def consume(count):
        done = run("kcat", "-b", HOST, "-G", "billing", "clicks", "-c", count, "-q", "-X", "auto.offset.reset=earliest",
                   "-X", f"client.id=a{'é' * 40}")
        return done.out.split()

    does(demo, "keyspace", "create", "archive", "--model", "stream", "--replicas", 1)  # sorts before `streams`, which lists its topic
    wait_for("a topic is created", lambda: demo.coterie("stream", "create", "clicks", "--partitions", 1, "--keyspace", "archive").code == 0)
    does(demo, "stream", "produce", "clicks", "one", "two")
    claim(consume(2) == ["one", "two"], "a group consumes")
    does(demo, "stream", "produce", "clicks", "three")
    demo = yield
    does(demo, "stream", "produce", "clicks", "four")
    claim((read := consume(2)) == ["three", "four"], "the group goes on at its offset", read)


def field(number, value):
    """A protobuf field of under 128 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value


def event_subscriptions(demo):
    def append(cluster, number):
        does(cluster, "events", "append", "eventstore", "order-1", "Placed", f"event-{number}", "--id", uuid.UUID(int=number))

    def subscribe(channel, count):
        """The numbers of the first events that are delivered, and the call with its queue of requests."""
        requests = queue.Queue()
        requests.put(field(1, field(1, field(3, b"order-1")) + field(2, b"shipping") + bytes([3 << 3, 10])))
        call = channel.stream_stream(f"{SUBSCRIPTIONS}/Read")(iter(requests.get, None), timeout=300)
        next(call)  # the confirmation
        return sorted(int(next(call).partition(b"event-")[2][:1]) for _ in range(count)), requests, call

    does(demo, "keyspace", "create", "eventstore", "--model", "events", "--replicas", 1)
    wait_for("the keyspace is served", lambda: demo.coterie("events", "read", "eventstore").code == 0)
    for number in (1, 2):
        append(demo, number)
    with grpc.insecure_channel(f"{HOST}:2113") as channel:
        settings = field(3, bytes([5 << 3, 10, 13 << 3, 1]))  # ten retries, round robin
        source = field(4, field(1, field(3, b"order-1")) + field(3, b""))
        channel.unary_unary(f"{SUBSCRIPTIONS}/Create")(field(1, field(2, b"shipping") + settings + source), timeout=120)
        _, requests, _call = subscribe(channel, 2)
        requests.put(field(2, field(2, field(2, str(uuid.UUID(int=1)).encode()))))
        wait_for("one event is acknowledged and one in flight",
                 lambda: request("7070/events/eventstore/subscriptions")["subscriptions"][0]["given"] == 1)
        demo = yield
    append(demo, 3)
    with grpc.insecure_channel(f"{HOST}:2113") as channel:
        claim((numbers := subscribe(channel, 2)[0]) == [2, 3], "the subscription delivers what was not acknowledged", numbers)


def tables_views_and_feeds(demo):
    def total(cluster):
        return cluster.coterie("view", "get", "totals", "1").out.strip()

    wait_for("SQL is served", lambda: run("psql", "-X", "-h", HOST, "-U", "postgres", "-c", "SELECT 1", "postgres").code == 0)
    sql("CREATE TABLE purchase (id serial PRIMARY KEY, customer int, cents int); INSERT INTO purchase (customer, cents) VALUES (1, 100)")
    does(demo, "view", "create", "totals", "--from", "postgres", "--as", TOTALS)
    does(demo, "view", "create", "counters", "--from", "main", "--as", "SELECT count(*) AS n FROM main WHERE key LIKE 'counter%'")
    demo.done("put", "counter1", "1")
    uncommitted = psycopg2.connect(host=HOST, user="postgres", dbname="postgres")
    with uncommitted.cursor() as cursor:
        cursor.execute("INSERT INTO purchase (customer, cents) VALUES (1, 5000) RETURNING id")
        (used,) = cursor.fetchone()
    demo = yield
    claim(int(sql("INSERT INTO purchase (customer, cents) VALUES (1, 20) RETURNING id")) > used, "the sequence repeats no value")
    claim(sql("SELECT sum(cents) FROM purchase") == "120", "an open transaction left nothing")
    wait_for("a view counts each row once", lambda: total(demo) == '{"customer":1,"cents":120}', evidence=lambda: total(demo))
    position = request("7070/keyspaces/main/feed?from=now")["next"]
    demo.done("put", "counter2", "2")
    claim("counter2" in does(demo, "feed", "main", "--from", position, "--count", 1), "a feed tells new changes")
    wait_for("a view of keys follows them", lambda: demo.coterie("view", "get", "counters", "all").out.strip() == '{"n":2}')


class Payments(http.server.BaseHTTPRequestHandler):
    """Asks to be called later until `available` is set, and records the idempotency keys."""

    available, keys = False, set()

    def do_POST(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.keys.add(self.headers["Idempotency-Key"])
        self.send_response(200 if self.available else 429)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def sagas(demo):
    def add(key):
        return {"id": key, "keys": [{"op": "add", "key": key, "amount": 1}]}

    pay = {"id": "pay", "http": {"url": f"http://{NETWORK}.100:8000/"}, "retry": {"maxAttempts": 1000, "maxBackoff": "2s"}}
    definition = json.dumps({"saga": "order", "steps": [add("begun"), pay, add("paid")]})
    with http.server.ThreadingHTTPServer((f"{NETWORK}.100", 8000), Payments) as service:
        threading.Thread(target=service.serve_forever, daemon=True).start()
        wait_for("sagas are served", lambda: demo.coterie("saga", "apply", "-", stdin=definition).code == 0)
        does(demo, "saga", "start", "order", "--id", "o1")
        wait_for("the saga is calling", lambda: Payments.keys)
        demo = yield
        Payments.available = True
        wait_for("it completes", lambda: request("7070/keyspaces/sagas/sagas/o1")["state"] == "completed")
        claim(does(demo, "kv", "scan", "sagas").split() == ["begun", "1", "paid", "1"], "each step ran once")
        claim(len(Payments.keys) == 1, "the service saw one idempotency key", Payments.keys)
        service.shutdown()


def users(demo):
    def may_read(path):
        done = run("curl", "-sS", "-o", "/dev/null", "-w", "%{http_code}", "-u", "ann:secret", f"http://{HOST}:7070/{path}")
        return done.out != "403"

    for name in ("root", "ann"):
        does(demo, "user", "add", name, "--new-password-file", "-", stdin="secret\n")
    for name in ("dropped", "kept", "replaced"):
        does(demo, "keyspace", "create", name, "--replication", "raft", "--replicas", 1)
    does(demo, "view", "create", "live", "--mode", "live", "--from", "main", "--as", "SELECT count(*) AS n FROM main")
    for name in ("dropped", "kept", "replaced", "live", "totals"):
        does(demo, "user", "grant", "ann", "read", name)
    demo = yield
    does(demo, "keyspace", "drop", "dropped", "--yes")
    does(demo, "keyspace", "drop", "kept", "--yes", "--keep-grants")
    does(demo, "view", "drop", "live")
    for name in ("dropped", "kept", "live"):
        does(demo, "keyspace", "create", name, "--replication", "raft", "--replicas", 1)
    does(demo, "backup", "create", demo.path / "replaced", "--keyspace", "replaced")
    does(demo, "backup", "restore", demo.path / "replaced", "--replace")
    does(demo, "auth", "enable")
    allowed = [name for name in ("dropped", "kept", "replaced", "live", "totals") if may_read(f"keyspaces/{name}/feed?from=now")]
    claim(allowed == ["kept", "replaced", "totals"], "grants come back, and go with what they name", allowed)


def half_built_views(demo):
    """A backup may hold a view's unfinished successor. A restore under the successor's name gives the same keyspace."""
    demo = yield
    does(demo, "backup", "create", demo.path / "view", "--keyspace", "totals")
    sql("UPDATE purchase SET cents = 2 * cents")
    does(demo, "backup", "restore", demo.path / "view", "--keyspace", "totals", "--as", "totals--next")
    wait_for("the successor takes the name", lambda: len(request("7070/views/totals")["views"]) == 1)
    claim(does(demo, "view", "get", "totals", "1", "--after", "now", "--wait", 30).strip() == '{"customer":1,"cents":240}', "and is right")


def databases():
    return {each["name"]: each["redis_database"] for each in request("7070/keyspaces")["keyspaces"] if "--" not in each["name"]}


def work_goes_on_after_a_restore():
    kinds = (leases, redis_objects, queues, consumer_groups, event_subscriptions, tables_views_and_feeds, half_built_views, sagas, users)
    with tempfile.TemporaryDirectory(prefix="coterie-restore-") as home:
        key = Path(home) / "key"
        key.write_text("0123456789abcdef" * 4)
        backup = Path(home) / "backup", "--key-file", key
        with DemoCluster(nodes=1) as source:
            started = [kind(source) for kind in kinds]
            for work in started:
                next(work)
            numbers = databases()
            does(source, "backup", "create", *backup)
        with DemoCluster(nodes=1) as target:
            restored = target.coterie("backup", "restore", *backup, "--everything")
            claim(restored.code == 0 and not restored.err, "everything is restored, without a warning", restored)
            claim(databases() == numbers, "with its Redis database number", databases(), numbers)
            for work in started:
                try:
                    work.send(target)
                except StopIteration:
                    print(f"        {work.__name__}", flush=True)


if __name__ == "__main__":
    main(work_goes_on_after_a_restore)
