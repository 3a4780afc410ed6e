#!/usr/bin/env python3
"""Outside SQL, a grant on a keyspace shows no row that a policy or a view hides."""

import base64
import contextlib
import http.client
import json

from demo_cluster import claim, does, main, run, wait_for
from protocols.kafka.kafka_wire import Broker
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_row_security import coterie_as, http_as, login
from protocols.postgres.e2e_sql_sessions import expect, refusal, session

GRANTS = {"reader": "read", "writer": "read,write", "follower": "read,write", "keeper": "all"}
SECRET = "hidden-value"
SAGA = {"saga": "copy", "steps": [{"id": "put", "keys": [{"op": "put", "key": "${input.key}", "value": "x"}]}]}
VIEWS = {"counts": "SELECT tenant, count(*) AS n FROM entry WHERE body::int > 0 GROUP BY tenant",
         "least": "SELECT tenant, min(body)::int AS n FROM entry GROUP BY tenant",
         "joined": "SELECT count(*) AS n FROM entry JOIN word ON word.id = entry.body"}
FEED_WINDOW_MS = 100
DISABLE = "ALTER TABLE note DISABLE ROW LEVEL SECURITY"
LAST_TRANSACTIONS = {"updated": f"UPDATE note SET body = 'masked'; {DISABLE}",
                     "deleted": f"DELETE FROM note; {DISABLE}",
                     "dropped": "UPDATE note SET body = 'masked'; DROP TABLE note",
                     "rewritten": f"ALTER TABLE note ALTER body TYPE text USING body || '.'; UPDATE note SET body = 'masked'; {DISABLE}",
                     "sharded": f"UPDATE note SET body = 'masked'; {DISABLE}"}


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


def changes_until(demo, keyspace, position, text):
    """All changes after `position`, once one of them has `text`, and the position after them."""
    def read():
        pages = feed(demo, "root", keyspace, position)[1]
        changes = [change for page in pages for change in page["changes"]]
        # Until then, a feed that is opened among them gets an empty page.
        is_readable = text in str(changes) and pages[-1]["resolved_ms"] >= changes[-1]["ts_ms"] + FEED_WINDOW_MS
        return is_readable and (changes, pages[-1]["next"])
    return wait_for(f"the feed of {keyspace} has {text}", read)


def reader_gets(demo, keyspace, position):
    """The outcomes of reading from `position` by pages, as server-sent events and with Kafka."""
    address = demo.nodes["n1"]["address"]
    with contextlib.closing(http.client.HTTPConnection(address, 7070, timeout=60)) as events:
        events.request("GET", f"/keyspaces/{keyspace}/follow", None,
                       {"Authorization": "Basic " + base64.b64encode(b"reader:reader").decode(), "Last-Event-ID": position})
        streamed = events.getresponse().status
    offset = int(position.split(".")[0].split("-")[1])
    fetched = Broker(address, login=("reader", "reader")).fetch(f"__cdc.{keyspace}", offset)
    return feed(demo, "reader", keyspace, position)[0], streamed, fetched["error_code"]


def secure_and_end(demo, name, statements):
    """Creates a database whose row-level security ends with `statements`. Returns the positions before it begins and ends."""
    with login(demo, "root") as root:
        expect(root, f"CREATE DATABASE {name}")
    as_root(demo, "user", "grant", "reader", "read", name)
    with login(demo, "root", dbname=name) as root:
        expect(root, "CREATE TABLE note (id text PRIMARY KEY, body text)", "CREATE TABLE log (line text PRIMARY KEY)")
        for key in ("\1t", "\1t\0\0\0\1\1b") if name == "sharded" else ():
            wait_for(f"{name} is split at {key!r}",
                     lambda key=key: http_as(demo, "root", "POST", f"/keyspaces/{name}/split", json.dumps({"at": key}))[0] == 200)
        early = feed(demo, "root", name, "now")[1][-1]["next"]
        expect(root, "INSERT INTO log VALUES ('still open')", "ALTER TABLE note ENABLE ROW LEVEL SECURITY",
               f"INSERT INTO note VALUES ('a', '{SECRET}'), ('b', '{SECRET}'), ('c', '{SECRET}')")
        late = changes_until(demo, name, early, SECRET)[1]
        expect(root, f"BEGIN; {statements}; INSERT INTO log VALUES ('ending'), ('the end'); COMMIT")
    return early, late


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


def the_transaction_that_ends_security_is_closed(demo):
    outcomes = {}
    for name, statements in LAST_TRANSACTIONS.items():
        early, late = secure_and_end(demo, name, statements)
        changes, after = changes_until(demo, name, late, "the end")
        shards = {change["source"]["shard"] for change in changes if change["source"]["table"] == "public.note"}
        claim(name != "sharded" or len(shards) == 2, "the table is in two shards", changes)
        within = [change["source"]["position"] for change in changes[:-1]]
        just_before = f"{late.split('-')[0]}-{changes[-1]['ts_ms'] << 22}"
        for where, position in (("earlier", early), ("before", late), ("just before", just_before), *enumerate(within)):
            outcomes[name, where] = reader_gets(demo, name, position)
        with login(demo, "root", dbname=name) as root:
            expect(root, "INSERT INTO log VALUES ('open again'), ('open for all')")
        opened = changes_until(demo, name, after, "open for all")[0]
        for position in (after, opened[0]["source"]["position"]):
            got = reader_gets(demo, name, position)
            shown = "open for all" in str(feed(demo, "reader", name, position))
            claim(got == (200, 200, "NONE") and shown, f"the later changes of {name} are open", got)
    served = {case: got for case, got in outcomes.items() if got != (403, 403, "TOPIC_AUTHORIZATION_FAILED")}
    claim(not served, "no protocol serves it, from any position", served)


def no_position_skips_the_catalog(demo):
    early, late = secure_and_end(demo, "skipped", DISABLE)
    changes_until(demo, "skipped", late, "the end")
    shard, number = early.split("-")
    refused = {position: feed(demo, "reader", "skipped", position)
               for position in (f"{early}@0161@0174", f"{shard}-{int(number) + 1}~0174")}
    claim(all(got == (410, []) for got in refused.values()), "a position that could skip the catalog's changes is invalid", refused)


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
    main(prepare, sql_keys_are_closed, a_policy_closes_the_feed, copies_are_closed_at_once,
         the_transaction_that_ends_security_is_closed, no_position_skips_the_catalog, a_view_shows_only_its_rows,
         cluster=SqlCluster(nodes=1, stable_leaders=True))
