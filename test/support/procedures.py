"""The table of operations: each procedure of docs/operate is a column, and each client of data_models.py is a row.

All rows write to one cluster while a procedure runs. Afterwards each reads everything back, and that is compared with its history. The
scripts e2e_procedures_*.py fill the columns."""

import contextlib
import dataclasses
import enum
import json
import os
import random
import re
import subprocess
import tempfile
import threading
import time
from datetime import UTC, datetime

from claims import HERE, claim, reason, wait_for
from demo_cluster import BINARY, TEST, DemoCluster, Running, does
from support.data_models import ADMIN, CLIENTS, ERRORS, Bucket, Etcd, request, retried

COLUMNS = {
    "operations/e2e_procedures_nodes.py": ("grow", "add", "remove", "replace", "drain"),
    "backup/e2e_procedures_backups.py": ("backup", "point in time", "restore", "recover"),
    "operations/e2e_procedures_in_place.py": ("rolling restart", "full disk"),
}
# Repair is slow, as with a large store. A drain waits for the fragments of deleted objects, so they go early.
SETTINGS = {"CHUNK_REPAIR_RATE": "1MiB", "CHUNK_DELETE_DELAY": "2s", "MEMORY": "512MiB", "WAL_SEGMENT_BYTES": "1MiB"}
NEWEST_VERSION = int(re.search(r"kNewestVersion = (\d+)", (HERE.parent / "src/node/host/config.h").read_text())[1])


def every_model_has_a_row():
    keyspace = HERE.parent / "src/keyspace"
    models = re.findall(r"^ +(k\w+),", re.search(r"enum class Model .*?};", (keyspace / "traits.h").read_text(), re.S)[0], re.M)
    pairs = set(re.findall(r'\.name = "([^"]+)",[^}]*?\.model = Model::(\w+)', (keyspace / "traits.cc").read_text()))
    claim(models and {model for _, model in pairs} == set(models), "the models and their replication protocols are found", models, pairs)
    different = pairs ^ {(client.replication, client.model) for client in CLIENTS}
    claim(not different, "data_models.py has a client for each model on each of its replication protocols", different)
    claim(all((HERE / script).exists() for script in COLUMNS), "each column has its script")


class Cluster(DemoCluster):
    """A demo with the keyspaces of `coterie start`. `running` has the addresses of the nodes that clients know, by name."""

    def __init__(self, nodes, directory=None, options=(), **settings):
        environment = {f"COTERIE_{name}": value for name, value in {**SETTINGS, **settings}.items()}
        super().__init__(nodes, directory, environment, options=["--production-defaults", *options])

    def __enter__(self):
        super().__enter__()
        self.running = {name: node["address"] for name, node in self.nodes.items()}
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            wait_for("the newest format is active", lambda: {self.version(name) for name in self.running} == {NEWEST_VERSION})
            on_failure.pop_all()
        return self

    def host(self):
        return random.choice(list(self.running.values()))

    def admin(self, method, path, body=None, node=None):
        return json.loads(request(self.running[node] if node else self.host(), ADMIN, method, path, body))

    def version(self, node):
        return self.admin("GET", "/status", node=node)["active_version"]

    def keyspaces(self):
        return {one["name"]: one for one in retried("keyspaces are listed", lambda: self.admin("GET", "/keyspaces"))["keyspaces"]}

    def wait_until_healthy(self):
        return does(self, "status", "--wait", "healthy", "--timeout", "5m", timeout=400)

    def kill(self, node):
        does(self, "fault", "kill", node)
        return self.running.pop(node)


@contextlib.contextmanager
def archiving(cluster, *words):
    with tempfile.TemporaryFile() as out:
        environment = {**os.environ, **cluster.environment}
        with subprocess.Popen([BINARY, "backup", "archive", *words], stdout=out, stderr=out, env=environment) as process:
            try:
                yield Running(process, out)
            finally:
                process.kill()


def wait_until_archived(cluster, *backup, keyspaces=None, evidence=lambda: ""):
    """Waits until the archive has all earlier writes to these keyspaces, or to all. Returns the time then, as `--at` takes it."""

    def reach():
        listed = cluster.coterie("backup", "list", *backup, "--output", "json").json()
        return min(one["archived_until_ms"] for one in listed[0]["keyspaces"] if keyspaces is None or one["name"] in keyspaces) / 1000

    now = time.time() + 1  # the cluster's time can be a little ahead
    wait_for("the archive reaches the present", lambda: reach() > now, evidence=evidence)
    return datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]


def active_versions(demo):
    return {json.loads(demo.admin_request(name, "/status"))["active_version"] for name in demo.nodes}


def finalize(cluster):
    does(cluster, "upgrade", "finalize")
    wait_for("every node has the new version", lambda: active_versions(cluster) == {NEWEST_VERSION})


class Outcome(enum.Enum):
    PENDING, ACKNOWLEDGED, NOT_APPLIED, UNKNOWN = range(4)


@dataclasses.dataclass
class Write:
    number: int
    stores: bool  # otherwise it deletes
    host: str
    outcome: Outcome = Outcome.PENDING
    error: str = ""


def possible_states(history):
    """For each number, whether it may be stored (True) and whether it may be absent (False) after these writes."""
    states = {write.number: {False} for write in history}
    states.update({write.number: {write.stores} for write in history if write.outcome is Outcome.ACKNOWLEDGED})
    for write in history:
        if write.outcome in (Outcome.PENDING, Outcome.UNKNOWN):  # it may take effect at any later time
            states[write.number].add(write.stores)
    return states


class Row:
    """A client and its writes. They are made one after the other, so a position in `history` is a point in time."""

    def __init__(self, client):
        self.client, self.history, self.cells = client, [], {}

    def write(self, host):
        """Stores the next number. Every fifth write deletes an earlier one instead, if the model can."""
        position = len(self.history)
        deletes = self.client.delete and position % 5 == 4
        write = Write(position // 2 if deletes else position, not deletes, host)
        self.history.append(write)
        try:
            (self.client.delete if deletes else self.client.put)(host, write.number)
            write.outcome = Outcome.ACKNOWLEDGED
        except ERRORS as error:
            write.error = reason(error)
            refused = "not applied" in write.error or Etcd.full_disk_error in write.error  # etcd's texts name no outcome
            write.outcome = Outcome.NOT_APPLIED if refused else Outcome.UNKNOWN

    def now(self):
        """The number of writes that have ended."""
        count = len(self.history)
        return count - (count > 0 and self.history[count - 1].outcome is Outcome.PENDING)

    def since(self, start):
        """The history as a read or a copy that began at `start` and ends now may see it."""
        return [
            dataclasses.replace(
                write, outcome=Outcome.UNKNOWN if position >= start and write.outcome is not Outcome.NOT_APPLIED else write.outcome
            )
            for position, write in enumerate(self.history)
        ]

    def differences(self, found, history):
        states, numbers = possible_states(history), [number for number, _ in found]
        kinds = {
            "lost": [number for number, state in states.items() if False not in state and number not in numbers],
            "deleted or never stored": [number for number in numbers if True not in states.get(number, ())],
            "stored twice": sorted({number for number in numbers if numbers.count(number) > 1}),
            "with a wrong value": [number for number, value in found if value != self.client.value(number)],
        }
        return [f"{self.client.name}: {kind}: {wrong} of {len(states)}" for kind, wrong in kinds.items() if wrong]

    def compare(self, cluster):
        """What the cluster has wrong, while the writes go on. If replication is asynchronous, every node must catch up."""
        hosts = list(cluster.running.values()) if self.client.asynchronous else [None]
        return [line for host in hosts for line in self.compare_at(cluster, host)]

    def compare_at(self, cluster, host):
        wrong = []

        def read():
            start = self.now()
            return start, self.client.read(host or self.client.host(cluster), range(len(self.history)))

        def settled():
            start, found = retried(f"{self.client.name} can be read", read)
            wrong[:] = self.differences(found, self.since(start))
            return not (wrong and self.client.reads_lag)

        wait_for(f"{self.client.name} catches up", settled, evidence=lambda: wrong)
        return wrong


class Table:
    def __init__(self):
        self.all_rows = [Row(client) for client in CLIENTS]
        self.rows = []  # those that the cluster has
        self.cluster, self.stopping = None, False
        self.changed = threading.Condition()
        self.began = self.step_began = time.monotonic()

    def create_rows(self, cluster):
        """Adds the rows that have enough nodes by now."""
        self.cluster = cluster
        for row in self.all_rows:
            if row not in self.rows and row.client.nodes_min <= len(cluster.running):
                row.client.create(cluster)
                self.rows.append(row)

    def keep_writing(self, row):
        while not self.stopping:
            row.write(row.client.host(self.cluster))
            # Writes thin out as a step goes on, so that a slow machine does not get much more data than a fast one.
            with self.changed:
                if not self.stopping:
                    self.changed.wait(min(4, 0.2 + (time.monotonic() - self.step_began) / 4))

    def step(self):
        """Has all rows write at once and at their fastest, for the step that follows."""
        with self.changed:
            self.step_began = time.monotonic()
            self.changed.notify_all()

    @contextlib.contextmanager
    def writing(self):
        self.stopping = False
        threads = [threading.Thread(target=self.keep_writing, args=[row], name=row.client.name, daemon=True) for row in self.rows]
        for thread in threads:
            thread.start()
        try:
            self.wait_for_writes()
            yield
        finally:
            self.stopping = True
            self.step()
        for thread in threads:
            thread.join()

    def wait_for_outcome(self, what, matches):
        """Until each row has begun a put for which `matches(client, write)` holds."""
        begun = {row: len(row.history) for row in self.rows}

        def lacking():
            return [row for row in begun if not any(write.stores and matches(row.client, write) for write in row.history[begun[row] :])]

        self.step()
        wait_for(what, lambda: not lacking(), evidence=lambda: "\n".join(f"{row.client.name}: {row.history[-3:]}" for row in lacking()))

    def wait_for_writes(self):
        self.wait_for_outcome("every row has a write acknowledged", lambda _, write: write.outcome is Outcome.ACKNOWLEDGED)

    def now(self):
        return {row: row.now() for row in self.rows}

    def since(self, start):
        return {row: row.since(start[row]) for row in self.rows}

    def rewind(self, histories):
        """Those rows go on from a restored copy."""
        for row, history in histories.items():
            row.history = [dataclasses.replace(write) for write in history]

    def compare(self, when):
        wrong = [line for row in self.rows for line in row.compare(self.cluster)]
        claim(not wrong, f"every acknowledged write is there, and no other, {when}", *wrong)

    def wait_until_healthy(self):
        """Returns the status. The objects from before must have their fragments at once; a later upload may be completed later."""
        start, members = self.now(), {node.removeprefix("n") for node in self.cluster.running}
        status = self.cluster.wait_until_healthy()
        for row in self.rows:
            if isinstance(row.client, Bucket):
                checked = retried("fsck reaches its end", lambda row=row: self.fsck(row.client.bucket))
                states = possible_states(row.since(start[row]))
                # A fragment on a running node can also fail the check by a timeout.
                short = [
                    key
                    for key, nodes in re.findall(r"^\w+ (\d+) .* on nodes \[(.*)\]", checked.out, re.M)
                    if states[int(key)] == {True} and not members & set(re.findall(r"\d+", nodes))
                ]
                claim(not short, f"when the cluster is healthy, {row.client.name} lack no fragments", checked, status)
        return status

    def fsck(self, bucket):
        done = self.cluster.coterie("fs", "fsck", f"s3://{bucket}")
        if "objects checked" not in done.out:
            raise OSError(str(done))
        return done

    def fill(self, column):
        """Compares all rows, and fills the cells that the procedure has not filled with a documented refusal."""
        self.compare(f"after: {column}")
        for row in self.rows:
            row.cells.setdefault(column, sum(state == {True} for state in possible_states(row.since(row.now())).values()))
        print(f"        {column}: compared after {time.monotonic() - self.began:.0f} s", flush=True)

    def finish(self):
        """Prints this script's columns, with the number of values that each cell required."""
        columns = COLUMNS[str(TEST.relative_to(HERE))]
        for name, cells in [("", columns), *((row.client.name, [row.cells.get(one, "") for one in columns]) for row in self.all_rows)]:
            print(f"        {name:24}", *(f"{cell:>16}" for cell in cells))
        empty = [f"{row.client.name}, {column}" for row in self.all_rows for column in columns if not row.cells.get(column)]
        claim(not empty, "no cell is empty", *empty)
