#!/usr/bin/env python3
"""Debian's driver commits in two steps (PREPARE TRANSACTION): what is prepared outlives its client and its node, and any node ends it."""

import threading

import psycopg2

from demo_cluster import claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster


def ask(demo, name, text, *values):
    """The rows, or the SQLSTATE."""
    connection = demo.connect(name)
    connection.autocommit = True
    try:
        with connection.cursor() as cursor:
            cursor.execute(text, values)
            return cursor.fetchall() if cursor.description else cursor.statusmessage
    except psycopg2.Error as error:
        return error.pgcode
    finally:
        connection.close()


def prepare(demo, name, gid, *statements):
    """By the driver's own two steps; the connection ends with the first."""
    connection = demo.connect(name)
    connection.tpc_begin(connection.xid(42, gid, "e2e"))
    with connection.cursor() as cursor:
        for text in statements:
            cursor.execute(text)
    connection.tpc_prepare()
    connection.close()


def finish(demo, name, gid, commits):
    connection = demo.connect(name)
    found = [xid for xid in connection.tpc_recover() if xid.gtrid == gid]
    connection.rollback()  # tpc_recover begins a transaction
    claim(len(found) == 1, "what was prepared is listed", gid, found)
    (connection.tpc_commit if commits else connection.tpc_rollback)(found[0])
    connection.close()


def what_is_prepared_outlives_its_node(demo):
    demo.psql("n1", "CREATE TABLE account (id int PRIMARY KEY, cents int NOT NULL)", "INSERT INTO account VALUES (1, 100), (2, 100)",
              "CREATE TABLE receipt (account int REFERENCES account, text text)")
    prepare(demo, "n1", "move", "UPDATE account SET cents = cents - 30 WHERE id = 1", "UPDATE account SET cents = cents + 30 WHERE id = 2",
            "INSERT INTO receipt VALUES (1, 'thirty')")
    claim(demo.coterie("fault", "kill", "n1").code == 0, "n1 is killed")
    wait_for("it is read as it was", lambda: ask(demo, "n2", "SELECT cents FROM account ORDER BY id") == [(100,), (100,)])
    claim(ask(demo, "n3", "SELECT count(*) FROM receipt") == [(0,)], "nothing of it is seen")
    refused = ask(demo, "n2", "SET lock_timeout = '300ms'; UPDATE account SET cents = 0 WHERE id = 1")
    claim(refused == "55P03", "its rows are locked", refused)
    refused = ask(demo, "n2", "SELECT * FROM account WHERE id = 1 FOR UPDATE NOWAIT")
    claim(refused == "55P03", "and nobody else gets them", refused)
    refused = ask(demo, "n2", "ALTER TABLE account DROP COLUMN cents")
    claim(refused == "55006", "its tables stay", refused)
    finish(demo, "n3", "move", commits=True)
    claim(ask(demo, "n2", "SELECT cents FROM account ORDER BY id") == [(70,), (130,)], "it is committed as a whole")
    claim(ask(demo, "n3", "SELECT account, text FROM receipt") == [(1, "thirty")], "in all tables")
    claim(ask(demo, "n2", "SELECT gid FROM pg_prepared_xacts") == [], "and is over")
    claim(demo.coterie("fault", "restart", "n1").code == 0, "n1 comes back")


def others_wait_for_what_becomes_of_it(demo):
    prepare(demo, "n2", "one", "UPDATE account SET cents = cents + 1 WHERE id = 1")
    answers = []
    waiting = threading.Thread(target=lambda: answers.append(ask(demo, "n3", "UPDATE account SET cents = cents * 2 WHERE id = 1 RETURNING cents")))
    waiting.start()
    waiting.join(1)
    claim(not answers, "who wants its row waits", answers)
    finish(demo, "n3", "one", commits=True)
    waiting.join(60)
    claim(answers == [[(142,)]], "and sees what it has become", answers)
    prepare(demo, "n2", "child", "INSERT INTO receipt VALUES (2, 'more')")
    gone = threading.Thread(target=lambda: answers.append(ask(demo, "n3", "DELETE FROM account WHERE id = 2")))
    gone.start()
    gone.join(1)
    claim(len(answers) == 1, "who removes a row that it refers to waits, too", answers)
    finish(demo, "n2", "child", commits=False)
    gone.join(60)
    claim(answers[1:] == ["DELETE 1"], "it was rolled back: nothing refers to the row", answers)


def errors_are_postgresqls(demo):
    prepare(demo, "n1", "taken", "SELECT 1")
    connection = demo.connect("n1")
    connection.autocommit = True
    gid = ask(demo, "n1", "SELECT gid FROM pg_prepared_xacts")[0][0]
    with connection.cursor() as cursor:
        for begin, text, state in (("BEGIN", f"PREPARE TRANSACTION '{gid}'", "42710"), ("BEGIN", f"COMMIT PREPARED '{gid}'", "25001"),
                                   ("", "COMMIT PREPARED 'nosuch'", "42704"), ("", "ROLLBACK PREPARED 'nosuch'", "42704"),
                                   ("BEGIN", f"PREPARE TRANSACTION '{'x' * 200}'", "22023"),
                                   ("BEGIN; LISTEN news", "PREPARE TRANSACTION 'a'", "0A000"),
                                   ("BEGIN; CREATE TABLE more (id int)", "PREPARE TRANSACTION 'a'", "0A000"),
                                   ("BEGIN; CREATE TEMP TABLE own (id int)", "PREPARE TRANSACTION 'a'", "0A000")):
            if begin:
                cursor.execute(begin)
            try:
                cursor.execute(text)
                claim(False, "it is refused", text)
            except psycopg2.Error as error:
                claim(error.pgcode == state, "with its code", text, error.pgcode, error.pgerror)
            cursor.execute("ROLLBACK")
        cursor.execute("BEGIN; SELECT 1")
        cursor.execute("PREPARE TRANSACTION 'empty'")
        claim(cursor.statusmessage == "PREPARE TRANSACTION", "one that has done nothing, too", cursor.statusmessage)
        for name in ("empty", gid):
            cursor.execute(f"ROLLBACK PREPARED '{name}'")
            claim(cursor.statusmessage == "ROLLBACK PREPARED", "it is ended", cursor.statusmessage)
    connection.close()


def there_are_so_many_at_most(demo):
    for number in range(100):
        claim(ask(demo, "n1", f"BEGIN; PREPARE TRANSACTION 'many {number}'") == "PREPARE TRANSACTION", "one more", number)
    refused = ask(demo, "n2", "BEGIN; PREPARE TRANSACTION 'one more'")
    claim(refused == "53200", "there is a bound", refused)
    for number in range(100):
        claim(ask(demo, "n3", f"ROLLBACK PREPARED 'many {number}'") == "ROLLBACK PREPARED", "and they can be ended", number)


def near_replicas_answer(demo):
    """A transaction that only reads may see what was there lately."""
    ask(demo, "n1", "CREATE TABLE news (id int PRIMARY KEY); INSERT INTO news VALUES (1)")
    wait_for("it is old enough", lambda: ask(
        demo, "n2", "SET coterie.max_staleness = '4s'; SET default_transaction_read_only = on; SELECT count(*) FROM news") == [(1,)])
    ask(demo, "n1", "INSERT INTO news VALUES (2)")
    stale = ask(demo, "n2", "SET coterie.max_staleness = '1h'; SET default_transaction_read_only = on; SELECT count(*) FROM news")
    claim(stale == "72000" or stale == "42P01", "an hour ago there was no such table", stale)
    claim(ask(demo, "n2", "SET coterie.max_staleness = '4s'; SELECT count(*) FROM news") == [(2,)], "who may write sees what is there")
    token = ask(demo, "n1", "BEGIN; INSERT INTO news VALUES (3); COMMIT; SHOW coterie.token")[0][0]
    seen = ask(demo, "n2", f"SET coterie.token = '{token}'; SET coterie.max_staleness = '4s'; SET default_transaction_read_only = on; "
               "SELECT count(*) FROM news")
    claim(seen == [(3,)], "who has the token of a write sees it at any node", token, seen)


def all_of_it():
    with SqlCluster() as demo:
        wait_for("a node serves SQL", lambda: run("psql", "-X", *demo.at("n1"), "-c", "SELECT 1", "postgres").code == 0)
        what_is_prepared_outlives_its_node(demo)
        others_wait_for_what_becomes_of_it(demo)
        errors_are_postgresqls(demo)
        there_are_so_many_at_most(demo)
        near_replicas_answer(demo)


if __name__ == "__main__":
    main(all_of_it)
