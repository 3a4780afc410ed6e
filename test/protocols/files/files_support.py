"""What the tests of file storage share."""

import http.client
import random
import sys

from demo_cluster import BINARY
from software import fetched

PACKAGES = BINARY.parent / "file_clients"
fetched(["python"], PACKAGES)
sys.path.insert(0, str(PACKAGES / "python/lib"))

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402
from botocore.exceptions import ClientError  # noqa: E402

MIB = 1 << 20


def noise(size, seed=0):
    return random.Random(seed).randbytes(size)


def url_of(demo, node="n1"):
    return f"http://{demo.nodes[node]['address']}:9000"


def connect(demo, node="n1", key=("any", "any")):
    config = Config(signature_version="s3v4", max_pool_connections=32, proxies={})
    return boto3.client(
        "s3", "us-east-1", endpoint_url=url_of(demo, node), aws_access_key_id=key[0], aws_secret_access_key=key[1], config=config
    )


def code_of(call, *arguments, **named):
    """The S3 error that a call fails with, or None."""
    try:
        call(*arguments, **named)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return None


def read(s3, bucket, key, **more):
    return s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def keys_of(s3, bucket, **more):
    return [
        item["Key"] for page in s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **more) for item in page.get("Contents", [])
    ]


def lose_chunks(demo, node):
    """Takes the node's chunk directory away in one step, because the node creates and removes files in it meanwhile."""
    (demo.directory / node / "chunks").rename(demo.path / f"lost-chunks-{node}")


def send(demo, method, target, body=None, headers=None, port=9000, node="n1"):
    """The status, body and headers of the response to a request as it is given."""
    connection = http.client.HTTPConnection(demo.nodes[node]["address"], port, timeout=120)
    connection.request(method, target, body, headers or {})
    response = connection.getresponse()
    return response.status, response.read(), response.headers
