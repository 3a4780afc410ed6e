TABLE addon.found;
SELECT * FROM addon.person ORDER BY address;
SELECT count(*) FROM pg_index WHERE indrelid = 'addon.person'::regclass;
\set ON_ERROR_STOP off
INSERT INTO addon.person (address) VALUES ('ANN@X');
\echo :SQLSTATE
INSERT INTO addon.person (address) VALUES ('root@x');
\echo :SQLSTATE
INSERT INTO addon.person (address, nickname) VALUES ('Cy@x', 'nobody');
\echo :SQLSTATE
\set ON_ERROR_STOP on
\dx citext
