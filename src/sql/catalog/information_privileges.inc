// The views of information_schema about roles and privileges [PG15 ch. 37].
#define COT_ROLE_NAME(oid) \
  "CASE " oid " WHEN 0 THEN 'PUBLIC' ELSE pg_get_userbyid(" oid ") END::name"
#define COT_GRANT_ROLES \
  COT_ROLE_NAME("g.grantor") " AS grantor, " COT_ROLE_NAME("g.grantee") " AS grantee, "
#define COT_GRANT_KIND(owner) \
  "g.privilege_type::varchar AS privilege_type, CASE WHEN g.is_grantable OR (g.grantee <> 0 AND " \
  "pg_has_role(g.grantee, " owner ", 'USAGE')) THEN 'YES' ELSE 'NO' END::varchar AS is_grantable "
#define COT_GRANT_IS_VISIBLE \
  "(g.grantee = 0 OR pg_has_role(g.grantor, 'USAGE') OR pg_has_role(g.grantee, 'USAGE'))"
#define COT_OF_ENABLED_ROLES(view) \
  "SELECT * FROM information_schema." view " WHERE grantor IN (SELECT role_name FROM " \
  "information_schema.enabled_roles) OR grantee IN (SELECT role_name FROM " \
  "information_schema.enabled_roles)"

COT_INFORMATION_VIEW(enabled_roles, 11,
  "SELECT rolname AS role_name FROM pg_catalog.pg_roles WHERE pg_has_role(oid, 'USAGE')")
COT_INFORMATION_VIEW(applicable_roles, 11,
  "SELECT pg_get_userbyid(m.member) AS grantee, pg_get_userbyid(m.roleid) AS role_name, CASE WHEN "
  "m.admin_option THEN 'YES' ELSE 'NO' END::varchar AS is_grantable FROM (SELECT member, roleid, "
  "admin_option FROM pg_catalog.pg_auth_members UNION SELECT datdba, 6171::oid, false FROM "
  "pg_catalog.pg_database WHERE datname = current_database()) m WHERE pg_has_role(m.member, "
  "'USAGE')")
COT_INFORMATION_VIEW(administrable_role_authorizations, 11,
  "SELECT * FROM information_schema.applicable_roles WHERE is_grantable = 'YES'")
COT_INFORMATION_VIEW(table_privileges, 11,
  "SELECT " COT_GRANT_ROLES "current_database() AS table_catalog, n.nspname AS table_schema, "
  "c.relname AS table_name, " COT_GRANT_KIND("c.relowner") ", CASE g.privilege_type WHEN 'SELECT' "
  "THEN 'YES' ELSE 'NO' END::varchar AS with_hierarchy FROM pg_catalog.pg_class c JOIN "
  "pg_catalog.pg_namespace n ON n.oid = c.relnamespace, aclexplode(coalesce(c.relacl, "
  "acldefault('r', c.relowner))) g WHERE c.relkind IN ('r', 'v', 'p') AND " COT_GRANT_IS_VISIBLE)
COT_INFORMATION_VIEW(column_privileges, 11,
  "SELECT DISTINCT " COT_GRANT_ROLES "current_database() AS table_catalog, n.nspname AS "
  "table_schema, c.relname AS table_name, a.attname AS column_name, " COT_GRANT_KIND("c.relowner")
  "FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace JOIN "
  "pg_catalog.pg_attribute a ON a.attrelid = c.oid, aclexplode(coalesce(c.relacl, acldefault('r', "
  "c.relowner)) || a.attacl) g WHERE c.relkind IN ('r', 'v', 'p') AND a.attnum > 0 AND NOT "
  "a.attisdropped AND g.privilege_type IN ('INSERT', 'SELECT', 'UPDATE', 'REFERENCES') AND "
  COT_GRANT_IS_VISIBLE)
COT_INFORMATION_VIEW(routine_privileges, 11,
  "SELECT " COT_GRANT_ROLES "current_database() AS specific_catalog, n.nspname AS "
  "specific_schema, (p.proname || '_' || p.oid::text)::name AS specific_name, current_database() "
  "AS routine_catalog, n.nspname AS routine_schema, p.proname AS routine_name, "
  COT_GRANT_KIND("p.proowner") "FROM pg_catalog.pg_proc p JOIN pg_catalog.pg_namespace n ON n.oid "
  "= p.pronamespace, aclexplode(coalesce(p.proacl, acldefault('f', p.proowner))) g WHERE "
  COT_GRANT_IS_VISIBLE)
COT_INFORMATION_VIEW(udt_privileges, 11,
  "SELECT " COT_GRANT_ROLES "current_database() AS udt_catalog, n.nspname AS udt_schema, "
  "t.typname AS udt_name, ('TYPE ' || g.privilege_type)::varchar AS privilege_type, CASE WHEN "
  "g.is_grantable OR (g.grantee <> 0 AND pg_has_role(g.grantee, t.typowner, 'USAGE')) THEN 'YES' "
  "ELSE 'NO' END::varchar AS is_grantable FROM pg_catalog.pg_type t JOIN pg_catalog.pg_namespace "
  "n ON n.oid = t.typnamespace, aclexplode(coalesce(t.typacl, acldefault('T', t.typowner))) g "
  "WHERE t.typtype = 'c' AND " COT_GRANT_IS_VISIBLE)
COT_INFORMATION_VIEW(usage_privileges, 11,
  "SELECT " COT_GRANT_ROLES "current_database() AS object_catalog, n.nspname AS object_schema, "
  "o.name AS object_name, o.kind::varchar AS object_type, " COT_GRANT_KIND("o.owner") "FROM "
  "(SELECT typname AS name, typnamespace AS namespace, typowner AS owner, 'DOMAIN' AS kind, "
  "coalesce(typacl, acldefault('T', typowner)) AS acl FROM pg_catalog.pg_type WHERE typtype = 'd' "
  "UNION ALL SELECT relname, relnamespace, relowner, 'SEQUENCE', coalesce(relacl, acldefault('s', "
  "relowner)) FROM pg_catalog.pg_class WHERE relkind = 'S') o JOIN pg_catalog.pg_namespace n ON "
  "n.oid = o.namespace, aclexplode(o.acl) g WHERE g.privilege_type = 'USAGE' AND "
  COT_GRANT_IS_VISIBLE)
COT_INFORMATION_VIEW(role_table_grants, 11, COT_OF_ENABLED_ROLES("table_privileges"))
COT_INFORMATION_VIEW(role_column_grants, 11, COT_OF_ENABLED_ROLES("column_privileges"))
COT_INFORMATION_VIEW(role_routine_grants, 11, COT_OF_ENABLED_ROLES("routine_privileges"))
COT_INFORMATION_VIEW(role_udt_grants, 11, COT_OF_ENABLED_ROLES("udt_privileges"))
COT_INFORMATION_VIEW(role_usage_grants, 11, COT_OF_ENABLED_ROLES("usage_privileges"))

#undef COT_ROLE_NAME
#undef COT_GRANT_ROLES
#undef COT_GRANT_KIND
#undef COT_GRANT_IS_VISIBLE
#undef COT_OF_ENABLED_ROLES
