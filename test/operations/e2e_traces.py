#!/usr/bin/env python3
"""Traces of real clients, whose context comes from OpenTelemetry's SDK, decoded by OpenTelemetry's own messages."""

import contextlib
import http.server
import os
import re
import signal
import sys
import tempfile
import threading
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path

import psycopg2

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from protocols.queues.sqs_client import boto3, sqs
from software import fetched
from support.redis_client import plain_redis

for folder in ("trace_clients", "cql_clients"):
    fetched(["python"], BINARY.parent / folder)
    sys.path.insert(0, str(BINARY.parent / folder / "python/lib"))

import grpc  # noqa: E402
from cassandra.cluster import Cluster  # noqa: E402
from confluent_kafka import Producer  # noqa: E402
from opentelemetry import propagate  # noqa: E402
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import ExportTraceServiceRequest  # noqa: E402
from opentelemetry.proto.trace.v1.trace_pb2 import Span, Status  # noqa: E402
from opentelemetry.sdk.trace import TracerProvider  # noqa: E402

SECONDS = int(os.environ.get("SPAN_SECONDS", 300))  # only ends a hang
SECRET = "s3cr3tvalue"
TRACER = TracerProvider().get_tracer("test")


@dataclass
class Received:
    node: str
    span: Span


class Collector(http.server.BaseHTTPRequestHandler):
    spans, bodies, tokens = {}, [], []

    def do_POST(self):
        body = self.rfile.read(int(self.headers["content-length"]))
        claim((self.path, self.headers["content-type"]) == ("/v1/traces", "application/x-protobuf"), "it is OTLP over HTTP")
        self.bodies.append(body)
        self.tokens.append(self.headers["authorization"])
        for of_node in ExportTraceServiceRequest.FromString(body).resource_spans:
            resource = {one.key: one.value.string_value for one in of_node.resource.attributes}
            claim(resource["service.name"] == "coterie", "the service has its name", resource)
            for span in of_node.scope_spans[0].spans:
                self.spans[span.span_id] = Received(resource["service.instance.id"], span)
        self.send_response(200)
        self.send_header("content-length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


def below(parent, trace=None):
    """Each descendant of a span, by its path, such as "n1 etcd Put > n1 raft propose"."""
    found = {}
    for one in list(Collector.spans.values()):
        if one.span.parent_span_id == parent and trace in (None, one.span.trace_id):
            name = f"{one.node} {one.span.name}"
            found[name] = one.span
            found |= {f"{name} > {path}": span for path, span in below(one.span.span_id, one.span.trace_id).items()}
    return found


class ClientSpan:
    def __init__(self):
        self.headers = {}
        with TRACER.start_as_current_span("client") as span:
            propagate.inject(self.headers)
        context = span.get_span_context()
        self.trace, self.id, self.header = context.trace_id.to_bytes(16), context.span_id.to_bytes(8), self.headers["traceparent"]

    def find(self, pattern):
        return next((span for path, span in below(self.id, self.trace).items() if re.fullmatch(pattern, path)), None)


def traced(*requests):
    """Runs each request, a function of a ClientSpan, and returns for each the descendant whose path matches its pattern. A request
    is repeated after a while, since its path depends on who leads, and a wait that is over at once has no span."""
    attempts, sent_at = [[] for _ in requests], [0]

    def all_found():
        found = [next(filter(None, (one.find(pattern) for one in spans)), None)
                 for spans, (_, pattern) in zip(attempts, requests, strict=True)]
        if not all(found) and time.monotonic() > sent_at[0] + 3:
            for spans, (request, _), done in zip(attempts, requests, found, strict=True):
                if not done:
                    spans.append(ClientSpan())
                    request(spans[-1])
            sent_at[0] = time.monotonic()
        return all(found) and found

    return wait_for("the spans arrive", all_found, SECONDS, evidence=lambda: "\n".join(
        f"{pattern}: {list(below(spans[-1].id))}" for spans, (_, pattern) in zip(attempts, requests, strict=True)))


def address(demo, node):
    return demo.nodes[node]["address"]


def metric(demo, node, sample):
    with urllib.request.urlopen(f"http://{address(demo, node)}:7070/metrics", timeout=60) as response:
        return float(re.search(rf"^{re.escape(sample)} (\S+)$", response.read().decode(), re.M)[1])


def put(demo, node, header):
    field = bytes([len(SECRET)]) + SECRET.encode()
    with grpc.insecure_channel(f"{address(demo, node)}:2379", [("grpc.enable_http_proxy", 0)]) as channel:
        channel.unary_unary("/etcdserverpb.KV/Put")(b"\x0a" + field + b"\x12" + field, metadata=[("traceparent", header)], timeout=60)


def at_every_node(demo, request):
    return lambda span: [request(node, span) for node in demo.nodes]


def a_forwarded_write_reaches_the_leaders_disk(demo):
    demo.done("put", "first", "write")
    began, request = time.time_ns(), at_every_node(demo, lambda node, span: put(demo, node, span.header))
    forwarded = r"(n\d) etcd Put > \1 raft propose > \1 call proposal > (?!\1)(n\d) serve proposal"
    root, served, log = traced((request, r"n\d etcd Put"), (request, forwarded),
                               (request, forwarded + r" > \2 raft replicate > \2 wait log"))
    call = Collector.spans[served.parent_span_id].span
    claim([span.kind for span in (root, call, served, log)] ==
          [Span.SPAN_KIND_SERVER, Span.SPAN_KIND_CLIENT, Span.SPAN_KIND_SERVER, Span.SPAN_KIND_INTERNAL], "spans have their kinds")
    claim(began - 60e9 < root.start_time_unix_nano < root.end_time_unix_nano < time.time_ns() + 60e9, "times are the request's", root)
    claim({one.key: one.value.int_value for one in call.attributes}["coterie.shard"] == 1, "a call names its shard", call)


def sql_continues_the_trace_of_a_comment(demo):
    with contextlib.ExitStack() as stack:
        cursors = {}
        for node in demo.nodes:
            connection = psycopg2.connect(host=address(demo, node), user="postgres", dbname="postgres")
            stack.enter_context(contextlib.closing(connection)).autocommit = True
            cursors[node] = connection.cursor()
        cursors["n1"].execute("CREATE TABLE t (k text, n int)")

        def statement(text):
            return at_every_node(demo, lambda node, span: cursors[node].execute(f"{text} /*traceparent='{span.header}'*/"))

        def fails(span):
            with contextlib.suppress(psycopg2.DataError):
                cursors["n1"].execute(f"/*traceparent='{span.header}'*/ SELECT '{SECRET}'::int")

        def extended(span):
            script = f"UPDATE t SET n = 2 /*traceparent='{span.header}'*/;"
            done = run("pgbench", "-h", address(demo, "n2"), "-U", "postgres", "-n", "-t1", "-Mextended", "-f-", "postgres", stdin=script)
            claim(done.code == 0, "pgbench runs", done)

        *_, failed = traced(
            (statement(f"INSERT INTO t VALUES ('{SECRET}', 1)"),
             r"(n\d) postgres INSERT > \1 txn commit > \1 call range > (?!\1)(n\d) serve range > \2 raft propose > \2 wait log"),
            (statement("SELECT * FROM t"), r"(n\d) postgres SELECT > \1 txn read > \1 call range > (?!\1)n\d serve range"),
            (extended, r"n2 postgres UPDATE > n2 txn commit"),
            (fails, "n1 postgres"))
    claim((failed.status.code, failed.status.message) == (Status.STATUS_CODE_ERROR, "22P02"), "an error has only its code", failed)


def other_protocols_continue_their_clients_traces(demo):
    def admin(span):
        request = urllib.request.Request(f"http://{address(demo, 'n1')}:7070/status", headers=span.headers)
        urllib.request.urlopen(request, timeout=60).close()

    producers = {codec: Producer({"bootstrap.servers": address(demo, "n1"), "compression.type": codec, "linger.ms": 1000})
                 for codec in ("none", "zstd")}
    does(demo, "stream", "create", "orders")

    def produce(codec):
        def request(span):
            for headers in ({}, {"traceparent": ClientSpan().header[:-2] + "00"}, span.headers):
                producers[codec].produce("orders", SECRET * 100, partition=0, headers=headers)
            claim(producers[codec].flush(60) == 0, "the records are stored")
        return request, r"(n\d) kafka Produce > \1 raft propose > \1 wait log"

    queues = sqs(demo, "n1")
    url = queues.create_queue(QueueName="jobs")["QueueUrl"]

    def send(field, name, text_of):
        def request(span):
            queues.send_message(QueueUrl=url, MessageBody=SECRET, **{field: {name: {"DataType": "String", "StringValue": text_of(span)}}})
        return request, r"n1 sqs SendMessage > .*raft propose"

    s3 = boto3.client("s3", "us-east-1", endpoint_url=f"http://{address(demo, 'n1')}:9000",
                      aws_access_key_id="any", aws_secret_access_key="any")
    s3.create_bucket(Bucket="traced")

    def upload(span):
        def add_header(request, **_):
            request.headers["traceparent"] = span.header
        s3.meta.events.register("before-send", add_header)
        s3.put_object(Bucket="traced", Key=SECRET, Body=bytes(300_000))
        s3.meta.events.unregister("before-send", add_header)

    with Cluster([address(demo, "n1")], protocol_version=4, connect_timeout=60, control_connection_timeout=60) as cluster:
        session = cluster.connect()
        session.default_timeout = 60
        session.execute("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        session.execute("CREATE TABLE app.t (k text PRIMARY KEY)")

        def insert(span):
            payload = {"other": b"", "traceparent": span.header.encode()}
            session.execute(f"INSERT INTO app.t (k) VALUES ('{SECRET}')", custom_payload=payload)

        traced((admin, "n1 admin GET"), produce("none"), produce("zstd"),
               send("MessageAttributes", "traceparent", lambda span: span.header),
               send("MessageSystemAttributes", "AWSTraceHeader",
                    lambda span: f"Root=1-{span.trace[:4].hex()}-{span.trace[4:].hex()};Parent={span.id.hex()};Sampled=1"),
               (upload, "n1 s3 PutObject > n1 chunk sync"), (insert, r"n\d cql INSERT > .*wait quorum"))


def sampling_follows_the_settings_and_the_client(demo):
    claim(not below(b""), "at a ratio of 0, only clients start traces", list(below(b"")))
    claim(demo.coterie("set", "trace_sample_ratio", "1.5").code != 0, "a ratio above 1 is refused")
    does(demo, "set", "trace_sample_ratio", "1")
    does(demo, "keyspace", "create", "traced", "--replication", "raft", "--model", "redis", "--redis-database", "9")
    clients = [plain_redis(address(demo, node), db=9, socket_timeout=60) for node in demo.nodes]

    def redis_is_traced():
        for client in clients:
            client.incr(SECRET)
        time.sleep(0.3)
        pattern = r"(n\d) redis incr(by)? > \1 call redis > (?!\1)(n\d) serve redis > \3 raft propose > \3 wait log"
        return any(re.fullmatch(pattern, path) for path in below(b""))

    wait_for("commands start traces", redis_is_traced, evidence=lambda: list(below(b"")))
    unsampled = ClientSpan()
    put(demo, "n1", unsampled.header[:-2] + "00")
    put(demo, "n1", "00-invalid")
    wait_for("a request with an invalid context starts a trace", lambda: "n1 etcd Put" in below(b""))
    claim(not below(unsampled.id), "a client's decision not to sample is followed")
    does(demo, "set", "trace_rate_max", "0")
    wait_for("the rate limit applies to clients' traces", lambda: put(demo, "n1", ClientSpan().header) or
             metric(demo, "n1", 'coterie_trace_requests_total{decision="rate_limited"}') > 0)
    does(demo, "set", "trace_sample_ratio", "0")
    does(demo, "set", "trace_rate_max", "default")


def headers_are_sent_and_spans_hold_no_data(demo):
    HEADERS.with_suffix(".new").write_text(f"Authorization: Bearer new-{SECRET}\n")
    HEADERS.with_suffix(".new").replace(HEADERS)
    wait_for("a replaced token is used", lambda: put(demo, "n1", ClientSpan().header) or time.sleep(0.3) or
             f"Bearer new-{SECRET}" in Collector.tokens)
    claim(set(Collector.tokens) <= {f"Bearer {SECRET}", f"Bearer new-{SECRET}"}, "every export has a token", set(Collector.tokens))
    claim(not any(SECRET.encode() in body for body in Collector.bodies), "no key, value or statement is exported")
    claim(not any(f"new-{SECRET}" in log.read_text() for log in demo.directory.glob("n*.log")), "the token is not logged")
    wait_for("exported spans are counted", lambda: metric(demo, "n1", 'coterie_trace_spans_total{outcome="exported"}') > 0)


def splits_and_merges_are_counted(demo):
    does(demo, "keyspace", "create", "bank", "--replication", "raft", "--partition", "range", "--split-at", "b,t")
    for change in ("split", "merge"):
        sample = f'coterie_cluster_shard_changes_total{{change="{change}"}}'
        before = metric(demo, "n2", sample)
        wait_for(f"a shard can {change}", lambda change=change: demo.coterie("shard", change, "bank", "m").code == 0)
        wait_for(f"the {change} is counted", lambda sample=sample, before=before: metric(demo, "n2", sample) > before)


def invalid_settings_stop_the_start(demo):
    (demo.path / "bad").write_text(f"Bearer {SECRET}\n")
    for flags, said in ((["--trace-endpoint", "collector:4318"], "http://"),
                        (["--trace-endpoint", f"http://user:{SECRET}@{COLLECTOR}:4318"], "password"),
                        (["--trace-endpoint", f"http://{COLLECTOR}:4318", "--trace-headers-file", demo.path / "bad"], "line 1"),
                        (["--trace-endpoint", f"http://{COLLECTOR}:4318", "--trace-headers-file", demo.path / "absent"], "absent")):
        done = run(BINARY, "start", "--data-dir", demo.path / "unused", "--listen-host", f"{NETWORK}.60", *flags)
        claim(done.code != 0 and said in done.err and SECRET not in done.err + done.out, f"{flags} is refused", done)


def a_node_that_stops_sends_its_last_spans(demo):
    span = ClientSpan()
    put(demo, "n3", span.header)
    os.kill(next(node["pid"] for node in demo.coterie_state()["nodes"] if node["name"] == "n3"), signal.SIGTERM)
    wait_for("the spans arrive", lambda: span.find("n3 etcd Put"))


COLLECTOR = f"{NETWORK}.50"
with tempfile.TemporaryDirectory() as directory, http.server.ThreadingHTTPServer((COLLECTOR, 4318), Collector) as server:
    threading.Thread(target=server.serve_forever, daemon=True).start()
    HEADERS = Path(directory) / "headers"
    HEADERS.write_text(f"Authorization: Bearer {SECRET}\n")
    SETTINGS = {"COTERIE_TRACE_ENDPOINT": f"http://{COLLECTOR}:4318", "COTERIE_TRACE_HEADERS_FILE": str(HEADERS),
                "COTERIE_TRACE_SAMPLE_RATIO": "0", "COTERIE_REQUEST_TIMEOUT": "60s"}
    main(a_forwarded_write_reaches_the_leaders_disk, sql_continues_the_trace_of_a_comment, other_protocols_continue_their_clients_traces,
         sampling_follows_the_settings_and_the_client, headers_are_sent_and_spans_hold_no_data, splits_and_merges_are_counted,
         invalid_settings_stop_the_start, a_node_that_stops_sends_its_last_spans, cluster=DemoCluster(environment=SETTINGS))
