"""Runs the statements of several sessions in a given order on one server, and records what each returned and whether it waited."""

import contextlib
import graphlib
import os
import select
import struct
import time
from dataclasses import dataclass, field

from claims import claim
from protocols.postgres.planner.wire import frame, open_socket, split_values

HANG_SECONDS = int(os.environ.get("HANG_SECONDS", 120))
# Coterie can still report a wait that has just ended, so a wait that PostgreSQL did not have must last this long to count.
GRACE_SECONDS = 1
STRICT_GRACE_SECONDS = 10  # where such a wait fails the test
TERMINATED = "57P01"


@dataclass(frozen=True, eq=False)
class Step:
    session: str
    text: str
    name: str = ""
    timed: bool = False  # A timeout decides whether it is seen to wait.
    closing: bool = False  # It cleans up after the interleaving.


@dataclass
class Outcome:
    began: int = 0  # `began` and `ended` count the steps that had been sent by then.
    ended: int = 0
    error: str = ""  # the SQLSTATE
    message: str = ""
    results: list = field(default_factory=list)  # the tag and the sorted rows of each statement
    idle: bool = False  # No transaction is open afterwards.
    waited: bool = False

    def value(self):
        return self.error or self.results

    def __str__(self):
        shown = [" ".join(f"({','.join(row)})" for row in rows) or tag for tag, rows in self.results]
        text = f"{self.error} {self.message}" if self.error else "; ".join(shown)
        if not self.ended:
            return "never ends"
        return f"waits until step {self.ended}, then {text}" if self.waited else text


@dataclass
class History:
    outcomes: dict = field(default_factory=dict)  # by step, in the order in which they were sent
    waits: dict = field(default_factory=dict)  # by step: the steps that were waiting after it, each with the sessions that blocked it
    tables: dict = field(default_factory=dict)  # the contents at the end
    hung: bool = False


class Connection:
    """A session that does not block while its statement waits."""

    def __init__(self, host, database):
        self.socket, self.buffer, self.rows, self.outcome = open_socket(host), b"", [], Outcome()
        self.socket.settimeout(HANG_SECONDS)
        self.socket.sendall(frame(b"", struct.pack(">I", 3 << 16) + f"user\0postgres\0database\0{database}\0TimeZone\0UTC\0\0".encode()))
        self._finish()

    def fileno(self):
        return self.socket.fileno()

    def send(self, text):
        self.outcome, self.rows = Outcome(), []
        self.socket.sendall(frame(b"Q", text.encode() + b"\0"))
        return self.outcome

    def receive(self):
        """Reads what has arrived, and returns whether the reply is complete."""
        received = self.socket.recv(1 << 16)
        if not received and self.outcome.error == TERMINATED:
            return True
        if not received:
            raise ConnectionError(f"the server closed the connection: {self.outcome.message}")
        self.buffer += received
        while len(self.buffer) >= 5 and len(self.buffer) > (size := int.from_bytes(self.buffer[1:5])):
            kind, body, self.buffer = self.buffer[:1], self.buffer[5:size + 1], self.buffer[size + 1:]
            if kind == b"D":
                self.rows.append(tuple("NULL" if value is None else value.decode() for value in split_values(body)[0]))
            elif kind == b"C":
                tag = body[:-1].decode()
                self.outcome.results.append((tag, [] if tag == "EXPLAIN" else sorted(self.rows)))  # Each server has its own plans.
                self.rows = []
            elif kind == b"E":
                fields = {part[:1]: part[1:].decode(errors="replace") for part in body.split(b"\0")}
                self.outcome.error, self.outcome.message = fields[b"C"], f"{fields[b'M']} {fields.get(b'D', '')}".strip()
            elif kind == b"K":
                self.pid = str(int.from_bytes(body[:4]))
            elif kind == b"Z":
                self.outcome.idle = body == b"I"
                return True
        return False

    def _finish(self):
        while not self.receive():
            pass
        return self.outcome

    def query(self, text):
        self.send(text)
        return self._finish()

    def run(self, text):
        """The rows of the last statement, which must succeed."""
        outcome = self.query(text)
        claim(not outcome.error, f"it runs: {text}", f"{outcome.error} {outcome.message}")
        return outcome.results[-1][1]


def has_cycle(waits):
    try:
        graphlib.TopologicalSorter({step.session: blockers for step, blockers in waits.items()}).prepare()
    except graphlib.CycleError:
        return True
    return False


class Player:
    """Has a new database. Its sessions are spread over `hosts`: Coterie's nodes, or the directory of PostgreSQL's socket."""

    def __init__(self, hosts, database):
        self.hosts, self.database, self.sessions = hosts, database, {}
        self.is_postgres = hosts[0].startswith("/")
        self.grace = GRACE_SECONDS
        self.admin = Connection(hosts[0], "postgres")
        self.admin.run(f"CREATE DATABASE {database}" + (" STRATEGY file_copy" if self.is_postgres else ""))
        self.control = Connection(hosts[0], database)

    def __enter__(self):
        return self

    def __exit__(self, error, *_):
        with contextlib.closing(self.admin.socket):
            for connection in (self.control, *self.sessions.values()):
                connection.socket.close()
            if not error:
                self.admin.run(f"DROP DATABASE {self.database} WITH (FORCE)")

    def connect(self, name):
        if name not in self.sessions or self.sessions[name].outcome.error == TERMINATED:
            self.sessions[name] = Connection(self.hosts[len(self.sessions) % len(self.hosts)], self.database)
        return self.sessions[name]

    def end_sessions(self):
        for connection in self.sessions.values():
            self.admin.run(f"SELECT pg_terminate_backend({connection.pid})")
            connection.socket.close()
        self.sessions = {}

    def play(self, steps, guide=None, in_order=False):
        """A step whose session is waiting is put off, unless `in_order` says that the wait ends by itself. `guide` is PostgreSQL's
        history of the same steps, which tells the waits to expect."""
        for name in sorted({step.session for step in steps}):
            self.connect(name)
        self.history, self.running = History(), []
        pending, last = list(steps), None
        while pending or self.running:
            busy = {step.session for step in self.running}
            step = next((step for step in pending if step.session not in busy), None)
            if step and not (in_order and busy and (step.closing or step is not pending[0])):
                pending.remove(step)
                self.running.append(last := step)
                self.history.outcomes[step] = self.connect(step.session).send(step.text)
                self.history.outcomes[step].began = len(self.history.outcomes)
            elif not self._receive(HANG_SECONDS):
                break
            waits = self.history.waits[last] = self._settle(guide.waits.get(last, {}) if guide else {})
            if has_cycle(waits):
                break
        if self.running:
            self.history.hung = True
            self.end_sessions()
        return self.history

    def _receive(self, seconds):
        """Returns whether a step has ended in that time."""
        steps = {self.sessions[step.session]: step for step in self.running}
        while readable := select.select(list(steps), [], [], seconds)[0]:
            for connection in readable:
                if connection.receive():
                    connection.outcome.ended = len(self.history.outcomes)
                    self.running.remove(steps[connection])
                    return True
        return False

    def _reported_waits(self):
        names = {connection.pid: name for name, connection in self.sessions.items()}
        steps = {self.sessions[step.session].pid: step for step in self.running}
        pids = ",".join(steps)
        if self.is_postgres:
            query = f"SELECT p, pg_blocking_pids(p) || pg_safe_snapshot_blocking_pids(p) FROM unnest(ARRAY[{pids}]) p"
        else:
            query = f"SELECT pid, pg_blocking_pids(pid) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND pid IN ({pids})"
        waits = {steps[pid]: {names[one] for one in blockers[1:-1].split(",") if one in names} for pid, blockers in self.admin.run(query)}
        return {step: blockers for step, blockers in waits.items() if blockers or not self.is_postgres}

    def _settle(self, expected):
        """Returns the waits, once every step has ended or waits for a session that is not deadlocked."""
        began, first_seen = time.monotonic(), {}
        while self.running:
            if self._receive((0.01 if self.is_postgres else 0.07) + (time.monotonic() - began) / 8):
                first_seen = {}
                continue
            waits, now = self._reported_waits(), time.monotonic()
            first_seen = {step: first_seen.get(step, now) for step in waits}
            certain = [step for step, blockers in waits.items() if self.is_postgres or blockers & expected.get(step, set())
                       or now - first_seen[step] > self.grace * (1 if blockers or step in expected else 5)]
            settled = len(certain) == len(self.running) and not has_cycle(waits)
            if (settled or now - began > HANG_SECONDS) and not self._receive(0):
                for step in self.running:
                    self.history.outcomes[step].waited = True
                return {step: waits.get(step, set()) for step in self.running}
        return {}
