TABLE spans.visit;
SELECT rngtypid::regtype, rngsubtype::regtype, rngmultitypid::regtype, rngcollation, rngsubdiff, obj_description(rngtypid, 'pg_type')
FROM pg_range WHERE rngtypid::regtype::text LIKE 'spans.%' ORDER BY rngtypid::regtype::text;
SELECT conname, contype, condeferrable, conkey, conexclop FROM pg_constraint WHERE conrelid = 'spans.visit'::regclass ORDER BY conname;
\set ON_ERROR_STOP off
INSERT INTO spans.visit VALUES ('2024-01-01', '[09:59,11:00)', NULL, '{}');
\echo :SQLSTATE
INSERT INTO spans.visit (free) VALUES ('{[1,3),[5,8]}');
\echo :SQLSTATE
INSERT INTO spans.visit (day) VALUES ('2019-01-01'), ('2019-01-01');
\echo :SQLSTATE
\set ON_ERROR_STOP on
