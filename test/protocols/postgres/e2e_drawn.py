#!/usr/bin/env python3
"""Drawn SQL statements and Redis commands neither end a node nor cause an internal error, and another client is served meanwhile.

DRAWN_SECONDS and DRAWN_SEED make this a long run (`make drawn`). The slowest PING and the node's peak memory are reported, not asserted.
"""

import collections
import contextlib
import io
import os
import random
import re
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg2
import psycopg2.extensions

from demo_cluster import claim, end_after, main, wait_for
from protocols.postgres import drawn_sql
from protocols.redis import drawn_redis
from protocols.redis.e2e_redis_limits import CRDT, PAXOS, RAFT, RANGES, Client, Cluster

SEED, SECONDS = int(os.environ.get("DRAWN_SEED", "1")), int(os.environ.get("DRAWN_SECONDS", "0"))
ROUNDS_MIN = 4
COPY_DATA = ["", "1\ta\n", "\\N\n\\.\n", 'a,"b\n', "1\t\\xff\t\\"]


def rounds(stop):
    """A generator of random numbers for each round. The seed of a failing round, as DRAWN_SEED, repeats it first."""
    end, seed = time.monotonic() + SECONDS, SEED
    while not stop.is_set() and (seed < SEED + ROUNDS_MIN or time.monotonic() < end):
        yield seed, random.Random(seed)
        seed += 1


class Session:
    """A SQL client that counts outcomes, and keeps the statements that caused an internal error."""

    def __init__(self, host):
        self.host, self.connection = host, None
        self.outcomes, self.internal, self.last = collections.Counter(), {}, ""

    def connect(self):
        if self.connection:
            self.connection.close()
        with contextlib.suppress(psycopg2.OperationalError):
            self.connection = psycopg2.connect(host=self.host, user="postgres", dbname="postgres")
            self.connection.autocommit = True
            return True

    def ask(self, text):
        cursor = self.connection.cursor()
        cursor.execute(text)
        return cursor.fetchall() if cursor.description else []

    def start_over(self):
        wait_for("SQL is served", self.connect)
        for (schema,) in self.ask("SELECT quote_ident(nspname) FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema|public)'"):
            self.ask(f"DROP SCHEMA {schema} CASCADE")
        self.ask("CREATE SCHEMA drawn; SET search_path = drawn; SET statement_timeout = '2s'")

    def play(self, text, rng, seed):
        self.last, state = text, "ok"
        try:
            if re.match(r"\s*COPY\b", text, re.I):
                self.connection.cursor().copy_expert(text, io.BytesIO(rng.choice(COPY_DATA).encode()))
            else:
                self.connection.cursor().execute(text)
        except (psycopg2.Error, UnicodeError) as error:
            claim(not self.connection.closed, f"round {seed}: the connection outlives {text}", error)
            state = getattr(error, "pgcode", None) or "client"
            if state.startswith("XX"):
                self.internal.setdefault(str(error).split("\n")[0], f"round {seed}: {text}")
        self.outcomes[state] += 1
        if self.connection.info.transaction_status == psycopg2.extensions.TRANSACTION_STATUS_INERROR:
            self.ask("ROLLBACK")


def send_statements(session, stop):
    session.start_over()
    session.ask("RESET statement_timeout")
    functions = [(*row[:3], re.findall(r"\w+", row[3])) for row in session.ask(drawn_sql.FUNCTIONS)]
    claim(len(functions) > 500, "pg_proc lists the functions", len(functions))
    for seed, rng in rounds(stop):
        grammar = drawn_sql.Grammar(rng, functions)
        for statements in ([*grammar.tables(), *(grammar.statement() for _ in range(300))], drawn_sql.changed_script(rng, grammar, 40)):
            session.start_over()
            for text in statements:
                session.play(text, rng, seed)
    total = session.outcomes.total()
    claim(not session.internal, "no statement causes an internal error", *session.internal.items())
    claim(session.outcomes["ok"] > total / 10, "a good part of the statements is valid", session.outcomes)
    return f"{total} statements: {session.outcomes.most_common(8)}, {session.outcomes['57014']} timed out"


def send_commands(demo, stop):
    table = drawn_redis.command_table(Client(demo.host, RAFT))
    claim(len(table) > 200 and sum(bool(row[-1]) for row in table) > 10, "the table has commands and subcommands", table)
    sent = 0
    for _, rng in rounds(stop):
        for database in (CRDT, RAFT, RAFT, PAXOS, RANGES):
            drawn_redis.run_drawn_commands(demo, rng, table, database, 250)
            sent += 250
    return f"{sent} commands"


def ping(demo, session, stop):
    waits, client = [], Client(demo.host)
    while not stop.wait(0.02):
        began, statement = time.monotonic(), session.last
        try:
            claim(client("PING") == "PONG", "PING is answered")
        except ConnectionError:  # a drawn CLIENT KILL may close it
            client = Client(demo.host)
        waits.append(time.monotonic() - began)
        if waits[-1] > 1:
            print(f"PING took {waits[-1]:.1f} s during {statement[:2000]}\nor {session.last[:2000]}", flush=True)
    return f"{len(waits)} PINGs: the slowest took {max(waits):.3f} s, {sum(wait > 1 for wait in waits)} took over a second"


def drawn_requests_end_no_node(demo):
    end_after(SECONDS + 1000)
    psycopg2.extensions.string_types.clear()  # every value stays text
    demo.add_range_keyspace()
    session, stop = Session(demo.host), threading.Event()
    with ThreadPoolExecutor() as pool:
        pings = pool.submit(ping, demo, session, stop)
        senders = [pool.submit(send_statements, session, stop), pool.submit(send_commands, demo, stop)]
        try:
            reports = [sender.result() for sender in senders]
        finally:
            stop.set()
    status = Path(f"/proc/{demo.coterie_state()['nodes'][0]['pid']}/status").read_text()
    print(*reports, pings.result(), "peak memory: " + re.search(r"VmHWM:\s*(.*)", status)[1], sep="\n")
    claim(not demo.process_gone("n1") and Client(demo.host)("PING") == "PONG", "the node still runs")


if __name__ == "__main__":
    main(drawn_requests_end_no_node, cluster=Cluster())
