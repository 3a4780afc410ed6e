"""Draws SQL statements for e2e_drawn.py: from a grammar, and by changing the statements of test/sql/*.test.

The grammar keeps most expressions well typed, so that they get past the binder. The changed scripts reach the rest of the language, above
all definitions, and apply it to objects for which it was not written.
"""

import re
from pathlib import Path

VALUES = {
    "bool": ["true", "false"],
    "int2": ["0", "1", "-1", "32767", "-32768"],
    "int4": ["0", "1", "2", "3", "-1", "100", "70000", "2147483647", "-2147483648"],
    "int8": ["0", "1", "-5", "9223372036854775807", "-9223372036854775808"],
    "float8": ["0", "-0", "1.5", "1e308", "5e-324", "NaN", "Infinity", "-Infinity"],
    "numeric": ["0", "2.50", "-1e-30", "1e1000", "NaN", "Infinity"],
    "text": ["", "a", "a,b", "%_\\", "É€𝄞", "(a*)*b", "YYYY-MM-DD", "999D9", "day", "UTC", "%1$s", "base64", "é" * 200],
    "bytea": ["", "\\x00ff", "abc"],
    "date": ["2024-02-29", "4713-01-01 BC", "5874897-12-31", "infinity"],
    "time": ["00:00", "24:00"],
    "timestamp": ["2024-03-31 02:30", "294276-12-31 23:59:59", "-infinity"],
    "timestamptz": ["2024-03-31 02:30+01", "0001-01-01 BC", "infinity"],
    "interval": ["0", "1 day", "-1 month 1 us", "178000000 years"],
    "uuid": ["00000000-0000-0000-0000-000000000001"],
    "json": ["null", "[1,[2]]", '{"a":{"b":1},"a":2}', '"\\u0000"'],
    "jsonb": ["null", "[]", '[1,"a",{"a":[2]}]', '{"a":{"b":1e400}}'],
    "_int4": ["{}", "{1,NULL,3}", "{{1,2},{3,4}}", "[2147483646:2147483646]={1}"],
    "_text": ["{}", "{a,b}", "{a,NULL,0}", "{{a},{b}}"],
}
TYPES = list(VALUES)
ORDERED = [name for name in TYPES if name != "json"]
OPERATORS = "+ - * / % ^ || & | # << >> -> ->> #> #>> #- @> <@ && ? ?| ?& ~ ~* !~ ^@ LIKE ILIKE".split() + ["SIMILAR TO", "AT TIME ZONE"]
COMPARISONS = ["=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"]
BOUNDS = ["UNBOUNDED PRECEDING", "CURRENT ROW", "UNBOUNDED FOLLOWING", "0 PRECEDING", "1 PRECEDING", "2 FOLLOWING",
          "9223372036854775807 FOLLOWING"]
TABLES = ["t0", "t1", "t2"]
FUNCTIONS = """SELECT p.proname, p.prokind, r.typname,
    ARRAY(SELECT t.typname::text FROM unnest(p.proargtypes::oid[]) WITH ORDINALITY a(oid, n) JOIN pg_type t ON t.oid = a.oid ORDER BY n)
    FROM pg_proc p JOIN pg_type r ON r.oid = p.prorettype ORDER BY p.oid"""


class Grammar:
    """Statements over three tables, each with a column `c_TYPE` of every type. `rows` are the names in FROM that are in scope."""

    def __init__(self, rng, functions):
        self.rng, self.aliases = rng, 0
        self.aggregates = [(name, arguments) for name, kind, _, arguments in functions if kind == "a"]
        self.functions = [(name, result, arguments) for name, kind, result, arguments in functions if kind == "f"]
        self.by_result = {name: [one for one in self.functions if one[1] == name] or self.functions for name in TYPES}

    def one(self, *choices):
        choice = self.rng.choice(choices)
        return choice() if callable(choice) else choice

    def maybe(self, choice, chance=0.25):
        return self.one(choice) if self.rng.random() < chance else ""

    def some(self, make, most=3):
        return ", ".join(make() for _ in range(self.rng.randint(1, most)))

    def alias(self):
        self.aliases += 1
        return f"a{self.aliases}"

    def constant(self, kind):
        return f"NULL::{kind}" if self.rng.random() < 0.1 else f"'{self.rng.choice(VALUES[kind])}'::{kind}"

    def column(self):
        return f"c_{self.rng.choice(TYPES)}"

    def tables(self):
        for table, rows in zip(TABLES, (0, 5, 20), strict=True):
            yield f"CREATE TABLE {table} (id serial PRIMARY KEY, {', '.join(f'c_{name} {name}' for name in TYPES)})"
            yield f"CREATE INDEX ON {table} (c_{self.rng.choice(ORDERED)} DESC, c_{self.rng.choice(ORDERED)})"
            for _ in range(rows):
                yield f"INSERT INTO {table} VALUES (DEFAULT, {', '.join(map(self.constant, TYPES))})"

    def arguments(self, kinds, rows, depth):
        element = self.one("int4", "text")
        actual = [(f"_{element}" if kind.endswith("array") and "non" not in kind else element) if kind.startswith("any") else kind
                  for kind in kinds]
        return ", ".join(self.value(kind, rows, depth) if kind in VALUES else f"({self.value(element, rows, 0)})::{kind}"
                         for kind in actual)

    def call(self, functions, rows, depth):
        name, _, kinds = self.rng.choice(functions)
        return f'"{name}"({self.arguments(kinds, rows, depth)})'

    def value(self, kind, rows, depth):
        kind = kind or self.rng.choice(TYPES)
        if depth <= 0 or self.rng.random() < 0.3:
            return f"{self.rng.choice(rows)}.c_{kind}" if rows and self.rng.random() < 0.6 else self.constant(kind)
        if kind == "bool" and self.rng.random() < 0.8:
            return self.condition(rows, depth)

        def of(other=kind):
            return self.value(other, rows, depth - 1)
        return self.one(
            *[lambda: self.call(self.by_result[kind], rows, depth - 1)] * 4,
            lambda: f"({of()} {self.rng.choice(OPERATORS)} {of(self.one(kind, 'int4', 'text', None))})",
            lambda: f"({of(None)})::text::{kind}", lambda: f"({of(None)})::{kind}",
            lambda: f"{self.one('COALESCE', 'NULLIF', 'GREATEST')}({of()}, {of()})",
            lambda: f"CASE WHEN {of('bool')} THEN {of()} ELSE {of()} END",
            lambda: f"(ARRAY[{of()}, {of()}])[{of('int4')}{self.maybe(lambda: ':' + of('int4'))}]",
            lambda: f"(ROW({of()}, {of(None)})).f1",
            lambda: f"({self.query([kind], rows, depth - 1)} LIMIT 1)", lambda: f"(ARRAY({self.query([kind], rows, depth - 1)}))[1]")

    def condition(self, rows, depth):
        kind = self.rng.choice(ORDERED)

        def of(other=kind):
            return self.value(other, rows, depth - 1)
        text = self.one(
            *[lambda: f"{of()} {self.rng.choice(COMPARISONS)} {of()}"] * 3, lambda: f"{of()} IS NULL",
            lambda: f"{of('bool')} {self.one('AND', 'OR')} {self.maybe('NOT')} {of('bool')}",
            lambda: f"{of()} BETWEEN {self.maybe('SYMMETRIC')} {of()} AND {of()}", lambda: f"{of()} IN ({self.some(of)})",
            lambda: f"({of()}, {of('int4')}) {self.rng.choice(COMPARISONS)} ({of()}, {of('int8')})",
            lambda: f"{of()} {self.one('IN', 'NOT IN', '< ALL', '>= ANY')} ({self.query([kind], rows, depth - 1)})",
            lambda: f"{of('int4')} = ANY ({of('_int4')})", lambda: f"EXISTS ({self.query([kind], rows, depth - 1)})")
        return f"({text})"

    def order(self, rows, depth):
        def key():
            return self.value(self.rng.choice(ORDERED), rows, depth) + self.one("", " DESC", " NULLS FIRST")
        return f"ORDER BY {self.some(key, 2)}"

    def aggregate(self, rows, depth):
        name, kinds = self.rng.choice(self.aggregates)
        return (f"{name}({self.maybe('DISTINCT', 0.1)} {self.arguments(kinds, rows, depth) or '*'} "
                f"{self.maybe(lambda: self.order(rows, 0), 0.1)}) {self.maybe(lambda: f'FILTER (WHERE {self.condition(rows, 1)})', 0.1)}")

    def window(self, rows, depth):
        def of(kind=None):
            return self.value(kind, rows, depth)
        call = self.one(lambda: self.aggregate(rows, depth), "rank()", "cume_dist()", lambda: f"ntile({of('int4')})",
                        lambda: f"{self.one('lag', 'lead', 'nth_value')}({of()}, {of('int4')})", lambda: f"last_value({of()})")
        frame = f"{self.one('ROWS', 'RANGE', 'GROUPS')} BETWEEN {self.rng.choice(BOUNDS)} AND {self.rng.choice(BOUNDS)}"
        return f"{call} OVER ({self.maybe(lambda: 'PARTITION BY ' + of())} {self.order(rows, 0)} {self.maybe(frame, 0.6)})"

    def source(self, outer, depth):
        """An item of FROM, and the names that it adds."""
        name = self.alias()
        choice = self.rng.random() if depth > 0 else 0
        if choice < 0.5:
            return f"{self.rng.choice(TABLES)} {name}", [name]
        if choice < 0.6:
            return f"{self.call(self.functions, outer, depth - 1)} {self.maybe('WITH ORDINALITY')} {name}", []
        if choice < 0.7:
            inner, (first, *_) = self.source(outer, 0)
            where = self.maybe(lambda: f"WHERE {self.condition([*outer, first], depth - 1)}", 0.7)
            return f"LATERAL (SELECT {first}.* FROM {inner} {where} {self.maybe('LIMIT 2')}) {name}", [name]
        left, before = self.source(outer, depth - 1)
        right, after = self.source(outer + before, 0)
        on = self.one(lambda: f"ON {self.condition(before + after, depth - 1)}", lambda: f"USING ({self.column()})")
        return f"{left} {self.one('', 'LEFT', 'RIGHT', 'FULL')} JOIN {right} {on}", before + after

    def select(self, kinds, outer, depth):
        source, own = self.source(outer, depth)
        rows, rest = outer + own, ""
        if own and self.rng.random() < 0.3:
            keys = [f"{self.rng.choice(own)}.c_{kind or self.rng.choice(ORDERED)}" for kind in kinds]
            targets = [self.one(key, lambda: self.aggregate(rows, depth - 1), f"GROUPING({key})") for key in keys]
            rest = f"GROUP BY {self.one('{}', 'ROLLUP ({})', 'CUBE ({})', 'GROUPING SETS ((), ({}))').format(', '.join(keys))} "
            rest += self.maybe(lambda: f"HAVING {self.aggregate(rows, 0)} IS NOT NULL")
        else:
            targets = [self.window(rows, depth - 1) if self.rng.random() < 0.15 else self.value(kind, rows, depth) for kind in kinds]
            rest = self.maybe(lambda: self.order(rows, depth - 1))
        where = self.maybe(lambda: f"WHERE {self.condition(rows, depth)}", 0.5)
        distinct = self.maybe(lambda: self.one("DISTINCT", f"DISTINCT ON ({targets[0]})"), 0.15)
        limit = self.maybe(lambda: f"{self.one('LIMIT', 'OFFSET')} {self.value('int4', outer, 0)}", 0.15)
        return f"SELECT {distinct} {', '.join(targets)} FROM {source} {where} {rest} {limit} {self.maybe('FOR UPDATE', 0.03)}"

    def query(self, kinds, outer, depth):
        """In parentheses, so that any clause may follow."""
        def select():
            return self.select(kinds, outer, depth - 1)
        name = self.alias()
        text = self.one(
            *[lambda: self.select(kinds, outer, depth)] * 6,
            lambda: f"({select()}) {self.one('UNION', 'INTERSECT', 'EXCEPT')} {self.maybe('ALL')} ({select()})",
            lambda: f"WITH {name} AS {self.maybe('MATERIALIZED')} ({select()}) SELECT x.* FROM {name} x, {name} y",
            lambda: f"WITH RECURSIVE {name} AS (({select()}) UNION {self.maybe('ALL')} TABLE {name}) SELECT * FROM {name} LIMIT 50",
            lambda: "VALUES " + self.some(lambda: f"({', '.join(self.value(kind, outer, depth - 1) for kind in kinds)})"))
        return f"({text})"

    def statement(self):
        table, kind, name = self.rng.choice(TABLES), self.rng.choice(TYPES), self.alias()

        def query():
            return self.query([self.rng.choice(TYPES) for _ in range(self.rng.randint(1, 3))], [], self.rng.randint(1, 3))

        def value(other=kind, rows=(table,)):
            return self.value(other, list(rows), 2)
        returning = self.maybe(lambda: f"RETURNING {value(None)}")
        definition = self.one(
            f"CREATE {self.maybe('UNIQUE')} INDEX ON {table} (({value()})) {self.maybe(lambda: 'WHERE ' + value('bool'))}",
            f"ALTER TABLE {table} ADD {name} {kind} GENERATED ALWAYS AS ({value()}) STORED",
            f"ALTER TABLE {table} ALTER c_{kind} " + self.one("DROP DEFAULT", f"SET DEFAULT {value(rows=())}"),
            f"ALTER TABLE {table} ALTER c_{kind} TYPE {kind} USING {value()}",
            f"ALTER TABLE {table} ADD FOREIGN KEY (c_int4) REFERENCES t2 ON DELETE {self.one('CASCADE', 'SET NULL')}",
            lambda: f"CREATE {self.one('VIEW', 'TABLE', 'TEMP TABLE')} {name} AS {query()}; TABLE {name}")
        return self.one(
            *[query] * 12, lambda: f"EXPLAIN {self.maybe('ANALYZE')} {query()}", definition,
            lambda: f"DECLARE {name} SCROLL CURSOR WITH HOLD FOR {query()}; FETCH LAST {name}; FETCH -2 {name}; CLOSE {name}",
            lambda: f"UPDATE {table} SET c_{kind} = {value()} WHERE {value('bool')} {returning}",
            lambda: f"DELETE FROM {table} WHERE id % 7 = 0 AND {value('bool')} {returning}",
            lambda: f"INSERT INTO {table} (id, c_{kind}) {self.query(['int4', kind], [], 2)} LIMIT 3 "
                    f"ON CONFLICT (id) DO UPDATE SET c_{kind} = {value(rows=(table, 'excluded'))} {returning}")


TOKEN = re.compile(r"\$\$|'(?:[^']|'')*'|\"[^\"]*\"|\d+\.?\d*|\w+|::|[<>=!~|]+|\S")
SCRIPTS = [re.findall(r"^(?:statement|query).*\n((?:(?!----).+\n)+)", path.read_text(), re.M)
           for path in sorted((Path(__file__).resolve().parents[2] / "sql").glob("*.test"))]
# These would change who may log in, outlive the session, or turn the time limit off.
LASTING = re.compile(r"\b(role|user|grant|revoke|prepare\s+transaction|statement_timeout|reset\s+all|discard|pg_terminate_backend)\b", re.I)


def changed(rng, grammar, statement, script):
    """The statement with one token replaced, or with the end of another statement of its script."""
    tokens, others = TOKEN.findall(statement), TOKEN.findall(rng.choice(script))
    at = rng.randrange(len(tokens))
    token = tokens[at]
    if rng.random() < 0.3 and token in others:
        tokens[at:] = others[others.index(token):]
    elif token[0] == "'" or token[0].isdigit():
        tokens[at] = grammar.one("NULL", "DEFAULT", grammar.value(None, [], 1), f"'{rng.choice(VALUES[rng.choice(TYPES)])}'")
    elif token in ("int", "text", "bigint", "numeric"):
        tokens[at] = rng.choice(TYPES)
    else:  # keywords are in capitals, so this keeps most statements grammatical
        alike = [other for other in others if (other.isupper(), other.islower()) == (token.isupper(), token.islower())]
        tokens[at] = grammar.one(*alike, *alike, "", "pg_class", '"' + "é" * 40 + '"')
    return " ".join(tokens)


def changed_script(rng, grammar, count):
    """`count` statements of a script with changed copies, after the definitions and rows that precede them."""
    script = rng.choice(SCRIPTS)
    first = rng.randrange(max(1, len(script) - count))
    statements = [text for text in script[:first] if re.match(r"CREATE|INSERT|ALTER|DROP", text)]
    for text in script[first:first + count]:
        statements += [changed(rng, grammar, text, script) for _ in range(3)] + [text, rng.choice(script)]
    # The schema public cannot be dropped, so each round works in one that can.
    return [text.replace("public", "drawn") for text in statements if not LASTING.search(text)]
