#!/usr/bin/env python3
"""A schedule on three nodes with TLS and authentication: it survives the death of its node, and its archive follows new keyspaces."""

import contextlib
import time
from datetime import UTC, datetime
from pathlib import Path

from backup.e2e_backup_schedules import now_ms, schedule
from demo_cluster import DemoCluster, claim, does, main, wait_for


def live_processes():
    """The parent of each, by process ID."""
    parents = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # it has ended
            state, parent = stat.read_text().rpartition(")")[2].split()[:2]
            if state != "Z":
                parents[int(stat.parent.name)] = int(parent)
    return parents


def a_schedule_survives_its_node():
    with DemoCluster(nodes=3, options=["--tls", "--production-defaults"]) as demo:
        home = demo.path / "backups"
        does(demo, "keyspace", "create", "orders", "--model", "events")
        does(demo, "events", "append", "orders", "order-1", "Placed", "{}")
        does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
        does(demo, "auth", "enable")
        demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")

        def shown():
            return schedule(demo, "show", "nightly")

        def wait_until_archived(keyspace):
            def reach():
                listed = demo.coterie("backup", "list", shown()["last_success"]["backup"], "--output", "json").json()[0]
                return max([0, *(one["archived_until_ms"] for one in listed["keyspaces"] if one["name"] == keyspace)])

            now = now_ms() + 100
            wait_for(f"the archive of {keyspace} reaches the present", lambda: reach() > now, evidence=shown)

        first = schedule(demo, "create", "nightly", "--to", home, "--every", "24h", "--archive", "--wait")["last_success"]
        claim(first["node"] == "n1", "the first node runs it", first)

        # At this rate the second backup does not end.
        schedule(demo, "alter", "nightly", "--rate", "1")
        for number in range(15):
            does(demo, "kv", "put", "main", f"large{number}", "x" * 100_000)
        schedule(demo, "run", "nightly")
        pid = next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == "n1")
        wait_for("the backup begins", lambda: list(home.glob("*-2")))
        workers = {child for child, parent in live_processes().items() if parent == pid}
        claim(len(workers) == 2, "it runs beside the archiver", workers)
        schedule(demo, "alter", "nightly", "--rate", "1GiB")
        does(demo, "fault", "kill", "n1")
        wait_for("its workers end with the node", lambda: not workers & live_processes().keys())
        does(demo, "events", "append", "orders", "order-1", "Paid", "{}")
        wait_for("another node repeats the backup", lambda: shown()["last_success"]["node"] == "n2", evidence=shown)
        claim("interrupted" in [run["state"] for run in shown()["runs"]], "the run of the dead node has ended", shown())
        wait_for("its directory is removed", lambda: not list(home.glob("*-2")))

        does(demo, "fault", "restart", "n1")
        does(demo, "keyspace", "create", "later", "--model", "events")
        wait_until_archived("later")
        claim(shown()["last_success"]["extra"], "a new keyspace gets a backup of its own", shown())
        does(demo, "events", "append", "later", "order-2", "Placed", "{}")
        wait_until_archived("later")
        moment = datetime.fromtimestamp(time.time(), UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]

        holder = shown()["last_success"]["node"]
        does(demo, "fault", "kill", holder)
        wait_until_archived("later")  # by another node, and in the same backup
        does(demo, "fault", "restart", holder)
        does(demo, "keyspace", "drop", "later", "--yes")
        wait_until_archived("orders")
        does(demo, "backup", "restore", home, "--latest", "--keyspace", "later", "--at", moment, "--scratch", demo.path)
        claim("Placed" in does(demo, "events", "read", "later", "order-2"), "the dropped keyspace is back")
        does(demo, "backup", "verify", shown()["last_success"]["backup"])


main(a_schedule_survives_its_node)
