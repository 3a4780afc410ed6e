"""Drawn queries, views, UPDATEs and DELETEs. Each has one right result: whatever picks rows by their order sorts them completely."""

from dataclasses import dataclass, field, replace

from .conditions import ORDERED, Conditions, condition
from .tables import Column, Relation, quoted
from .text import Joined, Text, optional, separated

COUNTS = ["0", "1", "1", "2", "3", "10"]


@dataclass
class Scope:
    """A FROM clause. Its columns, key, orders and predicates are those of a Relation, with aliases."""

    sql: object
    columns: list
    key: list | None
    orders: list
    predicates: list
    conditions: list = field(default_factory=list)  # for WHERE
    are_tables: bool = False


@dataclass
class Select:
    sql: object
    columns: list  # they are named c0, c1 ...
    key: list | None = None
    ordered: bool = False

    def relation(self, sql):
        return Relation(sql, [column.named(f"c{at}") for at, column in enumerate(self.columns)], self.key)


def aliased(relation, alias):
    def named(name):
        return name.format(f"{alias}.") if "{0}" in name else f"{alias}.{name}"
    columns = {column.sql: column.named(named(column.sql)) for column in relation.columns}
    return Scope(Text(relation.sql, f" {alias}"), list(columns.values()), relation.key and [named(name) for name in relation.key],
                 [[(columns[name], descending) for name, descending in order] for order in relation.orders],
                 [named(predicate) for predicate in relation.predicates], are_tables=relation.is_table)


def select_list(columns, more=()):
    """`more`: the texts of further columns."""
    return Joined(", ", [Text(sql, f" AS c{at}") for at, sql in enumerate([*(column.sql for column in columns), *more])])


def key_among(columns, key):
    """The key under the names of a select list, if that has all of it."""
    names = [column.sql for column in columns]
    return [f"c{names.index(name)}" for name in key] if key and set(key) <= set(names) else None


def distinct(columns):
    return list({column.sql: column for column in columns}.values())


class Queries(Conditions):
    """Draws one statement. `depth` is how many more levels of subqueries may follow, and `outer` the columns of enclosing queries."""

    def __init__(self, rng, small, tables, views, parameters=False):
        super().__init__(rng, small, parameters)
        self.tables, self.views, self.with_queries, self.aliases = tables, views, [], 0

    def alias(self):
        self.aliases += 1
        return f"a{self.aliases}"

    def item(self, depth, domain="", outer=()):
        """A table, view, WITH query or subquery, with a column of that domain."""
        def fitting(relations):
            return [one for one in relations if not domain or any(column.domain == domain for column in one.columns)]
        tables, views, named = fitting(table.relation for table in self.tables), fitting(self.views), fitting(self.with_queries)
        form = self.pick({"table": 12, "view": 3 * bool(views), "with": 12 * bool(named), "subquery": (2 + 2 * self.small) * (depth > 0)})
        if form == "subquery":
            select = self.select(depth - 1, outer, domain=domain)
            tables = fitting([select.relation(Text("(", select.sql, ")"))]) or tables
        return aliased(self.rng.choice({"view": views, "with": named}.get(form, tables)), self.alias())

    def link(self, columns):
        """The column by which to join another relation."""
        return self.rng.choice([column for column in columns if column.domain] or columns)

    def partner(self, column, scope):
        """The column of `scope` to compare with `column`, or None."""
        same = [one for one in scope.columns if one.domain == column.domain and one.kind == column.kind]
        if not same or self.chance(0, 0.25):
            return self.column(scope.columns, [column.kind])
        return self.rng.choice(same)

    def related(self, columns, depth, outer=()):
        """A column, and an item with a column that equals it. Large tables are mostly joined by a key of one side."""
        for _ in range(4):
            left = self.link(columns)
            scope = self.item(depth, left.domain, outer)
            right = self.partner(left, scope)
            if right and (self.small or left.unique != right.unique or self.chance(0.15)):
                break
        return left, scope, right

    def join(self, scope, depth, outer):
        if depth > 0 and self.chance(0.08, 0.12):
            select = self.select(depth - 1, [*scope.columns, *outer], correlated=scope.columns)
            other = aliased(select.relation(Text("LATERAL (", select.sql, ")")), self.alias())
            return self.joined(scope, self.rng.choice([" JOIN ", " LEFT JOIN "]), other, " ON true")
        left, other, right = self.related(scope.columns, depth, outer)
        if self.chance(0.06, 0.15):
            other = self.join(other, 0, outer)
            other.sql = Text("(", other.sql, ")")
        if right is None:
            return self.joined(scope, " CROSS JOIN ", other, "")
        odd = 1 + 2 * self.small
        kind = self.pick({" JOIN ": 12, " LEFT JOIN ": 7, " RIGHT JOIN ": odd, " FULL JOIN ": odd * 0.7, " CROSS JOIN ": 1.5})
        operator = " = " if kind == " FULL JOIN " or self.chance(1, 0.88) else self.rng.choice([" < ", " <> ", " IS NOT DISTINCT FROM "])
        on = f"{left.sql}{operator}{right.sql}"
        both = replace(other, columns=scope.columns + other.columns)
        if kind == " CROSS JOIN ":
            result = self.joined(scope, kind, other, "")
            arms = [Text(f"({on} AND ", self.predicate(both, 0, outer), ")") for _ in range(2)]
            result.conditions.append(Text("(", Joined(" OR ", arms), ")") if self.chance(0.3) else on)
            return result
        more = optional(" AND ", self.predicate(self.rng.choice([other, other, both]), depth * self.chance(0.1, 0.3), outer))
        result = self.joined(scope, kind, other, Text(" ON ", on, more if self.chance(0.2, 0.4) else ""))
        if operator == " = " and right.unique and other.are_tables and kind in (" JOIN ", " LEFT JOIN "):
            result.key = scope.key
        return result

    def joined(self, left, kind, right, on):
        # In a full join, a key that is NULL on one side would look like the other side's padding.
        has_key = left.key and right.key and (kind != " FULL JOIN " or left.are_tables and right.are_tables)
        columns = left.columns + [column.named(column.sql, unique=False) for column in right.columns]
        return Scope(Text(left.sql, optional(kind, right.sql, on)), columns, left.key + right.key if has_key else None,
                     left.orders + right.orders[:2], left.predicates + right.predicates, left.conditions + right.conditions)

    def source(self, depth, outer, domain="", correlated=(), tables=None):
        """A FROM clause, which is joined to the columns `correlated` in WHERE."""
        if correlated:
            left, scope, right = self.related(correlated, depth, outer if self.chance(0.1, 0.3) else ())
            if right:
                operator = self.pick({" = ": 20, " < ": 2 * self.small, " <> ": self.small, " IS NOT DISTINCT FROM ": self.small})
                scope.conditions.append(condition(right.sql, operator, left.sql))
        else:
            scope = self.item(depth, domain, outer)
        for _ in range((tables or self.pick({1: 12, 2: 4, 3: 1})) - 1):
            scope = self.join(scope, depth, outer)
        return scope

    def subquery_condition(self, scope, depth, outer):
        seen = [*scope.columns, *outer]
        form = self.pick({"exists": 5, "in": 4, "scalar": 2})
        if form == "exists":
            inner = self.source(depth, seen, correlated=seen if self.chance(0.2) else scope.columns)
            tail = optional(self.rng.choice([" LIMIT 1", " OFFSET 1", " HAVING count(*) > 1"])) if self.chance(0.1) else ""
            return condition(self.pick({"EXISTS": 2, "NOT EXISTS": 1}), " (SELECT 1", self.body(inner, depth, seen), tail, ")")
        if form == "in":
            left, inner, right = self.related(scope.columns, depth)
            inner = self.join(inner, depth, seen) if self.chance(0.2) else inner
            if right is None:
                return self.simple(left)
            operator = self.pick({" IN ": 8, " NOT IN ": 2 + 2 * self.small, " > ALL ": self.small, " <= ANY ": self.small})
            grouped = optional(f" GROUP BY {right.sql} HAVING count(*) > 1") if self.chance(0.12) else ""
            second = self.column(scope.columns)
            if "IN" in operator and not grouped and self.chance(0.03, 0.15) and (match := self.column(inner.columns, [second.kind])):
                pairs = f"({left.sql}, {second.sql}){operator}(SELECT {right.sql}, {match.sql}"
                return condition(pairs, self.body(inner, depth, seen), ")")
            return condition(left.sql, operator, f"(SELECT {right.sql}", self.body(inner, depth, seen, least=1), grouped, ")")
        sql, result = self.scalar(scope, depth, outer)
        other = self.column(scope.columns, [result.kind])
        operator = self.rng.choice([" = ", " = ", " > ", " <= "])
        return condition(sql, operator, other.sql if other and result.values is not COUNTS and self.chance(0.7) else self.value(result))

    def scalar(self, scope, depth, outer):
        """A subquery of at most one row, and its column."""
        seen = [*scope.columns, *outer]
        inner = self.source(depth, seen, correlated=scope.columns if self.chance(0.8) else ())
        if self.chance(0.7):
            result, tail = self.aggregate(inner.columns), ""
            if self.chance(0.02, 0.1):
                tail = optional(" HAVING count(*) <> 1")
        else:
            result = self.column(inner.columns)
            tail = Text(self.total_order(inner, [result]), " LIMIT 1")
        return Text(f"(SELECT {result.sql}", self.body(inner, depth, seen), tail, ")"), result

    def predicate(self, scope, depth, outer):
        composite = [order for order in scope.orders if len(order) > 1]
        form = self.pick({"simple": 20, "or": 3, "subquery": 6 * (depth > 0), "prefix": 3 * bool(composite), "rows": 1.5 * bool(composite),
                          "partial": 2 * bool(scope.predicates), "columns": 0.5 + 3 * self.small,
                          "outer": (1 + 4 * self.small) * bool(outer), "not": 0.3 + 2 * self.small, "computed": 0.5 + 2 * self.small,
                          "constant": 0.1 + 0.5 * self.small})
        if form == "or":
            column, count = self.column(scope.columns), self.rng.choice([2, 2, 3])
            arms = [self.simple(column) if self.chance(0.3) else self.predicate(scope, depth, outer) for _ in range(count)]
            return condition("(", Joined(" OR ", arms), ")")
        if form == "subquery":
            return self.subquery_condition(scope, depth - 1, outer)
        if form in ("prefix", "rows"):
            columns = [column for column, _ in self.rng.choice(composite)]
            return self.rows(columns) if form == "rows" else condition(
                "(", Joined(" AND ", [self.equality(columns[0]), self.simple(columns[1])]), ")")
        if form == "not":
            inner = Joined(" AND ", [self.predicate(scope, depth, outer) for _ in range(self.rng.choice([1, 2]))])
            before, after = self.rng.choice([("NOT (", ")"), ("NOT (", ")"), ("(", ") IS NOT TRUE"), ("(", ") IS NULL")])
            return condition(before, inner, after, simpler=[inner])
        if form in ("columns", "outer"):
            return self.comparison(scope.columns, outer if form == "outer" else scope.columns)
        if form == "partial":
            return condition(self.rng.choice(scope.predicates))
        if form == "constant":
            return condition(self.rng.choice(["1 = 1", "1 = 0", "NULL::boolean"]))
        if outer and self.chance(0, 0.1):
            return self.simple(self.column(outer))
        return self.simple(self.computed(scope.columns) if form == "computed" else self.column(scope.columns))

    def where(self, scope, depth, outer, least=0):
        count = max(least, self.pick({0: 5, 1: 4, 2: 1}) if self.small or not least else self.pick({1: 6, 2: 3, 3: 1}))
        conditions = [*scope.conditions, *(self.predicate(scope, depth, outer) for _ in range(count))]
        return optional(" WHERE ", Joined(" AND ", conditions)) if conditions else ""

    def body(self, scope, depth, outer, least=0):
        return Text(" FROM ", scope.sql, self.where(scope, depth, outer, least))

    def aggregate(self, columns):
        column = self.column(columns, ORDERED)
        form = self.pick({"count(*)": 4, "count({})": 1, "count(DISTINCT {})": 0.5, "min({})": 2, "max({})": 3, "sum": 2, "filter": 0.5})
        if column is None:
            return Column("count(*)", "int", COUNTS)
        if form == "filter":
            return Column(f"count(*) FILTER (WHERE {column.sql} > {quoted(self.sample(column))})", "int", COUNTS)
        if form == "sum" and column.kind in ("int", "numeric", "float8"):
            forms = {"int": ["sum({})::bigint", "coalesce(sum({}), 0)::bigint"], "numeric": ["sum({})", "round(avg({}), 2)"]}
            return Column(self.rng.choice(forms.get(column.kind, ["sum({})"])).format(column.sql), column.kind, column.values)
        if form.startswith("count"):
            return Column(form.format(column.sql), "int", COUNTS)
        return Column(("max({})" if form == "sum" else form).format(column.sql), column.kind, column.values, column.domain)

    def sort_keys(self, scope):
        """Mostly the order of an index, forward or backward."""
        if scope.orders and self.chance(0.75):
            backward = self.chance(0.5)
            return [(column, " DESC" * (descending != backward)) for column, descending in self.rng.choice(scope.orders)]
        return [(self.column(scope.columns), self.pick({"": 5, " DESC": 4, " NULLS FIRST": 1, " DESC NULLS LAST": 1}))]

    def total_order(self, scope, shown, keys=None, first=()):
        """An ORDER BY under which tied rows are equal in the columns `shown`."""
        keys = [*((column, "") for column in first), *(keys or self.sort_keys(scope))]
        names = [column.sql for column, _ in keys]
        rest = [column.sql for column in shown if not column.sql.startswith("'")]  # a constant cannot be a sort key
        if scope.key and not set(rest) <= set(names):
            rest = scope.key
        tail = " DESC" * keys[-1][1].startswith(" DESC")
        return f" ORDER BY {', '.join([column.sql + way for column, way in keys] + [name + tail for name in rest if name not in names])}"

    def limit(self):
        count = self.rng.choice([0, 1, 1, 2, 3, 5] if self.small else [1, 1, 5, 10, 20, 100])
        offset = optional(f" OFFSET {self.rng.choice([1, 2] if self.small else [1, 20, 200])}") if self.chance(0.2) else ""
        return optional(" LIMIT ", Text(*self.values(["bigint"], lambda: [str(count)])) if self.parameters else str(count), offset)

    def shown(self, scope, domain, top):
        """Columns for a select list. A subquery shows more, so that the query around it has a choice."""
        columns = self.rng.sample(scope.columns, min(len(scope.columns), self.rng.randint(1, 4) if top else self.rng.randint(2, 6)))
        if not top:
            columns += [column for column in scope.columns if column.domain and (column.domain == domain or self.chance(0.5))][:3]
        return distinct(columns + [self.computed(scope.columns) for _ in range(2) if self.chance(0.15, 0.3)])

    def select(self, depth, outer=(), domain="", correlated=(), top=False):
        tables = self.pick({1: 38, 2: 28, 3: 17, 4: 9, 5: 5, 6: 3}) if top else None
        scope = self.source(depth, outer, domain, correlated, tables)
        form = self.pick({"plain": 10, "limit": 7 if top or correlated else 1.5, "group": 4, "aggregate": 3 if top or correlated else 0.3,
                          "distinct": 1, "distinct_on": 1, "window": 1, "set": 1.5})
        least = top and self.chance(0.95 if form == "plain" else 0.65, 0.6)
        body, shown = self.body(scope, depth, outer, least), self.shown(scope, domain, top)
        if form in ("plain", "limit"):
            return self.plain(scope, body, shown, depth, outer, limited=form == "limit", top=top)
        if form == "set":
            return self.set_operation(scope, body, shown, depth, outer, top)
        return getattr(self, f"{form}_select")(scope, body, shown)

    def plain(self, scope, body, shown, depth, outer, limited, top):
        order = ""
        if limited or top and self.chance(0.2):
            keys = self.sort_keys(scope)
            if top and self.chance(0.2):  # it needs no key to break ties
                shown = [column for column, _ in keys]
            order = self.total_order(scope, shown, keys)
        columns, more = list(shown), []
        if depth > 0 and (scope.key or not order) and len(shown) > 3 and self.chance(0.3):
            order = order and self.total_order(scope, scope.columns)
            sql, column = self.scalar(scope, depth - 1, outer)
            if self.chance(0.3):
                sql, column = self.subquery_condition(scope, depth - 1, outer), Column("", "boolean", ["true", "false"])
            columns, more = [*shown, column.named("", unique=False)], [sql]
        sql = Text("SELECT ", select_list(shown, more), body, order, self.limit() if limited else "")
        return Select(sql, columns, key_among(shown, scope.key), bool(order))

    def aggregate_select(self, scope, body, _shown):
        columns = distinct(self.aggregate(scope.columns) for _ in range(self.rng.choice([1, 1, 2, 3])))
        return Select(Text("SELECT ", select_list(columns), body), columns)

    def group_select(self, scope, body, shown):
        keys = distinct([self.link(shown) if self.chance(0.7) else self.column(shown), *(shown[:1] * self.chance(0.3))])
        keys = [key for key in keys if key in scope.columns] or [self.column(scope.columns)]
        names = ", ".join(key.sql for key in keys)
        sets = self.pick({"{}": 10, "ROLLUP ({})": 0.5 + self.small, "CUBE ({})": 0.2, f"GROUPING SETS (({{}}), ({keys[0].sql}))": 0.3})
        aggregates = distinct(self.aggregate(scope.columns) for _ in range(self.rng.choice([1, 2])))
        having = optional(" HAVING ", self.simple(self.rng.choice(aggregates + keys))) if self.chance(0.25) else ""
        columns = [key.named(key.sql, unique=len(keys) == 1 and sets == "{}") for key in keys] + aggregates
        key = [one.sql for one in keys] if sets == "{}" else None
        limited = key is not None and self.chance(0.2)  # PostgreSQL 15 missorts grouping sets by a key that WHERE fixes
        tail = Text(self.total_order(Scope("", columns, key, [], []), columns), self.limit()) if limited else ""
        sql = Text("SELECT ", select_list(columns), body, f" GROUP BY {sets.format(names)}", having, tail)
        return Select(sql, columns, key_among(columns, key), limited)

    def distinct_select(self, scope, body, shown):
        columns = [column for column in shown if column in scope.columns][-2:]
        limited = self.chance(0.3)
        tail = Text(self.total_order(Scope("", columns, None, [], []), columns), self.limit()) if limited else ""
        return Select(Text("SELECT DISTINCT ", select_list(columns, []), body, tail), columns, None, limited)

    def distinct_on_select(self, scope, body, shown):
        first = self.link(scope.columns)
        columns = distinct([first, *shown])
        keys = [key for key in self.sort_keys(scope) if key[0].sql != first.sql] or [(first, "")]
        sql = Text(f"SELECT DISTINCT ON ({first.sql}) ", select_list(columns), body, self.total_order(scope, columns, keys, [first]))
        return Select(sql, columns, ["c0"], True)

    def window_select(self, scope, body, shown):
        partition, by = self.link(scope.columns), self.column(scope.columns)
        columns = distinct([partition, *shown])
        call = self.rng.choice(["row_number() OVER ({}{})", "row_number() OVER ({}{})", f"rank() OVER ({{}} ORDER BY {by.sql})",
                                f"count({by.sql}) OVER ({{}})"])
        call = call.format(f"PARTITION BY {partition.sql}" * self.chance(0.85), self.total_order(scope, columns))
        columns.append(Column(call, "int", COUNTS, weight=3))
        return Select(Text("SELECT ", select_list(columns), body), columns, key_among(columns, scope.key))

    def set_operation(self, scope, body, shown, depth, outer, top):
        shown = shown[-3:]
        other = self.source(depth, outer, self.link(shown).domain)
        matches = [self.partner(column, other) or Column(f"NULL::{column.kind}", column.kind, column.values) for column in shown]
        operator = self.pick({" UNION ALL ": 6, " UNION ": 3, " INTERSECT ": 1, " EXCEPT ": 1, " EXCEPT ALL ": 0.5, " INTERSECT ALL ": 0.5})
        left = Text("SELECT ", separated(", ", select_list(shown).pieces), body)
        right = Text("SELECT ", separated(", ", select_list(matches).pieces), self.body(other, depth, outer, least=top))
        way, limited = self.rng.choice(["", " DESC"]), self.chance(0.4 if top else 0.1)
        tail = Text(f" ORDER BY {', '.join(f'c{at}{way}' for at in range(len(shown)))}", self.limit()) if limited else ""
        columns = [column.named(column.sql, unique=False) for column in shown]
        return Select(Text(Text(left, operator, right, simpler=[left, right]), tail), columns, None, limited)

    def with_clause(self):
        definitions = []
        for number in range(self.rng.choice([1, 1, 2]) if self.chance(0.12) else 0):
            select = self.select(1)
            definitions.append(Text(f"w{number} AS ", self.pick({"": 4, "MATERIALIZED ": 1, "NOT MATERIALIZED ": 1}), "(", select.sql, ")"))
            self.with_queries.append(select.relation(f"w{number}"))
        return optional("WITH ", Joined(", ", definitions), " ") if definitions else ""

    def query(self):
        """The text, and whether the order of its rows is defined."""
        head = self.with_clause()
        select = self.select(self.pick({1: 5, 2: 4, 3: 1}), top=True)
        return Text(head, select.sql), select.ordered

    def view(self, name):
        """The text that creates it, and the relation."""
        select = self.select(1)
        options = " WITH (security_barrier)" * self.chance(0.15)
        return Text(f"CREATE VIEW {name}{options} AS ", select.sql), select.relation(name)

    def write(self):
        """An UPDATE, or a DELETE of a table that no other refers to."""
        head, deletes = self.with_clause(), self.chance(0.4)
        target = aliased(self.rng.choice(self.tables[4:] if deletes else self.tables).relation, "a0")
        scope, joined = target, ""
        if self.chance(0.3):
            left, other, right = self.related(target.columns, 1)
            scope = replace(self.joined(target, "", other, ""), conditions=[f"{left.sql} = {right.sql}"] if right else [])
            joined = Text(" USING " if deletes else " FROM ", other.sql)
        start = Text("DELETE FROM ", target.sql) if deletes else Text("UPDATE ", target.sql, " SET num = a0.num + 1")
        returning = optional(" RETURNING ", select_list(self.shown(target, "", top=True))) if self.chance(0.7) else ""
        return Text(head, start, joined, self.where(scope, 2, (), least=1), returning)
