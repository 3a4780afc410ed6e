#!/usr/bin/env python3
"""Clients of etcd and Redis in three languages, unmodified, over mutual TLS and as a user who may touch some keys only: they count,
watch, hold leases, lock and are elected while the node that leads is killed. secure_clients/ has a program for each."""

import sys
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, main, run, wait_for
from software import fetched, work_while_a_node_dies

SOURCES = Path(__file__).resolve().parents[1] / "secure_clients"
PACKAGES = BINARY.parent / "secure_clients"
USER, PASSWORD = "app", "pa:ss"

# language: command, environment, sections
PROGRAMS = {
    "python": ([sys.executable, SOURCES / "python_clients.py"],
               {"PYTHONPATH": str(PACKAGES / "python/lib"), "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "python"},
               ["python_etcd3", "redis_py"]),
    "javascript": (["node", "--require", SOURCES.parent / "support/tls_by_address.js", SOURCES / "javascript_client.js"],
                   {"NODE_PATH": str(PACKAGES / "javascript/node_modules")}, ["etcd3"]),
    "go": ([PACKAGES / "go/software"], {}, ["clientv3", "go_redis"]),
}


def does(demo, *words, stdin=""):
    done = demo.coterie(*words, stdin=stdin)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))}", done)


def users(demo):
    """The demo's own certificate is an administrator's, the clients' is nobody's: they come by password."""
    secret = ["--new-password-file", "-"]
    wait_for("every node knows of users", lambda: demo.coterie("user", "add", "root", *secret, stdin="r00t\n").code == 0)
    does(demo, "user", "add", "client", "--no-password")
    does(demo, "user", "grant", "client", "--role", "root")
    does(demo, "user", "add", USER, *secret, stdin=f"{PASSWORD}\n")
    for prefix in ("app/", "/locks/", "election/"):  # where Python's and JavaScript's clients have their locks and elections
        does(demo, "user", "grant", USER, "read,write", "main", "--prefix", prefix)
    does(demo, "cert", "issue", "--dir", demo.directory / "certs", "stranger", "--client")
    does(demo, "auth", "enable")


def clients_work_while_a_leader_dies():
    there = fetched(PROGRAMS, PACKAGES)
    with DemoCluster(options=["--tls"]) as demo:
        users(demo)
        victim = demo.leader()
        # Some clients know one address only.
        nodes = sorted(demo.nodes, key=lambda name: name == victim)
        addresses = ",".join(f"{demo.nodes[name]['address']}:2379" for name in nodes)
        certificates = demo.directory / "certs" / "stranger"
        flags = ["--cacert", certificates / "ca.crt", "--cert", certificates / "tls.crt", "--key", certificates / "tls.key"]

        def serves():
            return run("etcdctl", f"--endpoints={addresses}", *flags, f"--user={USER}:{PASSWORD}", "put", "app/after", "1",
                       environment=demo.environment).code == 0

        work_while_a_node_dies(demo, victim, {language: PROGRAMS[language] for language in there},
                               [addresses, str(certificates), USER, PASSWORD], serves)


if __name__ == "__main__":
    main(clients_work_while_a_leader_dies)
