// The views of information_schema that there are [PG15 ch. 37]: COT_INFORMATION_VIEW(name, query).
COT_INFORMATION_VIEW(schemata,
  "SELECT current_database() AS catalog_name, nspname AS schema_name, "
  "pg_get_userbyid(nspowner) AS schema_owner, NULL::name AS default_character_set_catalog, "
  "NULL::name AS default_character_set_schema, NULL::name AS default_character_set_name, "
  "NULL::text AS sql_path FROM pg_catalog.pg_namespace")
COT_INFORMATION_VIEW(tables,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, CASE WHEN c.relkind = 'v' THEN 'VIEW' WHEN c.relpersistence = 't' THEN 'LOCAL "
  "TEMPORARY' ELSE 'BASE TABLE' END AS table_type, NULL::name AS "
  "self_referencing_column_name, NULL::text AS reference_generation, NULL::name AS "
  "user_defined_type_catalog, NULL::name AS user_defined_type_schema, NULL::name AS "
  "user_defined_type_name, CASE WHEN c.relkind <> 'v' THEN 'YES' ELSE 'NO' END AS "
  "is_insertable_into, 'NO' AS is_typed, NULL::text AS commit_action FROM "
  "pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE "
  "c.relkind IN ('r', 'p', 'v')")
COT_INFORMATION_VIEW(columns,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, a.attname AS column_name, a.attnum::int AS ordinal_position, CASE WHEN "
  "a.attgenerated = 's' THEN NULL ELSE pg_get_expr(d.adbin, d.adrelid) END AS "
  "column_default, CASE WHEN a.attnotnull THEN 'NO' ELSE 'YES' END::varchar AS is_nullable, "
  "CASE WHEN "
  "t.typelem <> 0 AND t.typlen = -1 THEN 'ARRAY' WHEN t.typtype = 'e' THEN 'USER-DEFINED' "
  "ELSE format_type(a.atttypid, NULL) END AS data_type, CASE WHEN a.atttypid IN (1042, 1043) "
  "AND a.atttypmod > 0 THEN a.atttypmod - 4 END AS character_maximum_length, CASE a.atttypid "
  "WHEN 21 THEN 16 WHEN 23 THEN 32 WHEN 20 THEN 64 WHEN 700 THEN 24 WHEN 701 THEN 53 WHEN "
  "1700 THEN CASE WHEN a.atttypmod > 0 THEN (a.atttypmod - 4) / 65536 END END AS "
  "numeric_precision, CASE WHEN a.atttypid IN (21, 23, 20, 700, 701) THEN 2 WHEN a.atttypid "
  "= 1700 THEN 10 END AS numeric_precision_radix, CASE WHEN a.atttypid IN (21, 23, 20) THEN "
  "0 WHEN a.atttypid = 1700 AND a.atttypmod > 0 THEN (a.atttypmod - 4) % 65536 END AS "
  "numeric_scale, CASE WHEN a.atttypid = 1082 THEN 0 WHEN a.atttypid IN (1083, 1114, 1184, "
  "1266, 1186) THEN CASE WHEN a.atttypmod < 0 THEN 6 ELSE a.atttypmod END END AS "
  "datetime_precision, NULL::name AS collation_name, NULL::name AS domain_name, "
  "current_database() AS udt_catalog, o.nspname AS udt_schema, t.typname AS udt_name, 'NO' "
  "AS is_self_referencing, CASE WHEN a.attidentity IN ('a', 'd') THEN 'YES' ELSE 'NO' "
  "END::varchar AS "
  "is_identity, CASE a.attidentity WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' "
  "END::varchar AS "
  "identity_generation, CASE WHEN a.attgenerated = 's' THEN 'ALWAYS' ELSE 'NEVER' END AS "
  "is_generated, CASE WHEN a.attgenerated = 's' THEN pg_get_expr(d.adbin, d.adrelid) END AS "
  "generation_expression, CASE WHEN c.relkind <> 'v' THEN 'YES' ELSE 'NO' END AS is_updatable "
  "FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN pg_catalog.pg_type t ON t.oid = "
  "a.atttypid JOIN pg_catalog.pg_namespace o ON o.oid = t.typnamespace LEFT JOIN "
  "pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum WHERE a.attnum > "
  "0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p', 'v')")
COT_INFORMATION_VIEW(views,
  "SELECT current_database() AS table_catalog, schemaname AS table_schema, viewname AS "
  "table_name, definition AS view_definition, 'NONE' AS check_option, 'NO' AS is_updatable, "
  "'NO' AS is_insertable_into FROM pg_catalog.pg_views")
COT_INFORMATION_VIEW(table_constraints,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, "
  "k.conname AS constraint_name, current_database() AS table_catalog, n.nspname AS "
  "table_schema, c.relname AS table_name, CASE k.contype WHEN 'p' THEN 'PRIMARY KEY' WHEN "
  "'u' THEN 'UNIQUE' WHEN 'f' THEN 'FOREIGN KEY' ELSE 'CHECK' END AS constraint_type, "
  "CASE WHEN k.condeferrable THEN 'YES' ELSE 'NO' END AS is_deferrable, CASE WHEN "
  "k.condeferred THEN 'YES' ELSE 'NO' END AS initially_deferred, 'YES' AS enforced FROM "
  "pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c ON c.oid = k.conrelid JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE k.contype <> 't'")
COT_INFORMATION_VIEW(key_column_usage,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, "
  "k.conname AS constraint_name, current_database() AS table_catalog, n.nspname AS "
  "table_schema, c.relname AS table_name, a.attname AS column_name, u.place::int AS "
  "ordinal_position, CASE WHEN k.contype = 'f' THEN u.place::int END AS "
  "position_in_unique_constraint FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c "
  "ON c.oid = k.conrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace CROSS JOIN "
  "LATERAL unnest(k.conkey) WITH ORDINALITY AS u(number, place) JOIN pg_catalog.pg_attribute "
  "a ON a.attrelid = k.conrelid AND a.attnum = u.number WHERE k.contype IN ('p', 'u', 'f')")
COT_INFORMATION_VIEW(referential_constraints,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, "
  "k.conname AS constraint_name, current_database() AS unique_constraint_catalog, pn.nspname "
  "AS unique_constraint_schema, pk.conname AS unique_constraint_name, "
  "CASE k.confmatchtype WHEN 'f' THEN 'FULL' ELSE 'NONE' END AS "
  "match_option, CASE k.confupdtype WHEN 'c' THEN 'CASCADE' WHEN 'n' THEN 'SET NULL' WHEN "
  "'d' THEN 'SET DEFAULT' WHEN 'r' THEN 'RESTRICT' ELSE 'NO ACTION' END AS update_rule, CASE "
  "k.confdeltype WHEN 'c' THEN 'CASCADE' WHEN 'n' THEN 'SET NULL' WHEN 'd' THEN 'SET "
  "DEFAULT' WHEN 'r' THEN 'RESTRICT' ELSE 'NO ACTION' END AS delete_rule FROM "
  "pg_catalog.pg_constraint k JOIN pg_catalog.pg_namespace n ON n.oid = k.connamespace LEFT "
  "JOIN pg_catalog.pg_constraint pk ON pk.conrelid = k.confrelid AND pk.contype IN ('p', "
  "'u') AND pk.conkey = k.confkey LEFT JOIN pg_catalog.pg_namespace pn ON pn.oid = "
  "pk.connamespace WHERE k.contype = 'f'")
COT_INFORMATION_VIEW(sequences,
  "SELECT current_database() AS sequence_catalog, n.nspname AS sequence_schema, c.relname AS "
  "sequence_name, format_type(seqtypid, NULL)::varchar AS data_type, "
  "CASE seqtypid WHEN 21 THEN 16 WHEN "
  "23 THEN 32 ELSE 64 END AS numeric_precision, 2 AS numeric_precision_radix, 0 AS "
  "numeric_scale, seqstart::varchar AS start_value, seqmin::varchar AS minimum_value, "
  "seqmax::varchar "
  "AS maximum_value, seqincrement::varchar AS increment, CASE WHEN seqcycle THEN 'YES' ELSE 'NO' "
  "END::varchar AS cycle_option FROM pg_catalog.pg_sequence JOIN pg_catalog.pg_class c ON c.oid = "
  "seqrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid NOT IN "
  "(SELECT to_regclass(pg_get_serial_sequence(attrelid::regclass::text, attname::text))::oid "
  "FROM pg_catalog.pg_attribute WHERE attidentity IN ('a', 'd'))")
COT_INFORMATION_VIEW(constraint_column_usage,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, a.attname AS column_name, current_database() AS constraint_catalog, o.nspname "
  "AS constraint_schema, k.conname AS constraint_name FROM pg_catalog.pg_constraint k JOIN "
  "pg_catalog.pg_namespace o ON o.oid = k.connamespace JOIN pg_catalog.pg_class c ON c.oid = "
  "CASE k.contype WHEN 'f' THEN k.confrelid ELSE k.conrelid END JOIN pg_catalog.pg_namespace "
  "n ON n.oid = c.relnamespace JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND "
  "a.attnum = ANY (CASE k.contype WHEN 'f' THEN k.confkey ELSE k.conkey END)")
COT_INFORMATION_VIEW(check_constraints,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, k.conname "
  "AS constraint_name, substr(pg_get_constraintdef(k.oid), 7)::varchar AS check_clause FROM "
  "pg_catalog.pg_constraint k JOIN pg_catalog.pg_namespace n ON n.oid = k.connamespace WHERE "
  "k.contype = 'c'")
#include "sql/catalog/information_privileges.inc"
