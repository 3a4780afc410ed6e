#!/usr/bin/env python3
"""The admin API, and so `coterie stream`, `queue` and `events`, need the same permissions as the client protocols."""

import json
import urllib.error
import urllib.request

from demo_cluster import DemoCluster, claim, main, run, wait_for

# user: grants on the keyspaces `streams` and `orders`, as (permissions, key)
USERS = {"ungranted": [], "reader": [("read", "jobs")], "writer": [("write", "jobs")], "manager": [("admin", "jobs"), ("admin", "new")],
         "member": [("read", "jobs"), ("read", "workers")], "outsider": [("read", "workers")], "owner": [("all", None)]}
EVENT = {"events": [{"type": "Paid", "data": {}}]}
READERS = {"reader", "member", "owner"}
# method, path, body, and the users who are allowed
ROUTES = [
    ("GET", "/streams/jobs", None, READERS),
    ("GET", "/streams/jobs/records?partition=0", None, READERS),
    ("POST", "/streams/jobs/records", {"records": [{"value": "v"}]}, {"writer", "owner"}),
    ("POST", "/streams/jobs/trim?partition=0&before=0", {}, {"manager", "owner"}),
    ("POST", "/streams/jobs", {"retention.ms": "3600000"}, {"manager", "owner"}),
    ("POST", "/streams/jobs", {"queue.dead.letters": "secret"}, {"owner"}),
    ("POST", "/streams", {"name": "new", "queue.dead.letters": "secret"}, {"owner"}),
    ("POST", "/streams", {"name": "new", "keyspace": "elsewhere"}, set()),
    ("POST", "/streams", {"name": "new"}, {"manager", "owner"}),
    ("POST", "/streams", {"name": "__cdc.main"}, set()),
    ("DELETE", "/streams/new", None, {"manager", "owner"}),
    ("GET", "/queues/jobs", None, READERS),
    ("POST", "/queues/jobs/default/receive", {}, READERS),
    ("POST", "/queues/jobs/default/settle", {"messages": []}, READERS),
    ("GET", "/queues/jobs/default/dead", None, READERS),
    ("POST", "/queues/jobs/default/redrive", {}, READERS),
    ("POST", "/queues/jobs/workers/receive", {}, {"member", "owner"}),
    ("GET", "/groups/workers", None, {"member", "outsider", "owner"}),
    ("POST", "/events/orders/append", {"writes": [{"stream": "jobs", **EVENT}]}, {"writer", "owner"}),
    ("POST", "/events/orders/append", {"writes": [{"stream": "jobs", **EVENT}, {"stream": "secret", **EVENT}]}, {"owner"}),
    ("GET", "/events/orders/read?stream=jobs", None, READERS),
    ("GET", "/events/orders/read?stream=$$jobs", None, READERS),
    ("GET", "/events/orders/read?stream=secret", None, {"owner"}),
    ("GET", "/events/orders/read?stream=$et-Paid", None, {"owner"}),
    ("GET", "/events/orders/read", None, {"owner"}),
    ("GET", "/events/orders/streams", None, {"owner"}),
    ("POST", "/events/orders/end", {"stream": "secret"}, {"owner"}),
    ("POST", "/events/orders/end", {"stream": "jobs"}, {"writer", "owner"}),
]


def succeeds(result):
    claim(result.code == 0, "the command succeeds", result)
    return result.out


def routes_need_the_permissions_of_the_protocols():
    with DemoCluster(nodes=1) as demo:
        address = demo.nodes["n1"]["address"]
        for stream in ("jobs", "secret"):
            succeeds(demo.coterie("stream", "create", stream, "--partitions", "1"))
        succeeds(demo.coterie("stream", "produce", "secret", "s"))
        succeeds(run("kcat", "-b", f"{address}:9092", "-G", "workers", "-X", "auto.offset.reset=earliest", "-e", "-q", "secret"))
        succeeds(demo.coterie("keyspace", "create", "orders", "--model", "events"))
        password = ("--new-password-file", "-")
        wait_for("users can be added", lambda: demo.coterie("user", "add", "root", *password, stdin="pass\n").code == 0)
        for user, grants in USERS.items():
            succeeds(demo.coterie("user", "add", user, *password, stdin="pass\n"))
            for permissions, key in grants:
                for keyspace in ("streams", "orders"):
                    succeeds(demo.coterie("user", "grant", user, permissions, keyspace, *(("--key", key) if key else ())))
        succeeds(demo.coterie("auth", "enable"))

        def command(user, *words):
            return demo.coterie(*words, "--user", user, "--password-file", "-", stdin="pass\n")

        tokens = {user: succeeds(command(user, "user", "token")).strip() for user in USERS}

        def call(user, method, path, body=None):
            request = urllib.request.Request(f"http://{address}:7070{path}", None if body is None else json.dumps(body).encode(),
                                             {"Authorization": f"Bearer {tokens[user]}"}, method=method)
            try:
                with urllib.request.urlopen(request, timeout=60) as answer:
                    return answer.status, json.load(answer)
            except urllib.error.HTTPError as error:
                return error.code, error.read()

        for method, path, body, allowed in ROUTES:
            found = {user: call(user, method, path, body)[0] for user in USERS}
            claim({user for user, status in found.items() if status != 403} == allowed, f"{method} {path} {body} is for {allowed}", found)
        claim(call("reader", "GET", "/events/orders/follow?stream=secret")[0] == 403, "following a stream needs read permission")
        for user, streams, groups, queues in (("ungranted", [], [], None), ("reader", ["jobs"], [], ["default"]),
                                              ("owner", ["jobs", "secret"], ["workers"], ["default", "workers"])):
            claim([one["name"] for one in call(user, "GET", "/streams")[1]["streams"]] == streams, f"{user} sees the streams {streams}")
            claim(call(user, "GET", "/groups")[1]["groups"] == groups, f"{user} sees the groups {groups}")
            if queues:
                succeeds(command("owner", "stream", "produce", "jobs", "v"))
                succeeds(command("owner", "queue", "receive", "jobs", "workers", "--accept"))
                claim([one["name"] for one in call(user, "GET", "/queues/jobs")[1]["queues"]] == queues, f"{user} sees the queues {queues}")
        positions = {user: len(call(user, "GET", "/groups/workers")[1]["positions"]) for user in ("member", "owner")}
        claim(positions == {"member": 0, "owner": 1}, "a group shows only the offsets of readable streams", positions)

        for words in (("create", "own"), ("produce", "own", "hello"), ("describe", "own"), ("ls",)):
            succeeds(command("owner", "stream", *words))
        claim(succeeds(command("owner", "stream", "consume", "own")) == "hello\n", "the commands work for the keyspace's owner")
        denied = command("reader", "stream", "consume", "own", "--partition", "0")
        claim(denied.code != 0 and "lacks read permission on stream 'own'" in denied.err, "a denial names the permission", denied)
        claim("GET /streams/jobs" in succeeds(command("root", "audit", "--lines", "1000")), "denied reads are audited")


if __name__ == "__main__":
    main(routes_need_the_permissions_of_the_protocols)
