#!/usr/bin/env python3
"""Flyway, unmodified, migrates, validates, repairs and cleans a database. flyway/ has the program and the migrations."""

from demo_cluster import BINARY, HERE, claim, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from software import fetched

PACKAGES = BINARY.parent / "flyway"
OUTCOMES = ["first 2", "rest 2", "again 0", "valid true", "version 3", "repaired 0", "after clean 4"]


def flyway_migrates():
    fetched(["java"], PACKAGES)
    with SqlCluster(nodes=1) as demo:
        wait_for("SQL is served", lambda: run("psql", "-X", *demo.at("n1"), "-c", "CREATE TABLE ready (); DROP TABLE ready").code == 0)
        demo.psql("n1", "CREATE USER app", "ALTER DATABASE postgres OWNER TO app")
        done = run("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes",
                   "Software", f"jdbc:postgresql://{demo.nodes['n1']['address']}/postgres",
                   HERE / "applications/flyway/migrations", timeout=600)
        claim(done.code == 0 and [line for line in done.out.splitlines() if line in OUTCOMES] == OUTCOMES, "all commands succeed", done)
        report = demo.psql("n1", "COPY (SELECT name, city, sum FROM report JOIN owed USING (name) JOIN customer USING (name)"
                                 " ORDER BY name) TO STDOUT (FORMAT csv)")
        claim(report == "ann,Oslo,10\nbob,Oslo,7\n", "the migrations have taken effect", report)


if __name__ == "__main__":
    main(flyway_migrates)
