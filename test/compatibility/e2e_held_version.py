#!/usr/bin/env python3
"""A cluster whose format version is held gets no record that the previous release would misread."""

from demo_cluster import DemoCluster, does, main, wait_for
from protocols.kafka.e2e_topic_admin import equal
from protocols.postgres.e2e_sql_sessions import expect, refusal, session
from support.procedures import NEWEST_VERSION, active_versions

HELD = {"COTERIE_HOLD_VERSION": "12", "COTERIE_REACTORS": "1"}


def await_version(demo, version):
    wait_for(f"version {version} is active", lambda: min(active_versions(demo)) == version)


def finalize(demo):
    does(demo, "upgrade", "finalize")
    await_version(demo, NEWEST_VERSION)


def public_connect_waits_for_version_13():
    with DemoCluster(nodes=1, environment=HELD) as demo:
        await_version(demo, 12)
        with session(demo) as admin:
            expect(admin, "CREATE USER root PASSWORD 'root'", "CREATE USER early PASSWORD 'early'", "CREATE DATABASE held")
            finalize(demo)
            expect(admin, "CREATE USER late PASSWORD 'late'", "CREATE DATABASE final")
        does(demo, "auth", "enable")
        wait_for("a password is needed", lambda: refusal(demo, user="late", password="wrong"))
        admitted = {(user, database) for user in ("early", "late") for database in ("postgres", "held", "final")
                    if not refusal(demo, user=user, password=user, dbname=database)}
        equal(admitted, {("late", "postgres"), ("late", "final")}, "only the role and the database of version 13 are marked")


if __name__ == "__main__":
    main(public_connect_waits_for_version_13)
