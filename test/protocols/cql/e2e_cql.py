#!/usr/bin/env python3
"""Wide-column keyspaces through the Python driver, and through raw frames for bad input.

e2e_cql_peer.py compares results with Cassandra's."""

import json
import os
import re
import socket
import struct
import sys
import threading
import time
import urllib.request
import zlib
from pathlib import Path

from demo_cluster import BINARY, DemoCluster, claim, does, main, wait_for
from protocols.cql import cql_frames as frames
from software import fetched

PACKAGES = BINARY.parent / "cql_clients"
fetched(["python"], PACKAGES)
sys.path.insert(0, str(PACKAGES / "python/lib"))

import cassandra  # noqa: E402
from cassandra import ConsistencyLevel as Level  # noqa: E402
from cassandra.auth import PlainTextAuthProvider  # noqa: E402
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile, NoHostAvailable  # noqa: E402
from cassandra.concurrent import execute_concurrent_with_args  # noqa: E402
from cassandra.policies import FallthroughRetryPolicy, WhiteListRoundRobinPolicy  # noqa: E402
from cassandra.query import UNSET_VALUE, BatchStatement, SimpleStatement, tuple_factory  # noqa: E402

ROWS = int(os.environ.get("ROWS", 20_000))  # of the large partition
REPLICATION = "replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"


def connect(demo, node="n1", keyspace="app", **options):
    """A session that uses only that node."""
    address = demo.nodes[node]["address"]
    profile = ExecutionProfile(
        load_balancing_policy=WhiteListRoundRobinPolicy([address]),
        retry_policy=FallthroughRetryPolicy(),
        consistency_level=Level.QUORUM,
        row_factory=tuple_factory,
        request_timeout=120,
    )
    return Cluster(
        [address], execution_profiles={EXEC_PROFILE_DEFAULT: profile}, connect_timeout=60, control_connection_timeout=60, **options
    ).connect(keyspace)


def error_of(session, text, level=Level.QUORUM):
    try:
        session.execute(SimpleStatement(text, consistency_level=level))
    except Exception as error:
        return error
    return None


def fill(session, text, arguments):
    execute_concurrent_with_args(session, session.prepare(text), arguments, concurrency=64)


def every_version_and_compression_works(demo):
    first = connect(demo, keyspace=None)
    first.execute(f"CREATE KEYSPACE app WITH {REPLICATION}")
    first.execute("CREATE TABLE app.kv (k int PRIMARY KEY, v blob, note text)")
    large = bytes(range(256)) * 4096  # several segments
    ids = set()
    for number, (node, version, compression) in enumerate([("n1", 4, False), ("n2", 4, "lz4"), ("n3", 5, False), ("n1", 5, "lz4")]):
        session = connect(demo, node, protocol_version=version, compression=compression)
        insert = session.prepare("INSERT INTO kv (k, v, note) VALUES (?, ?, ?)")
        ids.add(insert.query_id)
        session.execute(insert, (number, b"", "kept"))
        session.execute(insert, (number, large, UNSET_VALUE))
        claim(
            list(session.execute(session.prepare("SELECT v, note FROM kv WHERE k = :key"), {"key": number})) == [(large, "kept")],
            "it comes back",
        )
        claim(insert.routing_key_indexes == [0], "the driver can route it")
    claim(len(ids) == 1, "a statement has the same ID on every node", ids)
    claim("SERIAL" in does(demo, "keyspace", "explain", "app"), "explain names the levels")


def a_changed_table_reaches_other_nodes(demo):
    changer, reader = connect(demo), connect(demo, "n2")
    changer.execute("CREATE TABLE changing (k int PRIMARY KEY, a int)")
    reader.execute("INSERT INTO changing (k, a) VALUES (1, 1)")
    everything = reader.prepare("SELECT * FROM changing")
    changer.execute("ALTER TABLE changing ADD b text")
    claim(list(reader.execute(everything)) == [(1, 1, None)], "a prepared SELECT * has the new column")
    wait_for(
        "an event tells the driver", lambda: "b" in getattr(reader.cluster.metadata.keyspaces["app"].tables.get("changing"), "columns", ())
    )
    changer.execute("ALTER TABLE changing DROP a")
    changer.execute("ALTER TABLE changing ADD a int")
    claim(list(reader.execute("SELECT a FROM changing")) == [(None,)], "a column that is added again is empty")
    changer.execute("TRUNCATE changing")
    claim(not list(reader.execute("SELECT * FROM changing")), "TRUNCATE empties it")
    for text, feature in [
        ("CREATE TRIGGER t ON kv USING 'c'", "triggers"),
        ("CREATE KEYSPACE o WITH replication = {'class': 'NetworkTopologyStrategy', 'west': 1}", "Unknown data center 'west'"),
        (f"CREATE KEYSPACE main WITH {REPLICATION}", "another data model"),
    ]:
        claim(feature in str(error_of(changer, text)), f"{text} is refused by name", error_of(changer, text))


def a_large_partition_pages_on_any_node(demo):
    sessions = [connect(demo, node) for node in demo.nodes]
    sessions[0].execute("CREATE TABLE wide (p int, c int, v int, PRIMARY KEY (p, c))")
    insert = sessions[0].prepare("INSERT INTO wide (p, c, v) VALUES (0, ?, ?)")
    for first in range(0, ROWS, 1000):
        batch = BatchStatement()
        batch.add_all([insert] * 1000, [(c, c % 100) for c in range(first, first + 1000)])
        sessions[0].execute(batch)
    sessions[1].execute("DELETE FROM wide WHERE p = 0 AND c >= 100 AND c < 15000")
    rows, state = [], None
    for page in range(ROWS):
        result = sessions[page % 3].execute(
            SimpleStatement("SELECT c FROM wide WHERE p = 0 ORDER BY c DESC", fetch_size=700), paging_state=state
        )
        rows += [c for (c,) in result.current_rows]
        if not (state := result.paging_state):
            break
    claim(rows == [*range(ROWS - 1, 14_999, -1), *range(99, -1, -1)], "each page continues the one before", len(rows))
    sessions[2].execute("CREATE INDEX ON wide (v)")
    sessions[0].execute("UPDATE wide SET v = 8 WHERE p = 0 AND c = 7")
    claim(
        [c for (c,) in sessions[1].execute("SELECT c FROM wide WHERE v = 7")] == list(range(15_007, ROWS, 100)),
        "an index has the older rows",
    )


def metrics_name_hot_and_large_partitions(demo):
    session = connect(demo)
    (token,) = session.execute("SELECT token(p) FROM wide LIMIT 1").one()

    def reported():
        session.execute("SELECT * FROM wide WHERE p = 0 LIMIT 100")
        texts = (urllib.request.urlopen(f"http://{node['address']}:7070/metrics").read().decode() for node in demo.nodes.values())
        found = dict(re.findall(rf'coterie_cql_(hot|large)_\w+{{keyspace="app",table="wide",token="{token}"}} (\S+)', "".join(texts)))
        return float(found["hot"]) > 0 and float(found["large"]) > 100_000

    wait_for("the partition is reported with its token", reported)


def the_feed_reports_mutations(demo):
    session = connect(demo, keyspace=None)
    session.execute(f"CREATE KEYSPACE followed WITH {REPLICATION}")
    session.execute("CREATE TABLE followed.t (p text, c int, v int, s int STATIC, m map<text, int>, PRIMARY KEY (p, c))")
    session.execute("CREATE INDEX ON followed.t (v)")
    session.execute(SimpleStatement("INSERT INTO followed.t (p, c, v) VALUES ('a', 1, 5) USING TIMESTAMP 1", consistency_level=Level.ALL))
    first = json.loads(does(demo, "feed", "followed", "--from", "start", "--count", 1, "--output", "json"))
    row, partition = {"p": "a", "c": 1}, {"p": "a"}
    claim((first["op"], first["after"], first["source"]["table"]) == ("r", {**row, "v": 5}, "t"), "existing rows come first", first)
    element = {"scope": "element", "column": "m", "element": "k"}
    bounds = {"from": {"clustering": {"c": 1}, "inclusive": False}, "to": {"clustering": {"c": 9}, "inclusive": True}}
    position = first["source"]["position"]
    steps = [
        ("UPDATE {} SET v = null WHERE p = 'a' AND c = 1", "u", {**row, "v": None}, {"scope": "row"}),
        ("UPDATE {} SET s = 7 WHERE p = 'a'", "u", {**partition, "s": 7}, {"scope": "static"}),
        ("UPDATE {} SET m['k'] = 3 WHERE p = 'a' AND c = 1", "u", {**row, "m": 3}, element),
        ("DELETE m['k'] FROM {} WHERE p = 'a' AND c = 1", "d", row, element),
        ("DELETE FROM {} WHERE p = 'a' AND c = 1", "d", row, {"scope": "row"}),
        ("DELETE FROM {} WHERE p = 'a' AND c > 1 AND c <= 9", "d", partition, {"scope": "range", **bounds}),
        ("DELETE FROM {} WHERE p = 'a'", "d", partition, {"scope": "partition"}),
    ]
    for timestamp, (text, op, values, mutation) in enumerate(steps, 2):
        session.execute(text.format(f"followed.t USING TIMESTAMP {timestamp}"))
        url = f"http://{demo.nodes[f'n{1 + timestamp % 3}']['address']}:7070/keyspaces/followed/feed?wait_ms=5000&from={position}"
        (change,) = wait_for("the change comes, on any node", lambda url=url: json.load(urllib.request.urlopen(url))["changes"])
        wanted = op, values, {**mutation, "timestamp": timestamp, "table_id": 1}
        claim((change["op"], change["after"] or change["before"], change["mutation"]) == wanted, text, change)
        position = change["source"]["position"]


def a_quota_refuses_writes(demo):
    session, write = connect(demo, keyspace="followed"), "INSERT INTO t (p, c) VALUES ('q', 1)"
    fill(session, "INSERT INTO t (p, c, m) VALUES (?, 0, ?)", [(str(k), {os.urandom(2000).hex(): 1}) for k in range(1000)])
    does(demo, "set", "bytes_max", "1MiB", "--keyspace", "followed")
    wait_for("writes are refused", lambda: "COT-4033" in str(error_of(session, write)))
    claim(not error_of(session, "DELETE FROM t WHERE p = '1'"), "deletes are not")
    session.execute("DROP KEYSPACE followed")


def vectors_and_traces_reach_the_driver(demo):
    session = connect(demo)
    session.execute("CREATE TABLE embedded (k 'Int32Type', v vector<float, 2>, words vector<text, 2>, PRIMARY KEY (k, v))")
    session.execute("INSERT INTO embedded (k, v, words) VALUES (1, [2.5, 1], ['a', ''])")
    session.execute(session.prepare("INSERT INTO embedded (k, v, words) VALUES (1, ?, ?)"), ([-1, 0.5], ["b" * 300, "c"]))
    for wrong in ("[1]", "[1, 2, 3]", "[1, null]", "fromJson('[1]')"):
        claim(isinstance(error_of(session, f"INSERT INTO embedded (k, v) VALUES (1, {wrong})"), cassandra.InvalidRequest), wrong)
    text = "SELECT v, words FROM embedded WHERE k = 1 /* it's traced */"
    result = session.execute(text, trace=True)
    claim(list(result) == [([-1, 0.5], ["b" * 300, "c"]), ([2.5, 1], ["a", ""])], "vectors sort by their elements")
    trace = result.get_query_trace(max_wait_sec=120)
    claim(
        trace.parameters["query"] == text and trace.events[-1].description == "Read 2 rows of 1 partitions",
        "the trace has the steps",
        trace,
    )


def values_expire(demo):
    session = connect(demo)
    session.execute("INSERT INTO kv (k, note) VALUES (50, 'brief') USING TTL 2")
    wait_for("the row is gone", lambda: not list(session.execute("SELECT * FROM kv WHERE k = 50")))


def a_conditional_batch_can_refill_a_partition(demo):
    session = connect(demo)
    session.execute("CREATE TABLE refill (p int, c int, v int, PRIMARY KEY (p, c))")
    session.execute("INSERT INTO refill (p, c, v) VALUES (1, 1, 0) IF NOT EXISTS")
    session.execute("BEGIN BATCH DELETE FROM refill WHERE p = 1; INSERT INTO refill (p, c, v) VALUES (1, 2, 0) IF NOT EXISTS APPLY BATCH")
    claim(list(session.execute("SELECT c FROM refill WHERE p = 1")) == [(2,)], "only the new row is left")
    claim(list(session.execute("SELECT count(*) FROM refill WHERE p = 1")) == [(1,)], "it is counted once")
    session.execute("BEGIN BATCH DELETE FROM kv WHERE k = 55; INSERT INTO kv (k) VALUES (55) IF NOT EXISTS APPLY BATCH")
    claim(list(session.execute("SELECT k FROM kv WHERE k = 55")) == [(55,)], "so it is without clustering columns")


def a_failed_condition_shows_only_what_it_read(demo):
    session = connect(demo)
    session.execute("CREATE TABLE listed (p int, c int, v int, s list<int> STATIC, PRIMARY KEY (p, c))")
    session.execute("INSERT INTO listed (p, s) VALUES (0, [1, 2])")
    batch = "BEGIN BATCH UPDATE listed SET v = 1 WHERE p = 0 AND c = 0 IF v = {}; UPDATE listed SET s = s - [1] WHERE p = 0 APPLY BATCH"
    claim([list(session.execute(batch.format(v))) for v in (5, "null")] == [[(False,)], [(True,)]], "the list is not in the result")
    claim(list(session.execute("SELECT s FROM listed")) == [([2],)], "it is edited once the condition holds")


def a_future_timestamp_causes_a_warning(demo):
    session = connect(demo)
    session.execute(f"INSERT INTO kv (k, note) VALUES (60, 'early') USING TIMESTAMP {int(time.time() + 3600) * 10**6}")
    lost, other = (
        session.execute(f"UPDATE kv SET {change} WHERE k = 60").response_future.warnings for change in ("note = 'late'", "v = 0x00")
    )
    claim(lost and "future" in lost[0] and not other, "only the write that loses gets it", lost, other)


def frame(opcode, body, version=4, length=None):
    return struct.pack(">BBhBI", version, 0, 1, opcode, len(body) if length is None else length) + body


def query(text):
    return frame(7, struct.pack(">I", len(text)) + text + b"\0\1\0")


def error_code(demo, sent, version=4):
    """Of the response to what follows STARTUP."""
    with socket.create_connection((demo.nodes["n1"]["address"], 9042), timeout=60) as connection:
        responses = connection.makefile("rb")
        connection.sendall(frame(1, b"\0\1\0\x0bCQL_VERSION\0\x053.0.0", version))
        responses.read(9)
        connection.sendall(sent)
        header = responses.read(15 if version == 5 else 9)[-9:]
        return struct.unpack(">i", responses.read(4))[0] if header[4] == 0 else None


def send_bad_input(demo, rounds):
    protocol, syntax, invalid = 0x000A, 0x2000, 0x2200
    select = b"SELECT * FROM app.kv WHERE k "
    cases = [
        (frame(7, b"", length=2**31), protocol),
        (frame(7, b"\0\0\1"), protocol),
        (frame(0x55, b""), protocol),
        (frame(7, b"", 5), protocol),
        (query(b"SELECT '\xff'"), protocol),
        (query(select + b"= 'open"), syntax),
        (query(select + b"IN (" + b"?," * 100_000 + b"?)"), invalid),
        (query(select + b"= " + b"(" * 100_000), invalid),
        (query(select + b"= " + b"1+" * 100_000 + b"1"), invalid),
        (query(select + b"= 1e999999999"), invalid),
        (query(b"CREATE TABLE app.t (k " + b"frozen<list<" * 10_000), invalid),
        (query(('SELECT "' + "é" * 30_000 + '" FROM app.kv').encode()), invalid),
    ]
    for sent, expected in cases * rounds:
        code = error_code(demo, sent)
        claim(code == expected, f"{sent[:60]} gets error {expected:#x}", code)
    claim(error_code(demo, b"\x09\0\2\0\0\0" + bytes(9) + struct.pack("<I", zlib.crc32(b"")), 5) == protocol, "so does a wrong checksum")
    claim(error_code(demo, query(select + b"= 1")) is None, "the node still serves")


def bad_input_gets_an_error(demo):
    send_bad_input(demo, rounds=1)


def refused_requests_do_not_fill_memory(demo):
    """A case of its own, because a node with ASan needs more than this bound for the sanitizer's bookkeeping."""
    status = Path(f"/proc/{demo.coterie_state()['nodes'][0]['pid']}/status")
    send_bad_input(demo, rounds=40)
    peak_mib = int(re.search(r"VmHWM:\s*(\d+)", status.read_text())[1]) >> 10
    claim(peak_mib < 512, "it has stayed within its memory", peak_mib)


def an_error_leaves_the_connection_usable(demo):
    """The codes are those of Cassandra 5.0."""
    address, text = demo.nodes["n1"]["address"], b"SELECT key FROM system.local"
    cases = [
        (lambda to: to.query(text + b" " * 2**24), frames.INVALID),
        (lambda to: to.send(0x55, b"body"), frames.PROTOCOL),
        (lambda to: to.send(frames.RESULT, b""), frames.PROTOCOL),
        (lambda to: to.send(frames.OPTIONS, b"body", version=to.version | 0x80), frames.PROTOCOL),
        (lambda to: to.send(frames.OPTIONS, b"body", version=9 - to.version), frames.PROTOCOL),
        (lambda to: to.send(frames.OPTIONS, b"", version=9), frames.PROTOCOL),
        (lambda to: to.send(frames.STARTUP, frames.string_map(CQL_VERSION="3.0.0")), frames.PROTOCOL),
        (lambda to: to.send(frames.QUERY, b"\0\0\1"), frames.PROTOCOL),
        (lambda to: to.send(frames.QUERY, frames.long_string(text) + to.options(), flags=1), None),
        (lambda to: to.query(text, level=77), frames.PROTOCOL),
        (lambda to: to.query(text, flags=8, rest=frames.long_string(b"no paging state")), frames.PROTOCOL),
        (lambda to: to.query(text, flags=32, rest=struct.pack(">q", -(2**63))), frames.PROTOCOL),
        (lambda to: to.query(text, flags=1, rest=b"\0\1" + frames.long_string(b"surplus")), frames.INVALID),
        (lambda to: to.query(b""), frames.SYNTAX),
        (lambda to: to.send(frames.REGISTER, b"\0\1" + frames.string(b"NO_EVENT")), frames.PROTOCOL),
        (lambda to: to.send(frames.EXECUTE, frames.string(bytes(16)) * (to.version - 3) + to.options()), frames.UNPREPARED),
        (lambda to: to.send(frames.BATCH, b"\7\0\0" + to.options()), frames.PROTOCOL),
        (lambda to: to.send(frames.BATCH, b"\0\0\1\2" + frames.string(bytes(16)) + b"\0\0" + to.options()), frames.PROTOCOL),
        (lambda to: to.send(frames.BATCH, b"\0\0\1\0" + frames.long_string(text) + b"\0\0" + to.options()), frames.INVALID),
    ]

    def check(connection, what, send, expected):
        send(connection)
        connection.query(text, stream=2)
        responses = {stream: (opcode, body) for stream, opcode, body in (connection.receive(), connection.receive())}
        code = int.from_bytes(responses[1][1][:4], "big") if responses[1][0] == frames.ERROR else None
        claim(code == expected and responses[2][0] == frames.RESULT, f"{what} gets {expected}, and the next request runs", responses)

    for version in (4, 5):
        with frames.RawConnection(address, version) as connection:
            for options in ({}, {"CQL_VERSION": "2.0.0"}, {"CQL_VERSION": "3.0.0", "COMPRESSION": "zstd"}):
                connection.send(frames.STARTUP, frames.string_map(**options))
                claim(connection.error_code() == frames.PROTOCOL, f"STARTUP with {options} is refused")
            connection.start()
            for number, (send, expected) in enumerate(cases):
                check(connection, f"case {number} of version {version}", send, expected)
    with frames.RawConnection(address) as connection:
        connection.start(COMPRESSION="lz4")
        for size, expected in [(2**25, frames.INVALID), (100, frames.PROTOCOL)]:
            connection.send(frames.QUERY, struct.pack(">I", size) + b"no block", flags=1)
            connection.send(frames.REGISTER, b"\0\0", stream=2)
            codes = [connection.error_code(), connection.error_code()]
            claim(codes == [expected, None], f"a body that claims to expand to {size} bytes gets an error", codes)


def dead_data_does_not_count_towards_a_row(demo):
    session = connect(demo, keyspace=None)
    session.execute("CREATE KEYSPACE dead WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
    session.execute("USE dead")
    session.execute("CREATE TYPE note (body text)")
    session.execute("CREATE TABLE t (k int, c int, l list<text>, s set<text>, m map<int, text>, u note, PRIMARY KEY (k, c))")
    # Each row gets more than the 28 MiB that a row may have.
    large, prefixes = "x" * 60_000, range(16)
    replace = {
        "l": lambda n: [f"{n} {i} {large}" for i in prefixes],
        "s": lambda n: {f"{n} {i} {large}" for i in prefixes},
        "m": lambda n: {n * 16 + i: large for i in prefixes},
        "u": lambda n: (f"{n} {large * 16}",),
    }
    for c, (column, value) in enumerate(replace.items()):
        update = session.prepare(f"UPDATE t SET {column} = ? WHERE k = 0 AND c = {c}")
        for n in range(33):
            session.execute(update, (value(n),))
    expiring = session.prepare("UPDATE t USING TTL 1 SET m = m + ? WHERE k = 0 AND c = 4")
    for n in range(33):
        session.execute(expiring, (replace["m"](n),))

    def is_as_written():
        return all(
            [row[0] for row in rows] == order and all(rows[order.index(c)][1 + c] == value(32) for c, value in enumerate(replace.values()))
            for direction, order in (("ASC", [0, 1, 2, 3]), ("DESC", [3, 2, 1, 0]))
            for rows in [list(session.execute(f"SELECT c, l, s, m, u FROM t WHERE k = 0 ORDER BY c {direction}"))]
        )

    expired = "SELECT c FROM t WHERE k = 0 AND c = 4"
    wait_for("the elements expire", lambda: not error_of(session, expired) and not list(session.execute(expired)))
    claim(is_as_written(), "each row has its last value, in both directions")
    does(demo, "backup", "create", demo.path / "dead", "--keyspace", "dead")
    session.execute("DROP KEYSPACE dead")
    does(demo, "backup", "restore", demo.path / "dead")
    claim(is_as_written(), "so it has in a backup")
    session.execute("DROP KEYSPACE dead")


def a_backup_restores_rows_and_schema(demo):
    does(demo, "backup", "create", demo.path / "backup", "--keyspace", "app")
    session = connect(demo)
    reads = ["SELECT k, note, writetime(note) FROM app.kv", "SELECT c FROM app.wide WHERE v = 7", "DESCRIBE KEYSPACE app"]
    before = [list(session.execute(text)) for text in reads]
    session.execute("DROP KEYSPACE app")
    does(demo, "backup", "restore", demo.path / "backup")
    claim([list(session.execute(text)) for text in reads] == before, "all is as it was")


def nodes_come_and_go_under_load(demo):
    session, stop, written = connect(demo, "n1"), threading.Event(), []
    session.execute("CREATE TABLE moving (k int PRIMARY KEY)")
    fill(session, "INSERT INTO moving (k) VALUES (?)", [(-k,) for k in range(1, 2001)])

    def write():
        for k in range(10**9):
            if stop.wait(0.005):
                return
            written.extend([k] * (error_of(session, f"INSERT INTO moving (k) VALUES ({k})" + " IF NOT EXISTS" * (k % 2)) is None))

    writer = threading.Thread(target=write)
    writer.start()
    try:
        does(demo, "node", "add")
        wait_for("the driver learns of it", lambda: len(session.cluster.metadata.all_hosts()) == 4)
        wait_for("it has replicas", lambda: demo.settled() and not demo.settled(without="n4"))
        wait_for("no move is left", lambda: time.sleep(2) or demo.settled())
        metadata = connect(demo).cluster.metadata
        keyspace = next(one for one in demo.coterie("keyspace", "list", "--output", "json").json() if one["name"] == "app")
        for key in (struct.pack(">i", k) for k in range(200)):
            shard = keyspace["shards"][(metadata.token_map.token_class.from_key(key).value + 2**63) >> 60]
            computed = {int(host.address.rsplit(".", 1)[1]) for host in metadata.get_replicas("app", key)}
            claim(computed == {replica["node"] for replica in shard["replicas"]}, "the driver computes the replicas", computed, shard)
        does(demo, "node", "drain", "n4", "--wait", "--timeout", "300s", timeout=400)
    finally:
        stop.set()
        writer.join()
    claim({k for (k,) in session.execute("SELECT k FROM moving")} >= {*written, *range(-2000, 0)}, "no acknowledged row is lost")


def levels_count_replicas(demo):
    session, write = connect(demo), "INSERT INTO kv (k, note) VALUES (70, 'x')"
    several = [connect(demo) for _ in range(3)]

    def unavailable(text, level):
        error = error_of(session, text, level)
        return isinstance(error, cassandra.Unavailable) and (error.required_replicas, error.alive_replicas)

    does(demo, "fault", "kill", "n3")
    wait_for("ALL is refused", lambda: unavailable(write, Level.ALL) == (3, 2) and unavailable("SELECT * FROM kv", Level.ALL) == (3, 2))
    wait_for("QUORUM and SERIAL work", lambda: not error_of(session, write) and not error_of(session, write + " IF NOT EXISTS"))
    does(demo, "fault", "kill", "n2")
    wait_for("those are refused", lambda: unavailable(write, Level.QUORUM) == (2, 1) == unavailable(write + " IF NOT EXISTS", Level.ONE))
    for one in several:
        errors = [error_of(one, f"INSERT INTO kv (k, note) VALUES ({k}, 'alone')", Level.ONE) for k in range(71, 100)]
        claim(not any(errors), "ONE works from every reactor, for every shard", errors)
    for node in ("n2", "n3"):
        does(demo, "fault", "restart", node)
    alone = SimpleStatement("SELECT note FROM kv WHERE k = 71", consistency_level=Level.ONE)
    wait_for("all are back", lambda: not error_of(session, write, Level.ALL))
    returned = connect(demo, "n3")
    wait_for("a replica repairs itself", lambda: list(returned.execute(alone)) == [("alone",)])


def a_replica_that_is_behind_edits_the_current_row(demo):
    session, behind = connect(demo), connect(demo, "n3")
    session.execute("CREATE TABLE edited (k int PRIMARY KEY, v int, l list<int>)")
    session.execute("CREATE INDEX ON edited (v)")
    session.execute("CREATE TABLE counted (k int PRIMARY KEY, n counter)")
    keys, increment = range(16), "UPDATE counted SET n = n + {} WHERE k = {}"
    for k in keys:
        for text in (f"INSERT INTO edited (k, v, l) VALUES ({k}, 0, [0, 1, 2])", increment.format(1, k)):
            behind.execute(SimpleStatement(text, consistency_level=Level.ALL))
    does(demo, "fault", "partition", "n3")
    try:
        wait_for("the majority works", lambda: not error_of(session, "SELECT * FROM edited"))
        for k in keys:
            session.execute(f"UPDATE edited SET v = 1, l = [5, 6, 7, 8] WHERE k = {k}")
            session.execute(increment.format(10, k))
            behind.execute(SimpleStatement(increment.format(100, k), consistency_level=Level.ONE))
        alone = [list(behind.execute(SimpleStatement(f"SELECT k FROM edited WHERE v = {v}", consistency_level=Level.ONE))) for v in (0, 1)]
        claim(list(map(len, alone)) == [len(keys), 0], "n3 is behind", alone)
        error = error_of(behind, "DELETE l[0] FROM edited WHERE k = 0")
        claim(error and not isinstance(error, cassandra.InvalidRequest), "it does not edit its own list at QUORUM", error)
    finally:
        does(demo, "fault", "heal")
    wait_for("n3 reaches the others", lambda: not error_of(behind, "SELECT k FROM kv", Level.ALL))
    for k in keys:
        behind.execute(f"UPDATE edited SET l[3] = 9, l = l - [5] WHERE k = {k}")
    rows = sorted(behind.execute("SELECT k, l FROM edited WHERE v = 1"))
    claim(rows == [(k, [6, 7, 9]) for k in keys], "it has edited the current lists, and its index finds them", rows)
    counts = list(behind.execute(SimpleStatement("SELECT n FROM counted", consistency_level=Level.ALL)))
    claim(counts == [(111,)] * len(keys), "no increment of either side is lost", counts)


def roles_limit_what_users_do(demo):
    session = connect(demo)
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="r00t\n")
    for text in [
        "CREATE ROLE alice WITH PASSWORD = 'wonder' AND LOGIN = true",
        "CREATE ROLE readers",
        "GRANT SELECT ON kv TO readers",
        "GRANT readers TO alice",
    ]:
        session.execute(text)
    does(demo, "auth", "enable")
    wait_for(
        "a client that has not logged in is refused", lambda: isinstance(error_of(session, "SELECT k FROM kv"), cassandra.Unauthorized)
    )
    try:
        connect(demo, auth_provider=PlainTextAuthProvider("alice", "wrong"))
        claim(False, "a wrong password is refused")
    except NoHostAvailable as refused:
        claim("incorrect" in str(refused), "it says why", refused)
    alice = connect(demo, auth_provider=PlainTextAuthProvider("alice", "wonder"))
    claim(
        list(alice.execute("LIST ALL PERMISSIONS OF alice")) == [("readers", "readers", "<table app.kv>", "SELECT")],
        "she has her role's grant",
    )
    claim(not error_of(alice, "SELECT k FROM kv"), "she may read that table")
    for text in [
        "SELECT * FROM wide",
        "DELETE FROM kv WHERE k = 1",
        "TRUNCATE kv",
        "DROP TABLE kv",
        "GRANT ALL ON ALL KEYSPACES TO alice",
        "ALTER ROLE alice WITH SUPERUSER = true",
        f"CREATE KEYSPACE mine WITH {REPLICATION}",
        "LIST ROLES",
    ]:
        claim(isinstance(error_of(alice, text), cassandra.Unauthorized), f"{text} is refused", error_of(alice, text))
    connect(demo, auth_provider=PlainTextAuthProvider("root", "r00t")).execute("GRANT MODIFY ON KEYSPACE app TO alice")
    wait_for("a grant takes effect", lambda: not error_of(alice, "DELETE FROM kv WHERE k = 1"))


if __name__ == "__main__":
    main(
        every_version_and_compression_works,
        a_changed_table_reaches_other_nodes,
        a_large_partition_pages_on_any_node,
        metrics_name_hot_and_large_partitions,
        the_feed_reports_mutations,
        a_quota_refuses_writes,
        vectors_and_traces_reach_the_driver,
        values_expire,
        a_conditional_batch_can_refill_a_partition,
        a_failed_condition_shows_only_what_it_read,
        a_future_timestamp_causes_a_warning,
        bad_input_gets_an_error,
        refused_requests_do_not_fill_memory,
        an_error_leaves_the_connection_usable,
        dead_data_does_not_count_towards_a_row,
        a_backup_restores_rows_and_schema,
        a_replica_that_is_behind_edits_the_current_row,
        levels_count_replicas,
        nodes_come_and_go_under_load,
        roles_limit_what_users_do,
        cluster=DemoCluster(),
    )
