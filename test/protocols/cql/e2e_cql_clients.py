#!/usr/bin/env python3
"""Cassandra's drivers for four languages, and cqlsh, unmodified, while a node dies. cql_clients/ has a program for each driver."""

import sys
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from software import fetched, work_while_a_node_dies

SOURCES, PACKAGES = Path(__file__).resolve().parent / "cql_clients", BINARY.parent / "cql_clients"
PYTHON = {"PYTHONPATH": str(PACKAGES / "python/lib")}
# language: command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_client.py"], PYTHON, ["python_driver"]),
    "javascript": (["node", SOURCES / "javascript_client.js"], {"NODE_PATH": str(PACKAGES / "javascript/node_modules")}, ["node_driver"]),
    "go": ([PACKAGES / "go/software"], {}, ["gocql"]),
    "java": (["java", "-XX:TieredStopAtLevel=1", "-cp", f"{PACKAGES}/java/lib/*:{PACKAGES}/java/classes", "Software"], {}, ["java_driver"]),
}
ROWS = 500


def cqlsh(demo, node, script):
    done = run(
        sys.executable,
        PACKAGES / "python/lib/bin/cqlsh",
        demo.nodes[node]["address"],
        "--connect-timeout=60",
        "--request-timeout=60",
        "-e",
        script,
        environment={**PYTHON, "HOME": str(demo.path)},
    )
    claim(done.code == 0, f"cqlsh runs {script[:200]}", done)
    return done.out


def cqlsh_loads_a_table(demo):
    fetched(["python"], PACKAGES)
    (demo.path / "in.csv").write_text("".join(f"{i % 9},{i},name {i},\"{{'a', 'b{i}'}}\"\n" for i in range(ROWS)))
    cqlsh(
        demo,
        "n1",
        "CREATE KEYSPACE drivers WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3};"
        "CREATE TABLE drivers.copied (p int, c int, name text, tags set<text>, PRIMARY KEY (p, c)) WITH comment = 'loaded';"
        f"CREATE INDEX ON drivers.copied (name); CONSISTENCY QUORUM; COPY drivers.copied FROM '{demo.path}/in.csv' WITH NUMPROCESSES = 1",
    )


def drivers_work_while_a_node_dies(demo):
    programs = {language: PROGRAMS[language] for language in fetched(PROGRAMS, PACKAGES)}
    work_while_a_node_dies(demo, "n1", programs, [demo.nodes["n1"]["address"]], lambda: demo.etcdctl("put", "a", "b", at=["n2"]).code == 0)


def cqlsh_exports_and_describes_it(demo):
    wait_for("n1 is gone", lambda: demo.process_gone("n1"))
    cqlsh(demo, "n2", f"CONSISTENCY QUORUM; COPY drivers.copied TO '{demo.path}/out.csv' WITH NUMPROCESSES = 1")
    claim(
        sorted((demo.path / "out.csv").read_text().splitlines()) == sorted((demo.path / "in.csv").read_text().splitlines()),
        "the rows come back",
    )
    described = cqlsh(demo, "n3", "DESCRIBE KEYSPACE drivers")
    claim("comment = 'loaded'" in described and "CREATE INDEX copied_name_idx" in described, "DESCRIBE shows the schema", described)
    (demo.path / "again.cql").write_text(described.replace("drivers", "again").replace("CREATE INDEX", "-- "))
    again = cqlsh(demo, "n2", f"SOURCE '{demo.path}/again.cql'; DESCRIBE TABLE again.go")
    claim(again.replace("again", "drivers").strip().split("CREATE")[-1] in described, "its statements create the same tables", again)


if __name__ == "__main__":
    main(cqlsh_loads_a_table, drivers_work_while_a_node_dies, cqlsh_exports_and_describes_it, cluster=DemoCluster())
