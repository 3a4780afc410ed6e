#!/usr/bin/env python3
"""TPC-C's five transactions on its nine tables, at three nodes, while the node that leads most of them is killed again and again. In the
end the specification's consistency conditions hold, and every order and payment that was acknowledged is there, once.

usage: tpcc.py BINARY [--seconds N] [--kill-every N] [--warehouses N] [--clients N] [--level LEVEL] [--seed N]
               [--items N] [--customers N] [--postgres FOLDER]

`make test` runs it for some seconds on small tables. The specification's are --items 100000 --customers 3000. --postgres: on a server
whose socket is in FOLDER instead, to try the program itself. What it prints of speed is no result of TPC-C: nobody thinks here, and
nothing is claimed of it."""

import argparse
import collections
import random
import sys
import threading
import time

import psycopg2
import psycopg2.extras

parser = argparse.ArgumentParser()
parser.add_argument("binary")
parser.add_argument("--seconds", type=float, default=8)
parser.add_argument("--kill-every", type=float, default=20)
parser.add_argument("--warehouses", type=int, default=1)
parser.add_argument("--clients", type=int, default=6)
parser.add_argument("--level", default="serializable")
parser.add_argument("--seed", type=int, default=1)
parser.add_argument("--items", type=int, default=200)
parser.add_argument("--customers", type=int, default=30, help="of a district")
parser.add_argument("--postgres")
options = parser.parse_args()
sys.argv[1:] = [options.binary]

from demo_cluster import DemoCluster, claim, main, run, wait_for  # noqa: E402 (it reads the command line)
from support.tpcc_schema import CONDITIONS, DISTRICTS, NAMES, TABLES  # noqa: E402


def last_name(number):
    return "".join(NAMES[int(digit)] for digit in f"{number:03}")


class Draw(random.Random):
    def uneven(self, a, low, high):
        """NURand of §2.1.6."""
        return ((self.randint(0, a) | self.randint(low, high)) + 42) % (high - low + 1) + low

    def customer(self):
        return self.uneven(1023, 1, options.customers)

    def item(self):
        return self.uneven(8191, 1, options.items)

    def name(self):
        return last_name(self.uneven(255, 0, min(options.customers, 1000) - 1))


def load(cursor):
    """§4.3.3.1: each customer has an order; those of the last three tenths are not delivered."""
    draw = Draw(options.seed)

    def insert(table, rows):
        psycopg2.extras.execute_values(cursor, f"INSERT INTO {table} VALUES %s", rows, page_size=1000)
    for statement in TABLES.split(";\n"):
        if statement.strip():
            cursor.execute(statement)
    warehouses, customers = range(1, options.warehouses + 1), range(1, options.customers + 1)
    places = [(w, d) for w in warehouses for d in range(1, DISTRICTS + 1)]
    insert("item", [(i, f"item {i}", draw.randint(100, 10000) / 100, "x" * 30) for i in range(1, options.items + 1)])
    insert("warehouse", [(w, f"w{w}", draw.randint(0, 2000) / 10000, 10 * DISTRICTS * options.customers) for w in warehouses])
    insert("district", [(*place, "d", draw.randint(0, 2000) / 10000, 10 * options.customers, options.customers + 1) for place in places])
    insert("stock", [(w, i, draw.randint(10, 100), 0, 0, 0, "x" * 30) for w in warehouses for i in range(1, options.items + 1)])
    insert("customer", [(*place, c, last_name((c - 1) % 1000), f"first {c}", "BC" if draw.random() < 0.1 else "GC",
                         draw.randint(0, 5000) / 10000, -10, 10, 1, 0, "x" * 300) for place in places for c in customers])
    insert("history", [(c, d, w, d, w, "2026-01-01", 10, "first") for w, d in places for c in customers])
    delivered = options.customers * 7 // 10
    orders, lines = [], []
    for w, d in places:
        for o, c in enumerate(draw.sample(customers, len(customers)), 1):
            count = draw.randint(5, 15)
            orders.append((w, d, o, c, "2026-01-01", draw.randint(1, 10) if o <= delivered else None, count, 1))
            lines += [(w, d, o, number, draw.randint(1, options.items), w, "2026-01-01" if o <= delivered else None, 5,
                       0 if o <= delivered else draw.randint(1, 999999) / 100) for number in range(1, count + 1)]
    insert("orders", orders)
    insert("order_line", lines)
    insert("new_order", [(w, d, o) for w, d in places for o in range(delivered + 1, options.customers + 1)])


class Terminal(threading.Thread):
    """One client. `done` has what was acknowledged: orders as (w, d, o), payments by the text they carry."""

    def __init__(self, number, hosts):
        super().__init__(daemon=True)
        self.number, self.hosts, self.draw = number, hosts, Draw(f"{options.seed} {number}")
        self.stopping, self.counts, self.orders, self.payments = threading.Event(), collections.Counter(), [], []
        self.connection, self.crashed, self.at = None, None, number

    def run(self):
        kinds = [self.new_order] * 45 + [self.payment] * 43 + [self.order_status] * 4 + [self.delivery] * 4 + [self.stock_level] * 4
        try:
            while not self.stopping.is_set():
                self.until_done(self.draw.choice(kinds), self.draw.getrandbits(64))
        except Exception as error:  # a statement that is wrong, or an answer that cannot be
            self.crashed = error

    def until_done(self, kind, seed):
        """The same one again, if it was sent back or refused."""
        while not self.stopping.is_set():
            committing = False
            try:
                if self.connection is None:
                    self.connection = psycopg2.connect(host=self.hosts[self.at % len(self.hosts)], user="postgres", dbname="postgres",
                                                       connect_timeout=30)
                    self.connection.set_session(isolation_level=options.level)
                self.draw.seed(seed)
                with self.connection.cursor() as cursor:
                    acknowledged = kind(cursor)
                committing = True
                self.connection.commit()
                if acknowledged:
                    acknowledged()
                self.counts[kind.__name__] += 1
                return
            except psycopg2.Error as error:
                state = error.pgcode or "gone"
                claim(state[:2] in ("40", "57", "53", "55", "08", "go"), f"{kind.__name__} is sent back for what others do", state, error)
                self.counts[state] += 1
                if committing and state not in ("40001", "40P01"):
                    self.leave()
                    return  # nobody knows whether it happened
                if state[:2] == "40":
                    self.connection.rollback()
                else:
                    self.leave()

    def leave(self):
        """On to the next node."""
        if self.connection:
            self.connection.close()
        self.connection, self.at = None, self.at + 1
        self.stopping.wait(0.05)

    def place(self):
        return self.draw.randint(1, options.warehouses), self.draw.randint(1, DISTRICTS)

    def elsewhere(self, w, share):
        """Another warehouse for so many of a hundred."""
        others = [other for other in range(1, options.warehouses + 1) if other != w]
        return self.draw.choice(others) if others and self.draw.random() < share else w

    def new_order(self, cursor):  # §2.4
        (w, d), c = self.place(), self.draw.customer()
        wanted = {self.draw.item(): (self.elsewhere(w, 0.01), self.draw.randint(1, 10)) for _ in range(self.draw.randint(5, 15))}
        if self.draw.random() < 0.01:
            wanted[options.items + 1] = (w, 1)  # there is none: all of it is taken back
        cursor.execute("SELECT w_tax, c_discount, c_last, c_credit FROM warehouse JOIN customer ON c_w_id = w_id WHERE w_id = %s AND "
                       "c_d_id = %s AND c_id = %s", (w, d, c))
        w_tax, discount, _, _ = cursor.fetchone()
        cursor.execute("UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = %s AND d_id = %s RETURNING d_next_o_id - 1, d_tax",
                       (w, d))
        o, d_tax = cursor.fetchone()
        cursor.execute("INSERT INTO orders VALUES (%s, %s, %s, %s, now(), NULL, %s, %s)",
                       (w, d, o, c, len(wanted), int(all(supplier == w for supplier, _ in wanted.values()))))
        cursor.execute("INSERT INTO new_order VALUES (%s, %s, %s)", (w, d, o))
        cursor.execute("SELECT i_id, i_price FROM item WHERE i_id = ANY(%s)", (list(wanted),))
        prices, lines = dict(cursor.fetchall()), []
        for i, (supplier, quantity) in sorted(wanted.items()):
            if i not in prices:
                cursor.connection.rollback()
                return None
            cursor.execute("UPDATE stock SET s_quantity = CASE WHEN s_quantity >= %s + 10 THEN s_quantity - %s ELSE s_quantity - %s + 91 END, "
                           "s_ytd = s_ytd + %s, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + %s "
                           "WHERE s_w_id = %s AND s_i_id = %s", (quantity, quantity, quantity, quantity, int(supplier != w), supplier, i))
            lines.append((w, d, o, len(lines) + 1, i, supplier, None, quantity, quantity * prices[i]))
        psycopg2.extras.execute_values(cursor, "INSERT INTO order_line VALUES %s", lines)
        self.total = sum(line[-1] for line in lines) * (1 - discount) * (1 + w_tax + d_tax)
        return lambda: self.orders.append((w, d, o))

    def find_customer(self, cursor, w, d):
        """By its name, six of ten times: the one in the middle."""
        if self.draw.random() >= 0.6:
            return self.draw.customer()
        cursor.execute("SELECT c_id FROM customer WHERE c_w_id = %s AND c_d_id = %s AND c_last = %s ORDER BY c_first", (w, d, self.draw.name()))
        found = cursor.fetchall()
        return found[len(found) // 2][0]

    def payment(self, cursor):  # §2.5
        (w, d), amount, text = self.place(), self.draw.randint(100, 500000) / 100, f"{self.number}.{self.draw.getrandbits(60)}"
        at = self.elsewhere(w, 0.15)
        c_d = d if at == w else self.draw.randint(1, DISTRICTS)
        cursor.execute("UPDATE warehouse SET w_ytd = w_ytd + %s WHERE w_id = %s RETURNING w_name", (amount, w))
        cursor.execute("UPDATE district SET d_ytd = d_ytd + %s WHERE d_w_id = %s AND d_id = %s RETURNING d_name", (amount, w, d))
        c = self.find_customer(cursor, at, c_d)
        cursor.execute("UPDATE customer SET c_balance = c_balance - %s, c_ytd_payment = c_ytd_payment + %s, c_payment_cnt = c_payment_cnt + 1, "
                       "c_data = CASE c_credit WHEN 'BC' THEN left(%s || c_data, 500) ELSE c_data END "
                       "WHERE c_w_id = %s AND c_d_id = %s AND c_id = %s", (amount, amount, f"{c} {c_d} {at} {d} {w} {amount} ", at, c_d, c))
        cursor.execute("INSERT INTO history VALUES (%s, %s, %s, %s, %s, now(), %s, %s)", (c, c_d, at, d, w, amount, text))
        return lambda: self.payments.append(text)

    def order_status(self, cursor):  # §2.6
        w, d = self.place()
        cursor.execute("SELECT o_id, o_ol_cnt FROM orders WHERE o_w_id = %s AND o_d_id = %s AND o_c_id = %s ORDER BY o_id DESC LIMIT 1",
                       (w, d, self.find_customer(cursor, w, d)))
        o, count = cursor.fetchone()
        cursor.execute("SELECT ol_i_id, ol_quantity, ol_amount, ol_delivery_d FROM order_line WHERE ol_w_id = %s AND ol_d_id = %s AND ol_o_id = %s",
                       (w, d, o))
        found = cursor.rowcount
        claim(found == count or options.level == "read committed", "an order has its lines", (w, d, o), found, count)

    def delivery(self, cursor):  # §2.7
        w, carrier = self.draw.randint(1, options.warehouses), self.draw.randint(1, 10)
        for d in range(1, DISTRICTS + 1):
            cursor.execute("SELECT no_o_id FROM new_order WHERE no_w_id = %s AND no_d_id = %s ORDER BY no_o_id LIMIT 1 FOR UPDATE", (w, d))
            for (o,) in cursor.fetchall():
                cursor.execute("DELETE FROM new_order WHERE no_w_id = %s AND no_d_id = %s AND no_o_id = %s", (w, d, o))
                cursor.execute("UPDATE orders SET o_carrier_id = %s WHERE o_w_id = %s AND o_d_id = %s AND o_id = %s RETURNING o_c_id",
                               (carrier, w, d, o))
                (c,) = cursor.fetchone()
                cursor.execute("UPDATE order_line SET ol_delivery_d = now() WHERE ol_w_id = %s AND ol_d_id = %s AND ol_o_id = %s", (w, d, o))
                cursor.execute("UPDATE customer SET c_delivery_cnt = c_delivery_cnt + 1, c_balance = c_balance + (SELECT sum(ol_amount) FROM "
                               "order_line WHERE ol_w_id = %s AND ol_d_id = %s AND ol_o_id = %s) WHERE c_w_id = %s AND c_d_id = %s AND c_id = %s",
                               (w, d, o, w, d, c))

    def stock_level(self, cursor):  # §2.8
        (w, d), threshold = self.place(), self.draw.randint(10, 20)
        cursor.execute("SELECT count(DISTINCT s_i_id) FROM district JOIN order_line ON ol_w_id = d_w_id AND ol_d_id = d_id AND "
                       "ol_o_id >= d_next_o_id - 20 AND ol_o_id < d_next_o_id JOIN stock ON s_w_id = d_w_id AND s_i_id = ol_i_id "
                       "WHERE d_w_id = %s AND d_id = %s AND s_quantity < %s", (w, d, threshold))


def work(hosts, kill, bring_back):
    connection = psycopg2.connect(host=hosts[0], user="postgres", dbname="postgres")
    connection.autocommit = True
    cursor = connection.cursor()
    load(cursor)
    broken(cursor)
    terminals = [Terminal(number, hosts) for number in range(options.clients)]
    for terminal in terminals:
        terminal.start()
    end = time.monotonic() + options.seconds
    while time.monotonic() < end:
        time.sleep(min(options.kill_every, options.seconds) / 2)
        count = lambda: sum(len(terminal.orders) + len(terminal.payments) for terminal in terminals)
        for what in (kill, bring_back):
            what()
            before = count()
            wait_for("orders and payments go on", lambda before=before: count() > before + 5 or any(one.crashed for one in terminals),
                     evidence=lambda: [one.counts for one in terminals])
            if what is kill:
                time.sleep(min(options.kill_every, options.seconds) / 2)
    for terminal in terminals:
        terminal.stopping.set()
    for terminal in terminals:
        terminal.join()
    crashed = [terminal.crashed for terminal in terminals if terminal.crashed]
    claim(not crashed, "terminals work until the end", *crashed)
    print(dict(sum((terminal.counts for terminal in terminals), collections.Counter())), flush=True)
    cursor = wait_for("tables are served", lambda: reader(hosts))
    broken(cursor)
    cursor.execute("SELECT o_w_id, o_d_id, o_id FROM orders")
    lost = {order for terminal in terminals for order in terminal.orders} - set(cursor.fetchall())
    claim(not lost, "every acknowledged order is there", sorted(lost)[:5], len(lost))
    cursor.execute("SELECT h_data FROM history WHERE h_data <> 'first'")
    found = collections.Counter(text for text, in cursor.fetchall())
    lost = {text for terminal in terminals for text in terminal.payments} - set(found)
    claim(not lost, "every acknowledged payment is there", sorted(lost)[:5], len(lost))
    claim(max(found.values()) == 1, "and each once", found.most_common(3))


def reader(hosts):
    try:
        connection = psycopg2.connect(host=hosts[-1], user="postgres", dbname="postgres")
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute("SELECT count(*) FROM warehouse")
        return cursor
    except psycopg2.Error:
        return None


def broken(cursor):
    for number, finds in CONDITIONS.items():
        cursor.execute(finds)
        rows = cursor.fetchall()
        claim(not rows, f"TPC-C's consistency condition {number} holds", rows[:5], len(rows))


def tpcc_holds_while_leaders_die():
    if options.postgres:
        work([options.postgres], lambda: None, lambda: None)
        return
    with DemoCluster() as demo:
        hosts = [node["address"] for node in demo.nodes.values()]
        wait_for("all nodes serve SQL", lambda: all(map(connects, hosts)))
        victims = []

        def kill():
            listed = demo.coterie("shard", "list", "postgres", "--output", "json")
            leaders = collections.Counter(shard.get("leader") for shard in listed.json()["shards"]) if listed.code == 0 else {}
            victims.append(max(demo.nodes, key=lambda name: leaders.get(name, 0)))
            claim(demo.coterie("fault", "kill", victims[-1]).code == 0, f"{victims[-1]} is killed")

        def bring_back():
            claim(demo.coterie("fault", "restart", victims[-1]).code == 0, f"{victims[-1]} comes back")
            wait_for("it serves", lambda: demo.ready(victims[-1]))
        work(hosts, kill, bring_back)


def connects(host):
    return run("psql", "-X", "-h", host, "-U", "postgres", "-c", "SELECT 1", "postgres").code == 0


if __name__ == "__main__":
    main(tpcc_holds_while_leaders_die)
