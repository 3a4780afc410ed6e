#!/usr/bin/env python3
"""Correlated subqueries and joins read for many rows in one request, and give PostgreSQL's results and errors."""

import itertools
import re

from demo_cluster import claim, main
from protocols.postgres.e2e_sql_small_jobs import servers
from protocols.postgres.sql_peer import answer, run_beside_postgres

PARENTS = 1000


def create_tables(pair, parents):
    """A parent has up to four rows in each of the other tables, except that one has 300."""
    rows = "SELECT id, n, id * n % 97 FROM p, generate_series(1, CASE id WHEN 50 THEN 300 ELSE id % 5 END) n"
    pair.prepare(f"""CREATE TABLE p (id int PRIMARY KEY, k int, v int);
        INSERT INTO p SELECT g, nullif(g * 7 % {parents}, 14), g % 60 FROM generate_series(1, {parents}) g; CREATE INDEX ON p (v);
        CREATE TABLE keyed (p int, n int, v int, PRIMARY KEY (p, n)); INSERT INTO keyed {rows};
        CREATE TABLE indexed (p int, n int, v int); INSERT INTO indexed {rows}; CREATE INDEX ON indexed (p, n);
        ANALYZE p, keyed, indexed; SET jit = off; SET coterie.disabled_rules = 'decorrelate'""")


def total(pair, text, counter):
    plan = "\n".join(row[0] for row in answer(pair.ours, f"EXPLAIN ANALYZE {text}")[2])
    return int(re.search(rf"^{counter}: (\d+)", plan, re.MULTILINE)[1]), plan


BATCHED = [text.format(table) for table in ("keyed", "indexed") for text in (
    "SELECT id, (SELECT sum(c.v) FROM {} c WHERE c.p = p.k) FROM p ORDER BY id",
    "SELECT id, ARRAY(SELECT c.v FROM {} c WHERE c.p = p.k AND c.v > p.v ORDER BY n) FROM p ORDER BY id",
    "SELECT id, (SELECT c.v FROM {} c WHERE c.p = p.k AND n = 2) FROM p ORDER BY id",
    "SELECT id, (SELECT c.v FROM {} c WHERE c.p = p.k ORDER BY n DESC LIMIT 1) FROM p ORDER BY id",
    "SELECT id, EXISTS (SELECT FROM {} c WHERE c.p = p.k AND c.v = 96) FROM p ORDER BY id",
    "SELECT id, (SELECT count(*) FROM {} c WHERE c.p = p.id / 3) FROM p ORDER BY id",
    "SELECT count(*), sum(id) FROM p WHERE v > (SELECT avg(c.v) FROM {} c WHERE c.p = p.k)",
    "SELECT id FROM p WHERE v < 9 AND v < (SELECT max(c.v) FROM {} c WHERE c.p = p.k) ORDER BY id",
    "SELECT id, x.* FROM p, LATERAL (SELECT c.v FROM {} c WHERE c.p = p.k ORDER BY n LIMIT 2) x ORDER BY 1, 2",
    "SELECT k FROM p GROUP BY k HAVING sum(v) > (SELECT sum(c.v) FROM {} c WHERE c.p = p.k) ORDER BY 1",
)]
OTHERS = [text.format(table) for table in ("keyed", "indexed") for text in (
    "SELECT id, CASE WHEN id <> 30 THEN (SELECT sum(c.v) FROM {} c WHERE c.p = p.id + 1 / (p.id - 30)) END FROM p ORDER BY id",
    "SELECT id, CASE WHEN id <> 31 THEN (SELECT sum(1 / (c.p - 31)) FROM {} c WHERE c.p = p.id) END FROM p ORDER BY id",
    "SELECT id, (SELECT sum(1 / (c.p - 31)) FROM {} c WHERE c.p = p.id) FROM p",
    "SELECT id, (SELECT c.v FROM {} c WHERE c.p = p.id AND n > 4) FROM p",
    "SELECT id, (SELECT sum(c.v) FROM {} c WHERE c.p BETWEEN p.id / 2 AND p.id / 2 + p.v % 3) FROM p ORDER BY id",
    "SELECT id, (SELECT sum(c.v) FROM {} c WHERE c.p = p.id AND n % 2 = 0) FROM p ORDER BY id",
    "SELECT id, ARRAY(SELECT c.v FROM {} c WHERE c.p = p.id ORDER BY n DESC LIMIT 200) FROM p ORDER BY id",
    "SELECT id, ARRAY(SELECT (SELECT q.v FROM p q WHERE q.id = c.v + p.v) FROM {} c WHERE c.p = p.k ORDER BY n) FROM p ORDER BY id",
)]


def subqueries_share_requests():
    with servers() as pair:
        create_tables(pair, PARENTS)
        for text in BATCHED:
            pair.prepare(text)
            requests, plan = total(pair, text, "Shard Requests")
            claim(0 < requests <= PARENTS / 20, f"{text} takes few requests", plan)
        for text in OTHERS:
            pair.compare(text)
        for text, most in (
            ("SELECT (SELECT v FROM p q WHERE q.id = p.k) FROM p ORDER BY id LIMIT 5", 10),
            ("SELECT CASE WHEN id % 20 = 0 THEN (SELECT v FROM p q WHERE q.id = p.k) END FROM p ORDER BY id", PARENTS + 100),
        ):
            pair.prepare(text)
            rows, plan = total(pair, text, "Rows Read")
            claim(0 < rows <= most, f"{text} reads few rows in vain", plan)


def prefetched_rows_are_those_of_the_snapshot():
    for knob_seed in (0, 1, 2):
        with servers(knob_seed) as pair:
            create_tables(pair, 80)
            pair.prepare("BEGIN")
            for table in ("keyed", "indexed"):
                pair.prepare(
                    f"DELETE FROM {table} WHERE v % 7 = 0; INSERT INTO {table} SELECT id, 0, v FROM p WHERE id % 3 = 0",
                    f"""CREATE FUNCTION bump_{table}(int) RETURNS int LANGUAGE plpgsql AS
                        'BEGIN UPDATE {table} SET v = v + 1 WHERE p = $1 + 1; RETURN 1; END'""",
                    f"SELECT id, bump_{table}(id), (SELECT sum(c.v) FROM {table} c WHERE c.p = p.id) FROM p ORDER BY id",
                    f"UPDATE {table} t SET v = v + 9 WHERE v < (SELECT avg(c.v) FROM {table} c WHERE c.p = t.p - 1)")
            pair.prepare(*BATCHED, "COMMIT")
            for text in OTHERS:
                pair.compare(text)


def joins_do_no_needless_work():
    with servers() as pair:
        pair.prepare("""CREATE TABLE region AS SELECT g id, 'r' || g AS name FROM generate_series(0, 4) g;
            CREATE TABLE nation AS SELECT g id, g % 5 region FROM generate_series(0, 24) g;
            CREATE TABLE offer AS SELECT g id, g / 4 part, g % 97 seller, g % 25 nation FROM generate_series(0, 999) g;
            CREATE TABLE sale AS SELECT part, seller, g amount FROM offer, generate_series(1, 20) g;
            ALTER TABLE offer ADD PRIMARY KEY (part, seller); CREATE INDEX ON sale (part, seller);
            ANALYZE region, nation, offer, sale""")
        sales = "SELECT sum(amount) FROM offer o JOIN sale USING (part, seller)"
        text = f"{sales} JOIN nation n ON n.id = nation JOIN region r ON r.id = region WHERE name = 'r1'"
        pair.prepare(text)
        plan = total(pair, text, "Rows Read")[1]
        joined = sorted(map(int, re.findall(r"(?:Join|Loop) .* rows=(\d+) loops", plan)))
        claim(joined == [5, 200, 4000], "an input of one row is joined first", plan)
        text = f"{sales} WHERE id < 800"
        pair.prepare(text)
        requests, plan = total(pair, text, "Shard Requests")
        claim(requests <= 15, "most of a table is not looked up by a composite key", plan)
        pair.prepare("SET enable_hashjoin = off; SET enable_seqscan = off")
        text = "SELECT sum(amount) FROM generate_series(0, 999) g LEFT JOIN sale ON part = g % 100"
        pair.prepare(text)
        rows, plan = total(pair, text, "Rows Read")
        claim(rows <= 3 * 8000, "a join reads each of 8,000 entries once, and its row at most twice", plan)


def runtime_filters_spare_lookups():
    with servers() as pair:
        create_tables(pair, PARENTS)
        pair.prepare("CREATE TABLE chosen AS SELECT generate_series(1, 97, 10) v; ANALYZE chosen")
        joined = """SELECT p.id, c.n FROM p {} JOIN keyed c ON c.p = p.k
                    AND c.v >= (SELECT min(v) FROM indexed i WHERE (i.p, i.n) = (c.p, c.n))
                    WHERE p.id < 40 AND {} (SELECT FROM chosen WHERE v = {}.v) ORDER BY 1, 2"""
        for words in itertools.product(("", "LEFT"), ("EXISTS", "NOT EXISTS"), "pc"):
            pair.prepare(joined.format(*words))
        text = """SELECT v FROM chosen WHERE v IN (SELECT c.v FROM p JOIN keyed c ON c.p = p.k WHERE p.id < 60
                  AND c.v >= (SELECT avg(v) FROM indexed i WHERE i.p = c.p)) ORDER BY v"""
        pair.prepare(text)
        plan = total(pair, text, "Rows Read")[1]
        runs = int(re.search(r" Aggregate .* loops=(\d+)", plan)[1])
        claim("Nested Loop" in plan and runs <= 20, "a subquery runs only for the rows that the hash join may keep", plan)
        pair.prepare("CREATE TABLE big AS SELECT g % 100 k, g v FROM generate_series(1, 110000) g; CREATE INDEX ON big (k); ANALYZE big")
        text = "SELECT sum(big.v) FROM chosen JOIN big ON k = chosen.v"
        pair.prepare(text)
        requests, plan = total(pair, text, "Shard Requests")
        claim("Seq Scan on big" in plan and requests <= 20, "a filtered scan replaces the lookups of a tenth of a large table", plan)


if __name__ == "__main__":
    run_beside_postgres()
    main(subqueries_share_requests, prefetched_rows_are_those_of_the_snapshot, joins_do_no_needless_work, runtime_filters_spare_lookups)
