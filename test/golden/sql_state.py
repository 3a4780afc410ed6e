"""The rows and the privileges of a SQL database, in the form that sql_state.json has them."""

import json
from typing import Any

from golden.samples import FOLDER
from golden.v12.clients import sql

RECORD = FOLDER / "sql_state.json"

# Temporary objects and the members of extensions are left out.
PRIVILEGES = """
WITH schemas AS (SELECT oid, quote_ident(nspname) || '.' prefix FROM pg_namespace WHERE oid >= 16384 OR nspname = 'public'),
members AS (SELECT objid FROM pg_depend WHERE deptype = 'e'),
objects (kind, name, oid) AS (
  SELECT CASE relkind WHEN 'S' THEN 'sequence' ELSE 'table' END, prefix || quote_ident(relname), c.oid
  FROM pg_class c JOIN schemas s ON s.oid = relnamespace WHERE relkind IN ('r', 'p', 'v', 'm', 'S')
  UNION ALL SELECT 'function', prefix || proname || '(' || pg_get_function_identity_arguments(p.oid) || ')', p.oid
  FROM pg_proc p JOIN schemas s ON s.oid = pronamespace WHERE p.oid NOT IN (TABLE members)
  UNION ALL SELECT 'type', prefix || typname, t.oid
  FROM pg_type t JOIN schemas s ON s.oid = typnamespace WHERE typtype IN ('e', 'd') AND t.oid NOT IN (TABLE members)
  UNION ALL SELECT 'schema', prefix, oid FROM schemas
  UNION ALL SELECT 'database', '', oid FROM pg_database WHERE datname = current_database()),
words (kind, word) AS (
  SELECT 'table', unnest('{select,insert,update,delete,truncate,references,trigger}'::text[])
  UNION ALL SELECT 'sequence', unnest('{select,update,usage}'::text[])
  UNION ALL SELECT 'schema', unnest('{usage,create}'::text[])
  UNION ALL SELECT 'database', unnest('{connect,create,temporary}'::text[])
  UNION ALL VALUES ('function', 'execute'), ('type', 'usage')),
roles (role) AS (SELECT rolname::text FROM pg_roles WHERE NOT rolsuper AND left(rolname, 3) <> 'pg_' UNION SELECT 'public')
SELECT kind || ' ' || name, role, CASE kind
  WHEN 'table' THEN CASE
    WHEN has_table_privilege(role, oid, word) THEN word
    WHEN word IN ('delete', 'truncate', 'trigger') THEN NULL
    WHEN has_any_column_privilege(role, oid, word) THEN word || '-column' END
  WHEN 'sequence' THEN CASE WHEN has_sequence_privilege(role, oid, word) THEN word END
  WHEN 'function' THEN CASE WHEN has_function_privilege(role, oid, word) THEN word END
  WHEN 'type' THEN CASE WHEN has_type_privilege(role, oid, word) THEN word END
  WHEN 'schema' THEN CASE WHEN has_schema_privilege(role, oid, word) THEN word END
  ELSE CASE WHEN has_database_privilege(role, oid, word) THEN word END END
FROM objects JOIN words USING (kind), roles
"""

ROW_DIGESTS = r"""
SELECT format('SELECT %1$L, count(*), left(md5(string_agg(md5(t::text), '''' ORDER BY md5(t::text) COLLATE "C")), 12) FROM ONLY %1$s t',
              format('%I.%I', schemaname, tablename))
FROM pg_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema') \gexec
"""


def databases() -> list[str]:
    return sql("SELECT datname FROM pg_database WHERE datallowconn ORDER BY 1").splitlines()


def rows(database: str) -> dict[str, str]:
    """By table: the number of its rows and their digest."""
    return dict(line.split("|", 1) for line in sql(ROW_DIGESTS, database).splitlines())


def privileges(database: str) -> dict[str, dict[str, str]]:
    """By object, such as "table public.t", and by role that has any: what has_*_privilege confirms."""
    held: dict[str, dict[str, list[str]]] = {}
    for line in sorted(sql(PRIVILEGES, database).splitlines()):
        name, role, word = line.rsplit("|", 2)
        roles = held.setdefault(name.strip(), {})
        if word:
            roles.setdefault(role, []).append(word)
    return {name: {role: " ".join(words) for role, words in roles.items()} for name, roles in held.items()}


def observe(database: str) -> dict[str, Any]:
    return {"rows": rows(database), "privileges": privileges(database)}


def recorded() -> dict[str, Any]:
    """By archive: "databases" has `observe` of each, and "restored" what the restore of its old table adds to postgres."""
    return json.loads(RECORD.read_text())
