"""Reads and plays files in the format of PostgreSQL's isolation tests (src/test/isolation/README in its source)."""

import collections
import functools
import os
import random
import re

from claims import claim
from protocols.postgres.interleaving.player import STRICT_GRACE_SECONDS, Step
from protocols.postgres.interleaving.verdicts import EQUAL, UNSUPPORTED, WRONG, Comparison, Verdict

TOKEN = re.compile(r'#[^\n]*|(\{[^}]*\}|\([^)]*\))|"([^"]*)"|([\w-]+)')
# Steps that show PostgreSQL's lock table, queues or heap are left out, and so are the tables with process IDs or OIDs.
INTERNALS = re.compile(r"\b(pg_locks|pg_notification_queue_usage|relpages|vacuum_freeze_min_age)\b")
TABLES = ("SELECT oid::regclass FROM pg_class WHERE relkind = 'r' AND relpersistence <> 't' AND relname !~ '_(pid|temp_schema)$' AND "
          "relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)")
PERMUTATIONS = int(os.environ.get("PERMUTATIONS", 0))
SHOWN = int(os.environ.get("SHOWN", 2))


class SetupError(Exception):
    pass


def interleavings(sequences):
    if not any(sequences):
        yield []
    for at, sequence in enumerate(sequences):
        if sequence:
            for rest in interleavings([*sequences[:at], sequence[1:], *sequences[at + 1:]]):
                yield [sequence[0], *rest]


class Spec:
    def __init__(self, path):
        self.name, self.sessions, self.steps, self.permutations = path.stem, {}, {}, []
        self.blocks = collections.defaultdict(list)  # by session, or None, and "setup" or "teardown"
        # One spec loads a million rows, only to make PostgreSQL use an index.
        source = path.read_text().replace("generate_series(1, 1000000)", "generate_series(100, 1000000, 100)")
        source = source.replace(", ctid,", ",")  # Its value is a position in PostgreSQL's heap.
        tokens, session = (match[match.lastindex] for match in TOKEN.finditer(source) if match.lastindex), None
        for token in tokens:
            if token in ("setup", "teardown"):
                self.blocks[session, token].append(next(tokens)[1:-1])
            elif token == "session":
                self.sessions[session := next(tokens)] = []
            elif token == "step":
                name = next(tokens)
                self.steps[name] = session, next(tokens)[1:-1]
                self.sessions[session].append((name, False))
            elif token == "permutation":
                self.permutations.append([])
            elif token.startswith("("):
                self.permutations[-1][-1] = self.permutations[-1][-1][0], "*" in token
            else:
                self.permutations[-1].append((token, False))
        self.permutations = self.permutations or list(interleavings(list(self.sessions.values())))

    def steps_of(self, permutation):
        steps = [*(Step(session, text) for session in self.sessions for text in self.blocks[session, "setup"]),
                 *(Step(*self.steps[name], name, timed) for name, timed in permutation),
                 *(Step(session, text, closing=True) for session in self.sessions
                   for text in [*self.blocks[session, "teardown"], "ROLLBACK"])]
        return [step for step in steps if not INTERNALS.search(step.text)]

    def play(self, player, steps, **options):
        for text in self.blocks[None, "setup"]:
            if (outcome := player.control.query(text)).error:
                raise SetupError(outcome.error, outcome.message)
        for session in sorted(self.sessions.keys() - player.sessions.keys()):
            player.connect(session).run(f"SET application_name = 'isolation/{self.name}/{session}'")
        history = player.play(steps, **options)
        if any("PREPARE TRANSACTION" in step.text for step in steps):
            for name, in player.control.run("SELECT gid FROM pg_prepared_xacts WHERE database = current_database()"):
                player.control.run(f"ROLLBACK PREPARED '{name}'")
        for table, in player.control.run(TABLES):
            history.tables[table] = player.control.query(f"SELECT * FROM ONLY {table}").value()
        teardown = self.blocks[None, "teardown"]
        if not teardown or any(player.control.query(text).error for text in teardown):
            player.end_sessions()
            player.control.run("ROLLBACK; DROP SCHEMA public CASCADE; CREATE SCHEMA public")
        return history

    def judge(self, servers, verdict_of, numbers=(), grace=STRICT_GRACE_SECONDS):
        """Prints and returns the verdicts on the permutations with those numbers, or on all. `verdict_of` gets each Comparison."""
        numbers, verdicts, reports = numbers or range(1, len(self.permutations) + 1), [], []
        if 0 < PERMUTATIONS < len(numbers):
            numbers = sorted(random.Random(0).sample(numbers, PERMUTATIONS))
        with servers.players() as (ours, theirs):
            ours.grace = grace
            for number in numbers:
                steps = self.steps_of(self.permutations[number - 1])
                expected = self.play(theirs, steps, in_order=True)
                claim(not expected.hung, f"PostgreSQL completes {self.name}:{number}")
                try:
                    seen = self.play(ours, steps, guide=expected, in_order=ours.is_postgres)
                except SetupError as error:
                    state, message = error.args
                    verdicts += [Verdict(UNSUPPORTED if state == "0A000" else WRONG, message)] * (len(numbers) - len(verdicts))
                    break
                comparison = Comparison(seen, expected, functools.partial(self.play, theirs))
                verdicts.append(verdict := verdict_of(comparison))
                if verdict.fails() or verdict.kind != EQUAL and "VERBOSE" in os.environ:
                    reports.append(f"{self.name}:{number} {verdict}" + (f"\n{comparison.report()}" if len(reports) < SHOWN else ""))
        counts = "; ".join(f"{count} {verdict}" for verdict, count in sorted(collections.Counter(verdicts).items()))
        print("\n".join([f"== {self.name}: {counts}", *reports, ""]), end="", flush=True)
        return verdicts
