#!/usr/bin/env python3
"""PostgreSQL's isolation specs give no wrong result and no hang, with a shard for each table and index.

usage: sql_isolation_specs.py BINARY [SPEC[:NUMBER,...]...]

SPEC is a name, a shell pattern or the absolute path of a file, and the numbers select permutations. In the environment:

  PERMUTATIONS=N   plays at most N of each spec       SHOWN=N     prints the steps of N failures of each spec
  NODES=N          spreads the sessions over N nodes  VERBOSE=1   also prints the permitted differences
  POSTGRES_SOURCE  has PostgreSQL's source tree       HANG_SECONDS=N  ends a hang sooner"""

import fnmatch
import os
import sys
from pathlib import Path

from demo_cluster import BINARY, claim, main, skip
from protocols.postgres.interleaving.player import GRACE_SECONDS, STRICT_GRACE_SECONDS
from protocols.postgres.interleaving.servers import Servers, start_postgres
from protocols.postgres.interleaving.specs import Spec
from protocols.postgres.interleaving.verdicts import DIFFERENT, PERMITTED, UNSUPPORTED, WRONG, Verdict, summary

SPECS = Path(os.environ.get("POSTGRES_SOURCE", BINARY.parent / "postgres_source"), "src/test/isolation/specs")
# These are not played, because each of their permutations depends on something that Coterie does not have.
NOT_PLAYED = {
    "horizons": "heap fetches in EXPLAIN",
    "insert-conflict-specconflict": "speculative insertion, which the spec pauses at each evaluation of an index expression",
    "intra-grant-inplace-db": "frozen transaction IDs",
    "prepared-transactions": "PREPARE TRANSACTION at serializable",
    "reindex-concurrently-toast": "TOAST tables",
    "stats": "the functions of PostgreSQL's statistics collector",
}
# Other specs must have PostgreSQL's results and waits, except in permutations with a serializable transaction.
MAY_BE_UNSUPPORTED = ["predicate-gist", "temp-schema-cleanup"]
MAY_DIFFER = [
    "alter-table-4",  # A statement sees the inheritance tree as it is after its wait.
    "detach-partition-concurrently-*",  # It is one transaction.
    "deadlock-*", "fk-deadlock*",  # A timer chooses the victim.
    "intra-grant-inplace",  # Rows of the catalogs have no locks.
    "multiple-cic", "reindex-*", "vacuum-*",  # These commands need fewer waits.
    "partition-key-update-3",  # At repeatable read, it inserts a key that was removed after the snapshot.
]
# Missing features that give no 0A000, by the text of the first step that differs.
MISSING = {"ctid = '(": "heap positions as ctid", "ctid BETWEEN '(": "heap positions as ctid", "UPDATE pg_class": "writes to the catalogs"}
# Statements that Coterie refuses on purpose: the spec, the first step that differs, and its SQLSTATE.
REFUSALS = {
    ("fk-snapshot", "s2c", "23503"): "at repeatable read, a parent row must be in the snapshot even if its table is partitioned",
    ("prepared-transactions-cic", "cic2", "55006"): "a schema change does not wait for a prepared transaction",
}


def selected():
    for word in WORDS or ["*"]:
        pattern, _, numbers = word.partition(":")
        paths = [Path(pattern)] if pattern.startswith("/") else sorted(SPECS.glob(f"{pattern}.spec"))
        claim(paths, f"a spec is named {pattern}")
        for path in paths:
            yield Spec(path), [int(number) for number in numbers.split(",") if number]


def judge(servers, spec, numbers):
    if spec.name in NOT_PLAYED:
        return [Verdict(UNSUPPORTED, f"{NOT_PLAYED[spec.name]} (not played)")] * len(spec.permutations)
    may_differ = any(fnmatch.fnmatch(spec.name, pattern) for pattern in MAY_DIFFER)

    def verdict_of(comparison):
        verdict = comparison.verdict()
        if verdict == DIFFERENT and comparison.differing:
            first = comparison.differing[0]
            if rule := REFUSALS.get((spec.name, first.name, comparison.seen.outcomes[first].error)):
                return Verdict(PERMITTED, rule)
            for text, feature in MISSING.items():
                if text in first.text:
                    return Verdict(UNSUPPORTED, feature)
        serializable = any(transaction.level == "serializable" for transaction in comparison.transactions)
        if verdict.kind == PERMITTED and not may_differ and not serializable:
            return Verdict(WRONG, verdict.reason)
        return verdict

    verdicts = spec.judge(servers, verdict_of, numbers, GRACE_SECONDS if may_differ else STRICT_GRACE_SECONDS)
    if spec.name in MAY_BE_UNSUPPORTED:
        return verdicts
    return [Verdict(WRONG, one.reason) if one.kind == UNSUPPORTED and one.reason not in MISSING.values() else one for one in verdicts]


def no_spec_has_a_wrong_result_or_hangs():
    specs = list(selected())
    with Servers(nodes=1) as servers:
        results = servers.map(lambda one: judge(servers, *one), specs)
    print(summary(verdict for verdicts in results for verdict in verdicts), flush=True)
    failed = [spec.name for (spec, _), verdicts in zip(specs, results, strict=True) if any(map(Verdict.fails, verdicts))]
    claim(not failed, "no spec has a wrong result or hangs", " ".join(failed))


if __name__ == "__main__":
    if not SPECS.exists():
        skip("PostgreSQL's isolation specs, since the test postgres_source_packages did not fetch them")
        sys.exit(0)
    start_postgres()
    WORDS, sys.argv[2:] = sys.argv[2:], []
    main(no_spec_has_a_wrong_result_or_hangs, seconds=7000)
