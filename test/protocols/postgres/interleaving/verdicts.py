"""Compares Coterie's history of an interleaving with PostgreSQL's.

A difference is permitted only by a named rule. The rule proposes another order of the same steps, and PostgreSQL must then return what
Coterie returned and leave the same tables."""

import collections
import itertools
import re
from dataclasses import dataclass, field

from protocols.postgres.interleaving.player import Step

EQUAL, UNSUPPORTED, PERMITTED, WRONG, HANG = "equal", "unsupported", "permitted", "WRONG", "HANG"
ABORTS = ("40001", "40P01")
CONFLICTS = (*ABORTS, "55P03", "57014")
ORDERS_MAX = 40  # that one rule may propose
LEVEL = re.compile(r"isolation(?:\s+level\s+|\s*(?:=|to)\s*')(serializable|repeatable read|read committed)", re.I)
WRITE = re.compile(r"\b(insert|update|delete|merge|share|alter|create|drop|truncate)\b", re.I)
NEW_KEY = re.compile(r"\b(insert|set (id|code))\b", re.I)  # id and code are the keys of the drawn tables
FREED_KEY = re.compile(r"\b(delete|update)\b", re.I)
DDL = re.compile(r"\b(alter|create|drop|truncate|reindex|grant|revoke)\b", re.I)
TABLE_LOCK = re.compile(rf"{DDL.pattern}|\block\b", re.I)


@dataclass(frozen=True, order=True)
class Verdict:
    kind: str
    reason: str = ""

    def fails(self):
        return self.kind in (WRONG, HANG)

    def __str__(self):
        return f"{self.kind}: {self.reason}" if self.reason else self.kind


DIFFERENT = Verdict(WRONG, "the results differ")


@dataclass(eq=False)
class Transaction:
    level: str
    began: int
    ended: int = 0
    outcomes: dict = field(default_factory=dict)

    def has(self, pattern):
        return any(pattern.search(step.text) for step in self.outcomes)

    def committed(self):
        *_, last = self.outcomes.values()
        return not last.error and all(tag != "ROLLBACK" for tag, _ in last.results[-1:])

    def lost_conflict(self):
        return not self.committed() and any(outcome.error in CONFLICTS for outcome in self.outcomes.values())


def transactions_of(history):
    """In the order of their ends. One that waited comes after the one that released it."""
    found, current, defaults = [], {}, {}
    for step, outcome in history.outcomes.items():
        if step.session not in current:
            current[step.session] = Transaction(defaults.get(step.session, "read committed"), outcome.began)
            found.append(current[step.session])
        transaction = current.pop(step.session) if outcome.idle else current[step.session]
        transaction.outcomes[step], transaction.ended = outcome, outcome.ended + outcome.waited / 2
        if level := LEVEL.search(step.text):
            transaction.level = level[1].lower()
            if "default_transaction_isolation" in step.text:
                defaults[step.session] = transaction.level
    return sorted(found, key=lambda transaction: transaction.ended)


def serial_orders(transactions):
    """Those in which no transaction precedes one that had ended before it began."""
    if not transactions:
        yield []
    for first in transactions:
        if all(other.ended >= first.began for other in transactions):
            for rest in serial_orders([other for other in transactions if other is not first]):
                yield [*first.outcomes, *rest]


def deadlocks_in(history):
    return sum(outcome.error == "40P01" for outcome in history.outcomes.values())


class Comparison:
    """`replay` plays steps on PostgreSQL from the initial state."""

    def __init__(self, seen, expected, replay):
        self.seen, self.expected, self.replay = seen, expected, replay
        self.transactions = transactions_of(seen)
        self.owner = {step: transaction for transaction in self.transactions for step in transaction.outcomes}
        pairs = [(step, ours, expected.outcomes[step]) for step, ours in sorted(seen.outcomes.items(), key=lambda one: one[1].ended)]
        self.differing = [step for step, ours, theirs in pairs if ours.value() != theirs.value()]
        untimed = [(step, ours, theirs) for step, ours, theirs in pairs if not step.timed and "40P01" not in (ours.error, theirs.error)]
        self.extra_waits = [step for step, ours, theirs in untimed if ours.waited and not theirs.waited]
        self.missing_waits = [step for step, ours, theirs in untimed if theirs.waited and not ours.waited]
        self.deadlocks = deadlocks_in(expected)

    def verdict(self):
        if self.seen.hung:
            return Verdict(HANG)
        if not self.differing and self.seen.tables == self.expected.tables:
            return Verdict(PERMITTED, f"{self._other_waits()}, with equal results") if self._other_waits() else Verdict(EQUAL)
        if self.differing and (first := self.seen.outcomes[self.differing[0]]).error == "0A000":
            return Verdict(UNSUPPORTED, first.message)
        if aborts := self.unjustified_aborts():
            return Verdict(WRONG, f"{self.seen.outcomes[aborts[0]].error} at {self.owner[aborts[0]].level}")
        for rule, orders in self._proposals():
            if any(map(self._reproduces, itertools.islice(orders, ORDERS_MAX))):
                return Verdict(PERMITTED, rule)
        return DIFFERENT

    def unjustified_aborts(self):
        return [step for step in self.differing if self.seen.outcomes[step].error in ABORTS and not self._abort_rule(step)]

    def _concurrent(self, transaction, pattern):
        return [other for other in self.transactions if other is not transaction and other.has(pattern)
                and other.began <= transaction.ended and transaction.began <= other.ended]

    def _tables(self, transaction):
        return {word for step in transaction.outcomes for word in re.findall(r"\w+", step.text)} & self.seen.tables.keys()

    def snapshot_predates(self, pattern):
        """Whether the first difference is in a transaction with one snapshot, beside which such a statement was committed."""
        return any(self.owner[step].level != "read committed" and other.committed()
                   for step in self.differing[:1] for other in self._concurrent(self.owner[step], pattern))

    def _other_waits(self):
        return "an additional wait" if self.extra_waits else "a wait is not needed" if self.missing_waits else ""

    def _abort_rule(self, step):
        """Why only one of the servers may abort the step's transaction."""
        transaction = self.owner[step]
        error = self.seen.outcomes[step].error
        if self.deadlocks >= max(1, deadlocks_in(self.seen)) and (error != "40001" or transaction.level != "read committed"):
            return "another deadlock victim"
        writers = self._concurrent(transaction, WRITE)
        if transaction.level == "read committed" or not writers:
            return ""
        if transaction.level == "serializable":
            return "another serialization victim"
        committed = [other for other in writers if other.committed()]
        if transaction.has(WRITE) and any((transaction.has(DDL) or other.has(DDL)) and self._tables(transaction) & self._tables(other)
                                          for other in committed):
            return "at repeatable read, a schema change conflicts with a commit after the snapshot"
        if NEW_KEY.search(step.text) and any(other.has(FREED_KEY) for other in committed):
            return "at repeatable read, a key that was removed after the snapshot cannot be used"
        if transaction.has(WRITE) and any(self.expected.outcomes[one].error for one in transaction.outcomes):
            return "at repeatable read, a conflict is reported in another way"
        return ""

    def _proposals(self):
        aborted = [step for step in self.differing if {self.seen.outcomes[step].error, self.expected.outcomes[step].error} & {*ABORTS}]
        rule = next(filter(None, map(self._abort_rule, aborted)), self._other_waits())
        # A DO block shows no rows, so another order may appear only in the tables.
        concerned = self.differing or [step for step in self.owner if step.text.startswith("DO ")]
        if not rule and any(self.owner[step].level == "serializable" for step in concerned):
            rule = "another serial order"
        if not rule and self.snapshot_predates(DDL):
            rule = "a snapshot is consistent across a schema change"
        waiters = [step for step, outcome in self.seen.outcomes.items() if outcome.waited]
        if not rule:
            if late := [step for step in waiters if self.owner[step].level != "read committed"
                        and (TABLE_LOCK.search(step.text) or self._concurrent(self.owner[step], TABLE_LOCK))]:
                yield "a snapshot is taken after the wait for a table lock", self._delayed(self.seen.outcomes, late)
            if alone := [step for step in waiters if len(self.owner[step].outcomes) == 1]:
                yield "a statement outside a block starts again after its wait", self._delayed(self.seen.outcomes, alone)
            return
        # What a serializable transaction has read counts only if it commits.
        kept = [one for one in self.transactions if not one.lost_conflict() and (one.committed() or one.level != "serializable")]
        yield rule, self._delayed([step for step in self.seen.outcomes if self.owner[step] in kept], waiters)
        yield rule, serial_orders([one for one in kept if not all(step.closing for step in one.outcomes)])
        yield rule, self._delayed(self.seen.outcomes, waiters)

    def _delayed(self, steps, waiters):
        """The orders in which some of the waiters are sent only when their wait had ended."""
        waiters = [step for step in waiters if step in steps]
        for count in range(len(waiters) + 1):
            for late in itertools.permutations(waiters, count):
                places = {step: (self.seen.outcomes[step].ended, 1 + place) for place, step in enumerate(late)}
                yield sorted(steps, key=lambda step, places=places: places.get(step, (self.seen.outcomes[step].began, 0)))

    def _reproduces(self, order):
        """A step that lost a conflict is replaced by one that fails without a conflict."""
        steps = []
        for step in order:
            outcome = self.seen.outcomes[step]
            steps.append(Step(step.session, "ROLLBACK" if outcome.idle else "SELECT 1 / 0") if outcome.error in CONFLICTS else step)
        again = self.replay(steps)
        return not again.hung and again.tables == self.seen.tables and all(
            again.outcomes[step].value() == self.seen.outcomes[step].value() for step in steps if step in self.seen.outcomes)

    def report(self):
        lines = []
        for step, ours in self.seen.outcomes.items():
            theirs = self.expected.outcomes[step]
            differs = ours.value() != theirs.value() or ours.waited != theirs.waited
            if differs or not step.closing:
                lines.append(f"{ours.began:3} {step.name or step.session}: {one_line(step.text)}")
                if differs:
                    lines += [f"      Coterie:    {one_line(ours)}", f"      PostgreSQL: {one_line(theirs)}"]
                elif not step.text.strip().upper().startswith(str(ours)):
                    lines[-1] += f"  -> {one_line(ours)}"
        for name in sorted({*self.seen.tables, *self.expected.tables} if not self.seen.hung else ()):
            ours, theirs = self.seen.tables.get(name), self.expected.tables.get(name)
            if ours != theirs:
                lines += [f"    {name} at the end", f"      Coterie:    {one_line(ours)}", f"      PostgreSQL: {one_line(theirs)}"]
        return "\n".join(lines)


def one_line(value):
    return " ".join(str(value).split())[:300]


def summary(verdicts):
    return "\n".join(f"{count:6} {verdict}" for verdict, count in sorted(collections.Counter(verdicts).items()))
