#!/usr/bin/env python3
"""Sagas and external transactions call services by host name, and verify https servers against the cluster's CA or the system's.
The services are mocks on loopback, and SSL_CERT_FILE stands in for the system's CAs."""

import contextlib
import http.server
import json
import ssl
import tempfile
import threading
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for


def does(*words):
    done = run(*words)
    claim(done.code == 0, f"{words} succeeds", done)


def issue(authority, name, hosts):
    """A server certificate for these subject alternative names; returns its files."""
    certificate, key = authority / f"{name}.crt", authority / f"{name}.key"
    does(
        "openssl",
        "req",
        "-x509",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
        "-nodes",
        "-subj",
        f"/CN={name}",
        "-days",
        2,
        "-CA",
        authority / "ca.crt",
        "-CAkey",
        authority / "ca.key",
        "-addext",
        f"subjectAltName={hosts}",
        "-addext",
        "basicConstraints=CA:FALSE",
        "-out",
        certificate,
        "-keyout",
        key,
    )
    return certificate, key


class Service(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers.get("content-length", 0))) or "{}")
        self.server.hosts.add(self.headers["host"])
        body = json.dumps({"state": {"prepare": "prepared", "commit": "committed"}.get(request.get("do"), "aborted")}).encode()
        self.send_response(200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def service(files=None):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Service) as server:
        server.hosts, server.names = set(), set()
        if files:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*files)
            context.sni_callback = lambda _socket, name, _context: server.names.add(name)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def define(demo, url):
    step = {"id": "call", "http": {"url": url, "method": "POST"}, "timeout": "60s", "retry": {"maxAttempts": 1}}
    return demo.coterie("saga", "apply", "-", stdin=json.dumps({"saga": "call", "steps": [step]}))


def check(demo, scheme, host, files, trusted):
    with service(files) as server:
        authority = f"{host}:{server.server_port}"
        url = f"{scheme}://{authority}/x"
        wait_for("the saga is defined", lambda: define(demo, url).code == 0, evidence=lambda: define(demo, url))
        done = demo.coterie("saga", "start", "call", "--wait", "100")
        if not trusted:
            claim("completed" not in done.out and "system's CAs" in done.out and not server.hosts, f"{url} with {files} is refused", done)
            return
        claim("completed" in done.out, f"a saga calls {url} with {files}", done)
        done = demo.coterie("txn", "begin", "sagas", "-", stdin=json.dumps({"participants": [{"url": url}], "vote_within_ms": 60000}))
        claim(done.code == 0, "and so does a transaction", done)
        claim(server.hosts == {authority}, "Host is as in the URL", server.hosts)
        claim(not files or server.names == {"localhost" if host == "localhost" else None}, "a name is sent as SNI", server.names)


def names_and_certificates():
    with tempfile.TemporaryDirectory() as directory:
        system, unknown = Path(directory, "system"), Path(directory, "unknown")
        for authority in (system, unknown):
            does(BINARY, "cert", "init", "--dir", authority, "--name", authority.name)
        public = issue(system, "public", "DNS:localhost,IP:127.0.0.1")
        for options in ([], ["--tls"]):
            with DemoCluster(nodes=1, options=options, environment={"SSL_CERT_FILE": str(system / "ca.crt")}) as demo:
                check(demo, "http", "localhost", None, trusted=True)
                check(demo, "https", "localhost", public, trusted=True)
                check(demo, "https", "127.0.0.1", public, trusted=True)
                check(demo, "https", "localhost", issue(system, "other", "DNS:other.example"), trusted=False)
                check(demo, "https", "127.0.0.1", issue(system, "other", "DNS:other.example"), trusted=False)
                check(demo, "https", "localhost", issue(unknown, "untrusted", "DNS:localhost"), trusted=False)
                refused = define(demo, "http://a..b/")
                claim(refused.code != 0 and "invalid host name" in refused.err, "a malformed name is refused", refused)
                if options:
                    cluster = demo.directory / "certs"
                    check(demo, "https", "localhost", issue(cluster, "own", "DNS:localhost"), trusted=True)
                    check(demo, "https", "localhost", issue(cluster, "other", "DNS:other.example"), trusted=False)
                    check(demo, "https", "127.0.0.1", (cluster / "n1/tls.crt", cluster / "n1/tls.key"), trusted=True)


if __name__ == "__main__":
    main(names_and_certificates)
