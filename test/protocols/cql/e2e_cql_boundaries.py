#!/usr/bin/env python3
"""Results of CQL do not depend on where an internal batch or a page ends. The node's knobs are tiny."""

import itertools
import re

from demo_cluster import DemoCluster, claim, main, wait_for
from protocols.cql.e2e_cql import REPLICATION, SimpleStatement, cassandra, connect, error_of, fill


def session_in(demo, keyspace):
    session = connect(demo, keyspace=None, schema_metadata_enabled=False)
    session.execute(f"CREATE KEYSPACE {keyspace} WITH {REPLICATION}")
    session.execute(f"USE {keyspace}")
    return session


def rows_by_pages(session, text, page_size):
    result, rows = session.execute(SimpleStatement(text, fetch_size=page_size)), []
    while result.has_more_pages:
        claim(result.current_rows, f"only the last page of {text} is empty")
        rows += result.current_rows
        result.fetch_next_page()
    return rows + list(result.current_rows)


def rows_read(session, text):
    """Returns the result, and how many rows were scanned and how many were read through an index."""
    result = session.execute(text, trace=True)
    rows = list(result)  # A page can end early, and each page has its own trace.
    steps = [event.description for trace in result.get_all_query_traces(max_wait_sec_per=120) for event in trace.events]
    counts = [(int(found[1]), "index" in step) for step in steps if (found := re.match(r"Read (\d+) rows", step))]
    return rows, *(sum(count for count, indexed in counts if indexed == wanted) for wanted in (False, True))


def first_of_each_partition(rows, count):
    return [row for _, group in itertools.groupby(rows, lambda row: row[0]) for row in list(group)[:count]]


def limits_hold_across_batches(demo):
    session = session_in(demo, "limits")
    session.execute("CREATE TABLE t (k int, c int, s int STATIC, v int, PRIMARY KEY (k, c))")
    session.execute("CREATE INDEX ON t (v)")
    # Three partitions of four have only their static value, so that some are the last of a batch of index entries.
    sizes = {k: 0 if k % 4 else (1, 3, 20)[k % 3] for k in range(200)}
    fill(session, "INSERT INTO t (k, s) VALUES (?, 7)", [(k,) for k in sizes])
    fill(session, "INSERT INTO t (k, c, v) VALUES (?, ?, ?)", [(k, c, c % 2) for k, size in sizes.items() for c in range(size)])
    session.execute("CREATE INDEX ON t (s)")
    session.execute("CREATE INDEX ON t (c)")
    keys = sorted(sizes, key=lambda k: cassandra.metadata.Murmur3Token.from_key(k.to_bytes(4, "big")).value)
    everything = [(k, c) for k in keys for c in range(sizes[k]) or [None]]
    odd = [(k, c) for k, c in everything if c is not None and c % 2]
    queries = [
        ("SELECT DISTINCT k FROM t WHERE s = 7", [(k,) for k in keys]),
        ("SELECT k, c FROM t WHERE k IN (4, 8, 9) PER PARTITION LIMIT 2", [(4, 0), (4, 1), (8, 0), (8, 1), (9, None)]),
        ("SELECT c FROM t WHERE k = 8 AND c > 2 ORDER BY c DESC LIMIT 15", [(c,) for c in range(19, 4, -1)]),
    ]
    for where, rows in [("s = 7", everything), ("v = 1", odd), ("c = 2", [row for row in everything if row[1] == 2])]:
        counts = [(k, len(list(group))) for k, group in itertools.groupby(rows, lambda row: row[0])]
        queries += [
            (f"SELECT k, c FROM t WHERE {where}", rows),
            (f"SELECT k, c FROM t WHERE {where} PER PARTITION LIMIT 1", first_of_each_partition(rows, 1)),
            (f"SELECT k, c FROM t WHERE {where} PER PARTITION LIMIT 9 LIMIT 40", first_of_each_partition(rows, 9)[:40]),
            (f"SELECT count(*) FROM t WHERE {where}", [(len(rows),)]),
            (f"SELECT k, count(*) FROM t WHERE {where} GROUP BY k", counts),
            (f"SELECT k, c FROM t WHERE {where} GROUP BY k, c PER PARTITION LIMIT 2", first_of_each_partition(rows, 2)),
        ]
    for (text, expected), page_size in itertools.product(queries, (None, 3, 5000)):
        rows = rows_by_pages(session, text, page_size)
        claim(rows == expected, f"{text} in pages of {page_size}", rows, expected)


def a_slow_scan_returns_no_empty_page(demo):
    session = session_in(demo, "sparse")
    session.execute("CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))")
    for first in range(0, 20_000, 500):
        inserts = "".join(f"INSERT INTO t (k, c, v) VALUES (0, {c}, {int(c % 10_000 == 9999)});" for c in range(first, first + 500))
        session.execute(f"BEGIN UNLOGGED BATCH {inserts} APPLY BATCH")
    rows = rows_by_pages(session, "SELECT c FROM t WHERE v = 1 ALLOW FILTERING", 5000)
    claim(rows == [(9999,), (19_999,)], "both rows are found", rows)


def stale_index_entries_are_deleted(demo):
    session = session_in(demo, "stale")
    session.execute("CREATE TABLE t (k int PRIMARY KEY, v int, l list<int>)")
    session.execute("CREATE INDEX ON t (v)")
    session.execute("CREATE INDEX ON t (l)")

    def rows_read_by(where):
        found, scanned, indexed = rows_read(session, f"SELECT k FROM t WHERE {where}")
        claim(sorted(found) == [(0,), (1,)], "the lookup finds the rows that match")
        return scanned + indexed

    with demo.jobs_paused("stale"):  # Only the lookups can then delete entries.
        fill(session, "INSERT INTO t (k, v, l) VALUES (?, 1, [1, 2])", [(k,) for k in range(12)])
        fill(session, "UPDATE t SET v = 2, l = [2] WHERE k = ?", [(k,) for k in range(2, 7)])
        fill(session, "DELETE FROM t WHERE k = ?", [(k,) for k in range(7, 12)])
        session.execute("UPDATE t SET l = [1, 1] WHERE k = 0")
        for where in ("v = 1", "l CONTAINS 1"):
            claim(rows_read_by(where) > 2, "it reads rows that no longer match")
            wait_for("it reads only those that match", lambda where=where: rows_read_by(where) == 2)


def stale_index_entries_go_without_a_lookup(demo):
    session = session_in(demo, "swept")
    session.execute("CREATE TABLE t (k int PRIMARY KEY, v int)")
    session.execute("CREATE INDEX ON t (v)")
    written, looked_up = itertools.count(), itertools.count()

    def first_lookup_reads_no_row():
        for value in itertools.islice(written, 6):
            fill(session, "UPDATE t SET v = ? WHERE k = ?", [(value, k) for k in range(20)])
        result = session.execute(f"SELECT k FROM t WHERE v = {next(looked_up)}", trace=True)
        steps = " ".join(event.description for event in result.get_query_trace(max_wait_sec=120).events)
        return set(re.findall(r"Read (\d+) rows", steps)) == {"0"}

    wait_for("writes make a job delete the entries of an old value", first_lookup_reads_no_row)
    found = list(session.execute(f"SELECT k FROM t WHERE v = {next(written) - 1}"))
    claim(len(found) == 20, "the live entries stay", found)


def list_edits_and_addresses_are_as_in_cassandra(demo):
    session = session_in(demo, "values")
    session.execute("CREATE TABLE t (k int PRIMARY KEY, l list<int>, a set<inet>)")
    delete = "DELETE l[2] FROM t WHERE k = 0"
    for text, expected in [
        ("DELETE l[2], l[2] FROM t WHERE k = 0", [0, 1, 4]),
        ("DELETE l[0], l[1] FROM t WHERE k = 0 IF EXISTS", [1, 3, 4]),
        ("DELETE l[2], l[2] FROM t USING TIMESTAMP 0 WHERE k = 0", [0, 1, 2, 3, 4]),
        (f"BEGIN BATCH {delete}; {delete} APPLY BATCH", [0, 1, 3, 4]),
        ("UPDATE t SET l[1] = null, l[1] = 9 WHERE k = 0", [0, 9, 3, 4]),
        ("UPDATE t SET l[1] = 20, l[1] = 10 WHERE k = 0", [0, 20, 2, 3, 4]),
        ("UPDATE t SET l = [9] + l, l[0] = 50 WHERE k = 0", [50, 0, 1, 2, 3, 4]),
        ("UPDATE t SET l = l + [7], l = l - [7, 0] WHERE k = 0", [1, 2, 3, 4]),
    ]:
        session.execute("TRUNCATE t")
        session.execute("INSERT INTO t (k, l) VALUES (0, [0, 1, 2, 3, 4]) USING TIMESTAMP 1")
        session.execute(text)
        claim(list(session.execute("SELECT l FROM t")) == [(expected,)], text, list(session.execute("SELECT l FROM t")))
    claim("list has size 3" in str(error_of(session, "DELETE l[3], l[3] FROM t WHERE k = 0")), "the second index is out of bounds")
    session.execute("UPDATE t SET a = {'::ffff:1.2.3.4', '1.2.3.4', '::1.2.3.4', '::ffff:102:305'} WHERE k = 0")
    shown = session.execute("SELECT toJson(a), toJson(blobAsInet(0x00000000000000000000ffff01020304)) FROM t").one()
    claim(shown == ('["0:0:0:0:0:0:102:304", "1.2.3.4", "1.2.3.5"]', '"1.2.3.4"'), "a mapped address is its IPv4 address", shown)


if __name__ == "__main__":
    main(
        limits_hold_across_batches,
        a_slow_scan_returns_no_empty_page,
        stale_index_entries_are_deleted,
        stale_index_entries_go_without_a_lookup,
        list_edits_and_addresses_are_as_in_cassandra,
        cluster=DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": "1"}),
    )
