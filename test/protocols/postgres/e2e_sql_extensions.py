#!/usr/bin/env python3
"""Drawn values, patterns and conditions of hstore, ltree and citext give PostgreSQL's results, with and without their indexes."""

import random

import psycopg2.extras

from demo_cluster import claim, main, wait_for
from protocols.postgres.sql_peer import Pair, answer, run_beside_postgres

LABELS = ["a", "b", "A", "ab", "a_b", "b_ab", "é", "É1"]


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def install(pair, name):
    wait_for("the cluster is upgraded", lambda: answer(pair.ours, f"CREATE EXTENSION IF NOT EXISTS {name}") != "0A000")
    pair.prepare(f"CREATE EXTENSION IF NOT EXISTS {name}")


def path(draw):
    return ".".join(draw.choices(LABELS, k=draw.randrange(5)))


def word(draw):
    return draw.choice(LABELS) + "".join(one for one in "*@%" if draw.random() < 0.2)


def lquery(draw):
    def level():
        choices = draw.choice(["", "", "", "!"]) + "|".join(word(draw) for _ in range(draw.choice([1, 1, 2])))
        return draw.choice([choices, choices, "*"]) + draw.choice(["", "", "", "", "{2}", "{,1}", "{1,}", "{0,2}", "{,}", "{0}"])
    return ".".join(level() for _ in range(draw.randint(1, 4)))


def ltxtquery(draw, depth=3):
    if depth == 0 or draw.random() < 0.3:
        return word(draw)
    left, right = ltxtquery(draw, depth - 1), ltxtquery(draw, depth - 1)
    return draw.choice([f"{left} & {right}", f"{left}|{right}", f"!{left}", f"({left} | {right})", f"!({left})"])


def hstore(draw):
    values = ["1", '""', "NULL", "ab", "b"]
    return ", ".join(f"{key}=>{draw.choice(values)}" for key in draw.sample(["a", "b", "ab", '""', "é"], draw.randrange(4)))


def damaged(draw, text, alphabet):
    at = draw.randrange(len(text) + 1)
    return text[:at] + draw.choice(alphabet) + text[at + draw.randrange(2):]


def compare_with_and_without_indexes(pair, conditions, *indexes):
    """Only Coterie gets the indexes: PostgreSQL's scan is the reference."""
    for statements in ((), (*indexes, "SET enable_seqscan = off")):
        for statement in statements:
            claim(isinstance(answer(pair.ours, statement), tuple), f"Coterie runs {statement}")
        for condition in conditions:
            pair.compare(f"SELECT array_agg(id ORDER BY id) FROM t WHERE {condition}")
    pair.prepare("DROP TABLE t", "RESET enable_seqscan")


def ltree_matches_alike(pair):
    install(pair, "ltree")
    draw = random.Random(1)
    for kind, make in (("ltree", path), ("lquery", lquery), ("ltxtquery", ltxtquery)):
        for _ in range(150):
            pair.compare(f"SELECT {quoted(damaged(draw, make(draw), ['', '', *'.*!|&(){},@ 1-']))}::{kind}::text")
    for _ in range(100):
        one, other, start, count = quoted(path(draw)), quoted(path(draw)), draw.randint(-5, 4), draw.randint(-3, 4)
        pair.compare(f"SELECT subpath({one}, {start}, {count})::text")
        pair.compare(f"SELECT index({one}, {other}, {start}), lca({one}, {other})::text, ltree_cmp({one}, {other})")
    rows = ", ".join(f"({n}, '{path(draw)}', '{{\"{path(draw)}\", \"{path(draw)}\"}}')" for n in range(150))
    pair.prepare("CREATE TABLE t (id int PRIMARY KEY, p ltree, ps ltree[])", f"INSERT INTO t VALUES {rows}")
    pair.compare("SELECT array_agg(id ORDER BY p, id) FROM t")
    conditions = [f"{column} {test}" for column in ("p", "ps") for _ in range(25) for test in (
        f"<@ '{path(draw)}'::ltree", f"@> '{path(draw)}'::ltree", f"~ '{lquery(draw)}'", f"~ '{lquery(draw)}'",
        f"@ '{ltxtquery(draw)}'", f"? ARRAY['{lquery(draw)}', '{lquery(draw)}']::lquery[]")]
    compare_with_and_without_indexes(pair, conditions, "CREATE INDEX ON t USING gist (p)", "CREATE INDEX ON t USING gist (ps)")
    pair.claim_equal("ltree")


def hstore_behaves_alike(pair):
    install(pair, "hstore")
    draw = random.Random(2)
    for _ in range(200):
        pair.compare(f"SELECT {quoted(damaged(draw, hstore(draw), ['', *'=>, a', chr(34), chr(92)]))}::hstore::text")
    rows = ", ".join(f"({n}, '{hstore(draw)}')" for n in range(150))
    pair.prepare("CREATE TABLE t (id int PRIMARY KEY, h hstore)", f"INSERT INTO t VALUES {rows}")
    pair.compare("SELECT array_agg(id ORDER BY h, id), count(DISTINCT h), sum(hstore_hash(h)) FROM t")
    pair.compare("SELECT (a.h || b.h)::text, (a.h - b.h)::text, a.h <@ b.h FROM t a JOIN t b ON b.id = a.id + 1 ORDER BY a.id")
    conditions = [f"h {test}" for _ in range(15) for test in (
        f"@> '{hstore(draw)}'", f"= '{hstore(draw)}'", f"? '{draw.choice(LABELS)}'", f"?| akeys('{hstore(draw)}')",
        f"?& akeys('{hstore(draw)}')")]
    compare_with_and_without_indexes(pair, conditions, "CREATE INDEX ON t USING gin (h)")
    pair.claim_equal("hstore")


def citext_compares_alike(pair):
    install(pair, "citext")
    draw = random.Random(3)

    def text():
        return "".join(draw.choices("aAbBéÉ_İ", k=draw.randrange(3)))

    rows = ", ".join(f"({n}, '{text()}')" for n in range(150))
    pair.prepare("CREATE TABLE t (id int PRIMARY KEY, c citext)", f"INSERT INTO t VALUES {rows}")
    pair.compare("SELECT array_agg(id ORDER BY c, id), count(DISTINCT c), (SELECT count(*) FROM t a JOIN t b USING (c)) FROM t")
    conditions = [f"c {sign} '{text()}{end}'{cast}" for _ in range(6) for cast in ("", "::text") for sign, end in (
        ("=", ""), ("<", ""), (">=", ""), ("<>", ""), ("LIKE", "%"), ("~", "$"))]
    compare_with_and_without_indexes(pair, conditions, "CREATE INDEX ON t (c)")
    pair.claim_equal("citext")


def psycopg_finds_hstore(pair):
    install(pair, "hstore")
    [oid], [array_oid] = psycopg2.extras.HstoreAdapter.get_oids(pair.ours)
    psycopg2.extras.register_hstore(pair.ours, oid=int(oid), array_oid=int(array_oid))
    cursor = pair.ours.cursor()
    value = {"a b": 'say "hi"', "none": None}
    cursor.execute("SELECT %s, ARRAY[%s]", (value, value))
    got = cursor.fetchone()
    claim(got == (value, [value]), "a dictionary comes back as it was sent", got)


if __name__ == "__main__":
    run_beside_postgres()
    main(ltree_matches_alike, hstore_behaves_alike, citext_compares_alike, psycopg_finds_hstore, cluster=Pair())
