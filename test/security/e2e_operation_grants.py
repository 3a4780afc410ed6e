#!/usr/bin/env python3
"""Every operation of etcd, SQS, the HTTP API of queues and KurrentDB, from a user without grants and from users with a single one."""

import base64
import contextlib
import http.client
import json
import re
import sys

from demo_cluster import BINARY, HERE, DemoCluster, claim, does, main, wait_for
from software import fetched

PACKAGES = BINARY.parent / "kurrent_clients"
fetched(["python"], PACKAGES)
sys.path.insert(0, str(PACKAGES / "python/lib"))

import grpc  # noqa: E402
from kurrentdbclient.protos.v1 import persistent_pb2 as persistent  # noqa: E402
from kurrentdbclient.protos.v1 import streams_pb2 as streams  # noqa: E402

DOORS = HERE.parent / "src/door"
ETCD, QUEUES, KURRENT = 2379, 7072, 2113
# All operations name keys, queues and streams that begin with "k". The grants are on that prefix, except those of the last three users.
GRANTS = {
    "ungranted": None,
    "reader": ("read", "--prefix", "k"),
    "writer": ("write", "--prefix", "k"),
    "manager": ("admin", "--prefix", "k"),
    "editor": ("read,write", "--prefix", "k"),
    "outsider": ("read,write,admin", "--prefix", "x"),
    "reads_all": ("read",),
    "writes_all": ("write",),
}
ALL, NOBODY, READ_ALL, WRITE_ALL = set(GRANTS), set(), {"reads_all"}, {"writes_all"}
READ, WRITE, ADMIN = {"reader", "editor"} | READ_ALL, {"writer", "editor"} | WRITE_ALL, {"manager"}
TOKENS = {}


def encoded(text):
    return base64.b64encode(text.encode()).decode()


@contextlib.contextmanager
def request(demo, user, port, method, path, body=None, headers=None):
    with contextlib.closing(http.client.HTTPConnection(demo.nodes["n1"]["address"], port, timeout=120)) as connection:
        body = None if body is None else json.dumps(body)
        connection.request(method, path, body, {"Authorization": f"Bearer {TOKENS[user]}", **(headers or {})})
        yield connection.getresponse()


def first_message(demo, user, port, method, *messages):
    """The first response of a gRPC call as text, or the name of its status."""
    with grpc.insecure_channel(f"{demo.nodes['n1']['address']}:{port}") as channel:
        responses = channel.stream_stream(method)(iter(messages), timeout=120, metadata=[("authorization", f"Bearer {TOKENS[user]}")])
        try:
            return f"OK {next(responses, b'')}"
        except grpc.RpcError as error:
            return error.code().name


def check(operation, allowed, responses, denial):
    found = {user for user, response in responses.items() if not re.search(denial, response)}
    claim(found == allowed, f"{operation} is for {allowed or 'root'}", *responses.items())


def users_are_made(demo):
    for user in ("root", *GRANTS):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
        for keyspace in ("main", "streams", "eventstore") if GRANTS.get(user) else ():
            does(demo, "user", "grant", user, GRANTS[user][0], keyspace, *GRANTS[user][1:])
    does(demo, "auth", "enable")
    for user in ("root", *GRANTS):
        TOKENS[user] = does(demo, "user", "token", "--user", user, "--password-file", "-", stdin="secret\n").strip()


def etcd_operations(key, lease, leader):
    """The method, a request, and the users who are allowed. `key` has `lease`, and `leader` leads an election."""
    put, everything = {"key": key}, {"key": encoded("\0"), "range_end": encoded("\0")}
    nested = {"failure": [{"request_txn": {"success": [{"request_put": {"key": encoded("other")}}]}}]}
    administration = (
        "MemberAdd MemberRemove MemberUpdate MemberPromote Hash HashKV Defragment MoveLeader Downgrade Snapshot AuthEnable AuthDisable "
        "AuthStatus UserAdd UserGet UserList UserDelete UserChangePassword UserGrantRole UserRevokeRole RoleAdd RoleGet RoleList "
        "RoleDelete RoleGrantPermission RoleRevokePermission"
    )
    return [
        ("Range", put, READ),
        ("Range", everything, READ_ALL),
        ("Watch", {"create_request": put}, READ),
        ("Watch", {"create_request": everything}, READ_ALL),
        ("Put", put, WRITE),
        ("Put", put | {"prev_kv": True}, READ & WRITE),
        ("Put", {"key": encoded("x"), "lease": lease}, WRITE_ALL),
        ("DeleteRange", put, WRITE),
        ("DeleteRange", put | {"prev_kv": True}, READ & WRITE),
        ("Txn", {"compare": [put]}, READ),
        ("Txn", {"failure": [{"request_range": put}]}, READ),
        ("Txn", {"compare": [put], "success": [{"request_put": put}]}, READ & WRITE),
        ("Txn", nested, WRITE_ALL),
        ("Compact", {"revision": 1}, WRITE_ALL),
        ("LeaseGrant", {"TTL": 60}, ALL),
        ("LeaseKeepAlive", {"ID": lease}, ALL),
        ("LeaseLeases", {}, ALL),
        ("LeaseTimeToLive", {"ID": lease, "keys": True}, READ),
        ("LeaseRevoke", {"ID": lease}, WRITE),
        ("Lock", {"name": encoded("k-lock"), "lease": lease}, READ & WRITE),
        ("Unlock", put, WRITE),
        ("Campaign", {"name": encoded("k-office"), "lease": lease}, READ & WRITE),
        ("Leader", {"name": leader["name"]}, READ),
        ("Observe", {"name": leader["name"]}, READ),
        ("Proclaim", {"leader": leader}, READ & WRITE),
        ("Resign", {"leader": leader}, READ & WRITE),
        ("Authenticate", {"name": "ungranted", "password": "secret"}, ALL),
        ("MemberList", {}, ALL),
        ("Status", {}, ALL),
        ("Alarm", {"action": "GET"}, ALL),
        ("Alarm", {"action": "DEACTIVATE", "alarm": "NOSPACE"}, NOBODY),
        ("UserGet", {"name": "reader"}, {"reader"}),
        *((method, {}, NOBODY) for method in administration.split()),
    ]


def each_etcd_method_needs_its_grant(demo):
    paths = {method: path for path, method in re.findall(r'\("(/v3/\S+)", "\S+", "(\w+)"', (DOORS / "etcd/gateway_paths.inc").read_text())}

    def call(user, method, body):
        with request(demo, user, ETCD, "POST", paths[method], body) as response:
            return response.readline().decode()

    key = encoded("k")
    office = json.loads(call("root", "LeaseGrant", {"TTL": 3600}))["ID"]
    leader = json.loads(call("root", "Campaign", {"name": encoded("k-election"), "lease": office}))["leader"]
    lease = 1
    operations = etcd_operations(key, lease, leader)
    for method, body, allowed in operations:
        responses = {}
        for user in GRANTS:
            if lease in (body.get("ID"), body.get("lease")):
                call("root", "LeaseGrant", {"ID": lease, "TTL": 3600})
                claim("header" in call("root", "Put", {"key": key, "lease": lease}), "the lease has the key")
            responses[user] = call(user, method, body)
            if "lease" in body:
                call("root", "LeaseRevoke", {"ID": lease})
        check(f"{method} {body}", allowed, responses, "permission denied")
    grpc_only = {"/etcdserverpb.KV/RangeStream": READ} | {f"/grpc.health.v1.Health/{method}": ALL for method in ("Check", "List", "Watch")}
    for method, allowed in grpc_only.items():
        check(method, allowed, {user: first_message(demo, user, ETCD, method, b"\x0a\x01k") for user in GRANTS}, "PERMISSION_DENIED")
    served = set(re.findall(r'\{"/[\w.]+/(\w+)", Need', (DOORS / "etcd/guard.cc").read_text()))
    tested = {method for method, _, _ in operations} | {method.rsplit("/", 1)[1] for method in grpc_only}
    claim(tested == served, "the table has every method", tested ^ served)


def create_queue(demo, name):
    def created():
        with request(demo, "root", QUEUES, "PUT", f"/v1/queues/{name}") as response:
            return response.status < 300

    wait_for(f"the queue {name} exists", created)


def each_sqs_action_needs_its_grant(demo):
    def call(user, action, fields):
        create_queue(demo, "k")
        headers = {"X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"}
        body = {"QueueUrl": "http://queues/000000000000/k", "QueueName": "k", "MessageBody": "m", **fields}
        with request(demo, user, QUEUES, "POST", "/", body, headers) as response:
            return f"{response.status} {response.read().decode()}"

    table = [
        (READ, "ChangeMessageVisibility ChangeMessageVisibilityBatch DeleteMessage DeleteMessageBatch ReceiveMessage"),
        (READ, "GetQueueAttributes GetQueueUrl ListDeadLetterSourceQueues ListQueueTags"),
        (WRITE, "SendMessage SendMessageBatch"),
        (ADMIN, "CreateQueue DeleteQueue PurgeQueue SetQueueAttributes TagQueue UntagQueue"),
        (NOBODY, "AddPermission RemovePermission CancelMessageMoveTask ListMessageMoveTasks StartMessageMoveTask"),  # not supported
    ]
    expected = {action: users for users, actions in table for action in actions.split()}
    served = set(re.findall(r'SqsAction\{"(\w+)"', (DOORS / "queues/sqs.cc").read_text()))
    claim(expected.keys() | {"ListQueues"} == served, "the table has every action", expected.keys() ^ served)
    for action, allowed in expected.items():
        check(action, allowed, {user: call(user, action, {}) for user in GRANTS}, "AccessDenied" if allowed else "UnsupportedOperation")
    check("listing the queue", READ, {user: call(user, "ListQueues", {}) for user in GRANTS}, '^200 (?!.*/k")')
    for target in ("k-dead", "x-dead"):  # that needs admin on the one queue and write on the other
        create_queue(demo, target)
        policy = json.dumps({"deadLetterTargetArn": f"arn:aws:sqs:coterie:000000000000:{target}", "maxReceiveCount": 3})
        for action in ("CreateQueue", "SetQueueAttributes"):
            responses = {user: call(user, action, {"Attributes": {"RedrivePolicy": policy}}) for user in GRANTS}
            check(f"{action} with the dead-letter queue {target}", NOBODY, responses, "AccessDenied")


def each_queue_route_needs_its_grant(demo):
    def status(user, method, path):
        create_queue(demo, "k")
        with request(demo, user, QUEUES, method, path) as response:
            return str(response.status)

    routes = {("", "GET"): READ, ("", "PUT"): ADMIN, ("", "DELETE"): ADMIN, ("messages", "POST"): WRITE, ("dead", "GET"): READ}
    routes |= {(verb, "POST"): READ for verb in ("receive", "ack", "extend", "release", "reject", "redrive")}
    served = set(re.findall(r'Verb\{"(\w*)", "(\w+)"', (DOORS / "queues/plain.cc").read_text()))
    claim(routes.keys() == served, "the table has every route", routes.keys() ^ served)
    for (verb, method), allowed in routes.items():
        check(f"{method} {verb}", allowed, {user: status(user, method, f"/v1/queues/k/{verb}".rstrip("/")) for user in GRANTS}, "403")
    check("following", READ, {user: status(user, "GET", "/v1/streams/k") for user in GRANTS}, "403")


def kurrent_operations(name):
    """The method, its request, and whether it reads. An empty name stands for $all."""
    stream = {"stream_identifier": {"stream_name": name}} if name else {"all": {}}
    group = {"group_name": "g", **stream}
    source = {"stream": stream | {"start": {}}} if name else {"all": {"start": {}}}
    listed = {"list_for_stream": {"stream": {"stream_name": name}} if name else {"all": {}}}
    operations = [
        ("Streams/Read", streams.ReadReq(options=source | {"count": 1}), True),
        ("Streams/Read", streams.ReadReq(options=source | {"subscription": {}}), True),
        ("PersistentSubscriptions/Create", persistent.CreateReq(options=source | {"group_name": "g"}), False),
        ("PersistentSubscriptions/Update", persistent.UpdateReq(options=source | {"group_name": "g"}), False),
        ("PersistentSubscriptions/Read", persistent.ReadReq(options=group), True),
        ("PersistentSubscriptions/GetInfo", persistent.GetInfoReq(options=group), True),
        ("PersistentSubscriptions/List", persistent.ListReq(options=listed), True),
        ("PersistentSubscriptions/ReplayParked", persistent.ReplayParkedReq(options=group), False),
        ("PersistentSubscriptions/Delete", persistent.DeleteReq(options=group), False),
    ]
    if not name:
        return [*operations, ("PersistentSubscriptions/List", persistent.ListReq(options={"list_all_subscriptions": {}}), True)]
    target = stream | {"any": {}}
    return [
        *operations,
        ("Streams/Append", streams.AppendReq(options=target), False),
        ("Streams/BatchAppend", streams.BatchAppendReq(options=target, is_final=True, correlation_id={"structured": {}}), False),
        ("Streams/Delete", streams.DeleteReq(options=target), False),
        ("Streams/Tombstone", streams.TombstoneReq(options=target), False),
    ]


def each_kurrent_method_needs_its_grant(demo):
    def responses(method, message):
        package = "streams" if method.startswith("Streams") else "persistent_subscriptions"
        return {user: first_message(demo, user, KURRENT, f"/event_store.client.{package}.{method}", message) for user in GRANTS}

    # A stream, its metadata, an index and $all.
    for name, readers, writers in ((b"k", READ, WRITE), (b"$$k", READ, WRITE), (b"$ce-k", READ_ALL, WRITE_ALL), (b"", READ_ALL, WRITE_ALL)):
        for method, message, reads in kurrent_operations(name):
            found = responses(method, message.SerializeToString())
            check(f"{method} of {name}", readers if reads else writers, found, "PERMISSION_DENIED|lacks write permission")
    check("RestartSubsystem, which does nothing", ALL, responses("PersistentSubscriptions/RestartSubsystem", b""), "^(?!OK)")
    served = re.findall(r'\{k(Streams|Shared), "(\w+)"', (DOORS / "kurrent/cluster.cc").read_text())
    tested = {method.lower() for method, _, _ in kurrent_operations(b"k")} | {"persistentsubscriptions/restartsubsystem"}
    names = {f"{'streams' if service == 'Streams' else 'persistentsubscriptions'}/{method}" for service, method in served}
    claim(tested == names, "the table has every method", tested ^ names)


if __name__ == "__main__":
    main(
        users_are_made,
        each_etcd_method_needs_its_grant,
        each_sqs_action_needs_its_grant,
        each_queue_route_needs_its_grant,
        each_kurrent_method_needs_its_grant,
        cluster=DemoCluster(nodes=1),
    )
