#!/usr/bin/env python3
"""Packs one node whose buckets name their users only by name, as test/golden/v12-policies.tar.xz.

    test/run add_bucket_policies BINARY

BINARY is release 12, which accepts a policy before its users exist. The layout is that of add_version.py, and
compatibility/e2e_bucket_migration.py has the expected values.
"""

import json
import sys
from pathlib import Path

import add_version as fill

from claims import wait_for
from golden import checks
from golden.loopback import isolate
from golden.v12.clients import Cluster, coterie, s3


def create_bucket_for(bucket: str, *names: str) -> None:
    statement = {"Effect": "Allow", "Principal": {"AWS": names}, "Action": "s3:GetObject"}
    policy = {"Statement": [statement | {"Resource": f"arn:aws:s3:::{bucket}/*"}]}
    s3("PUT", bucket)
    s3("PUT", f"{bucket}?policy", json.dumps(policy).encode())


def set_authentication(*, enabled: bool) -> None:
    coterie("auth", "enable" if enabled else "disable")
    Cluster.has_users = enabled
    Cluster.access_keys.clear()


def add_rules_without_authors() -> None:
    """Only bo may write to the stream. A rule has no author if authentication is off."""
    coterie("stream", "create", "events", "--partitions", "1")
    coterie("user", "grant", "bo", "write", "streams")
    set_authentication(enabled=True)
    for user in ("bo", "cy"):
        coterie("user", "grant", user, "admin", "coterie-files")
        s3("PUT", f"of-{user}", user=user)
    set_authentication(enabled=False)
    rule = "<Queue>arn:aws:sqs:coterie:0:events</Queue><Event>s3:ObjectCreated:*</Event>"
    rules = f"<QueueConfiguration>{rule}</QueueConfiguration>"
    document = f"<NotificationConfiguration>{rules}</NotificationConfiguration>"
    for user in ("bo", "cy"):
        s3("PUT", f"of-{user}?notification", document.encode())
    set_authentication(enabled=True)


def main() -> None:
    isolate()
    archive = Path(__file__).resolve().parent / "v12-policies.tar.xz"
    if len(sys.argv) != 2 or archive.exists():
        sys.exit(__doc__)
    Cluster.binary = sys.argv[1]
    with fill.workspace():
        fill.coterie("demo", "--detach", "--nodes", "1", "--production-defaults")
        wait_for("version 12 is active", lambda: checks.admin("status", user="")["active_version"] == 12)
        create_bucket_for("shared", "ann", "ghost", "heir")
        s3("PUT", "shared/note", b"note")
        for number in range(200):
            create_bucket_for(f"more-{number}", "ann")
        for user in ("root", "ann", "bo", "cy"):
            coterie("user", "add", user, "--new-password-file", "-", stdin=f"{user}-password\n")
        add_rules_without_authors()
        fill.back_up_and_pack(archive)


if __name__ == "__main__":
    main()
