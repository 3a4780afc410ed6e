#!/usr/bin/env python3
"""Every construct that takes values of mixed types gives PostgreSQL's type, type modifier and value, or its error."""

import itertools

from demo_cluster import main
from sql_peer import Pair, run_beside_postgres

# By category. The values are equal in some of the types and not in others, so a comparison in the wrong type shows.
CATEGORIES = [
    {"int2": "1", "int4": "16777217", "int8": "16777217", "numeric": "16777217.0", "numeric(12,2)": "0.1", "float4": "16777216",
     "float8": "0.1", "oid": "1"},
    {"text": "a ", "varchar": "a ", "varchar(3)": "a", "char(3)": "a", "char(2)": "a", "name": "a", '"char"': "a"},
    {"date": "2024-01-01", "timestamp": "2024-01-01", "timestamp(0)": "2024-01-01 01:00", "timestamptz": "2024-01-01 01:00+01",
     "time": "01:00", "timetz": "01:00+00", "interval": "1 hour"},
    {"int4[]": "{1}", "int8[]": "{1}", "numeric[]": "{1.0}", "text[]": "{a}", "varchar(3)[]": "{a}"},
    {"bool": "t", "json": "1", "jsonb": "1", "bytea": "a"},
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
    "WITH RECURSIVE r (x, n) AS (SELECT {a}, 1 FROM one UNION ALL SELECT {b}, 2 FROM r, one WHERE n = 1) SELECT x FROM r",
]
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
    for (a, b), query in itertools.product([*within, *across], QUERIES):
        pair.compare(query.format(a=COLUMNS[a], b=COLUMNS[b]) + f" -- {a}, {b}", ordered=False)
    pair.claim_equal("columns of two types")


def literals_without_a_type(pair):
    create_table(pair)
    for (name, column), query in itertools.product(COLUMNS.items(), QUERIES):
        for a, b in ((column, f"'{VALUES[name]}'"), (f"'{VALUES[name]}'", column), ("NULL", column)):
            pair.compare(query.format(a=a, b=b) + f" -- {name}", ordered=False)
    pair.claim_equal("a column and a literal")


def lists_of_three(pair):
    create_table(pair)
    for names in (["int4", "numeric", "float4"], ["text", "varchar", "char(3)", "name"], ["date", "timestamptz", "time"]):
        for (a, b, c), expression in itertools.product(itertools.product(names, repeat=3), LISTS):
            pair.compare(f"SELECT {expression.format(a=COLUMNS[a], b=literal(b), c=literal(c))} FROM one -- {a}", ordered=False)
    pair.claim_equal("a column and two constants")


if __name__ == "__main__":
    run_beside_postgres()
    main(pairs_of_types, literals_without_a_type, lists_of_three, cluster=Pair())
