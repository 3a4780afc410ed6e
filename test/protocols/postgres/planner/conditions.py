"""Drawn conditions and expressions over columns, with values that occur in them."""

from .tables import Column, quoted
from .text import Joined, Parameter, Text

EXECUTIONS = 8  # PostgreSQL considers a generic plan from the sixth on
ORDERED = ("int", "text", "numeric", "float8", "date", "timestamptz")
SORT_KEYS = {"int": int, "numeric": float, "float8": float}


def condition(*pieces, simpler=()):
    return Text(*pieces, simpler=["true", *simpler])


class Conditions:
    """`small`: for small tables, where odd cases matter more than realistic ones. `parameters`: values may be parameters."""

    def __init__(self, rng, small, parameters):
        self.rng, self.small, self.parameters = rng, small, parameters

    def chance(self, large, small=None):
        return self.rng.random() < (small if self.small and small is not None else large)

    def pick(self, weights):
        return self.rng.choices(list(weights), list(weights.values()))[0]

    def column(self, columns, kinds=None):
        """None if there is none of those kinds."""
        fitting = [one for one in columns if kinds is None or one.kind in kinds]
        return self.rng.choices(fitting, [one.weight for one in fitting])[0] if fitting else None

    def sample(self, column):
        """A common value or a rare one."""
        values = self.rng.choices(column.values, k=self.rng.choice([1, 300]))
        return self.rng.choice(list(dict.fromkeys(values)))

    def neighbours(self, column):
        """The ends of a range that is narrow or wide, and often at an end of the column's values."""
        values = sorted(self.rng.choices(column.values, k=self.rng.choice([4, 40, 400, 400])), key=SORT_KEYS.get(column.kind, str))
        at = self.rng.choice([0, len(values) - 2, self.rng.randrange(len(values) - 1)])
        return values[at], values[at + 1]

    def values(self, kinds, draw):
        """Literals or parameters for the tuple that `draw` returns."""
        if self.parameters and self.chance(0.7):
            runs = [draw() for _ in range(EXECUTIONS)]
            return [self.parameter(kind, [None if self.chance(0, 0.05) else run[at] for run in runs]) for at, kind in enumerate(kinds)]
        return [self.literal(kind, value) for kind, value in zip(kinds, draw(), strict=True)]

    def parameter(self, kind, values):
        if kind == "int":
            kind = self.rng.choice(["int", "bigint", "smallint" if all(abs(int(one or 0)) < 30000 for one in values) else "int"])
        return Parameter(kind, values)

    def literal(self, kind, value):
        if self.chance(0, 0.02):
            return f"NULL::{kind}"
        if kind == "int":
            odd = self.small and self.pick({"": 30, f"{value}.5": 1, f"{value}.0": 1, "3000000000": 1})
            return odd or self.pick({value: 8, f"({value})::bigint": 1})
        return value if kind in ("numeric", "boolean") else f"{quoted(value)}::{kind}" if self.chance(0.2) else quoted(value)

    def value(self, column):
        return self.values([column.kind], lambda: [self.sample(column)])[0]

    def equality(self, column):
        return condition(column.sql, " = ", self.value(column))

    def simple(self, column):
        """A condition on one column."""
        if column.kind == "boolean":
            return condition(self.pick({"{}": 6, "NOT {}": 1, "{} = true": 2, "{} IS TRUE": 1, "{} IS NOT FALSE": 1, "{} IS NULL": 1})
                             .format(column.sql))
        ranges = 0 if column.kind == "uuid" else 1 if column.domain and not column.unique else 3
        form = self.pick({"=": 10, "in": 3, "any": 1, "open": ranges * 1.5, "between": ranges, "null": 1.5, "negated": 1 + 3 * self.small,
                          "like": 4 * (column.kind == "text")})
        if form == "=":
            return self.equality(column)
        if form == "in":
            return condition(column.sql, " IN (", Joined(", ", [self.value(column) for _ in range(self.rng.choice([2, 3, 8]))]), ")")
        if form == "any":
            (array,) = self.values([f"{column.kind}[]"], lambda: ["{" + ",".join(f'"{self.sample(column)}"' for _ in range(3)) + "}"])
            return condition(column.sql, " = ANY (", array, ")")
        if form == "open":
            operator, (bound,) = self.rng.choice(["<", "<=", ">", ">="]), self.values([column.kind], lambda: self.neighbours(column)[:1])
            return condition(*self.rng.choice([(column.sql, f" {operator} ", bound)] * 4 + [(bound, f" {operator} ", column.sql)]))
        if form == "between":
            low, high = self.values([column.kind] * 2, lambda: self.neighbours(column))
            if self.chance(0.5):
                return condition(column.sql, " BETWEEN ", low, " AND ", high)
            return condition("(", Joined(" AND ", [Text(column.sql, " >= ", low), Text(column.sql, " < ", high)]), ")")
        if form == "null":
            return condition(column.sql, self.rng.choice([" IS NULL", " IS NULL", " IS NOT NULL"]))
        if form == "like":
            shape = self.pick({"{}%": 8, "%{}": 1, "{}_": 1, "{}": 1})
            (pattern,) = self.values(["text"], lambda: [shape.format(self.sample(column)[:self.rng.choice([1, 3, 5, 7])])])
            return condition(column.sql, self.pick({" LIKE ": 10, " NOT LIKE ": 1, " ILIKE ": 1}), pattern)
        if self.chance(0.3):
            return condition(column.sql, " NOT IN (", self.value(column), ", ", self.value(column), ")")
        return condition(column.sql, self.rng.choice([" <> ", " <> ", " IS DISTINCT FROM ", " IS NOT DISTINCT FROM "]), self.value(column))

    def rows(self, columns):
        """A comparison of the columns as a row."""
        def values():
            return Text("(", *Joined(", ", [self.value(column) for column in columns]).parts(), ")")
        row = f"({', '.join(column.sql for column in columns)})"
        if self.chance(0.3):
            return condition(row, " IN (", Joined(", ", [values() for _ in range(3)]), ")")
        return condition(row, self.rng.choice([" > ", " > ", " >= ", " < ", " <= ", " = "]), values())

    def comparison(self, columns, others):
        """Of one of `columns` with one of `others`."""
        left = self.column(columns)
        numbers = ("int", "numeric", "float8")
        kinds = numbers if left.kind in numbers and self.chance(0, 0.2) else [left.kind]
        right = self.column([one for one in others if one.sql != left.sql], kinds)
        if right is None:
            return self.simple(left)
        return condition(left.sql, self.pick({" = ": 4, " < ": 2, " >= ": 1, " <> ": 2, " IS NOT DISTINCT FROM ": 0.5}), right.sql)

    def computed(self, columns):
        """An expression as a column. Many of them are not NULL when their argument is, which matters below an outer join."""
        column = self.column(columns)
        name, constant = column.sql, f"{quoted(self.sample(column))}::{column.kind}"
        choices = [Column(f"coalesce({name}, {constant})", column.kind, column.values), Column(constant, column.kind, column.values),
                   Column(f"({name} IS NULL)", "boolean", ["true", "false"]),
                   Column(f"nullif({name}, {constant})", column.kind, column.values),
                   Column(f"CASE WHEN {name} = {constant} THEN 1 ELSE 0 END", "int", ["0", "1"])]
        if column.kind == "int":
            choices += [Column(f"({name} + 1)", "int", column.values), Column(f"({name} % 3)", "int", ["0", "1", "2"]),
                        Column(f"CASE WHEN {name} <> 0 THEN 6 / {name} END", "int", ["0", "3", "6"])]
        if column.kind == "text":
            choices += [Column(f"({name} || 'x')", "text", [f"{one}x" for one in column.values[:500]]),
                        Column(f"length({name})", "int", ["1", "4", "7"])]
        if column.kind == "timestamptz":
            choices += [Column(f"({name})::date", "date", [one[:10] for one in column.values[::20]])]
        return self.rng.choice(choices)
