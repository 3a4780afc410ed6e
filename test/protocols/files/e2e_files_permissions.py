#!/usr/bin/env python3
"""HDFS's permissions in tree buckets, through each front end. The expected results follow HDFS's permission model."""

import base64
import hashlib
import json
import random
import sys

from demo_cluster import DemoCluster, claim, does, main, run
from protocols.files.files_support import MIB, PACKAGES, code_of, connect, keys_of, noise, read, send, url_of

USERS = ("eve", "bob", "ada")  # ada owns the files, bob is in their group, and eve is neither
DENIED = "AccessControlException"
METHODS = {"OPEN": "GET", "GET": "GET", "LIST": "GET", "APPEND": "POST", "TRUNCATE": "POST", "CONCAT": "POST", "DELETE": "DELETE"}
TREE = {"": "MKDIRS", "d": "MKDIRS", "d/f": "CREATE", "d/sub": "MKDIRS", "d/sub/f": "CREATE", "e": "MKDIRS", "g": "CREATE"}
# A request, the permissions other than 777, and the first of USERS who is allowed.
CASES = [
    ("d/f", "OPEN", {"d/f": 640}, "bob"),
    ("d/f", "OPEN", {"d": 766}, "ada"),
    ("d/f", "GETFILECHECKSUM", {"d/f": 633}, "ada"),
    ("d/f", "GETFILESTATUS", {"d/f": 0, "": 710}, "bob"),
    ("d", "LISTSTATUS", {"d": 541}, "ada"),
    ("d", "GETCONTENTSUMMARY", {"d/sub": 750}, "bob"),
    ("d/f", "APPEND", {"d/f": 624, "d": 111}, "bob"),
    ("d/f", "TRUNCATE&newlength=0", {"d/f": 644}, "ada"),
    ("d/f", "SETTIMES&accesstime=1", {"d/f": 664}, "bob"),
    ("d/f", "CREATE&overwrite=true", {"d/f": 646, "d": 775}, "ada"),
    ("d/new/f", "CREATE", {"d": 775}, "bob"),
    ("d/new/deep", "MKDIRS", {"d": 755}, "ada"),
    ("d/sub", "MKDIRS", {"d": 111}, "eve"),
    ("d/f", "DELETE", {"d": 775, "d/f": 0}, "bob"),
    ("d/f", "DELETE", {"d": 1777}, "ada"),
    ("e", "DELETE&recursive=true", {"e": 0}, "eve"),
    ("d", "DELETE&recursive=true", {"d/sub": 753}, "ada"),
    ("d", "DELETE&recursive=true", {"d/sub": 1777}, "ada"),
    ("d/f", "RENAME&destination={}/e", {"d": 775, "e": 757}, "ada"),
    ("d/sub", "RENAME&destination={}/moved", {"d": 1777}, "ada"),
    ("g", "RENAME&destination={}/d/f&renameoptions=overwrite", {"d": 1777}, "ada"),
    ("g", "RENAME&destination=/plain/g", {"g": 662}, "bob"),
    ("d", "RENAME&destination=/plain/d", {"d/sub/f": 622}, "ada"),
    ("d", "RENAME&destination=/plain/d2", {"d/sub": 773}, "bob"),
    ("g", "CONCAT&sources={}/d/f", {"d/f": 662, "g": 646}, "ada"),
    ("g", "CONCAT&sources={}/d/f", {"d": 775}, "bob"),
    ("g", "SETPERMISSION&permission=600", {}, "ada"),
    ("g", "SETOWNER&group=staff", {}, "ada"),
    ("g", "SETOWNER&group=others", {}, "root"),
    ("g", "SETOWNER&owner=bob", {}, "root"),
]
# The same for S3's operations, each with its arguments. "{}" is the case's directory.
S3_CASES = [
    ("get_object", {"Key": "{}/d/f"}, {"d/f": 640}, "bob"),
    ("get_object", {"Key": "{}/d/f", "VersionId": "null"}, {"d": 766}, "ada"),
    ("head_object", {"Key": "{}/d/f"}, {"d/f": 622}, "ada"),
    ("get_object_tagging", {"Key": "{}/d/f"}, {"d/f": 640}, "bob"),
    ("get_object_attributes", {"Key": "{}/d/f", "ObjectAttributes": ["ETag"]}, {"d/f": 600}, "ada"),
    ("put_object", {"Key": "{}/d/f"}, {"d/f": 664}, "bob"),
    ("put_object", {"Key": "{}/d/new/f"}, {"d": 755}, "ada"),
    ("put_object", {"Key": "{}/d/sub/"}, {"d/sub": 775}, "bob"),
    ("put_object", {"Key": "{}/d/f", "WriteOffsetBytes": 0, "Body": b"x"}, {"d/f": 624, "d": 111}, "bob"),
    ("put_object_tagging", {"Key": "{}/d/f", "Tagging": {"TagSet": []}}, {"d/f": 664, "d": 111}, "bob"),
    ("copy_object", {"Key": "{}/copy", "CopySource": "lake/{}/d/f"}, {"d/f": 640}, "bob"),
    ("copy_object", {"Key": "{}/d/f", "CopySource": "lake/{}/g"}, {"d/f": 644}, "ada"),
    ("create_multipart_upload", {"Key": "{}/d/new"}, {"d": 775}, "bob"),
    ("delete_object", {"Key": "{}/d/f"}, {"d": 775, "d/f": 0}, "bob"),
    ("delete_object", {"Key": "{}/d/f", "VersionId": "null"}, {"d": 1777}, "ada"),
    ("rename_object", {"Key": "{}/e/f", "RenameSource": "{}/d/f"}, {"d": 775, "e": 757}, "ada"),
    ("rename_object", {"Key": "{}/d/f", "RenameSource": "{}/g"}, {"d": 1777}, "ada"),
    ("list_objects_v2", {"Prefix": "{}/d/", "Delimiter": "/"}, {"d": 751}, "bob"),
    ("list_objects_v2", {"Prefix": "{}/d/sub/"}, {"d": 110}, "bob"),
    ("list_objects_v2", {"Prefix": "{}/d/", "Delimiter": "/"}, {"d/sub": 0}, "eve"),
    ("list_objects_v2", {"Prefix": "{}/", "StartAfter": "{}/d/sub/a"}, {"d/sub": 711}, "ada"),
    ("list_object_versions", {"Prefix": "{}/"}, {"d/sub": 750}, "bob"),
]
KEYS, S3 = {}, {}


def login_of(user):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()}


def hdfs(demo, user, path, operation):
    """The name of the exception, or the response."""
    method = next((method for prefix, method in METHODS.items() if operation.startswith(prefix)), "PUT")
    body = b"x" if operation == "APPEND" else None
    status, text, _ = send(demo, method, f"/webhdfs/v1{path}?data=true&op={operation}", body, login_of(user), port=9870)
    return json.loads(text)["RemoteException"]["exception"] if status >= 400 else json.loads(text or "{}")


def succeeds(demo, user, path, operation):
    result = hdfs(demo, user, path, operation)
    claim(isinstance(result, dict) and result.get("boolean", True), f"{user} may {operation} {path}", result)


def shown(demo, path):
    return "{owner} {group} {permission}".format(**hdfs(demo, "root", path, "GETFILESTATUS")["FileStatus"])


def users_are_created(demo):
    does(demo, "fs", "mb", "s3://plain", "--tree")
    connect(demo).put_object(Bucket="plain", Key="early/k")
    succeeds(demo, "anybody", "/lake", "MKDIRS")
    does(demo, "role", "add", "staff")
    for user in ("root", *USERS):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
        does(demo, "user", "grant", user, "read,write", "coterie-files", "--from", "lake/", "--to", "q")
    for user in ("ada", "bob"):
        does(demo, "user", "grant", user, "--role", "staff")
    does(demo, "auth", "enable")
    demo.environment.update(COTERIE_USER="root", COTERIE_PASSWORD="secret")
    succeeds(demo, "root", "/lake", "SETOWNER&owner=ada&group=staff")
    for user in ("root", *USERS):
        KEYS[user] = tuple(json.loads(does(demo, "fs", "access-key", "--user", user, "--output", "json")).values())
        S3[user] = connect(demo, key=KEYS[user])


def create_tree(demo, top, permissions):
    for name, create in TREE.items():
        succeeds(demo, "ada", f"{top}/{name}", f"{create}&permission=777")
    for name, bits in permissions.items():
        succeeds(demo, "root", f"{top}/{name}", f"SETPERMISSION&permission={bits}")


def each_operation_needs_its_permissions(demo):
    for number, (path, operation, permissions, allowed) in enumerate(CASES):
        top = f"/lake/{number}"
        create_tree(demo, top, permissions)
        request = (f"{top}/{path}", operation.format(top))
        for user in USERS[: (*USERS, "root").index(allowed)]:
            result = hdfs(demo, user, *request)
            claim(result == DENIED, f"{user} may not {request} with {permissions}", result)
        succeeds(demo, allowed, *request)


def new_entries_get_their_attributes(demo):
    claim(hdfs(demo, "eve", "/lake/made/f", "CREATE") == DENIED, "a new bucket is not open to all")
    succeeds(demo, "ada", "/lake/made/f", "CREATE")
    succeeds(demo, "ada", "/lake/private/deep", "MKDIRS&permission=500")
    succeeds(demo, "eve", "/lake/private", "MKDIRS&permission=777")
    succeeds(demo, "root", "/lake/made/f", "APPEND")
    for path, bits in {"made": 755, "made/f": 644, "private": 700, "private/deep": 500}.items():
        claim(shown(demo, f"/lake/{path}") == f"ada staff {bits}", f"{path} has {bits}", shown(demo, f"/lake/{path}"))
    claim(hdfs(demo, "eve", "/lake/private/no/such", "GETFILESTATUS") == DENIED, "a closed directory hides what it lacks")


def each_s3_operation_needs_its_permissions(demo):
    for number, (operation, given, permissions, allowed) in enumerate(S3_CASES):
        create_tree(demo, f"/lake/s{number}", permissions)
        arguments = {name: value.format(f"s{number}") if isinstance(value, str) else value for name, value in given.items()}
        for user in USERS[: USERS.index(allowed) + 1]:
            code = code_of(getattr(S3[user], operation), Bucket="lake", **arguments)
            expected = (None,) if user == allowed else ("AccessDenied", "403")
            claim(code in expected, f"{operation} {arguments} with {permissions} gives {user} {expected[0]}", code)


def s3_objects_get_the_permission_of_their_directory(demo):
    for bits, expected in {700: 600, 770: 660, 755: 644, 777: 666, 1777: 644}.items():
        succeeds(demo, "ada", f"/lake/with{bits}", f"MKDIRS&permission={bits}")
        S3["ada"].put_object(Bucket="lake", Key=f"with{bits}/k")
        found = shown(demo, f"/lake/with{bits}/k")
        claim(found == f"ada staff {expected}", f"an object in a directory with {bits} has {expected}", found)
    succeeds(demo, "ada", "/lake/with777/kept", "CREATE&permission=660")
    S3["bob"].put_object(Bucket="lake", Key="with777/kept")
    claim(shown(demo, "/lake/with777/kept") == "ada staff 660", "an object keeps the owner and permission of the one it replaces")


def grants_alone_decide_where_nothing_is_restricted(demo):
    for user in USERS:
        for key in ("early/k", "shared/k", f"shared/{user}/k"):
            S3[user].put_object(Bucket="plain", Key=key, Body=user.encode())
    claim(len(keys_of(S3["eve"], "plain", Prefix="shared/")) == 4 and read(S3["eve"], "plain", "shared/k") == b"ada", "users share objects")
    does(demo, "fs", "mv", "-r", "s3://plain/shared/ada", "s3://plain/shared/moved", "--user", "eve")
    does(demo, "fs", "rm", "-r", "s3://plain/shared", "--user", "eve")


def common_tools_share_a_groups_directory(demo):
    def tool(user, *words):
        # Without the caller's environment, no client looks for credentials or a proxy elsewhere.
        key = (f"AWS_ACCESS_KEY_ID={KEYS[user][0]}", f"AWS_SECRET_ACCESS_KEY={KEYS[user][1]}", "AWS_EC2_METADATA_DISABLED=true")
        return run("env", "-i", f"HOME={demo.path}", "PATH=/usr/bin", f"PYTHONPATH={PACKAGES}/python/lib", *key, *words, timeout=120)

    aws = (sys.executable, "-m", "awscli", "--endpoint-url", url_of(demo), "--region", "us-east-1", "s3", "sync")
    rclone = ("rclone", "--s3-provider=Other", f"--s3-endpoint={url_of(demo)}", "--s3-env-auth", "--s3-no-check-bucket", "sync")
    up, down = demo.path / "up", demo.path / "down"
    (up / "d").mkdir(parents=True)
    for name, data in {"d/large": noise(9 * MIB), "d/changed": b"old", "gone": b""}.items():
        (up / name).write_bytes(data)
    succeeds(demo, "ada", "/lake/team", "MKDIRS&permission=770")
    claim((done := tool("ada", *aws, up, "s3://lake/team")).code == 0, "ada uploads with the AWS CLI", done)
    (up / "d/changed").write_bytes(b"newer")
    (up / "gone").unlink()
    claim((done := tool("bob", *rclone, up, ":s3:lake/team")).code == 0, "bob updates her objects with rclone", done)
    claim("AccessDenied" in (done := tool("eve", *rclone, ":s3:lake/team", down)).err, "eve is refused", done)
    claim((done := tool("ada", *rclone, ":s3:lake/team", down)).code == 0, "ada downloads them", done)
    claim(run("diff", "-r", up, down).code == 0, "and has the same files")


def listings_reveal_nothing_private(demo):
    ada, eve, at = S3["ada"], S3["eve"], {"Bucket": "lake"}
    create_tree(demo, "/lake/seen", {"d": 700, "e": 1777, "g": 600})
    ada.put_object(**at, Key="seen/g", Body=b"1234")
    pages = eve.get_paginator("list_objects_v2").paginate(**at, Prefix="seen/", Delimiter="/", PaginationConfig={"PageSize": 1})
    listed = pages.build_full_result()
    claim([one["Prefix"] for one in listed["CommonPrefixes"]] == ["seen/d/", "seen/e/"], "a closed directory is listed by name", listed)
    digest = hashlib.md5(b"1234").hexdigest()
    claim(digest not in str(listed) and digest in str(ada.list_objects(**at, Prefix="seen/g")), "only a reader gets a file's MD5")
    claim([code_of(read, s3, "lake", "seen/d/none") for s3 in (eve, ada)] == ["AccessDenied", "NoSuchKey"], "it hides what it lacks")
    uploads = {key: ada.create_multipart_upload(**at, Key=key)["UploadId"] for key in ("seen/d/upload", "seen/e/upload")}
    found = [[one["Key"] for one in s3.list_multipart_uploads(**at, Prefix="seen/")["Uploads"]] for s3 in (eve, ada)]
    claim(found == [["seen/e/upload"], list(uploads)], "and its uploads", found)
    for key, upload in uploads.items():
        codes = [code_of(s3.upload_part, **at, Key=key, UploadId=upload, PartNumber=1) for s3 in (eve, ada)]
        claim(codes == ["AccessDenied", None], f"only its owner adds a part to {key}", codes)
    errors = eve.delete_objects(**at, Delete={"Objects": [{"Key": "seen/d/f"}]})["Errors"]
    claim([one["Code"] for one in errors] == ["AccessDenied"], "a delete of several checks each", errors)


def expected_listing(files, directories, prefix, delimiter):
    """The keys and common prefixes that a user gets who is neither an owner nor in the group; None: it is refused."""

    def rolled_up(key):
        cut = key.find(delimiter, len(prefix)) if delimiter else -1
        return key if cut < 0 else key[: cut + 1]

    def is_closed(directory):
        passed = prefix.startswith(directory) and "/" in prefix[len(directory) :]
        return directories[directory] % 10 not in ((1, 5) if passed else (5,))

    closed = [name for name in directories if (name.startswith(prefix) or prefix.startswith(name)) and is_closed(name)]
    if any(not delimiter or delimiter not in name[len(prefix) :] for name in closed):
        return None
    return sorted({rolled_up(key) for key in (*files, *closed) if key.startswith(prefix)})


def drawn_listings_match_a_model(demo):
    draw, pages = random.Random(1), S3["eve"].get_paginator("list_objects_v2")
    for top in (f"drawn{number}/" for number in range(6)):
        files = {top + "".join(draw.choices(["a/", "b/", "a-b/"], k=draw.randrange(4))) + draw.choice(["f", "g-h"]) for _ in range(12)}
        parents = sorted({key[: at + 1] for key in files for at, letter in enumerate(key) if letter == "/"})
        directories = {name: draw.choice([755] * 6 + [700, 711, 744]) for name in parents}
        for key in files:
            S3["root"].put_object(Bucket="lake", Key=key)
        for name, bits in directories.items():
            succeeds(demo, "root", f"/lake/{name}", f"SETPERMISSION&permission={bits}")
        for _ in range(30):
            key = draw.choice(sorted(files))
            prefix, delimiter = key[: draw.randint(len(top), len(key))], draw.choice(["", "/", "/", "-"])
            found = []

            def collect(prefix=prefix, delimiter=delimiter, found=found):
                for page in pages.paginate(Bucket="lake", Prefix=prefix, Delimiter=delimiter, MaxKeys=draw.choice([1, 2, 100])):
                    found += [one["Key"] for one in page.get("Contents", [])] + [one["Prefix"] for one in page.get("CommonPrefixes", [])]

            listed = None if code_of(collect) == "AccessDenied" else sorted(found)
            expected = expected_listing(files, directories, prefix, delimiter)
            claim(listed == expected, f"{prefix} with the delimiter '{delimiter}' gives {expected}", listed, directories)


def the_cli_and_the_console_check_them(demo):
    create_tree(demo, "/lake/tools", {"d": 700, "g": 600})
    for method, route in (("GET", "/object?key=tools/g"), ("GET", "?prefix=tools/d/"), ("POST", "/object?key=tools/g&replace=1"),
                          ("POST", "/uploads?key=tools/d/new")):
        found = [send(demo, method, f"/buckets/lake{route}", None, login_of(user), 7070)[0] for user in ("eve", "ada")]
        claim(found == [403, 200], f"{method} {route} is only for the owner", found)
    for command in (("cp", "s3://lake/tools/g", demo.path / "g"), ("du", "s3://lake/tools"), ("rm", "-r", "s3://lake/tools/d")):
        refused = demo.coterie("fs", *command, "--user", "eve")
        claim(refused.code != 0 and "Permission denied" in refused.err, f"{command} is refused", refused)
        does(demo, "fs", *command, "--user", "ada")


def a_restore_keeps_them(demo):
    succeeds(demo, "ada", "/plain/own", "CREATE&permission=600")
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "coterie-files")
    does(demo, "backup", "restore", demo.path / "backup", "--bucket", "plain", "--as", "plain-copy")
    codes = [code_of(read, S3[user], "plain-copy", "own") for user in ("eve", "ada")]
    claim(codes == ["AccessDenied", None], "a restored file is only for its owner", codes)


if __name__ == "__main__":
    main(
        users_are_created,
        each_operation_needs_its_permissions,
        new_entries_get_their_attributes,
        each_s3_operation_needs_its_permissions,
        s3_objects_get_the_permission_of_their_directory,
        grants_alone_decide_where_nothing_is_restricted,
        common_tools_share_a_groups_directory,
        listings_reveal_nothing_private,
        drawn_listings_match_a_model,
        the_cli_and_the_console_check_them,
        a_restore_keeps_them,
        cluster=DemoCluster(nodes=1, environment={"COTERIE_REACTORS": "1"}),
    )
