#!/usr/bin/env python3
"""Configures a demo in three data centers as an operator would, and packs it as test/golden/vN-operations.tar.xz.

    test/run add_operations BINARY

It has backup schedules, a point-in-time archive, access keys, Kafka ACLs, placements and mesh rules, and none of them expires.
The layout is that of add_version.py, with the schedules' destinations and facts.json. checks_operations.py has the expected values.
All passwords and keys exist only for this test.
"""

import json
import os
import sys
import time
from datetime import UTC, datetime
from pathlib import Path

import add_version as fill

from claims import claim, wait_for
from golden import checks, cql
from golden.checks_operations import ACLS, ALLOW_ALICE, CONFINED, POLICIES, SCHEDULES, STAGES, broker, schedule
from golden.loopback import isolate


def fill_placements() -> None:
    single = ("--replication", "raft", "--replicas", "1")
    fill.coterie("keyspace", "create", "eu", *single, "--confine-to", "dc2,dc3", "--non-voters", "dc3")
    fill.coterie("keyspace", "create", "bank", *single, "--partition", "range")
    fill.coterie("shard", "place", "bank", "eu/", "eu0", "--confine-to", "dc3")
    fill.coterie("kv", "put", "eu", "name", "ann")
    fill.coterie("kv", "put", "bank", "eu/ann", "100")
    fill.sql("CREATE TABLE price (cents int PRIMARY KEY) WITH (leaders_in = 'dc2'); INSERT INTO price VALUES (250)")
    fill.coterie("stream", "create", "logs-web", "--partitions", "2", "--leaders-in", "dc3")
    fill.coterie("fs", "mb", "s3://resident", "--confine-to", "dc2", "--redundancy", "replicas-1")
    fill.s3("PUT", "resident/object", CONFINED)


def create_notes() -> None:
    fill.sql("CREATE TABLE notes (stage text PRIMARY KEY)")
    fill.coterie("stream", "create", "notes", "--partitions", "1", "--set", "retention.ms=-1")
    fill.coterie("keyspace", "create", "journal", "--model", "events")
    cql.execute("CREATE KEYSPACE wide WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
    cql.execute("CREATE TABLE wide.notes (id int, stage text, PRIMARY KEY (id, stage))")
    fill.coterie("fs", "mb", "s3://notes")


def write_stage(number: int) -> None:
    stage = STAGES[number]
    fill.run("etcdctl", "put", "notes", " ".join(STAGES[:number + 1]))
    fill.redis(0, f"RPUSH notes {stage}")
    fill.sql(f"INSERT INTO notes VALUES ('{stage}')")
    fill.kcat("-P", "-t", "notes", stdin=f"{stage}\n")
    fill.coterie("events", "append", "journal", "notes", stage, "{}")
    cql.execute(f"INSERT INTO wide.notes (id, stage) VALUES (1, '{stage}')")
    fill.s3("PUT", f"notes/{stage}", stage.ljust(70_000))  # above 64 KiB, an object is stored in chunks


def create_schedule(name: str) -> None:
    options = {option: ",".join(value) if isinstance(value, list) else json.dumps(value).strip('"')
               for option, value in SCHEDULES[name].items()}
    checks.admin("backup-schedules", {"name": name, **options})
    wait_for(f"{name} has a backup", lambda: schedule(name)["last_success"], evidence=lambda: schedule(name))


def wait_until_archived() -> None:
    def archived_ms() -> int:
        time.sleep(2)  # the archive is written every 10 s
        backup, = json.loads(fill.run(sys.argv[1], "backup", "list", "nightly", "--key-file", "backup.key", "--output", "json"))
        return min(keyspace["archived_until_ms"] or 0 for keyspace in backup["keyspaces"])

    written_ms = time.time() * 1000 + 100
    wait_for("the archive has all writes", lambda: archived_ms() > written_ms, evidence=lambda: schedule("nightly"))


def fill_archive() -> str:
    """Returns a time between the second stage and the third."""
    create_notes()
    write_stage(0)
    create_schedule("nightly")
    write_stage(1)
    wait_until_archived()
    moment = datetime.now(UTC).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]
    time.sleep(1)
    write_stage(2)
    wait_until_archived()
    fill.coterie("backup", "schedule", "pause", "nightly")  # whether its archiver could continue would depend on the date of the test
    return moment


def fill_users() -> None:
    for user in ("root", "alice"):
        fill.coterie("user", "add", user, "--new-password-file", "-", stdin=f"{user}-password\n")
    fill.coterie("mesh", "settings", "default=deny")
    fill.coterie("user", "grant", "alice", "read", "coterie-files", "--prefix", "resident")
    fill.coterie("user", "grant", "alice", "write", "coterie-mesh", "--prefix", "policy/via-")
    fill.coterie("auth", "enable")
    fill.ENVIRONMENT.update(COTERIE_USER="root", COTERIE_PASSWORD="root-password")


def fill_access_keys() -> dict:
    def key(verb: str, *words: str, stdin: str = "") -> dict:
        return json.loads(fill.coterie("user", "key", verb, "alice", *words, "--output", "json", stdin=stdin))

    keys = {"derived": json.loads(checks.coterie("fs", "access-key", "--output", "json", user="alice"))}
    keys |= {name: key("create") for name in ("created", "rotated", "removed")}
    secret = "secret-of-another-server"
    keys["imported"] = key("import", "IMPORTEDKEY", "--secret-file", "-", stdin=f"{secret}\n") | {"secret_access_key": secret}
    keys["successor"] = key("rotate", keys["rotated"]["access_key_id"], "--overlap", "0s")
    key("remove", keys["removed"]["access_key_id"])
    return keys


def fill_rules() -> None:
    names = ("resource_type", "resource_name", "resource_pattern_type", "operation")
    results = broker("root").ask("CreateAcls", creations=[dict(zip(names, acl, strict=True)) | ALLOW_ALICE for acl in ACLS])["results"]
    claim([one["error_code"] for one in results] == ["NONE"] * len(ACLS), "the ACLs are created", results)
    for author, policy in POLICIES:
        checks.admin("mesh/policies", policy, user=author)


def main() -> None:
    isolate()
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.argv[1], directory = os.path.abspath(sys.argv[1]), Path(__file__).resolve().parent
    with fill.workspace():
        os.chdir(fill.ROOT)
        fill.start("--production-defaults", "--data-centers", "3")
        archive = fill.new_archive(directory, "-operations")
        fill_placements()
        moment = fill_archive()
        fill_users()
        Path("facts.json").write_text(json.dumps({"moment": moment, "keys": fill_access_keys()}, indent=2) + "\n")
        fill_rules()
        create_schedule("frequent")
        fill.back_up_and_pack(archive, "facts.json", *SCHEDULES)


if __name__ == "__main__":
    main()
