#!/usr/bin/env python3
"""Jaeger, unmodified and with its own schema, stores spans and finds them while a node dies."""

import json
import os
import subprocess
import time
import urllib.parse
import urllib.request

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, wait_for
from protocols.cql.e2e_cql_clients import cqlsh
from software import fetched

HOME, HOST, TRACES = BINARY.parent / "jaeger/go_tools", f"{NETWORK}.50", 20
PORTS = {
    "admin.http.host-port": 14269,
    "query.http-server.host-port": 16686,
    "query.grpc-server.host-port": 16685,
    "collector.zipkin.host-port": 9411,
    "collector.grpc-server.host-port": 14250,
    "collector.http-server.host-port": 14268,
    "reporter.grpc.host-port": 14250,
    "http-server.host-port": 5778,
    "processor.jaeger-binary.server-host-port": 6832,
    "processor.jaeger-compact.server-host-port": 6831,
    "processor.zipkin-compact.server-host-port": 5775,
}


def create_schema(demo):
    module = run("go", "-C", HOME, "mod", "download", "-json", "github.com/jaegertracing/jaeger").json()["Dir"]
    settings = {"MODE": "prod", "DATACENTER": "datacenter1", "REPLICATION_FACTOR": "3", "KEYSPACE": "jaeger"}
    schema = run("bash", f"{module}/plugin/storage/cassandra/schema/create.sh", environment=settings)
    claim(schema.code == 0, "Jaeger prints its schema", schema)
    (demo.path / "schema.cql").write_text(schema.out)
    cqlsh(demo, "n1", f"SOURCE '{demo.path}/schema.cql'")


def find(**query):
    with urllib.request.urlopen(f"http://{HOST}:16686/api/traces?limit=100&{urllib.parse.urlencode(query)}", timeout=60) as response:
        return {int(trace["traceID"], 16) for trace in json.load(response)["data"]}


def store_and_find(service, first):
    numbers, began = range(first, first + TRACES), int(time.time() * 1e6)
    common = {"localEndpoint": {"serviceName": service}, "annotations": [{"timestamp": began, "value": "begun"}]}
    spans = [
        {
            **common,
            "timestamp": began - n,
            "traceId": f"{n:032x}",
            "id": f"{n:016x}",
            "name": f"op{n % 2}",
            "duration": n * 1000,
            "tags": {"order": f"o{n}"},
        }
        for n in numbers
    ]

    def found():
        # Jaeger drops a span that it cannot store, so the spans are sent until its driver has noticed the dead node.
        request = urllib.request.Request(
            f"http://{HOST}:9411/api/v2/spans", json.dumps(spans).encode(), {"Content-Type": "application/json"}
        )
        urllib.request.urlopen(request, timeout=60).close()
        time.sleep(0.5)
        return (
            find(service=service) == set(numbers)
            and find(service=service, operation="op1") == {n for n in numbers if n % 2}
            and find(service=service, tags=json.dumps({"order": f"o{first}"})) == {first}
            and find(service=service, minDuration=f"{numbers[-3]}.5ms") == set(numbers[-2:])
        )

    wait_for("traces are found by service, operation, tag and duration", found, evidence=lambda: find(service=service))


def spans_are_stored_and_found(demo):
    fetched(["go_tools"], HOME.parent)
    create_schema(demo)
    flags = [f"--{name}={HOST}:{port}" for name, port in PORTS.items()]
    flags += ["--collector.otlp.enabled=false", "--log-level=error", "--cassandra.keyspace=jaeger", "--cassandra.consistency=LOCAL_QUORUM"]
    flags += [f"--cassandra.servers={demo.nodes['n1']['address']}", "--cassandra.connect-timeout=60s", "--cassandra.timeout=60s"]
    environment = {**os.environ, "SPAN_STORAGE_TYPE": "cassandra", "OTEL_TRACES_SAMPLER": "always_off"}
    with subprocess.Popen([HOME / "all-in-one", *flags], env=environment) as jaeger:
        try:
            store_and_find("shop", 100)
            claim(demo.coterie("fault", "kill", "n1").code == 0, "n1 is killed")
            store_and_find("bank", 200)
            claim(len(find(service="shop")) == TRACES, "the earlier traces are still there")
        finally:
            jaeger.kill()


if __name__ == "__main__":
    main(spans_are_stored_and_found, cluster=DemoCluster())
