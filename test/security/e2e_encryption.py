#!/usr/bin/env python3
"""Encryption at rest: no marker is in any file, a wrong key changes nothing, and crashes during a rotation lose nothing."""

import contextlib
import http.client
import os
import random
import re
import secrets
import threading
from pathlib import Path

import psycopg2
import redis

from demo_cluster import BINARY, NETWORK, claim, does, main, run, wait_for
from golden import cql
from support.data_models import CLIENTS, ERRORS, S3, Bucket, Cql, Etcd, Events, Queue, RedisModel, Registry, Sql, Topic, retried
from support.procedures import Cluster, Table
from support.redis_client import plain_redis

MAGIC = b"COTCRYPT"
PLAIN_NAMES = {"lock", "LOCK", "owner", "wal.end", "encryption-keys"}  # as the manual lists them
SSE = {"x-amz-server-side-encryption": "AES256"}
RULE = (
    "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>{}</SSEAlgorithm>"
    "</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
)


class SingleCopyCql(Cql):
    def create(self, cluster):
        statement = "CREATE KEYSPACE IF NOT EXISTS wide WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 1}"
        retried(statement, lambda: cql.execute(statement, host=cluster.host()))
        super().create(cluster)


def mark(clients):
    """Puts a random marker, which compression cannot shorten, into each client's values. Returns the clients' names by marker."""
    markers = {}
    for client in clients:
        marker = secrets.token_hex(16)
        markers[marker.encode()] = client.name
        if isinstance(client, Bucket):
            client.value = lambda number, marker=marker, value=client.value: marker.encode() + value(number)
        else:
            client.value = lambda number, marker=marker: f"{marker}-{number}"
    return markers


def contents(*directories):
    files = {}
    for directory in directories:
        for parent, _, names in os.walk(directory):
            for name in names:
                with contextlib.suppress(FileNotFoundError):
                    files[Path(parent, name)] = Path(parent, name).read_bytes()
    return files


def visible(files, markers):
    return {name for marker, name in markers.items() if any(marker in content for content in files.values())}


def states(cluster, *words):
    done = cluster.coterie("encryption", *words, "--output", "json", timeout=400)
    claim(done.code == 0, f"coterie encryption {words} succeeds", done)
    return {one["node"]: one for one in done.json()}


def claim_encrypted(cluster, markers):
    """Waits until all files are rewritten."""
    for node, state in states(cluster, "status", "--wait").items():
        files = contents(cluster.directory / node)
        claim(not visible(files, markers), f"no marker is in a file of {node}", visible(files, markers))
        header = MAGIC + b"." + re.escape(bytes.fromhex(state["data_key"])[::-1])
        # A power cut may leave a new file with zeros.
        other = [
            path for path, content in files.items() if path.name not in PLAIN_NAMES and any(content) and not re.match(header, content, re.S)
        ]
        claim(not other, f"every file of {node} has the current data key", *other)


def write_keys(path, *keys):
    """In one step, since nodes read the file at any time."""
    path.with_suffix(".new").write_text("".join(f"{key}\n" for key in keys))
    path.with_suffix(".new").replace(path)


def restart(cluster, node):
    does(cluster, "fault", "kill", node)
    does(cluster, "fault", "restart", node)
    cluster.wait_until_healthy()


def s3(cluster, method, target, body=None, headers=None):
    """The status, the encryption header and the body of the response."""
    with contextlib.closing(http.client.HTTPConnection(cluster.host(), S3, timeout=120)) as connection:
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        return response.status, response.getheader("x-amz-server-side-encryption"), response.read()


def spilled(cluster, marker):
    """The contents of the files of a sort that is in progress. They have no names."""
    with contextlib.closing(psycopg2.connect(host=cluster.host(), user="postgres", dbname="postgres")) as connection:
        cursor = connection.cursor()
        cursor.execute("SET work_mem = '64kB'")
        cursor.execute(f"DECLARE c CURSOR FOR SELECT n, repeat('{marker}', 8) || n FROM generate_series(1, 8000) n ORDER BY 2 DESC")
        cursor.execute("FETCH 1 FROM c")
        found = []
        for descriptor in Path(f"/proc/{cluster.coterie_state()['nodes'][0]['pid']}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):
                if "/spill-" in str(descriptor.readlink()):
                    found.append(descriptor.read_bytes())
        cursor.execute("FETCH ALL FROM c")
        rows = cursor.fetchall()
        claim(len(rows) == 7999 and all(text == f"{marker * 8}{n}" for n, text in rows), "the sort returns its rows")
    claim(any(found), "the sort has spilled")
    return b"".join(found)


def s3_accepts_aes256(cluster):
    wait_for("the header is accepted", lambda: s3(cluster, "PUT", "/sse/new", b"x", SSE)[:2] == (200, "AES256"))
    claim(s3(cluster, "GET", "/sse/new") == (200, "AES256", b"x"), "a new object is reported as encrypted")
    claim(s3(cluster, "HEAD", "/sse/old")[:2] == (200, None), "an object from before is not")
    copied = s3(cluster, "PUT", "/sse/old", None, {**SSE, "x-amz-copy-source": "/sse/old"})
    claim(copied[:2] == (200, "AES256") and s3(cluster, "GET", "/sse/old") == (200, "AES256", b"old"), "until it is copied", copied)
    _, header, created = s3(cluster, "POST", "/sse/parts?uploads", None, SSE)
    upload = re.search(rb"<UploadId>(.*)</UploadId>", created)[1].decode()
    claim(header == s3(cluster, "PUT", f"/sse/parts?uploadId={upload}&partNumber=1", b"p")[1] == "AES256", "so is a multipart upload")
    for headers in ({"x-amz-server-side-encryption": "aws:kms"}, {"x-amz-server-side-encryption-customer-algorithm": "AES256"}):
        claim(s3(cluster, "PUT", "/sse/other", b"x", headers)[0] == 501, f"{headers} is refused")
    for method, body, status, text in (
        ("GET", None, 404, b"ServerSideEncryptionConfigurationNotFoundError"),
        ("PUT", RULE.format("aws:kms"), 501, b"NotImplemented"),
        ("PUT", "<ServerSideEncryptionConfiguration/>", 400, b"MalformedXML"),
        ("PUT", RULE.format("AES256"), 200, b""),
        ("GET", None, 200, b"<SSEAlgorithm>AES256<"),
        ("DELETE", None, 204, b""),
        ("GET", None, 404, b""),
    ):
        got = s3(cluster, method, "/sse?encryption", body)
        claim(got[0] == status and text in got[2], f"{method} of the bucket's encryption gets {status}", got)


def wrong_keys_change_nothing(cluster, key_file, key):
    state, data = states(cluster, "status")["n1"], cluster.directory / "n1"
    write_keys(key_file, secrets.token_hex(32))
    refused = cluster.coterie("encryption", "rotate")
    claim(refused.code == 4 and state["master_key"] in refused.err, "a rotation without the key in use is refused", refused)
    claim(states(cluster, "status")["n1"]["data_key"] == state["data_key"], "and changes nothing")
    does(cluster, "fault", "kill", "n1")
    before = contents(data)
    for words, text in (
        (["--encryption-key-file", key_file], state["master_key"]),
        ([], "no key is configured"),
        (["--encryption-key-file", cluster.path / "absent"], "cannot be read"),
        (["--encryption-key-command", "exit 7"], "exited with code 7"),
    ):
        refused = run(BINARY, "start", "--data-dir", data, "--listen-host", f"{NETWORK}.9", *words)
        claim(refused.code == 4 and "COT-2040" in refused.err and text in refused.err, f"a start with {words} is refused", refused)
        claim(contents(data) == before, "and changes no file")
    write_keys(key_file, key)
    does(cluster, "fault", "restart", "n1")
    cluster.wait_until_healthy()


def markers_vanish_through_every_protocol():
    clients = [Etcd(), RedisModel(9, "cache2", 1), Sql(), SingleCopyCql(), Topic(), Queue(), Events(), Bucket("S3", "copies"), Registry()]
    markers, spill_marker, written = mark(clients), secrets.token_hex(16), []

    def write_and_read():
        numbers = [len(written), len(written) + 1]
        written.extend(numbers)
        for client in clients:
            retried(f"{client.name} can be read", lambda client=client: client.read(cluster.host(), []))
            for number in numbers:
                client.put(cluster.host(), number)
            found = sorted(client.read(cluster.host(), written))
            claim(found == [(number, client.value(number)) for number in written], f"{client.name} has every value")

    with Cluster(1) as cluster:
        data, key_file, old, new = cluster.directory / "n1", cluster.path / "keys", secrets.token_hex(32), secrets.token_hex(32)
        for client in clients:
            client.create(cluster)
        write_and_read()
        claim(visible(contents(data), markers) == set(markers.values()), "without a key, each marker is found")
        claim(spill_marker.encode() in spilled(cluster, spill_marker), "also in a spill file")
        claim(s3(cluster, "PUT", "/sse")[0] == s3(cluster, "PUT", "/sse/old", b"old")[0] == 200, "an object is stored")
        claim(s3(cluster, "PUT", "/sse/new", b"x", SSE)[0] == s3(cluster, "GET", "/sse?encryption")[0] == 501, "S3 refuses AES256")
        claim(cluster.coterie("encryption", "status", "--wait").code == 8, "the wait for encryption fails")

        write_keys(key_file, old)
        cluster.environment["COTERIE_ENCRYPTION_KEY_FILE"] = str(key_file)
        restart(cluster, "n1")
        write_and_read()
        claim_encrypted(cluster, markers)
        claim(spill_marker.encode() not in spilled(cluster, spill_marker), "the marker is in no spill file")
        claim("n1: encrypted; master key" in does(cluster, "status"), "status shows it")
        s3_accepts_aes256(cluster)

        before = states(cluster, "status")["n1"]
        write_keys(key_file, new, old)
        after = states(cluster, "rotate")["n1"]
        claim(all(before[key] != after[key] for key in ("master_key", "data_key")), "a rotation changes both keys", before, after)
        write_and_read()
        claim_encrypted(cluster, markers)
        wrong_keys_change_nothing(cluster, key_file, new)
        write_and_read()

        does(cluster, "encryption", "decrypt", data / "chunks", cluster.path / "plain", "--data-dir", data, "--key-file", key_file)
        claim(visible(contents(cluster.path / "plain"), markers) == {"S3"}, "a directory can be decrypted")
        told = (cluster.directory / "n1.log").read_text() + does(cluster, "status", "--output", "json")
        claim(old not in told and new not in told, "no key is in the log or the status")


def keep_engines_busy(cluster, stopping):
    """Writes enough for flushes, compactions and new log segments, so that a rotation meets them."""
    while not stopping.wait(0.02):
        with contextlib.suppress(*ERRORS, redis.RedisError), plain_redis(cluster.host(), db=16, socket_timeout=120) as client:
            client.set(f"ballast/{random.randrange(100)}", random.randbytes(50_000))


def crash_during_rotation(table, key_file, keys, fault, nodes):
    cluster = table.cluster
    keys.insert(0, secrets.token_hex(32))
    write_keys(key_file, *keys)
    table.step()
    states(cluster, "rotate")
    target = random.randrange(1, 40)
    wait_for("the rotation is under way", lambda: cluster.admin("GET", "/encryption", node=nodes[0])["percent"] >= target)
    state = cluster.admin("GET", "/status", node=nodes[0])["encryption"]
    claim(state["state"] == "rewriting" and state["pending_bytes"] > 0, "the status shows the progress", state)
    does(cluster, "fault", fault, ",".join(nodes))
    write_keys(key_file, keys[0])
    does(cluster, "fault", "restart", ",".join(nodes))
    table.wait_until_healthy()
    table.wait_for_writes()
    table.compare(f"after a {fault} of {nodes} during a rotation")


def crashes_during_rotations_lose_nothing():
    """Every data model writes all the time. The rate limit makes a rotation last long enough to be interrupted."""
    markers, table, stopping, keys = mark(CLIENTS), Table(), threading.Event(), [secrets.token_hex(32)]
    # These may lose acknowledged writes in a power cut, with or without encryption.
    table.all_rows = [row for row in table.all_rows if not row.client.asynchronous and row.client.replication != "primary"]
    with Cluster(4) as cluster:
        key_file = cluster.path / "keys"
        write_keys(key_file, *keys)
        table.create_rows(cluster)
        ballast = threading.Thread(target=keep_engines_busy, args=[cluster, stopping], daemon=True)
        with table.writing():
            ballast.start()
            found = visible(contents(*(cluster.directory / node for node in cluster.running)), markers)
            claim(found == {row.client.name for row in table.rows}, "without a key, each marker is found", found)
            cluster.environment["COTERIE_ENCRYPTION_KEY_FILE"] = str(key_file)
            for node in cluster.running:
                claim(s3(cluster, "PUT", "/none/x", b"x", SSE)[0] == 501, "S3 refuses AES256 while a node has no key")
                restart(cluster, node)
            claim_encrypted(cluster, markers)
            does(cluster, "set", "move_rate", "1MiB")
            crash_during_rotation(table, key_file, keys, "kill", ["n2"])
            for _ in range(int(os.environ.get("POWER_CUTS", "1"))):
                crash_during_rotation(table, key_file, keys, "power-cut", list(cluster.running))
            does(cluster, "set", "move_rate", "default")
            claim_encrypted(cluster, markers)
            stopping.set()
        ballast.join()
        table.compare("after the rotations")


def new_nodes_need_a_key_and_full_disks_only_delay():
    client = Etcd()
    markers = mark([client])
    with Cluster(1, ENCRYPTION_KEY_COMMAND=f"echo {secrets.token_hex(32)}") as cluster:
        client.put(cluster.host(), 1)
        wait_for("the cluster knows that all nodes encrypt", lambda: s3(cluster, "GET", "/none?encryption")[0] != 501)
        words = "--data-dir", cluster.path / "keyless", "--listen-host", f"{NETWORK}.9", "--name", "keyless", "--cluster", "demo"
        refused = run(BINARY, "start", *words, "--join", f"{cluster.host()}:7071")
        claim(refused.code == 1 and "needs encryption_key_file" in refused.err, "a node without a key cannot join", refused)
        does(cluster, "node", "add", "--timeout", "5m", timeout=400)
        claim_encrypted(cluster, markers)

        does(cluster, "set", "move_rate", "1MiB")
        states(cluster, "rotate", "--node", "n1")
        does(cluster, "fault", "disk-full", "n1")
        wait_for("the rewriting reports the full disk", lambda: "COT-2002" in (states(cluster, "status")["n1"]["error"] or ""))
        claim(cluster.coterie("encryption", "rotate", "--node", "n1").code != 0, "another rotation fails")
        does(cluster, "fault", "heal")
        claim_encrypted(cluster, markers)
        claim(client.read(cluster.host(), []) == [(1, client.value(1))], "the value is intact")


def a_lost_key_file_is_reported():
    key = secrets.token_hex(32)
    with Cluster(1) as cluster:
        key_file = cluster.path / "keys"
        write_keys(key_file, key)
        cluster.environment["COTERIE_ENCRYPTION_KEY_FILE"] = str(key_file)
        restart(cluster, "n1")
        config = cluster.path / "node.toml"
        config.write_text(f'data_dir = "{cluster.directory / "n1"}"\nencryption_key_file = "{key_file}"\n')
        write_keys(key_file, secrets.token_hex(32))
        wait_for("the condition is raised", lambda: "encryption_key" in cluster.conditions("n1"))
        advice = cluster.coterie("doctor", "--config", config)
        claim(advice.code != 0 and "needs the key with fingerprint" in " ".join(advice.out.split()), "doctor names the key", advice)
        write_keys(key_file, key)
        wait_for("the condition clears", lambda: "encryption_key" not in cluster.conditions("n1"))


if __name__ == "__main__":
    main(
        markers_vanish_through_every_protocol,
        crashes_during_rotations_lose_nothing,
        new_nodes_need_a_key_and_full_disks_only_delay,
        a_lost_key_file_is_reported,
    )
