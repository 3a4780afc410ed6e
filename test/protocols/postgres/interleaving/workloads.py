"""The tables and statements from which interleavings are drawn, and the invariants that PostgreSQL keeps for them.

In a statement, <a|b> is one of its alternatives, $k and $j are small keys, and $n is a number that no other step has. No statement changes
the unique keys of several rows, because its result would depend on their physical order."""

import re
from collections.abc import Callable
from dataclasses import dataclass

LOCK = "FOR <UPDATE|UPDATE|NO KEY UPDATE|SHARE|KEY SHARE><|||| NOWAIT| SKIP LOCKED>"


@dataclass
class Workload:
    name: str
    tables: list
    schema: str  # runs once in each database
    reset: str
    statements: list
    invariants: dict  # the queries that must return true at the end
    check_history: Callable = lambda transactions, tables: ""  # returns the invariant that is broken


ROWS = Workload(
    name="rows",
    tables=["item"],
    schema="CREATE TABLE item (id int PRIMARY KEY, code int UNIQUE, n int)",
    reset="DELETE FROM item; INSERT INTO item VALUES (1, 1, 0), (2, 2, 0)",
    statements=[
        "SELECT * FROM item<| WHERE id = $k| WHERE code = $k>",
        f"SELECT * FROM item WHERE <id|code> = $k<| AND n = 0> {LOCK}",
        "UPDATE item SET n = n + $n WHERE <id|code> = $k<| AND n = 0><| RETURNING *>",
        "UPDATE item SET n = n + $n WHERE id BETWEEN 1 AND 999<| AND n = 0>",
        "UPDATE item SET <id|id|code> = <$j|$n> WHERE <id|code> = $k",
        "UPDATE item a SET n = b.n + $n FROM item b WHERE a.code = $k AND b.id = <$j|a.id> AND a.n = b.n",
        "DELETE FROM item WHERE <id|code> = $k<| AND n = 0><| RETURNING *>",
        "INSERT INTO item VALUES (<$k, $n|$n, $k|3, 3>, $n)<| ON CONFLICT DO NOTHING>",
        "INSERT INTO item VALUES ($k, $n, $n) ON CONFLICT (id) DO UPDATE SET n = item.n + excluded.n<| WHERE item.n = 0> RETURNING *",
        "INSERT INTO item VALUES ($n, $k, $n) ON CONFLICT (code) DO <NOTHING|UPDATE SET n = item.n + excluded.n>",
        "MERGE INTO item USING (VALUES ($k)) s (k) ON <id|code> = k WHEN MATCHED<| AND n = 0> THEN <DELETE|UPDATE SET n = n + $n>"
        "<| WHEN NOT MATCHED THEN INSERT VALUES ($n, $n, $n)>",
    ],
    invariants={"the index agrees with the table": "SELECT (SELECT array_agg(code ORDER BY id) FROM item WHERE id + n > 0) "
                                                   "IS NOT DISTINCT FROM (SELECT array_agg(code ORDER BY id) FROM item WHERE code > 0)"})

FOREIGN_KEYS = Workload(
    name="foreign keys",
    tables=["parent", "child", "pin"],
    schema="CREATE TABLE parent (id int PRIMARY KEY, n int); "
           "CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent ON UPDATE CASCADE ON DELETE CASCADE); "
           "CREATE INDEX ON child (parent); "
           "CREATE TABLE pin (id int PRIMARY KEY, parent int REFERENCES parent ON UPDATE SET NULL)",
    reset="DELETE FROM pin; DELETE FROM child; DELETE FROM parent; "
          "INSERT INTO parent VALUES (1, 0), (2, 0); INSERT INTO child VALUES (1, 1), (2, 2); INSERT INTO pin VALUES (1, 2)",
    statements=[
        "INSERT INTO <child|pin> VALUES ($n, $k)",
        "UPDATE <child|child|pin> SET id = $n WHERE id = $k",
        "UPDATE <child|pin> SET parent = $j WHERE id = $k",
        "DELETE FROM <child|pin> WHERE id = $k",
        "INSERT INTO parent VALUES ($k, $n) ON CONFLICT (id) DO <NOTHING|UPDATE SET n = $n>",
        "UPDATE parent SET <id = 3|id = $n|n = n + $n> WHERE id = $k",
        "DELETE FROM parent WHERE id = $k",
        "DELETE FROM parent WHERE id = $k",
        "SELECT * FROM child JOIN parent p ON p.id = parent WHERE child.id = $k<| FOR UPDATE OF child| FOR SHARE OF p>",
    ],
    invariants={"no row is an orphan": "SELECT count(parent) = 0 FROM (TABLE child UNION ALL TABLE pin) c "
                                       "WHERE parent NOT IN (SELECT id FROM parent)"})

# The advisory lock stops a reader between the two tables until a transfer has ended.
PAUSED_TOTAL = ("SELECT (SELECT sum(amount) FROM checking) + length(pg_advisory_xact_lock_shared(1)::text) "
                "+ (SELECT sum(amount) FROM savings) = 0")
TOTAL = "SELECT (SELECT sum(amount) FROM checking) + (SELECT sum(amount) FROM savings) = 0"
TRANSFER = ("UPDATE checking SET amount = amount - $n WHERE owner = <1|1|2>; "
            "UPDATE savings SET amount = amount + $n WHERE owner = <1|1|2>")


def check_totals(transactions, _):
    totals = [outcome for one in transactions for step, outcome in one.outcomes.items() if step.text in (TOTAL, PAUSED_TOTAL)]
    return "" if all(total.error or total.results[0][1] == [("t",)] for total in totals) else "each statement sees a total of 0"


TRANSFERS = Workload(
    name="transfers",
    tables=["checking", "savings"],
    schema="CREATE TABLE checking (id int PRIMARY KEY, owner int, amount int); "
           "CREATE TABLE savings (owner int, region int, amount int) PARTITION BY LIST (region); "
           "CREATE TABLE east PARTITION OF savings FOR VALUES IN (0); CREATE TABLE west PARTITION OF savings FOR VALUES IN (1)",
    reset="DELETE FROM checking; DELETE FROM savings; "
          "INSERT INTO checking VALUES (1, 1, 0), (2, 2, 0); INSERT INTO savings VALUES (1, 0, 0), (2, 1, 0)",
    statements=[
        TRANSFER,
        f"SELECT pg_advisory_xact_lock(1); {TRANSFER}",
        f"SELECT pg_advisory_xact_lock(1); {TRANSFER}",
        TOTAL,
        PAUSED_TOTAL,
        PAUSED_TOTAL,
        "SELECT * FROM <checking|savings>",
        "UPDATE <checking SET id = $n|savings SET region = 1 - region> WHERE owner = $k",
    ],
    invariants={"the total is 0": TOTAL},
    check_history=check_totals)


def surviving_steps(transaction):
    """The steps whose effects the transaction committed."""
    steps, savepoints = [], []
    for step, outcome in transaction.outcomes.items():
        if outcome.error:
            continue
        if step.text.startswith("SAVEPOINT"):
            savepoints.append(len(steps))
        elif step.text.startswith("ROLLBACK TO"):
            del steps[savepoints[-1]:]
        elif step.text.startswith("RELEASE"):
            savepoints.pop()
        else:
            steps.append(step)
    return steps if transaction.committed() else []


def check_entries(transactions, tables):
    """Of two transactions that one step released, either may have been first."""
    required, allowed, truncated = set(), set(), 0
    for transaction in transactions:
        for step in surviving_steps(transaction):
            if inserted := re.match(r"INSERT INTO entry \(id, v\) VALUES \((\d+)", step.text):
                allowed.add(inserted[1])
                if truncated != transaction.ended:
                    required.add(inserted[1])
            # A copy has only the rows of its snapshot, which above read committed may be older than the lock.
            elif "TRUNCATE" in step.text or "TABLE old" in step.text and transaction.level != "read committed":
                required, truncated = set(), transaction.ended
    found = {row[0] for row in tables["entry"]} - {"1", "2"}
    if not found <= allowed:
        return "no row of a failed transaction exists"
    return "" if required <= found else "no committed row is lost"


CHANGES = [
    "ALTER TABLE entry ALTER v SET NOT NULL",
    "ALTER TABLE entry ALTER v <DROP NOT NULL|TYPE bigint>",
    "ALTER TABLE entry ADD CONSTRAINT positive CHECK (v = abs(v))",
    "ALTER TABLE entry ADD CONSTRAINT known FOREIGN KEY (v) REFERENCES kind",
    "ALTER TABLE <entry|kind> ADD c$n int DEFAULT $n",
    "CREATE <INDEX plain|UNIQUE INDEX single> ON entry (v)",
    "ALTER TABLE entry ADD w bigint; UPDATE entry SET w = v; ALTER TABLE entry DROP v; ALTER TABLE entry RENAME w TO v",
    "ALTER TABLE entry RENAME TO old; CREATE TABLE entry (id int CONSTRAINT key$n PRIMARY KEY, v int); "
    "INSERT INTO entry SELECT id, v FROM old; DROP TABLE old",
    "TRUNCATE entry",
]
WRITES = [
    "INSERT INTO entry (id, v) VALUES ($n, <$k|3|NULL|-1>)",
    "INSERT INTO entry (id, v) VALUES ($n, <$k|3|NULL|-1>)",
    "UPDATE entry SET v = <$j|3|NULL|-1> WHERE id = $k",
    "<INSERT INTO kind VALUES ($n)|DELETE FROM kind WHERE id = 3|DELETE FROM entry WHERE id = $k>",
    "SELECT * FROM entry<| WHERE v = $k>",
]


def holds_if_defined(name, condition):
    return f"SELECT {condition} OR NOT EXISTS (SELECT FROM pg_constraint WHERE conname = '{name}') FROM entry"


SCHEMA_CHANGES = Workload(
    name="schema changes",
    tables=["entry", "kind"],
    schema="",
    reset="DROP TABLE IF EXISTS entry, kind; CREATE TABLE entry (id int PRIMARY KEY, v int); CREATE TABLE kind (id int PRIMARY KEY); "
          "INSERT INTO entry VALUES (1, 1), (2, 2); INSERT INTO kind VALUES (1), (2), (3)",
    statements=[*CHANGES * 2, *(f"DO 'BEGIN {change}; END'" for change in CHANGES), *WRITES * 9,
                *["DO 'BEGIN LOCK entry IN <SHARE|EXCLUSIVE|ACCESS EXCLUSIVE> MODE; END'"] * 2],
    invariants={
        "NOT NULL holds": "SELECT count(*) = count(v) OR NOT (SELECT attnotnull FROM pg_attribute "
                          "WHERE attrelid = 'entry'::regclass AND attname = 'v') FROM entry",
        "the check holds": holds_if_defined("positive", "count(*) FILTER (WHERE v < 0) = 0"),
        "the foreign key holds": holds_if_defined("known", "count(*) FILTER (WHERE v NOT IN (SELECT id FROM kind)) = 0"),
        "the unique index holds": "SELECT count(v) = count(DISTINCT v) OR to_regclass('single') IS NULL FROM entry",
        "the index agrees with the table": "SELECT count(v + id) = (SELECT count(*) FROM entry WHERE v IN (-1, 1, 2, 3)) FROM entry",
    },
    check_history=check_entries)

WORKLOADS = [ROWS, FOREIGN_KEYS, TRANSFERS, SCHEMA_CHANGES]
