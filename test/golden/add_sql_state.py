#!/usr/bin/env python3
"""Adds the archives that test/golden/sql_state.json lacks to it: their rows and privileges.

    test/run add_sql_state BINARY [ARCHIVE...]

BINARY is the newest release that has an archive. compatibility/e2e_sql_migration.py compares.
"""

import json
import re
import sys
from typing import Any

from claims import wait_for
from compatibility.e2e_golden import RELEASED, unpacked
from golden import sql_state
from golden.loopback import isolate
from golden.samples import SAMPLES, Sample


def observe(sample: Sample) -> dict[str, Any]:
    with unpacked(sample.path) as home, sample.running(home, sample.node_count):
        sample.wait_for_version(RELEASED[-1], sample.node_count)
        states = wait_for("SQL is served", lambda: {name: sql_state.observe(name) for name in sql_state.databases()})
        # Every range keyspace is listed as a database, with the schema public.
        states = {name: state for name, state in states.items() if len(state["privileges"]) > 2}
        if not sample.old_table:
            return {"databases": states}
        sample.restore_old_table(home)
        added = {
            part: {name: value for name, value in values.items() if name not in states["postgres"][part]}
            for part, values in sql_state.observe("postgres").items()
        }
        return {"databases": states, "restored": added}


def one_line_for_each_object(text: str) -> str:
    return re.sub(r'("(?:table|sequence|function|type|schema|database)(?: [^\n]*)?": \{[^{}]*\})', lambda m: " ".join(m[1].split()), text)


def main() -> None:
    isolate()
    record = sql_state.recorded()
    for name in sys.argv[2:] or SAMPLES:
        if SAMPLES[name].has_sql and name not in record:
            record[name] = observe(SAMPLES[name])
            text = json.dumps(record, indent=1, ensure_ascii=False, sort_keys=True)
            sql_state.RECORD.write_text(one_line_for_each_object(text) + "\n")


if __name__ == "__main__":
    main()
