#!/usr/bin/env python3
"""Waiting consumers of topics, queues and events are woken only by what is for them, and fetch sessions learn of every change."""

import contextlib
import http.client
import json
import select

from demo_cluster import DemoCluster, claim, main, wait_for
from resources import events_workloads, kafka_workloads, queues_workloads
from resources.kafka_workloads import Session, produce, records, wanted
from resources.workloads import Node
from support.data_models import ADMIN, QUEUES

WAITERS = 100


def wakeups(node, door):
    return node.metric(f'coterie_wakeups_total{{door="{door}"}}')


def begin(stack, node, port, method, target):
    connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection(node.host, port, timeout=120)))
    connection.request(method, target)
    return connection


def a_session_is_told_of_each_change_and_of_nothing_else(demo):
    node = Node(demo)
    broker = kafka_workloads.create(node, "followed", 40)
    for partition in range(40):
        broker.leader("followed", partition)
    with node.connect(kafka_workloads.PORT) as sock:
        session = Session(sock)
        claim(len(session.fetch(topics=wanted("followed", range(40)))) == 40, "a full fetch has all partitions")
        claim(session.fetch() == {}, "an idle session has no news")
        before = wakeups(node, "kafka")
        for partition in range(16):  # they are on all shards, and so on all reactors
            session.send(max_wait_ms=100_000)
            produce(broker, "followed", records(b"news"), partition)
            news = session.receive()
            claim(list(news) == [partition] and b"news" in news[partition]["records"], "only the changed partition is sent", news)
            claim(session.fetch(topics=wanted("followed", [partition], 1)) == {}, "a consumed partition has no news")
        claim(wakeups(node, "kafka") - before <= 16, "an append wakes the session once")
        broker.ask("DeleteRecords", timeout_ms=60_000, topics=[{"name": "followed", "partitions": [{"partition_index": 3, "offset": 1}]}])
        news = wait_for("the session learns of deleted records", session.fetch)
        claim(list(news) == [3] and news[3]["log_start_offset"] == 1, "it has the new start", news)
        broker.ask("DeleteTopics", 5, topic_names=["followed"], timeout_ms=60_000)
        errors = [one["error_code"] for one in session.fetch().values()]
        claim(errors == ["UNKNOWN_TOPIC_OR_PARTITION"] * 40, "the session learns that its topic is deleted", errors)


def a_message_wakes_one_long_poll(demo):
    node = Node(demo)
    queues_workloads.create(node, "polled")
    with contextlib.ExitStack() as stack:
        target = "/v1/queues/polled/receive?wait_ms=20000&lock_ms=3600000"
        polls = [begin(stack, node, QUEUES, "POST", target) for _ in range(WAITERS)]

        def collect(count):
            bodies = []
            while len(bodies) < count:
                ready = select.select([poll.sock for poll in polls], [], [], 120)[0]
                claim(ready, "a long poll returns")
                for poll in (poll for poll in polls if poll.sock in ready):
                    bodies += [one["body"] for one in json.load(poll.getresponse())["messages"]]
                    poll.request("POST", target)
            return sorted(bodies)

        before = wakeups(node, "queues")
        for number in range(10):
            queues_workloads.call(node, "polled", "messages", str(number))
            claim(collect(1) == [str(number)], "one poll gets the message")
        woken = wakeups(node, "queues") - before
        claim(woken <= 30, "ten messages wake about ten polls", woken)
        burst = [f"{number:03}" for number in range(3 * WAITERS)]
        queues_workloads.call(node, "polled", "messages?lines=1", "\n".join(burst))
        claim(collect(len(burst)) == burst, "a burst is delivered, each message once")


def an_append_wakes_only_the_readers_of_its_stream(demo):
    node = Node(demo)
    events_workloads.create(node)
    with contextlib.ExitStack() as stack:
        target = f"{events_workloads.ROOT}/follow?stream=quiet%d"
        followers = [begin(stack, node, ADMIN, "GET", target % number) for number in range(WAITERS)]
        responses = [follower.getresponse() for follower in followers]
        before = wakeups(node, "events")
        for number in range(10):
            events_workloads.append(node, f"quiet{number}", ["heard"])
            claim(any(b"heard" in line for line in responses[number]), "the follower gets its event")
        woken = wakeups(node, "events") - before
        claim(woken <= 10, "ten appends wake ten followers at most", woken)


if __name__ == "__main__":
    main(a_session_is_told_of_each_change_and_of_nothing_else, a_message_wakes_one_long_poll,
         an_append_wakes_only_the_readers_of_its_stream, cluster=DemoCluster(1))
