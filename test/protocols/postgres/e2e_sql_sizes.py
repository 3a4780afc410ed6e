#!/usr/bin/env python3
"""Transactions that stream their writes, statements that spill to disk, and ALTER TABLE beside writers.

A small work_mem makes small data large."""

import contextlib
import io
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster

ROWS = 4000  # several times what 64 kB hold
MANY = "SELECT md5(g::text) FROM generate_series(1, 12000, 2) g"
SPILLING = (
    "SELECT DISTINCT k, b FROM w ORDER BY 1, 2",
    "SELECT DISTINCT ON (k) k, id FROM w ORDER BY k DESC, s",
    *(
        f"SELECT k, id % 2 FROM w {operation} SELECT k + 200, 0 FROM w WHERE id % 7 > 0 "
        f"{operation} SELECT k, id % 2 FROM w WHERE id {rest} ORDER BY 1, 2"
        for operation, rest in (("UNION", "> 0"), ("EXCEPT", "< 20"), ("EXCEPT ALL", "< 20"))
    ),
    *(f"SELECT k FROM w {operation} SELECT k + 200 FROM w WHERE id < 2500 ORDER BY 1" for operation in ("INTERSECT", "INTERSECT ALL")),
    "SELECT g, count(DISTINCT k), sum(DISTINCT k), md5(string_agg(DISTINCT k::text, ',')), md5(string_agg(s, '' ORDER BY k DESC, id)) "
    "FROM (SELECT *, CASE WHEN id % 2 = 0 THEN 0 ELSE id END g FROM w) q GROUP BY g ORDER BY g",
    "WITH q AS MATERIALIZED (SELECT * FROM w) SELECT x.id, y.s FROM q x JOIN q y ON x.id = y.k ORDER BY 1, 2",
    "WITH RECURSIVE r AS (SELECT id, s, 0 n FROM w UNION ALL SELECT id, md5(s), n + 1 FROM r WHERE n < id % 3) TABLE r ORDER BY 1, 3",
    f"SELECT id, s IN ({MANY}), nullif(s, md5('7')) NOT IN ({MANY} UNION ALL SELECT NULL) FROM w ORDER BY id",
    "SELECT id, d IN (SELECT generate_series(1, 9000, 2)) FROM w WHERE id IN (SELECT generate_series(-9000, 9000, 2)) ORDER BY id",
    "SELECT id, dense_rank() OVER o, cume_dist() OVER o, sum(id) OVER o, count(*) FILTER (WHERE b) OVER (o RANGE 2 PRECEDING), "
    "min(s) OVER (o GROUPS BETWEEN 1 FOLLOWING AND 2 FOLLOWING), count(*) OVER () FROM w WINDOW o AS (ORDER BY k DESC) ORDER BY id",
    "SELECT id, lag(s, 1000) OVER o, lead(s, k, 'x') OVER o, ntile(7) OVER o, nth_value(s, 900) OVER o, max(s) OVER (o ROWS 3 PRECEDING) "
    "FROM w WINDOW o AS (PARTITION BY b ORDER BY s) ORDER BY id",
)


class SplittingCluster(SqlCluster):
    def __enter__(self):
        super().__enter__()
        try:
            wait_for("a node serves SQL", lambda: run("psql", "-X", *self.at("n1"), "-c", "SELECT 1", "postgres").code == 0)
            claim(self.coterie("shard", "limit", "postgres", "--split-bytes", "1MiB").code == 0, "shards split early")
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self


class Client:
    def __init__(self, demo, node, work_mem="64kB"):
        self.connection = demo.connect(node)
        self.connection.autocommit = True
        self(f"SET work_mem = '{work_mem}'")

    def __call__(self, text):
        """The rows, or else the command tag, or else the SQLSTATE."""
        with self.connection.cursor() as cursor:
            try:
                cursor.execute(text)
            except psycopg2.Error as error:
                return error.pgcode
            return cursor.fetchall() if cursor.description else cursor.statusmessage

    def expect(self, text, wanted):
        got = self(text)
        claim(got == wanted, f"{text} gives {wanted}", got)

    def copy(self, table, rows):
        text = "".join("\t".join(map(str, row)) + "\n" for row in rows)
        self.connection.cursor().copy_expert(f"COPY {table} FROM STDIN", io.StringIO(text))


def new_table(client, name):
    client.expect(f"CREATE TABLE {name} (id int PRIMARY KEY, n int, code text UNIQUE)", "CREATE TABLE")
    client.copy(name, ((n, 0, f"c{n}") for n in range(1, ROWS + 1)))


@contextlib.contextmanager
def repeated(*works):
    """Calls each again and again in a thread of its own, until the block ends."""
    stop = threading.Event()

    def loop(work):
        while not stop.wait(0.005):
            work()

    with ThreadPoolExecutor(len(works)) as pool:
        running = [pool.submit(loop, work) for work in works]
        try:
            yield
        finally:
            stop.set()
        for one in running:
            one.result()


def streamed_writes_are_isolated(demo):
    a, b = Client(demo, "n1"), Client(demo, "n2")
    new_table(a, "t")
    a("BEGIN")
    a.expect("UPDATE t SET n = n + 1", f"UPDATE {ROWS}")
    a.expect("UPDATE t SET n = n + 1 WHERE id % 2 = 0", f"UPDATE {ROWS // 2}")
    a.expect("DELETE FROM t WHERE id <= 1000", "DELETE 1000")
    a.expect("SELECT count(*), sum(n) FROM t", [(3000, 4500)])
    a.expect("SELECT id, n FROM t ORDER BY id DESC LIMIT 2", [(4000, 2), (3999, 1)])
    a.expect("SELECT n FROM t WHERE code = 'c2000' FOR UPDATE", [(2,)])
    b.expect("SELECT count(*), sum(n) FROM t", [(ROWS, 0)])
    b.expect("SELECT n FROM t WHERE code = 'c1'", [(0,)])
    b.expect("SELECT n FROM t WHERE id = 1001 FOR UPDATE NOWAIT", "55P03")
    with ThreadPoolExecutor(1) as pool:
        waiter = pool.submit(b, "UPDATE t SET n = n + 10 WHERE id = 1001 RETURNING n")
        a.expect("COMMIT", "COMMIT")
        claim(waiter.result() == [(11,)], "a writer waits for the commit, and sees it", waiter.result())
    b.expect("SELECT count(*), sum(n) FROM t", [(3000, 4510)])


def streamed_writes_are_atomic(demo):
    a, b = Client(demo, "n1"), Client(demo, "n3")
    new_table(a, "u")
    a.expect("INSERT INTO u SELECT 5000 + g, 0, 'd' || g % 3000 FROM generate_series(0, 3000) g", "23505")
    a.expect("UPDATE u SET n = 1 / (id - 3900)", "22012")
    for end, answer in (("ROLLBACK", "ROLLBACK"), ("PREPARE TRANSACTION 'large'", "54000")):
        a("BEGIN")
        a.expect("UPDATE u SET n = 7", f"UPDATE {ROWS}")
        a.expect(end, answer)
        a("ROLLBACK")
    b.expect("SELECT count(*), sum(n) FROM u", [(ROWS, 0)])
    a("BEGIN")
    a.expect("UPDATE u SET n = 1", f"UPDATE {ROWS}")
    a.expect("SAVEPOINT s; UPDATE u SET n = 2; ROLLBACK TO s; RELEASE s; SELECT sum(n) FROM u", [(ROWS,)])
    a.expect("COMMIT", "COMMIT")
    a.expect("INSERT INTO u SELECT id + 10000, n, code || 'x' FROM u", f"INSERT 0 {ROWS}")
    a.expect("UPDATE u SET id = id + 100000", f"UPDATE {2 * ROWS}")
    b.expect("SELECT count(*), sum(n), min(id), max(id) FROM u", [(2 * ROWS, 2 * ROWS, 100_001, 110_000 + ROWS)])


def no_update_is_lost(demo):
    """After its first flush a transaction locks rows only as it changes them."""
    a, b, c = Client(demo, "n1"), Client(demo, "n2"), Client(demo, "n3")
    new_table(a, "v")
    a("CREATE TABLE filler (id int)")
    done = []

    def write():
        done.append(b(f"UPDATE v SET n = n + 1 WHERE id = {random.randint(ROWS // 2, ROWS)}"))

    def read():
        got = c("SELECT count(*) FROM v WHERE n >= 1000000")
        if got not in ([(0,)], [(ROWS,)]):
            claim(False, "a reader sees all of the update or nothing", got)

    with repeated(write, read):
        a("BEGIN; INSERT INTO filler SELECT generate_series(1, 6000)")
        a.expect("UPDATE v SET n = n + 1000000", f"UPDATE {ROWS}")
        a.expect("COMMIT", "COMMIT")
    claim(set(done) == {"UPDATE 1"}, "the other writer succeeds", set(done))
    a.expect("SELECT sum(n) FROM v", [(ROWS * 1_000_000 + len(done),)])


def statements_spill(demo):
    small, large = Client(demo, "n1"), Client(demo, "n1", "256MB")
    large("""CREATE TABLE w AS SELECT g AS id, nullif(g * 7919 % 1500, 5) AS k, md5(g::text) AS s, g / 3.0 AS d, g::float8 / 7 AS f,
             g % 2 = 0 AS b, g * interval '1 day -1 second' AS i, ARRAY[[g, NULL], [-g, 1]] AS a FROM generate_series(1, 3000) g""")
    for ordered, text in (
        (True, "SELECT *, row_to_json(w)::text FROM w ORDER BY k DESC, s"),
        (True, "SELECT row_to_json(r)::text FROM (SELECT w AS r FROM w ORDER BY s OFFSET 0) q"),
        (False, "SELECT k, count(*), sum(id), min(id) FROM w GROUP BY k"),
        (False, "SELECT k + 1, count(DISTINCT b), sum(d) FILTER (WHERE b), array_agg(s ORDER BY id)::text FROM w GROUP BY k + 1"),
        (False, "SELECT k, b, grouping(k, b), count(*) FROM w GROUP BY CUBE (k, b)"),
        (False, "SELECT x.id, y.s FROM w x JOIN w y ON x.k = y.k + 700"),
        (False, "SELECT x.id, y.s FROM w x FULL JOIN w y ON x.k = y.k + 700 AND x.id < y.id"),
        (False, "SELECT id, rank() OVER (PARTITION BY k % 100 ORDER BY s) FROM w"),
        (True, "SELECT s FROM w ORDER BY k, id LIMIT 900"),
        *((True, text) for text in SPILLING),
    ):
        got, wanted = small(text), large(text)
        same = got == wanted if ordered else sorted(map(repr, got)) == sorted(map(repr, wanted))
        claim(len(wanted) > 800 and same, f"{text} is the same on disk as in memory", str(got)[:300])
    pid = next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == "n1")

    def spill_files():
        with contextlib.suppress(FileNotFoundError):
            return [name for name in map(os.readlink, Path(f"/proc/{pid}/fd").iterdir()) if "/spill-" in name]
        return spill_files()

    small("BEGIN; DECLARE c CURSOR FOR SELECT * FROM w ORDER BY s; FETCH c")
    claim([name.endswith("(deleted)") for name in spill_files()] == [True], "a sort has one file, without a name", spill_files())
    small("COMMIT")
    wait_for("the file is closed", lambda: not spill_files())


def index_entries_are_sorted_on_disk(demo):
    """CREATE INDEX and a large DELETE write their entries in key order, after all rows."""
    a, rows = Client(demo, "n1"), [(n, n * 7919 % 5000, None if n % 5 == 0 else -n) for n in range(10_000)]
    a("CREATE TABLE sorted (id int PRIMARY KEY, code int, one int)")
    a.copy("sorted", [(n, code, r"\N" if one is None else one) for n, code, one in rows])
    a.expect("CREATE UNIQUE INDEX ON sorted (code)", "23505")
    a.expect("CREATE INDEX ON sorted (code); CREATE UNIQUE INDEX ON sorted (one)", "CREATE INDEX")
    a.expect("ANALYZE sorted", "ANALYZE")
    query = f"SELECT * FROM sorted WHERE code IN ({', '.join(map(str, range(0, 5000, 49)))})"
    claim("sorted_code_idx" in str(a(f"EXPLAIN {query}")), "the query uses the index")
    found = [row for row in rows if row[1] % 49 == 0]
    for end in ("ROLLBACK", "COMMIT"):
        claim(sorted(a(query)) == found, "the index has every row")
        a.expect("BEGIN; DELETE FROM sorted WHERE id % 3 > 0", "DELETE 6666")
        claim(sorted(a(query)) == [row for row in found if row[0] % 3 == 0], "the index has the rows that are left")
        a.expect(end, end)
    a.expect("INSERT INTO sorted SELECT g, -1, -g FROM generate_series(0, 9999) g WHERE g % 3 > 0", "INSERT 0 6666")
    claim(sorted(a(query)) == [row for row in found if row[0] % 3 == 0], "no old entry leads to a new row")


def lists_and_ranges_use_an_index(demo):
    a = Client(demo, "n1")
    a("CREATE TABLE ranged (id int PRIMARY KEY, up int, down int); CREATE INDEX ON ranged (up); CREATE INDEX ON ranged (down DESC)")
    a("INSERT INTO ranged SELECT g, nullif(g % 50, 0), nullif(g % 47, 0) FROM generate_series(1, 1000) g")
    a("ANALYZE ranged")
    for column in ("up", "down"):
        for test in ("{0} IN (7, 3, 7, NULL)", "{0} = ANY ('{{}}')", "{0} BETWEEN 3 AND 5", "{0} > 45 AND {0} < 99", "{0} BETWEEN 5 AND 3"):
            query, scanned = (f"SELECT * FROM ranged WHERE {test.format(value)}" for value in (column, f"{column} + 0"))
            claim(f"ranged_{column}_idx" in str(a(f"EXPLAIN {query}")), f"{query} uses the index")
            for order in ("id", "id DESC LIMIT 3", f"{column}, id LIMIT 30"):
                a.expect(f"{query} ORDER BY {order}", a(f"{scanned} ORDER BY {order}"))
        plan = str(a(f"EXPLAIN SELECT * FROM ranged WHERE {column} BETWEEN 3 AND 40 ORDER BY id LIMIT 3"))
        claim("Sort" not in plan, "a few of many rows in key order need no sort", plan)
    a.expect("UPDATE ranged SET up = up + 1 WHERE up BETWEEN 3 AND 5", "UPDATE 60")
    a.expect("DELETE FROM ranged WHERE up IN (3, 6)", "DELETE 40")


def alter_table_finishes_beside_writers(demo):
    a, b, c = Client(demo, "n1", "256MB"), Client(demo, "n2"), Client(demo, "n3")
    new_table(a, "x")
    a("CREATE TABLE parent (id int PRIMARY KEY, n int); INSERT INTO parent VALUES (1, 0); ALTER TABLE x ADD p int DEFAULT 1")
    alone, in_blocks = [], []

    def write_alone():
        alone.append(b(f"UPDATE x SET n = n + 1 WHERE id = {random.randint(1, ROWS)}"))

    def write_in_block():
        update = c(f"BEGIN; UPDATE x SET n = n + 1 WHERE id = {random.randint(1, ROWS)}")
        in_blocks.append((update, c("COMMIT")))

    with repeated(write_alone, write_in_block):
        for change in ("ALTER n SET NOT NULL", "ADD CHECK (n >= 0)", "ALTER n TYPE bigint", "ADD FOREIGN KEY (p) REFERENCES parent"):
            a.expect(f"ALTER TABLE x {change}", "ALTER TABLE")
    claim(set(alone) == {"UPDATE 1"}, "single statements find their rows", set(alone))
    claim(set(in_blocks) == {("UPDATE 1", "COMMIT")}, "transaction blocks wait and commit", set(in_blocks))
    a.expect("SELECT sum(n) FROM x", [(alone.count("UPDATE 1") + in_blocks.count(("UPDATE 1", "COMMIT")),)])


def a_dead_coordinator_leaves_nothing(demo):
    a, b = Client(demo, "n1"), Client(demo, "n2")
    new_table(b, "y")
    a("BEGIN")
    a.expect("UPDATE y SET n = 1", f"UPDATE {ROWS}")
    claim(demo.coterie("fault", "kill", "n1").code == 0, "its node is killed")
    b.expect("SELECT sum(n) FROM y", [(0,)])
    b.expect("UPDATE y SET n = n + 2", f"UPDATE {ROWS}")
    b.expect("SELECT sum(n) FROM y", [(2 * ROWS,)])


if __name__ == "__main__":
    main(
        streamed_writes_are_isolated,
        streamed_writes_are_atomic,
        no_update_is_lost,
        index_entries_are_sorted_on_disk,
        lists_and_ranges_use_an_index,
        statements_spill,
        alter_table_finishes_beside_writers,
        a_dead_coordinator_leaves_nothing,
        cluster=SplittingCluster(),
    )
