#!/usr/bin/env python3
"""A rolling restart and a full disk against every data model; see procedures.py."""

import os
import signal
import tempfile
from pathlib import Path

from demo_cluster import does, fill_disks, main, skip, small_disks, wait_for
from support.procedures import Cluster, Outcome, Table

NODES = ["n1", "n2", "n3", "n4"]
DISK_MIB, RESERVE_MIB, LEFT_MIB = 256, 48, 40


def rolling_restart(table):
    cluster = table.cluster
    for node in cluster.coterie_state()["nodes"]:
        cluster.wait_until_healthy()
        table.step()
        os.kill(node["pid"], signal.SIGTERM)
        wait_for(f"{node['name']} stops", lambda node=node: cluster.process_gone(node["name"]))
        table.wait_for_writes()
        does(cluster, "fault", "restart", node["name"])
    table.wait_until_healthy()
    table.wait_for_writes()
    table.fill("rolling restart")


def full_disk(table, disks):
    def as_documented(client, write):
        if client.full_disk_error is None:
            return write.outcome is Outcome.ACKNOWLEDGED
        return write.outcome is Outcome.NOT_APPLIED and client.full_disk_error in write.error

    table.step()
    fill_disks(table.cluster, disks, LEFT_MIB)
    table.wait_for_outcome("each row is refused as not applied, or is one that goes on", as_documented)
    table.compare("while the disks are full")
    for disk in disks:
        (disk / "filler").unlink()
    table.wait_for_writes()
    table.cluster.wait_until_healthy()
    table.fill("full disk")


def nodes_restart_and_run_out_of_space():
    with tempfile.TemporaryDirectory(prefix="coterie-full-") as home, small_disks(Path(home), NODES, DISK_MIB) as disks:
        if disks is None:
            skip("the rolling restart and the full disk with every data model, since this user cannot mount a file system")
            return
        table = Table()
        with Cluster(len(NODES), Path(home), DISK_RESERVE=f"{RESERVE_MIB}MiB") as cluster:
            table.create_rows(cluster)
            with table.writing():
                rolling_restart(table)
                full_disk(table, disks.values())
        table.finish()


main(nodes_restart_and_run_out_of_space)
