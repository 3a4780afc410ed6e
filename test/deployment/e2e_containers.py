#!/usr/bin/env python3
"""The image's configuration and the Compose file, without a container engine. Their commands, variables, users, ports and probes
are run on machines in network namespaces. Machines 1 to 3 stand for the containers, and machine 4 for the host."""

import json
import re
import shlex
from pathlib import Path

import yaml

from demo_cluster import BINARY, claim, main, skip
from deployment.machines import Machines

SOURCE = Path(__file__).resolve().parents[2]
NODES, HOST = (1, 2, 3), 4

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


class Image:
    """The image's configuration. Its files are replaced by a copy of the binary; package.py runs the real layers."""

    def __init__(self):
        config = json.loads((SOURCE / "tools/package/image.json").read_text())
        self.environment = dict(pair.split("=", 1) for pair in config["Env"] if not pair.startswith("PATH="))
        self.command, self.health = config["Entrypoint"] + config["Cmd"], shlex.join(config["Healthcheck"]["Test"][1:])
        self.user, [self.volume], self.ports = config["User"], config["Volumes"], set(config["ExposedPorts"])

    def start(self, machines, number, environment):
        machines.install(number, BINARY)
        machines.run(number, f"install -d {self.volume}; chown {self.user} {self.volume}")
        return self.restart(machines, number, environment)

    def restart(self, machines, number, environment):
        return machines.start(number, self.command, {**self.environment, **environment}, self.user)

    def exec(self, machines, number, environment, script):
        variables = [f"{name}={value}" for name, value in {**self.environment, **environment}.items()]
        return machines.run(number, f"env {shlex.join(variables)} {script}")


def one_container():
    image = Image()
    words = shlex.split(re.search("^docker run .*", (SOURCE / "docs/start/install.md").read_text(), re.M)[0])
    environment = dict(words[i + 1].split("=") for i, word in enumerate(words) if word == "-e")
    with Machines(1) as machines:
        refused = image.start(machines, 1, {})
        claim(refused.process.wait(120) == 1 and "without TLS" in refused.output(), "it is not open by accident", refused.output())
        image.restart(machines, 1, environment).waits_for("node: serving", "the node starts")
        machines.succeeds(1, image.health, "ok")
        listening = {
            port + suffix
            for flag, suffix in (("t", "/tcp"), ("u", "/udp"))
            for port in re.findall(r":(\d+) ", machines.run(1, f"ss -Hln{flag}"))
        }
        claim(listening == image.ports, "the exposed ports are those that it listens on", listening)
        brokers = machines.client("kcat", "-b", "10.0.0.1", "-m", "60", "-L")
        claim("broker 1 at 127.0.0.1:9092" in brokers.out, "it advertises the address of a published port", brokers)


def compose():
    image, file = Image(), yaml.safe_load((SOURCE / "deploy/compose.yaml").read_text())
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
            machines.succeeds(number, "curl -fsS 'http://127.0.0.1:7073/readyz?caught_up=1'", "ok")
        image.exec(machines, 1, services[1]["environment"], "coterie status --wait healthy")

        machines.succeeds(HOST, "kcat -b 127.0.0.1 -m 60 -L", *(f"at 127.0.0.1:{port}" for port in (9092, 19092, 29092)))
        machines.succeeds(HOST, "echo hello | kcat -b 127.0.0.1:19092 -P -t t && kcat -b 127.0.0.1:29092 -C -t t -c 1", "hello")
        machines.succeeds(
            HOST, "etcdctl endpoint health --cluster 2>&1", *(f"http://127.0.0.1:{port} is healthy" for port in (2379, 12379, 22379))
        )
        create = """-H 'x-amz-target: AmazonSQS.CreateQueue' -H 'content-type: application/x-amz-json-1.0' -d '{"QueueName": "jobs"}'"""
        machines.succeeds(HOST, f"curl -fsS {create} 127.0.0.1:17072", "http://127.0.0.1:17072/")
        machines.succeeds(HOST, "redis-cli -p 26379 ping", "PONG")


def the_dockerfile_and_the_manifest_match_the_image():
    image, dockerfile = Image(), (SOURCE / "deploy/Dockerfile").read_text()
    exposed = {port if "/" in port else f"{port}/tcp" for port in re.search("^EXPOSE (.*)", dockerfile, re.M)[1].split()}
    claim(exposed == image.ports and f"USER {image.user}\n" in dockerfile, "the Dockerfile has its ports and user", exposed)
    settings = [f"{name}={value}" for name, value in image.environment.items() if name.startswith("COTERIE_")]
    claim(all(setting in dockerfile for setting in settings), "and its settings", settings)
    [nodes] = [item for item in yaml.safe_load_all((SOURCE / "deploy/kubernetes.yaml").read_text()) if item["kind"] == "StatefulSet"]
    [container] = nodes["spec"]["template"]["spec"]["containers"]
    ports = {f"{port['containerPort']}/{port.get('protocol', 'TCP').lower()}" for port in container["ports"]}
    claim(ports == image.ports, "the manifest has its ports", ports)


if __name__ == "__main__":
    if Machines.can():
        main(one_container, compose, the_dockerfile_and_the_manifest_match_the_image)
    else:
        skip("the containers, which need root, network namespaces and overlay mounts")
