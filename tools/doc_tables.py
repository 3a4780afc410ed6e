#!/usr/bin/env python3
"""The operators' tables in docs/, from the tables in src/base/ that the program is built with.

usage: tools/doc_tables.py [--binary PATH] [--write]
Without --write it only compares, and fails if a page says something else, or names a metric that does
not exist."""

import re
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
TEXT = r'"((?:[^"\\]|\\.)*)"'


def rows(macro, file, fields):
    """The rows of src/base/FILE; each of `fields` is a pattern with one group."""
    text = (ROOT / "src" / "base" / file).read_text()
    found = re.findall(rf"^{macro}\(\s*" + r",\s*".join(fields) + r"\)$", text, re.M)
    if len(found) != text.count(f"\n{macro}("):
        sys.exit(f"doc_tables: a row of {file} cannot be read")
    return found


def conditions():
    order = ["Critical", "Warning", "Notice"]
    found = rows("COT_CONDITION", "condition_table.inc", [r"k\w+", TEXT, r"k(\w+)", TEXT, TEXT])
    found.sort(key=lambda row: order.index(row[1]))
    lines = ["| condition | severity | meaning | what to do |", "|---|---|---|---|"]
    lines += [f"| `{name}` | {severity.lower()} | {meaning} | {hint} |" for name, severity, meaning, hint in found]
    return lines


def families():
    """(type, name, labels, help) of every metric."""
    return rows("COT_METRIC", "metric_table.inc", [r"k\w+", r"k(\w+)", TEXT, TEXT, TEXT])


def metrics():
    lines = ["| metric | type | unit | labels | description |", "|---|---|---|---|---|"]
    for kind, name, labels, text in families():
        unit = re.search(r"_(seconds|bytes)(?:_total)?$", name)
        lines.append(f"| `{name}` | {kind.lower()} | {unit[1] if unit else ''} | {labels.replace(',', ', ')} | {text} |")
    return lines


def unknown_metrics(page):
    """Metrics that a page or a rule speaks of and no node shows, or not with that label."""
    known = {name: set(labels.split(",")) for _, name, labels, _ in families()}
    known["coterie_outdated_objects"] = {""}  # a SQL table
    for name, labels in re.findall(r"\b((?:coterie|process)_[a-z_]+)(?:\{([^}]*)\})?", page):
        family = known.get(name) or known.get(re.sub(r"_(bucket|count|sum)$", "", name))
        if family is None:
            yield name
            continue
        for label in re.findall(r"(\w+)\s*(?:=|!|,|$)", re.sub(r'"[^"]*"', "", labels)):
            if label not in family:
                yield f"{name}{{{label}}}"


# page, the table's name in its markers, what makes it
TABLES = [("reference/metrics.md", "conditions", conditions), ("reference/metrics.md", "metrics", metrics)]
SPEAK_OF_METRICS = ["operate/monitoring.md", "operate/troubleshooting.md", "reference/metrics.md", "alerts.yml"]


def main():
    write = "--write" in sys.argv[1:]
    for name, table, make in TABLES:
        path = ROOT / "docs" / name
        page = path.read_text()
        marked = rf"(<!-- {table}: begin[^\n]*\n).*?(<!-- {table}: end -->)"
        fresh, found = re.subn(marked, lambda at: at[1] + "\n".join(make()) + "\n" + at[2], page, flags=re.S)
        if not found:
            sys.exit(f"doc_tables: docs/{name} has no place for its {table}")
        if fresh != page and not write:
            sys.exit(f"doc_tables: docs/{name} differs; run tools/doc_tables.py --write")
        path.write_text(fresh)
    for name in SPEAK_OF_METRICS:
        if unknown := sorted(set(unknown_metrics((ROOT / "docs" / name).read_text()))):
            sys.exit(f"doc_tables: docs/{name} speaks of {', '.join(unknown)}: no node shows that")


main()
