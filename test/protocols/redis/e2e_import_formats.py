#!/usr/bin/env python3
"""`coterie import redis` with large streams, over TLS, and with the formats of Redis 8 and Valkey.

Each file in rdb/ was saved after FILL by the server that it is named for. redis-8.8.rdb also has the auxiliary data of a module.
SERVERS=PATH,... adds servers to those that are followed with these commands; Debian has only Redis 7.0."""

import contextlib
import json
import os
import signal
import subprocess

import redis

from demo_cluster import BINARY, HERE, NETWORK, DemoCluster, claim, main, wait_for
from protocols.http.e2e_service_urls import issue
from support.redis_client import plain_redis

HOST, PORT = f"{NETWORK}.200", 7101
FAR_MS = 4_102_444_800_000
# A server refuses those that it does not have.
FILL = [
    f"SET string text PXAT {FAR_MS}",
    "RPUSH list a 2",
    "SADD set a",
    "ZADD sorted 1.5 a",
    "HSET small a 1 b 2",
    f"HSET large a 1 b {'x' * 100}",
    f"HPEXPIREAT small {FAR_MS} FIELDS 1 a",
    f"HPEXPIREAT large {FAR_MS} FIELDS 1 a",
    "XADD stream 1-1 a b",
    "XADD stream 2-2 c d",
    "XGROUP CREATE stream g 0",
    "XREADGROUP GROUP g c STREAMS stream >",
    "XNACK stream g FAIL IDS 1 2-2",
    "XADD once IDMP p i * a b",
    "ARMSET sparse 0 a 7 1.5 5000 -3",
    "ARSEEK sparse 9",
]
NEWER = [
    f"HSETEX small PXAT {FAR_MS} FIELDS 1 c 3",
    "HINCRBYFLOAT small c 1.5",
    "HGETDEL large FIELDS 1 b",
    f"MSETEX 2 k v l w PXAT {FAR_MS}",
    "SET k w IFEQ v",
    "XADD stream KEEPREF MAXLEN 5 3-3 e f",
    "XACKDEL stream g IDS 1 1-1",
    "ARINSERT sparse b",
    "XCFGSET once IDMP-DURATION 50",
]


def connect(*address, **options):
    client = plain_redis(*address, decode_responses=True, socket_timeout=300, **options)
    client.response_callbacks.clear()
    return client


def send(client, commands):
    for command in commands:
        with contextlib.suppress(redis.ResponseError):
            client.execute_command(*command.split())


def pairs(words):
    return dict(zip(words[::2], words[1::2], strict=True))


def stream_of(ask, key):
    info = pairs(ask("XINFO", "STREAM", key))
    groups = [pairs(group) for group in ask("XINFO", "GROUPS", key)]
    return (
        ask("XRANGE", key, "-", "+"),
        [info[name] for name in ("last-generated-id", "max-deleted-entry-id", "entries-added")],
        [
            (
                group["name"],
                group["last-delivered-id"],
                group["entries-read"],
                [(entry, owner, count) for entry, owner, _, count in ask("XPENDING", key, group["name"], "-", "+", 100_000)],
            )
            for group in groups
        ],
    )


def hash_of(ask, key):
    fields = pairs(ask("HGETALL", key))
    try:
        return {field: (value, ask("HPEXPIRETIME", key, "FIELDS", 1, field)[0]) for field, value in fields.items()}
    except redis.ResponseError:  # Redis 7.0
        return {field: (value, -1) for field, value in fields.items()}


def contents(client):
    ask = client.execute_command
    read = {
        "string": lambda key: ask("GET", key),
        "list": lambda key: ask("LRANGE", key, 0, -1),
        "set": lambda key: sorted(ask("SMEMBERS", key)),
        "zset": lambda key: ask("ZRANGE", key, 0, -1, "WITHSCORES"),
        "hash": lambda key: hash_of(ask, key),
        "array": lambda key: (ask("ARSCAN", key, 0, 1 << 60), ask("ARNEXT", key)),
        "stream": lambda key: stream_of(ask, key),
    }
    return {
        key: (read[ask("TYPE", key)](key), ask("PEXPIRETIME", key)) for key in ask("KEYS", "*") if not key.startswith("coterie-import:")
    }


@contextlib.contextmanager
def server(demo, *more, program="redis-server"):
    words = ["--bind", HOST, "--port", str(PORT), "--save", "", "--dir", demo.path, "--repl-diskless-sync", "no", "--protected-mode", "no"]
    with subprocess.Popen([program, *words, *more], stdout=subprocess.DEVNULL) as process:
        try:
            source = connect(HOST, PORT)
            wait_for("the server responds", source.ping)
            source.flushall()
            yield source
        finally:
            process.kill()
            (demo.path / "dump.rdb").unlink(missing_ok=True)


def empty_target(demo):
    target = connect(demo.nodes["n1"]["address"])
    wait_for("the keyspace is empty", target.flushdb)
    return target


def import_words(demo, *words):
    return [
        "import",
        "redis",
        *words,
        "--keyspace",
        "redis",
        "--scratch",
        demo.path,
        "--to",
        f"{demo.nodes['n1']['address']}:6379",
        "--output",
        "json",
    ]


def imports(demo, *words):
    done = demo.coterie(*import_words(demo, *words), timeout=600)
    claim(done.code == 0, f"{words} is imported", done)


def files_of_newer_servers(demo):
    for name, second_owner in (("redis-8.6", "c"), ("redis-8.8", ""), ("valkey-9.1", "c")):
        target = empty_target(demo)
        imports(demo, HERE / "protocols/redis/rdb" / f"{name}.rdb")
        got = contents(target)
        claim(("once" in got) == name.startswith("redis"), "a stream with idempotent producers is read", got)
        got.pop("once", None)
        stream = (
            [["1-1", ["a", "b"]], ["2-2", ["c", "d"]]],
            ["2-2", "0-0", 2],
            [("g", "2-2", 2, [("1-1", "c", 1), ("2-2", second_owner, 1)])],
        )
        claim(
            got
            == {
                "string": ("text", FAR_MS),
                "list": (["a", "2"], -1),
                "set": (["a"], -1),
                "sorted": (["a", "1.5"], -1),
                "small": ({"a": ("1", FAR_MS), "b": ("2", -1)}, -1),
                "large": ({"a": ("1", FAR_MS), "b": ("x" * 100, -1)}, -1),
                "stream": (stream, -1),
            },
            f"{name} arrives whole",
            got,
        )


def large_streams(demo):
    target = empty_target(demo)
    with server(demo) as source:
        pipe = source.pipeline(transaction=False)
        for key, count, value in (("long", 12_500, "v"), ("wide", 20, "v" * 100_000), ("emptied", 600, "v")):
            for number in range(1, count + 1):
                pipe.execute_command("XADD", key, f"{number}-1", "field", value)
        pipe.execute()
        send(
            source,
            [
                "XGROUP CREATE long g 0",
                "XGROUP CREATE long idle $",
                "XREADGROUP GROUP g a COUNT 600 STREAMS long >",
                "XREADGROUP GROUP g b COUNT 30 STREAMS long >",
                "XCLAIM long g b 0 590-1",
                "XTRIM long MINID 550",
                "XDEL long 610-1 12500-1",
                f"PEXPIREAT long {FAR_MS}",
                "XGROUP CREATE emptied g 0",
                "XREADGROUP GROUP g a STREAMS emptied >",
                "XTRIM emptied MAXLEN 0",
            ],
        )
        imports(demo, f"{HOST}:{PORT}")
        ours, theirs = contents(target), contents(source)
        for key, (stream, deadline) in theirs.items():
            claim(ours[key] == (stream, deadline), f"{key} arrives with its groups", str(ours[key][0][1:])[:500], str(stream[1:])[:500])


def over_tls(demo):
    target, certs = empty_target(demo), demo.path / "source-certs"
    for words in (["init"], ["issue", "importer", "--client"]):
        made = demo.coterie("cert", *words, "--dir", certs)
        claim(made.code == 0, "certificates are issued", made)
    certificate, key = issue(certs, "source", f"IP:{HOST}")
    with server(
        demo,
        "--bind",
        HOST,
        f"{NETWORK}.201",
        "--tls-port",
        "7102",
        "--tls-ca-cert-file",
        certs / "ca.crt",
        "--tls-cert-file",
        certificate,
        "--tls-key-file",
        key,
    ) as source:
        source.set("key", "value")
        for words in ([f"{HOST}:7102", "--source-tls"], [f"{NETWORK}.201:7102", "--source-certs", certs / "importer"]):
            refused = demo.coterie(*import_words(demo, *words))
            claim(
                refused.code != 0 and "certificate" in refused.err and not contents(target),
                "an unknown CA or another host is refused",
                refused,
            )
        imports(demo, f"{HOST}:7102", "--source-certs", certs / "importer")
        claim(contents(target) == contents(source), "with a client certificate")
        source.config_set("tls-auth-clients", "no")
        demo.environment["SSL_CERT_FILE"] = str(certs / "ca.crt")
        imports(demo, f"{HOST}:7102", "--source-tls")


def following_newer_commands(demo):
    for program in ["redis-server", *filter(None, os.environ.get("SERVERS", "").split(","))]:
        target = empty_target(demo)
        with server(demo, program=program) as source:
            send(source, FILL)
            with subprocess.Popen(
                [BINARY, *import_words(demo, f"{HOST}:{PORT}", "--follow")], stdout=subprocess.PIPE, text=True
            ) as follower:
                try:
                    for commands in ([], NEWER):
                        send(source, commands)
                        wait_for(
                            f"the target equals {program}",
                            lambda target=target: contents(target) == contents(source),
                            seconds=120,
                            evidence=lambda target=target: f"{contents(target)}\n{contents(source)}",
                        )
                    follower.send_signal(signal.SIGINT)
                    out = follower.communicate(timeout=300)[0]
                    claim(follower.returncode == 0 and not json.loads(out)["refused"], "no change was refused", out)
                finally:
                    follower.kill()


if __name__ == "__main__":
    main(
        files_of_newer_servers,
        large_streams,
        over_tls,
        following_newer_commands,
        cluster=DemoCluster(nodes=1, options=["--production-defaults"]),
    )
