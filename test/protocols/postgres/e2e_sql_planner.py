#!/usr/bin/env python3
"""The planner gives PostgreSQL's results with any of its rules off, and reads few more rows than PostgreSQL does.

planner/ draws the databases and statements. A failing statement is minimized, and printed with both plans. In the environment:

SEED, DATABASES  the first seed, and how many databases of each kind are drawn
STATEMENTS       for each database
ONLY             the number of the one statement to run, with the SEED and STATEMENTS of its report
MINIMIZED        how many failures of each kind are minimized
"""

import os
import random

from demo_cluster import claim, main
from protocols.postgres.planner.drawn import Checker, Database, variants
from protocols.postgres.planner.everyday import EVERYDAY
from protocols.postgres.planner.servers import Servers
from protocols.postgres.planner.shop import SHOP
from protocols.postgres.sql_peer import run_beside_postgres

SEED, DATABASES = int(os.environ.get("SEED", "1")), int(os.environ.get("DATABASES", "1"))
STATEMENTS = int(os.environ.get("STATEMENTS", "0"))
ONLY = int(os.environ["ONLY"]) if "ONLY" in os.environ else None
MINIMIZED = int(os.environ.get("MINIMIZED", "3"))
SEEDS = range(SEED, SEED + DATABASES)


def everyday_queries_read_only_the_rows_that_they_need():
    failures = []
    with Servers() as servers:
        servers.load(SHOP)
        for bounds, statement in EVERYDAY:
            failures += filter(None, servers.problems(statement))
            for at, (read, most) in enumerate(zip(servers.ours.rows_read(statement), bounds, strict=True)):
                if not min(1, most) <= read <= most:
                    failures.append(f"{statement}\n  It reads {read} rows, and needs at most {most}.\n{servers.ours.plan(statement, at)}")
    claim(not failures, f"{len(failures)} failures in {len(EVERYDAY)} queries", *failures)


def claim_results(checker):
    print(f"        {checker.checked} statements, {checker.with_rows} with rows, {len(checker.wrong)} wrong; {checker.left_out} left out")
    claim(not checker.wrong, f"{len(checker.wrong)} results differ from PostgreSQL's", *checker.wrong)
    if ONLY is None:
        claim(checker.left_out < checker.checked / 10, "PostgreSQL runs nearly all statements")
        claim(checker.with_rows > checker.checked / 4, "many statements return rows")


def check_variants(checker, count):
    for drawn in checker.database.statements(count, ONLY):
        checker.check(drawn, variants(random.Random(f"{checker.database.name} {drawn.number}")))


def results_do_not_depend_on_rules_or_methods():
    with Servers() as servers:
        checker = Checker(servers, MINIMIZED)
        for seed in SEEDS:
            checker.load(Database(seed, small=True))
            check_variants(checker, STATEMENTS or 120)
    claim_results(checker)


def results_do_not_depend_on_knobs_or_shards():
    """Its databases have negative seeds, so that they are other ones."""
    for seed in SEEDS:
        with Servers(knob_seed=seed, table_shards=0) as servers:  # It splits the shards by size, and counts them.
            checker = Checker(servers, MINIMIZED)
            checker.load(Database(-seed, small=True))
            servers.split("1KiB", shards=12)
            check_variants(checker, STATEMENTS or 50)
        claim_results(checker)


def drawn_queries_read_at_most_three_times_the_rows_of_postgres():
    """Plus 100, in 99 % of the statements. A prepared statement counts as one, and must keep to that in each execution."""
    with Servers() as servers:
        checker = Checker(servers, MINIMIZED)
        for seed in SEEDS:
            checker.load(Database(seed, small=False))
            for drawn in checker.database.statements(STATEMENTS or 400, ONLY):
                checker.check(drawn, count=True)
    print(f"        {len(checker.excessive)} of {checker.checked} statements read too many rows; "
          f"{checker.above_counters} would without the index entries that PostgreSQL rejects")
    claim_results(checker)
    claim(len(checker.excessive) <= checker.checked / 100, "at most 1 % of the statements read too many rows", *checker.excessive)


if __name__ == "__main__":
    run_beside_postgres()
    main(everyday_queries_read_only_the_rows_that_they_need, results_do_not_depend_on_rules_or_methods,
         results_do_not_depend_on_knobs_or_shards, drawn_queries_read_at_most_three_times_the_rows_of_postgres,
         seconds=1100 * DATABASES)
