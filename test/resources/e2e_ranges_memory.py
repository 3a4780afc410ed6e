#!/usr/bin/env python3
"""A key-value transaction over HTTP runs when it is alone, even if it needs more than the node's request_memory."""

from demo_cluster import DemoCluster, claim, main
from resources.ranges_workloads import create, get, put, scan, transact
from resources.workloads import Node

cluster = DemoCluster(1, options=["--production-defaults"], environment={"COTERIE_REQUEST_MEMORY": "16MiB"})


def a_large_transaction_runs_alone(demo):
    node, keys, value = Node(demo), [f"{side}{n}" for side in "az" for n in range(3)], "v" * 1_000_000
    create(node, "large")
    transact(node, "large", [put(key, value) for key in keys])
    claim(transact(node, "large", [get(key) for key in keys]) == [{"value": value}] * len(keys), "all values are read")
    claim([item["key"] for item in transact(node, "large", [scan("")])[0]["items"]] == keys, "all keys are scanned")


if __name__ == "__main__":
    main(a_large_transaction_runs_alone, cluster=cluster)
