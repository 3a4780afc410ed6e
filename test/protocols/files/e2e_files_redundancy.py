#!/usr/bin/env python3
"""Copies that share their chunks, and objects that are converted to another redundancy."""

import base64
import hashlib
import http.client
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import MIB, code_of, connect, noise, read, send

DATA = noise(MIB + 5)


def fragments(demo):
    return set(demo.directory.glob("n*/chunks/*/*/*"))


def await_fragments(demo, count):
    wait_for(f"the nodes have {count} fragments", lambda: len(fragments(demo)) == count, evidence=lambda: demo.coterie("status"))


def await_chunks(demo, count):
    wait_for(f"objects have {count} chunks", lambda: demo.coterie("status", "--output", "json").json()["data"][0]["total"] == count)


def await_collection(demo, s3, bucket):
    """Returns once the collector has dealt with everything that was deleted before."""
    for _ in range(2):
        before = fragments(demo)
        s3.put_object(Bucket=bucket, Key="canary", Body=DATA)
        canary = fragments(demo) - before
        s3.delete_object(Bucket=bucket, Key="canary")
        wait_for("a deleted object is collected", lambda files=canary: not files & fragments(demo))


def remove(demo, *buckets):
    for bucket in buckets:
        does(demo, "fs", "rm", "-r", bucket)
        does(demo, "fs", "rb", bucket)
    await_fragments(demo, 0)


def copies_share_chunks(demo):
    s3 = connect(demo)
    for bucket, redundancy in (("first", "replicas-3"), ("second", "replicas-3"), ("coded", "xor-2-1")):
        does(demo, "fs", "mb", bucket, "--redundancy", redundancy)
    s3.put_object(Bucket="first", Key="k", Body=DATA, Metadata={"a": "1"})
    stored = fragments(demo)
    for bucket, key in (("first", "copy"), ("second", "k")):
        s3.copy_object(Bucket=bucket, Key=key, CopySource="first/k")
    s3.copy_object(Bucket="first", Key="k", CopySource="first/k", MetadataDirective="REPLACE", Metadata={"a": "2"})
    result = s3.copy_object(Bucket="first", Key="summed", CopySource="first/k", ChecksumAlgorithm="SHA256")["CopyObjectResult"]
    claim(base64.b64decode(result["ChecksumSHA256"]) == hashlib.sha256(DATA).digest(), "a copy can have another checksum", result)
    claim([s3.head_object(Bucket="first", Key=key)["Metadata"]["a"] for key in ("copy", "k")] == ["1", "2"], "each has its own metadata")
    claim(fragments(demo) == stored, "no copy has written a fragment")
    s3.copy_object(Bucket="coded", Key="k", CopySource="first/k")
    claim(len(fragments(demo) - stored) == 3, "a bucket with another redundancy gets fragments of its own")

    does(demo, "fs", "alter", "first", "--redundancy", "replicas-1")
    for key in ("k", "summed"):
        s3.delete_object(Bucket="first", Key=key)
    await_collection(demo, s3, "second")
    claim(stored <= fragments(demo), "shared chunks keep the stronger redundancy")
    claim(read(s3, "second", "k") == read(s3, "coded", "k") == DATA, "the copies outlive their source")
    s3.delete_object(Bucket="second", Key="k")
    await_fragments(demo, 3 + 1)
    claim(read(s3, "first", "copy") == DATA, "the last copy has the redundancy of its own bucket")
    remove(demo, "first", "second", "coded")


def parts_and_versions_are_copied(demo):
    s3, at = connect(demo), {"Bucket": "parts", "Key": "k"}
    s3.create_bucket(Bucket="parts")
    s3.put_bucket_versioning(Bucket="parts", VersioningConfiguration={"Status": "Enabled"})
    upload, bodies = s3.create_multipart_upload(**at)["UploadId"], (noise(5 * MIB), b"end")
    parts = [
        {"PartNumber": n, "ETag": s3.upload_part(**at, UploadId=upload, PartNumber=n, Body=body)["ETag"]}
        for n, body in enumerate(bodies, 1)
    ]
    first = s3.complete_multipart_upload(**at, UploadId=upload, MultipartUpload={"Parts": parts})["VersionId"]
    stored, data = fragments(demo), b"".join(bodies)
    copy = s3.copy_object(**at, CopySource="parts/k", MetadataDirective="REPLACE")
    claim(copy["CopyObjectResult"]["ETag"] == f'"{hashlib.md5(data).hexdigest()}"', "the copy is no multipart object", copy)
    claim(copy["CopySourceVersionId"] == first and fragments(demo) == stored, "it shares the parts", copy)
    s3.delete_object(**at, VersionId=first)
    s3.create_bucket(Bucket="canaries")
    await_collection(demo, s3, "canaries")
    claim(read(s3, "parts", "k") == data, "the newer version outlives the older")
    s3.delete_object(**at, VersionId=copy["VersionId"])
    remove(demo, "parts", "canaries")


def a_copy_undoes_no_write(demo):
    s3, other = connect(demo), connect(demo, "n2")
    s3.create_bucket(Bucket="race")
    for size in (10, 10_000, 4 * MIB) * 3:
        s3.put_object(Bucket="race", Key="k", Body=bytes(size))
        with ThreadPoolExecutor(1) as pool:
            copy = pool.submit(code_of, s3.copy_object, Bucket="race", Key="k", CopySource="race/k", ChecksumAlgorithm="SHA1")
            other.put_object(Bucket="race", Key="k", Body=b"new")
        claim(copy.result() is None and read(s3, "race", "k") == b"new", f"the put is kept after a copy of {size} bytes", copy.result())
    remove(demo, "race")


def objects_follow_their_bucket(demo):
    s3 = connect(demo)
    does(demo, "fs", "mb", "tree", "--tree", "--redundancy", "replicas-3")
    objects = {f"d/{size}": noise(size) for size in (65537, MIB // 2, MIB, 3 * MIB + 1)}
    for key, data in objects.items():
        s3.put_object(Bucket="tree", Key=key, Body=data)
    upload = s3.create_multipart_upload(Bucket="tree", Key="open")["UploadId"]
    part = s3.upload_part(Bucket="tree", Key="open", UploadId=upload, PartNumber=1, Body=DATA)["ETag"]
    chunks, size = len(objects) + 1, sum(map(len, objects.values())) + len(DATA)
    for redundancy, width, space in (("xor-2-1", 3, 1.5), ("replicas-2", 2, 2), ("replicas-1", 1, 1), ("xor-2-1", 3, 1.5)):
        does(demo, "fs", "alter", "tree", "--redundancy", redundancy)
        s3.put_object(Bucket="tree", Key="d/65537", Body=DATA, WriteOffsetBytes=len(objects["d/65537"]))
        objects["d/65537"] += DATA
        chunks, size = chunks + 1, size + len(DATA)

        def converted(count=chunks * width, total=size * space):
            sizes = [path.stat().st_size for path in fragments(demo)]
            return len(sizes) == count and abs(sum(sizes) / total - 1) < 0.01

        wait_for(f"everything is stored as {redundancy}", converted, evidence=lambda: demo.coterie("status"))
        claim(all(read(s3, "tree", key) == data for key, data in objects.items()), f"the objects are the same as {redundancy}")
    s3.complete_multipart_upload(Bucket="tree", Key="open", UploadId=upload, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": part}]})
    claim(read(s3, "tree", "open") == DATA, "so is a part that was converted")
    does(demo, "fs", "fsck", "--deep", "tree")
    for path in ("tree/d", "tree/open"):
        does(demo, "fs", "rm", "-r", path)
    remove(demo, "tree")


def restored_copies_stay_shared(demo):
    s3 = connect(demo)
    s3.create_bucket(Bucket="saved")
    s3.put_object(Bucket="saved", Key="a", Body=DATA)
    for key in "bc":
        s3.copy_object(Bucket="saved", Key=key, CopySource="saved/a")
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "coterie-files")
    does(demo, "keyspace", "drop", "coterie-files", "--yes")
    await_fragments(demo, 0)
    does(demo, "backup", "restore", demo.path / "backup")
    does(demo, "backup", "restore", demo.path / "backup", "--bucket", "saved", "--as", "alone")
    await_fragments(demo, 3 + 3)
    for bucket in ("saved", "alone"):
        for key in "ab":
            s3.delete_object(Bucket=bucket, Key=key)
    # After a backup no file is collected for some minutes, but the count of chunks shows what will be.
    s3.put_object(Bucket="saved", Key="canary", Body=DATA * 2)
    canary = {path for path in fragments(demo) if path.stat().st_size > 2 * MIB}
    s3.copy_object(Bucket="saved", Key="canary", CopySource="saved/canary", MetadataDirective="REPLACE")
    await_chunks(demo, 3)
    s3.delete_object(Bucket="saved", Key="canary")
    await_chunks(demo, 2)
    for bucket in ("saved", "alone"):
        does(demo, "fs", "alter", bucket, "--redundancy", "replicas-1")
    wait_for("restored chunks are converted too", lambda: len(fragments(demo) - canary) == 1 + 1)
    claim(read(s3, "saved", "c") == read(s3, "alone", "c") == DATA, "the last copies keep their bytes")


def a_download_outlives_its_fragments(demo):
    data = noise(40 * MIB + 3)
    does(demo, "fs", "mb", "large", "--redundancy", "replicas-1")
    claim(send(demo, "PUT", "/large/k", data, node="n3")[0] == 200, "the object is stored")
    (old,) = wait_for("its file is found", lambda: [path for path in fragments(demo) if path.stat().st_size > len(data)])
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 9000, timeout=120)
    connection.request("GET", "/large/k", headers={"Range": f"bytes={MIB // 2 + 1}-"})
    response, received = connection.getresponse(), []

    def converted():
        received.append(response.read(16 << 10))  # a client that stalls is disconnected
        return not old.exists()

    does(demo, "fs", "alter", "large", "--redundancy", "xor-2-1")
    wait_for("the old fragment is removed", converted)
    does(demo, "fault", "kill", "n3")  # it still had the file open
    claim(b"".join(received) + response.read() == data[MIB // 2 + 1 :], "the download goes on from the new fragments")


if __name__ == "__main__":
    main(
        copies_share_chunks,
        parts_and_versions_are_copied,
        a_copy_undoes_no_write,
        objects_follow_their_bucket,
        restored_copies_stay_shared,
        a_download_outlives_its_fragments,
        cluster=DemoCluster(environment={"COTERIE_CHUNK_REPAIR_DELAY": "1s", "COTERIE_CHUNK_DELETE_DELAY": "1s", "COTERIE_KNOB_SEED": "1"}),
    )
