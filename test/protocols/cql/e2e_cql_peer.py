#!/usr/bin/env python3
"""The same drawn statements go to Apache Cassandra and to Coterie, and must give the same rows and error codes.

STATEMENTS (default 3,000) and SEED (default 1) choose the run. Each 2,000 statements have tables of their own, and a
cluster of NODES (default 3) whose knobs are tiny in another way. FIRST=78000 begins with the tables t78000."""

import os
import sys
import tempfile
from collections import Counter
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, wait_for
from protocols.cql.cassandra_server import CassandraNode
from protocols.cql.cql_statements import Statements
from software import fetched

CLIENTS, SERVER = BINARY.parent / "cql_clients", BINARY.parent / "cassandra"
fetched(["python"], CLIENTS), fetched(["java"], SERVER)
sys.path.insert(0, str(CLIENTS / "python/lib"))

from cassandra import ConsistencyLevel  # noqa: E402
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile  # noqa: E402
from cassandra.query import SimpleStatement, tuple_factory  # noqa: E402

STATEMENTS, SEED, PER_SCHEMA = int(os.environ.get("STATEMENTS", 3000)), int(os.environ.get("SEED", 1)), 2000
FIRST, NODES = int(os.environ.get("FIRST", 0)), int(os.environ.get("NODES", 3))


def connect(address, replicas):
    profile = ExecutionProfile(row_factory=tuple_factory, request_timeout=120, consistency_level=ConsistencyLevel.QUORUM)
    session = Cluster(
        [address], execution_profiles={EXEC_PROFILE_DEFAULT: profile}, schema_metadata_enabled=False, connect_timeout=60
    ).connect()
    session.use_client_timestamp = False
    session.execute(f"CREATE KEYSPACE drawn WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': {replicas}}}")
    session.execute("USE drawn")
    session.execute("CREATE TYPE point (x int, y text)")
    return session


def outcome(future):
    try:
        result, rows = future.result(), []
        names = result.column_names
        while result.has_more_pages:
            rows += result.current_rows or ["an empty page before the last"]
            result.fetch_next_page()
        return "rows", names, [repr(row) for row in [*rows, *result.current_rows]]
    except Exception as error:
        return "error", type(error).__name__, str(error)


def compare(sessions, text, page_size=None):
    # Cassandra gets one page, since 5.0 refuses its own paging states for GROUP BY.
    sizes = [page_size and 5000, page_size]
    futures = [session.execute_async(SimpleStatement(text, fetch_size=size)) for session, size in zip(sessions, sizes, strict=True)]
    theirs, ours = (outcome(future) for future in futures)
    if theirs[0] == "error" and text.startswith("SELECT") and (theirs[1] == "ReadFailure" or "java.lang." in theirs[2]):
        return ("failed inside Cassandra",), None
    same = theirs[:2] == ours[:2] if theirs[0] == "error" else theirs == ours
    return theirs, None if same else f"{text}  [pages of {page_size}]\n  Cassandra: {str(theirs)[:700]}\n  Coterie:   {str(ours)[:700]}"


def run_one_schema(sessions, first, counts, differences):
    drawn = Statements(f"{SEED} {first}", f"t{first}")
    for table in drawn.tables:
        for text in table.create():
            theirs, difference = compare(sessions, text)
            claim(theirs[0] == "rows" and not difference, "a table is created", difference, theirs)
    built, indexes = "SELECT * FROM system.\"IndexInfo\" WHERE table_name = 'drawn'", sum(len(table.indexed) for table in drawn.tables)
    wait_for("Cassandra has built its indexes", lambda: len(list(sessions[0].execute(built))) == indexes)
    for _ in range(min(PER_SCHEMA, FIRST + STATEMENTS - first)):
        text, page_size = drawn.next()
        theirs, difference = compare(sessions, text, page_size)
        counts[theirs[0] if theirs[0] != "rows" else "with rows" if theirs[2] else "without rows"] += 1
        differences += [difference] * bool(difference)
        if difference and len(differences) <= int(os.environ.get("SHOWN", 20)):
            print(difference, flush=True)
    # Each table takes some of Cassandra's memory for memtables, until its writes stop.
    for table in drawn.tables:
        compare(sessions, f"DROP TABLE {table.name}")


def drawn_statements_agree():
    with tempfile.TemporaryDirectory(prefix="coterie-cassandra-") as directory:
        peer = CassandraNode(SERVER, Path(directory) / "node", f"{NETWORK}.9")
        try:
            peer.wait()
            theirs, differences, counts = connect(peer.address, 1), [], Counter()
            for first in range(FIRST, FIRST + STATEMENTS, PER_SCHEMA):
                with DemoCluster(NODES, environment={"COTERIE_KNOB_SEED": str(SEED + first + 1)}, stable_leaders=True) as demo:
                    ours = connect(demo.nodes["n1"]["address"], NODES)
                    run_one_schema([theirs, ours], first, counts, differences)
                    ours.cluster.shutdown()
                print(f"{counts.total()} statements so far, {len(differences)} differ", flush=True)
            print(f"{STATEMENTS} statements, {dict(counts)}: {len(differences)} differ")
            claim(not differences and counts["with rows"] > STATEMENTS // 10, "the results are equal", counts)
        finally:
            peer.stop()


if __name__ == "__main__":
    main(drawn_statements_agree, seconds=1000 + STATEMENTS // 17)
