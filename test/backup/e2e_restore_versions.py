#!/usr/bin/env python3
"""A backup records its cluster's format version, which decides what programs read it and what clusters take it."""

import json
import tempfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main
from support.procedures import NEWEST_VERSION, finalize

HELD = {"COTERIE_HOLD_VERSION": "12", "COTERIE_REACTORS": "1"}


def recorded(backup):
    """The manifest's format, and the versions where release 12 looks for them."""
    manifest = json.loads((backup / "manifest.json").read_text())
    saved = [manifest["users"], *(keyspace["declared"] for keyspace in manifest["keyspaces"])]
    return manifest["format"], {one["source_version"] for one in saved}


def keyspace_names(demo):
    return {keyspace["name"] for keyspace in json.loads(demo.admin_request("n1", "/keyspaces"))["keyspaces"]}


def a_newer_backup_is_refused_before_any_write():
    with tempfile.TemporaryDirectory() as directory:
        earlier, later = Path(directory, "earlier"), Path(directory, "later")
        with DemoCluster(nodes=1, environment=HELD) as demo:
            does(demo, "keyspace", "create", "notes", "--replication", "raft", "--replicas", 1)
            does(demo, "kv", "put", "notes", "key", "value")
            does(demo, "backup", "create", earlier)
            finalize(demo)
            does(demo, "backup", "create", later)
        claim(recorded(earlier) == (4, {12}), "only release 12 and later ones read the first", recorded(earlier))
        claim(recorded(later) == (5, {NEWEST_VERSION}), "release 12 refuses the second", recorded(later))
        with DemoCluster(nodes=1, environment=HELD) as demo:
            for words in [(), ("--keyspace", "notes"), ("--users",), ("--settings",), ("--everything",)]:
                done = demo.coterie("backup", "restore", later, *words)
                claim(done.code == 4 and f"cluster version {NEWEST_VERSION}" in " ".join(done.err.split()), f"{words} is refused", done)
            claim("notes" not in keyspace_names(demo), "nothing was restored")
            does(demo, "backup", "restore", earlier, "--keyspace", "notes")
            finalize(demo)
            does(demo, "backup", "restore", later, "--keyspace", "notes", "--as", "copy")
            claim("value" in does(demo, "kv", "get", "copy", "key"), "it is restored once the version is active")


if __name__ == "__main__":
    main(a_newer_backup_is_refused_before_any_write)
