#!/usr/bin/env python3
"""A restore changes nobody's access: data keeps its authentication, users keep their IDs, and shredded events stay unreadable."""

import contextlib
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path

import psycopg2

from demo_cluster import BINARY, Running, claim, does, main
from support.procedures import Cluster, archiving, wait_until_archived

ROOT = {"COTERIE_USER": "root", "COTERIE_PASSWORD": "secret"}
TABLES = """
CREATE TABLE owned AS SELECT 1 AS n;
ALTER TABLE owned OWNER TO app;
CREATE TABLE hidden AS SELECT 2 AS n;
CREATE TABLE limited AS SELECT generate_series(3, 4) AS n;
GRANT SELECT ON limited TO PUBLIC;
GRANT CONNECT ON DATABASE postgres TO PUBLIC;
ALTER TABLE limited ENABLE ROW LEVEL SECURITY;
CREATE POLICY all_rows ON limited USING (true);
CREATE POLICY odd_rows ON limited AS RESTRICTIVE TO app USING (n % 2 = 1)"""
APP_SEES = {"owned": [(1,)], "hidden": "42501", "limited": [(3,)]}


def query(cluster, user, text, database="postgres"):
    """The rows, or the SQLSTATE."""
    connection = psycopg2.connect(host=cluster.host(), user=user, password="secret", dbname=database)
    with contextlib.closing(connection), connection.cursor() as cursor:
        connection.autocommit = True
        try:
            cursor.execute(text)
        except psycopg2.Error as error:
            return error.pgcode
        return cursor.fetchall() if cursor.description else None


def check_app(cluster):
    seen = {table: query(cluster, "app", f"TABLE {table}") for table in APP_SEES}
    claim(seen == APP_SEES, "app has the access that it had", seen)
    owner = query(cluster, "app", "SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = 'app'", "app")
    claim(owner == [("app",)], "and owns its database", owner)


def create_database(cluster):
    claim(query(cluster, "root", "CREATE DATABASE app OWNER app") is None, "the database is created")


def add_users(cluster, *names):
    for name in names:
        does(cluster, "user", "add", name, "--new-password-file", "-", stdin="secret\n")


def enable_authentication(cluster):
    does(cluster, "auth", "enable")
    cluster.environment |= ROOT


def refuses(cluster, hint, *words):
    before = cluster.admin_request("n1", "/users")
    done = cluster.coterie("backup", "restore", *words)
    claim(done.code != 0 and hint in " ".join(done.err.split()), f"{words[1:]} is refused", done)
    claim(cluster.admin_request("n1", "/users") == before, "the users are as they were")


def an_open_cluster_gets_no_data(home):
    with Cluster(1) as cluster:
        refuses(cluster, "user add root", home / "plain", "--everything")
        for part in ((), ("--keyspace", "main"), ("--keyspace", "postgres", "--table", "hidden")):
            refuses(cluster, "auth enable", home / "plain", *part)
        for part in ((), ("--everything",)):
            refuses(cluster, "auth enable", home / "named", *part)
        claim(cluster.coterie("kv", "get", "main", "key").out == "", "nothing was restored")
        add_users(cluster, "root", "app")
        for keyspace in ("redis", "main"):  # a cluster that is in use keeps its users
            does(cluster, "kv", "put", keyspace, "key", "in use")
            refuses(cluster, f"'{keyspace}'", home / "plain", "--everything")
        does(cluster, "backup", "restore", home / "plain", "--everything", "--replace")
        claim(cluster.coterie("kv", "get", "main", "key").code == 3, "the data needs a login")
        check_app(cluster)


def an_interrupted_restore_leaves_nothing_open(home):
    command = "backup", "restore", home / "encrypted", "--everything", "--key-file", home / "key"
    with Cluster(3) as cluster, tempfile.TemporaryFile() as out:
        environment = {**os.environ, **cluster.environment}
        with subprocess.Popen([BINARY, *command, "--rate", "1"], stdout=out, stderr=out, env=environment) as process:
            try:
                Running(process, out).waits_for("[1/", "the first keyspace is begun")
            finally:
                process.kill()
        for node in cluster.running.values():
            read = cluster.coterie("kv", "get", "main", "key", "--endpoints", f"{node}:7070")
            claim(read.code == 3, "each node requires a login", read)
        cluster.environment |= ROOT
        does(cluster, *command)
        check_app(cluster)


def users_who_were_created_first_become_those_of_the_backup(home):
    backup = home / "encrypted", "--key-file", home / "key"
    with Cluster(1) as cluster:
        add_users(cluster, "root", "app", "other")
        does(cluster, "user", "grant", "app", "all", "postgres")
        enable_authentication(cluster)
        create_database(cluster)
        refuses(cluster, "other IDs here: app", *backup, "--keyspace", "postgres", "--as", "copy")
        refuses(cluster, "--replace", *backup, "--users")
        refuses(cluster, "data: other", *backup, "--everything")
        does(cluster, "user", "remove", "other")
        does(cluster, "backup", "restore", *backup, "--everything")
        check_app(cluster)
        does(cluster, "backup", "restore", *backup, "--keyspace", "postgres", "--as", "copy")


def access_survives_a_restore():
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        (home / "key").write_text(os.urandom(32).hex())
        with Cluster(1) as cluster:
            add_users(cluster, "root", "app")
            enable_authentication(cluster)
            claim(query(cluster, "root", TABLES) is None, "the tables are created")
            create_database(cluster)
            does(cluster, "kv", "put", "main", "key", "private")
            check_app(cluster)
            does(cluster, "backup", "create", home / "plain")
            does(cluster, "backup", "create", home / "named", "--keyspace", "main")
            does(cluster, "backup", "create", home / "encrypted", "--key-file", home / "key")
        an_open_cluster_gets_no_data(home)
        an_interrupted_restore_leaves_nothing_open(home)
        users_who_were_created_first_become_those_of_the_backup(home)


def may_connect(cluster, user, database):
    try:
        return query(cluster, user, "SELECT 1", database) == [(1,)]
    except psycopg2.OperationalError as error:
        claim("permission denied for database" in str(error), "only CONNECT is missing", error)
        return False


def a_restore_into_the_same_cluster_opens_nothing():
    with tempfile.TemporaryDirectory() as directory, Cluster(1) as cluster:
        backup = Path(directory, "backup")
        add_users(cluster, "root", "plain")
        claim(may_connect(cluster, "plain", "postgres"), "without authentication, every user has PUBLIC's CONNECT")
        enable_authentication(cluster)
        claim(not may_connect(cluster, "plain", "postgres"), "with it, only SQL's roles do")
        claim(query(cluster, "root", "ALTER USER plain LOGIN") is None and may_connect(cluster, "plain", "postgres"), "LOGIN makes it one")
        for text in ("CREATE USER app PASSWORD 'secret'", "CREATE USER other PASSWORD 'secret'", "CREATE DATABASE app OWNER app",
                     "REVOKE CONNECT ON DATABASE app FROM PUBLIC"):
            claim(query(cluster, "root", text) is None, text)
        does(cluster, "kv", "put", "main", "key", "private")
        does(cluster, "backup", "create", backup)
        for statements, options in ((["DROP DATABASE app"], []), (["DROP DATABASE app", "CREATE DATABASE app"], ["--replace"])):
            for text in statements:
                claim(query(cluster, "root", text) is None, text)
            does(cluster, "backup", "restore", backup, "--keyspace", "app", "--users", *options)
            admitted = [user for user in ("app", "other") if may_connect(cluster, user, "app")]
            claim(admitted == ["app"], f"after {statements}, only the owner connects to the restored database", admitted)
        does(cluster, "backup", "restore", backup, "--keyspace", "main", "--as", "copy")
        number = json.loads(cluster.admin_request("n1", "/keyspaces/copy"))["redis_database"]
        claim(number is None, "a copy of etcd's keys is no Redis database, which key patterns would cover", number)


def run_as_root(cluster, *statements):
    for text in statements:
        claim(query(cluster, "root", text) is None, text)


def access_to(cluster, database):
    """Its owner and ACL, and the users who may connect."""
    ((owner, acl),) = query(cluster, "root", f"SELECT pg_get_userbyid(datdba), datacl::text FROM pg_database WHERE datname = '{database}'")
    return owner, acl, [user for user in ("ann", "bob", "cy") if may_connect(cluster, user, database)]


def create_closed_databases(cluster, *names):
    """Returns the access to each: bob owns it, and only ann may also connect."""
    add_users(cluster, "root")
    enable_authentication(cluster)
    run_as_root(cluster, *(f"CREATE USER {user} PASSWORD 'secret'" for user in ("ann", "bob", "cy")))
    for name in names:
        run_as_root(cluster, f"CREATE DATABASE {name} OWNER bob", f"REVOKE CONNECT ON DATABASE {name} FROM PUBLIC",
                    f"GRANT CONNECT ON DATABASE {name} TO ann")
    access = access_to(cluster, names[0])
    claim(access[0] == "bob" and access[2] == ["ann", "bob"], "the database is closed to others", access)
    return access


def a_live_database_keeps_its_access_until_it_is_replaced():
    with tempfile.TemporaryDirectory() as directory, Cluster(1) as cluster, tempfile.TemporaryFile() as out:
        backup = Path(directory, "backup")
        saved = create_closed_databases(cluster, "shop")
        claim(query(cluster, "bob", "CREATE TABLE t AS SELECT generate_series(1, 100) AS n", "shop") is None, "it has data")
        does(cluster, "backup", "create", backup)
        run_as_root(cluster, "REVOKE CONNECT ON DATABASE shop FROM ann", "ALTER DATABASE shop OWNER TO cy")
        live = access_to(cluster, "shop")
        claim(live[2] == ["cy"], "only the new owner connects", live)
        restore = backup, "--users", "--replace", "--keyspace", "shop"
        refuses(cluster, "archive", *restore, "--at", "2100-01-01 00:00:00")
        claim(access_to(cluster, "shop") == live, "a refused restore changes nothing")
        command = BINARY, "backup", "restore", backup, "--everything", "--replace", "--rate", "1"
        with subprocess.Popen(command, stdout=out, stderr=out, env={**os.environ, **cluster.environment}) as process:
            try:
                Running(process, out).waits_for("[1/", "the users are restored")
            finally:
                process.kill()
        claim(access_to(cluster, "shop") == live, "nor does one that is killed before the swap")
        does(cluster, "backup", "restore", *restore)
        claim(access_to(cluster, "shop") == saved, "the restored database has the backup's access")


def each_dropped_database_gets_its_access_back():
    with tempfile.TemporaryDirectory() as directory, Cluster(1) as cluster:
        backup = Path(directory, "backup")
        names = "first", "second", "later", "unused"
        saved = create_closed_databases(cluster, *names)
        does(cluster, "backup", "create", backup)
        run_as_root(cluster, *(f"DROP DATABASE {name}" for name in names))
        for name, options in (("first", ["--users"]), ("second", ["--users"]), ("later", [])):
            does(cluster, "backup", "restore", backup, "--keyspace", name, *options)
            claim(access_to(cluster, name) == saved, f"{name} has the backup's access")
        run_as_root(cluster, "CREATE DATABASE unused", "CREATE DATABASE fresh")
        claim(access_to(cluster, "unused") == access_to(cluster, "fresh"), "a new database inherits nothing from the backup")
        users = json.loads(cluster.admin_request("n1", "/users"))["users"]
        holders = [user["name"] for user in users if any(grant["keyspace"] == "unused" for grant in user["grants"])]
        claim(set(holders) <= {"root"}, "and the backup's users have no grants on it", holders)


def only_other_protocols_names_are_reserved():
    with Cluster(1) as cluster:
        add_users(cluster, "root")
        enable_authentication(cluster)
        run_as_root(cluster, "CREATE USER app CREATEDB PASSWORD 'secret'")
        expected = {"redistribution": None, "coterie_app": None, "redis7": "42501", "coterie-files": "42501", "event-keys": "42501"}
        found = {name: query(cluster, "app", f'CREATE DATABASE "{name}"') for name in expected}
        claim(found == expected, "CREATEDB allows ordinary names", found)


def check_events(cluster, readable):
    found = re.findall(r"address-(\w+)", does(cluster, "events", "read", "people"))
    claim(found == readable, "only the streams that were not shredded are readable", found)
    for keyspace in ("people", "event-keys"):
        does(cluster, "events", "verify", keyspace)


def append(cluster, name):
    does(cluster, "events", "append", "people", f"person-{name}", "Moved", f'"address-{name}"')


def shredded_events_stay_shredded():
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        (home / "key").write_text(os.urandom(32).hex())
        key = "--key-file", home / "key"
        restore = "--keyspace", "people,event-keys", "--replace", "--scratch", home, *key
        monday, tuesday, wednesday = (home / "backups" / day for day in ("monday", "tuesday", "wednesday"))
        with Cluster(1) as cluster:
            does(cluster, "keyspace", "create", "people", "--model", "events")
            does(cluster, "events", "encrypt", "people", "person-")
            for name in ("ann", "bob"):
                append(cluster, name)
            does(cluster, "backup", "create", monday, *key)
            does(cluster, "backup", "create", tuesday, "--since", monday, *key)
            with archiving(cluster, tuesday, *key):
                for name in ("cy", "di"):
                    append(cluster, name)
                moment = wait_until_archived(cluster, tuesday, *key)
                wait_until_archived(cluster, tuesday, *key)
            for name in ("ann", "cy"):
                does(cluster, "events", "shred", "people", f"person-{name}")
            # The cluster also remembers the shred of a key that Monday's backup does not have.
            does(cluster, "backup", "restore", monday, *restore)
            check_events(cluster, ["bob"])
            does(cluster, "backup", "restore", tuesday, *restore, "--at", moment)
            check_events(cluster, ["bob", "di"])
            created = cluster.coterie("backup", "create", wednesday, *key)
            claim(created.code == 0 and "Warning" not in created.err, "the next backup erases the keys", created)
        for backup, at, readable in ((monday, (), ["bob"]), (tuesday, ("--at", moment), ["bob", "di"])):
            with Cluster(1) as cluster:
                does(cluster, "backup", "restore", backup, *restore, *at)
                check_events(cluster, readable)
                verified = subprocess.run([BINARY, "backup", "verify", backup, *key], capture_output=True, text=True, check=False)
                claim(verified.returncode == 0, "the rewritten backup is sound", verified)
        claim(not list(home.glob("coterie-restore-*")), "no temporary copy is left")


if __name__ == "__main__":
    main(
        access_survives_a_restore,
        a_restore_into_the_same_cluster_opens_nothing,
        a_live_database_keeps_its_access_until_it_is_replaced,
        each_dropped_database_gets_its_access_back,
        only_other_protocols_names_are_reserved,
        shredded_events_stay_shredded,
    )
