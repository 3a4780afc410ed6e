#!/usr/bin/env python3
"""Envoy sidecars and gateways: mutual TLS, traffic policies, and changes under load. The tests build on each other."""

import contextlib
import os
import socket
import ssl
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from protocols.mesh.mesh_support import Backend, apply, at, mesh, proxy, register, require_clients, send

WEB, OTHERS_WEB, PLAIN, GATEWAY = at(20, 9001), at(21, 9001), at(20, 9002), at(21, 8000)
VERSIONS = {11: "v1", 12: "v2"}
BACKENDS, SIDECARS = {}, {}


def sample(count, address=WEB, **request):
    responses = (send(address, **request) for _ in range(count))
    return Counter(response.body if response.status == 200 else response.status for response in responses)


def start_web(demo, host):
    BACKENDS[host] = Backend(host, VERSIONS[host])
    SIDECARS[host] = proxy(demo, "web", "--listen", at(host, 21000), "--app", at(host, 8080), "--tag", VERSIONS[host])
    wait_for(f"{VERSIONS[host]} gets requests", lambda: send(WEB).body == VERSIONS[host], evidence=lambda: mesh(demo, "status"))


def all_connected(demo):
    def check():
        status = demo.coterie("mesh", "status", "--output", "json")
        return status.code == 0 and [one["state"] for one in status.json()["proxies"]] == ["current"] * 4

    wait_for("all four proxies are current", check, evidence=lambda: mesh(demo, "status"))


@contextlib.contextmanager
def no_request_fails():
    stop = threading.Event()

    def load():
        counts = Counter()
        while not stop.wait(0.01):
            counts += sample(1)
        return counts

    with ThreadPoolExecutor() as pool:
        clients = [pool.submit(load) for _ in range(4)]
        try:
            yield
        finally:
            stop.set()
    counts = sum((client.result() for client in clients), Counter())
    claim(counts and set(counts) <= set(VERSIONS.values()), "no request fails", counts)
    print(f"{counts.total()} requests")


def call_sidecar(directory):
    """The sidecar's certificate and its response to a client with the certificate in that directory."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    if directory:
        context.load_cert_chain(directory / "tls.crt", directory / "tls.key")
    with context.wrap_socket(socket.create_connection((f"{NETWORK}.11", 21000))) as client:
        certificate = ssl.DER_cert_to_PEM_cert(client._sslobj.getpeercert(True))
        with contextlib.suppress(OSError):
            client.sendall(b"GET / HTTP/1.1\r\nhost: web\r\n\r\n")
            return certificate, client.recv(12)
        return certificate, b""


def sidecars_use_mutual_tls(demo):
    proxy(demo, "front", "--upstream", f"web={WEB}", "--upstream", f"plain={PLAIN}", "--site", "east")
    proxy(demo, "other", "--upstream", f"web={OTHERS_WEB}", "--gateway", GATEWAY, "--expose", "web=shop.test")
    for host in VERSIONS:
        start_web(demo, host)
    all_connected(demo)
    sample(4, headers={"x-forwarded-client-cert": "URI=forged"})
    caller = BACKENDS[11].seen[-1]["x-forwarded-client-cert"]
    claim(caller.endswith("URI=spiffe://coterie/service/front") and "forged" not in caller, "the application learns its caller", caller)
    claim(send(GATEWAY, headers={"host": "shop.test:8000"}).status == 200 and send(GATEWAY).status == 404, "the gateway routes by host")
    does(demo, "mesh", "identity", "front", demo.path)
    claim(call_sidecar(demo.path)[1] == b"HTTP/1.1 200", "an identity from files is accepted")
    forged = run(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "rsa:2048",
        "-nodes",
        "-subj",
        "/CN=front",
        "-addext",
        "subjectAltName=URI:spiffe://coterie/service/front",
        "-keyout",
        demo.path / "tls.key",
        "-out",
        demo.path / "tls.crt",
    )
    claim(forged.code == 0 and call_sidecar(demo.path)[1] == call_sidecar(None)[1] == b"", "a forged or missing identity is refused")


def a_split_holds_after_a_node_is_killed(demo):
    victim = next(one["node"] for one in mesh(demo, "status")["proxies"] if one["service"] == "front")
    with no_request_fails():
        does(demo, "fault", "kill", victim)
        all_connected(demo)
        wait_for("the registry has a leader", lambda: demo.coterie("mesh", "settings").code == 0)
        version = apply(demo, "web", split=[{"tag": "v1", "weight": 90}, {"tag": "v2", "weight": 10}])["version"]
    counts = sample(2000)
    claim(abs(counts["v2"] - 200) <= 60 and counts["v1"] + counts["v2"] == 2000, "90 to 10 within 3 points", counts)
    claim(does(demo, "mesh", "status").count(f"web {version}") == 4, "the status shows the version")
    does(demo, "fault", "restart", victim)


def soon(address, status):
    """Envoy acknowledges a change just before its workers have it."""
    wait_for(f"{address} responds with {status}", lambda: all(send(address).status == status for _ in range(6)))


def a_denied_caller_is_refused(demo):
    for policy, default, front, other in (
        ({"deny": ["other"]}, "allow", 200, 403),
        ({}, "deny", 403, 403),
        ({"allow": ["other"]}, "deny", 403, 200),
        ({"allow": ["*"], "deny": ["other"]}, "deny", 200, 403),
        ({}, "allow", 200, 200),
    ):
        apply(demo, "web", **policy)
        mesh(demo, "settings", f"default={default}", "--wait")
        soon(WEB, front)
        soon(OTHERS_WEB, other)


def routes_mirrors_faults_and_rollback(demo):
    routes = [
        {"match": {"headers": {"X-Canary": "yes"}}, "split": [{"tag": "v2"}]},
        {"match": {"prefix": "/new"}, "split": [{"tag": "v2"}]},
        {"match": {"path": "/broken"}, "fault": {"abort": 418, "delay": "1ms"}},
        {"match": {"path": "/hang"}, "timeout": "50ms"},
        {"match": {"path": "/copy"}, "mirror": {"tag": "v2"}},
    ]
    apply(demo, "web", split=[{"tag": "v1"}], routes=routes)
    for path, expected in (("/", "v1"), ("/new/x", "v2"), ("/broken", 418), ("/hang", 504), ("/copy", "v1")):
        claim(sample(5, path=path, headers={"x-path": path}) == {expected: 5}, f"{path} gives {expected}")
    claim(sample(5, headers={"x-canary": "yes"}) == {"v2": 5}, "a header selects v2")
    wait_for("v2 gets the copies", lambda: sum(seen["x-path"] == "/copy" for seen in BACKENDS[12].seen) == 5)
    apply(demo, "web", balancing={"policy": "ring_hash", "hash_header": "user"})
    users = [tuple(sample(5, headers={"user": str(user)})) for user in range(30)]
    claim(set(users) == {("v1",), ("v2",)}, "each user stays with one instance", users)
    mesh(demo, "rollback", "web", "--wait")
    claim(send(WEB, "/broken").status == 418, "the earlier policy is back")
    apply(demo, "web", protocol="tcp", drain={"tags": ["v1"]})
    wait_for("TCP is passed on", lambda: sample(6) == {"v2": 6} and "x-request-id" not in BACKENDS[12].seen[-1])
    mesh(demo, "delete", "web", "--wait")
    soon(WEB, 200)


def sites_outliers_and_circuit_breakers(demo):
    east, west = Backend(13, "east"), Backend(14, "west")
    register("plain", 13, Meta={"site": "east"})
    register("plain", 14, Meta={"site": "west"})
    apply(
        demo,
        "plain",
        balancing={"policy": "least_request", "prefer_local_site": True},
        outlier_ejection={"consecutive_errors": 3, "duration": "5m"},
    )
    claim(sample(20, PLAIN) == {"east": 20}, "the local site is preferred")
    east.status = 500
    wait_for("the failing instance is ejected", lambda: sample(20, PLAIN) == {"west": 20})
    mesh(demo, "drain", "plain", "plain-13")
    apply(demo, "plain", circuit_breaker={"max_requests": 1})
    west.seen.clear()
    with ThreadPoolExecutor() as pool:
        pool.submit(send, PLAIN, "/hang")
        wait_for("one request is in progress", lambda: west.seen)
        second = send(PLAIN)
        west.released.set()
    claim(second.status == 503 and second.header("x-envoy-overloaded"), "the second is refused", second)


def traffic_is_measured(demo):
    def measured():
        return any(
            row["source"] == "front" and row["requests_per_s"] > 0 and row["p99_ms"]
            for row in mesh(demo, "top", "--interval", "1")["traffic"]
        )

    with no_request_fails():
        wait_for("top shows the traffic", measured)
    lines = [line for node in (1, 2, 3) for line in send(at(node, 7070), "/metrics").body.splitlines()]
    errors = [float(line.split()[1]) for line in lines if line.startswith('coterie_mesh_errors_total{source="front",destination="plain"}')]
    claim(sum(errors) >= 3, "errors are counted by source and destination", errors)


def a_rolling_restart_loses_no_request(demo):
    apply(demo, "web", retries={"attempts": 1})
    with no_request_fails():
        for host in VERSIONS:
            SIDECARS[host].terminate()
            claim(SIDECARS[host].wait() == 0, "the sidecar drains and exits")
            BACKENDS[host].kill()
            start_web(demo, host)


def a_killed_backend_loses_no_request(demo):
    apply(demo, "web", retries={"attempts": 4, "on": ["5xx"]})
    with no_request_fails():
        BACKENDS[12].kill()
        wait_for("it is noticed", lambda: "does not accept" in does(demo, "mesh", "services", "web"))
        BACKENDS[12] = Backend(12, "v2")
        wait_for("it is used again", lambda: send(WEB).body == "v2")


def certificates_rotate_without_a_failure(demo):
    apply(demo, "web", retries={"attempts": 1})
    seen = {call_sidecar(None)[0]}

    def rotated():
        # Reconnecting makes both sides use their newest certificates.
        apply(demo, "web", retries={"attempts": 1}, circuit_breaker={"max_pending": 1000 + len(seen)})
        seen.add(call_sidecar(None)[0])
        return len(seen) >= 2 + int(os.environ.get("ROTATIONS", "2"))

    with no_request_fails():
        mesh(demo, "settings", "certificate_lifetime=20s", "--wait")
        mesh(demo, "rotate-ca", "--wait")
        wait_for("the certificates are replaced", rotated)
        mesh(demo, "settings", "certificate_lifetime=1h", "--wait")


def the_control_plane_restarts_without_a_failure(demo):
    apply(demo, "web", retries={"attempts": 1}, split=[{"tag": "v1"}])
    with no_request_fails():
        for action in ("kill", "restart"):
            for node in demo.nodes:
                does(demo, "fault", action, node)
            counts = sample(100)
            claim(counts == {"v1": 100}, f"the proxies go on after the {action}", counts)
        all_connected(demo)
        apply(demo, "web", retries={"attempts": 1}, split=[{"tag": "v2"}])
    claim(sample(10) == {"v2": 10}, "and get changes again")


def a_rejection_is_shown(demo):
    clashing = proxy(demo, "clash", "--upstream", f"web={at(11, 8080)}")
    wait_for("the status has Envoy's reason", lambda: "Address already in use" in does(demo, "mesh", "status"))
    waited = demo.coterie("mesh", "rollback", "web", "--wait")
    claim(waited.code != 0 and "rejects" in waited.err, "--wait reports it", waited)
    clashing.terminate()


def the_demo_runs_with_and_without_envoy(demo):
    for path in (os.environ["PATH"], "/nonexistent"):
        shown = run(BINARY, "mesh", "demo", "--first-address", f"{NETWORK}.101", environment={**demo.environment, "PATH": path})
        claim(shown.code == 0 and shown.out.count(" 0 failed") == 3 and "v2 served 200" in shown.out, "the demo succeeds", shown)
    refused = run(BINARY, "mesh", "proxy", "a", "--upstream", "b=1", environment={**demo.environment, "PATH": "/nonexistent"})
    claim(refused.code == 1 and "Install it" in refused.err, "the command says how to get Envoy", refused)


require_clients("python")
main(
    sidecars_use_mutual_tls,
    a_split_holds_after_a_node_is_killed,
    a_denied_caller_is_refused,
    routes_mirrors_faults_and_rollback,
    sites_outliers_and_circuit_breakers,
    traffic_is_measured,
    a_rolling_restart_loses_no_request,
    a_killed_backend_loses_no_request,
    certificates_rotate_without_a_failure,
    the_control_plane_restarts_without_a_failure,
    a_rejection_is_shown,
    the_demo_runs_with_and_without_envoy,
    cluster=DemoCluster(),
)
