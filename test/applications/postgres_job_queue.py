#!/usr/bin/env python3
"""A poll of graphile-worker after JOBS finished jobs takes only a few more reads than on a new table, also after a restart.

It prints the node's CPU time for a poll too."""

import os

from applications.postgres_applications import PACKAGES, SOURCES, claim_finished, new_database
from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from resources.workloads import Node
from software import fetched

JOBS = int(os.environ.get("JOBS", "500000"))
POLLS, ROUNDS = 500, 3
MORE_READS = 10  # a scan of a new table is one seek; later it seeks on both sides of the finished jobs
READS = ("coterie_engine_reads_total", "coterie_engine_skipped_total", "coterie_packed_reads_total")


def graphile(url, mode, count):
    done = run("node", SOURCES / "libraries/graphile_polls.js", url, mode, count, timeout=7000,
               environment={"NODE_PATH": str(PACKAGES / "libraries/javascript/node_modules")})
    claim(done.code == 0, f"{count} {mode} succeed", done)
    claim_finished(done.out)


def reads_of_a_poll(node, url, when):
    """The lowest of several rounds, since background work can only add to it."""
    rounds = []
    for _ in range(ROUNDS):
        reads, seconds = node.metric(READS), node.metric("process_cpu_seconds_total")
        graphile(url, "polls", POLLS)
        rounds.append((node.metric(READS) - reads, node.metric("process_cpu_seconds_total") - seconds))
    reads, seconds = (min(column) / POLLS for column in zip(*rounds, strict=True))
    print(f"a poll {when}: {reads:.1f} reads, {seconds * 1000:.2f} ms of CPU", flush=True)
    return reads


def polls_do_not_pay_for_finished_jobs(demo):
    fetched(["javascript"], PACKAGES / "libraries")
    node, url = Node(demo), new_database(demo, "queue")[0]
    does(demo, "set", "history", "24h", "--keyspace", "queue")  # so that no job is purged, however slow the machine is
    fresh = reads_of_a_poll(node, url, "of a new table")
    graphile(url, "jobs", JOBS)
    claim(0 < reads_of_a_poll(node, url, f"after {JOBS:,} jobs") <= fresh + MORE_READS, "finished jobs cost a poll little")
    does(demo, "fault", "kill", "n1")
    does(demo, "fault", "restart", "n1")
    wait_for("the database is back", lambda: run("psql", "-X", url, "-c", "TABLE graphile_worker.migrations").code == 0)
    claim(reads_of_a_poll(node, url, "after a restart") <= fresh + MORE_READS, "the same after a restart")


if __name__ == "__main__":
    main(polls_do_not_pay_for_finished_jobs, cluster=SqlCluster(nodes=1, options=["--production-defaults"]))
