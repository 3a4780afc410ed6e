#!/usr/bin/env python3
"""Outside SQL, the rows of a database with row-level security need BYPASSRLS or admin permission on its keyspace."""

from demo_cluster import claim, does, main, run, wait_for
from e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_row_security import coterie_as, http_as, login
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

GRANTS = {"reader": "read", "writer": "read,write", "follower": "read", "keeper": "all"}
READS = ("feed?from=start", "keys", "heat")


def statuses(demo, user, database):
    return {http_as(demo, user, "GET", f"/keyspaces/{database}/{path}")[0] for path in READS}


def redis_as(demo, user, *commands):
    return run("redis-cli", "-h", demo.nodes["n1"]["address"], "--user", user, "--pass", user, "--no-auth-warning",
               stdin="\n".join(("COTERIE USE shop", *commands, ""))).out


def prepare(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        wait_for("all nodes are upgraded", lambda: isinstance(ask(admin, "SELECT pg_current_wal_lsn()"), list))
        expect(admin, *(f"CREATE USER {name} PASSWORD '{name}'" for name in ("root", *GRANTS)), "ALTER USER follower BYPASSRLS",
               "CREATE DATABASE shop")
    with session(demo, dbname="shop") as admin:
        expect(admin, "CREATE TABLE note (tenant text PRIMARY KEY); INSERT INTO note VALUES ('reader'), ('other')")
    for name, access in GRANTS.items():
        does(demo, "user", "grant", name, access, "shop")
    (demo.path / "root").write_text("root")
    does(demo, "auth", "enable")


def a_policy_closes_feeds_and_raw_keys(demo):
    claim(all(statuses(demo, user, "shop") == {200} for user in GRANTS), "without policies, a grant on the keyspace is enough")
    with login(demo, "root", dbname="shop") as root:
        expect(root, "ALTER TABLE note ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON note USING (tenant = current_user)")
    for user, status in (("reader", 403), ("writer", 403), ("follower", 200), ("keeper", 200)):
        claim(statuses(demo, user, "shop") == {status}, f"{user} gets {status}", statuses(demo, user, "shop"))
    status, text = http_as(demo, "writer", "POST", "/keyspaces/shop/txn", "{}")
    claim(status == 403 and "BYPASSRLS" in text, "a raw write is denied, and the error names the remedy", status, text)
    denied = ('GET "\\x01v"', 'SET "\\x01x" 1', "KEYS *", "FLUSHDB", 'EVAL "return 1" 0')
    shown = redis_as(demo, "writer", *denied, "SET cached yes", "GET cached")
    claim(shown.count("NOPERM") == len(denied) and "yes" in shown, "Redis serves only the keys that are not SQL's", shown)
    listed = run("kcat", "-b", demo.nodes["n1"]["address"], "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN",
                 "-X", "sasl.username=reader", "-X", "sasl.password=reader", "-L", "-t", "__cdc.shop")
    claim("authorization failed" in listed.out, "the feed's topic is denied", listed)
    with login(demo, "reader", dbname="shop") as reader, login(demo, "writer", dbname="shop") as writer:
        expect(reader, ("TABLE note", [("reader",)]))
        expect(writer, ("SELECT redis('GET', 'cached')", [("yes",)]), ("SELECT redis('GET', chr(1) || 'v')", "42501"))
    status, text = http_as(demo, "reader", "POST", "/keyspaces/shop/sql", "TABLE note")
    claim(status == 200 and "reader" in text and "other" not in text, "SQL over HTTP applies the policy", status, text)


def copies_are_closed_too(demo):
    for words in (("backup", "create", demo.path / "saved", "--keyspace", "shop"),
                  ("backup", "restore", demo.path / "saved", "--keyspace", "shop", "--as", "restored")):
        done = coterie_as(demo, "root", *words)
        claim(done.code == 0, f"{words} succeeds", done)
    with login(demo, "root") as root:
        expect(root, "CREATE DATABASE copied TEMPLATE shop")
    for database in ("restored", "copied"):
        for user in ("reader", "follower"):
            claim(coterie_as(demo, "root", "user", "grant", user, "read", database).code == 0, "the grant succeeds")
        wait_for(f"{database} is closed", lambda database=database: statuses(demo, "reader", database) == {403})
        claim(statuses(demo, "follower", database) == {200}, "BYPASSRLS opens it")


if __name__ == "__main__":
    main(prepare, a_policy_closes_feeds_and_raw_keys, copies_are_closed_too, cluster=SqlCluster(nodes=1, stable_leaders=True))
