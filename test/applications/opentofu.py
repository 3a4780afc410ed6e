#!/usr/bin/env python3
"""OpenTofu's AWS provider manages a topic, queues with default attributes, subscriptions and policies (opentofu/main.tf)."""

import os
import shutil
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run
from protocols.queues.e2e_sqs_api import Queue
from protocols.queues.e2e_sqs_sns import sns
from software import fetched

PACKAGES = BINARY.parent / "opentofu"
PREFIX = PACKAGES / "conda/env"


def policies_are_applied_and_removed():
    fetched(["conda"], PACKAGES)
    with DemoCluster(nodes=1) as demo:
        shutil.copy(Path(__file__).parent / "opentofu/main.tf", demo.path)
        environment = {
            "TF_VAR_endpoint": f"http://{demo.nodes['n1']['address']}:7072",
            "HOME": str(demo.path),
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": os.devnull,
            "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
            "NO_PROXY": "*",
        }

        def tofu(*words):
            done = run(PREFIX / "bin/tofu", f"-chdir={demo.path}", *words, "-no-color", environment=environment, timeout=1000)
            claim(done.code == 0, f"tofu {words[0]} succeeds", done)

        tofu("init", f"-plugin-dir={PREFIX}/plugins")
        for with_policies, counts in (("true", [1, 1]), ("false", [2, 1])):
            tofu("apply", "-auto-approve", f"-var=with_policies={with_policies}")
            sns(demo).publish(TopicArn="arn:aws:sns:us-east-1:000000000000:orders", Message="m")
            found = [Queue(demo, name).counts()[0] for name in ("plain", "guarded")]
            claim(found == counts, "a queue that had a policy gets messages only while it has one", found)


if __name__ == "__main__":
    main(policies_are_applied_and_removed)
