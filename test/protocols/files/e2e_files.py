#!/usr/bin/env python3
"""The operations of S3, WebHDFS and `coterie fs`, and bad input."""

import hashlib
import json
import random
import socket
from concurrent.futures import ThreadPoolExecutor

from demo_cluster import DemoCluster, claim, does, main, wait_for
from protocols.files.files_support import MIB, code_of, connect, keys_of, noise, read, send, url_of


def objects_of_every_size_come_back(demo):
    s3, other = connect(demo), connect(demo, "n2")
    for bucket in ("replicas-3", "xor-2-1"):
        does(demo, "fs", "mb", bucket, "--redundancy", bucket)
        for size in (0, 1, 4096, 4097, 65536, 65537, MIB // 2, MIB, MIB + 1, 96 * MIB + 77):
            data = noise(size)
            etag = s3.put_object(Bucket=bucket, Key="k", Body=data)["ETag"]
            claim(etag == f'"{hashlib.md5(data).hexdigest()}"' and read(other, bucket, "k") == data, f"{size} bytes in {bucket}")
            for first in {0, size // 3, max(size - 100, 0)} if size else ():
                claim(
                    read(other, bucket, "k", Range=f"bytes={first}-{first + MIB}") == data[first : first + MIB + 1],
                    f"from {first} of {size}",
                )
        claim(read(s3, bucket, "k", Range="bytes=-3") == data[-3:], "a suffix")
        claim(code_of(read, s3, bucket, "k", Range=f"bytes={size}-") == "InvalidRange", "a range after the end")


def listings_match_a_model(demo):
    s3, draw = connect(demo), random.Random(1)
    keys = sorted(
        {"/".join([*draw.choices(["a", "a-", "a0", "é &"], k=draw.randrange(4)), draw.choice(["a.f", "+<f"])]) for _ in range(60)}
    )
    for bucket, options in (("flat", ()), ("tree", ("--tree",))):
        does(demo, "fs", "mb", bucket, *options)
        for key in keys:
            s3.put_object(Bucket=bucket, Key=key)
        for _ in range(40):
            prefix, delimiter = draw.choice(keys)[: draw.randrange(5)], draw.choice(["", "/", "/", "-"])
            rests = [key[len(prefix) :] for key in keys if key.startswith(prefix)]
            wanted = sorted({prefix + ("".join(rest.partition(delimiter)[:2]) if delimiter else rest) for rest in rests})
            pages = s3.get_paginator(draw.choice(["list_objects", "list_objects_v2", "list_object_versions"]))
            got = []
            for page in pages.paginate(Bucket=bucket, Prefix=prefix, Delimiter=delimiter, MaxKeys=draw.randint(2, 9)):
                got += sorted(
                    one.get("Key") or one["Prefix"] for part in ("Contents", "Versions", "CommonPrefixes") for one in page.get(part, [])
                )
            claim(got == wanted, f"{bucket}: prefix {prefix!r} and delimiter {delimiter!r}", got, wanted)


def one_conditional_write_wins(demo):
    clients = [connect(demo, node) for node in demo.nodes] * 3
    clients[0].create_bucket(Bucket="race")
    condition = {"IfNoneMatch": "*"}

    def write(s3, number):
        return code_of(s3.put_object, Bucket="race", Key="k", Body=str(number), **condition)

    for first in range(0, 50, 10):
        with ThreadPoolExecutor(9) as pool:
            codes = list(pool.map(write, clients, range(first, first + 9)))
        claim(codes.count("PreconditionFailed") == 8 and int(read(clients[1], "race", "k")) == first + codes.index(None), "one wins", codes)
        condition = {"IfMatch": clients[2].head_object(Bucket="race", Key="k")["ETag"]}


def versions_tags_and_events(demo):
    s3, at = connect(demo), {"Bucket": "versions", "Key": "k"}
    s3.create_bucket(Bucket="versions")
    s3.put_object(**at, Body=b"null")
    s3.put_bucket_versioning(Bucket="versions", VersioningConfiguration={"Status": "Enabled"})
    version = s3.put_object(**at, Body=b"one", Tagging="a=b")["VersionId"]
    marker = s3.delete_object(**at)["VersionId"]
    claim(code_of(s3.get_object, **at) == "NoSuchKey" and read(s3, "versions", "k", VersionId=version) == b"one", "a marker hides it")
    claim(code_of(s3.delete_bucket, Bucket="versions") == "BucketNotEmpty", "versions keep the bucket")
    s3.delete_object(**at, VersionId=marker)
    claim(s3.get_object_tagging(**at)["TagSet"] == [{"Key": "a", "Value": "b"}], "it is back with its tags")
    s3.delete_object(**at, VersionId=version)
    claim(read(s3, "versions", "k") == b"null", "the null version is last")
    with ThreadPoolExecutor(1) as pool:
        event = pool.submit(does, demo, "feed", "coterie-files", "--count", 1, "--output", "json")
        wait_for("the feed has an event", lambda: s3.put_object(**at, Body=b"event") and event.done())
    claim(hashlib.md5(b"event").hexdigest() in event.result(), "it describes the object", event.result())


def cors_lifecycle_and_quota_apply(demo):
    s3 = connect(demo)
    does(demo, "fs", "mb", "rules")
    s3.put_bucket_cors(
        Bucket="rules", CORSConfiguration={"CORSRules": [{"AllowedOrigins": ["https://*.example"], "AllowedMethods": ["PUT"]}]}
    )
    for origin, status in (("https://a.example", 200), ("https://a.test", 403)):
        claim(send(demo, "OPTIONS", "/rules/k", None, {"Origin": origin, "Access-Control-Request-Method": "PUT"})[0] == status, origin)
    for key in ("old/a", "kept"):
        s3.put_object(Bucket="rules", Key=key, Body=noise(MIB))
    rule = {"Status": "Enabled", "Filter": {"Prefix": "old/"}, "Expiration": {"Date": "2020-01-01"}}
    s3.put_bucket_lifecycle_configuration(Bucket="rules", LifecycleConfiguration={"Rules": [rule]})
    does(demo, "fs", "alter", "rules", "--quota", "100KiB")
    wait_for("the object expires", lambda: keys_of(s3, "rules") == ["kept"])
    wait_for("the quota refuses writes", lambda: code_of(s3.put_object, Bucket="rules", Key="more") == "QuotaExceeded")


def webhdfs_has_directories(demo):
    def call(method, path, operation, body=None):
        status, text, headers = send(demo, method, f"/webhdfs/v1/hdfs{path}?op={operation}", port=9870)
        if status == 307:
            status, text, _ = send(demo, method, headers["Location"].partition(":9870")[2], body, port=9870)
        return text if status < 300 else json.loads(text)["RemoteException"]["exception"]

    data, s3 = noise(MIB), connect(demo)
    claim(call("PUT", "/a/b/f", "CREATE", data) == b"" and call("POST", "/a/b/f", "APPEND", b"end") == b"", "a file is written")
    claim(call("PUT", "/a/b/f", "CREATE") == "FileAlreadyExistsException", "it is not overwritten")
    claim(call("PUT", "/a/b/f/g", "MKDIRS") == "ParentNotDirectoryException", "it is no directory")
    claim(b"false" in call("PUT", "/a", "RENAME&destination=/hdfs/a/b/c"), "a directory does not move into itself")
    claim(b"true" in call("PUT", "/a", "RENAME&destination=/hdfs/z"), "it is renamed")
    claim(code_of(s3.put_object, Bucket="hdfs", Key="z/b/f", Body=b"!", WriteOffsetBytes=1) == "InvalidWriteOffset", "a wrong offset")
    s3.put_object(Bucket="hdfs", Key="z/b/f", Body=b"!", WriteOffsetBytes=MIB + 3)
    claim(call("GET", "/z/b/f", "OPEN&offset=5") == data[5:] + b"end!", "both protocols see one file")
    summary = json.loads(call("GET", "", "GETCONTENTSUMMARY"))["ContentSummary"]
    claim([summary[name] for name in ("directoryCount", "fileCount", "length")] == [3, 1, MIB + 4], "the summary", summary)
    claim(call("DELETE", "/z", "DELETE") == "PathIsNotEmptyDirectoryException", "a full directory stays")
    claim(b"true" in call("DELETE", "/z", "DELETE&recursive=true") and not keys_of(s3, "hdfs"), "unless the delete is recursive")


def the_command_copies_and_mirrors(demo):
    files = {"empty": b"", "d/large": noise(17 * MIB), "d/a b+é": b"<Error>"}
    (demo.path / "up/d").mkdir(parents=True)
    for name, data in files.items():
        (demo.path / "up" / name).write_bytes(data)
    does(demo, "fs", "mb", "s3://first", "--tree")
    does(demo, "fs", "mb", "s3://second")
    does(demo, "fs", "cp", "-r", demo.path / "up", "s3://first/x")
    does(demo, "fs", "mv", "s3://first/x", "s3://first/y")
    claim(
        "DIR s3://first/y/d/" in does(demo, "fs", "ls", "first/y") and "size: 0" in does(demo, "fs", "stat", "first/y/empty"), "ls and stat"
    )
    for skipped in (0, 3):
        totals = json.loads(does(demo, "fs", "mirror", "--from", url_of(demo, "n2"), "first/y", "second", "--output", "json"))
        claim((totals["files"], totals["skipped"]) == (3 - skipped, skipped), "a mirror copies what is missing", totals)
    claim(f"3 objects, {17 * MIB + 7} bytes" in does(demo, "fs", "du", "second"), "du")
    does(demo, "fs", "mv", "-r", "s3://second", demo.path / "down")
    claim(all((demo.path / "down" / name).read_bytes() == data for name, data in files.items()), "the files are the same")
    send(demo, "PUT", "/second/../escaped", b"x")
    refused = demo.coterie("fs", "cp", "-r", "s3://second", demo.path / "down")
    claim("outside" in refused.err and not (demo.path / "escaped").exists(), "a key cannot leave the destination", refused)
    for path in ("first/y", "second"):
        does(demo, "fs", "rm", "-r", path)
        does(demo, "fs", "rb", path.partition("/")[0])


def bad_input_leaves_no_object(demo):
    s3, large = connect(demo), noise(2 * MIB)
    does(demo, "fs", "mb", "bad", "--tree")
    upload = s3.create_multipart_upload(Bucket="bad", Key="k")["UploadId"]
    chunked = {"x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER", "x-amz-trailer": "x-amz-checksum-crc32"}
    for code, *request in [
        ("InvalidArgument", "PUT", "/bad/a/../b", b"x"),
        ("InvalidURI", "PUT", "/bad/%ff", b"x"),
        ("KeyTooLongError", "PUT", "/bad/" + "k" * 1025, b"x"),
        ("InvalidBucketName", "PUT", "/.."),
        ("NoSuchBucket", "PUT", "/bad%2Fa/k", b"x"),
        ("BadDigest", "PUT", "/bad/k", large, {"content-md5": "A" * 22 + "=="}),
        ("BadDigest", "PUT", "/bad/k", b"1\r\nx\r\n0\r\nx-amz-checksum-crc32:AAAAAA==\r\n\r\n", chunked),
        ("IncompleteBody", "PUT", "/bad/k", b"ffffffffffffffff\r\nx", chunked),
        ("XAmzContentSHA256Mismatch", "PUT", "/bad/k", large, {"x-amz-content-sha256": "0" * 64}),
        ("InvalidArgument", "PUT", f"/bad/k?uploadId={upload}&partNumber=10001", b"x"),
        ("MalformedXML", "POST", "/bad?delete", '<!DOCTYPE d [<!ENTITY a "&a;&a;">]><Delete><Object><Key>&a;</Key></Object></Delete>'),
        ("MalformedXML", "POST", "/bad?delete", "<Delete>" + "<a>" * 300_000 + "</a>" * 300_000 + "</Delete>"),
        ("MaxMessageLengthExceeded", "PUT", "/bad?cors", " " * 270_000),
        ("NotImplemented", "DELETE", "/bad?website"),
        ("NotImplemented", "PUT", "/bad/k", b"x", {"x-amz-server-side-encryption": "AES256"}),
    ]:
        status, text, _ = send(demo, *request)
        claim(f"<Code>{code}<" in text.decode(), f"{request[1][:40]} gets {code}", status, text)
    stalled = [socket.create_connection((demo.nodes["n1"]["address"], 9000), 120) for _ in range(8)]
    for one in stalled:
        one.sendall(b"PUT /bad/k HTTP/1.1\r\nHost: h\r\nContent-Length: 9999999999\r\n\r\n" + large)
    s3.put_object(Bucket="bad", Key="good", Body=large)
    for one in stalled:
        one.shutdown(socket.SHUT_WR)
        claim(b"IncompleteBody" in one.makefile("rb").read(), "a truncated body is refused")
    claim(keys_of(s3, "bad") == ["good"], "only the complete upload is visible")


if __name__ == "__main__":
    main(
        objects_of_every_size_come_back,
        listings_match_a_model,
        one_conditional_write_wins,
        versions_tags_and_events,
        cors_lifecycle_and_quota_apply,
        webhdfs_has_directories,
        the_command_copies_and_mirrors,
        bad_input_leaves_no_object,
        cluster=DemoCluster(environment={"AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any"}, stable_leaders=True),
    )
