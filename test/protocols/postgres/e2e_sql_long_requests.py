#!/usr/bin/env python3
"""Listeners, advisory locks, cursors and long statements do not outlive a partition or a revoked permission."""

import io
import select
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session


def is_closed(connection):
    """Reads what the server has sent, without sending anything."""
    try:
        while select.select([connection], [], [], 0)[0]:
            connection.poll()
    except psycopg2.Error:
        return True
    return False


def a_partition_ends_listeners_and_lock_holders(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo, "n3") as listener, session(demo, "n3") as holder, session(demo, "n3") as in_block, session(demo) as other:
        expect(listener, "LISTEN news")
        expect(holder, "SELECT pg_advisory_lock(1)")
        expect(in_block, "BEGIN", "SELECT pg_advisory_xact_lock(2)")
        does(demo, "fault", "partition", "n3")
        try:
            for name, one in (("holds a session lock", holder), ("holds a transaction lock", in_block), ("listens", listener)):
                wait_for(f"the session that {name} is ended", lambda one=one: is_closed(one))
            for lock in (1, 2):
                wait_for("the majority grants the lock",
                         lambda lock=lock: ask(other, f"SELECT pg_try_advisory_xact_lock({lock})") == [(True,)])
        finally:
            does(demo, "fault", "heal")


def a_listener_is_warned_when_a_sender_stops(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as listener:
        expect(listener, "LISTEN news")
        with session(demo, "n2") as sender:
            expect(sender, "NOTIFY news")
        wait_for("the notification arrives", lambda: not is_closed(listener) and listener.notifies)
        does(demo, "fault", "kill", "n2")
        does(demo, "fault", "restart", "n2")
        wait_for("the listener is warned", lambda: not is_closed(listener) and "may have been lost" in "".join(listener.notices))
    wait_for("the node serves SQL again", lambda: not refusal(demo, node="n2"))


def a_revoke_ends_cursors_and_statements(demo):
    class RevokingRows(io.StringIO):
        def read(self, size):
            expect(admin, "REVOKE INSERT ON secret FROM reader")
            return super().read(size)

    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin, session(demo) as reader, ThreadPoolExecutor() as pool:
        expect(admin, "CREATE TABLE secret AS SELECT generate_series(1, 9) n; CREATE ROLE reader")
        expect(reader, "SET ROLE reader")
        for options in ("CURSOR", "SCROLL CURSOR", "CURSOR WITH HOLD"):
            expect(admin, "GRANT SELECT ON secret TO reader")
            expect(reader, "BEGIN", f"DECLARE c {options} FOR TABLE secret", "FETCH c")
            expect(admin, "REVOKE SELECT ON secret FROM reader")
            expect(reader, ("FETCH c", "42501"), "ROLLBACK")
        expect(admin, "GRANT SELECT, INSERT, UPDATE ON secret TO reader", "CREATE SEQUENCE started; GRANT USAGE ON started TO reader",
               "BEGIN; SELECT FROM secret FOR UPDATE")
        update = pool.submit(ask, reader, "BEGIN; WITH s AS (SELECT nextval('started')) UPDATE secret SET n = 0 FROM s")
        with session(demo) as other:
            wait_for("the UPDATE has started", lambda: ask(other, "SELECT is_called FROM started") == [(True,)])
            expect(other, "REVOKE UPDATE ON secret FROM reader")
        expect(admin, "COMMIT")
        claim(update.result() == "42501", "a statement that has waited fails", update.result())
        expect(reader, "ROLLBACK")
        try:
            reader.cursor().copy_expert("COPY secret FROM STDIN", RevokingRows("0\n"))
        except psycopg2.errors.InsufficientPrivilege:
            expect(admin, ("SELECT min(n) FROM secret", [(1,)]))
        else:
            claim(False, "a COPY fails whose privilege is revoked meanwhile")


def a_user_without_access_is_disconnected(demo):
    """It enables authentication, so it comes last."""
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as one:
        expect(one, "CREATE USER root PASSWORD 'root'; CREATE USER guest PASSWORD 'guest'; GRANT CONNECT ON DATABASE postgres TO guest")
    does(demo, "auth", "enable")
    wait_for("a password is needed", lambda: refusal(demo, user="guest", password="wrong"))
    guest = {"user": "guest", "password": "guest"}
    with (ThreadPoolExecutor() as pool, session(demo, user="root", password="root") as root, session(demo, **guest) as listener,
          session(demo, **guest) as holder, session(demo, **guest) as sleeper):
        expect(listener, "LISTEN news")
        expect(holder, "BEGIN", "SELECT pg_advisory_lock(3)")
        sleeping = pool.submit(ask, sleeper, "SELECT pg_advisory_lock(4), pg_sleep(900)")
        wait_for("the statement runs", lambda: ask(root, "SELECT pg_try_advisory_xact_lock(4)") == [(False,)])
        expect(root, "REVOKE CONNECT ON DATABASE postgres FROM guest, PUBLIC")
        wait_for("the listener is disconnected", lambda: is_closed(listener))
        wait_for("the lock holder is disconnected", lambda: is_closed(holder))
        claim(sleeping.result() == "closed", "the statement ends", sleeping.result())
        expect(root, "SELECT pg_advisory_lock(3), pg_advisory_lock(4)")


if __name__ == "__main__":
    main(a_revoke_ends_cursors_and_statements, a_listener_is_warned_when_a_sender_stops, a_partition_ends_listeners_and_lock_holders,
         a_user_without_access_is_disconnected, cluster=SqlCluster())
