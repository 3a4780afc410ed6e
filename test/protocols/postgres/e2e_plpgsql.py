#!/usr/bin/env python3
"""PL/pgSQL over the wire: the fields of errors and notices, and routines that do not end by themselves."""

from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import DemoCluster, claim, main, wait_for
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

FORK = """CREATE OR REPLACE FUNCTION fork(n int) RETURNS bigint LANGUAGE plpgsql AS
'BEGIN IF n = 0 THEN RETURN 1; END IF; RETURN fork(n - 1) + fork(n - 1); END'"""
ENDLESS = ("LOOP END LOOP", "LOOP PERFORM 1; END LOOP", "PERFORM fork(60)", "LOOP COMMIT; END LOOP",
           "LOOP BEGIN RAISE 'x'; EXCEPTION WHEN OTHERS THEN END; END LOOP", "LOOP EXECUTE 'SET work_mem = 4096'; END LOOP")


def await_routines(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as one:
        wait_for("functions can be created", lambda: ask(one, FORK) == [])


def error_of(connection, text):
    try:
        connection.cursor().execute(text)
    except psycopg2.Error as error:
        return error.diag
    return claim(False, f"{text} fails")


def errors_have_all_fields(demo):
    await_routines(demo)
    with session(demo) as one:
        expect(one, """CREATE FUNCTION fail(int) RETURNS int LANGUAGE plpgsql AS $$BEGIN
            RAISE 'no %', $1 USING ERRCODE = 'GW001', DETAIL = 'd', HINT = 'h', COLUMN = 'c', CONSTRAINT = 'n', DATATYPE = 'y',
            TABLE = 't', SCHEMA = 's'; END$$""")
        got = error_of(one, "DO 'BEGIN PERFORM fail(7); END'")
        fields = (got.sqlstate, got.message_primary, got.message_detail, got.message_hint, got.column_name, got.constraint_name,
                  got.datatype_name, got.table_name, got.schema_name)
        claim(fields == ("GW001", "no 7", "d", "h", "c", "n", "y", "t", "s"), "RAISE sets every field", fields)
        claim(got.context.splitlines() == ["PL/pgSQL function fail(integer) line 2 at RAISE", 'SQL statement "SELECT fail(7)"',
                                           "PL/pgSQL function inline_code_block line 1 at PERFORM"], "CONTEXT has the stack", got.context)
        got = error_of(one, "DO 'DECLARE n int; BEGIN n := 1 + nothing; END'")
        fields = (got.statement_position, got.internal_query, got.internal_position)
        claim(fields == (None, "1 + nothing", "5"), "a position is one in the inner text", fields)


def notices_follow_client_min_messages(demo):
    await_routines(demo)
    levels = ("DEBUG", "LOG", "INFO", "NOTICE", "WARNING")
    block = "DO $$BEGIN " + "".join(f"RAISE {level} 'x'; " for level in levels) + "END$$"
    with session(demo) as one:
        for least, wanted in (("debug1", levels), ("notice", levels[2:]), ("error", ("INFO",))):
            one.notices = []
            expect(one, f"SET client_min_messages = {least}", block)
            claim(one.notices == [f"{level}:  x\n" for level in wanted], f"{least} shows {wanted}", one.notices)


def notices_arrive_while_a_routine_runs(demo):
    class Notices:
        """Unlike a list, psycopg2 does not cut it to the last 50."""

        count = 0

        def append(self, _notice):
            self.count += 1

    await_routines(demo)
    with session(demo) as one:
        one.notices = Notices()
        expect(one, "DO $$BEGIN FOR i IN 1..3000 LOOP RAISE NOTICE '%', repeat('x', 1000); END LOOP; END$$")
        claim(one.notices.count == 3000, "more notices than the node buffers all arrive", one.notices.count)
    waiting = psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname="postgres", async_=True)
    try:
        wait_for("it is connected", lambda: waiting.poll() == psycopg2.extensions.POLL_OK)
        cursor = waiting.cursor()
        cursor.execute("DO $$BEGIN RAISE NOTICE 'begun'; PERFORM pg_sleep(900); END$$")
        wait_for("the notice arrives before the end", lambda: waiting.poll() != psycopg2.extensions.POLL_OK and waiting.notices)
        waiting.cancel()
    finally:
        waiting.close()


def endless_routines_yield_and_can_be_stopped(demo):
    await_routines(demo)
    with session(demo) as one, session(demo) as other, ThreadPoolExecutor() as pool:
        for body in ENDLESS:
            expect(one, "SET statement_timeout = 50", (f"DO $$BEGIN {body}; END$$", "57014"), "RESET statement_timeout")
        running = pool.submit(ask, one, "DO $$BEGIN PERFORM pg_advisory_lock(1); LOOP END LOOP; END$$")
        wait_for("another session is served meanwhile", lambda: ask(other, "SELECT pg_try_advisory_xact_lock(1)") == [(False,)])
        one.cancel()
        claim(running.result() == "57014", "a cancel request ends the loop", running.result())


if __name__ == "__main__":
    main(errors_have_all_fields, notices_follow_client_min_messages, notices_arrive_while_a_routine_runs,
         endless_routines_yield_and_can_be_stopped, cluster=DemoCluster(nodes=1))
