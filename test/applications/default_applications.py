#!/usr/bin/env python3
"""Unmodified Python applications, configured with only an address. Each runs its main job, and raises an error if the result is wrong.

usage: default_applications.py celery|rq|django|sqs HOST"""

import contextlib
import os
import subprocess
import sys
from pathlib import Path

NAME, HOST = sys.argv[1:3]
REDIS_URL = f"redis://{HOST}:6379"
SECONDS = 300  # ends a hang


def expect(what, got, wanted):
    if got != wanted:
        raise AssertionError(f"{what}: got {got!r}, expected {wanted!r}")


@contextlib.contextmanager
def celery_worker():
    tasks = Path(__file__).resolve().parents[1] / "redis_software"
    worker = subprocess.Popen([sys.executable, "-m", "celery", "-A", "celery_tasks", "worker", "--pool=solo"], cwd=tasks,
                              env={**os.environ, "BROKER": REDIS_URL, "BACKEND": REDIS_URL}, stdin=subprocess.DEVNULL, stdout=sys.stderr)
    try:
        yield
    finally:
        worker.kill()
        worker.wait()


def celery():
    from celery import Celery
    application = Celery("software", broker=REDIS_URL, backend=REDIS_URL)
    with celery_worker():
        results = [application.send_task("double", [number]) for number in range(3)]
        expect("the tasks' results", [result.get(timeout=SECONDS) for result in results], [0, 2, 4])


def rq():
    from redis import Redis
    from rq import Queue, Worker
    queue = Queue(connection=Redis.from_url(REDIS_URL))
    good, bad = queue.enqueue("operator.add", 2, 3), queue.enqueue("operator.truediv", 1, 0)
    Worker([queue], connection=queue.connection).work(burst=True)
    expect("the job's result", good.return_value(), 5)
    expect("the failed jobs", queue.failed_job_registry.get_job_ids(), [bad.id])


def django():
    from django.conf import settings
    backend = "django.core.cache.backends.redis.RedisCache"
    settings.configure(SECRET_KEY="test", CACHES={"default": {"BACKEND": backend, "LOCATION": REDIS_URL}})
    from django.contrib.sessions.backends.cache import SessionStore
    from django.core.cache import cache
    session = SessionStore()
    session["user"] = "ann"
    session.create()
    anonymous_key = session.session_key
    session.cycle_key()  # as a login does
    expect("the session", SessionStore(session.session_key).get("user"), "ann")
    expect("the session under its old key", SessionStore(anonymous_key).get("user"), None)
    expect("add", [cache.add("hits", 1), cache.add("hits", 9)], [True, False])
    expect("incr", cache.incr("hits"), 2)
    cache.set_many({"a": [1], "b": "two"}, timeout=3600)
    expect("get_many", cache.get_many(["a", "b", "c"]), {"a": [1], "b": "two"})
    expect("touch", cache.touch("a", None), True)
    cache.clear()
    expect("the cache after clear()", cache.get_many(["a", "b", "hits"]), {})


def sqs():
    import boto3
    # boto3 signs every request, so it needs some region and key. The node accepts any.
    client = boto3.client("sqs", endpoint_url=f"http://{HOST}:7072", region_name="us-east-1", aws_access_key_id="any",
                          aws_secret_access_key="any")
    url = client.create_queue(QueueName="jobs")["QueueUrl"]
    client.send_message(QueueUrl=url, MessageBody="resize 17")
    [message] = client.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"]
    expect("the message", message["Body"], "resize 17")
    client.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])
    expect("the queue after the deletion", client.receive_message(QueueUrl=url).get("Messages", []), [])


if __name__ == "__main__":
    {"celery": celery, "rq": rq, "django": django, "sqs": sqs}[NAME]()
