#!/usr/bin/env python3
"""The mesh on a cluster with TLS and users."""

import shutil

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from protocols.mesh.mesh_support import Backend, at, dig, mesh, proxy, require_clients, send


def curl(certs, address, path, *words):
    return run(
        "curl",
        "-sS",
        "--cacert",
        certs / "ca.crt",
        "--cert",
        certs / "tls.crt",
        "--key",
        certs / "tls.key",
        *words,
        f"https://{address}{path}",
    )


def no_listener_trusts_a_workload(demo):
    client = demo.directory / "certs/client"
    does(demo, "mesh", "identity", "root", demo.path)
    shutil.copy(client / "ca.crt", demo.path)
    for port in (7070, 8500, 8502, 2379):
        claim(curl(client, at(1, port), "/").code == 0 != curl(demo.path, at(1, port), "/").code, f"port {port} refuses only the workload")


def a_sidecar_works_with_few_grants(demo):
    for user in ("root", "web"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    for access, key in (("read,write", "service/web"), ("write", "identity/web"), ("read,write", "kv/web")):
        does(demo, "user", "grant", "web", access, "coterie-mesh", "--key", key)
    mesh(demo, "register", "vault", at(12, 8080), "--id", "taken")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="web", COTERIE_PASSWORD="secret")
    wait_for("users are required", lambda: mesh(demo, "bootstrap", "web")["node"]["metadata"]["token"])
    Backend(11, "web")
    proxy(demo, "web", "--listen", at(11, 21000), "--app", at(11, 8080), "--http-check", "/health", "--upstream", f"web={at(11, 9001)}")
    wait_for("it calls itself", lambda: send(at(11, 9001)).body == "web")
    claim([one["name"] for one in mesh(demo, "services")["services"]] == ["web"], "other services are hidden")


def the_rest_is_refused(demo):
    for words, lacking in (
        (("register", "web", at(11, 8080), "--tcp-check"), "check/web"),
        (("register", "web", at(11, 1), "--id", "taken"), "service/vault"),
        (("drain", "vault", "taken"), "service/vault"),
        (("delete", "web"), "policy/web"),
        (("rotate-ca",), "admin"),
    ):
        refused = demo.coterie("mesh", *words)
        claim(refused.code == 3 and lacking in refused.err, f"{words} needs {lacking}", refused)
    token = "X-Consul-Token: " + mesh(demo, "bootstrap", "web")["node"]["metadata"]["token"]
    probe = f'"TCP": "{at(11, 8080)}", "Interval": "1s"'
    for method, path, body, expected in (
        ("PUT", "kv/web", "1", "true"),
        ("PUT", "kv/other", "1", "kv/other"),
        ("GET", "kv/other", "", "kv/other"),
        ("DELETE", "kv/web?recurse", "", "prefix"),
        ("GET", "catalog/services", "", '{"web":[]}'),
        ("GET", "health/service/vault", "", "[]"),
        ("PUT", "session/create", "", "session/n1"),
        ("PUT", "txn", '[{"KV": {"Verb": "get-tree"}}]', "prefix"),
        ("PUT", "catalog/deregister", '{"Node": "coterie-mesh"}', "node/"),
        ("PUT", "agent/service/register", f'{{"Name": "web", "Check": {{{probe}}}}}', "check/web"),
        ("PUT", "agent/check/register", f'{{"Name": "c", {probe}}}', "node/n1"),
    ):
        response = curl(demo.directory / "certs/client", at(1, 8500), "/v1/" + path, "-X", method, "-d", body, "-H", token)
        claim(expected in response.out, f"{method} {path} gives {expected}", response)


def a_grant_does_not_cover_stored_records(demo):
    certs = demo.directory / "certs/client"
    login = f"--tls --cacert {certs}/ca.crt --cert {certs}/tls.crt --key {certs}/tls.key -u redis://web:secret@{at(1, 6379)}"
    replies = run("redis-cli", *login.split(), stdin="COTERIE USE coterie-mesh\nEXISTS kv/web\nEXISTS registry/kv/web\n")
    claim(replies.out.split()[:3] == ["OK", "0", "NOPERM"], "Redis cannot reach the record", replies)


def dns_has_the_permissions_of_its_user(demo):
    claim("REFUSED" in dig("web.service.consul"), "without that user, DNS refuses")
    demo.environment.update(COTERIE_USER="root")
    does(demo, "user", "add", "dns", "--no-password")
    does(demo, "user", "grant", "dns", "read", "coterie-mesh", "--key", "service/web")
    wait_for("web is found", lambda: "ANSWER: 1" in dig("+tcp", "web.service.consul"))
    claim("NXDOMAIN" in dig("vault.service.consul"), "vault is not")


require_clients("python")
main(
    no_listener_trusts_a_workload,
    a_sidecar_works_with_few_grants,
    the_rest_is_refused,
    a_grant_does_not_cover_stored_records,
    dns_has_the_permissions_of_its_user,
    cluster=DemoCluster(nodes=1, options=["--tls"]),
)
