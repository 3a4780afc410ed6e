-- Prints the objects, rows and behavior of a copy of source.sql, without oids or expression texts.
SET TimeZone = 'UTC';
CREATE TEMP TABLE own AS SELECT oid FROM pg_namespace
    WHERE nspname !~ '^pg_' AND nspname <> 'information_schema';

SELECT nspname, obj_description(oid, 'pg_namespace') FROM pg_namespace
    WHERE oid IN (SELECT oid FROM own) ORDER BY 1;
SELECT oid::regclass::text, relkind, obj_description(oid, 'pg_class') FROM pg_class
    WHERE relnamespace IN (SELECT oid FROM own) ORDER BY 1;
SELECT attrelid::regclass::text, attname, format_type(atttypid, atttypmod), attnotnull, atthasdef,
       attidentity, attgenerated, col_description(attrelid, attnum),
       pg_get_serial_sequence(attrelid::regclass::text, attname::text)
    FROM pg_attribute JOIN pg_class c ON c.oid = attrelid
    WHERE relnamespace IN (SELECT oid FROM own) AND relkind IN ('r', 'v', 'm') AND attnum > 0
        AND NOT attisdropped ORDER BY 1, attnum;
SELECT conrelid::regclass::text, conname, contype, convalidated, conindid::regclass,
       CASE WHEN contype <> 'c' THEN pg_get_constraintdef(oid) END, obj_description(oid, 'pg_constraint')
    FROM pg_constraint WHERE connamespace IN (SELECT oid FROM own) ORDER BY 1, 2;
SELECT indexrelid::regclass::text, indisunique, indnatts, indnkeyatts, indoption, indexprs IS NULL,
       indpred IS NULL
    FROM pg_index JOIN pg_class c ON c.oid = indrelid
    WHERE relnamespace IN (SELECT oid FROM own) ORDER BY 1;
SELECT * FROM pg_sequences ORDER BY 1, 2;
SELECT enumtypid::regtype::text, enumlabel, obj_description(enumtypid, 'pg_type') FROM pg_enum
    ORDER BY 1, enumsortorder;
SELECT oid::regprocedure::text, pg_get_function_identity_arguments(oid), pg_get_function_result(oid),
       provolatile, proisstrict, pronargdefaults, proargnames, proargmodes, obj_description(oid, 'pg_proc')
    FROM pg_proc WHERE pronamespace IN (SELECT oid FROM own) AND oid NOT IN (SELECT objid FROM pg_depend WHERE deptype = 'e') ORDER BY 1;

SELECT * FROM every_type ORDER BY b;
SELECT count(*) FROM empty;
SELECT * FROM totals ORDER BY 1;
SELECT * FROM big_totals ORDER BY 1;
SELECT * FROM a_grouped ORDER BY 1;
SELECT * FROM a_union;
SELECT * FROM a_renamed ORDER BY 1;
SELECT * FROM a_count;
SELECT * FROM m_count;
SELECT reloptions FROM pg_class WHERE relname = 'a_grouped';
SELECT matviewname, ispopulated FROM pg_matviews ORDER BY 1;
SELECT extname FROM pg_extension WHERE extname <> 'plpgsql' ORDER BY 1;
SELECT * FROM sales.orders_of(1) ORDER BY 1;
SELECT count(*), cheer(), twice(1), twice(NULL) FROM all_customers();
SELECT * FROM halves(7);

-- Defaults, generated columns and sequences go on where they were.
INSERT INTO customer (name) VALUES ('New');
INSERT INTO sales.orders (customer, amount) VALUES (4, 9);
INSERT INTO "Odd Schema"."It's A Table" DEFAULT VALUES;
INSERT INTO renamed (new_name) VALUES (2) RETURNING new_name, local, utc IS NULL;
INSERT INTO token DEFAULT VALUES RETURNING length(id::text);
SELECT nextval('sales.unused');
SELECT * FROM customer ORDER BY id;
SELECT * FROM sales.orders ORDER BY id;
SELECT * FROM "Odd Schema"."It's A Table" ORDER BY 1;

-- Constraints hold.
\set ON_ERROR_STOP off
INSERT INTO customer (name) VALUES ('ADA');
\echo :SQLSTATE
INSERT INTO customer (name, active) VALUES ('ADA', false);
\echo :SQLSTATE
INSERT INTO customer (name, feels) VALUES ('Bob', 'it''s ok');
\echo :SQLSTATE
INSERT INTO customer (name, born) VALUES ('Old', '1899-12-31');
\echo :SQLSTATE
INSERT INTO sales.orders (customer, amount) VALUES (1, 6);
\echo :SQLSTATE
INSERT INTO sales.orders (customer) VALUES (99);
\echo :SQLSTATE
INSERT INTO sales.orders (id, customer) VALUES (1, 1);
\echo :SQLSTATE
