#!/usr/bin/env python3
"""Access rules with Envoy: open connections, routes, plain instances, and proxies that lack a grant. The tests build on each other."""

import contextlib
import socket
import socketserver
import ssl
import threading

from demo_cluster import NETWORK, DemoCluster, claim, does, main, wait_for
from protocols.mesh.mesh_support import Backend, apply, at, consul, mesh, proxy, register, require_clients, send

HOSTS = {"shop": 20, "cart": 21}
PORTS = {"db": 9001, "chat": 9002, "plain": 9003, "alias": 9004}
SIDECAR_HOSTS = {"db": 11, "chat": 12}
UPGRADE = b"GET / HTTP/1.1\r\nhost: chat\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n"
SIDECARS, BACKENDS = {}, {}


class Echo(socketserver.StreamRequestHandler):
    """Speaks first, as MySQL does, or for `chat` accepts a WebSocket. Then it sends back what it gets."""

    def handle(self):
        with contextlib.suppress(OSError):
            if self.server.server_address[0].endswith(".12"):
                while self.rfile.readline().strip():
                    pass
                self.wfile.write(b"HTTP/1.1 101 OK\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n")
            self.wfile.write(b"!")
            while byte := self.rfile.read(1):
                self.wfile.write(byte)


def serve_echo(host):
    server = socketserver.ThreadingTCPServer((f"{NETWORK}.{host}", 8080), Echo)
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, daemon=True).start()


def greeted(connection, service):
    """The connection, if the application's first byte arrives."""
    with contextlib.suppress(OSError):
        if service == "chat":
            connection.sendall(UPGRADE)
        received = b""
        while (byte := connection.recv(1)) and not received.endswith(b"HTTP/1.1 4") and not received.endswith(b"HTTP/1.1 5"):
            if byte == b"!":
                return connection
            received += byte
    connection.close()
    return None


def through_proxy(caller, service):
    return greeted(socket.create_connection((f"{NETWORK}.{HOSTS[caller]}", PORTS[service]), 120), service)


def directly(demo, caller, service, server_name=None):
    """With the caller's certificate and no proxy, so that only the sidecar can enforce a rule."""
    home = demo.directory / caller
    if not home.exists():
        does(demo, "mesh", "identity", caller, home)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(home / "tls.crt", home / "tls.key")
    with contextlib.suppress(ssl.SSLError, ConnectionResetError, BrokenPipeError):
        plain = socket.create_connection((f"{NETWORK}.{SIDECAR_HOSTS[service]}", 21000), 120)
        return greeted(context.wrap_socket(plain, server_hostname=server_name), service)
    return None


def echoes(connection):
    with contextlib.suppress(OSError):
        connection.sendall(b"x")
        return connection.recv(1) == b"x"
    return False


def get(caller, service, path="/"):
    response = send(at(HOSTS[caller], PORTS[service]), path)
    return response.body if response.status == 200 else response.status


def gets(caller, service, expected):
    """Envoy acknowledges a change just before its workers have it."""
    wait_for(f"{caller} gets {expected} from {service}", lambda: get(caller, service) == expected, evidence=lambda: get(caller, service))


def denials(source, destination):
    rows = send(at(1, 7070), "/mesh/traffic").body["traffic"]
    return sum(row["denied"] for row in rows if (row["source"], row["destination"]) == (source, destination))


def start_caller(demo, caller, *services, **more):
    upstreams = [word for service in services for word in ("--upstream", f"{service}={at(HOSTS[caller], PORTS[service])}")]
    return proxy(demo, caller, *upstreams, **more)


def start_proxies(demo):
    apply(demo, "db", protocol="tcp")
    for caller in HOSTS:
        SIDECARS[caller] = start_caller(demo, caller, *PORTS)
    gets("shop", "plain", 503)
    gets("cart", "plain", 503)
    for service, host in SIDECAR_HOSTS.items():
        serve_echo(host)
        SIDECARS[service] = proxy(demo, service, "--listen", at(host, 21000), "--app", at(host, 8080), "--admin", at(host, 9901))
    for host in SIDECAR_HOSTS.values():
        wait_for(
            "the sidecar knows its callers",
            lambda host=host: all(
                f"{one}.caller" in str(send(at(host, 9901), "/config_dump?resource=dynamic_listeners").body) for one in HOSTS
            ),
        )


def a_change_closes_only_the_connections_that_it_denies(demo):
    for service, fields in (("db", {"protocol": "tcp"}), ("chat", {})):
        kept, denied = (wait_for(f"{one} connects", lambda one=one, service=service: through_proxy(one, service)) for one in HOSTS)
        named, unnamed = directly(demo, "cart", service, "cart.caller.coterie"), directly(demo, "cart", service)
        claim(named and unnamed, "and so do clients without a proxy")
        apply(demo, service, deny=["cart"], **fields)
        for connection in (denied, named, unnamed):
            wait_for(f"{service} closes the denied caller's connection", lambda connection=connection: not echoes(connection))
        for rules in ({"allow": ["shop"]}, {"allow": ["shop", "cart"]}):
            apply(demo, service, **rules, **fields)
        # The last change closes a connection, so by then the earlier ones would have closed theirs.
        last = wait_for("cart is admitted again", lambda service=service: directly(demo, "cart", service, "cart.caller.coterie"))
        apply(demo, service, allow=["shop"], **fields)
        wait_for("its removal from the list closes it", lambda last=last: not echoes(last))
        claim(echoes(kept), f"shop's connection to {service} outlasts all changes")


def a_sidecar_refuses_and_counts(demo):
    longest = "c" * 63
    for service, fields in (("db", {"protocol": "tcp"}), ("chat", {})):
        apply(demo, service, deny=["cart", "a.b-c", longest], **fields)
        wait_for("others are admitted", lambda service=service: directly(demo, "car", service))
        for caller in ("carts", "card", "a-b-c", longest[1:]):
            claim(directly(demo, caller, service), f"{caller} is not denied")
        before = denials("cart", service)
        for caller, name in (("a.b-c", None), (longest, None), ("cart", "shop.caller.coterie"), ("cart", "cart.caller.coterie")):
            claim(not directly(demo, caller, service, name), f"{caller} gets no byte from {service} under the name {name}")
        wait_for("the sidecar's refusal is counted", lambda service=service, before=before: denials("cart", service) > before)
        claim(not through_proxy("cart", service), "its own proxy refuses it too")
        wait_for("which is counted too", lambda service=service, before=before: denials("cart", service) > before + 1)
        apply(demo, service, allow=[], **fields)
        wait_for("an empty list admits no caller", lambda service=service: not directly(demo, "car", service))
    claim('coterie_mesh_denied_total{source="cart",destination="db"}' in send(at(1, 7070), "/metrics").body, "the metric has it")


def rules_hold_without_a_sidecar(demo):
    BACKENDS["plain"] = Backend(13, "plain")
    register("plain", 13)
    register("plain", 12, ID="sidecar", Port=21000, Meta={"mtls": "true"})
    apply(demo, "plain", allow=["shop"])
    gets("cart", "plain", 403)
    consul("agent/service/deregister/sidecar", "PUT")
    gets("shop", "plain", "plain")
    claim(get("cart", "plain") == 403, "a denied caller does not fall back to plain text")
    apply(demo, "plain", allow=["shop"], require_mtls=True)
    gets("shop", "plain", 503)
    apply(demo, "plain")
    mesh(demo, "settings", "default=deny", "--wait")
    gets("shop", "plain", 403)
    mesh(demo, "settings", "default=allow", "--wait")


def rules_hold_along_routes(demo):
    apply(demo, "alias", split=[{"service": "plain"}], deny=["cart"])
    gets("shop", "alias", "plain")
    gets("cart", "alias", 403)
    apply(demo, "plain", deny=["alias"])
    gets("shop", "alias", 403)
    claim(get("shop", "plain") == "plain", "the destination itself still admits shop")
    refused = demo.coterie("mesh", "apply", "-", stdin="service: alias\nmirror: {service: plain}")
    claim(refused.code == 1 and "denies 'alias'" in refused.err, "a new route to it is refused", refused)


def envoy_defaults_are_replaced(demo):
    hang = {"match": {"path": "/hang"}, "retries": {"attempts": 1, "per_try_timeout": "50ms"}}
    apply(demo, "plain", routes=[{"match": {"prefix": "/admin"}, "fault": {"abort": 418}}, hang])
    wait_for("a path is normalized before it is matched", lambda: get("shop", "plain", "/x/../admin") == 418)
    claim(get("shop", "plain", "/hang") == 504, "a single attempt has its timeout")
    with socket.create_connection((f"{NETWORK}.20", PORTS["plain"]), 120) as client:
        client.sendall(b"GET / HTTP/1.0\r\nhost: plain\r\n\r\n")
        claim(b" 200 " in client.recv(99), "HTTP/1.0 is served")
    for host in (14, 15):
        Backend(host, "bad").status = 500
        register("plain", host)
    apply(demo, "plain", outlier_ejection={"consecutive_errors": 1, "duration": "1h", "max_percent": 100})
    wait_for("two ejected instances of three get no request", lambda: {get("shop", "plain") for _ in range(30)} == {"plain"})
    for host in (14, 15):
        consul(f"agent/service/deregister/plain-{host}", "PUT")


def a_proxy_that_lacks_a_grant_stays_listed_and_updated(demo):
    for sidecar in SIDECARS.values():
        sidecar.kill()
        sidecar.wait()
    wait_for("the proxies are gone", lambda: not mesh(demo, "status")["proxies"])
    for user in ("root", "cart"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    for access, key in (("read", "service/cart"), ("read", "service/plain"), ("read", "service/alias")):
        does(demo, "user", "grant", "cart", access, "coterie-mesh", "--key", key)
    apply(demo, "alias")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
    start_caller(demo, "cart", "plain", "alias", environment={"COTERIE_USER": "cart"})
    copy, _ = Backend(16, "copy"), Backend(17, "alias")
    for service, host in (("copy", 16), ("alias", 17)):
        mesh(demo, "register", service, at(host, 8080))
    gets("cart", "plain", "plain")
    waited = demo.coterie("mesh", "apply", "-", "--wait", stdin="service: plain\nmirror: {service: copy}")
    claim(waited.code == 7 and "may read" in waited.err, "--wait reports the missing grant", waited)
    wait_for("the status names it", lambda: "service/copy" in does(demo, "mesh", "status"))
    mesh(demo, "drain", "plain", "plain-13", "--wait")
    gets("cart", "plain", 503)
    mesh(demo, "drain", "plain", "plain-13", "--undo")
    claim(not copy.seen, "it follows other changes, and sends nothing to what it may not read")
    does(demo, "user", "grant", "cart", "read", "coterie-mesh", "--key", "service/copy")
    wait_for("the grant takes effect", lambda: get("cart", "plain") and copy.seen)
    gets("cart", "alias", "alias")
    does(demo, "user", "revoke", "cart", "read", "coterie-mesh", "--key", "service/alias")
    gets("cart", "alias", 503)
    gets("cart", "plain", "plain")
    does(demo, "user", "remove", "cart")
    wait_for("a refused proxy stays listed", lambda: "token" in does(demo, "mesh", "status"))
    waited = demo.coterie("mesh", "delete", "plain", "--wait")
    claim(waited.code == 7, "and --wait does not pass over it", waited)


require_clients("python")
main(
    start_proxies,
    a_change_closes_only_the_connections_that_it_denies,
    a_sidecar_refuses_and_counts,
    rules_hold_without_a_sidecar,
    rules_hold_along_routes,
    envoy_defaults_are_replaced,
    a_proxy_that_lacks_a_grant_stays_listed_and_updated,
    cluster=DemoCluster(nodes=1),
)
