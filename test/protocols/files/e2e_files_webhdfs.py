#!/usr/bin/env python3
"""WebHDFS's attributes, checksums, CONCAT, TRUNCATE, and renames between top-level directories."""

import hashlib
import json
import random

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from protocols.files.files_support import MIB, connect, keys_of, noise, send
from support.procedures import archiving, wait_until_archived

SIZES = [0, 1, 4096, 4097, 65536, 65537, MIB]


def hdfs(demo, method, path, operation, body=None):
    """The contents of a file, the only field of a JSON response, or the name of an exception."""
    status, text, _ = send(demo, method, f"/webhdfs/v1{path}?data=true&op={operation}", body, port=9870)
    if status >= 400:
        return json.loads(text)["RemoteException"]["exception"]
    return text if operation == "OPEN" or not text else next(iter(json.loads(text).values()))


def attributes_are_stored(demo):
    hdfs(demo, "PUT", "/one/dir/file", "CREATE&permission=640", b"x")
    claim(hdfs(demo, "GET", "/one/dir/file", "GETFILESTATUS")["permission"] == "640", "a new file has its permission")
    expected = {"permission": "1700", "owner": "ada", "group": "staff", "modificationTime": 0, "accessTime": 7}
    for path in ("/one", "/one/dir", "/one/dir/file"):
        for operation in (
            "SETPERMISSION&permission=1700",
            "SETOWNER&owner=ada",
            "SETOWNER&group=staff",
            "SETTIMES&accesstime=7",
            "SETTIMES&modificationtime=0&accesstime=-1",
        ):
            claim(hdfs(demo, "PUT", path, operation) == b"", operation)
        listed = hdfs(demo, "GET", path.rpartition("/")[0] + "/", "LISTSTATUS")["FileStatus"]
        for status in (*listed, hdfs(demo, "GET", path, "GETFILESTATUS")):
            claim(status.items() >= expected.items(), f"{path} shows them", status)
    hdfs(demo, "POST", "/one/dir/file", "APPEND", b"y")
    claim(hdfs(demo, "GET", "/one/dir/file", "GETFILESTATUS")["modificationTime"] > 0, "an append sets the time")
    for method, operation in [
        ("PUT", "SETPERMISSION&permission=8"),
        ("PUT", "SETOWNER"),
        ("PUT", "SETTIMES&accesstime=-2"),
        ("POST", "TRUNCATE&newlength=3"),
        ("POST", "CONCAT&sources=/one/dir/file"),
        ("POST", "CONCAT"),
    ]:
        claim(hdfs(demo, method, "/one/dir/file", operation) == "IllegalArgumentException", f"{operation} is refused")


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return (crc ^ 0xFFFFFFFF).to_bytes(4)


def checksums_do_not_depend_on_the_layout(demo):
    hdfs(demo, "PUT", "/one/sum", "CREATE")
    empty = {"algorithm": "MD5-of-0MD5-of-0CRC32", "bytes": "0" * 24 + "70bc8f4b72a86921468bf8e8441dce51", "length": 28}
    claim(hdfs(demo, "GET", "/one/sum", "GETFILECHECKSUM") == empty, "an empty file has HDFS's constant")
    data = noise(70_001)
    for piece in (data[:700], data[700:]):
        hdfs(demo, "POST", "/one/sum", "APPEND", piece)
    block = hashlib.md5(b"".join(crc32c(data[at : at + 512]) for at in range(0, len(data), 512))).digest()
    found = hdfs(demo, "GET", "/one/sum", "GETFILECHECKSUM")
    claim(found["bytes"] == "00000200" + "0" * 16 + hashlib.md5(block + bytes(16)).hexdigest(), "the checksum of the bytes", found)


def drawn_edits_match_a_model(demo):
    draw, s3, files, top = random.Random(1), connect(demo), {}, "one"
    does(demo, "fs", "mb", "s3://two", "--tree", "--redundancy", "xor-2-1")
    for step in range(200):
        name, other = draw.sample(["a", "b", "sub/c", "sub/deep/d"], 2)
        path, kind, data = f"/{top}/work/{name}", draw.randrange(5), noise(draw.choice(SIZES), step)
        if name not in files:
            result, files[name] = hdfs(demo, "PUT", path, "CREATE", data), data
        elif kind == 0 and other in files:
            result, files[name] = hdfs(demo, "POST", path, f"CONCAT&sources=/{top}/work/{other}"), files[name] + files.pop(other)
        elif kind == 1:
            size = min(len(files[name]), draw.choice([*SIZES, draw.randrange(2 * MIB)]))
            result, files[name] = hdfs(demo, "POST", path, f"TRUNCATE&newlength={size}"), files[name][:size]
        elif kind == 2:
            s3.copy_object(Bucket=top, Key=f"work/{other}", CopySource=path[1:])
            result, files[other] = True, files[name]
        elif kind == 3:
            old, top = top, "two" if top == "one" else "one"
            result = hdfs(demo, "PUT", f"/{old}/work", f"RENAME&destination=/{top}/work")
            claim(keys_of(s3, old, Prefix="work/") == [], "nothing stays behind")
        else:
            result, files[name] = hdfs(demo, "POST", path, "APPEND", data), files[name] + data
        claim(result in (True, b"") and hdfs(demo, "GET", f"/{top}/work/{name}", "OPEN") == files[name], f"step {step}", kind, result)
    claim(hdfs(demo, "PUT", f"/{top}/work", "RENAME&destination=/two/kept") is True, "the directory moves")
    claim(hdfs(demo, "DELETE", "/one", "DELETE&recursive=true") is True, "its first bucket is deleted")

    def stored_bytes():
        return int(run("du", "-cb", *demo.directory.glob("n*/chunks/*/*/*"), "/dev/null").out.split()[-2])

    wait_for(
        "garbage is collected, and the rest converted", lambda: stored_bytes() < 2 * sum(map(len, files.values())), evidence=stored_bytes
    )
    claim({name: hdfs(demo, "GET", f"/two/kept/{name}", "OPEN") for name in files} == files, "the files are intact")
    hdfs(demo, "DELETE", "/two/kept", "DELETE&recursive=true")
    wait_for("no fragment is left", lambda: stored_bytes() == 0, evidence=stored_bytes)


def edits_are_restored_to_a_point_in_time(demo):
    backup, data = demo.path / "backup", noise(MIB)
    hdfs(demo, "PUT", "/three/file", "CREATE&permission=640", data)
    does(demo, "backup", "create", backup, "--keyspace", "coterie-files")
    with archiving(demo, backup) as archiver:
        archiver.waits_for("Archiving writes", "the archiver starts")
        hdfs(demo, "PUT", "/three/more", "CREATE", data)
        wait_until_archived(demo, backup)  # before the chunks that TRUNCATE replaces are deleted
        hdfs(demo, "POST", "/three/file", "CONCAT&sources=/three/more")
        hdfs(demo, "POST", "/three/file", f"TRUNCATE&newlength={MIB + 100_000}")
        hdfs(demo, "PUT", "/three/file", "RENAME&destination=/two/file")
        moment = wait_until_archived(demo, backup)
        wait_until_archived(demo, backup)
    hdfs(demo, "DELETE", "/two/file", "DELETE")
    for bucket, options in [("copy", ("--bucket", "two", "--as", "copy")), ("two", ("--keyspace", "coterie-files", "--replace"))]:
        does(demo, "backup", "restore", backup, *options, "--at", moment, timeout=600)
        claim(hdfs(demo, "GET", f"/{bucket}/file", "OPEN") == data + data[:100_000], f"{bucket} has the edited file")
        claim(hdfs(demo, "GET", f"/{bucket}/file", "GETFILESTATUS")["permission"] == "640", "with its attributes")


if __name__ == "__main__":
    delays = {"COTERIE_CHUNK_DELETE_DELAY": "1s", "COTERIE_CHUNK_REPAIR_DELAY": "2s"}
    main(
        attributes_are_stored,
        checksums_do_not_depend_on_the_layout,
        drawn_edits_match_a_model,
        edits_are_restored_to_a_point_in_time,
        cluster=DemoCluster(environment=delays, stable_leaders=True),
    )
