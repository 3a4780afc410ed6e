#!/usr/bin/env python3
"""The planner's statistics: what ANALYZE finds, the estimates that follow, when cached plans are replaced, and how statistics are kept."""

import datetime
import io
import random
import re
import urllib.request

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

ROWS = 40_000  # more than a sample has
RECORDS = "\x01m"  # what the keys of stored statistics begin with


def one(connection, text):
    rows = ask(connection, text)
    claim(isinstance(rows, list), f"{text} succeeds", rows)
    return rows[0][0] if rows else None


def estimate(connection, query):
    return one(connection, f"EXPLAIN (FORMAT JSON) {query}")[0]["Plan"]["Plan Rows"]


def metric(demo, family, nodes=None):
    total = 0
    for name in nodes or demo.nodes:
        with urllib.request.urlopen(f"http://{demo.nodes[name]['address']}:7070/metrics", timeout=60) as response:
            total += sum(map(float, re.findall(rf"(?m)^{family}(?:{{.*}})? (\S+)$", response.read().decode())))
    return total


def rows_read(connection, statement):
    return one(connection, f"EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) {statement}")[0]["Rows Read"]


def analyzed_rows(connection, table):
    return one(connection, f"SELECT reltuples FROM pg_class WHERE oid = '{table}'::regclass")


def has_heard(connection, table, rows):
    """A node that has missed an announcement reads the record again when it uses the table."""
    estimate(connection, f"TABLE {table}")
    return analyzed_rows(connection, table) == rows


def analyzed_columns(connection, table):
    return [name for (name,) in ask(connection, f"SELECT attname FROM pg_stats WHERE tablename = '{table}' ORDER BY 1")]


def drawn_sales():
    draw, start = random.Random(1), datetime.datetime(2020, 1, 1)
    for n in range(1, ROWS + 1):
        at = start + datetime.timedelta(minutes=20 * n)
        yield "\t".join(map(str, [
            n, min(int(draw.paretovariate(0.6)), 2000), draw.choices(["done", "open", "lost"], [950, 48, 2])[0],
            f"{draw.expovariate(0.01):.2f}", f"{at}Z", at.date(), draw.random() < 0.1, draw.choice([r"\N"] * 3 + [draw.randrange(500)]),
            f"{draw.choice(['Ann', 'Bob', 'Cy', 'Dee'])}{draw.randrange(10 ** 5)}@{draw.choices(['a.org', 'b.com'], [1, 4])[0]}",
            n % 50, n // 50]))


def estimates_are_near_the_true_counts(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as db:
        expect(db, """CREATE TABLE sale (id int PRIMARY KEY, buyer int, state varchar(9), price numeric, at timestamptz, day date,
                      gift bool, coupon bigint, email text, shop int, number int)""",
               "CREATE TABLE buyer AS SELECT n id, n % 7 land FROM generate_series(1, 2000) n")
        db.cursor().copy_expert("COPY sale FROM STDIN", io.StringIO("\n".join(drawn_sales())))
        expect(db, "CREATE INDEX ON sale (lower(email)); CREATE UNIQUE INDEX ON sale (shop, number)", "VACUUM ANALYZE")
        claim(analyzed_rows(db, "sale") == ROWS, "the rows are counted exactly")
        conditions = [
            "true", "id = 7", "id < 4000", "id BETWEEN 100 AND 150", "id > 100 AND id > 39000", "id IN (1, 2, 3)", "id > 39990.5",
            "buyer = 1", "buyer = 5", "buyer = 1500", "buyer <> 1", "buyer IN (2, 3, 900)", "buyer NOT IN (1, 2)", "buyer >= 100",
            "buyer = ANY ('{4,5}'::bigint[])", "state = 'lost'", "state = 'none'", "state <> 'done'", "state > 'e'",
            "price < 10", "price > 400", "price BETWEEN 50 AND 60", "price::float8 > 200", "gift", "NOT gift", "gift IS NOT TRUE",
            "coupon IS NULL", "coupon IS NOT NULL", "coupon < 100", "coupon <> 3", "coupon IS DISTINCT FROM 3", "NOT (coupon < 100)",
            "at > '2021-07-01'", "at >= date '2020-02-01' AND at < date '2020-02-03'", "day < timestamp '2020-01-20 12:00'",
            "at > now() - interval '1 day'", "at < now()", "day > date '2020-01-01' + 500", "extract(year FROM day) = 2021",
            "email LIKE 'Bob%'", "email LIKE 'Bob32%'", "email ~ '^[AB]'",
            "lower(email) LIKE 'cy5%'", "lower(email) > 'd'", "lower(email) = 'nobody'", "(shop, number) > (45, 400)",
            "shop = 3 AND number = 9", "gift AND state = 'open'", "gift OR buyer = 2", "shop = buyer"]
        # These are tried on a histogram's 101 bounds, so a random sample would fail about one run in forty.
        expect(db, "CREATE TABLE unsampled AS SELECT id, email FROM sale WHERE id <= 20101", "ANALYZE unsampled")
        tried = [f"FROM unsampled WHERE {condition}" for condition in ("email LIKE '%a.org'", "email NOT LIKE '%a.org'", "id % 4 = 0")]
        queries = [f"FROM sale WHERE {condition}" for condition in conditions] + tried + [
            "FROM sale s JOIN buyer b ON b.id = s.buyer", "FROM sale s JOIN buyer b ON b.id = s.coupon WHERE land = 3",
            "FROM sale a JOIN sale b ON (a.shop, a.number) = (b.shop, b.number)", "FROM sale GROUP BY shop", "FROM sale GROUP BY day"]
        wrong = []
        for query in queries:
            guess, truth = estimate(db, f"SELECT 1 {query}"), one(db, f"SELECT count(*) FROM (SELECT 1 {query}) q")
            if max(guess, truth) > 1.6 * min(guess, truth) + 20:
                wrong.append(f"{query}: {guess} for {truth}")
        claim(not wrong, "each estimate is near its count", *wrong)
        pairs = one(db, "SELECT sum(n * n) FROM (SELECT count(*) n FROM sale GROUP BY buyer) q")
        guess = estimate(db, "SELECT 1 FROM sale a JOIN sale b USING (buyer)")
        claim(0.8 < guess / int(pairs) < 1.2, "a join on common values is as large as they make it", guess, pairs)
        expect(db, "BEGIN", """INSERT INTO sale (id, at)
                               SELECT 40000 + n, timestamptz '2021-07-10' + n * interval '20 min' FROM generate_series(1, 3000) n""")
        guess = estimate(db, "SELECT 1 FROM sale WHERE at > '2021-07-31'")
        claim(1000 < guess < 2000, "rows that are newer than the histogram lie behind it", guess)
        expect(db, "ROLLBACK")
        expect(db, "SET statement_timeout = '1ms'", ("ANALYZE sale", "57014"), "RESET statement_timeout")


def pg_stats_follows_the_definition(demo):
    with session(demo) as db:
        expect(db, "CREATE TABLE shown (id int, kind text, note json, body text)",
               "INSERT INTO shown SELECT n, CASE WHEN n % 4 > 0 THEN 'a' END, '1', repeat('x', 2000 + n) FROM generate_series(1, 40) n")
        claim((analyzed_rows(db, "shown"), analyzed_columns(db, "shown")) == (-1, []), "a new table has no statistics")
        claim(estimate(db, "TABLE shown") == 1000, "and is not taken for tiny")
        expect(db, "ANALYZE shown (kind)")
        claim(analyzed_columns(db, "shown") == ["kind"], "only that column is analyzed")
        expect(db, ("SET default_statistics_target = 0", "22023"), ("SET coterie.disabled_rules = 'nothing'", "22023"),
               "SET default_statistics_target = 3", "ANALYZE shown (id, note, body)", "RESET default_statistics_target",
               ("""SELECT attname, null_frac, n_distinct, avg_width > 2000, most_common_vals, most_common_freqs, histogram_bounds
                   FROM pg_stats WHERE tablename = 'shown' ORDER BY 1""",
                [("body", 0, -1, True, None, None, None), ("id", 0, -1, False, None, None, ["1", "14", "27", "40"]),
                 ("kind", 0.25, 1, False, ["a"], [0.75], None), ("note", 0, 0, False, None, None, None)]))
        expect(db, "CREATE ROLE looker", "SET ROLE looker", "ANALYZE shown")
        claim(analyzed_columns(db, "shown") == [] and "skipping" in db.notices[-1], "they need SELECT, and ANALYZE needs more")
        expect(db, "RESET ROLE", "GRANT SELECT ON shown TO looker", "ALTER TABLE shown DROP note, ADD more int", "SET ROLE looker")
        claim(analyzed_columns(db, "shown") == ["body", "id", "kind"], "dropped and added columns have none")
        expect(db, "RESET ROLE", "BEGIN", "ALTER TABLE shown ALTER id TYPE text")
        claim(analyzed_columns(db, "shown") == ["body", "kind"] and estimate(db, "TABLE shown") == 40, "a rewrite keeps the other columns'")
        expect(db, "COMMIT")
        wait_for("the retyped column is analyzed", lambda: "id" in analyzed_columns(db, "shown"))
        expect(db, "CREATE INDEX shown_upper ON shown (upper(kind))")
        wait_for("the index expression is analyzed", lambda: analyzed_columns(db, "shown_upper") == ["expr"])
        expect(db, "BEGIN", "DELETE FROM shown WHERE kind = 'a'", "ANALYZE shown")
        with session(demo) as other:
            claim((analyzed_rows(db, "shown"), analyzed_rows(other, "shown")) == (10, 40), "uncommitted rows stay the transaction's own")
        expect(db, "ROLLBACK")
        claim(analyzed_rows(db, "shown") == 40, "and go with it")
        expect(db, "TRUNCATE shown")
        claim((analyzed_rows(db, "shown"), analyzed_columns(db, "shown")) == (-1, []), "TRUNCATE ends them")


def other_kinds_of_tables(demo):
    with session(demo) as db:
        expect(db, "BEGIN", "CREATE TABLE fresh AS SELECT generate_series(1, 2500) n")
        claim(estimate(db, "TABLE fresh") == 2500, "a transaction knows how much it has written")
        expect(db, "ANALYZE fresh", "COMMIT", "CREATE TEMP TABLE mine AS SELECT n % 5 n FROM fresh",
               "CREATE MATERIALIZED VIEW kept AS SELECT n % 10 n FROM fresh")
        with session(demo, "n2") as other:
            wait_for("what it has analyzed is stored", lambda: has_heard(other, "fresh", 2500))
        for table, rows in (("mine", 500), ("kept", 250)):
            wait_for(f"{table} is analyzed", lambda table=table, rows=rows: estimate(db, f"SELECT FROM {table} WHERE n = 1") == rows)
        expect(db, "CREATE TABLE huge AS SELECT n, repeat('x', 1200000) body FROM generate_series(1, 2) n", "ANALYZE huge")
        claim((analyzed_rows(db, "huge"), analyzed_columns(db, "huge")) == (2, ["n"]), "of large rows the small columns count")


def cached_plans_are_replaced(demo):
    with session(demo) as db:
        expect(db, "CREATE TABLE job (id int PRIMARY KEY, state int, at timestamptz, owner int, pad text)",
               "CREATE INDEX ON job (state); CREATE INDEX ON job (at); CREATE INDEX ON job (owner)", "ANALYZE job",
               "PREPARE by_owner (int) AS SELECT pad FROM job WHERE owner = $1 AND state = 0", "EXECUTE by_owner (1)",
               """INSERT INTO job SELECT n, CASE WHEN n % 1000 = 0 THEN n ELSE 0 END, now() - n * interval '1 h', n % 300, ''
                  FROM generate_series(1, 3000) n""", "ANALYZE job")

        def reads(statement, *calls):
            expect(db, f"PREPARE p AS {statement}")
            for values, most in calls * 2:
                read = rows_read(db, f"EXECUTE p ({values})")
                claim(read <= most, f"{statement} reads at most {most} rows for {values}", read)
            expect(db, "DEALLOCATE p")

        claim(rows_read(db, "EXECUTE by_owner (1)") <= 30, "new statistics replace the plan")
        reads("SELECT pad FROM job WHERE state = $1", (0, 3000), (1000, 2))
        reads("SELECT pad FROM job WHERE at > now() - $1::interval", ("'9 years'", 3000), ("'5 h'", 10))
        reads("SELECT pad FROM job WHERE owner = ANY ($1)", ("'{1}'", 20), (f"ARRAY{list(range(290))}", 3000))
        reads("SELECT pad FROM job WHERE state = 0 ORDER BY at LIMIT $1", (5000, 3000), (2, 100))
        reads("SELECT pad FROM job WHERE $1::int IS NULL OR id = $1", ("NULL", 3000), (7, 1))
        expect(db, "SET enable_indexscan = off; SET enable_bitmapscan = off")
        claim(rows_read(db, "EXECUTE by_owner (1)") == 3000, "a setting replaces it")
        expect(db, "RESET ALL", "PREPARE recent AS SELECT pad FROM job WHERE at > current_setting('app.since')::timestamptz")
        for since, most in (("2000-01-01", 3000), ("now", 10)):
            expect(db, f"SET app.since = '{since}'")
            claim(rows_read(db, "EXECUTE recent") <= most, "so does a stable value")
        expect(db, "PREPARE by_key (int) AS SELECT pad FROM job WHERE id = $1",
               "PREPARE by_state (int) AS SELECT id FROM job WHERE state = $1")
        before = metric(demo, "coterie_sql_replans_total")
        expect(db, *(f"EXECUTE by_key ({n}); EXECUTE by_state ({n % 2 * 1000})" for n in range(6)))
        claim(metric(demo, "coterie_sql_replans_total") == before + 1, "a key needs one plan, and a skewed column two")


def foreign_key_checks_follow_the_tables(demo):
    with session(demo) as db:
        expect(db, "CREATE TABLE parent AS SELECT generate_series(1, 10) id; ALTER TABLE parent ADD PRIMARY KEY (id)",
               "CREATE TABLE child (parent int REFERENCES parent, pad text); CREATE INDEX ON child (parent)",
               "INSERT INTO child SELECT 1 FROM generate_series(1, 5)", "ANALYZE parent, child", "DELETE FROM parent WHERE id = 10",
               "INSERT INTO child SELECT 1 FROM generate_series(1, 2000)")
        claim(rows_read(db, "DELETE FROM parent WHERE id = 9") < 20, "the check does not scan the grown table")


def changes_of_all_nodes_add_up(demo):
    with session(demo) as first, session(demo, "n2") as second, session(demo, "n3") as third:
        expect(first, "CREATE TABLE grown AS SELECT generate_series(1, 1000) n")
        wait_for("another node hears of the load", lambda: has_heard(third, "grown", 1000))
        wait_for("and so does the third", lambda: has_heard(second, "grown", 1000))
        for db in (first, second):
            expect(db, "INSERT INTO grown SELECT generate_series(1, 80)")
        wait_for("the table is analyzed again", lambda: has_heard(third, "grown", 1160))


def a_scan_notices_rows_that_nobody_has_counted(demo):
    with session(demo) as db:
        expect(db, "CREATE TABLE late (n int)", "BEGIN", "INSERT INTO late SELECT generate_series(1, 300)", "PREPARE TRANSACTION 'late'")
        wait_for("the table is analyzed without the prepared rows", lambda: analyzed_rows(db, "late") == 0)
        expect(db, "COMMIT PREPARED 'late'", ("SELECT count(*) FROM late", [(300,)]))
        claim(estimate(db, "TABLE late") == 300, "the planner knows what the scan has seen")


def statistics_are_stored(demo):
    query = "SELECT FROM stored WHERE n = 1"
    with session(demo) as db:
        expect(db, "CREATE DATABASE shop")
    with session(demo, dbname="shop") as db:
        expect(db, "CREATE TABLE stored AS SELECT n % 4 n FROM generate_series(1, 2000) n", "ANALYZE stored")
    with session(demo, "n3", dbname="shop") as db:
        wait_for("they are stored", lambda: has_heard(db, "stored", 2000))
    does(demo, "fault", "kill", "n3")
    does(demo, "fault", "restart", "n3")
    wait_for("the node reads again", lambda: not refusal(demo, node="n3", dbname="shop"))
    with session(demo, "n3", dbname="shop") as db:
        wait_for("it reads the catalog", lambda: ask(db, "SELECT 1") == [(1,)])
        claim(estimate(db, query) == 500, "a node that has just started plans with them")
    backup = demo.path / "shop", "--keyspace", "shop"
    does(demo, "backup", "create", *backup)
    does(demo, "backup", "restore", *backup, "--as", "copy")
    with session(demo, dbname="copy") as db:
        claim(estimate(db, query) == 500, "a restored database has them")
    does(demo, "backup", "restore", *backup, "--table", "stored", "--as", "again")
    with session(demo, "n2", dbname="shop") as db:
        wait_for("a restored table is analyzed", lambda: estimate(db, query.replace("stored", "again")) == 500)
        fed = does(demo, "feed", "shop", "--from", "start", "--count", 10)
        claim(fed.count("public.stored") == 10, "a change feed passes over the records", fed[:300])
        claim(len(stored_records(demo, "shop")) == 2, "each table has one record")
        expect(db, "DROP TABLE stored; TRUNCATE again")
        wait_for("they go with their rows", lambda: not stored_records(demo, "shop"))


def stored_records(demo, keyspace):
    return re.findall(f"(?m)^{RECORDS}", does(demo, "kv", "scan", keyspace, "--from", RECORDS, "--to", "\x01n"))


if __name__ == "__main__":
    main(estimates_are_near_the_true_counts, pg_stats_follows_the_definition, other_kinds_of_tables, cached_plans_are_replaced,
         foreign_key_checks_follow_the_tables, changes_of_all_nodes_add_up, a_scan_notices_rows_that_nobody_has_counted,
         statistics_are_stored, cluster=SqlCluster())
