#!/usr/bin/env python3
"""Data from before the previous release is served only once a majority of the voters has raised its format version."""

import hashlib
import json
import signal
import socket
import sys
import urllib.error

from claims import claim, main, wait_for
from compatibility.e2e_golden import HERE, NEWEST, V10Additions, active_version, compare, must, nodes, unpacked, wait_for_newest_version
from golden import checks
from golden.loopback import isolate

PROBES = "127.0.0.1:7073"
# What the control group and the start of any node write.
CONTROL_FILES = ("wal/", "wal.end", "shards/0/", "identity", "births", "node-key", "lock")


def refusal(url):
    """The status and body of a response that is an error."""
    try:
        with checks.WITHOUT_PROXY.open(url, timeout=60) as response:
            return response.status, ""
    except urllib.error.HTTPError as error:
        return error.code, error.read().decode()


def await_message(words):
    wait_for(f"n1 says '{words}'", lambda: words in refusal("http://127.0.0.1:7070/status")[1])
    status, body = refusal("http://127.0.0.1:7070/status")
    claim(status == 503 and json.loads(body)["code"] == "COT-1021", "it is an error of its own", body)
    shown = " ".join(checks.coterie("status", user="").split())
    claim(shown.startswith("failed") and words in shown, "the command shows it", shown)


def data_files(directory):
    files = (path for path in directory.rglob("*") if path.is_file() and not str(path.relative_to(directory)).startswith(CONTROL_FILES))
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


def one_node_waits_and_a_dead_one_follows_later():
    archive = V10Additions(HERE / "golden/v10-additions.tar.xz")
    with unpacked(archive.path, "--exclude=backup") as home:
        demo = home / "demo"
        before = data_files(demo / "n1")
        with nodes(demo, "n1", options=("--health-listen", PROBES)):
            await_message("waits until a majority")
            claim(refusal(f"http://{PROBES}/readyz") == (503, "not ready: old_format\n"), "it is not ready")
            claim(refusal(f"http://{PROBES}/livez")[0] == 200, "it is alive")
            with socket.socket() as client:
                claim(client.connect_ex(("127.0.0.1", 2379)) != 0, "clients are refused at once")
        claim(data_files(demo / "n1") == before, "it has touched no shard", data_files(demo / "n1").items() ^ before.items())
        with nodes(demo, "n2", "n3"):
            create = "CREATE TABLE IF NOT EXISTS later AS SELECT 7 n; TABLE later"
            wait_for("SQL is served without n1", lambda: checks.sql(create, user="") == "7", evidence=lambda: checks.sql(create, user=""))
            claim(active_version(3) == NEWEST - 1, "the newest version waits for n1")
            with nodes(demo, "n1"):
                wait_for_newest_version()
                must(checks.coterie("status", "--wait", "healthy", "--timeout", "150s", user=""))
                claim(checks.sql("TABLE later", user="", host="127.0.0.1") == "7", "n1 has caught up")
                compare("with all nodes", archive.stored_values(home, restored=False))


def a_held_version_is_raised_only_on_request():
    with unpacked(HERE / "golden/v11-held.tar.xz") as home:
        demo = home / "demo"
        refused = checks.run(sys.argv[1], "start", "--data-dir", str(demo / "n1"), "--hold-version", "11", user="")
        claim("COT-0003" in refused and "hold_version" in refused, "an old hold in the configuration is refused", refused)
        with nodes(demo, "n1"):
            await_message(f"restart one node with hold_version = {NEWEST - 1}")
        with nodes(demo, "n1", options=("--hold-version", str(NEWEST - 1))):
            compare("after the restart", [checks.Case("the key", lambda: checks.run("etcdctl", "get", "key", user=""), "key\nheld")])
            claim(active_version(1) == NEWEST - 1, "the previous release's version is held")
            must(checks.coterie("upgrade", "finalize", user=""))
            wait_for_newest_version(node_count=1)


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    main(one_node_waits_and_a_dead_one_follows_later, a_held_version_is_raised_only_on_request)
