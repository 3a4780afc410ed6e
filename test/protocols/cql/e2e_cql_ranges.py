#!/usr/bin/env python3
"""Ranges and LIKE through an index. With PEER=cassandra, Cassandra must return the same rows for the ranges that it serves."""

import operator
import os
import random
from decimal import Decimal

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.cql.e2e_cql import REPLICATION, cassandra, connect, fill
from protocols.cql.e2e_cql_boundaries import first_of_each_partition, rows_by_pages, rows_read
from protocols.cql.e2e_cql_search import ANALYZER, SASI, cassandra_session

PEER = "PEER" in os.environ
OPERATORS = {"<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge}
# The keys of decimals, varints and texts have several lengths.
COLUMNS = {
    "i": ("int", lambda draw: draw.randrange(-300, 300)),
    "f": ("double", lambda draw: draw.randrange(-999, 999) / 8),
    "n": ("decimal", lambda draw: Decimal(draw.randrange(-9999, 9999)).scaleb(-draw.randrange(4))),
    "b": ("varint", lambda draw: draw.randrange(-99, 99) ** draw.randrange(1, 6)),
    "t": ("text", lambda draw: "".join(draw.choices("abAé\0", k=draw.randrange(6)))),
}


def token_of(key):
    return cassandra.metadata.Murmur3Token.from_key(key.to_bytes(4, "big")).value


def literal(value):
    return f"'{value}'" if isinstance(value, str) else str(value)


def load_drawn_rows(session, draw):
    """Returns the rows in the order of a scan. A third of them is changed or deleted, which leaves stale entries."""
    definitions = ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items())
    session.execute(f"CREATE TABLE r (k int, c int, d int, s int STATIC, {definitions}, word text, PRIMARY KEY (k, c, d))")
    for name in [*COLUMNS, "s", "d"]:
        session.execute(f"CREATE INDEX ON r ({name}) USING 'sai'")
    session.execute(f"CREATE CUSTOM INDEX ON r (word) {SASI} {{{ANALYZER}.NonTokenizingAnalyzer', 'case_sensitive': 'false'}}")
    keys = [(k, c, draw.randrange(500)) for k in range(150) for c in range(draw.choice([1, 1, 2, 12]))]
    rows = {}
    for written in (keys, draw.sample(keys, len(keys) // 4)):
        for key in written:
            values = {name: value(draw) for name, (_, value) in COLUMNS.items()}
            rows[key] = dict(zip("kcd", key, strict=True), **values, word="".join(draw.choices("abcdABÉ", k=draw.randrange(1, 6))))
        names = list(rows[keys[0]])
        insert = f"INSERT INTO r ({', '.join(names)}) VALUES ({', '.join('?' * len(names))})"
        fill(session, insert, [list(rows[key].values()) for key in written])
    statics = {k: draw.randrange(500) for k in range(150)}
    fill(session, "INSERT INTO r (k, s) VALUES (?, ?)", list(statics.items()))
    deleted = [key for key in draw.sample(keys, len(keys) // 10) if key[1] > 0]
    fill(session, "DELETE FROM r WHERE k = ? AND c = ? AND d = ?", deleted)
    return [rows[key] | {"s": statics[key[0]]} for key in sorted(set(keys) - set(deleted), key=lambda key: (token_of(key[0]), key))]


def drawn_restriction(draw, rows):
    """Returns its text, and the rows that match. Most select few rows, since the others are answered by a scan."""
    name = draw.choice([name for name in [*COLUMNS, "s", "d", "word"] if not (PEER and name == "t")])
    values = sorted(row[name] for row in rows)
    at = draw.randrange(len(values))
    if name == "word":
        prefix = values[at][: draw.randrange(1, 4)]
        return f"word LIKE '{prefix}%'", [row for row in rows if row[name].lower().startswith(prefix.lower())]
    width = draw.choice([-3, 0, 3, 10, 20, 200])
    lower, upper = draw.choice([">", ">="]), draw.choice(["<", "<="])
    around = [(lower, values[at]), (upper, values[min(max(at + width, 0), len(values) - 1)])]
    bounds = draw.choice([around, around, [(lower, values[-abs(width) - 1])], [(upper, values[abs(width)])]])
    text = " AND ".join(f"{name} {sign} {literal(value)}" for sign, value in bounds)
    return text, [row for row in rows if all(OPERATORS[sign](row[name], value) for sign, value in bounds)]


def compare_with_model(session, draw, rows, queries):
    for _ in range(queries):
        where, matching = drawn_restriction(draw, rows)
        found = [(row["k"], row["c"]) for row in matching]
        middle = token_of(draw.randrange(150))
        shapes = [
            (f"k, c FROM r WHERE {where}", found),
            (f"k, c FROM r WHERE {where} LIMIT 5", found[:5]),
            (f"k, c FROM r WHERE {where} PER PARTITION LIMIT 1", first_of_each_partition(found, 1)),
            (f"k, c FROM r WHERE {where} AND token(k) > {middle}", [row for row in found if token_of(row[0]) > middle]),
            (f"k, c FROM r WHERE {where} AND token(k) <= {middle}", [row for row in found if token_of(row[0]) <= middle]),
            (f"k, c FROM r WHERE {where} AND c > 0 ALLOW FILTERING", [row for row in found if row[1] > 0]),
            (f"count(*) FROM r WHERE {where}", [(len(found),)]),
        ]
        text, expected = shapes[0] if PEER else draw.choice(shapes)
        page_size = 5000 if PEER else draw.choice([None, 2, 5000])
        returned = rows_by_pages(session, f"SELECT {text}", page_size)
        claim(returned == expected, f"SELECT {text!r} in pages of {page_size}", returned, expected)


def cassandra_returns_the_same_rows():
    with cassandra_session() as session:
        draw = random.Random(1)
        compare_with_model(session, draw, load_drawn_rows(session, draw), 300)


def drawn_ranges_match_a_model_with_tiny_batches():
    with DemoCluster(environment={"COTERIE_KNOB_SEED": "3"}) as demo:
        connect(demo, keyspace=None).execute(f"CREATE KEYSPACE app WITH {REPLICATION}")
        session, draw = connect(demo), random.Random(1)
        rows = load_drawn_rows(session, draw)
        compare_with_model(session, draw, rows, 150)
        narrow = [f"SELECT k FROM r WHERE n >= {row['n']} AND n <= {row['n']}" for row in rows[-20:]]
        claim(any(rows_read(session, text)[2] for text in narrow), "tiny batches do not turn every range into a scan")
        does(demo, "fault", "kill", "n3")
        compare_with_model(session, draw, rows, 20)


def a_range_reads_few_rows_beyond_its_own():
    with DemoCluster(nodes=1) as demo:
        connect(demo, keyspace=None).execute(f"CREATE KEYSPACE app WITH {REPLICATION}")
        session, draw = connect(demo), random.Random(2)
        compare_with_model(session, draw, load_drawn_rows(session, draw), 150)
        session.execute("CREATE TABLE t (k int PRIMARY KEY, v int, name text)")
        session.execute("CREATE INDEX ON t (v) USING 'sai'")
        session.execute(f"CREATE CUSTOM INDEX ON t (name) {SASI} {{}}")
        for first, size in ((0, 2000), (2000, 20_000)):
            fill(session, "INSERT INTO t (k, v, name) VALUES (?, ?, ?)", [(k, k, f"{k // 20}/{k}") for k in range(first, size)])
            for where in ("v >= 500 AND v < 520", "name LIKE '25/%'"):
                found, scanned, indexed = rows_read(session, f"SELECT k FROM t WHERE {where}")
                claim(sorted(found) == [(k,) for k in range(500, 520)], f"{where} finds its rows", found)
                claim(scanned == 256 and indexed <= 20, f"{where} reads a sample and its rows, of {size}", scanned, indexed)
        found, scanned, indexed = rows_read(session, "SELECT count(*) FROM t WHERE v >= 100")
        claim((found, scanned, indexed) == ([(19_900,)], 20_000, 0), "a wide range is scanned", found, scanned, indexed)
        fill(session, "UPDATE t SET v = -1 WHERE k = ?", [(k,) for k in range(500, 520)])
        wait_for("stale entries are deleted", lambda: rows_read(session, "SELECT k FROM t WHERE v >= 500 AND v < 520") == ([], 256, 0))


if __name__ == "__main__":
    if PEER:
        main(cassandra_returns_the_same_rows)
    main(drawn_ranges_match_a_model_with_tiny_batches, a_range_reads_few_rows_beyond_its_own)
