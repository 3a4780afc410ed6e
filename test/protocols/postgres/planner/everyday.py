"""Everyday queries on the shop's tables, each with the most rows that it may read."""

from .servers import Statement

QUERIES = [
    # Views and subqueries
    (1, "SELECT * FROM plain_order WHERE id = 777"),
    (2, "SELECT * FROM named_order WHERE id = 777"),
    (15, "SELECT * FROM named_order WHERE email = 'c5@example.com'"),
    (1, "SELECT * FROM (SELECT * FROM orders) s WHERE id = 777"),
    (1, "WITH s AS (SELECT * FROM orders) SELECT * FROM s WHERE id = 777"),
    (12, "SELECT * FROM spending WHERE customer_id = 5"),
    (2, "SELECT * FROM names WHERE id = 5"),
    (1, "SELECT * FROM finished WHERE id = 777"),
    (50, "SELECT * FROM plain_order ORDER BY id DESC LIMIT 5"),
    (15, "SELECT o.* FROM customer c JOIN plain_order o ON o.customer_id = c.id WHERE c.email = 'c5@example.com'"),
    (12, "SELECT * FROM (SELECT *, rank() OVER (PARTITION BY customer_id ORDER BY id) FROM orders) s WHERE customer_id = 5"),
    # Conditions on one table
    (2, "SELECT * FROM orders WHERE id = 5 OR id = 7"),
    (15, "SELECT * FROM orders WHERE id = 5 OR customer_id = 7"),
    (2, "SELECT * FROM favorite WHERE (customer_id, product_id) IN ((1, 1), (2, 15))"),
    (11, "SELECT * FROM orders WHERE id BETWEEN 10::smallint AND 20::smallint"),
    (50, "SELECT * FROM orders WHERE created > '2024-07-27Z'"),
    (50, "SELECT * FROM orders WHERE shipped IS NULL"),
    (22, "SELECT * FROM orders WHERE reference LIKE 'r299%' AND reference <> 'r299'"),
    (2, "SELECT * FROM orders WHERE status = 'done' AND reference = 'r77'"),
    (50, "SELECT * FROM orders WHERE status = 'open'"),
    (10000, "SELECT sum(total) FROM orders WHERE status = 'done'"),
    (50, "SELECT * FROM orders WHERE status = 'open' AND total > 300"),
    (2, "SELECT * FROM customer WHERE lower(name) = 'name 77'"),
    (21, "SELECT sum(quantity) FROM item WHERE product_id = 77"),
    # Orders and limits
    (5, "SELECT max(id) FROM orders"),
    (10, "SELECT min(created), max(created) FROM orders"),
    (5, "SELECT max(price) FROM product WHERE category = 7"),
    (80, "SELECT * FROM orders WHERE (created, id) > ('2024-03-01Z', 0) ORDER BY created, id LIMIT 20"),
    (40, "SELECT * FROM product WHERE category = 7 ORDER BY price DESC LIMIT 3"),
    (100, "SELECT o.id, c.email FROM orders o JOIN customer c ON c.id = o.customer_id ORDER BY o.id DESC LIMIT 20"),
    (100, "SELECT o.id, c.email FROM orders o LEFT JOIN customer c ON c.id = o.customer_id ORDER BY o.created, o.id LIMIT 20"),
    # Joins
    (15, "SELECT o.id FROM orders o LEFT JOIN customer c ON c.id = o.customer_id WHERE c.email = 'c5@example.com'"),
    (40, "SELECT o.total FROM customer c JOIN orders o ON o.customer_id = c.id WHERE c.id IN (1, 2, 3)"),
    (60, "SELECT p.title FROM product p, item i, orders o, customer c "
         "WHERE p.id = i.product_id AND i.order_id = o.id AND o.customer_id = c.id AND c.email = 'c5@example.com'"),
    (40, "SELECT c.id, o.id FROM customer c, LATERAL (SELECT id FROM orders WHERE customer_id = c.id ORDER BY id DESC LIMIT 1) o "
         "WHERE c.id <= 3"),
    (30000, "SELECT count(*) FROM orders o, item i "
            "WHERE (o.id = i.order_id AND total < 200 AND quantity = 1) OR (o.id = i.order_id AND total > 300 AND quantity = 2)"),
    # Subqueries in conditions
    (15, "SELECT * FROM orders WHERE customer_id IN (SELECT id FROM customer WHERE email = 'c5@example.com')"),
    (15, "SELECT * FROM orders o WHERE EXISTS (SELECT FROM customer c WHERE c.id = o.customer_id AND c.email = 'c5@example.com')"),
    (80, "SELECT * FROM customer c WHERE EXISTS (SELECT FROM orders o WHERE o.customer_id = c.id AND o.status = 'open')"),
    (12000, "SELECT count(*) FROM customer c WHERE NOT EXISTS (SELECT FROM orders o WHERE o.total = c.id)"),
    (12000, "SELECT count(*) FROM customer WHERE id NOT IN (SELECT total FROM orders)"),
    (12000, "SELECT count(*) FROM customer c WHERE c.id > (SELECT min(o.id) FROM orders o WHERE o.total = c.id) AND c.id < 100"),
    (6, "SELECT * FROM orders WHERE id = (SELECT max(id) FROM orders)"),
    (5, "SELECT EXISTS (SELECT FROM orders WHERE status = 'done')"),
]
WRITES = [
    (4, "UPDATE orders SET total = 0 WHERE id = 5 OR id = 7"),
    (25, "UPDATE orders o SET total = 0 FROM customer c WHERE c.id = o.customer_id AND c.email = 'c5@example.com'"),
    (60, "DELETE FROM item WHERE order_id IN (SELECT id FROM orders WHERE customer_id = 5)"),
]


def prepared(text, type_name, *values):
    return Statement(text, types=[type_name], executions=[[value] for value in values])


# One prepared statement for common and rare values, with the most rows for each execution.
PREPARED = [
    ([10000] * 7 + [50], prepared("SELECT sum(total) FROM orders WHERE status = $1", "text", *["done"] * 7, "open")),
    ([50] * 7 + [10000], prepared("SELECT sum(total) FROM orders WHERE status = $1", "text", *["open"] * 7, "done")),
    ([50, 10000, 50], prepared("SELECT sum(total) FROM orders WHERE created > $1", "timestamptz",
                               "2024-07-27Z", "2020-01-01Z", "2024-07-27Z")),
    ([22, 2], prepared("SELECT id FROM orders WHERE reference LIKE $1", "text", "r299%", "r2999%")),
    ([0, 10000], prepared("SELECT id FROM orders WHERE total = 7 AND total = $1", "int", "8", "7")),
    ([3, 1], prepared("SELECT * FROM plain_order WHERE id = ANY ($1)", "int[]", "{1,2,3}", "{9}")),
]

EVERYDAY = [([most], Statement(text, ordered="LIMIT" in text and "LATERAL" not in text)) for most, text in QUERIES]
EVERYDAY += [*PREPARED, *(([most], Statement(text)) for most, text in WRITES)]
