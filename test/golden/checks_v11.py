"""The values of the objects that format version 11 added, in v11-additions.tar.xz and v11-encrypted.tar.xz.

Their nodes were killed, so the values called "late" are only in the write-ahead log, and an SQL transaction was open: an insert into
`unfinished`, or in the encrypted archive a delete from `loaded`. `large` is false for that archive, which lacks the large values because
ciphertext does not compress. It has one node, so all requests go to n1.
"""

import json
import urllib.parse
from collections.abc import Iterator
from functools import partial
from xml.etree import ElementTree

import redis

from golden import checks, cql
from golden.checks import Case
from golden.checks_v10 import digest
from protocols.kafka.kafka_wire import Broker


def pattern(size: int) -> bytes:
    """Compresses well, and yet no two chunks of it are equal."""
    return b"".join((b"%07d" % n).ljust(4000, b".") for n in range(size // 4000 + 1))[:size]


CHUNKED, LONG_NAME, LARGE = pattern(20_000), pattern(300_000), pattern(1_700_000)
HOST = "127.0.0.1"
YEAR_2100_MS = 4_102_444_800_000
GROUP = 32  # as a Kafka resource that has settings

# 0 is the default database, 20 has four shards, 21 was converted to the Redis model, and 22 has the etcd model.
DATABASES = (0, 20, 21, 22)
REDIS_REPLIES: list[tuple[str, object]] = [
    ("GET text", "plain"),
    ("GET late", "only in the log"),
    ("PEXPIRETIME expires", YEAR_2100_MS),
    ("GET counter", "42"),
    ("EXISTS deleted", 0),
    ("BITPOS bitmap 1", 200000),
    ("GET chunked", CHUNKED.decode() + "late"),
    ("HMGET hash name stock token old", ["lamp", "3", "t", None]),
    ("HPEXPIRETIME hash FIELDS 2 token name", [YEAR_2100_MS, -1]),
    ("LRANGE list 0 -1", ["a", "b", "c", "d", "late"]),
    ("SORT_RO set ALPHA", ["blue", "red"]),
    ("SMEMBERS reborn", ["late"]),
    ("ZRANGE zset 0 -1 WITHSCORES", ["bo", "-2", "ann", "1.5"]),
    ("PFCOUNT visitors", 3),
    ("GEOSEARCH places FROMLONLAT 7 50.7 BYRADIUS 50 km", ["bonn"]),
    ("ARMGET array 0 1 5000", ["a", None, "z"]),
    ("ARNEXT array", 9),
    ("XRANGE stream - +", [["1-1", ["n", "one"]], ["2-1", ["n", "two"]]]),
    ("XPENDING stream readers", [1, "1-1", "1-1", [["ann", "1"]]]),
    ("FCALL twice 1 text 21", 42),
]

SQL_RESULTS = [
    ("TABLE sample", '10.1.2.3/8|10.1.0.0/16|08:00:2b:01:02:03|10110|$12.50|$."a"[*]|[2024-02-28,2024-03-01)|{[1,3),[7,9)}|[0.5,1.5)|'
                     '{"(Bonn,53111)"}|7|Ada@Shop|"k"=>"v"|top.tea|\'a\' & !\'b\''),
    ("SELECT name FROM file ORDER BY name", "F2\nf9\nf10"),
    ("SELECT words FROM doc WHERE id = 1", "'fox':2 'run':1"),
    ("SELECT 7 // 2, 7 // 0, product(n + 1) FROM seat", "3|-1|6"),
    ("SELECT balance, (SELECT sum(change) FROM audit) FROM rich", "115|15"),
    ("BEGIN; CALL pay(who => 1); SELECT sum(change) FROM audit; ROLLBACK", "25"),
    ("BEGIN; UPDATE seat SET n = 2 WHERE n = 1; SELECT sum(n) FROM seat; ROLLBACK", "4"),
    ("SELECT tableoid::regclass FROM sale ORDER BY id", "sale_old_eu\nsale_0\nsale_1"),
    ("SELECT region FROM sale WHERE year = 2024 AND id = 3", "us"),
    ("TABLE animal", "wren"),
    ("SET ROLE north; SELECT body, all_notes() FROM note", "ours|2"),
    ("SELECT tableowner FROM pg_tables WHERE tablename = 'note'", "keeper"),
    ("SELECT rolconnlimit FROM pg_roles WHERE rolname = 'clerk'", "7"),
    ("SHOW lock_timeout", "77s"),
    ("SELECT null_frac > 0 FROM pg_stats WHERE tablename = 'doc' AND attname = 'rank'", "t"),
    ("SELECT count(*), sum(n), sum(length(pad)) FROM loaded", "500|125250|150000"),
]
LARGE_SQL_RESULTS = [
    ("SELECT count(*), sum(n), count(*) FILTER (WHERE pad = 'late') FROM bulk", "12000|72006000|11000"),
    ("SELECT count(*), sum(n), sum(length(pad)) FROM late_bulk", "500|125250|150000"),
    ("SELECT count(*), max(n) FROM trimmed", "100|100"),
    ("SELECT count(*) FROM unfinished", "1"),
]
SQL_ERRORS = [  # A duplicate shows that the key of its type is still encoded in the same way.
    ("INSERT INTO sample (ip) VALUES ('10.1.2.3/8')", "23505"),
    ("INSERT INTO sample (ip, mail) VALUES ('::1', 'ADA@shop')", "23505"),
    ("INSERT INTO sample (ip, bits) VALUES ('::1', '10110')", "23505"),
    ("INSERT INTO sample (ip, days) VALUES ('::1', '[2024-02-28,2024-03-01)')", "23505"),
    ("INSERT INTO file VALUES ('f10')", "23505"),
    ("INSERT INTO sale VALUES (2024, 'us', 2)", "23505"),
    ("INSERT INTO seat VALUES (3, NULL)", "23505"),
    ("INSERT INTO seat VALUES (2, 'bo')", "23505"),
    ("INSERT INTO booking VALUES (1, '[10,12)')", "23P01"),
    ("INSERT INTO account VALUES (2, -1)", "23514"),
    ("INSERT INTO rich VALUES (2, 1)", "44000"),
    ("SET ROLE north; SELECT secret FROM note", "42501"),
]
SQL_INDEXES = [
    ("doc_words", "SELECT sum(id) FROM doc WHERE words @@ to_tsquery('prose', 'foxes')", "4"),
    ("doc_tags", "SELECT sum(id) FROM doc WHERE tags @> '{a}'", "4"),
    ("doc_data", "SELECT sum(id) FROM doc WHERE data @> '{\"k\": [2]}'", "4"),
    ("doc_trigrams", "SELECT sum(id) FROM doc WHERE body LIKE '%leepi%'", "2"),
    ("doc_hash", "SELECT sum(id) FROM doc WHERE rank = 5", "4"),
]
BUCKET_POLICY = {"Version": "2012-10-17", "Statement": [{
    "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::inbox/*",
    "Condition": {"StringLike": {"aws:UserAgent": "shop*"}}}]}
CQL_ROWS = {
    "SELECT name FROM shop.by_city WHERE city = 'Bonn'": "Lamp",  # a materialized view
    "SELECT name FROM shop.by_city WHERE city = 'Jena'": "Desk\nSofa",
    "SELECT name FROM shop.items WHERE name = 'LAMP'": "Lamp",  # an index that ignores letter case
    "SELECT name FROM shop.items WHERE price > 10 AND price < 90": "Sofa",
    "SELECT name FROM shop.items ORDER BY embedding ANN OF [1, 1] LIMIT 2": "Lamp\nSofa",
    "INSERT INTO shop.locks (name, owner) VALUES ('job', 'bo') IF NOT EXISTS": "False|job|ada",
}


def redis_reply(database: int, command: str, *arguments: bytes) -> object:
    """The reply, with one character for each byte, or the first word of the error."""
    connection = redis.Connection(HOST, db=database, socket_timeout=180, encoding="latin-1", decode_responses=True, protocol=2)
    try:
        connection.send_command(*command.split(), *arguments)
        return connection.read_response()
    except redis.ResponseError as error:
        return f"failed: {error.status_code}"
    finally:
        connection.disconnect()


def sql(text: str) -> str:
    return checks.sql(text, user="", host=HOST)


def row_from_index(index: str, query: str) -> str:
    row, _, plan = sql(f"SET enable_seqscan = off; {query}; EXPLAIN {query}").partition("\n")
    return row if index in plan else f"{row}, without the index: {plan}"


def records(topic: str, form: str = "%s") -> list[str]:
    return checks.kcat("-C", "-t", topic, "-Z", "-f", form + "\n", user="").splitlines()


def committed_offsets() -> list[int]:
    coordinator = Broker(Broker(HOST).ask("FindCoordinator", 0, key="billing")["host"] or HOST)
    response = coordinator.ask("OffsetFetch", 1, group_id="billing", topics=[{"name": "clicks", "partition_indexes": [0, 1]}])
    return [partition["committed_offset"] for partition in response["topics"][0]["partitions"]]


def events() -> list[tuple]:
    lines = checks.coterie("events", "read", "eventstore", "--category", "order", "--output", "json", user="").splitlines()
    return [(event["revision"], event["type"], event["data"]) for event in map(json.loads, lines)]


def request(port: int, path: str, method: str = "GET", body: bytes | None = None) -> bytes:
    return checks.request(method, f"http://{HOST}:{port}/{path}", body, user="")


s3 = partial(request, 9000)


def element(document: bytes, name: str) -> str:
    return ElementTree.fromstring(document).findtext(f".//{{*}}{name}", "")


def delete_version(key: str) -> str:
    version = element(s3(f"vault?versions&prefix={key}"), "VersionId")
    try:
        s3(f"vault/{key}?versionId={version}", "DELETE")
    except OSError as error:
        return "refused" if "AccessDenied" in str(error) else str(error)
    return "deleted"


def file_attributes() -> str:
    return "{permission} {owner} {group}".format_map(json.loads(request(9870, "webhdfs/v1/tree/a/file?op=GETFILESTATUS"))["FileStatus"])


def sns(action: str, **fields: str) -> bytes:
    return request(7072, "", "POST", urllib.parse.urlencode({"Action": action, "Version": "2010-03-31", **fields}).encode())


def publish(message: str) -> bool:
    return bool(element(sns("Publish", TopicArn=element(sns("ListTopics"), "TopicArn"), Message=message), "MessageId"))


def redis_values(large: bool) -> Iterator[Case]:
    def case(database: int, command: str, expected: object, *arguments: bytes) -> Case:
        return Case(f"Redis database {database}: {command}", partial(redis_reply, database, command, *arguments), expected)

    for database in DATABASES:
        for command, reply in REDIS_REPLIES:
            yield case(database, command, reply)
        yield case(database, "GET", "\0\xff\r\n", b"\0key")
        yield case(database, "DBSIZE", 16 if not large else 18 if database else 21)
        if large:
            yield case(database, "GET large", LARGE.decode())
            yield case(database, "HGET long field", LARGE.decode())
    yield case(1, "GET page", "home")  # SELECT created this database, and a change feed made it store its history
    yield case(1, "CONFIG GET maxmemory", ["maxmemory", "2147483648"])
    yield case(1, "CONFIG GET maxmemory-policy", ["maxmemory-policy", "allkeys-lfu"])
    yield case(20, "MGET text counter", "failed: CROSSSLOT")
    if large:
        yield case(0, "LRANGE long-list 0 -1", ["short", LARGE.decode()])
        yield case(0, "SMEMBERS long-set", [LONG_NAME.decode()])
        yield case(0, "ZRANK ranking m2400", 2400)


def sql_values(large: bool) -> Iterator[Case]:
    for statement, rows in SQL_RESULTS + (LARGE_SQL_RESULTS if large else []):
        yield Case(statement, partial(sql, statement), rows)
    for statement, state in SQL_ERRORS:  # a retry would conflict with a row that the first attempt had wrongly inserted
        yield Case(statement, partial(sql, f"BEGIN; {statement}; SET CONSTRAINTS ALL IMMEDIATE; ROLLBACK"), f"ERROR:  {state}")
    for index, query, row in SQL_INDEXES:
        yield Case(f"index {index}", partial(row_from_index, index, query), row)
    if large:
        yield Case("index bulk_rest", partial(row_from_index, "bulk_rest", "SELECT count(*), sum(n) FROM bulk WHERE rest = 3"),
                   f"1714|{sum(range(3, 12001, 7))}")


def streams() -> Iterator[Case]:
    yield Case("records", lambda: sorted(records("clicks", "%p %o %h %k %s")),
               ["0 0 from=web ann /home", "0 1 from=web ann /cart", "0 2  ann late", "1 0  bo " + "help" * 20])
    yield Case("committed offsets", committed_offsets, [2, 1])
    yield Case("transactions", partial(records, "payments", "%o %s"), ["0 debit", "1 credit", "5 refund"])
    yield Case("compacted topic", partial(records, "prices", "%o %k %s"), ["2 tea 3", "3 milk NULL", "4 rice 5"])
    yield Case("group's setting", lambda: Broker(HOST).settings("billing", GROUP)["consumer.session.timeout.ms"]["value"], "54321")
    yield Case("quota", Broker(HOST).quotas, ["NONE", [("client-id", "loader"), ("producer_byte_rate", 123456)]])
    yield Case("events", events, [(0, "Placed", {"total": 40}), (1, "Late", {})])
    yield checks.succeeds("chain of events", "events", "verify", "eventstore", user="")


def files(large: bool) -> Iterator[Case]:
    yield Case("retention", lambda: element(s3("vault/kept?retention"), "RetainUntilDate")[:10], "2100-01-01")
    yield Case("deletion of a retained object", partial(delete_version, "kept"), "refused")
    yield Case("deletion under a legal hold", partial(delete_version, "held"), "refused")
    objects = {"vault/kept": b"contract", "vault/held": b"evidence", "vault/late": b"late"}
    objects |= dict.fromkeys(("inbox/copy", "inbox/second-copy"), pattern(140_000))  # they share the chunks of a deleted object
    if large:
        objects["recoded/large"] = LARGE  # its bucket was converted to another redundancy
    for path, content in objects.items():
        yield Case(f"object {path}", lambda path=path: digest(s3(path)), digest(content))
    yield Case("bucket policy", lambda: json.loads(s3("inbox?policy")), BUCKET_POLICY)
    yield Case("file attributes", file_attributes, "640 ada staff")


def stored_values(large: bool) -> Iterator[Case]:
    """These cases change nothing."""
    yield from redis_values(large)
    yield from sql_values(large)
    yield from streams()
    yield from files(large)
    for statement, rows in CQL_ROWS.items():
        yield Case(f"CQL: {statement}", partial(cql.execute, statement, host=HOST), rows)
    yield Case("prepared query", lambda: [(one["Name"], one["Service"]["Service"]) for one in json.loads(request(8500, "v1/query"))],
               [("near", "web")])


def encryption() -> Case:
    def ask() -> list[bytes]:
        return [line.split()[-1] for line in request(7070, "metrics").splitlines() if line.startswith(b"coterie_encryption_complete")]

    return Case("coterie_encryption_complete", ask, [b"1"])


def continued_work() -> Iterator[Case]:
    """The SNS subscription with its filter, and the bucket's notification, still deliver at least once. These cases change the data."""
    for paid in ("no", "yes"):
        yield Case("SNS message", partial(publish, f'{{"paid":"{paid}","n":2}}'), True)
    yield Case("SNS subscription", lambda: set(records("invoices")), {'{"paid":"yes","n":1}', '{"paid":"yes","n":2}'})
    yield Case("upload", partial(s3, "inbox/new", "PUT", b"new"), b"")
    yield Case("bucket notification", lambda: set(records("uploads", "%k")), {"inbox/new", "inbox/source"})
