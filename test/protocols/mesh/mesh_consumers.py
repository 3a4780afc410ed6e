#!/usr/bin/env python3
"""HAProxy, Traefik, Prometheus and the consul command keep working with the registry while a node is killed."""

import json

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from protocols.mesh.mesh_support import Backend, at, consul, hosts, register, require_peers, send, start


def start_consumers(demo):
    (demo.path / "haproxy.cfg").write_text(f"""defaults\n mode http\n timeout connect 30s\n timeout client 30s\n timeout server 30s
resolvers mesh\n nameserver a {at(1, 8600)}\n nameserver b {at(2, 8600)}\n accepted_payload_size 8192\n hold valid 1s\n hold obsolete 1s
listen web\n bind {at(20, 8001)}\n balance roundrobin\n server-template web 8 _web._tcp.service.consul resolvers mesh init-addr none\n""")
    start(demo, "/usr/sbin/haproxy", "-f", demo.path / "haproxy.cfg")
    start(
        demo,
        "traefik",
        "--global.checknewversion=false",
        "--global.sendanonymoususage=false",
        f"--entrypoints.web.address={at(20, 8002)}",
        f"--providers.consulcatalog.endpoint.address={at(1, 8500)}",
        "--providers.consulcatalog.watch",
        "--providers.consulcatalog.exposedbydefault=false",
    )
    discovery = {"server": at(1, 8500), "refresh_interval": "1s", "tags": ["traefik.enable=true"]}
    healthy = {"source_labels": ["__meta_consul_health"], "regex": "passing", "action": "keep"}
    (demo.path / "prometheus.yml").write_text(
        json.dumps({"scrape_configs": [{"job_name": "web", "consul_sd_configs": [discovery], "relabel_configs": [healthy]}]})
    )
    start(
        demo,
        "prometheus",
        "--config.file",
        demo.path / "prometheus.yml",
        "--storage.tsdb.path",
        demo.path / "tsdb",
        "--web.listen-address",
        at(20, 8003),
    )


def consumers_see(expected):
    def targets():
        response = send(at(20, 8003), "/api/v1/targets")
        return response.status == 200 and {one["labels"]["instance"] for one in response.body["data"]["activeTargets"]}

    wait_for(f"DNS has {expected}", lambda: hosts("web.service.consul") == expected)
    for name, port in (("HAProxy", 8001), ("Traefik", 8002)):
        wait_for(
            f"{name} uses {expected}",
            lambda port=port: {send(at(20, port), headers={"host": "web"}).body for _ in range(16)} == set(map(str, expected)),
        )
    wait_for(f"Prometheus scrapes {expected}", lambda: targets() == {at(host, 8080) for host in expected})


def clients_go_on_when_a_node_is_killed(demo):
    backends = {host: Backend(host, str(host)) for host in range(31, 37)}
    for host in backends:
        checks = [
            {"HTTP": f"http://{at(host, 8080)}/moved", "Header": {"Host": ["probe"]}, "Interval": "500ms"},
            {"TCP": at(host, 8080), "Interval": "500ms"},
        ]
        register("web", host, node=2, Tags=["traefik.enable=true"], Checks=checks)
    register("beat", 1, node=2, Check={"TTL": "1h"})
    start_consumers(demo)
    consumers_see(list(backends))
    claim(any(seen.get_all("host") == ["probe"] for seen in backends[31].seen), "a check sends its headers")
    claim("coterie_mesh_checks 0" not in send(at(2, 7070), "/metrics").body, "the node runs some of the checks")
    command = ["env", f"CONSUL_HTTP_ADDR={at(1, 8500)}", "consul"]
    claim(run(*command, "kv", "put", "app/color", "blue").code == 0, "consul kv put")
    log, release = demo.path / "held", demo.path / "release"
    script = f"echo in >>{log}; until [ -e {release} -o ! -e {log} ]; do sleep 0.1; done; echo out >>{log}"
    lockers = [start(demo, *command, "lock", "-monitor-retry=60", "job", script) for _ in range(2)]
    wait_for("one holds the lock, and one waits", lambda: log.exists() and len(consul("session/list").body) == 2)
    demo.coterie("keyspace", "lead", "coterie-mesh", "n2")
    does(demo, "fault", "kill", "n2")
    for host in range(32, 37):
        backends[host].kill()
    wait_for("the others take over all checks", lambda: len(consul('health/state/critical?filter=ServiceName=="web"').body) == 10)
    consumers_see([31])
    wait_for("and its clients' heartbeats", lambda: consul("agent/check/pass/service:beat-1", "PUT").status == 200)
    release.touch()
    claim(
        [locker.wait() for locker in lockers] == [0, 0] and log.read_text().split() == ["in", "out"] * 2,
        "consul lock excludes",
        log.read_text(),
    )
    for words, expected in (
        ("kv get app/color", "blue"),
        ("kv export app", "Ymx1ZQ=="),
        ("catalog services", "web"),
        ("members", "n3"),
        ("lock -n 2 pool true", ""),
    ):
        done = run(*command, *words.split())
        claim(done.code == 0 and expected in done.out, f"consul {words}", done)
    does(demo, "fault", "restart", "n2")


require_peers()
main(clients_go_on_when_a_node_is_killed, cluster=DemoCluster(options=["--sites", "3"]))
