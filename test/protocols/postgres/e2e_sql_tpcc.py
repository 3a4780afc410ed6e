#!/usr/bin/env python3
"""The load of bench/tpcc.py on small tables: its consistency conditions hold, and each of them notices a wrong row.
The other cases count the work of its access patterns."""

import re
import tempfile
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sessions import expect, refusal, session
from support.tpcc_pgbench import Size, completed, population, violations, write_scripts

SIZE = Size(warehouses=2, items=60, customers=6)
CLIENTS, TRANSACTIONS = 4, 40
# What else each statement breaks depends on the orders that are still to be delivered.
DAMAGE = {
    "UPDATE warehouse SET w_ytd = w_ytd + 1": ["1", "8"],
    "UPDATE district SET d_next_o_id = d_next_o_id + 1; UPDATE stock SET s_ytd = s_ytd + 1": ["2", "stock"],
    "INSERT INTO new_order VALUES (1, 1, 1), (1, 1, 3)": ["3", "5", "11"],
    "UPDATE orders SET o_ol_cnt = 20; UPDATE order_line SET ol_delivery_d = NULL WHERE ol_o_id = 1": ["4", "6", "7"],
    "DELETE FROM history WHERE h_c_id = 1": ["8", "9", "10", "payments"],
    "UPDATE customer SET c_ytd_payment = 0; DELETE FROM orders WHERE o_id = 1": ["4", "12", "11", "orders"],
}


def the_conditions_hold_and_notice_damage(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as one, one.cursor() as cursor, tempfile.TemporaryDirectory() as directory:
        def rows(text):
            cursor.execute(text)
            return cursor.fetchall()

        expect(one, *population(SIZE))
        ran = run("pgbench", *demo.at("n1"), "-n", "-M", "prepared", "-c", CLIENTS, "-t", TRANSACTIONS, "--random-seed=1",
                  *write_scripts(SIZE, Path(directory)), "postgres", timeout=600)
        claim(ran.code == 0, "pgbench runs the load", ran)
        done = completed(ran.out)
        claim(done.total() == CLIENTS * TRANSACTIONS, "every transaction ends", done)
        claim(all(done[kind] for kind in ("new_order", "payment", "order_status", "delivery", "stock_level")), "all five have run", done)
        broken = violations(SIZE, done, rows)
        claim(not broken, "the consistency conditions hold", broken)
        for statement, expected in DAMAGE.items():
            expect(one, "BEGIN", statement)
            broken = violations(SIZE, done, rows)
            claim(set(expected) <= set(broken), f"{statement} breaks {expected}", broken)
            expect(one, "ROLLBACK")


def total(demo, metric):
    count = 0
    for node in demo.nodes.values():
        with urllib.request.urlopen(f"http://{node['address']}:2379/metrics", timeout=60) as response:
            count += float(re.search(rf"^coterie_{metric}_total (\S+)$", response.read().decode(), re.M)[1])
    return count


def readers_of_a_hot_row_leave_the_cleanup_in_batches(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    commits, done = 200, threading.Event()

    def read():
        with session(demo) as reader:
            while not done.is_set():
                expect(reader, ("SELECT id FROM hot WHERE id = 1", [(1,)]))

    with session(demo) as one, ThreadPoolExecutor() as pool:
        expect(one, "CREATE TABLE hot (id int PRIMARY KEY, n int)", "CREATE TABLE trail (n int)", "INSERT INTO hot VALUES (1, 0)")
        began, before = time.monotonic(), total(demo, "raft_proposed_entries")
        reading = pool.submit(read)
        try:
            expect(one, *["BEGIN; UPDATE hot SET n = n + 1 WHERE id = 1; INSERT INTO trail VALUES (1); COMMIT"] * commits)
        finally:
            done.set()
        reading.result()
        entries = total(demo, "raft_proposed_entries") - before
        # A commit takes two entries, and those of 100 ms share three more. Without batches each takes five.
        limit = 3 * commits + 3 * (time.monotonic() - began) / 0.1
        claim(entries <= limit, f"{commits} commits take at most {limit:.0f} log entries", entries)
        expect(one, ("SELECT n FROM hot", [(commits,)]))


def scattered_updates_do_not_step_over_resolved_intents(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    keys = ", ".join(str(key) for key in range(100, 4001, 100))
    # A scan waits until the intents are resolved.
    scan = "SELECT sum(n) FROM line"
    with session(demo) as one:
        expect(one, "CREATE TABLE head (n int)", "CREATE TABLE line (id int PRIMARY KEY, n int)",
               "INSERT INTO head VALUES (0); INSERT INTO line SELECT generate_series(1, 4000), 0", (scan, [(0,)]))
        before = total(demo, "engine_skipped")
        for turn in range(1, 11):
            expect(one, f"INSERT INTO head VALUES (0); UPDATE line SET n = n + 1 WHERE id IN ({keys})", (scan, [(40 * turn,)]))
        skipped = (total(demo, "engine_skipped") - before) / 10
        claim(skipped < 4000, "an update steps over fewer records than the table has rows", skipped)


def statistics_count_equal_values_together(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as one:
        expect(one, "CREATE TABLE price (id int PRIMARY KEY, amount numeric)",
               "INSERT INTO price VALUES (1, 2), (2, 1.0), (3, 2.00), (4, 1), (5, 2.0)", "ANALYZE price",
               ("SELECT most_common_vals::text, most_common_freqs::text, correlation::text FROM pg_stats "
                "WHERE tablename = 'price' AND attname = 'amount'", [("{2,1.0}", "{0.6,0.4}", "0.5")]))


if __name__ == "__main__":
    main(readers_of_a_hot_row_leave_the_cleanup_in_batches, scattered_updates_do_not_step_over_resolved_intents,
         statistics_count_equal_values_together, the_conditions_hold_and_notice_damage, cluster=SqlCluster(stable_leaders=True))
