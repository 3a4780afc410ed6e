// The views of information_schema that there are [PG15 ch. 37]:
// COT_INFORMATION_VIEW(name, since, query).

// They list what the current user owns or has a privilege on. `c` is a row of pg_class, `a` of
// pg_attribute, and `p` of pg_proc.
#define COT_OWNS(owner) "information_schema._pg_sees_as_owner(" owner ")"
#define COT_FOR_OWNER(owner, value) "CASE WHEN " COT_OWNS(owner) " THEN " value " END"
#define COT_SEES(owner, kind, object, privileges) \
  "(" COT_OWNS(owner) " OR pg_catalog.has_" kind "_privilege(" object ", '" privileges "'))"
#define COT_WRITING "insert,update,references"
#define COT_ANY_USE "select," COT_WRITING
#define COT_SEES_TABLE(privileges) \
  "(" COT_SEES("c.relowner", "any_column", "c.oid", privileges) \
  " OR pg_catalog.has_table_privilege(c.oid, 'delete,truncate,trigger'))"
#define COT_SEES_COLUMN(privileges) COT_SEES("c.relowner", "column", "c.oid, a.attnum", privileges)
#define COT_SEES_ROUTINE COT_SEES("p.proowner", "function", "p.oid", "execute")
#define COT_SEES_TYPE(owner, type) COT_SEES(owner, "type", type, "usage")

COT_INFORMATION_VIEW(schemata, 10,
  "SELECT current_database() AS catalog_name, nspname AS schema_name, "
  "pg_get_userbyid(nspowner) AS schema_owner, NULL::name AS default_character_set_catalog, "
  "NULL::name AS default_character_set_schema, NULL::name AS default_character_set_name, "
  "NULL::text AS sql_path FROM pg_catalog.pg_namespace"
  " WHERE " COT_SEES("nspowner", "schema", "oid", "create,usage"))
COT_INFORMATION_VIEW(tables, 10,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, CASE WHEN c.relkind = 'v' THEN 'VIEW' WHEN c.relpersistence = 't' THEN 'LOCAL "
  "TEMPORARY' ELSE 'BASE TABLE' END::varchar AS table_type, NULL::name AS "
  "self_referencing_column_name, NULL::text AS reference_generation, NULL::name AS "
  "user_defined_type_catalog, NULL::name AS user_defined_type_schema, NULL::name AS "
  "user_defined_type_name, CASE WHEN c.relkind <> 'v' OR pg_relation_is_updatable(c.oid, false) &"
  " 8 = 8 THEN 'YES' ELSE 'NO' END::varchar AS is_insertable_into, CASE WHEN c.reloftype <> 0 "
  "THEN 'YES' ELSE 'NO' END::varchar AS is_typed, NULL::text AS commit_action FROM "
  "pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind"
  " IN ('r', 'p', 'v')"
  " AND " COT_SEES_TABLE(COT_ANY_USE))
COT_INFORMATION_VIEW(views, 10,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, " COT_FOR_OWNER("c.relowner", "pg_get_viewdef(c.oid)")
  " AS view_definition, CASE WHEN 'check_option=cascaded' = "
  "ANY (c.reloptions) THEN 'CASCADED' WHEN 'check_option=local' = ANY (c.reloptions) THEN "
  "'LOCAL' ELSE 'NONE' END::varchar AS check_option, CASE WHEN pg_relation_is_updatable(c.oid, "
  "false) & 20 = 20 THEN 'YES' ELSE 'NO' END::varchar AS is_updatable, CASE WHEN "
  "pg_relation_is_updatable(c.oid, false) & 8 = 8 THEN 'YES' ELSE 'NO' END::varchar AS "
  "is_insertable_into, CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid "
  "AND tgtype & 81 = 81) THEN 'YES' ELSE 'NO' END::varchar AS is_trigger_updatable, CASE WHEN "
  "EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid AND tgtype & 73 = 73) THEN "
  "'YES' ELSE 'NO' END::varchar AS is_trigger_deletable, CASE WHEN EXISTS (SELECT FROM "
  "pg_catalog.pg_trigger WHERE tgrelid = c.oid AND tgtype & 69 = 69) THEN 'YES' ELSE 'NO' "
  "END::varchar AS is_trigger_insertable_into FROM pg_catalog.pg_class c JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind = 'v'"
  " AND " COT_SEES_TABLE(COT_ANY_USE))
COT_INFORMATION_VIEW(triggers, 11,
  "SELECT current_database() AS trigger_catalog, n.nspname AS trigger_schema, t.tgname AS "
  "trigger_name, e.word::varchar AS event_manipulation, current_database() AS "
  "event_object_catalog, n.nspname AS event_object_schema, c.relname AS event_object_table, "
  "rank() OVER (PARTITION BY c.oid, e.flag, t.tgtype & 67 ORDER BY t.tgname)::int AS "
  "action_order, substring(" COT_FOR_OWNER("c.relowner", "pg_get_triggerdef(t.oid)")
  " FROM ' WHEN [(](.+)[)] EXECUTE FUNCTION "
  "')::varchar AS action_condition, substring(pg_get_triggerdef(t.oid) FROM ' (EXECUTE FUNCTION "
  ".*)')::varchar AS action_statement, CASE t.tgtype & 1 WHEN 1 THEN 'ROW' ELSE 'STATEMENT' "
  "END::varchar AS action_orientation, CASE t.tgtype & 66 WHEN 2 THEN 'BEFORE' WHEN 64 THEN "
  "'INSTEAD OF' ELSE 'AFTER' END::varchar AS action_timing, t.tgoldtable AS "
  "action_reference_old_table, t.tgnewtable AS action_reference_new_table, NULL::name AS "
  "action_reference_old_row, NULL::name AS action_reference_new_row, NULL::timestamptz AS "
  "created FROM pg_catalog.pg_trigger t JOIN pg_catalog.pg_class c ON c.oid = t.tgrelid JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN (VALUES (4, 'INSERT'), (8, "
  "'DELETE'), (16, 'UPDATE')) e (flag, word) ON t.tgtype & e.flag <> 0"
  " WHERE " COT_SEES_TABLE(COT_WRITING))
COT_INFORMATION_VIEW(triggered_update_columns, 11,
  "SELECT current_database() AS trigger_catalog, n.nspname AS trigger_schema, t.tgname AS "
  "trigger_name, current_database() AS event_object_catalog, n.nspname AS event_object_schema, "
  "c.relname AS event_object_table, a.attname AS event_object_column FROM pg_catalog.pg_trigger "
  "t JOIN pg_catalog.pg_class c ON c.oid = t.tgrelid JOIN pg_catalog.pg_namespace n ON n.oid = "
  "c.relnamespace JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = ANY "
  "(t.tgattr)"
  " WHERE " COT_SEES_COLUMN(COT_WRITING))
COT_INFORMATION_VIEW(table_constraints, 10,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, "
  "k.conname AS constraint_name, current_database() AS table_catalog, n.nspname AS "
  "table_schema, c.relname AS table_name, CASE k.contype WHEN 'p' THEN 'PRIMARY KEY' WHEN "
  "'u' THEN 'UNIQUE' WHEN 'f' THEN 'FOREIGN KEY' ELSE 'CHECK' END AS constraint_type, "
  "CASE WHEN k.condeferrable THEN 'YES' ELSE 'NO' END AS is_deferrable, CASE WHEN "
  "k.condeferred THEN 'YES' ELSE 'NO' END AS initially_deferred, 'YES' AS enforced, CASE WHEN "
  "k.contype <> 'u' THEN NULL WHEN (SELECT indnullsnotdistinct FROM pg_catalog.pg_index WHERE "
  "indexrelid = k.conindid) THEN 'NO' ELSE 'YES' END::varchar AS nulls_distinct FROM "
  "pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c ON c.oid = k.conrelid JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE k.contype NOT IN ('t', 'x')"
  " AND " COT_SEES_TABLE(COT_WRITING))
COT_INFORMATION_VIEW(key_column_usage, 10,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, "
  "k.conname AS constraint_name, current_database() AS table_catalog, n.nspname AS "
  "table_schema, c.relname AS table_name, a.attname AS column_name, u.place::int AS "
  "ordinal_position, CASE WHEN k.contype = 'f' THEN u.place::int END AS "
  "position_in_unique_constraint FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_class c "
  "ON c.oid = k.conrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace CROSS JOIN "
  "LATERAL unnest(k.conkey) WITH ORDINALITY AS u(number, place) JOIN pg_catalog.pg_attribute "
  "a ON a.attrelid = k.conrelid AND a.attnum = u.number WHERE k.contype IN ('p', 'u', 'f')"
  " AND " COT_SEES_COLUMN(COT_ANY_USE))
COT_INFORMATION_VIEW(referential_constraints, 10,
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
  "pk.connamespace JOIN pg_catalog.pg_class c ON c.oid = k.conrelid WHERE k.contype = 'f'"
  " AND " COT_SEES_TABLE(COT_WRITING))
COT_INFORMATION_VIEW(sequences, 10,
  "SELECT current_database() AS sequence_catalog, n.nspname AS sequence_schema, c.relname AS "
  "sequence_name, format_type(seqtypid, NULL)::varchar AS data_type, "
  "CASE seqtypid WHEN 21 THEN 16 WHEN "
  "23 THEN 32 ELSE 64 END AS numeric_precision, 2 AS numeric_precision_radix, 0 AS "
  "numeric_scale, seqstart::varchar AS start_value, seqmin::varchar AS minimum_value, "
  "seqmax::varchar "
  "AS maximum_value, seqincrement::varchar AS increment, CASE WHEN seqcycle THEN 'YES' ELSE 'NO' "
  "END::varchar AS cycle_option FROM pg_catalog.pg_sequence JOIN pg_catalog.pg_class c ON c.oid = "
  "seqrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid NOT IN "
  "(SELECT objid FROM pg_catalog.pg_depend WHERE classid = 1259 AND deptype = 'i')"
  " AND " COT_SEES("c.relowner", "sequence", "seqrelid", "select,update,usage"))
COT_INFORMATION_VIEW(constraint_column_usage, 10,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, a.attname AS column_name, current_database() AS constraint_catalog, o.nspname "
  "AS constraint_schema, k.conname AS constraint_name FROM pg_catalog.pg_constraint k JOIN "
  "pg_catalog.pg_namespace o ON o.oid = k.connamespace JOIN pg_catalog.pg_class c ON c.oid = "
  "CASE k.contype WHEN 'f' THEN k.confrelid ELSE k.conrelid END JOIN pg_catalog.pg_namespace "
  "n ON n.oid = c.relnamespace JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND "
  "a.attnum = ANY (CASE k.contype WHEN 'f' THEN k.confkey ELSE k.conkey END) WHERE "
  "k.contype <> 'x'"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(check_constraints, 10,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, k.conname "
  "AS constraint_name, substr(pg_get_constraintdef(k.oid), 7)::varchar AS check_clause FROM "
  "pg_catalog.pg_constraint k JOIN pg_catalog.pg_namespace n ON n.oid = k.connamespace LEFT "
  "JOIN pg_catalog.pg_class c ON c.oid = k.conrelid LEFT JOIN pg_catalog.pg_type t ON t.oid = "
  "k.contypid WHERE k.contype = 'c'"
  " AND " COT_OWNS("coalesce(c.relowner, t.typowner)"))
COT_INFORMATION_VIEW(domain_constraints, 11,
  "SELECT current_database() AS constraint_catalog, n.nspname AS constraint_schema, k.conname "
  "AS constraint_name, current_database() AS domain_catalog, n.nspname AS domain_schema, "
  "t.typname AS domain_name, 'NO'::varchar AS is_deferrable, 'NO'::varchar AS "
  "initially_deferred FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace n ON n.oid = "
  "t.typnamespace JOIN pg_catalog.pg_constraint k ON k.contypid = t.oid"
  " WHERE " COT_SEES_TYPE("t.typowner", "t.oid"))
COT_INFORMATION_VIEW(column_domain_usage, 11,
  "SELECT current_database() AS domain_catalog, n.nspname AS domain_schema, t.typname AS "
  "domain_name, current_database() AS table_catalog, o.nspname AS table_schema, c.relname AS "
  "table_name, a.attname AS column_name FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace "
  "n ON n.oid = t.typnamespace JOIN pg_catalog.pg_attribute a ON a.atttypid = t.oid JOIN "
  "pg_catalog.pg_class c ON c.oid = a.attrelid JOIN pg_catalog.pg_namespace o ON o.oid = "
  "c.relnamespace WHERE t.typtype = 'd' AND c.relkind IN ('r', 'v', 'p') AND a.attnum > 0 AND "
  "NOT a.attisdropped"
  " AND " COT_OWNS("t.typowner"))
COT_INFORMATION_VIEW(routine_routine_usage, 11,
  "SELECT DISTINCT current_database() AS specific_catalog, n.nspname AS specific_schema, "
  "(p.proname || '_' || p.oid)::name AS specific_name, current_database() AS routine_catalog, "
  "un.nspname AS routine_schema, (u.proname || '_' || u.oid)::name AS routine_name FROM "
  "pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace JOIN "
  "pg_catalog.pg_depend d ON d.objid = p.oid AND d.classid = 1255 JOIN pg_catalog.pg_proc u ON "
  "u.oid = d.refobjid AND d.refclassid = 1255 JOIN pg_catalog.pg_namespace un ON un.oid = "
  "u.pronamespace WHERE p.prokind IN ('f', 'p') AND u.prokind IN ('f', 'p')"
  " AND " COT_OWNS("u.proowner"))
COT_INFORMATION_VIEW(routine_table_usage, 11,
  "SELECT DISTINCT current_database() AS specific_catalog, n.nspname AS specific_schema, "
  "(p.proname || '_' || p.oid)::name AS specific_name, current_database() AS routine_catalog, "
  "n.nspname AS routine_schema, p.proname AS routine_name, current_database() AS table_catalog, "
  "cn.nspname AS table_schema, c.relname AS table_name FROM pg_catalog.pg_proc p JOIN "
  "pg_catalog.pg_namespace n ON n.oid = p.pronamespace JOIN pg_catalog.pg_depend d ON d.objid = "
  "p.oid AND d.classid = 1255 JOIN pg_catalog.pg_class c ON c.oid = d.refobjid AND d.refclassid ="
  " 1259 JOIN pg_catalog.pg_namespace cn ON cn.oid = c.relnamespace WHERE c.relkind IN ('r', 'v',"
  " 'p')"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(routine_column_usage, 11,
  "SELECT DISTINCT current_database() AS specific_catalog, n.nspname AS specific_schema, "
  "(p.proname || '_' || p.oid)::name AS specific_name, current_database() AS routine_catalog, "
  "n.nspname AS routine_schema, p.proname AS routine_name, current_database() AS table_catalog, "
  "cn.nspname AS table_schema, c.relname AS table_name, a.attname AS column_name FROM "
  "pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace JOIN "
  "pg_catalog.pg_depend d ON d.objid = p.oid AND d.classid = 1255 JOIN pg_catalog.pg_class c ON "
  "c.oid = d.refobjid AND d.refclassid = 1259 JOIN pg_catalog.pg_namespace cn ON cn.oid = "
  "c.relnamespace JOIN pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = "
  "d.refobjsubid WHERE c.relkind IN ('r', 'v', 'p')"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(routine_sequence_usage, 11,
  "SELECT DISTINCT current_database() AS specific_catalog, n.nspname AS specific_schema, "
  "(p.proname || '_' || p.oid)::name AS specific_name, current_database() AS routine_catalog, "
  "n.nspname AS routine_schema, p.proname AS routine_name, current_database() AS "
  "sequence_catalog, cn.nspname AS sequence_schema, c.relname AS sequence_name FROM "
  "pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace JOIN "
  "pg_catalog.pg_depend d ON d.objid = p.oid AND d.classid = 1255 JOIN pg_catalog.pg_class c ON "
  "c.oid = d.refobjid AND d.refclassid = 1259 JOIN pg_catalog.pg_namespace cn ON cn.oid = "
  "c.relnamespace WHERE c.relkind = 'S'"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(information_schema_catalog_name, 11,
  "SELECT current_database() AS catalog_name")
COT_INFORMATION_VIEW(character_sets, 11,
  "SELECT NULL::name AS character_set_catalog, NULL::name AS character_set_schema, "
  "'UTF8'::name AS character_set_name, 'UCS'::name AS character_repertoire, 'UTF8'::name AS "
  "form_of_use, current_database() AS default_collate_catalog, NULL::name AS "
  "default_collate_schema, NULL::name AS default_collate_name")
COT_INFORMATION_VIEW(collations, 11,
  "SELECT current_database() AS collation_catalog, n.nspname AS collation_schema, c.collname "
  "AS collation_name, 'NO PAD'::varchar AS pad_attribute FROM pg_catalog.pg_collation c JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.collnamespace")
COT_INFORMATION_VIEW(collation_character_set_applicability, 11,
  "SELECT current_database() AS collation_catalog, n.nspname AS collation_schema, c.collname "
  "AS collation_name, NULL::name AS character_set_catalog, NULL::name AS "
  "character_set_schema, 'UTF8'::name AS character_set_name FROM pg_catalog.pg_collation c "
  "JOIN pg_catalog.pg_namespace n ON n.oid = c.collnamespace")
COT_INFORMATION_VIEW(column_udt_usage, 11,
  "SELECT current_database() AS udt_catalog, tn.nspname AS udt_schema, t.typname AS udt_name, "
  "current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS table_name, "
  "a.attname AS column_name FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = "
  "a.attrelid JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace LEFT JOIN "
  "pg_catalog.pg_type d ON d.oid = a.atttypid AND d.typtype = 'd' JOIN pg_catalog.pg_type t ON "
  "t.oid = coalesce(d.typbasetype, a.atttypid) JOIN pg_catalog.pg_namespace tn ON tn.oid = "
  "t.typnamespace WHERE a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p', 'v') AND "
  COT_OWNS("t.typowner"))
COT_INFORMATION_VIEW(domain_udt_usage, 11,
  "SELECT current_database() AS udt_catalog, tn.nspname AS udt_schema, t.typname AS udt_name, "
  "current_database() AS domain_catalog, n.nspname AS domain_schema, d.typname AS domain_name "
  "FROM pg_catalog.pg_type d JOIN pg_catalog.pg_namespace n ON n.oid = d.typnamespace JOIN "
  "pg_catalog.pg_type t ON t.oid = d.typbasetype JOIN pg_catalog.pg_namespace tn ON tn.oid = "
  "t.typnamespace WHERE d.typtype = 'd' AND " COT_OWNS("t.typowner"))
COT_INFORMATION_VIEW(constraint_table_usage, 11,
  "SELECT current_database() AS table_catalog, o.nspname AS table_schema, c.relname AS "
  "table_name, current_database() AS constraint_catalog, n.nspname AS constraint_schema, "
  "k.conname AS constraint_name FROM pg_catalog.pg_constraint k JOIN pg_catalog.pg_namespace "
  "n ON n.oid = k.connamespace JOIN pg_catalog.pg_class c ON c.oid = CASE k.contype WHEN 'f' "
  "THEN k.confrelid ELSE k.conrelid END JOIN pg_catalog.pg_namespace o ON o.oid = "
  "c.relnamespace WHERE k.contype IN ('f', 'p', 'u')"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(view_table_usage, 11,
  "SELECT DISTINCT current_database() AS view_catalog, n.nspname AS view_schema, v.relname AS "
  "view_name, current_database() AS table_catalog, o.nspname AS table_schema, c.relname AS "
  "table_name FROM pg_catalog.pg_class v JOIN pg_catalog.pg_namespace n ON n.oid = "
  "v.relnamespace JOIN pg_catalog.pg_rewrite r ON r.ev_class = v.oid JOIN "
  "pg_catalog.pg_depend d ON d.classid = 2618 AND d.objid = r.oid JOIN pg_catalog.pg_class c "
  "ON d.refclassid = 1259 AND c.oid = d.refobjid AND c.oid <> v.oid JOIN "
  "pg_catalog.pg_namespace o ON o.oid = c.relnamespace WHERE v.relkind = 'v' AND c.relkind IN "
  "('r', 'v', 'p')"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(view_column_usage, 11,
  "SELECT DISTINCT current_database() AS view_catalog, n.nspname AS view_schema, v.relname AS "
  "view_name, current_database() AS table_catalog, o.nspname AS table_schema, c.relname AS "
  "table_name, a.attname AS column_name FROM pg_catalog.pg_class v JOIN "
  "pg_catalog.pg_namespace n ON n.oid = v.relnamespace JOIN pg_catalog.pg_rewrite r ON "
  "r.ev_class = v.oid JOIN pg_catalog.pg_depend d ON d.classid = 2618 AND d.objid = r.oid "
  "JOIN pg_catalog.pg_class c ON d.refclassid = 1259 AND c.oid = d.refobjid AND c.oid <> "
  "v.oid JOIN pg_catalog.pg_namespace o ON o.oid = c.relnamespace JOIN "
  "pg_catalog.pg_attribute a ON a.attrelid = c.oid AND a.attnum = d.refobjsubid WHERE "
  "v.relkind = 'v' AND c.relkind IN ('r', 'v', 'p')"
  " AND " COT_OWNS("c.relowner"))
COT_INFORMATION_VIEW(view_routine_usage, 11,
  "SELECT DISTINCT current_database() AS table_catalog, n.nspname AS table_schema, v.relname "
  "AS table_name, current_database() AS specific_catalog, o.nspname AS specific_schema, "
  "(p.proname || '_' || p.oid)::name AS specific_name FROM pg_catalog.pg_class v JOIN "
  "pg_catalog.pg_namespace n ON n.oid = v.relnamespace JOIN pg_catalog.pg_rewrite r ON "
  "r.ev_class = v.oid JOIN pg_catalog.pg_depend d ON d.classid = 2618 AND d.objid = r.oid "
  "JOIN pg_catalog.pg_proc p ON d.refclassid = 1255 AND p.oid = d.refobjid JOIN "
  "pg_catalog.pg_namespace o ON o.oid = p.pronamespace WHERE v.relkind = 'v'"
  " AND " COT_OWNS("p.proowner"))
// There are no foreign tables.
COT_INFORMATION_VIEW(foreign_data_wrappers, 11,
  "SELECT NULL::name AS foreign_data_wrapper_catalog, NULL::name AS "
  "foreign_data_wrapper_name, NULL::name AS authorization_identifier, NULL::varchar AS "
  "library_name, NULL::varchar AS foreign_data_wrapper_language WHERE false")
COT_INFORMATION_VIEW(foreign_servers, 11,
  "SELECT NULL::name AS foreign_server_catalog, NULL::name AS foreign_server_name, NULL::name "
  "AS foreign_data_wrapper_catalog, NULL::name AS foreign_data_wrapper_name, NULL::varchar AS "
  "foreign_server_type, NULL::varchar AS foreign_server_version, NULL::name AS "
  "authorization_identifier WHERE false")
COT_INFORMATION_VIEW(foreign_tables, 11,
  "SELECT NULL::name AS foreign_table_catalog, NULL::name AS foreign_table_schema, NULL::name "
  "AS foreign_table_name, NULL::name AS foreign_server_catalog, NULL::name AS "
  "foreign_server_name WHERE false")
#include "sql/catalog/information_privileges.inc"
#include "sql/catalog/information_types.inc"

#undef COT_SEES_TYPE
#undef COT_SEES_ROUTINE
#undef COT_SEES_COLUMN
#undef COT_SEES_TABLE
#undef COT_ANY_USE
#undef COT_WRITING
#undef COT_SEES
#undef COT_FOR_OWNER
#undef COT_OWNS
