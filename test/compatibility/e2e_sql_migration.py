#!/usr/bin/env python3
"""The archives of test/golden/ migrate, and keep the rows and privileges that the released binary saw (golden/sql_state.json).

Without LONG=1, only the smallest archive runs. SEED draws the steps at which the nodes are killed."""

import os
import random
import re
import signal
import sys
from functools import partial

from claims import claim, main, wait_for
from compatibility.e2e_golden import NEWEST, unpacked
from golden import sql_state
from golden.loopback import isolate
from golden.samples import FOLDER, SAMPLES
from golden.v12.clients import HOST, psql, run, sql

SEED = int(os.environ.get("SEED", "1"))
KILLS = 3
# SECURITY DEFINER routines of open schemas. The released binary reported EXECUTE for all roles, but refused the calls of any others.
CALLERS = {"held.secret()": {"everything"}, "sales.secret()": {"caller"}, "tools.secret()": {"member", "team"}}
GUARDED = {f"function {name}" for name in (*CALLERS, "private.secret()", "mixed.secret()")}
AMCHECK = r"""
CREATE EXTENSION IF NOT EXISTS amcheck;
SELECT format('SELECT %1$L, bt_index_check(%1$L, heapallindexed => true)', indexrelid::regclass)
FROM pg_index JOIN pg_class c ON c.oid = indexrelid JOIN pg_am a ON a.oid = relam
WHERE amname = 'btree' AND relkind = 'i' AND indisvalid AND c.oid >= 16384 \gexec
"""
# Their stored values or partitions follow an old rule, and a restore computes them again.
UNCONVERTED_TABLES = """
SET search_path = '';
WITH listed AS (SELECT format('%I.%I', schemaname, objectname)::regclass root FROM coterie_outdated_objects
                WHERE reason = 'not converted' AND kind IN ('generated column', 'partition key'))
SELECT root FROM listed UNION SELECT inhrelid::regclass FROM pg_inherits JOIN listed ON inhparent = root
"""


def keyspace_holders(database):
    """The roles with a grant on the database's keyspace, which alone may read pg_authid."""
    return set(sql("SELECT rolname FROM pg_roles WHERE has_table_privilege(oid, 'pg_authid', 'select')", database).split())


def is_intended(database, before, name, role, lost, gained):
    """Whether the role can still do exactly what it could, although has_*_privilege answers differently."""
    kind, _, place = name.partition(" ")
    if kind == "schema" and (lost, gained) == ({"usage"}, set()):
        members = [other for other in before if other.partition(" ")[2].startswith(place) and other not in {name, *GUARDED}]
        return not any(role in before[member] for member in members)
    if kind == "function" and (lost, gained) == ({"execute"}, set()):
        return place in CALLERS and role not in CALLERS[place]
    if kind == "sequence" and (lost, gained) == (set(), {"usage"}):
        table = sql(
            f"SET search_path = ''; SELECT refobjid::regclass FROM pg_depend WHERE objid = '{place}'::regclass "
            "AND refclassid = 'pg_class'::regclass",
            database,
        )
        return bool({"insert", "insert-column", "update"} & set(before.get(f"table {table}", {}).get(role, "").split()))
    # The rest is no part of the migration (docs/use/sql-privileges.md). PUBLIC's default CONNECT counts only for roles created later.
    if (name, role) == ("database", "public"):
        return (lost, gained) == (set(), {"connect"})
    # Beside policies, a grant on the keyspace gives only the rows.
    has_policies = sql("SELECT bool_or(relrowsecurity) FROM pg_class", database) == "t"
    return not gained and lost <= {"truncate", "references", "trigger"} and has_policies and role in keyspace_holders(database)


def compare(when, database, recorded):
    now = sql_state.observe(database)
    claim(now["rows"] == recorded["rows"], f"{when}, {database} has its rows", now["rows"].items() ^ recorded["rows"].items())
    before, after = recorded["privileges"], now["privileges"]
    claim(after.keys() == before.keys(), f"{when}, {database} has its objects", after.keys() ^ before.keys())
    changes = []
    for name in before:
        for role in before[name].keys() | after[name].keys():
            had, has = (set(one[name].get(role, "").split()) for one in (before, after))
            if had != has and not is_intended(database, before, name, role, had - has, has - had):
                changes.append(f"{name}: {role} had {sorted(had)}, and has {sorted(has)}")
    claim(not changes, f"{when}, {database} has its privileges", *changes)


def definitions(database):
    dump = run("pg_dump", "-h", HOST, "--schema-only", database).decode()
    return {piece.strip() for piece in re.sub(r"(?m)^(--|\\).*$", "", dump).split(";\n")}


def a_dump_restores_to_the_same(database):
    copy = f"{database}_copy"
    options = re.search(r"CREATE DATABASE \S+ (.*);", run("pg_dump", "-h", HOST, "--create", "--schema-only", database).decode())[1]
    sql(f'CREATE DATABASE "{copy}" {options}')
    run(*psql(copy), stdin=run("pg_dump", "-h", HOST, "--load-via-partition-root", database))
    different = definitions(database) ^ definitions(copy)
    claim(not different, f"the copy of {database} has the same definitions", *different)
    original, restored = sql_state.observe(database), sql_state.observe(copy)
    changed = {table for table, _ in original["rows"].items() ^ restored["rows"].items()}
    claim(changed <= set(sql(UNCONVERTED_TABLES, database).split()), "and the same rows", changed)
    counts = [sum(int(one.split("|")[0]) for one in state["rows"].values()) for state in (original, restored)]
    claim(counts[0] == counts[1], "and as many", counts)
    # A dump has neither the grants on the keyspace nor those on the database. And it closes a schema that is still open.
    holders = keyspace_holders(database)
    still_open = sql("SELECT 'schema ' || objectname || '.' FROM coterie_outdated_objects WHERE reason = 'open schema'", database)

    def dumped(state):
        objects = state["privileges"].keys() - {"database", *still_open.splitlines()}
        return {(name, role, held) for name in objects for role, held in state["privileges"][name].items() if role not in holders}

    claim(dumped(original) == dumped(restored), "and the same privileges", *sorted(dumped(original) ^ dumped(restored)))


def check_indexes(database):
    checked = sql(AMCHECK, database).splitlines()
    keys = "SELECT count(*) FROM pg_index JOIN pg_class c ON c.oid = indrelid WHERE indisprimary AND relkind = 'r' AND c.oid >= 16384"
    claim(len(checked) >= int(sql(keys, database)), "amcheck has read the indexes", checked)


def recorded_databases(sample):
    return sql_state.recorded()[sample.name]["databases"] if sample.has_sql else {}


def pending(sample, node_count):
    return [one for node in range(1, node_count + 1) for one in sample.status(node)["migrations"]]


def wait_for_sql(sample):
    """A job is listed only once its keyspace has a leader."""
    for database in recorded_databases(sample):
        wait_for(f"{database} is served", partial(sql, "SELECT count(*) FROM pg_namespace", database))


def wait_for_migrations(sample, node_count):
    # The newest version needs every node.
    sample.wait_for_version(NEWEST if node_count == sample.node_count else NEWEST - 1, node_count)
    wait_for_sql(sample)
    wait_for("the migrations end", lambda: not pending(sample, node_count), evidence=lambda: pending(sample, node_count))


def check_migrated(when, sample, node_count):
    wait_for_migrations(sample, node_count)
    for database, recorded in recorded_databases(sample).items():
        compare(when, database, recorded)
        a_dump_restores_to_the_same(database)
        check_indexes(database)


def migrates(sample):
    with unpacked(sample.path) as home, sample.running(home, sample.node_count):
        check_migrated("after the migration", sample, sample.node_count)


def run_until_step(sample, steps):
    """Returns when the job has been seen to advance that often, or has nothing left to do."""
    seen = []

    def has_advanced():
        # A step can take less time than wait_for's pause.
        while now := pending(sample, sample.node_count):
            if now not in seen:
                seen.append(now)
            if len(seen) >= steps:
                return True
        wait_for_sql(sample)
        return not pending(sample, sample.node_count)

    wait_for("the job advances", has_advanced)
    print(f"{sample.name}: killed after {len(seen)} of {steps} steps, at {seen[-1:]}", flush=True)


def survives_kills(sample):
    draw = random.Random(f"{SEED} {sample.name}")
    with unpacked(sample.path) as home:
        for _ in range(KILLS):
            with sample.running(home, sample.node_count, knob_seed=draw.randrange(1, 1000)):  # small steps
                run_until_step(sample, draw.randrange(1, 13))
        with sample.running(home, sample.node_count):
            check_migrated(f"after the kills of seed {SEED}", sample, sample.node_count)


def migrates_with_a_dead_node(sample):
    with unpacked(sample.path) as home, sample.running(home, sample.node_count - 1):
        check_migrated("without the last node", sample, sample.node_count - 1)


def migrates_a_restored_table(sample):
    recorded = sql_state.recorded()[sample.name]
    both = {part: values | recorded["restored"][part] for part, values in recorded["databases"]["postgres"].items()}
    with unpacked(sample.path) as home, sample.running(home, sample.node_count):
        wait_for_migrations(sample, sample.node_count)
        sample.restore_old_table(home)
        wait_for_migrations(sample, sample.node_count)
        compare("after the restore of a table", "postgres", both)
        a_dump_restores_to_the_same("postgres")
        check_indexes("postgres")


def every_archive_is_a_sample():
    stored = {path.name.removesuffix(".tar.xz") for path in FOLDER.glob("*.tar.xz")}
    stored.remove("v11-held")  # it opens only on request, which e2e_old_format.py checks
    claim(stored == SAMPLES.keys(), "golden/samples.py lists every archive", stored ^ SAMPLES.keys())
    missing = {name for name, sample in SAMPLES.items() if sample.has_sql} - sql_state.recorded().keys()
    claim(not missing, "golden/add_sql_state.py was run with the released binary", missing)


def tests_of(samples):
    """They have names such as v12_from_v11_survives_kills, by which the command line selects them."""
    for sample in samples:
        checks = [migrates, survives_kills]
        checks += [migrates_with_a_dead_node] if sample.node_count >= 3 else []
        checks += [migrates_a_restored_table] if sample.old_table else []
        for check in checks:
            test = partial(check, sample)
            test.__name__ = f"{sample.name.replace('-', '_')}_{check.__name__}"
            yield test


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    if os.environ.get("LONG"):
        main(*tests_of(SAMPLES.values()), seconds=7000)
    main(every_archive_is_a_sample, *tests_of([SAMPLES["v12-grants"]]))
