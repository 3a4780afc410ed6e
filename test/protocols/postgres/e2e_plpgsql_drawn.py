#!/usr/bin/env python3
"""Drawn PL/pgSQL functions, procedures and triggers give PostgreSQL's results, notices, errors and tables.

PROGRAMS sets their number and SEED the first seed. A node gets new, tiny batch sizes for every 200 programs.
"""

import collections
import os
import random

from demo_cluster import claim, main, wait_for
from protocols.postgres.drawn_plpgsql import RoutineDraw
from protocols.postgres.sql_peer import Pair, answer, run_beside_postgres

PROGRAMS, SEED = int(os.environ.get("PROGRAMS", "15")), int(os.environ.get("SEED", "1"))
PROGRAMS_OF_NODE = 200


def compare_program(pair, rng):
    """Returns how many statements ran without an error, and how many notices they raised."""
    succeeded = notices = 0
    definitions = []
    for text in RoutineDraw(rng).script():
        pair.ours.notices, pair.theirs.notices = collections.deque(), collections.deque()
        ran = pair.compare(text)
        if text.startswith(("CREATE", "DROP")):
            claim(ran, f"PostgreSQL runs {text}")
            definitions.append(text)
        else:
            succeeded += ran
            notices += len(pair.theirs.notices)
            for ours, theirs in zip([*pair.ours.notices, None], [*pair.theirs.notices, None], strict=False):
                if ours != theirs:
                    pair.differences.append(f"{text}\n    Coterie:    {ours}\n    PostgreSQL: {theirs}")
                    break
        claim(not pair.differences, "both servers agree", *pair.differences, ";\n".join(definitions))
    return succeeded, notices


def routines_give_the_same_results():
    succeeded = notices = 0
    for first in range(0, PROGRAMS, PROGRAMS_OF_NODE):
        seed = SEED + first // PROGRAMS_OF_NODE
        with Pair(knob_seed=seed) as pair:
            wait_for("routines can be created", lambda pair=pair: isinstance(
                answer(pair.ours, "CREATE PROCEDURE ready() LANGUAGE plpgsql AS 'BEGIN END'"), tuple))
            for number in range(first, min(first + PROGRAMS_OF_NODE, PROGRAMS)):
                counts = compare_program(pair, random.Random(f"{seed} {number}"))
                succeeded, notices = succeeded + counts[0], notices + counts[1]
        print(f"seed {seed}: {succeeded} statements without an error and {notices} notices are equal so far", flush=True)
    claim(succeeded > PROGRAMS * 16 and notices > PROGRAMS, "most calls succeed, and many raise notices", succeeded, notices)


if __name__ == "__main__":
    run_beside_postgres()
    main(routines_give_the_same_results, seconds=1000 + 3 * PROGRAMS)
