"""Draws PL/pgSQL functions, procedures and triggers, and statements that use them.

Every loop is bounded, and a routine calls only earlier ones. Expressions have a variable in each operation that can fail,
since PostgreSQL computes constant ones while it plans. What can fail is a first operand, since Coterie skips those after a NULL."""

import random

INTEGERS = ("x", "y", "n", "big")
STATES = ("division_by_zero", "unique_violation", "no_data_found", "too_many_rows", "data_exception", "raise_exception",
          "SQLSTATE 'ZZ001'", "case_not_found", "OTHERS", "OTHERS")
DECLARE = """DECLARE n int := 1; big bigint := 7; word text := 'w'; short varchar(4); flag bool; list int[] := '{1,2,3}';
item stock%ROWTYPE; r record; BEGIN SELECT * INTO r FROM stock WHERE false;"""
TABLES = """DROP SCHEMA public CASCADE; CREATE SCHEMA public;
CREATE TABLE stock (id int PRIMARY KEY, amount int, label text);
CREATE TABLE watched (id int PRIMARY KEY, amount int, label text);
INSERT INTO stock SELECT g, g * 7 % 11, 'l' || g FROM generate_series(1, 14) g"""


class RoutineDraw:
    def __init__(self, rng: random.Random):
        self.rng = rng
        self.functions: list[str] = []
        self.labels: list[tuple[str, bool]] = []  # of the enclosing blocks and loops, and whether each is a loop
        self.counters: list[str] = []
        self.handling = self.guarded = 0
        self.kind = "function"

    def one(self, *choices):
        choice = self.rng.choice(choices)
        return choice() if callable(choice) else choice

    def small(self):
        return str(self.rng.randint(0, 5))

    def variable(self):
        fields = ("item.amount", "r.id", "list[2]") + (("NEW.amount", "OLD.id") if self.kind == "trigger" else ())
        return self.one(*INTEGERS, *INTEGERS, *self.counters, *fields)

    def integer(self, depth=2):
        if depth == 0:
            return self.one(self.variable, self.variable, self.small)
        inner = depth - 1
        return self.one(
            self.variable,
            lambda: f"({self.integer(inner)} {self.one('+', '-', '*', '+', '-')} {self.variable()})",
            lambda: f"(coalesce({self.variable()}, 3) {self.one('/', '%')} coalesce({self.variable()}, 2))",
            lambda: f"coalesce({self.variable()}, {self.small()})",
            lambda: f"(CASE WHEN {self.variable()} > {self.small()} THEN {self.variable()} ELSE {self.small()} END)",
            lambda: f"coalesce(list[{self.one(*INTEGERS[:3])}], length(word))",
            lambda: f"(SELECT count(*) FROM stock WHERE amount > {self.variable()})")

    def condition(self):
        return self.one(lambda: f"{self.integer(1)} {self.one('<', '=', '>=', '<>')} {self.integer(1)}",
                        "FOUND", "NOT flag", "flag IS NULL",
                        lambda: f"({self.variable()} > {self.small()} {self.one('AND', 'OR')} word < 'w3')", "n = ANY (list)")

    def text(self):
        return self.one("word", "short", "item.label", "r.label", lambda: f"left(concat(word, {self.integer(1)}), 6)", "list::text")

    def key(self):
        return f"abs(coalesce({self.variable()}, 0) % 18)"

    def assignment(self):
        return self.one(
            lambda: f"{self.one(*INTEGERS, 'item.amount', 'r.amount')} := {self.integer()}",
            lambda: f"{self.one(*INTEGERS)} := {self.integer()}",
            lambda: f"{self.one('word', 'word', 'short', 'item.label')} := {self.text()}",
            lambda: f"flag := {self.condition()}",
            lambda: f"list[{self.key()} % 6] := {self.integer(1)}",
            lambda: self.one("item := r", "item := NULL", "list := list[2:] || n"),
            lambda: f"NEW.amount := {self.integer()}" if self.kind == "trigger" else "NULL")

    def sql(self):
        strict = self.one("", "", "", "STRICT ")
        return self.one(
            lambda: f"SELECT * INTO {strict}{self.one('r', 'item')} FROM stock WHERE id {self.one('=', '>=')} {self.key()} ORDER BY id",
            lambda: f"SELECT amount, label FROM stock WHERE id = {self.key()} INTO {strict}y, word",
            lambda: f"INSERT INTO stock VALUES ({self.key()}, {self.variable()}, word) {self.one('', 'ON CONFLICT DO NOTHING')}",
            lambda: f"UPDATE stock SET amount = (amount + {self.key()}) % 50 WHERE id % 3 = {self.key()} % 3; "
                    "GET DIAGNOSTICS n = ROW_COUNT",
            lambda: f"DELETE FROM stock WHERE id = {self.key()} RETURNING * INTO item",
            lambda: f"PERFORM FROM stock WHERE amount = {self.variable()}",
            lambda: f"EXECUTE format('SELECT max(%I) FROM stock WHERE id < $1', {self.one(repr('id'), repr('amount'))}) "
                    f"INTO x USING {self.key()}",
            lambda: f"{self.one(*INTEGERS)} := {self.one(*self.functions)}({self.key()}::int, n)" if self.functions else "NULL")

    def message(self):
        return self.one(
            "RAISE NOTICE '% % % % % % %', x, y, n, big, word, FOUND, list", "RAISE NOTICE '% % % %', item, r, short, flag",
            lambda: f"RAISE NOTICE '%', {self.integer()}",
            lambda: f"IF {self.condition()} THEN RAISE {self.one(repr('no'), 'SQLSTATE ' + repr('ZZ001'), 'no_data_found')}; END IF",
            lambda: self.one("RAISE NOTICE '%', SQLSTATE", f"IF {self.condition()} THEN RAISE; END IF") if self.handling else "NULL")

    def jump(self):
        if self.kind == "procedure" and not self.guarded and self.rng.random() < 0.5:
            return self.one("COMMIT", "ROLLBACK")
        if self.kind == "set" and self.rng.random() < 0.7:
            return self.one(f"RETURN NEXT {self.integer()}",
                            f"RETURN QUERY SELECT id::bigint FROM stock WHERE id < {self.key()} ORDER BY id")
        if not self.labels or self.rng.random() < 0.2:
            return f"IF {self.condition()} THEN {self.ending()}; END IF"
        label, is_loop = self.rng.choice(self.labels)
        return f"{self.one('EXIT', 'CONTINUE') if is_loop else 'EXIT'} {label} WHEN {self.condition()}"

    def ending(self):
        if self.kind == "trigger":
            return f"RETURN {self.one('coalesce(NEW, OLD)', 'NEW', 'NEW', 'NULL')}"
        return f"RETURN {self.integer()}" if self.kind == "function" else "RETURN"

    def loop(self, depth):
        label, counter = f"loop{len(self.labels)}", f"i{len(self.labels)}"
        rows = f"SELECT * FROM stock WHERE id % 4 = {self.small()} ORDER BY id"
        head = self.one(f"FOR {counter} IN 1..{self.key()} % 4", f"FOR {counter} IN REVERSE 5..1 BY 2", f"FOR r IN {rows}",
                        f"FOR item IN EXECUTE '{rows}'", "FOREACH y IN ARRAY list[:3]")
        counts = head.startswith(f"FOR {counter}")
        self.labels.append((label, True))
        self.counters += [counter] * counts
        body = self.statements(depth)
        self.labels.pop()
        self.counters = self.counters[:len(self.counters) - counts]
        return f"<<{label}>> {head} LOOP {body} END LOOP"

    def block(self, depth):
        label = f"block{len(self.labels)}"
        self.labels.append((label, False))
        self.guarded += 1
        body = self.statements(depth)
        self.guarded -= 1
        self.handling += 1
        handlers = " ".join(f"WHEN {state} THEN RAISE NOTICE '%', SQLSTATE; {self.statements(0)}" for state in self.rng.sample(STATES, 2))
        self.handling -= 1
        self.labels.pop()
        return f"<<{label}>> {self.one('', 'DECLARE n int := coalesce(n, 0) % 7;')} BEGIN {body} EXCEPTION {handlers} END"

    def cursor(self):
        moves = "".join(f"FETCH {self.one('NEXT', 'PRIOR', 'LAST', 'ABSOLUTE ' + self.small(), 'RELATIVE -2', 'RELATIVE 0')} "
                        f"FROM c INTO item; RAISE NOTICE '% %', item, FOUND; {self.one('', self.sql() + ';')}" for _ in range(3))
        return f"DECLARE c refcursor; BEGIN OPEN c SCROLL FOR SELECT * FROM stock ORDER BY id; {moves} CLOSE c; END"

    def statement(self, depth):
        if depth == 0 or self.rng.random() < 0.55:
            return self.one(self.assignment, self.assignment, self.sql, self.message, self.jump)

        def inner():
            return self.statements(depth - 1)

        return self.one(
            lambda: f"IF {self.condition()} THEN {inner()} ELSIF {self.condition()} THEN {inner()} ELSE {inner()} END IF",
            lambda: f"CASE {self.key()} % 4 WHEN 0, 1 THEN {inner()} WHEN 2 THEN {inner()} "
                    f"{self.one('', 'ELSE NULL;', 'ELSE NULL;')} END CASE",
            lambda: self.loop(depth - 1), lambda: self.loop(depth - 1),
            lambda: self.block(depth - 1), lambda: self.block(depth - 1), self.cursor)

    def statements(self, depth):
        return " ".join(f"{self.statement(depth)};" for _ in range(self.rng.randint(1, 3)))

    def body(self, kind):
        self.kind = kind
        declare = DECLARE.replace("DECLARE", "DECLARE x int := 2; y int := 3;") if kind == "trigger" else DECLARE
        return f"LANGUAGE plpgsql AS $body$ {declare} {self.statements(2)} {self.statements(2)} {self.ending()}; END $body$"

    def script(self):
        """Yields statements, which begin with an empty schema."""
        yield TABLES
        self.functions = []
        for number in range(2):
            yield f"CREATE FUNCTION f{number}(x int, y int) RETURNS bigint {self.body('function')}"
            self.functions.append(f"f{number}")
        yield f"CREATE FUNCTION many(x int, y int) RETURNS SETOF bigint {self.body('set')}"
        yield f"CREATE PROCEDURE p(INOUT x int, INOUT y int) {self.body('procedure')}"
        self.functions = self.functions[:1]
        for name in ("first", "second"):
            yield f"CREATE FUNCTION {name}() RETURNS trigger {self.body('trigger')}"
            events = " OR ".join(self.rng.sample(("INSERT", "UPDATE", "DELETE"), 2))
            yield f"CREATE TRIGGER {name} {self.one('BEFORE', 'AFTER')} {events} ON watched FOR EACH ROW EXECUTE FUNCTION {name}()"
        for _ in range(12):
            a, b = self.small(), self.one(self.small, self.small, "NULL", "2000000000")
            yield self.one(f"SELECT f0({a}, {b})", f"SELECT f1(g, {b}) FROM generate_series(1, 2) g", f"SELECT * FROM many({a}, {b})",
                           f"CALL p({a}, {b})", f"INSERT INTO watched VALUES ({a}, {b}), ({a} + 6, 1) RETURNING *",
                           f"UPDATE watched SET amount = {b} WHERE id = {a} RETURNING *", f"DELETE FROM watched WHERE id = {a}")
            yield "SELECT (SELECT array_agg(s ORDER BY id) FROM stock s)::text, (SELECT array_agg(w ORDER BY id) FROM watched w)::text"
