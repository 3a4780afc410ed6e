#!/usr/bin/env python3
"""An index gives the rows that testing each row gives, and reads few others, in few requests.

CONDITIONS sets the number of drawn conditions for each node, and SEED the first seed.
"""

import contextlib
import json
import os
import random

import psycopg2

from demo_cluster import DemoCluster, claim, main, wait_for

CONDITIONS, SEED = int(os.environ.get("CONDITIONS", "500")), int(os.environ.get("SEED", "1"))

TEXTS = ["''", "'a'", "'a '", "'ab'", "'abc'", "'a%'", "'a.c'", "'b'", "'1a'", "'1B'", "'é'", "'éa'"]
# Berlin's clocks skip 02:30 on the first of these days, and show it twice on the second.
TIMES = [f"'{day} {time}'" for day in ("2024-03-31", "2024-10-27") for time in ("00:00", "01:30", "02:30", "03:00", "03:15")]
ENDLESS = ["'infinity'", "'-infinity'"]
DAYS = ["'2024-03-30'", "'2024-03-31'", "'2024-04-01'", "'2024-10-27'", *ENDLESS]
SMALL = ["-32768", "-1", "0", "1", "2", "255", "256", "32767"]
REALS = ["'-Infinity'", "'-0'", "0", "0.1", "0.5", "'Infinity'", "'NaN'"]
COLUMNS = {
    "s": ("int2", SMALL), "i": ("int4", ["-2147483648", *SMALL[1:6], "2147483647"]), "k": ("int4", SMALL[1:5]),
    "t": ("text", TEXTS), "v": ("varchar(9)", TEXTS), "c": ("char(3)", TEXTS), "b": ("bool", ["true", "false"]),
    "r": ("float4", REALS), "n": ("numeric", ["-1", "0.50", "0.5", "2", "'NaN'"]),
    "d": ("date", DAYS), "l": ("timestamp", TIMES + ENDLESS), "z": ("timestamptz", TIMES + ENDLESS),
}
BEYOND = ["32768", "-32769", "2147483648", "-2147483649", "9223372036854775807", "-9223372036854775808"]
OTHER_TYPES = {
    **dict.fromkeys("sik", [f"({value})::int8" for value in BEYOND + SMALL]),
    **dict.fromkeys("dlz", [f"{value}::{kind}" for value in TIMES + DAYS for kind in ("date", "timestamp", "timestamptz")]),
    "r": [f"({value})::float8" for value in REALS], "t": [f"{value}::name" for value in TEXTS],
}
PATTERNS = {
    "LIKE": ["a%", "a", "a %", "a_c", "a\\%", "%b", "é%", "", "ab%c"], "ILIKE": ["1a%", "1%", "A%", "É%"], "^@": ["a", "", "é", "a%"],
    "~": ["^a", "^ab?", "^ab*c", "^a\\.c", "^a.c", "^a|b", "^(ab)$", "^(a)?b", "^éa?", "^é?a", "b", "^a{0}b"],
    "SIMILAR TO": ["a%", "ab?", "(a|b)%"],
}
# The columns of each index, then its definition.
INDEXES = [
    ("k s", "(k, s)"), ("s i", "(s DESC, i)"), ("i t k", "(i, t DESC, k DESC) INCLUDE (n)"), ("t", "(t)"), ("v b", "(v DESC, b)"),
    ("c", "(c)"), ("b r", "(b, r DESC)"), ("n", "(n)"), ("d", "(d DESC)"), ("l k", "(l, k)"), ("z", "(z)"),
    ("i s", "(i) WHERE s > 0"), ("s b", "(s) WHERE b"), ("k v", "(k) WHERE v IN ('a', 'ab')"), ("k i", "(k DESC) WHERE i IS NOT NULL"),
]


@contextlib.contextmanager
def node(knob_seed=0):
    """Gives a function that runs a statement and returns its rows."""
    with DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": str(knob_seed)} if knob_seed else None) as demo:
        def connect():
            with contextlib.suppress(psycopg2.OperationalError):
                return psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname="postgres")

        with contextlib.closing(wait_for("SQL is served", connect)) as connection:
            connection.autocommit = True
            cursor = connection.cursor()

            def sql(text):
                try:
                    cursor.execute(text)
                except psycopg2.Error as error:
                    claim(False, f"{text} runs", error)
                return cursor.fetchall() if cursor.description else []

            sql("SET statement_timeout = '60s'")
            yield sql


class Conditions:
    """Draws conditions over some columns. With `parameters`, values are appended to that list instead of being written out."""

    def __init__(self, rng, columns, parameters=None):
        self.rng, self.columns, self.parameters = rng, columns, parameters

    def given(self, text, kind):
        if self.parameters is None or self.rng.random() < 0.3:
            return f"({text})::{kind}"
        self.parameters.append(f"({text})::{kind}")
        return f"${len(self.parameters)}::{kind}"

    def value(self, column):
        kind, values = COLUMNS[column]
        if column in OTHER_TYPES and self.rng.random() < 0.3:
            return self.given(*self.rng.choice(OTHER_TYPES[column]).rsplit("::", 1))
        return self.given(self.rng.choice([*values, *values, "NULL"]), kind)

    def row(self, columns):
        return "(" + ", ".join(map(self.value, columns)) + ")"

    def test(self):
        rng, column = self.rng, self.rng.choice(self.columns)
        names, sign = "(" + ", ".join(self.columns) + ")", rng.choice(["=", "=", "<", "<=", ">", ">=", "<>"])
        shapes = [
            lambda: f"{column} {sign} {self.value(column)}",
            lambda: f"{self.value(column)} {sign} {column}",
            lambda: f"{column} IN {self.row([column] * rng.randint(1, 6))}",
            lambda: f"{column} IN {self.row([column] * rng.randint(1, 6))}",
            lambda: f"{column} BETWEEN {self.value(column)} AND {self.value(column)}",
            lambda: f"{column} IS {rng.choice(['', 'NOT'])} NULL",
            lambda: f"{column} IS NOT DISTINCT FROM {self.value(column)}",
            lambda: f"{names} {sign} {self.row(self.columns)}",
            lambda: f"{names} IN ({self.row(self.columns)}, {self.row(self.columns)}, {self.row(self.columns)})",
            lambda: f"({self.value(column)} IS NULL OR {column} = {self.value(column)})",
        ]
        if column in "tvc":
            operator = rng.choice(list(PATTERNS))
            shapes += [lambda: f"{column} {operator} " + self.given("'" + rng.choice(PATTERNS[operator]) + "'", "text")] * 6
        if column == "b":
            shapes += [lambda: "b " + rng.choice(["", "IS TRUE", "IS NOT TRUE", "IS FALSE", "IS NOT FALSE"])] * 6
        return rng.choice(shapes)()

    def condition(self, depth=2):
        if depth == 0 or self.rng.random() < 0.3:
            return self.test()
        if self.rng.random() < 0.15:
            return f"NOT ({self.condition(depth - 1)})"
        between = self.rng.choice([" AND ", " AND ", " OR "])
        return "(" + between.join(self.condition(depth - 1) for _ in range(self.rng.randint(2, 3))) + ")"


def make_tables(sql, rng):
    """`keyed` has the indexes, and `plain` the same rows without any."""
    columns = ", ".join(f"{name} {kind}" + " NOT NULL" * (name == "k") for name, (kind, _) in COLUMNS.items())
    sql("SET TimeZone = 'Europe/Berlin'")
    sql(f"CREATE TABLE plain (id int, {columns}); CREATE TABLE keyed (id int, {columns}, PRIMARY KEY (k, id))")
    rows = (", ".join(rng.choice(values + ["NULL"] * (name != "k")) for name, (_, values) in COLUMNS.items()) for _ in range(80))
    sql("INSERT INTO plain VALUES " + ", ".join(f"({n}, {row})" for n, row in enumerate(rows)))
    sql("INSERT INTO keyed TABLE plain")
    sql("CREATE UNIQUE INDEX ON keyed (r, s DESC, id)")
    sql("; ".join(f"CREATE INDEX ON keyed {definition}" for _, definition in INDEXES))
    sql("SET enable_seqscan = off; SET enable_hashjoin = off")


def check_condition(sql, rng):
    """Returns whether an index had bounds."""
    columns = rng.choice([*(names for names, _ in INDEXES), "r s", "t z", "d i n"]).split()
    parameters = [] if rng.random() < 0.3 else None
    condition = Conditions(rng, columns, parameters).condition()
    way = rng.choice(["", " DESC"])
    keys = [name + rng.choice([way, way, way, " DESC", " NULLS FIRST"]) for name in columns[: rng.randint(0, len(columns))]]
    order = "ORDER BY " + ", ".join([*keys, "k" + way, "id" + way]) if keys or rng.random() < 0.3 else ""
    limit = rng.choice([1, 7, 1000]) if order else 1000
    shown = ", ".join(f"{name}::text AS shown_{name}" for name in ["id", *rng.sample([*columns, "n"], rng.randint(0, 2))])
    tested = f"SELECT {condition}, {shown} FROM plain {order}"
    indexed = f"SELECT {shown} FROM keyed WHERE {condition} {order} LIMIT {limit}"
    what = f"{indexed} with {parameters}"
    if parameters:
        sql(f"DEALLOCATE ALL; PREPARE tested AS {tested}; PREPARE indexed AS {indexed}")
        # The second values meet the plan that was made for the first.
        sql("EXECUTE indexed (" + ", ".join(rng.choice([one, "NULL"]) for one in parameters) + ")")
        tested, indexed = (f"EXECUTE {name} ({', '.join(parameters)})" for name in ("tested", "indexed"))
    expected, found = [row[1:] for row in sql(tested) if row[0]][:limit], sql(indexed)
    plan = "\n".join(row[0] for row in sql(f"EXPLAIN {indexed}"))
    claim(found == expected if order else sorted(found, key=repr) == sorted(expected, key=repr), what, expected, found, plan)
    return "Index Cond" in plan


def check_join(sql, rng):
    columns = rng.choice(INDEXES[:11])[0].split()
    signs = ["="] * (len(columns) - 1) + [rng.choice(["=", "=", "<", ">="])]
    on = " AND ".join([f"y.{name} {sign} x.{name}" for name, sign in zip(columns, signs, strict=True)][: rng.randint(1, len(columns))])
    on += rng.choice(["", " AND y.id % 5 = x.id % 3", " AND y.n > 0", " AND y.id > x.id"])
    query = rng.choice([
        f"SELECT x.id, y.id, y.{rng.choice('kt')} FROM plain x {rng.choice(['', 'LEFT'])} JOIN {{}} y ON {on} "
        "WHERE x.id < 25 ORDER BY 1, 2",
        f"SELECT id FROM plain x WHERE {rng.choice(['', 'NOT'])} EXISTS (SELECT FROM {{}} y WHERE {on}) ORDER BY 1",
    ])
    found = sql(query.format("keyed"))
    sql("RESET enable_hashjoin")
    claim(found == sql(query.format("plain")), query)
    sql("SET enable_hashjoin = off")


def indexes_agree_with_testing_each_row():
    for seed, knob_seed in ((SEED, 0), (SEED + 1, SEED)):
        rng = random.Random(seed)
        with node(knob_seed) as sql:
            make_tables(sql, rng)
            bounded = sum(check_condition(sql, rng) for _ in range(CONDITIONS))
            claim(bounded > CONDITIONS / 3, "many conditions bound an index", bounded)
            for _ in range(CONDITIONS // 12):
                check_join(sql, rng)


EVENTS = "SELECT * FROM event WHERE "
SOME_IDS = ", ".join(map(str, range(1, 6000, 5)))
SOME_PEOPLE = ", ".join(map(str, range(0, 1200, 2)))
# A statement, its number of rows, and the most rows that it may read and requests that it may make.
COUNTS = [
    (EVENTS + "id = 5 OR id = 7", 2, 2, 1),
    (EVENTS + "id BETWEEN 10::smallint AND 20::smallint AND id > 3 AND id < 5000000000", 11, 11, 1),
    (EVENTS + "NOT (id > 5)", 5, 5, 1),
    (EVENTS + f"id IN ({SOME_IDS})", 1200, 1200, 5),
    (EVENTS + f"person IN ({SOME_PEOPLE})", 3000, 6000, 30),
    (EVENTS + "(person, at) IN ((1, '2024-01-01 00:00:01Z'), (2, '2024-01-01 00:00:02Z'))", 2, 4, 2),
    (EVENTS + "(at, id) > ('2024-01-01 01:00Z', 0) ORDER BY at, id LIMIT 10", 10, 40, 4),
    (EVENTS + "at < '2024-01-01 01:00Z' OR (at = '2024-01-01 01:00Z' AND id < 9) ORDER BY at DESC, id DESC LIMIT 10", 10, 40, 4),
    (EVENTS + "at < timestamp '2024-01-01 00:00:04'", 3, 6, 2),
    (EVENTS + "done IS NULL", 3, 6, 2),
    (EVENTS + "ref LIKE 'r599%'", 11, 22, 2),
    (EVENTS + "ref ~ '^r599.'", 10, 21, 2),
    (EVENTS + "ref = 'r7' OR person = 7 OR id = 9", 6, 13, 5),
    (EVENTS + "person BETWEEN 1 AND 20 AND at < '2024-01-01 00:10Z' AND at + interval '1 s' > '2024-01-01 00:00:20Z'", 1, 101, 2),
    (EVENTS + "urgent ORDER BY at LIMIT 5", 5, 10, 2),
    (EVENTS + "person = 3 ORDER BY person DESC, at DESC LIMIT 2", 2, 4, 2),
    ("SELECT id, at FROM event WHERE person = 3", 5, 5, 1),
    ("SELECT count(*) FROM event WHERE urgent", 1, 60, 1),
    ("SELECT max(at) FROM event", 1, 1, 1),
    ("SELECT min(done) FROM event", 1, 1, 1),
    ("SELECT e.ref FROM person p JOIN event e ON e.person = p.id WHERE p.id < 60", 295, 649, 8),
    ("SELECT e.id FROM person p LEFT JOIN event e ON e.person = p.id ORDER BY p.id LIMIT 10", 10, 50, 6),
    ("SELECT id FROM person p WHERE id < 30 AND EXISTS (SELECT FROM event e WHERE e.person = p.id)", 29, 58, 3),
    ("SELECT p.name FROM event e JOIN person p ON p.id = e.id % 3 + 1 WHERE e.id <= 60", 60, 63, 2),
    # Each batch of left rows has the same keys.
    ("SELECT y.ref FROM event x JOIN event y ON y.person = x.id % 2 AND y.id < 9 + x.id WHERE x.id <= 1100", 550, 1120, 12),
    ("SELECT id FROM event x WHERE id <= 1100 AND EXISTS (SELECT FROM event y WHERE y.person = x.id % 2 AND y.ref > x.ref)", 592, 1120, 16),
]


def few_rows_are_read_in_few_requests():
    with node() as sql:
        sql("CREATE TABLE person (id int PRIMARY KEY, name text); INSERT INTO person SELECT g, 'p' || g FROM generate_series(1, 1200) g")
        sql("CREATE TABLE event (id int PRIMARY KEY, person int, at timestamptz, done date, ref text, urgent bool);"
            "INSERT INTO event SELECT g, g % 1200, timestamptz '2024-01-01Z' + g * interval '1 s', "
            "CASE WHEN g > 3 THEN date '2024-01-01' END, 'r' || g, g % 100 = 0 FROM generate_series(1, 6000) g")
        for definition in ("(person, at)", "(at)", "(done)", "(ref)", "(at) WHERE urgent"):
            sql(f"CREATE INDEX ON event {definition}")
        sql("ANALYZE; SET TimeZone = 'UTC'")
        wrong = []
        for query, rows, rows_read, requests in COUNTS:
            # A scan of the table is cheaper for the long lists, but they are to cross the limits of a batch.
            sql(f"SET enable_seqscan = {rows < 1000}; SET enable_hashjoin = {'1100' not in query}")
            report = sql(f"EXPLAIN (ANALYZE, FORMAT JSON) {query}")[0][0]
            report = (json.loads(report) if isinstance(report, str) else report)[0]
            found = len(sql(query)), report["Rows Read"], report["Shard Requests"]
            # One more request checks the catalog if a background write has moved the statement's read time.
            if found[0] != rows or found[1] > rows_read or found[2] > requests + 1:
                wrong.append(f"{query[:150]}: {found}")
        claim(not wrong, "each statement keeps to its rows, rows read and requests", *wrong)


def a_cursor_outlives_the_rows_of_its_entries():
    """A cursor reads entries ahead, and its own transaction may delete their rows before it fetches them."""
    with node() as sql:
        sql("CREATE TABLE t (id int PRIMARY KEY, n int, m int); CREATE INDEX ON t (n); SET enable_sort = off")
        sql("INSERT INTO t SELECT g, g % 4 * 2, g FROM generate_series(1, 3000) g")
        sql("BEGIN ISOLATION LEVEL REPEATABLE READ; DECLARE c CURSOR FOR SELECT m FROM t WHERE n IN (0, 2, 4) ORDER BY n, id LIMIT 2900")
        claim(sql("FETCH 100 c") == [(m,) for m in range(4, 401, 4)], "the first rows come in order")
        sql("DELETE FROM t WHERE n = 2")
        rest = [m for m, in sql("FETCH ALL c") if m % 4 != 1]
        claim(rest == [*range(404, 3001, 4), *range(2, 3001, 4)], "the rows that are left come in order", rest)


if __name__ == "__main__":
    main(indexes_agree_with_testing_each_row, few_rows_are_read_in_few_requests, a_cursor_outlives_the_rows_of_its_entries)
