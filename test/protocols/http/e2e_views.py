#!/usr/bin/env python3
"""Views (`coterie view`): made from keys, from a database's table and from events, read by an unmodified Redis client, at the token of a
write, while nodes are killed and a view is built anew; at the end each is what its source says. So are those that are computed for who asks,
and those that transactions change themselves; and what is put into an outbox table is read by a Kafka client."""

import json
import random
import threading
import uuid

import psycopg2
import redis

from demo_cluster import DemoCluster, claim, main, run, wait_for
from protocols.http.e2e_ranges import connect

CITIES = ["berlin", "lima", "oslo"]
BY_CITY = ("SELECT value::json->>'city' AS city, count(*) AS n, sum((value::json->>'paid')::int) AS paid, max(key) AS last "
           "FROM main GROUP BY 1")


def rows(client):
    return {key: json.loads(client.get(key)) for key in client.scan_iter()}


def folded(client):
    """The same as the view's, plainly, of what the source holds."""
    out = {}
    for key in client.scan_iter("customer-*"):
        customer = json.loads(client.get(key))
        row = out.setdefault(customer["city"], {"city": customer["city"], "n": 0, "paid": 0, "last": ""})
        row.update(n=row["n"] + 1, paid=row["paid"] + customer["paid"], last=max(row["last"], key))
    return out


def keys_are_grouped(demo):
    source = connect(demo, "n1", "main")
    put = lambda number: source.set(f"customer-{number:03}", json.dumps({"city": random.choice(CITIES), "paid": random.randrange(100)}))
    for number in range(50):
        put(number)
    made = wait_for("the view is made", lambda: (done := demo.coterie("view", "create", "cities", "--from", "main", "--as", BY_CITY)).code == 0
                    and done)
    claim("up to date" in made.out, "and says how far it is", made)
    view = connect(demo, "n2", "cities")
    wait_for("another node knows of it", view.ping)
    claim(rows(view) == folded(source), "each city has a row", rows(view), folded(source))
    for number in range(50, 80):
        put(number)
        token = source.execute_command("COTERIE", "TOKEN")
        claim(view.execute_command("COTERIE", "TOKEN", token) in ("OK", True), "the view comes as far as a writer has seen")
        claim(rows(view) == folded(source), "so its writer finds its write there", rows(view), folded(source))
    late = demo.coterie("view", "get", "cities", "oslo", "--after", "1000000", "--wait", "1")
    claim(late.code != 0 and "COT-4093" in late.err and "behind 'main' by" in late.err, "what is not there yet is said in numbers", late)
    late = demo.coterie("view", "get", "cities", "oslo", "--after", "1000000", "--wait", "0", "--or-source")
    claim(json.loads(late.out) == folded(source)["oslo"], "or the source is asked instead", late)
    shown = json.loads(demo.coterie("view", "get", "cities", "oslo", "--after", "now", "--lag").out)
    claim(shown["row"] == folded(source)["oslo"] and shown["view"]["from"][0]["behind"] == 0, "a row comes with how far the view is", shown)


def whoever_dies(demo):
    stopping, wrong = threading.Event(), []
    source = connect(demo, "n1", "main")

    def write():
        while not stopping.wait(0.002):
            number = random.randrange(120)
            try:
                if random.random() < 0.2:
                    source.delete(f"customer-{number:03}")
                else:
                    source.set(f"customer-{number:03}", json.dumps({"city": random.choice(CITIES), "paid": random.randrange(100)}))
            except redis.RedisError:
                pass

    writer = threading.Thread(target=write)
    writer.start()
    try:
        for victim in ("n2", "n3"):
            claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
            anew = wait_for("the view is built anew", lambda: demo.coterie("view", "rebuild", "cities").code == 0)
            claim(anew, "while it is read")
            claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} is back")
            wait_for(f"{victim} answers", lambda: demo.ready(victim))
    finally:
        stopping.set()
        writer.join()
    view = connect(demo, "n1", "cities")
    wait_for("it knows how it ended", lambda: demo.coterie("view", "show", "cities", "--after", "now").code == 0)
    claim(rows(view) == folded(source), "nothing is missing, and nothing counts twice", rows(view), folded(source), wrong)


def tables_and_events(demo):
    def psql(*commands):
        words = [word for command in commands for word in ("-c", command)]
        done = run("psql", "-X", "-v", "ON_ERROR_STOP=1", "-h", demo.nodes["n1"]["address"], "-U", "postgres", *words, "postgres")
        claim(done.code == 0, f"psql {commands}", done)

    psql("CREATE TABLE orders (id int PRIMARY KEY, item text, price numeric(8,2))",
         "INSERT INTO orders VALUES (1, 'pear', 0.50), (2, 'pear', 0.75), (3, 'plum', 0.25)")
    made = demo.coterie("view", "create", "dear", "--from", "postgres", "--as", "SELECT item, price * 2 AS twice FROM orders WHERE price > 0.4")
    claim(made.code == 0, "a view of a table's rows", made)
    psql("UPDATE orders SET price = 1 WHERE id = 3", "DELETE FROM orders WHERE id = 1")
    shown = demo.coterie("view", "get", "dear", "3", "--after", "now")
    claim(json.loads(shown.out) == {"item": "plum", "twice": 2.0}, "a row came", shown)
    claim(demo.coterie("view", "get", "dear", "1").code != 0, "and one went")
    psql("CREATE TABLE items (name text PRIMARY KEY, aisle int)", "INSERT INTO items VALUES ('pear', 1), ('plum', 2)")
    joined = "SELECT aisle, sum(price) AS total FROM orders JOIN items ON name = item GROUP BY aisle"
    made = demo.coterie("view", "create", "aisles", "--from", "postgres", "--as", joined)
    claim(made.code == 0, "a view of a join", made)
    psql("UPDATE items SET aisle = 1 WHERE name = 'plum'", "INSERT INTO orders VALUES (4, 'plum', 2), (5, 'fig', 9)")
    shown = demo.coterie("view", "get", "aisles", "1", "--after", "now")
    claim(json.loads(shown.out) == {"aisle": 1, "total": 3.75}, "follows both of its tables", shown)
    claim(demo.coterie("view", "get", "aisles", "2").code != 0, "and leaves nothing behind")

    psql("CREATE TABLE fruit (id int PRIMARY KEY, item text, price int)")
    made = demo.coterie("view", "create", "doubled", "--from", "postgres", "--as", "SELECT item, price * 2 AS twice FROM fruit")
    claim(made.code == 0, "a view whose table will change", made)
    stopped = lambda: demo.coterie("view", "show", "doubled", "--output", "json").json()[0]["stopped"]
    has = lambda key: demo.coterie("view", "get", "doubled", key, "--after", "now", "--wait", "2")
    psql("ALTER TABLE fruit RENAME COLUMN price TO cost", "INSERT INTO fruit VALUES (6, 'fig', 3)")
    claim('"price"' in stopped() and "stopped: " in demo.coterie("view", "show", "doubled").out, "a view says which column it lacks", stopped())
    claim('"price"' in (late := has("6")).err, "also to a reader that waits for it", late)
    rebuilt = demo.coterie("view", "rebuild", "doubled", "--as", "SELECT item, cost * 2 AS twice FROM fruit")
    claim(rebuilt.code == 0, "it is given the new name", rebuilt)
    wait_for("and goes on", lambda: has("6").code == 0 and stopped() is None)
    psql("ALTER TABLE fruit RENAME COLUMN id TO number", "INSERT INTO fruit VALUES (7, 'fig', 3)")
    wait_for("a column that its SELECT does not name may be renamed", lambda: has("7").code == 0)
    psql("ALTER TABLE fruit RENAME TO sales")
    claim("'fruit' was renamed" in stopped(), "it says that its table is gone", stopped())
    psql("INSERT INTO sales VALUES (8, 'fig', 3)", "ALTER TABLE sales RENAME TO fruit")
    wait_for("it has the row that was inserted under the other name", lambda: has("8").code == 0)

    wait_for("events can be kept", lambda: demo.coterie("keyspace", "create", "shop", "--model", "events").code == 0)
    opened = "events", "append", "shop", "account-7", "Opened", '{"by": "alice"}', "--id", "11111111-2222-4333-8444-000000000001"
    wait_for("Opened", lambda: demo.coterie(*opened).code == 0)
    for kind, data in [("Paid", {"amount": 30}), ("Paid", {"amount": 12}), ("Moved", {"to": "lima"}),
                       ("Moved", {"to": "oslo"})]:
        claim(demo.coterie("events", "append", "shop", "account-7", kind, json.dumps(data)).code == 0, f"{kind}")
    fold = """SELECT stream, sum(CASE type WHEN 'Paid' THEN (data->>'amount')::int END) AS paid,
                     (array_agg(data->>'to' ORDER BY position DESC) FILTER (WHERE type = 'Moved'))[1] AS lives FROM shop GROUP BY stream"""
    made = demo.coterie("view", "create", "accounts", "--from", "shop", "--as", fold)
    claim(made.code == 0, "a fold of events by their types", made)
    shown = demo.coterie("view", "get", "accounts", "account-7", "--after", "now")
    claim(json.loads(shown.out) == {"stream": "account-7", "paid": 42, "lives": "oslo"}, "has what each of them says", shown)
    wait_for("the same, live", lambda: demo.coterie("view", "create", "now", "--from", "shop", "--as", fold, "--mode", "live").code == 0)
    for paid in (43, 44):
        claim(demo.coterie("events", "append", "shop", "account-7", "Paid", '{"amount": 1}').code == 0, "Paid")
        shown = demo.coterie("view", "get", "now", "account-7")
        claim(json.loads(shown.out) == {"stream": "account-7", "paid": paid, "lives": "oslo"}, "is never behind", shown)
    claim(demo.coterie("view", "get", "now", "account-8").code != 0, "has no row of what never was")
    anew = demo.coterie("view", "rebuild", "now", "--as", "SELECT type, count(*) AS n FROM shop GROUP BY type")
    claim(json.loads(demo.coterie("view", "get", "now", "Paid").out) == {"type": "Paid", "n": 4}, "can be another at once", anew)
    made = demo.coterie("view", "create", "sold", "--from", "postgres", "--as", "SELECT sum(price) FROM orders", "--mode", "live")
    psql("DELETE FROM orders WHERE id = 5")
    claim(json.loads(demo.coterie("view", "get", "sold", "all").out) == {"sum": 3.75}, "and of a table", made)
    claim("now built (live)" in demo.coterie("view", "ls").out and demo.coterie("view", "drop", "now").code == 0, "it is listed, and can go")
    claim(demo.coterie("view", "show", "now").code != 0, "for good")
    refused = demo.coterie("view", "create", "more", "--from", "main", "--as", "SELECT key FROM main ORDER BY key LIMIT 3")
    claim(refused.code != 0 and "ORDER BY" in refused.err, "what a view cannot do is refused by name", refused)
    claim(demo.coterie("view", "drop", "accounts").code == 0 and "accounts" not in demo.coterie("view", "ls").out, "and it can go")


def orders_come_and_go(demo):
    """Clients at all nodes change a table that has an inline view, and tell of it by an outbox, while nodes are killed."""
    def cursor_at(node):
        return psycopg2.connect(host=demo.nodes[node]["address"], user="postgres", dbname="postgres").cursor()

    totals = "SELECT customer, count(*) AS n, sum(price) AS total, max(price) AS most FROM sales GROUP BY customer"
    own = cursor_at("n1")
    own.connection.autocommit = True
    own.execute("CREATE TABLE sales (id int PRIMARY KEY, customer int, price int)")
    own.execute("CREATE TABLE outbox (id uuid PRIMARY KEY, aggregatetype text, aggregateid text, type text, payload jsonb)")
    own.execute(f"CREATE MATERIALIZED VIEW totals WITH (inline) AS {totals}")
    refused = demo.coterie("view", "create", "mail", "--from", "postgres", "--as", "SELECT id FROM outbox", "--mode", "outbox")
    claim(refused.code != 0 and "aggregatetype" in refused.err, "an outbox has Debezium's columns", refused)
    made = demo.coterie("view", "create", "mail", "--from", "postgres", "--as", "SELECT * FROM outbox", "--mode", "outbox")
    claim(made.code == 0, "then it is made", made)
    stopping, sold, wrong = threading.Event(), [], []

    def sell(node):
        cursor = None
        while not stopping.wait(0.005):
            customer, letter = random.randrange(4), str(uuid.uuid4())
            try:
                cursor = cursor or cursor_at(node)
                cursor.execute("INSERT INTO sales VALUES (%s, %s, %s) ON CONFLICT (id) DO UPDATE SET price = excluded.price",
                               (random.randrange(60), customer, random.randrange(100)))
                cursor.execute("INSERT INTO outbox VALUES (%s, 'customer', %s, 'Sold', %s)", (letter, customer, json.dumps({"of": customer})))
                if customer % 2:
                    cursor.execute("DELETE FROM outbox WHERE id = %s", (letter,))
                cursor.connection.commit()
                sold.append(letter)
                cursor.execute("DELETE FROM outbox WHERE id = %s", (letter,))
                cursor.execute("DELETE FROM sales WHERE id = %s", (random.randrange(120),))
                cursor.connection.commit()
                cursor.execute("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ")
                cursor.execute(f"(TABLE totals EXCEPT ({totals})) UNION ALL (({totals}) EXCEPT TABLE totals)")
                wrong.extend(cursor.fetchall())
                cursor.connection.commit()
            except psycopg2.Error:
                cursor = None
                stopping.wait(0.1)

    def some_are_sold():
        wanted = len(sold) + 40
        wait_for("sales go on", lambda: len(sold) >= wanted)

    sellers = [threading.Thread(target=sell, args=(node,)) for node in demo.nodes]
    for one in sellers:
        one.start()
    try:
        for victim in demo.nodes:
            some_are_sold()
            claim(demo.coterie("fault", "kill", victim).code == 0, f"{victim} is killed")
            some_are_sold()
            claim(demo.coterie("fault", "restart", victim).code == 0, f"{victim} is back")
            wait_for(f"{victim} answers", lambda: demo.ready(victim))
    finally:
        stopping.set()
        for one in sellers:
            one.join()
    claim(not wrong, "an inline view is what its table is, at every moment", wrong)
    own = cursor_at("n1")
    own.execute("TRUNCATE outbox")
    own.connection.commit()
    wait_for("the outbox has told all", lambda: demo.coterie("view", "show", "mail", "--after", "now").code == 0)
    addresses = ",".join(f"{node['address']}:9092" for node in demo.nodes.values())
    read = run("kcat", "-b", addresses, "-C", "-t", "outbox.event.customer", "-o", "beginning", "-e", "-q", "-f", "%k %h %s\n", timeout=60)
    told = set()
    for line in read.out.splitlines():
        key, headers, payload = line.split(" ", 2)
        headers = dict(one.split("=") for one in headers.split(","))
        claim(json.loads(payload) == {"of": int(key)} and headers["type"] == "Sold", "a record is as Debezium routes it", line)
        told.add(headers["id"])
    claim(told >= set(sold), "and none is missing", set(sold) - told, read.err)


def an_outbox_warns_of_missed_rows(demo):
    cursor = psycopg2.connect(host=demo.nodes["n1"]["address"], user="postgres", dbname="postgres").cursor()
    cursor.connection.autocommit = True

    cursor.execute("CREATE TABLE letters (id int PRIMARY KEY, aggregatetype text DEFAULT 'letter', aggregateid text, payload text)")
    made = demo.coterie("view", "create", "post", "--from", "postgres", "--as", "SELECT * FROM letters", "--mode", "outbox")
    claim(made.code == 0, "an outbox is created", made)
    rebuilt = demo.coterie("view", "rebuild", "post")
    claim(rebuilt.code == 0 and "UTC and deleted before the rebuild" in rebuilt.out, "a rebuild says what it may have missed", rebuilt)


def views():
    with DemoCluster() as demo:
        keys_are_grouped(demo)
        whoever_dies(demo)
        tables_and_events(demo)
        an_outbox_warns_of_missed_rows(demo)
        orders_come_and_go(demo)


main(views)
