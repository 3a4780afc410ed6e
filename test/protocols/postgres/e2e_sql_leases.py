#!/usr/bin/env python3
"""Schema changes beside busy nodes, which hold leases on the catalog's version, and beside writers.
Also workers that share a queue."""

import contextlib
import functools
import json
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session
from protocols.postgres.e2e_sql_sizes import repeated


def holders(demo):
    """How many nodes are registered as holders of leases. The version's own key has the same prefix."""
    listed = does(demo, "kv", "scan", "postgres", "--from", "\x01v", "--to", "\x01w", "--output", "json")
    return len(json.loads(listed)["results"][0]["items"]) - 1


@contextlib.contextmanager
def repeating(demo, statement, nodes):
    """Runs the statement at each of the nodes until the block ends."""
    with contextlib.ExitStack() as stack:
        sessions = [stack.enter_context(session(demo, node)) for node in nodes]
        with repeated(*(functools.partial(ask, one, statement) for one in sessions)):
            yield


def busy_nodes_see_each_schema_change(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin, session(demo, "n2") as second, session(demo, "n3") as third:
        expect(admin, "CREATE TABLE event (n int)", "CREATE VIEW step AS SELECT 0 AS n")
        with repeating(demo, "INSERT INTO event VALUES (1); SELECT 1", ("n2", "n3")):
            wait_for("both nodes hold leases", lambda: holders(demo) >= 2)
            for step in range(1, 11):
                for _ in range(30):
                    expect(second, "TABLE step")
                expect(admin, f"CREATE OR REPLACE VIEW step AS SELECT {step} AS n")
                for reader in (second, third):
                    expect(reader, ("TABLE step", [(step,)]))
            expect(admin, "CREATE INDEX CONCURRENTLY ON event (n)")
            migration = "BEGIN; INSERT INTO event VALUES (1); CREATE INDEX ON event ((n + 1)); COMMIT"
            wait_for("a migration indexes after its write", lambda: ask(admin, migration) == [] or ask(admin, "ROLLBACK"))
        rows = ask(admin, "SELECT count(*) FROM event")
        expect(admin, "SET enable_seqscan = off", ("SELECT count(*) FROM event WHERE n = 1", rows),
               ("SELECT count(*) FROM event WHERE n + 1 = 2", rows))


def a_dead_holder_is_waited_for_once(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        expect(admin, "CREATE TABLE small (n int)")
        with repeating(demo, "TABLE small", ("n1", "n2", "n3")):
            wait_for("all nodes hold leases", lambda: holders(demo) == 3)
        does(demo, "fault", "kill", "n3")
        wait_for("a schema change commits", lambda: ask(admin, "ALTER TABLE small ADD IF NOT EXISTS m int") == [])
        claim(holders(demo) == 2, "later ones do not ask the dead node", holders(demo))
        does(demo, "fault", "restart", "n3")
        wait_for("it serves again", lambda: not refusal(demo, node="n3"))
        with repeating(demo, "TABLE small", ("n3",)):
            wait_for("it takes a lease again", lambda: holders(demo) == 3)


def workers_take_each_job_once(demo):
    """The index and the rows are in different shards, which a statement may read at different times."""
    take = ("WITH next AS (SELECT id FROM job WHERE NOT taken ORDER BY rank, id LIMIT 1 FOR UPDATE SKIP LOCKED) "
            "UPDATE job SET taken = true FROM next WHERE job.id = next.id RETURNING job.id")

    def work(node):
        taken = []
        with session(demo, node) as one:
            while rows := ask(one, take):
                claim(isinstance(rows, list), "a worker takes a job", rows)
                taken += rows
        return taken

    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        expect(admin, "CREATE TABLE job (id int PRIMARY KEY, rank int DEFAULT 0, taken bool DEFAULT false)",
               "CREATE INDEX ON job (rank, id) WHERE NOT taken", "INSERT INTO job (id) SELECT generate_series(1, 150)")
    with ThreadPoolExecutor(6) as pool:
        taken = sorted(row for rows in pool.map(work, ("n1", "n2", "n3") * 2) for row in rows)
    claim(taken == [(job,) for job in range(1, 151)], "each job is taken once", taken)


if __name__ == "__main__":
    main(workers_take_each_job_once, busy_nodes_see_each_schema_change, a_dead_holder_is_waited_for_once, cluster=SqlCluster())
