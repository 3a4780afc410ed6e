#!/usr/bin/env python3
"""The load of bench/tpcc.py on small tables: its consistency conditions hold, and each of them notices a wrong row."""

import tempfile
from pathlib import Path

from demo_cluster import claim, main, run, wait_for
from e2e_sql import SqlCluster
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


if __name__ == "__main__":
    main(the_conditions_hold_and_notice_damage, cluster=SqlCluster(stable_leaders=True))
