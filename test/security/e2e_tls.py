#!/usr/bin/env python3
"""A cluster whose nodes and clients know each other by certificates: unmodified etcdctl, redis-cli and curl over TLS,
everybody else refused with a reason, and certificates replaced under load."""

import json
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for


def flags(directory):
    return ["--cacert", f"{directory}/ca.crt", "--cert", f"{directory}/tls.crt", "--key", f"{directory}/tls.key"]


class TlsCluster(DemoCluster):
    def __init__(self):
        super().__init__(options=["--tls"])

    def __enter__(self):
        super().__enter__()
        self.authority = self.directory / "certs"
        self.client = self.authority / "client"
        return self

    def issue(self, *words):
        done = self.coterie("cert", "issue", "--dir", self.authority, *words)
        claim(done.code == 0, f"cert issue {' '.join(map(str, words))}", done)

    def redis(self, name, *words, certs=None):
        return run("redis-cli", "--tls", *flags(certs or self.client), "-h", self.nodes[name]["address"], *words)

    def psql(self, name, mode):
        """Which protocol it speaks."""
        files = f"sslrootcert={self.client}/ca.crt sslcert={self.client}/tls.crt sslkey={self.client}/tls.key"
        return run("psql", "-X", f"host={self.nodes[name]['address']} user=postgres dbname=postgres sslmode={mode} {files}",
                   stdin="SELECT 1 \\g /dev/null\n\\conninfo\n")

    def curl(self, name, path, *words, certs=None):
        return run("curl", "-sS", "--max-time", 60, *(flags(certs) if certs else []), *words,
                   f"https://{self.nodes[name]['address']}:7070{path}")

    def shown(self, name, port=2379):
        """The certificate that a node shows to who connects now."""
        context = ssl.create_default_context(cafile=self.client / "ca.crt")
        context.load_cert_chain(self.client / "tls.crt", self.client / "tls.key")
        address = self.nodes[name]["address"]
        with socket.create_connection((address, port), 60) as plain, \
                context.wrap_socket(plain, server_hostname=address) as secure:
            return secure.getpeercert()


def clients_of_all_doors_are_served():
    with TlsCluster() as demo:
        client = demo.client
        secure = flags(client)
        for name in demo.nodes:
            put = run("etcdctl", *secure, f"--endpoints={demo.endpoint(name)}", "put", "k", name,
                      environment=demo.environment)
            claim(put.code == 0 and put.out == "OK\n", f"{name} takes a put", put)
            claim(demo.redis(name, "-n", 1, "GET", "k").out == f"{name}\n", f"{name} reads it for Redis")
            for version in ("--http1.1", "--http2"):
                health = demo.curl(name, "/healthz", version, certs=client)
                claim(health.out == "ok\n", f"{name} says how it is, {version}", health)
        # PostgreSQL's clients ask for encryption in plain text, and go on encrypted.
        select = wait_for("SQL over TLS", lambda: [done for done in [demo.psql("n1", "verify-ca")] if done.code == 0])[0]
        claim("TLSv1.3" in select.out, "psql speaks TLS", select)
        refused = demo.psql("n1", "disable")
        claim(refused.code == 2 and "encrypted connections only" in refused.err, "and learns that it must", refused)
        everybody = run("etcdctl", *secure, f"--endpoints={demo.endpoint()}", "endpoint", "health",
                        environment=demo.environment)
        claim(everybody.code == 0, "all endpoints are healthy", everybody)
        # The command finds its demo's certificates by itself, and takes them from elsewhere.
        wait_for("status", lambda: demo.coterie("status").code == 0, evidence=lambda: demo.coterie("status"))
        claim(demo.coterie("backup", "create", demo.path / "backup").code == 0, "and backups")
        at = ["--endpoints", f"{demo.nodes['n1']['address']}:7070"]
        status = demo.coterie("status", *at, "--certs", client, "--wait", "healthy")
        claim(status.code == 0, "status with --certs", status)
        demo.environment["COTERIE_CERTS"] = str(client)
        claim(demo.coterie("keyspace", "list", *at).code == 0, "and by COTERIE_CERTS")
        del demo.environment["COTERIE_CERTS"]
        for path in demo.authority.rglob("*.key"):
            claim(path.stat().st_mode & 0o077 == 0, f"{path} is its user's alone", oct(path.stat().st_mode))
        # Nodes come and go as ever.
        claim(demo.coterie("fault", "kill", "n3").code == 0, "n3 is killed")
        claim(demo.coterie("node", "add").code == 0, "n4 joins")
        claim(demo.coterie("fault", "restart", "n3").code == 0, "n3 comes back")
        wait_for("all are well", lambda: demo.coterie("status").code == 0, evidence=lambda: demo.coterie("status"))
        everybody_else_is_refused(demo)


def everybody_else_is_refused(demo):
    n1 = demo.nodes["n1"]["address"]
    # Plain text: each protocol's client is told what is missing.
    plain = run("curl", "-s", f"http://{n1}:7070/status")
    claim("COT-3009" in plain.out and "--cacert" in plain.out, "curl hears why", plain)
    claim("COT-3009" in run("redis-cli", "-h", n1, "PING").out, "redis-cli hears why")
    put = run("etcdctl", f"--endpoints={n1}:2379", "put", "k", "v",
              environment=demo.environment)
    claim(put.code != 0 and "COT-3009" in put.err, "etcdctl hears why", put)
    status = demo.coterie("status", "--endpoints", f"{n1}:7070")
    claim(status.code == 3 and "COT-3009" in status.err and "--certs" in status.err, "status says why", status)
    # No certificate, one that has expired, another authority's.
    nobody = demo.curl("n1", "/status", "--cacert", demo.client / "ca.crt")
    claim(nobody.code != 0 and nobody.out == "", "without a certificate nobody is served", nobody)
    demo.issue("old", "--client", "--valid-for", "1s")
    time.sleep(2)
    expired = demo.curl("n1", "/status", certs=demo.authority / "old")
    claim(expired.code != 0 and expired.out == "", "an expired one is refused", expired)
    late = demo.coterie("status", "--endpoints", f"{n1}:7070", "--certs", demo.authority / "old")
    claim(late.code != 0 and "expired" in late.err, "and the command says that it is expired", late)
    with tempfile.TemporaryDirectory() as home:
        theirs = Path(home) / "theirs"
        claim(run(BINARY, "cert", "init", "--dir", theirs, "--name", "theirs").code == 0, "another authority")
        claim(run(BINARY, "cert", "issue", "--dir", theirs, "mallory", "--client").code == 0, "and its client")
        (theirs / "mallory" / "ca.crt").write_text((demo.client / "ca.crt").read_text())
        foreign = demo.coterie("status", "--endpoints", f"{n1}:7070", "--certs", theirs / "mallory")
        claim(foreign.code == 3 and "another authority" in foreign.err, "is refused with the reason", foreign)
    # One that was revoked: refused from then on, at every node.
    demo.issue("gone", "--client")
    gone = demo.authority / "gone"
    claim(demo.curl("n2", "/healthz", certs=gone).out == "ok\n", "a certificate is good")
    revoked = demo.coterie("cert", "revoke", "gone")
    claim(revoked.code == 0, "until it is revoked", revoked)
    for name in ("n1", "n2"):
        wait_for(f"{name} refuses it", lambda name=name: demo.curl(name, "/healthz", certs=gone).code != 0)
    # A client's certificate does not make a node.
    try:
        demo.shown("n1", port=7071)
        with_it = "it was let in"
    except OSError as refused:
        with_it = str(refused)
    log = lambda: (demo.directory / "n1.log").read_text()
    wait_for("n1 says whom it refused, and why", lambda: all(
        text in log() for text in ('"client", is a client\'s', "is of another authority", "has expired")),
        evidence=lambda: (with_it, log()[-3000:]))
    audit = lambda: (demo.directory / "n1" / "audit.log").read_text()
    wait_for("its audit log has them, too", lambda: all(text in audit() for text in ("another authority", "has expired")),
             evidence=lambda: audit()[-3000:])


def certificates_are_replaced_under_load():
    """Three times in 12 s; or every 10 s for as long as ROTATION_SECONDS says."""
    seconds = int(os.environ.get("ROTATION_SECONDS", "12"))
    rounds, pause = (3, 0) if seconds == 12 else (seconds // 10 - 1, 10)
    with TlsCluster() as demo:
        load = subprocess.Popen(
            [BINARY, "bench", "etcd", "--endpoints", demo.endpoint(), "--certs", demo.client, "--clients", "6",
             "--inflight", "6", "--seconds", str(seconds), "--output", "json"], stdout=subprocess.PIPE, text=True)
        try:
            for round_ in range(rounds):
                began = time.monotonic()
                before = {name: demo.shown(name)["serialNumber"] for name in demo.nodes}
                for name in demo.nodes:
                    demo.issue(name)
                demo.issue("client")
                wait_for("every node shows its new certificate", lambda: all(
                    demo.shown(name)["serialNumber"] != before[name] for name in demo.nodes))
                put = run("etcdctl", *flags(demo.client), f"--endpoints={demo.endpoint()}", "put", "round", round_,
                          environment=demo.environment)
                claim(put.code == 0, "new connections are served", put)
                time.sleep(max(0, pause - (time.monotonic() - began)))
        finally:
            report = json.loads(load.communicate(timeout=seconds + 300)[0])
        claim(report["calls"] > 0 and report["errors"] == 0 and report["reconnects"] == 0,
              "no request failed, and no connection ended", report)
        print(f"        {report['calls']} requests while all certificates were replaced {rounds} times", flush=True)


def listening_beyond_the_machine_is_for_who_knows_its_clients():
    with tempfile.TemporaryDirectory() as home:
        beyond = ["--data-dir", f"{home}/d", "--etcd-listen", "0.0.0.0:2379", "--show-config"]
        start = lambda *words: run(BINARY, "start", *beyond, *words)
        claim(start().code == 1 and "--certs" in start().err, "not without certificates", start())
        claim(start("--insecure").code == 0, "but if somebody says so", start("--insecure"))
        claim(start("--certs", home).code == 0, "with certificates", start("--certs", home))
        asked = start("--certs", home, "--client-certificates", "none")
        claim(asked.code == 0, "which clients need not have", asked)
        plain = start("--certs", home, "--tls", "optional")
        claim(plain.code == 1 and "--insecure" in plain.err, "but not with plain text beside them", plain)
        missing = run(BINARY, "start", "--data-dir", f"{home}/d", "--certs", f"{home}/none")
        claim(missing.code == 1 and "none/ca.crt" in missing.err and "coterie cert issue" in missing.err,
              "files that are missing are named", missing)
        claim(not (Path(home) / "d").exists(), "before anything is touched")


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    main(listening_beyond_the_machine_is_for_who_knows_its_clients, clients_of_all_doors_are_served,
         certificates_are_replaced_under_load)
