"""The judge's classes for what SQL guarantees: row locks, triggers, foreign keys and backups."""

import shutil
import time

import checkers
from clients import NotApplied, Sql, Unknown
from workload import Class, retry

LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
ACCOUNTS, BALANCE = 8, 100


class SqlClass(Class):
    """Each client repeats `turn`, one transaction after another, until the round stops."""

    def ask(self, text, *values, database="postgres"):
        sql = Sql(next(iter(self.demo.nodes.values()))["address"], database)
        (rows,) = retry(lambda: sql.transact((text, values)))
        sql.close()
        return rows

    def work(self, name, host, draw):
        sql, number = Sql(host), 0
        while not self.stopping.is_set():
            number += 1
            try:
                self.turn(sql, f"{self.number}.{name}.{number}", draw)
                with self.lock:
                    self.operations += 1
            except (NotApplied, Unknown):
                pass
            time.sleep(0.02)
        sql.close()

    @staticmethod
    def begin(sql, level):
        sql.execute(f"BEGIN ISOLATION LEVEL {level}; SET LOCAL lock_timeout = '3s'")


class RowLocks(SqlClass):
    """A ticket gets the next number while its counter is locked. The counter's row is never written, so only the lock helps."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.holds = []
        self.ask("CREATE TABLE IF NOT EXISTS counters (id int PRIMARY KEY)")
        self.ask("CREATE TABLE IF NOT EXISTS tickets (counter int, number int, who text, PRIMARY KEY (counter, number, who))")
        self.ask("INSERT INTO counters VALUES (%s) ON CONFLICT DO NOTHING", self.number)

    def turn(self, sql, who, draw):
        self.begin(sql, "READ COMMITTED")
        sql.execute("SELECT id FROM counters WHERE id = %s FOR UPDATE", (self.number,))
        granted = time.monotonic()
        ((count,),) = sql.execute("SELECT count(*) FROM tickets WHERE counter = %s", (self.number,))
        time.sleep(draw.choice((0, 0.02, 0.1, 0.5)))
        if draw.random() < 0.8:
            sql.execute("INSERT INTO tickets VALUES (%s, %s, %s)", (self.number, count, who))
        hold = checkers.Hold(granted, time.monotonic(), f"counter {self.number}", who)
        sql.execute("COMMIT")
        with self.lock:
            self.holds.append(hold)

    def judge(self):
        twice = self.ask("SELECT number FROM tickets WHERE counter = %s GROUP BY number HAVING count(*) > 1", self.number)
        return checkers.exclusion(self.holds) + [f"ticket {number} of counter {self.number} was given twice" for (number,) in twice]


class Audits(SqlClass):
    """Triggers log each entry, one at once and one at the commit. Some entries are rolled back, to a savepoint or by an exception
    handler, and some transactions flush their writes before that. Schema changes revoke the leases on the catalog meanwhile."""

    SCHEMA = """
        CREATE TABLE IF NOT EXISTS entries (round int, who text, part text, padding text, PRIMARY KEY (round, who, part));
        CREATE TABLE IF NOT EXISTS audit (round int, who text, part text, source text);
        CREATE OR REPLACE FUNCTION log_entry() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN INSERT INTO audit VALUES (NEW.round, NEW.who, NEW.part, TG_NAME); RETURN NEW; END $$;
        CREATE OR REPLACE FUNCTION give_up(int, text, text) RETURNS void LANGUAGE plpgsql AS $$
            BEGIN INSERT INTO entries VALUES ($1, $2, 'handled', $3); RAISE EXCEPTION 'given up';
            EXCEPTION WHEN raise_exception THEN NULL; END $$;
        CREATE OR REPLACE TRIGGER at_once AFTER INSERT ON entries FOR EACH ROW EXECUTE FUNCTION log_entry();
        DROP TRIGGER IF EXISTS at_commit ON entries;
        CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON entries INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION log_entry();
        SELECT 1"""
    INSERT = "INSERT INTO entries VALUES (%s, %s, %s, %s)"

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.committed = {}  # by transaction; None: unknown
        self.ask(self.SCHEMA)

    def turn(self, sql, who, draw):
        if draw.random() < 0.01:
            sql.execute("COMMENT ON FUNCTION give_up IS %s", (who,))
        self.committed[who] = False
        padding = "x" * (70_000 if draw.random() < 0.2 else 1)
        self.begin(sql, draw.choice(LEVELS))
        sql.execute("SET LOCAL work_mem = '64kB'")
        sql.execute(self.INSERT, (self.number, who, "kept", ""))
        if draw.random() < 0.5:
            sql.execute("SAVEPOINT s")
            sql.execute(self.INSERT, (self.number, who, "rolled back", padding))
            sql.execute("ROLLBACK TO s")
        if draw.random() < 0.5:
            sql.execute("SELECT give_up(%s, %s, %s)", (self.number, who, padding))
        if draw.random() < 0.1:
            sql.execute("ROLLBACK")
            return
        self.committed[who] = None
        try:
            sql.execute("COMMIT")
        except NotApplied:
            self.committed[who] = False
            raise
        self.committed[who] = True

    def judge(self):
        found = {who: [] for who in self.committed}
        for who, part, source in self.ask("SELECT who, part, 'entry' FROM entries WHERE round = %s UNION ALL "
                                          "SELECT who, part, source FROM audit WHERE round = %s", self.number, self.number):
            found[who].append((part, source))
        whole = [("kept", "at_commit"), ("kept", "at_once"), ("kept", "entry")]
        allowed = {True: [whole], False: [[]], None: [whole, []]}
        return [f"transaction {who} (committed: {committed}) has left {sorted(found[who])}"
                for who, committed in self.committed.items() if sorted(found[who]) not in allowed[committed]]


class ForeignKeys(SqlClass):
    """All clients go for the newest parent: some give it a child, some delete it. No id is used twice, so an orphan stays one."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.newest = ""
        self.ask("CREATE TABLE IF NOT EXISTS parents (id text PRIMARY KEY)")
        self.ask("CREATE TABLE IF NOT EXISTS children (id text PRIMARY KEY, parent text REFERENCES parents ON DELETE CASCADE)")
        self.ask("CREATE INDEX IF NOT EXISTS children_by_parent ON children (parent)")

    def turn(self, sql, who, draw):
        parent, choice = self.newest, draw.random()
        self.begin(sql, draw.choice(LEVELS))
        exists = sql.execute("SELECT id FROM parents WHERE id = %s", (parent,))
        time.sleep(draw.choice((0, 0.05)))  # others commit behind this one's snapshot
        if not exists:
            sql.execute("INSERT INTO parents VALUES (%s)", (who,))
        elif choice < 0.6:
            sql.execute("INSERT INTO children VALUES (%s, %s)", (who, parent))
        else:
            sql.execute("DELETE FROM parents WHERE id = %s", (parent,))
        time.sleep(draw.choice((0, 0.05, 0.3)))
        sql.execute("COMMIT")
        if not exists:
            self.newest = who

    def judge(self):
        parents = {parent for (parent,) in self.ask("SELECT id FROM parents")}
        children = self.ask("SELECT id, parent FROM children WHERE id LIKE %s", f"{self.number}.%")
        return [f"child {child} has outlived its parent {parent}" for child, parent in children if parent not in parents]


class Backups(SqlClass):
    """Transfers keep the sum of all accounts. One backup is taken in each round; trouble may make it fail, but not lie."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.directory, self.due = self.demo.path / f"backup-{self.number}", time.monotonic() + self.random.uniform(1, 6)
        self.complete = False
        self.ask("CREATE TABLE IF NOT EXISTS accounts (id int PRIMARY KEY, balance int)")
        self.ask("INSERT INTO accounts SELECT id, %s FROM generate_series(1, %s) id ON CONFLICT DO NOTHING", BALANCE, ACCOUNTS)

    def turn(self, sql, who, draw):
        with self.lock:
            due = self.due is not None and time.monotonic() > self.due
            if due:
                self.due = None
        if due:
            self.complete = self.demo.coterie("backup", "create", self.directory, "--keyspace", "postgres").code == 0
        self.begin(sql, draw.choice(LEVELS))
        amount = draw.randrange(-9, 10)
        for account, change in zip(sorted(draw.sample(range(1, ACCOUNTS + 1), 2)), (amount, -amount), strict=True):
            sql.execute("UPDATE accounts SET balance = balance + %s WHERE id = %s", (change, account))
        sql.execute("COMMIT")
        time.sleep(0.05)

    def judge(self):
        violations = self.sum_in("postgres")
        self.undecided = int(not self.complete)
        if self.complete:
            copy = f"restored{self.number}"
            restored = self.demo.coterie("backup", "restore", self.directory, "--keyspace", "postgres", "--as", copy)
            violations += self.sum_in(copy) if restored.code == 0 else [f"a complete backup does not restore: {restored}"]
            self.demo.coterie("keyspace", "drop", copy, "--yes")
        shutil.rmtree(self.directory, ignore_errors=True)
        return violations

    def sum_in(self, database):
        ((count, total),) = self.ask("SELECT count(*), sum(balance) FROM accounts", database=database)
        return [] if (count, total) == (ACCOUNTS, ACCOUNTS * BALANCE) else [f"{database} has {total} in {count} accounts"]
