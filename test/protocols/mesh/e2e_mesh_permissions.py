#!/usr/bin/env python3
"""Every operation of Consul's API, xDS, DNS and /mesh, as a user without grants and with each single grant."""

import base64
import queue
import re
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import HERE, NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.mesh.mesh_support import at, dig, require_clients, send

require_clients("python")

import grpc  # noqa: E402
from envoy.service.accesslog.v3.als_pb2 import StreamAccessLogsMessage  # noqa: E402
from envoy.service.discovery.v3.discovery_pb2 import DeltaDiscoveryRequest, DiscoveryRequest  # noqa: E402
from envoy.service.load_stats.v3.lrs_pb2 import LoadStatsRequest  # noqa: E402

OBJECTS = ("service/web", "service/other", "node/n1", "node/far", "kv/k", "session/n1", "check/web", "identity/web", "policy/web")
OBJECTS += ("query/q", "query/new", "event/deploy")
SINGLE = [f"{access} {key}" for key in OBJECTS for access in ("read", "write")]
READ, WRITE = "read service/web", "write service/web"
PROBE, IDENTITY = (WRITE, "write check/web"), (READ, "write identity/web")
ROUTE = ("write policy/web", "write policy/other")
ANYONE, ROOT = (), ("root",)
USERS = {grants: f"u{number}" for number, grants in enumerate([ANYONE, *((one,) for one in SINGLE), PROBE, IDENTITY, ROUTE])} | {
    ROOT: "root"
}
WEB = {"Name": "web", "Address": f"{NETWORK}.9", "Port": 80, "Check": {"TTL": "1h", "Status": "passing"}}
FAR = {"Node": "far", "Address": f"{NETWORK}.8"}
QUERY = {"Name": "q", "Service": {"Service": "web"}}
CHECKED = {**WEB, "Check": {"TCP": at(9, 80), "Interval": "1h"}}

# Each row: the method, the path, the grants that it needs, and the body of a write or what only a permitted read shows.
CONSUL = (
    ("GET", "/v1/health/service/web", READ, "web"),
    ("GET", "/v1/health/checks/web", READ, "web"),
    ("GET", "/v1/health/node/n1", READ, "service:web"),
    ("GET", "/v1/health/node/n1", "read node/n1", "serfHealth"),
    ("GET", "/v1/health/state/any", READ, "service:web"),
    ("GET", "/v1/kv/k", "read kv/k", "LockIndex"),
    ("GET", "/v1/kv/?recurse", "read kv/k", "LockIndex"),
    ("GET", "/v1/kv/?keys", "read kv/k", "'k'"),
    ("PUT", "/v1/kv/k", "write kv/k", "new"),
    ("PUT", "/v1/kv/k?acquire=SESSION", "write kv/k", "new"),
    ("DELETE", "/v1/kv/k", "write kv/k", None),
    ("DELETE", "/v1/kv/k?recurse", ROOT, None),
    ("PUT", "/v1/txn", "read kv/k", [{"KV": {"Verb": "get", "Key": "k"}}]),
    ("PUT", "/v1/txn", "write kv/k", [{"KV": {"Verb": "set", "Key": "k"}}]),
    ("PUT", "/v1/txn", ROOT, [{"KV": {"Verb": "get-tree", "Key": "k"}}]),
    ("PUT", "/v1/catalog/register", "write node/far", {**FAR, "NodeMeta": {"a": "b"}}),
    ("PUT", "/v1/catalog/register", WRITE, {**FAR, "Service": {"Service": "web"}}),
    ("PUT", "/v1/catalog/deregister", "write node/far", {"Node": "far"}),
    ("PUT", "/v1/catalog/deregister", WRITE, {"Node": "n1", "ServiceID": "web"}),
    ("GET", "/v1/catalog/datacenters", ANYONE, "dc1"),
    ("GET", "/v1/catalog/nodes", "read node/far", "far"),
    ("GET", "/v1/catalog/services", READ, "web"),
    ("GET", "/v1/catalog/service/web", READ, "web"),
    ("GET", "/v1/catalog/node/n1", "read node/n1", "n1"),
    ("GET", "/v1/catalog/node/n1", ROOT, "web"),
    ("GET", "/v1/catalog/node-services/n1", "read node/n1", "n1"),
    ("PUT", "/v1/session/create", "write session/n1", {}),
    ("PUT", "/v1/session/destroy/SESSION", "write session/n1", None),
    ("PUT", "/v1/session/renew/SESSION", "write session/n1", None),
    ("GET", "/v1/session/info/SESSION", "read session/n1", "Behavior"),
    ("GET", "/v1/session/node/n1", "read session/n1", "Behavior"),
    ("GET", "/v1/session/list", "read session/n1", "Behavior"),
    ("GET", "/v1/agent/self", ANYONE, "n1"),
    ("GET", "/v1/agent/members", ANYONE, "n1"),
    ("GET", "/v1/agent/services", READ, "web"),
    ("GET", "/v1/agent/service/web", READ, "Port"),
    ("GET", "/v1/agent/checks", READ, "web"),
    ("GET", "/v1/agent/health/service/id/web", READ, "Port"),
    ("GET", "/v1/agent/health/service/name/web", READ, "Port"),
    ("PUT", "/v1/agent/maintenance?enable=true", "write node/n1", None),
    ("PUT", "/v1/agent/service/register", WRITE, {**WEB, "Port": 81}),
    ("PUT", "/v1/agent/service/register", PROBE, CHECKED),
    ("PUT", "/v1/agent/service/register", ROOT, {"Name": "other", "ID": "web"}),
    ("PUT", "/v1/agent/service/deregister/web", WRITE, None),
    ("PUT", "/v1/agent/service/maintenance/web?enable=true", WRITE, None),
    ("PUT", "/v1/agent/check/register", WRITE, {"Name": "more", "TTL": "1h", "ServiceID": "web"}),
    ("PUT", "/v1/agent/check/register", "write node/n1", {"Name": "own", "TTL": "1h", "Status": "passing"}),
    ("PUT", "/v1/agent/check/deregister/service:web", WRITE, None),
    ("PUT", "/v1/agent/check/pass/service:web", WRITE, None),
    ("PUT", "/v1/agent/check/warn/service:web", WRITE, None),
    ("PUT", "/v1/agent/check/fail/service:web", WRITE, None),
    ("PUT", "/v1/agent/check/update/service:web", WRITE, {"Status": "warning"}),
    ("POST", "/v1/query", "write query/new", {**QUERY, "Name": "new"}),
    ("POST", "/v1/query", ROOT, {**QUERY, "Name": "new", "Template": {"Type": "name_prefix_match"}}),
    ("GET", "/v1/query", "read query/q", "web"),
    ("GET", "/v1/query/QUERY", "read query/q", "web"),
    ("GET", "/v1/query/q/explain", "read query/q", "web"),
    ("GET", "/v1/query/q/execute", READ, "Port"),
    ("PUT", "/v1/query/QUERY", "write query/q", QUERY),
    ("PUT", "/v1/query/QUERY", ROOT, {**QUERY, "Name": "new"}),
    ("DELETE", "/v1/query/QUERY", "write query/q", None),
    ("PUT", "/v1/event/fire/deploy", "write event/deploy", "payload"),
    ("GET", "/v1/event/list", "read event/deploy", "deploy"),
    ("GET", "/v1/status/leader", ANYONE, "7071"),
    ("GET", "/v1/status/peers", ANYONE, "7071"),
)
ADMIN = (
    ("GET", "/mesh/services", READ, "web"),
    ("POST", "/mesh/services", WRITE, {**WEB, "ID": "second"}),
    ("POST", "/mesh/services", PROBE, {**CHECKED, "ID": "second"}),
    ("GET", "/mesh/services/web", READ, "instances"),
    ("DELETE", "/mesh/services/web/web?node=n1", WRITE, None),
    ("POST", "/mesh/services/web/web/drain?node=n1", WRITE, None),
    ("DELETE", "/mesh/services/web/web/drain?node=n1", WRITE, None),
    ("POST", "/mesh/policies", "write policy/web", {"service": "web", "timeout": "1s"}),
    ("POST", "/mesh/policies", ROUTE, {"service": "web", "split": [{"service": "other"}]}),
    ("POST", "/mesh/policies", ROUTE, {"service": "web", "routes": [{"match": {"path": "/"}, "mirror": {"service": "other"}}]}),
    ("GET", "/mesh/policies/web", READ, "versions"),
    ("POST", "/mesh/policies/web/rollback?version=1", "write policy/web", None),
    ("DELETE", "/mesh/policies/web", "write policy/web", None),
    ("POST", "/mesh/identities/web", "write identity/web", None),
    ("POST", "/mesh/ca", ROOT, None),
    ("GET", "/mesh/keys", "read kv/k", "'k'"),
    ("GET", "/mesh/keys/k", "read kv/k", "value_base64"),
    ("POST", "/mesh/keys/k?cas=0", "write kv/k", "new"),
    ("DELETE", "/mesh/keys/k?cas=1", "write kv/k", None),
    ("GET", "/mesh/proxies", READ, "watcher"),
    ("GET", "/mesh/traffic", READ, "destination"),
    ("GET", "/mesh/settings", ANYONE, "dc1"),
    ("POST", "/mesh/settings", ROOT, {"dns_ttl": "1s"}),
)
DISCOVERY = "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources"
DELTA = "/envoy.service.discovery.v3.AggregatedDiscoveryService/DeltaAggregatedResources"
LOGS = "/envoy.service.accesslog.v3.AccessLogService/StreamAccessLogs"
LOAD = "/envoy.service.load_stats.v3.LoadReportingService/StreamLoadStats"
NODE = {"cluster": "web", "id": "watcher"}
TRAFFIC = LoadStatsRequest(node=NODE, cluster_stats=[{"cluster_name": "web", "total_dropped_requests": 1}])


def subscription(kind, name):
    return DiscoveryRequest(node=NODE, type_url="type.googleapis.com/envoy." + kind, resource_names=[name])


ENDPOINTS = subscription("config.endpoint.v3.ClusterLoadAssignment", "web")
XDS = (
    (DISCOVERY, READ, subscription("config.listener.v3.Listener", "web")),
    (DISCOVERY, READ, subscription("config.route.v3.RouteConfiguration", "web")),
    (DISCOVERY, READ, subscription("config.cluster.v3.Cluster", "web")),
    (DISCOVERY, READ, ENDPOINTS),
    (DISCOVERY, ROOT, subscription("config.endpoint.v3.ClusterLoadAssignment", "other")),
    (DISCOVERY, IDENTITY, subscription("extensions.transport_sockets.tls.v3.Secret", "identity")),
    (DISCOVERY, IDENTITY, subscription("extensions.transport_sockets.tls.v3.Secret", "trust")),
    (LOGS, READ, StreamAccessLogsMessage(identifier={"node": NODE, "log_name": "web"})),
    (LOAD, READ, TRAFFIC),
)
XDS += tuple(
    (DELTA, needed, DeltaDiscoveryRequest(node=NODE, type_url=message.type_url, resource_names_subscribe=message.resource_names))
    for method, needed, message in XDS
    if method == DISCOVERY
)


def login(user):
    return {"authorization": "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()} if user else {}


def call(user, method, path, body=None):
    return send(at(1, 8500 if path.startswith("/v1/") else 7070), path, method, body, login(user))


def open_stream(user, method, message):
    """Only a discovery stream stays open after its first message."""
    requests = queue.Queue()
    requests.put(message.SerializeToString())
    if method not in (DISCOVERY, DELTA):
        requests.put(None)
    stream = grpc.insecure_channel(at(1, 8502)).stream_stream(method)
    return stream(iter(requests.get, None), timeout=600, metadata=list(login(user).items()))


def stream_is_served(user, method, message):
    stream = open_stream(user, method, message)
    try:
        next(stream) if method in (DISCOVERY, DELTA) else list(stream)
    except grpc.RpcError as error:
        claim(error.code() == grpc.StatusCode.PERMISSION_DENIED, "a refusal has its code", error)
        return False
    stream.cancel()
    return True


def covers(grants, needed):
    return grants == ROOT or set([needed] if isinstance(needed, str) else needed) <= set(grants)


def restore():
    """Undoes what a permitted write may have changed, and returns the IDs of a session and a query."""
    # Its first probe would change the registry at any moment. It is not on n1, so the agent's API cannot remove it.
    removed = call("root", "DELETE", "/mesh/services/web/second")
    claim(removed.status in (200, 404), "no second instance remains", removed)
    for method, path, body in (
        ("PUT", "/v1/agent/maintenance?enable=false", None),
        ("PUT", "/v1/agent/service/deregister/web", None),
        ("PUT", "/v1/agent/service/register", WEB),
        ("PUT", "/v1/catalog/register", FAR),
        ("PUT", "/v1/kv/k", "old"),
    ):
        claim(call("root", method, path, body).status == 200, f"root may {method} {path}")
    for query in call("root", "GET", "/v1/query").body:
        call("root", "DELETE", f"/v1/query/{query['ID']}")
    return call("root", "PUT", "/v1/session/create", {"LockDelay": "0s"}).body["ID"], call("root", "POST", "/v1/query", QUERY).body["ID"]


def add_user(demo, user, grants):
    does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    for access, key in (grant.split() for grant in grants):
        does(demo, "user", "grant", user, access, "coterie-mesh", "--key", key)


def enable_users(demo):
    for grants, user in USERS.items():
        add_user(demo, user, () if grants == ROOT else grants)
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
    for service in ("web", "other"):
        wait_for(
            "the registry is created", lambda service=service: call("root", "POST", "/mesh/policies", {"service": service}).status == 200
        )


def the_tables_have_every_route(_demo):
    routes = re.findall(r'\{"([A-Z]+)", "(/v1/[^"]*)"', (HERE.parent / "src/door/consul/consul_door.cc").read_text())
    routes += re.findall(r'\{"([A-Z]+)", "(/mesh/[^"]*)"', (HERE.parent / "src/door/admin/routes.cc").read_text())
    claim(len(routes) > 50, "the routes are found", routes)
    for method, route in routes:
        pattern = re.sub(r"NAME|ID|KEY\+", "[^/]+", route) + ("[^/]+" if route.endswith("/") else "")
        claim(any(row[0] == method and re.fullmatch(pattern, row[1].partition("?")[0]) for row in CONSUL + ADMIN), f"{method} {route}")
    methods = re.findall(r'"(/envoy\.[^"]*)"', (HERE.parent / "src/door/xds/xds_door.cc").read_text())
    claim(set(methods) == {row[0] for row in XDS}, "and every method of xDS", methods)


def each_request_needs_its_grants(_demo):
    session, query = restore()
    watcher = open_stream("root", DISCOVERY, ENDPOINTS)
    next(watcher)
    stream_is_served("root", LOAD, TRAFFIC)
    for method, path, needed, more in CONSUL + ADMIN:
        body = None if method == "GET" else more
        anonymous = call(None, method, path, body)
        claim(anonymous.status in (401, 403) or path == "/v1/status/leader", f"{method} {path} needs a user", anonymous)
        index = call("root", "GET", "/mesh/settings").body["index"]
        # Those who are refused come first, so that the index shows whether they changed anything.
        for grants in sorted(USERS, key=lambda grants, needed=needed: covers(grants, needed)):
            allowed = covers(grants, needed)
            if allowed and index:
                claim(call("root", "GET", "/mesh/settings").body["index"] == index, f"a refused {method} {path} changes nothing")
                index = None
            response = call(USERS[grants], method, path.replace("SESSION", session).replace("QUERY", query), body)
            if method == "GET":
                holds = (response.status == 200 and more in str(response.body)) == allowed and response.status in (200, 403, 404)
            else:
                holds = response.status == (200 if allowed else 403)
            claim(holds, f"{method} {path} needs {needed}: with {grants}", response)
            if allowed and method != "GET":
                session, query = restore()
    watcher.cancel()


def each_stream_needs_its_grants(_demo):
    for method, needed, message in XDS:
        claim(not stream_is_served(None, method, message), f"{method} needs a user")
        for grants, user in USERS.items():
            claim(stream_is_served(user, method, message) == covers(grants, needed), f"{method} needs {needed}: with {grants}", message)


def a_route_lasts_as_long_as_its_consent(_demo):
    def is_refused():
        stream = open_stream("root", DISCOVERY, subscription("config.route.v3.RouteConfiguration", "web"))
        routes = next(stream)
        stream.cancel()
        return b"!refused" in routes

    owner, route = USERS[("write policy/web",)], {"service": "web", "split": [{"service": "other"}]}
    call("root", "POST", "/mesh/policies", {"service": "other", "allow": ["web"]})
    claim(call(owner, "POST", "/mesh/policies", route).status == 200 and not is_refused(), "an allow list is consent")
    call("root", "POST", "/mesh/policies", {"service": "other"})
    claim(is_refused(), "and the mesh's default is not")
    claim(call("root", "POST", "/mesh/policies", route).status == 200 and not is_refused(), "who controls both needs none")


def dns_needs_its_grants(demo):
    restore()
    add_user(demo, "dns", ())
    for grant in SINGLE:
        access, key = grant.split()
        does(demo, "user", "grant", "dns", access, "coterie-mesh", "--key", key)
        answers = dig("+short", "web.service.consul", "far.node.consul").split()
        expected = {READ: [f"{NETWORK}.9"], "read node/far": [f"{NETWORK}.8"]}.get(grant, [])
        claim(answers == expected, f"DNS with {grant}", answers)
        claim(dig("+short", "q.query.consul").split() == (expected if grant == READ else []), f"a prepared query with {grant}")
        does(demo, "user", "revoke", "dns", access, "coterie-mesh", "--key", key)


def a_revocation_reaches_open_requests(demo):
    restore()
    add_user(demo, "brief", (READ, "read kv/k"))
    index = call("brief", "GET", "/v1/catalog/services").header("x-consul-index")
    stream = open_stream(
        "brief", DISCOVERY, DiscoveryRequest(node={**NODE, "id": "revoked"}, type_url=ENDPOINTS.type_url, resource_names=["web"])
    )
    next(stream)
    with ThreadPoolExecutor() as pool:
        key, health = (pool.submit(call, "brief", "GET", f"/v1/{path}?index={index}") for path in ("kv/k", "health/service/web"))
        does(demo, "user", "revoke", "brief", "read", "coterie-mesh", "--key", "kv/k")
        call("root", "PUT", "/v1/kv/k", "secret")
        claim(key.result().status == 403, "a blocked query does not get the new value", key.result())
        does(demo, "user", "remove", "brief")
        claim(health.result().status == 403, "a removed user gets an error, and not an empty list", health.result())
    claim(stream.code() == grpc.StatusCode.PERMISSION_DENIED, "its stream ends")
    refused = send(at(1, 8500), "/v1/kv/k", headers={"x-consul-token": "void"})
    claim(refused.status == 403 and "ACL not found" in refused.body, "a void token is refused in Consul's words", refused)


main(
    enable_users,
    the_tables_have_every_route,
    each_request_needs_its_grants,
    each_stream_needs_its_grants,
    a_route_lasts_as_long_as_its_consent,
    dns_needs_its_grants,
    a_revocation_reaches_open_requests,
    cluster=DemoCluster(nodes=1),
)
