#!/usr/bin/env python3
"""`coterie recover` saves what the survivors have of every data model, and names what it cannot save. So does a backup."""

import base64
import contextlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import urllib.error
import urllib.request
from pathlib import Path

from claims import claim, main, wait_for
from compatibility.e2e_golden import compare
from demo_cluster import run
from golden import checks, checks_v10, cql
from golden.loopback import isolate

sys.path.append(str(Path(__file__).resolve().parents[1] / "golden"))
import add_version as fill  # noqa: E402

HOME = fill.ROOT
BACKUP = HOME / "backup"
INCOMPLETE = 8
ROOT_LOGIN = {"Authorization": "Basic " + base64.b64encode(b"root:root-password").decode()}


def coterie(*words, **more):
    return run(sys.argv[1], *words, "--dir", fill.DEMO, **more)


def does(*words, **more):
    done = coterie(*words, **more)
    claim(done.code == 0, f"coterie {' '.join(map(str, words))} succeeds", done)
    return done


def admin(path, body=None, node=1, headers=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://127.0.0.{node}:7070/{path}", data, headers or {})
    with urllib.request.urlopen(request, timeout=60) as response:
        return json.load(response)


def sql(text, database="postgres"):
    return checks.sql(text, "", database)


@contextlib.contextmanager
def home():
    HOME.mkdir()
    os.environ.update(XDG_RUNTIME_DIR=str(HOME), XDG_CONFIG_HOME=str(HOME), COTERIE_REACTORS="2", no_proxy="*")
    try:
        yield
    finally:
        shutil.rmtree(HOME)


@contextlib.contextmanager
def cluster(*options, nodes=3):
    """A new cluster on the default addresses."""
    try:
        does("demo", "--detach", "--nodes", nodes, *options)
        wait_for("the cluster has its version", lambda: all(admin("status", node=n + 1)["active_version"] > 1 for n in range(nodes)))
        does("status", "--wait", "healthy", "--timeout", "100s")
        yield
    except BaseException:
        for log in sorted(fill.DEMO.glob("n?.log")):
            print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-20:], sep="\n", file=sys.stderr)
        raise
    finally:
        coterie("demo", "--stop")
        shutil.rmtree(fill.DEMO, ignore_errors=True)


def wait_until_n3_has_everything(headers=None):
    def applied(keyspace, node):
        replicas = admin(f"keyspaces/{keyspace}/backup?salvage=replicas", {}, node, headers)["replicas"]
        return {one["shard"]: one["applied"] for one in replicas}

    for keyspace in admin("keyspaces", headers=headers)["keyspaces"]:
        name = keyspace["name"]
        for shard, index in [*applied(name, 1).items(), *applied(name, 2).items()]:
            wait_for(f"n3 catches up in {name}", lambda name=name, shard=shard, index=index: applied(name, 3).get(shard, index) >= index)


def recover(*lost, options=(), **more):
    for node in lost:
        does("fault", "kill", node, **more)
    wait_for("the loss is noticed", lambda: coterie("status", **more).code == 6)
    return coterie("recover", BACKUP, "--yes", *options, **more)


def section(report, keyspace):
    """The outcome of a keyspace, with its warnings."""
    found = re.search(rf"^Saved {keyspace}( IN PART)?: .*\n(  .*\n)*", report.out, re.M)
    claim(found, f"{keyspace} is saved", report)
    return found[0]


def incomplete(report):
    """The keyspaces that lack more than their logs' tails, which background writes can leave at any time."""
    claim(report.code == INCOMPLETE, "the exit code says that data is missing", report)
    names = re.search(r"missing from: (.*?)\. ", report.err)[1].split(", ")
    losses = re.compile("MISSING|missing|Unreadable|Cannot")
    return [name for name in names if f"{name}: LOST" in report.out or losses.search(section(report, name))]


def storage_key(number):
    return "\1t\0\0\0" + chr(number)


@contextlib.contextmanager
def open_transaction(database, statement):
    """A change of leader aborts the transaction with 40001, and it is then repeated."""
    command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=sqlstate", f"postgresql://root:root-password@127.0.0.1/{database}"]
    for attempts_left in reversed(range(10)):
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as psql:
            try:
                print(f"BEGIN; {statement}; SELECT 'open';", file=psql.stdin, flush=True)
                outcome = psql.stdout.readline()
                if outcome == "open\n":
                    yield
                    return
                claim("40001" in outcome and attempts_left, "a transaction is open", outcome)
            finally:
                psql.kill()


def every_model_survives_on_one_node():
    root = {"environment": {"COTERIE_USER": "root", "COTERIE_PASSWORD": "root-password"}}
    with home():
        with cluster():
            fill.fill_models()
            fill.fill_late()
            for keyspace, keys in (("postgres", [storage_key(2), storage_key(4), "\1v"]), ("store", [storage_key(3), "\1u"]),
                                   ("coterie-files", ["\1d", "\1otree"])):
                admin(f"keyspaces/{keyspace}/limits", {"merge": "no"})
                for key in keys:
                    admin(f"keyspaces/{keyspace}/split", {"at": key})
            fill.s3("PUT", "tree/deleted", fill.LARGE)
            fill.s3("DELETE", "tree/deleted")
            fill.sql("\\connect store\nCREATE TABLE dropped AS SELECT generate_series(1, 100) AS n; DROP TABLE dropped;"
                     "BEGIN; UPDATE doc SET title = 'Bob' WHERE id = 2; PREPARE TRANSACTION 'transfer';")
            fill.fill_users()  # Enabling authentication ends the sessions without a login, and rolls back their transactions.
            # It is large enough to write intents before it commits.
            with open_transaction("store", "INSERT INTO doc SELECT n, n, '' FROM generate_series(100, 110000) n"):
                wait_until_n3_has_everything(ROOT_LOGIN)
                late = admin("keyspaces", headers=ROOT_LOGIN)["version"]
                wait_for("n3 has the map", lambda: admin("keyspaces", node=3, headers=ROOT_LOGIN)["version"] >= late)
                does("status", "--wait", "healthy", "--timeout", "100s", **root)
                # n1 coordinates the open transaction. If it died first, the other two could abort the transaction.
                report = recover("n2", "n1", **root)

        # One node has a third of each chunk in the bucket `coded`.
        claim(incomplete(report) == ["coterie-files"], "only files are incomplete", report)
        unreadable = re.findall(r"Unreadable.*: (.*)", section(report, "coterie-files"))
        claim(unreadable == ["s3://coded/large", "s3://coded/parts"], "the unreadable objects are named", report)
        store = section(report, "store")
        claim("Undecided: prepared transaction 'transfer'" in store and "Undecided: transaction" in store, "both are listed", report)
        claim("Indexes may be wrong" in store and "MISSING" not in report.out, "the doubts are reported", report)

        with cluster():
            refused = coterie("backup", "restore", BACKUP, "--everything")
            claim(refused.code == 1 and "user add root" in refused.err, "the data is not restored without a login", refused)
            for user in ("root", "alice"):
                does("user", "add", user, "--new-password-file", "-", stdin=f"{user}-password\n")
            restored = coterie("backup", "restore", BACKUP, "--everything")
            claim("s3://coded/large" in restored.err and "problems: 0." in restored.err, "the restore warns and checks", restored)
            unchecked = re.findall(r"NOT CHECKED: (\w+) .*Run in psql: (.*)", restored.err)
            blocked = [name for name, _ in unchecked] == ["doc_lower_idx"]
            claim(restored.code == INCOMPLETE and blocked, "the prepared transaction prevents one rebuild", restored)
            claim(checks.sql("ROLLBACK PREPARED 'transfer'", "root", "store") == "", "the prepared transaction can be ended")
            claim(checks.sql(unchecked[0][1], "root", "store") == "", "the printed statements then rebuild the index")
            lost = ("object coded/large", "object coded/parts", "fragments of coded")
            cases = [checks.keyspaces(checks.KEYSPACES | checks_v10.KEYSPACES), *checks.stored_values(restored=True),
                     *checks_v10.stored_values("root", "k1-raft"), *checks.continued_work(), *checks_v10.continued_work("root")]
            compare("recovered", [case for case in cases if case.name not in lost])
            checked = coterie("fs", "fsck", "coded", **root)
            claim(checked.code != 0 and "2 damaged" in checked.out, "fsck finds the objects without bytes", checked)
            with contextlib.suppress(OSError):
                claim(False, "reading one fails", len(checks_v10.Files("root").s3("coded/large")))


def holders(keyspace):
    """The node of each shard, in a keyspace with one replica."""
    return [shard["replicas"][0]["name"] for shard in admin(f"keyspaces/{keyspace}")["shards"]]


def lost_shards_are_reported_and_the_rest_is_saved():
    keys = [f"k{n}" for n in range(60)]

    def records(partition):
        return fill.kcat("-C", "-t", "clicks", "-p", str(partition), "-e", "-q").split()

    def strings(database):
        return set(fill.run("redis-cli", "-n", str(database), stdin="".join(f"GET {key}\n" for key in keys)).split())

    def cql_keys():
        return set(cql.execute("SELECT k FROM wide.t", consistency=1).split())

    with home():
        with cluster("--production-defaults"):
            one = {"replication": "raft", "partition": "range", "replicas": 1}
            admin("keyspaces", {"name": "shop", **one, "split_at": [storage_key(1), storage_key(2), "\1u", "\1v"]})
            admin("keyspaces", {"name": "letters", **one, "split_at": ["h", "p"]})
            does("keyspace", "create", "cache", "--replication", "leaderless", "--replicas", 1, "--shards", 8, "--redis-database", 7)
            does("keyspace", "create", "locks", "--replication", "paxos", "--replicas", 1, "--shards", 8, "--redis-database", 8)
            does("stream", "create", "first")
            does("keyspace", "create", "logs", "--model", "stream", "--replicas", 1, "--shards", 4)
            cql.execute("CREATE KEYSPACE wide WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}")
            cql.execute("CREATE TABLE wide.t (k text PRIMARY KEY)")
            wait_for("all keyspaces are served", lambda: coterie("status").code == 0)
            does("stream", "create", "clicks", "--partitions", 4, "--keyspace", "logs")
            created = sql("CREATE TABLE parent (id int PRIMARY KEY, name text UNIQUE);"
                          "CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES parent);"
                          "INSERT INTO parent VALUES (1, 'Ann'); INSERT INTO child VALUES (1, 1), (2, NULL);", "shop")
            claim(created == "", "the tables are created", created)
            # The index of `twins` loses an entry, as if its shard lagged, and so admits the same name again.
            created = sql("CREATE TABLE twins (id int PRIMARY KEY, name text UNIQUE); INSERT INTO twins VALUES (1, 'Bo');"
                          "CREATE INDEX \"By name\" ON twins (lower(name)) WHERE id > 0; COMMENT ON INDEX \"By name\" IS 'kept';", "shop")
            removed = admin("keyspaces/shop/remove", {"prefix": storage_key(5)})["removed"]
            claim((created, removed, sql("INSERT INTO twins VALUES (2, 'Bo')", "shop")) == ("", 1, ""), "a name is there twice", created)
            does("kv", "txn", "letters", "put a 1", "put i 2", "put q 3")
            for database in (7, 8):
                fill.redis(database, "".join(f"SET {key} {key}\n" for key in keys))
            for key in keys:
                cql.execute(f"INSERT INTO wide.t (k) VALUES ('{key}')", consistency=1)
            for partition in range(4):
                admin(f"streams/clicks/records?partition={partition}", {"records": [{"value": f"p{partition}"}]})
            shop, letters, logs = map(holders, ("shop", "letters", "logs"))
            victim = shop[1]
            claim([node == victim for node in shop] == [False, True, False, False, True], "one node has `parent` and the version", shop)
            report = recover(victim)

        claim(incomplete(report) == ["cache", "letters", "locks", "logs", "shop", "wide"], "they are incomplete", report)
        spans = ("the start to before 'h'", "'h' to before 'p'", "'p' to the end")
        for node, span in zip(letters, spans, strict=True):
            claim((f"MISSING: the keys from {span}" in section(report, "letters")) == (node == victim), "the lost range is named", report)
        claim("all or part of: table parent." in section(report, "shop"), "so is the lost table", report)
        for keyspace in ("cache", "locks", "logs", "wide"):
            claim("of these shards are missing" in section(report, keyspace), "and so are the lost shards", report)

        with cluster("--production-defaults"):
            restored = coterie("backup", "restore", BACKUP)
            kept = [row for row, node in zip(("a 1", "i 2", "q 3"), letters, strict=True) if node != victim]
            claim(does("kv", "scan", "letters").out.splitlines() == kept, "the other ranges are there")
            for found in (strings(7), strings(8), cql_keys()):
                claim(set() < found < set(keys), "so are the keys of the other shards", found)
            found = [records(partition) == [f"p{partition}"] for partition in range(4)]
            claim(found.count(False) == logs.count(victim) > 0, "and the other partitions", found)

            violated = re.findall(r"VIOLATED: (.*?)\. ", restored.err)
            expected = ["unique constraint twins_name_key of table twins", "foreign key child_parent_fkey of table child"]
            claim(restored.code == INCOMPLETE and violated == expected and "problems: 2." in restored.err, "both are listed", restored)
            claim(sql("SELECT * FROM child ORDER BY id", "shop") == "1|1\n2|", "the rows stay")
            claim(sql("INSERT INTO child VALUES (3, 3)", "shop") == "ERROR:  23503", "the foreign key holds for new rows")
            claim(sql("INSERT INTO parent VALUES (1, 'Ann')", "shop") == "", "the rebuilt index has no entry of a lost row")
            claim(sql("INSERT INTO parent VALUES (2, 'Ann')", "shop") == "ERROR:  23505", "and is still unique")
            claim(sql("SELECT id FROM twins WHERE name = 'Bo' ORDER BY id", "shop") == "1\n2", "the violated index has both rows")
            claim(sql("""SELECT obj_description('"By name"'::regclass, 'pg_class')""", "shop") == "kept", "an index keeps its comment")


# Redefining `same` makes stored rows violate the constraints that call it.
CONSTRAINED = """
CREATE TABLE twin (id int PRIMARY KEY, name text UNIQUE, seat int DEFAULT 1 UNIQUE DEFERRABLE);
CREATE TABLE gift (name text REFERENCES twin (name));
CREATE TABLE sound (name text UNIQUE NOT NULL CHECK (name <> ''), other text REFERENCES sound (name), n int UNIQUE DEFERRABLE,
                    hours int4range, EXCLUDE USING gist (hours WITH &&));
CREATE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
CREATE DOMAIN positive AS int CHECK (same(VALUE) > 0);
CREATE TABLE bad (n int CHECK (same(n) > 0), p positive,
                  CONSTRAINT apart EXCLUDE USING gist (int4range(same(n), same(n) + 1) WITH &&));
CREATE TABLE part (n int) PARTITION BY LIST (same(n));
CREATE TABLE part_1 PARTITION OF part FOR VALUES IN (1);
CREATE TABLE part_0 PARTITION OF part FOR VALUES IN (0) PARTITION BY HASH (n);
CREATE TABLE hashed PARTITION OF part_0 FOR VALUES WITH (MODULUS 1, REMAINDER 0);
CREATE TABLE halves (n int) PARTITION BY HASH (same(n));
CREATE TABLE half_0 PARTITION OF halves FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE half_1 PARTITION OF halves FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE DOMAIN required AS positive NOT NULL; CREATE TYPE boxed AS (p required); CREATE DOMAIN boxes AS boxed[];
CREATE TABLE nested (a positive[], b boxed, c boxes, unset boxed);
INSERT INTO halves SELECT generate_series(0, 9); INSERT INTO nested VALUES ('{1}', '(1)', '{(1),NULL}');
INSERT INTO twin VALUES (1, 'Bo'); INSERT INTO sound VALUES ('a', 'a', 1, '[1,2)');
INSERT INTO bad VALUES (1, 1), (2, 2); INSERT INTO part VALUES (0), (1);
CREATE OR REPLACE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 0; END';"""


def an_encrypted_recovery_keeps_passwords_and_checks_all_constraints():
    root = {"environment": {"COTERIE_USER": "root", "COTERIE_PASSWORD": "root-password"}}
    key = "--key-file", HOME / "key"
    with home():
        key[1].write_text(os.urandom(32).hex())
        with cluster("--production-defaults"):
            admin("keyspaces", {"name": "shop", "replication": "raft", "partition": "range", "split_at": [storage_key(1)]})
            wait_for("all keyspaces are served", lambda: coterie("status").code == 0)
            admin("keyspaces/shop/limits", {"merge": "no"})
            created = sql(CONSTRAINED, "shop")
            removed = sum(admin("keyspaces/shop/remove", {"prefix": storage_key(index)})["removed"] for index in (2, 3))
            claim((created, removed, sql("INSERT INTO twin VALUES (2, 'Bo')", "shop")) == ("", 2, ""), "two rows conflict", created)
            does("user", "add", "root", "--new-password-file", "-", stdin="root-password\n")
            does("auth", "enable")
            wait_for("n3 requires a login", lambda: run(sys.argv[1], "user", "list", "--endpoints", "127.0.0.3:7070").code != 0)
            wait_until_n3_has_everything(ROOT_LOGIN)
            section(recover("n1", "n2", options=key, **root), "shop")
        claim("is encrypted" in run(sys.argv[1], "backup", "verify", BACKUP).err, "the backup needs its key")
        with cluster("--production-defaults", nodes=1):
            restored = coterie("backup", "restore", BACKUP, "--everything", "--replicas", 1, *key)
            expected = ["VIOLATED: unique constraint twin_name_key of table twin", "DROPPED: foreign key gift_name_fkey of table gift",
                        "VIOLATED: unique constraint twin_seat_key of table twin",
                        "VIOLATED: exclusion constraint apart of table bad", "VIOLATED: check constraint bad_n_check of table bad",
                        "VIOLATED: domain constraint positive_check on column p of table bad", "VIOLATED: partition bound of table half_1",
                        *(f"VIOLATED: domain constraint positive_check on column {part} of table nested"
                          for part in ("a[]", "b.p", "c[].p")),
                        "VIOLATED: partition bound of table part_1"]
            found = re.findall(r"shop: ((?:VIOLATED|DROPPED|NOT CHECKED).*?)\. ", restored.err)
            claim(restored.code == INCOMPLETE and found == expected, "exactly the violated constraints are listed", restored)
            claim(coterie("user", "list").code != 0, "authentication is enabled")
            does("user", "list", **root)
            advice = "; ".join(re.findall(r"run: (ALTER .*)", restored.err))
            mend = f"DELETE FROM twin WHERE id = 2; TRUNCATE bad; DROP INDEX twin_name_key, twin_seat_key, apart; {advice}"
            results = [checks.sql(text, "root", "shop", "127.0.0.1") for text in (mend, "INSERT INTO gift VALUES ('Al')")]
            claim(results == ["", "ERROR:  23503"], "the printed statements work", results)


def a_restarted_survivor_reports_its_unapplied_log():
    with home():
        with cluster("--production-defaults"):
            fill.sql("CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (1); INSERT INTO t VALUES (2);")
            wait_until_n3_has_everything()
            for node in ("n1", "n2", "n3"):
                does("fault", "kill", node)
            coterie("fault", "restart", "n3")
            wait_for("n3 runs", lambda: admin("keyspaces/postgres/backup?salvage=replicas", {}, 3)["replicas"])
            report = recover()
        claim("Indexes may be wrong" not in report.out, "one shard is one consistent state", report)
        with cluster("--production-defaults"):
            does("backup", "restore", BACKUP)
            rows = sql("SELECT * FROM t ORDER BY n")
            warned = "not known to be committed" in section(report, "postgres")
            claim(rows == "1\n2" or (warned and report.code == INCOMPLETE), "no acknowledged row is lost silently", rows, report)


def registers_come_from_all_survivors_and_pbft_is_named():
    def write(node, *commands):
        replies = fill.run("redis-cli", "-h", f"127.0.0.{node}", "-n", "8", stdin="\n".join(commands) + "\n")
        return all(reply in ("OK", "1", "0") for reply in replies.split())

    with home():
        with cluster("--production-defaults", nodes=4):
            does("keyspace", "create", "locks", "--replication", "paxos", "--replicas", 4, "--shards", 2, "--redis-database", 8)
            does("keyspace", "create", "ledger", "--replication", "pbft", "--replicas", 4)
            wait_for("the keys are written", lambda: write(1, *(f"SET k{n} old" for n in range(20))))
            for absent, commands in ((3, ("SET k0 new", "DEL k1")), (4, ("SET k2 new", "DEL k3"))):
                does("fault", "kill", f"n{absent}")
                wait_for("a survivor misses two writes", lambda commands=commands: write(1, *commands))
                does("fault", "restart", f"n{absent}")
                does("status", "--wait", "healthy", "--timeout", "100s")
            report = recover("n1", "n2")
        claim(incomplete(report) == ["ledger"] and "coterie bft load" in report.out, "the pbft keyspace is named", report)
        with cluster("--production-defaults", nodes=1):
            does("backup", "restore", BACKUP, "--keyspace", "locks", "--replicas", 1)
            found = fill.run("redis-cli", "-n", "8", stdin="".join(f"GET k{n}\n" for n in range(20))).split("\n")
            claim(found == ["new", "", "new", ""] + ["old"] * 16, "each key has its newest value", found)


def check_invalid_requests_are_refused():
    """A permission on one keyspace must not reach the shards or chunks of another."""
    files, kv = (admin(f"keyspaces/{name}")["shards"][0]["id"] for name in ("coterie-files", "main"))
    chunk = b"\x08\x01\x12\x02\x08\x01"  # one byte, in one replica
    for keyspace, query, body in (("postgres", f"range&shard={files}", b""), ("main", f"range&shard={kv}", b""),
                                  ("coterie-files", f"range&shard={files}", b"\xff"), ("coterie-files", "range", b""),
                                  ("postgres", f"chunk&stripe=0&chunk={'a' * 24}", chunk), ("coterie-files", "chunk&stripe=0", chunk),
                                  ("coterie-files", f"chunk&stripe=1&chunk={'a' * 24}", chunk),
                                  ("coterie-files", f"chunk&stripe=0&chunk={'a' * 24}", b"")):
        with contextlib.suppress(urllib.error.HTTPError):
            urllib.request.urlopen(f"http://127.0.0.1:7070/keyspaces/{keyspace}/backup?salvage={query}", body, timeout=60)
            claim(False, f"{query} in {keyspace} is refused")


def a_backup_names_a_lost_object():
    def get(path):
        return checks_v10.curl(f"http://127.0.0.1:9000/{path}").decode()

    with home():
        with cluster("--production-defaults"):
            does("fs", "mb", "s3://scratch", "--tree", "--redundancy", "replicas-1")
            fill.s3("PUT", "scratch/a/b/lost", fill.LARGE * 4)
            fragment, = fill.DEMO.glob("n?/chunks/*/*/*")
            os.truncate(fragment, fragment.stat().st_size // 2)  # its first frame is still intact
            for name in ("one", "two"):
                fill.s3("PUT", f"scratch/{name}", fill.LARGE + name)
            fill.sql("CREATE TABLE t AS SELECT 1 AS n")
            check_invalid_requests_are_refused()
            created = coterie("backup", "create", BACKUP, timeout=600)
        unreadable = re.findall(r"Unreadable.*: (.*)", created.out)
        claim(created.code == INCOMPLETE and unreadable == ["s3://scratch/a/b/lost"], "it is named", created)
        with cluster("--production-defaults", nodes=1):
            does("backup", "restore", BACKUP, "--keyspace", "coterie-files")  # it needs no --replicas
            does("backup", "restore", BACKUP, "--keyspace", "postgres", "--replicas", 1)
            claim(all(get(f"scratch/{name}") == fill.LARGE + name for name in ("one", "two")), "the other objects are saved")
            claim(fill.run("psql", "-XAth", "127.0.0.1", "-U", "postgres", "-c", "TABLE t") == "1", "and so are the later keyspaces")
            with contextlib.suppress(OSError):
                claim(False, "reading the lost one fails", len(get("scratch/a/b/lost")))


if __name__ == "__main__":
    isolate()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    fill.ENVIRONMENT["COTERIE_REACTORS"] = "2"
    main(every_model_survives_on_one_node, lost_shards_are_reported_and_the_rest_is_saved, a_restarted_survivor_reports_its_unapplied_log,
         registers_come_from_all_survivors_and_pbft_is_named, a_backup_names_a_lost_object,
         an_encrypted_recovery_keeps_passwords_and_checks_all_constraints)
