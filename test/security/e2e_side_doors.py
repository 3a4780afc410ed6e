#!/usr/bin/env python3
"""Keys, values and literals reach no log, bundle, metric or user without a grant; the audit log names each change of users."""

import base64
import http.client
import json
import re
import secrets
import zipfile
from pathlib import Path

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from golden import cql
from security.e2e_grants import Session as KafkaSession

PASSWORD = "secret"  # as KafkaSession has it
LOGIN = {"COTERIE_USER": "root", "COTERIE_PASSWORD": PASSWORD}


def ask(demo, user, path, body=None):
    """The status and the text of a response of the admin API."""
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 7070, timeout=120)
    headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:{PASSWORD}".encode()).decode()} if user else {}
    try:
        connection.request("GET" if body is None else "POST", path, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace")
    finally:
        connection.close()


def get(demo, user, path):
    status, text = ask(demo, user, path)
    claim(status == 200, f"{user} gets {path}", status, text)
    return text


def psql(demo, text):
    words = "psql", "-XAt", "-h", demo.nodes["n1"]["address"], "-U", "root", "-d", "postgres", "-c", text
    return run(*words, environment={"PGPASSWORD": PASSWORD})


def redis_cli(demo, *words):
    return run("redis-cli", "-h", demo.nodes["n1"]["address"], "-n", 1, "--user", "root", "--pass", PASSWORD, *words)


def enable_authentication(demo, *users):
    for user in ("root", *users):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin=PASSWORD)
    does(demo, "auth", "enable")
    demo.environment.update(LOGIN)


def log_and_bundle(demo):
    does(demo, "debug", "bundle", "--out", demo.path / "bundle.zip")
    with zipfile.ZipFile(demo.path / "bundle.zip") as archive:
        files = {name: archive.read(name).decode(errors="replace") for name in archive.namelist()}
    return files | {"the log": (demo.directory / "n1.log").read_text(errors="replace")}


def borders_need_a_grant():
    border = "private-" + secrets.token_hex(4)
    with DemoCluster(nodes=1) as demo:
        does(demo, "keyspace", "create", "people", "--replication", "raft", "--partition", "range")
        does(demo, "shard", "limit", "people", "--merge", "no")
        wait_for("it splits", lambda: demo.coterie("shard", "split", "people", border).code == 0)
        grants = {"nobody": None, "writer": ("write",), "partial": ("read", "--prefix", "a"), "reader": ("read",), "manager": ("admin",)}
        enable_authentication(demo, *grants)
        for user, grant in grants.items():
            if grant:
                does(demo, "user", "grant", user, grant[0], "people", *grant[1:])
            for path in ("/keyspaces", "/keyspaces/people"):
                claim((border in get(demo, user, path)) == (user in ("reader", "manager")), f"{path} shows {user} what it may read")
        claim(border not in get(demo, "nobody", "/cluster?detail=1"), "the cluster's state has no borders")
        wait_for("the split is logged", lambda: "has split off" in get(demo, "root", "/log"))
        leaks = [name for name, text in log_and_bundle(demo).items() if border in text]
        claim(not leaks, "neither the log nor an administrator's bundle has the key", leaks)


def a_slow_request_is_logged_without_its_text():
    literal = secrets.token_hex(8)
    with DemoCluster(nodes=1) as demo:
        enable_authentication(demo)
        wait_for("SQL is served", lambda: psql(demo, "SELECT 1").code == 0)
        does(demo, "set", "slow_operation", "1ms")
        psql(demo, f"select '{literal}', count(*) FROM generate_series(1, 500000)")
        psql(demo, f"DO $$ BEGIN RAISE '{literal}' USING ERRCODE = 'XX000'; END $$")
        (slow,) = (one for one in json.loads(get(demo, "root", "/slow"))["operations"] if "generate_series" in one["request"][0])
        claim(literal in slow["request"][0], "/slow has the statement", slow)
        files = log_and_bundle(demo)
        claim(f"id={slow['id']} door=postgres request=SELECT " in files["n1/log.txt"], "the log has its ID and verb", files["n1/log.txt"])
        leaks = [name for name, text in files.items() if literal in text]
        claim(not leaks, "and no literal", leaks)


def a_view_hides_the_row_that_failed():
    with DemoCluster(nodes=1) as demo:
        wait_for("a key is stored", lambda: demo.coterie("kv", "put", "main", "hidden-key", "hidden-value").code == 0)
        does(demo, "view", "create", "total", "--from", "main", "--as", "SELECT 'all', sum(value::int) FROM main")
        enable_authentication(demo, "analyst")
        does(demo, "user", "grant", "analyst", "read", "total")
        wait_for("an administrator sees the row", lambda: "hidden-value" in ask(demo, "root", "/views/total")[1])
        shown = get(demo, "analyst", "/views/total")
        claim('"failed":1' in shown and "hidden-" not in shown, "a reader of the view alone sees only the count", shown)


def partition_tokens_need_an_administrator():
    with DemoCluster(nodes=1) as demo:
        host = demo.nodes["n1"]["address"]
        cql.execute("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}", host=host)
        cql.execute("CREATE TABLE app.t (k int PRIMARY KEY, v text)", host=host)
        stored = json.loads(get(demo, None, "/cql"))["keyspaces"][0]["keyspace"]
        enable_authentication(demo, "nobody")

        def tokens(user, path):
            for _ in range(20):
                ask(demo, "root", f"/keyspaces/{stored}/cql", f"INSERT INTO t (k, v) VALUES (1, '{'v' * 200_000}')")
            return set(re.findall(r'table="t",token="([^"]*)"', get(demo, user, path)))

        claim(wait_for("the partition is reported", lambda: tokens(None, "/metrics")) == {"#1"}, "without a login it has only a rank")
        claim(tokens("root", "/metrics?tokens=1") == {"-4069959284402364209"}, "an administrator gets Cassandra's token of the key")
        claim([ask(demo, user, "/metrics?tokens=1")[0] for user in (None, "nobody")] == [401, 403], "and nobody else")


def an_encrypted_node_keeps_its_memory_off_the_disk():
    with DemoCluster(nodes=1) as demo:
        key = demo.path / "master.key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        demo.environment["COTERIE_ENCRYPTION_KEY_FILE"] = str(key)
        does(demo, "fault", "kill", "n1")
        does(demo, "fault", "restart", "n1")
        script = "redis.log(redis.LOG_WARNING, ARGV[1]) return 'done'"
        evaluate = "redis-cli", "-h", demo.nodes["n1"]["address"], "-n", 1, "EVAL", script, 0, "hidden-value"
        wait_for("the script runs", lambda: run(*evaluate).out == "done\n")
        log = (demo.directory / "n1.log").read_text()
        claim("withheld" in log and "hidden-value" not in log, "what a script logs is withheld", log)
        process = Path("/proc", str(demo.coterie_state()["nodes"][0]["pid"]))
        claim(re.search(r"Max core file size +0 +0 ", (process / "limits").read_text()), "it writes no core file")
        claim(int((process / "coredump_filter").read_text(), 16) == 0, "and a piped dump has no memory")


def the_audit_log_names_each_change():
    with DemoCluster(nodes=1) as demo:
        enable_authentication(demo, "ann")
        does(demo, "user", "grant", "ann", "read", "main", "--prefix", "app/")
        does(demo, "user", "grant", "ann", "write", "main", "--prefix", "app/")
        for words in (("role", "add", "staff"), ("role", "grant-permission", "staff", "read", "k"), ("user", "grant-role", "ann", "staff")):
            demo.done(f"--user=root:{PASSWORD}", *words)
        redis_cli(demo, "ACL", "SETUSER", "bob", "on", f">{PASSWORD}")
        claim("Error" in redis_cli(demo, "ACL", "SETUSER", "bob", PASSWORD).out, "a password without its sign is an invalid rule")
        redis_cli(demo, "ACL", "DELUSER", "absent", "bob")
        wait_for("SQL is served", lambda: psql(demo, f"CREATE USER cy CREATEDB PASSWORD '{PASSWORD}' IN ROLE staff").code == 0)
        tables = [f"a_table_with_a_long_name_{number}" for number in range(30)]
        created = psql(demo, "".join(f"CREATE TABLE {table} ();" for table in tables) + f"GRANT SELECT ON {', '.join(tables)} TO cy")
        claim(created.code == 0, "a long GRANT runs", created)
        for statement in (f"CREATE ROLE di WITH LOGIN = true AND PASSWORD = '{PASSWORD}'", "GRANT staff TO di", "REVOKE staff FROM di"):
            claim((answer := ask(demo, "root", "/keyspaces/system/cql", statement))[0] == 200, statement, answer)
        topic_read = {"resource_type": 2, "resource_name": "orders", "host": "*", "operation": 3, "permission_type": 3}
        KafkaSession(demo, "root").ask("CreateAcls", {"creations": [topic_read | {"principal": "User:di"}]})
        claim(ask(demo, "ann", "/users", json.dumps({"do": "grant_role", "name": "ann", "role": "root"}))[0] == 403, "ann is refused")

        def entries():
            return json.loads(get(demo, "root", "/audit?lines=1000"))["entries"]

        wait_for("the refusal is written", lambda: any(one["user"] == "ann" for one in entries()))
        lines = [f"{one['door']} {one['user']}: {one['action']} {one['object']}".rstrip() for one in entries()]
        expected = [
            "admin : create user ann",
            "admin : enable authentication",
            "admin root: grant user ann: read main app/*",
            "admin root: grant user ann: write main app/*",
            "etcd root: create role staff",
            "etcd root: grant role staff: read main k",
            "etcd root: grant user ann: role staff",
            "redis root: set password user bob",
            "redis root: remove user bob",
            "postgres root: grant user cy: CREATEDB",
            "postgres root: grant user cy: role staff",
            "cql root: set password user di",
            "cql root: revoke user di: role staff",
            "kafka root: grant user di: read,write,admin kafka:topic:read orders",
            "admin ann: POST /users do=grant_role name=ann role=root",
        ]
        claim([line for line in lines if line in expected] == expected, "each change has one entry", *lines)
        claim(any(re.match("postgres root: GRANT.* TO cy$", line) for line in lines), "a long statement keeps its grantee", *lines)
        claim(PASSWORD not in json.dumps(entries()), "no entry has a password")


if __name__ == "__main__":
    main(
        borders_need_a_grant,
        a_slow_request_is_logged_without_its_text,
        a_view_hides_the_row_that_failed,
        partition_tokens_need_an_administrator,
        an_encrypted_node_keeps_its_memory_off_the_disk,
        the_audit_log_names_each_change,
    )
