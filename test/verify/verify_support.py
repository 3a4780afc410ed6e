"""For the tests of `coterie verify`: running it, and a TCP proxy that plants anomalies between it and a server."""

import contextlib
import socket
import socketserver
import threading

from demo_cluster import BINARY, claim, run

VALID, UNDECIDED, VIOLATED = 0, 7, 8


def verify(*words, demo=None, timeout=400):
    """Runs `coterie verify` with JSON output and no HTML report."""
    environment = demo.environment if demo else None
    return run(BINARY, "verify", *words, "--report", "none", "--output", "json", environment=environment, timeout=timeout)


def workloads(result):
    """The reports of a run's workloads, by name."""
    return {workload["name"]: workload for workload in result.json()["workloads"]}


def claim_valid(result, *names):
    """The run is valid, and includes these workloads."""
    claim(result.code == VALID and set(names) <= set(workloads(result)), f"the run of {', '.join(names)} is valid", result)


def claim_found(result, name, *kinds):
    """The workload reports an anomaly of one of these kinds."""
    claim(result.code == VIOLATED, f"{name} is violated", result)
    found = {anomaly["kind"] for anomaly in workloads(result)[name]["anomalies"]}
    claim(found & set(kinds), f"{name} reports {' or '.join(kinds)}", result)


class Once:
    """A condition that is true exactly once, on its nth call from any thread."""

    def __init__(self, nth=1):
        self.left, self.lock = nth, threading.Lock()

    def __call__(self):
        with self.lock:
            self.left -= 1
            return self.left == 0

    @property
    def happened(self):
        return self.left <= 0


class Peer:
    """One side of a proxied connection. Reading raises EOFError when it has ended."""

    def __init__(self, connection):
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket, self.file = connection, connection.makefile("rb")

    def send(self, data):
        self.socket.sendall(data)

    def read(self, size):
        data = self.file.read(size)
        if len(data) < size:
            raise EOFError
        return data

    def line(self):
        data = self.file.readline()
        if not data.endswith(b"\n"):
            raise EOFError
        return data

    def some(self):
        data = self.file.read1(1 << 16)
        if not data:
            raise EOFError
        return data

    def close(self):
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)


def relay(client, server, read_request=Peer.some, read_response=Peer.some):
    """Copies both directions independently. Each function reads from a Peer, and returns the bytes to forward."""

    def copy(source, read, destination):
        with contextlib.suppress(EOFError, OSError):
            while True:
                destination.send(read(source))
        destination.close()

    responses = threading.Thread(target=copy, args=(server, read_response, client), daemon=True)
    responses.start()
    copy(client, read_request, server)
    responses.join()


def lockstep(read_request, read_response, hook):
    """A handler for protocols with one response to each request. `hook(request, forward)` returns the response; `forward(request)`
    returns the server's, and may be called any number of times."""

    def serve(client, server):
        def forward(request):
            server.send(request)
            return read_response(server)

        while True:
            client.send(hook(read_request(client), forward))

    return serve


def read_resp(peer):
    """The bytes of one Redis command or reply."""
    line = peer.line()
    size = int(line[1:]) if line[:1] in b"$*" else -1
    if size < 0:
        return line
    return line + (peer.read(size + 2) if line[:1] == b"$" else b"".join(read_resp(peer) for _ in range(size)))


@contextlib.contextmanager
def proxy(upstream, serve=relay, listen=("127.0.0.1", 0)):
    """Yields the proxy's "host:port". Each connection runs `serve(client, server)` in a thread, with two Peers. `upstream` is
    "host:port" too."""
    host, port = upstream.rsplit(":", 1)

    class Handler(socketserver.BaseRequestHandler):
        def handle(self):
            with contextlib.suppress(EOFError, OSError), socket.create_connection((host, int(port))) as connection:
                with contextlib.closing(Peer(self.request)) as client, contextlib.closing(Peer(connection)) as server:
                    serve(client, server)

    class Server(socketserver.ThreadingTCPServer):
        daemon_threads = allow_reuse_address = True
        request_queue_size = 128

    with Server(listen, Handler) as listener:
        threading.Thread(target=listener.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield "{}:{}".format(*listener.server_address)
        finally:
            listener.shutdown()
