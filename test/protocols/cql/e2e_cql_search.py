#!/usr/bin/env python3
"""CQL's functions, index options, LIKE and vector search. With PEER=cassandra, Cassandra must give the same results."""

import contextlib
import math
import os
import random
import tempfile
from pathlib import Path
from types import SimpleNamespace

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.cql.cassandra_server import CassandraNode
from protocols.cql.e2e_cql import SimpleStatement, connect, error_of, fill

KEYSPACE = "CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}"
SASI = "USING 'org.apache.cassandra.index.sasi.SASIIndex' WITH OPTIONS ="
ANALYZER = "'analyzed': 'true', 'analyzer_class': 'org.apache.cassandra.index.sasi.analyzer"
SCHEMA = [
    "CREATE TYPE pair (a int, b int)",
    "CREATE TABLE f (k int PRIMARY KEY, i int, d double, n decimal, at timestamp, l list<int>, s frozen<set<int>>, m map<text, int>, "
    "p pair, span duration, t text, v vector<float, 2>) WITH ID = 5a1c395e-b41f-11e5-9f22-ba0be0483c18",
    "INSERT INTO f (k, i, d, n, at, l, s, m, p, span, v) VALUES (1, -7, -2.5, -2.50, '2020-07-02 03:04:05 PST', [3, 1, 4], {1, 2, 3}, "
    "{'a': 1, 'b': 2}, {a: 1, b: 2}, P0001-02-03T04:05:06, [3, 4]) USING TIMESTAMP 5",
    "UPDATE f USING TIMESTAMP 6 SET m['c'] = 3, p.a = 0 WHERE k = 1",
    r"""INSERT INTO f JSON '{"k": 1, "t": "a\u0000\\u0000"}' DEFAULT UNSET""",
    "CREATE TABLE t (k int, c int, name text, bio text, tags text, v vector<float, 2>, PRIMARY KEY (k, c))",
    "INSERT INTO t (k, c, name, bio, tags, v) VALUES (1, 1, 'Éva', 'Likes Tea', '░error░http=GET░', [1, 0])",
    "CREATE INDEX by_name ON t (name) USING 'sai' WITH OPTIONS = {'case_sensitive': 'false', 'normalize': 'true', 'ascii': 'false'}",
    "CREATE INDEX ON t (c) USING 'sai'",
    "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'EUCLIDEAN'}",
    f"CREATE CUSTOM INDEX ON t (bio) {SASI} {{'mode': 'CONTAINS', {ANALYZER}.NonTokenizingAnalyzer', 'case_sensitive': 'false'}}",
    f"CREATE CUSTOM INDEX ON t (tags) {SASI} {{{ANALYZER}.DelimiterAnalyzer', 'delimiter': '░'}}",
    "INSERT INTO t (k, c, name, bio, tags, v) VALUES (1, 2, 'éVA', 'tea first', '░errors░', [5, 5])",
    "INSERT INTO t (k, c, name, bio, v) VALUES (1, 3, 'Eva', 'a%b', [0, 2])",
    "CREATE TABLE places (k int PRIMARY KEY, name text)",
    "CREATE INDEX ON places (name) USING 'sai' WITH OPTIONS = {'ascii': 'true'}",
    "INSERT INTO places (k, name) VALUES (1, 'Łódź, Straße, Ærø, ﬁ «й» 😀')",
]
INVALID = "InvalidRequest"
# Each selector with the JSON of its value, or with an error.
SELECTORS = {
    "abs(i)": "7", "abs(d)": "2.5", "abs(n)": "2.50", "round(d)": "-2.0", "round(n)": "-3", "round(i)": "-7", "abs(t)": INVALID,
    "exp(k)": "2", "log(abs(i))": "1", "log(i)": "0", "log10(d * -40)": "2.0", "exp(i * i)": "2147483647",
    "at": '"2020-07-02 10:04:05.000Z"',
    "floor(at, 4h)": '"2020-07-02 08:00:00.000Z"',
    "floor(at, 5mo)": '"2020-06-01 00:00:00.000Z"',
    "floor(at, 1mo1d, '2020-01-15+0000')": '"2020-06-20 00:00:00.000Z"',
    "floor(todate(at), 7d)": '"2020-07-02"',
    "floor(at, 1h, '2021-01-01')": INVALID,
    "(timestamp) '2020-01-02 03:04:05 EST'": '"2020-01-02 08:04:05.000Z"',
    "(timestamp) '2020-07-02 03:04:05 EST'": '"2020-07-02 07:04:05.000Z"',
    "(timestamp) '2020-07-02 03:04:05 MST'": '"2020-07-02 09:04:05.000Z"',
    "(timestamp) '2020-07-02 03:04:05 CST'": '"2020-07-02 08:04:05.000Z"',
    "(timestamp) '2020-07-02 03:04:05 CET'": '"2020-07-02 01:04:05.000Z"',
    "(timestamp) '2020-01-02 03:04:05 CEST'": '"2020-01-02 02:04:05.000Z"',
    "(timestamp) '2020-01-02 13:04:05 JST'": '"2020-01-02 04:04:05.000Z"',
    "span": '"1y2mo3d4h5m6s"', "textasblob(t)": '"0x61005c7530303030"',
    "collection_count(m)": "3", "collection_min(l)": "1", "collection_max(s)": "3", "collection_sum(l)": "8", "collection_avg(l)": "2",
    "collection_sum(m)": INVALID, "map_keys(m)": '["a", "b", "c"]', "map_values(m)": "[1, 2, 3]",
    "m['b'..]": '{"b": 2, "c": 3}', "m[..'a']": '{"a": 1}', "m['x'..'y']": "null", "s[2..2]": "[2]", "s[7..]": "[]", "l[0..1]": INVALID,
    "similarity_cosine(v, [1, 0])": "0.8", "similarity_euclidean([3, 5], v)": "0.5", "similarity_dot_product(v, v)": "13.0",
    "similarity_cosine(v, [1])": INVALID, "similarity_cosine(v, [0, 0])": INVALID,
}  # fmt: skip
CELLS = {"writetime(m['c'])": 6, "writetime(m['x'])": None, "writetime(s[1])": 5, "writetime(p.b)": 5, "ttl(p.b)": None,
         "writetime(p)": [6, 5]}  # fmt: skip
# Each clause with the rows that it finds.
SEARCHES = {
    "WHERE name = 'E\u0301VA'": [1, 2], "WHERE k = 1 AND name = 'eva'": [3], "WHERE c > 1": [2, 3], "WHERE name LIKE 'E%'": INVALID,
    "WHERE bio LIKE '%TEA%'": [1, 2], "WHERE bio LIKE 'tea%'": [2], "WHERE bio LIKE '%tea'": [1], "WHERE bio LIKE 'a%b'": [3],
    "WHERE bio LIKE '%'": INVALID, "WHERE bio = 'likes tea'": [1],
    "WHERE tags LIKE 'error'": [1], "WHERE tags LIKE 'err%'": [1, 2], "WHERE tags LIKE '%or'": INVALID,
    "ORDER BY v ANN OF [0, 3] LIMIT 2": [3, 1], "WHERE name = 'éva' ORDER BY v ANN OF [4, 4] LIMIT 5": [2, 1],
    "ORDER BY v ANN OF [0, 3]": INVALID, "ORDER BY v ANN OF [0, 3] LIMIT 1001": INVALID, "ORDER BY name ANN OF [0, 3] LIMIT 1": INVALID,
    "WHERE k = 1 ORDER BY c ASC, c DESC": [3, 2, 1],
}  # fmt: skip
QUERIES = {
    **{f"SELECT tojson({selector}) FROM f": value if value == INVALID else [value] for selector, value in SELECTORS.items()},
    **{f"SELECT {selector} FROM f": [value] for selector, value in CELLS.items()},
    **{f"SELECT c FROM t {clause}": rows for clause, rows in SEARCHES.items()},
    "SELECT cast(id AS text) FROM system_schema.tables WHERE keyspace_name = 'app' AND table_name = 'f'": [SCHEMA[1][-36:]],
    "SELECT options['normalize'] FROM system_schema.indexes WHERE index_name = 'by_name' ALLOW FILTERING": ["true"],
    "SELECT k FROM places WHERE name = 'Lodz, Strasse, AEro, fi \"й\" 😀'": [1],
    "SELECT k FROM places WHERE name = 'Lodz, Strasse, AEro, fi \"и\" 😀'": [],
    "SELECT role FROM system_auth.role_members": [],
}


def check_queries(session, schema=SCHEMA):
    for text in schema:
        session.execute(text)
    wait_for(
        "the indexes are built", lambda: len(list(session.execute("SELECT * FROM system.\"IndexInfo\" WHERE table_name = 'app'"))) == 6
    )
    wrong = []
    for text, expected in QUERIES.items():
        error = error_of(session, text)
        found = type(error).__name__ if error else [row[0] for row in session.execute(text)]
        wrong += [f"{text}: {found} {error or ''}, not {expected}"] * (found != expected)
    claim(not wrong, "the results are Cassandra's", *wrong)


@contextlib.contextmanager
def cassandra_session():
    with tempfile.TemporaryDirectory(prefix="coterie-cassandra-") as directory:
        peer = CassandraNode(BINARY.parent / "cassandra", Path(directory) / "node", f"{NETWORK}.9")
        try:
            peer.wait()
            session = connect(SimpleNamespace(nodes={"n1": {"address": peer.address}}), keyspace=None)
            session.execute(KEYSPACE)
            session.execute("USE app")
            yield session
        finally:
            peer.stop()


def cassandra_gives_the_expected_results():
    with cassandra_session() as session:
        check_queries(session)


def queries_give_the_expected_results(demo):
    connect(demo, keyspace=None).execute(KEYSPACE)
    session = connect(demo)
    check_queries(session)
    statement = session.execute("DESCRIBE INDEX by_name").one()[-1]
    claim("WITH OPTIONS = {'ascii': 'false', 'case_sensitive': 'false', " in statement, "DESCRIBE shows the options", statement)
    session.execute("CREATE ROLE ada WITH LOGIN = true AND PASSWORD = 'secret'")
    roles = list(session.execute("SELECT * FROM system_auth.roles WHERE role = 'ada'"))
    claim(roles == [("ada", True, False, None, None)], "a role is shown without its password", roles)
    session.execute("GRANT SELECT ON app.t TO ada")
    granted = list(session.execute("SELECT * FROM system_auth.role_permissions WHERE role = 'ada'"))
    claim(granted == [("ada", "data/app/t", {"SELECT"})], "and with its permissions", granted)


def restored_indexes_keep_their_options(demo):
    backup = (demo.path / "backup", "--keyspace", "app")
    does(demo, "backup", "create", *backup)
    connect(demo).execute("DROP TABLE t")
    for options in (("--table", "t"), ("--replace",)):
        does(demo, "backup", "restore", *backup, *options, timeout=600)
        check_queries(connect(demo), schema=())


def vector_search_is_exact_across_pages(demo):
    session, draw = connect(demo), random.Random(1)
    session.execute("CREATE TABLE points (k int, c int, v vector<float, 8>, PRIMARY KEY (k, c))")
    session.execute("CREATE INDEX ON points (v) USING 'sai'")
    wanted, *points = ([draw.randrange(-999, 999) for _ in range(8)] for _ in range(6001))
    fill(session, "INSERT INTO points (k, c, v) VALUES (?, ?, ?)", [(c % 7, c, v) for c, v in enumerate([*points, None, [0] * 8])])
    nearest = sorted(range(len(points)), key=lambda c: -sum(x * y for x, y in zip(points[c], wanted, strict=True)) / math.hypot(*points[c]))
    found = session.execute(SimpleStatement(f"SELECT c FROM points ORDER BY v ANN OF {wanted} LIMIT 1000", fetch_size=10))
    claim([c for (c,) in found] == nearest[:1000], "the nearest rows of the table, by the cosine")
    found = session.execute(session.prepare("SELECT c FROM points WHERE k = ? ORDER BY v ANN OF ? LIMIT ?"), (3, wanted, 5))
    claim([c for (c,) in found] == [c for c in nearest if c % 7 == 3][:5], "the nearest rows of a partition")


if __name__ == "__main__":
    if os.environ.get("PEER"):
        main(cassandra_gives_the_expected_results)
    main(
        queries_give_the_expected_results,
        restored_indexes_keep_their_options,
        vector_search_is_exact_across_pages,
        cluster=DemoCluster(nodes=1),
    )
