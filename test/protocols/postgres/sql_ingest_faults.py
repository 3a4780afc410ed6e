#!/usr/bin/env python3
"""Bulk loads by sorted blocks while nodes are killed, a replica lags or a disk is full, and drawn loads against a model."""

import contextlib
import io
import random
import re
import shutil
import tempfile
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2

from demo_cluster import claim, does, fill_disks, main, skip, small_disks, wait_for
from golden.loopback import isolate
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_ingest import COLUMNS, InterruptedRows, copy, lines, records, serving
from protocols.postgres.e2e_sql_sizes import Client

ROWS = 150_000  # several files for the rows, and several for an index
WHOLE = [(ROWS, sum(range(ROWS)))]
NOTHING = [(0, None)]


def connect(demo, node="n1"):
    def attempt():
        with contextlib.suppress(psycopg2.OperationalError):
            return Client(demo, node, "1MB")  # ordered rows are sent while the COPY goes on

    return wait_for(f"{node} serves SQL", attempt)


def contents(demo, table, node="n1"):
    """The count and the sum of the keys, which the table and its index on `code` must agree on."""
    def attempt():
        client = connect(demo, node)
        seen = [client(f"SELECT count(*), sum(id) FROM {table}"),
                client(f"SET enable_seqscan = off; SELECT count(*), sum(id) FROM {table} WHERE code >= 0")]
        return all(isinstance(one, list) for one in seen) and seen

    by_rows, by_index = wait_for(f"{table} can be read", attempt)
    claim(by_rows == by_index, f"{table} agrees with its index", by_rows, by_index)
    return by_rows


def create(client, table):
    client.expect(f"CREATE TABLE {table} {COLUMNS}; CREATE INDEX ON {table} (code)", "CREATE INDEX")


def crash(demo, *names):
    """By SIGKILL."""
    for action in ("kill", "restart"):
        for name in names:
            does(demo, "fault", action, name)


class RowsWithFault(io.StringIO):
    """Runs `fault` after two thirds of the rows, once some of them are in files."""

    def __init__(self, demo, fault):
        text = lines(range(ROWS))
        super().__init__(text)
        self.demo, self.fault, self.due, self.before = demo, fault, len(text) * 2 // 3, records(demo)["ingested"]

    def read(self, size=-1):
        if self.fault and self.tell() >= self.due:
            wait_for("a file is ingested", lambda: records(self.demo)["ingested"] > self.before)
            self.fault, fault = None, self.fault
            fault()
        return super().read(size)


def one_node_is_killed_during_and_after_loads():
    with SqlCluster(nodes=1) as demo:
        create(serving(demo), "t")
        claim(copy(connect(demo), "t", RowsWithFault(demo, lambda: crash(demo, "n1"))) is not None, "the COPY is cut off")
        claim(contents(demo, "t") == NOTHING, "nothing of it is left")
        claim(copy(connect(demo), "t", lines(range(ROWS))) is None, "the same rows are loaded again")
        crash(demo, "n1")
        claim(contents(demo, "t") == WHOLE, "an acknowledged COPY survives")
        client = connect(demo)
        client.expect("CREATE TABLE twin AS TABLE t; CREATE INDEX ON twin (code)", "CREATE INDEX")
        # The log is replayed over the files, and must not bring these rows back.
        client.expect("DELETE FROM twin WHERE id >= 1000", f"DELETE {ROWS - 1000}")
        crash(demo, "n1")
        claim(contents(demo, "twin") == [(1000, sum(range(1000)))], "a later DELETE survives")
        client, before = connect(demo), records(demo)["ingested"]
        with ThreadPoolExecutor(1) as pool:
            rewrite = pool.submit(client, "ALTER TABLE t ALTER code TYPE bigint")
            wait_for("the rewrite has ingested a file", lambda: records(demo)["ingested"] > before or rewrite.done())
            crash(demo, "n1")
        claim(contents(demo, "t") == WHOLE, "an interrupted rewrite loses nothing")


def fetch(demo, node, port_and_path):
    with urllib.request.urlopen(f"http://{demo.nodes[node]['address']}:{port_and_path}", timeout=60) as response:
        return response.read().decode()


def replicas_are_killed_and_catch_up():
    """The fillers have to lengthen the log of the shard with the blocks, so the tables share one."""
    with SqlCluster(nodes=3, environment={"COTERIE_WAL_SEGMENT_BYTES": "1MiB"}, table_shards=0) as demo:
        client = serving(demo)
        for victim in ("n2", "n3"):
            create(connect(demo), victim)
            error = copy(connect(demo), victim, RowsWithFault(demo, lambda victim=victim: crash(demo, victim)))
            claim(error is None or error.pgcode == "40001", f"a COPY outlasts {victim}, or can be repeated", error)
            claim(contents(demo, victim) == (NOTHING if error else WHOLE), "it is whole or gone")
        create(client, "missed")
        does(demo, "fault", "kill", "n3")
        wait_for("a write without n3", lambda: client("CREATE TABLE IF NOT EXISTS ticks (n int)") == "CREATE TABLE")
        claim(copy(client, "missed", lines(range(ROWS))) is None, "COPY without n3")
        for number in range(5):  # a log is kept for eight segments
            client.expect(f"CREATE TABLE filler{number} AS SELECT repeat('x', 1000) FROM generate_series(1, 6000)", "SELECT 6000")
        for archived in demo.directory.glob("n[12]/**/log-archive/*"):  # a cache, from which n3 would get the old entries
            archived.unlink()
        does(demo, "fault", "restart", "n3")
        installed = re.compile(r"^coterie_snapshots_installed_total [1-9]", re.M)
        wait_for("n3 installs a snapshot", lambda: installed.search(fetch(demo, "n3", "2379/metrics")), seconds=45)
        does(demo, "status", "--wait", "healthy", "--patience", "150s")
        before = records(demo, "n3")["ingested"]
        client.expect("CREATE TABLE later AS TABLE missed; CREATE INDEX ON later (code); INSERT INTO ticks VALUES (2)", "INSERT 0 1")
        wait_for("n3 has caught up", lambda: records(demo, "n3")["ingested"] > before + 1.8 * ROWS)
        # Only n3 is left, so `recover` reads its own copy.
        for name in ("n1", "n2"):
            does(demo, "fault", "kill", name)
        wait_for("the loss of the majority is noticed", lambda: demo.coterie("status").code == 6)
        saved = demo.coterie("recover", demo.path / "saved", "--yes")
        claim(saved.code in (0, 8), "recover saves the database", saved)
        for name in ("n1", "n2"):
            does(demo, "fault", "restart", name)
        does(demo, "status", "--wait", "healthy", "--patience", "150s")
        does(demo, "backup", "restore", demo.path / "saved", "--keyspace", "postgres", "--replace")
        claim(contents(demo, "missed") == WHOLE, "the lagging replica has every row")


def a_disk_fills_during_a_load():
    settings = {"COTERIE_WAL_SEGMENT_BYTES": "32MiB", "COTERIE_DISK_RESERVE": "48MiB", "COTERIE_REACTORS": "1"}
    with tempfile.TemporaryDirectory(prefix="coterie-full-") as home, small_disks(Path(home), ["n1"], 400) as disks:
        if disks is None:
            skip("a full disk, since this user cannot mount a file system")
            return
        with SqlCluster(nodes=1, directory=Path(home), environment=settings) as demo:
            def free():
                (disks["n1"] / "filler").unlink()
                wait_for("the node finds space", lambda: "disk_full" not in demo.conditions("n1"))

            client = serving(demo)
            create(client, "refused")
            rows = InterruptedRows(lines(range(ROWS)), connect(demo), lambda: fill_disks(demo, disks.values(), 40))
            error = copy(client, "refused", rows)
            claim(error is not None and error.pgcode == "53100", "a load is refused within the reserve", error)
            claim(contents(demo, "refused") == NOTHING, "nothing of it is left")
            free()
            claim(copy(client, "refused", lines(range(ROWS))) is None, "it succeeds once there is space")
            claim(contents(demo, "refused") == WHOLE, "and is whole")


def with_an_engine_disk(case):
    """The engine has a disk of its own here, so commands are committed to the log and only files find no space."""
    with SqlCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}) as demo:
        create(serving(demo), "t")
        does(demo, "fault", "kill", "n1")
        engine = demo.directory / "n1/groups"
        saved = engine.rename(demo.path / "groups")
        with small_disks(engine.parent, [engine.name], 200) as disks:
            if disks is None:
                skip("a full disk, since this user cannot mount a file system")
                return
            shutil.copytree(saved, engine, dirs_exist_ok=True)
            does(demo, "fault", "restart", "n1")
            case(demo, connect(demo), engine)


@contextlib.contextmanager
def filled(disk, left_bytes):
    (disk / "filler").write_bytes(bytes(shutil.disk_usage(disk).free - left_bytes))
    try:
        yield
    finally:
        (disk / "filler").unlink()


def a_file_waits_for_space():
    def case(demo, client, engine):
        client.expect("SET work_mem = '64MB'", "SET")
        with ThreadPoolExecutor(1) as pool, filled(engine, 128 << 10):
            load = pool.submit(copy, client, "t", lines(range(ROWS)))
            wait_for("the node says that the file waits", lambda: "ingest.part" in fetch(demo, "n1", "7070/status"), seconds=60)
        error = load.result()
        claim(error is None or error.pgcode == "53100", "the load goes on, or is refused", error)
        claim(contents(demo, "t") == (NOTHING if error else WHOLE), "it is whole or gone")
        wait_for("the condition ends", lambda: "disk_full" not in demo.conditions("n1"))
        client.expect("TRUNCATE t", "TRUNCATE TABLE")
        claim(copy(client, "t", lines(range(ROWS))) is None and contents(demo, "t") == WHOLE, "the next load succeeds")

    with_an_engine_disk(case)


def a_conversion_without_space_lets_deletes_pass():
    def case(demo, client, engine):
        client.expect("BEGIN", "BEGIN")
        claim(copy(client, "t", lines(range(ROWS))) is None, "COPY")
        with filled(engine, 128 << 10):
            client.expect("COMMIT", "COMMIT")
            wait_for("the conversion finds no space", lambda: "disk_full" in demo.conditions("n1"))
            client.expect("DELETE FROM t WHERE id = 7", "DELETE 1")
            before = records(demo)["ingested"]
        wait_for("with space, the run is converted", lambda: records(demo)["ingested"] > before + ROWS)
        claim(contents(demo, "t") == [(ROWS - 1, sum(range(ROWS)) - 7)], "only that row is gone")

    with_an_engine_disk(case)


def first_violation(rows):
    seen = set()
    for row in rows:
        for constraint, value in (("t_pkey", row[0]), ("t_code_key", row[1])):
            if value is not None and (constraint, value) in seen:
                return constraint
            seen.add((constraint, value))
    return None


def drawn_loads_agree_with_a_model():
    """Tiny knobs make many runs and blocks of a few hundred rows."""
    for seed in (1, 2, 3):
        draw = random.Random(seed)
        with SqlCluster(nodes=1, environment={"COTERIE_KNOB_SEED": str(seed)}) as demo:
            client = serving(demo)
            for number in range(25):
                count = draw.randrange(50, 600)
                rows = list(zip(draw.sample(range(5000), count), draw.sample(range(5000), count), strict=True))
                rows = [(key, None if draw.random() < 0.1 else code) for key, code in (sorted(rows) if draw.random() < 0.3 else rows)]
                for extra in range(draw.choice((0, 0, 1, 3))):
                    key, code = draw.choice(rows)
                    rows.insert(draw.randrange(count), draw.choice(((key, 5000 + extra), (5000 + extra, code), (key, code))))
                client("DROP TABLE IF EXISTS t")
                define = "CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE); CREATE INDEX ON t ((code % 7))"
                begin = draw.choice((f"BEGIN; {define}", f"BEGIN; {define}; SAVEPOINT s",
                                     f"BEGIN; {define}; COMMIT; BEGIN; SAVEPOINT s",
                                     f"BEGIN ISOLATION LEVEL REPEATABLE READ; {define}"))
                client(begin)
                error = copy(client, "t", "".join(f"{key}\t{code}\n" for key, code in rows).replace("None", "\\N"))
                wanted = first_violation(rows)
                claim((error and error.diag.constraint_name) == wanted, f"load {number} of seed {seed} violates {wanted}", error)
                if error and "SAVEPOINT" in begin:
                    rows, error = rows[:1], None
                    client.expect("ROLLBACK TO s", "ROLLBACK")
                    client.copy("t", [(key, "\\N" if code is None else code) for key, code in rows])
                client.expect("COMMIT", "ROLLBACK" if error else "COMMIT")
                if not error:
                    client.expect("SELECT * FROM t ORDER BY id", sorted(rows))
                    coded = sorted((row for row in rows if row[1] is not None), key=lambda row: row[1])
                    client.expect("SET enable_seqscan = off; SELECT * FROM t WHERE code >= 0 ORDER BY code", coded)
                    client.expect("SELECT count(*) FROM t WHERE code % 7 = 3", [(sum(code % 7 == 3 for _, code in coded),)])


if __name__ == "__main__":
    isolate()
    main(one_node_is_killed_during_and_after_loads, replicas_are_killed_and_catch_up, a_disk_fills_during_a_load, a_file_waits_for_space,
         a_conversion_without_space_lets_deletes_pass, drawn_loads_agree_with_a_model)
