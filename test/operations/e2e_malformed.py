#!/usr/bin/env python3
"""Bytes that are not of the protocol, on every port of a live cluster: the connection may end, the node does not.

After each attack the same process still serves, leads or follows as before, and has not grown without bound."""

import base64
import contextlib
import http.client
import json
import random
import re
import resource
import socket
import ssl
import struct
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import DemoCluster, claim, main, run, shared_cluster, wait_for

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST, SETTINGS, PING, GOAWAY, WINDOW, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
GROWTH_MIB = 64  # of a node's memory over all attacks
# While strangers hold all that they can: 1,024 handshakes at the doors and 256 at the peers' port, of 70 KiB each, are 88 MiB.
# Bounded door by door they made 258.
HANDSHAKES_MIB = 160
PORTS = (2379, 6379, 7070, 9092, 7072, 2113, 7071)  # where TLS begins with the first byte


def frame(kind, flags, stream, payload=b"", length=None):
    size = len(payload) if length is None else length
    return struct.pack(">I", size)[1:] + bytes([kind, flags]) + struct.pack(">I", stream) + payload


def headers(stream, path, flags=0x4, fields=()):
    block = b""
    for name, value in [(b":method", b"POST"), (b":scheme", b"http"), (b":path", path), (b":authority", b"x"),
                        (b"te", b"trailers"), (b"content-type", b"application/grpc"), *fields]:
        block += b"\0" + bytes([len(name)]) + name + bytes([len(value)]) + value
    return frame(HEADERS, flags, stream, block)


def message(body, length=None, compressed=0):
    return struct.pack(">BI", compressed, len(body) if length is None else length) + body


def call(path, body, stream=1):
    return headers(stream, path) + frame(DATA, 1, stream, body)


def talk(address, port, *chunks, answers=False):
    """Sends all that the peer takes, and reads what it answers, until it closes or is silent. `answers`: it must say something."""
    answer = b""
    with socket.create_connection((address, port), timeout=60) as connection:
        connection.settimeout(60 if answers else 0.5)
        try:
            for chunk in chunks:
                connection.sendall(chunk)
            while part := connection.recv(65536):
                answer += part
                connection.settimeout(0.5)
        except OSError:
            pass
    return answer


def talk_at_once(talks, answers=False):
    """The answers to (address, port, chunk) each. Most of a talk is the wait for silence, so they run side by side."""
    with ThreadPoolExecutor(10) as pool:
        return list(pool.map(lambda one: talk(*one, answers=answers), talks))


class Watched:
    """A cluster whose nodes must outlive what is done to them."""

    first_size = {}  # by process

    def __init__(self, demo):
        self.demo = demo
        self.addresses = [node["address"] for node in demo.nodes.values()]
        self.pids = [node["pid"] for node in demo.coterie_state()["nodes"]]
        # On a shared cluster growth counts from the first test, or memory that an earlier one freed would hide it.
        self.size = [self.first_size.setdefault(pid, self.mib(pid)) for pid in self.pids]
        demo.done("put", "before", "attack")

    def mib(self, pid):
        return int(re.search(r"VmRSS:\s+(\d+)", Path(f"/proc/{pid}/status").read_text()).group(1)) / 1024

    def check(self, attack, growth_mib=GROWTH_MIB):
        for name in self.demo.nodes:
            claim(not self.demo.process_gone(name), f"{name} outlives: {attack}")
        claim(self.demo.get("before") == {"before": "attack"}, f"it serves after: {attack}")
        for pid, before in zip(self.pids, self.size):
            grown = self.mib(pid) - before
            claim(grown < growth_mib, f"memory is bounded after: {attack}", f"grew by {grown:.0f} MiB")


def broken_http2_ends_its_connection_only():
    with shared_cluster() as demo:
        watched = Watched(demo)
        hello = PREFACE + frame(SETTINGS, 0, 0)
        put = b"/etcdserverpb.KV/Put"
        attacks = {
            "text": b"GIVE ME THE KEYS\r\n\r\n", "zeroes": bytes(70000), "a TLS hello": b"\x16\x03\x01\x02\0\x01\0\x01\xfc",
            "half a preface": PREFACE[:10], "a frame of 16 MiB": hello + frame(DATA, 0, 1, b"x", length=0xFFFFFF),
            "DATA on no stream": hello + frame(DATA, 0, 0, b"x"),
            "HPACK garbage": hello + frame(HEADERS, 4, 1, b"\xff" * 64),
            "CONTINUATION without a head": hello + frame(CONTINUATION, 4, 1, b""),
            "an endless head": hello + frame(HEADERS, 0, 1, b"") + frame(CONTINUATION, 0, 1, b"\0\1a\x7e" + b"v" * 126) * 2000,
            "a window past its bound": hello + frame(WINDOW, 0, 0, struct.pack(">I", 0x7FFFFFFF)) * 2,
            "a flood of pings": hello + frame(PING, 0, 0, b"12345678") * 20000,
            "a flood of settings": hello + frame(SETTINGS, 0, 0) * 20000,
            "rapid resets": hello + b"".join(headers(i, put) + frame(RST, 0, i, struct.pack(">I", 8)) for i in range(1, 20001, 2)),
            "thousands of open streams": hello + b"".join(headers(i, put) for i in range(1, 20001, 2)),
            "HTTP/1 with an endless line": b"GET /" + b"a" * 200000,
            "HTTP/1 with a bad length": b"POST / HTTP/1.1\r\nContent-Length: -5\r\n\r\n",
        }
        for name, chunk in attacks.items():
            talk_at_once((address, 2379, chunk) for address in watched.addresses)
            watched.check(name)


def broken_messages_are_answered_with_an_error():
    with shared_cluster() as demo:
        watched = Watched(demo)
        hello = PREFACE + frame(SETTINGS, 0, 0) + frame(SETTINGS, 1, 0)
        deep = b""
        for _ in range(2000):  # a Txn in a Txn in a Txn ...: success { request_txn { ... } }
            deep = b"\x22" + varint(len(deep)) + deep
            deep = b"\x12" + varint(len(deep)) + deep
        bodies = {
            "a truncated protobuf": message(b"\x0a\x7fkey"), "a field without an end": message(b"\x0a\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
            "an unknown wire type": message(b"\x0f\x0f\x0f"), "a length of 4 GiB": message(b"abc", length=0xFFFFFFFF),
            "a length of 1 GiB": message(b"abc", length=1 << 30), "less than it says": message(b"abc", length=10),
            "compression that nobody agreed to": message(b"abc", compressed=1), "half a prefix": b"\0\0",
            "two messages in one call": message(b"\x0a\x01a") * 2, "transactions in transactions": message(deep[:16000]),
        }
        for path in (b"/etcdserverpb.KV/Put", b"/etcdserverpb.KV/Range", b"/etcdserverpb.KV/Txn", b"/etcdserverpb.Watch/Watch",
                     b"/etcdserverpb.Lease/LeaseKeepAlive", b"/etcdserverpb.Nothing/Nothing", b"nonsense"):
            talks = [(watched.addresses[0], 2379, hello + call(path, body)) for body in bodies.values()]
            for name, answer in zip(bodies, talk_at_once(talks, answers=True)):
                claim(answer, f"{path.decode()} answers {name}")
            watched.check(path.decode())


def varint(number):
    out = b""
    while number > 127:
        out, number = out + bytes([number & 127 | 128]), number >> 7
    return out + bytes([number])


def garbage_on_peer_and_admin_ports_is_dropped():
    with shared_cluster() as demo:
        watched = Watched(demo)
        random.seed(7)
        for port in (7070, 7071):
            talk_at_once((watched.addresses[number % 3], port, random.randbytes(random.choice([1, 8, 64, 4096, 200000])))
                         for number in range(40))
            for head in (b"\xff" * 64, struct.pack("<I", 0xFFFFFFF0) + bytes(60), struct.pack(">I", 0x7FFFFFFF) + bytes(60),
                         PREFACE, b"GET /status HTTP/1.1\r\nHost: x\r\n" + b"A: b\r\n" * 50000,
                         b"POST /fault?to=99999999999999999999&cut=x HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n",
                         b"GET /../../etc/passwd HTTP/1.1\r\nHost: x\r\n\r\n"):
                for answer in talk_at_once((address, port, head) for address in watched.addresses):
                    claim(b"root:" not in answer, "files are not served")
            watched.check(f"garbage on port {port}")
        for name in demo.nodes:  # connections between nodes stand: a write needs them
            demo.done("put", f"after/{name}", "x", at=[name])


def idle_connections_do_not_shut_clients_out():
    with shared_cluster() as demo:
        watched = Watched(demo)
        held = []
        try:
            for port in (2379, 7070, 7071):
                for _ in range(300):
                    connection = socket.create_connection((watched.addresses[0], port), timeout=60)
                    connection.sendall(PREFACE[:5])
                    held.append(connection)
            watched.check("900 connections that say nothing")
            claim(demo.done("put", "k", "v", at=["n1"]) == "OK\n", "n1 still takes clients")
        finally:
            for connection in held:
                connection.close()


class SecureCluster(DemoCluster):
    """One that speaks TLS; etcdctl shows the certificate of the demo's own client."""

    def __init__(self):
        super().__init__(options=["--tls"])

    def __enter__(self):
        super().__enter__()
        files = self.directory / "certs" / "client"
        self.environment |= {f"ETCDCTL_{name}": str(files / file) for name, file in
                             (("CACERT", "ca.crt"), ("CERT", "tls.crt"), ("KEY", "tls.key"))}
        self.context = self.known_by(files)
        return self

    @staticmethod
    def known_by(files):
        context = ssl.create_default_context(cafile=files / "ca.crt")
        context.load_cert_chain(files / "tls.crt", files / "tls.key")
        return context

    def hello(self):
        """What a client sends first."""
        out = ssl.MemoryBIO()
        with contextlib.suppress(ssl.SSLWantReadError):
            self.context.wrap_bio(ssl.MemoryBIO(), out, server_hostname="n1").do_handshake()
        return out.read()

    def ask(self, path, body=None, port=7070, headers=None):
        """Status and text of the answer; (0, why) if there was none."""
        host = next(iter(self.nodes.values()))["address"]
        connection = http.client.HTTPSConnection(host, port, timeout=60, context=self.context)
        try:
            connection.request("POST" if body is not None else "GET", path, body, headers or {})
            answer = connection.getresponse()
            return answer.status, answer.read().decode(errors="replace")
        except OSError as ended:
            return 0, str(ended)
        finally:
            connection.close()


def broken_handshakes(demo, watched):
    """Of one that is whole each part is broken, at each sort of port."""
    whole, chance = demo.hello(), random.Random(11)
    broken = [whole[:5], whole[:60], whole + whole, whole[:3] + b"\xff\xff" + whole[5:], whole[:6] + b"\xff\xff\xff" + whole[9:],
              b"\x16\x03\x03\x40\x00" + bytes(0x4000), b"\x15\x03\x03\x00\x02\x02\x28", b"\x17\x03\x03\x00\x10" + bytes(16),
              b"\x18\x03\x02\x00\x03\x01\x40\x00", b"\x80\x2e\x01\x00\x02" + bytes(41)]
    for _ in range(40):
        copy = bytearray(whole)
        for _ in range(chance.choice((1, 4, 32))):
            copy[chance.randrange(5, len(copy))] = chance.randrange(256)
        broken.append(bytes(copy))
    ports = (2379, 6379, 7070, 7071)
    talk_at_once((watched.addresses[number % 3], port, chunk)
                 for number, chunk in enumerate(broken) for port in (ports if number < 10 else [ports[number % 4]]))
    watched.check("broken handshakes")


def handshakes_that_never_end(demo, watched):
    """Hundreds at each port, all at once: the node keeps no more of them than it has room for, and shuts nobody out."""
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    whole = demo.hello()
    for begun, each in ((whole[:60], 1000), (whole, 250)):
        with contextlib.ExitStack() as held:
            for port in PORTS * each:
                connection = held.enter_context(socket.create_connection((watched.addresses[0], port), timeout=60))
                with contextlib.suppress(OSError):  # it has given way already
                    connection.sendall(begun)
            # Each port takes its connections in order, so the node has met most of the others by then.
            claim(demo.done("put", "while", "they wait", at=["n1"]) == "OK\n", "clients are served meanwhile")
            watched.check(f"{len(PORTS) * each} handshakes that stop after {len(begun)} bytes", HANDSHAKES_MIB)
    lines = (demo.directory / "n1.log").read_text().count(" refused ")
    claim(lines < 200, "strangers do not fill the log", f"{lines} lines")


def a_certificate_without_end(demo, watched):
    names = "".join(f"DNS.{i} = a-rather-long-name-of-a-machine-{i}.example\n" for i in range(8000))
    config, files = demo.path / "long.cnf", [demo.path / "long.crt", demo.path / "long.key"]
    config.write_text(f"[req]\ndistinguished_name = n\nx509_extensions = e\nprompt = no\n[n]\nCN = long\n[e]\nsubjectAltName = @names\n[names]\n{names}")
    made = run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-config", config,
               "-out", files[0], "-keyout", files[1])
    claim(made.code == 0 and files[0].stat().st_size > 300_000, "a certificate of 400 kB is made", made)
    context = ssl.create_default_context(cafile=demo.directory / "certs" / "client" / "ca.crt")
    context.load_cert_chain(*files)
    for port in (2379, 7071):
        try:
            with socket.create_connection((watched.addresses[0], port), 60) as plain, \
                    context.wrap_socket(plain, server_hostname=watched.addresses[0]) as secure:
                secure.sendall(PREFACE)
                claim(secure.recv(100) == b"", "it is not let in")
        except OSError:
            pass  # told so
    watched.check("a certificate of 400 kB")


def names_without_end(demo, watched, name):
    """At the doors with log-ins of their own: PostgreSQL's, Kafka's, that of queues and KurrentDB's."""
    host = watched.addresses[0]

    def talk_secured(port, *chunks, before=b""):
        """What is answered last; b"": the connection was ended."""
        answer = b""
        with contextlib.suppress(OSError), socket.create_connection((host, port), 60) as plain:
            if before:
                plain.sendall(before)
                claim(plain.recv(1) == b"S", "it speaks TLS")
            with demo.context.wrap_socket(plain, server_hostname=host) as secure:
                for chunk in chunks:
                    secure.sendall(chunk)
                    answer = b""
                    answer = secure.recv(65536)
        return answer

    start = struct.pack(">I", 196608) + b"user\0" + name + b"\0\0"
    answer = talk_secured(5432, struct.pack(">I", len(start) + 4) + start, before=struct.pack(">II", 8, 80877103))
    claim(answer[:1] in (b"", b"E"), "PostgreSQL's door refuses a name of 1 MiB", answer[:200])
    request = lambda key, body: struct.pack(">Ihhih", len(body) + 10, key, 1, 7, -1) + body
    words = b"\0" + name + b"\0x"
    answer = talk_secured(9092, request(17, struct.pack(">h", 5) + b"PLAIN"), request(36, struct.pack(">i", len(words)) + words))
    claim(answer == b"" or answer[8:10] == struct.pack(">h", 58), "Kafka's does", answer[:200])
    basic = {"Authorization": "Basic " + base64.b64encode(name + b":x").decode()}
    for port in (7072, 2113):
        status, text = demo.ask("/v1/queues/jobs", port=port, headers=basic)
        claim(status in (0, 400, 401, 403, 404, 413, 431) and len(text) < 4000, f"so does port {port}", status, text[:200])


def log_ins_that_are_none(demo, watched):
    """Too long, or not of the protocol: each is refused in words, by every door."""
    done = wait_for("there is a root", lambda: (said := demo.coterie("user", "add", "root", "--new-password-file", "-", stdin="r00t\n")).code == 0 and said)
    claim(done.code == 0 and demo.coterie("user", "add", "client", "--no-password").code == 0, "and an operator", done)
    claim(demo.coterie("user", "grant", "client", "--role", "root").code == 0 and demo.coterie("auth", "enable").code == 0, "users are asked for")
    long = "u" * (1 << 20)
    status, text = demo.ask("/v3/auth/authenticate", json.dumps({"name": long, "password": "x"}), port=2379)
    claim(status == 400 and "authentication failed" in text, "etcd's door refuses a name of 1 MiB", status, text[:200])
    with demo.context.wrap_socket(socket.create_connection((watched.addresses[0], 6379), 60), server_hostname=watched.addresses[0]) as redis:
        redis.sendall(f"*3\r\n$4\r\nAUTH\r\n${len(long)}\r\n{long}\r\n$1\r\nx\r\n".encode())
        answer = redis.recv(200)
        claim(answer.startswith(b"-"), "Redis's door does", answer)
    names_without_end(demo, watched, long.encode())
    for body in ("", "garbage", "n,,n=,r=", f"n,,n={long},r=abc", "n,,n=root,r=" + "r" * 100000, "c=biws,r=nobody,p=!!", "c=biws", "y,,n=root,r=a\0b",
                 "p=tls-unique,,n=root,r=abc"):
        status, text = demo.ask("/login", body)
        claim(status in (200, 400, 403, 413) and len(text) < 4000 + len(body), f"a log-in of {body[:30]!r} is answered", status, text[:300])
        claim("token" not in text, "and nobody is let in", text[:300])
    made = demo.coterie("cert", "issue", "--dir", demo.directory / "certs", "nobody", "--client")
    claim(made.code == 0, "a certificate that is no user's", made)
    demo.context, operator = demo.known_by(demo.directory / "certs" / "nobody"), demo.context
    for value in ("Basic", "Basic !!!", "Bearer", "Bearer zzz", "Basic " + base64.b64encode(b"root").decode(), "Negotiate x",
                  "Basic " + base64.b64encode(b"root:" + b"p" * 5000).decode()):
        status, text = demo.ask("/users", headers={"Authorization": value})
        claim(status in (400, 401, 403, 431), f"{value[:20]!r} opens nothing", status, text[:300])
    demo.context = operator
    status, text = demo.ask("/users", json.dumps({"do": "add_user", "name": long}))
    claim(status == 400, "nobody is called so", status, text[:300])
    watched.check("log-ins that are none")


def broken_tls_and_log_ins_end_their_connection_only():
    with SecureCluster() as demo:
        watched = Watched(demo)
        broken_handshakes(demo, watched)
        a_certificate_without_end(demo, watched)
        log_ins_that_are_none(demo, watched)
        handshakes_that_never_end(demo, watched)  # last: what it leaves is not to count against the others' smaller bound


if __name__ == "__main__":
    main(broken_http2_ends_its_connection_only, broken_messages_are_answered_with_an_error,
         garbage_on_peer_and_admin_ports_is_dropped, idle_connections_do_not_shut_clients_out,
         broken_tls_and_log_ins_end_their_connection_only)
