"""What every class of objects in the judge has in common."""

import random
import threading
import time

import demo_cluster
from clients import NotApplied, Unknown

STOP_SECONDS = 180  # for a client to end what it has begun: a round that stands still is not time that was judged
EPOCH_SECONDS = 0.6  # a register lives that long, so that histories stay short


class Class:
    """One class of objects: `work` runs in a thread a node until the round stops, `judge` after it is healed."""

    def __init__(self, demo, number, seed):
        self.demo, self.number, self.random = demo, number, random.Random(f"{seed} {type(self).__name__}")
        self.stopping, self.lock = threading.Event(), threading.Lock()
        self.started, self.operations, self.undecided = time.monotonic(), 0, 0
        self.threads = [threading.Thread(target=self.guard, args=(name, node["address"]), daemon=True)
                        for name, node in sorted(demo.nodes.items())]
        self.crashed = []

    def guard(self, name, host):
        try:
            self.work(name, host, random.Random(f"{self.random.random()} {name}"))
        except Exception as error:  # the judge's own mistake must not look like a pass
            self.crashed.append(f"{type(self).__name__} at {name}: {error!r}")

    def start(self):
        for thread in self.threads:
            thread.start()

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join(STOP_SECONDS)
            if thread.is_alive():
                raise RuntimeError(f"a client of {type(self).__name__} has not ended after {STOP_SECONDS} s")
        if self.crashed:
            raise RuntimeError(self.crashed[0])

    def harmed(self, name, ended, passes_on):
        """The files of this node were damaged after it ended. `passes_on(node, time)`: see Faults."""

    def key(self, kind, i=0):
        epoch = int((time.monotonic() - self.started) / EPOCH_SECONDS)
        return f"j/{kind}/{self.number}/{epoch}/{i}"


def retry(attempt, seconds=90):
    deadline = time.monotonic() + seconds
    while True:
        try:
            return attempt()
        except (NotApplied, Unknown) as error:
            if time.monotonic() > deadline:
                raise demo_cluster.Failure(f"healed, and still refused after {seconds} s: {error}") from error
            time.sleep(0.1)
