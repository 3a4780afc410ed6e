#!/usr/bin/env python3
"""Gateways with TLS and trusted hops, and aliases within the DNS zone."""

import contextlib
import http.client
import ssl

from demo_cluster import NETWORK, DemoCluster, claim, main, run, wait_for
from mesh_support import Backend, at, dig, proxy, register, require_clients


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


require_clients("python")
main(a_gateway_terminates_tls_and_trusts_only_its_hops, aliases_are_followed_within_the_zone, cluster=DemoCluster(nodes=1))
