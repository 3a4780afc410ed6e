#!/usr/bin/env python3
"""Files on nodes that use TLS, are added and drained, or have several disks that fill up."""

import contextlib
import http.client
import json
import os
import tempfile
from pathlib import Path

import psycopg2

from demo_cluster import DemoCluster, claim, does, main, run, skip, small_disks, wait_for
from protocols.files.files_support import MIB, connect, noise, read, send


def only_copies_are_moved_over_tls():
    with DemoCluster(nodes=4, options=("--tls",)) as demo:
        files = {str(number): noise(MIB, number) for number in range(24)}
        (demo.path / "up").mkdir()
        for name, data in files.items():
            (demo.path / "up" / name).write_bytes(data)
        does(demo, "fs", "mb", "single", "--redundancy", "replicas-1")
        does(demo, "fs", "cp", "-r", demo.path / "up", "s3://single")

        def counts():
            return [len(list((demo.directory / node).glob("chunks/*/*/*"))) for node in demo.nodes]

        wait_for("the fragments are spread evenly", lambda: min(counts()) >= 4 and sum(counts()) == len(files), evidence=counts)
        does(demo, "node", "drain", "n4", "--wait", "--timeout", "5m", timeout=320)
        does(demo, "fs", "cp", "-r", "s3://single", demo.path / "down")
        claim(all((demo.path / "down" / name).read_bytes() == data for name, data in files.items()), "the drained node took nothing away")


def a_node_has_two_disks_and_a_domain():
    with tempfile.TemporaryDirectory() as disks:
        settings = {"COTERIE_CHUNK_DIRS": f"{disks}/a,{disks}/b", "COTERIE_S3_DOMAIN": "store.test"}
        with DemoCluster(nodes=1, environment=settings) as demo:
            s3 = connect(demo)
            s3.create_bucket(Bucket="disks")
            for number in range(40):
                send(demo, "PUT", f"/{number}", noise(100_000, number), {"Host": "disks.store.test:9000"})
            claim(all(read(s3, "disks", str(number)) == noise(100_000, number) for number in range(40)), "the host names the bucket")
            claim(all(any(Path(disks, disk).glob("chunks/*/*/*")) for disk in "ab"), "both disks hold fragments")


def replicas_of(demo):
    return {one["name"]: one["promise"]["replicas"] for one in demo.coterie("keyspace", "list", "--output", "json").json()}


def fragments(directory):
    return list(directory.glob("chunks/*/*/*"))


def defaults_grow_with_the_cluster():
    with DemoCluster(nodes=1, options=("--production-defaults",), environment={"COTERIE_REACTORS": "1"}) as demo:
        does(demo, "status", "--wait", "healthy", "--timeout", "5m", timeout=320)
        connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname="postgres")
        connection.autocommit = True
        connection.cursor().execute("CREATE DATABASE shop")
        queue = send(demo, "POST", "/", json.dumps({"QueueName": "jobs"}), {"X-Amz-Target": "AmazonSQS.CreateQueue"}, port=7072)
        claim(queue[0] == send(demo, "PUT", "/v1/kv/a", "x", port=8500)[0] == 200, "a queue and a key of the mesh are stored", queue)
        for name, options in (("plain", ()), ("chosen", ("--replicas", 1)), ("confirmed", ())):
            does(demo, "keyspace", "create", name, "--replication", "raft", *options)
        does(demo, "keyspace", "alter", "confirmed", "--replicas", 1)
        for bucket, options in (("plain", ()), ("chosen", ("--redundancy", "replicas-1"))):
            does(demo, "fs", "mb", bucket, *options)
            claim(send(demo, "PUT", f"/{bucket}/k", noise(MIB))[0] == 200, "an object is stored")

        for _ in range(2):
            does(demo, "node", "add", "--timeout", "5m", timeout=320)
        does(demo, "status", "--wait", "healthy", "--timeout", "5m", timeout=320)
        grown = ("main", "redis", "postgres", "shop", "streams", "coterie-mesh", "coterie-files", "plain")
        claim(replicas_of(demo) == {**dict.fromkeys(grown, 3), "chosen": 1, "confirmed": 1}, "only defaults grow", replicas_of(demo))
        claim(all(fragments(demo.directory / node) for node in ("n2", "n3")), "the object has its copies once the cluster is healthy")
        for bucket, redundancy, can_lose in (("plain", "replicas-3", 1), ("chosen", "replicas-1", 0)):
            said = json.loads(does(demo, "fs", "explain", bucket, "--output", "json"))
            claim((said["redundancy"], said["can_lose"]) == (redundancy, can_lose), "the weaker of chunks and metadata counts", said)


class SlowUpload:
    """A PUT that stays open for as long as `trickle` is called."""

    def __init__(self, demo, node, target):
        self.data, self.sent = noise(2 * MIB), MIB
        self.connection = http.client.HTTPConnection(demo.nodes[node]["address"], 9000, timeout=120)
        self.connection.request("PUT", target, self.data[:MIB], {"Content-Length": str(len(self.data))})

    def trickle(self):
        self.connection.send(self.data[self.sent : self.sent + 1])
        self.sent += 1

    def finish(self):
        self.connection.send(self.data[self.sent :])
        return self.connection.getresponse().status


def a_drain_ends_what_is_in_flight():
    settings = {"COTERIE_REACTORS": "1", "COTERIE_CHUNK_REPAIR_DELAY": "2s", "COTERIE_CHUNK_DELETE_DELAY": "24h"}
    with DemoCluster(nodes=4, environment=settings) as demo:
        s3, at = connect(demo, "n4"), {"Bucket": "replicas-1", "Key": "parts"}
        for bucket in ("replicas-1", "replicas-4"):
            does(demo, "fs", "mb", bucket, "--redundancy", bucket)
            s3.put_object(Bucket=bucket, Key="deleted", Body=noise(MIB // 8))
            s3.delete_object(Bucket=bucket, Key="deleted")
        upload = s3.create_multipart_upload(**at)["UploadId"]
        part = s3.upload_part(**at, UploadId=upload, PartNumber=1, Body=noise(MIB))["ETag"]
        before = set(fragments(demo.directory / "n4"))
        ended, spared = SlowUpload(demo, "n4", "/replicas-1/ended"), SlowUpload(demo, "n1", "/replicas-4/spared")
        wait_for("both uploads write to n4", lambda: len(set(fragments(demo.directory / "n4")) - before) >= 2)

        def drained():
            for one in (spared, ended):
                with contextlib.suppress(OSError):  # n4 stops
                    one.trickle()
            return "n4" not in does(demo, "node", "list")

        does(demo, "node", "drain", "n4")
        wait_for("the drain ends", drained, evidence=lambda: demo.coterie("node", "list"))
        s3 = connect(demo)
        claim(spared.finish() == 200 and read(s3, "replicas-4", "spared") == spared.data, "an upload with other copies goes on")
        claim(send(demo, "GET", "/replicas-1/ended")[0] == 404, "one without them has left no object")
        s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]})
        claim(read(s3, "replicas-1", "parts") == noise(MIB), "a part was moved")
        deleted = [path for node in ("n1", "n2", "n3") for path in fragments(demo.directory / node) if path.stat().st_size < MIB // 4]
        claim(len(deleted) >= 3 + 1, "so was the only copy of a deleted object, which a download or a backup may need", deleted)


def writes_avoid_full_and_read_only_disks():
    with tempfile.TemporaryDirectory() as home, small_disks(Path(home), ["a", "b"], 64) as disks:
        if disks is None:
            skip("full chunk disks, since this user cannot mount a file system")
            return
        with DemoCluster(environment={"COTERIE_REACTORS": "1", "COTERIE_DISK_RESERVE": "1MiB"}) as demo:
            does(demo, "fault", "kill", "n1")
            config = demo.directory / "n1.toml"
            lines = [line for line in config.read_text().splitlines() if not line.startswith("chunk_dirs")]
            config.write_text("\n".join([f'chunk_dirs = "{disks["a"]},{disks["b"]}"', *lines, ""]))
            does(demo, "fault", "restart", "n1")
            for bucket in ("replicas-1", "xor-2-1"):
                does(demo, "fs", "mb", bucket, "--redundancy", bucket)
            does(demo, "status", "--wait", "healthy", "--timeout", "5m", timeout=320)

            def await_condition(holds):
                wait_for(f"the condition holds: {holds}", lambda: ("chunk_disk_unwritable" in demo.conditions("n1")) == holds)

            def written_to(bucket, node="n1"):
                """The disks of n1 that got fragments of some new objects."""
                before = {name: set(fragments(disk)) for name, disk in disks.items()}
                for number in range(4):
                    status, body, _ = send(demo, "PUT", f"/{bucket}/{number}", noise(100_000, number), node=node)
                    claim(status == 200 and send(demo, "GET", f"/{bucket}/{number}")[1] == noise(100_000, number), "it is stored", body)
                return {name for name, disk in disks.items() if set(fragments(disk)) - before[name]}

            def remount(mode):
                wait_for(f"the disk is {mode}", lambda: run("mount", "-o", f"remount,{mode}", disks["b"]).code == 0)

            space = os.statvfs(disks["a"])
            (disks["a"] / "filler").write_bytes(bytes(space.f_bavail * space.f_frsize - MIB))
            await_condition(True)
            claim(written_to("replicas-1") == {"b"}, "the other disk takes the writes")
            remount("ro")
            claim(not written_to("replicas-1") and not written_to("xor-2-1", "n2"), "without a disk, other nodes do")
            (disks["a"] / "filler").unlink()
            wait_for("only the read-only disk is reported", lambda: does(demo, "status").count("takes no new data") == 1)
            await_condition(True)
            claim(written_to("replicas-1") == {"a"}, "a disk that was freed is used again")
            remount("rw")
            await_condition(False)


if __name__ == "__main__":
    main(
        only_copies_are_moved_over_tls,
        a_node_has_two_disks_and_a_domain,
        defaults_grow_with_the_cluster,
        a_drain_ends_what_is_in_flight,
        writes_avoid_full_and_read_only_disks,
    )
