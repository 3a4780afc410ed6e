#!/usr/bin/env python3
"""Scans filter and aggregate at the shards: few rows are sent, and the results are those of the session."""

import json
import re
import urllib.request

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

TABLE = """CREATE TABLE sale (id int PRIMARY KEY, shop int, units int8, price numeric, day date, code char(3), note text, doc jsonb);
    INSERT INTO sale SELECT g, nullif(g % 10, 9), g % 50 - 3, CASE g % 499 WHEN 0 THEN 1e300 ELSE g % 997 / 100.0::numeric(4, 1) END,
        date '1999-12-01' + g % 90, chr(65 + g % 3), 'note ' || g, jsonb_build_object('n', g % 7) FROM generate_series(1, {rows}) g;
    ALTER TABLE sale ADD COLUMN tax numeric(3, 2) DEFAULT 0.19;
    CREATE TABLE chosen AS SELECT g * 37 AS id, 'note ' || g * 41 AS note FROM generate_series(1, 20) g; ANALYZE"""
STATEMENTS = (
    "SELECT id, note FROM sale WHERE shop IN (1, 2) AND note LIKE '%1%2' OR shop IS NULL AND units < 0",
    "SELECT id FROM sale WHERE shop NOT IN (1, NULL) OR code = 'B  ' AND units BETWEEN 4 AND 5",
    "SELECT id FROM sale WHERE day <= date '1999-12-03' - interval '1 hour' OR day = timestamp '2000-01-05' AND units = 2",
    "SELECT id FROM sale WHERE day > timestamp '2000-02-27 01:00' OR day = timestamp '1999-12-05 01:00'",
    "SELECT id, price FROM sale WHERE price * (1 + tax) > 11.5 AND doc ->> 'n' <> '3' AND upper(note) ~ '[05]$'",
    "SELECT id FROM sale WHERE units > (SELECT avg(id) / 9 FROM chosen) AND shop = 3",
    "SELECT id FROM sale WHERE shop = 4 AND units > 40 ORDER BY id DESC LIMIT 7",
    "SELECT id FROM sale WHERE CASE WHEN units = 0 THEN false ELSE 100 / units > 40 END",
    "SELECT id FROM sale WHERE 100 / units > 40",
    "SELECT id FROM sale WHERE units > 1000 AND 1 / (shop - shop) > 0",
    "SELECT sum(id * 10000000) FROM sale",
    "SELECT code, shop % 2, sum(price * (1 - tax)), avg(units), min(note), max(day), count(shop), bool_or(units > 45),"
    " count(*) FILTER (WHERE price > 5) FROM sale WHERE day < '2000-02-01' GROUP BY 1, 2",
    "SELECT shop, extract(month FROM day), sum(units) FROM sale GROUP BY ROLLUP (1, 2)",
    "SELECT id, sum(price), max(note) FROM sale WHERE shop = 1 GROUP BY id ORDER BY id LIMIT 30",
    "SELECT id / 2, count(*), sum(units) FROM sale GROUP BY 1 HAVING sum(units) > 88",
    "SELECT sale.id, chosen.id FROM sale JOIN chosen ON chosen.note = sale.note",
    "SELECT count(*), count(chosen.id) FROM sale LEFT JOIN chosen ON chosen.note = sale.note",
)


def fetch(demo, path):
    with urllib.request.urlopen(f"http://{demo.nodes['n1']['address']}:7070{path}", timeout=100) as answer:
        return answer.read().decode()


def load(demo, rows):
    wait_for("SQL is served at format version 11", lambda: not refusal(demo) and json.loads(fetch(demo, "/status"))["active_version"] >= 11)
    with session(demo) as one:
        expect(one, TABLE.format(rows=rows))


def shards(demo):
    return len(does(demo, "shard", "list", "postgres").splitlines()) - 2  # a heading, and the limits


def compare(connection):
    """A materialized WITH query gets all rows from the shards, so the session evaluates the statement."""
    for statement in STATEMENTS:
        pushed = ask(connection, statement)
        plain = ask(connection, f"WITH sale AS MATERIALIZED (TABLE sale) {statement}")
        if isinstance(pushed, list) and "ORDER BY" not in statement:
            pushed, plain = sorted(map(str, pushed)), sorted(map(str, plain))
        claim(pushed == plain, f"{statement} gives the same at the shards", (pushed[:9], plain[:9]))
        claim(isinstance(pushed, list) or pushed in {"22012", "22003"}, f"{statement} runs", pushed)


def results_are_the_same_while_shards_split():
    with SqlCluster(environment={"COTERIE_KNOB_SEED": "6"}, stable_leaders=True) as demo:
        load(demo, 600)
        before = shards(demo)
        does(demo, "shard", "limit", "postgres", "--split-bytes", "16KiB", "--merge", "no")
        with session(demo) as one:
            compare(one)
            wait_for("the table has several shards", lambda: shards(demo) >= before + 2)
            compare(one)
            expect(one, ("SELECT id FROM sale", [(n,) for n in range(1, 601)]))


def rows_read(connection, statement):
    plan = ask(connection, f"EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) {statement}")
    claim(isinstance(plan, list), f"{statement} runs", plan)
    return plan[0][0][0]["Rows Read"]


def rows_sent(demo):
    return int(float(re.search(r"^coterie_sql_rows_sent_total (\S+)", fetch(demo, "/metrics"), re.MULTILINE)[1]))


def few_rows_are_sent(demo, one):
    for statement, read, sent in (
            ("SELECT id FROM sale WHERE note LIKE 'note 1_7'", range(12000, 12001), 10),
            ("SELECT id FROM sale WHERE id > 9000 AND units + shop = 54", range(3000, 3001), 60),
            ("SELECT code, sum(units * tax) FILTER (WHERE shop > 2) FROM sale GROUP BY code", range(12000, 12001), 200),
            ("SELECT id FROM sale WHERE units = 7 LIMIT 3", range(110, 111), 3),
            ("SELECT id FROM sale WHERE units = 7 ORDER BY id DESC LIMIT 3", range(141, 142), 3),
            ("SELECT id, count(*) FROM sale GROUP BY id ORDER BY id LIMIT 5", range(6, 40), 40),
            ("SELECT id FROM sale WHERE id + 0 = (SELECT max(id) FROM chosen)", range(12020, 12021), 1100),
            ("SELECT sale.id FROM sale JOIN chosen USING (note)", range(12020, 12021), 300),
            ("UPDATE sale SET shop = shop WHERE note = 'note 77'", range(12000, 12003), 3)):
        before = rows_sent(demo)
        got = rows_read(one, statement), rows_sent(demo) - before
        claim(got[0] in read and got[1] <= sent, f"{statement} reads {read} rows, of which at most {sent} are sent", got)


def own_writes_and_large_rows_are_tested(one):
    expect(one, "BEGIN", "UPDATE sale SET note = 'mine', units = 99 WHERE id IN (3, 7000, 7001)", "DELETE FROM sale WHERE id = 9003",
           "INSERT INTO sale (id, note) VALUES (20000, 'mine')",
           ("SELECT id FROM sale WHERE note IN ('mine', 'note 9003', 'note 7000')", [(3,), (7000,), (7001,), (20000,)]),
           ("SELECT count(*), max(units) FROM sale", [(12000, 99)]), "ROLLBACK")
    expect(one, "UPDATE sale SET note = repeat('x', id * 300) || 'y' WHERE id IN (1000, 5000)",
           ("SELECT id, length(note) FROM sale WHERE note LIKE 'x%y'", [(1000, 300001), (5000, 1500001)]),
           ("SELECT count(*), sum(length(note) / 1000) FROM sale WHERE id + 0 > 2", [(11998, 1800)]),
           ("DELETE FROM sale WHERE note LIKE '%xy' RETURNING id", [(1000,), (5000,)]))


def rows_that_were_filtered_out_count_as_read(one, other):
    for connection in (one, other):
        expect(connection, "BEGIN ISOLATION LEVEL SERIALIZABLE", ("SELECT count(*) FROM sale WHERE note = 'only'", [(0,)]))
    write = "UPDATE sale SET note = 'only' WHERE id = {}; COMMIT"
    expect(one, write.format(11000))
    expect(other, (write.format(11001), "40001"), "ROLLBACK")


def a_cursor_outlasts_other_statements(one):
    """Its next page is on its way while they run."""
    expect(one, "BEGIN", "DECLARE c CURSOR FOR SELECT id FROM sale WHERE units <> 1 ORDER BY id")
    wanted, got = ask(one, "SELECT id FROM sale WHERE units <> 1 ORDER BY id"), []
    while rows := ask(one, "FETCH 1500 FROM c"):
        claim(isinstance(rows, list), "FETCH succeeds", rows)
        got += rows
        expect(one, "SAVEPOINT s", "INSERT INTO chosen VALUES (0, '')", "ROLLBACK TO s")
    claim(got == wanted, "the cursor gives each row once", len(got))
    expect(one, "ROLLBACK")


def shards_do_the_work():
    with SqlCluster(nodes=1) as demo:
        load(demo, 12000)
        with session(demo) as one, session(demo) as other:
            with demo.jobs_paused("postgres"):  # The metric would also count the sample of a background analysis.
                few_rows_are_sent(demo, one)
            before = shards(demo)
            does(demo, "shard", "limit", "postgres", "--split-bytes", "400KiB", "--merge", "no")
            wait_for("the table has several shards", lambda: shards(demo) >= before + 2)
            compare(one)
            a_cursor_outlasts_other_statements(one)
            own_writes_and_large_rows_are_tested(one)
            rows_that_were_filtered_out_count_as_read(one, other)


if __name__ == "__main__":
    main(shards_do_the_work, results_are_the_same_while_shards_split)
