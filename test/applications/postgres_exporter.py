#!/usr/bin/env python3
"""Debian's Prometheus postgres_exporter scrapes one of three nodes, without errors, and reports the whole cluster."""

import contextlib
import re
import socket
import subprocess
import urllib.request

from demo_cluster import claim, main, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_activity import wait_until
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

# Beside its built-in ones.
QUERIES = """
pg_stat_user_tables:
  query: SELECT relname, seq_scan, n_tup_ins, n_live_tup, pg_table_size(relid) AS bytes FROM pg_stat_user_tables
  metrics:
    - relname: {usage: LABEL}
    - seq_scan: {usage: COUNTER}
    - n_tup_ins: {usage: COUNTER}
    - n_live_tup: {usage: GAUGE}
    - bytes: {usage: GAUGE}
pg_stat_statements:
  query: >
    SELECT datname, sum(calls) AS calls FROM pg_stat_statements JOIN pg_roles r ON r.oid = userid JOIN pg_database d ON d.oid = dbid
    WHERE query LIKE 'INSERT%' GROUP BY datname
  master: true
  metrics:
    - datname: {usage: LABEL}
    - calls: {usage: COUNTER}
pg_postmaster:
  query: SELECT pg_postmaster_start_time AS start_time_seconds FROM pg_postmaster_start_time()
  master: true
  metrics:
    - start_time_seconds: {usage: GAUGE}
"""


@contextlib.contextmanager
def exporter(demo, log):
    """Yields a function that scrapes it."""
    with socket.create_server(("127.0.0.1", 0)) as unused:
        address = f"127.0.0.1:{unused.getsockname()[1]}"
    (demo.path / "queries.yaml").write_text(QUERIES)

    def scrape():
        with contextlib.suppress(OSError), urllib.request.urlopen(f"http://{address}/metrics", timeout=120) as response:
            return response.read().decode()
        return ""

    source = f"postgresql://exporter@{demo.nodes['n1']['address']}/postgres?sslmode=disable"
    with log.open("w") as out, subprocess.Popen(
            ["/usr/bin/prometheus-postgres-exporter", f"--web.listen-address={address}", f"--extend.query-path={demo.path}/queries.yaml"],
            env={"DATA_SOURCE_NAME": source}, stdout=out, stderr=out) as process:
        try:
            yield scrape
        finally:
            process.terminate()


def value_of(text, name, *labels):
    found = [float(value) for has, value in re.findall(rf"(?m)^{name}({{.*}})? (\S+)$", text) if all(label in has for label in labels)]
    claim(len(found) == 1, f"there is one {name} with {labels}", found)
    return found[0]


def the_exporter_reports_the_cluster(demo):
    wait_for("SQL is served", lambda: not refusal(demo, node="n2") and not refusal(demo, node="n3"))
    log = demo.path / "exporter.log"
    with session(demo, "n2") as second, session(demo, "n3") as third:
        wait_until(second, "SELECT pg_database_size('postgres') >= 0", [(True,)])
        expect(second, "CREATE EXTENSION pg_stat_statements", "CREATE TABLE reading (id int PRIMARY KEY, body text)",
               "CREATE USER exporter IN ROLE pg_monitor", "SELECT pg_stat_reset()")
        for one, first in ((second, 1), (third, 501)):
            expect(one, f"INSERT INTO reading SELECT i, md5(i::text) FROM generate_series({first}, {first + 499}) i",
                   ("SELECT 1 / 0", "22012"))
        expect(second, "ANALYZE reading")
        expect(third, "BEGIN; LOCK reading IN EXCLUSIVE MODE")
        with exporter(demo, log) as scrape:
            wait_for("the exporter listens", scrape, evidence=log.read_text)
            text = scrape()
    claim(not re.search(r"level=(error|warn)(?!.*Error loading config)", log.read_text()), "it logs no error", log.read_text())
    database, table = 'datname="postgres"', 'relname="reading"'
    for wanted, name, *labels in (
            (1, "pg_up"), (0, "pg_exporter_last_scrape_error"), (1, "pg_scrape_collector_success", "bgwriter"),
            (1, "pg_scrape_collector_success", "database"), (1, "pg_static", 'short_version="15.1.0"'),
            (1, "pg_stat_activity_count", database, 'state="idle in transaction"'),
            (1, "pg_locks_count", database, 'mode="exclusivelock"'), (1000, "pg_stat_database_tup_inserted", database),
            (2, "pg_stat_database_xact_rollback", database), (1, "pg_settings_deadlock_timeout_seconds"),
            (256 << 20, "pg_settings_work_mem_bytes"), (1000, "pg_stat_user_tables_n_tup_ins", table),
            (1000, "pg_stat_user_tables_n_live_tup", table), (2, "pg_stat_statements_calls", database)):
        claim(value_of(text, name, *labels) == wanted, f"{name} {labels} is {wanted}", value_of(text, name, *labels))
    claim(value_of(text, "pg_stat_database_numbackends", database) >= 3, "it counts the sessions of all nodes")
    size = value_of(text, "pg_stat_user_tables_bytes", table)
    claim(32_000 < size < 500_000 and size <= value_of(text, "pg_database_size_bytes", database), "it reports sizes", size)
    claim(value_of(text, "pg_settings_max_connections") > 0 < value_of(text, "pg_postmaster_start_time_seconds"), "it describes the node")


if __name__ == "__main__":
    main(the_exporter_reports_the_cluster, cluster=SqlCluster(stable_leaders=True))
