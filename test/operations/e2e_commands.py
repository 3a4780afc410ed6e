#!/usr/bin/env python3
"""Commands report what really happened: a backup to a store that fails as S3 does, a restore's Redis database numbers, arguments in
brackets, a wrong password."""

import http.server
import os
import socket
import threading
import urllib.parse

from demo_cluster import NETWORK, DemoCluster, claim, main, wait_for
from support.redis_client import plain_redis

CUT = (200, '<?xml version="1.0"?>\n  ')


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>planned</Message></Error>"


class Store(http.server.BaseHTTPRequestHandler):
    """One bucket. `server.faults` has the responses that each operation gives before it works. Bodies end with the connection."""

    def log_message(self, *_):
        pass

    def serve(self):
        url = urllib.parse.urlsplit(self.path)
        key, query = urllib.parse.unquote(url.path).removeprefix("/bucket/"), dict(urllib.parse.parse_qsl(url.query, True))
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        operation = " ".join([self.command, *[name for name in ("uploads", "partNumber", "uploadId", "list-type") if name in query][:1]])
        faults, headers = self.server.faults.get(operation), {"ETag": '"tag"'}
        status, text = faults.pop(0) if faults else self.perform(operation, key, query, body, headers)
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text if isinstance(text, bytes) else text.encode())

    def perform(self, operation, key, query, body, headers):
        objects, parts = self.server.objects, self.server.parts
        if operation == "GET":
            return self.read(objects[key], headers) if key in objects else error(404, "NoSuchKey")
        if operation == "GET list-type":
            prefix = query["prefix"]
            names = {prefix + name[len(prefix):].split("/")[0] for name in objects if name.startswith(prefix)}
            escaped = ("".join(c if c.isascii() and c.isalnum() else f"&#{ord(c)};" for c in name) for name in names)
            return 200, f"<ListBucketResult>{''.join(f'<Contents><Key>{name}</Key></Contents>' for name in escaped)}</ListBucketResult>"
        if operation == "PUT":
            objects[key] = body
        elif operation == "PUT partNumber":
            parts[int(query["partNumber"])] = body
        elif operation == "POST uploadId":
            objects[key] = b"".join(parts.pop(number) for number in sorted(parts))
        return 200, "" if self.command == "PUT" else "<Result><UploadId>1</UploadId></Result>"

    def read(self, content, headers):
        first, last = map(int, self.headers["range"].removeprefix("bytes=").split("-"))
        part = content[first:last + 1]
        if not part:
            return error(416, "InvalidRange")
        headers["Content-Range"] = f"bytes {first}-{first + len(part) - 1}/{len(content)}"
        cut, self.server.cut_read = self.server.cut_read, False
        return 206, part[:len(part) // 2] if cut else part

    do_GET = do_PUT = do_POST = do_DELETE = serve


def succeeds(demo, *words, **more):
    done = demo.coterie(*words, **more)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
    return done


def transient_s3_failures_are_retried(demo):
    client = plain_redis(demo.nodes["n1"]["address"], db=1, socket_timeout=60)
    for number in range(17):  # more than one part
        wait_for("a value is stored", lambda number=number: client.set(f"noise:{number}", os.urandom(1 << 20)))
    with http.server.ThreadingHTTPServer((f"{NETWORK}.200", 0), Store) as store:
        store.objects, store.parts, store.cut_read = {}, {}, False
        store.faults = {"PUT": [error(400, "RequestTimeout")], "PUT partNumber": [error(400, "RequestTimeout")], "POST uploads": [CUT],
                        "POST uploadId": [CUT, error(200, "InternalError")]}
        threading.Thread(target=store.serve_forever, daemon=True).start()
        demo.environment |= {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret",
                             "AWS_ENDPOINT_URL_S3": f"http://{NETWORK}.200:{store.server_port}"}
        backup = "s3://bucket/all/ann's & bö's"
        succeeds(demo, "backup", "create", backup, "--keyspace", "main", "--rate", "1GiB")
        claim(not any(store.faults.values()), "every planned fault happened", store.faults)
        store.cut_read = True
        succeeds(demo, "backup", "verify", backup)
        store.faults = {"GET list-type": [(200, "<ListBucketResult><Contents>")]}
        listed = succeeds(demo, "backup", "list", "s3://bucket/all")
        claim(backup in listed.out, "a listing is whole and unescaped", listed)
        store.faults = {"POST uploadId": [CUT, error(404, "NoSuchUpload")]}
        succeeds(demo, "backup", "create", "s3://bucket/lost", "--keyspace", "main", "--rate", "1GiB")
        uploaded = [name for name in store.objects if name.startswith("lost/") and name.endswith(".blocks")]
        claim(uploaded and not store.faults["POST uploadId"], "an upload that the store lost is made again", list(store.objects))
        store.shutdown()


def a_restore_keeps_database_numbers(demo):
    def create(name, number):
        succeeds(demo, "keyspace", "create", name, "--replication", "raft", "--replicas", 1, "--redis-database", number)

    def numbers(*names):
        found = {each["name"]: each["redis_database"] for each in succeeds(demo, "keyspace", "list", "--output", "json").json()}
        return [found[name] for name in names]

    stored, backup = {"a": 20, "b": 3, "c": 21}, demo.path / "numbers"
    for name, number in stored.items():
        create(name, number)
    succeeds(demo, "backup", "create", backup, "--keyspace", "a,b,c")
    succeeds(demo, "backup", "restore", backup, "--keyspace", "c", "--replace")
    claim(numbers("c") == [21], "a replaced keyspace keeps its number", numbers("c"))
    for name in stored:
        succeeds(demo, "keyspace", "drop", name, "--yes")
    create("squatter", 20)
    restored = succeeds(demo, "backup", "restore", backup)
    claim(numbers("b", "c") == [3, 21], "a keyspace whose number is taken takes no other's", numbers(*stored))
    claim(restored.err.count("Warning") == 1 and "'a' was Redis database 20" in restored.err, "and it is reported", restored)


def arguments_are_stored_as_given(demo):
    values = ["[1.10]", "[1,2]", "[]", "[[a],b]", "++"]
    succeeds(demo, "keyspace", "create", "orders", "--model", "events", "--replicas", 1)
    wait_for("the keyspace is served", lambda: demo.coterie("events", "read", "orders").code == 0)
    succeeds(demo, "events", "append", "orders", "[order]", "Placed", *values)
    read = [line.split("\t")[3] for line in succeeds(demo, "events", "read", "orders", "[order]").out.splitlines()]
    claim(read == values, "events have their data", read)
    wait_for("a stream is created", lambda: demo.coterie("stream", "create", "clicks", "--partitions", 1).code == 0)
    succeeds(demo, "stream", "produce", "clicks", "--key=[k]", *values)
    records = [line.split("\t")[-2:] for line in succeeds(demo, "stream", "consume", "clicks").out.splitlines()]
    claim(records == [["[k]", value] for value in values], "records have their keys and values", records)


def status_reports_a_wrong_password(demo):
    wait_for("a user is added", lambda: demo.coterie("user", "add", "root", "--new-password-file", "-", stdin="secret\n").code == 0)
    succeeds(demo, "auth", "enable")
    root = ["--user", "root", "--password-file", "-"]
    for words in (root, [*root, "--wait", "healthy", "--patience", "1h"], []):
        wait_for(f"status {words} exits with 3", lambda words=words: demo.coterie("status", *words, stdin="typo\n").code == 3, seconds=100,
                 evidence=lambda words=words: demo.coterie("status", *words, stdin="typo\n"))
    with socket.create_server((f"{NETWORK}.201", 7070)):  # accepts connections and never answers
        endpoints = f"{NETWORK}.201:7070,{demo.nodes['n1']['address']}:7070"
        wait_for("a hung node does not prevent the login at another",
                 lambda: demo.coterie("keyspace", "list", "--endpoints", endpoints, *root, stdin="secret\n").code == 0, seconds=100)


if __name__ == "__main__":
    main(transient_s3_failures_are_retried, a_restore_keeps_database_numbers, arguments_are_stored_as_given,
         status_reports_a_wrong_password, cluster=DemoCluster(nodes=1))
