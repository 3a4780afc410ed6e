#!/usr/bin/env python3
"""EXPLAIN shows plans in PostgreSQL's shape and counts what they do. A view's security options are stored and hold."""

import json
import re
import urllib.request

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

TABLES = """CREATE TYPE mood AS ENUM ('sad', 'glad');
    CREATE TABLE author (id int PRIMARY KEY, name text, mood mood);
    CREATE TABLE book (id int PRIMARY KEY, author int, pages int, title text);
    CREATE FUNCTION longest(who int) RETURNS int STABLE LANGUAGE sql AS 'SELECT max(pages) FROM book WHERE author = who';
    INSERT INTO author SELECT g, 'a' || g, 'glad' FROM generate_series(1, 20) g;
    INSERT INTO book SELECT g, 1 + g % 10, g % 7, 't' || g FROM generate_series(1, 1000) g"""
STATEMENTS = (
    "SELECT 1",
    "VALUES (1), ((SELECT max(id) FROM author))",
    "SELECT name FROM author WHERE mood = 'glad' AND name LIKE '%''%' AND nullif(length(name || name) + id, 3) IN (4, 5)",
    "SELECT a.name, sum(b.pages) FROM author a LEFT JOIN book b ON b.author = a.id GROUP BY a.name HAVING count(*) > 1 ORDER BY 2 DESC",
    "SELECT * FROM author a FULL JOIN book b ON b.pages = a.id ORDER BY b.title NULLS FIRST LIMIT 3",
    "SELECT id, longest(id), (SELECT title FROM book WHERE pages > a.id LIMIT 1) FROM author a",
    "SELECT id FROM author a WHERE id < 3 OR EXISTS (SELECT FROM book WHERE pages = a.id) OR id IN (SELECT author FROM book)",
    "SELECT DISTINCT pages, rank() OVER (PARTITION BY author ORDER BY pages) FROM book",
    "SELECT author, grouping(author), count(*) FILTER (WHERE pages > 2) FROM book GROUP BY ROLLUP (author)",
    "SELECT id FROM author UNION ALL SELECT pages FROM book UNION ALL SELECT 1 EXCEPT SELECT unnest(ARRAY[1, 2])",
    "WITH RECURSIVE r (n) AS (SELECT 1 UNION SELECT n + 1 FROM r WHERE n < 5), m AS MATERIALIZED (TABLE author) "
    "SELECT * FROM r, m, generate_series(1, 2) g WHERE m.id = r.n + g",
    "SELECT relname FROM pg_class WHERE relname = 'book'",
    "SELECT * FROM book WHERE id = 3 FOR UPDATE",
    "INSERT INTO author VALUES (1, 'x') ON CONFLICT (id) DO UPDATE SET name = excluded.name WHERE author.id > 0 RETURNING id",
    "UPDATE book SET pages = (SELECT count(*) FROM author) WHERE id < 4",
    "DELETE FROM book USING author WHERE author.id = book.author AND name = 'a2'",
)


def lines(connection, text, options="COSTS OFF"):
    rows = ask(connection, f"EXPLAIN ({options}) {text}")
    claim(isinstance(rows, list), f"EXPLAIN ({options}) {text} succeeds", rows)
    return [row[0] for row in rows]


def analyzed(connection, text):
    """psycopg2 decodes a column of type json."""
    return lines(connection, text, "ANALYZE, FORMAT JSON")[0][0]


def steps(plan):
    yield plan
    for child in plan.get("Plans", ()):
        yield from steps(child)


def ready(demo):
    """Views are recorded as mergeable from format version 11 on."""
    def version():
        with urllib.request.urlopen(f"http://{demo.nodes['n1']['address']}:7070/status", timeout=100) as answer:
            return json.load(answer)["active_version"]

    wait_for("SQL is served at format version 11", lambda: not refusal(demo) and version() >= 11)
    with session(demo) as one:
        if ask(one, "TABLE author") == "42P01":
            expect(one, TABLES, "ANALYZE")


def text_has_postgres_shape(demo):
    ready(demo)
    with session(demo) as one:
        got = lines(one, "SELECT a.name, sum(b.pages) FROM author a JOIN book b ON b.author = a.id + 1 "
                         "WHERE b.title <> 'it''s' GROUP BY a.name ORDER BY 2 DESC LIMIT 3")
        claim(got == ["Limit",
                      "  ->  Sort",
                      "        Sort Key: sum(b.pages) DESC",
                      "        ->  HashAggregate",
                      "              Group Key: a.name",
                      "              ->  Hash Join",
                      "                    Hash Cond: (b.author = (a.id + 1))",
                      "                    ->  Seq Scan on book b",
                      "                          Filter: (title <> 'it''s'::text)",
                      "                    ->  Hash",
                      "                          ->  Seq Scan on author a"], "a join reads as in PostgreSQL", *got)
        got = lines(one, "SELECT pages * 2 FROM book WHERE id = 7", "VERBOSE")
        claim(re.search(r"  \(cost=[\d.]+\.\.[\d.]+ rows=1 width=4\)$", got[0]) and got[1] == "  Output: (book.pages * 2)",
              "estimates are shown, and with VERBOSE the output", *got)
        got = lines(one, "SELECT (SELECT title FROM book WHERE pages > a.id LIMIT 1), (SELECT sum(pages) FROM book) FROM author a")
        claim({"  SubPlan 1", "  InitPlan 2"} <= set(got) and any("(pages > a.id)" in line for line in got), "subplans are shown", *got)
        got = lines(one, "SELECT * FROM book LIMIT 0", "ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF")
        claim(got == ["Limit (actual rows=0 loops=1)", "  ->  Seq Scan on book (never executed)", "Rows Read: 0", "Shard Requests: 0"],
              "without times and the summary the text is the same in every run", *got)
        got = "\n".join(lines(one, "TABLE author", "ANALYZE, BUFFERS, WAL, SETTINGS"))
        for pattern in (r"\(actual time=[\d.]+\.\.[\d.]+ rows=20 loops=1\)$", "^Rows: 20$", r"^Rounds: \d+$", "^Rows Read: 20$",
                        r"^Planning Time: [\d.]+ ms$", r"^Execution Time: [\d.]+ ms$"):
            claim(re.search(pattern, got, re.MULTILINE), f"ANALYZE prints {pattern}", got)
        expect(one, ("EXPLAIN (FORMAT yaml) SELECT 1", "0A000"), ("EXPLAIN (TIMING 7) SELECT 1", "42601"))


def every_step_is_named_and_counted(demo):
    ready(demo)
    with session(demo) as one:
        for text in STATEMENTS:
            shown = "\n".join(lines(one, text, "VERBOSE, COSTS OFF"))
            claim(not re.search(r"0x|/\*|\?column\?|\w\.\d|[@^]|\d{5}", shown), f"the plan of {text} has no internal numbers", shown)
            expect(one, "BEGIN")
            result = analyzed(one, text)
            expect(one, "ROLLBACK")
            for count in ("Rows Read", "Shard Requests"):
                claim(sum(step[count] for step in steps(result["Plan"])) == result[count], f"the {count} of {text} add up", result)
            claim(all(step["Actual Loops"] > 0 for step in steps(result["Plan"]) if step["Rows Read"] > 0),
                  f"each step of {text} that read rows has run", result)


def analyze_counts_rows(demo):
    ready(demo)
    with session(demo) as one:
        for text, rows, read in (("SELECT * FROM book WHERE id = 7", 1, 1), ("SELECT * FROM book WHERE id = -7", 0, 0),
                                 ("SELECT * FROM book WHERE pages = 0", 142, 1000), ("SELECT sum(pages) FROM book", 1, 1000),
                                 ("SELECT * FROM book a JOIN book b ON b.pages = a.pages WHERE a.id = -1 AND b.title LIKE '%x'", 0, 0),
                                 ("SELECT * FROM author a JOIN book b ON b.pages = a.id WHERE a.name = 'nobody'", 0, 20)):
            result = analyzed(one, text)
            claim((result["Plan"]["Actual Rows"], result["Rows Read"]) == (rows, read), f"{text} gives {rows} of {read} rows", result)
        result = analyzed(one, "SELECT (SELECT name FROM author WHERE id > b.pages ORDER BY name LIMIT 1) FROM book b")
        loops = [step["Actual Loops"] for step in steps(result["Plan"]) if step.get("Subplan Name") == "SubPlan 1"]
        claim(loops == [7], "a correlated subquery runs once for each distinct value", result)
        lateral = "FROM book b LEFT JOIN LATERAL (SELECT name FROM author WHERE id < b.pages ORDER BY name DESC LIMIT 2) a ON true"
        result = analyzed(one, f"SELECT a.name {lateral}")
        loops = [(step["Cache Key"], step["Actual Loops"], step["Plans"][0]["Actual Loops"])
                 for step in steps(result["Plan"]) if step["Node Type"] == "Memoize"]
        claim(loops == [("b.pages", 1000, 7)], "so does a LATERAL subquery", result)


def prepared_statements_are_explained(demo):
    ready(demo)
    with session(demo) as one:
        expect(one, "PREPARE find (int) AS SELECT title FROM book WHERE id = $1", "PREPARE drop_all AS DELETE FROM book")
        plan = analyzed(one, "EXECUTE find (3 + 4)")["Plan"]
        claim([plan[key] for key in ("Node Type", "Relation Name", "Index Name", "Actual Rows")] == ["Index Scan", "book", "book_pkey", 1],
              "EXPLAIN EXECUTE runs the statement with its arguments", plan)
        expect(one, ("EXPLAIN EXECUTE find", "42601"), ("EXPLAIN EXECUTE missing", "26000"), "EXPLAIN EXECUTE drop_all",
               "BEGIN READ ONLY", ("EXPLAIN ANALYZE EXECUTE drop_all", "25006"), "ROLLBACK", ("SELECT count(*) FROM book", [(1000,)]),
               "CREATE ROLE outsider", "SET ROLE outsider", ("EXPLAIN EXECUTE find (1)", "42501"))


def barrier_views_hide_rows(demo):
    ready(demo)
    with session(demo) as one:
        expect(one, """CREATE TABLE secret (id int PRIMARY KEY, owner text, code text, n int); CREATE TABLE seen (code text);
            INSERT INTO secret SELECT g, 'me', g, 1 FROM generate_series(1, 500) g; INSERT INTO secret VALUES (501, 'boss', 'hidden', 0);
            CREATE TABLE reader AS SELECT 'me' AS name;
            CREATE FUNCTION leak(c text) RETURNS bool LANGUAGE sql AS 'INSERT INTO seen VALUES (c) RETURNING true';
            CREATE VIEW mine WITH (security_barrier) AS SELECT id, code, n FROM secret WHERE owner IN (SELECT name FROM reader);
            CREATE VIEW late AS SELECT id, code, n FROM secret s WHERE (SELECT s.owner = 'me' LIMIT 1);
            ALTER VIEW late SET (security_barrier = on); ANALYZE secret""")
        for view in ("mine", "late"):
            for condition, count in (("code::int > 0", 500), ("1 / n = 1", 500), ("leak(code)", 500), ("id = 501 AND code::int > 0", 0),
                                     ("id > 499 AND code::int IN (SELECT id FROM book)", 1)):
                expect(one, (f"SELECT count(*) FROM {view} WHERE {condition}", [(count,)]))
            expect(one, (f"SELECT count(*) FROM {view} v JOIN book b ON b.id = v.code::int", [(500,)]),
                   ("SELECT count(*) FROM seen WHERE code = 'hidden'", [(0,)]))
            result = analyzed(one, f"SELECT * FROM {view} WHERE id = 5")
            claim(result["Rows Read"] <= 2, f"a comparison on {view} still uses the index", result)


def view_options_are_stored(demo):
    ready(demo)
    options = "SELECT reloptions::text FROM pg_class WHERE relname = 'shelf'"
    with session(demo) as one:
        def is_merged():
            return not any("Subquery Scan" in line or "Result" in line for line in lines(one, "SELECT * FROM shelf WHERE 1 / id = 1"))

        for change, stored, merged in (
                ("CREATE VIEW shelf WITH (security_barrier) AS TABLE book", "{security_barrier=true}", False),
                ("ALTER VIEW shelf SET (security_invoker = off)", "{security_barrier=true,security_invoker=off}", False),
                ("ALTER TABLE shelf SET (security_barrier = 0)", "{security_invoker=off,security_barrier=0}", True),
                ("ALTER VIEW shelf SET (security_barrier = 'yes'), RESET (security_invoker)", "{security_barrier=yes}", False),
                ("ALTER VIEW shelf RESET (security_barrier)", None, True),
                ("CREATE OR REPLACE VIEW shelf WITH (security_barrier = true) AS TABLE book", "{security_barrier=true}", False),
                ("CREATE OR REPLACE VIEW shelf AS TABLE book", None, True)):
            expect(one, change, (options, [(stored,)]))
            claim(is_merged() == merged, f"after {change}, the view is {'merged' if merged else 'a barrier'}")
        expect(one, ("ALTER VIEW shelf SET (security_barrier = maybe)", "22023"), ("ALTER VIEW shelf SET (security_barrier = 2)", "22023"),
               "ALTER VIEW shelf SET (security_barrier)")
        dump = run("pg_dump", *demo.at("n1"), "--schema-only", "--table", "shelf", "postgres")
        claim("WITH (security_barrier='true')" in dump.out, "pg_dump keeps the option", dump)


def invoker_views_need_the_readers_privileges(demo):
    ready(demo)
    with session(demo) as admin, session(demo) as user:
        expect(admin, "CREATE VIEW names WITH (security_invoker) AS SELECT name FROM author; CREATE VIEW outer_names AS TABLE names",
               "CREATE ROLE visitor; GRANT SELECT ON names, outer_names TO visitor")
        expect(user, "SET ROLE visitor", ("TABLE names", "42501"), ("TABLE outer_names", "42501"))
        expect(admin, "ALTER VIEW names RESET (security_invoker)")
        expect(user, "TABLE names", "TABLE outer_names")
        expect(admin, "ALTER VIEW names SET (security_invoker = true)")
        expect(user, ("TABLE names", "42501"))
        expect(admin, "GRANT SELECT ON author TO visitor")
        expect(user, "TABLE names", "TABLE outer_names")


if __name__ == "__main__":
    main(text_has_postgres_shape, every_step_is_named_and_counted, analyze_counts_rows, prepared_statements_are_explained,
         barrier_views_hide_rows, view_options_are_stored, invoker_views_need_the_readers_privileges, cluster=SqlCluster(nodes=1))
