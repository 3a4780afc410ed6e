#!/usr/bin/env python3
"""Prefect, unmodified, migrates its database at one node and runs flows at another. It needs pg_trgm, GIN indexes and asyncpg."""

from applications.postgres_applications import SOURCES, claim_finished, new_database, python
from demo_cluster import claim, main, run
from protocols.postgres.e2e_sql import SqlCluster


def prefect_runs_flows(demo):
    first, second, third = new_database(demo, "prefect", "postgresql+asyncpg")
    settings = {"PREFECT_HOME": str(demo.path / "prefect"), "PREFECT_SERVER_ANALYTICS_ENABLED": "false",
                "PREFECT_CLOUD_ENABLE_ORCHESTRATION_TELEMETRY": "false", "PREFECT_SERVER_UI_ENABLED": "false",
                "PREFECT_SERVER_ALLOW_EPHEMERAL_MODE": "true", "PREFECT_SERVER_EPHEMERAL_STARTUP_TIMEOUT_SECONDS": "600",
                "PREFECT_SERVER_DATABASE_TIMEOUT": "300"}
    python("prefect", "-m", "prefect", "server", "database", "upgrade", "--yes", PREFECT_SERVER_DATABASE_CONNECTION_URL=first, **settings)
    claim_finished(python("prefect", SOURCES / "prefect/flows.py", PREFECT_SERVER_DATABASE_CONNECTION_URL=second, **settings))
    stored = run("psql", "-XAt", third.replace("+asyncpg", ""), "-c", "SELECT state_type FROM flow_run",
                 "-c", "SELECT count(*) > 0 FROM pg_indexes WHERE indexdef LIKE '%gin_trgm_ops%'")
    claim(stored.out.split() == ["FAILED", "t"], "the third node has the remaining run and the trigram indexes", stored)


if __name__ == "__main__":
    main(prefect_runs_flows, cluster=SqlCluster(stable_leaders=True))
