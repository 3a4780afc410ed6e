"""What the tests of SQL over topics and files share."""

import json
import os
from pathlib import Path

import psycopg2

from demo_cluster import claim, does, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sessions import refusal

MEMORY_MIB = 128
TIMES_MEMORY = int(os.environ.get("TIMES_MEMORY", "3"))
LARGE_BYTES = TIMES_MEMORY * MEMORY_MIB << 20


class Sql:
    """A session in autocommit mode. A user other than postgres has its name as its password."""

    def __init__(self, demo, node="n1", user="postgres", dbname="postgres"):
        wait_for("SQL is served", lambda: not refusal(demo, node=node, user=user, password=user))
        self.connection = psycopg2.connect(host=demo.nodes[node]["address"], user=user, password=user, dbname=dbname,
                                           options="-c TimeZone=UTC")
        self.connection.autocommit = True

    def __call__(self, text, *values):
        """The rows, or else the command tag."""
        with self.connection.cursor() as cursor:
            cursor.execute(text, values or None)
            return cursor.fetchall() if cursor.description else cursor.statusmessage

    def gives(self, text, wanted):
        got = self(text)
        claim(got == wanted, f"{text} gives {str(wanted)[:300]}", str(got)[:1000])

    def fails(self, text, state, *words):
        """`words` are in the message, its detail, its hint or its context."""
        try:
            got = self(text)
        except psycopg2.Error as error:
            claim(error.pgcode == state and all(word in error.pgerror for word in words), f"{text} fails with {state} {words}",
                  error.pgcode, error)
        else:
            claim(False, f"{text} fails with {state}", str(got)[:1000])


def await_version_12(demo):
    wait_for("version 12 is active", lambda: all(
        json.loads(demo.admin_request(name, "/status"))["active_version"] >= 12 for name in demo.nodes))


def enable_authentication(demo, *users):
    """Returns a session of root."""
    admin = Sql(demo)
    for name in ("root", *users):
        admin(f"CREATE USER {name} PASSWORD '{name}'")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="root")
    wait_for("a password is needed", lambda: all(refusal(demo, node=node, user="root", password="wrong") for node in demo.nodes))
    return Sql(demo, user="root")


def metric(demo, series):
    """The sum over all nodes. `series` is a name with its labels."""
    return sum(float(line.split()[-1]) for name in demo.nodes for line in demo.admin_request(name, "/metrics").decode().splitlines()
               if line.startswith(series + " "))


def small_node():
    return SqlCluster(nodes=1, options=["--production-defaults"], table_shards=0,
                      environment={"COTERIE_MEMORY": f"{MEMORY_MIB}MiB", "COTERIE_REQUEST_TIMEOUT": "60s"})


def stays_within_memory(demo, what, work):
    """The resident memory of the node grows by no more than its setting `memory`."""
    process = Path(f"/proc/{demo.coterie_state()['nodes'][0]['pid']}")

    def mebibytes(name):
        return next(int(line.split()[1]) >> 10 for line in (process / "status").read_text().splitlines() if line.startswith(name))

    (process / "clear_refs").write_text("5")
    before = mebibytes("VmRSS")
    work()
    peak = mebibytes("VmHWM")
    print(f"        {what}: {before} MiB resident before, {peak} MiB at the peak", flush=True)
    claim(peak - before <= MEMORY_MIB, f"{what} stays within the memory bound", before, peak)
