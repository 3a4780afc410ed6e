#!/usr/bin/env python3
"""The packaged Helm chart: lint, schemas, and its rendered pods as a cluster that runs from the release's image."""

import contextlib
import functools
import json
import os
import re
import shutil
import sys
import tempfile
from pathlib import Path

import yaml

from demo_cluster import AT_END, BINARY, claim, main, run, skip, wait_for
from deployment.kubernetes_model import NAMESPACE, Cluster
from deployment.machines import Machines
from deployment.oci_image import UnpackedImage
from deployment.package import build
from software import fetched

PACKAGES = BINARY.parent / "helm_peers"
sys.path.insert(0, str(PACKAGES / "python/lib"))
os.environ["PATH"] = f"{PACKAGES}/conda/env/bin:{os.environ['PATH']}"
HOME = Path(AT_END.enter_context(tempfile.TemporaryDirectory(prefix="coterie-helm-")))
os.environ.update(KUBECONFIG=os.devnull, HELM_CACHE_HOME=str(HOME), HELM_CONFIG_HOME=str(HOME), HELM_DATA_HOME=str(HOME))

SMALL = {"settings": {"memory": "256MiB", "reactors": 1, "snapshot_every_entries": 2000000}}
OWN_CERTIFICATES = {"nodeVolume": {"secret": {"secretName": "node", "defaultMode": 0o440}}, "adminSecret": "admin"}
INTEGRATIONS = {
    "encryption": {"keySecret": "key"},
    "oidc": {"issuer": "http://127.0.0.1:4318", "clientId": "db", "clientSecret": "oidc", "extraArgs": ["--user-claim", "email"]},
    "tracing": {"endpoint": "http://127.0.0.1:4318", "sampleRatio": 1, "headersSecret": "headers"},
}
EVERYTHING = {
    "nodes": 7,
    "image": {"repository": "team/coterie", "tag": "1.0", "pullSecrets": [{"name": "pull"}]},
    "storage": {"size": "1Ti", "className": "fast"},
    "topology": {"zones": True, "dataCenterLabel": "topology.kubernetes.io/region"},
    "tls": {"caSecret": "ca", "extraHosts": ["db.example.com"], "clientCertificates": "required"},
    "auth": {"rootPasswordSecret": "root"},
    **INTEGRATIONS,
    "settings": {"log_format": "json", "cluster": "a: \"b\" #c"},
    "service": {"type": "LoadBalancer", "annotations": {"a": "1"}},
    "serviceMonitor": {"enabled": True, "labels": {"release": "1"}, "clientSecret": "prometheus"},
    "updateStrategy": "OnDelete",
    "podLabels": {"team": "true"},
    "podAnnotations": {"a": "1"},
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "database", "operator": "Exists"}],
    "affinity": {"nodeAffinity": {}},
    "extraEnv": [{"name": "AWS_REGION", "value": "eu-west-1"}],
    "extraEnvFrom": [{"secretRef": {"name": "aws"}}],
    "extraVolumes": [{"name": "backups", "persistentVolumeClaim": {"claimName": "backups"}}],
    "extraVolumeMounts": [{"name": "backups", "mountPath": "/backups"}],
}
CHECK_MONITOR = """import { ServiceMonitor } from "@kubernetes-models/prometheus-operator/monitoring.coreos.com/v1/ServiceMonitor";
new ServiceMonitor(JSON.parse(process.argv[1])).validate();"""
# Also an OpenID Connect provider, whose one document is both its configuration and its key set.
COLLECTOR = """import http.server, json
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        url, key = "http://127.0.0.1:4318", {"kty": "OKP", "crv": "Ed25519", "x": "A" * 43}
        body = json.dumps({"issuer": url, "jwks_uri": url + "/keys", "keys": [key]}).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
    def do_POST(self):
        print(self.path, self.headers["Authorization"])
        self.send_error(503)
server = http.server.HTTPServer(("127.0.0.1", 4318), Handler)
print("listening")
server.serve_forever()"""
# Prints the response to KurrentDB's gossip request, whose strings are readable in protobuf.
GOSSIP = (
    "head -c 5 /dev/zero | curl -fsS --data-binary @- -H 'content-type: application/grpc' -H 'te: trailers' "
    "--cacert ca.crt -u root:{} https://coterie:2113/event_store.client.gossip.Gossip/Read | tr -cd '[:print:]'"
)


@functools.cache
def chart():
    return build("chart", HOME)


@functools.cache
def image():
    return UnpackedImage(build("image", HOME), HOME / "image")


def helm(command, values):
    words = ["lint", "--strict"] if command == "lint" else ["template", "db", "--namespace", NAMESPACE]
    return run("helm", *words, chart(), "--values", "-", stdin=json.dumps(values))


def rendered(values):
    done = helm("template", values)
    claim(done.code == 0, "Helm renders the chart", done)
    return [item for item in yaml.load_all(done.out, yaml.CSafeLoader) if item]


def lint_and_schemas():
    import kubernetes_validate

    checked = set()
    monitored = {"serviceMonitor": {"enabled": True}}
    for values in (monitored, EVERYTHING, {"nodes": 1, "insecure": True, **monitored}, {"tls": OWN_CERTIFICATES, **monitored}):
        done = helm("lint", values)
        claim(done.code == 0, "the chart passes helm lint", done)
        for item in rendered(values):
            if item["kind"] == "ServiceMonitor":
                script = ("node", "--input-type=module", "--eval", CHECK_MONITOR, json.dumps(item))
                done = run("env", "-C", PACKAGES / "javascript", *script)
                claim(done.code == 0, "the ServiceMonitor fits the Prometheus Operator's schema", done)
            elif (text := re.sub(r"db-coterie-\d+", "", json.dumps(item))) not in checked:
                checked.add(text)
                for version in ("1.27", "1.37") if values is EVERYTHING else ("1.37",):
                    kubernetes_validate.validate(item, version, strict=True)
    with contextlib.suppress(kubernetes_validate.ValidationError):
        kubernetes_validate.validate({"apiVersion": "v1", "kind": "Service", "spec": {"port": 1}}, "1.37", strict=True)
        claim(False, "the schemas refuse an unknown field")


def bad_values_are_refused():
    for values, reason in (
        ({"nodes": 0}, "nodes"),
        ({"replicas": 5}, "replicas"),
        ({"settings": {"members": "1/n1/n1:7071"}}, "members"),
        ({"oidc": INTEGRATIONS["oidc"], "insecure": True}, "oidc.issuer"),
        ({"tls": {"nodeVolume": {"emptyDir": {}}}}, "tls.adminSecret"),
        ({"serviceMonitor": {"enabled": True}, "auth": {"enabled": False}}, "serviceMonitor.clientSecret"),
    ):
        done = helm("template", values)
        claim(done.code != 0 and reason in done.err, f"{values} is refused", done)


def scaling_changes_no_pod():
    few, many = ({(item["kind"], item["metadata"]["name"]): item for item in rendered({"nodes": nodes})} for nodes in (1, 200))
    claim(("Service", "db-coterie-199") in many and many["StatefulSet", "db-coterie"]["spec"]["replicas"] == 200, "there are 200 nodes")
    templates = [objects["StatefulSet", "db-coterie"]["spec"]["template"] for objects in (few, many)]
    claim(templates[0] == templates[1], "the pod template is the same", *templates)


class Release(Cluster):
    """With a client on the last machine."""

    def __init__(self, machines, values):
        super().__init__(machines, image(), chart(), "coterie")
        self.values, self.client = {**SMALL, **values}, machines.count
        machines.install(self.client, BINARY)
        self.client_home = machines.root(self.client) / "root"

    def change(self, **values):
        self.values |= values
        failure = self.upgrade(self.values)
        claim(failure is None, f"the upgrade to {values} succeeds", failure)

    def as_root(self, *words):
        """A command in a pod, as in the chart's notes."""
        password = self.secret("coterie-root", "password")
        done = self.pods[1].exec("env", f"COTERIE_PASSWORD={password}", "coterie", *words, "--user", "root")
        claim(done.code == 0, f"coterie {words} succeeds", done)
        return done

    def members(self):
        return {node["name"]: node for node in self.as_root("node", "list", "--output", "json").json()}

    def is_healthy_with(self, count):
        self.as_root("status", "--wait", "healthy", "--timeout", "5m")
        members = self.members()
        claim(set(members) == {f"coterie-{i}" for i in range(count)}, f"the cluster has {count} nodes", members)

    def shell(self, script, *expected):
        self.machines.succeeds(self.client, script, *expected)


def clients_use_a_password(release, password):
    kafka = "-X security.protocol=SASL_SSL -X ssl.ca.location=ca.crt -X sasl.mechanism=SCRAM-SHA-256 -X sasl.username=root"
    hosts = [f"coterie-{i}.{NAMESPACE}.svc" for i in range(3)]
    for script, expected in (
        ("etcdctl --endpoints https://coterie:2379 --cacert ca.crt --user root:{} member list", [f"https://{host}:2379" for host in hosts]),
        ("redis-cli -h coterie --tls --cacert ca.crt --user root --pass {} ping", ["PONG"]),
        ("psql 'host=coterie user=root password={} dbname=postgres sslmode=verify-full sslrootcert=ca.crt' -Atc 'SELECT 6 * 7'", ["42"]),
        (f"kcat -b coterie -m 60 -L {kafka} -X sasl.password={{}}", [f"{host}:9092" for host in hosts]),
        ("curl -fsS --cacert ca.crt -u root:{} -X PUT https://coterie:7072/v1/queues/jobs && echo created", ["created"]),
        (GOSSIP, hosts),
        ("COTERIE_PASSWORD={} coterie status --wait healthy --endpoints coterie:7070 --certs . --user root", ["coterie-2"]),
    ):
        release.shell(script.format(password), *expected)
    anonymous = release.machines.attempt(release.client, "redis-cli -h coterie --tls --cacert ca.crt get k")
    claim("NOAUTH" in anonymous.out, "a password is needed", anonymous)


def each_node_has_its_own_certificate(release):
    keys = set()
    for i, pod in release.pods.items():
        address = release.members()[pod.name]["doors"]["cql"]
        claim(address == f"10.0.0.{100 + i}:9042", "Cassandra drivers get the Service's address", address)
        shown = f"openssl s_client -connect {address} -CAfile ca.crt -verify_ip 10.0.0.{100 + i} -verify_return_error </dev/null"
        release.shell(shown, f"CN = {pod.name}")
        renewals = [container.output() for name, container in pod.running.items() if name != "coterie"]
        claim(renewals == [""], "the certificate is not replaced while the node starts", renewals)
        keys.add(pod.exec("sh", "-c", 'cat "$COTERIE_CERTS/tls.key"').out)
        found = pod.exec("grep", "-rlsF", release.secret("coterie-ca", "ca.key").splitlines()[2], "/etc/coterie", "/run/coterie")
        claim(found.out == "" and pod.exec("cat", "/run/coterie/certs/ca.key").code != 0, "the node cannot read the CA's key", found)
    claim(len(keys) == len(release.pods), "the keys differ")


def prometheus_can_scrape(release):
    monitor = release.objects["ServiceMonitor", "coterie"]["spec"]
    [endpoint], wanted = monitor["endpoints"], monitor["selector"]["matchLabels"].items()
    [service] = [item for (kind, _), item in release.objects.items() if kind == "Service" and wanted <= item["metadata"]["labels"].items()]
    port = next(port["port"] for port in service["spec"]["ports"] if port["name"] == endpoint["port"])
    name, ca = endpoint["tlsConfig"]["serverName"], endpoint["tlsConfig"]["ca"]["secret"]
    (release.client_home / "scrape.crt").write_text(release.secret(ca["name"], ca["key"]))
    claim(release.selected(service["spec"]["selector"]) == [0, 1, 2], "every pod is a target")
    for number in (1, 2, 3):
        url = f"{endpoint['scheme']}://{name}:{port}{endpoint['path']}"
        release.shell(f"curl -fsS --cacert scrape.crt --resolve {name}:{port}:10.0.0.{number} {url}", "coterie_build_info")


def scaling_down_drains(release):
    refused = release.upgrade({**release.values, "nodes": 2})
    claim(refused is not None and "replicas" in refused.err, "too few nodes for the replicas are refused", refused)
    claim(not any(node["draining"] for node in release.members().values()) and len(release.pods) == 3, "and nothing changes")

    first = [pod.running["coterie"] for pod in release.pods.values()]
    release.change(nodes=5)
    wait_for("the new nodes get replicas", lambda: all(node["replicas"] > 1 for node in release.members().values()))
    release.is_healthy_with(5)
    failure = release.run_hooks(release.render({**release.values, "nodes": 3}), "pre-upgrade")
    claim(failure is None, "the hook drains two nodes", failure)
    release.is_healthy_with(3)
    for ordinal in (3, 4):
        drained = release.pods[ordinal]
        claim(drained.running["coterie"].process.wait(120) == 9, "a drained node stops")
        claim(drained.start_container().process.wait(120) == 9, "and does not join again when its container restarts")
    release.change(nodes=3)
    claim(all(node.process.poll() is None for node in first), "scaling has restarted no node")


def a_lost_volume_founds_no_second_cluster(release):
    release.change(nodes=4)  # on the volume of a drained node
    release.is_healthy_with(4)
    release.pods[0].stop()
    del release.claims["coterie-0"]
    empty = release.start_pod(0).running["coterie"]
    claim(empty.process.wait(120) != 0 and "another node named" in empty.output(), "the empty node is refused", empty.output())
    release.as_root("node", "remove", "coterie-0")
    release.start_pod(0).waits_until("readinessProbe")
    release.is_healthy_with(4)


def a_secure_cluster_in_three_zones():
    with Machines(6) as machines:
        release = Release(machines, {"topology": {"zones": True}, "serviceMonitor": {"enabled": True}})
        release.apply(release.render(release.values))
        release.label_machine(1, {"kubernetes.io/hostname": "machine-1"})
        failure = release.new_pod(0).start()
        claim(failure is not None and "has no label topology.kubernetes.io/zone" in failure.err, "a pod needs its zone", failure)
        for number, zone in enumerate("abcab", 1):
            release.label_machine(number, {"topology.kubernetes.io/zone": f"zone-{zone}"})
        release.change()
        zones = ["zone-a", "zone-b", "zone-c"]
        wait_for("zones are failure domains", lambda: [node["failure_domain"] for node in release.members().values()] == zones)
        release.is_healthy_with(3)

        secrets = (("coterie-ca", "ca.crt"), ("coterie-root", "password"))
        ca, password = (release.secret(*each) for each in secrets)
        (release.client_home / "ca.crt").write_text(ca)
        clients_use_a_password(release, password)
        each_node_has_its_own_certificate(release)
        prometheus_can_scrape(release)
        psql = f"psql 'host=coterie-1 user=root password={password} dbname=postgres sslmode=verify-full sslrootcert=ca.crt' -Atc "
        release.shell(psql + "'CREATE TABLE IF NOT EXISTS t AS SELECT generate_series(1, 1000) AS n'")
        release.as_root("keyspace", "create", "spread", "--replication", "leaderless", "--shards", "8")

        scaling_down_drains(release)
        a_lost_volume_founds_no_second_cluster(release)
        release.change(settings={**SMALL["settings"], "slow_operation": "2s"})  # restarts founders and nodes that joined
        release.is_healthy_with(4)
        release.shell(psql + "'SELECT sum(n) FROM t'", "500500")
        claim([release.secret(*each) for each in secrets] == [ca, password], "upgrades keep the CA and the password")


def one_node_grows_to_three():
    with Machines(4) as machines:
        release = Release(machines, {"nodes": 1, "insecure": True})
        release.change()
        release.shell("redis-cli -h coterie set greeting hello", "OK")
        release.start_pod(0).waits_until("readinessProbe")
        release.change(nodes=3)
        release.shell("coterie status --wait healthy --endpoints coterie:7070", "3 nodes", "redis (raft): can lose 1 more node")

        for ordinal in (0, 1):
            claim(release.pods[ordinal].stop() == [0], "a pod stops cleanly")
        release.pods[2].waits_until("readinessProbe", "503")
        claim(release.pods[2].probe("livenessProbe") == "200", "a node without a quorum is alive")
        failure = release.run_hooks(release.render(release.values), "pre-upgrade")
        claim(failure is None, "an upgrade that removes no node needs no quorum", failure)
        release.start_pod(0)
        release.pods[2].waits_until("readinessProbe")
        release.shell("redis-cli -h coterie-2 get greeting", "hello")


def it_grows_while_pod_0_restarts():
    with Machines(4) as machines:
        release = Release(machines, {"nodes": 1, "insecure": True})
        release.change()
        release.pods[0].stop()
        release.apply(release.render({**release.values, "nodes": 3}))
        new = [release.start_pod(ordinal) for ordinal in (1, 2)]
        for pod in new:
            pod.waits_until("livenessProbe")
        release.start_pod(0).waits_until("readinessProbe")
        for pod in new:
            claim(pod.running["coterie"].process.wait(120) != 0, "a new node is refused as a founder")
        for pod in new:
            pod.start_container()
            pod.waits_until("readinessProbe")
        release.shell("coterie status --wait healthy --endpoints coterie:7070", "3 nodes")


def clients_without_a_certificate_are_refused(release):
    for script in (
        "curl -s --cacert ca.crt https://coterie:7070/status",
        "curl -s --cacert ca.crt https://coterie:2379/version",
        "curl -s --cacert ca.crt https://coterie:7072/v1/queues",
        "curl -s --cacert ca.crt https://coterie:2113/",
        "redis-cli -h coterie --tls --cacert ca.crt ping",
        "psql 'host=coterie user=root sslmode=require' -c ''",
        "coterie user list --endpoints coterie:7070 --certs .",
    ):
        done = release.machines.attempt(release.client, script)
        claim("certificate is required until authentication is enabled" in done.out + done.err, f"refused: {script}", done)
    kafka = release.machines.attempt(release.client, "kcat -b coterie -m 1 -L -X security.protocol=SSL -X ssl.ca.location=ca.crt")
    claim(kafka.code != 0, "Kafka's clients too", kafka)


def own_certificates_and_password():
    with Machines(2) as machines:
        release = Release(machines, {"nodes": 1, "tls": OWN_CERTIFICATES, "auth": {"enabled": False}})
        issue = "coterie cert issue --dir ca"
        machines.run(2, f"coterie cert init --dir ca; {issue} root --client; {issue} node coterie coterie-0.{NAMESPACE}.svc")
        shutil.copy(release.client_home / "ca/ca.crt", release.client_home)
        for secret, holder in (("node", "node"), ("admin", "root")):
            release.create_secret(secret, {path.name: path.read_bytes() for path in (release.client_home / "ca" / holder).iterdir()})
        release.create_secret("root", {"password": b"secret"})
        release.change()
        clients_without_a_certificate_are_refused(release)
        release.change(auth={"rootPasswordSecret": "root"})

        # One connection logs in, waits until authentication is off, and would then have full access.
        disable = "coterie auth disable --endpoints coterie:7070 --certs ca/root >&2"
        session = machines.attempt(
            2,
            f"mkfifo replies; (echo AUTH root secret; read -r first <&3; echo $first >&2; {disable}; "
            "echo PING; cat <&3 >&2) 3<replies | openssl s_client -quiet -connect coterie:6379 >replies",
        )
        claim("+OK" in session.err and "PONG" not in session.err, "disabling authentication ends such connections", session)
        clients_without_a_certificate_are_refused(release)


def optional_features():
    """Encryption at rest, traces and single sign-on, with the operator's CA and mTLS."""
    with Machines(2) as machines:
        release = Release(machines, {"nodes": 1, "tls": {"caSecret": "own-ca", "clientCertificates": "required"}, **INTEGRATIONS})
        machines.run(2, "coterie cert init --dir ca; coterie cert issue --dir ca root --client")
        release.create_secret("own-ca", {name: (release.client_home / "ca" / name).read_bytes() for name in ("ca.crt", "ca.key")})
        release.create_secret("key", {"key": os.urandom(32).hex().encode()})
        release.create_secret("oidc", {"secret": b"secret"})
        release.create_secret("headers", {"headers": b"Authorization: Bearer collector"})
        collector = machines.start(1, ["/usr/bin/python3", "-uc", COLLECTOR])
        collector.waits_for("listening", "the collector starts")
        release.change()
        root = "--endpoints coterie:7070 --certs ca/root"
        release.shell(f"coterie auth oidc show {root}", INTEGRATIONS["oidc"]["issuer"], "email")
        curl = "curl -fsS --cacert ca/ca.crt --cert ca/root/tls.crt --key ca/root/tls.key"
        release.shell(f"{curl} https://coterie:7070/metrics", "coterie_encryption_complete 1")
        release.shell("redis-cli -h coterie --tls --cacert ca/ca.crt --cert ca/root/tls.crt --key ca/root/tls.key set k v", "OK")
        collector.waits_for("/v1/traces Bearer collector", "spans reach the collector")


if __name__ == "__main__":
    if len(fetched(["conda", "javascript", "python"], PACKAGES)) < 3:
        sys.exit(0)
    clusters = (a_secure_cluster_in_three_zones, one_node_grows_to_three, own_certificates_and_password, optional_features)
    clusters += (it_grows_while_pod_0_restarts,)
    if not Machines.can():
        skip("the chart's clusters, which need root, network namespaces and overlay mounts")
        clusters = ()
    main(lint_and_schemas, bad_values_are_refused, scaling_changes_no_pod, *clusters)
