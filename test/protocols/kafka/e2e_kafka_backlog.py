#!/usr/bin/env python3
"""A consumer gets every batch from segment files that are not in the page cache, with and without encryption."""

import contextlib
import os
import secrets
import tempfile

from demo_cluster import main, wait_for
from operations.e2e_damage import segments_of
from protocols.kafka.e2e_kafka_segments import ROUND_BYTES, Log, cut_power, segment_bytes
from support.procedures import Cluster


def a_backlog_is_read_from_the_device():
    """Adjacent batches bypass the page cache, in whole blocks that begin and end inside other batches."""
    with tempfile.NamedTemporaryFile("w") as key:
        print(secrets.token_hex(32), file=key, flush=True)
        for settings in ({}, {"ENCRYPTION_KEY_FILE": key.name}):
            with Cluster(1, SNAPSHOT_EVERY_ENTRIES="20", **settings) as cluster:
                log = Log(cluster, "backlog")
                log.append_rounds(8)
                wait_for("the batches are in segments", lambda cluster=cluster: segment_bytes(cluster) > 7 * ROUND_BYTES)
                cut_power(cluster)
                for path in segments_of(cluster, "n1"):
                    with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                log.check("when its files are not cached")


if __name__ == "__main__":
    main(a_backlog_is_read_from_the_device)
