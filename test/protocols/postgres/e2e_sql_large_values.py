#!/usr/bin/env python3
"""Rows that are stored in chunks: through the protocol, dumps, backups, change feeds and views."""

import hashlib
import io
import json
import random

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sizes import Client

SIZE = 4_000_000  # more than a log entry holds
LENGTHS = "SELECT length(body), right(body, 2) FROM document ORDER BY id"


def serving(demo, node):
    wait_for("a node serves SQL", lambda: run("psql", "-X", *demo.at(node), "-c", "SELECT 1", "postgres").code == 0)
    return Client(demo, node, "256MB")


def rows_are_changed_and_followed(demo):
    a, b = serving(demo, "n1"), Client(demo, "n2")
    a.expect(f"CREATE TABLE document AS SELECT 1 AS id, repeat('a', {SIZE}) AS body", "SELECT 1")
    a.expect("ALTER TABLE document ADD PRIMARY KEY (id)", "ALTER TABLE")
    position = demo.coterie("feed", "postgres", "--from", "start", "--count", "1").out.split("\t")[0]
    made = demo.coterie("view", "create", "sizes", "--from", "postgres", "--as", "SELECT id, length(body) AS bytes FROM document")
    claim(made.code == 0, "a view is created", made)
    a.expect(f"INSERT INTO document VALUES (2, '{'b' * SIZE}')", "INSERT 0 1")
    a.expect("BEGIN; SAVEPOINT s; UPDATE document SET body = body || 'x'; ROLLBACK TO s; COMMIT", "COMMIT")
    b.expect("BEGIN; UPDATE document SET body = body || 'y' WHERE id = 2; ROLLBACK", "ROLLBACK")
    b.expect("UPDATE document SET body = body || id", "UPDATE 2")
    b.expect(LENGTHS, [(SIZE + 1, "a1"), (SIZE + 1, "b2")])
    fed = demo.coterie("feed", "postgres", "--from", position, "--count", "3", "--output", "json")
    changes = [json.loads(line) for line in fed.out.splitlines()]
    wanted = [(None, {"id": 2, "body": "b" * SIZE}),
              *(({"id": n, "body": c * SIZE}, {"id": n, "body": c * SIZE + str(n)}) for n, c in ((1, "a"), (2, "b")))]
    claim([(one["before"], one["after"]) for one in changes] == wanted, "the feed has whole rows", fed.err, len(changes))
    wait_for("the view has the rows", lambda: str(SIZE + 1) in demo.coterie("view", "get", "sizes", "2").out)


def rows_are_restored(demo):
    for words in (("create", demo.path / "backup", "--keyspace", "postgres"),
                  ("restore", demo.path / "backup", "--keyspace", "postgres", "--as", "restored")):
        done = demo.coterie("backup", *words)
        claim(done.code == 0, f"backup {words[0]}", done)
    demo.psql("n3", "CREATE DATABASE loaded")
    dump = run("pg_dump", *demo.at("n3"), "postgres")
    loaded = run("psql", "-X", "-v", "ON_ERROR_STOP=1", *demo.at("n3"), "loaded", stdin=dump.out)
    claim(dump.code == 0 and loaded.code == 0, "a dump is loaded", dump.err, loaded.err)
    for database in ("restored", "loaded"):
        shown = run("psql", "-XAt", *demo.at("n3"), "-c", LENGTHS, database)
        claim(shown.out.split() == [f"{SIZE + 1}|a1", f"{SIZE + 1}|b2"], f"the rows are {database}", shown)


def the_largest_value_is_stored(demo):
    a, b = serving(demo, "n1"), Client(demo, "n2")
    value = random.Random(1).randbytes(64 << 20)
    a.expect("CREATE TABLE blob (id int PRIMARY KEY, body bytea)", "CREATE TABLE")
    sent = b"PGCOPY\n\xff\r\n\0" + bytes(8) + b"\0\2\0\0\0\4\0\0\0\1" + len(value).to_bytes(4) + value + b"\xff\xff"
    a.connection.cursor().copy_expert("COPY blob FROM STDIN (FORMAT binary)", io.BytesIO(sent), 1 << 20)
    b.expect("SELECT md5(body) FROM blob", [(hashlib.md5(value).hexdigest(),)])
    b.expect("DELETE FROM blob", "DELETE 1")


if __name__ == "__main__":
    main(rows_are_changed_and_followed, rows_are_restored, the_largest_value_is_stored, cluster=SqlCluster(stable_leaders=True))
