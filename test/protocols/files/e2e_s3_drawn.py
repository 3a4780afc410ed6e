#!/usr/bin/env python3
"""Drawn S3 requests get the same responses from a node with tiny knobs as from moto's S3 server.

REQUESTS and SEED in the environment set the length of the run and the draw."""

import contextlib
import os
import random
import socket
import subprocess
import sys
from collections import Counter

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, wait_for
from software import fetched

PACKAGES = BINARY.parent / "s3_server/python"
fetched(["python"], PACKAGES.parent)
sys.path.insert(0, str(PACKAGES / "lib"))
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402
from botocore.exceptions import ClientError  # noqa: E402

REQUESTS, SEED = int(os.environ.get("REQUESTS", "400")), int(os.environ.get("SEED", "1"))
REQUESTS_OF_BUCKET = 200
MIB = 1 << 20
# Names that sort on both sides of the delimiter, and that are keys and prefixes of each other.
NAMES = ["a", "a-b", "a0", "b c", "é"]
KEYS = [*NAMES, *(f"{first}/{second}" for first in NAMES[:3] for second in NAMES), "a/", "a/a/a", "a/a/é", "a0/a/a"]
PREFIXES = ["", "", "a", "a/", "a/a", "a/a/", "a0/", "z"]
OBJECT_FIELDS = ("ETag", "ContentLength", "ContentType", "Metadata")


def connect(host):
    config = Config(s3={"addressing_style": "path"}, proxies={}, read_timeout=600, connect_timeout=600, retries={"total_max_attempts": 1})
    return boto3.client(
        "s3", "us-east-1", endpoint_url=f"http://{host}:9000", aws_access_key_id="any", aws_secret_access_key="any", config=config
    )


@contextlib.contextmanager
def moto():
    host = f"{NETWORK}.200"
    command = [sys.executable, "-m", "moto.server", "-H", host, "-p", "9000"]
    process = subprocess.Popen(
        command, env={**os.environ, "PYTHONPATH": str(PACKAGES / "lib")}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    try:
        wait_for("moto listens", lambda: socket.create_connection((host, 9000)).close() is None)
        yield connect(host)
    finally:
        process.kill()
        process.wait()


class Side:
    """A bucket at one server. Servers choose their own version IDs, so versions are compared by the order in which they were created."""

    def __init__(self, s3, bucket, *, pages):
        self.s3, self.bucket, self.pages, self.versions = s3, bucket, pages, []

    def call(self, operation, **arguments):
        return getattr(self.s3, operation)(Bucket=self.bucket, **arguments)

    def created(self):
        """The first bucket also creates a keyspace, which can outlast a request on a busy machine."""
        try:
            return self.call("create_bucket")
        except ClientError as error:
            return error.response["Error"]["Code"] == "BucketAlreadyOwnedByYou"

    def number(self, key, version):
        if version in {None, "null"}:
            return None
        if (key, version) not in self.versions:
            self.versions.append((key, version))
        return self.versions.index((key, version))

    def listing(self, operation, page_size, **arguments):
        """All pages. moto repeats and skips common prefixes between pages, so it is asked for a single one."""
        size = {"PageSize": page_size} if self.pages else {}
        return list(self.s3.get_paginator(operation).paginate(Bucket=self.bucket, PaginationConfig=size, **arguments))


def gathered(pages, field):
    return [item for page in pages for item in page.get(field, [])]


class Bucket:
    """Each public method draws a request and sends it to both servers."""

    def __init__(self, draw, ours, theirs, name, outcomes):
        self.draw, self.outcomes, self.history, self.versioned = draw, outcomes, [], False
        self.sides = Side(ours, name, pages=True), Side(theirs, name, pages=False)
        for side in self.sides:
            wait_for("the bucket is created", side.created)

    def same(self, name, arguments, send):
        self.history.append((name, arguments))
        results = []
        for side in self.sides:
            try:
                results.append(("ok", send(side)))
            except ClientError as error:
                results.append((error.response["Error"]["Code"], None))
        claim(
            results[0] == results[1],
            f"seed {SEED}: {name} {arguments} is the same",
            *(str(one)[:2000] for one in results),
            *self.history[-20:],
        )
        self.outcomes[name, results[0][0]] += 1
        return results[0][1]

    def key(self):
        return self.draw.choice(KEYS)

    def body(self):
        return self.draw.randbytes(self.draw.choice([0, 1, 100, 100, 5000, 70_000, 300_000]))

    def scope(self):
        return {"Prefix": self.draw.choice(PREFIXES), **self.draw.choice([{}, {"Delimiter": "/"}, {"Delimiter": "/"}, {"Delimiter": "-"}])}

    def enable_versioning(self):
        self.versioned = True
        self.same("versioning", (), lambda side: side.call("put_bucket_versioning", VersioningConfiguration={"Status": "Enabled"}) and None)

    def put(self):
        key, body = self.key(), self.body()
        more = {
            "ContentType": "text/plain",
            "Metadata": {"n": str(len(self.history))},
            **self.draw.choice([{}] * 4 + [{"IfNoneMatch": "*"}]),
        }

        def send(side):
            response = side.call("put_object", Key=key, Body=body, **more)
            return response["ETag"], side.number(key, response.get("VersionId"))

        self.same("put", (key, len(body), more), send)

    def get(self, key=None):
        key, first = key or self.key(), self.draw.choice([0, 1, 99, 4096, 65_536])
        more = self.draw.choice([{}, {}, {"Range": f"bytes={first}-"}, {"Range": f"bytes={first}-{first + 70_000}"}])

        def send(side):
            response = side.call("get_object", Key=key, **more)
            return [response.get(field) for field in (*OBJECT_FIELDS, "ContentRange")], response["Body"].read()

        self.same("get", (key, more), send)

    def copy(self):
        source, key = self.draw.sample(KEYS, 2)

        def send(side):
            response = side.call("copy_object", Key=key, CopySource={"Bucket": side.bucket, "Key": source})
            return side.number(key, response.get("VersionId"))

        self.same("copy", (source, key), send)
        self.get(key)

    def upload(self):
        key, parts = self.key(), [self.draw.randbytes(5 * MIB)] * (self.draw.random() < 0.2) + [self.body() + b"."]
        unused = self.draw.randint(0, 9)

        def send(side):
            upload = {"Key": key, "UploadId": side.call("create_multipart_upload", Key=key, ContentType="text/plain")["UploadId"]}
            for number, body in enumerate(parts + [b"unused"] * unused, 1):
                side.call("upload_part", PartNumber=number, Body=body, **upload)
            listed = [
                {field: part[field] for field in ("PartNumber", "ETag")}
                for part in gathered(side.listing("list_parts", 3, **upload), "Parts")
            ]
            response = side.call("complete_multipart_upload", MultipartUpload={"Parts": listed[: len(parts)]}, **upload)
            return listed, response["ETag"], side.number(key, response.get("VersionId"))

        self.same("upload", (key, [len(part) for part in parts], unused), send)
        self.get(key)

    def deletable(self, count):
        """Up to `count` keys. Amazon S3 also adds a delete marker for a key that does not exist, and moto does not."""
        keys = [one["Key"] for one in self.sides[1].call("list_objects_v2").get("Contents", [])] if self.versioned else KEYS
        return self.draw.sample(keys, min(count, len(keys)))

    def delete(self):
        for key in self.deletable(1):
            self.same("delete", key, lambda side, key=key: side.number(key, side.call("delete_object", Key=key).get("VersionId")))

    def delete_many(self):
        if not (keys := self.deletable(self.draw.randint(1, 12))):
            return

        def send(side):
            response = side.call("delete_objects", Delete={"Objects": [{"Key": key} for key in keys]})
            return sorted(one["Key"] for one in response["Deleted"]), response.get("Errors")

        self.same("delete many", keys, send)

    def delete_version(self):
        if not self.sides[0].versions:
            return
        number = self.draw.randrange(len(self.sides[0].versions))
        key = self.sides[0].versions[number][0]
        self.same(
            "delete version", (key, number), lambda side: side.call("delete_object", Key=key, VersionId=side.versions[number][1]) and None
        )
        self.get(key)

    def list_objects(self):
        operation, start = self.draw.choice([("list_objects", "Marker"), ("list_objects_v2", "StartAfter")])
        scope, size = self.scope(), self.draw.choice([1, 2, 3, 7, 1000])
        if "Delimiter" not in scope and self.draw.random() < 0.5:
            scope[start] = self.key()

        def send(side):
            pages = side.listing(operation, size, **scope)
            objects = [(one["Key"], one["Size"]) for one in gathered(pages, "Contents")]
            # moto also lists a prefix whose keys all have delete markers.
            prefixes = gathered(pages, "CommonPrefixes")
            return objects, [one for one in prefixes if side.pages or side.call("list_objects_v2", **one)["KeyCount"]]

        self.same(operation, (scope, size), send)

    def list_versions(self):
        scope, size = self.scope(), self.draw.choice([1, 2, 3, 7, 1000])

        def send(side):
            pages = side.listing("list_object_versions", size, **scope)
            versions = [
                (one["Key"], one["Size"], one["IsLatest"], side.number(one["Key"], one["VersionId"])) for one in gathered(pages, "Versions")
            ]
            markers = [(one["Key"], one["IsLatest"]) for one in gathered(pages, "DeleteMarkers")]
            return versions, markers, gathered(pages, "CommonPrefixes")

        self.same("list versions", (scope, size), send)


def responses_do_not_depend_on_knobs():
    draw, outcomes = random.Random(SEED), Counter()
    with moto() as theirs, DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": str(SEED)}) as demo:
        ours = connect(demo.nodes["n1"]["address"])
        for number in range(REQUESTS // REQUESTS_OF_BUCKET):
            bucket = Bucket(draw, ours, theirs, f"drawn-{number}", outcomes)
            steps = [bucket.put] * 10 + [bucket.get, bucket.list_objects] * 4 + [bucket.copy, bucket.delete, bucket.list_versions] * 2
            steps += [bucket.delete_version] * 2 + [bucket.upload, bucket.delete_many]
            versioned_from = draw.randrange(REQUESTS_OF_BUCKET // 4) if number % 2 else None
            for step in range(REQUESTS_OF_BUCKET):
                if step == versioned_from:
                    bucket.enable_versioning()
                draw.choice(steps)()
    print(f"        {outcomes.total()} responses are the same: {sorted(outcomes.items())}")
    failing = {name for name, _ in outcomes if not outcomes[name, "ok"]}
    claim(not failing, "each kind of request also succeeds", failing)


if __name__ == "__main__":
    main(responses_do_not_depend_on_knobs)
