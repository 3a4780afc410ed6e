#!/usr/bin/env python3
"""Backups in a bucket of an S3-compatible store that checks signatures (moto's server), over a connection that is cut now and then and
over TLS: made, continued, checked, brought back; and what a wrong key, a foreign certificate and damaged objects come to."""

import os
import socket
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, main, run, wait_for
from software import fetched

PACKAGES = BINARY.parent / "s3_server/python"
fetched(["python"], PACKAGES.parent)
sys.path.insert(0, str(PACKAGES / "lib"))

import boto3  # noqa: E402
from botocore.config import Config  # noqa: E402

HOST, PORT, SECURE_PORT = f"{NETWORK}.200", 9000, 9443
BUCKET = "backups"


class Store:
    """A store with one user, who may do everything with S3, and a bucket."""

    def __init__(self, port, home, certificate=None):
        self.url = f"{'https' if certificate else 'http'}://{HOST}:{port}"
        words = ["-s", "-c", certificate / "tls.crt", "-k", certificate / "tls.key"] if certificate else []
        self.log = open(home / f"store-{port}.log", "w+")
        # After so many requests it asks who one is.
        environment = {**os.environ, "PYTHONPATH": str(PACKAGES / "lib"), "INITIAL_NO_AUTH_ACTION_COUNT": "4", "PYTHONWARNINGS": "ignore"}
        self.process = subprocess.Popen([sys.executable, "-m", "moto.server", "-H", HOST, "-p", str(port), *map(str, words)],
                                        env=environment, stdout=self.log, stderr=self.log)
        self.verify = str(certificate / "ca.crt") if certificate else None

    def client(self, service, **key):
        return boto3.client(service, region_name="us-east-1", endpoint_url=self.url, verify=self.verify,
                            config=Config(s3={"addressing_style": "path"}, retries={"max_attempts": 1}),
                            **(key or {"aws_access_key_id": "any", "aws_secret_access_key": "any"}))

    def __enter__(self):
        def listens():
            with socket.socket() as probe:
                return probe.connect_ex((HOST, int(self.url.rsplit(":", 1)[1]))) == 0
        wait_for("the store listens", listens, evidence=lambda: Path(self.log.name).read_text())
        iam = self.client("iam")
        iam.create_user(UserName="archivist")
        key = iam.create_access_key(UserName="archivist")["AccessKey"]
        iam.put_user_policy(UserName="archivist", PolicyName="all", PolicyDocument=
                            '{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}')
        self.client("s3").create_bucket(Bucket=BUCKET)
        self.environment = {"AWS_ACCESS_KEY_ID": key["AccessKeyId"], "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"],
                            "AWS_REGION": "us-east-1", "AWS_ENDPOINT_URL": self.url}
        self.s3 = self.client("s3", aws_access_key_id=key["AccessKeyId"], aws_secret_access_key=key["SecretAccessKey"])
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()
        self.log.close()


class Passage:
    """Passes connections on to a store. Of those that it cuts every second is cut in the request, the others in the answer."""

    def __init__(self, port, cuts_every):
        self.listener = socket.create_server((f"{NETWORK}.201", port))
        self.port, self.cuts_every, self.count, self.cut = port, cuts_every, 0, 0
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            try:
                client, _ = self.listener.accept()
            except OSError:
                return
            self.count += 1
            limits = [1 << 40, 1 << 40]
            if self.count % self.cuts_every == 0:
                self.cut += 1
                limits[self.cut % 2] = 100
            server = socket.create_connection((HOST, self.port))
            for source, target, limit in ((client, server, limits[0]), (server, client, limits[1])):
                threading.Thread(target=self.copy, args=(source, target, limit), daemon=True).start()

    @staticmethod
    def copy(source, target, left):
        try:
            while left > 0 and (data := source.recv(min(left, 1 << 16))):
                target.sendall(data)
                left -= len(data)
            if left > 0:
                target.shutdown(socket.SHUT_WR)
                return
        except OSError:
            pass
        for end in (source, target):
            try:
                end.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass


def fill(demo, values):
    """Values that do not pack: files larger than one request takes."""
    address = demo.nodes["n1"]["address"]
    database = next(one["redis_database"] for one in demo.coterie("keyspace", "list", "--output", "json").json() if one["name"] == "main")
    with socket.create_connection((address, 6379), timeout=60) as redis, redis.makefile("rb") as answers:
        redis.sendall(b"SELECT %d\r\n" % database)
        claim(answers.readline() == b"+OK\r\n", "main is chosen")
        for number in range(values):
            key, value = b"noise:%d" % number, os.urandom(1 << 19)
            redis.sendall(b"*3\r\n$3\r\nSET\r\n$%d\r\n%s\r\n$%d\r\n%s\r\n" % (len(key), key, len(value), value))
            answer = answers.readline()
            claim(answer == b"+OK\r\n", "a value is stored", answer)


def to_a_bucket():
    with tempfile.TemporaryDirectory(prefix="coterie-s3-") as home, DemoCluster(nodes=1) as demo, Store(PORT, Path(home)) as store:
        # It spends most of its time between retries, so it runs beside the rest.
        unreachable = ThreadPoolExecutor(1).submit(an_unreachable_store_is_named)
        fill(demo, 80)
        demo.done("put", "greeting", "hello")
        base = f"s3://{BUCKET}/of/demo"
        ask = lambda *words, **more: run(BINARY, "backup", *words, environment={**demo.environment, **store.environment, **more})
        who_may_not(ask, base)

        cutter = Passage(PORT, cuts_every=3)
        through = {"AWS_ENDPOINT_URL": f"http://{NETWORK}.201:{PORT}"}
        made = ask("create", f"{base}/monday", "--rate", "1GiB", **through)
        claim(made.code == 0 and ", complete" in made.out, "a backup is made over a connection that is cut now and then", made)
        claim(cutter.cut > 3, "which it was", cutter.count, cutter.cut)
        sound = ask("verify", f"{base}/monday/", **through)
        claim(sound.code == 0 and "sound and complete" in sound.out, "and it is sound", sound)
        cutter.listener.close()
        again = ask("create", f"{base}/monday")
        claim(again.code == 4 and "COT-4031" in again.err, "a backup is never written over", again)

        goes_on(demo, store, ask, base)
        demo.done("put", "greeting", "hello again")
        tuesday = ask("create", f"{base}/tuesday", "--since", f"{base}/monday", "--rate", "1GiB")
        claim(tuesday.code == 0, "what changed since goes beside it", tuesday)
        sizes = {name: sum(one["Size"] for one in store.s3.list_objects_v2(Bucket=BUCKET, Prefix=f"of/demo/{name}/")["Contents"])
                 for name in ("monday", "tuesday")}
        claim(sizes["monday"] > 39 << 20 and sizes["tuesday"] < 1 << 20, "and is small", sizes)
        listed = ask("list", base)
        claim(listed.code == 0 and f"{base}/monday " in listed.out and f"needs {base}/monday" in listed.out, "both are listed", listed)
        restored = ask("restore", f"{base}/tuesday", "--keyspace", "main", "--as", "then")
        claim(restored.code == 0 and "equal to the backup" in restored.out, "it comes back from there", restored)
        damaged(store, ask, base)
        over_tls(demo, ask, Path(home))
        unreachable.result()


def who_may_not(ask, base):
    wrong = ask("create", f"{base}/monday", AWS_SECRET_ACCESS_KEY="guessed")
    claim(wrong.code == 3 and "SignatureDoesNotMatch" in wrong.err, "a wrong secret is refused, in the store's words", wrong)
    nobody = ask("create", f"{base}/monday", AWS_ACCESS_KEY_ID="nobody")
    claim(nobody.code == 3 and "InvalidAccessKeyId" in nobody.err, "and so is one that nobody has", nobody)
    none = ask("list", base, AWS_ACCESS_KEY_ID="")
    claim(none.code == 1 and "AWS_ACCESS_KEY_ID" in none.err, "whoever names none is told how", none)
    missing = ask("create", "s3://nowhere/monday")
    claim(missing.code == 1 and "There is no bucket 'nowhere'" in missing.err, "a bucket has to be there", missing)


def an_unreachable_store_is_named():
    with socket.socket() as closed:
        closed.bind((HOST, 0))  # it does not listen, so connections are refused
        address = f"{HOST}:{closed.getsockname()[1]}"
        environment = {"AWS_ENDPOINT_URL": f"http://{address}", "AWS_ACCESS_KEY_ID": "any", "AWS_SECRET_ACCESS_KEY": "any"}
        silent = run(BINARY, "backup", "list", f"s3://{BUCKET}/of/demo", environment=environment, timeout=600)
    claim(silent.code == 2 and address in silent.err, "an unreachable store is named", silent)


def goes_on(demo, store, ask, base):
    """Killed in the middle of an upload: the same command goes on, and leaves nothing that is paid for."""
    uploads = lambda: store.s3.list_multipart_uploads(Bucket=BUCKET).get("Uploads", [])
    slow = subprocess.Popen([BINARY, "backup", "create", f"{base}/short", "--rate", "12MiB"],
                            env={**os.environ, **demo.environment, **store.environment}, stdout=subprocess.DEVNULL)
    wait_for("a file is uploaded in parts", uploads)
    slow.kill()
    slow.wait()
    half = ask("verify", f"{base}/short")
    claim(half.code == 8 and "is incomplete" in half.out, "what was cut short is not taken for a backup", half)
    whole = ask("create", f"{base}/short", "--rate", "1GiB")
    claim(whole.code == 0 and ", complete" in whole.out, "the same command goes on", whole)
    claim(uploads() == [], "and gives up the parts that there were", uploads())
    claim(ask("verify", f"{base}/short").code == 0, "then it is sound")


def damaged(store, ask, base):
    name = next(one["Key"] for one in store.s3.list_objects_v2(Bucket=BUCKET, Prefix="of/demo/monday/main.")["Contents"])
    whole = store.s3.get_object(Bucket=BUCKET, Key=name)["Body"].read()
    flipped = bytearray(whole)
    flipped[len(whole) // 2] ^= 4
    for bytes_now, what in ((bytes(flipped), "a flipped bit"), (whole[:len(whole) // 3], "an object that was cut off"), (None, "a missing object")):
        if bytes_now is None:
            store.s3.delete_object(Bucket=BUCKET, Key=name)
        else:
            store.s3.put_object(Bucket=BUCKET, Key=name, Body=bytes_now)
        for backup in ("monday", "tuesday"):
            found = ask("verify", f"{base}/{backup}")
            claim(found.code == 8 and name.rsplit("/", 1)[1] in found.out and "keyspace main: keys" in found.out, f"{what} is found and named", found)
    store.s3.put_object(Bucket=BUCKET, Key=name, Body=whole)
    claim(ask("verify", f"{base}/tuesday").code == 0, "and nothing else")


def over_tls(demo, ask, home):
    """The store's certificate must be of an authority that is believed, and of its own name."""
    certificates = home / "ca"
    for words in (["init"], ["issue", "store", HOST]):
        made = demo.coterie("cert", words[0], "--dir", certificates, *words[1:])
        claim(made.code == 0, "certificates are made", made)
    with Store(SECURE_PORT, home, certificates / "store") as store:
        believed = {**store.environment, "AWS_CA_BUNDLE": str(certificates / "store/ca.crt")}
        made = ask("create", f"s3://{BUCKET}/secure", "--keyspace", "main", "--rate", "1GiB", **believed)
        claim(made.code == 0, "a backup goes there over TLS", made)
        stranger = ask("list", f"s3://{BUCKET}/secure", **store.environment)
        claim(stranger.code != 0 and "of another authority" in stranger.err, "nothing is sent to whom nobody vouches for", stranger)
        Passage(SECURE_PORT, cuts_every=1 << 40)
        other = ask("list", f"s3://{BUCKET}/secure", **{**believed, "AWS_ENDPOINT_URL": f"https://{NETWORK}.201:{SECURE_PORT}"})
        claim(other.code != 0 and "mismatch" in other.err, "nor to whom somebody vouches for as another", other)


main(to_a_bucket)
