#!/usr/bin/env python3
"""An outbox publishes each committed insert with its inserted values and in its order, as Debezium does from PostgreSQL's log."""

import io
import json

import psycopg2

from demo_cluster import DemoCluster, claim, does, main, run, wait_for


class Outbox:
    """A table, and the view that publishes it to a topic of the same name."""

    def __init__(self, demo, name, rest=""):
        self.demo, self.name, self.seen = demo, name, set()
        self.cursor = connect(demo)
        self.run(f"CREATE TABLE @ (id int PRIMARY KEY, payload text, aggregatetype text DEFAULT '@', aggregateid text) {rest}")

    def create_view(self):
        does(self.demo, "view", "create", self.name, "--from", "postgres", "--mode", "outbox", "--as",
             f"SELECT id, aggregatetype, aggregateid, right(payload, 20) AS payload FROM {self.name}")

    def run(self, *statements):
        for statement in statements:
            self.cursor.execute(statement.replace("@", self.name))

    def warnings(self, *statements):
        self.cursor.connection.notices.clear()
        self.run(*statements)
        return "".join(self.cursor.connection.notices)

    def publishes(self, wanted, why):
        """Delivery is at least once, so only the first record with each payload counts."""
        wait_for("the outbox has caught up", lambda: self.demo.coterie("view", "show", self.name, "--after", "now").code == 0)
        read = run("kcat", "-b", f"{self.demo.nodes['n1']['address']}:9092", "-C", "-t", f"outbox.event.{self.name}",
                   "-o", "beginning", "-e", "-q")
        new = [payload for payload in dict.fromkeys(read.out.split()) if payload not in self.seen]
        self.seen.update(new)
        claim(read.code == 0 and new == wanted, why, len(new), new[:20], read.err)


def connect(demo, dbname="postgres"):
    connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname=dbname)
    connection.autocommit = True
    return connection.cursor()


def transactions(box):
    for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"):
        tag = level.split()[0]
        box.run(f"BEGIN ISOLATION LEVEL {level}", f"INSERT INTO @ VALUES (2, '{tag}1'), (1, '{tag}2')", "DELETE FROM @", "COMMIT")
        box.publishes([f"{tag}1", f"{tag}2"], f"rows that their transaction deletes, at {level}")
    box.run("BEGIN", "INSERT INTO @ VALUES (1, 'inserted')", "UPDATE @ SET payload = 'updated'", "COMMIT", "UPDATE @ SET id = 2",
            "BEGIN", "DELETE FROM @", "INSERT INTO @ VALUES (2, 'again')", "COMMIT",
            "INSERT INTO @ VALUES (2, 'conflict'), (3, 'upserted') ON CONFLICT (id) DO UPDATE SET payload = excluded.payload",
            "MERGE INTO @ USING (VALUES (4)) v(n) ON id = n WHEN NOT MATCHED THEN INSERT VALUES (n, 'merged')")
    box.publishes(["inserted", "again", "upserted", "merged"], "every insert, and no update")
    box.run("BEGIN", "INSERT INTO @ VALUES (5, 'aborted')", "ROLLBACK",
            "BEGIN", "INSERT INTO @ VALUES (5, 'kept')", "SAVEPOINT s", "INSERT INTO @ VALUES (6, 'undone')", "ROLLBACK TO s",
            "INSERT INTO @ VALUES (6, 'released')", "RELEASE s", "DELETE FROM @", "COMMIT")
    box.publishes(["kept", "released"], "nothing that is rolled back")
    for end in ("ROLLBACK", "COMMIT"):
        box.run("BEGIN", f"INSERT INTO @ VALUES (1, '{end}')", "DELETE FROM @", "PREPARE TRANSACTION 'p'", f"{end} PREPARED 'p'")
    box.publishes(["COMMIT"], "a prepared transaction, if it commits")


def schema_changes(box):
    box.run("BEGIN", "INSERT INTO @ VALUES (1, 'truncated')", "TRUNCATE @", "INSERT INTO @ VALUES (1, 'refilled')",
            "UPDATE @ SET payload = 'rewritten'", "ALTER TABLE @ ALTER id TYPE bigint", "COMMIT", "DELETE FROM @")
    box.publishes(["truncated", "refilled"], "TRUNCATE loses no insert, and a rewrite adds none")
    box.run("SELECT reloptions FROM pg_class WHERE relname = '@'")
    claim(box.cursor.fetchall() == [(None,)], "a dump has no trace of the view")


def large_writes(box):
    payloads = [f"copied{n}" for n in range(12_000)]
    box.run("BEGIN")
    box.cursor.copy_from(io.StringIO("".join(f"{n}\t{one}\n" for n, one in enumerate(payloads))), box.name, columns=("id", "payload"))
    box.run("INSERT INTO @ VALUES (-1, repeat('x', 1500000))", "DELETE FROM @", "COMMIT")
    box.publishes([*payloads, "x" * 20], "a large transaction with a large row")


def restart(box):
    box.run("BEGIN", "INSERT INTO @ VALUES (1, 'before')", "DELETE FROM @", "COMMIT")
    does(box.demo, "fault", "kill", "n1")
    does(box.demo, "fault", "restart", "n1")
    wait_for("the node is back", lambda: box.demo.ready("n1"))
    box.publishes(["before"], "an insert just before a crash")


def partitions(demo):
    box = Outbox(demo, "parted", "PARTITION BY RANGE (id)")
    box.run("CREATE TABLE low PARTITION OF @ FOR VALUES FROM (0) TO (10)", "INSERT INTO @ VALUES (0, 'existing')",
            "BEGIN", "INSERT INTO low VALUES (1, 'unlogged')")
    box.create_view()
    state = None
    try:
        box.run("COMMIT")
    except psycopg2.Error as error:
        state = error.pgcode
    claim(state == "40001", "an insert from before the view cannot commit unpublished", state)
    box.run("CREATE TABLE high (aggregateid text, aggregatetype text, payload text, id int NOT NULL)",
            "ALTER TABLE @ ATTACH PARTITION high DEFAULT",
            "BEGIN", "INSERT INTO @ VALUES (11, 'high'), (1, 'low')", "INSERT INTO low VALUES (2, 'direct')", "DELETE FROM @", "COMMIT")
    box.publishes(["existing", "high", "low", "direct"], "the inserts of all partitions")
    does(demo, "view", "drop", box.name)
    claim(box.warnings("INSERT INTO @ VALUES (1, 'between')") == "", "a dropped view leaves no log")
    box.create_view()
    box.run("BEGIN", "INSERT INTO @ VALUES (2, 'later')", "DELETE FROM @", "COMMIT")
    box.publishes(["between", "later"], "a view that is dropped and created again")


def rebuilds(demo):
    box = Outbox(demo, "stalled")
    box.create_view()
    box.run("INSERT INTO @ VALUES (1, 'first'); DELETE FROM @")
    box.publishes(["first"], "an insert before the stall")
    box.run("ALTER TABLE @ RENAME payload TO body", "INSERT INTO @ VALUES (1, 'waiting'); DELETE FROM @", "ALTER TABLE @ ADD note text",
            "ALTER TABLE @ RENAME body TO payload")
    box.publishes(["waiting"], "a rebuild publishes the deleted rows that the view could not read")
    claim("view rebuild stalled" in box.warnings("ALTER TABLE @ RENAME TO former"), "a table that leaves its outbox warns")
    box.run("CREATE TABLE @ (LIKE former INCLUDING ALL)")
    does(demo, "view", "rebuild", box.name)
    claim(box.warnings("INSERT INTO @ VALUES (1, 'replaced'); DELETE FROM @") == "", "an ordinary insert does not warn")
    box.publishes(["replaced"], "an insert into the table that has taken the name")
    does(demo, "keyspace", "drop", box.name, "--yes")
    wait_for("a log without a view warns", lambda: "keeps growing" in box.warnings("INSERT INTO @ VALUES (1, 'orphan'); DELETE FROM @"))
    claim(box.warnings('ALTER TABLE @ RESET (coterie_outbox."@")', "INSERT INTO @ VALUES (1)") == "", "RESET stops that log")


def records(demo, topic):
    read = run("kcat", "-b", f"{demo.nodes['n1']['address']}:9092", "-C", "-t", topic, "-o", "beginning", "-e", "-q")
    claim(read.code == 0, f"{topic} is read", read)
    return read.out.split()


def await_backlog(demo, keyspace):
    def jobs():
        return json.loads(demo.admin_request("n1", "/jobs?all=1"))["jobs"]
    wait_for(f"the relay of {keyspace} has a backlog",
             lambda: any(job["subject"] == f"relay of {keyspace}" and job["backlog"] for job in jobs()), evidence=jobs)


def started_outbox(demo, name):
    box = Outbox(demo, name)
    box.create_view()
    box.run("INSERT INTO @ VALUES (0, '0')")
    box.publishes(["0"], "the outbox has its topic")
    return box


def drops_deliver_first():
    with DemoCluster(nodes=1) as demo:
        kept, lost, admin = started_outbox(demo, "kept"), started_outbox(demo, "lost"), connect(demo)
        does(demo, "stream", "create", "direct", "--partitions", 1)
        for name in ("patient", "hasty", "unused"):
            admin.execute(f"CREATE DATABASE {name}")
        with demo.jobs_paused("streams"):
            for box in (kept, lost):
                box.run("INSERT INTO @ VALUES (1, '1')")
                await_backlog(demo, box.name)
            kept.run("INSERT INTO @ SELECT n, n FROM generate_series(2, 99) n")  # these wait in the table
            for name in ("patient", "hasty"):
                connect(demo, name).execute(f"SELECT coterie.publish('direct', '{name}')")
            for words in (("view", "drop", "kept"), ("keyspace", "drop", "patient", "--yes"),
                          ("keyspace", "replace", "patient", "--with", "unused", "--yes")):
                done = demo.coterie(*words)
                claim(done.code != 0 and "not yet delivered" in done.err and "--force" in done.err, f"{words} is refused", done)
            does(demo, "view", "drop", "lost", "--force")
            does(demo, "keyspace", "drop", "hasty", "--yes", "--force", "--keep-grants")
            does(demo, "keyspace", "drop", "unused", "--yes")
        wait_for("the view can be dropped", lambda: demo.coterie("view", "drop", "kept").code == 0)
        wait_for("the keyspace can be dropped", lambda: demo.coterie("keyspace", "drop", "patient", "--yes").code == 0)
        claim(records(demo, "outbox.event.kept") == [str(n) for n in range(100)], "the view has published all its rows")
        claim("patient" in records(demo, "direct"), "the database's record is delivered")


def refused_records_are_listed():
    with DemoCluster(nodes=1) as demo:
        box = started_outbox(demo, "refused")
        with demo.jobs_paused("streams"):
            box.run("INSERT INTO @ VALUES (1, 'orphan')")
            await_backlog(demo, box.name)
            does(demo, "stream", "drop", "outbox.event.refused")
        view = connect(demo, box.name)

        def undelivered():
            view.execute("SELECT destination, convert_from(value, 'UTF8') FROM coterie.undelivered()")
            return view.fetchall()
        listed = wait_for("the record is listed", undelivered)
        claim(listed == [("outbox.event.refused", "orphan")], "the view's keyspace lists it", listed)
        box.run("INSERT INTO @ VALUES (2, 'next')")
        box.publishes(["next"], "the view goes on")
        view.execute("SELECT coterie.redeliver()")
        wait_for("it is sent again", lambda: records(demo, "outbox.event.refused") == ["next", "orphan"])


def a_keyspace_without_quorum_can_be_dropped():
    with DemoCluster(nodes=3) as demo:
        wait_for("version 12 is active", lambda: json.loads(demo.admin_request("n1", "/status"))["active_version"] >= 12)
        does(demo, "keyspace", "create", "frail", "--replication", "raft", "--partition", "range", "--replicas", 1)
        replica, = json.loads(demo.admin_request("n1", "/keyspaces/frail"))["shards"][0]["replicas"]
        does(demo, "fault", "kill", replica["name"])
        demo.settled(without=replica["name"])
        does(demo, "keyspace", "drop", "frail", "--yes")
        claim("frail" not in does(demo, "keyspace", "list"), "it is gone without --force")


def outboxes():
    with DemoCluster(nodes=1) as demo:
        box = Outbox(demo, "letters")
        box.create_view()
        transactions(box)
        schema_changes(box)
        large_writes(box)
        partitions(demo)
        rebuilds(demo)
        restart(box)


main(outboxes, drops_deliver_first, refused_records_are_listed, a_keyspace_without_quorum_can_be_dropped)
