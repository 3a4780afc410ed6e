#!/usr/bin/env python3
"""Reads below linearizable, from unmodified clients: a connection takes what it has seen to another node, another
client and another door; who reads so is answered by a replica that is alone; what a keyspace cannot keep is refused."""

import base64
import json
import urllib.error
import urllib.request

import redis

from demo_cluster import DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

MAIN, CART = 1, 0  # databases


def connect(demo, name, database=MAIN):
    return plain_redis(host=demo.nodes[name]["address"], port=6379, db=database, socket_timeout=60, decode_responses=True,
                       single_connection_client=True)


def refusal(ask):
    try:
        return f"served: {ask()}"
    except redis.RedisError as error:
        return f"{error.status_code} {error}"


def post(demo, name, key, **metadata):
    """A range over the JSON gateway: the value; the error's text if it is refused."""
    headers = {f"Grpc-Metadata-Coterie-{word}": value for word, value in metadata.items()}
    body = json.dumps({"key": base64.b64encode(key.encode()).decode()}).encode()
    request = urllib.request.Request(f"http://{demo.nodes[name]['address']}:2379/v3/kv/range", body, headers)
    try:
        with urllib.request.urlopen(request, timeout=60) as answer:
            found = json.load(answer).get("kvs", [])
        return base64.b64decode(found[0]["value"]).decode() if found else None
    except urllib.error.HTTPError as error:
        return json.load(error)["error"]


def a_token_goes_with_its_client():
    with DemoCluster() as demo:
        writer, reader = connect(demo, "n1"), connect(demo, "n2")
        wait_for("it takes writes", lambda: "True" in refusal(lambda: writer.set("x", "0")))
        claim(reader.execute_command("COTERIE READ sequential") == "OK", "a level is chosen")
        for number in range(15):
            writer.set("x", number)
            token = writer.execute_command("COTERIE TOKEN")
            claim(len(token) <= 1024, "a token is short", token)
            claim(reader.execute_command("COTERIE", "TOKEN", token) == "OK", "and is taken at another node")
            claim(reader.get("x") == str(number), f"which then has write {number}")
            claim(post(demo, "n3", "x", Token=token) == str(number), "and so has a third one, over HTTP")
        demo.done("put", "y", "etcd", at=["n1"])
        claim(reader.execute_command("COTERIE", "TOKEN", demo.revision()) == "OK", "a revision of etcd's is one, too")
        claim(reader.get("y") == "etcd", "whose write is seen")
        for level in ("bounded(500ms)", "bounded(100versions)"):
            claim(reader.execute_command("COTERIE READ", level) == "OK" and reader.get("y") == "etcd", f"{level} is served")
        # Replicas that merge.
        writer, reader = connect(demo, "n1", CART), connect(demo, "n2", CART)
        for connection in (writer, reader):
            claim(connection.execute_command("COTERIE READ session") == "OK", "sessions are kept on leaderless keyspaces")
        for number in range(15):
            writer.set(f"cart{number}", number)
            reader.execute_command("COTERIE", "TOKEN", writer.execute_command("COTERIE TOKEN"))
            claim(reader.get(f"cart{number}") == str(number), f"write {number} is seen at another node")
        for level in ("linearizable", "causal"):
            said = refusal(lambda level=level: reader.execute_command(f"COTERIE READ {level}"))
            claim("COT-1030" in said and "level is session" in said, f"{level} is refused, and the nearest level named", said)
        explained = demo.coterie("keyspace", "explain", "main")
        claim("sequential" in explained.out and "no round trip at a replica" in explained.out, "levels are explained", explained)


def a_replica_that_is_alone_answers_sessions():
    with DemoCluster() as demo:
        leader = demo.leader()
        reader = next(name for name in demo.nodes if name != leader)
        session, newest = connect(demo, reader), connect(demo, reader)
        wait_for("it takes writes", lambda: "True" in refusal(lambda: session.set("x", "1")))
        session.execute_command("COTERIE READ session")
        others = [name for name in demo.nodes if name != reader]
        for name in others:
            claim(demo.coterie("fault", "pause", name).code == 0, f"{name} is paused")
        for _ in range(100):
            claim(session.get("x") == "1", "a session is shown what it wrote")
        claim(post(demo, reader, "x", Read="eventual") == "1", "so is who asks for anything, over HTTP")
        claim("CLUSTERDOWN" in refusal(lambda: newest.get("x")), "nobody can tell whether that is the newest")
        claim(post(demo, reader, "x", Read="bounded(100versions)") != "1", "nor how many are newer")
        claim("CLUSTERDOWN" in refusal(lambda: session.set("x", "2")), "nor take a write")
        claim(session.get("x") == "1", "the session goes on")
        for name in others:
            claim(demo.coterie("fault", "resume", name).code == 0, f"{name} goes on")
        wait_for("all is served again", lambda: refusal(lambda: newest.set("x", "3")) == "served: True")
        token = newest.execute_command("COTERIE TOKEN")
        session.execute_command("COTERIE", "TOKEN", token)
        claim(session.get("x") == "3", "and the session sees what it is told of")


if __name__ == "__main__":
    main(a_token_goes_with_its_client, a_replica_that_is_alone_answers_sessions)
