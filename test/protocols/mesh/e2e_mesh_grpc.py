#!/usr/bin/env python3
"""gRPC's xDS clients in Python, Java and Node, and xDS clients that misbehave."""

import queue
import subprocess
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import HERE, DemoCluster, claim, does, main, wait_for
from protocols.mesh.mesh_support import PACKAGES, apply, at, consul, mesh, register, require_clients, send, start

require_clients("python", "java", "javascript")

import grpc  # noqa: E402
from envoy.service.discovery.v3.discovery_pb2 import DiscoveryRequest, DiscoveryResponse  # noqa: E402

PROGRAM = HERE / "protocols/mesh/mesh_clients/program.py"
PROGRAMS = {
    "python": ["env", f"PYTHONPATH={PACKAGES}/python/lib", sys.executable, PROGRAM],
    "java": ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{PACKAGES}/java/classes:{PACKAGES}/java/lib/*", "Software"],
    "node": ["env", f"NODE_PATH={PACKAGES}/javascript/node_modules", "node", HERE / "protocols/mesh/mesh_clients/client.js"],
}
ENDPOINTS = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment"
SECRET = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.Secret"


def serve(host, name):
    methods = {"test.Who": ("Name", name.encode()), "grpc.health.v1.Health": ("Check", b"\x08\x01")}
    handlers = [
        grpc.method_handlers_generic_handler(service, {method: grpc.unary_unary_rpc_method_handler(lambda *_, response=response: response)})
        for service, (method, response) in methods.items()
    ]
    server = grpc.server(ThreadPoolExecutor(2), handlers)
    server.add_insecure_port(at(host, 8080))
    server.start()
    return server


def launch(demo, language, service, *words):
    home = demo.path / service
    does(demo, "mesh", "identity", service, home)
    (home / "bootstrap").write_text(does(demo, "mesh", "bootstrap", service, "--identity-dir", home, "--server", at(3, 8502)))
    return start(
        demo,
        *PROGRAMS[language],
        *words,
        environment={"GRPC_XDS_BOOTSTRAP": home / "bootstrap"},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )


def call(client):
    claim(client.poll() is None, "the client runs", client.args, client.returncode)
    print(file=client.stdin, flush=True)
    return client.stdout.readline().strip()


def all_get(demo, clients, *expected):
    for name, client in clients.items():
        wait_for(
            f"{name} gets {expected}",
            lambda client=client: {call(client) for _ in range(20)} == set(expected),
            evidence=lambda client=client: (call(client), mesh(demo, "status")),
        )


def clients_balance_split_and_fail_over(demo):
    servers = {host: serve(host, f"v{host - 10}") for host in (11, 12)}
    for host in servers:
        mesh(demo, "register", "echo", at(host, 8080), "--tag", f"v{host - 10}", "--grpc-check", "--check-interval", "200ms")
    clients = {language: launch(demo, language, language, "xds:///echo") for language in PROGRAMS}
    all_get(demo, clients, "v1", "v2")
    does(demo, "fault", "kill", "n3")
    all_get(demo, clients, "v1", "v2")
    does(demo, "fault", "restart", "n3")
    # Some clients do network I/O only during calls.
    wait_for(
        "the clients reconnect",
        lambda: all(map(call, clients.values())) and len(mesh(demo, "status")["proxies"]) == len(clients),
        evidence=lambda: does(demo, "mesh", "status"),
    )
    wait_for("the registry has a leader", lambda: demo.coterie("mesh", "settings").code == 0)
    apply(
        demo,
        "echo",
        split=[{"tag": "v1", "weight": 9}, {"tag": "v2", "weight": 1}],
        timeout="1m",
        retries={"on": ["unavailable", "5xx"]},
        balancing={"policy": "least_request"},
        outlier_ejection={},
        routes=[{"match": {"headers": {"a": "b"}}, "mirror": {"tag": "v2"}}],
    )
    for name, client in clients.items():
        wait_for(f"{name} splits 9 to 1", lambda client=client: 10 < Counter(call(client) for _ in range(300))["v2"] < 50)
    apply(demo, "echo", routes=[{"match": {"prefix": "/test.Who/"}, "fault": {"abort": 401}}])
    all_get(demo, clients, "UNAUTHENTICATED")
    apply(demo, "echo", balancing={"policy": "ring_hash", "hash_header": "user"})
    servers[11].stop(0)
    wait_for("the gRPC check fails", lambda: len(consul("health/service/echo?passing").body) == 1)
    all_get(demo, clients, "v2")
    wait_for(
        "they report their load", lambda: {row["source"] for row in mesh(demo, "top", "--interval", "1")["traffic"]} >= {"python", "java"}
    )
    for client in clients.values():
        client.kill()


def servers_use_mutual_tls_and_access_rules(demo):
    launch(demo, "python", "vault", at(13, 8080), "vault")
    mesh(demo, "register", "vault", at(13, 8080), "--mtls")
    clients = {language: launch(demo, language, "teller", "xds:///vault") for language in ("python", "java")}
    all_get(demo, clients, "vault spiffe://coterie/service/teller")
    files = [(demo.path / "teller" / name).read_bytes() for name in ("ca.crt", "tls.key", "tls.crt")]
    channel = grpc.secure_channel(at(13, 8080), grpc.ssl_channel_credentials(*files), [("grpc.ssl_target_name_override", "vault")])
    stream = channel.unary_stream("/test.Who/Hold")(b"", wait_for_ready=True)
    next(stream)
    apply(demo, "vault", deny=["teller"])
    all_get(demo, clients, "PERMISSION_DENIED")
    wait_for("the server ends a stream that began before", stream.done)
    name = channel.unary_unary("/test.Who/Name")
    wait_for("the server itself refuses too", lambda: name.future(b"", timeout=120).code() == grpc.StatusCode.PERMISSION_DENIED)


def subscribe(first):
    requests = queue.Queue()
    requests.put(first if isinstance(first, bytes) else DiscoveryRequest(**first).SerializeToString())
    method = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources"
    return grpc.insecure_channel(at(1, 8502)).stream_stream(method, None, DiscoveryResponse.FromString)(
        iter(requests.get, None), timeout=120
    )


def outcome(first):
    try:
        return f"{len(next(subscribe(first)).resources)} resources"
    except grpc.RpcError as error:
        return f"{error.code().name} {error.details()}"


def bad_requests_are_refused(_demo):
    node = {"cluster": "bad"}
    for request, expected in (
        (b"\xff\xff", "INVALID_ARGUMENT The message"),
        (b"", "node.cluster"),
        ({"node": {"cluster": "a,URI:b"}}, "not a service name"),
        ({"node": node, "type_url": "other"}, "Only listeners"),
        ({"node": node, "type_url": ENDPOINTS, "resource_names": ["a"] * 5000}, "4,096"),
        ({"node": node, "type_url": SECRET, "resource_names": ["spiffe://coterie/service/vault"]}, "PERMISSION_DENIED"),
        ({"node": {**node, "user_agent_name": "envoy", "metadata": {"upstreams": "a=b"}}}, "not an IP address"),
        (bytes(3 << 20), "RESOURCE_EXHAUSTED"),
    ):
        claim(expected in outcome(request), expected, outcome(request))


def a_subscriber_that_does_not_read_is_sent_one_response(demo):
    stream = subscribe({"node": {"cluster": "deaf"}, "type_url": ENDPOINTS, "resource_names": ["busy"]})
    next(stream)
    for host in range(100):
        register("busy", host)
    with ThreadPoolExecutor() as pool:
        second = pool.submit(next, stream)
        waited = demo.coterie("mesh", "drain", "busy", "busy-1", "--wait", "--timeout", "1")
        stream.cancel()
    claim(waited.code == 7 and second.exception(), "nothing is queued for it, and --wait times out", waited)


def a_proxy_gets_only_its_own_identity(demo):
    for user in ("root", "teller"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "teller", "read", "coterie-mesh", "--prefix", "service/te")
    does(demo, "user", "grant", "teller", "write", "coterie-mesh", "--key", "identity/teller")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="teller", COTERIE_PASSWORD="secret")
    token = wait_for("a token is issued", lambda: mesh(demo, "bootstrap", "teller")["node"]["metadata"]["token"])
    for service, shown, kind, name, expected in (
        ("teller", token, SECRET, "identity", "1 resources"),
        ("teller", "", SECRET, "identity", "PERMISSION_DENIED"),
        ("temple", token, SECRET, "identity", "identity/temple"),
        ("teller", token, ENDPOINTS, "Vault/@mtls", "service/vault"),
    ):
        result = outcome({"node": {"cluster": service, "metadata": {"token": shown}}, "type_url": kind, "resource_names": [name]})
        claim(expected in result, expected, result)
    claim(demo.coterie("mesh", "identity", "vault", demo.path).code == 3, "nor as files")


def a_cut_off_node_stops_issuing_certificates(demo):
    def status():
        return send(at(1, 7070), "/mesh/identities/teller", "POST", headers={"authorization": f"Bearer {token}"}).status

    token = mesh(demo, "bootstrap", "teller")["node"]["metadata"]["token"]
    demo.environment.update(COTERIE_USER="root")
    does(demo, "auth", "enable", "--keep", "10s")
    wait_for("a node with a majority issues one", lambda: status() == 200)
    for other in ("n2", "n3"):
        does(demo, "fault", "kill", other)
    wait_for("it refuses once the grant may have been revoked", lambda: status() == 503)
    request = {"node": {"cluster": "teller", "metadata": {"token": token}}, "type_url": SECRET, "resource_names": ["identity"]}
    result = outcome(request)
    claim("UNAVAILABLE" in result, "and sends a proxy to another node", result)


main(
    clients_balance_split_and_fail_over,
    servers_use_mutual_tls_and_access_rules,
    bad_requests_are_refused,
    a_subscriber_that_does_not_read_is_sent_one_response,
    a_proxy_gets_only_its_own_identity,
    a_cut_off_node_stops_issuing_certificates,
    cluster=DemoCluster(),
)
