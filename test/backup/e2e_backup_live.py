#!/usr/bin/env python3
"""Restores into a running cluster: background work waits for them, one bucket or table comes back alone, and access keys stay."""

import base64
import contextlib
import datetime
import json
import os
import subprocess
import sys
import urllib.request

from demo_cluster import BINARY, NETWORK, DemoCluster, claim, does, main, run, shared_cluster, wait_for
from protocols.files.files_support import MIB, code_of, connect, keys_of, noise, read, send
from software import fetched

fetched(["python"], BINARY.parent / "cql_clients")
sys.path.insert(0, str(BINARY.parent / "cql_clients/python/lib"))

from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile  # noqa: E402
from cassandra.query import tuple_factory  # noqa: E402

HOST = f"{NETWORK}.1"
QUICK_FILES = {"COTERIE_CHUNK_REPAIR_DELAY": "1s", "COTERIE_CHUNK_DELETE_DELAY": "1s"}
OBJECTS = {"empty": b"", "small": b"tiny", "a/inline": noise(20_000), "a/b/chunked": noise(MIB + 5)}


def psql(text, database="postgres"):
    return run("psql", "-X", "-qAt", "-v", "ON_ERROR_STOP=1", "-h", HOST, "-U", "postgres", "-f", "-", database, stdin=text)


def sql(text, database="postgres"):
    done = psql(text, database)
    claim(done.code == 0, text, done)
    return done.out.strip()


def refused(demo, code, text, *words):
    done = demo.coterie("backup", "restore", *words)
    claim(done.code == code and text in done.err, f"restore {' '.join(map(str, words))} is refused with: {text}", done)


SHOP = """
CREATE TYPE mood AS ENUM ('sad', 'fine');
CREATE EXTENSION "uuid-ossp";
CREATE TABLE customer (id int PRIMARY KEY);
CREATE TABLE item (id serial PRIMARY KEY, name text UNIQUE, gone int, size int CHECK (size >= 0),
                   token uuid NOT NULL DEFAULT uuid_generate_v4(), moods mood[] DEFAULT '{sad}',
                   mood mood DEFAULT 'fine', parent int REFERENCES item, number int GENERATED ALWAYS AS IDENTITY, body text);
CREATE INDEX item_doubled ON item ((size * 2));
INSERT INTO item (name, size) SELECT 'n' || n, n FROM generate_series(1, 1500) n;
ALTER TABLE item DROP COLUMN gone;
UPDATE item SET body = repeat('xy', 700000), parent = 1 WHERE id = 7;
CREATE TABLE purchase (customer int REFERENCES customer, cents int);
CREATE VIEW cheap AS SELECT * FROM purchase WHERE cents < 5;
INSERT INTO customer VALUES (1), (2);
INSERT INTO purchase VALUES (1, 10), (2, 20), (2, 20);
"""
CONTENT = """SELECT count(*), md5(string_agg(concat_ws(',', id, name, size, token, moods, mood, parent, number, body), ';' ORDER BY id))
             FROM {}"""


def check_items(table, content):
    claim(sql(CONTENT.format(table), "shop") == content, f"{table} has the rows")
    found = sql(f"SELECT id FROM {table} WHERE name = 'n77'; SELECT id FROM {table} WHERE size * 2 = 18", "shop")
    claim(found == "77\n9", "its indexes find them", found)
    added = sql(f"INSERT INTO {table} (name) VALUES ('new') RETURNING id > 1500, number > 1500, mood, moods", "shop")
    claim(added == "t|t|fine|{sad}", "its sequences and defaults work", added)
    for values, error in (("'n1', 1, NULL", "unique"), ("'x', -1, NULL", "check"), ("'x', 1, 99999", "foreign key")):
        done = psql(f"INSERT INTO {table} (name, size, parent) VALUES ({values})", "shop")
        claim(f"violates {error}" in done.err, "its constraints hold", done)


def one_sql_table():
    with shared_cluster(1) as demo:
        wait_for("SQL is served", lambda: psql("SELECT 1").code == 0)
        sql("CREATE DATABASE shop")
        sql(SHOP, "shop")
        content = sql(CONTENT.format("item"), "shop")
        backup = demo.path / "shop", "--keyspace", "shop"
        does(demo, "backup", "create", *backup)
        sql("DELETE FROM item WHERE id > 10; DROP TABLE purchase CASCADE; INSERT INTO customer VALUES (3)", "shop")

        refused(demo, 4, "public.item exists", *backup, "--table", "item")
        refused(demo, 1, "has no table public.nothing", *backup, "--table", "nothing")
        refused(demo, 1, "is a view", *backup, "--table", "cheap")
        refused(demo, 1, "needs the schema old", *backup, "--table", "item", "--as", "old.item")
        refused(demo, 1, "--skip-foreign-keys", *backup, "--table", "purchase")
        refused(demo, 1, "cannot be combined", *backup, "--table", "item", "--replace")
        claim("1500 rows" in does(demo, "backup", "restore", *backup, "--table", "item", "--as", "copy"), "a copy is restored")
        check_items("copy", content)
        claim(sql("SELECT count(*) FROM item; SELECT count(*) FROM customer", "shop") == "10\n3", "other tables are as they were")
        sql("DROP TABLE item", "shop")
        sql("INSERT INTO copy (name) VALUES ('its own sequence'); UPDATE copy SET body = body || 'z' WHERE id = 7", "shop")

        said = does(demo, "backup", "restore", *backup, "--table", "purchase", "--skip-foreign-keys")
        sql(said[said.index("ALTER TABLE") :], "shop")
        claim("violates foreign key" in psql("INSERT INTO purchase VALUES (9, 1)", "shop").err, "the printed statement adds the key")
        claim(sql("SELECT sum(cents) FROM purchase", "shop") == "50", "a table without a primary key has its rows")

        sql("DROP DATABASE shop WITH (FORCE)")
        refused(demo, 7, "was created for this restore", *backup, "--table", "item")
        refused(demo, 1, "needs the function public.uuid_generate_v4", *backup, "--table", "item")
        sql('CREATE TABLE other (n serial); CREATE EXTENSION "uuid-ossp"', "shop")
        claim("Created the type public.mood" in does(demo, "backup", "restore", *backup, "--table", "item"), "its enum comes with it")
        check_items("item", content)
        sql("CREATE TYPE later AS ENUM ('a'); CREATE TABLE more (n serial PRIMARY KEY, l later); INSERT INTO more (l) VALUES ('a')", "shop")
        sql("DROP TABLE item; DROP TYPE mood; CREATE TYPE mood AS ENUM ('fine', 'sad')", "shop")
        refused(demo, 1, "whose values differ", *backup, "--table", "item")


def a_table_keeps_its_word_boundaries():
    with shared_cluster(1) as demo:
        wait_for("SQL is served", lambda: psql("SELECT 1").code == 0)
        sql("CREATE DATABASE words")
        sql(r"CREATE TABLE t AS SELECT s, to_tsvector('simple', s) AS v FROM (VALUES (U&'ab\+031350cd')) AS x (s)", "words")
        backup = demo.path / "words", "--keyspace", "words"
        does(demo, "backup", "create", *backup)
        report = does(demo, "backup", "restore", *backup, "--table", "t", "--as", "copy")
        sql("DROP DATABASE words WITH (FORCE)")
        does(demo, "backup", "restore", *backup, "--table", "t")
        claim(sql("SELECT v @@ plainto_tsquery('simple', s) FROM t", "words") == "t", "a search in a new database finds the row")
        claim("word boundaries" not in report, "a copy in the same database gives no warning", report)


PARTITIONED = """
CREATE TYPE zone AS ENUM ('east', 'west');
CREATE SCHEMA cold;
CREATE TABLE shop (id int PRIMARY KEY);
CREATE TABLE sale (id serial CHECK (id > 0), zone zone, shop int REFERENCES shop, prior int, place text, body text,
                   PRIMARY KEY (id, zone), FOREIGN KEY (prior, zone) REFERENCES sale) PARTITION BY LIST (zone);
CREATE TABLE sale_east PARTITION OF sale FOR VALUES IN ('east') PARTITION BY HASH (id);
CREATE TABLE sale_east_0 PARTITION OF sale_east FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE sale_east_1 PARTITION OF sale_east FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE TABLE cold.rest PARTITION OF sale DEFAULT;
CREATE INDEX sale_place ON sale (place);
CREATE FUNCTION locate() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.place := TG_TABLE_NAME; RETURN NEW; END';
CREATE TRIGGER locate BEFORE INSERT ON sale FOR EACH ROW EXECUTE FUNCTION locate();
INSERT INTO sale (zone) SELECT 'east' FROM generate_series(1, 20);
INSERT INTO sale (zone, body) VALUES ('west', repeat('xy', 700000))"""


def a_partitioned_table():
    def tree(text):
        return sql(text, "tree")

    def check(table, rest):
        claim(tree(rows.format(table)) == before, "it has all rows")
        claim(tree(f"SELECT id FROM {table} WHERE place = 'rest'") == "21", "its index finds them")
        claim(tree(f"SELECT count(*) FROM pg_partition_tree('{table}_place')") == "5", "the partitions' indexes are attached")
        added = tree(f"INSERT INTO {table} (zone, prior) VALUES ('west', 21) RETURNING id, place")
        claim(added == f"22|{rest}", "its sequence, bounds and trigger work", added)
        claim(tree(f"INSERT INTO cold.{rest} (zone) VALUES ('west') RETURNING id") == "23", "a partition shares the sequence")
        claim("duplicate key" in psql(f"INSERT INTO {table} VALUES (7, 'east')", "tree").err, "rows are in their partitions")
        claim("foreign key" in psql(f"DELETE FROM {table} WHERE id = 21", "tree").err, "its key to itself holds")

    with shared_cluster(1) as demo:
        wait_for("SQL is served", lambda: psql("SELECT 1").code == 0)
        sql("CREATE DATABASE tree")
        tree(PARTITIONED)
        rows = "SELECT id, zone, place, md5(body) FROM {} ORDER BY id"
        before = tree(rows.format("sale"))
        backup = demo.path / "tree", "--keyspace", "tree"
        does(demo, "backup", "create", *backup)
        restore = "backup", "restore", *backup, "--skip-foreign-keys", "--table"
        refused(demo, 1, "--skip-foreign-keys", *backup, "--table", "sale", "--as", "again")
        report = does(demo, *restore, "sale", "--as", "again")
        claim("21 rows" in report and report.count("ALTER TABLE") == 1 and "public.again_east_0" in report, "it is reported", report)
        check("again", "rest1")
        check("sale", "rest")

        tree("DROP TABLE sale, again; DROP TYPE zone")
        does(demo, *restore, "sale")
        check("sale", "rest")
        does(demo, *restore, "sale_east", "--as", "east")
        claim(tree("SELECT count(*) FROM east") == "20", "a subtree comes back alone")
        tree("DROP TRIGGER locate ON sale")
        claim(tree("SELECT count(*) FROM pg_trigger WHERE tgname = 'locate'") == "0", "copies of a trigger go with it")


PROCEDURAL = """
CREATE DOMAIN amount AS int CHECK (VALUE > 0);
CREATE TYPE point2 AS (x int, y int);
CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.note := TG_TABLE_NAME; RETURN NEW; END';
CREATE TABLE guarded (id int PRIMARY KEY, n amount, at point2, note text);
CREATE TRIGGER stamp BEFORE INSERT ON guarded FOR EACH ROW WHEN (NEW.id > 1) EXECUTE FUNCTION stamp();
CREATE ROLE guarded_reader;
GRANT SELECT (id) ON guarded TO guarded_reader;
CREATE POLICY odd ON guarded USING (id % 2 = 1);
ALTER TABLE guarded ENABLE ROW LEVEL SECURITY;
INSERT INTO guarded VALUES (1, 1, '(1,2)'), (2, 2, '(3,4)');
CREATE TABLE part (id int PRIMARY KEY) PARTITION BY RANGE (id);
CREATE TABLE part_1 PARTITION OF part FOR VALUES FROM (0) TO (10);
INSERT INTO part VALUES (5)"""


def check_guarded(table, database):
    added = sql(f"INSERT INTO {table} VALUES (3, 3, '(5,6)') RETURNING note", database)
    claim(added == table, "its trigger fires", added)
    claim(sql(f"SELECT sum((at).y) FROM {table}", database) == "12", "its rows have their composite values")
    claim("violates check" in psql(f"INSERT INTO {table} VALUES (4, 0)", database).err, "its domain holds")
    seen = sql(f"SET ROLE guarded_reader; SELECT sum(id) FROM {table}", database)
    claim(seen == "4", "its policy and its column privilege hold", seen)


def tables_with_triggers_policies_and_partitions():
    with shared_cluster(1) as demo:
        wait_for("SQL is served", lambda: psql("SELECT 1").code == 0)
        sql("CREATE DATABASE rich")
        sql(PROCEDURAL, "rich")
        backup = demo.path / "rich", "--keyspace", "rich"
        does(demo, "backup", "create", *backup)
        does(demo, "backup", "restore", *backup, "--table", "guarded", "--as", "copy")
        check_guarded("copy", "rich")

        sql("DROP TABLE part_1", "rich")
        claim("not attached" in does(demo, "backup", "restore", *backup, "--table", "part_1"), "a partition comes back detached")
        attached = sql("ALTER TABLE part ATTACH PARTITION part_1 FOR VALUES FROM (0) TO (10); SELECT * FROM part", "rich")
        claim(attached == "5", "it can be attached again", attached)

        sql("DROP TABLE guarded, copy; DROP FUNCTION stamp", "rich")
        refused(demo, 1, "needs the function public.stamp", *backup, "--table", "guarded")
        sql("ALTER DOMAIN amount ADD CHECK (VALUE > 1)", "rich")
        refused(demo, 1, "needs the type public.amount", *backup, "--table", "guarded")

        does(demo, "backup", "restore", *backup, "--as", "rich_again")
        check_guarded("guarded", "rich_again")
        claim(sql("SELECT tableoid::regclass FROM part", "rich_again") == "part_1", "a whole database keeps its partitions")


def a_table_with_extensions_and_a_collation():
    with shared_cluster(1) as demo:
        wait_for("SQL is served", lambda: psql("SELECT 1").code == 0)
        sql("CREATE DATABASE addons")
        wait_for("the cluster is upgraded", lambda: psql("CREATE EXTENSION citext", "addons").code == 0)
        collation = "CREATE COLLATION local (provider = icu, locale = '{}')"
        sql(f"""CREATE EXTENSION hstore; {collation.format("sv")};
                CREATE TABLE person (name citext PRIMARY KEY, tags hstore[], main hstore CHECK (main ? 'a'),
                                     city text COLLATE local UNIQUE);
                CREATE INDEX ON person USING gin (main); INSERT INTO person VALUES ('Ann', '{{b=>2}}', 'a=>1', 'Åre')""", "addons")
        backup = demo.path / "addons", "--keyspace", "addons"
        does(demo, "backup", "create", *backup)
        sql("DROP TABLE person; DROP EXTENSION citext, hstore; DROP COLLATION local", "addons")
        refused(demo, 1, "needs the extension citext", *backup, "--table", "person")
        sql(f"CREATE EXTENSION hstore; CREATE EXTENSION citext; {collation.format('de')}", "addons")
        refused(demo, 1, "needs the collation public.local as it was", *backup, "--table", "person")
        sql(f"DROP COLLATION local; {collation.format('sv')}", "addons")
        does(demo, "backup", "restore", *backup, "--table", "person")
        does(demo, "backup", "restore", *backup, "--as", "addons_again")
        for database in ("addons", "addons_again"):
            found = sql("SELECT name, tags[1] -> 'b' FROM person WHERE name = 'ANN' AND main @> 'a=>1' AND city > 'Z'", database)
            claim(found == "Ann|2", "its values and comparisons are as they were", found)
            claim("violates check" in psql("INSERT INTO person VALUES ('Bob', NULL, '')", database).err, "its check holds")
            claim("depend on it" in psql("DROP COLLATION local", database).err, "it depends on the collation")


def an_unfinished_sql_table_is_invisible():
    with shared_cluster(1) as demo:
        sql("CREATE TABLE big AS SELECT n FROM generate_series(1, 3000) n")
        backup = demo.path / "big", "--keyspace", "postgres"
        does(demo, "backup", "create", *backup)
        sql("ALTER TABLE big RENAME TO was_big")
        before = records_of(demo, "postgres")
        with restoring(demo, *backup, "--table", "big", rate=100):
            wait_for("some rows are written", lambda: records_of(demo, "postgres") >= before + 1000)
            claim("does not exist" in psql("SELECT 1 FROM big").err, "no client sees them")
            sql("CREATE TABLE meanwhile AS SELECT 1 AS n")
        does(demo, "backup", "restore", *backup, "--table", "big")
        claim(sql("SELECT count(*) FROM big; SELECT count(*) FROM meanwhile") == "3000\n1", "a second attempt succeeds")


def one_cql_table():
    profile = ExecutionProfile(row_factory=tuple_factory, request_timeout=120)
    options = {"execution_profiles": {EXEC_PROFILE_DEFAULT: profile}, "connect_timeout": 60, "control_connection_timeout": 60}
    with shared_cluster(1) as demo, Cluster([HOST], **options) as cluster:
        execute = cluster.connect().execute
        execute("CREATE KEYSPACE app WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
        execute("CREATE TYPE app.point (x int, y int)")
        execute("CREATE TABLE app.visit (k int, c int, s int STATIC, at point, tags set<text>, brief int, PRIMARY KEY (k, c))")
        execute("CREATE INDEX ON app.visit (tags)")
        execute("CREATE TABLE app.hits (k int PRIMARY KEY, n counter)")
        for n in range(40):
            execute(f"INSERT INTO app.visit (k, c, s, at, tags) VALUES ({n % 8}, {n}, {n}, {{x: {n}, y: 0}}, {{'t{n % 5}'}})")
        execute("UPDATE app.hits SET n = n + 5 WHERE k = 1")
        execute("UPDATE app.visit USING TTL 3 SET brief = 1 WHERE k = 0 AND c = 0")
        backup = demo.path / "app", "--keyspace", "app"
        does(demo, "backup", "create", *backup)
        wait_for("one cell of a row expires", lambda: execute("SELECT brief FROM app.visit WHERE k = 0 AND c = 0").one() == (None,))

        def rows(table):
            select = f"SELECT k, c, s, at.x, tags, brief, writetime(s) FROM app.{table}"
            return list(execute(select)), list(execute(f"{select} WHERE tags CONTAINS 't3'"))

        content = rows("visit")
        execute("DELETE FROM app.visit WHERE k = 1")
        execute("UPDATE app.hits SET n = n + 1 WHERE k = 1")
        refused(demo, 4, "Table 'visit' exists", *backup, "--table", "visit")
        refused(demo, 1, "Tables: hits, visit.", *backup, "--table", "nothing")
        refused(demo, 1, "letters, digits and underscores", *backup, "--table", "visit", "--as", "a-b")
        does(demo, "backup", "restore", *backup, "--table", "visit", "--as", "copy")
        claim(rows("copy") == content and len(content[1]) == 8, "the copy has the rows, their timestamps and the index", rows("copy"))
        claim(len(rows("visit")[0]) == 35, "the table in use is as it was")
        does(demo, "backup", "restore", *backup, "--table", "hits", "--as", "old_hits")
        execute("UPDATE app.old_hits SET n = n + 10 WHERE k = 1")
        counts = [execute(f"SELECT n FROM app.{table}").one() for table in ("hits", "old_hits")]
        claim(counts == [(6,), (15,)], "counters go on independently", counts)

        execute("DROP TABLE app.visit")
        does(demo, "backup", "restore", *backup, "--table", "visit")
        claim(rows("visit") == content, "a dropped table comes back")
        execute("ALTER TYPE app.point ADD z int")
        refused(demo, 1, "type 'point'", *backup, "--table", "visit", "--as", "third")
        names = {name for (name,) in execute("SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'app'")}
        claim(names == {"visit", "copy", "hits", "old_hits"}, "no temporary table is left", names)
        execute("DROP KEYSPACE app")
        does(demo, "backup", "restore", *backup, "--table", "visit")
        claim(rows("visit") == content, "a dropped keyspace is created for it, with its type")
        does(demo, "backup", "restore", *backup, "--replace")
        claim(rows("visit") == content, "the expired cell does not fail the comparison of the whole keyspace either")


def content_of(s3, bucket):
    return {key: read(s3, bucket, key) for key in keys_of(s3, bucket)}


def one_bucket():
    with shared_cluster(1) as demo:
        s3 = connect(demo)
        does(demo, "fs", "mb", "flat")
        does(demo, "fs", "mb", "flat-other")
        does(demo, "fs", "mb", "tree", "--tree")
        s3.put_bucket_versioning(Bucket="flat", VersioningConfiguration={"Status": "Enabled"})
        old = s3.put_object(Bucket="flat", Key="small", Body=noise(70_000))["VersionId"]
        for bucket in ("flat", "tree"):
            for key, data in OBJECTS.items():
                s3.put_object(Bucket=bucket, Key=key, Body=data)
        s3.put_object(Bucket="flat-other", Key="k", Body=b"before")
        rule = {"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 3}}
        s3.put_bucket_lifecycle_configuration(Bucket="flat", LifecycleConfiguration={"Rules": [rule]})
        statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObjectAcl", "Resource": "arn:aws:s3:::flat/*"}
        s3.put_bucket_policy(Bucket="flat", Policy=json.dumps({"Statement": [statement]}))
        backup = demo.path / "files"
        does(demo, "backup", "create", backup, "--keyspace", "coterie-files")
        s3.put_object(Bucket="flat-other", Key="k", Body=b"after")

        refused(demo, 4, "Bucket 'flat' exists", backup, "--bucket", "flat")
        refused(demo, 1, "Buckets: flat, flat-other, tree.", backup, "--bucket", "nothing")
        refused(demo, 1, "host name", backup, "--bucket", "flat", "--as", "No_Name")
        does(demo, "backup", "restore", backup, "--bucket", "flat", "--as", "copy")
        claim(content_of(s3, "copy") == OBJECTS, "the copy has the objects")
        claim(read(s3, "copy", "small", VersionId=old) == noise(70_000), "and their old versions")
        claim(s3.get_bucket_lifecycle_configuration(Bucket="copy")["Rules"][0]["Expiration"] == {"Days": 3}, "and the rules")
        claim("arn:aws:s3:::copy/*" in s3.get_bucket_policy(Bucket="copy")["Policy"], "its policy names it")
        claim(code_of(s3.get_bucket_tagging, Bucket="copy") == "NoSuchTagSet", "it is no longer tagged as unfinished")

        does(demo, "backup", "restore", backup, "--bucket", "tree", "--as", "tree-copy")
        does(demo, "fs", "rm", "--recursive", "s3://tree/")
        does(demo, "fs", "rb", "tree")
        does(demo, "backup", "restore", backup, "--bucket", "tree")
        does(demo, "fs", "mv", "s3://tree/a", "s3://tree/z")
        claim(content_of(s3, "tree-copy") == OBJECTS, "a tree has directories and bytes of its own")
        claim(read(s3, "tree", "z/b/chunked") == OBJECTS["a/b/chunked"], "and one that was removed comes back")
        claim(content_of(s3, "flat") == OBJECTS and read(s3, "flat-other", "k") == b"after", "other buckets are as they were")
        does(demo, "keyspace", "drop", "coterie-files", "--yes")
        does(demo, "backup", "restore", backup, "--bucket", "tree")
        claim([each["Name"] for each in s3.list_buckets()["Buckets"]] == ["tree"], "it also comes into a cluster without files")
        claim(content_of(s3, "tree") == OBJECTS, "with its objects")


def fragments_of(demo):
    return set(demo.directory.glob("n1/chunks/*/*/*"))


def copies_in_a_restored_bucket_share_their_bytes():
    with DemoCluster(nodes=1, environment=QUICK_FILES, options=["--production-defaults"]) as demo:
        s3, data = connect(demo), noise(100_000)
        for bucket in ("one", "two"):
            does(demo, "fs", "mb", bucket)
        s3.put_object(Bucket="one", Key="a", Body=data)
        for bucket, key in (("one", "b"), ("one", "c"), ("two", "a")):
            s3.copy_object(Bucket=bucket, Key=key, CopySource="one/a")
        does(demo, "backup", "create", demo.path / "backup", "--keyspace", "coterie-files")
        # A new keyspace, since the backup delays the collection of garbage in this one.
        does(demo, "keyspace", "drop", "coterie-files", "--yes")
        wait_for("the old files are removed", lambda: not fragments_of(demo))
        for bucket in ("one", "two"):
            does(demo, "backup", "restore", demo.path / "backup", "--bucket", bucket)
        wait_for("each bucket has the bytes once", lambda: len(fragments_of(demo)) == 2)
        for bucket, key in (("one", "a"), ("one", "c"), ("two", "a")):
            s3.delete_object(Bucket=bucket, Key=key)
        wait_for("what no object has is collected", lambda: len(fragments_of(demo)) == 1)
        claim(read(s3, "one", "b") == data, "the last copy keeps its bytes")
        s3.delete_object(Bucket="one", Key="b")
        wait_for("until it is deleted", lambda: not fragments_of(demo))


def records_of(demo, keyspace):
    """What the keyspace stores, which a client cannot always see."""
    directory = demo.path / f"count-{os.urandom(8).hex()}"
    does(demo, "backup", "create", directory, "--keyspace", keyspace)
    return json.loads((directory / "manifest.json").read_text())["keyspaces"][0]["parts"][0]["records"]


@contextlib.contextmanager
def restoring(demo, *words, rate=1):
    """A restore that is so slow that it stays unfinished. It is killed at the end."""
    command = [str(word) for word in (BINARY, "backup", "restore", *words, "--rate", rate)]
    with subprocess.Popen(command, env={**os.environ, **demo.environment}) as process:
        try:
            yield
        finally:
            process.kill()


def post(path, body=b""):
    request = urllib.request.Request(f"http://{HOST}:7070{path}", body, {"Content-Type": "application/json"})
    with urllib.request.urlopen(request, timeout=120) as response:
        return response.read()


def has_records(demo, stream):
    return bool(does(demo, "stream", "consume", stream).strip())


def background_work_waits_for_a_restore():
    keyspaces = ("main", "postgres", "coterie-files", "coterie-mesh", "logs")
    with DemoCluster(nodes=1, environment=QUICK_FILES, options=["--production-defaults"]) as demo, contextlib.ExitStack() as restores:
        s3, backup, padding = connect(demo), demo.path / "backup", noise(2500).hex()
        does(demo, "fs", "mb", "files")
        s3.put_object(Bucket="files", Key="old", Body=b"old")
        s3.put_object(Bucket="files", Key="kept", Body=noise(70_000))
        sql("CREATE TABLE doomed AS SELECT generate_series(1, 50) AS n, repeat('x', 100) AS padding")
        demo.done("put", "key", padding)
        claim(send(demo, "PUT", "/v1/kv/key", padding, port=8500)[0] == 200, "the registry has a key")
        does(demo, "keyspace", "create", "logs", "--model", "stream", "--replicas", 1)
        does(demo, "stream", "create", "log", "--keyspace", "logs")
        does(demo, "stream", "produce", "log", padding)
        sql("CREATE DATABASE slow")
        sql("CREATE TABLE t AS SELECT n, repeat(md5(n::text), 30) FROM generate_series(1, 5000) n", "slow")
        chosen = "--keyspace", ",".join([*keyspaces, "slow"])
        does(demo, "backup", "create", backup, *chosen)
        does(demo, "demo", "--stop")
        demo.directory = demo.path / "second"
        does(demo, "demo", "--detach", "--nodes", 1, "--dir", demo.directory, "--first-address", HOST, "--production-defaults")
        does(demo, "stream", "create", "witness", "--set", "retention.ms=1")

        # The last keyspace takes minutes at this rate. The command is killed there, which leaves the others paused.
        restores.enter_context(restoring(demo, backup, *chosen, rate="32KiB"))
        wait_for("the stream is back", lambda: demo.coterie("stream", "consume", "log").out.strip())
        restores.close()
        wait_for("the files are back", lambda: code_of(read, s3, "files", "kept") is None and code_of(read, s3, "files", "old") is None)
        wait_for("the keys are back", lambda: demo.get("key"))
        wait_for("the table is back", lambda: psql("DROP TABLE doomed").code == 0)
        rule = {"Status": "Enabled", "Filter": {"Prefix": "old"}, "Expiration": {"Date": datetime.datetime(2020, 1, 1)}}
        s3.put_bucket_lifecycle_configuration(Bucket="files", LifecycleConfiguration={"Rules": [rule]})
        post("/streams/log", json.dumps({"retention.ms": "1"}).encode())
        demo.done("put", f"--lease={demo.done('lease', 'grant', 2).split()[1]}", "leased", "value")

        def state():
            return {
                "lease expiry": "leased" not in demo.get("leased"),
                "SQL sweep": records_of(demo, "postgres") < 50,
                "lifecycle rule": keys_of(s3, "files") == ["kept"],
                "repair": bool(fragments_of(demo)),
                "registry writer": send(demo, "PUT", "/v1/kv/key", b"new", port=8500)[0] == 200,
                "retention": not has_records(demo, "log"),
            }

        # Two rounds of retention, the slowest of these loops.
        for _ in range(2):
            does(demo, "stream", "produce", "witness", "entry")
            wait_for("retention works in another keyspace", lambda: not has_records(demo, "witness"))
        claim(not any(state().values()), "no background work has run", state())
        for name in keyspaces:
            post(f"/keyspaces/{name}/restore?step=end")
        wait_for("all of it resumes", lambda: all(state().values()), evidence=state)


def access_keys_survive_an_encrypted_backup():
    with DemoCluster(nodes=1, options=["--production-defaults"]) as demo:

        def as_user(name, *words, password="secret", **more):
            environment = {**demo.environment, "COTERIE_USER": name, "COTERIE_PASSWORD": password}
            done = run(BINARY, *words, environment=environment, **more)
            claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
            return done.out

        def key_of(name, **more):
            return name, json.loads(as_user(name, "fs", "access-key", "--output", "json", **more))["secret_access_key"]

        def start_another(name):
            does(demo, "demo", "--stop")
            demo.directory = demo.path / name
            does(demo, "demo", "--detach", "--nodes", 1, "--dir", demo.directory, "--first-address", HOST, "--production-defaults")

        for name in ("root", "app"):
            does(demo, "user", "add", name, "--new-password-file", "-", stdin="secret\n")
        does(demo, "auth", "enable")
        keys = [key_of("root"), key_of("app")]
        (demo.path / "key").write_text(os.urandom(32).hex())
        encrypted = "--key-file", demo.path / "key"
        said = as_user("root", "backup", "create", demo.path / "plain")
        claim("changes their S3 and SQS access keys" in said, "an unencrypted backup says that keys will change", said)
        saved = base64.b64decode(json.loads((demo.path / "plain/manifest.json").read_text())["users"]["copy"])
        claim(not any(bytes.fromhex(secret) in saved for _, secret in keys), "and does not have them")

        # The second round backs up keys that were restored themselves.
        for name in ("second", "third"):
            as_user("root", "backup", "create", demo.path / f"for-{name}", *encrypted)
            start_another(name)
            said = does(demo, "backup", "restore", demo.path / f"for-{name}", "--users", *encrypted)
            claim([key_of("root"), key_of("app")] == keys and "access keys" not in said, "the keys are the same", said)
        s3 = connect(demo, key=keys[1])
        claim(code_of(s3.list_buckets) is None, "an S3 client works as before")
        as_user("root", "user", "password", "app", "--new-password-file", "-", stdin="other\n")
        claim(code_of(s3.list_buckets) == "SignatureDoesNotMatch", "a new password revokes the restored key")
        claim(code_of(connect(demo, key=key_of("app", password="other")).list_buckets) is None, "and gives another")
        as_user("root", "user", "remove", "app")
        said = as_user("root", "backup", "restore", demo.path / "plain", "--users")
        claim("have new S3 and SQS access keys" in said and ": app." in said, "the unencrypted one names whose keys are new", said)


main(
    one_sql_table,
    a_table_keeps_its_word_boundaries,
    a_partitioned_table,
    tables_with_triggers_policies_and_partitions,
    a_table_with_extensions_and_a_collation,
    an_unfinished_sql_table_is_invisible,
    one_cql_table,
    one_bucket,
    copies_in_a_restored_bucket_share_their_bytes,
    background_work_waits_for_a_restore,
    access_keys_survive_an_encrypted_backup,
)
