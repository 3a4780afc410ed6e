#!/usr/bin/env python3
"""Users' limits hold for Kafka and for queues, and an idle fetch session learns that its user has lost a permission."""

import base64
import contextlib
import io

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.kafka.kafka_wire import Codec
from resources.kafka_workloads import PORT, Session, create, frame, wanted
from resources.workloads import Node
from support.data_models import QUEUES, send


def ask(sock, api, version, **fields):
    """None: the node has closed the connection."""
    sock.sendall(frame(api, version, **fields))
    with sock.makefile("rb") as stream:
        data = stream.read(int.from_bytes(stream.read(4), "big"))
    codec = Codec(api + "Response", version)
    return codec.read(codec.fields, io.BytesIO(data[4 + codec.flexible:])) if data else None


def users_are_limited_and_checked(demo):
    node = Node(demo)
    create(node, "private", 8).leader("private")
    for user in ("root", "alice"):
        words = ("user", "add", user, "--new-password-file", "-")
        wait_for(f"{user} is added", lambda words=words: demo.coterie(*words, stdin="pass\n").code == 0)
    does(demo, "user", "grant", "alice", "read", "streams")
    does(demo, "auth", "enable")

    def administer(*words):
        does(demo, "user", *words, "--user", "root", "--password-file", "-", stdin="pass\n")

    with contextlib.ExitStack() as stack:
        def log_in():
            sock = stack.enter_context(node.connect(PORT))
            ask(sock, "SaslHandshake", 1, mechanism="PLAIN")
            response = ask(sock, "SaslAuthenticate", 1, auth_bytes=b"\0alice\0pass")
            return response and response["error_code"] == "NONE" and sock

        session = Session(sock := wait_for("alice logs in", log_in))
        claim(session.fetch(topics=wanted("private", [0]))[0]["error_code"] == "NONE", "she may read")
        claim(session.fetch() == {}, "her session is idle")

        def errors_without_session():
            return {one["error_code"] for one in ask(sock, "Fetch", 12, topics=wanted("private", range(8)))["responses"][0]["partitions"]}

        wait_for("her connection watches all partitions", lambda: errors_without_session() == {"NONE"})
        administer("revoke", "alice", "read", "streams")
        claim(wait_for("it has news", session.fetch)[0]["error_code"] == "TOPIC_AUTHORIZATION_FAILED", "it reports the lost permission")
        claim(errors_without_session() == {"TOPIC_AUTHORIZATION_FAILED"}, "so does a fetch without a session")
        administer("grant", "alice", "read", "streams")
        wait_for("it recovers", lambda: session.fetch()[0]["error_code"] == "NONE")

        administer("limit", "alice", "--connections", "1", "--requests-per-second", "2")
        wait_for("a second connection is closed", lambda: log_in() is None)
        wait_for("a request is delayed, and not refused", lambda: ask(sock, "Metadata", 7, topics=[])["throttle_time_ms"] > 0)
        delays = [ask(sock, "Heartbeat", 3, group_id="g", member_id="m")["throttle_time_ms"] for _ in range(10)]
        claim(not any(delays), "heartbeats are not delayed", delays)
        sock.close()
        wait_for("a connection is accepted again", log_in)

    basic = {"Authorization": "Basic " + base64.b64encode(b"alice:pass").decode()}
    wait_for("requests for queues are refused", lambda: 503 in [send(node.host, QUEUES, "GET", "/v1/queues/private", None, basic)[0]
                                                                for _ in range(10)])


if __name__ == "__main__":
    main(users_are_limited_and_checked, cluster=DemoCluster(1))
