"""What the tests of logical replication share."""

import os
import subprocess

import psycopg2

from demo_cluster import claim, wait_for

PROGRAMS = "/usr/lib/postgresql/15/bin"
PEER_OPTIONS = "-c wal_level=logical -c wal_retrieve_retry_interval=200ms -c max_replication_slots=20"


def url(demo, database="postgres", user="postgres"):
    hosts = ",".join(node["address"] for node in demo.nodes.values())
    return f"host={hosts} user={user} dbname={database} connect_timeout=5"


def peer_url(database="postgres"):
    return f"host={os.environ['PGHOST']} user=postgres dbname={database}"


def connect(to, **more):
    def attempt():
        try:
            return psycopg2.connect(to, options="-c TimeZone=UTC", **more)
        except psycopg2.OperationalError:
            return None
    connection = wait_for("SQL is served", attempt)
    if "connection_factory" not in more:  # a replication connection has no transactions
        connection.autocommit = True
    return connection


def rows(connection, text, *arguments):
    cursor = connection.cursor()
    cursor.execute(text, arguments or None)
    return cursor.fetchall() if cursor.description else None


def value(connection, text):
    return rows(connection, text)[0][0]


def state_of(connection, text):
    """The SQLSTATE with which the statement fails, or None."""
    try:
        rows(connection, text)
    except psycopg2.Error as error:
        return error.pgcode
    return None


def await_version(connection):
    wait_for("the cluster is upgraded", lambda: value(connection, "SELECT pg_current_wal_lsn()"))


def contents(connection, tables):
    return {table: sorted(rows(connection, f"SELECT each_row::text FROM {table} each_row")) for table in tables}


def await_equal(source, target, tables, why):
    def different():
        theirs, ours = contents(source, tables), contents(target, tables)
        return {table: sorted(set(theirs[table]) ^ set(ours[table]))[:5] for table in tables if theirs[table] != ours[table]}
    wait_for(why, lambda: not different(), seconds=120, evidence=lambda: f"{different()}\n{peer_log()}")


def peer_log():
    with open(f"{os.environ['PGHOST']}/log") as log:
        return "".join(log.readlines()[-12:])


def program(name, *words):
    done = subprocess.run([f"{PROGRAMS}/{name}", *words], capture_output=True, text=True, timeout=600)
    claim(done.returncode == 0, f"{name} succeeds", done.stdout, done.stderr)
    return done.stdout
