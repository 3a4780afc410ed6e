#!/usr/bin/env python3
"""A user's access keys sign for S3 and SQS, and can be imported, rotated, removed and restored."""

import base64
import json
import tempfile
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, does, main, run, wait_for
from protocols.files.files_support import boto3, code_of, connect

IMPORTED = ("AKIAOLDSERVER0000001", "old/secret+of=another-server")


def as_user(demo, user, *words, **more):
    return run(BINARY, *words, environment={**demo.environment, "COTERIE_USER": user, "COTERIE_PASSWORD": "pass"}, **more)


def key(demo, user, *words, **more):
    done = as_user(demo, user, *words, "--output", "json", **more)
    claim(done.code == 0, f"coterie {words} succeeds", done)
    return done.json()["access_key_id"], done.json().get("secret_access_key")


class Clients:
    """Creating a boto3 client is slow, so each key has one."""

    def __init__(self, demo):
        self.demo, self.s3 = demo, {}

    def error(self, pair):
        if pair not in self.s3:
            self.s3[pair] = connect(self.demo, key=pair)
        return code_of(self.s3[pair].list_buckets)

    def ids(self):
        listed = as_user(self.demo, "app", "user", "key", "list", "app", "--output", "json")
        claim("secret" not in listed.out, "the list has no secrets", listed)
        return [one["access_key_id"] for one in listed.json()["access_keys"]]


def keys_rotate_and_survive_a_restore():
    with tempfile.TemporaryDirectory() as directory:
        Path(f"{directory}/key").write_text("5e" * 32)
        with DemoCluster(nodes=1) as demo:
            for user in ("root", "app"):
                add = ("user", "add", user, "--new-password-file", "-")
                wait_for(f"{user} is added", lambda add=add: demo.coterie(*add, stdin="pass\n").code == 0)
            does(demo, "user", "grant", "app", "all", "coterie-files", "--prefix", "own")
            does(demo, "user", "grant", "app", "all", "streams")
            does(demo, "auth", "enable")
            clients = Clients(demo)
            derived, created = key(demo, "app", "fs", "access-key"), key(demo, "app", "user", "key", "create", "app")
            importing = ("user", "key", "import", "app", IMPORTED[0], "--secret-file", "-")
            claim(as_user(demo, "app", *importing, stdin=IMPORTED[1]).code == 3, "importing needs an administrator")
            claim(as_user(demo, "app", "user", "key", "create", "root").code == 3, "and so do another user's keys")
            key(demo, "root", *importing, stdin=IMPORTED[1])
            claim("already in use" in as_user(demo, "root", *importing, stdin="another-secret").err, "an ID names one key")
            claim(clients.ids() == ["app", created[0], IMPORTED[0]], "the user has three keys", clients.ids())
            claim([clients.error(pair) for pair in (derived, created, IMPORTED)] == [None] * 3, "each signs for S3")
            claim(code_of(clients.s3[IMPORTED].create_bucket, Bucket="others") == "AccessDenied", "with the user's permissions")
            claim(clients.error((IMPORTED[0], created[1])) == "SignatureDoesNotMatch", "but only with its own secret")
            sqs = boto3.client("sqs", "coterie", endpoint_url=f"http://{demo.nodes['n1']['address']}:7072", aws_access_key_id=IMPORTED[0],
                               aws_secret_access_key=IMPORTED[1])
            claim(code_of(sqs.list_queues) is None, "and for SQS")

            rotated = key(demo, "app", "user", "key", "rotate", "app", created[0], "--overlap", "1h")
            claim(clients.error(created) is None and clients.error(rotated) is None, "both keys work during the overlap")
            spare = key(demo, "app", "user", "key", "rotate", "app", "app", "--overlap", "1s")
            wait_for("the old key ends with the overlap", lambda: clients.error(derived) == "InvalidAccessKeyId")
            claim(key(demo, "app", "fs", "access-key") in (IMPORTED, rotated, spare), "`coterie fs` then uses a key that does not expire")
            key(demo, "app", "user", "key", "remove", "app", spare[0])
            claim(clients.error(spare) == "InvalidAccessKeyId", "a removed key ends at once")
            audit = as_user(demo, "root", "audit", "--lines", "1000").out
            claim(f"remove access key {spare[0]} of app" in audit and IMPORTED[1] not in audit, "the audit log has only IDs", audit)
            for name, options in (("encrypted", ("--key-file", f"{directory}/key")), ("plain", ())):
                done = as_user(demo, "root", "backup", "create", f"{directory}/{name}", *options)
                claim(done.code == 0, "a backup is created", done)
            copy = json.loads(next(Path(directory, "plain").rglob("manifest.json")).read_text())["users"]["copy"]
            claim(IMPORTED[1].encode() not in base64.b64decode(copy), "an unencrypted backup has no secret")

        with DemoCluster(nodes=1) as demo:
            does(demo, "backup", "restore", f"{directory}/encrypted", "--everything", "--key-file", f"{directory}/key")
            claim([clients.error(pair) for pair in (created, IMPORTED, rotated)] == [None] * 3, "the restored cluster takes the keys")
            errors = [clients.error(pair) for pair in (derived, spare)]
            claim(errors == ["InvalidAccessKeyId"] * 2, "but none that had ended", errors)
            last = key(demo, "app", "user", "key", "rotate", "app", "--overlap", "0s")
            claim(Clients(demo).ids() == [last[0]] and clients.error(IMPORTED) == "InvalidAccessKeyId", "one rotation can replace all keys")


if __name__ == "__main__":
    main(keys_rotate_and_survive_a_restore)
