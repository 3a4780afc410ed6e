#!/usr/bin/env python3
"""The production set-up: three nodes on machines of their own, TLS, passwords, and a real client of every protocol on a fourth machine.

Each node finds its advertised address in another way. Each client starts at one node, and follows the addresses that it is given."""

import contextlib
import functools
import http.server
import io
import json
import os
import re
import shutil
import ssl
import subprocess
import sys
import threading
from pathlib import Path

import psycopg2
import redis

from claims import HERE, claim, main, skip, wait_for
from demo_cluster import BINARY, run
from deployment.machines import Machines
from software import fetched
from support.redis_client import PLAIN

LIBRARIES = {name: BINARY.parent / f"{name}_clients" / "python/lib" for name in ("cql", "file", "kurrent", "mesh")}
for library in LIBRARIES.values():
    fetched(["python"], library.parent.parent)
sys.path[:0] = [str(LIBRARIES[name]) for name in ("cql", "file", "kurrent")]
os.environ.update(no_proxy="*", NO_PROXY="*", AWS_EC2_METADATA_DISABLED="true", PATH=f"{LIBRARIES['mesh']}/envoy/_bin:{os.environ['PATH']}")

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402
from cassandra import ConsistencyLevel  # noqa: E402
from cassandra.auth import PlainTextAuthProvider  # noqa: E402
from cassandra.cluster import Cluster  # noqa: E402
from kurrentdbclient import KurrentDBClient, NewEvent, StreamState  # noqa: E402

USER, PASSWORD, CLIENT = "app", "app-password", "10.0.0.99"
# n3 has a second address for clients. Its certificate lacks the first, so a client that is sent there fails.
HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.13"]
OPTIONS = [
    ["--listen-host", HOSTS[0]],
    ["--listen-host", "0.0.0.0"],
    ["--listen-host", "0.0.0.0", "--advertise-host", HOSTS[2], "--dns-listen", f"{HOSTS[2]}:8600"],
]
MEMBERS = ",".join(f"{n}/n{n}/10.0.0.{n}:7071" for n in (1, 2, 3))
KEYSPACES = ("main", "redis", "postgres", "streams", "eventstore", "shop", "coterie-files", "coterie-mesh")


def succeeds(*words, **more):
    done = run(*words, timeout=400, **more)
    claim(done.code == 0, f"{' '.join(map(str, words))} succeeds", done)
    return done.out


class Production(Machines):
    """Set up as in docs/operate/deploy.md. Clients have only `ca`, a user name and a password."""

    def __enter__(self):
        super().__enter__()
        with contextlib.ExitStack() as on_failure:
            on_failure.push(self)
            self.become_client()
            self.start_nodes()
            self.enable_authentication()
            on_failure.pop_all()
        return self

    def start_nodes(self):
        os.environ.update(XDG_RUNTIME_DIR=str(self.home), XDG_CONFIG_HOME=str(self.home))
        authority = self.home / "ca"
        succeeds(BINARY, "cert", "init", "--dir", authority)
        succeeds(BINARY, "cert", "issue", "--dir", authority, "admin", "--client")
        (self.home / "trust").mkdir()
        self.ca = shutil.copy(authority / "ca.crt", self.home / "trust")
        self.run(3, f"ip address add {HOSTS[2]}/24 dev eth0")
        for number, (host, options) in enumerate(zip(HOSTS, OPTIONS, strict=True), 1):
            succeeds(BINARY, "cert", "issue", "--dir", authority, f"n{number}", host)
            shutil.copytree(authority / f"n{number}", self.root(number) / "root/certs")
            self.install(number, BINARY)
            self.start(
                number,
                [
                    "coterie",
                    "start",
                    "--name",
                    f"n{number}",
                    "--data-dir",
                    "/tmp/data",
                    "--members",
                    MEMBERS,
                    *options,
                    "--certs",
                    "certs",
                    "--client-certificates",
                    "optional",
                    "--reactors",
                    "2",
                ],
            )

    def enable_authentication(self):
        def admin(*words, **more):
            return succeeds(BINARY, *words, "--endpoints", f"{HOSTS[0]}:7070", "--certs", self.home / "ca/admin", **more)

        admin("status", "--wait", "healthy", "--timeout", "5m")
        for user, password in (("root", "root-password"), (USER, PASSWORD)):
            admin("user", "add", user, "--new-password-file", "-", stdin=password + "\n")
        for user in ("admin", "dns"):
            admin("user", "add", user, "--no-password")
        admin("user", "grant", "admin", "--role", "root")
        admin("user", "grant", "dns", "read", "coterie-mesh", "--prefix", "service/")
        for keyspace in KEYSPACES:
            admin("user", "grant", USER, "all", keyspace)
        admin("auth", "enable")
        for host in HOSTS:
            wait_for(f"{host} takes passwords", lambda host=host: self.curl(f"https://{host}:7070/status"))

    def tell_logs(self):
        for node in self.started:
            print(node.output()[-3000:], file=sys.stderr)

    def command(self, *words, host=HOSTS[1]):
        (self.home / "password").write_text(PASSWORD)
        login = ["--certs", Path(self.ca).parent, "--user", USER, "--password-file", self.home / "password"]
        return [BINARY, *words, "--endpoints", f"{host}:7070", *login]

    def curl(self, *words, login=("-u", f"{USER}:{PASSWORD}")):
        done = run("curl", "-sS", "--fail-with-body", "--cacert", self.ca, *login, *words)
        if done.code != 0:
            raise OSError(str(done))
        return done.out

    def aws(self, service, host, port):
        key = json.loads(succeeds(*self.command("fs", "access-key", "--output", "json")))
        config = Config(signature_version="s3v4" if service == "s3" else "v4", read_timeout=120)
        return boto3.client(
            service,
            "us-east-1",
            endpoint_url=f"https://{host}:{port}",
            verify=self.ca,
            config=config,
            aws_access_key_id=key["access_key_id"],
            aws_secret_access_key=key["secret_access_key"],
        )


def names_every_node(what, found, form):
    claim(sorted(found) == sorted(form.format(host) for host in HOSTS), f"{what} has the advertised address of each node", found)


def admin_client(cluster):
    for host in HOSTS:
        status = succeeds(*cluster.command("status", "--wait", "healthy", "--timeout", "5m", host=host))
        claim("can lose 1 more node" in status, f"the command reaches all nodes from {host}", status)


def etcd_client(cluster):
    def etcdctl(url, *words):
        return succeeds("etcdctl", f"--endpoints={url}", f"--cacert={cluster.ca}", f"--user={USER}:{PASSWORD}", *words)

    members = json.loads(etcdctl(f"https://{HOSTS[0]}:2379", "member", "list", "-w", "json"))["members"]
    urls = [url for member in members for url in member["clientURLs"]]
    names_every_node("the member list", urls, "https://{}:2379")
    etcdctl(urls[0], "put", "greeting", "hello")
    claim(all(etcdctl(url, "get", "greeting").split() == ["greeting", "hello"] for url in urls), "each member has the key")


def redis_client(cluster):
    login = {**PLAIN, "username": USER, "password": PASSWORD, "ssl": True, "ssl_ca_certs": cluster.ca, "socket_timeout": 120}
    sentinel = redis.Sentinel([(HOSTS[1], 6379)], sentinel_kwargs=login, **login)

    def discovered():
        found = [sentinel.discover_master("mymaster"), *sentinel.discover_slaves("mymaster")]
        return len(found) == len(HOSTS) and [f"{host}:{port}" for host, port in found]

    names_every_node("Sentinel", wait_for("Sentinel knows three nodes", discovered), "{}:6379")
    sentinel.master_for("mymaster").set("color", "blue")
    claim(sentinel.slave_for("mymaster").get("color") == b"blue", "a replica has the key")


def postgres_client(cluster):
    for number, host in enumerate(HOSTS, 1):
        login = {"user": USER, "password": PASSWORD, "dbname": "postgres", "sslmode": "verify-full", "sslrootcert": cluster.ca}
        with contextlib.closing(psycopg2.connect(host=host, **login)) as connection, connection, connection.cursor() as cursor:
            cursor.execute(
                "CREATE TABLE IF NOT EXISTS visit (host text); INSERT INTO visit VALUES (%s); SELECT count(*) FROM visit", [host]
            )
            claim(cursor.fetchone() == (number,), f"{host} has the rows that the others stored")


def kafka_client(cluster):
    settings = (
        "security.protocol=sasl_ssl",
        f"ssl.ca.location={cluster.ca}",
        "ssl.endpoint.identification.algorithm=https",
        "sasl.mechanism=SCRAM-SHA-256",
        f"sasl.username={USER}",
        f"sasl.password={PASSWORD}",
    )
    kcat = ["kcat", "-b", HOSTS[1], "-m", 120, *(word for setting in settings for word in ("-X", setting))]
    succeeds(*cluster.command("stream", "create", "clicks", "--partitions", 4))
    names_every_node("the metadata", [one["name"] for one in json.loads(succeeds(*kcat, "-L", "-J"))["brokers"]], "{}:9092")
    for partition in range(4):
        succeeds(*kcat, "-P", "-t", "clicks", "-p", partition, stdin=f"p{partition}\n")
    consumed = succeeds(*kcat, "-G", "readers", "-c", 4, "-q", "-X", "auto.offset.reset=earliest", "clicks")
    claim(sorted(consumed.split()) == ["p0", "p1", "p2", "p3"], "a group finds its coordinator and each partition's leader", consumed)


def queues_client(cluster):
    for host in HOSTS:
        sqs = cluster.aws("sqs", host, 7072)
        url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
        claim(url.startswith(f"https://{host}:7072/"), "the queue's URL leads to the same node", url)
        sqs.send_message(QueueUrl=url, MessageBody=host)
        (message,) = wait_for(
            "the message arrives", lambda sqs=sqs, url=url: sqs.receive_message(QueueUrl=url, VisibilityTimeout=3600)["Messages"]
        )
        claim(message["Body"] == host, "it is the one that was sent", message)
        sqs.delete_message(QueueUrl=url, ReceiptHandle=message["ReceiptHandle"])


def kurrent_client(cluster):
    def connect(*hosts):
        seeds = ",".join(f"{host}:2113" for host in hosts)
        return KurrentDBClient(f"kurrentdb://{USER}:{PASSWORD}@{seeds}?tlsCaFile={cluster.ca}&gossipTimeout=120&nodePreference=random")

    with connect(*HOSTS[:2]) as client:  # with several seeds, it connects to an address from the gossip
        names_every_node("the gossip", [f"{member.address}:{member.port}" for member in client.read_gossip()], "{}:2113")
        client.append_to_stream("order-1", events=[NewEvent("Placed", b"{}")], current_version=StreamState.NO_STREAM)
    with connect(HOSTS[2]) as client:
        claim([event.type for event in client.get_stream("order-1")] == ["Placed"], "another node has the event")


def cql_client(cluster):
    def connect(user, password):
        context = ssl.create_default_context(cafile=cluster.ca)
        return Cluster(
            [HOSTS[1]],
            ssl_context=context,
            auth_provider=PlainTextAuthProvider(user, password),
            connect_timeout=120,
            control_connection_timeout=120,
        )

    with connect("root", "root-password") as driver:
        driver.connect().execute(
            "CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3}", timeout=120
        )
    with connect(USER, PASSWORD) as driver:
        session = driver.connect(wait_for_all_pools=True)
        session.default_timeout, session.default_consistency_level = 120, ConsistencyLevel.QUORUM
        nodes = driver.metadata.all_hosts()
        names_every_node("the driver's list", [str(node.endpoint) for node in nodes], "{}:9042")
        session.execute("CREATE TABLE shop.visit (host text PRIMARY KEY)")
        for node in nodes:
            session.execute("INSERT INTO shop.visit (host) VALUES (%s)", [node.address], host=node)
        names_every_node("the table", [row.host for row in session.execute("SELECT host FROM shop.visit")], "{}")
    cqlsh = [sys.executable, LIBRARIES["cql"] / "bin/cqlsh", "--ssl", "--connect-timeout=120", "--request-timeout=120"]
    environment = {"PYTHONPATH": str(LIBRARIES["cql"]), "SSL_CERTFILE": cluster.ca, "HOME": str(cluster.home)}
    shown = succeeds(
        *cqlsh, "-u", USER, "-p", PASSWORD, HOSTS[2], "-e", "CONSISTENCY QUORUM; SELECT * FROM shop.visit", environment=environment
    )
    claim("(3 rows)" in shown, "cqlsh connects as the deployment guide says", shown)


def s3_client(cluster):
    first, second, third = (cluster.aws("s3", host, 9000) for host in HOSTS)
    content = os.urandom(4_500_000).hex()  # boto3 uploads more than 8 MiB in parts
    first.create_bucket(Bucket="photos")
    second.upload_fileobj(io.BytesIO(content.encode()), "photos", "large")
    url = third.generate_presigned_url("get_object", {"Bucket": "photos", "Key": "large"})
    claim(cluster.curl(url, login=()) == content, "a presigned URL of a third node returns the object")


def webhdfs_client(cluster):
    for host in HOSTS:
        file = f"https://{host}:9870/webhdfs/v1/lake/{host}"
        cluster.curl("--location", "-X", "PUT", "--data-binary", "one", f"{file}?op=CREATE")
        cluster.curl("--location", "--data-binary", "two", f"{file}?op=APPEND")
        claim(cluster.curl("--location", f"{file}?op=OPEN") == "onetwo", f"{host} redirects to where the password and the CA are valid")


def consul_client(cluster):
    token = succeeds(*cluster.command("user", "token", "--valid-for", "1h")).strip()

    def consul(host, path, *words):
        return json.loads(cluster.curl(f"https://{host}:8500/v1/{path}", *words, login=("-H", f"X-Consul-Token: {token}")) or "null")

    for host in HOSTS:
        consul(host, "agent/service/register", "-X", "PUT", "-d", json.dumps({"Name": "agent", "ID": host, "Port": 80}))
    found = {one["ServiceID"]: one["Address"] for one in consul(HOSTS[0], "catalog/service/agent")}
    claim(found == {host: f"10.0.0.{n}" for n, host in enumerate(HOSTS, 1)}, "each agent has the address that the nodes reach", found)


def dns_client(cluster):
    cluster.curl("-X", "PUT", "-d", '{"Name": "db", "Address": "10.0.0.77"}', f"https://{HOSTS[0]}:8500/v1/agent/service/register")
    for host in HOSTS:
        for transport in ("+notcp", "+tcp"):
            dig = functools.partial(run, "dig", f"@{host}", "-p", 8600, "+short", transport, "db.service.consul")
            wait_for(f"{host} answers with {transport}", lambda dig=dig: dig().out.split() == ["10.0.0.77"], evidence=dig)


class Application(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(self.headers.get("x-forwarded-client-cert", "").encode())

    def log_message(self, *_):
        pass


def xds_client(cluster):
    """A sidecar that calls its own service, which takes the registry, a certificate and a route from the nodes."""
    proxy = cluster.command(
        "mesh",
        "proxy",
        "web",
        "--listen",
        f"{CLIENT}:21000",
        "--app",
        "127.0.0.1:8080",
        "--upstream",
        "web=9001",
        "--envoy-option",
        "concurrency=1",
        "--drain-time",
        0,
    )
    names_every_node("the bootstrap", set(re.findall(r'"address": *"(10\.[^"]+)"', succeeds(*proxy, "--print-bootstrap"))) - {CLIENT}, "{}")
    with http.server.ThreadingHTTPServer(("127.0.0.1", 8080), Application) as application:
        threading.Thread(target=application.serve_forever, daemon=True).start()
        with subprocess.Popen(list(map(str, proxy)), stdout=subprocess.DEVNULL) as sidecar:
            try:
                wait_for("the call has the sidecar's identity", lambda: "spiffe://coterie/service/web" in cluster.curl("127.0.0.1:9001"))
            finally:
                sidecar.terminate()
                application.shutdown()


def http_listeners_need_a_login(cluster):
    for host in HOSTS:
        for port, path in (
            (7070, "keyspaces"),
            (7072, "v1/queues/jobs"),
            (9000, ""),
            (9870, "webhdfs/v1/?op=LISTSTATUS"),
            (8500, "v1/kv/a"),
        ):
            done = run("curl", "-sS", "--cacert", cluster.ca, "-o", os.devnull, "-w", "%{http_code}", f"https://{host}:{port}/{path}")
            claim(done.out in ("401", "403"), f"{host}:{port} asks for a login", done)


def needs_machines():
    skip("the production set-up, which needs root, network namespaces and overlay mounts")


if Machines.can():
    # A new front end fails this test until it has a client here.
    doors = re.findall(r"^COT_DOOR\((\w+),", (HERE.parent / "src/door/common/doors.inc").read_text(), re.M)
    main(*(globals()[f"{door}_client"] for door in doors), http_listeners_need_a_login, cluster=Production(len(HOSTS)))
else:
    main(needs_machines)
