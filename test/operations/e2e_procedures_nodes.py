#!/usr/bin/env python3
"""The procedures of docs/operate/add-replace-remove-nodes.md against every data model; see procedures.py.

A cluster grows from one node to five, and then loses its first four nodes, one after the other."""

import functools
import os
import re

from demo_cluster import claim, does, main, wait_for
from golden import cql
from support.data_models import S3, Cql, request, retried
from support.procedures import Cluster, Outcome, Table, every_model_has_a_row


def add(table):
    cluster = table.cluster
    table.step()
    does(cluster, "node", "add", "--timeout", "5m", timeout=400)
    node = cluster.coterie_state()["nodes"][-1]
    cluster.running[node["name"]] = node["address"]


def kill(table, node):
    before = table.now()
    table.compare(f"before {node} fails")
    table.step()
    address = table.cluster.kill(node)
    table.wait_for_writes()
    for row in table.rows:
        for write in row.history[before[row] :] if row.client.asynchronous else ():
            if write.host == address:
                write.outcome = Outcome.UNKNOWN


def remove(table, node):
    def removed():
        attempts.append(table.cluster.coterie("node", "remove", node))
        return attempts[-1].code == 0 or node not in [one["name"] for one in table.cluster.admin("GET", "/nodes")["nodes"]]

    attempts = []  # it refuses until it has counted the node's chunks
    table.step()
    wait_for(f"{node} is removed", removed, evidence=lambda: attempts[-1])


def settle(table, column):
    """The manual's last step. What it reports must be true at once."""
    status = table.wait_until_healthy()
    for row in table.rows:
        row.client.admit_nodes(table.cluster)
        tolerates = re.search(rf"^ *{row.client.keyspace} \({row.client.replication}\b.*can lose [1-9]", status, re.M)
        claim(tolerates, f"{row.client.keyspace} survives the loss of a node after: {column}", status)
    table.wait_for_writes()
    table.fill(column)


def remove_a_node_with_many_chunks(table):
    """At the lowest repair rate, these objects take longer to repair than all other data, so a verdict that overlooks chunks is early."""
    cluster, content = table.cluster, os.urandom(4 << 20)
    does(cluster, "fs", "mb", "s3://large")
    for key in range(64):
        retried("a large object is stored", functools.partial(request, cluster.host(), S3, "PUT", f"/large/{key}", content))
    cluster.wait_until_healthy()
    kill(table, "n1")
    remove(table, "n1")
    table.wait_until_healthy()
    checked = retried("fsck reaches its end", lambda: table.fsck("large"))
    claim(not re.search(r'on nodes \[("#1")?\]', checked.out), "the cluster is healthy only after the repair", checked)
    for key in range(64):
        retried("a large object is deleted", functools.partial(request, cluster.host(), S3, "DELETE", f"/large/{key}"))


def grow(table):
    cluster = table.cluster
    for row in set(table.all_rows) - set(table.rows):
        row.cells["grow"] = "needs more nodes"
    with table.writing():
        add(table)
        add(table)
        cluster.wait_until_healthy()
        # Raft keyspaces and buckets grow by themselves. In a multi-leader keyspace each of these nodes is a site.
        table.step()
        for name, keyspace in cluster.keyspaces().items():
            if name == Cql.keyspace:
                statement = f"ALTER KEYSPACE {name} WITH replication = {{'class': 'NetworkTopologyStrategy', 'datacenter1': 3}}"
                retried(statement, lambda statement=statement: cql.execute(statement, host=cluster.host()))
            elif keyspace["replication"] not in ("raft", "multi-leader"):
                quorums = ("--read", 2, "--write", 2) if keyspace["replication"] == "leaderless" else ()  # they would stay at 1
                does(cluster, "keyspace", "alter", name, "--replicas", 3, *quorums)
        settle(table, "grow")
        add(table)


def nodes_come_and_go():
    table = Table()
    with Cluster(nodes=1) as cluster:
        table.create_rows(cluster)
        grow(table)
        table.create_rows(cluster)
        with table.writing():
            add(table)
            settle(table, "add")

            remove_a_node_with_many_chunks(table)
            settle(table, "remove")

            for node in ("n2", "n3"):
                kill(table, node)
                add(table)
                remove(table, node)
                table.wait_until_healthy()
            settle(table, "replace")

            add(table)
            table.step()
            does(cluster, "node", "drain", "n4", "--wait", "--timeout", "5m", timeout=400)
            del cluster.running["n4"]
            settle(table, "drain")
    table.finish()


main(every_model_has_a_row, nodes_come_and_go)
