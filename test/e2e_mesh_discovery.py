#!/usr/bin/env python3
"""The registry through DNS and Consul's HTTP API: checks, sessions, failures, backup and bad input."""

import json
import random
import socket
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from mesh_support import Backend, apply, at, consul, dig, hosts, mesh, register


def passing(service, node=1):
    response = consul(f"health/service/{service}?passing", node=node)
    return response.status == 200 and {entry["Service"]["ID"] for entry in response.body}


def dns_answers(demo):
    register("db", 11, Tags=["primary"], Meta={"site": "s1", "engine": "x y"}, Weights={"Passing": 7})
    register("db", 12, Meta={"site": "s2"})
    register("db", 13, Check={"TTL": "1h"})
    register("six", 1, Address="::1")
    register("named", 1, Address="db.test")
    mesh(demo, "settings", "dns_domain=Mesh.Test.", "dns_ttl=5s")
    claim(passing("db") == {"db-11", "db-12"}, "a check starts as critical")
    for name, expected in (
        ("DB.service.consul", [11]),
        ("db.service.s2.consul", [12]),
        ("db.service.dc1.mesh.test", [11, 12]),
        ("primary.db.service.s2.consul", [11]),
        ("n1.node.consul", [1]),
    ):
        claim(hosts(name) == hosts(name, "+tcp") == expected, f"{name} has {expected}", dig(name))
    weight, port, target = dig("+short", "_db._primary.service.consul", "SRV").split()[1:]
    claim((weight, port, hosts(target)) == ("7", "8080", [11]), "SRV has the weight, the port and a target that resolves")
    for question, expected in (
        ("db.service.consul TXT", '"engine=x y"'),
        ("six.service.consul AAAA", "5\tIN\tAAAA\t::1"),
        ("six.service.consul A", "NOERROR"),
        ("named.service.consul", "CNAME\tdb.test."),
        ("consul SOA", "hostmaster.consul."),
        ("consul NS", "addr.dc1"),
        ("none.service.consul", "NXDOMAIN"),
        ("service.consul", "NOERROR"),
        ("other.test", "REFUSED"),
        ("consul +edns=1 +noednsnegotiation", "BADVERS"),
        ("consul +opcode=5", "NOTIMP"),
    ):
        claim(expected in dig(*question.split()), f"{question} gives {expected}", dig(*question.split()))
    consul("agent/service/maintenance/db-11?enable=true", "PUT")
    claim(hosts("db.service.consul") == [12], "another site takes over")
    for host in range(100):
        register("many", host)
    claim(" tc " in dig("many.service.consul", "+ignore"), "a large response is truncated")
    counts = [len(hosts("many.service.consul", *words)) for words in (["+noedns", "+ignore"], ["+ignore"], [])]
    claim(20 < counts[0] < counts[1] < counts[2] == 100, "EDNS0 carries more, and TCP all", counts)


def timers_expire(_demo):
    register("brief", 1, Check={"TTL": "1s", "Status": "passing", "DeregisterCriticalServiceAfter": "1s"})
    first, second = (consul("session/create", "PUT", body).body["ID"] for body in ({"TTL": "3s", "LockDelay": "1s"}, {}))
    claim(consul(f"kv/lock?acquire={first}", "PUT").body is True, "a session locks")
    wait_for("the lock passes on", lambda: consul(f"kv/lock?acquire={second}", "PUT").body)
    claim(consul(f"session/renew/{first}", "PUT").status == 404, "since its session has expired")
    wait_for("the silent instance is removed", lambda: consul("catalog/service/brief").body == [])


def queries_block_and_a_cut_off_node_is_stale(demo):
    wait_for("all nodes serve", lambda: all(passing("db", node) for node in (1, 2, 3)))
    index = consul("health/service/db", node=3).header("x-consul-index")
    with ThreadPoolExecutor() as pool:
        blocked = pool.submit(consul, f"health/service/db?index={index}", node=3)
        register("unrelated", 1)
        claim(consul(f"health/service/db?index={index}&wait=50ms").header("x-consul-index") == index, "another service does not wake it")
        consul("agent/service/deregister/db-13", "PUT")
        claim(len(blocked.result().body) == 2 and int(blocked.result().header("x-consul-index")) > int(index), "a removal does")
    does(demo, "fault", "partition", "n3")
    wait_for("the majority writes", lambda: consul("kv/new", "PUT").body is True)
    newer = consul("kv/new").header("x-consul-index")
    with ThreadPoolExecutor() as pool:
        refused = list(pool.map(lambda query: consul("kv/new" + query, node=3).status, ("", f"?stale&index={newer}", "?max_stale=1ms")))
    claim(refused == [500] * 3, "the node refuses what it cannot know", refused)
    stale = consul("health/service/db?stale", node=3)
    claim(len(stale.body) == 2 and int(stale.header("x-consul-lastcontact")) > 5000, "and serves stale reads with their age", stale)
    claim("Stale Answer" in dig("db.service.consul", node=3) and hosts("db.service.consul", node=3) == [12], "also in DNS")
    does(demo, "fault", "heal")


def a_saga_calls_a_service_by_name(demo):
    billing = Backend(41, "{}")
    register("billing", 41)
    register("billing", 42)  # nothing listens there
    does(
        demo,
        "saga",
        "apply",
        "-",
        stdin=json.dumps({"saga": "bill", "steps": [{"id": "a", "http": {"method": "GET", "url": "http://billing.service.consul/"}}]}),
    )
    wait_for("all nodes know it", lambda: all(passing("billing", node) for node in (1, 2, 3)))
    claim("completed" in does(demo, "saga", "start", "bill", "--wait", "100") and billing.seen, "the saga completes")


def bad_input_is_refused(demo):
    apply(demo, "alias", split=[{"service": "db"}])
    for policy, expected in (
        ("service: db\nsplit: [{service: alias}]", "cycle: alias -> db -> alias"),
        ("service: db\nmirror: {service: no}", "'no' is unknown"),
        ("service: db\ntimeuot: 1s", "'timeuot' is not a known"),
        ("service: db\ntimeout: 5", "duration"),
        ("service: [", ":2"),
        ("", "service"),
    ):
        refused = demo.coterie("mesh", "apply", "-", stdin=policy)
        claim(refused.code == 1 and expected in refused.err, expected, refused)
    claim(mesh(demo, "history", "db")["versions"] == [], "and nothing is stored")
    url = f"http://{at(41, 8080)}/"
    for check in (
        {"Args": ["true"], "Interval": "1s"},
        {"HTTP": url},
        {"HTTP": url + "\r\n", "Interval": "1s"},
        {"TTL": "-1s"},
        {"HTTP": url, "Interval": "1s", "Header": {"a": ["b\r\nc: d"]}},
    ):
        claim(consul("agent/service/register", "PUT", {"Name": "x", "Check": check}).status == 400, f"{check} is refused")
    claim(
        consul("kv/large", "PUT", bytes(600_000)).status == 413 and consul("catalog/nodes?filter=" + "(" * 999).status == 400, "limits hold"
    )
    draw = random.Random(1)
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.settimeout(60)
        client.connect((f"{NETWORK}.1", 8600))
        for question in [b"\xc0\x0c\0\1\0\1", b"", *(draw.randbytes(draw.randrange(300)) for _ in range(500))]:
            client.send(b"id\0\0\0\1\0\0\0\0\0\0" + question)
            claim(client.recv(2000)[3] in (1, 5), "FORMERR or REFUSED", question)


def a_backup_restores_the_registry(demo):
    before = consul("catalog/service/db").body, consul("kv/?recurse").body, mesh(demo, "history", "alias")
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "coterie-mesh")
    does(demo, "keyspace", "drop", "coterie-mesh", "--yes")
    wait_for("the registry is empty", lambda: consul("catalog/services").body == {})
    does(demo, "backup", "restore", demo.path / "backup")
    wait_for("it is loaded", lambda: passing("db"))
    claim((consul("catalog/service/db").body, consul("kv/?recurse").body, mesh(demo, "history", "alias")) == before, "all is as before")
    register("after", 1)


main(
    dns_answers,
    timers_expire,
    queries_block_and_a_cut_off_node_is_stale,
    a_saga_calls_a_service_by_name,
    bad_input_is_refused,
    a_backup_restores_the_registry,
    cluster=DemoCluster(options=["--sites", "3"]),
)
