#!/usr/bin/env python3
"""Work queues as Redis's users build them, of lists and of streams, on a demo cluster whose leader is killed meanwhile: workers at every node wait
for jobs. Nothing that was pushed is done twice, and nothing is lost."""

import collections
import threading
import time

import redis

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

MAIN = 1  # the demo's raft keyspace
NODES = ["n1", "n2", "n3"]
JOBS = 600


def client(demo, name, timeout=60):
    return plain_redis(host=demo.nodes[name]["address"], port=6379, db=MAIN, socket_timeout=timeout,
                       decode_responses=True)


def happened_not(error):
    """Whether an error says that there was no effect."""
    return "(not applied)" in str(error) or "refused" in str(error).lower()


class Workers:
    """Threads, two at each node, that run `work(connection, name)` until the queue is told to be done."""

    def __init__(self, demo, work):
        self.demo, self.work, self.done, self.unknown = demo, work, threading.Event(), 0
        self.lock = threading.Lock()
        self.threads = [threading.Thread(target=self.run, args=(node, f"{node}.{i}")) for node in NODES
                        for i in range(2)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.done.set()
        for thread in self.threads:
            thread.join()

    def run(self, node, name):
        connection = client(self.demo, node)
        while not self.done.is_set():
            try:
                self.work(connection, name)
            except redis.RedisError as error:
                with self.lock:
                    self.unknown += not happened_not(error)
                time.sleep(0.05)


def push_all(demo, push):
    """Pushes numbered jobs at one node after the other; kills the leader on the way. Those acknowledged, and those that may be
    there."""
    connections = {name: client(demo, name) for name in NODES}
    acknowledged, maybe = set(), set()
    victim = None
    for i in range(JOBS):
        if i == JOBS // 3:
            victim = demo.leader()
            claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
        if i == 2 * JOBS // 3:
            claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} is started again")
        try:
            push(connections[NODES[i % len(NODES)]], i)
            acknowledged.add(i)
        except redis.RedisError as error:
            if not happened_not(error):
                maybe.add(i)
    claim(len(acknowledged) > JOBS // 2, "most are acknowledged", len(acknowledged))
    return acknowledged, maybe


def jobs_move_to_who_does_them(demo):
    """BRPOPLPUSH: a job is in the queue, with a worker, or done."""
    def work(connection, name):
        job = connection.brpoplpush("jobs", f"working:{name}", 1)
        if job is None:
            return
        with connection.pipeline(transaction=True) as step:
            step.lrem(f"working:{name}", 1, job)
            step.rpush("done", job)
            step.execute()

    with Workers(demo, work):
        acknowledged, maybe = push_all(demo, lambda connection, i: connection.rpush("jobs", i))
        reader = client(demo, demo.leader())
        wait_for("the queue is empty", lambda: reader.llen("jobs") == 0, evidence=lambda: reader.llen("jobs"))
    left = [job for key in reader.scan_iter("working:*") for job in reader.lrange(key, 0, -1)]
    found = collections.Counter(map(int, reader.lrange("done", 0, -1) + left))
    claim(not [job for job, times in found.items() if times > 1], "no job is there twice", found.most_common(5))
    claim(acknowledged <= set(found), "none is lost", sorted(acknowledged - set(found))[:5])
    claim(set(found) <= acknowledged | maybe, "none was refused", sorted(set(found) - acknowledged - maybe)[:5])


def jobs_are_given_out_once(demo):
    """BLPOP: a job is with one worker alone."""
    taken, lock = [], threading.Lock()

    def work(connection, _):
        job = connection.blpop(["urgent", "simple"], 1)
        if job is not None:
            with lock:
                taken.append(int(job[1]))

    with Workers(demo, work) as workers:
        acknowledged, _ = push_all(demo, lambda connection, i: connection.rpush("simple", i))
        reader = client(demo, demo.leader())
        wait_for("the queue is empty", lambda: reader.llen("simple") == 0, evidence=lambda: reader.llen("simple"))
    twice = [job for job, times in collections.Counter(taken).items() if times > 1]
    claim(not twice, "no job is taken twice", twice[:5])
    gone = acknowledged - set(taken)
    claim(len(gone) <= workers.unknown, "none is lost but with workers that had no answer",
          f"{sorted(gone)[:5]} of {len(gone)}, {workers.unknown} without an answer")


def entries_are_acknowledged_once(demo):
    """XREADGROUP: an entry is with one consumer until it acknowledges it or another one claims it."""
    client(demo, "n1").xgroup_create("events", "workers", id="0", mkstream=True)
    done, lock = collections.Counter(), threading.Lock()

    def work(connection, name):
        entries = [entry for _, some in connection.xreadgroup("workers", name, {"events": ">"}, count=8, block=300)
                   for entry in some]
        if not entries:  # what was given to one that had no answer
            entries = connection.xautoclaim("events", "workers", name, min_idle_time=3000, count=8)[1]
        for number, fields in entries:
            if connection.xack("events", "workers", number):
                with lock:
                    done[int(fields["job"])] += 1

    with Workers(demo, work) as workers:
        acknowledged, maybe = push_all(demo, lambda connection, i: connection.xadd("events", {"job": i}))
        reader = client(demo, demo.leader())
        left = lambda: reader.xinfo_groups("events")[0]
        wait_for("all are acknowledged", lambda: left()["lag"] == 0 and left()["pending"] == 0, evidence=left)
    claim(not [job for job, times in done.items() if times > 1], "none is acknowledged twice", done.most_common(5))
    gone = acknowledged - set(done)
    claim(len(gone) <= 8 * workers.unknown, "none is lost but where an acknowledgement had no answer",
          f"{sorted(gone)[:5]} of {len(gone)}, {workers.unknown} without an answer")
    claim(set(done) <= acknowledged | maybe, "none was refused", sorted(set(done) - acknowledged - maybe)[:5])
    claim(reader.xlen("events") >= len(acknowledged), "they are still in the stream", reader.xlen("events"))


def who_waits_is_woken_and_can_leave(demo):
    waiting, other = client(demo, "n2"), client(demo, "n3")
    answers = []
    thread = threading.Thread(target=lambda: answers.append(waiting.blpop("bell", 0)))
    number = waiting.client_id()
    thread.start()
    wait_for("it waits", lambda: client(demo, "n2").info("clients")["blocked_clients"] == 1)
    other.rpush("bell", "ring")
    thread.join()
    claim(answers == [("bell", "ring")], "a push at another node wakes it", answers)
    thread = threading.Thread(target=lambda: answers.append(waiting.blpop("bell", 0)))
    thread.start()
    wait_for("it can be let go", lambda: client(demo, "n2").client_unblock(number))
    thread.join()
    claim(answers[1] is None, "as if its time were up", answers)


def all_of_it():
    with DemoCluster() as demo:
        for part in (jobs_move_to_who_does_them, jobs_are_given_out_once, entries_are_acknowledged_once,
                     who_waits_is_woken_and_can_leave):
            part(demo)
            print(f"        {part.__name__}", flush=True)


if __name__ == "__main__":
    main(all_of_it)
