"""The judge's class for transactions that stream: loads into an empty table, and large UPDATEs and DELETEs."""

import os
import time

from clients import NotApplied, Unknown
from sql_workloads import LEVELS, SqlClass

ROWS = 100 if os.environ.get("COTERIE_KNOB_SEED") else 10_500  # enough for a DELETE to go by range


class Streams(SqlClass):
    """Each transaction books in a ledger by how much it has changed the number of rows in a table, as its command tags
    tell. So table, index and ledger agree in every snapshot. A small work_mem makes the transactions stream."""

    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.stock, self.ledger = f"stock{self.number}", f"ledger{self.number}"
        self.committed = {}  # by transaction; None: unknown
        self.wrong = []
        self.ask(f"CREATE TABLE IF NOT EXISTS {self.stock} (id text PRIMARY KEY, shelf int, marks int)")
        self.ask(f"CREATE INDEX IF NOT EXISTS {self.stock}_shelf ON {self.stock} (shelf)")
        self.ask(f"CREATE TABLE IF NOT EXISTS {self.ledger} (who text PRIMARY KEY, change int, padding text)")
        self.totals = (f"SELECT (SELECT count(marks) FROM {self.stock}), (SELECT count(*) FROM {self.stock} WHERE shelf BETWEEN 0 AND 1),"
                       f" (SELECT coalesce(sum(change), 0) FROM {self.ledger})")

    def turn(self, sql, who, draw):
        if draw.random() < 0.2:
            self.begin(sql, "REPEATABLE READ")
            self.audit(who, *sql.execute(self.totals))
            sql.execute("COMMIT")
            return
        self.committed[who] = False
        self.begin(sql, draw.choice(LEVELS))
        sql.execute("SET LOCAL work_mem = '64kB'")
        change = self.change(sql, who, draw)
        sql.execute(f"INSERT INTO {self.ledger} VALUES (%s, %s) ON CONFLICT (who) DO UPDATE SET change = excluded.change, padding = ''",
                    (who, change))
        time.sleep(draw.choice((0, 0.3)))  # others insert and read beside its intents
        if draw.random() < 0.1:
            sql.execute("ROLLBACK")
            return
        self.committed[who] = None
        try:
            sql.execute("COMMIT")
        except (NotApplied, Unknown) as error:
            self.committed[who] = False if isinstance(error, NotApplied) else None
            raise
        self.committed[who] = True
        time.sleep(0.3)

    def change(self, sql, who, draw):
        """By how many rows it has changed the table."""
        choice = draw.random()
        if not sql.execute(f"SELECT 1 FROM {self.stock} LIMIT 1"):
            return sql.count(f"COPY {self.stock} FROM STDIN", "".join(f"{who}.{n:05}\t{n % 2}\t0\n" for n in range(ROWS)))
        if choice < 0.4:
            return sql.count(f"INSERT INTO {self.stock} VALUES ('{who}', 0, 0)")
        # A transaction block deletes so few rows by range only if it streams already.
        sql.execute(f"INSERT INTO {self.ledger} VALUES (%s, 0, repeat('x', 70000))", (who,))
        if choice < 0.5:
            sql.execute("SAVEPOINT s")
            sql.count(f"DELETE FROM {self.stock}")
            sql.execute("ROLLBACK TO s")
            return 0
        if choice < 0.6:
            sql.count(f"UPDATE {self.stock} SET shelf = 1 - shelf, marks = marks + 1")
            return 0
        if choice < 0.65:
            return -sql.count(f"DELETE FROM {self.stock} WHERE shelf + 0 = 1")
        deleted = sql.count(f"DELETE FROM {self.stock}")
        return (sql.count(f"INSERT INTO {self.stock} VALUES ('{who}', 1, 0)") if choice < 0.7 else 0) - deleted

    def audit(self, who, totals):
        if len(set(totals)) > 1:
            self.wrong.append(f"{who} has seen {totals[0]} rows, {totals[1]} index entries and {totals[2]} in the ledger")

    def judge(self):
        self.audit("the last reader", *self.ask(self.totals))
        booked = {who for (who,) in self.ask(f"SELECT who FROM {self.ledger}")}
        self.wrong += [f"transaction {who} (committed: {committed}) is {'' if who in booked else 'not '}in the ledger"
                       for who, committed in self.committed.items() if committed == (who not in booked)]
        self.ask(f"DROP TABLE IF EXISTS {self.stock}, {self.ledger}")
        return self.wrong
