#!/usr/bin/env python3
"""Writes the text search tables (*.inc) from a running PostgreSQL: its built-in configurations, the stop words of their
dictionaries, and the characters that unaccent replaces. Stored values and indexes depend on them, so they must not change.

usage: src/sql/types/search/word_lists.py [psql's options: -h DIRECTORY -p PORT -U USER]
"""

import json
import subprocess
import sys
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
WIDTH = 100
READ = "pg_read_file((select setting from pg_config where name = 'SHAREDIR') || '/tsearch_data/' || {})"


def ask(sql: str) -> Any:
    command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", *sys.argv[1:], "-c", f"select json_agg(q) from ({sql}) q"]
    return json.loads(subprocess.run(command, check=True, capture_output=True, encoding="utf-8").stdout)


def wrapped(items: list[str], width: int) -> list[str]:
    lines = [""]
    for item in items:
        if len(lines[-1]) + len(item) + 1 > width:
            lines.append("")
        lines[-1] += item + " "
    return lines


def write(name: str, lines: list[str]) -> None:
    version = ask("select current_setting('server_version') v")[0]["v"].split()[0]
    head = f"// Written by word_lists.py from PostgreSQL {version}.\n"
    (HERE / name).write_text(head + "".join(line.rstrip() + "\n" for line in lines), encoding="utf-8")


def main() -> None:
    languages = ask("""
        select cfgname as name, c.oid as configuration, d.oid as dictionary, d.dictinitoption ~ 'stopwords' as stops,
            (select mapdict from pg_ts_config_map where mapcfg = c.oid and maptokentype = 1) as ascii
        from pg_ts_config c join pg_ts_dict d on dictname = cfgname || '_stem' where c.oid < 16384 order by c.oid""")
    write("languages.inc", [f'{{"{one["name"]}", {one["configuration"]}, {one["dictionary"]}, {one["ascii"]}}},' for one in languages])

    lines = []
    for name in [one["name"] for one in languages if one["stops"]]:
        words = ask(f"""select {READ.format(f"'{name}.stop'")} t""")[0]["t"].lower().split()
        lines += [f'{{"{name}",', *(f' "{line}"' for line in wrapped(sorted(set(words)), WIDTH - 6))]
        lines[-1] += "},"
    write("stop_words.inc", lines)

    rules = [line.split() for line in ask(f"""select {READ.format("'unaccent.rules'")} t""")[0]["t"].split("\n") if line]
    # As in PostgreSQL, a rule with more than two fields is ignored, and so is a second rule for a character.
    replaced = {ord(rule[0]): "".join(rule[1:]) for rule in reversed(rules) if len(rule) <= 2}
    items = [f"{{{code:#x}, {json.dumps(text, ensure_ascii=False)}}}," for code, text in sorted(replaced.items())]
    write("unaccent_rules.inc", wrapped(items, WIDTH))


if __name__ == "__main__":
    main()
