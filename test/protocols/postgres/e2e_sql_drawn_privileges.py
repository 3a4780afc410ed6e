#!/usr/bin/env python3
"""Drawn roles, owners, grants and policies give each login the rows and errors that PostgreSQL does, before and after `auth enable`.

SEEDS=7 or SEEDS=1-50 chooses the databases. VERBOSE=1 prints the changes that take effect."""

import collections
import contextlib
import os

import psycopg2

from demo_cluster import claim, does, main, wait_for
from protocols.postgres.drawn_privileges import ADMIN, Privileges
from protocols.postgres.sql_peer import Pair, answer, run_beside_postgres

SEEDS = [int(bound) for bound in os.environ.get("SEEDS", "1-4").split("-")]
ROUNDS, CHANGES, PROBES = 4, 25, 120


def log_in(host, user, database):
    """None if the login is refused."""
    try:
        connection = psycopg2.connect(host=host, user=user, password=user, dbname=database)
    except psycopg2.OperationalError:
        return None
    connection.autocommit = True
    return connection


def outcome(connection, text):
    """The SQLSTATE, or the command tag and the sorted rows."""
    got = answer(connection, text)
    return got if isinstance(got, str) else (got[1], sorted(got[2], key=repr))


class Trial:
    """One database on both servers, with a session on each for every user."""

    def __init__(self, pair, seed, database, counts, cleanup):
        self.hosts, self.counts, self.cleanup = (pair.host, os.environ["PGHOST"]), counts, cleanup
        self.seed, self.database, self.draw, self.differences = seed, database, Privileges(seed, database), []
        self.sessions = {}

    def open(self, user, database):
        both = [log_in(host, user, database) for host in self.hosts]
        claim(all(both), f"{user} logs in on both servers", both)
        return [self.cleanup.enter_context(contextlib.closing(one)) for one in both]

    def prepare(self, sessions, statements):
        for text in statements:
            got = [outcome(session, text) for session in sessions]
            claim(not any(isinstance(one, str) for one in got), f"both servers run {text}", got)
            self.note(ADMIN, text)

    def note(self, user, text):
        if os.environ.get("VERBOSE"):
            print(f"{text};  -- {user}")

    def compare(self, what, ours, theirs):
        if ours != theirs:
            self.differences.append(f"seed {self.seed}, {what}\n    Coterie:    {ours}\n    PostgreSQL: {theirs}")

    def run(self, user, text, commits):
        """A change takes effect on both servers or on neither, so that one difference causes no others."""
        ours, theirs = (outcome(session, f"BEGIN; {text}") for session in self.sessions[user])
        self.compare(f"as {user}: {text}", ours, theirs)
        commits = commits and not isinstance(ours, str) and not isinstance(theirs, str)
        for session in self.sessions[user]:
            ended = outcome(session, "COMMIT" if commits else "ROLLBACK")
            claim(not isinstance(ended, str), f"the transaction of {text} ends", ended)
        if commits:
            self.note(user, text)
        self.counts["changes" if commits else theirs if isinstance(theirs, str) else "allowed"] += 1

    def compare_logins(self):
        self.prepare(self.sessions[ADMIN], self.draw.connections())
        for user in self.draw.users:
            both = [log_in(host, user, self.database) for host in self.hosts]
            self.compare(f"{user} may connect", *(one is not None for one in both))
            for one in filter(None, both):
                one.close()

    def play(self):
        self.prepare(self.open(ADMIN, "postgres"), self.draw.cluster())
        self.sessions = {user: self.open(user, self.database) for user in (ADMIN, *self.draw.users)}
        self.prepare(self.sessions[ADMIN], self.draw.schema())
        for _ in range(ROUNDS):
            for user, text in self.draw.changes(CHANGES):
                self.run(user, text, commits=True)
            for user, text in self.draw.probes(PROBES):
                self.run(user, text, commits=False)
        self.compare_logins()
        return self.differences


def play_seeds(pair, prefix):
    seeds, counts, differences = range(SEEDS[0], SEEDS[-1] + 1), collections.Counter(), []
    for seed in seeds:
        with contextlib.ExitStack() as cleanup:
            differences += Trial(pair, seed, f"{prefix}{seed}", counts, cleanup).play()
    print(dict(counts), *differences, sep="\n")
    claim(not differences, f"all answers are those of PostgreSQL, but {len(differences)} differ", *differences[:3])
    claim(all(counts[kind] >= 30 * len(seeds) for kind in ("changes", "allowed", "42501")),
          "many changes take effect, and many statements are allowed and denied", counts)


def add_administrator(pair):
    if not answer(pair.theirs, f"SELECT 1 FROM pg_roles WHERE rolname = '{ADMIN}'")[2]:
        wait_for("all nodes are upgraded", lambda: not isinstance(answer(pair.ours, "SELECT pg_current_wal_lsn()"), str))
        pair.prepare(f"CREATE ROLE {ADMIN} SUPERUSER LOGIN PASSWORD '{ADMIN}'")
        pair.claim_equal("the administrator")


def without_authentication(pair):
    add_administrator(pair)
    play_seeds(pair, "trusted")


def with_authentication(pair):
    add_administrator(pair)
    does(pair.demo, "auth", "enable")
    wait_for("a password is needed", lambda: log_in(pair.host, "nobody", "postgres") is None)
    play_seeds(pair, "checked")


if __name__ == "__main__":
    os.environ.setdefault("TABLE_SHARDS", "0")
    run_beside_postgres()
    main(without_authentication, with_authentication, cluster=Pair(), seconds=600 + 60 * (SEEDS[-1] - SEEDS[0]))
