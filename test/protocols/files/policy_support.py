"""What the tests of bucket rules and policies share."""

import base64
import json

from demo_cluster import does, wait_for
from protocols.files.files_support import send

KEYS = {}
GRANTS = {"ungranted": None, "reader": "read", "writer": "write", "manager": "admin", "bob": "read,write"}


def error_of(demo, *request):
    status, text, _ = send(demo, *request)
    return None if status < 300 else text.decode().split("<Code>")[1].split("<")[0]


def denial(action, resource="ledger/*", principal="*", **more):
    statement = {"Effect": "Deny", "Principal": principal, "Action": action, "Resource": f"arn:aws:s3:::{resource}"}
    return json.dumps({"Statement": [statement | more]})


def log_in(user):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()}


def users_get_keys(demo):
    for user in ("root", *GRANTS):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
        if GRANTS.get(user):
            does(demo, "user", "grant", user, GRANTS[user], "coterie-files")
    does(demo, "auth", "enable")
    for user in (*GRANTS, "root"):
        demo.environment.update(COTERIE_USER=user, COTERIE_PASSWORD="secret")
        KEYS[user] = tuple(json.loads(does(demo, "fs", "access-key", "--output", "json")).values())
    wait_for("an anonymous client is refused", lambda: send(demo, "GET", "/")[0] == 403)
