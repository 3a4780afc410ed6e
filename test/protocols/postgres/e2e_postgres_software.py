#!/usr/bin/env python3
"""Drivers and software written for PostgreSQL, unmodified, from four package indexes, at two nodes while the third is killed.
postgres_software/ has a program for each language."""

import sys
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, main, run, wait_for
from software import fetched, work_while_a_node_dies

SOURCES = Path(__file__).resolve().parents[2] / "postgres_software"
PACKAGES = BINARY.parent / "postgres_software"

# language: command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_software.py"], {"PYTHONPATH": str(PACKAGES / "python/lib")},
               ["psycopg3", "asyncpg_driver", "sqlalchemy_orm", "django_orm"]),
    "javascript": (["node", SOURCES / "javascript_software.js"], {"NODE_PATH": str(PACKAGES / "javascript/node_modules")},
                   ["node_postgres", "sequelize_orm", "saga_participant"]),
    "go": ([PACKAGES / "go/software"], {}, ["pgx", "go_participant"]),
    "java": (["java", "-XX:TieredStopAtLevel=1", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes", "Software"], {}, ["pgjdbc"]),
}


def work_goes_on_without_a_node():
    there = fetched(PROGRAMS, PACKAGES)
    with DemoCluster() as demo:
        victim = "n3"
        addresses = [node["address"] for name, node in demo.nodes.items() if name != victim]
        write = "CREATE TABLE IF NOT EXISTS ready (id int); INSERT INTO ready VALUES (1)"
        serves = lambda: run("psql", "-X", "-h", addresses[0], "-U", "postgres", "-c", write, "postgres").code == 0
        wait_for("tables are served", serves)
        work_while_a_node_dies(demo, victim, {language: PROGRAMS[language] for language in there}, addresses, serves)


if __name__ == "__main__":
    main(work_goes_on_without_a_node)
