#!/usr/bin/env python3
"""Kafka's coordinators, queues, CQL's Paxos rounds, sagas and views use every reactor thread of a node."""

import contextlib
import io
import json
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, claim, does, main, wait_for
from golden import cql
from protocols.kafka.kafka_wire import Codec
from resources import kafka_workloads, queues_workloads
from resources.workloads import Node
from support.data_models import ADMIN, QUEUES, kafka_result, request, retried

REACTORS = 3
NAMES = [f"name{number}" for number in range(12)]


def work(node, kind):
    samples = node.metrics()
    return [samples.get(f'coterie_lane_work_total{{lane="{lane}",work="{kind}"}}', 0) for lane in range(REACTORS)]


@contextlib.contextmanager
def on_every_reactor(node, kind):
    before = work(node, kind)
    yield
    wait_for(f"every reactor does {kind} work", lambda: all(now > then for now, then in zip(work(node, kind), before, strict=True)))


def for_each_name(function):
    """Concurrent connections are dealt to all reactors."""
    with ThreadPoolExecutor(len(NAMES)) as pool:
        return list(pool.map(function, NAMES))


def groups_are_coordinated_on_every_reactor(demo):
    node = Node(demo)
    broker = kafka_workloads.create(node, "grouped")

    def join_and_commit(name):
        member = {"group_id": name, "member_id": ""}
        join = {"session_timeout_ms": 300_000, "protocol_type": "consumer", "protocols": [{"name": "range"}]}
        member["member_id"] = retried("a member joins", lambda: kafka_result(broker.ask("JoinGroup", 3, **member, **join)))["member_id"]
        kafka_result(broker.ask("SyncGroup", 3, **member, generation_id=1))
        topics = [{"name": "grouped", "partitions": [{"partition_index": 0, "committed_offset": NAMES.index(name)}]}]
        committed = broker.ask("OffsetCommit", 8, **member, generation_id_or_member_epoch=1, topics=topics)
        kafka_result(committed["topics"][0]["partitions"][0])
        return member

    def delete_all():
        return {one["error_code"] for one in broker.ask("DeleteGroups", groups_names=NAMES)["results"]}

    with on_every_reactor(node, "kafka_group"):
        members = for_each_name(join_and_commit)
    listed = {one["group_id"]: one["group_state"] for one in broker.ask("ListGroups")["groups"]}
    claim(listed == dict.fromkeys(NAMES, "Stable"), "one request lists the groups of all reactors", listed)
    fetched = broker.ask("OffsetFetch", 8, groups=[{"group_id": name, "topics": None} for name in NAMES])["groups"]
    offsets = [group["topics"][0]["partitions"][0]["committed_offset"] for group in fetched]
    claim(offsets == list(range(len(NAMES))), "one request fetches their offsets", offsets)
    claim(delete_all() == {"NON_EMPTY_GROUP"}, "none is deleted while it has a member")
    for member in members:
        kafka_result(broker.ask("LeaveGroup", 2, **member))
    wait_for("they are deleted", lambda: delete_all() == {"GROUP_ID_NOT_FOUND"})


def ask_on(sock, api, **fields):
    sock.sendall(kafka_workloads.frame(api, 1, **fields))
    with sock.makefile("rb") as stream:
        data = stream.read(int.from_bytes(stream.read(4), "big"))
    codec = Codec(api + "Response", 1)
    return codec.read(codec.fields, io.BytesIO(data[4:]))


def an_abandoned_connection_ends_no_transaction_on_any_reactor(demo):
    node = Node(demo)
    broker = kafka_workloads.create(node, "transacted")
    with contextlib.ExitStack() as stack, on_every_reactor(node, "kafka_transaction"):
        connections = []
        for _ in range(REACTORS + 1):
            connections.append(stack.enter_context(node.connect(kafka_workloads.PORT)))
            ask_on(connections[-1], "ApiVersions")  # the node has numbered it
        for name in NAMES:
            begun = retried("a producer gets its ID", lambda name=name: kafka_result(
                broker.ask("InitProducerId", transactional_id=name, transaction_timeout_ms=600_000)))
            producer = {"transactional_id": name, "producer_id": begun["producer_id"], "producer_epoch": begun["producer_epoch"]}
            kafka_result(ask_on(connections[-1], "AddOffsetsToTxn", **producer, group_id="readers"))
            ends = [ask_on(sock, "EndTxn", **producer, committed=True)["error_code"] for sock in connections]
            claim(ends == ["INVALID_TXN_STATE"] * REACTORS + ["NONE"], "only the newest connection commits", ends)


def a_queue_has_one_reactor(demo):
    node = Node(demo)

    def sqs(action, name, **fields):
        body = {"QueueUrl": f"http://{node.host}/000000000000/{name}.fifo", **fields}
        return json.loads(request(node.host, QUEUES, "POST", "/", body, {"X-Amz-Target": f"AmazonSQS.{action}"}) or "{}")

    def receive(name):
        return sqs("ReceiveMessage", name, ReceiveRequestAttemptId="attempt", VisibilityTimeout=3600, WaitTimeSeconds=20)["Messages"]

    with on_every_reactor(node, "queue"):
        for name in NAMES:
            queues_workloads.create(node, f"{name}.fifo", FifoQueue="true")
    for_each_name(lambda name: sqs("SendMessage", name, MessageBody=name, MessageGroupId="group", MessageDeduplicationId="first"))
    first = for_each_name(receive)
    claim([one[0]["Body"] for one in first] == NAMES, "each queue delivers its message", first)
    before = work(node, "queue")
    repeated = for_each_name(lambda _: receive(NAMES[0]))
    claim({one[0]["ReceiptHandle"] for one in repeated} == {first[0][0]["ReceiptHandle"]}, "any connection can repeat a receive", repeated)
    wait_for("one reactor has served them all",
             lambda: sorted(now - then for now, then in zip(work(node, "queue"), before, strict=True))[-1] >= len(NAMES))


def conditional_writes_use_every_reactor(demo):
    node = Node(demo)
    for statement in ("CREATE KEYSPACE IF NOT EXISTS k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
                      "CREATE TABLE IF NOT EXISTS k.owners (p int PRIMARY KEY, owner text)"):
        retried(statement, lambda statement=statement: cql.execute(statement, host=node.host))

    def take_all(name):
        for key in range(24):
            update = f"UPDATE k.owners SET owner = '{name}' WHERE p = {key} IF owner = null"
            retried("an update", lambda update=update: cql.execute(update, host=node.host))
        return cql.execute("SELECT owner FROM k.owners", host=node.host)

    with on_every_reactor(node, "cql_paxos"):
        seen = for_each_name(take_all)
    claim(len(set(seen)) == 1 and len(seen[0].splitlines()) == 24, "no owner is replaced", seen)


def sagas_run_on_every_reactor(demo):
    node = Node(demo)

    def post(path, body=None):
        return json.loads(request(node.host, ADMIN, "POST", f"/keyspaces/sagas/{path}", body))

    kafka_workloads.create(node, "ordered")
    steps = [{"id": "call", "http": {"method": "GET", "url": f"http://{node.host}:{QUEUES}/v1/queues/ordered"}},
             {"id": "work", "task": {"queue": "packers"}},
             {"id": "tell", "append": {"stream": "ordered", "value": "${saga.id}"}}]
    retried("a saga is defined", lambda: post("saga-definitions", {"saga": "order", "steps": steps}))
    with on_every_reactor(node, "saga"):
        for_each_name(lambda name: post("sagas", {"saga": "order", "id": name}))
    settled = set()
    while len(settled) < len(NAMES):
        for task in post("saga-tasks/packers?max=100&wait_ms=20000&lock_ms=600000")["tasks"]:
            post("saga-tasks", {"receipt": task["receipt"], "do": "done"})
            settled.add(task["saga"])
    ended = for_each_name(lambda name: request(node.host, ADMIN, "GET", f"/keyspaces/sagas/sagas/{name}?wait_ms=60000"))
    states = [json.loads(saga)["state"] for saga in ended]
    claim(set(states) == {"completed"}, "all sagas complete", states)
    waiting = json.loads(request(node.host, QUEUES, "GET", "/v1/queues/ordered"))["waiting"]
    claim(waiting == len(NAMES), "each has appended one record", waiting)


def views_run_on_every_reactor(demo):
    views = [f"view{number}" for number in range(REACTORS)]

    def all_show(text):
        for view in views:
            shown = does(demo, "view", "get", view, "all", "--after", "now")
            claim(text in shown, "the view has every change", shown)

    does(demo, "keyspace", "create", "source", "--replication", "raft", "--partition", "range", "--replicas", 1)
    does(demo, "kv", "put", "source", "first", "1")
    with on_every_reactor(Node(demo), "view"):
        for view in views:
            does(demo, "view", "create", view, "--from", "source", "--as", "SELECT sum(value::int) FROM source")
    does(demo, "kv", "put", "source", "second", "2")
    all_show('{"sum":3}')


if __name__ == "__main__":
    main(groups_are_coordinated_on_every_reactor, an_abandoned_connection_ends_no_transaction_on_any_reactor, a_queue_has_one_reactor,
         conditional_writes_use_every_reactor, sagas_run_on_every_reactor, views_run_on_every_reactor,
         cluster=DemoCluster(nodes=1, environment={"COTERIE_REACTORS": str(REACTORS)}))
