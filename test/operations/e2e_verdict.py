#!/usr/bin/env python3
"""`status`, `doctor`, the console's route, the metrics and etcd's member removal all go by the same answers of the data models."""

import json
import os
import re
import shutil
import tempfile
import urllib.request
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, skip, small_disks, wait_for

FILES = "coterie-files"
MIB = 1 << 20
SIZE = MIB // 4


def get(demo, path):
    with urllib.request.urlopen(f"http://{demo.nodes['n1']['address']}:7070/{path}", timeout=60) as response:
        return response.read().decode()


def s3(demo, node, method, path, body=None):
    request = urllib.request.Request(f"http://{demo.nodes[node]['address']}:9000/{path}", body, method=method)
    with urllib.request.urlopen(request, timeout=120) as response:
        return response.status


def metric(text, name):
    """By the value of the first label."""
    return {label: float(value) for label, value in re.findall(rf'^coterie_{name}{{\w+="(.*?)".*}} (\S+)$', text, re.M)}


def await_answers(demo, expected, chunks):
    """`expected`: can_lose and healthy of some keyspaces. `chunks`: degraded, unreadable and repair_bytes of the files."""

    def from_verdict(verdict):
        keyspaces = {one["name"]: (one["can_lose"], one["healthy"]) for one in verdict["keyspaces"] if one["name"] in expected}
        return keyspaces, tuple(verdict["data"][0][field] for field in ("degraded", "unreadable", "repair_bytes"))

    def from_metrics():
        text = get(demo, "metrics")
        tolerated, healthy = metric(text, "keyspace_failures_tolerated"), metric(text, "keyspace_healthy")
        counts = tuple(metric(text, f"keyspace_{name}")[FILES] for name in ("degraded_chunks", "unreadable_chunks", "repair_bytes"))
        return {name: (tolerated[name], healthy[name] == 1) for name in expected}, counts

    def from_doctor():
        findings = demo.coterie("doctor", "--data-dir", demo.path, "--output", "json").json()
        good = {one["found"].split()[0]: one["verdict"] == "ok" for one in findings if one["about"] == "redundancy"}
        return {name: (can_lose, good[name]) for name, (can_lose, _) in expected.items()}, chunks

    for source, answers in (
        ("status", lambda: from_verdict(demo.coterie("status", "--output", "json").json())),
        ("the console", lambda: from_verdict(json.loads(get(demo, "cluster")))),
        ("the metrics", from_metrics),
        ("doctor", from_doctor),
    ):
        wait_for(f"{source} has {expected} and {chunks}", lambda answers=answers: answers() == (expected, chunks), evidence=answers)


def every_tool_gives_the_same_answers():
    with DemoCluster(nodes=4, options=["--production-defaults"], environment={"COTERIE_REACTORS": "1"}) as demo:
        does(demo, "keyspace", "create", "cache", "--replication", "leaderless", "--replicas", 4, "--read", 1, "--write", 1, "--shards", 2)
        for bucket in ("replicas-4", "replicas-1"):
            does(demo, "fs", "mb", bucket, "--redundancy", bucket)
            wait_for("the upload succeeds", lambda bucket=bucket: s3(demo, "n4", "PUT", f"{bucket}/k", bytes(SIZE)) == 200)
        await_answers(demo, {"main": (1, True), "cache": (3, True), FILES: (0, True)}, (0, 0, 0))
        text = get(demo, "metrics")
        ((disk, free),) = metric(text, "chunk_disk_free_bytes").items()
        claim(0 < free <= metric(text, "chunk_disk_size_bytes")[disk], "the chunk directory's space is measured", text)

        does(demo, "fault", "kill", "n4")
        await_answers(demo, {"main": (0, False), "cache": (2, False), FILES: (0, False)}, (2, 1, 2 * SIZE))

        # Until n4 counts as dead the request means a drain, which "cache" prevents.
        def remove():
            return demo.etcdctl("member", "remove", "4", at=["n1"])

        wait_for("etcd's removal is refused", lambda: "n4 has the last copies of 1 chunk" in remove().err, evidence=remove)
        wait_for("the object is deleted", lambda: s3(demo, "n1", "DELETE", "replicas-1/k") == 204)
        does(demo, "keyspace", "drop", "cache", "--yes")
        wait_for("n4 is removed", lambda: remove().code == 0 or "n4" not in does(demo, "node", "list"), evidence=remove)


def a_growing_group_is_not_healthy_yet():
    with DemoCluster(nodes=3, options=["--production-defaults"], environment={"COTERIE_REACTORS": "1"}) as demo:
        does(demo, "keyspace", "create", "grown", "--replication", "raft", "--replicas", 1)
        does(demo, "keyspace", "alter", "grown", "--replicas", 3)
        verdict = json.loads(does(demo, "status", "--wait", "healthy", "--timeout", "100s", "--output", "json"))
        (grown,) = (one for one in verdict["keyspaces"] if one["name"] == "grown")
        claim((grown["reachable"], grown["can_lose"]) == (3, 1), "healthy means that the new replicas vote", grown)


def each_model_says_how_it_frees_space():
    with tempfile.TemporaryDirectory(prefix="coterie-space-") as home, small_disks(Path(home), ["n1"], 400) as disks:
        if disks is None:
            skip("a nearly full disk, since this user cannot mount a file system")
            return
        with DemoCluster(nodes=1, directory=Path(home), environment={"COTERIE_WAL_SEGMENT_BYTES": "1MiB", "COTERIE_REACTORS": "1"}) as demo:
            does(demo, "fs", "mb", "bucket")
            for value in range(3):
                demo.done("put", "k", value)
            claim("To free disk space" not in does(demo, "status"), "a disk with free space needs no advice")
            with (disks["n1"] / "filler").open("wb") as filler:
                os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(disks["n1"]).free - 12 * MIB)
            wait_for("the disk is full", lambda: "disk_full" in demo.conditions("n1"))
            verdict = demo.coterie("status", "--output", "json").json()
            advice = {name: one for one in verdict["reclamation"] for name in one["keyspaces"]}
            claim(advice.keys() == {one["name"] for one in verdict["keyspaces"]}, "every keyspace has advice", advice)
            claim("main on n1: 3 revisions are not compacted" in advice["main"]["pending"], "history is pending", advice)
            for command in (["status"], ["doctor", "--data-dir", demo.path]):
                text = " ".join(demo.coterie(*command).out.split())
                claim("etcdctl compact" in text and "chunk_delete_delay" in text, f"{command[0]} prints it", text)


if __name__ == "__main__":
    main(every_tool_gives_the_same_answers, a_growing_group_is_not_healthy_yet, each_model_says_how_it_frees_space)
