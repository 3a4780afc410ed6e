#!/usr/bin/env python3
"""Writes the tables of types, functions, operators, casts and aggregates (*.inc) from PostgreSQL's own
catalogs: exactly the rows whose implementation COT_SQL, COT_SQL_AGGREGATE and COT_SQL_TYPE name in this
folder and below.

usage: src/sql/types/facts.py [psql's options: -h DIRECTORY -p PORT -U USER]
"""

import json
import re
import subprocess
import sys
from collections import defaultdict
from pathlib import Path
from typing import Any

Row = dict[str, Any]

HERE = Path(__file__).resolve().parent
# The types without a COT_SQL_TYPE.
TYPES = """bool bytea char name int8 int2 int2vector int4 regproc text oid xid cid oidvector json pg_node_tree
float4 float8 unknown aclitem bpchar varchar date time timestamp timestamptz interval timetz numeric regprocedure
regoper regoperator regclass regtype record cstring any anyarray void trigger internal anyelement anynonarray uuid
jsonb anyenum regnamespace regrole xid8 anycompatible anycompatiblearray anycompatiblenonarray
refcursor _record event_trigger anyrange anymultirange anycompatiblerange anycompatiblemultirange
money regconfig regdictionary regcollation""".split()
HEAD = "// Written by facts.py from the catalogs of PostgreSQL {}.\n"
LINES_MAX, COLUMNS_MAX = 590, 100

OID_COLUMNS = """oid typelem typarray typinput typoutput typreceive typsend prorettype proargtypes proallargtypes oprleft
oprright oprresult oprcode castsource casttarget castfunc""".split()
QUERIES = {
    "version": "select split_part(current_setting('server_version'), ' ', 1) as version",
    "types": """select oid, typname, format_type(oid, null) as sql, typlen, typcategory, typispreferred, typelem, typarray,
        typinput::oid, typoutput::oid, typreceive::oid, typsend::oid, typtype, typalign, typstorage, typcollation::int8
        from pg_type""",
    "functions": """select oid, proname, prosrc, prolang::int8, prokind, prorettype, provolatile, proisstrict,
        provariadic <> 0 as variadic, proretset, pronargdefaults, proargtypes, proallargtypes, proargnames, proargmodes,
        array(select pg_get_function_arg_default(oid, n) from generate_series(1, cardinality(proargnames)) n) as defaults,
        proname || '(' || array_to_string(array(
            select typname from unnest(proargtypes) with ordinality a(type, n) join pg_type t on t.oid = a.type
            order by n), ',') || ')' as signature from pg_proc""",
    "operators": "select oid, oprname, oprleft, oprright, oprresult, oprcode::oid from pg_operator",
    "casts": "select castsource, casttarget, castcontext, castfunc, castmethod from pg_cast where castsource <> casttarget",
    "zones_by_date": r"""select lower(m[1]) as name, m[2] as zone from pg_config,
        regexp_matches(pg_read_file(setting || '/timezonesets/Default'), '^(\w+)[ \t]+(\w+/\S+)', 'gn') m
        where name = 'SHAREDIR'""",
    "zones": "select lower(abbrev) as name, extract(epoch from utc_offset)::int as east, is_dst from pg_timezone_abbrevs",
    "keywords": "select word, catcode, barelabel from pg_get_keywords()",
}


def ask(sql: str) -> list[Row]:
    """The rows of a query, without the objects that initdb or users created."""
    out = subprocess.run(["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", *sys.argv[1:], "-c", f"select jsonb_agg(q) from ({sql}) q"],
                         check=True, stdout=subprocess.PIPE, text=True).stdout
    rows = json.loads(out)
    for row in rows:
        for column in OID_COLUMNS:  # JSON has them as strings
            if (value := row.get(column)) is not None:
                row[column] = [int(oid) for oid in value] if isinstance(value, list) else int(value)
    return sorted((row for row in rows if row.get("oid", 0) < 10000), key=lambda row: row.get("oid", 0))


def implementations(macro: str) -> dict[str, str]:
    """What PostgreSQL calls it -> what it is called here."""
    found = {}
    for path in sorted(HERE.rglob("*.cc")):
        for name, of in re.findall(rf'^{macro}\(\s*(\w+),\s*((?:"[^"]*"\s*)+)\)', path.read_text(), re.M):
            for theirs in "".join(re.findall(r'"([^"]*)"', of)).split():
                if theirs in found:
                    PROBLEMS.append(f"{path.name}: {theirs} is {found[theirs]} already")
                found[theirs] = name
    return found


class Name(str):
    """Text that stands in C++ without quotes."""


def letter(text: str) -> Name:
    return Name(f"'{text}'")


def line(macro: str, *values: object) -> str:
    words = [value if isinstance(value, Name) else json.dumps(value) for value in values]
    lines = [f"{macro}({words[0]}"]
    for word in words[1:]:
        if len(lines[-1]) + len(word) + 3 > COLUMNS_MAX:
            lines[-1] += ","
            lines.append(f"    {word}")
        else:
            lines[-1] += f", {word}"
    return "\n".join(lines) + ")"


def write(name: str, rows: list[str]) -> None:
    """A table that is too long for one file includes its parts."""
    head = HEAD.format(FACTS["version"][0]["version"])
    parts = [""]
    for row in rows:
        if parts[-1].count("\n") >= LINES_MAX:
            parts.append("")
        parts[-1] += row + "\n"
    for old in HERE.glob(f"{name}_[0-9]*.inc"):
        old.unlink()
    if len(parts) > 1:
        for i, part in enumerate(parts, 1):
            (HERE / f"{name}_{i}.inc").write_text(head + part)
        parts = ["".join(f'#include "sql/types/{name}_{i + 1}.inc"\n' for i in range(len(parts)))]
    (HERE / f"{name}.inc").write_text(head + parts[0])
    print(f"{name}.inc: {len(rows)} rows")


def versions(name: str) -> defaultdict[int, int]:
    """The `since` column of a table by OID. A row that it lacks gets the newest format version."""
    newest = int(re.findall(r"kNewestVersion = (\d+)", (HERE / "../../node/host/config.h").read_text())[0])
    text = "".join(path.read_text() for path in HERE.glob(f"{name}*.inc"))
    return defaultdict(lambda: newest, {int(oid): int(since) for oid, since in re.findall(r"^COT_\w+\((\d+), (\d+),", text, re.M)})


def in_order(rows: list[Row], name: str) -> list[Row]:
    return sorted(rows, key=lambda row: (row[name], row["oid"]))


def types() -> set[int]:
    methods = implementations("COT_SQL_TYPE")
    since = versions("types")
    named = [row for row in FACTS["types"] if row["typname"] in TYPES or row["typname"] in methods]
    known = {oid for row in named for oid in (row["oid"], row["typarray"]) if oid}
    rows = [row for row in FACTS["types"] if row["oid"] in known]
    write("types", [line("COT_TYPE", row["oid"], since[row["oid"]], row["typname"], row["sql"], row["typlen"],
                         letter(row["typcategory"]), row["typispreferred"], row["typelem"], row["typarray"],
                         letter(row["typtype"]), letter(row["typalign"]), letter(row["typstorage"]), row["typcollation"])
                    for row in rows])
    write("type_methods", [line("COT_TYPE_METHODS", row["oid"], Name(methods.pop(row["typname"])))
                           for row in rows if row["typname"] in methods])
    PROBLEMS.extend(f"PostgreSQL has no type {name}" for name in methods)
    io = [[row[column] for column in ("oid", "typinput", "typoutput", "typreceive", "typsend")] for row in rows]
    used = {oid for row in io for oid in row[1:]}
    others = "enum_in enum_out enum_recv enum_send domain_in domain_recv".split()
    write("type_io", [line("COT_TYPE_IO", *row) for row in io] + [
        line("COT_IO_FUNCTION", row["oid"], row["proname"], row["prorettype"], row["proargtypes"][0])
        for row in FACTS["functions"] if row["oid"] in used or row["proname"] in others])
    return known


def parameters(row: Row) -> list[str]:
    names = row["proargnames"] or []
    modes = row["proargmodes"] or ["i"] * len(names)
    return [line("COT_PARAMETER", row["oid"], name, oid, letter(mode), default or "") for name, oid, mode, default
            in zip(names, row["proallargtypes"] or row["proargtypes"], modes, row["defaults"], strict=False)]


def functions(known: set[int]) -> set[int]:
    here = implementations("COT_SQL")
    since = versions("functions")
    rows, used = [], set()
    for row in in_order(FACTS["functions"], "proname"):
        keys = [str(row["oid"]), row["signature"], *([row["prosrc"]] if row["prolang"] != 14 else [])]
        key = next((key for key in keys if key in here), None)
        if key is None or row["prokind"] != "f":
            continue
        used.add(key)
        if known.issuperset([row["prorettype"], *row["proargtypes"]]):
            traits = row["provolatile"] + "s" * row["proisstrict"] + "v" * row["variadic"] + "r" * row["proretset"]
            rows.append(row | {"call": Name(here[key]), "traits": traits + str(row["pronargdefaults"] or "")})
    PROBLEMS.extend(f"PostgreSQL has no function {key} ({here[key]})" for key in sorted(set(here) - used))
    write("functions", [line("COT_FUNCTION", row["oid"], since[row["oid"]], row["proname"], row["prorettype"],
                             row["traits"], row["call"], *row["proargtypes"]) for row in rows])
    order = sorted(range(len(rows)), key=lambda i: rows[i]["oid"])
    write("function_order", [", ".join(map(str, order[i:i + 16])) + "," for i in range(0, len(order), 16)])
    write("function_parameters", [text for i in order for text in parameters(rows[i])])
    return {row["oid"] for row in rows}


def operators(known: set[int], present: set[int]) -> None:
    write("operators", [
        line("COT_OPERATOR", *(row[column] for column in ("oid", "oprname", "oprleft", "oprright", "oprresult", "oprcode")))
        for row in in_order(FACTS["operators"], "oprname")
        if row["oprcode"] in present and known.issuperset({row["oprleft"], row["oprright"]} - {0})])


def casts(known: set[int], present: set[int]) -> None:
    write("casts", [
        line("COT_CAST", row["castsource"], row["casttarget"], letter(row["castcontext"]), row["castfunc"],
             row["castmethod"] == "i")
        for row in sorted(FACTS["casts"], key=lambda row: (row["castsource"], row["casttarget"]))
        if {row["castsource"], row["casttarget"]} <= known and row["castfunc"] in present | {0}])


def aggregates(known: set[int]) -> None:
    here = implementations("COT_SQL_AGGREGATE")
    since = versions("aggregates")
    rows = []
    for row in in_order(FACTS["functions"], "proname"):
        begin = here.pop(row["signature"], None) if row["prokind"] == "a" else None
        if begin and known.issuperset([row["prorettype"], *row["proargtypes"]]):
            rows.append(line("COT_AGGREGATE", row["oid"], since[row["oid"]], row["proname"], row["prorettype"], Name(begin),
                             *row["proargtypes"]))
    PROBLEMS.extend(f"PostgreSQL has no aggregate {signature} ({begin})" for signature, begin in here.items())
    write("aggregates", rows)


def zones() -> None:
    by_date = {row["name"]: row["zone"] for row in FACTS["zones_by_date"]}
    write("zone_abbreviations", [
        line("COT_ZONE_BY_DATE", row["name"], by_date[row["name"]]) if row["name"] in by_date else
        line("COT_ZONE", row["name"], row["east"], row["is_dst"]) for row in sorted(FACTS["zones"], key=lambda row: row["name"])])


def keywords() -> None:
    words = [f"""{{"{row["word"]}", '{row["catcode"]}', {json.dumps(row["barelabel"])}}},"""
             for row in sorted(FACTS["keywords"], key=lambda row: row["word"])]
    write("keywords", [" ".join(words[i:i + 2]) for i in range(0, len(words), 2)])


if __name__ == "__main__":
    PROBLEMS: list[str] = []
    FACTS = {name: ask(sql) for name, sql in QUERIES.items()}
    known_types = types()
    present_functions = functions(known_types)
    operators(known_types, present_functions)
    casts(known_types, present_functions)
    aggregates(known_types)
    zones()
    keywords()
    sys.exit("\n".join(PROBLEMS) or None)
