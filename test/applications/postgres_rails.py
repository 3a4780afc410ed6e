#!/usr/bin/env python3
"""An application on Debian's Rails migrates, dumps and loads its schema, and passes its tests with fixtures, on three nodes.

Its schema.rb must be the one that it gets from PostgreSQL."""

import difflib
import shutil

from applications.postgres_applications import wait_for_ordinary_role
from demo_cluster import HERE, claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster

APPLICATION = HERE / "applications/postgres_applications/rails"


def rails(folder, host, *tasks, user="hotel"):
    done = run("ruby", folder / "bin/rails", *tasks, timeout=600, environment={"PGHOST": host, "PGUSER": user})
    claim(done.code == 0, f"rails {' '.join(tasks)} succeeds", done.out[-4000:], done.err[-4000:])
    return done.out


def schema_from_postgres(folder):
    shutil.copytree(APPLICATION, folder)
    done = run(HERE / "sql/peer", "ruby", folder / "bin/rails", "db:create", "db:migrate", timeout=600,
               environment={"PGUSER": "postgres"})
    claim(done.code == 0, "the migrations run on PostgreSQL", done)
    return (folder / "db/schema.rb").read_text()


def rails_runs_an_application(demo):
    expected = schema_from_postgres(demo.path / "on_postgres")
    claim("opclass: :gin_trgm_ops" in expected and "Could not dump" not in expected, "the schema is complete", expected)
    folder = demo.path / "on_coterie"
    shutil.copytree(APPLICATION, folder)
    first, second, third = (node["address"] for node in demo.nodes.values())

    def claim_schema(when):
        dumped = (folder / "db/schema.rb").read_text()
        claim(dumped == expected, f"schema.rb equals PostgreSQL's {when}",
              "\n".join(difflib.unified_diff(expected.splitlines(), dumped.splitlines(), lineterm="")))

    def create_databases():
        demo.psql("n1", "CREATE USER hotel CREATEDB")
        wait_for_ordinary_role(demo, "hotel", "postgres")
        rails(folder, first, "db:create")
        for node in demo.nodes:
            for name in ("hotel_development", "hotel_test"):
                command = ["psql", "-X", *demo.at(node), "-c", "SELECT '::1'::inet", name]
                wait_for(f"{node} serves {name}", lambda command=command: run(*command).code == 0)
        for name in ("hotel_development", "hotel_test"):
            wait_for_ordinary_role(demo, "hotel", name)

    create_databases()
    rails(folder, first, "db:migrate")
    claim_schema("after the migrations")
    rails(folder, second, "db:migrate:redo", "STEP=4")
    claim_schema("after a rollback of all migrations")
    rails(folder, second, "db:schema:load")
    (folder / "db/schema.rb").unlink()
    rails(folder, third, "db:schema:dump")
    claim_schema("after it was loaded")
    # Fixtures disable the triggers of foreign keys, which PostgreSQL too allows only a superuser.
    report = rails(folder, third, "test", user="postgres")
    claim("8 runs, " in report and " 0 failures, 0 errors, 0 skips" in report, "its tests pass", report)


if __name__ == "__main__":
    main(rails_runs_an_application, cluster=SqlCluster(stable_leaders=True))
