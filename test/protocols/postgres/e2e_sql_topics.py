#!/usr/bin/env python3
"""coterie.topic reads what a committed Kafka consumer does, with the caller's grants, and a view counts each record once.

TIMES_MEMORY sets the size of the large topic."""

import datetime
import json
import random

from demo_cluster import claim, does, main, run, wait_for
from protocols.kafka.kafka_wire import Broker, batch
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.external_support import (
    LARGE_BYTES,
    Sql,
    await_version_12,
    enable_authentication,
    metric,
    small_node,
    stays_within_memory,
)

NOON_MS = 1_700_000_000_000
KEEP = {"retention.ms": "-1"}


def broker(demo, login=None):
    return Broker(demo.nodes["n1"]["address"], login=login)


def create(demo, topic, partitions=1):
    wait_for(f"{topic} is created", lambda: broker(demo).create(topic, KEEP, partitions)["error_code"] in ("NONE", "TOPIC_ALREADY_EXISTS"))


def append(demo, topic, records, partition=0, transactional_id=None, **more):
    """`records`: (timestamp, key, value)."""
    result = broker(demo).leader(topic, partition).produce(topic, batch(records, **more), partition, transactional_id=transactional_id)
    claim(result["error_code"] == "NONE", f"{topic} takes the records", result)


def kcat(demo, topic, *words, stdin=""):
    done = run("kcat", "-b", f"{demo.nodes['n1']['address']}:9092", "-t", topic, *words, stdin=stdin, timeout=600)
    claim(done.code == 0, "kcat succeeds", done)
    return done.out


def numbered(first, count):
    return "".join(f"k{n % 7}:{n}\n" for n in range(first, first + count))


def a_scan_gives_what_kcat_reads(demo):
    await_version_12(demo)
    create(demo, "clicks", partitions=4)
    for index, codec in enumerate(("none", "gzip", "snappy", "lz4", "zstd")):
        kcat(demo, "clicks", "-P", "-K", ":", "-z", codec, "-H", f"codec={codec}", stdin=numbered(index * 3000, 3000))
    lines = kcat(demo, "clicks", "-C", "-e", "-q", "-f", "%p %o %T %k %s %h\n").splitlines()
    wanted = sorted((int(p), int(o), int(t), k, v, h) for p, o, t, k, v, h in map(str.split, lines))
    claim(len(wanted) == 15_000, "kcat reads all records", len(wanted))
    for node in demo.nodes:
        Sql(demo, node).gives("SELECT partition, record_offset, (extract(epoch FROM time) * 1000)::bigint, key, value, "
                              "'codec=' || (headers->>'codec') FROM coterie.topic('clicks')", wanted)
    sql, partition = Sql(demo), wanted[-1][0]
    sql.gives(f"SELECT record_offset FROM coterie.topic('clicks', record_offset => 1234, partition => {partition})",
              [(o,) for p, o, *_ in wanted if p == partition and o >= 1234])
    sql.gives("SELECT count(*) FROM coterie.topic('clicks', record_offset => 1000000)", [(0,)])
    sql.gives("SELECT (coterie.topic('clicks')).value LIMIT 1", [(wanted[0][4],)])
    sql.gives("SELECT n FROM coterie.topic('clicks') WITH ORDINALITY t(p, o, at, k, v, h, n) OFFSET 14999", [(15_000,)])
    sql("CREATE TABLE known AS SELECT 'k' || n AS key FROM generate_series(1, 50) n; ANALYZE known")
    plan = sql("EXPLAIN ANALYZE SELECT count(*) FROM known JOIN coterie.topic('clicks') USING (key)")
    claim(any("Function Scan" in line and "loops=1)" in line for line, in plan), "a join reads the topic once", plan)
    for call in ("topic('clicks')", "consume('clicks', 'explained')"):
        plan = str(sql(f"EXPLAIN SELECT key FROM coterie.{call} WHERE value = 'a'"))
        claim("value = 'a'::text" in plan, "a plan names the column", plan)
    sql("PREPARE page AS SELECT value FROM coterie.topic($1, partition => $2, record_offset => $3) LIMIT 1")
    sql.gives("SELECT parameter_types::text FROM pg_prepared_statements", [("{text,integer,bigint}",)])
    sql.gives(f"EXECUTE page('clicks', {partition}, {wanted[-1][1]})", [(wanted[-1][4],)])


def since_selects_by_the_time_of_each_record(demo):
    create(demo, "timed", partitions=3)
    draw = random.Random(1)
    times = [[NOON_MS + n + draw.randrange(40) for n in range(60)] for _ in range(3)]
    for partition, own in enumerate(times):
        for first in range(0, 60, 20):
            append(demo, "timed", [(time, None, b"") for time in own[first:first + 20]], partition,
                   codec=("gzip", "uncompressed")[partition % 2])
    for node in demo.nodes:
        sql = Sql(demo, node)
        for micros in (-1000, 0, 30_000, 30_001, 55_000, 200_000):
            since = datetime.datetime.fromtimestamp(NOON_MS // 1000, datetime.UTC) + datetime.timedelta(microseconds=micros)
            sql.gives(f"SELECT partition, record_offset FROM coterie.topic('timed', since => '{since}')",
                      [(p, o) for p, own in enumerate(times) for o, time in enumerate(own) if (time - NOON_MS) * 1000 >= micros])
    sql.gives("SELECT (SELECT count(*) FROM coterie.topic('timed', '-infinity')), count(*) FROM coterie.topic('timed', 'infinity')",
              [(180, 0)])


class Transaction:
    """Of a Kafka producer, with one record in partition 0."""

    def __init__(self, demo, topic, name):
        self.demo, self.name, self.producer = demo, name, {}
        begun = self.ask("InitProducerId", transaction_timeout_ms=900_000)
        self.producer = {field: begun[field] for field in ("producer_id", "producer_epoch")}
        self.ask("AddPartitionsToTxn", topics=[{"name": topic, "partitions": [0]}])
        append(demo, topic, [(NOON_MS, None, name.encode())], transactional_id=name, producer=(*self.producer.values(), 0),
               transactional=True)

    def ask(self, api, **fields):
        def at_coordinator():
            responses = (Broker(node["address"]).ask(api, transactional_id=self.name, **self.producer, **fields)
                         for node in self.demo.nodes.values())
            return next((one for one in responses if "error_code': 'NONE'" in str(one)), None)
        return wait_for(f"{api} succeeds", at_coordinator)


def only_committed_records_count(demo):
    create(demo, "paid")
    sql, values = Sql(demo, "n2"), "SELECT value FROM coterie.topic('paid')"
    append(demo, "paid", [(NOON_MS, None, b"before")])
    aborted, committed = Transaction(demo, "paid", "aborted"), Transaction(demo, "paid", "committed")
    append(demo, "paid", [(NOON_MS, None, b"after")])
    does(demo, "view", "create", "payments", "--from", "paid", "--as", "SELECT count(*) AS n FROM paid")
    sql.gives(values, [("before",)])
    aborted.ask("EndTxn", committed=False)
    sql.gives(values, [("before",)])
    committed.ask("EndTxn", committed=True)
    wait_for("the transaction is visible", lambda: len(sql(values)) > 1)
    sql.gives(values, [("before",), ("committed",), ("after",)])
    claim(view_row(demo, "payments", "all") == {"n": 3}, "a view leaves out the aborted record too")


def bytes_and_bad_calls(demo):
    create(demo, "raw")
    append(demo, "raw", [(-1, None, None), (NOON_MS, b"", b"\xff\0")])
    sql = Sql(demo)
    sql.gives("SELECT time IS NULL, key::text, value::text, headers FROM coterie.topic_bytes('raw')",
              [(True, None, None, {}), (False, "\\x", "\\xff00", {})])
    sql.fails("SELECT * FROM coterie.topic('raw')", "22021", 'value at offset 1 of partition 0 of topic "raw"', "coterie.topic_bytes")
    for call, state, word in [
            ("topic('none')", "42704", "stream create"), ("topic(NULL)", "22004", "null"), ("topic('__cdc.main')", "0A000", "change feed"),
            ("topic('raw', partition => 1)", "22023", "no partition 1"), ("topic('raw', record_offset => -1)", "22023", "negative"),
            ("topic()", "42883", 'needs the argument "topic"'), ("topic('raw', part => 0)", "42883", "partition integer"),
            ("topic('raw', topic => 'raw')", "42883", "two values"), ("topic('raw', NULL, 0, 0, 0)", "42883", "at most 4"),
            ("topic('raw', since => 5)", "42883", "timestamp with time zone"), ("topics('raw')", "42883", "topic_bytes"),
            ("topic('raw') AS t(a int)", "42601", "redundant"), ("topic(DISTINCT 'raw')", "42809", "aggregate")]:
        sql.fails(f"SELECT * FROM coterie.{call}", state, word)
    sql.fails("SELECT * FROM CAST(coterie.topic('raw') AS text)", "0A000", "set")
    sql.fails("""SELECT "coterie.topic"('raw')""", "42883")
    sql.gives("SELECT count(*) FROM pg_proc WHERE proname LIKE 'coterie.%'", [(0,)])


def a_statement_keeps_its_bounds_or_fails(demo):
    sql = Sql(demo)

    def open_cursor(topic):
        create(demo, topic, partitions=2)
        for partition in (0, 1):
            kcat(demo, topic, "-P", "-p", partition, "-X", "batch.num.messages=100", stdin=f"{'x' * 200}\n" * 5000)
        sql(f"BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT record_offset FROM coterie.topic('{topic}'); FETCH 1 FROM c")

    open_cursor("grows")
    kcat(demo, "grows", "-P", "-p", 1, stdin="later\n")
    sql.gives("MOVE ALL IN c", "MOVE 9999")
    sql("ROLLBACK")
    open_cursor("trimmed")
    does(demo, "stream", "trim", "trimmed", "--partition", 1, "--before", 10)
    sql.fails("MOVE ALL IN c", "72000", "offsets 0 to 9 of partition 1")
    sql("ROLLBACK")
    sql.gives("SELECT count(*) FROM coterie.topic('trimmed')", [(9990,)])
    sql.fails("SELECT FROM coterie.topic('trimmed', record_offset => 5)", "72000", "offsets 5 to 9")
    open_cursor("replaced")
    claim(broker(demo).ask("DeleteTopics", 4, topic_names=["replaced"])["responses"][0]["error_code"] == "NONE", "the topic is deleted")
    create(demo, "replaced", partitions=2)
    sql.fails("MOVE ALL IN c", "72000", "was deleted")
    sql("ROLLBACK")
    # Each row of the series starts the scan again, after a record was appended.
    sql("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT t.value FROM generate_series(0, 1) p, coterie.topic('grows', partition => p * 0) t")
    sql("FETCH 1 FROM c")
    kcat(demo, "grows", "-P", "-p", 0, stdin="later\n")
    sql.gives("MOVE ALL IN c", "MOVE 9999")
    sql("ROLLBACK")


def a_subquery_reads_its_topic_once(demo):
    create(demo, "probed")
    kcat(demo, "probed", "-P", "-K", ":", stdin=numbered(0, 20))
    sql = Sql(demo)
    sql("""BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT (SELECT count(*) FROM coterie.topic('probed') WHERE value::int % 1000 > n % 1000)
           FROM generate_series(0, 999) n; FETCH 1 FROM c""")
    # Another read of the topic would now fail.
    does(demo, "stream", "trim", "probed", "--partition", 0, "--before", "end")
    sql.gives("FETCH ALL FROM c", [(max(19 - n, 0),) for n in range(1, 1000)])
    sql("ROLLBACK")


def a_call_that_consumes_runs_once(demo):
    create(demo, "jobs")
    kcat(demo, "jobs", "-P", "-K", ":", stdin=numbered(0, 20))
    sql, jobs = Sql(demo), "coterie.consume('jobs', 'workers', max => 4)"
    sql.gives(f"SELECT count(*), max(value::int) FROM generate_series(1, 3), {jobs}", [(12, 3)])
    sql.gives(f"SELECT (SELECT count(*) FROM {jobs} WHERE value::int > n) FROM generate_series(4, 6) n", [(3,), (2,), (1,)])
    sql.gives(f"SELECT min(value::int) FROM (SELECT ({jobs}).*) all_fields", [(8,)])
    sql.gives(f"SELECT min(value::int) FROM {jobs}", [(12,)])
    sql.fails(f"BEGIN READ ONLY; SELECT FROM {jobs}", "25006")
    sql("ROLLBACK")
    sql.fails(f"CREATE MATERIALIZED VIEW taken AS SELECT * FROM {jobs}", "0A000")
    sql.gives("TABLE coterie.undelivered", [])
    sql.fails("CREATE VIEW lost AS TABLE coterie.undelivered", "0A000", "parentheses")


def definitions_are_dumped_and_a_users_schema_wins(demo):
    create(demo, "named")
    append(demo, "named", [(NOON_MS, b"a", b"1"), (NOON_MS, b"b", b"2")])
    admin = Sql(demo)
    for name in ("dumped", "restored"):
        admin(f"CREATE DATABASE {name}")
    sql = Sql(demo, dbname="dumped")
    sql("""CREATE VIEW recent AS SELECT key, value::int AS n FROM coterie.topic('named', record_offset => 1, since => '2020-01-01');
           CREATE VIEW whole AS SELECT (coterie.topic('named')).key;
           CREATE VIEW logs AS SELECT * FROM coterie.files('s3://none/*.csv', header => true) AS f(a int, b varchar(3));
           CREATE MATERIALIZED VIEW total AS SELECT sum(value::int) FROM coterie.topic('named');
           CREATE FUNCTION records(name text) RETURNS bigint RETURN (SELECT count(*) FROM coterie.topic(name));
           CREATE FUNCTION keys() RETURNS text LANGUAGE plpgsql AS $$ DECLARE r record; t text = ''; BEGIN
               FOR r IN SELECT * FROM coterie.topic('named') LOOP t = t || r.key; END LOOP; RETURN t; END $$""")
    dump = run("pg_dump", *demo.at("n1"), "dumped")
    loaded = run("psql", "-X", "-v", "ON_ERROR_STOP=1", *demo.at("n1"), "restored", stdin=dump.out)
    claim(dump.code == 0 and loaded.code == 0 and "SCHEMA coterie" not in dump.out, "the dump is restored", dump, loaded)
    check = "SELECT (SELECT n FROM recent), (SELECT count(*) FROM whole), (TABLE total), records('named'), keys()"
    restored, shown = Sql(demo, dbname="restored"), "SELECT viewname, definition FROM pg_views WHERE schemaname = 'public' ORDER BY 1"
    restored.gives(check, [(2, 2, 3, 2, "ab")])
    restored.gives(shown, sql(shown))
    sql("""CREATE SCHEMA coterie; CREATE TABLE coterie.undelivered AS SELECT 'own' AS t; CREATE DOMAIN coterie.files AS text;
           CREATE FUNCTION coterie.topic(text) RETURNS text RETURN 'own'; CREATE FUNCTION coterie.other() RETURNS text RETURN 'own'""")
    sql.gives("SELECT coterie.topic('named'), coterie.other(), coterie.files('own'), t FROM coterie.undelivered", [("own",) * 4])
    sql.gives("SELECT count(*) FROM coterie.topic('named', partition => 0), coterie.topic_bytes('named')", [(4,)])
    sql.gives("SELECT count(*) FROM whole", [(2,)])


def view_row(demo, name, key):
    def read():
        done = demo.coterie("view", "get", name, key, "--after", "now")
        return done.code == 0 and json.loads(done.out)
    return wait_for(f"{name} has {key}", read, evidence=lambda: demo.coterie("view", "show", name))


def shown_view(demo, name):
    return json.loads(demo.admin_request("n1", f"/views/{name}"))["views"][0]


def a_view_stops_at_a_gap(demo):
    create(demo, "short")
    kcat(demo, "short", "-P", "-K", ":", stdin=numbered(0, 10))
    does(demo, "stream", "trim", "short", "--partition", 0, "--before", 4)
    does(demo, "view", "create", "kept", "--from", "streams", "--as", "SELECT count(*) AS n FROM short")
    does(demo, "view", "create", "each", "--from", "short", "--as", "SELECT key, headers FROM short WHERE value = '5'")
    does(demo, "view", "create", "fresh", "--from", "short", "--mode", "live", "--as", "SELECT count(*) AS n FROM short")
    claim(view_row(demo, "each", "0:5") == {"key": "k5", "headers": {}}, "a row without GROUP BY has its partition and offset as its key")
    claim(view_row(demo, "kept", "all") == {"n": 6}, "a view begins with the records that are left")
    does(demo, "stream", "trim", "short", "--partition", 0, "--before", "end")
    kcat(demo, "short", "-P", "-K", ":", stdin=numbered(10, 1))
    claim(view_row(demo, "kept", "all") == {"n": 7} and view_row(demo, "fresh", "all") == {"n": 1}, "only a live view forgets records")
    with demo.jobs_paused("kept"):
        kcat(demo, "short", "-P", "-K", ":", stdin=numbered(11, 5))
        does(demo, "stream", "trim", "short", "--partition", 0, "--before", 13)
        wait_for("the gap is shown", lambda: "offsets 11 to 12 of partition 0" in str(shown_view(demo, "kept")["stopped"]))
    late = demo.coterie("view", "get", "kept", "all", "--after", "now", "--wait", 1)
    claim(late.code != 0 and "view rebuild" in late.err, "a read that waits names the cause", late)
    does(demo, "view", "rebuild", "kept")
    claim(view_row(demo, "kept", "all") == {"n": 3}, "a rebuild begins with the remaining records")
    for words, cause in [(("--from", "streams", "--as", "SELECT count(*) FROM none"), "none"),
                         (("--from", "streams", "main", "--as", "SELECT count(*) FROM short"), "no other source"),
                         (("--from", "short", "--mode", "outbox", "--as", "SELECT key FROM short"), "outbox")]:
        done = demo.coterie("view", "create", "bad", *words)
        claim(done.code != 0 and cause in done.err, f"a view with {words} is refused", done)


def a_view_counts_each_record_once_through_crashes(demo):
    create(demo, "sales", partitions=3)
    kcat(demo, "sales", "-P", "-K", ":", stdin=numbered(0, 5000))
    does(demo, "view", "create", "sums", "--from", "sales", "--as",
         "SELECT key, count(*) AS n, sum(value::int) AS total, max(value::int) AS most FROM sales GROUP BY key")
    for index, node in enumerate(demo.nodes, 1):
        kcat(demo, "sales", "-P", "-K", ":", "-X", "enable.idempotence=true", stdin=numbered(index * 5000, 5000))
        does(demo, "fault", "kill", node)
        does(demo, "fault", "restart", node)
        wait_for(f"{node} is back", lambda node=node: demo.ready(node))
    wait_for("a partition is added", lambda: broker(demo).ask("CreatePartitions", topics=[{"name": "sales", "count": 4}])["results"][0][
        "error_code"] in ("NONE", "INVALID_PARTITIONS"))
    append(demo, "sales", [(NOON_MS, b"k1", b"20000")], partition=3)
    for key in range(7):
        values = range(key, 20_001, 7)
        row = view_row(demo, "sums", f"k{key}")
        claim(row == {"key": f"k{key}", "n": len(values), "total": sum(values), "most": max(values)}, "the view has each record once", row)


def grants_and_acls_decide(demo):
    for topic in ("shop.orders", "secret", "by_acl"):
        create(demo, topic)
        kcat(demo, topic, "-P", "-X", "batch.num.messages=100", stdin=f"{'x' * 200}\n" * 3000)
    root = enable_authentication(demo, "alice")
    root("""CREATE ROLE readers; CREATE VIEW exposed AS SELECT FROM coterie.topic('secret'); GRANT SELECT ON exposed TO alice;
            CREATE FUNCTION counted() RETURNS bigint SECURITY DEFINER RETURN (SELECT count(*) FROM coterie.topic('secret'));
            ALTER FUNCTION counted OWNER TO readers; GRANT CONNECT ON DATABASE postgres TO alice""")
    does(demo, "user", "grant", "alice", "read", "streams", "--prefix", "shop.")
    does(demo, "user", "grant", "alice", "write", "streams", "--prefix", "secret")
    acl = {"resource_type": 2, "resource_name": "by_acl", "principal": "User:alice", "host": "*", "operation": 3, "permission_type": 3}
    claim(broker(demo, ("root", "root")).ask("CreateAcls", creations=[acl])["results"][0]["error_code"] == "NONE", "the ACL is created")
    alice = Sql(demo, user="alice")
    for topic in ("shop.orders", "by_acl"):
        alice.gives(f"SELECT count(*) FROM coterie.topic('{topic}')", [(3000,)])
    for text in ("SELECT FROM coterie.topic('secret')", "SELECT FROM coterie.topic('missing')", "TABLE exposed", "SELECT counted()"):
        alice.fails(text, "42501", "permission denied for topic")
    does(demo, "role", "grant", "readers", "read", "streams", "--prefix", "secret")
    alice.gives("SELECT counted()", [(3000,)])
    alice("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT value FROM coterie.topic('shop.orders'); FETCH 1 FROM c")
    does(demo, "user", "revoke", "alice", "read", "streams", "--prefix", "shop.")
    alice.fails("MOVE ALL IN c", "42501")


def on_three_nodes():
    with SqlCluster(nodes=3, stable_leaders=True) as demo:
        for test in (a_scan_gives_what_kcat_reads, since_selects_by_the_time_of_each_record, only_committed_records_count,
                     bytes_and_bad_calls, a_statement_keeps_its_bounds_or_fails, definitions_are_dumped_and_a_users_schema_wins,
                     a_subquery_reads_its_topic_once, a_call_that_consumes_runs_once, a_view_stops_at_a_gap, grants_and_acls_decide):
            test(demo)


def with_crashes():
    with SqlCluster(nodes=3) as demo:
        await_version_12(demo)
        a_view_counts_each_record_once_through_crashes(demo)


def a_large_topic_streams():
    with small_node() as demo:
        create(demo, "large", partitions=2)
        draw, sql = random.Random(2), Sql(demo)
        piece = "".join(f"{draw.randbytes(511).hex()}.\n" for _ in range(16 << 10))
        for index in range(LARGE_BYTES // len(piece)):
            kcat(demo, "large", "-P", "-p", index % 2, stdin=piece)
        count = LARGE_BYTES // 1024
        stays_within_memory(demo, "a scan", lambda: sql.gives("SELECT count(*), sum(length(value)) FROM coterie.topic('large')",
                                                              [(count, count * 1023)]))
        # A scan that reached this record would fail.
        append(demo, "large", [(NOON_MS, None, b"\xff")])
        sql.gives("SELECT record_offset FROM coterie.topic('large') LIMIT 2", [(0,), (1,)])


def a_compressed_batch_counts_in_the_budget():
    with small_node() as demo:
        await_version_12(demo)
        create(demo, "packed")
        count, reserved = 30_000, 'coterie_memory_reserved_bytes{consumer="sql"}'
        append(demo, "packed", [(NOON_MS, None, b"%1000d" % n) for n in range(count)], codec="gzip")
        holder, other, total = Sql(demo), Sql(demo), "SELECT count(*) AS n, sum(value::int) AS total FROM "
        holder("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT value::int FROM coterie.topic('packed'); FETCH 1 FROM c")
        claim(metric(demo, reserved) >= count * 1000, "the inflated batch is charged", metric(demo, reserved))
        for call in ("topic('packed')", "consume('packed', 'g')"):
            other.fails(total + f"coterie.{call}", "53200")
        holder.gives("FETCH ALL FROM c", [(n,) for n in range(1, count)])
        holder("COMMIT")
        other.gives(total + "coterie.topic('packed', record_offset => 12345)", [(count - 12345, sum(range(12345, count)))])
        other.gives(total + "coterie.consume('packed', 'g')", [(100, sum(range(100)))])
        does(demo, "view", "create", "unpacked", "--from", "packed", "--as", total + "packed")
        claim(view_row(demo, "unpacked", "all") == {"n": count, "total": sum(range(count))}, "a view reads the batch in several pages")


if __name__ == "__main__":
    main(on_three_nodes, with_crashes, a_large_topic_streams, a_compressed_batch_counts_in_the_budget)
