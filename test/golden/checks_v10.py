"""The values of the objects that format version 10 added: wide columns, files, the service mesh, and larger SQL and Redis values.

`user` is empty for a cluster without authentication.
"""

import base64
import hashlib
import json
import subprocess
import time
from collections.abc import Callable, Iterator
from functools import cache, partial
from xml.etree import ElementTree

from golden import checks, cql
from golden.checks import Case

KEYSPACES = {"coterie-files raft", "coterie-mesh raft", "shop leaderless", "store raft"}
LARGE = "".join(f"{n:07}\n" for n in range(1000)).encode() * 50
PARTS = (b"0123456789abcdef" * 327_680, b"end")
NOTE = "copies/gr%C3%BC%C3%9Fe"
TTL_S = 600_000_000
POLICY = {"service": "web", "timeout": "5s", "split": [{"tag": "v1", "weight": 100}], "allow": ["shop"]}

EMPTY_ORDER = {"who": "ada", "note": "grüße", "city": None, "home": None, "items": None, "price": None, "steps": None, "tags": None}
CQL_ROWS = {
    # In descending order, without the range that was deleted.
    "* FROM shop.orders": [
        {**EMPTY_ORDER, "n": 4, "city": "Jena"},
        {**EMPTY_ORDER, "n": 1, "city": "Bonn", "home": {"city": "Bonn", "zip": 53111}, "items": {"tea": 2}, "price": "12.50",
         "steps": [3, 1], "tags": ["a", "b"]},
    ],
    "writetime(city) AS at, ttl(city) AS left FROM shop.orders WHERE who = 'ada' AND n = 1": [{"at": 1000, "left": None}],
    "n FROM shop.orders WHERE city = 'Bonn'": [{"n": 1}],
    "n FROM shop.orders WHERE city = 'Jena'": [{"n": 4}],
    "* FROM shop.visits": [{"page": "/", "n": 42}],
    "* FROM shop.locks": [{"name": "job", "owner": "ada"}],
}
CQL_TEXT = {
    "SELECT column_name, kind, clustering_order, type FROM system_schema.columns WHERE keyspace_name = 'shop' AND table_name = 'orders'":
        "city|regular|none|text\nhome|regular|none|frozen<address>\nitems|regular|none|map<text, int>\nn|clustering|desc|int\n"
        "note|static|none|text\nprice|regular|none|decimal\nsteps|regular|none|list<int>\ntags|regular|none|set<text>\n"
        "who|partition_key|none|text",
    "SELECT toJson(replication) FROM system_schema.keyspaces WHERE keyspace_name = 'shop'":
        '{"class": "org.apache.cassandra.locator.NetworkTopologyStrategy", "datacenter1": "3"}',
    "INSERT INTO shop.locks (name, owner) VALUES ('job', 'bo') IF NOT EXISTS": "False|job|ada",
}
SQL = {
    "SELECT id, title, left(body, 6) FROM doc ORDER BY id": "1|Émile|abcabc\n2|Bo|short\n3|Cy|late",
    "SELECT body = repeat('abc', 1000000) FROM doc WHERE lower(title) = 'émile'": "t",
    "INSERT INTO doc VALUES (9, 'éMILE', '')": "ERROR:  23505",
    'SELECT title FROM titles ORDER BY title COLLATE "C"': "Bo\nCy\nÉmile",
    "SELECT * FROM sizes ORDER BY id": "1|3000000\n2|5",  # as of before the third row
    "SELECT count(*), min(n), max(n), bool_and(rest = n % 7) FROM many": "2000|1|2000|t",
    "SELECT count(*), min(n), max(n) FROM many WHERE rest = 3": "286|3|1998",
    "SELECT string_agg(indexname, ' ' ORDER BY indexname) FROM pg_indexes WHERE tablename IN ('doc', 'many')":
        "doc_lower_idx doc_pkey many_pkey many_rest_idx",
    "SELECT extname, length(uuid_generate_v4()::text) FROM pg_extension WHERE extname = 'uuid-ossp'": "uuid-ossp|36",
}


def canonical(value: object) -> str:
    return json.dumps(value, sort_keys=True, ensure_ascii=False)


def digest(content: bytes) -> str:
    return f"{len(content)} bytes with MD5 {hashlib.md5(content).hexdigest()}"


def curl(url: str, *words: str) -> bytes:
    done = subprocess.run(["curl", "-sS", "--fail-with-body", "--noproxy", "*", *words, url], capture_output=True, timeout=180)
    if done.returncode != 0:
        raise OSError(f"{url}: {done.stderr!r} {done.stdout[:400]!r}")
    return done.stdout


def login(user: str) -> tuple[str, ...]:
    return ("-u", f"{user}:{user}-password") if user else ()


def coterie_json(user: str, *words: str) -> dict:
    answer = checks.coterie(*words, "--output", "json", user=user)
    if answer.startswith("failed: "):
        raise OSError(answer)
    return json.loads(answer)


def select_json(user: str, rest: str, consistency: int = cql.QUORUM) -> str:
    """Decimals become strings, which keep their scale."""
    return canonical([json.loads(row, parse_float=str) for row in cql.execute(f"SELECT JSON {rest}", user, consistency).splitlines()])


def stored_ttl_days(user: str) -> str:
    """The TTL that a cell was written with: its age plus what is left of it."""
    cell, = json.loads(select_json(user, "writetime(city) AS at, ttl(city) AS left FROM shop.orders WHERE who = 'ada' AND n = 4"))
    return str(cell["left"] and round((time.time() - cell["at"] / 1e6 + cell["left"]) / 86400))


class Files:
    """An S3 and WebHDFS client for one run of a cluster."""

    def __init__(self, user: str) -> None:
        self.user = user
        self.access_key = cache(partial(coterie_json, user, "fs", "access-key"))

    def s3(self, path: str, *words: str) -> bytes:
        """Older versions of curl sign a query as it is given, so its parameters must be sorted and have `=`."""
        if self.user:
            words += ("--aws-sigv4", "aws:amz:us-east-1:s3", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
                      "-u", "{access_key_id}:{secret_access_key}".format_map(self.access_key()))
        return curl(f"http://127.0.0.3:9000/{path}", *words)

    def elements(self, path: str, name: str, *fields: str) -> str:
        """Those fields of each element of that name in the response, one element a line."""
        found = ElementTree.fromstring(self.s3(path)).iterfind(f".//{{*}}{name}")
        return "\n".join(" ".join(one.findtext(f"{{*}}{field}", "") for field in fields) for one in found)

    def versions(self) -> str:
        ids = self.elements("copies?prefix=gr&versions=", "Version", "VersionId").split()
        return " ".join(self.s3(f"{NOTE}?versionId={one}").decode() for one in ids)

    def metadata(self) -> str:
        return " ".join(line for line in self.s3(NOTE, "--head").decode().splitlines() if line.startswith("x-amz-meta-"))

    def layout(self, bucket: str) -> str:
        return "{layout} {redundancy}".format_map(coterie_json(self.user, "fs", "explain", bucket))

    def webhdfs(self, path: str, *words: str) -> bytes:
        return curl(f"http://127.0.0.1:9870/webhdfs/v1/{path}", "--location", *login(self.user), *words)

    def directory(self, path: str) -> str:
        found = json.loads(self.webhdfs(f"{path}?op=LISTSTATUS"))["FileStatuses"]["FileStatus"]
        return ", ".join("{pathSuffix} {type} {length}".format_map(one) for one in found)


def consul(user: str, path: str, *fields: str) -> str:
    found = json.loads(checks.request("GET", f"http://127.0.0.3:8500/v1/{path}", user=user))
    return "\n".join(" ".join(str(one[field]) for field in fields) for one in found)


def policies(user: str) -> str:
    return canonical({one["version"]: one["policy"] for one in checks.admin("mesh/policies/web", user=user)["versions"]})


def wide_columns(user: str) -> Iterator[Case]:
    for rest, rows in CQL_ROWS.items():
        yield Case(f"CQL: SELECT {rest}", partial(select_json, user, rest), canonical(rows))
    for statement, text in CQL_TEXT.items():
        yield Case(f"CQL: {statement}", partial(cql.execute, statement, user), text)
    yield Case("CQL: TTL in days", partial(stored_ttl_days, user), str(round(TTL_S / 86400)))


def files(user: str) -> Iterator[Case]:
    def etag(content: bytes) -> str:
        return f'"{hashlib.md5(content).hexdigest()}"'

    client = Files(user)
    yield Case("buckets", partial(client.elements, "", "Bucket", "Name"), "coded\ncopies\ntree")
    for bucket, layout in (("copies", "flat replicas-3"), ("coded", "flat xor-2-1"), ("tree", "tree replicas-3")):
        yield Case(f"layout of {bucket}", partial(client.layout, bucket), layout)
    yield Case("versioning", lambda: ElementTree.fromstring(client.s3("copies?versioning=")).findtext("{*}Status", ""), "Enabled")
    yield Case("list of versions", partial(client.elements, "copies?versions=", "Version", "Key", "Size", "ETag", "IsLatest"),
               f"grüße 3 {etag(b'new')} true\ngrüße 3 {etag(b'old')} false\nlarge 400000 {etag(LARGE)} true\n"
               f"late 10 {etag(b'in the log')} true")
    yield Case("contents of versions", client.versions, "new old")
    yield Case("object's metadata", client.metadata, "x-amz-meta-owner: ada")
    yield Case("object's tags", partial(client.elements, f"{NOTE}?tagging=", "Tag", "Key", "Value"), "kind note")
    of_parts = hashlib.md5(b"".join(hashlib.md5(part).digest() for part in PARTS)).hexdigest()
    yield Case("list of objects", partial(client.elements, "coded", "Contents", "Key", "Size", "ETag"),
               f'large 400000 {etag(LARGE)}\nparts 5242883 "{of_parts}-2"')
    for path, content in ((NOTE, b"new"), ("copies/late", b"in the log"), ("copies/large", LARGE), ("coded/large", LARGE),
                          ("coded/parts", b"".join(PARTS))):
        yield Case(f"object {path}", lambda path=path: digest(client.s3(path)), digest(content))
    for path, entries in (("tree", "moved DIRECTORY 0"), ("tree/moved", "b DIRECTORY 0"), ("tree/moved/b", "large FILE 400000")):
        yield Case(f"directory {path}", partial(client.directory, path), entries)
    yield Case("file in a renamed directory", lambda: digest(client.webhdfs("tree/moved/b/large?op=OPEN")), digest(LARGE))
    # A read succeeds with some fragments missing. After a restore, the retries wait for the repair that writes them.
    for bucket, objects in (("copies", 4), ("coded", 2), ("tree", 1)):
        yield Case(f"fragments of {bucket}", partial(checks.coterie, "fs", "fsck", "--deep", bucket, user=user),
                   f"{objects} objects checked, 0 damaged")


def mesh(user: str) -> Iterator[Case]:
    yield Case("service", partial(consul, user, "catalog/service/web?tag=v1", "Node", "Address", "ServiceID", "ServicePort", "ServiceTags"),
               "host1 127.0.0.77 w1 8080 ['v1']")
    yield Case("Consul's keys", partial(consul, user, "kv/?recurse", "Key", "Flags", "Value"),
               f"config/colour 7 {base64.b64encode(b'blue').decode()}")
    yield Case("traffic policy", partial(policies, user), canonical({1: POLICY}))


def stored_values(user: str, redis_keyspace: str) -> Iterator[Case]:
    """These cases change nothing."""
    def redis_digest(command: str) -> str:
        answer = checks.redis(f"COTERIE USE {redis_keyspace}", command, user)
        return digest(answer.encode()) if len(answer) > 1000 else answer

    yield from wide_columns(user)
    yield from files(user)
    yield from mesh(user)
    for statement, rows in SQL.items():
        yield Case(statement, partial(checks.sql, statement, user, "store"), rows)
    yield Case("large string", partial(redis_digest, "GET large"), digest(b'"' + PARTS[0] + b'"'))
    yield Case("large sorted set", partial(redis_digest, "ZRANGE ranking 0 -1 WITHSCORES"),
               digest(",".join(f'"m{n}","{n}"' for n in range(1, 12001)).encode()))
    yield Case("rank in it", partial(redis_digest, "ZRANK ranking m11000"), "10999")


def continued_work(user: str) -> Iterator[Case]:
    """New writes combine with what is stored. These cases change the data."""
    def write(name: str, ask: Callable[[], str], expected: str = "") -> Case:
        return Case(name, ask, expected, repeatable=False)

    yield write("CQL: increment", partial(cql.execute, "UPDATE shop.visits SET n = n + 1 WHERE page = '/'", user))
    yield Case("CQL: counter goes on", partial(select_json, user, "n FROM shop.visits"), canonical([{"n": 43}]))
    yield write("CQL: update", partial(cql.execute, "UPDATE shop.orders SET city = 'Jena', steps = steps + [4] WHERE who = 'ada' AND n = 1",
                                       user))
    yield Case("CQL: index and list go on", partial(select_json, user, "n, steps FROM shop.orders WHERE city = 'Jena'"),
               canonical([{"n": 4, "steps": None}, {"n": 1, "steps": [3, 1, 4]}]))
    yield write("CQL: condition", partial(cql.execute, "UPDATE shop.locks SET owner = 'bo' WHERE name = 'job' IF owner = 'ada'", user),
                "True")
    yield Case("CQL: Paxos goes on", partial(select_json, user, "owner FROM shop.locks WHERE name = 'job'", cql.SERIAL),
               canonical([{"owner": "bo"}]))

    client = Files(user)
    yield write("new version", lambda: client.s3(NOTE, "-X", "PUT", "--data-binary", "newest").decode())
    yield Case("versions go on", client.versions, "newest new old")
    yield write("append", lambda: client.webhdfs("tree/moved/b/large?op=APPEND", "--data-binary", "more").decode())
    yield Case("file goes on", lambda: digest(client.webhdfs("tree/moved/b/large?op=OPEN")), digest(LARGE + b"more"))

    changed = {**POLICY, "timeout": "6s"}
    yield write("new policy", partial(checks.coterie, "mesh", "apply", "-", user=user, stdin=json.dumps(changed)),
                "The policy of web is at version 2.")
    yield Case("policy's history goes on", partial(policies, user), canonical({1: POLICY, 2: changed}))

    yield Case("refreshed view", partial(checks.sql, "REFRESH MATERIALIZED VIEW sizes; SELECT n FROM sizes WHERE id = 3", user, "store"),
               "4")
