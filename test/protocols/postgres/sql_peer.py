"""One Coterie node and Debian's PostgreSQL 15 side by side, for tests that send both the same requests."""

import os
import sys
from pathlib import Path

import psycopg2
import psycopg2.extensions

from demo_cluster import DemoCluster, claim, wait_for


def run_beside_postgres():
    """Starts PostgreSQL, unless it runs, and runs this script again with PGHOST set to its socket's directory."""
    if "SQL_PEER" not in os.environ:
        peer = Path(__file__).resolve().parents[2] / "sql/peer"
        command = [peer, sys.executable, Path(sys.argv[0]).resolve(), Path(sys.argv[1]).resolve(), *sys.argv[2:]]
        os.execve(peer, command, {**os.environ, "SQL_PEER": "1"})


def connect(host):
    connection = psycopg2.connect(host=host, user="postgres", dbname="postgres", options="-c TimeZone=UTC")
    connection.autocommit = True
    return connection


def answer(connection, text):
    """The SQLSTATE, or the columns' types with their modifiers, the command tag and the rows."""
    cursor = connection.cursor()
    try:
        cursor.execute(text)
    except psycopg2.Error as error:
        claim(not connection.closed, f"the connection outlives {text}", error)
        return error.pgcode
    types = [(one.type_code, one.internal_size, one.scale) for one in cursor.description or ()]
    return types, cursor.statusmessage, cursor.fetchall() if cursor.description else []


class Pair:
    """A session on each server. `knob_seed` other than 0 makes Coterie's batches and pages tiny."""

    def __init__(self, knob_seed=0):
        self.demo = DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": str(knob_seed)} if knob_seed else None)
        self.count, self.differences = 0, []

    def __enter__(self):
        psycopg2.extensions.string_types.clear()  # every value stays text
        self.host = self.demo.__enter__().nodes["n1"]["address"]
        try:
            self.ours, self.theirs = wait_for("SQL is served", self._connect), connect(os.environ["PGHOST"])
        except BaseException:
            self.demo.__exit__(None, None, None)
            raise
        return self

    def __exit__(self, *error):
        self.ours.close()
        self.theirs.close()
        self.demo.__exit__(*error)

    def _connect(self):
        try:
            return connect(self.host)
        except psycopg2.OperationalError:
            return None

    def tell_logs(self):
        self.demo.tell_logs()

    def compare(self, text, ordered=True, lenient=False):
        """Runs the statement on both, notes a difference, and returns whether PostgreSQL ran it without an error.

        `lenient`: Coterie may run what PostgreSQL refuses."""
        ours, theirs = answer(self.ours, text), answer(self.theirs, text)
        for one in (ours, theirs):
            if not ordered and isinstance(one, tuple):
                one[2].sort(key=repr)
        self.count += 1
        # PostgreSQL has an internal error for a few lists whose types lack a cast. Any refusal is right for those.
        excused = theirs == "XX000" if isinstance(ours, str) else lenient and isinstance(theirs, str)
        if ours != theirs and not excused:
            self.differences.append(f"{text}\n    Coterie:    {str(ours)[:300]}\n    PostgreSQL: {str(theirs)[:300]}")
        return isinstance(theirs, tuple)

    def prepare(self, *statements):
        for text in statements:
            claim(self.compare(text), f"PostgreSQL runs {text}")

    def claim_equal(self, what):
        found, self.differences = self.differences, []
        claim(not found, f"{what}: {len(found)} statements differ from PostgreSQL", *found)
