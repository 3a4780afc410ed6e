#!/usr/bin/env python3
"""S3 for web applications: forms, Signature Version 2, conditions in policies, object lock and notifications."""

import json
from datetime import UTC, datetime, timedelta
from urllib.parse import urlsplit

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from protocols.files.files_support import MIB, Config, boto3, code_of, connect, keys_of, noise, read, send, url_of

KEYS = {}


def client(demo, user="root", service="s3", node="n1", **config):
    key, secret = KEYS[user]
    endpoint = url_of(demo, node).replace("9000", "9000" if service == "s3" else "7072")
    options = {"aws_access_key_id": key, "aws_secret_access_key": secret, "config": Config(proxies={}, **config)}
    return boto3.client(service, "us-east-1", endpoint_url=endpoint, **options)


def outcome(demo, method, url, *more):
    """The status, or the code of an error."""
    status, text, _ = send(demo, method, url.removeprefix(url_of(demo)), *more)
    return status if status < 400 else text.decode().split("<Code>")[1].split("<")[0]


def form(fields, data, end=b"\r\n--cut--\r\n"):
    head = "".join(f'--cut\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
    head += '--cut\r\nContent-Disposition: form-data; name="file"; filename="C:\\photos\\a;b.png"\r\nContent-Type: image/png\r\n\r\n'
    return head.encode() + data + end, {"Content-Type": "multipart/form-data; boundary=cut"}


def policy(bucket, *statements):
    resources = [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]
    listed = [
        {"Effect": effect, "Principal": "*", "Action": f"s3:{action}", "Resource": resources, "Condition": condition}
        for effect, action, condition in statements
    ]
    return {"Bucket": bucket, "Policy": json.dumps({"Statement": listed})}


def set_up_a_site_and_its_users(demo):
    connect(demo).create_bucket(Bucket="site")
    body, headers = form({"key": "k"}, b"x")
    claim(outcome(demo, "POST", "/site", body, headers | {"Origin": "http://other.test"}) == "AccessForbidden", "pages need a CORS rule")
    for user in ("root", "bob"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "bob", "read,write", "coterie-files")
    does(demo, "user", "grant", "bob", "admin", "coterie-files", "--prefix", "inbox/")
    does(demo, "auth", "enable")
    for user in ("bob", "root"):
        demo.environment.update(COTERIE_USER=user, COTERIE_PASSWORD="secret")
        KEYS[user] = tuple(json.loads(does(demo, "fs", "access-key", "--output", "json")).values())
    wait_for("an anonymous client is refused", lambda: send(demo, "GET", "/")[0] == 403)


def urls_of_both_signature_versions_work(demo):
    where = {"Bucket": "site", "Key": "day=1/app (1)é.js"}
    for version in ("s3", "s3v4"):
        s3 = client(demo, signature_version=version)
        put = s3.generate_presigned_url("put_object", where)
        get = s3.generate_presigned_url("get_object", where | {"ResponseContentDisposition": 'attachment; filename="a b"'})
        claim(outcome(demo, "PUT", put, version) == 200 and read(s3, *where.values()) == version.encode(), "an upload")
        claim(outcome(demo, "GET", get.replace("%3D1", "=1").replace("%28", "(")) == 200, "a path in another encoding")
        claim(where["Key"] in keys_of(s3, "site"), "a signed listing")
        for method, url, headers in [
            ("DELETE", get, {}),
            ("GET", get.replace("day", "night"), {}),
            ("GET", get + "&acl", {}),
            ("PUT", put + "&x-amz-acl=public-read", {}),
            ("PUT", put + "&legal-hold", {}),
            ("PUT", put, {"x-amz-copy-source": "site/other"}),
            ("DELETE", s3.generate_presigned_url("delete_object", where) + "&coterie-recursive", {}),
            ("GET", s3.generate_presigned_url("get_object", where, ExpiresIn=-60), {}),
        ]:
            claim(outcome(demo, method, url, b"", headers) in ("SignatureDoesNotMatch", "AccessDenied"), "a changed request fails", url)
    s3.put_object(Bucket="site", Key="open", ACL="public-read")
    found = [outcome(demo, *request) for request in [("GET", "/site/open?17"), ("GET", "/site/open?torrent"), ("DELETE", "/site/open?17")]]
    claim(found == [200, "NotImplemented", "NotImplemented"], "only reads ignore unknown parameters", found)


def forms_upload_what_their_policy_allows(demo):
    for version in ("s3", "s3v4"):
        s3 = client(demo, "bob", signature_version=version)
        conditions = [["content-length-range", 1, 3 * MIB], ["starts-with", "$Content-Type", "image/"]]
        fields = s3.generate_presigned_post("site", "up/${filename}", {"Content-Type": "image/png"}, conditions)["fields"]
        to_read_boundary = 65536 - len(form(fields, b"", b"")[0])
        for size in (1, *range(to_read_boundary - 8, to_read_boundary + 2), 3 * MIB):
            data = (noise(size) + b"\r\n--cu")[-size:]
            claim(outcome(demo, "POST", "/site", *form(fields, data)) == 204 and read(s3, "site", "up/a;b.png") == data, f"{size} bytes")
        claim(s3.head_object(Bucket="site", Key="up/a;b.png")["ContentType"] == "image/png", "fields become headers")
        fields["key"] = "up/refused"
        for error, request in [
            ("EntityTooSmall", form(fields, b"")),
            ("EntityTooLarge", form(fields, bytes(3 * MIB + 1))),
            ("MalformedPOSTRequest", form(fields, b"cut short", b"")),
            ("AccessDenied", form(fields | {"key": "elsewhere"}, b"x")),
            ("AccessDenied", form(fields | {"Content-Type": "image/png, text/html"}, b"x")),
            ("AccessDenied", form(fields | {"x-amz-meta-more": "1"}, b"x")),
            ("AccessDenied", form({"key": "up/anonymous"}, b"x")),
            ("AccessDenied", form(s3.generate_presigned_post("site", "up/late", ExpiresIn=-60)["fields"], b"x")),
            ("SignatureDoesNotMatch", form(fields | {"policy": "e30="}, b"x")),
            ("MaxPostPreDataLengthExceededError", form(fields | {"x-ignore-a": "a" * 33000}, b"x")),
        ]:
            claim((found := outcome(demo, "POST", "/site", *request)) == error, error, found)
    claim(keys_of(s3, "site", Prefix="up/") == ["up/a;b.png"], "no refused upload is visible")
    redirect = {"success_action_redirect": "https://app.test/done?a=1"}
    status, _, headers = send(demo, "POST", "/site", *form(s3.generate_presigned_post("site", "r", redirect, [redirect])["fields"], b""))
    claim(status == 303 and urlsplit(headers["location"]).query.startswith("a=1&bucket=site&key=r&etag="), "a redirect", headers)


def conditions_limit_statements(demo):
    root, bob = client(demo), client(demo, "bob")
    root.put_object(Bucket="site", Key="tagged", Tagging="Class=public")
    for target, condition, allowed in [
        ("?prefix=pub/a", {"StringLike": {"s3:prefix": ["x", "pub/*"]}}, True),
        ("", {"StringLike": {"s3:prefix": "pub/*"}}, False),
        ("?max-keys=11", {"NumericLessThanEquals": {"s3:max-keys": 10}}, False),
        ("", {"NumericLessThanEqualsIfExists": {"s3:max-keys": 10}}, True),
        ("/tagged", {"IpAddress": {"aws:SourceIp": "126.0.0.0/7"}, "Null": {"aws:username": "true"}}, True),
        ("/tagged", {"IpAddress": {"aws:SourceIp": ["126.0.0.0/8", "2001:db8::/32"]}}, False),
        ("/tagged", {"Bool": {"aws:SecureTransport": True}}, False),
        ("/tagged", {"StringNotEquals": {"aws:Referer": "x"}, "DateGreaterThan": {"aws:CurrentTime": "2020-01-01T00:00:00Z"}}, True),
        ("/tagged", {"StringEquals": {"s3:ExistingObjectTag/Class": "public"}}, True),
        ("/tagged", {"StringEquals": {"s3:ExistingObjectTag/class": "public"}}, False),
    ]:
        root.put_bucket_policy(**policy("site", ("Allow", "*", condition)))
        claim((outcome(demo, "GET", "/site" + target) == 200) == allowed, f"{target} is allowed: {allowed}", condition)
    for condition, error in [
        ({"Near": {"s3:prefix": "a"}}, "NotImplemented"),
        ({"Bool": {"aws:Unknown": True}}, "NotImplemented"),
        ({"IpAddress": {"aws:SourceIp": "10.0.0.0/33"}}, "MalformedPolicy"),
    ]:
        claim(code_of(root.put_bucket_policy, **policy("site", ("Deny", "*", condition))) == error, error, condition)
    root.put_bucket_policy(**policy("site", ("Deny", "PutObject", {"StringNotEquals": {"s3:RequestObjectTag/team": "a"}})))
    where = {"Bucket": "site", "Key": "parts"}
    claim(code_of(bob.put_object, **where) == code_of(bob.create_multipart_upload, **where) == "AccessDenied", "a missing key is not equal")
    where["UploadId"] = bob.create_multipart_upload(**where, Tagging="team=a")["UploadId"]
    claim(code_of(bob.upload_part, **where, PartNumber=1, Body=b"x") is None, "a part need not repeat the upload's tags")
    root.delete_bucket_policy(Bucket="site")


def owners_are_checked_and_absence_is_told_to_listers(demo):
    s3 = client(demo)
    s3.create_bucket(Bucket="owned")
    s3.put_object(Bucket="owned", Key="private", ExpectedBucketOwner="root")
    copy = {"Bucket": "owned", "Key": "copy", "CopySource": "owned/private"}
    s3.copy_object(**copy, ExpectedSourceBucketOwner="root")
    for header in ("ExpectedBucketOwner", "ExpectedSourceBucketOwner"):
        claim(code_of(s3.copy_object, **copy, **{header: "bob"}) == "AccessDenied", f"{header} is checked")
    claim(outcome(demo, "GET", "/owned/absent") == "AccessDenied", "a client that may not list learns nothing")
    s3.put_bucket_acl(Bucket="owned", ACL="public-read")
    claim([outcome(demo, "GET", f"/owned/{key}") for key in ("absent", "private")] == ["NoSuchKey", "AccessDenied"], "one that may does")
    waiting = {"Expect": "100-continue", "Content-Length": "9"}
    claim(outcome(demo, "PUT", "/owned/new", None, waiting) == "AccessDenied", "an anonymous upload is refused before its body")


def locked_versions_cannot_be_deleted(demo):
    root, bob = client(demo), client(demo, "bob")
    vault, bypass = {"Bucket": "vault"}, {"BypassGovernanceRetention": True}
    root.create_bucket(**vault, ObjectLockEnabledForBucket=True)
    rule = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 2}}}
    root.put_object_lock_configuration(**vault, ObjectLockConfiguration=rule)
    claim(root.get_object_lock_configuration(**vault)["ObjectLockConfiguration"] == rule, "the configuration is shown")
    soon = datetime.now(UTC).replace(microsecond=0) + timedelta(hours=1)

    def version(key, **lock):
        return vault | {"Key": key, "VersionId": root.put_object(**vault, Key=key, Body=b"kept", **lock)["VersionId"]}

    def retention(mode, minutes):
        return {"Retention": {"Mode": mode, "RetainUntilDate": soon + timedelta(minutes=minutes)}}

    governed, held = version("governed"), version("held", ObjectLockLegalHoldStatus="ON")
    strict = version("strict", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=soon)
    claim((root.head_object(**governed)["ObjectLockRetainUntilDate"] - soon).days == 1, "the default applies")
    for call, arguments, error in [
        (root.put_bucket_versioning, vault | {"VersioningConfiguration": {"Status": "Suspended"}}, "InvalidBucketState"),
        (root.put_object, {"Bucket": "site", "Key": "k", "ObjectLockLegalHoldStatus": "ON"}, "InvalidRequest"),
        (root.delete_object, governed, "AccessDenied"),
        (bob.delete_object, governed | bypass, "AccessDenied"),
        (bob.put_object_retention, governed | bypass | retention("GOVERNANCE", 0), "AccessDenied"),
        (root.delete_object, governed | bypass, None),
        (root.delete_object, held | bypass, "AccessDenied"),
        (bob.put_object_legal_hold, held | {"LegalHold": {"Status": "OFF"}}, "AccessDenied"),
        (root.put_object_legal_hold, held | {"LegalHold": {"Status": "OFF"}}, None),
        (root.delete_object, held | bypass, None),
        (bob.delete_object, vault | {"Key": "strict"}, None),
        (root.delete_object, strict | bypass, "AccessDenied"),
        (root.put_object_retention, strict | bypass | retention("COMPLIANCE", -1), "AccessDenied"),
        (root.put_object_retention, strict | bypass | retention("GOVERNANCE", 1), "AccessDenied"),
        (root.put_object_retention, strict | bypass | {"Retention": {}}, "AccessDenied"),
        (bob.put_object_retention, strict | retention("COMPLIANCE", 1), None),
        (root.delete_bucket, vault, "BucketNotEmpty"),
    ]:
        claim((found := code_of(call, **arguments)) == error, f"{call.__name__} gives {error}", arguments, found)
    errors = root.delete_objects(**vault, **bypass, Delete={"Objects": [{"Key": "strict", "VersionId": strict["VersionId"]}]})["Errors"]
    claim(errors[0]["Code"] == "AccessDenied" and root.get_object(**strict)["Body"].read() == b"kept", "DeleteObjects is refused too")
    claim(root.get_object_retention(**strict)["Retention"] == retention("COMPLIANCE", 1)["Retention"], "the retention was extended")


def notifications_survive_a_refusing_queue_and_a_crash(demo):
    s3, sqs, inbox = client(demo), client(demo, service="sqs"), {"Bucket": "inbox"}
    url, seen = sqs.create_queue(QueueName="uploads")["QueueUrl"], set()
    s3.create_bucket(**inbox)
    rule = {
        "Id": "images",
        "QueueArn": "arn:aws:sqs:coterie:000000000000:uploads",
        "Events": ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"],
        "Filter": {"Key": {"FilterRules": [{"Name": "Suffix", "Value": ".png"}]}},
    }
    for user, change, error in [("bob", {}, "AccessDenied"), ("root", {"QueueArn": "arn:none"}, "InvalidArgument"), ("root", {}, None)]:
        configure = client(demo, user).put_bucket_notification_configuration
        claim(code_of(configure, **inbox, NotificationConfiguration={"QueueConfigurations": [rule | change]}) == error, f"{user}: {error}")
    claim(s3.get_bucket_notification_configuration(**inbox)["QueueConfigurations"] == [rule], "the rule is shown")

    def limit_batches(size):
        target = url_of(demo).replace("9000", "7070/streams/uploads")
        return run("curl", "-sf", "--noproxy", "*", "-u", "root:secret", "--json", f'{{"max.message.bytes": "{size}"}}', target).code == 0

    def received():
        while messages := sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, VisibilityTimeout=3600).get("Messages"):
            records = [json.loads(message["Body"])["Records"][0] for message in messages]
            seen.update((record["eventName"], record["s3"]["object"]["key"]) for record in records)
        return seen

    s3.put_object(**inbox, Key="notes.txt")
    claim(code_of(s3.put_object, **inbox, Key="failed.png", IfMatch="x") == "NoSuchKey", "a write fails")
    s3.copy_object(**inbox, Key="a b.png", CopySource="inbox/notes.txt")
    s3.delete_object(**inbox, Key="a b.png")
    expected = {("ObjectCreated:Copy", "a+b.png"), ("ObjectRemoved:Delete", "a+b.png")}
    wait_for("the events arrive", lambda: received() == expected, evidence=lambda: seen)
    claim(limit_batches(100), "the queue's limit is lowered")
    for number in range(300):
        s3.put_object(**inbox, Key=f"{number}.png")
    claim(received() == expected, "the queue refuses the events")
    does(demo, "fault", "kill", "n1")
    does(demo, "fault", "restart", "n1")
    wait_for("the queue accepts them", lambda: limit_batches(1048588))
    expected |= {("ObjectCreated:Put", f"{number}.png") for number in range(300)}
    wait_for("the outbox is delivered", lambda: received() == expected, evidence=lambda: len(seen))


def notifications_fan_out_through_an_sns_topic(demo):
    s3, sns, sqs = (client(demo, service=service) for service in ("s3", "sns", "sqs"))
    inbox, topic = {"Bucket": "inbox"}, sns.create_topic(Name="changes")["TopicArn"]
    urls = {name: sqs.create_queue(QueueName=name)["QueueUrl"] for name in ("wrapped", "raw")}
    for name in urls:
        raw = {"RawMessageDelivery": str(name == "raw").lower()}
        sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:coterie:000000000000:{name}", Attributes=raw)
    rule = {"Id": "all", "TopicArn": topic, "Events": ["s3:ObjectCreated:*"]}
    in_order = sns.create_topic(Name="changes.fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    refused = [("root", arn, "InvalidArgument") for arn in (in_order, topic.replace("changes", "uploads"), "arn:")]
    for user, arn, error in [("bob", topic, "AccessDenied"), *refused, ("root", topic, None)]:
        configure = client(demo, user).put_bucket_notification_configuration
        configuration = {"TopicConfigurations": [rule | {"TopicArn": arn}]}
        claim(code_of(configure, **inbox, NotificationConfiguration=configuration) == error, f"{user} and {arn}: {error}")
    claim(s3.get_bucket_notification_configuration(**inbox)["TopicConfigurations"] == [rule], "the rule is shown")
    seen = {name: set() for name in urls}

    def received(name):
        while messages := sqs.receive_message(QueueUrl=urls[name], MaxNumberOfMessages=10, VisibilityTimeout=3600).get("Messages"):
            for body in (json.loads(message["Body"]) for message in messages):
                claim(name == "raw" or (body["TopicArn"], body["Subject"]) == (topic, "Amazon S3 Notification"), "the envelope", body)
                seen[name].add((body if name == "raw" else json.loads(body["Message"]))["Records"][0]["s3"]["object"]["key"])
        return seen[name]

    s3.put_object(**inbox, Key="first")
    wait_for("both queues get the event", lambda: received("wrapped") == received("raw") == {"first"}, evidence=lambda: seen)
    keys = {f"{number}/" + "k" * 900 for number in range(150)}
    sqs.set_queue_attributes(QueueUrl=urls["raw"], Attributes={"MaximumMessageSize": "1024"})
    for key in keys:
        s3.put_object(**inbox, Key=key)
    claim(received("raw") == {"first"}, "one queue refuses the events")
    sqs.set_queue_attributes(QueueUrl=urls["raw"], Attributes={"MaximumMessageSize": "262144"})
    wait_for("they are retried", lambda: received("wrapped") == received("raw") == {"first", *keys}, evidence=lambda: len(seen["raw"]))


if __name__ == "__main__":
    main(
        set_up_a_site_and_its_users,
        urls_of_both_signature_versions_work,
        forms_upload_what_their_policy_allows,
        conditions_limit_statements,
        owners_are_checked_and_absence_is_told_to_listers,
        locked_versions_cannot_be_deleted,
        notifications_survive_a_refusing_queue_and_a_crash,
        notifications_fan_out_through_an_sns_topic,
        cluster=DemoCluster(nodes=1),
    )
