#!/usr/bin/env python3
"""Bulk loads by sorted blocks: their engine writes, duplicates, rollbacks, concurrent sessions, feeds, restores and splits."""

import io
import json
import random
import re
import urllib.request

import psycopg2

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sizes import Client

ROWS = 60_000
FEW = 6_000  # enough for blocks, but not for files
COUNTER = re.compile(r"^coterie_engine_(written|ingested)_records_total (\S+)$", re.M)
COLUMNS = "(id int PRIMARY KEY, code int, note text)"


def serving(demo, work_mem="256MB"):
    def upgraded():
        try:
            return Client(demo, "n1")("CREATE TEMP TABLE probe (a int[]); CREATE INDEX ON probe USING gin (a)") == "CREATE INDEX"
        except psycopg2.OperationalError:
            return False

    wait_for("the cluster has version 11", upgraded)
    return Client(demo, "n1", work_mem)


def lines(ids):
    return "".join(f"{n}\t{n * 7919 % 100_003}\tnote number {n:012}\n" for n in ids)


def copy(client, table, source):
    """None, or the error."""
    try:
        client.connection.cursor().copy_expert(f"COPY {table} FROM STDIN", io.StringIO(source) if isinstance(source, str) else source)
    except psycopg2.Error as error:
        return error
    return None


def shuffled(count):
    return random.Random(count).sample(range(count), count)


def records(demo, node="n1"):
    with urllib.request.urlopen(f"http://{demo.nodes[node]['address']}:2379/metrics", timeout=60) as response:
        return {kind: float(value) for kind, value in COUNTER.findall(response.read().decode())}


def costs(demo, what, step, ingested):
    """For each row: so many records in files, and next to none in the memtable."""
    before = records(demo)
    step()
    # A conversion goes on after the commit, and must not count for the next step.
    wait_for(f"{what} is converted", lambda: sum(records(demo).values()) - sum(before.values()) >= ingested * ROWS)
    each = {kind: (value - before.get(kind, 0)) / ROWS for kind, value in records(demo).items()}
    claim(ingested - 0.15 <= each["ingested"] <= ingested + 0.01 and each["written"] <= 0.15,
          f"{what} ingests {ingested} records for each row", each)


def each_row_is_written_once(demo):
    a = serving(demo)

    def copy_into_new_table():
        a.expect(f"BEGIN; CREATE TABLE fresh {COLUMNS}", "CREATE TABLE")
        claim(copy(a, "fresh", lines(shuffled(ROWS))) is None, "COPY into a new table")
        a.expect("COMMIT", "COMMIT")

    costs(demo, "COPY into a new table", copy_into_new_table, 1)
    for text, tag, ingested in (("CREATE TABLE twin AS TABLE fresh", f"SELECT {ROWS}", 1),
                                ("CREATE UNIQUE INDEX fresh_code ON fresh (code)", "CREATE INDEX", 1),
                                ("REINDEX INDEX fresh_code", "REINDEX", 1),
                                ("CREATE INDEX ON twin USING gin ((ARRAY[code, -1 - id % 5, code]))", "CREATE INDEX", 2),
                                ("ALTER TABLE fresh ALTER code TYPE bigint", "ALTER TABLE", 2)):
        costs(demo, text, lambda text=text, tag=tag: a.expect(text, tag), ingested)
    a.expect(f"CREATE TABLE empty {COLUMNS}", "CREATE TABLE")
    # Each replica converts the committed intents into versions.
    costs(demo, "COPY into an empty table", lambda: claim(copy(a, "empty", lines(range(ROWS))) is None, "COPY"), 2)
    a("SET enable_seqscan = off")
    a.expect("SELECT count(*), sum(id) FROM fresh WHERE code >= 0", [(ROWS, sum(range(ROWS)))])
    a.expect("SELECT count(*) FROM twin WHERE ARRAY[code, -1 - id % 5, code] @> '{-3}'", [(ROWS // 5,)])
    a.expect("SELECT count(*) FROM (TABLE empty EXCEPT TABLE twin) different", [(0,)])
    a.expect("SELECT count(*) FROM empty", [(ROWS,)])


def connect_to(demo, client, database):
    client.connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname=database)
    client.connection.autocommit = True


def a_restore_ingests_and_splits_ahead(demo):
    a = serving(demo)
    a.expect("CREATE DATABASE saved", "CREATE DATABASE")
    connect_to(demo, a, "saved")
    a.expect(f"CREATE TABLE t AS SELECT g AS id, repeat('x', 200) AS body FROM generate_series(1, {ROWS}) g", f"SELECT {ROWS}")
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "saved")
    does(demo, "keyspace", "create", "restored", "--replication", "raft", "--partition", "range")
    # The table fills more than three quarters of a shard, but no shard becomes large enough to split by itself.
    does(demo, "shard", "limit", "restored", "--split-bytes", "16MiB", "--merge", "no")
    shards = len(does(demo, "shard", "list", "restored").splitlines())
    # With a rate, it sends one request at a time. A block that was overtaken would split the shard again, or copy the later rows.
    restore = "backup", "restore", demo.path / "backup", "--keyspace", "saved", "--as", "restored", "--rate", "1GiB"
    costs(demo, "a restore", lambda: does(demo, *restore), 1)
    claim(len(does(demo, "shard", "list", "restored").splitlines()) == shards + 1, "the restore has split its shard")
    connect_to(demo, a, "restored")
    a.expect("SELECT count(*), sum(id) FROM t", [(ROWS, sum(range(ROWS + 1)))])
    a.connection.close()


def the_first_duplicate_is_reported(demo):
    """PostgreSQL 15 gives the same states, constraints and keys. With 64 kB, ordered rows are sent in several rounds, and others are
    merged from a file."""
    a = serving(demo, "64kB")
    a.expect(f"CREATE TABLE twice {COLUMNS}; CREATE UNIQUE INDEX twice_code ON twice (code)", "CREATE INDEX")
    a.expect("CREATE UNIQUE INDEX twice_note ON twice (note)", "CREATE INDEX")
    few = lines(shuffled(FEW))
    same_id, same_code, same_note = "7\t-1\tx\n", "-2\t7919\ty\n", "-3\t-3\tnote number 000000000002\n"
    for number, (source, constraint, key) in enumerate((
            (lines([*range(ROWS), 5]), "twice_pkey", "(id)=(5)"), (lines([*shuffled(ROWS), 5]), "twice_pkey", "(id)=(5)"),
            (few + lines([900, 5, 900, 4000]), "twice_pkey", "(id)=(900)"), (few + same_code, "twice_code", "(code)=(7919)"),
            (few + same_id + same_code, "twice_pkey", "(id)=(7)"), (few + same_code + same_id, "twice_code", ""),
            (few + same_note + same_code, "twice_note", "(note)=(note number 000000000002)"))):
        a("BEGIN; TRUNCATE twice" if number % 2 else "BEGIN")
        error = copy(a, "twice", source)
        claim(error is not None and (error.pgcode, error.diag.constraint_name, error.diag.table_name, error.diag.schema_name) ==
              ("23505", constraint, "twice", "public") and key in error.pgerror, f"load {number} violates {constraint} {key}", error)
        a("ROLLBACK")
        a.expect("SELECT count(*) FROM twice", [(0,)])
    claim(copy(a, "twice", lines([*range(0, ROWS, 2), *range(1, 999, 2)]) + "-1\t\\N\tx\n-2\t\\N\ty\n") is None, "NULLs differ")
    a.expect("SELECT count(*) FROM twice", [(ROWS // 2 + 499 + 2,)])
    a.expect("CREATE UNIQUE INDEX ON twice (left(note, 22))", "23505")


def a_load_is_part_of_its_transaction(demo):
    a, b = serving(demo, "64kB"), serving(demo)
    a.expect(f"CREATE TABLE loaded {COLUMNS}; CREATE INDEX ON loaded (code)", "CREATE INDEX")
    a.expect("BEGIN; SAVEPOINT s", "SAVEPOINT")
    claim(copy(a, "loaded", lines(range(FEW))) is None, "COPY under a savepoint")
    a.expect("SELECT count(*) FROM loaded", [(FEW,)])
    b.expect("SELECT count(*) FROM loaded", [(0,)])
    a.expect("ROLLBACK TO s; COMMIT", "COMMIT")
    b.expect("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM loaded", [(0,)])
    a("BEGIN")
    claim(copy(a, "loaded", lines(range(FEW))) is None, "COPY once more")
    a.expect("DELETE FROM loaded WHERE id < 10; COMMIT", "COMMIT")
    b.expect("SELECT count(*) FROM loaded", [(0,)])
    b.expect("INSERT INTO loaded VALUES (-1, 0, ''); COMMIT; SELECT count(*) FROM loaded WHERE code >= 0", [(FEW - 9,)])
    b.expect(f"CREATE TABLE prepared {COLUMNS}", "CREATE TABLE")
    b("BEGIN")
    claim(copy(b, "prepared", lines(range(FEW))) is None, "COPY before PREPARE")
    b.expect("PREPARE TRANSACTION 'load'", "PREPARE TRANSACTION")
    b.expect("COMMIT PREPARED 'load'", "COMMIT PREPARED")


class InterruptedRows(io.StringIO):
    """Runs `step` once the server has begun to load."""

    def __init__(self, text, observer, step):
        super().__init__(text)
        self.observer, self.step = observer, step

    def read(self, size=-1):
        data = super().read(size)
        if not data and self.step:
            wait_for("rows are loaded", lambda: self.observer("SELECT 1 FROM pg_stat_progress_copy WHERE tuples_processed > 0"))
            self.step, step = None, self.step
            step()
        return data


def writers_go_on_beside_a_load(demo):
    a, b = serving(demo), serving(demo)
    for table, key, state, count in (("beside", 5, None, FEW + 1), ("against", 6, "23505", 1)):
        a.expect(f"CREATE TABLE {table} {COLUMNS}", "CREATE TABLE")
        insert = f"INSERT INTO {table} VALUES ({key}, 0, '')"
        rows = InterruptedRows(lines(range(0, 2 * FEW, 2)), b, lambda insert=insert: b.expect(insert, "INSERT 0 1"))
        error = copy(a, table, rows)
        claim((error and error.pgcode) == state, f"COPY beside the key {key} ends with {state}", error)
        b.expect(f"SELECT count(*) FROM {table}", [(count,)])


def feeds_and_views_get_each_row(demo):
    a = serving(demo)
    a.expect("CREATE DATABASE fed", "CREATE DATABASE")
    connect_to(demo, a, "fed")
    a.expect(f"CREATE TABLE t {COLUMNS}; CREATE TABLE mark (id int)", "CREATE TABLE")
    does(demo, "view", "create", "total", "--from", "fed", "--as", "SELECT id % 2 AS odd, count(*) AS n FROM t GROUP BY 1")
    a.expect("INSERT INTO mark VALUES (1)", "INSERT 0 1")
    position = does(demo, "feed", "fed", "--from", "start", "--count", "1").split("\t")[0]
    claim(copy(a, "t", lines(range(FEW))) is None, "COPY")
    fed = does(demo, "feed", "fed", "--from", position, "--count", FEW, "--output", "json")
    claim([json.loads(line)["after"]["id"] for line in fed.splitlines()] == list(range(FEW)), "the feed has one insert for each row")
    wait_for("the view has counted them", lambda: str(FEW // 2) in demo.coterie("view", "get", "total", "1").out)


def shards_are_split_ahead(demo):
    a = serving(demo)
    does(demo, "shard", "limit", "postgres", "--split-bytes", "32MiB", "--merge", "no")
    shards = len(does(demo, "shard", "list", "postgres").splitlines())
    a.expect("CREATE TABLE wide AS SELECT g AS id, repeat('x', 2000) AS body FROM generate_series(1, 10000) g", "SELECT 10000")
    claim(len(does(demo, "shard", "list", "postgres").splitlines()) > shards, "the load has split its shard")
    a.expect("SELECT count(*), sum(length(body)) FROM wide", [(10_000, 20_000_000)])


if __name__ == "__main__":
    main(each_row_is_written_once, a_restore_ingests_and_splits_ahead, the_first_duplicate_is_reported, a_load_is_part_of_its_transaction,
         writers_go_on_beside_a_load, feeds_and_views_get_each_row, shards_are_split_ahead,
         cluster=SqlCluster(nodes=1, table_shards=0))  # It counts engine writes, and the shards that a load splits off.
