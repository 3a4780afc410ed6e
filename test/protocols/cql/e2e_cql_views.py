#!/usr/bin/env python3
"""Materialized views. Each must answer as a table that holds a fresh copy of its rows. With PEER=cassandra, so must Cassandra's."""

import os
import random
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.cql.e2e_cql import REPLICATION, PlainTextAuthProvider, SimpleStatement, connect, error_of, fill
from protocols.cql.e2e_cql_search import INVALID, cassandra_session

PEER = "PEER" in os.environ
PAGES = [5000] if PEER else [1, 3, 5000]  # Cassandra refuses some of its own paging states
KEYED = "p IS NOT NULL AND c IS NOT NULL"
VALUED = f"{KEYED} AND v IS NOT NULL"
# Each view's WHERE clause, its partition key, its clustering order, and the rows of (p, c, v, w) that it has.
VIEWS = {
    "by_value": (VALUED, ["v"], ["c DESC", "p ASC"], lambda row: row[2] is not None),
    "ranked": (VALUED, ["p"], ["v DESC", "c ASC"], lambda row: row[2] is not None),
    "flipped": (KEYED, ["c"], ["p ASC"], lambda _: True),
    "narrow": ("p IN (1, 2, 3) AND c > 1 AND v IS NOT NULL", ["v", "c", "p"], [], lambda r: 0 < r[0] < 4 and r[1] > 1 and r[2] is not None),
}
CREATE = "CREATE MATERIALIZED VIEW x AS SELECT"
OUTCOMES = {
    f"{CREATE} * FROM t WHERE {VALUED} PRIMARY KEY (v, p)": INVALID,
    f"{CREATE} * FROM t WHERE {KEYED} PRIMARY KEY (v, p, c)": INVALID,
    f"{CREATE} * FROM t WHERE {VALUED} AND w IS NOT NULL PRIMARY KEY (v, w, p, c)": INVALID,
    f"{CREATE} * FROM t WHERE {KEYED} AND s IS NOT NULL PRIMARY KEY (s, p, c)": INVALID,
    f"{CREATE} * FROM t WHERE {KEYED} AND w = 1 PRIMARY KEY (c, p)": INVALID,
    f"{CREATE} * FROM t WHERE p = 'text' AND c IS NOT NULL PRIMARY KEY (c, p)": INVALID,
    f"{CREATE} p, c, ttl(v) FROM t WHERE {KEYED} PRIMARY KEY (c, p)": INVALID,
    f"{CREATE} * FROM t WHERE {KEYED} PRIMARY KEY (c, p) WITH default_time_to_live = 5": INVALID,
    f"{CREATE} * FROM t WHERE {VALUED} PRIMARY KEY (v, c, p) WITH CLUSTERING ORDER BY (c DESC)": INVALID,
    f"{CREATE} * FROM flipped WHERE {KEYED} PRIMARY KEY (c, p)": INVALID,
    f"{CREATE} * FROM t PRIMARY KEY (c, p)": INVALID,
    f"CREATE MATERIALIZED VIEW flipped AS SELECT * FROM t WHERE {KEYED} PRIMARY KEY (c, p)": "AlreadyExists",
    f"CREATE MATERIALIZED VIEW IF NOT EXISTS flipped AS SELECT * FROM t WHERE {KEYED} PRIMARY KEY (c, p)": None,
    "INSERT INTO flipped (p, c) VALUES (1, 1)": INVALID,
    "SELECT * FROM by_value WHERE p = 1": INVALID,
    "SELECT s FROM by_value": INVALID,
    "CREATE INDEX ON flipped (v)": INVALID,
    "TRUNCATE flipped": INVALID,
    "DROP TABLE flipped": INVALID,
    "DROP TABLE t": INVALID,
    "ALTER TABLE t DROP s": INVALID,
    "DROP MATERIALIZED VIEW t": INVALID,
    "DROP MATERIALIZED VIEW IF EXISTS x": None,
    "ALTER MATERIALIZED VIEW flipped WITH comment = 'c'": None,
}


def rows(session, text, fetch_size=5000):
    return list(session.execute(SimpleStatement(text, fetch_size=fetch_size)))


def reads(session, text):
    trace = session.execute(text, trace=True).get_query_trace(120)
    return sum(event.description.startswith("Read ") for event in trace.events)


def write_drawn(session, draw, timestamps, count):
    for _ in range(count):
        p, c, v, w = draw.randrange(8), draw.randrange(8), draw.choice([0, 1, 2, 3, "null"]), draw.choice([0, 1, "null"])
        at, row = f"USING TIMESTAMP {timestamps.pop()}", f"WHERE p = {p} AND c = {c}"
        writes = [f"INSERT INTO t (p, c, v, w) VALUES ({p}, {c}, {v}, {w}) {at}", f"INSERT INTO t (p, c) VALUES ({p}, {c}) {at}"]
        writes += [f"UPDATE t {at} SET {change} {row}" for change in (f"v = {v}", f"v = {v}", f"w = {w}")]
        if not PEER:  # Cassandra's views can miss a row that only an unselected column keeps alive
            writes.append(f"UPDATE t {at} SET s = s {draw.choice('+-')} {{{draw.randrange(2)}}} {row}")
        deletions = [f"DELETE FROM t {at} {where}" for where in (row, row, row, f"WHERE p = {p} AND c > {c}", f"WHERE p = {p}")]
        session.execute(draw.choice(deletions if draw.random() < 0.1 else writes))


def drawn_query(draw, partition, order):
    key = " AND ".join(f"{column} = {draw.randrange(4)}" for column in partition)
    clauses = ["", f"WHERE {key}", f"WHERE token({', '.join(partition)}) > 0", "PER PARTITION LIMIT 2", "WHERE w = 1", "WHERE c > 3"]
    if order:
        first, direction = order[0].split()[0], draw.choice(["ASC", "DESC"])
        clauses += [f"WHERE {key} AND {first} {test} ORDER BY {first} {direction}" for test in ("> 0", "<= 2", "IN (0, 2, 5)")]
        clauses.append(f"WHERE {partition[0]} IN (0, 1, 3)")
    plain = f"SELECT p, c, v, w FROM {{}} {draw.choice(clauses)} {draw.choice(['', '', 'LIMIT 1', 'LIMIT 7'])} ALLOW FILTERING"
    names = ", ".join(partition)
    return draw.choice([plain] * 8 + [f"SELECT DISTINCT {names} FROM {{}}", f"SELECT count(*) FROM {{}} GROUP BY {names}"])


def compare_with_copies(session, draw):
    table = rows(session, "SELECT p, c, v, w FROM t")
    claim(table, "the table has rows")
    for name, (_, partition, order, includes) in VIEWS.items():
        session.execute(f"TRUNCATE {name}_copy")
        fill(session, f"INSERT INTO {name}_copy (p, c, v, w) VALUES (?, ?, ?, ?)", list(filter(includes, table)))
        for text in ["SELECT p, c, v, w FROM {}", *(drawn_query(draw, partition, order) for _ in range(15))]:
            found, expected = rows(session, text.format(name), draw.choice(PAGES)), rows(session, text.format(f"{name}_copy"))
            claim(found == expected, text.format(name), found, expected)


def check_drawn_writes(session):
    draw = random.Random(int(os.environ.get("SEED", "1")))
    timestamps = sorted(range(1, 1200), key=lambda time: -time + draw.randrange(300))  # some writes arrive late
    session.execute("CREATE TABLE t (p int, c int, v int, w int, s set<int>, PRIMARY KEY (p, c))")
    write_drawn(session, draw, timestamps, 150)
    for name, (where, partition, order, _) in VIEWS.items():
        key = f"PRIMARY KEY (({', '.join(partition)}){''.join(', ' + column.split()[0] for column in order)})"
        options = f"WITH CLUSTERING ORDER BY ({', '.join(order)})" if order else ""
        session.execute(f"CREATE MATERIALIZED VIEW {name} AS SELECT p, c, v, w FROM t WHERE {where} {key} {options}")
        session.execute(f"CREATE TABLE {name}_copy (p int, c int, v int, w int, {key}) {options}")
    wait_for("the views are built", lambda: len(rows(session, "SELECT * FROM system.built_views")) == len(VIEWS))
    for _ in range(5):
        compare_with_copies(session, draw)
        write_drawn(session, draw, timestamps, 200)


def check_definitions(session):
    errors = {text: error_of(session, text) for text in OUTCOMES}
    wrong = [f"{text}: {error!r}" for text, error in errors.items() if (error and type(error).__name__) != OUTCOMES[text]]
    claim(not wrong, "definitions are checked", *wrong)
    session.execute("CREATE TABLE u (p int, c int, v text, PRIMARY KEY (p, c)) WITH CLUSTERING ORDER BY (c DESC)")
    session.execute(f"CREATE MATERIALIZED VIEW uv AS SELECT * FROM u WHERE {VALUED} PRIMARY KEY (v, c, p)")
    described = rows(session, "DESCRIBE MATERIALIZED VIEW uv")[0][-1]
    start = f"CREATE MATERIALIZED VIEW app.uv AS SELECT * FROM app.u WHERE {VALUED} PRIMARY KEY (v, c, p) WITH CLUSTERING ORDER BY (c DESC,"
    claim(" ".join(described.split()).startswith(start), "DESCRIBE shows it", described)
    session.execute("DROP MATERIALIZED VIEW uv")
    session.execute(described)
    shown = session.cluster.metadata.keyspaces["app"].views["uv"]
    claim((shown.base_table_name, shown.where_clause, list(shown.columns)) == ("u", VALUED, ["v", "c", "p"]), "the driver knows it")
    session.execute("ALTER TABLE u ADD z int")
    session.execute("INSERT INTO u (p, c, v, z) VALUES (1, 1, 'a', 5) IF NOT EXISTS")
    session.execute("BEGIN BATCH UPDATE u SET v = 'a' WHERE p = 2 AND c = 2; UPDATE u SET v = 'b' WHERE p = 3 AND c = 3; APPLY BATCH")
    claim(rows(session, "SELECT * FROM uv WHERE v = 'a'") == [("a", 2, 2, None), ("a", 1, 1, 5)], "conditions, batches and new columns")
    session.execute("UPDATE u USING TTL 1 SET v = 'a' WHERE p = 2 AND c = 2")
    wait_for("the row expires", lambda: rows(session, "SELECT p FROM uv WHERE v = 'a'") == [(1,)])
    session.execute("TRUNCATE u")
    claim(not rows(session, "SELECT * FROM uv"), "TRUNCATE empties the view")


def cassandra_behaves_as_expected():
    with cassandra_session() as session:
        check_drawn_writes(session)
        check_definitions(session)


def views_follow_their_table(demo):
    connect(demo, keyspace=None).execute(f"CREATE KEYSPACE app WITH {REPLICATION}")
    session = connect(demo)
    check_drawn_writes(session)
    check_definitions(session)
    claim(error_of(session, f"INSERT INTO u (p, c, v) VALUES (9, 9, '{'x' * 70_000}')"), "a value that is too long for a key is refused")


def a_large_partition_pages_past_stale_entries(demo):
    session, count = connect(demo, "n2"), 3000
    fill(session, "INSERT INTO u (p, c, v) VALUES (?, ?, 'all')", [(c % 500 if c % 2 else 0, c) for c in range(count)])
    fill(session, "UPDATE u SET v = 'moved' WHERE p = ? AND c = ?", [(c % 500 if c % 2 else 0, c) for c in range(1000, 2000)])
    expected = [(c,) for c in (*range(1000), *range(2000, count))]
    for fetch_size in (5000, 70):
        claim(rows(session, "SELECT c FROM uv WHERE v = 'all' ORDER BY c ASC", fetch_size) == expected, "against the stored order")
        claim(rows(session, "SELECT c FROM uv WHERE v = 'all'", fetch_size) == expected[::-1], "in the stored order")
    wait_for("the stale entries are deleted", lambda: reads(session, "SELECT c FROM uv WHERE v = 'all' AND c < 2000 LIMIT 1") == 1)


def a_backup_under_writes_restores_every_entry(demo):
    session = connect(demo)
    session.execute(f"CREATE KEYSPACE busy WITH {REPLICATION}")
    session.execute("CREATE TABLE busy.t (p int, c int, v int, s set<int>, padding blob, PRIMARY KEY (p, c))")
    session.execute(f"CREATE MATERIALIZED VIEW busy.v AS SELECT p, c, v FROM busy.t WHERE {VALUED} PRIMARY KEY (v, p, c)")
    session.execute("CREATE INDEX ON busy.t (s)")
    draw = random.Random(3)
    keys = [(p, c) for p in range(100) for c in range(4)]
    fill(session, "INSERT INTO busy.t (p, c, v, s, padding) VALUES (?, ?, 0, {0}, ?)", [(*key, draw.randbytes(10_000)) for key in keys])
    backup = (demo.path / "busy", "--keyspace", "busy")
    with ThreadPoolExecutor() as pool:
        copying = pool.submit(does, demo, "backup", "create", *backup, "--rate", "1MiB", timeout=600)
        value = 0
        while not copying.done():
            value += 1
            fill(session, "UPDATE busy.t SET v = ?, s = ? WHERE p = ? AND c = ?", [(value, {value}, *key) for key in keys])
            # These reads delete the entries of the values that the backup has copied.
            rows(session, f"SELECT p FROM busy.v WHERE v = {value - 1}")
            rows(session, f"SELECT p FROM busy.t WHERE s CONTAINS {value - 1}")
        copying.result()
    does(demo, "backup", "restore", *backup, "--replace", timeout=600)
    does(demo, "backup", "restore", *backup, "--table", "t", "--as", "u", timeout=600)
    session = connect(demo)
    stored = sorted(rows(session, "SELECT p, c, v FROM busy.t"))
    viewed = sorted(rows(session, "SELECT p, c, v FROM busy.v"))
    claim(len(stored) == len(keys) and viewed == stored, "the view has every row", len(viewed))
    for table in "tu":
        query = f"SELECT p, c, v FROM busy.{table} WHERE s CONTAINS"
        found = sorted(row for value in {row[2] for row in stored} for row in rows(session, f"{query} {value}"))
        claim(found == stored, f"the index of {table} finds every row", len(found))
    session.execute("DROP KEYSPACE busy")


def a_cleanup_that_outlasts_a_restore_deletes_nothing(demo):
    session, count = connect(demo, keyspace=None), 100
    session.execute(f"CREATE KEYSPACE late WITH {REPLICATION}")
    session.execute("CREATE TABLE late.t (p int, c int, v int, PRIMARY KEY (p, c))")
    session.execute(f"CREATE MATERIALIZED VIEW late.v AS SELECT * FROM late.t WHERE {VALUED} PRIMARY KEY (v, p, c)")
    update, saved = "UPDATE late.t SET v = ? WHERE p = ? AND c = ?", "SELECT p FROM late.v WHERE v = 0"
    fill(session, update, [(0, p, 0) for p in range(count)])
    backup = (demo.path / "late", "--keyspace", "late")
    does(demo, "backup", "create", *backup)
    for slow in ("n2", "n3"):
        fill(session, update, [(1, p, 0) for p in range(count)])
        # The read starts a cleanup, which asks all replicas about one entry after another before it deletes them.
        does(demo, "fault", "delay", "n1", slow, "100ms")
        claim(not rows(session, saved), "the entries of the backup are stale")
        does(demo, "backup", "restore", *backup, "--replace", timeout=600)
        does(demo, "fault", "heal")
        # A reactor runs one cleanup at a time, so the first has ended when these entries are gone.
        for value in (2, 3):
            fill(session, update, [(value, count, c) for c in range(20)])
        wait_for("a later cleanup has run", lambda: reads(session, "SELECT p FROM late.v WHERE v = 2 LIMIT 1") == 1)
        found = len(rows(session, saved))
        claim(found == count, "the view has every restored row", found)
    session.execute("DROP KEYSPACE late")


def views_survive_a_restore_and_a_lost_node(demo):
    backup = (demo.path / "backup", "--keyspace", "app")
    does(demo, "backup", "create", *backup)
    connect(demo).execute("TRUNCATE t")
    does(demo, "backup", "restore", *backup, "--replace", timeout=600)
    does(demo, "backup", "restore", *backup, "--table", "t", "--as", "earlier", timeout=600)
    session = connect(demo)
    session.execute("DROP TABLE earlier")
    compare_with_copies(session, random.Random(2))
    does(demo, "fault", "kill", "n3")
    session.execute("INSERT INTO t (p, c, v) VALUES (50, 50, 50)")
    claim(rows(session, "SELECT p FROM by_value WHERE v = 50") == [(50,)], "a quorum writes and reads the view")
    does(demo, "fault", "restart", "n3")
    wait_for("n3 is back", lambda: demo.ready("n3"))


def a_view_has_the_permissions_of_its_table(demo):
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret\n")
    session = connect(demo)
    session.execute("CREATE ROLE ada WITH LOGIN = true AND PASSWORD = 'secret'")
    session.execute("GRANT SELECT ON t TO ada")
    session.execute("GRANT ALL ON uv TO ada")
    does(demo, "auth", "enable")
    ada = connect(demo, auth_provider=PlainTextAuthProvider("ada", "secret"))
    claim(rows(ada, "SELECT * FROM flipped"), "SELECT on the table allows reading its view")
    for text in ("SELECT * FROM uv", "DROP MATERIALIZED VIEW uv", f"{CREATE} * FROM t WHERE {KEYED} PRIMARY KEY (c, p)"):
        claim(type(error_of(ada, text)).__name__ == "Unauthorized", f"{text} is refused")


if __name__ == "__main__":
    if PEER:
        main(cassandra_behaves_as_expected)
    main(
        views_follow_their_table,
        a_large_partition_pages_past_stale_entries,
        a_backup_under_writes_restores_every_entry,
        a_cleanup_that_outlasts_a_restore_deletes_nothing,
        views_survive_a_restore_and_a_lost_node,
        a_view_has_the_permissions_of_its_table,
        cluster=DemoCluster(),
    )
