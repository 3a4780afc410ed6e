"""What each protocol's module of this folder provides to the three tests of resource use.

e2e_memory_budget.py uses `GREEDY` and `small_request`, e2e_costs.py uses `COSTS`, and e2e_steady_load.py uses `STEADY`. Each is a list of
instances of a class below. All workloads share one node without authentication, so each uses names of its own."""

import contextlib
import importlib
import socket
import urllib.request
from pathlib import Path

CONSTANT, LINEAR = "constant", "linear"


class Node:
    """The node under test. It has every protocol on its usual port."""

    def __init__(self, demo, name="n1"):
        self.demo, self.host = demo, demo.nodes[name]["address"]

    def metrics(self):
        """Each sample by its name with labels."""
        with urllib.request.urlopen(f"http://{self.host}:7070/metrics", timeout=120) as response:
            lines = [line.rpartition(" ") for line in response.read().decode().splitlines() if not line.startswith("#")]
        return {name: float(value) for name, _, value in lines if name}

    def metric(self, prefix):
        """The sum of the samples whose names begin so."""
        return sum(value for name, value in self.metrics().items() if name.startswith(prefix))

    def connect(self, port):
        """A socket with a small receive buffer, so that unread replies stay in the node."""
        sock = socket.socket()
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16 << 10)
        sock.settimeout(120)
        sock.connect((self.host, port))
        return sock

    def send_and_stall(self, port, data, stop):
        """Sends as much of `data` as the node takes, and keeps the connection open without reading until `stop` is set."""
        with self.connect(port) as sock, contextlib.suppress(ConnectionError):
            sock.settimeout(0.5)
            rest = memoryview(data)
            while rest and not stop.is_set():
                with contextlib.suppress(TimeoutError):
                    rest = rest[sock.send(rest):]
            stop.wait()


class Greedy:
    """One way to use much memory. A protocol's 64 clients are divided among its ways, and each is a thread."""

    name = ""

    def prepare(self, node):
        """Stores what the clients need."""

    def run(self, node, number, stop):
        """Sends one large request, or a few, and returns whether the node served them. It is called again until the event `stop` is set. A
        refusal for lack of memory or a closed connection returns False; a wrong reply or any other error raises Failure. A client that
        never reads waits for `stop` and returns None."""
        raise NotImplementedError


class Cost:
    """One operation, whose engine reads and written bytes are counted beside `size` units of data, and beside 100 times as many."""

    name = ""  # "HGET of one field; size: fields of the hash"
    size = 50
    reads = writes = CONSTANT  # how each may grow, by the peer's documentation
    written = "coterie_engine_written_bytes_total"  # the metric that counts its writes

    def prepare(self, node, size):
        """Stores the data, under names that contain the size."""
        raise NotImplementedError

    def run(self, node, size):
        """Does the operation once and checks its result. It is called several times."""
        raise NotImplementedError


class Steady:
    """A load whose live data has a fixed size, because it expires, is overwritten or is deleted."""

    name = ""

    def prepare(self, node):
        """Creates what the load needs, with a retention or a history of at most a minute where the model has one."""

    def write(self, node, number):
        """One round of some dozens of writes, with about 50 kB of incompressible data. `number` counts the rounds."""
        raise NotImplementedError

    def read(self, node):
        """One typical read of the live data."""
        raise NotImplementedError


def modules():
    """Each protocol's module by its name."""
    paths = sorted(Path(__file__).parent.glob("*_workloads.py"))
    return {path.stem.removesuffix("_workloads"): importlib.import_module(f"resources.{path.stem}") for path in paths}


def named(name, test, *arguments):
    """A test for `main` that words of the command line can select."""
    def run(_cluster):
        test(*arguments)
    run.__name__ = name
    return run
