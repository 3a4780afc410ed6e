#!/usr/bin/env python3
"""Authentication covers every node: it is not enabled while one is away, a new one needs a token, and a member its key."""

import re
import socket
import struct
import subprocess

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, wait_for
from protocols.kafka.kafka_wire import crc32c

LOGIN = {"COTERIE_USER": "root", "COTERIE_PASSWORD": "secret"}
# Of src/node/host/peer_types.h and src/base/error_table.inc.
HELLO, PING, REFUSAL, BULK_HELLO, CHALLENGE, PROOF = 1, 5, 11, 13, 25, 26
KEY_REFUSED = 3010


def add_root(demo):
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="secret")


def enabling_needs_every_node():
    with DemoCluster(environment={"COTERIE_REACTORS": "1"}) as demo:
        add_root(demo)
        does(demo, "fault", "kill", "n3")
        wait_for("the others have a leader", lambda: demo.etcdctl("put", "key", "hidden", at=["n1"]).code == 0)
        for refused in (demo.coterie("auth", "enable"), demo.etcdctl("auth", "enable", at=["n1"])):
            claim(refused.code != 0 and "Start or remove n3 first" in refused.err, "it is refused, and names the node", refused)
        claim(demo.etcdctl("get", "key", at=["n1"]).code == 0, "nothing has changed")
        does(demo, "fault", "restart", "n3")
        does(demo, "auth", "enable")
        demo.environment.update(LOGIN)
        for node in demo.nodes:
            does(demo, "fault", "kill", node)
        does(demo, "fault", "restart", "n3")
        wait_for("n3 runs alone", lambda: demo.ready("n3"))
        read = demo.etcdctl("get", "key", "--consistency=s", at=["n3"])
        claim(read.code != 0 and "user name is empty" in read.err, "a node that restarts cut off needs a login", read)


def joining_needs_a_token():
    with DemoCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}) as demo:
        cluster = re.search(r'^cluster = "(.*)"', (demo.directory / "n1.toml").read_text(), re.MULTILINE)[1]

        def start(name, number, *words):
            own = "--name", name, "--data-dir", demo.path / name, "--listen-host", f"{NETWORK}.{number}", "--cluster", cluster
            return [str(word) for word in (BINARY, "start", *own, "--join", f"{demo.nodes['n1']['address']}:7071", *words)]

        add_root(demo)
        does(demo, "auth", "enable")
        for refused, reason in (
            (run(*start("intruder", 41)), "needs a join token"),
            (run(*start("intruder", 41, "--join-token", "none")), "none of this cluster's"),
            (demo.coterie("node", "add"), "COT-0008"),
        ):
            claim(refused.code == 3 and reason in refused.err, "no node joins without a token", refused)
        demo.environment.update(LOGIN)
        claim(re.search(r"join_token +required", does(demo, "settings")), "the setting says so")
        optional = demo.coterie("set", "join_token", "optional")
        claim(optional.code != 0 and "certificates" in optional.err, "and cannot be relaxed", optional)
        claim("Added n2" in does(demo, "node", "add"), "a demo's administrator adds a node")

        # As in etcd, `member add` admits the address that it names.
        demo.done("--user=root:secret", "member", "add", "expected", f"--peer-urls=http://{NETWORK}.43:7071", at=["n1"])
        token = does(demo, "node", "token").strip()
        for name, words in (("invited", start("invited", 42, "--join-token", token)), ("expected", start("expected", 43))):
            with subprocess.Popen(words, stderr=subprocess.DEVNULL, env={"COTERIE_REACTORS": "1"}) as node:
                try:
                    wait_for(f"the {name} node joins", lambda name=name: name in demo.coterie("node", "list").out)
                    does(demo, "node", "drain", name, "--wait")
                finally:
                    node.kill()


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def message(fields):
    """A protobuf message of numbers and bytes, by field number."""
    return b"".join(
        varint(number << 3) + varint(value) if isinstance(value, int) else varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields.items()
    )


def frame(kind, body=b""):
    length, rest = struct.pack("<I", len(body)), struct.pack("<BBHQI", 1, 0, kind, 0, 0) + body
    return length + struct.pack("<I", crc32c(length + rest)) + rest


def read_frame(incoming):
    length, kind = struct.unpack("<I6xH12x", incoming.read(24))
    return kind, incoming.read(length)


def connect_as(demo, cluster_id, node, kind, handshake):
    """Claims to be `node` on n1's peer port. Returns the response to a ping."""
    fields = {2: node, 3: 1, 5: f"{NETWORK}.44:7071".encode(), 7: 13} | ({10: bytes(32)} if handshake else {})
    hello = b"\x09" + struct.pack("<Q", cluster_id) + message(fields)
    with socket.create_connection((demo.nodes["n1"]["address"], 7071), timeout=60) as connection, connection.makefile("rb") as incoming:
        connection.sendall(frame(kind, hello) + frame(PING))
        if handshake:
            claim(read_frame(incoming)[0] == CHALLENGE, "the node sends a challenge")
            # Its own proof is the best that a client without a key has. Field 1, the node, is replaced.
            connection.sendall(frame(PROOF, read_frame(incoming)[1] + message({1: node})) + frame(PING))
        return read_frame(incoming)


def the_cluster_id_makes_no_member():
    with DemoCluster(environment={"COTERIE_REACTORS": "2"}) as demo:
        cluster_id = demo.etcdctl("get", "key", "-w", "json").json()["header"]["cluster_id"]
        add_root(demo)
        does(demo, "auth", "enable")
        demo.environment.update(LOGIN)
        for node in (2, 99):
            for kind in (HELLO, BULK_HELLO):
                for handshake in (False, True):
                    response, body = connect_as(demo, cluster_id, node, kind, handshake)
                    claim(response == REFUSAL and body.startswith(message({1: KEY_REFUSED})), "a client without a key is refused", body)
        does(demo, "fault", "kill", "n2")
        does(demo, "fault", "restart", "n2")
        does(demo, "status", "--wait", "healthy")
        demo.done("--user=root:secret", "put", "key", "value", at=["n2"])


if __name__ == "__main__":
    main(enabling_needs_every_node, joining_needs_a_token, the_cluster_id_makes_no_member)
