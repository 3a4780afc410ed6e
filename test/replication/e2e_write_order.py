#!/usr/bin/env python3
"""The order of writes to leaderless keyspaces: lost races stay reported, and a clock that is far ahead decides nothing."""

import sys
import tempfile
import threading
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "judge"))

from demo_cluster import DemoCluster, claim, main, skip, wait_for
from faults import Clocks
from support.commands import CART, LWW, NAMES, done, pid, serves


def lost_races_are_reported_after_a_restart_of_all():
    with DemoCluster() as demo:
        made = demo.coterie("keyspace", "create", "races", "--replication", "leaderless", "--conflict", "lww",
                            "--read", 1, "--write", 1, "--redis-database", LWW)
        claim(made.code == 0, "a keyspace", made)
        serves(demo, (LWW,))
        demo.coterie("fault", "partition", "n3")
        for i in range(5):
            for name in ("n1", "n3"):
                done(demo, name, LWW, "SET", f"k{i}", name)
        demo.coterie("fault", "heal")

        def said():
            return demo.coterie("keyspace", "conflicts", "races").out

        wait_for("each race is reported", lambda: all(f"k{i}" in said() for i in range(5)), evidence=said)
        for name in NAMES:
            demo.coterie("fault", "kill", name)
        threads = [threading.Thread(target=demo.coterie, args=("fault", "restart", name)) for name in NAMES]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        serves(demo, (LWW,))
        wait_for("and so it is after a restart of all", lambda: all(f"k{i}" in said() for i in range(5)), evidence=said)


def a_clock_far_ahead_is_outvoted():
    with tempfile.TemporaryDirectory() as home:
        clocks = Clocks(Path(home) / "clocks")
        if not clocks.works:
            skip("clock skew, since the clock shim did not compile")
            return
        with DemoCluster(environment=clocks.environment()) as demo:
            serves(demo)
            clocks.set(pid(demo, "n1"), 7200)
            wait_for("it is seen", lambda: "clock_skew" in demo.conditions("n1"), evidence=lambda: demo.conditions("n1"))
            done(demo, "n1", CART, "SET", "ahead", "v")
            wait_for("what it writes is taken by the others", lambda: done(demo, "n2", CART, "GET", "ahead") == "v")
            done(demo, "n2", CART, "SET", "ahead", "w")
            wait_for("and is no later than what they write", lambda: done(demo, "n1", CART, "GET", "ahead") == "w")
            clocks.set(pid(demo, "n1"), 0)
            done(demo, "n1", CART, "SET", "back", "v")
            wait_for("its writes are taken by the others again", lambda: done(demo, "n2", CART, "GET", "back") == "v")


main(lost_races_are_reported_after_a_restart_of_all, a_clock_far_ahead_is_outvoted)
