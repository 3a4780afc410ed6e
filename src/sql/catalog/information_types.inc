// The views of information_schema that describe a type [PG15 ch. 37]. In the macros, `t` is that
// type's row of pg_type, and `tn` its schema. Subqueries cost nothing where they are not selected.
#define COT_DATA_TYPE \
  "CASE WHEN t.typelem <> 0 AND t.typlen = -1 THEN 'ARRAY' WHEN tn.nspname = 'pg_catalog' " \
  "THEN format_type(t.oid, NULL) WHEN t.oid IS NOT NULL THEN 'USER-DEFINED' END::varchar AS " \
  "data_type, "
#define COT_DESCRIBED(function, modifier, column) \
  "information_schema._pg_" function "(t.oid, " modifier ")" column ", "
#define COT_LENGTHS(modifier) \
  COT_DESCRIBED("char_max_length", modifier, " AS character_maximum_length") \
  COT_DESCRIBED("char_octet_length", modifier, " AS character_octet_length")
#define COT_PRECISIONS(modifier) \
  COT_DESCRIBED("numeric_precision", modifier, " AS numeric_precision") \
  COT_DESCRIBED("numeric_precision_radix", modifier, " AS numeric_precision_radix") \
  COT_DESCRIBED("numeric_scale", modifier, " AS numeric_scale") \
  COT_DESCRIBED("datetime_precision", modifier, " AS datetime_precision") \
  COT_DESCRIBED("interval_type", modifier, "::varchar AS interval_type") \
  "NULL::int AS interval_precision, "
#define COT_OF_COLLATION(oid, value) \
  "CASE WHEN " oid " NOT IN (0, 100) THEN (SELECT " value " FROM pg_catalog.pg_collation co JOIN " \
  "pg_catalog.pg_namespace cn ON cn.oid = co.collnamespace WHERE co.oid = " oid ") END "
#define COT_COLLATION(oid) \
  "NULL::name AS character_set_catalog, NULL::name AS character_set_schema, NULL::name AS " \
  "character_set_name, " COT_OF_COLLATION(oid, "current_database()") "AS collation_catalog, " \
  COT_OF_COLLATION(oid, "cn.nspname") "AS collation_schema, " \
  COT_OF_COLLATION(oid, "co.collname") "AS collation_name, "
#define COT_OF_IDENTITY(value) \
  "CASE WHEN a.attidentity IN ('a', 'd') THEN (SELECT " value " FROM pg_catalog.pg_sequence " \
  "WHERE seqrelid = information_schema._pg_identity_sequence(a.attrelid, a.attnum)) END"
#define COT_NO_MODIFIERS \
  "NULL::int AS character_maximum_length, NULL::int AS character_octet_length, NULL::name AS " \
  "character_set_catalog, NULL::name AS character_set_schema, NULL::name AS " \
  "character_set_name, NULL::name AS collation_catalog, NULL::name AS collation_schema, " \
  "NULL::name AS collation_name, NULL::int AS numeric_precision, NULL::int AS " \
  "numeric_precision_radix, NULL::int AS numeric_scale, NULL::int AS datetime_precision, " \
  "NULL::varchar AS interval_type, NULL::int AS interval_precision, "
#define COT_NO_SCOPE \
  "NULL::name AS scope_catalog, NULL::name AS scope_schema, NULL::name AS scope_name, " \
  "NULL::int AS maximum_cardinality, "
#define COT_COLUMN_MODIFIER "coalesce(d0.typtypmod, a.atttypmod)"

COT_INFORMATION_VIEW(columns, 10,
  "SELECT current_database() AS table_catalog, n.nspname AS table_schema, c.relname AS "
  "table_name, a.attname AS column_name, a.attnum::int AS ordinal_position, CASE WHEN "
  "a.attgenerated = 's' THEN NULL ELSE pg_get_expr(d.adbin, d.adrelid) END AS column_default, "
  "CASE WHEN a.attnotnull OR d0.typnotnull THEN 'NO' ELSE 'YES' END::varchar AS is_nullable, "
  COT_DATA_TYPE COT_LENGTHS(COT_COLUMN_MODIFIER) COT_PRECISIONS(COT_COLUMN_MODIFIER)
  COT_COLLATION("a.attcollation")
  "CASE WHEN d0.oid IS NOT NULL THEN current_database() END AS domain_catalog, dn.nspname AS "
  "domain_schema, d0.typname AS domain_name, current_database() AS udt_catalog, tn.nspname AS "
  "udt_schema, t.typname AS udt_name, "
  COT_NO_SCOPE
  "a.attnum::text::name AS dtd_identifier, 'NO' AS is_self_referencing, CASE WHEN "
  "a.attidentity IN ('a', 'd') THEN 'YES' ELSE 'NO' END::varchar AS is_identity, CASE "
  "a.attidentity WHEN 'a' THEN 'ALWAYS' WHEN 'd' THEN 'BY DEFAULT' END::varchar AS "
  "identity_generation, "
  COT_OF_IDENTITY("seqstart") "::varchar AS identity_start, "
  COT_OF_IDENTITY("seqincrement") "::varchar AS identity_increment, "
  COT_OF_IDENTITY("seqmax") "::varchar AS identity_maximum, "
  COT_OF_IDENTITY("seqmin") "::varchar AS identity_minimum, CASE WHEN "
  COT_OF_IDENTITY("seqcycle") " THEN 'YES' ELSE 'NO' END::varchar AS identity_cycle, "
  "CASE WHEN a.attgenerated = 's' THEN 'ALWAYS' ELSE 'NEVER' END AS "
  "is_generated, CASE WHEN a.attgenerated = 's' THEN pg_get_expr(d.adbin, d.adrelid) END AS "
  "generation_expression, CASE WHEN c.relkind <> 'v' OR pg_column_is_updatable(c.oid, "
  "a.attnum, false) THEN 'YES' ELSE 'NO' END::varchar AS is_updatable FROM "
  "pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace LEFT JOIN pg_catalog.pg_type d0 ON "
  "d0.oid = a.atttypid AND d0.typtype = 'd' LEFT JOIN pg_catalog.pg_namespace dn ON dn.oid = "
  "d0.typnamespace JOIN pg_catalog.pg_type t ON t.oid = coalesce(d0.typbasetype, a.atttypid) "
  "JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace LEFT JOIN pg_catalog.pg_attrdef "
  "d ON d.adrelid = a.attrelid AND d.adnum = a.attnum "
  "WHERE a.attnum > 0 AND NOT a.attisdropped AND c.relkind IN ('r', 'p', 'v')"
  " AND " COT_SEES_COLUMN(COT_ANY_USE))
COT_INFORMATION_VIEW(attributes, 11,
  "SELECT current_database() AS udt_catalog, n.nspname AS udt_schema, c.relname AS udt_name, "
  "a.attname AS attribute_name, a.attnum::int AS ordinal_position, NULL::varchar AS "
  "attribute_default, CASE WHEN t.typnotnull THEN 'NO' ELSE 'YES' END::varchar AS "
  "is_nullable, "
  COT_DATA_TYPE COT_LENGTHS("a.atttypmod")
  COT_COLLATION("a.attcollation") COT_PRECISIONS("a.atttypmod")
  "current_database() AS attribute_udt_catalog, tn.nspname AS attribute_udt_schema, t.typname "
  "AS attribute_udt_name, "
  COT_NO_SCOPE
  "a.attnum::text::name AS dtd_identifier, 'NO'::varchar AS is_derived_reference_attribute "
  "FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_class c ON c.oid = a.attrelid JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN pg_catalog.pg_type t ON t.oid = "
  "a.atttypid JOIN pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace "
  "WHERE c.relkind = 'c' AND a.attnum > 0 AND NOT a.attisdropped"
  " AND " COT_SEES_TYPE("c.relowner", "c.reltype"))
COT_INFORMATION_VIEW(domains, 11,
  "SELECT current_database() AS domain_catalog, n.nspname AS domain_schema, d.typname AS "
  "domain_name, "
  COT_DATA_TYPE COT_LENGTHS("d.typtypmod")
  COT_COLLATION("d.typcollation") COT_PRECISIONS("d.typtypmod")
  "d.typdefault::varchar AS domain_default, current_database() AS udt_catalog, tn.nspname AS "
  "udt_schema, t.typname AS udt_name, "
  COT_NO_SCOPE
  "'1'::name AS dtd_identifier FROM pg_catalog.pg_type d JOIN pg_catalog.pg_namespace n ON "
  "n.oid = d.typnamespace JOIN pg_catalog.pg_type t ON t.oid = d.typbasetype JOIN "
  "pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace "
  "WHERE d.typtype = 'd'"
  " AND " COT_SEES_TYPE("d.typowner", "d.oid"))
COT_INFORMATION_VIEW(user_defined_types, 11,
  "SELECT current_database() AS user_defined_type_catalog, n.nspname AS "
  "user_defined_type_schema, c.relname AS user_defined_type_name, 'STRUCTURED'::varchar AS "
  "user_defined_type_category, 'YES'::varchar AS is_instantiable, NULL::varchar AS is_final, "
  "NULL::varchar AS ordering_form, NULL::varchar AS ordering_category, NULL::name AS "
  "ordering_routine_catalog, NULL::name AS ordering_routine_schema, NULL::name AS "
  "ordering_routine_name, NULL::varchar AS reference_type, NULL::varchar AS data_type, "
  COT_NO_MODIFIERS
  "NULL::name AS source_dtd_identifier, NULL::name AS ref_dtd_identifier FROM "
  "pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE "
  "c.relkind = 'c'"
  " AND " COT_SEES_TYPE("c.relowner", "c.reltype"))
COT_INFORMATION_VIEW(routines, 11,
  "SELECT current_database() AS specific_catalog, n.nspname AS specific_schema, (p.proname || "
  "'_' || p.oid)::name AS specific_name, current_database() AS routine_catalog, n.nspname AS "
  "routine_schema, p.proname AS routine_name, CASE p.prokind WHEN 'f' THEN 'FUNCTION' WHEN "
  "'p' THEN 'PROCEDURE' END::varchar AS routine_type, NULL::name AS module_catalog, "
  "NULL::name AS module_schema, NULL::name AS module_name, NULL::name AS udt_catalog, "
  "NULL::name AS udt_schema, NULL::name AS udt_name, "
  COT_DATA_TYPE COT_NO_MODIFIERS
  "CASE WHEN tn.nspname IS NOT NULL THEN current_database() END AS type_udt_catalog, "
  "tn.nspname AS type_udt_schema, t.typname AS type_udt_name, "
  COT_NO_SCOPE
  "CASE WHEN p.prokind <> 'p' THEN '0' END::name AS dtd_identifier, CASE WHEN l.lanname = "
  "'sql' THEN 'SQL' ELSE 'EXTERNAL' END::varchar AS routine_body, "
  COT_FOR_OWNER("p.proowner", "p.prosrc") "::varchar AS "
  "routine_definition, NULL::varchar AS external_name, upper(l.lanname)::varchar AS "
  "external_language, 'GENERAL'::varchar AS parameter_style, CASE WHEN p.provolatile = 'i' "
  "THEN 'YES' ELSE 'NO' END::varchar AS is_deterministic, 'MODIFIES'::varchar AS "
  "sql_data_access, CASE WHEN p.prokind = 'p' THEN NULL WHEN p.proisstrict THEN 'YES' ELSE "
  "'NO' END::varchar AS is_null_call, NULL::varchar AS sql_path, 'YES'::varchar AS "
  "schema_level_routine, 0 AS max_dynamic_result_sets, NULL::varchar AS is_user_defined_cast, "
  "NULL::varchar AS is_implicitly_invocable, CASE WHEN p.prosecdef THEN 'DEFINER' ELSE "
  "'INVOKER' END::varchar AS security_type, NULL::name AS to_sql_specific_catalog, NULL::name "
  "AS to_sql_specific_schema, NULL::name AS to_sql_specific_name, 'NO'::varchar AS "
  "as_locator, NULL::timestamptz AS created, NULL::timestamptz AS last_altered, NULL::varchar "
  "AS new_savepoint_level, 'NO'::varchar AS is_udt_dependent, NULL::varchar AS "
  "result_cast_from_data_type, NULL::varchar AS result_cast_as_locator, NULL::int AS "
  "result_cast_char_max_length, NULL::int AS result_cast_char_octet_length, NULL::name AS "
  "result_cast_char_set_catalog, NULL::name AS result_cast_char_set_schema, NULL::name AS "
  "result_cast_char_set_name, NULL::name AS result_cast_collation_catalog, NULL::name AS "
  "result_cast_collation_schema, NULL::name AS result_cast_collation_name, NULL::int AS "
  "result_cast_numeric_precision, NULL::int AS result_cast_numeric_precision_radix, NULL::int "
  "AS result_cast_numeric_scale, NULL::int AS result_cast_datetime_precision, NULL::varchar "
  "AS result_cast_interval_type, NULL::int AS result_cast_interval_precision, NULL::name AS "
  "result_cast_type_udt_catalog, NULL::name AS result_cast_type_udt_schema, NULL::name AS "
  "result_cast_type_udt_name, NULL::name AS result_cast_scope_catalog, NULL::name AS "
  "result_cast_scope_schema, NULL::name AS result_cast_scope_name, NULL::int AS "
  "result_cast_maximum_cardinality, NULL::name AS result_cast_dtd_identifier FROM "
  "pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = p.pronamespace JOIN "
  "pg_catalog.pg_language l ON l.oid = p.prolang LEFT JOIN (pg_catalog.pg_type t JOIN "
  "pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace) ON t.oid = p.prorettype AND "
  "p.prokind <> 'p'"
  " WHERE " COT_SEES_ROUTINE)
COT_INFORMATION_VIEW(parameters, 11,
  "SELECT current_database() AS specific_catalog, n.nspname AS specific_schema, (p.proname || "
  "'_' || p.oid)::name AS specific_name, a.at::int AS ordinal_position, CASE "
  "p.proargmodes[a.at] WHEN 'o' THEN 'OUT' WHEN 't' THEN 'OUT' WHEN 'b' THEN 'INOUT' ELSE "
  "'IN' END::varchar AS parameter_mode, 'NO'::varchar AS is_result, 'NO'::varchar AS "
  "as_locator, NULLIF(p.proargnames[a.at], '')::name AS parameter_name, "
  COT_DATA_TYPE COT_NO_MODIFIERS
  "current_database() AS udt_catalog, tn.nspname AS udt_schema, t.typname AS udt_name, "
  COT_NO_SCOPE
  "a.at::text::name AS dtd_identifier, "
  COT_FOR_OWNER("p.proowner", "pg_get_function_arg_default(p.oid, a.at::int)") "::varchar "
  "AS parameter_default FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid = "
  "p.pronamespace CROSS JOIN unnest(COALESCE(p.proallargtypes, p.proargtypes::oid[])) WITH "
  "ORDINALITY a(type, at) JOIN pg_catalog.pg_type t ON t.oid = a.type JOIN "
  "pg_catalog.pg_namespace tn ON tn.oid = t.typnamespace"
  " WHERE " COT_SEES_ROUTINE)
COT_INFORMATION_VIEW(element_types, 11,
  "SELECT current_database() AS object_catalog, n.nspname AS object_schema, x.name AS "
  "object_name, x.kind::varchar AS object_type, x.at::text::name AS "
  "collection_type_identifier, "
  COT_DATA_TYPE
  "NULL::int AS character_maximum_length, NULL::int AS character_octet_length, "
  COT_COLLATION("x.collation_oid")
  "NULL::int AS numeric_precision, NULL::int AS numeric_precision_radix, NULL::int AS "
  "numeric_scale, NULL::int AS datetime_precision, NULL::varchar AS interval_type, NULL::int "
  "AS interval_precision, NULL::varchar AS domain_default, current_database() AS udt_catalog, "
  "tn.nspname AS udt_schema, t.typname AS udt_name, "
  COT_NO_SCOPE
  "('a' || x.at)::name AS dtd_identifier FROM (SELECT c.relnamespace, c.relname, CASE "
  "c.relkind WHEN 'c' THEN 'USER-DEFINED TYPE' ELSE 'TABLE' END, a.attnum, a.atttypid, "
  "a.attcollation FROM pg_catalog.pg_class c JOIN pg_catalog.pg_attribute a ON a.attrelid = "
  "c.oid WHERE c.relkind IN ('r', 'v', 'c', 'p') AND NOT a.attisdropped AND CASE c.relkind WHEN "
  "'c' THEN " COT_SEES_TYPE("c.relowner", "c.reltype") " ELSE " COT_SEES_COLUMN(COT_ANY_USE)
  " END UNION ALL SELECT "
  "typnamespace, typname, 'DOMAIN', 1, typbasetype, typcollation FROM pg_catalog.pg_type "
  "WHERE typtype = 'd' AND " COT_SEES_TYPE("typowner", "oid")
  " UNION ALL SELECT p.pronamespace, (p.proname || '_' || p.oid)::name, "
  "'ROUTINE', a.at - 1, a.type, 0 FROM pg_catalog.pg_proc p CROSS JOIN unnest(p.prorettype || "
  "COALESCE(p.proallargtypes, p.proargtypes::oid[])) WITH ORDINALITY a(type, at) WHERE "
  COT_SEES_ROUTINE ") x "
  "(namespace, name, kind, at, type, collation_oid) JOIN pg_catalog.pg_namespace n ON n.oid = "
  "x.namespace JOIN pg_catalog.pg_type whole ON whole.oid = x.type AND whole.typlen = -1 JOIN "
  "pg_catalog.pg_type t ON t.oid = whole.typelem JOIN pg_catalog.pg_namespace tn ON tn.oid = "
  "t.typnamespace ")
#undef COT_COLUMN_MODIFIER
#undef COT_NO_SCOPE
#undef COT_NO_MODIFIERS
#undef COT_OF_IDENTITY
#undef COT_COLLATION
#undef COT_OF_COLLATION
#undef COT_PRECISIONS
#undef COT_LENGTHS
#undef COT_DESCRIBED
#undef COT_DATA_TYPE
