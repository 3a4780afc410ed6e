#!/usr/bin/env python3
"""Drawn schemas with clashing names answer as on PostgreSQL, for several roles and search paths: at first, after drawn ALTERs,
after pg_dump and a restore into either server, and after `coterie backup restore`.

SEEDS=7 or SEEDS=1-50 chooses the schemas. VERBOSE=1 prints the statements that build them."""

import collections
import contextlib
import os

import psycopg2

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.drawn_names import ROLES, Names
from protocols.postgres.sql_peer import Pair, run_beside_postgres

SEEDS = [int(bound) for bound in os.environ.get("SEEDS", "1-3").split("-")]
Answer = collections.namedtuple("Answer", "state result")  # the result of an error is its message


class Session:
    def __init__(self, host, database):
        self.address = f"host={host} user=postgres dbname={database}"
        self.connection = wait_for(f"{database} is served", self.connect)
        self.connection.autocommit = True

    def connect(self):
        with contextlib.suppress(psycopg2.OperationalError):
            return psycopg2.connect(self.address, options="-c enable_seqscan=off -c jit=off")

    def close(self):
        self.connection.close()

    def rows(self, text):
        cursor = self.connection.cursor()
        cursor.execute(text)
        return cursor.fetchall()

    def ask(self, text):
        cursor = self.connection.cursor()
        try:
            cursor.execute(text)
        except psycopg2.Error as error:
            claim(not self.connection.closed, f"the connection outlives {text}", error)
            return Answer(error.pgcode, error.diag.message_primary)
        return Answer("", cursor.description and ([column.name for column in cursor.description], sorted(cursor.fetchall(), key=repr)))

    def try_out(self, text):
        answer = self.ask(f"BEGIN; {text}")
        self.ask("ROLLBACK")
        return answer


def agree(got, wanted, same_state):
    """Of several faults in a statement, each server may report another one."""
    if not got.state or not wanted.state:
        return got == wanted
    return got.state == wanted.state or (not same_state and got.state != "XX000")


class Trial:
    """One seed. The reference is always the database that PostgreSQL has built itself."""

    def __init__(self, pair, seed, counts, cleanup):
        self.pair, self.seed, self.counts, self.cleanup, self.differences = pair, seed, counts, cleanup, []
        self.ours, self.theirs = self.new_databases(f"drawn{seed}")
        self.names = Names(seed, self.theirs.rows)

    def open(self, admin, database):
        self.cleanup.callback(admin.cursor().execute, f"DROP DATABASE {database} WITH (FORCE)")
        return self.cleanup.enter_context(contextlib.closing(Session(admin.info.host, database)))

    def new_databases(self, name):
        self.pair.prepare(f"CREATE DATABASE {name}")
        return self.open(self.pair.ours, name), self.open(self.pair.theirs, name)

    def compare(self, phase, text, got, wanted, same_state=False):
        if not agree(got, wanted, same_state):
            self.differences.append(f"seed {self.seed}, {phase}: {text}\n    got:    {str(got)[:300]}\n    wanted: {str(wanted)[:300]}")

    def define(self, statements, sessions):
        """A statement takes effect everywhere or nowhere, so that one difference causes no others."""
        for text in statements:
            wanted = self.theirs.ask(f"BEGIN; {text}")
            answers = {phase: session.ask(f"BEGIN; {text}") for phase, session in sessions.items()}
            for phase, got in answers.items():
                self.compare(phase, text, got, wanted)
            keeps = not any(answer.state for answer in (wanted, *answers.values()))
            for session in (self.theirs, *sessions.values()):
                ended = session.ask("COMMIT" if keeps else "ROLLBACK")
                claim(not ended.state, f"the transaction of {text} ends", ended)
            self.counts["definitions"] += keeps
            if keeps and os.environ.get("VERBOSE"):
                print(f"{text};")

    def probe(self, sessions):
        self.define(self.names.temporary_objects(), sessions)
        for settings, statement, same_state in self.names.probes():
            text = f"{settings}; {statement}"
            wanted = self.theirs.try_out(text)
            self.counts[wanted.state or ("rows" if wanted.result[1] else "no rows")] += 1
            for phase, session in sessions.items():
                self.compare(phase, text, session.try_out(text), wanted, same_state)
        self.define(["DISCARD TEMP"], sessions)

    def dumped_copies(self):
        dump = run("pg_dump", "-d", self.ours.address, timeout=600)
        claim(dump.code == 0, f"pg_dump succeeds for seed {self.seed}", dump.err)
        phases = ("after pg_dump", "after pg_dump into PostgreSQL")
        for phase, copy in zip(phases, self.new_databases(f"dumped{self.seed}"), strict=True):
            restore = run("psql", "-Xqb", "-v", "ON_ERROR_STOP=1", "-d", copy.address, stdin=dump.out, timeout=600)
            if restore.code == 0:
                yield phase, copy
            else:
                self.differences.append(f"seed {self.seed}, {phase}: the restore fails\n{restore.err}")

    def restored_backup(self):
        demo, name = self.pair.demo, f"restored{self.seed}"
        does(demo, "backup", "create", demo.path / name, "--keyspace", f"drawn{self.seed}")
        does(demo, "backup", "restore", demo.path / name, "--keyspace", f"drawn{self.seed}", "--as", name)
        return self.open(self.pair.ours, name)

    def play(self):
        self.define(self.names.schema(), {"at first": self.ours})
        self.probe({"at first": self.ours})
        self.define(self.names.changes(), {"in an ALTER": self.ours})
        self.probe({"after ALTERs": self.ours, **dict(self.dumped_copies()), "after a backup": self.restored_backup()})
        return self.differences


def names_mean_what_they_do_in_postgresql(pair):
    pair.prepare(*(f"CREATE ROLE {role}" for role in ROLES))
    seeds, counts, differences = range(SEEDS[0], SEEDS[-1] + 1), collections.Counter(), []
    for seed in seeds:
        with contextlib.ExitStack() as cleanup:
            differences += Trial(pair, seed, counts, cleanup).play()
    print(dict(counts), *differences, sep="\n")
    pair.claim_equal("roles and databases")
    claim(not differences, f"all answers are those of PostgreSQL, but {len(differences)} differ", *differences[:3])
    claim(counts["definitions"] >= 50 * len(seeds) and counts["rows"] >= 100 * len(seeds),
          "many definitions are valid, and many probes return rows", counts)


if __name__ == "__main__":
    run_beside_postgres()
    main(names_mean_what_they_do_in_postgresql, cluster=Pair(), seconds=600 + 60 * (SEEDS[-1] - SEEDS[0]))
