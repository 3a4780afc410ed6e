"""Amazon's client for Python, which talks to a node of a demo cluster and to nothing else."""

import os
import sys

from demo_cluster import BINARY
from software import fetched

PACKAGES = BINARY.parent / "kafka_clients/python"
fetched(["python"], PACKAGES.parent)
sys.path.insert(0, str(PACKAGES / "lib"))
os.environ["AWS_EC2_METADATA_DISABLED"] = "true"

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402
from botocore.exceptions import ClientError  # noqa: E402, F401

PORT = 7072


def sqs(demo, node, **credentials):
    return boto3.client("sqs", region_name="coterie", endpoint_url=f"http://{demo.nodes[node]['address']}:{PORT}",
                        config=Config(retries={"mode": "standard", "max_attempts": 10}),
                        **(credentials or {"aws_access_key_id": "any", "aws_secret_access_key": "any"}))
