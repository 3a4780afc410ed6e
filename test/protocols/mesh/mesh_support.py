"""What the tests of the service mesh share: backends, programs in the background, and requests."""

import contextlib
import http.client
import http.server
import json
import os
import socket
import subprocess
import sys
import threading
from types import SimpleNamespace

from demo_cluster import BINARY, NETWORK, claim, does, run
from software import fetched

PACKAGES = BINARY.parent / "mesh_clients"
sys.path.insert(0, str(PACKAGES / "python/lib"))
os.environ["PATH"] = f"{PACKAGES}/python/lib/envoy/_bin:{os.environ['PATH']}"


def require_clients(*languages):
    """Ends the test, as skipped, unless those packages of test/protocols/mesh/mesh_clients were fetched. Envoy is among Python's."""
    if len(fetched(languages, PACKAGES)) < len(languages):
        sys.exit(0)


def require_peers():
    """Puts conda-forge's Consul, Traefik and Prometheus first in PATH. Ends the test, as skipped, unless they were fetched."""
    peers = BINARY.parent / "mesh_peers"
    fetched(["conda"], peers)
    os.environ["PATH"] = f"{peers}/conda/env/bin:{os.environ['PATH']}"


def at(host, port):
    """An address of this test. The nodes have the first hosts."""
    return f"{NETWORK}.{host}:{port}"


def send(address, path="/", method="GET", body=None, headers=None):
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        connection.request(method, path, json.dumps(body) if isinstance(body, (dict, list)) else body, headers or {})
        response = connection.getresponse()
        text = response.read().decode(errors="replace")
        is_json = response.getheader("content-type", "").startswith("application/json")
        return SimpleNamespace(status=response.status, body=json.loads(text) if is_json and text else text, header=response.getheader)


def consul(path, method="GET", body=None, node=1, **more):
    return send(at(node, 8500), "/v1/" + path, method, body, **more)


def register(service, host, node=1, **fields):
    body = {"Name": service, "ID": f"{service}-{host}", "Address": f"{NETWORK}.{host}", "Port": 8080, **fields}
    response = consul("agent/service/register", "PUT", body, node)
    claim(response.status == 200, f"{service} is registered", response)


def dig(*words, node=1):
    return run("dig", f"@{NETWORK}.{node}", "-p", "8600", "+timeout=30", *words).out


def hosts(name, *words, node=1):
    return sorted(int(line.rpartition(".")[2]) for line in dig("+short", name, *words, node=node).split())


def mesh(demo, *words, **more):
    return json.loads(does(demo, "mesh", *words, "--output", "json", **more))


def apply(demo, service, **policy):
    return mesh(demo, "apply", "-", "--wait", stdin=json.dumps({"service": service, **policy}))


def start(demo, *words, environment=None, **options):
    """A program that ends with the test at the latest. Its messages are shown with the nodes' logs."""
    with (demo.directory / "next-to-nodes.log").open("a") as log:
        return subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", *map(str, words)],
            env={**os.environ, **demo.environment, **(environment or {})},
            text=True,
            **{"stdout": log, "stderr": log, "stdin": subprocess.DEVNULL, **options},
        )


def proxy(demo, service, *words, **more):
    words += ("--delta-xds",) * ("DELTA_XDS" in os.environ)
    return start(demo, BINARY, "mesh", "proxy", service, "--envoy-option", "concurrency=1", "--drain-time", "2", *words, **more)


class Backend(http.server.ThreadingHTTPServer):
    """Responds with its name, and keeps the requests' headers. /hang waits for `released`."""

    request_queue_size = 128

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version, wbufsize = "HTTP/1.1", -1

        def do_GET(self):
            self.rfile.read(int(self.headers.get("content-length", 0)))
            self.server.seen.append(self.headers)
            if self.path == "/hang":
                self.server.released.wait(300)
            self.send_response(302 if self.path == "/moved" else self.server.status)
            self.send_header("location", "/")
            self.send_header("content-length", len(self.server.name))
            self.end_headers()
            self.wfile.write(self.server.name.encode())

        def log_message(self, *_):
            pass

    def __init__(self, host, name):
        super().__init__((f"{NETWORK}.{host}", 8080), self.Handler)
        self.name, self.status, self.seen, self.clients, self.released = name, 200, [], [], threading.Event()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def verify_request(self, request, _address):
        self.clients.append(request)
        return True

    def handle_error(self, *_):
        pass

    def kill(self):
        self.shutdown()
        self.server_close()
        for client in self.clients:
            with contextlib.suppress(OSError):
                client.shutdown(socket.SHUT_RDWR)
