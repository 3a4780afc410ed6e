#!/usr/bin/env python3
"""What an S3 client states is enforced or refused: checksums, lifecycle rules, policies and grants."""

import base64
import hashlib
import json
import subprocess
import time
import urllib.parse
import urllib.request
import uuid

import psycopg2

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import MIB, code_of, connect, keys_of, noise, send, url_of

KEYS = {}
GRANTS = {"ungranted": None, "reader": "read", "writer": "write", "manager": "admin", "bob": "read,write"}


def error_of(demo, *request):
    status, text, _ = send(demo, *request)
    return None if status < 300 else text.decode().split("<Code>")[1].split("<")[0]


# As the xxHash library computes them.
XXHASHES = {
    ("xxhash64", b"abc"): "44bc2cf5ad770999",
    ("xxhash3", b"abc"): "78af5f94892f3950",
    ("xxhash128", b"abc"): "06b05ab6733a618578af5f94892f3950",
}


def digest(algorithm, data):
    if algorithm.startswith("xxhash"):
        known = bytes.fromhex(XXHASHES[algorithm, b"abc"])
        return base64.b64encode(known if data == b"abc" else known[::-1]).decode()
    return base64.b64encode(hashlib.new(algorithm, data).digest()).decode()


def stated_checksums_are_verified(demo):
    s3 = connect(demo)
    s3.create_bucket(Bucket="sums")
    for algorithm in ("md5", "sha1", "sha256", "sha512", "xxhash3", "xxhash64", "xxhash128"):
        name = f"x-amz-checksum-{algorithm}"
        trailer = {"x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "x-amz-trailer": name}
        for key, stated, error in (("good", b"abc", None), ("bad", b"abd", "BadDigest")):
            chunked = f"3\r\nabc\r\n0\r\n{name}:{digest(algorithm, stated)}\r\n\r\n"
            claim(error_of(demo, "PUT", f"/sums/{key}", b"abc", {name: digest(algorithm, stated)}) == error, f"{name} gives {error}")
            claim(error_of(demo, "PUT", f"/sums/{key}", chunked, trailer) == error, f"{name} in a trailer gives {error}")
            query = urllib.parse.urlencode({name: digest(algorithm, stated)})
            claim(error_of(demo, "PUT", f"/sums/{key}?{query}", b"abc") == error, f"{name} in the query gives {error}")
    claim(error_of(demo, "PUT", "/sums/good?x-amz-checksum-crc32=AAAAAA%3D%3D", b"abc") is None, "SDKs presign that of an empty body")
    both = {"content-md5": digest("md5", b"abc"), "x-amz-checksum-md5": digest("md5", b"abd")}
    claim(error_of(demo, "PUT", "/sums/bad", b"abc", both) == "BadDigest", "two MD5 checksums are both checked")
    claim(error_of(demo, "PUT", "/sums/bad", b"abc", {"x-amz-checksum-crc8": "AA=="}) == "NotImplemented", "one that S3 lacks is refused")
    target = "/sums/parts?uploadId=" + s3.create_multipart_upload(Bucket="sums", Key="parts")["UploadId"]
    etag = send(demo, "PUT", target + "&partNumber=1", b"abc")[2]["etag"]
    parts = f"<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part></CompleteMultipartUpload>"
    for headers, error in [
        ({"x-amz-mp-object-size": "99"}, "InvalidRequest"),
        ({"x-amz-mp-object-size": "three"}, "InvalidRequest"),
        *(({f"x-amz-checksum-{name}": digest(name, b"abd")}, "BadDigest") for name in ("md5", "sha512", "xxhash3")),
        ({"x-amz-mp-object-size": "3", "x-amz-checksum-xxhash3": digest("xxhash3", b"abc")}, None),
    ]:
        claim(error_of(demo, "POST", target, parts, headers) == error, f"completing with {headers} gives {error}")
    claim(keys_of(s3, "sums") == ["good", "parts"], "no refused upload is visible")


def a_checksum_of_several_parts_is_verified(demo):
    s3, pieces = connect(demo), [noise(5 * MIB), b"end"]
    composite = digest("md5", b"".join(hashlib.md5(piece).digest() for piece in pieces)) + "-2"
    for name, value in (("sha512", digest("sha512", b"".join(pieces))), ("md5", composite)):
        target = "/sums/whole?uploadId=" + s3.create_multipart_upload(Bucket="sums", Key="whole")["UploadId"]
        etags = [send(demo, "PUT", f"{target}&partNumber={number}", piece)[2]["etag"] for number, piece in enumerate(pieces, 1)]
        parts = [f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>" for number, etag in enumerate(etags, 1)]
        for chosen, error in ((parts[:1], "BadDigest"), (parts[::-1], "InvalidPartOrder"), (parts, None), (parts, None)):
            document = f"<CompleteMultipartUpload>{''.join(chosen)}</CompleteMultipartUpload>"
            found = error_of(demo, "POST", target, document, {f"x-amz-checksum-{name}": value})
            claim(found == error, f"completing {len(chosen)} parts with {name} gives {error}", found)


def contradictory_lifecycle_rules_are_refused(demo):
    connect(demo).create_bucket(Bucket="rules")
    days, prefix = "<Expiration><Days>1</Days></Expiration>", "<Filter><Prefix>tmp/</Prefix></Filter>"
    tag = "<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>"
    abort = "<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
    noncurrent = "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{}</NoncurrentVersionExpiration>".format
    for rule, error in [
        (prefix + days, None),
        ("<Prefix>tmp/</Prefix>" + days, None),
        ("<Filter/>" + noncurrent("<NewerNoncurrentVersions>3</NewerNoncurrentVersions>") + abort, None),
        ("<Prefix>tmp/</Prefix><Filter><Prefix/></Filter>" + days, "MalformedXML"),
        ("<Filter><Prefix>tmp/</Prefix><Prefix/></Filter>" + days, "MalformedXML"),
        ("<Filter><Prefix>tmp/</Prefix><And><Prefix/></And></Filter>" + days, "MalformedXML"),
        ("<Filter/>" + prefix + days, "MalformedXML"),
        ("<Prefix/><Filters><Prefix>tmp/</Prefix></Filters>" + days, "MalformedXML"),
        (prefix + noncurrent("<NewerVersions>3</NewerVersions>"), "MalformedXML"),
        (prefix + "<Expiration><Days>400</Days><Date>2020-01-01T00:00:00Z</Date></Expiration>", "MalformedXML"),
        (tag + abort, "InvalidRequest"),
    ]:
        document = f"<LifecycleConfiguration><Rule><Status>Enabled</Status>{rule}</Rule></LifecycleConfiguration>"
        claim(error_of(demo, "PUT", "/rules?lifecycle", document) == error, f"{rule} gives {error}")


def denial(action, resource="ledger/*", principal="*", **more):
    statement = {"Effect": "Deny", "Principal": principal, "Action": action, "Resource": f"arn:aws:s3:::{resource}"}
    return json.dumps({"Statement": [statement | more]})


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


def headers_in_the_query_apply_or_are_refused(demo):
    send(demo, "PUT", "/copies")
    for key in ("from", "to"):
        send(demo, "PUT", f"/copies/{key}", key)
    send(demo, "PUT", "/copies/to?x-amz-copy-source=copies%2Ffrom")
    claim(error_of(demo, "PUT", "/copies/to?X-Amz-Expected-Bucket-Owner=other", "x") == "AccessDenied", "the owner is checked")
    claim(send(demo, "GET", "/copies/to")[1] == b"from", "the object is copied, and not replaced")
    for query in ("x-amz-grant-read=id%3Dbob", "x-amz-server-side-encryption=AES256", "X-Amz-Server-Side-Encryption=aws%3Akms",
                  "x-amz-server-side-encryption-customer-algorithm=AES256", "x-amz-website-redirect-location=%2Fa"):
        claim(error_of(demo, "PUT", f"/copies/new?{query}", "x") == "NotImplemented", f"{query} is refused")
    claim(error_of(demo, "GET", "/copies/new") == "NoSuchKey", "and nothing is stored")


def transfers_copy_tags_or_warn(demo):
    s3 = connect(demo)
    s3.create_bucket(Bucket="tagged")
    s3.put_object(Bucket="tagged", Key="a/k", Body=b"x", Tagging="team=r%20%2B%20d&z=1")

    def tags(key):
        return {tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(Bucket="tagged", Key=key)["TagSet"]}

    demo.environment.update(AWS_ACCESS_KEY_ID="any", AWS_SECRET_ACCESS_KEY="any")
    mirror = ("fs", "mirror", "--from", url_of(demo, "n1"), "tagged/a", "tagged/b")
    plain = demo.coterie(*mirror)
    claim(plain.code == 0 and "--tags" in plain.err and not tags("b/k"), "by default it warns", plain)
    does(demo, *mirror, "--tags")
    does(demo, "fs", "mv", "--tags", "s3://tagged/a/k", "s3://tagged/c")
    claim(tags("b/k") == tags("c") == {"team": "r + d", "z": "1"}, "existing and new copies get the tags")


def notifications_to(queue):
    return {"QueueConfigurations": [{"QueueArn": f"arn:aws:sqs:coterie:0:{queue}", "Events": ["s3:ObjectCreated:*"]}]}


def users_get_keys(demo):
    for user in ("root", *GRANTS):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
        if GRANTS.get(user):
            does(demo, "user", "grant", user, GRANTS[user], "coterie-files")
    does(demo, "stream", "create", "early-rule")
    connect(demo).create_bucket(Bucket="early-rule")
    connect(demo).put_bucket_notification_configuration(Bucket="early-rule", NotificationConfiguration=notifications_to("early-rule"))
    does(demo, "auth", "enable")
    for user in (*GRANTS, "root"):
        demo.environment.update(COTERIE_USER=user, COTERIE_PASSWORD="secret")
        KEYS[user] = tuple(json.loads(does(demo, "fs", "access-key", "--output", "json")).values())
    wait_for("an anonymous client is refused", lambda: send(demo, "GET", "/")[0] == 403)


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


def log_in(user):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:secret".encode()).decode()}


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


def stored_rows_need_an_administrator(demo):
    does(demo, "user", "add", "everywhere", "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "everywhere", "read,write", "*")
    for user in ("bob", "everywhere", "root"):
        for method, route in (("GET", "keys"), ("GET", "value?key=%01bledger"), ("POST", "txn")):
            status = send(demo, method, f"/keyspaces/coterie-files/{route}", None, log_in(user), 7070)[0]
            claim((status == 403) == (user != "root"), f"{route} is open only to root", user, status)
        claim(send(demo, "GET", "/keyspaces/coterie-files/feed", None, log_in(user), 7070)[0] == 200, f"{user} can follow the changes")


def a_reader_can_monitor_the_keyspace(demo):
    for route in ("heat", "transactions", "transactions/none", "conflicts", "lost"):
        root, reader, writer = (
            send(demo, "GET", f"/keyspaces/coterie-files/{route}", None, log_in(user), 7070)[0] for user in ("root", "reader", "writer")
        )
        claim(reader == root != 403 and writer == 403, f"{route} needs read", root, reader, writer)


def the_feed_hides_what_a_user_may_not_list(demo):
    def page(user, position):
        return json.loads(send(demo, "GET", f"/keyspaces/coterie-files/feed?from={position}&wait_ms=500", None, log_in(user), 7070)[1])

    def polled(user, position):
        while True:
            found = page(user, position)
            position = found["next"]
            yield json.dumps(found["changes"])

    def followed(user, position):
        url = f"http://{demo.nodes['n1']['address']}:7070/keyspaces/coterie-files/follow?from={position}"
        with urllib.request.urlopen(urllib.request.Request(url, headers=log_in(user))) as events:
            yield from (line.decode() for line in events)

    root = connect(demo, key=KEYS["root"])
    for bucket, condition in (("closed", {}), ("partly", {"StringLike": {"s3:prefix": "private/*"}})):
        root.create_bucket(Bucket=bucket)
        root.put_bucket_policy(Bucket=bucket, Policy=denial("s3:ListBucket", bucket, {"AWS": "bob"}, Condition=condition))
    start = page("root", "now")["next"]
    objects = {"first.txt": "closed", "private/second.txt": "partly", "last.txt": "partly"}
    for key, bucket in objects.items():
        root.put_object(Bucket=bucket, Key=key)
    for read in (polled, followed):
        for user, visible in (("reader", list(objects)), ("bob", ["last.txt"])):
            text, parts = "", read(user, start)
            while "last.txt" not in text:
                text += next(parts)
            claim([key for key in objects if key in text] == visible, f"{read.__name__}: {user} sees {visible}", text)


def feed_page(demo, user, position):
    status, body, _ = send(demo, "GET", f"/keyspaces/coterie-files/feed?from={position}&wait_ms=500", None, log_in(user), 7070)
    claim(status == 200, f"{user} reads the feed", body)
    return json.loads(body)


def feed_events(demo, user, position, bucket):
    """The bucket's events up to now, sorted, each as its operation and name."""
    root, marker, changes = connect(demo, key=KEYS["root"]), {"key": uuid.uuid4().hex}, []
    code_of(root.create_bucket, Bucket="zz-markers")  # a scan comes to it last
    root.put_object(Bucket="zz-markers", Key=marker["key"])
    while not any(change["key"] == marker for change in changes):
        page = feed_page(demo, user, position)
        position = page["next"]
        changes += page["changes"]

    def name(key):
        return "withheld" if key == {"withheld": True} else key.get("key") or key["name"]

    return sorted(f"{change['op']} {name(change['key'])}" for change in changes if change["source"]["table"] == bucket)


def a_deny_outlives_its_bucket_in_the_feed(demo):
    root, at = connect(demo, key=KEYS["root"]), {"Bucket": "gone"}
    root.create_bucket(**at)
    start = feed_page(demo, "root", "now")["next"]
    root.put_object(**at, Key="early")
    root.put_bucket_policy(**at, Policy=denial("s3:ListBucket", "gone", {"AWS": "bob"}))
    root.delete_object(**at, Key="early")
    root.delete_bucket(**at)
    for user, events in (("bob", []), ("reader", ["c early", "d early"])):
        found = feed_events(demo, user, start, "gone")
        claim(found == events, f"{user} sees {events} of a deleted bucket", found)
    root.create_bucket(**at)
    root.put_bucket_policy(**at, Policy=denial("s3:ListBucket", "gone", {"AWS": "bob"}))
    root.put_object(**at, Key="denied")
    root.delete_bucket_policy(**at)
    root.put_object(**at, Key="open")
    for user, events in (("bob", ["c open"]), ("reader", ["c denied", "c early", "c open", "d early"])):
        found = feed_events(demo, user, start, "gone")
        claim(found == events, f"{user} sees {events} once the name is reused", found)


def the_feed_applies_prefixes_to_a_tree(demo):
    root = connect(demo, key=KEYS["root"])
    does(demo, "fs", "mb", "--tree", "woods")
    condition = {"StringLike": {"s3:prefix": "private/*"}}
    root.put_bucket_policy(Bucket="woods", Policy=denial("s3:ListBucket", "woods", {"AWS": "bob"}, Condition=condition))
    start = feed_page(demo, "root", "now")["next"]
    for key in ("top", "private/deep"):
        root.put_object(Bucket="woods", Key=key)

    def check(position, operations):
        for user, names in (("reader", ["deep", "private/", "top"]), ("bob", ["top", "withheld"])):
            found = feed_events(demo, user, position, "woods")
            claim(found == [f"{op} {name}" for op in operations for name in names], f"{user} sees {operations} of {names}", found)

    check(start, "c")
    check("start", "r")
    # The collector removes the deeper entry later, usually when the name belongs to the new bucket.
    for path in ("woods/private", "woods/top"):
        reply = send(demo, "DELETE", f"/webhdfs/v1/{path}?op=DELETE&recursive=true", None, log_in("root"), 9870)
        claim(reply[0] == 200, f"{path} is deleted", reply)
    root.delete_bucket(Bucket="woods")
    does(demo, "fs", "mb", "--tree", "woods")
    wait_for("the entry is collected", lambda: "d deep" in feed_events(demo, "root", start, "woods"))
    check(start, "cd")


def a_recursive_delete_is_judged_by_the_policy_of_its_time(demo):
    root, at = connect(demo, key=KEYS["root"]), {"Bucket": "felled"}
    does(demo, "fs", "mb", "--tree", "felled")
    root.put_bucket_policy(**at, Policy=denial("s3:ListBucket", "felled", {"AWS": "bob"}))
    time.sleep(11)  # an entry that is about as old as its bucket is also checked for another reason
    start = feed_page(demo, "root", "now")["next"]
    root.put_object(**at, Key="a/b/secret")
    does(demo, "fs", "rm", "-r", "s3://felled/a")
    root.delete_bucket_policy(**at)
    root.put_object(**at, Key="open")
    wait_for("the entry is collected", lambda: "d secret" in feed_events(demo, "reader", start, "felled"))
    found = feed_events(demo, "bob", start, "felled")
    claim(found == ["c open"], "bob sees nothing of the deleted directory", found)


def the_feed_withholds_a_tree_with_private_entries(demo):
    root = connect(demo, key=KEYS["root"])
    does(demo, "user", "grant", "bob", "admin", "coterie-files", "--prefix", "shy-")
    for bucket, requests in {
        "shy-created": ["shy-created/d?op=MKDIRS&permission=750"],
        "shy-changed": ["shy-changed/d?op=MKDIRS", "shy-changed/d?op=SETPERMISSION&permission=700"],
        "shy-top": ["shy-top?op=SETPERMISSION&permission=711"],
        "shy-moved": ["shy-created/d?op=RENAME&destination=/shy-moved/d"],
        "shy-not": ["shy-not/d?op=MKDIRS", "shy-not/d/f?op=CREATE&data=true"],
    }.items():
        does(demo, "fs", "mb", "--tree", bucket)
        for request in requests:
            reply = send(demo, "PUT", f"/webhdfs/v1/{request}", None, log_in("root"), 9870)
            claim(reply[0] < 300, f"{request} succeeds", reply)
        start = feed_page(demo, "root", "now")["next"]
        root.put_object(Bucket=bucket, Key="k")
        found = [feed_events(demo, user, start, bucket) for user in ("reader", "bob")]
        claim(found == [["c k" if bucket == "shy-not" else "c withheld"], ["c k"]], f"what a reader and a superuser see of {bucket}", found)
    does(demo, "user", "revoke", "bob", "admin", "coterie-files", "--prefix", "shy-")


def positions_in_a_scan_reveal_no_names(demo):
    root = connect(demo, key=KEYS["root"])
    root.create_bucket(Bucket="aa-scanned")
    for key in ("first", "second", "third"):
        root.put_object(Bucket="aa-scanned", Key=key)

    def first_position(user, start="start"):
        page = {"changes": [], "next": start}
        while not page["changes"]:
            page = feed_page(demo, user, page["next"])
        return page["changes"][0]["source"]["position"]

    plain, encrypted = first_position("root"), first_position("bob")
    claim(b"first".hex() in plain and b"first".hex() not in encrypted, "only root's position has the name", plain, encrypted)
    # Version 11 gave every user positions like root's.
    for position in (encrypted, plain):
        claim(feed_events(demo, "bob", position, "aa-scanned") == ["r second", "r third"], "bob resumes the scan", position)
        later = first_position("bob", position)
        claim(b"second".hex() not in later and feed_events(demo, "bob", later, "aa-scanned") == ["r third"], "and again", later)
        url = f"http://{demo.nodes['n1']['address']}:7070/keyspaces/coterie-files/follow?from={position}"
        with urllib.request.urlopen(urllib.request.Request(url, headers=log_in("bob")), timeout=120) as events:
            line = next(line for line in events if line.startswith(b"data: "))
        claim(json.loads(line[6:])["key"] == {"key": "second"}, "he can follow from there", line)
    for route in ("feed", "follow"):
        for position in (plain + "x", encrypted + "00", encrypted + "~x"):
            body = send(demo, "GET", f"/keyspaces/coterie-files/{route}?from={position}", None, log_in("bob"), 7070)[1]
            claim(b"4091" in body, f"{route} refuses a damaged position", body)


def kafka_and_views_do_not_bypass_the_feeds_filter(demo):
    root = connect(demo, key=KEYS["root"])
    conditions = {
        "cdc-closed": {},
        "cdc-plain": {"Bool": {"aws:SecureTransport": "false"}},
        "cdc-local": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}},
        "cdc-partly": {"StringLike": {"s3:prefix": "private/*"}},
    }
    root.create_bucket(Bucket="cdc-first")  # the first bucket creates the keyspace
    position = json.loads(send(demo, "GET", "/keyspaces/coterie-files/feed", None, log_in("root"), 7070)[1])["next"]
    keys = []
    for bucket, condition in conditions.items():
        root.create_bucket(Bucket=bucket)
        root.put_bucket_policy(Bucket=bucket, Policy=denial("s3:ListBucket", bucket, {"AWS": ["bob", "root"]}, Condition=condition))
        keys.append(f"private/{bucket}")
        root.put_object(Bucket=bucket, Key=keys[-1])
    keys.append("open")
    root.put_object(Bucket="cdc-partly", Key="open")
    # With a limit of one byte, each hidden object and each bucket's row fills a page.
    for user, limit, visible in (("root", 100_000, keys), ("bob", 100_000, ["open"]), ("reader", 1, keys), ("bob", 1, ["open"])):
        settings = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.username={user}", "sasl.password=secret",
                    f"max.partition.fetch.bytes={limit}")
        command = ["kcat", "-C", "-b", f"{demo.nodes['n1']['address']}:9092", "-t", "__cdc.coterie-files", "-f", "%k\n",
                   "-o", position.split("-")[1], "-c", str(len(visible)), *(f"-X{setting}" for setting in settings)]
        lines = subprocess.check_output(command, text=True, timeout=120).splitlines()
        claim([json.loads(line)["key"] for line in lines] == visible, f"{user} sees {visible} in fetches of {limit} bytes", lines)
    view = json.dumps({"name": "names", "from": ["coterie-files"], "select": 'SELECT key FROM "coterie-files"'}).encode()
    claim(send(demo, "POST", "/views", view, log_in("bob"), 7070)[0] == 403, "bob cannot create a view of the feed")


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
        stated_checksums_are_verified,
        a_checksum_of_several_parts_is_verified,
        contradictory_lifecycle_rules_are_refused,
        a_deny_that_cannot_match_is_refused,
        a_deny_for_all_needs_no_authentication,
        headers_in_the_query_apply_or_are_refused,
        transfers_copy_tags_or_warn,
        users_get_keys,
        a_deny_covers_every_way_to_the_object,
        a_deny_binds_administrators,
        every_port_applies_the_same_policy,
        stored_rows_need_an_administrator,
        a_reader_can_monitor_the_keyspace,
        the_feed_hides_what_a_user_may_not_list,
        a_deny_outlives_its_bucket_in_the_feed,
        the_feed_applies_prefixes_to_a_tree,
        a_recursive_delete_is_judged_by_the_policy_of_its_time,
        the_feed_withholds_a_tree_with_private_entries,
        positions_in_a_scan_reveal_no_names,
        kafka_and_views_do_not_bypass_the_feeds_filter,
        a_principal_that_names_nobody_is_refused,
        a_deny_follows_a_rename,
        an_allow_stays_with_its_user,
        a_notification_ends_with_its_authors_grant,
        each_operation_needs_its_grant,
        a_resource_can_name_the_caller,
        a_notification_from_before_authentication_is_roots,
        cluster=DemoCluster(nodes=1),
    )
