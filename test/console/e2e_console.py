#!/usr/bin/env python3
"""Every page of the web console in Chromium. SCREENSHOTS names a directory for pictures of them."""

import functools
import gzip
import json
import re
import urllib.request
from urllib.parse import quote

from selenium.webdriver import ActionChains, Keys

from console import console_operations, console_services
from console.console_support import ADMIN, HTML, Console, post
from demo_cluster import NETWORK, claim, does, main, run, wait_for
from protocols.mesh.mesh_support import Backend, at, proxy, register, require_clients, send
from support.redis_client import plain_redis


def the_overview_has_live_charts(page):
    page.open("")
    client = plain_redis(f"{NETWORK}.2", db=1)
    charted = "[...document.querySelector('.u-legend').querySelectorAll('tr')].some(row => /redis[1-9]/.test(row.textContent))"
    wait_for("another node's requests are charted", lambda: client.incr("hits") and page.evaluate(charted), evidence=page.text)
    page.check("overview", "Healthy", "survives the loss of 1 more node", "n3 ready datacenter1 s3", "datacenter1 3 of 3 s1, s2, s3")
    racks = "data center datacenter1: rack s1 (n1), rack s2 (n2), rack s3 (n3)"
    wait_for("status names the racks too", lambda: racks in page.coterie("status").out, evidence=lambda: page.coterie("status"))
    ActionChains(page.browser).send_keys(Keys.TAB, Keys.TAB, Keys.ENTER).perform()
    page.check("keyspaces", "main available raft 3 of 3 1", "cart available leaderless 3 of 3 2")


def keys_of_every_type(page):
    for database, keyspace in enumerate(("cart", "main", "lock")):
        plain_redis(f"{NETWORK}.1", db=database).set(HTML + "?#%", f"{keyspace} {HTML}")
        page.open(f"keys?keyspace={keyspace}")
        page.shows(f"Keys of {keyspace}")
        page.click(HTML + "?#%")
        page.check("keys", f"string {keyspace} {HTML}")
    for database, keyspace in enumerate(("cart", "main")):
        for command in ("HSET h f one", "SADD s one", "ZADD z 1 one", "XADD x * f one", *["RPUSH l one"] * database):
            plain_redis(f"{NETWORK}.1", db=database).execute_command(*command.split())
            shown = send(ADMIN, f"/keyspaces/{keyspace}/value?key={command.split()[1]}")
            claim('"one"' in shown.body.get("value", ""), command, shown)


def sql_runs_and_tables_open(page):
    page.open("sql")
    page.sql(f"CREATE TABLE \"{HTML}\" AS SELECT n, '{HTML}' AS note, NULL::int AS nothing FROM generate_series(1, 1500) n")
    page.click(f'public."{HTML}"')
    page.check("sql", "SELECT 100", f"{HTML} NULL")
    for statement, expected in (
        (f'TABLE "{HTML}"', "first 1000 rows"),
        ("SELEC", "42601"),
        (f'BEGIN; DELETE FROM "{HTML}"', "rolled back"),
        (f'SELECT count(*) FROM "{HTML}"', "count 1500"),
    ):
        page.sql(statement)
        page.shows(expected)


def keyspaces_in_detail(page):
    post("/keyspaces", {"name": "shop", "partition": "range", "split_at": [HTML, "g", "p"]})
    post("/keyspaces", {"name": "cache", "replication": "primary"})
    post("/keyspaces", {"name": "last", "replication": "leaderless", "conflict": "lww", "read": 1, "write": 1, "shards": 1})
    does(page, "status", "--wait", "healthy", "--timeout", "5m")
    post("/keyspaces/shop/txn", {"operations": [{"op": "put", "key": "h", "value": "1"}]})
    # In a SQL database, this record would mark a dropped table.
    post("/keyspaces/shop/txn", {"operations": [{"op": "put", "key": "\x01gabcd", "value": "\x01e\x01\x02345678"}]})
    post("/keyspaces/shop/sql", "SELECT count(*) FROM pg_tables")
    page.open("keyspaces?name=shop")
    page.check("keyspace", f'"{HTML}" to "g"', "serializable transactions", "can lose 1 more node")
    page.open("keyspaces?name=cache")
    page.shows("Lost writes Counted by n1: 0, n2: 0, n3: 0")
    does(page, "fault", "partition", "n3")
    for node in (1, 3):
        post("/keyspaces/last/txn", {"operations": [{"op": "put", "key": HTML, "value": f"from n{node}"}]}, node)
    does(page, "fault", "heal")
    page.open("keyspaces?name=last")
    page.check("conflicts", f"{HTML} from n")
    does(page, "status", "--wait", "healthy", "--timeout", "5m")
    kept = post("/keyspaces/shop/txn", {"operations": [{"op": "get", "key": "\x01gabcd"}]})
    claim(kept["results"][0]["value"], "SQL collects no garbage in a keyspace without a catalog", kept)


def topics_lag_and_dead_letters(page):
    post("/streams", {"name": "jobs", "partitions": "1"})
    post("/streams/jobs/records?partition=0", {"records": [{"key": "first", "value": HTML}]})
    run("kcat", "-b", at(1, 9092), "-G", HTML, "-o", "beginning", "-c", "1", "jobs")
    message = wait_for("a message arrives", lambda: post("/queues/jobs/workers/receive", "")["messages"])[0]
    post(
        "/queues/jobs/workers/settle",
        {"messages": [{"partition": 0, "offset": 0, "receipt": message["receipt"], "do": "reject", "reason": "broken"}]},
    )
    post("/streams/jobs/records?partition=0", {"records": [{"value": "later"}] * 7})
    for link in ("Topics and queues", "jobs", "workers"):
        page.click(link)
    page.check("topic", f"{HTML} 0 1 7", f"broken {HTML}", f"first {HTML}")


def events_and_buckets(page):
    post("/keyspaces", {"name": "events", "partition": "events"})
    post("/events/events/append", {"writes": [{"stream": HTML, "events": [{"type": "Paid", "data": {"cents": 2**60 + 1}}]}]})
    for link in ("Events", HTML):
        page.click(link)
    page.check("events", "Paid", str(2**60 + 1))
    does(page, "fs", "mb", "photos")
    send(at(1, 9000), "/photos/2026/" + quote(HTML), "PUT", "hello")
    for link in ("Buckets", "photos", "2026/"):
        page.click(link)
    page.check("buckets", f"2026/{HTML} 5 B")


def sizes_are_shown(page):
    post("/streams", {"name": "sized", "partitions": "1"})
    post("/streams/sized/records?partition=0", {"records": [{"value": "x" * 102_400}]})
    post("/keyspaces/shop/txn", {"operations": [{"op": "put", "key": "large", "value": "x" * 204_800}]})

    def kibibytes():
        sizes = send(at(2, 7070), "/sizes").body
        return {one["name"]: one["bytes"] >> 10 for one in sizes["keyspaces"] + sizes["topics"] if one["bytes"] is not None}

    def all_are_counted():
        sizes = kibibytes()
        return sizes.get("sized") == 300 and 600 <= sizes.get("shop", 0) < 610 and {"main", "cart", "lock", "cache"} <= sizes.keys()

    wait_for("three replicas are counted", all_are_counted, evidence=kibibytes)
    page.open("topics")
    page.check("topic-sizes", "sized 1 300.")
    page.open("keyspaces")
    page.check("keyspace-sizes", "shop available raft 3 of 3 1 60")
    send(at(1, 9000), "/photos/z", "PUT", "abc")
    page.open("buckets")
    page.check("bucket-sizes", "photos 8 B in 2 objects")
    rest = send(ADMIN, "/buckets/photos/size?after=y").body
    claim(rest == {"name": "photos", "objects": 1, "bytes": 3, "next": None}, "a count can be continued", rest)
    status = functools.partial(page.coterie, "status", "--sizes")
    expected = r"(?s)keyspace shop +60\d\.\d KiB.*topic +sized +300\.\d KiB.*bucket +photos .* in 2 objects"
    wait_for("status has the same sizes", lambda: re.search(expected, status().out), evidence=status)


def shards_name_their_tables(page):
    post("/keyspaces", {"name": "books", "partition": "range", "split_at": ["\x01t", "\x01u"]})
    does(page, "status", "--wait", "healthy", "--timeout", "5m")
    post("/keyspaces/books/sql", "; ".join(f'CREATE TABLE "{name}" (id int PRIMARY KEY, n int UNIQUE)' for name in ("a", HTML, "c", "d")))
    page.open("keyspaces?name=books")
    page.check("shard-tables", f"public.a, public.{HTML}, public.c and 1 more")
    wait_for("only the shard of the rows has tables", lambda: does(page, "keyspace", "heat", "books").count("public.a and 3 more") == 1)
    claim("public." not in does(page, "shard", "list", "books"), "the list of shards keeps their keys")


def sagas_and_services_as_graphs(page):
    steps = [
        {"id": "reserve", "keys": [{"op": "add", "key": "lamps", "amount": 1}]},
        {"id": "pay", "signal": "paid"},
        {"id": "pack", "signal": "packed", "after": ["reserve"]},
        {"id": "ship", "signal": "shipped", "after": ["pay", "pack"]},
    ]
    does(page, "saga", "apply", "-", stdin=json.dumps({"saga": "order", "steps": steps}))
    does(page, "saga", "start", "order", "--id", "order-1", "--input", json.dumps({"note": HTML}))
    for link in ("Sagas", "order-1"):
        page.click(link)
    page.check("saga", "ship pay, pack", HTML)
    claim(page.evaluate("document.querySelectorAll('.edge').length") == 4, "the graph has the dependencies")
    Backend(11, "web")
    register("web", 11)
    register(HTML, 12, Tags=["odd"])
    envoy = proxy(page, "shop", "--upstream", f"web={at(20, 9001)}")
    wait_for("a request passes", lambda: send(at(20, 9001)).body == "web")
    page.click("Service mesh")
    page.check("mesh", "shop web", "web 1 of 1")
    page.click(HTML)
    page.check("instances", f"{HTML}-12", "odd")
    envoy.kill()


def a_click_injects_a_fault(page):
    def states():
        return page.evaluate("[...document.querySelectorAll('td .badge')].map(badge => badge.textContent)")

    for button in ("Faults", "Start writing"):
        page.click(button)
    wait_for("all nodes accept", lambda: states() == ["accepted"] * 6, evidence=page.text)
    page.click("Isolate n3")
    wait_for(
        "n3 refuses in CP and accepts in AP", lambda: states() == ["accepted"] * 2 + ["refused"] + ["accepted"] * 3, evidence=page.text
    )
    page.check("faults")
    for button in ("Restore all links", "Kill n2"):
        page.click(button)
    wait_for("the process is gone", lambda: page.process_gone("n2"))
    page.click("Overview")
    page.check("degraded", "Degraded", "n2 unreachable", "2 of 3 replicas up")
    for button in ("Faults", "Restart n2", "Overview"):
        page.click(button)
    page.shows("Healthy")


def other_sites_cannot_send_requests(_page):
    marked = {"Coterie-Console": "1"}
    for path in ("/fault?heal=1", "/nodes/n2/kill", "/keyspaces/postgres/sql"):
        for headers in (
            {"Origin": "http://other.test", **marked},
            {"Origin": f"http://{ADMIN}"},
            {"Origin": "null", "Coterie-Node": "n3"},
            {"Origin": "http://rebound.test", "Host": "rebound.test", **marked},
        ):
            claim(send(ADMIN, path, "POST", "", headers).status == 403, f"{path} is refused with {headers}")
    claim("default-src 'none'" in send(ADMIN).header("content-security-policy"), "the page may load nothing from elsewhere")
    requests = (
        urllib.request.Request(f"http://{ADMIN}/{path}", headers={"Accept-Encoding": "gzip"})
        for path in ("", "console/app.js", "console/style.css")
    )
    assets = b"".join(urllib.request.urlopen(request).read() for request in requests)
    print(f"the assets have {len(assets) // 1024} KiB")
    claim(gzip.decompress(assets) and len(assets) <= 400 << 10, "the assets are small")


def a_user_sees_only_what_is_granted(page):
    for user in ("root", "alice"):
        does(page, "user", "add", user, "--new-password-file", "-", stdin="sécret\n")
    does(page, "user", "grant", "alice", "read", "main", "--prefix", "hi")
    does(page, "user", "grant", "alice", "read", "postgres")
    does(page, "auth", "enable")
    page.check("login", "Log in to Coterie")
    page.browser.find_element("name", "user").send_keys("alice", Keys.TAB, "wrong", Keys.ENTER)
    page.shows("COT-")
    page.browser.find_element("name", "password").send_keys(Keys.CONTROL, "a", Keys.NULL, "sécret", Keys.ENTER)
    page.shows("alice at n1", "n3 ready")
    page.click("Keyspaces")
    page.shows("main available")
    claim(not any(word in page.text() for word in ("cart", "Faults", "Buckets", "Topics")), "the rest is hidden", page.text())
    page.open("keys?prefix=hi")
    page.shows("hits")
    page.open("sql")
    page.sql(f'DELETE FROM "{HTML}"')
    page.shows("42501")
    headers = {"Authorization": "Bearer " + page.evaluate("sessionStorage.token"), "Coterie-Node": "n3"}
    for request in (
        "GET /keyspaces/main/keys",
        "GET /keyspaces/main/value?key=h",
        "GET /buckets/photos",
        "GET /buckets/photos/size",
        "GET /keyspaces/books/heat?tables=1",
        "POST /nodes/n2/kill",
        "POST /keyspaces/shop/sql",
    ):
        method, path = request.split()
        claim(send(ADMIN, path, method, headers=headers).status == 403, f"{request} is refused, also through another node")
    sizes = page.send("GET", "/sizes").body
    claim([one["name"] for one in sizes["keyspaces"] + sizes["topics"]] == ["postgres"], "sizes need the right to read everything", sizes)
    page.click("Log out")
    page.shows("Log in to Coterie")


require_clients("python")
main(
    the_overview_has_live_charts,
    keys_of_every_type,
    sql_runs_and_tables_open,
    keyspaces_in_detail,
    topics_lag_and_dead_letters,
    events_and_buckets,
    sizes_are_shown,
    shards_name_their_tables,
    sagas_and_services_as_graphs,
    *console_services.WITHOUT_USERS,
    *console_operations.WITHOUT_USERS,
    a_click_injects_a_fault,
    other_sites_cannot_send_requests,
    a_user_sees_only_what_is_granted,
    *console_services.WITH_USERS,
    *console_operations.WITH_USERS,
    cluster=Console(options=["--sites", "3"]),
)
