#!/usr/bin/env python3
"""Streams, used by people (`coterie stream`, `coterie group`) and by plain HTTP and JSON: what was acknowledged is there, once
and in order, although the node that leads is killed meanwhile."""

import json
import threading
import urllib.error
import urllib.request

from demo_cluster import DemoCluster, claim, main, shared_cluster, wait_for


def ask(demo, node, path, body=None, method=None):
    """The answer of a node, and None if it gives none or refuses."""
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:7070{path}",
                                     None if body is None else json.dumps(body).encode(),
                                     {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)
    except (urllib.error.URLError, OSError):
        return None


def made(demo, *words):
    """A cluster that has just started does not know yet that all its nodes have the kind."""
    return demo.coterie("keyspace", "create", "events", "--model", "stream", *words).code == 0


def records_survive_a_killed_leader():
    with DemoCluster() as demo:
        wait_for("events is made", lambda: made(demo, "--partitions", "3", "--retention", "7d"))
        explained = demo.coterie("keyspace", "explain", "events")
        claim("at an offset that never changes" in explained.out, "its promise is explained", explained)
        listed = demo.coterie("stream", "ls")
        claim("events" in listed.out and "retention.ms" in listed.out, "it is listed", listed)
        stopping, acknowledged = threading.Event(), {}

        def produce(partition):
            # Again only what was refused: of what has no answer nobody knows.
            number = 0
            while not stopping.is_set():
                value = f"{partition}-{number}"
                node = f"n{number % 3 + 1}"
                done = ask(demo, node, f"/streams/events/records?partition={partition}", {"records": [{"value": value}]})
                if done:
                    acknowledged[value] = (partition, done["first"])
                number += 1

        threads = [threading.Thread(target=produce, args=(partition,)) for partition in range(3)]
        for thread in threads:
            thread.start()
        try:
            wait_for("records are taken", lambda: len(acknowledged) > 200)
            described = lambda: demo.coterie("stream", "describe", "events", "--output", "json").json()["all"]
            leader = wait_for("a partition has a leader", lambda: described()[0]["leader"])
            claim(demo.coterie("fault", "kill", leader).code == 0, "the leader of a partition is killed")
            before = len(acknowledged)
            wait_for("more are taken without it", lambda: len(acknowledged) > before + 200)
            claim(demo.coterie("fault", "restart", leader).code == 0, "it comes back")
            wait_for(f"{leader} is back", lambda: demo.ready(leader))
        finally:
            stopping.set()
            for thread in threads:
                thread.join()
        read = demo.coterie("stream", "consume", "events", "--output", "json")
        claim(read.code == 0, "all partitions are read", read)
        values = [[], [], []]
        for record in map(json.loads, read.out.splitlines()):
            claim(record["offset"] == len(values[record["partition"]]), "offsets have no gaps", record)
            values[record["partition"]].append(record["value"])
        for value, (partition, offset) in acknowledged.items():
            claim(values[partition][offset] == value, f"{value} is where it was acknowledged", values[partition][offset])
        for one in values:
            order = [int(value.split("-")[1]) for value in one]
            claim(order == sorted(order), "they are in their order")
        print(f"        {len(acknowledged)} records acknowledged", flush=True)


def workers_share_a_stream():
    with shared_cluster(nodes=1) as demo:
        wait_for("a stream is made", lambda: demo.coterie("stream", "create", "jobs").code == 0)
        claim(demo.coterie("stream", "produce", "jobs", "one", "two", "three").code == 0, "there is work")

        def receive(*words):
            done = demo.coterie("queue", "receive", "jobs", "w", "--output", "json", *words)
            claim(done.code == 0, "the queue answers", done)
            return done.json()["messages"]

        def settle(message, **what):
            place = {part: message[part] for part in ("partition", "offset", "receipt")}
            return ask(demo, "n1", "/queues/jobs/w/settle", {"messages": [{**place, **what}]})

        first, second = receive("--accept")[0], receive()[0]
        claim((first["record"]["value"], second["record"]["value"]) == ("one", "two"), "each gets another", first, second)
        claim(settle(second, do="release") == {"refused": []}, "it is given back")
        again = receive()[0]
        claim(again["offset"] == 1 and again["deliveries"] == 2, "and given again", again)
        claim(settle(second, do="accept")["refused"] == [{"partition": 0, "offset": 1}], "who gave it back has it no more")
        claim(settle(again, do="reject", reason="no such item") == {"refused": []}, "nobody can do it")
        peeked = demo.coterie("queue", "peek", "jobs", "w")
        claim("two" in peeked.out and "no such item" in peeked.out, "it is a dead letter", peeked)
        claim([one["record"]["value"] for one in receive("--accept")] == ["three"], "work goes on")
        claim("1 dead letters" in demo.coterie("queue", "redrive", "jobs", "w").out, "it is to be given once more")
        claim([one["record"]["value"] for one in receive("--accept")] == ["two"], "and is")
        claim(receive() == [], "there is no more")
        listed = demo.coterie("queue", "ls", "jobs", "--output", "json").json()["queues"]
        claim(listed == [{"name": "w", "waiting": 0, "given": 0, "dead": 0, "postponed": 0}], "all is done", listed)


def people_use_them_by_hand():
    with shared_cluster(nodes=1) as demo:
        wait_for("a stream is made", lambda: demo.coterie("stream", "create", "clicks", "--partitions", "2").code == 0)
        again = demo.coterie("stream", "create", "clicks")
        claim(again.code == 4 and "COT-4060" in again.err, "its name is taken", again)
        bad = demo.coterie("stream", "create", "other", "--set", "retention.ms=soon")
        claim(bad.code != 0 and "retention.ms" in bad.err, "a bad setting is refused", bad)
        done = demo.coterie("stream", "produce", "clicks", "--key", "alice", "/home", "/cart", "--output", "json").json()
        claim(done["last"] == done["first"] + 1, "two records are appended", done)
        partition = str(done["partition"])
        same = demo.coterie("stream", "produce", "clicks", "--key", "alice", "/pay", "--output", "json").json()
        claim(same["partition"] == done["partition"] and same["first"] == 2, "a key stays in its partition", same)
        piped = demo.coterie("stream", "produce", "clicks", "--partition", partition, stdin="a line\nanother\n")
        claim(piped.code == 0, "lines are records", piped)
        read = demo.coterie("stream", "consume", "clicks", "--partition", partition)
        claim(read.out == "alice\t/home\nalice\t/cart\nalice\t/pay\na line\nanother\n", "they are read in order", read)
        some = demo.coterie("stream", "consume", "clicks", "--partition", partition, "--from", "1", "--count", "2")
        claim(some.out == "alice\t/cart\nalice\t/pay\n", "some of them", some)
        trimmed = demo.coterie("stream", "trim", "clicks", "--partition", partition, "--before", "3")
        claim("starts at offset 3" in trimmed.out, "the oldest are let go", trimmed)
        left = demo.coterie("stream", "consume", "clicks", "--partition", partition)
        claim(left.out == "a line\nanother\n", "and are gone", left)
        gone = ask(demo, "n1", f"/streams/clicks/records?partition={partition}&from=0")
        claim(gone is None, "an offset before them is refused")
        claim(demo.coterie("stream", "drop", "clicks").code == 0, "the stream is dropped")
        claim("clicks" not in demo.coterie("stream", "ls").out, "and is not listed")
        claim(demo.coterie("group", "ls").code == 0, "groups are listed")


if __name__ == "__main__":
    main(records_survive_a_killed_leader, workers_share_a_stream, people_use_them_by_hand)
