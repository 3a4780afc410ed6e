#!/usr/bin/env python3
"""A cluster whose format version is held gets no topic setting, SQL database or user record that its older nodes could not read."""

import tempfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.kafka.e2e_topic_admin import equal
from protocols.kafka.kafka_wire import TOPIC, Broker
from protocols.postgres.e2e_sql_sessions import expect, refusal, session
from support.procedures import NEWEST_VERSION, active_versions, archiving, wait_until_archived

HELD = {"COTERIE_HOLD_VERSION": "11", "COTERIE_REACTORS": "1"}
NEW_SETTING = "max.decompressed.message.bytes"
FUNCTION = "CREATE FUNCTION f() RETURNS int LANGUAGE sql SET wal_sender_timeout = '5s' AS 'SELECT 1'"


def await_version(demo, version):
    wait_for(f"version {version} is active", lambda: min(active_versions(demo)) == version)


def finalize(demo):
    does(demo, "upgrade", "finalize")
    await_version(demo, NEWEST_VERSION)


def topics_have_only_the_settings_of_version_11():
    with DemoCluster(nodes=1, environment=HELD) as demo:
        await_version(demo, 11)
        broker = Broker(demo.nodes["n1"]["address"])

        def replace(settings, validate_only=False):
            configs = [{"name": name, "value": value} for name, value in settings.items()]
            resource = {"resource_type": TOPIC, "resource_name": "orders", "configs": configs}
            return broker.ask("AlterConfigs", resources=[resource], validate_only=validate_only)["responses"][0]["error_code"]

        equal(broker.create("orders", {NEW_SETTING: "100"})["error_code"], "INVALID_CONFIG", "a new setting is refused")
        equal(broker.create("orders", {NEW_SETTING: ""})["error_code"], "NONE", "its default is accepted")
        listed = {name: config["value"] for name, config in broker.settings("orders").items()}
        claim(NEW_SETTING not in listed, "it is neither stored nor listed", listed)
        equal(replace(listed), "NONE", "what was listed can be written back")
        for validate_only in (True, False):
            equal(replace({NEW_SETTING: "100"}, validate_only), "INVALID_REQUEST", f"validate_only={validate_only}")
        finalize(demo)
        equal(broker.settings("orders")[NEW_SETTING]["value"], "2147483639", "version 12 lists it")
        equal(replace({NEW_SETTING: "100"}), "NONE", "version 12 accepts it")


def newer_databases_and_users_are_not_restored():
    with tempfile.TemporaryDirectory() as directory:
        earlier, archived, later = (Path(directory) / name for name in ("earlier", "archived", "later"))
        with DemoCluster(nodes=1, environment=HELD) as demo:
            await_version(demo, 11)
            with session(demo) as admin:
                expect(admin, "CREATE DATABASE shop", "CREATE ROLE clerk")
            with session(demo, dbname="shop") as shop:
                expect(shop, "CREATE TABLE item AS SELECT 1 AS id")
                does(demo, "backup", "create", earlier)
                does(demo, "backup", "create", archived, "--keyspace", "shop")
                with archiving(demo, archived):
                    finalize(demo)
                    expect(shop, FUNCTION, "ALTER ROLE clerk SET wal_sender_timeout = '5s'")
                    moment = wait_until_archived(demo, archived)
                    wait_until_archived(demo, archived)
            does(demo, "backup", "create", later)
        restores = [(later, "--keyspace", "shop", "--as", "whole"), (later, "--keyspace", "shop", "--table", "item", "--as", "copy"),
                    (archived, "--keyspace", "shop", "--as", "past", "--at", moment, "--scratch", directory), (later, "--users")]
        with DemoCluster(nodes=1, environment=HELD) as demo:
            await_version(demo, 11)
            for words in [(later, "--everything"), *restores]:
                done = demo.coterie("backup", "restore", *words)
                claim(done.code == 4 and f"cluster version {NEWEST_VERSION}" in " ".join(done.err.split()), f"{words[1:]} is refused", done)
            does(demo, "backup", "restore", earlier, "--keyspace", "shop")
            does(demo, "backup", "restore", earlier, "--users")
            finalize(demo)
            for words in restores:
                does(demo, "backup", "restore", *words)
            for database in ("whole", "past"):
                with session(demo, dbname=database) as restored:
                    expect(restored, ("SELECT f(), id FROM item", [(1, 1)]))


def public_connect_waits_for_version_13():
    with DemoCluster(nodes=1, environment=HELD | {"COTERIE_HOLD_VERSION": "12"}) as demo:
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
    main(topics_have_only_the_settings_of_version_11, newer_databases_and_users_are_not_restored, public_connect_waits_for_version_13)
