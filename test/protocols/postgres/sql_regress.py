#!/usr/bin/env python3
"""PostgreSQL's regression SQL causes no crash, hang or internal error, and agrees with PostgreSQL at least as well as is recorded.

usage: sql_regress.py BINARY GROUP

sql_regress.txt has the files of each group and their counts. With UPDATE=1, the counts of this run are written to it."""

import argparse
import os
import sys
from pathlib import Path

from demo_cluster import BINARY, claim, main, skip
from protocols.postgres.sql_peer import Pair, run_beside_postgres
from sql import regress

RECORD = Path(__file__).resolve().with_suffix(".txt")
SOURCE = BINARY.parent / "postgres_source"
FAULTS = ["crash", "hang", "internal", "slow"]
# These are about names and privileges, where a statement that only PostgreSQL refuses is a fault too.
NOTHING_WRONGLY_ACCEPTED = ["create_view", "rangefuncs", "namespace", "privileges"]
EQUAL_PERCENT_MIN = {"create_view": 90}
STATEMENT_SECONDS = 300  # only ends a hang
# PostgreSQL's own schedule has these from create_index.sql. Without them, some correlated subqueries take minutes.
INDEXES = ["onek (unique1)", "onek (unique2)", "tenk1 (unique1)", "tenk1 (unique2)", "tenk1 (hundred)", "tenk1 (thousand, tenthous)"]


def regressions(counts, recorded):
    """A minor release of PostgreSQL may add or remove statements, and nothing is recorded about those."""
    (statements, equal, different), (statements_before, equal_before, different_before) = counts, recorded
    if equal < equal_before - max(0, statements_before - statements):
        yield f"{equal} statements are equal, and {equal_before} were"
    if different > different_before + max(0, statements - statements_before):
        yield f"{different} statements return other values, and {different_before} did"


def answers_agree_as_recorded(pair):
    lines = [line for line in RECORD.read_text().splitlines() if line.startswith(f"{GROUP} ")]
    claim(lines, f"{RECORD.name} has the group {GROUP}")
    options = argparse.Namespace(binary=BINARY, source=SOURCE, timeout=STATEMENT_SECONDS, show=list(regress.KINDS)[:-1])
    replay, problems = regress.Replay(options, pair.demo.directory, pair.host), []
    for line in lines:
        _, name, *recorded = line.split()
        kinds = replay.run(name)
        if (GROUP, name) == ("queries", "test_setup"):
            pair.prepare(*(f"CREATE INDEX ON {index}" for index in INDEXES))
        claim(kinds.total() > 0, f"{name} has statements")
        counts = kinds.total(), kinds["same"] + kinds["notices"], kinds["differs"]
        faults = FAULTS + ["accepted"] * (name in NOTHING_WRONGLY_ACCEPTED)
        problems += [f"{name}: {kinds[kind]} times: {regress.KINDS[kind]}" for kind in faults if kinds[kind]]
        if 100 * counts[1] < EQUAL_PERCENT_MIN.get(name, 0) * counts[0]:
            problems.append(f"{name}: {counts[1]} of {counts[0]} statements are equal, which is below {EQUAL_PERCENT_MIN[name]} %")
        if os.environ.get("UPDATE") == "1":
            RECORD.write_text(RECORD.read_text().replace(f"\n{line}\n", f"\n{GROUP} {name} {' '.join(map(str, counts))}\n"))
        else:
            problems += [f"{name}: {problem}" for problem in regressions(counts, map(int, recorded))]
    claim(not problems, "no file has a fault, or agrees less than it did", *problems)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    if not (SOURCE / "complete").exists():
        skip("PostgreSQL's regression SQL, since the test postgres_source_packages did not fetch it")
        sys.exit(0)
    run_beside_postgres()
    GROUP = sys.argv.pop()
    main(answers_agree_as_recorded, cluster=Pair(), seconds=3500)
