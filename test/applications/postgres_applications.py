#!/usr/bin/env python3
"""Applications written for PostgreSQL, unmodified, do their main job on three nodes. postgres_applications/ has a program for each.

They need PL/pgSQL, triggers, composite types, row security, and migrations that mix DDL and writes in one transaction."""

import re
import sys

from demo_cluster import BINARY, HERE, claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from software import fetched

SOURCES = HERE / "applications/postgres_applications"
PACKAGES = BINARY.parent / "postgres_applications"
NO_TELEMETRY = {"DO_NOT_TRACK": "true", "MLFLOW_DISABLE_TELEMETRY": "true", "SCARF_ANALYTICS": "false", "LANGSMITH_TRACING": "false"}
NODE_MODULES = {**NO_TELEMETRY, "NODE_PATH": str(PACKAGES / "node/javascript/node_modules")}


def wait_for_ordinary_role(demo, role, database):
    """Until a node knows the role, it would give a login with its name full access."""
    for node, place in demo.nodes.items():
        command = ["psql", "-XAt", f"postgresql://{role}@{place['address']}/{database}", "-c",
                   "SELECT rolsuper FROM pg_roles WHERE rolname = current_user"]
        wait_for(f"{node} serves {database} to {role}", lambda command=command: run(*command).out.strip() == "f")


def new_database(demo, name, scheme="postgresql", options=""):
    """Its URL at each node, for an ordinary role that owns it."""
    owner = f"{name}_app"
    demo.psql("n1", f"CREATE USER {owner}", f"CREATE DATABASE {name} OWNER {owner} {options}")
    wait_for_ordinary_role(demo, owner, name)
    for node in demo.nodes:
        command = ["psql", "-X", *demo.at(node), "-c", "DO 'BEGIN PERFORM 1; END'", name]
        wait_for(f"{node} runs PL/pgSQL in it", lambda command=command: run(*command).code == 0)
    return [f"{scheme}://{owner}@{node['address']}:5432/{name}" for node in demo.nodes.values()]


def python(folder, *words, **environment):
    fetched(["python"], PACKAGES / folder)
    # -S keeps the packages of the system out. Superset supports no Python after 3.12.
    done = run("/usr/bin/python3" if folder == "superset" else sys.executable, "-S", *words, timeout=900,
               environment={**NO_TELEMETRY, **environment, "PYTHONPATH": str(PACKAGES / folder / "python/lib")})
    claim(done.code == 0, f"{words[0]} succeeds", done.out[-2000:], done.err[-6000:])
    return done.out


def claim_finished(output):
    claim(output.splitlines()[-1:] == ["ok"], "the program ran to its end", output)


def procrastinate_runs_jobs(demo):
    claim_finished(python("libraries", SOURCES / "libraries/procrastinate_jobs.py", *new_database(demo, "procrastinate")))


def graphile_worker_runs_jobs(demo):
    fetched(["javascript"], PACKAGES / "libraries")
    done = run("node", SOURCES / "libraries/graphile_jobs.js", *new_database(demo, "graphile"), timeout=900,
               environment={**NO_TELEMETRY, "NODE_PATH": str(PACKAGES / "libraries/javascript/node_modules")})
    claim(done.code == 0, "graphile_jobs.js succeeds", done)
    claim_finished(done.out)


def pg_boss_runs_jobs(demo):
    fetched(["javascript"], PACKAGES / "node")
    done = run("node", SOURCES / "node/pg_boss_jobs.js", *new_database(demo, "boss"), timeout=900, environment=NODE_MODULES)
    claim(done.code == 0, "pg_boss_jobs.js succeeds", done)
    claim_finished(done.out)


def drizzle_kit_pushes_only_changes(demo):
    fetched(["javascript"], PACKAGES / "node")
    first, second, third = new_database(demo, "drizzle")

    def push(url, **environment):
        done = run("node", f"{NODE_MODULES['NODE_PATH']}/drizzle-kit/bin.cjs", "push", "--verbose", "--dialect", "postgresql", "--url", url,
                   "--schema", SOURCES / "node/drizzle_schema.js", timeout=900, environment={**NODE_MODULES, **environment})
        claim(done.code == 0, "drizzle-kit push succeeds", done)
        return done.out

    claim("Changes applied" in (output := push(first)), "the first push creates the schema", output)
    claim("No changes detected" in (output := push(second)), "the second push finds no changes", output)
    output = push(third, REVISED="1")
    claim("Changes applied" in output and len(re.findall(r"(?:ALTER|CREATE|DROP) .*;", output)) == 2,
          "a revised schema adds a column and an index, and nothing else", output)
    claim("No changes detected" in (output := push(first, REVISED="1")), "the revised schema is then unchanged", output)


def langgraph_stores_memories(demo):
    claim_finished(python("libraries", SOURCES / "libraries/langgraph_store.py", *new_database(demo, "langgraph")))


def mlflow_tracks_runs(demo):
    urls = new_database(demo, "mlflow", "postgresql+psycopg2")
    claim_finished(python("mlflow", SOURCES / "mlflow/tracking.py", demo.path / "artifacts", *urls))


def superset_serves_dashboards(demo):
    first, second, third = new_database(demo, "superset")
    settings = {"SUPERSET_CONFIG_PATH": str(SOURCES / "superset/superset_config.py"), "SUPERSET_HOME": str(demo.path / "superset"),
                "FLASK_APP": "superset"}
    superset = PACKAGES / "superset/python/lib/bin/superset"
    python("superset", superset, "db", "upgrade", METADATA_URL=first, **settings)
    python("superset", superset, "init", METADATA_URL=second, **settings)
    python("superset", superset, "fab", "create-admin", "--username", "admin", "--password", "admin", "--firstname", "A", "--lastname", "B",
           "--email", "admin@example.com", METADATA_URL=second, **settings)
    claim_finished(python("superset", SOURCES / "superset/dashboards.py", new_database(demo, "shop")[0], METADATA_URL=third, **settings))


if __name__ == "__main__":
    main(procrastinate_runs_jobs, graphile_worker_runs_jobs, pg_boss_runs_jobs, drizzle_kit_pushes_only_changes,
         langgraph_stores_memories, mlflow_tracks_runs, superset_serves_dashboards, cluster=SqlCluster(stable_leaders=True))
