#!/usr/bin/env python3
"""`coterie verify` over etcd's and Consul's protocols: on a demo, through proxies that plant one anomaly, and on the original servers.
FAULTS names the faults of the demo's run. With PEER=consul, only the test against Consul runs."""

import contextlib
import json
import os
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import NETWORK, DemoCluster, claim, does, main, run, shared_cluster, wait_for
from protocols.mesh.mesh_support import at, require_peers
from verify.verify_support import UNDECIDED, VIOLATED, Once, claim_found, claim_valid, lockstep, proxy, relay, verify

ETCD = ("etcd-register", "etcd-lock", "etcd-lease", "etcd-watch")
CONSUL = ("consul-register", "consul-lock", "consul-session", "consul-watch")


def claim_no_keys(etcd=None, consul=None):
    if etcd:
        left = run("etcdctl", "--endpoints", etcd, "get", "--prefix", "coterie-verify/")
        claim(left.code == 0 and not left.out.strip(), "etcd's keys are removed", left)
    if consul:
        left = run("curl", "-si", f"http://{consul}/v1/kv/coterie-verify/?keys")
        claim(" 404 " in left.out, "Consul's keys are removed", left)


def verify_until_decided(*words, demo=None):
    """A slow machine may make too little progress in a short run."""
    for duration in ("4s", "15s", "60s"):
        result = verify(*words, "--duration", duration, demo=demo, timeout=1000)
        if result.code != UNDECIDED:
            break
        print(f"undecided after {duration}: {result.json()['explanation']}")
    return result


def a_demo_is_valid():
    faults = os.environ.get("FAULTS")
    with shared_cluster() as demo:
        demo.done("put", "coterie-verify", "kept")
        options = ("--faults", faults) if faults else ("--no-faults",)
        claim_valid(verify_until_decided("--workload", "etcd,consul", *options, demo=demo), *ETCD, *CONSUL)
        claim_no_keys(at(1, 2379), at(1, 8500))
        claim(demo.get("coterie-verify") == {"coterie-verify": "kept"}, "another key is untouched")


def take_number(data):
    size = next(index for index, byte in enumerate(data) if byte < 128) + 1
    return sum((byte & 127) << 7 * index for index, byte in enumerate(data[:size])), data[size:]


def number_bytes(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + number_bytes(number >> 7)


def decode(data):
    """The fields of a protobuf message of integers and strings, as pairs of a number and a value."""
    fields = []
    while data:
        tag, data = take_number(data)
        value, data = take_number(data)
        if tag & 7 == 2:
            value, data = data[:value], data[value:]
        fields.append((tag >> 3, value))
    return fields


def encode(fields):
    return b"".join(
        number_bytes(number << 3) + number_bytes(value)
        if isinstance(value, int)
        else number_bytes(number << 3 | 2) + number_bytes(len(value)) + value
        for number, value in fields
    )


def grpc_responses(change):
    """A proxy's handler. `change` maps the fields of a response to those of the responses that replace it."""

    def read_frame(peer):
        head = peer.read(9)
        body = peer.read(int.from_bytes(head[:3], "big"))
        if head[3] != 0 or len(body) != 5 + int.from_bytes(body[1:5], "big"):
            return head + body
        messages = map(encode, change(decode(body[5:])))
        body = b"".join(b"\0" + len(message).to_bytes(4, "big") + message for message in messages)
        return len(body).to_bytes(3, "big") + head[3:] + body

    return lambda client, server: relay(client, server, read_response=read_frame)


def hide_key(once):
    """A range that found a key finds nothing, although an earlier one found it."""
    seen = set()

    def change(fields):
        found = dict(fields).get(2)
        repeated = isinstance(found, bytes) and found in seen
        seen.add(found)
        return [fields[:1] if repeated and once() else fields]

    return grpc_responses(change)


def lower_token(once):
    seen = set()

    def change(fields):
        found = dict(fields).get(2)
        if 4 not in dict(fields) or not found or b"abandoned" in found or found in seen:
            return [fields]
        seen.add(found)
        return [[(2, encode({**dict(decode(found)), 2: 1}.items()))] if once() else fields]

    return grpc_responses(change)


def send_events(once, copies):
    return grpc_responses(lambda fields: [fields] * (copies if 11 in dict(fields) and once() else 1))


def read_http(peer):
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += peer.line()
    length = head.lower().partition(b"content-length:")[2].split()[:1]
    return head + peer.read(int(length[0]) if length else 0)


def http_responses(change):
    """A proxy's handler. `change(request_line, json)` returns the JSON of the response, or None to leave it."""

    def hook(request, forward):
        response = forward(request)
        head, _, body = response.partition(b"\r\n\r\n")
        changed = change(request.split(b"\r\n")[0], json.loads(body)) if head.startswith(b"HTTP/1.1 200") else None
        if changed is None:
            return response
        kept = [line for line in head.split(b"\r\n") if not line.lower().startswith(b"content-length")]
        body = json.dumps(changed).encode()
        return b"\r\n".join([*kept, b"content-length: %d" % len(body), b"", body])

    return lockstep(read_http, read_http, hook)


def grant_held_lock(once):
    return http_responses(lambda line, body: True if b"acquire=" in line and b"abandoned" not in line and not body and once() else None)


def omit_entry(once):
    seen = set()

    def change(line, body):
        if not line.startswith(b"GET") or not body:
            return None
        repeated = str(body[0]) in seen
        seen.add(str(body[0]))
        return body[1:] if repeated and once() else None

    return http_responses(change)


PLANTED = (
    ("etcd-register", hide_key, ("stale", "lost")),
    ("etcd-lock", lower_token, ("fencing-token",)),
    ("etcd-lease", hide_key, ("early-expiry", "stale")),
    ("etcd-watch", lambda once: send_events(once, 0), ("lost",)),
    ("etcd-watch", lambda once: send_events(once, 2), ("duplicate",)),
    ("consul-register", omit_entry, ("stale", "lost")),
    ("consul-lock", grant_held_lock, ("two-holders", "lost")),
    ("consul-session", omit_entry, ("early-expiry", "stale")),
    ("consul-watch", omit_entry, ("lost",)),
)


def plant(name, handler, kinds):
    target = name.split("-")[0]
    # On a slow machine, the run may end before the anomaly, or a lease may outlast its TTL and make the change legal.
    for duration in ("3s", "3s", "15s", "60s"):
        once = Once(5)
        with proxy(at(1, 2379 if target == "etcd" else 8500), handler(once)) as address:
            result = verify("--target", target, "--endpoints", address, "--workload", name, "--duration", duration, "--rate", 60)
        if once.happened and result.code == VIOLATED:
            break
        print(f"{name}: exit code {result.code}, planted: {once.happened}")
    claim(once.happened, f"the proxy of {name} plants its anomaly", result)
    claim_found(result, name, *kinds)


def a_planted_anomaly_is_found():
    with shared_cluster(), ThreadPoolExecutor(3) as pool:
        for done in [pool.submit(plant, *case) for case in PLANTED]:
            done.result()


def a_login_over_tls_needs_permissions():
    with DemoCluster(nodes=1, options=("--tls",)) as demo:
        for user in ("root", "alice"):
            does(demo, "user", "add", user, "--new-password-file", "-", stdin="long enough secret")
        does(demo, "auth", "enable")
        demo.environment["COTERIE_PASSWORD"] = "long enough secret"
        claim_valid(verify_until_decided("--user", "root", "--workload", "etcd,consul", "--no-faults", demo=demo), *ETCD, *CONSUL)
        certs = next(demo.directory.rglob("certs/client"))
        refused = verify("--target", "etcd", "--endpoints", at(1, 2379), "--certs", certs, "--user", "alice", demo=demo)
        claim(refused.code not in (0, 7, 8) and "keys below coterie-verify/" in refused.err, "the permission is named", refused)


@contextlib.contextmanager
def server(*words):
    with tempfile.TemporaryDirectory() as directory:
        with subprocess.Popen(words, cwd=directory, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
            try:
                yield
            finally:
                process.kill()


def etcd_is_valid():
    address = at(21, 2379)
    urls = (f"--listen-client-urls=http://{address}", f"--advertise-client-urls=http://{address}")
    with server("etcd", *urls, f"--listen-peer-urls=http://{at(21, 2380)}"):
        wait_for("etcd is ready", lambda: run("etcdctl", "--endpoints", address, "endpoint", "health").code == 0)
        claim_valid(verify_until_decided("--target", "etcd", "--endpoints", address), *ETCD)
        claim_no_keys(etcd=address)


def consul_is_valid():
    require_peers()
    host, settings = f"{NETWORK}.22", "disable_update_check=true ports{dns=-1 grpc=-1} connect{enabled=false}"
    with server("consul", "agent", "-dev", "-bind", host, "-client", host, "-hcl", settings):
        wait_for("Consul has registered itself", lambda: host in run("curl", "-s", f"http://{host}:8500/v1/catalog/nodes").out)
        claim_valid(verify_until_decided("--target", "consul", "--endpoints", f"{host}:8500"), *CONSUL)
        claim_no_keys(consul=f"{host}:8500")


if os.environ.get("PEER") == "consul":
    main(consul_is_valid)
main(a_demo_is_valid, a_planted_anomaly_is_found, a_login_over_tls_needs_permissions, etcd_is_valid)
