"""A drawn database, and the checks of drawn statements on it.

usage, in test/: python3 -m planner.drawn small|large SEED    prints the database as a script for psql
"""

import json
import random
import re
import sys
from dataclasses import dataclass

from .queries import Queries
from .servers import Statement, excess, too_many
from .tables import draw_tables
from .text import Text, minimize, render

RULES = ["inline_with", "merge_subqueries", "fold_constants", "factor_or", "unnest_subqueries", "reduce_outer_joins", "push_filters",
         "equal_columns", "decorrelate", "min_max", "push_limits", "prune_columns"]
METHODS = ["seqscan", "indexscan", "indexonlyscan", "bitmapscan", "hashjoin", "nestloop", "sort"]
VIEWS = 8
ATTEMPTS = 200  # to simplify one failing statement
# A statement is left out if it is too costly for a test even in PostgreSQL: by that planner's estimate, or by what it then does.
COST_MAX, ROWS_READ_MAX, RESULT_ROWS_MAX = 50_000, 300_000, 25_000


@dataclass
class Drawn:
    number: int
    text: Text
    ordered: bool

    def statement(self):
        parameters = []
        text = render(self.text, parameters)
        executions = [list(values) for values in zip(*(one.values for one in parameters), strict=True)] or [[]]
        return Statement(text, self.ordered, [one.type for one in parameters], executions)


class Database:
    def __init__(self, seed, small):
        self.seed, self.small, self.name = seed, small, f"{'small' if small else 'large'} {seed}"
        rng = random.Random(self.name)
        self.tables, self.views, self.definitions = draw_tables(rng, small), [], {}
        for number in range(VIEWS):
            text, view = Queries(rng, small, self.tables, self.views).view(f"v{number}")
            self.definitions[view.sql] = render(text)
            self.views.append(view)

    def script(self):
        tables = [text for table in self.tables for text in (table.definition(), *table.inserts(), *table.indexes)]
        return [*tables, *self.definitions.values()]

    def draw(self, number, writes):
        """It depends only on the seed and on its arguments."""
        rng = random.Random(f"{self.name} {number}")
        queries = Queries(rng, self.small, self.tables, self.views, parameters=rng.random() < 0.12)
        return Drawn(number, *((queries.write(), False) if writes else queries.query()))

    def statements(self, count, only=None):
        """The last tenth change rows. They come last because PostgreSQL reads the dead rows that they leave."""
        return [self.draw(number, writes=number >= count * 0.9) for number in range(count) if only in (None, number)]

    def context(self, text):
        """The definitions of what the text names."""
        lines = []
        for name, definition in reversed(self.definitions.items()):
            if re.search(rf"\b{name}\b", text):
                text += f" {definition}"
                lines.insert(0, f"{definition};")
        for table in reversed(self.tables):
            if re.search(rf"\b{table.name}\b", text):
                lines.insert(0, f"{'; '.join([table.definition(), *table.indexes])}; -- {table.size} rows")
        return "\n".join(f"  {line}" for line in lines)


def variants(rng):
    """Settings under which a result must stay the same."""
    def methods():
        return {f"enable_{method}": "off" for method in rng.sample(METHODS, rng.randint(1, 3))}
    rules = [{"coterie.disabled_rules": rule} for rule in RULES]
    some = {"coterie.disabled_rules": ",".join(rng.sample(RULES, 4)), **methods()}
    # Small tables are seldom worth an index, so one variant always prefers them.
    return [{}, {"enable_seqscan": "off"}, {"coterie.disabled_rules": "all"}, *rules,
            {"enable_seqscan": "off", "enable_hashjoin": "off"}, {"enable_nestloop": "off"}, methods(), some]


class Checker:
    """Runs drawn statements on both servers, and prints each failure. The first `minimized_max` of each kind are minimized."""

    def __init__(self, servers, minimized_max):
        self.servers, self.minimized_max, self.database = servers, minimized_max, None
        self.checked = self.left_out = self.with_rows = 0
        self.wrong, self.excessive = [], []
        self.above_counters = 0  # would be excessive without the index entries that PostgreSQL rejects

    def load(self, database):
        self.database = database
        self.servers.load(database.script())

    def expected(self, statement):
        """PostgreSQL's replies and rows read, or None if it refuses the statement or finds it too costly."""
        theirs = self.servers.theirs
        for reply in theirs.replies(statement, "EXPLAIN (FORMAT JSON) "):
            if reply.error or json.loads(reply.values()[0][0])[0]["Plan"]["Total Cost"] > COST_MAX:
                return None
        replies, counts = zip(*theirs.counted(statement), strict=True)
        if max(one.counted for one in counts) > ROWS_READ_MAX or any(reply.error or len(reply.rows) > RESULT_ROWS_MAX for reply in replies):
            return None
        return replies, counts

    def check(self, drawn, settings_to_try=({},), count=False):
        statement = drawn.statement()
        if not (expected := self.expected(statement)):
            self.left_out += 1
            return
        has_rows = any(reply.rows for reply in expected[0])
        self.checked += 1
        self.with_rows += has_rows
        if not has_rows:  # few wrong plans show in an empty result
            settings_to_try = settings_to_try[:3]
        try:
            if all(self._check_result(drawn, expected[0], settings) for settings in settings_to_try) and count:
                self._check_count(drawn, expected[1])
        except ConnectionError as error:
            raise ConnectionError(f"{error}\n{self._heading(drawn)}\n{drawn.statement()}") from None

    def _check_result(self, drawn, replies, settings):
        commands = "".join(f"SET {name} = '{value}'; " for name, value in settings.items())
        if settings:
            self.servers.ours.run(commands)
        if found := self.servers.difference(drawn.statement(), replies):
            self._report(drawn, found, self.wrong, lambda simpler, replies, _: self.servers.difference(simpler, replies), commands)
        if settings:
            self.servers.ours.run("; ".join(f"RESET {name}" for name in settings))
        return not found

    def _check_count(self, drawn, counts):
        rows_read = self.servers.ours.rows_read
        read = rows_read(drawn.statement())
        self.above_counters += any(too_many(ours, theirs.counted) for ours, theirs in zip(read, counts, strict=True))
        if found := excess(read, counts):
            self._report(drawn, found, self.excessive, lambda simpler, _, counts: excess(rows_read(simpler), counts))

    def _heading(self, drawn):
        return f"--- {self.database.name}, statement {drawn.number}"

    def _report(self, drawn, found, reports, find, commands=""):
        """`found`: the execution that fails, and how. `find` returns the same for a simpler statement and what it expects, or None."""
        def still_fails():
            nonlocal found
            simpler = drawn.statement()
            again = (expected := self.expected(simpler)) and find(simpler, *expected)
            found = again or found
            return again
        if len(reports) < self.minimized_max:
            minimize(drawn.text, still_fails, ATTEMPTS)
        statement = drawn.statement()
        statement.executions = statement.executions[:found[0] + 1]
        print(self._heading(drawn), f"{commands}{statement}", found[1], self.servers.plans(statement, found[0]),
              self.database.context(statement.text), sep="\n", flush=True)
        reports.append(f"{self._heading(drawn)}: {commands}{statement}\n{found[1]}")


if __name__ == "__main__":
    print(*(f"{text};" for text in [*Database(int(sys.argv[2]), sys.argv[1] == "small").script(), "ANALYZE"]), sep="\n")
