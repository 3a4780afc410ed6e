#!/usr/bin/env python3
"""Drawn UPDATEs and DELETEs give PostgreSQL's results while tiny knobs make them large: they delete by range and lock pages.

ROUNDS sets the number of tables for each of two nodes, and SEED the first seed.
"""

import os
import random

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql_range_deletes import LEVELS, STREAM, active_version
from protocols.postgres.sql_peer import Pair, answer, connect, run_beside_postgres

ROUNDS, SEED = int(os.environ.get("ROUNDS", "40")), int(os.environ.get("SEED", "1"))
ROWS = 120
AUDIT = ("CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO log VALUES (TG_OP); RETURN NULL; END $$",
         "CREATE FUNCTION wipe() RETURNS bigint LANGUAGE plpgsql AS $$ DECLARE n bigint; BEGIN DELETE FROM item; "
         "GET DIAGNOSTICS n = ROW_COUNT; RETURN n; END $$")
FEATURES = (
    "CREATE INDEX ON item (code)",
    "CREATE UNIQUE INDEX ON item (id, code)",
    "CREATE INDEX ON item (lower(note)) WHERE code > 3",
    "CREATE INDEX ON item USING gin ((ARRAY[code, id]))",
    "CREATE TABLE part (item int REFERENCES item ON DELETE CASCADE ON UPDATE CASCADE); INSERT INTO part SELECT id FROM item WHERE code = 1",
    "CREATE TABLE part2 (item int REFERENCES item); INSERT INTO part2 VALUES (100)",
    "ALTER TABLE item ADD FOREIGN KEY (code) REFERENCES kind",
    "CREATE TRIGGER each_row AFTER UPDATE OR DELETE ON item FOR EACH ROW EXECUTE FUNCTION audit()",
    "CREATE TRIGGER once AFTER UPDATE OR DELETE ON item EXECUTE FUNCTION audit()",
    "ALTER TABLE item ADD CHECK (code < 12 OR id < 90)",
    "UPDATE item SET note = repeat('x', 5000000) WHERE id = 60",
)
READS = ("SELECT id, code, left(note, 20), length(note) FROM item", "SELECT count(*), sum(id) FROM item WHERE code BETWEEN 2 AND 6",
         "SELECT id FROM item ORDER BY id DESC LIMIT 3", "SELECT id FROM item WHERE id IN (5, 50, 100)",
         "SELECT count(*) FROM item WHERE ARRAY[code, id] @> ARRAY[3]", "SELECT what, count(*) FROM log GROUP BY what")


class Script:
    """Runs drawn statements on both servers: transactions in one session, and single statements beside them in another."""

    def __init__(self, pair, draw):
        self.pair, self.draw, self.fresh, self.past, self.levels = pair, draw, 0, [], LEVELS
        self.others = connect(pair.host), connect(os.environ["PGHOST"])

    def run(self, text):
        self.past.append(text)
        succeeded = self.pair.compare(text, ordered=False)
        self.pair.claim_equal("\n".join(self.past))
        return succeeded

    def run_beside(self, text):
        self.past.append(f"(beside) {text}")
        ours, theirs = (answer(other, text) for other in self.others)
        claim(ours == theirs, "\n".join(self.past), ours, theirs)

    def insert(self):
        """Of a key that no other statement writes."""
        self.fresh += 1
        return f"INSERT INTO item VALUES ({-self.fresh}, {self.draw.randrange(10)}, 'new')"

    def condition(self):
        low, high = self.draw.randrange(-5, 50), self.draw.randrange(70, ROWS + 9)
        text = self.draw.choice((
            "", "", "", f"id > {low}", f"id >= {low} AND id < {high}", f"id <= {high}", f"id < {low} OR id > {high}", "code < 7",
            f"id BETWEEN {low} AND {high} AND code <> 3", f"id > {low}.5", "false", "id > NULL", "mod(id, 3) > 0", "lower(note) LIKE 'n%'",
            "current_user = 'nobody'", "(SELECT count(*) FROM kind) = 0", f"id > {low} AND id > {high}",
            "code IN (SELECT id FROM kind WHERE id < 8)"))
        return text and f"WHERE {text}"

    def write(self):
        where, one = self.condition(), self.draw.randrange(1, ROWS)
        return self.draw.choice((
            *[f"DELETE FROM item {where}"] * 5, f"DELETE FROM items {where}", f"DELETE FROM item {where} RETURNING id, code",
            f"WITH gone AS (DELETE FROM item {where}) SELECT count(*), sum(code) FROM item", "SELECT wipe(), (SELECT count(*) FROM item)",
            f"UPDATE item SET code = code + 1 {where}", f"UPDATE item SET note = left(note, 9) || '!' {where} RETURNING id",
            f"UPDATE item SET id = id + {1000 << len(self.past) % 20} {where or 'WHERE id > 0'}",
            f"DO $$ BEGIN DELETE FROM item {where}; RAISE 'back'; EXCEPTION WHEN raise_exception THEN NULL; END $$",
            f"INSERT INTO item VALUES ({one}, 1, 'again') ON CONFLICT (id) DO UPDATE SET note = 'twice'",
            f"INSERT INTO item SELECT g, mod(g, 10), 'Note' FROM generate_series(1, {ROWS}) g ON CONFLICT DO NOTHING"))

    def block(self):
        level, savepoints = self.draw.choice(self.levels), 0
        self.run(f"BEGIN ISOLATION LEVEL {level}")
        if self.draw.random() < 0.8:
            self.run(STREAM)
        self.run(f"DECLARE old CURSOR FOR {READS[0]}")
        for _ in range(self.draw.randrange(1, 9)):
            choice = self.draw.random()
            if choice < 0.2:
                savepoints += self.run(f"SAVEPOINT s{savepoints}")
            elif choice < 0.35 and savepoints:
                savepoints = self.draw.randrange(savepoints) + 1
                self.run(f"ROLLBACK TO s{savepoints - 1}")
            elif choice < 0.5 and level != "SERIALIZABLE":
                self.run_beside(self.insert())
                self.run_beside(READS[1])
            else:
                self.run(self.write())
            self.run(self.draw.choice(READS))
        self.run("FETCH ALL old")
        self.run(self.draw.choice(("COMMIT", "COMMIT", "ROLLBACK")))

    def table(self):
        self.past = []
        self.run("DROP TABLE IF EXISTS item, part, part2 CASCADE; DELETE FROM log")
        self.run(f"CREATE TABLE item (id int PRIMARY KEY, code int, note text); CREATE VIEW items AS SELECT * FROM item WHERE id <> 33;"
                 f"INSERT INTO item SELECT g, mod(g, 10), 'Note' FROM generate_series(1, {ROWS}) g")
        for feature in self.draw.sample(FEATURES, self.draw.choice((0, 0, 1, 1, 2, 3))):
            self.run(feature)
        # At repeatable read, a block that streams cannot change rows that are referenced.
        self.levels = LEVELS[::2] if any("REFERENCES item" in text for text in self.past) else LEVELS
        for _ in range(4):
            if self.draw.random() < 0.5:
                self.block()
            else:
                self.run(f"SET default_transaction_isolation = '{self.draw.choice(LEVELS).lower()}'")
                self.run(self.write())
            for read in READS[:2]:
                self.run(read)
            self.run(f"INSERT INTO item SELECT g, mod(g, 10), 'Note' FROM generate_series(1, {ROWS}) g ON CONFLICT DO NOTHING")


def results_are_postgresqls():
    for seed in (SEED, SEED + 1):
        with Pair(knob_seed=seed) as pair:
            wait_for("format version 11", lambda pair=pair: active_version(pair.demo) >= 11)
            pair.theirs.cursor().execute("DROP SCHEMA public CASCADE; CREATE SCHEMA public")
            pair.prepare("CREATE TABLE log (what text)", "CREATE TABLE padding (words text)", "CREATE TABLE kind (id int PRIMARY KEY)",
                         "INSERT INTO kind SELECT generate_series(0, 30)", *AUDIT)
            script = Script(pair, random.Random(seed))
            for _ in range(ROUNDS):
                script.table()
            print(f"seed {seed}: {pair.count} statements are equal", flush=True)


if __name__ == "__main__":
    run_beside_postgres()
    main(results_are_postgresqls)
