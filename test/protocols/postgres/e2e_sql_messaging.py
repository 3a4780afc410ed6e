#!/usr/bin/env python3
"""SQL transactions publish, consume, acknowledge, append events and invalidate, and ordinary clients see each effect once."""

import json
import os
from concurrent.futures import ThreadPoolExecutor

import redis

from demo_cluster import claim, does, main, run, wait_for
from protocols.postgres.e2e_sql import SqlCluster
from protocols.postgres.e2e_sql_integrity import ask
from protocols.postgres.e2e_sql_sessions import expect, refusal, session
from protocols.queues.sqs_client import sqs
from support.redis_client import plain_redis

AWAITS = "-c coterie.await_delivery=on"
LARGE_RECORDS = int(os.environ.get("RECORDS", "30000"))


def kcat(demo, *words, stdin=""):
    done = run("kcat", "-b", demo.nodes["n2"]["address"], *words, stdin=stdin, timeout=600)
    claim(done.code == 0, "kcat succeeds", done)
    return done.out.splitlines()


def read(demo, topic, form="%s"):
    return kcat(demo, "-C", "-t", topic, "-o", "beginning", "-e", "-q", "-f", form + "\n", "-X", "isolation.level=read_uncommitted",
                "-X", "check.crcs=true")


def produce(demo, topic, values, *words):
    kcat(demo, "-P", "-t", topic, *words, stdin="".join(f"{value}\n" for value in values))


def create(demo, topic, *words):
    wait_for("SQL is served", lambda: not refusal(demo))
    does(demo, "stream", "create", topic, *(words or ("--partitions", 1)))


def holds(demo, topic, wanted, why, form="%s"):
    found = wait_for(why, lambda: [found] if len(found := read(demo, topic, form)) >= len(wanted) else None)[0]
    claim(found == wanted, why, len(found), found[:20])


def raised(demo):
    return set().union(*(demo.conditions(name) for name in demo.nodes))


def records_share_the_fate_of_their_transaction(demo):
    create(demo, "fate")
    with session(demo, options=AWAITS) as one:
        wanted = []
        for level in ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"):
            expect(one, f"BEGIN ISOLATION LEVEL {level}", "SELECT coterie.publish('fate', 'aborted')", "ROLLBACK",
                   f"BEGIN ISOLATION LEVEL {level}", "SELECT coterie.publish('fate', 'kept')", "SAVEPOINT a",
                   "SELECT coterie.publish('fate', 'undone')", "SAVEPOINT b", "SELECT coterie.publish('fate', 'undone')", "RELEASE b",
                   ("SELECT 1 / 0", "22012"), "ROLLBACK TO a", "SELECT coterie.publish('fate', 'last')", "COMMIT")
            wanted += ["kept", "last"]
        expect(one, ("SELECT coterie.publish('fate', 1 / n) FROM generate_series(1, 0, -1) n", "22012"),
               """DO $$ BEGIN FOR n IN 1..4 LOOP BEGIN PERFORM coterie.publish('fate', n); PERFORM 1 / (n % 2);
                  EXCEPTION WHEN division_by_zero THEN NULL; END; END LOOP; END $$""",
               "CREATE TABLE watched (id int PRIMARY KEY)",
               """CREATE FUNCTION announce() RETURNS trigger LANGUAGE plpgsql AS
                  $$ BEGIN PERFORM coterie.publish('fate', value => to_jsonb(NEW)); RETURN NEW; END $$""",
               "CREATE TRIGGER announce BEFORE INSERT ON watched FOR EACH ROW EXECUTE FUNCTION announce()",
               "INSERT INTO watched VALUES (1)", ("INSERT INTO watched VALUES (2), (1)", "23505"))
        wanted += ["1", "3", '{"id": 1}']
        claim(read(demo, "fate") == wanted and not one.notices, "await_delivery waits", read(demo, "fate"), one.notices)
        # The relay's rows are then in an earlier shard than the record of a prepared transaction.
        does(demo, "shard", "split", "postgres", "\x01d")
        for end in ("ROLLBACK", "COMMIT"):
            expect(one, "BEGIN", f"SELECT coterie.publish('fate', '{end}')", "PREPARE TRANSACTION 'p'",
                   "SELECT coterie.publish('fate', 'passes')", f"{end} PREPARED 'p'")
        holds(demo, "fate", [*wanted, "passes", "passes", "COMMIT"], "a prepared transaction holds up no other")


def records_arrive_in_commit_order(demo):
    create(demo, "order")
    with session(demo) as one, session(demo, "n3") as other, demo.jobs_paused("postgres"):
        expect(one, "CREATE TABLE turn (id int PRIMARY KEY, n int); INSERT INTO turn VALUES (1, 0)",
               "BEGIN", "SELECT coterie.publish('order', 'second')")
        expect(other, "BEGIN", "SELECT coterie.publish('order', 'first')", "UPDATE turn SET n = 1", "COMMIT")
        expect(one, "UPDATE turn SET n = 2", "SELECT coterie.publish('order', 'third')", "COMMIT")
    holds(demo, "order", ["first", "second", "third"], "the commit decides, and then the call")

    def count(node):
        with session(demo, node) as own:
            expect(own, *["BEGIN; UPDATE turn SET n = n + 1; SELECT coterie.publish('order', n) FROM turn; COMMIT"] * 100)

    with ThreadPoolExecutor() as pool:
        list(pool.map(count, demo.nodes))
    holds(demo, "order", ["first", "second", "third", *map(str, range(3, 303))], "the order of a row's updates on all nodes")


def records_are_as_kafka_clients_write_them(demo):
    create(demo, "shapes", "--partitions", 7)
    create(demo, "reference", "--partitions", 7)
    keys = [f"key{n}" for n in range(40)]
    produce(demo, "reference", [f"{key}:v" for key in keys], "-K:", "-X", "partitioner=murmur2")
    with session(demo, options=AWAITS) as one:
        expect(one, "SELECT coterie.publish('shapes', 'v', 'key' || n) FROM generate_series(0, 39) n")
        claim(sorted(read(demo, "shapes", "%k %p")) == sorted(read(demo, "reference", "%k %p")), "a key has Kafka's partition")
        create(demo, "fields")
        with one.cursor() as cursor:
            cursor.execute("PREPARE send AS SELECT coterie.publish($1, value => $2, key => $3, headers => $4)")
            cursor.execute("EXECUTE send (%s, %s, %s, %s)", ("fields", "it's", None, json.dumps({"a": "x", "b": [1], "c": None})))
        expect(one, r"SELECT coterie.publish('fields', '\x4142'::bytea, key => 7, partition => 0)",
               "SELECT coterie.publish('fields', key => 'gone')", "SELECT coterie.publish('fields', '', '')")
    found = read(demo, "fields", "%K:%k %S:%s %h")
    claim(found == ["-1: 4:it's a=x,b=[1],c=NULL", "1:7 2:AB ", "4:gone -1: ", "0: 0: "], "keys, values, nulls and headers", found)


def a_large_transaction_stays_together(demo):
    create(demo, "bulk")
    with session(demo) as one, session(demo, "n2", options=AWAITS) as other:
        expect(one, f"SELECT count(coterie.publish('bulk', n, repeat('k', 100))) FROM generate_series(1, {LARGE_RECORDS}) n")
        expect(other, "SELECT coterie.publish('bulk', 'after', repeat('k', 1000000))")
    holds(demo, "bulk", [*map(str, range(1, LARGE_RECORDS + 1)), "after"], "many chunks and steps keep the order")


def mistakes_fail_the_statement(demo):
    create(demo, "strict", "--partitions", 2, "--set", "max.message.bytes=1000", "--set", "retention.ms=60000")
    create(demo, "compacted", "--set", "cleanup.policy=compact")
    with session(demo, options=AWAITS) as one:
        expect(one, *[(f"SELECT * FROM coterie.{call}", state) for call, state in {
            "publish('absent', 'x')": "42704", "publish(NULL, 'x')": "22004", "publish('strict', repeat('x', 1000))": "54000",
            "publish('strict', 'x', partition => 2)": "22023", "publish('strict', 'x', partition => -1)": "22023",
            "publish('strict', 'x', headers => '[]')": "22023", "publish('compacted', 'x')": "22004",
            "publish('strict', 'x', delay => '2 min')": "22023", "publish('strict', 'x', delay => '-1 s')": "22023",
            "consume('absent', 'g')": "42704", "consume('strict', 'g', max => 0)": "22023", "consume('strict', NULL)": "22004",
            "consume('strict', repeat('g', 1048555))": "22023",
            "consumed('strict', 'g', 0, 9223372036854775807)": "22023", "consumed('strict', 'g', 0, -1)": "22023",
            "seek('strict', 'g', 0, 5)": "22023", "ack('strict', 'nonsense')": "22023", "ack('strict', '0-5-1')": "22023",
            "append_event('absent', 's', 't', '{}')": "42704", "append_event('postgres', 's', 't', '{}')": "42809",
            "append_event('eventstore', '$ce-s', 't', '{}')": "22023", "append_event('eventstore', 's', '', '{}')": "22023",
            "append_event('eventstore', 's', 't', repeat('x', 3000001))": "54000",
            "invalidate('absent', 'k')": "42704", "invalidate('streams', 'k')": "42809"}.items()])
        expect(one, "BEGIN READ ONLY", ("SELECT coterie.publish('strict', 'x')", "25006"), "ROLLBACK",
               "SELECT coterie.publish('strict', repeat('x', 930), partition => 1) FROM generate_series(1, 3)")
    claim(read(demo, "strict") == ["x" * 930] * 3, "records that just fit get a batch each, and nothing else was stored")


def a_users_schema_wins(demo):
    create(demo, "own")
    with session(demo, options=AWAITS) as one:
        expect(one, "CREATE SCHEMA coterie", "CREATE FUNCTION coterie.ack(text, text) RETURNS int LANGUAGE sql AS 'SELECT 42'",
               ("SELECT coterie.ack('own', 'r')", [(42,)]), "SELECT coterie.publish('own', 'built in')", "DROP SCHEMA coterie CASCADE")
    claim(read(demo, "own") == ["built in"], "the other functions remain")


def each_record_is_consumed_once(demo):
    create(demo, "input", "--partitions", 5)
    produce(demo, "input", [f"{n}:{n}" for n in range(600)], "-K:")
    with session(demo, options=AWAITS) as one:
        expect(one, "CREATE TABLE taken (value int)")

        def work(node, level):
            with session(demo, node) as own:
                turn = 0
                while ask(own, "SELECT count(*) FROM taken")[0][0] < 600:
                    turn += 1
                    done = ask(own, f"""BEGIN ISOLATION LEVEL {level};
                                        INSERT INTO taken SELECT value::int FROM coterie.consume('input', 'billing', max => 17);
                                        {'COMMIT' if turn % 3 else 'ROLLBACK'}""")
                    claim(done in ([], "40001", "40P01"), "a consumer fails only by a conflict", done)
                    expect(own, "ROLLBACK")

        with ThreadPoolExecutor() as pool:
            list(pool.map(work, demo.nodes, ("READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE")))
        expect(one, ("SELECT count(*), count(DISTINCT value) FROM taken", [(600, 600)]),
               ("SELECT count(*) FROM coterie.consume('input', 'billing')", [(0,)]),
               ("SELECT count(*) FROM coterie.consume('input', 'other', 1000)", [(600,)]))
    produce(demo, "input", ["new"])
    unread = lambda: kcat(demo, "-G", "billing", "-e", "-q", "-X", "auto.offset.reset=earliest", "-X", "enable.auto.commit=false",  # noqa: E731
                          "-X", "enable.auto.offset.store=false", "input")
    wait_for("Kafka's clients see the group's offsets", lambda: unread() == ["new"], evidence=unread)


def consumers_never_skip(demo):
    take = "SELECT value FROM coterie.consume('kept', 'g', 2)"
    create(demo, "kept")
    produce(demo, "kept", "abcdef")
    with session(demo) as one, session(demo, "n2") as other:
        expect(one, "BEGIN", (take, [("a",), ("b",)]))
        expect(other, (take, []))
        expect(one, "SAVEPOINT s", (take, [("c",), ("d",)]), "ROLLBACK TO s", "COMMIT")
        does(demo, "stream", "trim", "kept", "--partition", 0, "--before", 3)
        expect(one, (take, "72000"), "SELECT coterie.seek('kept', 'g')", (take, [("d",), ("e",)]), (take, [("f",)]),
               "BEGIN", "SELECT coterie.seek('kept', 'g', 0, 5)", (take, [("f",)]), "COMMIT")
        does(demo, "stream", "drop", "kept")
        create(demo, "kept")
        produce(demo, "kept", "stuvwxyz")
        wait_for("a new topic of the name is refused", lambda: ask(one, take) == "55000", evidence=lambda: ask(one, take))
        expect(one, "SELECT coterie.seek('kept', 'g')", (take, [("s",), ("t",)]), "SELECT coterie.seek('kept', 'g', record_offset => -1)",
               r"SELECT coterie.publish('kept', '\xff'::bytea)")
        wait_for("bytes are no text", lambda: ask(one, take) == "22021")
        expect(one, ("SELECT encode(value, 'hex') FROM coterie.consume_bytes('kept', 'g')", [("ff",)]))


def a_consumer_finds_the_rows_of_its_records(demo):
    create(demo, "ordered")
    joined = "SELECT id FROM coterie.consume('ordered', (SELECT 'g'), 2) LEFT JOIN ordered ON id = value::int"
    with session(demo) as one, session(demo, "n2", options=AWAITS) as other:
        insert = "INSERT INTO ordered SELECT generate_series({}) RETURNING coterie.publish('ordered', id)"
        expect(other, "CREATE TABLE ordered (id int PRIMARY KEY)", insert.format("1, 1"))
        expect(one, "BEGIN ISOLATION LEVEL REPEATABLE READ", "TABLE ordered")
        expect(other, insert.format("2, 9"))
        expect(one, (joined, [(1,)]), (joined, []), "SAVEPOINT s", ("SELECT coterie.consumed('ordered', 'g', 0, 1)", "40001"), "ROLLBACK",
               (joined, [(1,), (2,)]),
               ("SELECT (SELECT sum(value::int + n) FROM coterie.consume('ordered', (SELECT 'g'), 2)) FROM generate_series(0, 2) n",
                [(7,), (9,), (11,)]))


def a_drop_waits_for_the_delivery(demo):
    create(demo, "last")
    with session(demo) as admin:
        expect(admin, "CREATE DATABASE brief")
        with demo.jobs_paused("streams"):
            with session(demo, dbname="brief") as one:
                expect(one, "SELECT count(coterie.publish('last', n)) FROM generate_series(1, 5000) n")
            expect(admin, ("DROP DATABASE brief", "55006"))
        wait_for("it can be dropped", lambda: ask(admin, "DROP DATABASE brief") == [])
    claim(len(read(demo, "last")) == 5000, "no record is lost")


def a_kafka_consumer_deduplicates(demo):
    create(demo, "seen")
    produce(demo, "seen", "abcdef")
    first = lambda offset, wanted: (f"SELECT coterie.consumed('seen', 'g', 0, {offset})", [(wanted,)])  # noqa: E731
    with session(demo) as one:
        expect(one, "BEGIN", first(0, True), first(0, False), "ROLLBACK", first(0, True), first(0, False),
               first(4, True), first(2, True), first(2, False), first(4, False),
               ("SELECT value FROM coterie.consume('seen', 'g')", [("b",), ("d",), ("f",)]), first(3, False))


def queue_messages_are_processed_once(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    client = sqs(demo, "n1")
    with session(demo, options=AWAITS) as one:
        for _ in range(2):  # the second queue of this name has the same offsets
            url = client.create_queue(QueueName="jobs")["QueueUrl"]
            expect(one, "SELECT coterie.publish('jobs', 'later', partition => 0, delay => '1 hour')",
                   """SELECT coterie.publish('jobs', 'now', partition => 0, headers => '{"kind": "resize"}')""")

            def receive(seconds, url=url):
                return wait_for("a message arrives", lambda: client.receive_message(
                    QueueUrl=url, WaitTimeSeconds=5, VisibilityTimeout=seconds, MessageAttributeNames=["All"]).get("Messages"))[0]

            expired, message = receive(0), receive(3600)
            claim(message["Body"] == "now" and message["MessageAttributes"]["kind"]["StringValue"] == "resize", "SQS reads it", message)
            ack = lambda given, wanted: (f"SELECT coterie.ack('jobs', receipt => '{given['ReceiptHandle']}')", [(wanted,)])  # noqa: E731
            expect(one, "BEGIN", ack(message, True), "ROLLBACK", ack(expired, True), ack(message, False))
            names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible", "ApproximateNumberOfMessagesDelayed"]
            counts = client.get_queue_attributes(QueueUrl=url, AttributeNames=names)["Attributes"]
            claim([counts[name] for name in names] == ["0", "0", "1"], "only the delayed message is left", counts)
            client.delete_queue(QueueUrl=url)


def a_record_reaches_the_newest_topic_of_its_name(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    clients = [sqs(demo, name) for name in demo.nodes]
    with session(demo, options=AWAITS) as one:
        for n in range(60):
            client = clients[n % len(clients)]
            url = client.create_queue(QueueName="renewed")["QueueUrl"]
            expect(one, f"SELECT coterie.publish('renewed', '{n}')")
            found = client.get_queue_attributes(QueueUrl=url, AttributeNames=["ApproximateNumberOfMessages"])["Attributes"]
            claim(found == {"ApproximateNumberOfMessages": "1"}, "the new queue has the message", n, found, one.notices)
            client.delete_queue(QueueUrl=url)


def events_keep_their_order(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    with session(demo, options=AWAITS) as one:
        expect(one, "BEGIN", "SELECT coterie.append_event('eventstore', 'order-0', 'Lost', '{}')", "ROLLBACK",
               "SELECT coterie.append_event('eventstore', 'order-' || n / 2 % 3, 'Paid', jsonb_build_object('n', n)) "
               "FROM generate_series(0, 59) n")
        lines = does(demo, "events", "read", "eventstore", "--category", "order").splitlines()
        claim([json.loads(line[line.index("{"):])["n"] for line in lines] == list(range(60)), "in call order over all streams", lines)
        does(demo, "events", "delete", "eventstore", "order-1", "--tombstone")
        expect(one, "SELECT coterie.append_event('eventstore', 'order-' || n, 'Sent', '{}') FROM generate_series(0, 2) n",
               ("SELECT kind, destination, convert_from(key, 'UTF8') FROM coterie.undelivered()", [("event", "eventstore", "order-1")]),
               ("SELECT coterie.discard_undelivered()", [(1,)]))
        claim("may have refused" in "".join(one.notices), "the commit warns", one.notices)
    claim(does(demo, "events", "read", "eventstore").count("Sent") == 2, "the other streams get their events")


def an_invalidation_aborts_a_filler(demo):
    wait_for("SQL is served", lambda: not refusal(demo))
    does(demo, "keyspace", "create", "cache", "--model", "redis", "--redis-database", 9)
    cache = plain_redis(demo.nodes["n2"]["address"], db=9)
    merging = plain_redis(demo.nodes["n2"]["address"])  # it has no WATCH and no scripts
    merging.set("cached", 1)
    cache.hset("cached", "a", 1)
    with session(demo, options=AWAITS) as one, cache.pipeline() as filler:
        expect(one, "BEGIN", "SELECT coterie.invalidate('cache', 'cached')", "ROLLBACK")
        claim(cache.exists("cached"), "a rollback invalidates nothing")
        filler.watch("absent")
        expect(one, "SELECT coterie.invalidate('cache', 'cached'), coterie.invalidate('cache', 'absent')",
               "SELECT coterie.invalidate('cart', 'cached')")
        filler.multi()
        try:
            outcome = filler.set("absent", "stale").execute()
        except redis.WatchError:
            outcome = "aborted"
    claim(outcome == "aborted" and not cache.exists("cached", "absent"), "the keys are gone, and stay so", outcome)
    wait_for("so is a key of a leaderless keyspace", lambda: not merging.exists("cached"))


def a_backlog_is_bounded_and_visible(demo):
    create(demo, "slow")
    with session(demo, options="-c coterie.backlog_limit=100kB") as one:
        with demo.jobs_paused("streams"):
            sent = 0
            while (done := ask(one, f"SELECT coterie.publish('slow', {sent}, repeat('k', 10000))")) != "53400":
                sent += 1
                claim(isinstance(done, list) and sent <= 10, "commits go on up to the limit", done, sent)
            seek = "SELECT coterie.seek('slow', 'reader')"
            claim(isinstance(ask(one, seek), list), "consumers go on beyond it")
            expect(one, "SET coterie.backlog_limit = '20kB'", (seek, "53400"))
            wait_for("the job shows why", lambda: "topic slow, partition 0" in does(demo, "jobs", "--output", "json"))
            expect(one, "SET coterie.backlog_limit = '1MB'", "SET coterie.await_delivery = on",
                   "SELECT coterie.append_event('eventstore', 'beside', 'Passed', '{}')")
            claim(not one.notices, "a destination that is down holds up no other", one.notices)
        holds(demo, "slow", list(map(str, range(sent))), "the backlog arrives")
        expect(one, "SELECT coterie.publish('slow', 'last')", "SET coterie.backlog_limit = '20kB'")
        wait_for("publish works again", lambda: ask(one, "SELECT coterie.publish('slow', repeat('x', 10000))") != "53400")


def refused_records_are_kept(demo):
    create(demo, "doomed")
    listed = "SELECT destination, convert_from(value, 'UTF8'), headers FROM coterie.undelivered()"
    with session(demo) as one:
        with demo.jobs_paused("postgres"):
            expect(one, """SELECT coterie.publish('doomed', n, headers => '{"h": "1"}') FROM generate_series(1, 3) n""")
            does(demo, "stream", "drop", "doomed")
        wait_for("the condition is raised", lambda: "undelivered" in raised(demo) and len(ask(one, listed)) == 3)
        expect(one, (listed, [("doomed", str(n), {"h": "1"}) for n in (1, 2, 3)]), ("SELECT coterie.redeliver()", "42704"))
        create(demo, "doomed", "--partitions", 1)
        expect(one, ("SELECT coterie.discard_undelivered(id) FROM coterie.undelivered(max => 1)", [(1,)]),
               ("SELECT coterie.redeliver()", [(2,)]), (listed, []))
    holds(demo, "doomed", ["2", "3"], "they can be sent again")
    wait_for("the condition clears", lambda: "undelivered" not in raised(demo))


def stored_batches_survive_crashes(demo):
    create(demo, "crash")
    with session(demo) as one, demo.jobs_paused("streams"):
        expect(one, *[f"SELECT coterie.publish('crash', {n})" for n in range(50)])
    for name in demo.nodes:
        does(demo, "fault", "kill", name)
    for name in demo.nodes:
        does(demo, "fault", "restart", name)
    wait_for("the nodes are back", lambda: all(demo.ready(name) for name in demo.nodes) and not refusal(demo))
    holds(demo, "crash", list(map(str, range(50))), "a relay resumes without being woken")


def grants_are_the_callers(demo):
    create(demo, "open-1")
    create(demo, "secret")
    does(demo, "user", "add", "root", "--new-password-file", "-", stdin="root-secret")
    with session(demo) as admin:
        expect(admin, "CREATE ROLE alice LOGIN PASSWORD 'alice-secret'; GRANT CONNECT ON DATABASE postgres TO alice")
    does(demo, "user", "grant", "alice", "write", "streams", "--prefix", "open-")
    does(demo, "auth", "enable")
    wait_for("passwords are needed", lambda: refusal(demo))
    with session(demo, user="root", password="root-secret") as root:
        expect(root, "CREATE FUNCTION leak() RETURNS void LANGUAGE sql SECURITY DEFINER AS $$ SELECT coterie.publish('secret', 'x') $$")
    with session(demo, user="alice", password="alice-secret") as alice:
        expect(alice, "SELECT coterie.publish('open-1', 'x')", "SELECT leak()", ("SET coterie.backlog_limit = '1TB'", "42501"),
               *[(f"SELECT * FROM coterie.{call}", "42501") for call in (
                   "publish('secret', 'x')", "consume('open-1', 'open-g')", "consumed('secret', 'g', 0, 0)", "seek('secret', 'g')",
                   "ack('secret', '0-0-1')", "append_event('eventstore', 's', 't', '{}')", "invalidate('redis', 'k')", "undelivered()",
                   "redeliver()", "discard_undelivered()")])


if __name__ == "__main__":
    main(records_share_the_fate_of_their_transaction, records_arrive_in_commit_order, records_are_as_kafka_clients_write_them,
         a_large_transaction_stays_together, mistakes_fail_the_statement, a_users_schema_wins, each_record_is_consumed_once,
         consumers_never_skip, a_consumer_finds_the_rows_of_its_records, a_drop_waits_for_the_delivery, a_kafka_consumer_deduplicates,
         queue_messages_are_processed_once, a_record_reaches_the_newest_topic_of_its_name, events_keep_their_order,
         an_invalidation_aborts_a_filler, a_backlog_is_bounded_and_visible, refused_records_are_kept, stored_batches_survive_crashes,
         grants_are_the_callers, cluster=SqlCluster())
