#!/usr/bin/env python3
"""Every route of the admin API refuses a client without its permission, and admits one with it.

The routes and permissions come from the manual, which tools/doc_http.py keeps equal to the route table."""

import base64
import http.client
import json
import re
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, wait_for

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "docs/reference/http-api.md").read_text().partition("## Admin port")[2].partition("## Queue port")[0]
ROUTES = re.findall(r"^\| `([A-Z]+) (/[^`]*)` \| ([^|]+) \|", PAGE, re.M)
# Every placeholder is NAME, and nothing of that name exists, so a request that is admitted changes nothing.
NAME = "absent"
# Each user has the permissions in its name on the keyspace, the stream and the service NAME.
USERS = {"none": set(), "read": {"read"}, "write": {"write"}, "admin": {"admin"}, "read-write": {"read", "write"},
         "read-admin": {"read", "admin"}, "write-admin": {"write", "admin"}, "read-write-admin": {"read", "write", "admin"}}
# These routes check the objects that their bodies name. The invalid setting keeps the stream from being created.
BODIES = {"/streams": {"name": NAME, "retention.ms": "invalid"}, "/events/KEYSPACE/end": {"stream": NAME},
          "/events/KEYSPACE/append": {"writes": [{"stream": NAME, "events": []}]}}


def status_of(demo, user, method, path, body=None):
    connection = http.client.HTTPConnection(demo.nodes["n1"]["address"], 7070, timeout=120)
    headers = {"Authorization": "Basic " + base64.b64encode(f"{user}:pass".encode()).decode()} if user else {}
    try:
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        return connection.getresponse().status
    finally:
        connection.close()


def add_users(demo):
    def command(*words):
        done = demo.coterie(*words, stdin="pass\n")
        claim(done.code == 0, f"coterie {words}", done)

    password = ("--new-password-file", "-")
    wait_for("users can be added", lambda: demo.coterie("user", "add", "root", *password, stdin="pass\n").code == 0)
    for user, permissions in USERS.items():
        command("user", "add", user, *password)
        if permissions:
            command("user", "grant", user, ",".join(permissions), NAME)
            command("user", "grant", user, ",".join(permissions), "streams", "--key", NAME)
            for kind in ("service", "policy", "identity", "kv"):
                command("user", "grant", user, ",".join(permissions), "coterie-mesh", "--key", f"{kind}/{NAME}")
    command("stream", "create", "kept", "--partitions", "1")
    command("auth", "enable")


def each_route_needs_its_permission(demo):
    add_users(demo)
    claim(len(ROUTES) >= 84, "the manual's routes are found", len(ROUTES))
    for method, pattern, needs in ROUTES:
        path = re.sub(r"[A-Z]+", NAME, pattern)
        body = BODIES.get(pattern, {}) if method == "POST" else None
        anonymous = status_of(demo, None, method, path, body)
        claim((anonymous == 401) == (needs != "nothing"), f"{method} {path} needs {needs}: without a user", anonymous)
        needed = set() if needs in ("nothing", "user") else set(needs.split(", "))
        for user, permissions in USERS.items():
            status = status_of(demo, user, method, path, body)
            allowed = bool(permissions) if needs == "any grant" else needed <= permissions
            claim(status not in (401, 405) and (status == 403) != allowed,
                  f"{method} {path} needs {needs}: as {user}", status)
        if needs == "cluster":
            claim(status_of(demo, "root", method, path, body) not in (401, 403, 405), f"root may {method} {path}")


def names_do_not_change_the_permission(demo):
    for user, method, path in (("read-write", "POST", "transactions/bft"), ("read-write", "POST", "transactions/txn"),
                               ("none", "GET", "transactions/bft"), ("none", "GET", "sagas/bft"), ("none", "POST", "saga-tasks/bft")):
        claim(status_of(demo, user, method, f"/keyspaces/{NAME}/{path}", {}) == 403, f"{user} may not {method} {path}")
    claim(status_of(demo, "admin", "DELETE", f"/keyspaces/{NAME}?keep_grants=1") == 403, "keeping grants needs the cluster permission")


def unknown_routes_run_nothing(demo):
    for method, path, status in (("PUT", "/streams/kept", 405), ("HEAD", f"/events/{NAME}/shred", 405), ("GET", "/unknown", 404),
                                 ("HEAD", "/queues/kept/default/redrive", 405), ("DELETE", f"/views/{NAME}/rows/key", 405)):
        claim(status_of(demo, None, method, path) == 401, f"{method} {path} needs a user")
        claim(status_of(demo, "root", method, path) == status, f"{method} {path} gets {status}")
    claim(status_of(demo, "root", "GET", "/streams/kept") == 200, "the stream still exists")


if __name__ == "__main__":
    main(each_route_needs_its_permission, names_do_not_change_the_permission, unknown_routes_run_nothing, cluster=DemoCluster(nodes=1))
