#!/usr/bin/env python3
"""Text search, pg_trgm and unaccent give PostgreSQL's results for drawn texts, queries and patterns, with and without an index.

TEXT_SEARCH_ROUNDS multiplies the number of inputs."""

import os
import random

from demo_cluster import claim, main
from protocols.postgres.sql_peer import Pair, answer, run_beside_postgres

ROUNDS = int(os.environ.get("TEXT_SEARCH_ROUNDS", "1"))
PIECES = [*"abexE019", "ab", "com", "12", "é", "Жук", "\u0301", "中", *"..--__//@@::  ", *"+~&#;<>'\"\\=?%!,\n\u2003", "://", "..", "e-3",
          "a.bc", "x-y", "<a ", "</a>", "<!--", "-->", "<script>", "</script>", "<?x", "<!D", "&#x1f;", "&lt;", ":80"]
WORDS = ["ferry", "ferries", "night", "train", "trains", "the", "of", "a", "harbour", "north-west", "42", "<i>", "sea,", "x.org/a", "hill."]
LEXEMES = ["a", "ab", "abc", "b", "c", "d"]
SYLLABLES = ["ab", "ba", "bar", "Har", "bo", "ur", "s", "é", "Σο", "1", " ", " ", "-"]
SAMPLES = ("Running generalizations häuser châteaux nacionalidades abbandonate książki поездами ελληνικός kitapları taloissa "
           "الكتابات लड़कियों மரங்கள் házakban flickorna regeringens bukunya vaikams the und les и og")


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def joined(draw, pieces, most, separator=""):
    return separator.join(draw.choices(pieces, k=draw.randint(1, most)))


def draw_vector(draw):
    def positions():
        return ":" + ",".join(f"{draw.randint(1, 9)}{draw.choice(['', '', 'A', 'B', 'C'])}" for _ in range(draw.randint(1, 3)))
    return " ".join(draw.choice(LEXEMES) + (positions() if draw.random() < 0.9 else "") for _ in range(draw.randint(0, 6)))


def draw_query(draw, words, depth=3, filters=("", "", "", ":*", ":A", ":BD")):
    if depth == 0 or draw.random() < 0.25:
        return draw.choice(words) + draw.choice(filters)
    left, right = (draw_query(draw, words, depth - 1, filters) for _ in range(2))
    return f"!{left}" if draw.random() < 0.15 else f"({left} {draw.choice(['&', '&', '|', '|', '<->', '<->', '<2>', '<0>'])} {right})"


def draw_regex(draw, depth=2):
    def atom():
        if depth > 0 and draw.random() < 0.2:
            return f"({draw_regex(draw, depth - 1)}|{draw_regex(draw, depth - 1)})"
        return draw.choice([*SYLLABLES, *SYLLABLES, ".", "[ab]", "[^a]", "[a-c]", r"\s", r"\w", r"\-", "[[:alpha:]]"])
    return "".join(atom() + draw.choice([""] * 12 + ["?", "*", "+", "{2}", "{0,1}"]) for _ in range(draw.randint(1, 3)))


def compare_rows(pair, expressions, rows):
    """Evaluates the expressions over a, b and c for many rows in one statement, and for each row by itself if that differs."""
    def statement(some):
        values = ", ".join(f"({', '.join(map(quoted, row))})" for row in some)
        return f"SELECT {expressions} FROM (VALUES {values}) v ({', '.join('abc'[:len(some[0])])})"
    for first in range(0, len(rows), 100):
        some = rows[first:first + 100]
        ours = answer(pair.ours, statement(some))
        if isinstance(ours, str) or ours != answer(pair.theirs, statement(some)):
            for row in some:
                pair.compare(statement([row]))


def the_parser_finds_the_same_tokens(pair):
    draw = random.Random(1)
    texts = [(joined(draw, PIECES, 12),) for _ in range(1500 * ROUNDS)]
    texts = [row for row in texts if row[0][-2:-1] != "\\"]  # PostgreSQL may drop the end of such a text
    compare_rows(pair, "ARRAY(SELECT tokid || ':' || token FROM ts_parse('default', a)), to_tsvector(a)", texts)
    pair.claim_equal("tokens")


def every_language_has_the_same_stems(pair):
    pair.prepare(f"SELECT cfgname, to_tsvector(oid::regconfig, {quoted(SAMPLES)}) FROM pg_ts_config ORDER BY 1",
                 "CREATE EXTENSION unaccent",
                 "SELECT unaccent(string_agg(chr(i), '' ORDER BY i)) FROM generate_series(160, 13311) i")
    pair.claim_equal("stems")


def malformed_values_have_the_same_errors(pair):
    draw = random.Random(2)
    pieces = [*"ab12:,'\\ !&|()*A\"-", "<->", "<2>", " or ", "the"]
    for _ in range(60 * ROUNDS):
        for form in ("{}::tsvector", "{}::tsquery", "to_tsquery({})"):
            pair.compare("SELECT " + form.format(quoted(joined(draw, pieces, 6))))
    compare_rows(pair, "websearch_to_tsquery(a), phraseto_tsquery(a)", [(joined(draw, pieces, 12),) for _ in range(500 * ROUNDS)])
    pair.claim_equal("text forms")


def queries_match_and_rank_alike(pair):
    draw = random.Random(3)
    rows = [(draw_vector(draw), draw_query(draw, LEXEMES), str(draw.randrange(64))) for _ in range(600 * ROUNDS)]
    compare_rows(pair, "a::tsvector @@ b::tsquery, ts_rank_cd(a::tsvector, b::tsquery, c::int), b::tsquery, querytree(b::tsquery)", rows)
    # Of a lexeme that is there with and without :*, ts_rank keeps one, and PostgreSQL's choice depends on its sort.
    rows = [(vector, draw_query(draw, ["a:*", "ab", "b:A", "c", "d"], filters=[""]), method) for vector, _, method in rows]
    compare_rows(pair, "ts_rank(a::tsvector, b::tsquery, c::int)", rows)
    stopped = [(draw_query(draw, ["ferries", "the", "of", "'sea of ice'", "north-west"]),) for _ in range(300 * ROUNDS)]
    compare_rows(pair, "to_tsquery(a)", stopped)
    pair.claim_equal("matches and ranks")


def values_sort_and_rewrite_alike(pair):
    draw = random.Random(4)
    vectors = [(draw_vector(draw), draw_vector(draw)) for _ in range(200 * ROUNDS)]
    compare_rows(pair, "a::tsvector || b::tsvector, a::tsvector < b::tsvector, tsvectorsend(a::tsvector)", vectors)
    queries = [tuple(draw_query(draw, LEXEMES[2:], depth, [""]) for depth in (3, draw.randint(0, 1), 1)) for _ in range(300 * ROUNDS)]
    compare_rows(pair, "ts_rewrite(a::tsquery, b::tsquery, c::tsquery), b::tsquery < c::tsquery, tsquerysend(a::tsquery)", queries)
    pair.claim_equal("order and rewriting")


def headlines_are_the_same(pair):
    draw = random.Random(5)

    def options():
        least = draw.randint(1, 6)
        return (f"MinWords={least}, MaxWords={least + draw.randint(1, 6)}, ShortWord={draw.randint(0, 5)}, "
                f"MaxFragments={draw.choice([0, 0, 1, 3])}, HighlightAll={draw.random() < 0.1}")
    words = ["ferry", "train", "night", "north", "harb"]
    rows = [(joined(draw, WORDS, 40, " "), draw_query(draw, words, 2, ["", "", ":*"]), options()) for _ in range(400 * ROUNDS)]
    compare_rows(pair, "ts_headline(a, to_tsquery(b), c)", rows)
    pair.claim_equal("headlines")


def similarities_are_the_same(pair):
    draw = random.Random(6)
    pair.prepare("CREATE EXTENSION IF NOT EXISTS pg_trgm")
    rows = [(joined(draw, SYLLABLES, 5), joined(draw, SYLLABLES, 16)) for _ in range(500 * ROUNDS)]
    compare_rows(pair, "show_trgm(a), similarity(a, b), word_similarity(a, b), strict_word_similarity(a, b)", rows)
    pair.claim_equal("similarities")


def indexes_miss_no_row(pair):
    draw = random.Random(7)
    rows = ", ".join(f"({i}, {quoted(joined(draw, SYLLABLES, 6))}, {quoted(draw_vector(draw))})" for i in range(200))
    pair.prepare("CREATE EXTENSION IF NOT EXISTS pg_trgm", "CREATE TABLE item (id int PRIMARY KEY, name text, words tsvector)",
                 f"INSERT INTO item VALUES {rows}")
    # Only Coterie has indexes, so PostgreSQL's answers are those of a full scan.
    for text in ("CREATE INDEX item_name ON item USING gin (name gin_trgm_ops)", "CREATE INDEX item_words ON item USING gin (words)",
                 "SET enable_seqscan = off"):
        claim(isinstance(answer(pair.ours, text), tuple), f"Coterie runs {text}")
    for condition, index in (("name LIKE '%Harbo%'", "item_name"), ("name % 'Harbo'", "item_name"), ("words @@ 'a & b'", "item_words")):
        plan = str(answer(pair.ours, f"EXPLAIN SELECT id FROM item WHERE {condition}"))
        claim(index in plan, f"{condition} uses its index", plan)
    for _ in range(25 * ROUNDS):
        like, near = joined(draw, [*SYLLABLES, "%", "%", "%", "_"], 5), joined(draw, SYLLABLES, 4)
        regex = draw.choice(["", "", "^"]) + draw_regex(draw) + draw.choice(["", "", "$"])
        for condition in (f"words @@ {quoted(draw_query(draw, LEXEMES))}", f"name {draw.choice(['LIKE', 'ILIKE'])} {quoted(like)}",
                          f"name {draw.choice(['~', '~*'])} {quoted(regex)}",
                          f"name {draw.choice(['%', '%>', '%>>', '='])} {quoted(near)}"):
            pair.compare(f"SELECT id FROM item WHERE {condition}", ordered=False)
    pair.claim_equal("searches by an index")


if __name__ == "__main__":
    run_beside_postgres()
    main(the_parser_finds_the_same_tokens, every_language_has_the_same_stems, malformed_values_have_the_same_errors,
         queries_match_and_rank_alike, values_sort_and_rewrite_alike, headlines_are_the_same, similarities_are_the_same,
         indexes_miss_no_row, cluster=Pair())
