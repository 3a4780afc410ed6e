#!/usr/bin/env python3
"""A request that waits does not return what is written after its user has lost the permission to read it, nor acquire a lock."""

import base64
import contextlib
import http.client
import json

from demo_cluster import DemoCluster, claim, does, main, wait_for

ADMIN, QUEUES, ETCD = 7070, 7072, 2379
SECRET = "written-later"
TOKENS = {}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


def begin(demo, user, port, method, path, body=None, headers=None):
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], port, timeout=120)
    body = None if body is None else json.dumps(body)
    connection.request(method, path, body, {"Authorization": f"Bearer {TOKENS[user]}", **(headers or {})})
    return connection


def as_root(demo, *request):
    with contextlib.closing(begin(demo, "root", *request)) as connection:
        response = connection.getresponse()
        text = response.read()
        claim(response.status == 200, f"{request} succeeds", text)
        return json.loads(text)


@contextlib.contextmanager
def revoked_during(demo, keyspace, *request):
    """Sends a request as a reader of `keyspace`, and runs the block, which writes SECRET, after that grant is revoked.

    The revocation takes a login, so the request has usually begun by then. If it has not, it is refused as well."""
    does(demo, "user", "grant", "alice", "read", keyspace)
    with contextlib.closing(begin(demo, "alice", *request)) as connection:
        does(demo, "user", "revoke", "alice", "read", keyspace)
        yield
        response = connection.getresponse()
        while line := response.readline().decode():
            claim(SECRET not in line and encoded(SECRET) not in line, f"{request} shows nothing after the revocation", line)


def users_are_made(demo):
    for stream in ("jobs", "log"):
        does(demo, "stream", "create", stream, "--partitions", "1")
    does(demo, "keyspace", "create", "orders", "--model", "events")
    for user in ("root", "alice"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "auth", "enable")
    for user in ("alice", "root"):
        demo.environment.update(COTERIE_USER=user, COTERIE_PASSWORD="secret")
        TOKENS[user] = does(demo, "user", "token").strip()


def feeds_end(demo):
    for path in ("feed?wait_ms=20000", "follow"):
        with revoked_during(demo, "main", ADMIN, "GET", f"/keyspaces/main/{path}"):
            as_root(demo, ETCD, "POST", "/v3/kv/put", {"key": encoded("k"), "value": encoded(SECRET)})


def election_observers_end(demo):
    name = {"name": encoded("election")}
    lease = as_root(demo, ETCD, "POST", "/v3/lease/grant", {"TTL": 3600})["ID"]
    with revoked_during(demo, "main", ETCD, "POST", "/v3/election/observe", name):
        as_root(demo, ETCD, "POST", "/v3/election/campaign", name | {"lease": lease, "value": encoded(SECRET)})


def lock_waiters_are_refused(demo):
    def contenders(name):
        keys = {"key": encoded(name + "/"), "range_end": encoded(name + "0")}
        return len(as_root(demo, ETCD, "POST", "/v3/kv/range", keys).get("kvs", []))

    does(demo, "user", "grant", "alice", "read", "main")
    for name, path in (("lock", "/v3/lock/lock"), ("office", "/v3/election/campaign")):
        held, waiting = (as_root(demo, ETCD, "POST", "/v3/lease/grant", {"TTL": 3600})["ID"] for _ in range(2))
        as_root(demo, ETCD, "POST", path, {"name": encoded(name), "lease": held})
        does(demo, "user", "grant", "alice", "write", "main", "--prefix", name)
        with contextlib.closing(begin(demo, "alice", ETCD, "POST", path, {"name": encoded(name), "lease": waiting})) as connection:
            wait_for("alice waits", lambda name=name: contenders(name) == 2)
            does(demo, "user", "revoke", "alice", "write", "main", "--prefix", name)
            as_root(demo, ETCD, "POST", "/v3/lease/revoke", {"ID": held})
            response = connection.getresponse()
            claim(response.status == 403, f"{path} is refused after its wait", response.read())
        wait_for("her key is deleted, so that the next client need not wait", lambda name=name: contenders(name) == 0)
    does(demo, "user", "revoke", "alice", "read", "main")


def streams_and_queues_end(demo):
    sqs = {"X-Amz-Target": "AmazonSQS.ReceiveMessage", "Content-Type": "application/x-amz-json-1.0"}
    for stream, *request in [
        ("log", ADMIN, "GET", "/streams/log/records?partition=0&from=end&wait_ms=20000"),
        ("jobs", ADMIN, "POST", "/queues/jobs/default/receive?wait_ms=20000&lock_ms=3600000", {}),
        ("jobs", QUEUES, "POST", "/v1/queues/jobs/receive?wait_ms=20000&lock_ms=3600000"),
        ("jobs", QUEUES, "POST", "/", {"QueueUrl": "http://queues/000000000000/jobs", "WaitTimeSeconds": 20}, sqs),
    ]:
        with revoked_during(demo, "streams", *request):
            as_root(demo, ADMIN, "POST", f"/streams/{stream}/records", {"records": [{"value": SECRET}]})
        as_root(demo, ADMIN, "POST", "/queues/jobs/default/receive?max=10&lock_ms=3600000", {})


def event_readers_end(demo):
    for stream, path in (("a", "read?wait_ms=20000&"), ("b", "follow?")):
        with revoked_during(demo, "orders", ADMIN, "GET", f"/events/orders/{path}stream={stream}"):
            writes = [{"stream": stream, "events": [{"type": SECRET, "data": {}}]}]
            as_root(demo, ADMIN, "POST", "/events/orders/append", {"writes": writes})


if __name__ == "__main__":
    main(users_are_made, feeds_end, election_observers_end, lock_waiters_are_refused, streams_and_queues_end, event_readers_end,
         cluster=DemoCluster(nodes=1))
