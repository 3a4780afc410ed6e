#!/usr/bin/env python3
"""Views and indexes while a replica is down: reads do not pay for stale entries, and every answer is right when it returns."""

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.cql.e2e_cql import REPLICATION, Level, SimpleStatement, connect, error_of, fill
from protocols.cql.e2e_cql_views import reads

ROWS = 900
VIEW, INDEX = (f"SELECT id FROM {source} WHERE state = 'new'" for source in ("by_state", "job"))
SET = "UPDATE job USING TIMESTAMP {} SET state = '{}' WHERE id = {} AND part = 0"
ENDINGS = [SET.format(2, "done", "?"), "DELETE state FROM job USING TIMESTAMP 2 WHERE id = ? AND part = 0",
           *(f"DELETE FROM job USING TIMESTAMP 2 WHERE id = ? {rows}" for rows in ("", "AND part = 0", "AND part < 5"))]


def ids(session, text, level=Level.QUORUM):
    return sorted(row[0] for row in session.execute(SimpleStatement(text, consistency_level=level)))


def rows_checked(session):
    """The index reads one partition for each entry that it gets."""
    events = session.execute(INDEX, trace=True).get_query_trace(120).events
    return sum(int(event.description.split()[4]) for event in events if event.description.startswith("Read "))


def stale_entries_cost_one_read(demo):
    connect(demo, keyspace=None).execute(f"CREATE KEYSPACE app WITH {REPLICATION}")
    session = connect(demo, "n3")
    session.execute("CREATE TABLE job (id int, part int, state text, PRIMARY KEY (id, part))")
    session.execute("CREATE INDEX ON job (state)")
    session.execute("CREATE MATERIALIZED VIEW by_state AS SELECT * FROM job "
                    "WHERE state IS NOT NULL AND id IS NOT NULL AND part IS NOT NULL PRIMARY KEY (state, id, part)")
    fill(session, SET.format(1, "new", "?"), [(i,) for i in range(ROWS + 1)])
    reads(session, VIEW)  # creates the keyspace of traces
    wait_for("all replicas have the rows", lambda: len(ids(session, VIEW, Level.ALL)) == ROWS + 1)
    apart, session = session, connect(demo)
    does(demo, "fault", "partition", "n3")
    for row in range(5):
        apart.execute(SimpleStatement(SET.format(3, "new", row), consistency_level=Level.ONE))
    for first, text in enumerate(ENDINGS):
        fill(session, text, [(i,) for i in range(first, ROWS, len(ENDINGS))])
    claim(ids(session, VIEW) == ids(session, INDEX) == [ROWS], "one row is left")
    # No entry can be deleted meanwhile: this only waits until n1 takes n3 for dead.
    wait_for("the view gets only its entry", lambda: reads(session, f"{VIEW} LIMIT 1") == 1)
    wait_for("the index gets only its entry", lambda: rows_checked(session) == 1)
    session.execute(SET.format(3, "new", 100))
    claim(ids(session, VIEW) == ids(session, INDEX) == [100, ROWS], "a row among the skipped ones comes back")


def the_replica_returns_with_writes_of_its_own(demo):
    expected = [*range(5), 100, ROWS]
    does(demo, "fault", "kill", "n2")  # so n1 goes on skipping, and its quorum has n3
    does(demo, "fault", "heal")
    for node in ("n1", "n3"):
        session = connect(demo, node)
        wait_for("it has a quorum", lambda session=session: not error_of(session, "SELECT * FROM job WHERE id = -1"))
        found = [ids(session, text) for text in (VIEW, INDEX)]
        claim(found == [expected] * 2, f"{node} shows the writes of both sides", found)


if __name__ == "__main__":
    main(stale_entries_cost_one_read, the_replica_returns_with_writes_of_its_own, cluster=DemoCluster())
