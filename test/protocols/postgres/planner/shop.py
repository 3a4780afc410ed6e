"""The tables of a small shop, for the everyday queries and the ORMs."""

SHOP = """
CREATE TABLE customer (id int PRIMARY KEY, email text NOT NULL UNIQUE, name text NOT NULL, country text NOT NULL);
CREATE TABLE product (id int PRIMARY KEY, title text NOT NULL, category int NOT NULL, price numeric(8, 2) NOT NULL);
CREATE TABLE orders (id bigint PRIMARY KEY, customer_id int NOT NULL REFERENCES customer, status text NOT NULL,
                     created timestamptz NOT NULL, shipped date, reference text NOT NULL, total int NOT NULL);
CREATE TABLE item (id bigint PRIMARY KEY, order_id bigint NOT NULL REFERENCES orders, product_id int NOT NULL REFERENCES product,
                   quantity int NOT NULL);
CREATE TABLE favorite (customer_id int REFERENCES customer, product_id int REFERENCES product, PRIMARY KEY (customer_id, product_id));
INSERT INTO customer SELECT i, 'c' || i || '@example.com', 'Name ' || i * 7 % 2000, CASE WHEN i % 100 = 0 THEN 'IS' ELSE 'US' END
    FROM generate_series(1, 2000) i;
INSERT INTO product SELECT i, 'Product ' || i, i % 50, 1 + i * 37 % 9000 / 100.0 FROM generate_series(1, 1000) i;
INSERT INTO orders SELECT i, 1 + i * 13 % 1900, CASE WHEN i % 400 = 0 THEN 'open' ELSE 'done' END,
    timestamptz '2024-01-01Z' + i / 2 * interval '1 hour', CASE WHEN i % 400 <> 0 THEN date '2024-01-02' + i / 48 END,
    'r' || i, i * 31 % 500 FROM generate_series(1, 10000) i;
INSERT INTO item SELECT i, (i + 1) / 2, 1 + i * 17 % 990, 1 + i % 3 FROM generate_series(1, 20000) i;
INSERT INTO favorite SELECT 1 + i / 2, 1 + i * 7 % 1000 FROM generate_series(0, 2999) i;
CREATE INDEX ON customer (lower(name));
CREATE INDEX ON product (category, price DESC);
CREATE INDEX ON orders (customer_id);
CREATE INDEX ON orders (status);
CREATE INDEX ON orders (created, id);
CREATE INDEX ON orders (shipped);
CREATE INDEX ON orders (reference text_pattern_ops);
CREATE INDEX ON orders (total) WHERE status = 'open';
CREATE INDEX ON item (order_id);
CREATE INDEX ON item (product_id) INCLUDE (quantity);
CREATE INDEX ON favorite (product_id);
CREATE VIEW plain_order AS SELECT id, customer_id, total FROM orders;
CREATE VIEW named_order AS SELECT o.id, o.total * 2 AS doubled, c.email FROM plain_order o JOIN customer c ON c.id = o.customer_id;
CREATE VIEW spending AS SELECT customer_id, count(*) AS orders, sum(total) AS total FROM orders GROUP BY customer_id;
CREATE VIEW names AS SELECT id, name FROM customer UNION ALL SELECT id, title FROM product;
CREATE VIEW finished WITH (security_barrier) AS SELECT * FROM orders WHERE status = 'done'
""".split(";\n")
