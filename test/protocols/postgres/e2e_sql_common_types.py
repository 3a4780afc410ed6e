#!/usr/bin/env python3
"""Every construct that takes values of mixed types gives PostgreSQL's type, type modifier and value, or its error."""

import itertools

from demo_cluster import main
from protocols.postgres.sql_peer import Pair, run_beside_postgres

# By category. The values are equal in some of the types and not in others, so a comparison in the wrong type shows.
CATEGORIES = [
    {"int2": "1", "int4": "16777217", "int8": "16777217", "numeric": "16777217.0", "numeric(12,2)": "0.1", "float4": "16777216",
     "float8": "0.1", "oid": "1"},
    {"text": "a ", "varchar": "a ", "varchar(3)": "a", "char(3)": "a", "char(2)": "a", "name": "a", '"char"': "a"},
    {"date": "2024-01-01", "timestamp": "2024-01-01", "timestamp(0)": "2024-01-01 01:00", "timestamptz": "2024-01-01 01:00+01",
     "time": "01:00", "timetz": "01:00+00", "interval": "1 hour"},
    {"int4[]": "{1}", "int8[]": "{1}", "numeric[]": "{1.0}", "text[]": "{a}", "varchar(3)[]": "{a}"},
    {"bool": "t", "jsonb": "1", "bytea": "a"},
]
VALUES = {name: value for category in CATEGORIES for name, value in category.items()}
COLUMNS = {name: f"c{number}" for number, name in enumerate(VALUES)}
EXPRESSIONS = [
    "CASE WHEN yes THEN {a} ELSE {b} END", "CASE WHEN yes THEN {a} WHEN NOT yes THEN {b} END", "CASE {a} WHEN {b} THEN 1 END",
    "COALESCE({a}, {b})", "GREATEST({a}, {b})", "LEAST({a}, {b})", "NULLIF({a}, {b})", "ARRAY[{a}, {b}]",
    "{a} IN ({b})", "{a} IN ({b}, {b})", "{a} NOT IN ({b}, NULL)", "{a} = ANY (ARRAY[{b}])", "{a} IN (SELECT {b})",
    "({a}, 1) IN (SELECT {b}, 1)", "({a}, 1) IN (({b}, 1), ({b}, 2))", "{a} IS DISTINCT FROM {b}", "{a} BETWEEN {b} AND {b}",
    "array_append(ARRAY[{a}], {b})", "ARRAY[{a}] || ARRAY[{b}]", "array_position(ARRAY[{a}], {b})", "lag({a}, 1, {b}) OVER ()",
]
QUERIES = [
    *(f"SELECT {expression} FROM one" for expression in EXPRESSIONS),
    *(f"SELECT {{a}} FROM one {operation} SELECT {{b}} FROM one" for operation in ("UNION ALL", "INTERSECT", "EXCEPT")),
    "SELECT v.* FROM one, LATERAL (VALUES ({a}), ({b})) v",
    *(f"SELECT x FROM (SELECT {{a}} x FROM one) l {join} JOIN (SELECT {{b}} x FROM one) r USING (x)" for join in ("INNER", "RIGHT")),
]
RECURSIVE = "WITH RECURSIVE r (x, n) AS (SELECT {a}, 1 FROM one UNION ALL SELECT {b}, 2 FROM r, one WHERE n = 1) SELECT x FROM r"
AMONG_OTHERS = ["SELECT yes, {a} FROM one GROUP BY 1, 2 UNION SELECT DISTINCT yes, {b} FROM one",
                "SELECT {a}, v.*, {b} FROM one, (SELECT 1, 2) v UNION SELECT {b}, 1, 2, {a} FROM one",
                "(SELECT {a} FROM one ORDER BY 1 LIMIT 1) UNION ALL (SELECT {b} FROM one LIMIT 1)"]
LISTS = ["COALESCE({a}, {b}, {c})", "CASE WHEN yes THEN {a} WHEN NOT yes THEN {b} ELSE {c} END", "{a} IN ({b}, {c})",
         "{a} FROM one UNION ALL SELECT {b} FROM one UNION ALL SELECT {c}"]


def literal(name):
    return f"'{VALUES[name]}'::{name}"


def create_table(pair):
    pair.prepare("DROP TABLE IF EXISTS one",
                 f"CREATE TABLE one (yes bool, {', '.join(f'{column} {name}' for name, column in COLUMNS.items())})",
                 f"INSERT INTO one VALUES (true, {', '.join(map(literal, VALUES))})")


def pairs_of_types(pair):
    create_table(pair)
    within = [both for category in CATEGORIES for both in itertools.product(category, repeat=2)]
    across = itertools.permutations([next(iter(category)) for category in CATEGORIES], 2)
    for a, b in (*within, *across):
        for query in [*QUERIES, RECURSIVE]:
            pair.compare(query.format(a=COLUMNS[a], b=COLUMNS[b]) + f" -- {a}, {b}", ordered=False, lenient=query == RECURSIVE)
    pair.claim_equal("columns of two types")


def literals_without_a_type(pair):
    create_table(pair)
    # With a modifier, PostgreSQL's result depends on its plan: it folds COALESCE(NULL, c), and INTERSECT may return either side.
    for (name, column), query in itertools.product([one for one in COLUMNS.items() if "(" not in one[0]], QUERIES):
        for a, b in ((column, f"'{VALUES[name]}'"), (f"'{VALUES[name]}'", column), ("NULL", column)):
            pair.compare(query.format(a=a, b=b) + f" -- {name}", ordered=False)
    pair.claim_equal("a column and a literal")


def lists_of_three(pair):
    create_table(pair)
    for names in (["int4", "numeric", "float4"], ["text", "varchar", "char(3)", "name"], ["date", "timestamptz", "time"]):
        for (a, b, c), expression in itertools.product(itertools.product(names, repeat=3), LISTS):
            pair.compare(f"SELECT {expression.format(a=COLUMNS[a], b=COLUMNS[b], c=COLUMNS[c])} FROM one -- {a}, {b}, {c}", ordered=False)
        for a, b, c in itertools.product(names, repeat=3):
            for rest in ("", f", {COLUMNS[b]}"):
                pair.compare(f"SELECT {COLUMNS[a]} IN ({literal(b)}, {literal(c)}{rest}) FROM one -- {a}")
    pair.claim_equal("three values")


def parameters_without_a_type(pair):
    create_table(pair)
    for name, query in itertools.product(["int8", "numeric", "varchar", "date"], [*QUERIES, RECURSIVE, *AMONG_OTHERS]):
        for a, b in ((COLUMNS[name], "$1"), ("$1", COLUMNS[name])):
            if pair.compare(f"DEALLOCATE ALL; PREPARE p AS {query.format(a=a, b=b)} -- {name}", lenient=True):
                pair.compare(f"EXECUTE p('{VALUES[name]}') -- {query.format(a=a, b=b)}", ordered=False)
    pair.claim_equal("a column and a parameter")


if __name__ == "__main__":
    run_beside_postgres()
    main(pairs_of_types, literals_without_a_type, lists_of_three, parameters_without_a_type, cluster=Pair())
