#!/usr/bin/env python3
"""Backups keep no secret that the cluster protects: neither an encrypting cluster's data in plain text, nor a shredded event key."""

import contextlib
import http.client
import http.server
import os
import tempfile
import threading
from pathlib import Path

from backup.e2e_restore_access import append, check_events
from demo_cluster import NETWORK, claim, does, main
from support.data_models import S3
from support.procedures import Cluster

AWS = {"AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any"}
EVENTS = "--keyspace", "people,event-keys"


def an_encrypting_cluster_gets_no_plain_archive_or_recovery():
    with tempfile.TemporaryDirectory() as directory:
        home = Path(directory)
        (home / "key").touch(mode=0o600)
        (home / "key").write_text(os.urandom(32).hex())
        with Cluster(3, home / "demo") as cluster:
            does(cluster, "backup", "create", home / "plain", "--keyspace", "main")
        before = {path: path.read_bytes() for path in (home / "plain").iterdir()}
        with Cluster(3, home / "demo", ENCRYPTION_KEY_FILE=str(home / "key")) as cluster:
            does(cluster, "kv", "put", "main", "key", "private")
            done = cluster.coterie("backup", "archive", home / "plain")
            claim(done.code != 0 and "must be encrypted too" in done.err, "the archive of a plain backup is refused", done)
            claim({path: path.read_bytes() for path in (home / "plain").iterdir()} == before, "and writes nothing")
            for node in ("n2", "n3"):
                cluster.kill(node)
            done = cluster.coterie("recover", home / "recovered", "--yes")
            claim(done.code != 0 and "must be encrypted too" in done.err, "a recovery without a key is refused", done)
            claim(not (home / "recovered").exists(), "and writes nothing")
            does(cluster, "recover", home / "recovered", "--yes", "--key-file", home / "key")


@contextlib.contextmanager
def cluster_with_events_and_a_bucket():
    with Cluster(1) as cluster:
        cluster.environment |= {**AWS, "AWS_ENDPOINT_URL": f"http://{cluster.host()}:{S3}"}
        does(cluster, "fs", "mb", "s3://vault")
        does(cluster, "keyspace", "create", "people", "--model", "events")
        does(cluster, "events", "encrypt", "people", "person-")
        for name in ("ann", "bob"):
            append(cluster, name)
        does(cluster, "backup", "create", "s3://vault/backups/monday", *EVENTS)
        yield cluster


def shredded_keys_are_erased_from_backups_in_s3():
    with cluster_with_events_and_a_bucket() as cluster:
        does(cluster, "backup", "create", "s3://vault/elsewhere/monday", *EVENTS)
        does(cluster, "events", "shred", "people", "person-ann")
        created = cluster.coterie("backup", "create", "s3://vault/backups/tuesday", *EVENTS)
        claim(created.code == 0 and "Warning" not in created.err, "the next backup erases the key", created)
        does(cluster, "backup", "verify", "s3://vault/backups/monday")
        # The backup in another directory shows that only the erasure keeps the key away.
        for backup, readable in (("backups/monday", ["bob"]), ("elsewhere/monday", ["ann", "bob"])):
            for keyspace in ("people", "event-keys"):
                does(cluster, "keyspace", "drop", keyspace, "--yes")
            does(cluster, "backup", "restore", f"s3://vault/{backup}", "--scratch", cluster.path)
            check_events(cluster, readable)


@contextlib.contextmanager
def proxy_of_s3(cluster, before_read):
    """Yields the URL of the cluster's buckets, for reading. `before_read` gets the path of each request first."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            before_read(self.path)
            with contextlib.closing(http.client.HTTPConnection(cluster.host(), S3, timeout=300)) as connection:
                connection.request("GET", self.path, headers=dict(self.headers))
                response = connection.getresponse()
                body = response.read()
            self.send_response_only(response.status)
            for name, value in response.getheaders():
                if name.lower() not in ("connection", "content-length", "transfer-encoding"):
                    self.send_header(name, value)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Connection", "close")
            self.end_headers()
            self.wfile.write(body)

    with http.server.HTTPServer((f"{NETWORK}.200", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://{NETWORK}.200:{server.server_port}"
        finally:
            server.shutdown()


def a_stream_that_is_shredded_during_a_restore_stays_shredded():
    with cluster_with_events_and_a_bucket() as cluster:
        shredded = []

        # The restore reads the backup's keys after it has asked the cluster which are shredded.
        def shred_before_the_keys_are_read(path):
            if not shredded and path.endswith(".blocks"):
                shredded.append(does(cluster, "events", "shred", "people", "person-ann"))

        restore = "backup", "restore", "s3://vault/backups/monday", "--keyspace", "event-keys", "--replace", "--scratch", cluster.path
        with proxy_of_s3(cluster, shred_before_the_keys_are_read) as url:
            done = cluster.coterie(*restore, "--endpoint-url", url)
        claim(shredded and done.code != 0 and "shredded during the restore" in done.err, "the restore is refused", done, shredded)
        check_events(cluster, ["bob"])
        does(cluster, *restore)
        check_events(cluster, ["bob"])


if __name__ == "__main__":
    main(
        an_encrypting_cluster_gets_no_plain_archive_or_recovery,
        shredded_keys_are_erased_from_backups_in_s3,
        a_stream_that_is_shredded_during_a_restore_stays_shredded,
    )
