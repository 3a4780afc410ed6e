"""S3 and WebHDFS for the tests of resource use (workloads.py)."""

import contextlib
import functools
import hashlib
import http.client
import json
import random

from claims import Failure
from demo_cluster import does
from resources.workloads import LINEAR, Cost, Greedy, Steady

S3, WEBHDFS = 9000, 9870
LARGE_BYTES = 8 << 20


class Client(contextlib.AbstractContextManager):
    def __init__(self, node, port=S3):
        self.connection = http.client.HTTPConnection(node.host, port, timeout=120)

    def __exit__(self, *_):
        self.connection.close()

    def send(self, method, target, body=None, headers=None):
        """The body of a success. Raises ConnectionRefusedError if the node lacks memory."""
        self.connection.request(method, target, body, headers or {})
        response = self.connection.getresponse()
        text = response.read()
        if b"<Code>SlowDown</Code>" in text[:200] or b"RetriableException" in text[:200]:
            raise ConnectionRefusedError(text.decode())
        if response.status >= 300 and b"BucketAlreadyOwnedByYou" not in text:
            raise Failure(f"{method} {target[:100]}: {response.status} {text[:300]!r}")
        return text


def send(node, *request, port=S3):
    with Client(node, port) as client:
        return client.send(*request)


def expect(holds, what):
    if not holds:
        raise Failure(what)


def deletion(keys):
    return ("<Delete>" + "".join(f"<Object><Key>{key}</Key></Object>" for key in keys) + "</Delete>").encode()


@functools.cache
def large():
    return random.Random(52).randbytes(LARGE_BYTES)


def prepare_small(node):
    send(node, "PUT", "/small")


def small_request(node):
    with Client(node) as client:
        client.send("PUT", "/small/key", b"value")
        expect(client.send("GET", "/small/key") == b"value", "a small object is read back")


class FileGreedy(Greedy):
    def prepare(self, node):
        send(node, "PUT", "/greedy")

    def run(self, node, number, stop):
        try:
            self.request(node, number)
        except (ConnectionError, http.client.IncompleteRead):
            return False
        stop.wait(2)  # replaced objects stay on the disk for chunk_delete_delay
        return True


class Upload(FileGreedy):
    name = "PutObject of 8 MiB"

    def request(self, node, number):
        send(node, "PUT", f"/greedy/upload{number}", large())


class Download(FileGreedy):
    name = "WebHDFS OPEN of 8 MiB"

    def prepare(self, node):
        send(node, "PUT", "/webhdfs/v1/greedy-tree/large?op=CREATE&data=true&overwrite=true", large(), port=WEBHDFS)

    def request(self, node, number):
        expect(send(node, "GET", "/webhdfs/v1/greedy-tree/large?op=OPEN&data=true", port=WEBHDFS) == large(), "a file is read back")


class DenseDocument(FileGreedy):
    name = "DeleteObjects with 700,000 XML elements"
    body = b"<Delete><Object><Key>none</Key></Object>" + b"<a/>" * 700_000 + b"</Delete>"

    def request(self, node, number):
        expect(b"<Key>none</Key>" in send(node, "POST", "/greedy?delete", self.body), "the key is reported as deleted")


class NeverReads(FileGreedy):
    name = "GetObject that is never read"

    def prepare(self, node):
        super().prepare(node)
        send(node, "PUT", "/greedy/large", large())

    def run(self, node, number, stop):
        node.send_and_stall(S3, b"GET /greedy/large HTTP/1.1\r\nHost: s3\r\n\r\n" * 4, stop)


class HalfDocument(FileGreedy):
    name = "half of a DeleteObjects request"
    data = b"POST /greedy?delete HTTP/1.1\r\nHost: s3\r\nContent-Length: 3000000\r\n\r\n" + b" " * 1_500_000

    def run(self, node, number, stop):
        node.send_and_stall(S3, self.data, stop)


GREEDY = [Upload(), Download(), DenseDocument(), NeverReads(), HalfDocument()]


class BucketCost(Cost):
    """Beside `size` objects. The rows that only read share their bucket."""

    size = 10
    bucket = "objects"
    filled = set()

    def root(self, size):
        return f"/cost-{self.bucket}-{size}"

    def prepare(self, node, size):
        if (node, self.root(size)) in self.filled:
            return
        self.filled.add((node, self.root(size)))
        with Client(node) as client:
            client.send("PUT", self.root(size))
            self.fill(client, size)

    def fill(self, client, size):
        for i in range(size):
            client.send("PUT", f"{self.root(size)}/dir/{i:06}", b"value")


class Get(BucketCost):
    name = "GetObject; size: objects of the bucket"

    def run(self, node, size):
        expect(send(node, "GET", f"{self.root(size)}/dir/000003") == b"value", self.name)


class Put(BucketCost):
    name = "PutObject; size: objects of the bucket"

    def run(self, node, size):
        send(node, "PUT", f"{self.root(size)}/dir/000004", b"value")


class ListPage(BucketCost):
    name = "ListObjectsV2 of 5 keys; size: objects of the bucket"

    def run(self, node, size):
        expect(send(node, "GET", f"{self.root(size)}?list-type=2&max-keys=5").count(b"<Key>") == 5, self.name)


class ListPrefix(BucketCost):
    name = "ListObjectsV2 with a delimiter; size: objects below the one common prefix"

    def run(self, node, size):
        expect(b"<Prefix>dir/</Prefix>" in send(node, "GET", f"{self.root(size)}?list-type=2&delimiter=/"), self.name)


class ListAll(BucketCost):
    name = "ListObjectsV2 of all keys; size: objects of the bucket"
    reads = LINEAR

    def run(self, node, size):
        expect(send(node, "GET", f"{self.root(size)}?list-type=2").count(b"<Key>") == size, self.name)


class ListBehindVersions(BucketCost):
    name = "ListObjectsV2 of one key; size: its noncurrent versions"
    bucket = "versions"

    def fill(self, client, size):
        client.send("PUT", f"{self.root(size)}?versioning", b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
        for _ in range(size):
            client.send("PUT", f"{self.root(size)}/key", b"value")

    def run(self, node, size):
        expect(send(node, "GET", f"{self.root(size)}?list-type=2").count(b"<Key>") == 1, self.name)


class ListBehindDeletions(BucketCost):
    name = "ListObjectsV2 of one key; size: objects before it that were deleted within the history period"
    bucket = "deleted"

    def fill(self, client, size):
        super().fill(client, size)
        client.send("POST", f"{self.root(size)}?delete", deletion(f"dir/{i:06}" for i in range(size - 1)))

    def run(self, node, size):
        expect(send(node, "GET", f"{self.root(size)}?list-type=2").count(b"<Key>") == 1, self.name)


class RenameDirectory(Cost):
    name = "WebHDFS RENAME of a directory; size: its files"
    size = 3

    def prepare(self, node, size):
        with Client(node, WEBHDFS) as client:
            for i in range(size):
                client.send("PUT", f"/webhdfs/v1/cost-tree-{size}/here/{i}?op=CREATE&data=true", b"value")

    def run(self, node, size):
        root = f"/cost-tree-{size}"
        for source, target in (("here", "there"), ("there", "here")):
            reply = send(node, "PUT", f"/webhdfs/v1{root}/{source}?op=RENAME&destination={root}/{target}", port=WEBHDFS)
            expect(json.loads(reply)["boolean"], self.name)


COSTS = [Get(), Put(), ListPage(), ListPrefix(), ListAll(), ListBehindVersions(), ListBehindDeletions(), RenameDirectory()]


class ShortLivedObjects(Steady):
    name = "S3 objects that are deleted in the next round"
    objects = 24

    def prepare(self, node):
        send(node, "PUT", "/steady")
        does(node.demo, "set", "history", "1m", "--keyspace", "coterie-files")

    def key(self, number, i):
        return hashlib.sha256(f"{number}/{i}".encode()).hexdigest()[:16]

    def write(self, node, number):
        with Client(node) as client:
            for i in range(self.objects):
                client.send("PUT", f"/steady/{self.key(number, i)}", random.randbytes(2000))
            client.send("POST", "/steady?delete", deletion(self.key(number - 1, i) for i in range(self.objects)))

    def read(self, node):
        expect(send(node, "GET", "/steady?list-type=2").count(b"<Key>") <= 2 * self.objects, "deleted objects are not listed")


STEADY = [ShortLivedObjects()]
