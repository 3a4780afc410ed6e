#!/usr/bin/env python3
"""Lookups, foreign keys and cascades read their keys as lists, and a transaction may refer to any number of parents."""

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_sessions import refusal
from protocols.postgres.e2e_sql_sizes import Client
from resources.workloads import Node

LEVELS = ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")
BEYOND_EXACT_LOCKS = 132_000


def connect(demo, node="n1", work_mem="1MB"):
    wait_for("SQL is served", lambda: not refusal(demo))
    return Client(demo, node, work_mem)


def fill(client, table, columns, values, rows):
    client.expect(f"CREATE TABLE {table} ({columns})", "CREATE TABLE")
    client.expect(f"INSERT INTO {table} SELECT {values} FROM generate_series(1, {rows}) g", f"INSERT 0 {rows}")


def reads_at_most(demo, client, most, text, wanted):
    """The counter includes the background's requests, so the lowest of a few attempts counts."""
    def reads():
        return Node(demo).metric('coterie_transaction_requests_total{kind="read"}')

    for level in LEVELS:
        seen = []
        while len(seen) < 10 and (not seen or seen[-1] > most):
            client.expect(f"BEGIN ISOLATION LEVEL {level}; SELECT 1", [(1,)])
            before = reads()
            client.expect(text, wanted)
            seen.append(reads() - before)
            client.expect("ROLLBACK", "ROLLBACK")
        claim(seen[-1] <= most, f"{text} takes at most {most} read requests at {level}", seen)


def a_thousand_keys_take_few_requests(demo):
    one = connect(demo)
    fill(one, "orders", "id int PRIMARY KEY", "g", 2000)
    fill(one, "line", "id int PRIMARY KEY, o int REFERENCES orders ON DELETE CASCADE, n int", "g, 1001 - g, 2", 1000)
    fill(one, "bill", "id int PRIMARY KEY, o int REFERENCES orders DEFERRABLE", "g, 2000", 1)
    one.expect("CREATE INDEX ON line (o); CREATE INDEX ON bill (o); ANALYZE; SET enable_seqscan = off", "SET")
    reads_at_most(demo, one, 12, "SELECT sum(n) FROM line WHERE o > 0", [(2000,)])
    reads_at_most(demo, one, 12, "INSERT INTO bill SELECT g + 1, g FROM generate_series(1, 1000) g", "INSERT 0 1000")
    reads_at_most(demo, one, 60, "DELETE FROM orders WHERE id <= 1000; SELECT count(*) FROM line", [(0,)])
    deferred = "SET CONSTRAINTS ALL DEFERRED; INSERT INTO bill SELECT g, g FROM generate_series(3001, 4000) g; " \
               "INSERT INTO orders SELECT generate_series(3001, {}); SET CONSTRAINTS ALL IMMEDIATE"
    reads_at_most(demo, one, 40, deferred.format(4000), "SET CONSTRAINTS")
    one.expect(deferred.format(3999), "23503")
    one.expect("DELETE FROM orders WHERE id > 1900", "23503")


def a_delete_of_many_parents_acts_on_keys_of_any_type(demo):
    one = connect(demo)
    labels = ", ".join(f"'{n}'" for n in range(1, 31))
    one.expect(f"CREATE EXTENSION citext; CREATE TYPE label AS ENUM ({labels}); CREATE TYPE pair AS (a int, b int); "
               "CREATE DOMAIN small AS int CHECK (VALUE < 21); CREATE DOMAIN ints AS int[]", "CREATE DOMAIN")
    kinds = [("bigint", "smallint", "g", "g"), ("numeric", "int", "g", "g"), ("text", "varchar(9)", "g", "g"),
             ("char(4)", "char(6)", "g", "g"), ("citext", "citext", "'a' || g", "'A' || g"), ("int", "small", "g", "g"),
             *((name, name, value, value) for name, value in
               (("label", "g::text::label"), ("pair", "(g, g)::pair"), ("int[]", "ARRAY[g]"), ("ints", "ARRAY[g]")))]
    for number, (parent_type, child_type, parent_value, child_value) in enumerate(kinds):
        parent = f"p{number}"
        fill(one, parent, f"n int PRIMARY KEY, k {parent_type} UNIQUE", f"g, {parent_value}", 30)
        for action, wanted in (("CASCADE", [(5, 5)]), ("SET NULL", [(20, 5)]), ("RESTRICT", "23503"), ("NO ACTION", "23503")):
            fill(one, "c", f"k {child_type} REFERENCES {parent} (k) ON DELETE {action}", child_value, 20)
            for level in LEVELS:
                one.expect(f"BEGIN ISOLATION LEVEL {level}; DELETE FROM {parent} WHERE n > 20", "DELETE 10")
                one.expect(f"DELETE FROM {parent} WHERE n > 5; SELECT count(*), count(k) FROM c", wanted)
                one.expect("ROLLBACK", "ROLLBACK")
            one.expect("DROP TABLE c", "DROP TABLE")


def a_short_list_conflicts_only_on_its_keys(demo):
    one, other = connect(demo), connect(demo)
    fill(one, "stock", "id int PRIMARY KEY, n int", "g, 0", 100)
    even = ", ".join(map(str, range(2, 60, 2)))
    for changed, wanted in ((31, "COMMIT"), (30, "40001")):
        one.expect(f"SET enable_seqscan = off; BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT sum(n) FROM stock WHERE id IN ({even})", [(0,)])
        other.expect("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT n FROM stock WHERE id = 100; "
                     f"UPDATE stock SET n = 1 WHERE id = {changed}; COMMIT", "COMMIT")
        one.expect("UPDATE stock SET n = n + 1 WHERE id = 100; COMMIT", wanted)
        one("ROLLBACK")


def range_locks_keep_parents_and_admit_other_writes(demo):
    one, other = connect(demo), connect(demo)
    rows = BEYOND_EXACT_LOCKS
    fill(one, "parent", "id int PRIMARY KEY, code int UNIQUE, n int", "2 * g, 2 * g, 0", rows + 300)
    one.expect("CREATE TABLE child (id int REFERENCES parent, code int REFERENCES parent (code))", "CREATE TABLE")
    one.expect("INSERT INTO child SELECT 2 * g + (g = 4500)::int FROM generate_series(1, 9000) g", "23503")
    one.expect(f"BEGIN; INSERT INTO child SELECT 2 * g, NULL FROM generate_series(1, {rows}) g "
               f"UNION ALL SELECT NULL, 2 * g FROM generate_series({rows + 1}, {rows + 200}) g", f"INSERT 0 {rows + 200}")
    by_id, by_code = 2 * rows - 20, 2 * rows + 200
    removals = [f"DELETE FROM parent WHERE id = {by_id}", f"UPDATE parent SET id = -1 WHERE id = {by_id}",
                f"DELETE FROM parent WHERE id = {by_code}", f"UPDATE parent SET code = -1 WHERE id = {by_code}"]
    for level in LEVELS:
        for removal in removals:
            other.expect(f"BEGIN ISOLATION LEVEL {level}; SET LOCAL lock_timeout = 20; {removal}; COMMIT", "55P03")
            other("ROLLBACK")
    other.expect(f"BEGIN; UPDATE parent SET n = 1 WHERE id IN ({by_id}, {by_code}); INSERT INTO child VALUES ({by_id + 2}, {by_code + 2}); "
                 f"INSERT INTO parent VALUES ({by_id + 1}, {by_code + 1}); DELETE FROM parent WHERE id = {2 * rows + 600}; COMMIT",
                 "COMMIT")
    one.expect("COMMIT", "COMMIT")
    for removal in removals:
        other.expect(removal, "23503")


if __name__ == "__main__":
    main(a_thousand_keys_take_few_requests, a_delete_of_many_parents_acts_on_keys_of_any_type,
         a_short_list_conflicts_only_on_its_keys, range_locks_keep_parents_and_admit_other_writes,
         cluster=SqlCluster(1, stable_leaders=True, table_shards=0))  # The numbers of requests depend on the shards.
