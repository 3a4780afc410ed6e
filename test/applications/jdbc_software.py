#!/usr/bin/env python3
"""Hibernate, Liquibase and pgjdbc's DatabaseMetaData, unmodified. jdbc_software/java/ has the program and its checks."""

from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from software import fetched

SOURCES = Path(__file__).resolve().parent / "jdbc_software/java"
PACKAGES = BINARY.parent / "jdbc_software"


def hibernate_liquibase_and_metadata_calls_work():
    fetched(["java"], PACKAGES)
    with DemoCluster(nodes=1) as demo:
        address = demo.nodes["n1"]["address"]
        wait_for("SQL is served", lambda: run("psql", "-X", "-h", address, "-U", "postgres", "-c", "SELECT 1").code == 0)
        created = run("psql", "-X", "-h", address, "-U", "postgres", "-c", "CREATE USER app; ALTER DATABASE postgres OWNER TO app")
        claim(created.code == 0, "an ordinary role owns the database", created)
        done = run("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes",
                   "Software", f"jdbc:postgresql://{address}/postgres?user=app", SOURCES, timeout=900)
        failures = [line for line in done.err.splitlines() if "Exception" in line or "Error" in line or "Software." in line]
        for section in ("metadata", "hibernate", "liquibase"):
            claim(f"ok {section}" in done.out.splitlines(), f"{section} works", done.out, *failures)


if __name__ == "__main__":
    main(hibernate_liquibase_and_metadata_calls_work)
