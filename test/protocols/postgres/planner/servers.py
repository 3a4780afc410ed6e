"""One Coterie node and PostgreSQL, which run the same statements and count the rows that they read.

A row read is a table row or an index entry that a statement visits, whether or not it passes the conditions. Coterie's EXPLAIN ANALYZE
reports them. PostgreSQL's tuple counters do too, except for entries that an index scan rejects: for a condition on an index's last column,
it walks the whole index and counts only the matches. The pages of such a walk give a lower bound of its entries.
"""

import contextlib
import json
import os
from dataclasses import dataclass, field

from demo_cluster import DemoCluster, claim, does, wait_for

from .tables import quoted
from .wire import Session, split_values, text_arguments

FACTOR, ALLOWANCE = 3, 100
OIDS = {"boolean": 16, "bigint": 20, "smallint": 21, "int": 23, "text": 25, "float8": 701, "date": 1082, "timestamptz": 1184,
        "numeric": 1700, "uuid": 2950, "int[]": 1007, "text[]": 1009, "float8[]": 1022, "date[]": 1182, "timestamptz[]": 1185,
        "numeric[]": 1231, "uuid[]": 2951}
POSTGRES_COUNTERS = """SELECT pg_stat_get_xact_tuples_returned(oid), pg_stat_get_xact_tuples_fetched(oid),
                              pg_stat_get_xact_blocks_fetched(oid), pg_stat_get_xact_numscans(oid) FROM unnest('{{{}}}'::oid[]) oid"""
DESCENT_PAGES = 4  # an index scan may read the metapage, the root and two leaves that it hardly uses
TIMEOUT = os.environ.get("STATEMENT_TIMEOUT", "300s")  # it only ends a hang


@dataclass
class Statement:
    text: str
    ordered: bool = False
    types: list = field(default_factory=list)  # the names of its parameters' types
    executions: list = field(default_factory=lambda: [[]])  # the parameters of each
    captured: tuple | None = None  # instead of those two: the type OIDs and the arguments as a client has sent them

    def script(self, prefix=""):
        """The statements that run it in psql."""
        if not self.types:
            return [prefix + self.text]
        return [f"PREPARE p ({', '.join(self.types)}) AS {self.text}",
                *(f"{prefix}EXECUTE p ({', '.join(map(quoted, values))})" for values in self.executions), "DEALLOCATE p"]

    def __str__(self):
        return "\n".join(f"{line};" for line in self.script()) + (f" -- {self.captured}" if self.captured and self.captured[0] else "")


@dataclass
class RowsRead:
    """By PostgreSQL."""

    counted: int = 0  # by its tuple counters
    rejected: int = 0  # index entries that they leave out

    def __str__(self):
        return f"{self.counted}" + (f" and at least {self.rejected} index entries that it rejects" if self.rejected else "")


def outcome(reply, ordered):
    return reply.error or (reply.types, reply.tag, reply.rows if ordered else sorted(reply.rows))


def describe(reply, other):
    """A reply in one line, with the rows that `other` lacks."""
    if reply.error:
        return f"{reply.error} {reply.message}"
    others = set(other.rows)
    own = [values for row, values in zip(reply.rows, reply.values(), strict=True) if row not in others]
    return f"{reply.tag[:-1].decode()}, types {reply.types}, " + (f"only here: {own[:5]}" if own else f"first: {reply.values()[:8]}")


def too_many(ours, theirs):
    return ours > FACTOR * theirs + ALLOWANCE


def excess(read, counts):
    """The first execution that reads too many rows beside PostgreSQL's `counts`, and both numbers; or None."""
    for at, (ours, theirs) in enumerate(zip(read, counts, strict=True)):
        if too_many(ours, theirs.counted + theirs.rejected):
            return at, f"  Coterie reads {ours} rows, and PostgreSQL {theirs}."
    return None


class Server:
    def __init__(self, host):
        self.session = Session(host)
        self.run = self.session.run
        self.run(f"SET statement_timeout = '{TIMEOUT}'")

    @contextlib.contextmanager
    def rolled_back(self, wanted=True):
        if wanted:
            self.run("BEGIN")
        yield
        if wanted:
            self.run("ROLLBACK")

    def executions(self, statement, prefix=""):
        """A function for each execution, which returns the reply. Parameters go through the extended protocol."""
        if not statement.types and not statement.captured:
            return [lambda: self.session.query(prefix + statement.text)]
        oids, arguments = statement.captured or ([OIDS[name] for name in statement.types], map(text_arguments, statement.executions))
        prepared = self.session.prepare(prefix + statement.text, oids)
        return [lambda one=one: prepared if prepared.error else self.session.execute(one) for one in arguments]

    def replies(self, statement, prefix=""):
        replies = []
        for execute in self.executions(statement, prefix):
            with self.rolled_back(changes_rows(statement)):
                replies.append(execute())
        return replies

    def explained(self, statement, options):
        """The reply to EXPLAIN for each execution. EXPLAIN EXECUTE shows the plan that a prepared statement has cached."""
        if not statement.types:
            return self.replies(statement, f"EXPLAIN ({options}) ")
        first, *lines, last = statement.script(f"EXPLAIN ({options}) ")
        if (prepared := self.session.query(first)).error:
            return [prepared] * len(lines)
        replies = []
        for line in lines:
            with self.rolled_back(changes_rows(statement)):
                replies.append(self.session.query(line))
        self.run(last)
        return replies

    def plan(self, statement, execution):
        reply = self.explained(statement, "ANALYZE, TIMING OFF")[execution]
        reply = self.explained(statement, "COSTS")[execution] if reply.error else reply
        return "\n".join(f"    {row[0]}" for row in reply.values()) or f"    {reply.error} {reply.message}"


def changes_rows(statement):
    return any(word in statement.text.upper() for word in ("UPDATE ", "DELETE ", "INSERT "))


class Coterie(Server):
    def rows_read(self, statement):
        """For each execution; infinite if it fails."""
        return [float("inf") if reply.error else json.loads(reply.values()[0][0])[0]["Rows Read"]
                for reply in self.explained(statement, "ANALYZE, TIMING OFF, FORMAT JSON")]


class Postgres(Server):
    def __init__(self, host):
        super().__init__(host)
        # Autovacuum would change plans and counts at moments of its own.
        self.run("ALTER SYSTEM SET autovacuum = off")
        self.run("SELECT pg_reload_conf(); SET max_parallel_workers_per_gather = 0; SET jit = off")
        self.counters, self.entries_per_page = "", []

    def analyze(self):
        self.run("VACUUM ANALYZE " + ", ".join(row[0] for row in self.run("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")))
        relations = self.run("SELECT oid, CASE relkind WHEN 'i' THEN reltuples::int / relpages ELSE 0 END FROM pg_class "
                             "WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'i')")
        self.counters = POSTGRES_COUNTERS.format(",".join(oid for oid, _ in relations))
        self.entries_per_page = [int(entries) for _, entries in relations]

    def _read_since(self, before, writes):
        read = RowsRead()
        for old, new, entries in zip(before, self.session.query(self.counters).rows, self.entries_per_page, strict=True):
            if old != new:
                returned, fetched, pages, scans = (int(b) - int(a) for a, b in zip(split_values(old)[0], split_values(new)[0], strict=True))
                read.counted += returned + fetched
                if not writes:  # a write also reads the pages that it inserts into
                    read.rejected += max(0, (pages - DESCENT_PAGES * max(scans, 1)) * entries - returned)
        return read

    def counted(self, statement):
        """The reply and the rows read for each execution. The counters are flushed only between transactions."""
        results = []
        for execute in self.executions(statement):
            with self.rolled_back():
                before, reply = self.session.query(self.counters).rows, execute()
                results.append((reply, RowsRead() if reply.error else self._read_since(before, changes_rows(statement))))
        return results


class Servers:
    """`knob_seed` other than 0 makes Coterie's batches and pages tiny."""

    def __init__(self, knob_seed=0, **options):
        self.demo = DemoCluster(nodes=1, environment={"COTERIE_KNOB_SEED": str(knob_seed)} if knob_seed else None, **options)

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            host = stack.enter_context(self.demo).nodes["n1"]["address"]
            self.ours, self.theirs = wait_for("SQL is served", lambda: Coterie(host)), Postgres(os.environ["PGHOST"])
            stack.callback(self.ours.session.close)
            stack.callback(self.theirs.session.close)
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *error):
        return self.stack.__exit__(*error)

    def tell_logs(self):
        self.demo.tell_logs()

    def load(self, statements):
        """Replaces all tables, and analyzes the new ones."""
        for server in (self.theirs, self.ours):
            for (table,) in server.run("SELECT tablename FROM pg_tables WHERE schemaname = 'public'"):
                server.run(f"DROP TABLE {table} CASCADE")
            for text in statements:
                server.run(text)
        self.theirs.analyze()
        self.ours.run("ANALYZE")

    def split(self, size, shards):
        """Splits shards that are larger than `size`, until there are that many."""
        def listed():
            return json.loads(does(self.demo, "shard", "list", "postgres", "--output", "json"))["shards"]
        does(self.demo, "shard", "limit", "postgres", "--split-bytes", size, "--merge", "no")
        wait_for(f"there are {shards} shards", lambda: len(listed()) >= shards, evidence=listed)
        does(self.demo, "shard", "limit", "postgres", "--split-bytes", "0")

    def plans(self, statement, execution):
        return f"  Coterie:\n{self.ours.plan(statement, execution)}\n  PostgreSQL:\n{self.theirs.plan(statement, execution)}"

    def difference(self, statement, expected):
        """The first execution whose result is not the expected one, and how they differ; or None."""
        for at, (ours, theirs) in enumerate(zip(self.ours.replies(statement), expected, strict=True)):
            if outcome(ours, statement.ordered) != outcome(theirs, statement.ordered):
                return at, f"  Coterie:    {describe(ours, theirs)}\n  PostgreSQL: {describe(theirs, ours)}"
        return None

    def problems(self, statement):
        """Reports of a different result and of too many rows read."""
        replies, counts = zip(*self.theirs.counted(statement), strict=True)
        claim(not any(reply.error for reply in replies), f"PostgreSQL runs {statement}", *(reply.message for reply in replies))
        return [found and f"{statement}\n{found[1]}\n{self.plans(statement, found[0])}"
                for found in (self.difference(statement, replies), excess(self.ours.rows_read(statement), counts))]
