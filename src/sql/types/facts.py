#!/usr/bin/env python3
"""Writes the tables of types, functions, operators, casts and aggregates (*.inc) from PostgreSQL's own
catalogs: exactly the rows whose implementation COT_SQL and COT_SQL_AGGREGATE name in this folder.

usage: src/sql/types/facts.py [psql's options: -h DIRECTORY -p PORT -U USER]
"""

import re
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
TYPES = """bool bytea char name int8 int2 int2vector int4 regproc text oid xid cid oidvector json pg_node_tree
float4 float8 unknown aclitem bpchar varchar date time timestamp timestamptz interval timetz numeric regprocedure
regoper regoperator regclass regtype record cstring any anyarray void trigger internal anyelement anynonarray uuid
jsonb anyenum regnamespace regrole xid8 anycompatible anycompatiblearray anycompatiblenonarray
refcursor _record event_trigger anyrange anymultirange anycompatiblerange anycompatiblemultirange""".split()
HEAD = "// Written by facts.py from the catalogs of PostgreSQL {}.\n"


def ask(sql):
    out = subprocess.run(["psql", "-XqAt", "-F", "\t", "-v", "ON_ERROR_STOP=1", *sys.argv[1:], "-c", sql],
                         check=True, capture_output=True, text=True).stdout
    return [line.split("\t") for line in out.splitlines()]


def implementations(macro):
    """What PostgreSQL calls it -> what it is called here."""
    found = {}
    for path in sorted(HERE.glob("*.cc")):
        for name, of in re.findall(rf'^{macro}\((\w+),\s*((?:"[^"]*"\s*)+)\)', path.read_text(), re.M):
            for theirs in "".join(re.findall(r'"([^"]*)"', of)).split():
                if theirs in found:
                    sys.exit(f"{path.name}: {theirs} is {found[theirs]} already")
                found[theirs] = name
    return found


def write(name, rows):
    version = ask("show server_version")[0][0].split()[0]
    (HERE / name).write_text(HEAD.format(version) + "".join(row + "\n" for row in rows))
    print(f"{name}: {len(rows)} rows")


def types():
    names = ",".join(f"'{name}'" for name in TYPES)
    rows = ask(f"""select t.oid, t.typname, format_type(t.oid, null), t.typlen, t.typcategory, t.typispreferred,
        t.typelem, t.typarray from pg_type t where t.typname in ({names})
        or t.typelem in (select oid from pg_type where typname in ({names})) and t.typcategory = 'A'
        order by t.oid""")
    known = {row[0] for row in rows}
    quoted = lambda text: '"' + text.replace('"', '\\"') + '"'
    write("types.inc", [
        f"COT_TYPE({oid}, {quoted(name)}, {quoted(sql)}, {length}, '{category}', "
        f"{'true' if preferred == 't' else 'false'}, {element}, {array if array in known else 0})"
        for oid, name, sql, length, category, preferred, element, array in rows])
    return known


def functions(known):
    here = implementations("COT_SQL")
    rows, used = [], set()
    for oid, name, source, sql, result, traits, arguments in ask("""
            select oid, proname, prosrc, prolang = 14, prorettype, provolatile::text || case when proisstrict then 's' else '' end
            || case when provariadic <> 0 then 'v' else '' end || case when proretset then 'r' else '' end
            || case when pronargdefaults > 0 then pronargdefaults::text else '' end, proargtypes
            from pg_proc where prokind = 'f' and prolang in (12, 14) and oid < 10000 order by proname collate "C", oid"""):
        key = oid if oid in here else source if sql == "f" and source in here else None
        if key is None:
            continue
        used.add(key)
        if known.issuperset([result, *arguments.split()]):
            rows.append((int(oid), name, result, traits, here[key], arguments.split()))
    if missing := set(here) - used:
        sys.exit(f"PostgreSQL has no {sorted(missing)}")
    half = len(rows) // 2
    text = ["COT_FUNCTION(" + ", ".join([str(oid), f'"{name}"', result, f'"{traits}"', call, *arguments]) + ")"
            for oid, name, result, traits, call, arguments in rows]
    write("functions.inc", text[:half])
    write("functions_more.inc", text[half:])
    order = sorted(range(len(rows)), key=lambda i: rows[i][0])
    lines = [", ".join(map(str, order[i:i + 16])) + "," for i in range(0, len(order), 16)]
    write("function_order.inc", lines)
    return {str(row[0]) for row in rows}


def operators(known, present):
    write("operators.inc", [
        f'COT_OPERATOR({oid}, "{name}", {left}, {right}, {result}, {function})'
        for oid, name, left, right, result, function in ask("""
            select oid, oprname, oprleft, oprright, oprresult, oprcode::oid from pg_operator
            where oid < 10000 order by oprname collate "C", oid""")
        if function in present and known.issuperset({left, right} - {"0"})])


def casts(known, present):
    write("casts.inc", [
        f"COT_CAST({source}, {target}, '{context}', {function}, {'true' if method == 'i' else 'false'})"
        for source, target, context, function, method in ask("""
            select castsource, casttarget, castcontext, castfunc, castmethod from pg_cast
            where castsource <> casttarget order by 1, 2""")
        if {source, target} <= known and (function == "0" or function in present)])


def aggregates(known):
    here = implementations("COT_SQL_AGGREGATE")
    rows = []
    for oid, name, result, arguments, signature in ask("""
            select oid, proname, prorettype, proargtypes, proname || '(' || array_to_string(array(
                select typname from unnest(proargtypes) with ordinality a(type, n) join pg_type t on t.oid = a.type
                order by n), ',') || ')' from pg_proc where prokind = 'a' order by proname collate "C", oid"""):
        if signature in here:
            rows.append("COT_AGGREGATE(" + ", ".join([oid, f'"{name}"', result, here.pop(signature), *arguments.split()]) + ")")
    if here:
        sys.exit(f"PostgreSQL has no aggregates {sorted(here)}")
    write("aggregates.inc", rows)


def zones():
    by_date = dict(ask(r"""
        select lower(m[1]), m[2] from pg_config,
        regexp_matches(pg_read_file(setting || '/timezonesets/Default'), '^(\w+)[ \t]+(\w+/\S+)', 'gn') m where name = 'SHAREDIR'"""))
    write("zone_abbreviations.inc", [
        f'COT_ZONE_BY_DATE("{name}", "{by_date[name]}")' if name in by_date else
        f'COT_ZONE("{name}", {east}, {"true" if summer == "t" else "false"})' for name, east, summer in ask("""
            select lower(abbrev), extract(epoch from utc_offset)::int, is_dst from pg_timezone_abbrevs
            order by lower(abbrev) collate "C" """)])


def keywords():
    words = [f"""{{"{word}", '{category}', {'true' if bare == 't' else 'false'}}},""" for word, category, bare in ask("""
        select word, catcode, barelabel from pg_get_keywords() order by word collate "C" """)]
    write("keywords.inc", [" ".join(words[i:i + 2]) for i in range(0, len(words), 2)])


def type_io(known):
    rows = ask(f"""select oid, typinput::oid, typoutput::oid, typreceive::oid, typsend::oid from pg_type
        where oid in ({",".join(known)}) order by oid""")
    used = ",".join(oid for row in rows for oid in row[1:])
    write("type_io.inc", [f"COT_TYPE_IO({', '.join(row)})" for row in rows] + [
        f'COT_IO_FUNCTION({oid}, "{name}", {result}, {argument})' for oid, name, result, argument in ask(f"""
            select oid, proname, prorettype, proargtypes[0] from pg_proc
            where oid in ({used}) or proname in ('enum_in', 'enum_out', 'enum_recv', 'enum_send',
                'domain_in', 'domain_recv') order by oid""")])


if __name__ == "__main__":
    known_types = types()
    present_functions = functions(known_types)
    operators(known_types, present_functions)
    casts(known_types, present_functions)
    aggregates(known_types)
    zones()
    keywords()
    type_io(known_types)
