#!/usr/bin/env python3
"""Synapse, the Matrix homeserver, runs unmodified on three nodes. It builds its indexes concurrently in the background, and searches
messages and users through GIN indexes."""

from applications.postgres_applications import SOURCES, claim_finished, new_database, python
from demo_cluster import main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster


def synapse_chats_and_searches(demo):
    first, second, _ = new_database(demo, "synapse", options="ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C' TEMPLATE template0")
    for node in demo.nodes:
        command = ["psql", "-X", *demo.at(node), "-c", "CREATE TEMP TABLE probe (words tsvector)", "synapse"]
        wait_for(f"{node} stores a tsvector in it", lambda command=command: run(*command).code == 0)
    claim_finished(python("synapse", SOURCES / "synapse/chat.py", demo.path / "synapse", first, second))


if __name__ == "__main__":
    main(synapse_chats_and_searches, cluster=SqlCluster(stable_leaders=True))
