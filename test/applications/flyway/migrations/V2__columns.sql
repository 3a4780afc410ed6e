LOCK TABLE customer IN EXCLUSIVE MODE;
ALTER TABLE customer ADD COLUMN city text DEFAULT 'Oslo', ADD CONSTRAINT customer_name UNIQUE (name);
CREATE MATERIALIZED VIEW owed AS SELECT name, sum(total) FROM customer JOIN invoice ON customer = customer.id WHERE state = 'open' GROUP BY name;
