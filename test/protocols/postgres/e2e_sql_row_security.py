#!/usr/bin/env python3
"""No other way to a database's data gets around a policy or a column privilege, and roles reach no further than SQL allows."""

import base64
import http.client
import json

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

SECRETS = ("south-only", "salary-9000")


def login(demo, user, node="n1", **more):
    wait_for(f"{user} can log in", lambda: not refusal(demo, node=node, user=user, password=user, **more))
    return session(demo, node, user=user, password=user, **more)


def http_as(demo, user, method, path, body=None):
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 7070, timeout=60)
    connection.request(method, path, body, {"Authorization": "Basic " + base64.b64encode(f"{user}:{user}".encode()).decode()})
    response = connection.getresponse()
    return response.status, response.read().decode(errors="replace")


def coterie_as(demo, user, *words, **more):
    return demo.coterie(*words, "--user", user, "--password-file", demo.path / user, **more)


def prepare(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        wait_for("all nodes are upgraded", lambda: ask(admin, "CREATE ROLE tenants BYPASSRLS") == [])
        expect(admin, "ALTER ROLE tenants NOBYPASSRLS", *(f"CREATE USER {name} PASSWORD '{name}'" for name in ("root", "north", "keeper")),
               "GRANT tenants TO north; GRANT CREATE ON SCHEMA public TO keeper; SET ROLE keeper",
               "CREATE TABLE note (id int PRIMARY KEY, tenant text, body text, pay text)",
               "INSERT INTO note VALUES (1, 'north', 'hello', 'salary-9000'), (2, 'south', 'south-only', NULL)",
               "ALTER TABLE note ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON note USING (tenant = current_user)",
               "GRANT SELECT (id, tenant, body) ON note TO tenants")
    for name in ("root", "north"):
        (demo.path / name).write_text(name)
    for name, mode in (("bodies", "async"), ("live", "live")):
        does(demo, "view", "create", name, "--from", "postgres", "--mode", mode, "--as", "SELECT id, body, pay FROM note")
    does(demo, "auth", "enable")
    wait_for("a password is needed", lambda: all(refusal(demo, node=node, user="north", password="wrong") for node in demo.nodes))


def other_protocols_show_nothing_hidden(demo):
    with login(demo, "north") as north:
        expect(north, ("SELECT id, body FROM note", [(1, "hello")]), ("SELECT pay FROM note", "42501"),
               ("SELECT redis('GET', 'k')", "42501"), ("SELECT redis('KEYS', '*')", "0A000"),
               ("SELECT count(*) FROM pg_stats WHERE tablename = 'note'", [(0,)]))
    status, text = http_as(demo, "north", "POST", "/keyspaces/postgres/sql", "SELECT body FROM note")
    claim(status == 200 and "hello" in text and SECRETS[0] not in text, "SQL over HTTP has the user's policies", text)
    page, changes = {"next": "start", "resolved_ms": 0}, []
    while not page["resolved_ms"]:  # the first scan returns a page for each shard
        status, text = http_as(demo, "root", "GET", f"/keyspaces/postgres/feed?from={page['next']}")
        claim(status == 200, "root reads the feed", text)
        page = json.loads(text)
        changes += page["changes"]
    claim(SECRETS[0] in str(changes), "a feed has all rows", changes)
    for method, path in (("GET", "/keyspaces/postgres/feed?from=start"), ("GET", "/keyspaces/postgres/follow?from=start"),
                         ("GET", "/keyspaces/postgres/keys"), ("GET", "/keyspaces/postgres/heat"), ("POST", "/keyspaces/postgres/txn"),
                         ("POST", "/keyspaces/postgres/backup"), ("POST", "/views"), ("GET", "/views/bodies/rows/2"),
                         ("GET", "/views/live/rows/2")):
        status, text = http_as(demo, "north", method, path, "{}" if method == "POST" else None)
        claim(status == 403 and not any(secret in text for secret in SECRETS), f"{method} {path} is denied", status, text)
    shown = run("redis-cli", "-h", demo.nodes["n1"]["address"], "--user", "north", "--pass", "north",
                stdin="COTERIE USE postgres\nKEYS *\nSCAN 0\nRANDOMKEY\n")
    claim(not any(word in shown.out for word in (*SECRETS, "\x01t")), "Redis shows no rows", shown)


def the_past_has_todays_rules(demo):
    with login(demo, "keeper") as keeper, login(demo, "north", list(demo.nodes)[-1]) as north:
        expect(keeper, "CREATE TABLE open AS SELECT 1 AS n; CREATE TABLE closed AS SELECT 1 AS n; GRANT SELECT ON open, closed TO north")
        expect(keeper, "CREATE FUNCTION peek() RETURNS int SECURITY DEFINER RETURN (TABLE closed)")
        before = ask(keeper, "SELECT (clock_timestamp() + '5ms')::text, pg_sleep(0.05)")[0][0]
        expect(north, f"SET coterie.as_of = '{before}'", ("TABLE open", [(1,)]), ("TABLE closed", [(1,)]))
        expect(keeper, "ALTER TABLE open ENABLE ROW LEVEL SECURITY; REVOKE SELECT ON closed FROM north")
        wait_for("the other node denies both", lambda: [ask(north, f"TABLE {name}") for name in ("open", "closed")] == ["42501"] * 2)
        expect(north, ("SELECT peek()", [(1,)]))
        expect(keeper, "REVOKE EXECUTE ON FUNCTION peek FROM PUBLIC")
        wait_for("the other node denies the function", lambda: ask(north, "SELECT peek()") == "42501")


def a_closed_database_needs_connect(demo):
    with login(demo, "root") as root:
        expect(root, "CREATE DATABASE shut OWNER keeper")
    with login(demo, "keeper", dbname="shut") as keeper:
        expect(keeper, "CREATE TABLE t (); GRANT SELECT ON t TO north")
        with login(demo, "north", dbname="shut") as north:
            expect(north, "TABLE t")
        expect(keeper, "REVOKE ALL ON DATABASE shut FROM PUBLIC")
        wait_for("no node admits the reader",
                 lambda: all(refusal(demo, node=node, user="north", password="north", dbname="shut") for node in demo.nodes))
        expect(keeper, "GRANT ALL ON DATABASE shut TO north")
        with login(demo, "north", dbname="shut") as north:
            expect(north, "TABLE t", ("DELETE FROM t", "42501"))
    claim(http_as(demo, "north", "GET", "/keyspaces/shut/keys")[0] == 403, "ALL on a database gives no access to its keys")


def roles_reach_no_further(demo):
    with login(demo, "root") as root:
        expect(root, "CREATE USER hr PASSWORD 'hr' CREATEROLE CREATEDB; GRANT CONNECT ON DATABASE postgres TO hr",
               "CREATE USER app PASSWORD 'app'; CREATE ROLE ops")
    claim(coterie_as(demo, "root", "user", "grant", "app", "all", "postgres").code == 0, "a user gets the keyspace")
    claim(coterie_as(demo, "root", "role", "grant", "ops", "read", "main").code == 0, "a role gets a grant on keys")
    with login(demo, "hr") as hr, login(demo, "app") as app:
        expect(hr, "CREATE USER new IN ROLE tenants; DROP USER new", "CREATE DATABASE hrs", "DROP DATABASE hrs",
               *((text, "42501") for text in ("GRANT ops TO hr", "GRANT app TO hr", "GRANT root TO hr", "GRANT pg_read_all_data TO hr",
                                              "ALTER USER app PASSWORD 'x'", "ALTER USER root PASSWORD 'x'", "DROP USER app",
                                              "CREATE DATABASE streams", "SET SESSION AUTHORIZATION north")))
        expect(app, ("TABLE note", []))
        expect(app, "CREATE FUNCTION forged() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'ALTER USER app SUPERUSER'",
               "ALTER FUNCTION forged OWNER TO postgres", ("SELECT forged()", "42501"))


def a_new_user_of_the_same_name_inherits_nothing(demo):
    with login(demo, "root") as root:
        expect(root, "CREATE DATABASE other", ("DROP USER keeper", "2BP01"),
               "SET ROLE app; CREATE VIEW ids AS SELECT id FROM note; GRANT SELECT ON ids TO tenants; RESET ROLE",
               "GRANT CREATE ON SCHEMA public TO hr; SET ROLE hr; CREATE VIEW stolen AS TABLE note; GRANT SELECT ON stolen TO tenants")
    with login(demo, "root", dbname="other") as root:
        expect(root, ("DROP USER keeper", "2BP01"))
    for name in ("keeper", "app", "hr"):
        claim(coterie_as(demo, "root", "user", "remove", name).code == 0, "the command line removes an owner")
    added = coterie_as(demo, "root", "user", "add", "keeper", "--new-password-file", "-", stdin="keeper")
    claim(added.code == 0, "it is added again", added)
    with login(demo, "root") as root:
        expect(root, "GRANT CONNECT ON DATABASE postgres TO keeper",
               ("SELECT tableowner FROM pg_tables WHERE tablename = 'note'", [("postgres",)]))
    with login(demo, "keeper") as keeper, login(demo, "north") as north:
        expect(keeper, ("TABLE note", "42501"), ("DROP TABLE note", "42501"))
        expect(north, ("TABLE stolen", "42501"), ("TABLE ids", "42501"), ("SELECT id FROM note", [(1,)]))


if __name__ == "__main__":
    main(prepare, other_protocols_show_nothing_hidden, the_past_has_todays_rules, a_closed_database_needs_connect, roles_reach_no_further,
         a_new_user_of_the_same_name_inherits_nothing, cluster=SqlCluster(nodes=2, stable_leaders=True))
