#!/usr/bin/env python3
"""Files within the node's memory budget, under its job scheduler, and within a user's request rate."""

import base64
import contextlib
import json

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import MIB, connect, keys_of, noise, read, send
from resources.files_workloads import S3, WEBHDFS, DenseDocument
from resources.workloads import Node

DATA = noise(2 * MIB)
RESERVED = 'coterie_memory_reserved_bytes{consumer="files"}'


def job_of(demo, kind, subject):
    jobs = json.loads(does(demo, "jobs", "--all", "--output", "json"))
    return next((job for job in jobs if (job["job"], job["subject"]) == (kind, subject)), {"done": 0})


def a_request_larger_than_the_budget_runs_alone(demo):
    connect(demo).create_bucket(Bucket="alone")
    status, body, _ = send(demo, "POST", "/alone?delete", DenseDocument.body)
    claim(status == 200 and b"<Key>none</Key>" in body, "a document of 700,000 elements is parsed within 16 MiB", status, body)


def stalled_uploads_give_way(demo):
    s3, node = connect(demo), Node(demo)
    s3.create_bucket(Bucket="crowded")
    keys = [f"{i:03}" for i in range(80)]
    for key in keys:
        send(demo, "PUT", f"/crowded/{key}", b"small")
    with contextlib.ExitStack() as stalled:
        for _ in range(14):
            stalled.enter_context(node.connect(S3)).sendall(b"PUT /crowded/half HTTP/1.1\r\nHost: s3\r\nContent-Length: 8000000\r\n\r\nx")
        wait_for("uploads wait for memory", lambda: node.metric("coterie_memory_waiting") + node.metric("coterie_memory_disconnects") > 0)
        claim(read(s3, "crowded", "007") == b"small", "a small object is served meanwhile")
        claim(keys_of(s3, "crowded") == keys, "the pages of a listing have every key once")
        s3.put_object(Bucket="crowded", Key="large", Body=DATA)
        wait_for("stalled clients are disconnected", lambda: node.metric("coterie_memory_disconnects") > 0)
    claim(read(s3, "crowded", "large") == DATA, "a large object is stored and read")
    wait_for("all memory is returned", lambda: node.metrics()[RESERVED] == 0)


def background_work_is_shown_as_jobs(demo):
    s3 = connect(demo)
    s3.create_bucket(Bucket="jobs")
    for key in ("kept", "deleted"):
        s3.put_object(Bucket="jobs", Key=key, Body=DATA)
    s3.delete_object(Bucket="jobs", Key="deleted")
    for job in (("purge", "deleted files"), ("scrub", "file fragments"), ("statistics", "file chunks")):
        wait_for(f"{job} has done something", lambda job=job: job_of(demo, *job)["done"] > 0)
    wait_for("the scrub schedule is stored", (demo.directory / "n1/jobs/file-scrub").exists)
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "coterie-files")
    claim(Node(demo).metric('coterie_job_done_total{job="backup"}') >= len(DATA), "a backup counts its bytes")


def a_user_beyond_its_rate_is_told_to_slow_down(demo):
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "add", "alice", "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "limit", "alice", "--requests-per-second", "1")
    does(demo, "auth", "enable")
    login = {"Authorization": "Basic " + base64.b64encode(b"alice:secret").decode()}
    wait_for("WebHDFS refuses",
             lambda: any(b"RetriableException" in send(demo, "GET", "/webhdfs/v1/?op=GETFILESTATUS", None, login, WEBHDFS)[1]
                         for _ in range(20)))


if __name__ == "__main__":
    main(
        a_request_larger_than_the_budget_runs_alone,
        stalled_uploads_give_way,
        background_work_is_shown_as_jobs,
        a_user_beyond_its_rate_is_told_to_slow_down,
        cluster=DemoCluster(nodes=1, environment={"COTERIE_REQUEST_MEMORY": "16MiB", "COTERIE_CHUNK_REPAIR_DELAY": "1s",
                                                  "COTERIE_CHUNK_DELETE_DELAY": "1s", "COTERIE_CHUNK_SCRUB_INTERVAL": "2s"}),
    )
