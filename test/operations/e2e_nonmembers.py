#!/usr/bin/env python3
"""A node that is not a member: one that was removed ends by itself, and one that waits to join ends on a signal."""

import os
import signal
import subprocess
import tempfile
import time

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, wait_for
from support.commands import CART, attempt, done, serves


def a_removed_node_that_returns_stops():
    """Until a peer answers it knows nothing of its removal: what it takes at W=1 in those moments is in nobody's hands,
    as docs/operate/add-replace-remove-nodes.md says. How much that was is told, not judged."""
    with DemoCluster(nodes=4) as demo:
        serves(demo)
        demo.coterie("fault", "kill", "n4")
        claim(demo.coterie("node", "remove", "n4").code == 0, "n4 is given up")
        with open(demo.directory / "n4.log", "ab") as log:
            returning = subprocess.Popen([BINARY, "start", "--config", demo.directory / "n4.toml"],
                                         stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        try:
            acknowledged, until = 0, time.monotonic() + 300
            while returning.poll() is None:
                claim(time.monotonic() < until, "it ends", acknowledged)
                acknowledged += attempt(demo, "n4", CART, "SADD", f"s{acknowledged}", "m")[1] is None
            claim(returning.returncode == 9, "it ends with a code of its own", returning.returncode)
        finally:
            returning.kill()
            returning.wait()
        have = sum(done(demo, "n1", CART, "SCARD", f"s{i}") for i in range(acknowledged))
        print(f"        it took {acknowledged} writes before it heard; the others have {have} of them", flush=True)


def a_joining_node_ends_when_told():
    host = f"{NETWORK}.41"
    for number in (signal.SIGTERM, signal.SIGINT):
        with tempfile.TemporaryDirectory() as home, open(f"{home}/err", "w+") as err:
            process = subprocess.Popen(
                [BINARY, "start", "--data-dir", f"{home}/d", "--join", f"{NETWORK}.42:7071", f"--etcd-listen={host}:2379",
                 f"--redis-listen={host}:6379", f"--admin-listen={host}:7070", f"--peer-listen={host}:7071"],
                stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=err)
            try:
                wait_for("it asks", lambda process=process: process.poll() is not None or os.pread(err.fileno(), 9, 0))
                process.send_signal(number)
                wait_for(f"{number.name} ends it", lambda process=process: process.poll() is not None)
                claim(process.returncode == 0, "as it was told", process.returncode)
            finally:
                process.kill()
                process.wait()


main(a_removed_node_that_returns_stops, a_joining_node_ends_when_told)
