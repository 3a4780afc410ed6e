#!/usr/bin/env python3
"""What an S3 client states is enforced or refused: checksums, lifecycle rules, and headers in the query."""

import base64
import hashlib
import urllib.parse

from demo_cluster import DemoCluster, claim, does, main
from protocols.files.files_support import MIB, connect, keys_of, noise, send, url_of
from protocols.files.policy_support import error_of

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


if __name__ == "__main__":
    main(
        stated_checksums_are_verified,
        a_checksum_of_several_parts_is_verified,
        contradictory_lifecycle_rules_are_refused,
        headers_in_the_query_apply_or_are_refused,
        transfers_copy_tags_or_warn,
        cluster=DemoCluster(nodes=1),
    )
