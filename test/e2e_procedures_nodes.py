#!/usr/bin/env python3
"""The procedures of docs/operate/add-replace-remove-nodes.md against every data model; see procedures.py.

A cluster grows from one node to five, and then loses its first four nodes, one after the other."""

import re

from demo_cluster import claim, does, main, wait_for
from procedures import Cluster, Outcome, Table, every_model_has_a_row


def add(table):
    cluster = table.cluster
    table.step()
    does(cluster, "node", "add", "--timeout", "5m", timeout=400)
    node = cluster.coterie_state()["nodes"][-1]
    for row in table.rows:
        row.client.admit(cluster, node["name"])
    cluster.running[node["name"]] = node["address"]


def kill(table, node):
    before = table.now()
    table.compare(f"before {node} fails")
    table.step()
    address = table.cluster.kill(node)
    table.wait_for_writes()
    for row in table.rows:
        for write in row.history[before[row] :] if row.client.loses_unsent_writes else ():
            if write.host == address:
                write.outcome = Outcome.UNKNOWN


def remove(table, node):
    def removed():
        done = table.cluster.coterie("node", "remove", node)
        claim(done.code in (0, 6), f"{node} is removed, or the command says to try again", done)
        return done.code == 0

    table.step()
    wait_for(f"{node} is removed", removed)


def settle(table, column):
    """The manual's last step. What it reports must be true at once."""
    status = table.cluster.wait_until_healthy()
    table.check_redundancy()
    for row in table.rows:
        tolerates = re.search(rf"^ *{row.client.keyspace} \({row.client.replication}\b.*can lose [1-9]", status, re.M)
        claim(tolerates, f"{row.client.keyspace} survives the loss of a node after: {column}", status)
    table.wait_for_writes()
    table.fill(column)


def grow(table):
    cluster = table.cluster
    for row in set(table.all_rows) - set(table.rows):
        row.cells["grow"] = "needs more nodes"
    with table.writing():
        add(table)
        add(table)
        table.step()
        for name, keyspace in cluster.keyspaces().items():
            if name != "main" and keyspace["promise"]["replicas"] == 1 and keyspace["replication"] != "multi-leader":
                does(cluster, "keyspace", "alter", name, "--replicas", 3)
        does(cluster, "fs", "alter", "s3://copies", "--redundancy", "replicas-3")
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

            kill(table, "n1")
            remove(table, "n1")
            settle(table, "remove")

            for node in ("n2", "n3"):
                kill(table, node)
                add(table)
                remove(table, node)
                cluster.wait_until_healthy()
            settle(table, "replace")

            add(table)
            table.step()
            does(cluster, "node", "drain", "n4", "--wait", "--timeout", "5m", timeout=400)
            del cluster.running["n4"]
            settle(table, "drain")
    table.finish()


main(every_model_has_a_row, nodes_come_and_go)
