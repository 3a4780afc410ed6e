"""Drawn tables with their rows and indexes.

Large tables have skewed, correlated and unique columns, as an application's do. Small ones are full of NULLs and duplicates. No table has
more rows than ANALYZE samples, so the statistics of both servers do not depend on chance. Equal values of a column have equal texts, and
floats are multiples of a quarter, so that neither the choice among equal values nor the order of a sum shows in a result.
"""

import datetime
import uuid
from dataclasses import dataclass, field, replace

WORDS = "amber Birch cedar delta Ember fjord grove heath Iris jade kelp larch moss north oak pine".split()
EPOCH = datetime.datetime(2024, 1, 1)
KINDS = {"smallint": "int", "int": "int", "bigint": "int", "varchar(12)": "text", "numeric(8, 2)": "numeric"}


@dataclass(frozen=True, eq=False)
class Column:
    sql: str
    kind: str  # a type's name; `int` stands for all three
    values: list = field(repr=False)  # texts of values that occur, each as often as it does; never empty
    domain: str = ""  # the table whose id it holds
    unique: bool = False
    weight: int = 1  # how likely a condition is to use it

    def named(self, sql, **changes):
        return replace(self, sql=sql, **changes)


@dataclass
class Relation:
    sql: object  # what names it in FROM
    columns: list
    key: list | None  # the names of columns that tell its rows apart
    orders: list = field(default_factory=list)  # of its indexes: lists of (name, descending)
    predicates: list = field(default_factory=list)  # of its partial indexes, with {0} for the alias
    is_table: bool = False


def quoted(value):
    return "NULL" if value is None else f"'{value}'"


def skewed(rng, count):
    """A number below `count`; small ones are far more common."""
    return int(count * rng.random() ** 4)


def large_attributes(rng):
    """name: the type, the share of NULLs, and the value of row i"""
    return {
        "status": ("text", 0, lambda i: rng.choices(["done", "open", "held", "failed"], [900, 85, 12, 3])[0]),
        "kind": ("smallint", rng.choice([0, 0.1]), lambda i: rng.randrange(10)),
        "num": ("int", rng.choice([0, 0.01, 0.3]), lambda i: skewed(rng, 2000)),
        "at": ("timestamptz", 0, lambda i: f"{EPOCH + datetime.timedelta(minutes=10 * (i + rng.randrange(4)))}+00"),
        "day": ("date", rng.choice([0.002, 0.5, 0.98]), lambda i: EPOCH.date() + datetime.timedelta(days=rng.randrange(700))),
        "price": ("numeric(8, 2)", rng.choice([0, 0.05]), lambda i: f"{skewed(rng, 100000) / 100:.2f}"),
        "score": ("float8", rng.choice([0, 0.2]), lambda i: rng.randrange(-400, 4000) / 4),
        "name": ("text", rng.choice([0, 0.01]), lambda i: f"{rng.choice(WORDS)}{rng.randrange(500)}"),
        "code": ("varchar(12)", 0, lambda i: f"k{i * 7919 % 100003}"),
        "flag": ("boolean", rng.choice([0, 0.1]), lambda i: "true" if rng.random() < 0.02 else "false"),
        "uid": ("uuid", 0, lambda i: uuid.UUID(int=rng.getrandbits(128))),
    }


def small_attributes(rng):
    def among(*values):
        return lambda _: rng.choice(values)
    return {
        "status": ("text", 0.2, among("done", "open", "")),
        "kind": ("smallint", rng.choice([0, 0.3]), among(0, 1, 2)),
        "num": ("int", 0.25, among(-1, 0, 1, 2, 3, 40000)),
        "at": ("timestamptz", rng.choice([0, 0.3]), among("2024-01-01 00:00:00+00", "2024-01-01 12:00:00+00", "2024-01-02 00:00:00+00")),
        "day": ("date", 0.4, among("2024-01-01", "2024-01-02", "2024-02-01")),
        "price": ("numeric(8, 2)", 0.25, among("0.00", "1.00", "1.50", "2.00")),
        "score": ("float8", 0.25, among(-1.5, 0, 1, 2.25)),
        "name": ("text", 0.25, among("a", "ab", "Ab", "a_", "b", "é")),
        "code": ("varchar(12)", 0.2, lambda i: f"k{i}"),
        "flag": ("boolean", 0.3, among("true", "false")),
    }


class Table:
    def __init__(self, rng, name, size, parents, small):
        self.rng, self.name, self.size, self.small = rng, name, size, small
        self.declarations, self.cells, self.columns, self.indexes = [], {}, {}, []
        self.parents = [parent.name for parent in parents]
        self.relation = Relation(name, [], None, is_table=True)
        for parent in parents:
            self._add_reference(parent, may_be_null=parent is not parents[0] or rng.random() < 0.3)
        attributes = small_attributes(rng) if small else large_attributes(rng)
        for column in ["num", *rng.sample([one for one in attributes if one != "num"], 6)]:
            self._add(column, *attributes[column], unique=column in ("code", "uid"))
        self._add_key(parents)
        self._add_indexes()
        self.relation.columns = list(self.columns.values())

    def _add(self, name, type_name, nulls, value_of, constraint="", **traits):
        cells = self.cells[name] = [None if self.rng.random() < nulls else str(value_of(i)) for i in range(1, self.size + 1)]
        self.declarations.append(f"{name} {type_name}{'' if nulls else ' NOT NULL'}{constraint}")
        values = [cell for cell in cells if cell is not None] or [str(value_of(1))]
        self.columns[name] = Column(name, KINDS.get(type_name, type_name), values, **traits)

    def _add_reference(self, parent, may_be_null):
        rng, count = self.rng, max(parent.size, 1)
        value_of = rng.choice([lambda i: 1 + rng.randrange(count), lambda i: 1 + skewed(rng, count) * 7919 % count,
                               lambda i: 1 + (i - 1) * count // max(self.size, 1)])
        nulls = 1 if not parent.size else rng.choice([0.02, 0.3]) if may_be_null else 0
        self._add(f"{parent.name}_id", rng.choice(["int", "bigint"]), nulls, value_of, f" REFERENCES {parent.name}", domain=parent.name)

    def _add_key(self, parents):
        """An id, or a parent's id and a line number, or no primary key. The last two only where nothing will refer to the table."""
        first = f"{parents[0].name}_id" if parents else ""
        is_leaf = self.name in ("t4", "t5")
        if is_leaf and None not in self.cells[first] and self.rng.random() < 0.6:
            lines = {}

            def next_line(i):
                parent = self.cells[first][i - 1] if self.size else ""
                lines[parent] = lines.get(parent, 0) + 1
                return lines[parent]
            self._add("line", "int", 0, next_line)
            self.relation.key = [first, "line"]
        elif not is_leaf or self.rng.random() < 0.7:
            self._add("id", self.rng.choice(["int", "bigint"]), 0, lambda i: i, domain=self.name, unique=True)
            self.relation.key = ["id"]
        if self.relation.key:
            self.declarations.append(f"PRIMARY KEY ({', '.join(self.relation.key)})")
            self._note_order([(name, False) for name in self.relation.key])

    def _note_order(self, order):
        self.relation.orders.append(order)
        self.columns[order[0][0]] = self.columns[order[0][0]].named(order[0][0], weight=5)

    def _index(self, names, tail="", unique=False):
        order = [(name, self.rng.random() < 0.2) for name in names]
        keys = ", ".join(name + " DESC" * descending for name, descending in order)
        self.indexes.append(f"CREATE {'UNIQUE ' * unique}INDEX ON {self.name} ({keys}){tail}")
        self._note_order(order)

    def _add_indexes(self):
        rng, names = self.rng, list(self.columns)
        plain = [name for name in names if not self.columns[name].domain and name != "line"]
        for parent in self.parents:
            if rng.random() < 0.85 and (self.relation.key or [""])[0] != f"{parent}_id":
                self._index([f"{parent}_id", *rng.sample(plain, rng.choice([0, 0, 1]))])
        for form in rng.sample(["single", "single", "composite", "composite", "partial", "expression", "covering"], 4):
            first = rng.choice(plain)
            others = [name for name in names if name != first]
            if form == "single":
                self._index([first], unique=self.columns[first].unique)
            elif form == "composite":
                self._index([first, *rng.sample(others, rng.choice([1, 1, 2]))])
            elif form == "covering":
                self._index([first], f" INCLUDE ({', '.join(rng.sample(others, 2))})")
            elif form == "partial":
                known = {"status": ["{0}status = 'open'", "{0}status <> 'done'", "{0}status IN ('held', 'failed')"], "flag": ["{0}flag"],
                         "day": ["{0}day IS NULL", "{0}day IS NOT NULL"], "num": ["{0}num > 1" if self.small else "{0}num > 1000"]}
                self.relation.predicates.append(rng.choice([one for name in names for one in known.get(name, [])]))
                self._index([first], f" WHERE {self.relation.predicates[-1].format('')}")
            elif "name" in names:
                self._expression_index("lower({0}name)", "text", [value.lower() for value in self.columns["name"].values])
            else:
                self._expression_index("({0}num + 1)", "int", [str(int(value) + 1) for value in self.columns["num"].values])

    def _expression_index(self, expression, kind, values):
        self.indexes.append(f"CREATE INDEX ON {self.name} ({expression.format('')})")
        self.columns[expression] = Column(expression, kind, values, weight=4)

    def definition(self):
        return f"CREATE TABLE {self.name} ({', '.join(self.declarations)})"

    def inserts(self):
        rows = [f"({', '.join(map(quoted, row))})" for row in zip(*self.cells.values(), strict=True)]
        return [f"INSERT INTO {self.name} VALUES {', '.join(rows[at:at + 2000])}" for at in range(0, len(rows), 2000)]


def draw_tables(rng, small):
    """Six tables. Each but the first refers to one or two of the first four."""
    if small:
        sizes = [rng.choices([0, 1, 4, 8, 12, 20], [1, 1, 8, 12, 12, 4])[0] for _ in range(6)]
    else:
        sizes = [rng.choice(choices) for choices in ([20, 200], [1000, 2000], [2000, 4000], [5000, 8000], [3000, 6000], [10000, 20000])]
    tables = []
    for number, size in enumerate(sizes):
        parents = rng.sample(tables[:4], min(number, rng.choice([1, 2, 2])))
        tables.append(Table(rng, f"t{number}", size, parents, small))
    return tables
