"""Draws changes of roles, owners, privileges and policies in a fixed schema, each with the role that tries it."""

import random

ADMIN = "root"
SCHEMAS = ("public", "s")
TABLES = ("public.t", "public.u", "s.t")
VIEWS = ("public.v", "s.v", "s.w")  # each may read those before it
SEQUENCES = ("public.q", "s.q")
FUNCTIONS = ("public.reads()", "s.reads()", "public.writes()")
COLUMNS = ("id", "who", "n")
TABLE_PRIVILEGES = ("SELECT", "SELECT", "SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "REFERENCES", "ALL", "SELECT, UPDATE")
CONDITIONS = ("who = current_user", "who = session_user", "id % 2 = 0", "id < 4", "true", "n > 20", "id IN (SELECT id FROM public.u)")


class Privileges:
    def __init__(self, seed, database):
        self.random, self.database = random.Random(seed), database
        self.users = [f"{database}_{name}" for name in ("ann", "bob", "cy", "di")]
        self.roles = [*self.users, f"{database}_staff", f"{database}_guests"]

    def pick(self, *choices):
        return self.random.choice(choices)

    def maybe(self, probability, text):
        return text if self.random.random() < probability else ""

    def role(self):
        return self.pick(*self.roles)

    def grantee(self):
        return self.pick(*self.roles, "PUBLIC")

    def cluster(self):
        for role in self.roles:
            login = f" LOGIN PASSWORD '{role}'" if role in self.users else ""
            yield f"CREATE ROLE {role}{login}{self.maybe(0.15, ' NOINHERIT')}"
        yield f"CREATE DATABASE {self.database} OWNER {self.pick(ADMIN, *self.roles)}"
        yield f"GRANT CONNECT ON DATABASE {self.database} TO PUBLIC"

    def schema(self):
        yield "CREATE SCHEMA s"
        rows = ", ".join(f"({id}, '{who}', {10 * id})" for id, who in enumerate(self.roles, 1))
        for table in TABLES:
            yield f"CREATE TABLE {table} (id int PRIMARY KEY, who text, n int); INSERT INTO {table} VALUES {rows}"
        yield "CREATE TABLE public.log (id serial, n int)"
        for place, view in enumerate(VIEWS):
            options = self.maybe(0.25, " WITH (security_invoker)")
            yield f"CREATE VIEW {view}{options} AS SELECT id, who, n FROM {self.pick(*TABLES, *VIEWS[:place])}"
        for sequence in SEQUENCES:
            yield f"CREATE SEQUENCE {sequence}"
        for function in FUNCTIONS:
            table = self.pick(*TABLES)
            body = (f"SELECT current_user || ' ' || count(*) FROM {table}" if "reads" in function else
                    f"WITH w AS (UPDATE {table} SET n = n + 1 RETURNING id) SELECT count(*)::text FROM w")
            yield f"CREATE FUNCTION {function} RETURNS text LANGUAGE sql{self.maybe(0.7, ' SECURITY DEFINER')} AS $${body}$$"
        yield f"GRANT USAGE ON SCHEMA s TO {self.grantee()}, {self.role()}"

    def privilege(self):
        return self.pick(
            *[f"{self.pick(*TABLE_PRIVILEGES)} ON {self.pick(*TABLES, *VIEWS)}"] * 6,
            *[f"{self.pick('SELECT', 'SELECT', 'INSERT', 'UPDATE')} ({', '.join(self.random.sample(COLUMNS, self.pick(1, 2)))}) "
              f"ON {self.pick(*TABLES, *VIEWS)}"] * 3,
            f"{self.pick('SELECT', 'ALL')} ON ALL TABLES IN SCHEMA {self.pick(*SCHEMAS)}",
            "INSERT ON public.log",
            f"{self.pick('USAGE', 'SELECT', 'UPDATE', 'ALL')} ON SEQUENCE {self.pick(*SEQUENCES, 'public.log_id_seq')}",
            f"EXECUTE ON FUNCTION {self.pick(*FUNCTIONS)}",
            *[f"{self.pick('USAGE', 'USAGE', 'CREATE', 'ALL')} ON SCHEMA {self.pick(*SCHEMAS)}"] * 2,
            f"{self.pick('CREATE', 'TEMPORARY', 'ALL')} ON DATABASE {self.database}")

    def grant(self):
        return f"GRANT {self.privilege()} TO {self.grantee()}{self.maybe(0.25, ' WITH GRANT OPTION')}"

    def revoke(self):
        privilege = self.privilege()
        # The sessions stay connected until `connections`.
        grantee = self.role() if privilege.startswith("ALL ON DATABASE") else self.grantee()
        return f"REVOKE {self.maybe(0.15, 'GRANT OPTION FOR ')}{privilege} FROM {grantee}{self.maybe(0.5, ' CASCADE')}"

    def owner(self):
        target = self.pick(f"TABLE {self.pick(*TABLES, 'public.log')}", f"TABLE {self.pick(*TABLES)}", f"VIEW {self.pick(*VIEWS)}",
                           f"VIEW {self.pick(*VIEWS)}", f"SEQUENCE {self.pick(*SEQUENCES)}", f"FUNCTION {self.pick(*FUNCTIONS)}",
                           "SCHEMA s", f"DATABASE {self.database}")
        return f"ALTER {target} OWNER TO {self.role()}"

    def membership(self):
        group = self.pick(*self.roles, *self.roles[4:], "pg_read_all_data", "pg_write_all_data")
        return self.pick(*[f"GRANT {group} TO {self.role()}{self.maybe(0.2, ' WITH ADMIN OPTION')}"] * 3,
                         f"REVOKE {group} FROM {self.role()}",
                         f"ALTER ROLE {self.role()} {self.pick('BYPASSRLS', 'NOBYPASSRLS', 'INHERIT', 'NOINHERIT')}")

    def policy(self):
        table, name = self.pick(*TABLES), self.pick("p1", "p2", "p3")
        command = self.pick("ALL", "ALL", "SELECT", "SELECT", "INSERT", "UPDATE", "DELETE")
        clauses = "" if command == "INSERT" else f" USING ({self.pick(*CONDITIONS)})"
        if command not in ("SELECT", "DELETE"):
            clauses += self.maybe(1 if command == "INSERT" else 0.4, f" WITH CHECK ({self.pick(*CONDITIONS)})")
        create = (f"CREATE POLICY {name} ON {table}{self.maybe(0.2, ' AS RESTRICTIVE')} FOR {command} "
                  f"TO {self.pick('PUBLIC', self.role())}{clauses}")
        switch = f"ALTER TABLE {table} {self.pick('ENABLE', 'ENABLE', 'ENABLE', 'DISABLE', 'FORCE', 'NO FORCE')} ROW LEVEL SECURITY"
        return self.pick(create, create, create, switch, switch, f"DROP POLICY IF EXISTS {name} ON {table}")

    def changes(self, count):
        """Pairs of a user and a statement."""
        for _ in range(count):
            draw = self.pick(*[self.grant] * 7, *[self.revoke] * 3, *[self.owner] * 2, *[self.membership] * 2, *[self.policy] * 4)
            yield self.pick(ADMIN, ADMIN, self.pick(*self.users)), draw()

    def statement(self):
        relation, column = self.pick(*TABLES, *VIEWS), self.pick(*COLUMNS)
        sequence, role = self.pick(*SEQUENCES), self.role()
        return self.pick(
            *[f"TABLE {relation}"] * 4, *[f"SELECT {column} FROM {relation}"] * 2, f"SELECT count(*) FROM {relation}",
            f"SELECT id FROM {relation} FOR UPDATE", f"INSERT INTO {relation} VALUES (8, current_user, 80)",
            f"INSERT INTO {relation} (id) VALUES (9) RETURNING {column}", f"UPDATE {relation} SET n = 0",
            f"UPDATE {relation} SET who = 'x' WHERE id > 1 RETURNING id", f"DELETE FROM {relation}",
            f"DELETE FROM {relation} WHERE n > 10", f"TRUNCATE {self.pick(*TABLES)}", "INSERT INTO public.log (n) VALUES (1)",
            f"SELECT nextval('{sequence}') > 0", f"SELECT setval('{sequence}', 7)", f"SELECT last_value > 0 FROM {sequence}",
            *[f"SELECT {self.pick(*FUNCTIONS)}"] * 3, f"CREATE TABLE {self.pick(*SCHEMAS)}.new ()", "CREATE TEMP TABLE new ()",
            "CREATE SCHEMA new", f"DROP TABLE {self.pick(*TABLES)} CASCADE", f"ALTER TABLE {self.pick(*TABLES)} ADD extra int",
            f"SELECT has_table_privilege('{role}', '{relation}', '{self.pick('SELECT', 'UPDATE', 'SELECT WITH GRANT OPTION')}')",
            f"SELECT has_database_privilege('{role}', current_database(), '{self.pick('CREATE', 'TEMPORARY')}')")

    def probes(self, count):
        """Pairs of a user and the statements of a transaction that is rolled back."""
        for _ in range(count):
            setting = self.pick(*[""] * 8, f"SET LOCAL ROLE {self.role()}; ", "SET LOCAL row_security = off; ")
            yield self.pick(*self.users), setting + self.statement()

    def connections(self):
        yield f"REVOKE CONNECT ON DATABASE {self.database} FROM PUBLIC"
        yield f"GRANT CONNECT ON DATABASE {self.database} TO {self.role()}"
        yield f"GRANT SELECT ON public.t TO {self.role()}"
