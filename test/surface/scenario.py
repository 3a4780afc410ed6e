"""The commands and requests whose exit codes, statuses and JSON fields e2e_surface.py records. A step's text names its entries, so add
steps and leave the existing ones as they are. {home} is a temporary directory."""

import json

from claims import wait_for

SAGA = {"saga": "order", "steps": [{"id": "count", "keys": [{"op": "add", "key": "orders", "amount": 1}]}, {"id": "pay", "signal": "paid"}]}


def cluster(s):
    wait_for("the cluster has raised its version",
             lambda: [json.loads(text)["active_version"] > 1 for text in s.responses("GET /status", None, 200, 7070)] == [True] * 3)
    for line in ("version", "errors", "errors NoLeader", "start --data-dir unused --show-config", "demo --list", "status --wait healthy",
                 "node list", "breakers", "jobs --all"):
        s.show(line)
    for path in ("/status", "/healthz", "/metrics", "/slow", "/breakers", "/jobs?all=1", "/nodes"):
        s.get(path)
    s.change("set slow_operation 2s")
    s.change("set bytes_max 1GiB --keyspace main")
    s.send("POST /settings", {"name": "slow_operation", "value": "3s"})
    s.show("settings")
    s.show("settings --keyspace main")
    s.get("/settings")
    s.show("upgrade status")
    s.get("/upgrade")
    s.change("upgrade hold")
    s.send("POST /upgrade/hold")
    s.change("upgrade finalize")
    s.send("POST /upgrade/finalize")
    s.send("POST /upgrade/migrate")
    s.change("node token")
    s.send("POST /nodes/token", {"valid_for_s": "60"})
    s.send("POST /fault?heal=1")
    s.show("keyspace drop", code=1)
    s.show("keyspace list --endpoints {address}:1", code=2)
    s.show("keyspace explain missing", code=4)
    s.get("/keyspaces/missing", status=404)


def keyspaces(s):
    s.change("keyspace create bank --replication raft --partition range --split-at m")
    s.change("keyspace create copies --replication primary")
    s.send("POST /keyspaces", {"name": "spare", "replication": "leaderless", "conflict": "lww", "shards": 2})
    s.change("keyspace alter spare --read 1")
    s.send("POST /keyspaces/spare", {"write": 3})
    for line in ("list", "explain main", "explain cart", "digest spare", "conflicts spare", "lost copies"):
        s.show(f"keyspace {line}")
    for path in ("", "/bank", "/copies", "/spare/digest", "/spare/conflicts", "/copies/lost"):
        s.get(f"/keyspaces{path}")
    s.send("DELETE /keyspaces/spare")
    s.change("keyspace drop copies --yes")


def ranges(s):
    s.change("kv put bank alice 10")
    s.change("kv txn bank --id pay-1 'add alice -1' 'add zoe 1' 'get alice'", nested=True)
    s.send("POST /keyspaces/bank/txn", {"operations": [{"op": "add", "key": "zoe", "amount": 1}, {"op": "get", "key": "zoe"}]}, nested=True)
    for line in ("kv get bank alice", "kv scan bank", "txn status bank pay-1", "txn list bank --ended", "feed bank --from start --count 1",
                 "shard list bank"):
        s.show(line)
    for path in ("heat", "feed?from=start", "transactions?ended=1", "transactions/pay-1"):
        s.get(f"/keyspaces/bank/{path}")
    s.change("kv delete bank zoe")
    s.send("POST /keyspaces/bank/remove", {"prefix": "z"})
    s.change("shard limit bank --merge no")
    s.send("POST /keyspaces/bank/limits", {"merge": "no"})
    s.change("shard split bank t")
    s.send("POST /keyspaces/bank/merge", {"at": "t"})
    s.send("POST /keyspaces/bank/split", {"at": "f"})
    s.change("shard merge bank f")
    s.send("POST /keyspaces/bank/scatter")


def views(s):
    s.change("view create total --from bank --as 'SELECT count(*) AS n FROM bank'")
    for line in ("ls", "show total --after now", "get total all --after now --lag"):
        s.show(f"view {line}")
    for path in ("", "/total", "/total/rows/all"):
        s.get(f"/views{path}")
    s.change("view drop total")


def streams(s):
    s.change("stream create clicks --partitions 1")
    s.send("POST /streams", {"name": "spare", "partitions": "1"})
    s.change("stream produce clicks home cart --key ann")
    s.send("POST /streams/clicks/records?partition=0", {"records": [{"key": "bo", "value": "pay", "headers": {"from": "web"}}]})
    for line in ("stream ls", "stream describe clicks", "stream consume clicks", "group ls"):
        s.show(line)
    for path in ("/streams", "/streams/clicks", "/streams/clicks/records?partition=0&from=0", "/groups"):
        s.get(path)
    s.get("/sizes")
    s.change("stream trim clicks --partition 0 --before 1")
    s.send("POST /streams/clicks/trim?partition=0&before=2")
    s.send("DELETE /streams/spare")
    s.change("stream drop clicks")


def queues(s):
    s.send("PUT /v1/queues/jobs", port=7072)
    receive = "POST /v1/queues/jobs/receive?wait_ms=5000&lock_ms=600000"
    for verdict in ("ack", "reject"):
        s.send("POST /v1/queues/jobs/messages", "resize", port=7072)
        received = wait_for("a message is received", lambda: json.loads(s.send(receive, port=7072, nested=True))["messages"])
        s.names["receipt"] = received[0]["receipt"]
        s.send("POST /v1/queues/jobs/extend?receipt={receipt}&ms=600000", port=7072)
        s.send(f"POST /v1/queues/jobs/{verdict}?receipt={{receipt}}", "unreadable", port=7072)
    s.get("/v1/queues/jobs", port=7072)
    s.get("/v1/queues/jobs/dead", port=7072)
    s.get("/queues/jobs")
    s.get("/queues/jobs/default/dead")
    s.show("queue ls jobs")
    s.show("queue peek jobs default")
    s.change("queue redrive jobs default")
    s.send("POST /v1/queues/jobs/redrive", port=7072)
    s.send("DELETE /v1/queues/jobs", port=7072)


def events(s):
    s.change("keyspace create ledger --model events")
    s.change("""events append ledger order-1 Placed '{"total":40}' --metadata '{"by":"ann"}'""")
    s.change("""events snapshot ledger order-1 0 '{"open":40}'""")
    for line in ("read ledger", "ls ledger", "subscriptions ledger", "verify ledger"):
        s.show(f"events {line}")
    for path in ("read", "streams", "subscriptions", "verify"):
        s.get(f"/events/ledger/{path}")
    s.change("events delete ledger order-1")


def sagas(s):
    (s.demo.path / "order.json").write_text(json.dumps(SAGA))
    s.change("saga apply {home}/order.json")
    s.change("saga start order --id first")
    s.change("saga signal first paid true")
    s.send("POST /keyspaces/sagas/sagas", {"saga": "order", "id": "second", "input": {}})
    s.send("POST /keyspaces/sagas/sagas/second/cancel", {"reason": "changed"})
    for line in ("definitions", "show first --wait 60", "ls --state completed"):
        s.show(f"saga {line}")
    for path in ("saga-definitions", "sagas/first", "sagas?state=completed"):
        s.get(f"/keyspaces/sagas/{path}")


def backups(s):
    s.change("backup create {home}/backup --keyspace bank")
    s.show("backup list {home}/backup")
    s.show("backup verify {home}/backup")
    s.change("backup restore {home}/backup --keyspace bank --as restored")
    next((s.demo.path / "backup").glob("*.blocks")).write_bytes(b"damaged")
    s.show("backup verify {home}/backup/", code=8)


def users(s):
    s.change("user add ann --new-password-file -", stdin="secret\n")
    s.change("role add analyst")
    s.change("role grant analyst read main --prefix reports/")
    s.change("user grant ann --role analyst")
    s.change("user grant ann write main --key visits")
    s.change("user limit ann --connections 100 --requests-per-second 5000")
    s.send("POST /users", {"do": "grant", "name": "ann", "access": "read", "keyspace": "cart"})
    for line in ("user list", "role list", "audit"):
        s.show(line)
    s.get("/users")
    s.get("/audit")
    s.change("user remove ann")


def play(surface):
    for part in (cluster, keyspaces, ranges, views, streams, queues, events, sagas, backups, users):
        part(surface)
