#!/usr/bin/env python3
"""Every URL that a protocol returns has the scheme and the host by which the client came.

The node is set up as in the deployment guide: TLS, passwords, and listeners beyond loopback. So the test runs in a network namespace."""

import contextlib
import json
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from demo_cluster import BINARY, claim, main, run, skip, wait_for

HOST, PASSWORD = "10.0.0.1", "a-password"
INSIDE = "IN_NETWORK_NAMESPACE"


class Node(contextlib.ExitStack):
    """One node, whose certificate is an administrator's."""

    def __enter__(self):
        super().__enter__()
        self.path = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="coterie-urls-")))
        self.environment = {"XDG_RUNTIME_DIR": str(self.path), "XDG_CONFIG_HOME": str(self.path)}
        for words in (["link", "set", "lo", "up"], ["address", "replace", f"{HOST}/32", "dev", "lo"]):
            claim(run("ip", *words).code == 0, "the namespace has an address")
        for words in (["init"], ["issue", "n1", HOST]):
            claim(run(BINARY, "cert", *words, "--dir", self.path / "ca").code == 0, "certificates are created")
        return self

    def start(self, *options):
        words = ["start", "--data-dir", self.path / "data", "--listen-host", HOST, "--certs", self.path / "ca/n1", *options]
        process = subprocess.Popen(
            [BINARY, *words, "--client-certificates", "optional"], env={**os.environ, **self.environment}, stderr=subprocess.DEVNULL
        )
        self.callback(process.wait)
        self.callback(process.kill)
        self.does("status", "--wait", "healthy", "--timeout", "300s")
        self.does("user", "add", "root", "--new-password-file", "-", stdin=PASSWORD + "\n")
        self.does("user", "add", "n1", "--no-password")
        self.does("user", "grant", "n1", "--role", "root")
        self.does("auth", "enable")

    def does(self, *words, stdin=""):
        done = run(BINARY, *words, "--endpoints", f"{HOST}:7070", "--certs", self.path / "ca/n1", environment=self.environment, stdin=stdin)
        claim(done.code == 0, f"coterie {' '.join(words)} succeeds", done)
        return done.out

    def curl(self, *words, login=("-u", f"root:{PASSWORD}")):
        done = run("curl", "-sS", "--fail-with-body", "--noproxy", "*", "--cacert", self.path / "ca/ca.crt", *login, *words)
        claim(done.code == 0, f"curl {' '.join(words)} succeeds", done)
        return done.out


def check_webhdfs(node, scheme):
    file = f"{scheme}://{HOST}:9870/webhdfs/v1/lake/{scheme}"
    told = json.loads(node.curl("-X", "PUT", f"{file}?op=CREATE&noredirect=true"))["Location"]
    claim(told.startswith(file + "?"), "WebHDFS names its own scheme", told)
    node.curl("-L", "-X", "PUT", "--data-binary", "hello", f"{file}?op=CREATE")
    claim(node.curl("-L", f"{file}?op=OPEN") == "hello", "a file is written and read through redirects")


def check_s3(node, scheme):
    key = json.loads(node.does("fs", "access-key", "--output", "json"))
    login = ["--aws-sigv4", "aws:amz:us-east-1:s3", "-u", f"{key['access_key_id']}:{key['secret_access_key']}"]
    login += ["-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
    url = f"{scheme}://{HOST}:9000/bucket-{scheme}/key"
    node.curl("-X", "PUT", url.removesuffix("/key"), login=login)
    upload = re.search("<UploadId>(.*?)<", node.curl("-X", "POST", f"{url}?uploads=", login=login))[1]
    tag = re.search(r"(?i)etag: (\S+)", node.curl("-i", "-X", "PUT", "-d", "x", f"{url}?partNumber=1&uploadId={upload}", login=login))[1]
    parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{tag}</ETag></Part></CompleteMultipartUpload>"
    completed = node.curl("-d", parts, f"{url}?uploadId={upload}", login=login)
    claim(f"<Location>{url}</Location>" in completed, "S3 returns the object's URL", completed)


def check_sqs(node, scheme):
    origin = f"{scheme}://{HOST}:7072"
    create = ["-H", "X-Amz-Target: AmazonSQS.CreateQueue", "-d", '{"QueueName": "jobs"}', origin]
    for version in ("--http1.1", "--http2" if scheme == "https" else "--http1.0"):
        url = json.loads(node.curl(version, *create))["QueueUrl"]
        claim(re.fullmatch(rf"{origin}/\d+/jobs", url), f"SQS returns the queue's URL with {version}", url)


def with_tls_and_passwords():
    with Node() as node:
        node.start()
        for check in (check_webhdfs, check_s3, check_sqs):
            check(node, "https")
        flags = [f"--endpoints=https://{HOST}:2379", f"--cacert={node.path}/ca/ca.crt", f"--user=root:{PASSWORD}"]
        members = wait_for("etcd lists its members", lambda: run("etcdctl", *flags, "member", "list").out)
        claim(f"https://{HOST}:2379" in members and "http://" not in members, "etcd's members have https", members)


def while_tls_is_optional():
    with Node() as node:
        node.start("--tls", "optional", "--insecure")
        for check in (check_webhdfs, check_s3, check_sqs):
            check(node, "https")
            check(node, "http")


def needs_a_namespace():
    skip("returned URLs beyond loopback, which need a network namespace")


if INSIDE in os.environ:
    main(with_tls_and_passwords, while_tls_is_optional)
elif run("unshare", "--map-root-user", "--net", "true").code == 0:
    os.execvpe("unshare", ["unshare", "--map-root-user", "--net", sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})
else:
    main(needs_a_namespace)
