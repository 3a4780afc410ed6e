#!/usr/bin/env python3
"""Backups with changing keys and credentials, and in buckets with strict rules. The store and its token service are a local mock."""

import base64
import contextlib
import datetime
import hashlib
import hmac
import http.server
import json
import os
import re
import tempfile
import threading
import time
import urllib.parse
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, shared_cluster, wait_for

ROLE = "arn:aws:iam::123456789012:role/backup"
SSE = "x-amz-server-side-encryption"


def error(status, code):
    return status, f"<Error><Code>{code}</Code><Message>refused</Message></Error>"


class Handler(http.server.BaseHTTPRequestHandler):
    """A bucket with a default retention, and a policy that requires the server's `encryption`."""

    def log_message(self, *_):
        pass

    def serve(self):
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        status, data = self.assume_role(body) if self.path == "/" else self.authenticate() or self.s3(body)
        data = data.encode() if isinstance(data, str) else data
        self.send_response(status)
        self.send_header("content-length", len(data))
        self.send_header("etag", '"1"')
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_PUT = do_POST = do_DELETE = serve

    def assume_role(self, body):
        store, form = self.server, dict(urllib.parse.parse_qsl(body.decode()))
        expected = {"Action": "AssumeRoleWithWebIdentity", "Version": "2011-06-15", "RoleArn": ROLE, "RoleSessionName": "coterie",
                    "WebIdentityToken": store.token_file.read_text().strip()}
        if form != expected or self.headers.get_all("content-type") != ["application/x-www-form-urlencoded"]:
            return error(400, "InvalidIdentityToken")
        store.issued += 1
        store.token_file.write_text(f"jwt+{store.issued}\n")
        fields = "".join(f"<{name}>{value}</{name}>" for name, value in credentials(f"web{store.issued}", hours=2).items())
        return 200, f"<AssumeRoleWithWebIdentityResponse><Credentials>{fields}</Credentials></AssumeRoleWithWebIdentityResponse>"

    def authenticate(self):
        fields = r"=(\w+)/(.*?), ?SignedHeaders=(.*?), ?Signature=(.*)"
        key, scope, names, signature = re.search(fields, self.headers["authorization"]).groups()
        path, _, query = self.path.partition("?")
        headers = "".join(f"{name}:{self.headers[name]}\n" for name in names.split(";"))
        request = "\n".join([self.command, path, query, headers, names, self.headers["x-amz-content-sha256"]])
        text = "\n".join(["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope, hashlib.sha256(request.encode()).hexdigest()])
        digest = f"AWS4secret-{key}".encode()
        for part in [*scope.split("/"), text]:
            digest = hmac.digest(digest, part.encode(), "sha256")
        if digest.hex() != signature or self.headers["x-amz-security-token"] != f"token-{key}":
            return error(403, "SignatureDoesNotMatch")
        self.server.used.append(key)
        return error(400, "ExpiredToken") if self.server.used.count(key) > self.server.uses_max else None

    def s3(self, body):
        store = self.server
        path, _, query = self.path.partition("?")
        query = dict(urllib.parse.parse_qsl(query, keep_blank_values=True))
        begins = self.command in ("PUT", "POST") and "uploadId" not in query
        if (self.headers[SSE], self.headers[f"{SSE}-aws-kms-key-id"]) != (store.encryption if begins else (None, None)):
            return error(403, "AccessDenied")
        if self.command == "PUT":
            if self.headers["content-md5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
                return error(400, "InvalidRequest")
            if begins:
                store.objects[path] = body
            else:
                store.parts.setdefault(path, {})[query["partNumber"]] = body
            return 200, ""
        if self.command == "POST" and not begins:
            store.objects[path] = b"".join(store.parts[path].values())
        if query:
            return 200, "<Result><UploadId>1</UploadId></Result>"
        if path not in store.objects:
            return error(404, "NoSuchKey")
        first, last = map(int, re.findall(r"\d+", self.headers["range"]))
        return 206, store.objects[path][first:last + 1]


def credentials(key, hours):
    """A client that ignored the time zone would take them for expired."""
    expiry = datetime.datetime.now(datetime.timezone(datetime.timedelta(hours=-8))) + datetime.timedelta(hours=hours)
    return {"AccessKeyId": key, "SecretAccessKey": f"secret-{key}", "SessionToken": f"token-{key}", "Expiration": expiry.isoformat()}


class Store(http.server.ThreadingHTTPServer):
    def __init__(self, demo):
        super().__init__((f"{NETWORK}.200", 0), Handler)
        self.demo, self.objects, self.parts, self.used = demo, {}, {}, []
        self.encryption, self.uses_max, self.issued = (None, None), 1000, 0
        self.token_file = demo.path / "token"

    def backup(self, action, name, keyspace="main", **variables):
        url = f"http://{NETWORK}.200:{self.server_port}"
        self.used.clear()
        return run(BINARY, "backup", action, f"s3://locked/{name}", *(("--keyspace", keyspace) if action == "create" else ()),
                   environment={**self.demo.environment, "AWS_ENDPOINT_URL_S3": url, "AWS_ENDPOINT_URL_STS": url, **variables})


@contextlib.contextmanager
def mock_store():
    with shared_cluster(1) as demo, Store(demo) as store:
        threading.Thread(target=store.serve_forever, daemon=True).start()
        try:
            yield store
        finally:
            store.shutdown()


def a_bucket_with_object_lock_and_required_encryption():
    key = {"AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "secret-a", "AWS_SESSION_TOKEN": "token-a"}
    with mock_store() as store:
        store.encryption = "AES256", None
        for mode, text in (("", "AccessDenied"), ("aes", "Invalid AWS_S3_SSE")):
            done = store.backup("create", "small", **key, AWS_S3_SSE=mode)
            claim(done.code != 0 and text in done.err, f"it fails with {text}", done)
        done = store.backup("create", "small", **key, AWS_S3_SSE="AES256")
        claim(done.code == 0, "whole objects are accepted", done)

        psql = "psql", "-Xh", f"{NETWORK}.1", "-U", "postgres", "-c"
        wait_for("SQL is served", lambda: run(*psql, "CREATE TABLE IF NOT EXISTS noise (b bytea)").code == 0)
        filled = run(*psql, "COPY noise FROM STDIN", stdin="".join(f"\\\\x{os.urandom(1 << 16).hex()}\n" for _ in range(270)))
        claim(filled.code == 0, "a table is larger than one part", filled)
        store.encryption = "aws:kms", "alias/backups"
        for action in ("create", "verify"):
            done = store.backup(action, "large", "postgres", **key, AWS_S3_SSE_KMS_KEY_ID="alias/backups")
            claim(done.code == 0 and store.parts, "so are multipart uploads", done)


def credentials_from_a_web_identity_are_renewed():
    with mock_store() as store:
        identity = {"AWS_WEB_IDENTITY_TOKEN_FILE": str(store.token_file), "AWS_ROLE_ARN": ROLE}
        store.token_file.write_text("jwt+0\n")
        done = store.backup("create", "one", **identity)
        claim(done.code == 0 and store.issued == 1, "a valid key is reused", done)
        store.uses_max = 2
        done = store.backup("create", "two", **identity)
        claim(done.code == 0 and len(set(store.used)) > 2, "expired keys are replaced, each with the current token", done)
        store.uses_max = 0
        done = store.backup("verify", "two", **identity)
        claim("ExpiredToken" in done.err and len(store.used) == 2, "a request is repeated once", done, store.used)
        for wrong, text in (({"AWS_ROLE_ARN": "other"}, "InvalidIdentityToken"), ({"AWS_ROLE_ARN": ""}, "AWS_ROLE_ARN"),
                            ({"AWS_WEB_IDENTITY_TOKEN_FILE": f"{store.token_file}.absent"}, "cannot be read")):
            done = store.backup("verify", "two", **identity | wrong)
            claim(done.code == 1 and text in done.err and "jwt" not in done.err, f"it fails with {text}", done)


def credentials_from_a_command_are_renewed():
    def command(hours, **changes):
        """Each run prints another key."""
        return f"echo '{json.dumps({'Version': 1, **credentials('PID', hours), **changes})}' | sed s/PID/$$/g"

    with mock_store() as store:
        for name, printing in (("lasting", command(2)), ("permanent", command(0, Expiration=None))):
            done = store.backup("create", name, AWS_CREDENTIAL_PROCESS=printing)
            claim(done.code == 0 and len(set(store.used)) == 1, "a valid key is reused", done)
        done = store.backup("create", "brief", AWS_CREDENTIAL_PROCESS=command(-1))
        claim(done.code == 0 and len(set(store.used)) == len(store.used), "a key is renewed by its time, without a refusal", done)
        for wrong, text in (("echo secret-; exit 3", "exited with code 3"), ("echo secret-", "not a JSON object"),
                            (command(2, AccessKeyId=""), "is missing"), (command(2, Expiration="soon"), "is not a time")):
            done = store.backup("verify", "brief", AWS_CREDENTIAL_PROCESS=wrong)
            claim(done.code == 1 and text in done.err and "secret-" not in done.err, f"it fails with {text}", done)


def latest_after_a_change_of_key():
    with shared_cluster(1) as demo:
        home, old, new = demo.path / "rotated", demo.path / "old.key", demo.path / "new.key"
        for number, (key, ending) in enumerate(((old, " \n"), (new, "\r\n"))):
            secret = os.urandom(32).hex()
            key.write_text(secret)
            demo.done("put", "key", key.name)
            does(demo, "backup", "create", home / str(number), "--keyspace", "main", "--key-file", key)
            key.write_text(secret + ending)
            does(demo, "backup", "verify", home / str(number), "--key-file", key)
        restore = "backup", "restore", home, "--latest", "--keyspace", "main", "--as", "copy"
        for stale in (("--key-file", old), ()):
            done = demo.coterie(*restore, *stale)
            claim(done.code != 0 and f"{home}/1 is encrypted" in done.err, "an older backup does not stand in for the latest", done)
        does(demo, *restore, "--key-file", new)
        claim("new.key" in does(demo, "kv", "get", "copy", "key"), "the new key restores the latest")


def latest_of_the_whole_cluster_at_a_time():
    with shared_cluster(1) as demo:
        home, key = demo.path / "timed", demo.path / "timed.key"
        key.write_text(os.urandom(32).hex())
        does(demo, "backup", "create", home / "0")
        moment = int(time.time()) + 2
        wait_for("that second has passed", lambda: time.time() > moment + 2)
        does(demo, "backup", "create", home / "1", "--key-file", key)
        at = "--at", time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(moment))
        for options, chosen in ((at, 0), ((*at, "--key-file", key), 0), (("--key-file", key), 1)):
            done = demo.coterie("backup", "restore", home, "--latest", "--everything", "--dry-run", *options)
            claim(f"Restoring from {home}/{chosen}." in done.err, "a backup from after that time is skipped, with any key", done)


def a_plain_backup_of_an_encrypted_cluster_is_refused():
    with tempfile.NamedTemporaryFile() as key:
        Path(key.name).write_text(os.urandom(32).hex() + "\n")
        with DemoCluster(nodes=1, environment={"COTERIE_ENCRYPTION_KEY_FILE": key.name}) as demo:
            plain = demo.coterie("backup", "create", demo.path / "plain", "--keyspace", "main")
            claim(plain.code == 1 and "--key-file" in plain.err and not (demo.path / "plain").exists(), "nothing is written", plain)
            does(demo, "backup", "create", demo.path / "encrypted", "--keyspace", "main", "--key-file", key.name)


if __name__ == "__main__":
    for variable in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[variable]
    main(latest_of_the_whole_cluster_at_a_time, a_bucket_with_object_lock_and_required_encryption,
         credentials_from_a_web_identity_are_renewed, credentials_from_a_command_are_renewed, latest_after_a_change_of_key,
         a_plain_backup_of_an_encrypted_cluster_is_refused)
