#!/usr/bin/env python3
"""S3's clients with access keys, and permissions. Each client writes, a node is killed, and then it reads."""

import base64
import json
import sys

from demo_cluster import DemoCluster, claim, does, main, run, wait_for
from protocols.files.files_support import MIB, PACKAGES, boto3, code_of, connect, keys_of, noise, read, send, url_of

FILES = {"empty": b"", "d/large": noise(20 * MIB), "d/a b+é%41": b"small"}
KEYS = {}
PARQUET = """
import os, sys, pyarrow, pyarrow.fs, pyarrow.parquet
s3 = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"], region="us-east-1")
table = pyarrow.table({"n": range(200_000)})
if sys.argv[1] == "write":
    pyarrow.parquet.write_table(table, "clients/t.parquet", filesystem=s3)
assert pyarrow.parquet.ParquetFile("clients/t.parquet", filesystem=s3).read() == table
"""


def users_get_access_keys(demo):
    for user in ("root", "alice"):
        does(demo, "user", "add", user, "--new-password-file", "-", stdin="secret\n")
    does(demo, "user", "grant", "alice", "read,write", "coterie-files", "--prefix", "homes/alice/")
    does(demo, "auth", "enable")
    for user in ("alice", "root"):
        demo.environment.update(COTERIE_USER=user, COTERIE_PASSWORD="secret")
        KEYS[user] = tuple(json.loads(does(demo, "fs", "access-key", "--output", "json")).values())
    wait_for("an anonymous client is refused", lambda: send(demo, "GET", "/")[0] == 403)
    claim(code_of(connect(demo, key=("root", KEYS["alice"][1])).list_buckets) == "SignatureDoesNotMatch", "a wrong secret")
    claim(code_of(connect(demo, key=("nobody", "x")).list_buckets) == "InvalidAccessKeyId", "an unknown user")
    for owner, accepted in (("root", True), ("alice", False)):
        sqs = boto3.Session("root", KEYS[owner][1]).client("sqs", "us-east-1", endpoint_url=url_of(demo).replace(":9000", ":7072"))
        claim((code_of(sqs.list_queues) is None) == accepted, "SQS checks the same keys")


def grants_and_policies_limit_users(demo):
    root, alice = (connect(demo, key=KEYS[user]) for user in ("root", "alice"))
    does(demo, "fs", "mb", "homes", "--tree")
    root.put_object(Bucket="homes", Key="bob/k", Body=b"bob")
    alice.put_object(Bucket="homes", Key="alice/k", Body=b"alice")
    claim(keys_of(alice, "homes", Prefix="alice/") == ["alice/k"], "a user lists her prefix")
    for call, more in [
        (alice.list_objects_v2, {}),
        (alice.delete_bucket, {}),
        (alice.get_object, {"Key": "bob/k"}),
        (alice.put_object, {"Key": "bob/k"}),
        (alice.put_object, {"Key": "alice/k", "ACL": "public-read"}),
        (alice.copy_object, {"Key": "alice/k", "CopySource": "homes/bob/k"}),
        (alice.rename_object, {"Key": "alice/d", "RenameSource": "bob"}),
    ]:
        claim(code_of(call, Bucket="homes", **more) == "AccessDenied", f"{call.__name__} {more} is denied")
    claim(alice.delete_objects(Bucket="homes", Delete={"Objects": [{"Key": "bob/k"}]})["Errors"], "so is a delete of several")
    login = {"Authorization": "Basic " + base64.b64encode(b"alice:secret").decode()}
    for path, headers, status in (("alice", {}, 401), ("alice", login, 200), ("bob", login, 403)):
        claim(send(demo, "GET", f"/webhdfs/v1/homes/{path}?op=LISTSTATUS", None, headers, 9870)[0] == status, f"WebHDFS gives {status}")
    url = alice.generate_presigned_url("put_object", {"Bucket": "homes", "Key": "alice/p"}).removeprefix(url_of(demo))
    claim(send(demo, "PUT", url, b"p")[0] == 200 and read(alice, "homes", "alice/p") == b"p", "a presigned URL works")
    claim(send(demo, "PUT", url.replace("/p?", "/q?"))[0] == 403, "only for its key")
    claim(send(demo, "PUT", url, None, {"x-amz-copy-source": "homes/alice/k"})[0] == 403, "and without added headers")
    statements = [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::homes/bob/*"},
        {"Effect": "Deny", "Principal": {"AWS": ["alice"]}, "Action": "s3:Delete*", "Resource": "*"},
    ]
    root.put_bucket_policy(Bucket="homes", Policy=json.dumps({"Statement": statements}))
    claim([send(demo, "GET", f"/homes/{user}/k")[0] for user in ("bob", "alice")] == [200, 403], "a policy publishes a prefix")
    claim(code_of(alice.delete_object, Bucket="homes", Key="alice/k") == "AccessDenied", "and its denial overrides a grant")


def clients_read_what_they_wrote(demo):
    url, (user, secret), up = url_of(demo), KEYS["root"], demo.path / "up"
    (up / "d").mkdir(parents=True)
    for name, data in FILES.items():
        (up / name).write_bytes(data)

    def client(*words):
        # Without the caller's environment, no client looks for credentials or a proxy elsewhere.
        settings = f"AWS_ACCESS_KEY_ID={user} AWS_SECRET_ACCESS_KEY={secret} AWS_ENDPOINT_URL={url} AWS_DEFAULT_REGION=us-east-1"
        more = "AWS_EC2_METADATA_DISABLED=true RESTIC_PASSWORD=p LANG=C.UTF-8 PATH=/usr/bin"
        done = run("env", "-i", f"HOME={demo.path}", *settings.split(), *more.split(), *words, timeout=300)
        claim(done.code == 0, f"{' '.join(map(str, words))} succeeds", done)

    host = url.removeprefix("http://")
    python = (f"PYTHONPATH={PACKAGES}/python/lib", sys.executable)
    restic = ("restic", "--no-cache", "-r", f"s3:{url}/restic")
    copiers = {
        "aws": ("s3://", *python, "-m", "awscli", "s3", "sync"),
        "rclone": (
            ":s3:",
            "rclone",
            "--s3-provider=Other",
            f"--s3-endpoint={url}",
            f"--s3-access-key-id={user}",
            f"--s3-secret-access-key={secret}",
            "copy",
        ),
        "s3cmd": (
            "s3://",
            "s3cmd",
            "--no-ssl",
            f"--host={host}",
            f"--host-bucket={host}",
            f"--access_key={user}",
            f"--secret_key={secret}",
            "sync",
        ),
    }
    s3 = connect(demo, key=KEYS["root"])
    s3.create_bucket(Bucket="clients")
    s3.upload_file(up / "d/large", "clients", "boto3")
    for name, (scheme, *command) in copiers.items():
        client(*command, f"{up}/", f"{scheme}clients/{name}/")
    client(*python, "-c", PARQUET, "write")
    client(*restic, "init")
    client(*restic, "backup", up)

    does(demo, "fault", "kill", "n3")
    s3.copy({"Bucket": "clients", "Key": "boto3"}, "clients", "copy")
    claim(read(s3, "clients", "copy") == FILES["d/large"], "boto3 copies in parts")
    for name, (scheme, *command) in copiers.items():
        client(*command, f"{scheme}clients/{name}/", f"{demo.path / name}/")
    client(*python, "-c", PARQUET, "read")
    client(*restic, "check", "--read-data")
    client(*restic, "restore", "latest", "--target", demo.path / "restic")
    for folder in (*copiers, f"restic{up}"):
        claim(all((demo.path / folder / name).read_bytes() == data for name, data in FILES.items()), f"{folder} has the same files")


if __name__ == "__main__":
    main(users_get_access_keys, grants_and_policies_limit_users, clients_read_what_they_wrote, cluster=DemoCluster())
