#!/usr/bin/env python3
"""Outside SQL, a grant on a keyspace shows no row that a policy or a view hides."""

import json

from demo_cluster import claim, does, main, run, wait_for
from e2e_sql import SqlCluster
from protocols.kafka.kafka_wire import Broker
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_row_security import coterie_as, http_as, login
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

GRANTS = {"reader": "read", "writer": "read,write", "follower": "read,write", "keeper": "all"}
SECRET = "hidden-value"
SAGA = {"saga": "copy", "steps": [{"id": "put", "keys": [{"op": "put", "key": "${input.key}", "value": "x"}]}]}
VIEWS = {"counts": "SELECT tenant, count(*) AS n FROM entry WHERE body::int > 0 GROUP BY tenant",
         "least": "SELECT tenant, min(body)::int AS n FROM entry GROUP BY tenant",
         "joined": "SELECT count(*) AS n FROM entry JOIN word ON word.id = entry.body"}


def as_root(demo, *words):
    done = coterie_as(demo, "root", *words)
    claim(done.code == 0, f"{words} succeeds", done)
    return done


def feed(demo, user, keyspace, position="start"):
    """The status of the last response, and all pages up to the present."""
    pages = []
    while not pages or pages[-1]["changes"] or not pages[-1]["resolved_ms"]:
        status, text = http_as(demo, user, "GET", f"/keyspaces/{keyspace}/feed?from={position}")
        if status != 200:
            return status, pages
        pages.append(json.loads(text))
        position = pages[-1]["next"]
    return 200, pages


def transact(demo, user, keyspace, **operation):
    return http_as(demo, user, "POST", f"/keyspaces/{keyspace}/txn", json.dumps({"operations": [operation]}))


def redis_as(demo, user, keyspace, *commands):
    return run("redis-cli", "-h", demo.nodes["n1"]["address"], "--user", user, "--pass", user, "--no-auth-warning",
               stdin="\n".join((f"COTERIE USE {keyspace}", *commands, ""))).out


def fetch_as(demo, user):
    """The response to a Kafka fetch of the feed of `shop`, from its first offset."""
    broker = Broker(demo.nodes["n1"]["address"], login=(user, user))
    return broker.fetch("__cdc.shop", broker.offset("__cdc.shop", -2)["offset"])


def prepare(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo) as admin:
        wait_for("all nodes are upgraded", lambda: isinstance(ask(admin, "SELECT pg_current_wal_lsn()"), list))
        expect(admin, *(f"CREATE USER {name} PASSWORD '{name}'" for name in ("root", *GRANTS)), "ALTER USER follower BYPASSRLS",
               "CREATE DATABASE shop",
               f"CREATE TABLE entry (id int PRIMARY KEY, tenant text, body text); INSERT INTO entry VALUES (1, 'north', '{SECRET}')",
               "CREATE TABLE word (id text PRIMARY KEY, padding text)",
               f"INSERT INTO word SELECT '{SECRET}' || n, repeat('x', 4000) FROM generate_series(1, 600) n")
    with session(demo, dbname="shop") as admin:
        expect(admin, f"CREATE TABLE note (tenant text PRIMARY KEY); INSERT INTO note VALUES ('reader'), ('{SECRET}')")
    for name, access in GRANTS.items():
        does(demo, "user", "grant", name, access, "shop")
    for name, select in VIEWS.items():
        does(demo, "view", "create", name, "--from", "postgres", "--as", select)
        does(demo, "user", "grant", "writer", "read,write", name)
    does(demo, "saga", "apply", "-", "--keyspace", "shop", stdin=json.dumps(SAGA))
    (demo.path / "root").write_text("root")
    does(demo, "auth", "enable")


def sql_keys_are_closed(demo):
    claim(transact(demo, "writer", "shop", op="put", key="cached", value="yes")[0] == 200, "other keys are open")
    status, text = transact(demo, "writer", "shop", op="scan")
    claim(status == 200 and json.loads(text)["results"][0]["items"] == [{"key": "cached", "value": "yes"}], "a scan skips SQL's", text)
    for operation in ({"op": "get", "key": "\1v"}, {"op": "put", "key": "\1x", "value": ""}, {"op": "scan", "from": "\1t"},
                      {"op": "scan", "to": "\1u"}):
        status, text = transact(demo, "writer", "shop", **operation)
        claim(status == 403 and "BYPASSRLS" in text, f"{operation} is denied, and the error names the remedy", status, text)
    claim(http_as(demo, "writer", "POST", "/keyspaces/shop/remove", json.dumps({"prefix": "\1t"}))[0] == 403, "so is a prefix")
    for user in ("follower", "keeper"):
        claim(SECRET in transact(demo, user, "shop", op="scan")[1], f"{user} reads them")
    for key, state in (("plain", "completed"), ("\1x", "compensated")):
        body = json.dumps({"saga": "copy", "input": {"key": key}})
        text = http_as(demo, "writer", "POST", "/keyspaces/shop/sagas?wait_ms=20000", body)[1]
        claim(json.loads(text).get("state") == state, f"a saga that writes {key!r} is {state}", text)
    as_root(demo, "shard", "split", "shop", f"\1u{SECRET}")
    for user, shown in (("reader", False), ("keeper", True)):
        status, text = http_as(demo, user, "GET", "/keyspaces/shop/heat")
        claim(status == 200 and (SECRET in text) == shown, f"{user} sees a border among them: {shown}", text)


def a_policy_closes_the_feed(demo):
    claim(all(SECRET in str(feed(demo, user, "shop")) for user in GRANTS), "without policies, a grant on the keyspace is enough")
    claim(b"public.note" in fetch_as(demo, "reader")["records"], "also for Kafka")
    with login(demo, "root", dbname="shop") as root:
        expect(root, "ALTER TABLE note ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON note USING (tenant = current_user)")
    for user in ("reader", "writer"):
        claim(feed(demo, user, "shop") == feed(demo, user, "shop", "now") == (403, []), f"{user} gets no page")
    claim(http_as(demo, "reader", "GET", "/keyspaces/shop/follow?from=start")[0] == 403, "nor a stream of events")
    for user in ("follower", "keeper"):
        claim(SECRET in str(feed(demo, user, "shop")), f"{user} gets all rows")
    for user, error in (("reader", "TOPIC_AUTHORIZATION_FAILED"), ("follower", "NONE")):
        claim(fetch_as(demo, user)["error_code"] == error, f"Kafka gives {user} {error}", fetch_as(demo, user))
    shown = redis_as(demo, "writer", "shop", 'GET "\\x01v"', "KEYS *", "FLUSHDB", "SET cached again")
    claim(shown.split() == ["OK", "cached", "plain", "OK", "OK"], "Redis serves the keys that are not SQL's", shown)
    with login(demo, "reader", dbname="shop") as reader, login(demo, "writer", dbname="shop") as writer:
        expect(reader, ("TABLE note", [("reader",)]))
        expect(writer, ("SELECT redis('GET', 'cached'), redis('GET', chr(1) || 'v')", [("again", None)]))
    status, text = http_as(demo, "reader", "POST", "/keyspaces/shop/sql", "TABLE note")
    claim(status == 200 and "reader" in text and SECRET not in text, "SQL over HTTP applies the policy", status, text)


def copies_are_closed_at_once(demo):
    saved = demo.path / "saved"
    as_root(demo, "backup", "create", saved, "--keyspace", "shop")
    for user in ("reader", "follower"):
        as_root(demo, "user", "grant", user, "read", "*")
    with login(demo, "root") as root:
        expect(root, "CREATE DATABASE copied TEMPLATE shop")
        claim(feed(demo, "reader", "copied") == (403, []), "a copy of a template is closed")
    as_root(demo, "backup", "restore", saved, "--keyspace", "shop", "--as", "restored")
    claim(feed(demo, "reader", "restored") == (403, []), "so is a restored database")
    claim(all(SECRET in str(feed(demo, "follower", name)) for name in ("copied", "restored")), "BYPASSRLS opens them")
    with login(demo, "root", dbname="shop") as root:
        position = feed(demo, "root", "shop", "now")[1][-1]["next"]
        expect(root, f"INSERT INTO note VALUES ('{SECRET}-2')", "DROP TABLE note", "CREATE TABLE open ()")
    wait_for("the feed has the row", lambda: SECRET in str(feed(demo, "follower", "shop", position)))
    status, pages = feed(demo, "reader", "shop", position)
    claim(status == 403 and SECRET not in str(pages), "the changes of a dropped table stay closed", pages)
    claim(feed(demo, "reader", "shop")[0] == 200, "the database is open again")
    as_root(demo, "backup", "restore", saved, "--keyspace", "shop", "--table", "note")
    claim(feed(demo, "reader", "shop") == (403, []), "a restored table closes it")


def a_view_shows_only_its_rows(demo):
    wait_for("an administrator sees the failed row", lambda: SECRET in http_as(demo, "root", "GET", "/views/counts")[1])
    row = http_as(demo, "writer", "GET", "/views/least/rows/north?after=now")[1]
    claim("22P02" in row, "a group that fails has the error's code", row)
    for name in VIEWS:
        status, pages = feed(demo, "writer", name)
        shown = [row, pages, http_as(demo, "writer", "GET", f"/views/{name}"), transact(demo, "writer", name, op="scan"),
                 transact(demo, "writer", name, op="get", key="\0view/progress/0"),
                 redis_as(demo, "writer", name, 'GET "\\x00view/progress/0"', "KEYS *")]
        claim(status == 200 and not any(text in str(shown) for text in (SECRET, SECRET.encode().hex())), f"{name} quotes no source", shown)


if __name__ == "__main__":
    main(prepare, sql_keys_are_closed, a_policy_closes_the_feed, copies_are_closed_at_once, a_view_shows_only_its_rows,
         cluster=SqlCluster(nodes=1, stable_leaders=True))
