#!/usr/bin/env python3
"""`coterie verify` over CQL and S3: against a demo, through proxies that plant one anomaly, and against broken servers."""

import collections
import contextlib
import itertools
import re
import socket
import struct

from demo_cluster import NETWORK, DemoCluster, claim, does, main, shared_cluster
from protocols.cql import cql_frames as frames
from verify.verify_support import UNDECIDED, VIOLATED, Once, Peer, claim_valid, lockstep, proxy, verify, workloads

CQL = ("cql-serial", "cql-timestamps", "cql-quorum", "cql-one", "cql-all-read", "cql-all-write", "cql-counter", "cql-batch")
DATA_CENTERS = ("cql-each-quorum", "cql-local-quorum", "cql-local-serial")
S3 = ("s3-register", "s3-listing")
SHOP = "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}"
CANNOT_CONNECT, DENIED = 2, 3
VOID = struct.pack(">i", 1)
APPLIED = struct.pack(">iiii", 2, 4, 1, 1) + frames.long_string(b"\1")


def cql(text, address=f"{NETWORK}.1"):
    """The body of the result."""
    with frames.RawConnection(address) as connection:
        connection.start().query(text.encode())
        _, opcode, body = connection.receive()
    claim(opcode == frames.RESULT, f"{text} succeeds", body)
    return body


def read_frame(peer):
    header = peer.read(9)
    return header + peer.read(int.from_bytes(header[5:], "big"))


def cql_response(body, opcode=frames.RESULT):
    return struct.pack(">BBhB", 0x84, 0, 0, opcode) + frames.long_string(body)


def rewritten(query, pattern, replacement):
    end = 13 + int.from_bytes(query[9:13], "big")
    return query[:5] + frames.long_string(frames.long_string(re.sub(pattern, replacement, query[13:end])) + query[end:])


def read_http(peer):
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        head += peer.line()
    length = re.search(rb"(?i)content-length: (\d+)", head)
    return head + peer.read(int(length[1]) if length else 0)


def http_response(status, body=b""):
    return b"HTTP/1.1 %d X\r\ncontent-length: %d\r\n\r\n%s" % (status, len(body), body)


def edited(response, pattern, replacement):
    return http_response(200, re.sub(pattern, replacement, response.split(b"\r\n\r\n", 1)[1], count=1))


# A plant is a function of `once`, the request and `forward`. It returns the response, or None to leave the request to the proxy.


def drops(pattern, response):
    return lambda once, request, _: response if re.search(pattern, request) and once() else None


def changes(selected, pattern, replacement):
    return lambda once, request, forward: forward(rewritten(request, pattern, replacement)) if selected in request and once() else None


def repeats_an_increment(once, request, forward):
    return forward(request) and forward(request) if b"v = v + " in request and once() else None


def refuses_an_applied_insert(once, request, forward):
    refusal = cql_response(struct.pack(">i", frames.INVALID) + frames.string(b"planted"), frames.ERROR)
    return forward(request) and refusal if b"INSERT" in request and once() else None


def repeats_a_page(once, request, forward):
    end = 13 + int.from_bytes(request[9:13], "big")
    if b"SELECT v" not in request or not request[end + 2] & 8 or not once():
        return None
    flags, page_size, serial = bytes([request[end + 2] & ~8]), request[end + 3 : end + 7], request[-2:]
    return forward(request[:5] + frames.long_string(request[9 : end + 2] + flags + page_size + serial))


def hides_a_key(read, other_key):
    """Redirects a read to an empty key. It waits until the key has had more writes than there are clients, because an empty result is
    legal while the first write, or the removal of the only element, is in progress."""
    writes = collections.Counter()

    def plant(once, request, forward):
        key = re.search(rb"['/]([xyz]\d+)[' ]", request)
        if key and read not in request:
            writes[once, key[1]] += 1
        return forward(other_key(request)) if key and read in request and writes[once, key[1]] > 12 and once() else None

    return plant


hides_a_partition = hides_a_key(b"SELECT v", lambda request: rewritten(request, rb"k = '", b"k = 'other"))
hides_an_object = hides_a_key(b"GET /", lambda request: request.replace(b" HTTP/1.1", b"other HTTP/1.1", 1))


def ignores_a_cql_condition(once, request, forward):
    if b"IF v = " not in request:
        return None
    response = forward(request)
    return forward(rewritten(request, rb"IF v = \d+", b"IF unset = null")) if not response.endswith(APPLIED[-5:]) and once() else response


def ignores_an_s3_condition(once, request, forward):
    if b"\r\nif-match:" not in request:
        return None
    response = forward(request)
    return forward(re.sub(rb"if-match:.*\n", b"", request)) if response.startswith(b"HTTP/1.1 412") and once() else response


def edits(selected, change):
    """Changes one of the responses in which `selected` is found."""

    def plant(once, request, forward):
        response = forward(request)
        return change(response) if b"/probe" not in request + response and re.search(selected, response) and once() else response

    return plant


def changes_an_etag(once, request, forward):
    chosen = re.match(rb"PUT \S*/\d+ ", request) and once()
    return re.sub(rb'"[0-9a-f]{32}"', b'"%032d"' % 0, forward(request)) if chosen else None


ONE_KEY = rb"<Contents>.*?</Contents>"
# The workload, the name of the plant, the plant, and the kinds of anomaly as which it may be reported.
PLANTS = [
    ("cql-serial", "lost", drops(rb"IF unset = null", cql_response(APPLIED)), {"stale", "lost"}),
    ("cql-serial", "refused", drops(rb"IF unset = null", cql_response(APPLIED[:-1] + b"\0")), {"wrong-reply"}),
    ("cql-serial", "stale", hides_a_partition, {"stale"}),
    ("cql-serial", "condition", ignores_a_cql_condition, {"stale"}),
    ("cql-timestamps", "lost", drops(rb"INSERT", cql_response(VOID)), {"stale", "lost"}),
    ("cql-timestamps", "stale", hides_a_partition, {"stale"}),
    ("cql-quorum", "lost", drops(rb"INSERT", cql_response(VOID)), {"lost"}),
    ("cql-quorum", "undeleted", drops(rb"DELETE .* AND v", cql_response(VOID)), {"lost"}),
    ("cql-quorum", "stale", hides_a_partition, {"stale"}),
    ("cql-quorum", "duplicate", repeats_a_page, {"duplicate"}),
    ("cql-quorum", "phantom", refuses_an_applied_insert, {"phantom"}),
    ("cql-one", "lost", drops(rb"INSERT", cql_response(VOID)), {"lost"}),
    ("cql-all-read", "lost", drops(rb"INSERT", cql_response(VOID)), {"lost"}),
    ("cql-all-read", "stale", hides_a_partition, {"stale"}),
    ("cql-all-write", "lost", drops(rb"INSERT", cql_response(VOID)), {"lost"}),
    ("cql-all-write", "stale", hides_a_partition, {"stale"}),
    ("cql-counter", "lost", drops(rb"v = v \+ ", cql_response(VOID)), {"lost"}),
    ("cql-counter", "duplicate", repeats_an_increment, {"duplicate"}),
    ("cql-counter", "stale", hides_a_partition, {"stale"}),
    ("cql-batch", "incomplete", changes(b"BATCH", rb"INSERT [^;]*\.1'[^;]*; ", b""), {"diverged"}),
    ("cql-batch", "half", changes(b"BATCH", rb"INSERT [^;]*, 1\); ", b""), {"phantom"}),
    ("s3-register", "lost", drops(rb"^PUT \S*/[xyz]\d+ (?![\s\S]*if-)", http_response(200)), {"stale", "lost"}),
    ("s3-register", "stale", hides_an_object, {"stale"}),
    ("s3-register", "condition", ignores_an_s3_condition, {"stale"}),
    ("s3-register", "damaged", edits(rb"\r\n\r\n\d+\n\d", lambda response: edited(response, rb"\n\d", b"\nx")), {"phantom"}),
    ("s3-listing", "etag", changes_an_etag, {"wrong-reply"}),
    ("s3-listing", "lost", drops(rb"^PUT \S*/\d+ ", http_response(200)), {"lost"}),
    ("s3-listing", "undeleted", drops(rb"^DELETE \S*/\d+ ", http_response(204)), {"lost"}),
    ("s3-listing", "stale", edits(b"<IsTruncated>true", lambda response: edited(response, ONE_KEY, b"")), {"stale"}),
    ("s3-listing", "duplicate", edits(ONE_KEY, lambda response: edited(response, ONE_KEY, rb"\g<0>\g<0>")), {"duplicate"}),
]


def http_hook(upstream, hook):
    """A handler that forwards each request on a connection of its own, because the server closes it after the response."""
    host, port = upstream.split(":")

    def forward(request):
        with socket.create_connection((host, int(port))) as connection:
            connection.sendall(request)
            return read_http(Peer(connection))

    return lambda client, _: client.send(hook(read_http(client), forward))


def through_proxies(workload, hook, *words):
    """Runs the workload against the first two nodes of the demo, as if it were another server."""
    over_cql = workload.startswith("cql")
    with contextlib.ExitStack() as stack:
        endpoints = []
        for node in (1, 2):
            upstream = f"{NETWORK}.{node}:{9042 if over_cql else 9000}"
            serve = lockstep(read_frame, read_frame, hook) if over_cql else http_hook(upstream, hook)
            endpoints.append(stack.enter_context(proxy(upstream, serve)))
        target = ("cassandra", "--database", "shop") if over_cql else ("s3",)
        return verify("--target", *target, "--endpoints", ",".join(endpoints), "--workload", workload, *words)


def finds(workload, name, plant, kinds, nth=4):
    """Whether a run with one planted anomaly reports it. A run that is too slow to get to the plant is repeated for longer."""
    for seconds in (1, 4, 16, 64):
        once = Once(nth)
        # The final reads wait for what may still arrive until the timeout.
        timeout = ("--timeout", f"{4 * seconds}s") if workload == "cql-one" or name == "incomplete" else ()

        def hook(request, forward, once=once):
            return plant(once, request, forward) or forward(request)

        result = through_proxies(workload, hook, "--duration", f"{seconds}s", *timeout)
        if once.happened and result.code != UNDECIDED:
            break
    found = {anomaly["kind"] for anomaly in workloads(result)[workload]["anomalies"]} if result.code == VIOLATED else set()
    print(f"{workload} {name}: exit code {result.code}, {sorted(found)}, after {seconds} s", flush=True)
    return once.happened and bool(found & kinds)


def cql_levels_are_valid():
    with shared_cluster() as demo:
        cql(SHOP)
        claim_valid(verify("shop", "--no-faults", "--duration", "5s", demo=demo), *CQL, *DATA_CENTERS)
        claim(b"verify" not in cql("SELECT keyspace_name, table_name FROM system_schema.tables"), "no table is left")


def s3_is_valid():
    with shared_cluster() as demo:
        does(demo, "fs", "mb", "s3://photos")
        claim_valid(verify("coterie-files", "--no-faults", "--duration", "3s", "--rate", 200, demo=demo), *S3)
        claim_valid(
            verify("--target", "s3", "--endpoints", f"{NETWORK}.1:9000", "--database", "photos", "--duration", "3s", "--rate", 200), *S3
        )
        claim("verify" not in does(demo, "fs", "ls") + does(demo, "fs", "ls", "s3://photos/"), "no bucket and no object is left")


def planted_anomalies_are_found():
    chosen = {
        "cql-serial condition",
        "cql-quorum lost",
        "cql-counter duplicate",
        "cql-batch half",
        "s3-register condition",
        "s3-listing stale",
        "s3-listing etag",
        "cql-serial refused",
    }
    with shared_cluster():
        cql(SHOP)
        for plant in PLANTS:
            if " ".join(plant[:2]) in chosen:
                # A concurrent write can make a planted result a legal one.
                claim(any(finds(*plant) for _ in range(3)), f"{plant[0]} finds the plant '{plant[1]}'")
        claim(b"verify" not in cql("SELECT keyspace_name, table_name FROM system_schema.tables"), "no table is left")


def broken_responses_are_never_valid():
    def rows(flags, columns, rest):
        return cql_response(struct.pack(">iii", 2, flags, columns) + rest)

    endless = b"<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken></ListBucketResult>"
    foreign = b"<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>holiday.jpg</Key></Contents></ListBucketResult>"
    cases = {
        ("cql-quorum", b"SELECT v FROM"): [
            cql_response(VOID),
            cql_response(b"", frames.ERROR),
            rows(4, 0, struct.pack(">i", 2**31 - 1)),
            rows(0, 2**31 - 1, b""),
            rows(6, 1, frames.long_string(bytes(1 << 20)) + bytes(4)),
            b"\x84\0\0\0\x08\x7f\xff\xff\xff",
        ],
        ("s3-listing", b"list-type"): [http_response(200, body) for body in (endless[:-5], foreign, b"<a>" * 100_000)],
    }
    with shared_cluster():
        cql(SHOP)
        for (workload, selected), responses in cases.items():
            turn = itertools.cycle(responses)

            def hook(request, forward, selected=selected, turn=turn):
                return next(turn) if selected in request and re.search(rb"('|%2F)[xyz]\d", request) else forward(request)

            result = through_proxies(workload, hook, "--duration", "1s", "--timeout", "3s", "--rate", 60)
            claim(result.code in (UNDECIDED, CANNOT_CONNECT), f"{workload} has no verdict", result)


def enable_authentication(demo):
    for user in ("root", "guest"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")


def a_missing_permission_is_named():
    with shared_cluster() as demo:
        cql(SHOP)
        enable_authentication(demo)
        demo.environment["COTERIE_USER"] = "guest"
        refused = verify("--target", "cassandra", "--endpoints", f"{NETWORK}.1:9042", "--database", "shop", demo=demo)
        claim(refused.code == DENIED and "guest has no ALL permission on shop" in refused.err, "creating a table is refused", refused)
        refused = verify("--target", "s3", "--endpoints", f"{NETWORK}.1:9000", demo=demo)
        claim(refused.code == DENIED and "SignatureDoesNotMatch" in refused.err, "a password is no access key", refused)


def logins_and_tls_work():
    with DemoCluster(nodes=1, options=("--tls",)) as demo:
        does(demo, "keyspace", "create", "shop", "--replication", "leaderless", "--partition", "token", "--replicas", 1)
        does(demo, "fs", "mb", "s3://photos")
        enable_authentication(demo)
        brief = ("--no-faults", "--duration", "3s", "--rate", 100)
        claim_valid(verify("shop", "--workload", "cql-serial", *brief, demo=demo), "cql-serial")
        claim_valid(verify("coterie-files", *brief, demo=demo), *S3)


if __name__ == "__main__":
    main(
        cql_levels_are_valid,
        s3_is_valid,
        planted_anomalies_are_found,
        broken_responses_are_never_valid,
        a_missing_permission_is_named,
        logins_and_tls_work,
    )
