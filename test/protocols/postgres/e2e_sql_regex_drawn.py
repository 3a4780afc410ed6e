#!/usr/bin/env python3
"""Drawn regular expressions give PostgreSQL's matches and groups."""

import random

from demo_cluster import main
from protocols.postgres.sql_peer import Pair, run_beside_postgres

ATOMS = ["a", "a", "b", "b", "é", "A", " ", ".", "[ab]", "[^a]", r"\w", r"\W"]
CONSTRAINTS = ["^", "$", r"\m", r"\M", r"\y", r"\Y"]
QUANTIFIERS = ["", "", "", "", "*", "*", "+", "?", "*?", "+?", "??", "{2}", "{0,2}", "{1,2}?", "{1,1}", "{1,1}?", "{0}"]


def draw_piece(draw, depth):
    kind = draw.random()
    if kind < 0.06:
        return draw.choice(CONSTRAINTS)
    if depth == 0 or kind > 0.55:
        return draw.choice(ATOMS) + draw.choice(QUANTIFIERS)
    inner = draw_pattern(draw, depth - 1)
    if kind < 0.13:
        return f"(?{draw.choice(['=', '!', '<=', '<!'])}{inner})"
    return f"({draw.choice(['', '', '?:'])}{inner})" + draw.choice(["", draw.choice(QUANTIFIERS)])


def draw_pattern(draw, depth):
    return "|".join("".join(draw_piece(draw, depth) for _ in range(draw.randint(1, 3))) for _ in range(draw.choice([1, 1, 1, 2])))


def draw_text(draw):
    return "".join(draw.choices("aaaabbb éA\n", k=draw.randint(0, 7)))


def matches_and_groups(pair):
    draw = random.Random(1)
    for _ in range(1000):
        pattern, flags = draw_pattern(draw, draw.randint(1, 2)), draw.choice(["", "", "i", "n"])
        texts = ", ".join(f"('{draw_text(draw)}')" for _ in range(5))
        pair.compare(f"SELECT t, t ~ '{pattern}', regexp_match(t, '{pattern}', '{flags}')::text, "
                     rf"regexp_replace(t, '{pattern}', '<\&>', 'g{flags}') FROM (VALUES {texts}) AS v (t)", ordered=False)
    pair.claim_equal("drawn patterns")


if __name__ == "__main__":
    run_beside_postgres()
    main(matches_and_groups, cluster=Pair())
