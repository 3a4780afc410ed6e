#!/usr/bin/env python3
"""What Django, SQLAlchemy, Prisma and Hibernate send gives PostgreSQL's results, and reads at most three times its rows plus 100.

The programs in orm_queries/ run on PostgreSQL, through a proxy that records what they send. Both servers then get each statement with the
same parameter types and bytes.
"""

import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

from demo_cluster import BINARY, NETWORK, claim, main, run
from protocols.postgres.planner.recorder import recording
from protocols.postgres.planner.servers import Servers, Statement
from protocols.postgres.planner.shop import SHOP
from protocols.postgres.sql_peer import run_beside_postgres
from software import fetched

SOURCES = Path(__file__).resolve().parent / "orm_queries"
PACKAGES = BINARY.parent / "orm_queries"
PROXY = f"{NETWORK}.100"


def succeed(*command, **environment):
    done = run(*command, environment=environment, timeout=600)
    claim(done.code == 0, f"{command} succeeds", done)


def check(servers, language, *command, **environment):
    fetched([language], PACKAGES)
    servers.load(SHOP)
    with recording(PROXY, os.environ["PGHOST"]) as recorded:
        succeed(*command, **environment)
    servers.theirs.analyze()  # it removes the rows of the program's rolled-back writes
    # Where a program does not limit its rows, its ORDER BY may leave ties.
    statements = [Statement(text, ordered=bool(re.search(r"(?i)order by [^()]* (limit|fetch) [^()]*$", text)), captured=captured)
                  for text, captured in recorded if re.search(r"\b(customer|product|orders|item|favorite)\b", text)]
    claim(len(statements) >= 25, "the program's statements are recorded", *statements)
    failures = [report for statement in statements for report in servers.problems(statement) if report]
    print(f"        {len(statements)} statements, {len(failures)} failures", *failures, sep="\n")
    claim(not failures, f"{len(failures)} failures in {len(statements)} statements")


def python_program(servers, name, *arguments):
    check(servers, "python", sys.executable, SOURCES / name, PROXY, *arguments, PYTHONPATH=str(PACKAGES / "python/lib"))


def django(servers):
    python_program(servers, "django_queries.py")


def django_with_server_side_binding(servers):
    python_program(servers, "django_queries.py", "server_side_binding")


def sqlalchemy(servers):
    python_program(servers, "sqlalchemy_queries.py")


def prisma(servers):
    fetched(["javascript"], PACKAGES)
    modules = PACKAGES / "javascript/node_modules"
    with tempfile.TemporaryDirectory(dir=modules.parent) as home:  # Prisma looks for its packages above the schema
        schema = shutil.copy(SOURCES / "schema.prisma", home)
        # Prisma would report its use, and download the engine for migrations, which `generate` does not run.
        succeed("node", modules / "prisma/build/index.js", "generate", "--schema", schema,
                CHECKPOINT_DISABLE="1", PRISMA_SCHEMA_ENGINE_BINARY=shutil.which("false"))
        check(servers, "javascript", "node", SOURCES / "prisma_queries.js", PROXY, f"{home}/client", NODE_PATH=str(modules))


def hibernate(servers):
    check(servers, "java", "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes",
          "Software", PROXY)


if __name__ == "__main__":
    run_beside_postgres()
    main(django, django_with_server_side_binding, sqlalchemy, prisma, hibernate, cluster=Servers())
