#!/usr/bin/env python3
"""The files in deploy/, without a container engine. Their commands, variables, users, ports and probes are read from the files
and run on machines in network namespaces. Machines 1 to 3 stand for the containers, machine 4 for the host or a client's pod."""

import json
import re
import shlex
import shutil
from pathlib import Path

import yaml

from demo_cluster import BINARY, claim, main, skip, wait_for
from machines import Machines

DEPLOY = Path(__file__).parent.parent / "deploy"
NODES, HOST = (1, 2, 3), 4
NAMESPACE = "default"

# Publishes ports as a container engine's proxy does. Each argument is HOST:PORT:HOST:PORT.
PROXY = """
import asyncio, sys
async def copy(reader, writer):
    try:
        while data := await reader.read(65536):
            writer.write(data)
    finally:
        writer.close()
async def publish(host, port, *target):
    async def forward(reader, writer):
        back, forth = await asyncio.open_connection(*target)
        await asyncio.gather(copy(reader, forth), copy(back, writer), return_exceptions=True)
    return await asyncio.start_server(forward, host, port)
async def main():
    servers = [await publish(*argument.split(":")) for argument in sys.argv[1:]]
    print("ready", flush=True)
    await servers[0].serve_forever()
asyncio.run(main())
"""

# Prints the response to KurrentDB's gossip request, whose strings are readable in protobuf.
GOSSIP = (
    "head -c 5 /dev/zero | curl -fsS --data-binary @- -H 'content-type: application/grpc' -H 'te: trailers' "
    "{} {}/event_store.client.gossip.Gossip/Read | tr -cd '[:print:]'"
)


class Image:
    """What the Dockerfile says. Its package installation is replaced by a copy of the binary; package.py tests the package."""

    def __init__(self):
        lines = (DEPLOY / "Dockerfile").read_text().replace("\\\n", " ").splitlines()
        steps = [line.split(None, 1) for line in lines if line and not line.startswith("#")]
        last = dict(steps)
        self.setup = [script for word, script in steps if word == "RUN" and "apt-get" not in script]
        self.environment = dict(pair.split("=", 1) for pair in shlex.split(last["ENV"]))
        self.command = json.loads(last["ENTRYPOINT"]) + json.loads(last["CMD"])
        self.health = shlex.join(json.loads(last["HEALTHCHECK"].split("CMD", 1)[1]))
        self.user, self.volume, self.ports = last["USER"], last["VOLUME"], set(last["EXPOSE"].split())

    def start(self, machines, number, environment):
        machines.install(number, BINARY)
        machines.run(number, "\n".join([*self.setup, f"install -d {self.volume}", f"chown {self.user} {self.volume}"]))
        return self.restart(machines, number, environment)

    def restart(self, machines, number, environment):
        return machines.start(number, self.command, {**self.environment, **environment}, self.user)

    def exec(self, machines, number, environment, script):
        variables = [f"{name}={value}" for name, value in {**self.environment, **environment}.items()]
        return machines.run(number, f"env {shlex.join(variables)} {script}")


def commented_commands(name):
    """The indented lines of a file's first comment."""
    return re.findall(r"^#   (\S.*)$", (DEPLOY / name).read_text(), re.M)


def one_container():
    image = Image()
    words = shlex.split(next(line for line in commented_commands("Dockerfile") if line.startswith("docker run")))
    environment = dict(words[i + 1].split("=") for i, word in enumerate(words) if word == "-e")
    with Machines(1) as machines:
        refused = image.start(machines, 1, {})
        claim(refused.process.wait(120) == 1 and "without TLS" in refused.output(), "it is not open by accident", refused.output())
        image.restart(machines, 1, environment).waits_for("node: serving", "the node starts")
        machines.succeeds(1, image.health, "ok")
        listening = {
            port + suffix
            for flag, suffix in (("t", ""), ("u", "/udp"))
            for port in re.findall(r":(\d+) ", machines.run(1, f"ss -Hln{flag}"))
        }
        claim(listening == image.ports, "the exposed ports are those that it listens on", listening)
        brokers = machines.client("kcat", "-b", "10.0.0.1", "-m", "60", "-L")
        claim("broker 1 at 127.0.0.1:9092" in brokers.out, "it advertises the address of a published port", brokers)


def compose():
    image, file = Image(), yaml.safe_load((DEPLOY / "compose.yaml").read_text())
    services = dict(zip(NODES, file["services"].values(), strict=True))
    network, prefix = file["networks"]["default"]["ipam"]["config"][0]["subnet"].rsplit(".0/")
    with Machines(HOST) as machines:
        machines.run(HOST, f"ip address add {network}.1/{prefix} dev eth0")
        published = []
        for number, service in services.items():
            address = service["networks"]["default"]["ipv4_address"]
            machines.run(number, f"ip address add {address}/{prefix} dev eth0")
            published += [f":{address}:".join(ports.rsplit(":", 1)) for ports in service["ports"] if not ports.endswith("/udp")]
            image.start(machines, number, service["environment"])
        machines.start(HOST, ["/usr/bin/python3", "-c", PROXY, *published]).waits_for("ready", "the ports are published")
        for number in NODES:
            machines.succeeds(number, image.health, "ok")
        image.exec(machines, 1, services[1]["environment"], "coterie status --wait healthy")

        machines.succeeds(HOST, "kcat -b 127.0.0.1 -m 60 -L", *(f"at 127.0.0.1:{port}" for port in (9092, 19092, 29092)))
        machines.succeeds(HOST, "echo hello | kcat -b 127.0.0.1:19092 -P -t t && kcat -b 127.0.0.1:29092 -C -t t -c 1", "hello")
        machines.succeeds(
            HOST, "etcdctl endpoint health --cluster 2>&1", *(f"http://127.0.0.1:{port} is healthy" for port in (2379, 12379, 22379))
        )
        create = """-H 'x-amz-target: AmazonSQS.CreateQueue' -H 'content-type: application/x-amz-json-1.0' -d '{"QueueName": "jobs"}'"""
        machines.succeeds(HOST, f"curl -fsS {create} 127.0.0.1:17072", "http://127.0.0.1:17072/")
        machines.succeeds(HOST, "redis-cli -p 26379 ping", "PONG")


class Manifest:
    """What kubernetes.yaml says. A Service's address is a second address of the pod that it selects."""

    def __init__(self):
        objects = list(yaml.safe_load_all((DEPLOY / "kubernetes.yaml").read_text()))
        self.services = {each["metadata"]["name"]: each["spec"] for each in objects if each["kind"] == "Service"}
        self.addresses = {name: f"10.0.0.{100 + i}" for i, name in enumerate(self.services)}
        nodes = next(each for each in objects if each["kind"] == "StatefulSet")
        self.pods = {i + 1: f"{nodes['metadata']['name']}-{i}" for i in range(nodes["spec"]["replicas"])}
        self.container = nodes["spec"]["template"]["spec"]["containers"][0]

    def connect(self, machines):
        for name, service in self.services.items():
            pod = service["selector"].get("statefulset.kubernetes.io/pod-name", self.pods[1])
            number = next(number for number in self.pods if self.pods[number] == pod)
            machines.run(number, f"ip address add {self.addresses[name]}/24 dev eth0")
        hosts = "".join(f"{address} {name}.{NAMESPACE}.svc {name}\n" for name, address in self.addresses.items())
        for number in (*NODES, HOST):
            (machines.root(number) / "etc/hosts").write_text("127.0.0.1 localhost\n" + hosts)

    def environment(self, number):
        variables = {}
        for name, service in self.services.items():  # what the kubelet injects
            prefix, address, first = name.upper().replace("-", "_"), self.addresses[name], service["ports"][0]["port"]
            variables |= {
                f"{prefix}_SERVICE_HOST": address,
                f"{prefix}_SERVICE_PORT": str(first),
                f"{prefix}_PORT": f"tcp://{address}:{first}",
            }
            for port in service["ports"]:
                link = f"{prefix}_PORT_{port['port']}_{port.get('protocol', 'TCP')}"
                variables |= {
                    f"{prefix}_SERVICE_PORT_{port['name'].upper().replace('-', '_')}": str(port["port"]),
                    link: f"tcp://{address}:{port['port']}",
                    f"{link}_PROTO": "tcp",
                    f"{link}_PORT": str(port["port"]),
                    f"{link}_ADDR": address,
                }
        fields = {"metadata.name": self.pods[number], "metadata.namespace": NAMESPACE}
        for each in self.container["env"]:
            value = each["value"] if "value" in each else fields[each["valueFrom"]["fieldRef"]["fieldPath"]]
            variables[each["name"]] = re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], value)
        return variables

    def probe(self, machines, number, kind):
        """The HTTP status that the kubelet would get."""
        request = self.container[kind]["httpGet"]
        port = next(port["containerPort"] for port in self.container["ports"] if port["name"] == request["port"])
        return machines.client("curl", "-so", "/dev/null", "-w", "%{http_code}", f"http://10.0.0.{number}:{port}{request['path']}").out


def clients_with_a_password():
    """For each protocol a command with {} for the password, and what it prints."""
    kafka = (
        "-X security.protocol=SASL_SSL -X ssl.ca.location=ca/ca.crt -X sasl.mechanism=SCRAM-SHA-256 "
        "-X sasl.username=root -X sasl.password={}"
    )
    advertised = [f"coterie-{i}.{NAMESPACE}.svc" for i in range(3)]
    return (
        (
            "etcdctl --endpoints https://coterie:2379 --cacert ca/ca.crt --user root:{} member list",
            [f"https://{host}:2379" for host in advertised],
        ),
        ("redis-cli -h coterie --tls --cacert ca/ca.crt --user root --pass {} ping", ["PONG"]),
        ("psql 'host=coterie user=root password={} dbname=postgres sslmode=verify-full sslrootcert=ca/ca.crt' -Atc 'SELECT 6 * 7'", ["42"]),
        (f"kcat -b coterie -m 60 -L {kafka}", [f"{host}:9092" for host in advertised]),
        ("curl -fsS --cacert ca/ca.crt -u root:{} -X PUT https://coterie:7072/v1/queues/jobs && echo created", ["created"]),
        (GOSSIP.format("--cacert ca/ca.crt -u root:{}", "https://coterie:2113"), advertised),
        ("COTERIE_PASSWORD={} coterie status --wait healthy --endpoints coterie:7070 --certs only-ca --user root", ["coterie-2"]),
    )


def clients_without_a_certificate_are_refused(machines):
    for script in (
        "curl -s --cacert ca/ca.crt https://coterie:7070/status",
        "curl -s --cacert ca/ca.crt https://coterie:2379/version",
        "curl -s --cacert ca/ca.crt https://coterie:7072/v1/queues",
        "curl -s --cacert ca/ca.crt https://coterie:2113/",
        "redis-cli -h coterie --tls --cacert ca/ca.crt ping",
        "psql 'host=coterie user=root sslmode=require' -c ''",
        "coterie user list --endpoints coterie:7070 --certs only-ca",
    ):
        done = machines.attempt(HOST, script)
        claim("certificate is required until authentication is enabled" in done.out + done.err, f"refused: {script}", done)
    kafka = machines.attempt(HOST, "kcat -b coterie -m 1 -L -X security.protocol=SSL -X ssl.ca.location=ca/ca.crt")
    claim(kafka.code != 0, "Kafka's clients too", kafka)


def kubernetes():
    image, manifest, commands = Image(), Manifest(), commented_commands("kubernetes.yaml")
    with Machines(HOST) as machines:
        manifest.connect(machines)
        machines.install(HOST, BINARY)
        machines.run(HOST, "\n".join([*(line for line in commands if line.startswith("coterie ")), "mkdir only-ca; cp ca/ca.crt only-ca"]))
        secret = machines.root(HOST) / "root" / next(line for line in commands if "create secret" in line).split("--from-file=")[1]
        mount = next(each["mountPath"] for each in manifest.container["volumeMounts"] if each["name"] == "certs")
        pods = {}
        for number in NODES:
            shutil.copytree(secret, machines.root(number) / mount.lstrip("/"))
            machines.run(number, f"chown -R {image.user} {mount}; echo secret >root-password")
            pods[number] = image.start(machines, number, manifest.environment(number))
            wait_for(
                "the node is alive", lambda n=number: manifest.probe(machines, n, "livenessProbe") == "200", evidence=pods[number].output
            )
            if number == 1:
                claim(manifest.probe(machines, 1, "readinessProbe") == "503", "but not ready without the others")
        wait_for("all are ready", lambda: all(manifest.probe(machines, number, "readinessProbe") == "200" for number in NODES))
        clients_without_a_certificate_are_refused(machines)

        for line in commands:
            if line.startswith("kubectl exec"):
                image.exec(machines, 1, manifest.environment(1), line.split(" -- ")[1])
        for script, expected in clients_with_a_password():
            machines.succeeds(HOST, script.format("secret"), *expected)
        anonymous = machines.attempt(HOST, "redis-cli -h coterie --tls --cacert ca/ca.crt get k")
        claim("NOAUTH" in anonymous.out, "a password is needed", anonymous)

        # One connection logs in, waits until authentication is off, and would then have full access.
        disable = "COTERIE_PASSWORD=secret coterie auth disable --endpoints coterie:7070 --certs ca/nodes --user root >&2"
        session = machines.attempt(
            HOST,
            f"mkfifo replies; (echo AUTH root secret; read -r first <&3; echo $first >&2; {disable}; "
            "echo PING; cat <&3 >&2) 3<replies | openssl s_client -quiet -connect coterie:6379 >replies",
        )
        claim("+OK" in session.err and "PONG" not in session.err, "disabling authentication ends such connections", session)
        clients_without_a_certificate_are_refused(machines)

        for number in (2, 3):
            pods[number].process.terminate()
            claim(pods[number].process.wait(120) == 0, "a pod stops cleanly", pods[number].output())
        wait_for("a node without a quorum is not ready", lambda: manifest.probe(machines, 1, "readinessProbe") == "503")
        claim(manifest.probe(machines, 1, "livenessProbe") == "200", "but alive")
        image.restart(machines, 2, manifest.environment(2))
        wait_for("a restarted pod brings the quorum back", lambda: manifest.probe(machines, 1, "readinessProbe") == "200")


if __name__ == "__main__":
    if Machines.can():
        main(one_container, compose, kubernetes)
    else:
        skip("the files in deploy/, which need root, network namespaces and overlay mounts")
