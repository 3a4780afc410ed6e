#!/usr/bin/env python3
"""PostgreSQL's own programs and Debian's driver, unmodified, against three nodes of which one is killed meanwhile."""

import collections
import contextlib
import random
import re
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
import psycopg2.extras

from demo_cluster import DemoCluster, claim, main, run, wait_for
from protocols.http.e2e_ranges import connect

ACCOUNTS = 100_000  # pgbench's, at scale 1
HOT_CLIENTS, HOT_ROWS, HOT_TURNS = 16, 100, 60


class SqlCluster(DemoCluster):
    def at(self, name):
        return ["-h", self.nodes[name]["address"], "-U", "postgres"]

    def psql(self, name, *commands, stdin="", code=0):
        words = [word for command in commands for word in ("-c", command)]
        done = run("psql", "-X", "-v", "ON_ERROR_STOP=1", *self.at(name), *words, "postgres", stdin=stdin)
        claim(done.code == code, f"psql {commands} at {name}", done)
        return done.out + done.err

    def connect(self, name, **more):
        return psycopg2.connect(host=self.nodes[name]["address"], user="postgres", dbname="postgres", **more)


def psql_describes_and_copies(demo):
    demo.psql("n1", "CREATE TABLE fruit (id int PRIMARY KEY, name text NOT NULL, price numeric(8,2))",
              "CREATE INDEX fruit_name ON fruit (name)")
    copied = demo.psql("n2", "COPY fruit FROM STDIN", stdin="1\tapple\t0.50\n2\tpear\\ttree\t\\N\n\\.\n")
    claim("COPY 2" in copied, "rows come from the client", copied)
    for command, words in {
            "\\d": ["fruit", "table"],
            "\\d fruit": ["integer", "not null", "numeric(8,2)", '"fruit_pkey" PRIMARY KEY', '"fruit_name"'],
            "\\dt": ["fruit"],
            "\\di": ["fruit_name", "fruit_pkey"],
            "\\du": ["postgres", "Superuser"]}.items():
        shown = demo.psql("n3", command)
        for word in words:
            claim(word in shown, f"{command} shows {word}", shown)
    csv = demo.psql("n3", "COPY (SELECT * FROM fruit ORDER BY id) TO STDOUT (FORMAT csv, HEADER)")
    claim(csv == "id,name,price\n1,apple,0.50\n2,pear\ttree,\n", "rows go to the client", csv)
    refused = demo.psql("n1", "SELECT nosuch FROM fruit", code=1)
    claim('column "nosuch" does not exist' in refused and "^" in refused, "errors have their place", refused)


def pgbench_runs_without_a_node(demo):
    """All its clients change the same row. Locks do not outlast leaders, which change on a loaded machine: hence the retries."""
    made = run("pgbench", *demo.at("n1"), "-i", "-q", "postgres", timeout=300)
    claim(made.code == 0, "pgbench makes its tables", made)
    for mode, victim in (("simple", None), ("extended", "n3"), ("prepared", None)):
        if victim:
            claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
            write = "UPDATE pgbench_branches SET filler = 'x'"
            wait_for("a write after it", lambda: run("psql", "-X", *demo.at("n1"), "-c", write, "postgres").code == 0)
        done = run("pgbench", *demo.at("n1"), "-n", "-M", mode, "-c", 4, "-t", 5, "--max-tries=100", "postgres", timeout=300)
        claim(done.code == 0 and "20/20" in done.out, f"pgbench -M {mode}", done)
        if victim:
            claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} comes back")
    sums = demo.psql("n2", "SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(delta) FROM pgbench_history) AND "
                     "(SELECT sum(bbalance) FROM pgbench_branches) = (SELECT sum(tbalance) FROM pgbench_tellers)")
    claim(" t\n" in sums, "what was moved is all there", sums)


def psycopg2_works(demo):
    with demo.connect("n1") as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE note (id serial PRIMARY KEY, at timestamptz, tags text[], body jsonb)")
        rows = [("2024-02-29 12:00+00", ["a", None], psycopg2.extras.Json({"n": n})) for n in range(200)]
        psycopg2.extras.execute_values(cursor, "INSERT INTO note (at, tags, body) VALUES %s RETURNING id", rows, page_size=50)
        cursor.execute("SELECT at, tags, body FROM note WHERE id = %s", (1,))
        at, tags, body = cursor.fetchone()
        claim((at.isoformat(), tags, body) == ("2024-02-29T12:00:00+00:00", ["a", None], {"n": 0}), "values both ways", at, tags, body)
    with demo.connect("n2") as connection:
        with connection.cursor("some") as cursor:  # DECLARE and FETCH
            cursor.itersize = 30
            cursor.execute("SELECT id FROM note ORDER BY id")
            claim([row[0] for row in cursor] == list(range(1, 201)), "rows by a cursor")
    connection = demo.connect("n2", options="-c application_name=e2e")
    with connection.cursor() as cursor:
        cursor.execute("SHOW application_name")
        claim(cursor.fetchone() == ("e2e",), "settings of the start-up packet")
        try:
            cursor.execute("INSERT INTO note (id) VALUES (1)")
            claim(False, "a duplicate is refused")
        except psycopg2.errors.UniqueViolation as error:
            claim(error.diag.constraint_name == "note_pkey", "with the constraint's name", error.diag.constraint_name)
        connection.rollback()
        ended = threading.Event()

        def cancel():
            while not ended.wait(1):  # the first may come before the statement
                connection.cancel()
        canceller = threading.Thread(target=cancel)
        canceller.start()
        try:
            cursor.execute("SELECT pg_sleep(500)")
            claim(False, "a statement is cancelled")
        except psycopg2.errors.QueryCanceled:
            pass
        finally:
            ended.set()
            canceller.join()
        connection.rollback()
    connection.close()


def sessions_share(demo):
    """Locks and notifications reach sessions at other nodes; types and functions are everybody's, temporary tables are not."""
    one, other = demo.connect("n1"), demo.connect("n2")
    one.autocommit = other.autocommit = True
    with one.cursor() as here, other.cursor() as there:
        def ask(cursor, text):
            cursor.execute(text)
            return cursor.fetchone()[0]
        here.execute("CREATE TYPE size AS ENUM ('small', 'large')")
        here.execute("CREATE TABLE shirt (id int PRIMARY KEY, fits size)")
        here.execute("CREATE FUNCTION larger(size) RETURNS boolean LANGUAGE sql AS 'SELECT $1 > ''small'''")
        there.execute("INSERT INTO shirt VALUES (1, 'large'), (2, 'small')")
        claim(ask(there, "SELECT id FROM shirt WHERE larger(fits)") == 1, "types and functions at another node")
        here.execute("CREATE TEMP TABLE shirt AS SELECT 7 AS id")
        claim((ask(here, "SELECT id FROM shirt"), ask(there, "SELECT count(*) FROM shirt")) == (7, 2), "a table of one's own")
        claim(ask(here, "SELECT pg_try_advisory_lock(42)") is True, "a lock is taken")
        claim(ask(there, "SELECT pg_try_advisory_lock(42)") is False, "and is so at another node")
        there.execute("LISTEN news")
        here.execute("BEGIN; NOTIFY news, 'first'; SELECT pg_notify('news', 'second'); COMMIT")

        def heard():
            other.poll()
            return [note.payload for note in other.notifies] == ["first", "second"]
        wait_for("notifications come by themselves", heard)
    one.close()
    with other.cursor() as there:
        there.execute("SET lock_timeout = '60s'; SELECT pg_advisory_lock(42)")
    other.close()
    shown = demo.psql("n3", "CREATE USER reader PASSWORD 'x'", "GRANT SELECT ON shirt TO reader", "\\du", "\\dp shirt", "\\dT")
    for word in ("CREATE ROLE", "GRANT", "reader", "reader=r/postgres", "size"):
        claim(word in shown, f"psql shows {word}", shown)


def the_past_is_read(demo):
    """Rows and tables as they were then, at any node; nobody changes anything there."""
    one, other = demo.connect("n1"), demo.connect("n2")
    one.autocommit = other.autocommit = True
    here, there = one.cursor(), other.cursor()
    here.execute("CREATE TABLE price (item text PRIMARY KEY, cents int); INSERT INTO price VALUES ('tea', 100)")
    here.execute("SELECT clock_timestamp()::text, pg_sleep(0.01)")
    then = here.fetchone()[0]
    here.execute("UPDATE price SET cents = 120")
    here.execute("SELECT clock_timestamp()::text, pg_sleep(0.01)")
    later = here.fetchone()[0]
    here.execute("DROP TABLE price")
    for at, cents in ((then, 100), (later, 120)):
        there.execute("SET coterie.as_of = %s", (at,))
        there.execute("SELECT cents FROM price WHERE item = 'tea'")
        claim(there.fetchone() == (cents,), "a row as it was", at, cents)
    for text in ("UPDATE price SET cents = 1", "SELECT * FROM price FOR UPDATE", "CREATE TABLE more (id int)"):
        try:
            there.execute(text)
            claim(False, "the past stays", text)
        except psycopg2.errors.ReadOnlySqlTransaction:
            pass
    there.execute("RESET coterie.as_of")
    try:
        there.execute("SELECT cents FROM price")
        claim(False, "the table is gone now")
    except psycopg2.errors.UndefinedTable:
        pass
    one.close()
    other.close()


def time_is_up(demo):
    """Who waits for a row does so as long as it has said, also with a statement of its own; who keeps rows to itself, too."""
    demo.psql("n1", "CREATE TABLE seat (id int PRIMARY KEY, guest text)", "INSERT INTO seat VALUES (1, NULL)")
    holder, other = demo.connect("n1"), demo.connect("n2")
    other.autocommit = True
    holder.cursor().execute("SET idle_in_transaction_session_timeout = '60s'; SELECT * FROM seat FOR UPDATE")

    def refused(*texts):
        with other.cursor() as cursor:
            for text in texts[:-1]:
                cursor.execute(text)
            try:
                cursor.execute(texts[-1])
                return cursor.statusmessage
            except psycopg2.Error as error:
                return error.pgcode
            finally:
                cursor.execute("ROLLBACK; RESET ALL")
    change = "UPDATE seat SET guest = 'b' WHERE id = 1"
    for words, state in ((("SET lock_timeout = '300ms'", change), "55P03"),
                         (("SET lock_timeout = '300ms'", "BEGIN", change), "55P03"),
                         (("SET statement_timeout = '300ms'", change), "57014"),
                         (("SET statement_timeout = '300ms'", "BEGIN", change), "57014"),
                         (("SET statement_timeout = '300ms'", "SELECT pg_sleep(60)"), "57014")):
        found = refused(*words)
        claim(found == state, "it ends in time", words, found)
    canceller = threading.Timer(1, other.cancel)
    canceller.start()
    found = refused(change)
    canceller.join()
    claim(found == "57014", "who waits can be cancelled", found)
    holder.cursor().execute("SET idle_in_transaction_session_timeout = '1s'")
    claim(refused(change) == "UPDATE 1", "who forgets its transaction loses it")
    try:
        holder.cursor().execute("SELECT 1")
        claim(False, "its connection is over")
    except psycopg2.Error as error:
        claim(error.pgcode in ("25P03", None), "and it is told why", error.pgcode)
    other.close()


def a_large_transaction_is_streamed(demo):
    """More than a coordinator buffers, also with a rollback to a savepoint from before that."""
    demo.psql("n1", "CREATE TABLE heap (id int, text text)")
    insert = "INSERT INTO heap SELECT g, repeat('x', 1000000) FROM generate_series(1, 70) g"
    told = demo.psql("n2", "BEGIN", "SAVEPOINT s", insert, "ROLLBACK TO s", "SELECT 'rows: ' || count(*) FROM heap", "COMMIT")
    claim("INSERT 0 70" in told and "rows: 0" in told, "the rows are rolled back", told)
    demo.psql("n2", insert)
    told = demo.psql("n3", "SELECT 'bytes: ' || sum(length(text)) FROM heap", "DROP TABLE heap")
    claim("bytes: 70000000" in told, "only the committed rows are there", told)


def too_much_is_refused(demo):
    """Each gets a code of PostgreSQL's, or its connection ends; the node stays, and so does its memory."""
    address, draw = demo.nodes["n3"]["address"], random.Random(1)
    pid = next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == "n3")
    start = b"\0\3\0\0user\0postgres\0\0"
    start = struct.pack(">I", len(start) + 4) + start
    for sent in (draw.randbytes(100_000), start + draw.randbytes(100_000), start + b"Q\0\0\0\x20SELECT", b"\x7f\xff\xff\xff",
                 start + b"Q" + struct.pack(">I", 1 << 30) + bytes(1 << 20)):
        with socket.create_connection((address, 5432), timeout=60) as raw, contextlib.suppress(ConnectionError):
            raw.sendall(sent)
            raw.shutdown(socket.SHUT_WR)
            while raw.recv(1 << 16):
                pass
    connection = demo.connect("n3")
    connection.autocommit = True
    for what, text in (("10,000 levels", "SELECT " + "(1+" * 10_000 + "1" + ")" * 10_000), ("10,000 terms", "SELECT 1" + "+1" * 10_000),
                       ("100,000 parameters", "PREPARE many AS SELECT " + "+".join(f"${n}" for n in range(1, 100_001))),
                       ("a gigabyte", "SELECT repeat('x', 1 << 30)"),
                       ("a million rows", "SELECT count(*) FROM (VALUES " + ",".join(f"({n})" for n in range(1_000_000)) + ") v")):
        try:
            connection.cursor().execute(text)
            code = "done"
        except psycopg2.Error as error:
            code = error.pgcode
        peak = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[1]) >> 10
        print(f"        {what}: {code}, {peak} MiB at most", flush=True)
        claim(code in ("done", "42601", "53200", "54000", "54001") and peak < 2048, f"{what}: it is answered", code, peak)
    connection.close()


def hot_rows_are_changed(demo):
    """Serializable transactions that change two of a hundred rows each: who comes later waits, and hardly anybody is sent back."""
    demo.psql("n1", "CREATE TABLE hot (id int PRIMARY KEY, n int)", f"INSERT INTO hot SELECT g, 0 FROM generate_series(1, {HOT_ROWS}) g")
    counts = collections.Counter()

    def change(number):
        draw, connection = random.Random(number), demo.connect(f"n{number % 3 + 1}")
        connection.set_session(isolation_level="SERIALIZABLE")
        with connection.cursor() as cursor:
            for _ in range(HOT_TURNS):
                try:
                    for row in draw.sample(range(1, HOT_ROWS + 1), 2):
                        cursor.execute("UPDATE hot SET n = n + 1 WHERE id = %s", (row,))
                    connection.commit()
                    counts["committed"] += 1
                except (psycopg2.errors.SerializationFailure, psycopg2.errors.DeadlockDetected):
                    connection.rollback()
                    counts["sent back"] += 1
        connection.close()
    clients = [threading.Thread(target=change, args=(number,)) for number in range(HOT_CLIENTS)]
    for client in clients:
        client.start()
    for client in clients:
        client.join()
    claim(sum(counts.values()) == HOT_CLIENTS * HOT_TURNS, "every transaction is answered", counts)
    claim(counts["sent back"] * 100 < counts["committed"], "less than one in a hundred is sent back", counts)
    total = demo.psql("n2", "COPY (SELECT sum(n) FROM hot) TO STDOUT").strip()
    claim(int(total) == 2 * counts["committed"], "each counts once", total, counts)


def keys_change_with_rows(demo):
    """Buyers take from a key of Redis and note that in a table, while Redis's own clients add to it: nothing is made or lost."""
    keys = connect(demo, "n2", "postgres")
    one = lambda text: demo.psql("n1", f"COPY (SELECT ({text})::text) TO STDOUT").strip()
    demo.psql("n1", "CREATE TABLE sold (id int PRIMARY KEY, rest int)", "SELECT redis('HSET', 'stock', 'lamps', 100)")
    buy = "INSERT INTO sold VALUES (%s, redis('HINCRBY', 'stock', 'lamps', -1)::int)"

    def buyer(number):
        connection = demo.connect(f"n{number + 1}")
        connection.autocommit = True  # so nobody is sent back
        for turn in range(30):
            connection.cursor().execute(buy, (number * 100 + turn,))
            keys.hincrby("stock", "lamps", 2)
        connection.close()
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(buyer, range(3)))
    claim((int(keys.hget("stock", "lamps")), one("SELECT count(*) FROM sold")) == (190, "90"), "each counts once", keys.hgetall("stock"))
    serializable = "BEGIN ISOLATION LEVEL SERIALIZABLE"
    demo.psql("n3", buy % 0, code=1)
    demo.psql("n3", serializable, buy % 1000, "ROLLBACK")
    demo.psql("n3", serializable, buy % 1000, "SAVEPOINT s", buy % 1001, "SELECT redis('SET', 'k', 1)", "ROLLBACK TO s", "COMMIT")
    claim((int(keys.hget("stock", "lamps")), keys.get("k")) == (189, None), "what is taken back of rows is so of keys", keys.hgetall("stock"))
    shown = demo.psql("n1", "SELECT redis('HGETALL', 'stock'), redis('GET', 'k') IS NULL AS nil")
    claim('["lamps","189"] | t' in shown, "lists are JSON, nil is NULL", shown)
    for why, *commands in (("WRONGTYPE", "SELECT redis('INCR', 'stock')"), ("no command on keys", "SELECT redis('FLUSHDB')"),
                           ("no command on keys", "SELECT redis('BLPOP', 'k', 0)"), ("wrong number", "SELECT redis('GET')"),
                           ("is null", "SELECT redis('GET', NULL)"), ("needs a serializable", "BEGIN", buy % 2000),
                           ("read-only", serializable + " READ ONLY", "SELECT redis('SET', 'k', 1)")):
        claim(why in (said := demo.psql("n1", *commands, code=1)), f"refused: {why}", said)


def all_of_it():
    with SqlCluster() as demo:
        wait_for("a node serves SQL", lambda: run("psql", "-X", *demo.at("n1"), "-c", "SELECT 1", "postgres").code == 0)
        psql_describes_and_copies(demo)
        psycopg2_works(demo)
        sessions_share(demo)
        the_past_is_read(demo)
        time_is_up(demo)
        a_large_transaction_is_streamed(demo)
        too_much_is_refused(demo)
        hot_rows_are_changed(demo)
        keys_change_with_rows(demo)
        pgbench_runs_without_a_node(demo)


if __name__ == "__main__":
    main(all_of_it)
