#!/usr/bin/env python3
"""Only the first scan steps over deleted rows, EXPLAIN ANALYZE counts them, and an older snapshot still reads them."""

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sizes import Client
from resources.workloads import Node

JOBS = 2000
FEW = 64  # a shard does not remember fewer than 32 deleted keys in a row
QUERIES = {
    "SELECT id FROM {} ORDER BY id": [(700,), (1400,)],
    "SELECT id FROM {} ORDER BY id DESC LIMIT 1": [(1400,)],
    "SELECT min(id), max(id) FROM {}": [(700, 1400)],
    "SELECT min(due), max(due) FROM {} WHERE queue = 0": [(-1400, -700)],
    "SELECT count(*) FROM {}": [(2,)],
    "SELECT id FROM {} WHERE queue = 1 ORDER BY due DESC": [],
    "SELECT id FROM {} WHERE queue IN (0, 1, 2, 3, 4, 5, 6, 7, 8) ORDER BY queue, due": [(1400,), (700,)],
    "SELECT id FROM {} WHERE queue = 0 AND due < 0 ORDER BY due LIMIT 1 FOR UPDATE SKIP LOCKED": [(1400,)],
}


def new_queue(client, table):
    client.expect(f"CREATE TABLE {table} (id int PRIMARY KEY, queue int, due int); CREATE INDEX ON {table} (queue, due)", "CREATE INDEX")
    client.expect(f"INSERT INTO {table} SELECT g, g % 10, -g FROM generate_series(1, {JOBS}) g", f"INSERT 0 {JOBS}")
    client.expect(f"ANALYZE {table}; SET enable_seqscan = off", "SET")


def finish_jobs(client, table):
    client.expect(f"DELETE FROM {table} WHERE id % 700 <> 0", f"DELETE {JOBS - 2}")


def keys_skipped(client, query):
    def of_step(step):
        return step["Keys Skipped"] + sum(map(of_step, step.get("Plans", [])))

    report = client(f"EXPLAIN (ANALYZE, FORMAT JSON) {query}")[0][0][0]
    claim(of_step(report["Plan"]) == report.get("Keys Skipped", 0), "the steps add up to the total", report)
    return of_step(report["Plan"])


def check_second_scans(client, table):
    for query, rows in QUERIES.items():
        client.expect(query.format(table), rows)
        skipped = keys_skipped(client, query.format(table))
        claim(skipped <= FEW, f"the second run of {query} passes the deleted rows", skipped)


def scans_pass_deleted_rows_beside_a_writer_and_a_snapshot(demo):
    client, writer, old = (Client(demo, "n1", work_mem="4MB") for _ in range(3))
    new_queue(client, "job")
    old.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM job", [(JOBS,)])
    finish_jobs(client, "job")
    check_second_scans(client, "job")
    for job in (1, 1000, JOBS + 10):
        writer.expect(f"INSERT INTO job VALUES ({job}, 0, -{job})", "INSERT 0 1")
        client.expect("SELECT id FROM job WHERE queue = 0 ORDER BY due DESC", sorted([(700,), (1400,), (job,)]))
        writer.expect(f"DELETE FROM job WHERE id = {job}", "DELETE 1")
        claim(keys_skipped(client, "SELECT * FROM job ORDER BY id") <= FEW, "a write among the deleted rows costs a scan little")
    old.expect("SELECT count(*), max(id) FROM job", [(JOBS, JOBS)])
    old.expect("SELECT count(*) FROM job WHERE queue = 1", [(JOBS // 10,)])
    check_second_scans(client, "job")


def rows_that_a_snapshot_cannot_see_are_counted(demo):
    client, old = Client(demo, "n1", work_mem="4MB"), Client(demo, "n1")
    client.expect("CREATE TABLE late (id int PRIMARY KEY)", "CREATE TABLE")
    old.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM late", [(0,)])
    client.expect("INSERT INTO late SELECT generate_series(1, 100)", "INSERT 0 100")
    client.expect("SELECT count(*) FROM late", [(100,)])
    plan = old("EXPLAIN ANALYZE SELECT * FROM late")
    claim([line.strip() for (line,) in plan].count("Keys Skipped: 100") == 2, "the scan and the total name them", plan)


def one_scan_pays_after_a_restart(demo):
    client = Client(demo, "n1", work_mem="4MB")
    new_queue(client, "kept")
    finish_jobs(client, "kept")
    check_second_scans(client, "kept")
    does(demo, "fault", "kill", "n1")
    does(demo, "fault", "restart", "n1")
    wait_for("the node is back", lambda: demo.ready("n1"))
    check_second_scans(Client(demo, "n1"), "kept")
    claim(Node(demo).metric("coterie_transaction_skipped_keys_total") > FEW, "the metric counts the first scans")


if __name__ == "__main__":
    main(scans_pass_deleted_rows_beside_a_writer_and_a_snapshot, rows_that_a_snapshot_cannot_see_are_counted,
         one_scan_pays_after_a_restart, cluster=SqlCluster(nodes=1, options=["--production-defaults"]))
