#!/usr/bin/env python3
"""Fills a three-node demo with a little of everything that users can store, and packs it as test/golden/vN.tar.xz.

    test/golden/add_version.py BINARY [DIRECTORY [--hold N]]

N is the binary's format version, or the one that is held. Run it once with the binary of each release that has a new version, and commit
the archive; an archive is never replaced.
It holds the stopped demo as `demo/`, an encrypted backup of it as `backup/`, and that backup's key. checks.py and
checks_v10.py have the expected values.

Most data is flushed to the engines' files. What is written after the restart, and the paxos keyspace, are in the write-ahead log. One
message is delayed by ten years, one CQL row expires after 19 years, and the cluster forgets the finished saga's record after a day;
whatever else expires lasts until 2100.
Needs etcdctl, redis-cli, psql, kcat, curl, tar, xz and fallocate.
"""

import contextlib
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

from checks import field
from loopback import isolate

import cql

ROOT = Path(tempfile.gettempdir(), f"coterie-golden-{os.getpid()}")
DEMO = ROOT / "demo"
ENVIRONMENT = {"ETCDCTL_API": "3", "no_proxy": "*", "COTERIE_SNAPSHOT_EVERY_ENTRIES": "10"}
YEAR_2100_MS = "4102444800000"
CENTURY_S = 3_155_760_000
DECADE_MS = 315_360_000_000

# Name, Redis database, declaration. A demo has cart (0), main (1) and lock (2); pbft needs four nodes.
KEYSPACES = [
    ("k1-raft", 3, "--replication raft"),
    ("k2-range", 4, "--replication raft --partition range --split-at m"),
    ("k3-sync", 5, "--replication primary --ack sync"),
    ("k4-semi-sync", 6, "--replication primary --ack semi-sync"),
    ("k5-async", 7, "--replication primary --ack async"),
    ("k6-lww", 8, "--replication leaderless --conflict lww --shards 2"),
    ("k7-siblings", 9, "--replication leaderless --conflict siblings --shards 2"),
    ("k8-sites", 10, "--replication multi-leader --replicas 1"),
]
STRINGS = rf"""
SET text "gr\xc3\xbc\xc3\x9fe"
SET bytes "\x00\xff\r\n"
SET expires soon PXAT {YEAR_2100_MS}
INCRBY counter 41
INCR counter
SET deleted x
DEL deleted
"""
MERGING = """
HSET hash name lamp stock 3
HINCRBY hash stock 4
SADD set red green blue
SREM set green
ZADD zset 1.5 ann -2 bo
PFADD visitors ann bo cy
"""
ORDERED = f"""
RPUSH list b c
LPUSH list a
SETBIT bitmap 100 1
GEOADD places 7.1 50.7 bonn 11.6 50.9 jena
HSET session token t user ann
HPEXPIREAT session {YEAR_2100_MS} FIELDS 1 token
XADD stream 1-1 n one
XADD stream 2-1 n two
XGROUP CREATE stream readers 0
XREADGROUP GROUP readers ann COUNT 1 STREAMS stream >
"""
LIBRARY = "#!lua name=shop\nredis.register_function('twice', function(k, a) return 2 * a[1] end)"
SCHEMA = r"""
CREATE TYPE mood AS ENUM ('sad', 'happy');
ALTER TYPE mood ADD VALUE 'fine' BEFORE 'happy';
CREATE SEQUENCE tickets START 100 INCREMENT 5;
CREATE TABLE customer (id serial PRIMARY KEY, name text NOT NULL UNIQUE, mood mood DEFAULT 'fine', old int);
CREATE TABLE purchase (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
                       customer int REFERENCES customer ON DELETE CASCADE, cents int CHECK (cents > 0));
CREATE INDEX by_customer ON purchase (customer, cents DESC);
CREATE INDEX large ON purchase (cents) WHERE cents > 100;
CREATE INDEX by_lower_name ON customer (lower(name));
CREATE VIEW spent AS SELECT name, sum(cents) AS cents
    FROM customer c JOIN purchase p ON p.customer = c.id GROUP BY name;
CREATE MATERIALIZED VIEW totals WITH (inline) AS SELECT customer, count(*) AS n FROM purchase GROUP BY customer;
CREATE FUNCTION euros(cents int) RETURNS numeric LANGUAGE sql AS 'SELECT round(cents / 100.0, 2)';
INSERT INTO customer (name, mood, old) VALUES ('Ann', 'happy', 1), ('Bo', 'sad', 2);
INSERT INTO purchase (customer, cents) VALUES (1, 250), (1, 50), (2, 999);
ALTER TABLE customer DROP COLUMN old;
ALTER TABLE customer ADD COLUMN city text DEFAULT 'Bonn';
CREATE SCHEMA archive;
CREATE TABLE archive.sample (b bool, i2 smallint, i8 bigint, f float8, n numeric(12, 3), t varchar(9), raw bytea,
                             d date, tm time, ts timestamptz, iv interval, u uuid, j jsonb, a int[], nothing text);
INSERT INTO archive.sample VALUES (true, -7, 9007199254740993, 0.1, 12345.678, 'grüße', '\x00ff',
    '2024-02-29', '23:59:58', '2024-02-29 12:00:00+00', '1 mon 2 days 03:00',
    '00000000-0000-4000-8000-000000000001', '{"k": [1, null]}', '{1,NULL,3}', NULL);
SELECT nextval('tickets');
"""
STORE = r"""
CREATE DATABASE store;
\connect store
CREATE EXTENSION "uuid-ossp";
CREATE TABLE doc (id int PRIMARY KEY, title text, body text);
CREATE UNIQUE INDEX ON doc (lower(title));
INSERT INTO doc VALUES (1, 'Émile', repeat('abc', 1000000)), (2, 'Bo', 'short');
CREATE VIEW titles AS SELECT title FROM doc WHERE (id = 1 OR id = 2) IS NOT NULL;
CREATE MATERIALIZED VIEW sizes AS SELECT id, length(body) AS n FROM doc;
CREATE TABLE many (n int PRIMARY KEY, rest int);
INSERT INTO many SELECT n, n % 7 FROM generate_series(1, 3000) n;
CREATE INDEX ON many (rest);
DELETE FROM many WHERE n > 2000;
BEGIN;
LOCK TABLE many;
COMMIT;
"""
WIDE_COLUMNS = """
CREATE KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'datacenter1': 3};
CREATE TYPE shop.address (city text, zip int);
CREATE TABLE shop.orders (who text, n int, note text STATIC, items map<text, int>, tags set<text>, steps list<int>,
    home frozen<address>, price decimal, city text, PRIMARY KEY (who, n)) WITH CLUSTERING ORDER BY (n DESC);
CREATE INDEX ON shop.orders (city);
INSERT INTO shop.orders (who, n, note, items, tags, steps, home, price, city)
    VALUES ('ada', 1, 'grüße', {'tea': 2}, {'b', 'a'}, [3, 1], {city: 'Bonn', zip: 53111}, 12.50, 'Bonn') USING TIMESTAMP 1000;
INSERT INTO shop.orders (who, n) VALUES ('ada', 2);
INSERT INTO shop.orders (who, n) VALUES ('ada', 3);
INSERT INTO shop.orders (who, n, city) VALUES ('ada', 4, 'Jena') USING TTL 600000000;
DELETE FROM shop.orders WHERE who = 'ada' AND n > 1 AND n < 4;
CREATE TABLE shop.visits (page text PRIMARY KEY, n counter);
UPDATE shop.visits SET n = n + 41 WHERE page = '/';
CREATE TABLE shop.locks (name text PRIMARY KEY, owner text);
INSERT INTO shop.locks (name, owner) VALUES ('job', 'ada') IF NOT EXISTS;
"""
LARGE = "".join(f"{n:07}\n" for n in range(1000)) * 50  # above 64 KiB, an object is stored in chunks
FIVE_MIB = "0123456789abcdef" * 327_680  # the minimum for each part of a multipart upload but the last
POLICY = {"service": "web", "timeout": "5s", "split": [{"tag": "v1", "weight": 100}], "allow": ["shop"]}
SAGA = {
    "saga": "order",
    "steps": [
        {"id": "count", "keys": [{"op": "add", "key": "orders", "amount": 1}]},
        {"id": "pay", "signal": "paid"},
        {"id": "note", "keys": [{"op": "put", "key": "paid/${saga.id}", "value": "${input.who}"}]},
    ],
}


def run(*words: str, stdin: str = "") -> str:
    environment = {k: v for k, v in os.environ.items() if not k.startswith(("COTERIE_", "PG", "ETCDCTL_"))}
    done = subprocess.run(words, input=stdin, capture_output=True, encoding="utf-8", timeout=120,
                          env={**environment, **ENVIRONMENT})
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(words)}: {done.stdout}{done.stderr}")
    return done.stdout.strip()


def coterie(*words: str, stdin: str = "") -> str:
    return run(sys.argv[1], *words, "--dir", str(DEMO), stdin=stdin)


def active_version() -> int:
    return min(int(json.loads(run("curl", "-sS", f"http://127.0.0.{n}:7070/status"))["active_version"]) for n in (1, 2, 3))


def start(*options: str) -> None:
    coterie("demo", "--detach", "--nodes", "3", *options)
    coterie("status", "--wait", "healthy", "--patience", "90s")
    deadline = time.monotonic() + 90
    while active_version() == 1:  # a new cluster raises it once its nodes have compared versions
        if time.monotonic() > deadline:
            raise RuntimeError("the cluster's active version does not rise")
        time.sleep(0.2)


def redis(database: int, commands: str) -> None:
    replies = run("redis-cli", "--no-raw", "-n", str(database), stdin=commands.lstrip())
    if "(error)" in replies:
        raise RuntimeError(f"Redis database {database}: {replies}")


def sql(text: str) -> None:
    run("psql", "-X", "-h", "127.0.0.1", "-U", "postgres", "-v", "ON_ERROR_STOP=1", stdin=text)


def kcat(*words: str, stdin: str = "") -> str:
    return run("kcat", "-b", "127.0.0.1", *words, stdin=stdin)


def http(method: str, port: int, path: str, body: str = "", *options: str) -> str:
    return run("curl", "-sS", "--fail-with-body", "-X", method, "--data-binary", "@-", *options,
               f"http://127.0.0.1:{port}/{path}", stdin=body)


def queue(method: str, path: str, body: str = "") -> str:
    return http(method, 7072, f"v1/queues/{path}", body)


def s3(method: str, path: str, body: str = "", *options: str) -> str:
    return http(method, 9000, path, body, *options)


def subscribe(stream: bytes, group: bytes) -> None:
    """KurrentDB's PersistentSubscriptions.Create, from the stream's start."""
    source = field(1, field(3, stream)) + field(3, b"")
    settings = bytes([5 << 3, 10, 13 << 3, 1])  # ten retries, round robin
    request = field(1, field(2, group) + field(3, settings) + field(4, source))
    service = "event_store.client.persistent_subscriptions.PersistentSubscriptions"
    answer = subprocess.run(
        ["curl", "-sS", "-i", "--noproxy", "*", "--http2-prior-knowledge", "--data-binary", "@-",
         "-H", "content-type: application/grpc", "-H", "te: trailers", f"http://127.0.0.1:2113/{service}/Create"],
        input=b"\0" + len(request).to_bytes(4, "big") + request, capture_output=True, timeout=60).stdout
    if b"grpc-status: 0" not in answer:
        raise RuntimeError(f"no subscription: {answer!r}")


def fill_etcd() -> None:
    for value in ("one", "two", "three"):  # revisions 2, 3, 4
        run("etcdctl", "put", "config/colour", value)
    run("etcdctl", "put", "config/deleted", "x")
    run("etcdctl", "del", "config/deleted")
    run("curl", "-sS", "--fail-with-body", "http://127.0.0.1:2379/v3/lease/grant",
        "-d", json.dumps({"ID": 0x1234, "TTL": CENTURY_S}))
    run("etcdctl", "put", "--lease=1234", "services/web", "up")
    run("etcdctl", "compact", "3")


def fill_redis() -> None:
    for name, database, declaration in KEYSPACES:
        coterie("keyspace", "create", name, "--redis-database", str(database), *declaration.split())
    coterie("status", "--wait", "healthy", "--patience", "90s")
    for database in (3, 4, 5):
        redis(database, STRINGS + MERGING + ORDERED)
    for database in (0, 10):
        redis(database, STRINGS + MERGING + "XADD stream * n one")
    for database in (2, 6, 7):
        redis(database, STRINGS)
    for database in (8, 9):
        redis(database, "SET text plain")
    run("redis-cli", "-n", "3", "FUNCTION", "LOAD", LIBRARY)
    coterie("kv", "txn", "k2-range", "--id", "pay-7", "add alice -10", "add zoe 10")

    coterie("fault", "partition", "n3")  # two values that know nothing of each other
    for host, value in (("127.0.0.1", "left"), ("127.0.0.3", "right")):
        run("redis-cli", "-h", host, "-n", "9", stdin=f"COTERIE WRITE 1\nCOTERIE READ 1\nSET race {value}\n")
    coterie("fault", "heal")
    coterie("status", "--wait", "healthy", "--patience", "90s")


def fill_streams() -> None:
    coterie("stream", "create", "clicks", "--partitions", "2", "--set", "retention.ms=-1")
    kcat("-P", "-t", "clicks", "-p", "0", "-K", ":", "-H", "from=web", stdin="ann:/home\nann:/cart\nann:/pay\n")
    kcat("-P", "-t", "clicks", "-p", "1", "-K", ":", "-z", "zstd", stdin="bo:/" + "help" * 20 + "\n")
    coterie("stream", "create", "payments", "--set", "retention.ms=-1")
    kcat("-P", "-t", "payments", "-X", "transactional.id=till", stdin="debit\ncredit\n")
    kcat("-G", "billing", "clicks", "-e", "-q", "-X", "auto.offset.reset=earliest")

    # A transaction that is aborted: kcat does so when it is interrupted.
    producer = subprocess.Popen(["kcat", "-b", "127.0.0.1", "-P", "-t", "payments", "-X", "transactional.id=till"],
                                stdin=subprocess.PIPE, stderr=subprocess.DEVNULL)
    assert producer.stdin is not None
    producer.stdin.write(b"aborted\n" + b"\n" * 65536)  # more than kcat's buffer; empty lines are no records
    producer.stdin.flush()
    for _ in range(60):
        if "aborted" in kcat("-C", "-t", "payments", "-e", "-q", "-X", "isolation.level=read_uncommitted"):
            break
        time.sleep(0.5)
    producer.terminate()
    producer.stdin.close()
    producer.wait(60)
    kcat("-P", "-t", "payments", "-X", "transactional.id=till", stdin="refund\n")

    queue("PUT", "jobs")
    run("curl", "-sS", "--fail-with-body", "http://127.0.0.1:7070/streams/jobs", "-d", '{"retention.ms":"-1"}')
    for body, verdict in (("done", "ack"), ("poison", "reject")):
        queue("POST", "jobs/messages", body)
        receipt = json.loads(queue("POST", "jobs/receive?wait_ms=10000"))["messages"][0]["receipt"]
        queue("POST", f"jobs/{verdict}?receipt={receipt}", "unreadable")
    queue("POST", "jobs/messages", "resize 17")
    queue("POST", f"jobs/messages?delay_ms={DECADE_MS}", "later")


def fill_events() -> None:
    coterie("keyspace", "create", "eventstore", "--model", "events")
    coterie("events", "append", "eventstore", "order-17", "Placed", '{"total":40}', "--expected", "none",
            "--metadata", '{"$correlationId":"c1"}')
    coterie("events", "append", "eventstore", "order-17", "Paid", '{"amount":40}', "--expected", "0")
    coterie("events", "snapshot", "eventstore", "order-17", "0", '{"open":40}')
    subscribe(b"order-17", b"shipping")
    coterie("events", "encrypt", "eventstore", "customer-")
    coterie("events", "append", "eventstore", "customer-4", "Moved", '{"city":"Ghent"}')
    coterie("events", "append", "eventstore", "customer-5", "Moved", '{"city":"Turku"}')
    coterie("events", "shred", "eventstore", "customer-5")


def fill_views_and_sagas() -> None:
    select = "SELECT customer, sum(cents) AS cents FROM purchase GROUP BY 1"
    coterie("view", "create", "revenue", "--from", "postgres", "--as", select)
    coterie("view", "create", "key-count", "--mode", "live", "--from", "main", "--as", "SELECT count(*) AS n FROM main")
    definition = ROOT / "order.json"
    definition.write_text(json.dumps(SAGA))
    coterie("saga", "apply", str(definition))
    coterie("saga", "start", "order", "--id", "finished", "--input", '{"who":"ann"}')
    coterie("saga", "signal", "finished", "paid", "true")
    coterie("saga", "start", "order", "--id", "waiting", "--input", '{"who":"bo"}')


def fill_wide_columns() -> None:
    for statement in WIDE_COLUMNS.split(";")[:-1]:
        cql.execute(statement)


def fill_files() -> None:
    coterie("fs", "mb", "s3://copies")
    s3("PUT", "copies?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
    for version in ("old", "new"):
        s3("PUT", "copies/gr%C3%BC%C3%9Fe", version, "-H", "x-amz-meta-owner: ada", "-H", "x-amz-tagging: kind=note")
    s3("PUT", "copies/large", LARGE)

    coterie("fs", "mb", "s3://coded", "--redundancy", "xor-2-1")
    s3("PUT", "coded/large", LARGE)
    upload = ElementTree.fromstring(s3("POST", "coded/parts?uploads")).findtext("{*}UploadId")
    manifest = ElementTree.Element("CompleteMultipartUpload")
    for number, content in (("1", FIVE_MIB), ("2", "end")):
        s3("PUT", f"coded/parts?uploadId={upload}&partNumber={number}", content)
        part = ElementTree.SubElement(manifest, "Part")
        ElementTree.SubElement(part, "PartNumber").text = number
        ElementTree.SubElement(part, "ETag").text = hashlib.md5(content.encode()).hexdigest()
    s3("POST", f"coded/parts?uploadId={upload}", ElementTree.tostring(manifest, encoding="unicode"))

    coterie("fs", "mb", "s3://tree", "--tree")
    s3("PUT", "tree/a/b/large", LARGE)
    http("PUT", 9870, "webhdfs/v1/tree/a?op=RENAME&destination=/tree/moved")


def fill_mesh() -> None:
    service = {"ID": "w1", "Service": "web", "Port": 8080, "Tags": ["v1"]}
    http("PUT", 8500, "v1/catalog/register", json.dumps({"Node": "host1", "Address": "127.0.0.77", "Service": service}))
    http("PUT", 8500, "v1/kv/config/colour?flags=7", "blue")
    coterie("mesh", "apply", "-", stdin=json.dumps(POLICY))


def fill_large_values() -> None:
    sql(STORE)
    redis(3, f"SET large {FIVE_MIB}\nZADD ranking " + " ".join(f"{n} m{n}" for n in range(1, 12001)))


def fill_models() -> None:
    fill_etcd()
    fill_redis()
    sql(SCHEMA)
    fill_streams()
    fill_events()
    fill_views_and_sagas()
    fill_wide_columns()
    fill_files()
    fill_mesh()
    fill_large_values()


def fill_late() -> None:
    run("etcdctl", "put", "late", "in the log")
    for database in (0, 2, 3, 4, 5, 10):
        redis(database, 'SET late "in the log"')
    sql("INSERT INTO customer (name, city) VALUES ('Cy', 'Jena')")
    kcat("-P", "-t", "clicks", "-p", "0", "-K", ":", stdin="ann:/bye\n")
    coterie("events", "append", "eventstore", "order-17", "Shipped", "{}", "--expected", "1")
    cql.execute("UPDATE shop.visits SET n = n + 1 WHERE page = '/'")
    s3("PUT", "copies/late", "in the log")
    sql("\\connect store\nINSERT INTO doc VALUES (3, 'Cy', 'late')")


def flush() -> None:
    """Has the engines write what they hold in memory."""
    for _ in range(12):  # more entries than snapshot_every_entries
        redis(3, "SET deleted x\nDEL deleted")
    run("etcdctl", "--endpoints=127.0.0.1:2379,127.0.0.2:2379,127.0.0.3:2379", "--command-timeout=60s", "defrag")
    time.sleep(3)


def fill_users() -> None:
    coterie("set", "slow_operation", "2500ms")
    coterie("set", "bytes_max", "10GiB", "--keyspace", "k1-raft")
    for user in ("root", "alice"):
        coterie("user", "add", user, "--new-password-file", "-", stdin=f"{user}-password\n")
    coterie("user", "grant", "alice", "read,write", "main", "--prefix", "config/")
    coterie("role", "add", "analyst")
    coterie("role", "grant", "analyst", "read", "streams", "--key", "clicks")
    coterie("user", "grant", "alice", "--role", "analyst")
    sql("GRANT SELECT ON customer TO alice")
    coterie("auth", "enable")


@contextlib.contextmanager
def workspace() -> Iterator[None]:
    ROOT.mkdir()
    try:
        (ROOT / "backup.key").write_text("0123456789abcdef" * 4 + "\n")
        yield
    finally:
        subprocess.run([sys.argv[1], "demo", "--stop", "--dir", str(DEMO)], capture_output=True)
        shutil.rmtree(ROOT)


def new_archive(directory: Path, suffix: str = "") -> Path:
    archive = directory / f"v{active_version()}{suffix}.tar.xz"
    if archive.exists():
        sys.exit(f"{archive} exists. Archives of released versions are never replaced.")
    return archive


def back_up_and_pack(archive: Path, *more_files: str) -> None:
    coterie("backup", "create", str(ROOT / "backup"), "--key-file", str(ROOT / "backup.key"),
            "--user", "root", "--password-file", "-", stdin="root-password\n")
    coterie("demo", "--stop")
    state = json.loads((DEMO / "demo.json").read_text())
    (DEMO / "demo.json").write_text(json.dumps({**state, "executable": "coterie"}, indent=2) + "\n")
    files = [path for path in DEMO.rglob("*") if path.is_file()]
    for path in files:  # what people read; the engines' numbered *.log files are data
        if path.match("n?.log") or path.match("audit*.log") or path.match("LOG*"):
            path.unlink()
        elif path.stat().st_size > 0:
            run("fallocate", "--dig-holes", str(path))
    run("tar", "-C", str(ROOT), "--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner",
        "-I", "xz --lzma2=preset=2,dict=64MiB", "-cf", str(archive), "demo", "backup", "backup.key", *more_files)
    print(f"{archive.name}: {archive.stat().st_size} bytes, written by {run(sys.argv[1], 'version')}")


def main() -> None:
    isolate()
    if len(sys.argv) == 5 and sys.argv[3] == "--hold":
        ENVIRONMENT["COTERIE_HOLD_VERSION"] = sys.argv[4]
        del sys.argv[3:]
    if len(sys.argv) not in (2, 3):
        sys.exit(__doc__)
    directory = Path(sys.argv[2] if len(sys.argv) == 3 else Path(__file__).parent).resolve()
    with workspace():
        start()
        archive = new_archive(directory)
        fill_models()
        flush()
        coterie("demo", "--stop")
        start()
        fill_late()
        fill_users()
        time.sleep(3)  # asynchronous copies catch up
        back_up_and_pack(archive)


if __name__ == "__main__":
    main()
