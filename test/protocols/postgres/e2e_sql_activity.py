#!/usr/bin/env python3
"""Seeing and stopping work on three nodes: sessions, locks, signals, counters, progress and transaction IDs."""

import contextlib
import socket
import struct
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, does, main, wait_for
from operations.e2e_catch_up import metric
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

SLEEP = "SELECT pg_sleep(600)"


@contextlib.contextmanager
def sessions(demo, *nodes, **login):
    """A pool for statements that wait, and a session at each node. All are cancelled in the end."""
    with contextlib.ExitStack() as stack:
        opened = [stack.enter_context(session(demo, node, **login)) for node in nodes]
        with ThreadPoolExecutor() as pool:
            try:
                yield pool, *opened
            finally:
                for one in opened:
                    with contextlib.suppress(psycopg2.Error):
                        one.cancel()


def wait_until(connection, text, rows):
    wait_for(f"{text} gives {rows}", lambda: ask(connection, text) == rows, evidence=lambda: ask(connection, text))


def wait_for_event(observer, other, event):
    wait_until(observer, f"SELECT wait_event FROM pg_stat_activity WHERE pid = {other.info.backend_pid}", [(event,)])


def sessions_of_all_nodes_are_listed(demo):
    for node in demo.nodes:
        wait_for(f"{node} serves SQL", lambda node=node: not refusal(demo, node=node))
    with sessions(demo, "n1", "n1", "n2", "n2", "n3", "n3", application_name="listed") as (pool, *everyone):
        for one in everyone:
            wait_until(one, "SELECT count(DISTINCT pid) FROM pg_stat_activity WHERE application_name = 'listed'", [(6,)])
        observer, idle, open_one, failed, sleeper, _ = everyone
        expect(idle, "BEGIN; CREATE USER secretive PASSWORD 'hunter2'; ROLLBACK")
        began = ask(open_one, "BEGIN; SELECT now(), txid_current()::text")[0]
        expect(failed, "BEGIN", ("SELECT 1 / 0", "22012"))
        asleep = pool.submit(ask, sleeper, SLEEP)
        wait_for_event(observer, sleeper, "PgSleep")
        shown = "SELECT state, wait_event_type, query, xact_start IS NULL FROM pg_stat_activity WHERE pid = "
        for one, row in ((idle, ("idle", "Client", "BEGIN; CREATE USER secretive PASSWORD", True)),
                         (failed, ("idle in transaction (aborted)", "Client", "SELECT 1 / 0", False)),
                         (sleeper, ("active", "Timeout", SLEEP, False))):
            expect(observer, (f"{shown}{one.info.backend_pid}", [row]))
        with socket.fromfd(open_one.fileno(), socket.AF_INET, socket.SOCK_STREAM) as own:
            expect(observer, (("SELECT state, xact_start, backend_xid::text, host(client_addr), client_port FROM pg_stat_activity "
                               f"WHERE pid = {open_one.info.backend_pid}"), [("idle in transaction", *began, *own.getsockname())]))
        expect(observer, (f"SELECT pg_cancel_backend({sleeper.info.backend_pid})", [(True,)]))
        claim(asleep.result() == "57014", "the statement is cancelled", asleep.result())
        expect(observer, f"SELECT pg_cancel_backend({sleeper.info.backend_pid})", ("SELECT pg_cancel_backend(7)", [(False,)]))
        expect(sleeper, "SELECT pg_sleep(0.03)", ("SELECT pg_cancel_backend(pg_backend_pid())", "57014"), "SELECT 1")


def waits_name_their_blockers(demo):
    with sessions(demo, "n1", "n2", "n3") as (pool, observer, holder, waiter):
        expect(holder, "CREATE TABLE account (id int PRIMARY KEY, total int)", "INSERT INTO account VALUES (1, 0)")
        pair = [(waiter.info.backend_pid, holder.info.backend_pid)]
        joined = ("SELECT DISTINCT w.pid, h.pid FROM pg_locks w JOIN pg_locks h ON h.granted AND h.pid <> w.pid AND "
                  "(w.locktype, w.database, w.relation, w.transactionid::text, w.classid, w.objid, w.objsubid) IS NOT DISTINCT FROM "
                  "(h.locktype, h.database, h.relation, h.transactionid::text, h.classid, h.objid, h.objsubid) WHERE NOT w.granted")
        for held, wanted, event, lock in (
                ("UPDATE account SET total = 1", "UPDATE account SET total = 2", "transactionid", (None, None, "ShareLock")),
                ("SELECT pg_advisory_xact_lock_shared(5, 6)", "SELECT pg_advisory_xact_lock(5, 6)", "advisory", (None, 6, "ExclusiveLock")),
                ("LOCK account", "TABLE account", "relation", ("account", None, "AccessShareLock"))):
            expect(holder, f"BEGIN; {held}")
            waiting = pool.submit(ask, waiter, wanted)
            wait_for_event(observer, waiter, event)
            expect(observer, ("SELECT pid, unnest(pg_blocking_pids(pid)) FROM pg_stat_activity", pair), (joined, pair),
                   ("SELECT relation::regclass::text, objid::int, mode FROM pg_locks WHERE waitstart <= clock_timestamp()", [lock]))
            claim(metric(demo, "n3", "coterie_sql_lock_waits") == 1, "the wait is in the metrics")
            expect(holder, "COMMIT")
            claim(isinstance(waiting.result(), list), "the waiter goes on", waiting.result())
        expect(holder, "BEGIN; SELECT FROM account FOR UPDATE")
        expect(waiter, "BEGIN; INSERT INTO account VALUES (2, 0)")
        waiting = pool.submit(ask, holder, "INSERT INTO account VALUES (2, 0)")
        wait_for_event(observer, holder, "transactionid")
        outcomes = [ask(waiter, "DELETE FROM account WHERE id = 1"), waiting.result()]
        claim(outcomes.count("40P01") == 1, "a deadlock aborts one of them", outcomes)
        for one in (holder, waiter):
            expect(one, "ROLLBACK")
        expect(observer, ("SELECT count(*) FROM pg_locks WHERE pid <> pg_backend_pid()", [(0,)]),
               ("SELECT deadlocks FROM pg_stat_database WHERE datname = 'postgres'", [(1,)]))


class RawClient:
    """For what a driver hides: the key of a cancel request, the last error, and a COPY that stops halfway."""

    def __init__(self, demo, node):
        self.socket = socket.create_connection((demo.nodes[node]["address"], 5432), timeout=120)
        self.stream = self.socket.makefile("rb")
        self.socket.sendall(struct.pack("!ii", 23, 3 << 16) + b"user\0postgres\0\0")
        self.process, self.key = struct.unpack("!iI", self.receive(b"Z")[b"K"])

    def close(self):
        self.stream.close()
        self.socket.close()

    def send(self, text, copied=b""):
        for kind, body in ((b"Q", text.encode() + b"\0"), (b"d", copied)):
            self.socket.sendall(kind + struct.pack("!i", 4 + len(body)) + body if body else b"")

    def receive(self, last):
        messages = {}
        while last not in messages:
            kind, length = struct.unpack("!ci", self.stream.read(5))
            messages[kind] = self.stream.read(length - 4)
        return messages


def ended_sessions_roll_back(demo):
    with session(demo) as observer:
        expect(observer, "CREATE TABLE doomed (id int PRIMARY KEY)", "SELECT pg_stat_reset()")
        rows = b"".join(b"%d\n" % n for n in range(2500))
        copying = "pg_stat_progress_copy WHERE relid = 'doomed'::regclass AND command = 'COPY FROM' AND tuples_processed >= 2000"
        for node, text, copied, shown, terminates in (
                ("n2", "BEGIN; INSERT INTO doomed VALUES (0); SELECT pg_advisory_lock(1)", b"",
                 "pg_stat_activity WHERE state = 'idle in transaction'", True),
                ("n3", f"INSERT INTO doomed VALUES (0); {SLEEP}", b"", "pg_stat_activity WHERE wait_event = 'PgSleep'", True),
                ("n2", "COPY doomed FROM STDIN", rows, copying, True), ("n3", "COPY doomed FROM STDIN", rows, copying, False)):
            with contextlib.closing(RawClient(demo, node)) as client:
                client.send(text, copied)
                wait_until(observer, f"SELECT pid FROM {shown}", [(client.process,)])
                if terminates:
                    expect(observer, (f"SELECT pg_terminate_backend({client.process}, 60000)", [(True,)]))
                    claim(b"SFATAL\0VFATAL\0C57P01" in client.receive(b"E")[b"E"], "the client is told why")
            wait_until(observer, f"SELECT state FROM pg_stat_activity WHERE pid = {client.process}", [])
            expect(observer, "SELECT pg_advisory_xact_lock(1)", ("TABLE doomed", []))
        expect(observer, ("SELECT sessions_killed, sessions_abandoned FROM pg_stat_database WHERE datname = 'postgres'", [(3, 1)]),
               ("SELECT pg_terminate_backend(pg_backend_pid())", "closed"))


def cancel_requests_reach_any_node(demo):
    def cancel(node, process, key):
        with socket.create_connection((demo.nodes[node]["address"], 5432), timeout=120) as request:
            request.sendall(struct.pack("!iiiI", 16, 80877102, process, key))
            claim(request.recv(1) == b"", "the request gets no answer")

    with session(demo) as observer, contextlib.closing(RawClient(demo, "n2")) as client:
        for node in ("n1", "n2", "n2", "n3"):
            client.send(SLEEP)
            wait_until(observer, f"SELECT wait_event FROM pg_stat_activity WHERE pid = {client.process}", [("PgSleep",)])
            signals = metric(demo, "n2", "coterie_sql_signals_total")
            cancel(node, client.process, client.key ^ 1)
            cancel(node, -client.process, client.key)
            claim(metric(demo, "n2", "coterie_sql_signals_total") == signals, "a wrong key has no effect")
            cancel(node, client.process, client.key)
            claim(b"C57014" in client.receive(b"Z")[b"E"], f"a request to {node} cancels the statement")


def counters_are_summed_over_the_nodes(demo):
    with sessions(demo, "n1", "n2", "n3") as (pool, first, *others):
        expect(first, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE hit (id int PRIMARY KEY, n int)",
               "INSERT INTO hit VALUES (0, 0)")
        for one in others:
            expect(one, "TABLE hit")
        expect(first, "SELECT pg_stat_statements_reset(), pg_stat_reset()")

        def work(one):
            for n in range(20):
                expect(one, f"UPDATE hit SET n = n + {n} WHERE id = 0")
            expect(one, f"INSERT INTO hit VALUES ({one.info.backend_pid}, 0)", ("SELECT 1 / (n - n) FROM hit", "22012"))

        list(pool.map(work, (first, *others)))
        for one in (first, *others):
            expect(one, (("SELECT query, calls, rows, min_exec_time <= mean_exec_time AND mean_exec_time <= max_exec_time "
                          "FROM pg_stat_statements WHERE query ~ '^(UPDATE|INSERT)' ORDER BY 1"),
                         [("INSERT INTO hit VALUES ($1, $2)", 3, 3, True), ("UPDATE hit SET n = n + $1 WHERE id = $2", 60, 60, True)]),
                   ("SELECT seq_scan, n_tup_ins, n_tup_upd, idx_scan >= 60 FROM pg_stat_user_tables WHERE relname = 'hit'",
                    [(3, 3, 60, True)]),
                   ("SELECT xact_rollback, tup_updated FROM pg_stat_database WHERE datname = current_database()", [(3, 60)]))
        expect(others[1], "ANALYZE hit")
        expect(first, ("SELECT n_live_tup, analyze_count FROM pg_stat_user_tables WHERE relname = 'hit'", [(4, 1)]))
        expect(others[0], "SELECT pg_stat_statements_reset(0, 0, queryid) FROM pg_stat_statements WHERE query LIKE 'UPDATE%'")
        expect(first, ("SELECT calls FROM pg_stat_statements WHERE query ~ '^(UPDATE|INSERT)'", [(3,)]),
               "DROP EXTENSION pg_stat_statements")


def sizes_and_progress(demo):
    with sessions(demo, "n1", "n2", "n3") as (pool, observer, worker, gate):
        expect(worker, "CREATE TABLE wide (id int PRIMARY KEY, body text UNIQUE)", ("SELECT pg_total_relation_size('wide')", [(0,)]),
               "INSERT INTO wide SELECT i, md5(i::text) || md5((-i)::text) FROM generate_series(1, 2000) i")
        expect(observer, (("SELECT pg_relation_size('wide') BETWEEN 128e3 AND 2e6, pg_indexes_size('wide') BETWEEN 128e3 AND 2e6, "
                           "pg_database_size('postgres') > 128e3"), [(True, True, True)]))
        # The function holds a statement at the last row, for as long as the gate has the lock.
        expect(worker, "CREATE FUNCTION gated(id int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS "
               "'BEGIN IF id = 2000 THEN PERFORM pg_advisory_xact_lock(2); END IF; RETURN id; END'")
        for statement, view, row in (
                ("CREATE INDEX ON wide (gated(id))", "command, tuples_done > 1000 FROM pg_stat_progress_create_index",
                 ("CREATE INDEX", True)),
                ("ALTER TABLE wide ALTER id TYPE int8 USING gated(id)",
                 "command, heap_tuples_scanned > 1000 FROM pg_stat_progress_cluster", ("ALTER TABLE", True)),
                ("DELETE FROM wide WHERE gated(id::int) < 0", None, None)):
            expect(gate, "SELECT pg_advisory_lock(2)")
            running = pool.submit(ask, worker, statement)
            if view:
                wait_until(observer, f"SELECT {view} WHERE relid = 'wide'::regclass", [row])
            else:
                wait_for("it is listed as a job", lambda: f"DELETE of table wide of database postgres, process {worker.info.backend_pid}"
                         in does(demo, "jobs", "--output", "json"))
            expect(observer, f"SELECT pg_cancel_backend({worker.info.backend_pid})")
            claim(running.result() == "57014", f"{statement} is cancelled", running.result())
            expect(gate, "SELECT pg_advisory_unlock(2)")
        expect(observer, ("SELECT pid FROM pg_stat_progress_create_index UNION SELECT pid FROM pg_stat_progress_cluster", []))


def transaction_ids_order_an_outbox(demo):
    """A reader that stays below its snapshot's xmin must miss no row, although they commit out of order."""
    with sessions(demo, "n1", "n2", "n3", "n1", "n2") as (pool, reader, *writers):
        expect(reader, "CREATE TABLE outbox (id xid8 PRIMARY KEY DEFAULT pg_current_xact_id())")
        ids = [ask(one, "SELECT txid_current()")[0][0] for one in writers * 2]
        claim(ids == sorted(set(ids)), "IDs increase from node to node", ids)

        def write(one):
            for n in range(12):
                expect(one, "BEGIN", "INSERT INTO outbox DEFAULT VALUES", "ROLLBACK" if n % 4 == 0 else "COMMIT")

        writing = [pool.submit(write, one) for one in writers]
        seen, last = [], False
        while not last:
            last = all(one.done() for one in writing)
            seen += ask(reader, f"SELECT id::text FROM outbox WHERE id > '{seen[-1][0] if seen else 0}' "
                        "AND id < pg_snapshot_xmin(pg_current_snapshot()) ORDER BY outbox.id")
        for one in writing:
            one.result()
        expect(reader, ("SELECT id::text FROM outbox ORDER BY outbox.id", seen),
               ("SELECT count(*) FROM outbox WHERE pg_xact_status(id) = 'committed'", [(36,)]))
        for level in ("REPEATABLE READ", "SERIALIZABLE"):
            expect(writers[0], f"BEGIN ISOLATION LEVEL {level}; INSERT INTO outbox DEFAULT VALUES")
            ((own,),) = ask(writers[0], "SELECT txid_current_if_assigned()")
            expect(writers[0], (f"SELECT txid_visible_in_snapshot({own}, txid_current_snapshot())", [(False,)]))
            expect(reader, "SELECT txid_current()", (f"SELECT txid_status({own})", [("in progress",)]))
            expect(writers[0], "COMMIT")
            expect(reader, (f"SELECT txid_status({own})", [("committed",)]))


def a_silent_node_is_reported(demo):
    with session(demo) as observer, session(demo, "n3") as cut_off:
        does(demo, "fault", "partition", "n3")
        try:
            lost = cut_off.info.backend_pid
            for text, rows in ((f"SELECT count(*) > 0, count(*) FILTER (WHERE pid = {lost}) FROM pg_stat_activity", [(True, 0)]),
                               (f"SELECT pg_terminate_backend({lost})", [(False,)])):
                wait_until(observer, text, rows)
                claim("node n3 did not respond" in observer.notices.pop(), "a warning names the node", observer.notices)
        finally:
            does(demo, "fault", "heal")
        wait_until(observer, f"SELECT state FROM pg_stat_activity WHERE pid = {lost}", [("idle",)])


def users_see_and_stop_only_their_own(demo):
    """It enables authentication, so it comes last."""
    with session(demo) as admin:
        expect(admin, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE open (); GRANT SELECT ON open TO PUBLIC",
               *(f"CREATE USER {name} PASSWORD 'secret'" for name in ("root", "ann", "bob")))
    does(demo, "auth", "enable")
    for node in demo.nodes:
        wait_for("a password is needed", lambda node=node: refusal(demo, node=node, user="ann", password="wrong"))
    login = {"password": "secret"}
    with (session(demo, "n1", "root", **login) as root, session(demo, "n2", "ann", **login) as ann,
          session(demo, "n3", "ann", **login) as anns_other, session(demo, "n1", "bob", **login) as bob):
        expect(ann, "SELECT 1 AS mine FROM open")
        shown = f"SELECT usename, state, query FROM pg_stat_activity WHERE pid = {ann.info.backend_pid}"
        tracked = "SELECT query FROM pg_stat_statements WHERE userid = 'ann'::regrole AND query ~ 'AS mine FROM open$|^<' GROUP BY 1"
        cancel, cancel_root = (f"SELECT pg_cancel_backend({one.info.backend_pid})" for one in (ann, root))
        visible = ((shown, [("ann", "idle", "SELECT 1 AS mine FROM open")]), (tracked, [("SELECT $1 AS mine FROM open",)]))
        expect(anns_other, *visible, (cancel, [(True,)]))
        expect(bob, (shown, [("ann", None, "<insufficient privilege>")]), (tracked, [("<insufficient privilege>",)]), (cancel, "42501"),
               (f"SELECT pg_terminate_backend({ann.info.backend_pid})", "42501"), ("SELECT pg_stat_statements_reset()", "42501"),
               ("SELECT pg_stat_reset()", "42501"), ("SET pg_stat_statements.track = none", "42501"))
        expect(root, *visible, "GRANT pg_monitor TO bob")
        expect(bob, *visible, (cancel, "42501"))
        expect(root, "GRANT pg_signal_backend TO bob")
        expect(bob, (cancel, [(True,)]), (cancel_root, "42501"))


if __name__ == "__main__":
    main(sessions_of_all_nodes_are_listed, waits_name_their_blockers, ended_sessions_roll_back, cancel_requests_reach_any_node,
         counters_are_summed_over_the_nodes, sizes_and_progress, transaction_ids_order_an_outbox, a_silent_node_is_reported,
         users_see_and_stop_only_their_own, cluster=SqlCluster())
