"""TPC-C's tables and consistency conditions."""

DISTRICTS = 10
NAMES = ("BAR", "OUGHT", "ABLE", "PRI", "PRES", "ESE", "ANTI", "CALLY", "ATION", "EING")
TABLES = """
CREATE TABLE warehouse (w_id int PRIMARY KEY, w_name text, w_tax numeric(4,4), w_ytd numeric(12,2));
CREATE TABLE district (d_w_id int REFERENCES warehouse, d_id int, d_name text, d_tax numeric(4,4), d_ytd numeric(12,2), d_next_o_id int,
  PRIMARY KEY (d_w_id, d_id));
CREATE TABLE customer (c_w_id int, c_d_id int, c_id int, c_last text, c_first text, c_credit char(2), c_discount numeric(4,4),
  c_balance numeric(12,2), c_ytd_payment numeric(12,2), c_payment_cnt int, c_delivery_cnt int, c_data varchar(500),
  PRIMARY KEY (c_w_id, c_d_id, c_id), FOREIGN KEY (c_w_id, c_d_id) REFERENCES district);
CREATE INDEX customer_name ON customer (c_w_id, c_d_id, c_last, c_first);
CREATE TABLE history (h_c_id int, h_c_d_id int, h_c_w_id int, h_d_id int, h_w_id int, h_date timestamptz, h_amount numeric(6,2),
  h_data text);
CREATE TABLE orders (o_w_id int, o_d_id int, o_id int, o_c_id int, o_entry_d timestamptz, o_carrier_id int, o_ol_cnt int, o_all_local int,
  PRIMARY KEY (o_w_id, o_d_id, o_id));
CREATE INDEX orders_customer ON orders (o_w_id, o_d_id, o_c_id, o_id);
CREATE TABLE new_order (no_w_id int, no_d_id int, no_o_id int, PRIMARY KEY (no_w_id, no_d_id, no_o_id));
CREATE TABLE item (i_id int PRIMARY KEY, i_name text, i_price numeric(5,2), i_data text);
CREATE TABLE stock (s_w_id int, s_i_id int REFERENCES item, s_quantity int, s_ytd int, s_order_cnt int, s_remote_cnt int, s_data text,
  PRIMARY KEY (s_w_id, s_i_id));
CREATE TABLE order_line (ol_w_id int, ol_d_id int, ol_o_id int, ol_number int, ol_i_id int, ol_supply_w_id int, ol_delivery_d timestamptz,
  ol_quantity int, ol_amount numeric(6,2), PRIMARY KEY (ol_w_id, ol_d_id, ol_o_id, ol_number));
"""
# Of §3.3.2, by their numbers there: each finds what breaks it. The eleventh is of the first tables only.
CONDITIONS = {
    1: "SELECT w_id FROM warehouse WHERE w_ytd <> (SELECT sum(d_ytd) FROM district WHERE d_w_id = w_id)",
    2: "SELECT d_w_id, d_id FROM district WHERE d_next_o_id - 1 <> (SELECT max(o_id) FROM orders WHERE o_w_id = d_w_id AND o_d_id = d_id) "
       "OR d_next_o_id - 1 <> (SELECT max(no_o_id) FROM new_order WHERE no_w_id = d_w_id AND no_d_id = d_id)",
    3: "SELECT no_w_id, no_d_id FROM new_order GROUP BY no_w_id, no_d_id HAVING max(no_o_id) - min(no_o_id) + 1 <> count(*)",
    4: "SELECT o_w_id, o_d_id FROM orders GROUP BY o_w_id, o_d_id HAVING sum(o_ol_cnt) <> "
       "(SELECT count(*) FROM order_line WHERE ol_w_id = o_w_id AND ol_d_id = o_d_id)",
    5: "SELECT o_w_id, o_d_id, o_id FROM orders LEFT JOIN new_order ON (no_w_id, no_d_id, no_o_id) = (o_w_id, o_d_id, o_id) "
       "WHERE (o_carrier_id IS NULL) <> (no_o_id IS NOT NULL)",
    6: "SELECT o_w_id, o_d_id, o_id FROM orders LEFT JOIN order_line ON (ol_w_id, ol_d_id, ol_o_id) = (o_w_id, o_d_id, o_id) "
       "GROUP BY o_w_id, o_d_id, o_id, o_ol_cnt HAVING count(ol_number) <> o_ol_cnt",
    7: "SELECT ol_w_id, ol_d_id, ol_o_id FROM order_line JOIN orders ON (ol_w_id, ol_d_id, ol_o_id) = (o_w_id, o_d_id, o_id) "
       "WHERE (ol_delivery_d IS NULL) <> (o_carrier_id IS NULL)",
    8: "SELECT w_id FROM warehouse WHERE w_ytd <> (SELECT sum(h_amount) FROM history WHERE h_w_id = w_id)",
    9: "SELECT d_w_id, d_id FROM district WHERE d_ytd <> (SELECT sum(h_amount) FROM history WHERE h_w_id = d_w_id AND h_d_id = d_id)",
    10: "WITH had AS (SELECT o_w_id, o_d_id, o_c_id, sum(ol_amount) AS amount FROM orders JOIN order_line ON (ol_w_id, ol_d_id, ol_o_id) = "
        "(o_w_id, o_d_id, o_id) WHERE ol_delivery_d IS NOT NULL GROUP BY 1, 2, 3), paid AS (SELECT h_c_w_id, h_c_d_id, h_c_id, "
        "sum(h_amount) AS amount FROM history GROUP BY 1, 2, 3) "
        "SELECT c_w_id, c_d_id, c_id FROM customer LEFT JOIN had ON (o_w_id, o_d_id, o_c_id) = "
        "(c_w_id, c_d_id, c_id) LEFT JOIN paid ON (h_c_w_id, h_c_d_id, h_c_id) = (c_w_id, c_d_id, c_id) "
        "WHERE c_balance <> coalesce(had.amount, 0) - coalesce(paid.amount, 0)",
    12: "WITH had AS (SELECT o_w_id, o_d_id, o_c_id, sum(ol_amount) AS amount FROM orders JOIN order_line ON (ol_w_id, ol_d_id, ol_o_id) = "
        "(o_w_id, o_d_id, o_id) WHERE ol_delivery_d IS NOT NULL GROUP BY 1, 2, 3) SELECT c_w_id, c_d_id, c_id FROM customer LEFT JOIN had "
        "ON (o_w_id, o_d_id, o_c_id) = (c_w_id, c_d_id, c_id) WHERE c_balance + c_ytd_payment <> coalesce(had.amount, 0)",
}
