#!/usr/bin/env python3
"""Gateways with TLS and trusted hops, failover over delta xDS, DNS aliases, and Consul's queries and events."""

import base64
import contextlib
import http.client
import ssl
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import NETWORK, DemoCluster, claim, does, main, run, wait_for
from protocols.mesh.mesh_support import Backend, apply, at, consul, dig, hosts, proxy, register, require_clients, send


def a_gateway_terminates_tls_and_trusts_only_its_hops(demo):
    backend, certificate, key = Backend(11, "web"), demo.path / "edge.crt", demo.path / "edge.key"
    register("web", 11)
    run(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=edge",
        "-addext",
        f"subjectAltName=IP:{NETWORK}.20",
        "-out",
        certificate,
        "-keyout",
        key,
    )
    gateway = ["edge", "--expose", "web", "--gateway"]
    proxy(demo, *gateway, at(20, 8443), "--gateway-cert", certificate, "--gateway-key", key)
    proxy(demo, *gateway, at(21, 8000), "--trusted-hops", "1")

    def seen_through(connection, scheme):
        with contextlib.suppress(OSError, http.client.HTTPException), contextlib.closing(connection):
            connection.request("GET", "/", headers={"X-Forwarded-Proto": scheme, "X-Forwarded-For": "192.0.2.1, 192.0.2.2"})
            if connection.getresponse().status == 200:
                return backend.seen[-1]["x-forwarded-proto"], backend.seen[-1]["x-envoy-external-address"]
        return None

    trust = ssl.create_default_context(cafile=certificate)
    scheme, client = wait_for("HTTPS is served", lambda: seen_through(http.client.HTTPSConnection(at(20, 8443), context=trust), "http"))
    claim(scheme == "https" and client.startswith("127."), "a client's own headers are not trusted", scheme, client)
    claim(seen_through(http.client.HTTPConnection(at(20, 8443)), "http") is None, "that port refuses plain HTTP")
    seen = wait_for("the other gateway serves", lambda: seen_through(http.client.HTTPConnection(at(21, 8000)), "https"))
    claim(seen == ("https", "192.0.2.2"), "one hop is trusted", seen)
    for words in (["--gateway-cert", certificate], ["--gateway-cert", certificate, "--gateway-key", "/dev/null"], ["--trusted-hops", "17"]):
        claim(demo.coterie("mesh", "proxy", *gateway, at(22, 8000), "--print-bootstrap", *words).code != 0, "it is refused", words)


def aliases_are_followed_within_the_zone(_demo):
    register("db", 12)
    for name, target in [("first", "second"), ("second", "db"), ("loop", "loop"), ("broken", "none")]:
        register(name, 13, Address=f"{target}.service.consul")

    def records(name):
        return [
            (line.split()[0].split(".")[0], line.split()[-1]) for line in dig("+noall", "+answer", f"{name}.service.consul").splitlines()
        ]

    wait_for("an alias without a target stands alone", lambda: records("broken") == [("broken", "none.service.consul.")])
    chain = [("first", "second.service.consul."), ("second", "db.service.consul."), ("db", f"{NETWORK}.12")]
    claim(records("first") == chain, "the response has the whole chain", records("first"))
    claim(set(records("loop")) == {("loop", "loop.service.consul.")}, "a loop ends", records("loop"))


def a_split_fails_over_and_back(demo):
    for service, host, tag in (("shop", 14, "v1"), ("shop", 15, "v2"), ("spare", 16, "v3")):
        Backend(host, tag)
        register(service, host, Tags=[tag], Check={"TTL": "1h", "Status": "passing"})
    proxy(demo, "whole", "--upstream", f"shop={at(23, 9001)}")
    proxy(demo, "delta", "--upstream", f"shop={at(24, 9001)}", "--delta-xds")

    def reaches(*expected):
        def outcomes(host):
            return {one.body if one.status == 200 else one.status for one in (send(at(host, 9001)) for _ in range(40))}

        wait_for(f"both proxies reach {expected}", lambda: outcomes(23) == outcomes(24) == set(expected))

    split = [{"tag": "v1", "weight": 1}, {"tag": "v2", "weight": 1}, {"service": "spare", "weight": 1}]
    apply(demo, "shop", split=split)
    consul("agent/check/fail/service:shop-15", "PUT")
    reaches("v1", 503, "v3")
    apply(demo, "shop", split=split, failover=True)
    reaches("v1", "v3")
    for verb, instance, expected in (("fail", "shop-14", "v3"), ("fail", "spare-16", 503), ("pass", "shop-15", "v2")):
        consul(f"agent/check/{verb}/service:{instance}", "PUT")
        reaches(expected)
    apply(demo, "spare", deny=["whole", "delta"])
    reaches("v2", 403)


def prepared_queries_answer_in_dns(_demo):
    register("cache", 17, Tags=["primary"])
    register("cache", 18)
    template = {"Name": "no-", "Template": {"Type": "name_prefix_match", "Regexp": "^no-(.*)-(.*)$"}, "DNS": {"TTL": "7s"}}
    consul("query", "POST", {**template, "Service": {"Service": "${match(2)}", "Tags": ["!${match(1)}"]}})
    claim(dig("+noall", "+answer", "no-primary-cache.query.consul").split()[1:] == ["7", "IN", "A", f"{NETWORK}.18"], "with its TTL")
    session = consul("session/create", "PUT").body["ID"]
    consul("query", "POST", {"Name": "both", "Session": session, "Service": {"Service": "cache"}})
    claim(hosts("both.query.dc1.consul") == [17, 18] and dig("+short", "_both._tcp.query.consul", "SRV").count("8080") == 2, "by name")
    consul(f"session/destroy/{session}", "PUT")
    claim("NXDOMAIN" in dig("both.query.consul"), "a query ends with its session")


def events_wake_watchers_and_are_bounded(_demo):
    with ThreadPoolExecutor() as pool:
        watch = pool.submit(consul, "event/list?index=1")
        fired = consul("event/fire/deploy", "PUT", b"v2").body["ID"]
    high, low = divmod(int(fired.replace("-", ""), 16), 1 << 64)
    claim(watch.result().header("x-consul-index") == str(high ^ low), "the index follows from the ID", watch.result())
    for number in range(300):
        consul(f"event/fire/{number}", "PUT")
    claim([int(event["Name"]) for event in consul("event/list").body] == list(range(44, 300)), "the last 256 are kept")


def queries_and_events_need_grants(demo):
    for user in ("root", "ada"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    for key in ("query/own", "event/299"):
        does(demo, "user", "grant", "ada", "read,write", "coterie-mesh", "--key", key)
    other, own = consul("query").body[0]["ID"], {"Name": "own", "Service": {"Service": "cache"}}
    does(demo, "auth", "enable")
    login = {"headers": {"Authorization": "Basic " + base64.b64encode(b"ada:secret").decode()}}
    template = ("query", "POST", {**own, "Template": {"Type": "name_prefix_match"}})
    changes = ((f"query/{other}", "PUT", own), (f"query/{other}", "DELETE"))
    for request in (*changes, ("query/no-/explain",), ("event/fire/1", "PUT"), template):
        claim(consul(*request, **login).status == 403, "it is refused", request)
    claim(consul("query", "POST", own, **login).status == 200, "a user creates its own query")
    visible = [one["Name"] for path in ("query", "event/list") for one in consul(path, **login).body]
    claim(visible == ["own", "299"], "and sees only its own")
    claim(consul("query/own/execute", **login).body["Nodes"] == [], "a query does not reveal a service")


require_clients("python")
main(
    a_gateway_terminates_tls_and_trusts_only_its_hops,
    aliases_are_followed_within_the_zone,
    a_split_fails_over_and_back,
    prepared_queries_answer_in_dns,
    events_wake_watchers_and_are_bounded,
    queries_and_events_need_grants,
    cluster=DemoCluster(nodes=1),
)
