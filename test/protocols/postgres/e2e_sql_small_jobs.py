#!/usr/bin/env python3
"""Cursors, windows, lookups by ctid and widened columns give PostgreSQL's results without reading the whole table."""

import contextlib
import itertools
import os

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql_protocol import SYNC, bind, dialogue, execute, message, parse, query
from protocols.postgres.e2e_sql_range_deletes import active_version
from protocols.postgres.sql_peer import Pair, answer, connect, run_beside_postgres

ROWS, FEW = 3000, 300
SERIES = f"SELECT g, g / 10, md5(g::text) FROM generate_series(1, {ROWS}) g"
TABLE = f"""CREATE TABLE t (id int PRIMARY KEY, n int, s text); INSERT INTO t {SERIES};
            CREATE INDEX by_n ON t (n); CREATE INDEX ON t (upper(s)); ANALYZE t"""


@contextlib.contextmanager
def servers(knob_seed=0):
    with Pair(knob_seed) as pair:
        wait_for("format version 12 is active", lambda: active_version(pair.demo) >= 12)
        pair.prepare("CREATE SCHEMA jobs; SET search_path = jobs")
        try:
            yield pair
        finally:
            answer(pair.theirs, "ROLLBACK; RESET ROLE; DROP SCHEMA jobs CASCADE")
        pair.claim_equal("results and rows read")


def rows_read(pair):
    counts = "SELECT (SELECT sum(seq_tup_read) FROM pg_stat_user_tables), (SELECT sum(idx_tup_read) FROM pg_stat_user_indexes)"
    return sum(int(count or 0) for count in answer(pair.ours, counts)[2][0])


@contextlib.contextmanager
def reading(pair, what, least=1, most=FEW):
    before = rows_read(pair)
    yield
    count = rows_read(pair) - before
    if not least <= count <= most:
        pair.differences.append(f"{what}\n    reads {count} rows instead of {least} to {most}")


ORDERED = (
    "SELECT * FROM jobs.t ORDER BY id",
    "SELECT * FROM jobs.t WHERE id % 2 = 0 ORDER BY id DESC",
    "SELECT * FROM jobs.t ORDER BY n, id",
    "SELECT * FROM jobs.t ORDER BY n, s",
    "SELECT id, sum(n) OVER (ORDER BY id) FROM jobs.t ORDER BY id",
    "SELECT * FROM jobs.t ORDER BY id FOR UPDATE",
)
ROUTINES = (
    "OPEN c FOR {}; MOVE 4 IN c; FETCH c INTO r",
    "FOR r IN {} LOOP EXIT; END LOOP",
    "{} INTO r",
)


def cursors_read_what_is_fetched():
    with servers() as pair:
        pair.prepare(TABLE)
        with reading(pair, "a cursor that is planned for all rows", ROWS, ROWS):
            pair.prepare(f"BEGIN; SET LOCAL cursor_tuple_fraction = 1; DECLARE c CURSOR FOR {ORDERED[0]}", "FETCH 20 c", "COMMIT")
        for text in ORDERED:
            with reading(pair, f"a cursor for {text}"):
                pair.prepare(f"BEGIN; DECLARE c CURSOR FOR {text}", "FETCH 20 c", "FETCH 5 c", "COMMIT")
            for body in ROUTINES:
                pair.prepare("CREATE OR REPLACE FUNCTION f() RETURNS text LANGUAGE plpgsql AS "
                             f"$$DECLARE c refcursor; r record; BEGIN {body.format(text)}; RETURN r; END$$")
                with reading(pair, body.format(text)):
                    pair.prepare("SELECT f()")
            sent = query("BEGIN") + parse(text) + bind() + (execute(rows=20) + SYNC) * 2 + query("COMMIT") + message("X")
            with (reading(pair, f"a portal for {text}"), dialogue((pair.host, 5432), sent) as ours,
                  dialogue(f"{os.environ['PGHOST']}/.s.PGSQL.5432", sent) as theirs):
                claim(list(ours) == list(theirs), f"a portal for {text} gives PostgreSQL's messages")
        with reading(pair, "a cursor without a fixed snapshot", ROWS, ROWS):
            pair.prepare(f"BEGIN ISOLATION LEVEL SERIALIZABLE; DECLARE c CURSOR FOR {ORDERED[0]}", "FETCH 20 c", "COMMIT")
        for text in ORDERED[:-1]:
            pair.prepare(f"BEGIN; DECLARE c SCROLL CURSOR FOR {text}", "FETCH 20 c")
            for host in (pair.host, os.environ["PGHOST"]):
                with contextlib.closing(connect(host)) as other:
                    other.cursor().execute("UPDATE jobs.t SET n = n + 7 WHERE id % 100 = 0")
            pair.prepare("UPDATE t SET id = -id, n = n + 50 WHERE id % 100 = 2", "FETCH ALL c", "FETCH BACKWARD 3 c")
            pair.compare("ALTER TABLE t ALTER s TYPE varchar")
            pair.prepare("ROLLBACK")
        reading_outlasts_its_index(pair)


def reading_outlasts_its_index(pair):
    """PostgreSQL refuses some of these while the index is in use, but a release that sorted first gave all rows."""
    text = ORDERED[2]
    rows = answer(pair.theirs, text)[2]
    befores = ("SELECT", "DROP INDEX by_n; CREATE INDEX by_n ON t (n)")
    changes = ("DROP INDEX by_n; DELETE FROM t WHERE id % 100 = 0", "REINDEX INDEX by_n", "SAVEPOINT s; DROP INDEX by_n; ROLLBACK TO s")
    for before, change in itertools.product(befores, changes):
        first = answer(pair.ours, f"BEGIN; {before}; DECLARE c CURSOR FOR {text}; FETCH 20 c")
        rest = answer(pair.ours, f"{change}; FETCH ALL c")
        claim((first[2], rest[2]) == (rows[:20], rows[20:]), f"a cursor goes on after {before}; {change}", str(rest)[:200])
        answer(pair.ours, "ROLLBACK")


def windows_read_what_they_look_at():
    calls = ("lag(s) OVER w", "lead(s, 40) OVER w", "lag(s, -3) OVER w", "rank() OVER w, sum(n) OVER w", "first_value(s) OVER w",
             *(f"sum(n) OVER (w {unit} BETWEEN 2 PRECEDING AND 30 FOLLOWING)" for unit in ("ROWS", "RANGE", "GROUPS")))
    bounds = ("r <= 20", "r < 3", "r = 10", "r BETWEEN 5 AND 10", "12 >= r AND id > 2", "r <= (SELECT 4)")
    ranks = ("row_number() OVER (ORDER BY id)", "rank() OVER (ORDER BY n)", "dense_rank() OVER (ORDER BY n)", "count(*) OVER (ORDER BY n)")
    ranked = "SELECT * FROM (SELECT id, {} r FROM t) x WHERE {} ORDER BY id"
    with servers() as pair:
        pair.prepare(TABLE)
        for text in (
            *(f"SELECT id, {call} FROM t WINDOW w AS (ORDER BY id) ORDER BY id LIMIT 20" for call in calls),
            *itertools.starmap(ranked.format, itertools.product(ranks, bounds)),
            "SELECT row_number() OVER () FROM t LIMIT 20",
            "SELECT s, row_number() OVER (ORDER BY id DESC) r FROM t ORDER BY r LIMIT 20 OFFSET 10",
            "SELECT s, rank() OVER (ORDER BY upper(s)) FROM t ORDER BY upper(s) LIMIT 20",
            "SELECT s, ntile(3) OVER (PARTITION BY n ORDER BY s) FROM t ORDER BY n, s LIMIT 20",
            "SELECT rank() OVER (ORDER BY n, id), count(*) OVER (PARTITION BY n) FROM t ORDER BY n, id LIMIT 20",
        ):
            with reading(pair, text):
                pair.prepare(text)
        pair.prepare(
            "SELECT id, row_number() OVER (ORDER BY id) r FROM t ORDER BY r DESC LIMIT 3",
            "SELECT count(*) OVER (), cume_dist() OVER (ORDER BY id) FROM t ORDER BY id LIMIT 3",
            ranked.format("count(*) OVER (), row_number() OVER (ORDER BY id)", "r < 3"),
            ranked.format("row_number() OVER (PARTITION BY n ORDER BY id)", "r = 1"),
            ranked.format("count(*) OVER (ORDER BY id ROWS BETWEEN CURRENT ROW AND 9 FOLLOWING)", "r < 3"),
            ranked.format(ranks[0], "r < 3 OR r > 2998"), ranked.format(ranks[0], "r < id % 7 + id - 5"))


def frames_cross_batches():
    ends = ("UNBOUNDED PRECEDING", "3 PRECEDING", "CURRENT ROW", "2 FOLLOWING", "9 FOLLOWING", "UNBOUNDED FOLLOWING")
    with servers(knob_seed=1) as pair:
        pair.prepare("CREATE TABLE w AS SELECT g id, g / 50 p, CASE WHEN g % 7 > 0 THEN g * g % 31 END v FROM generate_series(1, 70) g")
        for unit, (begin, end), order in itertools.product(("ROWS", "RANGE", "GROUPS"), itertools.combinations(ends, 2), ("v", "v DESC")):
            frame = f"PARTITION BY p ORDER BY {order}{', id' * (unit == 'ROWS')} {unit} BETWEEN {begin} AND {end}"
            pair.prepare(f"SELECT sum(id) OVER ({frame} EXCLUDE TIES), last_value(v) OVER ({frame}) FROM w ORDER BY id")
        for call in ("lead(id, v - 9, 0)", "lag(id, v - 20)", "ntile(4)", "percent_rank()", "nth_value(id, 9)"):
            pair.prepare(f"SELECT {call} OVER (PARTITION BY p ORDER BY id) FROM w ORDER BY id")


KEYS = (", PRIMARY KEY (id)", ", PRIMARY KEY (s, n)", ", PRIMARY KEY (id) DEFERRABLE", "")
CHOSEN = "SELECT ctid FROM t WHERE id > 40 ORDER BY id LIMIT 20"
BY_CTID = (
    "SELECT * FROM t WHERE ctid = (SELECT ctid FROM t WHERE id = 7)",
    "SELECT * FROM t WHERE ctid IN ((SELECT ctid FROM t WHERE id = 7), NULL, '(9999,1)', (SELECT ctid FROM t WHERE id = 9))",
    f"SELECT * FROM t WHERE ctid = ANY (ARRAY({CHOSEN}) || ARRAY({CHOSEN})) AND id % 2 = 0 ORDER BY id DESC LIMIT 7",
    f"SELECT * FROM t WHERE ctid IN ({CHOSEN})",
    f"SELECT t.* FROM ({CHOSEN}) c LEFT JOIN t ON t.ctid = c.ctid AND t.id > 50",
    f"UPDATE t SET n = n + 1 FROM ({CHOSEN}) c WHERE t.ctid = c.ctid RETURNING t.*",
    f"UPDATE t SET id = -id WHERE ctid IN ({CHOSEN} FOR UPDATE SKIP LOCKED) RETURNING *",
    f"DELETE FROM t WHERE ctid = ANY (ARRAY({CHOSEN})) RETURNING *",
    f"DELETE FROM t WHERE ctid IN ({CHOSEN}) RETURNING *",
    f"WITH c AS ({CHOSEN} FOR UPDATE) DELETE FROM t USING c WHERE t.ctid = c.ctid RETURNING t.*",
    "DELETE FROM t WHERE (tableoid, ctid) IN (SELECT tableoid, ctid FROM t ORDER BY id LIMIT 20) RETURNING *",
)


def compare_lookups(pair, statements, table):
    for text in statements:
        with reading(pair, f"{text} ({table})"):
            claim(pair.compare(text, ordered=False), f"PostgreSQL runs {text}")
    pair.prepare("SELECT count(*), sum(id), sum(n) FROM t")


def a_ctid_leads_to_its_row():
    create = "DROP TABLE IF EXISTS t; CREATE TABLE t (id int, n numeric(9, 2), s char(40){}"
    fill = f"; INSERT INTO t {SERIES}; CREATE INDEX ON t (id); ANALYZE t"
    with servers() as pair:
        for key in KEYS:
            pair.prepare(create.format(key + ")") + fill)
            compare_lookups(pair, BY_CTID, key)
            tid = answer(pair.ours, "SELECT ctid FROM t WHERE id = 900")[2][0][0]
            key_text = tid.removesuffix(",0)")
            near = f"'{key_text[:-2]},0)', '{key_text}00,0)', '{key_text}{'ff' * 70000},0)', '(0,1)'"
            for condition, rows in ((f"= '{tid}'", [("900",)]), (f"IN ({near})", []), (f"IN ({near}, '{tid}')", [("900",)])):
                with reading(pair, f"ctid {condition[:80]}", len(rows), len(rows)):
                    got = answer(pair.ours, f"UPDATE t SET n = n WHERE ctid {condition} RETURNING id")
                claim(got[2] == rows, "only a row's whole ctid finds it", got)
        pair.prepare("CREATE ROLE worker; GRANT USAGE ON SCHEMA jobs TO worker; GRANT ALL ON t TO worker",
                     "ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY most ON t USING (id NOT IN (45, 900)); SET ROLE worker")
        compare_lookups(pair, BY_CTID, "with a policy")
        claim(answer(pair.ours, f"SELECT id FROM t WHERE ctid = '{tid}'")[2] == [], "a ctid finds no row that a policy hides")
        parts = "".join(f"; CREATE TABLE t{i} PARTITION OF t FOR VALUES WITH (MODULUS 2, REMAINDER {i})" for i in range(2))
        pair.prepare("RESET ROLE", create.format(") PARTITION BY HASH (id)") + parts + fill)
        joined = "SELECT t.* FROM t JOIN t c ON (t.tableoid, t.ctid) = (c.tableoid, c.ctid) WHERE c.id < 25"
        compare_lookups(pair, (BY_CTID[-1], joined), "partitioned")


def a_range_of_ctids_reads_its_rows():
    with servers() as pair:
        for key in KEYS:
            pair.prepare(f"DROP TABLE IF EXISTS t; CREATE TABLE t (id int, n numeric(9, 2), s char(40){key}); INSERT INTO t {SERIES}")
            with reading(pair, f"ranges of blocks ({key})", ROWS, ROWS):
                ranges = (f"SELECT id FROM t WHERE ctid >= '({block},0)' AND ctid < '({block + 9},0)'" for block in range(0, 90, 9))
                pair.prepare(" UNION ALL ".join(ranges) + " ORDER BY 1")
            tids = [row[0] for row in answer(pair.ours, "SELECT ctid FROM t ORDER BY ctid")[2]]
            low, high = tids[10], tids[-10]
            for condition, wanted in (
                (f"ctid < '{low}'", tids[:10]), (f"'{low}' >= ctid", tids[:11]), (f"ctid > '{high}'", tids[-9:]),
                (f"ctid >= '{high}' AND ctid > '(0,1)' AND ctid < '(0,2)'", tids[-10:]),
                (f"ctid BETWEEN '{low}' AND '{tids[20]}'", tids[10:21]), (f"ctid BETWEEN '{high}' AND '{low}'", []),
                (f"ctid >= '{high.removesuffix(',0)')}{'00' * 70000},0)'", tids[-9:]),
                ("ctid <= '(0,1)'", []), ("ctid < '(0,0)'", []), ("ctid > (SELECT NULL::tid)", []),
            ):
                with reading(pair, f"{condition[:80]} ({key})", len(wanted), len(wanted)):
                    got = answer(pair.ours, f"SELECT ctid FROM t WHERE {condition} ORDER BY ctid")
                deleted = answer(pair.ours, f"BEGIN; DELETE FROM t WHERE {condition} RETURNING ctid")
                answer(pair.ours, "ROLLBACK")
                claim(got[2] == sorted(deleted[2]) == [(tid,) for tid in wanted], f"{condition[:80]} finds its rows", got, deleted)
            pair.prepare("DELETE FROM t WHERE id > 60",
                         "SELECT (SELECT count(*) FROM t b WHERE b.ctid < a.ctid) FROM t a ORDER BY 1",
                         "SELECT count(*) FROM t a JOIN t b ON a.ctid <= b.ctid")


TEXT, MOMENT, SPAN = "'Ab' || g || ' '", "timestamp '2024-01-01' + g * interval '1.2345 s'", "g * interval '13 mon 1 day 61.2345 s'"
# The values, and types of which each follows the one before without a read.
WIDENINGS = (
    (TEXT, "varchar(9)", "varchar(20)", "varchar(30) USING v::varchar(25)", "varchar", "text", 'text COLLATE "C"', "words", "varchar"),
    (TEXT, "varchar(8)", "short", "text"),
    (TEXT, "char(9)", "char(9)", "bpchar"),
    (f"ARRAY[{TEXT}]", "varchar(9)[]", "varchar[]"),
    ("g / 7.0", "numeric(5, 2)", "numeric(9, 2)", "numeric"),
    (MOMENT, "timestamp(1)", "timestamp(3)", "timestamp", "timestamptz", "timestamptz(6)", "timestamp"),
    (MOMENT, "time(0)", "time(2)", "time"),
    (SPAN, "interval year", "interval month", "interval day", "interval hour to minute", "interval(1)", "interval second(3)", "interval"),
    ("g::bit(5)", "bit(5)", "varbit"),
    ("g::bit(5)", "varbit(5)", "varbit(9)"),
    ("inet '10.0.0.0' + g", "cidr", "inet"),
    ("g", "positive", "int"),
)
# These change or reject values, or change their keys.
CONVERSIONS = (
    (TEXT, "varchar(9)", "varchar(3)", "varchar(4)", "text USING v::varchar(3)", "text USING upper(v)", "text USING id"),
    (TEXT, "text", "bpchar", "char(9)", "char(12)", "text", "citext", "text", 'text COLLATE "und-x-icu"', "text"),
    ("g / 7.0", "numeric", "numeric(5, 2)", "numeric(9, 3)", "numeric(12, 1)"),
    (MOMENT, "timestamp", "timestamptz", "timestamptz(1)"),
    (SPAN, "interval", "interval(1)", "interval minute", "interval month", "interval year"),
    ("g - 5", "int", "positive", "oid", "int", "bigint"),
)


def compare_column(pair):
    pair.prepare("SELECT t::text FROM t ORDER BY id", "SELECT id FROM t ORDER BY v LIMIT 15",
                 "SELECT id FROM t WHERE v = (SELECT v FROM t WHERE id = 7)")
    pair.compare("INSERT INTO t SELECT 0, v FROM t WHERE id = 7")


def widening_reads_no_row():
    with servers() as pair:
        pair.prepare("CREATE DOMAIN words AS text; CREATE DOMAIN short AS varchar(9); CREATE DOMAIN positive AS int CHECK (VALUE > 0)",
                     "CREATE EXTENSION citext; SET enable_seqscan = off; SET enable_sort = off; SET jit = off")
        for key, chain in itertools.product(("PRIMARY KEY", "UNIQUE"), WIDENINGS + CONVERSIONS):
            value, first, *later = chain
            pair.prepare(f"SET TimeZone = '{'UTC' if chain in WIDENINGS else 'Asia/Tokyo'}'; DROP TABLE IF EXISTS t;"
                         f"CREATE TABLE t (id int, v {first} {key}); INSERT INTO t SELECT g, {value} FROM generate_series(1, 20) g")
            for kind in later:
                with reading(pair, f"{first} to {kind}", 0, 0 if chain in WIDENINGS else FEW):
                    pair.compare(f"ALTER TABLE t ALTER v TYPE {kind}")
                compare_column(pair)
        pair.prepare("""DROP TABLE t; CREATE TABLE t (id int, v varchar(5) UNIQUE); INSERT INTO t VALUES (7, 'a'), (8, 'B');
                        CREATE TABLE child (v varchar(5) REFERENCES t (v)); INSERT INTO child VALUES ('a');
                        CREATE INDEX ON t (v varchar_pattern_ops); ALTER TABLE t ADD late varchar(3) DEFAULT 'old'""")
        with reading(pair, "both sides of a foreign key, and a column that no row stores", 0, 0):
            pair.prepare("ALTER TABLE t ALTER v TYPE text, ALTER late TYPE text; ALTER TABLE child ALTER v TYPE text")
        compare_column(pair)
        for text in (
            "INSERT INTO child VALUES ('longer than before')", "DROP TABLE child",
            "ALTER TABLE t ADD CONSTRAINT no_b CHECK (v <> 'b')", "ALTER TABLE t ALTER v TYPE citext", "ALTER TABLE t DROP CONSTRAINT no_b",
            "CREATE INDEX ON t (id) WHERE v = 'b'", "ALTER TABLE t ALTER v TYPE citext", "SELECT id FROM t WHERE v = 'b' AND id > 0",
            "ALTER TABLE t ALTER v TYPE text, ALTER id TYPE bigint", "INSERT INTO t VALUES (9, 'A')", "ALTER TABLE t ALTER v TYPE citext",
        ):
            pair.compare(text)
        compare_column(pair)


if __name__ == "__main__":
    run_beside_postgres()
    main(cursors_read_what_is_fetched, windows_read_what_they_look_at, frames_cross_batches, a_ctid_leads_to_its_row,
         a_range_of_ctids_reads_its_rows, widening_reads_no_row)
