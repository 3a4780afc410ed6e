#!/usr/bin/env python3
"""Bucket policies, grants and notifications bind the users that they name, on every port."""

import json

import psycopg2

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import code_of, connect, keys_of, send, url_of
from protocols.files.policy_support import GRANTS, KEYS, denial, error_of, log_in, users_get_keys


def a_deny_that_cannot_match_is_refused(demo):
    connect(demo).create_bucket(Bucket="ledger")
    for statement in [
        ("s3:DeleteObjects",),
        ("DeleteObject",),
        ("s3:DeleteObject", "ledger"),
        ("s3:DeleteObject", "ledger/"),
        ("s3:DeleteObject", "legder/*"),
        ("s3:ListBucket",),
        (["s3:GetObject", "s3:DeleteBucket"],),
        ("s3:GetObject", "ledger/*", {"AWS": "guest-*"}),
    ]:
        claim(error_of(demo, "PUT", "/ledger?policy", denial(*statement)) == "MalformedPolicy", f"{statement} is refused")
    for statement in [("s3:*",), ("*", "ledger"), ("s3:Delete*", "led*"), ("s3:PutBucketWebsite", "ledger"), ("s3:getobject", "ledger/?")]:
        claim(error_of(demo, "PUT", "/ledger?policy", denial(*statement)) is None, f"{statement} is accepted")


def a_deny_for_all_needs_no_authentication(demo):
    s3, at = connect(demo), {"Bucket": "kept"}
    does(demo, "fs", "mb", "--tree", "kept")
    does(demo, "user", "add", "early-user", "--new-password-file", "-", stdin="secret\n")
    s3.put_object(**at, Key="d/k", Body=b"x")
    for principal, effect, error in (("early-user", "Deny", "MalformedPolicy"), ("000000000000", "Deny", "MalformedPolicy"),
                                     ("nobody", "Allow", "MalformedPolicy"), ("early-user", "Allow", None), ("*", "Deny", None)):
        policy = denial(["s3:DeleteObject", "s3:*BucketPolicy"], "kept*", {"AWS": principal}, Effect=effect)
        claim(code_of(s3.put_bucket_policy, **at, Policy=policy) == error, f"{effect} for {principal} gives {error}")
    claim(code_of(s3.delete_object, **at, Key="d/k") == "AccessDenied", "S3 cannot delete the object")
    claim(send(demo, "DELETE", "/webhdfs/v1/kept/d?op=DELETE&recursive=true", port=9870)[0] == 403, "nor WebHDFS its directory")
    claim(demo.coterie("fs", "rm", "-r", "s3://kept/d").code != 0 and keys_of(s3, "kept") == ["d/k"], "nor the CLI")
    s3.delete_bucket_policy(**at)
    claim(code_of(s3.delete_object, **at, Key="d/k") is None, "the policy can always be removed")


def notifications_to(queue):
    return {"QueueConfigurations": [{"QueueArn": f"arn:aws:sqs:coterie:0:{queue}", "Events": ["s3:ObjectCreated:*"]}]}


def a_notification_needs_no_authentication(demo):
    does(demo, "stream", "create", "early-rule")
    connect(demo).create_bucket(Bucket="early-rule")
    connect(demo).put_bucket_notification_configuration(Bucket="early-rule", NotificationConfiguration=notifications_to("early-rule"))


def a_deny_covers_every_way_to_the_object(demo):
    root, bob = (connect(demo, key=KEYS[user]) for user in ("root", "bob"))
    key, null, tags = {"Bucket": "ledger", "Key": "2026"}, {"VersionId": "null"}, {"Tagging": {"TagSet": []}}
    root.delete_bucket_policy(Bucket="ledger")
    root.put_object(**key, Body=b"entries")
    for action, call, more in [
        ("GetObject", bob.get_object, null),
        ("GetObject", bob.copy_object, {"Key": "copy", "CopySource": key | null}),
        ("GetObject", bob.get_object_attributes, null | {"ObjectAttributes": ["ETag"]}),
        ("GetObjectAttributes", bob.get_object_attributes, {"ObjectAttributes": ["ETag"]}),
        ("DeleteObject", bob.delete_object, null),
        ("PutObjectTagging", bob.put_object, {"Tagging": "k=v"}),
        ("PutObjectTagging", bob.put_object_tagging, null | tags),
        ("PutObjectVersionTagging", bob.put_object_tagging, null | tags),
    ]:
        root.put_bucket_policy(Bucket="ledger", Policy=denial(f"s3:{action}", principal={"AWS": "arn:aws:iam::0:user/staff/bob"}))
        claim(code_of(call, **key | more) == "AccessDenied", f"a Deny of {action} refuses {call.__name__} with {more}")
    root.put_bucket_policy(Bucket="ledger", Policy=denial("s3:DeleteObject"))
    deleted = bob.delete_objects(Bucket="ledger", Delete={"Objects": [{"Key": "2026"} | null]})
    claim([one["Code"] for one in deleted.get("Errors", [])] == ["AccessDenied"], "and a delete of several", deleted)
    claim(keys_of(bob, "ledger") == ["2026"], "the object is still there")


def a_deny_binds_administrators(demo):
    root, manager = (connect(demo, key=KEYS[user]) for user in ("root", "manager"))
    manager.create_bucket(Bucket="owned")
    root.put_object(Bucket="owned", Key="k")
    for bucket in ("owned", "ledger"):
        root.put_bucket_policy(Bucket=bucket, Policy=denial("s3:*", bucket + "*"))
    for s3 in (root, manager):
        claim(code_of(s3.put_object_acl, Bucket="owned", Key="k", ACL="public-read") == "AccessDenied", "on an object")
        claim(code_of(s3.delete_bucket, Bucket="owned") == "AccessDenied", "on the bucket")
    codes = [code_of(s3.delete_bucket_policy, Bucket=name) for s3, name in ((manager, "ledger"), (manager, "owned"), (root, "ledger"))]
    claim(codes == ["AccessDenied", None, None], "only the creator and root can remove such a policy", codes)


def every_port_applies_the_same_policy(demo):
    root, bob = (connect(demo, key=KEYS[user]) for user in ("root", "bob"))
    claim(send(demo, "PUT", "/webhdfs/v1/ports?op=MKDIRS", None, log_in("root"), 9870)[0] == 200, "a tree bucket is created")
    root.put_object(Bucket="ports", Key="k", Body=b"x")
    for role in ("interns", "others"):
        does(demo, "role", "add", role)
    does(demo, "user", "grant", "bob", "--role", "interns")
    signed = [bob.generate_presigned_url("get_object", {"Bucket": "ports", "Key": "k"}),
              bob.generate_presigned_url("list_objects", {"Bucket": "ports"})]
    requests = [
        *((url.removeprefix(url_of(demo)), {}, 9000) for url in signed),
        *((f"/webhdfs/v1/ports{rest}", log_in("bob"), 9870) for rest in ("/k?op=GETFILESTATUS", "?op=LISTSTATUS")),
        # A request that was forwarded would fail, since there is no such node.
        *((f"/buckets/ports{rest}", log_in("bob") | to, 7070) for rest in ("/object?key=k", "") for to in ({}, {"Coterie-Node": "n2"})),
    ]
    client = {"User-Agent": "crawler", "Referer": "http://page.test/"}
    for principal, condition, status in [
        ("interns", {}, 403),
        ("others", {}, 200),
        ("000000000000", {}, 403),
        ("interns", {"StringNotEquals": {"aws:username": "bob"}}, 200),
        ("*", {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, 403),
        ("*", {"NotIpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, 200),
        ("*", {"StringEquals": {"aws:UserAgent": "crawler"}}, 403),
        ("*", {"StringNotLike": {"aws:Referer": "http://page.test/*"}}, 200),
    ]:
        root.put_bucket_policy(Bucket="ports", Policy=denial("s3:*", "ports*", {"AWS": principal}, Condition=condition))
        found = [send(demo, "GET", target, None, headers | client, port)[0] for target, headers, port in requests]
        claim(set(found) == {status}, f"a Deny for {principal} with {condition} gives {status}", found)


def a_resource_can_name_the_caller(demo):
    root, clients = connect(demo, key=KEYS["root"]), {user: connect(demo, key=KEYS[user]) for user in ("ungranted", "bob")}
    keys = ["ungranted/k", "ungranted2/k", "bob/k", "x/bob/k"]
    claim(send(demo, "PUT", "/webhdfs/v1/homes?op=MKDIRS&permission=777", None, log_in("root"), 9870)[0] == 200, "a tree bucket is created")
    for key in keys:
        root.put_object(Bucket="homes", Key=key)

    def put(effect, pattern, version="2012-10-17"):
        policy = json.loads(denial("s3:*", f"homes/{pattern}", Effect=effect)) | {"Version": version}
        root.put_bucket_policy(Bucket="homes", Policy=json.dumps(policy))

    for policy, user, readable in [
        (("Allow", "${aws:username}/*"), "ungranted", ["ungranted/k"]),
        (("Allow", "${aws:username}*"), "ungranted", keys[:2]),
        (("Deny", "*/${AWS:UserName}/?"), "bob", keys[:3]),
        (("Deny", "${aws:username}/*"), "bob", [*keys[:2], "x/bob/k"]),
    ]:
        put(*policy)
        found = [key for key in keys if code_of(clients[user].get_object, Bucket="homes", Key=key) is None]
        claim(found == readable, f"{policy} lets {user} read {readable}", found)
        claim(send(demo, "GET", "/homes/bob/k")[0] == 403, f"{policy} allows an anonymous client nothing")
    found = [send(demo, "DELETE", f"/webhdfs/v1/homes/{name}?op=DELETE&recursive=true", None, log_in("bob"), 9870)[0]
             for name in ("bob", "x")]
    claim(found == [403, 200], "the Deny stops a recursive delete of only that directory", found)
    for effect in ("Deny", "Allow"):
        for more in ({"pattern": "${aws:username}/*", "version": "2008-10-17"}, {"pattern": "${aws:userid}/*"}, {"pattern": "${*}"}):
            claim(code_of(put, effect=effect, **more) == "NotImplemented", f"{effect} with {more} is refused")
    root.delete_bucket_policy(Bucket="homes")


def a_principal_that_names_nobody_is_refused(demo):
    root = connect(demo, key=KEYS["root"])
    root.create_bucket(Bucket="named")
    connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="root", password="secret", dbname="postgres")
    connection.autocommit = True
    connection.cursor().execute("CREATE ROLE guests; CREATE USER carol; CREATE ROLE unnamed")
    for effect, names, error in [
        ("Deny", ["*", "pg_public", "000000000000"], None),
        *((effect, ["carol", name], "MalformedPolicy") for effect in ("Deny", "Allow") for name in ("gusets", "123456789012")),
        *(("Allow", [name], "MalformedPolicy") for name in ("guests", "pg_public", "000000000000")),
        ("Deny", ["carol", "guests"], None),
    ]:
        found = code_of(root.put_bucket_policy, Bucket="named", Policy=denial("s3:GetObject", "named/*", {"AWS": names}, Effect=effect))
        claim(found == error, f"{effect} for {names} gives {error}", found)
    allow = {"Effect": "Allow", "Principal": {"AWS": "carol"}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::named/*"}
    root.put_bucket_policy(Bucket="named", Policy=json.dumps({"Statement": [allow, {**allow, "Effect": "Deny", "Principal": "guests"}]}))
    for name in ("guests", "carol", "unnamed"):
        connection.cursor().execute(f"ALTER ROLE {name} RENAME TO {name}2")
    claim(not connection.notices, "no statement stays behind at a rename", connection.notices)
    connection.close()


def a_deny_follows_a_rename(demo):
    root, at = connect(demo, key=KEYS["root"]), {"Bucket": "renamed"}
    root.create_bucket(**at)
    root.put_object(**at, Key="k")
    connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="root", password="secret", dbname="postgres")
    connection.autocommit = True
    sql = connection.cursor().execute

    def check(when, **expected):
        for user, status in expected.items():
            reply = send(demo, "GET", "/buckets/renamed/object?key=k", None, log_in(user), 7070)
            claim(reply[0] == status, f"{when}, {user} gets {status}", reply)

    sql("CREATE ROLE early ROLE bob; CREATE ROLE late; CREATE ROLE bystanders ROLE reader; CREATE USER dora PASSWORD 'secret'")
    does(demo, "user", "grant", "dora", "read", "coterie-files")
    check("without a policy", bob=200, dora=200)
    names = ["early", "late", "arn:aws:iam::000000000000:user/dora"]
    policy = denial("s3:GetObject", "renamed/*", {"AWS": names})
    root.put_bucket_policy(**at, Policy=policy)
    sql("BEGIN; DROP ROLE late; ALTER ROLE bystanders RENAME TO late; ALTER ROLE late RENAME TO later; ROLLBACK")
    check("after a rollback", reader=200)
    claim(root.get_bucket_policy(**at)["Policy"] == policy, "the policy is returned as it was put")
    sql("GRANT late TO reader")
    for old, new in (("early", "early1"), ("early1", "early2"), ("late", "late2"), ("dora", "dora2")):
        sql(f"ALTER ROLE {old} RENAME TO {new}")
    check("after the renames", bob=403, reader=403, dora2=403, root=200)
    policy = root.get_bucket_policy(**at)["Policy"]
    shown = json.loads(policy)["Statement"][0]["Principal"]["AWS"]
    claim(sorted(shown) == sorted([*names, "early2", "late2", "dora2"]), "the policy lists the new names too", policy)
    claim(code_of(root.put_bucket_policy, **at, Policy=policy) == "MalformedPolicy", "the old names cannot be put back")
    sql("REVOKE late2 FROM reader")
    check("without the role", bob=403, reader=200, dora2=403)
    connection.close()


def an_allow_stays_with_its_user(demo):
    root, at = connect(demo, key=KEYS["root"]), {"Bucket": "allowed"}
    root.create_bucket(**at)
    root.put_object(**at, Key="k")
    connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="root", password="secret", dbname="postgres")
    connection.autocommit = True
    sql = connection.cursor().execute

    def check(when, **expected):
        for user, status in expected.items():
            reply = send(demo, "GET", "/buckets/allowed/object?key=k", None, log_in(user), 7070)
            claim(reply[0] == status, f"{when}, {user} gets {status}", reply)

    sql("CREATE USER erin PASSWORD 'secret'; CREATE USER finn PASSWORD 'secret'")
    names = ["erin", "arn:aws:iam::000000000000:user/finn"]
    policy = denial("s3:GetObject", "allowed/*", {"AWS": names}).replace("Deny", "Allow")
    root.put_bucket_policy(**at, Policy=policy)
    check("at first", erin=200, finn=200)
    claim(root.get_bucket_policy(**at)["Policy"] == policy, "the policy is returned as it was put")
    sql("ALTER ROLE erin RENAME TO erin2; DROP USER finn")
    sql("; ".join(f"CREATE USER {name} PASSWORD 'secret'" for name in ("erin", "finn")))
    sql("GRANT erin2 TO finn")
    check("with the names reused", erin=403, finn=403, erin2=200)
    current = root.get_bucket_policy(**at)["Policy"]
    claim('"erin2"' in current and "user/finn (former user " in current, "the policy shows the changes", current)
    claim(code_of(root.put_bucket_policy, **at, Policy=current) == "MalformedPolicy", "a former user cannot be put back")
    root.put_bucket_policy(**at, Policy=policy)
    check("with the first policy put again", erin=200, finn=200, erin2=403)
    connection.close()


def a_notification_ends_with_its_authors_grant(demo):
    root, bob = (connect(demo, key=KEYS[user]) for user in ("root", "bob"))
    for name, lost in (("no-write", 0), ("no-admin", 1)):
        grants = [("write", "streams", "--prefix", name), ("admin", "coterie-files", "--prefix", f"{name}/")]
        does(demo, "stream", "create", name)
        for grant in grants:
            does(demo, "user", "grant", "bob", *grant)
        root.create_bucket(Bucket=name)
        rules = notifications_to(name)

        def report(s3, key, name=name, rules=rules):
            s3.put_bucket_notification_configuration(Bucket=name, NotificationConfiguration=rules)
            root.put_object(Bucket=name, Key=key)
            wait_for(f"{key} is reported", lambda: key in does(demo, "stream", "consume", name))

        report(bob, "granted.txt")
        does(demo, "user", "revoke", "bob", *grants[lost])
        root.put_object(Bucket=name, Key="revoked.txt")
        report(root, "renewed.txt")
        claim("revoked.txt" not in does(demo, "stream", "consume", name), f"{name}: nothing is sent without the grant")


def a_notification_from_before_authentication_is_roots(demo):
    bob = connect(demo, key=KEYS["bob"])
    does(demo, "user", "add", "deputy", "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "deputy", "--role", "root")
    demo.environment.update(COTERIE_USER="deputy")
    deputy = connect(demo, key=tuple(json.loads(does(demo, "fs", "access-key", "--output", "json")).values()))

    def report(key):
        bob.put_object(Bucket="early-rule", Key=key)
        wait_for(f"{key} is reported", lambda: key in does(demo, "stream", "consume", "early-rule"))

    report("enabled.txt")
    connection = psycopg2.connect(host=demo.nodes["n1"]["address"], user="deputy", password="secret", dbname="postgres")
    connection.autocommit = True
    connection.cursor().execute("ALTER ROLE root NOLOGIN")
    connection.close()
    bob.put_object(Bucket="early-rule", Key="disabled.txt")
    deputy.put_bucket_notification_configuration(Bucket="early-rule", NotificationConfiguration=notifications_to("early-rule"))
    report("renewed.txt")
    claim("disabled.txt" not in does(demo, "stream", "consume", "early-rule"), "the rule ends with root's login")


def each_operation_needs_its_grant(demo):
    clients = {user: connect(demo, key=key) for user, key in KEYS.items()}
    root = clients["root"]
    root.create_bucket(Bucket="grants")
    key, tags = {"Key": "k"}, {"Tagging": {"TagSet": [{"Key": "k", "Value": "v"}]}}
    upload = key | {"UploadId": "none"}
    settings = ("cors", "policy", "tagging")
    rule = {"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 1}}
    needs = {
        "reader": [
            *((f"get_bucket_{name}", {}) for name in (*settings, "acl", "location", "versioning", "lifecycle_configuration")),
            *((f"list_{name}", {}) for name in ("objects", "objects_v2", "object_versions", "multipart_uploads")),
            *((name, key) for name in ("get_object", "head_object", "get_object_acl", "get_object_tagging")),
            ("head_bucket", {}),
            ("get_object_attributes", key | {"ObjectAttributes": ["ETag"]}),
        ],
        "writer": [
            *((name, key) for name in ("put_object", "delete_object", "delete_object_tagging", "create_multipart_upload")),
            *((name, upload) for name in ("abort_multipart_upload", "list_parts")),
            ("upload_part", upload | {"PartNumber": 1}),
            ("complete_multipart_upload", upload | {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": "e"}]}}),
            ("put_object_tagging", key | tags),
        ],
        "manager": [
            *((f"delete_bucket_{name}", {}) for name in (*settings, "lifecycle")),
            *((name, {}) for name in ("create_bucket", "delete_bucket")),
            ("put_bucket_acl", {"ACL": "private"}),
            ("put_object_acl", key | {"ACL": "private"}),
            ("put_bucket_tagging", tags),
            ("put_bucket_cors", {"CORSConfiguration": {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["GET"]}]}}),
            ("put_bucket_lifecycle_configuration", {"LifecycleConfiguration": {"Rules": [rule]}}),
            ("put_bucket_policy", {"Policy": denial("s3:RestoreObject", "grants/*")}),
            ("put_bucket_versioning", {"VersioningConfiguration": {"Status": "Suspended"}}),
        ],
        None: [("copy_object", {"Key": "copy", "CopySource": "grants/k"})],
    }
    for holder, operations in needs.items():
        for name, more in operations:
            root.put_object(Bucket="grants", **key)
            codes = {user: code_of(getattr(clients[user], name), Bucket="grants", **more) for user in GRANTS if user != "bob"}
            allowed = {user for user, code in codes.items() if code not in ("AccessDenied", "403")}
            claim(allowed == {holder} - {None}, f"{name} is allowed for {holder}", codes)
    claim(clients["ungranted"].list_buckets()["Buckets"] == [], "a user without grants sees no bucket")


if __name__ == "__main__":
    main(
        a_deny_that_cannot_match_is_refused,
        a_deny_for_all_needs_no_authentication,
        a_notification_needs_no_authentication,
        users_get_keys,
        a_deny_covers_every_way_to_the_object,
        a_deny_binds_administrators,
        every_port_applies_the_same_policy,
        a_principal_that_names_nobody_is_refused,
        a_deny_follows_a_rename,
        an_allow_stays_with_its_user,
        a_notification_ends_with_its_authors_grant,
        each_operation_needs_its_grant,
        a_resource_can_name_the_caller,
        a_notification_from_before_authentication_is_roots,
        cluster=DemoCluster(nodes=1),
    )
