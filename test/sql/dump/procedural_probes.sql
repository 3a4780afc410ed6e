-- Prints the objects and behavior of a copy of procedural.sql that probes.sql does not.
SELECT oid::regclass::text, relowner::regrole, relacl, relpersistence, reloptions, relrowsecurity,
       relispartition, pg_get_expr(relpartbound, oid), pg_get_partkeydef(oid)
    FROM pg_class WHERE relnamespace = 'app'::regnamespace ORDER BY 1;
SELECT inhrelid::regclass::text, inhparent::regclass FROM pg_inherits ORDER BY 1;
SELECT attrelid::regclass::text, attname, attacl FROM pg_attribute WHERE attacl IS NOT NULL
    AND attrelid >= 16384 ORDER BY 1, 2;
SELECT typname, typtype, typowner::regrole, format_type(typbasetype, typtypmod), typnotnull, typdefault,
       obj_description(oid, 'pg_type')
    FROM pg_type WHERE typnamespace = 'app'::regnamespace AND typcategory <> 'A' ORDER BY 1;
SELECT proname, prokind, prosecdef, proconfig, procost, proowner::regrole, proacl
    FROM pg_proc WHERE pronamespace = 'app'::regnamespace ORDER BY 1;
SELECT tgrelid::regclass::text, tgname, tgfoid::regproc, tgtype, tgenabled, tgattr, tgargs, tgnewtable,
       tgparentid <> 0, tgdeferrable, obj_description(oid, 'pg_trigger')
    FROM pg_trigger WHERE NOT tgisinternal ORDER BY 1, 2;
SELECT policyname, permissive, roles, cmd, with_check IS NULL FROM pg_policies ORDER BY 1;
SELECT obj_description(oid, 'pg_policy') FROM pg_policy ORDER BY polname;
SELECT defaclrole::regrole, defaclnamespace::regnamespace, defaclobjtype, defaclacl FROM pg_default_acl;

SELECT * FROM app.purchase ORDER BY id;
SELECT * FROM app.a_operated ORDER BY 1;
SELECT tableoid::regclass, * FROM app.reading ORDER BY id;
SELECT tableoid::regclass, id FROM app.spread ORDER BY id;
SELECT app.product(amount), app.a_total(), app.first_of(ARRAY['x']) FROM app.purchase;
INSERT INTO app.purchase (id, amount, code) VALUES (3, 9, 'c') RETURNING label;
INSERT INTO app.reading VALUES (4, '2020-01-01', 'it''s', 3);
INSERT INTO app.ids VALUES (44);
CALL app.raise_amount(1);
UPDATE app.purchase SET place = 3 - place WHERE id < 3;
SELECT * FROM app.audit ORDER BY 1, 2;
SET ROLE clerk;
SELECT id, amount FROM app.purchase ORDER BY id;

\set ON_ERROR_STOP off
SELECT label FROM app.purchase;
\echo :SQLSTATE
SELECT app.a_total();
\echo :SQLSTATE
RESET ROLE;
INSERT INTO app.purchase (id, amount, code) VALUES (4, 1000, 'd');
\echo :SQLSTATE
INSERT INTO app.purchase (id) VALUES (4);
\echo :SQLSTATE
INSERT INTO app.large VALUES (4, 1, 'd');
\echo :SQLSTATE
INSERT INTO app.reading VALUES (5, '2030-01-01', 'north');
\echo :SQLSTATE
INSERT INTO app.reading VALUES (5, '2021-01-01', 'north', 99);
\echo :SQLSTATE
\set ON_ERROR_STOP on
