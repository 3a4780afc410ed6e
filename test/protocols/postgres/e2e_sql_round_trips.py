#!/usr/bin/env python3
"""The requests to shards, and the heartbeat rounds, that pgbench's transactions need on three nodes with default settings.
src/sql/request_test.cc has the counts of the single statements."""

import collections
import re
import urllib.request

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

TRANSACTIONS = 50
# pgbench's own scripts, for a table of 100 accounts.
SELECT = """\\set aid random(1, 100)
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
"""
TPCB = """\\set aid random(1, 100)
\\set bid 1
\\set tid random(1, 10)
\\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :bid;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, :bid, :aid, :delta, CURRENT_TIMESTAMP);
END;
"""
INSERT = """\\set id random(1, 1000000000000000)
INSERT INTO member VALUES (:id, :id);
"""
COUNTER = re.compile(r'^coterie_(?:transaction_requests_total\{kind="(read|lock|check|write)"\}|raft_read_(rounds)_total) (\S+)$', re.M)
COST = re.compile(r"^coterie_(engine_reads|raft_proposed_entries)_total (\S+)$", re.M)


def counters(demo):
    total = {}
    for node in demo.nodes.values():
        with urllib.request.urlopen(f"http://{node['address']}:2379/metrics", timeout=60) as response:
            for kind, rounds, value in COUNTER.findall(response.read().decode()):
                total[kind or rounds] = total.get(kind or rounds, 0) + float(value)
    return total


def costs(demo):
    total = collections.Counter(counters(demo))
    for node in demo.nodes.values():
        with urllib.request.urlopen(f"http://{node['address']}:2379/metrics", timeout=60) as response:
            for name, value in COST.findall(response.read().decode()):
                total[name] += float(value)
    return total


def needs(demo, name, script, mode, expected):
    """Rounding leaves out the background's requests. The first attempts may come before the node has its lease on the catalog."""
    seen = []

    def attempt():
        before = counters(demo)
        done = run("pgbench", *demo.at("n1"), "-n", "-M", mode, "-t", TRANSACTIONS, "--max-tries=100", "-f", "-", "postgres", stdin=script)
        claim(done.code == 0, f"pgbench -M {mode} runs {name}", done)
        each = {kind: round((value - before.get(kind, 0)) / TRANSACTIONS) for kind, value in counters(demo).items()}
        seen.append({kind: count for kind, count in each.items() if count})
        return seen[-1] == expected or len(seen) == 10

    wait_for(f"{name} is counted", attempt)
    claim(seen[-1] == expected, f"{name}, {mode}, needs {expected}", seen)


def create_tables(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    made = run("pgbench", *demo.at("n1"), "-i", "-I", "dtp", "postgres")
    claim(made.code == 0, "pgbench creates its tables", made)
    with session(demo) as one:
        expect(one, "INSERT INTO pgbench_accounts SELECT generate_series(1, 100), 1, 0",
               "INSERT INTO pgbench_tellers SELECT generate_series(1, 10), 1, 0", "INSERT INTO pgbench_branches VALUES (1, 0)",
               "CREATE TABLE IF NOT EXISTS member (id bigint PRIMARY KEY, code bigint UNIQUE)")

        def has_lease():
            before = counters(demo)["read"]
            expect(one, *["SELECT abalance FROM pgbench_accounts WHERE aid = 1"] * 10)
            return counters(demo)["read"] - before < 15

        wait_for("the node leases the catalog's version", has_lease)


def pgbench_needs_few_round_trips(demo):
    create_tables(demo)
    for mode in ("simple", "extended", "prepared"):
        needs(demo, "a point select", SELECT, mode, {"read": 1, "rounds": 1})
        needs(demo, "TPC-B", TPCB, mode, {"lock": 3, "write": 1, "rounds": 1})
        needs(demo, "an INSERT", INSERT, mode, {"write": 1})


def only_statements_that_may_show_a_locked_row_confirm_it(demo):
    create_tables(demo)
    confirms = {
        "SELECT n FROM plain": 0,
        "UPDATE plain SET n = 1 RETURNING n": 0,
        "INSERT INTO plain SELECT bid FROM pgbench_branches RETURNING n": 0,
        "SELECT n FROM held": 1,
        "SELECT (SELECT n FROM held) FROM plain": 1,
        "UPDATE plain SET n = held.n FROM held": 1,
        "INSERT INTO held VALUES (1, 0) ON CONFLICT DO NOTHING": 1,
        "SELECT n FROM shown": 1,
        "SELECT peek()": 1,
        "INSERT INTO checked VALUES (1) RETURNING n": 1,
        "INSERT INTO defaulted DEFAULT VALUES RETURNING n": 1,
        "INSERT INTO typed VALUES (1) RETURNING n": 1,
        "INSERT INTO triggered VALUES (1) RETURNING n": 1,
        "WITH w AS (INSERT INTO triggered VALUES (1) RETURNING n) INSERT INTO plain SELECT n FROM w": 1,
        "DELETE FROM parent": 1,
    }
    with session(demo) as one:
        expect(one, "CREATE TABLE held (id int PRIMARY KEY, n int)", "INSERT INTO held VALUES (1, 0)",
               "CREATE TABLE plain AS SELECT 1 AS n", "CREATE VIEW shown AS SELECT n FROM held",
               "CREATE FUNCTION peek() RETURNS int STABLE LANGUAGE sql AS 'SELECT n FROM held'",
               "CREATE TABLE checked (n int CHECK (n = peek()))", "CREATE TABLE defaulted (n int DEFAULT peek())",
               "CREATE DOMAIN peeked AS int CHECK (VALUE = peek())", "CREATE TABLE typed (n peeked)",
               "CREATE TABLE parent (id int PRIMARY KEY)", "INSERT INTO parent VALUES (1)",
               "CREATE TABLE triggered (n int REFERENCES parent ON DELETE SET NULL)",
               "CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.n = peek(); RETURN NEW; END'",
               "CREATE TRIGGER fill BEFORE INSERT OR UPDATE ON triggered FOR EACH ROW EXECUTE FUNCTION fill()")
        for statement, expected in confirms.items():
            before = counters(demo)["check"]
            expect(one, *["BEGIN", "UPDATE pgbench_tellers SET tbalance = 0 WHERE tid = 1", "UPDATE held SET n = n + 1 WHERE id = 1",
                          statement, "ROLLBACK"] * 20)
            checks = (counters(demo)["check"] - before) / 20
            claim(round(checks) == expected, f"{statement} needs {expected} confirmations", checks)


def tpcb_stays_within(demo, clients, limits):
    """The best of several runs counts, which leaves out cold caches and the background's work."""
    seen = []
    for _ in range(10):
        before = costs(demo)
        done = run("pgbench", *demo.at("n1"), "-n", "-M", "prepared", "-c", clients, "-t", TRANSACTIONS // clients, "--max-tries=100",
                   "-f", "-", "postgres", stdin=TPCB)
        claim(done.code == 0, "pgbench runs TPC-B", done)
        spent = costs(demo) - before
        seen.append({name: spent[name] / TRANSACTIONS for name in limits})
        if within := all(seen[-1][name] < limit for name, limit in limits.items()):
            break
    claim(within, f"a transaction of {clients} clients stays within {limits}", seen)


def leases_and_a_hot_row_add_no_work(demo):
    create_tables(demo)
    does(demo, "set", "leader_leases", "yes", "--keyspace", "postgres")
    tpcb_stays_within(demo, 1, {"read": 0.5, "lock": 3.5, "write": 1.5, "raft_proposed_entries": 1.5, "rounds": 1.5})
    does(demo, "set", "leader_leases", "no", "--keyspace", "postgres")
    # Each client waits for the one branch, and then checks the versions that were written meanwhile. A long wait repeats its request, so
    # the number of those depends on time.
    tpcb_stays_within(demo, 10, {"write": 1.5, "raft_proposed_entries": 1.5, "engine_reads": 2})


def a_lone_insert_reports_its_duplicate(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as one, session(demo, "n2") as other:
        expect(one, "CREATE TABLE account (id serial PRIMARY KEY, mail text UNIQUE)", "INSERT INTO account (mail) VALUES ('a')")
        expect(other, "BEGIN", "SELECT FROM account FOR UPDATE")
        expect(one, ("INSERT INTO account VALUES (1, 'b')", "23505"), ("INSERT INTO account (mail) VALUES ('a')", "23505"),
               ("INSERT INTO account (mail) VALUES ('b') RETURNING id", [(3,)]))
        expect(other, "COMMIT", "DELETE FROM account WHERE id = 1")
        expect(one, "INSERT INTO account VALUES (1, 'a')", ("SELECT count(*) FROM account", [(2,)]))


if __name__ == "__main__":
    main(a_lone_insert_reports_its_duplicate, pgbench_needs_few_round_trips, leases_and_a_hot_row_add_no_work,
         only_statements_that_may_show_a_locked_row_confirm_it,
         # The numbers of requests depend on the shards, and leases need a bound on the clocks' error.
         cluster=SqlCluster(stable_leaders=True, table_shards=0, environment={"COTERIE_CLOCK_SOURCE": "1ms"}))
