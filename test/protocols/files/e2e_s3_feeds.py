#!/usr/bin/env python3
"""The change feed and the other routes of the buckets' keyspace show a user only what policies allow."""

import json
import subprocess
import time
import urllib.request
import uuid

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import code_of, connect, send
from protocols.files.policy_support import KEYS, denial, log_in, users_get_keys


def stored_rows_need_an_administrator(demo):
    connect(demo, key=KEYS["root"]).create_bucket(Bucket="ledger")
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


if __name__ == "__main__":
    main(
        users_get_keys,
        stored_rows_need_an_administrator,
        a_reader_can_monitor_the_keyspace,
        the_feed_hides_what_a_user_may_not_list,
        a_deny_outlives_its_bucket_in_the_feed,
        the_feed_applies_prefixes_to_a_tree,
        a_recursive_delete_is_judged_by_the_policy_of_its_time,
        the_feed_withholds_a_tree_with_private_entries,
        positions_in_a_scan_reveal_no_names,
        kafka_and_views_do_not_bypass_the_feeds_filter,
        cluster=DemoCluster(nodes=1),
    )
