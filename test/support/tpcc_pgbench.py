"""A TPC-C-like load as pgbench scripts, for bench/tpcc.py and its test. Section numbers are those of the specification.

It has the five transactions in the usual mix, at read committed and without think times. One statement handles all lines of an order."""

import collections
import re
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from support.tpcc_schema import CONDITIONS, DISTRICTS, TABLES


class Size(NamedTuple):
    warehouses: int
    items: int
    customers: int  # of a district

    @property
    def names(self) -> int:
        """Three customers of a district share a last name."""
        return self.customers // 3

    @property
    def delivered(self) -> int:
        return self.customers * 7 // 10


def population(size: Size) -> list[str]:
    """The statements that create and fill the tables (§4.3.3.1). Every server computes the same rows."""
    warehouses, items = f"generate_series(1, {size.warehouses}) w", f"generate_series(1, {size.items}) i"
    districts = f"{warehouses}, generate_series(1, {DISTRICTS}) d"
    customers = f"{districts}, generate_series(1, {size.customers}) c"
    lines, delivered, day = "5 + (w + d + c * 7) % 11", f"c <= {size.delivered}", "timestamptz '2026-01-01'"
    rows = {
        "item": f"i, 'item ' || i, 1 + i * 37 % 9900 / 100.0, md5(i::text) FROM {items}",
        "warehouse": f"w, 'w' || w, w % 20 / 100.0, {10 * DISTRICTS * size.customers} FROM {warehouses}",
        "district": f"w, d, 'd' || d, d / 100.0, {10 * size.customers}, {size.customers + 1} FROM {districts}",
        "stock": f"w, i, 10 + (w + i * 17) % 91, 0, 0, 0, md5(i::text) FROM {warehouses}, {items}",
        "customer": f"w, d, c, (c % {size.names})::text, 'first ' || c, CASE c % 10 WHEN 0 THEN 'BC' ELSE 'GC' END, c % 50 / 100.0, "
                    f"-10, 10, 1, 0, repeat(md5(c::text), 10) FROM {customers}",
        "history": f"c, d, w, d, w, {day}, 10, 'first' FROM {customers}",
        "orders": f"w, d, c, {size.customers + 1} - c, {day}, CASE WHEN {delivered} THEN 1 + c % 10 END, {lines}, 1 FROM {customers}",
        "new_order": f"w, d, c FROM {customers} WHERE NOT {delivered}",
        "order_line": f"w, d, c, n, 1 + (d * 7919 + c * 613 + n * 89) % {size.items}, w, CASE WHEN {delivered} THEN {day} END, 5, "
                      f"CASE WHEN {delivered} THEN 0 ELSE n * 12.34 END FROM {customers}, generate_series(1, {lines}) n",
    }
    return [*TABLES.strip().split(";\n"), *(f"INSERT INTO {table} SELECT {query}" for table, query in rows.items()), "ANALYZE"]


def skewed(mask: int, count: int) -> str:
    """NURand of §2.1.6, from 0 to count - 1."""
    return f"((random(0, {mask}) | random(0, {count - 1})) + 42) % {count}"


def home_or_remote(size: Size, percent: int) -> str:
    other = f"1 + (:w + random(0, {max(size.warehouses - 2, 0)})) % {size.warehouses}"
    return f"CASE WHEN random(1, 100) <= {percent} THEN {other} ELSE :w END"


def find_customer(size: Size, warehouse: str, district: str) -> str:
    """Sets :c. Six of ten are found by name, as the middle one of those who have it."""
    return rf"""\if random(1, 100) <= 60
\set name {skewed(255, size.names)}
SELECT c_id AS c FROM customer WHERE c_w_id = {warehouse} AND c_d_id = {district} AND c_last = :name ORDER BY c_first OFFSET 1 LIMIT 1 \gset
\else
\set c 1 + {skewed(1023, size.customers)}
\endif"""


def new_order(size: Size, count: int, end: str) -> str:
    """§2.4. Each line draws from its own part of the items, so they are distinct and ascending."""
    numbers, part = range(1, count + 1), size.items // count
    draws = "\n".join(f"\\set i{n} {1 + (n - 1) * part} + {skewed(8191, part)}\n\\set s{n} {home_or_remote(size, 1)}\n"
                      f"\\set q{n} random(1, 10)" for n in numbers)
    values = ", ".join(f"({n}, :i{n}::int, :s{n}::int, :q{n}::int)" for n in numbers)
    lines = f"(VALUES {values}) AS line (number, item, supplier, quantity)"
    return rf"""\set c 1 + {skewed(1023, size.customers)}
{draws}
\set local CASE WHEN {" AND ".join(f":s{n} = :w" for n in numbers)} THEN 1 ELSE 0 END
BEGIN;
SELECT w_tax FROM warehouse WHERE w_id = :w;
SELECT c_discount, c_last, c_credit FROM customer WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c;
UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE d_w_id = :w AND d_id = :d RETURNING d_next_o_id - 1 AS o, d_tax \gset
INSERT INTO orders VALUES (:w, :d, :o, :c, now(), NULL, {count}, :local);
INSERT INTO new_order VALUES (:w, :d, :o);
UPDATE stock SET s_quantity = s_quantity - quantity + CASE WHEN s_quantity >= quantity + 10 THEN 0 ELSE 91 END, s_ytd = s_ytd + quantity,
  s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + (supplier <> :w)::int
  FROM {lines} WHERE s_w_id = supplier AND s_i_id = item RETURNING s_quantity, s_data;
INSERT INTO order_line SELECT :w::int, :d::int, :o::int, number, item, supplier, NULL, quantity, quantity * i_price
  FROM {lines} JOIN item ON i_id = line.item RETURNING ol_amount;
{end};"""


def payment(size: Size) -> str:
    """§2.5."""
    return rf"""\set amount random(1, 5000)
\set cw {home_or_remote(size, 15)}
\set cd CASE WHEN :cw = :w THEN :d ELSE random(1, {DISTRICTS}) END
BEGIN;
UPDATE warehouse SET w_ytd = w_ytd + :amount WHERE w_id = :w RETURNING w_name;
UPDATE district SET d_ytd = d_ytd + :amount WHERE d_w_id = :w AND d_id = :d RETURNING d_name;
{find_customer(size, ":cw", ":cd")}
UPDATE customer SET c_balance = c_balance - :amount, c_ytd_payment = c_ytd_payment + :amount, c_payment_cnt = c_payment_cnt + 1,
  c_data = CASE c_credit WHEN 'BC' THEN left(:amount::text || ' ' || c_data, 500) ELSE c_data END
  WHERE c_w_id = :cw AND c_d_id = :cd AND c_id = :c RETURNING c_first, c_last, c_balance;
INSERT INTO history VALUES (:c, :cd, :cw, :d, :w, now(), :amount, 'payment');
COMMIT;"""


def order_status(size: Size) -> str:
    """§2.6."""
    return rf"""BEGIN;
{find_customer(size, ":w", ":d")}
SELECT c_first, c_last, c_balance FROM customer WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c;
SELECT o_id AS o, o_entry_d FROM orders WHERE o_w_id = :w AND o_d_id = :d AND o_c_id = :c ORDER BY o_id DESC LIMIT 1 \gset
SELECT ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d FROM order_line WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id = :o;
COMMIT;"""


def delivery() -> str:
    """§2.7. It passes over a district without a new order."""
    district = r"""\set o 0
SELECT no_o_id AS o FROM new_order WHERE no_w_id = :w AND no_d_id = :d ORDER BY no_o_id LIMIT 1 FOR UPDATE \aset
\if :o > 0
DELETE FROM new_order WHERE no_w_id = :w AND no_d_id = :d AND no_o_id = :o;
UPDATE orders SET o_carrier_id = :carrier WHERE o_w_id = :w AND o_d_id = :d AND o_id = :o RETURNING o_c_id AS c \gset
WITH line AS (UPDATE order_line SET ol_delivery_d = now() WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id = :o RETURNING ol_amount)
  SELECT sum(ol_amount) AS total FROM line \gset
UPDATE customer SET c_balance = c_balance + :total, c_delivery_cnt = c_delivery_cnt + 1 WHERE c_w_id = :w AND c_d_id = :d AND c_id = :c;
\endif"""
    return "\n".join(["\\set carrier random(1, 10)", "BEGIN;", *(f"\\set d {d}\n{district}" for d in range(1, DISTRICTS + 1)), "COMMIT;"])


def stock_level() -> str:
    """§2.8."""
    return r"""\set threshold random(10, 20)
SELECT d_next_o_id AS o FROM district WHERE d_w_id = :w AND d_id = :d \gset
\set oldest :o - 20
SELECT count(DISTINCT s_i_id) FROM order_line JOIN stock ON s_w_id = ol_w_id AND s_i_id = ol_i_id
  WHERE ol_w_id = :w AND ol_d_id = :d AND ol_o_id >= :oldest AND ol_o_id < :o AND s_quantity < :threshold;"""


def write_scripts(size: Size, directory: Path) -> list[str]:
    """Returns pgbench's arguments. A script cannot loop, so there is one for each number of lines. The weights add up to 10,000."""
    scripts = {f"new_order-{count}": (405, new_order(size, count, "COMMIT")) for count in range(5, 16)}
    scripts |= {"rolled_back": (45, new_order(size, 10, "ROLLBACK")), "payment": (4300, payment(size)),
                "order_status": (400, order_status(size)), "delivery": (400, delivery()), "stock_level": (400, stock_level())}
    for name, (_, text) in scripts.items():
        (directory / f"{name}.sql").write_text(f"\\set w 1 + :client_id % {size.warehouses}\n\\set d random(1, {DISTRICTS})\n{text}\n")
    return ["--max-tries=100", *(f"--file={directory / name}.sql@{weight}" for name, (weight, _) in scripts.items())]


def completed(reports: str) -> collections.Counter[str]:
    """The transactions of each kind in the output of any number of pgbench runs."""
    counts: collections.Counter[str] = collections.Counter()
    for name, count in re.findall(r"^SQL script \d+: .*/(\w+)(?:-\d+)?\.sql\n.*\n - (\d+) transactions", reports, re.M):
        counts[name] += int(count)
    return counts


def violations(size: Size, done: collections.Counter[str], query: Callable[[str], object]) -> list[str]:
    """The conditions that do not hold after the transactions `done`. `query` returns the rows of a statement."""
    first = size.warehouses * DISTRICTS * size.customers
    conditions = {str(number): text for number, text in CONDITIONS.items()} | {
        # The specification's holds only before the first delivery.
        "11": "SELECT 1 FROM district WHERE (SELECT count(*) FROM orders WHERE o_w_id = d_w_id AND o_d_id = d_id) - "
              "(SELECT count(*) FROM new_order WHERE no_w_id = d_w_id AND no_d_id = d_id) <> "
              f"{size.delivered} + (SELECT sum(c_delivery_cnt) FROM customer WHERE c_w_id = d_w_id AND c_d_id = d_id)",
        "stock": "SELECT 1 FROM stock HAVING sum(s_ytd) <> "
                 f"(SELECT coalesce(sum(ol_quantity), 0) FROM order_line WHERE ol_o_id > {size.customers})",
        "orders": f"SELECT 1 FROM orders HAVING count(*) <> {first + done['new_order']}",
        "payments": f"SELECT 1 FROM history HAVING count(*) <> {first + done['payment']}",
    }
    return [name for name, text in conditions.items() if query(text)]
