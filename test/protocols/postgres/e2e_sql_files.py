#!/usr/bin/env python3
"""coterie.files and COPY read the objects of buckets as PostgreSQL reads files, or name the cause, and COPY TO stores whole objects.

TIMES_MEMORY sets the size of the large object."""

import base64
import bz2
import codecs
import datetime
import gzip
import io
import json
import lzma
import os
import random
import zipfile

import psycopg2

from demo_cluster import claim, does, main, wait_for
from protocols.files.files_support import code_of, connect, read, send
from protocols.postgres import sql_peer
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

PEOPLE = 'id,name,born\n1,Zoë,2001-02-03\n2,"two\nlines, ""quoted"" 😀",\n3,,1999-12-31\n'
ROWS = [(1, "Zoë", datetime.date(2001, 2, 3)), (2, 'two\nlines, "quoted" 😀', None), (3, None, datetime.date(1999, 12, 31))]
COLUMNS = "(id int, name text, born date)"


class Bucket:
    def __init__(self, demo, name):
        self.s3, self.name = connect(demo), name
        wait_for(f"{name} is created", lambda: code_of(self.s3.create_bucket, Bucket=name) in (None, "BucketAlreadyOwnedByYou"))

    def put(self, key, data):
        """Returns the URL as a literal."""
        self.s3.put_object(Bucket=self.name, Key=key, Body=data.encode() if isinstance(data, str) else data)
        return f"'s3://{self.name}/{key}'"

    def get(self, key):
        return read(self.s3, self.name, key)


def files_as_people_save_them(demo):
    await_version_12(demo)
    bucket, sql, plain = Bucket(demo, "saved"), Sql(demo, "n2"), PEOPLE.encode()
    windows = PEOPLE.replace("\n", "\r\n").replace("two\r\n", "two\n")
    sql(f"CREATE TABLE people {COLUMNS}")
    for name, data in {
            "plain": plain, "crlf": windows.encode(), "cr": windows.replace("\r\n", "\r").encode(), "unended": plain[:-1],
            "bom": codecs.BOM_UTF8 + plain, "utf16": windows.encode("utf-16"), "utf16be": codecs.BOM_UTF16_BE + PEOPLE.encode("utf-16-be"),
            "gzip": gzip.compress(codecs.BOM_UTF8 + plain),
            "members": b"".join(gzip.compress(bytes([byte])) for byte in PEOPLE.encode("utf-16")) + bytes(100)}.items():
        url = bucket.put(name, data)
        sql.gives(f"SELECT * FROM coterie.files({url}, header => true) AS f{COLUMNS}", ROWS)
        sql.gives(f"TRUNCATE people; COPY people FROM {url} (FORMAT csv, HEADER MATCH)", "COPY 3")
        sql.gives("TABLE people ORDER BY id", ROWS)
    for key, data, options in [
            ("a.csv", "id;name\n\n1;é\n  \n", ", header => true, delimiter => ';'"), ("a.tsv.gz", gzip.compress('1\t"é"\n'.encode()), ""),
            ("b.csv", "Name ,extra,ID\né,x,1\n", ", header => true"), ("c.csv", "no,title\n1,é\n", ", header => true"),
            ("d.csv", "1,é\n".encode("cp1252"), ", encoding => 'WIN1252'"), ("e.txt", "1\t\\303\\251\n\\.\n", ", format => 'text'"),
            ("f.csv", "1,'é'\n", ", quote => ''''"), ("a.jsonl", '\ufeff{"name": "\\u00e9", "id": 1, "more": []}\r\n\r\n', "")]:
        sql.gives(f"SELECT * FROM coterie.files({bucket.put(key, data)}{options}) AS f(id int, name text)", [(1, "é")])
    url = bucket.put("b.jsonl", '{"a": [1, 2], "b": {"c": null}}\n{}')
    sql.gives(f"SELECT * FROM coterie.files({url}) AS f(a int[], b jsonb)", [([1, 2], {"c": None}), (None, None)])
    sql.gives(f"SELECT doc->'a', _line FROM coterie.files({url}) AS f(doc jsonb, _line bigint)", [([1, 2], 1), (None, 2)])
    url = bucket.put("marker.csv", "a\n\\.\n\nNA\n")
    sql.gives(f"SELECT * FROM coterie.files({url}, null_string => 'NA') AS f(t text)", [("a",), ("\\.",), ("",), (None,)])
    for empty in (b"", gzip.compress(b""), codecs.BOM_UTF8):
        sql.gives(f"SELECT * FROM coterie.files({bucket.put('empty', empty)}, header => true) AS f(t text)", [])


def bad_input_names_its_line_and_cause(demo):
    bucket, sql = Bucket(demo, "bad"), Sql(demo)
    sql("CREATE TABLE pairs (id int PRIMARY KEY, name text)")
    archive, packed = io.BytesIO(), gzip.compress(b"1,a\n")
    with zipfile.ZipFile(archive, "w") as opened:
        opened.writestr("a.csv", "1,a\n")
    for data, state, *words in [
            ('1,"a\nb"\nx,c\n', "22P02", "line 3, column id"), ("1,a\n2\n", "22P04", "line 2", "missing data"),
            ("1,a,b\n", "22P04", "line 1", "extra data"), ("1;a\n", "22P02", "';'"), ("1\ta\n", "22P02", "E'\\t'"),
            ("sep=;\n1;a\n", "22P02", "Excel"), ("nr,title\n1,a\n", "22P02", "is a header"), ('{"id": 1}\n', "22P02", "jsonl"),
            ('1,a\n2,"b\n3,c\n', "22P04", "line 2", "never closed"), ("1,a\n2,b\r\n", "22P04", "line 2", "end alike"),
            (b"1,a\n2,\xe9\n", "22021", "line 2", "WIN1252"), ("1,a\n2,".encode("utf-16") + b"\0\xdc", "22021", "line 2", "UTF-16"),
            ("1,a\n".encode("utf-16")[:-1], "22021", "UTF-16"), ("1,a\n".encode("utf-32"), "22P04", "UTF-32"),
            ("1,a\n".encode("utf-16-le"), "22021", "0x00", "byte order mark"),
            (packed[:-3], "22P04", "truncated"), (packed[:-8] + bytes(8), "22P04", "damaged"), (packed + b"more", "22P04", "damaged"),
            (archive.getvalue(), "22P04", "ZIP"), (bz2.compress(b"1,a\n"), "22P04", "bzip2"), (lzma.compress(b"1,a\n"), "22P04", "xz"),
            (b"1,abcdefghi\0jklmnopqr\n", "22021", "0x00"), (b"1,abcdefghijklm\x80nopqrstu\n", "22021", "0x80"),
            (b"PAR1\x15\x04", "22P04", "Parquet"), (gzip.compress(b'1,"' + b"x" * (40 << 20), 1), "54000", "line 1", "quote")]:
        url = bucket.put("in.csv", data)
        sql.fails(f"SELECT * FROM coterie.files({url}) AS f(id int, name text)", state, "s3://bad/in.csv", *words)
        sql.fails(f"COPY pairs FROM {url} (FORMAT csv)", state, "s3://bad/in.csv", *words)
    sql.fails(f"COPY pairs FROM {bucket.put('in', b'1,a')}", "22P02", "FORMAT 'csv'")
    sql.fails("COPY pairs FROM " + bucket.put("in", "1\ta\n\\.\n2\tb\n"), "22P04", "after the end-of-copy marker")
    sql.fails("COPY pairs FROM " + bucket.put("in", "1\ta\n1\tb\n"), "23505")
    sql.gives("TABLE pairs", [])
    for key, data, options, state, *words in [
            ("a.csv", "id,name\n", "", "22P04", "header => true"), ("a.csv", "name,x\n", ", header => true", "22P04", 'no field "id"'),
            ("a.csv", "id;name\n1;a\n", ", header => true", "22P04", "delimiter => ';'"),
            ("a.csv", "Report\nid,name\n", ", header => true", "22P04", "title"),
            ("a.csv", "id,name,id\n", ", header => true", "22P04", "several"),
            ("a.csv", "id,name,x\n1,a,b,c\n", ", header => true", "22P04", "line 2", "4 fields"),
            ("a.json", '{"id": 1}\n\n{"id": "x"}\n', "", "22P02", "line 3"), ("a.json", '[{"id": 1}]', "", "22P04", "array"),
            ("a.json", '{\n"id": 1}', "", "22P02", "line 1", "whole JSON object"), ("a.json", "", ", header => true", "22023", "jsonl"),
            ("a.csv", "", ", format => 'parquet'", "22023", "jsonl"), ("a.csv", "", ", delimiter => '\\t'", "22023", "E'\\t'"),
            ("a.csv", "", ", delimiter => '\"'", "22023", "different"), ("a.csv", "", ", encoding => 'none'", "22023", "none")]:
        sql.fails(f"SELECT * FROM coterie.files({bucket.put(key, data)}{options}) AS f(id int, name text)", state, *words)
    # A header that was not split, or a title, must not be taken for columns in the listed order.
    for data, columns in [("id;name\n1;a\n", "name text"), ("Report,\nid,name\n1,a\n", "id text, name text")]:
        sql.fails(f"SELECT * FROM coterie.files({bucket.put('a.csv', data)}, header => true) AS f({columns})", "22P04")
    url = bucket.put("negative.csv", "-1\n")
    sql("CREATE DOMAIN positive AS int CHECK (VALUE > 0)")
    sql.fails(f"SELECT * FROM coterie.files({url}) AS f(n positive)", "23514", "s3://bad/negative.csv, line 1, column n")
    sql("CREATE FUNCTION is_odd(n int) RETURNS bool LANGUAGE plpgsql AS 'BEGIN RETURN n % 2 = 1; END'")
    sql("CREATE DOMAIN odd AS int NOT NULL CHECK (is_odd(VALUE))")
    lines = bucket.put("domains.jsonl", '{"n": 1, "all": [1], "even": 1}\n' * 999 + '{"n": 3, "all": [1, 0], "even": 2}\n')
    sql.gives(f"SELECT sum(n) FROM coterie.files({lines}) AS f(n odd)", [(1002,)])
    for column, state, line in [('"all" positive[]', "23514", 1000), ("even odd", "23514", 1000), ("absent odd", "23502", 1)]:
        name = column.split()[0].strip('"')
        sql.fails(f"SELECT count(*) FROM coterie.files({lines}) AS f(_line bigint, n odd, {column})", state,
                  f"s3://bad/domains.jsonl, line {line}, column {name}")
    sql.fails(f"SELECT * FROM coterie.files({url}) AS f(n varchar(1))", "22001", "line 1")
    sql.fails(f"SELECT * FROM coterie.files({url}) AS f(n int, _line text)", "42804")
    sql.fails(f"SELECT * FROM coterie.files({url})", "42601", "column definition list")
    sql.fails(f"SELECT coterie.files({url})", "42601", "column definition list")
    for url, state in [("s3://bad/none", "58P01"), ("s3://none/a", "58P01"), ("s3://bad/none*", "58P01"), ("s3://bad", "22023"),
                       ("s3://bad/folder/", "22023"), ("s3:///a", "22023"), ("s3://bad/" + "k" * 2000, "22023")]:
        sql.fails(f"SELECT * FROM coterie.files('{url}') AS f(a text)", state)
        sql.fails(f"COPY pairs FROM '{url}'", state)
    sql.fails("COPY pairs FROM 'pairs.csv'", "0A000", "s3://")
    sql.fails("COPY pairs TO 's3://bad/out' (FORMAT binary)", "0A000", "binary")
    sql.fails("BEGIN READ ONLY; COPY pairs FROM 's3://bad/in'", "25006")


def patterns_select_objects(demo):
    sql = Sql(demo)
    does(demo, "fs", "mb", "s3://tree", "--tree")
    for bucket in (Bucket(demo, "flat"), Bucket(demo, "tree")):
        for key in ("a.csv", "d/1.csv", "d/10.csv", "d/é.csv", "d/e/2.csv", "d/*.csv", "d/[1].csv", "d/x.txt"):
            bucket.put(key, f"{key}\n")
        for pattern, keys in {"*": "a.csv", "d/?.csv": "d/*.csv d/1.csv d/é.csv", "d/1*": "d/1.csv d/10.csv", "*/*/*": "d/e/2.csv",
                              "**2.csv": "d/e/2.csv", "**/a.csv": "a.csv", "d/**/2.csv": "d/e/2.csv", "**/*.txt": "d/x.txt",
                              "d/\\*.csv": "d/*.csv", "d/[1].csv": "d/[1].csv"}.items():
            sql.gives(f"SELECT * FROM coterie.files('s3://{bucket.name}/{pattern}') AS f(_object text, key text)",
                      [(f"s3://{bucket.name}/{key}", key) for key in keys.split()])
    many = Bucket(demo, "many")
    for number in range(1010):  # more than a page of a listing
        claim(send(demo, "PUT", f"/{many.name}/{number}", f"{number}\n")[0] == 200, "the object is stored")
    sql.gives("CREATE TABLE numbers (n int PRIMARY KEY); COPY numbers FROM 's3://many/*' WHERE n > 0", "COPY 1009")


def a_statement_reads_one_version_or_fails(demo):
    bucket, sql = Bucket(demo, "changing"), Sql(demo)
    for change in (lambda: bucket.put("b", "new\n"), lambda: bucket.s3.delete_object(Bucket=bucket.name, Key="b")):
        bucket.put("a", "old\n" * 100_000)
        bucket.put("b", "old\n")
        sql("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT * FROM coterie.files('s3://changing/*') AS f(t text); FETCH 1 FROM c")
        change()
        sql.fails("MOVE ALL IN c", "72000", "s3://changing/b")
        sql("ROLLBACK")
    sql("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT * FROM coterie.files('s3://changing/a') AS f(t text); FETCH 1 FROM c")
    bucket.put("a", "new\n")
    sql.gives("FETCH ALL FROM c", [("old",)] * 99_999)
    sql("ROLLBACK")
    bucket.s3.put_bucket_versioning(Bucket=bucket.name, VersioningConfiguration={"Status": "Enabled"})
    bucket.put("b", "hidden\n")
    bucket.s3.delete_object(Bucket=bucket.name, Key="b")
    bucket.put("a", "newest\n")
    sql.gives("SELECT * FROM coterie.files('s3://changing/*') AS f(t text)", [("newest",)])
    sql.fails("SELECT * FROM coterie.files('s3://changing/b') AS f(t text)", "58P01")
    url = bucket.put("ends-badly", "1\n" * 100_000 + "x\n")
    sql.gives(f"SELECT * FROM coterie.files({url}) AS f(n int) LIMIT 2", [(1,), (1,)])
    sql.fails(f"SELECT sum(n) FROM coterie.files({url}) AS f(n int)", "22P02", "line 100001")


def an_export_is_whole_and_equals_stdout(demo):
    bucket, sql = Bucket(demo, "exports"), Sql(demo, "n3")
    sql("""CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN label AS text;
           CREATE TABLE wide AS SELECT n, (md5(n::text) || E'é,"\\t\\n\\\\')::label AS t, n % 2 = 0 AS b, n / 7.0::float8 AS f,
               ARRAY[n, NULL] AS a, to_timestamp(n) AS at, 'ok'::mood AS m, decode('00ff', 'hex') AS y,
               jsonb_build_object('n', n) AS j, nullif(n, n) AS z
           FROM generate_series(1, 5000) n; CREATE TABLE back (LIKE wide)""")
    for key, options in [("a.txt", "FORMAT text"), ("a.csv.gz", "FORMAT csv, HEADER"),
                         ("b.csv", "FORMAT csv, DELIMITER ';', NULL 'none', ENCODING 'LATIN1'")]:
        sql.gives(f"COPY (TABLE wide ORDER BY n) TO 's3://exports/{key}' ({options})", "COPY 5000")
        sent = io.BytesIO()
        sql.connection.cursor().copy_expert(f"COPY (TABLE wide ORDER BY n) TO STDOUT ({options})", sent)
        stored = gzip.decompress(bucket.get(key)) if key.endswith(".gz") else bucket.get(key)
        claim(stored == sent.getvalue(), f"{key} has what STDOUT gets", stored[:300])
        sql.gives(f"TRUNCATE back; COPY back FROM 's3://exports/{key}' ({options})", "COPY 5000")
        sql.gives("SELECT count(*) FROM (TABLE wide EXCEPT TABLE back) d", [(0,)])
    bucket.put("kept", "old")
    sql.fails("COPY (SELECT repeat('x', 1000), 1 / (5000 - n) FROM generate_series(1, 5000) n) TO 's3://exports/kept'", "22012")
    sql.fails("SET statement_timeout = 300; COPY (SELECT generate_series(1, 1e12::bigint)) TO 's3://exports/kept'", "57014")
    claim(bucket.get("kept") == b"old", "a failed export leaves the old object")
    sql.fails("COPY (DELETE FROM back RETURNING t) TO 's3://none/a'", "58P01")
    sql.fails("COPY (DELETE FROM back RETURNING '😀') TO 's3://exports/kept' (ENCODING 'LATIN1')", "22P05")
    sql.gives("COPY (DELETE FROM back RETURNING n) TO 's3://exports/moved'", "COPY 5000")
    sql.gives("COPY back (n, t) TO 's3://exports/kept' (FORMAT csv, HEADER)", "COPY 0")
    sql("BEGIN; COPY back (n) FROM 's3://exports/moved'; COPY back TO 's3://exports/stays'; ROLLBACK")
    sql.gives("TABLE back", [])
    claim(bucket.get("kept") == b"n,t\n" and bucket.get("stays").count(b"\n") == 5000, "ROLLBACK undoes an import, but not an export")


def drawn_input_is_read_as_by_postgres(demo):
    bucket, ours, theirs = Bucket(demo, "drawn"), Sql(demo).connection, sql_peer.connect(os.environ["PGHOST"])
    draw, outcomes = random.Random(81), set()
    pieces = ["a", "é", " ", "", "", "\\N", "\\\\", "\\t", "\\x41", '""', '"q"', '"x,y"', '"1\n2"', '"a""b"', "'", "NA"]
    choices = ["FORMAT text", "FORMAT text, DELIMITER ',', NULL ''", "FORMAT csv", "FORMAT csv, HEADER", "FORMAT csv, ESCAPE '\\'",
               "FORMAT csv, NULL 'NA', FORCE_NULL (a), FORCE_NOT_NULL (b)"]

    def outcome(connection, copy):
        cursor = connection.cursor()
        try:
            copy(cursor)
        except psycopg2.Error as error:
            return error.pgcode
        cursor.execute("DELETE FROM drawn RETURNING a, b")
        return sorted(cursor.fetchall(), key=repr)

    for connection in (ours, theirs):
        connection.cursor().execute("CREATE TABLE drawn (a text, b text)")
    for _ in range(300):
        options, newline = draw.choice(choices), draw.choice(["\n", "\n", "\r\n", "\r"])
        delimiter = "\t" if options == "FORMAT text" else ","
        text = newline.join(delimiter.join("".join(draw.choices(pieces, k=draw.randrange(3))) for _ in range(2)) for _ in range(3))
        at = draw.randrange(len(text))
        data = (text[:at] + draw.choice(["", "", "", "", '"', "\n", "\r", delimiter]) + text[at:] + draw.choice(["", newline])).encode()
        url = bucket.put("in", data)
        got = outcome(ours, lambda cursor, url=url, options=options: cursor.execute(f"COPY drawn FROM {url} ({options})"))
        wanted = outcome(theirs, lambda cursor, data=data, options=options: cursor.copy_expert(
            f"COPY drawn FROM STDIN ({options})", io.BytesIO(data)))
        claim(got == wanted, f"{data} with {options} is read as by PostgreSQL", got, wanted)
        outcomes.add(type(got))
    claim(outcomes == {str, list}, "some inputs are valid, and some are not")


def draw_json(draw, depth=0):
    """With repeated, unordered and escaped keys."""
    kind = draw.randrange(4 if depth < 4 else 2)
    if kind < 2:
        return draw.choice(["0", "-1.50", "1e3", "true", "null", "[]", "{ }", '"a\\n\\u00e9\\/"', '"}, \\""'])
    values = [draw_json(draw, depth + 1) for _ in range(draw.randrange(1, 5))]
    if kind == 2:
        return f"[{','.join(values)}]"
    keys = ["", "a", "b", "\\u0061", "\\n", '\\"', "!", "\\u0001", "ab", "a\\\\", "a]", "é", "abc"]
    return "{" + " ,".join(f'"{draw.choice(keys)}":{value}' for value in values) + "}"


def drawn_jsonb_is_written_as_by_postgres(demo):
    draw, theirs = random.Random(81), sql_peer.connect(os.environ["PGHOST"]).cursor()
    lines = [draw_json(draw) for _ in range(2000)] + ['{"b":0,"a":' * 1000 + "1" + "}" * 1000]
    theirs.execute("SELECT line::jsonb::text FROM unnest(%s) line", [lines])
    url = Bucket(demo, "drawn").put("in.jsonl", "\n".join(lines))
    Sql(demo).gives(f"SELECT doc::text FROM coterie.files({url}) AS f(doc jsonb)", theirs.fetchall())


def a_repeated_scan_reads_its_objects_once(demo):
    sql, data = Sql(demo), "".join(f"{n},{'x' * 100}\n" for n in range(2000))
    scan = f"coterie.files({Bucket(demo, 'repeated').put('a.csv', data)}) AS f(n int, t text)"
    sql("CREATE TABLE probe AS SELECT generate_series(1990, 2009) AS x")

    def bytes_read(text, wanted):
        before = metric(demo, 'coterie_chunk_io_bytes_total{operation="read"}')
        sql.gives(text, wanted)
        return metric(demo, 'coterie_chunk_io_bytes_total{operation="read"}') - before

    once = bytes_read(f"SELECT count(*) FROM {scan}", [(2000,)])
    claim(once >= len(data), "the metric counts the object's bytes", once)
    for text, wanted, scans in [
            (f"SELECT count(*) FROM probe WHERE NOT EXISTS (SELECT FROM {scan} WHERE n = x)", 10, 1),
            (f"SELECT count(*) FROM probe WHERE x < 0 OR EXISTS (SELECT FROM {scan} WHERE n > x)", 9, 1),
            (f"SELECT sum((SELECT n FROM {scan} WHERE n >= x LIMIT 1)) FROM probe", sum(range(1990, 2000)), 1),
            (f"SELECT count(*) FROM probe, LATERAL (SELECT FROM {scan} WHERE n >= x LIMIT 2) l", 19, 1),
            (f"SELECT sum((SELECT max(n + x) - x FROM {scan})) FROM probe", 1999 * 20, 2)]:
        read_bytes = bytes_read(text, [(wanted,)])
        claim(read_bytes <= scans * once, f"{text} reads the object at most {scans} times", read_bytes / once)
    plan = sql(f"EXPLAIN SELECT n FROM {scan} WHERE t = 'a'")
    claim(any("Filter: (t = 'a'::text)" in line for line, in plan), "a plan names the column", plan)


def set_permission(demo, path, permission):
    login = {"Authorization": "Basic " + base64.b64encode(b"root:root").decode()}
    response = send(demo, "PUT", f"/webhdfs/v1/{path}?op=SETPERMISSION&permission={permission}", None, login, port=9870)
    claim(response[0] == 200, f"{path} gets permission {permission}", response)


def grants_policies_and_permissions_decide(demo):
    bucket = Bucket(demo, "guarded")
    for key in ("alice/a", "alice/denied", "other/a"):
        bucket.put(key, "1\n")
    deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::guarded/alice/denied"}
    bucket.s3.put_bucket_policy(Bucket="guarded", Policy=json.dumps({"Statement": [deny]}))
    does(demo, "fs", "mb", "s3://lake", "--tree")
    root = enable_authentication(demo, "alice", "bob")
    root("""CREATE ROLE loaders; GRANT loaders TO bob; CREATE TABLE own (n int); CREATE TABLE hidden (n int); GRANT ALL ON own TO alice;
            GRANT CONNECT ON DATABASE postgres TO alice, bob""")
    does(demo, "user", "grant", "alice", "read,write", "coterie-files", "--prefix", "guarded/alice/")
    does(demo, "role", "grant", "loaders", "read", "coterie-files", "--prefix", "guarded/other/")
    for user in ("alice", "bob"):
        does(demo, "user", "grant", user, "read,write", "coterie-files", "--prefix", "lake/")
    alice, bob = Sql(demo, user="alice"), Sql(demo, user="bob")

    def scan(path):
        return f"SELECT * FROM coterie.files('s3://{path}') AS f(n int)"

    alice.gives(scan("guarded/alice/a*"), [(1,)])
    alice.gives("COPY own FROM 's3://guarded/alice/a'", "COPY 1")
    alice.gives("COPY own TO 's3://guarded/alice/out'", "COPY 1")
    for text in (*map(scan, ("guarded/other/a", "guarded/other/none", "guarded/*/a", "guarded/alice/denied", "guarded/alice/*")),
                 "COPY own FROM 's3://guarded/other/a'", "COPY own TO 's3://guarded/other/a'", "COPY hidden TO 's3://guarded/alice/out'",
                 "COPY hidden FROM 's3://guarded/alice/a'"):
        alice.fails(text, "42501")
    root.fails(scan("guarded/alice/denied"), "42501")
    root("SET ROLE loaders")
    root.gives(scan("guarded/other/a"), [(1,)])
    root.fails(scan("guarded/alice/a"), "42501")
    root("RESET ROLE")
    set_permission(demo, "lake", 755)
    alice.fails("COPY own TO 's3://lake/d/f'", "42501", "not writable")
    set_permission(demo, "lake", 777)
    alice.gives("COPY own TO 's3://lake/d/f'", "COPY 1")
    set_permission(demo, "lake/d/f", 644)
    bob.gives(scan("lake/d/f"), [(1,)])
    bob.fails("COPY (SELECT 2) TO 's3://lake/d/f'", "42501")
    bob.gives(scan("lake/d/*"), [(1,)])
    set_permission(demo, "lake/d/f", 600)
    bob.fails(scan("lake/d/f"), "42501")
    alice.gives(scan("lake/d/f"), [(1,)])
    root("GRANT INSERT ON own TO bob")
    bob.fails("COPY own FROM 's3://lake/d/f'", "42501", "s3://lake/d/f")
    set_permission(demo, "lake/d/f", 644)
    bob.gives("COPY own FROM 's3://lake/d/f'", "COPY 1")
    set_permission(demo, "lake/d", 700)
    bob.gives("COPY (SELECT 2) TO 's3://lake/top'", "COPY 1")
    bob.gives(scan("lake/*"), [(2,)])
    for path in ("lake/d/f", "lake/d/*", "lake/**"):
        bob.fails(scan(path), "42501")
    alice.gives(scan("lake/d/f"), [(1,)])


def on_three_nodes():
    with SqlCluster(nodes=3, stable_leaders=True) as demo:
        for test in (files_as_people_save_them, bad_input_names_its_line_and_cause, patterns_select_objects,
                     a_statement_reads_one_version_or_fails, an_export_is_whole_and_equals_stdout, drawn_input_is_read_as_by_postgres,
                     drawn_jsonb_is_written_as_by_postgres, a_repeated_scan_reads_its_objects_once, grants_policies_and_permissions_decide):
            test(demo)


def a_large_object_streams():
    with small_node() as demo:
        Bucket(demo, "large")
        sql, count = Sql(demo), LARGE_BYTES // 1024
        sql("CREATE TABLE sample (n int PRIMARY KEY, t text)")
        for key in ("a.csv", "a.csv.gz"):
            url = f"'s3://large/{key}'"
            for what, text, wanted in [
                    ("an export", f"COPY (SELECT n, repeat(md5(n::text), 32) FROM generate_series(1, {count}) n) TO {url} (FORMAT csv)",
                     f"COPY {count}"),
                    ("a scan", f"SELECT sum(n), sum(length(t)) FROM coterie.files({url}) AS f(n int, t text)",
                     [(count * (count + 1) // 2, LARGE_BYTES)]),
                    ("an import", f"TRUNCATE sample; COPY sample FROM {url} (FORMAT csv) WHERE n % 64 = 0", f"COPY {count // 64}")]:
                stays_within_memory(demo, f"{key}: {what}", lambda text=text, wanted=wanted: sql.gives(text, wanted))


def a_long_line_stays_within_memory():
    with small_node() as demo:
        bucket, sql, count = Bucket(demo, "lines"), Sql(demo), 3 << 20
        zeros = ",".join("0" * count)
        members = ",".join(f'"{n:x}":0' for n in range(1 << 20))
        for key, line, column, wanted in [
                ("array.jsonl", f"[{zeros}]", "a jsonb", 3 * count), ("member.jsonl", f'{{"a":[{zeros}]}}', "a jsonb, b int", 3 * count),
                ("field.csv", f'"[{zeros}]"', "a jsonb", 3 * count), ("members.jsonl", f"{{{members}}}", "a int", 1)]:
            text = f"SELECT length(a::text) FROM coterie.files({bucket.put(key, line)}) AS f({column})"
            stays_within_memory(demo, key, lambda text=text, wanted=wanted: sql.gives(text, [(wanted,)]))
        text = f"SELECT length(a::jsonb::text) FROM coterie.files({bucket.put('cast.tsv', f'[{zeros}]')}) AS f(a text)"
        stays_within_memory(demo, "a cast", lambda: sql.gives(text, [(3 * count,)]))
        for key, lines in [("ints.jsonl", f'{{"a":[0]}}\n{{"a":[{zeros}]}}'), ("ints.csv", f'{{0}}\n"{{{zeros}}}"')]:
            text = f"SELECT cardinality(a) FROM coterie.files({bucket.put(key, lines)}) AS f(a int[])"
            stays_within_memory(demo, key, lambda text=text, key=key: sql.fails(text, "53200", f"{key}, line 2"))
        url = bucket.put("exponents.jsonl", f"[{','.join(['1e999'] * 1000)}]\n" * 256)
        stays_within_memory(demo, "exponents", lambda: sql.gives(
            f"SELECT sum(length(a::text)) FROM coterie.files({url}) AS f(a jsonb)", [(256 * 1000 * 1002,)]))


def idle_cursors_leave_the_transfers_to_others():
    # With so few descriptors, a reactor has 21 transfers at most.
    with SqlCluster(nodes=1, launch=["prlimit", "--nofile=1024"]) as demo:
        bucket, sql, count = Bucket(demo, "idle"), Sql(demo), 30_000
        data = "".join(f"{n},{'x' * 100}\n" for n in range(count))
        url = bucket.put("a.csv", data)
        sql("BEGIN")
        for number in range(50):
            sql.gives(f"DECLARE c{number} NO SCROLL CURSOR FOR SELECT n FROM coterie.files({url}) AS f(n int, t text); FETCH c{number}",
                      [(0,)])
        claim(all(bucket.get("a.csv") == data.encode() for _ in range(4)), "S3 clients are served")
        sql.gives("FETCH ALL c0", [(n,) for n in range(1, count)])


if __name__ == "__main__":
    sql_peer.run_beside_postgres()
    main(on_three_nodes, a_large_object_streams, a_long_line_stays_within_memory, idle_cursors_leave_the_transfers_to_others)
