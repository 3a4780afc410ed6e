"""Draws statements over two tables with drawn composite indexes, for e2e_sql_drawn.py. Each has exactly one right answer.

Columns have few distinct values, so that runs of equal keys cross pages. The absolute value of `id` is unique, which makes it a tie
breaker and lets an UPDATE change keys without a conflict.
"""

COLUMNS = {"a": ["0", "1", "2"], "b": ["0", "1", "2", "3"], "c": [str(n) for n in range(-3, 12)], "s": ["''", "'a'", "'ab'", "'B'"],
           "f": ["true", "false"], "n": ["0.5", "1.0", "2.5"]}
NAMES, INTEGERS = list(COLUMNS), ["a", "b", "c"]
TABLES = {"t": 60, "u": 20}


class IndexedDraw:
    """Methods that make statements return pairs of a text and whether the order of its rows is defined."""

    def __init__(self, rng):
        self.rng, self.last_id, self.indexes = rng, 0, {table: [] for table in TABLES}

    def one(self, *choices):
        choice = self.rng.choice(choices)
        return choice() if callable(choice) else choice

    def maybe(self, text, chance=0.3):
        return text if self.rng.random() < chance else ""

    def columns(self, most=3):
        return self.rng.sample(NAMES, self.rng.randint(1, most))

    def value(self, column):
        return self.rng.choice(COLUMNS[column])

    def stored(self, column):
        return "NULL" if column != "a" and self.rng.random() < 0.1 else self.value(column)

    def rows(self, count):
        first, self.last_id = self.last_id + 1, self.last_id + count
        return ", ".join(f"({n}, {', '.join(map(self.stored, NAMES))}, repeat('x', {self.one(0, 0, 30, 3000)}))"
                         for n in range(first, self.last_id + 1))

    def index(self, table):
        columns = self.columns()
        self.indexes[table].append(columns)
        parts = [self.one(*[column] * 5, f"({column} + 1)" if column in INTEGERS else column) + self.maybe(" DESC") for column in columns]
        unique = self.maybe("UNIQUE ", 0.2)
        return (f"CREATE {unique}INDEX {self.maybe('CONCURRENTLY ')}ON {table} ({', '.join(parts + ['id'] * bool(unique))})"
                + self.maybe(f" INCLUDE ({self.one(*NAMES)})") + self.maybe(" WHERE " + self.one("f", "a = 1", "b IS NOT NULL"), 0.15))

    def tables(self):
        for table, rows in TABLES.items():
            key = self.one("", ", PRIMARY KEY (id)", ", PRIMARY KEY (id)", ", PRIMARY KEY (a, id)")
            yield f"DROP TABLE IF EXISTS {table}"
            yield f"CREATE TABLE {table} (id int, a int, b int, c int, s text, f bool, n numeric(3,1), pad text{key})"
            yield self.index(table)
            yield f"INSERT INTO {table} VALUES {self.rows(self.rng.randint(1, rows))}"
            yield from (self.index(table) for _ in range(self.rng.randint(0, 3)))

    def restriction(self, column):
        def value():
            return self.value(column)
        return self.one(lambda: f"{column} {self.one('<', '<=', '>', '>=', '<>')} {value()}",
                        lambda: f"{column} BETWEEN {value()} AND {value()}",
                        lambda: f"{column} {self.maybe('NOT ')}IN ({', '.join(value() for _ in range(self.rng.randint(1, 6)))})",
                        lambda: f"{column} IS {self.maybe('NOT ')}NULL", lambda: f"id {self.one('<', '>', '=')} {self.rng.randint(0, 60)}",
                        lambda: f"c + 1 = {self.value('c')}",
                        lambda: f"(b, c) {self.one('<', '>=')} ({self.value('b')}, {self.value('c')})")

    def access(self, table):
        """A WHERE clause with equalities on the first columns of an index, and the columns that follow in that index."""
        columns = self.one(*self.indexes[table], self.columns)
        equal = self.rng.randint(0, len(columns))
        conditions = [f"{column} = {self.value(column)}" for column in columns[:equal]]
        conditions += [self.restriction(self.one(*columns[equal:equal + 1] * 6, *NAMES)) for _ in range(self.one(0, 0, 1, 1, 2))]
        self.rng.shuffle(conditions)
        return f" WHERE {self.one(*[' AND '] * 7, ' OR ').join(conditions)}" if conditions else "", columns[equal:]

    def source(self, table=None):
        table = table or self.one(*TABLES)
        return table + self.access(table)[0]

    def order(self, columns):
        direction = self.one("", " DESC")
        return ", ".join(column + self.one(*[direction] * 8, " DESC", " NULLS FIRST") for column in columns)

    def limit(self):
        return self.maybe(f" LIMIT {self.one(1, 1, 2, 5, 9, 30)}", 0.8) + self.maybe(f" OFFSET {self.rng.randint(0, 9)}", 0.2)

    def ordered(self):
        table = self.one(*TABLES)
        where, following = self.access(table)
        keys = self.one(following, following, self.columns) + self.one([], ["id"]) or ["id"]
        shown = self.one("*", "id, c", "length(pad), s") if "id" in keys else ", ".join(keys)
        return f"SELECT {shown} FROM {table}{where} ORDER BY {self.order(keys)}{self.limit()}"

    def aggregate(self):
        column = self.one(*INTEGERS)
        function = self.one("count", "sum", "min", "max", "avg")
        return self.one("count(*)", f"{function}({self.maybe('DISTINCT ')}{column})", "sum(n)", "max(s)",
                        f"array_agg({column} ORDER BY {self.order(self.columns(1))}, id)", "sum(length(pad)) FILTER (WHERE f)")

    def grouped(self):
        keys = ", ".join(self.columns())
        return self.one(f"SELECT {self.aggregate()}, {self.aggregate()} FROM {self.source()}",
                        f"SELECT {keys}, {self.aggregate()} FROM {self.source()} GROUP BY {self.one(keys, keys, f'ROLLUP ({keys})')}"
                        + self.maybe(" HAVING count(*) > 1"), f"SELECT DISTINCT {keys} FROM {self.source()}",
                        f"SELECT DISTINCT ON ({keys}) {keys}, id FROM {self.source()} ORDER BY {keys}, id")

    def joined(self):
        on = " AND ".join(f"x.{column} = y.{column}" for column in self.one(self.columns, *self.indexes["u"], ["c"]))
        join = f"{self.one('', '', 'LEFT', 'LEFT', 'RIGHT', 'FULL')} JOIN u y ON {on}"
        return self.one(f"SELECT x.id, y.id, y.s FROM (SELECT * FROM {self.source('t')}) x {join}",
                        f"SELECT count(*), sum(y.c) FROM t x {join} AND x.c <= y.id WHERE x.a = {self.value('a')}",
                        f"SELECT x.id, y.id FROM u x JOIN t y ON y.id = x.c + {self.rng.randint(0, 30)}",
                        f"SELECT id FROM u x WHERE {self.maybe('NOT ')}EXISTS (SELECT FROM t y WHERE {on} AND y.c > 5)",
                        f"SELECT x.id, z.id FROM u x, LATERAL (SELECT id FROM t y WHERE {on} ORDER BY {self.order(['c', 'id'])} LIMIT 2) z")

    def nested(self):
        keys, source = ", ".join(self.columns(2)), self.source()
        operation = self.one("UNION", "INTERSECT", "EXCEPT") + self.maybe(" ALL", 0.5)
        frame = self.one("", " ROWS BETWEEN 3 PRECEDING AND 2 FOLLOWING", " ROWS BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING")
        return self.one(f"SELECT {keys} FROM {source} {operation} SELECT {keys} FROM {self.source()}",
                        f"SELECT id FROM t WHERE ({keys}) {self.maybe('NOT ')}IN (SELECT {keys} FROM {source})",
                        f"SELECT id, {self.one('sum(c)', 'rank()', 'lag(s, 2)', 'last_value(c)')} "
                        f"OVER ({self.maybe('PARTITION BY ' + keys, 0.7)} ORDER BY c, id{frame}) FROM {source}",
                        f"WITH w AS (SELECT * FROM {source}) SELECT x.id, y.id FROM w x JOIN w y ON x.c = y.c + 4 AND x.b = y.b",
                        f"WITH RECURSIVE r (v) AS (SELECT c FROM {source} UNION SELECT c + b FROM r JOIN u ON c = v) TABLE r")

    def write(self):
        table, column = self.one(*TABLES), self.one(*NAMES)
        where = self.access(table)[0]
        change = self.one(f"{column} = {self.stored(column)}", "c = (c + 5) % 12", "id = -id", "a = (a + 1) % 3, b = a")
        text = self.one(lambda: f"INSERT INTO {table} VALUES {self.rows(self.rng.randint(1, 9))}{self.maybe(' ON CONFLICT DO NOTHING')}",
                        f"UPDATE {table} SET {change}{where}", f"UPDATE {table} SET {change}{where}",
                        f"DELETE FROM {table} WHERE id IN (SELECT id FROM {table}{where} ORDER BY {self.order([column, 'id'])} LIMIT 9)",
                        f"DELETE FROM {table} WHERE a = {self.value('a')} AND {self.restriction(column)}")
        return text + self.maybe(" RETURNING id, c")

    def statement(self):
        return self.one(*[lambda: (self.ordered() + self.maybe(" FOR UPDATE", 0.15), True)] * 4, lambda: (self.grouped(), False),
                        lambda: (self.joined(), False), lambda: (self.nested(), False), lambda: (self.write(), False),
                        lambda: (f"SELECT {self.one('*', 'id', ', '.join(self.columns()))} FROM {self.source()}", False))

    def transaction(self):
        """Its reads see its own writes, which the coordinator lays over the pages that it gets."""
        steps = [(f"BEGIN ISOLATION LEVEL {self.one('READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE')}", True), (self.write(), False)]
        steps += [self.statement() for _ in range(self.rng.randint(1, 5))]
        if self.maybe("savepoint"):
            steps += [("SAVEPOINT p", True), (self.write(), False), self.statement(), ("ROLLBACK TO p", True), self.statement()]
        if self.maybe("cursor"):
            fetches = [f"{self.one('FETCH', 'FETCH', 'MOVE')} {self.rng.randint(1, 9)} k" for _ in range(3)]
            steps += [(text, True) for text in (f"DECLARE k CURSOR FOR {self.ordered()}", *fetches, "FETCH ALL k")]
        return [*steps, (self.one("COMMIT", "COMMIT", "ROLLBACK"), True)]

    def script(self, count):
        """New tables, about `count` statements over them, and their rows at the end."""
        yield f"SET work_mem = '{self.one('64kB', '4MB')}'", True  # the former makes transactions stream their writes
        yield from ((text, True) for text in self.tables())
        while count > 0:
            steps = self.transaction() if self.maybe("transaction", 0.05) else [self.statement()]
            count -= len(steps)
            yield from steps
        yield from ((f"TABLE {table}", False) for table in TABLES)
