#!/usr/bin/env python3
"""On three nodes: EXCLUDE constraints hold beside concurrent writers at every isolation level, and their checks read few rows."""

import contextlib
import random
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import LEVELS, NODES, ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

EPOCH = "timestamptz '2030-01-01 00:00+00'"


def minutes(begin, end):
    return f"tstzrange({EPOCH} + ({begin}) * interval '1 minute', {EPOCH} + ({end}) * interval '1 minute')"


def racing_writers_never_overlap(demo):
    """The model: a booking is in the table if and only if its client saw it commit, and one is refused only for a booking that is."""
    def book(number):
        draw, committed, refused = random.Random(number), [], []
        with session(demo, NODES[number % 3]) as connection:
            for turn in range(30):
                begin = (turn * 30) + draw.randrange(30)
                row = (draw.randrange(2), begin, begin + draw.randrange(1, 40))
                text = f"INSERT INTO booking VALUES ({row[0]}, {row[1]}, {row[2]}, {minutes(row[1], row[2])})"
                level = draw.choice((*LEVELS, None))
                outcome = ask(connection, f"BEGIN ISOLATION LEVEL {level}; SELECT count(*) FROM other; {text}; COMMIT" if level else text)
                allowed = ([], "23P01", "40001", "40P01") if level == "SERIALIZABLE" else ([], "23P01")
                claim(outcome in allowed, f"an insert at {level} commits or is refused", outcome)
                if outcome == []:
                    committed.append(row)
                    continue
                ask(connection, "ROLLBACK")
                refused += [row] * (outcome == "23P01")
        return committed, refused

    def rivals(row, rows):
        return [other for other in rows if other[0] == row[0] and other[1] < row[2] and row[1] < other[2]]

    with session(demo) as admin, ThreadPoolExecutor(6) as pool:
        expect(admin, "CREATE TABLE other ()",
               "CREATE TABLE booking (room int, a int, b int, during tstzrange, EXCLUDE USING gist (room WITH =, during WITH &&))")
        results = list(pool.map(book, range(6)))
        rows = sorted(ask(admin, "SELECT room, a, b FROM booking"))
    refused = [row for _, some in results for row in some]
    claim(rows == sorted(row for some, _ in results for row in some), "the table has the committed bookings", rows)
    claim(all(rivals(row, rows) == [row] for row in rows), "no two of them overlap", rows)
    claim(refused and all(rivals(row, rows) for row in refused), "each refused booking overlaps one", refused)


def large_and_prepared_writers_are_waited_for(demo):
    with contextlib.ExitStack() as stack:
        first, second = (stack.enter_context(session(demo, node)) for node in ("n1", "n2"))
        expect(first, "CREATE TABLE lone (id int PRIMARY KEY, during int4range, EXCLUDE USING gist (during WITH &&))")
        expect(second, "SET lock_timeout = '200ms'")
        # So little memory makes the transaction flush its writes.
        expect(first, "BEGIN", "SET LOCAL work_mem = '64kB'",
               "INSERT INTO lone SELECT g, int4range(10 * g, 10 * g + 5) FROM generate_series(1, 1500) g")
        expect(second, ("INSERT INTO lone VALUES (0, '[12,13)')", "55P03"), "RESET lock_timeout")
        expect(first, "COMMIT", "BEGIN", "INSERT INTO lone VALUES (-1, '[-20,-10)')", "PREPARE TRANSACTION 'booked'")
        expect(second, ("INSERT INTO lone VALUES (0, '[12,13)')", "23P01"))
        with ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(ask, second, "INSERT INTO lone VALUES (0, '[-100,-15)')")
            expect(first, "COMMIT PREPARED 'booked'")
            claim(waiting.result() == "23P01", "a prepared booking excludes a later one", waiting.result())


def checks_and_searches_read_few_rows(demo):
    def rows_read(text):
        return ask(admin, f"EXPLAIN (ANALYZE, FORMAT JSON) {text}")[0][0][0]["Rows Read"]

    with session(demo, "n3") as admin:
        expect(admin, f"INSERT INTO booking SELECT 7, 0, 0, {minutes('10 * g', '10 * g + 5')} FROM generate_series(1000, 2500) g",
               "ANALYZE")
        for text, most in ((f"INSERT INTO booking VALUES (7, 0, 0, {minutes(20005, 20010)})", 4),
                           ("INSERT INTO lone VALUES (2000, '[7005,7010)')", 4),
                           ("UPDATE lone SET during = '[7006,7009)' WHERE id = 2000", 6),
                           ("SELECT id FROM lone WHERE during && '[9001,9012)'", 6),
                           ("SELECT id FROM lone WHERE during @> 9001", 4)):
            read = rows_read(text)
            claim(read <= most, f"{text} reads at most {most} of 1,500 rows", read)


def all_of_it():
    with SqlCluster(stable_leaders=True) as demo:
        wait_for("SQL is served", lambda: not refusal(demo))
        with session(demo) as admin:
            wait_for("extensions are available", lambda: ask(admin, "CREATE EXTENSION btree_gist") == [])
        racing_writers_never_overlap(demo)
        large_and_prepared_writers_are_waited_for(demo)
        checks_and_searches_read_few_rows(demo)


if __name__ == "__main__":
    main(all_of_it)
