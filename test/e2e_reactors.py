#!/usr/bin/env python3
"""Raft groups and sessions on several reactors, with unmodified SQL and Kafka clients."""

import contextlib
import select
import threading
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import psycopg2

from demo_cluster import claim, main, run, wait_for
from e2e_sql import SqlCluster
from e2e_sql_integrity import ask
from e2e_sql_sessions import expect, session

REACTORS = 3
PARTITIONS = 6


def metric(demo, name):
    """The samples of n1, in the order of their labels."""
    with urllib.request.urlopen(f"http://{demo.nodes['n1']['address']}:7070/metrics", timeout=30) as response:
        lines = response.read().decode().splitlines()
    return [float(line.split()[-1]) for line in lines if line.startswith(name)]


def serves_sql(demo):
    with contextlib.suppress(psycopg2.OperationalError), session(demo) as one:
        return ask(one, "SELECT 1") == [(1,)]
    return False


def kill(demo):
    claim(demo.coterie("fault", "kill", "n1").code == 0, "the node is killed")
    wait_for("the node has ended", lambda: demo.process_gone("n1"))


def start(demo, reactors):
    demo.environment["COTERIE_REACTORS"] = str(reactors)
    started = demo.coterie("fault", "restart", "n1")
    claim(started.code == 0, "the node starts", started)
    wait_for("SQL is served", lambda: serves_sql(demo))


@contextlib.contextmanager
def sessions_on_all_reactors(demo):
    """A new connection goes to the reactor that has the fewest."""
    wait_for("SQL is served", lambda: serves_sql(demo))
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(session(demo)) for _ in range(2 * REACTORS)]


def definitions_and_sequences_are_shared(demo):
    with sessions_on_all_reactors(demo) as sessions:
        expect(sessions[0], "CREATE TABLE shared (id serial PRIMARY KEY)")
        for number, one in enumerate(sessions):
            expect(one, f"ALTER TABLE shared ADD c{number} int DEFAULT {number}")
            for other in sessions:
                expect(other, (f"INSERT INTO shared DEFAULT VALUES RETURNING c{number}", [(number,)]))
        expect(sessions[1], ("SELECT count(DISTINCT id) FROM shared", [(len(sessions) ** 2,)]))
        pids = {ask(one, "SELECT pg_backend_pid()")[0] for one in sessions}
        claim(len(pids) == len(sessions), "each session has its own process ID", pids)


def notifications_arrive_once_and_in_order(demo):
    with sessions_on_all_reactors(demo) as sessions:
        for one in sessions:
            expect(one, "LISTEN news")
        sent = [str(number) for number in range(60)]
        for number, payload in enumerate(sent):
            expect(sessions[number % len(sessions)], f"NOTIFY news, '{payload}'")
        for one in sessions:
            while len(one.notifies) < len(sent) and select.select([one], [], [], 30)[0]:
                one.poll()
            received = [notification.payload for notification in one.notifies]
            claim(received == sent, "a listener receives all notifications in order", received)


def cancel_until(connection, ended):
    while not ended.wait(0.2):  # the first request may come before the statement
        connection.cancel()


def a_cancel_request_finds_its_session(demo):
    with sessions_on_all_reactors(demo) as sessions:
        for one in sessions:
            ended = threading.Event()
            canceller = threading.Thread(target=cancel_until, args=(one, ended))
            canceller.start()
            result = ask(one, "SELECT pg_sleep(60)")
            ended.set()
            canceller.join()
            claim(result == "57014", "the statement is cancelled", result)


def locks_exclude_sessions_of_other_reactors(demo):
    def increment(connection):
        for _ in range(20):
            expect(connection, "BEGIN")
            value = ask(connection, "SELECT value FROM counter FOR UPDATE")[0][0]
            expect(connection, f"UPDATE counter SET value = {value + 1}", "COMMIT")

    with sessions_on_all_reactors(demo) as sessions, ThreadPoolExecutor(len(sessions)) as pool:
        expect(sessions[0], "CREATE TABLE counter AS SELECT 0 AS value", "SELECT pg_advisory_lock(7)")
        for other in sessions[1:]:
            expect(other, ("SELECT pg_try_advisory_lock(7)", [(False,)]))
        list(pool.map(increment, sessions))
        expect(sessions[0], ("TABLE counter", [(20 * len(sessions),)]))


def kcat(demo, *words, stdin=""):
    done = run("kcat", "-b", demo.nodes["n1"]["address"], *words, stdin=stdin)
    claim(done.code == 0, f"kcat {words} succeeds", done)
    return done.out


def data_outlives_any_number_of_reactors(demo):
    wait_for("a topic is created", lambda: demo.coterie("stream", "create", "clicks", "--partitions", PARTITIONS).code == 0)
    wait_for("every reactor has groups", lambda: [count > 0 for count in metric(demo, "coterie_lane_raft_groups")] == [True] * REACTORS)
    with session(demo) as one:
        expect(one, "CREATE TABLE starts (reactors int)")
    records, starts = [], []
    for reactors in (1, 4, 2, REACTORS):
        more = [f"{reactors}-{number}" for number in range(100)]
        kcat(demo, "-P", "-t", "clicks", "-K", ":", stdin="".join(f"{record}:{record}\n" for record in more))
        records += more
        with session(demo) as one:
            expect(one, f"INSERT INTO starts VALUES ({reactors})")
        starts.append((reactors,))
        kill(demo)
        start(demo, reactors)
        read = kcat(demo, "-G", f"group{reactors}", "-X", "auto.offset.reset=earliest", "-e", "-q", "clicks").split()
        claim(sorted(read) == sorted(records), f"a consumer group reads every record with {reactors} reactors", len(read))
        with session(demo) as one:
            expect(one, ("TABLE starts ORDER BY 1", sorted(starts)))


def a_node_without_its_shard_table_refuses_to_start(demo):
    wait_for("a topic is created", lambda: demo.coterie("stream", "create", "views", "--partitions", PARTITIONS).code == 0)
    kcat(demo, "-P", "-t", "views", stdin="kept\n")
    kill(demo)
    table = next(demo.directory.rglob("shard-table"))
    aside = table.rename(demo.path / "aside")
    demo.coterie("fault", "restart", "n1")
    wait_for("it says why", lambda: "the shard table is missing" in (demo.directory / "n1.log").read_text())
    wait_for("it has ended", lambda: demo.process_gone("n1"))
    aside.rename(table)
    start(demo, REACTORS)
    claim(kcat(demo, "-C", "-t", "views", "-e", "-q") == "kept\n", "the refused start has removed nothing")


if __name__ == "__main__":
    main(definitions_and_sequences_are_shared, notifications_arrive_once_and_in_order, a_cancel_request_finds_its_session,
         locks_exclude_sessions_of_other_reactors, data_outlives_any_number_of_reactors, a_node_without_its_shard_table_refuses_to_start,
         cluster=SqlCluster(nodes=1, environment={"COTERIE_REACTORS": str(REACTORS)}))
