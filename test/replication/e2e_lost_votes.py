#!/usr/bin/env python3
"""A node that has lost a part of its log, or all its files, does not help to elect a leader that lacks acknowledged writes."""

import contextlib
import os
import shutil
import signal
import time

from demo_cluster import DemoCluster, claim, main, wait_for
from judge import damage
from support.commands import MAIN, NAMES, attempt, done, pid, serves


@contextlib.contextmanager
def what_n3_is_needed_for(harm):
    """A write that n1 and n3 alone have; then n1 is dead, n2 is back, and n3 comes with its files harmed."""
    with DemoCluster() as demo:
        serves(demo)
        done(demo, "n1", MAIN, "SET", "k", "old")
        demo.coterie("fault", "partition", "n2")
        done(demo, "n1", MAIN, "SET", "k", "new")
        os.kill(pid(demo, "n3"), signal.SIGTERM)
        wait_for("n3 ends", lambda: demo.process_gone("n3"))
        demo.coterie("fault", "kill", "n1")
        demo.coterie("fault", "heal")
        harm(demo.directory / "n3")
        demo.coterie("fault", "restart", "n3")
        yield demo


def nobody_says_old(demo, names):
    """For as long as an election takes several times over; this can only miss, not fail by being slow."""
    for _ in range(20):
        for name in names:
            value, _ = attempt(demo, name, MAIN, "GET", "k")
            claim(value in (None, "new"), f"{name} does not answer what was overwritten", value)
        time.sleep(0.2)


def a_node_whose_log_was_cut_does_not_vote():
    def cut(data):
        path = sorted(path for path in (data / "wal").glob("wal-*.log") if damage.frames(path))[-1]
        offset = damage.frames(path)[-8:][0][0]
        size = path.stat().st_size
        os.truncate(path, offset)
        os.truncate(path, size)

    with what_n3_is_needed_for(cut) as demo:
        wait_for("n3 says so", lambda: {"log_cut", "catching_up"} <= demo.conditions("n3"), evidence=lambda: demo.conditions("n3"))
        nobody_says_old(demo, ("n2", "n3"))
        demo.coterie("fault", "restart", "n1")
        for name in NAMES:
            claim(done(demo, name, MAIN, "GET", "k") == "new", f"{name} has it when n1 is back")
        wait_for("n3 is caught up", lambda: "catching_up" not in demo.conditions("n3"))


def a_wiped_node_does_not_vote():
    def wipe(data):
        shutil.rmtree(data)

    with what_n3_is_needed_for(wipe) as demo:
        def log():
            return (demo.directory / "n3.log").read_text(errors="replace")

        wait_for("n3 ends, and says why", lambda: demo.process_gone("n3") and "COT-0015" in log(), evidence=log)
        nobody_says_old(demo, ("n2",))
        demo.coterie("fault", "restart", "n1")
        claim(done(demo, "n2", MAIN, "GET", "k") == "new", "what was acknowledged is there when n1 is back")


main(a_node_whose_log_was_cut_does_not_vote, a_wiped_node_does_not_vote)
