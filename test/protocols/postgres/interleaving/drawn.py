"""Draws an interleaving from a seed, judges it, and reduces it if it fails."""

import itertools
import random
import re

from claims import claim
from protocols.postgres.interleaving.player import GRACE_SECONDS, STRICT_GRACE_SECONDS, Step
from protocols.postgres.interleaving.verdicts import PERMITTED, WRONG, Comparison, Verdict, transactions_of
from protocols.postgres.interleaving.workloads import WORKLOADS

LEVELS = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
# Constraints, failed transactions, savepoints, conflicts, and names that exist already.
EXPECTED_ERRORS = ("", "23502", "23503", "23505", "23514", "25P01", "25P02", "3B001", "40001", "40P01", "42710", "42P07", "55P03")
READ_COMMITTED_ABORT = re.compile("deadlock detected|moved to another partition")
REWRITE = re.compile("TRUNCATE|TYPE bigint|RENAME TO old")


class Interleaving:
    def __init__(self, seed):
        self.random, self.numbers = random.Random(seed), itertools.count(10)
        self.workload, = self.random.choices(WORKLOADS, weights=[7, 5, 4, 4])
        self.levels, = self.random.choices([LEVELS[:1], LEVELS[1:2], LEVELS[2:], LEVELS[:2], LEVELS], weights=[9, 2, 3, 3, 3])
        sessions = {name: self._transaction() for name in self.random.choice(["ab", "ab", "abc"])}
        turns = [name for name, texts in sessions.items() for _ in texts]
        self.random.shuffle(turns)
        self.steps = [Step(name, sessions[name].pop(0)) for name in turns]
        if self.random.random() < 0.5:  # All transactions overlap.
            self.steps.sort(key=lambda step: step.text in ("COMMIT", "ROLLBACK"))

    def _statement(self):
        text = self.random.choice(self.workload.statements)
        text = re.sub(r"<([^<>]*)>", lambda match: self.random.choice(match[1].split("|")), text)
        values = {"$k": self.random.choice([1, 1, 1, 1, 2, 2, 3]), "$j": self.random.randint(1, 3), "$n": next(self.numbers)}
        return re.sub(r"\$[kjn]", lambda match: str(values[match[0]]), text)

    def _transaction(self):
        level = self.random.choice(self.levels)
        texts = [self._statement() for _ in range(self.random.randint(1, 3))]
        if level == LEVELS[0] and self.random.random() < 0.2:
            return texts
        if self.random.random() < 0.3:
            first = self.random.randrange(len(texts))
            texts.insert(self.random.randint(first + 1, len(texts)), self.random.choice(["ROLLBACK TO s", "ROLLBACK TO s", "RELEASE s"]))
            texts.insert(first, "SAVEPOINT s")
        return [f"BEGIN ISOLATION LEVEL {level}", *texts, "COMMIT" if self.random.random() < 0.9 else "ROLLBACK"]


def create_tables(player):
    player.control.run("; ".join(workload.schema for workload in WORKLOADS if workload.schema))


def play(player, workload, steps, guide=None):
    """The history's `tables` also has the result of each invariant."""
    player.control.run(workload.reset)
    history = player.play(steps, guide)
    queries = {**{table: f"TABLE {table}" for table in workload.tables}, **workload.invariants}
    player.control.run("; ".join(queries.values()))
    history.tables = {name: rows for name, (_, rows) in zip(queries, player.control.outcome.results, strict=True)}
    return history


def broken_invariant(workload, history):
    for name in workload.invariants:
        if history.tables[name] != [("t",)]:
            return name
    return workload.check_history(transactions_of(history), history.tables)


def why_not_comparable(comparison):
    """Why PostgreSQL's results are only some of the right ones, which no other order of the steps need produce."""
    for step in comparison.unjustified_aborts():
        if comparison.owner[step].level == "read committed" and not READ_COMMITTED_ABORT.search(comparison.seen.outcomes[step].message):
            return ""
    first = min((comparison.seen.outcomes[step].ended for step in comparison.differing), default=len(comparison.seen.outcomes))
    for history in (comparison.seen, comparison.expected):
        if any(len(waits) > 1 and history.outcomes[step].began <= first for step, waits in history.waits.items()):
            return "two waiters race"
    if not comparison.differing:
        return ""
    step = comparison.differing[0]
    if comparison.owner[step].level == "serializable" and any(one.level != "serializable" for one in comparison.transactions):
        return "serializable beside a weaker level"
    if comparison.snapshot_predates(REWRITE) and any(tag.endswith(" 0") for tag, _ in comparison.expected.outcomes[step].results):
        return "in PostgreSQL, a rewritten table is empty for older snapshots"
    return ""


def judge_waits(comparison, verdict):
    """At read committed, a missing or an additional lock is a fault even if the results are right."""
    if comparison.deadlocks or any(len(waits) > 1 for waits in comparison.expected.waits.values()):
        return verdict
    step = min(comparison.extra_waits + comparison.missing_waits, key=lambda step: comparison.seen.outcomes[step].began)
    outcome = comparison.seen.outcomes[step]
    if not outcome.waited and " item " in step.text and ("item_code_key" in outcome.message or outcome.results == [("INSERT 0 0", [])]):
        return Verdict(PERMITTED, "a duplicate in a unique index is found without waiting for a writer of other columns")
    builders = {one for other, one in comparison.owner.items() if "CREATE" in other.text and " INDEX " in other.text}
    if outcome.waited and "CREATE" in step.text and " INDEX " in step.text and any(
            one is not comparison.owner[step] and one.began < outcome.began < one.ended for one in builders):
        return Verdict(PERMITTED, "two transactions that create indexes on one table take turns")
    key_share = "SET code" in step.text and any("KEY SHARE" in other.text for other in comparison.owner)
    if not outcome.waited and len(comparison.owner[step].outcomes) == 1 and (outcome.error or key_share):
        return Verdict(PERMITTED, "a statement outside a block first runs without locks")
    return Verdict(WRONG, "an additional wait" if step in comparison.extra_waits else "a missing wait")


def judge(ours, theirs, workload, steps):
    """Returns the verdict and the comparison."""
    expected = play(theirs, workload, steps)
    claim(not expected.hung, "PostgreSQL completes the steps", *steps)
    claim(not (broken := broken_invariant(workload, expected)), f"in PostgreSQL, {broken}", *steps)
    exact = all(transaction.level == "read committed" for transaction in transactions_of(expected))
    ours.grace = STRICT_GRACE_SECONDS if exact else GRACE_SECONDS
    seen = play(ours, workload, list(expected.outcomes), expected)
    comparison = Comparison(seen, expected, lambda order: play(theirs, workload, order))
    if not seen.hung and (broken := broken_invariant(workload, seen)):
        return Verdict(WRONG, f"broken invariant: {broken}"), comparison
    for step in comparison.differing:
        if seen.outcomes[step].error not in EXPECTED_ERRORS:
            return Verdict(WRONG, f"error {seen.outcomes[step].error}"), comparison
    verdict = comparison.verdict()
    if verdict.kind == PERMITTED and exact and (comparison.extra_waits or comparison.missing_waits):
        return judge_waits(comparison, verdict), comparison
    if verdict.kind == WRONG and (reason := why_not_comparable(comparison)):
        verdict = Verdict(PERMITTED, f"{reason} (only the invariants are checked)")
    return verdict, comparison


def reduce(ours, theirs, workload, verdict, comparison):
    """Leaves out each session, and then each step, without which the verdict is the same. Returns the last such comparison."""
    steps = list(comparison.expected.outcomes)
    parts = [[step for step in steps if step.session == name] for name in sorted({step.session for step in steps})]
    parts += [[step] for step in reversed(steps) if not re.fullmatch("BEGIN.*|COMMIT|ROLLBACK", step.text)]
    for part in parts:
        fewer = [step for step in steps if step not in part]
        if 0 < len(fewer) < len(steps):
            again, smaller = judge(ours, theirs, workload, fewer)
            if again == verdict:
                steps, comparison = fewer, smaller
    return comparison
